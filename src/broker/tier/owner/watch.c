/* watch.c - see watch.h. */
#include "broker/tier/owner/watch.h"

#include "base/minmax.h"
#include "broker/cluster_time.h"

#define RIVAL_RENEWALS 2		/* that another cluster must miss before it counts as gone */

/* True: it has changed. */
static bool see(struct owner_seen *seen, int64_t value, uint64_t now_us)
{
	if (seen->value == value)
		return false;
	*seen = (struct owner_seen){ .value = value, .since_us = now_us };
	return true;
}

/*
 * The time of day only keeps an old copy of the quorum from acting on a request. Once seen, a request runs out by the
 * monotonic clock. One that ends later than any may is from before a step of the clocks.
 */
static uint64_t request_end_us(int64_t until_ms, uint64_t now_us, int64_t now_ms)
{
	bool holds = until_ms > now_ms && until_ms <= now_ms + META_TAKE_OVER_MAX_MS + CLOCKS_TOLERANCE_MS;

	return holds ? now_us + (uint64_t)(until_ms - now_ms) * 1000 : 0;
}

bool owner_watch_node(struct owner_watch *w, const struct meta_tier_owner *node, uint64_t now_us, int64_t now_ms)
{
	if (!w->has_begun) {
		w->inherited = max(node->next.counter, node->claim.counter);
		w->standing_us = w->claim.since_us = w->next.since_us = w->version.since_us = now_us;
		w->has_begun = true;
	}
	see(&w->claim, (int64_t)node->claim.counter, now_us);
	see(&w->next, (int64_t)node->next.counter, now_us);
	if (see(&w->request, node->take_over_until_ms, now_us))
		w->request_ends_us = request_end_us(node->take_over_until_ms, now_us, now_ms);
	return see(&w->version, node->version, now_us);
}

static uint64_t time_left_us(uint64_t end_us, uint64_t now_us)
{
	return end_us > now_us ? end_us - now_us : 0;
}

bool owner_rival_runs(const struct owner_rival *rival, uint64_t renewal_us, uint64_t now_us)
{
	return rival->renewed_us != 0 && now_us < rival->renewed_us + RIVAL_RENEWALS * renewal_us;
}

void owner_watch_look(struct owner_watch *w, struct owner_rival *rival, struct owner_facts *f, uint64_t now_us)
{
	const struct tier_claims *claims = &f->claims;

	if (rival->counter != 0 && claims->other_counter > rival->counter)
		rival->silent_us = rival->renewed_us = now_us;
	if (!tier_standing_is_barred(f->standing))
		rival->silent_us = now_us;
	rival->counter = claims->has_claim && !claims->has_foreign ? f->node.claim.counter : claims->other_counter;
	if (claims->has_next)
		see(&w->stored_next, (int64_t)f->node.next.counter, now_us);

	f->is_fresh = f->node.claim.counter > w->inherited;
	f->has_rival = owner_rival_runs(rival, f->renewal_us, now_us);
	f->silence_left_us = time_left_us(rival->silent_us + RIVAL_RENEWALS * f->renewal_us, now_us);
	f->request_left_us = time_left_us(w->request_ends_us, now_us);
	f->standing_age_us = now_us - w->standing_us;
	f->claim_age_us = now_us - w->claim.since_us;
	f->next_age_us = now_us - w->next.since_us;
	f->stored_next_age_us = now_us - w->stored_next.since_us;
	f->request_age_us = now_us - w->request.since_us;
	f->own_request_age_us = w->own_request_us != 0 ? now_us - w->own_request_us : UINT64_MAX;
}
