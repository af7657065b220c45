/* points.c - the rounds that the quorum has seen, the points that the store has got, and the history at their times. */
#include <stdio.h>

#include "../careless/careless.h"
#include "backup/quality.h"
#include "backups.h"
#include "base/array.h"
#include "base/assert.h"
#include "meta/backups.h"

#define ROUNDS_MAX 8192
#define DELETED_MAX 256
#define COMMITS_MAX 4096
#define CLOCK_MARGIN_US (100 * MS)
#define WALL_START_MS INT64_C(1700000000000)
#define SMALL_STEP_MS 600000		/* CLOCK-1: expiry follows a step of up to this much at once */

struct moment {				/* by partition */
	struct uuid topic_ids[PARTITIONS_MAX];
	int64_t committed[PARTITIONS_MAX];
};

struct seen_round {
	int64_t number;
	uint64_t began_us;
	struct moment began;
	int64_t acknowledged_offset;
	int phases;			/* that all its brokers have reached */
	bool is_after_goal;
	bool is_comparable;		/* no careless operator rewrites the history after it */
};

struct deleted_partition {
	struct uuid topic_id;
	int32_t index;
	int64_t committed;
	uint64_t deleted_us;
	bool is_released;		/* the quorum has let the brokers remove its logs */
};

static struct {
	struct deleted_partition deleted[DELETED_MAX];
	uint32_t deleted_n;
	bool had_offsets_ahead;
	struct seen_round rounds[ROUNDS_MAX];
	struct tier_name points[ROUNDS_MAX];
	uint32_t rounds_n, points_n;
	uint64_t last_expired;		/* the highest round whose point was deleted */
	const struct seen_round *claimed;	/* the status says that the store has all that is older */
	uint64_t claimed_point;		/* the newest one then */
	struct moment commits[COMMITS_MAX];	/* by offset */
} seen;

static struct moment read_moment(void)
{
	struct moment now = { .committed = { 0 } };

	for (uint32_t i = 0; i < world.n_partitions; i++) {
		now.topic_ids[i] = world.partitions[i].topic->id;
		now.committed[i] = world.partitions[i].committed;
	}
	return now;
}

/* 0 if the partition's topic has been deleted since. */
static int64_t committed_at(const struct moment *then, uint32_t i)
{
	const struct uuid *id = &world.partitions[i].topic->id;

	return !uuid_is_zero(id) && uuid_eq(id, &then->topic_ids[i]) ? then->committed[i] : 0;
}

static const struct seen_round *find_round(int64_t number)
{
	for (uint32_t i = seen.rounds_n; i-- > 0;)
		if (seen.rounds[i].number == number)
			return &seen.rounds[i];
	violation("POINT", "the quorum has never had round %lld", (long long)number);
}

/* ---- objects ---- */

static const char *format_key(const struct uuid *topic_id, int32_t partition, enum tier_kind kind,
			      struct tier_name name)
{
	static char key[TIER_KEY_MAX];

	backup_key_format(&BACKUPS_ID, &(struct tier_key){ *topic_id, partition, kind, name }, key);
	return key;
}

static const char *point_key(struct tier_name name)
{
	return format_key(&(struct uuid){ { 0 } }, 0, TIER_MANIFEST, name);
}

static bool parse_point_key(const char *text, struct tier_key *ret)
{
	return backups.is_used && !copy_is_this_process() && backup_key_parse(&BACKUPS_ID, str_of(text), ret) &&
	       uuid_is_zero(&ret->topic_id) && backup_name_is_point(ret->name);
}

static struct bytes bytes_of(const struct sim_object *object)
{
	return (struct bytes){ object->p, (int32_t)object->bytes };
}

/* Initializes the arena. */
static struct backup_snapshot decode_snapshot(const struct sim_object *object, struct arena *arena)
{
	struct backup_snapshot snapshot;

	arena_init(arena, BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
	must(backup_decode_snapshot(bytes_of(object), arena, &snapshot) == OK);
	return snapshot;
}

/* The same. */
static struct backup_entries decode_point(const struct sim_object *object, struct arena *arena)
{
	struct backup_snapshot snapshot = decode_snapshot(object, arena);
	struct backup_entries entries;

