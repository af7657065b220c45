/* round.c - the order of a round's steps; run() at the end has the outline. See round.h. */
#include "broker/tier/backup/round.h"

/* ---- memory ---- */

struct bytes round_keep(struct round *r, const void *p, size_t len)
{
	uint8_t *copy = arena_alloc(&r->arena, len + 1);

	if (!copy) {
		r->is_too_large = true;
		return (struct bytes){ NULL, 0 };
	}
	if (len > 0)
		memcpy(copy, p, len);
	return (struct bytes){ copy, (int32_t)len };
}

struct bytes round_keep_message(struct round *r, const struct wire_type *type, const void *message)
{
	struct buf b;

	buf_init(&b, BACKUP_OBJECT_BYTES_MAX);
	if (wire_encode(type, 0, message, &b) != OK)
		r->is_too_large = true;
	struct bytes kept = round_keep(r, b.p, b.len);

	buf_release(&b);
	return kept;
}

void round_check_size(struct round *r)
{
	if (r->is_too_large || r->metadata.ops.bad)
		tier_job_fail(&r->job, E_LIMIT, "the metadata is too large", NULL);
}

/* ---- the round's node ---- */

static void read_node(struct round *r)
{
	const struct meta *catalog = r->job.t->catalog;
	const struct meta_backup_node *node = meta_backup_find(catalog, STR(META_BACKUP_ROUND_PATH));

	r->node = *meta_backup_round(catalog);
	r->node.subject = str_of_bytes(round_keep(r, r->node.subject.p, node ? (size_t)r->node.subject.len : 0));
	r->node_version = node ? node->version : -1;
}

void round_write_node(struct round *r)
{
	struct buf value;

	r->node.brokers = arena_array(&r->arena, r->brokers_n + 1, sizeof *r->node.brokers);
	r->node.brokers_n = r->node.brokers ? (int32_t)r->brokers_n : 0;
	for (int32_t i = 0; i < r->node.brokers_n; i++)
		r->node.brokers[i] = r->brokers[i].id;
	meta_put_backup(&value, &wire_backup_round, &r->node);
	const struct q_op op = {
		.kind = r->node_version < 0 ? Q_CREATE : Q_SET,
		.path = STR(META_BACKUP_ROUND_PATH),
		.value = round_keep(r, value.p, value.len),
		.version = r->node_version,
	};

	buf_release(&value);
	round_check_size(r);
	tier_await_batch(&r->job, &op, 1);
	r->node_version++;
}

/* A cluster that has had no round needs no node. */
static bool has_node(const struct round *r)
{
	return r->node.number != 0;
}

/* ---- the announcement ---- */

/*
 * Numbers name objects, so none may be used twice. The quorum and the store know the last one, and the time covers the
 * rounds that stored no point and that a quorum which was restored from a copy has forgotten.
 */
static int64_t choose_number(const struct round *r)
{
	const struct backup_listing *points = &round_manager(r)->snapshots;
	int64_t number = r->node.number;

	if (points->n > 0 && (int64_t)points->v[points->n - 1].name.version > number)
		number = (int64_t)points->v[points->n - 1].name.version;
	number += BACKUP_ROUND_STEP;
	if (number < r->began_ms)
		number = r->began_ms;
	if (number < BACKUP_FIRST_ROUND)
		number = BACKUP_FIRST_ROUND;
	return number;
}

/* BACKUP-8: the store's points may be of another history than the cluster's logs, and must not be mixed with them. */
static bool begins_term(const struct round *r, int64_t term)
{
	if (r->node.term_number == 0)
		return true;
	/* The cluster has taken the store over. */
	if (r->node.term != term)
		return true;
	/* A round is announced before its point is stored, so only a quorum restored from a copy misses one. */
	return round_manager(r)->previous.version > (uint64_t)r->node.number;
}

static void list_deleted_topics(struct round *r)
{
	struct meta_backup_range nodes = meta_backup_list(r->job.t->catalog, BACKUP_TOPICS);
	struct uuid id;

	for (uint32_t i = 0; i < nodes.n; i++)
		if (nodes.v[i]->keep_until_ms > 0 && meta_backup_topic_id(nodes.v[i]->path, &id))
			buf_put(&r->deleted_before, &id, sizeof id);
}

static void announce_round(struct round *r)
{
	int64_t term = meta_backup_state(r->job.t->catalog)->term_claim;
	int64_t number = choose_number(r);

	if (begins_term(r, term))
		r->node = (struct backup_round){
			.term = term, .term_number = number, .first_ms = r->began_ms, .subject = STR("")
		};
	r->node.number = number;
	list_deleted_topics(r);
	round_invite_brokers(r);
	round_write_node(r);
	round_manager(r)->own_number = number;
}

