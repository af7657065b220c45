/*
 * digests.h - remembers, as a hash, what moldau-schema has made of the schemas that clients have sent.
 *
 * Every serializer registers or looks up its schema when it starts, and rarely spells it as it is stored. Parsing it
 * again, with all its imports, would cost many times as much as the rest of the request.
 *
 * A key is a hash of everything that moldau-schema was given, and a value is a hash of its result. An entry thus says
 * nothing about subjects, versions, ids or permissions, and no change of those can make it wrong. The table has a fixed
 * size, and a new entry replaces the least recently used one of its set.
 */
#ifndef REGISTRY_DIGESTS_H
#define REGISTRY_DIGESTS_H

#include <stdint.h>

#define REGISTRY_DIGEST_SETS 4096
#define REGISTRY_DIGESTS_A_SET 4

struct registry_digests {		/* starts zeroed */
	struct registry_digest *entries;
};

/* 0: it is not known. */
uint64_t registry_digests_find(struct registry_digests *digests, uint64_t key);
void registry_digests_put(struct registry_digests *digests, uint64_t key, uint64_t value);
void registry_digests_release(struct registry_digests *digests);

#endif
