/*
 * test_agent_parts.c - what the agent does with the replicas of this broker, whatever the quorum shows it: trees that
 * are old, topics that went or were made again. The quorum is played: the functions of client/quorum.h are here.
 */
#include <criterion/criterion.h>
#include <stdatomic.h>

#include "base/conf.h"
#include "broker/agent/agent.h"
#include "log/log.h"
#include "part/role.h"
#include "tests/unit/memdisk.h"
#include "tests/unit/testbatch.h"
#include "meta/level.h"

#define TIMERS 8
#define CALLS 64
#define MANY_PENDING 256		/* as in agent_parts.c */
#define PARTS 300

struct qclient {
	const struct q_events *ev;
	void *user;
	struct { q_multi_done *done; void *ctx; } call[CALLS];
	int calls;
	q_list_done *read, *read_eras;
	void *read_ctx;
};

struct aw {
	struct loop loop;
	struct clock clock;
	struct net net;
	struct bell_port bell;
	struct memdisk *disk;
	struct testlock lock;
	struct part_limits lim;
	void *mem, *bell_mem;
	struct bells *worker;
	struct role_env env;
	struct loop_timer *timers[TIMERS];
	uint64_t now_us;
	int (*hook)(void *ctx);
	void *hook_ctx;
	struct qclient q;
	struct q_node topics;		/* /topics, as the whole quorum has it */
	int64_t era_zxid;		/* where its only era begins; 0: it has none */
};

static struct aw *the;			/* ports have no room for more */
static const struct uuid old_id = { { 1 } }, new_id = { { 2 } };

/* ---- the quorum ---- */

int q_open(struct net *net, struct loop *loop, struct clock *clock, const struct q_options *opt,
	   const struct q_events *ev, void *user, struct qclient **ret)
{
	(void)net, (void)loop, (void)clock, (void)opt;
	the->q = (struct qclient){ .ev = ev, .user = user };
	*ret = &the->q;
	return OK;
}

void q_close(struct qclient *q) { (void)q; }
void q_detach(struct qclient *q) { (void)q; }
enum q_state q_state(struct qclient *q) { (void)q; return Q_READY; }
uint64_t q_last_heard_us(const struct qclient *q) { (void)q; return the->now_us; }
struct q_clocks q_clocks(const struct qclient *q) { (void)q; return (struct q_clocks){ .heard_us = 1 }; }
int q_why(struct qclient *q) { (void)q; return OK; }
int64_t q_session(struct qclient *q, uint8_t password[16]) { (void)q; memset(password, 0, 16); return 7; }
const char *q_cluster_id(struct qclient *q) { (void)q; return "CQAAAAAAAAAAAAAAAAAAAA"; }

void q_get(struct qclient *q, struct str path, bool children, q_list_done *done, void *ctx)
{
	(void)children;
	cr_assert((str_is(path, "/topics") || str_is(path, META_ERAS_PATH)) && !q->read);
	*(str_is(path, "/topics") ? &q->read : &q->read_eras) = done;
	q->read_ctx = ctx;
}

void q_subscribe(struct qclient *q, const struct str *v, uint32_t n, int64_t from)
{
	(void)q, (void)v, (void)n, (void)from;
}

void q_multi(struct qclient *q, const struct q_op *v, uint32_t n, q_multi_done *done, void *ctx)
{
	(void)v, (void)n;
	cr_assert_lt(q->calls, CALLS);
	q->call[q->calls].done = done;
	q->call[q->calls++].ctx = ctx;
}

static void answer_eras(struct aw *w, const struct qclient *q, int64_t zxid)
{
	struct buf b;

	buf_init(&b, 4096);
	meta_put_next_era(&b, &(struct meta_eras){ 0 }, 77, 0, false);
	struct q_node node = { .value = { b.p, (int32_t)b.len }, .mzxid = w->era_zxid };

	q->read_eras(q->read_ctx, OK, zxid, &node, w->era_zxid > 0);
	buf_release(&b);
}

/* What was asked for is written and read, and the feed is behind it when it has shown zxid. */
static void answered(struct aw *w, int64_t zxid)
{
	struct qclient q = w->q;

	w->q.calls = 0;
	w->q.read = NULL;
	for (int i = 0; i < q.calls; i++)
		q.call[i].done(q.call[i].ctx, OK, zxid, NULL, 0);
	if (!q.read)
		return;
	answer_eras(w, &q, zxid);
	q.read(q.read_ctx, OK, zxid, &w->topics, 1);
}

