/*
 * backup.h - copies the control plane's state to a file, and back into a new state store.
 *
 * Format 1 is a JSON object: format, creationTime, records { path: record }, and sha256, the digest of `records` in
 * compact form with sorted keys. The responses that are kept for retries are left out.
 */
#ifndef CONTROL_BACKUP_H
#define CONTROL_BACKUP_H

#include "control/store/store_reader.h"
#include "os/loop_os.h"

#define BACKUP_STDIO "-"		/* as a path */

/* Both run the loop until they are done, and report to stderr. False: why (CONTROL_WHY_BYTES) has the reason. */
bool backup_create(struct loop_os *loop, const struct store_address *store, const char *path, char *why);
/*
 * An interrupted restore can be repeated. Replicas that use the store exit or stand by, and then load it anew. `newest`
 * is another backup of the same state, or NULL. If it is later, what it has revoked or changed is so in the result too.
 */
bool backup_restore(struct loop_os *loop, const struct store_address *store, json_t *backup, const json_t *newest,
		    char *why);
/* The id under which the bucket has copies of this state; NULL: it has none. */
const char *backup_find_state_id(const json_t *backup);

/* Of a cluster's record: after a restore, its pending write of the live settings would replace newer ones. */
bool backup_must_wait_for(const json_t *cluster);
/* A new object: the backup in this file. NULL: why has the reason. */
json_t *backup_load(const char *path, char *why);
/* A new object: the backup that has these records. */
json_t *backup_wrap_records(json_t *records);
/* backup may be NULL. */
size_t backup_count_clusters(const json_t *backup);

#endif
