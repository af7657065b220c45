/* own_registry.c - see own_registry.h. */
#include "control/schemas/own_registry.h"

#include "base/address.h"
#include "base/conf.h"
#include "control/attached.h"
#include "control/schemas/registries.h"
#include "control/security/credentials.h"
#include "control/store/records.h"
#include "os/clock_os.h"
#include "os/errand_os.h"
#include "schema/registry_tunnel.h"

#define CLIENT_ID "moldau-control"
#define RESPONSE_BYTES_MAX (16u << 20)
#define ATTEMPTS_MAX 3

struct tunnel {
	struct registry_tunnel port;	/* first member */
	const struct control *control;
	json_t *record;
	own_registry_remote_fn *send_remote;
	void *ctx;
	unsigned turn;			/* chooses the broker, and moves on after a failure */
};

struct own_registry_call {
	struct errand errand;		/* first member */
	struct tunnel *tunnel;
	const struct call_registry_request *request;
	struct kafka_client *client;
	bool should_retry;
	int status;
	struct buf *body;
	char *why;
};

/* Both belong to the process's one loop. */
static json_t *records;			/* by the cluster's name */
static struct errands *errands;

static bool is_current(const struct control *control, const json_t *record)
{
	const char *name = record_text(record, "name");
	json_t *arn = registries_format_cluster_arn(control, name);
	bool has_same_arn = json_equal(arn, registry_get_cluster_arn(record));

	json_decref(arn);
	return has_same_arn && json_object_get(record, "attached") == attached_find(control, name);
}

/* Another cluster of the same name has other schemas under the same ids, so it must not get the old one's caches. */
static void forget_former_clusters(const struct control *control)
{
	const char *name;
	json_t *record;
	void *next;

	json_object_foreach_safe(records, next, name, record)
		if (!is_current(control, record))
			json_object_del(records, name);
}

json_t *own_registry_get_record(const struct control *control, const char *name)
{
	json_t *record = json_object_get(records, name);

	if (record && is_current(control, record))
		return record;
	if (!records)
		records = json_object();
	forget_former_clusters(control);
	json_object_set_new(records, name,
			    json_pack("{s:b, s:s, s:o, s:O*}", "isOwn", true, "name", name, "clusterArn",
				      registries_format_cluster_arn(control, name), "attached",
				      attached_find(control, name)));
	return json_object_get(records, name);
}

bool own_registry_is_record(const json_t *record)
{
	return json_is_true(json_object_get(record, "isOwn"));
}

/* ---- in the loop ---- */

static struct kafka_client *connect_to_managed(const struct cluster *cluster, unsigned turn)
{
	const struct node *serving[CLUSTER_BROKERS_MAX];
	unsigned n = 0;

	for (const struct node *node = cluster->nodes; node && n < CLUSTER_BROKERS_MAX; node = node->next)
		if (node->kind == NODE_BROKER && node->serving)
			serving[n++] = node;
	return n > 0 ? cluster_kafka_client(serving[turn % n], CLIENT_ID, RESPONSE_BYTES_MAX) : NULL;
}

static struct kafka_client *connect_to_dev(const struct control *control, unsigned turn)
{
	const struct kafka_client_options options = { .net = control->net, .loop = control->loop, .clock = clock_os(),
						      .client_id = CLIENT_ID,
						      .response_bytes_max = RESPONSE_BYTES_MAX };
	struct str addresses[CLUSTER_BROKERS_MAX];
	unsigned n = 0;
	int32_t at = 0;

	while (n < CLUSTER_BROKERS_MAX && conf_list_next(str_of(control->channels.dev_brokers), &at, &addresses[n]))
		n++;
	if (n == 0)
		return NULL;
	const struct address_parts parts = address_split(addresses[turn % n]);

	return kafka_client_new(&options, parts.written_host, (uint16_t)parts.port_number);
}

static struct kafka_client *connect_to_broker(const struct tunnel *tunnel)
{
	const char *name = record_text(tunnel->record, "name");
	const struct cluster *cluster = cluster_find(tunnel->control, cluster_record_get_name, name);

	return cluster ? connect_to_managed(cluster, tunnel->turn) : connect_to_dev(tunnel->control, tunnel->turn);
}

void own_registry_end_call(struct own_registry_call *call, const void *response, const char *why)
{
	call->should_retry = !response || registry_tunnel_should_retry(response);
	call->status = response ? registry_tunnel_unwrap(response, call->body, call->why) : E_CLOSED;
	if (!response)
		(void)snprintf(call->why, SCHEMA_WHY_BYTES, "%s", why);
	errand_finish(&call->errand);
}

static void on_response(void *ctx, int err, const void *response)
{
	struct own_registry_call *call = ctx;
	struct kafka_client *client = call->client;

	own_registry_end_call(call, response, err == E_LIMIT ? "the response is too large" : "no broker has responded");
	kafka_client_free(client);
}

static void start_call(struct errand *errand)
{
	struct own_registry_call *call = (struct own_registry_call *)errand;
	const struct tunnel *tunnel = call->tunnel;
	const struct kafka_request request = { KAFKA_CALL_REGISTRY, 0, call->request,
					       .timeout_ms = REGISTRY_TUNNEL_TIMEOUT_MS };
	json_t *attached = json_object_get(tunnel->record, "attached");

	if (!is_current(tunnel->control, tunnel->record)) {
		own_registry_end_call(call, NULL, "the cluster does not exist any more");
		return;
	}
	if (attached) {
		tunnel->send_remote(tunnel->ctx, attached, &request, call);
		return;
	}
	call->client = connect_to_broker(tunnel);
	if (call->client)
		kafka_client_submit(call->client, &request, on_response, call);
	else
		own_registry_end_call(call, NULL, "no broker is serving");
}

/* ---- on the thread ---- */

static int exchange(struct registry_tunnel *port, const struct call_registry_request *request, struct buf *ret_body,
		    char *why)
{
	struct tunnel *tunnel = (struct tunnel *)port;
	struct own_registry_call call = { .errand = { .start = start_call }, .tunnel = tunnel, .request = request,
					  .body = ret_body, .why = why };

	for (int attempt = 0; attempt < ATTEMPTS_MAX; attempt++, tunnel->turn++) {
		buf_reset(ret_body);
		errand_run(errands, &call.errand);
		if (!call.should_retry)
			break;
	}
	return call.status;
}

static void free_tunnel(struct registry_tunnel *port)
{
	json_decref(((struct tunnel *)port)->record);
	mem_free(port);
}

struct registry *own_registry_open(const struct control *control, json_t *record, own_registry_remote_fn *send_remote,
				   void *ctx)
{
	struct tunnel *tunnel = mem_alloc(sizeof *tunnel);

	if (!errands)
		errands = errands_new(control->channels.loop);
	*tunnel = (struct tunnel){ { exchange, free_tunnel }, control, json_incref(record), send_remote, .ctx = ctx };
	return registry_open_own(&tunnel->port);
}
