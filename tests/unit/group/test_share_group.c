/* Share groups in the pure coordinator, and the memory limit that their state shares with committed offsets. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "group/consumer.h"
#include "group/share.h"
#include "group/share_window.h"
#include "meta/group_config.h"
#include "wire/kafka_error.h"

#define GROUP STR("g")
#define TOPIC STR("t")
#define SESSION_MS 10000
#define LOG_MAX 20000

static struct {
	struct shard_conf conf;
	struct group_port port;
	struct shard *shard;
	struct arena arena;
	struct group_call call;
	struct { struct bytes key, value; } log[LOG_MAX];
	int records;
	int64_t now;
	struct group_topic topic;	/* no partitions: it does not exist */
	uint64_t topics_version;
	struct share_group_heartbeat_response heartbeat;
	const void *response;		/* NULL: the call failed with `error` */
	bool is_heartbeat;
	int16_t error;
	uint64_t live;
} x;

static void on_reply(struct group_port *port, struct group_call *call, const void *response)
{
	(void)port, (void)call;
	if (x.is_heartbeat)
		x.heartbeat = *(const struct share_group_heartbeat_response *)response;
	x.response = response;
	x.error = 0;
}

static void on_fail(struct group_port *port, struct group_call *call, int16_t error)
{
	(void)port, (void)call;
	x.response = NULL;
	x.error = error;
}

static bool topic_by_name(struct group_port *port, struct str name, struct group_topic *ret)
{
	(void)port;
	*ret = x.topic;
	return x.topic.partitions > 0 && str_eq(name, TOPIC);
}

static bool topic_by_id(struct group_port *port, const struct uuid *id, struct group_topic *ret)
{
	return uuid_eq(id, &x.topic.id) && topic_by_name(port, TOPIC, ret);
}

static struct uuid topic_id(struct group_port *port, struct str name)
{
	(void)port, (void)name;
	return x.topic.id;
}

static uint64_t topics_version(struct group_port *port)
{
	(void)port;
	return x.topics_version;
}

static struct consumer_timeouts timeouts(struct group_port *port, struct str group)
{
	(void)port, (void)group;
	return (struct consumer_timeouts){ SESSION_MS, 1000 };
}

static struct bytes keep(struct bytes b)
{
	return b.len < 0 ? b : (struct bytes){ memcpy(arena_alloc(&x.arena, b.len + 1), b.p, b.len), b.len };
}

static void append_writes(void)
{
	while (shard_writing(x.shard)) {
		for (uint32_t i = 0; i < shard_write_records(x.shard); i++, x.records++) {
			struct bytes key, value;

			cr_assert_lt(x.records, LOG_MAX);
			shard_write_at(x.shard, i, &key, &value);
			x.log[x.records].key = keep(key);
			x.log[x.records].value = keep(value);
		}
		shard_written(x.shard, 0);
	}
	x.is_heartbeat = false;
	x.call.resumes = 0;
}

static bool is_superseded(int i)
{
	for (int k = i + 1; k < x.records; k++)
		if (x.log[k].key.len == x.log[i].key.len &&
		    memcmp(x.log[k].key.p, x.log[i].key.p, x.log[i].key.len) == 0)
			return true;
	return false;
}

/* Another broker loads the log. */
static void fail_over(bool compacted)
{
	if (x.shard)
		shard_free(x.shard, GE_NOT_COORDINATOR);
	cr_assert(x.port.offsets_bytes == 0 && x.port.members_bytes == 0);
	x.shard = shard_new(&x.conf, &x.port, x.records, 0, 0);
	for (int i = 0; i < x.records; i++)
		if (!compacted || !is_superseded(i))
			cr_assert_eq(shard_replay(x.shard, x.log[i].key, x.log[i].value), OK);
	shard_now(x.shard, x.now, x.now);
	shard_loaded(x.shard);
}

static void set_up(void)
{
	x.live = mem_live();
	x.conf = (struct shard_conf){ .members_bytes_max = 1 << 20, .offsets_bytes_max = 1 << 20, .metadata_max = 4096,
				      .retention_ms = 1000000, .check_ms = 1000, .share.max_size = 12 };
	x.port = (struct group_port){ .reply = on_reply, .fail = on_fail, .topic_id = topic_id,
				      .topic_by_name = topic_by_name, .topic_by_id = topic_by_id,
				      .topics_version = topics_version, .share_timeouts = timeouts };
	x.topic = (struct group_topic){ TOPIC, { { 7 } }, 3, false };
	arena_init(&x.arena, 4096, SIZE_MAX);
	x.call = (struct group_call){ .version = 9, .client_id = STR("c"), .client_host = STR("/h"),
				      .arena = &x.arena };
	fail_over(false);
}

