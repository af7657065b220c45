/*
 * clusters_original.c - the restore of a cluster that the control plane does not know; see clusters.h.
 *
 * With the defaults of `create`, such a cluster would expire the backup's older restore points after seven days, lack
 * its schema registry, and forget settings such as min.insync.replicas. So what no option names is taken from the
 * restore point, whose report has it as `original` (tools/backup/original.h).
 */
#include "base/minmax.h"
#include "clusters.h"
#include "control/backups/backups.h"

static void keep_size(const struct cli *c, const json_t *spec, json_t *changes)
{
	json_t *group = spec_get_broker_node_group_info(changes);

	if (!cli_has(c, "instance-type"))
		json_object_set_new(group, "instanceType", json_string(spec_get_instance_type(spec)));
	/* The number of brokers is a multiple of that of the zones, so the two go together. */
	if (cli_has(c, "zones") || cli_has(c, "brokers"))
		return;
	json_object_set(group, "clientSubnets", spec_get_client_subnets(spec));
	spec_put_number_of_broker_nodes(changes, json_integer(spec_get_number_of_broker_nodes(spec)));
}

static void keep_backups(const json_t *original, json_t *changes)
{
	int64_t interval_ms = spec_get_backup_interval_ms(record_get(original, "spec"));
	int64_t retention_ms = min(record_int(original, "backup_retention_ms"), BACKUP_RETENTION_MS_MAX);
	json_t *backup = json_object();

	if (interval_ms > 0)
		json_object_set_new(backup, "intervalMs", json_integer(interval_ms));
	if (retention_ms > 0)
		json_object_set_new(backup, "retentionMs", json_integer(retention_ms));
	json_object_update(backup, spec_get_backup(changes));
	if (json_object_size(backup) > 0)
		spec_put_backup(changes, json_incref(backup));
	json_decref(backup);
}

void clusters_keep_original(const struct cli *c, const json_t *contents, json_t *request)
{
	const json_t *spec = record_get(contents, "original.spec");
	json_t *changes = record_get(request, "provisioned");

	keep_backups(record_get(contents, "original"), changes);
	if (!json_is_object(spec))
		return;
	keep_size(c, spec, changes);
	json_object_set_new(request, "volumeSize", json_integer(spec_get_volume_size(spec)));
	if (!cli_has(c, "kafka-version"))
		spec_put_kafka_version(changes, json_string(spec_get_kafka_version(spec)));
	if (!cli_has(c, "tiered"))
		spec_put_storage_mode(changes, json_string(spec_get_storage_mode(spec)));
}

/* Takes over the message. */
static void add_difference(json_t *contents, const char *kind, json_t *message)
{
	json_array_append_new(record_get(contents, "differences"),
			      json_pack("{s:s, s:o}", "kind", kind, "message", message));
}

void clusters_add_differences(json_t *contents)
{
	const json_t *users = record_get(contents, "original.users_of_secrets");

	if (json_is_object(record_get(contents, "original.spec")))
		add_difference(contents, "original_unknown",
			       json_string("This control plane does not know the original, so the new cluster does not "
					   "get its tags, auto-scaling, rebalancing, monitoring, public access or KMS "
					   "key."));
	else
		add_difference(contents, "configuration_missing",
			       json_string("The restore point does not contain the original's size and configuration, "
					   "so the new cluster gets the defaults, and no schema registry. Run `moldau "
					   "clusters configure` before you start the clients."));
	/* The control plane removes a user whose secret it does not have. */
	for (size_t i = 0; i < json_array_size(users); i++)
		add_difference(contents, "secret_missing",
			       json_sprintf("The user %s is not restored, because its secret was in the original's "
					    "control plane. Create the secret again, and associate it.",
					    json_string_value(json_array_get(users, i))));
}
