/*
 * metrics.c - see metrics.h. Counters are summed over the processes; a restarted process goes on
 * where the dead one stopped, so sums never fall while the broker runs.
 */
#include "broker/agent/metrics.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/conf.h"
#include "broker/agent/prometheus.h"
#include "broker/counters.h"
#include "broker/supervisor/super.h"
#include "broker/tallies.h"
#include "meta/image.h"
#include "part/role.h"
#include "part/stall.h"

struct row {
	const char *name, *labels, *help;
};

static const struct row rows[] = {
#define COUNTER(id, name, labels, help) { name, labels, help },
#include "proto/counters.def"
#undef COUNTER
};

static void value(struct buf *b, const char *name, const char *labels, uint64_t v)
{
	char line[512];
	int n = snprintf(line, sizeof line, labels[0] != 0 ? "%s{%s} %" PRIu64 "\n" : "%s%s %" PRIu64 "\n",
			 name, labels, v);

	buf_put(b, line, (size_t)n < sizeof line ? (size_t)n : sizeof line - 1);
}

static void single(struct buf *b, enum metric metric, uint64_t v)
{
	prometheus_describe(b, metric);
	value(b, metric_name(metric), "", v);
}

static void counters(struct role_env *env, struct buf *b)
{
	for (unsigned i = 0; i < COUNTERS_N; i++) {
		uint64_t sum = 0;

		for (unsigned p = 0; p < PROC_N; p++)
			sum += atomic_load_explicit(&bell_counters(env->bells, p)[i], memory_order_relaxed);
		if (i == 0 || strcmp(rows[i].name, rows[i - 1].name) != 0)
			prometheus_family(b, rows[i].name, "counter", rows[i].help);
		value(b, rows[i].name, rows[i].labels, sum);
	}
}

/* Under `moldau dev`: it writes how often it started the quorum again. False: nobody watches one here. */
static bool restarts_of_quorum(struct role_env *env, uint64_t *ret)
{
	struct disk *d = env->disk;
	char path[600], text[24];
	size_t got = 0;
	int64_t v;
	int file;

	snprintf(path, sizeof path, "%s/quorum.restarts", env->run_dir);
	if (d->calls->open(d, path, DISK_RDONLY, &file) != OK)
		return false;
	bool ok = d->calls->pread(d, file, text, sizeof text, 0, &got) == OK && got > 1 &&
		  conf_parse_int((struct str){ text, (int32_t)got - 1 }, &v) && v >= 0;
	d->calls->close(d, file);
	*ret = ok ? (uint64_t)v : 0;
	return ok;
}

static void processes(struct role_env *env, struct buf *b)
{
	char labels[64];
	uint64_t v;

	prometheus_describe(b, METRIC_RESTARTS);
	for (int r = 0; r < SUPER_ROLES; r++) {
		snprintf(labels, sizeof labels, "role=\"%s\"", super_role_name((enum super_role)r));
		value(b, metric_name(METRIC_RESTARTS), labels,
		      atomic_load(super_restarts(env->bells, r)));
	}
	if (restarts_of_quorum(env, &v))
		value(b, metric_name(METRIC_RESTARTS), "role=\"quorum\"", v);
	single(b, METRIC_HANGS, atomic_load(bell_word(env->bells, BELL_HANGS)));
	single(b, METRIC_VIOLATIONS, atomic_load(bell_word(env->bells, BELL_VIOLATIONS)));
	single(b, METRIC_TABLE_RESETS, atomic_load(bell_word(env->bells, BELL_RESETS)));
	prometheus_describe(b, METRIC_CONNECTIONS);
	for (int w = 0; w < env->workers; w++) {
		snprintf(labels, sizeof labels, "networkProcessor=\"%d\"", w);
		value(b, metric_name(METRIC_CONNECTIONS), labels,
		      atomic_load_explicit(&bell_load(env->bells, (unsigned)w)->conns, memory_order_relaxed));
	}
	prometheus_describe(b, METRIC_WORKER_BUSY);
	for (int w = 0; w < env->workers; w++) {
		snprintf(labels, sizeof labels, "worker=\"%d\"", w);
		value(b, metric_name(METRIC_WORKER_BUSY), labels,
		      atomic_load_explicit(&bell_load(env->bells, (unsigned)w)->busy_permille,
					   memory_order_relaxed));
	}
	single(b, METRIC_DISK_STATE, atomic_load(bell_word(env->bells, BELL_DISK_STATE)));
	single(b, METRIC_DISK_FULL, atomic_load(bell_word(env->bells, BELL_DISK_FULL)) ||
				    atomic_load(bell_word(env->bells, BELL_OVER_LIMIT)));
	single(b, METRIC_TIER_CACHE, atomic_load(bell_word(env->bells, BELL_TIER_CACHE_BYTES)));
	single(b, METRIC_DISK_PROBE, atomic_load(bell_word(env->bells, BELL_DISK_PROBE_US)));
	single(b, METRIC_IMAGE_GENERATION, atomic_load(bell_word(env->bells, BELL_IMAGE_GEN)));
}

