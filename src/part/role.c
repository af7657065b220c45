/*
 * role.c - roles, the progress of followers, and the rule for a leader's high watermark. See role.h.
 *
 * A process may be killed between any two stores here. The role word changes with one store, and followers' entries
 * are only rewritten while the role word does not count them.
 */
#include "base/assert.h"
#include "base/minmax.h"
#include "part/table.h"

static uint32_t elapsed_ms(uint64_t now_ms, _Atomic uint32_t *then_ms)
{
	int32_t ms = (int32_t)((uint32_t)now_ms - atomic_load_explicit(then_ms, memory_order_relaxed));

	return (uint32_t)max(ms, 0);
}

struct part_follower *part_followers_of(struct part_table *t, struct part_record *r)
{
	uint64_t slot = (uint64_t)(r - (struct part_record *)(t->mem + t->at.records));

	return ((struct part_followers *)(t->mem + t->at.followers) + slot)->v;
}

static int find_follower(struct part_follower *v, int32_t id)
{
	for (int i = 0; i < PART_FOLLOWERS_MAX; i++)
		if (atomic_load(&v[i].id) == id)
			return i;
	return -1;
}

static bool counts_syncs(struct part_record *r)
{
	return atomic_load_explicit(&r->durability, memory_order_relaxed) != PART_REPLICATED;
}

/* The offset below which the follower has the log in the way that the durability class requires. */
static int64_t secured_offset(struct part_record *r, struct part_follower *f)
{
	int64_t end = atomic_load(&f->end), durable = atomic_load(&f->durable);

	return counts_syncs(r) && durable < end ? durable : end;
}

/* ---- the high watermark ---- */

static void insert_descending(int64_t *v, int32_t n, int64_t x)
{
	for (; n > 0 && v[n - 1] < x; n--)
		v[n] = v[n - 1];
	v[n] = x;
}

/*
 * ISR-2: durable on min_isr members of the ISR, since those that are joining may never get there; and on all members
 * but min_isr - 1, so that any min_isr of them include a copy.
 */
static int32_t durable_copies_needed(enum part_durability durability, int32_t members, int32_t min_isr, int32_t joining)
{
	int32_t all_but = members - (min_isr - 1);

	if (mutant(ONE_DURABLE_COPY))
		return 1;
	if (durability == PART_ALL)
		return members;
	return max(all_but, min_isr + joining);
}

uint64_t part_committable(struct part_table *t, struct part_record *r, uint64_t role, uint64_t end)
{
	uint32_t in_sync = part_role_in_sync(role), counted = in_sync | atomic_load(&r->joining);
	enum part_durability durability = atomic_load_explicit(&r->durability, memory_order_relaxed);
	int32_t min_isr = part_role_min_isr(role), members = 1;
	struct part_follower *v = part_followers_of(t, r);
	int64_t durable[PART_FOLLOWERS_MAX + 1] = { (int64_t)atomic_load(&r->durable) };
	int64_t to = (int64_t)end;
	bool awaits_all = atomic_load(&r->awaits) & PART_AWAITS_SYNCS;

	if (1 + __builtin_popcount(in_sync) < min_isr && !mutant(COMMITS_BELOW_MIN_ISR))
		return 0;		/* ISR-3 [KIP-966] */
	if (mutant(JOINING_NOT_COUNTED))
		counted = in_sync;
	for (int i = 0; i < PART_FOLLOWERS_MAX; i++) {
		if (!(counted >> i & 1))
			continue;
		int64_t follower_end = atomic_load(&v[i].end);

		/* Any member may be elected, so none may lack a committed record (ISR-1). */
		to = min(to, follower_end);
		insert_descending(durable, members++, atomic_load(&v[i].durable));
	}
	if (durability != PART_REPLICATED) {
		int32_t joining = __builtin_popcount(counted & ~in_sync);
		int32_t needed = durable_copies_needed(awaits_all ? PART_ALL : durability, members, min_isr, joining);
		int64_t enough = durable[min(needed, members) - 1];

		to = min(to, enough);
	}
	return (uint64_t)max(to, 0);
}

/* ---- roles ---- */

static _Atomic uint32_t *store_failures_of(struct part_table *t, struct part_record *r)
{
	return &((struct part_followers *)part_followers_of(t, r))->store_fails;
}

