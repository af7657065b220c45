/* metadata.c - reads the metadata for a snapshot, and brings the topics' nodes up to date. See round.h. */
#include "base/array.h"
#include "broker/tier/backup/round.h"
#include "meta/admin/admin.h"

#define OPS_AT_ONCE 200

/* Settings are read before and after the topics, for those that come or go meanwhile. */
static const char *const directories[] = {
	"/config/topics", "/topics", "/config/topics", "/config/brokers",
	"/config/groups", "/acls",   "/quotas",	       "/users",
};
enum { READS_OF_TOPICS = 3, READS = sizeof directories / sizeof *directories };

struct bytes round_keep(struct round *r, const void *p, size_t len)
{
	uint8_t *copy = arena_alloc(&r->arena, len + 1);

	r->metadata.ops.bad |= !copy;
	return copy && len > 0 ? (struct bytes){ memcpy(copy, p, len), (int32_t)len } : (struct bytes){ copy, 0 };
}

struct bytes round_keep_message(struct round *r, const struct wire_type *type, const void *message)
{
	struct buf b;

	buf_init(&b, BACKUP_OBJECT_BYTES_MAX);
	r->metadata.ops.bad |= wire_encode(type, 0, message, &b) != OK;
	struct bytes kept = round_keep(r, b.p, b.len);

	buf_release(&b);
	return kept;
}

/* ---- changes of the quorum ---- */

static void add_op(struct round *r, enum q_op_kind kind, struct str path, struct bytes value, int32_t version)
{
	const struct q_op op = { kind, 0, str_of_bytes(round_keep(r, path.p, (size_t)path.len)), value, version };

	buf_put(&r->metadata.ops, &op, sizeof op);
}

static void send_ops(struct tier_job *job);

static void on_ops_sent(void *ctx, int err, int64_t zxid, const struct q_op_result *v, uint32_t n)
{
	(void)zxid, (void)v, (void)n;
	tier_job_resume(ctx, err == E_EXIST || err == E_NOENT ? E_CONFLICT : err);
}

static void send_ops(struct tier_job *job)
{
	struct round *r = (struct round *)job;
	uint32_t left = (uint32_t)(r->metadata.ops.len / sizeof(struct q_op)) - r->metadata.sent,
		 n = left < OPS_AT_ONCE ? left : OPS_AT_ONCE;

	if (r->metadata.ops.bad) {
		tier_job_fail(job, E_LIMIT, "the metadata is too large", NULL);
	} else if (n == 0) {
		r->metadata.after_ops(job);
	} else {
		const struct q_op *ops = (const struct q_op *)(void *)r->metadata.ops.p + r->metadata.sent;

		job->next = send_ops;
		r->metadata.sent += n;
		q_multi(job->t->q, ops, n, on_ops_sent, job);
	}
}

/* The purge of a deleted tiered topic also removes its backup, and waits for late puts. */
void round_expire_topics(struct tier_job *job)
{
	struct round *r = (struct round *)job;
	const struct backup_topic *v = (struct backup_topic *)(void *)r->metadata.expired.p;
	size_t n = r->metadata.expired.len / sizeof *v;
	char room[META_PATH_MAX];
	struct buf value;

	if (n > 0 && !job->t->catalog->has_tiers_directory)
		tier_create_ignoring_result(job->t, STR(META_TIERS_PATH), BYTES_NULL);
	for (size_t i = 0; i < n; i++) {
		bool has_node = meta_tier_topic(job->t->catalog, &v[i].id) != NULL;

		buf_init(&value, META_PATH_MAX);
		meta_put_tier_topic(&value, v[i].name);
		add_op(r, has_node ? Q_CHECK : Q_CREATE, meta_tier_path(&v[i].id, -1, room),
		       round_keep(r, value.p, value.len), -1);
		add_op(r, Q_DELETE, meta_backup_path(BACKUP_TOPICS, &v[i].id, -1, room), BYTES_NULL, -1);
		buf_release(&value);
	}
	r->metadata.after_ops = tier_job_done;
	send_ops(job);
}

/* ---- the topics' nodes ---- */

