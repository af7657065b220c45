/* audit.c - see audit.h. */
#include "broker/worker/audit.h"

#include "auth/audit_changes.h"
#include "auth/audit_line.h"
#include "base/be.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "base/varint.h"
#include "broker/audit_queue.h"
#include "broker/security.h"
#include "broker/worker/api/guard.h"
#include "broker/worker/worker.h"
#include "wire/kafka_api.h"

#define REFUSALS_PER_SECOND 100
#define SCRATCH_CHUNK 16384
#define SCRATCH_MAX ((size_t)64 << 20)
#define CLIENT_ID_BYTES 40		/* fits into a line even if all are escaped */
#define ALWAYS_DECODED_BYTES 65536	/* of a request that is not malformed */
/* Consumers that assign their partitions themselves commit like a reset of offsets does, but every few seconds. */
#define COMMITS_PER_PERIOD 10
#define COMMIT_PERIOD_US (UINT64_C(3600) * 1000000)

struct audit_pending {
	struct worker *w;
	const char *action;
	char actor[AUDIT_VALUE_MAX + 200];	/* the fields that say who it is */
	char client_id[CLIENT_ID_BYTES + 1];	/* only of a commit: nothing else tells a consumer from a tool */
	struct buf changes;
};

static void describe_actor(struct conn *c, struct str principal, struct audit_pending *ret)
{
	const struct identity *who = &c->session.identity;
	struct text t = text_open(ret->actor, sizeof ret->actor);

	ret->w = c->w;
	audit_line_add(&t, "principal", principal.len >= 0 ? principal : who->principal);
	audit_line_add(&t, "address", str_of(c->w->env->net->calls->peer(c->nc)));
	if (principal.len < 0 && who->access_key.len < 64 && who->role_session.len <= 0)
		audit_line_add(&t, "accessKeyId", who->access_key);
}

static void add_count(struct text *line, const char *name, uint32_t count)
{
	if (count == 0)
		return;
	text_add(line, name);
	text_i64(line, count);
}

/* A client that retries repeats its refusal many times a second. */
static bool admits_refusal(struct worker *w, const struct text *line)
{
	struct audit_state *s = &w->audit_trail;
	uint64_t second = worker_now_us(w) / 1000000;
	uint32_t checksum = crc32c(0, line->p, line->len);

	if (second != s->second)
		*s = (struct audit_state){ .second = second, .dropped = s->dropped, .not_queued = s->not_queued };
	if (checksum == s->last_refusal || s->refusals == REFUSALS_PER_SECOND)
		return false;
	s->last_refusal = checksum;
	s->refusals++;
	return true;
}

static void write_change(void *ctx, const struct audit_change *change)
{
	const struct audit_pending *p = ctx;
	struct worker *w = p->w;
	struct audit_state *s = &w->audit_trail;
	bool may_be_made = audit_may_have_changed(change->result);
	char room[AUDIT_LINE_BYTES];
	struct text line = text_open(room, sizeof room);

	text_add(&line, p->actor);
	audit_line_add(&line, "action", str_of(p->action));
	audit_line_add(&line, "resource", change->resource);
	audit_line_add(&line, "detail", change->detail);
	audit_line_add(&line, "result", str_of(change->result));
	audit_line_add(&line, "clientId", str_of(p->client_id));
	if (!may_be_made && !admits_refusal(w, &line)) {
		s->dropped++;
		return;
	}
	add_count(&line, " dropped=", s->dropped);
	s->dropped = 0;
	w->env->log(w->env, LOG_INFO, "audit", room, NULL);
	if (!w->env->security->state->collects_audit_events)
		return;
	add_count(&line, " onlyInBrokerLog=", s->not_queued);
	text_add(&line, " time=");
	text_i64(&line, worker_time_ms(w));
	s->not_queued = audit_queue_append(w->env, str_of(room), may_be_made) ? 0 : s->not_queued + 1;
}

void audit_event(struct conn *c, struct str principal, const char *action, struct str resource, const char *result)
{
	struct audit_pending p = { .action = action };

	if (!c->w->env->security)
		return;
	describe_actor(c, principal, &p);
	write_change(&p, &(struct audit_change){ resource, STR(""), result });
}

void audit_automatic_creation(struct conn *c, struct str topic)
{
	char resource[AUDIT_VALUE_MAX];
	struct text t = text_open(resource, sizeof resource);

	text_add(&t, "Topic:");
	text_str(&t, topic);
	audit_event(c, STR_NULL, "AutoCreateTopic", str_of(resource), AUDIT_UNKNOWN);
}

/* Looks at the generation, which follows the group id, without decoding the request. */
static bool is_commit_of_member(const struct req *q)
{
	uint64_t id_len = 0;
	int at = 2;

	if (q->version == 0 || q->body_len < 2)
		return false;
	if (!q->flexible)
		id_len = be16_get(q->body);
	else if ((at = varint_decode(q->body, q->body_len, &id_len)) < 0 || id_len > q->body_len)
		return false;
	uint64_t generation_at = (uint64_t)at + id_len - q->flexible;	/* a compact length is one more */

	return generation_at + 4 <= q->body_len && (int32_t)be32_get(q->body + generation_at) >= 0;
}

static bool is_routine_commit(struct req *q)
{
	struct session *s = &q->conn->session;

	/* A channel assigns its partitions itself, and may commit only for its own group. */
	if (is_commit_of_member(q) || s->identity.kind == IDENTITY_READER)
		return true;
	if (s->audited_commits == 0 || q->start_us - s->audited_commits_since_us >= COMMIT_PERIOD_US) {
		s->audited_commits = 0;
		s->audited_commits_since_us = q->start_us;
	}
	if (s->audited_commits == COMMITS_PER_PERIOD)
		return true;
	s->audited_commits++;
	return false;
}

