/*
 * decoder.h - the decoder of channel/ports.h: finds the schema of each value, and has moldau-schema turn it into a row.
 *
 * Schemas and values are parsed only in that confined process. docs/reference/channel-columns.md has the mapping of
 * types.
 */
#ifndef CHANNEL_DECODER_DECODER_H
#define CHANNEL_DECODER_DECODER_H

#include "base/properties.h"
#include "channel/ports.h"

struct registry_tunnel;

/*
 * Reads `topic`, the registry's settings and value.schema.*, and the files that they name. It neither connects nor
 * starts a process. If the settings name neither a registry nor a file, it uses the cluster's own registry, unless
 * that is NULL. NULL: why (CHANNEL_WHY_BYTES) names the setting that is wrong.
 */
struct decoder *decoder_open(const struct properties *settings, struct registry_tunnel *own_registry, char *why);
/*
 * The same for keys, with key.schema.*. With needs_subject they are decoded only if the registry has the subject
 * TOPIC-key, since a key of Kafka's LongSerializer begins as if it named a schema.
 */
struct decoder *decoder_open_keys(const struct properties *settings, struct registry_tunnel *own_registry,
				  bool needs_subject, char *why);
/* decoder may be NULL. */
void decoder_free(struct decoder *decoder);
/* Whether it is one of those settings, other than `topic`. */
bool decoder_knows_setting(const char *name);

#endif
