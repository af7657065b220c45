/* requests.c - a job's puts, gets and listings. See job.h. */
#include "backup/format.h"
#include "base/assert.h"
#include "broker/tier/job.h"

struct list_frame {
	struct tier_frame frame;
	struct tier_listing *listing;
	struct store_entry page[TIER_LIST_PAGE];
};

struct tier_name tier_job_new_name(struct tier_job *job)
{
	return (struct tier_name){ .version = job->proposal.sequence, .random = rng_next(&job->t->env->rng) | 1 };
}

struct tier_key tier_job_key(const struct tier_job *job, enum tier_kind kind, struct tier_name name)
{
	return (struct tier_key){ .topic_id = job->topic_id, .partition = job->partition, .kind = kind, .name = name };
}

void tier_job_format_key(const struct tier_job *job, const struct tier_key *key, char ret[TIER_KEY_MAX])
{
	(job->in_backup ? backup_key_format : tier_key_format)(&job->t->cluster_id, key, ret);
}

void tier_job_submit(struct tier_job *job, void (*done)(struct store_op *op, int err), tier_step *next)
{
	job->next = next;
	job->op.key = job->key;
	job->op.done = done;
	job->op.user = job;
	job->t->env->store->calls->submit(job->t->env->store, &job->op);
}

static void on_response(struct store_op *op, int err)
{
	tier_job_resume(op->user, err);
}

void tier_job_put(struct tier_job *job, enum tier_kind kind, struct tier_name name, struct store_put body,
		  tier_step *next)
{
	const struct tier_key key = tier_job_key(job, kind, name);

	must(job->had_lease && name.random != 0);	/* TIER-9; a name is never used twice */
	tier_job_format_key(job, &key, job->key);
	job->op = (struct store_op){ .action = STORE_PUT, .put = body };
	tier_job_submit(job, on_response, next);
}

void tier_job_get(struct tier_job *job, struct tier_name name, uint64_t position, size_t bytes, tier_step *next)
{
	const struct tier_key key = tier_job_key(job, TIER_SEGMENT, name);

	tier_key_format(&job->t->cluster_id, &key, job->key);
	job->body.len = 0;
	job->op = (struct store_op){ .action = STORE_GET,
				     .get = { .off = position, .buf = buf_room(&job->body, bytes), .len = bytes } };
	tier_job_submit(job, on_response, next);
}

static void read_page(struct tier_job *job)
{
	const struct list_frame *f = (struct list_frame *)job->frame;
	struct tier_listing *listing = f->listing;
	uint32_t n = job->op.list.ret_n;

	listing->n = 0;
	for (const struct store_entry *e = f->page; e < f->page + n; e++) {
		struct tier_key key;

		if ((job->in_backup ? backup_key_parse : tier_key_parse)(&job->t->cluster_id, str_of(e->key), &key))
			listing->v[listing->n++] = (struct tier_listed){ .key = key, .bytes = e->bytes };
	}
	if (n > 0)
		memcpy(listing->after, f->page[n - 1].key, sizeof listing->after);
	listing->has_more = job->op.list.ret_more;
	tier_job_return(job);
}

void tier_job_list(struct tier_job *job, struct tier_listing *listing, tier_step *next)
{
	struct list_frame *f = tier_job_enter(job, sizeof *f, NULL, next);

	f->listing = listing;
	(job->in_backup ? backup_key_prefix : tier_key_prefix)(&job->t->cluster_id, &job->topic_id, job->partition,
							       job->key);
	job->op = (struct store_op){ .action = STORE_LIST,
				     .list = { .after = listing->after[0] ? listing->after : NULL,
					       .entries = f->page,
					       .cap = TIER_LIST_PAGE } };
	tier_job_submit(job, on_response, read_page);
}
