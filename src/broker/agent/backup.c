/* backup.c - see backup.h. */
#include "broker/agent/backup.h"

#include <stdio.h>

#include "auth/encoding.h"
#include "broker/agent/prometheus.h"
#include "broker/backup_waits.h"
#include "broker/security.h"
#include "log/log.h"
#include "meta/admin/backup_requests.h"
#include "meta/admin/erasure.h"
#include "meta/admin/restore_requests.h"
#include "meta/directories.h"
#include "meta/level.h"
#include "part/role.h"
#include "wire/kafka_error.h"

/* A request has the nodes of one directory. */
static void restore_access(struct agent *a, struct control *x, struct bytes encoded)
{
	struct backup_nodes nodes;

	if (wire_decode(&wire_backup_nodes, 0, encoded.p, (size_t)encoded.len, x->arena, &nodes) != OK ||
	    nodes.nodes_n == 0 || !a->env->security)
		return;
	struct bytes *values = control_alloc(x, (size_t)nodes.nodes_n, sizeof *values);

	for (int32_t i = 0; i < nodes.nodes_n; i++)
		values[i] = nodes.nodes[i].value;
	for (enum auth_directory d = AUTH_USERS; d <= AUTH_QUOTAS; d++) {
		struct str path = nodes.nodes[0].path;

		if (str_skip_prefix(&path, auth_directory_path(d).p))
			agent_security_restore(a, x, d, values, (uint32_t)nodes.nodes_n);
	}
}

bool agent_is_control_plane(struct agent *a, struct str peer)
{
	if (!a->env->security || !a->env->security->settings.secured)
		return false;
	struct bytes identity = security_identity_of_peer(peer);

	return security_allows(a->env, identity, ACL_CLUSTER_ACTION, ACL_CLUSTER, STR("kafka-cluster"));
}

/* The clusters of a control plane share a store, and their administrators must not reach each other's objects. */
static bool reaches_other_tenant(struct control *x, const struct uuid *backup_id,
				 const struct restore_backup_request *q)
{
	struct backup_download download;

	if (!meta_conf(x->m, "brokers", STR(META_CONFIGURATION)))
		return false;
	if (q->step == RESTORE_EXCHANGE || q->step == RESTORE_ABANDON || q->step == RESTORE_POSITIONS)
		return false;
	if (q->step == RESTORE_FLOORS || q->step == RESTORE_FENCE)
		return false;
	if (q->step != RESTORE_TOPIC)
		return q->step != RESTORE_RELEASE && q->step != RESTORE_REMOVE;
	return q->download.len > 0 &&
	       wire_decode(&wire_backup_download, 0, q->download.p, (size_t)q->download.len, x->arena,
			   &download) == OK &&
	       !uuid_eq(&download.source_id, backup_id);
}

static void take_restore_step(struct agent *a, struct control *x, const struct restore_backup_request *q,
			      struct restore_backup_response *r)
{
	control_take_restore_step(x, q, r);
	if (q->step == RESTORE_NODES && r->error_code == KAFKA_NONE)
		restore_access(a, x, q->nodes);
}

static void take_restore_point(struct agent *a, struct control *x, const struct take_restore_point_request *request,
			       struct take_restore_point_response *ret)
{
	control_check_restore_point(x, request, ret);
	if (ret->is_done || request->round > 0 || !agent_makes_points(a))
		return;
	(void)agent_ask_for_point(a);
	ret->round = control_find_next_round(x);
}

void agent_decide_backup_request(struct agent *a, struct control *x, struct str peer, int16_t key, const void *request,
				 void *response)
{
	struct uuid backup_id = meta_backup_state(x->m)->backup_id;

	if (uuid_is_zero(&backup_id))
		(void)uuid_parse(str_of(a->cluster_id), &backup_id);
	if (key == KAFKA_DESCRIBE_BACKUP) {
		struct describe_backup_response *r = response;

		control_describe_backup(x, &backup_id, r);
		r->has_store = conf_has_store(a->env->conf);
		r->enforces_acls = a->env->security && a->env->security->settings.acls;
		r->allows_without_acl = r->enforces_acls && a->env->security->settings.allow_if_no_acl;
		r->accepts_anonymous =
			!a->env->security || security_settings_accept_anonymous(&a->env->security->settings);
		if (((const struct describe_backup_request *)request)->lists_remains)
			control_list_remains(x, r);
		if (((const struct describe_backup_request *)request)->is_current)
			control_touch_topics(x);
	} else if (key == KAFKA_DELETE_BACKUP) {
		control_delete_backup(x, request, response);
	} else if (key == KAFKA_TAKE_RESTORE_POINT) {
		take_restore_point(a, x, request, response);
	} else if (key == KAFKA_START_RESTORE) {
		control_start_restore(x, &backup_id, request, response);
	} else if (key == KAFKA_CANCEL_RESTORE) {
		control_cancel_restore(x, request, response);
	} else if (key == KAFKA_DESCRIBE_RESTORES) {
		control_describe_restores(x, request, response);
	} else if (reaches_other_tenant(x, &backup_id, request) && !agent_is_control_plane(a, peer)) {
		*(struct restore_backup_response *)response =
			(struct restore_backup_response){ 0, KAFKA_POLICY_VIOLATION, STR(RESTORE_MANAGED_REFUSAL) };
	} else {
		take_restore_step(a, x, request, response);
	}
}

