/*
 * restore.h - the operation that fills a new cluster from a backup. It follows CREATE, so healing goes on beside it.
 *
 * The cluster's record has `restore` (proto/control/restore.def) until it has succeeded. After a failure it can be
 * begun again, and goes on where it has stopped. While it has `isClosed`, the brokers take no client, and the API shows
 * the cluster as CREATING or FAILED.
 */
#ifndef CONTROL_OPERATIONS_RESTORE_H
#define CONTROL_OPERATIONS_RESTORE_H

#include "control/operations/operation.h"

extern const struct operation_type operation_restore_backup;

#endif
