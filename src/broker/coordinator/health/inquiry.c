/* inquiry.c - the connections and calls of a round; see inquiry.h. */
#include "broker/coordinator/health/inquiry.h"

#include "base/assert.h"
#include "broker/inter_broker.h"

#define CLIENT_ID "moldau-group-health"
#define TIMEOUT_MS 5000			/* without any response of a broker */
#define RESPONSE_BYTES_MAX (UINT32_C(128) << 20)
#define ARENA_CHUNK (16u << 10)

struct inquiry_link {
	int32_t broker;
	struct kafka_client *client;	/* NULL: the broker is down */
	struct inquiry_link *next;
};

struct sent_call {
	struct inquiry *inquiry;
	struct inquiry_link *link;
	struct inquiry_call call;
};

void inquiry_init(struct inquiry *inquiry, struct gproc *p, struct lag_watch *watch)
{
	*inquiry = (struct inquiry){ .p = p, .watch = watch };
	arena_init(&inquiry->arena, ARENA_CHUNK, SIZE_MAX / 2);	/* the limits of watch.h bound it */
}

void inquiry_end(struct inquiry *inquiry)
{
	for (const struct inquiry_link *link = inquiry->links; link; link = link->next)
		kafka_client_free(link->client);
	arena_release(&inquiry->arena);
	inquiry_init(inquiry, inquiry->p, inquiry->watch);
}

void *inquiry_allocate(struct inquiry *inquiry, size_t n, size_t size)
{
	void *v = arena_array(&inquiry->arena, n + 1, size);

	must(v != NULL);
	return v;
}

static struct inquiry_link *find_link(struct inquiry *inquiry, int32_t broker)
{
	struct inquiry_link *link = inquiry->links;

	while (link && link->broker != broker)
		link = link->next;
	if (link)
		return link;
	link = inquiry_allocate(inquiry, 1, sizeof *link);
	*link = (struct inquiry_link){ .broker = broker, .next = inquiry->links };
	link->client = inter_broker_client(inquiry->p->env, inquiry->p->im, broker, CLIENT_ID, RESPONSE_BYTES_MAX);
	inquiry->links = link;
	return link;
}

static void on_result(void *ctx, int err, const void *response)
{
	const struct sent_call *sent = ctx;

	sent->inquiry->outstanding--;
	if (err != OK)
		return;
	kafka_client_extend_timeouts(sent->link->client, TIMEOUT_MS);
	sent->call.on_response(sent->inquiry, &sent->call, response);
}

void inquiry_send(struct inquiry *inquiry, const struct inquiry_call *call)
{
	struct inquiry_link *link = find_link(inquiry, call->broker);

	if (!link->client)
		return;
	struct sent_call *sent = inquiry_allocate(inquiry, 1, sizeof *sent);

	*sent = (struct sent_call){ inquiry, link, *call };
	sent->call.request = NULL;
	inquiry->outstanding++;
	kafka_client_send(link->client, call->key, call->version, call->request, TIMEOUT_MS, on_result, sent);
}

int32_t inquiry_find_leader(const struct inquiry *inquiry, const struct log_key *key, struct image_topic *ret_topic)
{
	const struct image *image = inquiry->p->im;
	struct image_part part;

	if (!image_topic_by_id(image, &key->topic, ret_topic) || !image_part(image, ret_topic, key->partition, &part))
		return -1;
	return part.leader;
}
