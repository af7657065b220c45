/* point.c - loads the previous point, and stores the next one. See round.h. */
#include "base/array.h"
#include "base/assert.h"
#include "base/conf.h"
#include "base/minmax.h"
#include "base/sip.h"
#include "base/vector.h"
#include "broker/security.h"
#include "broker/tier/backup/round.h"
#include "meta/admin/admin.h"

#define SWEEPS_PER_LISTING 6		/* which finds a point that the store has lost, or that has come late */

static const struct tier_name no_name;

/* ---- the previous point ---- */

static int decode_previous(struct round *r)
{
	const struct buf *body = &round_manager(r)->previous_body;
	int err = OK;

	if (body->len > 0)
		err = backup_decode_snapshot(round_keep(r, body->p, body->len), &r->arena, &r->previous);
	if (err == OK)
		err = backup_decode_entries(&r->previous, &r->arena, &r->previous_entries);
	if (err != OK) {
		r->previous = (struct backup_snapshot){ .topics_n = 0 };
		r->previous_entries.entries_n = 0;
	}
	return err;
}

/* The digest is known only of a point that this process has made. */
static void set_previous(struct backup_manager *m, struct tier_name name)
{
	if (!tier_name_eq(name, m->previous))
		m->digest = 0;
	m->previous = name;
	m->previous_body.len = 0;
}

/* False: it is missing or damaged. */
static bool download_previous(struct round *r, struct tier_name name)
{
	struct backup_manager *m = round_manager(r);
	int err;

	do {
		set_previous(m, name);
		err = backup_await_listed_object(&r->cursor, name);
		if (err == OK) {
			buf_put(&m->previous_body, r->cursor.body.p, r->cursor.body.len);
			err = decode_previous(r);
		}
	} while (tier_await_retry(&r->job, err));
	r->job.reason = NULL;
	return err == OK;
}

static void list_points(struct round *r, bool is_own)
{
	struct backup_manager *m = round_manager(r);
	const struct backup_listing *found = &r->cursor.objects;
	const struct tier *t = r->job.t;

	/* Below the oldest point, a versioned bucket would pass over a delete marker for each one that has expired. */
	if (is_own && m->snapshots.n > 0)
		r->cursor.list_from = m->snapshots.v[0].name.version;
	/* A new manager lists in its second round too, since a point of the one before may have been on its way. */
	m->next_listing_us = is_own ? tier_now_us(t) + SWEEPS_PER_LISTING * t->sweep_interval_us : 0;
	m->own_number = 0;
	backup_await_listing(&r->cursor);
	vector_resize(m->snapshots.v, (size_t)found->n + 1);
	for (m->snapshots.n = 0; m->snapshots.n < found->n; m->snapshots.n++)
		m->snapshots.v[m->snapshots.n] = found->v[m->snapshots.n];
}

void round_load_previous(struct round *r)
{
	struct backup_manager *m = round_manager(r);
	const struct tier *t = r->job.t;
	bool is_own = m->own_number != 0 && m->own_number == meta_backup_round(t->catalog)->number;

	if (is_own && tier_now_us(t) < m->next_listing_us && decode_previous(r) == OK)
		return;
	list_points(r, is_own);
	if (m->previous_body.max == 0)
		buf_init(&m->previous_body, BACKUP_OBJECT_BYTES_MAX);
	/* It takes the newest one that can be read, so that one damaged point does not stop all later ones. */
	for (uint32_t i = m->snapshots.n; i-- > 0;) {
		struct tier_name name = m->snapshots.v[i].name;

		if (!backup_name_has(name, POINT_CONFIRMATION) && download_previous(r, name))
			return;
	}
	set_previous(m, no_name);
}

/* ---- the snapshot's content ---- */

static struct bytes encrypt_users(struct round *r)
{
	const struct role_env *env = r->job.t->env;
	const char *key = conf_str(env->conf, "backup.secrets.key");
	struct buf sealed;

	buf_init(&sealed, BACKUP_OBJECT_BYTES_MAX);
	if (key && env->security)
		backup_encrypt(env->security->crypto, str_of(key),
			       round_keep_message(r, &wire_backup_nodes, &r->metadata.users), &sealed);
	struct bytes kept = round_keep(r, sealed.p, sealed.len);

