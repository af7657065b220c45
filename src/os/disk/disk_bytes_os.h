/* disk_bytes_os.h - what this process has read from disks and written for them, as the kernel counts it. */
#ifndef OS_DISK_DISK_BYTES_OS_H
#define OS_DISK_DISK_BYTES_OS_H

#include <stdint.h>

struct disk_bytes {
	uint64_t read, written;
};

struct disk_bytes process_disk_bytes(void);

#endif
