/*
 * balance_search.c - the search of balance.h. It lowers the sum of the squares of all loads above BALANCE_AIM.
 *
 * A sweep offers each partition, the heaviest first, its best move. When sweeps find none, a skewed broker tries pairs:
 * one of its heaviest partitions goes to a broker that passes another one on. Leaderships are tried again after every
 * sweep that has copied something. The work is bounded, so in a huge cluster a plan may be the first of several.
 */
#include <stdlib.h>

#include "base/minmax.h"
#include "controller/balance_in.h"

#define STEP_WORK 200000
#define WORK_MAX 40000000
#define SWEEPS_MAX 8			/* of leaderships in a row */
#define HEAVIEST 16			/* partitions of a broker that are tried in pairs */
#define MARGIN 0.1			/* BALANCE-4, of the weight that moves */
#define HOT_MARGIN 0.5			/* the same for a partition that has a whole share */
#define NEGLIGIBLE 0.02			/* partitions that together cannot weigh more than this stay */
#define TIE_BREAK 1e-3			/* among equal gains, the least loaded broker gets a partition */
#define GAIN_MIN 1e-9
#define FILL_MAX 0.75
#define SHED_FILL_MAX 0.78
#define SHED_AIM 0.70
#define PAYBACK_S (30 * 86400.0)	/* BALANCE-5; logs of the default retention hold a quarter of that */
#define LOGS_PAYBACK 2.0

struct balance_heaviest {
	struct balance_item *v[HEAVIEST];
	uint32_t n;
};

struct step {				/* one replica goes to another host, or becomes the leader, or both */
	struct balance_item *item;	/* NULL: none */
	uint16_t place, to;		/* to: the replica's own host if it stays */
	bool leads;
	uint16_t relieved;
	uint8_t measure;
	double score;
};

static bool is_copy(const struct step *s)
{
	return s->to != s->item->hosts[s->place];
}

/* The host that the step takes this measure from; s->to if it moves none of it. */
static uint16_t source_of(const struct step *s, enum balance_measure m)
{
	if (m != BALANCE_CLIENTS)
		return s->item->hosts[s->place];
	return s->leads ? s->item->hosts[0] : s->to;
}

static double gain_of(const struct balance *b, const struct step *s)
{
	double gain = 0;

	for (enum balance_measure m = 0; m < BALANCE_MEASURES; m++) {
		double from = b->hosts[source_of(s, m)].load[m], to = b->hosts[s->to].load[m], w = s->item->weight[m];

		if (source_of(s, m) != s->to)
			gain += balance_penalty(from) - balance_penalty(from - w) + balance_penalty(to) -
				balance_penalty(to + w);
	}
	return gain;
}

static double score_of(const struct balance *b, const struct step *s, double gain)
{
	for (enum balance_measure m = 0; m < BALANCE_MEASURES; m++)
		gain -= TIE_BREAK * s->item->weight[m] * b->hosts[s->to].load[m];
	return gain;
}

static void shift_loads(struct balance *b, const struct step *s, double sign)
{
	for (enum balance_measure m = 0; m < BALANCE_MEASURES; m++) {
		b->hosts[source_of(s, m)].load[m] -= sign * s->item->weight[m];
		b->hosts[s->to].load[m] += sign * s->item->weight[m];
	}
}

/* Whether the host had a replica of the partition before the plan. */
static bool had_replica(const struct balance *b, const struct balance_item *item, uint16_t host)
{
	return meta_ids_has(&b->survey->partitions[item->partition].replicas, b->survey->brokers[host].id);
}

static void count_replica(struct balance *b, const struct balance_item *item, uint16_t host, int sign)
{
	b->hosts[host].replicas += (uint32_t)sign;
	if (had_replica(b, item, host))
		b->hosts[host].removed_bytes -= sign * (double)item->bytes;
	else
		b->hosts[host].added_bytes += sign * (double)item->bytes;
}

