/* restores.h - the tier process runs restore operations, and responds to the requests that read the backup. */
#ifndef BROKER_TIER_RESTORE_RESTORES_H
#define BROKER_TIER_RESTORE_RESTORES_H

#include "broker/tier/tier.h"

/* ---- operations.c ---- */

/* Takes over the operations that have no runner, and stops those that are no longer this process's. */
void restores_schedule(struct tier *t);

/* ---- queries.c ---- */

/* A request that a worker has forwarded (broker/forward.h). It takes the frame over. */
void restores_serve(struct tier *t, struct net_conn *conn, uint8_t *frame, uint32_t len);
void restores_forget_connection(struct tier *t, const struct net_conn *conn);

#endif
