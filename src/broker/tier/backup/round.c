/* round.c - leads one round. A broker that does not keep up is left out of it. See round.h. */
#include "base/array.h"
#include "broker/tier/backup/round.h"

#define POLL_US_MIN 2000
#define POLL_US_MAX 200000
#define POLL_SHARE 4			/* of the time that it has waited */
#define SILENCE_US 3000000		/* of a broker before its cut, */
#define UPLOAD_SILENCE_US 20000000	/* and after it */

/* ---- the round's node ---- */

static void on_node_written(void *ctx, int err, int64_t zxid, const struct q_op_result *v, uint32_t n)
{
	struct round *r = ctx;

	(void)zxid, (void)v, (void)n;
	r->node_version += err == OK;
	tier_job_resume(&r->job, err == E_EXIST || err == E_NOENT ? E_CONFLICT : err);
}

/* It fails if another broker has begun a round. */
static void write_node(struct round *r, tier_step *next)
{
	struct buf value;

	r->node.brokers = arena_array(&r->arena, r->wait.brokers_n + 1, sizeof *r->node.brokers);
	r->node.brokers_n = r->node.brokers ? (int32_t)r->wait.brokers_n : 0;
	for (int32_t i = 0; i < r->node.brokers_n; i++)
		r->node.brokers[i] = r->wait.brokers[i].id;
	r->job.next = next;
	meta_put_backup(&value, &wire_backup_round, &r->node);
	const struct q_op op = { r->node_version < 0 ? Q_CREATE : Q_SET, 0, STR(META_BACKUP_ROUND_PATH),
				 bytes_of_buf(&value), r->node_version };

	q_multi(r->job.t->q, &op, 1, on_node_written, r);
	buf_release(&value);
}

static void read_node(struct round *r)
{
	const struct meta *catalog = r->job.t->catalog;
	const struct meta_backup_node *node = meta_backup_find(catalog, STR(META_BACKUP_ROUND_PATH));

	r->node = *meta_backup_round(catalog);
	r->node.subject = str_of_bytes(round_keep(r, r->node.subject.p, node ? (size_t)r->node.subject.len : 0));
	r->node_version = node ? node->version : -1;
}

/* ---- the end ---- */

static void finish(struct tier_job *job)
{
	struct round *r = (struct round *)job;
	struct backup_manager *m = &job->t->backups->manager;

	m->has_failed = false;
	m->took_us = tier_now_us(job->t) - m->began_us;
	m->is_eager = !r->point.is_complete && m->was_complete;
	m->was_complete = r->point.is_complete;
	round_expire_topics(job);
}

static void publish_outcome(struct tier_job *job)
{
	struct round *r = (struct round *)job;

	if (meta_backup_has_points(job->t->catalog) && r->node.number != 0)
		write_node(r, finish);
	else
		finish(job);
}

static void delete_points(struct tier_job *job)
{
	round_expire_points(job, publish_outcome);
}

/* The quorum learns of it first, so that no later manager takes them for lost, whatever its clock says. */
static void expire_points(struct tier_job *job)
{
	struct round *r = (struct round *)job;
	bool deletes = round_choose_expired_points(r);

	r->wait.brokers_n = 0;
	if (deletes && meta_backup_has_points(job->t->catalog) && r->node.number != 0)
		write_node(r, delete_points);
	else
		delete_points(job);
}

static void store_point(struct tier_job *job)
{
	round_store_point(job, expire_points);
}

/* ---- the brokers' entries ---- */

static void read_next_chunk(struct tier_job *job);

/* Entries of another round, as after a write that was lost, leave their partitions unreported. */
static void on_chunk(void *ctx, int err, int64_t zxid, const struct q_node *v, uint32_t n)
{
	struct round *r = ctx;
	struct bytes message = err == OK && n > 0 ? meta_backup_message(v[0].value) : BYTES_NULL;
	struct backup_entries *to = &r->reported, some;

	(void)zxid;
	if (message.len > 0 &&
	    wire_decode(&wire_backup_entries, 0, message.p, (size_t)message.len, &r->arena, &some) == OK &&
	    some.round == r->node.number) {
		to->entries = mem_resize(to->entries,
					 ((size_t)to->entries_n + (size_t)some.entries_n + 1) * sizeof *to->entries);
		for (int32_t i = 0; i < some.entries_n; i++)
			to->entries[to->entries_n++] = some.entries[i];
	} else {
		r->point.is_exact = false;
	}
	tier_job_resume(&r->job, err == E_NOENT ? OK : err);
}