static int64_t interval_ms(const struct agent *a)
{
	return meta_backup_interval_ms(a->m,
				       meta_broker_number(a->m, a->env->conf, a->env->node_id, "backup.interval.ms"));
}

static struct backup_age backup_age(const struct agent *a)
{
	int64_t interval = a->m && a->m->backups ? interval_ms(a) : 0;

	return interval > 0 ? meta_backup_age(a->m, interval, cluster_now_ms(a->env)) : (struct backup_age){ .ms = -1 };
}

void agent_render_backup_age(const struct agent *a, struct buf *page)
{
	int64_t ms = backup_age(a).ms;

	if (ms < 0)
		return;
	prometheus_describe(page, METRIC_BACKUP_AGE);
	prometheus_begin(page, metric_name(METRIC_BACKUP_AGE));
	prometheus_end_seconds(page, (uint64_t)ms * 1000);
}

const char *agent_backup_obstacle(const struct agent *a)
{
	if (interval_ms(a) == 0)
		return NULL;
	if (!conf_has_store(a->env->conf))
		return "it has no backup store";
	return NULL;
}

bool agent_backup_is_behind(const struct agent *a)
{
	return backup_age(a).is_behind;
}

bool agent_has_damaged_point(const struct agent *a)
{
	return meta_backup_has_damaged_point(a->m);
}

static void ignore_result(void *ctx, int err, int64_t zxid, const struct q_op_result *v, uint32_t n)
{
	(void)ctx, (void)err, (void)zxid, (void)v, (void)n;
}

bool agent_makes_points(const struct agent *a)
{
	return a->synced && a->q && q_state(a->q) == Q_READY && a->m->backups &&
	       !meta_backup_state(a->m)->is_restoring && meta_backup_manager(a->m) >= 0;
}

/* Both are sent, since another broker may be creating the node. */
int64_t agent_ask_for_point(struct agent *a)
{
	const struct backup_wish request = { .after = meta_backup_round(a->m)->number };
	struct buf value;

	meta_put_backup(&value, &wire_backup_wish, &request);
	struct q_op op = { .kind = Q_CREATE, .path = STR(META_BACKUP_WISH_PATH), .value = bytes_of_buf(&value),
			   .version = -1 };

	if (!meta_backup_find(a->m, op.path))
		q_multi(a->q, &op, 1, ignore_result, NULL);
	op.kind = Q_SET;
	q_multi(a->q, &op, 1, ignore_result, NULL);
	buf_release(&value);
	return request.after + 1;
}

bool agent_awaits_point(const struct agent *a, int64_t round)
{
	return agent_makes_points(a) && meta_backup_round(a->m)->finished_number < round;
}

/* The node may be NULL. Initializes the arena. False: the topic's logs do not wait, or cannot. */
static bool read_waiting_topic(const struct agent *a, const struct meta_backup_node *node, struct arena *arena,
			       struct backup_topic *ret)
{
	arena_init(arena, 256, 8 * (size_t)META_BACKUP_VALUE_MAX);
	if (!node || node->keep_until_ms == 0 || node->keep_until_ms <= cluster_now_ms(a->env))
		return false;
	/* The topic may have been deleted to make room. */
	if (!backup_has_room_to_wait(a->env) || a->unhosted > 0)
		return false;
	return meta_backup_decode(node, &wire_backup_topic, arena, ret);
}

/*
 * Whether the replica has all that was committed. After a power loss its log may be shorter, even than what the backup
 * has. One that has a role has been open since before the deletion.
 */
static bool is_trusted(const struct agent *a, uint32_t slot)
{
	enum part_state state = part_slot_state(a->env->table, slot);
	struct part_role role = part_get_role(a->env->table, slot);

	if (state != PART_OPENING && state != PART_ONLINE)
		return false;
	return !role.suspect && (role.leader_epoch >= 0 || a->storage.clean);
}

static bool is_successor(const struct backup_topic *topic, int32_t partition, int32_t broker_id)
{
	for (int32_t i = 0; partition < topic->successors_n && i < topic->successors[partition].brokers_n; i++)
		if (topic->successors[partition].brokers[i] == broker_id)
			return true;
	return false;
}

