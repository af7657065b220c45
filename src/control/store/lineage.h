/*
 * lineage.h - which of the states in a bucket a restore takes. Nothing here has an effect.
 *
 * A restored state has a new id, and so copies of its own. Marks lie among the copies of its origin:
 *   restored-as-ID    written by the restored control plane
 *   outlived-ID-N     written by the origin's control plane, which still ran when N was that state's newest copy
 *
 * A state that was never outlived is its origin's successor. One whose newest copy was outlived is a rehearsal. If it
 * has written a copy since, either may be the real one: a lost machine may have booted once more. So that this shows,
 * a restored control plane that finds its newest copy outlived writes another.
 *
 * `states` has an object for each id: the `key`, `sequence` and `bytes` of its newest copy, and its marks by name.
 */
#ifndef CONTROL_STORE_LINEAGE_H
#define CONTROL_STORE_LINEAGE_H

#include <jansson.h>
#include <stdbool.h>

#define LINEAGE_RESTORED "restored-as-"
#define LINEAGE_OUTLIVED "outlived-"
#define LINEAGE_ANY_STATE "auto"
#define LINEAGE_EXACT "only:"		/* before an id: not its successor */
#define LINEAGE_MARK_BYTES 96

/* The state from which this one was restored, if that still has a copy; else NULL. */
const char *lineage_find_origin(json_t *states, const char *id);
/* Whether the newest copy of this state was outlived. */
bool lineage_is_rehearsal(json_t *states, const char *id);
/* Whether the control plane of this state has yet to write a mark `outlived`; ret gets its name. */
bool lineage_find_due_mark(json_t *states, const char *id, char ret[LINEAGE_MARK_BYTES]);
/* The id of the last successor of the wanted state. NULL: there is no such state, or the choice is not clear. */
const char *lineage_choose(json_t *states, const char *wanted);

#endif
