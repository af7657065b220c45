/* metadata.c - reads the metadata for a snapshot, and brings the topics' nodes up to date. See round.h. */
#include "base/array.h"
#include "base/mutant.h"
#include "base/vector.h"
#include "broker/tier/backup/round.h"
#include "meta/admin/admin.h"
#include "meta/directories.h"
#include "meta/managed_spec.h"
#include "meta/origin.h"
#include "meta/restore_operations.h"

#define OPS_AT_ONCE 200
#define OPS_BYTES (256 << 10)		/* a batch ends with the value that exceeds this */

/* ---- changes of the quorum ---- */

static void add_op(struct round *r, enum q_op_kind kind, struct str path, struct bytes value, int32_t version)
{
	const struct q_op op = { kind, 0, str_of_bytes(round_keep(r, path.p, (size_t)path.len)), value, version };

	buf_put(&r->metadata.ops, &op, sizeof op);
}

static uint32_t count_batch(const struct q_op *ops, size_t n)
{
	uint32_t count = 0;

	for (int64_t bytes = 0; count < n && count < OPS_AT_ONCE && bytes < OPS_BYTES; count++)
		bytes += ops[count].value.len;
	return count;
}

static void send_ops(struct round *r)
{
	const struct q_op *ops = (const struct q_op *)(void *)r->metadata.ops.p;
	size_t n = r->metadata.ops.len / sizeof *ops;

	round_check_size(r);
	for (size_t sent = 0; sent < n;) {
		uint32_t count = count_batch(ops + sent, n - sent);

		tier_await_batch(&r->job, ops + sent, count);
		sent += count;
	}
	r->metadata.ops.len = 0;
}

static void write_topic(struct round *r, const struct backup_topic *topic, int32_t version)
{
	char room[META_PATH_MAX];
	struct buf value;

	meta_put_backup(&value, &wire_backup_topic, topic);
	add_op(r, version >= 0 ? Q_SET : Q_CREATE, meta_backup_path(BACKUP_TOPICS, &topic->id, -1, room),
	       round_keep(r, value.p, value.len), version);
	buf_release(&value);
}

static void stop_keeping_logs(struct backup_topic *topic)
{
	topic->keep_until_ms = 0;
	topic->leader_epochs_n = 0;
	topic->leaders_n = 0;
	topic->successors_n = 0;
	topic->directory = STR("");
	topic->is_tiered = false;
	topic->is_excluded = false;
}

static void name_last_point(const struct round *r, struct backup_topic *topic)
{
	topic->last_sequence = (int64_t)round_manager(r)->previous.version;
	topic->last_random = (int64_t)round_manager(r)->previous.random;
}

/* The purge of a deleted tiered topic also removes its backup, and waits for late puts. */
static void hand_to_purge(struct round *r, const struct round_deleted *expired)
{
	const struct uuid *id = &expired->topic.id;
	bool has_node = meta_tier_topic(r->job.t->catalog, id) != NULL;
	char room[META_PATH_MAX];
	struct buf value;

	buf_init(&value, META_PATH_MAX);
	meta_put_tier_topic(&value, expired->topic.name);
	add_op(r, has_node ? Q_CHECK : Q_CREATE, meta_tier_path(id, -1, room), round_keep(r, value.p, value.len), -1);
	/* With its version, since a restore may have brought the topic back meanwhile. */
	add_op(r, Q_DELETE, meta_backup_path(BACKUP_TOPICS, id, -1, room), BYTES_NULL, expired->version);
	buf_release(&value);
}

void round_release_topics(struct round *r)
{
	const struct round_deleted *expired = (struct round_deleted *)(void *)r->metadata.expired.p;
	size_t n = r->metadata.expired.len / sizeof *expired;

	if (n > 0 && !r->job.t->catalog->has_tiers_directory)
		tier_create_ignoring_result(r->job.t, STR(META_TIERS_PATH), BYTES_NULL);
	for (size_t i = 0; i < n; i++)
		hand_to_purge(r, &expired[i]);
	for (uint32_t i = 0; i < r->metadata.deleted_n; i++) {
		struct round_deleted *deleted = &r->metadata.deleted[i];

		if (deleted->has_new_leader)
			write_topic(r, &deleted->topic, deleted->version);
		if (!deleted->has_last_point)
			continue;
		stop_keeping_logs(&deleted->topic);
		if (r->has_point)	/* or else a restore takes its newest indexes */
			name_last_point(r, &deleted->topic);
		write_topic(r, &deleted->topic, deleted->version);
	}
	send_ops(r);
}

/* ---- the topics' nodes ---- */

static const struct meta_topic *find_in_state(const struct round *r, const struct backup_topic *topic)
{
	return meta_topic_once_named(r->metadata.state, topic->name, &topic->id);
}

