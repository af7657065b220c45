/* offsets.c - steps that find the source's groups and copy their committed offsets. See task.h. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "base/strings.h"
#include "broker/mirror/check/inventory.h"
#include "broker/mirror/copier.h"
#include "group/mirrored_offset.h"
#include "wire/kafka_error.h"

#define LIST_GROUPS_VERSION 5		/* the first that tells a group's rebalance protocol */
#define OFFSET_FETCH_VERSION 7		/* the last for a single group, and the first with require_stable */
#define OFFSET_COMMIT_VERSION 10	/* by topic id, so that none reaches a later copy of the same name */
#define GROUPS_MAX 100000
#define GROUP_NAME_MAX 1024
#define GROUPS_AT_ONCE 32
#define ARENA_CHUNK 4096
#define RETRY_MS 1000
#define LOCAL_RETRY_MS 5000		/* the first commit of a cluster waits for __consumer_offsets */
#define REFRESH_US 10000000		/* unchanged offsets are committed again, lest they expire here */

typedef struct offset_commit_request_offset_commit_request_partition committed_partition;
typedef struct describe_share_group_offsets_response_describe_share_group_offsets_response_group described_share_group;
typedef struct describe_share_group_offsets_response_describe_share_group_offsets_response_topic described_share_topic;

struct group_commit {
	struct task_group *group;
	struct offset_commit_request request;
	struct alter_share_group_offsets_request share_request;
	int32_t partitions;
	uint32_t checksum;
	struct group_comparison *comparison;	/* NULL: the offsets are not compared with those here */
	bool has_compared_offsets;
};

/* ---- groups ---- */

static struct task_group *next_group(const struct task *t, const struct task_group *previous)
{
	struct smap_node *node = smap_each(&t->groups, previous ? &previous->by_name : NULL);

	return node ? SMAP_OF(node, struct task_group, by_name) : NULL;
}

struct task_group *offsets_find_group(const struct task *t, struct str name)
{
	struct smap_node *node = smap_find(&t->groups, name);

	return node ? SMAP_OF(node, struct task_group, by_name) : NULL;
}

static struct task_group *add_group(struct task *t, struct str name)
{
	struct task_group *group = mem_alloc(sizeof *group);

	group->name = mem_strdup(name.p, (size_t)name.len);
	group->at_source = group->here = (struct kafka_route){
		.kind = KAFKA_ROUTE_GROUP,
		.node = KAFKA_NO_NODE,
		.key = group->name,
	};
	arena_init(&group->arena, ARENA_CHUNK, SIZE_MAX);
	group->copied_ms = -1;
	smap_add(&t->groups, &group->by_name, str_of(group->name));
	return group;
}

static void remove_group(struct task *t, struct task_group *group)
{
	smap_del(&t->groups, &group->by_name);
	arena_release(&group->arena);
	mem_free(group->name);
	mem_free(group);
}

void offsets_release_groups(struct task *t)
{
	for (struct task_group *group = next_group(t, NULL), *next; group; group = next) {
		next = next_group(t, group);
		remove_group(t, group);
	}
	smap_release(&t->groups);
}

bool offsets_group_has_moved(const struct task *t, struct str name)
{
	const struct task_group *group = offsets_find_group(t, name);

	if (!group)
		return false;
	/* Setting a share group's start offsets already makes it one, and they can be set again once it is empty. */
	if (group->is_used_here && !group->is_share_group)
		return true;
	if (group->report && str_is(group->report->state, "moved"))
		return true;
	return group->state && strcmp(group->state, "moved") == 0;
}

static int compare_groups(const void *a, const void *b)
{
	return str_cmp((*(struct task_group *const *)a)->by_name.key, (*(struct task_group *const *)b)->by_name.key);
}

struct task_group **offsets_sort_groups(struct task *t)
{
	struct task_group **groups = (struct task_group **)task_alloc(t, t->groups.n, sizeof(void *));
	size_t n = 0;

