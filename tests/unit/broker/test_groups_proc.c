/*
 * test_groups_proc.c - the groups process over ports in memory: its frames, its log, what it holds back,
 * and what is left after its death. (The rules of groups themselves: test_group.c.)
 */
#include "part/role.h"
#include "tests/unit/groups_env.h"

Test(groups_proc, first_use_makes_the_topic)
{
	struct gw w;
	int32_t node;

	up(&w, "0");
	cr_expect_eq(find(&w, &node), -100, "it waits for the topic");
	sleep_ms(&w, 2500);
	cr_expect_eq(found(&w, &node), KAFKA_COORDINATOR_NOT_AVAILABLE, "(77)");
	cr_expect_eq(find(&w, &node), -100);
	struct net_conn *agent = NULL;

	for (struct net_conn *c = w.e.conns; c; c = c->next)
		if (strcmp(c->address, "unix:/r/agent.sock") == 0 && c->user == w.g.role)
			agent = c;
	cr_assert(agent);
	agent->ev->on_connect(agent->user, agent, OK);
	struct create_topics_request m;
	/* frame: length, id, version, listener, peer "groups", then header with an empty client id */
	size_t at = 4 + 8 + 1 + 1 + 2 + 6;

	cr_assert_gt(agent->out.len, at + 11);
	cr_expect_eq(be32_get(agent->out.p) + 4, agent->out.len);
	cr_expect_eq(be16_get(agent->out.p + at), KAFKA_CREATE_TOPICS);
	cr_assert_eq(wire_decode(&wire_create_topics_request, 5, agent->out.p + at + 11, agent->out.len - at - 11,
				 &w.arena, &m), OK);
	cr_expect(str_is(m.topics[0].name, "__consumer_offsets"));
	cr_expect_eq(m.topics[0].num_partitions, 4);
	cr_expect_eq(m.topics[0].replication_factor, -1, "the controller knows how many brokers are alive");
	cr_expect_eq(fetch(&w, 8), -16000, "(77)");
	topic(&w, PART_REPLICATED);
	cr_expect_eq(found(&w, &node), 0, "it waited for the topic");
	cr_expect_eq(find(&w, &node), 0);
	cr_expect_eq(node, 1);
	cr_expect_eq(fetch(&w, 8), -1);
	down(&w);
}

/* Whoever waits for the topic when its client, or the process, goes away. */
Test(groups_proc, nobody_waits_for_the_topic_any_more)
{
	struct gw w;
	int32_t node;

	up(&w, "0");
	cr_expect_eq(find(&w, &node), -100);
	w.peer->closing = true;
	sleep_ms(&w, 2500);
	groups_peer(&w.g, 8);
	w.peer = w.e.last_adopted;
	step(&w);
	cr_expect_eq(find(&w, &node), -100);
	down(&w);			/* nothing is left: we_down() looks at the memory */
}

Test(groups_proc, offsets_survive_death)
{
	struct gw w;

	up(&w, "0");
	topic(&w, PART_REPLICATED);
	for (int64_t i = 1; i <= 50; i++) {
		commit(&w, i, -1, STR(""));
		cr_assert_eq(committed(&w), 0);
		cr_assert_eq(fetch(&w, 8), i);
	}
	cr_expect_eq(fetch(&w, 5), 50);
	for (int k = 0; k < 3; k++) {
		die(&w);
		start(&w);
		sleep_ms(&w, 200);
		cr_assert_eq(fetch(&w, 8), 50 + k, "life %d", k);
		commit(&w, 51 + k, -1, STR(""));
		cr_assert_eq(committed(&w), 0);
	}
	down(&w);
}

static char said[200];

static void listen(struct role_env *env, int level, const char *msg, const char *detail, const char *hint)
{
	(void)env, (void)level, (void)hint;
	snprintf(said, sizeof said, "%s: %s", msg, detail);
}

