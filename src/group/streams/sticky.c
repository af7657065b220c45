/* sticky.c - see sticky.h. */
#include "group/streams/sticky.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/minmax.h"

#define NOBODY (-1)

struct plan {
	const struct sticky_input *in;
	int32_t *copies;		/* ret_members */
	int32_t members_n;
	int32_t *process_of, *load;	/* by member */
	int32_t *process_load;
	int32_t *first_claim;		/* by task, and one for the end */
	int32_t *by_partition;		/* the tasks: all with partition 0, then all with partition 1, and so on */
	int32_t active_share;		/* every member gets so many active tasks ... */
	int32_t active_extras;		/* ... and so many members may still get one more */
	int32_t load_limit;		/* for standbys that stay where they are */
};

static int32_t *copies_of(const struct plan *p, int32_t task)
{
	return &p->copies[(size_t)task * (size_t)(1 + p->in->standbys)];
}

static void place(struct plan *p, int32_t task, int32_t copy, int32_t member)
{
	copies_of(p, task)[copy] = member;
	p->load[member]++;
	p->process_load[p->process_of[member]]++;
}

static int32_t least_loaded_member(const struct plan *p, int32_t process)
{
	int32_t best = p->in->first_member[process];

	for (int32_t member = best + 1; member < p->in->first_member[process + 1]; member++)
		if (p->load[member] < p->load[best])
			best = member;
	return best;
}

/* ---- active tasks ---- */

static bool has_active_room(const struct plan *p, int32_t member)
{
	return p->load[member] < p->active_share || (p->load[member] == p->active_share && p->active_extras > 0);
}

static bool try_active(struct plan *p, int32_t task, int32_t member)
{
	if (!has_active_room(p, member))
		return false;
	if (p->load[member] == p->active_share)
		p->active_extras--;
	place(p, task, 0, member);
	return true;
}

/*
 * Goes through the tasks by partition, so that a member with too many gives up some of each subtopology. Otherwise a
 * new member would get all tasks of one subtopology, which may be the only one that has much work.
 */
static void follow_claims(struct plan *p, enum claim_kind worst, bool any_thread)
{
	for (int32_t i = 0; i < p->in->tasks_n; i++) {
		int32_t task = p->by_partition[i];

		for (int32_t k = p->first_claim[task]; k < p->first_claim[task + 1]; k++) {
			const struct sticky_claim *claim = &p->in->claims[k];
			int32_t member = claim->member;

			if (copies_of(p, task)[0] != NOBODY || claim->kind > worst)
				break;
			/* The members of a process are its threads, and share its state directory. */
			if (any_thread)
				member = least_loaded_member(p, p->process_of[member]);
			try_active(p, task, member);
		}
	}
}

/* The first member of each process, then the second of each, and so on. A few tasks are so spread over machines. */
static int32_t *interleave_members(const struct plan *p)
{
	int32_t *order = mem_alloc((size_t)p->members_n * sizeof *order);
	const int32_t *first = p->in->first_member;

	for (int32_t n = 0, round = 0; n < p->members_n; round++)
		for (int32_t process = 0; process < p->in->processes_n; process++)
			if (first[process] + round < first[process + 1])
				order[n++] = first[process] + round;
	return order;
}

static void deal_remaining_tasks(struct plan *p)
{
	int32_t *order = interleave_members(p);
	int32_t n = p->members_n, at = 0, kept = 0;

	for (int32_t task = 0; task < p->in->tasks_n; task++) {
		while (copies_of(p, task)[0] == NOBODY) {
			if (at == n) {	/* the next round leaves out the members that are full */
				n = kept;
				at = kept = 0;
			}
			must(n > 0);	/* the shares and the extras add up to the number of tasks */
			if (try_active(p, task, order[at]))
				order[kept++] = order[at];
			at++;
		}
	}
	mem_free(order);
}

/* ---- standbys ---- */

/* In how many tags the process differs from all that have one of the task's first copies. -1: it has one itself. */
static int32_t distance(const struct plan *p, int32_t task, int32_t copies, int32_t process)
{
	const int32_t *members = copies_of(p, task);
	const size_t tags_n = (size_t)p->in->tags_n;
	int32_t differences = 0;

	for (int32_t copy = 0; copy < copies; copy++)
		if (p->process_of[members[copy]] == process)
			return -1;
	for (size_t tag = 0; tag < tags_n; tag++) {
		struct str value = p->in->tags[(size_t)process * tags_n + tag];
		bool differs = value.len >= 0;

		for (int32_t copy = 0; copy < copies && differs; copy++)
			differs = !str_eq(value, p->in->tags[(size_t)p->process_of[members[copy]] * tags_n + tag]);
		differences += differs;
	}
	return differences;
}

static int32_t greatest_distance(const struct plan *p, int32_t task, int32_t copies)
{
	int32_t greatest = 0;

	for (int32_t process = 0; process < p->in->processes_n && greatest < p->in->tags_n; process++)
		greatest = max(greatest, distance(p, task, copies, process));
	return greatest;
}

