/* backup_routes.h - the handlers of services/backups.c, for the table of routes.c. */
#ifndef CONTROL_API_BACKUP_ROUTES_H
#define CONTROL_API_BACKUP_ROUTES_H

#include "control/api/call.h"
#include "control/api/shape.h"

extern const struct shape backup_shape[], update_backup_shape[], restore_backup_shape[];
void handle_update_backup(struct call *call);
void handle_list_backups(struct call *call);
void handle_describe_backup(struct call *call);
void handle_restore_backup(struct call *call);
void handle_delete_backup(struct call *call);

#endif
