/* restart.c - starts a follower at the tier's end, with the epochs and the producers of the last footer. */
#include "broker/tier/job.h"
#include "part/role.h"

static int seed_replica(struct tier_job *job, uint32_t slot)
{
	struct log_epoch last = { .epoch = job->node.last_epoch, .start = job->node.end - 1 };
	const struct tier_footer lost = { .end = job->node.end, .epochs = &last, .epochs_n = last.epoch >= 0 };
	const struct tier_footer *f = job->other.footer;

	f = f && f->end == job->node.end ? f : &lost;
	const struct part_tier tier = { .enabled = true, .start = job->node.start, .end = f->end,
					.last_epoch = job->node.last_epoch };
	struct part_set producers = { .n = 0 };
	const struct part_seed seed = { f->end, f->epochs, f->epochs_n, &producers };
	int err = tier_footer_producers(f, &producers);

	if (!err)
		err = part_follow_from_tier(job->t->env->table, slot, job->leader_epoch, &tier, &seed);
	part_set_release(&producers);
	return err;
}

static void restart_replica(struct tier_job *job)
{
	struct role_env *env = job->t->env;
	uint32_t slot = job->replica->slot;
	struct part_view view;
	int err = part_view(env->table, slot, &job->topic_id, &view);

	job->replica->confirmed |= job->other.footer != NULL;
	if (!err)
		err = view.tier_end < job->node.end ? E_AGAIN : seed_replica(job, slot);
	if (err == OK)
		tier_job_log(job, LOG_INFO, "replica restarts at the tier's end", " offset=", job->node.end, NULL);
	/* Its segments may be what fills the disk, and the store has them all. */
	if (err == E_NOSPC && view.end > view.local_log_start &&
	    part_follow_truncate(env->table, slot, job->leader_epoch, view.log_start, true) == OK)
		err = E_AGAIN;
	bell_mark(env->bells, PROC_STORAGE, slot);
	tier_job_end(job, err == E_RANGE ? OK : err == E_NOENT ? E_AGAIN : err);
}

static void begin(struct tier_job *job)
{
	const struct tier_entry last = tier_last_segment(&job->node);

	tier_count(job->t, COUNT_TIER_RESTART_REQUESTS, 1);
	tier_job_load_last_footer(job, &last, restart_replica);
}

const struct tier_job_type tier_restart_job = {
	"a replica could not be started at the tier's end", TIER_LANE_RESTART, COUNT_TIER_RESTART_ERRORS,
	sizeof(struct tier_job), begin, NULL,
};