static void read_next_chunk(struct tier_job *job)
{
	struct round *r = (struct round *)job;
	struct round_wait *w = &r->wait;
	char room[META_PATH_MAX];

	for (; w->brokers_read < w->brokers_n && w->chunks_read >= w->brokers[w->brokers_read].report.chunks;
	     w->brokers_read++)
		w->chunks_read = 0;
	if (w->brokers_read == w->brokers_n) {
		store_point(job);
		return;
	}
	job->next = read_next_chunk;
	q_get(job->t->q, backup_entries_path(w->brokers[w->brokers_read].id, w->chunks_read++, room), false, on_chunk,
	      r);
}

static void collect_entries(struct round *r)
{
	r->point.is_exact = !r->wait.has_dropped;
	for (const struct round_broker *b = r->wait.brokers; b < array_end(r->wait.brokers, r->wait.brokers_n); b++) {
		r->point.is_exact &= b->report.is_exact;
		r->point.may_skip |= b->report.chunks > 0 && !b->report.is_drained;
	}
	read_next_chunk(&r->job);
}

/* ---- waiting for the brokers ---- */

static void await_brokers(struct tier_job *job);

static void await_phase(struct round *r, enum backup_phase phase)
{
	r->wait.phase = phase;
	r->wait.began_us = tier_now_us(r->job.t);
	for (uint32_t i = 0; i < r->wait.brokers_n; i++)
		r->wait.brokers[i].heard_us = r->wait.began_us;
	await_brokers(&r->job);
}

static void await_uploads(struct tier_job *job)
{
	await_phase((struct round *)job, BACKUP_STORED);
}

static bool is_late(const struct round *r, const struct round_broker *b)
{
	return b->report.round != r->node.number || b->report.phase < (int8_t)r->wait.phase;
}

/* False: it is left out. */
static bool hear_broker(const struct round *r, struct round_broker *b)
{
	const struct tier *t = r->job.t;
	const struct meta_backup_node *node = meta_backup_node(t->catalog, BACKUP_BROKERS, NULL, b->id);
	const struct meta_broker *broker = meta_broker(t->catalog, b->id);

	if (node && node->version != b->version) {
		b->version = node->version;
		b->heard_us = tier_now_us(t);
		b->report = meta_backup_report(t->catalog, b->id);
	}
	if (!is_late(r, b))
		return true;
	return broker && meta_broker_alive(broker) &&
	       tier_now_us(t) < b->heard_us + (r->wait.phase == BACKUP_STORED ? UPLOAD_SILENCE_US : SILENCE_US);
}

static void pass_phase(struct round *r)
{
	if (r->wait.phase == BACKUP_NOTED)
		r->noted_zxid = r->job.t->catalog->zxid;
	if (r->wait.phase == BACKUP_STORED)
		collect_entries(r);
	else if (r->wait.phase == BACKUP_CUT)
		round_read_metadata(&r->job, await_uploads);
	else
		await_phase(r, r->wait.phase + 1);
}

static void await_brokers(struct tier_job *job)
{
	struct round *r = (struct round *)job;
	uint64_t pause_us = (tier_now_us(job->t) - r->wait.began_us) / POLL_SHARE;
	uint32_t kept = 0, late = 0, n = r->wait.brokers_n;

	if (!tier_catalog_is_ready(job->t) || meta_backup_round(job->t->catalog)->number > r->node.number) {
		tier_job_end(job, E_CONFLICT);
		return;
	}
	for (uint32_t i = 0; i < n; i++)
		if (hear_broker(r, &r->wait.brokers[i])) {
			late += is_late(r, &r->wait.brokers[i]);
			r->wait.brokers[kept++] = r->wait.brokers[i];
		}
	r->wait.brokers_n = kept;
	r->wait.has_dropped |= kept < n && r->wait.phase != BACKUP_STORED;
	if (kept < n)
		write_node(r, await_brokers);
	else if (late > 0)
		tier_job_sleep(job, pause_us < POLL_US_MIN ? POLL_US_MIN : pause_us > POLL_US_MAX ? POLL_US_MAX :
												    pause_us,
			       await_brokers);
	else
		pass_phase(r);
}

