/*
 * controller.c - see controller.h.
 *
 * A broker's record is either fenced, or accepted for one registration:
 *
 *                 its registration has ended, or a new one
 *                 has another directory or partition table
 *     accepted ----------------------------------------------> fenced
 *      ^    | ^                                                  |
 *      |    '-' a new registration with the same table           | it is registered:
 *      |                                                         |   with the same table: at once
 *      '---------------------------------------------------------'   otherwise: when all partitions are adjusted
 *
 * A partition is adjusted by plan_partition(), in this order: what is no longer true is taken out of its sets, a leader
 * is elected if there is none (partition.c), and a leader that works is asked to give way if it should (handover.c).
 */
#include "controller/controller.h"

#include "base/mutant.h"
#include "controller/handover.h"
#include "controller/partition.h"
#include "controller/restore.h"
#include "wire/topic_name.h"

#define STATE_VALUE_MAX 65536

enum loss {
	LOSS_NONE,
	LOSS_UNSYNCED,			/* records that were not durable */
	LOSS_ROLLED_BACK,		/* the directory is an older copy */
	LOSS_DIRECTORY,
};

struct planner {
	struct control *x;
	const struct meta *m;
	uint64_t now_ms;
	struct controller_plan *plan;
	bool plans_sole;		/* a directory was lost, or a restore begun: that concerns sole replicas too */
	bool leaders_only;		/* this pass is for partitions whose leader must go */
	bool full;			/* the batch */
	bool waits;			/* the topic being planned has a change that is due later */
};

/* What the broker may have lost since it was last accepted. */
static enum loss loss_of(const struct meta_broker *b)
{
	const struct meta_storage *was = &b->state.storage, *now = &b->details.storage;

	if (!b->registered || !b->details.present || uuid_is_zero(&was->directory))
		return LOSS_NONE;

	/* A broker on an empty volume has the old id. Taken for the old copy, it would lead with empty logs. */
	if (!uuid_eq(&was->directory, &now->directory))
		return mutant(DIRECTORY_NOT_COMPARED) ? LOSS_NONE : LOSS_DIRECTORY;

	/* The partition table lives no longer than the page cache, so what was not synced is still there. */
	if (uuid_eq(&was->table, &now->table))
		return LOSS_NONE;

	/*
	 * A clean shutdown syncs everything. It vouches only for the table that it has ended, not for an earlier one.
	 */
	if (now->clean && now->generation == was->generation + 1)
		return LOSS_NONE;

	/*
	 * Generations only rise, so this is an old snapshot of the volume, which lacks even records that were synced.
	 */
	if (now->generation <= was->generation)
		return LOSS_ROLLED_BACK;
	return LOSS_UNSYNCED;
}

static bool is_fenced(const struct meta_broker *b)
{
	return b->state.present && b->state.epoch == 0;
}

/* ---- partitions ---- */

static void apply_loss(struct meta_part *p, const struct meta_broker *b, enum loss loss)
{
	if (loss == LOSS_NONE)
		return;
	if (loss == LOSS_UNSYNCED) {
		/* A sole replica stays the best copy there is, whatever it had not synced. */
		if (p->replicas.n != 1)
			partition_mark_unclean(p, b->id);
		return;
	}
	if (partition_drop_candidate(p, b->id))
		return;

	/*
	 * It was the last candidate. Electing it would serve an empty or outdated log as if nothing had happened. So
	 * the partition stays offline until the right volume returns, or an operator accepts the loss.
	 */
	partition_mark_unclean(p, b->id);

	/* A second wrong volume must not replace the name of the right one. */
	if (!uuid_is_zero(&p->lost_directory))
		return;

	/* An older copy has the directory's id, so there the right volume is known by the table that it has had. */
	if (loss == LOSS_DIRECTORY)
		p->lost_directory = b->state.storage.directory;
	else
		p->lost_directory = b->state.storage.table;
}

/*
 * All at once, so that members that fail together all stay eligible. One at a time, the first would leave an ISR that
 * still has min_isr members, and would be no candidate although it has every committed record.
 */
