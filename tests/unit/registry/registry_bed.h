/* registry_bed.h - a registry's decisions over a log in memory, with a stand-in for moldau-schema. */
#ifndef TESTS_REGISTRY_BED_H
#define TESTS_REGISTRY_BED_H

#include "registry/call.h"

struct bed_record {
	int64_t offset;
	struct bytes key, value;
};

struct registry_bed {
	struct registry_view view;
	struct bed_record *records;
	size_t records_n, records_capacity;
	int64_t end;
	int questions;			/* to the stand-in, in the last request */
};

void bed_init(struct registry_bed *bed);
void bed_release(struct registry_bed *bed);
/* Appends a copy of the record, and applies it. */
void bed_append(struct registry_bed *bed, struct bytes key, struct bytes value);
/* Builds the state again from the records. */
void bed_reload(struct registry_bed *bed);
/* Keeps the last record of each key. With `tombstones` false it then drops those that are tombstones. */
void bed_compact(struct registry_bed *bed, bool tombstones);
/*
 * Runs a request to its end, and commits what it writes. The caller frees the result. A schema is valid unless it has a
 * question mark, its spaces do not count, and it is incompatible with any other if it has an exclamation mark.
 */
struct registry_call *bed_call(struct registry_bed *bed, const char *method, const char *target, struct str body);
/* All that the state has, in an order that does not depend on its history. The caller frees it. */
char *bed_describe(struct registry_bed *bed);

#endif