static _Atomic uint16_t *catch_up_of(struct part_follower *v, int i)
{
	return &((struct part_followers *)v)->catch_up[i];
}

uint32_t part_role_epoch_id(struct part_table *t, struct part_record *r)
{
	if (part_role_kind(atomic_load(&r->role)) != PART_LEADER)
		return 0;
	return atomic_load(&((struct part_followers *)part_followers_of(t, r))->epoch_id);
}

static void forget_progress(struct part_follower *v, int i, uint64_t now_ms)
{
	struct part_follower *f = &v[i];

	atomic_store(catch_up_of(v, i), PART_CATCH_UP_UNKNOWN);
	atomic_store(&f->end, -1);
	atomic_store(&f->durable, -1);
	atomic_store(&f->log_start, -1);
	atomic_store(&f->target, INT64_MAX);
	atomic_store(&f->caught_up_ms, (uint32_t)now_ms);
	atomic_store(&f->fetched_ms, (uint32_t)now_ms);
}

static bool is_assigned(const struct part_assignment *a, int32_t id)
{
	for (int32_t i = 0; i < a->followers_n; i++)
		if (a->followers[i] == id)
			return true;
	return false;
}

/* Gives each follower of the assignment an entry; returns the ISR as a mask of entries. */
static uint32_t place_followers(struct part_follower *v, const struct part_assignment *a, uint64_t now_ms)
{
	uint32_t in_sync = 0;

	for (int i = 0; i < PART_FOLLOWERS_MAX; i++)
		if (!is_assigned(a, atomic_load(&v[i].id)))
			atomic_store(&v[i].id, -1);
	for (int32_t k = 0; k < a->followers_n; k++) {
		int i = find_follower(v, a->followers[k]);

		if (i < 0) {
			i = find_follower(v, -1);
			must(i >= 0);
			forget_progress(v, i, now_ms);
			atomic_store(&v[i].id, a->followers[k]);
		}
		in_sync |= (a->in_sync >> k & 1) << i;
	}
	return in_sync;
}

static void become_leader(struct part_table *t, struct part_record *r, const struct part_assignment *a, uint64_t now_ms)
{
	struct part_follower *v = part_followers_of(t, r);
	uint64_t was = atomic_load(&r->role);
	int32_t epoch = a->role.leader_epoch;
	bool same_term = part_role_kind(was) == PART_LEADER && part_role_epoch(was) == epoch;

	if (!same_term) {
		atomic_store(&r->role, part_role_word(PART_FOLLOWER, epoch, 0, 0));
		atomic_store(&r->joining, 0);
		atomic_store(&r->filling, 0);
		atomic_store(&r->awaits, 0);
		atomic_store(&r->follower_reads, 0);
		atomic_store(&((struct part_followers *)v)->epoch_id, a->epoch_id);
		for (int i = 0; i < PART_FOLLOWERS_MAX; i++)
			atomic_store(&v[i].id, -1);
	}
	uint32_t in_sync = place_followers(v, a, now_ms);
	uint32_t removed = same_term ? part_role_in_sync(was) & ~in_sync : 0;

	atomic_store(&r->role, part_role_word(PART_LEADER, epoch, a->min_isr, in_sync));
	/* ISR-4: a proposal that was based on an older partition epoch can no longer be committed. */
	if (a->role.partition_epoch > atomic_load(&r->partition_epoch)) {
		atomic_store(&r->joining, 0);
		atomic_store(&r->awaits, 0);
	}
	for (int i = 0; i < PART_FOLLOWERS_MAX; i++)
		if (removed >> i & 1)	/* it may have left because it lost records */
			forget_progress(v, i, now_ms);
}

static int assign_locked(struct part_table *t, struct part_record *r, const struct part_pub *pub,
			 const struct part_assignment *a, uint64_t now_ms)
{
	const struct part_role *role = &a->role;
	int32_t current = part_role_epoch(atomic_load(&r->role));

	if (atomic_load(&r->suspect))
		return E_DAMAGED;
	if (role->leader_epoch < current || role->leader_epoch < part_last_epoch(pub) ||
	    (role->leader_epoch == current && role->partition_epoch < atomic_load(&r->partition_epoch)))
		return E_FENCED;
	atomic_store_explicit(&r->durability, role->durability, memory_order_relaxed);
	if (role->kind == PART_LEADER)
		become_leader(t, r, a, now_ms);
	else
		atomic_store(&r->role, part_role_word(role->kind, role->leader_epoch, 0, 0));
	atomic_store(&r->partition_epoch, role->partition_epoch);
	(void)part_advance(t, r, pub);
	return OK;
}

