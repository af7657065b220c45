/* smap.c - see smap.h. */
#include "group/smap.h"

#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/sip.h"

#define PREFETCH_SLOTS 8
#define PREFETCH_BYTES 256
#define CACHE_LINE_BYTES 64

static uint64_t hash_text(uint64_t seed, struct str key)
{
	struct sip s = sip_begin(&(struct sip_key){ seed, ~seed });

	sip_more(&s, key.p, key.len > 0 ? (size_t)key.len : 0);
	return sip_end(s);
}

void smap_init(struct smap *m, uint64_t seed)
{
	*m = (struct smap){ .seed = seed };
}

void smap_release(struct smap *m)
{
	mem_free(m->slot);
	*m = (struct smap){ .seed = m->seed };
}

static struct smap_node *find_hashed(const struct smap *m, struct str key, uint64_t hash)
{
	for (struct smap_node *n = m->slot[hash & (m->slots - 1)]; n; n = n->next)
		if (n->hash == hash && str_eq(n->key, key))
			return n;
	return NULL;
}

struct smap_node *smap_find(const struct smap *m, struct str key)
{
	return m->n > 0 ? find_hashed(m, key, hash_text(m->seed, key)) : NULL;
}

void smap_reserve(struct smap *m, uint32_t nodes)
{
	uint32_t slots = m->slots ? m->slots : 8;

	if (nodes <= m->slots)
		return;
	while (slots < nodes)
		slots *= 2;
	struct smap_node **v = mem_alloc(slots * sizeof *v);

	for (uint32_t i = 0; i < m->slots; i++)
		for (struct smap_node *n = m->slot[i], *next; n; n = next) {
			next = n->next;
			n->next = v[n->hash & (slots - 1)];
			v[n->hash & (slots - 1)] = n;
		}
	mem_free(m->slot);
	m->slot = v;
	m->slots = slots;
}

static void add_hashed(struct smap *m, struct smap_node *n, struct str key, uint64_t hash)
{
	smap_reserve(m, m->n + 1);
	struct smap_node **at = &m->slot[hash & (m->slots - 1)];

	*n = (struct smap_node){ .next = *at, .key = key, .hash = hash };
	*at = n;
	m->n++;
}

void smap_add(struct smap *m, struct smap_node *n, struct str key)
{
	add_hashed(m, n, key, hash_text(m->seed, key));
}

bool smap_add_if_new(struct smap *m, struct smap_node *n, struct str key)
{
	uint64_t hash = hash_text(m->seed, key);

	if (m->n > 0 && find_hashed(m, key, hash))
		return false;
	add_hashed(m, n, key, hash);
	return true;
}

void smap_del(struct smap *m, struct smap_node *n)
{
	struct smap_node **at = &m->slot[n->hash & (m->slots - 1)];

	while (*at != n) {
		must(*at);
		at = &(*at)->next;
	}
	*at = n->next;
	n->next = NULL;
	m->n--;
}

static uint32_t smap_place(const struct smap *m, const struct smap_node *n)
{
	return (uint32_t)(n->hash & (m->slots - 1));
}

/* A walk over a large map mostly waits for memory. Nodes come first in their owners, whose next fields are read too. */
static void prefetch_node(const struct smap_node *n)
{
	for (size_t at = 0; n && at < PREFETCH_BYTES; at += CACHE_LINE_BYTES)
		__builtin_prefetch((const void *)((uintptr_t)n + at));
}

static struct smap_node *smap_from(const struct smap *m, uint32_t place)
{
	for (uint32_t i = place; i < m->slots; i++) {
		prefetch_node(m->slot[(i + PREFETCH_SLOTS) & (m->slots - 1)]);
		if (m->slot[i])
			return m->slot[i];
	}
	return NULL;
}

struct smap_node *smap_each(const struct smap *m, const struct smap_node *prev)
{
	return prev && prev->next ? prev->next : smap_from(m, prev ? smap_place(m, prev) + 1 : 0);
}
