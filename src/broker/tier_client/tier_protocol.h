/*
 * tier_protocol.h - the frames on tier.sock, by which a process that serves consumers asks for tiered data.
 *
 * A request names an offset, or a time. The response comes once the run of batches that has it lies in a file of the
 * cache, and describes that file. Responses come in any order.
 */
#ifndef BROKER_TIER_PROTOCOL_H
#define BROKER_TIER_PROTOCOL_H

#include "broker/role.h"
#include "io/net.h"
#include "log/log.h"
#include "tier/footer.h"
#include "tier/key.h"

#define TIER_CACHE_DIRECTORY "moldau-tier-cache"	/* in the log directory */
#define TIER_MEMORY_PREFIX "tier-cache-"		/* of files in the run directory */
#define TIER_FILE_NAME_MAX (TIER_KEY_MAX + 24)
#define TIER_FRAME_MAX (2 * TIER_FOOTER_BYTES_MAX)
#define TIER_ANY_TIME INT64_MIN
/* The cache keeps a file for a lease after each request. A process that still reads it asks again sooner. */
#define TIER_LEASE_US 3000000
#define TIER_RENEW_US 1000000

struct tier_request {
	uint64_t id;
	struct uuid topic_id;
	int32_t partition;
	int64_t offset;
	int64_t timestamp;		/* to search for, from the offset on; or TIER_ANY_TIME */
	int64_t local_start;		/* nothing from here on is read; a request for it has no response */
	bool continues;			/* the reader has finished the run that ends at the offset */
	bool reload;			/* the file that the cache has could not be read */
};

struct tier_block {			/* consecutive batches of a run */
	int64_t end;			/* the offset after them */
	int64_t max_timestamp;
	uint32_t position;
};

struct tier_file {
	char name[TIER_FILE_NAME_MAX];
	bool in_memory;			/* it is in the run directory, because the disk had no room */
	int64_t start, end;		/* offsets */
	uint32_t bytes;
	struct tier_block *blocks;
	struct tier_aborted *aborted;	/* transactions that overlap it */
	uint32_t blocks_n, aborted_n;
};

struct tier_response {
	uint64_t id;
	bool failed;
	int64_t passed;			/* of a search: the largest timestamp before the file; -1: none */
	struct tier_file file;		/* a search that found nothing has no bytes, and starts at the tier's end */
};

void tier_request_send(struct net *net, struct net_conn *conn, const struct tier_request *request);
void tier_response_send(struct net *net, struct net_conn *conn, const struct tier_response *response);
/* False: malformed, or of another release; there is nothing to release then. */
bool tier_request_decode(const uint8_t *p, size_t n, struct tier_request *ret);
bool tier_response_decode(const uint8_t *p, size_t n, struct tier_response *ret);

void tier_file_release(struct tier_file *file);
uint64_t tier_file_memory_bytes(const struct tier_file *file);
/* name NULL: the cache's directory. */
void tier_file_path(struct log_path *ret, const char *log_dir, const char *name);
/* On the disk or in memory, wherever the file is. */
void tier_file_locate(struct log_path *ret, const struct role_env *env, const struct tier_file *file);

#endif
