/*
 * test_agent.c - the agent over ports in memory and a quorum that does what the test says: what it registers,
 * publishes and answers when something is in the way.
 */
#include "tests/unit/worker_env.h"

#include "broker/agent/agent.h"
#include "meta/block.h"
#include "meta/level.h"
#include "wire/kafka_error.h"
#include "wire/mp.h"

#define ME 77				/* our session */

/* ---- the quorum ---- */

struct qclient {
	const struct q_events *ev;
	void *user;
	enum q_state state;
	q_multi_done *done[64];		/* batches that wait for an answer */
	void *ctx[64];
	int n;
	q_list_done *read, *read_eras;	/* the same of the reads */
	void *read_ctx;
	int64_t zxid;
	struct clock *clock;
	uint64_t silent_since_us;	/* 0: the quorum is heard all the time */
};

static struct qclient q;

int q_open(struct net *net, struct loop *loop, struct clock *clock, const struct q_options *opt,
	   const struct q_events *ev, void *user, struct qclient **ret)
{
	(void)net, (void)loop, (void)opt;
	q = (struct qclient){ .ev = ev, .user = user, .clock = clock };
	*ret = &q;
	return OK;
}

void q_close(struct qclient *c) { (void)c; }
void q_detach(struct qclient *c) { (void)c; }
enum q_state q_state(struct qclient *c) { return c->state; }
int q_why(struct qclient *c) { (void)c; return OK; }
int64_t q_session(struct qclient *c, uint8_t pw[16]) { (void)c; memset(pw, 0, 16); return ME; }
const char *q_cluster_id(struct qclient *c) { (void)c; return "AAAAAAAAAAAAAAAAAAAAAQ"; }

uint64_t q_last_heard_us(const struct qclient *c)
{
	return c->silent_since_us ? c->silent_since_us : c->clock->mono_us(c->clock);
}

void q_subscribe(struct qclient *c, const struct str *prefixes, uint32_t n, int64_t from)
{
	(void)c, (void)prefixes, (void)n, (void)from;
}

void q_multi(struct qclient *c, const struct q_op *v, uint32_t n, q_multi_done *done, void *ctx)
{
	(void)v, (void)n;
	cr_assert_lt(c->n, 64);
	c->done[c->n] = done;
	c->ctx[c->n++] = ctx;
}

void q_get(struct qclient *c, struct str path, bool children, q_list_done *done, void *ctx)
{
	(void)children;
	*(str_is(path, META_ERAS_PATH) ? &c->read_eras : &c->read) = done;
	c->read_ctx = ctx;
}

static void state(enum q_state s)
{
	q.state = s;
	q.ev->on_state(q.user, s);
}

static void answer_reads(void)
{
	if (q.read) {
		q.read_eras(q.read_ctx, E_NOENT, 0, NULL, 0);
		q.read(q.read_ctx, E_NOENT, 0, NULL, 0);
	}
	q.read = NULL;
}

/* All batches until now are taken; what comes next through the feed is what they changed. */
static void take_batches(void)
{
	int n = q.n;

	q.n = 0;
	for (int i = 0; i < n; i++)
		q.done[i](q.ctx[i], OK, q.zxid + 1, NULL, 0);
	answer_reads();
}

/* The feed shows a node; what b holds is given back. */
static void show(const char *path, struct buf *b, int64_t owner)
{
	struct q_change c = {
		.node = { .path = str_of(path), .value = { b->p, (int32_t)b->len }, .czxid = 1, .owner = owner },
	};

	q.ev->on_changes(q.user, ++q.zxid, &c, 1);
	buf_release(b);
}

static void show_broker(int64_t owner)
{
	struct buf b;

	buf_init(&b, 4096);
	mp_put_array(&b, 4);
	mp_put_int(&b, META_FORMAT);
	mp_put_bin(&b, "0123456789abcdef", 16);
	mp_put_str(&b, STR("rack"));
	mp_put_array(&b, 4);
	mp_put_str(&b, STR("PLAINTEXT"));
	mp_put_str(&b, STR("host"));
	mp_put_int(&b, 9092);
	mp_put_str(&b, STR("PLAINTEXT"));
	show("/brokers/ids/1", &b, owner);
	buf_init(&b, 1);
	show("/brokers/1/workers/0", &b, owner);
}

/* Of a cluster that has its feature level. */
static void begin_snapshot(int64_t zxid)
{
	static const uint8_t level[] = { 0x92, 2, META_LEVEL_NEWEST };
	struct q_change c = { .node = { .path = STR(META_LEVEL_PATH), .value = { level, sizeof level } } };

	q.ev->on_snapshot_begin(q.user, zxid);
	q.ev->on_changes(q.user, zxid, &c, 1);
}

