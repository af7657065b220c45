/*
 * plan.h - what a broker is to its store, and its next step, from one look (owner.h). Pure.
 *
 *   UNDECIDED --the store has a claim that this cluster has made since the process started--> OWNER
 *   any       --it has a newer claim than the cluster's--> FOREIGN
 *   any       --it lacks the cluster's claim--> UNCLAIMED
 *   UNDECIDED --no broker at a known place renews the claim--> MOVED
 *   FOREIGN, UNCLAIMED, MOVED --a take-over, or the cause ends--> OWNER
 */
#ifndef BROKER_TIER_OWNER_PLAN_H
#define BROKER_TIER_OWNER_PLAN_H

#include "meta/tiers.h"

#define OWNER_RETRY_US 200000

/* Durations, in tenths of the lease. */
enum owner_duration {
	OWNER_UNFINISHED_RENEWAL = 1,	/* another owner then finishes it */
	OWNER_POLL = 2,			/* between looks while something is about to happen */
	OWNER_REFUSAL = 5,		/* for a broker that owns its store to refuse a request for a take-over */
	OWNER_LEASE = 10,		/* from the start of a look; also between the looks of a barred broker */
	OWNER_REFUSAL_IF_EMPTY = 10,	/* a broker whose store has claims goes first */
	OWNER_HANDOVER = 15,		/* for the last owner's lease to end, after the new claim is stored */
	OWNER_COMPANY = 20,		/* for another broker to make or renew the claim */
	OWNER_REFILL = 30,		/* before a broker claims an empty store by its own request */
	OWNER_ABANDONED_TERM = 40,	/* its proposer has not stored the claim, so another broker takes over */
	OWNER_REFILL_REQUEST = 60,	/* how long such a request holds, and the pause until the next */
	OWNER_SLOWEST_LOOK = 120,	/* a look that took longer gives no lease, not even for one request */
};

enum tier_standing {
	TIER_UNDECIDED,			/* it has not looked yet, or a claim is being made */
	TIER_OWNER,
	TIER_FOREIGN,			/* the store has a newer claim than this cluster's */
	TIER_UNCLAIMED,			/* it lacks this cluster's claim: another store, or an older copy of it */
	TIER_MOVED,			/* it has the claim, but no broker runs where one did when that was made */
};

struct tier_claims {			/* what a listing has shown, by tier_judge_claim() */
	bool has_claim, has_next, has_foreign;
	uint64_t other_counter;		/* the highest of the earlier and foreign ones; 0: there is none */
	uint64_t oldest_counter, oldest_random;
};

struct owner_facts {
	uint64_t lease_us, renewal_us;
	enum tier_standing standing;	/* after the last look */
	struct meta_tier_owner node;
	struct tier_claims claims;
	/* This broker: */
	bool is_fresh;			/* the node's claim was made since this process started */
	bool is_known_here;		/* the node has its place, as an owner's or as a member's */
	bool must_add_place;		/* as an owner's */
	bool proposed_claim, proposed_next;
	bool may_claim_first, can_refill;
	/* Another cluster: */
	bool has_rival;			/* it has lately been seen to renew its claim */
	uint64_t silence_left_us;	/* until it counts as gone, if it does not */
	uint64_t request_left_us;	/* of a request for a take-over; 0: there is none */
	/* For how long these have been as they are: */
	uint64_t standing_age_us, claim_age_us, next_age_us, stored_next_age_us, request_age_us, own_request_age_us;
};

enum owner_action {
	OWNER_WAIT,			/* for pause_us */
	OWNER_REST,			/* until the next renewal */
	OWNER_PROPOSE_FIRST,
	OWNER_PROPOSE_RENEWAL,
	OWNER_PROPOSE_TAKE_OVER,
	OWNER_PUT_NEXT,
	OWNER_COMMIT_NEXT,
	OWNER_GIVE_UP_TERM,		/* the intent stays known as this cluster's */
	OWNER_CONFIRM,			/* adds this broker's place, and ends any request for a take-over */
	OWNER_REFUSE_REQUEST,
	OWNER_REQUEST_REFILL,
	OWNER_DELETE_OLDEST,
};

struct owner_step {
	enum tier_standing standing;
	enum owner_action action;
	uint64_t pause_us;
};

struct owner_step owner_plan_step(const struct owner_facts *f);

static inline uint64_t owner_duration_us(uint64_t lease_us, enum owner_duration duration)
{
	return lease_us * duration / OWNER_LEASE;
}

/* It will not change by waiting. */
static inline bool tier_standing_is_barred(enum tier_standing standing)
{
	return standing != TIER_UNDECIDED && standing != TIER_OWNER;
}

#endif
