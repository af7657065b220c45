/* delete.c - deletes the objects that a job has marked, a few at a time and only under a lease. See job.h. */
#include "base/assert.h"
#include "base/mem.h"
#include "base/vector.h"
#include "broker/tier/job.h"

#define DELETES_AT_ONCE 4

struct request {
	struct store_op op;		/* first member */
	char key[TIER_KEY_MAX];
};

struct tier_deletion {
	struct tier_key *marked;
	uint32_t marked_n, capacity, in_flight;
	struct request requests[DELETES_AT_ONCE];
	bool ignores_failure;
	tier_step *next;
};

static struct tier_deletion *deletion_of(struct tier_job *job)
{
	if (!job->deletion)
		job->deletion = mem_alloc(sizeof *job->deletion);
	return job->deletion;
}

void tier_deletion_free(struct tier_deletion *d)
{
	if (!d)
		return;
	must(d->in_flight == 0);
	mem_free(d->marked);
	mem_free(d);
}

void tier_job_mark_for_deletion(struct tier_job *job, const struct tier_key *key)
{
	struct tier_deletion *d = deletion_of(job);

	vector_push(d->marked, d->marked_n, d->capacity, *key);
}

static void on_deleted(struct store_op *op, int err);

static void delete_next(struct tier_job *job, struct request *r)
{
	struct tier_deletion *d = job->deletion;

	if (d->marked_n == 0 || job->err != OK || job->cancelled)
		return;
	must(job->had_lease && job->t->owner.standing == TIER_OWNER);	/* TIER-9 */
	tier_job_format_key(job, &d->marked[--d->marked_n], r->key);
	r->op = (struct store_op){ .action = STORE_DELETE, .key = r->key, .done = on_deleted, .user = job };
	d->in_flight++;
	tier_count(job->t, COUNT_TIER_DELETE_REQUESTS, 1);
	job->t->env->store->calls->submit(job->t->env->store, &r->op);
}

static void on_deleted(struct store_op *op, int err)
{
	struct tier_job *job = op->user;

	job->deletion->in_flight--;
	if (err != OK) {
		job->err = err;
		memcpy(job->op.message, op->message, sizeof op->message);
		job->op.hint = op->hint;
	}
	if (tier_owner_has_lease(job->t, UINT64_MAX))
		delete_next(job, (struct request *)op);
	if (job->deletion->in_flight == 0)
		tier_job_resume(job, job->err);
}

static void continue_deleting(struct tier_job *job);

static void start_deletes(struct tier_job *job)
{
	job->next = continue_deleting;
	job->err = OK;
	job->tolerated = job->deletion->ignores_failure ? TIER_ANY_ERROR : OK;
	for (int i = 0; i < DELETES_AT_ONCE; i++)
		delete_next(job, &job->deletion->requests[i]);
}

/* Many deletes outlast a lease. */
static void continue_deleting(struct tier_job *job)
{
	if (job->err != OK) {
		tier_job_report_failure(job, job->err, COUNT_TIER_DELETE_ERRORS,
					"objects could not be removed from the bucket");
		if (job->runner->after_failure)
			job->runner->after_failure(job);
	}
	if (job->err == OK && job->deletion->marked_n > 0)
		tier_job_as_owner(job, start_deletes);
	else
		job->deletion->next(job);
}

static void begin_deleting(struct tier_job *job, bool ignores_failure, tier_step *next)
{
	struct tier_deletion *d = deletion_of(job);

	d->ignores_failure = ignores_failure;
	d->next = next;
	job->err = OK;
	continue_deleting(job);
}

void tier_job_delete(struct tier_job *job, tier_step *next)
{
	begin_deleting(job, false, next);
}

void tier_job_try_delete(struct tier_job *job, tier_step *next)
{
	begin_deleting(job, true, next);
}
