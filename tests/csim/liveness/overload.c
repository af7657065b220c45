/* overload.c - everything is slow, and nothing is broken. No leader may change, and no process be killed. */
#include "base/array.h"
#include "trial.h"

#define OVERLOAD_US (12 * SECONDS)
#define AFTERMATH_US (4 * SECONDS)
#define SLOW_DISKS_AFTERMATH_US (36 * SECONDS)	/* until the last disk counts as recovered */
#define BURST_BYTES 900000
#define WATCHED_MAX 32

static struct {
	struct sim_event next, disks[BROKERS_MAX];
	uint64_t until_us;		/* of the overload; 0: there is no such trial now */
	uint64_t stall_us_max;
	uint64_t hang_kills;		/* before it */
	struct {
		struct uuid topic;
		int32_t index, leader;
	} watched[WATCHED_MAX];
	uint32_t watched_n;
} overload;

void overload_limit_links(uint32_t bytes_per_s)
{
	for (const struct broker *from = world.brokers; from < world.brokers + world.n_brokers; from++)
		for (const struct broker *to = world.brokers; to < world.brokers + world.n_brokers; to++)
			world.net.faults.rate[from->host->machine][to->host->machine] = from == to ? 0 : bytes_per_s;
}

/* All processes of the cluster. Afterwards each waits for its turn on a CPU, for up to queue_us. */
static void pause_cluster(uint64_t us, uint64_t queue_us)
{
	for (uint32_t i = 0; i < world.n_hosts; i++)
		if (world.net.host[i].machine < world.n_nodes + world.n_brokers)
			host_pause(&world.net.host[i], us + random_between(0, queue_us));
}

static void throttle_cpu(struct sim_event *e)
{
	uint64_t us = random_between(overload.stall_us_max / 4, overload.stall_us_max);

	if (world.sim.now_us >= overload.until_us)
		return;
	pause_cluster(us, us / 2);
	sim_at(&world.sim, e, us + us / 2 + random_between(MS, 10 * MS));
}

static void stall_disk(struct sim_event *e)
{
	struct broker *b = &world.brokers[e - overload.disks];
	uint64_t us = random_between(SECONDS, 3 * SECONDS);

	if (world.sim.now_us >= overload.until_us)
		return;
	sim_fs_faults(b->fs)->stalled_until_us = world.sim.now_us + us;
	sim_at(&world.sim, e, us);
}

static void check_leader(const struct meta_topic *t, int32_t index)
{
	const struct meta_part *p = &t->parts[index];
	uint32_t i = 0;

	while (i < overload.watched_n &&
	       (overload.watched[i].index != index || !uuid_eq(&overload.watched[i].topic, &t->id)))
		i++;
	if (i == WATCHED_MAX)
		return;
	/* The preferred leader may not have had its partition yet. */
	if (i < overload.watched_n && p->leader != overload.watched[i].leader && p->leader != p->replicas.v[0])
		violation("NO-ELECTION", "nothing has failed, and the leader of %s-%d changes from %d to %d",
			  t->name, index, overload.watched[i].leader, p->leader);
	overload.watched_n += i == overload.watched_n;
	overload.watched[i].topic = t->id;
	overload.watched[i].index = index;
	overload.watched[i].leader = p->leader;
}

void overload_follow_quorum(void)
{
	if (world.sim.now_us < overload.until_us)
		replication_follow_quorum();
	for (uint32_t i = 0; i < world.meta->topics_n && overload.until_us != 0; i++)
		for (int32_t index = 0; index < world.meta->topics[i]->parts_n; index++)
			if (world.meta->topics[i]->parts[index].version >= 0)
				check_leader(world.meta->topics[i], index);
}

void overload_start(void)
{
	count(overloads);
	overload.until_us = world.sim.now_us + OVERLOAD_US;
	overload.hang_kills = world.result->counters[C_hang_kills];
	overload_follow_quorum();
	if (trial >= TRIAL_DEAD_CONNECTION) {
		replication_start();
	} else if (trial == TRIAL_THIN_LINKS) {
		trace("overload", "the links between brokers are thin, and there is a burst");
		overload_limit_links((uint32_t)random_between(60000, 120000));
		burst_start(1, BURST_BYTES);
	} else if (trial == TRIAL_LOW_CPU) {
		overload.stall_us_max = random_between(100 * MS, 800 * MS);
		trace("overload", "all processes stall for up to %d ms at a time", (int)(overload.stall_us_max / MS));
		overload.next.run = throttle_cpu;
		throttle_cpu(&overload.next);
	} else if (trial == TRIAL_SUSPENSION) {
		overload.until_us = world.sim.now_us + random_between(SECONDS, OVERLOAD_US);
		trace("overload", "all processes are suspended");
		pause_cluster(overload.until_us - world.sim.now_us, 20 * MS);
	} else {
		trace("overload", "all disks are slow");
		for (uint32_t i = 0; i < world.n_brokers; i++) {
			overload.disks[i].run = stall_disk;
			stall_disk(&overload.disks[i]);
		}
	}
}

const char *overload_unfinished(void)
{
	uint64_t aftermath_us = trial == TRIAL_SLOW_DISKS && world.had_slow_disk ? SLOW_DISKS_AFTERMATH_US :
										   AFTERMATH_US;

	if (overload.until_us == 0)
		return NULL;
	if (world.result->counters[C_hang_kills] != overload.hang_kills)
		violation("NO-ELECTION", "nothing has failed, and a supervisor kills a process");
	if (world.sim.now_us < overload.until_us) {
		replication_check();
		return "an overload";
	}
	overload_limit_links(0);
	if (trial >= TRIAL_DEAD_CONNECTION && !replication_end())
		return "the topic of the trial is not deleted";
	if (world.sim.now_us < overload.until_us + aftermath_us)
		return "the time after an overload";
	if (trial == TRIAL_THIN_LINKS && (!burst_is_written() || !burst_end()))
		return "the burst is not replicated";
	overload.until_us = 0;
	return NULL;
}
