/* kclient.c - see kclient.h. */
#include "kclient.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/strings.h"
#include "client_config.h"
#include "os/clock_os.h"
#include "os/crypto/tls_os.h"
#include "os/log_os.h"
#include "os/net/net_os.h"
#include "os/net/proxy_os.h"
#include "suggest.h"
#include "tools/control/access_requests.h"
#include "tools/destination.h"
#include "tools/kclient_async.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"

#define RESPONSE_BYTES_MAX (256u << 20)
#define RECEIVE_BYTES_MAX (UINT64_C(4) * RESPONSE_BYTES_MAX)
#define CLIENT_ID "moldau"
#define AGAIN_MS 100
#define TELL_MS 1000		/* a worker that died is replaced before */
#define RUNNING_QUERY_MS 5000
#define SIGNAL_CHECK_US 50000

struct kc {
	struct kc *next;	/* of all that were opened */
	struct loop_os *loop;
	struct net *net;
	struct kafka_cluster *cluster;
	struct client_config config;
	bool borrows_config;	/* kc_open_second() */
	char *bootstrap;
	struct kafka_storage storage;
	int timeout_ms;
	uint32_t work_ms;	/* kc_allow_for_work() */
	uint32_t limit_ms;	/* kc_limit_wait() */
	const volatile sig_atomic_t *ended;	/* kc_until(); NULL: nothing ends a wait but its time */
	struct loop_timer wakeup;
	int64_t away_ms;	/* since when kc_again() waits; 0: it does not */
	int64_t throttled_until_ms;	/* kc_throttle() */
	bool away_told, throttle_told;
	bool wrong_broker_told;

	/* From kc_start_parallel() until kc_await_parallel(). */
	struct parallel_state *parallel;
	uint32_t outstanding;

	/* The last call. */
	bool is_done;
	struct kafka_result result;
	struct kafka_failure failure;
	char address[KAFKA_CLIENT_ADDRESS_MAX];
};

/* An event loop lasts as long as the process, and so does the client that has it. */
static struct kc *opened;

static int64_t now_ms(void)
{
	return (int64_t)(clock_os()->mono_us(clock_os()) / 1000);
}

static bool is_ended(const struct kc *k)
{
	return k->ended && *k->ended;
}

/* ---- waiting for a call ---- */

static void stop_loop(struct kc *k)
{
	loop_os_port(k->loop)->calls->stop(loop_os_port(k->loop), 0);
}

static void on_wakeup(struct loop_timer *timer)
{
	stop_loop(timer->user);
}

/* Runs the loop until a call is done, or for at most so long. */
static void run_loop(struct kc *k, uint64_t us)
{
	struct loop *loop = loop_os_port(k->loop);
	/* OpenSSL writes without MSG_NOSIGNAL. Outside of calls, a closed standard output is to end the program. */
	void (*before)(int) = k->config.tls ? signal(SIGPIPE, SIG_IGN) : SIG_DFL;

	loop->calls->timer_set(loop, &k->wakeup, us);
	(void)loop_os_run(k->loop);
	if (k->config.tls)
		signal(SIGPIPE, before);
}

/* Here and not in kc_fail(), since some commands go on without a broker that fails. */
static void tell_of_wrong_broker(struct kc *k)
{
	char what[64];

	if (k->wrong_broker_told)
		return;
	k->wrong_broker_told = true;
	snprintf(what, sizeof what, "cannot query broker %d", k->result.node);
	cli_error(what, k->failure.refusal,
		  "Correct advertised.listeners, or connect to a listener on which each broker has its own address.");
}

static void on_done(void *ctx, const struct kafka_result *result)
{
	struct kc *k = ctx;

	k->is_done = true;
	k->result = *result;
	k->failure = result->failure ? *result->failure : (struct kafka_failure){ .was_open = true };
	snprintf(k->address, sizeof k->address, "%s", result->address);
	if (result->err == E_FOREIGN)
		tell_of_wrong_broker(k);
	stop_loop(k);
}

