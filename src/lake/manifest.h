/*
 * manifest.h - the manifests and manifest lists of an Iceberg table of format 2 or 3. No system calls.
 *
 * Lists are read whoever wrote them. Of manifests, only those that manifest_write() or manifest_merge() made are read.
 */
#ifndef LAKE_MANIFEST_H
#define LAKE_MANIFEST_H

#include "lake/parquet.h"

#define MANIFEST_WHY_BYTES 256
#define MANIFEST_BYTES_MAX (64u << 20)	/* of a manifest or a list, also when it is decompressed */

struct manifest_layout {		/* borrowed from the table's metadata */
	const json_t *schema;		/* { type: "struct", schema-id, fields } */
	const json_t *spec;		/* { spec-id, fields }: no field, or one with the transform hour or day */
	bool has_row_ids;		/* the table has format 3 */
};

struct data_file {
	char *path;
	int64_t bytes;
	bool has_partition;		/* false: the value is null, or the spec has no field */
	int32_t partition;		/* hours or days since 1970 */
	struct file_statistics statistics;
};

struct manifest_file {			/* an entry of a manifest list */
	char *path;
	int64_t bytes;
	int32_t spec_id;
	int32_t content;		/* 0: data; 1: deletes */
	int64_t sequence, min_sequence;
	int64_t added_snapshot_id;
	int32_t added_files, existing_files, deleted_files;
	int64_t added_rows, existing_rows, deleted_rows;
	bool has_first_row_id;		/* format 3 gives it to a manifest of data in the first list that has that */
	int64_t first_row_id;
	struct buf rest;		/* the partitions' summaries and the key's metadata, as lists have them */
};

struct manifest_list {			/* starts zeroed; a vector of base/vector.h that owns its entries */
	struct manifest_file *v;
	size_t n, capacity;
};

struct snapshot_identity {
	int64_t id, sequence;
	int64_t parent_id;		/* -1: it has none */
	bool has_row_ids;		/* the table has format 3 */
	int64_t first_row_id;
};

/*
 * Appends a manifest of added files. They inherit their snapshot and sequence number from the list, so the manifest
 * serves every attempt of a commit. *ret lacks only path, sequence, min_sequence and added_snapshot_id.
 */
void manifest_write(const struct manifest_layout *layout, const struct data_file *files, size_t n, struct buf *out,
		    struct manifest_file *ret);
/*
 * Appends one manifest with the files of n others of the same spec, as existing files that keep their snapshots,
 * sequence numbers and row ids. contents[i] is the file of entries[i]. *ret lacks only path, sequence and
 * added_snapshot_id. False: one is damaged, as why (MANIFEST_WHY_BYTES) says.
 */
bool manifest_merge(const struct manifest_layout *layout, const struct manifest_file *entries,
		    const struct bytes *contents, size_t n, struct buf *out, struct manifest_file *ret, char *why);
/* Calls on_file() for each file of such a manifest. Likewise. */
bool manifest_list_files(struct bytes content, void (*on_file)(void *ctx, struct str path, int64_t rows), void *ctx,
			 char *why);

/* Adds the entries of a list of format 1, 2 or 3, in any of Avro's codecs that Iceberg uses. Likewise. */
bool manifest_list_read(struct bytes content, struct manifest_list *list, char *why);
/* Appends the note with which the list was written. False: it has none. */
bool manifest_list_read_note(struct bytes content, struct buf *out);
/*
 * The note is kept in the list's header, where other readers ignore it; it may be NULL. Returns the number of row ids
 * that the list assigns, which is the snapshot's added-rows in format 3.
 */
int64_t manifest_list_write(const struct manifest_file *entries, size_t n, const struct snapshot_identity *snapshot,
			    const char *note, struct buf *out);

void manifest_file_release(struct manifest_file *file);
/* Leaves it zeroed. */
void manifest_list_release(struct manifest_list *list);

#endif
