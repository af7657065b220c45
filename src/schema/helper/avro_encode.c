/* avro_encode.c - JSON to Avro's binary encoding. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "schema/helper/avro_in.h"

/* NOLINTBEGIN(misc-no-recursion): at most FORMAT_DEPTH_MAX deep */

struct source {
	json_t *json;
	bool is_default;		/* it comes from the schema, which writes a decimal as bytes */
};

static bool set_value(struct conversion *c, const struct type *type, struct source from, avro_value_t *value);

static bool refuse_type(struct conversion *c, const struct type *type, const json_t *json)
{
	return format_fail(c, "expected %.200s, but it is %s", type->name, format_describe_type(json));
}

static bool check(struct conversion *c, int error)
{
	return error == 0 || format_fail(c, "%s", avro_strerror());
}

static bool set_integer(struct conversion *c, const struct type *type, const json_t *json, avro_value_t *value)
{
	int64_t number = json_integer_value(json);

	if (json_is_string(json) && type->logical != LOGICAL_NONE) {
		if (!logical_parse_time(type, json_string_value(json), &number))
			return format_fail(c, "expected a number, or a text such as %s",
					   type->logical == LOGICAL_DATE ? "2026-12-27" :
					   type->logical == LOGICAL_TIME ? "10:30:00" : "2026-12-27T10:30:00Z");
	} else if (!json_is_integer(json)) {
		return refuse_type(c, type, json);
	}
	if (type->kind == AVRO_INT64)
		return check(c, avro_value_set_long(value, number));
	if (number < INT32_MIN || number > INT32_MAX)
		return format_fail(c, "%lld is too large for an int", (long long)number);
	return check(c, avro_value_set_int(value, (int32_t)number));
}

static bool set_real(struct conversion *c, const struct type *type, const json_t *json, avro_value_t *value)
{
	const char *word = json_is_string(json) ? json_string_value(json) : "";
	double number = strcmp(word, "NaN") == 0 ? NAN : strcmp(word, "Infinity") == 0 ? INFINITY :
			strcmp(word, "-Infinity") == 0 ? -INFINITY : json_number_value(json);

	if (!json_is_number(json) && isfinite(number))
		return refuse_type(c, type, json);
	if (type->kind == AVRO_DOUBLE)
		return check(c, avro_value_set_double(value, number));
	if (isfinite(number) && !isfinite((float)number))
		return format_fail(c, "%g is too large for a float", number);
	return check(c, avro_value_set_float(value, (float)number));
}

static bool set_bytes(struct conversion *c, const struct type *type, uint8_t *bytes, size_t len, avro_value_t *value)
{
	if (type->kind == AVRO_BYTES)
		return check(c, avro_value_set_bytes(value, bytes, len));
	return len == type->n ? check(c, avro_value_set_fixed(value, bytes, len)) :
				format_fail(c, "expected %zu bytes, but it has %zu", type->n, len);
}

/* JSON's fractions are binary, so only a string is sure to keep its digits. */
static bool set_decimal(struct conversion *c, const struct type *type, const json_t *json, avro_value_t *value)
{
	uint8_t bytes[LOGICAL_DECIMAL_BYTES_MAX];
	char text[FORMAT_REAL_BYTES] = "";

	if (json_is_integer(json))
		(void)snprintf(text, sizeof text, "%lld", (long long)json_integer_value(json));
	else if (json_is_real(json))
		format_print_real(json_real_value(json), false, text);
	bool is_exact = !json_is_real(json) || strlen(text) <= 16;
	size_t len = !is_exact ? 0 :
		     logical_parse_decimal(type, json_is_string(json) ? json_string_value(json) : text, bytes);

	return len > 0 ? set_bytes(c, type, bytes, len, value) :
	       format_fail(c, "expected a decimal of at most %lld digits, %d of them after the point, as a string",
			   (long long)type->precision, type->digits);
}

