/* job.c - what all jobs do: begin, end, and talk to the store. See job.h. */
#include "broker/tier/job.h"

#include "base/mem.h"
#include "base/text.h"

#define BACKOFF_MIN_US 100000
#define BACKOFF_MAX_US 10000000
#define CATALOG_RETRY_US 500000
#define LOAD_RETRY_US 100000
#define SWEEP_AFTER_FAILURE_US 60000000
#define LOG_INTERVAL_US 10000000
#define BODY_BYTES_MAX ((size_t)TIER_FOOTER_BYTES_MAX + 4096)

bool tier_lane_has_room(const struct tier *t, enum tier_lane lane)
{
	static const uint32_t most[TIER_LANES] = {
		[TIER_LANE_CATALOG] = 64, [TIER_LANE_UPLOAD] = 8, [TIER_LANE_UPKEEP] = 8, [TIER_LANE_SWEEP] = 2,
		[TIER_LANE_RESTART] = 32, [TIER_LANE_REPAIR] = 8,
	};

	if (lane == TIER_LANE_UPLOAD && t->limits.tier_copy_rate != 0)	/* each may use the whole rate */
		return t->running[lane] == 0 && atomic_load(&t->throttle) <= tier_now_us(t);
	return t->running[lane] < most[lane];
}

static void on_timer(struct loop_timer *timer)
{
	tier_job_resume(timer->user, OK);
}

static void on_loaded(struct tier_load *load, int err)
{
	tier_job_resume(load->user, err);
}

struct tier_job *tier_job_new(struct tier *t, const struct tier_job_type *type)
{
	struct tier_job *job = mem_alloc(type->bytes);

	job->type = type;
	job->t = t;
	job->settings_version = -1;
	job->timer = (struct loop_timer){ .fire = on_timer, .user = job };
	job->current = job->other = (struct tier_load){ .done = on_loaded, .user = job };
	buf_init(&job->body, BODY_BYTES_MAX);
	t->running[type->lane]++;
	return job;
}

/* ---- the end ---- */

static void add_partition(struct text *t, const struct tier_job *job)
{
	text_add(t, job->topic);
	if (job->partition < 0)
		return;
	text_add(t, "-");
	text_i64(t, job->partition);
}

void tier_job_log(const struct tier_job *job, int level, const char *message, const char *label, int64_t value,
		  const char *hint)
{
	char detail[META_NAME_MAX + 100];
	struct text t = text_open(detail, sizeof detail);

	add_partition(&t, job);
	text_add(&t, label);
	text_i64(&t, value);
	job->t->env->log(job->t->env, level, message, detail, hint);
}

static void report_failure(struct tier_job *job, int err)
{
	struct tier *t = job->t;
	char detail[META_NAME_MAX + STORE_MESSAGE_BYTES + 200];
	struct text text = text_open(detail, sizeof detail);

	tier_count(t, job->type->errors, 1);
	if (tier_now_us(t) < t->next_log_us)
		return;
	t->next_log_us = tier_now_us(t) + LOG_INTERVAL_US;
	add_partition(&text, job);
	text_add(&text, ": ");
	text_add(&text, job->reason ? job->reason : job->op.message[0] ? job->op.message : err_text(err));
	t->env->log(t->env, 2, job->type->failure, detail, job->hint ? job->hint : job->op.hint);
}

static uint64_t next_backoff(uint64_t backoff_us)
{
	return backoff_us < BACKOFF_MIN_US ? BACKOFF_MIN_US :
	       backoff_us < BACKOFF_MAX_US / 2 ? backoff_us * 2 : BACKOFF_MAX_US;
}

/* A job that did not succeed may have left objects behind. */
static void settle_replica(struct tier_job *job, int err)
{
	struct tier_replica *r = job->replica;
	uint64_t now = tier_now_us(job->t);

	r->job = NULL;
	if (job->type->lane == TIER_LANE_CATALOG) {
		r->catalog_retry_us = err == OK ? 0 : now + CATALOG_RETRY_US;
		return;
	}
	if (err == OK) {
		r->backoff_us = 0;
		return;
	}
	r->backoff_us = job->cancelled ? r->backoff_us : next_backoff(r->backoff_us);
	r->retry_us = now + r->backoff_us;
	if (r->sweep_us > now + SWEEP_AFTER_FAILURE_US)
		r->sweep_us = now + SWEEP_AFTER_FAILURE_US;
}

