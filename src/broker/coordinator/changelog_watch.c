/* changelog_watch.c - see changelog_watch.h. */
#include "broker/coordinator/changelog_watch.h"

#include "broker/coordinator/groups.h"
#include "broker/coordinator/health/inquiry.h"
#include "broker/problems.h"
#include "group/streams/lost_state.h"
#include "meta/image_changes.h"
#include "wire/topic_name.h"

#define ROUND_US UINT64_C(2000000)
#define HOLD_MS 5000			/* more than two rounds */
#define OFFSET_FETCH_VERSION 7

struct suspicion {			/* a classic application runs, and a changelog with its name has gone */
	struct str group;
	bool has_other_owner;
	struct suspicion *next;
};

struct changelog_watch {
	struct inquiry inquiry;		/* its arena has the suspicions */
	struct suspicion *suspicions;
	uint64_t reported_us;
};

/* ---- classic groups ---- */

static void on_offsets(struct inquiry *inquiry, const struct inquiry_call *call, const void *response)
{
	const struct offset_fetch_response *offsets = response;
	struct suspicion *suspicion = call->ctx;

	(void)inquiry;
	suspicion->has_other_owner |= offsets->error_code == 0 && offsets->topics_n > 0;
}

/*
 * The application "orders" must not be told to reset itself because "orders-eu" was reset. So the topic is taken to be
 * another's if a group with a longer part of its name has offsets, which a reset leaves in place.
 */
static void suspect(struct gproc *p, struct str changelog, struct str group)
{
	struct changelog_watch *watch = p->changelog_watch;
	struct suspicion *suspicion = inquiry_allocate(&watch->inquiry, 1, sizeof *suspicion);
	char *name = inquiry_allocate(&watch->inquiry, (size_t)group.len, 1);

	*suspicion = (struct suspicion){ { memcpy(name, group.p, (size_t)group.len), group.len },
					 .next = watch->suspicions };
	watch->suspicions = suspicion;
	for (struct str longer = group; topic_next_changelog_owner(changelog, &longer);) {
		struct offset_fetch_request request = { .group_id = longer, .topics_n = -1 };
		int32_t coordinator = coordinator_leader(&p->groups, longer);

		if (coordinator >= 0)
			inquiry_send(&watch->inquiry,
				     &(struct inquiry_call){ coordinator, KAFKA_OFFSET_FETCH, OFFSET_FETCH_VERSION,
							     &request, on_offsets, suspicion });
	}
}

static void suspect_classic_owners(struct gproc *p, struct str changelog)
{
	int16_t error;

	for (struct str group = { changelog.p, 0 }; topic_next_changelog_owner(changelog, &group);) {
		struct gshard *sh = groups_shard(p, group, &error);

		if (sh && shard_runs_classic_streams(sh->s, group))
			suspect(p, changelog, group);
	}
}

static void report_suspicions(struct gproc *p)
{
	struct changelog_watch *watch = p->changelog_watch;

	if (!watch->suspicions || watch->inquiry.outstanding > 0)
		return;
	for (const struct suspicion *s = watch->suspicions; s; s = s->next)
		if (!s->has_other_owner)
			hold_problem(p->env,
				     &(struct problem){ PROBLEM_STATE_LOST, s->group, -1, NULL, LOST_STATE_SHOWN_MS });
	watch->suspicions = NULL;
	inquiry_end(&watch->inquiry);
}

struct comparison {
	struct gproc *p;
	const struct image *next;
};

static void compare_topic(void *ctx, const struct image_topic *topic)
{
	const struct comparison *c = ctx;
	struct image_topic kept;

	if (topic_is_changelog(topic->name) && !image_topic_by_id(c->next, &topic->id, &kept))
		suspect_classic_owners(c->p, topic->name);
}

void changelog_watch_compare(struct gproc *p, const struct image *next)
{
	if (p->im)
		image_visit_changed_topics(p->im, next, compare_topic, &(struct comparison){ p, next });
}

/* ---- streams groups ---- */

static void report_streams_group(void *ctx, struct str group)
{
	struct gproc *p = ctx;

	hold_problem(p->env, &(struct problem){ PROBLEM_STATE_LOST, group, -1, NULL, HOLD_MS });
}

void changelog_watch_tick(struct gproc *p)
{
	uint64_t now_us = p->env->clock->mono_us(p->env->clock);

	report_suspicions(p);
	if (now_us - p->changelog_watch->reported_us < ROUND_US)
		return;
	p->changelog_watch->reported_us = now_us;
	for (int32_t i = 0; i < p->groups.partitions; i++)
		if (p->groups.shards[i].state == G_READY)
			shard_visit_lost_state(p->groups.shards[i].s, cluster_now_ms(p->env), report_streams_group, p);
}

void changelog_watch_init(struct gproc *p)
{
	p->changelog_watch = mem_alloc(sizeof *p->changelog_watch);
	inquiry_init(&p->changelog_watch->inquiry, p, NULL);
}

void changelog_watch_free(struct gproc *p)
{
	inquiry_end(&p->changelog_watch->inquiry);
	mem_free(p->changelog_watch);
}
