/*
 * reflect.h - the fields of a decoded message by their names in proto/, for code that treats many APIs alike.
 *
 * A field that the message's version lacks does not exist: it reads as null, 0 or empty, and cannot be set.
 */
#ifndef WIRE_REFLECT_H
#define WIRE_REFLECT_H

#include <stdbool.h>
#include <stdint.h>

#include "wire/wire.h"

/* A structure, or an element of an array of strings or numbers. For such an element, the field name is NULL. */
struct reflect {
	const struct wire_type *type;	/* of a structure */
	const struct wire_field *array;	/* that holds a string or number */
	void *object;
	int16_t version;
};

struct reflect_array {
	const struct wire_field *field;
	uint8_t *elements;
	int32_t n;			/* a null array has 0 */
	int16_t version;
};

static inline struct reflect reflect_of(const struct wire_type *type, int16_t version, void *object)
{
	return (struct reflect){ .type = type, .object = object, .version = version };
}

/* NULL: this version has no such field. */
const struct wire_field *reflect_field(const struct wire_type *type, int16_t version, const char *name);
bool reflect_has(struct reflect r, const char *name);
struct str reflect_str(struct reflect r, const char *name);
int64_t reflect_number(struct reflect r, const char *name);
const struct uuid *reflect_uuid(struct reflect r, const char *name);
/* False: there is no such field. */
bool reflect_set_number(struct reflect r, const char *name, int64_t value);
void reflect_set_str(struct reflect r, const char *name, struct str value);
/* Copies one string, number or uuid, if both fields exist and are of one kind. */
void reflect_copy(struct reflect to, const char *to_name, struct reflect from, const char *from_name);
/* The same for all fields of equal names. */
void reflect_copy_shared(struct reflect to, struct reflect from);

struct reflect_array reflect_array(struct reflect r, const char *name);
struct reflect reflect_at(struct reflect_array a, int32_t i);
void reflect_move(struct reflect_array a, int32_t to, int32_t from);
void reflect_truncate(struct reflect r, const char *name, int32_t n);
/*
 * Adds a structure with default values to an array that is empty, was filled by this function or was passed to
 * reflect_make_appendable(). Earlier elements may move. The result's type is NULL if the arena is full.
 */
struct reflect reflect_append(struct reflect r, const char *name, struct arena *arena);
bool reflect_make_appendable(struct reflect r, const char *name, struct arena *arena);

#endif
