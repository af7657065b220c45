/* ca_rotation.c - see ca_rotation.h. */
#include "control/security/ca_rotation.h"

#include "base/mem.h"
#include "control/security/certificates.h"
#include "control/launcher/launcher.h"
#include "control/store/records.h"
#include "control/store/store.h"
#include "os/crypto/cert_os.h"
#include "os/log_os.h"

/* Until a node has loaded new files: brokers look once a second, and a kubelet about once a minute. */
#define SETTLE_LOCAL_MS 5000
#define SETTLE_REMOTE_MS 300000
#define NAME_CHARS 16
#define SUBJECT_BYTES 300

static json_t *get_rotation(json_t *record)
{
	if (!authority_get_rotation(record))
		authority_put_rotation(record, json_object());
	return authority_get_rotation(record);
}

static bool is_rotating(const json_t *record)
{
	return authority_get_rotation_next(record) || authority_get_rotation_previous(record);
}

static void count_generation(json_t *rotation)
{
	rotation_put_generation(rotation, json_integer(rotation_get_generation(rotation) + 1));
	rotation_drop_settled_ms(rotation);
}

/* Retires the signing identity `current`. Returns a new reference to the next, which the caller puts in its place. */
static json_t *activate_next(json_t *record, const char *current)
{
	json_t *rotation = get_rotation(record), *next = json_incref(rotation_get_next(rotation));
	char *previous = cert_os_extract_root(current);

	rotation_put_previous(rotation, json_string(previous));
	rotation_drop_next(rotation);
	count_generation(rotation);
	mem_free(previous);
	return next;
}

/* A node that does not run gets new certificates when it starts. */
static int count_waiting_nodes(const struct cluster *cluster, bool only_running)
{
	int n = 0;

	for (const struct node *node = cluster->nodes; node; node = node->next)
		if (certificates_are_due(node) && (node->process.running || !only_running))
			n++;
	return n;
}

static bool some_node_waits(const struct control *control)
{
	for (const struct cluster *cluster = control->clusters; cluster; cluster = cluster->next)
		if (count_waiting_nodes(cluster, true) > 0)
			return true;
	return false;
}

/* ---- the installation's CA ---- */

const char *ca_rotation_add(struct control *control, const char *identity)
{
	json_t *record = certificates_server_record(control);

	if (is_rotating(record))
		return "Another CA is being introduced or retired. Finish that first.";
	rotation_put_next(get_rotation(record),
			  identity ? json_string(identity) : certificates_create_server_authority());
	certificates_save_server_record(control);
	return NULL;
}

const char *ca_rotation_activate(struct control *control)
{
	json_t *record = certificates_server_record(control);

	if (!authority_get_rotation_next(record))
		return "There is no next CA. Add one first.";
	if (some_node_waits(control))
		return "Some nodes are still getting new certificates. Try again when all nodes have their new "
		       "certificates.";
	authority_put_identity(record, activate_next(record, authority_get_identity(record)));
	certificates_save_server_record(control);
	return NULL;
}

const char *ca_rotation_retire(struct control *control)
{
	json_t *record = certificates_server_record(control);

	if (!is_rotating(record))
		return "There is only one CA.";
	if (authority_get_rotation_previous(record) && some_node_waits(control))
		return "Some nodes still have certificates of the previous CA. Try again when all nodes have their new "
		       "certificates.";
	rotation_drop_next(get_rotation(record));
	rotation_drop_previous(get_rotation(record));
	certificates_save_server_record(control);
	return NULL;
}

/* ---- a cluster's CA ---- */

const char *ca_rotation_begin_for_cluster(struct cluster *cluster)
{
	char name[NAME_CHARS + 1];

	if (is_rotating(cluster->record))
		return "The cluster's CA is already being replaced.";
	if (!cluster_is_in_state(cluster, "ACTIVE") || count_waiting_nodes(cluster, false) > 0)
		return "The cluster must be active, and no node may be waiting for certificates.";
	record_random_text(name, NAME_CHARS);
	rotation_put_next(get_rotation(cluster->record), certificates_create_cluster_authority(name));
	count_generation(get_rotation(cluster->record));
	cluster_save(cluster);
	return NULL;
}

void ca_rotation_advance(struct cluster *cluster)
{
	json_t *rotation = cluster_get_rotation(cluster);

	if (!is_rotating(cluster->record) || count_waiting_nodes(cluster, false) > 0)
		return;
	int64_t now_ms = control_steady_ms(cluster->control);
	int64_t settled_ms = now_ms + (cluster->control->launcher->is_remote ? SETTLE_REMOTE_MS : SETTLE_LOCAL_MS);

	/* A later time was stored before a restart, by a clock that was ahead. The rotation would stall until then. */
	if (!rotation_json_settled_ms(rotation) || rotation_get_settled_ms(rotation) > settled_ms) {
		rotation_put_settled_ms(rotation, json_integer(settled_ms));
	} else if (now_ms < rotation_get_settled_ms(rotation) ||
		   !store_is_durable(cluster->control->store, store_revision(cluster->control->store))) {
		return;
	} else if (rotation_get_next(rotation)) {
		cluster_put_authority(cluster, activate_next(cluster->record, cluster_get_authority(cluster)));
	} else {
		rotation_drop_previous(rotation);
		count_generation(rotation);
		log_os("control", LOG_OS_INFO, "the CA of a cluster was replaced", cluster->name,
		       "Take a new backup: earlier backups contain the previous CA.");
	}
	cluster_save(cluster);
}

/* ---- status ---- */

static json_t *describe_authority(const char *status, const char *pem)
{
	char subject[SUBJECT_BYTES];
	int64_t expires_s = cert_os_describe(pem, subject, sizeof subject);

	return json_pack("{s:s, s:o, s:o}", "status", status, "subject", record_string(subject),
			 "expirationTime", record_time(expires_s * 1000));
}

json_t *ca_rotation_describe(const struct control *control)
{
	const json_t *record = certificates_server_record(control);
	const struct {
		const char *state;
		const json_t *identity;
	} members[] = {
		{ "PREVIOUS", authority_get_rotation_previous(record) },
		{ "ACTIVE", authority_json_identity(record) },
		{ "NEXT", authority_get_rotation_next(record) },
	};
	json_t *authorities = json_array(), *clusters = json_array();

	for (size_t i = 0; i < sizeof members / sizeof members[0]; i++)
		if (members[i].identity)
			json_array_append_new(authorities,
					      describe_authority(members[i].state,
								 json_string_value(members[i].identity)));
	for (const struct cluster *cluster = control->clusters; cluster; cluster = cluster->next) {
		json_t *item = describe_authority(is_rotating(cluster->record) ? "ROTATING" : "ACTIVE",
						  cluster_get_authority(cluster));

		json_object_update_new(item, json_pack("{s:s, s:s, s:i}", "clusterName", cluster->name, "clusterArn",
						       cluster->arn, "waitingNodes",
						       count_waiting_nodes(cluster, true)));
		json_array_append_new(clusters, item);
	}
	return json_pack("{s:o, s:o, s:o}", "authorities", authorities, "clusters", clusters,
			 "caCertificate", certificates_server_authority(control));
}
