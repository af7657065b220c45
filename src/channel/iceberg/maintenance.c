/*
 * maintenance.c - expires the channel's snapshots, and removes its files that no snapshot has. See table.h.
 *
 * Each round decides from the table and the bucket alone, so what a crash leaves undone is done by the next. Data files
 * that were committed are never removed here: if another engine has rewritten them, that engine's expiry removes them.
 */
#include <stdio.h>
#include <stdlib.h>

#include "auth/json.h"
#include "base/conf.h"
#include "base/mutant.h"
#include "base/strings.h"
#include "base/vector.h"
#include "channel/iceberg/metadata.h"
#include "channel/iceberg/table.h"
#include "channel/objects.h"

#define EXPIRED_AT_ONCE 100		/* each costs a listing, during which no record is read */
#define DELIVERY_BYTES (TABLE_DELIVERY_DIGITS + 1)

struct own_snapshot {
	int64_t id, number, time_ms;
	char delivery[DELIVERY_BYTES];
};

struct own_snapshots {			/* by ascending number */
	struct own_snapshot *v;
	size_t n, capacity;
};

/* The number and the delivery in the name of one of the channel's files. */
static bool parse_name(const char *url, const char *prefix, int64_t *ret_number, char ret_delivery[DELIVERY_BYTES])
{
	struct str rest = str_of(url);

	if (rest.len <= 0 || !str_skip_prefix(&rest, prefix))
		return false;
	struct str number = str_next_field(&rest, '-');

	if (number.len != TABLE_NUMBER_DIGITS || rest.len <= DELIVERY_BYTES || rest.p[0] != 'm')
		return false;
	memcpy(ret_delivery, rest.p + 1, TABLE_DELIVERY_DIGITS);
	ret_delivery[TABLE_DELIVERY_DIGITS] = 0;
	return conf_parse_int(number, ret_number);
}

static int compare_numbers(const void *a, const void *b)
{
	const struct own_snapshot *x = a, *y = b;

	return (x->number > y->number) - (x->number < y->number);
}

static struct own_snapshots list_own_snapshots(const struct channel *ch)
{
	const json_t *snapshots = json_object_get(table_of(ch)->metadata, "snapshots");
	struct own_snapshots own = { 0 };
	char prefix[OBJECT_URL_BYTES];

	table_make_prefix(ch, TABLE_LIST, prefix);
	for (size_t i = 0; i < json_array_size(snapshots); i++) {
		const json_t *snapshot = json_array_get(snapshots, i);
		struct own_snapshot one = { .id = metadata_get_number(snapshot, "snapshot-id", NO_SNAPSHOT),
					    .time_ms = metadata_get_number(snapshot, "timestamp-ms", INT64_MAX) };

		if (parse_name(json_member_str(snapshot, "manifest-list").p, prefix, &one.number, one.delivery))
			vector_push(own.v, own.n, own.capacity, one);
	}
	if (own.n > 1)
		qsort(own.v, own.n, sizeof *own.v, compare_numbers);
	return own;
}

static bool has_number(const struct own_snapshots *own, int64_t number)
{
	return own->n > 0 &&
	       bsearch(&(struct own_snapshot){ .number = number }, own->v, own->n, sizeof *own->v, compare_numbers);
}

/* ---- expiry ---- */

static const char *get_list_url(const json_t *metadata, int64_t snapshot_id)
{
	return json_member_str(metadata_find_snapshot(metadata, snapshot_id), "manifest-list").p;
}

static bool is_referenced(const json_t *metadata, int64_t id)
{
	const char *name;
	json_t *ref;

	json_object_foreach(json_object_get(metadata, "refs"), name, ref)
		if (metadata_get_number(ref, "snapshot-id", NO_SNAPSHOT) == id)
			return true;
	return metadata_get_current_id(metadata) == id;
}

static bool has_expired(const struct channel *ch, const struct own_snapshots *own, size_t at)
{
	const struct own_snapshot *snapshot = &own->v[at];

	/* After a rollback the table's property is ahead, and only this snapshot has the true progress. */
	if (snapshot->number == ch->base.number)
		return false;
	if (at + 1 == own->n || is_referenced(table_of(ch)->metadata, snapshot->id))
		return false;
	/* A query may have begun on it just before its successor, however old it was then. */
	int64_t replaced_ms = own->v[at + 1].time_ms, now_ms = channel_wall_ms(ch);

	/* The successor may have a wrong time, and stay for another engine. */
	for (size_t later = at + 2; later < own->n && replaced_ms > now_ms; later++)
		replaced_ms = own->v[later].time_ms;
	/* After one commit by a clock that was ahead, all later ones have that time, and none would ever expire. */
	if (replaced_ms > now_ms)
		replaced_ms = now_ms - (int64_t)(own->n - at - 2) * ch->settings->freshness_ms;
	return replaced_ms < now_ms - ch->settings->snapshot_retention_ms;
}

