/*
 * share_window.h - the delivery state of one partition in one share group (KIP-932).
 *
 * Every offset below `start` is finished. The window has one entry for each offset from there to the last one that
 * was delivered or skipped; later offsets are available and were never delivered.
 *
 *     Available --acquire--> Acquired --accept--> Acknowledged
 *         ^                     |  |
 *         +--release, timeout---+  +--reject, or a release at the delivery limit--> [Archiving -->] Archived
 *
 * In a group with a dead-letter topic, a record is Archiving, and so not finished, until its letter is written.
 *
 * Invariants:
 *   SHARE-1 A record is acquired by at most one owner, and only its owner acknowledges it.
 *   SHARE-2 The durable state (start, finished records, delivery counts) only grows. So merging is commutative and
 *           idempotent, and a delayed or repeated write cannot undo a later one.
 *   SHARE-3 The window never has more than SHARE_WINDOW_MAX entries, and its first one is not finished.
 */
#ifndef GROUP_SHARE_WINDOW_H
#define GROUP_SHARE_WINDOW_H

#include <stdbool.h>
#include <stdint.h>

#define SHARE_WINDOW_MAX 10000		/* Kafka's upper bound of share.partition.max.record.locks */
#define SHARE_OFFSET_MAX (INT64_MAX - 2 * SHARE_WINDOW_MAX)

/* Both have the numbers of Kafka's protocol. */
enum share_state { SHARE_AVAILABLE, SHARE_ACQUIRED, SHARE_ACKNOWLEDGED, SHARE_ARCHIVING, SHARE_ARCHIVED };
enum share_ack { SHARE_ACK_GAP, SHARE_ACK_ACCEPT, SHARE_ACK_RELEASE, SHARE_ACK_REJECT, SHARE_ACK_RENEW };

struct share_record {
	union {
		int64_t deadline_ms;	/* of the lock, while it is acquired */
		uint64_t version;	/* of the window, since which it is Archiving */
	};
	uint32_t owner;			/* while it is acquired */
	int16_t deliveries;
	uint16_t state : 3;
	uint16_t rejected : 1;		/* while it is Archiving; this is not durable */
	uint16_t batch : 12;		/* records that were first delivered with it; 0: not known. Not durable */
};

struct share_window {			/* SHARE_WINDOW_EMPTY at first */
	int64_t start;			/* -1: not chosen yet */
	struct share_record *v;
	int32_t n, cap;
	int32_t archiving;		/* entries in that state */
	bool has_dropped;		/* a record at its delivery limit, without a letter. The owner clears it. */
	int64_t next_expiry_ms;		/* no lock expires before this */
	uint64_t version;		/* counts the changes of the durable state */
};
#define SHARE_WINDOW_EMPTY ((struct share_window){ .start = -1, .next_expiry_ms = INT64_MAX })

struct share_run {			/* consecutive offsets with the same state and delivery count */
	int64_t first, last;
	int8_t state;
	int16_t deliveries;
};

struct share_rules {
	int32_t window;			/* entries, at most SHARE_WINDOW_MAX */
	int32_t delivery_limit;
	int64_t deadline_ms;		/* of a lock that is taken or renewed now */
	bool dead_letters;
};

struct share_failure {			/* a record that is Archiving */
	int64_t offset;
	int16_t deliveries;
	bool rejected;			/* otherwise it has reached the delivery limit */
};

void share_window_release(struct share_window *w);

/* ---- durable state ---- */

/* Finishes everything below the offset. */
void share_window_advance(struct share_window *w, int64_t offset);
/* Merges a run of durable state into a window without acquired records. False: it is malformed or too far ahead. */
bool share_window_merge(struct share_window *w, struct share_run run);
/* The next run of the durable state, in which an acquired record is as it was before. *at is 0 at first. */
bool share_window_next_run(const struct share_window *w, int32_t *at, struct share_run *ret);
int32_t share_window_count_runs(const struct share_window *w);
/* Finished records after the start. */
int32_t share_window_finished(const struct share_window *w);

/* ---- delivery ---- */

/* The first offset that may be acquired, if the log has it; -1: the window is full. */
int64_t share_window_next(const struct share_window *w, const struct share_rules *rules);
/* Archives the available offsets of a range that has nothing to deliver, as far as the window reaches. */
void share_window_skip(struct share_window *w, const struct share_rules *rules, int64_t first, int64_t last);
/* The log now starts at this offset. Records that have or may get a dead letter stay, even if they are below it. */
void share_window_expire(struct share_window *w, const struct share_rules *rules, int64_t log_start);
/*
 * Acquires the first run of available offsets in [first, last]. False: there is none that the window reaches.
 * A record's last attempt is delivered alone, so that a record that crashes its consumers does not take its neighbors
 * with it: that run has one offset, and is only taken if `alone` says that nothing else was.
 */
bool share_window_acquire(struct share_window *w, const struct share_rules *rules, uint32_t owner, int64_t first,
			  int64_t last, bool alone, struct share_run *ret);
/* The range was delivered together for the first time. */
void share_window_note_batch(struct share_window *w, int64_t first, int64_t last);
/*
 * How many records may be delivered with this available one, itself included. 0: any number.
 * Once a record has used half of its attempts, each further one halves the batch in which it first came.
 */
int32_t share_window_retry_size(struct share_window *w, const struct share_rules *rules, int64_t offset);
bool share_is_last_attempt(const struct share_rules *rules, int32_t deliveries);
/* Kafka's error code for acknowledging the range. Offsets below the start are finished, which is no error. */
int16_t share_window_check_ack(const struct share_window *w, uint32_t owner, int64_t first, int64_t last);
/* For a range that passed the check. types: one for all offsets, or one for each. */
void share_window_ack(struct share_window *w, const struct share_rules *rules, int64_t first, int64_t last,
		      const int8_t *types, int32_t types_n);
/* Releases what the owner has acquired (0: nobody), and every lock whose deadline is not after now_ms. */
void share_window_unlock(struct share_window *w, const struct share_rules *rules, uint32_t owner, int64_t now_ms);

/* ---- dead letters ---- */

/* Lists the first records that were Archiving in this version of the window and still are. Returns their number. */
int32_t share_window_failures(const struct share_window *w, int32_t delivery_limit, uint64_t version,
			      struct share_failure *ret, int32_t max);
/* Finishes records that share_window_failures() has listed. */
void share_window_archive(struct share_window *w, const struct share_failure *failures, int32_t n);

#endif
