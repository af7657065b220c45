/* restart.c - starts a follower at the tier's end, with the epochs and the producers of the last footer. */
#include "broker/tier/partition.h"
#include "broker/tier/steps/manifests.h"
#include "part/role.h"

struct restart {
	struct tier_job job;
	struct tier_load last_footer;
};

static int seed_replica(struct tier_job *job, uint32_t slot)
{
	struct log_epoch last = { .epoch = job->node.last_epoch, .start = job->node.end - 1 };
	const struct tier_footer lost = { .end = job->node.end, .epochs = &last, .epochs_n = last.epoch >= 0 };
	const struct tier_footer *f = ((struct restart *)job)->last_footer.footer;

	f = f && f->end == job->node.end ? f : &lost;
	const struct part_tier tier = { .enabled = true, .start = job->node.start, .end = f->end,
					.last_epoch = job->node.last_epoch };
	struct part_set producers = { .n = 0 };
	const struct part_seed seed = {
		.end = f->end,
		.epochs = f->epochs,
		.epochs_n = f->epochs_n,
		.producers = &producers,
	};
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
	int err = part_view(env->table, slot, &job->topic_id, job->partition, &view);

	tier_partition_of(job)->store.confirmed |= ((struct restart *)job)->last_footer.footer != NULL;
	if (!err)
		err = view.tier_end < job->node.end ? E_AGAIN : seed_replica(job, slot);
	if (err == OK)
		tier_job_log(job, LOG_INFO, "replica restarts after the last tiered offset", " offset=",
			     job->node.end, NULL);
	/* Its segments may be what fills the disk, and the store has them all. */
	if (err == E_NOSPC && view.end > view.local_log_start) {
		int truncated = part_follow_truncate(env->table, slot, job->leader_epoch, view.log_start, true);

		err = truncated == OK ? E_AGAIN : err;
	}
	bell_mark(env->bells, PROC_STORAGE, slot);
	if (err == E_RANGE)
		tier_job_done(job);
	else
		tier_job_end(job, err == E_NOENT ? E_AGAIN : err);
}

static void begin(struct tier_job *job)
{
	const struct tier_entry last = tier_last_segment(&job->node);

	tier_count(job->t, COUNT_TIER_RESTART_REQUESTS, 1);
	tier_job_load_last_footer(job, &((struct restart *)job)->last_footer, &last, restart_replica);
}

static void release(struct tier_job *job)
{
	tier_load_release(&((struct restart *)job)->last_footer);
}

static const struct tier_job_type restart_job = {
	.failure = "a replica could not be started after the last tiered offset",
	.lane = TIER_LANE_RESTART,
	.errors = COUNT_TIER_RESTART_ERRORS,
	.bytes = sizeof(struct restart),
	.begin = begin,
	.release = release,
};

bool tier_wants_restart(const struct tier_look *l)
{
	const struct tier_replica *r = l->r;
	bool wants_end = !r->leads && part_wants_tier_end(l->t->env->table, r->slot, r->leader_epoch);

	if (wants_end && l->view.end >= l->node.end && l->view.end >= l->view.tier_end)
		part_want_tier_end(l->t->env->table, r->slot, -1);
	return wants_end && l->view.end < l->node.end;
}

bool tier_start_restart(const struct tier_look *l)
{
	must(!l->r->leads);
	if (!l->p->store.confirmed && l->p->work.backoff_us != 0)
		return false;
	return tier_look_start_job(l, &l->p->work, &restart_job);
}