static void tear_down(void)
{
	shard_free(x.shard, GE_NOT_COORDINATOR);
	arena_release(&x.arena);
	cr_expect(x.port.offsets_bytes == 0 && x.port.members_bytes == 0 && mem_live() == x.live);
}

TestSuite(share_group, .init = set_up, .fini = tear_down);
TestSuite(offsets_memory, .init = set_up, .fini = tear_down);

static void pass_time(int64_t ms)
{
	x.now += ms;
	shard_now(x.shard, x.now, x.now);
	while (shard_tick(x.shard))
		append_writes();
}

static int16_t heartbeat(int member, int32_t epoch)
{
	struct str topics[] = { TOPIC, STR("missing"), TOPIC };
	char id[16];
	struct share_group_heartbeat_request r = {
		.group_id = GROUP, .member_id = { id, snprintf(id, sizeof id, "m%d", member) }, .member_epoch = epoch,
		.rack_id = STR_NULL, .subscribed_topic_names = topics, .subscribed_topic_names_n = epoch == 0 ? 3 : -1,
	};

	x.is_heartbeat = true;
	shard_share_heartbeat(x.shard, &x.call, &r);
	append_writes();
	return x.heartbeat.error_code;
}

static struct share_group_describe_response_described_group describe(void)
{
	struct share_group_describe_response_described_group g = { 0 };

	cr_assert_eq(shard_share_describe(x.shard, GROUP, &x.arena, &g), OK);
	return g;
}

static struct read_share_group_state_response_partition_result read_state_of(int32_t index, int32_t leader_epoch)
{
	struct read_share_group_state_request_partition_data partition = { index, leader_epoch };
	struct read_share_group_state_request_read_state_data topic = { x.topic.id, &partition, 1 };

	shard_share_read_state(x.shard, &x.call, &(struct read_share_group_state_request){ GROUP, &topic, 1 });
	append_writes();
	return ((const struct read_share_group_state_response *)x.response)->results[0].partitions[0];
}

static struct read_share_group_state_response_partition_result read_state(int32_t leader_epoch)
{
	return read_state_of(0, leader_epoch);
}

/* finished: one offset after the start that is acknowledged. */
static int16_t write_state(int32_t state_epoch, int32_t leader_epoch, int64_t start, int64_t finished)
{
	struct write_share_group_state_request_state_batch run = { finished, finished, SHARE_ACKNOWLEDGED, 1 };
	struct write_share_group_state_request_partition_data partition = {
		.state_epoch = state_epoch, .leader_epoch = leader_epoch, .start_offset = start, .state_batches = &run,
		.state_batches_n = 1,
	};
	struct write_share_group_state_request_write_state_data topic = { x.topic.id, &partition, 1 };

	shard_share_write_state(x.shard, &x.call, &(struct write_share_group_state_request){ GROUP, &topic, 1 });
	append_writes();
	return ((const struct write_share_group_state_response *)x.response)->results[0].partitions[0].error_code;
}

static int16_t reset(int64_t start)
{
	struct alter_share_group_offsets_request_alter_share_group_offsets_request_partition partition = { 0, start };
	struct alter_share_group_offsets_request_alter_share_group_offsets_request_topic topic = {
		TOPIC, &partition, 1,
	};

	shard_share_alter_offsets(x.shard, &x.call, &(struct alter_share_group_offsets_request){ GROUP, &topic, 1 });
	append_writes();
	return x.error;
}

Test(share_group, every_member_and_every_partition_is_assigned)
{
	for (int members = 1; members <= 12; members++) {
		cr_assert_eq(heartbeat(members, 0), 0);
		for (x.topic.partitions = 1; x.topic.partitions <= 15; x.topic.partitions++, x.topics_version++) {
			struct share_group_describe_response_described_group g = describe();
			int readers[15] = { 0 }, fair = (x.topic.partitions + members - 1) / members;

			cr_assert_eq(g.members_n, members);
			for (int m = 0; m < members; m++) {
				const struct share_group_describe_response_assignment *a = &g.members[m].assignment;

				cr_assert(a->topic_partitions_n == 1 && a->topic_partitions->partitions_n >= 1 &&
					  a->topic_partitions->partitions_n <= fair + 1);
				for (int i = 0; i < a->topic_partitions->partitions_n; i++)
					readers[a->topic_partitions->partitions[i]]++;
			}
			for (int p = 0; p < x.topic.partitions; p++)
				cr_assert_gt(readers[p], 0);
		}
	}
	cr_assert_eq(heartbeat(13, 0), KAFKA_GROUP_MAX_SIZE_REACHED);
}