/* One malformed record, as an old fault or another program left it, does not take the partition's groups along. */
Test(groups_proc, a_malformed_record_is_left_out)
{
	static const uint8_t key[] = { 0, 2, 0, 1, 'x' }, value[] = { 0, 3, 0 };
	struct gw w;
	struct batch_builder b;
	struct batch_stamp stamp = BATCH_STAMP;
	const uint8_t *at;
	size_t len;

	up(&w, "0");
	topic(&w, PART_REPLICATED);
	commit(&w, 7, -1, STR(""));
	cr_assert_eq(committed(&w), 0);
	const struct fi_topic *t = &w.e.im.t[2];
	int32_t partition = group_partition(STR("grp"), 4);
	const struct part_conf conf = { .segment_bytes = 1 << 20, .durability = PART_REPLICATED };
	struct part_appended done;

	batch_builder_init(&b, 4096);
	cr_assert_eq(batch_builder_add(&b, w.e.wall_ms, (struct bytes){ key, sizeof key },
				       (struct bytes){ value, sizeof value }, NULL, 0), OK);
	cr_assert_eq(batch_builder_finish(&b, &stamp, NULL, &at, &len), OK);
	uint8_t head[BATCH_HEAD];

	memcpy(head, at, BATCH_HEAD);
	struct part_batch batch = { .head = head, .rest = at + BATCH_HEAD, .rest_len = (uint32_t)(len - BATCH_HEAD),
				    .records = 1, .max_timestamp = w.e.wall_ms, .producer_id = -1,
				    .producer_epoch = -1, .base_sequence = -1, .from_coordinator = true };

	cr_assert_eq(
		part_append(w.g.table, t->slot[partition], &t->id, partition, 3, &conf, &batch, 1, w.e.wall_ms, &done),
		OK);
	cr_assert_eq(batch.err, OK);
	batch_builder_release(&b);
	die(&w);
	w.g.log = listen;
	start(&w);
	sleep_ms(&w, 200);
	cr_expect_eq(fetch(&w, 8), 7);
	cr_expect_str_eq(said, "malformed records of __consumer_offsets were left out: partition=1 records=1");
	down(&w);
}

/* The partition of "grp" loses its last record, as after a recovery that found less. */
static void cut_one(struct gw *w)
{
	const struct fi_topic *t = &w->e.im.t[2];
	uint32_t slot = t->slot[group_partition(STR("grp"), 4)];
	struct part_view v;
	uint64_t wake;

	cr_assert_eq(part_view(w->e.env.table, slot, &t->id, group_partition(STR("grp"), 4), &v), OK);
	cr_assert_eq(part_truncate(w->e.env.table, slot, 3, v.end - 1, &wake), OK);
	bell_mark_mask(w->e.env.bells, wake, slot);
	bell_mark(w->e.env.bells, PROC_GROUPS, slot);
}

/* P2: the log is another one, and the leader epoch is the same. */
Test(groups_proc, a_log_that_was_recovered_is_read_again)
{
	struct gw w;

	up(&w, "0");
	topic(&w, PART_REPLICATED);
	for (int64_t i = 7; i <= 9; i++) {
		commit(&w, i, -1, STR(""));
		cr_assert_eq(committed(&w), 0);
	}
	cut_one(&w);
	sleep_ms(&w, 500);
	cr_expect_eq(fetch(&w, 8), 8);
	die(&w);			/* the next one is reading when it happens */
	cr_assert_eq(groups_start(&w.g), OK);
	cut_one(&w);
	groups_peer(&w.g, 7);
	w.peer = w.e.last_adopted;
	sleep_ms(&w, 500);
	cr_expect_eq(fetch(&w, 8), 7);
	commit(&w, 10, -1, STR(""));
	cr_expect_eq(committed(&w), 0);
	cr_expect_eq(fetch(&w, 8), 10);
	down(&w);
}

static int unreadable(struct disk *d, int h, void *buf, size_t len, uint64_t off, size_t *ret)
{
	(void)d, (void)h, (void)buf, (void)len, (void)off, (void)ret;
	return E_IO;
}

static void died_with_an_offset(struct gw *w)
{
	up(w, "0");
	topic(w, PART_REPLICATED);
	commit(w, 7, -1, STR(""));
	cr_assert_eq(committed(w), 0);
	die(w);
	w->g.log = listen;
}