static void tell_of_wait(struct kc *k, int err, int16_t code, uint64_t waited_ms)
{
	if (k->away_told || waited_ms <= TELL_MS)
		return;
	k->away_told = true;
	if (err != OK)
		cli_error("the broker is unreachable; waiting for it", NULL, NULL);
	else
		cli_error("the broker returned a retriable error; trying again", kafka_error_name(code), NULL);
}

static void on_retry(void *ctx, const struct kafka_result *result, uint64_t waited_ms)
{
	tell_of_wait(ctx, result->err, result->code, waited_ms);
}

void kc_allow_for_work(struct kc *k, uint32_t ms)
{
	k->work_ms = ms;
	net_os_patience(k->net, (uint64_t)k->timeout_ms + ms + 1000, (uint64_t)k->timeout_ms + 1000);
}

void kc_limit_wait(struct kc *k, uint32_t ms)
{
	k->limit_ms = ms;
}

void kc_throttle(struct kc *k, int32_t ms)
{
	k->throttled_until_ms = now_ms() + ms;
}

static void wait_out_throttle(struct kc *k)
{
	if (k->throttled_until_ms - now_ms() > TELL_MS && !k->throttle_told) {
		k->throttle_told = true;
		cli_error("a quota of the cluster limits this client; waiting for it", NULL, NULL);
	}
	while (now_ms() < k->throttled_until_ms && !is_ended(k))
		run_loop(k, SIGNAL_CHECK_US);
}

int kc_route(struct kc *k, struct kafka_route *route, enum kc_retry retry, int16_t key, int version_max,
	     const void *request, void *response, int16_t *ret_code)
{
	uint32_t timeout_ms = k->limit_ms ? k->limit_ms : (uint32_t)k->timeout_ms + k->work_ms;
	const struct kafka_call call = {
		.route = route, .retry_ms = retry == KC_NO_RETRY ? 0 : (uint32_t)k->timeout_ms,
		.request = { key, (int16_t)version_max, request, timeout_ms, !response, &k->storage },
		.at_most_once = retry == KC_RETRY_LOOKUP, .on_done = on_done, .on_retry = on_retry, .ctx = k,
	};

	kc_await_parallel(k);
	wait_out_throttle(k);
	run_loop(k, 0);		/* notices the connections that brokers have closed since the last call */
	k->is_done = false;
	kafka_cluster_call(k->cluster, &call);
	while (!k->is_done && !is_ended(k))
		run_loop(k, SIGNAL_CHECK_US);
	if (!k->is_done) {
		kafka_cluster_cancel(k->cluster);
		k->result = (struct kafka_result){ .err = E_CLOSED };
	}
	if (response && k->result.response)
		memcpy(response, k->result.response, kafka_api(key)->response->size);
	else if (response)
		memset(response, 0, kafka_api(key)->response->size);
	if (retry != KC_NO_RETRY)
		(void)kc_again(k, OK, 0);
	*ret_code = k->result.code;
	return k->result.err;
}

/*
 * Kafka with ZooKeeper takes some requests only at its controller, and another broker refuses them whole. They go to
 * any broker first, since other clusters take them there, and a client behind a tunnel may reach only that one.
 */
static int call_controller(struct kc *k, int16_t key, int version_max, const void *request, void *response,
			   int16_t *ret_code)
{
	const struct timespec pause = { 0, AGAIN_MS * 1000000 };

	for (int64_t began_ms = now_ms();; nanosleep(&pause, NULL)) {
		struct kafka_route route = { KAFKA_ROUTE_CONTROLLER, .node = KAFKA_NO_NODE };
		int err = kc_route(k, &route, KC_NO_RETRY, key, version_max, request, response, ret_code);
		bool is_moving = route.node == KAFKA_NO_NODE || *ret_code == KAFKA_NOT_CONTROLLER;

		if (err != OK || !is_moving || now_ms() - began_ms > k->timeout_ms)
			return err;
		tell_of_wait(k, OK, KAFKA_NOT_CONTROLLER, (uint64_t)(now_ms() - began_ms));
	}
}

