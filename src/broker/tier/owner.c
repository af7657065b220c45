/* owner.c - see owner.h. A look lists the claims, reads the owner's node again, and takes the step of owner/plan.h. */
#include "base/array.h"
#include "base/assert.h"
#include "broker/tier/backup/backup.h"
#include "broker/tier/owner/stakes.h"
#include "tier/claim.h"

#define LEASE_MIN_US 1000000
#define LEASE_MAX_US 5000000
#define RENEWALS_PER_SWEEP 12
#define RENEWAL_WITH_BACKUP_US 15000000	/* a restore waits for two to be missed */
#define RIVAL_RENEWALS 2		/* that another cluster must miss before it counts as gone */
#define RETRY_US 200000
#define NODE_BYTES 1024
#define MEMBER_MARK 0x80000000U		/* flipped in the place of a broker that has not been the owner yet */

static uint64_t lease_us(const struct tier *t)
{
	uint64_t us = t->sweep_interval_us / 2;

	return us < LEASE_MIN_US ? LEASE_MIN_US : us > LEASE_MAX_US ? LEASE_MAX_US : us;
}

uint64_t tier_owner_renewal_us(const struct tier *t)
{
	uint64_t us = t->sweep_interval_us / RENEWALS_PER_SWEEP;

	if (us > RENEWAL_WITH_BACKUP_US && backup_uses_store(t))
		us = RENEWAL_WITH_BACKUP_US;
	return us > 2 * lease_us(t) ? us : 2 * lease_us(t);
}

static uint64_t duration_us(const struct tier *t, enum owner_duration duration)
{
	return owner_duration_us(lease_us(t), duration);
}

static uint64_t age_us(const struct tier *t, uint64_t since_us)
{
	return tier_now_us(t) - since_us;
}

/* Until RIVAL_RENEWALS have passed since then. */
static uint64_t rival_time_left_us(const struct tier *t, uint64_t since_us)
{
	uint64_t us = RIVAL_RENEWALS * tier_owner_renewal_us(t);

	return age_us(t, since_us) < us ? us - age_us(t, since_us) : 0;
}

bool tier_owner_has_lease(const struct tier *t, uint64_t asked_us)
{
	const struct tier_owner *o = &t->owner;
	enum owner_duration lease = o->verified_us >= asked_us ? OWNER_SLOWEST_LOOK : OWNER_LEASE;

	return o->standing == TIER_OWNER && age_us(t, o->verified_us) < duration_us(t, lease);
}

static bool rival_runs(const struct tier *t)
{
	return t->owner.rival.renewed_us != 0 && rival_time_left_us(t, t->owner.rival.renewed_us) > 0;
}

bool tier_owner_has_rival(const struct tier *t)
{
	return tier_is_barred(&t->owner) && rival_runs(t);
}

/* ---- places ---- */

static bool has_place(const struct meta_tier_owner *node, uint32_t place)
{
	for (uint32_t i = 0; i < node->places_n; i++)
		if (node->places[i] == place)
			return true;
	return false;
}

static void add_place(struct meta_tier_owner *node, uint32_t place)
{
	if (has_place(node, place))
		return;
	node->places_n += node->places_n < META_TIER_PLACES_MAX;
	memmove(node->places + 1, node->places, (node->places_n - 1) * sizeof *node->places);
	node->places[0] = place;
}

static void add_own_place(struct meta_tier_owner *node, uint32_t place)
{
	for (uint32_t i = 0; i < node->places_n && !has_place(node, place); i++)
		if (node->places[i] == (place ^ MEMBER_MARK))
			node->places[i] = place;
	add_place(node, place);
}

/* So the others can go on if this broker stops before any of them has looked. */
static void add_members(const struct meta *m, struct meta_tier_owner *node)
{
	for (const struct meta_broker *b = m->brokers; b < array_end(m->brokers, m->brokers_n); b++)
		if (b->details.present && b->details.has_store && b->details.has_place)
			add_place(node, b->details.place ^ MEMBER_MARK);
}

/* ---- the end of a look ---- */

static void end_look(struct tier *t, uint64_t pause_us)
{
	t->owner.busy = false;
	t->owner.due_us = tier_now_us(t) + pause_us;
	if (pause_us == 0)
		tier_schedule_soon(t);
}

