/* restore_requests.h - the requests about restore operations (meta/restore_operations.h), decided as in admin.h. */
#ifndef META_ADMIN_RESTORE_REQUESTS_H
#define META_ADMIN_RESTORE_REQUESTS_H

#include "meta/admin/admin.h"
#include "meta/restore_operations.h"

/* backup_id: this cluster's. */
void control_start_restore(struct control *x, const struct uuid *backup_id, const struct start_restore_request *q,
			   struct start_restore_response *ret);
void control_cancel_restore(struct control *x, const struct cancel_restore_request *q,
			    struct cancel_restore_response *ret);
void control_describe_restores(struct control *x, const struct describe_restores_request *q,
			       struct describe_restores_response *ret);
/* RestoreBackup, with the rules for the steps of an operation and for those that would disturb one. */
void control_take_restore_step(struct control *x, const struct restore_backup_request *q,
			       struct restore_backup_response *ret);

#endif
