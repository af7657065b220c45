/* kafka_group.c - the calls of a source that go to its group's coordinator; see kafka_source.h. */
#include <stdio.h>

#include "tools/channel/kafka_source_in.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"
#include "wire/wire.h"

#define OFFSET_COMMIT_VERSION 8
#define OFFSET_FETCH_VERSION 7
#define DESCRIBE_GROUPS_VERSION 5
#define CONSUMER_GROUP_DESCRIBE_VERSION 0

static int call_coordinator(struct kafka_source *source, struct call *call, struct kafka_request request, char *why)
{
	kafka_source_start_call(source, call, source->coordinator, request);
	int err = kafka_source_wait(call, why);

	source->coordinator = call->route;
	return err;
}

static int end_group_call(struct kafka_source *source, struct call *call, int err)
{
	/* The coordinator may have moved. */
	if (err != OK)
		source->coordinator.node = KAFKA_NO_NODE;
	kafka_source_end_call(call);
	return err;
}

static int take_offsets(const struct offset_fetch_response *response, struct group_offset *ret, size_t n,
			char *ret_note, char *why)
{
	if (response->error_code != KAFKA_NONE)
		return kafka_source_explain_code(response->error_code, why);
	/* A partition that the response leaves out would be delivered from its beginning. */
	if (response->topics_n != 1 || (size_t)response->topics[0].partitions_n != n)
		return kafka_source_explain_code(KAFKA_UNKNOWN_SERVER_ERROR, why);
	for (size_t i = 0; i < n; i++) {
		const struct offset_fetch_response_offset_fetch_response_partition *p =
			&response->topics[0].partitions[i];

		if (p->error_code != KAFKA_NONE)
			return kafka_source_explain_code(p->error_code, why);
		if ((size_t)p->partition_index >= n || p->committed_offset > INT64_MAX / 2)
			return kafka_source_explain_code(KAFKA_OFFSET_OUT_OF_RANGE, why);
		struct str note = p->metadata;

		ret[p->partition_index].offset = p->committed_offset >= 0 ? p->committed_offset : SOURCE_NO_OFFSET;
		ret[p->partition_index].mark = restore_mark_take(&note);
		if (p->partition_index == 0 && note.len > 0)
			(void)snprintf(ret_note, SOURCE_NOTE_BYTES, "%.*s", (int)note.len, note.p);
	}
	return OK;
}

int kafka_source_read_offsets(struct source *port, struct group_offset *ret, size_t n, char *ret_note, char *why)
{
	struct kafka_source *source = (struct kafka_source *)port;
	int32_t *partitions = mem_alloc(n * sizeof *partitions);
	struct offset_fetch_request_offset_fetch_request_topic topic = { str_of(source->topic), partitions,
									 (int32_t)n };
	struct offset_fetch_request request;
	struct call call;

	for (int32_t i = 0; i < topic.partition_indexes_n; i++)
		partitions[i] = i;
	wire_init(&wire_offset_fetch_request, &request);
	request.group_id = str_of(source->group);
	request.topics = &topic;
	request.topics_n = 1;
	ret_note[0] = 0;
	request.require_stable = true;
	int err = call_coordinator(source, &call,
				   (struct kafka_request){ KAFKA_OFFSET_FETCH, OFFSET_FETCH_VERSION, &request,
							   .timeout_ms = CALL_TIMEOUT_MS },
				   why);

	if (err == OK)
		err = take_offsets(call.response, ret, n, ret_note, why);
	mem_free(partitions);
	return end_group_call(source, &call, err);
}

int kafka_source_commit_offsets(struct source *port, const int64_t *offsets, size_t n, const char *note, char *why)
{
	struct kafka_source *source = (struct kafka_source *)port;
	struct offset_commit_request_offset_commit_request_topic topic = {
		.name = str_of(source->topic),
		.partitions = mem_alloc(n * sizeof *topic.partitions),
		.partitions_n = (int32_t)n,
	};
	struct offset_commit_request request;
	struct call call;

	for (int32_t i = 0; i < topic.partitions_n; i++) {
		wire_init(&wire_offset_commit_request_offset_commit_request_partition, &topic.partitions[i]);
		topic.partitions[i].partition_index = i;
		topic.partitions[i].committed_offset = offsets[i];
		topic.partitions[i].committed_metadata = str_of(i == 0 ? note : "");
	}
	wire_init(&wire_offset_commit_request, &request);
	request.group_id = str_of(source->group);
	request.topics = &topic;
	request.topics_n = 1;
	int err = call_coordinator(source, &call,
				   (struct kafka_request){ KAFKA_OFFSET_COMMIT, OFFSET_COMMIT_VERSION, &request,
							   .timeout_ms = CALL_TIMEOUT_MS },
				   why);
	const struct offset_commit_response *response = call.response;

	for (int32_t i = 0; response && response->topics_n == 1 && i < response->topics[0].partitions_n; i++)
		if (response->topics[0].partitions[i].error_code != KAFKA_NONE)
			err = kafka_source_explain_code(response->topics[0].partitions[i].error_code, why);
	mem_free(topic.partitions);
	return end_group_call(source, &call, err);
}

