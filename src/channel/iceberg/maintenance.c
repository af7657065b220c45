/*
 * maintenance.c - expires the oldest of the channel's snapshots, and warns of what only an engine can do. See table.h.
 *
 * It removes only the manifest lists and manifests that its own expiry has freed (CHANNEL-5), and never a data file.
 * What to remove is known only to this process. So a restart leaves orphans, which an engine's upkeep removes.
 */
#include <stdio.h>

#include "auth/json.h"
#include "base/mutant.h"
#include "base/strings.h"
#include "base/vector.h"
#include "channel/iceberg/expiry.h"
#include "channel/iceberg/table.h"

#define EXPIRED_AT_ONCE 100		/* each costs a request, during which no record is read */
#define REMOVED_AT_ONCE 400
#define FREED_MAX 100000		/* files that are remembered while the bucket refuses removals */
#define METADATA_BYTES_WARNED (10 << 20)	/* AWS Glue refuses a table with twice as much */

/* ---- removal ---- */

static void forget_freed(struct table *table, size_t from, size_t to)
{
	if (from == to)
		return;
	for (size_t i = from; i < to; i++)
		mem_free(table->freed[i].url);
	memmove(&table->freed[from], &table->freed[to], (table->freed_n - to) * sizeof *table->freed);
	table->freed_n -= to - from;
}

void table_forget_freed(struct table *table)
{
	forget_freed(table, 0, table->freed_n);
}

static int remove_freed(struct channel *ch)
{
	struct table *table = table_of(ch);
	struct buckets *buckets = ch->ports.buckets;
	size_t done = 0;
	int err = OK;

	for (; done < table->freed_n && done < REMOVED_AT_ONCE && !channel_is_stopping(ch); done++) {
		const struct freed_file *file = &table->freed[done];

		if (channel_now_ms(ch) < file->due_ms)
			break;
		/* A catalog may lose a commit that it has confirmed, or be restored. The table needs its files then. */
		if (metadata_find_snapshot(table->metadata, file->snapshot_id)) {
			table_forget_freed(table);
			return OK;
		}
		err = buckets->calls->remove(buckets, file->url, ch->why);
		if (err != OK)
			break;
	}
	forget_freed(table, 0, done);
	return err;
}

/* ---- expiry ---- */

/* Notes the manifests of the channel that a snapshot has, unless `seen` has them, which it has afterwards. */
static int note_manifests(struct channel *ch, const json_t *snapshot, json_t *seen, json_t *ret_files)
{
	struct manifest_list list = { 0 };
	char prefix[TABLE_PREFIX_BYTES];
	int err = table_read_list(ch, json_member_str(snapshot, "manifest-list").p, &list);

	table_make_prefix(ch, TABLE_MANIFEST, prefix);
	for (size_t i = 0; err == OK && i < list.n; i++) {
		const char *url = list.v[i].path;

		if (!metadata_is_named(url, prefix) || json_object_get(seen, url))
			continue;
		json_object_set_new(seen, url, json_true());
		if (ret_files)
			json_array_append_new(ret_files,
					      json_pack("[sO]", url, json_object_get(snapshot, "snapshot-id")));
	}
	manifest_list_release(&list);
	return err;
}

/*
 * Appends [URL, snapshot id] for each file that only the expired snapshots have. Each of them has passed its manifests
 * on to its one successor, or has merged them. So a manifest that the survivor lacks is in no later snapshot either.
 */
static int find_freed(struct channel *ch, const json_t *expired, const json_t *survivor, json_t *ret_files)
{
	json_t *seen = json_object();
	int err = mutant(FREES_LIVE_MANIFESTS) ? OK : note_manifests(ch, survivor, seen, NULL);

	for (size_t i = json_array_size(expired); err == OK && i-- > 0;) {
		const json_t *snapshot = json_array_get(expired, i);

		err = channel_is_stopping(ch) ? E_CLOSED : note_manifests(ch, snapshot, seen, ret_files);
		json_array_append_new(ret_files, json_pack("[OO]", json_object_get(snapshot, "manifest-list"),
							   json_object_get(snapshot, "snapshot-id")));
	}
	json_decref(seen);
	return err;
}

