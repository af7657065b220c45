/*
 * fetch_convert.h - the response to Fetch 0-3, whose consumers read only the message formats before Kafka 0.11.
 *
 * Such a request is served like any other up to its encoded response. Then the file ranges of that response are read
 * into memory and converted off the loop (wire/downconvert.h).
 */
#ifndef BROKER_FETCH_CONVERT_H
#define BROKER_FETCH_CONVERT_H

#include "broker/worker/api/fetch.h"
#include "broker/worker/conn.h"

#define FETCH_FIRST_BATCH_VERSION 4			/* the first one whose consumers read record batches */
#define FETCH_CONVERT_MAX_BYTES ((uint64_t)8 << 20)	/* of one response, which is held in memory */

struct fetch_conversion {
	struct req *q;
	struct reply *reply;		/* from fetch_encode() of the following */
	struct fetch_want **wants;
	const struct fetch_got *got;
	uint32_t n;
	uint64_t max_bytes;
	/*
	 * A range held nothing that the old formats can express, such as a transaction marker. Its consumer would ask
	 * for it for ever, so the offset in `wants` was moved past it and the reply dropped: read again.
	 */
	void (*read_again)(struct req *q);
};

/* Takes the reply, and later either finishes the request or calls read_again(). */
void fetch_convert_and_reply(const struct fetch_conversion *conversion);

#endif
