/* topics.c - a task's table of topics, their statuses, and UpdateMirror. See task.h. */
#include "base/minmax.h"
#include "broker/coordinator/pattern.h"
#include "broker/mirror/task.h"
#include "broker/mirror_status.h"
#include "wire/kafka_error.h"

#define STATUS_TIMEOUT_MS 2000
#define PATTERNS_MAX 100		/* of a request */
#define UPDATE_TIMEOUT_MS 15000		/* the agent gives up after 10 s */

/* ---- the table ---- */

struct task_topic *topics_find(const struct task *t, struct str source_name)
{
	struct smap_node *node = source_name.len > 0 ? smap_find(&t->by_source_name, source_name) : NULL;

	return node ? SMAP_OF(node, struct task_topic, by_source_name) : NULL;
}

struct task_topic *topics_add(struct task *t, struct str name, struct str source_name)
{
	struct task_topic *topic = task_alloc(t, 1, sizeof *topic);

	if (t->topics_n == t->topics_capacity) {
		t->topics_capacity = 2 * t->topics_capacity + 16;
		void *larger = task_alloc(t, (size_t)t->topics_capacity, sizeof(void *));

		if (t->topics_n > 0)
			memcpy(larger, (void *)t->topics, (size_t)t->topics_n * sizeof(void *));
		t->topics = (struct task_topic **)larger;
	}
	*topic = (struct task_topic){ .name = task_copy(t, name), .source_name = task_copy(t, source_name),
				      .conflict = STR_NULL, .wait = STR_NULL };
	smap_add(&t->by_source_name, &topic->by_source_name, topic->source_name);
	t->topics[t->topics_n++] = topic;
	return topic;
}

bool topic_is_copied(const struct task_topic *topic)
{
	return topic->state == MIRROR_TOPIC_COPYING || topic->state == MIRROR_TOPIC_PROMOTING;
}

bool topic_is_stopped(const struct task_topic *topic)
{
	for (int32_t i = 0; i < topic->partitions; i++)
		if (!topic->statuses[i] || topic->statuses[i]->state != COPY_STOPPED)
			return false;
	return topic->state == MIRROR_TOPIC_STOPPING;
}

bool topic_is_abandoned(const struct task *t, const struct task_topic *topic)
{
	return t->definition->stored.state == MIRROR_DELETING && topic->stored_state < MIRROR_TOPIC_STOPPING;
}

struct task_topic *topics_find_local(const struct task *t, struct str name)
{
	struct task_topic *topic = name.len > t->definition->stored.topic_prefix.len ?
		topics_find(t, definition_source_name(t->definition, name)) : NULL;

	return topic && str_eq(topic->name, name) ? topic : NULL;
}

/* Returns whether any matches. */
static bool choose_matching(struct task *t, struct str expression)
{
	struct pattern *pattern = pattern_compile(expression, NULL);
	bool matches = false;

	for (int32_t i = 0; pattern && i < t->topics_n; i++)
		if (pattern_matches(pattern, t->topics[i]->name))
			t->topics[i]->is_chosen = matches = true;
	if (pattern)
		pattern_free(pattern);
	mirror_beat(t->process);
	return matches;
}

/* What could be a name is never a pattern: a dot in a mistyped name must not match another topic. */
void topics_choose(struct task *t, const struct str *names, int32_t n)
{
	t->chooses_all = n < 0;
	for (int32_t i = 0; i < t->topics_n; i++)
		t->topics[i]->is_chosen = t->chooses_all;
	for (int32_t i = 0, patterns = 0; i < n && t->error == KAFKA_NONE; i++) {
		struct task_topic *topic = topics_find_local(t, names[i]);
		bool is_pattern = !has_only_topic_characters(names[i]);

		if (topic)
			topic->is_chosen = true;
		else if (is_pattern && ++patterns > PATTERNS_MAX)
			task_fail(t, KAFKA_INVALID_REQUEST, "A request may have at most %d patterns.", PATTERNS_MAX);
		else if (!is_pattern || !choose_matching(t, names[i]))
			task_fail(t, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, "The mirror has no topic %s %.*s.",
				  is_pattern ? "that matches" : "named",
				  min(names[i].len, META_NAME_MAX), names[i].p);
	}
}