static void partitions(struct role_env *env, struct buf *b)
{
	struct part_counts c;
	uint64_t states[PART_DELETING + 1] = { 0 }, stalled = 0;

	if (env->table == NULL)
		return;
	part_counts(env->table, &c);
	const struct { enum metric metric; uint64_t v; } sums[] = {
		{ METRIC_LOCK_REPAIRS, c.lock_repairs },
		{ METRIC_TORN_TAILS, c.torn_tails },
		{ METRIC_DROPPED_VERSIONS, c.dropped_versions },
		{ METRIC_DUPLICATES, c.dedups },
		{ METRIC_APPENDS, c.appends },
		{ METRIC_APPEND_BYTES, c.append_bytes },
		{ METRIC_REBUILT, c.rebuilt },
		{ METRIC_RECOVERED, c.recovered },
		{ METRIC_SCANNED_SEGMENTS, c.scanned_files },
		{ METRIC_SCANNED_BYTES, c.scanned_bytes },
		{ METRIC_LONG_FILES, c.long_files },
		{ METRIC_PRODUCERS_EVICTED, c.producers_evicted },
		{ METRIC_LOCK_BUSY, c.busy },
	};
	for (size_t i = 0; i < sizeof sums / sizeof sums[0]; i++)
		single(b, sums[i].metric, sums[i].v);
	for (uint32_t s = 0; s < part_slots_end(env->table); s++) {
		enum part_state st = part_slot_state(env->table, s);

		if ((unsigned)st <= PART_DELETING)
			states[st]++;
		stalled += part_get_stall(env->table, s).reason != PART_NOT_STALLED;
	}
	single(b, METRIC_STALLED_REPLICAS, stalled);
	single(b, METRIC_REPLICAS, states[PART_ONLINE]);
	single(b, METRIC_OFFLINE_REPLICAS, states[PART_OFFLINE]);
}

static void count_partition(struct role_env *env, const struct image *im, const struct image_topic *t,
			    const struct image_part *p, struct replication_gauges *g)
{
	struct part_follower_view followers[PART_FOLLOWERS_MAX];
	struct image_broker leader;
	struct part_view v;

	g->offline += !image_broker_by_id(im, p->leader, &leader) || leader.fenced;
	g->not_preferred += p->replicas_n > 0 && p->leader != p->replicas[0];
	if (p->leader != env->node_id)
		return;
	g->leaders++;
	g->under_replicated += p->isr_n < p->replicas_n - p->adding_n;
	g->under_min_isr += p->isr_n < image_min_isr(t, p);
	g->at_min_isr += p->isr_n == image_min_isr(t, p);
	g->reassigning += p->adding_n > 0;
	if (p->replicas_n == 1 || part_view(env->table, p->slot, &t->id, p->index, &v) != OK)
		return;
	for (uint32_t i = part_get_followers(env->table, p->slot, 0, followers); i-- > 0;)
		if (followers[i].end >= 0 && v.end - followers[i].end > (int64_t)g->max_lag)
			g->max_lag = (uint64_t)(v.end - followers[i].end);
}

