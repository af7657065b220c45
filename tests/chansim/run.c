/*
 * run.c - the simulator of channels: its faults, its operator and its seeds. See world.h.
 *
 * A run has faults for some minutes, then only producers, then nothing. The channel must have caught up by the end.
 */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "auth/json.h"
#include "base/assert.h"
#include "base/mutant.h"
#include "channel/key_template.h"
#include "channel/rows.h"
#include "world.h"

#define CALM_MS 200000			/* longer than a pause, a late request and a snapshot's retention together */
#define CATCH_UP_MS 120000
#define CHECK_INTERVAL_MS 20000
#define SCRIPTED_SEED 1000000
#define FIRST_SEED_WITHOUT_TABLE 2000000	/* these runs are ten times as fast, for rare events of the topic */

struct world world;

void trace(const char *format, ...)
{
	va_list arguments;

	if (!world.traces)
		return;
	printf("%8lld ", (long long)world.now_ms);
	va_start(arguments, format);
	vprintf(format, arguments);
	va_end(arguments);
	putchar('\n');
}

void fail(const char *invariant, const char *format, ...)
{
	va_list arguments;

	if (world.broken)
		return;
	world.broken = invariant;
	printf("seed %llu: %s (at %lld ms, ", (unsigned long long)world.seed, invariant, (long long)world.now_ms);
	va_start(arguments, format);
	vprintf(format, arguments);
	va_end(arguments);
	puts(")");
}

/* ---- faults ---- */

static struct process *draw_process(void)
{
	return &world.processes[draw((uint32_t)world.processes_n)];
}

/* What is left of the records is delivered again if an operator resumes the channel, and the rest is given up. */
static void drop_table(void)
{
	trace("the table is dropped");
	engine_forget_cleanup();
	json_decref(world.table);
	world.table = NULL;
	world.was_dropped = true;
	world.has_progress = world.was_rolled_back = world.awaits_commit = false;
}

static void change_table(void)
{
	uint32_t kind = draw(20);
	bool keeps_history = world.history == HISTORY_KEPT && !world.has_connector;

	/* Many seeds leave the table alone, since another engine's snapshot ends the channel's expiry. */
	if (kind < 10 && world.seed % 11 < 8)
		engine_commit(one_in(2) ? ENGINE_REWRITES : ENGINE_KEEPS_FILES);
	else if (kind < 13 && world.seed % 3 == 0)
		engine_expire();
	else if (kind >= 13 && kind < 15)
		engine_add_column();
	else if (kind == 15 && world.seed % 7 > 4)
		engine_upgrade_format();
	else if (kind > 15 && kind < 19 && world.seed % 4 == 1 && keeps_history)
		engine_roll_back(1 + draw(5));
	else if (kind > 17 && world.seed % 5 == 4 && keeps_history && !world.awaits_commit && world.has_progress)
		engine_commit(ENGINE_REPLACES);
	else if (kind == 19 && world.seed % 5 == 2 && keeps_history && !world.was_dropped && world.group.n > 0)
		drop_table();
}

static void change_topic(void)
{
	uint32_t kind = draw(20);
	bool may_change_history = world.seed % 2 == 0 && world.history == HISTORY_KEPT && !world.was_dropped &&
				  !world.was_replaced && world.has_progress;

	/* Retention after a restore may remove all evidence of it, which the manual says. */
	if (kind < 8)
		topic_change_leader();
	else if (kind < 11 && world.seed % 3 == 1 && world.history == HISTORY_KEPT)
		topic_expire();
	else if (kind < 15 && has_compaction())
		topic_compact();
	else if (kind == 15)
		topic_add_partition();
	else if (kind == 16 && world.schema_version < 6)
		world.schema_version++;
	else if (kind > 17 && may_change_history)
		topic_change_history((enum history_event)(HISTORY_CUT + draw(7) % 5));
	else if (kind > 17 && world.history == HISTORY_RESTORED && world.histories_n == 1 && one_in(4))
		topic_change_history(HISTORY_RESTORED);
}

static void cause_fault(void)
{
	uint32_t kind = draw(20);

	if (kind == 0)
		draw_process()->is_killed = true;
	else if (kind == 1)
		draw_process()->is_stopping = true;
	else if (kind == 2 && one_in(2))
		draw_process()->paused_until_ms = world.now_ms + draw(60000);
	else if (kind == 3)
		world.down_until_ms[draw(SERVICES)] = world.now_ms + draw(one_in(3) ? 45000 : 3000);
	else if (kind < 10 && world.table)
		change_table();
	else
		change_topic();
}

/*
 * The table is rolled back, another engine commits, and the abandoned snapshots expire, all while the topic cannot be
 * read. The channel's maintenance then runs before it has delivered the lost records again. No random seed gets there.
 */
