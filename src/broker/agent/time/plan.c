/* plan.c - see plan.h, which has the states and the rules. */
#include "broker/agent/time/plan.h"

#include "base/assert.h"
#include "base/minmax.h"
#include "base/mutant.h"

#define INHERIT_MS 60000		/* for the other brokers to start and announce their lag */

/* What one tick knows of the clocks, as offsets. */
struct clocks {
	bool has_vote;
	int64_t own_ms;
	int64_t voted_ms;		/* the quorum's; without a majority its latest clock; without a vote own_ms */
	int64_t steady_ms;		/* for how long the quorum has had that time */
	bool knows_earliest;		/* false: too few are heard, or one of an earlier release does not say */
	int64_t earliest_ms;		/* of the clocks that could be the right one */
};

static bool is_near(int64_t a_ms, int64_t b_ms)
{
	return max(a_ms, b_ms) - min(a_ms, b_ms) <= TIME_LARGE_STEP_MS;
}

/* ---- what the clocks say ---- */

/*
 * A voter that a majority of the voters contradicts is wrong. A broker may not be, since a quorum may have a single
 * node, or all of its nodes on one host.
 */
static struct clocks read_clocks(const struct time_facts *f)
{
	struct clocks c = { .has_vote = f->has_vote && !mutant(OWN_CLOCK_COUNTS), .own_ms = clock_offset_ms(f->now) };

	c.voted_ms = c.has_vote ? f->vote.offset_ms : c.own_ms;
	c.steady_ms = c.has_vote ? f->vote.steady_ms : 0;
	c.earliest_ms = min(c.own_ms, c.voted_ms - f->brokers_behind_ms);
	c.knows_earliest = f->brokers_behind_ms < CLOCKS_TIME_MAX;
	if (c.has_vote && !clock_vote_has_majority(&f->vote)) {
		c.earliest_ms = min(c.earliest_ms, c.voted_ms - f->vote.spread_ms);
		c.knows_earliest &= f->vote.has_spread && 2 * f->vote.heard > f->vote.voters;
	}
	return c;
}

/* Brokers count too, for the same reason. */
static bool has_majority(const struct time_plan *p, const struct time_facts *f)
{
	int32_t in_favour = f->vote.agreeing + f->brokers_for + !p->opposes_vote;
	int32_t against = f->vote.heard - f->vote.agreeing + f->brokers_against + p->opposes_vote;

	return clock_vote_has_majority(&f->vote) && in_favour > against;
}

/* CLOCK-5 */
static bool is_confirmed_by_operator(const struct time_facts *f, int64_t offset_ms)
{
	return f->confirmed_ms > 0 && f->confirmed_ms < CLOCKS_TIME_MAX &&
	       is_near(f->confirmed_ms, f->now.mono_ms + offset_ms);
}

/* ---- the expiry time ---- */

/* Without a stored time a broker cannot see a step at its start. One that is down may come back and announce it. */
static bool awaits_other_brokers(struct time_plan *p, const struct time_facts *f)
{
	/* After a boot of all hosts the old registrations last as long as its own, with lags from before the step. */
	if (f->is_unregistered)
		return true;
	if (f->brokers_down > 0)
		p->brokers_down_ms = f->now.mono_ms;
	if (p->brokers_down_ms == 0 || f->brokers_lag_ms > 0)
		return false;
	return f->now.mono_ms - p->brokers_down_ms < CLOCKS_SETTLE_MS && f->now.mono_ms - p->time.since_ms < INHERIT_MS;
}

static void start_expiry(struct time_plan *p, const struct time_facts *f, int64_t offset_ms)
{
	if (p->has_expiry || awaits_other_brokers(p, f))
		return;
	p->has_expiry = true;
	p->expiry_offset_ms = offset_ms;
	p->inherits_until_ms = f->now.mono_ms + INHERIT_MS;
}

/* Otherwise a broker with a new disk would delete, as a leader, what the others are keeping. */
static void inherit_lag(struct time_plan *p, const struct time_facts *f)
{
	if (f->now.mono_ms >= p->inherits_until_ms || f->brokers_lag_ms == 0)
		return;
	p->inherits_until_ms = 0;
	p->expiry_offset_ms = min(p->expiry_offset_ms, p->time.offset_ms - f->brokers_lag_ms);
}

/* A stopped broker cannot object, and the one with the wrong clock may be all that is left. */
static bool has_enough_brokers(const struct time_facts *f)
{
	return f->brokers_down <= f->brokers_for + f->brokers_near;
}

