/* plan.c - see plan.h. */
#include "broker/tier/owner/plan.h"

#include "base/assert.h"
#include "base/mutant.h"

static bool has_lasted(const struct owner_facts *f, uint64_t age_us, enum owner_duration duration)
{
	return age_us >= owner_duration_us(f->lease_us, duration);
}

static struct owner_step act(enum tier_standing standing, enum owner_action action)
{
	return (struct owner_step){ .standing = standing, .action = action };
}

static struct owner_step wait_for(const struct owner_facts *f, enum tier_standing standing,
				  enum owner_duration duration)
{
	return (struct owner_step){ .standing = standing, .action = OWNER_WAIT,
				    .pause_us = owner_duration_us(f->lease_us, duration) };
}

/* Only where the store shows that another cluster may be using it. */
static uint64_t silence_left_us(const struct owner_facts *f, enum tier_standing standing)
{
	return standing == TIER_FOREIGN || standing == TIER_MOVED ? f->silence_left_us : 0;
}

static bool may_take_over(const struct owner_facts *f, enum tier_standing standing)
{
	bool is_empty = f->claims.other_counter == 0 && !f->claims.has_claim;

	if (f->request_left_us == 0)
		return false;
	if (f->node.take_over == META_TAKE_OVER_ASKED && silence_left_us(f, standing) > 0)
		return false;
	if (f->node.take_over == META_TAKE_OVER_IF_EMPTY)
		return is_empty && f->can_refill && has_lasted(f, f->request_age_us, OWNER_REFILL);
	return has_lasted(f, f->request_age_us, is_empty ? OWNER_REFUSAL_IF_EMPTY : OWNER_REFUSAL);
}

/* The first claim, or that of a take-over. Only its proposer stores it, so that it gets into one store. */
static struct owner_step continue_term(const struct owner_facts *f)
{
	enum tier_standing standing = tier_standing_is_barred(f->standing) ? f->standing : TIER_UNDECIDED;
	bool is_overtaken = f->request_left_us > 0 ? f->claims.other_counter >= f->node.next.counter :
						     f->claims.has_foreign;

	if (f->claims.has_next && !is_overtaken) {
		if (f->claims.other_counter == 0 || has_lasted(f, f->stored_next_age_us, OWNER_HANDOVER))
			return act(standing, OWNER_COMMIT_NEXT);
		return wait_for(f, standing, OWNER_POLL);
	}
	if (f->proposed_next && !is_overtaken)
		return act(standing, OWNER_PUT_NEXT);
	if (!f->proposed_next && !has_lasted(f, f->next_age_us, OWNER_ABANDONED_TERM))
		return (struct owner_step){ .standing = standing, .action = OWNER_WAIT, .pause_us = OWNER_RETRY_US };
	return act(standing, may_take_over(f, standing) ? OWNER_PROPOSE_TAKE_OVER : OWNER_GIVE_UP_TERM);
}

/* This broker is not the owner, and only a request for a take-over changes that. */
static struct owner_step stand_back(const struct owner_facts *f, enum tier_standing standing)
{
	bool is_asked = f->request_left_us > 0;
	bool has_rival = f->has_rival && tier_standing_is_barred(standing);

	if (is_asked && f->node.take_over == META_TAKE_OVER_ASKED &&
	    (has_rival || silence_left_us(f, standing) > f->request_left_us))
		return act(standing, OWNER_REFUSE_REQUEST);
	if (may_take_over(f, standing))
		return act(standing, OWNER_PROPOSE_TAKE_OVER);
	if (standing == TIER_UNCLAIMED && !is_asked && f->claims.other_counter == 0 && !f->claims.has_next &&
	    f->can_refill && has_lasted(f, f->own_request_age_us, OWNER_REFILL_REQUEST))
		return act(standing, OWNER_REQUEST_REFILL);
	return wait_for(f, standing, is_asked || standing == TIER_UNDECIDED ? OWNER_POLL : OWNER_LEASE);
}

/* A broker at a new place may be part of a copy. It proposes the next claim, and one at a known place stores that. */
static struct owner_step await_known_broker(const struct owner_facts *f)
{
	bool is_alone = f->standing == TIER_MOVED || has_lasted(f, f->standing_age_us, OWNER_COMPANY);
	enum tier_standing standing = f->standing == TIER_OWNER ? TIER_UNDECIDED : f->standing;

	if (f->claims.has_next)
		return act(standing, OWNER_COMMIT_NEXT);
	if (f->node.next.counter == 0)
		return act(standing, OWNER_PROPOSE_RENEWAL);
	return stand_back(f, is_alone ? TIER_MOVED : TIER_UNDECIDED);
}

/* The store has the cluster's claim, and no newer one but its own. */
static struct owner_step keep_claim(const struct owner_facts *f)
{
	enum tier_standing standing = f->is_fresh ? TIER_OWNER : TIER_UNDECIDED;

	if (!f->is_fresh && !f->is_known_here && !mutant(IGNORES_PLACE))
		return await_known_broker(f);
	if (f->is_fresh && (f->node.take_over_until_ms != 0 || f->must_add_place))
		return act(standing, OWNER_CONFIRM);
	if (f->claims.has_next)
		return act(standing, OWNER_COMMIT_NEXT);
	if (f->node.next.counter > 0)
		return act(standing, OWNER_PUT_NEXT);
	if (!f->is_fresh || f->claim_age_us >= f->renewal_us)
		return act(standing, OWNER_PROPOSE_RENEWAL);
	if (f->proposed_claim && f->claims.oldest_counter < f->node.claim.counter)
		return act(standing, OWNER_DELETE_OLDEST);
	return act(standing, OWNER_REST);
}

static struct owner_step choose_step(const struct owner_facts *f)
{
	bool is_first = f->node.claim.counter == 0;

	if (f->node.next_begins_term)
		return continue_term(f);
	if (f->claims.has_foreign)
		return mutant(IGNORES_NEWER_CLAIM) ? keep_claim(f) : stand_back(f, TIER_FOREIGN);
	if (is_first && f->may_claim_first)
		return act(f->standing == TIER_OWNER ? TIER_UNDECIDED : f->standing, OWNER_PROPOSE_FIRST);
	if (is_first && !tier_standing_is_barred(f->standing) && !has_lasted(f, f->standing_age_us, OWNER_COMPANY))
		return stand_back(f, TIER_UNDECIDED);
	if (is_first || !f->claims.has_claim)
		return stand_back(f, TIER_UNCLAIMED);
	return keep_claim(f);
}

struct owner_step owner_plan_step(const struct owner_facts *f)
{
	struct owner_step step = choose_step(f);
	bool owns = f->is_fresh && f->claims.has_claim && !f->claims.has_foreign && !f->node.next_begins_term;

	must(step.standing != TIER_OWNER || owns || mutant(IGNORES_NEWER_CLAIM));	/* TIER-9 */
	must(step.action != OWNER_DELETE_OLDEST || step.standing == TIER_OWNER);
	must(step.action != OWNER_PUT_NEXT || f->node.next.counter > f->node.claim.counter);
	must(step.action != OWNER_COMMIT_NEXT || f->claims.has_next);
	return step;
}