/* A topic with one partition, led by this broker. */
static void show_topic(const char *name, uint8_t id)
{
	struct meta_ids me = { .n = 1, .v = { 1 } };
	struct meta_part p = { .leader = 1, .leader_epoch = 1, .replicas = me, .isr = me };
	struct uuid u = { .b = { id, 9 } };
	char path[64];
	struct buf b;

	buf_init(&b, 4096);
	meta_put_topic(&b, &u, 1);
	snprintf(path, sizeof path, "/topics/%s", name);
	show(path, &b, 0);
	buf_init(&b, 4096);
	meta_put_part(&b, &p);
	snprintf(path, sizeof path, "/topics/%s/0", name);
	show(path, &b, 0);
}

/* ---- the agent's process ---- */

static struct we e;
static struct role_env a;
static struct {
	struct block_head head;
	struct block_topic topic;	/* the first */
	int err, times;			/* of publishing */
} image;
static int errors, warnings;		/* logged */
static struct net_conn *worker;		/* asks for clients */

/* The quorum's only node has this host's clock. */
struct q_clocks q_clocks(const struct qclient *c)
{
	const struct clock_vote vote = { .offset_ms = clock_offset_ms(clock_read(a.clock)), .agreeing = 1, .heard = 1,
					 .voters = 1 };

	return (struct q_clocks){ .heard_us = c->state == Q_READY, .vote = vote };
}

static int publish(struct role_env *env, const void *block, size_t bytes)
{
	(void)env, (void)bytes;
	image.times++;
	if (image.err != OK)
		return image.err;
	memcpy(&image.head, block, sizeof image.head);
	if (image.head.topics_n > 0)
		memcpy(&image.topic, (const char *)block + image.head.topics, sizeof image.topic);
	return OK;
}

static int table_open(struct role_env *env, const struct part_id *id, bool make)
{
	static const struct part_id is = { .boot_id = "b", .node_id = 1, .generation = 1 };

	(void)id;
	return make ? part_table_attach(e.mem, &is, PROC_AGENT, &e.disk->port, &e.lock.port, "/d", NULL, NULL,
					&env->table) : E_AGAIN;
}

static void logged(struct role_env *env, int level, const char *msg, const char *detail, const char *hint)
{
	(void)env, (void)msg, (void)detail, (void)hint;
	errors += level == LOG_ERROR;
	warnings += level == LOG_WARN;
}

static void pass(uint64_t ms)
{
	for (uint64_t i = 0; i < ms; i += 10) {
		e.now_us += 10000;
		env_turn(&e);
	}
}

/* It serves: registered in the quorum and in a published image. */
static void up(void)
{
	we_up(&e);
	a = e.env;
	a.role = NULL;
	a.proc = PROC_AGENT;
	a.bells = bell_attach(e.bell_mem, bell_bytes(16), PROC_AGENT, &e.bell);
	a.image_publish = publish;
	a.table_open = table_open;
	a.log = logged;
	(void)a.disk->calls->mkdir(a.disk, "/r");
	cr_assert_eq(agent_start(&a), OK);
	state(Q_READY);
	begin_snapshot(1);
	q.ev->on_snapshot_end(q.user, 1);
}

static void up_and_registered(void)
{
	up();
	pass(10);
	answer_reads();
	take_batches();
	show_broker(ME);
	pass(300);
	take_batches();
	cr_assert_eq(image.head.brokers_n, 1u);
	agent_peer(&a, 7);
	worker = e.last_adopted;
}

static void alter(const char *topic)
{
	struct incremental_alter_configs_request_alterable_config c = { STR("retention.ms"), 0, STR("7") };
	struct incremental_alter_configs_request_alter_configs_resource r = {
		.resource_type = 2, .resource_name = str_of(topic), .configs = &c, .configs_n = 1,
	};
	struct incremental_alter_configs_request m = { .resources = &r, .resources_n = 1 };

	env_forward(worker, 1, KAFKA_INCREMENTAL_ALTER_CONFIGS, 1, &m);
	env_turn(&e);
	cr_assert_eq(q.n, 1);
}

static void create(const char *topic)
{
	struct create_topics_request_creatable_topic t;
	struct create_topics_request m;

	wire_init(&wire_create_topics_request, &m);
	wire_init(&wire_create_topics_request_creatable_topic, &t);
	t.name = str_of(topic);
	t.num_partitions = t.replication_factor = 1;
	m.topics = &t;
	m.topics_n = 1;
	env_forward(worker, 2, KAFKA_CREATE_TOPICS, 7, &m);
	env_turn(&e);
	cr_assert_eq(q.n, 1);
}