void tier_job_end(struct tier_job *job, int err)
{
	struct tier *t = job->t;
	bool overtaken = err == E_FENCED || err == E_CONFLICT || err == E_AGAIN;

	if (err != OK && !job->cancelled && !overtaken && !t->draining)
		report_failure(job, err);
	if (job->replica)
		settle_replica(job, err);
	if (job->deleted) {
		job->deleted->job = NULL;
		job->deleted->backoff_us = err == OK ? 0 : next_backoff(job->deleted->backoff_us);
		if (err != OK)
			job->deleted->due_us = tier_now_us(t) + job->deleted->backoff_us;
	}
	if (job->type->release)
		job->type->release(job);
	t->running[job->type->lane]--;
	t->env->loop->calls->timer_stop(t->env->loop, &job->timer);
	tier_load_release(&job->current);
	tier_load_release(&job->other);
	tier_manifest_release(&job->manifest);
	buf_release(&job->body);
	mem_free(job->page);
	mem_free(job->doomed);
	mem_free(job);
	if (err == OK)
		tier_schedule_soon(t);
}

void tier_job_fail(struct tier_job *job, int err, const char *reason, const char *hint)
{
	job->reason = reason;
	job->hint = hint;
	tier_job_end(job, err);
}

void tier_job_done(struct tier_job *job)
{
	tier_job_end(job, OK);
}

void tier_job_cancel(struct tier_job *job)
{
	struct store *store = job->t->env->store;

	job->cancelled = true;
	store->calls->cancel(store, &job->op);
}

/* ---- steps ---- */

bool tier_is_bad_object(int err)
{
	return err == E_NOENT || err == E_RANGE || err == E_LIMIT || err == E_CRC || err == E_BAD;
}

/* The attempts that prove a loss do not wait for the backoff of an outage that has ended. */
static void note_load_result(struct tier_replica *r, struct tier_suspect *s, uint64_t random, int err)
{
	if (err == OK && s->random == random)
		s->failures = 0;
	if (!tier_is_bad_object(err))
		return;
	*s = (struct tier_suspect){ random, s->random == random ? s->failures + 1 : 1 };
	if (s->failures <= TIER_LOST_AFTER && r->backoff_us > (uint64_t)s->failures * BACKOFF_MIN_US)
		r->backoff_us = (uint64_t)s->failures * BACKOFF_MIN_US;
}

void tier_job_resume(struct tier_job *job, int err)
{
	bool fails = err != OK && err != job->tolerated && job->tolerated != TIER_ANY_ERROR;

	if (job->suspect && job->replica)
		note_load_result(job->replica, job->suspect, job->suspect_random, err);
	job->suspect = NULL;
	job->err = err;
	job->tolerated = OK;
	if (fails || job->cancelled || job->t->draining)
		tier_job_end(job, fails ? err : E_CLOSED);
	else
		job->next(job);
}

void tier_job_sleep(struct tier_job *job, uint64_t us, tier_step *next)
{
	job->next = next;
	job->t->env->loop->calls->timer_set(job->t->env->loop, &job->timer, us);
}

struct tier_name tier_job_new_name(struct tier_job *job)
{
	return (struct tier_name){ job->node.sequence, rng_next(&job->t->env->rng) | 1 };
}

struct tier_name tier_manifest_name(const struct meta_tier *node)
{
	return (struct tier_name){ node->manifest_sequence, node->manifest_random };
}

struct tier_entry tier_last_segment(const struct meta_tier *node)
{
	const struct meta_tier_segment *s = &node->last;

	return (struct tier_entry){ .name = { s->sequence, s->random }, .start = s->start, .end = node->end,
				    .bytes = s->bytes, .meta_bytes = s->footer_bytes, .footer_crc = s->footer_crc };
}

static void watch_load(struct tier_job *job, struct tier_suspect *suspect, struct tier_name name)
{
	job->suspect = suspect;
	job->suspect_random = name.random;
}

static void on_stored(struct store_op *op, int err)
{
	struct tier_job *job = op->user;

	if (err == OK && op->action == STORE_LIST && op->list.ret_n > 0)
		memcpy(job->after, job->page[op->list.ret_n - 1].key, sizeof job->after);
	if (err == OK && op->action == STORE_GET_WHOLE) {
		tier_manifest_release(&job->manifest);
		err = tier_manifest_decode(op->get.buf, op->get.ret_len, &job->manifest);
		if (err == OK && job->manifest.name.random != job->suspect_random)
			err = E_BAD;
	}
	tier_job_resume(job, err);
}

static void submit(struct tier_job *job, tier_step *next)
{
	job->next = next;
	job->op.key = job->key;
	job->op.done = on_stored;
	job->op.user = job;
	job->t->env->store->calls->submit(job->t->env->store, &job->op);
}

void tier_job_put(struct tier_job *job, enum tier_kind kind, struct tier_name name, struct store_put body,
		  tier_step *next)
{
	tier_key_format(&job->t->cluster_id, &(struct tier_key){ job->topic_id, job->partition, kind, name }, job->key);
	job->op = (struct store_op){ .action = STORE_PUT, .put = body };
	submit(job, next);
}

