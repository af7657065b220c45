/* sim_shm.c - see sim_shm.h. */
#include "sim/sim_shm.h"

#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

#define NAME_BYTES 64
#define ALIGNMENT 64			/* of the contents: shared structures are aligned to cache lines */

struct sim_segment {
	struct sim_segment *next;
	char name[NAME_BYTES];
	uint32_t refs;			/* the name and the mappings */
	size_t bytes;
	uint8_t *mem;
};

struct sim_mapping {
	struct sim_mapping *next;
	struct sim_segment *segment;
};

static void release_segment(struct sim_segment *g)
{
	if (--g->refs == 0)
		mem_free(g);
}

static struct sim_segment **find_name(struct sim_tmpfs *tmpfs, const char *name)
{
	struct sim_segment **at = &tmpfs->named;

	while (*at && strcmp((*at)->name, name) != 0)
		at = &(*at)->next;
	return at;
}

static void remove_name(struct sim_segment **at)
{
	struct sim_segment *g = *at;

	*at = g->next;
	release_segment(g);
}

static struct sim_segment *create_segment(struct sim_tmpfs *tmpfs, const char *name, size_t bytes)
{
	struct sim_segment *g = tmpfs->mem.alloc(sizeof *g + ALIGNMENT + bytes);
	uint8_t *after = (uint8_t *)(g + 1);

	must(strlen(name) < NAME_BYTES);
	memcpy(g->name, name, strlen(name) + 1);
	g->refs = 1;
	g->bytes = bytes;
	g->mem = after + (ALIGNMENT - (uintptr_t)after % ALIGNMENT);
	g->next = tmpfs->named;
	tmpfs->named = g;
	return g;
}

static void *add_mapping(struct sim_shm *s, struct sim_segment *g)
{
	struct sim_mapping *m = s->tmpfs->mem.alloc(sizeof *m);

	*m = (struct sim_mapping){ s->mappings, g };
	s->mappings = m;
	g->refs++;
	return g->mem;
}

static int port_map(struct shm *port, const char *path, size_t bytes, bool create, void **ret_mem, int *ret_handle)
{
	struct sim_shm *s = (struct sim_shm *)port;
	struct sim_segment *g = *find_name(s->tmpfs, path);

	if (!g && !create)
		return E_NOENT;
	if (!g)
		g = create_segment(s->tmpfs, path, bytes);
	must(g->bytes >= bytes);
	*ret_mem = add_mapping(s, g);
	*ret_handle = 0;
	return OK;
}

/* All of a segment is allocated when it is created. */
static int port_grow(struct shm *port, int handle, uint64_t off, uint64_t len)
{
	(void)port, (void)handle, (void)off, (void)len;
	return OK;
}

static int port_map_ro(struct shm *port, const char *path, const void **ret_mem, size_t *ret_bytes)
{
	struct sim_shm *s = (struct sim_shm *)port;
	struct sim_segment *g = *find_name(s->tmpfs, path);

	if (!g || g->bytes == 0)
		return E_NOENT;
	*ret_mem = add_mapping(s, g);
	*ret_bytes = g->bytes;
	return OK;
}

static void port_unmap(struct shm *port, const void *mem, size_t bytes)
{
	struct sim_mapping **at = &((struct sim_shm *)port)->mappings;

	while (*at && (*at)->segment->mem != mem)
		at = &(*at)->next;
	struct sim_mapping *m = *at;

	must(m != NULL && m->segment->bytes == bytes);
	*at = m->next;
	release_segment(m->segment);
	mem_free(m);
}

static int port_clear(struct shm *port, const char *path)
{
	struct sim_segment **at = find_name(((struct sim_shm *)port)->tmpfs, path);

	if (*at)
		remove_name(at);
	return OK;
}

static int port_write(struct shm *port, const char *path, const void *p, size_t bytes)
{
	(void)port_clear(port, path);
	memcpy(create_segment(((struct sim_shm *)port)->tmpfs, path, bytes)->mem, p, bytes);
	return OK;
}

static const struct shm_calls calls = { port_map, port_grow, port_map_ro, port_unmap, port_write, port_clear };

void sim_shm_init(struct sim_shm *s, struct sim_tmpfs *tmpfs)
{
	*s = (struct sim_shm){ .port = { &calls }, .tmpfs = tmpfs };
}

void sim_shm_reset(struct sim_shm *s)
{
	while (s->mappings)
		port_unmap(&s->port, s->mappings->segment->mem, s->mappings->segment->bytes);
}

void sim_tmpfs_remove(struct sim_tmpfs *tmpfs, const char *prefix)
{
	for (struct sim_segment **at = &tmpfs->named; *at;)
		if (strncmp((*at)->name, prefix, strlen(prefix)) == 0)
			remove_name(at);
		else
			at = &(*at)->next;
}
