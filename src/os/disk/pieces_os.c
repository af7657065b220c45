/* pieces_os.c - see pieces_os.h. */
#include "os/disk/pieces_os.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include "os/clock_os.h"

#define PIECE_BYTES_MAX (UINT64_C(1) << 20)
#define REQUEST_BYTES (UINT64_C(256) << 10)	/* what a cloud's volume counts as one request */
#define PIECE_PARTS 8

static uint64_t now_us(void)
{
	return clock_os()->mono_us(clock_os());
}

/* Each request of a sync waits behind one piece. Behind large ones, a rate that is too high would starve producers. */
static uint64_t choose_piece(const struct budget *budget, uint64_t left)
{
	uint64_t piece = budget ? budget_piece(budget, UINT64_MAX) : UINT64_MAX;
	uint64_t most = clamp(piece / PIECE_PARTS, REQUEST_BYTES, PIECE_BYTES_MAX);

	piece = min(piece, most);
	return min(piece, left);
}

/* A thread pays before its piece. If all paid afterwards, their first pieces would be one burst. */
static void wait_for_turn(struct pieces_os_payer payer, uint64_t bytes, uint64_t deadline_us)
{
	uint64_t began_us = now_us();

	if (!payer.budget)
		return;
	/* Reads past their deadline would keep the debt at its limit, and starve those that wait. */
	if (began_us >= deadline_us) {
		atomic_fetch_add(&payer.budget->spent_bytes, bytes);
		return;
	}
	uint64_t us = (payer.keeps_up ? budget_pay_to_keep_up : budget_pay)(payer.budget, bytes, began_us);

	if (us > 0)
		(void)usleep((useconds_t)min(us, deadline_us - began_us));
}

/*
 * Brings a piece into the page cache, and waits for its last byte. It uses posix_fadvise(), which reads only the given
 * range, because a plain read that misses the cache would read ahead beyond the budget.
 */
static bool read_piece(const struct budget *budget, int file, uint64_t off, uint64_t bytes)
{
	static pthread_mutex_t one_at_a_time = PTHREAD_MUTEX_INITIALIZER;
	bool is_limited = budget && atomic_load(&budget->bytes_per_s) != 0;
	char last;

	/* Many readers pass their deadlines together. Their pieces must not all queue before the producers' syncs. */
	if (is_limited)
		pthread_mutex_lock(&one_at_a_time);
	(void)posix_fadvise(file, (off_t)off, (off_t)bytes, POSIX_FADV_WILLNEED);
	bool is_read = pread(file, &last, 1, (off_t)(off + bytes - 1)) == 1;

	if (is_limited)
		pthread_mutex_unlock(&one_at_a_time);
	return is_read;
}

void pieces_os_read_ahead(struct pieces_os_payer payer, struct disk *disk, const struct disk_op *op)
{
	uint64_t end = op->off + op->len;

	for (uint64_t off = op->off, bytes; off < end; off += bytes) {
		bytes = choose_piece(payer.budget, end - off);
		if (disk->calls->is_warm(disk, op->file, off, bytes))
			continue;
		wait_for_turn(payer, bytes, op->submitted_us + BUDGET_READ_US_MAX);
		if (!read_piece(payer.budget, op->file, off, bytes))
			return;
	}
}

/* Linux reports a failed writeback to a descriptor once, so the sync that follows would not. */
int pieces_os_write_at_once(int file, uint64_t off, uint64_t bytes)
{
	if (sync_file_range(file, (off_t)off, (off_t)bytes, SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER) == 0)
		return OK;
	if (errno == ENOSYS)		/* as in some sandboxes; the sync does all the work then */
		return OK;
	return errno == ENOSPC || errno == EDQUOT ? E_NOSPC : E_IO;
}

int pieces_os_write(struct pieces_os_payer payer, int file, uint64_t off, uint64_t bytes)
{
	int err = OK;

	for (uint64_t end = off + bytes; off < end && err == OK;) {
		uint64_t piece = choose_piece(payer.budget, end - off);

		wait_for_turn(payer, piece, UINT64_MAX);
		err = pieces_os_write_at_once(file, off, piece);
		off += piece;
	}
	return err;
}
