/* json.h - views of jansson's values, for the parsers of policies and tokens. */
#ifndef AUTH_JSON_H
#define AUTH_JSON_H

#include <jansson.h>

#include "base/buf.h"
#include "base/str.h"

/* NULL unless the text is a JSON object without repeated keys. The caller calls json_decref(). error may be NULL. */
static inline json_t *json_parse_object(struct str text, json_error_t *error)
{
	json_t *j = json_loadb(text.len > 0 ? text.p : "", text.len > 0 ? (size_t)text.len : 0, JSON_REJECT_DUPLICATES,
			       error);

	if (json_is_object(j))
		return j;
	json_decref(j);
	return NULL;
}

/* Null when the member is missing or no string. */
static inline struct str json_member_str(const json_t *object, const char *key)
{
	return str_of(json_string_value(json_object_get(object, key)));
}

/* Policies and tokens write a list of one element without brackets. */
static inline size_t json_list_size(const json_t *list)
{
	return json_is_array(list) ? json_array_size(list) : list != NULL;
}

static inline json_t *json_list_get(json_t *list, size_t i)
{
	return json_is_array(list) ? json_array_get(list, i) : list;
}

static inline int json_put_piece(const char *text, size_t len, void *out)
{
	buf_put(out, text, len);
	return 0;
}

/* Appends the value as text. The flags are jansson's. */
static inline void json_put(struct buf *out, const json_t *value, size_t flags)
{
	(void)json_dump_callback(value, json_put_piece, out, flags);
}

#endif