static bool answered(void)
{
	bool yes = worker->out.len > 0;

	cr_assert(!yes || worker->out.p[12] == FORWARD_ANSWER);
	worker->out.len = 0;
	return yes;
}

/* What the storage process does. */
static void open_replica(const char *topic)
{
	struct part_key key;

	for (uint32_t i = 0; i < part_slots_end(a.table); i++) {
		part_slot_key(a.table, i, &key);
		if (strcmp(key.topic, topic) == 0)
			cr_assert_eq(part_slot_recover(a.table, i, false, 1000), OK);
	}
	agent_wake(&a);
}

static uint32_t opening(void)
{
	uint32_t n = 0;

	for (uint32_t i = 0; i < part_slots_end(a.table); i++)
		n += part_slot_state(a.table, i) == PART_OPENING;
	return n;
}

Test(agent, settings_of_topics_follow_a_reload)
{
	char err[CONF_ERR_BYTES];

	up_and_registered();
	show_topic("x", 1);
	pass(1000);
	cr_assert_eq(image.topic.conf.max_message_bytes, 1048588);
	cr_assert_eq(conf_set(a.conf, STR("message.max.bytes"), STR("777777"), err), OK);
	agent_reload(&a);
	pass(10);
	cr_assert_eq(image.topic.conf.max_message_bytes, 777777);
}

Test(agent, the_lease_counts_from_the_last_frame_of_the_quorum)
{
	up_and_registered();
	pass(1000);
	q.silent_since_us = e.now_us;
	pass(2000);
	cr_assert_eq(atomic_load(bell_word(a.bells, BELL_LEASE_MS)),
		     q.silent_since_us / 1000 + (uint64_t)conf_int(a.conf, "broker.session.timeout.ms"));
}

Test(agent, a_lease_that_has_ended_comes_back_only_with_the_present_metadata)
{
	up_and_registered();
	state(Q_CONNECTING);
	pass(2 * (uint64_t)conf_int(a.conf, "broker.session.timeout.ms"));
	state(Q_READY);
	pass(1000);
	cr_assert_lt(atomic_load(bell_word(a.bells, BELL_LEASE_MS)), e.now_us / 1000);
	take_batches();
	pass(20);
	cr_assert_gt(atomic_load(bell_word(a.bells, BELL_LEASE_MS)), e.now_us / 1000);
}

/* While the quorum is away no session ends, so ours of before is no rival that outlived its time. */
Test(agent, an_old_registration_has_its_time_after_an_outage)
{
	up();
	show_broker(5);
	pass(10);
	answer_reads();
	pass(1000);
	state(Q_CONNECTING);
	pass(60000);
	state(Q_READY);
	pass(10);
	answer_reads();
	pass(1000);
	cr_assert(!e.stopped);
	pass(20000);
	cr_assert(e.stopped, "another broker has this node.id");
}

/* Elections in the quorum extend the old session without the agent noticing. */
Test(agent, a_broker_with_a_new_volume_waits_for_the_session_at_its_own_address)
{
	char err[CONF_ERR_BYTES];

	up();
	cr_assert_eq(conf_set(a.conf, STR("host.name"), STR("host"), err), OK);
	show_broker(5);
	pass(10);
	answer_reads();
	pass(60000);
	cr_assert(!e.stopped);
}

Test(agent, an_old_machine_beside_its_replacement_gives_its_processes_no_metadata)
{
	const struct meta_storage replacement = { .directory = { { 7 } }, .table = { { 8 } }, .generation = 1 };
	struct q_change gone = { .deleted = true, .node.path = STR("/brokers/ids/1") };
	struct buf b;

	up();
	buf_init(&b, 4096);
	meta_put_broker_state(&b, &(struct meta_broker){ .id = 1 }, 1, &replacement);
	show("/brokers/1/state", &b, 0);
	show_broker(5);
	pass(1000);
	take_batches();
	pass(1000);
	cr_assert_eq(image.times, 0);

	/* A broker on a new volume is in the same position, until the session of its predecessor ends. */
	q.ev->on_changes(q.user, ++q.zxid, &gone, 1);
	pass(1000);
	take_batches();
	pass(1000);
	cr_assert_gt(image.times, 0);
}

static void pass_with_a_living_worker(uint64_t ms)
{
	bell_beat(e.env.bells, e.now_us / 1000);
	pass(ms);
}