int part_assign_role(struct part_table *t, uint32_t slot, const struct part_assignment *a, uint64_t now_ms)
{
	struct part_record *r = part_record(t, slot);
	struct lock_held *held;
	struct part_pub pub;
	uint64_t wake = 0;
	int err = OK;

	must(a->role.leader_epoch >= 0 && a->followers_n <= PART_FOLLOWERS_MAX);
	if (r && a->role.kind == PART_LEADER && t->grow)	/* only replicas that have led take this memory */
		err = t->grow(t->grow_ctx, t->at.followers + (uint64_t)slot * sizeof(struct part_followers),
			      sizeof(struct part_followers));
	if (!err)
		err = part_hold(t, slot, r, &held, &pub, &wake);
	if (!err) {
		err = assign_locked(t, r, &pub, a, now_ms);
		part_unlock(t, r, held, &wake);
		wake |= err ? 0 : part_wakes_others(t, r);
	}
	part_tell(t, slot, wake);
	return err;
}

int part_become_leader(struct part_table *t, uint32_t slot, int32_t epoch)
{
	struct part_assignment a = { .role = part_get_role(t, slot) };

	a.role.kind = PART_SOLE;
	a.role.leader_epoch = epoch;
	return part_assign_role(t, slot, &a, 0);
}

struct part_role part_get_role(struct part_table *t, uint32_t slot)
{
	struct part_record *r = part_record(t, slot);

	if (!r)
		return (struct part_role){ .kind = PART_FOLLOWER, .leader_epoch = -1 };
	uint64_t role = atomic_load(&r->role);

	return (struct part_role){
		.kind = part_role_kind(role), .leader_epoch = part_role_epoch(role),
		.partition_epoch = atomic_load(&r->partition_epoch), .suspect = atomic_load(&r->suspect) != 0,
		.durability = atomic_load_explicit(&r->durability, memory_order_relaxed),
	};
}

void part_mark_suspect(struct part_record *r)
{
	if (part_role_kind(atomic_load(&r->role)) == PART_SOLE)
		return;
	atomic_store(&r->suspect, 1);
	atomic_store(&r->role, part_role_word(PART_FOLLOWER, -1, 0, 0));
}

void part_clear_suspect(struct part_table *t, uint32_t slot)
{
	struct part_record *r = part_record(t, slot);

	if (r)
		atomic_store(&r->suspect, 0);
}

/* ---- progress ---- */

/* ISR-5: a follower joins only with all that was committed, also by earlier leaders [KIP-320]. */
static int64_t join_offset(struct part_record *r, const struct part_pub *pub)
{
	int64_t high_watermark = (int64_t)atomic_load(&r->high_watermark), epoch_start = (int64_t)pub->w[W_END];

	if (part_last_epoch(pub) == part_role_epoch(atomic_load(&r->role)))
		epoch_start = atomic_load(&r->epochs[((uint32_t)pub->w[W_EPOCH] - 1) % PART_EPOCHS].start);
	return max(high_watermark, epoch_start);
}

/* Mostly the value stays 0, and then its cache line, which all followers share, is not written. */
static void note_catch_up(struct part_follower *v, int i, uint32_t took_ms)
{
	uint32_t took = took_ms / PART_CATCH_UP_UNIT_MS;

	if (took >= PART_CATCH_UP_UNKNOWN)
		took = PART_CATCH_UP_UNKNOWN - 1;
	if (atomic_load_explicit(catch_up_of(v, i), memory_order_relaxed) != took)
		atomic_store_explicit(catch_up_of(v, i), (uint16_t)took, memory_order_relaxed);
}

