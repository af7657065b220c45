/* snapshot.c - the manifests and the list of a snapshot that is to be committed; see table.h. */
#include <stdio.h>
#include <stdlib.h>

#include "auth/json.h"
#include "base/mutant.h"
#include "base/strings.h"
#include "base/vector.h"
#include "channel/iceberg/metadata.h"
#include "channel/iceberg/table.h"
#include "channel/objects.h"

/* A reader opens every manifest of a snapshot, and each commit adds one. */
#define MERGED_AT_ONCE 16
#define MERGED_BELOW_BYTES (1 << 20)

char *table_make_url(struct channel *ch, enum table_file kind)
{
	const struct destination *destination = ch->destination;
	const char *directory = kind == TABLE_DATA ? destination->data_location : destination->metadata_location;
	char prefix[TABLE_PREFIX_BYTES], url[2 * OBJECT_URL_BYTES];

	table_make_prefix(ch, kind, prefix);
	int len = snprintf(url, sizeof url, "%s/%s%012lld-m%020llu%u.%s", directory, prefix, (long long)ch->next.number,
			   strtoull(ch->next.delivery, NULL, 16), table_of(ch)->names_used++,
			   kind == TABLE_DATA ? "parquet" : "avro");

	return mem_strdup(url, (size_t)len);
}

/* ---- manifests ---- */

static struct manifest_layout get_layout(const struct table *table)
{
	return (struct manifest_layout){ table->schema, table->spec, metadata_has_row_ids(table->metadata) };
}

static int put_manifest(struct channel *ch, struct buf *content, struct manifest_file *entry)
{
	must(!content->bad);
	entry->path = table_make_url(ch, TABLE_MANIFEST);
	int err = objects_put(ch, entry->path, bytes_of_buf(content));

	buf_release(content);
	return err;
}

int snapshot_put_manifest(struct channel *ch, struct new_snapshot *snapshot, const struct data_file *files, size_t n)
{
	struct manifest_layout layout = get_layout(table_of(ch));
	struct buf content;

	if (n == 0)
		return OK;
	buf_init(&content, INT32_MAX);
	manifest_write(&layout, files, n, &content, &snapshot->added);
	return put_manifest(ch, &content, &snapshot->added);
}

/* Another engine's manifests have other shapes and deleted entries, and are that engine's to merge. */
static bool may_merge(const struct channel *ch, const struct manifest_file *entry, const char *prefix)
{
	if (!metadata_is_named(entry->path, prefix) || entry->bytes >= MERGED_BELOW_BYTES)
		return false;
	return entry->spec_id == metadata_get_number(table_of(ch)->spec, "spec-id", 0);
}

static bool read_and_merge(struct channel *ch, const struct manifest_file *entries, struct buf *out,
			   struct manifest_file *ret)
{
	struct manifest_layout layout = get_layout(table_of(ch));
	struct buckets *buckets = ch->ports.buckets;
	struct buf buffers[MERGED_AT_ONCE];
	struct bytes contents[MERGED_AT_ONCE];
	size_t merged_n = MERGED_AT_ONCE - (size_t)mutant(MERGE_DROPS_MANIFEST);
	bool is_done = true;

	for (size_t i = 0; i < MERGED_AT_ONCE; i++) {
		buf_init(&buffers[i], MERGED_BELOW_BYTES);
		is_done = is_done && buckets->calls->get(buckets, entries[i].path, &buffers[i], NULL, ch->why) == OK;
		contents[i] = bytes_of_buf(&buffers[i]);
	}
	is_done = is_done && manifest_merge(&layout, entries, contents, merged_n, out, ret, ch->why);
	for (size_t i = 0; i < MERGED_AT_ONCE; i++)
		buf_release(&buffers[i]);
	return is_done;
}

/* Replaces small manifests of the channel by one. A failure leaves them as they are, and delays no record. */
static int merge_manifests(struct channel *ch, const struct snapshot_identity *snapshot, struct manifest_list *list)
{
	struct manifest_file entries[MERGED_AT_ONCE], merged = { 0 };
	size_t places[MERGED_AT_ONCE], n = 0;
	char prefix[TABLE_PREFIX_BYTES];
	struct buf content;

	table_make_prefix(ch, TABLE_MANIFEST, prefix);
	for (size_t i = 0; i < list->n && n < MERGED_AT_ONCE; i++) {
		if (may_merge(ch, &list->v[i], prefix)) {
			entries[n] = list->v[i];
			places[n++] = i;
		}
	}
	if (n < MERGED_AT_ONCE)
		return OK;
	buf_init(&content, INT32_MAX);
	if (!read_and_merge(ch, entries, &content, &merged)) {
		buf_release(&content);
		(void)status_fail(ch, CONCERN_MAINTENANCE, CHANNEL_MAINTENANCE_FAILING);
		return OK;
	}
	merged.sequence = snapshot->sequence;
	merged.added_snapshot_id = snapshot->id;
	int err = put_manifest(ch, &content, &merged);

	while (n-- > 0) {
		manifest_file_release(&list->v[places[n]]);
		memmove(&list->v[places[n]], &list->v[places[n] + 1], (--list->n - places[n]) * sizeof *list->v);
	}
	vector_push(list->v, list->n, list->capacity, merged);
	return err;
}

