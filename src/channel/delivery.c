/* delivery.c - the beginning and the commit of a delivery, and how a channel waits. See channel_in.h. */
#include "base/minmax.h"
#include "base/mutant.h"
#include "base/strings.h"
#include "base/vector.h"
#include "channel/channel_in.h"
#include "channel/objects.h"

#define PAUSE_MS_LEAST 100
#define PAUSE_MS_MOST 5000
#define FAILURES_BETWEEN_LOOKS 4

int64_t channel_wall_ms(const struct channel *ch)
{
	return max(ch->ports.clock->wall_ms(ch->ports.clock), 1);
}

void channel_draw_id(struct channel *ch, char ret[PROGRESS_ID_BYTES])
{
	uint8_t bytes[PROGRESS_ID_BYTES / 2];

	ch->ports.host->random(ch->ports.host, bytes, sizeof bytes);
	hex_encode((struct bytes){ bytes, sizeof bytes }, ret);
}

int channel_back_off(struct channel *ch, unsigned failures)
{
	uint32_t longest_ms = min((uint32_t)PAUSE_MS_LEAST << min(failures, 8u), (uint32_t)PAUSE_MS_MOST);
	uint32_t chance;

	if (channel_is_stopping(ch))
		return E_CLOSED;
	reading_renew_ends(ch);
	status_report(ch);
	/* By chance, so that the channels of a throttling store do not all come back at once. */
	ch->ports.host->random(ch->ports.host, &chance, sizeof chance);
	ch->ports.host->sleep_ms(ch->ports.host, longest_ms / 2 + chance % (longest_ms / 2));
	return channel_is_stopping(ch) ? E_CLOSED : OK;
}

int channel_wait_to_repeat(struct channel *ch, unsigned failures)
{
	struct stored stored = { 0 };
	int err = channel_back_off(ch, failures);

	if (err != OK || failures % FAILURES_BETWEEN_LOOKS != FAILURES_BETWEEN_LOOKS - 1)
		return err;
	/* The location of a dropped table may refuse uploads for ever. */
	if (ch->destination->calls->load(ch, false, &stored) == OK && !delivery_is_current(ch, &stored))
		err = E_CONFLICT;
	stored_release(&stored);
	return err;
}

int channel_describe_topic(struct channel *ch)
{
	struct topic_description topic;
	int err = ch->ports.source->calls->describe(ch->ports.source, &topic, ch->why);

	ch->reading.described_ms = channel_now_ms(ch);
	if (err == E_NOENT)
		return status_refuse(ch, CONCERN_CLUSTER, CHANNEL_TOPIC_MISSING, "the topic %s does not exist",
				     ch->settings->topic);
	if (err != OK)
		return status_fail_port(ch, CONCERN_CLUSTER, CHANNEL_CLUSTER_UNAVAILABLE, err);
	must(topic.partitions > 0);
	ch->topic = topic;
	status_clear(ch, CONCERN_CLUSTER);
	return OK;
}

void delivery_begin(struct channel *ch)
{
	files_drop(&ch->files);
	ch->destination->calls->end_delivery(ch);
	progress_copy(&ch->next, &ch->base);
	json_decref(ch->next.unpublished);
	ch->next.unpublished = json_array();
	ch->next.number = ch->last_number + 1;
	channel_draw_id(ch, ch->next.delivery);
	ch->due_ms = 0;
}

void delivery_note_change(struct channel *ch)
{
	if (ch->due_ms == 0)
		ch->due_ms = channel_now_ms(ch) + ch->settings->freshness_ms;
}

bool delivery_is_current(const struct channel *ch, const struct stored *stored)
{
	/* After a commit and its rollback the progress is the same, but this delivery's number is taken. */
	if (stored->last_number != ch->last_number)
		return false;
	/* A connector may have added the very records of this delivery. */
	if (stored->others.sink_sequence > ch->others.sink_sequence)
		return false;
	bool begins_topic = ch->base.number == 0 || !uuid_eq(&ch->next.topic_id, &ch->base.topic_id);

	/* Another name has begun at the same time, perhaps for the same topic. */
	if (begins_topic && stored->channels_n != ch->channels_n && !mutant(IGNORES_RIVAL_START))
		return false;
	return strcmp(stored->progress.delivery, ch->base.delivery) == 0;
}

int delivery_find_outcome(const struct channel *ch, const struct stored *stored)
{
	if (strcmp(stored->progress.delivery, ch->next.delivery) == 0)
		return mutant(REPEATS_STORED_COMMIT) ? E_AGAIN : OK;
	if (mutant(IGNORES_OTHER_COMMITS))
		return E_AGAIN;
	return delivery_is_current(ch, stored) ? E_AGAIN : E_CONFLICT;
}

int delivery_commit(struct channel *ch)
{
	int err = files_finish(ch);

	if (err != OK)
		return err;
	ch->next.time_ms = channel_wall_ms(ch);
	err = ch->destination->calls->commit(ch);
	if (err != OK)
		return err;
	status_clear(ch, CONCERN_COMMIT);
	/* A busy channel loads nothing, so a failed load would otherwise be shown for ever. */
	status_clear(ch, CONCERN_LOAD);
	ch->status.bytes_out += ch->files.data_bytes;
	ch->status.letter_objects += ch->files.letter_objects;
	progress_copy(&ch->base, &ch->next);
	ch->last_number = ch->base.number;
	delivery_begin(ch);
	reading_note_commit(ch);
	return objects_publish(ch);
}
