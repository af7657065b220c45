/*
 * compact.h - the interface between a compaction round (part/part.h) and the code that understands records.
 *
 * src/part decides everything that follows from batch headers and the producer state: where a round ends, which batches
 * belong to aborted transactions, which markers have no data left and which batches must survive. The cleaner
 * (wire/compact.h) decides about the records inside a batch.
 */
#ifndef PART_COMPACT_H
#define PART_COMPACT_H

#include "part/part.h"

enum part_clean_flag {
	PART_CLEAN_ABORTED = 1U << 0,	/* the batch belongs to an aborted transaction: no record of it stays */
	PART_CLEAN_RETAIN = 1U << 1,	/* the batch must stay, if necessary without records */
};

struct part_cleaner {
	/* Adds the keys of a data batch from offset `from` on to the key map. E_LIMIT: the map is full, and *ret_end is
	 * the offset of the first record that is not in it. */
	int (*map)(struct part_cleaner *c, const uint8_t *batch, uint32_t bytes, int64_t from, int64_t *ret_end);
	/* Returns what stays of a batch: the batch itself, nothing (*ret_len = 0), or a copy that is valid until the
	 * next call. A control batch is passed only if no batch of its transaction is left. */
	int (*filter)(struct part_cleaner *c, const uint8_t *batch, uint32_t bytes, unsigned flags, const uint8_t **ret,
		      size_t *ret_len);
};

/* Does the next step of a round: builds the key map, or rewrites one group of segments. It may run on any thread. */
void part_compact_work_step(struct part_compaction *c, struct part_cleaner *cleaner);

#endif
