/*
 * patterns.c - a load that repeats every day or every week, and the invariant that it soon copies nothing any more.
 *
 * It begins at any time of the balancer's day, after a steady load of some days. The control plane is restarted
 * meanwhile, and the operator may exclude a topic.
 */
#include "control/balancing/balancer.h"
#include "control/store/record.h"
#include "world.h"

#define MIB (INT64_C(1) << 20)
#define TICK_MS 500
#define RESTART_EVERY_MS (PATTERN_DAY_MS * 9 / 10)	/* so no day is measured by one process */

static struct {
	uint64_t began_ms, period_ms;	/* period 0: the pattern has not begun */
	uint64_t from_ms[TOPICS_MAX], length_ms[TOPICS_MAX];	/* of each topic's batch within the period */
	int64_t batch_rates[PARTITIONS_MAX];
	bool excludes;
} pattern;

int64_t patterns_extra_rate(int index)
{
	int topic = index / TOPIC_PARTITIONS;

	if (pattern.period_ms == 0 ||
	    (w.now_ms + pattern.from_ms[topic]) % pattern.period_ms >= pattern.length_ms[topic])
		return 0;
	return pattern.batch_rates[index];
}

void patterns_check_move(int index, bool copies)
{
	if (pattern.excludes && index < TOPIC_PARTITIONS)
		violate("EXCLUDED", "partition %d of an excluded topic is moved", index);
	if (!copies || pattern.period_ms == 0)
		return;
	/* The first whole day ends up to two days after the pattern has begun. Its waves get three hours. */
	if (w.now_ms - pattern.began_ms > 2 * pattern.period_ms + PATTERN_DAY_MS / 8)
		violate("PATTERN", "partition %d is copied in period %d of a %s pattern", index,
			(int)((w.now_ms - pattern.began_ms) / pattern.period_ms) + 1,
			pattern.period_ms == PATTERN_DAY_MS ? "daily" : "weekly");
	count(C_PATTERN_COPY);
}

static void begin_pattern(bool is_weekly)
{
	pattern.began_ms = w.now_ms;
	pattern.period_ms = is_weekly ? 7 * PATTERN_DAY_MS : PATTERN_DAY_MS;
	for (int topic = 0; topic < TOPICS_MAX; topic++) {
		pattern.from_ms[topic] = random_between(0, pattern.period_ms);
		pattern.length_ms[topic] = random_between(pattern.period_ms / 8, pattern.period_ms / 2);
	}
	for (int i = 0; i < PARTITIONS_MAX; i++)
		pattern.batch_rates[i] = random_percent(35) ? (int64_t)random_between(5, 40) * MIB : 0;
	note("a %s pattern begins", is_weekly ? "weekly" : "daily");
	count(is_weekly ? C_PATTERN_WEEKLY : C_PATTERN_DAILY);
}

static void pass_time(uint64_t ms)
{
	for (uint64_t until_ms = w.now_ms + ms; w.now_ms < until_ms;) {
		if (w.now_ms % RESTART_EVERY_MS < TICK_MS)
			control_crash(0);
		world_run_until(w.now_ms + TICK_MS);
	}
}

static void check_history(void)
{
	while (!w.cluster)
		world_run_until(w.now_ms + TICK_MS);
	json_t *status = balancer_describe(w.cluster);

	if (record_int(status, "measuredDays") != 7)
		violate("HISTORY", "the mean is one of %d days", (int)record_int(status, "measuredDays"));
	json_decref(status);
}

void patterns_run(bool is_weekly)
{
	metadata_create_topic("both", 2);
	metadata_create_topic("deliveries", 3);
	pattern.excludes = random_percent(25);
	if (pattern.excludes &&
	    operator_call("PUT", "/rebalancing/rules", json_pack("{s:[s]}", "excludedTopics", "acc*"), NULL) != 200)
		violate("EXCLUDED", "the rules are refused");
	world_run_until(w.now_ms + 5 * SECOND);
	pass_time(random_percent(50) ? 0 : random_between(0, 3 * PATTERN_DAY_MS));
	begin_pattern(is_weekly);
	pass_time((is_weekly ? 22 : 11) * PATTERN_DAY_MS);
	check_history();
}
