/* locks.h - reads the Object Lock of many objects, several at a time, and extends those that end too soon. */
#ifndef BACKUP_LOCKS_H
#define BACKUP_LOCKS_H

#include "base/buf.h"
#include "io/store.h"

#define BACKUP_LOCK_LANES_MAX 32

struct backup_locks {			/* zero but for these first members */
	struct store *store;		/* which has_versions */
	uint32_t lanes;			/* requests in flight */
	const struct buf *keys;		/* TIER_KEY_MAX bytes each */
	struct store_lock rule;		/* a lock that ends before extend_below_s gets its period, if it has one */
	int64_t extend_below_s;
	const bool *is_cancelled;	/* may be NULL */
	void (*done)(struct backup_locks *locks, int err);
	void *user;

	/* Of all runs. A missing object does not count. */
	uint64_t objects;
	int64_t first_end_s;		/* of the lock that ends first; 0: an object has none */
	char message[STORE_MESSAGE_BYTES];	/* after an error */
	const char *hint;

	/* Private. */
	struct store_op ops[BACKUP_LOCK_LANES_MAX];
	size_t next;
	uint32_t in_flight;
	int err;
};

/* done() comes exactly once, perhaps inside the call. Then it may run again, with other keys. */
void backup_locks_run(struct backup_locks *locks);

#endif
