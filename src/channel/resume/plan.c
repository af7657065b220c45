/* plan.c - see plan.h. */
#include "channel/resume/plan.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "base/strings.h"
#include "base/vector.h"

#define DECIDED_SUFFIX "-decided"
#define PARTITIONS_SHOWN 200		/* the control plane takes a status of 256 KiB */

static int list_offsets(struct channel *ch, int64_t time_ms, size_t n, struct offset_query **ret)
{
	struct source *source = ch->ports.source;

	*ret = mem_alloc(n * sizeof **ret);
	for (size_t i = 0; i < n; i++)
		(*ret)[i].partition = (int32_t)i;
	int err = source->calls->list_offsets(source, time_ms, *ret, n, ch->why);

	if (err != OK)
		return status_fail_port(ch, CONCERN_PARTITIONS, CHANNEL_PARTITION_UNREADABLE, err);
	status_clear(ch, CONCERN_PARTITIONS);
	return OK;
}

int plan_begin(struct channel *ch, struct plan *ret)
{
	size_t n = (size_t)ch->topic.partitions;
	struct offset_query *starts = NULL, *ends = NULL;
	int err = list_offsets(ch, SOURCE_EARLIEST, n, &starts);

	*ret = (struct plan){ mem_alloc(n * sizeof *ret->ranges), n, .basis = "" };
	ret->written_ms = max(ch->base.time_ms, ch->others.added_ms);
	if (err == OK)
		err = list_offsets(ch, SOURCE_LATEST, n, &ends);
	for (size_t i = 0; err == OK && i < n; i++) {
		struct plan_range *range = &ret->ranges[i];

		range->start = max(starts[i].offset, 0);
		range->end = max(ends[i].offset, range->start);
		range->epoch = ends[i].leader_epoch;
		range->gap = ends[i].gap;
		range->low = position_at(range->start, range->epoch);
		range->high = position_at(range->end, range->epoch);
		range->restored_end = -1;
	}
	mem_free(starts);
	mem_free(ends);
	return err;
}

void plan_release(struct plan *plan)
{
	mem_free(plan->ranges);
	*plan = (struct plan){ 0 };
}

void plan_make_new_start(struct plan *plan, const char *basis)
{
	plan->is_new_start = true;
	plan->basis = basis;
	for (struct plan_range *range = plan->ranges; range < plan->ranges + plan->n; range++)
		plan_decide(range, position_at(range->start, range->epoch));
}

/* Counts only the offsets that the log still has, and not those of a gap. */
static int64_t count_offsets(const struct plan_range *range, int64_t from, int64_t to)
{
	int64_t first = max(from, range->start);
	int64_t in_gap = min(to, range->gap.end) - max(first, range->gap.start);

	return max(to - first, 0) - max(in_gap, 0);
}

static int64_t count_unknown(const struct plan_range *range)
{
	return count_offsets(range, range->low.next, range->high.next);
}

/* ---- the answer ---- */

/* Chooses a partition's position if the operator has given none. False: the facts do not decide. */
static bool choose_by_facts(const struct channel_settings *settings, const struct plan *plan, struct plan_range *range)
{
	range->chosen = range->high;
	if (count_unknown(range) == 0 || plan->assumes_high)
		return true;
	if (settings->allows_duplicates || mutant(GUESSES_EARLIEST)) {
		range->chosen = range->low;
		return true;
	}
	return settings->allows_gaps;
}

/* A position counts only between the bounds. Outside them it is known to double or to skip records. */
static void choose_offset(const struct channel_settings *settings, const struct plan *plan, struct plan_range *range,
			  int64_t offset)
{
	bool may_skip = settings->allows_gaps || settings->resume_from == SOURCE_LATEST || plan->is_new_start;

	must(!range->is_kept && range->start <= range->end);
	range->chosen = position_at(clamp(offset, range->start, range->end), range->epoch);
	if (range->chosen.next <= range->low.next && !settings->allows_duplicates && !mutant(TRUSTS_EARLY_ANSWER))
		range->chosen = range->low;
	if (range->chosen.next >= range->high.next && !may_skip && !mutant(SKIPS_RESTORED_RECORDS))
		range->chosen = range->high;
}

/* The operator's position in each partition, or SOURCE_NO_OFFSET. */
static int find_given_offsets(struct channel *ch, struct plan *plan, int64_t *ret)
{
	const struct channel_settings *settings = ch->settings;
	struct offset_query *found = NULL;
	/*
	 * The time is looked up after the plan's ends were read. In the other order, a partition without a match would
	 * go on at an end beyond the records that were written between the two requests.
	 */
	int err = settings->resume_from >= 0 ? list_offsets(ch, settings->resume_from, plan->n, &found) : OK;

	for (size_t i = 0; err == OK && i < plan->n; i++) {
		if (found && found[i].offset != SOURCE_NO_OFFSET)
			ret[i] = found[i].offset;
		else if (found || settings->resume_from == SOURCE_LATEST)
			ret[i] = plan->ranges[i].end;
		else if (settings->resume_from == SOURCE_EARLIEST && settings->allows_duplicates)
			ret[i] = plan->ranges[i].start;
		else
			ret[i] = SOURCE_NO_OFFSET;
	}
	mem_free(found);
	if (err != OK || settings->resume_from != RESUME_AT_OFFSETS)
		return err;
	/* A partition or an offset that the topic lacks is a typing error, which would skip all records. */
	if (!channel_parse_offsets(str_of(settings->resume_offsets), ret, plan->n))
		plan->must_suspend = true;
	for (size_t i = 0; i < plan->n; i++)
		if (ret[i] > plan->ranges[i].end)
			plan->must_suspend = true;
	return OK;
}