static void remove_dead_members(struct meta_part *p, const struct meta *m)
{
	struct meta_ids alive = { .n = 0 };

	for (int32_t i = 0; i < p->isr.n; i++) {
		const struct meta_broker *b = meta_broker(m, p->isr.v[i]);

		if (b && meta_broker_alive(b))
			alive.v[alive.n++] = b->id;
	}
	if (alive.n < p->isr.n)
		partition_set_isr(p, &alive);
}

/* Otherwise each acks=all request would wait for the follower from its stop until it is fenced. */
static void remove_stopping_followers(struct meta_part *p, const struct meta *m)
{
	struct meta_ids staying = { .n = 0 };

	for (int32_t i = 0; i < p->isr.n; i++)
		if (p->isr.v[i] == p->leader || meta_broker_eligible(meta_broker(m, p->isr.v[i])))
			staying.v[staying.n++] = p->isr.v[i];
	if (staying.n < p->isr.n)
		partition_set_isr(p, &staying);
}

/* If it is not, the topic is planned again at that time. No change of the metadata may come that would cause that. */
static bool is_due(struct planner *k, uint64_t due_ms)
{
	if (k->now_ms >= due_ms)
		return true;
	k->waits = true;
	if (k->plan->again_ms == 0 || due_ms < k->plan->again_ms)
		k->plan->again_ms = due_ms;
	return false;
}

/* ---- leaders that work, and should give way. Each rule returns a successor or -1. ---- */

static int32_t replace_stopping_leader(struct planner *k, const struct meta_part *p)
{
	if (meta_broker_eligible(meta_broker(k->m, p->leader)))
		return -1;
	int32_t successor = partition_clean_leader(p, k->m);

	/* Where all candidates are stopping, they would pass the leadership around until they are gone. */
	if (!meta_broker_eligible(meta_broker(k->m, successor)))
		return -1;
	return successor;
}

static int32_t replace_full_leader(struct planner *k, const struct meta_part *p)
{
	const struct meta_broker *leader = meta_broker(k->m, p->leader);

	if (!leader || !leader->disk_full)
		return -1;

	/* The followers' disks may be full too, and not have said so yet: see CONTROLLER_FULL_DELAY_MS. */
	if (!is_due(k, leader->full_since_ms + CONTROLLER_FULL_DELAY_MS))
		return -1;
	return partition_leader_with_room(p, k->m);
}

/* A broker may reach the quorum, and so stay alive, while its followers cannot copy from it. */
static int32_t avoid_broken_links(struct planner *k, const struct meta_part *p)
{
	if (mutant(BROKEN_LINKS_IGNORED))
		return -1;
	return partition_better_connected_leader(p, k->m);
}

/* A replica that a reassignment is about to remove is no successor: the next rule would hand the leadership back. */
static int32_t avoid_bad_disk(struct planner *k, const struct meta_part *p)
{
	struct meta_part next = *p;

	partition_finish_reassignment(&next);
	return partition_leader_with_better_disk(next.leader == p->leader ? &next : p, k->m);
}

/* Simply ending the reassignment would depose the leader, and lose what it has acknowledged with acks=1. */
static int32_t replace_removed_leader(struct planner *k, const struct meta_part *p)
{
	struct meta_part next = *p;

	partition_finish_reassignment(&next);
	if (!handover_is_possible(p, k->m, next.leader))
		return -1;
	return next.leader;
}

/* Otherwise a broker would lead nothing after a restart, and the others would keep its load. */
static int32_t restore_preferred_leader(struct planner *k, const struct meta_part *p)
{
	int32_t preferred = p->replicas.v[0];

	if (p->leader == preferred || !meta_ids_has(&p->isr, preferred))
		return -1;
	const struct meta_broker *b = meta_broker(k->m, preferred);

	if (!meta_broker_eligible(b))
		return -1;

	/* The rules above would take the leadership away again, and it would move back and forth. */
	if (b->disk >= META_DISK_SLOW || b->disk_full)
		return -1;
	if (b->cut_off || !partition_is_as_well_connected(p, k->m, preferred))
		return -1;

	/* The broker is still copying replicas, which would get less of its volume beside producers (COPY-5). */
	if (b->is_copying)
		return -1;

	/* auto.leader.rebalance.enable is off. */
	if (b->details.rebalance_delay_ms < 0)
		return -1;

	/* A broker that keeps failing would otherwise cause a failover each time. */
	if (!is_due(k, b->alive_since_ms + (uint64_t)b->details.rebalance_delay_ms))
		return -1;
	return preferred;
}