	buf_release(&sealed);
	return kept;
}

static void add_metadata(struct round *r)
{
	const struct tier *t = r->job.t;
	struct backup_snapshot *s = &r->snapshot;

	s->time_ms = r->metadata.read_ms;
	s->renewal_ms = (int64_t)(tier_owner_renewal_us(t) / 1000);
	s->retention_ms = t->limits.backup_retention_ms;
	s->producer_base = control_producer_base(t->catalog, image_cluster_id(t->image));
	s->nodes = round_keep_message(r, &wire_backup_nodes, &r->metadata.nodes);
	s->security = round_describe_security(r);
	s->secrets = encrypt_users(r);
	s->users = r->metadata.users.nodes_n;
}

/* Of all that a restore gets from the point. The users count unencrypted, since each encryption gives other bytes. */
static uint64_t digest_point(struct round *r)
{
	const struct backup_snapshot *s = &r->snapshot;
	struct bytes users = round_keep_message(r, &wire_backup_nodes, &r->metadata.users);
	struct sip hash = sip_begin(&(struct sip_key){ r->quality.is_exact, r->quality.is_complete });

	sip_more(&hash, &s->is_partly_exact, sizeof s->is_partly_exact);
	sip_more(&hash, &s->has_offsets_ahead, sizeof s->has_offsets_ahead);
	for (int32_t i = 0; i < s->topics_n; i++)
		sip_more(&hash, s->topics[i].p, (size_t)s->topics[i].len);
	sip_more(&hash, s->nodes.p, (size_t)s->nodes.len);
	if (s->security.len > 0)
		sip_more(&hash, s->security.p, (size_t)s->security.len);
	sip_more(&hash, s->entries.p, (size_t)s->entries.len);
	sip_more(&hash, users.p, (size_t)users.len);
	return sip_end(hash) | 1;
}

/* ---- storing it ---- */

static struct tier_name make_name(struct round *r, uint64_t sequence, int64_t time_ms, unsigned flags)
{
	uint16_t random = (uint16_t)(rng_next(&r->job.t->env->rng) << 4);

	return (struct tier_name){ sequence, (uint64_t)time_ms << BACKUP_TIME_SHIFT | random | flags | 1 };
}

static void add_name(struct backup_listing *l, struct tier_name name, uint64_t bytes)
{
	vector_append(l->v, l->n, (struct backup_object){ .name = name, .kind = TIER_MANIFEST, .bytes = bytes });
}

/* The object is deleted with the points that have expired. */
static void remove_name(struct round *r, struct tier_name name)
{
	struct backup_listing *l = &round_manager(r)->snapshots;

	if (name.random == 0)
		return;
	tier_job_mark_for_deletion(&r->job, &(struct tier_key){ r->job.topic_id, 0, TIER_MANIFEST, name });
	for (uint32_t i = l->n; i-- > 0;) {
		if (!tier_name_eq(l->v[i].name, name))
			continue;
		l->n--;
		memmove(l->v + i, l->v + i + 1, (l->n - i) * sizeof *l->v);
	}
}

/* Afterwards job.body has the object. */
static void put_snapshot(struct round *r, struct tier_name name)
{
	struct tier_job *job = &r->job;
	struct backup_manager *m = round_manager(r);

	tier_await_lease(job);
	buf_release(&job->body);
	buf_init(&job->body, BACKUP_OBJECT_BYTES_MAX);
	if (backup_encode(&wire_backup_snapshot, &r->snapshot, &job->body) != OK)
		r->is_too_large = true;
	round_check_size(r);
	m->own_number = 0;		/* a put that fails may still arrive, so the next round has to list */
	tier_await_put(job, TIER_MANIFEST, name);
	m->own_number = r->node.number;
	add_name(&m->snapshots, name, job->body.len);
}

static void keep_as_previous(struct round *r, struct tier_name name, uint64_t digest)
{
	struct backup_manager *m = round_manager(r);

	set_previous(m, name);
	m->digest = digest;
	buf_put(&m->previous_body, r->job.body.p, r->job.body.len);
}

/* Nothing stays of the confirmation that this process has stored last. The name is zero after a point. */
static void replace_confirmation(struct round *r, struct tier_name name)
{
	struct backup_manager *m = round_manager(r);

	remove_name(r, m->confirmation);
	m->confirmation = name;
}