	for (struct task_group *group = next_group(t, NULL); group; group = next_group(t, group))
		groups[n++] = group;
	qsort((void *)groups, n, sizeof(void *), compare_groups);
	return groups;
}

static bool has_offsets(struct str protocol_type)
{
	return protocol_type.len == 0 || str_is(protocol_type, "consumer") || str_is(protocol_type, "streams");
}

static bool is_valid_name(struct str name)
{
	return name.len > 0 && name.len <= GROUP_NAME_MAX && !memchr(name.p, 0, (size_t)name.len);
}

static bool is_share_group(const struct list_groups_response_listed_group *listed)
{
	return str_is(listed->protocol_type, "share");
}

static bool has_members(const struct list_groups_response_listed_group *listed)
{
	return listed->group_state.len > 0 && !str_is(listed->group_state, "Empty") &&
	       !str_is(listed->group_state, "Dead");
}

static void take_group(struct task *t, const struct list_groups_response_listed_group *listed, int32_t broker)
{
	const struct definition *d = t->definition;
	struct str name = listed->group_id;

	if (!is_valid_name(name)) {
		if (selection_has(&d->groups, name))
			inventory_add(t, ITEM_GROUP, ITEM_DIFFERENT, name,
				      "The group id is empty, contains a NUL byte or is longer than %d bytes, so its "
				      "offsets are not copied.",
				      GROUP_NAME_MAX);
		return;
	}
	if (!has_offsets(listed->protocol_type) && !is_share_group(listed)) {
		inventory_add(t, ITEM_GROUP, ITEM_EQUAL, name,
			      "This type of group commits no offsets. Its members create it again when they connect "
			      "here.");
		return;
	}
	struct task_group *group = offsets_find_group(t, name);
	bool is_selected = group ? group->is_selected : (d->stored.detect_groups || d->stored.selection_is_new) &&
							selection_has(&d->groups, name);

	if (!group && (is_selected || t->check.is_running)) {
		if (t->groups.n == GROUPS_MAX)
			task_fail(t, KAFKA_POLICY_VIOLATION, "A mirror can have at most %d groups.", GROUPS_MAX);
		else
			group = add_group(t, name);
	}
	if (!group)
		return;
	group->is_listed = true;
	group->is_selected = is_selected && d->stored.copy_offsets;
	group->has_members = has_members(listed);
	group->is_share_group = is_share_group(listed);
	group->is_streams_group = str_is(listed->protocol_type, "streams");
	group->is_consumer_group = str_is_nocase(listed->group_type, "consumer");
	group->at_source.node = broker;
}

static void on_groups(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct list_groups_response *response = result->response;

	(void)ctx;
	if (!response || result->code != KAFKA_NONE) {
		t->offsets.lacks_groups = true;
		task_note_error(t, result, "ListGroups");
	}
	for (int32_t i = 0; response && i < response->groups_n; i++) {
		take_group(t, &response->groups[i], result->node);
		mirror_beat(t->process);
	}
}

void offsets_list_groups(struct task *t)
{
	static const struct list_groups_request all;
	const struct mirror_definition *stored = &t->definition->stored;

	if (!t->check.is_running && (!stored->copy_offsets || stored->include_groups_n == 0)) {
		t->offsets.lacks_groups = false;
		return;
	}
	for (struct task_group *group = next_group(t, NULL); group; group = next_group(t, group))
		group->is_listed = false;
	for (int32_t i = 0; i < stored->groups_n; i++)
		if (!offsets_find_group(t, stored->groups[i]) &&
		    selection_has(&t->definition->groups, stored->groups[i]))
			add_group(t, stored->groups[i])->is_selected = true;
	for (int32_t i = 0; i < t->survey.brokers_n; i++)
		task_call_source(t, (struct task_request){
			.node = t->survey.brokers[i], .key = KAFKA_LIST_GROUPS, .version = LIST_GROUPS_VERSION,
			.message = &all, .retry_ms = 1, .on_result = on_groups });
}

