/*
 * takeover.c - where a channel goes on after another writer, such as Iceberg's sink for Kafka Connect. See plan.h.
 *
 * The two may take turns, so the stored progress is the table's only if nobody has added the topic's records since.
 */
#include <stdio.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "base/strings.h"
#include "channel/resume/plan.h"

#define COMMITS_BESIDE_LEAST 3

struct other_group {
	const char *name;
	int64_t *offsets;		/* by partition */
	bool has_offsets, has_members;
	bool is_ahead;			/* of ch->base, in some partition */
};

/* Returns the source's error. The offsets are to be freed in any case. */
static int read_group_from(struct channel *ch, struct source *source, const char *name, struct other_group *ret)
{
	size_t n = (size_t)ch->topic.partitions;

	*ret = (struct other_group){ .name = name, .offsets = mem_alloc(n * sizeof *ret->offsets) };
	int err = source->calls->read_group(source, name, ret->offsets, n, &ret->has_members, ch->why);

	for (size_t i = 0; err == OK && i < n; i++) {
		ret->has_offsets |= ret->offsets[i] != SOURCE_NO_OFFSET;
		ret->is_ahead |= ret->offsets[i] > progress_get_position(&ch->base, i).next;
	}
	return err;
}

static int read_group(struct channel *ch, const char *name, struct other_group *ret)
{
	return read_group_from(ch, ch->ports.other_groups, name, ret);
}

/* OK: the destination has all that the group's offsets cover, and will get no more from it. */
static int check_group(struct channel *ch, const struct other_group *group)
{
	/* After a typing error the channel would otherwise deliver the whole topic again. */
	if (!group->has_offsets)
		return status_refuse(ch, CONCERN_START, CHANNEL_START_DELAYED,
				     "the group %.250s has no offsets for the topic %s", group->name,
				     ch->settings->topic);
	/* The group's members would deliver the same records as the channel. */
	if (group->has_members)
		return status_refuse(ch, CONCERN_START, CHANNEL_START_DELAYED,
				     "the group %.250s still has members. Stop its consumers, or its connector",
				     group->name);
	return ch->destination->calls->check_takeover ? ch->destination->calls->check_takeover(ch, group->name) : OK;
}

/* A restore takes the other writer's group back too, and leaves that one's rows in the table. */
static bool has_same_topic(const struct channel *ch)
{
	return uuid_eq(&ch->base.topic_id, &ch->topic.id);
}

/* A plan in which the destination has what the channel has delivered. */
static int begin_plan(struct channel *ch, struct plan *ret)
{
	int err = plan_begin(ch, ret);

	for (size_t i = 0; err == OK && has_same_topic(ch) && i < ret->n; i++) {
		struct plan_range *range = &ret->ranges[i];

		range->low = progress_get_position(&ch->base, i);
		if (range->high.next <= range->low.next)
			range->high = range->low;
	}
	return err;
}

/* A partition in which the group has got no further keeps its position. */
static void move_to_group(const struct other_group *group, struct plan *plan)
{
	must(group->has_offsets && !group->has_members);
	for (size_t i = 0; i < plan->n; i++) {
		struct plan_range *range = &plan->ranges[i];

		if (group->offsets[i] > range->low.next)
			range->low = position_at(group->offsets[i], range->epoch);
		range->chosen = range->high = range->low;
	}
}

int takeover_choose_start(struct channel *ch, struct plan *plan)
{
	struct other_group group;
	int err = read_group(ch, ch->settings->start_group, &group);

	if (err == OK)
		err = check_group(ch, &group);
	else
		err = status_fail_port(ch, CONCERN_START, CHANNEL_CLUSTER_UNAVAILABLE, err);
	for (size_t i = 0; err == OK && i < plan->n; i++)
		if (group.offsets[i] != SOURCE_NO_OFFSET)
			plan->ranges[i].chosen = position_at(group.offsets[i], plan->ranges[i].epoch);
	mem_free(group.offsets);
	return err;
}

/* ---- a channel with a start group, and with a progress ---- */

static int take_over_again(struct channel *ch, const struct other_group *group, bool *ret_must_reload)
{
	struct plan plan = { 0 };
	int err = history_has_changed(ch, &ch->others.awaits_history);

	if (err != OK || ch->others.awaits_history)
		return err;
	err = check_group(ch, group);
	if (err == OK)
		err = begin_plan(ch, &plan);
	if (err == OK) {
		move_to_group(group, &plan);
		plan_apply(ch, &plan);
		err = delivery_commit(ch);
	}
	plan_release(&plan);
	*ret_must_reload = err == OK;
	return err;
}