int kc_call(struct kc *k, int32_t node, int16_t key, int version_max, const void *request, void *response)
{
	if (k->config.through_control_plane) {
		k->failure = (struct kafka_failure){ .was_open = true };
		return access_requests_call(k->config.through_control_plane, node, key, request, kc_arena(k), response);
	}
	struct kafka_route route = { node == KC_ANY ? KAFKA_ROUTE_ANY : KAFKA_ROUTE_BROKER, .node = node };
	int16_t code;
	int err = kc_route(k, &route, KC_NO_RETRY, key, version_max, request, response, &code);

	if (err == OK && code == KAFKA_NOT_CONTROLLER && node == KC_ANY)
		err = call_controller(k, key, version_max, request, response, &code);
	return err == OK && code != 0 && !k->result.response ? E_CLOSED : err;	/* the cluster lacks this broker */
}

/*
 * Tells a port that requires SASL from a broker in trouble, so that the advice to log in comes without retries. Such a
 * port closes the connection at this request too, while a broker that is isolated, or has lost a worker, responds.
 */
static bool lacks_login(struct kc *k)
{
	const struct describe_log_dirs_request request = { .topics_n = 0 };
	struct describe_log_dirs_response response;

	if (k->config.sasl || kafka_cluster_knows_brokers(k->cluster))
		return false;
	return kc_call(k, KC_ANY, KAFKA_DESCRIBE_LOG_DIRS, 4, &request, &response) == E_CLOSED && k->failure.was_open;
}

int kc_query(struct kc *k, int16_t key, int version_max, const void *request, void *response)
{
	const struct timespec pause = { 0, AGAIN_MS * 1000000 };
	int64_t began_ms = now_ms(), timeout_ms = k->limit_ms ? (int64_t)k->limit_ms : k->timeout_ms;
	int err = kc_call(k, KC_ANY, key, version_max, request, response);

	if (err != E_CLOSED || lacks_login(k))
		return err;
	while (err == E_CLOSED && !is_ended(k) && now_ms() - began_ms < timeout_ms) {
		tell_of_wait(k, err, 0, (uint64_t)(now_ms() - began_ms));
		nanosleep(&pause, NULL);
		kafka_cluster_try_next_broker(k->cluster);
		err = kc_call(k, KC_ANY, key, version_max, request, response);
	}
	return err;
}

int kc_query_broker(struct kc *k, int32_t node, int16_t key, int version_max, const void *request, void *response)
{
	if (node == KC_ANY)
		return kc_query(k, key, version_max, request, response);
	int err = kc_call(k, node, key, version_max, request, response);

	return err == E_CLOSED ? kc_call(k, node, key, version_max, request, response) : err;
}

int kc_request(struct kc *k, int32_t node, int16_t key, int version_max, const void *request, void *response)
{
	struct str name = str_of(kafka_api(key)->name);
	int version = kc_version(k, key, version_max);

	if (version < kafka_api(key)->min)
		return E_VERSION;
	if (key == KAFKA_METADATA || str_has_prefix(name, STR("Describe")) || str_has_prefix(name, STR("List")))
		return kc_query_broker(k, node, key, version, request, response);
	return kc_call(k, node, key, version, request, response);
}

struct parallel_state {
	struct kc *k;
	const struct kc_parallel_call *call;
	struct kafka_route route;
	bool is_reached;
};

static void on_parallel_done(void *ctx, const struct kafka_result *result)
{
	const struct parallel_state *state = ctx;

	if (result->response)
		state->call->on_response(state->call->ctx, result->response);
	if (--state->k->outstanding == 0)
		stop_loop(state->k);
}

/* Each broker's identity is checked first, which the client does only for one call at a time. */
static void reach_brokers(struct kc *k, struct parallel_state *states, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++) {
		uint32_t first = 0;

		while (states[first].call->node != states[i].call->node)
			first++;
		int32_t node = states[i].call->node;

		states[i].is_reached = first < i ? states[first].is_reached : kc_call(k, node, 0, 0, NULL, NULL) == OK;
		states[i].route =
			(struct kafka_route){ node == KC_ANY ? KAFKA_ROUTE_ANY : KAFKA_ROUTE_BROKER, .node = node };
	}
}

