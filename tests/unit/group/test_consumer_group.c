/* Consumer groups (KIP-848) in the pure coordinator: the assignors, and random histories with both protocols. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/buf.h"
#include "group/assignor.h"
#include "group/consumer.h"
#include "wire/kafka_error.h"
#include "wire/wire.h"

/* ---- assignors ---- */

enum { MEMBERS = 6, TOPICS = 3, PARTITIONS = 12 };

struct assignment {
	int32_t subscribers[TOPICS][MEMBERS], owners[TOPICS][PARTITIONS], load[MEMBERS];
	struct assignor_topic topics[TOPICS];
};

static void assign(struct assignment *a, int32_t members)
{
	assignor_uniform(a->topics, TOPICS, members);
	memset(a->load, 0, sizeof a->load);
	for (int t = 0; t < TOPICS; t++)
		for (int p = 0; p < a->topics[t].partitions; p++)
			a->load[a->owners[t][p]]++;
}

/* everything: all members subscribe to all topics. */
static void subscribe(struct assignment *a, struct rng *rng, int32_t members, bool everything)
{
	for (int t = 0; t < TOPICS; t++) {
		a->topics[t].subscribers_n = 0;
		for (int m = 0; m < members; m++)
			if (everything || rng_below(rng, 2) || (m == members - 1 && a->topics[t].subscribers_n == 0))
				a->subscribers[t][a->topics[t].subscribers_n++] = m;
	}
}

static void random_topics(struct assignment *a, struct rng *rng)
{
	memset(a->owners, 0xff, sizeof a->owners);
	for (int t = 0; t < TOPICS; t++)
		a->topics[t] = (struct assignor_topic){ a->subscribers[t], 0, a->owners[t],
							rng_below(rng, PARTITIONS + 1) };
}

Test(assignor, uniform_moves_partitions_only_to_a_new_member)
{
	struct assignment a, before;
	struct rng rng;

	rng_init(&rng, 1);
	for (int round = 0; round < 2000; round++) {
		random_topics(&a, &rng);
		for (int32_t members = 1; members <= MEMBERS; members++) {
			before = a;
			subscribe(&a, &rng, members, true);
			assign(&a, members);
			for (int m = 1; m < members; m++)
				cr_assert(abs(a.load[m] - a.load[0]) <= 1 && a.load[members - 1] <= a.load[m]);
			for (int t = 0; t < TOPICS; t++)
				for (int p = 0; p < a.topics[t].partitions; p++)
					cr_assert(a.owners[t][p] == before.owners[t][p] ||
						  a.owners[t][p] == members - 1);
		}
	}
}

Test(assignor, uniform_balances_different_subscriptions_and_then_rests)
{
	struct assignment a, before;
	struct rng rng;

	rng_init(&rng, 2);
	for (int round = 0; round < 5000; round++) {
		if (round % 5 == 0)
			random_topics(&a, &rng);
		subscribe(&a, &rng, MEMBERS, false);
		assign(&a, MEMBERS);
		for (int t = 0; t < TOPICS; t++)
			for (int p = 0; p < a.topics[t].partitions; p++) {
				bool subscribes = false;

				for (int i = 0; i < a.topics[t].subscribers_n; i++) {
					subscribes |= a.subscribers[t][i] == a.owners[t][p];
					cr_assert_leq(a.load[a.owners[t][p]], a.load[a.subscribers[t][i]] + 1);
				}
				cr_assert(subscribes);
			}
		before = a;
		assign(&a, MEMBERS);
		cr_assert_arr_eq(a.owners, before.owners, sizeof a.owners);
	}
}

Test(assignor, range_gives_the_first_members_the_remainder)
{
	int32_t owners[7];

	assignor_range(&(struct assignor_topic){ (int32_t[]){ 0, 2, 5 }, 3, owners, 7 }, 1);
	cr_assert_arr_eq(owners, ((int32_t[]){ 0, 0, 0, 2, 2, 5, 5 }), sizeof owners);
}

/* ---- a coordinator with its log ---- */

#define GROUP STR("g")
#define SESSION_MS 10000
#define LOG_MAX 20000

static const char *const topic_names[TOPICS] = { "a", "b", "c" };

struct member {
	char id[80];
	bool classic, joined;
	int32_t epoch;
	unsigned topics;		/* bits; through an expression if by_regex */
	bool by_regex;
	uint64_t owned;			/* bit topic * PARTITIONS + partition */
};

