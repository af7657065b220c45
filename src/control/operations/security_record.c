/* security_record.c - see security_record.h. */
#include "control/operations/security_record.h"

#include <stdlib.h>
#include <string.h>

#include "base/mutant.h"
#include "base/strings.h"
#include "client/quorum.h"
#include "control/listeners.h"
#include "control/monitor.h"
#include "control/operations/update.h"
#include "control/security/certificates.h"
#include "control/store/store.h"
#include "meta/managed_spec.h"

#define KEY "record"
#define VALUE_MAX (1u << 20)
#define RETRY_MS 200

/* What decides who may connect and what they may see. `parent` is a member of the spec, or NULL for the spec itself. */
static const struct member {
	const char *parent, *name;
} members[] = {
	{ NULL, "clientAuthentication" },
	{ NULL, "encryptionInfo" },
	{ NULL, "openMonitoring" },
	{ NULL, "withoutEffect" },
	{ "brokerNodeGroupInfo", "connectivityInfo" },
	{ "serverProperties", "allow.everyone.if.no.acl.found" },
	{ "serverProperties", "connections.max.reauth.ms" },
	{ "serverProperties", "metrics.restricted" },
	{ "serverProperties", "ssl.principal.mapping.rules" },
};
#define MEMBERS_END (members + sizeof members / sizeof *members)

static json_t *get_member(const json_t *spec, const struct member *member)
{
	return json_object_get(member->parent ? json_object_get(spec, member->parent) : spec, member->name);
}

/* A NULL value removes the member. The parent is copied, because other specs may share it. */
static void set_member(json_t *spec, const struct member *member, const json_t *value)
{
	json_t *object = spec;

	if (member->parent) {
		json_t *parent = json_object_get(spec, member->parent);

		object = parent ? json_copy(parent) : json_object();
		json_object_set_new(spec, member->parent, object);
	}
	if (value)
		json_object_set_new(object, member->name, json_deep_copy(value));
	else
		json_object_del(object, member->name);
}

/* Unlike for json_equal(), two missing values are equal. */
static bool is_same(const json_t *a, const json_t *b)
{
	return a == b || json_equal(a, b);
}

/* A new object: the spec's members by name. */
static json_t *select_settings(const json_t *spec)
{
	json_t *settings = json_object();

	for (const struct member *member = members; member < MEMBERS_END; member++)
		if (get_member(spec, member))
			json_object_set_new(settings, member->name, json_deep_copy(get_member(spec, member)));
	return settings;
}

/* A new object, or NULL if the quorum has no record of this cluster. */
static json_t *read_quorum_record(const struct cluster *cluster, const struct meta *meta)
{
	const char *text = meta_conf_get(meta, "brokers", STR(META_SPEC_RESOURCE), KEY);
	json_t *record = text ? json_loads(text, 0, NULL) : NULL;

	if (strcmp(security_get_cluster_arn(record), cluster->arn) == 0)
		return record;
	json_decref(record);
	return NULL;
}

/* ---- a store that is behind ---- */

/* Changes those members of the spec which still have their value of `old`. */
static void apply_settings(json_t *spec, const json_t *old, const json_t *settings)
{
	bool was_public = listeners_are_public(spec);

	for (const struct member *member = members; member < MEMBERS_END; member++) {
		const json_t *present = get_member(spec, member), *wanted = json_object_get(settings, member->name);

		if (is_same(present, json_object_get(old, member->name)) && !is_same(present, wanted))
			set_member(spec, member, wanted);
	}
	/* The older state lacks the brokers' public addresses, without which they would not start. */
	if (!was_public && listeners_are_public(spec))
		node_group_drop_connectivity_info(spec_get_broker_node_group_info(spec));
}

static bool has_zookeeper_port(const json_t *spec)
{
	return listeners_is_open(spec, LISTENER_ZOOKEEPER) || listeners_is_open(spec, LISTENER_ZOOKEEPER_TLS);
}

