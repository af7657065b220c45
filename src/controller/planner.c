/*
 * planner.c - see planner.h. Greedy: a replica moves to the best broker for it if that narrows a gap by enough.
 *
 * A replica weighs its size plus the average size, so that one number stands for both count and bytes.
 */
#include "controller/planner.h"

#include "base/array.h"
#include "base/mem.h"

#define BASE_WEIGHT_MIN (1 << 20)	/* bytes; smaller partitions are balanced by their number alone */
#define PASSES_MAX 8

struct load {
	int64_t weight;
	int32_t of_topic;		/* replicas of the topic at hand */
	int32_t leaders;
};

struct plan {
	const struct planner_broker *brokers;
	struct load *loads;
	int32_t brokers_n;
	struct planner_partition *partitions;
	uint32_t partitions_n;
	int64_t base_weight;
};

enum goal { GOAL_DRAIN, GOAL_RACKS, GOAL_TOPIC, GOAL_WEIGHT };

/* -1: it is not in the list, and so is treated as down. */
static int32_t find_broker(const struct plan *k, int32_t id)
{
	for (int32_t b = 0; b < k->brokers_n; b++)
		if (k->brokers[b].id == id)
			return b;
	return -1;
}

static int64_t weight_of(const struct plan *k, const struct planner_partition *p)
{
	return k->base_weight + (int64_t)p->bytes;
}

/* How many replicas other than number `except` are in the rack of broker b and will stay there. */
static int32_t rack_mates(const struct plan *k, const struct planner_partition *p, int32_t except, int32_t b)
{
	int32_t n = 0;

	for (int32_t i = 0; i < p->target.n; i++) {
		int32_t other = i == except ? -1 : find_broker(k, p->target.v[i]);

		if (other >= 0 && k->brokers[other].use != PLANNER_DRAINED &&
		    str_eq(k->brokers[other].rack, k->brokers[b].rack))
			n++;
	}
	return n;
}

static bool is_lighter(const struct load *a, const struct load *b, enum goal goal)
{
	if (goal != GOAL_WEIGHT && a->of_topic != b->of_topic)
		return a->of_topic < b->of_topic;
	return a->weight < b->weight;
}

/* The best other broker for replica number i: by rack first, then by load. -1: there is none. */
static int32_t choose_destination(const struct plan *k, const struct planner_partition *p, int32_t i, enum goal goal)
{
	int32_t best = -1, best_mates = 0;

	for (int32_t b = 0; b < k->brokers_n; b++) {
		if (k->brokers[b].use != PLANNER_AVAILABLE || meta_ids_has(&p->target, k->brokers[b].id))
			continue;
		int32_t mates = rack_mates(k, p, i, b);

		if (best < 0 || mates < best_mates || (mates == best_mates && is_lighter(&k->loads[b], &k->loads[best],
											 goal))) {
			best = b;
			best_mates = mates;
		}
	}
	return best;
}

static bool is_worth_moving(const struct plan *k, const struct planner_partition *p, int32_t i, int32_t from,
			    int32_t to,
			    enum goal goal)
{
	int32_t spread = rack_mates(k, p, i, from) - rack_mates(k, p, i, to);
	int32_t topic_gap = k->loads[from].of_topic - k->loads[to].of_topic;
	int64_t gap = k->loads[from].weight - k->loads[to].weight;

	switch (goal) {
	case GOAL_DRAIN:
		return true;
	case GOAL_RACKS:
		return spread > 0;
	case GOAL_TOPIC:
		return spread >= 0 && topic_gap >= 2 && gap > 0;
	case GOAL_WEIGHT:
		return spread >= 0 && topic_gap >= 1 && gap >= weight_of(k, p) + k->base_weight / 2;
	}
	return false;
}

/* False: the replica stays. */
static bool move_replica(struct plan *k, struct planner_partition *p, int32_t i, enum goal goal)
{
	int32_t from = find_broker(k, p->target.v[i]);

	if (from < 0 || k->brokers[from].use != (goal == GOAL_DRAIN ? PLANNER_DRAINED : PLANNER_AVAILABLE))
		return false;
	int32_t to = choose_destination(k, p, i, goal);

	if (to < 0 || !is_worth_moving(k, p, i, from, to, goal))
		return false;
	p->target.v[i] = k->brokers[to].id;
	k->loads[from].weight -= weight_of(k, p);
	k->loads[from].of_topic--;
	k->loads[to].weight += weight_of(k, p);
	k->loads[to].of_topic++;
	return true;
}

static void count_topic(struct plan *k, uint32_t first)
{
	for (int32_t b = 0; b < k->brokers_n; b++)
		k->loads[b].of_topic = 0;
	for (uint32_t n = first; n < k->partitions_n && k->partitions[n].topic == k->partitions[first].topic; n++)
		for (int32_t i = 0; i < k->partitions[n].target.n; i++) {
			int32_t b = find_broker(k, k->partitions[n].target.v[i]);

			if (b >= 0)
				k->loads[b].of_topic++;
		}
}

