/* owner.c - see owner.h. A look lists the claims, reads the owner's node again, and takes at most one step. */
#include "base/conf.h"
#include "base/crc32c.h"
#include "base/mutant.h"
#include "broker/tier/backup/backup.h"
#include "broker/tier/retention.h"

#define LEASE_MIN_US 1000000
#define LEASE_MAX_US 5000000
#define RENEWALS_PER_SWEEP 12
#define RENEWAL_WITH_BACKUP_US 15000000	/* a restore waits for two to be missed */
#define RIVAL_RENEWALS 2		/* that another cluster must miss before it counts as gone */
#define RETRY_US 200000
#define NODE_BYTES 1024

static uint64_t lease_us(const struct tier *t)
{
	uint64_t us = t->sweep_interval_us / 2;

	return us < LEASE_MIN_US ? LEASE_MIN_US : us > LEASE_MAX_US ? LEASE_MAX_US : us;
}

static uint64_t renewal_us(const struct tier *t)
{
	uint64_t us = t->sweep_interval_us / RENEWALS_PER_SWEEP;

	if (us > RENEWAL_WITH_BACKUP_US && backup_uses_store(t))
		us = RENEWAL_WITH_BACKUP_US;
	return us > 2 * lease_us(t) ? us : 2 * lease_us(t);
}

uint64_t tier_owner_renewal_us(const struct tier *t)
{
	return renewal_us(t);
}

static bool has_lasted(const struct tier *t, uint64_t since_us, uint64_t us)
{
	return tier_now_us(t) >= since_us + us;
}

bool tier_owner_has_lease(const struct tier *t, uint64_t asked_us)
{
	const struct tier_owner *o = &t->owner;

	return o->standing == TIER_OWNER && (o->verified_us >= asked_us || !has_lasted(t, o->verified_us, lease_us(t)));
}

bool tier_owner_has_rival(const struct tier *t)
{
	return tier_is_barred(&t->owner) && t->owner.rival_us != 0 &&
	       !has_lasted(t, t->owner.rival_us, RIVAL_RENEWALS * renewal_us(t));
}

/* ---- where this broker runs ---- */

/* A store beside the log directory, as that of `moldau dev`, is moved and copied together with it. */
uint32_t tier_owner_find_place(const struct role_env *env)
{
	const char *root = conf_str(env->conf, "rsm.config.storage.root"), *slash = root ? strrchr(root, '/') : NULL;
	uint32_t place = crc32c(0, env->log_dir, strlen(env->log_dir));
	struct conf_listener listeners[CONF_LISTENERS_MAX];
	char err[CONF_ERR_BYTES];
	int n = conf_listeners(env->conf, listeners, err);

	if (slash && slash > root && strncmp(env->log_dir, root, (size_t)(slash + 1 - root)) == 0)
		return (uint32_t)env->node_id;
	struct str host = n > 0 ? listeners[conf_inter_broker_listener(env->conf, listeners, n)].adv_host : STR_NULL;

	host = host.len > 0 ? host : str_of(conf_str(env->conf, "host.name"));
	return host.len > 0 ? crc32c(place, host.p, (size_t)host.len) : place;
}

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

/* ---- what is at stake ---- */

/* No broker has a tiered replica then, but one has to claim the store, so that the topics' nodes can be purged. */
static bool has_only_deleted_empty_tiers(const struct tier *t)
{
	struct image_topic topic;

	for (uint32_t i = 0; i < t->catalog->tiers_n; i++) {
		const struct meta_tier_topic *tiers = t->catalog->tiers[i];

		if (image_topic_by_id(t->image, &tiers->id, &topic))
			return false;
		for (int32_t p = 0; p < tiers->parts_n; p++)
			if (tiers->parts[p].sequence > 0)
				return false;
	}
	return t->catalog->tiers_n > 0;
}

/* A backup needs a claim too, but it is for those with tiered records to say where these are. */
static bool claims_without_replicas(const struct tier *t)
{
	bool has_tiered_records = false;

	for (uint32_t i = 0; i < t->catalog->tiers_n; i++)
		for (int32_t p = 0; p < t->catalog->tiers[i]->parts_n; p++)
			has_tiered_records |= meta_tier_has_segments(&t->catalog->tiers[i]->parts[p]);
	return has_only_deleted_empty_tiers(t) || (backup_uses_store(t) && !has_tiered_records);
}

