/* tier_client.c - see tier_client.h. */
#include "broker/tier_client/tier_client.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/text.h"

#define BUCKETS 256			/* by slot */
#define ENTRIES_MAX 16384
#define PENDING_MAX 16			/* of a partition, so that reads of clients that have left do not pile up */
#define RETRY_US 250000
#define KEEP_US 5000000			/* of a response */
#define SWEEP_US 500000
#define LOG_INTERVAL_US 10000000

enum entry_state { ENTRY_NEW, ENTRY_READY, ENTRY_FAILED };

struct entry {
	struct tier_request request;
	uint32_t slot;
	uint64_t generation;		/* of the replica's truncations */
	enum entry_state state;
	bool pending;			/* a request is out, whatever the state */
	bool finished;			/* a reader has reached the end of its file */
	bool missed;			/* its file was not there at the last attempt */
	uint64_t responded_us;
	struct tier_response response;
	struct entry *next;
};

struct tier_client {
	struct role_env *env;
	void (*on_response)(void *ctx, uint32_t slot);
	void *ctx;
	struct net_conn *conn;
	bool connected;
	struct entry *buckets[BUCKETS];
	uint32_t entries_n, pending_n;
	uint64_t memory_bytes;
	uint64_t requests;
	uint64_t next_connect_us, next_log_us;
	struct loop_timer sweep;
};

static uint64_t now_us(const struct tier_client *c)
{
	return c->env->clock->mono_us(c->env->clock);
}

static void log_failure(struct tier_client *c, const char *message, int err, const char *hint)
{
	if (now_us(c) < c->next_log_us)
		return;
	c->next_log_us = now_us(c) + LOG_INTERVAL_US;
	c->env->log(c->env, LOG_WARN, message, err_text(err), hint);
}

/* ---- entries -------------------------------------------------------------------------------- */

static void set_state(struct tier_client *c, struct entry *e, enum entry_state state)
{
	c->memory_bytes -= tier_file_memory_bytes(&e->response.file);
	tier_file_release(&e->response.file);
	e->state = state;
	e->responded_us = now_us(c);
}

static void remove_entry(struct tier_client *c, struct entry **link)
{
	struct entry *e = *link;

	*link = e->next;
	set_state(c, e, ENTRY_NEW);
	c->entries_n--;
	mem_free(e);
}

static bool is_crowded(const struct tier_client *c, uint32_t share)
{
	return c->entries_n >= ENTRIES_MAX / share ||
	       c->memory_bytes >= memory_bound(c->env->budget, MEMORY_TIER_CLIENT) / share;
}

/* When room is short, a response is kept only as long as its reader needs to come for it. */
static void remove_old_entries(struct tier_client *c)
{
	bool crowded = is_crowded(c, 2);
	uint64_t now = now_us(c);

	for (uint32_t i = 0; i < BUCKETS; i++)
		for (struct entry **link = &c->buckets[i]; *link;) {
			const struct entry *e = *link;
			uint64_t keep_us = !crowded ? KEEP_US : e->finished ? 0 : TIER_RENEW_US;

			if (!e->pending && now - e->responded_us >= keep_us)
				remove_entry(c, link);
			else
				link = &(*link)->next;
		}
}

static void on_sweep(struct loop_timer *timer)
{
	struct tier_client *c = timer->user;

	remove_old_entries(c);
	if (c->entries_n > 0)
		c->env->loop->calls->timer_set(c->env->loop, timer, SWEEP_US);
}

static bool is_of_replica(const struct entry *e, const struct tier_query *q)
{
	return e->slot == q->slot && e->generation == q->view->generation && e->request.partition == q->partition &&
	       uuid_eq(&e->request.topic_id, &q->topic_id);
}

/* An entry whose file has the offset is better than one that asked for it. */
static struct entry *find_entry(const struct tier_query *q, int64_t timestamp)
{
	struct entry *asked = NULL;

	for (struct entry *e = q->client->buckets[q->slot % BUCKETS]; e; e = e->next) {
		const struct tier_file *file = &e->response.file;

		if (e->request.timestamp != timestamp || !is_of_replica(e, q))
			continue;
		if (timestamp == TIER_ANY_TIME && file->start <= q->offset && q->offset < file->end)
			return e;
		if (e->request.offset == q->offset)
			asked = e;
	}
	return asked;
}

