/* point.c - the snapshots in the store: the previous one, the next one, and those that expire. See round.h. */
#include "base/array.h"
#include "base/assert.h"
#include "base/conf.h"
#include "base/crc32c.h"
#include "base/mutant.h"
#include "base/sip.h"
#include "base/text.h"
#include "broker/security.h"
#include "broker/tier/backup/round.h"
#include "meta/admin/admin.h"

#define EXPIRED_AT_ONCE 500
#define SWEEPS_PER_LISTING 6		/* which finds a point that the store has lost, or that has come late */

static struct backup_manager *manager_of(const struct round *r)
{
	return &r->job.t->backups->manager;
}

/* ---- the previous point ---- */

static int decode_previous(struct round *r)
{
	const struct buf *body = &manager_of(r)->previous_body;
	struct bytes kept = round_keep(r, body->p, body->len);
	int err = body->len > 0 ? backup_decode_snapshot(kept, &r->arena, &r->previous) : OK;

	err = err ? err : backup_decode_entries(&r->previous, &r->arena, &r->previous_entries);
	if (err) {
		r->previous = (struct backup_snapshot){ .topics_n = 0 };
		r->previous_entries.entries_n = 0;
	}
	return err;
}

static void get_previous(struct tier_job *job);

static void on_previous(struct tier_job *job)
{
	struct round *r = (struct round *)job;
	struct backup_manager *m = manager_of(r);

	m->previous_body.len = 0;
	if (job->err == OK) {
		buf_put(&m->previous_body, r->cursor.body.p, r->cursor.body.len);
		job->err = decode_previous(r);
	}
	if (tier_job_repeats_load(job, get_previous))
		return;
	job->reason = NULL;
	if (job->err == OK) {
		r->point.next(job);
		return;
	}
	r->point.candidates++;
	get_previous(job);
}

static void get_previous(struct tier_job *job)
{
	struct round *r = (struct round *)job;
	struct backup_manager *m = manager_of(r);
	struct tier_name name = { 0, 0 };

	for (uint32_t i = m->snapshots.n, passed = 0; i-- > 0 && name.random == 0;)
		if (!backup_name_has(m->snapshots.v[i].name, POINT_CONFIRMATION) && passed++ == r->point.candidates)
			name = m->snapshots.v[i].name;
	m->digest = tier_name_eq(name, m->previous) ? m->digest : 0;
	m->previous = name;
	m->previous_body.len = 0;
	if (name.random == 0) {
		r->point.next(job);
		return;
	}
	job->next = on_previous;
	job->tolerated = TIER_ANY_ERROR;
	backup_cursor_get(&r->cursor, name);
}

static void on_listed(struct tier_job *job)
{
	struct round *r = (struct round *)job;
	struct backup_manager *m = manager_of(r);

	m->snapshots.n = r->cursor.objects.n;
	m->snapshots.v = mem_resize(m->snapshots.v, ((size_t)m->snapshots.n + 1) * sizeof *m->snapshots.v);
	for (uint32_t i = 0; i < m->snapshots.n; i++)
		m->snapshots.v[i] = r->cursor.objects.v[i];
	if (m->previous_body.max == 0)
		buf_init(&m->previous_body, BACKUP_OBJECT_BYTES_MAX);
	get_previous(job);
}

/* A new manager lists in its second round too, since a point of the one before may have been on its way. */
void round_load_previous(struct tier_job *job, tier_step *next)
{
	struct round *r = (struct round *)job;
	struct backup_manager *m = manager_of(r);
	bool is_own = m->own_number != 0 && m->own_number == meta_backup_round(job->t->catalog)->number;

	r->point.next = next;
	if (is_own && tier_now_us(job->t) < m->next_listing_us && decode_previous(r) == OK) {
		next(job);
		return;
	}
	r->cursor.list_from = is_own && m->snapshots.n > 0 ? m->snapshots.v[0].name.version : 0;
	m->next_listing_us = is_own ? tier_now_us(job->t) + SWEEPS_PER_LISTING * job->t->sweep_interval_us : 0;
	m->own_number = 0;
	job->next = on_listed;
	backup_cursor_list(&r->cursor);
}