/*
 * For how long the target has been unopposed. A clock that drifts moves the target only a little, which does not start
 * the count again (CLOCK-4). The quorum's count holds too, so a broker that returns to a steady cluster does not wait.
 */
static int64_t count_wait(struct time_plan *p, const struct time_facts *f, const struct clocks *c, int64_t target_ms)
{
	bool has_support = c->knows_earliest && has_enough_brokers(f);
	int64_t now_ms = f->now.mono_ms, credit_ms = c->steady_ms;

	if (!has_support || !p->wait.is_running || !is_near(target_ms, p->wait.target_offset_ms))
		p->wait = (struct expiry_wait){ .is_running = true, .target_offset_ms = target_ms, .since_ms = now_ms };
	if (!has_support || !is_near(target_ms, c->voted_ms))
		p->opposed_ms = now_ms;
	if (p->opposed_ms != 0)
		credit_ms = min(credit_ms, now_ms - p->opposed_ms);
	return max(now_ms - p->wait.since_ms, credit_ms);
}

/* CLOCK-1. `goal_ms` is the time that the expiry time would take if there were no doubt. */
static void advance_expiry(struct time_plan *p, const struct time_facts *f, const struct clocks *c, int64_t goal_ms)
{
	bool needs_no_wait = f->wait_ms == 0 || is_confirmed_by_operator(f, goal_ms) || mutant(EXPIRY_FOLLOWS_STEPS) ||
			     mutant(OWN_CLOCK_COUNTS);

	if (goal_ms - p->expiry_offset_ms <= TIME_LARGE_STEP_MS || needs_no_wait) {
		p->expiry_offset_ms = goal_ms;
		p->wait = (struct expiry_wait){ .is_running = false };
		return;
	}
	int64_t target_ms = min(goal_ms, c->earliest_ms);
	int64_t lasted_ms = count_wait(p, f, c, target_ms);

	p->wait.left_ms = min(goal_ms - p->expiry_offset_ms, f->wait_ms) - lasted_ms;
	if (p->wait.left_ms > 0)
		return;
	/* A clock that is far behind keeps the rest of the step in doubt, for which the wait starts again. */
	p->expiry_offset_ms = is_near(target_ms, goal_ms) ? goal_ms : max(target_ms, p->expiry_offset_ms);
	p->wait = (struct expiry_wait){ .left_ms = min(goal_ms - p->expiry_offset_ms, f->wait_ms) };
}

/* CLOCK-4. The expiry time itself stays, as the last time that is known to have been right (CLOCK-3). */
static void limit_expiry(struct time_plan *p, int64_t earliest_ms)
{
	p->has_limit = p->has_expiry && p->time.is_set;
	p->limit_offset_ms = min(min(p->expiry_offset_ms, p->time.offset_ms), earliest_ms);
}

/* ---- while no time has a majority ---- */

/* For a broker that starts during a dispute. What it stamps too early would expire early, so it errs the other way. */
static int64_t guess_offset_ms(const struct time_plan *p, const struct clocks *c)
{
	int64_t earlier_ms = min(c->own_ms, c->voted_ms), later_ms = max(c->own_ms, c->voted_ms);

	if (!p->has_expiry)
		return later_ms;
	if (p->expiry_offset_ms - earlier_ms <= TIME_LARGE_STEP_MS)
		return earlier_ms;
	return max(later_ms, p->expiry_offset_ms);
}

static void keep_time_in_dispute(struct time_plan *p, const struct time_facts *f, const struct clocks *c)
{
	bool is_own_behind = p->has_expiry && p->expiry_offset_ms - c->own_ms > TIME_LARGE_STEP_MS;

	p->is_guessed |= !p->time.is_set;
	if (p->opposes_vote && f->brokers_against > 0)
		/* The brokers outvote the quorum. That is good enough for later timestamps only (CLOCK-3). */
		timeline_follow(&p->time, is_own_behind ? p->expiry_offset_ms : c->own_ms, 0, f->now.mono_ms);
	else if (p->is_guessed)
		timeline_follow(&p->time, guess_offset_ms(p, c), 0, f->now.mono_ms);
	else if (c->knows_earliest && c->earliest_ms - p->time.offset_ms > TIME_LARGE_STEP_MS)
		/* Every clock has stepped, as after a suspend. Expiry could never pass a time that stayed behind. */
		timeline_follow(&p->time, c->earliest_ms, 0, f->now.mono_ms);
}

