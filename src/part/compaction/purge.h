/*
 * purge.h - keeps the replicas of a compacted log from missing a tombstone or a transaction marker.
 *
 * To purge is to remove one whose delete.retention.ms is over. A replica that holds the value or the aborted records
 * and never gets it would serve them as soon as it leads.
 *
 * PURGE-1 A replica's purge offset lies after every tombstone and marker that its log may lack: those that it purged,
 *         and any record that was missing in what it copied from a leader. It is durable before the first is, or before
 *         a checkpoint lets recovery skip the second.
 * PURGE-2 A follower whose log ends below the leader's purge offset starts again with an empty log, unless it did that
 *         in this leader epoch and nothing was purged ahead of it since.
 * PURGE-3 A leader purges nothing that a follower which keeps fetching has still to copy, so that copying ends.
 * PURGE-4 A tombstone's delete.retention.ms begins only when all replicas have compacted past it, and it is purged only
 *         while they say so (broker/purge_limit.h). Otherwise a consumer could read the value from a replica that has
 *         not compacted yet, move to one that has already purged the tombstone, and keep the key for ever.
 */
#ifndef PART_PURGE_H
#define PART_PURGE_H

#include "part/part.h"

/* PURGE-3: the lowest log end of the followers that were heard within silence_ms; INT64_MAX if there is none. */
int64_t part_purge_limit(struct part_table *t, uint32_t slot, uint64_t now_ms, uint64_t silence_ms);
/* The log ends at or after it, or else the follower has to be checked. */
int64_t part_purge_offset(struct part_table *t, uint32_t slot);
/* PURGE-2, after part_record_progress() of this offset. To be asked again after records were read for the follower. */
bool part_follower_missed_purge(struct part_table *t, uint32_t slot, int32_t id, int64_t offset);

#endif
