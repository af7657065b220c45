/*
 * plan.h - which time a broker takes for timestamps, and which for expiry (docs/internals/clocks.md). Pure.
 *
 *   CLOCK-1  The expiry time goes on with the monotonic clock. It moves forward faster only to a time that a majority
 *            supports, and by more than TIME_LARGE_STEP_MS only after that time has been steady and
 *            unopposed for a while.
 *   CLOCK-2  The broker's time follows a majority, and otherwise goes on with the monotonic clock.
 *   CLOCK-3  It goes back below the expiry time by more than TIME_LARGE_STEP_MS only after that time has been steady
 *            for a while. Until then nothing expires by age.
 */
#ifndef BROKER_AGENT_TIME_PLAN_H
#define BROKER_AGENT_TIME_PLAN_H

#include "base/clocks.h"

#define TIME_LARGE_STEP_MS 600000	/* more than a reboot takes */

struct time_facts {
	struct clock_reading now;
	bool has_news;			/* the quorum has lately responded; otherwise the next two do not count */
	bool has_vote;			/* false: it is of an earlier release, and only this host's clock can count */
	struct clock_vote vote;
	int32_t brokers_for, brokers_against;	/* other running ones, by whether their clocks agree with the vote */
	int32_t brokers_down;
	int64_t brokers_lag_ms;		/* the largest expiry lag that one of them has announced */
	int64_t wait_ms;		/* clock.step.wait.ms */
};

enum time_status {
	TIME_UNCONFIRMED,		/* the quorum is away, or a step has yet to last */
	TIME_CONFIRMED,
	TIME_DISPUTED,			/* no time has a majority */
	TIME_STEPPED,			/* expiry waits */
	TIME_WENT_BACK,			/* timestamps and expiry wait */
};

struct time_plan {
	enum time_status status;
	bool opposes_vote;		/* this host's clock */
	bool is_disputed;		/* and has not been confirmed since: nothing expires by age */
	bool is_guessed;		/* `time`: it has been disputed since the start */
	struct timeline time, candidate;	/* candidate: the one that a majority supports now */
	bool has_expiry;
	int64_t expiry_offset_ms;
	int64_t inherits_until_ms;	/* monotonic: a broker without a stored time takes over the others' lag */
	int64_t brokers_down_ms;	/* monotonic, without an expiry time: when one was last down; 0: never */
	int64_t wait_left_ms;		/* with TIME_STEPPED */
	int64_t opposed_ms;		/* monotonic: when a large step last lacked support; 0: never */
	int64_t step_back_ms;		/* with TIME_WENT_BACK */
};

void time_plan_step(struct time_plan *p, const struct time_facts *f);
/* How far the expiry time is behind the broker's time, if that is a large step; otherwise 0. */
int64_t time_plan_lag_ms(const struct time_plan *p);

#endif
