/* owner.c - see owner.h. After each look (owner/look.h) it takes the step that owner/plan.h chooses. */
#include "base/array.h"
#include "base/assert.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "broker/place.h"
#include "broker/tier/backup/backup.h"
#include "broker/tier/owner/look.h"
#include "broker/tier/owner/stakes.h"
#include "broker/tier/owner/watch.h"
#include "tier/claim.h"

#define LEASE_MIN_US 1000000
#define LEASE_MAX_US 5000000
#define RENEWALS_PER_SWEEP 12
#define RENEWAL_WITH_BACKUP_US 15000000	/* a restore waits for two to be missed */
#define LEASE_WAIT_MAX_US 30000000
#define REPEAT_PAUSE_US 50000		/* doubled for each repeat, up to the lease */
#define REPEATS_UNTIL_PROBLEM 6
#define NODE_BYTES 1024
#define MEMBER_MARK 0x80000000U		/* flipped in the place of a broker that has not been the owner yet */

struct owner_claimant {			/* this broker */
	uint64_t term;
	uint64_t verified_us, failed_us;	/* when the last look with that outcome began */
	uint32_t place;			/* broker/place.h */
	bool has_added_place, was_barred;
	struct meta_tier_claim proposed;	/* by this process */
	bool wanted, busy;		/* a job waits for a look; one is under way, or its step */
	uint64_t due_us;
	struct owner_look look;
	struct owner_lister *lister;
	struct owner_watch watch;
	struct owner_rival rival;
	struct store_op op;		/* of a step */
	char key[TIER_KEY_MAX];
	bool has_changed_store;		/* that request has succeeded, and it was the last step */
	uint32_t repeats;		/* of the request, in a row, because the listing did not show its effect */
};

static uint64_t lease_us(const struct tier *t)
{
	uint64_t us = t->sweep_interval_us / 2;

	if (us < LEASE_MIN_US)
		return LEASE_MIN_US;
	return min(us, LEASE_MAX_US);
}

uint64_t tier_owner_renewal_us(const struct tier *t)
{
	uint64_t us = t->sweep_interval_us / RENEWALS_PER_SWEEP;

	if (us > RENEWAL_WITH_BACKUP_US && backup_uses_store(t))
		us = RENEWAL_WITH_BACKUP_US;
	return max(us, 2 * lease_us(t));
}

static uint64_t duration_us(const struct tier *t, enum owner_duration duration)
{
	return owner_duration_us(lease_us(t), duration);
}

static uint64_t age_us(const struct tier *t, uint64_t since_us)
{
	return tier_now_us(t) - since_us;
}

bool tier_owner_has_lease(const struct tier *t, uint64_t asked_us)
{
	const struct owner_claimant *c = t->owner.claimant;
	enum owner_duration lease = c->verified_us >= asked_us ? OWNER_SLOWEST_LOOK : OWNER_LEASE;

	return t->owner.standing == TIER_OWNER && age_us(t, c->verified_us) < duration_us(t, lease);
}

bool tier_owner_has_rival(const struct tier *t)
{
	return tier_is_barred(&t->owner) &&
	       owner_rival_runs(&t->owner.claimant->rival, tier_owner_renewal_us(t), tier_now_us(t));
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
	t->owner.claimant->busy = false;
	t->owner.claimant->due_us = tier_now_us(t) + pause_us;
	if (pause_us == 0)
		tier_schedule_soon(t);
}

static void log_standing(const struct tier *t)
{
	static const char *const messages[] = {
		[TIER_FOREIGN] = "another copy of this cluster has used the bucket: not writing to it",
		[TIER_UNCLAIMED] = "this broker's bucket lacks the cluster's ownership claim: not writing to it",
		[TIER_MOVED] = "all brokers have moved since the bucket was claimed: not writing to it",
	};

	if (tier_is_barred(&t->owner))
		t->env->log(t->env, LOG_ERROR, messages[t->owner.standing], NULL, "`moldau health` says what to do.");
}

