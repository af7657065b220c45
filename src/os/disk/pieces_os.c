/* pieces_os.c - see pieces_os.h. */
#include "os/disk/pieces_os.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "os/clock_os.h"

#define PIECE_BYTES_MAX (UINT64_C(1) << 20)

static uint64_t now_us(void)
{
	return clock_os()->mono_us(clock_os());
}

static uint64_t choose_piece(const struct budget *budget, uint64_t left)
{
	left = min(left, PIECE_BYTES_MAX);
	return budget ? budget_piece(budget, left) : left;
}

/* A thread pays before its piece. If all paid afterwards, their first pieces would be one burst. */
static void wait_for_turn(struct budget *budget, uint64_t bytes, uint64_t deadline_us)
{
	uint64_t began_us = now_us(), us = budget ? budget_pay(budget, bytes, began_us) : 0;

	if (us > 0 && began_us < deadline_us)
		(void)usleep((useconds_t)min(us, deadline_us - began_us));
}

/* The advice reads only what it names, but a read that misses the cache reads ahead. */
void pieces_os_read_ahead(struct budget *budget, struct disk *disk, const struct disk_op *op)
{
	uint64_t end = op->off + op->len;

	for (uint64_t off = op->off, bytes; off < end; off += bytes) {
		char last;

		bytes = choose_piece(budget, end - off);
		if (disk->calls->is_warm(disk, op->file, off, bytes))
			continue;
		wait_for_turn(budget, bytes, op->submitted_us + BUDGET_READ_US_MAX);
		(void)posix_fadvise(op->file, (off_t)off, (off_t)bytes, POSIX_FADV_WILLNEED);
		if (pread(op->file, &last, 1, (off_t)(off + bytes - 1)) != 1)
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

int pieces_os_write(struct budget *budget, int file, uint64_t off, uint64_t bytes)
{
	int err = OK;

	for (uint64_t end = off + bytes; off < end && err == OK;) {
		uint64_t piece = choose_piece(budget, end - off);

		wait_for_turn(budget, piece, UINT64_MAX);
		err = pieces_os_write_at_once(file, off, piece);
		off += piece;
	}
	return err;
}