/* An update that has begun since the restore keeps what it changes itself, and is rolled back to these settings. */
static bool adopt_settings(struct cluster *cluster, const json_t *settings, json_t *update)
{
	json_t *spec = cluster_get_spec(cluster), *before = operation_record_get_spec_before(update);
	json_t *specs[] = { before, spec, operation_record_get_spec_after(update) };
	json_t *old = select_settings(before ? before : spec);
	bool differs = !json_equal(old, settings), had_zookeeper_port = has_zookeeper_port(spec);

	for (size_t i = 0; i < sizeof specs / sizeof *specs; i++)
		if (specs[i])
			apply_settings(specs[i], old, settings);
	json_decref(old);
	if (update)
		store_put(cluster->control->store, STORE_OPERATIONS, operation_record_get_id(update), update);
	/* Quorum nodes cannot wait for the comparison, so they may have been started with the older spec. */
	for (struct node *node = cluster->nodes; node; node = node->next)
		if (node->kind == NODE_QUORUM && had_zookeeper_port && !has_zookeeper_port(spec))
			node_mark_stale(node, true);
	cluster_save(cluster);
	return differs;
}

static void adopt_authorities(struct control *control, const json_t *authorities)
{
	for (size_t i = 0; i < json_array_size(authorities); i++) {
		json_t *authority = json_array_get(authorities, i);
		const char *arn = authority_get_arn(authority), *slash = strrchr(arn, '/');

		if (slash && !certificates_find_client_authority(control, arn))
			store_put(control->store, STORE_AUTHORITIES, slash + 1, authority);
	}
}

static bool adopt_record(struct cluster *cluster, json_t *record, json_t *update)
{
	adopt_authorities(cluster->control, security_get_authorities(record));
	cluster_put_security(cluster, json_deep_copy(record));
	for (struct node *node = cluster->nodes; node && json_is_true(security_get_is_changing(record));
	     node = node->next)
		node_mark_stale(node, true);
	return adopt_settings(cluster, security_get_settings(record), update);
}

static bool has_listener(const struct meta_broker *broker, enum listener_kind which)
{
	for (int i = 0; broker && i < broker->ep_n; i++)
		if (strcmp(broker->ep[i].listener, listener_types[which].name) == 0)
			return true;
	return false;
}

/*
 * Releases before 0.11.0 kept no record. A broker's last registration still shows that it admits only SASL clients. It
 * does not show whether a TLS listener asks for certificates.
 */
static bool adopt_sasl_listeners(struct cluster *cluster, const struct meta *meta, json_t *update)
{
	const struct meta_broker *broker = meta_broker(meta, 1);
	bool has_scram = has_listener(broker, LISTENER_SCRAM), has_iam = has_listener(broker, LISTENER_IAM);
	const json_t *spec = cluster_get_spec(cluster);

	/* Until a change is complete, the brokers differ from the spec anyway. */
	if (update || update_find_stale_node(cluster))
		return false;
	if (has_listener(broker, LISTENER_PLAINTEXT) || has_listener(broker, LISTENER_TLS))
		return false;
	if (!(has_scram || has_iam) || !listeners_accept_unauthenticated(spec))
		return false;
	json_t *settings = select_settings(spec);

	spec_put_client_authentication(settings, json_pack("{s:{s:{s:b}, s:{s:b}}}", "sasl", "scram", "enabled",
							   has_scram, "iam", "enabled", has_iam));
	json_object_set_new(record_get(spec_get_encryption_info(settings), "encryptionInTransit"), "clientBroker",
			    json_string("TLS"));
	bool differs = adopt_settings(cluster, settings, NULL);

	json_decref(settings);
	return differs;
}

bool security_record_adopt(struct cluster *cluster, const struct meta *meta, json_t *update)
{
	json_t *record = read_quorum_record(cluster, meta);
	const json_t *own = cluster_get_security(cluster);
	bool is_behind = security_get_generation(record) > security_get_generation(own), differs = false;

	if (mutant(TRUSTS_OLDER_SECURITY))
		is_behind = false;
	if (is_behind)
		differs = adopt_record(cluster, record, update);
	else if (!record && !own)
		differs = adopt_sasl_listeners(cluster, meta, update);
	json_decref(record);
	cluster->security.is_compared = true;
	return differs;
}

bool security_record_allows_brokers(const struct cluster *cluster)
{
	if (!cluster_is_in_state(cluster, "ACTIVE"))
		return true;
	if (mutant(STARTS_BEFORE_COMPARING))
		return true;
	return cluster->security.is_compared;
}

/* ---- writing ---- */