static void follow_script(void)
{
	if (world.now_ms == 20000)
		for (int32_t i = 0; i < world.partitions; i++)
			world.logs[i].offline_until_ms = 150000;
	if (world.now_ms != 30000)
		return;
	engine_roll_back(5);
	must(world.was_rolled_back);
	engine_commit(ENGINE_KEEPS_FILES);
	engine_expire_abandoned();
}

/* ---- the operator ---- */

static void ask_for_redelivery(void)
{
	trace("some poison can be converted, and the operator has the dead letters delivered");
	world.settings.redelivery_token = world.settings.redelivery_token ? "second" : "first";
	for (size_t i = 0; i < world.processes_n; i++)
		world.processes[i].is_stopping = true;
}

/* What a rollback has abandoned looks like a hole once an engine has expired the snapshot from which it began. */
static void expire_as_advised(void)
{
	if (!world.cleanup.expired && !world.awaits_commit && one_in(20))
		engine_expire_abandoned();
}

/* Records that have expired before a destination's first progress are before its start. */
static void note_start(void)
{
	for (size_t id = 0; !world.has_progress && id < world.records_n; id++)
		world.records[id].is_before_start |= world.records[id].has_expired;
}

static bool has_caught_up(const json_t *status)
{
	const json_t *problems = json_object_get(status, "problems"), *lag = json_object_get(status, "lag");
	bool names_gap = false;

	if (!str_is(json_member_str(status, "state"), "ACTIVE") || !json_is_integer(lag) || json_integer_value(lag) > 0)
		return false;
	for (size_t i = 0; i < json_array_size(problems); i++) {
		struct str code = json_member_str(json_array_get(problems, i), "code");

		names_gap |= str_is(code, "offsets_missed");
		if (world.refuses_tags && str_is(code, "dead_letters_unprotected"))
			continue;
		if (!str_is(code, "offsets_missed") && !str_is(code, "dead_letters"))
			return false;
	}
	if (names_gap && json_integer_value(json_object_get(status, "missed_offsets")) == 0)
		fail("REPORTS", "a gap is reported, and none is counted");
	return true;
}

static void end_run(void)
{
	for (size_t i = 0; i < world.processes_n; i++) {
		if (world.broken || has_caught_up(world.processes[i].status))
			continue;
		char *text = json_dumps(world.processes[i].status, 0);

		fail("CATCHES-UP", "process %zu has the status %s", i, text ? text : "null");
		free(text);
	}
	if (!world.broken)
		check_orphans();
	if (!world.broken && !world.refuses_tags)
		engine_remove_orphans();
	if (!world.broken)
		check_records(true);
	world.is_over = true;
	for (size_t i = 0; i < world.processes_n; i++)
		world.processes[i].is_killed = true;
}

void world_tick(void)
{
	bucket_serve_late();
	engine_clean_up_if_due();
	if (world.seed == SCRIPTED_SEED)
		follow_script();
	if (!is_calm() && one_in(6))
		cause_fault();
	if (is_curable(1) && (!world.settings.redelivery_token || (!is_calm() && one_in(100))))
		ask_for_redelivery();
	if (world.now_ms >= world.quiet_ms)
		topic_produce(true);
	else if (one_in(is_calm() ? 12 : 2))
		topic_produce(false);
	note_start();
	if (world.has_connector)
		connector_tick();
	for (struct process *p = world.processes; p < world.processes + world.processes_n; p++) {
		if (!p->has_thread && world.now_ms >= p->restart_ms && world.connector.state == CONNECTOR_IDLE)
			process_start(p);
		else if (str_is(json_member_str(p->status, "state"), "SUSPENDED") && !p->is_killed && !p->is_stopping)
			operator_resume(p->status);
		else if (is_calm() && world.was_rolled_back && operator_sees_problem(p->status, "snapshots_detached"))
			expire_as_advised();
	}
	if (world.now_ms % CHECK_INTERVAL_MS == 0 && world.now_ms < world.quiet_ms)
		check_records(false);
	if (world.broken || world.now_ms >= world.quiet_ms + CATCH_UP_MS)
		end_run();
}

/* ---- seeds ---- */

static struct channel_settings draw_settings(void)
{
	struct channel_settings s = {
		.name = "orders",
		.id = "one",
		.topic = "orders",
		.start = one_in(4) ? SOURCE_LATEST : SOURCE_EARLIEST,
		.start_group = CONNECTOR_GROUP,
		.control_topic = SINK_CONTROL_TOPIC,
		.table_name = "orders",
		.freshness_ms = 1000 * (1 + (int64_t)draw(8)),
		.memory_bytes = one_in(2) ? 200 + draw(20000) : 1u << 20,
		.may_evolve = true,
		.is_iceberg = !one_in(3) && world.seed < FIRST_SEED_WITHOUT_TABLE,
		.partition = (enum time_partition)draw(3),
		.partition_column = ROWS_TIMESTAMP_COLUMN,
		.maintains_table = true,
		.snapshot_retention_ms = 2000 + draw(20000),
		.urgent_metadata_bytes = world.seed % 13 < 3 ? 10000 : SIZE_MAX,
	};

