/*
 * group.h - deletes the consumer group of a deleted channel. Its lag would otherwise grow in every monitoring tool,
 * and a later channel of the same name would take its offsets for a sign that the destination was dropped.
 */
#ifndef CONTROL_CHANNELS_GROUP_H
#define CONTROL_CHANNELS_GROUP_H

#include "control/channels/channels.h"

/* Repeat it until true. After a few attempts it gives up, so that a broken cluster does not keep its channels. */
bool channel_group_delete(struct managed_channel *channel);
/* Before the channel is freed. */
void channel_group_forget(struct managed_channel *channel);

#endif
