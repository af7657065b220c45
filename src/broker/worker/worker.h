/*
 * worker.h - one worker process: what its parts share. (The entry points are in role.h.)
 *
 * A turn of the loop: frames are decoded and dispatched; appends are gathered per partition and
 * done at the turn hook, one write and one commit each; answers of the turn then leave in one
 * send per connection. Everything here is private memory of this process but the partition table, the
 * cluster image (read-only) and the shared pages of bells and counters.
 */
#ifndef BROKER_WORKER_H
#define BROKER_WORKER_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "broker/worker/append.h"
#include "broker/worker/away.h"
#include "broker/worker/audit.h"
#include "broker/worker/conn.h"
#include "broker/tallies.h"
#include "broker/pacing.h"
#include "broker/cluster_time.h"
#include "broker/worker/wait.h"
#include "meta/image.h"

struct codec;
struct fetch;
struct fetch_cache;
struct ledger;
struct part_batch;
struct relay;
struct tier_client;

#define WORKER_CREATING 64		/* names of topics whose creation was asked for lately */

struct creating {
	uint64_t at_us;
	int32_t len;
	char name[249];
};

struct worker_conf {			/* broker settings, read at the start */
	uint32_t fetch_max_bytes;	/* fetch.max.bytes, 1 GiB at most */
	uint32_t fetch_sessions;	/* max.incremental.fetch.session.cache.slots */
	uint64_t idle_us;		/* connections.max.idle.ms; 0: for ever */
	uint64_t quota_burst_us;	/* quota.window.num and quota.window.size.seconds */
	uint64_t quota_window_us;	/* the latter */
	bool auto_create;		/* auto.create.topics.enable */
	bool follower_reads;		/* replica.selector.class */
	uint32_t follower_silence_ms;	/* after which a leader without a lease takes itself for isolated */
	int release;			/* kafka.version, as in wire/kafka_release.h */
	int32_t describe_max;		/* max.request.partition.size.limit */
};

struct audit_limit {			/* of session_log() */
	uint64_t second;
	uint32_t lines, suppressed;	/* in that second; since the last line */
};

struct worker {
	struct role_env *env;
	struct worker_conf conf;
	struct image_limits limits;	/* of the newest image; before it, of the settings */
	struct image *im;		/* NULL: none published yet */
	uint64_t im_unread;		/* a generation that could not be read; the next tick tries again */
	uint64_t im_gen;
	struct away away;
	struct waits waits;
	struct conn *conns;
	uint32_t conns_n;
	uint64_t refused_log_us;	/* when a refused connection was last logged */
	uint64_t unsent_log_us, window_log_us, read_log_us;	/* broker/limit.h */
	struct audit_limit audit;
	struct audit_state audit_trail;
	uint64_t login_check_us;	/* when session_check_all() next looks for slow logins */
	struct arena guard_arena;	/* scratch memory of guard.c */
	struct arena errors_arena;	/* traffic/errors.c */
	uint32_t request_bytes_max;	/* see limit_requests() */
	uint64_t parked_bytes;		/* of all its requests */
	size_t decoded_max;		/* of one request, see worker_image() */
	size_t arena_max;		/* of the request and what its answer is made of */
	struct req *spare_reqs;
	uint32_t spare_reqs_n;
	struct reply *spare_replies;
	uint32_t spare_replies_n;
	struct part_batch *append_v;	/* PART_BATCHES_MAX, for one part_append() */
	struct fetch *fetch_ready;	/* long polls to look at in this turn */
	struct codec *codec;
	uint32_t unpacked;		/* bytes of batches, in this turn */
	struct codec *work_codec;	/* the same for env->work's thread */
	struct fetch_cache *sessions;
	struct creating creating[WORKER_CREATING];
	unsigned ticks;
	uint64_t beat_us;		/* the end of the last turn: a time that costs no reading of the clock */
	struct relay *agent, *mirror, *backup;
	struct relay *groups;
	struct relay *registry;		/* NULL: this broker runs no schema registry */
	struct tier_client *tier;
	struct ledger *ledger;		/* traffic/ledger.h */
	uint32_t gatherings;		/* DescribeTraffic requests that wait for other workers */
	struct verification *verifications;	/* txn_verify.c; those that are not sent yet come first */
	uint32_t verification_correlation;
	struct loop_timer tick;		/* heartbeat, image, retries of what was parked on a lock */
	_Atomic uint64_t *counters;
	bool draining;
	bool ready;
	bool holds_metadata;		/* conn.h, C8 */
	uint64_t no_broker_since_us;	/* since when the image has no live broker; 0: it has one */
	enum pacing behind;		/* BELL_BEHIND as last seen */
	uint64_t drain_until_us, logins_until_us;
	uint64_t list_bytes;		/* of batches that ListOffsets has in memory */
	uint64_t conversion_bytes;	/* of batches that fetch_convert.c has in memory */
	uint64_t list_until_us;		/* so long ListOffsets may go on in this turn; 0: none has begun */
};

static inline void count_add(struct worker *w, enum counter c, uint64_t n)
{
	/* Only this process writes its counters. */
	uint64_t v = atomic_load_explicit(&w->counters[c], memory_order_relaxed);

	atomic_store_explicit(&w->counters[c], v + n, memory_order_relaxed);
}

static inline uint64_t worker_now_us(struct worker *w)
{
	return w->env->clock->mono_us(w->env->clock);
}

static inline int64_t worker_time_ms(struct worker *w)
{
	return cluster_now_ms(w->env);
}

/* A new generation of the image replaces the old one, between two requests: nothing keeps views into it. Before each
 * request, so that whoever was told of a change by another process finds it here. */
void worker_image(struct worker *w);
/* Marks everyone in `mask` for `slot`; our own waiters are served at once. */
void worker_wake_mask(struct worker *w, uint64_t mask, uint32_t slot);

/* A search by time or a conversion waits for the memory that others of its kind hold. */
void worker_report_read_wait(struct worker *w);

/* api_fetch.c: looks again at the long polls that were woken. */
void fetch_run_ready(struct worker *w);

/* After the loop has ended, for tests and the simulator; a process just exits. */
void worker_free(struct role_env *env);

#endif