static void log_standing(const struct tier *t)
{
	static const char *const messages[] = {
		[TIER_FOREIGN] = "another copy of this cluster has used the store since: nothing there is changed",
		[TIER_UNCLAIMED] = "this broker's store lacks the cluster's claim: nothing there is changed",
		[TIER_MOVED] = "all brokers have moved since the store was claimed: nothing there is changed",
	};

	if (tier_is_barred(&t->owner))
		t->env->log(t->env, LOG_ERROR, messages[t->owner.standing], NULL, "`moldau health` says what to do.");
}

static void set_standing(struct tier *t, enum tier_standing standing)
{
	struct tier_owner *o = &t->owner;
	enum tier_standing was = o->standing;

	o->standing = standing;
	if (standing != was) {
		o->history.standing_us = tier_now_us(t);
		log_standing(t);
	}
	o->was_barred |= tier_is_barred(o);
	if (standing != TIER_OWNER)
		return;
	o->verified_us = o->look.began_us;
	o->rival = (struct owner_rival){ .counter = 0 };
	o->wanted = false;
	if (o->was_barred || (o->term != 0 && o->term != o->look.node.term)) {
		t->env->log(t->env, LOG_INFO, "this cluster owns the store now", NULL, NULL);
		tier_forget_store(t);
		o->has_added_place = o->was_barred = false;
	}
	o->term = o->look.node.term;
}

static void on_store_failure(struct tier *t)
{
	struct tier_owner *o = &t->owner;

	o->failed_us = o->look.began_us;
	o->wanted = false;
	o->failures++;
	memcpy(o->message, o->look.op.message, sizeof o->message);
	tier_count(t, COUNT_TIER_COPY_ERRORS, 1);
	if (tier_now_us(t) >= t->next_log_us) {
		t->next_log_us = tier_now_us(t) + TIER_LOG_INTERVAL_US;
		t->env->log(t->env, LOG_WARN, "the cluster's claim on the store could not be verified: uploads wait",
			    o->look.op.message, o->look.op.hint);
	}
	end_look(t, lease_us(t));
}

/* ---- steps ---- */

static void on_node_stored(void *ctx, int err, int64_t zxid, const struct q_op_result *v, uint32_t n)
{
	struct tier *t = ctx;

	(void)zxid, (void)v, (void)n;
	if (err != OK)		/* as when all brokers add their places at once */
		t->owner.has_added_place = false;
	end_look(t, err == OK ? 0 : RETRY_US);
}

static void store_node(struct tier *t)
{
	const struct meta_tier_owner *node = &t->owner.look.node;
	struct buf value;

	if (node->version < 0)
		tier_create_ignoring_result(t, STR("/cluster"), BYTES_NULL);
	buf_init(&value, NODE_BYTES);
	meta_put_tier_owner(&value, node);
	q_multi(t->q, &(struct q_op){ node->version < 0 ? Q_CREATE : Q_SET, 0, STR(META_TIER_OWNER_PATH),
				      { value.p, (int32_t)value.len }, node->version }, 1, on_node_stored, t);
	buf_release(&value);
}

static void on_store_changed(struct store_op *op, int err)
{
	struct tier *t = op->user;

	if (err != OK && op->action == STORE_PUT) {
		on_store_failure(t);
		return;
	}
	if (op->action == STORE_PUT)
		t->owner.failures = 0;
	end_look(t, err == OK ? 0 : tier_owner_renewal_us(t));
}

static void change_store(struct tier *t, enum store_action action, struct tier_name claim)
{
	static const char body[] = "This says which Moldau cluster owns the objects beside it. Do not remove it.\n";
	struct tier_owner *o = &t->owner;

	tier_claim_format(&t->cluster_id, claim, o->look.key);
	o->look.op = (struct store_op){ .action = action, .key = o->look.key, .done = on_store_changed, .user = t,
				   .put = { .memory = body, .memory_len = sizeof body - 1 } };
	t->env->store->calls->submit(t->env->store, &o->look.op);
}

