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
 * log directory the quorum knows from this term may store the next claim. A term begins with the places of all
 * registered brokers.
 *
 * Each broker judges its own store. It acts only on a claim that was made after its tier process started, and only for
 * a lease of a few seconds after it has listed the claims. A cluster that takes the store over waits out that lease.
 */
#ifndef BROKER_TIER_OWNER_H
#define BROKER_TIER_OWNER_H

#include "broker/tier/owner/plan.h"
#include "io/store.h"
#include "tier/key.h"

struct tier;

struct tier_owner {
	enum tier_standing standing;
	uint32_t failures;		/* of the store, in a row */
	char message[STORE_MESSAGE_BYTES];	/* of the last one */
	struct owner_claimant *claimant;	/* private to owner.c */
};

void tier_owner_start(struct tier *t);
/* The node has changed since the last tick that read it. */
bool tier_owner_has_news(const struct tier *t);
uint64_t tier_owner_renewal_us(const struct tier *t);
/* With each scan, while the catalog is ready. */
void tier_owner_tick(struct tier *t);
/* The catalog was replaced, perhaps by that of a restored quorum. */
void tier_owner_forget(struct tier *t);
/* Whether this broker may change the store now. A look that began after asked_us counts up to OWNER_SLOWEST_LOOK. */
bool tier_owner_has_lease(const struct tier *t, uint64_t asked_us);
/* For a job that has waited since asked_us. OK; E_AGAIN: a look will decide; E_FENCED: it gets none for now. */
int tier_owner_ask_for_lease(struct tier *t, uint64_t asked_us) MUST_CHECK;
/* Whether another cluster has lately been seen to renew its claim. */
bool tier_owner_has_rival(const struct tier *t);
/* Whether a claim was put several times, and the store's listing still lacks it. */
bool tier_owner_lacks_listing(const struct tier *t);

static inline bool tier_is_barred(const struct tier_owner *o)
{
	return tier_standing_is_barred(o->standing);
}

#endif
