/*
 * requests.c - takes each request through its waits, the oldest first.
 *
 *   AWAITS_LOG ---> run ---> its response
 *                  ^ | +-> AWAITS_LANE -> ASKING   moldau-schema, on a thread
 *                  | |                        |
 *                  | +-----> AWAITS_WRITER ---+
 *                  | +-----> WRITING ---------+---> committed: its response
 *                  +--------------------------+
 */
#include <stdio.h>

#include "auth/audit_changes.h"
#include "base/memory_budget.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "broker/cluster_time.h"
#include "broker/counters.h"
#include "broker/registry/registry.h"
#include "broker/security.h"
#include "wire/kafka_error.h"
#include "wire/topic_name.h"

#define REQUESTS_MAX 4096
#define SMALL_BYTES 65536
#define TIMEOUT_US 20000000		/* below the timeouts of Confluent's clients */
#define STALE_AFTER_US 3000000
#define ANONYMOUS "User:ANONYMOUS"
#define BUSY_MESSAGE "The registry has too many unfinished requests. Try again."

enum stage { ARRIVED, AWAITS_LOG, AWAITS_LANE, ASKING, AWAITS_WRITER, WRITING, ANSWERED, FINISHED };

struct registry_request {
	struct work work;		/* first member */
	struct registry_request *next;
	struct registry_process *process;
	struct registry_call *call;
	struct registry_reply reply;
	enum stage stage;
	uint64_t deadline_us;
	uint64_t barrier;		/* 0: it has not asked for one */
	bool needs_barrier;		/* the older state did not give it a success */
	size_t body_bytes, question_bytes;	/* its part of held_bytes */
	uint64_t asked_bytes;		/* of all its questions */
	uint64_t asked_us;		/* when moldau-schema got the last one */
	struct registry_client *client;
	bool is_listed;
	enum registry_lane lane;
	enum schema_answer answer;	/* this and the result are the thread's while it is ASKING */
	struct buf result;
	char peer[64];
	struct bytes identity;
	uint8_t identity_bytes[];
};

static void count_response(struct registry_process *p, int status)
{
	if (status >= 500)
		registry_count(p, COUNT_REGISTRY_FAILED);
	else if (status == 401 || status == 403)
		registry_count(p, COUNT_REGISTRY_DENIED);
	else if (status == REGISTRY_INCOMPATIBLE)
		registry_count(p, COUNT_REGISTRY_INCOMPATIBLE);
	else
		registry_count(p, status == 200 ? COUNT_REGISTRY_OK : COUNT_REGISTRY_REFUSED);
}

void registry_refuse(struct registry_process *p, struct registry_reply reply, enum registry_error error,
		     const char *message)
{
	int status = error < 1000 ? (int)error : (int)error / 100;
	char text[400];
	struct buf body;

	(void)snprintf(text, sizeof text, "{\"error_code\":%d,\"message\":\"%s\"}", (int)error, message);
	buf_init(&body, sizeof text);
	buf_put_str(&body, str_of(text));
	count_response(p, status);
	reply.send(reply.ctx, status, &body);
	buf_release(&body);
}

/*
 * Whether so many more bytes may be held. One client cannot take all the room, and large requests leave a quarter to
 * small ones. A request that is alone always gets in. client: NULL before the login. own_bytes: what the request holds.
 */
static bool has_room(const struct registry_process *p, const struct registry_client *client, size_t bytes,
		     size_t own_bytes)
{
	uint64_t limit = memory_bound(p->env->budget, MEMORY_REGISTRY_REQUESTS);

	if (p->requests_n >= REQUESTS_MAX || (client && client->requests_n >= REQUESTS_MAX / 4 * 3))
		return false;
	if (p->held_bytes == own_bytes || (bytes <= SMALL_BYTES && p->held_bytes + bytes <= limit))
		return true;
	if (client && client->held_bytes > own_bytes && client->held_bytes + bytes > limit / 2)
		return false;
	return p->held_bytes + bytes <= limit / 4 * 3;
}

/* ---- ending ---- */

static struct str principal_of(const struct registry_request *r)
{
	struct str principal = security_principal_of(r->identity);

	return principal.len > 0 ? principal : STR(ANONYMOUS);
}

static void audit(struct registry_request *r, const char *result)
{
	registry_audit(r->process, &(struct registry_event){ principal_of(r), r->peer, r->call->action,
							     r->call->subject, r->call->detail, result });
}

