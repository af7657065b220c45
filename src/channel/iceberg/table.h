/* table.h - the destination of an Iceberg channel, and what its files share. Results are those of channel_in.h. */
#ifndef CHANNEL_ICEBERG_TABLE_H
#define CHANNEL_ICEBERG_TABLE_H

#include "channel/channel_in.h"
#include "lake/manifest.h"

/*
 * The name of each of the channel's files tells its series, kind, number and delivery, so that the channel can tell its
 * files from another engine's. Some table buckets take only names of the form UUID-mDIGITS, so that is how they are
 * arranged:
 *
 *   SSSSSSSS-SSSS-SSSS-KKKK-NNNNNNNNNNNN-mDDDDDDDDDDDDDDDDDDDDI.EXTENSION     D is decimal, and I counts the files
 */
enum table_file { TABLE_DATA, TABLE_MANIFEST, TABLE_LIST };

#define TABLE_PREFIX_BYTES 40

struct freed_file {			/* that only a snapshot had which this process has expired */
	char *url;
	int64_t snapshot_id;
	int64_t due_ms;
};

struct table {
	struct destination destination;
	json_t *metadata;		/* as last seen, and checked; NULL: there is no table */
	/* What the delivery's files are written for. The metadata may have changed since. */
	json_t *schema, *spec;
	char uuid[64];

	struct data_file *files;	/* of the delivery */
	size_t files_n, files_capacity;
	unsigned names_used;		/* by those, and by its manifests and lists */

	int64_t tag_retry_ms;		/* letters_tag.c: it does not list the dead letters before */
	int64_t doubted_snapshot_id;	/* writers.c: a sink may have made an expired ancestor of this snapshot */

	struct freed_file *freed;	/* maintenance.c: by ascending time */
	size_t freed_n, freed_capacity;
};

static inline struct table *table_of(const struct channel *ch)
{
	return (struct table *)ch->destination;
}

/* ---- table.c ---- */

struct destination *iceberg_destination_new(void);
/* Takes over metadata that the catalog has sent. */
int table_adopt(struct channel *ch, json_t *metadata);
/* A request without updates that holds only for this table, and with `pins_snapshot`, for its current snapshot. */
json_t *table_begin_request(const struct channel *ch, bool pins_snapshot);
void table_add_update(json_t *request, json_t *update);
/* What the names of the channel's files of a kind have before their number. */
void table_make_prefix(const struct channel *ch, enum table_file kind, char ret[TABLE_PREFIX_BYTES]);
/* One attempt to load and adopt the metadata, which is NULL afterwards if the table is gone. */
int table_refresh(struct channel *ch);
/* One attempt. Returns a port's error, or E_BAD for a damaged list, with ch->why. */
int table_read_list(struct channel *ch, const char *url, struct manifest_list *list);

/* ---- names.c. These return new arrays. ---- */

/* The columns of the current schema, with their former names, which it also notes in the progress. */
json_t *names_list_columns(const json_t *table, struct progress *progress);
/* The columns without their former names, as a catalog takes them. */
json_t *names_strip_columns(const json_t *columns);

/* ---- stored.c ---- */

/* One attempt. *ret starts zeroed. Returns a bucket's error, or E_BAD for a damaged progress, with ch->why. */
int table_find_progress(struct channel *ch, const json_t *metadata, struct stored *ret);
/* The `note_replacement` of channel_in.h. */
void table_note_replacement(struct channel *ch, const struct progress *last);
/* The `inherit` of channel_in.h. */
int table_inherit(struct channel *ch, bool only_by_id);

/* ---- writers.c ---- */

/* Adds the property that has the table's number of rows after the commit of ch->next. */
void writers_add_row_count(const struct channel *ch, const json_t *summary, json_t *properties);
/* Sets ret->others. *ret has the progress of this name, and the number of channels. */
void writers_find(const struct channel *ch, const json_t *table, const char *name, struct stored *ret);
/* The `check_expired` of channel_in.h. */
int writers_check_expired(struct channel *ch);

/* ---- snapshot.c ---- */

struct new_snapshot {			/* starts zeroed */
	struct manifest_file added;	/* path NULL: it adds no files */
	struct snapshot_identity identity;
	char list_url[OBJECT_URL_BYTES];	/* "": no list has been uploaded */
	int64_t assigned_row_ids;
};

/* The URL of a new file, for mem_free(). */
char *table_make_url(struct channel *ch, enum table_file kind);
/* Uploads the manifest of the files that it adds. */
int snapshot_put_manifest(struct channel *ch, struct new_snapshot *snapshot, const struct data_file *files, size_t n);
/* The identity of a snapshot that follows the metadata seen last, with this sequence number and a new id. */
struct snapshot_identity snapshot_draw_identity(struct channel *ch, int64_t sequence, int64_t parent_id);
/* Whether the list that it has uploaded serves for this identity too. */
bool snapshot_has_list_for(const struct new_snapshot *snapshot, const struct snapshot_identity *identity);
/*
 * Uploads its list, with the manifests of the snapshot `base`, which may be NULL like the note. E_AGAIN: the list of
 * `base` cannot be read, perhaps because that snapshot has expired since it was seen.
 */
int snapshot_put_list(struct channel *ch, struct new_snapshot *snapshot, const struct snapshot_identity *identity,
		      const json_t *base, const char *note);
/* The update that adds it to the table. It takes over the summary. */
json_t *snapshot_format_update(const struct channel *ch, const struct new_snapshot *snapshot, int64_t time_ms,
			       json_t *summary);
void snapshot_release(struct new_snapshot *snapshot);

/* ---- append.c ---- */

int table_add_file(struct channel *ch, const struct finished_file *file);
int table_commit(struct channel *ch);
void table_end_delivery(struct channel *ch);

/* ---- letters_tag.c ---- */

struct letters_tag {			/* the new state of the tag, for one commit; starts zeroed */
	bool is_wanted;
	bool extends_old;		/* otherwise its own manifest has all letters */
	struct new_snapshot snapshot;
};

/* Before the first attempt of a commit: decides whether that moves the tag, and uploads the manifest. */
int letters_tag_begin(struct channel *ch, struct letters_tag *tag);
/* Uploads the tag's manifest list before each attempt of a commit. Results as snapshot_put_list(). */
int letters_tag_put_list(struct channel *ch, struct letters_tag *tag, int64_t sequence);
void letters_tag_add_updates(const struct channel *ch, const struct letters_tag *tag, int64_t time_ms, json_t *request);
/* Notes whether the catalog has kept the tag in a commit that has succeeded. */
void letters_tag_note_commit(struct channel *ch, const struct letters_tag *tag);
/* Between deliveries: asks for a commit if the tag lacks letters, or reports that it cannot be moved. */
void letters_tag_check(struct channel *ch);
/* Borrowed; NULL: there is no tag. */
const json_t *letters_tag_find_snapshot(const struct channel *ch);

/* ---- maintenance.c ---- */

int table_maintain(struct channel *ch);
void table_forget_freed(struct table *table);

/* ---- sink.c ---- */

/* The `check_takeover` of channel_in.h. */
int table_check_sink(struct channel *ch, const char *group);
/* Notes the snapshot if a sink has made it whose group is no key of `ignored`, which may be NULL. */
void sink_note_commit(const json_t *snapshot, const json_t *ignored, struct other_writers *others);

#endif
