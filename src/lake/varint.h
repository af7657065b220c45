/* varint.h - the integers of variable length that Thrift, Parquet and Avro share. */
#ifndef LAKE_VARINT_H
#define LAKE_VARINT_H

#include "base/buf.h"

/* Base 128, the least significant group first. */
static inline void varint_put(struct buf *out, uint64_t value)
{
	uint8_t bytes[10];
	size_t n = 0;

	for (; value >= 0x80; value >>= 7)
		bytes[n++] = (uint8_t)(value | 0x80);
	bytes[n++] = (uint8_t)value;
	buf_put(out, bytes, n);
}

static inline void varint_put_zigzag(struct buf *out, int64_t value)
{
	varint_put(out, (uint64_t)value << 1 ^ (uint64_t)(value >> 63));
}

#endif
