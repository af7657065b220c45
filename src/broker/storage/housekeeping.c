/* housekeeping.c - see housekeeping.h. */
#include "broker/storage/housekeeping.h"

#include "base/assert.h"
#include "broker/storage/storage.h"

static void beat(void *ctx)
{
	const struct housekeeper *h = ctx;

	bell_beat(h->bells, h->clock->mono_us(h->clock) / 1000);
}

void housekeeping_beat(struct storage *st)
{
	if (st->tasks_pending == 0)
		bell_beat(st->env->bells, st->env->clock->mono_us(st->env->clock) / 1000);
}

void housekeeping_wake(const struct housekeeper *h, uint32_t slot, uint64_t mask)
{
	bell_mark_mask(h->bells, mask, slot);
	bell_flush(h->bells);
}

static void on_wake(void *ctx, uint32_t slot, uint64_t mask)
{
	housekeeping_wake(ctx, slot, mask);
}

void housekeeping_init(struct storage *st)
{
	struct role_env *env = st->env;
	struct housekeeper *h = &st->housekeeper;

	*h = (struct housekeeper){ .table = part_table_attach_thread(env->table),
				   .bells = bell_attach_thread(env->bells),
				   .disk = env->disk,
				   .clock = env->clock,
				   .log_dir = env->log_dir,
				   .run_dir = env->run_dir };
	part_on_wake(h->table, on_wake, h);
	part_on_progress(h->table, beat, h);
}

static void run_task(struct work *work)
{
	struct task *task = (struct task *)work;
	struct housekeeper *h = &task->st->housekeeper;

	beat(h);
	task->run(task, h);
	part_files_trim(h->table);
}

static void finish_task(struct work *work)
{
	struct task *task = (struct task *)work;

	task->is_pending = false;
	task->st->tasks_pending--;
	task->done(task, task->st);
}

void housekeeping_submit(struct storage *st, struct task *task, task_run_fn *run, task_done_fn *done)
{
	must(!task->is_pending);
	*task = (struct task){ .work = { .run = run_task, .done = finish_task }, .st = st, .run = run, .done = done,
			       .is_pending = true };
	st->tasks_pending++;
	if (st->is_serving) {
		st->env->housekeeping->submit(st->env->housekeeping, &task->work);
		return;
	}
	must(st->tasks_pending == 1);
	run_task(&task->work);
	finish_task(&task->work);
}
