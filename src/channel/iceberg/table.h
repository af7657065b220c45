/* table.h - the destination of an Iceberg channel, and what its files share. Results are those of channel_in.h. */
#ifndef CHANNEL_ICEBERG_TABLE_H
#define CHANNEL_ICEBERG_TABLE_H

#include "channel/channel_in.h"
#include "lake/manifest.h"

/*
 * The channel's files are LOCATION/data/STEM-N.parquet, LOCATION/metadata/STEM-mN.avro for manifests, and
 * LOCATION/metadata/snap-STEM-N.avro for lists. A stem is SERIES-NUMBER-DELIVERY, so that the files of one number can be
 * listed, and their names tell an orphan (CHANNEL-5).
 */
#define TABLE_NUMBER_FORMAT "%012lld"
#define TABLE_NUMBER_DIGITS 12

struct table {
	struct destination destination;
	json_t *metadata;		/* as last seen, and checked; NULL: there is no table */
	/* What the delivery's files are written for. The metadata may have changed since. */
	json_t *schema, *spec;
	char uuid[64];

	struct data_file *files;	/* of the delivery */
	size_t files_n, files_capacity;
	unsigned names_used;		/* by its manifests and lists */

	json_t *listed_manifests;	/* maintenance.c: the channel's manifests in some lists, by the list's URL */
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
/* "LOCATION/" + kind + "SERIES-", with which the URLs of the channel's files of a kind begin. */
void table_make_prefix(const struct channel *ch, const char *kind, char ret[OBJECT_URL_BYTES]);
/* One attempt. Returns a port's error, or E_BAD for a damaged list, with ch->why. */
int table_read_list(struct channel *ch, const char *url, struct manifest_list *list);

/* append.c */
int table_add_file(struct channel *ch, const struct finished_file *file);
int table_commit(struct channel *ch);
void table_end_delivery(struct channel *ch);

/* maintenance.c */
int table_maintain(struct channel *ch);

#endif