/* BACKUP-13: a topic that is coming back with its id counts as deleted until it is whole. */
static bool exists(const struct round *r, const struct backup_topic *topic)
{
	const struct meta_topic *found = find_in_state(r, topic);

	return found && !(topic->deleted_ms > 0 && topic_is_restoring(found->mirror));
}

static bool is_whole_in_previous_point(const struct round *r, const struct meta_topic *topic)
{
	for (int32_t p = 0; p < topic->parts_n; p++) {
		const struct backup_entries_entry *entry = backup_find_entry(&r->previous_entries, &topic->id, p);

		if (!entry || entry->as_of_ms != 0)
			return false;
		/* A topic that was restored within one round counts as empty in it, by an entry that no leader made. */
		if (entry->leader_epoch == 0 && topic->parts[p].leader_epoch > 0)
			return false;
	}
	return true;
}

/* The topic may have been restored under another name than its source had. */
static bool is_restored_from(const struct round *r, const struct meta_topic *topic, const struct backup_topic *source)
{
	const struct meta_operation *node = meta_operation_by_name(r->job.t->catalog, str_of(topic->name));

	return node && uuid_eq(&node->op.new_id, &topic->id) && uuid_eq(&node->op.source_topic_id, &source->id);
}

/*
 * BACKUP-20. A topic that was restored from the discarded one has a new id, so all its records are uploaded anew.
 * Until then, the discarded objects are their only backup.
 */
static bool awaits_successor(const struct round *r, const struct backup_topic *discarded)
{
	const struct meta *state = r->metadata.state;
	struct str name = discarded->former_name.len > 0 ? discarded->former_name : discarded->name;

	/* With backups off, no point would ever end the wait. */
	if (!r->makes_point || mutant(ERASURE_IGNORES_SUCCESSOR))
		return false;
	/* The successor has been deleted too, and its last point is not stored yet. */
	if (meta_backup_keeps_name(r->job.t->catalog, name, r->began_ms))
		return true;
	for (uint32_t i = 0; i < state->topics_n; i++) {
		const struct meta_topic *topic = state->topics[i];
		bool has_name = meta_former_name_is(name, str_of(topic->name));

		if ((has_name || is_restored_from(r, topic, discarded)) && !is_whole_in_previous_point(r, topic))
			return true;
	}
	return false;
}

/* Whether the objects of a deleted topic may go. */
static bool has_expired(const struct round *r, const struct backup_topic *topic)
{
	const struct backup_listing *points = &round_manager(r)->snapshots;

	if (meta_operation_reading(r->job.t->catalog, topic))	/* BACKUP-18 */
		return false;
	if (topic->is_discarded)
		return !awaits_successor(r, topic);
	if (topic->keep_until_ms > 0 || find_in_state(r, topic))
		return false;
	/* The point after its deletion may have come much later, and until then the one before stands. */
	if (r->makes_point && points->n > 0 && points->v[0].name.version <= (uint64_t)topic->last_sequence)
		return false;
	return backup_has_expired(r->job.t, topic->deleted_ms);
}

/* The catalog's copy of the topic does not outlast a wait. */
static struct round_deleted keep_deleted(struct round *r, struct bytes message, int32_t version)
{
	struct round_deleted deleted = { .version = version };

	if (wire_decode(&wire_backup_topic, 0, message.p, (size_t)message.len, &r->arena, &deleted.topic) != OK)
		r->is_too_large = true;
	return deleted;
}

static void add_topic(struct round *r, const struct backup_topic *topic)
{
	const struct meta_backup_node *node = meta_backup_node(r->job.t->catalog, BACKUP_TOPICS, &topic->id, -1);
	struct bytes message = round_keep_message(r, &wire_backup_topic, topic);
	int32_t version = node ? node->version : -1;

	if (!node || !str_eq(str_of_bytes(node->message), str_of_bytes(message))) {
		write_topic(r, topic, version);
		version++;
	}
	if (topic->deleted_ms > 0 && has_expired(r, topic)) {
		struct round_deleted expired = keep_deleted(r, message, version);

		buf_put(&r->metadata.expired, &expired, sizeof expired);
		return;
	}
	r->snapshot.topics[r->snapshot.topics_n++] = message;
	if (topic->keep_until_ms > 0)
		r->metadata.deleted[r->metadata.deleted_n++] = keep_deleted(r, message, version);
}

bool round_knows_as_deleted(const struct round *r, const struct uuid *topic_id)
{
	for (uint32_t i = 0; i < r->metadata.deleted_n; i++)
		if (uuid_eq(&r->metadata.deleted[i].topic.id, topic_id))
			return true;
	return false;
}

