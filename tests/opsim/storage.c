/* storage.c - brokers whose data grows, and the invariants of auto-scaling. One seed in three has them. */
#include <stdlib.h>

#include "control/operations/growth.h"
#include "control/operations/restore.h"
#include "wire/kafka_gen.h"
#include "world.h"

#define GIB (INT64_C(1) << 30)
#define FILLING_MS (100 * SECOND)

static struct {
	int64_t used[BROKERS_MAX], peak, rate[BROKERS_MAX];	/* bytes, and bytes in a millisecond */
	int64_t file_system;		/* of the local launcher */
	int64_t granted_gib;		/* by a growth that has completed */
	uint64_t filled_ms;
	char checked[RECORD_UUID_BYTES];	/* the latest growth that was judged */
} s;

void storage_open(void)
{
	for (int i = 0; i < BROKERS_MAX; i++) {
		s.used[i] = (int64_t)random_between(50, 600) * GIB;
		s.peak = s.used[i] > s.peak ? s.used[i] : s.peak;
		s.rate[i] = random_percent(50) ? 0 : (int64_t)random_between(0, 2 * GIB / SECOND);
	}
	s.file_system = (int64_t)random_between(3000, 30000) * GIB;
}

void storage_describe(const struct machine *m, struct describe_log_dirs_response *ret, struct arena *arena)
{
	struct describe_log_dirs_response_describe_log_dirs_result *directory = arena_alloc(arena, sizeof *directory);

	*directory = (struct describe_log_dirs_response_describe_log_dirs_result){
		.topics = arena_alloc(arena, sizeof *directory->topics),
		.topics_n = 1,
		.total_bytes = -1,
	};
	directory->topics->partitions = arena_alloc(arena, sizeof *directory->topics->partitions);
	directory->topics->name = STR("accounts");
	directory->topics->partitions_n = 1;
	directory->topics->partitions->partition_size = s.used[m->id - 1];
	*ret = (struct describe_log_dirs_response){ .results = directory, .results_n = 1 };
}

int64_t storage_free_bytes(struct launcher *l, const struct cluster *cluster)
{
	int64_t bytes = s.file_system;

	(void)l;
	for (int i = 0; i < cluster_count_brokers(cluster); i++)
		bytes -= s.used[i];
	return bytes > 0 ? bytes : 0;
}

static int64_t limit_in_force_gib(void)
{
	const char *bytes = meta_conf_get(w.truth, "brokers", STR(META_CONFIGURATION), "log.dirs.max.bytes");

	return bytes ? strtoll(bytes, NULL, 10) / GIB : 0;
}

static bool is_at_target(int64_t used, int64_t size_gib)
{
	double percent = json_number_value(scaling_get_target_value(cluster_get_auto_scaling(w.cluster)));

	return percent > 0 && (double)used * 100 >= percent * (double)(size_gib * GIB);
}

bool storage_needs_more(const struct machine *m, int64_t volume_gib)
{
	int64_t limit_gib = limit_in_force_gib();

	return volume_gib > limit_gib && is_at_target(s.used[m->id - 1], limit_gib) &&
	       limit_gib < scaling_get_max_gib(cluster_get_auto_scaling(w.cluster));
}

/* One that an earlier process began was judged then, perhaps under another policy. */
static void check_new_growth(const struct operation *op)
{
	int64_t from = growth_read_size(operation_get_source(op)), to = growth_read_size(operation_get_target(op));

	if (op->is_resumed || strcmp(s.checked, operation_get_id(op)) == 0)
		return;
	memcpy(s.checked, operation_get_id(op), sizeof s.checked);
	count(C_GROWTH);
	for (const struct operation *other = op->next; other; other = other->next) {
		w.result->counters[C_GROWTH_BESIDE] += other->running;
		w.result->counters[C_GROWTH_IN_RESTORE] += other->running && other->type == &operation_restore_backup;
	}
	if (!is_at_target(s.peak, from))
		violate("GROWTH", "the volumes grow from %lld GiB, and no broker was at the target", (long long)from);
	if (to <= from || to > scaling_get_max_gib(cluster_get_auto_scaling(w.cluster)))
		violate("GROWTH", "the volumes go from %lld to %lld GiB", (long long)from, (long long)to);
	if (!w.is_kubernetes && to * GIB * cluster_count_brokers(w.cluster) > s.file_system)
		violate("GROWTH", "%lld GiB for each broker are more than the file system has", (long long)to);
}

void storage_step(uint64_t elapsed_ms)
{
	const struct operation *latest = w.cluster && !w.deleting ? growth_find_latest(w.cluster) : NULL;

	if (latest)
		check_new_growth(latest);
	if (latest && strcmp(operation_get_status(latest), "COMPLETE") == 0 &&
	    growth_read_size(operation_get_target(latest)) > s.granted_gib)
		s.granted_gib = growth_read_size(operation_get_target(latest));
	if (!w.deleting && limit_in_force_gib() < s.granted_gib)
		violate("NO-SHRINK", "the volumes have %lld GiB after they grew to %lld",
			(long long)limit_in_force_gib(), (long long)s.granted_gib);
	if (!w.faults_on || s.filled_ms > FILLING_MS)
		return;
	elapsed_ms = elapsed_ms > SECOND ? SECOND : elapsed_ms;
	s.filled_ms += elapsed_ms;
	for (int i = 0; i < BROKERS_MAX; i++) {
		s.used[i] += s.rate[i] * (int64_t)elapsed_ms;
		s.peak = s.used[i] > s.peak ? s.used[i] : s.peak;
	}
}

static bool has_problem(const char *key)
{
	return meta_conf_get(w.truth, "brokers", STR(META_AUTO_SCALING), key) != NULL;
}

const char *storage_find_difference(void)
{
	int64_t size_gib = spec_get_volume_size(cluster_get_spec(w.cluster)), fullest = 0;
	int brokers = cluster_count_brokers(w.cluster);

	for (int i = 0; i < brokers; i++)
		fullest = s.used[i] > fullest ? s.used[i] : fullest;
	bool is_due = is_at_target(fullest, size_gib);
	bool is_at_maximum = is_due && size_gib >= scaling_get_max_gib(cluster_get_auto_scaling(w.cluster));
	bool lacks_room = is_due && !is_at_maximum && !w.is_kubernetes &&
			  (size_gib + 1) * GIB * brokers > s.file_system / 100 * 95;

	if (limit_in_force_gib() != size_gib)
		return "the brokers have another volume size";
	if (is_due && !is_at_maximum && (!lacks_room || !has_problem(META_AUTO_SCALING_BLOCKED)))
		return "a broker stays at the target, and its volume could grow";
	if (has_problem(META_AUTO_SCALING_AT_MAXIMUM) != is_at_maximum ||
	    has_problem(META_AUTO_SCALING_BLOCKED) != lacks_room)
		return "the problems of auto-scaling are not the true ones";
	return NULL;
}

void storage_check_rest(void)
{
	int64_t size_gib = limit_in_force_gib();
	uint64_t growths = w.result->counters[C_GROWTH];

	w.result->counters[C_AT_MAXIMUM] = has_problem(META_AUTO_SCALING_AT_MAXIMUM);
	w.result->counters[C_NO_ROOM] = has_problem(META_AUTO_SCALING_BLOCKED);
	world_run_until(w.now_ms + 2 * HOUR);
	if (w.result->counters[C_GROWTH] != growths || limit_in_force_gib() != size_gib)
		violate("AT-REST", "the volumes grow again, although the data stays the same");
}
