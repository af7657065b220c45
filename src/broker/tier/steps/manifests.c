/* manifests.c - see manifests.h. */
#include "broker/tier/steps/manifests.h"

#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/text.h"
#include "broker/tier/partition.h"

#define SETTINGS_BYTES_MAX 8192

struct watch_frame {			/* of a load whose result a suspect learns */
	struct tier_frame frame;
	struct tier_suspect *suspect;
	uint64_t random;		/* of the object's name */
	struct tier_manifest *ret;	/* of a download */
};

struct own_frame {
	struct tier_frame frame;
	struct tier_load *load;
};

struct find_frame {
	struct tier_frame frame;
	struct tier_manifests *manifests;
	int64_t offset;
};

struct put_frame {
	struct tier_frame frame;
	struct tier_manifest *manifest;
};

void tier_manifests_release(struct tier_manifests *m)
{
	tier_load_release(&m->current);
	tier_load_release(&m->older);
}

struct tier_entry tier_last_segment(const struct meta_tier *node)
{
	const struct meta_tier_segment *s = &node->last;

	return (struct tier_entry){ .name = { s->sequence, s->random }, .start = s->start, .end = node->end,
				    .bytes = s->bytes, .meta_bytes = s->footer_bytes, .footer_crc = s->footer_crc };
}

int64_t tier_entry_timestamp(const struct tier_entry *entry)
{
	return entry->max_timestamp >= 0 ? entry->max_timestamp : entry->uploaded_ms;
}

/* ---- suspects ---- */

static struct watch_frame *watch(struct tier_job *job, struct tier_suspect *suspect, struct tier_name name,
				 tier_step *next)
{
	struct watch_frame *f = tier_job_enter(job, sizeof *f, NULL, next);

	f->suspect = suspect;
	f->random = name.random;
	job->next = tier_job_return;
	return f;
}

static void limit_backoff(struct tier_runner *runner, uint64_t most_us)
{
	if (runner->backoff_us > most_us)
		runner->backoff_us = most_us;
}

/* The attempts that prove a loss do not wait for the backoff of an outage that has ended. */
static void note_result(const struct tier_job *job, int err)
{
	const struct watch_frame *f = (struct watch_frame *)job->frame;
	const struct meta_tier *now = meta_tier(job->t->catalog, &job->topic_id, job->partition);
	struct tier_partition *p = tier_partition_of(job);
	struct tier_suspect *s = f->suspect;
	bool is_manifest = s == &p->store.manifest;

	if (err == OK && s->random == f->random)
		s->failures = 0;
	if (!tier_is_bad_object(err) || (is_manifest && (!now || now->manifest_random != job->node.manifest_random)))
		return;
	/* Jobs may fail in turn at different manifests, and any of those takes a rebuild. */
	s->failures = s->random == f->random || is_manifest ? s->failures + 1 : 1;
	s->random = f->random;
	if (s->failures <= TIER_LOST_AFTER) {
		limit_backoff(&p->work, (uint64_t)s->failures * TIER_BACKOFF_MIN_US);
		limit_backoff(&p->reader, (uint64_t)s->failures * TIER_BACKOFF_MIN_US);
	}
}

static void end_watch(struct tier_job *job, int err)
{
	if (job->replica)
		note_result(job, err);
	tier_job_resume(job, err);
}

static void on_watched_load(struct tier_load *load, int err)
{
	end_watch(load->user, err);
}

static void on_load(struct tier_load *load, int err)
{
	tier_job_resume(load->user, err);
}

/* ---- manifests ---- */

static void on_download(struct store_op *op, int err)
{
	struct tier_job *job = op->user;
	const struct watch_frame *f = (struct watch_frame *)job->frame;

	if (err == OK && f->ret) {
		tier_manifest_release(f->ret);
		err = tier_manifest_decode(op->get.buf, op->get.ret_len, f->ret);
		if (err == OK && f->ret->name.random != f->random)
			err = E_BAD;
	}
	end_watch(job, err);
}

