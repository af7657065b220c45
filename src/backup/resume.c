/* resume.c - whether a run goes on with what an earlier one has begun, or asks for something else. See steps.h. */
#include <stdio.h>

#include "backup/steps.h"
#include "base/minmax.h"

#define HINT_TOPIC "Repeat that restore with its original options to finish it, or delete the topic to cancel it."
#define HINT_CLUSTER "Repeat that restore with its original options to finish it. A different restore point needs a " \
		     "new cluster."
#define HINT_FINISHED "A different restore point needs a new cluster. To restore one topic under a new name, use " \
		      "--topic with --as."

struct earlier_run {
	struct tier_name point;		/* zero: it has recorded none */
	struct str time_option;		/* empty: release 0.5.0 has begun it */
	int64_t until_ms;
	const char *hint;
};

static bool is_same_option(const struct backup_restore *r, const struct earlier_run *earlier)
{
	if (earlier->time_option.len <= 0)
		return r->source.at_ms <= 0 && r->source.until_ms <= 0 && earlier->until_ms <= 0;
	return str_eq(earlier->time_option, restore_time_option(r));
}

static bool follow(struct backup_restore *r, const struct earlier_run *earlier)
{
	struct backup_source *s = &r->source;
	int64_t until_ms = s->until_ms > 0 ? s->until_ms : -1;

	/* "1h" is a later time in every run. With the offsets of a later point, consumers would skip records. */
	if (is_same_option(r, earlier)) {
		r->pinned = earlier->point;
		s->until_ms = earlier->until_ms;
		return true;
	}
	/* The port's next call may overwrite the response that has this text. */
	char option[80];

	(void)snprintf(option, sizeof option, "%.*s", max(earlier->time_option.len, 0),
		       earlier->time_option.p);
	if (!backup_load_snapshot(s, (struct tier_name){ 0, 0 }))
		return false;
	r->pinned = earlier->point;
	if (tier_name_eq(s->name, earlier->point) && until_ms == earlier->until_ms)
		return true;
	/* Going on would report the point that is asked for now, and leave the records of the other one. */
	return backup_fail(s, earlier->hint,
			   "an earlier restore asked for a different time%s%s; its restore point is --at %lld",
			   option[0] ? ", with " : "", option, (long long)backup_name_time_ms(earlier->point));
}

struct str restore_time_option(const struct backup_restore *r)
{
	return str_of(r->time_option ? r->time_option : "no --at");
}

bool restore_resume_cluster(struct backup_restore *r, const struct describe_backup_response *state)
{
	const struct earlier_run earlier = {
		.point = { (uint64_t)state->snapshot_sequence, (uint64_t)state->snapshot_random },
		.time_option = state->time_option,
		.until_ms = -1,
		.hint = state->is_restoring ? HINT_CLUSTER : HINT_FINISHED,
	};

	if (!state->is_pinned)
		return true;
	/* A finished restore is run again to add the users, and the cluster has made newer points since. */
	if (!state->is_restoring && r->source.at_ms <= 0)
		return true;
	return follow(r, &earlier);
}

static const struct describe_backup_response_download *find_download(const struct backup_restore *r,
								     const struct describe_backup_response *state)
{
	for (int32_t i = 0; i < state->downloads_n; i++)
		if (str_is(state->downloads[i].topic, r->new_name ? r->new_name : r->topic))
			return &state->downloads[i];
	return NULL;
}

bool restore_resume_topic(struct backup_restore *r)
{
	struct describe_backup_response state;

	if (!restore_describe(&r->source, true, &state))
		return false;
	const struct describe_backup_response_download *d = find_download(r, &state);

	if (!d || d->point_random == 0)
		return true;
	return follow(r, &(struct earlier_run){ .point = { (uint64_t)d->point_sequence, (uint64_t)d->point_random },
						.time_option = d->time_option,
						.until_ms = d->until_ms,
						.hint = HINT_TOPIC });
}