void kc_start_parallel(struct kc *k, int16_t key, int version_max, const struct kc_parallel_call *calls, uint32_t n)
{
	struct parallel_state *states = mem_alloc((n + 1) * sizeof *states);
	uint32_t timeout_ms = (uint32_t)k->timeout_ms + k->work_ms;

	kc_await_parallel(k);
	for (uint32_t i = 0; i < n; i++)
		states[i] = (struct parallel_state){ .k = k, .call = &calls[i] };
	reach_brokers(k, states, n);
	for (uint32_t i = 0; i < n; i++) {
		if (!states[i].is_reached)
			continue;
		k->outstanding++;
		kafka_cluster_call(k->cluster, &(struct kafka_call){
			.route = &states[i].route,
			.request = { key, (int16_t)version_max, calls[i].request, .timeout_ms = timeout_ms },
			.on_done = on_parallel_done, .ctx = &states[i] });
	}
	k->parallel = states;

	/* The timer that ends a poll may fire before some that start the calls. Those come first in the next poll. */
	kc_poll_parallel(k);
	kc_poll_parallel(k);
}

void kc_poll_parallel(struct kc *k)
{
	if (k->outstanding > 0)
		run_loop(k, 0);
}

void kc_await_parallel(struct kc *k)
{
	/* A broker that turns out to be another one after all drops the other calls to it without a word. */
	int64_t end_ms = now_ms() + k->timeout_ms + k->work_ms + TELL_MS;

	while (k->outstanding > 0 && !is_ended(k) && now_ms() < end_ms)
		run_loop(k, SIGNAL_CHECK_US);
	if (k->outstanding > 0)
		kafka_cluster_cancel(k->cluster);
	k->outstanding = 0;
	mem_free(k->parallel);
	k->parallel = NULL;
}

void kc_call_parallel(struct kc *k, int16_t key, int version_max, const struct kc_parallel_call *calls, uint32_t n)
{
	kc_start_parallel(k, key, version_max, calls, n);
	kc_await_parallel(k);
}

bool kc_again(struct kc *k, int err, int16_t code)
{
	struct timespec pause = { 0, AGAIN_MS * 1000000 };
	int64_t now = now_ms();

	if (!kafka_may_pass(err, code) || is_ended(k) || (k->away_ms != 0 && now - k->away_ms > k->timeout_ms)) {
		k->away_ms = 0;
		k->away_told = false;
		return false;
	}
	if (k->away_ms == 0)
		k->away_ms = now;
	tell_of_wait(k, err, code, (uint64_t)(now - k->away_ms));
	nanosleep(&pause, NULL);
	return true;
}

void kc_try_next_broker(struct kc *k)
{
	kafka_cluster_try_next_broker(k->cluster);
}

void kc_until(struct kc *k, const volatile sig_atomic_t *ended)
{
	k->ended = ended;
}

/* ---- opening ---- */

static int get_tls(void *ctx, struct net_tls **ret_tls)
{
	*ret_tls = tls_os_port(((struct client_config *)ctx)->tls);
	return OK;
}

static int get_credential(void *ctx, struct sasl_credential *ret)
{
	struct client_config *config = ctx;

	if (config->sasl)
		*ret = client_config_credential(config);
	return config->sasl ? OK : E_NOENT;
}

static void report_unreachable(const struct kc *k, int err, bool is_kafka_tool)
{
	bool is_refused = err == E_PERM || k->failure.is_handshake_cut;
	char what[800];

	snprintf(what, sizeof what, "cannot talk to a broker at %s: %s", k->address,
		 is_refused ? k->failure.refusal : err == E_NOENT ? "no such host" :
		 err != E_CLOSED ? err_text(err) :
		 k->failure.was_open ? "it closed the connection" : "connection refused");
	if (cli_variable(PROXY_COMMAND) && err != E_PERM) {
		cli_error(what, "the connection goes through the command of " PROXY_COMMAND,
			  "Correct that command, or unset the variable to connect directly.");
		return;
	}
	if (k->config.name[0]) {
		char origin[sizeof k->config.name + 32];

		snprintf(origin, sizeof origin, "the address comes from %s", k->config.name);
		cli_error(what, origin, err == E_PERM ? "Check the credentials." : NULL);
		return;
	}
	if (is_kafka_tool && !is_refused) {
		cli_error(what, NULL, "Check --bootstrap-server. A listener with TLS or SASL needs --command-config.");
		return;
	}
	cli_error(what, NULL, is_refused ? "Check the --command-config file and any -X options." :
		  k->failure.was_open ?
		  "Is that the port for Kafka clients? Name another one with --bootstrap HOST:PORT. "
		  "A port with TLS needs --command-config." :
		  "Is the cluster running (moldau dev)? Name another broker with --bootstrap HOST:PORT. "
		  "--profile NAME and --cluster NAME choose a cluster by its name.");
}