static struct reflect decode(struct arena *arena, const struct wire_type *type, int16_t version, struct bytes encoded)
{
	void *object = arena_alloc(arena, type->size);

	if (!object || wire_decode_some(type, version, encoded.p, (size_t)encoded.len, arena, object, NULL) != OK)
		return (struct reflect){ 0 };
	return reflect_of(type, version, object);
}

/* Gives names to the topics that have only ids. Returns the request at a version that has a field for them. */
static struct reflect name_topics(struct worker *w, struct reflect request, struct arena *arena)
{
	struct reflect_array topics = reflect_array(request, "topics");

	for (int32_t i = 0; i < topics.n; i++) {
		struct image_topic topic = { .name = STR_NULL };
		struct reflect entry = reflect_at(topics, i);
		const struct uuid *id = reflect_uuid(entry, "topic_id");

		if (!id || uuid_is_zero(id))
			continue;
		while (entry.version > 0 && !reflect_has(entry, "name"))
			entry.version--;
		request.version = entry.version;
		char *id_text = w->im && image_topic_by_id(w->im, id, &topic) ? NULL :
				arena_alloc(arena, sizeof "id=" + UUID_TEXT);

		if (id_text)
			uuid_text(id, stpcpy(id_text, "id="));
		reflect_set_str(entry, "name", id_text ? str_of(id_text) : topic.name);
	}
	return request;
}

static bool may_create(struct req *q, struct str topic)
{
	return guard_allows_listing(q, ACL_CREATE, ACL_CLUSTER, STR(ACL_CLUSTER_NAME)) ||
	       guard_allows(q, ACL_CREATE, ACL_TOPIC, topic);
}

static void audit_missing_topics(struct req *q, const struct streams_group_heartbeat_request_topic_info *topics,
				 int32_t n)
{
	struct image_topic found;

	for (int32_t i = 0; i < n; i++)
		if (!image_topic_by_name(q->w->im, topics[i].name, &found) && may_create(q, topics[i].name))
			audit_automatic_creation(q->conn, topics[i].name);
}

/* A member that joins a streams group has the missing internal topics of its topology created. */
void audit_streams_heartbeat(struct req *q)
{
	struct arena arena;

	if (q->api->key != KAFKA_STREAMS_GROUP_HEARTBEAT || !q->w->env->security || !q->w->im)
		return;
	arena_init(&arena, SCRATCH_CHUNK, SCRATCH_MAX);
	struct reflect decoded = decode(&arena, q->api->request, q->version,
					(struct bytes){ q->body, (int32_t)q->body_len });
	const struct streams_group_heartbeat_request *request = decoded.object;

	for (int32_t i = 0; request && request->topology && i < request->topology->subtopologies_n; i++) {
		const struct streams_group_heartbeat_request_subtopology *sub = &request->topology->subtopologies[i];

		audit_missing_topics(q, sub->repartition_source_topics, sub->repartition_source_topics_n);
		audit_missing_topics(q, sub->state_changelog_topics, sub->state_changelog_topics_n);
	}
	arena_release(&arena);
}

/* The control plane, which logs in like a broker, writes its own lines with the principals of its users. */
void audit_begin(struct req *q)
{
	struct arena arena;

	if (!audit_covers(q->api->key) || !q->w->env->security || session_is_broker(q) ||
	    (q->api->key == KAFKA_OFFSET_COMMIT && is_routine_commit(q)))
		return;
	struct audit_pending *p = mem_alloc(sizeof *p);

	p->action = q->api->name;
	describe_actor(q->conn, STR_NULL, p);
	if (q->api->key == KAFKA_OFFSET_COMMIT)
		memcpy(p->client_id, q->client_id.p, (size_t)min(q->client_id.len, CLIENT_ID_BYTES));
	buf_init(&p->changes, AUDIT_CHANGES_BYTES_MAX);
	arena_init(&arena, SCRATCH_CHUNK, SCRATCH_MAX);
	struct reflect request = decode(&arena, q->api->request, q->version,
					(struct bytes){ q->body, (int32_t)q->body_len });

	if (request.type)
		audit_describe_request(q->api->key, name_topics(q->w, request, &arena), &p->changes);
	arena_release(&arena);
	/* Its handler may have more room, and size must not hide a change. */
	if (p->changes.bad || (!request.type && q->body_len > ALWAYS_DECODED_BYTES))
		write_change(p, &(struct audit_change){ STR("Cluster"), STR("too large to describe"), AUDIT_UNKNOWN });
	if (p->changes.len > 0)
		q->audit = p;
	else
		mem_free(p);
}

void audit_finish(struct req *q, const struct reply *reply)
{
	size_t header = 8 + (size_t)kafka_response_header_version(q->api, q->version);
	struct audit_pending *p = q->audit;
	struct reflect response = { 0 };
	struct arena arena;

	arena_init(&arena, SCRATCH_CHUNK, SCRATCH_MAX);
	if (reply && reply->buf.len >= header)
		response = decode(&arena, q->api->response, q->version,
				  (struct bytes){ reply->buf.p + header, (int32_t)(reply->buf.len - header) });
	audit_match_response(q->api->key, bytes_of_buf(&p->changes), response, write_change, p);
	arena_release(&arena);
	buf_release(&p->changes);
	mem_free(p);
	q->audit = NULL;
}