static struct {
	struct group_port port;
	struct shard_conf conf;
	struct shard *s;
	struct rng rng;
	struct arena arena;
	int64_t now_ms;
	int32_t partitions[TOPICS];
	bool fail_writes, replied;
	int16_t failure;
	struct join_answer joined;
	struct sync_answer synced;
	int16_t heartbeat_error;
	int api;
	struct { struct bytes key, value; } log[LOG_MAX];
	int log_n, fences;
	struct member members[MEMBERS];
} t;

static bool topic_at(int idx, struct group_topic *ret)
{
	if (idx < 0 || idx >= TOPICS)
		return false;
	*ret = (struct group_topic){ str_of(topic_names[idx]), { { idx + 1 } }, t.partitions[idx], false };
	return true;
}

static bool topic_by_name(struct group_port *port, struct str name, struct group_topic *ret)
{
	(void)port;
	return topic_at(name.p[0] - 'a', ret);
}

static bool topic_by_id(struct group_port *port, const struct uuid *id, struct group_topic *ret)
{
	(void)port;
	return topic_at(id->b[0] - 1, ret);
}

static uint64_t topics_version(struct group_port *port)
{
	(void)port;
	return t.partitions[0] + t.partitions[1] + t.partitions[2];
}

static const char *check_regex(struct group_port *port, struct group_call *c, struct str expression)
{
	(void)port, (void)c, (void)expression;
	return NULL;
}

/* Here an expression is the list of the letters that it matches. */
static void match_topics(struct group_port *port, struct group_call *c, struct str expression, void *ctx,
			 void (*on_match)(void *ctx, struct str topic))
{
	(void)port, (void)c;
	for (int32_t i = 0; i < expression.len; i++)
		on_match(ctx, (struct str){ expression.p + i, 1 });
}

static void on_reply(struct group_port *port, struct group_call *c, const void *response)
{
	(void)port, (void)c;
	cr_assert(!t.replied);
	t.replied = true;
	if (t.api == KAFKA_JOIN_GROUP)
		t.joined = *(const struct join_answer *)response;
	else if (t.api == KAFKA_SYNC_GROUP)
		t.synced = *(const struct sync_answer *)response;
	else if (t.api == KAFKA_HEARTBEAT)
		t.heartbeat_error = *(const int16_t *)response;
}

static void on_fail(struct group_port *port, struct group_call *c, int16_t error)
{
	(void)port, (void)c;
	cr_assert(!t.replied && t.fail_writes);
	t.replied = true;
	t.failure = error;
}

static struct bytes copy_of(struct bytes b)
{
	return b.len < 0 ? b : (struct bytes){ (const uint8_t *)mem_strdup((const char *)b.p, (size_t)b.len), b.len };
}

static void forget_record(int i)
{
	mem_free((void *)(uintptr_t)t.log[i].key.p);
	mem_free((void *)(uintptr_t)t.log[i].value.p);
}

static void append_writes(void)
{
	while (shard_writing(t.s)) {
		bool fails = t.fail_writes && rng_below(&t.rng, 3) == 0;

		for (uint32_t i = 0; !fails && i < shard_write_records(t.s); i++, t.log_n++) {
			struct bytes key, value;

			cr_assert_lt(t.log_n, LOG_MAX);
			shard_write_at(t.s, i, &key, &value);
			t.log[t.log_n].key = copy_of(key);
			t.log[t.log_n].value = copy_of(value);
		}
		shard_written(t.s, fails ? GE_NOT_AVAILABLE : GE_NONE);
	}
}

/* As the log cleaner does: below `end`, only the last record of each key stays. */
static void compact(int end)
{
	int kept = 0;

	for (int i = 0; i < t.log_n; i++) {
		bool stale = false;

		for (int later = i + 1; later < end && !stale; later++)
			stale = t.log[later].key.len == t.log[i].key.len &&
				memcmp(t.log[later].key.p, t.log[i].key.p, t.log[i].key.len) == 0;
		if (stale)
			forget_record(i);
		else
			t.log[kept++] = t.log[i];
	}
	t.log_n = kept;
}

static void load(void)
{
	t.s = shard_new(&t.conf, &t.port, rng_next(&t.rng), 0, 0);
	for (int i = 0; i < t.log_n; i++)
		cr_assert_eq(shard_replay(t.s, t.log[i].key, t.log[i].value), OK);
	shard_now(t.s, t.now_ms, t.now_ms);
	shard_loaded(t.s);
}

