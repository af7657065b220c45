/* shortfall.c - see shortfall.h. */
#include "shortfall.h"

#include "base/array.h"
#include "base/minmax.h"
#include "json/record.h"
#include "log/log.h"
#include "meta/state.h"
#include "os/disk/disk_os.h"
#include "tools/admin_command.h"
#include "wire/offset_gaps.h"

#define OPEN_FILES_MAX 16
#define ROWS_MAX 20

struct scan {
	const struct backup_source *source;
	struct disk *disk;
	json_t *longest;		/* by topic id and partition */
};

/* ---- the volumes ---- */

/* The offset after the last whole batch from this position on; -1: there is none. */
static int64_t walk_to_end(struct disk *disk, int file, uint64_t position)
{
	struct log_walk walk;
	struct log_head head;
	int64_t end = -1;
	uint64_t bytes;

	if (disk->calls->size(disk, file, &bytes) != OK || position >= bytes)
		return -1;
	log_walk_init(&walk, disk, file, bytes, false);
	for (; log_walk_head(&walk, position, &head) == OK; position += head.bytes)
		end = head.last_offset + 1;
	return end;
}

/* Only the last segment's tail is read. */
static int64_t find_log_end(struct disk *disk, const struct log_replica *replica)
{
	struct log_index_entry last;
	const uint64_t *bases;
	uint32_t n, handle;
	int64_t end = -1;
	int file;

	if (log_segments(replica, &bases, &n) != OK || n == 0)
		return 0;
	uint64_t base = bases[n - 1];

	if (log_files_get(replica, base, LOG_SEGMENT, DISK_RDONLY, &file, &handle) != OK)
		return (int64_t)base;
	if (log_index_last(replica, base, log_index_count(replica, base), &last))
		end = walk_to_end(disk, file, last.pos);
	if (end < 0)
		end = walk_to_end(disk, file, 0);
	log_files_put(replica->files, handle);
	return max(end, (int64_t)base);
}

/*
 * A restored cluster continues its original's backup after a gap, so the point may end far above the original's logs.
 * What such a log has within the gap is in no restore point. Returns the gap's start, or -1 if the log ends in none.
 */
static int64_t find_gap_around(const struct backup_topic *topic, int32_t partition, int64_t log_end)
{
	struct offset_gaps gaps = { .bounds_n = 0 };

	origin_gaps_find(topic->gaps, partition, &gaps);
	for (int32_t i = 0; i < gaps.bounds_n; i += 2)
		if (gaps.bounds[i] < log_end && log_end < gaps.bounds[i + 1])
			return gaps.bounds[i];
	return -1;
}

static void compare_log(struct scan *scan, const struct log_replica *replica, const struct uuid *id, const char *path)
{
	const struct backup_source *s = scan->source;
	const struct backup_entries_entry *entry = backup_find_entry(&s->entries, id, replica->partition);
	int64_t start = entry ? entry->end : 0, end = find_log_end(scan->disk, replica);
	struct str topic = str_of(replica->topic);
	char key[UUID_TEXT + 16];

	uuid_text(id, key);
	snprintf(key + UUID_TEXT, sizeof key - UUID_TEXT, "-%d", (int)replica->partition);
	for (const struct source_topic *t = s->topics; t < array_end(s->topics, s->topics_n); t++) {
		if (!uuid_eq(&t->stored.id, id))
			continue;
		int64_t gap_start = find_gap_around(&t->stored, replica->partition, end);

		topic = t->stored.name;
		if (gap_start >= 0)
			start = min(start, gap_start);
	}
	if (end <= start || end <= record_int(json_object_get(scan->longest, key), "end"))
		return;
	json_object_set_new(scan->longest, key,
			    json_pack("{so si sI sI so}", "topic", str_to_json(topic), "partition",
				      (int)replica->partition, "start", (json_int_t)start, "end", (json_int_t)end,
				      "directory", str_to_json(str_of(path))));
}

/* False: this entry of the directory, which has this path, is no partition's. */
static bool scan_partition(struct scan *scan, const char *directory, const char *name, const char *path)
{
	char topic_text[LOG_PATH_MAX];
	struct log_replica replica = { .log_dir = directory, .topic = topic_text };
	struct str topic;
	struct uuid id;

	if (!log_folder_is(name, &topic, &replica.partition) || log_topic_id_read(scan->disk, path, &id) != OK)
		return false;
	if (meta_topic_internal(topic))
		return true;
	snprintf(topic_text, sizeof topic_text, "%.*s", (int)topic.len, topic.p);
	replica.files = log_files_new(scan->disk, OPEN_FILES_MAX);
	compare_log(scan, &replica, &id, path);
	log_files_free(replica.files);
	return true;
}

