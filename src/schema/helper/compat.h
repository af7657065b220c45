/*
 * compat.h - what the three formats' compatibility checks share: the messages, and the search through two schemas.
 *
 * A check asks whether a reader's schema can read everything that a writer's schema allows. Both may be recursive, so a
 * pair of types that is met again while it is being compared counts as compatible. That assumption can turn out wrong,
 * and a union may still succeed with another branch. Therefore a pair that fails takes back every success that was
 * found below it. Failures are kept, because they hold whatever was assumed. So no pair fails twice, and types that are
 * used in many places do not make the search exponential.
 */
#ifndef SCHEMA_HELPER_COMPAT_H
#define SCHEMA_HELPER_COMPAT_H

#include "schema/helper/format.h"

#define COMPAT_STEPS_MAX 500000		/* comparisons of two types */
#define COMPAT_DEPTH_MAX 2000		/* of such comparisons inside each other */

struct compat {
	struct conversion *c;		/* its path names the field that is being compared */
	const char *reader, *writer;	/* "new" and "old", or the reverse */
	json_t *messages;
	int attempts;			/* above 0 while an alternative is tried, whose failure is not reported */
	bool is_too_hard;		/* a limit was exceeded, and the result means nothing */

	json_t *results;		/* by the key of each pair */
	json_t *successes;		/* the keys of the pairs that count as compatible, oldest first */
	size_t steps;
	int depth;
};

/* Adds a message with the field's path and with Confluent's name for this kind of change. Returns false. */
bool compat_report(struct compat *k, const char *code, const char *message, ...) __attribute__((format(printf, 3, 4)));
/* Counts a comparison. Returns false if there have been too many. */
bool compat_step(struct compat *k);
/* Returns compare(pair), or the known result for this key, which must identify the pair. */
bool compat_compare_once(struct compat *k, const void *key, size_t key_len, bool (*compare)(void *pair), void *pair);

/* Whether a loop continues after this result. It collects further messages, unless it is only an attempt. */
static inline bool compat_continues(const struct compat *k, bool is_compatible)
{
	return is_compatible || (k->attempts == 0 && json_array_size(k->messages) < SCHEMA_MESSAGES_MAX);
}

#endif
