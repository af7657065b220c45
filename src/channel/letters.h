/* letters.h - a channel's dead letters: lines of JSON, which docs/channels.md describes. Results as in channel_in.h. */
#ifndef CHANNEL_LETTERS_H
#define CHANNEL_LETTERS_H

#include "wire/batch.h"

struct channel;

/* For a record that cannot be converted. */
int letters_add_record(struct channel *ch, int32_t partition, const struct batch_record *record, const char *reason);
/* For the offsets from `first` to before `end`, which cannot be read (CHANNEL-7). `reason` follows "the offsets". */
int letters_add_gap(struct channel *ch, int32_t partition, int64_t first, int64_t end, const char *reason);
/* For a partition that an operator has resumed. new_offset is -1 if the topic no longer has the partition. */
int letters_add_restart(struct channel *ch, int32_t partition, int64_t old_offset, int64_t new_offset);

#endif
