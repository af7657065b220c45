/*
 * readers.h - from which offset each connection has fetched a partition last, in the broker's shared pages.
 *
 * Coordinators ask for it when a group does not commit (group/health/progress.h). Several slots of the partition table
 * share a set of entries, in which the one that has been idle longest gives way. Workers write without a lock: if two
 * take an entry at once, it is wrong until the next Fetch, and nothing but a warning depends on it.
 *
 * A share group has an entry too, which only says when one of its members has renewed a lock.
 */
#ifndef IPC_READERS_H
#define IPC_READERS_H

#include <stdatomic.h>

#include "base/str.h"
#include "ipc/bell.h"

#define READER_SETS_MAX 1024u		/* 512 KiB */
#define READERS_IN_SET 16

struct reader_entry {
	_Atomic uint64_t key;		/* of the partition and the client; 0: it was never used */
	_Atomic uint64_t position;	/* the offset << 1 | whether the response had records */
	_Atomic int64_t rewound_to;
	_Atomic uint32_t seen_ms;	/* the low half of the monotonic clock */
	_Atomic uint16_t port, rewinds;
};

/* The READERS_IN_SET entries of the slot's set. */
struct reader_entry *bell_readers(struct bells *b, uint32_t slot);

struct reader_fetch {			/* one partition of a consumer's Fetch that had no error */
	const struct uuid *topic;
	int32_t partition;
	int32_t client;			/* wire/reader_id.h */
	uint16_t port;
	int64_t offset;
	bool has_records;
};

struct reader_seen {
	int32_t client;
	int32_t rewinds;		/* how often its client has asked again for rewound_to. It wraps. */
	int64_t offset, rewound_to, idle_ms;
};

void readers_note(struct reader_entry *set, const struct reader_fetch *fetch, uint64_t now_ms);
/* Returns how many it has listed, or -1 if the set is so busy that a reader may be missing. */
int32_t readers_list(const struct reader_entry *set, const struct uuid *topic, int32_t partition, uint64_t now_ms,
		     struct reader_seen ret[READERS_IN_SET]);

#endif
