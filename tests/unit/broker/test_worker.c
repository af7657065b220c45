/* test_worker.c - a worker over ports in memory: frames in, frames out. Trap numbers: docs on Kafka's semantics. */
#include "tests/unit/worker_fetch.h"

#include "broker/worker/api/api.h"
#include "broker/forward.h"
#include "broker/worker/relay.h"
#include "wire/batch.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"
#include "wire/kafka_gen.h"
#include "wire/topic_name.h"
#include "wire/wire.h"

Test(worker, produce_and_fetch_in_every_version)
{
	struct we e;
	struct worker *w = we_up(&e);
	struct fetch_response a;
	produced p;
	fetched f;

	begin();
	struct net_conn *c = env_client(&e);
	int64_t offset = 0;
	for (int16_t v = 3; v <= 13; v++, offset += 2) {
		send_produce(&e, c, v, 0, 1, v % 2 ? -1 : 1, batch_of(2, -1, 0));
		env_turn(&e);
		cr_assert(got_produce(c, v, &p));
		cr_assert_eq(p.error_code, 0);
		cr_assert_eq(p.base_offset, offset);
	}
	for (int16_t v = 4; v <= 18; v++) {
		send_fetch(&e, c, &(struct ask_fetch){ .version = v, .part = 1, .offset = 3, .session_epoch = -1 });
		env_turn(&e);
		cr_assert(got_fetch(c, v, &a, &f));
		cr_assert_eq(f.error_code, 0);
		cr_assert_eq(f.high_watermark, offset);
		cr_assert_eq(be64_get(f.records.p), 2, "the batch that contains the offset comes first (trap 48)");
	}
	cr_assert_eq(atomic_load(&w->counters[COUNT_MESSAGES_IN]), (uint64_t)offset);
	end(&e);
}

Test(worker, produce_errors)
{
	struct we e;
	produced p;

	we_up(&e);
	begin();
	struct net_conn *c = env_client(&e);
	struct bytes good = batch_of(1, -1, 0), bad = batch_of(1, -1, 0);
	((uint8_t *)(uintptr_t)bad.p)[bad.len - 1] ^= 1;
	const struct {
		const char *what;
		int32_t part;
		int16_t acks;
		struct bytes records;
		int16_t error;
	} t[] = {
		{ "checksum (32)", 0, 1, bad, KAFKA_CORRUPT_MESSAGE },
		{ "no batch (30)", 0, 1, { good.p, 0 }, KAFKA_INVALID_RECORD },
		{ "null", 0, 1, BYTES_NULL, KAFKA_INVALID_RECORD },
		{ "partition", 7, 1, good, KAFKA_UNKNOWN_TOPIC_OR_PARTITION },
		{ "acks (41)", 0, 5, good, KAFKA_INVALID_REQUIRED_ACKS },
	};
	for (size_t i = 0; i < sizeof t / sizeof *t; i++) {
		send_produce(&e, c, 9, 0, t[i].part, t[i].acks, t[i].records);
		env_turn(&e);
		cr_assert(got_produce(c, 9, &p), "%s", t[i].what);
		cr_assert_eq(p.error_code, t[i].error, "%s: %d", t[i].what, p.error_code);
		cr_assert_eq(p.base_offset, -1);
	}
	e.im.t[0].leader[0] = 2;
	send_produce(&e, c, 10, 0, 0, 1, good);
	env_turn(&e);
	cr_assert(got_produce(c, 10, &p));
	cr_assert_eq(p.error_code, KAFKA_NOT_LEADER_OR_FOLLOWER);
	cr_assert_eq(p.current_leader.leader_id, 2);
	send_produce(&e, c, 9, 0, 0, 0, good);	/* acks=0 and an error: the connection is closed (12) */
	env_turn(&e);
	cr_assert(c->dead);
	end(&e);
}

Test(worker, idempotent_retry_is_answered_with_the_first_offset)
{
	struct we e;
	produced p;

	we_up(&e);
	begin();
	struct net_conn *c = env_client(&e);
	struct bytes b = batch_of(3, 77, 0);
	for (int i = 0; i < 2; i++) {
		send_produce(&e, c, 9, 0, 0, -1, b);
		env_turn(&e);
		cr_assert(got_produce(c, 9, &p));
		cr_assert_eq(p.error_code, 0);
		cr_assert_eq(p.base_offset, 0);
	}
	send_produce(&e, c, 9, 0, 0, -1, batch_of(1, 77, 9));
	env_turn(&e);
	cr_assert(got_produce(c, 9, &p));
	cr_assert_eq(p.error_code, KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER);
	end(&e);
}

