/* status.h - asks the process of a channel for its status (moldau-channel(8)), and keeps channel->status current. */
#ifndef CONTROL_CHANNELS_STATUS_H
#define CONTROL_CHANNELS_STATUS_H

#include "control/channels/channels.h"

/* Call it in each pass while the process runs. */
void channel_status_update(struct managed_channel *channel);
/* When the process has started or ended, and before the channel is freed. A late response is then ignored. */
void channel_status_reset(struct managed_channel *channel);
/* Whether the process has not responded, or its updated_ms has stood still, for so long that it will not recover. */
bool channel_status_is_stale(const struct managed_channel *channel);

#endif
