/* shape.c - see shape.h. */
#include "control/api/shape.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define NESTING_MAX 16			/* twice that of MSK's deepest request */
#define ELEMENT_CHARS_MAX 128
#define TAG_KEY_CHARS_MAX 128
#define TAG_VALUE_CHARS_MAX 256

static bool refuse(struct shape_error *error, const char *parameter, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

static bool refuse(struct shape_error *error, const char *parameter, const char *format, ...)
{
	va_list args;

	snprintf(error->parameter, sizeof error->parameter, "%s", parameter);
	va_start(args, format);
	vsnprintf(error->message, sizeof error->message, format, args);
	va_end(args);
	return false;
}

static bool is_nested_too_deeply(const char *text, size_t len)
{
	bool in_string = false;
	int depth = 0;

	for (size_t i = 0; i < len && depth <= NESTING_MAX; i++) {
		if (in_string && text[i] == '\\')
			i++;
		else if (text[i] == '"')
			in_string = !in_string;
		else if (!in_string)
			depth += (text[i] == '{' || text[i] == '[') - (text[i] == '}' || text[i] == ']');
	}
	return depth > NESTING_MAX;
}

static bool is_listed(const char *list, const char *word)
{
	while (list && *list) {
		size_t len = strcspn(list, "|");

		if (len == strlen(word) && strncmp(list, word, len) == 0)
			return true;
		list += len + (list[len] != 0);
	}
	return false;
}

/* Text of min to max characters, none of which is a control character. NULL is not. */
static bool is_text(const char *text, int64_t min, int64_t max)
{
	int64_t chars = 0;

	for (const unsigned char *p = (const unsigned char *)text; p && *p; p++) {
		if (*p < 0x20 || *p == 0x7f)
			return false;
		chars += (*p & 0xc0) != 0x80;
	}
	return text && chars >= min && chars <= max;
}

static bool check_string(const struct shape *shape, const char *text, struct shape_error *error)
{
	if (shape->values)
		return (text && is_listed(shape->values, text)) ||
		       refuse(error, shape->name, "%s must be one of %s.", shape->name, shape->values);
	return is_text(text, shape->min, shape->max) ||
	       refuse(error, shape->name, "%s must be a string of %lld to %lld printable characters.", shape->name,
		      (long long)shape->min, (long long)shape->max);
}

static bool check_strings(const struct shape *shape, const json_t *array, struct shape_error *error)
{
	int64_t n = (int64_t)json_array_size(array);
	int chars_max = shape->element_chars_max > 0 ? shape->element_chars_max : ELEMENT_CHARS_MAX;

	if (!json_is_array(array) || n < shape->min || n > shape->max)
		return refuse(error, shape->name, "%s must be a list of %lld to %lld strings.", shape->name,
			      (long long)shape->min, (long long)shape->max);
	for (size_t i = 0; i < json_array_size(array); i++)
		if (!is_text(json_string_value(json_array_get(array, i)), 1, chars_max))
			return refuse(error, shape->name, "Each element of %s must be 1 to %d printable characters.",
				      shape->name, chars_max);
	return true;
}

static bool check_tags(const struct shape *shape, json_t *tags, struct shape_error *error)
{
	const char *key;
	json_t *value;

	if (!json_is_object(tags) || json_object_size(tags) > SHAPE_TAGS_MAX)
		return refuse(error, shape->name, "%s must be a map of at most %d tags.", shape->name, SHAPE_TAGS_MAX);
	json_object_foreach(tags, key, value) {
		if (!is_text(key, 1, TAG_KEY_CHARS_MAX) || !is_text(json_string_value(value), 0, TAG_VALUE_CHARS_MAX))
			return refuse(error, shape->name,
				      "A tag must have a key of 1 to %d and a value of 0 to %d printable characters.",
				      TAG_KEY_CHARS_MAX, TAG_VALUE_CHARS_MAX);
		if (strncmp(key, "aws:", 4) == 0)
			return refuse(error, shape->name, "Tag keys that begin with aws: are reserved.");
	}
	return true;
}

static bool check_supported(const struct shape *shape, const json_t *value, const char *parent,
			    struct shape_error *error)
{
	const char *text = json_is_boolean(value) ? (json_is_true(value) ? "true" : "false") : json_string_value(value);

	if (!shape->feature || (text && is_listed(shape->supported, text)))
		return true;
	if (!shape->supported)
		return refuse(error, shape->name, "%s is not supported. Leave out %s%s.", shape->feature, parent,
			      shape->name);
	return refuse(error, shape->name, "%s is not supported. Set %s%s to %s.", shape->feature, parent, shape->name,
		      shape->supported);
}

static bool check_members(const struct shape *members, json_t *object, const char *path, struct shape_error *error);

/* NOLINTNEXTLINE(misc-no-recursion): see check_value(). */
static bool check_objects(const struct shape *shape, json_t *array, struct shape_error *error)
{
	int64_t n = (int64_t)json_array_size(array);
	bool valid = json_is_array(array) && n >= shape->min && n <= shape->max;

	for (size_t i = 0; valid && i < json_array_size(array); i++) {
		valid = json_is_object(json_array_get(array, i));
		if (valid && !check_members(shape->members, json_array_get(array, i), "", error))
			return false;
	}
	return valid || refuse(error, shape->name, "%s must be a list of %lld to %lld objects.", shape->name,
			       (long long)shape->min, (long long)shape->max);
}

/* NOLINTNEXTLINE(misc-no-recursion): the depth is that of the shape's table. */
static bool check_value(const struct shape *shape, json_t *value, const char *parent, struct shape_error *error)
{
	int64_t number = json_integer_value(value);
	char path[256];

	if (shape->feature && !shape->supported)
		return true;		/* refused whatever it holds */
	switch (shape->type) {
	case SHAPE_OBJECT:
		if (!json_is_object(value))
			return refuse(error, shape->name, "%s must be an object.", shape->name);
		snprintf(path, sizeof path, "%s%s.", parent, shape->name);
		return check_members(shape->members, value, path, error);
	case SHAPE_OBJECTS:
		return check_objects(shape, value, error);
	case SHAPE_TEXT:
		return (json_is_string(value) && (int64_t)json_string_length(value) >= shape->min &&
			(int64_t)json_string_length(value) <= shape->max) ||
		       refuse(error, shape->name, "%s must be a string of %lld to %lld bytes.", shape->name,
			      (long long)shape->min, (long long)shape->max);
	case SHAPE_STRING:
		return check_string(shape, json_string_value(value), error);
	case SHAPE_INTEGER:
		return (json_is_integer(value) && number >= shape->min && number <= shape->max) ||
		       refuse(error, shape->name, "%s must be an integer from %lld to %lld.", shape->name,
			      (long long)shape->min, (long long)shape->max);
	case SHAPE_NUMBER:
		return (json_is_number(value) && json_number_value(value) >= (double)shape->min &&
			json_number_value(value) <= (double)shape->max) ||
		       refuse(error, shape->name, "%s must be a number from %lld to %lld.", shape->name,
			      (long long)shape->min, (long long)shape->max);
	case SHAPE_BOOLEAN:
		return json_is_boolean(value) || refuse(error, shape->name, "%s must be true or false.", shape->name);
	case SHAPE_STRINGS:
		return check_strings(shape, value, error);
	case SHAPE_TAGS:
		return check_tags(shape, value, error);
	}
	return false;
}

/* path: of the object, for messages: "" or "a.b.". NOLINTNEXTLINE(misc-no-recursion): see check_value(). */
static bool check_members(const struct shape *members, json_t *object, const char *path, struct shape_error *error)
{
	const char *name;
	json_t *value;
	void *next;

	json_object_foreach_safe(object, next, name, value) {
		const struct shape *shape = members;

		while (shape->name && strcmp(shape->name, name) != 0)
			shape++;
		if (!shape->name)
			return refuse(error, name, "%s%.100s is not a known parameter.", path, name);
		if (json_is_null(value))
			json_object_del(object, name);
		else if (!check_value(shape, value, path, error) || !check_supported(shape, value, path, error))
			return false;
	}
	for (const struct shape *shape = members; shape->name; shape++)
		if (shape->required && !json_object_get(object, shape->name))
			return refuse(error, shape->name, "%s%s is required.", path, shape->name);
	return true;
}

json_t *shape_parse(const struct shape *members, const char *body, size_t len, struct shape_error *error)
{
	json_error_t syntax;

	if (is_nested_too_deeply(body, len)) {
		refuse(error, "", "The request body is nested more than %d levels deep.", NESTING_MAX);
		return NULL;
	}
	json_t *object = json_loadb(body, len, JSON_REJECT_DUPLICATES, &syntax);

	if (!object)
		refuse(error, "", "The request body is not valid JSON: %s.", syntax.text);
	else if (!json_is_object(object))
		refuse(error, "", "The request body must be a JSON object.");
	else if (check_members(members, object, "", error))
		return object;
	json_decref(object);
	return NULL;
}
