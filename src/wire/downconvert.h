/*
 * downconvert.h - stored record batches as message sets of magic 0 or 1, for consumers older than Kafka 0.11.
 *
 * The messages are not compressed, whatever the codec of their batch. The old formats have no headers and no control
 * records, so both are left out; magic 0 has no timestamps either.
 */
#ifndef WIRE_DOWNCONVERT_H
#define WIRE_DOWNCONVERT_H

#include "wire/batch.h"

struct downconvert {
	int8_t magic;			/* 0 or 1 */
	int64_t from_offset;		/* earlier records are left out */
	size_t max_bytes;		/* of the messages; only the first one may exceed it */
	struct batch_port *port;
	struct buf *scratch;		/* for decompressed records, which its limit bounds */
};

/*
 * Appends the messages for the whole batches in `batches` to `out`. After an error, `out` holds the messages before
 * it. E_CRC, E_BAD, E_SHORT, E_VERSION: a batch is damaged. E_LIMIT: `scratch` or `out` is too small.
 */
int downconvert_batches(const struct downconvert *options, const uint8_t *batches, size_t len,
			struct buf *out) MUST_CHECK;

#endif