/*
 * The first rule that applies names the successor. It is chosen anew each time, or the leader would go on waiting for
 * one that has stopped or is no longer the best.
 */
static void choose_successor(struct planner *k, struct meta_part *p)
{
	static int32_t (*const rules[])(struct planner * k, const struct meta_part *p) = {
		replace_stopping_leader,
		replace_full_leader,
		avoid_broken_links,
		avoid_bad_disk,
		replace_removed_leader,
		restore_preferred_leader,
	};
	int32_t leader = p->leader;
	int32_t named = p->hands_over ? p->successor : -1;

	p->hands_over = false;
	for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++) {
		/* Where no handover is possible, this elects at once, and the next rules judge the new leader. */
		handover_begin(p, k->m, rules[i](k, p));
		if (p->hands_over)
			return;
	}
	if (p->leader != leader)
		return;

	/* No rule knows of a successor that ElectLeaders has named. Dropping it would undo that request. */
	if (handover_is_possible(p, k->m, named) && partition_is_as_well_connected(p, k->m, named))
		handover_begin(p, k->m, named);
}

/*
 * A leader that is stopping, or whose disk or links are bad, may never get its last records to the successor. The
 * partition would stay with it, so it is deposed after a time (HANDOVER-1). A healthy leader never is: nothing would
 * justify the loss of what it has acknowledged with acks=1 (HANDOVER-2). cached: the partition in the cache, which
 * keeps the time.
 */
static void limit_handover(struct planner *k, struct meta_part *p, struct meta_part *cached)
{
	/* The time counts only from when the leader can have seen the request. */
	bool is_under_way = p->hands_over && cached->hands_over;

	if (!is_under_way || !handover_is_urgent(p, k->m)) {
		cached->handover_ms = 0;
		return;
	}
	if (cached->handover_ms == 0)
		cached->handover_ms = k->now_ms;
	if (is_due(k, cached->handover_ms + HANDOVER_TIMEOUT_MS))
		handover_complete(p, k->m);
}

/* ---- topics ---- */

static bool is_schemas_topic(const struct meta_topic *t)
{
	return str_is(str_of(t->name), TOPIC_SCHEMAS) && !mirror_is_read_only(t->mirror);
}

static int32_t configured_replicas(const struct meta_topic *t, const struct meta_broker *leader)
{
	if (str_is(str_of(t->name), "__consumer_offsets") || is_schemas_topic(t))
		return leader->details.offsets_replicas;
	if (str_is(str_of(t->name), "__transaction_state"))
		return leader->details.transactions_replicas;
	return 0;
}

/* An internal topic that was created while there were few brokers would otherwise keep its few replicas for good. */
static void grow_internal_partition(struct planner *k, const struct meta_topic *t, int32_t index, struct meta_part *p)
{
	const struct meta_broker *leader = meta_broker(k->m, p->leader);

	if (!meta_broker_eligible(leader) || (p->adding | p->removing) != 0)
		return;
	while (p->replicas.n < configured_replicas(t, leader) &&
	       control_add_replica(k->x, (uint32_t)index, true, &p->replicas))
		continue;
}

/*
 * A loss counts only once the broker is fenced, and plan_broker() accepts it only after all partitions have counted it.
 * An accepted broker could join an ISR meanwhile, on the strength of records that it no longer has (FENCE-2).
 */
static void apply_losses(struct meta_part *p, const struct meta *m)
{
	for (int32_t i = 0; i < p->replicas.n; i++) {
		const struct meta_broker *b = meta_broker(m, p->replicas.v[i]);

		if (b && is_fenced(b))
			apply_loss(p, b, loss_of(b));
	}
}