/* As after a power loss, while the broker's former session lasts. Its followers may have records that it has lost. */
Test(groups_proc, a_log_that_does_not_lead_is_not_loaded_although_the_image_says_so)
{
	const struct part_assignment follow = { .role = { .kind = PART_FOLLOWER, .leader_epoch = 3 } };
	struct gw w;

	died_with_an_offset(&w);
	cr_assert_eq(part_assign_role(w.e.env.table, w.e.im.t[2].slot[group_partition(STR("grp"), 4)], &follow, 0), OK);
	start(&w);
	sleep_ms(&w, 500);
	cr_expect_lt(fetch(&w, 8), -1, "it must not respond with an offset");
	down(&w);
}

/* The disk fails for a moment, just when a new process reads the log: its groups are not lost until the next start. */
Test(groups_proc, a_log_that_cannot_be_read_is_tried_again)
{
	struct gw w;

	died_with_an_offset(&w);
	we_disk_calls.pread = unreadable;
	start(&w);
	sleep_ms(&w, 2000);
	cr_expect_eq(fetch(&w, 8), -14000);
	we_disk_calls.pread = md_pread;
	sleep_ms(&w, 12000);
	cr_expect_eq(fetch(&w, 8), 7);
	down(&w);
}

static int warms;

static void unreadable_warm(struct disk *d, struct disk_op *op)
{
	if (op->what != DISK_WARM) {
		we_submit(d, op);
		return;
	}
	cr_assert_lt(++warms, 10, "it is asked for without end");
	op->done(op, E_IO);
}

/* The same with what is not in memory. */
Test(groups_proc, a_cold_log_that_cannot_be_read_is_tried_again)
{
	struct gw w;

	died_with_an_offset(&w);
	we_disk_calls.submit = unreadable_warm;
	w.e.disk->cold = true;
	start(&w);
	sleep_ms(&w, 2000);
	cr_expect_eq(fetch(&w, 8), -14000);
	cr_expect_gt(warms, 0);
	we_disk_calls.submit = we_submit;
	sleep_ms(&w, 12000);
	cr_expect_eq(fetch(&w, 8), 7);
	down(&w);
}

/* The setting is for a topic that is not there yet. */
Test(groups_proc, partitions_are_those_of_the_topic)
{
	struct gw w;
	char err[CONF_ERR_BYTES];

	up(&w, "0");
	topic(&w, PART_REPLICATED);
	commit(&w, 7, -1, STR(""));
	cr_assert_eq(committed(&w), 0);
	die(&w);
	cr_assert_eq(conf_set(w.g.conf, STR("offsets.topic.num.partitions"), STR("7"), err), OK);
	start(&w);
	sleep_ms(&w, 200);
	cr_expect_eq(fetch(&w, 8), 7);
	w.e.im.n--;				/* it is deleted */
	*bell_word(w.g.bells, BELL_IMAGE_GEN) = (uint64_t)++w.e.im.zxid;
	sleep_ms(&w, 200);
	cr_expect_eq(fetch(&w, 8), -16000);
	down(&w);
}

static int full(struct disk *d, int h, const struct disk_piece *v, int n, uint64_t off)
{
	(void)d, (void)h, (void)v, (void)n, (void)off;
	return E_NOSPC;
}

/* The topic "t" is deleted while the disk is full: its offsets go when there is room again. */
Test(groups_proc, a_full_disk_is_tried_again, .timeout = 120)
{
	struct gw w;
	const char *name;

	up(&w, "0");
	topic(&w, PART_REPLICATED);
	commit(&w, 7, -1, STR(""));
	cr_assert_eq(committed(&w), 0);
	name = w.e.im.t[0].name;
	w.e.im.t[0].name = "another";
	*bell_word(w.g.bells, BELL_IMAGE_GEN) = (uint64_t)++w.e.im.zxid;
	we_disk_calls.pwritev = full;
	sleep_ms(&w, 10000);
	cr_expect_eq(fetch(&w, 5), 7);
	we_disk_calls.pwritev = md_pwritev;
	sleep_ms(&w, 10000);
	cr_expect_eq(fetch(&w, 5), -1);
	w.e.im.t[0].name = name;
	down(&w);
}