static void load_topic(struct task *t, const struct definition *definition, const struct image_topic *from,
		       const struct mirror_topic_record *record)
{
	struct task_topic *topic = topics_add(t, from->name, definition_source_name(definition, from->name));
	struct image_part part;

	topic->id = from->id;
	topic->stored_state = from->mirror.state;
	topic->state = definition_topic_state(definition, from->mirror.state);
	topic->partitions = from->partitions;
	topic->record = *record;
	topic->tombstone_ms = from->conf.cleanup & CLEANUP_COMPACT ? from->conf.delete_retention_ms : -1;
	topic->leaders = task_alloc(t, (size_t)from->partitions, sizeof *topic->leaders);
	topic->statuses = (const partition_status **)task_alloc(t, (size_t)from->partitions, sizeof(void *));
	for (int32_t i = 0; image_part(t->process->image, from, i, &part); i++)
		topic->leaders[i] = part.leader;
}

/* ---- statuses ---- */

static void take_topic_status(struct task *t, const struct definition *definition,
			      const struct mirror_status_response_topic *status)
{
	struct image_topic found;

	if (!image_topic_by_id(t->process->image, &status->id, &found) ||
	    found.name.len <= definition->stored.topic_prefix.len)
		return;
	struct task_topic *topic = topics_find(t, definition_source_name(definition, found.name));

	if (!topic || !uuid_eq(&topic->id, &status->id))
		return;
	topic->is_read_only_somewhere = true;
	for (int32_t i = 0; i < status->partitions_n; i++) {
		const partition_status *p = &status->partitions[i];
		struct image_part part;

		/* Not from a deposed leader. */
		if (p->partition_index < topic->partitions &&
		    image_part(t->process->image, &found, p->partition_index, &part) &&
		    p->leader_epoch >= part.leader_epoch)
			topic->statuses[p->partition_index] = p;
	}
}

static void take_statuses(struct task *t, const struct definition *definition)
{
	for (int32_t i = 0; i < t->statuses_n; i++)
		for (int32_t k = 0; k < t->statuses[i]->mirrors_n; k++) {
			const struct mirror_status_response_mirror *m = &t->statuses[i]->mirrors[k];

			for (int32_t n = 0; n < m->topics_n && uuid_eq(&m->id, &definition->stored.id); n++)
				take_topic_status(t, definition, &m->topics[n]);
		}
}

void topics_take_statuses(struct task *t)
{
	take_statuses(t, t->definition);
}

void topics_load_of(struct task *t, const struct definition *definition)
{
	struct mirror_topic_record record;
	struct image_topic topic;

	smap_release(&t->by_source_name);
	smap_init(&t->by_source_name, rng_next(&t->process->env->rng));
	t->topics_n = 0;
	for (uint32_t i = 0; i < image_topics(t->process->image); i++) {
		image_topic_at(t->process->image, i, &topic);
		if (definition_owns(definition, &topic, &t->arena, &record))
			load_topic(t, definition, &topic, &record);
	}
	take_statuses(t, definition);
}

void topics_load(struct task *t)
{
	topics_load_of(t, t->definition);
}

static void on_status(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct mirror_status_response *status = result->response && result->code == KAFKA_NONE ?
		task_keep_response(t, &wire_mirror_status_response, result) : NULL;

	(void)ctx;
	if (status)
		t->statuses[t->statuses_n++] = status;
}