static void elect_if_possible(struct meta_part *p, const struct meta *m)
{
	int32_t leader = partition_clean_leader(p, m);

	if (leader >= 0)
		partition_elect(p, leader);
}

static void count_change(struct controller_plan *plan, const struct meta_part *now, const struct meta_part *next)
{
	plan->changed++;
	if (next->leader >= 0 && next->leader != now->leader)
		plan->elected++;
	if (next->leader < 0 && now->leader >= 0)
		plan->leaderless++;
}

static void plan_partition(struct planner *k, struct meta_topic *t, int32_t index, bool grows)
{
	struct meta_part *now = &t->parts[index];
	struct meta_part p = *now;

	/*
	 * All that lowers a replica's standing comes before the election, which would otherwise choose by the old one.
	 */
	if (k->m->restore.resetting && !mutant(RESTORED_ISR_TRUSTED))
		partition_reset(&p);

	/* A sole replica keeps its leadership while its broker is away; Metadata shows the partition as offline. */
	if (p.replicas.n > 1)
		remove_dead_members(&p, k->m);
	apply_losses(&p, k->m);
	partition_expire_reports(&p, k->m);
	if (p.leader < 0)
		elect_if_possible(&p, k->m);

	/* A reassignment that removes a working leader ends only after that one has handed over. */
	if (replace_removed_leader(k, &p) < 0 && !partition_removal_needs_syncs(&p, k->m))
		partition_finish_reassignment(&p);
	if (p.replicas.n > 1 && p.leader >= 0) {
		choose_successor(k, &p);
		limit_handover(k, &p, now);
		remove_stopping_followers(&p, k->m);
	}
	if (grows)
		grow_internal_partition(k, t, index, &p);
	if (partition_propose(k->x, t, index, &p))
		count_change(k->plan, now, &p);
}

/* In this pass. */
static bool needs_planning(const struct planner *k, const struct meta_part *p, bool grows)
{
	bool has_sole_leader = p->replicas.n == 1 && p->leader >= 0;

	if (p->version < 0)
		return false;
	if (has_sole_leader && !grows && !k->plans_sole)
		return false;
	if (k->leaders_only)
		return p->leader >= 0 && !meta_broker_eligible(meta_broker(k->m, p->leader));
	return true;
}

/* Returns whether the topic is settled, and so is skipped until it or a broker changes. */
static bool plan_topic(void *ctx, struct meta_topic *t)
{
	struct planner *k = ctx;
	bool grows = meta_topic_internal(str_of(t->name)) || is_schemas_topic(t);
	uint32_t changed = k->plan->changed;

	k->waits = false;
	for (int32_t index = 0; index < t->parts_n && t->version >= 0 && !k->full; index++) {
		if (!needs_planning(k, &t->parts[index], grows))
			continue;
		if (k->plan->changed == CONTROLLER_BATCH_PARTITIONS)
			k->full = true;
		else
			plan_partition(k, t, index, grows);
	}

	/* The batch may be refused, and nothing would then bring the topic up again. */
	if (k->plan->changed != changed)
		return false;

	/* Some of its partitions were not looked at. */
	if (k->full || k->leaders_only)
		return false;
	return !k->waits;
}

/*
 * False: another batch must follow. A large failover takes several, and the partitions that need a new leader go first.
 * They would otherwise stay unavailable while batches shrink the ISRs of partitions that still have one.
 */
static bool plan_partitions(struct planner *k, struct meta *m)
{
	k->leaders_only = m->replicas_n > CONTROLLER_BATCH_PARTITIONS && !m->restore.resetting;
	if (k->leaders_only)
		meta_settle(m, plan_topic, k);
	if (k->plan->changed > 0)
		return false;
	k->leaders_only = false;
	meta_settle(m, plan_topic, k);
	return !k->full;
}

/* ---- brokers ---- */

