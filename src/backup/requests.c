/* requests.c - a restore's requests to the cluster, which it repeats after errors that pass. See steps.h. */
#include "backup/steps.h"
#include "base/strings.h"
#include "wire/kafka_error.h"
#include "wire/kafka_gen.h"
#include "wire/restore_mark.h"

#define OFFSET_COMMIT_VERSION 8
#define OFFSET_FETCH_VERSION 5
#define HINT_AGAIN "Run the command again: it resumes where it stopped."

bool restore_is_passing(int16_t code)
{
	return code == KAFKA_REQUEST_TIMED_OUT || code == KAFKA_LEADER_NOT_AVAILABLE || code == KAFKA_NOT_COORDINATOR ||
	       code == KAFKA_COORDINATOR_NOT_AVAILABLE || code == KAFKA_COORDINATOR_LOAD_IN_PROGRESS ||
	       code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
}

int64_t restore_retry_end_ms(const struct backup_source *s)
{
	return s->port->now_ms(s->port->ctx) + RETRY_FOR_MS;
}

bool restore_is_late(const struct backup_source *s, int64_t end_ms)
{
	return s->port->now_ms(s->port->ctx) >= end_ms;
}

bool restore_fail_call(struct backup_source *s, struct str subject, int err, int16_t code, struct str message)
{
	if (err == E_FOREIGN)
		return backup_fail(s, HINT_AGAIN, "a broker's advertised address leads to another broker");
	message = message.len > 0 ? message : str_of(kafka_error_name(code));
	if (err != OK)
		(void)backup_fail(s, HINT_AGAIN, "the cluster does not respond: %s", err_text(err));
	else
		(void)backup_fail(s, NULL, "%.*s%s%.*s", subject.len, subject.len > 0 ? subject.p : "",
				  subject.len > 0 ? ": " : "", message.len, message.p);
	if (err != OK || restore_is_passing(code) || code == KAFKA_PREFERRED_LEADER_NOT_AVAILABLE)
		s->failure = FAILURE_TRANSIENT;
	else if (code == KAFKA_RESOURCE_NOT_FOUND)
		s->failure = FAILURE_FINAL;
	return false;
}

bool restore_describe(struct backup_source *s, bool is_current, struct describe_backup_response *ret)
{
	const struct describe_backup_request request = { .is_current = is_current };

	*ret = (struct describe_backup_response){ .error_code = KAFKA_NONE };
	for (int64_t end_ms = restore_retry_end_ms(s);;) {
		int err = s->port->call(s->port->ctx, NULL, KAFKA_DESCRIBE_BACKUP, 0, &request, ret);

		if (err == OK && ret->error_code == KAFKA_NONE)
			return true;
		if (err != OK || !restore_is_passing(ret->error_code) || restore_is_late(s, end_ms))
			return restore_fail_call(s, STR(""), err, ret->error_code, ret->error_message);
		backup_sleep(s, RETRY_MS);
	}
}

bool restore_send_step(struct backup_source *s, const struct restore_backup_request *request)
{
	struct restore_backup_response response = { .error_code = KAFKA_NONE };
	int err;

	for (int64_t end_ms = restore_retry_end_ms(s);;) {
		err = s->port->call(s->port->ctx, NULL, KAFKA_RESTORE_BACKUP, 0, request, &response);
		if (err != OK || !restore_is_passing(response.error_code) || restore_is_late(s, end_ms))
			break;
		backup_sleep(s, RETRY_MS);
	}
	if (err == OK && response.error_code == KAFKA_NONE)
		return true;
	(void)restore_fail_call(s, request->name, err, response.error_code, response.error_message);
	if (err == OK && response.error_code == KAFKA_TOPIC_ALREADY_EXISTS)
		s->hint = "Delete the existing topic, or use --topic NAME --as NEW.";
	return false;
}

/* ---- offsets ---- */

typedef int offsets_call(struct backup_source *s, const char *group, const void *request, int16_t *ret_code);

