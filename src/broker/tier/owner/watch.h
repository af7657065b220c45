/* watch.h - since when the owner's node and the store's claims have been as they are, for plan.h. Pure. */
#ifndef BROKER_TIER_OWNER_WATCH_H
#define BROKER_TIER_OWNER_WATCH_H

#include "broker/tier/owner/plan.h"

struct owner_seen {
	int64_t value;
	uint64_t since_us;
};

struct owner_watch {
	bool has_begun;
	uint64_t inherited;		/* the highest counter that the quorum had before this process took part */
	struct owner_seen version, claim, next;	/* of the node, and its counters */
	struct owner_seen stored_next;	/* the counter of an intent that the store has */
	struct owner_seen request;	/* the time of day until which the node's request for a take-over holds */
	uint64_t request_ends_us, own_request_us, standing_us;
};

struct owner_rival {			/* another cluster on this store */
	uint64_t counter;		/* of the newest claim at the last look */
	uint64_t renewed_us;		/* when a newer one was found; 0: never */
	uint64_t silent_us;		/* none has been found since */
};

/* True: the node has changed. */
bool owner_watch_node(struct owner_watch *w, const struct meta_tier_owner *node, uint64_t now_us, int64_t now_ms);
/* After a look: takes in the facts' node, claims and standing, and adds their ages and the rival. */
void owner_watch_look(struct owner_watch *w, struct owner_rival *rival, struct owner_facts *f, uint64_t now_us);
/* Whether it has lately been seen to renew its claim. */
bool owner_rival_runs(const struct owner_rival *rival, uint64_t renewal_us, uint64_t now_us);

#endif