static void note_denial(struct registry_request *r)
{
	struct identity who = { .kind = IDENTITY_ANONYMOUS };

	(void)security_find_authorizer(r->process->env, r->identity, &who);
	registry_note_refusal(r->process,
			      (struct registry_refusal){ REGISTRY_REFUSED_ACCESS, principal_of(r), str_of(r->peer),
							 who.kind, r->call->lacked_operation, r->call->lacked_topic });
	if (r->call->action)
		audit(r, kafka_error_name(KAFKA_TOPIC_AUTHORIZATION_FAILED));
}

static void respond(struct registry_request *r)
{
	int status = registry_call_status(r->call);

	if (r->call->error == REGISTRY_FORBIDDEN)
		note_denial(r);
	count_response(r->process, status);
	r->reply.send(r->reply.ctx, status, &r->call->response);
	r->stage = FINISHED;
}

static void free_request(struct registry_request *r)
{
	registry_call_free(r->call);
	buf_release(&r->result);
	mem_free(r);
}

static void give_up_write(struct registry_request *r)
{
	struct registry_writer *w = &r->process->writer;

	if (w->refusal == KAFKA_MESSAGE_TOO_LARGE || w->refusal == KAFKA_RECORD_LIST_TOO_LARGE)
		registry_call_fail(r->call, REGISTRY_TOO_LARGE,
				   "The schema is larger than max.message.bytes of " TOPIC_SCHEMAS ". Raise "
				   "that setting.");
	else if (w->refusal != KAFKA_NONE)
		registry_call_fail(r->call, REGISTRY_STORE_ERROR,
				   "The change cannot be written to " TOPIC_SCHEMAS ": %s.", w->why);
	else
		registry_call_fail(r->call, REGISTRY_TIMED_OUT,
				   "The change was not committed in time, and may or may not be made: %s. Try again.",
				   w->why);
	if (w->was_sent)
		audit(r, w->refusal != KAFKA_NONE ? kafka_error_name(w->refusal) : AUDIT_UNKNOWN);
	registry_writer_release(r->process);
}

static void time_out(struct registry_request *r)
{
	if (r->stage == WRITING)
		give_up_write(r);
	else if (r->stage == AWAITS_LOG)
		registry_call_fail(r->call, REGISTRY_STORE_ERROR,
				   "The registry cannot serve this request now: %s. Try again, or see `moldau health`.",
				   r->process->reader.why);
	else
		registry_call_fail(r->call, REGISTRY_TIMED_OUT,
				   "The request timed out, and has changed nothing. The registry is busy, or the "
				   "schema has to be compared with too many versions. Try again.");
	respond(r);
}

/* ---- moldau-schema ---- */

static void run_question(struct work *work)
{
	struct registry_request *r = (struct registry_request *)work;
	const struct registry_ports *ports = r->process->env->registry;
	struct schema_lane *lane = r->lane == LANE_CHECKER ? ports->checker : ports->parser;

	r->answer = lane->ask(lane, r->call->question, bytes_of_buf(&r->call->payload), &r->result);
}

static void release_question(struct registry_request *r)
{
	r->process->held_bytes -= r->question_bytes;
	r->client->held_bytes -= r->question_bytes;
	r->question_bytes = 0;
}

static void on_answered(struct work *work)
{
	struct registry_request *r = (struct registry_request *)work;
	uint64_t took_us = registry_now_us(r->process) - r->asked_us;

	release_question(r);
	r->client->served_until[r->lane] = r->process->virtual_us[r->lane] + took_us;
	r->process->is_asking[r->lane] = false;
	r->stage = ANSWERED;
	registry_schedule(r->process);
}

/* With its references, a question can be far larger than the request. */
static void await_lane(struct registry_request *r)
{
	if (!has_room(r->process, r->client, r->call->payload.len, r->is_listed ? r->body_bytes : 0)) {
		registry_call_fail(r->call, REGISTRY_BUSY, BUSY_MESSAGE);
		respond(r);
		return;
	}
	r->question_bytes = r->call->payload.len;
	r->asked_bytes += r->question_bytes;
	r->process->held_bytes += r->question_bytes;
	r->client->held_bytes += r->question_bytes;
	r->lane = r->call->question == SCHEMA_CHECK ? LANE_CHECKER : LANE_PARSER;
	r->stage = AWAITS_LANE;
}

/* A client saves up no time while it is idle. */
static uint64_t turn_begins_at(const struct registry_request *r)
{
	return max(r->client->served_until[r->lane], r->process->virtual_us[r->lane]);
}

