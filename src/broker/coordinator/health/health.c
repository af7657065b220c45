/* health.c - see health.h. */
#include "broker/coordinator/health/health.h"

#include "base/conf.h"
#include "base/minmax.h"
#include "broker/coordinator/health/inquiry.h"
#include "broker/problems.h"
#include "broker/tallies.h"
#include "group/health/findings.h"
#include "group/health/rebalances.h"
#include "group/health/wording.h"
#include "meta/level.h"

#define PASS_STEP_WORK 5000		/* groups and offsets; then requests have their turn */
#define HURRIED_ROUNDS 5		/* after a load with findings: so many bring all that they rest on */
#define HURRIED_ROUND_MS 500
#define REPORT_INTERVAL_MS 1000
#define REPORT_HOLD_MS 5000
#define REPORTED_OF_CODE_MAX (PROBLEMS_NAMED_MAX + 1)	/* the last one makes the board say that there are more */
#define LOG_LINES_PER_SECOND 200
#define LOG_DETAIL_BYTES 1024

_Static_assert(COUNT_REBALANCE_WRITE_FAILED - COUNT_REBALANCE_JOINED + 1 == REBALANCE_CAUSES, "a counter a cause");

enum round_step { STEP_IDLE, STEP_ENDS, STEP_PASS, STEP_PROBES };

struct reported_groups {		/* those whose problems are repeated between two passes */
	struct str ids[GROUP_FINDINGS * REPORTED_OF_CODE_MAX];	/* owned */
	int32_t n;
	uint8_t of_code[PROBLEMS_N];
};

struct group_health {
	struct gproc *p;
	struct lag_watch watch;
	struct inquiry inquiry;
	enum round_step step;
	int64_t round_due_ms, report_due_ms;
	int32_t hurried_rounds;		/* that are left */
	int32_t next_shard;		/* of the pass */
	struct reported_groups reported, found;	/* by the last pass, and by the one that runs */
	int64_t log_second;
	uint32_t log_lines, unlogged;
};

static int64_t now_ms(const struct gproc *p)
{
	return (int64_t)(p->env->clock->mono_us(p->env->clock) / 1000);
}

struct lag_watch *group_health_watch(struct gproc *p)
{
	p->health->watch.now_ms = now_ms(p);
	p->health->watch.wall_ms = cluster_now_ms(p->env);
	return &p->health->watch;
}

/* ---- rebalances ---- */

static struct gproc *process_of(struct group_port *port)
{
	return (struct gproc *)(void *)((char *)port - offsetof(struct gproc, port));
}

static void begin_log_second(struct group_health *h)
{
	char detail[LOG_DETAIL_BYTES];
	struct text out = text_open(detail, sizeof detail);

	if (h->log_second == now_ms(h->p) / 1000)
		return;
	wording_count(&out, h->unlogged, "line");
	if (h->unlogged > 0)
		h->p->env->log(h->p->env, LOG_INFO, "too many groups are rebalancing to log each rebalance", detail,
			       "`moldau groups describe` shows the rebalances of a group.");
	h->log_second = now_ms(h->p) / 1000;
	h->log_lines = h->unlogged = 0;
}

static void log_rebalance(struct group_health *h, const char *message, const char *detail)
{
	begin_log_second(h);
	if (h->log_lines++ < LOG_LINES_PER_SECOND)
		h->p->env->log(h->p->env, LOG_INFO, message, detail, NULL);
	else
		h->unlogged++;
}

static void on_rebalance(struct group_port *port, struct str group, const struct rebalance *entry)
{
	struct gproc *p = process_of(port);
	_Atomic uint64_t *counters = bell_counters(p->env->bells, p->env->proc);
	char detail[LOG_DETAIL_BYTES];
	struct text out = text_open(detail, sizeof detail);

	tally_add(counters, COUNT_REBALANCES, entry->is_first);
	tally_add(counters, COUNT_REBALANCE_JOINED + (int)entry->event.cause, 1);
	text_add(&out, "group=");
	wording_name(&out, group);
	text_printf(&out, " cause=%s", rebalance_cause_name(entry->event.cause));
	if (entry->event.member.len > 0)
		text_printf(&out, " member=%.*s", TEXT_STR(entry->event.member));
	text_add(&out, ": ");
	rebalance_describe(&entry->event, &out);
	log_rebalance(p->health, "a group rebalances", detail);
}

static void on_stable(struct group_port *port, struct str group, int64_t duration_ms, uint32_t members)
{
	char detail[LOG_DETAIL_BYTES];
	struct text out = text_open(detail, sizeof detail);

	text_add(&out, "group=");
	wording_name(&out, group);
	text_printf(&out, " members=%u duration_ms=%lld", members, (long long)duration_ms);
	log_rebalance(process_of(port)->health, "a group has rebalanced", detail);
}

/* ---- problems ---- */

static void forget_groups(struct reported_groups *groups)
{
	while (groups->n > 0)
		mem_free((void *)(uintptr_t)groups->ids[--groups->n].p);
	memset(groups->of_code, 0, sizeof groups->of_code);
}

