/* slot_queue.h - slots in their order of arrival. */
#ifndef BROKER_STORAGE_SLOT_QUEUE_H
#define BROKER_STORAGE_SLOT_QUEUE_H

#include <stdint.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

struct slot_queue {			/* all zero: empty */
	uint32_t *v;
	uint32_t first, n, capacity;
};

static inline void slot_queue_push(struct slot_queue *q, uint32_t slot)
{
	if (q->first + q->n == q->capacity && q->first > q->n) {
		memcpy(q->v, q->v + q->first, q->n * sizeof *q->v);
		q->first = 0;
	} else if (q->first + q->n == q->capacity) {
		q->capacity = q->capacity * 2 + 64;
		q->v = mem_resize(q->v, q->capacity * sizeof *q->v);
	}
	q->v[q->first + q->n++] = slot;
}

static inline uint32_t slot_queue_peek(const struct slot_queue *q)
{
	must(q->n > 0);
	return q->v[q->first];
}

static inline uint32_t slot_queue_pop(struct slot_queue *q)
{
	uint32_t slot = slot_queue_peek(q);

	q->first++;
	q->n--;
	return slot;
}

#endif