static bool move_replicas(struct plan *k, enum goal goal)
{
	bool moved = false;

	for (uint32_t n = 0; n < k->partitions_n; n++) {
		if (n == 0 || k->partitions[n].topic != k->partitions[n - 1].topic)
			count_topic(k, n);
		for (int32_t i = k->partitions[n].target.n; i-- > 0;)	/* followers first */
			moved |= move_replica(k, &k->partitions[n], i, goal);
	}
	return moved;
}

/* Makes the least loaded replica the preferred one if the gap is at least min_gap. */
static bool move_leader(struct plan *k, struct planner_partition *p, int32_t min_gap)
{
	int32_t from = find_broker(k, p->target.v[0]), to = from, place = 0;

	for (int32_t i = 1; i < p->target.n && from >= 0; i++) {
		int32_t b = find_broker(k, p->target.v[i]);

		if (b >= 0 && k->brokers[b].use == PLANNER_AVAILABLE && k->loads[b].leaders < k->loads[to].leaders) {
			to = b;
			place = i;
		}
	}
	if (from < 0 || k->loads[from].leaders - k->loads[to].leaders < min_gap)
		return false;
	p->target.v[place] = p->target.v[0];
	p->target.v[0] = k->brokers[to].id;
	k->loads[from].leaders--;
	k->loads[to].leaders++;
	return true;
}

static bool is_moved(const struct planner_partition *p)
{
	for (int32_t i = 0; i < p->target.n; i++)
		if (!meta_ids_has(&p->replicas, p->target.v[i]))
			return true;
	return false;
}

/* Wide gaps first, so that no broker gives up a leadership that it needs back later. */
static void balance_leaders(struct plan *k, bool only_moved)
{
	for (uint32_t n = 0; n < k->partitions_n; n++) {
		int32_t b = find_broker(k, k->partitions[n].target.v[0]);

		if (b >= 0)
			k->loads[b].leaders++;
	}
	for (uint32_t gap = k->partitions_n + 2; gap >= 2;) {
		bool moved = false;

		for (uint32_t n = 0; n < k->partitions_n; n++)
			if (!only_moved || is_moved(&k->partitions[n]))
				moved |= move_leader(k, &k->partitions[n], (int32_t)gap);
		if (!moved)
			gap = gap == 3 ? 2 : gap / 2;
	}
}

static void weigh_brokers(struct plan *k)
{
	uint64_t bytes = 0;

	for (uint32_t n = 0; n < k->partitions_n; n++)
		bytes += k->partitions[n].bytes;
	k->base_weight = (int64_t)(bytes / (k->partitions_n > 0 ? k->partitions_n : 1)) + BASE_WEIGHT_MIN;
	for (struct planner_partition *p = k->partitions; p < array_end(k->partitions, k->partitions_n); p++) {
		p->target = p->replicas;
		for (int32_t i = 0; i < p->target.n; i++) {
			int32_t b = find_broker(k, p->target.v[i]);

			if (b >= 0)
				k->loads[b].weight += weight_of(k, p);
		}
	}
}

static int find_stuck(const struct plan *k, uint32_t *ret_stuck)
{
	for (uint32_t n = 0; n < k->partitions_n; n++)
		for (int32_t i = 0; i < k->partitions[n].target.n; i++) {
			int32_t b = find_broker(k, k->partitions[n].target.v[i]);

			if (b >= 0 && k->brokers[b].use == PLANNER_DRAINED) {
				*ret_stuck = n;
				return E_LIMIT;
			}
		}
	return OK;
}

int planner_plan(const struct planner_broker *brokers, uint32_t brokers_n, struct planner_partition *partitions,
		 uint32_t partitions_n, bool balance, uint32_t *ret_stuck)
{
	struct plan k = { .brokers = brokers, .brokers_n = (int32_t)brokers_n, .partitions = partitions,
			  .partitions_n = partitions_n, .loads = mem_alloc((brokers_n + 1) * sizeof *k.loads) };

	weigh_brokers(&k);
	(void)move_replicas(&k, GOAL_DRAIN);
	int err = find_stuck(&k, ret_stuck);

	if (err == OK && balance) {
		(void)move_replicas(&k, GOAL_RACKS);
		for (int pass = 0; pass < PASSES_MAX; pass++) {
			bool moved = move_replicas(&k, GOAL_TOPIC);

			if (!move_replicas(&k, GOAL_WEIGHT) && !moved)
				break;
		}
	}
	/* A replica takes the place of the drained one, so a single broker could otherwise get all its leaderships. */
	if (err == OK)
		balance_leaders(&k, !balance);
	mem_free(k.loads);
	return err;
}