static void report_group_problem(void *ctx, const struct problem *problem)
{
	struct group_health *h = ctx;
	struct problem held = *problem;

	held.hold_ms = REPORT_HOLD_MS;
	hold_problem(h->p->env, &held);
}

static void on_problem_found(void *ctx, const struct problem *problem)
{
	struct group_health *h = ctx;
	struct reported_groups *found = &h->found;

	if (found->of_code[problem->code] == REPORTED_OF_CODE_MAX)
		return;
	found->of_code[problem->code]++;
	if (found->n == 0 || !str_eq(found->ids[found->n - 1], problem->name))
		found->ids[found->n++] =
			(struct str){ mem_strdup(problem->name.p, (size_t)problem->name.len), problem->name.len };
	report_group_problem(h, problem);
}

static void on_suspect(void *ctx, struct str group)
{
	struct group_health *h = ctx;

	shard_group_problems(h->p->groups.shards[h->next_shard].s, &h->watch, group, on_problem_found, h);
}

/* They are judged again, so that a problem lapses soon after a commit, or after its group has moved elsewhere. */
static void repeat_problems(struct group_health *h)
{
	for (int32_t i = 0; i < h->reported.n; i++) {
		int16_t error;
		const struct gshard *sh = groups_shard(h->p, h->reported.ids[i], &error);

		if (sh)
			shard_group_problems(sh->s, &h->watch, h->reported.ids[i], report_group_problem, h);
	}
}

/* ---- rounds ---- */

static int64_t find_delay_limit_ms(struct group_port *port, struct str group)
{
	return image_group(process_of(port)->im, group).delay_warning_ms;
}

/* Returns whether the pass is complete. */
static bool continue_pass(struct group_health *h)
{
	const struct coordinator *groups = &h->p->groups;

	for (uint32_t work = 0; h->next_shard < groups->partitions; h->next_shard++) {
		const struct gshard *sh = &groups->shards[h->next_shard];

		if (work >= PASS_STEP_WORK)
			return false;
		if (sh->state == G_READY)
			work += shard_watch(sh->s, &h->watch, on_suspect, h);
	}
	lag_watch_end_pass(&h->watch);
	forget_groups(&h->reported);
	h->reported = h->found;
	h->found = (struct reported_groups){ .n = 0 };
	return true;
}

static void begin_round(struct group_health *h)
{
	int64_t round_ms = lag_round_ms(h->watch.window_ms);

	h->hurried_rounds -= h->hurried_rounds > 0;
	h->round_due_ms = h->watch.now_ms + (h->hurried_rounds > 0 ? min(round_ms, HURRIED_ROUND_MS) : round_ms);
	/* Until the inherited findings are judged again, new notes would lack some of them. */
	h->watch.writes_notes = h->hurried_rounds == 0;
	inquiry_ask_ends(&h->inquiry);
	h->step = STEP_ENDS;
}

static void continue_round(struct group_health *h)
{
	if (h->p->port.has_inherited_findings) {
		h->p->port.has_inherited_findings = h->watch.writes_notes = false;
		h->hurried_rounds = HURRIED_ROUNDS;
		h->round_due_ms = h->watch.now_ms;
	}
	if (h->step == STEP_IDLE && h->watch.now_ms >= h->round_due_ms)
		begin_round(h);
	if (h->step == STEP_ENDS && h->inquiry.outstanding == 0) {
		inquiry_apply_ends(&h->inquiry);
		lag_watch_begin_pass(&h->watch);
		h->next_shard = 0;
		h->step = STEP_PASS;
	}
	if (h->step == STEP_PASS && continue_pass(h)) {
		inquiry_probe_records(&h->inquiry);
		inquiry_ask_transactions(&h->inquiry);
		h->step = STEP_PROBES;
	}
	if (h->step == STEP_PROBES && h->inquiry.outstanding == 0) {
		inquiry_end(&h->inquiry);
		h->step = STEP_IDLE;
	}
}

void group_health_tick(struct gproc *p)
{
	struct group_health *h = p->health;

	if (h->unlogged > 0)
		begin_log_second(h);
	if (h->watch.window_ms == 0 || !p->im)
		return;
	if (group_health_watch(p)->now_ms >= h->report_due_ms) {
		h->report_due_ms = h->watch.now_ms + REPORT_INTERVAL_MS;
		repeat_problems(h);
	}
	continue_round(h);
}

void group_health_init(struct gproc *p)
{
	struct group_health *h = mem_alloc(sizeof *h);
	struct rng rng = p->env->rng;

	h->p = p;
	lag_watch_init(&h->watch, conf_int(p->env->conf, "group.stall.warning.ms"), ~rng_next(&rng));
	inquiry_init(&h->inquiry, p, &h->watch);
	h->round_due_ms = now_ms(p) + lag_round_ms(h->watch.window_ms);
	p->health = h;
	p->port.delay_limit_ms = find_delay_limit_ms;
	p->port.on_rebalance = on_rebalance;
	p->port.on_stable = on_stable;
}

void group_health_free(struct gproc *p)
{
	struct group_health *h = p->health;

	inquiry_end(&h->inquiry);
	lag_watch_release(&h->watch);
	forget_groups(&h->reported);
	forget_groups(&h->found);
	mem_free(h);
}
