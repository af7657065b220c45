/* groups.c - notices groups that have members and lag, and have stopped committing. See watch.h. */
#include <stdio.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/conf.h"
#include "broker/agent/group_lag.h"
#include "broker/agent/health/watch.h"
#include "broker/problems.h"

#define SURVEYS_PER_STALL 5

struct group_progress {
	struct str id;			/* owned */
	uint64_t committed;		/* the sum of its offsets */
	uint64_t since_us;		/* since when that is so, with members and lag */
};

static uint64_t stall_ms(const struct role_env *env)
{
	return (uint64_t)conf_int(env->conf, "group.stall.warning.ms");
}

static int compare_ids(const void *a, const void *b)
{
	return str_cmp(((const struct group_progress *)a)->id, ((const struct group_progress *)b)->id);
}

static const struct group_progress *find_group(const struct group_progress *all, size_t n, struct str id)
{
	return n > 0 ? bsearch(&(struct group_progress){ .id = id }, all, n, sizeof *all, compare_ids) : NULL;
}

static void report_stall(struct role_env *env, const struct group_sum *group)
{
	uint32_t hold_ms = (uint32_t)(stall_ms(env) / SURVEYS_PER_STALL) + HEALTH_HOLD_MS;
	char detail[PROBLEM_DETAIL_BYTES];

	snprintf(detail, sizeof detail, "%lld", (long long)group->lag);
	hold_problem(env, &(struct problem){ .code = PROBLEM_GROUP_STALLED, .name = group->id, .number = -1,
					     .detail = detail, .hold_ms = hold_ms });
}

/* Each partition may end with a transaction's marker, which consumers do not commit. */
static void on_groups(void *ctx, const struct group_sum *groups, size_t n)
{
	struct health_watch *watch = ctx;
	struct role_env *env = watch->agent->env;
	struct group_progress *waiting = mem_alloc((n + 1) * sizeof *waiting);
	uint64_t now_us = agent_now_us(watch->agent);
	size_t waiting_n = 0;

	for (const struct group_sum *group = groups; group < array_end(groups, n); group++) {
		const struct group_progress *known = find_group(watch->groups, watch->groups_n, group->id);
		uint64_t since_us = known && known->committed == group->committed ? known->since_us : now_us;

		if (group->lag <= group->partitions)
			continue;
		waiting[waiting_n++] = (struct group_progress){
			{ mem_strdup(group->id.p, (size_t)group->id.len), group->id.len }, group->committed, since_us };
		if (now_us - since_us >= stall_ms(env) * 1000)
			report_stall(env, group);
	}
	for (size_t i = 0; i < watch->groups_n; i++) {
		const struct group_progress *still = find_group(waiting, waiting_n, watch->groups[i].id);

		if (!still || still->since_us == now_us)
			withdraw_problem(env, PROBLEM_GROUP_STALLED, watch->groups[i].id, -1);
		mem_free((void *)watch->groups[i].id.p);
	}
	mem_free(watch->groups);
	watch->groups = waiting;
	watch->groups_n = waiting_n;
	watch->surveys_groups = false;
}

void health_watch_groups(struct health_watch *watch, const struct image *image)
{
	struct role_env *env = watch->agent->env;
	uint64_t now_us = agent_now_us(watch->agent);
	bool is_first = watch->groups_due_us == 0;

	if (stall_ms(env) == 0 || watch->surveys_groups || now_us < watch->groups_due_us)
		return;
	watch->groups_due_us = now_us + stall_ms(env) * 1000 / SURVEYS_PER_STALL;
	watch->surveys_groups = !is_first;
	if (!is_first)
		group_lag_sum_active(env, image, on_groups, watch);
}
