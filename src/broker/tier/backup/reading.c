/* reading.c - a job's use of a cursor. See backup.h. */
#include "broker/tier/backup/backup.h"

static void on_cursor_done(struct backup_cursor *cursor, int err)
{
	struct tier_job *job = cursor->user;

	job->reason = err == OK ? NULL : cursor->message;
	tier_job_resume(job, err);
}

void backup_bind_cursor(struct tier_job *job, struct backup_cursor *cursor)
{
	*cursor = (struct backup_cursor){ .store = job->t->env->store, .backup_id = job->t->cluster_id,
					  .topic_id = job->topic_id, .partition = job->partition,
					  .done = on_cursor_done, .user = job };
}

static struct tier_job *prepare_wait(const struct backup_cursor *cursor, int tolerated)
{
	struct tier_job *job = cursor->user;

	job->next = tier_job_continue;
	job->tolerated = tolerated;
	return job;
}

void backup_await_listing(struct backup_cursor *cursor)
{
	struct tier_job *job = prepare_wait(cursor, OK);

	backup_cursor_list(cursor);
	tier_job_wait(job);
}

int backup_await_listed_object(struct backup_cursor *cursor, struct tier_name name)
{
	struct tier_job *job = prepare_wait(cursor, TIER_ANY_ERROR);

	backup_cursor_get(cursor, name);
	return tier_job_wait(job);
}

int backup_await_object(struct backup_cursor *cursor, const struct backup_object *object)
{
	struct tier_job *job = prepare_wait(cursor, TIER_ANY_ERROR);

	backup_cursor_get_object(cursor, object);
	return tier_job_wait(job);
}

int backup_await_open(struct backup_cursor *cursor)
{
	struct tier_job *job = prepare_wait(cursor, TIER_ANY_ERROR);

	backup_cursor_open(cursor);
	return tier_job_wait(job);
}
