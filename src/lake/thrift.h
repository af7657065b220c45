/* thrift.h - writes Thrift's compact protocol, as far as Parquet's metadata needs it. */
#ifndef LAKE_THRIFT_H
#define LAKE_THRIFT_H

#include "base/buf.h"
#include "base/str.h"

#define THRIFT_DEPTH_MAX 8
#define THRIFT_ELEMENT 0		/* in place of a field's id: the value is an element of a list */

enum thrift_type { THRIFT_I32 = 5, THRIFT_I64 = 6, THRIFT_BINARY = 8, THRIFT_LIST = 9, THRIFT_STRUCT = 12 };

/* It starts within the outermost structure, with only `out` set. The fields of a structure come by rising id. */
struct thrift {
	struct buf *out;
	unsigned depth;
	uint8_t last_ids[THRIFT_DEPTH_MAX];
};

void thrift_bool(struct thrift *t, uint8_t id, bool value);
void thrift_i32(struct thrift *t, uint8_t id, int32_t value);
void thrift_i64(struct thrift *t, uint8_t id, int64_t value);
void thrift_binary(struct thrift *t, uint8_t id, struct bytes value);
/* Its n elements follow. A list has no end. */
void thrift_list(struct thrift *t, uint8_t id, enum thrift_type element, size_t n);
void thrift_begin(struct thrift *t, uint8_t id);
/* Ends a structure, and at last the outermost one. */
void thrift_end(struct thrift *t);

#endif
