/* findings.h - what is wrong in an overview, in sentences: hot keys, refusals, and clients that reconnect in a loop. */
#ifndef TOOLS_TRAFFIC_FINDINGS_H
#define TOOLS_TRAFFIC_FINDINGS_H

#include "hot_key.h"
#include "overview.h"

/*
 * Both append objects { kind, summary, advice, command, principal, address, client_id, ... } to an array. `summary`
 * names the cause and the client.
 */
void findings_add_refusals(struct overview *o, int64_t max_age_ms, json_t *findings);
/* It reads the newest keys of a hot partition, if the caller may. Call it before the topics are truncated. */
void findings_add_hot_partitions(struct kc *k, struct hot_key_cache *cache, struct overview *o, json_t *findings);
/* At most `max` of them, and an empty line after each. */
void findings_print(const json_t *findings, size_t max, FILE *to);

#endif
