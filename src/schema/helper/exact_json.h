/*
 * exact_json.h - JSON values whose numbers keep their digits.
 *
 * jansson has only 64-bit integers and doubles. So each number is stored as text, in a table of the process, and the
 * tree has its place there as an integer. json_is_number() holds for it, but json_integer_value() and json_equal() are
 * meaningless.
 */
#ifndef SCHEMA_HELPER_EXACT_JSON_H
#define SCHEMA_HELPER_EXACT_JSON_H

#include <jansson.h>

#include "base/buf.h"

struct decimal;
struct str;				/* its header is not for C++ */

/* A new value, or NULL. The flags are 0 or JSON_REJECT_DUPLICATES. error may be NULL. */
json_t *exact_json_parse(struct str text, size_t flags, json_error_t *error);
/* Says why a text is refused, here or by json_scan(). */
void exact_json_explain(struct str text, size_t flags, json_error_t *error);
void exact_json_append(const json_t *value, struct buf *out);
/* The same with sorted members, and one spelling for each number. Equal values give equal texts. */
void exact_json_append_canonical(const json_t *value, struct buf *out);
/* A new value in which the members are sorted by name, and with `is_deep` also those of all objects inside it. */
json_t *exact_json_sort(json_t *value, bool is_deep);
/* Numbers that were parsed after the mark was taken are forgotten by exact_json_release(). */
size_t exact_json_mark(void);
void exact_json_release(size_t mark);

/* NULL unless it is a number. It is valid until the next text is parsed, as is the result of the next function. */
const char *exact_json_get_text(const json_t *value);
bool exact_json_get_decimal(const json_t *value, struct decimal *ret);
/* Fails unless it is written as an integer, and fits. */
bool exact_json_get_integer(const json_t *value, int64_t *ret);
/* 1 equals 1.0, at any depth. */
bool exact_json_equal(json_t *a, json_t *b);

#endif
