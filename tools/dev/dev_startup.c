/* dev_startup.c - see dev_startup.h. */
#include "dev_startup.h"

#include "auth/records.h"
#include "auth/sasl/sasl_client.h"
#include "base/assert.h"
#include "base/text.h"
#include "client/kafka.h"
#include "client/quorum.h"
#include "client/quorum_probe.h"
#include "os/clock_os.h"
#include "os/crypto/crypto_os.h"
#include "os/log_os.h"
#include "os/net/net_os.h"
#include "tools/cli.h"
#include "wire/kafka_error.h"
#include "wire/kafka_gen.h"

#define CLIENT_ID "moldau-dev"
#define BROKER_USER "1"			/* any number may log in with the broker key */
#define FRAME_BYTES_MAX (16u << 20)
#define REQUEST_TIMEOUT_MS 30000
#define RETRY_US 100000			/* between requests that may fail for long */
#define ENDPOINTS_OF_BROKERS 1
#define CREATE_TOPICS_VERSION 4		/* the first with the broker's default for the partitions */
#define VOTERS_TEXT_BYTES (QUORUM_MEMBERS_MAX * (QUORUM_ADDRESS_MAX + 16))
#define SHRINK_HINT "To remove voters, see \"Adding and removing controllers\" in docs/start/several-brokers.md."

enum step { AWAIT_QUORUM, READ_BROKER_KEY, AWAIT_BROKER, CREATE_TOPICS, DONE };

struct dev_startup {
	struct dev_startup_options options;
	struct kafka_client_options client_options;
	struct qclient *quorum;
	struct quorum_probe *own_node;
	struct kafka_client *broker;
	uint8_t broker_key[AUTH_BROKER_KEY_BYTES];
	enum step step;
	bool is_waiting;		/* for a response */
	uint32_t topics_done;
	uint64_t next_report_us, next_request_us;
	bool lacks_brokers;		/* for the replicas of the next topic */
};

static uint64_t now_us(const struct dev_startup *startup)
{
	struct clock *clock = startup->client_options.clock;

	return clock->mono_us(clock);
}

static void retry_later(struct dev_startup *startup)
{
	startup->is_waiting = false;
	if (startup->options.broker_id >= 0)
		startup->next_request_us = now_us(startup) + RETRY_US;
}

static void on_broker_key(void *ctx, int err, int64_t zxid, const struct q_node *nodes, uint32_t n)
{
	struct dev_startup *startup = ctx;
	struct bytes key;

	(void)zxid;
	startup->is_waiting = false;
	if (err != OK || n != 1 || !auth_decode_broker_key(nodes[0].value, &key))
		return;
	memcpy(startup->broker_key, key.p, sizeof startup->broker_key);
	startup->step = AWAIT_BROKER;
}

static bool is_quorum_ready(struct dev_startup *startup)
{
	if (startup->quorum && q_state(startup->quorum) == Q_EXPIRED) {
		q_close(startup->quorum);
		startup->quorum = NULL;
	}
	if (!startup->quorum) {
		const struct kafka_client_options *client = &startup->client_options;
		static const struct q_events no_events;
		const struct q_options options = {
			.address_list = startup->options.quorum_addresses,
			.session_timeout_ms = REQUEST_TIMEOUT_MS,
			.name = "moldau dev",
			.liveness_fd = -1,
			.tls = startup->options.quorum_tls,
		};
		int err = q_open(client->net, client->loop, client->clock, &options, &no_events, NULL,
				 &startup->quorum);

		must(err == OK);
	}
	return q_state(startup->quorum) == Q_READY;
}

/* The voters are in the node's log. The variables name them only for a new quorum. */
static int list_stored_voters(const struct dev_startup *startup, char ret[VOTERS_TEXT_BYTES])
{
	const struct quorum_status *status = quorum_probe_status(startup->own_node);
	struct text list = text_open(ret, VOTERS_TEXT_BYTES);
	int voters = 0;

	for (uint32_t i = 0; status->known && i < status->members_n; i++) {
		const struct quorum_member *member = &status->members[i];

		if (member->voter)
			text_printf(&list, "%s%d@%s", voters++ > 0 ? "," : "", (int)member->id, member->address);
	}
	return voters;
}

/* Alone, the node could never be elected. To force a new quorum could lose what the others have committed. */
static bool refuse_part_of_quorum(struct dev_startup *startup)
{
	const struct quorum_status *status = quorum_probe_status(startup->own_node);
	char voters[VOTERS_TEXT_BYTES];
	int own_votes = status->role == QUORUM_LEARNER || status->role == QUORUM_NOT_MEMBER ? 0 : 1;

	if (!startup->options.is_only_node || list_stored_voters(startup, voters) <= own_votes)
		return false;
	cli_error("this container's data belongs to a quorum with other voters, which its variables do not name",
		  voters,
		  "Restore the earlier variables and start all voters, or use an empty volume for a new "
		  "cluster. " SHRINK_HINT);
	startup->client_options.loop->calls->stop(startup->client_options.loop, CLI_USAGE);
	return true;
}

