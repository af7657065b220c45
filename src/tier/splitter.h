/* splitter.h - finds the batches in bytes that arrive in pieces, and keeps only the first bytes of each. */
#ifndef TIER_SPLITTER_H
#define TIER_SPLITTER_H

#include "log/log.h"

#define TIER_SPLITTER_KEEPS 128		/* enough for a transaction marker */

struct tier_splitter {			/* zero before first use */
	bool skips_crc;			/* the caller has a checksum of its own */
	struct log_head head;		/* of the current batch, once it has LOG_HEAD_BYTES */
	uint32_t seen;			/* bytes of the current batch; 0: between two batches */
	uint32_t crc;			/* the batch's, so far */
	uint8_t first[TIER_SPLITTER_KEEPS];
};

/*
 * Takes bytes from *p up to the end of a batch. OK: a batch with a right CRC has ended; `head` and `first` describe
 * it until the next call. E_SHORT: all bytes were taken. E_BAD, E_CRC.
 */
int tier_splitter_next(struct tier_splitter *s, const uint8_t **p, size_t *n) MUST_CHECK;

#endif