static void unload(void)
{
	shard_free(t.s, GE_NOT_COORDINATOR);
	cr_assert_eq(t.port.members_bytes, 0);
}

static struct group_call *new_call(int api, int16_t version)
{
	static struct group_call call;

	arena_reset(&t.arena);
	call = (struct group_call){ .version = version, .client_id = STR("c"), .client_host = STR("/h"),
				    .arena = &t.arena };
	t.api = api;
	t.replied = false;
	t.failure = 0;
	return &call;
}

/* False: a write failed, or the response is lost on its way. */
static bool complete_call(void)
{
	append_writes();
	cr_assert(t.replied);
	return !t.failure && !(t.fail_writes && rng_below(&t.rng, 8) == 0);
}

/* ---- members ---- */

static uint64_t bits_of(int topic, const int32_t *partitions, int32_t n)
{
	uint64_t bits = 0;

	for (int32_t i = 0; i < n; i++)
		bits |= UINT64_C(1) << (topic * PARTITIONS + partitions[i]);
	return bits;
}

static int32_t *partitions_of(uint64_t bits, int topic, int32_t *ret_n)
{
	int32_t *v = arena_array(&t.arena, PARTITIONS, sizeof *v);

	*ret_n = 0;
	for (int p = 0; p < PARTITIONS; p++)
		if (bits >> (topic * PARTITIONS + p) & 1)
			v[(*ret_n)++] = p;
	return v;
}

static int32_t names_of(const struct member *m, struct str *names, char *letters)
{
	int32_t n = 0;

	for (int i = 0; i < TOPICS; i++)
		if (m->topics >> i & 1) {
			letters[n] = topic_names[i][0];
			names[n++] = str_of(topic_names[i]);
		}
	return n;
}

/* CONSUMER-1, as the members see it. */
static void take_partitions(struct member *m, uint64_t owned)
{
	for (struct member *other = t.members; other < t.members + MEMBERS; other++)
		cr_assert(other == m || !(other->owned & owned), "%s and %s own the same partition", m->id, other->id);
	m->owned = owned;
}

static void heartbeat(struct member *m, bool leaves)
{
	struct group_call *c = new_call(KAFKA_CONSUMER_GROUP_HEARTBEAT, 1);
	struct consumer_group_heartbeat_request_topic_partitions owned[TOPICS];
	struct consumer_group_heartbeat_request r;
	struct consumer_heartbeat_op op = { .request = &r };
	struct str names[TOPICS];
	char letters[TOPICS];
	int32_t n = names_of(m, names, letters);
	uint64_t assigned = 0;

	for (int i = 0; i < TOPICS; i++) {
		owned[i].topic_id = (struct uuid){ { i + 1 } };
		owned[i].partitions = partitions_of(m->owned, i, &owned[i].partitions_n);
	}
	r = (struct consumer_group_heartbeat_request){
		GROUP, str_of(m->id), leaves ? -1 : m->epoch, STR_NULL, STR_NULL, 2 * SESSION_MS, names,
		m->by_regex ? 0 : n, { letters, m->by_regex ? n : 0 }, STR_NULL, owned, m->epoch > 0 ? TOPICS : 0,
	};
	shard_consumer_heartbeat(t.s, c, &op);
	if (!complete_call() || leaves)
		return;
	t.fences += op.response.error_code != 0;
	cr_assert(op.response.error_code || op.response.member_epoch >= m->epoch);	/* CONSUMER-2 */
	m->epoch = op.response.member_epoch;
	for (int32_t i = 0; !op.response.error_code && i < op.response.assignment->topic_partitions_n; i++) {
		const struct consumer_group_heartbeat_response_topic_partitions *a =
			&op.response.assignment->topic_partitions[i];

		assigned |= bits_of(a->topic_id.b[0] - 1, a->partitions, a->partitions_n);
	}
	take_partitions(m, assigned);
}

static struct bytes classic_subscription(const struct member *m)
{
	struct consumer_protocol_subscription_topic_partition owned[TOPICS];
	struct str names[TOPICS];
	char letters[TOPICS];
	struct consumer_protocol_subscription s = { names, names_of(m, names, letters), BYTES_NULL, owned, TOPICS, -1,
						    STR_NULL };
	struct buf b;

	for (int i = 0; i < TOPICS; i++) {
		owned[i].topic = str_of(topic_names[i]);
		owned[i].partitions = partitions_of(m->owned, i, &owned[i].partitions_n);
	}
	buf_init(&b, 4096);
	buf_be16(&b, 1);
	cr_assert_eq(wire_encode(&wire_consumer_protocol_subscription, 1, &s, &b), OK);
	struct bytes kept = { memcpy(arena_alloc(&t.arena, b.len), b.p, b.len), (int32_t)b.len };

