/* cache_download.h - downloads one run into a file of the cache, checks it, and notes its blocks. CACHE-1 */
#ifndef BROKER_TIER_CACHE_DOWNLOAD_H
#define BROKER_TIER_CACHE_DOWNLOAD_H

#include "broker/role.h"
#include "broker/tier_client/tier_protocol.h"
#include "io/store.h"
#include "tier/splitter.h"

enum tier_download_fault { TIER_FAULT_NONE, TIER_FAULT_STORE, TIER_FAULT_BYTES, TIER_FAULT_DISK };

struct tier_download {
	/* Set by the caller, and the rest zero. */
	struct role_env *env;
	char key[TIER_KEY_MAX];
	struct tier_run run;
	struct tier_file *file;		/* has its name; gets the blocks, off the loop: leave them alone until done() */
	void (*done)(struct tier_download *d);	/* from the loop; may free it */
	void *user;
	/* The result. After a fault there is no file. */
	enum tier_download_fault fault;
	int err;
	struct store_op op;

	int handle;
	_Atomic uint32_t received;
	uint32_t batch_position, crc;
	struct tier_splitter splitter;
};

/* False: it has failed at once, and done() does not come. */
bool tier_download_start(struct tier_download *d);

#endif
