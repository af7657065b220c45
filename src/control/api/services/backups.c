/* backups.c - the calls that turn backups on, and list, read, restore and delete them. Not in MSK's API. */
#include <stdio.h>
#include <string.h>

#include "base/conf.h"
#include "control/advertised.h"
#include "control/api/backup_routes.h"
#include "control/api/permissions.h"
#include "control/api/routes.h"
#include "control/api/security.h"
#include "control/api/services/harms.h"
#include "control/autoscaling/target.h"
#include "control/backups/command.h"
#include "control/backups/kept.h"
#include "control/catalog.h"
#include "control/configuration.h"
#include "control/monitor.h"
#include "control/listeners.h"
#include "control/operations/restore.h"
#include "control/operations/update.h"
#include "control/security/secrets.h"
#include "control/store/store.h"
#include "control/tiered_storage.h"

#define TIME_MS_MAX (INT64_C(1) << 47)
#define RESTORED_INTERVAL_MS 60000	/* of a cluster whose original's is not known */

#define BACKUP_MEMBERS(needs_interval) \
	{ "intervalMs", SHAPE_INTEGER, .required = (needs_interval), .max = BACKUP_INTERVAL_MS_MAX }, \
	{ \
		"retentionMs", SHAPE_INTEGER, .max = BACKUP_RETENTION_MS_MAX \
	}
#define FLAG(name) \
	{ \
		name, SHAPE_BOOLEAN, .required = false \
	}

const struct shape backup_shape[] = { BACKUP_MEMBERS(true), { 0 } };
const struct shape update_backup_shape[] = {
	{ "currentVersion", SHAPE_STRING, .required = true, .min = 1, .max = 128 },
	BACKUP_MEMBERS(true),
	{ 0 },
};

static const struct shape backup_changes_shape[] = { BACKUP_MEMBERS(false), { 0 } };
static const struct shape group_changes_shape[] = {
	{ "instanceType", SHAPE_STRING, .min = 5, .max = 32 },
	{ "clientSubnets", SHAPE_STRINGS, .min = 1, .max = 3 },
	{ 0 },
};

/* Where the new cluster differs from the original. */
static const struct shape changes_shape[] = {
	{ "brokerNodeGroupInfo", SHAPE_OBJECT, .members = group_changes_shape },
	{ "kafkaVersion", SHAPE_STRING, .min = 1, .max = 128 },
	{ "numberOfBrokerNodes", SHAPE_INTEGER, .min = 1, .max = CLUSTER_BROKERS_MAX },
	{ "clientAuthentication", SHAPE_OBJECT, .members = authentication_shape },
	{ "encryptionInfo", SHAPE_OBJECT, .members = encryption_shape },
	{ "storageMode", SHAPE_STRING, .values = "LOCAL|TIERED" },
	{ "moldauBackup", SHAPE_OBJECT, .members = backup_changes_shape },
	FLAG("moldauDenyByDefault"),
	{ 0 },
};

const struct shape restore_backup_shape[] = {
	{ "clusterName", SHAPE_STRING, .required = true, .min = 1, .max = 64 },
	{ "provisioned", SHAPE_OBJECT, .members = changes_shape },
	{ "serverProperties", SHAPE_STRING, .min = 1, .max = 2 * CONFIGURATION_TEXT_MAX },
	/* Within `provisioned`, a size would turn off the auto-scaling of Express brokers. */
	{ "volumeSize", SHAPE_INTEGER, .min = 1, .max = 16384 },
	{ "atMs", SHAPE_INTEGER, .min = 1, .max = TIME_MS_MAX },
	{ "timeOption", SHAPE_STRING, .min = 1, .max = 80 },
	{ "bumpOffsets", SHAPE_INTEGER, .max = INT32_MAX },
	FLAG("clone"),
	FLAG("force"),
	FLAG("acceptLoss"),
	FLAG("restoreRevokedAccess"),
	FLAG("withoutUsers"),
	{ 0 },
};

/* ---- living clusters ---- */