static void change(struct aw *w, int64_t zxid, const char *path, const struct buf *value)
{
	struct q_change c = { .deleted = !value, .node = { .path = str_of(path) } };

	if (value)
		c.node.value = (struct bytes){ value->p, (int32_t)value->len };
	w->q.ev->on_changes(w->q.user, zxid, &c, 1);
}

static void topic_node(struct aw *w, int64_t zxid, const struct uuid *id)
{
	struct buf b;

	buf_init(&b, 4096);
	meta_put_topic(&b, id, 1);
	change(w, zxid, "/topics/t", &b);
	buf_release(&b);
}

static void part_node(struct aw *w, int64_t zxid)
{
	struct meta_part p = { .leader = 1, .leader_epoch = 3, .replicas = { { 1 }, 1 }, .isr = { { 1 }, 1 } };
	struct buf b;

	buf_init(&b, 4096);
	meta_put_part(&b, &p);
	change(w, zxid, "/topics/t/0", &b);
	buf_release(&b);
}

/* Changed with each create and delete. */
static void topics_node(struct aw *w, int64_t zxid, int32_t version)
{
	struct q_change c = { .node = { .path = STR("/topics"), .version = version, .mzxid = zxid } };

	w->topics = c.node;
	w->q.ev->on_changes(w->q.user, zxid, &c, 1);
}

static void topic_made(struct aw *w, int64_t zxid, const struct uuid *id)
{
	topics_node(w, zxid, w->topics.version + 1);
	topic_node(w, zxid, id);
	part_node(w, zxid);
}

static void topic_gone(struct aw *w, int64_t zxid)
{
	topics_node(w, zxid, w->topics.version + 1);
	change(w, zxid, "/topics/t/0", NULL);
	change(w, zxid, "/topics/t", NULL);
}

/* Of a cluster that has its feature level. */
static void begin_snapshot(struct aw *w, int64_t zxid)
{
	uint8_t level[] = { 0x92, 2, META_LEVEL_NEWEST };

	w->q.ev->on_snapshot_begin(w->q.user, zxid);
	change(w, zxid, META_LEVEL_PATH, &(struct buf){ .p = level, .len = sizeof level });
}

/* The whole tree: empty, or with the topic that was made next. */
static void snapshot(struct aw *w, int64_t zxid, const struct uuid *id)
{
	begin_snapshot(w, zxid);
	topics_node(w, 1, 0);
	if (id)
		topic_made(w, zxid, id);
	w->q.ev->on_snapshot_end(w->q.user, zxid);
}

/* ---- ports ---- */

static void timer_set(struct loop *l, struct loop_timer *t, uint64_t us)
{
	int at = 0;

	(void)l, (void)us;
	while (the->timers[at] && the->timers[at] != t)
		at++;
	cr_assert_lt(at, TIMERS);
	the->timers[at] = t;
}

static void timer_stop(struct loop *l, struct loop_timer *t) { (void)l, (void)t; }

static void turn_hook(struct loop *l, int (*hook)(void *ctx), void *ctx)
{
	(void)l;
	the->hook = hook;
	the->hook_ctx = ctx;
}

static void stop(struct loop *l, int status) { (void)l; cr_assert_fail("it ends: %d", status); }
static uint64_t mono(struct clock *c) { (void)c; return the->now_us; }
static int64_t wall(struct clock *c) { (void)c; return 1700000000000; }
static void ring(struct bell_port *b, unsigned proc) { (void)b, (void)proc; }
static int table_open(struct role_env *e, const struct part_id *i, bool m) { (void)e, (void)i, (void)m; return OK; }
static int publish(struct role_env *e, const void *p, size_t n) { (void)e, (void)p, (void)n; return OK; }
static int map(struct role_env *e, struct image **ret) { (void)e, (void)ret; return E_NOENT; }
static void ready(struct role_env *e) { (void)e; }
static int resets;

static void reset(struct role_env *e, const char *why)
{
	(void)why;
	resets++;
	(void)e->disk->calls->unlink(e->disk, "/r/agent.zxid");
}

static void say(struct role_env *e, int level, const char *msg, const char *detail, const char *hint)
{
	(void)e, (void)level, (void)msg, (void)detail, (void)hint;
}

/* One turn with all timers due, 200 ms later. */
static void turn(struct aw *w)
{
	struct loop_timer *due[TIMERS];

	w->now_us += 200000;
	bell_beat(w->worker, w->now_us / 1000);
	memcpy(due, w->timers, sizeof due);
	memset(w->timers, 0, sizeof w->timers);
	for (int i = 0; i < TIMERS; i++)
		if (due[i])
			due[i]->fire(due[i]);
	(void)w->hook(w->hook_ctx);
}

