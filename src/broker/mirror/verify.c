/* verify.c - VerifyMirror: compares partitions in order of name for a while, and says where to go on. See request.h. */
#include "broker/mirror/compare.h"
#include "broker/mirror/request.h"
#include "wire/kafka_error.h"

#define WORK_US 1500000
#define PARTITIONS_MAX 1000		/* of one response */

struct verification {
	struct comparison comparison;
	enum { AT_START, HAS_BOUNDS, HAS_BATCHES } phase;
	int32_t topic, index;		/* in the task's table, whose local topics are in order of name */
	uint64_t deadline_us;
	struct verify_mirror_response response;
};

static bool is_verified(const struct task_topic *topic)
{
	return topic->is_chosen && !uuid_is_zero(&topic->id);
}

static void choose_topics(struct task *t)
{
	const struct verify_mirror_request *r = request_message(t);

	topics_choose(t, r->topics, r->topics_n);
}

static void find_first_partition(struct task *t)
{
	const struct verify_mirror_request *r = request_message(t);
	struct verification *v = task_alloc(t, 1, sizeof *v);

	t->comparisons.verification = v;
	v->deadline_us = mirror_now_us(t->process) + WORK_US;
	wire_init(&wire_verify_mirror_response, &v->response);
	v->response.partitions = task_alloc(t, PARTITIONS_MAX, sizeof *v->response.partitions);
	for (int32_t i = 0; i < t->topics_n; i++) {
		v->response.partitions_total += is_verified(t->topics[i]) ? t->topics[i]->partitions : 0;
		if (is_verified(t->topics[i]) && str_cmp(t->topics[i]->name, r->topic) < 0)
			v->topic = i + 1;
		if (str_eq(t->topics[i]->name, r->topic) && r->partition > 0)
			v->index = r->partition;
	}
}

static void add_result(struct verification *v)
{
	const struct comparison *c = &v->comparison;
	int64_t copied_end = c->end < compare_common_end(c) ? c->end : c->logs[SIDE_HERE].end;
	bool is_equal = c->error.len < 0 && c->difference.len < 0;

	v->response.partitions[v->response.partitions_n++] = (struct verify_mirror_response_partition){
		.topic = c->topic->name, .partition_index = c->index, .equal = c->equal, .compacted = c->compacted,
		.state = str_of(!compare_is_over(c) ? "unfinished" : is_equal ? "equal" :
				c->error.len >= 0 ? "failed" : "different"),
		.reason = c->error.len >= 0 ? c->error : c->difference,
		.not_copied = is_equal && c->logs[SIDE_SOURCE].end > copied_end ?
			      c->logs[SIDE_SOURCE].end - copied_end : 0 };
}

static void set_range(struct task *t, struct verification *v)
{
	const struct verify_mirror_request *r = request_message(t);
	struct comparison *c = &v->comparison;
	bool resumes = str_eq(c->topic->name, r->topic) && c->index == r->partition && r->offset >= 0;
	int64_t start = compare_common_start(c), end = compare_common_end(c);

	/* A copy that begins at the source's end has a gap before that, until its log start has been raised. */
	if (c->index < c->topic->record.start_offsets_n && start < c->topic->record.start_offsets[c->index])
		start = c->topic->record.start_offsets[c->index];
	compare_seek(c, resumes && r->offset > start ? r->offset : start, resumes && r->end < end ? r->end : end);
	c->ends_at_own_batch = c->topic->state == MIRROR_TOPIC_PROMOTED && c->topic->record.promoted_epoch > 0;
	c->own_epoch = c->topic->record.promoted_epoch;
}

/* False: the response is complete. */
static bool begin_partition(struct task *t, struct verification *v)
{
	while (v->topic < t->topics_n && (!is_verified(t->topics[v->topic]) ||
					  v->index >= t->topics[v->topic]->partitions)) {
		v->topic++;
		v->index = 0;
	}
	if (v->topic == t->topics_n)
		return false;
	const struct task_topic *topic = t->topics[v->topic];

	if (v->response.partitions_n == PARTITIONS_MAX ||
	    (v->response.partitions_n > 0 && mirror_now_us(t->process) > v->deadline_us)) {
		v->response.next_topic = topic->name;
		v->response.next_partition = v->index;
		v->response.next_offset = v->response.next_end = -1;
		return false;
	}
	if (v->index < topic->source_partitions_n) {
		compare_begin(t, &v->comparison, topic, v->index);
		v->phase = HAS_BOUNDS;
		return true;
	}
	v->comparison = (struct comparison){ .topic = topic, .index = v->index++,
					     .error = STR("The partition does not exist at the source.") };
	add_result(v);
	return true;
}

static void verify_partitions(struct task *t)
{
	struct verification *v = t->comparisons.verification;
	struct comparison *c = &v->comparison;

	if (v->phase == AT_START) {
		t->repeats = begin_partition(t, v);
		return;
	}
	if (v->phase == HAS_BOUNDS)
		set_range(t, v);
	else if (!compare_is_over(c))
		compare_advance(t, c);
	t->repeats = true;
	if (compare_is_over(c)) {
		add_result(v);
		v->phase = AT_START;
		v->index++;
	} else if (v->phase == HAS_BATCHES && c->idle_rounds == 0 && mirror_now_us(t->process) > v->deadline_us) {
		add_result(v);
		v->response.next_topic = c->topic->name;
		v->response.next_partition = c->index;
		v->response.next_offset = c->offset;
		v->response.next_end = c->end;
		t->repeats = false;
	} else {
		v->phase = HAS_BATCHES;
		compare_fetch(t, c);
	}
}

static void respond(struct task *t)
{
	if (t->error == KAFKA_NONE)
		request_respond(t->owner, &t->comparisons.verification->response);
	else
		request_refuse(t->owner, t->error, "%s", t->message);
}

void verify_serve(struct request *q)
{
	static task_step *const steps[] = {
		topics_load, choose_topics, task_open_source, survey_read_metadata, find_first_partition,
		verify_partitions, NULL,
	};

	request_run_on_mirror(q, ((const struct verify_mirror_request *)q->message)->name, steps, respond);
}
