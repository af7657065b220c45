/*
 * store.c - see store.h.
 *
 * The quorum has no upsert, so a batch must know which nodes exist. After any failed call that is uncertain, and the
 * store lists all tables again before it writes.
 */
#include "control/store.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "client/quorum.h"
#include "control/record.h"
#include "os/clock_os.h"
#include "os/log_os.h"

#define ROOT "/control"
#define FORMAT 1			/* the member "format" of every record */
#define SESSION_TIMEOUT_MS 30000
#define RETRY_US 200000
#define PATH_BYTES 160

static const char *const table_paths[STORE_TABLES_N] = {
	ROOT "/clusters", ROOT "/operations", ROOT "/keys", ROOT "/responses", ROOT "/configurations",
	ROOT "/authorities", ROOT "/secrets",
};

struct store {
	struct net *net;
	struct loop *loop;
	char *address;
	const char *leader_path;	/* NULL: the client is the store's own */
	struct store_events events;
	void *ctx;
	struct qclient *client;
	struct loop_timer timer;
	json_t *records[STORE_TABLES_N];
	json_t *changed[STORE_TABLES_N];	/* id -> revision of its last change that is not committed */
	json_t *existing;		/* the set of paths that are in the tree */
	int listed;			/* tables that `existing` is current for */
	bool loaded, busy, stopped;
	int last_error;			/* logged already */
	uint64_t revision, writing, durable;
};

struct batch {
	struct q_op *ops;
	uint32_t n;
};

static void schedule_sync(struct store *s, uint64_t us)
{
	s->loop->calls->timer_set(s->loop, &s->timer, us);
}

static void retry_after_error(struct store *s, int err)
{
	if (err != s->last_error)
		log_os("control", LOG_OS_WARN, "the state store is unavailable; retrying", err_text(err),
		       s->leader_path ? "See the logs of its nodes, and whether their disks are full." :
					"See store/quorum.log in the data directory, and whether its disk is full.");
	s->last_error = err;
	s->listed = 0;
	json_object_clear(s->existing);
	schedule_sync(s, RETRY_US);
}

static int load_record(struct store *s, const struct q_node *node)
{
	size_t prefix = strlen(table_paths[s->listed]) + 1;
	json_t *record = json_loadb((const char *)node->value.p, node->value.len > 0 ? (size_t)node->value.len : 0, 0,
				    NULL);
	int err = !json_is_object(record) ? E_BAD : record_int(record, "format") != FORMAT ? E_VERSION : OK;

	if (err == OK)
		json_object_setn(s->records[s->listed], node->path.p + prefix, (size_t)node->path.len - prefix, record);
	json_decref(record);
	return err;
}

static void on_listed(void *ctx, int err, int64_t zxid, const struct q_node *nodes, uint32_t n)
{
	struct store *s = ctx;

	(void)zxid;
	s->busy = false;
	if (err != OK && err != E_NOENT) {
		retry_after_error(s, err);
		return;
	}
	for (uint32_t i = 0; i < n; i++) {	/* the table's own node comes first */
		char path[PATH_BYTES];

		snprintf(path, sizeof path, "%.*s", (int)nodes[i].path.len, nodes[i].path.p);
		json_object_set_new(s->existing, path, json_true());
		json_object_set_new(s->existing, ROOT, json_true());
		err = i > 0 && !s->loaded ? load_record(s, &nodes[i]) : OK;
		if (err != OK) {
			s->events.on_loaded(s->ctx, err, path);
			return;
		}
	}
	if (++s->listed == STORE_TABLES_N && !s->loaded) {
		s->loaded = true;
		s->events.on_loaded(s->ctx, OK, NULL);
	}
	schedule_sync(s, 0);
}

static void on_written(void *ctx, int err, int64_t zxid, const struct q_op_result *results, uint32_t n)
{
	struct store *s = ctx;

	(void)zxid;
	(void)results;
	(void)n;
	s->busy = false;
	if (err != OK) {
		retry_after_error(s, err);
		return;
	}
	for (int table = 0; table < STORE_TABLES_N; table++) {
		const char *id;
		json_t *revision;
		void *next;

		json_object_foreach_safe(s->changed[table], next, id, revision)
			if ((uint64_t)json_integer_value(revision) <= s->writing)
				json_object_del(s->changed[table], id);
	}
	s->last_error = OK;
	s->durable = s->writing;
	schedule_sync(s, 0);
	s->events.on_committed(s->ctx);
}