static bool repeats_all_unknown(const struct plan *plan)
{
	bool has_unknown = false;

	for (const struct plan_range *range = plan->ranges; range < plan->ranges + plan->n; range++) {
		if (count_unknown(range) == 0)
			continue;
		if (range->chosen.next > range->start)
			return false;
		has_unknown = true;
	}
	return has_unknown;
}

/*
 * A given position before all records makes the channel deliver the whole log, which may double rows. So it is accepted
 * only if the log begins after the time at which the destination got its last record.
 */
static int require_newer_log(struct channel *ch, struct plan *plan)
{
	struct offset_query *newer = NULL;

	if (plan->written_ms <= 0) {
		plan->must_suspend = true;
		return OK;
	}
	int err = list_offsets(ch, plan->written_ms, plan->n, &newer);

	for (size_t i = 0; err == OK && i < plan->n; i++)
		if (count_unknown(&plan->ranges[i]) > 0 && newer[i].offset != plan->ranges[i].start)
			plan->must_suspend = true;
	mem_free(newer);
	return err;
}

/* Sets must_suspend if the answer does not decide the plan. */
static int choose_positions(struct channel *ch, struct plan *plan)
{
	const struct channel_settings *settings = ch->settings;
	int64_t *given = mem_alloc(plan->n * sizeof *given);
	int err = find_given_offsets(ch, plan, given);

	for (size_t i = 0; err == OK && i < plan->n; i++) {
		struct plan_range *range = &plan->ranges[i];

		if (given[i] != SOURCE_NO_OFFSET && !range->is_kept)
			choose_offset(settings, plan, range, given[i]);
		else if (!choose_by_facts(settings, plan, range))
			plan->must_suspend = true;
	}
	mem_free(given);
	if (err != OK || settings->allows_duplicates || mutant(GUESSES_EARLIEST))
		return err;
	/* The operator may want rows back that the plan counts as delivered, and has to say that those may double. */
	for (size_t i = 0; plan->assumes_high && i < plan->n; i++)
		if (plan->ranges[i].chosen.next < plan->ranges[i].high.next)
			plan->must_suspend = true;
	if (plan->must_suspend || !repeats_all_unknown(plan))
		return OK;
	return require_newer_log(ch, plan);
}

void plan_apply(struct channel *ch, const struct plan *plan)
{
	must(!plan->must_suspend);
	vector_resize(ch->next.positions, plan->n);
	ch->next.positions_n = plan->n;
	ch->next.topic_id = ch->topic.id;
	for (size_t i = 0; i < plan->n; i++)
		ch->next.positions[i] = plan->ranges[i].chosen;
}

/* ---- the offer ---- */

static json_t *format_plan(const struct channel *ch, const struct plan *plan)
{
	json_int_t present = 0, unknown = 0, added = 0, undone = 0;
	json_t *partitions = json_array();

	for (size_t i = 0; i < plan->n; i++) {
		struct plan_range range = plan->ranges[i];

		if (plan->assumes_high || count_unknown(&range) == 0)
			range.low = range.high;
		present += count_offsets(&range, range.start, range.low.next);
		unknown += count_unknown(&range);
		added += count_offsets(&range, range.high.next, range.end);
		undone += range.undone;
		if (i >= PARTITIONS_SHOWN)
			continue;
		json_array_append_new(partitions,
				      json_pack("{si sI sI sI sI sI}", "partition", (int)i,
						"start", (json_int_t)range.start,
						"low", (json_int_t)range.low.next,
						"high", (json_int_t)range.high.next,
						"end", (json_int_t)range.end,
						"undone", (json_int_t)range.undone));
	}
	for (size_t i = plan->n; !plan->is_new_start && i < ch->base.positions_n; i++)
		undone += ch->base.positions[i].next;
	return json_pack("{ss sI sI sI sI so}", "basis", plan->basis, "present", present, "unknown", unknown,
			 "added", added, "undone", undone, "partitions", partitions);
}

bool plan_is_answered(const struct channel *ch, const char *token)
{
	struct str given = str_of(ch->settings->resume_token);

	return str_skip_prefix(&given, token) && (given.len == 0 || str_is(given, DECIDED_SUFFIX));
}

bool plan_is_decided(const struct plan *plan)
{
	for (size_t i = 0; i < plan->n; i++)
		if (count_unknown(&plan->ranges[i]) > 0)
			return false;
	return true;
}

void plan_offer_token(struct channel *ch, const char *token)
{
	(void)snprintf(ch->status.resume_token, sizeof ch->status.resume_token, "%s", token);
	status_drop_plan(ch);
}

int plan_ask(struct channel *ch, struct plan *plan, const char *token)
{
	char offered[RESUME_TOKEN_BYTES];
	bool is_answered = plan_is_answered(ch, token);

	/*
	 * The operator has answered a decided plan, in which a wrong position had no effect. If the plan is no longer
	 * decided, that position would skip or double records, so the operator is asked again.
	 */
	if (is_answered && strcmp(ch->settings->resume_token, token) != 0 && !plan_is_decided(plan))
		is_answered = false;
	plan->must_suspend = !is_answered;
	int err = is_answered ? choose_positions(ch, plan) : OK;

	if (!plan->must_suspend)
		return err;
	must(err == OK);
	(void)snprintf(offered, sizeof offered, "%.55s%s", token, plan_is_decided(plan) ? DECIDED_SUFFIX : "");
	plan_offer_token(ch, offered);
	ch->status.resume_plan = format_plan(ch, plan);
	return OK;
}
