/*
 * spare.c - see spare.h.
 *
 *                              it takes over from a lost broker
 *     broker.spare=true --> spare ------------------------------> active
 *                             ^                                    |  ^
 *      it has no replica left |             it is away for the delay|  | it is back, and its successor
 *                             |                                    v  | is away for the delay
 *                             '--------------------------------- replaced
 */
#include "controller/spare.h"

#include "base/array.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "controller/controller.h"
#include "controller/partition.h"
#include "meta/level.h"

#define RECORD_BYTES_MAX (1U << 20)

struct spare_planner {
	struct control *x;
	const struct meta *m;
	const struct spare_quorum *quorum;
	struct spare_plan *plan;
	struct spare_record record;	/* as the batch leaves it */
	bool is_changed;
};

/* ---- the record ---- */

/* With room for an entry for each broker. */
static void copy_record(struct spare_planner *k)
{
	if (k->m->spares)
		k->record = k->m->spares->record;
	const struct spare_entry *entries = k->record.entries;

	k->record.entries = control_alloc(k->x, (size_t)k->record.entries_n + k->m->brokers_n, sizeof *entries);
	for (uint32_t i = 0; i < k->record.entries_n; i++)
		k->record.entries[i] = entries[i];
}

static void write_record(struct spare_planner *k)
{
	struct buf value;

	buf_init(&value, RECORD_BYTES_MAX);
	meta_put_spare_record(&value, &k->record);
	if (k->m->spares && k->m->spares->present)
		control_op(k->x, META_SET, STR(META_SPARES_PATH), &value, k->m->spares->version);
	else
		control_op(k->x, META_CREATE, STR(META_SPARES_PATH), &value, -1);
}

static void set_entry(struct spare_planner *k, struct spare_entry entry)
{
	struct spare_entry *old = spare_record_find(&k->record, entry.broker);

	if (!old)
		old = &k->record.entries[k->record.entries_n++];
	*old = entry;
	k->is_changed = true;
}

/* A broker that never returns would leave its events here for good, so the oldest one makes room. */
static void add_event(struct spare_planner *k, enum spare_event_kind kind, int32_t from, int32_t to)
{
	struct spare_record *record = &k->record;

	if (record->events_n == SPARE_EVENTS_MAX)
		memmove(record->events, record->events + 1, --record->events_n * sizeof *record->events);
	record->events[record->events_n++] = (struct spare_event){ kind, from, to };
	k->plan->events[k->plan->events_n++] = (struct spare_event){ kind, from, to };
	k->is_changed = true;
}

/* ---- roles that follow from broker.spare ---- */

static bool is_obsolete(const struct meta *m, const struct spare_entry *entry)
{
	const struct meta_broker *b = meta_broker(m, entry->broker);

	if (entry->role == BROKER_REPLACED)
		return false;

	/* It was unregistered. */
	if (!b || !meta_broker_known(b))
		return true;

	/* Its setting is not known while it is down. */
	if (!b->details.present || b->details.spare == META_SPARE_TRUE)
		return false;

	/* The file of a broker that was replaced has never called it a spare, so there only `false` counts. */
	return !entry->was_replaced || b->details.spare == META_SPARE_FALSE;
}

static void follow_settings(struct spare_planner *k)
{
	struct spare_record *record = &k->record;

	for (uint32_t i = record->entries_n; i-- > 0;) {
		if (!is_obsolete(k->m, &record->entries[i]))
			continue;
		record->entries[i] = record->entries[--record->entries_n];
		k->is_changed = true;
	}
	for (const struct meta_broker *b = k->m->brokers; b < array_end(k->m->brokers, k->m->brokers_n); b++)
		if (b->details.spare == META_SPARE_TRUE && !meta_spare_entry(k->m, b->id))
			set_entry(k, (struct spare_entry){ .broker = b->id, .role = BROKER_SPARE });
}

/* ---- absences ---- */

static bool has_replica_to_copy(const struct meta *m, int32_t broker)
{
	for (uint32_t t = 0; t < m->topics_n; t++)
		for (int32_t i = 0; i < m->topics[t]->parts_n; i++) {
			const struct meta_part *p = &m->topics[t]->parts[i];

			if (meta_ids_has(&p->replicas, broker) && spare_can_copy(m, p))
				return true;
		}
	return false;
}

/*
 * The time counts only while other brokers serve some of the absent broker's partitions. After all brokers were down,
 * the one that starts a moment after the others would otherwise be replaced at once.
 */
static void time_brokers(struct meta *m, uint64_t elapsed_ms)
{
	for (struct meta_broker *b = m->brokers; b < array_end(m->brokers, m->brokers_n); b++)
		if (!b->registered && elapsed_ms > 0 && has_replica_to_copy(m, b->id))
			b->away_ms += elapsed_ms;
}