/* The value that Kafka 3.6 wrote has no topic id, so a header of the record keeps it. */
Test(groups_proc, offsets_of_an_earlier_topic_are_not_shown_after_a_load_of_an_old_format)
{
	char err[CONF_ERR_BYTES];
	struct gw w;

	up(&w, "0");
	die(&w);
	cr_assert_eq(conf_set(w.g.conf, STR("kafka.version"), STR("3.6"), err), OK);
	start(&w);
	topic(&w, PART_REPLICATED);
	commit(&w, 7, -1, STR(""));
	cr_assert_eq(committed(&w), 0);
	for (int replaced = 0; replaced < 2; replaced++) {
		die(&w);
		w.e.im.t[0].id.b[1] = replaced;
		start(&w);
		sleep_ms(&w, 200);
		cr_expect_eq(fetch(&w, 8), replaced ? -1 : 7);
	}
	w.e.im.t[0].id.b[1] = 0;
	down(&w);
}

/* Asked for all offsets, by name: those of an earlier topic of the name are not among them. */
Test(groups_proc, offsets_of_an_earlier_topic_are_not_shown)
{
	struct gw w;

	up(&w, "0");
	topic(&w, PART_REPLICATED);
	commit(&w, 7, -1, STR(""));
	cr_assert_eq(committed(&w), 0);
	w.e.im.t[0].id.b[1] = 1;
	*bell_word(w.g.bells, BELL_IMAGE_GEN) = (uint64_t)++w.e.im.zxid;
	step(&w);
	cr_expect_eq(fetch(&w, 5), -1);
	cr_expect_eq(fetch(&w, 8), -1);
	w.e.im.t[0].id.b[1] = 0;
	down(&w);
}

/* An answer leaves only when the log is as safe as its topic wants it (P1). */
Test(groups_proc, answers_wait_for_the_high_watermark)
{
	struct gw w;
	struct part_view v;
	uint64_t wake;
	int slot_of_group = -1;

	up(&w, "0");
	topic(&w, PART_QUORUM);
	commit(&w, 7, -1, STR(""));
	cr_expect_eq(committed(&w), -100);
	cr_expect_eq(fetch(&w, 8), -100, "nor is it shown to others");
	const struct fi_topic *t = &w.e.im.t[2];

	for (int i = 0; i < 4; i++)
		if (part_view(w.e.env.table, t->slot[i], &t->id, i, &v) == OK && v.end > 0)
			slot_of_group = i;
	cr_assert_geq(slot_of_group, 0);
	const struct part_conf conf = { .segment_bytes = 1 << 20, .durability = PART_QUORUM };

	cr_assert_eq(part_view(w.e.env.table, t->slot[slot_of_group], &t->id, slot_of_group, &v), OK);
	cr_assert_eq(part_synced(w.e.env.table, t->slot[slot_of_group], v.generation, v.end, &conf, &wake), OK);
	bell_mark_mask(w.e.env.bells, wake, t->slot[slot_of_group]);
	step(&w);
	cr_expect_eq(committed(&w), 0);
	struct offset_fetch_response a;

	cr_expect(answer(&w, KAFKA_OFFSET_FETCH, 8, &a));
	cr_expect_eq(a.groups[0].topics[0].partitions[0].committed_offset, 7);
	down(&w);
}

static struct join_group_response join(struct gw *w, struct str member, bool *ret_done)
{
	struct join_group_request m;
	struct join_group_request_join_group_request_protocol p = { STR("range"), { (const uint8_t *)"x", 1 } };
	struct join_group_response a = { 0 };

	wire_init(&wire_join_group_request, &m);
	m.group_id = STR("grp");
	m.session_timeout_ms = 10000;
	m.rebalance_timeout_ms = 20000;
	m.member_id = member;
	m.protocol_type = STR("consumer");
	m.protocols = &p;
	m.protocols_n = 1;
	ask(w, KAFKA_JOIN_GROUP, 9, &m);
	*ret_done = answer(w, KAFKA_JOIN_GROUP, 9, &a);
	return a;
}