/* ---- its entries ---- */

static bool has_id(const struct buf *ids, const struct uuid *id)
{
	for (size_t at = 0; at < ids->len; at += sizeof *id)
		if (memcmp(ids->p + at, id, sizeof *id) == 0)
			return true;
	return false;
}

static void note_lack(struct round *r, const struct meta_topic *topic, int32_t partition)
{
	if (!r->point.is_complete)
		return;
	struct text t = text_open(r->point.subject, sizeof r->point.subject);

	text_add(&t, topic->name);
	text_add(&t, "-");
	text_i64(&t, partition);
	r->point.is_complete = r->point.is_exact = false;
}

static int by_partition_and_epoch(const void *a, const void *b)
{
	const struct backup_entries_entry *x = a, *y = b;
	int order = backup_compare_entries(x, y);

	return order ? order : (x->leader_epoch < y->leader_epoch) - (x->leader_epoch > y->leader_epoch);
}

/* That of the partition's last leader, unless this broker knows of a later one. NULL: there is none. */
static const struct backup_entries_entry *find_reported(const struct round *r, const struct uuid *topic_id,
							int32_t partition, bool *ret_is_current)
{
	const struct backup_entries_entry *entry = backup_find_entry(&r->reported, topic_id, partition);
	struct image_topic topic;
	struct image_part part;

	*ret_is_current = entry && entry->as_of_ms == 0;
	if (entry && image_topic_by_id(r->job.t->image, topic_id, &topic) &&
	    image_part(r->job.t->image, &topic, partition, &part) && part.leader_epoch > entry->leader_epoch)
		*ret_is_current = false;
	return entry;
}

/* BACKUP-8: the points of an earlier term may be of another history. */
static const struct backup_entries_entry *find_previous(const struct round *r, const struct uuid *topic_id,
							int32_t partition)
{
	if (manager_of(r)->previous.version < (uint64_t)r->node.term_number)
		return NULL;
	return backup_find_entry(&r->previous_entries, topic_id, partition);
}

/* Its records are all younger than the offsets of the round. */
static bool is_young(const struct round *r, const struct uuid *topic_id, int32_t partition)
{
	return has_id(&r->metadata.created, topic_id) ||
	       (has_id(&r->metadata.changed, topic_id) && find_previous(r, topic_id, 0) &&
		!find_previous(r, topic_id, partition));
}

/* The newer of what the leader has reported and what the previous point has. */
static struct backup_entries_entry choose_older_entry(const struct round *r,
						      const struct backup_entries_entry *reported,
						      const struct backup_entries_entry *previous)
{
	struct backup_entries_entry entry = { .as_of_ms = -1 };

	if (reported && reported->random != 0 && (!previous || reported->sequence > previous->sequence)) {
		entry = *reported;
		entry.as_of_ms = entry.as_of_ms != 0 ? entry.as_of_ms : r->began_ms;
	} else if (previous) {
		entry = *previous;
		entry.as_of_ms = entry.as_of_ms != 0 ? entry.as_of_ms : r->previous.time_ms;
	}
	return entry;
}

/* BACKUP-10: the offsets stay as they were while a partition, or a commit, may be older than they are. */
static void add_entries(struct round *r, const struct meta_topic *topic, bool are_offsets)
{
	bool are_held_back = are_offsets && r->point.may_skip && !mutant(BACKUP_OFFSETS_AHEAD), is_current;

	for (int32_t p = 0; p < topic->parts_n; p++) {
		const struct backup_entries_entry *reported = find_reported(r, &topic->id, p, &is_current);
		struct backup_entries_entry entry = { .as_of_ms = 0 };

		if (is_current && !are_held_back) {
			entry = *reported;
			entry.plain_end = are_offsets ? entry.plain_end : entry.end;
		} else if (is_young(r, &topic->id, p)) {
			r->point.is_exact = false;
		} else {
			entry = choose_older_entry(r, are_held_back ? NULL : reported, find_previous(r, &topic->id, p));
			note_lack(r, topic, p);
			r->point.may_skip |= !are_offsets;
		}
		entry.topic_id = topic->id;
		entry.partition = p;
		r->point.entries.entries[r->point.entries.entries_n++] = entry;
	}
}