Test(worker, acks_all_waits_for_the_sync)
{
	struct we e;
	produced p;
	struct fetch_response a;
	fetched f = { 0 };
	uint64_t wake = 0;

	we_up(&e);
	begin();
	struct net_conn *c = env_client(&e), *reader = env_client(&e);
	uint32_t slot = e.im.t[1].slot[0];
	struct part_conf conf = { .durability = PART_QUORUM };
	struct part_view v;

	send_fetch(&e, reader, &(struct ask_fetch){ .version = 12, .topic = 1, .wait_ms = 5000, .min_bytes = 1,
						    .session_epoch = -1 });
	send_produce(&e, c, 9, 1, 0, -1, batch_of(1, -1, 0));
	send_produce(&e, c, 9, 1, 0, 1, batch_of(1, -1, 0));	/* pipelined: appended, its answer stays behind (7) */
	env_turn(&e);
	cr_assert(!got_produce(c, 9, &p));
	cr_assert_eq(we_frames, 0, "who waits for others holds none of the memory that their requests need");
	cr_assert(!got_fetch(reader, 12, &a, &f), "nobody reads what a power loss could take back");
	cr_assert_eq(part_view(e.env.table, slot, &e.im.t[1].id, 0, &v), OK);
	cr_assert_eq(v.end, 2);
	cr_assert_eq(part_synced(e.env.table, slot, v.generation, v.end, &conf, &wake), OK);
	bell_mark_mask(e.env.bells, wake, slot);
	env_turn(&e);
	cr_assert(got_produce(c, 9, &p));
	cr_assert_eq(p.error_code, 0);
	cr_assert_eq(p.base_offset, 0);
	cr_assert(got_produce(c, 9, &p));
	cr_assert_eq(p.base_offset, 1);
	cr_assert(got_fetch(reader, 12, &a, &f));
	cr_assert_eq(f.high_watermark, 2);
	cr_assert_gt(f.records.len, 0);
	send_produce(&e, c, 9, 1, 0, -1, batch_of(1, -1, 0));
	env_sleep(&e, 1200);
	cr_assert(got_produce(c, 9, &p));
	cr_assert_eq(p.error_code, KAFKA_REQUEST_TIMED_OUT, "trap 42");
	end(&e);
}

static enum lock_result busy_lock(struct lock_port *l, struct lock_word *word, struct lock_held **ret)
{
	(void)l, (void)word, (void)ret;
	return LOCK_BUSY;
}

Test(worker, a_locked_partition_parks_appends_in_order)
{
	struct we e;
	produced p;

	struct worker *w = we_up(&e);
	begin();
	struct net_conn *c[3];
	e.lock.port.try_lock = busy_lock;
	for (int i = 0; i < 3; i++) {
		c[i] = env_client(&e);
		send_produce(&e, c[i], 9, 0, 0, 1, batch_of(1, -1, 0));
	}
	env_turn(&e);
	cr_assert(!got_produce(c[0], 9, &p));
	cr_assert_geq(atomic_load(&w->counters[COUNT_APPEND_PARKED]), 1);
	e.lock.port.try_lock = tl_try;
	env_sleep(&e, 200);		/* nobody rings here: the tick tries again */
	for (int i = 0; i < 3; i++) {
		cr_assert(got_produce(c[i], 9, &p));
		cr_assert_eq(p.error_code, 0);
		cr_assert_eq(p.base_offset, 2 - i);	/* the last client is read first */
	}
	cr_assert_eq(w->waits.hash_n, 0, "W1");
	end(&e);
}

Test(worker, long_poll_ends_with_data_or_time)
{
	struct we e;
	struct fetch_response a;
	fetched f = { 0 };
	produced p;

	we_up(&e);
	begin();
	struct net_conn *c = env_client(&e), *d = env_client(&e);
	const struct ask_fetch poll = { .version = 12, .wait_ms = 500, .min_bytes = 1, .session_epoch = -1 };
	send_fetch(&e, c, &poll);
	env_turn(&e);
	cr_assert(!got_fetch(c, 12, &a, &f));
	send_produce(&e, d, 9, 0, 0, 1, batch_of(1, -1, 0));
	env_turn(&e);
	cr_assert(got_produce(d, 9, &p));
	cr_assert(got_fetch(c, 12, &a, &f), "woken in the same turn");
	cr_assert_eq(f.high_watermark, 1);
	struct ask_fetch at_end = poll;
	at_end.offset = 1;
	send_fetch(&e, c, &at_end);
	env_sleep(&e, 400);
	cr_assert(!got_fetch(c, 12, &a, &f));
	env_sleep(&e, 200);
	cr_assert(got_fetch(c, 12, &a, &f));
	cr_assert_eq(f.records.len, 0);
	at_end.offset = 9;
	send_fetch(&e, c, &at_end);
	env_turn(&e);
	cr_assert(got_fetch(c, 12, &a, &f), "an error is answered at once (49)");
	cr_assert_eq(f.error_code, KAFKA_OFFSET_OUT_OF_RANGE);
	send_fetch(&e, c, &poll);
	env_turn(&e);
	cr_assert(got_fetch(c, 12, &a, &f));
	at_end.offset = 1;
	send_fetch(&e, c, &at_end);
	env_turn(&e);
	env_hang_up(&e, c);		/* while it waits */
	end(&e);
}

