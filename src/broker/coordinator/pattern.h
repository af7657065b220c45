/*
 * pattern.h - regular expressions from clients: topic subscriptions and filters on transactional ids.
 *
 * Kafka specifies RE2 syntax. PCRE2 reads the same syntax but backtracks, so the work for one text is limited.
 */
#ifndef BROKER_COORDINATOR_PATTERN_H
#define BROKER_COORDINATOR_PATTERN_H

#include <stdbool.h>

#include "base/str.h"

#define PATTERN_ERROR_BYTES 128

struct pattern;

/* NULL: the expression is invalid, and ret_error, unless it is NULL, says why. */
struct pattern *pattern_compile(struct str expression, char ret_error[PATTERN_ERROR_BYTES]);
void pattern_free(struct pattern *p);
/* Whether the expression matches the whole text. Always false once the pattern is exhausted. */
bool pattern_matches(struct pattern *p, struct str text);
/* Whether a match was abandoned because it took too many steps. */
bool pattern_exhausted(const struct pattern *p);

#endif
