/*
 * scrub.c - reads the last index of a partition and the next few of its pieces, and checks them. What is missing or
 * damaged is uploaded again for the next point.
 */
#include "broker/tier/backup/backup.h"

#define RUNS_AT_ONCE 16

struct scrub {
	struct tier_job job;
	struct backup_cursor cursor;
	uint32_t runs;
};

static void read_next_run(struct tier_job *job);

static void on_run(struct tier_job *job)
{
	struct scrub *s = (struct scrub *)job;
	struct backup_partition *p = backup_partition_of(job);

	if (tier_job_repeats_load(job, read_next_run))
		return;
	if (job->err != OK) {
		p->bad_piece = s->cursor.entry.name;
		p->is_dirty = true;
		tier_job_done(job);
		return;
	}
	s->runs++;
	p->scrubbed_offset = s->cursor.next;
	read_next_run(job);
}

static void read_next_run(struct tier_job *job)
{
	struct scrub *s = (struct scrub *)job;
	const struct backup_index *index = &s->cursor.index;
	struct backup_partition *p = backup_partition_of(job);

	if (index->pieces_n == 0 || p->scrubbed_offset >= index->end)
		p->scrubbed_offset = 0;
	if (index->pieces_n == 0 || s->runs == RUNS_AT_ONCE || (s->runs > 0 && p->scrubbed_offset == 0)) {
		tier_job_done(job);
		return;
	}
	if (p->scrubbed_offset < index->pieces[0].start)
		p->scrubbed_offset = index->pieces[0].start;
	job->next = on_run;
	job->tolerated = TIER_ANY_ERROR;
	backup_cursor_read(&s->cursor, p->scrubbed_offset);
}

static void open_index(struct tier_job *job);

/* The next upload finds a bad index by itself. */
static void on_open(struct tier_job *job)
{
	if (tier_job_repeats_load(job, open_index))
		return;
	backup_partition_of(job)->is_dirty |= job->err != OK;
	read_next_run(job);
}

static void open_index(struct tier_job *job)
{
	job->next = on_open;
	job->tolerated = TIER_ANY_ERROR;
	backup_cursor_open(&((struct scrub *)job)->cursor);
}

static void begin(struct tier_job *job)
{
	struct scrub *s = (struct scrub *)job;
	const struct backup_partition *p = backup_partition_of(job);

	backup_bind_cursor(job, &s->cursor);
	s->cursor.tier = CURSOR_NO_TIER;
	s->cursor.wanted = p->index.name;
	s->cursor.wanted_bytes = (uint32_t)p->index.bytes;
	tier_job_as_owner(job, open_index);
}

static void release(struct tier_job *job)
{
	backup_cursor_release(&((struct scrub *)job)->cursor);
}

const struct tier_job_type backup_scrub_job = {
	.failure = "the backup of a partition could not be checked",
	.lane = TIER_LANE_BACKUP_UPKEEP,
	.errors = COUNT_BACKUP_ERRORS,
	.bytes = sizeof(struct scrub),
	.begin = begin,
	.release = release,
};