/* Only the snapshot tells which delivery has won its number, so this comes before its expiry. */
static int remove_losing_data(struct channel *ch, const struct own_snapshot *winner)
{
	struct buckets *buckets = ch->ports.buckets;
	char prefix[OBJECT_URL_BYTES], listed[OBJECT_URL_BYTES + 24], delivery[DELIVERY_BYTES];
	bool may_have_more = true;
	int err = OK;

	table_make_prefix(ch, TABLE_DATA, prefix);
	(void)snprintf(listed, sizeof listed, "%s" TABLE_NUMBER_FORMAT "-", prefix,
		       (long long)winner->number + mutant(REMOVES_LIVE_DATA));
	while (err == OK && may_have_more) {
		json_t *urls = json_array();
		size_t removed = 0;
		int64_t number;

		err = buckets->calls->list(buckets, listed, urls, ch->why);
		for (size_t i = 0; err == OK && i < json_array_size(urls); i++) {
			const char *url = json_string_value(json_array_get(urls, i));

			if (!parse_name(url, prefix, &number, delivery) || strcmp(delivery, winner->delivery) == 0)
				continue;
			/* A store that ignores the prefix of a listing must not cost another commit its files. */
			if (!str_has_prefix(str_of(url), str_of(listed)))
				continue;
			err = buckets->calls->remove(buckets, url, ch->why);
			removed++;
		}
		may_have_more = removed > 0 && json_array_size(urls) >= OBJECTS_LISTED_MAX;
		json_decref(urls);
	}
	return err;
}

static int remove_snapshots(struct channel *ch, json_t *ids)
{
	json_t *request = table_begin_request(ch, true), *metadata = NULL;

	table_add_update(request, json_pack("{ss sO}", "action", "remove-snapshots", "snapshot-ids", ids));
	int err = ch->ports.catalog->calls->commit(ch->ports.catalog, request, &metadata, ch->why);

	json_decref(request);
	/* Someone else has committed. That is no failure, and the next round sees it. */
	if (err == E_CONFLICT)
		return OK;
	return err == OK ? table_adopt(ch, metadata) : err;
}

/*
 * An engine's expiry removes the files that are live in the snapshots which it expires. Without the snapshot before its
 * rewrite, Spark would never remove the files that it has replaced.
 */
static bool precedes_rewrite(const json_t *metadata, int64_t id)
{
	const json_t *snapshots = json_object_get(metadata, "snapshots");

	for (size_t i = 0; i < json_array_size(snapshots); i++) {
		const json_t *child = json_array_get(snapshots, i);

		if (metadata_get_number(child, "parent-snapshot-id", NO_SNAPSHOT) == id &&
		    !str_is(json_member_str(json_object_get(child, "summary"), "operation"), "append"))
			return true;
	}
	return false;
}

static int expire_snapshots(struct channel *ch)
{
	struct table *table = table_of(ch);
	struct own_snapshots own = list_own_snapshots(ch);
	json_t *ids = json_array(), *kept_lists = json_object();
	int err = OK;

	for (size_t i = 0; err == OK && i < own.n && json_array_size(ids) < EXPIRED_AT_ONCE; i++) {
		if (!has_expired(ch, &own, i) || channel_is_stopping(ch))
			continue;
		const char *list = get_list_url(table->metadata, own.v[i].id);

		if (!json_object_get(table->kept_lists, list))
			err = remove_losing_data(ch, &own.v[i]);
		if (!precedes_rewrite(table->metadata, own.v[i].id))
			json_array_append_new(ids, json_integer(own.v[i].id));
		else if (err == OK)
			json_object_set_new(kept_lists, list, json_true());
	}
	json_decref(table->kept_lists);
	table->kept_lists = kept_lists;
	if (err == OK && json_array_size(ids) > 0)
		err = remove_snapshots(ch, ids);
	json_decref(ids);
	mem_free(own.v);
	return err;
}

/* ---- manifests and lists ---- */

