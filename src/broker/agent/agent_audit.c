/*
 * agent_audit.c - moves the workers' audit lines to the quorum, where they wait for the control plane.
 *
 * A broker has a fixed number of nodes for them. While all are taken, lines stay in the queue. After a lost response,
 * they may be written twice.
 */
#include "base/strings.h"
#include "base/text.h"
#include "broker/agent/agent.h"
#include "broker/audit_queue.h"
#include "broker/security.h"

/* With 60 brokers, all nodes still fit one response of the quorum. */
#define SLOTS 64
#define CHUNK_BYTES 6144

static void on_written(void *ctx, int err, int64_t zxid, const struct q_op_result *v, uint32_t n)
{
	struct agent *a = ctx;
	size_t bytes = a->security.audit_bytes;

	(void)zxid, (void)v, (void)n;
	a->security.audit_bytes = 0;
	if (err != OK)
		return;
	audit_queue_consume(a->env, a->security.audit_worker, bytes);
	agent_audit_flush(a);
}

static void write_lines(struct agent *a, struct bytes lines)
{
	char path[AUTH_PATH_MAX];
	struct text t = text_open(path, sizeof path);
	struct buf value;

	text_add(&t, AUTH_AUDIT_PATH "/");
	text_i64(&t, a->env->node_id);
	text_add(&t, "-");
	text_i64(&t, a->security.audit_slot++ % SLOTS);
	buf_init(&value, (size_t)2 * CHUNK_BYTES);
	auth_encode_blob(lines, &value);
	a->security.audit_bytes = (size_t)lines.len;
	q_multi(a->q, &(struct q_op){ .kind = Q_CREATE, .path = str_of(path), .value = bytes_of_buf(&value),
				      .version = -1 }, 1, on_written, a);
	buf_release(&value);
}

void agent_audit_flush(struct agent *a)
{
	struct agent_security *s = &a->security;
	struct buf lines;

	if (!a->env->security || !a->env->security->state->collects_audit_events || s->audit_bytes > 0 || !a->q ||
	    q_state(a->q) != Q_READY)
		return;
	buf_init(&lines, CHUNK_BYTES);
	for (int i = 0; i < audit_queue_rings(a->env) && lines.len == 0; i++) {
		s->audit_worker = (s->audit_worker + 1) % audit_queue_rings(a->env);
		audit_queue_peek(a->env, s->audit_worker, CHUNK_BYTES, &lines);
	}
	if (lines.len > 0)
		write_lines(a, bytes_of_buf(&lines));
	buf_release(&lines);
}
