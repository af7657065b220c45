/*
 * inspect.h - finds what a log has lost of the records that were durable: damaged bytes and missing files.
 *
 * It only reads. The storage process uses it to report a range, and `moldau log repair` to decide what to replace.
 * Whatever is wrong at or after the durable end is a torn tail, which recovery truncates, and is not reported.
 */
#ifndef LOG_INSPECT_H
#define LOG_INSPECT_H

#include "log/log.h"

struct log_damage {
	uint64_t segment;		/* base offset of the file that is damaged, or that the missing part follows */
	uint64_t pos, bytes;		/* the damaged bytes of that file; bytes is 0 if only data is missing */
	int64_t first_offset, end_offset;	/* the offsets that are lost: [first_offset, end_offset) */
	int32_t epoch;			/* leader epoch of the last good batch before it; -1: none is known */
};

struct log_inspection {
	const struct log_replica *replica;
	int64_t log_start;
	int64_t durable_end;
	int64_t from;			/* the search may skip what is before this offset */
	bool one_segment;		/* it ends with the segment that holds `from` */
	/* Called in offset order. It returns false to end the search. */
	bool (*on_damage)(void *ctx, const struct log_damage *damage);
	void (*on_batch)(void *ctx, uint32_t bytes);	/* progress; may be NULL */
	void *ctx;
};

/* Checks every batch with its CRC. An error means that a file could not be read; nothing is concluded from it. */
int log_inspect(const struct log_inspection *in) MUST_CHECK;

/*
 * A closed segment of `bytes` bytes has batches up to offset `end`, and the next file starts at next_base > end.
 * Returns OK if compaction explains the gap, E_DAMAGED if data is missing, or the error of a read.
 */
int log_check_gap(const struct log_replica *r, uint64_t base, uint64_t bytes, uint64_t end,
		  uint64_t next_base) MUST_CHECK;

#endif
