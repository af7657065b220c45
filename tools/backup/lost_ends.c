/* lost_ends.c - see lost_ends.h. A new leader begins no lower than the tier's end by itself (TIER-6). */
#include "lost_ends.h"

#include <time.h>
#include <unistd.h>

#include "backup/positions.h"
#include "json/record.h"
#include "meta/backups.h"
#include "wire/kafka_error.h"

#define GROUP_ATTEMPTS 20
#define GROUP_WAIT_S 30			/* an attempt may wait for a silent broker */
#define GROUP_PAUSE_US 500000

/* `topics` has an array for each name, with the caller's object for each lost partition, and null for the others. */
static void note_end(void *topics, struct str topic, int32_t partition, int64_t end)
{
	json_t *lost = json_array_get(json_object_getn(topics, topic.p, (size_t)topic.len), (size_t)partition);

	if (json_is_object(lost) && end > record_int(lost, "next_offset"))
		json_object_set_new(lost, "next_offset", json_integer(end));
}

static json_t *index_by_topic(const json_t *partitions)
{
	json_t *topics = json_object();

	for (size_t i = 0; i < json_array_size(partitions); i++) {
		json_t *lost = json_array_get(partitions, i);
		const char *name = record_text(lost, "topic");
		size_t partition = (size_t)record_int(lost, "partition");

		if (meta_topic_internal(str_of(name)))
			continue;
		if (!json_object_get(topics, name))
			json_object_set_new(topics, name, json_array());
		json_t *list = json_object_get(topics, name);

		while (json_array_size(list) <= partition)
			json_array_append_new(list, json_null());
		json_array_set(list, partition, lost);
	}
	return topics;
}

static int call_broker(void *k, int32_t id, int16_t key, int16_t version, const void *request, void *response)
{
	arena_reset(kc_arena(k));
	return kc_call(k, id, key, version, request, response);
}

/* False: some have not responded. */
static bool ask_groups(struct kc *k, json_t *topics)
{
	const struct backup_port port = { .call_broker = call_broker, .ctx = k };
	int32_t *running = NULL, n = 0;
	bool is_complete = kc_running_brokers(k, &running, &n) == OK;
	int32_t *ids = mem_alloc(((size_t)n + 1) * sizeof *ids);

	for (int32_t i = 0; i < n; i++)
		ids[i] = running[i];
	for (int32_t i = 0; i < n; i++)
		is_complete &= positions_visit(&port, ids[i], note_end, topics);
	mem_free(ids);
	return is_complete;
}

/* The broker that has lost the records may have coordinated groups too, which another one is still loading. */
static void await_groups(struct kc *k, json_t *topics)
{
	time_t began = time(NULL);

	for (int attempt = 0; attempt < GROUP_ATTEMPTS && time(NULL) < began + GROUP_WAIT_S; attempt++) {
		if (ask_groups(k, topics))
			return;
		if (attempt == 0)
			fputs("Waiting for the offsets of some groups.\n", stderr);
		usleep(GROUP_PAUSE_US);
	}
	fputs("Warning: the offsets of some groups could not be read, so the gap may be too small.\n", stderr);
}

/* False: the backup does not respond, and would make each further topic wait too. */
static bool ask_backup(struct kc *k, const char *name, json_t *topics)
{
	const struct plan_restore_request request = {
		.topic = str_of(name),
		.name = str_of(name),
		.taken_back = STR_NULL,
	};
	struct plan_restore_response response;
	struct restore_report report;
	int err = call_broker(k, KC_ANY, KAFKA_PLAN_RESTORE, 0, &request, &response);

	if (err != OK || response.report.len <= 0 ||
	    wire_decode(&wire_restore_report, 0, response.report.p, (size_t)response.report.len, kc_arena(k),
			&report) != OK) {
		printable_line(stderr, "Warning: the backup did not provide the end offsets of %s.", name);
		return err == OK;
	}
	for (int32_t i = 0; i < report.topics_n; i++)
		for (int32_t p = 0; p < report.topics[i].ends_n; p++)
			note_end(topics, request.topic, p, report.topics[i].ends[p]);
	return true;
}

/* FLOOR-5: a job that stores its own offsets may have read beyond all that the groups and the backup show. */
static void add_margin(json_t *list, int64_t margin)
{
	for (size_t p = 0; p < json_array_size(list) && margin > 0; p++) {
		json_t *lost = json_array_get(list, p);

		if (!json_is_object(lost))
			continue;
		json_object_set_new(lost, "next_offset", json_integer(record_int(lost, "next_offset") + margin));
	}
}

static bool raise_floors(struct kc *k, const char *name, const json_t *list, int64_t margin)
{
	struct restore_backup_request step = { .step = RESTORE_FLOORS, .name = str_of(name), .margin = margin };
	struct restore_backup_response response = { .error_message = STR_NULL };
	struct kafka_route route = { .kind = KAFKA_ROUTE_ANY, .node = KAFKA_NO_NODE };
	int16_t code = KAFKA_NONE;
	int err = OK;

	step.floors = mem_alloc(json_array_size(list) * sizeof *step.floors);
	for (size_t p = 0; p < json_array_size(list); p++) {
		step.floors[p] = record_int(json_array_get(list, p), "next_offset");
		if (step.floors[p] > 0)
			step.floors_n = (int32_t)p + 1;
	}
	if (step.floors_n > 0)
		err = kc_route(k, &route, KC_RETRY, KAFKA_RESTORE_BACKUP, 0, &step, &response, &code);
	mem_free(step.floors);
	if (err == OK && code == KAFKA_NONE)
		return true;
	struct str why = str_of(err == OK ? kafka_error_name(code) : err_text(err));

	if (err == OK && response.error_message.len > 0)
		why = response.error_message;
	printable_line(stderr, "Warning: %s gets no gap in its offsets: %.*s", name, (int)why.len, why.p);
	return false;
}

static void report_partition(const struct cli *c, json_t *lost, bool has_floor)
{
	const char *topic = record_text(lost, "topic");
	int partition = (int)record_int(lost, "partition");
	long long end = record_int(lost, "next_offset");

	if (end == 0)
		return;
	if (!has_floor) {
		printable_line(stderr, "Warning: consumers may skip the new records of %s-%d below offset %lld.", topic,
			       partition, end);
		json_object_del(lost, "next_offset");
	} else if (!cli_json(c)) {
		printable_line(stdout, "%s-%d assigns new records offsets of at least %lld", topic, partition, end);
	}
}

void lost_ends_protect(struct kc *k, const struct cli *c, json_t *partitions, bool has_backup, int64_t margin)
{
	json_t *topics = index_by_topic(partitions), *list;
	const char *name;

	if (json_object_size(topics) > 0)
		await_groups(k, topics);
	json_object_foreach(topics, name, list) {
		has_backup = has_backup && ask_backup(k, name, topics);
		add_margin(list, margin);
		bool has_floors = cli_has(c, "dry-run") || raise_floors(k, name, list, margin);

		for (size_t p = 0; p < json_array_size(list); p++)
			report_partition(c, json_array_get(list, p), has_floors);
	}
	if (json_object_size(topics) > 0 && margin == 0 && !cli_json(c))
		fputs("A consumer may skip new records if it had read past the last offset known to the groups, "
		      "tiered storage and the backup.\n",
		      stderr);
	json_decref(topics);
}