/* Adds what makes the node at `path` hold `record`, or not exist if that is NULL. */
static void add_write(struct store *s, struct batch *batch, const char *path, const json_t *record)
{
	bool exists = json_object_get(s->existing, path) != NULL;

	if (!record && !exists)
		return;
	char *value = record ? json_dumps(record, JSON_COMPACT | JSON_ENCODE_ANY) : NULL;

	must(value || !record);
	batch->ops[batch->n++] = (struct q_op){
		.kind = !record ? Q_DELETE : exists ? Q_SET : Q_CREATE, .version = -1,
		.path = str_of(mem_strdup(path, strlen(path))),
		.value = { (const uint8_t *)value, value ? (int32_t)strlen(value) : 0 },
	};
	if (record)
		json_object_set_new(s->existing, path, json_true());
	else
		json_object_del(s->existing, path);
}

static void write_changes(struct store *s)
{
	size_t capacity = 2;

	for (int table = 0; table < STORE_TABLES_N; table++)
		capacity += 1 + json_object_size(s->changed[table]);
	struct batch batch = { .ops = mem_alloc(capacity * sizeof *batch.ops) };

	if (s->leader_path)		/* ELECT-1 */
		batch.ops[batch.n++] = (struct q_op){
			.kind = Q_CHECK, .version = -1,
			.path = str_of(mem_strdup(s->leader_path, strlen(s->leader_path))),
		};
	add_write(s, &batch, ROOT, json_null());	/* always, so that the batch is never empty */
	for (int table = 0; table < STORE_TABLES_N; table++) {
		char path[PATH_BYTES];
		const char *id;
		json_t *revision;

		if (!json_object_get(s->existing, table_paths[table]))
			add_write(s, &batch, table_paths[table], json_null());
		json_object_foreach(s->changed[table], id, revision) {
			snprintf(path, sizeof path, "%s/%s", table_paths[table], id);
			add_write(s, &batch, path, json_object_get(s->records[table], id));
		}
	}
	s->writing = s->revision;
	q_multi(s->client, batch.ops, batch.n, on_written, s);
	for (uint32_t i = 0; i < batch.n; i++) {
		mem_free((void *)batch.ops[i].path.p);
		free((void *)batch.ops[i].value.p);
	}
	mem_free(batch.ops);
}

static void connect_client(struct store *s)
{
	const char *address = s->address;
	struct q_options options = { .addresses = &address, .n_addresses = 1, .name = "moldau-control",
				     .session_timeout_ms = SESSION_TIMEOUT_MS, .liveness_fd = -1 };

	if (s->client)
		q_close(s->client);
	must(q_open(s->net, s->loop, clock_os(), &options, &(struct q_events){ 0 }, s, &s->client) == OK);
}

static void sync_tree(struct loop_timer *timer)
{
	struct store *s = timer->user;

	if (s->busy || s->stopped)
		return;
	if (!s->leader_path && (!s->client || q_state(s->client) == Q_EXPIRED))
		connect_client(s);
	if (s->listed < STORE_TABLES_N) {
		s->busy = true;
		q_get(s->client, str_of(table_paths[s->listed]), true, on_listed, s);
	} else if (s->durable < s->revision) {
		s->busy = true;
		write_changes(s);
	}
}

struct store *store_open(struct net *net, struct loop *loop, const char *address, const struct store_events *events,
			 void *ctx)
{
	struct store *s = mem_alloc(sizeof *s);

	*s = (struct store){ .net = net, .loop = loop, .address = mem_strdup(address, strlen(address)),
			     .events = *events, .ctx = ctx, .existing = json_object(),
			     .timer = { .fire = sync_tree, .user = s } };
	for (int table = 0; table < STORE_TABLES_N; table++) {
		s->records[table] = json_object();
		s->changed[table] = json_object();
	}
	schedule_sync(s, 0);
	return s;
}

struct store *store_open_elected(struct qclient *client, const char *leader_path, struct loop *loop,
				 const struct store_events *events, void *ctx)
{
	struct store *s = store_open(NULL, loop, "", events, ctx);

	s->client = client;
	s->leader_path = leader_path;
	return s;
}

void store_stop(struct store *s)
{
	s->stopped = true;
	s->last_error = E_CLOSED;	/* what its pending calls end with */
}

json_t *store_records(const struct store *s, enum store_table table)
{
	return s->records[table];
}

static void note_change(struct store *s, enum store_table table, const char *id)
{
	must(s->loaded);
	json_object_set_new(s->changed[table], id, json_integer((json_int_t)++s->revision));
	if (s->last_error == OK)
		schedule_sync(s, 0);
}

void store_put(struct store *s, enum store_table table, const char *id, json_t *record)
{
	note_change(s, table, id);
	json_object_set_new(record, "format", json_integer(FORMAT));
	json_object_set(s->records[table], id, record);
}

void store_delete(struct store *s, enum store_table table, const char *id)
{
	note_change(s, table, id);
	json_object_del(s->records[table], id);
}

uint64_t store_revision(const struct store *s)
{
	return s->revision;
}

bool store_is_durable(const struct store *s, uint64_t revision)
{
	return revision <= s->durable;
}
