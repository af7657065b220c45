/*
 * expiry.h - which of a table's snapshots a channel may expire (CHANNEL-9). Pure.
 *
 * Engines decide by the chain of parents which files they may delete. Before its release 1.10, Iceberg's Java library
 * takes a snapshot that is no ancestor of the current one for abandoned, and deletes the files that it has added. So a
 * channel only ever shortens the history at its old end.
 */
#ifndef CHANNEL_ICEBERG_EXPIRY_H
#define CHANNEL_ICEBERG_EXPIRY_H

#include "channel/iceberg/metadata.h"

struct expiry_rules {
	const char *list_prefix;	/* the names of the channel's own manifest lists begin with it */
	int64_t now_ms;
	int64_t retention_ms;		/* the channel's own; the table's policy may ask for more */
	int64_t freshness_ms;
	size_t limit;
	size_t snapshots_max;		/* beyond so many, the channel's own retention yields; 0: it never does */
	bool is_urgent;			/* the metadata is so large that other engines' snapshots expire too */
};

/* A new array: the snapshots that may expire, oldest first, and then the one that is the oldest afterwards. */
json_t *expiry_find_run(const json_t *table, const struct expiry_rules *rules);
/* A new array: the channel's snapshots of dead letters to which the tag no longer points. */
json_t *expiry_find_old_letters(const json_t *table, const struct expiry_rules *rules);
/* A new array: the snapshots that a rollback or a replacement has left behind, if their expiry is urgent. */
json_t *expiry_find_abandoned(const json_t *table, const struct expiry_rules *rules);
/* The number of snapshots that lie behind a hole in the history, and that no branch or tag leads to. */
size_t expiry_count_detached(const json_t *table);

#endif