/* The cluster may come from a variable or a profile that the user has forgotten about. */
static void name_cluster_if_destructive(const struct kc *k, const struct cli *c, const char *bootstrap)
{
	static const char *const verbs[] = {
		"delete", "delete-records", "remove", "reset", "import", "unregister", "abort", "terminate", "promote",
		"discard", "set-aside", "accept-loss", "take-over", "finalize",
	};

	for (size_t i = 0; k->config.name[0] && c->n_args > 0 && i < sizeof verbs / sizeof *verbs; i++)
		if (strcmp(c->args[0], verbs[i]) == 0)
			printable_line(stderr, "%s %s: on %s (%s)", c->program, verbs[i], k->config.name, bootstrap);
}

/* A worker that dies takes its connections with it, and another one accepts the next at once. */
static int reach_any_broker(struct kc *k)
{
	int err = kc_call(k, KC_ANY, 0, 0, NULL, NULL);

	if (err == E_CLOSED && k->failure.was_open)
		err = kc_call(k, KC_ANY, 0, 0, NULL, NULL);
	return err;
}

/* Logins use and change `config`. */
static void start_client(struct kc *k, struct client_config *config, const char *bootstrap)
{
	static const struct kafka_client_security security = { get_tls, get_credential, NULL };

	k->next = opened;
	opened = k;
	k->bootstrap = mem_strdup(bootstrap, strlen(bootstrap));
	log_os_least("error");		/* a refused connection is reported here, and not in a log line */
	arena_init(&k->storage.arena, 64 << 10, 1u << 30);
	k->wakeup = (struct loop_timer){ .fire = on_wakeup, .user = k };
	k->loop = loop_os_new();
	k->net = net_os_new(k->loop, RECEIVE_BYTES_MAX);
	proxy_os_use(k->net, cli_variable(PROXY_COMMAND));
	net_os_wait_for_peers(k->net);
	net_os_patience(k->net, (uint64_t)k->timeout_ms + 1000, (uint64_t)k->timeout_ms + 1000);
	k->cluster = kafka_cluster_new(&(struct kafka_client_options){
		k->net, loop_os_port(k->loop), clock_os(), k->config.client_id ? k->config.client_id : CLIENT_ID,
		RESPONSE_BYTES_MAX, &security, config }, str_of(bootstrap));
	kafka_cluster_check_identities(k->cluster);
}

struct kc *kc_open_second(struct kc *k)
{
	struct kc *second = mem_alloc(sizeof *second);

	*second = (struct kc){ .config = k->config, .borrows_config = true, .timeout_ms = k->timeout_ms };
	second->config.client_id = NULL;
	start_client(second, &k->config, k->bootstrap);
	return second;
}

struct kc *kc_open_with_config(const struct cli *c, const struct client_config *config)
{
	const char *env = getenv("MOLDAU_BOOTSTRAP");
	struct kc *k = mem_alloc(sizeof *k);

	k->config = *config;
	k->timeout_ms = (int)cli_number(c, "timeout", 30, 1, 3600) * 1000;
	const char *bootstrap = client_config_bootstrap(&k->config, c, env && *env ? env : "127.0.0.1:9092");

	name_cluster_if_destructive(k, c, bootstrap);
	start_client(k, &k->config, bootstrap);
	if (k->config.through_control_plane)
		return k;
	int err = reach_any_broker(k);

