/* replication.c - what must not disturb replication: a dead connection, changes of partitions, slow followers. */
#include "trial.h"

#define DROP_EVERY_US (5 * SECONDS)
#define RECONNECT_US (4 * SECONDS)	/* in which a fetcher gives up a dead connection that it waits on */
/* The producer writes about four times as much as the link carries, so the followers fall ever further behind. */
#define SLOW_LINK_RATE 100000
#define SLOW_RECORD_BYTES 20000

static struct {
	struct sim_host *dropped;	/* the fetcher that had a connection dropped last */
	uint64_t next_drop_us, waiting_since_us;
	uint64_t closes;		/* of all fetchers, before the trial */
	uint32_t joined, left;		/* the ISR of the burst's topic: a bit for each broker */
} replication;

static bool is_fetcher(const struct broker *b, int child)
{
	return b->policy.child[child].role == SUPER_FETCHER;
}

static void drop_flow(void)
{
	struct broker *b = &world.brokers[random_below(world.n_brokers)];
	int i = (int)random_below((uint32_t)b->policy.n);

	while (!is_fetcher(b, i))
		i = (i + 1) % b->policy.n;
	if (!sim_host_drop_flow(b->children[i].process.host))
		return;
	count(dropped_flows);
	trace(b->children[i].process.name, "FAULT: one of its connections loses all packets");
	replication.dropped = b->children[i].process.host;
	replication.next_drop_us = world.sim.now_us + DROP_EVERY_US;
}

static void check_dropped_flow(void)
{
	if (!replication.dropped || !sim_host_waits_on_dropped_flow(replication.dropped))
		replication.waiting_since_us = world.sim.now_us;
	if (world.sim.now_us - replication.waiting_since_us > RECONNECT_US)
		violation("RECONNECTS", "a fetcher has waited on a dead connection for %d s",
			  (int)(RECONNECT_US / SECONDS));
	if (world.sim.now_us >= replication.next_drop_us && replication.waiting_since_us == world.sim.now_us)
		drop_flow();
}

static uint64_t count_closes(void)
{
	uint64_t closes = 0;

	for (const struct broker *b = world.brokers; b < world.brokers + world.n_brokers; b++)
		for (int i = 0; i < b->policy.n; i++)
			closes += is_fetcher(b, i) ? b->children[i].process.host->closes : 0;
	return closes;
}

void replication_follow_quorum(void)
{
	const struct meta_part *part = burst_partition();

	if (trial != TRIAL_SLOW_FOLLOWERS || !part)
		return;
	for (uint32_t id = 1; id <= world.n_brokers; id++) {
		uint32_t bit = 1U << id;
		bool is_member = meta_ids_has(&part->isr, (int32_t)id);

		if (is_member && (replication.left & bit))
			violation("ISR-STEADY", "broker %u falls ever further behind, and joins the ISR again", id);
		if (is_member) {
			replication.joined |= bit;
		} else if (replication.joined & ~replication.left & bit) {
			replication.left |= bit;
			count(slow_followers);
		}
	}
}

void replication_start(void)
{
	replication.closes = count_closes();
	if (trial == TRIAL_CHANGES) {
		trace("trial", "a topic is created and deleted again and again");
		burst_start_recreating();
	} else if (trial == TRIAL_SLOW_FOLLOWERS) {
		trace("trial", "a producer with acks=1 is faster than the links between brokers");
		overload_limit_links(SLOW_LINK_RATE);
		burst_start(UINT32_MAX, SLOW_RECORD_BYTES);
	}
}

void replication_check(void)
{
	if (trial == TRIAL_DEAD_CONNECTION)
		check_dropped_flow();
	if (trial == TRIAL_CHANGES && count_closes() != replication.closes)
		violation("KEEPS-LINKS", "nothing has failed, and a fetcher closes a connection");
}

bool replication_end(void)
{
	return trial == TRIAL_DEAD_CONNECTION || burst_end();
}
