/*
 * operations.c - see restores.h.
 *
 * An operation's node names its runner. That stays the runner for as long as its broker is registered, since the
 * supervisor replaces a tier process that dies or hangs. Every write of the node is conditional, so whoever else writes
 * it, to cancel, to resume or to take over, ends the attempt that is under way (BACKUP-14).
 */
#include <stdio.h>

#include "broker/tier/restore/restores.h"
#include "broker/tier/restore/task.h"

#define WRITE_WAIT_MS 1000
#define PAUSE_MS_MIN 500
#define TRANSIENT_PAUSE_MS_MAX 5000
#define PAUSE_MS_MAX 60000

struct restore_runner {
	struct restore_task task;	/* first member */
	struct restore_runner *next;
	struct backup_attempt attempt;
	uint8_t *message;		/* of the node, into which the operation points */
	bool is_writing;
	char progress[400];
};

static void on_written(void *ctx, int err, int64_t zxid, const struct q_op_result *v, uint32_t n)
{
	struct restore_runner *runner = ctx;

	(void)zxid, (void)v, (void)n;
	runner->is_writing = false;
	if (err == OK)
		runner->task.operation_version++;
	else
		runner->task.is_stopped = true;	/* if it was written after all, the next attempt finds that */
	restore_task_wake(&runner->task);
}

static bool save_operation(void *ctx, const struct restore_operation *op)
{
	struct restore_runner *runner = ctx;
	struct restore_task *task = &runner->task;
	char path[META_PATH_MAX];
	struct buf value;

	if (!tier_catalog_is_ready(task->t))
		task->is_stopped = true;
	if (task->is_stopped)
		return false;
	meta_put_backup(&value, &wire_restore_operation, op);
	runner->is_writing = true;
	q_multi(task->t->q,
		&(struct q_op){ Q_SET, 0, meta_operation_path(op->name, path), bytes_of_buf(&value),
				task->operation_version },
		1, on_written, runner);
	buf_release(&value);
	while (runner->is_writing)
		restore_task_wait(task, WRITE_WAIT_MS);
	return !task->is_stopped;
}

static void save_progress(struct restore_task *task, const char *line)
{
	struct restore_runner *runner = (struct restore_runner *)task;
	struct restore_operation *op = &runner->attempt.op;

	if (str_is(op->progress, line))
		return;
	(void)snprintf(runner->progress, sizeof runner->progress, "%s", line);
	op->progress = str_of(runner->progress);
	(void)save_operation(runner, op);
}

static void log_outcome(const struct restore_runner *runner)
{
	const struct restore_operation *op = &runner->attempt.op;
	struct role_env *env = runner->task.t->env;
	struct str name = op->name.len > 0 ? op->name : STR("the cluster");
	char detail[META_NAME_MAX + sizeof runner->attempt.error + 10];

	(void)snprintf(detail, sizeof detail, "%.*s%s%s", name.len, name.p, op->error.len > 0 ? ": " : "",
		       runner->attempt.error);
	if (op->stage == STAGE_DONE)
		env->log(env, LOG_INFO, "a restore is finished", detail, NULL);
	else
		env->log(env, LOG_WARN, restore_is_running(op) ? "retrying a restore" : "a restore has failed",
			 detail, "`moldau backup restores` lists the restores.");
}

/* Each attempt reads the plan again, which costs requests to the store. */
static void pause_after_failure(struct restore_task *task, const struct restore_operation *op)
{
	int64_t most_ms = op->is_transient ? TRANSIENT_PAUSE_MS_MAX : PAUSE_MS_MAX, pause_ms = PAUSE_MS_MIN;

	for (int32_t i = 0; i < op->failures && pause_ms < most_ms; i++)
		pause_ms *= 2;
	if (!op->is_transient && pause_ms < TRANSIENT_PAUSE_MS_MAX)
		pause_ms = TRANSIENT_PAUSE_MS_MAX;	/* so that those who watch see the error */
	uint64_t end_us = tier_now_us(task->t) + (uint64_t)pause_ms * 1000;

	while (!task->is_stopped && tier_now_us(task->t) < end_us)
		restore_task_wait(task, PAUSE_MS_MIN);
}

static void run_attempt(struct restore_task *task)
{
	struct restore_runner *runner = (struct restore_runner *)task;
	struct restore_operation *op = &runner->attempt.op;

	op->progress = op->error = op->hint = STR("");
	op->is_closing = false;		/* the runner before this one has died in the exchange */
	if (!save_operation(runner, op))
		return;
	backup_attempt_operation(&runner->attempt);
	if (task->is_stopped)
		return;
	log_outcome(runner);
	if (!restore_is_running(op))
		return;
	pause_after_failure(task, op);
	op->runner = -1;		/* the fault may be this broker's */
	(void)save_operation(runner, op);
}

static void free_runner(struct restore_task *task)
{
	struct restore_runner *runner = (struct restore_runner *)task, **link = &task->t->runners;

	while (*link != runner)
		link = &(*link)->next;
	*link = runner->next;
	backup_attempt_release(&runner->attempt);
	mem_free(runner->message);
	mem_free(runner);
}

static void start_runner(struct tier *t, const struct meta_operation *node, const struct meta_broker *self)
{
	struct restore_runner *runner = mem_alloc(sizeof *runner);
	size_t len = (size_t)node->message.len;

	runner->task = (struct restore_task){
		.t = t,
		.run = run_attempt,
		.on_end = free_runner,
		.on_progress = save_progress,
		.host = { .save = save_operation },
		.operation_id = node->op.id,
		.operation_version = node->version,
	};
	runner->message = memcpy(mem_alloc(len), node->message.p, len);
	(void)restore_decode_operation((struct bytes){ runner->message, node->message.len }, &runner->attempt.op);
	runner->attempt.host = &runner->task.host;
	runner->attempt.op.runner = self->id;
	runner->attempt.op.runner_epoch = self->epoch;
	runner->next = t->runners;
	t->runners = runner;
	restore_task_start(&runner->task);
}

/* A broker that has registered again has lost the operation that it ran. */
static bool may_run(const struct tier *t, const struct restore_operation *op)
{
	const struct meta_broker *runner = op->runner >= 0 ? meta_broker(t->catalog, op->runner) : NULL;

	if (!runner || runner->id == t->env->node_id)
		return true;
	return !meta_broker_alive(runner) || runner->epoch != op->runner_epoch;
}

static bool has_runner(const struct tier *t, const struct uuid *id)
{
	for (const struct restore_runner *runner = t->runners; runner; runner = runner->next)
		if (uuid_eq(&runner->task.operation_id, id))
			return true;
	return false;
}

void restores_schedule(struct tier *t)
{
	const struct meta_broker *self = meta_broker(t->catalog, t->env->node_id);
	const struct meta_operation *node;

	for (struct restore_runner *runner = t->runners; runner; runner = runner->next) {
		node = meta_operation_by_id(t->catalog, &runner->task.operation_id);
		if (!node || node->version > runner->task.operation_version + runner->is_writing)
			restore_task_stop(&runner->task);
	}
	if (!self || !meta_broker_alive(self))
		return;
	for (uint32_t i = 0; (node = meta_operation_at(t->catalog, i)) != NULL; i++)
		if (restore_is_running(&node->op) && may_run(t, &node->op) && !has_runner(t, &node->op.id))
			start_runner(t, node, self);
}
