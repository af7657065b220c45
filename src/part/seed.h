/*
 * seed.h - carries the epochs and producers of the tier's end from the tier process to the recovery that empties a log.
 *
 * The file `tier-seed` is never synced: it counts only while the table has the reset, and so only while the page cache
 * has the file. All calls are made under the partition's lock.
 */
#ifndef PART_SEED_H
#define PART_SEED_H

#include "part/table.h"
#include "part/tier.h"

#define PART_SEED_FILE "tier-seed"

int part_seed_write(struct part_table *t, uint32_t slot, struct part_record *r,
		    const struct part_seed *seed) MUST_CHECK;
/*
 * Makes the epoch history and the producer snapshot of an emptied directory whose log is to begin at `end`. Without a
 * seed for that offset the history has only last_epoch, unless that is -1.
 */
int part_seed_apply(struct part_table *t, const char *directory, int64_t end, int32_t last_epoch) MUST_CHECK;
void part_seed_remove(struct part_table *t, const char *directory);

#endif
