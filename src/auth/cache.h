/*
 * cache.h - a copy of the tree's security nodes (records.h) that follows the quorum's change feed.
 *
 * The agent keeps one and publishes it as a snapshot, from which every process loads its own struct auth_state. A
 * snapshot is the msgpack array [[path, version, creation zxid, value], ...].
 *
 * Loading 10,000 ACLs takes each process milliseconds, which one more ACL must not cost. So the cache also records what
 * has changed since the snapshot, as a sequence of [path, version, creation zxid, old value or nil, new value or nil].
 * Each publication writes all of them again, so a new snapshot is due when AUTH_WRITTEN_CHANGES_MAX have been written.
 * That takes 512 single changes, but more if they come in batches. AUTH_CHANGES_MAX bounds what a process that lags has
 * to merge at once.
 */
#ifndef AUTH_CACHE_H
#define AUTH_CACHE_H

#include <stdbool.h>
#include <stdint.h>

#include "auth/records.h"
#include "base/buf.h"
#include "base/err.h"
#include "base/str.h"

#define AUTH_WRITTEN_CHANGES_MAX (512 * 512 / 2)
#define AUTH_CHANGES_MAX 4096

struct auth_cache {			/* starts zeroed */
	struct auth_node **nodes;	/* sorted by path */
	uint32_t n, cap;
	bool has_snapshot;		/* and `changes` has all since; false: a snapshot is due */
	struct buf changes;
	uint32_t changes_n;
	uint32_t written_n;		/* the sum of changes_n over the publications since the snapshot */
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
/* The changes have been published. */
void auth_cache_count_publication(struct auth_cache *m);
/* Leaves it empty and usable. */
void auth_cache_release(struct auth_cache *m);

#endif
