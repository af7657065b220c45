/* fetch_endpoints.c - the addresses of the leaders that a Fetch response refers its consumer to. See fetch.h. */
#include "broker/worker/api/fetch.h"

#include "broker/worker/api/api.h"
#include "broker/worker/worker.h"

void fetch_add_endpoint(struct req *q, int32_t id, uint32_t max, struct fetch_endpoints *e)
{
	struct image_broker b;
	struct image_endpoint at;

	for (uint32_t i = 0; i < e->n; i++)
		if (e->ids[i] == id)
			return;
	if (!image_broker_by_id(q->w->im, id, &b) || !api_endpoint(q, &b, &at))
		return;
	if (!e->at) {
		e->at = arena_array(&q->arena, max, sizeof *e->at);
		e->ids = arena_array(&q->arena, max, sizeof *e->ids);
		e->racks = arena_array(&q->arena, max, sizeof *e->racks);
	}
	if (!e->at || !e->ids || !e->racks)
		return;
	e->at[e->n] = at;
	e->ids[e->n] = id;
	e->racks[e->n++] = b.rack;
}
