/*
 * sim_shm.h - the shared-memory port over plain memory.
 *
 * One struct sim_tmpfs holds the names of one machine. Each simulated process has a port of its own, which remembers
 * its mappings so that they end with the process.
 */
#ifndef SIM_SIM_SHM_H
#define SIM_SIM_SHM_H

#include "io/shm.h"
#include "sim/sim_disk.h"

struct sim_tmpfs {
	struct sim_fs_mem mem;		/* of the machine, not of a process */
	struct sim_segment *named;
};

struct sim_shm {
	struct shm port;		/* first member */
	struct sim_tmpfs *tmpfs;
	struct sim_mapping *mappings;
};

void sim_shm_init(struct sim_shm *s, struct sim_tmpfs *tmpfs);
/* The process is gone, and its mappings with it. */
void sim_shm_reset(struct sim_shm *s);
/* Removes every name that begins with the prefix; "" is a reboot. */
void sim_tmpfs_remove(struct sim_tmpfs *tmpfs, const char *prefix);

#endif