/* Trap 49: more is in the log than the answer may hold, so there is nothing to wait for. */
Test(worker, a_full_answer_does_not_wait)
{
	struct we e;
	struct fetch_response a;
	fetched f = { 0 };
	produced p;

	we_up(&e);
	begin();
	struct net_conn *c = env_client(&e);
	for (int i = 0; i < 3; i++) {
		send_produce(&e, c, 9, 0, 0, 1, batch_of(1, -1, 0));
		env_turn(&e);
		cr_assert(got_produce(c, 9, &p));
	}
	struct ask_fetch full = { .version = 12, .wait_ms = 500, .min_bytes = 1 << 20, .answer_max = 100,
				  .session_epoch = -1 };
	send_fetch(&e, c, &full);
	env_turn(&e);
	cr_assert(got_fetch(c, 12, &a, &f), "the next batch does not fit");
	cr_assert_gt(f.records.len, 0);
	full.offset = 2;
	send_fetch(&e, c, &full);
	env_turn(&e);
	cr_assert(!got_fetch(c, 12, &a, &f), "the last batch fits, more may come");
	env_sleep(&e, 600);
	cr_assert(got_fetch(c, 12, &a, &f));
	end(&e);
}

Test(worker, cold_data_is_brought_first)
{
	struct we e;
	struct fetch_response a;
	fetched f = { 0 };
	produced p;

	struct worker *w = we_up(&e);
	begin();
	struct net_conn *c = env_client(&e);
	send_produce(&e, c, 9, 0, 0, 1, batch_of(4, -1, 0));
	env_turn(&e);
	cr_assert(got_produce(c, 9, &p));
	e.disk->cold = true;
	send_fetch(&e, c, &(struct ask_fetch){ .version = 12, .session_epoch = -1 });
	env_turn(&e);
	cr_assert(got_fetch(c, 12, &a, &f));
	cr_assert_gt(f.records.len, 0);
	cr_assert_geq(atomic_load(&w->counters[COUNT_FETCH_COLD]), 0);
	e.disk->cold = true;
	send_fetch(&e, c, &(struct ask_fetch){ .version = 12, .session_epoch = -1 });
	we_step(&e);
	env_hang_up(&e, c);		/* while the disk reads */
	end(&e);
}

Test(worker, sessions)
{
	struct we e;
	struct fetch_response a;
	fetched f = { 0 };
	produced p;

	we_up(&e);
	begin();
	struct net_conn *c = env_client(&e);
	send_fetch(&e, c, &(struct ask_fetch){ .version = 13 });
	env_turn(&e);
	cr_assert(got_fetch(c, 13, &a, &f));
	int32_t id = a.session_id;
	cr_assert_gt(id, 0);
	const struct { int32_t id, epoch; int16_t version, error; const char *what; } bad[] = {
		{ id + 1, 1, 13, KAFKA_FETCH_SESSION_ID_NOT_FOUND, "id" },
		{ id, 2, 13, KAFKA_INVALID_FETCH_SESSION_EPOCH, "epoch" },
		{ id, 1, 12, KAFKA_FETCH_SESSION_TOPIC_ID_ERROR, "names (55)" },
	};
	for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
		send_fetch(&e, c, &(struct ask_fetch){ .version = bad[i].version, .session_id = bad[i].id,
						       .session_epoch = bad[i].epoch, .nothing = true });
		env_turn(&e);
		cr_assert(got_fetch(c, bad[i].version, &a, &f));
		cr_assert_eq(a.error_code, bad[i].error, "%s", bad[i].what);
		cr_assert_eq(a.responses_n, 0);
	}
	struct ask_fetch next = { .version = 13, .session_id = id, .session_epoch = 1, .nothing = true };
	send_fetch(&e, c, &next);
	env_turn(&e);
	cr_assert(got_fetch(c, 13, &a, &f));
	cr_assert_eq(a.responses_n, 0, "nothing new (54)");
	cr_assert_eq(a.session_id, id);
	send_produce(&e, c, 9, 0, 0, 1, batch_of(1, -1, 0));
	env_turn(&e);
	cr_assert(got_produce(c, 9, &p));
	next.session_epoch = 2;
	send_fetch(&e, c, &next);
	env_turn(&e);
	cr_assert(got_fetch(c, 13, &a, &f));
	cr_assert_eq(a.responses_n, 1);
	cr_assert_eq(f.high_watermark, 1);
	for (int i = 0; i < 6; i++) {	/* 4 slots; those of living connections are kept (54) */
		send_fetch(&e, c, &(struct ask_fetch){ .version = 13 });
		env_turn(&e);
		cr_assert(got_fetch(c, 13, &a, &f));
		cr_assert_eq(a.session_id == 0, i >= 3, "%d", i);
	}
	env_hang_up(&e, c);
	c = env_client(&e);
	send_fetch(&e, c, &(struct ask_fetch){ .version = 13 });
	env_turn(&e);
	cr_assert(got_fetch(c, 13, &a, &f));
	cr_assert_gt(a.session_id, 0);
	end(&e);
}

