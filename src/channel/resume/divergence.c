/*
 * divergence.c - finds where each partition has parted from the log that the channel has read. See plan.h.
 *
 * A restore's ends come from its marks in the channel's group, or else from the topic's origin (meta/origin.h).
 * After an unclean election or a mirror's promotion, the leaders' epochs tell. Timestamps tell nothing.
 *
 * The group's note says of which generation's log the restore point is a part. A second restore often goes back to a
 * point from before the first, so the progress has the earlier logs: [{ generation, ends: [[shared, delivered]] }].
 */
#include "base/assert.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "base/strings.h"
#include "channel/resume/plan.h"

#define EARLIER_LOGS_MAX 4
/* A restore lifts the epochs to the seconds since 2020. */
#define RESTORED_EPOCH_LEAST 100000000

enum { SHARED_END, DELIVERED_END };

struct facts {
	struct channel *ch;
	const struct group_view *group;
	bool has_new_id;
	bool has_same_record;
	bool has_current_note;		/* the group's offsets are from the log that the channel has read last */
	const json_t *earlier_ends;	/* the ends of an earlier log that the group's offsets are from, or NULL */
	int64_t *recorded_ends;		/* the ends in the cluster's record of the topic's restore, or NULL */
};

static int64_t get_end(const json_t *ends, size_t partition, size_t which)
{
	json_int_t end = json_integer_value(json_array_get(json_array_get(ends, partition), which));

	return clamp(end, 0, INT64_MAX / 2);
}

static enum evidence get_evidence(const struct channel *ch, size_t partition)
{
	return partition < ch->base.positions_n ? ch->reading.partitions[partition].evidence : EVIDENCE_NONE;
}

/* ---- one partition ---- */

static void keep_position(struct plan_range *range, struct position position)
{
	plan_decide(range, position);
	range->is_kept = true;
}

static void part_at(const struct facts *facts, size_t partition, struct plan_range *range, int64_t shared)
{
	struct position position = progress_get_position(&facts->ch->next, partition);
	enum evidence evidence = get_evidence(facts->ch, partition);

	must(!range->is_kept && range->undone == 0);
	range->shared = shared;
	/*
	 * If the topic has kept its id and nothing shows a divergence, the position stays. The channel may have read on
	 * in the restored log before it saw the restore's marks.
	 */
	if (!facts->has_new_id && !evidence_has_diverged(evidence)) {
		keep_position(range, position);
	} else if (shared <= position.last) {
		plan_decide(range, position_at(shared, range->epoch));
		range->undone = position.next - shared;
	} else if (evidence == EVIDENCE_SAME) {
		keep_position(range, position);
	} else {
		plan_decide(range, position_at(position.last + 1, range->epoch));
		range->is_kept = !evidence_has_diverged(evidence);
	}
}

/* The rows that the first restore has undone may be in the table still, or may have been deleted. */
static void part_from_earlier_log(const struct facts *facts, size_t partition, struct plan *plan)
{
	struct restore_mark mark = facts->group->offsets[partition].mark;
	struct plan_range *range = &plan->ranges[partition];
	int64_t high = mark.end;

	must(mark.end >= 0 && facts->earlier_ends);
	part_at(facts, partition, range, min(mark.shared, get_end(facts->earlier_ends, partition, SHARED_END)));
	if (mark.end <= range->shared)
		return;
	plan->revives_records = true;
	if (mark.shared == mark.end)
		high = min(high, get_end(facts->earlier_ends, partition, DELIVERED_END));
	if (high <= range->shared || high <= range->low.next)
		return;
	range->high = position_at(high, range->epoch);
	range->is_kept = false;
}

/*
 * A restore gives all records a new epoch. Where EPOCH-2 does not apply, the log then seems to have parted at its
 * start, or at the end of its tiered part. A restore also takes the group back to an offset between there and the
 * channel's, which an election does not.
 */
static bool may_trust_epoch_end(const struct facts *facts, size_t partition, const struct plan_range *range,
				int64_t end)
{
	struct position position = progress_get_position(&facts->ch->base, partition);
	int64_t committed = facts->group->offsets[partition].offset;

	if (end <= range->start || end > position.last || committed == SOURCE_NO_OFFSET)
		return false;
	return committed <= end || (!facts->has_new_id && committed >= position.next);
}