/* An application's group may go on reading after the channel's start. Its offsets then say nothing of the table. */
static int may_have_delivered(struct channel *ch, bool *ret)
{
	struct group_view own;

	*ret = ch->others.may_have_added && !ch->has_opened;
	if (!*ret || str_has_prefix(str_of(ch->settings->start_group), STR(CONNECT_GROUP_PREFIX)))
		return OK;
	int err = group_read(ch, &own);

	*ret = ch->settings->is_iceberg && own.is_readable && !own.has_own_id;
	group_release(&own);
	return err;
}

static int follow_start_group(struct channel *ch, bool *ret_must_reload)
{
	bool has_committed = strcmp(ch->others.sink_group, ch->settings->start_group) == 0, must_look = true;
	struct other_group group = { 0 };
	int err = has_committed ? OK : may_have_delivered(ch, &must_look);

	if (err == OK && must_look)
		err = read_group(ch, ch->settings->start_group, &group);
	/* The right to see that group may have been withdrawn after the channel's start. */
	if (err == E_PERM && !has_committed)
		err = OK;
	else if (err != OK)
		err = status_fail_port(ch, CONCERN_START, CHANNEL_CLUSTER_UNAVAILABLE, err);
	else if (group.is_ahead || (has_committed && group.has_offsets))
		err = take_over_again(ch, &group, ret_must_reload);
	mem_free(group.offsets);
	return err;
}

/* ---- a writer that the settings do not name ---- */

void takeover_init(struct channel *ch)
{
	ch->other_sinks = json_object();
	for (struct str rest = str_of(ch->settings->ignored_sinks); rest.len > 0;) {
		struct str group = str_next_field(&rest, ',');
		char name[CHANNEL_NAME_MAX];

		(void)snprintf(name, sizeof name, "%.*s", (int)group.len, group.p);
		json_object_set_new(ch->other_sinks, name, json_true());
	}
}

json_t *takeover_format_unreadable_sink(const struct channel *ch)
{
	const char *group;
	struct buf ignored;
	json_t *value;

	buf_init(&ignored, INT32_MAX);
	json_object_foreach(ch->other_sinks, group, value) {
		if (strchr(group, ','))
			continue;
		buf_put_str(&ignored, str_of(ignored.len > 0 ? "," : ""));
		buf_put_str(&ignored, str_of(group));
	}
	buf_u8(&ignored, 0);
	json_t *sink = json_pack("{ss ss}", "group", ch->status.unreadable_sink, "ignored", (const char *)ignored.p);

	buf_release(&ignored);
	return sink;
}

/* The table is loaded again, since an earlier commit may be another sink's. */
static int ignore_sink(struct channel *ch, bool *ret_must_reload)
{
	json_object_set_new(ch->other_sinks, ch->others.sink_group, json_true());
	*ret_must_reload = true;
	return OK;
}

static void remember_ignored_sinks(struct channel *ch)
{
	json_object_update(ch->other_sinks, ch->next.other_sinks);
	if (json_object_size(ch->other_sinks) == 0)
		return;
	json_decref(ch->next.other_sinks);
	ch->next.other_sinks = json_copy(ch->other_sinks);
}

int takeover_suspend(struct channel *ch)
{
	enum concern concern = ch->others.awaits_history ? CONCERN_HISTORY : CONCERN_DESTINATION;

	if (!ch->others.sink_group[0])
		return status_refuse(ch, concern, CHANNEL_DESTINATION_HAS_ROWS,
				     "others have committed to the table after the channel, and their snapshots have "
				     "expired. A connector may have added records of %s",
				     ch->settings->topic);
	return status_refuse(ch, concern, CHANNEL_DESTINATION_HAS_ROWS,
			     "Kafka Connect has written to the table since the channel's last commit, as the group %s",
			     ch->others.sink_group);
}

static int ask_operator(struct channel *ch, const struct other_group *group)
{
	char token[RESUME_TOKEN_BYTES];
	struct plan plan;
	int err = history_has_changed(ch, &ch->others.awaits_history);

	if (err != OK || ch->others.awaits_history)
		return err;
	err = begin_plan(ch, &plan);
	plan.basis = "The other writer's offsets are not known, or the table may lack records below them.";
	bool is_decided = err == OK && group->has_offsets && check_group(ch, group) == OK;

	if (is_decided) {
		status_clear(ch, CONCERN_START);
		move_to_group(group, &plan);
		plan.basis = "The committed offsets of the connector's group show which records are new.";
	}
	/* Without the last commit's number, a rollback of the table would make an earlier choice valid again. */
	(void)snprintf(token, sizeof token, "%s-%lld-%lld", ch->base.delivery, (long long)ch->last_number,
		       (long long)ch->others.sink_sequence);
	if (err == OK)
		err = plan_ask(ch, &plan, token);
	if (plan.must_suspend) {
		err = takeover_suspend(ch);
	} else if (err == OK) {
		plan_apply(ch, &plan);
		err = delivery_commit(ch);
	}
	plan_release(&plan);
	return err;
}