/* ---- the list ---- */

struct snapshot_identity snapshot_draw_identity(struct channel *ch, int64_t sequence, int64_t parent_id)
{
	const json_t *metadata = table_of(ch)->metadata;
	uint64_t chance;

	ch->ports.host->random(ch->ports.host, &chance, sizeof chance);
	return (struct snapshot_identity){
		.id = (int64_t)(chance >> 2) + 1,
		.sequence = sequence,
		.parent_id = parent_id,
		.has_row_ids = metadata_has_row_ids(metadata),
		.first_row_id = metadata_get_number(metadata, "next-row-id", 0),
	};
}

bool snapshot_has_list_for(const struct new_snapshot *snapshot, const struct snapshot_identity *identity)
{
	const struct snapshot_identity *old = &snapshot->identity;

	if (!snapshot->list_url[0] || old->sequence != identity->sequence || old->parent_id != identity->parent_id)
		return false;
	return old->has_row_ids == identity->has_row_ids && old->first_row_id == identity->first_row_id;
}

static int upload_list(struct channel *ch, struct new_snapshot *snapshot, const struct manifest_list *inherited,
		       const char *note)
{
	struct manifest_file *entries = mem_alloc((inherited->n + 1) * sizeof *entries);
	char *url = table_make_url(ch, TABLE_LIST);
	struct buf content;
	size_t n = 0;

	if (snapshot->added.path) {
		snapshot->added.sequence = snapshot->added.min_sequence = snapshot->identity.sequence;
		snapshot->added.added_snapshot_id = snapshot->identity.id;
		entries[n++] = snapshot->added;
	}
	for (size_t i = 0; i < inherited->n; i++)
		entries[n++] = inherited->v[i];
	buf_init(&content, INT32_MAX);
	snapshot->assigned_row_ids = manifest_list_write(entries, n, &snapshot->identity, note, &content);
	must(!content.bad);
	int err = objects_put(ch, url, bytes_of_buf(&content));

	if (err == OK)
		(void)snprintf(snapshot->list_url, sizeof snapshot->list_url, "%s", url);
	buf_release(&content);
	mem_free(url);
	mem_free(entries);
	return err;
}

int snapshot_put_list(struct channel *ch, struct new_snapshot *snapshot, const struct snapshot_identity *identity,
		      const json_t *base, const char *note)
{
	const char *base_list = json_member_str(base, "manifest-list").p;
	struct manifest_list inherited = { 0 };
	int err = base_list ? table_read_list(ch, base_list, &inherited) : OK;

	snapshot->list_url[0] = 0;
	snapshot->identity = *identity;
	if (err == OK)
		err = merge_manifests(ch, identity, &inherited);
	else
		err = status_fail_port(ch, CONCERN_COMMIT, CHANNEL_STORE_UNAVAILABLE, err);
	if (err == OK)
		err = upload_list(ch, snapshot, &inherited, note);
	manifest_list_release(&inherited);
	return err;
}

json_t *snapshot_format_update(const struct channel *ch, const struct new_snapshot *snapshot, int64_t time_ms,
			       json_t *summary)
{
	const struct snapshot_identity *identity = &snapshot->identity;
	json_t *schema_id = json_object_get(metadata_get_schema(table_of(ch)->metadata), "schema-id");
	json_t *j = json_pack("{sI sI sI ss so sO}", "snapshot-id", (json_int_t)identity->id, "sequence-number",
			      (json_int_t)identity->sequence, "timestamp-ms", (json_int_t)time_ms, "manifest-list",
			      snapshot->list_url, "summary", summary, "schema-id", schema_id);

	must(snapshot->list_url[0]);
	if (identity->parent_id != NO_SNAPSHOT)
		json_object_set_new(j, "parent-snapshot-id", json_integer(identity->parent_id));
	if (identity->has_row_ids) {
		json_object_set_new(j, "first-row-id", json_integer(identity->first_row_id));
		json_object_set_new(j, "added-rows", json_integer(snapshot->assigned_row_ids));
	}
	return json_pack("{ss so}", "action", "add-snapshot", "snapshot", j);
}

void snapshot_release(struct new_snapshot *snapshot)
{
	manifest_file_release(&snapshot->added);
}
