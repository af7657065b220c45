/*
 * channel.c - the life of a channel; see channel.h.
 *
 *            +------------------------------ a conflict, or any problem ---------------------------+
 *            v                                                                                     |
 *   load the progress --> publish its objects --> check the history, if in doubt --> read --> commit
 *            |                     ^                                                   ^           |
 *            +-> none: make one ---+                                                   +-----------+
 *
 * A suspension is no state of its own. The channel goes on looking, and so notices when its cause has gone.
 */
#include "base/minmax.h"
#include "base/mutant.h"
#include "channel/group.h"
#include "channel/iceberg/table.h"
#include "channel/objects.h"

#define POLL_MS 500
#define RELOAD_INTERVAL_MS 30000	/* an idle channel must notice a rollback, or a dropped table */
#define MAINTENANCE_INTERVAL_MS 60000
#define GROUP_INTERVAL_MS 3600000	/* brokers expire the offsets of a group that commits none */
#define GROUP_RETRY_MS 5000

struct runner {
	struct channel ch;
	bool doubts_history;
	bool has_redelivered;		/* it does so once, or two processes with different tokens would take turns */
	int64_t loaded_ms, group_due_ms, maintenance_due_ms;
};

/* ---- the group ---- */

/*
 * A restore's marks in the group's offsets, or the lack of the channel's note there, may be the only sign that the
 * topic was restored or created again. A commit would overwrite that sign, so the history is checked first.
 */
static bool must_check_history(const struct channel *ch, const struct group_view *group)
{
	if (!group->is_readable)
		return false;
	if (group->marks == 0 && strcmp(group->series, ch->base.series) == 0)
		return false;
	return !ch->has_checked_history || ch->checked_marks != group->marks;
}

/* A failure stops no record, unless it leaves marks that could be taken for those of a later restore. */
static int commit_to_group(struct runner *r)
{
	struct channel *ch = &r->ch;
	struct group_view group;
	int err = group_read(ch, &group);
	bool may_have_marks = err != OK || group.marks != 0;

	r->doubts_history = must_check_history(ch, &group);
	/*
	 * The topic may have been restored since its history was checked. The note of this commit would then claim that
	 * the offsets belong to a log which the channel has not read.
	 */
	if (group.is_readable && ch->has_checked_history) {
		err = channel_describe_topic(ch);
		r->doubts_history |= !uuid_eq(&ch->topic.id, &ch->base.topic_id);
	}
	group_release(&group);
	if (r->doubts_history)
		return E_CONFLICT;
	if (err == OK)
		err = group_commit(ch);
	r->group_due_ms = channel_now_ms(ch) + (err == OK ? GROUP_INTERVAL_MS : GROUP_RETRY_MS);
	if (err == OK)
		ch->has_checked_history = false;
	if (err == OK || ch->status.concerns[CONCERN_CLUSTER].problem != CHANNEL_NO_PROBLEM)
		status_clear(ch, CONCERN_GROUP);
	else
		(void)status_fail(ch, CONCERN_GROUP, CHANNEL_GROUP_UNWRITABLE);
	if (err == OK || !may_have_marks)
		return OK;
	bool has_begun_generation = ch->base.generation == ch->base.number;

	return has_begun_generation ? E_AGAIN : OK;
}

/* ---- opening ---- */

static int open_destination(struct runner *r)
{
	struct channel *ch = &r->ch;
	struct stored stored = { 0 };
	/* Both are tried, so that a new channel shows all that is wrong at once. */
	int described = channel_describe_topic(ch);
	int err = ch->destination->calls->load(ch, true, &stored);

	r->loaded_ms = channel_now_ms(ch);
	if (err != OK)
		return err;
	if (stored.progress.number == 0) {
		err = described == OK ? start_series(ch, &stored) : described;
		stored_release(&stored);
		return err;
	}
	progress_release(&ch->base);
	ch->base = stored.progress;
	ch->last_number = stored.last_number;
	ch->channels_n = stored.channels_n;
	ch->others = stored.others;
	/* A channel that finds its topic is not active before the checks that may refuse a start or a resumption. */
	ch->status.has_started |= described != OK;
	delivery_begin(ch);
	reading_note_commit(ch);
	if (!mutant(FORGETS_UNPUBLISHED))
		err = objects_publish(ch);
	return err == OK ? described : err;
}

static int open_channel(struct runner *r)
{
	struct channel *ch = &r->ch;
	bool must_reload = false;

	/* The last delivery's files have the old columns. */
	files_drop(&ch->files);
	int err = open_destination(r);

	if (err == OK)
		err = ch->destination->calls->bind(ch);
	if (err == OK)
		err = takeover_check(ch, &must_reload);
	if (err != OK)
		return err;
	if (must_reload)
		return E_CONFLICT;
	status_clear(ch, CONCERN_START);
	status_clear(ch, CONCERN_DESTINATION);
	status_clear(ch, CONCERN_COMMIT);
	status_clear(ch, CONCERN_STORE);
	bool has_new_topic = !uuid_eq(&ch->topic.id, &ch->base.topic_id);

	/* Another name may have begun on the new topic, and would then deliver the same records. */
	if (has_new_topic && ch->destination->calls->inherit)
		err = ch->destination->calls->inherit(ch, true);
	if (err != OK)
		return err;
	/* A commit would end an operator's token, so nothing is read before the check that may need it. */
	if (r->doubts_history || has_new_topic || ch->others.awaits_history || history_is_resumed(ch))
		err = history_check(ch);
	if (err != OK)
		return err;
	status_clear(ch, CONCERN_HISTORY);
	reading_restart(ch, false);
	err = commit_to_group(r);
	if (err != OK)
		return err;
	ch->status.has_started = ch->has_opened = true;
	status_drop_plan(ch);
	status_report(ch);
	return OK;
}