struct replication_gauges metrics_count_partitions(struct role_env *env, const struct image *im)
{
	struct replication_gauges g = { 0 };
	struct image_topic t;
	struct image_part p;

	for (uint32_t i = 0; i < image_topics(im); i++) {
		image_topic_at(im, i, &t);
		for (int32_t k = 0; image_part(im, &t, k, &p); k++)
			count_partition(env, im, &t, &p, &g);
	}
	return g;
}

static void replication(struct role_env *env, struct buf *b)
{
	struct image *im;

	if (env->table == NULL || env->image_map(env, &im) != OK)
		return;
	struct replication_gauges g = metrics_count_partitions(env, im);

	env->image_unmap(env, im);
	const struct { enum metric metric; uint64_t v; } gauges[] = {
		{ METRIC_LEADERS, g.leaders },
		{ METRIC_UNDER_REPLICATED, g.under_replicated },
		{ METRIC_UNDER_MIN_ISR, g.under_min_isr },
		{ METRIC_AT_MIN_ISR, g.at_min_isr },
		{ METRIC_REASSIGNING, g.reassigning },
		{ METRIC_OFFLINE_PARTITIONS, g.offline },
		{ METRIC_FOLLOWER_LAG, g.max_lag },
	};
	for (size_t i = 0; i < sizeof gauges / sizeof gauges[0]; i++)
		single(b, gauges[i].metric, gauges[i].v);
}

static void render_log_cleaner(struct role_env *env, struct buf *b)
{
	_Atomic uint64_t *tallies = bell_counters(env->bells, PROC_STORAGE);
	uint64_t run_ms = tally_get(tallies, TALLY_CLEANER_RUN_MS);
	uint64_t now_ms = env->clock->mono_us(env->clock) / 1000;

	single(b, METRIC_COMPACTION_BACKLOG, tally_get(tallies, TALLY_CLEANER_BACKLOG_BYTES));
	single(b, METRIC_MAX_DIRTY_PERCENT, tally_get(tallies, TALLY_CLEANER_DIRTY_PERCENT));
	single(b, METRIC_MAX_COMPACTION_DELAY, tally_get(tallies, TALLY_CLEANER_DELAY_MS) / 1000);
	single(b, METRIC_CLEANER_LAST_RUN, run_ms != 0 ? now_ms - run_ms : 0);
	single(b, METRIC_UNCLEANABLE_PARTITIONS, tally_get(tallies, TALLY_UNCLEANABLE_LOGS));
	single(b, METRIC_UNCLEANABLE_BYTES, tally_get(tallies, TALLY_UNCLEANABLE_BYTES));
}

static void render_registry(struct role_env *env, struct buf *page)
{
	_Atomic uint64_t *tallies = bell_counters(env->bells, PROC_REGISTRY);

	if (!conf_has_registry(env->conf))
		return;
	single(page, METRIC_REGISTRY_SCHEMAS, tally_get(tallies, TALLY_REGISTRY_SCHEMAS));
	single(page, METRIC_REGISTRY_VERSIONS, tally_get(tallies, TALLY_REGISTRY_VERSIONS));
	single(page, METRIC_REGISTRY_BYTES, tally_get(tallies, TALLY_REGISTRY_BYTES));
	single(page, METRIC_REGISTRY_SKIPPED, tally_get(tallies, TALLY_REGISTRY_SKIPPED));
	single(page, METRIC_REGISTRY_READ_ONLY, tally_get(tallies, TALLY_REGISTRY_READ_ONLY));
}

void metrics_text(struct role_env *env, struct buf *page)
{
	counters(env, page);
	processes(env, page);
	partitions(env, page);
	replication(env, page);
	render_log_cleaner(env, page);
	render_registry(env, page);
}