static void check_coordinators(struct round *r, const struct meta_topic *topic)
{
	bool is_current;

	for (int32_t p = 0; p < topic->parts_n; p++) {
		(void)find_reported(r, &topic->id, p, &is_current);
		r->point.is_exact &= is_current;
		r->point.may_skip |= !is_current && !is_young(r, &topic->id, p);
	}
}

static void choose_entries(struct round *r)
{
	const struct meta_topic *offsets = meta_topic(r->metadata.state, STR("__consumer_offsets"));
	size_t n = 1;

	for (uint32_t i = 0; i < r->metadata.state->topics_n; i++)
		n += (size_t)r->metadata.state->topics[i]->parts_n;
	r->point.entries.entries = mem_alloc(n * sizeof *r->point.entries.entries);
	log_sort(r->reported.entries, (uint32_t)r->reported.entries_n, sizeof *r->reported.entries,
		 by_partition_and_epoch);
	r->point.is_complete = true;
	for (uint32_t i = 0; i < r->metadata.state->topics_n; i++) {
		const struct meta_topic *topic = r->metadata.state->topics[i];

		if (strcmp(topic->name, "__transaction_state") == 0)
			check_coordinators(r, topic);
		else if (topic != offsets && !topic_is_restoring(topic->mirror))
			add_entries(r, topic, false);
	}
	r->point.is_exact &= !r->point.may_skip;
	if (offsets)
		add_entries(r, offsets, true);
	log_sort(r->point.entries.entries, (uint32_t)r->point.entries.entries_n, sizeof *r->point.entries.entries,
		 backup_compare_entries);
}

/* ---- storing it ---- */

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

static void add_name(struct backup_manager *m, struct tier_name name, uint64_t bytes)
{
	m->snapshots.v = mem_resize(m->snapshots.v, ((size_t)m->snapshots.n + 1) * sizeof *m->snapshots.v);
	m->snapshots.v[m->snapshots.n++] =
		(struct backup_object){ .name = name, .kind = TIER_MANIFEST, .bytes = bytes };
}

static void remove_name(struct round *r, struct tier_name name)
{
	struct backup_listing *l = &manager_of(r)->snapshots;

	if (name.random == 0)
		return;
	tier_job_doom(&r->job, &(struct tier_key){ r->job.topic_id, 0, TIER_MANIFEST, name });
	for (uint32_t i = l->n; i-- > 0;)
		if (tier_name_eq(l->v[i].name, name))
			memmove(l->v + i, l->v + i + 1, (--l->n - i) * sizeof *l->v);
}

static void publish_point(struct round *r)
{
	r->node.finished_number = r->node.number;
	r->node.subject = str_of(r->point.subject);
	r->node.point_sequence = (int64_t)manager_of(r)->previous.version;
	r->node.point_ms = backup_name_time_ms(manager_of(r)->previous);
	r->node.is_exact = r->point.is_exact;
	if (r->point.is_complete) {
		r->node.complete_number = r->node.number;
		r->node.complete_ms = r->began_ms;
	}
}

/* A confirmation replaces the one before. Of plain snapshots the last two stay. */
static void on_stored(struct tier_job *job)
{
	struct round *r = (struct round *)job;
	struct backup_manager *m = manager_of(r);

	m->safe_ms = r->began_mono_ms;
	remove_name(r, m->replaced[r->makes_point ? 0 : 1]);
	add_name(m, r->point.name, job->body.len);
	m->replaced[1] = r->makes_point ? (struct tier_name){ 0, 0 } : m->replaced[0];
	m->replaced[0] = backup_name_is_point(r->point.name) ? (struct tier_name){ 0, 0 } : r->point.name;
	if (!backup_name_has(r->point.name, POINT_CONFIRMATION)) {
		m->previous = r->point.name;
		m->digest = r->point.digest;
		m->previous_body.len = 0;
		buf_put(&m->previous_body, job->body.p, job->body.len);
	}
	m->own_number = r->node.number;
	publish_point(r);
	r->point.next(job);
}