/* A setting that was made through Kafka's API is stronger than the spec's, so the call would have no effect. */
static bool check_update(struct call *call, const json_t *spec)
{
	const struct meta *meta = monitor_metadata(call->cluster);
	const char *names[] = { "backup.interval.ms",
				spec_json_backup_retention_ms(spec) ? "backup.retention.ms" : NULL };
	char why[CONTROL_WHY_BYTES];

	for (size_t i = 0; meta && i < sizeof names / sizeof names[0]; i++)
		if (names[i] && meta_conf_get(meta, "brokers", STR("default"), names[i]))
			return call_fail(call, API_CONFLICT, "intervalMs",
					 "The cluster's broker defaults have %s. Remove it first, with "
					 "`moldau configs reset --broker-defaults %s`.",
					 names[i], names[i]);
	if (!spec_get_backup(cluster_get_spec(call->cluster)) && spec_get_backup_interval_ms(spec) == 0)
		return call_fail(call, API_BAD_REQUEST, "intervalMs", "The cluster's backups are off already.");
	return backups_allow(call->control, spec, why) || call_fail(call, API_BAD_REQUEST, "intervalMs", "%s", why);
}

void handle_update_backup(struct call *call)
{
	struct cluster *cluster = call->cluster;
	json_t *old = spec_get_backup(cluster_get_spec(cluster)), *spec = json_deep_copy(cluster_get_spec(cluster));
	json_t *backup = old ? json_copy(old) : json_object();

	json_object_update(backup, call->input);
	json_object_del(backup, "currentVersion");
	spec_put_backup(spec, backup);
	bool restarts = !tiered_storage_is_used(cluster) || !old;

	if (updates_check_cluster(call) && check_update(call, spec) &&
	    harms_check_update(call, spec, restarts ? HARMS_ALL_BROKERS : HARMS_NO_RESTART)) {
		backups_ensure_key(call->control);
		struct operation *op = update_begin(cluster, &operation_update_backup, json_incref(spec),
						    json_pack("{s:o*}", "moldauBackup", json_deep_copy(old)),
						    json_pack("{s:o}", "moldauBackup", json_deep_copy(backup)));

		tiered_storage_assign(cluster);
		for (struct node *node = cluster->nodes; node; node = node->next)
			if (node->kind == NODE_BROKER && restarts)
				update_add_restart(op, node);
		updates_respond(call, op);
	}
	json_decref(spec);
}

/* ---- listing, reading and deleting ---- */

static bool parse_id(struct call *call, struct uuid *ret)
{
	if (!uuid_parse(str_of(call->resource), ret) || uuid_is_zero(ret))
		return call_fail(call, API_BAD_REQUEST, "backupId", "A backup's id must have 22 characters.");
	return call->control->tiered_storage ||
	       call_fail(call, API_BAD_REQUEST, "backupId",
			 "This control plane has no backup store. Configure one with its tiered-storage setting.");
}

static json_t *render_kept(const struct control *control, const json_t *record)
{
	const char *state = backup_json_obstacle(record) ? "KEPT" : "AVAILABLE";
	struct uuid id;

	if (backup_get_is_purging(record))
		state = "DELETING";
	else if (uuid_parse(str_of(backup_get_backup_id(record)), &id) && backups_find_reader(control, &id, false))
		state = "RESTORING";
	return json_pack("{s:O, s:s, s:o, s:o, s:O*}", "backupId", backup_json_backup_id(record), "state", state,
			 "deletionTime", record_time(backup_get_deleted_ms(record)), "expiryTime",
			 record_time(backup_get_expires_ms(record)), "reason", backup_json_obstacle(record));
}

/* The access that a restore would give by default, in the words of `moldau clusters --auth`. */
static json_t *render_security(const json_t *spec)
{
	json_t *methods = json_array();

	if (listeners_is_open(spec, LISTENER_SCRAM))
		json_array_append_new(methods, json_string("scram"));
	if (listeners_is_open(spec, LISTENER_IAM))
		json_array_append_new(methods, json_string("iam"));
	if (listeners_is_open(spec, LISTENER_OAUTH))
		json_array_append_new(methods, json_string("oauth"));
	if (listeners_is_open(spec, LISTENER_TLS) && listeners_accept_certificates(spec))
		json_array_append_new(methods, json_string("tls"));
	if (listeners_accept_unauthenticated(spec))
		json_array_append_new(methods, json_string("none"));
	return json_pack("{s:o, s:b}", "auth", methods, "allowsWithoutAcl", listeners_allow_everyone(spec));
}

/* Takes over the item. */
static void add_item(const struct call *call, json_t *items, const json_t *owner, json_t *item)
{
	const struct caller_request request = { "moldau:DescribeBackup", .resource = backup_get_arn(owner) };
	char name[128];

	json_object_update_new(item, json_pack("{s:O, s:O}", "clusterName", backup_json_name(owner), "clusterArn",
					       backup_json_arn(owner)));
	json_object_set_new(item, "security", render_security(backup_get_spec(owner)));
	snprintf(name, sizeof name, "%s %s", backup_get_name(owner), backup_get_backup_id(item));
	if (caller_may(call->control, &call->caller, &request))
		call_add_item(call, items, name, backup_get_arn(owner), item);
	else
		json_decref(item);
}