static void propose_state(struct planner *k, const struct meta_broker *b, enum controller_event_kind kind)
{
	struct str path = partition_broker_state_path(k->x, b->id);
	struct buf value;

	/* A fenced broker keeps the storage that it was accepted with. That is all that loss_of() can compare with. */
	buf_init(&value, STATE_VALUE_MAX);
	if (kind == CONTROLLER_FENCED)
		meta_put_broker_state(&value, b, 0, &b->state.storage);
	else if (b->details.present)
		meta_put_broker_state(&value, b, b->epoch, &b->details.storage);
	else
		meta_put_broker_state(&value, b, b->epoch, &b->state.storage);

	if (b->state.present)
		control_op(k->x, META_SET, path, &value, b->state.version);
	else
		control_op(k->x, META_CREATE, path, &value, -1);
	k->plan->events[k->plan->events_n++] = (struct controller_event){ kind, b->id };
}

static bool has_new_table(const struct meta_broker *b)
{
	if (!b->state.present || !b->details.present)
		return false;
	return !uuid_eq(&b->state.storage.table, &b->details.storage.table);
}

static enum controller_event_kind acceptance_after(enum loss loss)
{
	if (loss == LOSS_NONE)
		return CONTROLLER_ACCEPTED;
	if (loss == LOSS_UNSYNCED)
		return CONTROLLER_ACCEPTED_UNCLEAN;
	return CONTROLLER_ACCEPTED_REPLACED;
}

static void plan_broker(struct planner *k, const struct meta_broker *b, bool partitions_done)
{
	bool is_accepted = b->state.present && !is_fenced(b);

	if (!b->registered) {
		if (is_accepted)
			propose_state(k, b, CONTROLLER_FENCED);
		return;
	}

	/* Its present registration is the accepted one. */
	if (b->state.present && b->state.epoch == b->epoch)
		return;

	/*
	 * A broker with a new partition table has started from its files, which may be a copy, however clean they are.
	 * If it went on leading in its old epoch, two histories would share that epoch (HISTORY-2).
	 */
	enum loss loss = loss_of(b);
	bool must_step_down = loss != LOSS_NONE || has_new_table(b);

	/* It has come back so fast that the controller never saw it gone. */
	if (must_step_down && is_accepted) {
		propose_state(k, b, CONTROLLER_FENCED);
		return;
	}

	/*
	 * Accepting it records its new storage, after which nothing shows the loss. A partition that a later batch was
	 * to adjust would go on counting on records that are gone (FENCE-2).
	 */
	if (must_step_down && !partitions_done)
		return;

	/* A broker of a release without replication registers no details, and needs no record. */
	if (!b->details.present && !b->state.present)
		return;
	propose_state(k, b, acceptance_after(loss));
}

/* The times from which the delays of the rules count. They are not stored, so a new controller starts them again. */
static void note_times(struct meta_broker *b, uint64_t now_ms)
{
	/* A broker that was cut off gets its partitions back as after a restart, not at the first sign of a link. */
	if (!meta_broker_alive(b) || b->cut_off)
		b->alive_since_ms = 0;
	else if (b->alive_since_ms == 0)
		b->alive_since_ms = now_ms;

	if (!b->disk_full)
		b->full_since_ms = 0;
	else if (b->full_since_ms == 0)
		b->full_since_ms = now_ms;
}

void controller_plan(struct control *x, struct meta *m, uint64_t now_ms, struct controller_plan *ret)
{
	struct planner k = { .x = x, .m = m, .now_ms = now_ms, .plan = ret, .plans_sole = m->restore.resetting };

	x->m = m;
	*ret = (struct controller_plan){ .events = control_alloc(x, m->brokers_n, sizeof *ret->events) };
	for (uint32_t i = 0; i < m->brokers_n; i++) {
		note_times(&m->brokers[i], now_ms);
		if (loss_of(&m->brokers[i]) >= LOSS_ROLLED_BACK)
			k.plans_sole = true;
	}
	bool partitions_done = plan_partitions(&k, m);

	for (uint32_t i = 0; i < m->brokers_n; i++)
		plan_broker(&k, &m->brokers[i], partitions_done);

	/* Opening the restore ends the reset. A partition that had been left out would keep its outdated ISR. */
	ret->opens_restore = m->restore.resetting && partitions_done;
	if (ret->opens_restore)
		restore_open(x);
}