static struct entry *add_entry(const struct tier_query *q, int64_t timestamp)
{
	struct tier_client *c = q->client;
	struct entry **bucket = &c->buckets[q->slot % BUCKETS];
	struct entry *e = mem_alloc(sizeof *e);

	*e = (struct entry){
		.request = { .topic_id = q->topic_id, .partition = q->partition, .offset = q->offset,
			     .timestamp = timestamp },
		.slot = q->slot, .generation = q->view->generation, .responded_us = now_us(c), .next = *bucket,
	};
	*bucket = e;
	if (c->entries_n++ == 0)
		c->env->loop->calls->timer_set(c->env->loop, &c->sweep, SWEEP_US);
	return e;
}

/* ---- the connection ------------------------------------------------------------------------- */

static void end_request(struct tier_client *c, struct entry *e, const struct tier_response *response)
{
	e->pending = false;
	e->request.reload = false;
	c->pending_n--;
	set_state(c, e, response->failed ? ENTRY_FAILED : ENTRY_READY);
	e->response = *response;
	c->memory_bytes += tier_file_memory_bytes(&response->file);
	if (c->on_response)
		c->on_response(c->ctx, e->slot);
}

/* The id of a request names its bucket. */
static struct entry *find_pending(const struct tier_client *c, uint64_t id)
{
	struct entry *e = c->buckets[id % BUCKETS];

	while (e && !(e->pending && e->request.id == id))
		e = e->next;
	return e;
}

static void on_frame(void *user, struct net_conn *conn, uint8_t *frame, uint32_t len)
{
	struct tier_client *c = user;
	struct net *net = c->env->net;
	struct tier_response response;
	bool valid = tier_response_decode(frame, len, &response);
	struct entry *e = valid ? find_pending(c, response.id) : NULL;

	net->calls->frame_free(net, frame);
	if (e) {
		end_request(c, e, &response);
		return;
	}
	if (valid)
		tier_file_release(&response.file);
	net->calls->abort(conn);
}

static void on_connect(void *user, struct net_conn *conn, int err)
{
	struct tier_client *c = user;

	c->connected = err == OK;
	for (uint32_t i = 0; c->connected && i < BUCKETS; i++)
		for (const struct entry *e = c->buckets[i]; e; e = e->next)
			if (e->pending)
				tier_request_send(c->env->net, conn, &e->request);
}

static void report_unreachable(struct tier_client *c, int err)
{
	c->next_connect_us = now_us(c) + RETRY_US;
	log_failure(c, "tiered data cannot be read, because the tier process is not reachable", err,
		    "If this lasts, check that this broker has remote.log.storage.system.enable and a bucket.");
}

static void on_close(void *user, struct net_conn *conn, int err)
{
	struct tier_client *c = user;

	(void)conn;
	if (c->pending_n > 0)
		report_unreachable(c, err);
	c->conn = NULL;
	c->connected = false;
	for (uint32_t i = 0; i < BUCKETS; i++)
		for (struct entry *e = c->buckets[i]; e; e = e->next)
			if (e->pending)
				end_request(c, e, &(struct tier_response){ .failed = true });
}

static bool open_connection(struct tier_client *c)
{
	static const struct net_events events = { .on_frame = on_frame, .on_connect = on_connect,
						  .on_close = on_close };
	char address[LOG_PATH_MAX];
	struct text t = text_open(address, sizeof address);

	if (c->conn || now_us(c) < c->next_connect_us)
		return c->conn != NULL;
	text_printf(&t, "unix:%s/tier.sock", c->env->run_dir);
	int err = c->env->net->calls->connect(c->env->net, address, &events, c, TIER_FRAME_MAX, &c->conn);

	if (err != OK) {
		c->conn = NULL;
		report_unreachable(c, err);
	}
	return err == OK;
}