/* A follower of a busy partition never has the log end. It keeps up when it reaches what was the log end before. */
static void update_target(struct part_record *r, struct part_follower *v, int i, int64_t leader_end, uint64_t now_ms)
{
	struct part_follower *f = &v[i];
	int64_t secured = secured_offset(r, f), target = atomic_load(&f->target);

	if (secured >= target || secured >= leader_end) {
		note_catch_up(v, i, secured >= leader_end ? 0 : elapsed_ms(now_ms, &f->caught_up_ms));
		atomic_store_explicit(&f->caught_up_ms, (uint32_t)now_ms, memory_order_relaxed);
	}
	if (target != leader_end && (secured >= target || target == INT64_MAX))
		atomic_store_explicit(&f->target, leader_end, memory_order_relaxed);
}

static void update_lag(struct part_record *r, struct part_follower *v, int i, int64_t leader_end, uint64_t now_ms)
{
	atomic_store_explicit(&v[i].fetched_ms, (uint32_t)now_ms, memory_order_relaxed);
	update_target(r, v, i, leader_end, now_ms);
}

static uint32_t read_catch_up_ms(struct part_follower *v, int i)
{
	uint16_t took = atomic_load_explicit(catch_up_of(v, i), memory_order_relaxed);

	return took == PART_CATCH_UP_UNKNOWN ? UINT32_MAX : took * PART_CATCH_UP_UNIT_MS;
}

static _Atomic uint32_t *broker_fetched_ms(struct part_table *t, int32_t id)
{
	return &t->h->fetched_ms[(uint32_t)id % PART_BROKER_CLOCKS];
}

void part_record_fetch(struct part_table *t, int32_t id, uint64_t now_ms)
{
	atomic_store_explicit(broker_fetched_ms(t, id), (uint32_t)now_ms, memory_order_relaxed);
}

/* Nothing is recorded for an idle partition, so the lag of a follower that had all begins when somebody first sees
 * that there is more. */
static void read_times(struct part_table *t, struct part_record *r, int i, int64_t leader_end, uint64_t now_ms,
		       struct part_follower_view *v)
{
	struct part_follower *followers = part_followers_of(t, r), *f = &followers[i];
	bool lags = secured_offset(r, f) < leader_end;
	uint32_t broker_ms = atomic_load_explicit(broker_fetched_ms(t, v->id), memory_order_relaxed);
	int32_t broker_silent_ms = (int32_t)((uint32_t)now_ms - broker_ms);

	if (lags && now_ms != 0 && secured_offset(r, f) >= atomic_load(&f->target))
		update_target(r, followers, i, leader_end, now_ms);
	v->catch_up_ms = lags && !mutant(SLOW_FOLLOWER_JOINS) ? read_catch_up_ms(followers, i) : 0;
	v->lag_ms = lags ? elapsed_ms(now_ms, &f->caught_up_ms) : 0;
	v->silent_ms = elapsed_ms(now_ms, &f->fetched_ms);
	if (v->in_sync && broker_ms != 0 && broker_silent_ms < (int64_t)v->silent_ms)
		v->silent_ms = (uint32_t)max(broker_silent_ms, 0);
}

static bool is_known(struct part_follower *f, const struct part_progress *p)
{
	return atomic_load(&f->broker_epoch) == (uint32_t)p->broker_epoch && atomic_load(&f->end) >= 0 &&
	       (p->durable ? atomic_load(&f->durable) >= p->offset :
			     atomic_load(&f->end) == p->offset && atomic_load(&f->log_start) == p->log_start);
}

static int record_locked(struct part_record *r, const struct part_pub *pub, struct part_follower *v, int i,
			 const struct part_progress *p, uint64_t now_ms, unsigned *ret_flags)
{
	struct part_follower *f = &v[i];
	uint32_t bit = 1U << i;
	int32_t newer = (int32_t)((uint32_t)p->broker_epoch - atomic_load(&f->broker_epoch));

	if (p->offset < 0 || p->offset > (int64_t)pub->w[W_END])
		return E_RANGE;
	if (atomic_load(&f->end) >= 0 && newer < 0)
		return E_FENCED;
	if (newer != 0) {		/* [KIP-903] */
		forget_progress(v, i, now_ms);
		atomic_store(&f->broker_epoch, (uint32_t)p->broker_epoch);
	}
	if (atomic_load(&f->end) < 0) {
		*ret_flags |= PART_PROGRESS_FIRST;
		atomic_fetch_and(&r->filling, ~bit);
	}

	/* A follower that starts with an empty log cannot keep a value whose tombstone was purged (PURGE-2). */
	if (p->empty)
		atomic_fetch_or(&r->filling, bit);
	if (!p->durable) {
		atomic_store(&f->log_start, p->log_start);
		atomic_store(&f->end, p->offset);
	} else if (p->offset > atomic_load(&f->durable)) {
		atomic_store(&f->durable, p->offset);
	}
	update_lag(r, v, i, (int64_t)pub->w[W_END], now_ms);
	return OK;
}

