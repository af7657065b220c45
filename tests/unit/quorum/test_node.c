/* test_node.c - nodes over simulated disks and one network, in orders of events that no random seed is sure to find. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "base/be.h"
#include "base/mem.h"
#include "quorum/native/serve_in.h"
#include "quorum/node/node_in.h"
#include "sim/sim.h"
#include "sim/sim_net.h"

#define NODES 2				/* in most tests */
#define MACHINES 3
#define CLIENT MACHINES			/* the host of the native protocol's client */

struct machine {
	struct sim_fs *fs;
	struct sim_disk disk;
	struct node *node;
	struct serve *serve;		/* NULL: it has no native port */
	char cluster[24];
	uint16_t level;			/* of its release */
	int refusals;			/* lines in its log that tell the operator to stop all nodes */
};

static struct world {
	struct sim sim;
	struct sim_network net;
	struct machine m[MACHINES];
	uint32_t founders;		/* so many nodes found the quorum together; 0: see up() */
} w;

static void run(void *ctx, struct sim_host *h, void (*fn)(void *arg), void *arg)
{
	(void)ctx;
	fn(arg);
	sim_host_turn(h);
}

static void accept_conn(void *ctx, struct sim_host *h, int fd, uint32_t from)
{
	(void)ctx;
	if (from == CLIENT)
		serve_accept(w.m[h->number].serve, fd);
	else
		node_accept(w.m[h->number].node, fd);
}

static void on_fatal(void *user, const char *what, int err)
{
	(void)user;
	cr_assert(0, "%s: %s", what, err_text(err));
}

static void on_log(void *user, const char *msg, const char *detail)
{
	struct machine *m = user;

	(void)msg;
	m->refusals += detail && strstr(detail, "Stop all nodes") != NULL;
}

static void begin(void)
{
	static const struct sim_fs_mem plain = { mem_alloc, mem_resize };

	memset(&w, 0, sizeof w);
	sim_init(&w.sim, 1);
	sim_network_init(&w.net, &w.sim, &plain);
	w.net.run = run;
	w.net.accept = accept_conn;
	for (uint32_t i = 0; i < MACHINES; i++)
		w.m[i].fs = sim_fs_new(&w.sim);
}

/* alone: it founds a quorum of itself; otherwise it joins node 0, as an observer or to vote. */
static struct node *up(uint32_t i, bool alone, bool observer)
{
	static const char *const join[] = { "n0:1" };
	static const char *const address[MACHINES] = { "n0:1", "n1:1", "n2:1" };
	static const struct node_peer voters[MACHINES] = { { 0, "n0:1" }, { 1, "n1:1" }, { 2, "n2:1" } };
	struct sim_host *h = &w.net.host[i];
	struct machine *m = &w.m[i];
	struct node_config c = { .dir = "/q", .id = i, .cluster_id = m->cluster, .snapshot_log_bytes = 1u << 20,
		.seed = rng_next(&w.sim.rng), .disk_id = 100 + i, .address = address[i], .on_fatal = on_fatal,
		.join = join, .njoin = alone ? 0 : 1, .observer = observer, .level = m->level, .on_log = on_log,
		.user = m, .voters = voters, .nvoters = w.founders };
	char why[300] = "";

	memcpy(m->cluster, alone ? "AAAAAAAAAAAAAAAAAAAAAA" : "", alone ? 23 : 1);
	sim_disk_init(&m->disk, m->fs);
	sim_host_up(h);
	cr_assert_eq(node_open(&m->disk.disk, &h->net, &h->loop, &h->clock, &c, &m->node, why, sizeof why), OK, "%s",
		     why);
	node_start(m->node);
	return m->node;
}

static void down(uint32_t i)
{
	node_close(w.m[i].node);
	w.m[i].node = NULL;
	sim_host_down(&w.net.host[i], false);
	sim_disk_reset(&w.m[i].disk);
	if (w.m[i].serve)
		feed_release(&w.m[i].serve->feed);
	mem_free(w.m[i].serve);
	w.m[i].serve = NULL;
}

static void end(void)
{
	for (uint32_t i = 0; i < MACHINES; i++) {
		if (w.m[i].node)
			down(i);
		sim_fs_free(w.m[i].fs);
	}
	sim_release(&w.sim);
	cr_expect_eq(mem_live(), 0);
}

static int told;

static void on_done(struct node_req *q, int err, int64_t zxid, const struct coord_result *r)
{
	(void)q, (void)zxid, (void)r;
	told = err;
}

