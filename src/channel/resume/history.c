/*
 * history.c - decides whether the topic is still the one that the channel has read (CHANNEL-7). See channel_in.h.
 *
 * A topic that was restored or mirrored may have a new id and the same records, or the same id and other records. So
 * the records decide, and the id only says what to assume where no record is left to compare.
 */
#include <stdio.h>

#include "base/minmax.h"
#include "channel/letters.h"
#include "channel/resume/plan.h"

#define CHECK_MS 15000			/* longer than it takes to report a partition that cannot be read */
#define POLL_MS 200

struct findings {
	size_t pending, same, diverged;
	size_t first_diverged;
};

static struct findings count_evidence(const struct channel *ch)
{
	struct findings findings = { 0 };

	for (size_t i = 0; i < ch->next.positions_n; i++) {
		enum evidence evidence = ch->reading.partitions[i].evidence;

		findings.pending += evidence == EVIDENCE_PENDING;
		findings.same += evidence == EVIDENCE_SAME;
		if (evidence_has_diverged(evidence) && findings.diverged++ == 0)
			findings.first_diverged = i;
	}
	return findings;
}

/* It names the progress and the topic, so that an operator's decision is never applied to a later event. */
static void make_token(const struct channel *ch, char ret[RESUME_TOKEN_BYTES])
{
	char topic_id[UUID_TEXT + 1];

	uuid_text(&ch->topic.id, topic_id);
	/* Without the last commit's number, a rollback of the table would make an earlier choice valid again. */
	if (ch->last_number > ch->base.number)
		(void)snprintf(ret, RESUME_TOKEN_BYTES, "%s-%s-%lld", ch->base.delivery, topic_id,
			       (long long)ch->last_number);
	else
		(void)snprintf(ret, RESUME_TOKEN_BYTES, "%s-%s", ch->base.delivery, topic_id);
}

bool history_is_resumed(const struct channel *ch)
{
	char token[RESUME_TOKEN_BYTES];

	make_token(ch, token);
	return plan_is_answered(ch, token);
}

static int suspend(struct channel *ch, const struct findings *findings)
{
	const char *topic = ch->settings->topic;

	if (ch->others.awaits_history && findings->diverged == 0)
		return takeover_suspend(ch);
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

/* ---- going on in another log ---- */

static int add_restart_letters(struct channel *ch, const struct plan *plan)
{
	int err = OK;

	for (size_t i = 0; err == OK && i < max(plan->n, ch->base.positions_n); i++) {
		int64_t before = progress_get_position(&ch->base, i).next;

		if (i >= plan->n)
			err = letters_add_restart(ch, (int32_t)i, before, SOURCE_NO_OFFSET);
		else if (!plan->ranges[i].is_kept)
			err = letters_add_restart(ch, (int32_t)i, before, plan->ranges[i].chosen.next);
	}
	return err;
}

static int follow_plan(struct channel *ch, const struct plan *plan)
{
	struct uuid id = ch->topic.id;
	int err = undone_note_rows(ch, plan);

	/* Offsets are asked for by the topic's name, so after another restore they would be those of another log. */
	if (err == OK)
		err = channel_describe_topic(ch);
	if (err != OK || !uuid_eq(&id, &ch->topic.id))
		return E_AGAIN;
	err = add_restart_letters(ch, plan);
	if (err != OK)
		return err;
	divergence_begin_generation(ch, plan);
	plan_apply(ch, plan);
	err = delivery_commit(ch);
	/* The table may need the column of generations now. */
	return err == OK ? ch->destination->calls->bind(ch) : err;
}

/* Nobody has to decide anything if the topic has all that was delivered. */
static bool keep_all_positions(const struct channel *ch, struct plan *plan)
{
	for (size_t i = 0; i < plan->n; i++) {
		if (!plan->ranges[i].is_kept)
			return false;
		plan->ranges[i].chosen = plan->ranges[i].low;
	}
	return plan->n >= ch->base.positions_n;
}

/* Another process may just have gone on, and replaced the restore's marks. A plan without them would decide nothing. */
static int check_progress_is_current(struct channel *ch, const struct group_view *group)
{
	struct stored stored = { 0 };

	if (group->generation <= ch->last_number || strcmp(group->series, ch->base.series) != 0)
		return OK;
	int err = ch->destination->calls->load(ch, true, &stored);

	if (err == OK && stored.progress.number != ch->base.number)
		err = E_CONFLICT;
	stored_release(&stored);
	return err;
}

static int continue_in_log(struct channel *ch, const struct group_view *group, const struct findings *findings)
{
	char token[RESUME_TOKEN_BYTES];
	struct plan plan;
	int err = plan_begin(ch, &plan);

	make_token(ch, token);
	if (err == OK)
		err = check_progress_is_current(ch, group);
	if (err == OK)
		err = divergence_find(ch, group, &plan);
	if (err == OK && ch->others.awaits_history)
		err = takeover_widen_plan(ch, &plan);
	if (err == OK && !keep_all_positions(ch, &plan))
		err = plan_ask(ch, &plan, token);
	if (err == OK)
		err = plan.must_suspend ? suspend(ch, findings) : follow_plan(ch, &plan);
	plan_release(&plan);
	return err;
}

/* A decision is made once, for all partitions. */
static int await_partitions(struct channel *ch, const struct findings *findings)
{
	char token[RESUME_TOKEN_BYTES];

	if (findings->diverged == 0 || history_is_resumed(ch))
		return E_AGAIN;
	make_token(ch, token);
	plan_offer_token(ch, token);
	return suspend(ch, findings);
}

static bool has_new_marks(const struct channel *ch, const struct group_view *group)
{
	if (group->marks == 0 || strcmp(group->series, ch->base.series) != 0)
		return false;
	return group->generation == ch->base.generation;
}

int history_has_changed(struct channel *ch, bool *ret)
{
	struct group_view group;
	int err = group_read(ch, &group);

	*ret = !uuid_eq(&ch->topic.id, &ch->base.topic_id) || has_new_marks(ch, &group);
	group_release(&group);
	return err == OK ? OK : status_fail(ch, CONCERN_START, CHANNEL_CLUSTER_UNAVAILABLE);
}

int history_check(struct channel *ch)
{
	struct group_view group;

	if (collect_evidence(ch) != OK)
		return E_AGAIN;
	struct findings findings = count_evidence(ch);
	bool has_new_id = !uuid_eq(&ch->topic.id, &ch->base.topic_id);

	if (findings.pending > 0)
		return await_partitions(ch, &findings);
	int err = group_read(ch, &group);

	if (err != OK)
		err = status_fail(ch, CONCERN_GROUP, CHANNEL_CLUSTER_UNAVAILABLE);
	else if (has_new_id || findings.diverged > 0 || has_new_marks(ch, &group) || ch->others.awaits_history)
		err = continue_in_log(ch, &group, &findings);
	if (err == OK) {
		ch->has_checked_history = true;
		ch->checked_marks = group.marks;
		status_clear(ch, CONCERN_HISTORY);
	}
	group_release(&group);
	return err;
}
