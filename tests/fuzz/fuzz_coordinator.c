/*
 * fuzz_coordinator.c - any records into the group and the transaction coordinator, which then have to run.
 *
 * The input is a list of records: a byte of flags, a byte each for the lengths of key and value, the key, the value.
 * Each value is also read as a share.auto.offset.reset and, after the load, as a StreamsGroupHeartbeat request.
 */
#include "base/assert.h"
#include "group/consumer.h"
#include "group/streams/streams.h"
#include "meta/group_config.h"
#include "txn/txn.h"

enum { TOMBSTONE = 1, TRANSACTIONAL = 2, COMMIT_FOLLOWS = 4, FOR_TRANSACTIONS = 8 };

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static struct uuid topic_id(struct group_port *port, struct str topic)
{
	(void)port, (void)topic;
	return (struct uuid){ { 1 } };
}

static bool topic_by_id(struct group_port *port, const struct uuid *id, struct group_topic *ret)
{
	(void)port;
	*ret = (struct group_topic){ STR("t"), *id, 4, false };
	return true;
}

static struct consumer_timeouts share_timeouts(struct group_port *port, struct str group)
{
	(void)port, (void)group;
	return (struct consumer_timeouts){ 1000, 100 };
}

/* Topics whose names have an odd length exist. */
static bool topic_by_name(struct group_port *port, struct str name, struct group_topic *ret)
{
	(void)port;
	*ret = (struct group_topic){ name, { { 1 } }, 4, false };
	return name.len % 2 == 1;
}

static uint64_t topics_version(struct group_port *port)
{
	(void)port;
	return 1;
}

static struct streams_settings streams_settings(struct group_port *port, struct str group)
{
	(void)port, (void)group;
	return (struct streams_settings){ .session_ms = 1000, .max_size = 100, .standbys = 1, .rack_tags = "a, b" };
}

static void create_topics(struct group_port *port, struct group_call *c, struct str group,
			  struct create_topics_request_creatable_topic *topics, int32_t n, struct text *obstacle)
{
	(void)port, (void)c, (void)group, (void)obstacle;
	for (int32_t i = 0; i < n; i++)
		must(topics[i].num_partitions > 0);
}

static void on_streams_response(struct group_port *port, struct group_call *c, const void *response)
{
	size_t bytes;

	(void)port;
	must(wire_size(&wire_streams_group_heartbeat_response, c->version, response, &bytes) == OK);
}

static void on_failure(struct group_port *port, struct group_call *c, int16_t error)
{
	(void)port, (void)c;
	must(error != GE_NONE);
}

static void send_heartbeats(struct shard *groups, const uint8_t *p, size_t n)
{
	struct arena arena;

	arena_init(&arena, 4096, 1 << 22);
	for (size_t len; n >= 3 && (len = 3U + p[1] + p[2]) <= n; p += len, n -= len) {
		struct group_call call = {
			.version = 1, .client_id = STR(""), .client_host = STR(""), .arena = &arena
		};
		struct streams_group_describe_response_described_group described;
		struct streams_group_heartbeat_request request;
		struct streams_heartbeat_op op = { .request = &request };

		arena_reset(&arena);
		if (wire_decode(&wire_streams_group_heartbeat_request, 1, p + 3 + p[1], p[2], &arena, &request) != OK)
			continue;
		shard_streams_heartbeat(groups, &call, &op);
		while (shard_writing(groups))
			shard_written(groups, GE_NONE);
		must(shard_streams_describe(groups, request.group_id, &arena, &described) == OK);
	}
	arena_release(&arena);
}

static void parse_reset(struct bytes value)
{
	enum image_reset reset;
	int64_t ms;

	if (value.len >= 0 && group_config_parse_reset((struct str){ (const char *)value.p, value.len }, &reset, &ms))
		must(ms >= 0);
}

static void replay(struct shard *groups, struct txn_shard *transactions, const uint8_t *p, size_t n)
{
	for (size_t len; n >= 3 && (len = 3u + p[1] + p[2]) <= n; p += len, n -= len) {
		struct bytes key = { p + 3, p[1] };
		struct bytes value = p[0] & TOMBSTONE ? BYTES_NULL : (struct bytes){ p + 3 + p[1], p[2] };
		int64_t producer = p[0] >> 6;
		int err = p[0] & FOR_TRANSACTIONS ? txn_replay(transactions, key, value) :
			  p[0] & TRANSACTIONAL ? shard_replay_transactional(groups, producer, key, value) :
			  shard_replay(groups, key, value);

		must(err == OK || err == E_BAD || err == E_VERSION || err == E_LIMIT);
		parse_reset(value);
		if (p[0] & COMMIT_FOLLOWS)
			shard_end_transaction(groups, producer, true);
	}
}

/* Lets every session, transaction and id expire. */
static void run(struct shard *groups, struct txn_shard *transactions)
{
	struct txn_info prepared;

	txn_loaded(transactions, 0);
	for (int64_t now = 1; now <= 4; now++) {
		shard_now(groups, now << 32, now << 32);
		while (shard_tick(groups))
			shard_written(groups, GE_NONE);
		txn_set_time(transactions, now << 32, now << 32);
		txn_tick(transactions);
		if (txn_write_records(transactions) > 0)
			txn_written(transactions, true, now);
		while (txn_take_prepared(transactions, &prepared)) {
			txn_complete(transactions, prepared.id);
			txn_written(transactions, true, now);
		}
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	static const struct shard_conf conf = {
		.max_size = 100, .retention_ms = 1000, .check_ms = 1000, .members_bytes_max = 1 << 20,
		.consumer = { .timeouts = { 1000, 100 }, .max_size = 100, .may_downgrade = true },
	};
	struct group_port port = {
		.reply = on_streams_response,
		.fail = on_failure,
		.topic_id = topic_id,
		.topic_by_id = topic_by_id,
		.topic_by_name = topic_by_name,
		.topics_version = topics_version,
		.share_timeouts = share_timeouts,
		.streams_settings = streams_settings,
		.create_topics = create_topics,
	};
	struct txn_env env = { .id_expiration_ms = 1000 };
	uint64_t live = mem_live();
	struct shard *groups = shard_new(&conf, &port, 1, 0, 0);
	struct txn_shard *transactions = txn_shard_new(&env, 1);

	replay(groups, transactions, p, n);
	shard_loaded(groups);
	send_heartbeats(groups, p, n);
	run(groups, transactions);
	shard_free(groups, GE_NOT_COORDINATOR);
	txn_shard_free(transactions);
	must(port.members_bytes == 0 && port.offsets_bytes == 0 && env.memory_bytes == 0 && mem_live() == live);
	return 0;
}
