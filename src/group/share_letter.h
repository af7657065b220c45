/*
 * share_letter.h - builds a batch of dead letters [KIP-1191] from the records that a share group gives up.
 *
 * A letter has Kafka's headers. A copy also has the record's key and value, and then the record's own headers, which
 * Kafka drops. Headers of Moldau's own have the topic's id, and say why a letter that should be a copy is none.
 */
#ifndef GROUP_SHARE_LETTER_H
#define GROUP_SHARE_LETTER_H

#include "group/share_window.h"
#include "wire/batch.h"

#define LETTER_HEADER_PREFIX "__dlq.errors."
#define LETTER_HEADER_TOPIC LETTER_HEADER_PREFIX "topic"
#define LETTER_HEADER_TOPIC_ID LETTER_HEADER_PREFIX "topic.id"
#define LETTER_HEADER_PARTITION LETTER_HEADER_PREFIX "partition"
#define LETTER_HEADER_OFFSET LETTER_HEADER_PREFIX "offset"
#define LETTER_HEADER_GROUP LETTER_HEADER_PREFIX "group"
#define LETTER_HEADER_DELIVERIES LETTER_HEADER_PREFIX "delivery.count"
#define LETTER_HEADER_MESSAGE LETTER_HEADER_PREFIX "message"
#define LETTER_HEADER_OMITTED LETTER_HEADER_PREFIX "copy.omitted"

/* Applications match these texts of Kafka's. */
#define LETTER_MESSAGE_REJECTED "Offset rejected by client."
#define LETTER_MESSAGE_EXCEEDED "Offset delivery count exceeded the threshold."

enum letter_copy {
	LETTER_NOT_WANTED,
	LETTER_COPIED,
	LETTER_REMOVED,			/* by retention or compaction */
	LETTER_TOO_LARGE,
	LETTER_DAMAGED,
	LETTER_NOT_PERMITTED,
};

struct letter_order {
	struct str group, topic;
	struct uuid topic_id;
	int32_t partition;
	const struct share_failure *failures;	/* in order of offset; at least one */
	int32_t failures_n;
	enum letter_copy copy;		/* LETTER_COPIED: from `fetched`. Otherwise it is true of all letters */
	struct bytes fetched;		/* the log from the first failure on; the last batch may be incomplete */
	int64_t timestamp;
	/* Of the dead-letter topic: */
	uint32_t batch_bytes_max, decompressed_bytes_max;
	int codec;			/* enum batch_codec; -1: any */
	int32_t level;
};

struct letter_batch {
	struct bytes bytes;		/* valid until letter_batch_release() */
	int32_t letters;		/* for so many of the first failures */
	int32_t omitted;		/* copies */
	enum letter_copy omission;	/* the reason of the last one, */
	int64_t omitted_offset;		/* and its record */
	struct batch_builder builder;
};

/*
 * False: `fetched` does not reach the first failure. The batch is above batch_bytes_max only if one letter without a
 * copy is. Release *ret in either case.
 */
bool letter_batch_build(const struct letter_order *order, struct batch_port *port, struct letter_batch *ret);
void letter_batch_release(struct letter_batch *batch);

#endif