void handle_list_backups(struct call *call)
{
	json_t *items = json_object(), *record;
	const char *key;

	for (const struct cluster *cluster = call->control->clusters; cluster; cluster = cluster->next) {
		json_t *item = backups_describe(cluster);

		if (!item)
			continue;
		json_object_set_new(item, "state", json_string("LIVE"));
		add_item(call, items, cluster->record, item);
	}
	json_object_foreach(store_records(call->control->store, STORE_BACKUPS), key, record)
		add_item(call, items, record, render_kept(call->control, record));
	call_respond_with_page(call, "backups", items);
}

static bool is_set_in_query(const struct call *call, const char *name)
{
	return call_query(call, name) && strcmp(call_query(call, name), "true") == 0;
}

/* Reading takes time, so the caller asks again while the state is READING. */
void handle_describe_backup(struct call *call)
{
	char why[CONTROL_WHY_BYTES];
	struct uuid id;

	if (!parse_id(call, &id))
		return;
	const char *at = call_query(call, "atMs");
	int64_t at_ms = 0;

	if (at && (!conf_parse_int(str_of(at), &at_ms) || at_ms < 1 || at_ms > TIME_MS_MAX)) {
		call_fail(call, API_BAD_REQUEST, "atMs", "atMs must be a time in milliseconds since 1970.");
		return;
	}
	json_t *restore = json_object();

	restore_put_at_ms(restore, json_integer(at_ms));
	restore_put_backup_id(restore, backups_format_id(&id));
	restore_put_without_users(restore, json_boolean(is_set_in_query(call, "withoutUsers")));
	restore_put_verify(restore, json_boolean(is_set_in_query(call, "verify")));
	bool has_key = command_has_key(call->control, restore, why);
	const struct command_status *status = has_key ? command_poll_dry_run(call->control, restore, why) : NULL;

	json_decref(restore);
	if (!has_key)
		call_respond(call, json_pack("{s:s, s:o}", "state", "FAILED", "detail", record_string(why)));
	else if (!status)
		call_fail(call, API_UNAVAILABLE, NULL, "%s", why);
	else if (status->state == COMMAND_SUCCEEDED)
		call_respond(call, json_pack("{s:s, s:O}", "state", "READ", "contents", status->report));
	else
		call_respond(call, json_pack("{s:s, s:o}", "state",
					     status->state == COMMAND_RUNNING ? "READING" : "FAILED",
					     "detail", record_string(status->text)));
}

static bool check_is_unused(struct call *call, const struct uuid *id, bool counts_clones, const char *advice)
{
	const struct cluster *reader = backups_find_reader(call->control, id, counts_clones);
	const struct cluster *writer = backups_find_writer(call->control, id);

	if (reader)
		return call_fail(call, API_CONFLICT, "backupId",
				 "The cluster %s is being restored from this backup. Finish the restore, or delete "
				 "that cluster.",
				 reader->name);
	return !writer ||
	       call_fail(call, API_CONFLICT, "backupId", "The cluster %s uses this backup. %s", writer->name, advice);
}

void handle_delete_backup(struct call *call)
{
	struct uuid id;

	if (!parse_id(call, &id) || !check_is_unused(call, &id, true, "Delete the cluster first."))
		return;
	if (!kept_find(call->control, &id)) {
		call_fail(call, API_NOT_FOUND, "backupId", "This backup does not belong to a deleted cluster.");
		return;
	}
	kept_begin_purge(call->control, &id, is_set_in_query(call, "force"));
	call_respond(call, render_kept(call->control, kept_find(call->control, &id)));
}

/* ---- restoring ---- */

static json_t *build_default_spec(void)
{
	const char *const *version = catalog_versions;

	while (version[1])
		version++;
	json_t *provisioned = json_pack("{s:s, s:i, s:{s:s, s:[s, s, s]}}", "kafkaVersion", *version,
					"numberOfBrokerNodes", 3, "brokerNodeGroupInfo", "instanceType",
					"kafka.m5.large", "clientSubnets", "zone-a", "zone-b", "zone-c");
	json_t *spec = create_build_spec(provisioned);

	json_decref(provisioned);
	return spec;
}

