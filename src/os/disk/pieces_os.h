/*
 * pieces_os.h - reads and writes within the budget for background work (io/budget.h). Only disk_os.c includes it.
 *
 * A cloud's volume serves requests in their order, and a sync is several requests in a row. Each of them waits for all
 * that is queued, so a reader with megabytes in flight takes nearly the whole volume. One small piece at a time delays
 * a sync little. These functions sleep, so no event loop may call them. A budget that is NULL has no limit.
 */
#ifndef OS_DISK_PIECES_OS_H
#define OS_DISK_PIECES_OS_H

#include "io/budget.h"
#include "io/disk.h"

struct pieces_os_payer {
	struct budget *budget;
	bool keeps_up;			/* with the producers: budget_pay_to_keep_up() */
};

/* Brings the range of a request into the page cache. Errors are left to the read that follows. */
void pieces_os_read_ahead(struct pieces_os_payer payer, struct disk *disk, const struct disk_op *op);
/* See write_behind() of io/disk.h. */
int pieces_os_write(struct pieces_os_payer payer, int file, uint64_t off, uint64_t bytes);
/* Writes a range in one piece, outside the budget. 0 bytes: up to the end. */
int pieces_os_write_at_once(int file, uint64_t off, uint64_t bytes);

#endif