/* ---- other writers' groups ---- */

static int count_consumer_members(struct kafka_source *source, bool *ret_has_members, char *why)
{
	struct str group = str_of(source->group);
	struct consumer_group_describe_request request = { .group_ids = &group, .group_ids_n = 1 };
	struct call call;
	int err = call_coordinator(source, &call,
				   (struct kafka_request){ KAFKA_CONSUMER_GROUP_DESCRIBE,
							   CONSUMER_GROUP_DESCRIBE_VERSION, &request,
							   .timeout_ms = CALL_TIMEOUT_MS },
				   why);
	const struct consumer_group_describe_response *response = call.response;

	if (err == OK && response->groups_n != 1)
		err = kafka_source_explain_code(KAFKA_UNKNOWN_SERVER_ERROR, why);
	if (err == OK && response->groups[0].error_code != KAFKA_NONE)
		err = kafka_source_explain_code(response->groups[0].error_code, why);
	if (err == OK)
		*ret_has_members = response->groups[0].members_n > 0;
	return end_group_call(source, &call, err);
}

/* *ret_is_classic is false for a group of the protocol "consumer", and for one that does not exist. */
static int count_classic_members(struct kafka_source *source, bool *ret_is_classic, bool *ret_has_members, char *why)
{
	struct str group = str_of(source->group);
	struct describe_groups_request request = { .groups = &group, .groups_n = 1 };
	struct call call;
	int err = call_coordinator(source, &call,
				   (struct kafka_request){ KAFKA_DESCRIBE_GROUPS, DESCRIBE_GROUPS_VERSION, &request,
							   .timeout_ms = CALL_TIMEOUT_MS },
				   why);
	const struct describe_groups_response *response = call.response;

	if (err == OK && response->groups_n != 1)
		err = kafka_source_explain_code(KAFKA_UNKNOWN_SERVER_ERROR, why);
	if (err == OK && response->groups[0].error_code != KAFKA_NONE)
		err = kafka_source_explain_code(response->groups[0].error_code, why);
	if (err == OK) {
		*ret_is_classic = !str_is(response->groups[0].group_state, "Dead");
		*ret_has_members = response->groups[0].members_n > 0;
	}
	return end_group_call(source, &call, err);
}

static int fetch_offsets(struct kafka_source *source, int64_t *ret, size_t n, char *why)
{
	struct group_offset *offsets = mem_alloc(n * sizeof *offsets);
	char note[SOURCE_NOTE_BYTES];
	int err = kafka_source_read_offsets(&source->source, offsets, n, note, why);

	for (size_t i = 0; i < n; i++)
		ret[i] = offsets[i].offset;
	mem_free(offsets);
	return err;
}

static bool has_offset(const int64_t *offsets, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (offsets[i] != SOURCE_NO_OFFSET)
			return true;
	return false;
}

int kafka_source_read_group(struct source *port, const char *group, int64_t *ret_offsets, size_t n,
			    bool *ret_has_members, char *why)
{
	struct kafka_source *source = (struct kafka_source *)port;
	bool is_classic = false;

	source->group = group;
	source->coordinator = (struct kafka_route){ KAFKA_ROUTE_GROUP, KAFKA_NO_NODE, .key = group };
	int err = fetch_offsets(source, ret_offsets, n, why);

	*ret_has_members = false;
	if (err != OK)
		return err;
	err = count_classic_members(source, &is_classic, ret_has_members, why);
	if (err == OK && !is_classic && has_offset(ret_offsets, n))
		err = count_consumer_members(source, ret_has_members, why);
	/* The last member may have committed between the first request and its departure. */
	return err == OK ? fetch_offsets(source, ret_offsets, n, why) : err;
}