	if (err == OK)
		return k;
	report_unreachable(k, err, false);
	kc_close(k);
	return NULL;
}

struct kc *kc_open(const struct cli *c)
{
	struct client_config config;

	destination_resolve(c, &config);
	return kc_open_with_config(c, &config);
}

struct kc *kc_open_with_own_id(const struct cli *c)
{
	struct client_config config;

	destination_resolve(c, &config);
	config.client_id = NULL;
	return kc_open_with_config(c, &config);
}

struct kc *kc_open_for_access(const struct cli *c)
{
	struct client_config config;

	destination_resolve_for_access(c, &config);
	return kc_open_with_config(c, &config);
}

/*
 * A broker that is starting accepts connections a moment before it is registered, and cannot create a topic until then.
 * It holds Metadata for some seconds meanwhile, and then lists no broker, which is E_AGAIN here. Any other failure of
 * the query is left for the command's own request to report.
 */
static int reach_running_broker(struct kc *k)
{
	int32_t *ids, running;
	int err = reach_any_broker(k);

	if (err != OK)
		return err;
	kc_limit_wait(k, RUNNING_QUERY_MS);
	err = kc_running_brokers(k, &ids, &running);
	kc_limit_wait(k, 0);
	arena_reset(kc_arena(k));
	return err == OK && running == 0 ? E_AGAIN : OK;
}

struct kc *kc_open_waiting(const struct client_config *config, int timeout_ms, int64_t wait_ms)
{
	const struct timespec pause = { 0, AGAIN_MS * 1000000 };
	struct kc *k = mem_alloc(sizeof *k);
	int64_t began_ms = now_ms();
	bool is_told = false;

	k->config = *config;
	k->timeout_ms = timeout_ms;
	start_client(k, &k->config, k->config.bootstrap);
	int err = reach_running_broker(k);

	while (err != OK && err != E_PERM && now_ms() - began_ms < wait_ms) {
		if (!is_told && now_ms() - began_ms > TELL_MS) {
			cli_error("no broker is ready yet; waiting for one", k->config.bootstrap, NULL);
			is_told = true;
		}
		nanosleep(&pause, NULL);
		err = reach_running_broker(k);
	}
	if (err == OK)
		return k;
	if (err == E_AGAIN)
		cli_error("no broker of the cluster is ready", k->config.bootstrap, "Look at the broker's log.");
	else
		report_unreachable(k, err, true);
	kc_close(k);
	return NULL;
}

void kc_close(struct kc *k)
{
	kafka_cluster_free(k->cluster);
	run_loop(k, 0);		/* closes the sockets */
	if (k->storage.frame)
		k->net->calls->frame_free(k->net, k->storage.frame);
	arena_release(&k->storage.arena);
	mem_free(k->bootstrap);
	if (k->borrows_config)
		return;
	access_requests_free(k->config.through_control_plane);
	client_config_release(&k->config);
}

/* ---- what the client knows ---- */

const struct client_config *kc_config(const struct kc *k)
{
	return &k->config;
}

struct arena *kc_arena(struct kc *k)
{
	return &k->storage.arena;
}

int32_t kc_timeout_ms(const struct kc *k)
{
	return k->timeout_ms;
}

int32_t kc_patience_ms(const struct kc *k)
{
	return k->timeout_ms - k->timeout_ms / 4;
}

int kc_version(struct kc *k, int16_t key, int want)
{
	int served = k->config.through_control_plane ? access_requests_version(key) :
						       kafka_cluster_version(k->cluster, key);

	return served < want ? served : want;
}

int32_t kc_leader(const struct kc *k, const char *topic, int32_t partition)
{
	return kafka_cluster_leader(k->cluster, str_of(topic), partition);
}

static int query_metadata(struct kc *k, const char *topic, bool creates, struct metadata_response *ret)
{
	struct metadata_request_metadata_request_topic wanted = { .name = str_of(topic) };
	struct metadata_request request;

	wire_init(&wire_metadata_request, &request);
	request.topics = &wanted;
	request.topics_n = topic ? 1 : -1;
	request.allow_auto_topic_creation = creates;
	return kc_query(k, KAFKA_METADATA, 9, &request, ret);
}