/* False: this broker's image does not have it yet. */
static bool describe_topic(struct round *r, const struct meta_topic *from, struct backup_topic *topic)
{
	const struct tier *t = r->job.t;
	const struct meta_conf *conf = meta_conf(r->metadata.state, "topics", str_of(from->name));
	struct image_topic shown;
	struct image_part part;

	if (!image_topic_by_id(t->image, &from->id, &shown) || !image_part(t->image, &shown, 0, &part))
		return false;
	*topic = (struct backup_topic){
		.id = from->id,
		.name = str_of(from->name),
		.former_name = meta_former_name(from),
		.partitions = from->parts_n,
		.indexed_partitions = topic->indexed_partitions,
		.restored_epoch = topic->restored_epoch,
		.reusable_below = topic->reusable_below,
		.lineage = topic->lineage,
		.gaps = meta_pack_gaps(from, &r->arena),
		.replication_factor = (int16_t)(part.replicas_n - part.adding_n),
		.cleanup = (int8_t)shown.conf.cleanup,
		.retention_ms = shown.conf.retention_ms,
		.retention_bytes = shown.conf.retention_bytes,
		.settings = conf ? arena_array(&r->arena, conf->kv_n + 1, sizeof *topic->settings) : NULL,
	};
	for (size_t i = 0; topic->settings && i < conf->kv_n; i++)
		topic->settings[topic->settings_n++] = (struct backup_topic_setting){
			.name = str_of(conf->kv[2 * i]),
			.value = str_of(conf->kv[2 * i + 1]),
		};
	meta_backup_note_lineage(t->catalog, from, part.leader_epoch, topic, &r->arena);
	return true;
}

static void add_if_deleted(struct round *r, struct backup_topic *topic)
{
	bool was_kept = topic->keep_until_ms > 0;

	if (!was_kept && exists(r, topic))
		return;
	/* No point will come, or no log waits because the quorum does not know the topic. */
	if (was_kept && (!r->makes_point || !meta_backup_node(r->job.t->catalog, BACKUP_TOPICS, &topic->id, -1)))
		stop_keeping_logs(topic);
	/* The agents have dropped the logs of a discarded topic, which would leave every point incomplete. */
	if (topic->is_discarded)
		stop_keeping_logs(topic);
	if ((was_kept || topic->deleted_ms == 0) && topic->keep_until_ms == 0 &&
	    backup_find_entry(&r->previous_entries, &topic->id, 0))
		name_last_point(r, topic);
	if (topic->deleted_ms == 0)
		topic->deleted_ms = r->metadata.read_ms;
	add_topic(r, topic);
}

/* Whether the topic has no more use for its nodes in that directory. */
static bool is_stale(const struct tier *t, enum backup_directory directory, const struct uuid *topic_id)
{
	struct image_topic topic;

	if (directory == BACKUP_INDEXED)
		return !meta_backup_node(t->catalog, BACKUP_TOPICS, topic_id, -1);
	return !image_topic_by_id(t->image, topic_id, &topic) || !topic_is_restoring(topic.mirror);
}

static void delete_stale_nodes(struct round *r, enum backup_directory directory)
{
	struct meta_backup_range nodes = meta_backup_list(r->job.t->catalog, directory);
	struct uuid id;

	for (uint32_t i = 0; i < nodes.n; i++)
		if (meta_backup_topic_id(nodes.v[i]->path, &id) && is_stale(r->job.t, directory, &id))
			add_op(r, Q_DELETE, nodes.v[i]->path, BYTES_NULL, nodes.v[i]->version);
}

static void add_existing_topic(struct round *r, const struct meta_topic *from)
{
	const struct meta_backup_node *node = meta_backup_node(r->job.t->catalog, BACKUP_TOPICS, &from->id, -1);
	struct backup_topic topic;
	bool is_known = meta_backup_decode(node, &wire_backup_topic, &r->arena, &topic);

	if (strcmp(from->name, "__transaction_state") == 0)
		return;
	/* It was deleted after the state had been read. */
	if (is_known && topic.keep_until_ms > 0)
		return;
	/* Until it is whole, a point with it would hide the deleted topic of that name from which it is restored. */
	if (topic_is_restoring(from->mirror) && (!is_known || topic.deleted_ms > 0))
		return;
	if (!is_known)
		topic = (struct backup_topic){ .partitions = 0 };
	topic.deleted_ms = 0;
	if (describe_topic(r, from, &topic) || is_known)
		add_topic(r, &topic);
}