static int call_offset_commit(struct backup_source *s, const char *group, const void *request, int16_t *ret_code)
{
	struct offset_commit_response response;
	int err = s->port->call(s->port->ctx, group, KAFKA_OFFSET_COMMIT, OFFSET_COMMIT_VERSION, request, &response);

	if (err == OK && response.topics_n == 0)	/* its coordinator was not found */
		*ret_code = KAFKA_COORDINATOR_NOT_AVAILABLE;
	for (int32_t i = 0; err == OK && i < response.topics_n; i++)
		for (int32_t k = 0; k < response.topics[i].partitions_n && *ret_code == KAFKA_NONE; k++)
			*ret_code = response.topics[i].partitions[k].error_code;
	return err;
}

static int call_alter_share_offsets(struct backup_source *s, const char *group, const void *request, int16_t *ret_code)
{
	struct alter_share_group_offsets_response response;
	int err = s->port->call(s->port->ctx, group, KAFKA_ALTER_SHARE_GROUP_OFFSETS, 0, request, &response);

	if (err == OK)
		*ret_code = response.error_code;
	if (err == OK && *ret_code == KAFKA_NONE && response.responses_n == 0)
		*ret_code = KAFKA_COORDINATOR_NOT_AVAILABLE;
	for (int32_t i = 0; err == OK && i < response.responses_n; i++)
		for (int32_t k = 0; k < response.responses[i].partitions_n && *ret_code == KAFKA_NONE; k++)
			*ret_code = response.responses[i].partitions[k].error_code;
	return err;
}

static bool commit(struct backup_source *s, const char *group, offsets_call *call, const void *request)
{
	for (int64_t end_ms = restore_retry_end_ms(s);;) {
		int16_t code = KAFKA_NONE;
		int err = call(s, group, request, &code);

		if (err == OK && code == KAFKA_NONE)
			return true;
		if (err == OK && (code == KAFKA_UNKNOWN_MEMBER_ID || code == KAFKA_ILLEGAL_GENERATION ||
				  code == KAFKA_NON_EMPTY_GROUP))
			return backup_fail(s, "Stop its consumers, and run the command again.",
					   "group %.300s has active members, so its offsets cannot be set", group);
		if (err != OK || !restore_is_passing(code) || restore_is_late(s, end_ms))
			return restore_fail_call(s, str_of(group), err, code, STR_NULL);
		backup_sleep(s, RETRY_MS);
	}
}

static bool commit_share_group(struct backup_source *s, const struct backup_offset *v, size_t n, struct str name)
{
	struct alter_share_group_offsets_request_alter_share_group_offsets_request_partition *partitions =
		mem_alloc(n * sizeof *partitions);
	struct alter_share_group_offsets_request request = { .group_id = str_of(v->group),
							     .topics = mem_alloc(n * sizeof *request.topics) };

	for (size_t i = 0; i < n; i++) {
		if (i == 0 || v[i].source != v[i - 1].source) {
			request.topics[request.topics_n].topic_name = name.len > 0 ? name : v[i].source->stored.name;
			request.topics[request.topics_n++].partitions = partitions + i;
		}
		partitions[i].partition_index = v[i].partition;
		partitions[i].start_offset = v[i].offset;
		request.topics[request.topics_n - 1].partitions_n++;
	}
	bool ok = commit(s, v->group, call_alter_share_offsets, &request);

	mem_free(partitions);
	mem_free(request.topics);
	return ok;
}

/* A channel has delivered beyond its offset of the point, and has to know where the new records begin. */
static struct str choose_metadata(const struct backup_offset *o, struct arena *arena)
{
	if (!str_has_prefix(str_of(o->group), STR(RESTORE_MARK_GROUP_PREFIX)))
		return o->metadata;
	return restore_mark_add(o->metadata, o->source->partitions[o->partition].end,
				arena_alloc(arena, RESTORE_MARK_METADATA_BYTES));
}

