/* parquet_dictionary.h - the distinct values of a column, numbered in the order in which they have come. */
#ifndef LAKE_PARQUET_DICTIONARY_H
#define LAKE_PARQUET_DICTIONARY_H

#include "lake/parquet_schema.h"

struct dictionary {
	struct buf plain;		/* the values, as a dictionary page has them */
	uint32_t n;
	uint32_t *offsets;		/* of each value in plain; room for half as many as there are slots */
	uint32_t *slots;		/* a hash table of the values' numbers plus 1; 0: free */
	uint32_t slots_n;		/* a power of 2 */
};

/* Its values have at most max_bytes together. */
struct dictionary *dictionary_new(size_t max_bytes);
/*
 * Writes the numbers of n values in the PLAIN encoding to ret_indexes. False: it cannot take them all. Then it has the
 * values that it had before, and is not to be asked again.
 */
bool dictionary_encode(struct dictionary *dictionary, const struct parquet_field *field, const uint8_t *values,
		       uint32_t n, uint32_t *ret_indexes);
size_t dictionary_memory(const struct dictionary *dictionary);
/* dictionary may be NULL. */
void dictionary_free(struct dictionary *dictionary);

#endif
