/*
 * channels.h - the cluster operations of CreateChannel, UpdateChannel and DeleteChannel. They only watch
 * channels/driver.c at work, so that a channel whose bucket is down holds up nothing else of its cluster.
 */
#ifndef CONTROL_OPERATIONS_CHANNELS_H
#define CONTROL_OPERATIONS_CHANNELS_H

#include "control/channels/channels.h"
#include "control/operations/operation.h"

extern const struct operation_type operation_create_channel, operation_update_channel, operation_delete_channel;

/* Does nothing for a channel of `moldau dev`, whose brokers have no operations. */
void channel_operation_begin(const struct managed_channel *channel, const struct operation_type *type);
/* The newest one that is running, or NULL. */
const struct operation *channel_operation_find(const struct managed_channel *channel);

#endif
