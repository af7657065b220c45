/* start.c - where a channel begins if its destination has no progress under its name. See channel_in.h. */
#include <stdio.h>

#include "base/mutant.h"
#include "base/strings.h"
#include "base/vector.h"
#include "channel/channel_in.h"
#include "channel/objects.h"

/* ---- the first positions ---- */

static int read_group(struct channel *ch, int64_t *offsets)
{
	const char *group = ch->settings->start_group;
	struct source *source = ch->ports.start_group;
	bool has_members = false, has_offset = false;
	int err = source->calls->read_group(source, offsets, (size_t)ch->topic.partitions, &has_members, ch->why);

	if (err != OK)
		return status_fail_port(ch, CONCERN_START, CHANNEL_CLUSTER_UNAVAILABLE, err);
	/* Its members would deliver the same records as the channel. */
	if (has_members)
		return status_refuse(ch, CONCERN_START, CHANNEL_START_DELAYED,
				     "the group %.250s still has members. Stop its consumers, or its connector", group);
	for (int32_t i = 0; i < ch->topic.partitions; i++)
		has_offset |= offsets[i] != SOURCE_NO_OFFSET;
	/* After a typing error the channel would otherwise deliver the whole topic again. */
	if (!has_offset)
		return status_refuse(ch, CONCERN_START, CHANNEL_START_DELAYED,
				     "the group %.250s has no offsets for the topic %s", group, ch->settings->topic);
	return OK;
}

/* A partition for which the group has committed nothing keeps its earliest offset. */
static int move_to_group(struct channel *ch, struct offset_query *starts)
{
	int64_t *offsets = mem_alloc((size_t)ch->topic.partitions * sizeof *offsets);
	int err = read_group(ch, offsets);

	if (err == OK && ch->destination->calls->check_takeover)
		err = ch->destination->calls->check_takeover(ch);
	for (int32_t i = 0; err == OK && i < ch->topic.partitions; i++)
		if (offsets[i] != SOURCE_NO_OFFSET)
			starts[i].offset = offsets[i];
	mem_free(offsets);
	return err;
}

static int find_positions(struct channel *ch, int64_t start)
{
	struct offset_query *starts = NULL;
	int err = history_find_offsets(ch, start == START_AT_GROUP ? SOURCE_EARLIEST : start, &starts);

	if (err == OK && start == START_AT_GROUP)
		err = move_to_group(ch, starts);
	ch->next.topic_id = ch->topic.id;
	for (int32_t i = 0; err == OK && i < ch->topic.partitions; i++)
		vector_append(ch->next.positions, ch->next.positions_n,
			      position_at(starts[i].offset, starts[i].leader_epoch));
	mem_free(starts);
	return err;
}

/* With its counts, and with the letters that it has yet to publish. */
static void continue_from(struct channel *ch, const struct progress *earlier)
{
	int64_t number = ch->next.number;

	progress_copy(&ch->next, earlier);
	ch->next.number = number;
	channel_draw_id(ch, ch->next.delivery);
	if (!ch->next.unpublished)
		ch->next.unpublished = json_array();
}

/* `earlier` takes the place of `start`, unless it is NULL. */
static int store_first_progress(struct channel *ch, int64_t start, const struct progress *earlier)
{
	char letters[OBJECT_URL_BYTES];
	int err = ch->destination->calls->prepare(ch);

	files_locate_letters(ch, letters);
	/* Whoever creates the channel is to learn of this, and not whoever is on call at its first dead letter. */
	if (err == OK)
		err = objects_try_location(ch, letters);
	if (err != OK)
		return err;
	if (earlier)
		continue_from(ch, earlier);
	else
		err = find_positions(ch, start);
	/* A new series also ends the operator's token, which would otherwise resume a later suspension. */
	channel_draw_id(ch, ch->next.series);
	if (err == OK)
		err = ch->destination->calls->bind(ch);
	return err == OK ? delivery_commit(ch) : err;
}

