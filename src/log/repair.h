/*
 * repair.h - gives up the lost ranges of a log that has no other copy, and keeps everything else.
 *
 * A lost range is replaced by batches without records, so every other record keeps its offset, no offset is used twice
 * and consumers read past the range. A segment that is rewritten stays beside the new one as <name>.damaged. No broker
 * may use the log meanwhile. An interrupted repair can be run again.
 */
#ifndef LOG_REPAIR_H
#define LOG_REPAIR_H

#include "log/inspect.h"

/* damage: everything that log_inspect() found, in its order. */
int log_repair(const struct log_replica *r, const struct log_damage *damage, uint32_t n) MUST_CHECK;

/* The steps of `moldau log repair`, in this order. The inspection comes with its replica and its callbacks. */
int log_repair_read_bounds(struct disk *disk, const char *directory, struct log_inspection *in) MUST_CHECK;
int log_repair_inspect(struct log_inspection *in) MUST_CHECK;
int log_repair_apply(struct disk *disk, const struct log_replica *r, const struct log_damage *damage,
		     uint32_t n) MUST_CHECK;

#endif
