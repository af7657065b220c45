/* start.c - where a channel begins if its destination has no progress under its name. See channel_in.h. */
#include "base/minmax.h"
#include "base/mutant.h"
#include "channel/objects.h"
#include "channel/resume/plan.h"

/* ---- the first progress ---- */

/* Continues an earlier progress, with its counts and the letters that it has yet to publish. */
static void continue_from(struct channel *ch, const struct progress *earlier, const struct plan *plan)
{
	int64_t number = ch->next.number;

	progress_copy(&ch->next, earlier);
	ch->next.number = number;
	channel_draw_id(ch, ch->next.delivery);
	if (!ch->next.unpublished)
		ch->next.unpublished = json_array();
	if (!uuid_eq(&earlier->topic_id, &ch->topic.id))
		undone_give_up(&ch->next);
	if (earlier->dead_letters > 0)
		memcpy(ch->next.letters_series, progress_get_letters_series(earlier), PROGRESS_ID_BYTES);
	/* A record that is read again may become a row, so its earlier letter must not become another. */
	for (size_t i = 0; i < plan->n; i++) {
		if (plan->ranges[i].chosen.next >= progress_get_position(earlier, i).next)
			continue;
		ch->next.abandoned_letters = max(earlier->abandoned_letters, earlier->dead_letters);
		ch->next.letters_series[0] = 0;
	}
}

static void forget_progress(struct channel *ch, const struct stored *stored)
{
	progress_release(&ch->base);
	ch->last_number = stored->last_number;
	ch->channels_n = stored->channels_n;
	ch->others = stored->others;
	delivery_begin(ch);
	if (stored->has_channel_rows)
		undone_give_up(&ch->next);
}

static int prepare_destination(struct channel *ch, const struct stored *stored)
{
	char letters[OBJECT_URL_BYTES];

	forget_progress(ch, stored);
	int err = ch->destination->calls->prepare(ch);

	files_locate_letters(ch, letters);
	/* Whoever creates the channel is to learn of this, and not whoever is on call at its first dead letter. */
	return err == OK ? objects_try_location(ch, letters) : err;
}

static int store_first_progress(struct channel *ch)
{
	/* A new series also ends the operator's token, which would otherwise resume a later suspension. */
	channel_draw_id(ch, ch->next.series);
	int err = ch->destination->calls->bind(ch);

	if (err == OK)
		err = delivery_commit(ch);
	if (err != OK)
		return err;
	ch->others = (struct other_writers){ 0 };
	ch->has_checked_history = true;
	return OK;
}

static int start_as_set(struct channel *ch, const struct stored *stored)
{
	struct plan plan = { 0 };
	int err = prepare_destination(ch, stored);

	if (err == OK)
		err = plan_begin(ch, &plan);
	for (size_t i = 0; err == OK && i < plan.n; i++)
		plan.ranges[i].chosen = ch->settings->start == SOURCE_LATEST ? plan.ranges[i].high : plan.ranges[i].low;
	if (err == OK && ch->settings->start == START_AT_GROUP)
		err = takeover_choose_start(ch, &plan);
	if (err == OK) {
		plan_apply(ch, &plan);
		err = store_first_progress(ch);
	}
	plan_release(&plan);
	return err;
}

/* ---- a destination that has lost its progress, or has rows without one ---- */

static void find_bounds(const struct channel *ch, const struct stored *stored, struct plan *plan)
{
	const struct progress *least = &stored->least, *most = &stored->most;
	bool knows_least = least->number > 0 && uuid_eq(&least->topic_id, &ch->topic.id);
	bool knows_most = most->number > 0 && uuid_eq(&most->topic_id, &ch->topic.id);

	if (!ch->settings->is_iceberg) {
		plan->basis = "The bucket contains objects, and it is unknown which of the topic's records are in "
			      "them.";
		return;
	}
	plan->basis = "The table contains rows, and it is unknown which of the topic's records are among them.";
	/* A connector may have got further than the channel. */
	if (!knows_most || stored->others.sink_group[0])
		return;
	if (stored->was_replaced && stored->rows_before >= 0 && stored->rows > stored->rows_before) {
		for (size_t i = 0; i < plan->n; i++) {
			struct plan_range *range = &plan->ranges[i];

			range->low = progress_get_position(most, i);
			if (range->high.next <= range->low.next)
				range->high = range->low;
		}
		plan->basis = "The new table has more rows than the old one had at the channel's last commit.";
		return;
	}
	for (size_t i = 0; i < plan->n; i++) {
		plan->ranges[i].high = progress_get_position(most, i);
		if (knows_least && least->generation == most->generation)
			plan->ranges[i].low = progress_get_position(least, i);
	}
	plan->assumes_high = stored->was_replaced && least->number == 0;
	if (least->number == most->number)
		plan->basis = "The table's snapshots show which records it contains.";
	else if (plan->assumes_high)
		plan->basis = "Rows that the new table lacks count as deleted, and are not delivered again.";
	else if (stored->was_replaced)
		plan->basis = "The new table has as many rows as the old one had before the channel's last commits.";
}