static void set_standing(struct tier *t, enum tier_standing standing)
{
	struct owner_claimant *c = t->owner.claimant;
	enum tier_standing was = t->owner.standing;

	t->owner.standing = standing;
	if (standing != was) {
		c->watch.standing_us = tier_now_us(t);
		log_standing(t);
	}
	c->was_barred |= tier_is_barred(&t->owner);
	if (standing != TIER_OWNER)
		return;
	c->verified_us = c->look.began_us;
	c->rival = (struct owner_rival){ .counter = 0 };
	c->wanted = false;
	if (c->was_barred || (c->term != 0 && c->term != c->look.node.term)) {
		t->env->log(t->env, LOG_INFO, "this cluster owns the bucket now", NULL, NULL);
		tier_forget_store(t);
		c->has_added_place = c->was_barred = false;
	}
	c->term = c->look.node.term;
}

static void on_store_failure(struct tier *t, const struct store_op *op)
{
	struct owner_claimant *c = t->owner.claimant;

	c->failed_us = c->look.began_us;
	c->wanted = false;
	t->owner.failures++;
	memcpy(t->owner.message, op->message, sizeof t->owner.message);
	tier_count(t, COUNT_TIER_COPY_ERRORS, 1);
	if (tier_now_us(t) >= t->next_log_us) {
		t->next_log_us = tier_now_us(t) + TIER_LOG_INTERVAL_US;
		t->env->log(t->env, LOG_WARN,
			    "the cluster's ownership of the bucket could not be verified: uploads wait",
			    op->message, op->hint);
	}
	end_look(t, lease_us(t));
}

/* ---- steps ---- */

static void on_node_stored(void *ctx, int err, int64_t zxid, const struct q_op_result *v, uint32_t n)
{
	struct tier *t = ctx;

	(void)zxid, (void)v, (void)n;
	if (err != OK)		/* as when all brokers add their places at once */
		t->owner.claimant->has_added_place = false;
	end_look(t, err == OK ? 0 : OWNER_RETRY_US);
}

static void store_node(struct tier *t)
{
	const struct meta_tier_owner *node = &t->owner.claimant->look.node;
	struct buf value;

	if (node->version < 0)
		tier_create_ignoring_result(t, STR("/cluster"), BYTES_NULL);
	buf_init(&value, NODE_BYTES);
	meta_put_tier_owner(&value, node);
	q_multi(t->q, &(struct q_op){ node->version < 0 ? Q_CREATE : Q_SET, 0, STR(META_TIER_OWNER_PATH),
				      { value.p, (int32_t)value.len }, node->version }, 1, on_node_stored, t);
	buf_release(&value);
}

static uint64_t repeat_pause_us(const struct tier *t)
{
	uint64_t us = 0;

	for (uint32_t i = 0; i < t->owner.claimant->repeats && us < lease_us(t); i++)
		us = us == 0 ? REPEAT_PAUSE_US : 2 * us;
	if (mutant(REPEATS_AT_ONCE))
		return 0;
	return min(us, lease_us(t));
}

bool tier_owner_lacks_listing(const struct tier *t)
{
	const struct owner_claimant *c = t->owner.claimant;

	return c->repeats >= REPEATS_UNTIL_PROBLEM && c->op.action == STORE_PUT;
}

static void on_store_changed(struct store_op *op, int err)
{
	struct tier *t = op->user;

	if (err != OK && op->action == STORE_PUT) {
		on_store_failure(t, op);
		return;
	}
	if (op->action == STORE_PUT)
		t->owner.failures = 0;
	t->owner.claimant->has_changed_store = err == OK;
	end_look(t, err == OK ? repeat_pause_us(t) : tier_owner_renewal_us(t));
}

