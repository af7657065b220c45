/* rules.c - see rules.h. */
#include "group/health/rules.h"

#include "base/assert.h"
#include "base/minmax.h"

#define SILENCE_MIN_MS 10000		/* with a short window, the pause between two heartbeats is still no silence */

int64_t lag_grace_ms(int64_t window_ms)
{
	return min(window_ms * 3 / 20, LAG_GRACE_MAX_MS);
}

static bool is_past_limit(const struct lag_facts *f)
{
	return f->limit_ms > 0 && f->waited_ms >= f->limit_ms;
}

static bool is_blocked(const struct lag_facts *f)
{
	if (is_past_limit(f))
		return true;
	return f->waited_ms >= (f->transaction_limit_ms > 0 ? f->transaction_limit_ms : f->window_ms / 2);
}

static bool is_gone(const struct lag_facts *f)
{
	return f->is_gone;
}

static bool is_silent(const struct lag_facts *f)
{
	return f->silent_ms >= max(lag_grace_ms(f->window_ms), SILENCE_MIN_MS);
}

static bool is_unassigned(const struct lag_facts *f)
{
	return f->unassigned_ms >= lag_grace_ms(f->window_ms);
}

static bool is_going_back(const struct lag_facts *f)
{
	return f->is_going_back;
}

static bool starts_over(const struct lag_facts *f)
{
	return f->starts_over;
}

static bool is_idle(const struct lag_facts *f)
{
	return f->idle_ms >= f->window_ms;
}

static bool is_passed_over(const struct lag_facts *f)
{
	return f->passed_over_ms >= f->window_ms;
}

static bool has_stopped(const struct lag_facts *f)
{
	return f->has_stopped;
}

static bool is_commit_overdue(const struct lag_facts *f)
{
	return f->is_commit_overdue;
}

static bool is_losing_ground(const struct lag_facts *f)
{
	return f->is_losing_ground;
}

static const struct {
	unsigned waits;			/* enum lag_wait: those to which the rule applies */
	enum problem_code problem;
	bool (*holds)(const struct lag_facts *f);
} rules[LAG_RULES] = {
	/* A producer that has abandoned its transaction stops every consumer with read_committed. */
	[RULE_BLOCKED] = { WAIT_TRANSACTION, PROBLEM_GROUP_BLOCKED, is_blocked },
	/* By its offsets alone, a group whose consumer has died looks like a job that has ended. */
	[RULE_GONE] = { WAIT_STANDING, PROBLEM_GROUP_STALLED, is_gone },
	/* A dead member keeps its partitions until its session ends, which may take half an hour. */
	[RULE_SILENT] = { WAIT_STANDING, PROBLEM_GROUP_STALLED, is_silent },
	/* Some clients never notice new partitions. */
	[RULE_UNASSIGNED] = { WAIT_STANDING, PROBLEM_GROUP_STALLED, is_unassigned },
	/* A consumer that fails on a record looks busy, because it fetches all the time. */
	[RULE_GOING_BACK] = { WAIT_STANDING, PROBLEM_GROUP_STALLED, is_going_back },
	/* A consumer that begins at the same offset after each restart looks well, because its commits move. */
	[RULE_STARTS_OVER] = { WAIT_STANDING | WAIT_MOVING, PROBLEM_GROUP_STALLED, starts_over },
	/* A consumer that hangs or has paused a partition goes on sending heartbeats. */
	[RULE_IDLE] = { WAIT_STANDING, PROBLEM_GROUP_STALLED, is_idle },
	/* A consumer that has given up on one partition looks well, because it commits in the others. */
	[RULE_PASSED_OVER] = { WAIT_STANDING, PROBLEM_GROUP_STALLED, is_passed_over },
	/* A job without members dies without a trace, and a service may be stopped in order and forgotten. */
	[RULE_STOPPED] = { WAIT_STANDING, PROBLEM_GROUP_STALLED, has_stopped },
	/* A consumer whose commits fail looks well, until a restart makes it read everything again. */
	[RULE_COMMIT_OVERDUE] = { WAIT_STANDING, PROBLEM_GROUP_STALLED, is_commit_overdue },
	/* A group that is too slow commits all the time, until retention overtakes it. */
	[RULE_FALLING_BEHIND] = { WAIT_STANDING | WAIT_MOVING, PROBLEM_GROUP_FALLING_BEHIND, is_losing_ground },
	/* Only its owner knows that a job should have run again, or that a steady delay is too long. */
	[RULE_STANDS_PAST_LIMIT] = { WAIT_STANDING, PROBLEM_GROUP_STALLED, is_past_limit },
	[RULE_MOVES_PAST_LIMIT] = { WAIT_MOVING, PROBLEM_GROUP_FALLING_BEHIND, is_past_limit },
};

enum lag_rule lag_decide(const struct lag_facts *f)
{
	must(f->window_ms > 0 && f->limit_ms >= LAG_UNLIMITED);
	/*
	 * Within a group's own limit, no rule applies. Its owner can thus allow what looks like a fault, such as a job
	 * that ends without leaving the group, or a consumer that seeks back to delay records.
	 */
	if (f->limit_ms != LAG_NO_LIMIT && !is_past_limit(f))
		return RULE_NONE;
	for (enum lag_rule rule = RULE_NONE + 1; rule < LAG_RULES; rule++)
		if ((rules[rule].waits & f->wait) && rules[rule].holds(f))
			return rule;
	must(f->wait == WAIT_NOTHING || !is_past_limit(f));	/* RULES-2 */
	return RULE_NONE;
}

enum problem_code lag_rule_problem(enum lag_rule rule)
{
	must(rule > RULE_NONE && rule < LAG_RULES);
	return rules[rule].problem;
}
