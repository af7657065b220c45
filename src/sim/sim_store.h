/*
 * sim_store.h - the store port over memory, with the faults of S3.
 *
 * One struct sim_store is the bucket; each simulated process has a port of its own. A request takes effect after a
 * delay, and its response comes after another one. Both run on timers of the process's loop and in its heap, so the
 * requests of a process end with it. A late put or delete belongs to the bucket, and outlives the process.
 */
#ifndef SIM_SIM_STORE_H
#define SIM_SIM_STORE_H

#include "io/loop.h"
#include "io/store.h"
#include "sim/sim_disk.h"

struct sim_store_faults {		/* chances in ppm for each request */
	uint32_t delay_us_min, delay_us_max;	/* of each direction */
	uint32_t slow_ppm, slow_us_max;		/* a few take much longer */
	uint32_t error_ppm;			/* it fails without an effect */
	uint32_t lost_response_ppm;		/* it has its effect, and fails */
	uint32_t late_ppm, late_us_max;		/* a put or delete fails, and has its effect later */
	uint32_t silent_ppm, timeout_us;	/* no response, with or without the effect: E_TIMEOUT at last */
	uint32_t wrong_bytes_ppm;		/* a get succeeds with a flipped bit */
	uint32_t short_list_ppm;		/* a list returns fewer keys than it could */
	const char *unlisted;			/* lists omit what is put meanwhile with this in its key; or NULL */
	bool (*refuses_put)(const char *key);	/* or NULL */
	bool down;				/* an outage: every request fails or times out */
};

struct sim_store_counts {
	uint64_t puts, gets, deletes, lists, put_bytes, get_bytes;
	uint64_t errors, lost_responses, late, silent, wrong_bytes, cancels;
	uint64_t overwrites;		/* puts of different bytes to a key that exists: a bug of the caller */
};

struct sim_object {
	char key[STORE_KEY_BYTES];
	uint8_t *p;
	uint64_t bytes;
	bool is_unlisted;		/* while faults.unlisted is set */
};

struct sim_store {
	struct sim *sim;
	struct sim_fs_mem mem;		/* of the machine, not of a process */
	struct sim_store_faults faults;
	struct sim_store_counts counts;
	struct sim_object **objects;	/* sorted by key */
	uint32_t n, cap;
	uint32_t late_pending;		/* late puts and deletes that have not had their effect yet */
	/* For invariants; may be NULL. Called after an object was stored, and before one is deleted. */
	void (*on_put)(void *ctx, const struct sim_object *object);
	void (*on_delete)(void *ctx, const struct sim_object *object);
	void *ctx;
};

/* Empty, with short delays and no faults. mem NULL: base/mem.h. */
void sim_store_init(struct sim_store *s, struct sim *sim, const struct sim_fs_mem *mem);
/* Requires late_pending == 0, or that the simulator runs no more. */
void sim_store_release(struct sim_store *s);
/* NULL: no such key. The caller may change the bytes, as damage would. */
struct sim_object *sim_store_find(const struct sim_store *s, const char *key);
/* At once and without the hooks, as an operator would. */
void sim_store_write(struct sim_store *s, const char *key, const void *p, uint64_t bytes);
void sim_store_remove(struct sim_store *s, const char *key);

struct sim_store_port {
	struct store store;		/* first member: the port */
	struct sim_store *bucket;
	struct loop *loop;
	struct disk *disk;		/* reads put.file */
};

/* Returns &p->store. Nothing has to be released when the process ends. */
struct store *sim_store_port_init(struct sim_store_port *p, struct sim_store *bucket, struct loop *loop,
				  struct disk *disk);

#endif
