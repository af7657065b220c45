/*
 * filter.h - the filters of `moldau consume --filter` and of the console's search. man/moldau-consume.1 has the rules.
 *
 *   filter     = term { ("or" | "||") term }
 *   term       = factor { ("and" | "&&") factor }
 *   factor     = ("not" | "!") factor | "(" filter ")" | path [ operator literal ]
 *   path       = ("value" | "key" | "headers" step) { step }
 *   step       = "." name | "[" (string | index | "*") "]"
 *   operator   = "==" | "=" | "!=" | "<" | "<=" | ">" | ">=" | "contains"
 *   literal    = string | number | "true" | "false" | "null"
 *
 * It works on JSON as text, so numbers of any size keep their digits. The time for a record is linear in its size.
 */
#ifndef SCHEMA_FILTER_H
#define SCHEMA_FILTER_H

#include "schema/field.h"

#define FILTER_BYTES_MAX 2000
#define FILTER_PARTS_MAX 64		/* comparisons, and the words that join them */
#define FILTER_DEPTH_MAX 16		/* of parentheses, and the steps of a path */

/* In this order, "and" is the least of its sides, and "or" the greatest. */
enum filter_verdict {
	FILTER_REJECTED,
	FILTER_UNKNOWN,			/* it depends on a key or value that could not be decoded */
	FILTER_ACCEPTED,
};

/* NULL: why (SCHEMA_WHY_BYTES) says what is wrong, and where. */
struct filter *filter_parse(struct str text, char *why);
/* filter may be NULL. */
void filter_free(struct filter *filter);
bool filter_reads_key(const struct filter *filter);
bool filter_reads_value(const struct filter *filter);
/* The fields are those of the record. They are decoded as needed, so it may block. */
enum filter_verdict filter_apply(struct filter *filter, const struct batch_record *record, struct field *key,
				 struct field *value);

#endif
