/* look.c - see look.h. */
#include "broker/tier/owner/look.h"

#include "base/mem.h"
#include "broker/tier/backup/backup.h"
#include "tier/claim.h"

#define PAGE_CLAIMS 32

struct owner_lister {
	struct tier *t;
	struct owner_look *look;
	const struct owner_look_events *events;
	bool has_many_claims;		/* as where deletes are denied: an owner then skips the old ones */
	bool skipped_old;
	struct store_op op;
	char prefix[TIER_KEY_MAX];
	struct store_entry page[PAGE_CLAIMS];
};

struct owner_lister *owner_lister_new(struct tier *t, struct owner_look *look, const struct owner_look_events *events)
{
	struct owner_lister *lister = mem_alloc(sizeof *lister);

	lister->t = t;
	lister->look = look;
	lister->events = events;
	return lister;
}

/* With the same node before and after it, the listing has every claim of this cluster that counts, and no other. */
static void on_node_read(void *ctx, int err, int64_t zxid, const struct q_node *v, uint32_t n)
{
	const struct owner_lister *lister = ctx;
	int32_t version = lister->look->node.version;
	bool is_same = version < 0 ? err == E_NOENT : err == OK && n > 0 && v[0].version == version;

	(void)zxid;
	if (is_same && !lister->look->is_outdated && tier_catalog_is_ready(lister->t))
		lister->events->on_seen(lister->t);
	else
		lister->events->on_outdated(lister->t, err == OK || err == E_NOENT ? 0 : OWNER_RETRY_US);
}

/* The listing is ascending. */
static void note_claim(struct owner_look *look, struct tier_name claim)
{
	const struct tier_known_claims known = { .claim = { look->node.claim.counter, look->node.claim.random },
						 .next = { look->node.next.counter, look->node.next.random } };
	enum tier_claim_verdict verdict = tier_judge_claim(&known, claim);
	struct tier_claims *claims = &look->claims;

	if (claims->oldest_counter == 0) {
		claims->oldest_counter = claim.version;
		claims->oldest_random = claim.random;
	}
	claims->has_claim |= verdict == TIER_CLAIM_CURRENT;
	claims->has_next |= verdict == TIER_CLAIM_NEXT;
	claims->has_foreign |= verdict == TIER_CLAIM_FOREIGN;
	if (verdict == TIER_CLAIM_EARLIER || verdict == TIER_CLAIM_FOREIGN)
		claims->other_counter = claim.version;
}

static void on_listed(struct store_op *op, int err)
{
	struct owner_lister *lister = op->user;
	struct owner_look *look = lister->look;
	struct tier *t = lister->t;
	struct tier_name claim;

	if (err != OK) {
		lister->events->on_store_failure(t, op);
		return;
	}
	for (uint32_t i = 0; i < op->list.ret_n; i++)
		if (tier_claim_parse(&t->cluster_id, str_of(op->list.entries[i].key), &claim))
			note_claim(look, claim);
	if (!tier_catalog_is_ready(t)) {
		lister->events->on_outdated(t, OWNER_RETRY_US);
	} else if (op->list.ret_more) {
		lister->has_many_claims |= op->list.ret_n == PAGE_CLAIMS;
		op->list.after = op->list.entries[op->list.ret_n - 1].key;
		t->env->store->calls->submit(t->env->store, op);
	} else if (lister->skipped_old && !look->claims.has_claim) {
		lister->has_many_claims = false;
		lister->events->on_outdated(t, 0);
	} else {
		/* A backup renews claims often, and a versioned bucket passes over all their delete markers. */
		lister->has_many_claims |= backup_uses_store(t) && look->claims.has_claim &&
					   look->claims.oldest_counter + 1 >= look->node.claim.counter;
		q_get(t->q, STR(META_TIER_OWNER_PATH), false, on_node_read, lister);
	}
}

void owner_begin_look(struct owner_lister *lister)
{
	struct tier *t = lister->t;
	struct owner_look *look = lister->look;

	*look = (struct owner_look){ .began_us = tier_now_us(t), .node = *meta_tier_owner(t->catalog) };
	tier_claim_prefix(&t->cluster_id, lister->prefix);
	lister->op = (struct store_op){ .action = STORE_LIST, .key = lister->prefix, .done = on_listed, .user = lister,
					.list = { .entries = lister->page, .cap = PAGE_CLAIMS } };
	lister->skipped_old =
		lister->has_many_claims && t->owner.standing == TIER_OWNER && look->node.claim.counter > 1;
	if (lister->skipped_old) {
		tier_claim_format(&t->cluster_id, (struct tier_name){ .version = look->node.claim.counter - 1 },
				  lister->page[0].key);
		lister->op.list.after = lister->page[0].key;
	}
	t->env->store->calls->submit(t->env->store, &lister->op);
}
