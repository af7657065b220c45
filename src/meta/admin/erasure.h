/*
 * erasure.h - DeleteBackup, which gives up the backups of deleted topics (docs/internals/take-back.md).
 *
 * The backup of a kept topic also holds the earlier points of the topic that was taken back. So it is discarded only
 * when it has been deleted by both names, in either order, and with the permission for each.
 */
#ifndef META_ADMIN_ERASURE_H
#define META_ADMIN_ERASURE_H

#include "meta/admin/backup_requests.h"

void control_delete_backup(struct control *x, const struct delete_backup_request *q,
			   struct delete_backup_response *ret);
/* Fills `remains`. */
void control_list_remains(struct control *x, struct describe_backup_response *ret);

#endif