/*
 * A hard check takes seconds, so in order of arrival one client's queue would make all others time out. So would turns
 * of one question each, since a transitive check has a question for every version. Clients therefore get equal shares
 * of a lane's time (start-time fair queuing). Applications behind one address may look like one client, so its cheapest
 * request goes first.
 */
static bool comes_before(const struct registry_request *a, const struct registry_request *b)
{
	if (turn_begins_at(a) != turn_begins_at(b))
		return turn_begins_at(a) < turn_begins_at(b);
	return a->asked_bytes < b->asked_bytes;
}

static void ask_next_question(struct registry_process *p, enum registry_lane lane)
{
	struct work_port *port = (lane == LANE_CHECKER ? p->env->registry->checker : p->env->registry->parser)->work;
	struct registry_request *next = NULL;

	for (struct registry_request *r = p->requests; r && !p->is_asking[lane]; r = r->next)
		if (r->stage == AWAITS_LANE && r->lane == lane && (!next || comes_before(r, next)))
			next = r;
	if (!next)
		return;
	p->is_asking[lane] = true;
	p->virtual_us[lane] = turn_begins_at(next);
	next->asked_us = registry_now_us(p);
	next->stage = ASKING;
	next->work = (struct work){ .run = run_question, .done = on_answered };
	buf_reset(&next->result);
	port->submit(port, &next->work);
}

/* False: the request has ended. */
static bool take_answer(struct registry_request *r)
{
	struct registry_process *p = r->process;
	struct str text = r->result.len > 0 ? str_of_bytes(bytes_of_buf(&r->result)) : STR("");

	p->helper_why[0] = 0;
	if (r->answer != SCHEMA_UNAVAILABLE) {
		if (r->answer == SCHEMA_EXHAUSTED)
			registry_call_take_exhaustion(r->call, text);
		else
			registry_call_take_result(r->call, r->answer == SCHEMA_ANSWERED, text);
		buf_release(&r->result);
		buf_init(&r->result, SCHEMA_PAYLOAD_BYTES_MAX);
		return true;
	}
	(void)snprintf(p->helper_why, sizeof p->helper_why, "%.*s", (int)text.len, text.p);
	registry_call_fail(r->call, REGISTRY_STORE_ERROR, "The registry cannot parse schemas now: %s.", p->helper_why);
	respond(r);
	return false;
}

/* ---- deciding ---- */

static const char *explain_read_only(const struct registry_place *place)
{
	if (place->is_mirror)
		return TOPIC_SCHEMAS " is a mirror topic. Make the change in its source, or promote the mirror.";
	if (place->is_misshapen)
		return TOPIC_SCHEMAS " must have one partition and cleanup.policy=compact.";
	return NULL;
}

static bool has_passed_barrier(const struct registry_request *r)
{
	return r->barrier != 0 && r->process->reader.passed >= r->barrier;
}

static bool are_barriers_stuck(const struct registry_process *p)
{
	return p->reader.waits_since_us != 0 && registry_now_us(p) - p->reader.waits_since_us >= STALE_AFTER_US;
}

static bool may_try_older_state(const struct registry_request *r)
{
	if (r->needs_barrier || r->call->freshness == REGISTRY_NEWEST)
		return false;
	return r->call->freshness == REGISTRY_ANY_STATE || are_barriers_stuck(r->process);
}

/* A committed batch proves that it was decided on the whole log (REGISTRY-1), so changes go on without the quorum. */
static bool may_write_without_barrier(const struct registry_request *r)
{
	if (r->needs_barrier || !r->call->action)
		return false;
	return r->process->reader.awaits_quorum && are_barriers_stuck(r->process);
}

/* Whether the outcome of the last run may be acted on. */
static bool is_outcome_proven(const struct registry_request *r)
{
	if (has_passed_barrier(r))
		return true;
	if (r->call->outcome == REGISTRY_WRITES)
		return may_write_without_barrier(r);
	return r->call->error == 0 && may_try_older_state(r);
}

static void await_log(struct registry_request *r)
{
	r->stage = AWAITS_LOG;
	if (r->barrier == 0)
		r->barrier = registry_reader_want_barrier(r->process);
}

static void advance_write(struct registry_request *r);