static void take_step(struct balance *b, const struct step *s)
{
	struct balance_item *item = s->item;

	shift_loads(b, s, 1);
	if (!item->was_copied) {
		item->relieved = s->relieved;
		item->measure = s->measure;
	}
	if (is_copy(s)) {
		item->was_copied = true;
		count_replica(b, item, item->hosts[s->place], -1);
		count_replica(b, item, s->to, 1);
	}
	item->hosts[s->place] = s->leads ? item->hosts[0] : s->to;
	if (s->leads)
		item->hosts[0] = s->to;
	item->has_moved = b->has_moved = true;
}

/* BALANCE-3. What leaves the host is not counted, because it may leave last. */
static bool may_copy(const struct balance *b, const struct step *s, double fill_max)
{
	const struct balance_item *item = s->item;
	const struct balance_host *to = &b->hosts[s->to];
	int crowding = 0;

	for (uint16_t i = 0; i < item->hosts_n; i++) {
		uint32_t zone = b->hosts[item->hosts[i]].zone;

		if (item->hosts[i] == s->to)
			return false;
		if (i != s->place)
			crowding += (zone == to->zone) - (zone == b->hosts[item->hosts[s->place]].zone);
	}
	return crowding <= 0 && to->is_alive &&
	       (to->total_bytes == 0 ||
		to->used_bytes + to->added_bytes + (double)item->bytes <= fill_max * to->total_bytes);
}

/* A follower on a filling disk may be out of sync. */
static bool is_allowed(const struct balance *b, const struct step *s)
{
	const struct survey *survey = b->survey;

	if (is_copy(s))
		return may_copy(b, s, FILL_MAX);
	return s->place > 0 && (!b->loads[s->to].is_filling ||
				meta_ids_has(&survey->partitions[s->item->partition].isr, survey->brokers[s->to].id));
}

static double margin_of(const struct balance_item *item, enum balance_measure m)
{
	return item->weight[m] * (item->weight[m] < 1 ? MARGIN : HOT_MARGIN);
}

static double cost_of(const struct balance *b, const struct step *s)
{
	return is_copy(s) ? (double)b->survey->partitions[s->item->partition].mean_bytes : 0;
}

/* BALANCE-5. relief: by how many shares the busiest of the hosts concerned gets lighter. */
static bool pays(const struct balance *b, enum balance_measure m, double relief, double cost)
{
	return b->scope != BALANCE_PAYING_COPIES ||
	       relief * b->share[m] * (m == BALANCE_BYTES ? LOGS_PAYBACK : PAYBACK_S) >= cost;
}

static bool step_pays(const struct balance *b, const struct step *s)
{
	enum balance_measure m = s->measure;
	double from = b->hosts[s->relieved].load[m], to = b->hosts[s->to].load[m], w = s->item->weight[m];

	return pays(b, m, from - max(from - w, to + w), cost_of(b, s));
}

/* Whether the host is above the aim, and this partition matters for that. */
static bool burdens(const struct balance *b, const struct balance_item *item, uint16_t host, enum balance_measure m)
{
	return b->hosts[host].load[m] > BALANCE_AIM && item->weight[m] * (double)b->hosts[host].replicas >= NEGLIGIBLE;
}

static struct step make_step(struct balance_item *item, uint16_t place, enum balance_measure m)
{
	return (struct step){ .item = item, .place = place, .to = item->hosts[place], .measure = (uint8_t)m,
			      .leads = m == BALANCE_CLIENTS || place == 0,
			      .relieved = item->hosts[m == BALANCE_CLIENTS ? 0 : place] };
}

/* ---- single moves ---- */

static void consider(struct balance *b, struct step *s, struct step *best)
{
	enum balance_measure m = s->measure;
	double gap = b->hosts[s->relieved].load[m] - b->hosts[s->to].load[m];

	if (gap < s->item->weight[m] + margin_of(s->item, m) || !is_allowed(b, s))
		return;
	double gain = gain_of(b, s);

	s->score = score_of(b, s, gain);
	if (gain > GAIN_MIN && (!best->item || s->score > best->score))
		*best = *s;
}