/*
 * A node with an empty volume serves clients before it has replaced its former self as a voter. Whoever then took the
 * container for healthy and stopped the next one would leave the quorum without a majority.
 */
static bool is_own_node_a_voter(struct dev_startup *startup)
{
	const struct quorum_status *status = quorum_probe_status(startup->own_node);
	bool votes = status->role == QUORUM_FOLLOWER || status->role == QUORUM_LEADER;

	if (status->known && votes && status->has_leader && !status->changing)
		return true;
	quorum_probe_send(startup->own_node);
	startup->next_request_us = now_us(startup) + RETRY_US / 4;
	return false;
}

static enum step first_step_for_broker(const struct dev_startup_options *options)
{
	if (options->broker_port == 0)
		return DONE;
	return options->is_secured ? READ_BROKER_KEY : AWAIT_BROKER;
}

static void read_broker_key(struct dev_startup *startup)
{
	if (!is_quorum_ready(startup))
		return;
	startup->is_waiting = true;
	q_get(startup->quorum, STR(AUTH_BROKER_KEY_PATH), false, on_broker_key, startup);
}

static int get_tls(void *ctx, struct net_tls **ret_tls)
{
	const struct dev_startup *startup = ctx;

	*ret_tls = startup->options.broker_tls;
	return OK;
}

static int get_credential(void *ctx, struct sasl_credential *ret)
{
	const struct dev_startup *startup = ctx;

	if (!startup->options.is_secured)
		return E_NOENT;
	*ret = (struct sasl_credential){ crypto_os(), SASL_BROKER, .user = STR(BROKER_USER),
					 .secret = { (const char *)startup->broker_key, sizeof startup->broker_key } };
	return OK;
}

static void advance(struct dev_startup *startup)
{
	startup->step = startup->topics_done < startup->options.topics_n ? CREATE_TOPICS : DONE;
}

static void on_cluster_described(void *ctx, int err, const void *message)
{
	struct dev_startup *startup = ctx;
	const struct describe_cluster_response *response = message;

	retry_later(startup);
	if (err != OK || response->brokers_n < startup->options.brokers_n)
		return;
	for (int32_t i = 0; i < response->brokers_n; i++)
		if (startup->options.broker_id < 0 || response->brokers[i].broker_id == startup->options.broker_id)
			advance(startup);
}

static void describe_cluster(struct dev_startup *startup)
{
	const struct describe_cluster_request request = { .endpoint_type = ENDPOINTS_OF_BROKERS };

	startup->is_waiting = true;
	kafka_client_send(startup->broker, KAFKA_DESCRIBE_CLUSTER, 0, &request, REQUEST_TIMEOUT_MS,
			  on_cluster_described, startup);
}

static void on_topic_created(void *ctx, int err, const void *message)
{
	struct dev_startup *startup = ctx;
	const struct create_topics_response *response = message;

	if (err != OK || response->topics_n != 1 || kafka_error_retriable(response->topics[0].error_code)) {
		retry_later(startup);
		return;
	}
	int16_t code = response->topics[0].error_code;

	/* The other containers may not have started yet. */
	startup->lacks_brokers = code == KAFKA_INVALID_REPLICATION_FACTOR && startup->options.broker_id >= 0;
	if (startup->lacks_brokers) {
		retry_later(startup);
		return;
	}
	if (code == KAFKA_NONE || code == KAFKA_TOPIC_ALREADY_EXISTS) {
		startup->is_waiting = false;
		startup->topics_done++;
		advance(startup);
		return;
	}
	struct str name = response->topics[0].name, reason = response->topics[0].error_message;
	char detail[1024];

	if (reason.len <= 0)
		reason = str_of(kafka_error_text(code));
	snprintf(detail, sizeof detail, "%.*s: %.*s", (int)name.len, name.p, (int)reason.len, reason.p);
	cli_error("a topic cannot be created", detail, "Correct KAFKA_CREATE_TOPICS.");
	startup->client_options.loop->calls->stop(startup->client_options.loop, CLI_FAILED);
}

