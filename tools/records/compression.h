/*
 * compression.h - compresses record batches on several CPUs.
 *
 * gzip takes more than ten times as long as all else that `moldau produce` does for a record, and batches do not
 * depend on each other.
 */
#ifndef TOOLS_RECORDS_COMPRESSION_H
#define TOOLS_RECORDS_COMPRESSION_H

#include "base/err.h"
#include "base/str.h"

struct compression {
	unsigned codec;
	unsigned threads_max;		/* including the caller's */
	void (*on_pause)(void *ctx);	/* on the caller's thread, before each batch that it takes */
	void *ctx;
};

/* Replaces each uncompressed batch, which is from mem_alloc(). After an error, any of them may be as it was. */
int compression_run(const struct compression *compression, struct bytes *const *batches, uint32_t n) MUST_CHECK;

#endif