/* An engine that has loaded the table before the expiry may still be reading them, so they stay for a while. */
static void schedule_removal(struct channel *ch, const json_t *files)
{
	struct table *table = table_of(ch);
	int64_t due_ms = channel_now_ms(ch) + (mutant(REMOVES_AT_ONCE) ? 0 : ch->settings->removal_delay_ms);

	for (size_t i = 0; i < json_array_size(files) && table->freed_n < FREED_MAX; i++) {
		const char *url;
		json_int_t id;

		if (json_unpack(json_array_get(files, i), "[sI]", &url, &id) == 0)
			vector_push(table->freed, table->freed_n, table->freed_capacity,
				    (struct freed_file){ mem_strdup(url, strlen(url)), id, due_ms });
	}
}

/* An engine may have committed on a branch of an expired snapshot at the same time, and so have its manifests. */
static bool has_other_successor(const json_t *metadata, const json_t *expired, const json_t *survivor)
{
	const json_t *snapshots = json_object_get(metadata, "snapshots");
	int64_t survivor_id = metadata_get_number(survivor, "snapshot-id", NO_SNAPSHOT);
	json_t *index = metadata_index_snapshots(expired);
	bool is_found = false;

	for (size_t i = 0; i < json_array_size(snapshots); i++) {
		const json_t *snapshot = json_array_get(snapshots, i);

		if (metadata_get_number(snapshot, "snapshot-id", NO_SNAPSHOT) == survivor_id)
			continue;
		if (metadata_index_get(index, metadata_get_number(snapshot, "parent-snapshot-id", NO_SNAPSHOT)))
			is_found = true;
	}
	json_decref(index);
	return is_found;
}

/* An expiry also removes the tags of its snapshots, and no requirement can say that there is no new tag or policy. */
static int confirm_rules(struct channel *ch)
{
	static const char *const members[] = { "refs", "properties", "last-sequence-number" };
	const json_t *seen = table_of(ch)->metadata;
	json_t *metadata = NULL;
	int err = ch->ports.catalog->calls->load(ch->ports.catalog, &metadata, ch->why);

	for (size_t i = 0; err == OK && i < sizeof members / sizeof *members; i++) {
		const json_t *before = json_object_get(seen, members[i]), *now = json_object_get(metadata, members[i]);

		if ((before || now) && !json_equal(before, now))
			err = E_CONFLICT;
	}
	json_decref(metadata);
	return err;
}

static int commit_expiry(struct channel *ch, const json_t *expired)
{
	int err = confirm_rules(ch);

	if (err != OK)
		return err;
	json_t *request = table_begin_request(ch, true), *metadata = NULL;

	/* Each snapshot gets an update, because catalogs of Iceberg 1.8 and earlier refuse one with several ids. */
	for (size_t i = 0; i < json_array_size(expired); i++)
		table_add_update(request, json_pack("{ss s[O]}", "action", "remove-snapshots", "snapshot-ids",
						    json_object_get(json_array_get(expired, i), "snapshot-id")));
	err = ch->ports.catalog->calls->commit(ch->ports.catalog, request, &metadata, ch->why);
	json_decref(request);
	return err == OK ? table_adopt(ch, metadata) : err;
}

/* The caller holds a reference to the survivor, which outlives the metadata. Without one, all files stay. */
static int expire(struct channel *ch, const json_t *expired, const json_t *survivor)
{
	if (json_array_size(expired) == 0)
		return OK;
	json_t *files = json_array();
	int err = json_member_str(survivor, "manifest-list").p ? find_freed(ch, expired, survivor, files) : OK;

	if (err == OK)
		err = commit_expiry(ch, expired);
	/* Without the catalog's confirmation, the expiry may have been another engine's, which then needs the files. */
	if (err == OK && !has_other_successor(table_of(ch)->metadata, expired, survivor))
		schedule_removal(ch, files);
	json_decref(files);
	/* Someone else has committed, or has expired these snapshots. That is no failure; the next round sees it. */
	return err == E_CONFLICT || err == E_NOENT || err == E_CLOSED ? OK : err;
}