static void time_voters(struct spare_watch *watch, const struct spare_quorum *quorum, uint64_t elapsed_ms)
{
	const struct spare_watch before = *watch;

	watch->voters_n = 0;
	for (const struct spare_member *voter = quorum->members; voter < quorum->members + quorum->members_n; voter++) {
		struct spare_absence absence = { voter->id, 0 };

		if (!voter->is_voter || voter->is_reachable)
			continue;
		for (uint32_t i = 0; i < before.voters_n; i++)
			if (before.voters[i].id == voter->id)
				absence.away_ms = before.voters[i].away_ms + elapsed_ms;
		watch->voters[watch->voters_n++] = absence;
	}
}

/*
 * Absences are added up tick by tick, and a late tick counts as no more than two. So neither a suspended machine nor a
 * clock that jumps can make a short absence look like a long one. Returns whether this is a tick.
 */
static bool time_absences(struct meta *m, const struct spare_quorum *quorum, struct spare_watch *watch, uint64_t now_ms)
{
	uint64_t elapsed_ms = 0;

	if (watch->ticked_ms == 0)
		watch->ticked_ms = now_ms;
	if (now_ms - watch->ticked_ms >= SPARE_TICK_MS) {
		elapsed_ms = min(now_ms - watch->ticked_ms, (uint64_t)2 * SPARE_TICK_MS);
		watch->ticked_ms = now_ms;
	}
	time_brokers(m, elapsed_ms);
	time_voters(watch, quorum, elapsed_ms);
	return elapsed_ms > 0;
}

/* The absence may have begun just before the first tick that counted it. */
static bool has_waited(const struct meta *m, int32_t successor, uint64_t away_ms)
{
	return away_ms >= (uint64_t)meta_capacity(m, successor)->delay_ms + SPARE_TICK_MS;
}

/* ---- replicas ---- */

static void begin_takeover(struct spare_planner *k, const struct meta_broker *lost, const struct meta_broker *spare)
{
	const struct spare_entry *before = meta_spare_entry(k->m, spare->id);

	if (before && before->role == BROKER_REPLACED && before->successor != lost->id)
		add_event(k, SPARE_TAKEOVER_FINISHED, spare->id, before->successor);

	/* The lost broker may have been replacing others. Their successor is now the same as its own. */
	for (uint32_t i = 0; i < k->record.entries_n; i++)
		if (k->record.entries[i].role == BROKER_REPLACED && k->record.entries[i].successor == lost->id)
			k->record.entries[i].successor = spare->id;
	set_entry(k, (struct spare_entry){ .broker = spare->id, .role = BROKER_ACTIVE });
	set_entry(k, (struct spare_entry){ .broker = lost->id, .role = BROKER_REPLACED, .successor = spare->id,
					   .partitions = spare_count_replicas(k->m, lost->id).partitions });
	add_event(k, SPARE_TAKEOVER_STARTED, lost->id, spare->id);

	/* A request that was decided on the old roles conflicts, and cannot give the lost broker another replica. */
	control_touch_topics(k->x);
}

static void replace_lost_broker(struct spare_planner *k)
{
	const struct meta *m = k->m;

	for (const struct meta_broker *lost = m->brokers; lost < array_end(m->brokers, m->brokers_n); lost++) {
		if (lost->away_ms == 0 || meta_broker_role(m, lost->id) == BROKER_REPLACED)
			continue;
		const struct meta_broker *spare = spare_choose_broker(m, lost);

		if (spare && has_waited(m, spare->id, lost->away_ms) && has_replica_to_copy(m, lost->id)) {
			begin_takeover(k, lost, spare);
			return;
		}
	}
}

static bool move_replica(struct spare_planner *k, const struct meta_topic *t, int32_t index)
{
	struct meta_part p = t->parts[index];
	struct meta_ids target = spare_final_replicas(k->m, &p);

	/*
	 * SPARE-1. The lost broker may have the last copy. The partition waits for it, or for an operator who accepts
	 * the loss, and moves when it has a leader again.
	 */
	if (!spare_can_copy(k->m, &p) && !mutant(SPARE_TAKES_LAST_COPY))
		return false;

	/* SPARE-2 is the rule of every reassignment (partition_finish_reassignment()). */
	if (!partition_reassign(&p, &target))
		return false;
	if (mutant(SPARE_TAKES_LAST_COPY) && !spare_can_copy(k->m, &p))
		partition_elect_unclean(&p, target.v[0]);
	return partition_propose(k->x, t, index, &p);
}

/* All at once: the successor paces its copies, as does a broker that returns with an empty disk. */
static uint32_t move_replicas(struct spare_planner *k, int32_t broker)
{
	uint32_t moved = 0;

	for (uint32_t i = 0; i < k->m->topics_n; i++) {
		const struct meta_topic *t = k->m->topics[i];

		for (int32_t index = 0; index < t->parts_n && t->version >= 0; index++)
			if (moved < CONTROLLER_BATCH_PARTITIONS && spare_must_move(&t->parts[index], broker))
				moved += move_replica(k, t, index);
	}
	return moved;
}