/* ---- whether it may begin ---- */

/* The series that this very channel has delivered to before, or "". One of the same name has another id. */
static int find_earlier_series(struct channel *ch, char ret[PROGRESS_ID_BYTES])
{
	char note[SOURCE_NOTE_BYTES];

	memcpy(ret, ch->base.series, PROGRESS_ID_BYTES);
	if (ret[0])
		return OK;
	int err = ch->ports.source->calls->read_note(ch->ports.source, note, ch->why);

	/* A channel that may not use its group has never left a note there. */
	if (err == E_PERM)
		return OK;
	if (err != OK)
		return status_fail(ch, CONCERN_CLUSTER, CHANNEL_CLUSTER_UNAVAILABLE);
	struct str series = str_of(note);

	if (str_is(str_next_field(&series, '/'), ch->settings->id) && series.len == PROGRESS_ID_BYTES - 1)
		memcpy(ret, series.p, PROGRESS_ID_BYTES);
	return OK;
}

static bool is_resumed_with(const struct channel *ch, const char *token)
{
	return token[0] && ch->settings->resume_token && strcmp(ch->settings->resume_token, token) == 0;
}

static int suspend_for_loss(struct channel *ch, const struct stored *stored, const char *token)
{
	const char *message = "the table was dropped, or replaced by one without the channel's progress";

	(void)snprintf(ch->status.resume_token, sizeof ch->status.resume_token, "%s", token);
	if (stored->replaced.number > 0)
		ch->destination->calls->note_replacement(ch, &stored->replaced);
	if (stored->replaced.number > 0 && stored->rows_before < 0)
		return status_refuse(ch, CONCERN_DESTINATION, CHANNEL_DESTINATION_REPLACED, "the table was replaced");
	if (stored->replaced.number > 0)
		return status_refuse(ch, CONCERN_DESTINATION, CHANNEL_DESTINATION_REPLACED,
				     "the table was replaced. It has %lld rows, and had %lld at the channel's last "
				     "commit",
				     (long long)stored->rows, (long long)stored->rows_before);
	if (!ch->settings->is_iceberg)
		message = "the object that has the channel's progress was deleted";
	return status_refuse(ch, CONCERN_DESTINATION, CHANNEL_DESTINATION_MISSING, "%s", message);
}

static int suspend_for_rows(struct channel *ch, const struct stored *stored)
{
	(void)snprintf(ch->status.resume_token, sizeof ch->status.resume_token, "%s", stored->doubt_token);
	return status_refuse(ch, CONCERN_DESTINATION, CHANNEL_DESTINATION_HAS_ROWS,
			     "the table has rows of Kafka Connect, or of a channel that this one cannot continue. The "
			     "earliest records of %s may be among them",
			     ch->settings->topic);
}

static void forget_progress(struct channel *ch, const struct stored *stored)
{
	progress_release(&ch->base);
	ch->last_number = stored->last_number;
	ch->channels_n = stored->channels_n;
	delivery_begin(ch);
}

static int resume(struct channel *ch, const struct stored *stored)
{
	int64_t from = ch->settings->resume_from;
	/* The new table has the delivered rows, so its earliest record is the first that the old one lacked. */
	bool continues = stored->replaced.number > 0 && from == SOURCE_EARLIEST && !mutant(REFILLS_REPLACED_TABLE);

	forget_progress(ch, stored);
	return store_first_progress(ch, from, continues ? &stored->replaced : NULL);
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
	if (is_resumed_with(ch, lost) || is_resumed_with(ch, stored->doubt_token))
		return resume(ch, stored);
	bool reads_all = lost[0] || settings->start == SOURCE_EARLIEST;

	if (stored->doubt_token[0] && reads_all)
		return suspend_for_rows(ch, stored);
	if (lost[0] && !mutant(STARTS_AGAIN))
		return suspend_for_loss(ch, stored, lost);
	forget_progress(ch, stored);
	return store_first_progress(ch, settings->start, NULL);
}