static void move_leadership(struct balance *b, struct balance_item *item)
{
	struct step best = { .item = NULL };

	for (uint16_t i = 1; i < item->hosts_n && burdens(b, item, item->hosts[0], BALANCE_CLIENTS); i++) {
		struct step s = make_step(item, i, BALANCE_CLIENTS);

		b->work++;
		consider(b, &s, &best);
	}
	if (best.item)
		take_step(b, &best);
}

/* As consider() for each other host. A large plan spends its time here, so what the source gains is found only once. */
static void consider_copies(struct balance *b, struct step *s, struct step *best)
{
	const struct balance_item *item = s->item;
	enum balance_measure measure = s->measure;
	double ceiling = b->hosts[s->relieved].load[measure] - item->weight[measure] - margin_of(item, measure);
	double weight[BALANCE_MEASURES], relief = 0;

	for (enum balance_measure m = 0; m < BALANCE_MEASURES; m++) {
		double from = b->hosts[source_of(s, m)].load[m];

		weight[m] = m != BALANCE_CLIENTS || s->leads ? item->weight[m] : 0;
		relief += balance_penalty(from) - balance_penalty(from - weight[m]);
	}
	if (best->item && relief <= best->score)
		return;
	for (s->to = 0; s->to < b->hosts_n; s->to++) {
		const double *load = b->hosts[s->to].load;
		double gain = relief;

		if (load[measure] > ceiling)
			continue;
		for (enum balance_measure m = 0; m < BALANCE_MEASURES; m++)
			gain += balance_penalty(load[m]) - balance_penalty(load[m] + weight[m]);
		if (gain <= GAIN_MIN || (best->item && gain <= best->score))
			continue;
		s->score = score_of(b, s, gain);
		if ((!best->item || s->score > best->score) && may_copy(b, s, FILL_MAX) && step_pays(b, s))
			*best = *s;
	}
}

/* False: none moves. */
static bool move_replica(struct balance *b, struct balance_item *item)
{
	struct step best = { .item = NULL };

	for (enum balance_measure m = 0; m < BALANCE_MEASURES; m++)
		for (uint16_t i = item->hosts_n; i-- > 0 && (b->copied >> m & 1);) {	/* followers first */
			struct step s = make_step(item, i, m);

			if (!burdens(b, item, s.relieved, m))
				continue;
			b->work += b->hosts_n;
			consider_copies(b, &s, &best);
		}
	if (best.item)
		take_step(b, &best);
	return best.item != NULL;
}

static void move_replicas(struct balance *b, struct balance_item *item)
{
	for (uint16_t i = 0; i < item->hosts_n; i++)
		if (!move_replica(b, item))
			return;
}

static void shed_replicas(struct balance *b, struct balance_item *item)
{
	for (uint16_t i = 0; i < item->hosts_n; i++) {
		const struct balance_host *from = &b->hosts[item->hosts[i]];
		struct step s = make_step(item, i, BALANCE_MEASURES), best = { .item = NULL };

		if (!b->loads[s.relieved].is_filling ||
		    from->used_bytes - from->removed_bytes <= SHED_AIM * from->total_bytes ||
		    (double)item->bytes * from->replicas < NEGLIGIBLE * from->total_bytes)
			continue;
		b->work += b->hosts_n;
		for (s.to = 0; s.to < b->hosts_n; s.to++) {
			if (!may_copy(b, &s, SHED_FILL_MAX))
				continue;
			s.score = score_of(b, &s, gain_of(b, &s));
			if (!best.item || s.score > best.score)
				best = s;
		}
		b->has_shed |= best.item != NULL;
		if (best.item)
			take_step(b, &best);
	}
}

/* ---- pairs of moves ---- */

struct pair {
	struct step first, second;
	double gain;
};