/* Whether nothing shows that the cluster's records are in another store than this broker's. */
static bool may_claim_first(const struct tier *t)
{
	struct part_view view;

	for (uint32_t i = 0; i < t->hosted.n; i++) {
		const struct tier_replica *r = t->hosted.v[i];
		const struct meta_tier *node = meta_tier(t->catalog, &r->topic_id, r->partition);

		if (part_view(t->env->table, r->slot, &r->topic_id, &view) != OK ||
		    (view.local_log_start > view.log_start &&
		     view.local_log_start > (node ? meta_tier_highest_end(node) : 0)) ||
		    (node && meta_tier_has_segments(node) && !r->confirmed))
			return false;
	}
	return t->hosted.n > 0 || claims_without_replicas(t);
}

/*
 * Whether this broker may claim an empty store by itself: if nothing is stored, or if it has never seen the cluster's
 * claim, as when the first one went to a mistyped prefix, and its disk has every tiered record.
 */
static bool can_refill_store(const struct tier *t)
{
	uint32_t stored = 0;
	struct image_broker broker;
	struct part_view view;

	for (uint32_t i = 0; i < image_brokers(t->image); i++) {
		image_broker_at(t->image, i, &broker);
		if (broker.fenced)	/* it may be the one that has the right store */
			return false;
	}
	for (uint32_t i = 0; i < t->catalog->tiers_n; i++)
		for (int32_t p = 0; p < t->catalog->tiers[i]->parts_n; p++)
			stored += meta_tier_has_segments(&t->catalog->tiers[i]->parts[p]);
	if (stored > 0 && has_place(&t->owner.node, t->owner.place))
		return false;
	for (uint32_t i = 0; i < t->hosted.n; i++) {
		const struct tier_replica *r = t->hosted.v[i];
		const struct meta_tier *node = meta_tier(t->catalog, &r->topic_id, r->partition);

		if (part_view(t->env->table, r->slot, &r->topic_id, &view) != OK ||
		    view.local_log_start > view.log_start)
			return false;
		stored -= node && meta_tier_has_segments(node) && view.high_watermark >= node->end;
	}
	return (t->hosted.n > 0 || claims_without_replicas(t)) && stored == 0;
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
		t->env->log(t->env, 3, messages[t->owner.standing], NULL, "`moldau health` says what to do.");
}

static void set_standing(struct tier *t, enum tier_standing standing)
{
	struct tier_owner *o = &t->owner;
	enum tier_standing was = o->standing;

	o->standing = standing;
	if (standing != was) {
		o->undecided_us = tier_now_us(t);
		log_standing(t);
	}
	o->was_barred |= tier_is_barred(o);
	if (standing != TIER_OWNER)
		return;
	o->verified_us = o->began_us;
	o->rival_counter = o->rival_us = 0;
	o->wanted = false;
	if (o->was_barred || (o->term != 0 && o->term != o->node.term)) {
		t->env->log(t->env, 1, "this cluster owns the store now", NULL, NULL);
		tier_forget_store(t);
		o->has_added_place = o->was_barred = false;
	}
	o->term = o->node.term;
}

