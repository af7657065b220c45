/* positions.h - the committed offsets in a running cluster, which show how far a lost partition had got. */
#ifndef BACKUP_POSITIONS_H
#define BACKUP_POSITIONS_H

#include "backup/source.h"

typedef void position_visitor(void *ctx, struct str topic, int32_t partition, int64_t offset);

/* Visits those of the groups that this broker coordinates, by port->call_broker(). False: some may be missing. */
bool positions_visit(const struct backup_port *port, int32_t broker, position_visitor *visit, void *ctx);

#endif