static bool keep_standby(struct plan *p, int32_t task, int32_t copy)
{
	int32_t wanted = greatest_distance(p, task, copy);

	for (int32_t k = p->first_claim[task]; k < p->first_claim[task + 1]; k++) {
		int32_t member = p->in->claims[k].member;

		if (p->load[member] < p->load_limit && distance(p, task, copy, p->process_of[member]) == wanted) {
			place(p, task, copy, member);
			return true;
		}
	}
	return false;
}

/* Compares the tasks for each member. */
static bool is_less_loaded(const struct plan *p, int32_t a, int32_t b)
{
	const int32_t *first = p->in->first_member;

	return (int64_t)p->process_load[a] * (first[b + 1] - first[b]) <
	       (int64_t)p->process_load[b] * (first[a + 1] - first[a]);
}

static void add_standby(struct plan *p, int32_t task, int32_t copy)
{
	int32_t best = NOBODY, best_distance = 0;

	for (int32_t process = 0; process < p->in->processes_n; process++) {
		int32_t d = distance(p, task, copy, process);

		if (d < best_distance)
			continue;
		if (best == NOBODY || d > best_distance || is_less_loaded(p, process, best)) {
			best = process;
			best_distance = d;
		}
	}
	must(best != NOBODY);		/* there are more processes than standbys */
	place(p, task, copy, least_loaded_member(p, best));
}

static void assign_standbys(struct plan *p)
{
	const struct sticky_input *in = p->in;
	int64_t all = in->tasks_n;

	for (int32_t task = 0; task < in->tasks_n; task++)
		if (in->tasks[task].is_stateful)
			all += in->standbys;
	p->load_limit = (int32_t)((all + p->members_n - 1) / p->members_n);
	/* Existing copies come first, or new ones would take their room and they would have to be rebuilt elsewhere. */
	for (int32_t i = 0; i < in->tasks_n; i++) {
		int32_t task = p->by_partition[i];

		for (int32_t copy = 1; copy <= in->standbys && in->tasks[task].is_stateful; copy++)
			if (!keep_standby(p, task, copy))
				break;
	}
	for (int32_t task = 0; task < in->tasks_n; task++)
		for (int32_t copy = 1; copy <= in->standbys && in->tasks[task].is_stateful; copy++)
			if (copies_of(p, task)[copy] == NOBODY)
				add_standby(p, task, copy);
}

/* ---- preparation ---- */

static int claim_order(const void *first, const void *second)
{
	const struct sticky_claim *a = first, *b = second;

	if (a->task != b->task)
		return a->task - b->task;
	if (a->kind != b->kind)
		return (int)a->kind - (int)b->kind;
	if (a->offset != b->offset)
		return (a->offset < b->offset) - (a->offset > b->offset);
	return a->member - b->member;
}

static int32_t *new_numbers(int32_t n)
{
	return mem_alloc(((size_t)n + 1) * sizeof(int32_t));
}

static void index_claims(struct plan *p)
{
	const struct sticky_input *in = p->in;

	if (in->claims_n > 1)
		qsort(in->claims, (size_t)in->claims_n, sizeof *in->claims, claim_order);
	p->first_claim = new_numbers(in->tasks_n);
	for (int32_t task = 0, k = 0; task <= in->tasks_n; task++) {
		while (k < in->claims_n && in->claims[k].task < task)
			k++;
		p->first_claim[task] = k;
	}
}

/* A counting sort. Every partition is less than the number of tasks. */
static void order_by_partition(struct plan *p)
{
	const struct sticky_input *in = p->in;
	int32_t *next = new_numbers(in->tasks_n);

	p->by_partition = new_numbers(in->tasks_n);
	for (int32_t task = 0; task < in->tasks_n; task++)
		next[in->tasks[task].partition + 1]++;
	for (int32_t partition = 1; partition < in->tasks_n; partition++)
		next[partition] += next[partition - 1];
	for (int32_t task = 0; task < in->tasks_n; task++)
		p->by_partition[next[in->tasks[task].partition]++] = task;
	mem_free(next);
}

void sticky_assign(const struct sticky_input *in, int32_t *ret_members)
{
	must(in->processes_n > in->standbys && in->standbys >= 0);
	struct plan p = { .in = in, .copies = ret_members, .members_n = in->first_member[in->processes_n] };

	for (size_t i = 0; i < (size_t)in->tasks_n * (size_t)(1 + in->standbys); i++)
		ret_members[i] = NOBODY;
	p.process_of = new_numbers(p.members_n);
	p.load = new_numbers(p.members_n);
	p.process_load = new_numbers(in->processes_n);
	for (int32_t process = 0; process < in->processes_n; process++)
		for (int32_t member = in->first_member[process]; member < in->first_member[process + 1]; member++)
			p.process_of[member] = process;
	index_claims(&p);
	order_by_partition(&p);
	p.active_share = in->tasks_n / p.members_n;
	p.active_extras = in->tasks_n % p.members_n;

	follow_claims(&p, CLAIM_TARGET, false);
	follow_claims(&p, CLAIM_FILES, false);
	follow_claims(&p, CLAIM_FILES, true);
	deal_remaining_tasks(&p);
	assign_standbys(&p);

	mem_free(p.process_of);
	mem_free(p.load);
	mem_free(p.process_load);
	mem_free(p.first_claim);
	mem_free(p.by_partition);
}