static void up(struct aw *w)
{
	static const struct loop_calls calls = { timer_set, timer_stop, turn_hook, stop };
	static const struct part_id id = { .boot_id = "b", .node_id = 1, .generation = 1 };
	struct log_dir_meta meta = { .cluster_id = { { 9 } }, .node_id = 1 };

	*w = (struct aw){ .lim = { .parts = PARTS, .producers = 64 }, .now_us = 1000000 };
	the = w;
	w->loop.calls = &calls;
	w->clock = (struct clock){ mono, wall };
	w->bell.ring = ring;
	w->disk = memdisk_new("/d");
	(void)w->disk->port.calls->mkdir(&w->disk->port, "/r");
	cr_assert_eq(log_dir_meta_write(&w->disk->port, "/d", &meta), OK);
	testlock_init(&w->lock);
	w->mem = mem_alloc(part_table_bytes(&w->lim));
	w->bell_mem = mem_alloc(bell_bytes(PARTS));
	bell_format(w->bell_mem, bell_bytes(PARTS), PARTS);
	w->worker = bell_attach(w->bell_mem, bell_bytes(PARTS), 0, &w->bell);
	w->env = (struct role_env){ .conf = conf_open(), .loop = &w->loop, .net = &w->net, .disk = &w->disk->port,
		.clock = &w->clock, .bells = bell_attach(w->bell_mem, bell_bytes(PARTS), PROC_AGENT, &w->bell),
		.workers = 1, .node_id = 1, .log_dir = "/d", .run_dir = "/r", .proc = PROC_AGENT,
		.table_open = table_open, .image_publish = publish, .log = say, .ready = ready,
		.reset = reset, .image_map = map };
	cr_assert_eq(part_table_format(w->mem, &w->lim, &id, &w->lock.port, NULL, NULL), OK);
	cr_assert_eq(part_table_attach(w->mem, &id, PROC_AGENT, &w->disk->port, &w->lock.port, "/d", NULL, NULL,
				       &w->env.table), OK);
}

/* An agent, the first one or after the death of another: with the same table and session. */
static void start(struct aw *w)
{
	memset(w->timers, 0, sizeof w->timers);
	cr_assert_eq(agent_start(&w->env), OK);
	w->q.ev->on_state(w->q.user, Q_READY);
}

/* It writes to the quorum, and hears of it. */
static void settle(struct aw *w, int64_t zxid)
{
	for (int i = 0; i < 3; i++) {
		turn(w);
		answered(w, zxid);
	}
	change(w, zxid, "/brokers/1/workers/0", &(struct buf){ .p = (uint8_t *)"\x91\x01", .len = 2 });
	turn(w);
}

static enum part_state replica(struct aw *w, const struct uuid *id)
{
	for (uint32_t i = 0; i < part_slots_end(w->env.table); i++) {
		struct part_key key;

		part_slot_key(w->env.table, i, &key);
		if (uuid_eq(&key.topic_id, id))
			return part_slot_state(w->env.table, i);
	}
	return PART_FREE;
}

static int serve(struct aw *w, const struct uuid *id)		/* what the storage process does */
{
	return part_slot_recover(w->env.table, part_slot_find(w->env.table, id, 0), false, 1000);
}

static void serving(struct aw *w)
{
	up(w);
	start(w);
	snapshot(w, 10, &old_id);
	turn(w);
	answered(w, 10);
	turn(w);
	cr_assert_eq(serve(w, &old_id), OK);
	settle(w, 11);
	cr_assert_eq(replica(w, &old_id), PART_ONLINE);
}

static void large_topic_part(struct aw *w, int64_t zxid, int partition, int32_t leader_epoch)
{
	struct meta_part p = { .leader = 1, .leader_epoch = leader_epoch, .replicas = { { 1 }, 1 },
			       .isr = { { 1 }, 1 } };
	char path[32];
	struct buf b;

	snprintf(path, sizeof path, "/topics/t/%d", partition);
	buf_init(&b, 4096);
	meta_put_part(&b, &p);
	change(w, zxid, path, &b);
	buf_release(&b);
}

/* The replicas of a large topic have been opening for so long that the agent leaves them to its tick. */
static void opening_many(struct aw *w)
{
	struct buf b;

	up(w);
	start(w);
	begin_snapshot(w, 10);
	topics_node(w, 10, 1);
	buf_init(&b, 4096);
	meta_put_topic(&b, &old_id, PARTS);
	change(w, 10, "/topics/t", &b);
	buf_release(&b);
	for (int i = 0; i < PARTS; i++)
		large_topic_part(w, 10, i, 3);
	w->q.ev->on_snapshot_end(w->q.user, 10);
	settle(w, 11);
	settle(w, 12);
	cr_assert_eq(((struct agent *)w->env.role)->pending, PARTS);
}

