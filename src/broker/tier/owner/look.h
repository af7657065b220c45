/* look.h - a look: lists the store's claims between two reads of the owner's node. */
#ifndef BROKER_TIER_OWNER_LOOK_H
#define BROKER_TIER_OWNER_LOOK_H

#include "broker/tier/tier.h"

struct owner_look_events {		/* one of them ends each look */
	void (*on_seen)(struct tier *t);
	void (*on_outdated)(struct tier *t, uint64_t pause_us);	/* the next one may begin after that */
	void (*on_store_failure)(struct tier *t, const struct store_op *op);
};

struct owner_look {			/* the last one, or the one that is under way */
	uint64_t began_us;
	bool is_outdated;		/* for the caller to set */
	struct meta_tier_owner node;
	struct tier_claims claims;
};

/* Its looks go into *look. It lives as long as the process. */
struct owner_lister *owner_lister_new(struct tier *t, struct owner_look *look, const struct owner_look_events *events);
void owner_begin_look(struct owner_lister *lister);

#endif
