/* objects.h - a channel's uploads, and the objects that it publishes after their commit (CHANNEL-4). */
#ifndef CHANNEL_OBJECTS_H
#define CHANNEL_OBJECTS_H

#include "channel/ports.h"

struct channel;

/* Results are those of channel_in.h. */
int objects_put(struct channel *ch, const char *url, struct bytes content);
/* Puts the object below `location`, where readers do not look, and notes in ch->next that it belongs at `url`. */
int objects_stage(struct channel *ch, const char *location, const char *url, struct bytes content);
/* Copies the staged objects of ch->base to their keys, and removes them. */
int objects_publish(struct channel *ch);
/* One attempt at all that staging and publishing need there. */
int objects_try_location(struct channel *ch, const char *location);
/* After objects_publish(): one attempt to remove the staged objects of deliveries that have lost (CHANNEL-5). */
int objects_remove_orphans(struct channel *ch, const char *location);
/* Whether the location of an S3 channel has any object with records. */
int objects_find_any(struct channel *ch, bool *ret);

#endif
