/* original.h - what a restore point says about its cluster, for a control plane that does not know that cluster. */
#ifndef TOOLS_BACKUP_ORIGINAL_H
#define TOOLS_BACKUP_ORIGINAL_H

#include <jansson.h>

#include "backup/restore.h"

/*
 * A new object:
 *   spec                 that of a managed cluster (meta/managed_spec.h), or null
 *   backup_retention_ms  0 if the point does not record it
 *   users_of_secrets     the names of the users that the original's control plane made from secrets
 */
json_t *original_describe(const struct backup_restore *r);

#endif