static void create_next_topic(struct dev_startup *startup)
{
	const struct initial_topic *wanted = &startup->options.topics[startup->topics_done];
	struct create_topics_request request = { .topics_n = 1, .timeout_ms = REQUEST_TIMEOUT_MS / 2 };
	__typeof__(*request.topics) topic = {
		.name = wanted->name,
		.num_partitions = wanted->partitions,
		.replication_factor = wanted->replicas > 1 ? wanted->replicas : 1,
	};
	__typeof__(*topic.configs) policy = { .name = STR("cleanup.policy"), .value = wanted->cleanup_policy };

	if (wanted->cleanup_policy.len > 0) {
		topic.configs = &policy;
		topic.configs_n = 1;
	}
	request.topics = &topic;
	startup->is_waiting = true;
	kafka_client_send(startup->broker, KAFKA_CREATE_TOPICS, CREATE_TOPICS_VERSION, &request, REQUEST_TIMEOUT_MS,
			  on_topic_created, startup);
}

struct dev_startup *dev_startup_new(struct dev_launcher *launcher, const struct dev_startup_options *options)
{
	static const struct kafka_client_security security = { get_tls, get_credential, NULL };
	struct dev_startup *startup = mem_alloc(sizeof *startup);
	struct loop_os *loop = dev_launcher_loop(launcher);

	startup->options = *options;
	startup->step = options->own_quorum_node ? AWAIT_QUORUM : first_step_for_broker(options);
	startup->client_options = (struct kafka_client_options){
		.net = net_os_new(loop, FRAME_BYTES_MAX),
		.loop = loop_os_port(loop),
		.clock = clock_os(),
		.client_id = CLIENT_ID,
		.response_bytes_max = FRAME_BYTES_MAX,
		.security = &security,
		.security_ctx = startup,
	};
	if (options->own_quorum_node) {
		startup->own_node = quorum_probe_open(startup->client_options.net, options->own_quorum_node);
		quorum_probe_use_tls(startup->own_node, options->quorum_tls);
	}
	if (options->broker_port > 0)
		startup->broker = kafka_client_new(&startup->client_options, str_of(options->broker_host),
						   (uint16_t)options->broker_port);
	log_os_least("error");		/* connections are refused until the processes listen */
	return startup;
}

static void close_connections(struct dev_startup *startup)
{
	if (startup->quorum)
		q_close(startup->quorum);
	startup->quorum = NULL;
	if (startup->own_node)
		quorum_probe_close(startup->own_node);
	startup->own_node = NULL;
	if (startup->broker)
		kafka_client_free(startup->broker);
	startup->broker = NULL;
	log_os_least("info");
}

static void report_long_wait(struct dev_startup *startup)
{
	static const char *const awaited[] = {
		[AWAIT_QUORUM] = "the quorum",
		[READ_BROKER_KEY] = "the broker key",
		[AWAIT_BROKER] = "the broker",
		[CREATE_TOPICS] = "the topics",
		[DONE] = "the control plane",
	};
	bool is_first = startup->next_report_us == 0;
	char voters[VOTERS_TEXT_BYTES];

	if (now_us(startup) < startup->next_report_us)
		return;
	startup->next_report_us = now_us(startup) + CLI_STILL_WAITING_S * UINT64_C(1000000);
	if (is_first)
		return;
	if (startup->lacks_brokers)
		fprintf(stderr,
			"moldau: still waiting for enough brokers for the replication factor in KAFKA_CREATE_TOPICS\n");
	else if (startup->step == AWAIT_QUORUM && list_stored_voters(startup, voters) > 1)
		printable_line(stderr,
			       "moldau: still waiting for the quorum. A majority of its voters %s must run, with the "
			       "same " SECRET_VARIABLE " if one is set. " SHRINK_HINT,
			       voters);
	else if (startup->options.broker_id >= 0 && startup->step < CREATE_TOPICS)
		fprintf(stderr, "moldau: still waiting for %s. The quorum at %s must run Moldau's image, with the same "
				SECRET_VARIABLE " if one is set. A new quorum needs all its nodes.\n",
			awaited[startup->step], startup->options.quorum_addresses);
	else
		fprintf(stderr, "moldau: still waiting for %s\n", awaited[startup->step]);
}

bool dev_startup_poll(struct dev_startup *startup)
{
	report_long_wait(startup);
	if (startup->is_waiting || now_us(startup) < startup->next_request_us)
		return false;
	switch (startup->step) {
	case AWAIT_QUORUM:
		if (!refuse_part_of_quorum(startup) && is_own_node_a_voter(startup))
			startup->step = first_step_for_broker(&startup->options);
		return false;
	case READ_BROKER_KEY:
		read_broker_key(startup);
		return false;
	case AWAIT_BROKER:
		describe_cluster(startup);
		return false;
	case CREATE_TOPICS:
		create_next_topic(startup);
		return false;
	case DONE:
		break;
	}
	close_connections(startup);
	return true;
}

const uint8_t *dev_startup_broker_key(const struct dev_startup *startup)
{
	return startup->options.is_secured ? startup->broker_key : NULL;
}