static int make_plan(struct channel *ch, const struct stored *stored, struct plan *ret)
{
	bool has_rows = stored->rows != 0;
	int err = plan_begin(ch, ret);

	ret->written_ms = stored->others.added_ms;
	if (err == OK && !ch->settings->is_iceberg)
		err = objects_find_any(ch, &has_rows);
	if (err != OK)
		return err;
	if (has_rows && !mutant(REFILLS_REPLACED_TABLE))
		find_bounds(ch, stored, ret);
	else
		plan_make_new_start(ret,
				    "The destination is empty, so it gets every record that is still in the topic.");
	return OK;
}

static int suspend_for_replacement(struct channel *ch, const struct stored *stored)
{
	if (stored->rows_before < 0 || stored->rows < 0)
		return status_refuse(ch, CONCERN_DESTINATION, CHANNEL_DESTINATION_MISSING, "the table was replaced");
	return status_refuse(ch, CONCERN_DESTINATION, CHANNEL_DESTINATION_MISSING,
			     "the table was replaced. It has %lld rows, and had %lld at the channel's last commit",
			     (long long)stored->rows, (long long)stored->rows_before);
}

static int suspend(struct channel *ch, const struct stored *stored)
{
	const char *message = "the table was dropped, or replaced by one without the channel's progress";

	if (stored->doubt_token[0])
		return status_refuse(ch, CONCERN_DESTINATION, CHANNEL_DESTINATION_HAS_ROWS,
				     "the table has rows of Kafka Connect, of a channel that this one cannot continue, "
				     "or of expired snapshots. The earliest records of %s may be among them",
				     ch->settings->topic);
	if (stored->was_replaced)
		return suspend_for_replacement(ch, stored);
	if (stored->most.number > 0)
		message = "the table was rolled back to a snapshot without the channel's progress";
	if (!ch->settings->is_iceberg)
		message = "the object that stores the channel's progress was deleted";
	return status_refuse(ch, CONCERN_DESTINATION, CHANNEL_DESTINATION_MISSING, "%s", message);
}

static int start_by_plan(struct channel *ch, const struct stored *stored, const struct plan *plan)
{
	int err = prepare_destination(ch, stored);

	if (err != OK)
		return err;
	if (stored->most.number > 0)
		continue_from(ch, &stored->most, plan);
	plan_apply(ch, plan);
	return store_first_progress(ch);
}

static int ask_operator(struct channel *ch, const struct stored *stored, const char *token)
{
	struct plan plan;

	if (stored->was_replaced)
		ch->destination->calls->note_replacement(ch, &stored->most);
	int err = make_plan(ch, stored, &plan);

	if (err == OK)
		err = plan_ask(ch, &plan, token);
	if (err == OK)
		err = plan.must_suspend ? suspend(ch, stored) : start_by_plan(ch, stored, &plan);
	plan_release(&plan);
	return err;
}

/* ---- whether it may begin ---- */

/* The series that this very channel has delivered to before, or "". */
static int find_earlier_series(struct channel *ch, char ret[PROGRESS_ID_BYTES])
{
	struct group_view group;

	memcpy(ret, ch->base.series, PROGRESS_ID_BYTES);
	if (ret[0])
		return OK;
	int err = group_read(ch, &group);

	if (group.has_own_id)
		memcpy(ret, group.series, PROGRESS_ID_BYTES);
	group_release(&group);
	return err == OK ? OK : status_fail(ch, CONCERN_CLUSTER, CHANNEL_CLUSTER_UNAVAILABLE);
}

/*
 * If the destination had a progress, starting again would either double the records that are left there, or fill a
 * table that its owner has dropped. So would a start beside the progress of another name.
 */
int start_series(struct channel *ch, const struct stored *stored)
{
	const struct channel_settings *settings = ch->settings;
	char lost[PROGRESS_ID_BYTES];
	int err = OK;

	memcpy(lost, stored->lost_series, sizeof lost);
	if (!lost[0] && ch->destination->calls->inherit)
		err = ch->destination->calls->inherit(ch, false);
	if (err == OK && !lost[0])
		err = find_earlier_series(ch, lost);
	if (err != OK)
		return err;
	bool reads_all = lost[0] || settings->start == SOURCE_EARLIEST;

	if (stored->doubt_token[0] && reads_all)
		return ask_operator(ch, stored, stored->doubt_token);
	if (lost[0] && !mutant(STARTS_AGAIN))
		return ask_operator(ch, stored, lost);
	return start_as_set(ch, stored);
}
