/*
 * lineage.h - which of the states in a bucket a restore takes. Nothing here has an effect.
 *
 * A restored state has a new id, and so copies of its own. Two marks lie among the copies of the state that it came
 * from:
 *   restored-as-ID   written by the restored control plane. That state is the successor of this one, unless there is
 *   outlived-ID      written by this state's control plane, which still ran. The restore was a rehearsal.
 *
 * `states` has an object for each id: the `key` and the `bytes` of its newest copy, and its marks by their names.
 */
#ifndef CONTROL_STORE_LINEAGE_H
#define CONTROL_STORE_LINEAGE_H

#include <jansson.h>

#define LINEAGE_RESTORED "restored-as-"
#define LINEAGE_OUTLIVED "outlived-"
#define LINEAGE_ANY_STATE "auto"
#define LINEAGE_EXACT "only:"		/* before an id: not its successor */

/* The id in this mark of the state, if it names a successor; else NULL. */
const char *lineage_read_mark(const json_t *state, const char *mark);
/* The id of the last successor of the wanted state. NULL: there is no such state, or the choice is not clear. */
const char *lineage_choose(json_t *states, const char *wanted);

#endif