/* ---- the outline ---- */

static void load_state(struct round *r)
{
	tier_await_lease(&r->job);
	read_node(r);
	round_load_previous(r);
	r->began_ms = tier_time_ms(r->job.t);
	r->began_mono_ms = backup_mono_ms(r->job.t);
}

/* The brokers take their steps by themselves (cut.c). The manager only leaves out those that hold the others up. */
static void make_point(struct round *r)
{
	announce_round(r);
	round_await_brokers(r, BACKUP_NOTED);
	r->noted_zxid = r->job.t->catalog->zxid;
	round_await_brokers(r, BACKUP_DRAINED);
	round_await_brokers(r, BACKUP_CUT);
	/* After the cut, so that the point has the topic and the ACLs of each of its records. */
	round_read_metadata(r);
	round_await_brokers(r, BACKUP_STORED);
	round_read_reports(r);
	round_choose_entries(r);
	r->quality = judge_point(&r->facts);
	round_store_point(r);
}

static void expire_points_and_publish(struct round *r)
{
	uint32_t expired = round_choose_expired_points(r);

	r->brokers_n = 0;
	/* The quorum learns of it first, so that no later manager takes them for lost, whatever its clock says. */
	if (expired > 0 && has_node(r))
		round_write_node(r);
	if (expired > 0 && !round_may_delete_points(r, expired))
		expired = 0;
	round_delete_points(r, expired);
	if (has_node(r))
		round_write_node(r);
}

/* While backups are off, topics and points still expire, but the newest point stays. */
static void keep_up_without_round(struct round *r)
{
	struct tier *t = r->job.t;

	round_read_metadata(r);
	if (!round_has_expired_points(t) || tier_is_barred(&t->owner))
		return;
	load_state(r);
	round_manager(r)->own_number = r->node.number;
	expire_points_and_publish(r);
}

/* For the schedule of the next round. */
static void note_success(struct round *r)
{
	struct backup_manager *m = round_manager(r);

	m->has_failed = false;
	m->took_us = tier_now_us(r->job.t) - m->began_us;
	/* The cause may have passed already. But rounds cost money, so one that lasts gets no more of them. */
	m->is_eager = !r->quality.is_complete && (m->was_complete || r->holds_offsets);
	m->owes_last_point = false;
	for (uint32_t i = 0; i < r->metadata.deleted_n; i++)
		if (!r->metadata.deleted[i].has_last_point)
			m->is_eager = m->owes_last_point = true;
	m->was_complete = r->quality.is_complete;
}

static void init_round(struct round *r)
{
	const struct tier *t = r->job.t;

	backup_bind_cursor(&r->job, &r->cursor);
	arena_init(&r->arena, (size_t)16 * BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
	buf_init(&r->metadata.ops, BACKUP_OBJECT_BYTES_MAX);
	buf_init(&r->metadata.expired, BACKUP_OBJECT_BYTES_MAX);
	buf_init(&r->metadata.created, BACKUP_OBJECT_BYTES_MAX);
	buf_init(&r->metadata.changed, BACKUP_OBJECT_BYTES_MAX);
	buf_init(&r->deleted_before, BACKUP_OBJECT_BYTES_MAX);
	r->metadata.state = meta_open();
	r->makes_point = backup_interval_ms(t) > 0;
}

static void run(struct tier_job *job)
{
	struct round *r = (struct round *)job;

	init_round(r);
	round_manager(r)->has_failed = true;	/* until it has come to its end */
	if (r->makes_point) {
		load_state(r);
		make_point(r);
		expire_points_and_publish(r);
	} else {
		keep_up_without_round(r);
	}
	note_success(r);
	round_release_topics(r);
}

static void release(struct tier_job *job)
{
	struct round *r = (struct round *)job;

	backup_cursor_release(&r->cursor);
	arena_release(&r->arena);
	buf_release(&r->metadata.ops);
	buf_release(&r->metadata.expired);
	buf_release(&r->metadata.created);
	buf_release(&r->metadata.changed);
	buf_release(&r->deleted_before);
	meta_free(r->metadata.state);
	mem_free(r->metadata.deleted);
	mem_free(r->brokers);
	mem_free(r->reported.entries);
	mem_free(r->entries.entries);
	mem_free(r->metadata.nodes.nodes);
	mem_free(r->metadata.users.nodes);
	mem_free(r->snapshot.topics);
}

const struct tier_job_type backup_round_job = {
	.failure = "no restore point could be made: retrying",
	.lane = TIER_LANE_BACKUP_UPKEEP,
	.errors = COUNT_BACKUP_ERRORS,
	.bytes = sizeof(struct round),
	.begin = tier_job_run,
	.run = run,
	.release = release,
};