	s.removal_delay_ms = s.snapshot_retention_ms;
	s.is_parquet = s.is_iceberg || one_in(2);
	if (s.is_parquet && one_in(2))
		s.converter = CONVERTER_SCHEMA;
	if (!s.is_iceberg) {
		memcpy(s.location, S3_LOCATION, sizeof S3_LOCATION);
		s.key_template = one_in(2) ? KEY_TEMPLATE_DEFAULT : "!{sequence-number}";
	}
	return s;
}

static void draw_world(void)
{
	world.settings = draw_settings();
	world.processes_n = 1 + draw(PROCESSES);
	world.has_two_names = world.settings.is_iceberg && one_in(3);
	world.has_connector = world.settings.is_iceberg && world.seed % 4 == 3 && !one_in(3);
	world.refuses_tags = one_in(10);
	world.failure_percent = one_in(3) ? 0 : draw(12);
	world.calm_ms = 60000 + draw(140000);
	if (one_in(4)) {
		world.kept_n = 1 + draw(5);
		world.kept_ms = draw(40000);
	}
	if (world.settings.converter == CONVERTER_SCHEMA && one_in(2))
		world.cure_ms = 1 + draw((uint32_t)world.calm_ms);
}

static void set_up_script(void)
{
	world.settings = (struct channel_settings){
		.name = "orders",
		.id = "one",
		.topic = "orders",
		.start = SOURCE_EARLIEST,
		.freshness_ms = 1000,
		.memory_bytes = 1u << 20,
		.is_iceberg = true,
		.is_parquet = true,
		.maintains_table = true,
		.snapshot_retention_ms = 25000,
		.removal_delay_ms = 25000,
		.urgent_metadata_bytes = SIZE_MAX,
	};
	world.processes_n = 1;
}

static bool run_seed(uint64_t seed, bool traces)
{
	world = (struct world){ .seed = seed, .traces = traces, .committed_files = json_object(),
				.replaced_files = json_object() };
	rng_init(&world.rng, seed);
	if (seed == SCRIPTED_SEED)
		set_up_script();
	else
		draw_world();
	world.quiet_ms = world.calm_ms + CALM_MS;
	trace("%s, %zu processes, %u %% of the requests fail until %lld", world.settings.is_iceberg ? "Iceberg" : "S3",
	      world.processes_n, world.failure_percent, (long long)world.calm_ms);
	topic_create();
	processes_run();
	topic_release();
	bucket_release();
	json_decref(world.table);
	json_decref(world.committed_files);
	json_decref(world.replaced_files);
	engine_forget_cleanup();
	mem_free(world.records);
	mem_free(world.group_states);
	return !world.broken;
}

int main(int argc, char **argv)
{
	uint64_t from = 1, seeds = 40, failed = 0;
	const char *wanted = NULL;
	bool traces = false;

	for (int i = 1; i < argc; i++) {
		if (strcmp(argv[i], "--trace") == 0) {
			traces = true;
		} else if (i + 1 < argc && strcmp(argv[i], "--from") == 0) {
			from = strtoull(argv[++i], NULL, 10);
		} else if (i + 1 < argc && strcmp(argv[i], "--seeds") == 0) {
			seeds = strtoull(argv[++i], NULL, 10);
		} else if (i + 1 < argc && strcmp(argv[i], "--mutant") == 0) {
			mutant_on = argv[++i];
		} else if (i + 1 < argc && strcmp(argv[i], "--want") == 0) {
			wanted = argv[++i];
		} else {
			(void)fputs("usage: run [--from SEED] [--seeds N] [--mutant NAME --want INVARIANTS] "
				    "[--trace]\n",
				    stderr);
			return 2;
		}
	}
	(void)setvbuf(stdout, NULL, _IOLBF, 0);
	if (from == 1 && !wanted)
		failed += !run_seed(SCRIPTED_SEED, false);
	for (uint64_t seed = from; seed < from + seeds; seed++) {
		failed += !run_seed(seed, traces);
		/* With a planted bug, success is to find it. */
		if (wanted && world.broken && strstr(wanted, world.broken))
			return 0;
	}
	printf("%llu seeds from %llu: %llu failed\n", (unsigned long long)seeds, (unsigned long long)from,
	       (unsigned long long)failed);
	return failed > 0 || wanted;
}