/* The entry of the follower if this replica leads in the given epoch; otherwise -1. */
static int find_led(struct part_table *t, struct part_record *r, int32_t leader_epoch, int32_t id)
{
	uint64_t role = r ? atomic_load(&r->role) : 0;

	if (part_role_kind(role) != PART_LEADER || part_role_epoch(role) != leader_epoch || id < 0)
		return -1;
	return find_follower(part_followers_of(t, r), id);
}

int part_record_progress(struct part_table *t, uint32_t slot, const struct part_progress *p, uint64_t now_ms,
			 unsigned *ret_flags, uint64_t *ret_wake)
{
	struct part_record *r = part_record(t, slot);
	int i = find_led(t, r, p->leader_epoch, p->id);
	struct lock_held *held;
	struct part_pub pub;
	uint64_t commit;

	*ret_flags = 0;
	*ret_wake = 0;
	if (i < 0)
		return E_FENCED;
	struct part_follower *v = part_followers_of(t, r), *f = &v[i];
	_Atomic uint32_t *store_fails = store_failures_of(t, r);

	if (p->store_fails)
		atomic_fetch_or(store_fails, 1U << i);
	else if (!p->durable && atomic_load(store_fails) >> i & 1)
		atomic_fetch_and(store_fails, ~(1U << i));
	/* An idle partition: only times change, which gate nothing. */
	if (is_known(f, p) && (!p->empty || atomic_load(&r->filling) >> i & 1)) {
		part_peek(r, &pub, &commit);
		update_lag(r, v, i, (int64_t)pub.w[W_END], now_ms);
		return OK;
	}
	int err = part_hold(t, slot, r, &held, &pub, ret_wake);

	if (err)
		return err;
	err = find_led(t, r, p->leader_epoch, p->id) == i ? record_locked(r, &pub, v, i, p, now_ms, ret_flags) :
							    E_FENCED;
	if (!err && part_advance(t, r, &pub))
		*ret_wake |= atomic_load(&r->wait_hw);
	if (!err && !(part_role_in_sync(atomic_load(&r->role)) >> i & 1) &&
	    atomic_load(&f->end) >= join_offset(r, &pub))
		*ret_flags |= PART_PROGRESS_JOINS;
	part_unlock(t, r, held, ret_wake);
	return err;
}

uint32_t part_get_followers(struct part_table *t, uint32_t slot, uint64_t now_ms,
			    struct part_follower_view ret[PART_FOLLOWERS_MAX])
{
	struct part_record *r = part_record(t, slot);
	uint64_t role = r ? atomic_load(&r->role) : 0, commit;
	struct part_pub pub;
	uint32_t n = 0;

	if (part_role_kind(role) != PART_LEADER)
		return 0;
	part_peek(r, &pub, &commit);
	for (int i = 0; i < PART_FOLLOWERS_MAX; i++) {
		struct part_follower *f = part_followers_of(t, r) + i;
		struct part_follower_view *v = &ret[n];

		v->id = atomic_load(&f->id);
		if (v->id < 0)
			continue;
		n++;
		v->broker_epoch = atomic_load(&f->broker_epoch);
		v->end = atomic_load(&f->end);
		v->log_start = atomic_load(&f->log_start);
		v->in_sync = part_role_in_sync(role) >> i & 1;
		v->store_fails = atomic_load(store_failures_of(t, r)) >> i & 1;
		read_times(t, r, i, (int64_t)pub.w[W_END], now_ms, v);
		v->joining = atomic_load(&r->joining) >> i & 1;
		v->caught_up = v->joining ? secured_offset(r, f) >= atomic_load(&r->join_offset) :
					    v->end >= join_offset(r, &pub);
	}
	return n;
}