int kc_metadata(struct kc *k, const char *topic, struct metadata_response *ret)
{
	return query_metadata(k, topic, false, ret);
}

int kc_metadata_creating(struct kc *k, const char *topic, struct metadata_response *ret)
{
	return query_metadata(k, topic, true, ret);
}

int kc_broker_metadata(struct kc *k, struct metadata_response *ret)
{
	const struct metadata_request request = { .topics_n = 0 };

	return kc_query(k, KAFKA_METADATA, 9, &request, ret);
}

int kc_running_brokers(struct kc *k, int32_t **ret_ids, int32_t *ret_n)
{
	struct metadata_response metadata;
	struct describe_cluster_request request;
	struct describe_cluster_response cluster = { .error_code = KAFKA_UNSUPPORTED_VERSION };
	int err = kc_broker_metadata(k, &metadata);

	wire_init(&wire_describe_cluster_request, &request);
	if (err == OK && kc_version(k, KAFKA_DESCRIBE_CLUSTER, 0) == 0)
		err = kc_query(k, KAFKA_DESCRIBE_CLUSTER, 0, &request, &cluster);
	if (err != OK)
		return err;
	*ret_n = 0;
	*ret_ids = arena_array(kc_arena(k), (size_t)metadata.brokers_n + 1, sizeof **ret_ids);
	for (int32_t i = 0; *ret_ids && i < metadata.brokers_n; i++) {
		bool runs = cluster.error_code != KAFKA_NONE;

		for (int32_t j = 0; j < cluster.brokers_n; j++)
			runs |= cluster.brokers[j].broker_id == metadata.brokers[i].node_id;
		if (runs)
			(*ret_ids)[(*ret_n)++] = metadata.brokers[i].node_id;
	}
	return *ret_ids ? OK : E_LIMIT;
}

int kc_list_brokers(struct kc *k, struct kc_broker **ret, int32_t *ret_n)
{
	const struct describe_cluster_request request = {
		.endpoint_type = 1,
		.include_fenced_brokers = kc_version(k, KAFKA_DESCRIBE_CLUSTER, 2) == 2,
	};
	struct describe_cluster_response response;
	int err = kc_query(k, KAFKA_DESCRIBE_CLUSTER, 2, &request, &response);

	if (err != OK)
		return err;
	if (response.error_code != KAFKA_NONE)
		return E_BAD;
	struct kc_broker *brokers = arena_array(kc_arena(k), (size_t)response.brokers_n + 1, sizeof *brokers);

	if (!brokers)
		return E_LIMIT;
	for (int32_t i = 0; i < response.brokers_n; i++) {
		const struct describe_cluster_response_describe_cluster_broker *b = &response.brokers[i];

		brokers[i] = (struct kc_broker){ .id = b->broker_id, .port = (uint16_t)b->port };
		brokers[i].is_running = !b->is_fenced;
		brokers[i].role = (enum broker_role)b->role;
		(void)snprintf(brokers[i].host, sizeof brokers[i].host, "%.*s", b->host.len, b->host.p);
		if (b->rack.len > 0)
			(void)snprintf(brokers[i].rack, sizeof brokers[i].rack, "%.*s", b->rack.len, b->rack.p);
	}
	*ret = brokers;
	*ret_n = response.brokers_n;
	return OK;
}

/* ---- errors ---- */

const char *kc_reason(const struct kc *k, int err)
{
	return err == E_PERM || err == E_FOREIGN ? k->failure.refusal : err_text(err);
}

