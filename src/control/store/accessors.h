/*
 * accessors.h - turns the rows of proto/control/OWNER.def into functions, so that a misspelt member does not compile.
 *
 *   JSON_MEMBER(owner, name, "key", KIND)        a member of a record; x is the record
 *   JSON_NESTED(owner, name, "a.b.c", KIND)      one inside a member; it can only be read
 *   RECORD_MEMBER, RECORD_NESTED                 the same, where x is the `struct OWNER` that holds the record
 *   RECORD_FLAG(node, name, "key")               a member of a node's record that is true or absent
 *
 *   OWNER_get_NAME(x)          by KIND: TEXT is "" and INT is 0 if there is none; JSON is the value or NULL
 *   OWNER_json_NAME(x)         the value or NULL, of any kind
 *   OWNER_put_NAME(x, value)   takes over the value; the caller saves the record
 *   OWNER_drop_NAME(x)         returns -1 if there was none; the caller saves the record
 *   node_get_NAME(node), node_mark_NAME(node, bool)   for a flag; the second saves the cluster if that is a change
 */
#ifndef CONTROL_STORE_ACCESSORS_H
#define CONTROL_STORE_ACCESSORS_H

#include "control/store/record.h"

#define RECORD_RESULT_TEXT const char *
#define RECORD_RESULT_INT int64_t
#define RECORD_RESULT_JSON json_t *
#define RECORD_READ_TEXT record_text
#define RECORD_READ_INT record_int
#define RECORD_READ_JSON record_get

/* clang-format off */
#define RECORD_READERS(owner, type, record, name, path, kind) \
	static inline RECORD_RESULT_##kind owner##_get_##name(const type *x) \
	{ \
		return RECORD_READ_##kind(record, path); \
	} \
	static inline json_t *owner##_json_##name(const type *x) \
	{ \
		return record_get(record, path); \
	}

#define RECORD_WRITERS(owner, type, record, name, key) \
	static inline int owner##_put_##name(__typeof__(type) *x, json_t *value) \
	{ \
		return json_object_set_new(record, key, value); \
	} \
	static inline int owner##_drop_##name(__typeof__(type) *x) \
	{ \
		return json_object_del(record, key); \
	}

#define JSON_NESTED(owner, name, path, kind) RECORD_READERS(owner, json_t, x, name, path, kind)

#define JSON_MEMBER(owner, name, key, kind) \
	JSON_NESTED(owner, name, key, kind) \
	RECORD_WRITERS(owner, json_t, x, name, key)

#define RECORD_NESTED(owner, name, path, kind) \
	RECORD_READERS(owner, struct owner, x->record, name, path, kind)

#define RECORD_MEMBER(owner, name, key, kind) \
	RECORD_READERS(owner, struct owner, x->record, name, key, kind) \
	RECORD_WRITERS(owner, struct owner, x->record, name, key)

#define RECORD_FLAG(owner, name, key) \
	static inline bool owner##_get_##name(const struct owner *x) \
	{ \
		return owner##_has_flag(x, key); \
	} \
	static inline void owner##_mark_##name(struct owner *x, bool value) \
	{ \
		owner##_set_flag(x, key, value); \
	} \
	static inline int owner##_drop_##name(struct owner *x) \
	{ \
		return json_object_del(x->record, key); \
	}
/* clang-format on */

#endif