/* The copy of a consumer group has no protocol type until it gets a member. That of a share group has one at once. */
static bool may_be_copy(const struct list_groups_response_listed_group *listed)
{
	return listed->protocol_type.len == 0 || (is_share_group(listed) && !has_members(listed));
}

static bool may_be_leftover(const struct task *t, const struct list_groups_response_listed_group *listed)
{
	if (!may_be_copy(listed) || t->offsets.lacks_groups || t->groups.n == GROUPS_MAX)
		return false;
	return t->definition->stored.copy_offsets && is_valid_name(listed->group_id) &&
	       selection_has(&t->definition->groups, listed->group_id);
}

static void take_local_group(struct task *t, const struct list_groups_response_listed_group *listed)
{
	struct task_group *group = offsets_find_group(t, listed->group_id);
	/* Without detect_groups, the table keeps a group that the source has deleted, and does not know its type. */
	bool is_missed = !group || (!group->is_listed && is_share_group(listed));

	if (is_missed && t->check.is_running && may_be_leftover(t, listed)) {
		group = group ? group : add_group(t, listed->group_id);
		group->is_only_here = true;
		group->is_share_group = is_share_group(listed);
	}
	if (!group)
		return;
	group->is_here = true;
	group->is_used_here |= listed->protocol_type.len > 0;
}

static void on_local_groups(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct list_groups_response *response = result->response;

	(void)ctx;
	if (!response || result->code != KAFKA_NONE)
		inventory_doubt(t, ITEM_GROUP, "A broker of this cluster has not listed its groups. Try again.");
	for (int32_t i = 0; response && i < response->groups_n; i++) {
		take_local_group(t, &response->groups[i]);
		mirror_beat(t->process);
	}
}

void offsets_list_local_groups(struct task *t)
{
	static const struct list_groups_request all;
	struct image_broker broker;

	for (uint32_t i = 0; i < image_brokers(t->process->image); i++) {
		image_broker_at(t->process->image, i, &broker);
		if (!broker.fenced)
			task_call_local(t, (struct task_request){ .node = broker.id, .key = KAFKA_LIST_GROUPS,
								  .version = LIST_GROUPS_VERSION, .message = &all,
								  .retry_ms = LOCAL_RETRY_MS,
								  .on_result = on_local_groups });
	}
}

/* ---- offsets ---- */

static void copy_next_group(struct task *t);

static void *allocate(struct task_group *group, size_t n, size_t size)
{
	void *p = arena_array(&group->arena, n + 1, size);

	must(p != NULL);
	return p;
}

static struct str copy_metadata(struct task_group *group, struct str metadata)
{
	if (metadata.len <= 0)
		return STR("");
	return (struct str){ memcpy(allocate(group, (size_t)metadata.len, 1), metadata.p, (size_t)metadata.len),
			     metadata.len };
}

/* A reason that will pass is shown only if the group was never copied. A promotion waits unless it is accepted. */
static void fail_group(struct task *t, struct task_group *group, const char *reason, bool may_pass)
{
	if (may_pass || !inventory_is_named(t, ITEM_GROUP, str_of(group->name)))
		t->offsets.has_failed = true;
	if (may_pass && group->state)
		return;
	group->state = "failed";
	group->reason = reason;
}

static void finish_commit(struct task *t, struct group_commit *commit, const struct kafka_result *result,
			  int32_t copied, int32_t moved)
{
	struct task_group *group = commit->group;
	struct group_comparison *comparison = moved > 0 && commit->has_compared_offsets ? commit->comparison : NULL;

	if (copied + moved < commit->partitions) {
		fail_group(t, group, result->response ? kafka_error_text(result->code) :
			   "The group's coordinator in this cluster is unavailable.",
			   !result->response || kafka_error_retriable(result->code) ||
				   result->code == KAFKA_POLICY_VIOLATION);
	} else {
		group->state = moved > 0 ? "moved" : "copied";
		group->reason = moved > 0 ? "The group has had members or committed offsets in this cluster." : NULL;
		group->partitions = copied;
		group->checksum = commit->checksum;
		group->copied_us = mirror_now_us(t->process);
		group->copied_ms = copied > 0 ? mirror_wall_ms(t->process) : group->copied_ms;
	}
	arena_release(&group->arena);
	if (comparison)
		groups_compare(t, comparison);
	else
		copy_next_group(t);
}

