/*
 * json_compat.h - whether every value that one JSON Schema allows is valid for another.
 *
 * The check looks for a proof, keyword by keyword, and reports each keyword of the reader for which it finds none. So
 * it may refuse an unusual change that is harmless. It accepts two changes without a proof, as Confluent documents: a
 * property may become required if it has a default, and "oneOf" is read as "anyOf".
 *
 * What the writer promises of a value is spread over several schemas, through "$ref" and "allOf". They are collected
 * as `facts`, any of which may prove a keyword. Each branch of the writer's "anyOf" or "oneOf" is a case of its own.
 */
#ifndef SCHEMA_HELPER_JSON_COMPAT_H
#define SCHEMA_HELPER_JSON_COMPAT_H

#include "schema/helper/compat.h"

enum {
	TYPE_NULL = 1,
	TYPE_BOOLEAN = 2,
	TYPE_INTEGER = 4,
	TYPE_FRACTION = 8,		/* any other number */
	TYPE_STRING = 16,
	TYPE_ARRAY = 32,
	TYPE_OBJECT = 64,
	TYPES_ALL = 127,
};

struct json_check {
	struct compat *k;
	json_t *reader_documents, *writer_documents;	/* of json_references.h */
	bool is_exact;			/* inside "not", where the two changes without a proof would be wrong ones */
};

struct facts {
	json_t *schemas;		/* the value is valid for each; an array among them marks a decided case */
	unsigned types;			/* which the value may have; 0: there is no such value */
	size_t position;		/* of the latest case among its branches */
	const char *reference;		/* the first "$ref" that was followed for that case, or NULL */
};

struct facts facts_new(unsigned types);
struct facts facts_copy(const struct facts *facts);
/* `schema` is a part of the writer, or NULL. */
void facts_add(const struct json_check *check, struct facts *facts, json_t *schema);
/* The keyword of one of the schemas, or NULL. */
json_t *facts_get(const struct facts *facts, size_t index, const char *keyword);
#define facts_count(facts) json_array_size((facts)->schemas)
void facts_release(struct facts *facts);

/* Whether `reader`, which may be NULL, allows every value that the facts allow. */
bool json_compat_covers(const struct json_check *check, json_t *reader, const struct facts *facts);
/* The same for one schema of the writer. */
bool json_compat_covers_schema(const struct json_check *check, json_t *reader, json_t *writer);
/* Whether the two are written alike, and so is all that they refer to. */
bool json_compat_is_same(const struct json_check *check, json_t *reader, json_t *writer);

/* json_compat_keywords.c: the same as json_compat_covers(), for the keywords that concern only one type of value. */
bool json_compat_covers_keywords(const struct json_check *check, json_t *reader, const struct facts *facts);

#endif