/* The channel's manifests in a list, as the keys of a new object. A list never changes, so it is read once. */
static int read_own_manifests(struct channel *ch, const char *list_url, json_t **ret)
{
	struct manifest_list list = { 0 };
	char prefix[OBJECT_URL_BYTES];

	*ret = json_incref(json_object_get(table_of(ch)->listed_manifests, list_url));
	if (*ret)
		return OK;
	int err = table_read_list(ch, list_url, &list);

	if (err == OK)
		*ret = json_object();
	table_make_prefix(ch, TABLE_MANIFEST, prefix);
	for (size_t i = 0; err == OK && i < list.n; i++) {
		/* By the name alone, since another engine may write s3a:// where the channel has s3://. */
		const char *name = strrchr(list.v[i].path, '/');

		if (name && str_has_prefix(str_of(name), str_of(strrchr(prefix, '/'))))
			json_object_set_new(*ret, name, json_true());
	}
	manifest_list_release(&list);
	return err;
}

/*
 * A snapshot has the manifests of its parent, or fewer, and its own new ones. So a manifest whose snapshot has gone is
 * alive only if some snapshot without a parent has it.
 */
static int find_live_manifests(struct channel *ch, json_t *live)
{
	struct table *table = table_of(ch);
	const json_t *snapshots = json_object_get(table->metadata, "snapshots");
	json_t *read = json_object();
	int err = OK;

	for (size_t i = 0; err == OK && i < json_array_size(snapshots); i++) {
		const json_t *snapshot = json_array_get(snapshots, i);
		int64_t parent = metadata_get_number(snapshot, "parent-snapshot-id", NO_SNAPSHOT);
		const char *url = json_member_str(snapshot, "manifest-list").p;
		json_t *manifests;

		if (!url)
			continue;
		if (json_object_get(table->kept_lists, url))
			json_object_set_new(live, strrchr(url, '/'), json_true());
		else if (metadata_find_snapshot(table->metadata, parent))
			continue;
		if (mutant(READS_ONE_LIST) && i > 0)
			break;
		err = read_own_manifests(ch, url, &manifests);
		if (err == OK) {
			json_object_update(live, manifests);
			json_object_set_new(read, url, manifests);
		}
	}
	json_decref(table->listed_manifests);
	table->listed_manifests = read;
	return err;
}

static int remove_dead_files(struct channel *ch, enum table_file kind, const struct own_snapshots *own,
			     const json_t *live)
{
	struct buckets *buckets = ch->ports.buckets;
	char prefix[OBJECT_URL_BYTES], delivery[DELIVERY_BYTES];
	json_t *urls = json_array();
	int64_t number;

	table_make_prefix(ch, kind, prefix);
	int err = buckets->calls->list(buckets, prefix, urls, ch->why);

	for (size_t i = 0; err == OK && i < json_array_size(urls) && !channel_is_stopping(ch); i++) {
		const char *url = json_string_value(json_array_get(urls, i));

		if (!parse_name(url, prefix, &number, delivery) || has_number(own, number))
			continue;
		/* A higher number may belong to a delivery under way, or to a commit not yet seen here. */
		if (number > ch->last_number && !mutant(REMOVES_NEXT_MANIFESTS))
			continue;
		if (!json_object_get(live, strrchr(url, '/')))
			err = buckets->calls->remove(buckets, url, ch->why);
	}
	json_decref(urls);
	return err;
}

/* Their lists count as live files instead, so that the other files of their numbers are removed now. */
static void drop_kept_snapshots(const struct table *table, struct own_snapshots *own)
{
	size_t n = 0;

	for (size_t i = 0; i < own->n; i++)
		if (!json_object_get(table->kept_lists, get_list_url(table->metadata, own->v[i].id)))
			own->v[n++] = own->v[i];
	own->n = n;
}

/* Other tables share the files of such a table, or other branches of a catalog such as Nessie do. */
static bool forbids_removal(const json_t *metadata)
{
	return str_is_nocase(json_member_str(json_object_get(metadata, "properties"), "gc.enabled"), "false");
}

int table_maintain(struct channel *ch)
{
	if (!ch->settings->maintains_table || forbids_removal(table_of(ch)->metadata))
		return OK;
	int err = expire_snapshots(ch);
	struct own_snapshots own = list_own_snapshots(ch);
	json_t *live = json_object();

	drop_kept_snapshots(table_of(ch), &own);
	/* Until a snapshot of the channel has expired, every number has its snapshot, and nothing can be dead. */
	bool may_have_dead = (int64_t)own.n < ch->last_number;

	if (err == OK && may_have_dead)
		err = find_live_manifests(ch, live);
	if (err == OK && may_have_dead)
		err = remove_dead_files(ch, TABLE_LIST, &own, live);
	if (err == OK && may_have_dead)
		err = remove_dead_files(ch, TABLE_MANIFEST, &own, live);
	json_decref(live);
	mem_free(own.v);
	return err;
}