/* Without ret, only so many bytes of it. */
void tier_job_download_manifest(struct tier_job *job, struct tier_manifest *ret, struct tier_name name, uint32_t bytes,
				tier_step *next)
{
	const struct tier_key key = tier_job_key(job, TIER_MANIFEST, name);

	watch(job, &tier_partition_of(job)->store.manifest, name, next)->ret = ret;
	tier_key_format(&job->t->cluster_id, &key, job->key);
	job->body.len = 0;
	bytes = bytes > 0 && bytes < TIER_MANIFEST_BYTES_MAX ? bytes : TIER_MANIFEST_BYTES_MAX;
	job->op = (struct store_op){ .action = ret ? STORE_GET_WHOLE : STORE_GET,
				     .get = { .buf = buf_room(&job->body, bytes), .len = bytes } };
	tier_job_submit(job, on_download, tier_job_return);
}

void tier_job_probe_manifest(struct tier_job *job, tier_step *next)
{
	tier_job_download_manifest(job, NULL, tier_manifest_name(&job->node), 1, next);
}

void tier_job_load_manifest(struct tier_job *job, struct tier_load *load, struct tier_name name, uint32_t bytes,
			    tier_step *next)
{
	load->done = job->in_backup ? on_load : on_watched_load;
	load->user = job;
	job->next = next;
	if (tier_load_manifest(job->t->loader, load, &job->topic_id, job->partition, name, bytes) == OK)
		tier_job_sleep(job, 0, next);	/* the loader's memory says nothing about the store */
	else if (!job->in_backup)
		watch(job, &tier_partition_of(job)->store.manifest, name, next);
}

bool tier_job_rejects_manifest(struct tier_job *job, const struct tier_manifest *m)
{
	if (m->segments_n > 0 && m->end == job->node.end && m->start <= job->node.start &&
	    m->name.version < job->node.sequence)
		return false;
	tier_partition_of(job)->store.wants_rebuild = true;
	tier_job_end(job, E_AGAIN);
	return true;
}

static void check_own_manifest(struct tier_job *job)
{
	const struct own_frame *f = (struct own_frame *)job->frame;

	if (!tier_job_rejects_manifest(job, f->load->manifest))
		tier_job_return(job);
}

void tier_job_load_own_manifest(struct tier_job *job, struct tier_load *load, tier_step *next)
{
	struct own_frame *f = tier_job_enter(job, sizeof *f, NULL, next);

	f->load = load;
	tier_job_load_manifest(job, load, tier_manifest_name(&job->node), job->node.manifest_bytes, check_own_manifest);
}

static void pick_segment(struct tier_job *job)
{
	const struct find_frame *f = (struct find_frame *)job->frame;
	struct tier_manifests *m = f->manifests;

	m->segment = tier_manifest_find_segment(m->older.manifest ? m->older.manifest : m->current.manifest, f->offset);
	if (m->segment)
		tier_job_return(job);
	else
		tier_job_fail(job, E_BAD, "the manifests do not match the catalog", NULL);
}

void tier_job_find_segment(struct tier_job *job, struct tier_manifests *m, int64_t offset, tier_step *next)
{
	const struct tier_entry *older = tier_manifest_find_older(m->current.manifest, offset);
	struct find_frame *f = tier_job_enter(job, sizeof *f, NULL, next);

	f->manifests = m;
	f->offset = offset;
	tier_load_release(&m->older);
	if (older)
		tier_job_load_manifest(job, &m->older, older->name, older->meta_bytes, pick_segment);
	else
		tier_job_sleep(job, 0, pick_segment);
}

/* ---- footers ---- */

void tier_job_load_footer(struct tier_job *job, struct tier_load *load, const struct tier_entry *segment,
			  tier_step *next)
{
	load->done = on_load;
	load->user = job;
	job->next = next;
	if (tier_load_footer(job->t->loader, load, &job->topic_id, job->partition, segment) == OK)
		tier_job_sleep(job, 0, next);
}