Test(share_group, members_learn_of_changes_survive_a_failover_and_expire)
{
	heartbeat(1, 0);
	int32_t first = x.heartbeat.member_epoch;

	cr_assert(heartbeat(1, first) == 0 && !x.heartbeat.assignment);
	x.topic.partitions = 5;
	x.topics_version++;
	for (int attempt = 0; attempt < 2; attempt++)	/* the first response is lost */
		cr_assert(heartbeat(1, first) == 0 && x.heartbeat.assignment->topic_partitions->partitions_n == 5);
	int32_t second = x.heartbeat.member_epoch;

	cr_assert(heartbeat(1, second) == 0 && second > first);
	cr_assert_eq(heartbeat(1, first), KAFKA_FENCED_MEMBER_EPOCH);
	heartbeat(2, 0);
	fail_over(true);
	pass_time(SESSION_MS - 1);
	cr_assert(heartbeat(1, second) == 0 && x.heartbeat.assignment->topic_partitions->partitions_n == 3);
	pass_time(1);
	cr_assert_eq(heartbeat(2, second), KAFKA_UNKNOWN_MEMBER_ID);
	pass_time(2 * x.conf.retention_ms);
	cr_assert(str_is(describe().group_state, "Empty"));
}

Test(share_group, state_only_grows_and_older_leaders_are_fenced)
{
	cr_assert_eq(read_state(1).error_code, KAFKA_INVALID_REQUEST, "nobody subscribes");
	heartbeat(1, 0);
	cr_assert_eq(read_state(1).start_offset, -1);
	int32_t epoch = read_state(1).state_epoch;

	cr_assert_eq(write_state(epoch, 1, 10, 15), 0);
	cr_assert_eq(write_state(epoch, 1, 5, 12), 0, "a delayed write");
	cr_assert_eq(write_state(epoch, 1, 10, 10 + SHARE_WINDOW_MAX), KAFKA_INVALID_REQUEST);
	cr_assert_eq(read_state(2).error_code, 0);
	fail_over(true);
	cr_assert_eq(write_state(epoch, 1, 20, 21), KAFKA_FENCED_LEADER_EPOCH);
	cr_assert_eq(read_state(1).error_code, KAFKA_FENCED_LEADER_EPOCH);
	struct read_share_group_state_response_partition_result state = read_state(2);

	cr_assert(state.start_offset == 10 && state.state_batches_n == 2 && state.state_batches[0].first_offset == 12 &&
		  state.state_batches[1].first_offset == 15);
}

Test(share_group, a_reset_or_deletion_fences_what_leaders_have_cached)
{
	heartbeat(1, 0);
	int32_t epoch = read_state(0).state_epoch;

	cr_assert_eq(write_state(epoch, 0, 10, 15), 0);
	cr_assert_eq(reset(3), KAFKA_NON_EMPTY_GROUP);
	heartbeat(1, -1);
	cr_assert_eq(reset(3), 0);
	cr_assert_eq(write_state(epoch, 0, 20, 21), KAFKA_FENCED_STATE_EPOCH);
	cr_assert(read_state(0).start_offset == 3 && read_state(0).state_batches_n == 0);
	epoch = read_state(0).state_epoch;
	shard_delete(x.shard, &x.call, GROUP);
	append_writes();
	for (int compacted = 0; compacted < 2; compacted++) {
		cr_assert_eq(shard_groups(x.shard), 0);
		fail_over(compacted);
	}
	cr_assert_eq(shard_groups(x.shard), 0);
	heartbeat(1, 0);
	cr_assert_eq(read_state(0).start_offset, -1);
	cr_assert_eq(write_state(epoch, 0, 20, 21), KAFKA_FENCED_STATE_EPOCH);
}

