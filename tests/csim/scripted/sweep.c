/* sweep.c - the production sweep over one listing of the store. These functions stand in for the steps of its job. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "base/mem.h"
#include "broker/tier/backup/backup.h"
#include "broker/tier/partition.h"
#include "broker/tier/steps/manifests.h"

#define SEQUENCE 5			/* of the partition's node, which names no object */
#define ORPHAN 3

static struct {
	uint64_t other;			/* the store has objects of this sequence and of ORPHAN */
	uint32_t marked, deleted;
	uint64_t committed_sequence;
	int err;
} play;

bool tier_look_start_job(const struct tier_look *l, struct tier_runner *runner, const struct tier_job_type *type)
{
	struct tier_job *job = mem_alloc(type->bytes);

	(void)runner;
	job->t = l->t;
	job->replica = (struct tier_replica *)l->p;
	job->node = job->proposal = l->node;
	type->begin(job);
	type->release(job);
	mem_free(job);
	return true;
}

void tier_job_as_owner(struct tier_job *job, tier_step *next)
{
	next(job);
}

void tier_job_list(struct tier_job *job, struct tier_listing *listing, tier_step *next)
{
	listing->v[listing->n++].key = (struct tier_key){ .kind = TIER_SEGMENT, .name = { ORPHAN, 1 } };
	listing->v[listing->n++].key = (struct tier_key){ .kind = TIER_SEGMENT, .name = { play.other, 2 } };
	next(job);
}

void tier_job_mark_for_deletion(struct tier_job *job, const struct tier_key *key)
{
	(void)job, (void)key;
	play.marked++;
}

void tier_job_try_delete(struct tier_job *job, tier_step *next)
{
	(void)job, (void)next;
	play.deleted = play.marked;
}

void tier_job_commit(struct tier_job *job, tier_step *next)
{
	(void)next;
	play.committed_sequence = job->proposal.sequence;
}

void tier_job_end(struct tier_job *job, int err)
{
	(void)job;
	play.err = err;
}

bool backup_needs_tier_object(const struct tier *t, uint32_t slot, const struct tier_key *key)
{
	(void)t, (void)slot, (void)key;
	return false;
}

/* ---- not reached ---- */

bool backup_needs_aside_object(const struct tier *t, uint32_t slot, const struct tier_key *key, uint64_t aside_to)
{
	(void)t, (void)slot, (void)key, (void)aside_to;
	abort();
}

void tier_job_done(struct tier_job *job)
{
	(void)job;
	abort();
}

void tier_job_download_manifest(struct tier_job *job, struct tier_manifest *ret, struct tier_name name, uint32_t bytes,
				tier_step *next)
{
	(void)job, (void)ret, (void)name, (void)bytes, (void)next;
	abort();
}

bool tier_job_rejects_manifest(struct tier_job *job, const struct tier_manifest *m)
{
	(void)job, (void)m;
	abort();
}

void tier_job_log(const struct tier_job *job, int level, const char *message, const char *label, int64_t value,
		  const char *hint)
{
	(void)job, (void)level, (void)message, (void)label, (void)value, (void)hint;
	abort();
}

void tier_note_unreadable(struct tier_partition *p, struct meta_tier_unreadable found)
{
	(void)p, (void)found;
	abort();
}

/* ---- the play ---- */

static uint64_t read_clock(struct clock *clock)
{
	(void)clock;
	return 1;
}

static void sweep_beside(uint64_t other)
{
	static struct clock clock = { .mono_us = read_clock };
	static struct role_env env = { .clock = &clock };
	static struct tier tier = { .env = &env, .sweep_interval_us = 1 };
	static struct tier_partition partition;
	struct tier_look look = { .t = &tier, .p = &partition, .node.sequence = SEQUENCE, .now_us = 1 };

	memset(&play, 0, sizeof play);
	play.other = other;
	partition.sweeper = tier_sweeper_new(&tier);
	cr_assert(tier_start_sweep(&look));
	mem_free(partition.sweeper);
}

Test(sweep, it_deletes_nothing_that_a_commit_can_still_name)
{
	sweep_beside(SEQUENCE - 1);
	cr_expect_eq(play.deleted, 2);

	sweep_beside(SEQUENCE);		/* the commit of a process that has died may be under way */
	cr_expect_eq(play.deleted, 0);
	cr_expect_eq(play.committed_sequence, SEQUENCE + 1);

	sweep_beside(SEQUENCE + 1);	/* a later leader has uploaded it */
	cr_expect_eq(play.deleted, 0);
	cr_expect_eq(play.err, E_CONFLICT);
}