int kc_fail(struct kc *k, const char *what, int err)
{
	char line[800];

	if (is_ended(k))
		return CLI_OK;
	if (err == E_FOREIGN) {
		cli_error(what, k->failure.refusal, NULL);
		return CLI_UNREACHABLE;
	}
	if (!k->failure.was_open && k->result.node != KAFKA_NO_NODE) {	/* an address that the cluster told us */
		snprintf(line, sizeof line, "%s: broker %d at %s cannot be reached; see advertised.listeners", what,
			 k->result.node, k->address);
		cli_error(line, err == E_CLOSED ? "connection refused" : err == E_NOENT ? "no such host" :
			  err_text(err), NULL);
		return CLI_UNREACHABLE;
	}
	snprintf(line, sizeof line, "%s: %s", what,
		 err == E_CLOSED ? "the broker closed the connection" : kc_reason(k, err));
	cli_error(line, NULL, err == E_CLOSED && !k->config.sasl ?
		  "Try again; if the error persists, look at the broker's log. A port with SASL needs "
		  "--command-config." :
		  err == E_CLOSED || err == E_TIMEOUT ?
		  "Try again; if the error persists, look at the broker's log." : NULL);
	return err == E_CLOSED || err == E_TIMEOUT ? CLI_UNREACHABLE : CLI_FAILED;
}

/* What to do next; NULL: the error says it. */
static const char *usual_step(int16_t code)
{
	switch (code) {
	case KAFKA_UNKNOWN_TOPIC_OR_PARTITION:
		return "`moldau topics list` shows the existing topics, and `moldau topics create` creates a topic.";
	case KAFKA_TOPIC_ALREADY_EXISTS:
		return "`moldau topics alter` changes the topic's settings. Use --if-not-exists to ignore this error.";
	case KAFKA_INVALID_CONFIG:
		return "\"man moldau-broker.conf\" lists the settings under TOPIC SETTINGS.";
	case KAFKA_MESSAGE_TOO_LARGE:
		return "Send fewer records per batch (--batch in moldau produce), or raise the topic's "
		       "max.message.bytes.";
	case KAFKA_RECORD_LIST_TOO_LARGE:
		return "Send fewer records per batch (--batch in moldau produce), or raise the topic's segment.bytes.";
	case KAFKA_NOT_LEADER_OR_FOLLOWER:
		return "Try again; if the error persists, look at the broker's log.";
	case KAFKA_GROUP_ID_NOT_FOUND:
		return "`moldau groups list` shows the existing groups.";
	case KAFKA_TOPIC_AUTHORIZATION_FAILED:
	case KAFKA_GROUP_AUTHORIZATION_FAILED:
	case KAFKA_CLUSTER_AUTHORIZATION_FAILED:
		return "`moldau clients refusals` and the broker's log name the missing permission; `moldau acls add` "
		       "grants it.";
	case KAFKA_NON_EMPTY_GROUP:
		return "Stop the group's members first; `moldau groups describe` shows their hosts.";
	default:
		return NULL;
	}
}

/* An error never recommends the command that has just failed. */
static const char *next_step(int16_t code)
{
	const char *step = usual_step(code);

	if (!step || !suggest_names_running(step))
		return step;
	if (code == KAFKA_TOPIC_AUTHORIZATION_FAILED || code == KAFKA_GROUP_AUTHORIZATION_FAILED ||
	    code == KAFKA_CLUSTER_AUTHORIZATION_FAILED)
		return "The broker's log names the missing permission. Run the command as a user who has it.";
	return NULL;
}

int kc_refused_because(const char *what, int16_t code, const char *reason, const char *advice)
{
	char line[256];

	snprintf(line, sizeof line, "%s: error %d %s", what, code, kafka_error_name(code));
	cli_error(line, reason, advice);
	return CLI_FAILED;
}

int kc_refused(const char *what, int16_t code, struct str message)
{
	char detail[512];

	if (code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
		return kc_refused_because(what, code, "there is no such topic", next_step(code));
	if (message.len <= 0)
		return kc_refused_because(what, code, kafka_error_text(code), next_step(code));
	snprintf(detail, sizeof detail, "%.*s", (int)message.len, message.p);
	return kc_refused_because(what, code, detail, next_step(code));
}

int kc_report(struct kc *k, const char *what, struct kc_outcome outcome)
{
	if (outcome.err == E_VERSION) {
		cli_error(what, "the broker does not support this request", NULL);
		return CLI_FAILED;
	}
	if (outcome.err != OK)
		return kc_fail(k, what, outcome.err);
	return outcome.code == KAFKA_NONE ? CLI_OK : kc_refused(what, outcome.code, outcome.message);
}
