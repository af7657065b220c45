/*
 * scrub_points.c - the manager's check of the points that are kept. Nothing can heal them, so a finding goes into the
 * round's node, from which `moldau health` reports it.
 *
 * Two walks go from the newest point to the oldest, a few requests at a time. The first reads only the points, so that
 * a large backup does not hold it up. The second reads what a point names and the next one does not. What the newest
 * names is checked by scrub.c and by the tier.
 */
#include "base/array.h"
#include "base/minmax.h"
#include "base/text.h"
#include "broker/tier/backup/backup.h"

#define POINTS_AT_ONCE 8
#define READS_AT_ONCE 16		/* of the second walk: points, indexes and runs */

struct loaded_point {
	struct backup_object object;
	struct backup_cursor cursor;	/* has the bytes and the arena */
	struct backup_snapshot snapshot;
	struct backup_entries entries;	/* none if it is missing or damaged */
};

struct point_scrub {
	struct tier_job job;
	struct loaded_point point, successor, *loading;
	tier_step *after_load;
	struct backup_cursor index, later_index;	/* of one partition, in the point and in its successor */
	uint32_t points, reads;
};

static struct backup_manager *manager_of(const struct point_scrub *s)
{
	return &s->job.t->backups->manager;
}

/* NULL: there is none. */
static const struct backup_object *find_point_below(const struct backup_manager *m, uint64_t sequence)
{
	for (uint32_t i = m->snapshots.n; i-- > 0;)
		if (m->snapshots.v[i].name.version < sequence && backup_name_is_point(m->snapshots.v[i].name))
			return &m->snapshots.v[i];
	return NULL;
}

/* ---- findings ---- */

void backup_note_damage(struct tier *t, int64_t sequence, const char *what)
{
	struct backup_manager *m = &t->backups->manager;

	if (sequence < BACKUP_FIRST_ROUND || sequence <= m->damaged_sequence ||
	    sequence < meta_backup_round(t->catalog)->oldest_sequence)
		return;
	m->damaged_sequence = sequence;
	t->env->log(t->env, LOG_ERROR, "a restore point is missing or damaged", what,
		    "Look for a lifecycle rule that deletes objects.");
}

static void note_damaged_point(struct point_scrub *s, struct tier_name name, const char *message)
{
	struct backup_manager *m = manager_of(s);
	char detail[BACKUP_MESSAGE_BYTES + 40];
	struct text text = text_open(detail, sizeof detail);

	text_printf(&text, "point_ms=%lld: %s", (long long)backup_name_time_ms(name), message);
	backup_note_damage(s->job.t, (int64_t)name.version, detail);
	if (tier_name_eq(name, m->previous))	/* the next round finds that too, and stores another one */
		m->next_listing_us = 0;
}

/* BACKUP-4: the objects of a topic without a node are purged on purpose. */
static bool is_kept(const struct point_scrub *s, const struct uuid *topic_id)
{
	return meta_backup_node(s->job.t->catalog, BACKUP_TOPICS, topic_id, -1) != NULL;
}

/* ---- loading a point ---- */

static void get_point(struct tier_job *job);

static void on_point(struct tier_job *job)
{
	struct point_scrub *s = (struct point_scrub *)job;
	struct loaded_point *p = s->loading;
	const char *message = job->err == OK ? "it is damaged" : p->cursor.message;

	if (job->err == OK)
		job->err = backup_decode_snapshot(bytes_of_buf(&p->cursor.body), &p->cursor.arena, &p->snapshot);
	if (job->err == OK)
		job->err = backup_decode_entries(&p->snapshot, &p->cursor.arena, &p->entries);
	if (tier_job_repeats_load(job, get_point))
		return;
	if (job->err != OK) {
		p->snapshot = (struct backup_snapshot){ .previous_sequence = 0 };
		p->entries = (struct backup_entries){ .entries_n = 0 };
		note_damaged_point(s, p->object.name, message);
	}
	job->reason = NULL;
	s->after_load(job);
}

static void get_point(struct tier_job *job)
{
	struct loaded_point *p = ((struct point_scrub *)job)->loading;

	job->next = on_point;
	job->tolerated = TIER_ANY_ERROR;
	backup_cursor_get_object(&p->cursor, &p->object);
}

static void load_point(struct point_scrub *s, struct loaded_point *p, tier_step *next)
{
	s->loading = p;
	s->after_load = next;
	get_point(&s->job);
}

/* ---- the second walk ---- */