static void on_committed(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct offset_commit_response *response = result->response;
	int32_t copied = 0, moved = 0;

	for (int32_t i = 0; response && i < response->topics_n; i++)
		for (int32_t k = 0; k < response->topics[i].partitions_n; k++) {
			copied += response->topics[i].partitions[k].error_code == KAFKA_NONE;
			moved += response->topics[i].partitions[k].error_code == KAFKA_NON_EMPTY_GROUP;
		}
	finish_commit(t, ctx, result, copied, moved);
}

/* -1: it is not copied now. Outside the local log, a consumer would reset its position. */
static int64_t fit_offset(const struct task_topic *topic, int32_t partition, int64_t offset)
{
	const partition_status *status =
		partition >= 0 && partition < topic->partitions ? topic->statuses[partition] : NULL;

	if (offset < 0 || !status || status->high_watermark < 0 || status->source_end < 0 ||
	    topic->record.partings_n > 0 ||
	    (status->state != COPY_MIRRORING && status->state != COPY_WAITING))
		return -1;
	if (offset > status->high_watermark && !mutant(MIRROR_OFFSET_AHEAD))
		return status->high_watermark;
	return offset > status->log_start ? offset : status->log_start;
}

static uint32_t checksum_of(const struct task_topic *topic, const committed_partition *p)
{
	int64_t numbers[] = { p->partition_index, p->committed_offset };
	uint32_t crc = crc32c(crc32c(0, &topic->id, sizeof topic->id), numbers, sizeof numbers);

	return crc32c(crc, p->committed_metadata.p, (size_t)p->committed_metadata.len);
}

/* NULL: the group's offsets in it are not copied. */
static struct task_topic *find_topic(struct task *t, struct str source_name)
{
	struct task_topic *topic = topics_find(t, source_name);

	return topic && topic_is_copied(topic) && topic->source_partitions_n > 0 && !t->check.is_running ? topic : NULL;
}

/* A check compares every group. The last copy before a promotion compares those that this cluster refuses. */
static struct group_commit *begin_commit(struct task *t, struct task_group *group, size_t offsets)
{
	struct group_commit *commit = allocate(group, 1, sizeof *commit);

	commit->group = group;
	if (t->check.is_running || (t->offsets.is_final && t->definition->stored.promotion_is_strict))
		commit->comparison = groups_begin_comparison(t, group, offsets, copy_next_group);
	return commit;
}

static bool is_compared(const struct task *t, const struct task_topic *topic)
{
	if (!t->check.is_running)
		return topic->state == MIRROR_TOPIC_PROMOTING && topic->wait.len < 0;
	return topic->is_chosen && topic->conflict.len < 0 && selection_has(&t->definition->topics, topic->source_name);
}

/* NULL: the group's offsets in it are not compared. */
static const struct task_topic *find_compared_topic(struct task *t, const struct group_commit *commit,
						    struct str source_name)
{
	const struct task_topic *topic = commit->comparison ? topics_find(t, source_name) : NULL;

	return topic && is_compared(t, topic) ? topic : NULL;
}

static void add_compared_offset(struct task *t, struct group_commit *commit, const struct task_topic *topic,
				int32_t partition, int64_t offset, int16_t error)
{
	if (error == KAFKA_NONE)
		commit->has_compared_offsets |= groups_add_offset(commit->comparison, topic, partition, offset);
	else if (t->check.is_running)
		fail_group(t, commit->group, "The source has not returned all offsets of the group.", true);
}

