/*
 * watch.h - the rounds in which a coordinator follows the lag of all its groups.
 *
 * A round is: the process asks the leaders about each partition in `logs` and calls log_ends_update(); then
 * lag_watch_begin_pass(), shard_watch() for each shard, and lag_watch_end_pass(); then it makes the probes that the
 * pass has asked for. A partition that a pass sees for the first time is asked about from the next round on.
 *
 * Memory is bounded by the limits below and those of observations.h. What does not fit has the status "unknown".
 */
#ifndef GROUP_HEALTH_WATCH_H
#define GROUP_HEALTH_WATCH_H

#include "group/health/progress.h"
#include "group/shard.h"

#define LAG_LOGS_MAX 131072		/* 40 MiB */
#define LAG_PROBES_MAX 256		/* in a round, for partitions that may be stuck; and as many for the others */

struct lag_probe {
	struct str group;		/* owned */
	struct log_key key;
	int64_t committed, from;
	bool reads_committed;
	bool is_skipping;		/* an earlier probe found nothing but markers and aborted records */
};

struct lag_watch {
	int64_t window_ms;		/* 0: nothing is judged */
	int64_t now_ms, wall_ms;	/* the process sets them before each call */
	bool writes_notes;		/* the process sets it before each pass: notes.h */
	struct smap logs;		/* struct log_ends */
	struct lag_probe probes[2 * LAG_PROBES_MAX];
	int32_t probes_n, urgent_probes_n;
};

void lag_watch_init(struct lag_watch *watch, int64_t window_ms, uint64_t seed);
void lag_watch_release(struct lag_watch *watch);
/* NULL: no group reads the partition. */
struct log_ends *lag_watch_find(const struct lag_watch *watch, const struct log_key *key);

void lag_watch_begin_pass(struct lag_watch *watch);
/* Calls on_suspect for each group that may have a finding. Returns how many groups and offsets it has looked at. */
uint32_t shard_watch(struct shard *s, struct lag_watch *watch, void (*on_suspect)(void *ctx, struct str group),
		     void *ctx);
/* Forgets the partitions that no group has used. */
void lag_watch_end_pass(struct lag_watch *watch);
/* The shard is that of the probe's group. */
void shard_probed(struct shard *s, const struct lag_watch *watch, const struct lag_probe *probe,
		  const struct lag_probe_result *result);

#endif