/* The point after its deletion may have come much later, and until then the one before stands. */
static bool has_expired(const struct round *r, const struct backup_topic *topic)
{
	const struct backup_listing *points = &r->job.t->backups->manager.snapshots;

	if (r->makes_point && points->n > 0 && points->v[0].name.version <= (uint64_t)topic->last_sequence)
		return false;
	return backup_has_expired(r->job.t, topic->deleted_ms);
}

static void add_topic(struct round *r, const struct backup_topic *topic)
{
	const struct tier *t = r->job.t;
	const struct meta_backup_node *node = meta_backup_node(t->catalog, BACKUP_TOPICS, &topic->id, -1);
	struct bytes message = round_keep_message(r, &wire_backup_topic, topic);
	char room[META_PATH_MAX];
	struct buf value;

	if (topic->deleted_ms > 0 && (topic->is_discarded || has_expired(r, topic))) {
		struct backup_topic copy = {
			.id = topic->id, .name = str_of_bytes(round_keep(r, topic->name.p, (size_t)topic->name.len))
		};

		buf_put(&r->metadata.expired, &copy, sizeof copy);
	} else {
		r->snapshot.topics[r->snapshot.topics_n++] = message;
	}
	if (node && str_eq(str_of_bytes(node->message), str_of_bytes(message)))
		return;
	meta_put_backup(&value, &wire_backup_topic, topic);
	add_op(r, node ? Q_SET : Q_CREATE, meta_backup_path(BACKUP_TOPICS, &topic->id, -1, room),
	       round_keep(r, value.p, value.len), node ? node->version : -1);
	buf_release(&value);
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
		.partitions = from->parts_n,
		.indexed_partitions = topic->indexed_partitions,
		.restored_epoch = topic->restored_epoch,
		.reusable_below = topic->reusable_below,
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
	while (topic->indexed_partitions < topic->partitions && !r->makes_point &&
	       meta_backup_node(t->catalog, BACKUP_INDEXED, &from->id, topic->indexed_partitions))
		topic->indexed_partitions++;
	return true;
}

static bool exists(const struct round *r, const struct backup_topic *topic)
{
	const struct meta_topic *found = meta_topic(r->metadata.state, topic->name);

	return found && uuid_eq(&found->id, &topic->id);
}

static void add_if_deleted(struct round *r, struct backup_topic *topic)
{
	if (exists(r, topic))
		return;
	if (topic->deleted_ms == 0 && backup_find_entry(&r->previous_entries, &topic->id, 0)) {
		topic->last_sequence = (int64_t)r->job.t->backups->manager.previous.version;
		topic->last_random = (int64_t)r->job.t->backups->manager.previous.random;
	}
	topic->deleted_ms = topic->deleted_ms > 0 ? topic->deleted_ms : r->metadata.read_ms;
	add_topic(r, topic);
}

static void delete_stale_nodes(struct round *r, enum backup_directory directory)
{
	const struct tier *t = r->job.t;
	struct meta_backup_range nodes = meta_backup_list(t->catalog, directory);
	struct image_topic topic;
	struct uuid id;

	for (uint32_t i = 0; i < nodes.n; i++)
		if (meta_backup_topic_id(nodes.v[i]->path, &id) &&
		    (directory == BACKUP_INDEXED ? !meta_backup_node(t->catalog, BACKUP_TOPICS, &id, -1) :
		     !image_topic_by_id(t->image, &id, &topic) || !topic_is_restoring(topic.mirror)))
			add_op(r, Q_DELETE, nodes.v[i]->path, BYTES_NULL, nodes.v[i]->version);
}