/* In place of the commit, which is freed. False: there is nothing to compare. */
static bool compare_in_check(struct task *t, struct group_commit *commit)
{
	struct task_group *group = commit->group;
	bool may_have_offsets = commit->has_compared_offsets || group->is_here;

	group->uses_chosen_topic = commit->has_compared_offsets;
	group->comparison = may_have_offsets && group->is_selected ? commit->comparison : NULL;
	arena_release(&group->arena);
	if (group->comparison)
		groups_compare(t, group->comparison);
	return group->comparison != NULL;
}

/* False: nothing is to be sent, and the commit is freed. */
static bool is_due(struct task *t, struct group_commit *commit)
{
	struct task_group *group = commit->group;

	if (commit->partitions == 0 && group->copied_us == 0)
		group->state = NULL;
	if (commit->partitions > 0 && (commit->checksum != group->checksum || t->offsets.is_final ||
				       mirror_now_us(t->process) >= group->copied_us + REFRESH_US))
		return true;
	arena_release(&group->arena);
	return false;
}

static void add_offsets(struct task *t, struct group_commit *commit,
			const struct offset_fetch_response_offset_fetch_response_topic *found)
{
	struct task_topic *topic = find_topic(t, found->name);
	const struct task_topic *compared = find_compared_topic(t, commit, found->name);

	for (int32_t i = 0; compared && i < found->partitions_n; i++)
		add_compared_offset(t, commit, compared, found->partitions[i].partition_index,
				    found->partitions[i].committed_offset, found->partitions[i].error_code);
	if (!topic)
		return;
	committed_partition *partitions = allocate(commit->group, (size_t)found->partitions_n, sizeof *partitions);
	int32_t n = 0;

	for (int32_t i = 0; i < found->partitions_n; i++) {
		const struct offset_fetch_response_offset_fetch_response_partition *p = &found->partitions[i];
		int64_t offset = fit_offset(topic, p->partition_index, p->committed_offset);

		if (p->error_code != KAFKA_NONE && topic->state == MIRROR_TOPIC_PROMOTING)
			t->offsets.has_failed = true;
		if (p->error_code != KAFKA_NONE || offset < 0)
			continue;
		last_offsets_add(t, topic, commit->group, p->partition_index, p->committed_offset);
		partitions[n] = (committed_partition){
			.partition_index = p->partition_index, .committed_offset = offset,
			.committed_leader_epoch = MIRRORED_OFFSET_EPOCH, .commit_timestamp = -1,
			.committed_metadata = copy_metadata(commit->group, p->metadata) };
		commit->checksum += checksum_of(topic, &partitions[n++]);	/* the source's order may change */
	}
	commit->partitions += n;
	if (n > 0)
		commit->request.topics[commit->request.topics_n++] =
			(struct offset_commit_request_offset_commit_request_topic){
				.topic_id = topic->id, .partitions = partitions, .partitions_n = n };
}

/* False: no call was made. */
static bool commit_offsets(struct task *t, struct task_group *group, const struct offset_fetch_response *response)
{
	size_t offsets = 0;

	for (int32_t i = 0; i < response->topics_n; i++)
		offsets += (size_t)max(response->topics[i].partitions_n, 0);
	struct group_commit *commit = begin_commit(t, group, offsets);

	wire_init(&wire_offset_commit_request, &commit->request);
	commit->request.group_id = str_of(group->name);
	commit->request.topics = allocate(group, (size_t)response->topics_n, sizeof *commit->request.topics);
	for (int32_t i = 0; i < response->topics_n; i++)
		add_offsets(t, commit, &response->topics[i]);
	if (t->check.is_running)
		return compare_in_check(t, commit);
	if (!is_due(t, commit))
		return false;
	task_call_local(t, (struct task_request){
		.route = &group->here, .key = KAFKA_OFFSET_COMMIT, .version = OFFSET_COMMIT_VERSION,
		.message = &commit->request, .retry_ms = LOCAL_RETRY_MS, .on_result = on_committed, .ctx = commit });
	return true;
}

