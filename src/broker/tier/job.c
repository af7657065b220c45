/* job.c - what all jobs do: begin, end, and talk to the store. See job.h. */
#include "broker/tier/job.h"

#include "backup/format.h"
#include "base/assert.h"
#include "base/mem.h"
#include "base/text.h"

#define BACKOFF_MIN_US 100000
#define BACKOFF_MAX_US 10000000
#define CATALOG_RETRY_US 500000
#define LOAD_RETRY_US 100000
#define SWEEP_AFTER_FAILURE_US 60000000
#define LEASE_POLL_US 10000
#define LEASE_WAIT_MAX_US 30000000
#define UPLOAD_ADVANCE_US 200000	/* a scan may start what the limit allows until the next one */
#define BODY_BYTES_MAX ((size_t)TIER_FOOTER_BYTES_MAX + 4096)

bool tier_lane_has_room(const struct tier *t, enum tier_lane lane)
{
	static const uint32_t most[TIER_LANES] = {
		[TIER_LANE_CATALOG] = 64,
		[TIER_LANE_UPLOAD] = 8,
		[TIER_LANE_UPKEEP] = 8,
		[TIER_LANE_SWEEP] = 2,
		[TIER_LANE_RESTART] = 32,
		[TIER_LANE_REPAIR] = 8,
		[TIER_LANE_VERIFY] = 16,
		[TIER_LANE_BACKUP] = 16,
		[TIER_LANE_BACKUP_UPKEEP] = 8,
		[TIER_LANE_DOWNLOAD] = 16,
	};

	if ((lane == TIER_LANE_UPLOAD || lane == TIER_LANE_BACKUP) && t->limits.tier_copy_rate != 0 &&
	    atomic_load(&t->throttle) > tier_now_us(t) + UPLOAD_ADVANCE_US)
		return false;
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

static void report_failure(struct tier_job *job, int err, enum counter counter, const char *message)
{
	struct tier *t = job->t;
	char detail[META_NAME_MAX + STORE_MESSAGE_BYTES + 200];
	struct text text = text_open(detail, sizeof detail);

	tier_count(t, counter, 1);
	if (tier_now_us(t) < t->next_log_us)
		return;
	t->next_log_us = tier_now_us(t) + TIER_LOG_INTERVAL_US;
	add_partition(&text, job);
	text_add(&text, ": ");
	text_add(&text, job->reason ? job->reason : job->op.message[0] ? job->op.message : err_text(err));
	t->env->log(t->env, 2, message, detail, job->hint ? job->hint : job->op.hint);
}

static uint64_t next_backoff(uint64_t backoff_us)
{
	return backoff_us < BACKOFF_MIN_US ? BACKOFF_MIN_US :
	       backoff_us < BACKOFF_MAX_US / 2 ? backoff_us * 2 : BACKOFF_MAX_US;
}

static void sweep_soon(struct tier_job *job)
{
	uint64_t due_us = tier_now_us(job->t) + SWEEP_AFTER_FAILURE_US;

	if (job->replica->sweep_us > due_us)
		job->replica->sweep_us = due_us;
}

/* A job that did not succeed may have left objects behind. */
static void settle_replica(struct tier_job *job, int err)
{
	struct tier_replica *r = job->replica;
	uint64_t now = tier_now_us(job->t);

	if (job->type->lane == TIER_LANE_VERIFY) {
		r->verification = NULL;
		r->verify_backoff_us = err == OK ? 0 : next_backoff(r->verify_backoff_us);
		r->verify_retry_us = now + r->verify_backoff_us;
		return;
	}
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
	sweep_soon(job);
}

void tier_job_end(struct tier_job *job, int err)
{
	struct tier *t = job->t;
	bool overtaken = err == E_FENCED || err == E_CONFLICT || err == E_AGAIN;

	if (err != OK && !job->cancelled && !overtaken && !t->draining)
		report_failure(job, err, job->type->errors, job->type->failure);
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
	tier_job_release_range(job);
	tier_footer_release(&job->examination.footer);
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

/* The attempts that prove a loss do not wait for the backoff of an outage that has ended. */
static void note_load_result(const struct tier_job *job, int err)
{
	const struct meta_tier *now = meta_tier(job->t->catalog, &job->topic_id, job->partition);
	struct tier_replica *r = job->replica;
	struct tier_suspect *s = job->suspect;
	uint64_t random = job->suspect_random;

	if (err == OK && s->random == random)
		s->failures = 0;
	if (!tier_is_bad_object(err) ||
	    (s == &r->manifest && (!now || now->manifest_random != job->node.manifest_random)))
		return;
	/* Jobs may fail in turn at different manifests, and any of those takes a rebuild. */
	*s = (struct tier_suspect){ random, s->random == random || s == &r->manifest ? s->failures + 1 : 1 };
	uint64_t most_us = s->failures <= TIER_LOST_AFTER ? (uint64_t)s->failures * BACKOFF_MIN_US : BACKOFF_MAX_US;

	r->backoff_us = r->backoff_us < most_us ? r->backoff_us : most_us;
	r->verify_backoff_us = r->verify_backoff_us < most_us ? r->verify_backoff_us : most_us;
}

void tier_job_resume(struct tier_job *job, int err)
{
	bool fails = err != OK && err != job->tolerated && job->tolerated != TIER_ANY_ERROR;

	if (job->suspect && job->replica)
		note_load_result(job, err);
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

static void await_lease(struct tier_job *job)
{
	struct tier *t = job->t;

	if (tier_owner_has_lease(t, job->asked_us)) {
		job->had_lease = true;
		job->after_lease(job);
	} else if (tier_is_barred(&t->owner) || t->owner.failed_us >= job->asked_us ||
		   (!t->owner.busy && tier_now_us(t) > job->asked_us + LEASE_WAIT_MAX_US)) {
		tier_job_end(job, E_AGAIN);
	} else {
		t->owner.wanted = true;
		if (tier_catalog_is_ready(t))
			tier_owner_tick(t);
		tier_job_sleep(job, LEASE_POLL_US, await_lease);
	}
}

void tier_job_as_owner(struct tier_job *job, tier_step *next)
{
	job->after_lease = next;
	job->asked_us = tier_now_us(job->t);
	await_lease(job);
}

/* ---- the local log ---- */

void tier_job_release_range(struct tier_job *job)
{
	if (job->has_range)
		part_range_release(job->t->env->table, &job->range);
	job->has_range = false;
}

int tier_job_read_range(struct tier_job *job, int64_t offset, int64_t limit, uint32_t max_bytes)
{
	tier_job_release_range(job);
	int err = part_read(job->t->env->table, job->replica->slot, &job->view, offset, limit, max_bytes, true,
			    &job->range);

	job->has_range = err == OK || err == E_AGAIN;
	return err;
}

static void on_warm(struct disk_op *op, int err)
{
	(void)err;			/* the read that follows tells */
	tier_job_resume((struct tier_job *)((char *)op - offsetof(struct tier_job, warm)), OK);
}

void tier_job_warm(struct tier_job *job, uint64_t position, uint64_t bytes, tier_step *next)
{
	struct disk *disk = job->t->env->disk;

	job->next = next;
	job->warm = (struct disk_op){ .what = DISK_WARM, .file = job->range.file, .off = position,
				      .len = (uint32_t)bytes, .done = on_warm };
	disk->calls->submit(disk, &job->warm);
}

/* ---- objects ---- */

struct tier_name tier_job_new_name(struct tier_job *job)
{
	return (struct tier_name){ job->proposal.sequence, rng_next(&job->t->env->rng) | 1 };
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

static void format_key(const struct tier_job *job, const struct tier_key *key, char ret[TIER_KEY_MAX])
{
	(job->in_backup ? backup_key_format : tier_key_format)(&job->t->cluster_id, key, ret);
}

void tier_job_put(struct tier_job *job, enum tier_kind kind, struct tier_name name, struct store_put body,
		  tier_step *next)
{
	must(job->had_lease && name.random != 0);	/* TIER-9; a name is never used twice */
	format_key(job, &(struct tier_key){ job->topic_id, job->partition, kind, name }, job->key);
	job->op = (struct store_op){ .action = STORE_PUT, .put = body };
	submit(job, next);
}

void tier_job_get(struct tier_job *job, struct tier_name name, uint64_t position, size_t bytes, tier_step *next)
{
	const struct tier_key key = { job->topic_id, job->partition, TIER_SEGMENT, name };

	tier_key_format(&job->t->cluster_id, &key, job->key);
	job->body.len = 0;
	job->op = (struct store_op){ .action = STORE_GET,
				     .get = { .off = position, .buf = buf_room(&job->body, bytes), .len = bytes } };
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
	(job->in_backup ? backup_key_prefix : tier_key_prefix)(&job->t->cluster_id, &job->topic_id, job->partition,
							       job->key);
	job->op = (struct store_op){ .action = STORE_LIST, .list = { .after = job->after[0] ? job->after : NULL,
								     .entries = job->page, .cap = TIER_LIST_PAGE } };
	submit(job, next);
}

void tier_job_load_manifest(struct tier_job *job, struct tier_load *load, struct tier_name name, uint32_t bytes,
			    tier_step *next)
{
	job->next = next;
	watch_load(job, &job->replica->manifest, name);
	if (tier_load_manifest(job->t->loader, load, &job->topic_id, job->partition, name, bytes) != OK)
		return;
	job->suspect = NULL;		/* the loader's memory says nothing about the store */
	tier_job_sleep(job, 0, next);
}

bool tier_job_rejects_manifest(struct tier_job *job, const struct tier_manifest *m)
{
	if (m->segments_n > 0 && m->end == job->node.end && m->start <= job->node.start &&
	    m->name.version < job->node.sequence)
		return false;
	job->replica->wants_rebuild = true;
	tier_job_end(job, E_AGAIN);
	return true;
}

static void check_own_manifest(struct tier_job *job)
{
	if (!tier_job_rejects_manifest(job, job->current.manifest))
		job->after_load(job);
}

void tier_job_load_own_manifest(struct tier_job *job, tier_step *next)
{
	job->after_load = next;
	tier_job_load_manifest(job, &job->current, tier_manifest_name(&job->node), job->node.manifest_bytes,
			       check_own_manifest);
}

static void pick_segment(struct tier_job *job)
{
	job->segment = tier_manifest_find_segment(job->other.manifest ? job->other.manifest : job->current.manifest,
						  job->wanted_offset);
	if (job->segment)
		job->after_load(job);
	else
		tier_job_fail(job, E_BAD, "the manifests do not fit the catalog", NULL);
}

void tier_job_find_segment(struct tier_job *job, int64_t offset, tier_step *next)
{
	const struct tier_entry *older = tier_manifest_find_older(job->current.manifest, offset);

	job->after_load = next;
	job->wanted_offset = offset;
	tier_load_release(&job->other);
	if (older)
		tier_job_load_manifest(job, &job->other, older->name, older->meta_bytes, pick_segment);
	else
		tier_job_sleep(job, 0, pick_segment);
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

	if (!tier_is_placeholder(last) &&
	    (suspect->random != last->name.random || suspect->failures < TIER_LOST_AFTER)) {
		if (suspect->random == last->name.random && suspect->failures > 0)
			job->replica->suspect_offset = last->end - 1;	/* it may be healed in time */
		watch_load(job, suspect, last->name);
		tier_job_load_footer(job, last, next);
		return;
	}
	tier_job_log(job, 3, "the newest object in the store is damaged or missing: the partition goes on after it",
		     " first_offset=", last->start, "`moldau health` says what to do.");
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

static void delete_next(struct tier_job *job, struct tier_delete *d, bool is_first)
{
	if (job->doomed_n == 0 || job->err != OK || job->cancelled ||
	    (!is_first && !tier_owner_has_lease(job->t, UINT64_MAX)))
		return;
	must(job->had_lease && job->t->owner.standing == TIER_OWNER);	/* TIER-9 */
	format_key(job, &job->doomed[--job->doomed_n], d->key);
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
	delete_next(job, (struct tier_delete *)op, false);
	if (job->deleting == 0)
		tier_job_resume(job, job->err);
}

static void continue_deleting(struct tier_job *job);

static void start_deletes(struct tier_job *job)
{
	job->next = continue_deleting;
	job->err = OK;
	job->tolerated = job->ignores_failed_deletes ? TIER_ANY_ERROR : OK;
	for (int i = 0; i < TIER_DELETES_AT_ONCE; i++)
		delete_next(job, &job->deletes[i], true);
}

/* Many deletes outlast a lease. */
static void continue_deleting(struct tier_job *job)
{
	if (job->err != OK) {
		report_failure(job, job->err, COUNT_TIER_DELETE_ERRORS, "objects could not be removed from the store");
		sweep_soon(job);
	}
	if (job->err == OK && job->doomed_n > 0)
		tier_job_as_owner(job, start_deletes);
	else
		job->after_deletes(job);
}

void tier_job_delete(struct tier_job *job, tier_step *next)
{
	job->after_deletes = next;
	job->err = OK;
	continue_deleting(job);
}

void tier_job_delete_or_leave(struct tier_job *job)
{
	job->ignores_failed_deletes = true;
	tier_job_delete(job, tier_job_done);
}