static void step_in_dispute(struct time_plan *p, const struct time_facts *f, const struct clocks *c)
{
	p->status = TIME_DISPUTED;
	p->is_disputed = true;
	p->opposed_ms = f->now.mono_ms;
	p->candidate.is_set = false;
	keep_time_in_dispute(p, f, c);
	p->has_limit = false;
	if (!c->knows_earliest) {
		p->wait = (struct expiry_wait){ .is_running = false };
		return;
	}
	int64_t goal_ms = min(c->earliest_ms, p->time.offset_ms);

	/* A first expiry time from a clock that is far behind would make that clock the better guess. */
	if (is_near(goal_ms, max(c->own_ms, c->voted_ms)))
		start_expiry(p, f, goal_ms);
	if (!p->has_expiry)
		return;
	inherit_lag(p, f);
	advance_expiry(p, f, c, max(goal_ms, p->expiry_offset_ms));
	limit_expiry(p, c->earliest_ms);
}

/* ---- while a time has a majority ---- */

/* CLOCK-3. The broker's time goes on from the expiry time meanwhile. */
static bool waits_after_step_back(struct time_plan *p, const struct time_facts *f, const struct clocks *c)
{
	int64_t step_ms = p->has_expiry ? p->expiry_offset_ms - c->voted_ms : 0;
	int64_t lasted_ms = max(f->now.mono_ms - p->candidate.since_ms, c->steady_ms);

	if (step_ms <= TIME_LARGE_STEP_MS || lasted_ms >= min(step_ms, f->wait_ms) ||
	    is_confirmed_by_operator(f, c->voted_ms))
		return false;
	p->status = TIME_WENT_BACK;
	p->step_back_ms = step_ms;
	p->is_disputed = true;
	p->wait = (struct expiry_wait){ .is_running = false };
	timeline_follow(&p->time, p->expiry_offset_ms, 0, f->now.mono_ms);
	limit_expiry(p, c->voted_ms);
	return true;
}

/* Other brokers may not have objected yet. They are not waited for if three clocks agree, or all there are. */
static bool may_follow_vote(const struct time_plan *p, const struct time_facts *f, const struct clocks *c)
{
	if (!p->time.is_set || p->is_guessed || !f->has_vote || clocks_agree(p->time.offset_ms, c->voted_ms))
		return true;
	if (f->now.mono_ms - p->candidate.since_ms >= CLOCKS_SETTLE_MS)
		return true;
	return !p->opposes_vote && (f->vote.agreeing > 1 || f->brokers_for + f->brokers_against == 0);
}

static void step_with_majority(struct time_plan *p, const struct time_facts *f, const struct clocks *c)
{
	timeline_follow(&p->candidate, c->voted_ms, 0, f->now.mono_ms);
	if (waits_after_step_back(p, f, c) || !may_follow_vote(p, f, c))
		return;
	timeline_follow(&p->time, c->voted_ms, c->steady_ms, f->now.mono_ms);	/* CLOCK-2 */
	p->is_disputed = p->is_guessed = p->has_limit = false;
	start_expiry(p, f, p->time.offset_ms);
	if (!p->has_expiry)
		return;
	inherit_lag(p, f);
	advance_expiry(p, f, c, p->time.offset_ms);
	p->status = time_plan_lag_ms(p) > 0 ? TIME_STEPPED : TIME_CONFIRMED;
	must(p->expiry_offset_ms <= p->time.offset_ms);
}

/* ---- the interface ---- */

void time_plan_step(struct time_plan *p, const struct time_facts *f)
{
	const struct clocks c = read_clocks(f);

	p->status = TIME_UNCONFIRMED;
	if (!f->has_news)
		return;
	p->opposes_vote = c.has_vote && clock_vote_has_majority(&f->vote) && !clocks_agree(c.own_ms, c.voted_ms);
	p->own_error_ms = p->opposes_vote ? c.own_ms - c.voted_ms : 0;
	if (c.has_vote && !has_majority(p, f))
		step_in_dispute(p, f, &c);
	else
		step_with_majority(p, f, &c);
}

int64_t time_plan_lag_ms(const struct time_plan *p)
{
	int64_t lag_ms = p->has_expiry && p->time.is_set ? p->time.offset_ms - p->expiry_offset_ms : 0;

	return lag_ms > TIME_LARGE_STEP_MS ? lag_ms : 0;
}

int64_t time_plan_stepped_ms(const struct time_plan *p)
{
	if (p->is_disputed || time_plan_lag_ms(p) == 0)
		return 0;
	return p->time.since_ms + p->time.offset_ms;
}