static json_t *list_authorities(const struct cluster *cluster)
{
	const json_t *arns = spec_get_certificate_authority_arn_list(cluster_get_spec(cluster));
	json_t *authorities = json_array();

	for (size_t i = 0; i < json_array_size(arns); i++) {
		const char *arn = json_string_value(json_array_get(arns, i));
		const json_t *authority = certificates_find_client_authority(cluster->control, arn);

		if (authority)
			json_array_append_new(authorities, json_deep_copy(authority));
	}
	return authorities;
}

static void note_change(struct cluster *cluster)
{
	const json_t *old = cluster_get_security(cluster);
	json_t *settings = select_settings(cluster_get_spec(cluster));
	bool has_stale_node = update_find_stale_node(cluster) != NULL;
	bool has_reached_nodes = json_is_true(security_get_is_changing(old)) && !has_stale_node;

	if (json_equal(settings, security_get_settings(old)) && !has_reached_nodes) {
		json_decref(settings);
		return;
	}
	json_t *record = json_object();

	security_put_cluster_arn(record, json_string(cluster->arn));
	security_put_generation(record, json_integer(security_get_generation(old) + 1));
	security_put_settings(record, settings);
	security_put_authorities(record, list_authorities(cluster));
	security_put_is_changing(record, json_boolean(has_stale_node));
	cluster_put_security(cluster, record);
	cluster_save(cluster);
	cluster->security.revision = store_revision(cluster->control->store);
}

/* After a failure, a later pass tries again. */
static void on_written(void *ctx, int err, int64_t zxid, const struct q_op_result *results, uint32_t n)
{
	(void)ctx, (void)err, (void)zxid, (void)results, (void)n;
}

static void write_quorum_record(struct cluster *cluster, const struct meta *meta, const char *spec)
{
	const struct meta_conf *old = meta_conf(meta, "brokers", STR(META_SPEC_RESOURCE));
	char *text = json_dumps(cluster_get_security(cluster), JSON_COMPACT);
	struct buf value;

	buf_init(&value, VALUE_MAX);
	meta_put_conf(&value, (const struct str[]){ STR(KEY), str_of(text), STR(META_SPEC_KEY), str_of(spec) }, 2);
	const struct q_op op = { .kind = old ? Q_SET : Q_CREATE, .path = STR(META_SPEC_PATH),
				 .value = bytes_of_buf(&value), .version = old ? old->version : -1 };

	q_multi(monitor_quorum_client(cluster), &op, 1, on_written, NULL);
	buf_release(&value);
	free(text);
}

/* A new string. The spec of a running update may yet be rolled back. */
static char *format_settled_spec(struct cluster *cluster)
{
	const struct operation *update = update_find_running(cluster);
	const json_t *before = update ? operation_get_spec_before(update) : NULL;

	return json_dumps(before ? before : cluster_get_spec(cluster), JSON_COMPACT | JSON_SORT_KEYS);
}

static bool has_own_record(const struct cluster *cluster, const struct meta *meta)
{
	json_t *record = read_quorum_record(cluster, meta);
	bool has_record = json_equal(record, cluster_get_security(cluster));

	json_decref(record);
	return has_record;
}

static bool has_spec(const struct meta *meta, const char *spec)
{
	const char *stored_spec = meta_conf_get(meta, "brokers", STR(META_SPEC_RESOURCE), META_SPEC_KEY);

	return stored_spec && strcmp(stored_spec, spec) == 0;
}

/* Equal settings in the quorum are not enough: after a quick rollback, a write of the undone ones may be under way. */
bool security_record_is_due(const struct cluster *cluster)
{
	if (!cluster_is_in_state(cluster, "ACTIVE"))
		return false;
	json_t *settings = select_settings(cluster_get_spec(cluster));
	bool is_noted = json_equal(settings, security_get_settings(cluster_get_security(cluster)));

	json_decref(settings);
	return !is_noted || !cluster->security.is_in_quorum;
}

void security_record_update(struct cluster *cluster, const struct meta *meta)
{
	note_change(cluster);
	cluster->security.is_in_quorum = has_own_record(cluster, meta);
	if (control_now_ms() < cluster->security.retry_ms ||
	    !store_is_durable(cluster->control->store, cluster->security.revision))
		return;
	char *spec = format_settled_spec(cluster);

	if (!cluster->security.is_in_quorum || !has_spec(meta, spec)) {
		cluster->security.retry_ms = control_now_ms() + RETRY_MS;
		write_quorum_record(cluster, meta, spec);
	}
	free(spec);
}