static void find_heaviest(struct balance *b, enum balance_measure m)
{
	if (!b->heaviest)
		b->heaviest = mem_alloc((b->hosts_n + 1) * sizeof *b->heaviest);
	for (uint32_t h = 0; h < b->hosts_n; h++)
		b->heaviest[h].n = 0;
	for (struct balance_item *item = b->items; item < b->items + b->items_n; item++)
		for (int i = 0; i < (m == BALANCE_CLIENTS ? 1 : item->hosts_n); i++) {
			struct balance_heaviest *list = &b->heaviest[item->hosts[i]];

			if (list->n < HEAVIEST)
				list->v[list->n++] = item;
		}
	b->work += b->items_n;
}

/* The first step's loads are shifted already. */
static bool pair_pays(const struct balance *b, const struct pair *pair)
{
	const struct step *first = &pair->first, *second = &pair->second;
	enum balance_measure m = first->measure;
	double source = b->hosts[first->relieved].load[m], w = second->item->weight[m];
	double highest = max(source, max(b->hosts[first->to].load[m] - w, b->hosts[second->to].load[m] + w));

	return pays(b, m, source + first->item->weight[m] - highest, cost_of(b, first) + cost_of(b, second));
}

/* The first step's loads are shifted already. ceiling: what none of the three hosts may be left with. */
static void consider_pair(struct balance *b, const struct pair *pair, double ceiling, struct pair *best)
{
	const struct step *first = &pair->first, *second = &pair->second;
	enum balance_measure m = first->measure;
	double w = second->item->weight[m];

	b->work++;
	if (b->hosts[first->to].load[m] - w > ceiling || b->hosts[second->to].load[m] + w > ceiling ||
	    !is_allowed(b, second))
		return;
	double gain = pair->gain + gain_of(b, second);

	if (gain > best->gain && pair_pays(b, pair))
		*best = (struct pair){ *first, *second, gain };
}

/* The second partition's leadership goes to a follower, or its replica to the host that the first has left. */
static void complete_pair(struct balance *b, const struct step *first, struct pair *best)
{
	enum balance_measure m = first->measure;
	const struct balance_heaviest *list = &b->heaviest[first->to];
	double ceiling = b->hosts[first->relieved].load[m] - max(margin_of(first->item, m), BALANCE_GAIN_MIN);
	struct pair pair = { .first = *first, .gain = gain_of(b, first) };

	if (b->hosts[first->relieved].load[m] - first->item->weight[m] > ceiling)
		return;
	shift_loads(b, first, 1);
	for (uint32_t k = 0; k < list->n; k++)
		for (uint16_t i = 0; i < list->v[k]->hosts_n && list->v[k] != first->item; i++) {
			pair.second = make_step(list->v[k], i, m);
			if (pair.second.relieved != first->to || list->v[k]->weight[m] >= 1)
				continue;
			if (m == BALANCE_CLIENTS)
				consider_pair(b, &pair, ceiling, best);
			pair.second.to = first->relieved;
			if (b->phase == PHASE_COPY_PAIRS && is_copy(&pair.second))
				consider_pair(b, &pair, ceiling, best);
		}
	shift_loads(b, first, -1);
}

static void move_pair(struct balance *b, uint16_t host, enum balance_measure m)
{
	const struct balance_heaviest *list = &b->heaviest[host];
	struct pair best = { .gain = GAIN_MIN };

	for (uint32_t k = 0; k < list->n; k++)
		for (uint16_t i = 0; i < list->v[k]->hosts_n; i++) {
			struct step s = make_step(list->v[k], i, m);

			if (s.relieved != host)
				continue;
			for (s.to = 0; s.to < b->hosts_n; s.to++)
				if ((b->phase == PHASE_COPY_PAIRS || !is_copy(&s)) && is_allowed(b, &s))
					complete_pair(b, &s, &best);
			b->work += b->hosts_n;
		}
	if (!best.first.item)
		return;
	take_step(b, &best.first);
	take_step(b, &best.second);
}

