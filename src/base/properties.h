/*
 * properties.h - the syntax of Java properties files, as java.util.Properties.load() reads it: comments, the
 * separators "=", ":" and white space, continuation lines, escapes, and LF, CR or CRLF at the end of a line. When a
 * name is repeated, the last value counts.
 *
 * Names and values come out as UTF-8. The parser differs from Java's in these points:
 * - A byte order mark is skipped, and UTF-16 with such a mark is decoded.
 * - Valid UTF-8 is taken as UTF-8. Only other bytes are ISO 8859-1, which Java assumes for all.
 * - A malformed \u escape is no error: the entry is marked, and its value is the text as written.
 * - A NUL character in a name or a value is an error. Half of a surrogate pair becomes U+FFFD.
 */
#ifndef BASE_PROPERTIES_H
#define BASE_PROPERTIES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"

/* Entries of one file, repeated ones included. Kafka has fewer than 400 settings. */
#define PROPERTIES_MAX 10000

struct property {
	char *name, *value;
	char *literal;		/* the value's bytes as written, escapes included; continuation lines are joined */
	char *literal_line;	/* the same up to the end of the entry's first line, with a backslash there */
	const char *file;	/* borrowed; NULL: the entry comes from properties_set() */
	uint32_t line;		/* where the entry starts, from 1 */
	bool malformed;		/* the value has a bad \u escape, and equals literal */
};

/* Starts zeroed. The entries are in the order of the file, and their strings belong to it (mem_free). */
struct properties {
	struct property *v;
	uint32_t n;
	bool keep_bytes;	/* set before parsing: bytes that are not UTF-8 stay as they are */
};

/*
 * Adds the entries of a file's text. OK, or E_BAD or E_LIMIT with "FILE:LINE: reason" in err[cap]. The caller
 * releases the list in either case.
 */
int properties_parse(struct properties *list, const char *file, const char *text, size_t len, char *err, size_t cap);
/* Sets one entry, without any unescaping. */
void properties_set(struct properties *list, const char *name, size_t name_len, const char *value);
/* NULL: there is no such entry. */
struct property *properties_find(const struct properties *list, const char *name);
/* Removes the white space after each value, as Kafka does with its settings. */
void properties_trim(struct properties *list);
void properties_release(struct properties *list);

/* A warning about a value that probably does not mean what its author meant; NULL: there is none. */
const char *property_suspicion(const struct property *p);
/* Replaces an entry's value with a copy of len bytes. */
void property_replace(struct property *p, const char *value, size_t len);
/* Appends a line that properties_parse() reads back as this name and value, if they are UTF-8 or with keep_bytes. */
void property_write(struct buf *b, const char *name, const char *value);
/* Writes "FILE:LINE: what" to ret[cap], or only `what` for an entry without a file. */
void property_message(const struct property *p, const char *what, char *ret, size_t cap);

#endif