static bool set_binary(struct conversion *c, const struct type *type, struct source from, avro_value_t *value)
{
	const uint8_t *text = (const uint8_t *)json_string_value(from.json);
	size_t text_len = json_string_length(from.json), len = 0, at = 0;

	if (type->logical == LOGICAL_DECIMAL && !from.is_default)
		return set_decimal(c, type, from.json, value);
	if (!text)
		return refuse_type(c, type, from.json);
	uint8_t *bytes = mem_alloc(text_len + 1);

	for (; at < text_len && text[at] < 0xc4; at += text[at] < 0x80 ? 1 : 2)
		bytes[len++] = (uint8_t)(text[at] < 0x80 ? text[at] : text[at] << 6 | (text[at + 1] & 0x3f));
	bool is_set = at == text_len ? set_bytes(c, type, bytes, len, value) :
				       format_fail(c, "bytes are written as the characters \\u0000 to \\u00ff");

	mem_free(bytes);
	return is_set;
}

static bool set_symbol(struct conversion *c, const struct type *type, const json_t *json, avro_value_t *value)
{
	for (size_t i = 0; i < type->n; i++)
		if (json_equal(json_array_get(type->list, i), json))
			return check(c, avro_value_set_enum(value, (int)i));
	return json_is_string(json) ?
	       format_fail(c, "%.200s has no symbol %.100s", type->name, json_string_value(json)) :
				      refuse_type(c, type, json);
}

static bool set_part(struct conversion *c, const struct type *type, struct source from, avro_value_t *part,
		     const char *name, size_t index)
{
	size_t mark = format_enter(c, name, index);
	bool is_set = !from.json ? format_fail(c, "it is missing, and has no default") :
		      c->depth > FORMAT_DEPTH_MAX ? format_fail(c, "values are nested too deeply") :
		      set_value(c, type, from, part);

	format_leave(c, mark);
	return is_set;
}

static bool check_members(struct conversion *c, const struct type *type, json_t *json)
{
	const char *name;
	json_t *member;

	json_object_foreach(json, name, member) {
		size_t i = 0;

		while (i < type->n && strcmp(field_name(type, i), name) != 0)
			i++;
		if (i == type->n)
			return format_fail(c, "%.200s has no field %.100s", type->name, name);
	}
	return true;
}

static bool set_record(struct conversion *c, const struct type *type, struct source from, avro_value_t *value)
{
	bool is_set = check_members(c, type, from.json);

	for (size_t i = 0; is_set && i < type->n; i++) {
		struct source field = { json_object_get(from.json, field_name(type, i)), from.is_default };
		avro_value_t part;

		if (!field.json)
			field = (struct source){ json_object_get(json_array_get(type->list, i), "default"), true };
		is_set = check(c, avro_value_get_by_index(value, i, &part, NULL)) &&
			 set_part(c, type->parts[i], field, &part, field_name(type, i), 0);
	}
	return is_set;
}

static bool set_elements(struct conversion *c, const struct type *type, struct source from, avro_value_t *value)
{
	const char *key;
	avro_value_t part;
	json_t *element;
	size_t i;

	json_array_foreach(from.json, i, element)
		if (!check(c, avro_value_append(value, &part, NULL)) ||
		    !set_part(c, type->parts[0], (struct source){ element, from.is_default }, &part, NULL, i))
			return false;
	json_object_foreach(from.json, key, element)
		if (!check(c, avro_value_add(value, key, &part, NULL, NULL)) ||
		    !set_part(c, type->parts[0], (struct source){ element, from.is_default }, &part, key, 0))
			return false;
	return true;
}

static bool set_branch(struct conversion *c, const struct type *type, size_t index, struct source from,
		       avro_value_t *value)
{
	avro_value_t branch;

	return check(c, avro_value_set_branch(value, (int)index, &branch)) && check(c, avro_value_reset(&branch)) &&
	       set_value(c, type->parts[index], from, &branch);
}