static int part_by_epochs(const struct facts *facts, size_t partition, struct plan_range *range)
{
	struct channel *ch = facts->ch;
	struct source *source = ch->ports.source;
	struct position position = progress_get_position(&ch->base, partition);
	int64_t end;

	/* The offsets are still those of the channel's log, and it has delivered nothing beyond its own. */
	if ((!facts->has_new_id || facts->has_same_record) && position.last < range->end)
		range->high = position_at(position.last + 1, range->epoch);
	if (!facts->has_current_note || facts->group->marks != 0)
		return OK;
	if (position.epoch < 0 || range->epoch <= position.epoch)
		return OK;
	int err = source->calls->find_epoch_end(source, (int32_t)partition, position.epoch, &end, ch->why);

	if (err != OK)
		return status_fail_port(ch, CONCERN_PARTITIONS, CHANNEL_PARTITION_UNREADABLE, err);
	if (may_trust_epoch_end(facts, partition, range, end))
		part_at(facts, partition, range, end);
	return OK;
}

/* A topic keeps its id when it loses records. So the restored ones may be from before that loss, although ids match. */
static bool restores_lost_records(const struct facts *facts, size_t partition)
{
	int64_t shared = facts->group->offsets[partition].mark.shared;

	return facts->earlier_ends && shared > get_end(facts->earlier_ends, partition, SHARED_END);
}

static int find_bounds(const struct facts *facts, size_t partition, struct plan *plan)
{
	struct position position = progress_get_position(&facts->ch->next, partition);
	struct restore_mark mark = facts->group->offsets[partition].mark;
	struct plan_range *range = &plan->ranges[partition];
	bool has_same_offsets = !facts->has_new_id || facts->has_same_record || position.last < 0;

	/* A deposed leader has responded, or the log has grown since. The next look tells. */
	if (get_evidence(facts->ch, partition) == EVIDENCE_SHORT && range->end > position.last)
		return E_AGAIN;
	range->restored_end = mark.end;
	if (mark.end >= 0 && facts->has_current_note) {
		part_at(facts, partition, range, mark.shared);
	} else if (facts->recorded_ends && !restores_lost_records(facts, partition)) {
		range->restored_end = facts->recorded_ends[partition];
		part_at(facts, partition, range, range->restored_end);
	} else if (mark.end >= 0 && facts->earlier_ends) {
		part_from_earlier_log(facts, partition, plan);
	} else if (has_same_offsets && !evidence_has_diverged(get_evidence(facts->ch, partition))) {
		keep_position(range, position);
		range->shared = position.last + 1;
	} else if (mark.end >= 0) {
		range->high = position_at(mark.end, range->epoch);
	} else {
		return part_by_epochs(facts, partition, range);
	}
	return OK;
}

/* ---- the topic ---- */

static void place_note(struct facts *facts)
{
	const struct progress *base = &facts->ch->base;

	if (strcmp(facts->group->series, base->series) != 0)
		return;
	/*
	 * Release 0.7.0 did not begin a new generation after a restore. If the topic has now been restored again, a
	 * note of generation 0 may be from before the first restore, and so is not used.
	 */
	bool was_restored = progress_get_position(base, 0).epoch >= RESTORED_EPOCH_LEAST;

	if (base->generation == 0 && was_restored && facts->has_new_id && facts->group->marks != 0)
		return;
	facts->has_current_note = facts->group->generation == base->generation;
	for (size_t i = 0; i < json_array_size(base->earlier_logs); i++) {
		const json_t *log = json_array_get(base->earlier_logs, i);

		if (json_integer_value(json_object_get(log, "generation")) == facts->group->generation)
			facts->earlier_ends = json_object_get(log, "ends");
	}
}

/* A point from before the channel's creation has no offsets of its group, and so leaves no marks. */
static void read_recorded_ends(struct facts *facts, size_t n)
{
	struct channel *ch = facts->ch;
	struct source *source = ch->ports.source;
	int64_t *ends = mem_alloc(n * sizeof *ends);

	if (source->calls->find_restore(source, &ch->base.topic_id, ends, n) == OK)
		facts->recorded_ends = ends;
	else
		mem_free(ends);
}

static bool has_all_marks(const struct facts *facts, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (facts->group->offsets[i].mark.end < 0)
			return false;
	return facts->has_current_note;
}

/* A topic that was created empty has high epochs too if a restored topic had its name before. Its origin says so. */
static bool may_be_restored(const struct channel *ch, const struct plan *plan)
{
	if (ch->topic.is_created || mutant(TAKES_RESTORED_FOR_NEW))
		return false;
	return plan->ranges[0].epoch >= RESTORED_EPOCH_LEAST;
}