/* The original's settings are kept even if its configuration has been deleted. */
static json_t *build_spec(const struct call *call, const json_t *owner)
{
	json_t *spec = owner ? json_deep_copy(backup_get_spec(owner)) : build_default_spec();
	json_t *changes = json_deep_copy(json_object_get(call->input, "provisioned"));

	if (!configurations_exist(call, spec_get_configuration_info_arn(spec)))
		spec_drop_configuration_info(spec);
	if (spec_get_client_authentication(changes))
		spec_drop_client_authentication(spec);
	if (!spec_get_backup(spec))
		spec_put_backup(spec, json_pack("{s:i}", "intervalMs", RESTORED_INTERVAL_MS));
	json_object_update_recursive(spec, changes);
	json_decref(changes);
	if (record_get(call->input, "volumeSize"))
		ebs_storage_put_volume_size(spec_get_ebs_storage_info(spec),
					    json_incref(record_get(call->input, "volumeSize")));
	/* An earlier release allowed public access to an open cluster. It comes back private instead of not at all. */
	if (listeners_find_warning(spec) && !spec_get_connectivity_info(json_object_get(call->input, "provisioned")))
		node_group_drop_connectivity_info(spec_get_broker_node_group_info(spec));
	return spec;
}

/* The settings of an original that only the backup knows. They are encoded as in CreateConfiguration. */
static bool add_server_properties(struct call *call, json_t *spec)
{
	const char *encoded = json_string_value(spec_get_server_properties(call->input));
	char why[CONTROL_WHY_BYTES];

	if (!encoded)
		return true;
	json_t *properties = configuration_decode(encoded, why);
	bool is_valid = properties && configuration_check(properties, why);

	if (is_valid) {
		json_object_update_missing(properties, spec_get_server_properties(spec));
		spec_put_server_properties(spec, json_incref(properties));
		spec_drop_configuration_info(spec);
	}
	json_decref(properties);
	return is_valid || call_fail(call, API_BAD_REQUEST, "serverProperties", "%s", why);
}

/*
 * A clone that advertised the original's proxy would send its clients on to the original, which has the same users and
 * the same CA, and so would accept their records.
 */
static void drop_proxy_of_original(json_t *spec)
{
	if (json_object_del(spec_get_server_properties(spec), ADVERTISED_SETTING) == 0)
		spec_drop_configuration_info(spec);
}

static json_t *build_restore(const struct call *call, const struct uuid *id)
{
	const json_t *changes = json_object_get(call->input, "provisioned");
	json_t *restore = json_copy(call->input);

	/*
	 * The original's spec does not count as consent, because a restored state may have it from before the cluster
	 * was secured.
	 */
	if (spec_get_client_authentication(changes) && listeners_accept_unauthenticated(changes))
		restore_put_accept_open_access(restore, json_true());
	json_object_del(restore, "clusterName");
	json_object_del(restore, "provisioned");
	json_object_del(restore, "serverProperties");
	json_object_del(restore, "volumeSize");
	restore_put_backup_id(restore, backups_format_id(id));
	return restore;
}

/* The users of secrets are the control plane's, so those in the backup would be removed again. */
static void associate_secrets(struct cluster *cluster, const json_t *arns)
{
	for (size_t i = 0; i < json_array_size(arns); i++) {
		const json_t *secret = secrets_find(cluster->control, json_string_value(json_array_get(arns, i)));

		if (secret && json_equal(secret_json_arn(secret), json_array_get(arns, i)))
			secrets_associate(cluster, secret_get_arn(secret));
	}
}

/* The record of a cluster that an earlier release has deleted does not say whether it had auto-scaling. */
static void copy_rules(struct cluster *cluster, const json_t *owner)
{
	if (backup_get_balancing_rules(owner))
		cluster_put_balancing_rules(cluster, json_deep_copy(backup_get_balancing_rules(owner)));
	if (backup_get_auto_scaling(owner) || backup_get_deleted_ms(owner) == 0)
		scaling_copy(cluster, backup_get_auto_scaling(owner));
}

#define IN_USE_ADVICE \
	"Make a clone, with --bump-offsets 1000000000 if it will take over the clients. Or delete the " \
	"cluster first; its backup stays."

static struct cluster *begin_restore(struct call *call, const struct uuid *id)
{
	const json_t *owner = kept_find_owner(call->control, id);

