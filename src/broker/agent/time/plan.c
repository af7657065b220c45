/* plan.c - see plan.h. */
#include "broker/agent/time/plan.h"

#include "base/assert.h"
#include "base/mutant.h"

#define INHERIT_MS 60000		/* for the other brokers to start and announce their lag */

/* Brokers count too, since a quorum may have a single node, or all of its nodes on one host. */
static bool has_majority(const struct time_plan *p, const struct time_facts *f)
{
	int32_t in_favour = f->vote.agreeing + f->brokers_for + !p->opposes_vote;
	int32_t against = f->vote.heard - f->vote.agreeing + f->brokers_against + p->opposes_vote;

	return clock_vote_has_majority(&f->vote) && in_favour > against;
}

/* Other brokers may not have objected yet. They are not waited for if three clocks agree, or all there are. */
static bool may_step(const struct time_plan *p, const struct time_facts *f)
{
	if (!p->time.is_set || p->is_guessed || !f->has_vote ||
	    f->now.mono_ms - p->candidate.since_ms >= CLOCKS_SETTLE_MS)
		return true;
	return !p->opposes_vote && (f->vote.agreeing > 1 || f->brokers_for + f->brokers_against == 0);
}

/* Processes on one host vote alike and a stopped broker cannot object, so a majority is too little for deleting. */
static bool is_unopposed(const struct time_plan *p, const struct time_facts *f)
{
	return !p->opposes_vote && f->brokers_against == 0 && f->brokers_down <= f->brokers_for;
}

/*
 * CLOCK-3. What is stamped during a wrong step back would look old afterwards, and what is stamped too late only stays
 * longer. So the time goes on from the expiry time, as during a dispute.
 */
static bool waits_after_step_back(struct time_plan *p, const struct time_facts *f, int64_t steady_ms)
{
	int64_t step_ms = p->has_expiry ? p->expiry_offset_ms - p->candidate.offset_ms : 0;
	int64_t lasted_ms = f->now.mono_ms - p->candidate.since_ms;

	lasted_ms = steady_ms > lasted_ms ? steady_ms : lasted_ms;
	if (step_ms <= TIME_LARGE_STEP_MS || lasted_ms >= step_ms || lasted_ms >= f->wait_ms)
		return false;
	p->status = TIME_WENT_BACK;
	p->step_back_ms = step_ms;
	p->is_disputed = true;
	timeline_follow(&p->time, p->expiry_offset_ms, 0, f->now.mono_ms);
	return true;
}

/* Without a stored time a broker cannot see a step at its start. One that is down may come back and announce it. */
static bool awaits_other_brokers(struct time_plan *p, const struct time_facts *f)
{
	if (f->brokers_down > 0)
		p->brokers_down_ms = f->now.mono_ms;
	if (p->brokers_down_ms == 0 || f->brokers_lag_ms > 0)
		return false;
	return f->now.mono_ms - p->brokers_down_ms < CLOCKS_SETTLE_MS && f->now.mono_ms - p->time.since_ms < INHERIT_MS;
}

static void follow_with_expiry(struct time_plan *p, const struct time_facts *f)
{
	if (!p->has_expiry && awaits_other_brokers(p, f))
		return;
	if (!p->has_expiry) {
		p->has_expiry = true;
		p->expiry_offset_ms = p->time.offset_ms;
		p->inherits_until_ms = f->now.mono_ms + INHERIT_MS;
	}
	if (f->now.mono_ms < p->inherits_until_ms && f->brokers_lag_ms > 0) {
		p->inherits_until_ms = 0;
		if (p->time.offset_ms - f->brokers_lag_ms < p->expiry_offset_ms)
			p->expiry_offset_ms = p->time.offset_ms - f->brokers_lag_ms;
	}
	int64_t step_ms = time_plan_lag_ms(p), wait_ms = step_ms < f->wait_ms ? step_ms : f->wait_ms;

	if (mutant(EXPIRY_FOLLOWS_STEPS) || mutant(OWN_CLOCK_COUNTS))
		wait_ms = 0;
	if (!is_unopposed(p, f))
		p->opposed_ms = f->now.mono_ms;
	int64_t since_ms = p->opposed_ms != 0 && p->opposed_ms > p->time.since_ms ? p->opposed_ms : p->time.since_ms;

	p->wait_left_ms = wait_ms - (f->now.mono_ms - since_ms);
	p->status = p->wait_left_ms > 0 ? TIME_STEPPED : TIME_CONFIRMED;
	if (p->status == TIME_CONFIRMED)
		p->expiry_offset_ms = p->time.offset_ms;
}

/* For a broker that starts during a dispute. What it stamps too early would expire early, so it errs the other way. */
static int64_t guess_offset_ms(const struct time_plan *p, int64_t own_ms, int64_t voted_ms)
{
	int64_t earlier_ms = own_ms < voted_ms ? own_ms : voted_ms, later_ms = own_ms < voted_ms ? voted_ms : own_ms;

	if (!p->has_expiry)
		return later_ms;
	if (p->expiry_offset_ms - earlier_ms <= TIME_LARGE_STEP_MS)
		return earlier_ms;
	return later_ms > p->expiry_offset_ms ? later_ms : p->expiry_offset_ms;
}

void time_plan_step(struct time_plan *p, const struct time_facts *f)
{
	int64_t own_ms = clock_offset_ms(f->now);
	bool has_vote = f->has_vote && !mutant(OWN_CLOCK_COUNTS);
	int64_t offset_ms = has_vote ? f->vote.offset_ms : own_ms, steady_ms = has_vote ? f->vote.steady_ms : 0;

	p->status = TIME_UNCONFIRMED;
	if (!f->has_news)
		return;
	p->opposes_vote = has_vote && clock_vote_has_majority(&f->vote) && !clocks_agree(own_ms, offset_ms);
	if (has_vote && !has_majority(p, f)) {
		p->status = TIME_DISPUTED;
		p->is_disputed = true;
		p->opposed_ms = f->now.mono_ms;
		p->candidate.is_set = false;
		p->is_guessed |= !p->time.is_set;
		/* The brokers outvote the quorum. That is good enough for later timestamps (CLOCK-3). */
		bool is_behind = p->has_expiry && p->expiry_offset_ms - own_ms > TIME_LARGE_STEP_MS;

		if (p->opposes_vote && f->brokers_against > 0)
			timeline_follow(&p->time, is_behind ? p->expiry_offset_ms : own_ms, 0, f->now.mono_ms);
		else if (p->is_guessed)
			timeline_follow(&p->time, guess_offset_ms(p, own_ms, offset_ms), 0, f->now.mono_ms);
		return;
	}
	timeline_follow(&p->candidate, offset_ms, 0, f->now.mono_ms);
	if (waits_after_step_back(p, f, steady_ms))
		return;
	if (!(p->time.is_set && clocks_agree(p->time.offset_ms, offset_ms)) && !may_step(p, f))
		return;
	timeline_follow(&p->time, offset_ms, steady_ms, f->now.mono_ms);
	follow_with_expiry(p, f);
	p->is_disputed = p->is_guessed = false;
	must(!p->has_expiry || p->expiry_offset_ms <= p->time.offset_ms);
}

int64_t time_plan_lag_ms(const struct time_plan *p)
{
	int64_t lag_ms = p->has_expiry && p->time.is_set ? p->time.offset_ms - p->expiry_offset_ms : 0;

	return lag_ms > TIME_LARGE_STEP_MS ? lag_ms : 0;
}
