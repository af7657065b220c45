/* clients.c - in place of the control plane's connections to a cluster, and of its credentials. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/strings.h"
#include "client/meta_cache.h"
#include "client/quorum_probe.h"
#include "control/health.h"
#include "control/api/permissions.h"
#include "control/broker_client.h"
#include "control/security/certificates.h"
#include "control/security/credentials.h"
#include "control/port_probe.h"
#include "meta/backups.h"
#include "meta/managed_spec.h"
#include "wire/kafka_api.h"
#include "wire/kafka_gen.h"
#include "meta/level.h"
#include "world.h"

#define CALLS_MAX 48

struct kafka_client {
	struct machine *broker;
};

struct pending_call {
	const void *owner;		/* NULL: unused */
	uint64_t due_ms;
	int err;
	void *ctx;
	q_list_done *on_read;
	q_multi_done *on_written;
	kafka_response_fn *on_response;
	const void *response;
	struct arena arena;
};

struct meta_cache {
	struct meta_cache_options options;
	uint64_t loaded_ms;		/* when it has the metadata again */
	bool available;
};

static struct pending_call calls[CALLS_MAX];
static struct meta_cache *cache;

static struct pending_call *add_call(const void *owner, void *ctx, int err)
{
	struct pending_call *call = calls;

	while (call->owner)
		must(++call < calls + CALLS_MAX);
	*call = (struct pending_call){ .owner = owner, .ctx = ctx, .err = err, .due_ms = w.now_ms };
	arena_init(&call->arena, 4096, 1u << 24);
	return call;
}

static void finish_call(struct pending_call *pending)
{
	struct pending_call call = *pending;

	pending->owner = NULL;
	if (call.on_read)
		call.on_read(call.ctx, call.err, 0, NULL, 0);
	else if (call.on_written)
		call.on_written(call.ctx, call.err, 0, NULL, 0);
	else if (call.on_response)
		call.on_response(call.ctx, call.err, call.err == OK ? call.response : NULL);
	arena_release(&call.arena);
}

void clients_note_metadata_change(void)
{
	if (cache && cache->available)
		cache->options.on_change(cache->options.user);
}

void clients_step(void)
{
	if (cache && !quorum_works())
		cache->loaded_ms = w.now_ms + random_between(1, w.lag_max_ms);
	if (cache && cache->available != (w.now_ms >= cache->loaded_ms)) {
		cache->available = !cache->available;
		cache->options.on_change(cache->options.user);
		w.changed_ms = w.now_ms;
	}
	for (struct pending_call *call = calls; call < calls + CALLS_MAX; call++)
		if (call->owner && call->due_ms <= w.now_ms)
			finish_call(call);
}

void clients_reset(void)
{
	memset(calls, 0, sizeof calls);
	cache = NULL;
}

/* ---- the quorum ---- */

int meta_cache_open(struct net *net, struct loop *loop, struct clock *clock, const struct meta_cache_options *options,
		    struct meta_cache **ret)
{
	(void)net, (void)loop, (void)clock;
	*ret = cache = mem_alloc(sizeof *cache);
	*cache = (struct meta_cache){ *options, .loaded_ms = w.now_ms + random_between(1, w.lag_max_ms) };
	return OK;
}

void meta_cache_close(struct meta_cache *m)
{
	for (struct pending_call *call = calls; call < calls + CALLS_MAX; call++)
		if (call->owner == m) {
			call->err = E_CLOSED;
			finish_call(call);
		}
	mem_free(m);
	cache = NULL;
}

const struct meta *meta_cache_get(const struct meta_cache *m)
{
	return m->available ? w.cache : NULL;
}

struct qclient *meta_cache_client(const struct meta_cache *m)
{
	return (struct qclient *)m;
}