/* The storage process opens the replicas from `first` to before `end`, and wakes the agent. No timer is due. */
static void open_replicas(struct aw *w, int first, int end)
{
	for (int i = first; i < end; i++)
		cr_assert_eq(part_slot_recover(w->env.table, part_slot_find(w->env.table, &old_id, i), false, 1000),
			     OK);
	agent_wake(&w->env);
	(void)w->hook(w->hook_ctx);
}

static int count_leaders(struct aw *w, int32_t leader_epoch)
{
	int n = 0;

	for (uint32_t slot = 0; slot < part_slots_end(w->env.table); slot++)
		n += part_get_role(w->env.table, slot).leader_epoch == leader_epoch;
	return n;
}

/* ---- tests ---- */

Test(agent_parts, many_slow_replicas_get_their_roles_at_each_tick)
{
	static struct aw w;

	opening_many(&w);
	for (int opened = 0; opened < 30; opened += 10) {
		open_replicas(&w, opened, opened + 10);
		cr_assert_eq(count_leaders(&w, 3), opened, "a wakeup visits none of them");
		turn(&w);
		cr_assert_eq(count_leaders(&w, 3), opened + 10);
		cr_assert(agent_topic_pending(w.env.role, STR("t")));
	}
	cr_assert_eq(((struct agent *)w.env.role)->pending, PARTS - 30);
}

Test(agent_parts, fewer_slow_replicas_do_not_wait_for_the_tick)
{
	static struct aw w;

	opening_many(&w);
	open_replicas(&w, 0, PARTS - MANY_PENDING);
	turn(&w);
	turn(&w);
	open_replicas(&w, PARTS - MANY_PENDING, PARTS - MANY_PENDING + 1);
	cr_assert_eq(count_leaders(&w, 3), PARTS - MANY_PENDING + 1);
}

Test(agent_parts, an_election_among_many_slow_replicas_does_not_wait_for_the_tick)
{
	static struct aw w;

	opening_many(&w);
	open_replicas(&w, 0, 1);
	large_topic_part(&w, 13, 0, 4);
	(void)w.hook(w.hook_ctx);
	cr_assert_eq(count_leaders(&w, 4), 1);
}

Test(agent_parts, who_could_not_lead_tries_again)
{
	static struct aw w;
	struct part_view v;

	up(&w);
	start(&w);
	snapshot(&w, 10, &old_id);
	turn(&w);
	answered(&w, 10);
	turn(&w);
	cr_assert_eq(serve(&w, &old_id), OK);
	w.disk->full = true;
	settle(&w, 11);
	w.disk->full = false;
	turn(&w);
	turn(&w);
	cr_assert_eq(part_view(w.env.table, 0, &old_id, 0, &v), OK);
	cr_assert_eq(v.leader_epoch, 3);
}

Test(agent_parts, a_topic_that_goes_takes_its_replica)
{
	static struct aw w;

	serving(&w);
	topic_gone(&w, 12);
	turn(&w);
	cr_assert_eq(replica(&w, &old_id), PART_DELETING);
}

/* A node of the quorum that lags behind takes the session of an agent that was killed, and loses it again. */
Test(agent_parts, nothing_goes_by_an_old_tree)
{
	static struct aw w;

	serving(&w);
	start(&w);
	for (int64_t zxid = 5; zxid < 8; zxid++) {
		snapshot(&w, zxid, NULL);
		turn(&w);
		cr_assert_eq(replica(&w, &old_id), PART_ONLINE, "tree of %d", (int)zxid);
	}
	topic_made(&w, 10, &old_id);
	settle(&w, 13);
	cr_assert_eq(replica(&w, &old_id), PART_ONLINE);
	topic_gone(&w, 14);
	turn(&w);
	cr_assert_eq(replica(&w, &old_id), PART_DELETING);
}

