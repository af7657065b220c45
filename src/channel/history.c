/*
 * history.c - decides whether the topic is still the one that the channel has read (CHANNEL-7). See channel_in.h.
 *
 * A topic that was restored or mirrored may have a new id and the same records, or the same id and other records. So
 * the records decide, and the id only says what to assume where no record is left to compare.
 */
#include <stdio.h>

#include "base/minmax.h"
#include "base/mutant.h"
#include "base/vector.h"
#include "channel/channel_in.h"
#include "channel/letters.h"

#define CHECK_MS 15000			/* longer than it takes to report a partition that cannot be read */
#define POLL_MS 200

struct findings {
	size_t pending, same, diverged;
	size_t first_diverged;
};

static bool has_diverged(enum evidence evidence)
{
	return evidence == EVIDENCE_SHORT || evidence == EVIDENCE_OTHER;
}

static struct findings count_evidence(const struct channel *ch)
{
	struct findings findings = { 0 };

	for (size_t i = 0; i < ch->next.positions_n; i++) {
		enum evidence evidence = ch->reading.partitions[i].evidence;

		findings.pending += evidence == EVIDENCE_PENDING;
		findings.same += evidence == EVIDENCE_SAME;
		if (has_diverged(evidence) && findings.diverged++ == 0)
			findings.first_diverged = i;
	}
	return findings;
}

/* It names the progress and the topic, so that an operator's decision is never applied to a later event. */
static void make_token(const struct channel *ch, char ret[RESUME_TOKEN_BYTES])
{
	char topic_id[UUID_TEXT + 1];

	uuid_text(&ch->topic.id, topic_id);
	(void)snprintf(ret, RESUME_TOKEN_BYTES, "%s-%s", ch->base.delivery, topic_id);
}

bool history_is_resumed(const struct channel *ch)
{
	char token[RESUME_TOKEN_BYTES];

	make_token(ch, token);
	return ch->settings->resume_token && strcmp(ch->settings->resume_token, token) == 0;
}

static int list_offsets(struct channel *ch, int64_t time_ms, struct offset_query *queries)
{
	struct source *source = ch->ports.source;

	for (int32_t i = 0; i < ch->topic.partitions; i++)
		queries[i].partition = i;
	int err = source->calls->list_offsets(source, time_ms, queries, (size_t)ch->topic.partitions, ch->why);

	return err == OK ? OK : status_fail_port(ch, CONCERN_PARTITIONS, CHANNEL_PARTITION_UNREADABLE, err);
}

int history_find_offsets(struct channel *ch, int64_t time_ms, struct offset_query **ret)
{
	size_t n = (size_t)ch->topic.partitions;
	struct offset_query *found = mem_alloc(n * sizeof *found), *ends = mem_alloc(n * sizeof *ends);
	/* The ends come first. Asked afterwards, they would skip what was written between the two requests. */
	int err = time_ms >= 0 ? list_offsets(ch, SOURCE_LATEST, ends) : OK;

	if (err == OK)
		err = list_offsets(ch, time_ms, found);
	for (size_t i = 0; i < n; i++)
		if (found[i].offset == SOURCE_NO_OFFSET)
			found[i].offset = ends[i].offset;
	mem_free(ends);
	*ret = found;
	return err;
}

/* A partition that has not diverged goes on where it is. Any other offset would double or skip records. */
static int resume(struct channel *ch, bool is_unrelated)
{
	struct progress *next = &ch->next;
	struct offset_query *starts;
	int err = history_find_offsets(ch, ch->settings->resume_from, &starts);
	size_t partitions = (size_t)ch->topic.partitions;

	for (size_t i = 0; err == OK && i < next->positions_n; i++) {
		if (i >= partitions) {
			err = letters_add_restart(ch, (int32_t)i, next->positions[i].next, SOURCE_NO_OFFSET);
		} else if (is_unrelated || has_diverged(ch->reading.partitions[i].evidence)) {
			/* The operator's time is to skip what was delivered, and not restored records that were not. */
			if (!is_unrelated && ch->settings->resume_from >= 0 && !mutant(SKIPS_RESTORED_RECORDS))
				starts[i].offset = min(starts[i].offset, next->positions[i].next);
			err = letters_add_restart(ch, (int32_t)i, next->positions[i].next, starts[i].offset);
			next->positions[i] = position_at(starts[i].offset, starts[i].leader_epoch);
		}
	}
	next->positions_n = min(next->positions_n, partitions);
	for (size_t i = next->positions_n; err == OK && is_unrelated && i < partitions; i++) {
		err = letters_add_restart(ch, (int32_t)i, 0, starts[i].offset);
		vector_append(next->positions, next->positions_n,
			      position_at(starts[i].offset, starts[i].leader_epoch));
	}
	mem_free(starts);
	return err;
}

static int suspend(struct channel *ch, const struct findings *findings)
{
	const char *topic = ch->settings->topic;

	make_token(ch, ch->status.resume_token);
	if (!uuid_eq(&ch->topic.id, &ch->base.topic_id))
		return status_refuse(ch, CONCERN_HISTORY, CHANNEL_TOPIC_REPLACED,
				     "the topic %s was created again or restored, and lacks the records that were "
				     "delivered last",
				     topic);
	return status_refuse(ch, CONCERN_HISTORY, CHANNEL_TOPIC_TRUNCATED,
			     "%zu of the partitions of %s no longer have the records that were delivered last, such as "
			     "offset %lld of partition %zu",
			     findings->diverged, topic,
			     (long long)ch->next.positions[findings->first_diverged].last, findings->first_diverged);
}

static int collect_evidence(struct channel *ch)
{
	int64_t deadline_ms = channel_now_ms(ch) + CHECK_MS;
	int err = OK;

	reading_restart(ch, true);
	while (err == OK && count_evidence(ch).pending > 0 && channel_now_ms(ch) < deadline_ms)
		err = channel_is_stopping(ch) ? E_CLOSED : reading_poll(ch, POLL_MS);
	return err;
}

/* After a mirror's promotion or a restore the id is another, and only the records tell. */
int history_is_same_topic(struct channel *ch, const struct progress *other, bool *ret)
{
	*ret = !uuid_is_zero(&other->topic_id) && uuid_eq(&other->topic_id, &ch->topic.id);
	if (*ret)
		return OK;
	progress_copy(&ch->next, other);
	if (collect_evidence(ch) != OK)
		return E_AGAIN;
	struct findings findings = count_evidence(ch);

	*ret = findings.same > 0;
	return *ret || findings.pending == 0 ? OK : E_AGAIN;
}

int history_check(struct channel *ch)
{
	int err = collect_evidence(ch);
	struct findings findings = count_evidence(ch);
	bool has_new_id = !uuid_eq(&ch->topic.id, &ch->base.topic_id);
	bool is_unrelated = has_new_id && findings.same == 0 && !mutant(IGNORES_TOPIC_ID);
	bool is_resumed = history_is_resumed(ch);

	if (err != OK)
		return E_AGAIN;
	if (findings.diverged > 0 && !is_resumed)
		return suspend(ch, &findings);
	/* A decision is made once, for all partitions. */
	if (findings.pending > 0)
		return E_AGAIN;
	if (is_unrelated && !is_resumed)
		return suspend(ch, &findings);
	if (findings.diverged > 0 || is_unrelated)
		err = resume(ch, is_unrelated);
	ch->next.topic_id = ch->topic.id;
	if (err == OK && (has_new_id || findings.diverged > 0))
		err = delivery_commit(ch);
	if (err == OK)
		status_clear(ch, CONCERN_HISTORY);
	return err;
}