	must(backup_decode_entries(&snapshot, arena, &entries) == OK);
	return entries;
}

uint32_t points_count(void)
{
	return seen.points_n;
}

struct tier_name points_name(uint32_t i)
{
	return seen.points[i];
}

bool points_is_stored(struct tier_name name)
{
	return name.version > seen.last_expired && objects_is_stored(point_key(name));
}

/* ---- the checks of a point ---- */

static int64_t end_in(const struct backup_entries *entries, const struct partition *p)
{
	const struct backup_entries_entry *entry = backup_find_entry(entries, &p->topic->id, p->index);

	return entry ? entry->end : 0;
}

static void check_has_all(const struct backup_entries *entries, const struct moment *then, const char *invariant,
			  const char *when)
{
	for (uint32_t i = 0; i < world.n_partitions; i++)
		if (end_in(entries, &world.partitions[i]) < committed_at(then, i))
			violation(invariant, "%s ends at %lld in the point, and had reached %lld %s",
				  world.partitions[i].name, (long long)end_in(entries, &world.partitions[i]),
				  (long long)committed_at(then, i), when);
}

/* Transactions are numbered, and each writes to all partitions of their topic. */
static uint64_t find_last_commit(const struct partition *p, int64_t end)
{
	for (int64_t offset = end - 1; offset > 0; offset--)
		if (p->records[offset] == RECORD_COMMIT_MARKER && p->records[offset - 1] < RECORD_ABORT_MARKER)
			return p->records[offset - 1];
	return 0;
}

static void check_transactions(const struct backup_entries *entries)
{
	for (const struct partition *p = world.partitions + 1; p < world.partitions + world.n_partitions; p++) {
		if (!p->topic->transactional || p[-1].topic != p->topic || p->index >= TRANSACTION_PARTITIONS)
			continue;
		uint64_t here = find_last_commit(p, end_in(entries, p));
		uint64_t there = find_last_commit(p - 1, end_in(entries, p - 1));

		if (here != there)
			violation("POINT-EXACT", "%s has transactions up to %llu, and %s up to %llu", p->name,
				  (unsigned long long)here, p[-1].name, (unsigned long long)there);
	}
}

/* BACKUP-10, for every point. points_check_offsets() reads the offsets of a few. */
static void check_offsets_are_held_back(const struct backup_entries *entries)
{
	const struct meta_topic *offsets = meta_topic(world.meta, STR("__consumer_offsets"));
	bool has_new_offsets = false;

	for (int32_t i = 0; offsets && i < offsets->parts_n; i++) {
		const struct backup_entries_entry *entry = backup_find_entry(entries, &offsets->id, i);

		has_new_offsets |= entry && entry->random != 0 && entry->as_of_ms == 0;
	}
	for (const struct partition *p = world.partitions; p < world.partitions + world.n_partitions; p++) {
		const struct backup_entries_entry *entry = backup_find_entry(entries, &p->topic->id, p->index);

		if (has_new_offsets && entry && entry->as_of_ms != 0)
			violation("POINT-OFFSETS", "%s is older in the point than the groups' offsets", p->name);
	}
}

void backups_note_deletion(const struct partition *p)
{
	if (backups.is_used && seen.deleted_n < DELETED_MAX)
		seen.deleted[seen.deleted_n++] =
			(struct deleted_partition){ p->topic->id, p->index, p->committed, world.sim.now_us, false };
}

static bool is_resurrected(const struct uuid *topic_id)
{
	for (const struct topic *t = world.topics; t < world.topics + world.n_topics; t++)
		if (uuid_eq(&t->resurrected, topic_id))
			return true;
	return false;
}

/*
 * A restore of the quorum can bring back a deleted topic. If its logs were already removed, the topic is empty, and so
 * is the last point of its second deletion. The first deletion is therefore forgotten, unless the logs still exist.
 */
static void follow_deletions(void)
{
	for (uint32_t i = seen.deleted_n; i-- > 0;) {
		struct deleted_partition *p = &seen.deleted[i];
		const struct meta_backup_node *node = meta_backup_node(world.meta, BACKUP_TOPICS, &p->topic_id, -1);

		if (!is_resurrected(&p->topic_id))
			p->is_released |= !node || node->keep_until_ms == 0;
		else if (p->is_released)
			*p = seen.deleted[--seen.deleted_n];
	}
}

/* BACKUP-11 */
static void check_deleted_topics(const struct backup_entries *entries, const struct seen_round *round)
{
	for (const struct deleted_partition *p = seen.deleted; p < seen.deleted + seen.deleted_n; p++) {
		const struct backup_entries_entry *entry = backup_find_entry(entries, &p->topic_id, p->index);

		if (!entry || entry->as_of_ms != 0 || round->began_us <= p->deleted_us)
			continue;
		count(last_points);
		if (entry->end < p->committed)
			violation("POINT-LAST", "partition %d of a deleted topic ends at %lld, and had reached %lld",
				  p->index, (long long)entry->end, (long long)p->committed);
	}
}

/* A point that is not complete takes entries from the newest one that the store still has. */
static bool has_lost_fallback(void)
{
	for (uint32_t i = seen.points_n; i-- > 0 && seen.points[i].version >= seen.claimed_point;)
		if (objects_was_lost(point_key(seen.points[i])))
			return true;
	return false;
}

/* A point may say so only when no round has been complete for a while. A wrong clock may shorten that. */
static void check_offsets_may_be_ahead(struct tier_name name, const struct backup_snapshot *snapshot)
{
	count(offsets_ahead);
	if (backup_name_has(name, POINT_COMPLETE))
		violation("POINT-OFFSETS", "a point with offsets that are ahead is complete");
	if (snapshot->age_ms >= 0 && snapshot->age_ms < BACKUP_HOLD_BACK_MS && !seen.had_offsets_ahead)
		violation("POINT-OFFSETS", "the offsets are ahead %lld ms after a complete point",
			  (long long)snapshot->age_ms);
}

static void check_point(struct tier_name name, const struct backup_snapshot *snapshot,
			const struct backup_entries *entries)
{
	const struct seen_round *round = find_round((int64_t)name.version);

	for (const struct partition *p = world.partitions; p < world.partitions + world.n_partitions; p++) {
		trace(p->name, "point %llu of %lld, flags %u: ends at %lld", (unsigned long long)name.version,
		      (long long)backup_name_time_ms(name),
		      (unsigned)(name.random & 14), (long long)end_in(entries, p));
		if (round->is_comparable && end_in(entries, p) > p->committed)
			violation("POINT", "%s ends at %lld in the point, and only %lld is committed", p->name,
				  (long long)end_in(entries, p), (long long)p->committed);
	}
	if (!round->is_comparable)
		return;
	count(checked_points);
	if (snapshot->has_offsets_ahead)
		check_offsets_may_be_ahead(name, snapshot);
	else
		check_offsets_are_held_back(entries);
	check_deleted_topics(entries, round);
	if (backup_name_has(name, POINT_COMPLETE))
		check_has_all(entries, &round->began, "POINT", "when its round began");
	if (seen.claimed && round->number > seen.claimed->number && !has_lost_fallback())
		check_has_all(entries, &seen.claimed->began, "BACKUP-STATUS", "at the time that the status gives");
	if (backup_name_has(name, POINT_EXACT)) {
		count(exact_points);
		check_transactions(entries);
	}
}

void backups_note_put(const struct sim_object *object)
{
	struct arena arena, snapshot_arena;
	struct tier_key key;

	if (!parse_point_key(object->key, &key))
		return;
	uint32_t at = seen.points_n;

	while (at > 0 && tier_name_compare(&seen.points[at - 1], &key.name) > 0)
		at--;
	if (at > 0 && tier_name_eq(seen.points[at - 1], key.name))
		return;
	must(seen.points_n < ROUNDS_MAX);
	memmove(seen.points + at + 1, seen.points + at, (seen.points_n++ - at) * sizeof *seen.points);
	seen.points[at] = key.name;
	struct backup_entries entries = decode_point(object, &arena);
	struct backup_snapshot snapshot = decode_snapshot(object, &snapshot_arena);

	check_point(key.name, &snapshot, &entries);
	seen.had_offsets_ahead |= snapshot.has_offsets_ahead;
	arena_release(&snapshot_arena);
	arena_release(&arena);
}

/* When its round began, or earlier if the cluster's time was a little behind then. */
static int64_t made_ms(struct tier_name name)
{
	int64_t began_ms = (int64_t)(find_round((int64_t)name.version)->began_us / MS);
	int64_t named_ms = backup_name_time_ms(name) - WALL_START_MS;

	return named_ms < began_ms && named_ms >= began_ms - SMALL_STEP_MS ? named_ms : began_ms;
}

/* A point stands for all times up to the next one. */
void backups_note_delete(const struct sim_object *object)
{
	struct tier_key key;

	if (!parse_point_key(object->key, &key))
		return;
	count(expired_points);
	seen.last_expired = key.name.version > seen.last_expired ? key.name.version : seen.last_expired;
	for (uint32_t i = 0; i < seen.points_n; i++)
		if (seen.points[i].version > key.name.version &&
		    made_ms(seen.points[i]) + backups.retention_ms <=
			    (int64_t)((world.sim.now_us + CLOCK_MARGIN_US) / MS))
			return;
	violation("POINT-STAYS", "point %llu is deleted before %u ms have passed",
		  (unsigned long long)key.name.version, backups.retention_ms);
}

/* The points below the horizon lose their objects, also those that have yet to arrive. */
static void follow_horizon(int64_t horizon)
{
	for (uint32_t i = 0; i < seen.points_n; i++) {
		struct tier_name oldest = seen.points[i];

		if ((int64_t)oldest.version + BACKUP_ROUND_STEP != horizon || oldest.version - 1 <= seen.last_expired)
			continue;
		/* A new cluster's time may be that of one wrong clock, and its first point then looks old. */
		bool looks_old = i == 0 && backup_name_time_ms(oldest) < WALL_START_MS - SMALL_STEP_MS;

		if (!looks_old &&
		    made_ms(oldest) + backups.retention_ms > (int64_t)((world.sim.now_us + CLOCK_MARGIN_US) / MS))
			violation("POINT-STAYS", "the horizon reaches point %llu before %u ms have passed",
				  (unsigned long long)oldest.version, backups.retention_ms);
		seen.last_expired = oldest.version - 1;
	}
}

/* ---- the status ---- */

/* One that the store has lost may have a higher number than the rounds of a quorum that was restored since. */
static struct tier_name find_newest_point(void)
{
	uint32_t n = seen.points_n;