/* The branch that { "NAME": value } names, or type->n. */
static size_t find_labeled_branch(const struct type *type, json_t *json)
{
	const char *label = json_object_size(json) == 1 ? json_object_iter_key(json_object_iter(json)) : NULL;
	size_t found = type->n;

	for (size_t i = 0; label && i < type->n; i++) {
		const char *name = type->parts[i]->name, *dot = strrchr(name, '.');

		if (strcmp(name, label) == 0 || (found == type->n && dot && strcmp(dot + 1, label) == 0))
			found = i;
	}
	return found;
}

/* Whichever form the decoder writes for this union is tried first. */
static bool set_union(struct conversion *c, const struct type *type, struct source from, avro_value_t *value)
{
	size_t labeled = from.is_default ? type->n : find_labeled_branch(type, from.json), tried = 0;
	const struct source inner = { json_object_iter_value(json_object_iter(from.json)), false };

	if (labeled < type->n && !is_optional(type) && set_branch(c, type, labeled, inner, value))
		return true;
	for (size_t i = 0; i < type->n; i++) {
		if ((type->parts[i]->kind == AVRO_NULL) != json_is_null(from.json))
			continue;
		if (set_branch(c, type, i, from, value))
			return true;
		tried++;
	}
	if (labeled < type->n)
		return set_branch(c, type, labeled, inner, value);
	return tried == 1 ? false : format_fail(c, "no branch of the union takes %s like this one",
						format_describe_type(from.json));
}

static bool set_value(struct conversion *c, const struct type *type, struct source from, avro_value_t *value)
{
	const json_t *json = from.json;

	switch (type->kind) {
	case AVRO_BOOLEAN:
		return json_is_boolean(json) ? check(c, avro_value_set_boolean(value, json_is_true(json))) :
					       refuse_type(c, type, json);
	case AVRO_INT32:
	case AVRO_INT64:
		return set_integer(c, type, json, value);
	case AVRO_FLOAT:
	case AVRO_DOUBLE:
		return set_real(c, type, json, value);
	case AVRO_STRING:
		return !json_is_string(json) ? refuse_type(c, type, json) :
		       check(c,
			     avro_value_set_string_len(value, json_string_value(json), json_string_length(json) + 1));
	case AVRO_BYTES:
	case AVRO_FIXED:
		return set_binary(c, type, from, value);
	case AVRO_ENUM:
		return set_symbol(c, type, json, value);
	case AVRO_RECORD:
		return json_is_object(json) ? set_record(c, type, from, value) : refuse_type(c, type, json);
	case AVRO_MAP:
		return json_is_object(json) ? set_elements(c, type, from, value) : refuse_type(c, type, json);
	case AVRO_ARRAY:
		return json_is_array(json) ? set_elements(c, type, from, value) : refuse_type(c, type, json);
	case AVRO_UNION:
		return set_union(c, type, from, value);
	default:
		return json_is_null(json) || refuse_type(c, type, json);
	}
}

/* NOLINTEND(misc-no-recursion) */

static bool write_value(struct conversion *c, avro_value_t *value)
{
	size_t size = 0;

	if (!check(c, avro_value_sizeof(value, &size)))
		return false;
	if (size == 0)
		return true;
	const char *room = (const char *)buf_room(c->out, size);
	avro_writer_t writer = room ? avro_writer_memory(room, (int64_t)size) : NULL;
	bool is_written = writer && check(c, avro_value_write(writer, value));

	if (writer)
		avro_writer_free(writer);
	return is_written;
}

bool encode_avro(void *schema, struct conversion *c)
{
	const struct parsed_avro *parsed = schema;
	json_t *json = format_parse_input(c);
	avro_value_t value;
	bool is_done = json && check(c, avro_generic_value_new(parsed->class, &value));

	if (is_done) {
		is_done = set_value(c, parsed->root, (struct source){ json, false }, &value) && write_value(c, &value);
		avro_value_decref(&value);
	}
	json_decref(json);
	return is_done;
}