/* The cursor runs through the hosts for each measure. */
static void try_pairs(struct balance *b)
{
	enum balance_measure m = b->cursor / b->hosts_n;
	uint16_t host = (uint16_t)(b->cursor % b->hosts_n);
	unsigned measures = b->phase == PHASE_COPY_PAIRS ? b->copied : (unsigned)b->leads << BALANCE_CLIENTS;

	if (!(measures >> m & 1))
		return;
	if (host == 0)
		find_heaviest(b, m);
	if (b->hosts[host].load[m] > BALANCE_TRIGGER)
		move_pair(b, host, m);
}

/* ---- phases ---- */

static int compare_items(const void *left, const void *right)
{
	const struct balance_item *a = left, *b = right;
	float difference = 0;

	for (enum balance_measure m = 0; m < BALANCE_MEASURES; m++)
		difference += b->weight[m] - a->weight[m];
	if (difference != 0)
		return difference > 0 ? 1 : -1;
	return (a->partition > b->partition) - (a->partition < b->partition);
}

static unsigned find_skewed_measures(const struct balance *b)
{
	unsigned skewed = 0;

	for (uint32_t h = 0; h < b->hosts_n; h++)
		for (enum balance_measure m = 0; m < BALANCE_MEASURES; m++)
			skewed |= (unsigned)(b->hosts[h].is_alive && b->hosts[h].load[m] > BALANCE_TRIGGER) << m;
	return skewed & ~b->ignored;
}

static enum balance_phase choose_next_phase(struct balance *b)
{
	bool is_for_leaders = b->phase == PHASE_LEADERS || b->phase == PHASE_LEADER_PAIRS;

	b->sweeps = is_for_leaders ? b->sweeps + (b->phase == PHASE_LEADERS) : 0;
	if (b->has_moved && b->sweeps < SWEEPS_MAX * (b->phase == PHASE_LEADERS ? 1 : b->hosts_n))
		return PHASE_LEADERS;
	if (b->phase == PHASE_LEADER_PAIRS && b->scope == BALANCE_NO_COPIES)
		return PHASE_END;
	/* BALANCE-2: the replicas that move for their writes and sizes give the leaderships new places to go. */
	if (b->phase == PHASE_COPIES && (find_skewed_measures(b) & ~b->copied) != 0) {
		b->copied |= find_skewed_measures(b);
		return PHASE_COPIES;
	}
	return b->phase + 1;
}

static void end_sweep(struct balance *b)
{
	b->phase = choose_next_phase(b);
	b->cursor = 0;
	b->has_moved = false;
	if (b->phase == PHASE_LEADERS)
		b->leads |= find_skewed_measures(b) >> BALANCE_CLIENTS & 1;
	if (b->phase == PHASE_COPIES)
		b->copied |= find_skewed_measures(b) & ~(1u << BALANCE_CLIENTS);
}

static void advance(struct balance *b)
{
	bool is_for_pairs = b->phase == PHASE_LEADER_PAIRS || b->phase == PHASE_COPY_PAIRS;

	if (b->cursor == (is_for_pairs ? BALANCE_MEASURES * b->hosts_n : b->items_n)) {
		end_sweep(b);
		return;
	}
	if (is_for_pairs)
		try_pairs(b);
	else if (b->phase == PHASE_SHED)
		shed_replicas(b, &b->items[b->cursor]);
	else if (b->phase == PHASE_COPIES)
		move_replicas(b, &b->items[b->cursor]);
	else if (b->leads)
		move_leadership(b, &b->items[b->cursor]);
	b->cursor++;
	b->work++;
}

bool balance_search_step(struct balance *b)
{
	if (b->phase == PHASE_SORT) {
		qsort(b->items, b->items_n, sizeof *b->items, compare_items);
		b->phase = PHASE_SHED;
		return true;
	}
	for (uint64_t until = b->work + STEP_WORK; b->work < until && b->phase != PHASE_END;)
		advance(b);
	return b->phase != PHASE_END && b->work < WORK_MAX;
}