/* ---- delivering ---- */

static void maintain(struct runner *r)
{
	struct channel *ch = &r->ch;
	int64_t interval_ms = min(10 * ch->settings->freshness_ms, MAINTENANCE_INTERVAL_MS);
	char letters[OBJECT_URL_BYTES];
	int err = ch->destination->calls->maintain(ch);

	files_locate_letters(ch, letters);
	/* A channel without dead letters may have no right to list their location, and that is no problem. */
	if (err == OK && objects_remove_orphans(ch, letters) != OK && ch->base.dead_letters > 0)
		err = status_fail(ch, CONCERN_MAINTENANCE, CHANNEL_MAINTENANCE_FAILING);
	if (err == OK)
		status_clear(ch, CONCERN_MAINTENANCE);
	r->maintenance_due_ms = channel_now_ms(ch) + interval_ms;
}

static int reload(struct runner *r)
{
	struct channel *ch = &r->ch;
	struct stored stored = { 0 };
	int err = ch->destination->calls->load(ch, true, &stored);

	if (err == OK && !delivery_is_current(ch, &stored))
		err = E_CONFLICT;
	stored_release(&stored);
	r->loaded_ms = channel_now_ms(ch);
	return err;
}

/* While the delivery is empty, so that the table's columns and partitions may change. */
static int tend_destination(struct runner *r, bool has_committed)
{
	struct channel *ch = &r->ch;
	bool must_reload = channel_now_ms(ch) - r->loaded_ms >= RELOAD_INTERVAL_MS;

	if (!has_committed && !must_reload)
		return OK;
	int err = must_reload ? reload(r) : OK;

	if (err != OK)
		return err;
	if (channel_now_ms(ch) >= r->maintenance_due_ms)
		maintain(r);
	return ch->destination->calls->bind(ch);
}

static int commit(struct runner *r)
{
	int err = delivery_commit(&r->ch);

	if (err != OK)
		return err;
	r->loaded_ms = channel_now_ms(&r->ch);
	status_report(&r->ch);
	return commit_to_group(r);
}

/* The table is loaded first, since its owner may just have added the columns that the letters need. */
static int redeliver_if_due(struct runner *r)
{
	struct channel *ch = &r->ch;
	int err = OK;

	if (!r->has_redelivered && redelivery_is_due(ch)) {
		err = reload(r);
		if (err == OK)
			err = ch->destination->calls->bind(ch);
		if (err == OK)
			err = redelivery_run(ch);
	}
	if (err == OK) {
		r->has_redelivered = true;
		status_clear(ch, CONCERN_REDELIVERY);
	}
	return err;
}

static int deliver(struct runner *r)
{
	struct channel *ch = &r->ch;
	int64_t wait_ms = POLL_MS;

	if (ch->due_ms > 0)
		wait_ms = clamp(ch->due_ms - channel_now_ms(ch), 0, wait_ms);
	int err = channel_is_stopping(ch) ? OK : reading_poll(ch, (uint32_t)wait_ms);
	bool has_lost_topic = err == E_FOREIGN || (err == OK && reading_has_diverged(ch));

	if (has_lost_topic) {
		r->doubts_history = true;
		/* What was read is committed records that the topic may no longer have. */
		err = ch->due_ms > 0 ? delivery_commit(ch) : OK;
		return err == OK ? E_CONFLICT : err;
	}
	/* A poll that has failed may have added a row without its position, so that delivery is never committed. */
	if (err != OK)
		return err;
	bool is_due = channel_now_ms(ch) >= ch->due_ms || files_are_too_many(ch) || channel_is_stopping(ch);
	bool commits = ch->due_ms > 0 && is_due;

	if (commits)
		err = commit(r);
	if (err != OK || channel_is_stopping(ch))
		return err == OK ? E_CLOSED : err;
	if (channel_now_ms(ch) >= r->group_due_ms)
		err = commit_to_group(r);
	if (err == OK && ch->due_ms == 0)
		err = tend_destination(r, commits);
	if (err != OK || ch->due_ms > 0)
		return err;
	return redeliver_if_due(r);
}

void channel_run(const struct channel_settings *settings, const struct channel_ports *ports)
{
	struct runner *r = mem_alloc(sizeof *r);
	struct channel *ch = &r->ch;

	ch->settings = settings;
	ch->ports = *ports;
	ch->destination = settings->is_iceberg ? iceberg_destination_new() : s3_destination_new(settings);
	reading_init(&ch->reading);
	rows_init(&ch->rows, settings->key_template);
	takeover_init(ch);
	files_init(&ch->files);
	status_report(ch);
	for (unsigned failures = 0; !channel_is_stopping(ch); failures++) {
		int err = open_channel(r);
		int64_t number = ch->base.number;

		while (err == OK)
			err = deliver(r);
		if (ch->base.number != number)
			failures = 0;
		/* Also after a conflict: of two processes for one channel, the loser leaves the other its turn. */
		(void)channel_back_off(ch, failures);
	}
	status_report(ch);
	ch->destination->calls->end_delivery(ch);
	ch->destination->calls->free(ch->destination);
	status_drop_plan(ch);
	json_decref(ch->other_sinks);
	files_release(&ch->files);
	rows_release(&ch->rows);
	reading_release(&ch->reading);
	progress_release(&ch->base);
	progress_release(&ch->next);
	mem_free(r);
}
