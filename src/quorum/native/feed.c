/* feed.c - see feed.h. */
#include "quorum/native/feed.h"

#include <string.h>

#include "base/mem.h"
#include "quorum/node/node.h"

bool feed_public(bool secret, const struct coord_acl *acl)
{
	return !secret && (!acl || (acl->to_anyone & PERM_READ));
}

void feed_init(struct feed *f, int64_t floor)
{
	*f = (struct feed){ .cap = 1024, .floor = floor, .last = floor };
	f->ring = mem_alloc(f->cap * sizeof *f->ring);
}

static void drop_first(struct feed *f)
{
	struct feed_entry *e = &f->ring[f->first++ & (f->cap - 1)];

	f->floor = e->zxid;
	f->bytes -= e->bytes;
	mem_free(e->v);
	e->v = NULL;
}

void feed_release(struct feed *f)
{
	while (f->first < f->next)
		drop_first(f);
	mem_free(f->ring);
	f->ring = NULL;
}

/* Path and value go to `at`; returns where they end. */
static char *copy_change(struct feed_change *c, const struct coord_change *x, char *at)
{
	const struct znode *z = x->node;

	memcpy(at, x->path.p, (size_t)x->path.len);
	*c = (struct feed_change){ .deleted = x->deleted, .secret = !feed_public(x->secret, x->acl),
				   .path = { at, x->path.len }, .value = BYTES_NULL };
	at += x->path.len;
	if (!z)
		return at;
	c->value = (struct bytes){ (uint8_t *)at, z->value_len };
	if (z->value_len > 0) {
		memcpy(at, z->value, (size_t)z->value_len);
		at += z->value_len;
	}
	c->version = z->version;
	c->czxid = z->czxid;
	c->mzxid = z->mzxid;
	c->owner = coord_owner(z);
	return at;
}

/* WHY a node once: each step shows its last value, and a megabyte of small steps before a large one is gigabytes. */
void feed_add(struct feed *f, int64_t zxid, const struct coord_change *v, uint32_t steps)
{
	size_t bytes = 0;
	uint32_t n = 0;

	if (zxid - f->last >= NODE_ZXID_LEAP) {		/* what somebody was told before it may be lost */
		while (f->first < f->next)
			drop_first(f);
		f->floor = zxid;
	}
	f->last = zxid;
	for (uint32_t i = 0; i < steps; i++) {
		if (v[i].again)
			continue;
		n++;
		bytes += sizeof(struct feed_change) + (size_t)v[i].path.len;
		bytes += v[i].node && v[i].node->value_len > 0 ? (size_t)v[i].node->value_len : 0;
	}
	if (n == 0)
		return;
	if (f->next - f->first == f->cap) {
		struct feed_entry *ring = mem_alloc(f->cap * 2 * sizeof *ring);

		for (uint64_t s = f->first; s < f->next; s++)
			ring[s & (f->cap * 2 - 1)] = f->ring[s & (f->cap - 1)];
		mem_free(f->ring);
		f->ring = ring;
		f->cap *= 2;
	}
	struct feed_change *c = mem_alloc(bytes);
	char *at = (char *)(c + n);

	for (uint32_t i = 0, k = 0; i < steps; i++)
		if (!v[i].again)
			at = copy_change(&c[k++], &v[i], at);
	f->ring[f->next++ & (f->cap - 1)] = (struct feed_entry){ zxid, n, bytes, c };
	f->bytes += bytes;
	while (f->bytes > FEED_BYTES_MAX && f->next - f->first > 1)
		drop_first(f);
}

bool feed_seek(const struct feed *f, int64_t from, uint64_t *ret_seq)
{
	uint64_t lo = f->first, hi = f->next;

	if (from < f->floor)
		return false;
	while (lo < hi) {
		uint64_t mid = lo + (hi - lo) / 2;

		if (f->ring[mid & (f->cap - 1)].zxid > from)
			hi = mid;
		else
			lo = mid + 1;
	}
	*ret_seq = lo;
	return true;
}

const struct feed_entry *feed_at(const struct feed *f, uint64_t seq)
{
	return seq < f->first || seq >= f->next ? NULL : &f->ring[seq & (f->cap - 1)];
}
