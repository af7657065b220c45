/*
 * remote.h - the buckets and the catalog of channel/ports.h, over HTTP. They belong to one thread.
 *
 * Opening uses no network, and copies the settings, which are those of moldau-channel(8). NULL: why (CHANNEL_WHY_BYTES)
 * names the setting that is wrong.
 */
#ifndef CHANNEL_REMOTE_REMOTE_H
#define CHANNEL_REMOTE_REMOTE_H

#include "base/properties.h"
#include "channel/ports.h"

/* Reads storage.*, and the expected owners of the buckets of s3.location and dead.letters.location. */
struct buckets *buckets_open(const struct properties *settings, char *why);
/* buckets may be NULL. */
void buckets_free(struct buckets *buckets);

/*
 * Reads the settings iceberg.* that say where the table is and how to log in. `buckets` comes from buckets_open(), and
 * must outlive the catalog. Its credentials sign requests, and it gets those that the catalog vends for the table.
 */
struct catalog *catalog_open(const struct properties *settings, struct buckets *buckets, char *why);
/* catalog may be NULL. */
void catalog_free(struct catalog *catalog);

/* Whether one of the two reads this setting, not counting the two locations. */
bool remote_knows_setting(const char *name);

#endif
