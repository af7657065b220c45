/* task.c - runs the steps of a task, and makes their calls. See task.h. */
#include "broker/mirror/task.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "broker/inter_broker.h"
#include "group/mirrored_offset.h"
#include "wire/kafka_error.h"

#define LOCAL_RESPONSE_BYTES_MAX (100U << 20)
#define ARENA_CHUNK (16U << 10)
#define WARNINGS_MAX 20

struct task_call {
	struct task *task;
	struct kafka_route route;
	task_result_fn *on_result;
	void *ctx;
};

/* ---- memory and messages ---- */

/* Whoever takes a count from the source limits it. */
void *task_alloc(struct task *t, size_t n, size_t size)
{
	void *p = arena_array(&t->arena, n > 0 ? n : 1, size);

	must(p != NULL);
	return p;
}

struct str task_copy(struct task *t, struct str text)
{
	if (text.len <= 0)
		return text.len < 0 ? STR_NULL : STR("");
	return (struct str){ memcpy(task_alloc(t, (size_t)text.len + 1, 1), text.p, (size_t)text.len), text.len };
}

const void *task_keep_response(struct task *t, const struct wire_type *type, const struct kafka_result *result)
{
	void *kept = task_alloc(t, 1, type->size);
	struct buf b;

	buf_init(&b, INT32_MAX);
	int err = wire_encode(type, result->version, result->response, &b);

	if (err == OK)
		err = wire_decode(type, result->version, memcpy(task_alloc(t, b.len, 1), b.p, b.len), b.len, &t->arena,
				  kept);
	buf_release(&b);
	return err == OK ? kept : NULL;
}

struct str task_text(struct task *t, const char *format, ...)
{
	char text[MIRROR_TEXT_BYTES];
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(text, sizeof text, format, arguments);
	va_end(arguments);
	return task_copy(t, str_of(text));
}

void task_fail(struct task *t, int16_t error, const char *format, ...)
{
	va_list arguments;

	if (t->error != KAFKA_NONE)
		return;
	t->error = error;
	va_start(arguments, format);
	(void)vsnprintf(t->message, sizeof t->message, format, arguments);
	va_end(arguments);
}

void task_fail_at_source(struct task *t, const struct kafka_result *result, const char *request)
{
	if (t->error == KAFKA_NONE)
		t->error = source_explain(result, request, t->message, sizeof t->message);
}

void task_note_error(struct task *t, const struct kafka_result *result, const char *request)
{
	if (!t->message[0])
		(void)source_explain(result, request, t->message, sizeof t->message);
}

void task_warn(struct task *t, struct str warning)
{
	if (!t->warnings)
		t->warnings = task_alloc(t, WARNINGS_MAX, sizeof *t->warnings);
	for (int32_t i = 0; i < t->warnings_n; i++)
		if (str_eq(t->warnings[i], warning))
			return;
	if (t->warnings_n < WARNINGS_MAX)
		t->warnings[t->warnings_n++] = warning;
}

/* ---- calls ---- */

static void schedule(struct task *t)
{
	t->process->env->loop->calls->timer_set(t->process->env->loop, &t->timer, 0);
}

static void on_call_done(void *ctx, const struct kafka_result *result)
{
	struct task_call *call = ctx;
	struct task *t = call->task;

	if (t->error == KAFKA_NONE)
		call->on_result(t, call->ctx, result);
	if (--t->calls == 0)
		schedule(t);
}

static void start_call(struct task *t, struct kafka_cluster *cluster, const struct task_request *request)
{
	struct task_call *call = task_alloc(t, 1, sizeof *call);

	*call = (struct task_call){
		.task = t, .on_result = request->on_result, .ctx = request->ctx,
		.route = { .kind = request->node < 0 ? KAFKA_ROUTE_ANY : KAFKA_ROUTE_BROKER, .node = request->node } };
	t->calls++;
	kafka_cluster_call(cluster, &(struct kafka_call){
		.route = request->route ? request->route : &call->route,
		.request = { request->key, request->version, request->message,
			     request->timeout_ms ? request->timeout_ms : TASK_TIMEOUT_MS, .storage = NULL },
		.version_min = request->version_min, .retry_ms = request->retry_ms, .on_done = on_call_done,
		.ctx = call });
}