static void propose(struct node *n, struct node_req *q)
{
	struct buf b;

	buf_init(&b, 1024);
	coord_encode_open(&b, 0, (const uint8_t *)"0123456789abcde", 1000, str_of("test"));
	q->done = on_done;
	cr_assert_eq(node_propose(n, b.p, (uint32_t)b.len, true, q), OK);
	buf_release(&b);
}

/* N2: what a leader still says to a run of the node that is over means no proposal of this one. */
Test(node, a_refusal_of_an_earlier_run_is_nobodys)
{
	struct node_req first, second;
	uint8_t refusal[12];

	begin();
	struct node *n = up(0, true, false);

	propose(n, &first);
	be64_put(refusal, n->props->seq);
	be32_put(refusal + 8, (uint32_t)E_BAD);
	down(0);
	n = up(0, true, false);
	propose(n, &second);
	n->raft.leader = 7;
	told = 1;
	propose_on_refuse(n, 7, refusal, sizeof refusal);
	cr_assert_eq(told, 1);
	be64_put(refusal, n->props->seq);
	propose_on_refuse(n, 7, refusal, sizeof refusal);
	cr_expect_eq(told, E_BAD);
	end();
}

static void woken(struct sim_event *e)
{
	(void)e;
}

static void run_for(uint64_t us)
{
	struct sim_event e = { .run = woken };
	uint64_t until = w.sim.now_us + us;

	sim_at(&w.sim, &e, us);
	while (w.sim.now_us < until && sim_step(&w.sim))
		continue;
	sim_cancel(&w.sim, &e);
}

static void on_admin(struct node_admin *a, int err, const char *why)
{
	cr_assert_eq(err, OK, "%u: %s", a->kind, why);
	told = OK;
}

static void until_told(void)
{
	while (told != OK)
		run_for(1000);
	told = 1;
}

/* An image of now, with entries behind it. */
static void snapshot(struct node *n)
{
	struct node_admin a = { .done = on_admin };
	struct node_req q;

	told = 1;
	propose(n, &q);
	until_told();
	node_snapshot(n, &a);
	run_for(1);
	propose(n, &q);
	until_told();
	while (n->image)
		run_for(1000);
	told = 1;
}

static void a_removed_node_stays_out(bool observer)
{
	struct node_admin a = { .done = on_admin };

	begin();
	struct node *lead = up(0, true, false);

	run_for(1000000);
	struct sim_fs_faults *disk = sim_fs_faults(w.m[0].fs);
	struct node *n = up(1, false, observer);

	disk->sync_us_min = disk->sync_us_max = 500000;
	while (raft_config(&lead->raft)->n < 2)
		run_for(10);
	disk->sync_us_min = disk->sync_us_max = 0;

	/* It dies when it has the entry that names it, which is not committed yet. */
	while (!raft_config_find(raft_config(&n->raft), n->raft.id) || n->log.written < raft_config(&n->raft)->index)
		run_for(10);
	cr_assert(!n->was_member);
	down(1);
	run_for(1000000);
	told = 1;
	node_remove(lead, 1, &a);
	until_told();
	for (int i = 0; i < 3; i++)
		snapshot(lead);
	cr_assert_gt(lead->raft.base, 3, "the log does not tell any more what became of that entry");
	down(0);
	lead = up(0, true, false);
	n = up(1, false, observer);
	run_for(3000000);
	cr_expect_eq(raft_config(&lead->raft)->n, 1, "it was let in");
	node_add(lead, 1, "n1:1", observer, &a);
	until_told();
	cr_expect_eq(raft_config(&lead->raft)->n, 2);
	end();
}

Test(node, who_was_removed_stays_out_until_it_is_added)
{
	a_removed_node_stays_out(true);
	a_removed_node_stays_out(false);
}

static struct node *restart_at_level(uint32_t i, uint16_t level)
{
	if (w.m[i].node)
		down(i);
	w.m[i].level = level;
	w.m[0].refusals = w.m[1].refusals = 0;
	struct node *n = up(i, i == 0, false);

	run_for(20000000);
	return n;
}

/* Both nodes vote, so a write needs both. */
static void expect_cooperation(void)
{
	struct node_req q;

	cr_assert_eq(raft_config(&w.m[0].node->raft)->n, 2);
	told = 1;
	propose(w.m[0].node, &q);
	run_for(1000000);
	cr_assert_eq(told, OK);
	cr_expect_eq(w.m[1].node->raft.commit, w.m[0].node->raft.commit);
	cr_expect_eq(w.m[0].refusals + w.m[1].refusals, 0);
}

