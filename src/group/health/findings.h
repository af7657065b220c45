/*
 * findings.h - what is wrong with a group, in numbers for `moldau health` and in sentences for DescribeGroupHealth.
 *
 * Both are made from the last round (watch.h) and the offsets as they are now, so a commit ends a finding at once.
 * A topic has at most one finding of each kind, about its worst partition.
 */
#ifndef GROUP_HEALTH_FINDINGS_H
#define GROUP_HEALTH_FINDINGS_H

#include "base/problem.h"
#include "group/health/rebalances.h"
#include "group/health/watch.h"
#include "wire/health_gen.h"

struct group;
struct position;

typedef struct describe_group_health_response_group group_health_report;

enum group_finding {
	FINDING_STUCK,
	FINDING_BLOCKED,
	FINDING_FALLING_BEHIND,
	FINDING_NEAR_RETENTION,
	FINDING_REBALANCING,
	FINDING_NOT_READY,
	GROUP_FINDINGS
};

/* Why a streams group's members have had no tasks for a tenth of the window; else null. */
struct str group_obstacle(const struct group *g, const struct lag_watch *watch);

/* Whether the group's members keep dropping out, in a way that does harm. */
struct rebalance_churn group_churn(const struct group *g, const struct lag_watch *watch);
/* Whether `moldau health` lists something about the partition. */
bool position_has_warning(const struct position *position, const struct lag_verdict *verdict);

/* Calls on_problem for each of the group's warnings. Its detail names no topic and no client. */
void shard_group_problems(struct shard *s, const struct lag_watch *watch, struct str group,
			  void (*on_problem)(void *ctx, const struct problem *problem), void *ctx);

struct report_access {
	bool (*shows_topic)(void *ctx, struct str name);
	bool (*shows_transaction)(void *ctx, struct str transactional_id);
	void *ctx;
};

/* Fills in all but group_id and watched_ms, with views into the state and the arena. E_LIMIT: the arena is full. */
int shard_group_health(struct shard *s, const struct lag_watch *watch, bool with_details,
		       const struct report_access *access, struct arena *arena, group_health_report *report) MUST_CHECK;

#endif
