/* cache.c - the end of the log in memory: entries that are not applied yet, or that a peer still lacks. */
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "quorum/node/node_in.h"

struct pend *node_pend(uint16_t type, int64_t zxid, const uint8_t *p, uint32_t len)
{
	struct pend *e = mem_alloc(sizeof *e + len);

	e->type = type;
	e->zxid = zxid;
	e->version = COORD_VERSION;
	e->len = len;
	if (len > 0 && p)
		memcpy(e->p, p, len);
	return e;
}

struct pend *node_cached(const struct node *n, uint64_t index)
{
	if (n->cache_cap == 0 || index < n->cache_first || index > n->cache_last)
		return NULL;
	return n->cache[index & (n->cache_cap - 1)];
}

void cache_add(struct node *n, struct pend *e)
{
	if (n->cache_last + 1 == n->cache_first || n->cache_cap == 0) {		/* empty */
		n->cache_first = e->index;
		n->cache_last = e->index - 1;
	}
	must(e->index == n->cache_last + 1);
	if (e->index - n->cache_first >= n->cache_cap) {
		uint32_t cap = n->cache_cap ? n->cache_cap * 2 : 256;
		struct pend **v = mem_alloc(cap * sizeof *v);

		for (uint64_t i = n->cache_first; i < e->index; i++)
			v[i & (cap - 1)] = n->cache[i & (n->cache_cap - 1)];
		mem_free(n->cache);
		n->cache = v;
		n->cache_cap = cap;
	}
	n->cache[e->index & (n->cache_cap - 1)] = e;
	n->cache_last = e->index;
	n->cache_bytes += sizeof *e + e->len;
}

static void cache_drop(struct node *n, uint64_t index)
{
	struct pend *e = n->cache[index & (n->cache_cap - 1)];

	n->cache_bytes -= sizeof *e + e->len;
	mem_free(e);
}

void cache_cut(struct node *n, uint64_t from)
{
	while (n->cache_last >= from && n->cache_last >= n->cache_first)
		cache_drop(n, n->cache_last--);
}

void node_cache_begin(struct node *n, uint64_t index)
{
	cache_cut(n, 0);
	n->cache_first = index + 1;
	n->cache_last = index;
}

void cache_trim(struct node *n)
{
	uint64_t need = n->applied;
	const struct raft_config *c = raft_config(&n->raft);

	for (uint32_t i = 0; n->raft.role == RAFT_LEADER && i < c->n; i++)
		if (c->m[i].id != n->raft.id && n->raft.peer[i].match < need)
			need = n->raft.peer[i].match;
	while (n->cache_first <= n->cache_last && n->cache_first <= n->applied &&
	       (n->cache_first <= need || n->cache_bytes > NODE_CACHE_BYTES))
		cache_drop(n, n->cache_first++);
}
