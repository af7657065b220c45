/* refusals.c - see refusals.h. */
#include "broker/worker/refusals.h"

#include <string.h>

#include "base/be.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/search.h"
#include "base/sip.h"
#include "base/vector.h"
#include "wire/batch.h"

#define PRODUCER_AT 43
#define PRODUCER_BYTES 10		/* the id and the epoch, which the sequence number follows */

struct batch_position refusals_position_of(struct bytes topic, int32_t partition, struct bytes records)
{
	static const struct sip_key key;	/* no secret: a collision affects only the client that makes it */

	if (records.len < BATCH_HEAD || records.p[BATCH_MAGIC_AT] != 2 ||
	    (int64_t)be64_get(records.p + PRODUCER_AT) < 0)
		return (struct batch_position){ .sequence = -1 };
	struct sip hash = sip_begin(&key);

	sip_more(&hash, topic.p, (size_t)max(topic.len, 0));
	sip_more(&hash, &partition, sizeof partition);
	sip_more(&hash, records.p + PRODUCER_AT, PRODUCER_BYTES);
	return (struct batch_position){
		sip_end(hash), (int32_t)be32_get(records.p + PRODUCER_AT + PRODUCER_BYTES)
	};
}

/* Sets ret_index to where the stream is, or belongs. */
static bool find_stream(const struct refusals *r, uint64_t stream, uint32_t *ret_index)
{
	uint32_t at = lower_bound(i, r->n, r->last[i].stream < stream);

	*ret_index = at;
	return at < r->n && r->last[at].stream == stream;
}

/* Sequence numbers wrap at 2^31. */
static bool is_after(int32_t sequence, int32_t other)
{
	uint32_t distance = ((uint32_t)sequence - (uint32_t)other) & INT32_MAX;

	return distance > 0 && distance <= INT32_MAX / 2;
}

bool refusals_precede(const struct refusals *r, struct batch_position at)
{
	uint32_t i;

	return at.sequence >= 0 && find_stream(r, at.stream, &i) && is_after(at.sequence, r->last[i].sequence);
}

bool refusals_would_be_first(const struct refusals *r, struct batch_position at)
{
	uint32_t i;

	if (at.sequence < 0 || r->n == REFUSALS_MAX)
		return false;
	return !find_stream(r, at.stream, &i);
}

static void insert_stream(struct refusals *r, uint32_t i, struct batch_position at)
{
	if (r->n == REFUSALS_MAX)
		r->n = i = 0;
	vector_make_room(r->last, r->n, r->capacity);
	memmove(&r->last[i + 1], &r->last[i], (r->n++ - i) * sizeof *r->last);
	r->last[i] = at;
}

void refusals_note_result(struct refusals *r, struct batch_position at, bool retriable)
{
	uint32_t i;

	if (at.sequence < 0)
		return;
	if (!find_stream(r, at.stream, &i)) {
		if (retriable)
			insert_stream(r, i, at);
	} else if (retriable) {
		r->last[i] = at;
	} else if (!is_after(r->last[i].sequence, at.sequence)) {	/* an earlier batch may get its result later */
		memmove(&r->last[i], &r->last[i + 1], (--r->n - i) * sizeof *r->last);
		if (r->n == 0)
			refusals_release(r);
	}
}

void refusals_release(struct refusals *r)
{
	mem_free(r->last);
	*r = (struct refusals){ 0 };
}