static void decide(struct registry_request *r)
{
	struct registry_process *p = r->process;
	struct registry_view view = { p->reader.state, p->place.history, .read_only = explain_read_only(&p->place) };
	struct registry_call *call = r->call;

	if (!p->reader.is_loaded ||
	    !(has_passed_barrier(r) || may_try_older_state(r) || may_write_without_barrier(r))) {
		await_log(r);
		return;
	}
	view.history.seen_next_id = p->reader.seen_next_id;
	view.history.now_ms = cluster_now_ms(p->env);
	view.bytes_max = memory_bound(p->env->budget, MEMORY_SCHEMAS);
	view.cluster_id = image_cluster_id(p->image);
	registry_call_run(call, &view);
	if (call->outcome == REGISTRY_ASKS) {
		await_lane(r);
	} else if (!is_outcome_proven(r)) {
		r->needs_barrier = true;
		await_log(r);
	} else if (call->outcome == REGISTRY_RESPONDS) {
		respond(r);
	} else if (!registry_writer_is_free(p)) {
		r->stage = AWAITS_WRITER;
	} else {
		r->stage = WRITING;
		registry_writer_begin(p, r, call);
		advance_write(r);
	}
}

static void advance_write(struct registry_request *r)
{
	struct registry_process *p = r->process;

	switch (registry_writer_advance(p)) {
	case WRITER_BUSY:
		break;
	case WRITER_COMMITTED:
		registry_writer_release(p);
		registry_count(p, COUNT_REGISTRY_CHANGES);
		audit(r, AUDIT_OK);
		respond(r);
		break;
	case WRITER_OVERTAKEN:
		registry_writer_release(p);
		registry_count(p, COUNT_REGISTRY_CONFLICTS);
		r->stage = AWAITS_WRITER;
		break;
	case WRITER_REFUSED:
		give_up_write(r);
		respond(r);
		break;
	}
}

static void advance_request(struct registry_request *r, uint64_t now_us)
{
	struct registry_process *p = r->process;

	if (r->stage == ASKING || r->stage == FINISHED || (r->stage == ANSWERED && !take_answer(r)))
		return;
	bool can_go_on = r->stage != WRITING && r->stage != AWAITS_LANE;

	if (r->stage == AWAITS_WRITER)
		can_go_on = registry_writer_is_free(p);
	if (now_us >= r->deadline_us || (p->stop_us != 0 && now_us > p->stop_us))
		time_out(r);
	else if (can_go_on)
		decide(r);
}

static bool advance_requests(struct registry_process *p)
{
	struct registry_request **at = &p->requests;
	uint64_t now_us = registry_now_us(p);

	/* First, so that the oldest request gets the writer. */
	if (p->writer.request)
		advance_write(p->writer.request);
	while (*at) {
		struct registry_request *r = *at;

		/* One barrier can release thousands of long listings, and lookups by id must get in between them. */
		if (registry_now_us(p) - now_us > REGISTRY_TURN_US)
			return false;
		advance_request(r, now_us);
		if (r->stage != FINISHED) {
			at = &r->next;
			continue;
		}
		*at = r->next;
		p->requests_n--;
		p->held_bytes -= r->body_bytes;
		r->client->requests_n--;
		r->client->held_bytes -= r->body_bytes;
		release_question(r);
		free_request(r);
	}
	p->requests_end = at;
	return true;
}

/* Even if the turn has run out. Otherwise a large question could get the lane between any two of a small request. */
static void advance_answered(struct registry_process *p)
{
	for (struct registry_request *r = p->requests; r; r = r->next)
		if (r->stage == ANSWERED)
			advance_request(r, registry_now_us(p));
}

/* ---- arriving ---- */

static bool caller_allows(void *ctx, enum acl_operation operation, struct str topic)
{
	const struct registry_request *r = ctx;

	return security_allows(r->process->env, r->identity, operation, ACL_TOPIC, topic);
}

static bool caller_is_denied(void *ctx, enum acl_operation operation, struct str topic)
{
	const struct registry_request *r = ctx;
	struct identity who;
	const struct authorizer *authorizer = security_find_authorizer(r->process->env, r->identity, &who);

	return authorizer && authorizer_denies(authorizer, &who, operation, ACL_TOPIC, topic);
}

static bool caller_is_producer(void *ctx)
{
	const struct registry_request *r = ctx;
	struct identity who;
	const struct authorizer *authorizer = security_find_authorizer(r->process->env, r->identity, &who);

	return authorizer && authorizer_allows_some_write(authorizer, &who);
}

static bool admit(struct registry_process *p, const struct registry_client *client, size_t bytes,
		  struct registry_reply reply)
{
	if (has_room(p, client, bytes, 0))
		return true;
	registry_refuse(p, reply, REGISTRY_BUSY, BUSY_MESSAGE);
	return false;
}

