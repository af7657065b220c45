/*
 * tier_read.h - part_read(), part_aborted() and part_find_time() for offsets that have left the disk.
 *
 * They read the files of the tier process's cache. A range never leaves one file, and is released by
 * part_range_release(). E_AGAIN is a cold range, as there. E_IO is a failure of the store or of the cache, which says
 * nothing about the replica and is worth a retry.
 */
#ifndef BROKER_TIER_READ_H
#define BROKER_TIER_READ_H

#include "broker/tier_client/tier_client.h"

/* An empty range: the data is on its way. */
int tier_read(const struct tier_query *q, int64_t limit_offset, uint32_t max_bytes, bool min_one,
	      struct part_range *ret) MUST_CHECK;
/* Whether tier_read() would find data now. */
bool tier_is_readable(const struct tier_query *q);
/* Directly after a tier_read() that gave a range up to `to`. E_LIMIT: there are more than max. */
int tier_read_aborted(const struct tier_query *q, int64_t to, struct part_aborted *v, uint32_t max,
		      uint32_t *ret_n) MUST_CHECK;
/*
 * The first batch from the query's offset on that has a timestamp >= ts. With an empty range the search goes on at its
 * next_offset, which may be local; if that is the query's offset, it has to wait for the tier process.
 */
int tier_find_time(const struct tier_query *q, int64_t ts, struct part_range *ret) MUST_CHECK;

#endif
