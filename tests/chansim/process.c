/* process.c - channel processes as threads that take turns, and the fates of their requests. See world.h. */
#include <stdio.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "world.h"

#define TICK_MS 250
#define TIMEOUT_MS 10000

static struct process *find_next(void)
{
	struct process *next = NULL;

	for (struct process *p = world.processes; p < world.processes + world.processes_n; p++) {
		if (!p->runs)
			continue;
		if (p->is_killed)
			return p;
		p->wake_ms = max(p->wake_ms, p->paused_until_ms);
		if (!next || p->wake_ms < next->wake_ms)
			next = p;
	}
	return next;
}

/* Runs the world up to the next process's time. Returns that process, or NULL when the run is over. */
static struct process *advance_time(void)
{
	for (;;) {
		struct process *next = find_next();

		if (next && next->is_killed)
			return next;
		if (next && next->wake_ms < world.tick_ms) {
			world.now_ms = max(world.now_ms, next->wake_ms);
			return next;
		}
		if (world.is_over)
			return NULL;
		world.now_ms = world.tick_ms;
		world.tick_ms += TICK_MS;
		world_tick();
	}
}

static void pass_turn(struct process *next)
{
	sem_post(next ? &next->turn : &world.main_turn);
}

void process_wait(struct process *p, int64_t ms)
{
	if (p->is_killed)
		return;
	p->wake_ms = world.now_ms + ms;
	struct process *next = advance_time();

	if (next == p)
		return;
	pass_turn(next);
	sem_wait(&p->turn);
}

enum fate request_begin(struct process *p, enum service service, char *why)
{
	bool was_killed = p->is_killed;

	(void)snprintf(why, CHANNEL_WHY_BYTES, "a simulated failure");
	/* A pause just between a decision and its request is where a lease would fail. */
	if (!is_calm() && one_in(1500))
		p->paused_until_ms = world.now_ms + 1000 + draw(90000);
	process_wait(p, 1 + draw(one_in(20) ? 400 : 10));
	if (was_killed || world.now_ms < world.down_until_ms[service])
		return FATE_REFUSED;
	if (!is_calm() && one_in(400))
		p->is_killed = true;
	if (p->is_killed)
		return (enum fate)(FATE_REFUSED + draw(3));
	if (is_calm() || draw(100) >= world.failure_percent)
		return FATE_SERVED;
	return (enum fate)(FATE_REFUSED + draw(3));
}

int request_end(struct process *p, enum fate fate, int err)
{
	process_wait(p, fate != FATE_SERVED && one_in(8) ? TIMEOUT_MS : 1 + draw(10));
	return fate == FATE_SERVED && !p->is_killed ? err : E_IO;
}

/* ---- the host ---- */

static void sleep_ms(struct channel_host *host, uint32_t ms)
{
	process_wait(process_of(host, host), ms);
}

/* A killed process unwinds as a stopping one does, but none of its requests has an effect. */
static bool is_stopping(struct channel_host *host)
{
	return process_of(host, host)->is_stopping || process_of(host, host)->is_killed;
}

static void draw_bytes(struct channel_host *host, void *ret, size_t bytes)
{
	(void)host;
	for (size_t i = 0; i < bytes; i++)
		((uint8_t *)ret)[i] = (uint8_t)draw(256);
}

static void write_log(struct channel_host *host, const char *message, const char *detail, const char *hint)
{
	(void)hint;
	if (!process_of(host, host)->is_killed)
		trace("process %td: %s: %s", process_of(host, host) - world.processes, message, detail ? detail : "");
}

static void keep_status(struct channel_host *host, json_t *status)
{
	struct process *p = process_of(host, host);

	if (!status)
		fail("REPORTS", "the status is no JSON");
	json_decref(p->status);
	p->status = status;
}

static uint64_t read_monotonic(struct clock *clock)
{
	(void)clock;
	return (uint64_t)world.now_ms * 1000;
}

static int64_t read_wall(struct clock *clock)
{
	return START_WALL_MS + world.now_ms + process_of(clock, clock)->clock_error_ms;
}

static void *run_process(void *ctx)
{
	struct process *p = ctx;

	sem_wait(&p->turn);
	arena_init(&p->arena, 4096, SIZE_MAX / 2);
	buf_init(&p->rows, 1 << 20);
	channel_run(&p->settings,
		    &(struct channel_ports){ &p->host, &p->clock, &p->source, &p->buckets, &p->catalog,
					     .decoder = &p->decoder, .other_groups = &p->connector,
					     .control_topic = &p->connector });
	trace("process %td %s", p - world.processes, p->is_killed ? "is killed" : "has stopped");
	arena_release(&p->arena);
	buf_release(&p->rows);
	json_decref(p->columns.fields);
	json_decref(p->status);
	p->columns.fields = p->status = NULL;
	p->runs = false;
	p->restart_ms = world.now_ms + draw(!is_calm() && one_in(4) ? 40000 : 1000);
	pass_turn(NULL);
	return NULL;
}

void process_start(struct process *p)
{
	must(!p->runs && !p->has_thread);
	*p = (struct process){
		.host = { sleep_ms, is_stopping, draw_bytes, write_log, keep_status },
		.clock = { read_monotonic, read_wall },
		.source = { &topic_calls },
		.connector = { &connector_calls },
		.buckets = { &bucket_calls },
		.catalog = { &catalog_calls },
		.decoder = { &decoder_calls },
		.settings = world.settings,
		.runs = true,
		.has_thread = true,
		.wake_ms = world.now_ms,
	};
	if (world.settings.resume_token) {
		(void)snprintf(p->resume_token, sizeof p->resume_token, "%s", world.settings.resume_token);
		p->settings.resume_token = p->resume_token;
	}
	if (world.has_two_names && p != world.processes)
		p->settings.name = "renamed";
	if (!is_calm() && one_in(6))
		p->clock_error_ms = ((int64_t)draw(2000) - 1000) * 3600 * 1000;
	world.had_wrong_clock |= p->clock_error_ms != 0;
	trace("process %td starts, with a clock that is wrong by %lld ms", p - world.processes,
	      (long long)p->clock_error_ms);
	sem_init(&p->turn, 0, 0);
	must(pthread_create(&p->thread, NULL, run_process, p) == 0);
}

void processes_run(void)
{
	sem_init(&world.main_turn, 0, 0);
	for (struct process *next; (next = advance_time());) {
		pass_turn(next);
		sem_wait(&world.main_turn);
		for (struct process *p = world.processes; p < world.processes + world.processes_n; p++) {
			if (p->has_thread && !p->runs) {
				pthread_join(p->thread, NULL);
				p->has_thread = false;
			}
		}
	}
}