static void put_point(struct round *r, uint64_t digest)
{
	unsigned flags = 0;

	if (r->quality.is_complete)
		flags |= POINT_COMPLETE;
	if (r->quality.is_exact)
		flags |= POINT_EXACT;
	struct tier_name name = make_name(r, (uint64_t)r->node.number, r->snapshot.time_ms, flags);

	put_snapshot(r, name);
	keep_as_previous(r, name, digest);
	replace_confirmation(r, no_name);
}

/* Without it, the store of an idle cluster could not be told from that of one whose backup has stopped. */
static void put_confirmation(struct round *r)
{
	struct tier_name name = make_name(r, round_manager(r)->previous.version, r->began_ms, POINT_CONFIRMATION);
	struct backup_snapshot *s = &r->snapshot;

	s->topics_n = 0;
	s->nodes.len = 0;
	s->secrets.len = 0;
	s->entries = round_keep_message(r, &wire_backup_entries, &(struct backup_entries){ .round = 0 });
	put_snapshot(r, name);
	replace_confirmation(r, name);
}

static void note_finished(struct round *r)
{
	r->node.finished_number = r->node.number;
	r->node.subject = str_of(r->subject);
}

/* Nobody has reported on the older entries of an incomplete point, so it is no better than the one before. */
static int64_t find_locked_until_ms(const struct round *r)
{
	int64_t until_ms = r->quality.is_complete ? backup_locked_until_ms(r->job.t) : r->node.locked_until_ms;

	for (uint32_t i = 0; i < r->brokers_n; i++)
		if (r->brokers[i].report.locked_until_ms < until_ms)
			until_ms = r->brokers[i].report.locked_until_ms;
	return until_ms;
}

static void note_newest_point(struct round *r)
{
	struct tier_name newest = round_manager(r)->previous;

	r->node.point_sequence = (int64_t)newest.version;
	r->node.point_ms = backup_name_time_ms(newest);
	r->node.is_exact = r->quality.is_exact;
	r->node.locked_until_ms = find_locked_until_ms(r);
	if (r->quality.is_complete) {
		r->node.complete_number = r->node.number;
		r->node.complete_ms = r->began_ms;
	}
}

/* The time since the newest complete point began. -1: there is none, or the clocks have gone back since. */
static int64_t find_age_ms(const struct round *r)
{
	int64_t complete_ms = r->quality.is_complete ? r->began_ms : r->node.complete_ms;

	if (complete_ms <= 0 || complete_ms > r->snapshot.time_ms)
		return -1;
	return r->snapshot.time_ms - complete_ms;
}

void round_store_point(struct round *r)
{
	const struct backup_manager *m = round_manager(r);
	struct backup_snapshot *s = &r->snapshot;
	bool is_first_of_term = m->previous.random != 0 && m->previous.version < (uint64_t)r->node.term_number;

	must(m->previous.version < (uint64_t)r->node.number);	/* BACKUP-3 */
	must(!r->quality.is_exact || !round_may_skip_records(&r->facts));	/* BACKUP-10 */
	add_metadata(r);
	s->entries = round_keep_message(r, &wire_backup_entries, &r->entries);
	s->age_ms = find_age_ms(r);
	s->is_partly_exact = r->quality.is_partly_exact;
	s->has_offsets_ahead = r->facts.has_offsets_ahead;
	/* A new manager finds its predecessor by listing the store. A point that the store has lost must still show. */
	s->previous_sequence = max((int64_t)m->previous.version, r->node.point_sequence);
	if ((int64_t)m->previous.version < r->node.point_sequence)
		backup_note_damage(r->job.t, r->node.point_sequence,
				   "the backup store has lost the newest restore point");
	note_finished(r);
	/*
	 * BACKUP-8: it has no entries of the earlier term to fall back on, so it would become the newest point and have
	 * less than the one before. That one stays the newest, and must not lose its topics.
	 */
	if (is_first_of_term && !r->quality.is_complete) {
		r->metadata.expired.len = 0;
		return;
	}
	uint64_t digest = digest_point(r);

	r->has_point = true;
	if (digest != m->digest)
		put_point(r, digest);
	else if (r->quality.is_complete)
		put_confirmation(r);
	note_newest_point(r);
}