/* error: of the whole response. Returns whether the group has offsets to copy; otherwise it may have been freed. */
static bool has_offsets_to_copy(struct task *t, struct task_group *group, const struct kafka_result *result,
				int16_t error, int32_t topics_n)
{
	/* A check goes on without offsets, since this cluster may still have some. */
	bool has_none = error == KAFKA_NONE && topics_n <= 0 && !t->check.is_running;

	if (result->response && (error == KAFKA_GROUP_ID_NOT_FOUND || has_none)) {
		group->state = NULL;
		if (!group->is_listed && t->definition->stored.detect_groups)
			remove_group(t, group);
	} else if (t->check.is_running && !group->is_selected) {
		return result->response && error == KAFKA_NONE;
	} else if (error == KAFKA_GROUP_AUTHORIZATION_FAILED) {
		fail_group(t, group, "The source does not allow the mirror's user to describe the group. Allow that, "
				     "or exclude the group.",
			   false);
	} else if (result->err == E_VERSION || error == KAFKA_UNSUPPORTED_VERSION) {
		group->state = "failed";
		group->reason = "The source cannot return the group's offsets.";
	} else if (!result->response || error != KAFKA_NONE) {
		fail_group(t, group, "The group's coordinator at the source is unavailable.", true);
	} else {
		return true;
	}
	return false;
}

static void on_offsets(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct offset_fetch_response *response = result->response;
	bool is_committing = false;

	if (has_offsets_to_copy(t, ctx, result, (int16_t)(response ? response->error_code : result->code),
				response ? response->topics_n : 0))
		is_committing = commit_offsets(t, ctx, response);
	if (!is_committing)
		copy_next_group(t);
}

/* ---- the start offsets of share groups ---- */

static void on_share_committed(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct alter_share_group_offsets_response *response = result->response;
	struct group_commit *commit = ctx;
	int32_t copied = 0;

	for (int32_t i = 0; response && response->error_code == KAFKA_NONE && i < response->responses_n; i++)
		for (int32_t k = 0; k < response->responses[i].partitions_n; k++)
			copied += response->responses[i].partitions[k].error_code == KAFKA_NONE;
	/* The second: a consumer group has its name here. */
	bool is_in_use = result->code == KAFKA_NON_EMPTY_GROUP || result->code == KAFKA_GROUP_ID_NOT_FOUND;

	finish_commit(t, commit, result, copied, is_in_use ? commit->partitions : 0);
}

static void add_share_offsets(struct task *t, struct group_commit *commit, const described_share_topic *found)
{
	struct task_topic *topic = find_topic(t, found->topic_name);
	const struct task_topic *compared = find_compared_topic(t, commit, found->topic_name);

	for (int32_t i = 0; compared && i < found->partitions_n; i++)
		add_compared_offset(t, commit, compared, found->partitions[i].partition_index,
				    found->partitions[i].start_offset, found->partitions[i].error_code);
	if (!topic)
		return;
	struct alter_share_group_offsets_request_alter_share_group_offsets_request_topic wanted = {
		.topic_name = topic->name,
		.partitions = allocate(commit->group, (size_t)found->partitions_n, sizeof *wanted.partitions),
		.partitions_n = 0,
	};

	for (int32_t i = 0; i < found->partitions_n; i++) {
		int32_t index = found->partitions[i].partition_index;
		int64_t offset = fit_offset(topic, index, found->partitions[i].start_offset);

		if (found->partitions[i].error_code != KAFKA_NONE && topic->state == MIRROR_TOPIC_PROMOTING)
			t->offsets.has_failed = true;
		if (found->partitions[i].error_code != KAFKA_NONE || offset < 0)
			continue;
		last_offsets_add(t, topic, commit->group, index, found->partitions[i].start_offset);
		wanted.partitions[wanted.partitions_n].partition_index = index;
		wanted.partitions[wanted.partitions_n++].start_offset = offset;
		commit->checksum += checksum_of(topic, &(committed_partition){
			.partition_index = index, .committed_offset = offset, .committed_metadata = STR("") });
	}
	commit->partitions += wanted.partitions_n;
	if (wanted.partitions_n > 0)
		commit->share_request.topics[commit->share_request.topics_n++] = wanted;
}

