/*
 * await.h - a job as straight code. Its type has .begin = tier_job_run, and its run() has a stack of its own.
 *
 * Each function here waits until its work is done, while the loop goes on. If the work fails, or the job is cancelled,
 * the function does not return: the job ends there, as it does with tier_job_end() and tier_job_fail(). So:
 *
 *   - Whatever must be freed belongs to the job's struct, and its type's release() frees it.
 *   - No pointer into the catalog or the image is used after a wait, since either may have been replaced.
 *
 * A function that returns an error says which ones. The job succeeds when run() returns.
 */
#ifndef BROKER_TIER_STEPS_AWAIT_H
#define BROKER_TIER_STEPS_AWAIT_H

#include "broker/tier/job.h"

void tier_job_run(struct tier_job *job);

/*
 * For any call of job.h that takes a step: pass it tier_job_continue, and then wait. Returns job->err, which is OK
 * unless job->tolerated has allowed it.
 */
void tier_job_continue(struct tier_job *job);
int tier_job_wait(struct tier_job *job);

void tier_await_time(struct tier_job *job, uint64_t us);
/* TIER-9: before the store is changed or believed. */
void tier_await_lease(struct tier_job *job);
/* As tier_job_confirm_leadership(). */
void tier_await_leadership(struct tier_job *job);
/* Stores job->body. */
void tier_await_put(struct tier_job *job, enum tier_kind kind, struct tier_name name);
/* Of what was marked. */
void tier_await_deletion(struct tier_job *job);
/* The same, but it returns any error of the store. */
int tier_await_deletion_or_error(struct tier_job *job);

/* A node that is in the way or missing ends the job like a wrong version, with E_CONFLICT. */
void tier_await_batch(struct tier_job *job, const struct q_op *ops, uint32_t n);

struct tier_nodes {			/* valid until the next wait */
	const struct q_node *v;
	uint32_t n;			/* 0: there is no such node */
};

struct tier_nodes tier_await_nodes(struct tier_job *job, struct str path, bool with_children);

/*
 * For a loop around a load that has returned this result. True, after a pause: the load is to be repeated, since a
 * download may be wrong. False: it has succeeded, or the object is missing or damaged for good.
 */
bool tier_await_retry(struct tier_job *job, int err);

#endif