static void finish_takeover(struct spare_planner *k, struct spare_entry *entry)
{
	add_event(k, SPARE_TAKEOVER_FINISHED, entry->broker, entry->successor);
	*entry = (struct spare_entry){ .broker = entry->broker, .role = BROKER_SPARE, .was_replaced = true };
}

/* One broker in a batch, since two of them may share a partition. */
static void continue_takeovers(struct spare_planner *k)
{
	for (struct spare_entry *entry = k->record.entries; entry < k->record.entries + k->record.entries_n; entry++) {
		if (entry->role != BROKER_REPLACED)
			continue;
		if (spare_count_replicas(k->m, entry->broker).partitions == 0) {
			finish_takeover(k, entry);
			return;
		}
		if (!spare_lacks_room_for_rest(k->m, entry) && move_replicas(k, entry->broker) > 0)
			return;
	}
}

/* ---- votes ---- */

static bool is_observer(const struct spare_quorum *quorum, int32_t id)
{
	for (uint32_t i = 0; i < quorum->members_n; i++)
		if (quorum->members[i].id == id && quorum->members[i].is_observer)
			return true;
	return false;
}

/* -1: `b` has all of them. */
static int32_t find_other_id(const struct meta_ids *a, const struct meta_ids *b)
{
	for (int32_t i = 0; i < a->n; i++)
		if (!meta_ids_has(b, a->v[i]))
			return a->v[i];
	return -1;
}

/* The members are not in the tree. So a moved vote is recorded afterwards, by whichever controller then finds it. */
static void record_voters(struct spare_planner *k)
{
	struct meta_ids voters = { .n = 0 };

	for (uint32_t i = 0; i < k->quorum->members_n; i++)
		if (k->quorum->members[i].is_voter)
			voters.v[voters.n++] = k->quorum->members[i].id;
	int32_t gone = find_other_id(&k->record.voters, &voters), added = find_other_id(&voters, &k->record.voters);

	if (gone < 0 && added < 0)
		return;
	if (added >= 0 && is_observer(k->quorum, gone))
		add_event(k, SPARE_VOTE_MOVED, gone, added);
	k->record.voters = voters;
	k->is_changed = true;
}

/* The change needs a majority of the old voters. Begun without one, it would block every other change of members. */
static bool has_healthy_majority(const struct spare_quorum *quorum)
{
	uint32_t voters = 0, healthy = 0;

	for (uint32_t i = 0; i < quorum->members_n; i++) {
		voters += quorum->members[i].is_voter;
		healthy += quorum->members[i].is_voter && quorum->members[i].is_healthy;
	}
	return 2 * healthy > voters;
}

static void replace_lost_voter(struct spare_planner *k, const struct spare_watch *watch)
{
	if (!has_healthy_majority(k->quorum))
		return;
	for (const struct spare_absence *lost = watch->voters; lost < watch->voters + watch->voters_n; lost++) {
		int32_t observer = spare_choose_observer(k->m, k->quorum, lost->id);

		if (observer < 0 || !has_waited(k->m, observer, lost->away_ms))
			continue;
		k->plan->moves_vote = true;
		k->plan->old_voter = lost->id;
		k->plan->new_voter = observer;
		return;
	}
}

/* ---- the plan ---- */

static bool has_spare_setting(const struct meta *m)
{
	for (uint32_t i = 0; i < m->brokers_n; i++)
		if (m->brokers[i].details.spare == META_SPARE_TRUE)
			return true;
	return false;
}

/* Each step reads the roles from the cache, so none follows one that has changed the record. */
static void plan_takeovers(struct spare_planner *k, const struct spare_watch *watch)
{
	if (!k->quorum->is_changing)
		record_voters(k);
	if (k->is_changed || spare_find_cluster_obstacle(k->m))
		return;
	if (!k->quorum->is_changing)
		replace_lost_voter(k, watch);
	replace_lost_broker(k);
	if (!k->is_changed)
		continue_takeovers(k);
}

void spare_plan(struct control *x, struct meta *m, const struct spare_quorum *quorum, struct spare_watch *watch,
		uint64_t now_ms, struct spare_plan *ret)
{
	struct spare_planner k = { .x = x, .m = m, .quorum = quorum, .plan = ret };
	uint32_t ops_before = x->ops_n;

	*ret = (struct spare_plan){ .again_ms = 0 };
	if (!meta_uses_spares(m))
		*watch = (struct spare_watch){ .ticked_ms = 0 };
	if (!meta_uses_spares(m) && !has_spare_setting(m))
		return;
	x->m = m;
	bool is_tick = time_absences(m, quorum, watch, now_ms);

	copy_record(&k);
	follow_settings(&k);

	/* This looks at every partition, which would be too much after each change of an ISR. */
	if (!k.is_changed && (is_tick || watch->has_more))
		plan_takeovers(&k, watch);
	if (k.is_changed)
		write_record(&k);
	watch->has_more = x->ops_n > ops_before;
	ret->again_ms = watch->ticked_ms + SPARE_TICK_MS;
}
