/* journal.c - the format of journal files. See journal.h. */
#include "log/journal.h"

#include "base/crc32c.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/vector.h"

#define JOURNAL_MAGIC 0x4e4a4c4dU	/* "MLJN" */
#define NAME_MAX_BYTES 249U
#define WINDOW_BYTES (2 * LOG_JOURNAL_DATA_MAX)

struct file_header {
	uint32_t magic, version;
	uint64_t nonce, table_generation;
	uint32_t reserved;
	uint32_t crc;			/* of the fields above; every version has it here */
};
_Static_assert(sizeof(struct file_header) == 32, "written to disk");
_Static_assert(sizeof(struct log_journal_record) == 72, "written to disk");

void log_journal_path(struct log_path *p, const char *log_dir, unsigned which)
{
	log_path_init(p, log_dir);
	log_path_add(p, "/moldau-journal.");
	log_path_num(p, which, 1);
}

static size_t record_bytes(const struct log_journal_record *r)
{
	return sizeof *r + r->name_bytes + r->data_bytes;
}

static uint32_t record_crc(const uint8_t *p, const struct log_journal_record *r)
{
	return crc32c(0, p + sizeof r->crc, record_bytes(r) - sizeof r->crc);
}

void log_journal_seal(uint8_t *p)
{
	struct log_journal_record r;

	memcpy(&r, p, sizeof r);
	r.crc = record_crc(p, &r);
	memcpy(p, &r.crc, sizeof r.crc);
}

int log_journal_reset(struct disk *d, const char *log_dir, unsigned which, uint64_t nonce, uint64_t table_generation,
		      uint64_t keep_bytes, struct log_syncs *later)
{
	struct file_header h = { JOURNAL_MAGIC, LOG_JOURNAL_VERSION, nonce, table_generation, 0, 0 };
	struct log_path path;
	uint64_t bytes = 0;
	int file;

	h.crc = crc32c(0, &h, sizeof h - sizeof h.crc);
	keep_bytes = max(keep_bytes, sizeof h);
	log_journal_path(&path, log_dir, which);
	int err = d->calls->open(d, path.s, DISK_CREATE, &file);

	if (err)
		return err;
	err = d->calls->size(d, file, &bytes);
	if (!err && bytes > keep_bytes)
		err = d->calls->truncate(d, file, keep_bytes);
	if (!err)
		err = d->calls->pwritev(d, file, &(struct disk_piece){ &h, sizeof h }, 1, 0);
	if (!err)
		err = log_sync_and_close(d, later, file);
	else
		d->calls->close(d, file);
	return err ? err : log_sync_directory(d, later, log_dir);
}

/* ---- reading ---- */

struct reader {
	struct disk *disk;
	struct log_journal *journal;
	uint32_t capacity;
	uint8_t *window;
};

/* The length of the whole, valid record at p; 0: there is none within `bytes`. */
static size_t take_record(struct reader *rd, const uint8_t *p, size_t bytes, uint64_t nonce, unsigned which,
			  uint32_t at)
{
	struct log_journal *j = rd->journal;
	struct log_journal_record r;

	if (bytes < sizeof r)
		return 0;
	memcpy(&r, p, sizeof r);
	if (r.nonce != nonce || r.data_bytes > LOG_JOURNAL_DATA_MAX || r.name_bytes == 0 ||
	    r.name_bytes > NAME_MAX_BYTES || record_bytes(&r) > bytes || r.crc != record_crc(p, &r))
		return 0;
	vector_push(j->v, j->n, rd->capacity, (struct log_journal_entry){ r, which, at });
	return record_bytes(&r);
}

static int read_records(struct reader *rd, int file, uint64_t nonce, unsigned which)
{
	size_t used = 1;

	for (uint32_t at = LOG_JOURNAL_RECORDS_AT; used > 0 && at < INT32_MAX; at += (uint32_t)used) {
		size_t got;
		size_t taken;
		int err = rd->disk->calls->pread(rd->disk, file, rd->window, (size_t)WINDOW_BYTES, at, &got);

		if (err)
			return err;
		used = 0;
		while ((taken = take_record(rd, rd->window + used, got - used, nonce, which, at + (uint32_t)used)) > 0)
			used += taken;
	}
	return OK;
}

static int read_file(struct reader *rd, int file, unsigned which)
{
	struct file_header h;
	size_t got;
	int err = rd->disk->calls->pread(rd->disk, file, &h, sizeof h, 0, &got);

	if (err || got < sizeof h || (h.magic == 0 && h.crc == 0))	/* its creation was interrupted */
		return err;
	if (h.magic != JOURNAL_MAGIC || h.crc != crc32c(0, &h, sizeof h - sizeof h.crc)) {
		rd->journal->damaged = true;
		return OK;
	}
	if (h.version != LOG_JOURNAL_VERSION)
		return E_VERSION;
	rd->journal->table_generation[which] = h.table_generation;
	return read_records(rd, file, h.nonce, which);
}

static int compare_replicas(const struct log_journal_record *a, const struct log_journal_record *b)
{
	int order = memcmp(&a->topic_id, &b->topic_id, sizeof a->topic_id);

	return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static int compare_entries(const void *a, const void *b)
{
	const struct log_journal_entry *x = a;
	const struct log_journal_entry *y = b;
	uint64_t x_place = (uint64_t)x->file << 32 | x->at;
	uint64_t y_place = (uint64_t)y->file << 32 | y->at;
	int order = compare_replicas(&x->record, &y->record);

	return order != 0 ? order : (x_place > y_place) - (x_place < y_place);
}

int log_journal_read(struct disk *d, const char *log_dir, struct log_journal *ret)
{
	struct reader rd = { .disk = d, .journal = ret, .window = mem_resize(NULL, (size_t)WINDOW_BYTES) };
	int err = OK;

	*ret = (struct log_journal){ .v = NULL };
	for (unsigned which = 0; which < LOG_JOURNAL_FILES && !err; which++) {
		struct log_path path;
		int file;

		log_journal_path(&path, log_dir, which);
		err = d->calls->open(d, path.s, DISK_RDONLY, &file);
		if (!err) {
			err = read_file(&rd, file, which);
			d->calls->close(d, file);
		} else if (err == E_NOENT) {
			err = OK;
		}
	}
	mem_free(rd.window);
	if (err)
		mem_free(ret->v);
	else
		log_sort(ret->v, ret->n, sizeof *ret->v, compare_entries);
	return err;
}

uint32_t log_journal_replica_end(const struct log_journal *j, uint32_t first)
{
	uint32_t end = first + 1;

	while (end < j->n && compare_replicas(&j->v[first].record, &j->v[end].record) == 0)
		end++;
	return end;
}