static void put_next_claim(struct tier *t)
{
	const struct meta_tier_claim *next = &t->owner.look.node.next;

	change_store(t, STORE_PUT, (struct tier_name){ next->counter, next->random });
}

/* An intent that is replaced keeps its random number, by which a late put of it is known. */
static void propose_claim(struct tier *t, uint64_t above, bool begins_term)
{
	struct meta_tier_owner *node = &t->owner.look.node;

	above = above > node->claim.counter ? above : node->claim.counter;
	node->next.random = node->next.counter > 0 ? node->next.random : rng_next(&t->env->rng) | 1;
	node->next.counter = (above > node->next.counter ? above : node->next.counter) + 1;
	node->next_begins_term = begins_term;
	t->owner.proposed = node->next;
	store_node(t);
}

static void commit_claim(struct tier *t)
{
	struct meta_tier_owner *node = &t->owner.look.node;

	if (node->next_begins_term) {
		backup_note_take_over(t, node->next.counter);
		node->term++;
		node->take_over_until_ms = 0;
		node->places_n = 0;
		add_members(t->catalog, node);
		add_own_place(node, t->owner.place);
	}
	t->owner.proposed = node->claim = node->next;
	node->next = (struct meta_tier_claim){ 0, 0 };
	node->next_begins_term = false;
	store_node(t);
}

static void set_request(struct tier *t, enum meta_take_over kind, int64_t until_ms)
{
	t->owner.look.node.take_over = kind;
	t->owner.look.node.take_over_until_ms = until_ms;
	store_node(t);
}

static void take_step(struct tier *t, const struct owner_step *step)
{
	struct tier_owner *o = &t->owner;
	const struct tier_claims *claims = &o->look.claims;
	uint64_t renewal_us = tier_owner_renewal_us(t);

	switch (step->action) {
	case OWNER_WAIT:
		end_look(t, step->pause_us);
		break;
	case OWNER_REST:
		end_look(t, renewal_us + rng_next(&t->env->rng) % (renewal_us / 4));
		break;
	case OWNER_PROPOSE_FIRST:
	case OWNER_PROPOSE_RENEWAL:
		propose_claim(t, 0, step->action == OWNER_PROPOSE_FIRST);
		break;
	case OWNER_PROPOSE_TAKE_OVER:	/* above a renewal that the owner may be making at this moment */
		propose_claim(t, claims->other_counter + 1, true);
		break;
	case OWNER_PUT_NEXT:
		put_next_claim(t);
		break;
	case OWNER_COMMIT_NEXT:
		commit_claim(t);
		break;
	case OWNER_GIVE_UP_TERM:
		o->look.node.next_begins_term = false;
		store_node(t);
		break;
	case OWNER_CONFIRM:
		o->has_added_place = true;
		add_own_place(&o->look.node, o->place);
		set_request(t, o->look.node.take_over, 0);
		break;
	case OWNER_REFUSE_REQUEST:
		set_request(t, META_TAKE_OVER_REFUSED, 0);
		break;
	case OWNER_REQUEST_REFILL:
		o->history.own_request_us = tier_now_us(t);
		set_request(t, META_TAKE_OVER_IF_EMPTY,
			    tier_time_ms(t) + (int64_t)duration_us(t, OWNER_REFILL_REQUEST) / 1000);
		break;
	case OWNER_DELETE_OLDEST:
		must(claims->oldest_counter < o->look.node.claim.counter);
		change_store(t, STORE_DELETE, (struct tier_name){ claims->oldest_counter, claims->oldest_random });
		break;
	}
}

/* ---- facts ---- */

static bool is_proposer(const struct tier_owner *o, struct meta_tier_claim claim)
{
	return o->proposed.counter == claim.counter && o->proposed.random == claim.random;
}

static void watch_store(struct tier *t)
{
	struct tier_owner *o = &t->owner;
	const struct tier_claims *claims = &o->look.claims;
	uint64_t now_us = tier_now_us(t), next = o->look.node.next.counter;

	if (o->rival.counter != 0 && claims->other_counter > o->rival.counter)
		o->rival.silent_us = o->rival.renewed_us = now_us;
	if (!tier_is_barred(o))
		o->rival.silent_us = now_us;
	o->rival.counter = claims->has_claim && !claims->has_foreign ? o->look.node.claim.counter :
								       claims->other_counter;
	if (claims->has_next && o->history.stored_counter != next) {
		o->history.stored_counter = next;
		o->history.stored_us = now_us;
	}
	if (next == 0 || claims->has_next || tier_is_barred(o))
		o->failures = 0;	/* otherwise the put has to succeed too */
}

