/*
 * operation.h - what a broker does for those who have only the cluster's address: it carries a recorded restore out
 * (meta/restore_operations.h), shows one beforehand, and lists the points.
 *
 * All of it is made of the steps of restore.h, and blocks in the port as those do.
 */
#ifndef BACKUP_OPERATION_H
#define BACKUP_OPERATION_H

#include "backup/restore.h"
#include "meta/restore_operations.h"

struct backup_host {
	const struct backup_port *port;
	const struct backup_port *foreign_port;	/* the same, with the store that has other clusters' backups */
	const char *key;		/* backup.secrets.key; may be NULL */
	int64_t (*cluster_ms)(void *ctx);
	/* Stores the operation. False: it is no longer this host's, and all later calls of the ports fail. */
	bool (*save)(void *ctx, const struct restore_operation *op);
	void *ctx;
};

struct backup_attempt {			/* zero but for these first members */
	const struct backup_host *host;
	struct restore_operation op;	/* its strings point into the caller's memory, or into what follows */

	struct buf report;
	char error[BACKUP_MESSAGE_BYTES + 400];
};

/* Goes on from the operation's stage. It saves the end, or else the error, after which another attempt is due. */
void backup_attempt_operation(struct backup_attempt *attempt);
void backup_attempt_release(struct backup_attempt *attempt);

/* Both responses point into the arena, which has to be as large as a backup's. */
void backup_respond_with_plan(const struct backup_host *host, const struct plan_restore_request *request,
			      struct arena *arena, struct plan_restore_response *ret);
void backup_respond_with_points(const struct backup_host *host, const struct list_restore_points_request *request,
				struct arena *arena, struct list_restore_points_response *ret);
/* The same from a source whose id is chosen; *ret is zero before. */
bool backup_list_points(struct backup_source *s, const struct list_restore_points_request *request, struct arena *arena,
			struct list_restore_points_response *ret);

#endif
