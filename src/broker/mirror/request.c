/* request.c - see request.h. */
#include "broker/mirror/request.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/be.h"
#include "broker/forward_reply.h"
#include "broker/mirror/copier.h"
#include "broker/own_request.h"
#include "wire/kafka_error.h"
#include "wire/reflect.h"

#define HEAD_BYTES 12			/* id, version, listener, peer length */
#define FRAME_MAX (FORWARD_AGENT_MAX + FORWARD_HEAD_MAX)
#define REQUESTS_MAX 64			/* of administrators, at once */
#define ARENA_CHUNK (16U << 10)
#define ARENA_MAX ((size_t)256 << 20)

struct peer {
	struct mirror_process *process;
	struct net_conn *conn;
};

static void free_request(struct request *q)
{
	struct mirror_process *p = q->process;
	struct request **at = &p->requests;

	while (*at != q)
		at = &(*at)->next;
	*at = q->next;
	p->requests_n--;
	p->env->loop->calls->timer_stop(p->env->loop, &q->retry);
	task_free(q->task);
	p->env->net->calls->frame_free(p->env->net, q->frame);
	arena_release(&q->arena);
	mem_free(q);
}

/* response NULL: the client's connection is closed. */
void request_respond(struct request *q, const void *response)
{
	if (q->peer)
		forward_reply(q->process->env->net, q->peer->conn, q->id, q->correlation, q->api->response, response);
	free_request(q);
}

void request_refuse(struct request *q, int16_t error, const char *format, ...)
{
	void *response = arena_alloc(&q->arena, q->api->response->size);
	char message[MIRROR_TEXT_BYTES];
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(message, sizeof message, format, arguments);
	va_end(arguments);
	if (response) {
		struct reflect fields = reflect_of(q->api->response, 0, response);

		wire_init(q->api->response, response);
		reflect_set_number(fields, "error_code", error);
		reflect_set_str(fields, "error_message", error == KAFKA_NONE ? STR_NULL : str_of(message));
	}
	request_respond(q, response);
}

static bool decode_request(struct request *q, const uint8_t *p, size_t len)
{
	q->message = own_request_decode(p, len, API_MIRROR, &q->arena, &q->api, &q->correlation);
	return q->message != NULL;
}

static void serve(struct request *q)
{
	struct mirror_status_response status;

	mirror_refresh_image(q->process);
	if (q->api->key == KAFKA_MIRROR_STATUS)
		request_respond(q, status_describe(q->process, q->message, &q->arena, &status) ? &status : NULL);
	else if (!q->process->image)
		request_refuse(q, KAFKA_REQUEST_TIMED_OUT, "The broker has not heard from its quorum yet. Try again.");
	else if (q->process->requests_n > REQUESTS_MAX)
		request_refuse(q, KAFKA_THROTTLING_QUOTA_EXCEEDED, "The broker is busy with other mirror requests.");
	else
		admin_serve(q);
}

static void on_retry(struct loop_timer *timer)
{
	serve(timer->user);
}

static void on_frame(void *user, struct net_conn *conn, uint8_t *frame, uint32_t len)
{
	struct peer *peer = user;
	struct mirror_process *p = peer->process;
	uint32_t skipped = len >= HEAD_BYTES ? HEAD_BYTES + (uint32_t)be16_get(frame + 10) : UINT32_MAX;

	if (skipped > len || frame[8] != FORWARD_VERSION) {
		p->env->net->calls->frame_free(p->env->net, frame);
		p->env->net->calls->abort(conn);
		return;
	}
	struct request *q = mem_alloc(sizeof *q);

	*q = (struct request){ .next = p->requests, .process = p, .peer = peer, .id = be64_get(frame), .frame = frame,
			       .retry = { .fire = on_retry, .user = q } };
	p->requests = q;
	p->requests_n++;
	arena_init(&q->arena, ARENA_CHUNK, ARENA_MAX);
	if (decode_request(q, frame + skipped, len - skipped))
		serve(q);
	else
		request_respond(q, NULL);
}

/* A request that changes something is finished all the same. */
static void on_close(void *user, struct net_conn *conn, int err)
{
	struct peer *peer = user;

	(void)conn, (void)err;
	for (struct request *q = peer->process->requests; q; q = q->next)
		if (q->peer == peer)
			q->peer = NULL;
	mem_free(peer);
}

void mirror_peer(struct role_env *env, int fd)
{
	static const struct net_events events = { .on_frame = on_frame, .on_close = on_close };
	struct peer *peer = mem_alloc(sizeof *peer);

	peer->process = env->role;
	if (env->net->calls->adopt(env->net, fd, &events, peer, FRAME_MAX, &peer->conn) != OK)
		mem_free(peer);
}