static void put_snapshot(struct tier_job *job)
{
	struct round *r = (struct round *)job;

	buf_release(&job->body);
	buf_init(&job->body, BACKUP_OBJECT_BYTES_MAX);
	if (backup_encode(&wire_backup_snapshot, &r->snapshot, &job->body) != OK || r->metadata.ops.bad) {
		tier_job_fail(job, E_LIMIT, "the metadata is too large", NULL);
		return;
	}
	manager_of(r)->own_number = 0;	/* a put that fails may still arrive */
	tier_job_put(job, TIER_MANIFEST, r->point.name,
		     (struct store_put){ .memory = job->body.p, .memory_len = job->body.len, .has_crc = true,
					 .crc = crc32c(0, job->body.p, job->body.len) },
		     on_stored);
}

static struct tier_name make_name(struct round *r, uint64_t sequence, int64_t time_ms, unsigned flags)
{
	uint16_t random = (uint16_t)(rng_next(&r->job.t->env->rng) << 4);

	return (struct tier_name){ sequence, (uint64_t)time_ms << BACKUP_TIME_SHIFT | random | flags | 1 };
}

static uint64_t digest_point(struct round *r)
{
	const struct backup_snapshot *s = &r->snapshot;
	struct bytes users = round_keep_message(r, &wire_backup_nodes, &r->metadata.users);
	struct sip hash = sip_begin(&(struct sip_key){ r->point.is_exact, r->point.is_complete });

	for (int32_t i = 0; i < s->topics_n; i++)
		sip_more(&hash, s->topics[i].p, (size_t)s->topics[i].len);
	sip_more(&hash, s->nodes.p, (size_t)s->nodes.len);
	sip_more(&hash, s->entries.p, (size_t)s->entries.len);
	sip_more(&hash, users.p, (size_t)users.len);
	return sip_end(hash) | 1;
}

static void store_point(struct round *r)
{
	struct backup_manager *m = manager_of(r);
	struct backup_snapshot *s = &r->snapshot;
	int64_t complete_ms = r->point.is_complete ? r->began_ms : r->node.complete_ms;

	s->entries = round_keep_message(r, &wire_backup_entries, &r->point.entries);
	s->age_ms = complete_ms > 0 && complete_ms <= s->time_ms ? s->time_ms - complete_ms : -1;
	must(m->previous.version < (uint64_t)r->node.number);	/* BACKUP-3 */
	must(!r->point.is_exact || (r->point.is_complete && !r->point.may_skip));	/* BACKUP-10 */
	s->previous_sequence = (int64_t)m->previous.version;
	if (s->previous_sequence < r->node.point_sequence)
		backup_note_damage(r->job.t, r->node.point_sequence, "the store has lost the newest one");
	r->point.digest = digest_point(r);
	r->point.name = make_name(r, (uint64_t)r->node.number, s->time_ms,
				  (r->point.is_complete ? POINT_COMPLETE : 0U) |
					  (r->point.is_exact ? POINT_EXACT : 0U));
	if (!r->point.is_complete && m->previous.random != 0 && m->previous.version < (uint64_t)r->node.term_number) {
		r->node.finished_number = r->node.number;	/* BACKUP-8 */
		r->node.subject = str_of(r->point.subject);
		r->metadata.expired.len = 0;
		r->point.next(&r->job);
	} else if (r->point.digest == m->digest && !r->point.is_complete) {
		publish_point(r);
		r->point.next(&r->job);
	} else {
		if (r->point.digest == m->digest) {
			r->point.name = make_name(r, m->previous.version, r->began_ms, POINT_CONFIRMATION);
			s->topics_n = s->nodes.len = s->secrets.len = 0;
			s->entries =
				round_keep_message(r, &wire_backup_entries, &(struct backup_entries){ .round = 0 });
		}
		tier_job_as_owner(&r->job, put_snapshot);
	}
}