/* Only the freeze detector reads, and only registrations. */
void q_get(struct qclient *q, struct str path, bool children, q_list_done *done, void *ctx)
{
	const struct machine *m = machine_find(true, path.p[path.len - 1] - '0');

	(void)children;
	add_call(q, ctx, !quorum_works() ? E_CLOSED : m->registered ? OK : E_NOENT)->on_read = done;
	w.changed_ms = w.now_ms;	/* the freeze detector distrusts a read that takes a long tick */
}

/* -1: the path is not a partition's. */
static int find_partition(struct str path)
{
	return str_skip_prefix(&path, "/topics/") ? (path.p[0] - 'a') * TOPIC_PARTITIONS + path.p[path.len - 1] - '0' :
						    -1;
}

static bool can_apply(const struct q_op *op)
{
	struct str name = op->path;

	if (str_is(name, "/topics"))
		return op->version == w.truth->topics_version;
	if (find_partition(name) >= 0)
		return op->version == metadata_partition(find_partition(name))->version;
	if (str_is(name, META_BACKUP_WISH_PATH))
		return (op->kind == Q_CREATE) == !meta_backup_find(w.truth, name);
	if (str_is(name, META_LEVEL_PATH))
		return (op->kind == Q_CREATE) == !w.truth->level.present;
	if (str_is(name, META_SPEC_PATH) && w.now_ms < w.record_refused_until_ms)
		return false;
	must(str_skip_prefix(&name, "/config/brokers/"));
	const struct meta_conf *conf = meta_conf(w.truth, "brokers", name);

	return op->kind == Q_CREATE ? !conf : conf && (op->version < 0 || op->version == conf->version);
}

void q_multi(struct qclient *q, const struct q_op *v, uint32_t n, q_multi_done *done, void *ctx)
{
	int err = quorum_works() ? OK : E_CLOSED;
	struct meta_part before[PARTITIONS_MAX];

	for (uint32_t i = 0; i < n; i++)
		err = can_apply(&v[i]) ? err : E_AGAIN;
	for (int i = 0; i < PARTITIONS_MAX; i++)
		before[i] = metadata_partition(i) ? *metadata_partition(i) : (struct meta_part){ .leader = -1 };
	for (uint32_t i = 0; i < n && err == OK; i++) {
		struct bytes value = v[i].value.len < 0 ? (struct bytes){ NULL, 0 } : v[i].value;

		if (v[i].kind != Q_CHECK)
			metadata_write(v[i].path, v[i].kind == Q_DELETE ? BYTES_NULL : value, v[i].version + 1);
	}
	for (uint32_t i = 0; i < n && err == OK; i++)
		if (find_partition(v[i].path) >= 0)
			traffic_check_move(find_partition(v[i].path), &before[find_partition(v[i].path)]);
	add_call(q, ctx, w.faults_on && random_percent(10) ? E_CLOSED : err)->on_written = done;
	control_crash_point();
}

struct quorum_probe {
	struct machine *machine;
	struct quorum_status status;
};

struct quorum_probe *quorum_probe_open(struct net *net, const char *address)
{
	struct quorum_probe *probe = mem_alloc(sizeof *probe);

	(void)net;
	probe->machine = machine_find_by_name(address);
	return probe;
}

void quorum_probe_use_tls(struct quorum_probe *probe, struct net_tls *tls)
{
	(void)probe, (void)tls;
}

void quorum_probe_close(struct quorum_probe *probe)
{
	mem_free(probe);
}

void quorum_probe_send(struct quorum_probe *probe)
{
	struct machine *m = probe->machine;

	if (m->process.frozen)
		return;
	probe->status.known = m->process.state == PROCESS_RUNNING;
	probe->status.responses += probe->status.known;
	probe->status.role = machine_volume(m)->formatted ? QUORUM_FOLLOWER : QUORUM_LEARNER;
	probe->status.has_leader = quorum_works();
	probe->status.level = machine_level(m);
}

void quorum_probe_reset(struct quorum_probe *probe)
{
	probe->status.known = false;
}