static void expect_refusal(void)
{
	for (uint32_t i = 0; i < NODES; i++) {
		uint32_t at = 0;

		cr_expect_null(peers_next(w.m[i].node->peers, &at, false), "node %u has a link", i);
		cr_expect_not(node_serves(w.m[i].node), "node %u serves", i);
		cr_expect_eq(w.m[i].refusals, 1, "node %u has logged %d refusals", i, w.m[i].refusals);
	}
}

/* P6 */
Test(node, a_member_that_is_two_releases_behind_is_refused_until_either_node_changes_its_release)
{
	begin();
	restart_at_level(0, 9);
	restart_at_level(1, 9);
	expect_cooperation();
	restart_at_level(0, 11);
	expect_refusal();
	restart_at_level(0, 9);
	expect_cooperation();
	restart_at_level(1, 11);
	expect_refusal();
	restart_at_level(0, 10);
	expect_cooperation();
	restart_at_level(0, 0);		/* a release that announces no level */
	expect_refusal();
	end();
}

/* P6 */
Test(node, a_node_that_is_two_releases_behind_cannot_join)
{
	begin();
	struct node *lead = restart_at_level(0, 11);

	restart_at_level(1, 9);
	cr_expect_eq(raft_config(&lead->raft)->n, 1);
	cr_expect(node_serves(lead));
	cr_expect_eq(w.m[0].refusals, 1, "the leader has logged %d refusals", w.m[0].refusals);
	cr_expect_eq(w.m[1].refusals, 1, "the old node has logged %d refusals", w.m[1].refusals);
	restart_at_level(1, 11);
	expect_cooperation();
	end();
}

/* A leader's clock was a day ahead: the tree's clock is set back, also in a quorum without a feature level. */
Test(node, the_trees_clock_is_set_back_when_it_was_ahead)
{
	int64_t day = 86400000;
	struct node_req q;

	begin();
	struct node *n = up(0, true, false);

	w.net.host[0].skew_ms = day;
	propose(n, &q);
	told = 1;
	for (int i = 0; i < 10000 && told == 1; i++)
		cr_assert(sim_step(&w.sim));
	cr_assert_eq(told, OK);
	w.net.host[0].skew_ms = 0;
	int64_t ahead = coord_time_ms(node_coord(n));
	uint64_t us = w.sim.now_us;

	while (w.sim.now_us < us + 10000000)
		cr_assert(sim_step(&w.sim));
	cr_expect(coord_time_ms(node_coord(n)) < ahead - day + 11000);
	cr_expect(node_time_ms(n) >= coord_time_ms(node_coord(n)) && node_time_ms(n) < ahead - day + 11000);
	end();
}

/* ---- liveness connections: serve.h V6 ---- */

static int64_t session;
static uint8_t password[16];
static int response_err;

static void on_response(void *user, struct net_conn *c, uint8_t *frame, uint32_t len)
{
	struct net *net = user;
	struct mp_reader m = mp_of(frame, len);

	(void)c;
	mp_array(&m);
	int64_t type = mp_int(&m);

	if (type != QF_EXPIRED) {
		mp_int(&m);
		response_err = (int)mp_int(&m);
	}
	if (type == QF_HELLO && response_err == OK) {
		mp_int(&m);
		mp_str(&m);
		session = mp_int(&m);
		memcpy(password, mp_bin(&m).p, sizeof password);
	}
	net->calls->frame_free(net, frame);
}

static void ignore_event(void *user, struct net_conn *c, int err)
{
	(void)user, (void)c, (void)err;
}

static struct net_conn *dial(const char *address)
{
	static const struct net_events events = { .on_frame = on_response, .on_close = ignore_event,
						  .on_connect = ignore_event };
	struct net *net = &w.net.host[CLIENT].net;
	struct net_conn *c;

	cr_assert_eq(net->calls->connect(net, address, &events, net, QF_FRAME_MAX, &c), OK);
	run_for(100000);
	return c;
}

/* Sends a HELLO or a LIVENESS for the session, and returns the error in the response. */
static int request(struct net_conn *c, enum qf_type type)
{
	struct sim_host *h = &w.net.host[CLIENT];
	struct buf b;

	buf_init(&b, 1024);
	buf_be32(&b, 0);
	mp_put_array(&b, type == QF_HELLO ? 8 : 4);
	mp_put_int(&b, type);
	mp_put_int(&b, 0);
	if (type == QF_HELLO) {
		mp_put_int(&b, QF_PROTOCOL);
		mp_put_str(&b, STR_NULL);
		mp_put_str(&b, STR("test"));
	}
	mp_put_int(&b, session);
	mp_put_bin(&b, password, sizeof password);
	if (type == QF_HELLO)
		mp_put_int(&b, 600000);		/* no timeout ends the session during a test */
	be32_put(b.p, (uint32_t)b.len - 4);
	h->net.calls->send(c, &(struct net_piece){ .kind = NET_MEM, .mem = b.p, .len = b.len }, 1);
	sim_host_turn(h);
	response_err = 1;
	run_for(1000000);
	buf_release(&b);
	cr_assert_neq(response_err, 1, "no response");
	return response_err;
}