static void load_next_pair(struct tier_job *job);
static void open_next_entry(struct tier_job *job);
static void read_next_run(struct tier_job *job);

static void finish_entry(struct point_scrub *s)
{
	manager_of(s)->scrub.entry++;
	manager_of(s)->scrub.offset = 0;
	s->job.reason = NULL;
	open_next_entry(&s->job);
}

/* The first offset from this one on that the successor does not have in the same object. */
static int64_t skip_shared_objects(const struct backup_index *index, const struct backup_index *later, int64_t offset)
{
	const struct backup_index_piece *other = later->pieces, *others_end = array_end(other, later->pieces_n);
	int64_t first_piece = index->pieces_n > 0 ? index->pieces[0].start : index->end;

	if (offset < first_piece && offset >= later->start && offset < later->tier_end)
		offset = min(later->tier_end, first_piece);
	for (const struct backup_index_piece *p = index->pieces; p < array_end(index->pieces, index->pieces_n); p++) {
		while (other < others_end && other->start < p->start)
			other++;
		if (p->start <= offset && offset < p->end && other < others_end && other->sequence == p->sequence &&
		    other->random == p->random)
			offset = p->end;
	}
	return offset;
}

/* The tier reports the records that it had lost before the point was made. */
static void on_run(struct tier_job *job)
{
	struct point_scrub *s = (struct point_scrub *)job;

	if (job->err != OK && s->index.is_hole)
		job->err = OK;
	if (tier_job_repeats_load(job, read_next_run))
		return;
	if (job->err != OK) {
		if (is_kept(s, &s->index.topic_id))
			note_damaged_point(s, s->point.object.name, s->index.message);
		finish_entry(s);
		return;
	}
	s->reads++;
	manager_of(s)->scrub.offset = s->index.next;
	read_next_run(job);
}

static void read_next_run(struct tier_job *job)
{
	struct point_scrub *s = (struct point_scrub *)job;
	const struct backup_index *index = &s->index.index;
	int64_t offset = manager_of(s)->scrub.offset;

	offset = skip_shared_objects(index, &s->later_index.index, max(offset, index->start));
	if (offset >= index->end) {
		finish_entry(s);
	} else if (s->reads >= READS_AT_ONCE) {
		tier_job_done(job);
	} else {
		job->next = on_run;
		job->tolerated = TIER_ANY_ERROR;
		backup_cursor_read(&s->index, offset);
	}
}

static void bind_index(struct point_scrub *s, struct backup_cursor *cursor, const struct backup_entries_entry *entry,
		       enum cursor_tier tier)
{
	backup_bind_cursor(&s->job, cursor);
	cursor->topic_id = entry->topic_id;
	cursor->partition = entry->partition;
	cursor->tier = tier;
	cursor->wanted = backup_entry_index(entry);
	cursor->wanted_bytes = (uint32_t)entry->bytes;
}

/* Without it, nothing counts as shared. */
static void open_later_index(struct tier_job *job)
{
	struct point_scrub *s = (struct point_scrub *)job;
	const struct backup_entries_entry *entry =
		backup_find_entry(&s->successor.entries, &s->index.topic_id, s->index.partition);

	backup_cursor_release(&s->later_index);
	if (!entry || entry->random == 0) {
		read_next_run(job);
		return;
	}
	bind_index(s, &s->later_index, entry, CURSOR_NO_TIER);
	s->reads++;
	job->next = read_next_run;
	job->tolerated = TIER_ANY_ERROR;
	backup_cursor_open(&s->later_index);
}

static void open_index(struct tier_job *job);

static void on_index(struct tier_job *job)
{
	struct point_scrub *s = (struct point_scrub *)job;

	if (tier_job_repeats_load(job, open_index))
		return;
	s->reads++;
	if (job->err == OK) {
		open_later_index(job);
		return;
	}
	if (is_kept(s, &s->index.topic_id))
		note_damaged_point(s, s->point.object.name, s->index.message);
	finish_entry(s);
}

static void open_index(struct tier_job *job)
{
	job->next = on_index;
	job->tolerated = TIER_ANY_ERROR;
	backup_cursor_open(&((struct point_scrub *)job)->index);
}

static bool needs_reading(const struct point_scrub *s, const struct backup_entries_entry *entry)
{
	const struct backup_entries_entry *later =
		backup_find_entry(&s->successor.entries, &entry->topic_id, entry->partition);

	if (entry->random == 0 || (later && tier_name_eq(backup_entry_index(later), backup_entry_index(entry))))
		return false;
	return is_kept(s, &entry->topic_id);
}