/* False: no call was made. */
static bool commit_share_offsets(struct task *t, struct task_group *group, const described_share_group *found)
{
	size_t offsets = 0;

	for (int32_t i = 0; i < found->topics_n; i++)
		offsets += (size_t)max(found->topics[i].partitions_n, 0);
	struct group_commit *commit = begin_commit(t, group, offsets);

	commit->share_request.group_id = str_of(group->name);
	commit->share_request.topics = allocate(group, (size_t)found->topics_n, sizeof *commit->share_request.topics);
	for (int32_t i = 0; i < found->topics_n; i++)
		add_share_offsets(t, commit, &found->topics[i]);
	if (t->check.is_running)
		return compare_in_check(t, commit);
	if (!is_due(t, commit))
		return false;
	task_call_local(t, (struct task_request){
		.route = &group->here, .key = KAFKA_ALTER_SHARE_GROUP_OFFSETS, .message = &commit->share_request,
		.retry_ms = LOCAL_RETRY_MS, .on_result = on_share_committed, .ctx = commit });
	return true;
}

static void on_share_offsets(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct describe_share_group_offsets_response *response = result->response;
	const described_share_group *found = response && response->groups_n == 1 ? response->groups : NULL;
	bool is_committing = false;

	if (has_offsets_to_copy(t, ctx, result, (int16_t)(found ? found->error_code : result->code),
				found ? found->topics_n : 0) &&
	    found)
		is_committing = commit_share_offsets(t, ctx, found);
	if (!is_committing)
		copy_next_group(t);
}

/* ---- all groups ---- */

struct task_request offsets_build_fetch(struct task *t, const struct task_group *group, bool is_stable)
{
	if (group->is_share_group) {
		struct describe_share_group_offsets_request *request = task_alloc(t, 1, sizeof *request);

		request->groups = task_alloc(t, 1, sizeof *request->groups);
		request->groups_n = 1;
		request->groups->group_id = str_of(group->name);
		request->groups->topics_n = -1;
		return (struct task_request){ .key = KAFKA_DESCRIBE_SHARE_GROUP_OFFSETS, .message = request };
	}
	struct offset_fetch_request *request = task_alloc(t, 1, sizeof *request);

	*request = (struct offset_fetch_request){ .group_id = str_of(group->name), .topics_n = -1,
						  .require_stable = is_stable };
	return (struct task_request){ .key = KAFKA_OFFSET_FETCH, .version = OFFSET_FETCH_VERSION,
				      .version_min = OFFSET_FETCH_VERSION, .message = request };
}

/* Before a promotion, offsets that a transaction is about to replace must be waited for. */
static void copy_next_group(struct task *t)
{
	if (t->offsets.queue_n == 0)
		return;
	struct task_group *group = t->offsets.queue[--t->offsets.queue_n];

	if (group->is_only_here) {
		group->comparison = groups_begin_comparison(t, group, 0, copy_next_group);
		groups_compare(t, group->comparison);
		return;
	}
	struct task_request call = offsets_build_fetch(t, group, t->offsets.is_final);

	call.route = &group->at_source;
	call.retry_ms = RETRY_MS;
	call.on_result = group->is_share_group ? on_share_offsets : on_offsets;
	call.ctx = group;
	task_call_source(t, call);
}

/* Groups of earlier rounds are asked for even if they are not listed: their coordinator may be moving. */
void offsets_copy(struct task *t)
{
	t->offsets.queue = (struct task_group **)task_alloc(t, t->groups.n, sizeof(void *));
	for (struct task_group *group = next_group(t, NULL); group; group = next_group(t, group))
		t->offsets.queue[t->offsets.queue_n++] = group;
	for (int i = 0; i < GROUPS_AT_ONCE; i++)
		copy_next_group(t);
}