static void change_store(struct tier *t, enum store_action action, struct tier_name claim)
{
	static const char body[] = "This says which Moldau cluster owns the objects beside it. Do not remove it.\n";
	struct owner_claimant *c = t->owner.claimant;
	char key[TIER_KEY_MAX] = "";

	tier_claim_format(&t->cluster_id, claim, key);
	/* Where listings lag, the next look asks for the same request. Without a pause that is hundreds a second. */
	if (c->op.action != action || strcmp(key, c->key) != 0)
		c->repeats = 0;
	else if (c->has_changed_store && ++c->repeats == REPEATS_UNTIL_PROBLEM)
		t->env->log(t->env, LOG_WARN, "the store's listing does not show a change that it has confirmed", key,
			    "Use a store whose listings are consistent, without a cache in front of it.");
	memcpy(c->key, key, sizeof c->key);
	c->op = (struct store_op){ .action = action, .key = c->key, .done = on_store_changed, .user = t,
				   .put = { .memory = body, .memory_len = sizeof body - 1 } };
	t->env->store->calls->submit(t->env->store, &c->op);
}

static void put_next_claim(struct tier *t)
{
	const struct meta_tier_claim *next = &t->owner.claimant->look.node.next;

	change_store(t, STORE_PUT, (struct tier_name){ .version = next->counter, .random = next->random });
}

/* An intent that is replaced keeps its random number, by which a late put of it is known. */
static void propose_claim(struct tier *t, uint64_t above, bool begins_term)
{
	struct meta_tier_owner *node = &t->owner.claimant->look.node;

	above = max(above, node->claim.counter);
	node->next.random = node->next.counter > 0 ? node->next.random : rng_next(&t->env->rng) | 1;
	node->next.counter = max(above, node->next.counter) + 1;
	node->next_begins_term = begins_term;
	t->owner.claimant->proposed = node->next;
	store_node(t);
}

static void commit_claim(struct tier *t)
{
	struct meta_tier_owner *node = &t->owner.claimant->look.node;

	if (node->next_begins_term) {
		backup_note_take_over(t, node->next.counter);
		node->term++;
		node->take_over_until_ms = 0;
		node->places_n = 0;
		add_members(t->catalog, node);
		add_own_place(node, t->owner.claimant->place);
	}
	t->owner.claimant->proposed = node->claim = node->next;
	node->next = (struct meta_tier_claim){ .counter = 0 };
	node->next_begins_term = false;
	store_node(t);
}

static void set_request(struct tier *t, enum meta_take_over kind, int64_t until_ms)
{
	t->owner.claimant->look.node.take_over = kind;
	t->owner.claimant->look.node.take_over_until_ms = until_ms;
	store_node(t);
}

static void take_step(struct tier *t, const struct owner_step *step)
{
	struct owner_claimant *c = t->owner.claimant;
	const struct tier_claims *claims = &c->look.claims;
	uint64_t renewal_us = tier_owner_renewal_us(t);

	if (step->action != OWNER_PUT_NEXT && step->action != OWNER_DELETE_OLDEST) {
		c->has_changed_store = false;
		c->repeats = 0;
	}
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
		c->look.node.next_begins_term = false;
		store_node(t);
		break;
	case OWNER_CONFIRM:
		c->has_added_place = true;
		add_own_place(&c->look.node, c->place);
		set_request(t, c->look.node.take_over, 0);
		break;
	case OWNER_REFUSE_REQUEST:
		set_request(t, META_TAKE_OVER_REFUSED, 0);
		break;
	case OWNER_REQUEST_REFILL:
		c->watch.own_request_us = tier_now_us(t);
		set_request(t, META_TAKE_OVER_IF_EMPTY,
			    tier_time_ms(t) + (int64_t)duration_us(t, OWNER_REFILL_REQUEST) / 1000);
		break;
	case OWNER_DELETE_OLDEST:
		must(claims->oldest_counter < c->look.node.claim.counter);
		change_store(t, STORE_DELETE,
			     (struct tier_name){ .version = claims->oldest_counter, .random = claims->oldest_random });
		break;
	}
}

static bool is_proposer(const struct owner_claimant *c, struct meta_tier_claim claim)
{
	return c->proposed.counter == claim.counter && c->proposed.random == claim.random;
}

