/* remote.c - see remote.h. */
#include "console/remote.h"

#include <stdio.h>

#include "control/api/sigv4.h"
#include "control/attached.h"
#include "control/store/records.h"
#include "os/crypto/tls_os.h"
#include "os/net/net_os.h"

#define CLIENT_ID "moldau"		/* only this id is offered Moldau's own requests, such as DescribeProblems */
#define CALLS_MAX 128			/* of one cluster */
#define RESPONSE_BYTES_MAX (64u << 20)
#define RECEIVE_BYTES_MAX (UINT64_C(4) * RESPONSE_BYTES_MAX)
#define IDLE_MS 60000
#define SWEEP_US 1000000

struct remote {
	struct remote *next;
	struct remotes *remotes;
	json_t *record;			/* a reference; attaching the same name again makes another */
	struct tls_os *tls;
	struct kafka_cluster *reader;
	int calls;
	uint64_t used_ms;
	char date[DATE_COMPACT_BYTES];
};

struct remotes {
	const struct console_options *options;
	struct net *net;		/* NULL before the first call */
	struct remote *first;
	struct loop_timer sweep;
};

struct remote_call {
	struct remote *remote;
	struct remote_request request;
	struct kafka_route route;
	struct kafka_cluster *writer;	/* NULL for a read */
};

static int get_tls(void *ctx, struct net_tls **ret_tls)
{
	*ret_tls = tls_os_port(((struct remote *)ctx)->tls);
	return OK;
}

static int get_credential(void *ctx, struct sasl_credential *ret)
{
	struct remote *remote = ctx;

	if (!attached_get_credential(remote->record, ret))
		return E_NOENT;
	date_format_compact(clock_os()->wall_ms(clock_os()) / 1000, remote->date);
	ret->date = str_of(remote->date);
	return OK;
}

static struct kafka_cluster *open_client(struct remote *remote)
{
	static const struct kafka_client_security security = { get_tls, get_credential, NULL };
	const struct kafka_client_options options = {
		.net = remote->remotes->net, .loop = remote->remotes->options->control->loop, .clock = clock_os(),
		.client_id = CLIENT_ID, .response_bytes_max = RESPONSE_BYTES_MAX, .security = &security,
		.security_ctx = remote,
	};

	return kafka_cluster_new(&options, str_of(attached_get_bootstrap_servers(remote->record)));
}

static void free_remote(struct remote *remote)
{
	kafka_cluster_free(remote->reader);
	if (remote->tls)
		tls_os_free(remote->tls);
	json_decref(remote->record);
	mem_free(remote);
}

static void on_sweep(struct loop_timer *timer)
{
	struct remotes *remotes = timer->user;
	const struct control *control = remotes->options->control;

	for (struct remote **link = &remotes->first, *remote; (remote = *link) != NULL;) {
		bool is_attached = attached_find(control, attached_get_name(remote->record)) == remote->record;

		if (remote->calls > 0 || (is_attached && control_now_ms() - remote->used_ms < IDLE_MS)) {
			link = &remote->next;
		} else {
			*link = remote->next;
			free_remote(remote);
		}
	}
	if (remotes->first)
		control->loop->calls->timer_set(control->loop, timer, SWEEP_US);
}

static struct remote *find_or_add_remote(struct remotes *remotes, json_t *record, char *why)
{
	struct loop *loop = remotes->options->control->loop;
	struct remote *remote = remotes->first;
	struct tls_os *tls;

	while (remote && remote->record != record)
		remote = remote->next;
	if (remote || !attached_load_tls(record, &tls, why))
		return remote;
	if (!remotes->net) {
		remotes->net = net_os_new(remotes->options->loop, RECEIVE_BYTES_MAX);
		net_os_log_as(remotes->net, "control");
	}
	remote = mem_alloc(sizeof *remote);
	*remote = (struct remote){ .next = remotes->first, .remotes = remotes, .record = json_incref(record),
				   .tls = tls };
	remote->reader = open_client(remote);
	remotes->first = remote;
	loop->calls->timer_set(loop, &remotes->sweep, SWEEP_US);
	return remote;
}

static void on_done(void *ctx, const struct kafka_result *result)
{
	struct remote_call *call = ctx;

	call->request.on_done(call->request.ctx, result);
	call->remote->calls--;
	kafka_cluster_free(call->writer);
	mem_free(call);
}

bool remotes_call(struct remotes *remotes, json_t *record, const struct remote_request *request, char *why)
{
	struct remote *remote = find_or_add_remote(remotes, record, why);

	if (!remote)
		return false;
	if (remote->calls >= CALLS_MAX) {
		snprintf(why, CONTROL_WHY_BYTES, "The console is waiting for too many brokers. Try again.");
		return false;
	}
	struct remote_call *call = mem_alloc(sizeof *call);
	bool is_any = request->broker == KAFKA_NO_NODE;

	*call = (struct remote_call){ remote, *request, .writer = request->writes ? open_client(remote) : NULL };
	call->route.kind = !is_any ? KAFKA_ROUTE_BROKER : request->writes ? KAFKA_ROUTE_CONTROLLER : KAFKA_ROUTE_ANY;
	call->route.node = request->broker >= 0 && request->broker <= INT32_MAX ? (int32_t)request->broker :
										  KAFKA_NO_NODE;
	remote->calls++;
	remote->used_ms = control_now_ms();
	kafka_cluster_call(call->writer ? call->writer : remote->reader, &(struct kafka_call){
		&call->route, request->request, request->version_min, .on_done = on_done, .ctx = call });
	return true;
}

bool remotes_advertises(const struct remotes *remotes, const json_t *record, int16_t key)
{
	for (const struct remote *remote = remotes->first; remote; remote = remote->next)
		if (remote->record == record)
			return kafka_cluster_version(remote->reader, key) >= 0;
	return false;
}

struct remotes *remotes_open(const struct console_options *options)
{
	struct remotes *remotes = mem_alloc(sizeof *remotes);

	*remotes = (struct remotes){ .options = options, .sweep = { .fire = on_sweep, .user = remotes } };
	return remotes;
}
