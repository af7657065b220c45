/* assignor.c - see assignor.h. */
#include "group/assignor.h"

#include <stdbool.h>

#include "base/array.h"
#include "base/mem.h"

void assignor_range(struct assignor_topic *topics, int32_t topics_n)
{
	for (struct assignor_topic *t = topics; t < array_end(topics, topics_n); t++) {
		int32_t share = t->partitions / t->subscribers_n, extra = t->partitions % t->subscribers_n, at = 0;

		for (int32_t i = 0; i < t->subscribers_n; i++)
			for (int32_t k = share + (i < extra); k > 0; k--)
				t->owners[at++] = t->subscribers[i];
	}
}

/* Finds the least loaded subscriber of a topic in amortized constant time. No load may fall below `level`. */
struct least_loaded {
	const struct assignor_topic *topic;
	const int32_t *load;
	int32_t level;			/* the lowest load */
	int32_t at;			/* the subscribers before this index have more */
};

static struct least_loaded least_loaded_of(const struct assignor_topic *topic, const int32_t *load)
{
	return (struct least_loaded){ .topic = topic, .load = load, .at = topic->subscribers_n };
}

static int32_t least_loaded_member(struct least_loaded *l)
{
	const int32_t *members = l->topic->subscribers, n = l->topic->subscribers_n;

	while (l->at < n && l->load[members[l->at]] != l->level)
		l->at++;
	if (l->at == n) {
		l->at = 0;
		for (int32_t i = 1; i < n; i++)
			if (l->load[members[i]] < l->load[members[l->at]])
				l->at = i;
		l->level = l->load[members[l->at]];
	}
	return members[l->at];
}

/* Keeps the partitions whose owners still subscribe, and counts them. */
static void keep_valid_owners(struct assignor_topic *t, bool *subscribes, int32_t *load)
{
	for (int32_t i = 0; i < t->subscribers_n; i++)
		subscribes[t->subscribers[i]] = true;
	for (int32_t p = 0; p < t->partitions; p++) {
		if (t->owners[p] != ASSIGNOR_NOBODY && subscribes[t->owners[p]])
			load[t->owners[p]]++;
		else
			t->owners[p] = ASSIGNOR_NOBODY;
	}
	for (int32_t i = 0; i < t->subscribers_n; i++)
		subscribes[t->subscribers[i]] = false;
}

static void assign_unowned(struct assignor_topic *t, int32_t *load)
{
	struct least_loaded least = least_loaded_of(t, load);

	for (int32_t p = 0; p < t->partitions; p++)
		if (t->owners[p] == ASSIGNOR_NOBODY)
			load[t->owners[p] = least_loaded_member(&least)]++;
}

/* Moves partitions away from the members that have more than `keep`. Returns whether it moved any. */
static bool move_surplus(struct assignor_topic *topics, int32_t topics_n, int32_t *load, int32_t keep)
{
	bool moved = false;

	for (struct assignor_topic *t = topics; t < array_end(topics, topics_n); t++) {
		struct least_loaded least = least_loaded_of(t, load);

		for (int32_t p = t->partitions - 1; p >= 0; p--) {
			int32_t from = t->owners[p], to = load[from] > keep ? least_loaded_member(&least) : from;

			if (load[from] - load[to] < 2)
				continue;
			load[from]--;
			load[to]++;
			t->owners[p] = to;
			moved = true;
		}
	}
	return moved;
}

void assignor_uniform(struct assignor_topic *topics, int32_t topics_n, int32_t members)
{
	int32_t *load = mem_alloc(((size_t)members + 1) * sizeof *load);
	bool *subscribes = mem_alloc((size_t)members + 1);
	int64_t total = 0;

	for (int32_t i = 0; i < topics_n; i++) {
		keep_valid_owners(&topics[i], subscribes, load);
		total += topics[i].partitions;
	}
	for (int32_t i = 0; i < topics_n; i++)
		assign_unowned(&topics[i], load);
	/* Those above the fair share give first, so that nobody gives a partition and then gets another. */
	if (members > 0) {
		move_surplus(topics, topics_n, load, (int32_t)((total + members - 1) / members));
		move_surplus(topics, topics_n, load, (int32_t)(total / members));
	}
	while (move_surplus(topics, topics_n, load, 0))	/* each move lowers the sum of the squared loads */
		continue;
	mem_free(subscribes);
	mem_free(load);
}