/* Adds the paths of its other entries to `others`, unless that is NULL. */
static int scan_directory(struct scan *scan, const char *directory, json_t *others)
{
	struct log_path path;
	struct buf names;
	int err = log_list(scan->disk, directory, &names);

	if (err != OK)
		return err;
	for (size_t at = 0; at < names.len; at += strlen((char *)names.p + at) + 1) {
		const char *name = (char *)names.p + at;

		log_path_init(&path, directory);
		log_path_add(&path, "/");
		log_path_add(&path, name);
		if (!scan_partition(scan, directory, name, path.s) && others)
			json_array_append_new(others, json_string_nocheck(path.s));
	}
	buf_release(&names);
	return OK;
}

json_t *shortfall_find_newer_records(const struct cli *c, const struct backup_source *s)
{
	static struct disk *disk;	/* it lives as long as the process */
	const char *directory = cli_value(c, "log-dir", NULL), *key;

	if (!directory || !backup_is_point(s))
		return NULL;
	if (!disk)
		disk = disk_os_new(NULL, 0);
	struct scan scan = { s, disk, json_object() };
	json_t *others = json_array(), *list = NULL, *found;
	int err = scan_directory(&scan, directory, others);

	if (err == OK)
		list = json_array();
	else
		printable_line(stderr, "note: %s cannot be read: %s", directory, err_text(err));
	for (size_t i = 0; i < json_array_size(others); i++)
		(void)scan_directory(&scan, json_string_value(json_array_get(others, i)), NULL);
	json_object_foreach(scan.longest, key, found)
		json_array_append(list, found);
	json_decref(scan.longest);
	json_decref(others);
	return list;
}

void shortfall_print_newer_records(const json_t *list)
{
	size_t n = json_array_size(list);

	if (n == 0)
		return;
	struct cli_table *table =
		cli_table_new(5, (const char *const[]){ "TOPIC", ">PARTITION", ">FROM", ">OFFSETS", "DIRECTORY" });

	puts("The brokers' volumes contain at least these records after the restore point. Save them before you "
	     "delete a volume:");
	for (size_t i = 0; i < n && i < ROWS_MAX; i++) {
		const json_t *row = json_array_get(list, i);

		cli_table_cell(table, "%s", record_text(row, "topic"));
		cli_table_cell(table, "%d", (int)record_int(row, "partition"));
		cli_table_cell(table, "%lld", (long long)record_int(row, "start"));
		cli_table_cell(table, "%lld", (long long)(record_int(row, "end") - record_int(row, "start")));
		cli_table_cell(table, "%s", record_text(row, "directory"));
	}
	cli_table_print(table, stdout);
	if (n > ROWS_MAX)
		printf("And %zu more partitions. To list them all, verify the backup with --output json.\n",
		       n - ROWS_MAX);
}

/* ---- earlier losses ---- */

json_t *shortfall_find_earlier_losses(struct backup_source *s)
{
	struct backup_loss losses[BACKUP_LOSSES_NAMED];
	uint32_t n = backup_find_losses(s, losses);
	json_t *list = json_array();

	for (const struct backup_loss *loss = losses; loss < losses + n; loss++)
		json_array_append_new(list, json_pack("{so si sI}", "topic", str_to_json(loss->topic), "partition",
						      (int)loss->partition, "last_point_ms",
						      (json_int_t)loss->point_ms));
	return list;
}

void shortfall_print_earlier_losses(const json_t *list)
{
	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *loss = json_array_get(list, i);
		struct str topic = str_of(record_text(loss, "topic"));

		printable_line(stdout, BACKUP_LOSS_FORMAT, (int)topic.len, topic.p, (int)record_int(loss, "partition"),
			       (long long)record_int(loss, "last_point_ms"));
	}
}

/* ---- the age ---- */

void shortfall_print_age(int64_t complete_ms)
{
	char room[32];

	if (complete_ms > 0)
		printf("Records of the last %s may be missing.\n",
		       backup_duration(backup_wall_ms() - complete_ms, room));
	else
		puts("The backup's age is unknown, so records of any age may be missing.");
}

int64_t shortfall_read_max_age(const struct cli *c)
{
	if (!cli_has(c, "max-age"))
		return 0;
	int64_t age_ms = backup_parse_duration(cli_value(c, "max-age", ""));

	return age_ms < 0 ? -1 : max(backup_wall_ms() - age_ms, 1);
}

bool shortfall_check_age(int64_t complete_ms, int64_t earliest_ms)
{
	if (earliest_ms == 0 || complete_ms >= earliest_ms)
		return true;
	fflush(stdout);
	cli_error("the backup is older than --max-age allows", NULL,
		  "`moldau health` shows what the backup is waiting for.");
	return false;
}
