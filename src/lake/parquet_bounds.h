/* parquet_bounds.h - the lowest and the highest value of a column, in Parquet's form and in Iceberg's. */
#ifndef LAKE_PARQUET_BOUNDS_H
#define LAKE_PARQUET_BOUNDS_H

#include "lake/parquet_schema.h"

#define BOUND_BYTES 32			/* of a string or a binary value that is not truncated */

struct extreme {
	int64_t number;			/* a float has been mapped to an integer that sorts as it does */
	uint8_t len;			/* above BOUND_BYTES: the value may be longer still */
	uint8_t bytes[BOUND_BYTES + 1];
};

struct bounds {				/* starts zeroed */
	bool has_value;
	int64_t nans;
	struct extreme lowest, highest;
};

struct parquet_bound {
	struct column_bound value;
	bool is_exact;
};

/* The values are in the PLAIN encoding, except that a boolean has a byte. */
void bounds_add(struct bounds *bounds, const struct parquet_field *field, struct bytes values);
void bounds_for_iceberg(const struct bounds *bounds, const struct parquet_field *field, struct column_statistics *ret);
/* False: the file is to have none. */
bool bounds_for_parquet(const struct bounds *bounds, const struct parquet_field *field, struct parquet_bound *ret_lower,
			struct parquet_bound *ret_upper);

#endif