bool registry_requests_admit(struct registry_process *p, const struct registry_input *input,
			     struct registry_reply reply)
{
	return admit(p, NULL, (size_t)input->body.len, reply);
}

static struct registry_client *find_client(struct registry_process *p, struct bytes identity, const char *peer)
{
	uint64_t hash = registry_hash(registry_hash(p->client_seed, str_of(peer)), security_principal_of(identity));

	return &p->clients[hash / 2 % REGISTRY_CLIENT_SLOTS];
}

/* Lists the request, unless it can be finished at once. */
static void begin_request(struct registry_request *r)
{
	struct registry_process *p = r->process;

	if (registry_call_is_malformed(r->call))
		respond(r);
	else
		advance_request(r, registry_now_us(p));
	if (r->stage == AWAITS_LOG && !admit(p, r->client, r->body_bytes, r->reply))
		r->stage = FINISHED;
	if (r->stage == FINISHED) {
		free_request(r);
		return;
	}
	*p->requests_end = r;
	p->requests_end = &r->next;
	p->requests_n++;
	p->held_bytes += r->body_bytes;
	r->is_listed = true;
	r->client->requests_n++;
	r->client->held_bytes += r->body_bytes;
	registry_schedule(p);
}

/*
 * One turn of the loop can bring a request from every connection, and a lookup of a large schema takes milliseconds.
 * These requests have a queue of their own, so that they wait for no listing, and are never refused for their number.
 */
static void postpone(struct registry_request *r)
{
	struct registry_process *p = r->process;

	*p->postponed_end = r;
	p->postponed_end = &r->next;
	p->held_bytes += r->body_bytes;
	r->client->held_bytes += r->body_bytes;
	registry_schedule(p);
}

static void begin_postponed(struct registry_process *p)
{
	uint64_t until_us = registry_now_us(p) + REGISTRY_TURN_US;

	while (p->postponed && registry_now_us(p) < until_us) {
		struct registry_request *r = p->postponed;

		p->postponed = r->next;
		r->next = NULL;
		p->held_bytes -= r->body_bytes;
		r->client->held_bytes -= r->body_bytes;
		begin_request(r);
	}
	if (!p->postponed)
		p->postponed_end = &p->postponed;
}

void registry_serve(struct registry_process *p, struct bytes identity, const struct registry_input *input,
		    struct registry_reply reply)
{
	struct registry_input checked = *input;
	struct registry_client *client = find_client(p, identity, input->peer);
	size_t identity_len = identity.len > 0 ? (size_t)identity.len : 0;

	if (checked.body.len <= 0)
		checked.body = STR("");
	/* A lookup by id holds nothing, so a backlog of writes must not keep consumers from it. */
	if (checked.body.len > 0 && !admit(p, client, (size_t)checked.body.len, reply))
		return;
	struct registry_request *r = mem_alloc(sizeof *r + identity_len);

	r->process = p;
	r->client = client;
	r->reply = reply;
	r->deadline_us = registry_now_us(p) + TIMEOUT_US;
	r->body_bytes = (size_t)checked.body.len;
	r->identity = (struct bytes){ r->identity_bytes, (int32_t)identity_len };
	if (identity_len > 0)
		memcpy(r->identity_bytes, identity.p, identity_len);
	(void)snprintf(r->peer, sizeof r->peer, "%s", input->peer ? input->peer : "");
	buf_init(&r->result, SCHEMA_PAYLOAD_BYTES_MAX);
	const struct registry_caller caller = { caller_allows, caller_is_denied, caller_is_producer, r,
						str_is(principal_of(r), ANONYMOUS) };

	r->call = registry_call_new(input->method, input->target, checked.body, caller,
				    (int64_t)(rng_next(&p->env->rng) >> 12) + 1);
	if (p->arrivals_us > REGISTRY_TURN_US || p->reader.backlog.is_in_batch) {
		postpone(r);
		return;
	}
	uint64_t began_us = registry_now_us(p);

	begin_request(r);
	p->arrivals_us += registry_now_us(p) - began_us;
}

bool registry_requests_advance(struct registry_process *p)
{
	p->arrivals_us = 0;
	begin_postponed(p);
	bool has_seen_all = advance_requests(p);

	if (!has_seen_all)
		advance_answered(p);
	ask_next_question(p, LANE_PARSER);
	ask_next_question(p, LANE_CHECKER);
	return has_seen_all && !p->postponed;
}