Test(share_group, only_partitions_that_were_added_start_at_offset_0)
{
	heartbeat(1, 0);
	cr_assert_eq(write_state(read_state(0).state_epoch, 0, 10, 15), 0);
	heartbeat(1, -1);
	x.topic.partitions = 6;
	cr_assert_eq(reset(3), 0);
	fail_over(true);
	heartbeat(1, 0);
	for (int32_t partition = 5; partition > 0; partition--)
		cr_assert_eq(read_state_of(partition, 0).start_offset, partition < 3 ? -1 : 0, "%d", partition);
	x.topic.id.b[0]++;
	cr_assert_eq(read_state_of(5, 0).start_offset, -1, "another topic of that name is new to the group");
}

Test(share_group, the_state_of_a_deleted_topic_is_removed)
{
	heartbeat(1, 0);
	int64_t without_state = x.port.offsets_bytes;

	read_state(0);
	x.topic.partitions = 0;
	for (int check = 0; check < 2; check++) {
		cr_assert_gt(x.port.offsets_bytes, without_state);
		cr_assert(shard_topics_gone(x.shard, NULL, NULL));
		append_writes();
	}
	cr_assert_eq(x.port.offsets_bytes, without_state);
}

Test(share_group, damaged_records_are_refused_or_leave_a_usable_group)
{
	struct rng rng;

	heartbeat(1, 0);
	write_state(read_state(0).state_epoch, 0, 10, 15);
	rng_init(&rng, 1);
	for (int records = x.records, round = 0; round < 5000; round++, x.records = records) {
		int i = rng_below(&rng, records);
		struct bytes key = keep(x.log[i].key), value = keep(x.log[i].value);
		struct bytes *damaged = round % 4 ? &value : &key;

		fail_over(false);
		((uint8_t *)(uintptr_t)damaged->p)[rng_below(&rng, damaged->len)] = rng_next(&rng);
		damaged->len -= rng_below(&rng, 8) == 0;
		int err = shard_replay(x.shard, key, value);

		cr_assert(err == OK || err == E_BAD || err == E_VERSION);
		write_state(read_state(INT32_MAX).state_epoch, INT32_MAX, 12, 20);
		cr_assert_eq(heartbeat(1, 0), 0);
	}
}

Test(share_group, offset_reset_strategies)
{
	static const struct { const char *text; int64_t ms; } cases[] = {
		{ "PT1H", 3600000 }, { "p2d", 172800000 }, { "P1DT2H3M4.5S", 93784500 }, { "PT0.0019S", 1 },
		{ "PT0S", 0 }, { "", -1 },
		{ "P", -1 }, { "PT", -1 }, { "P1DT", -1 }, { "P1H", -1 }, { "PT1D", -1 }, { "PT1M1H", -1 },
		{ "PT1.5H", -1 }, { "-PT1H", -1 }, { "PT1Hx", -1 }, { "P1M", -1 }, { "P99999999999999999999999D", -1 },
	};
	enum image_reset reset_kind;
	char text[80];
	int64_t ms;

	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		snprintf(text, sizeof text, "by_duration:%s", cases[i].text);
		bool valid = group_config_parse_reset(str_of(text), &reset_kind, &ms);

		cr_assert_eq(valid ? ms : -1, cases[i].ms, "%s", text);
		cr_assert_eq(reset_kind, valid ? IMAGE_RESET_BY_DURATION : IMAGE_RESET_LATEST);
	}
}

/* ---- offsets.memory.bytes ---- */

/* Returns how many of the partitions were committed. producer -1: outside of a transaction. */
static int commit(struct str group, int32_t partitions, struct str metadata, int64_t producer)
{
	struct offset_commit_op op = {
		.group = group, .instance = STR_NULL, .generation = -1, .retention_ms = -1, .n = partitions,
		.v = arena_array(&x.arena, partitions, sizeof *op.v), .transactional = producer >= 0,
		.producer_id = producer,
	};
	int committed = 0;

	for (int32_t i = 0; i < partitions; i++)
		op.v[i] = (struct offset_commit){ .topic = TOPIC, .partition = i, .offset = 1, .metadata = metadata };
	shard_commit(x.shard, &x.call, &op);
	append_writes();
	for (int32_t i = 0; i < partitions; i++) {
		cr_assert(op.v[i].error == 0 || op.v[i].error == GE_INVALID_COMMIT_SIZE);
		committed += op.v[i].error == 0;
	}
	return committed;
}

