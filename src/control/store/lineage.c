/* lineage.c - see lineage.h. */
#include "control/store/lineage.h"

#include <stdio.h>

#include "base/strings.h"

static bool has_mark(const json_t *state, const char *kind, const char *id)
{
	char name[128];

	snprintf(name, sizeof name, "%s%.64s", kind, id);
	return json_object_get(state, name) != NULL;
}

static bool has_copy(const json_t *states, const char *id)
{
	return json_object_get(json_object_get(states, id), "key") != NULL;
}

const char *lineage_read_mark(const json_t *state, const char *mark)
{
	struct str id = str_of(mark);

	if (!str_skip_prefix(&id, LINEAGE_RESTORED) || has_mark(state, LINEAGE_OUTLIVED, id.p))
		return NULL;
	return id.p;
}

static bool has_origin(json_t *states, const char *id)
{
	const char *other;
	json_t *state;

	json_object_foreach(states, other, state)
		if (has_copy(states, other) && has_mark(state, LINEAGE_RESTORED, id))
			return true;
	return false;
}

static const char *find_only_original(json_t *states)
{
	const char *id, *found = NULL;
	json_t *state;

	json_object_foreach(states, id, state) {
		if (!has_copy(states, id) || has_origin(states, id))
			continue;
		if (found)
			return NULL;
		found = id;
	}
	return found;
}

/* Returns `id` itself if there is none, and NULL if there are several. */
static const char *find_successor(json_t *states, const char *id)
{
	json_t *state = json_object_get(states, id), *value;
	const char *mark, *found = id;

	json_object_foreach(state, mark, value) {
		const char *successor = lineage_read_mark(state, mark);

		if (!successor || !has_copy(states, successor))
			continue;
		if (found != id)
			return NULL;
		found = successor;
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