/*
 * The channel's creator may lack the permission to see the sink's group. So the separate login for that group is used
 * only to find out whether the sink reads other topics, and never to take its offsets.
 */
static int judge_unreadable_sink(struct channel *ch, bool *ret_must_reload)
{
	const char *name = ch->others.sink_group;
	struct other_group group = { 0 };
	int err = ch->ports.sink_group ? read_group_from(ch, ch->ports.sink_group, name, &group) : E_PERM;

	mem_free(group.offsets);
	if (err != OK && err != E_PERM)
		return status_fail(ch, CONCERN_START, CHANNEL_CLUSTER_UNAVAILABLE);
	status_clear(ch, CONCERN_START);
	if (err == OK && group.has_members && !group.has_offsets)
		return ignore_sink(ch, ret_must_reload);
	if (err == E_PERM && !strchr(name, ','))
		memcpy(ch->status.unreadable_sink, name, sizeof ch->status.unreadable_sink);
	return ask_operator(ch, &(struct other_group){ 0 });
}

static int judge_sink(struct channel *ch, const struct other_group *group, int read_result, bool *ret_must_reload)
{
	if (read_result == E_PERM && !ch->has_opened)
		return judge_unreadable_sink(ch, ret_must_reload);
	/* A sink that keeps committing while the channel runs is not its stand-in, and is ignored from then on. */
	if (read_result == E_PERM)
		return ++ch->hidden_sink_commits < COMMITS_BESIDE_LEAST ? OK : ignore_sink(ch, ret_must_reload);
	if (read_result != OK)
		return status_fail(ch, CONCERN_START, CHANNEL_CLUSTER_UNAVAILABLE);
	/* The offsets of a stopped connector may have been deleted. One that runs without any reads other topics. */
	if (group->has_offsets || (!group->has_members && !ch->has_opened))
		return ask_operator(ch, group);
	return ignore_sink(ch, ret_must_reload);
}

static int judge_expired_commits(struct channel *ch)
{
	struct plan plan;
	int err = begin_plan(ch, &plan);
	bool has_nothing_to_double = plan_is_decided(&plan);

	plan_release(&plan);
	if (err != OK || has_nothing_to_double)
		return err;
	err = ch->destination->calls->check_expired(ch);
	if (err != OK || !ch->others.has_unknown_commits)
		return err;
	return ask_operator(ch, &(struct other_group){ 0 });
}

int takeover_check(struct channel *ch, bool *ret_must_reload)
{
	struct other_group group = { 0 };

	*ret_must_reload = false;
	if (mutant(IGNORES_CONNECTOR))
		return OK;
	remember_ignored_sinks(ch);
	ch->status.unreadable_sink[0] = 0;
	bool has_start_group = ch->settings->start == START_AT_GROUP && has_same_topic(ch);
	int err = has_start_group ? follow_start_group(ch, ret_must_reload) : OK;

	if (err != OK || *ret_must_reload)
		return err;
	if (ch->others.sink_group[0])
		err = judge_sink(ch, &group, read_group(ch, ch->others.sink_group, &group), ret_must_reload);
	else if (ch->others.has_unknown_commits && !ch->has_opened)
		err = judge_expired_commits(ch);
	mem_free(group.offsets);
	return err;
}

/* ---- another writer's turn, and a changed topic ---- */

/* Before a restore, the writer has delivered at most all restored records. After it, its group says how far it got. */
static int64_t find_writers_limit(const struct other_group *group, const struct plan *plan, size_t partition)
{
	const struct plan_range *range = &plan->ranges[partition];

	if (!group->has_offsets || group->has_members)
		return range->end;
	if (range->restored_end < 0 && !plan->is_new_start)
		return range->end;
	return min(max(range->restored_end, group->offsets[partition]), range->end);
}

int takeover_widen_plan(struct channel *ch, struct plan *plan)
{
	struct other_group group = { 0 };
	int err = ch->others.sink_group[0] ? read_group(ch, ch->others.sink_group, &group) : OK;

	plan->has_other_writer = true;
	for (size_t i = 0; i < plan->n; i++) {
		struct plan_range *range = &plan->ranges[i];
		int64_t limit = find_writers_limit(&group, plan, i);

		must(limit <= range->end);
		range->own_high = range->high.next;
		if (limit <= range->high.next)
			continue;
		range->high = position_at(limit, range->epoch);
		range->is_kept = false;
		plan->basis = "The topic has changed, and another writer may have got further than the channel.";
	}
	mem_free(group.offsets);
	return err == OK || err == E_PERM ? OK : status_fail(ch, CONCERN_START, CHANNEL_CLUSTER_UNAVAILABLE);
}
