/* quorum.c - a quorum node with its native server, opened as in src/quorum/main.c. */
#include "quorum/controller/service.h"
#include <stdio.h>

#include "quorum/native/serve.h"
#include "world.h"

#define CLUSTER_ID "AAAAAAAAAAAAAAAAAAAAAQ"

static void on_fatal(void *user, const char *what, int err)
{
	violation("NO-CRASH", "%s ends: %s: %s", ((struct quorum_node *)user)->process.name, what, err_text(err));
}

static void on_log(void *user, const char *msg, const char *detail)
{
	trace(((struct quorum_node *)user)->process.name, "%s %s", msg, detail ? detail : "");
}

static void fill_random(void *p, uint32_t len)
{
	for (uint32_t i = 0; i < len; i++)
		((uint8_t *)p)[i] = (uint8_t)random_below(256);
}

static void open_node(void *arg)
{
	static struct node_peer voters[NODES_MAX];
	struct quorum_node *q = arg;
	struct sim_host *h = q->process.host;
	struct node_config conf = {
		.dir = "/quorum", .id = q->id, .cluster_id = q->cluster_id, .hash_key = { q->id, 1 },
		.address = q->address, .voters = voters, .nvoters = world.n_nodes, .on_fatal = on_fatal,
		.on_log = on_log, .user = q,
	};
	struct serve_config serve = { .cluster_id = q->cluster_id, .on_log = on_log, .random = fill_random, .user = q };
	char why[300] = "";

	conf.snapshot_log_bytes = one_in(2) ? 4096 : 1u << 20;
	conf.seed = rng_next(&world.sim.rng);
	conf.disk_id = rng_next(&world.sim.rng) | 1;
	for (uint32_t i = 0; i < world.n_nodes; i++)
		voters[i] = (struct node_peer){ i, world.nodes[i].address };
	snprintf(q->cluster_id, sizeof q->cluster_id, CLUSTER_ID);
	int err = node_open(&q->process.disk.disk, &h->net, &h->loop, &h->clock, &conf, &q->node, why, sizeof why);

	if (err != OK)
		on_fatal(q, why, err);
	q->serve = serve_new(q->node, &h->net, &h->loop, &h->clock, &serve);
	(void)controller_service_new(q->node, &h->loop, &h->clock, on_log, q);
	node_start(q->node);
}

static void on_start(struct sim_event *e)
{
	struct quorum_node *q = CONTAINER(e, struct quorum_node, start);

	trace(q->process.name, "starts");
	process_start(&q->process, open_node, q);
}

void quorum_node_init(struct quorum_node *q, uint32_t id)
{
	q->id = id;
	q->fs = world_add_disk();
	q->start.run = on_start;
	snprintf(q->process.name, sizeof q->process.name, "q%u", id);
	snprintf(q->address, sizeof q->address, "q%c:1", (char)('0' + id));
	process_init(&q->process, world.n_machines++, q->fs);
	sim_at(&world.sim, &q->start, random_between(0, 100 * MS));
}

void quorum_node_accept(struct quorum_node *q, int fd, bool from_peer)
{
	if (from_peer)
		node_accept(q->node, fd);
	else
		serve_accept(q->serve, fd);
}

void quorum_node_kill(struct quorum_node *q, bool power_lost, uint64_t downtime_us)
{
	trace(q->process.name, "FAULT: %s", power_lost ? "loses power" : "is killed");
	process_end(&q->process, power_lost);
	if (power_lost)
		sim_fs_power_loss(q->fs);
	sim_at(&world.sim, &q->start, downtime_us);
}

struct quorum_node *quorum_leader(void)
{
	for (uint32_t i = 0; i < world.n_nodes; i++)
		if (world.nodes[i].process.alive && node_serves(world.nodes[i].node))
			return &world.nodes[i];
	return &world.nodes[random_below(world.n_nodes)];
}
