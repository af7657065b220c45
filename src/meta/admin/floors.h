/*
 * floors.h - the offset below which a partition takes no new record (docs/internals/offset-floors.md).
 *
 * A recovery leaves a log that ends below offsets which consumers have seen. If new records got those, a consumer that
 * remembers its position would skip them. So the partition's node gets a floor, up to which each leader fills its log
 * (broker/worker/floor.h).
 */
#ifndef META_ADMIN_FLOORS_H
#define META_ADMIN_FLOORS_H

#include "meta/admin/admin.h"
#include "meta/backups.h"

/* The step RESTORE_FLOORS. A floor never falls. Returns Kafka's error code. */
int16_t control_raise_floors(struct control *x, const struct restore_backup_request *q, struct str *ret_message);

#endif
