/* lineage.c - see lineage.h. */
#include "control/store/lineage.h"

#include <stdio.h>

#include "base/strings.h"

static bool has_copy(const json_t *states, const char *id)
{
	return json_object_get(json_object_get(states, id), "key") != NULL;
}

const char *lineage_find_origin(json_t *states, const char *id)
{
	char mark[LINEAGE_MARK_BYTES];
	const char *other;
	json_t *state;

	snprintf(mark, sizeof mark, LINEAGE_RESTORED "%.36s", id);
	json_object_foreach(states, other, state)
		if (has_copy(states, other) && json_object_get(state, mark))
			return other;
	return NULL;
}

static bool is_restored_from(json_t *states, const char *id, const char *origin)
{
	return has_copy(states, id) && str_is(str_of(lineage_find_origin(states, id)), origin);
}

static const char *format_outlived_mark(const json_t *states, const char *id, char ret[LINEAGE_MARK_BYTES])
{
	json_int_t sequence = json_integer_value(json_object_get(json_object_get(states, id), "sequence"));

	snprintf(ret, LINEAGE_MARK_BYTES, LINEAGE_OUTLIVED "%.36s-%lld", id, (long long)sequence);
	return ret;
}

bool lineage_is_rehearsal(json_t *states, const char *id)
{
	const json_t *origin = json_object_get(states, lineage_find_origin(states, id));
	char mark[LINEAGE_MARK_BYTES];

	return json_object_get(origin, format_outlived_mark(states, id, mark)) != NULL;
}

static bool was_ever_outlived(json_t *origin, const char *id)
{
	char prefix[LINEAGE_MARK_BYTES];
	const char *mark;
	json_t *value;

	snprintf(prefix, sizeof prefix, LINEAGE_OUTLIVED "%.36s-", id);
	json_object_foreach(origin, mark, value)
		if (str_has_prefix(str_of(mark), str_of(prefix)))
			return true;
	return false;
}

bool lineage_find_due_mark(json_t *states, const char *id, char ret[LINEAGE_MARK_BYTES])
{
	const char *other;
	json_t *state;

	json_object_foreach(states, other, state) {
		if (!is_restored_from(states, other, id) || lineage_is_rehearsal(states, other))
			continue;
		format_outlived_mark(states, other, ret);
		return true;
	}
	return false;
}

static const char *find_only_original(json_t *states)
{
	const char *id, *found = NULL;
	json_t *state;

	json_object_foreach(states, id, state) {
		if (!has_copy(states, id) || lineage_find_origin(states, id))
			continue;
		if (found)
			return NULL;
		found = id;
	}
	return found;
}

/* Returns `id` itself if there is none, and NULL if that is not clear. */
static const char *find_successor(json_t *states, const char *id)
{
	const char *other, *found = id;
	json_t *state;

	json_object_foreach(states, other, state) {
		if (!is_restored_from(states, other, id) || lineage_is_rehearsal(states, other))
			continue;
		if (found != id || was_ever_outlived(json_object_get(states, id), other))
			return NULL;
		found = other;
	}
	return found;
}

const char *lineage_choose(json_t *states, const char *wanted)
{
	struct str name = str_of(wanted);

	if (str_skip_prefix(&name, LINEAGE_EXACT))
		return has_copy(states, name.p) ? name.p : NULL;
	const char *id = str_is(name, LINEAGE_ANY_STATE) ? find_only_original(states) : wanted;

	/* Marks that were copied by hand may form a circle. */
	for (size_t steps = 0; id && has_copy(states, id) && steps < json_object_size(states); steps++) {
		const char *successor = find_successor(states, id);

		if (successor == id)
			return id;
		id = successor;
	}
	return NULL;
}
