/*
 * format.h - Avro, Protobuf and JSON Schema behind one interface, inside moldau-schema.
 *
 * With hostile input, a call may run for long or use up the memory, and libprotobuf may crash; the limits of the
 * process deal with that. Loaded schemas are never freed. All JSON but the definition is that of exact_json.h.
 */
#ifndef SCHEMA_HELPER_FORMAT_H
#define SCHEMA_HELPER_FORMAT_H

#include <jansson.h>
#include <stdbool.h>

#include "base/buf.h"
#include "schema/helper/exact_json.h"
#include "schema/helper/json_scan.h"
#include "schema/protocol.h"

#define FORMAT_DEPTH_MAX 200		/* of nested values and types */
#define FORMAT_PATH_STEPS 32

/* Only Protobuf's data differs by it: it begins with the indexes of its message. */
enum framing {
	FRAMING_NONE,
	FRAMING_CONFLUENT,
	FRAMING_GLUE,
	FRAMING_GIVEN,			/* of encoding: Confluent's indexes stand before the JSON */
};

struct conversion {
	const uint8_t *in;
	size_t in_len;
	enum framing framing;
	bool wants_row;			/* of decoding; otherwise JSON */
	struct buf *out;
	char why[SCHEMA_WHY_BYTES];
	char unknown_field[SCHEMA_WHY_BYTES];	/* the path of a value that the row lacks, or "" */
	struct {
		const char *name;	/* NULL: an element */
		size_t len_or_index;
	} path[FORMAT_PATH_STEPS];	/* to the value at hand, as far as there is room */
	size_t path_n;
	int depth;
	json_t *flaws;			/* those that format_flaw() tolerates, as the names of an object; may be NULL */
	bool collects_flaws;		/* it adds each one to them instead */
};

struct stored_form {			/* the options of SCHEMA_PARSE */
	bool is_normalized, is_serialized, is_lenient, is_strict, is_for_comparing;
};

struct compat;
struct shape;
struct shaper;

struct format {
	const char *name;
	void *(*load)(json_t *definition, struct conversion *c);	/* NULL: c->why says why not */
	bool (*decode)(void *schema, struct conversion *c);
	bool (*encode)(void *schema, struct conversion *c);

	/* Rows (shape.h). The first removes from the input what names its variant; without it, there is only 0. */
	bool (*take_variant)(void *schema, struct conversion *c, uint32_t *ret);
	struct shape *(*describe)(void *schema, uint32_t variant, struct shaper *shaper);
	bool (*write_row)(void *schema, const struct shape *root, struct conversion *c);

	/* For the registry. Both fail if a definition is not valid, and free what they allocate. */
	bool (*store)(json_t *definition, const struct stored_form *form, struct conversion *c);
	bool (*compare)(json_t *reader, json_t *writer, struct compat *k, bool *ret_is_compatible);

	bool (*name_messages)(void *schema, struct conversion *c);	/* SCHEMA_MESSAGES; may be NULL */
};

struct loaded_schema {
	const struct format *format;	/* NULL: the slot is unused */
	void *schema;
	struct variant *variants;	/* those whose columns were needed */
	size_t variants_n;
};

extern const struct format avro_format, json_schema_format, protobuf_format;

/* Carries out one request of protocol.h, other than SCHEMA_BATCH and SCHEMA_PING. */
bool format_run(struct loaded_schema *slot, int operation, struct conversion *c);

/* The format that the definition names, or NULL. */
const struct format *format_find(struct conversion *c, const json_t *definition);

/* Sets c->why, with a path such as "items[2].price" in front. Returns false. */
bool format_fail(struct conversion *c, const char *message, ...) __attribute__((format(printf, 2, 3)));
/* The same for a flaw (protocol.h), but it returns true if that one is tolerated. */
bool format_flaw(struct conversion *c, const char *message, ...) __attribute__((format(printf, 2, 3)));
/* Notes that the schema has no field for the value at hand. */
void format_note_unknown_field(struct conversion *c);
/* Goes into the member of this name and length, or into an element if `name` is NULL. It borrows the name. */
void format_enter(struct conversion *c, const char *name, size_t len_or_index);
void format_leave(struct conversion *c);
/* The input as a new value, or NULL. A member that is given twice is refused, since one of its values would be lost. */
json_t *format_parse_input(struct conversion *c);
/* json_scan() of the input. */
bool format_scan_input(struct conversion *c, struct json_nodes *ret, struct buf *compact);
/* A schema's text as a new value, or NULL. */
json_t *format_parse_schema(struct conversion *c, const json_t *holder);
json_t *format_parse_text(struct conversion *c, const char *text, size_t len);
/* Whether the name is a word of the list, which has spaces between its words. */
bool format_is_listed(const char *name, const char *list);
/* "a string", "an object" */
const char *format_describe_type(const json_t *value);
/* decimal_to_real(), which fails the conversion if digits would be lost. */
bool format_read_real(struct conversion *c, const char *text, bool is_float, double *ret);
/* As decimal_parse() reads them. */
bool format_is_number(struct json_chars text);
/* For such a text. It must be whole, and from -most_negative to most. A negative result is in two's complement. */
bool format_read_integer(struct conversion *c, struct json_chars text, uint64_t most_negative, uint64_t most,
			 uint64_t *ret);
/* Appends a JSON string. Fails unless the text is UTF-8. */
bool format_put_string(struct conversion *c, const char *text, size_t len);
/* Appends a number, with `after_whole` if it looks like an integer. One that is not finite becomes a string. */
void format_put_real(struct conversion *c, double number, bool is_float, const char *after_whole);

#endif