/* False: the snapshot has none that exists. */
static bool find_offsets_topic(struct round *r, const struct backup_snapshot *s, struct backup_topic *ret)
{
	for (const struct bytes *b = s->topics; b < array_end(s->topics, s->topics_n); b++)
		if (wire_decode(&wire_backup_topic, 0, b->p, (size_t)b->len, &r->arena, ret) == OK &&
		    ret->deleted_ms == 0 && str_is(ret->name, "__consumer_offsets"))
			return true;
	return false;
}

/* BACKUP-8 */
static bool would_lose_offsets(struct round *r)
{
	struct backup_topic old, own;

	return find_offsets_topic(r, &r->previous, &old) && find_offsets_topic(r, &r->snapshot, &own) &&
	       !uuid_eq(&old.id, &own.id) && own.indexed_partitions < own.partitions;
}

static void store_plain_snapshot(struct round *r)
{
	const struct tier *t = r->job.t;
	struct backup_age age = { .ms = 0 };
	struct image_broker broker;

	for (uint32_t i = 0; i < image_brokers(t->image); i++) {
		image_broker_at(t->image, i, &broker);
		if (!broker.fenced)
			backup_age_add_broker(&age, t->catalog, broker.id, t->limits.backup_interval_ms, r->began_ms);
	}
	r->snapshot.time_ms = r->began_ms;
	r->snapshot.age_ms = age.ms;
	r->point.name = make_name(r, r->cursor.name.version + 1, r->began_ms, 0);
	if (would_lose_offsets(r))
		tier_job_end(&r->job, E_AGAIN);
	else
		tier_job_as_owner(&r->job, put_snapshot);
}

void round_store_point(struct tier_job *job, tier_step *next)
{
	struct round *r = (struct round *)job;
	struct backup_snapshot *s = &r->snapshot;

	r->point.next = next;
	s->time_ms = r->metadata.read_ms;
	s->renewal_ms = (int64_t)(tier_owner_renewal_us(job->t) / 1000);
	s->producer_base = control_producer_base(job->t->catalog, image_cluster_id(job->t->image));
	s->nodes = round_keep_message(r, &wire_backup_nodes, &r->metadata.nodes);
	s->secrets = encrypt_users(r);
	s->users = r->metadata.users.nodes_n;
	if (!r->makes_point) {
		store_plain_snapshot(r);
		return;
	}
	choose_entries(r);
	store_point(r);
}

/* ---- those that expire ---- */

/*
 * A point is what a restore gets for all times up to the next one, so it expires with that one's time. A time in the
 * future, or before that of an earlier point, is of a wrong clock and is passed over. The previous point always stays,
 * also if later ones are damaged.
 *
 * Returns the newest one that has reached the retention, below which all have expired; NULL: none has.
 */
static const struct backup_object *find_oldest_needed(const struct tier *t)
{
	const struct backup_manager *m = &t->backups->manager;
	int64_t latest_ms = 0;
	uint32_t n = 0;

	for (uint32_t i = 0; i < m->snapshots.n && n < EXPIRED_AT_ONCE; i++) {
		struct tier_name name = m->snapshots.v[i].name;
		int64_t time_ms = backup_name_time_ms(name);

		if (name.version > m->previous.version)
			break;
		if (backup_name_has(name, POINT_CONFIRMATION) || time_ms < latest_ms ||
		    time_ms > tier_time_ms(t) + 2 * (int64_t)CLOCKS_TOLERANCE_MS)
			continue;
		if (!backup_has_expired(t, time_ms))
			break;
		latest_ms = time_ms;
		n = i;
	}
	return latest_ms > 0 ? &m->snapshots.v[n] : NULL;
}

bool round_has_expired_points(const struct tier *t)
{
	const struct backup_round *round = meta_backup_round(t->catalog);
	const struct backup_object *needed = find_oldest_needed(t);

	if (round->point_ms == 0)
		return false;
	return t->backups->manager.own_number != round->number ||
	       (needed &&
		(needed > t->backups->manager.snapshots.v || (int64_t)needed->name.version > round->oldest_sequence));
}