	buf_release(&b);
	return kept;
}

/* A cooperative classic consumer: it keeps its partitions while it rejoins. */
static void rejoin(struct member *m)
{
	struct group_call *c = new_call(KAFKA_JOIN_GROUP, 5);
	struct group_proto protocol = { STR("cooperative-sticky"), classic_subscription(m) };
	struct consumer_protocol_assignment a;
	uint64_t assigned = 0;

	shard_join(t.s, c, &(struct join_op){ GROUP, str_of(m->id), STR_NULL, STR("consumer"), SESSION_MS,
					      2 * SESSION_MS, &protocol, 1, STR_NULL });
	m->joined = false;
	if (!complete_call())
		return;
	cr_assert_eq(t.joined.error, 0);
	m->epoch = t.joined.generation;
	shard_sync(t.s, new_call(KAFKA_SYNC_GROUP, 5),
		   &(struct sync_op){ GROUP, str_of(m->id), STR_NULL, STR("consumer"), protocol.name, m->epoch,
				      NULL, 0 });
	if (!complete_call() || t.synced.error == GE_REBALANCING)
		return;
	cr_assert_eq(t.synced.error, 0);
	cr_assert_eq(wire_decode(&wire_consumer_protocol_assignment, 1, t.synced.assignment.p + 2,
				 t.synced.assignment.len - 2, &t.arena, &a), OK);
	for (int32_t i = 0; i < a.assigned_partitions_n; i++)
		assigned |= bits_of(a.assigned_partitions[i].topic.p[0] - 'a', a.assigned_partitions[i].partitions,
				    a.assigned_partitions[i].partitions_n);
	take_partitions(m, assigned);
	m->joined = true;
}

static void run_member(struct member *m)
{
	if (!m->classic) {
		heartbeat(m, false);
		return;
	}
	if (m->joined) {
		shard_heartbeat(t.s, new_call(KAFKA_HEARTBEAT, 4),
				&(struct heartbeat_op){ GROUP, str_of(m->id), STR_NULL, m->epoch });
		m->joined = !complete_call() || t.heartbeat_error == 0;
	}
	if (!m->joined)
		rejoin(m);
}

/* The member's process ends, with or without leaving, and another one takes its place. */
static void replace_member(struct member *m, int serial)
{
	m->owned = 0;
	if (m->id[0] && !m->classic && rng_below(&t.rng, 2))
		heartbeat(m, true);
	/* The first one is never classic and never replaced, so that the group keeps its type. */
	*m = (struct member){ .classic = m != t.members && rng_below(&t.rng, 3) == 0,
			      .topics = 1 + rng_below(&t.rng, 7) };
	m->by_regex = !m->classic && rng_below(&t.rng, 2);
	snprintf(m->id, sizeof m->id, "member-%d", serial);
}

/* Every member is heard in each round, so only the replaced ones expire. */
static void run_round(void)
{
	bool fail_writes = t.fail_writes;

	t.now_ms += SESSION_MS / 5;
	shard_now(t.s, t.now_ms, t.now_ms);
	while (shard_tick(t.s))
		append_writes();
	t.fail_writes = false;
	for (int i = 0; i < MEMBERS; i++)
		run_member(&t.members[i]);
	t.fail_writes = fail_writes;
}

static void check_converged(void)
{
	struct consumer_group_describe_response_described_group described;
	uint64_t owned = 0, wanted = 0;

	for (struct member *m = t.members; m < t.members + MEMBERS; m++) {
		uint64_t subscribed = 0;

		for (int i = 0; i < TOPICS; i++)
			if (m->topics >> i & 1)
				subscribed |= ((UINT64_C(1) << t.partitions[i]) - 1) << (i * PARTITIONS);
		cr_assert_eq(m->owned & ~subscribed, 0);
		owned |= m->owned;
		wanted |= subscribed;
	}
	cr_assert_eq(owned, wanted);
	cr_assert_eq(shard_consumer_describe(t.s, GROUP, &t.arena, &described), OK);
	cr_assert(str_is(described.group_state, "Stable") && described.members_n == MEMBERS);
}

