/* erasure.c - see take_back.h. The operator erases the kept topic from the store, while brokers fail. */
#include "meta/backups.h"
#include "take_back.h"
#include "wire/kafka_error.h"

static struct {
	struct uuid kept_id, restored_id;
	uint64_t refused_until_us;
	uint32_t names_sent;
	bool has_successor_point;
} erasure;

static bool is_of_kept_topic(const struct sim_object *object)
{
	struct tier_key key;

	return take_back_parse_key(object, &key) && uuid_eq(&key.topic_id, &erasure.kept_id);
}

static bool is_point_of_restored_topic(const struct sim_object *object)
{
	const struct backup_entries_entry *entry = NULL;
	struct backup_snapshot snapshot;
	struct backup_entries entries;
	struct tier_key key;
	struct arena arena;

	if (!take_back_parse_key(object, &key) || !uuid_is_zero(&key.topic_id))
		return false;
	arena_init(&arena, BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
	if (backup_decode_snapshot((struct bytes){ object->p, (int32_t)object->bytes }, &arena, &snapshot) == OK &&
	    backup_decode_entries(&snapshot, &arena, &entries) == OK)
		entry = backup_find_entry(&entries, &erasure.restored_id, 0);
	bool has_records = entry && entry->as_of_ms == 0 && entry->end > 0;

	arena_release(&arena);
	return has_records;
}

/* Otherwise the restored topic's first point would always come before the operator's commands. */
static bool refuses_restored_topic(const char *text)
{
	struct uuid backup_id;
	struct tier_key key;

	if (world.sim.now_us >= erasure.refused_until_us || !tier_key_parse_cluster(text, &backup_id))
		return false;
	return backup_key_parse(&backup_id, str_of(text), &key) && uuid_eq(&key.topic_id, &erasure.restored_id);
}

static bool has_object(bool (*matches)(const struct sim_object *object))
{
	for (uint32_t i = 0; i < bucket.n; i++)
		if (matches(bucket.objects[i]))
			return true;
	return false;
}

/* With a shorter retention than a week, the objects also expire. */
static void on_delete(void *ctx, const struct sim_object *object)
{
	(void)ctx;
	if (backups.retention_ms != BACKUPS_WEEK_MS || !is_of_kept_topic(object))
		return;
	if (erasure.names_sent < 2)
		violation("ERASURE", "%s is deleted before the operator has given both names", object->key);
	if (!erasure.has_successor_point && !has_object(is_point_of_restored_topic))
		violation("ERASURE", "%s is deleted before the restored topic has a point", object->key);
	erasure.has_successor_point = true;
}

/* A broker that lags refuses it. The node goes by itself if the backup expires. */
static void delete_backup(const char *name)
{
	const struct delete_backup_request request = { .topic = str_of(name), .only_id = erasure.kept_id };
	struct delete_backup_response response = { .error_code = KAFKA_REQUEST_TIMED_OUT };

	erasure.names_sent++;
	backups_await("the cluster does not delete the backup of", request.topic);
	while (response.error_code != KAFKA_NONE && meta_backup_node(world.meta, BACKUP_TOPICS, &erasure.kept_id, -1)) {
		backups_call(NULL, KAFKA_DELETE_BACKUP, &request, &response);
		trace("operator", "deletes the backup of %s: %s", name, kafka_error_name(response.error_code));
		backups_run_for(5 * MS);
	}
}

void erasure_run(void)
{
	const char *const names[] = { USED_TOPIC, KEPT_TOPIC };
	uint32_t first = random_below(2);

	erasure.kept_id = meta_topic(world.meta, STR(KEPT_TOPIC))->id;
	erasure.restored_id = meta_topic(world.meta, STR(USED_TOPIC))->id;
	bucket.on_delete = on_delete;
	bucket.faults.refuses_put = refuses_restored_topic;
	erasure.refused_until_us = world.sim.now_us + random_between(0, 30 * SECONDS);
	if (one_in(2))
		take_back_cause_fault();
	calls_delete_topic(KEPT_TOPIC);
	delete_backup(names[first]);
	if (one_in(4))
		backups_run_for(random_between(0, 2 * SECONDS));
	delete_backup(names[1 - first]);
	if (one_in(2))
		take_back_cause_fault();
	backups_await("the store keeps objects of", STR(KEPT_TOPIC));
	while (has_object(is_of_kept_topic))
		backups_run_for(50 * MS);
	count(erasures);
}
