/*
 * rebalances.h - why each group rebalanced, under either protocol, and whether it keeps doing so.
 *
 * An entry is one event that began a rebalance or came during it. The history is only in memory: it starts empty when
 * a shard is loaded. A group keeps its last REBALANCES_OF_GROUP_MAX entries, and when those of all shards of a port
 * take REBALANCES_BYTES_MAX, the oldest of any group go. Clients' texts are shortened, and made valid UTF-8.
 */
#ifndef GROUP_HEALTH_REBALANCES_H
#define GROUP_HEALTH_REBALANCES_H

#include "base/text.h"

#define REBALANCES_OF_GROUP_MAX 32
#define REBALANCES_BYTES_MAX (16 << 20)

struct group;
struct shard;

enum rebalance_cause {			/* in the order of their rows in proto/counters.def */
	REBALANCE_JOINED,
	REBALANCE_RETURNED,		/* a join of a process that had left without saying why */
	REBALANCE_LEFT,
	REBALANCE_POLL_INTERVAL,	/* a member left, and gave max.poll.interval.ms as its reason */
	REBALANCE_SESSION_TIMEOUT,
	REBALANCE_TIMEOUT,		/* a member did not take its part in a rebalance */
	REBALANCE_SUBSCRIPTION,
	REBALANCE_REQUESTED,		/* a classic member joined again for another reason */
	REBALANCE_TOPICS,		/* no member is the cause of this one and the next */
	REBALANCE_WRITE_FAILED,
	REBALANCE_CAUSES
};

struct rebalance_event {
	enum rebalance_cause cause;	/* JOINED and LEFT may become the cause that follows them */
	struct str member, client_id, client_host, reason;
	int32_t session_ms, poll_interval_ms;
	int64_t joined_ms;		/* of a member that goes; monotonic; -1: long ago */
	int32_t correlation;		/* of the member's request; 0: there is none */
};

struct rebalance {
	struct rebalance_event event;	/* its texts lie after the entry */
	int64_t mono_ms, wall_ms;
	int64_t duration_ms;		/* until the group was stable again; -1: it is not yet */
	bool is_first;			/* of its rebalance */
	bool was_last_member;
	bool has_returned;		/* a later entry shows that the member which left is back */
	struct rebalance *earlier;	/* of its group */
	struct rebalance *older, *newer;	/* of all groups */
	struct group *group;
	int32_t bytes;
};

struct rebalance_history {
	struct rebalance *latest;
	bool is_rebalancing;
	int64_t began_ms;		/* monotonic */
};

void rebalance_note(struct group *g, const struct rebalance_event *event);
/* Notes the event once the write that this operation leaves has succeeded. The group need not exist before that. */
void rebalance_note_write(struct shard *s, struct str group, const struct rebalance_event *event);
/* Call this after the write of rebalance_note_write() was replayed, or has failed. */
void rebalances_written(struct shard *s, bool has_succeeded);
/* Ends the rebalance of a group that is stable or empty. */
void rebalances_end(struct group *g);
/* For a consumer group or a streams group, whose state follows from those of its members. */
void rebalances_end_if_stable(struct group *g);
void rebalances_free(struct group *g);

const char *rebalance_cause_name(enum rebalance_cause cause);
/* "billing-1 on 10.0.0.7 left: the consumer is being closed" */
void rebalance_describe(const struct rebalance_event *event, struct text *out);

struct rebalance_churn {
	int32_t rounds;			/* of members that went one after the other; 0: the group is calm */
	int64_t period_ms;		/* since the first of the rounds */
	struct rebalance_event culprit;	/* the most frequent pair of a client and a cause; a view */
	int32_t culprit_times;
};

/* Whether members keep dropping out of the group and coming back. window_ms is group.stall.warning.ms. */
struct rebalance_churn rebalances_judge(const struct group *g, int64_t now_ms, int64_t window_ms);
/* How many consumers in a row have started since since_ms, and have failed or left the group empty. */
int32_t rebalances_count_runs(const struct group *g, int64_t since_ms);

struct group_ending {			/* how a group's last member ended; zero: not known */
	bool has_failed;		/* it has hung or died */
	int32_t poll_interval_ms;
	int64_t joined_ms, heard_ms;	/* monotonic */
};

struct group_ending rebalances_find_ending(const struct group *g);
/* What an operator can do about rebalances with this cause. */
const char *rebalance_advice(enum rebalance_cause cause);

#endif
