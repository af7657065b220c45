/* shape.h - parses a request's JSON body and checks it against a table of its members. */
#ifndef CONTROL_API_SHAPE_H
#define CONTROL_API_SHAPE_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

enum shape_type {
	SHAPE_OBJECT,			/* members */
	SHAPE_STRING,			/* min to max characters; one of `values` if that is set */
	SHAPE_TEXT,			/* min to max bytes, line breaks included */
	SHAPE_INTEGER,			/* min to max */
	SHAPE_NUMBER,			/* the same, and it may have a fraction */
	SHAPE_BOOLEAN,
	SHAPE_STRINGS,			/* an array of min to max strings */
	SHAPE_OBJECTS,			/* an array of min to max objects with these members */
	SHAPE_TAGS,			/* an object of strings, within MSK's limits for tags */
};

#define SHAPE_TAGS_MAX 50

/* A table of members ends with a row without a name. */
struct shape {
	const char *name;
	enum shape_type type;
	bool required;
	int64_t min, max;
	const struct shape *members;
	const char *values;		/* "A|B": the values that MSK accepts */
	/* If `feature` is set, it names what is not built, and only the values in `supported` are accepted: "false",
	 * "A|B", or NULL for none. */
	const char *feature, *supported;
	int element_chars_max;		/* of SHAPE_STRINGS; 0: 128 */
};

struct shape_error {
	char parameter[128];		/* the member's own name, for invalidParameter; "" for the whole body */
	char message[512];
};

/* Returns the body as a new object without its null members, or NULL with the error. */
json_t *shape_parse(const struct shape *members, const char *body, size_t len, struct shape_error *error);

#endif