/* A topic that only the last snapshot knows was lost by a restore of the quorum, or was not restored. */
static void add_forgotten_topics(struct round *r)
{
	struct backup_topic topic;

	for (const struct bytes *b = r->previous.topics; b < array_end(r->previous.topics, r->previous.topics_n); b++) {
		if (wire_decode(&wire_backup_topic, 0, b->p, (size_t)b->len, &r->arena, &topic) != OK)
			continue;
		if (topic.name.len > META_NAME_MAX)
			continue;
		if (meta_backup_node(r->job.t->catalog, BACKUP_TOPICS, &topic.id, -1))
			continue;
		add_if_deleted(r, &topic);
	}
}

static void update_topics(struct round *r)
{
	const struct meta *state = r->metadata.state;
	struct meta_backup_range nodes = meta_backup_list(r->job.t->catalog, BACKUP_TOPICS);
	size_t topics_max = (size_t)state->topics_n + nodes.n + (size_t)r->previous.topics_n;
	struct backup_topic topic;

	r->snapshot.topics = mem_alloc((topics_max + 1) * sizeof(struct bytes));
	r->metadata.deleted = mem_alloc((topics_max + 1) * sizeof *r->metadata.deleted);
	for (uint32_t i = 0; i < state->topics_n && r->makes_point; i++)
		add_existing_topic(r, state->topics[i]);
	for (uint32_t i = 0; i < nodes.n; i++)
		if (meta_backup_decode(nodes.v[i], &wire_backup_topic, &r->arena, &topic))
			add_if_deleted(r, &topic);
	add_forgotten_topics(r);
	delete_stale_nodes(r, BACKUP_INDEXED);
	delete_stale_nodes(r, BACKUP_PROGRESS);
	send_ops(r);
}

/* ---- reading ---- */

static void note_if_new_in_round(struct round *r, const struct q_node *node)
{
	struct str name = node->path;

	if (!r->makes_point || node->mzxid <= r->noted_zxid || !meta_path_skip(&name, "/topics/"))
		return;
	const struct meta_topic *topic = meta_topic(r->metadata.state, name);
	struct buf *ids = node->czxid > r->noted_zxid ? &r->metadata.created : &r->metadata.changed;

	if (topic)
		buf_put(ids, &topic->id, sizeof topic->id);
}

/* Into r->metadata.state. */
static void read_state(struct round *r, const char *directory)
{
	struct tier_nodes nodes = tier_await_nodes(&r->job, str_of(directory), true);

	for (const struct q_node *node = nodes.v; node < array_end(nodes.v, nodes.n); node++) {
		const struct meta_change change = {
			.path = node->path, .value = node->value, .version = node->version
		};
		int err = meta_apply(r->metadata.state, &change);

		if (err != OK)
			tier_job_end(&r->job, err);
		note_if_new_in_round(r, node);
	}
}

/* The settings of single brokers do not fit another cluster. */
static bool is_for_whole_cluster(struct str path)
{
	return str_is(path, "/config/brokers/default") || str_is(path, META_SPEC_PATH);
}

/* The nodes below the directory, as they are. is_wanted may be NULL. */
static void copy_nodes(struct round *r, const char *directory, bool (*is_wanted)(struct str path),
		       struct backup_nodes *to)
{
	struct tier_nodes nodes = tier_await_nodes(&r->job, str_of(directory), true);

	vector_resize(to->nodes, (size_t)to->nodes_n + nodes.n + 1);
	for (const struct q_node *node = nodes.v; node < array_end(nodes.v, nodes.n); node++) {
		if (str_is(node->path, "/config/brokers/" META_CONFIGURATION))
			r->metadata.is_managed = true;
		if (node->value.len <= 0 || str_is(node->path, directory))
			continue;
		if (is_wanted && !is_wanted(node->path))
			continue;
		to->nodes[to->nodes_n++] = (struct backup_nodes_node){
			.path = str_of_bytes(round_keep(r, node->path.p, (size_t)node->path.len)),
			.value = round_keep(r, node->value.p, (size_t)node->value.len),
		};
	}
}

void round_read_metadata(struct round *r)
{
	struct round_metadata *m = &r->metadata;

	/* A topic that is deleted meanwhile has settings only in the first read, and a new one only in the second. */
	read_state(r, "/config/topics");
	read_state(r, "/topics");
	read_state(r, "/config/topics");
	if (r->makes_point) {
		copy_nodes(r, "/config/brokers", is_for_whole_cluster, &m->nodes);
		copy_nodes(r, "/config/groups", NULL, &m->nodes);
		copy_nodes(r, "/acls", NULL, &m->nodes);
		copy_nodes(r, "/quotas", NULL, &m->nodes);
		copy_nodes(r, "/users", NULL, &m->users);
	}
	m->read_ms = tier_time_ms(r->job.t);
	update_topics(r);
}