static int expire_oldest(struct channel *ch, const struct expiry_rules *rules)
{
	json_t *run = expiry_find_run(table_of(ch)->metadata, rules);
	json_t *survivor = json_incref(json_array_get(run, json_array_size(run) - 1));
	bool are_own = true;

	for (size_t i = 0; i < json_array_size(run); i++) {
		const char *list = json_member_str(json_array_get(run, i), "manifest-list").p;

		are_own &= metadata_is_named(list, rules->list_prefix);
	}
	json_array_remove(run, json_array_size(run) - 1);
	/* Only another engine knows which files its snapshots have freed. */
	int err = expire(ch, run, are_own ? survivor : NULL);

	json_decref(survivor);
	json_decref(run);
	return err;
}

static int expire_old_letters(struct channel *ch, const struct expiry_rules *rules)
{
	json_t *old = expiry_find_old_letters(table_of(ch)->metadata, rules);
	json_t *survivor = json_deep_copy(letters_tag_find_snapshot(ch));
	int err = survivor ? expire(ch, old, survivor) : OK;

	json_decref(survivor);
	json_decref(old);
	return err;
}

static int expire_snapshots(struct channel *ch, size_t metadata_bytes)
{
	char prefix[TABLE_PREFIX_BYTES];

	table_make_prefix(ch, TABLE_LIST, prefix);
	struct expiry_rules rules = {
		.list_prefix = prefix,
		.now_ms = channel_wall_ms(ch),
		.retention_ms = ch->settings->snapshot_retention_ms,
		.freshness_ms = ch->settings->freshness_ms,
		.limit = EXPIRED_AT_ONCE,
		.snapshots_max = ch->settings->snapshots_max,
		.is_urgent = metadata_bytes >= ch->settings->urgent_metadata_bytes,
	};
	json_t *abandoned = expiry_find_abandoned(table_of(ch)->metadata, &rules);
	int err = expire(ch, abandoned, NULL);

	json_decref(abandoned);
	if (err == OK)
		err = expire_oldest(ch, &rules);
	return err == OK ? expire_old_letters(ch, &rules) : err;
}

/* ---- warnings ---- */

static void warn_of_holes(struct channel *ch)
{
	size_t n = expiry_count_detached(table_of(ch)->metadata);

	if (n == 0)
		status_clear(ch, CONCERN_HOLES);
	else
		(void)status_refuse(ch, CONCERN_HOLES, CHANNEL_SNAPSHOTS_DETACHED,
				    "the table's history has a gap that detaches %zu snapshots. Snapshot expiry by "
				    "Trino, or by Iceberg before 1.10, may delete rows",
				    n);
}

static void warn_of_size(struct channel *ch, size_t bytes)
{
	const json_t *metadata = table_of(ch)->metadata;

	if (bytes < METADATA_BYTES_WARNED)
		status_clear(ch, CONCERN_METADATA);
	else
		(void)status_refuse(ch, CONCERN_METADATA, CHANNEL_METADATA_LARGE,
				    "the table's metadata is %zu MiB, with %zu snapshots", bytes >> 20,
				    json_array_size(json_object_get(metadata, "snapshots")));
}

/* Other tables share the files of such a table, or other branches of a catalog such as Nessie do. */
static bool forbids_removal(const json_t *metadata)
{
	return str_is_nocase(json_member_str(json_object_get(metadata, "properties"), "gc.enabled"), "false");
}

int table_maintain(struct channel *ch)
{
	struct table *table = table_of(ch);
	size_t bytes = json_dumpb(table->metadata, NULL, 0, JSON_COMPACT);
	int err = OK;

	if (ch->settings->maintains_table && !forbids_removal(table->metadata)) {
		err = expire_snapshots(ch, bytes);
		if (err == OK)
			err = remove_freed(ch);
	} else {
		table_forget_freed(table);
	}
	if (err != OK)
		(void)status_fail(ch, CONCERN_MAINTENANCE, CHANNEL_MAINTENANCE_FAILING);
	warn_of_holes(ch);
	warn_of_size(ch, bytes);
	letters_tag_check(ch);
	return err == OK ? OK : E_AGAIN;
}
