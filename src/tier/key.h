/*
 * key.h - the keys of tiered objects:
 *
 *   <cluster id>/<topic id>/<partition>/<version>-<random>.segment | .manifest
 *   <cluster id>/owner/<counter>-<random>.claim
 *
 * The ids and both numbers of the name are in hexadecimal, with all their digits. The store puts rsm.config.key.prefix
 * in front.
 */
#ifndef TIER_KEY_H
#define TIER_KEY_H

#include <stdbool.h>
#include <stdint.h>

#include "base/str.h"

#define TIER_KEY_MAX 128	/* with the final 0 */

enum tier_kind { TIER_SEGMENT, TIER_MANIFEST };

struct tier_name {			/* of an object within its partition; all zero: none */
	uint64_t version;		/* of the catalog node that it was made for */
	uint64_t random;
};

struct tier_key {
	struct uuid topic_id;
	int32_t partition;
	enum tier_kind kind;
	struct tier_name name;
};

static inline bool tier_name_eq(struct tier_name a, struct tier_name b)
{
	return a.version == b.version && a.random == b.random;
}

/* In the order of their keys; for sorting and searching. */
static inline int tier_name_compare(const void *a, const void *b)
{
	const struct tier_name *x = a, *y = b;

	if (x->version != y->version)
		return x->version < y->version ? -1 : 1;
	return (x->random > y->random) - (x->random < y->random);
}

/* Searches n sorted elements of this size, each of which begins with a name. NULL: none has it. */
void *tier_name_find(void *v, size_t n, size_t size, struct tier_name name);

void tier_key_format(const struct uuid *cluster_id, const struct tier_key *key, char ret[TIER_KEY_MAX]);
/*
 * What the keys of a partition start with, slash included. partition -1: of the topic; topic_id NULL: of the cluster.
 */
void tier_key_prefix(const struct uuid *cluster_id, const struct uuid *topic_id, int32_t partition,
		     char ret[TIER_KEY_MAX]);
/* False: tier_key_format() does not make this text for this cluster. */
bool tier_key_parse(const struct uuid *cluster_id, struct str text, struct tier_key *ret);

/* The id with which a key or a prefix begins. */
bool tier_key_parse_cluster(const char *key, struct uuid *ret);

/* The same three for claims (broker/tier/owner.h), whose counter is the name's version. */
void tier_claim_format(const struct uuid *cluster_id, struct tier_name claim, char ret[TIER_KEY_MAX]);
void tier_claim_prefix(const struct uuid *cluster_id, char ret[TIER_KEY_MAX]);
bool tier_claim_parse(const struct uuid *cluster_id, struct str text, struct tier_name *ret);

#endif