static struct owner_facts gather_facts(const struct tier *t)
{
	const struct tier_owner *o = &t->owner;
	const struct owner_history *h = &o->history;
	const struct meta_tier_owner *node = &o->look.node;
	bool was_owner = has_place(node, o->place);
	uint64_t now_us = tier_now_us(t);

	return (struct owner_facts){
		.lease_us = lease_us(t),
		.renewal_us = tier_owner_renewal_us(t),
		.standing = o->standing,
		.node = *node,
		.claims = o->look.claims,
		.is_fresh = node->claim.counter > h->inherited,
		.is_known_here = was_owner || has_place(node, o->place ^ MEMBER_MARK),
		.must_add_place = !was_owner && !o->has_added_place,
		.proposed_claim = is_proposer(o, node->claim),
		.proposed_next = is_proposer(o, node->next),
		.may_claim_first = node->claim.counter == 0 && tier_may_claim_first(t),
		.can_refill = !o->look.claims.has_claim && tier_can_refill_store(t, was_owner),
		.has_rival = rival_runs(t),
		.silence_left_us = rival_time_left_us(t, o->rival.silent_us),
		.request_left_us = h->request_ends_us > now_us ? h->request_ends_us - now_us : 0,
		.standing_age_us = now_us - h->standing_us,
		.claim_age_us = now_us - h->claim_us,
		.next_age_us = now_us - h->next_us,
		.stored_next_age_us = now_us - h->stored_us,
		.request_age_us = now_us - h->request_us,
		.own_request_age_us = h->own_request_us != 0 ? now_us - h->own_request_us : UINT64_MAX,
	};
}

static void decide(struct tier *t)
{
	watch_store(t);
	struct owner_facts facts = gather_facts(t);
	struct owner_step step = owner_plan_step(&facts);

	set_standing(t, step.standing);
	take_step(t, &step);
}

/* ---- a look ---- */

/* With the same node before and after it, the listing has every claim of this cluster that counts, and no other. */
static void on_node_read(void *ctx, int err, int64_t zxid, const struct q_node *v, uint32_t n)
{
	struct tier *t = ctx;
	int32_t version = t->owner.look.node.version;
	bool is_same = version < 0 ? err == E_NOENT : err == OK && n > 0 && v[0].version == version;

	(void)zxid;
	if (is_same && !t->owner.look.outdated && tier_catalog_is_ready(t))
		decide(t);
	else
		end_look(t, err == OK || err == E_NOENT ? 0 : RETRY_US);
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
	struct tier *t = op->user;
	struct tier_name claim;

	if (err != OK) {
		on_store_failure(t);
		return;
	}
	for (uint32_t i = 0; i < op->list.ret_n; i++)
		if (tier_claim_parse(&t->cluster_id, str_of(op->list.entries[i].key), &claim))
			note_claim(&t->owner.look, claim);
	if (!tier_catalog_is_ready(t)) {
		end_look(t, RETRY_US);
	} else if (!op->list.ret_more && t->owner.look.skipped_old && !t->owner.look.claims.has_claim) {
		t->owner.has_many_claims = false;
		end_look(t, 0);
	} else if (op->list.ret_more) {
		t->owner.has_many_claims |= op->list.ret_n == TIER_CLAIMS_PAGE;
		op->list.after = op->list.entries[op->list.ret_n - 1].key;
		t->env->store->calls->submit(t->env->store, op);
	} else {
		/* A backup renews claims often, and a versioned bucket passes over all their delete markers. */
		t->owner.has_many_claims |= backup_uses_store(t) && t->owner.look.claims.has_claim &&
					    t->owner.look.claims.oldest_counter + 1 >= t->owner.look.node.claim.counter;
		q_get(t->q, STR(META_TIER_OWNER_PATH), false, on_node_read, t);
	}
}

