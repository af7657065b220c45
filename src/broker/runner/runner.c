/* runner.c - start, heartbeat, wakeup and drain of one role. See runner.h. */
#include "broker/runner/runner.h"

#include <stdatomic.h>

#include "base/conf.h"
#include "broker/runner/shared.h"
#include "broker/supervisor/super.h"
#include "ipc/problem_board.h"

#define TABLE_POLL_US 2000
#define BEATS_PER_HANG 8		/* heartbeats in the time after which the supervisor kills a process */

static const struct role_calls roles[] = {
	{ "agent", PROC_AGENT, PROC_AGENT, agent_start, agent_wake, agent_drain, agent_reload, agent_peer },
	{ "storage", PROC_STORAGE, PROC_STORAGE, storage_start, storage_wake, storage_drain, NULL, NULL },
	{ "groups", PROC_GROUPS, PROC_GROUPS, groups_start, groups_wake, groups_drain, NULL, groups_peer },
	{ "fetcher", PROC_FETCHER, PROC_FETCHER, fetcher_start, fetcher_wake, fetcher_drain, NULL, NULL },
	{ "fetcher", PROC_SECOND_FETCHER, PROC_SECOND_FETCHER + PROC_FETCHERS_MAX - 2, fetcher_start, fetcher_wake,
	  fetcher_drain, NULL, NULL },
	{ "tier", PROC_TIER, PROC_TIER, tier_start, tier_wake, tier_drain, tier_reload, tier_peer },
	{ "mirror", PROC_MIRROR, PROC_MIRROR, mirror_start, mirror_wake, mirror_drain, NULL, mirror_peer },
	{ "registry", PROC_REGISTRY, PROC_REGISTRY, registry_start, registry_wake, registry_drain, NULL,
	  registry_peer },
	{ "worker", 0, PROC_WORKERS_MAX - 1, worker_start, worker_wake, worker_drain, NULL, NULL },
};

const struct role_calls *runner_role(unsigned proc)
{
	for (size_t i = 0; i < sizeof roles / sizeof roles[0]; i++)
		if (proc >= roles[i].first && proc <= roles[i].last)
			return &roles[i];
	return NULL;
}

unsigned runner_index(unsigned proc)
{
	unsigned first = runner_role(proc)->first;

	return proc - first + (first == PROC_SECOND_FETCHER);
}

static void report_ready(struct role_env *env)
{
	env->log(env, LOG_INFO, "ready", NULL, NULL);
	atomic_store(&bell_life(env->bells, env->proc)->ready, ((struct runner *)env)->generation);
}

static void request_reset(struct role_env *env, const char *why)
{
	if (atomic_exchange(bell_word(env->bells, BELL_RESET), 1) != 0)
		return;
	env->log(env, LOG_ERROR, "the partition table cannot be trusted any more", why,
		 "All processes are restarted and it is rebuilt from the logs. If nothing else was logged, check "
		 "this machine's memory.");
}

static void start_role(struct runner *r)
{
	int err = r->calls->start(&r->env);

	if (err < 0) {
		bool unfit = err == E_FOREIGN || err == E_VERSION;

		r->env.log(&r->env, LOG_ERROR, "the process cannot start", err_text(err), NULL);
		r->env.loop->calls->stop(r->env.loop, unfit ? SUPER_UNFIT : SUPER_FAILED);
		return;
	}
	r->started = true;
	r->on_started(r);
}

static void poll_table(struct loop_timer *t)
{
	struct runner *r = t->user;
	int err = E_AGAIN;

	bell_beat(r->env.bells, r->env.clock->mono_us(r->env.clock) / 1000);
	if (atomic_load(bell_word(r->env.bells, BELL_TABLE_GEN)) != 0)
		err = shared_follow_table(r);
	if (err == E_DAMAGED || err == E_VERSION || err == E_FOREIGN || err == E_RANGE)
		request_reset(&r->env, err_text(err));
	if (err == OK)
		start_role(r);
	else
		r->env.loop->calls->timer_set(r->env.loop, t, TABLE_POLL_US);
}

/* An idle role still shows that its loop runs. */
static void send_heartbeat(struct loop_timer *t)
{
	struct runner *r = t->user;

	bell_beat(r->env.bells, r->env.clock->mono_us(r->env.clock) / 1000);
	r->env.loop->calls->timer_set(r->env.loop, t, r->beat_us);
}

void runner_start(struct runner *r)
{
	struct role_env *env = &r->env;

	env->idx = (int)runner_index(env->proc);
	env->ready = report_ready;
	env->reset = request_reset;
	shared_init(r);
	problem_board_clear(bell_problems(env->bells, env->proc));
	r->generation = atomic_load(&bell_life(env->bells, env->proc)->generation);
	r->beat_us = (uint64_t)conf_int(env->conf, "process.hang.timeout.ms") * 1000 / BEATS_PER_HANG;
	r->beat = (struct loop_timer){ .fire = send_heartbeat, .user = r };
	send_heartbeat(&r->beat);
	if (env->proc == PROC_AGENT) {
		start_role(r);
		return;
	}
	r->poll = (struct loop_timer){ .fire = poll_table, .user = r };
	env->loop->calls->timer_set(env->loop, &r->poll, 0);
}

void runner_wake(struct runner *r)
{
	bool all = false;

	/* A mark that arrives after the role's own loop has ended stays set, and the next turn delivers it. */
	if (r->started) {
		r->calls->wake(&r->env);
		return;
	}
	/* A role checks all of its state when it starts. Until then, marks would only keep the loop from sleeping. */
	while (bell_take(r->env.bells, &all) != UINT32_MAX)
		continue;
}

void runner_drain(struct runner *r)
{
	if (r->started)
		r->calls->drain(&r->env);
	else
		r->env.loop->calls->stop(r->env.loop, 0);
}