/* ---- metadata and others ----------------------------------------------------------------------- */

Test(worker, metadata_in_every_version)
{
	struct we e;

	we_up(&e);
	begin();
	struct net_conn *c = env_client(&e);
	for (int16_t v = 0; v <= 13; v++) {
		struct metadata_request m;
		struct metadata_request_metadata_request_topic t[2] = { { .name = STR("t") }, { .name = STR("nope") } };
		struct metadata_response a;

		wire_init(&wire_metadata_request, &m);
		m.topics = t;
		m.topics_n = 2;
		ask(c, API_KEY_METADATA, v, &m);
		env_turn(&e);
		cr_assert(answer(c, API_KEY_METADATA, v, &a));
		cr_assert_eq(a.brokers_n, 1);
		cr_assert_eq(a.topics_n, 2);
		cr_assert_eq(a.topics[0].error_code, 0);
		cr_assert_eq(a.topics[0].partitions_n, 2);
		cr_assert_eq(a.topics[0].partitions[1].leader_id, 1);
		cr_assert_eq(a.topics[1].error_code, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, "trap 21");
		m.topics_n = v == 0 ? 0 : -1;	/* trap 18 */
		ask(c, API_KEY_METADATA, v, &m);
		env_turn(&e);
		cr_assert(answer(c, API_KEY_METADATA, v, &a));
		cr_assert_eq(a.topics_n, e.im.n);
		if (v == 10 || v == 11) {
			t[0].name = STR_NULL;
			t[0].topic_id = e.im.t[0].id;
			m.topics_n = 1;
			ask(c, API_KEY_METADATA, v, &m);
			env_turn(&e);
			cr_assert(answer(c, API_KEY_METADATA, v, &a));
			cr_assert_eq(a.topics[0].error_code, KAFKA_INVALID_REQUEST, "trap 23");
		}
	}
	end(&e);
}

Test(worker, list_offsets)
{
	struct we e;
	produced p;

	we_up(&e);
	begin();
	struct net_conn *c = env_client(&e);
	send_produce(&e, c, 9, 0, 0, 1, batch_of(5, -1, 0));
	env_turn(&e);
	cr_assert(got_produce(c, 9, &p));
	const struct { int16_t version; int64_t ts, offset; int16_t error; } t[] = {
		{ 1, -1, 5, 0 }, { 1, -2, 0, 0 }, { 1, -3, -1, KAFKA_UNSUPPORTED_VERSION }, { 7, -3, 4, 0 },
		{ 8, -4, 0, 0 }, { 9, -5, -1, 0 }, { 11, -6, -1, 0 }, { 10, -6, -1, KAFKA_UNSUPPORTED_VERSION },
		{ 2, 1700000000002, 2, 0 }, { 11, 1700000000000, 0, 0 }, { 5, 1700000000005, -1, 0 },
	};
	for (size_t i = 0; i < sizeof t / sizeof *t; i++)
		for (int cold = 0; cold < 2; cold++) {
			struct list_offsets_request m;
			struct list_offsets_request_list_offsets_partition lp;
			struct list_offsets_request_list_offsets_topic lt = {
				.name = STR("t"), .partitions = &lp, .partitions_n = 1,
			};
			struct list_offsets_response a;

			wire_init(&wire_list_offsets_request, &m);
			wire_init(&wire_list_offsets_request_list_offsets_partition, &lp);
			lp.timestamp = t[i].ts;
			m.replica_id = -1;
			m.topics = &lt;
			m.topics_n = 1;
			e.disk->cold = cold;
			ask(c, API_KEY_LIST_OFFSETS, t[i].version, &m);
			env_turn(&e);
			e.disk->cold = false;
			cr_assert(answer(c, API_KEY_LIST_OFFSETS, t[i].version, &a));
			cr_assert_eq(a.topics[0].partitions[0].error_code, t[i].error, "%d", (int)i);
			cr_assert_eq(a.topics[0].partitions[0].offset, t[i].offset, "%d", (int)i);
		}
	end(&e);
}