/* False: it cannot. */
static bool take_leadership(const struct agent *a, uint32_t slot, int32_t epoch)
{
	if (part_slot_state(a->env->table, slot) == PART_OPENING)
		return true;
	int err = part_become_leader(a->env->table, slot, epoch);

	bell_mark(a->env->bells, PROC_STORAGE, slot);
	return err == OK || err == E_AGAIN;
}

static bool keeps_replica(const struct agent *a, const struct backup_topic *topic, uint32_t slot, int32_t partition)
{
	int32_t epoch = backup_last_epoch_of(topic, partition, a->env->node_id);
	struct part_view view;

	/* An earlier leader may lack records that its successor has committed, so the epoch has to be the last one. */
	if (part_view(a->env->table, slot, &topic->id, partition, &view) == OK && view.leads &&
	    partition < topic->leader_epochs_n && topic->leader_epochs[partition] == view.leader_epoch)
		return true;
	if (!is_trusted(a, slot))
		return false;
	if (epoch >= 0)
		return take_leadership(a, slot, epoch);
	return is_successor(topic, partition, a->env->node_id);
}

bool agent_keeps_for_backup(const struct agent *a, uint32_t slot, const struct part_key *key)
{
	struct backup_topic topic;
	struct arena arena;
	bool keeps = read_waiting_topic(a, meta_backup_node(a->m, BACKUP_TOPICS, &key->topic_id, -1), &arena, &topic) &&
		     keeps_replica(a, &topic, slot, key->partition);

	arena_release(&arena);
	return keeps;
}

/* Without its directory, the slot would get an empty log, and the backup would take that for the last state. */
static bool has_directory(const struct agent *a, const struct backup_topic *topic, int32_t partition)
{
	struct str directory = backup_directory_of(topic);
	char name[META_NAME_MAX + 20];
	struct log_path path;
	struct uuid id;

	(void)snprintf(name, sizeof name, "/%.*s-%d", directory.len, directory.p, partition);
	log_path_init(&path, a->env->log_dir);
	log_path_add(&path, name);
	return log_topic_id_read(a->env->disk, path.s, &id) == OK && uuid_eq(&id, &topic->id);
}

static void reopen_logs(struct agent *a, const struct backup_topic *topic)
{
	struct str directory = backup_directory_of(topic);
	int32_t self = a->env->node_id;

	if (!meta_directory_is_valid(directory) || meta_topic_by_directory(a->m, directory))
		return;
	for (int32_t p = 0; p < topic->partitions; p++) {
		bool is_needed = backup_last_epoch_of(topic, p, self) >= 0 || is_successor(topic, p, self);

		if (is_needed && has_directory(a, topic, p))
			agent_open_deleted_replica(a, directory, &topic->id, p);
	}
}

void agent_reopen_for_backup(struct agent *a)
{
	struct meta_backup_range nodes = meta_backup_list(a->m, BACKUP_TOPICS);
	struct backup_topic topic;
	struct arena arena;

	if (a->has_reopened_deleted || !a->storage.clean || agent_trust(a) == AGENT_OTHER_DIRECTORY)
		return;
	a->has_reopened_deleted = true;
	for (uint32_t i = 0; i < nodes.n; i++) {
		if (read_waiting_topic(a, nodes.v[i], &arena, &topic))
			reopen_logs(a, &topic);
		arena_release(&arena);
	}
}

bool agent_is_from_before_undeletion(const struct agent *a, const struct meta_topic *t, uint32_t slot)
{
	struct backup_topic topic;
	struct arena arena;

	if (t->version < 0 || !topic_is_restoring(t->mirror))
		return false;
	const struct meta_backup_node *node = meta_backup_node(a->m, BACKUP_TOPICS, &t->id, -1);
	int32_t epoch = part_get_role(a->env->table, slot).leader_epoch;

	arena_init(&arena, 256, 8 * (size_t)META_BACKUP_VALUE_MAX);
	bool is_older = meta_backup_decode(node, &wire_backup_topic, &arena, &topic) && topic.deleted_ms > 0 &&
			epoch >= 0 && epoch < topic.restored_epoch;

	arena_release(&arena);
	return is_older;
}

bool agent_is_restoring(const struct agent *a)
{
	const struct meta_operation *node;

	for (uint32_t i = 0; (node = meta_operation_at(a->m, i)) != NULL; i++)
		if (restore_is_running(&node->op) && node->op.has_changed)
			return true;
	for (uint32_t i = 0; a->m->backups && i < a->m->topics_n; i++)
		if (topic_is_restoring(a->m->topics[i]->mirror))
			return true;
	return meta_backup_state(a->m)->is_restoring;
}