static void on_store_failure(struct tier *t)
{
	struct tier_owner *o = &t->owner;

	o->failed_us = o->began_us;
	o->wanted = false;
	o->failures++;
	memcpy(o->message, o->op.message, sizeof o->message);
	tier_count(t, COUNT_TIER_COPY_ERRORS, 1);
	if (tier_now_us(t) >= t->next_log_us) {
		t->next_log_us = tier_now_us(t) + TIER_LOG_INTERVAL_US;
		t->env->log(t->env, 2, "the cluster's claim on the store could not be verified: uploads wait",
			    o->op.message, o->op.hint);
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
	const struct meta_tier_owner *node = &t->owner.node;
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
	end_look(t, err == OK ? 0 : renewal_us(t));
}

static void change_store(struct tier *t, enum store_action action, struct tier_name claim)
{
	static const char body[] = "This says which Moldau cluster owns the objects beside it. Do not remove it.\n";
	struct tier_owner *o = &t->owner;

	tier_claim_format(&t->cluster_id, claim, o->key);
	o->op = (struct store_op){ .action = action, .key = o->key, .done = on_store_changed, .user = t,
				   .put = { .memory = body, .memory_len = sizeof body - 1 } };
	t->env->store->calls->submit(t->env->store, &o->op);
}

static void put_next_claim(struct tier *t)
{
	change_store(t, STORE_PUT, (struct tier_name){ t->owner.node.next.counter, t->owner.node.next.random });
}

/* An intent that is replaced keeps its random number, by which a late put of it is known. */
static void propose_claim(struct tier *t, uint64_t above, bool begins_term)
{
	struct meta_tier_owner *node = &t->owner.node;

	above = above > node->claim.counter ? above : node->claim.counter;
	node->next.random = node->next.counter > 0 ? node->next.random : rng_next(&t->env->rng) | 1;
	node->next.counter = (above > node->next.counter ? above : node->next.counter) + 1;
	node->next_begins_term = begins_term;
	t->owner.proposed = node->next;
	store_node(t);
}

static void commit_claim(struct tier *t)
{
	struct meta_tier_owner *node = &t->owner.node;

	if (node->next_begins_term) {
		backup_note_take_over(t, node->next.counter);
		node->term++;
		node->take_over_until_ms = 0;
		node->places_n = 0;
		add_place(node, t->owner.place);
	}
	t->owner.proposed = node->claim = node->next;
	node->next = (struct meta_tier_claim){ 0, 0 };
	node->next_begins_term = false;
	store_node(t);
}

/* ---- decisions ---- */

static bool is_proposer(const struct tier_owner *o, struct meta_tier_claim claim)
{
	return o->proposed.counter == claim.counter && o->proposed.random == claim.random;
}

static bool is_foreign(const struct tier_owner *o)
{
	return o->claims.other_counter > 0 && o->claims.other_counter >= o->node.claim.counter;
}

/* How much longer another cluster that has used the store must stay silent until it counts as gone. */
static uint64_t silence_left_us(const struct tier *t)
{
	const struct tier_owner *o = &t->owner;
	uint64_t until_us = o->silent_us + RIVAL_RENEWALS * renewal_us(t), now_us = tier_now_us(t);

	return (o->standing == TIER_FOREIGN || o->standing == TIER_MOVED) && until_us > now_us ? until_us - now_us : 0;
}

/* A broker that owns its store refuses the request. The others give it time, and those with an empty store more. */
static bool may_take_over(const struct tier *t)
{
	const struct tier_owner *o = &t->owner;
	bool is_empty = o->claims.other_counter == 0 && !o->claims.has_claim;

	if (o->node.take_over_until_ms <= tier_wall_ms(t))
		return false;
	if (o->node.take_over == META_TAKE_OVER_ASKED && silence_left_us(t) > 0)
		return false;
	if (o->node.take_over == META_TAKE_OVER_IF_EMPTY)
		return is_empty && has_lasted(t, o->request_us, 3 * lease_us(t)) && can_refill_store(t);
	return has_lasted(t, o->request_us, is_empty ? lease_us(t) : lease_us(t) / 2);
}

/* Above a renewal that the owner may be making at this moment. */
static void begin_take_over(struct tier *t)
{
	propose_claim(t, t->owner.claims.other_counter + 1, true);
}

/* Only its proposer stores such a claim, so that it gets into one store. */
static void continue_new_term(struct tier *t)
{
	struct tier_owner *o = &t->owner;
	struct meta_tier_owner *node = &o->node;
	bool asked = node->take_over_until_ms > tier_wall_ms(t);
	bool is_overtaken = asked ? o->claims.other_counter >= node->next.counter : is_foreign(o);
	bool is_abandoned = has_lasted(t, o->next_us, 4 * lease_us(t));

	if (!tier_is_barred(o))
		set_standing(t, TIER_UNDECIDED);
	if (o->claims.has_next && !is_overtaken) {
		o->stored_us = o->stored_counter == node->next.counter ? o->stored_us : tier_now_us(t);
		o->stored_counter = node->next.counter;
		if (o->claims.other_counter == 0 || has_lasted(t, o->stored_us, lease_us(t) + lease_us(t) / 2))
			commit_claim(t);
		else
			end_look(t, lease_us(t) / 4);
	} else if (!is_overtaken && is_proposer(o, node->next)) {
		put_next_claim(t);
	} else if (!is_abandoned && !is_proposer(o, node->next)) {
		end_look(t, RETRY_US);
	} else if (may_take_over(t)) {
		begin_take_over(t);
	} else {
		node->next_begins_term = false;		/* it stays known as this cluster's */
		store_node(t);
	}
}

static void stand_back(struct tier *t, enum tier_standing standing)
{
	struct tier_owner *o = &t->owner;
	int64_t left_ms = o->node.take_over_until_ms - tier_wall_ms(t);
	bool asked = left_ms > 0;

	if (o->rival_counter != 0 && o->claims.other_counter > o->rival_counter)
		o->silent_us = o->rival_us = tier_now_us(t);
	if (!tier_is_barred(o))
		o->silent_us = tier_now_us(t);
	o->rival_counter = o->claims.has_claim && !is_foreign(o) ? o->node.claim.counter : o->claims.other_counter;
	set_standing(t, standing);
	if (asked && o->node.take_over == META_TAKE_OVER_ASKED &&
	    (tier_owner_has_rival(t) || silence_left_us(t) > (uint64_t)left_ms * 1000)) {
		o->node.take_over_until_ms = 0;
		o->node.take_over = META_TAKE_OVER_REFUSED;
		store_node(t);
	} else if (may_take_over(t)) {
		begin_take_over(t);
	} else if (standing == TIER_UNCLAIMED && !asked && o->claims.other_counter == 0 && !o->claims.has_next &&
		   (o->asked_us == 0 || has_lasted(t, o->asked_us, 6 * lease_us(t))) && can_refill_store(t)) {
		o->asked_us = tier_now_us(t);
		o->node.take_over_until_ms = tier_wall_ms(t) + 6 * (int64_t)lease_us(t) / 1000;
		o->node.take_over = META_TAKE_OVER_IF_EMPTY;
		store_node(t);
	} else {
		end_look(t, asked || standing == TIER_UNDECIDED ? lease_us(t) / 4 : lease_us(t));
	}
}

/* The store has the cluster's claim, and no newer one but its own. */
static void keep_claim(struct tier *t)
{
	struct tier_owner *o = &t->owner;
	struct meta_tier_owner *node = &o->node;
	bool is_fresh = node->claim.counter > o->inherited;
	bool is_at_home = is_fresh || has_place(node, o->place) || mutant(IGNORES_PLACE);
	bool is_lonely = o->standing == TIER_MOVED || has_lasted(t, o->undecided_us, 2 * lease_us(t));

	if (is_at_home)
		set_standing(t, is_fresh ? TIER_OWNER : TIER_UNDECIDED);
	if (is_fresh &&
	    (node->take_over_until_ms != 0 || (!o->has_added_place && !has_place(node, o->place)))) {
		o->has_added_place = true;
		node->take_over_until_ms = 0;
		add_place(node, o->place);
		store_node(t);
	} else if (o->claims.has_next) {
		commit_claim(t);
	} else if (node->next.counter > 0 && is_at_home) {
		put_next_claim(t);
	} else if (node->next.counter == 0 && (!is_fresh || has_lasted(t, o->claim_us, renewal_us(t)))) {
		propose_claim(t, 0, false);	/* if this broker is new, one that is at home stores it */
	} else if (!is_at_home) {
		stand_back(t, is_lonely ? TIER_MOVED : TIER_UNDECIDED);
	} else if (is_proposer(o, node->claim) && o->claims.oldest.version < node->claim.counter) {
		change_store(t, STORE_DELETE, o->claims.oldest);
	} else {
		end_look(t, renewal_us(t) + rng_next(&t->env->rng) % (renewal_us(t) / 4));
	}
}

static void decide(struct tier *t)
{
	struct tier_owner *o = &t->owner;
	bool is_first = o->node.claim.counter == 0;

	if (o->node.next.counter == 0 || o->claims.has_next || tier_is_barred(o))
		o->failures = 0;	/* otherwise the put has to succeed too */
	if (o->node.next_begins_term)
		continue_new_term(t);
	else if (mutant(IGNORES_NEWER_CLAIM) && is_foreign(o))
		keep_claim(t);
	else if (is_foreign(o))
		stand_back(t, TIER_FOREIGN);
	else if (is_first && may_claim_first(t))
		propose_claim(t, 0, true);
	else if (is_first && !tier_is_barred(o) && !has_lasted(t, o->undecided_us, 2 * lease_us(t)))
		stand_back(t, TIER_UNDECIDED);
	else if (is_first || !o->claims.has_claim)
		stand_back(t, TIER_UNCLAIMED);
	else
		keep_claim(t);
}

/* ---- a look ---- */

/* With the same node before and after it, the listing has every claim of this cluster that counts, and no other. */
static void on_node_read(void *ctx, int err, int64_t zxid, const struct q_node *v, uint32_t n)
{
	struct tier *t = ctx;
	bool is_same = t->owner.node.version < 0 ? err == E_NOENT :
						   err == OK && n > 0 && v[0].version == t->owner.node.version;

	(void)zxid;
	if (is_same && !t->owner.outdated && tier_catalog_is_ready(t))
		decide(t);
	else
		end_look(t, err == OK || err == E_NOENT ? 0 : RETRY_US);
}

static void note_claim(struct tier_owner *o, struct tier_name claim)
{
	const struct meta_tier_owner *node = &o->node;

	if (o->claims.oldest.version == 0)
		o->claims.oldest = claim;
	if (claim.random == node->claim.random && claim.version <= node->claim.counter)
		o->claims.has_claim |= claim.version == node->claim.counter;
	else if (claim.random == node->next.random && claim.version <= node->next.counter)
		o->claims.has_next |= claim.version == node->next.counter;
	else
		o->claims.other_counter = claim.version;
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
			note_claim(&t->owner, claim);
	if (!tier_catalog_is_ready(t)) {
		end_look(t, RETRY_US);
	} else if (!op->list.ret_more && t->owner.skipped_old && !t->owner.claims.has_claim) {
		t->owner.has_many_claims = false;
		end_look(t, 0);
	} else if (op->list.ret_more) {
		t->owner.has_many_claims |= op->list.ret_n == TIER_CLAIMS_PAGE;
		op->list.after = op->list.entries[op->list.ret_n - 1].key;
		t->env->store->calls->submit(t->env->store, op);
	} else {
		q_get(t->q, STR(META_TIER_OWNER_PATH), false, on_node_read, t);
	}
}

static void begin_look(struct tier *t)
{
	struct tier_owner *o = &t->owner;

	o->busy = true;
	o->outdated = false;
	o->began_us = tier_now_us(t);
	o->node = *meta_tier_owner(t->catalog);
	o->claims = (struct tier_claims){ .has_claim = false };
	tier_claim_prefix(&t->cluster_id, o->key);
	o->op = (struct store_op){ .action = STORE_LIST, .key = o->key, .done = on_listed, .user = t,
				   .list = { .entries = o->page, .cap = TIER_CLAIMS_PAGE } };
	o->skipped_old = o->has_many_claims && o->standing == TIER_OWNER && o->node.claim.counter > 1;
	if (o->skipped_old) {
		tier_claim_format(&t->cluster_id, (struct tier_name){ o->node.claim.counter - 1, 0 }, o->page[0].key);
		o->op.list.after = o->page[0].key;
	}
	t->env->store->calls->submit(t->env->store, &o->op);
}

/* An owner does not look at each renewal by another broker, only at one that is left unfinished. */
static void follow_node(struct tier *t, const struct meta_tier_owner *node)
{
	struct tier_owner *o = &t->owner;
	uint64_t now_us = tier_now_us(t);

	if (!o->has_inherited) {
		o->inherited = node->next.counter > node->claim.counter ? node->next.counter : node->claim.counter;
		o->undecided_us = o->claim_us = o->next_us = o->version_us = now_us;
		o->has_inherited = true;
	}
	if (node->claim.counter != o->claim_counter)
		o->claim_us = now_us;
	if (node->next.counter != o->next_counter)
		o->next_us = now_us;
	if (node->take_over_until_ms != o->request_until_ms)
		o->request_us = now_us;
	if (node->version != o->version) {
		o->version_us = now_us;
		if (o->standing != TIER_OWNER || node->take_over_until_ms != 0 || node->term != o->term)
			o->due_us = now_us;
	}
	if (node->next.counter > 0 && o->standing == TIER_OWNER && o->began_us < o->version_us &&
	    has_lasted(t, o->version_us, lease_us(t) / 10))
		o->due_us = now_us;
	o->claim_counter = node->claim.counter;
	o->next_counter = node->next.counter;
	o->request_until_ms = node->take_over_until_ms;
	o->version = node->version;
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
	o->has_inherited = false;
	o->outdated = true;
	o->failures = 0;
	o->due_us = 0;
	o->proposed = (struct meta_tier_claim){ 0, 0 };
}