/* Without this way out, one lost object would fill the disks and keep new replicas from starting. */
void tier_job_load_last_footer(struct tier_job *job, struct tier_load *load, const struct tier_entry *last,
			       tier_step *next)
{
	struct tier_partition *p = tier_partition_of(job);
	struct tier_suspect *suspect = &p->store.last_footer;
	uint32_t failures = suspect->random == last->name.random ? suspect->failures : 0;

	if (tier_is_placeholder(last) || failures >= TIER_LOST_AFTER) {
		tier_job_log(job, LOG_ERROR,
			     "the newest object in the bucket is damaged or missing: the partition continues after it",
			     " first_offset=", last->start, "`moldau health` says what to do.");
		tier_job_sleep(job, 0, next);
		return;
	}
	if (failures > 0)
		tier_suspect_offset(p, last->end - 1);	/* it may be healed in time */
	watch(job, suspect, last->name, next);
	load->done = on_watched_load;
	load->user = job;
	if (tier_load_footer(job->t->loader, load, &job->topic_id, job->partition, last) == OK) {
		note_result(job, OK);
		tier_job_return_soon(job);
	}
}

/* ---- the next manifest ---- */

static void describe_topic(const struct tier_job *job, struct tier_manifest *m)
{
	const struct meta_conf *conf = meta_conf(job->t->catalog, "topics", str_of(job->topic));
	char settings[SETTINGS_BYTES_MAX];
	struct text t = text_open(settings, sizeof settings);

	for (size_t i = 0; conf && i < conf->kv_n; i++) {
		if (t.len + strlen(conf->kv[i * 2]) + strlen(conf->kv[i * 2 + 1]) + 2 >= sizeof settings)
			continue;
		text_printf(&t, "%s=%s\n", conf->kv[i * 2], conf->kv[i * 2 + 1]);
	}
	tier_manifest_describe(m, str_of(job->topic), (struct str){ t.p, (int32_t)t.len });
}

static void put_manifest(struct tier_job *job)
{
	struct tier_manifest *m = ((struct put_frame *)job->frame)->manifest;
	struct buf *body = &job->body;

	describe_topic(job, m);
	body->len = 0;
	int err = tier_manifest_encode(m, tier_job_new_name(job), body);

	if (err) {
		tier_job_fail(job, err, "the partition has too many segments for a manifest", "Raise segment.bytes.");
		return;
	}
	const struct store_put put = { .memory = body->p, .memory_len = body->len, .has_crc = true,
				       .crc = crc32c(0, body->p, body->len) };

	tier_job_put(job, TIER_MANIFEST, m->name, put, tier_job_return);
}

void tier_job_put_manifest(struct tier_job *job, struct tier_manifest *m, tier_step *next)
{
	struct put_frame *f = tier_job_enter(job, sizeof *f, NULL, next);

	f->manifest = m;
	tier_job_as_owner(job, put_manifest);
}

static int64_t max_timestamp(const struct tier_entry *v, uint32_t n, int64_t max)
{
	for (uint32_t i = 0; i < n; i++)
		if (tier_entry_timestamp(&v[i]) > max)
			max = tier_entry_timestamp(&v[i]);
	return max;
}

void tier_job_propose_manifest(struct tier_job *job, const struct tier_manifest *m, const struct tier_entry *first)
{
	struct meta_tier *p = &job->proposal;
	const struct tier_entry *last = &m->segments[m->segments_n - 1];

	if (p->sequence <= m->name.version)
		p->sequence = m->name.version + 1;
	p->start = max(p->start, m->start);
	p->end = m->end;
	p->bytes = tier_manifest_bytes(m);
	p->max_timestamp = max_timestamp(m->segments, m->segments_n, max_timestamp(m->older, m->older_n, -1));
	p->manifest_sequence = m->name.version;
	p->manifest_random = m->name.random;
	p->manifest_bytes = m->stored_bytes;
	p->last = (struct meta_tier_segment){ .sequence = last->name.version,
					      .random = last->name.random,
					      .start = last->start,
					      .bytes = last->bytes,
					      .footer_bytes = last->meta_bytes,
					      .footer_crc = last->footer_crc };
	/* An oldest segment that seems to be deleted already makes an expiry look at it. */
	p->first_end = first ? first->end : p->start;
	p->first_timestamp = first ? tier_entry_timestamp(first) : -1;
	p->first_bytes = first ? first->bytes : 0;
}
