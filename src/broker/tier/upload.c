/*
 * upload.c - copies the closed segment that follows the tier's end: stores the object, then the manifest, and commits
 * (TIER-1 to TIER-3).
 */
#include "broker/tier/backup/backup.h"
#include "broker/tier/object.h"
#include "part/compaction/purge.h"

static void delete_old_manifest(struct tier_job *job)
{
	const struct tier_manifest *m = &job->manifest;
	struct tier_key old = { job->topic_id, job->partition, TIER_MANIFEST, tier_manifest_name(&job->node) };

	job->replica->confirmed = true;
	job->replica->misses = 0;
	tier_loader_add_manifest(job->t->loader, m);
	tier_count(job->t, COUNT_TIER_COPY_BYTES, ((struct tier_object_job *)job)->entry.bytes);
	if (meta_tier_has_segments(&job->node) && !backup_protects_tier(job->t) &&
	    !(m->older_n > 0 && tier_name_eq(m->older[m->older_n - 1].name, old.name)))
		tier_job_doom(job, &old);
	tier_job_delete_or_leave(job);
}

static void commit_upload(struct tier_job *job)
{
	const struct tier_object_job *o = (struct tier_object_job *)job;
	struct part_table *table = job->t->env->table;
	const struct meta_tier *node = &job->node;
	const struct tier_entry first = { .end = node->first_end, .max_timestamp = node->first_timestamp,
					  .bytes = node->first_bytes };

	tier_job_propose_manifest(job, &job->manifest, meta_tier_has_segments(node) ? &first : &o->entry);
	job->proposal.last_epoch = o->last_epoch;
	/* A batch that only stands for missing offsets may have another epoch on each replica. */
	if (part_purge_offset(table, job->replica->slot) >= o->entry.end)
		job->proposal.last_epoch = -1;
	tier_job_commit(job, delete_old_manifest);
}

static void put_manifest(struct tier_job *job)
{
	const struct tier_object_job *o = (struct tier_object_job *)job;

	if (o->entry.end <= o->start) {
		job->replica->empty_until = job->upload_end;
		tier_job_done(job);
		return;
	}
	if (job->current.manifest)
		tier_manifest_copy(&job->manifest, job->current.manifest);
	else
		tier_manifest_init(&job->manifest, &job->topic_id, job->partition);
	if (tier_manifest_append(&job->manifest, &o->entry, tier_manifest_segments) != OK)
		tier_job_fail(job, E_BAD, "the manifest does not end where the catalog does", NULL);
	else
		tier_job_put_manifest(job, commit_upload);
}

static void put_object(struct tier_job *job)
{
	tier_put_object((struct tier_object_job *)job, put_manifest);
}

static void load_last_footer(struct tier_job *job)
{
	struct tier_object_job *o = (struct tier_object_job *)job;
	const struct tier_manifest *m = job->current.manifest;

	o->previous = m->segments[m->segments_n - 1];
	tier_job_load_last_footer(job, &o->previous, put_object);
}

static void load_manifest(struct tier_job *job)
{
	if (meta_tier_has_segments(&job->node))
		tier_job_load_own_manifest(job, load_last_footer);
	else
		put_object(job);
}

static void begin(struct tier_job *job)
{
	struct tier_object_job *o = (struct tier_object_job *)job;

	tier_count(job->t, COUNT_TIER_COPY_REQUESTS, 1);
	o->start = job->node.end;
	o->end = job->upload_end;
	o->max_bytes = UINT32_MAX;
	tier_job_as_owner(job, load_manifest);
}

const struct tier_job_type tier_upload_job = {
	"a segment could not be uploaded: it stays on disk, and is tried again", TIER_LANE_UPLOAD,
	COUNT_TIER_COPY_ERRORS, sizeof(struct tier_object_job), begin, tier_object_job_release,
};