static void begin_look(struct tier *t)
{
	struct tier_owner *o = &t->owner;
	struct owner_look *look = &o->look;

	o->busy = true;
	look->outdated = false;
	look->began_us = tier_now_us(t);
	look->node = *meta_tier_owner(t->catalog);
	look->claims = (struct tier_claims){ .has_claim = false };
	tier_claim_prefix(&t->cluster_id, look->key);
	look->op = (struct store_op){ .action = STORE_LIST, .key = look->key, .done = on_listed, .user = t,
				      .list = { .entries = look->page, .cap = TIER_CLAIMS_PAGE } };
	look->skipped_old = o->has_many_claims && o->standing == TIER_OWNER && look->node.claim.counter > 1;
	if (look->skipped_old) {
		tier_claim_format(&t->cluster_id, (struct tier_name){ look->node.claim.counter - 1, 0 },
				  look->page[0].key);
		look->op.list.after = look->page[0].key;
	}
	t->env->store->calls->submit(t->env->store, &look->op);
}

/*
 * The time of day only keeps an old copy of the quorum from acting on a request. Once seen, a request runs out by the
 * monotonic clock. One that ends later than any may is from before a step of the clocks.
 */
static void note_request(struct tier *t, int64_t until_ms)
{
	struct owner_history *h = &t->owner.history;
	int64_t now_ms = tier_time_ms(t);
	bool holds = until_ms > now_ms && until_ms <= now_ms + META_TAKE_OVER_MAX_MS + CLOCKS_TOLERANCE_MS;

	h->request_until_ms = until_ms;
	h->request_us = tier_now_us(t);
	h->request_ends_us = holds ? h->request_us + (uint64_t)(until_ms - now_ms) * 1000 : 0;
}

/* An owner does not look at each renewal by another broker, only at one that is left unfinished. */
static void follow_node(struct tier *t, const struct meta_tier_owner *node)
{
	struct tier_owner *o = &t->owner;
	struct owner_history *h = &o->history;
	uint64_t now_us = tier_now_us(t);

	if (!h->has_begun) {
		h->inherited = node->next.counter > node->claim.counter ? node->next.counter : node->claim.counter;
		h->standing_us = h->claim_us = h->next_us = h->version_us = now_us;
		h->has_begun = true;
	}
	if (node->claim.counter != h->claim_counter)
		h->claim_us = now_us;
	if (node->next.counter != h->next_counter)
		h->next_us = now_us;
	if (node->take_over_until_ms != h->request_until_ms)
		note_request(t, node->take_over_until_ms);
	if (node->version != h->version) {
		h->version_us = now_us;
		if (o->standing != TIER_OWNER || node->take_over_until_ms != 0 || node->term != o->term)
			o->due_us = now_us;
	}
	if (node->next.counter > 0 && o->standing == TIER_OWNER && o->look.began_us < h->version_us &&
	    age_us(t, h->version_us) >= duration_us(t, OWNER_UNFINISHED_RENEWAL))
		o->due_us = now_us;
	h->claim_counter = node->claim.counter;
	h->next_counter = node->next.counter;
	h->version = node->version;
}

void tier_owner_tick(struct tier *t)
{
	struct tier_owner *o = &t->owner;
	const struct meta_tier_owner *node = meta_tier_owner(t->catalog);

	if (o->busy)
		return;
	if (t->hosted.n == 0 && t->catalog->tiers_n == 0 && node->take_over_until_ms == 0 && !backup_uses_store(t)) {
		tier_owner_forget(t);
		return;
	}
	follow_node(t, node);
	if (tier_now_us(t) >= o->due_us || (o->wanted && o->standing == TIER_OWNER) ||
	    (o->wanted && o->failures > 0 && !tier_is_barred(o)))
		begin_look(t);
}

void tier_owner_forget(struct tier *t)
{
	struct tier_owner *o = &t->owner;

	o->standing = TIER_UNDECIDED;
	o->history.has_begun = false;
	o->look.outdated = true;
	o->failures = 0;
	o->due_us = 0;
	o->proposed = (struct meta_tier_claim){ 0, 0 };
}