/* A topic that only the last snapshot knows was lost by a restore of the quorum, or was not restored. */
static void update_topics(struct tier_job *job)
{
	struct round *r = (struct round *)job;
	const struct meta *catalog = job->t->catalog;
	struct meta_backup_range nodes = meta_backup_list(catalog, BACKUP_TOPICS);
	size_t topics_max = (size_t)r->metadata.state->topics_n + nodes.n + (size_t)r->previous.topics_n;
	struct backup_topic topic;

	r->snapshot.topics = mem_alloc((topics_max + 1) * sizeof(struct bytes));
	for (uint32_t i = 0; i < r->metadata.state->topics_n && r->stores; i++) {
		const struct meta_topic *from = r->metadata.state->topics[i];
		bool is_known = meta_backup_decode(meta_backup_node(catalog, BACKUP_TOPICS, &from->id, -1),
						   &wire_backup_topic, &r->arena, &topic);

		topic = is_known ? topic : (struct backup_topic){ .partitions = 0 };
		topic.deleted_ms = 0;
		if (strcmp(from->name, "__transaction_state") == 0 || (!is_known && topic_is_restoring(from->mirror)))
			continue;
		bool is_described = describe_topic(r, from, &topic);

		if (is_described || is_known)
			add_topic(r, &topic);
	}
	for (uint32_t i = 0; i < nodes.n; i++)
		if (meta_backup_decode(nodes.v[i], &wire_backup_topic, &r->arena, &topic))
			add_if_deleted(r, &topic);
	for (const struct bytes *b = r->previous.topics; b < array_end(r->previous.topics, r->previous.topics_n); b++)
		if (wire_decode(&wire_backup_topic, 0, b->p, (size_t)b->len, &r->arena, &topic) == OK &&
		    topic.name.len <= META_NAME_MAX && !meta_backup_node(catalog, BACKUP_TOPICS, &topic.id, -1))
			add_if_deleted(r, &topic);
	delete_stale_nodes(r, BACKUP_INDEXED);
	delete_stale_nodes(r, BACKUP_PROGRESS);
	r->metadata.after_ops = r->metadata.next;
	send_ops(job);
}

/* ---- reading ---- */

static void keep_nodes(struct round *r, const struct q_node *v, uint32_t n)
{
	struct backup_nodes *to = r->metadata.reads == READS ? &r->metadata.users : &r->metadata.nodes;
	const char *directory = directories[r->metadata.reads - 1];

	to->nodes = mem_resize(to->nodes, ((size_t)to->nodes_n + n + 1) * sizeof *to->nodes);
	for (const struct q_node *node = v; node < array_end(v, n); node++)
		if (node->value.len > 0 && !str_is(node->path, directory) &&
		    (strcmp(directory, "/config/brokers") != 0 || str_is(node->path, "/config/brokers/default")))
			to->nodes[to->nodes_n++] = (struct backup_nodes_node){
				.path = str_of_bytes(round_keep(r, node->path.p, (size_t)node->path.len)),
				.value = round_keep(r, node->value.p, (size_t)node->value.len),
			};
}

static void note_if_young(struct round *r, const struct q_node *node)
{
	struct str name = node->path;
	const struct meta_topic *topic = meta_path_skip(&name, "/topics/") ? meta_topic(r->metadata.state, name) : NULL;

	if (topic && r->makes_point && node->mzxid > r->noted_zxid)
		buf_put(node->czxid > r->noted_zxid ? &r->metadata.created : &r->metadata.changed, &topic->id,
			sizeof topic->id);
}

static void on_directory(void *ctx, int err, int64_t zxid, const struct q_node *v, uint32_t n)
{
	struct round *r = ctx;

	(void)zxid;
	for (uint32_t i = 0; err == OK && r->metadata.reads <= READS_OF_TOPICS && i < n; i++) {
		err = meta_apply(r->metadata.state, &(struct meta_change){ .path = v[i].path, .value = v[i].value,
									   .version = v[i].version });
		note_if_young(r, &v[i]);
	}
	if (err == OK && r->metadata.reads > READS_OF_TOPICS)
		keep_nodes(r, v, n);
	tier_job_resume(&r->job, err == E_NOENT ? OK : err);
}

static void read_next_directory(struct tier_job *job)
{
	struct round *r = (struct round *)job;

	r->metadata.read_ms = tier_time_ms(job->t);
	job->next = read_next_directory;
	if (r->metadata.reads < (r->stores ? READS : READS_OF_TOPICS))
		q_get(job->t->q, str_of(directories[r->metadata.reads++]), true, on_directory, r);
	else
		update_topics(job);
}

void round_read_metadata(struct tier_job *job, tier_step *next)
{
	((struct round *)job)->metadata.next = next;
	read_next_directory(job);
}
