/*
 * ports.h - what a channel uses besides its topic (source.h): buckets, a catalog, and the decoder of values.
 *
 * All calls block, make ONE attempt, and end within a timeout. The channel decides what is repeated. A failure is
 * described in `why` (CHANNEL_WHY_BYTES), in words for an operator and without any secret.
 */
#ifndef CHANNEL_PORTS_H
#define CHANNEL_PORTS_H

#include <jansson.h>

#include "base/buf.h"
#include "base/str.h"

#define CHANNEL_WHY_BYTES 600
#define OBJECT_URL_BYTES 1400		/* s3://BUCKET/KEY, with the final 0 */
#define OBJECT_TAG_BYTES 128

/* ---- buckets ---- */

struct object_options {			/* NULL: not set */
	const char *if_tag;		/* only if the object has this ETag; "": only if there is no such object */
	const char *storage_class;
	const char *content_type;
};

/*
 * Objects are named by URLs: s3://BUCKET/KEY, also with s3a or s3n. A key may have any characters. Results:
 *   E_NOENT      the bucket exists, and the object does not
 *   E_CONFLICT   if_tag does not hold, or another conditional put is under way; nothing was stored
 *   E_PERM       the credentials are missing or refused
 *   E_LIMIT      the object is larger than the buffer's limit
 *   E_IO         anything else. What was to be stored or removed may have been, or may be at any later time.
 */
struct buckets {
	const struct buckets_calls *calls;
};

struct buckets_calls {
	/* Appends the object. ret_tag (OBJECT_TAG_BYTES) may be NULL, here and in put(). */
	int (*get)(struct buckets *buckets, const char *url, struct buf *ret, char *ret_tag, char *why);
	int (*put)(struct buckets *buckets, const char *url, struct bytes content, const struct object_options *options,
		   char *ret_tag, char *why);
	/* Within one bucket. E_NOENT: `from` does not exist. Of the options, if_tag is not used. */
	int (*copy)(struct buckets *buckets, const char *from, const char *to, const struct object_options *options,
		    char *why);
	/* OK also if there is no such object. */
	int (*remove)(struct buckets *buckets, const char *url, char *why);
	/* Appends to an array the URLs of the first `limit` objects that begin with `prefix`, sorted, in its scheme. */
	int (*list)(struct buckets *buckets, const char *prefix, size_t limit, json_t *ret_urls, char *why);
};

/* ---- the table in Iceberg's REST catalog ---- */

/*
 * *ret is the table's metadata, a new value. Results:
 *   E_NOENT      the catalog works, and has no such table
 *   E_CONFLICT   a requirement does not hold, or the table to create exists; nothing was changed
 *   E_PERM       the credentials are missing or refused
 *   E_BAD        the catalog has refused the request for another reason; nothing was changed
 *   E_IO         anything else. The change may have been made, or may be at any later time.
 */
struct catalog {
	const struct catalog_calls *calls;
};

struct catalog_calls {
	int (*load)(struct catalog *catalog, json_t **ret, char *why);
	/* request: a CreateTableRequest without its name. A missing namespace is created too. */
	int (*create)(struct catalog *catalog, const json_t *request, json_t **ret, char *why);
	/* request: { requirements, updates }. */
	int (*commit)(struct catalog *catalog, const json_t *request, json_t **ret, char *why);
};

/* ---- values into rows ---- */

struct decoding {
	struct bytes value;		/* not null */
	struct bytes schema_header;	/* the record's last header with the schema's id, or null */
	/* Results; they are valid until the next call. */
	struct bytes row;		/* lake/row.h; null: the value cannot be converted */
	const char *reason;		/* why not */
	bool is_unfit;			/* nothing is wrong with the value, but the table has no column that holds it */
	const char *type;		/* with a row: the name of its record or message; NULL or "": it has none */
	bool is_alternative;		/* its schema is a choice among several types */
	/* With a row, the path of one such field, or NULL: */
	const char *unstored;		/* it has a value, and no column */
	const char *bypassed;		/* its value is in another column than the one of its name */
};

/* A member that a column may have in memory: the names that it had before, and by which fields still find it. */
#define COLUMN_FORMER_NAMES "former-names"

struct table_columns {
	json_t *fields;			/* lake/row.h: those that come from values */
	int32_t last_id;		/* the highest field id that the table has ever used */
};

struct decoder {
	const struct decoder_calls *calls;
};

struct decoder_calls {
	/*
	 * The columns for a new table, all optional, with ids from 1: those of the schema's file, or of the subject's
	 * latest version, or none if the subject does not exist yet. ret->fields is a new value. OK; E_AGAIN: the
	 * registry or the decoder's process has failed; E_BAD: the schema cannot be used.
	 */
	int (*first_columns)(struct decoder *decoder, struct table_columns *ret, char *why);
	/*
	 * Rows have these columns from now on; it copies them. Fields are matched by name, and a column that a value
	 * lacks is null. Without may_evolve, fields that have no column are left out.
	 */
	void (*set_columns)(struct decoder *decoder, const struct table_columns *columns, bool may_evolve);
	/*
	 * Decodes the first *ret_n values, which is at least one if the result is OK, and bounds its own memory so.
	 * Otherwise *ret_n is 0, and the result is about the first value:
	 *   E_AGAIN      as for first_columns(); a failure that is not the value's fault never gives a reason
	 *   E_CONFLICT   its schema needs more or wider columns. ret_wanted has all columns, in a new value: the old
	 *                ones with their ids and in their order, and new ones with ids above the old last_id.
	 */
	int (*decode)(struct decoder *decoder, struct decoding *values, size_t n, size_t *ret_n,
		      struct table_columns *ret_wanted, char *why);
};

#endif
