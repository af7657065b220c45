/* table.h - the destination of an Iceberg channel, and what its files share. Results are those of channel_in.h. */
#ifndef CHANNEL_ICEBERG_TABLE_H
#define CHANNEL_ICEBERG_TABLE_H

#include "channel/channel_in.h"
#include "lake/manifest.h"

/*
 * The name of each of the channel's files tells its series, kind, number and delivery, so that the files of one number
 * can be listed, and an orphan can be told by its name (CHANNEL-5). Some table buckets take only names of the form
 * UUID-mDIGITS, so that is how they are arranged:
 *
 *   SSSSSSSS-SSSS-SSSS-KKKK-NNNNNNNNNNNN-mDDDDDDDDDDDDDDDDDDDDI.EXTENSION     D is decimal, and I counts the files
 */
enum table_file { TABLE_DATA, TABLE_MANIFEST, TABLE_LIST };

#define TABLE_NUMBER_FORMAT "%012lld"
#define TABLE_NUMBER_DIGITS 12
#define TABLE_DELIVERY_DIGITS 20

struct table {
	struct destination destination;
	json_t *metadata;		/* as last seen, and checked; NULL: there is no table */
	/* What the delivery's files are written for. The metadata may have changed since. */
	json_t *schema, *spec;
	char uuid[64];

	struct data_file *files;	/* of the delivery */
	size_t files_n, files_capacity;
	unsigned names_used;		/* by those, and by its manifests and lists */

	json_t *listed_manifests;	/* maintenance.c: the channel's manifests in some lists, by the list's URL */
	json_t *kept_lists;		/* likewise, as keys: those of expired snapshots that another engine needs */
};

static inline struct table *table_of(const struct channel *ch)
{
	return (struct table *)ch->destination;
}

struct destination *iceberg_destination_new(void);
/* Takes over metadata that the catalog has sent. */
int table_adopt(struct channel *ch, json_t *metadata);
/* A request without updates that holds only for this table, and with `pins_snapshot`, for its current snapshot. */
json_t *table_begin_request(const struct channel *ch, bool pins_snapshot);
void table_add_update(json_t *request, json_t *update);
/* What the URLs of the channel's files of a kind have before their number. */
void table_make_prefix(const struct channel *ch, enum table_file kind, char ret[OBJECT_URL_BYTES]);
/* One attempt. Returns a port's error, or E_BAD for a damaged list, with ch->why. */
int table_read_list(struct channel *ch, const char *url, struct manifest_list *list);

/* append.c */
int table_add_file(struct channel *ch, const struct finished_file *file);
int table_commit(struct channel *ch);
void table_end_delivery(struct channel *ch);

/* maintenance.c */
int table_maintain(struct channel *ch);

#endif
