/* postponed.c - see postponed.h. */
#include "control/postponed.h"

#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

#define INTERVAL_US 200000
#define RETRIES_MAX 50
#define REQUESTS_MAX 64
#define CHUNK_BYTES 4096

struct postponed_request {
	struct postponed_request *next;
	struct arena arena;		/* of the request's strings */
	struct http_request request;
	struct http_exchange *exchange;
	int retries;
	struct http_header headers[];
};

static const char *copy_bytes(struct arena *arena, const char *p, size_t len)
{
	char *copy = arena_alloc(arena, len + 1);

	must(copy != NULL);
	return len > 0 ? memcpy(copy, p, len) : copy;
}

static const char *copy_text(struct arena *arena, const char *text)
{
	return text ? copy_bytes(arena, text, strlen(text)) : NULL;
}

/* The HTTP server has limited the request's size. */
static struct postponed_request *copy_request(const struct http_request *request)
{
	struct postponed_request *p = mem_alloc(sizeof *p + request->headers_n * sizeof *p->headers);

	arena_init(&p->arena, CHUNK_BYTES, SIZE_MAX);
	for (size_t i = 0; i < request->headers_n; i++)
		p->headers[i] = (struct http_header){ copy_text(&p->arena, request->headers[i].name),
						      copy_text(&p->arena, request->headers[i].value) };
	p->request = *request;
	p->request.method = copy_text(&p->arena, request->method);
	p->request.target = copy_text(&p->arena, request->target);
	p->request.headers = p->headers;
	p->request.body = copy_bytes(&p->arena, request->body, request->body_len);
	p->request.peer = copy_text(&p->arena, request->peer);
	return p;
}

static void on_timer(struct loop_timer *timer)
{
	struct postponed_queue *queue = timer->user;
	struct postponed_request *due = queue->head;

	queue->head = NULL;
	queue->n = 0;
	while (due) {
		struct postponed_request *next = due->next;

		queue->on_retry(queue->ctx, &due->request, due->exchange, due->retries + 1);
		arena_release(&due->arena);
		mem_free(due);
		due = next;
	}
}

bool postponed_can_add(const struct postponed_queue *queue, int retries)
{
	return queue->n < REQUESTS_MAX && retries < RETRIES_MAX;
}

void postponed_add(struct postponed_queue *queue, const struct http_request *request, struct http_exchange *exchange,
		   int retries)
{
	struct postponed_request **tail = &queue->head;

	must(postponed_can_add(queue, retries));
	while (*tail)
		tail = &(*tail)->next;
	*tail = copy_request(request);
	(*tail)->exchange = exchange;
	(*tail)->retries = retries;
	if (queue->n++ > 0)
		return;
	queue->timer.fire = on_timer;
	queue->timer.user = queue;
	queue->loop->calls->timer_set(queue->loop, &queue->timer, INTERVAL_US);
}