static int frames_freed;

static void count_frame(struct net *n, uint8_t *frame)
{
	frames_freed++;
	we_frame_free(n, frame);
}

/* What a parked call came with is not kept, however long it waits and whoever is gone. */
Test(groups_proc, a_parked_join_keeps_no_frame)
{
	struct gw w;
	bool done;
	struct net_calls calls = we_net_calls;

	up(&w, "1000");
	calls.frame_free = count_frame;
	w.e.net.calls = &calls;
	topic(&w, PART_REPLICATED);
	struct join_group_response a = join(&w, STR(""), &done);

	cr_assert_eq(a.error_code, KAFKA_MEMBER_ID_REQUIRED);
	frames_freed = 0;
	join(&w, a.member_id, &done);
	cr_expect_not(done);
	cr_expect_eq(frames_freed, 1);
	sleep_ms(&w, 1200);
	cr_assert(answer(&w, KAFKA_JOIN_GROUP, 9, &a));
	cr_expect_eq(a.error_code, 0);
	cr_expect_eq(frames_freed, 1);
	down(&w);
}

/* Deletes "grp" and "none"; the code of the first. */
static int16_t delete(struct gw *w, struct delete_groups_response *a)
{
	struct str names[2] = { STR("grp"), STR("none") };
	struct delete_groups_request q;

	wire_init(&wire_delete_groups_request, &q);
	q.groups_names = names;
	q.groups_names_n = 2;
	ask(w, KAFKA_DELETE_GROUPS, 2, &q);
	cr_assert(answer(w, KAFKA_DELETE_GROUPS, 2, a));
	return a->results[0].error_code;
}

static void tools_look(struct gw *w)
{
	struct describe_groups_request dq;
	struct describe_groups_response da;
	struct list_groups_request lq;
	struct list_groups_response la;
	struct delete_groups_response xa;
	struct str names[2] = { STR("grp"), STR("none") };

	wire_init(&wire_describe_groups_request, &dq);
	dq.groups = names;
	dq.groups_n = 2;
	ask(w, KAFKA_DESCRIBE_GROUPS, 5, &dq);
	cr_assert(answer(w, KAFKA_DESCRIBE_GROUPS, 5, &da));
	cr_expect(str_is(da.groups[0].group_state, "Stable"));
	cr_expect(str_is(da.groups[0].members[0].client_host, "/127.0.0.1"));
	cr_expect(str_is(da.groups[1].group_state, "Dead"));
	cr_expect_eq(da.groups[1].error_code, 0, "(76)");
	wire_init(&wire_list_groups_request, &lq);
	ask(w, KAFKA_LIST_GROUPS, 5, &lq);
	cr_assert(answer(w, KAFKA_LIST_GROUPS, 5, &la));
	cr_expect_eq(la.groups_n, 1);
	cr_expect_eq(delete(w, &xa), KAFKA_NON_EMPTY_GROUP, "(75)");
	cr_expect_eq(xa.results[1].error_code, KAFKA_GROUP_ID_NOT_FOUND);
}

