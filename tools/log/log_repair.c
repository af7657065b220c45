/* log_repair.c - moldau log repair: shows what a partition's log has lost and, with --apply, gives those offsets up. */
#include "log_repair.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/array.h"
#include "base/mem.h"
#include "base/vector.h"
#include "log/journal.h"
#include "log/repair.h"
#include "os/disk/disk_os.h"
#include "os/priv_os.h"

#define OPEN_FILES 16
#define PROGRESS_BYTES (UINT64_C(1) << 30)

struct repair {
	char directory[PATH_MAX];	/* of the partition */
	char log_dir[PATH_MAX];
	char topic[NAME_MAX + 1];
	struct disk *disk;
	struct log_replica replica;
	struct log_damage *damage;
	uint32_t n;
	uint64_t checked_bytes;
};

static bool on_damage(void *ctx, const struct log_damage *damage)
{
	struct repair *r = ctx;

	vector_append(r->damage, r->n, *damage);
	return true;
}

static void on_batch(void *ctx, uint32_t bytes)
{
	struct repair *r = ctx;
	uint64_t before = r->checked_bytes / PROGRESS_BYTES;

	r->checked_bytes += bytes;
	if (r->checked_bytes / PROGRESS_BYTES > before)
		(void)fprintf(stderr, "checked %llu GiB\n", (unsigned long long)before + 1);
}

static bool locate_partition(struct repair *r, const char *path)
{
	struct str topic;

	if (!realpath(path, r->directory)) {
		cli_error("cannot use the partition directory", path, strerror(errno));
		return false;
	}
	const char *name = strrchr(r->directory, '/') + 1;

	if (!log_folder_is(name, &topic, &r->replica.partition)) {
		cli_error("this is not a partition directory", path,
			  "Give a TOPIC-PARTITION directory inside log.dirs.");
		return false;
	}
	(void)snprintf(r->topic, sizeof r->topic, "%.*s", (int)topic.len, topic.p);
	(void)snprintf(r->log_dir, sizeof r->log_dir, "%.*s", (int)(name - 1 - r->directory), r->directory);
	r->replica.topic = r->topic;
	r->replica.log_dir = r->log_dir;
	return true;
}

/* Takes the broker's lock of the log directory, until the process ends. Root first becomes the directory's owner. */
static bool lock_log_dir(const struct repair *r)
{
	char text[PATH_MAX + 16];

	if (priv_become_owner(r->directory, text, sizeof text) != OK) {
		cli_error("cannot act as the owner of the directory", text, NULL);
		return false;
	}
	(void)snprintf(text, sizeof text, "%s/.lock", r->log_dir);
	int fd = open(text, O_RDONLY | O_CLOEXEC);

	if ((fd < 0 && errno == ENOENT) || (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) == 0))
		return true;
	if (fd >= 0 && errno == EWOULDBLOCK)
		cli_error("a broker is using this log directory", r->log_dir, "Stop the broker, then run this again.");
	else
		cli_error("cannot lock the log directory", text, strerror(errno));
	return false;
}

/* A broker that replayed the journal later would write at positions that the repair has moved. */
static bool flush_journal(const struct repair *r)
{
	int err = log_journal_flush(r->disk, r->log_dir);

	if (err)
		cli_error("cannot replay the journal of the log directory", err_text(err),
			  "Check the disk, and the permissions of moldau-journal.* and the partition directories.");
	return !err;
}

static bool inspect(struct repair *r)
{
	struct log_inspection in = { .replica = &r->replica, .on_damage = on_damage, .on_batch = on_batch, .ctx = r };
	int err = log_repair_read_bounds(r->disk, r->directory, &in);

	if (err) {
		cli_error("cannot tell which records were durable", err_text(err),
			  "The repair needs the partition's partition.metadata and the moldau-checkpoint "
			  "files above it.");
		return false;
	}
	err = log_repair_inspect(&in);
	if (err)
		cli_error("a file of the partition cannot be read", err_text(err),
			  "Check permissions. With bad sectors, replace the file by a copy made with ddrescue.");
	return !err;
}

static long long lost_offsets(const struct repair *r)
{
	long long sum = 0;

	for (uint32_t i = 0; i < r->n; i++)
		sum += r->damage[i].end_offset - r->damage[i].first_offset;
	return sum;
}

static void print_json(const struct repair *r, bool applied)
{
	json_t *ranges = json_array();

	for (const struct log_damage *d = r->damage; d < array_end(r->damage, r->n); d++)
		json_array_append_new(ranges, json_pack("{sI sI sI sI sI}", "first_offset", (json_int_t)d->first_offset,
			"last_offset", (json_int_t)d->end_offset - 1, "segment", (json_int_t)d->segment,
			"position", (json_int_t)d->pos, "bytes", (json_int_t)d->bytes));
	cli_print_json(json_pack("{sb sI so}", "applied", applied, "lost_offsets", (json_int_t)lost_offsets(r),
				 "ranges", ranges), JSON_INDENT(2));
}

static void print_table(const struct repair *r, bool applied)
{
	static const char *const heads[] = { ">FIRST-OFFSET", ">LAST-OFFSET", "CAUSE" };

	if (r->n == 0) {
		printf("No durable record is damaged or missing.\n");
		return;
	}
	struct cli_table *t = cli_table_new(3, heads);

	for (const struct log_damage *d = r->damage; d < array_end(r->damage, r->n); d++) {
		cli_table_cell(t, "%lld", (long long)d->first_offset);
		cli_table_cell(t, "%lld", (long long)d->end_offset - 1);
		if (d->bytes == 0)
			cli_table_cell(t, "a segment file is missing or too short");
		else
			cli_table_cell(t, "%llu damaged bytes at position %llu of %020llu.log",
				       (unsigned long long)d->bytes, (unsigned long long)d->pos,
				       (unsigned long long)d->segment);
	}
	cli_table_print(t, stdout);
	if (applied)
		printf("Dropped up to %lld record%s. Damaged segments are kept as *.log.damaged. Start the broker.\n",
		       lost_offsets(r), lost_offsets(r) == 1 ? "" : "s");
	else
		printf("--apply would drop these offsets (up to %lld record%s) and keep all other records. "
		       "Nothing was changed.\n",
		       lost_offsets(r), lost_offsets(r) == 1 ? "" : "s");
}

int log_repair_command(const struct cli *c, const char *directory)
{
	struct repair *r = mem_alloc(sizeof *r);
	int status = CLI_FAILED;

	r->disk = disk_os_new(NULL, 0);
	r->replica.files = log_files_new(r->disk, OPEN_FILES);
	if (locate_partition(r, directory) && (!cli_has(c, "apply") || (lock_log_dir(r) && flush_journal(r))) &&
	    inspect(r)) {
		bool applied = r->n > 0 && cli_has(c, "apply");
		int err = applied ? log_repair_apply(r->disk, &r->replica, r->damage, r->n) : OK;

		if (err)
			cli_error("the repair did not finish", err_text(err),
				  "Fix the cause, and run the repair again.");
		else if (cli_json(c))
			print_json(r, applied);
		else
			print_table(r, applied);
		status = !err && (applied || r->n == 0) ? CLI_OK : CLI_FAILED;
	}
	log_files_free(r->replica.files);
	mem_free(r->damage);
	mem_free(r);
	return status;
}