	if (backup_get_is_purging(owner)) {
		call_fail(call, API_CONFLICT, "backupId", "This backup is being deleted.");
		return NULL;
	}
	/* The default of CreateCluster would serve the records of a secured original to everybody. */
	if (!owner && !spec_get_client_authentication(json_object_get(call->input, "provisioned"))) {
		call_fail(call, API_BAD_REQUEST, "clientAuthentication",
			  "This control plane does not know the original cluster, so clientAuthentication is "
			  "required.");
		return NULL;
	}
	if (!json_is_true(restore_get_clone(call->input)) &&
	    !check_is_unused(call, id, false, IN_USE_ADVICE))
		return NULL;
	if (!permissions_check_scram_secrets(call, backup_get_scram_secrets(owner)))
		return NULL;
	json_t *spec = build_spec(call, owner), *tags = json_deep_copy(backup_get_tags(owner));
	struct cluster *cluster = NULL;
	bool is_valid = add_server_properties(call, spec);

	if (json_is_true(restore_get_clone(call->input)))
		drop_proxy_of_original(spec);
	if (is_valid)
		cluster = create_begin(call, spec, tags, json_deep_copy(backup_get_serverless(owner)));
	json_decref(spec);
	json_decref(tags);
	if (cluster && owner) {
		associate_secrets(cluster, backup_get_scram_secrets(owner));
		copy_rules(cluster, owner);
	}
	return cluster;
}

/* The cluster of the call's name, if its restore of this kind from this backup is unfinished. */
static struct cluster *find_unfinished(const struct call *call, const json_t *restore)
{
	for (struct cluster *cluster = call->control->clusters; cluster; cluster = cluster->next) {
		const json_t *begun = cluster_get_restore(cluster);

		if (strcmp(cluster->name, json_string_value(spec_get_cluster_name(call->input))) == 0 &&
		    call_shares_names_with(call, cluster->arn) &&
		    json_equal(restore_json_backup_id(begun), restore_json_backup_id(restore)) &&
		    json_is_true(restore_get_clone(begun)) == json_is_true(restore_get_clone(restore)))
			return cluster;
	}
	return NULL;
}

static bool resume_restore(struct call *call, json_t *restore)
{
	const struct operation *running = update_find_running(call->cluster);
	const json_t *begun = cluster_get_restore(call->cluster);
	bool asks_for_other_point =
		restore_json_at_ms(restore) && restore_get_at_ms(restore) != restore_get_at_ms(begun);

	if (cluster_is_in_state(call->cluster, "CREATING") || (running && running->type == &operation_restore_backup)) {
		/* To join the running restore would report a point that it does not bring back. */
		if (asks_for_other_point)
			return call_fail(call, API_CONFLICT, "atMs",
					 "The cluster %s is being restored to another restore point. Delete the "
					 "cluster to start again.",
					 call->cluster->name);
		return true;
	}
	if (!updates_check_cluster(call))
		return false;
	restore_put_is_closed(restore, json_boolean(backups_is_closed(call->cluster)));
	if (!restore_json_bump_offsets(restore) && restore_json_bump_offsets(begun))
		restore_put_bump_offsets(restore, json_incref(restore_json_bump_offsets(begun)));
	if (json_is_true(restore_get_accept_open_access(begun)))
		restore_put_accept_open_access(restore, json_true());
	if (!restore_json_at_ms(restore)) {
		restore_put_at_ms(restore, json_incref(restore_json_at_ms(begun)));
		restore_put_time_option(restore, json_incref(restore_json_time_option(begun)));
	}
	cluster_put_restore(call->cluster, json_incref(restore));
	operation_begin(call->cluster, &operation_restore_backup, NULL);
	return true;
}

void handle_restore_backup(struct call *call)
{
	const char *name = json_string_value(spec_get_cluster_name(call->input));
	json_t *new_arn = json_sprintf("arn:aws:kafka:%s:%s:cluster/%s/*", call_region(call), call->control->account_id,
				       name);
	struct uuid id;
	bool is_allowed = call_authorize(call, "kafka:CreateCluster", json_string_value(new_arn)) &&
			  parse_id(call, &id);

	json_decref(new_arn);
	if (!is_allowed)
		return;
	json_t *restore = build_restore(call, &id);

	call->cluster = find_unfinished(call, restore);
	struct cluster *cluster = call->cluster ? call->cluster : begin_restore(call, &id);

	if (cluster && !call->cluster) {
		restore_put_is_closed(restore, json_true());
		cluster_put_restore(cluster, json_incref(restore));
	}
	if (cluster && (!call->cluster || resume_restore(call, restore))) {
		cluster_save(cluster);
		call->audited_detail = json_pack("{s:s, s:o}", "clusterArn", cluster->arn, "restore",
						 json_copy(restore));
		call_respond(call, json_pack("{s:s, s:s, s:s}", "clusterArn", cluster->arn, "clusterName", name,
					     "state", "CREATING"));
	}
	json_decref(restore);
}
