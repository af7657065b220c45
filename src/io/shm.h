/*
 * shm.h - the port of named shared memory: what the processes of one broker map together.
 *
 * A name is a path in the run directory. The contents survive the death of every process, but not a reboot. A mapping
 * stays valid after its name was removed or replaced.
 */
#ifndef IO_SHM_H
#define IO_SHM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

struct shm {
	const struct shm_calls *calls;
};

struct shm_calls {
	/* Maps at least `bytes`, writable; new memory is zero. E_NOENT: the name is missing and !create. */
	int (*map)(struct shm *s, const char *path, size_t bytes, bool create, void **ret_mem, int *ret_handle);
	/* Allocates [off, off + len) of a writable mapping, so that touching it cannot fail later. E_NOSPC. */
	int (*grow)(struct shm *s, int handle, uint64_t off, uint64_t len);
	/* Maps the whole contents read-only. E_NOENT: the name is missing or empty. */
	int (*map_ro)(struct shm *s, const char *path, const void **ret_mem, size_t *ret_bytes);
	void (*unmap)(struct shm *s, const void *mem, size_t bytes);
	/* Creates or replaces the contents atomically. */
	int (*write)(struct shm *s, const char *path, const void *p, size_t bytes);
	/* Removes the contents; OK when there are none. */
	int (*clear)(struct shm *s, const char *path);
};

#endif