/* A topic's deletion deletes its groups' offsets, so a note has come with a restore or through a mirror. */
static bool is_new_topic(const struct facts *facts, const struct plan *plan)
{
	if (!facts->has_new_id || facts->has_same_record || facts->group->series[0])
		return false;
	return !may_be_restored(facts->ch, plan);
}

static const char *name_basis(const struct plan *plan)
{
	bool is_decided = true;

	for (size_t i = 0; i < plan->n; i++)
		is_decided &= plan->ranges[i].low.next >= plan->ranges[i].high.next;
	if (!is_decided && plan->revives_records)
		return "The restore has brought back records whose rows may have been deleted after an earlier "
		       "restore.";
	if (!is_decided)
		return "The topic contains records from before it changed, and it is unknown where they end.";
	if (plan->ranges[0].restored_end >= 0)
		return "The restore point's end offsets show which records are new.";
	return "The leader epochs show which records are new.";
}

int divergence_find(struct channel *ch, const struct group_view *group, struct plan *plan)
{
	struct facts facts = { ch, group, .has_new_id = !uuid_eq(&ch->topic.id, &ch->base.topic_id) };
	int err = OK;

	for (size_t i = 0; i < plan->n; i++)
		facts.has_same_record |= get_evidence(ch, i) == EVIDENCE_SAME || mutant(IGNORES_TOPIC_ID);
	if (is_new_topic(&facts, plan)) {
		plan_make_new_start(plan, "The topic was created again, so all its records are new.");
		return OK;
	}
	place_note(&facts);
	if (facts.has_new_id && may_be_restored(ch, plan) && !has_all_marks(&facts, plan->n))
		read_recorded_ends(&facts, plan->n);
	for (size_t i = 0; err == OK && i < plan->n; i++)
		err = find_bounds(&facts, i, plan);
	plan->basis = name_basis(plan);
	mem_free(facts.recorded_ends);
	return err;
}

/* ---- generations ---- */

/* A new entry of the earlier logs. `log` is NULL for the one that the channel has read last. */
static json_t *format_log(const struct progress *base, const json_t *log, const struct plan *plan)
{
	const json_t *before = json_object_get(log, "ends");
	json_int_t generation = log ? json_integer_value(json_object_get(log, "generation")) : base->generation;
	json_t *ends = json_array();

	for (size_t i = 0; i < max(plan->n, max(base->positions_n, json_array_size(before))); i++) {
		json_int_t shared = i < plan->n ? plan->ranges[i].shared : 0;
		json_int_t delivered = progress_get_position(base, i).next;

		if (log) {
			/*
			 * Records that this earlier log shares with the last one may have been delivered from either.
			 */
			delivered = min(delivered, get_end(before, i, SHARED_END));
			delivered = max(delivered, get_end(before, i, DELIVERED_END));
			shared = min(shared, get_end(before, i, SHARED_END));
		}
		/*
		 * Unless a restore's end offset says where the logs part, they may share more records than is known.
		 * Any record of the earlier log may then get delivered from the new one.
		 */
		if (i < plan->n && plan->ranges[i].restored_end != plan->ranges[i].shared && !plan->is_new_start)
			delivered = INT64_MAX / 2;
		/* A restore has taken the connector's offsets back, so nothing says how far it had got. */
		if (plan->has_other_writer)
			delivered = INT64_MAX / 2;
		json_array_append_new(ends, json_pack("[II]", shared, delivered));
	}
	return json_pack("{sI so}", "generation", generation, "ends", ends);
}

void divergence_begin_generation(struct channel *ch, const struct plan *plan)
{
	const struct progress *base = &ch->base;
	size_t kept_n = min(json_array_size(base->earlier_logs), (size_t)EARLIER_LOGS_MAX - 1);
	json_t *logs = json_pack("[o]", format_log(base, NULL, plan));

	for (size_t i = 0; i < kept_n; i++)
		json_array_append_new(logs, format_log(base, json_array_get(base->earlier_logs, i), plan));
	json_decref(ch->next.earlier_logs);
	ch->next.earlier_logs = logs;
	ch->next.generation = ch->next.number;
	if (plan->is_new_start && base->first_generation != GENERATIONS_MIXED)
		ch->next.first_generation = ch->next.number;
}
