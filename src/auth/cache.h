/*
 * cache.h - a copy of the tree's security nodes (records.h) that follows the quorum's change feed.
 *
 * The agent keeps one and publishes it as a snapshot, from which every process loads its own struct auth_state. A
 * snapshot is the msgpack array [[path, version, creation zxid, value], ...].
 *
 * Loading 10,000 ACLs takes each process milliseconds, which one more ACL must not cost. So the cache also records what
 * has changed since the snapshot, as a sequence of [path, version, creation zxid, old value or nil, new value or nil].
 * After AUTH_CHANGES_MAX of them, a new snapshot is due.
 */
#ifndef AUTH_CACHE_H
#define AUTH_CACHE_H

#include <stdbool.h>
#include <stdint.h>

#include "auth/records.h"
#include "base/buf.h"
#include "base/err.h"
#include "base/str.h"

#define AUTH_CHANGES_MAX 512

struct auth_cache {			/* starts zeroed */
	struct auth_node **nodes;	/* sorted by path */
	uint32_t n, cap;
	bool has_snapshot;		/* and `changes` has all since; false: a snapshot is due */
	struct buf changes;
	uint32_t changes_n;
};

/* Whether a path is one of the security directories or lies below one. */
bool auth_cache_covers(struct str path);
bool auth_cache_has(const struct auth_cache *m, struct str path);
/*
 * Creates, replaces or (value null) deletes a node. E_VERSION: a newer release wrote it. E_BAD: it is malformed. In
 * both cases the node is kept, and auth_state_load() leaves it out.
 */
int auth_cache_apply(struct auth_cache *m, struct auth_origin origin, struct bytes value) MUST_CHECK;
void auth_cache_encode(const struct auth_cache *m, struct buf *snapshot);
/* That snapshot has been published, so changes are recorded from here on. */
void auth_cache_begin_changes(struct auth_cache *m);
/* Leaves it empty and usable. */
void auth_cache_release(struct auth_cache *m);

#endif