int part_begin_join(struct part_table *t, uint32_t slot, int32_t id)
{
	struct part_record *r = part_record(t, slot);
	struct lock_held *held;
	struct part_pub pub;
	uint64_t wake = 0;
	int err = part_hold(t, slot, r, &held, &pub, &wake);

	if (!err) {
		int i = find_led(t, r, part_role_epoch(atomic_load(&r->role)), id);
		int64_t needed = join_offset(r, &pub);

		err = i < 0 ? E_FENCED : atomic_load(&part_followers_of(t, r)[i].end) < needed ? E_RANGE : OK;
		if (!err) {
			atomic_store(&r->join_offset, needed);
			atomic_fetch_or(&r->joining, 1u << i);
		}
		part_unlock(t, r, held, &wake);
	}
	part_tell(t, slot, wake);
	return err;
}

static bool are_members_durable(struct part_table *t, struct part_record *r, int64_t offset)
{
	uint32_t members = part_role_in_sync(atomic_load(&r->role)) | atomic_load(&r->joining);

	for (int i = 0; i < PART_FOLLOWERS_MAX; i++)
		if (members >> i & 1 && atomic_load(&part_followers_of(t, r)[i].durable) < offset)
			return false;
	return (int64_t)atomic_load(&r->durable) >= offset;
}

int part_await_durable_members(struct part_table *t, uint32_t slot)
{
	struct part_record *r = part_record(t, slot);
	struct lock_held *held;
	struct part_pub pub;
	uint64_t wake = 0;
	int err = part_hold(t, slot, r, &held, &pub, &wake);

	if (!err) {
		err = part_role_kind(atomic_load(&r->role)) == PART_LEADER ? OK : E_FENCED;
		if (!err) {
			atomic_fetch_or(&r->awaits, PART_AWAITS_SYNCS);
			err = are_members_durable(t, r, join_offset(r, &pub)) ? OK : E_AGAIN;
		}
		part_unlock(t, r, held, &wake);
	}
	part_tell(t, slot, wake);
	return err;
}

/* ---- handovers ---- */

bool part_appends_paused(struct part_record *r)
{
	return (atomic_load(&r->awaits) & PART_AWAITS_SUCCESSOR) && part_online(r) &&
	       part_role_kind(atomic_load(&r->role)) == PART_LEADER;
}

bool part_wait_for_handover(struct part_table *t, struct part_record *r)
{
	if (!part_appends_paused(r))
		return false;
	atomic_fetch_or(&r->busy, UINT64_C(1) << t->self);	/* part_assign_role() takes the mask when it unlocks */
	return part_appends_paused(r);
}

int part_pause_appends(struct part_table *t, uint32_t slot, int64_t *ret_end)
{
	struct part_record *r = part_record(t, slot);
	struct lock_held *held;
	struct part_pub pub;
	uint64_t wake = 0;
	int err = part_hold(t, slot, r, &held, &pub, &wake);

	if (!err) {
		atomic_fetch_or(&r->awaits, PART_AWAITS_SUCCESSOR);
		*ret_end = (int64_t)pub.w[W_END];
		part_unlock(t, r, held, &wake);
	}
	part_tell(t, slot, wake);
	return err;
}

void part_resume_appends(struct part_table *t, uint32_t slot)
{
	struct part_record *r = part_record(t, slot);

	if (!r || !(atomic_load(&r->awaits) & PART_AWAITS_SUCCESSOR))
		return;
	atomic_fetch_and(&r->awaits, ~(uint32_t)PART_AWAITS_SUCCESSOR);
	part_tell(t, slot, atomic_load(&r->busy));
}

/* ---- reads from followers ---- */

void part_set_follower_reads(struct part_table *t, uint32_t slot)
{
	struct part_record *r = part_record(t, slot);

	if (r)
		atomic_store(&r->follower_reads, 1);
}

bool part_has_follower_reads(struct part_table *t, uint32_t slot)
{
	struct part_record *r = part_record(t, slot);

	return r && atomic_load_explicit(&r->follower_reads, memory_order_relaxed) != 0;
}
