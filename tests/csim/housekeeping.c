/*
 * housekeeping.c - the housekeeping thread of a storage process. A task runs in one event and finishes in another, so
 * the loop acts before, between and after them. Now and then a task keeps the others waiting for long.
 */
#include "tests/csim/world.h"

#define TASK_US 200
#define SLOW_ONE_IN 400
#define SLOW_TASK_US (400 * MS)

static void push(struct work **queue, struct work *w)
{
	while (*queue)
		queue = &(*queue)->next;
	w->next = NULL;
	*queue = w;
}

static struct work *pop(struct work **queue)
{
	struct work *w = *queue;

	*queue = w->next;
	return w;
}

static void schedule(struct sim_event *e)
{
	if (!e->queued)
		sim_at(&world.sim, e, random_between(1, random_below(SLOW_ONE_IN) == 0 ? SLOW_TASK_US : TASK_US));
}

static void submit(struct work_port *port, struct work *w)
{
	struct housekeeping_thread *t = CONTAINER(port, struct housekeeping_thread, port);

	push(&t->waiting, w);
	schedule(&t->run);
}

static void run_task(void *arg)
{
	struct housekeeping_thread *t = arg;
	struct work *w = pop(&t->waiting);

	if (t->waiting)
		schedule(&t->run);
	w->run(w);
	push(&t->finished, w);
	schedule(&t->finish);
}

static void finish_tasks(void *arg)
{
	struct housekeeping_thread *t = arg;

	while (t->finished) {
		struct work *w = pop(&t->finished);

		w->done(w);
	}
}

static void on_run(struct sim_event *e)
{
	struct housekeeping_thread *t = CONTAINER(e, struct housekeeping_thread, run);

	if (!host_postpones(t->process->host, e))
		process_run(t->process, run_task, t);
}

static void on_finish(struct sim_event *e)
{
	struct housekeeping_thread *t = CONTAINER(e, struct housekeeping_thread, finish);

	if (!host_postpones(t->process->host, e))
		process_run(t->process, finish_tasks, t);
}

void housekeeping_thread_init(struct housekeeping_thread *t, struct process *p)
{
	*t = (struct housekeeping_thread){ .port.submit = submit, .process = p, .run.run = on_run,
					   .finish.run = on_finish };
}

void housekeeping_thread_end(struct housekeeping_thread *t)
{
	sim_cancel(&world.sim, &t->run);
	sim_cancel(&world.sim, &t->finish);
	t->waiting = t->finished = NULL;
}