static void set_up(uint64_t seed)
{
	memset(&t, 0, sizeof t);
	rng_init(&t.rng, seed);
	arena_init(&t.arena, 4096, 1 << 20);
	t.port = (struct group_port){ .reply = on_reply, .fail = on_fail, .topic_by_name = topic_by_name,
		.topic_by_id = topic_by_id, .topics_version = topics_version, .check_regex = check_regex,
		.match_topics = match_topics };
	t.conf = (struct shard_conf){ .max_session_ms = SESSION_MS, .max_size = 1000, .members_bytes_max = 1 << 24,
		.retention_ms = INT32_MAX, .check_ms = INT32_MAX,
		.consumer = { { SESSION_MS, 1000 }, 1000, true, true, seed % 4 == 0, true, true,
			      .assignment_interval_ms = seed % 3 == 0 ? 1000 : 0, .small_size = 2 } };
	for (int i = 0; i < TOPICS; i++)
		t.partitions[i] = 1 + rng_below(&t.rng, 6);
	load();
}

static void tear_down(void)
{
	unload();
	arena_release(&t.arena);
	for (int i = 0; i < t.log_n; i++)
		forget_record(i);
	cr_assert_eq(mem_live(), 0);
}

static void run_history(uint64_t seed)
{
	int serial = 0;

	set_up(seed);
	for (int i = 0; i < MEMBERS; i++)
		replace_member(&t.members[i], serial++);
	run_member(&t.members[0]);
	t.fail_writes = true;
	for (int step = 0; step < 300; step++) {
		uint32_t action = rng_below(&t.rng, 40), topic = rng_below(&t.rng, TOPICS);
		struct member *m = &t.members[rng_below(&t.rng, MEMBERS)];

		if (action < 3 && m != t.members) {
			replace_member(m, serial++);
		} else if (action < 5) {
			m->topics = 1 + rng_below(&t.rng, 7);
			m->joined = false;
		} else if (action == 5) {
			t.partitions[topic] += t.partitions[topic] < PARTITIONS;
		} else if (action == 6) {
			unload();
			compact(rng_below(&t.rng, t.log_n + 1));
			load();
		} else if (action < 10) {
			run_round();
		} else {
			run_member(m);
		}
	}
	t.fail_writes = false;
	for (int i = 0; i < 12; i++)
		run_round();
	check_converged();
	tear_down();
}

Test(consumer_group, random_histories_never_share_a_partition_and_converge)
{
	for (uint64_t seed = 0; seed < 300; seed++)
		run_history(seed);
}

Test(consumer_group, members_that_join_a_large_group_together_share_one_assignment)
{
	set_up(0);
	t.partitions[0] = MEMBERS;
	for (int i = 0; i < MEMBERS; i++) {
		t.members[i] = (struct member){ .id = { 'a' + i }, .topics = 1 };
		heartbeat(&t.members[i], false);
		cr_assert_eq(t.members[i].epoch, t.members[0].epoch + (i > 0), "only a small group is prompt");
	}
	for (int i = 0; i < 4; i++)
		run_round();
	for (int i = 0; i < MEMBERS; i++)
		cr_assert_eq(__builtin_popcountll(t.members[i].owned), 1);
	tear_down();
}

static int64_t offset_after(int64_t ms)
{
	struct offset_found found;

	t.now_ms += ms;
	shard_now(t.s, t.now_ms, t.now_ms);
	while (shard_tick(t.s))
		append_writes();
	shard_offset(t.s, GROUP, STR("a"), &(struct uuid){ { 0 } }, 0, &found);
	return found.offset;
}

Test(consumer_group, the_next_coordinator_counts_the_retention_from_the_last_leaving)
{
	struct offset_commit offset = { .topic = STR("a"), .topic_id = { { 1 } }, .offset = 7 };
	struct member *m = t.members;

	set_up(1);
	t.conf.retention_ms = 100000;
	t.conf.check_ms = 1000;
	t.conf.metadata_max = 10;
	t.conf.consumer.timeouts.session_ms = 1000000;
	*m = (struct member){ .id = "m", .topics = 1 };
	heartbeat(m, false);
	shard_commit(t.s, new_call(KAFKA_OFFSET_COMMIT, 9),
		     &(struct offset_commit_op){ GROUP, STR("m"), STR_NULL, m->epoch, -1, &offset, 1, false, false,
						 -1, -1 });
	append_writes();
	cr_assert_eq(offset_after(200000), 7);
	heartbeat(m, true);
	unload();
	load();
	cr_assert_eq(offset_after(50000), 7);
	cr_assert_eq(offset_after(60000), -1);
	tear_down();
}