/* ---- the beginning ---- */

static void await_notes(struct tier_job *job)
{
	struct round *r = (struct round *)job;

	job->t->backups->manager.own_number = r->node.number;
	await_phase(r, BACKUP_NOTED);
}

/* The time only keeps a quorum that was restored from a copy from using a number again. */
static int64_t choose_number(const struct round *r)
{
	const struct backup_listing *l = &r->job.t->backups->manager.snapshots;
	int64_t last = l->n > 0 ? (int64_t)l->v[l->n - 1].name.version : 0;
	int64_t number = (r->node.number > last ? r->node.number : last) + BACKUP_ROUND_STEP;

	number = number > r->began_ms ? number : r->began_ms;
	return number > BACKUP_FIRST_ROUND ? number : BACKUP_FIRST_ROUND;
}

static void announce_round(struct tier_job *job)
{
	struct round *r = (struct round *)job;
	const struct meta *catalog = job->t->catalog;
	int64_t term = meta_backup_state(catalog)->term_claim;

	r->began_ms = tier_time_ms(job->t);
	r->began_mono_ms = backup_mono_ms(job->t);
	if (!r->makes_point) {
		round_read_metadata(job, store_point);
		return;
	}
	/* BACKUP-8: a round is announced before its point is stored, so only a copy of the quorum misses one. */
	bool is_copy = job->t->backups->manager.previous.version > (uint64_t)r->node.number;

	r->node.number = choose_number(r);
	if (r->node.term_number == 0 || r->node.term != term || is_copy)
		r->node = (struct backup_round){ .number = r->node.number, .term = term, .term_number = r->node.number,
						 .first_ms = r->began_ms, .subject = STR("") };
	r->wait.brokers = mem_alloc(((size_t)catalog->brokers_n + 1) * sizeof *r->wait.brokers);
	for (const struct meta_broker *b = catalog->brokers; b < array_end(catalog->brokers, catalog->brokers_n); b++)
		if (meta_broker_alive(b) && b->details.has_store)
			r->wait.brokers[r->wait.brokers_n++] = (struct round_broker){ .id = b->id, .version = -1 };
	write_node(r, await_notes);
}

static void expire_without_round(struct tier_job *job)
{
	job->t->backups->manager.own_number = ((struct round *)job)->node.number;
	expire_points(job);
}

static void load_previous(struct tier_job *job)
{
	struct round *r = (struct round *)job;

	read_node(r);
	round_load_previous(job, r->stores ? announce_round : expire_without_round);
}

/* While backups are off, the newest point stays. */
static void keep_up(struct tier_job *job)
{
	if (round_has_expired_points(job->t) && !tier_is_barred(&job->t->owner))
		tier_job_as_owner(job, load_previous);
	else
		finish(job);
}

static void begin(struct tier_job *job)
{
	struct round *r = (struct round *)job;

	backup_bind_cursor(job, &r->cursor);
	arena_init(&r->arena, (size_t)16 * BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
	buf_init(&r->metadata.ops, BACKUP_OBJECT_BYTES_MAX);
	buf_init(&r->metadata.expired, BACKUP_OBJECT_BYTES_MAX);
	buf_init(&r->metadata.created, BACKUP_OBJECT_BYTES_MAX);
	buf_init(&r->metadata.changed, BACKUP_OBJECT_BYTES_MAX);
	r->metadata.state = meta_open();
	r->stores = backup_interval_ms(job->t) > 0;
	r->makes_point = r->stores && meta_backup_has_points(job->t->catalog);
	job->t->backups->manager.has_failed = true;
	if (r->stores)
		tier_job_as_owner(job, load_previous);
	else
		round_read_metadata(job, keep_up);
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
	meta_free(r->metadata.state);
	mem_free(r->wait.brokers);
	mem_free(r->reported.entries);
	mem_free(r->point.entries.entries);
	mem_free(r->metadata.nodes.nodes);
	mem_free(r->metadata.users.nodes);
	mem_free(r->snapshot.topics);
}

const struct tier_job_type backup_round_job = {
	.failure = "no restore point could be made: it is tried again",
	.lane = TIER_LANE_BACKUP_UPKEEP,
	.errors = COUNT_BACKUP_ERRORS,
	.bytes = sizeof(struct round),
	.begin = begin,
	.release = release,
};