static int16_t join_consumer_group(void)
{
	struct consumer_group_heartbeat_request r = {
		.group_id = STR("c"), .member_id = STR("m"), .instance_id = STR_NULL, .rack_id = STR_NULL,
		.subscribed_topic_regex = STR_NULL, .server_assignor = STR_NULL,
	};
	struct consumer_heartbeat_op op = { .request = &r };

	shard_consumer_heartbeat(x.shard, &x.call, &op);
	return op.response.error_code;
}

Test(offsets_memory, new_groups_are_refused_at_the_limit_and_existing_ones_go_on)
{
	x.conf.offsets_bytes_max = 100000;
	int fitted = commit(STR("a"), 1000, STR(""), -1);

	cr_assert(fitted > 500 && fitted < 1000 && x.port.offsets_bytes <= x.conf.offsets_bytes_max);
	int more = commit(STR("a"), 1000, STR(""), -1);

	cr_assert(more > fitted * 6 / 5 && more < 1000);
	cr_assert_eq(commit(STR("a"), 1000, STR(""), -1), more);
	cr_assert_lt(commit(STR("a"), more, STR("more metadata"), -1), 20);
	cr_assert_eq(commit(STR("b"), 1, STR(""), -1), 0);
	cr_assert_eq(heartbeat(1, 0), KAFKA_COORDINATOR_NOT_AVAILABLE);
	cr_assert_eq(join_consumer_group(), KAFKA_COORDINATOR_NOT_AVAILABLE);
	cr_assert(shard_groups(x.shard) == 1 && x.port.offsets_bytes <= x.conf.offsets_bytes_max * 5 / 4);
	shard_delete(x.shard, &x.call, STR("a"));
	append_writes();
	cr_assert(x.port.offsets_bytes == 0 && commit(STR("b"), 1, STR(""), -1) == 1);
}

Test(offsets_memory, one_transaction_at_a_time_can_replace_an_offset_at_the_limit)
{
	cr_assert_eq(commit(STR("a"), 10, STR(""), -1), 10);
	int64_t used = x.port.offsets_bytes;

	x.conf.offsets_bytes_max = used * 4 / 5;
	cr_assert_eq(commit(STR("a"), 20, STR(""), 1), 10);
	cr_assert_eq(commit(STR("a"), 20, STR(""), 2), 0);
	shard_end_transaction(x.shard, 1, true);
	cr_assert_eq(x.port.offsets_bytes, used);
}

Test(offsets_memory, what_is_stored_loads_whole_under_a_lower_limit)
{
	struct offset_found found;

	cr_assert_eq(commit(STR("a"), 1000, STR("m"), -1), 1000);
	x.conf.offsets_bytes_max = 1;
	fail_over(false);
	for (int32_t partition = 0; partition < 1000; partition++) {
		shard_offset(x.shard, STR("a"), TOPIC, &x.topic.id, partition, &found);
		cr_assert_eq(found.offset, 1);
	}
	cr_assert_eq(commit(STR("a"), 1001, STR("m"), -1), 1000);
}

Test(offsets_memory, a_running_group_grows_beside_a_pile_of_others_also_after_a_failover)
{
	char name[16];

	x.conf.offsets_bytes_max = 100000;
	cr_assert(commit(STR("running"), 1, STR(""), -1) == 1 && heartbeat(1, 0) == 0);
	for (int i = 0; commit((struct str){ name, snprintf(name, sizeof name, "once-%d", i) }, 1, STR(""), -1);)
		i++;
	cr_assert_eq(commit(STR("running"), 10, STR("longer metadata"), 1), 10);
	x.conf.offsets_bytes_max /= 2;		/* as if it now had another broker's groups too */
	fail_over(false);
	cr_assert_eq(commit(STR("running"), 20, STR("longer metadata"), -1), 20);
	cr_assert_eq(read_state(0).error_code, 0);
	cr_assert_eq(commit(STR("new"), 1, STR(""), -1), 0);
}

Test(offsets_memory, a_group_that_has_consumed_takes_a_new_member_when_new_groups_are_refused)
{
	for (int member = 0; member < 10; member++)
		cr_assert_eq(heartbeat(member, 0), 0);
	x.conf.members_bytes_max = x.port.members_bytes;
	cr_assert_eq(heartbeat(10, 0), KAFKA_COORDINATOR_NOT_AVAILABLE);
	cr_assert_eq(read_state(0).error_code, 0);
	cr_assert_eq(heartbeat(10, 0), 0);
	cr_assert_eq(join_consumer_group(), KAFKA_COORDINATOR_NOT_AVAILABLE);
}
