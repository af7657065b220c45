/* heap.c - see heap.h. A block knows its heap, so it may be freed from anywhere. */
#include "heap.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/poison.h"

struct heap_block {
	struct heap_block *next, *prev;
	struct heap *heap;
	size_t bytes;
	_Alignas(16) uint8_t mem[];
};

/* Small blocks are used again, the last one first: the system's allocator is a tenth of a run. Not where it looks for
 * errors itself. */
#define STEP 64u
#define CLASSES 33u
#define WATCHED POISON_ENABLED

static struct heap_block *kept[CLASSES];
static struct heap machine;
static struct heap *now = &machine;

struct heap *heap_enter(struct heap *h)
{
	struct heap *was = now;

	now = h ? h : &machine;
	return was;
}

static void put_in(struct heap *h, struct heap_block *b)
{
	b->heap = h;
	b->prev = NULL;
	b->next = h->first;
	if (h->first)
		h->first->prev = b;
	h->first = b;
	h->blocks++;
}

static void take_out(struct heap_block *b)
{
	*(b->prev ? &b->prev->next : &b->heap->first) = b->next;
	if (b->next)
		b->next->prev = b->prev;
	b->heap->blocks--;
}

static struct heap_block *block(void *p)
{
	return (struct heap_block *)((uint8_t *)p - offsetof(struct heap_block, mem));
}

/* CLASSES: not a small one. */
static size_t class_of(size_t bytes)
{
	size_t k = (sizeof(struct heap_block) + bytes + STEP - 1) / STEP;

	return WATCHED || k > CLASSES ? CLASSES : k;
}

static struct heap_block *take_kept(size_t k)
{
	struct heap_block *b = kept[k];

	if (b)
		kept[k] = b->next;
	else
		b = malloc(k * STEP);
	return b;
}

static void give_back(struct heap_block *b)
{
	size_t k = class_of(b->bytes);

	if (k == CLASSES) {
		free(b);
		return;
	}
	b->next = kept[k];
	kept[k] = b;
}

void *mem_alloc(size_t bytes)
{
	size_t k = class_of(bytes);
	struct heap_block *b = k < CLASSES ? take_kept(k) : calloc(1, sizeof *b + bytes);

	must(b != NULL);
	if (k < CLASSES)
		memset(b->mem, 0, bytes);
	b->bytes = bytes;
	put_in(now, b);
	now->allocs++;
	return b->mem;
}

void *mem_resize(void *p, size_t bytes)
{
	struct heap *h = p ? block(p)->heap : now;
	struct heap_block *was = p ? block(p) : NULL, *b = was;
	size_t k = class_of(bytes), old = was ? class_of(was->bytes) : 0;

	if (was)
		take_out(was);
	if (k == CLASSES && old == CLASSES) {
		b = realloc(was, sizeof *b + bytes);
	} else if (k != old) {
		b = k < CLASSES ? take_kept(k) : malloc(sizeof *b + bytes);
		must(b != NULL);
		if (was) {
			memcpy(b->mem, was->mem, bytes < was->bytes ? bytes : was->bytes);
			give_back(was);
		}
	}
	must(b != NULL);
	b->bytes = bytes;
	put_in(h, b);
	h->allocs++;
	return b->mem;
}

void mem_free(void *p)
{
	if (!p)
		return;
	take_out(block(p));
	give_back(block(p));
}

char *mem_strdup(const char *p, size_t n)
{
	char *s = mem_alloc(n + 1);

	memcpy(s, p, n);
	return s;
}

uint64_t mem_live(void)
{
	return machine.blocks;
}

void heap_drop(struct heap *h)
{
	while (h->first)
		mem_free(h->first->mem);
}