/* A delete that was sent on a broken connection can be applied after the node was created again. */
Test(agent, a_worker_node_that_disappears_is_created_again)
{
	struct q_change gone = { .deleted = true, .node.path = STR("/brokers/1/workers/0") };

	up_and_registered();
	pass_with_a_living_worker(300);
	take_batches();
	pass_with_a_living_worker(300);
	cr_assert_eq(q.n, 0);
	q.ev->on_changes(q.user, ++q.zxid, &gone, 1);
	pass_with_a_living_worker(300);
	cr_assert_eq(q.n, 1);
}

Test(agent, a_quorum_that_does_not_register_the_broker_is_told_once)
{
	up();
	pass(2000);
	cr_assert_eq(warnings, 0);
	pass(30000);
	cr_assert_eq(warnings, 1);
	take_batches();
	show_broker(ME);
	pass(30000);
	cr_assert_eq(warnings, 1);
}

Test(agent, partitions_without_room_are_told_once)
{
	char name[8];

	up_and_registered();
	for (uint8_t i = 0; i < 20; i++) {	/* the table has 16 */
		snprintf(name, sizeof name, "t%u", i);
		show_topic(name, (uint8_t)(i + 1));
	}
	pass(5000);
	cr_assert_eq(errors, 1);
}

Test(agent, nothing_is_answered_that_could_not_be_published)
{
	up_and_registered();
	show_topic("x", 1);
	pass(1000);
	image.err = E_NOSPC;
	image.times = 0;
	alter("x");
	take_batches();
	show_topic("x", 1);
	pass(5000);
	cr_assert(!answered());
	cr_assert_eq(errors, 1);
	cr_assert_lt(image.times, 20);
	image.err = OK;
	pass(1000);
	cr_assert(answered());

	image.err = E_NOSPC;
	alter("x");
	take_batches();
	show_topic("x", 1);
	pass(11000);
	cr_assert_gt(worker->out.len, 25u);
	cr_assert_eq(be16_get(worker->out.p + 23), KAFKA_REQUEST_TIMED_OUT);
}

Test(agent, a_replica_that_does_not_open_delays_no_other_change)
{
	up_and_registered();
	show_topic("broken", 1);
	show_topic("x", 2);
	pass(1000);
	alter("x");
	take_batches();
	show_topic("x", 2);
	pass(10);
	cr_assert(answered());
	create("y");
	take_batches();
	show_topic("y", 3);
	pass(50);
	cr_assert(!answered(), "clients would find no leader");
	open_replica("y");
	pass(10);
	cr_assert(answered());
}

/* It names topics that are there as well, as programs do that make what is missing. */
Test(agent, a_create_waits_for_what_it_made)
{
	struct create_topics_request_creatable_topic t[2];
	struct create_topics_request m;

	up_and_registered();
	show_topic("broken", 1);
	pass(1000);
	wire_init(&wire_create_topics_request, &m);
	for (int i = 0; i < 2; i++) {
		wire_init(&wire_create_topics_request_creatable_topic, &t[i]);
		t[i].name = i ? STR("y") : STR("broken");
		t[i].num_partitions = t[i].replication_factor = 1;
	}
	m.topics = t;
	m.topics_n = 2;
	env_forward(worker, 2, KAFKA_CREATE_TOPICS, 7, &m);
	env_turn(&e);
	take_batches();
	show_topic("y", 3);
	pass(50);
	cr_assert(!answered());
	open_replica("y");
	pass(10);
	cr_assert(answered());
}

static void want_id(void)
{
	struct init_producer_id_request m;

	wire_init(&wire_init_producer_id_request, &m);
	m.transactional_id = STR_NULL;
	env_forward(worker, 3, KAFKA_INIT_PRODUCER_ID, 4, &m);
	env_turn(&e);
}

/* What needs nothing of the quorum does not wait behind what does: producers start while it is away. */
Test(agent, ids_and_settings_are_given_while_the_quorum_is_away)
{
	struct describe_configs_request_describe_configs_resource r = {
		.resource_type = 4, .resource_name = STR("1"), .configuration_keys_n = -1,
	};
	struct describe_configs_request d = { .resources = &r, .resources_n = 1 };
	struct buf b;

	up_and_registered();
	want_id();
	cr_assert_eq(q.n, 1);
	take_batches();
	buf_init(&b, 64);
	meta_put_producers(&b, CONTROL_PRODUCER_BLOCK);
	show("/producer-ids", &b, 0);
	pass(10);
	cr_assert(answered());
	create("x");
	state(Q_CONNECTING);
	want_id();
	cr_assert(answered());
	env_forward(worker, 4, KAFKA_DESCRIBE_CONFIGS, 4, &d);
	env_turn(&e);
	cr_assert(answered());
}