/* Opens the session at that node or moves it there. Returns a liveness connection that has sent nothing yet. */
static struct net_conn *visit(const char *address)
{
	cr_assert_eq(request(dial(address), QF_HELLO), OK);
	return dial(address);
}

static bool session_outlives(struct net_conn *c)
{
	struct sim_host *h = &w.net.host[CLIENT];

	h->net.calls->close(c);
	sim_host_turn(h);
	run_for(1000000);
	return coord_session(node_coord(w.m[0].node), session) != NULL;
}

static void make_password(void *p, uint32_t len)
{
	memset(p, 'p', len);
}

/* Returns the liveness connection that holds the session at node 0. */
static struct net_conn *begin_with_session(void)
{
	begin();
	for (uint32_t i = 0; i < NODES; i++) {
		struct sim_host *h = &w.net.host[i];
		struct machine *m = &w.m[i];
		struct serve_config c = { .cluster_id = m->cluster, .on_log = on_log, .random = make_password,
					  .user = m };

		m->serve = serve_new(restart_at_level(i, 0), &h->net, &h->loop, &h->clock, &c);
	}
	sim_host_up(&w.net.host[CLIENT]);
	struct net_conn *holder = visit("n0:1");

	cr_assert_eq(request(holder, QF_LIVENESS), OK);
	return holder;
}

static void end_with_client(void)
{
	sim_host_down(&w.net.host[CLIENT], false);
	run_for(1000000);
	end();
}

/* The client reconnects to node 0, gives up, and moves to node 1. Only then does its request reach node 0. */
Test(node, a_late_attachment_does_not_take_a_session_from_its_client)
{
	begin_with_session();
	struct net_conn *late = visit("n0:1");
	struct net_conn *holder = visit("n1:1");

	cr_assert_eq(request(holder, QF_LIVENESS), OK);
	cr_expect_eq(request(late, QF_LIVENESS), E_AGAIN, "the late attachment is accepted");
	cr_assert(session_outlives(late), "the session has ended, although its client lives");
	cr_expect_not(session_outlives(holder));
	end_with_client();
}

Test(node, an_attachment_that_nothing_has_overtaken_moves_the_session)
{
	struct net_conn *old = begin_with_session();
	struct net_conn *holder = visit("n1:1");

	cr_assert_eq(request(holder, QF_LIVENESS), OK);
	cr_assert(session_outlives(old));
	cr_expect_not(session_outlives(holder));
	end_with_client();
}

/* ---- the clocks of a new leader: Q16 in the simulator ---- */

/* Returns the first node that serves. loses_clocks: no response with a clock reaches a node before it leads. */
static struct node *await_leader(bool loses_clocks)
{
	for (;;) {
		cr_assert(sim_step(&w.sim) && w.sim.now_us < 10000000, "nobody leads");
		for (uint32_t i = 0; i < w.founders; i++) {
			struct node *n = w.m[i].node;

			if (node_serves(n))
				return n;
			if (loses_clocks && n->raft.role != RAFT_LEADER)
				n->clocks = (struct node_clocks){ .asked_ms = n->clocks.asked_ms };
		}
	}
}

Test(node, a_new_leader_asks_again_for_a_clock_that_was_lost)
{
	begin();
	w.founders = 2;
	up(0, true, false);
	up(1, true, false);
	struct node *leader = await_leader(true);

	cr_expect_eq(leader->clocks.vote.heard, 2, "it serves without the clocks of a majority");
	end();
}

/* It hears node 1's clock while it waits for node 2. It serves before its next tick, and without node 2's clock. */
Test(node, a_founder_counts_a_clock_that_came_before_the_members)
{
	begin();
	w.founders = 3;
	struct node *founder = up(0, true, false);

	up(1, true, false);
	run_for(1000000);
	node_ask_for_clock(founder, w.m[1].node->raft.id);
	run_for(100000);
	founder->loop->calls->timer_stop(founder->loop, &founder->tick);
	up(2, true, false);
	while (!founder->born)
		cr_assert(sim_step(&w.sim) && w.sim.now_us < 10000000, "no quorum is founded");
	w.net.faults.cut[2][0] = true;
	cr_assert(await_leader(false) == founder);
	cr_expect_eq(founder->clocks.vote.heard, 2, "it serves without the clocks of a majority");
	end();
}