void topics_request_statuses(struct task *t)
{
	const struct image *image = t->process->image;
	struct mirror_status_request *request = task_alloc(t, 1, sizeof *request);
	struct image_broker broker;

	if (t->definition)
		request->mirror_id = t->definition->stored.id;
	request->with_producers = t->check.is_running;
	t->statuses = (const struct mirror_status_response **)task_alloc(t, image_brokers(image), sizeof(void *));
	t->statuses_n = 0;
	for (uint32_t i = 0; i < image_brokers(image); i++) {
		image_broker_at(image, i, &broker);
		/* One repetition, which looks up the broker's address again. */
		if (!broker.fenced)
			task_call_local(t, (struct task_request){
				.node = broker.id, .key = KAFKA_MIRROR_STATUS, .message = request,
				.timeout_ms = STATUS_TIMEOUT_MS, .retry_ms = 1, .on_result = on_status });
	}
}

/* ---- UpdateMirror ---- */

struct update_mirror_request *update_new(struct task *t, int32_t topics)
{
	struct update_mirror_request *update = task_alloc(t, 1, sizeof *update);

	*update = (struct update_mirror_request){
		.name = task_copy(t, str_of(t->definition->name)), .mirror_id = t->definition->stored.id,
		.version = t->definition->version, .definition = BYTES_NULL, .validate_only = t->is_trial,
		.topics = task_alloc(t, (size_t)topics, sizeof *update->topics) };
	return update;
}

struct update_mirror_request_topic *update_add_topic(struct update_mirror_request *update,
						     const struct task_topic *topic)
{
	update->topics[update->topics_n] = (struct update_mirror_request_topic){ .name = topic->name,
										 .topic_id = topic->id };
	return &update->topics[update->topics_n++];
}

struct update_call {
	int32_t topics_n;
	task_result_fn *on_result;
	void *ctx;
};

static void on_updated(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct update_mirror_response *response = result->response;
	const struct update_call *call = ctx;

	if (!response || (response->error_code == KAFKA_NONE && response->topics_n != call->topics_n))
		task_fail(t, KAFKA_REQUEST_TIMED_OUT,
			  "The broker's agent has not confirmed the change. It may have been made anyway.");
	else if (response->error_code != KAFKA_NONE)
		task_fail(t, response->error_code, "%s",
			  response->error_message.len > 0 ? task_copy(t, response->error_message).p : "");
	else if (call->on_result)
		call->on_result(t, call->ctx, result);
}

/* This broker's own agent responds once the image shows the change. */
void update_send(struct task *t, const struct update_mirror_request *update, task_result_fn *on_result, void *ctx)
{
	struct update_call *call = task_alloc(t, 1, sizeof *call);

	*call = (struct update_call){ .topics_n = update->topics_n, .on_result = on_result, .ctx = ctx };
	task_call_local(t, (struct task_request){
		.node = t->process->env->node_id, .key = KAFKA_UPDATE_MIRROR, .message = update,
		.timeout_ms = UPDATE_TIMEOUT_MS, .retry_ms = 1000, .on_result = on_updated, .ctx = call });
}

static void on_definition_stored(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct update_mirror_request *update = ctx;
	struct definition *stored = definition_open(update->name, update->version + 1, update->definition, NULL);

	(void)result;
	if (!stored)
		return;
	definition_free(t->definition);
	t->definition = stored;
}

struct update_mirror_request *update_new_definition(struct task *t, const struct mirror_definition *message)
{
	struct update_mirror_request *update = update_new(t, 0);
	char why[DEFINITION_ERROR_BYTES];
	struct definition *checked = definition_from(update->name, update->version, message, why);

	if (!checked) {
		task_fail(t, KAFKA_INVALID_REQUEST, "%s", why);
		return NULL;
	}
	size_t len = (size_t)checked->encoded.len;

	update->definition = (struct bytes){ memcpy(task_alloc(t, len, 1), checked->encoded.p, len), (int32_t)len };
	definition_free(checked);
	return update;
}

void update_send_definition(struct task *t, struct update_mirror_request *update)
{
	update_send(t, update, on_definition_stored, update);
}

void update_definition(struct task *t, const struct mirror_definition *message)
{
	struct update_mirror_request *update = update_new_definition(t, message);

	if (update && (update->version < 0 || !wire_equal(&wire_mirror_definition, message, &t->definition->stored)))
		update_send_definition(t, update);
}
