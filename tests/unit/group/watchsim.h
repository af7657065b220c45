/*
 * watchsim.h - applications around one coordinator, in simulated time and with default timers.
 *
 * The shard, the rounds, the findings and the table of readers are the production objects. The logs, the clients and
 * the requests between brokers are models.
 */
#ifndef TESTS_WATCHSIM_H
#define TESTS_WATCHSIM_H

#include <stdbool.h>
#include <stdint.h>

#define SECOND INT64_C(1000)
#define MINUTE (60 * SECOND)
#define HOUR (60 * MINUTE)
#define DAY (24 * HOUR)
#define TICK (5 * SECOND)
#define PAST (6 * DAY)			/* for which the logs may have records before the time 0, a Monday's midnight */
#define TIME_MAX (8 * DAY)
#define PARTITIONS 6
#define MEMBERS_MAX 6
#define FAST 2000.0			/* records a second */

struct sim_log {
	double rate, fraction;		/* records a second; and the part of one that has arrived */
	int64_t end;
	int64_t open;			/* the first offset of an open transaction; -1: there is none */
	int64_t void_from, void_to;	/* the latest markers and aborted records */
	int64_t ends[(PAST + TIME_MAX) / MINUTE + 2];	/* in each minute */
};

struct sim_member {
	char id[64];			/* empty: it has not joined */
	bool is_running;
	uint16_t port;
};

struct sim_cursor {
	int64_t fetched, done, committed;	/* the last is -1 at first */
	double fraction;
	int owner;			/* -1: none */
	bool is_paused;
};

struct sim_app {
	const char *group;
	const char *assignor;
	int topic;
	int partitions;			/* that the client knows of */
	int32_t poll_interval_ms;
	int64_t prefetch;		/* records */
	bool is_shared, is_memberless, reads_committed;
	int32_t session_ms;
	int64_t limit_ms;		/* delay.warning.ms */
	int64_t commit_shift;		/* is added to what it commits */
	struct sim_member members[MEMBERS_MAX];
	struct sim_cursor at[PARTITIONS];
};

extern struct sim {
	int64_t now;
	int partitions;			/* of both topics */
	struct sim_log logs[2][PARTITIONS];
	struct sim_app apps[2];
	const char *warning;		/* the code of one that the last round has found; NULL: none */
} sim;

/* Topic 0 gets ten records a second in each partition. The first application is a Java consumer of it. */
void sim_begin(uint64_t seed);
void sim_end(void);
/* Records arrive, members send heartbeats and follow rebalances, and a round is made if one is due. */
void sim_tick(void);
/* Another broker becomes the coordinator. */
void sim_fail_over(void);
/* Whether `moldau groups describe` offers to skip a record. */
bool sim_offers_skip(void);
/* What it says first; valid until the next tick. */
const char *sim_finding(void);
int64_t sim_random(int64_t below);
void sim_set_rate(double rate);
/* Gives a partition of topic 0 the records that its rate has brought in so much of the past. */
void sim_fill(int partition, int64_t ms);
/* In each partition of topic 0. */
void sim_begin_transaction(void);
void sim_end_transaction(bool commits);

/* A new process, which is a member unless the application has none. */
void app_start(struct sim_app *app, int member);
void app_leave(struct sim_app *app, int member, const char *reason);
void app_kill(struct sim_app *app, int member);
/* Each partition that has a running owner and is not paused is fetched, and so many records a second are processed. */
void app_consume(struct sim_app *app, double rate);
void app_seek_to_commit(struct sim_app *app, int partition);
/* What is processed: in all partitions that have a running owner, in those where that has changed, or in one. */
void app_commit_all(struct sim_app *app);
void app_commit_changed(struct sim_app *app);
void app_commit_partition(struct sim_app *app, int partition);
/* For a share group: everything below start is finished, and so many later records. */
void app_store_share_state(struct sim_app *app, int partition, int64_t start, int32_t finished);
void app_renew_lock(const struct sim_app *app, int partition);

#endif