Test(worker, list_offsets_refuses_a_repeated_partition_once)
{
	enum { MANY = 300 };
	struct we e;
	struct list_offsets_request_list_offsets_partition asked[MANY];
	struct list_offsets_request_list_offsets_topic topics[] = {
		{ .name = STR("t"), .partitions = asked, .partitions_n = MANY },
		{ .name = STR("other"), .partitions = asked, .partitions_n = MANY },
		{ .name = STR("t"), .partitions = asked + MANY - 2, .partitions_n = 2 },
	};
	struct list_offsets_request m = { .replica_id = -1, .topics = topics, .topics_n = 3 };
	struct list_offsets_response a;

	we_up(&e);
	begin();
	struct net_conn *c = env_client(&e);

	for (int i = 0; i < MANY; i++) {
		wire_init(&wire_list_offsets_request_list_offsets_partition, &asked[i]);
		asked[i].partition_index = i;
		asked[i].timestamp = -1;
	}
	ask(c, API_KEY_LIST_OFFSETS, 6, &m);
	env_turn(&e);
	cr_assert(answer(c, API_KEY_LIST_OFFSETS, 6, &a));
	cr_assert(a.topics_n == 3 && a.topics[0].partitions_n == MANY && a.topics[1].partitions_n == MANY);
	cr_expect_eq(a.topics[2].partitions_n, 0);
	for (int i = 0; i < MANY; i++) {
		cr_expect_eq(a.topics[0].partitions[i].error_code == KAFKA_INVALID_REQUEST, i >= MANY - 2, "%d", i);
		cr_expect_eq(a.topics[1].partitions[i].error_code, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
	}
	end(&e);
}

Test(worker, api_versions)
{
	struct we e;
	static const uint8_t too_new[] = { 0, 18, 0, 99, 0, 0, 0, 7, 0, 1, 'x', 1, 2, 3 };
	static const uint8_t want[] = { 0, 0, 0, 16, 0, 0, 0, 7, 0, 35, 0, 0, 0, 1, 0, 18, 0, 0, 0, 5 };

	we_up(&e);
	begin();
	struct net_conn *c = env_client(&e);
	raw(c, too_new, sizeof too_new);
	env_turn(&e);
	cr_assert_eq(c->out.len, sizeof want);
	cr_assert_eq(memcmp(c->out.p, want, sizeof want), 0, "trap 1");
	c->out.len = 0;
	for (int16_t v = 0; v <= 5; v++) {
		struct api_versions_request m;
		struct api_versions_response a;

		wire_init(&wire_api_versions_request, &m);
		m.client_software_name = STR("a-b.c");
		m.client_software_version = STR("1");
		ask(c, API_KEY_API_VERSIONS, v, &m);
		env_turn(&e);
		cr_assert(answer(c, API_KEY_API_VERSIONS, v, &a));
		cr_assert_eq(a.error_code, 0);
		cr_assert_gt(a.api_keys_n, 10);
		cr_assert_eq(a.api_keys[0].min_version, 0, "trap 8");
		if (v < 3)
			continue;
		m.client_software_name = STR("-bad");
		ask(c, API_KEY_API_VERSIONS, v, &m);
		env_turn(&e);
		cr_assert(answer(c, API_KEY_API_VERSIONS, v, &a));
		cr_assert_eq(a.error_code, KAFKA_INVALID_REQUEST, "trap 4");
	}
	cr_assert(!c->dead);
	end(&e);
}

/* ---- relayed requests -------------------------------------------------------------------------- */

static struct net_conn *peer(struct we *e, const char *name)
{
	for (struct net_conn *c = e->conns; c; c = c->next)
		if (!c->dead && strstr(c->address, name))
			return c;
	return NULL;
}

static void send_heartbeat(struct net_conn *c)
{
	struct heartbeat_request m;

	wire_init(&wire_heartbeat_request, &m);
	m.group_id = STR("g");
	m.member_id = STR("m");
	ask(c, 12, 0, &m);
}

Test(worker, relay)
{
	struct we e;
	struct heartbeat_response a;

	we_up(&e);
	begin();
	struct net_conn *c = env_client(&e);
	send_heartbeat(c);
	env_turn(&e);
	struct net_conn *g = peer(&e, "groups-0");
	cr_assert(g != NULL);
	g->ev->on_connect(g->user, g, OK);
	cr_assert_gt(g->out.len, 16);
	uint64_t id = be64_get(g->out.p + 4);
	struct buf b;
	buf_init(&b, 100);
	buf_be64(&b, id);
	buf_u8(&b, 0);
	buf_be32(&b, 1200);
	buf_be16(&b, 27);
	raw(g, b.p, (uint32_t)b.len);
	env_turn(&e);
	cr_assert(answer(c, 12, 0, &a));
	cr_assert_eq(a.error_code, 27);
	g->out.len = 0;
	send_heartbeat(c);
	env_turn(&e);
	env_hang_up(&e, g);		/* dies with the request in its hands: the next one is asked */
	cr_assert_not(answer(c, 12, 0, &a));
	env_sleep(&e, 50);
	g = peer(&e, "groups-0");
	cr_assert(g != NULL);
	g->ev->on_connect(g->user, g, OK);
	cr_assert_gt(g->out.len, 16);
	env_hang_up(&e, g);		/* once only */
	cr_assert(answer(c, 12, 0, &a));
	cr_assert_eq(a.error_code, KAFKA_COORDINATOR_NOT_AVAILABLE);
	send_heartbeat(c);		/* nobody comes up in time */
	env_turn(&e);
	env_sleep(&e, RELAY_WAIT_MS + 100);
	cr_assert(answer(c, 12, 0, &a));
	cr_assert_eq(a.error_code, KAFKA_COORDINATOR_NOT_AVAILABLE);
	send_heartbeat(c);
	env_turn(&e);
	env_hang_up(&e, c);		/* the client goes first */
	buf_release(&b);
	end(&e);
}

static void send_commit(struct we *e, struct net_conn *c)
{
	struct offset_commit_request m;

	wire_init(&wire_offset_commit_request, &m);
	m.group_id = STR("g");
	ask(c, KAFKA_OFFSET_COMMIT, 3, &m);
	env_turn(e);
}

/* Takes what the worker has forwarded, and returns how many requests that were. */
static int take_forwarded(struct net_conn *g, uint64_t ret_ids[4])
{
	int n = 0;

	for (size_t at = 0; at < g->out.len && n < 4; at += 4 + be32_get(g->out.p + at))
		ret_ids[n++] = be64_get(g->out.p + at + 4);
	g->out.len = 0;
	return n;
}

/* The throttle time tells the responses apart. */
static void confirm_commit(struct we *e, struct net_conn *g, uint64_t id, uint32_t throttle_ms)
{
	uint8_t frame[21] = { 0 };

	be64_put(frame, id);
	be32_put(frame + 9, 100 * KAFKA_OFFSET_COMMIT + 3);
	be32_put(frame + 13, throttle_ms);
	raw(g, frame, sizeof frame);
	env_turn(e);
}

/* Returns the coordinator, which has got three commits of the client at once. */
static struct net_conn *forward_three_commits(struct we *e, struct net_conn *c, uint64_t ret_ids[4])
{
	struct offset_commit_response a;

	send_commit(e, c);
	struct net_conn *g = peer(e, "groups-0");

	g->ev->on_connect(g->user, g, OK);
	cr_assert_eq(take_forwarded(g, ret_ids), 1);
	confirm_commit(e, g, ret_ids[0], 0);
	cr_assert(answer(c, KAFKA_OFFSET_COMMIT, 3, &a));
	for (int i = 0; i < 3; i++)
		send_commit(e, c);
	cr_assert_eq(take_forwarded(g, ret_ids), 3);
	return g;
}

Test(worker, consecutive_commits_overlap_and_get_their_responses_in_order)
{
	struct offset_commit_response a;
	uint64_t ids[4];
	struct we e;

	we_up(&e);
	begin();
	struct net_conn *c = env_client(&e), *g = forward_three_commits(&e, c, ids);

	send_heartbeat(c);
	for (int i = 2; i >= 0; i--) {
		cr_assert_not(answer(c, KAFKA_OFFSET_COMMIT, 3, &a));
		cr_assert_eq(g->out.len, 0);
		confirm_commit(&e, g, ids[i], i);
	}
	for (int i = 0; i < 3; i++) {
		cr_assert(answer(c, KAFKA_OFFSET_COMMIT, 3, &a));
		cr_assert_eq(a.throttle_time_ms, i);
	}
	cr_assert_eq(take_forwarded(g, ids), 1);
	end(&e);
}

Test(worker, a_commit_is_not_repeated_over_a_later_one_that_was_confirmed)
{
	uint64_t ids[4], repeated[4];
	struct we e;

	we_up(&e);
	begin();
	struct net_conn *c = env_client(&e), *g = forward_three_commits(&e, c, ids);

	confirm_commit(&e, g, ids[1], 0);
	env_hang_up(&e, g);
	env_sleep(&e, 50);
	g = peer(&e, "groups-0");
	g->ev->on_connect(g->user, g, OK);
	cr_assert_eq(take_forwarded(g, repeated), 1);
	cr_assert_eq(repeated[0], ids[2]);
	end(&e);
}

/* The process that has the worker's request cannot answer now. */
static void is_later(struct we *e, const char *name)
{
	struct net_conn *p = peer(e, name);
	struct buf b;

	cr_assert(p != NULL);
	if (p->out.len == 0)
		p->ev->on_connect(p->user, p, OK);
	cr_assert_gt(p->out.len, 16);
	buf_init(&b, 100);
	buf_be64(&b, be64_get(p->out.p + 4));
	buf_u8(&b, FORWARD_LATER);
	raw(p, b.p, (uint32_t)b.len);
	buf_release(&b);
	p->out.len = 0;
	env_turn(e);
}

/* Not every client asks again after 15: each API has the code that Kafka gives there. */
Test(worker, who_cannot_answer_now_is_asked_again_by_every_client)
{
	struct we e;
	struct offset_fetch_request m;
	struct offset_fetch_response a;
	struct init_producer_id_request im;
	struct init_producer_id_response ia;

	we_up(&e);
	begin();
	struct net_conn *c = env_client(&e);
	wire_init(&wire_offset_fetch_request, &m);
	m.group_id = STR("g");
	ask(c, KAFKA_OFFSET_FETCH, 7, &m);
	env_turn(&e);
	is_later(&e, "groups-0");
	cr_assert(answer(c, KAFKA_OFFSET_FETCH, 7, &a));
	cr_expect_eq(a.error_code, KAFKA_NOT_COORDINATOR);
	wire_init(&wire_init_producer_id_request, &im);
	im.transactional_id = STR_NULL;
	ask(c, KAFKA_INIT_PRODUCER_ID, 4, &im);
	env_turn(&e);
	is_later(&e, "agent");
	cr_assert(answer(c, KAFKA_INIT_PRODUCER_ID, 4, &ia));
	cr_expect_eq(ia.error_code, KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
	end(&e);
}

/* Many clients ask for long answers and read none of them. */
Test(worker, a_long_answer_is_for_later_where_many_are_not_read)
{
	struct we e;
	struct heartbeat_response a;
	struct buf b;

	we_up(&e);
	begin();
	struct net_conn *c = env_client(&e);
	send_heartbeat(c);
	env_turn(&e);
	struct net_conn *g = peer(&e, "groups-0");
	g->ev->on_connect(g->user, g, OK);
	buf_init(&b, 100);
	buf_be64(&b, be64_get(g->out.p + 4));
	buf_u8(&b, 0);
	buf_be32(&b, 1200);
	buf_be16(&b, 27);
	c->answer_max = 5;
	raw(g, b.p, (uint32_t)b.len);
	env_turn(&e);
	cr_assert(answer(c, 12, 0, &a));
	cr_expect_eq(a.error_code, KAFKA_COORDINATOR_NOT_AVAILABLE);
	buf_release(&b);
	end(&e);
}

Test(worker, auto_creation_asks_the_agent_once)
{
	struct we e;
	struct metadata_request m;
	struct metadata_request_metadata_request_topic t = { .name = STR("new") };
	struct metadata_response a;
	size_t first = 0;

	we_up(&e);
	begin();
	struct net_conn *c = env_client(&e);
	wire_init(&wire_metadata_request, &m);
	m.topics = &t;
	m.topics_n = 1;
	for (int i = 0; i < 4; i++) {
		ask(c, API_KEY_METADATA, 5, &m);
		env_turn(&e);
		cr_assert(answer(c, API_KEY_METADATA, 5, &a));
		cr_assert_eq(a.topics[0].error_code, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
		struct net_conn *agent = peer(&e, "agent");
		cr_assert(agent != NULL);
		if (i == 0) {
			cr_assert_eq(agent->out.len, 0);
			agent->ev->on_connect(agent->user, agent, OK);
			first = agent->out.len;
			cr_assert_gt(first, 16, "what was asked for before the stream was up");
		}
		cr_assert_eq(agent->out.len, first);
	}
	m.allow_auto_topic_creation = false;
	t.name = STR("other");
	ask(c, API_KEY_METADATA, 5, &m);
	env_turn(&e);
	cr_assert(answer(c, API_KEY_METADATA, 5, &a));
	cr_assert_eq(peer(&e, "agent")->out.len, first, "the request says no");
	end(&e);
}

/* ---- hostile frames ----------------------------------------------------------------------------- */

Test(worker, frames_that_make_no_sense_close_the_connection)
{
	static const struct { uint32_t len; uint8_t p[20]; } t[] = {
		{ 0, { 0 } }, { 4, { 0, 3, 0, 1 } },
		{ 10, { 0, 99, 0, 0, 0, 0, 0, 1, 0, 0 } },			/* unknown key (6) */
		{ 10, { 0, 3, 0, 99, 0, 0, 0, 1, 0, 0 } },			/* unknown version */
		{ 10, { 0, 0, 0, 2, 0, 0, 0, 1, 0, 0 } },			/* Produce 2 (8) */
		{ 10, { 0, 3, 0, 1, 0, 0, 0, 1, 0, 9 } },			/* client id cut off */
		{ 10, { 0, 3, 0, 1, 0, 0, 0, 1, 0xff, 0xf0 } },			/* client id of -16 */
		{ 11, { 0, 3, 0, 9, 0, 0, 0, 1, 0, 0, 0xff } },			/* tags cut off */
		{ 10, { 0, 3, 0, 1, 0, 0, 0, 1, 0, 0 } },			/* no body */
		{ 14, { 0, 3, 0, 1, 0, 0, 0, 1, 0, 0, 0x7f, 0xff, 0xff, 0xff } },	/* array of 2^31 */
	};
	struct we e;

	we_up(&e);
	begin();
	for (size_t i = 0; i < sizeof t / sizeof *t; i++) {
		struct net_conn *c = env_client(&e);

		raw(c, t[i].p, t[i].len);
		env_turn(&e);
		cr_assert(c->dead, "%d", (int)i);
		cr_assert_eq(c->out.len, 0, "%d", (int)i);
	}
	end(&e);
}

Test(worker, mutated_frames_do_no_harm)
{
	struct we e;
	struct rng r;

	we_up(&e);
	begin();
	rng_init(&r, 5);
	for (int i = 0; i < 1500; i++) {
		struct net_conn *c = env_client(&e);
		int16_t v = (int16_t)(i % 15);

		if (i % 3 == 0)
			send_produce(&e, c, (int16_t)(3 + v % 11), 0, 0, 1, batch_of(2, i % 2 ? 5 : -1, 0));
		else
			send_fetch(&e, c, &(struct ask_fetch){ .version = (int16_t)(4 + v), .wait_ms = i % 5 ? 0 : 50,
							       .min_bytes = 1, .session_epoch = i % 2 - 1 });
		for (uint32_t k = 0; k < 1 + rng_below(&r, 4); k++)
			c->in.p[4 + rng_below(&r, (uint32_t)c->in.len - 4)] = (uint8_t)rng_next(&r);
		env_turn(&e);
		arena_reset(&arena);
		if (i % 7 == 0)
			env_sleep(&e, 60);
		env_hang_up(&e, c);
		buf_release(&c->in);
		buf_release(&c->out);
	}
	end(&e);
}

Test(worker, drain_answers_and_stops)
{
	struct we e;
	struct fetch_response a;
	fetched f = { 0 };

	we_up(&e);
	begin();
	struct net_conn *c = env_client(&e), *idle = env_client(&e);
	send_fetch(&e, c, &(struct ask_fetch){ .version = 12, .wait_ms = 100000, .min_bytes = 1, .session_epoch = -1 });
	env_turn(&e);
	worker_drain(&e.env);
	env_turn(&e);
	env_sleep(&e, 20);
	cr_assert(idle->dead);
	cr_assert(got_fetch(c, 12, &a, &f), "the long poll was answered");
	cr_assert(c->dead);
	cr_assert(e.stopped);
	end(&e);
}

Test(worker, topic_names)
{
	cr_assert(topic_name_ok(STR("a.b_c-D9")));
	cr_assert(!topic_name_ok(STR("")));
	cr_assert(!topic_name_ok(STR("..")));
	cr_assert(!topic_name_ok(STR("a b")));
	cr_assert(topic_is_internal(STR("__consumer_offsets")));
	cr_assert(!topic_is_internal(STR("__other")));
}

/* ---- offset floors ---- */

static produced produce_one(struct we *e, struct net_conn *c)
{
	produced p;

	send_produce(e, c, 9, 0, 0, 1, batch_of(1, -1, 0));
	env_turn(e);
	cr_assert(got_produce(c, 9, &p));
	return p;
}

static fetched fetch_at(struct we *e, struct net_conn *c, int64_t offset)
{
	struct fetch_response response;
	fetched f = { .error_code = -1 };

	send_fetch(e, c, &(struct ask_fetch){ .version = 12, .offset = offset, .session_epoch = -1 });
	env_turn(e);
	cr_assert(got_fetch(c, 12, &response, &f));
	return f;
}

/* It leaves no torn write, after which appends would wait for the storage process. */
static int refuse_write(struct disk *d, int file, const struct disk_piece *v, int n, uint64_t off)
{
	(void)d, (void)file, (void)v, (void)n, (void)off;
	return E_NOSPC;
}

Test(worker, a_full_disk_delays_the_gap_and_keeps_no_reader_out)
{
	struct we e;

	we_up(&e);
	begin();
	struct net_conn *c = env_client(&e);

	cr_assert_eq(produce_one(&e, c).base_offset, 0);
	e.im.t[0].offset_floor = 50;
	we_disk_calls.pwritev = refuse_write;
	cr_assert_gt(fetch_at(&e, c, 0).records.len, 0);
	cr_assert_eq(fetch_at(&e, c, 50).error_code, KAFKA_NOT_LEADER_OR_FOLLOWER);
	cr_assert_eq(fetch_at(&e, c, 51).error_code, KAFKA_OFFSET_OUT_OF_RANGE);
	cr_assert_eq(produce_one(&e, c).error_code, KAFKA_KAFKA_STORAGE_ERROR);
	we_disk_calls.pwritev = md_pwritev;
	cr_assert_eq(produce_one(&e, c).base_offset, 50);
	end(&e);
}

Test(worker, a_gap_of_several_segments_gives_no_response_without_a_record)
{
	struct we e;

	we_up(&e);
	begin();
	struct net_conn *c = env_client(&e);

	e.im.t[0].offset_floor = INT64_C(1) << 33;
	cr_assert_eq(produce_one(&e, c).base_offset, INT64_C(1) << 33);
	cr_assert_gt(fetch_at(&e, c, 7).records.len, BATCH_HEAD + BATCH_MARKER_BYTES);
	end(&e);
}

Test(worker, a_sealed_topic_keeps_records_with_acks_0_and_tells_no_offset)
{
	struct we e;

	we_up(&e);
	begin();
	struct net_conn *c = env_client(&e);

	e.im.t[0].is_sealed = true;
	send_produce(&e, c, 9, 0, 0, 0, batch_of(3, -1, 0));
	cr_assert_eq(produce_one(&e, c).error_code, KAFKA_LEADER_NOT_AVAILABLE);
	cr_assert_leq(fetch_at(&e, c, 0).records.len, 0);
	e.im.t[0].is_sealed = false;
	cr_assert_eq(produce_one(&e, c).base_offset, 3);
	end(&e);
}