static void send_request(const struct tier_query *q, struct entry *e, bool continues)
{
	struct tier_client *c = q->client;

	if (!open_connection(c)) {
		set_state(c, e, ENTRY_FAILED);
		return;
	}
	e->request.id = ++c->requests * BUCKETS + e->slot % BUCKETS;
	e->request.offset = q->offset;	/* the one that was asked for first may be below the log start by now */
	e->request.local_start = q->view->local_log_start;
	e->request.continues = continues;
	e->pending = true;
	c->pending_n++;
	if (c->connected)
		tier_request_send(c->env->net, c->conn, &e->request);
}

/* ---- lookups -------------------------------------------------------------------------------- */

static bool is_request_due(const struct tier_client *c, const struct entry *e)
{
	uint64_t wait_us = e->state == ENTRY_READY ? TIER_RENEW_US : e->state == ENTRY_FAILED ? RETRY_US : 0;

	return !e->pending && now_us(c) - e->responded_us >= wait_us;
}

static uint32_t count_pending(const struct tier_query *q)
{
	uint32_t n = 0;

	for (const struct entry *e = q->client->buckets[q->slot % BUCKETS]; e; e = e->next)
		if (e->pending && e->slot == q->slot)
			n++;
	return n;
}

/* NULL: there is no room for a request now. */
static struct entry *find_or_request(const struct tier_query *q, int64_t timestamp, bool continues)
{
	struct tier_client *c = q->client;
	struct entry *e = find_entry(q, timestamp);

	if (!e && (count_pending(q) >= PENDING_MAX || is_crowded(c, 1)))
		return NULL;
	if (!e)
		e = add_entry(q, timestamp);
	if (is_request_due(c, e))
		send_request(q, e, continues);
	return e;
}

int tier_client_lookup(const struct tier_query *q, int64_t timestamp, const struct tier_response **ret)
{
	const struct entry *e = find_or_request(q, timestamp, false);

	if (!e || e->state == ENTRY_NEW)
		return E_AGAIN;
	*ret = &e->response;
	return e->state == ENTRY_READY ? OK : E_IO;
}

bool tier_client_has_asked(const struct tier_query *q)
{
	return find_entry(q, TIER_ANY_TIME) != NULL;
}

void tier_client_continue(const struct tier_query *q)
{
	struct tier_client *c = q->client;
	struct tier_request notice = { .topic_id = q->topic_id, .partition = q->partition, .offset = q->offset,
				       .local_start = q->offset, .continues = true };
	uint64_t requests = c->requests;

	for (struct entry *e = c->buckets[q->slot % BUCKETS]; e; e = e->next)
		e->finished |= e->response.file.end == q->offset && is_of_replica(e, q);
	if (q->offset < q->view->local_log_start)
		find_or_request(q, TIER_ANY_TIME, true);
	if (c->requests == requests && c->connected)	/* the lease ends all the same */
		tier_request_send(c->env->net, c->conn, &notice);
}

void tier_client_reject(const struct tier_query *q, const struct tier_response *response, int err)
{
	struct tier_client *c = q->client;
	struct entry *e = c->buckets[q->slot % BUCKETS];

	while (&e->response != response)
		e = e->next;
	/* Eviction and a new tier process take files away. If that is all, the reader only waits. */
	if (err == E_NOENT && !(e->missed && now_us(c) - e->responded_us < RETRY_US)) {
		e->missed = true;
		set_state(c, e, ENTRY_NEW);
		if (!e->pending)
			send_request(q, e, false);
		return;
	}
	set_state(c, e, ENTRY_FAILED);
	e->request.offset = q->offset;
	e->request.reload = true;
	log_failure(c, "a file in the cache of tiered data could not be read", err, NULL);
}

struct tier_client *tier_client_new(struct role_env *env, void (*on_response)(void *ctx, uint32_t slot), void *ctx)
{
	struct tier_client *c = mem_alloc(sizeof *c);

	c->env = env;
	c->on_response = on_response;
	c->ctx = ctx;
	c->sweep = (struct loop_timer){ .fire = on_sweep, .user = c };
	return c;
}

struct role_env *tier_client_env(const struct tier_client *c)
{
	return c->env;
}

void tier_client_free(struct tier_client *c)
{
	must(!c->conn);
	c->env->loop->calls->timer_stop(c->env->loop, &c->sweep);
	for (uint32_t i = 0; i < BUCKETS; i++)
		while (c->buckets[i])
			remove_entry(c, &c->buckets[i]);
	mem_free(c);
}