Test(groups_proc, one_member_lives)
{
	struct gw w;
	bool done;
	struct sync_group_response s;
	struct heartbeat_request h;
	struct heartbeat_response ha;
	struct delete_groups_response xa;

	up(&w, "1000");
	topic(&w, PART_REPLICATED);
	struct join_group_response a = join(&w, STR(""), &done);

	cr_assert(done);
	cr_expect_eq(a.error_code, KAFKA_MEMBER_ID_REQUIRED, "(64)");
	cr_expect_eq(a.member_id.len, 2 + 1 + 36, "client id, dash, uuid");
	struct str me = a.member_id;

	join(&w, me, &done);
	cr_expect_not(done, "(66)");
	sleep_ms(&w, 1200);
	cr_assert(answer(&w, KAFKA_JOIN_GROUP, 9, &a));
	cr_expect_eq(a.error_code, 0);
	cr_expect_eq(a.members_n, 1);
	cr_expect(str_eq(a.leader, me));
	struct sync_group_request_sync_group_request_assignment as = { me, { (const uint8_t *)"part", 4 } };
	struct sync_group_request m;

	wire_init(&wire_sync_group_request, &m);
	m.group_id = STR("grp");
	m.generation_id = 1;
	m.member_id = me;
	m.protocol_type = STR("consumer");
	m.protocol_name = STR("range");
	m.assignments = &as;
	m.assignments_n = 1;
	ask(&w, KAFKA_SYNC_GROUP, 5, &m);
	cr_assert(answer(&w, KAFKA_SYNC_GROUP, 5, &s));
	cr_expect_eq(s.error_code, 0);
	cr_expect_eq(s.assignment.len, 4);
	commit(&w, 5, 1, me);
	cr_expect_eq(committed(&w), 0);
	commit(&w, 6, 2, me);
	cr_expect_eq(committed(&w), KAFKA_ILLEGAL_GENERATION);
	/* The process dies and is back: the member goes on. */
	die(&w);
	start(&w);
	sleep_ms(&w, 200);
	wire_init(&wire_heartbeat_request, &h);
	h.group_id = STR("grp");
	h.generation_id = 1;
	h.member_id = me;
	ask(&w, KAFKA_HEARTBEAT, 4, &h);
	cr_assert(answer(&w, KAFKA_HEARTBEAT, 4, &ha));
	cr_expect_eq(ha.error_code, 0);
	tools_look(&w);
	/* Its session ends. */
	sleep_ms(&w, 32000);
	cr_expect_eq(delete(&w, &xa), 0);
	cr_expect_eq(fetch(&w, 8), -1);
	die(&w);
	start(&w);
	sleep_ms(&w, 200);
	cr_expect_eq(fetch(&w, 8), -1);
	down(&w);
}

/* Garbage from a worker's stream ends that request only. */
Test(groups_proc, garbage)
{
	struct gw w;
	int32_t node;

	up(&w, "0");
	topic(&w, PART_REPLICATED);
	for (int n = 0; n < 60; n++) {
		uint8_t b[64];

		be32_put(b, (uint32_t)n);
		for (int i = 4; i < n + 4; i++)
			b[i] = (uint8_t)(i * 7 + n);
		buf_put(&w.peer->in, b, (size_t)n + 4);
		step(&w);
	}
	w.peer->out.len = 0;
	cr_expect_eq(find(&w, &node), 0);
	down(&w);
}

/* Many requests in one turn of the loop may take longer than a process may be silent. */
Test(groups_proc, who_is_busy_is_alive)
{
	struct gw w;
	int32_t node;

	up(&w, "0");
	topic(&w, PART_REPLICATED);
	w.e.now_us += 50000;			/* no timer is due */
	cr_assert_eq(find(&w, &node), 0);
	cr_expect_eq(bell_last_beat(w.g.bells, PROC_GROUPS), w.e.now_us / 1000);
	down(&w);
}

/* A newer coordinator may know the id, and INVALID_PRODUCER_ID_MAPPING would end the client. */
Test(groups_proc, an_unknown_transactional_id_is_fatal_only_under_a_lease)
{
	struct end_txn_request request = { .transactional_id = STR("billing"), .producer_id = 7, .committed = true };
	struct end_txn_response response;
	struct gw w;

	up(&w, "0");
	we_topic(&w.e, "__transaction_state", 1, PART_REPLICATED);
	topic(&w, PART_REPLICATED);
	sleep_ms(&w, 500);
	for (int has_lease = 0; has_lease < 2; has_lease++) {
		*bell_word(w.g.bells, BELL_LEASE_MS) = has_lease ? UINT64_MAX : 0;
		ask(&w, KAFKA_END_TXN, 3, &request);
		cr_assert(answer(&w, KAFKA_END_TXN, 3, &response));
		cr_assert_eq(response.error_code,
			     has_lease ? KAFKA_INVALID_PRODUCER_ID_MAPPING : KAFKA_COORDINATOR_NOT_AVAILABLE);
	}
	down(&w);
}
