/*
 * copy.c - a second cluster, started from a copy of all disks with the first one's settings (TIER-9). See tiers.h.
 *
 * It is a fork of the simulator. The first cluster runs on and records its changes of the store. Then the fork runs
 * through the same seconds, sees those changes at their times, deletes its records and its topics, and must change
 * nothing in the store. So the first cluster cannot depend on it. Its only client is the operator, and no other
 * invariant is checked there.
 */
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "../backup/backups.h"
#include "../tiers.h"
#include "base/assert.h"
#include "base/conf.h"

#define COPY_RUNS_US (7 * SECONDS)

struct change {				/* its bytes follow it in the file */
	uint64_t at_us, len;
	bool is_delete;
	char key[STORE_KEY_BYTES];
};

static struct {
	FILE *changes;
	int go;				/* the first cluster's end of a pipe */
	pid_t pid;
	struct result *result;
	bool is_this_process;
	uint64_t renewed_us;		/* when the first cluster had stored two more claims; 0: it has not */
	uint64_t counter;		/* of the quorum's claim when it was copied */
	struct change next;
	struct sim_event finish, replay;
} copy;

bool copy_is_this_process(void)
{
	return copy.is_this_process;
}

/* ---- the first cluster ---- */

/* The copy's quorum may have decided on the next claim too, and late puts bring older ones back. */
static bool is_unknown_claim(const char *key)
{
	struct uuid cluster_id;
	struct tier_name claim;

	if (!tier_key_parse_cluster(key, &cluster_id) || !tier_claim_parse(&cluster_id, str_of(key), &claim))
		return false;
	return claim.version > copy.counter + 1;
}

void copy_note_change(const char *key, const void *bytes, uint64_t len)
{
	struct change change = { world.sim.now_us, len, !bytes, "" };

	if (copy.pid <= 0)
		return;
	if (bytes && copy.renewed_us == 0 && is_unknown_claim(key))
		copy.renewed_us = world.sim.now_us;
	memcpy(change.key, key, strlen(key) + 1);
	must(fwrite(&change, sizeof change, 1, copy.changes) == 1);
	must(len == 0 || fwrite(bytes, len, 1, copy.changes) == 1);
}

void copy_finish(void)
{
	int status = 0;

	if (copy.pid <= 0)
		return;
	(void)fflush(NULL);
	must(write(copy.go, &copy.renewed_us, sizeof copy.renewed_us) == sizeof copy.renewed_us);
	must(waitpid(copy.pid, &status, 0) == copy.pid);
	copy.pid = 0;
	if (status != 0)
		violation("NO-CRASH", "the second cluster ends with status %d", status);
	if (strcmp(copy.result->invariant, "TIER-9") == 0 || strcmp(copy.result->invariant, "NO-CRASH") == 0)
		violation(copy.result->invariant, "in the second cluster: %s", copy.result->detail);
	count(second_clusters);
	world.result->counters[C_copy_deletions] += copy.result->counters[C_copy_deletions];
}

/* ---- the second cluster ---- */

static void on_finish(struct sim_event *e)
{
	(void)e;
	if (copy.is_this_process) {
		(void)fflush(stdout);
		_exit(0);
	}
	copy_finish();
}

void copy_end_if_too_early(void)
{
	if (copy.is_this_process && world.sim.now_us < copy.renewed_us)
		on_finish(NULL);
}

static void replay_changes(struct sim_event *e)
{
	for (;;) {
		if (copy.next.key[0] && copy.next.at_us > world.sim.now_us) {
			sim_at(&world.sim, e, copy.next.at_us - world.sim.now_us);
			return;
		}
		if (copy.next.is_delete) {
			sim_store_remove(&bucket, copy.next.key);
		} else if (copy.next.key[0]) {
			void *bytes = malloc(copy.next.len);

			must(fread(bytes, copy.next.len, 1, copy.changes) == 1);
			sim_store_write(&bucket, copy.next.key, bytes, copy.next.len);
			free(bytes);
		}
		if (fread(&copy.next, sizeof copy.next, 1, copy.changes) != 1)
			return;
	}
}

/* With the first one's host names, it is known as a copy only once that has renewed its claim. */
static void run_second_cluster(int go)
{
	uint64_t renewed_us;
	char host[40], err[CONF_ERR_BYTES];

	if (read(go, &renewed_us, sizeof renewed_us) != sizeof renewed_us)
		_exit(0);
	bool has_other_hosts = renewed_us == 0 || one_in(2);
	uint64_t downtime_us = has_other_hosts ? MS : renewed_us - world.sim.now_us;

	trace("world", "---- the second cluster, on %s hosts", has_other_hosts ? "other" : "the same");
	copy.is_this_process = true;
	copy.renewed_us = has_other_hosts ? 0 : renewed_us;
	world.result = copy.result;
	random_seed(random_bits());	/* its random names differ */
	bucket.on_put = bucket.on_delete = NULL;
	faults_stop();
	rewind(copy.changes);
	copy.replay.run = replay_changes;
	sim_at(&world.sim, &copy.replay, 0);
	for (struct broker *b = world.brokers; b < world.brokers + world.n_brokers; b++) {
		broker_kill(b, 0, downtime_us + random_between(0, 200 * MS));
		snprintf(host, sizeof host, "PLAINTEXT://b%d.staging:9092", b->id);
		must(!has_other_hosts || conf_set(b->conf, STR("listeners"), str_of(host), err) == OK);
	}
	tiers_forbid_changes("a second cluster");
}

void copy_start(void)
{
	int pipe_ends[2];

	if (meta_tier_owner(world.meta)->claim.counter == 0 || backups.has_struck) /* there is no first owner yet */
		return;
	copy.counter = meta_tier_owner(world.meta)->claim.counter;
	copy.changes = tmpfile();
	copy.result = mmap(NULL, sizeof *copy.result, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	must(copy.changes && copy.result != MAP_FAILED && pipe(pipe_ends) == 0);
	trace("operator", "FAULT: starts a second cluster from a copy of all disks");
	(void)fflush(stdout);
	copy.pid = fork();
	must(copy.pid >= 0);
	copy.go = pipe_ends[1];
	close(pipe_ends[copy.pid > 0 ? 0 : 1]);
	copy.finish.run = on_finish;
	sim_at(&world.sim, &copy.finish, COPY_RUNS_US);
	if (copy.pid == 0)
		run_second_cluster(pipe_ends[0]);
}