static void decide(struct tier *t)
{
	struct owner_claimant *c = t->owner.claimant;
	const struct meta_tier_owner *node = &c->look.node;
	bool was_owner = has_place(node, c->place);
	struct owner_facts facts = {
		.lease_us = lease_us(t),
		.renewal_us = tier_owner_renewal_us(t),
		.standing = t->owner.standing,
		.node = *node,
		.claims = c->look.claims,
		.is_known_here = was_owner || has_place(node, c->place ^ MEMBER_MARK),
		.must_add_place = !was_owner && !c->has_added_place,
		.proposed_claim = is_proposer(c, node->claim),
		.proposed_next = is_proposer(c, node->next),
		.may_claim_first = node->claim.counter == 0 && tier_may_claim_first(t),
		.can_refill = !c->look.claims.has_claim && tier_can_refill_store(t, was_owner),
	};

	owner_watch_look(&c->watch, &c->rival, &facts, tier_now_us(t));
	if (node->next.counter == 0 || c->look.claims.has_next || tier_is_barred(&t->owner))
		t->owner.failures = 0;	/* otherwise the put has to succeed too */
	struct owner_step step = owner_plan_step(&facts);

	set_standing(t, step.standing);
	take_step(t, &step);
}

/* ---- when to look ---- */

void tier_owner_start(struct tier *t)
{
	static const struct owner_look_events events = { .on_seen = decide, .on_outdated = end_look,
							 .on_store_failure = on_store_failure };
	struct owner_claimant *c = mem_alloc(sizeof *c);

	c->place = broker_place(t->env);
	c->lister = owner_lister_new(t, &c->look, &events);
	t->owner.claimant = c;
}

bool tier_owner_has_news(const struct tier *t)
{
	return meta_tier_owner(t->catalog)->version != t->owner.claimant->watch.version.value;
}

/* An owner does not look at each renewal by another broker, only at one that is left unfinished. */
static void follow_node(struct tier *t, const struct meta_tier_owner *node)
{
	struct owner_claimant *c = t->owner.claimant;
	uint64_t now_us = tier_now_us(t);
	bool has_changed = owner_watch_node(&c->watch, node, now_us, tier_time_ms(t));
	uint64_t changed_us = c->watch.version.since_us;

	if (has_changed && (t->owner.standing != TIER_OWNER || node->take_over_until_ms != 0 || node->term != c->term))
		c->due_us = now_us;
	if (node->next.counter > 0 && t->owner.standing == TIER_OWNER && c->look.began_us < changed_us &&
	    age_us(t, changed_us) >= duration_us(t, OWNER_UNFINISHED_RENEWAL))
		c->due_us = now_us;
}

void tier_owner_tick(struct tier *t)
{
	struct owner_claimant *c = t->owner.claimant;
	const struct meta_tier_owner *node = meta_tier_owner(t->catalog);

	if (c->busy)
		return;
	if (t->hosted.n == 0 && t->catalog->tiers_n == 0 && node->take_over_until_ms == 0 && !backup_uses_store(t)) {
		tier_owner_forget(t);
		return;
	}
	follow_node(t, node);
	if (tier_now_us(t) >= c->due_us || (c->wanted && t->owner.standing == TIER_OWNER) ||
	    (c->wanted && t->owner.failures > 0 && !tier_is_barred(&t->owner))) {
		c->busy = true;
		owner_begin_look(c->lister);
	}
}

int tier_owner_ask_for_lease(struct tier *t, uint64_t asked_us)
{
	struct owner_claimant *c = t->owner.claimant;

	if (tier_owner_has_lease(t, asked_us))
		return OK;
	if (tier_is_barred(&t->owner) || c->failed_us >= asked_us ||
	    (!c->busy && tier_now_us(t) > asked_us + LEASE_WAIT_MAX_US))
		return E_FENCED;
	c->wanted = true;
	if (tier_catalog_is_ready(t))
		tier_owner_tick(t);
	return E_AGAIN;
}

void tier_owner_forget(struct tier *t)
{
	struct owner_claimant *c = t->owner.claimant;

	t->owner.standing = TIER_UNDECIDED;
	c->watch.has_begun = false;
	c->look.is_outdated = true;
	t->owner.failures = c->repeats = 0;
	c->due_us = 0;
	c->proposed = (struct meta_tier_claim){ .counter = 0 };
}