static void get_manifest(struct tier_job *job, enum store_action action, struct tier_name name, uint32_t bytes,
			 tier_step *next)
{
	const struct tier_key key = { job->topic_id, job->partition, TIER_MANIFEST, name };

	watch_load(job, &job->replica->manifest, name);
	tier_key_format(&job->t->cluster_id, &key, job->key);
	job->body.len = 0;
	bytes = bytes > 0 && bytes < TIER_MANIFEST_BYTES_MAX ? bytes : TIER_MANIFEST_BYTES_MAX;
	job->op = (struct store_op){ .action = action, .get = { .buf = buf_room(&job->body, bytes), .len = bytes } };
	submit(job, next);
}

void tier_job_probe_manifest(struct tier_job *job, tier_step *next)
{
	get_manifest(job, STORE_GET, tier_manifest_name(&job->node), 1, next);
}

void tier_job_download_manifest(struct tier_job *job, struct tier_name name, uint32_t bytes, tier_step *next)
{
	get_manifest(job, STORE_GET_WHOLE, name, bytes, next);
}

void tier_job_list(struct tier_job *job, tier_step *next)
{
	if (!job->page)
		job->page = mem_alloc(TIER_LIST_PAGE * sizeof *job->page);
	tier_key_prefix(&job->t->cluster_id, &job->topic_id, job->partition, job->key);
	job->op = (struct store_op){ .action = STORE_LIST, .list = { .after = job->after[0] ? job->after : NULL,
								     .entries = job->page, .cap = TIER_LIST_PAGE } };
	submit(job, next);
}

void tier_job_load_manifest(struct tier_job *job, struct tier_load *load, struct tier_name name, uint32_t bytes,
			    tier_step *next)
{
	job->next = next;
	watch_load(job, &job->replica->manifest, name);
	if (tier_load_manifest(job->t->loader, load, &job->topic_id, job->partition, name, bytes) == OK)
		tier_job_sleep(job, 0, next);
}

void tier_job_load_footer(struct tier_job *job, const struct tier_entry *segment, tier_step *next)
{
	job->next = next;
	if (tier_load_footer(job->t->loader, &job->other, &job->topic_id, job->partition, segment) == OK)
		tier_job_sleep(job, 0, next);
}

/* Without this way out, one lost object would fill the disks and keep new replicas from starting. */
void tier_job_load_last_footer(struct tier_job *job, const struct tier_entry *last, tier_step *next)
{
	struct tier_suspect *suspect = &job->replica->last_footer;

	if (suspect->random != last->name.random || suspect->failures < TIER_LOST_AFTER) {
		watch_load(job, suspect, last->name);
		tier_job_load_footer(job, last, next);
		return;
	}
	tier_job_log(job, 3, "the newest object in the store is damaged or missing: the partition goes on after it",
		     " first_offset=", last->start, "Restore the object, or delete the records up to its end.");
	tier_job_sleep(job, 0, next);
}

bool tier_job_repeats_load(struct tier_job *job, tier_step *again)
{
	if (job->err != OK && ++job->load_attempts < TIER_LOST_AFTER) {
		tier_job_sleep(job, LOAD_RETRY_US, again);
		return true;
	}
	job->load_attempts = 0;
	if (job->err == OK || tier_is_bad_object(job->err))
		return false;
	tier_job_end(job, job->err);
	return true;
}

/* ---- deleting ---- */

void tier_job_doom(struct tier_job *job, const struct tier_key *key)
{
	if (job->doomed_n == job->doomed_capacity) {
		job->doomed_capacity = 2 * job->doomed_capacity + 16;
		job->doomed = mem_resize(job->doomed, job->doomed_capacity * sizeof *job->doomed);
	}
	job->doomed[job->doomed_n++] = *key;
}

static void on_deleted(struct store_op *op, int err);

static void delete_next(struct tier_job *job, struct tier_delete *d)
{
	if (job->doomed_n == 0 || job->err != OK || job->cancelled)
		return;
	tier_key_format(&job->t->cluster_id, &job->doomed[--job->doomed_n], d->key);
	d->op = (struct store_op){ .action = STORE_DELETE, .key = d->key, .done = on_deleted, .user = job };
	job->deleting++;
	tier_count(job->t, COUNT_TIER_DELETE_REQUESTS, 1);
	job->t->env->store->calls->submit(job->t->env->store, &d->op);
}

static void on_deleted(struct store_op *op, int err)
{
	struct tier_job *job = op->user;

	job->deleting--;
	if (err != OK) {
		job->err = err;
		memcpy(job->op.message, op->message, sizeof op->message);
		job->op.hint = op->hint;
	}
	delete_next(job, (struct tier_delete *)op);
	if (job->deleting == 0)
		tier_job_resume(job, job->err);
}

void tier_job_delete(struct tier_job *job, tier_step *next)
{
	job->next = next;
	job->err = OK;
	for (int i = 0; i < TIER_DELETES_AT_ONCE; i++)
		delete_next(job, &job->deletes[i]);
	if (job->deleting == 0)
		tier_job_resume(job, OK);
}