/* It was restored from a copy, say. Then the table is made anew, and what the quorum lacks is put aside. */
Test(agent_parts, nothing_goes_when_the_quorum_went_back)
{
	static struct aw w;

	for (int killed = 0; killed < 2; killed++) {	/* the agent, meanwhile */
		resets = 0;
		serving(&w);
		if (killed)
			start(&w);
		else
			w.q.ev->on_state(w.q.user, Q_READY);
		snapshot(&w, 5, NULL);
		for (int64_t zxid = 6; zxid < 20; zxid++) {
			turn(&w);
			answered(&w, zxid);
			change(&w, zxid, "/brokers/2/workers/0", NULL);
			cr_assert_eq(replica(&w, &old_id), PART_ONLINE, "%d", (int)zxid);
		}
		cr_assert_eq(resets, 1);
		start(&w);
		snapshot(&w, 20, &old_id);
		settle(&w, 21);
		cr_assert_eq(resets, 1, "once is enough");
		atomic_store(bell_word(w.env.bells, BELL_TABLE_GEN), 9);	/* of another log folder, say */
		start(&w);
		snapshot(&w, 5, &old_id);
		settle(&w, 6);
		cr_assert_eq(resets, 1, "what is left in run.dir speaks of another cluster");
	}
}

/* The same when it lost that topic alone: all that brokers write as they come back soon makes up for the zxids. */
Test(agent_parts, nothing_goes_when_the_quorum_lost_little)
{
	static struct aw w;

	for (int i = 0; i < 4; i++) {
		resets = 0;
		serving(&w);
		w.era_zxid = 9;
		if (i == 1)			/* the agent was killed meanwhile */
			start(&w);
		else
			w.q.ev->on_state(w.q.user, Q_READY);
		if (i == 2)			/* another one of its name was made at once */
			snapshot(&w, 20, &new_id);
		else if (i == 3)		/* the node of the quorum has changes since the state that we had */
			w.topics = (struct q_node){ .version = 0, .mzxid = 1 };
		else
			snapshot(&w, 20, NULL);
		for (int64_t zxid = 21; zxid < 25; zxid++) {
			turn(&w);
			answered(&w, zxid);
			change(&w, zxid, "/brokers/2/workers/0", NULL);
			cr_assert_eq(replica(&w, &old_id), PART_ONLINE, "case %d, %d", i, (int)zxid);
		}
		cr_assert_eq(resets, 1, "case %d", i);
	}
}

/* Somebody wrote there by hand, say: it is logged, and is no reason to delete records. */
Test(agent_parts, nothing_goes_by_what_makes_no_sense)
{
	static const char *const path[] = { "/topics/t", "/topics/t/0" };
	struct buf junk = { .p = (uint8_t *)"junk", .len = 4 };
	static struct aw w;

	for (int i = 0; i < 2; i++) {
		serving(&w);
		begin_snapshot(&w, 12);
		topics_node(&w, 10, 1);
		if (i == 0)
			part_node(&w, 12);
		else
			topic_node(&w, 12, &old_id);
		change(&w, 12, path[i], &junk);
		w.q.ev->on_snapshot_end(w.q.user, 12);
		settle(&w, 13);
		cr_assert_eq(replica(&w, &old_id), PART_ONLINE, "%s", path[i]);
		topic_gone(&w, 14);
		turn(&w);
		cr_assert_eq(replica(&w, &old_id), PART_DELETING, "%s", path[i]);
	}
}

Test(agent_parts, a_topic_made_again_is_served_at_once)
{
	static struct aw w;

	serving(&w);
	topic_gone(&w, 12);
	topic_made(&w, 13, &new_id);
	turn(&w);
	cr_assert_eq(replica(&w, &old_id), PART_DELETING);
	cr_assert_eq(serve(&w, &new_id), OK);
}

/* The old replica's removal would take the new one's directory, which has the same name and topic id. */
Test(agent_parts, a_replica_that_comes_back_waits_for_its_removal_also_under_a_new_agent)
{
	struct meta_part back = { .leader = 1, .leader_epoch = 5, .partition_epoch = 4, .replicas = { { 1 }, 1 },
				  .isr = { { 1 }, 1 } };
	static struct aw w;
	struct buf b;

	serving(&w);
	part_slot_delete(w.env.table, 0);
	start(&w);
	begin_snapshot(&w, 20);
	topics_node(&w, 10, 1);
	topic_node(&w, 10, &old_id);
	buf_init(&b, 4096);
	meta_put_part(&b, &back);
	change(&w, 20, "/topics/t/0", &b);
	buf_release(&b);
	w.q.ev->on_snapshot_end(w.q.user, 20);
	settle(&w, 21);
	cr_assert_eq(part_slot_find(w.env.table, &old_id, 0), PART_SLOT_NONE);
	while (part_slot_reap(w.env.table, 0) == E_AGAIN)
		continue;
	turn(&w);
	cr_assert_eq(serve(&w, &old_id), OK);
}
