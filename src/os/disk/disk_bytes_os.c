/* disk_bytes_os.c - see disk_bytes_os.h. */
#include "os/disk/disk_bytes_os.h"

#include <sys/resource.h>

#define BLOCK_BYTES 512

struct disk_bytes process_disk_bytes(void)
{
	struct rusage usage = { 0 };

	(void)getrusage(RUSAGE_SELF, &usage);
	return (struct disk_bytes){ .read = (uint64_t)usage.ru_inblock * BLOCK_BYTES,
				    .written = (uint64_t)usage.ru_oublock * BLOCK_BYTES };
}