void task_call_source(struct task *t, struct task_request request)
{
	start_call(t, source_cluster(t->source), &request);
}

static void connect_locally(struct task *t)
{
	struct role_env *env = t->process->env;
	struct kafka_client *self = inter_broker_client(env, t->process->image, env->node_id, MIRROR_CLIENT_ID, 0);
	struct kafka_client_options options = inter_broker_options(env, MIRROR_CLIENT_ID, LOCAL_RESPONSE_BYTES_MAX);
	struct str invalid;

	if (self && kafka_bootstrap_check(str_of(kafka_client_address(self)), &invalid))
		t->local = kafka_cluster_new(&options, str_of(kafka_client_address(self)));
	kafka_client_free(self);
}

void task_call_local(struct task *t, struct task_request request)
{
	if (!t->local)
		connect_locally(t);
	if (t->local)
		start_call(t, t->local, &request);
	else
		task_fail(t, KAFKA_REQUEST_TIMED_OUT, "This broker is not registered with its cluster at the moment.");
}

static void on_pause_over(struct loop_timer *timer)
{
	struct task *t = timer->user;

	if (--t->calls == 0)
		schedule(t);
}

void task_pause(struct task *t, uint64_t us)
{
	t->calls++;
	t->pause = (struct loop_timer){ .fire = on_pause_over, .user = t };
	t->process->env->loop->calls->timer_set(t->process->env->loop, &t->pause, us);
}

void task_open_source(struct task *t)
{
	char why[DEFINITION_ERROR_BYTES];

	if (!t->source)
		t->source = source_open(t->process->env, &t->definition->stored, why);
	if (!t->source)
		task_fail(t, KAFKA_INVALID_CONFIG, "%s", why);
}

/* ---- runs ---- */

void task_include(struct task *t, task_step *const *steps)
{
	must(!t->resume);
	t->included = steps;
}

static void advance(struct task *t)
{
	t->step++;
	t->cursor = 0;
	if (t->included) {
		t->resume = t->step;
		t->step = t->included;
		t->included = NULL;
	} else if (!*t->step && t->resume) {
		t->step = t->resume;
		t->resume = NULL;
	}
}

static void on_timer(struct loop_timer *timer)
{
	struct task *t = timer->user;

	while (t->calls == 0 && t->error == KAFKA_NONE && *t->step) {
		t->repeats = false;
		(*t->step)(t);
		mirror_beat(t->process);
		if (!t->repeats)
			advance(t);
	}
	if (t->calls > 0)
		return;
	t->step = NULL;
	t->on_done(t);
}

static void forget_run(struct task *t)
{
	smap_release(&t->by_source_name);
	smap_release(&t->survey.suspects);
	arena_release(&t->arena);
	buf_release(&t->comparisons.fetched[0]);
	buf_release(&t->comparisons.fetched[1]);
}

void task_run(struct task *t, task_step *const *steps)
{
	must(!t->step);
	forget_run(t);
	*t = (struct task){ .process = t->process, .definition = t->definition, .source = t->source, .local = t->local,
			    .on_done = t->on_done, .owner = t->owner, .groups = t->groups, .is_trial = t->is_trial,
			    .step = steps, .timer = t->timer };
	t->survey.absent_broker = -1;
	arena_init(&t->arena, ARENA_CHUNK, SIZE_MAX);
	smap_init(&t->by_source_name, rng_next(&t->process->env->rng));
	schedule(t);
}

struct task *task_new(struct mirror_process *p, struct definition *definition, void (*on_done)(struct task *t),
		      void *owner)
{
	struct task *t = mem_alloc(sizeof *t);

	*t = (struct task){ .process = p, .definition = definition, .on_done = on_done, .owner = owner,
			    .timer = { .fire = on_timer, .user = t } };
	smap_init(&t->groups, rng_next(&p->env->rng));
	return t;
}

void task_free(struct task *t)
{
	if (!t)
		return;
	t->process->env->loop->calls->timer_stop(t->process->env->loop, &t->timer);
	t->process->env->loop->calls->timer_stop(t->process->env->loop, &t->pause);
	source_free(t->source);
	kafka_cluster_free(t->local);
	forget_run(t);
	offsets_release_groups(t);
	definition_free(t->definition);
	mem_free(t);
}
