/*
 * fuzz_front.c - any requests of clients to a node: ZooKeeper's protocol and the native one, over simulated ports.
 *
 * Byte 0 chooses: odd: the native port; bit 1: the client reads nothing. The rest are frames, each a length (two bytes)
 * and its bytes, sent over one connection; in ZooKeeper's protocol after a handshake. One node and its tree live on, so
 * that later requests meet what earlier ones left. Afterwards nothing of the client may be left in the front.
 */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/be.h"
#include "base/mem.h"
#include "quorum/native/serve.h"
#include "quorum/zookeeper/zk.h"
#include "sim/sim_net.h"

#define FRAME_MAX 65536u
#define PATIENCE_US 3000000u		/* a session's, and more */

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static struct world {
	struct sim sim;
	struct sim_network net;
	struct sim_disk disk;
	struct node *node;
	struct zk *zk;
	struct serve *serve;
	bool native, closed;
	struct net_conn *client;
	uint64_t frames;
	char cluster_id[24];
} *w;

static void run(void *ctx, struct sim_host *h, void (*fn)(void *arg), void *arg)
{
	(void)ctx;
	fn(arg);
	sim_host_turn(h);
}

struct finished {
	struct disk_op *op;
	int err;
};

static void tell_done(void *arg)
{
	struct finished *f = arg;

	f->op->done(f->op, f->err);
}

static void disk_finish(void *ctx, struct disk_op *op, int err)
{
	struct finished f = { op, err };

	run(ctx, &w->net.host[0], tell_done, &f);
}

static void accept_conn(void *ctx, struct sim_host *h, int fd, uint32_t from)
{
	(void)ctx, (void)from;
	if (w->native)
		serve_accept(w->serve, fd);
	else
		zk_accept(w->zk, &h->net, false, fd);
}

static void random_bytes(void *p, uint32_t len)
{
	for (uint32_t i = 0; i < len; i++)
		((uint8_t *)p)[i] = (uint8_t)rng_next(&w->sim.rng);
}

static void hash(enum hash_kind kind, const void *p, size_t n, uint8_t *ret)
{
	(void)kind;
	for (size_t i = 0; i < HASH_BYTES_MAX; i++)
		ret[i] = (uint8_t)(n + (n > 0 ? ((const uint8_t *)p)[i % n] : 0) + i);
}

static void on_log(void *user, const char *msg, const char *detail)
{
	(void)user, (void)msg, (void)detail;
}

static void on_fatal(void *user, const char *what, int err)
{
	(void)user, (void)what, (void)err;
	abort();
}

static void system_info(void *user, const char *what, char *ret, size_t cap)
{
	(void)user, (void)what, (void)ret, (void)cap;
}

static void open_node(void *arg)
{
	struct sim_host *h = arg;
	struct node_config conf = { .dir = "data", .cluster_id = w->cluster_id, .snapshot_log_bytes = 1 << 20,
		.seed = 1, .disk_id = 1, .on_fatal = on_fatal, .on_log = on_log };
	struct zk_config z = {
		.tick_ms = 500, .session_ms_min = 1000, .session_ms_max = 2000, .frame_max = FRAME_MAX,
		.outstanding_max = 100, .reap_ms = 1000, .words = "*", .extended_types = true, .users = "bob=secret\n",
		.rules = { COORD_COUNT_ALL | COORD_RESERVE | COORD_ENFORCE_QUOTA, 500, 1 << 20 }, .data_dir = "data",
		.hash = hash, .random = random_bytes, .on_log = on_log, .system_info = system_info };
	struct serve_config s = { .cluster_id = w->cluster_id, .on_log = on_log, .random = random_bytes };
	char why[300];

	must(node_open(&w->disk.disk, NULL, &h->loop, &h->clock, &conf, &w->node, why, sizeof why) == OK);
	w->zk = zk_new(w->node, &h->loop, &h->clock, &z);
	w->serve = serve_new(w->node, &h->net, &h->loop, &h->clock, &s);
	node_start(w->node);
}

static void pass(uint64_t us)
{
	uint64_t until = w->sim.now_us + us;

	while (w->sim.now_us < until && sim_step(&w->sim))
		;
}

static void start(void)
{
	static const struct sim_fs_mem memory = { mem_alloc, mem_resize };

	w = mem_alloc(sizeof *w);
	sim_init(&w->sim, 1);
	sim_network_init(&w->net, &w->sim, &memory);
	w->net.run = run;
	w->net.accept = accept_conn;
	sim_disk_init(&w->disk, sim_fs_new(&w->sim));
	w->disk.finish = disk_finish;
	memcpy(w->cluster_id, "AAAAAAAAAAAAAAAAAAAAAA", 23);
	sim_host_up(&w->net.host[0]);
	sim_host_up(&w->net.host[1]);
	run(NULL, &w->net.host[0], open_node, &w->net.host[0]);
	pass(1000000);
	must(node_serves(w->node));
}

/* ---- the client ---- */

static void on_frame(void *user, struct net_conn *c, uint8_t *frame, uint32_t len)
{
	(void)user, (void)c, (void)len;
	w->frames++;
	w->net.host[1].net.calls->frame_free(&w->net.host[1].net, frame);
}

static void on_close(void *user, struct net_conn *c, int err)
{
	(void)user, (void)c, (void)err;
	w->closed = true;
}

static void on_connect(void *user, struct net_conn *c, int err)
{
	(void)user, (void)c;
	must(err == OK);
}

static const struct net_events events = { .on_frame = on_frame, .on_close = on_close, .on_connect = on_connect };

static void send_frame(const uint8_t *p, uint32_t n)
{
	uint8_t *b = mem_alloc(n + 4u);

	be32_put(b, n);
	memcpy(b + 4, p, n);
	w->net.host[1].net.calls->send(w->client, &(struct net_piece){ .kind = NET_MEM, .mem = b, .len = n + 4u,
				       .release = mem_free, .release_ctx = b }, 1);
}

struct input {
	const uint8_t *p;
	size_t n;
};

static void connect_and_send(void *arg)
{
	static const uint8_t hello[45] = { [14] = 7, [15] = 0xd0, [27] = 16 };	/* timeout 2000, no session, 16 bytes */
	const struct input *in = arg;
	struct net *net = &w->net.host[1].net;

	must(net->calls->connect(net, "n0:1", &events, NULL, 64u << 20, &w->client) == OK);
	if (!w->native)
		send_frame(hello, sizeof hello);
	for (size_t at = 1; at + 2 < in->n;) {
		size_t left = in->n - at - 2, len = be16_get(in->p + at);

		len = len < left ? len : left;
		send_frame(in->p + at + 2, (uint32_t)len);
		at += 2 + len;
	}
	if (in->p[0] & 2)
		net->calls->mute(w->client);
}

static void leave(void *arg)
{
	(void)arg;
	if (!w->closed)
		w->net.host[1].net.calls->abort(w->client);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct input in = { p, n };
	struct zk_stats st;

	if (!w)
		start();
	if (n < 1)
		return 0;
	w->native = p[0] & 1;
	w->closed = false;
	run(NULL, &w->net.host[1], connect_and_send, &in);
	pass(100000);
	run(NULL, &w->net.host[1], leave, NULL);
	pass(100000);
	zk_stats(w->zk, &st);
	must(st.connections == 0 && st.outstanding == 0 && st.watches == 0);
	must(serve_connections(w->serve) == 0);
	if (coord_sessions(node_coord(w->node)) > 50)
		pass(PATIENCE_US);
	return 0;
}
