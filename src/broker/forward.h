/*
 * forward.h - frames between a worker and the processes that answer for it (agent, groups).
 *
 * A worker that meets an API served elsewhere (wire/kafka_api.h, column `served_by`) sends the whole
 * Kafka request on, and relays the answer untouched. Frames on the unix sockets:
 *
 *   request   u32 length | u64 id | u8 version = 1 | u8 listener | u16 peer length | peer text
 *             | the Kafka request frame (header + body, without its own length word)
 *   notice    u32 length = 1 | u8 forward_notice, to the groups process; it gets no reply
 *   reply     u32 length | u64 id | u8 status | the Kafka response frame (without its length word)
 *
 * On a secured broker, the peer text of a client's request is followed by a 0 and the client's identity (security.h).
 * The peer text of a telemetry request is "address port software-name software-version" instead.
 * In a commit of offsets, the listener's byte may have the flags in FORWARD_COMMIT_FLAGS.
 *
 * status: 0 answer; 1 no answer is to be sent (the worker closes the client's connection);
 * 2 the peer cannot serve now (the worker answers the API's own retriable error);
 * 3 a large answer without any error code, which the worker need not decode (worker/traffic/errors.h).
 */
#ifndef BROKER_FORWARD_H
#define BROKER_FORWARD_H

#include <stdint.h>

#define FORWARD_VERSION 1
#define FORWARD_MEANS_EPOCH_ZERO 0x80	/* the client has QUIRK_MEANS_EPOCH_ZERO */
#define FORWARD_ASKS_FOR_EPOCH 0x40	/* the client has QUIRK_ASKS_FOR_EPOCH */
#define FORWARD_COMMIT_FLAGS (FORWARD_MEANS_EPOCH_ZERO | FORWARD_ASKS_FOR_EPOCH)
/* Bytes of a client's request that each of them takes. The worker sends no longer one: it would close the stream, and
 * with it what others wait for. */
#define FORWARD_AGENT_MAX (UINT32_C(16) << 20)
#define FORWARD_GROUPS_MAX (UINT32_C(128) << 20)
#define FORWARD_TIER_MAX 2048
#define FORWARD_HEAD_MAX 40960		/* what is before it in a frame */

enum forward_notice {
	FORWARD_HAS_ROOM = 0,
	FORWARD_IS_FULL = 1,		/* unread responses fill the worker's memory */
};

enum forward_status { FORWARD_ANSWER = 0, FORWARD_CLOSE = 1, FORWARD_LATER = 2, FORWARD_ANSWER_WITHOUT_ERRORS = 3 };

#endif
