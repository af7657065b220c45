/* queries.c - PlanRestore and ListRestorePoints, each as a task. See restores.h. */
#include "base/be.h"
#include "broker/forward_reply.h"
#include "broker/tier/restore/restores.h"
#include "broker/tier/restore/task.h"
#include "broker/own_request.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"
#include "wire/reflect.h"

#define HEAD_BYTES 12			/* id, version, listener, peer length */
#define QUERIES_MAX 4			/* each holds a point in memory, and has many requests in flight */

struct restore_query {
	struct restore_task task;	/* first member */
	struct restore_query *next;
	struct net_conn *conn;		/* NULL: the worker has gone */
	uint64_t id;
	uint8_t *frame;
	const struct kafka_api *api;
	int32_t correlation;
	struct arena arena;
	void *request, *response;	/* without a response, the client's connection is closed */
};

static void end_query(struct restore_task *task)
{
	struct restore_query *q = (struct restore_query *)task, **link = &task->t->queries;
	struct net *net = task->t->env->net;

	while (*link != q)
		link = &(*link)->next;
	*link = q->next;
	if (q->conn)
		forward_reply(net, q->conn, q->id, q->correlation, q->api->response, q->response);
	net->calls->frame_free(net, q->frame);
	arena_release(&q->arena);
	mem_free(q);
}

static void run_query(struct restore_task *task)
{
	struct restore_query *q = (struct restore_query *)task;

	if (q->api->key == KAFKA_PLAN_RESTORE)
		backup_respond_with_plan(&task->host, q->request, &q->arena, q->response);
	else
		backup_respond_with_points(&task->host, q->request, &q->arena, q->response);
}

static bool decode_request(struct restore_query *q, const uint8_t *p, size_t len)
{
	q->request = own_request_decode(p, len, API_TIER, &q->arena, &q->api, &q->correlation);
	if (!q->request)
		return false;
	/* A longer name would be cut, and so be another than the one whose permission was checked. */
	struct str topic = reflect_str(reflect_of(q->api->request, 0, q->request), "topic");

	if (topic.len > META_NAME_MAX || (topic.len > 0 && memchr(topic.p, 0, (size_t)topic.len)))
		return false;
	q->response = arena_alloc(&q->arena, q->api->response->size);
	return q->response != NULL;
}

static void refuse_as_busy(struct restore_query *q)
{
	struct reflect fields = reflect_of(q->api->response, 0, q->response);

	wire_init(q->api->response, q->response);
	reflect_set_number(fields, "error_code", KAFKA_THROTTLING_QUOTA_EXCEEDED);
	reflect_set_str(fields, "error_message",
			STR("The broker is busy reading the backup for other requests. Try again."));
	end_query(&q->task);
}

void restores_serve(struct tier *t, struct net_conn *conn, uint8_t *frame, uint32_t len)
{
	uint32_t skipped = len >= HEAD_BYTES ? HEAD_BYTES + (uint32_t)be16_get(frame + 10) : UINT32_MAX, running = 0;

	if (skipped > len || frame[8] != FORWARD_VERSION) {
		t->env->net->calls->frame_free(t->env->net, frame);
		t->env->net->calls->abort(conn);
		return;
	}
	for (const struct restore_query *other = t->queries; other; other = other->next)
		running++;
	struct restore_query *q = mem_alloc(sizeof *q);

	*q = (struct restore_query){ .task = { .t = t, .run = run_query, .on_end = end_query },
				     .next = t->queries,
				     .conn = conn,
				     .id = be64_get(frame),
				     .frame = frame };
	t->queries = q;
	arena_init(&q->arena, BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
	if (!decode_request(q, frame + skipped, len - skipped))
		end_query(&q->task);
	else if (running >= QUERIES_MAX)
		refuse_as_busy(q);
	else
		restore_task_start(&q->task);
}

void restores_forget_connection(struct tier *t, const struct net_conn *conn)
{
	for (struct restore_query *q = t->queries; q; q = q->next) {
		if (q->conn != conn)
			continue;
		q->conn = NULL;
		restore_task_stop(&q->task);
	}
}
