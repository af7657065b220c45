/*
 * owner.h - makes sure that only one cluster changes a store, although its copies and restored backups have its id
 * (TIER-9).
 *
 * The owner keeps a *claim* in the store, an object whose name is a counter and a random number, and the same in its
 * quorum. It renews the claim regularly: it commits the next one as an intent, stores it, commits it, and deletes the
 * old one. So a copy finds a claim that its quorum has never heard of. No claim is ever overwritten, which makes a late
 * put harmless and needs no conditional writes.
 *
 * A copy that starts before the original has renewed its claim is stopped by its *place*: only a broker whose host and
 * log directory the quorum knows from this term may store the next claim.
 *
 * Each broker judges its own store. It acts only on a claim that was made after its tier process started, and only for
 * a lease of a few seconds after it has listed the claims. A cluster that takes the store over waits out that lease.
 */
#ifndef BROKER_TIER_OWNER_H
#define BROKER_TIER_OWNER_H

#include "broker/role.h"
#include "io/store.h"
#include "meta/tiers.h"
#include "tier/key.h"

#define TIER_CLAIMS_PAGE 32

struct tier;

enum tier_standing {
	TIER_UNDECIDED,			/* it has not looked yet, or a claim is being made */
	TIER_OWNER,
	TIER_FOREIGN,			/* the store has a newer claim than this cluster's */
	TIER_UNCLAIMED,			/* it lacks this cluster's claim: another store, or an older copy of it */
	TIER_MOVED,			/* it has the claim, but no broker runs where one did when that was made */
};

struct tier_claims {			/* what a listing has shown */
	bool has_claim, has_next;	/* of struct meta_tier_owner */
	uint64_t other_counter;		/* the highest of any other claim; 0: there is none */
	struct tier_name oldest;
};

struct tier_owner {
	enum tier_standing standing;
	uint64_t term;
	uint64_t verified_us, failed_us;	/* when the last look with that outcome began */
	uint32_t failures;		/* of the store, in a row */
	char message[STORE_MESSAGE_BYTES];	/* of the last one */
	uint64_t inherited;		/* the highest counter that the quorum had before this process took part */
	uint32_t place;			/* a hash of this broker's host and log directory */
	bool has_inherited, has_added_place, was_barred;
	bool has_many_claims;		/* as where deletes are denied: an owner then skips the old ones */
	uint64_t rival_counter, rival_us;	/* of the newest claim at the last look; when another had renewed it */
	uint64_t silent_us;		/* no other cluster has been seen to renew since */
	bool wanted;			/* a job waits */
	uint64_t due_us;
	/* How long things have been as they are: */
	int32_t version;
	uint64_t version_us, claim_us, request_us, stored_us, undecided_us;
	uint64_t claim_counter, stored_counter;
	uint64_t next_counter, next_us;	/* of the node's intent, and since when this process has seen it */
	int64_t request_until_ms;
	struct meta_tier_claim proposed;	/* by this process */
	uint64_t asked_us;		/* for a take-over */
	/* The look that is under way: */
	bool busy, outdated, skipped_old;
	uint64_t began_us;
	struct meta_tier_owner node;
	struct tier_claims claims;
	struct store_op op;
	char key[TIER_KEY_MAX];
	struct store_entry page[TIER_CLAIMS_PAGE];
};

uint32_t tier_owner_find_place(const struct role_env *env);
uint64_t tier_owner_renewal_us(const struct tier *t);
/* With each scan, while the catalog is ready. */
void tier_owner_tick(struct tier *t);
/* The catalog was replaced, perhaps by that of a restored quorum. */
void tier_owner_forget(struct tier *t);
/* Whether this broker may change the store now. asked_us: a look that began after this time counts, however slow. */
bool tier_owner_has_lease(const struct tier *t, uint64_t asked_us);
/* Whether another cluster has lately been seen to renew its claim. */
bool tier_owner_has_rival(const struct tier *t);

/* It will not change by waiting. */
static inline bool tier_is_barred(const struct tier_owner *o)
{
	return o->standing != TIER_UNDECIDED && o->standing != TIER_OWNER;
}

#endif