/* More replicas than the table has room for: they have their turn when others go. */
Test(agent, replicas_without_a_slot)
{
	char name[16];

	up_and_registered();
	for (int i = 0; i < 20; i++) {
		snprintf(name, sizeof name, "t%d", i);
		show_topic(name, (uint8_t)(i + 1));
	}
	pass(1000);
	uint32_t had = opening();
	for (uint32_t i = 0; i < part_slots_end(a.table); i++)
		if (part_slot_state(a.table, i) == PART_DELETING)
			while (part_slot_reap(a.table, i) == E_AGAIN)
				continue;
	pass(1000);
	cr_assert_gt(opening(), had);
}

/* The agent acts only once it has read that the quorum did not go back. */
static void reconnect(void)
{
	state(Q_READY);
	pass(300);
	take_batches();
}

/* The connection breaks in the middle of a snapshot, and the next node of the quorum still has the changes since the
 * state that we had. */
Test(agent, half_a_snapshot_is_forgotten)
{
	up_and_registered();
	begin_snapshot(++q.zxid);
	show_topic("x", 1);
	state(Q_CONNECTING);
	pass(10);
	reconnect();
	show_topic("x", 1);
	show_topic("y", 2);
	pass(1000);
	cr_assert_eq(image.head.all_topics_n, 2u);
	cr_assert_eq(image.head.brokers_n, 1u);
}

/* The next node of the quorum was just started and lags behind: what the cluster had by then does not vanish. */
Test(agent, an_older_snapshot_is_not_shown)
{
	up_and_registered();
	show_topic("x", 1);
	show_topic("y", 2);
	pass(1000);
	cr_assert_eq(image.head.all_topics_n, 2u);
	int64_t newest = q.zxid;

	state(Q_CONNECTING);
	state(Q_READY);
	q.zxid = 1;
	begin_snapshot(1);
	show_broker(ME);
	q.ev->on_snapshot_end(q.user, q.zxid);
	pass(1000);
	cr_assert_eq(image.head.all_topics_n, 2u);
	state(Q_CONNECTING);		/* and once more: it goes on behind that snapshot */
	state(Q_READY);
	show_topic("x", 1);
	pass(1000);
	cr_assert_lt(q.zxid, newest);
	cr_assert_eq(image.head.all_topics_n, 2u);
	show_topic("z", 3);
	cr_assert_geq(q.zxid, newest);
	reconnect();
	pass(1000);
	cr_assert_eq(image.head.all_topics_n, 2u);
	cr_assert_eq(image.head.zxid, q.zxid);
	show_topic("y", 2);
	pass(1000);
	cr_assert_eq(image.head.all_topics_n, 3u);

	/* It lacks no more than what the whole quorum does. */
	state(Q_CONNECTING);
	state(Q_READY);
	begin_snapshot(1);
	q.ev->on_snapshot_end(q.user, 1);
	pass(20000);
	cr_assert_eq(image.head.all_topics_n, 3u);
	take_batches();
	pass(10);
	cr_assert_eq(image.head.all_topics_n, 0u);
}

/* The same when the agent was killed, and the one that takes its session over meets such a node. */
Test(agent, an_older_snapshot_is_not_shown_by_the_next_agent)
{
	up_and_registered();
	show_topic("x", 1);
	pass(1000);
	cr_assert_eq(image.head.all_topics_n, 1u);
	memset(e.timers, 0, sizeof e.timers);
	cr_assert_eq(agent_start(&a), OK);
	state(Q_READY);
	begin_snapshot(1);
	q.ev->on_snapshot_end(q.user, 1);
	pass(1000);
	cr_assert_eq(image.head.all_topics_n, 1u);
}

/* Nor while there is no quorum to bring it up to date. */
Test(agent, an_older_snapshot_is_not_shown_while_the_quorum_is_away)
{
	up_and_registered();
	show_topic("x", 1);
	pass(1000);
	state(Q_CONNECTING);
	state(Q_READY);
	begin_snapshot(1);
	q.ev->on_snapshot_end(q.user, 1);
	pass(10);
	state(Q_CONNECTING);
	pass(60000);
	cr_assert_eq(image.head.all_topics_n, 1u);
}

/* The fake image has no mirrors. */
bool image_next_mirror(const struct image *im, size_t *cursor, struct image_mirror *ret)
{
	(void)im, (void)cursor, (void)ret;
	return false;
}
