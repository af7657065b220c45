/* digests.c - see digests.h. */
#include "registry/digests.h"

#include <string.h>

#include "base/mem.h"

struct registry_digest {
	uint64_t key, value;
};

/* The most recently used entry comes first. */
static struct registry_digest *open_set(struct registry_digests *digests, uint64_t key)
{
	if (!digests->entries)
		digests->entries = mem_alloc(sizeof *digests->entries * REGISTRY_DIGEST_SETS * REGISTRY_DIGESTS_A_SET);
	return digests->entries + (key >> 32) % REGISTRY_DIGEST_SETS * REGISTRY_DIGESTS_A_SET;
}

/* The key's place, or else the last one. */
static size_t find_place(const struct registry_digest *set, uint64_t key)
{
	size_t place = 0;

	while (place < REGISTRY_DIGESTS_A_SET - 1 && set[place].key != key)
		place++;
	return place;
}

void registry_digests_put(struct registry_digests *digests, uint64_t key, uint64_t value)
{
	struct registry_digest *set = open_set(digests, key);

	memmove(set + 1, set, find_place(set, key) * sizeof *set);
	set[0] = (struct registry_digest){ key, value };
}

uint64_t registry_digests_find(struct registry_digests *digests, uint64_t key)
{
	const struct registry_digest *set = open_set(digests, key);
	const struct registry_digest found = set[find_place(set, key)];

	if (found.key != key)
		return 0;
	registry_digests_put(digests, key, found.value);
	return found.value;
}

void registry_digests_release(struct registry_digests *digests)
{
	mem_free(digests->entries);
	digests->entries = NULL;
}
