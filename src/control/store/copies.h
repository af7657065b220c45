/*
 * copies.h - the control plane backs up its own state after each change: to the bucket, and where its launcher can keep
 * a copy.
 *
 * A copy is a backup (backup.h) without operations and the audit trail. Nothing is copied before the first cluster.
 * The state then gets a random `stateId`, so an empty control plane never writes among the copies of another.
 * A restore gives it another one (lineage.h).
 *
 * In the bucket, which brokers can read, a copy is encrypted (copy_format.h).
 */
#ifndef CONTROL_STORE_COPIES_H
#define CONTROL_STORE_COPIES_H

#include "control/control.h"
#include "os/loop_os.h"

/* Once the state is loaded. key_file may be NULL. Both strings live as long as the process. */
void copies_start(struct control *control, const char *key_file, const char *root_key);

struct copy_request {
	const char *state_id;		/* as lineage_choose() takes it */
	const char *key_file;		/* may be NULL */
	const char *root_secret;	/* may be "" */
};

/* Runs the loop until it has the newest copy in the bucket, as a new object. NULL: why has the reason. */
json_t *copies_fetch(struct loop_os *loop, struct tiered_storage *tiered, const struct copy_request *request,
		     char *why);

#endif