static void open_next_entry(struct tier_job *job)
{
	struct point_scrub *s = (struct point_scrub *)job;
	struct backup_point_scrub *at = &manager_of(s)->scrub;
	const struct backup_entries *entries = &s->point.entries;

	for (; at->entry < entries->entries_n && !needs_reading(s, &entries->entries[at->entry]); at->entry++)
		at->offset = 0;
	if (at->entry >= entries->entries_n) {
		at->successor = s->point.object.name.version;
		at->entry = 0;
		load_next_pair(job);
	} else if (s->reads >= READS_AT_ONCE) {
		tier_job_done(job);
	} else {
		backup_cursor_release(&s->index);
		bind_index(s, &s->index, &entries->entries[at->entry], CURSOR_NAMED_TIER);
		open_index(job);
	}
}

static void load_earlier_point(struct tier_job *job)
{
	struct point_scrub *s = (struct point_scrub *)job;

	load_point(s, &s->point, open_next_entry);
}

static void load_next_pair(struct tier_job *job)
{
	struct point_scrub *s = (struct point_scrub *)job;
	struct backup_point_scrub *at = &manager_of(s)->scrub;
	const struct backup_object *successor = find_point_below(manager_of(s), at->successor + 1);
	const struct backup_object *point = successor ? find_point_below(manager_of(s), successor->name.version) : NULL;

	if (!point)
		at->successor = 0;
	if (!point || s->reads >= READS_AT_ONCE) {
		tier_job_done(job);
		return;
	}
	at->successor = successor->name.version;
	s->successor.object = *successor;
	s->point.object = *point;
	s->reads += 2;
	load_point(s, &s->successor, load_earlier_point);
}

/* ---- the first walk ---- */

static void load_next_point(struct tier_job *job);

static void check_predecessor(struct tier_job *job)
{
	struct point_scrub *s = (struct point_scrub *)job;
	struct tier_name name = s->point.object.name;
	const struct backup_object *listed = find_point_below(manager_of(s), name.version);
	char detail[80];
	struct text text = text_open(detail, sizeof detail);

	if (!listed || listed->name.version < (uint64_t)s->point.snapshot.previous_sequence) {
		text_add(&text, "the backup store lacks the restore point before point_ms=");
		text_i64(&text, backup_name_time_ms(name));
		backup_note_damage(job->t, s->point.snapshot.previous_sequence, detail);
	}
	manager_of(s)->scrub.read_from = name.version;
	s->points++;
	load_next_point(job);
}

static void load_next_point(struct tier_job *job)
{
	struct point_scrub *s = (struct point_scrub *)job;
	const struct backup_object *point = find_point_below(manager_of(s), manager_of(s)->scrub.read_from);

	if (!point)
		manager_of(s)->scrub.read_from = 0;
	if (!point || s->points == POINTS_AT_ONCE) {
		load_next_pair(job);
		return;
	}
	s->point.object = *point;
	load_point(s, &s->point, check_predecessor);
}

/* ---- the job ---- */

/* A walk that has ended begins again at most once in a sweep interval. */
static void begin(struct tier_job *job)
{
	struct point_scrub *s = (struct point_scrub *)job;
	struct backup_point_scrub *at = &manager_of(s)->scrub;

	if (tier_now_us(job->t) >= at->restart_us) {
		at->restart_us = tier_now_us(job->t) + job->t->sweep_interval_us;
		at->read_from = at->read_from != 0 ? at->read_from : INT64_MAX;
		if (at->successor == 0) {
			at->successor = INT64_MAX;
			at->entry = 0;
			at->offset = 0;
		}
	}
	backup_bind_cursor(job, &s->point.cursor);
	backup_bind_cursor(job, &s->successor.cursor);
	if (at->read_from == 0 && at->successor == 0)
		tier_job_done(job);
	else
		tier_job_as_owner(job, load_next_point);
}

static void release(struct tier_job *job)
{
	struct point_scrub *s = (struct point_scrub *)job;

	backup_cursor_release(&s->point.cursor);
	backup_cursor_release(&s->successor.cursor);
	backup_cursor_release(&s->index);
	backup_cursor_release(&s->later_index);
}

const struct tier_job_type backup_point_scrub_job = {
	.failure = "the restore points could not be checked",
	.lane = TIER_LANE_BACKUP_UPKEEP,
	.errors = COUNT_BACKUP_ERRORS,
	.bytes = sizeof(struct point_scrub),
	.begin = begin,
	.release = release,
};