static bool commit_consumer_group(struct backup_source *s, const struct backup_offset *v, size_t n, struct str name)
{
	struct offset_commit_request_offset_commit_request_partition *partitions = mem_alloc(n * sizeof *partitions);
	struct offset_commit_request request;
	struct arena arena;

	arena_init(&arena, 4096, SIZE_MAX / 2);
	wire_init(&wire_offset_commit_request, &request);
	request.group_id = str_of(v->group);
	request.topics = mem_alloc(n * sizeof *request.topics);
	for (size_t i = 0; i < n; i++) {
		if (i == 0 || strcmp(v[i].topic, v[i - 1].topic) != 0) {
			request.topics[request.topics_n].name = name.len > 0 ? name : str_of(v[i].topic);
			request.topics[request.topics_n++].partitions = partitions + i;
		}
		partitions[i] = (struct offset_commit_request_offset_commit_request_partition){
			.partition_index = v[i].partition,
			.committed_offset = v[i].offset,
			.committed_leader_epoch = -1,
			.commit_timestamp = -1,
			.committed_metadata = choose_metadata(&v[i], &arena),
		};
		request.topics[request.topics_n - 1].partitions_n++;
	}
	bool ok = commit(s, v->group, call_offset_commit, &request);

	arena_release(&arena);
	mem_free(partitions);
	mem_free(request.topics);
	return ok;
}

bool restore_commit_group(struct backup_source *s, const struct backup_offset *v, size_t n, struct str name)
{
	backup_progress(s, "setting the offsets of group %.200s", v->group);
	return v->is_share ? commit_share_group(s, v, n, name) : commit_consumer_group(s, v, n, name);
}

/* -1: it has none. */
static int64_t find_fetched_offset(const struct offset_fetch_response *response, int32_t partition)
{
	for (int32_t i = 0; i < response->topics_n; i++)
		for (int32_t k = 0; k < response->topics[i].partitions_n; k++)
			if (response->topics[i].partitions[k].partition_index == partition)
				return response->topics[i].partitions[k].committed_offset;
	return -1;
}

static bool fetch_offsets(struct backup_source *s, const char *group, const struct offset_fetch_request *request,
			  struct offset_fetch_response *ret)
{
	for (int64_t end_ms = restore_retry_end_ms(s);;) {
		int err = s->port->call(s->port->ctx, group, KAFKA_OFFSET_FETCH, OFFSET_FETCH_VERSION, request, ret);
		int16_t code = KAFKA_COORDINATOR_NOT_AVAILABLE;

		if (err == OK && (ret->error_code != KAFKA_NONE || ret->topics_n > 0))
			code = ret->error_code;
		if (code == KAFKA_NONE)
			return true;
		if (err != OK || !restore_is_passing(code) || restore_is_late(s, end_ms))
			return restore_fail_call(s, str_of(group), err, code, STR_NULL);
		backup_sleep(s, RETRY_MS);
	}
}

bool restore_compare_group(struct backup_source *s, const struct backup_offset *v, size_t n, struct str name)
{
	struct offset_fetch_request_offset_fetch_request_topic topic = { name, mem_alloc(n * sizeof(int32_t)),
									 (int32_t)n };
	const struct offset_fetch_request request = { .group_id = str_of(v->group), .topics = &topic, .topics_n = 1 };
	struct offset_fetch_response response;

	for (size_t i = 0; i < n; i++)
		topic.partition_indexes[i] = v[i].partition;
	bool ok = fetch_offsets(s, v->group, &request, &response);

	mem_free(topic.partition_indexes);
	for (size_t i = 0; ok && i < n; i++) {
		int64_t offset = find_fetched_offset(&response, v[i].partition);
		bool is_beyond_end = offset > v[i].source->partitions[v[i].partition].end;

		/* A running consumer commits its own offset. One beyond the end would skip new records. */
		if (offset == v[i].offset || (offset >= 0 && !is_beyond_end))
			continue;
		ok = backup_fail(s, HINT_AGAIN,
				 "group %.300s does not have the committed offsets that the restore set%s",
				 v->group,
				 is_beyond_end ? "; stop its consumers" : "");
		s->failure = FAILURE_TRANSIENT;
	}
	return ok;
}