	while (n > 1 && seen.points[n - 1].version > (uint64_t)meta_backup_round(world.meta)->number &&
	       !objects_is_stored(point_key(seen.points[n - 1])))
		n--;
	return seen.points[n - 1];
}

static void check_claim(const struct seen_round *round)
{
	struct arena arena;

	seen.claimed = round;
	seen.claimed_point = (uint64_t)meta_backup_round(world.meta)->point_sequence;
	if (seen.points_n == 0)
		violation("BACKUP-STATUS", "the status has an age, and no point was stored");
	struct backup_entries entries = decode_point(objects_original(point_key(find_newest_point())), &arena);

	check_has_all(&entries, &round->began, "BACKUP-STATUS", "at the time that the status gives");
	arena_release(&arena);
}

static void follow_phases(const struct backup_round *now)
{
	struct seen_round *round = &seen.rounds[seen.rounds_n - 1];
	int phase = now->brokers_n > 0 ? BACKUP_STORED : BACKUP_IDLE;

	for (int32_t i = 0; i < now->brokers_n; i++) {
		struct backup_report report = meta_backup_report(world.meta, now->brokers[i]);
		int reached = report.round == now->number ? report.phase : BACKUP_IDLE;

		phase = reached < phase ? reached : phase;
	}
	for (; round->phases <= phase; round->phases++)
		transactions_note_phase(round->phases);
}

void backups_follow_quorum(void)
{
	const struct backup_round *now = meta_backup_round(world.meta);

	follow_deletions();
	if (now->number != 0 && (seen.rounds_n == 0 || seen.rounds[seen.rounds_n - 1].number != now->number)) {
		must(seen.rounds_n < ROUNDS_MAX);
		trace("backup", "round %lld begins", (long long)now->number);
		seen.rounds[seen.rounds_n++] = (struct seen_round){
			.number = now->number,
			.began_us = world.sim.now_us,
			.began = read_moment(),
			.acknowledged_offset = group_acknowledged(),
			.is_after_goal = backups.has_goal,
			.is_comparable = careless.kind == CARELESS_NONE || backups.has_goal,
		};
	}
	if (now->number != 0)
		follow_phases(now);
	follow_horizon(now->horizon);
	if (meta_backup_has_damaged_point(world.meta) && !objects_have_losses())
		violation("BACKUP-WHOLE", "a point is reported as damaged, and the store has lost nothing");
	const struct seen_round *complete = now->complete_number != 0 ? find_round(now->complete_number) : NULL;

	if (complete && complete != seen.claimed && complete->is_comparable)
		check_claim(complete);
}

static bool has_all_objects(const struct backup_entries_entry *entry, struct arena *arena)
{
	const char *key = format_key(&entry->topic_id, entry->partition, TIER_MANIFEST, backup_entry_index(entry));
	struct backup_index index;

	if (!objects_is_stored(key))
		return entry->random == 0;
	must(backup_decode_index(bytes_of(objects_original(key)), arena, &index) == OK);
	for (int32_t i = 0; i < index.pieces_n; i++)
		if (!objects_is_stored(format_key(&entry->topic_id, entry->partition, TIER_SEGMENT,
						  backup_piece_entry(&index.pieces[i]).name)))
			return false;
	return true;
}

const char *points_unfinished(void)
{
	struct arena arena;

	if (!seen.claimed || !seen.claimed->is_after_goal)
		return "no complete point is made";
	struct tier_name newest = find_newest_point();
	struct backup_entries entries = decode_point(objects_original(point_key(newest)), &arena);
	bool is_whole = points_is_stored(newest);

	for (int32_t i = 0; i < entries.entries_n && is_whole; i++)
		is_whole = has_all_objects(&entries.entries[i], &arena);
	arena_release(&arena);
	return is_whole ? NULL : "the newest point names an object that is lost";
}

/* ---- offsets ---- */

void backups_note_commit(int64_t offset)
{
	if (backups.is_used && offset < COMMITS_MAX)
		seen.commits[offset] = read_moment();
}

int64_t points_find_offset(const struct backup_restore *plan)
{
	for (const struct backup_offset *o = plan->offsets.v; o < array_end(plan->offsets.v, plan->offsets.n); o++)
		if (strcmp(o->group, COMMITTER_GROUP) == 0 && strcmp(o->topic, world.topics[0].name) == 0)
			return o->offset;
	return -1;
}

/*
 * The group stands for an application that has written all that was committed before it sent an offset. One that it
 * has sent twice can have taken effect again at any time, and one that is past the partition's end is lowered.
 */
void points_check_offsets(const struct backup_restore *plan)
{
	const struct backup_source *s = &plan->source;
	const struct seen_round *round = find_round((int64_t)s->name.version);
	int64_t offset = points_find_offset(plan), end = end_in(&s->entries, world.partitions);
	int64_t wanted = round->acknowledged_offset < end ? round->acknowledged_offset : end;

	if (!world.commits_offsets || !backup_find_entry(&s->entries, &world.topics[0].id, 0))
		return;
	if (offset > end || (offset >= 0 && offset < end && group_sends(offset) == 0) ||
	    (backup_name_has(s->name, POINT_COMPLETE) && round->is_comparable && offset < wanted &&
	     group_sends(offset) < 2))
		violation("RESTORE-GROUPS", "the group has offset %lld in a partition that ends at %lld, and had %lld",
			  (long long)offset, (long long)end, (long long)round->acknowledged_offset);
	if (offset >= 0 && offset < COMMITS_MAX && careless.kind == CARELESS_NONE && !s->snapshot.has_offsets_ahead)
		check_has_all(&s->entries, &seen.commits[offset], "POINT-OFFSETS", "before the group's commit");
}
