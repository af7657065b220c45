/*
 * restore.h - how a cluster notices that its metadata went back in time, and how far it is with the consequences
 * (docs/internals/restore.md).
 *
 * Each term of a controller is an era with an id of its own. A broker remembers the era and the zxid of the newest
 * metadata that it has seen. A tree that was restored from a copy lacks that era, or has ended it before that zxid.
 *
 *   META_ERAS_PATH     [1, Raft generation, forced, [id, first zxid, id, first zxid ...]]  by the controller;
 *                      the last era begins with the node's own mzxid
 *   META_RESTORE_PATH  [1, resetting, leader epoch, [broker, enum restore_state, broker, enum restore_state ...]]
 *
 * Earlier releases ignore both nodes.
 */
#ifndef META_RESTORE_H
#define META_RESTORE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/str.h"

#define META_ERAS_PATH "/brokers/eras"
#define META_RESTORE_PATH "/brokers/restore"
#define META_ERAS_MAX 512
#define META_CLEANUP_PAUSED "log.cleanup.paused"

struct meta_era {
	int64_t id;			/* never 0 */
	int64_t first_zxid;
};

struct meta_eras {
	bool present;
	int32_t version;		/* of the node */
	int64_t generation;
	bool forced;			/* the first era followed --force-new-quorum */
	struct meta_era *v;		/* oldest first */
	uint32_t n;
};

/* Stored. */
enum restore_state {
	RESTORE_UNKNOWN,		/* the restore does not list the broker */
	RESTORE_AWAITED,
	RESTORE_DECLARED,		/* it is a replica of every partition of which it has a directory */
	RESTORE_GIVEN_UP,		/* by an operator */
};

struct restore_broker {
	int32_t id;
	enum restore_state state;
};

struct meta_restore {			/* the last one; it stays when it is complete */
	bool present;
	int32_t version;		/* of the node */
	bool resetting;			/* partitions may still have the leader and the ISR of the copy */
	int32_t leader_epoch;		/* the highest that a broker has seen before it */
	struct restore_broker *brokers;
	uint32_t brokers_n;
};

struct meta;
struct meta_change;

/* For state.c. */
bool meta_restore_covers(struct str path);
int meta_restore_apply(struct meta *m, const struct meta_change *c) MUST_CHECK;

/* Replaces *eras, whose array is freed with mem_free(). Errors as meta_apply(); there is then no era. */
int meta_eras_read(struct meta_eras *eras, const struct meta_change *c) MUST_CHECK;
/* 0: there is none. */
int64_t meta_current_era(const struct meta_eras *eras);
/* Whether a tree with these eras, now at now_zxid, has the change `zxid` of `era`. */
bool meta_eras_contain(const struct meta_eras *eras, int64_t now_zxid, int64_t era, int64_t zxid);
/* The node with one more era. forced: the earlier ones are left out, since their ends are not known. */
void meta_put_next_era(struct buf *b, const struct meta_eras *eras, int64_t id, int64_t generation, bool forced);

enum restore_state meta_restore_state(const struct meta_restore *r, int32_t broker);
/* Some broker may still have replicas that the metadata does not list. */
bool meta_restore_is_open(const struct meta_restore *r);
/* For a partition that has this epoch in the copy. Clients ignore a leader whose epoch they have seen exceeded. */
int32_t meta_restore_first_epoch(const struct meta_restore *r, int32_t leader_epoch);
void meta_put_restore(struct buf *b, const struct meta_restore *r);

#endif