bool round_choose_expired_points(struct round *r)
{
	const struct backup_manager *m = manager_of(r);
	const struct backup_object *needed = find_oldest_needed(r->job.t);
	int64_t first = m->snapshots.n > 0 ? (int64_t)m->snapshots.v[0].name.version : 0;

	r->point.expired_snapshots = needed ? (uint32_t)(needed - m->snapshots.v) : 0;
	if (r->node.oldest_sequence < BACKUP_FIRST_ROUND)
		r->node.oldest_sequence = first;
	if (needed && (int64_t)needed->name.version > r->node.oldest_sequence)
		r->node.oldest_sequence = (int64_t)needed->name.version;
	if (first > r->node.oldest_sequence)
		backup_note_damage(r->job.t, r->node.oldest_sequence, "the store has lost the oldest ones");
	if (m->damaged_sequence > r->node.damaged_sequence)
		r->node.damaged_sequence = m->damaged_sequence;
	return r->point.expired_snapshots > 0;
}

/* ---- the horizon ---- */

static void raise_horizon(struct round *r)
{
	r->node.horizon = (int64_t)manager_of(r)->snapshots.v[0].name.version + BACKUP_ROUND_STEP;
}

/* If the oldest point has arrived late, those after it may have entries of an earlier one. */
static void on_second_point(struct tier_job *job)
{
	struct round *r = (struct round *)job;
	struct backup_snapshot second;

	if (job->err == OK)
		job->err = backup_decode_snapshot(bytes_of_buf(&r->cursor.body), &r->cursor.arena, &second);
	if (job->err == OK && (uint64_t)second.previous_sequence >= manager_of(r)->snapshots.v[0].name.version)
		raise_horizon(r);
	job->reason = NULL;
	r->point.next(job);
}

/*
 * A restore may have gone back to any point of an earlier term, so nothing is swept while one of those is kept. And a
 * put that has failed may still bring an earlier point, which is needed until the oldest one has reached the retention.
 */
static bool may_be_horizon(const struct round *r, struct tier_name oldest)
{
	return backup_name_has(oldest, POINT_COMPLETE) && oldest.version >= (uint64_t)r->node.term_number &&
	       backup_has_expired(r->job.t, backup_name_time_ms(oldest)) &&
	       (int64_t)oldest.version + BACKUP_ROUND_STEP > r->node.horizon;
}

static void on_points_deleted(struct tier_job *job)
{
	struct round *r = (struct round *)job;
	struct backup_listing *l = &manager_of(r)->snapshots;

	if (job->err != OK) {
		r->metadata.expired.len = 0;
		r->point.next(job);
		return;
	}
	l->n -= r->point.expired_snapshots;
	if (r->point.expired_snapshots > 0)
		memmove(l->v, l->v + r->point.expired_snapshots, l->n * sizeof *l->v);
	if (l->n == 0 || !may_be_horizon(r, l->v[0].name)) {
		r->point.next(job);
		return;
	}
	for (uint32_t i = 1; i < l->n; i++) {
		if (!backup_name_is_point(l->v[i].name))
			continue;
		job->next = on_second_point;
		job->tolerated = TIER_ANY_ERROR;
		backup_cursor_get_object(&r->cursor, &l->v[i]);
		return;
	}
	raise_horizon(r);
	r->point.next(job);
}

void round_expire_points(struct tier_job *job, tier_step *next)
{
	struct round *r = (struct round *)job;
	const struct backup_listing *l = &manager_of(r)->snapshots;

	must(r->point.expired_snapshots == 0 || r->point.expired_snapshots < l->n);	/* the newest stays */
	r->point.next = next;
	for (uint32_t i = r->point.expired_snapshots; i-- > 0;)
		tier_job_doom(job, &(struct tier_key){ job->topic_id, 0, TIER_MANIFEST, l->v[i].name });
	tier_job_try_delete(job, on_points_deleted);
}