const struct quorum_status *quorum_probe_status(const struct quorum_probe *probe)
{
	return &probe->status;
}

/* ---- brokers ---- */

struct port_probe {
	struct machine *machine;
	int failures;
	bool has_succeeded;
};

struct port_probe *port_probe_open(struct net *net, const char *address)
{
	struct port_probe *probe = mem_alloc(sizeof *probe);

	(void)net;
	probe->machine = machine_find_by_name(address);
	return probe;
}

void port_probe_close(struct port_probe *probe)
{
	mem_free(probe);
}

int port_probe_attempt(struct port_probe *probe)
{
	struct machine *m = probe->machine;
	bool connects = m->process.state >= PROCESS_RUNNING && !m->process.cut_off && !machine_is_down(m);

	probe->has_succeeded |= connects;
	probe->failures = connects ? 0 : probe->failures + 1;
	return probe->failures;
}

bool port_probe_has_succeeded(const struct port_probe *probe)
{
	return probe->has_succeeded;
}

struct kafka_client *broker_client_open(const struct node *node)
{
	struct kafka_client *client = mem_alloc(sizeof *client);

	client->broker = machine_find(true, node->id);
	return client;
}

void kafka_client_free(struct kafka_client *c)
{
	for (struct pending_call *call = calls; c && call < calls + CALLS_MAX; call++)
		if (call->owner == c) {
			call->on_response = NULL;
			finish_call(call);
		}
	mem_free(c);
}

static const void *describe_log_dirs(const struct machine *broker, struct arena *arena)
{
	struct describe_log_dirs_response *response = arena_alloc(arena, sizeof *response);

	storage_describe(broker, response, arena);
	return response;
}

void kafka_client_send(struct kafka_client *c, int16_t api_key, int16_t version, const void *request,
		       uint32_t timeout_ms, kafka_response_fn *on_response, void *ctx)
{
	bool arrives = machine_works(c->broker) && !c->broker->process.cut_off && quorum_works();
	struct pending_call *call = add_call(c, ctx, arrives && !(w.faults_on && random_percent(5)) ? OK : E_CLOSED);

	call->on_response = on_response;
	if (arrives && api_key == KAFKA_DESCRIBE_LOG_DIRS &&
	    ((const struct describe_log_dirs_request *)request)->with_traffic)
		call->response = traffic_report(c->broker->id, &call->arena);
	else if (arrives && api_key == KAFKA_DESCRIBE_LOG_DIRS && w.fills_volumes)
		call->response = describe_log_dirs(c->broker, &call->arena);
	else if (arrives)
		call->response = requests_serve(api_key, version, request, &call->arena);
	else if (c->broker->process.frozen)
		call->due_ms += timeout_ms;
	control_crash_point();
}

/* ---- the problems that brokers report are not simulated ---- */

void health_update(struct cluster *cluster, bool has_operation)
{
	(void)cluster, (void)has_operation;
}

/* ---- credentials are not simulated ---- */

void credentials_open(struct cluster *cluster)
{
	(void)cluster;
}

void credentials_close(struct cluster *cluster)
{
	(void)cluster;
}

void credentials_update(struct cluster *cluster, struct qclient *quorum)
{
	(void)cluster, (void)quorum;
}

struct net_tls *credentials_tls(const struct cluster *cluster)
{
	(void)cluster;
	return NULL;
}

bool credentials_are_current(const struct cluster *cluster)
{
	(void)cluster;
	return true;
}

json_t *certificates_create_cluster_authority(const char *cluster_id)
{
	return json_string(cluster_id);
}

void certificates_renew(struct cluster *cluster)
{
	(void)cluster;
}

bool permissions_check(struct call *call, const char *operation)
{
	(void)call, (void)operation;
	return true;
}

bool caller_may(const struct control *control, const struct caller *caller, const struct caller_request *request)
{
	(void)control, (void)caller, (void)request;
	return true;
}
