/* disk_probe.h - the port that times a small durable write to a directory, off the loop. */
#ifndef IO_DISK_PROBE_H
#define IO_DISK_PROBE_H

#include <stdbool.h>
#include <stdint.h>

struct disk_probe_result {
	uint64_t waited_us;		/* for the disk, so far if the write is still under way; not for a CPU */
	int err;			/* OK while it is under way */
	bool nearly_full;
};

struct disk_probe {
	/* Returns the result of the last write, and starts another unless that is still under way. Never blocks. */
	struct disk_probe_result (*poll)(struct disk_probe *probe);
};

#endif
