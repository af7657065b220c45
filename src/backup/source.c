/* source.c - see source.h. */
#include "backup/source.h"

#include <stdarg.h>
#include <stdio.h>

#include "backup/lane.h"
#include "base/array.h"
#include "base/iso_time.h"
#include "base/minmax.h"
#include "base/text.h"
#include "base/vector.h"
#include "meta/directories.h"
#include "meta/tiers.h"
#include "tier/claim.h"
#include "wire/batch.h"

#define FUTURE_MS 60000			/* clocks differ; time zones differ by more */
#define NAMESAKES_MAX 16		/* each costs two searches of the points */
#define PAGE 100
#define PARTITIONS_MAX 1000000
#define RENEWAL_MS_MAX 600000
#define HINT_STORE "`moldau tier check` tests access to the backup store."
#define HINT_VERSIONS "Allow the brokers s3:ListBucketVersions."
#define HINT_NEWER "Use the release that wrote the backup, or a later one."

bool backup_fail(struct backup_source *s, const char *hint, const char *format, ...)
{
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(s->error, sizeof s->error, format, arguments);
	va_end(arguments);
	s->hint = hint;
	s->failure = FAILURE_LASTING;
	return false;
}

void backup_progress(struct backup_source *s, const char *format, ...)
{
	int64_t now_ms = s->port->now_ms(s->port->ctx);
	char line[400];
	va_list arguments;

	s->shown_ms = s->shown_ms != 0 ? s->shown_ms : now_ms;
	if (now_ms < s->shown_ms + 1000)
		return;
	s->shown_ms = now_ms;
	va_start(arguments, format);
	(void)vsnprintf(line, sizeof line, format, arguments);
	va_end(arguments);
	s->port->show_progress(s->port->ctx, line);
}

void backup_sleep(const struct backup_source *s, int ms)
{
	for (int64_t left = ms, end = s->port->now_ms(s->port->ctx) + ms; left > 0;
	     left = end - s->port->now_ms(s->port->ctx))
		s->port->wait(s->port->ctx, (int)left);
}

/* ---- waiting for the store ---- */

static void on_cursor_done(struct backup_cursor *cursor, int err)
{
	((struct lane *)cursor)->err = err;
}

void lane_bind(const struct backup_source *s, struct lane *lane, const struct source_topic *topic,
	       int32_t partition)
{
	backup_cursor_release(&lane->cursor);
	lane->cursor = (struct backup_cursor){ .store = s->port->store, .backup_id = s->id, .partition = partition,
					       .until_ms = s->until_ms, .done = on_cursor_done };
	if (topic) {
		lane->cursor.topic_id = topic->stored.id;
		lane->cursor.is_tiered = topic->is_tiered;
	}
	if (topic && topic->is_in_point) {
		lane->cursor.tier = CURSOR_NAMED_TIER;
		lane->cursor.wanted = topic->partitions[partition].index.name;
		lane->cursor.list_below = lane->cursor.wanted.version + 1;
		/* All offsets are read, which finds missing pieces without listing a week of objects. */
		if (meta_topic_internal(topic->stored.name))
			lane->cursor.wanted_bytes = (uint32_t)topic->partitions[partition].index.bytes;
	}
	lane->attempts = 0;
}

struct backup_cursor *lane_arm(struct lane *lane)
{
	lane->err = PENDING;
	return &lane->cursor;
}

static int await_result(const struct backup_source *s, const int *err)
{
	while (*err == PENDING)
		s->port->wait(s->port->ctx, WAIT_MS);
	return *err;
}

bool lane_fail(struct backup_source *s, const struct lane *lane)
{
	return backup_fail(s,
			   lane->err == E_VERSION	   ? HINT_NEWER :
			   backup_is_bad_object(lane->err) ? NULL :
							     HINT_STORE,
			   "%s", lane->cursor.message);
}

static void on_listed(struct store_op *op, int err)
{
	*(int *)op->user = err;
}

static bool list(struct backup_source *s, const char *prefix, struct store_list *list)
{
	int err = PENDING;
	struct store_op op = { .action = STORE_LIST, .key = prefix, .list = *list, .done = on_listed, .user = &err };

	s->port->store->calls->submit(s->port->store, &op);
	if (await_result(s, &err) != OK)
		return backup_fail(s, op.hint ? op.hint : HINT_STORE, "%s", op.message);
	*list = op.list;
	return true;
}

/* ---- backups and claims ---- */

/* A listing has no directories, so each is passed by going on after its last possible key. */
bool backup_find_ids(struct backup_source *s, struct uuid *ret, uint32_t max, uint32_t *ret_n)
{
	char after[STORE_KEY_BYTES] = "", prefix[TIER_KEY_MAX];
	struct store_entry entry;

	for (*ret_n = 0; *ret_n < max;) {
		struct store_list page = { .after = after[0] ? after : NULL, .entries = &entry, .cap = 1 };

		if (!list(s, "", &page))
			return false;
		if (page.ret_n == 0)
			break;
		const char *slash = strchr(entry.key, '/');

		if (slash && snprintf(after, sizeof after, "%.*s/zzzzzzzz", (int)(slash - entry.key), entry.key) < 0)
			break;
		if (!slash || strcmp(after, entry.key) < 0)
			memcpy(after, entry.key, sizeof after);
		if (!tier_key_parse_cluster(entry.key, &ret[*ret_n]))
			continue;
		backup_key_prefix(&ret[*ret_n], &(struct uuid){ .b = { 0 } }, 0, prefix);
		page = (struct store_list){ .entries = &entry, .cap = 1 };
		if (!list(s, prefix, &page))
			return false;
		*ret_n += page.ret_n;
	}
	return true;
}

bool backup_read_claims(struct backup_source *s, struct tier_name *ret_newest)
{
	struct store_list page = { .entries = mem_alloc(PAGE * sizeof *page.entries), .cap = PAGE, .ret_more = true };
	char prefix[TIER_KEY_MAX];
	struct tier_name claim;
	bool ok = true;

	tier_claim_prefix(&s->id, prefix);
	*ret_newest = (struct tier_name){ 0, 0 };
	while (ok && page.ret_more) {
		ok = list(s, prefix, &page);
		for (uint32_t i = 0; ok && i < page.ret_n; i++) {
			page.after = page.entries[i].key;
			if (tier_claim_parse(&s->id, str_of(page.after), &claim))
				*ret_newest = claim;
		}
	}
	mem_free(page.entries);
	return ok;
}

bool backup_watch_claims(struct backup_source *s, struct tier_name newest, int64_t since_ms)
{
	const struct tier_known_claims known = { .claim = newest };
	int64_t renewal_ms = min(s->snapshot.renewal_ms, RENEWAL_MS_MAX);

	for (struct tier_name now;; backup_sleep(s, 500)) {
		int64_t left_ms = since_ms + renewal_ms * 5 / 2 - s->port->now_ms(s->port->ctx);

		if (!backup_read_claims(s, &now))
			return false;
		if (now.version > 0 && tier_judge_claim(&known, now) == TIER_CLAIM_FOREIGN)
			return backup_fail(s,
					   "Stop that cluster first. To run a second cluster alongside it, use "
					   "`moldau restore --clone`.",
					   "the cluster that made this backup is still running");
		if (left_ms <= 0)
			return true;
		backup_progress(s, "making sure that the original has stopped: %lld s", (long long)left_ms / 1000 + 1);
	}
}

/* ---- the snapshot ---- */

static bool is_tiered(const struct backup_topic *topic)
{
	bool on = false;

	for (int32_t i = 0; i < topic->settings_n; i++)
		if (str_is(topic->settings[i].name, "remote.storage.enable"))
			return conf_parse_bool(conf_trim(topic->settings[i].value), &on) && on;
	return false;
}

static int decode_snapshot(struct backup_source *s)
{
	int err = backup_decode_snapshot(bytes_of_buf(&s->body), &s->arena, &s->snapshot);

	err = err ? err : backup_decode_entries(&s->snapshot, &s->arena, &s->entries);
	s->topics = err ? NULL : mem_alloc(((size_t)s->snapshot.topics_n + 1) * sizeof *s->topics);
	for (int32_t i = 0; err == OK && i < s->snapshot.topics_n; i++) {
		struct source_topic *t = &s->topics[s->topics_n++];
		struct bytes encoded = s->snapshot.topics[i];

		if (wire_decode(&wire_backup_topic, 0, encoded.p, (size_t)encoded.len, &s->arena, &t->stored) != OK ||
		    t->stored.partitions < 1 || t->stored.partitions > PARTITIONS_MAX)
			err = E_BAD;
		else
			t->is_tiered = is_tiered(&t->stored);
		/* A deleted topic has entries up to its last point. */
		t->is_in_point = backup_is_point(s) &&
				 (t->stored.deleted_ms == 0 || backup_find_entry(&s->entries, &t->stored.id, 0));
	}
	return err;
}

static int list_snapshots(struct backup_source *s, struct lane *lane)
{
	const struct backup_listing *found = &lane->cursor.objects;

	backup_source_release(s);
	backup_cursor_list(lane_arm(lane));
	if (await_result(s, &lane->err) != OK)
		return lane->err;
	s->snapshots.v = mem_alloc(((size_t)found->n + 1) * sizeof *found->v);
	for (; s->snapshots.n < found->n; s->snapshots.n++)
		s->snapshots.v[s->snapshots.n] = found->v[s->snapshots.n];
	if (found->n > 0)
		return OK;
	(void)snprintf(lane->cursor.message, sizeof lane->cursor.message,
		       "the backup store contains no backup with this id");
	return lane->err = E_NOENT;
}

bool backup_list_snapshots(struct backup_source *s)
{
	struct lane lane = { .topic = NULL };

	lane_bind(s, &lane, NULL, 0);
	bool ok = list_snapshots(s, &lane) == OK;

	if (!ok)
		(void)lane_fail(s, &lane);
	backup_cursor_release(&lane.cursor);
	return ok;
}

bool backup_is_in_future(struct backup_source *s, int64_t now_ms, bool *ret)
{
	int64_t asked_ms = s->at_ms > 0 ? s->at_ms : s->until_ms;

	*ret = asked_ms > now_ms + FUTURE_MS;
	if (!*ret)
		return true;
	if (!backup_list_snapshots(s))
		return false;
	/* A point that was made while the clocks were ahead could otherwise not be chosen by its time. */
	for (uint32_t i = 0; i < s->snapshots.n; i++)
		if (backup_name_time_ms(s->snapshots.v[i].name) + FUTURE_MS >= asked_ms)
			*ret = false;
	return true;
}

/*
 * A plain snapshot goes with the newest indexes, so it stands for no earlier time. The times of points are out of order
 * after a wrong clock, and then the closest one is the one that can be trusted.
 */
static struct tier_name choose_snapshot(const struct backup_source *s)
{
	struct tier_name best = { 0, 0 };

	for (const struct backup_object *o = s->snapshots.v; o < array_end(s->snapshots.v, s->snapshots.n); o++) {
		int64_t time_ms = backup_name_time_ms(o->name);

		if (s->at_ms > 0 ? backup_name_is_point(o->name) && time_ms <= s->at_ms &&
					   time_ms >= backup_name_time_ms(best) :
				   !backup_name_has(o->name, POINT_CONFIRMATION))
			best = o->name;
	}
	return best;
}

bool backup_has_point_before(const struct backup_source *s, int64_t time_ms)
{
	for (const struct backup_object *o = s->snapshots.v; o < array_end(s->snapshots.v, s->snapshots.n); o++)
		if (backup_name_is_point(o->name) && backup_name_time_ms(o->name) <= time_ms)
			return true;
	return false;
}

static int64_t find_complete_ms(const struct backup_source *s)
{
	int64_t ms = s->snapshot.age_ms >= 0 ? s->snapshot.time_ms - s->snapshot.age_ms : -1;

	for (const struct backup_object *o = s->snapshots.v; o < array_end(s->snapshots.v, s->snapshots.n); o++)
		if (o->name.version == s->name.version && backup_name_has(o->name, POINT_CONFIRMATION) &&
		    backup_name_time_ms(o->name) > ms)
			ms = backup_name_time_ms(o->name);
	return ms;
}

static void describe_missing_point(const struct backup_source *s, char ret[BACKUP_MESSAGE_BYTES])
{
	struct text message = text_open(ret, BACKUP_MESSAGE_BYTES);
	int64_t earliest_ms = INT64_MAX;
	char time[ISO_TIME_BYTES];

	for (const struct backup_object *o = s->snapshots.v; o < array_end(s->snapshots.v, s->snapshots.n); o++)
		if (backup_name_is_point(o->name))
			earliest_ms = min(earliest_ms, backup_name_time_ms(o->name));
	text_add(&message, "the backup has no restore point");
	if (s->at_ms > 0)
		text_add(&message, " before that time");
	if (s->at_ms > 0 && earliest_ms != INT64_MAX && iso_time_format(earliest_ms, 3, time))
		text_printf(&message, "; the earliest is %s", time);
}

static int get_snapshot(struct backup_source *s, struct lane *lane, struct tier_name name)
{
	if (list_snapshots(s, lane) != OK)
		return lane->err;
	arena_init(&s->arena, (size_t)16 * BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
	s->name = name.random != 0 ? name : choose_snapshot(s);
	if (s->name.random == 0) {
		describe_missing_point(s, lane->cursor.message);
		return lane->err = E_NOENT;
	}
	backup_cursor_get(lane_arm(lane), s->name);
	if (await_result(s, &lane->err) != OK)
		return lane->err;
	s->body = lane->cursor.body;
	lane->cursor.body = (struct buf){ .p = NULL };
	lane->err = decode_snapshot(s);
	s->complete_ms = find_complete_ms(s);
	(void)snprintf(lane->cursor.message, sizeof lane->cursor.message, "the object %s %s", lane->cursor.key,
		       lane->err == E_VERSION ? "has the format of a newer release" : "is damaged");
	return lane->err;
}

bool backup_load_snapshot(struct backup_source *s, struct tier_name name)
{
	struct lane lane = { .topic = NULL };

	lane_bind(s, &lane, NULL, 0);
	for (int attempt = 0; attempt < ATTEMPTS; attempt++)
		if (!backup_is_bad_object(get_snapshot(s, &lane, name)))
			break;
	bool ok = lane.err == OK;

	if (!ok)
		(void)lane_fail(s, &lane);
	s->is_snapshot_damaged = backup_is_bad_object(lane.err) || lane.err == E_VERSION;
	if (lane.err == E_CRC || lane.err == E_BAD)
		s->hint = "That object contains the metadata. Put back an intact copy, or move it elsewhere to use "
			  "the previous one.";
	if (lane.err == E_NOENT && s->snapshots.n > 0)
		s->hint = "`moldau backup points` lists the available restore points.";
	backup_cursor_release(&lane.cursor);
	return ok;
}

struct point_search {
	struct str name;
	const struct uuid *id;		/* NULL: any topic of that name */
	bool has_lost_name;		/* the topic with that id, by its deletion or by an exchange */
	int64_t index_after;		/* above 0: instead, `partition` has an index with a higher sequence */
	int32_t partition;
};

static bool is_sought(const struct backup_topic *topic, const struct point_search *search)
{
	if (!search->id)
		return str_eq(topic->name, search->name);
	if (!uuid_eq(&topic->id, search->id))
		return false;
	return !search->has_lost_name || topic->deleted_ms > 0 || !str_eq(topic->name, search->name);
}

static bool has_later_index(const struct backup_snapshot *snapshot, const struct point_search *search,
			    struct arena *arena)
{
	struct backup_entries entries;

	if (backup_decode_entries(snapshot, arena, &entries) != OK)
		return true;
	const struct backup_entries_entry *entry = backup_find_entry(&entries, search->id, search->partition);

	/* Without an entry, the topic has been deleted. */
	return !entry || entry->sequence > search->index_after;
}

static bool names_topic(struct bytes object, const struct point_search *search)
{
	struct backup_snapshot snapshot;
	struct backup_topic topic;
	struct arena arena;

	arena_init(&arena, BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
	bool is_readable = backup_decode_snapshot(object, &arena, &snapshot) == OK, is_named = !is_readable;

	for (int32_t i = 0; is_readable && i < snapshot.topics_n && !is_named; i++)
		is_named = wire_decode(&wire_backup_topic, 0, snapshot.topics[i].p, (size_t)snapshot.topics[i].len,
				       &arena, &topic) == OK &&
			   is_sought(&topic, search);
	if (is_readable && is_named && search->index_after > 0)
		is_named = has_later_index(&snapshot, search, &arena);
	arena_release(&arena);
	return is_named;
}

/*
 * Points go on naming a deleted topic until it expires, so a binary search will do. One that cannot be read counts as
 * having the topic, so that no usable point is hidden.
 */
static bool search_points(struct backup_source *s, const struct point_search *search, uint32_t *ret_index)
{
	struct lane lane = { .topic = NULL };
	uint32_t low = 0, high = s->snapshots.n;
	bool ok = true;

	lane_bind(s, &lane, NULL, 0);
	while (ok && low < high) {
		uint32_t middle = low + (high - low) / 2, at = middle;

		while (at < high && !backup_name_is_point(s->snapshots.v[at].name))
			at++;
		if (at == high) {
			high = middle;
			continue;
		}
		backup_cursor_get_object(lane_arm(&lane), &s->snapshots.v[at]);
		if (await_result(s, &lane.err) != OK && !backup_is_bad_object(lane.err))
			ok = lane_fail(s, &lane);
		else if (lane.err != OK || names_topic(bytes_of_buf(&lane.cursor.body), search))
			high = middle;
		else
			low = at + 1;
	}
	backup_cursor_release(&lane.cursor);
	*ret_index = low;
	return ok;
}

bool backup_has_had_name(const struct backup_topic *topic, struct str name)
{
	return str_eq(topic->name, name) ||
	       (topic->former_name.len > 0 && meta_former_name_is(topic->former_name, name));
}

/*
 * Marks the points from which a topic of this name can be restored. Only topics that `newest` still lists count: older
 * points may name others, but the records of those are gone.
 */
static bool mark_points_of_namesakes(struct backup_source *s, const struct backup_source *newest, struct str name,
				     bool *is_usable)
{
	for (const struct source_topic *t = newest->topics; t < array_end(newest->topics, newest->topics_n); t++) {
		uint32_t first, end;

		if (!backup_has_had_name(&t->stored, name))
			continue;
		if (!backup_find_points_of(s, &t->stored.id, name, &first, &end))
			return false;
		/* A point after a topic's deletion stands for its last one. */
		if (str_eq(t->stored.name, name))
			end = s->snapshots.n;
		for (uint32_t i = first; i < end; i++)
			is_usable[i] = true;
	}
	return true;
}

bool backup_keep_points_with(struct backup_source *s, struct str topic)
{
	struct backup_source newest = { .port = s->port, .id = s->id };
	uint32_t first, kept = 0, namesakes = 0;

	if (!search_points(s, &(struct point_search){ .name = topic }, &first))
		return false;
	bool is_loaded = backup_load_snapshot(&newest, (struct tier_name){ 0, 0 });

	for (uint32_t i = 0; is_loaded && i < newest.topics_n; i++)
		namesakes += backup_has_had_name(&newest.topics[i].stored, topic);
	/* In doubt a point is listed, so that no usable one is hidden. */
	bool knows_erasures = is_loaded && namesakes <= NAMESAKES_MAX;
	bool *is_usable = mem_alloc((size_t)s->snapshots.n + 1);
	bool ok = !knows_erasures || mark_points_of_namesakes(s, &newest, topic, is_usable);

	for (uint32_t i = first; i < s->snapshots.n; i++)
		if (is_usable[i] || !knows_erasures)
			s->snapshots.v[kept++] = s->snapshots.v[i];
	s->snapshots.n = kept;
	mem_free(is_usable);
	backup_source_release(&newest);
	return ok;
}

bool backup_find_points_of(struct backup_source *s, const struct uuid *topic_id, struct str name, uint32_t *ret_first,
			   uint32_t *ret_end)
{
	if (!search_points(s, &(struct point_search){ name, .id = topic_id }, ret_first))
		return false;
	return search_points(s, &(struct point_search){ name, topic_id, .has_lost_name = true }, ret_end);
}

/* The time of the last point that has what the partition has lost since; 0: none is found. */
static int64_t find_point_before_loss(struct backup_source *s, const struct source_topic *topic, int32_t partition)
{
	const struct point_search search = { .id = &topic->stored.id,
					     .index_after = topic->partitions[partition].lost_sequence,
					     .partition = partition };
	uint32_t end;

	if (!search_points(s, &search, &end))
		return 0;
	for (; end > 0; end--)
		if (backup_name_is_point(s->snapshots.v[end - 1].name))
			return backup_name_time_ms(s->snapshots.v[end - 1].name);
	return 0;
}

uint32_t backup_find_losses(struct backup_source *s, struct backup_loss ret[BACKUP_LOSSES_NAMED])
{
	uint32_t searches = 0, n = 0;

	for (const struct source_topic *t = s->topics; t < array_end(s->topics, s->topics_n); t++) {
		if (!t->is_selected || meta_topic_internal(t->stored.name))
			continue;
		for (int32_t p = 0; p < t->stored.partitions && searches < BACKUP_LOSSES_NAMED; p++) {
			if (t->partitions[p].lost_sequence == 0)
				continue;
			int64_t point_ms = find_point_before_loss(s, t, p);

			searches++;
			if (point_ms > 0)
				ret[n++] = (struct backup_loss){ t->stored.name, p, point_ms };
		}
	}
	return n;
}

/* Adds to *count, and stops at the first page that has a version. */
static bool count_versions(struct backup_source *s, const char *prefix, int32_t *count)
{
	int err;
	struct store_op op = { .action = STORE_LIST_VERSIONS, .key = prefix, .done = on_listed, .user = &err };

	op.markers.v = mem_alloc(STORE_LIST_MAX * sizeof *op.markers.v);
	do {
		err = PENDING;
		s->port->store->calls->submit(s->port->store, &op);
	} while (await_result(s, &err) == OK && op.markers.ret_n == 0 && op.markers.after[0]);
	mem_free(op.markers.v);
	if (err != OK)
		return backup_fail(s, err == E_PERM ? HINT_VERSIONS : HINT_STORE, "%s", op.message);
	*count += (int32_t)op.markers.ret_n;
	return true;
}

bool backup_is_erased(struct backup_source *s, const struct uuid *topic_id, bool *ret, int32_t *ret_versions)
{
	char prefixes[2][TIER_KEY_MAX];

	*ret = false;
	*ret_versions = 0;
	tier_key_prefix(&s->id, topic_id, -1, prefixes[0]);
	backup_key_prefix(&s->id, topic_id, -1, prefixes[1]);
	for (int i = 0; i < 2; i++) {
		struct store_entry entry;
		struct store_list objects = { .entries = &entry, .cap = 1 };

		if (!list(s, prefixes[i], &objects))
			return false;
		if (objects.ret_n > 0 || objects.ret_more)
			return true;
	}
	/* In a bucket with versioning, a deletion only hides an object. */
	for (int i = 0; i < 2 && s->port->store->has_versions; i++)
		if (!count_versions(s, prefixes[i], ret_versions))
			return false;
	*ret = *ret_versions == 0;
	return true;
}

static bool decrypt_with_any_key(const struct backup_port *port, const char *key, struct bytes sealed,
				 struct buf *plain)
{
	if (backup_decrypt(port->crypto, str_of(key), sealed, plain))
		return true;
	for (uint32_t i = 0; i < port->earlier_keys_n; i++) {
		buf_reset(plain);
		if (backup_decrypt(port->crypto, str_of(port->earlier_keys[i]), sealed, plain))
			return true;
	}
	return false;
}

bool backup_decrypt_users(struct backup_source *s, const char *key, struct backup_nodes *ret)
{
	struct bytes sealed = s->snapshot.secrets;
	struct buf plain;

	*ret = (struct backup_nodes){ .nodes_n = 0 };
	if (!key || sealed.len <= 0)
		return true;
	buf_init(&plain, BACKUP_OBJECT_BYTES_MAX);
	void *kept = decrypt_with_any_key(s->port, key, sealed, &plain) ? arena_alloc(&s->arena, plain.len) : NULL;
	bool ok = kept && wire_decode(&wire_backup_nodes, 0, memcpy(kept, plain.p, plain.len), plain.len, &s->arena,
				      ret) == OK;

	buf_release(&plain);
	if (!ok)
		return backup_fail(s,
				   "Use the original cluster's key, or no key to restore without users. `moldau "
				   "hosts rotate` keeps earlier keys as DIR/backup.key.1 and so on; add --config "
				   "DIR/store.conf to try those.",
				   "backup.secrets.key is not the key of this backup");
	return true;
}

void backup_source_release(struct backup_source *s)
{
	for (struct source_topic *t = s->topics; t < array_end(s->topics, s->topics_n); t++) {
		for (int32_t p = 0; t->partitions && p < t->stored.partitions; p++) {
			buf_release(&t->partitions[p].index_body);
			buf_release(&t->partitions[p].boundaries);
		}
		mem_free(t->partitions);
		mem_free(t->reached);
	}
	mem_free(s->topics);
	mem_free(s->first_faults);
	s->first_faults = NULL;
	mem_free(s->snapshots.v);
	s->snapshots = (struct backup_listing){ NULL, 0 };
	s->topics = NULL;
	s->topics_n = s->faults = s->absences = 0;
	s->has_checked_erasures = false;
	arena_release(&s->arena);
	buf_release(&s->body);
}

/* ---- partitions ---- */

static void add_fault(struct backup_source *s, const struct source_topic *topic, int32_t partition, const char *message)
{
	if (s->faults < BACKUP_FAULTS_KEPT) {
		vector_resize(s->first_faults, (size_t)s->faults + 1);
		struct backup_fault *fault = &s->first_faults[s->faults];

		fault->topic = topic->stored.name;
		fault->partition = partition;
		(void)snprintf(fault->message, sizeof fault->message, "%s", message);
	}
	s->faults++;
	s->port->on_fault(s->port->ctx, topic->stored.name, partition, message);
}

static void note_absence(struct backup_source *s, const struct source_topic *topic, int32_t partition,
			 const char *message)
{
	s->absences++;
	add_fault(s, topic, partition, message);
}

void backup_note_fault(struct backup_source *s, const struct source_topic *topic, int32_t partition,
		       const char *message)
{
	if (topic->is_erased)
		note_absence(s, topic, partition, "the deleted topic's backup has been erased, or has expired");
	else
		add_fault(s, topic, partition, message);
}

static bool keeps_topic(const struct backup_source *newest, const struct uuid *id)
{
	for (const struct source_topic *t = newest->topics; t < array_end(newest->topics, newest->topics_n); t++)
		if (uuid_eq(&t->stored.id, id))
			return !t->stored.is_discarded;
	return false;
}

/* An old point goes on naming a topic after its erasure. Only the newest point tells that from a loss of objects. */
static void check_erasures(struct backup_source *s)
{
	struct backup_source newest = { .port = s->port, .id = s->id };

	if (s->has_checked_erasures)
		return;
	s->has_checked_erasures = true;
	if (backup_load_snapshot(&newest, (struct tier_name){ 0, 0 }))
		for (struct source_topic *t = s->topics; t < array_end(s->topics, s->topics_n); t++)
			t->is_erased = !keeps_topic(&newest, &t->stored.id);
	backup_source_release(&newest);
}

static int64_t newest_timestamp(const struct tier_entry *v, uint32_t n, int64_t max)
{
	for (const struct tier_entry *e = v; e < array_end(v, n); e++) {
		int64_t timestamp = e->max_timestamp >= 0 ? e->max_timestamp : e->uploaded_ms;

		max = max(max, timestamp);
	}
	return max;
}

/* Its oldest segment is left for an expiry to find. */
static struct bytes encode_tier(struct backup_source *s, const struct backup_cursor *c)
{
	const struct tier_manifest *m = &c->manifest;
	struct meta_tier node = { .sequence = c->tier_sequence, .last_epoch = -1 };
	struct buf b;

	if (m->segments_n > 0 && c->start < m->end) {
		const struct tier_entry *last = &m->segments[m->segments_n - 1];

		node = (struct meta_tier){
			.sequence = c->tier_sequence,
			.start = c->start,
			.end = m->end,
			.last_epoch = -1,
			.bytes = tier_manifest_bytes(m),
			.first_end = c->start,
			.first_timestamp = -1,
			.max_timestamp = newest_timestamp(m->segments, m->segments_n,
							  newest_timestamp(m->older, m->older_n, -1)),
			.manifest_sequence = m->name.version,
			.manifest_random = m->name.random,
			.manifest_bytes = m->stored_bytes,
			.last = { .sequence = last->name.version, .random = last->name.random, .start = last->start,
				  .bytes = last->bytes, .footer_bytes = last->meta_bytes,
				  .footer_crc = last->footer_crc },
		};
	}
	buf_init(&b, 1024);
	meta_put_tier(&b, &node);
	uint8_t *kept = node.sequence > 0 ? arena_alloc(&s->arena, b.len) : NULL;
	struct bytes value = { kept ? memcpy(kept, b.p, b.len) : NULL, kept ? (int32_t)b.len : 0 };

	buf_release(&b);
	return value;
}

static int find_missing_object(struct lane *lane)
{
	struct backup_cursor *c = &lane->cursor;
	const struct backup_index_piece *piece = c->wanted_bytes == 0 ? backup_cursor_find_missing(c) : NULL;
	char key[TIER_KEY_MAX];

	if (c->name.random == 0 && c->partition < lane->topic->stored.indexed_partitions) {
		backup_key_prefix(&c->backup_id, &c->topic_id, c->partition, key);
		(void)snprintf(c->message, sizeof c->message, "the index under the prefix %s is missing", key);
		return E_NOENT;
	}
	const struct tier_entry *segment = c->tier == CURSOR_NAMED_TIER ? backup_cursor_find_missing_segment(c) : NULL;

	if (segment) {
		tier_key_format(&c->backup_id,
				&(struct tier_key){ c->topic_id, c->partition, TIER_SEGMENT, segment->name }, key);
		(void)snprintf(c->message, sizeof c->message, "the object %s with offsets %lld to %lld is missing", key,
			       (long long)segment->start, (long long)segment->end - 1);
		return E_NOENT;
	}
	if (!piece || piece->end <= c->manifest.end)
		return OK;
	backup_key_format(&c->backup_id, &(struct tier_key){ c->topic_id, c->partition, TIER_SEGMENT,
							     backup_piece_entry(piece).name }, key);
	(void)snprintf(c->message, sizeof c->message, "the object %s with offsets %lld to %lld is missing or truncated",
		       key, (long long)piece->start, (long long)piece->end - 1);
	return E_NOENT;
}

static int64_t find_lost_sequence(const struct backup_index *index)
{
	if (index->histories_n <= 0)
		return 0;
	const struct backup_index_history *last = &index->histories[index->histories_n - 1];

	/* Replacing a damaged index adds a history too, although the partition has lost no record. */
	return last->lost_ms == index->damaged_ms ? 0 : last->sequence;
}

/* False: an error that ends the survey. */
static bool record_partition(struct backup_source *s, struct lane *lane)
{
	const struct backup_cursor *c = &lane->cursor;
	struct source_topic *t = lane->topic;
	bool is_open = lane->err == OK;

	lane->err = is_open ? find_missing_object(lane) : lane->err;
	if (backup_is_bad_object(lane->err) && ++lane->attempts < ATTEMPTS) {
		backup_cursor_open(lane_arm(lane));
		return true;
	}
	lane->topic = NULL;
	if (lane->err != OK && !backup_is_bad_object(lane->err))
		return lane_fail(s, lane);
	if (lane->err == E_NOENT)
		check_erasures(s);
	if (lane->err != OK)
		backup_note_fault(s, t, c->partition, c->message);
	struct source_partition *p = &t->partitions[c->partition];

	if (is_open || !t->is_in_point) {
		p->start = c->start;
		p->end = c->end;
	}
	if (is_open && t->is_in_point) {
		p->index = c->opened;
		p->lost_sequence = find_lost_sequence(&c->index);
		runs_note_objects(p, c);
	}
	if (!t->is_in_point || c->is_history)
		p->leader_epoch = c->index.leader_epoch;
	if (is_open && s->keys)
		backup_cursor_add_manifest_keys(c, s->keys);
	p->least_end = min(c->index.least_end, p->end);
	p->plain_end = t->is_in_point ? p->plain_end : p->end;
	p->tier = is_open && t->is_tiered ? encode_tier(s, c) : (struct bytes){ NULL, 0 };
	t->leader_epoch = max(t->leader_epoch, c->index.leader_epoch);
	t->newest_ms = max(t->newest_ms, c->index.time_ms);
	t->tiered_bytes += tier_manifest_bytes(&c->manifest);
	for (int32_t i = 0; i < c->index.pieces_n; i++)
		t->bytes += (uint64_t)c->index.pieces[i].bytes;
	return true;
}

/* From *partition of the topic on: the first one that may have an index. */
static struct source_topic *find_next_partition(struct source_topic *topic, const struct source_topic *end,
						int32_t *partition)
{
	for (; topic < end; topic++, *partition = 0)
		for (; topic->is_selected && *partition < topic->stored.partitions; ++*partition)
			if (!topic->is_in_point || topic->partitions[*partition].index.name.random != 0)
				return topic;
	return topic;
}

static bool open_partitions(struct backup_source *s)
{
	struct lane *lanes = mem_alloc(LANES * sizeof *lanes);
	struct source_topic *next = s->topics, *end = array_end(s->topics, s->topics_n);
	int32_t partition = 0;
	bool ok = true;

	for (uint32_t busy = 1, opened = 0; busy > 0;) {
		bool waits = true;

		busy = 0;
		for (struct lane *lane = lanes; lane < lanes + LANES; lane++) {
			if (lane->topic && lane->err != PENDING)
				ok &= record_partition(s, lane);
			next = find_next_partition(next, end, &partition);
			if (!lane->topic && next < end && ok) {
				lane_bind(s, lane, next, partition++);
				lane->topic = next;
				opened++;
				backup_cursor_open(lane_arm(lane));
			}
			busy += lane->topic != NULL;
			waits &= !lane->topic || lane->err == PENDING;
		}
		backup_progress(s, "reading the indexes: %u partitions", opened);
		if (busy > 0 && waits)
			s->port->wait(s->port->ctx, WAIT_MS);
	}
	for (struct lane *lane = lanes; lane < lanes + LANES; lane++)
		backup_cursor_release(&lane->cursor);
	mem_free(lanes);
	return ok;
}

static bool end_before_later_batch(void *ctx, struct source_topic *topic, const struct backup_cursor *run)
{
	struct source_partition *partition = &topic->partitions[run->partition];
	const uint8_t *p = run->body.p, *batch;
	size_t len = run->body.len;
	struct batch_head head;

	(void)ctx;
	while (batch_next(&p, &len, &head, &batch) == OK && head.base_offset < run->next) {
		if (head.max_timestamp < run->min_timestamp || batch_last_offset(&head) < run->offset)
			continue;
		if (head.base_offset < partition->end)
			partition->end = max(head.base_offset, partition->start);
		return false;
	}
	return true;
}

static void read_entries(struct backup_source *s, struct source_topic *t)
{
	for (int32_t p = 0; p < t->stored.partitions; p++) {
		const struct backup_entries_entry *e = backup_find_entry(&s->entries, &t->stored.id, p);

		if (e)
			t->partitions[p] = (struct source_partition){
				.start = e->start,
				.end = e->end,
				.plain_end = e->plain_end,
				.as_of_ms = e->as_of_ms,
				.leader_epoch = e->leader_epoch,
				.index = { backup_entry_index(e), TIER_MANIFEST, (uint64_t)e->bytes },
			};
		/* A lack of offsets skips nothing, and the differences name it. */
		if (!e || (e->random == 0 && e->as_of_ms != 0 && !meta_topic_internal(t->stored.name)))
			note_absence(s, t, p, "its first backup had not finished, so the restore point contains none "
					      "of its records");
	}
}

static bool cut_by_time(struct backup_source *s, struct source_topic *t)
{
	for (int32_t p = 0; p < t->stored.partitions; p++) {
		const struct backup_reading reading = {
			.topic = t,
			.has_partition = true,
			.partition = p,
			.min_timestamp = s->until_ms + 1,
			.is_ordered = true,
			.visit = end_before_later_batch,
		};

		if (!backup_read_runs(s, &reading))
			return false;
		t->is_torn |=
			(t->stored.cleanup & CLEANUP_COMPACT) && t->partitions[p].end < t->partitions[p].least_end;
	}
	return true;
}

bool backup_survey(struct backup_source *s)
{
	for (struct source_topic *t = s->topics; t < array_end(s->topics, s->topics_n); t++) {
		if (t->is_selected)
			t->partitions = mem_alloc((size_t)t->stored.partitions * sizeof *t->partitions);
		if (t->is_selected && t->is_in_point)
			read_entries(s, t);
	}
	bool ok = open_partitions(s);

	for (struct source_topic *t = s->topics; t < array_end(s->topics, s->topics_n) && s->until_ms > 0 && ok; t++)
		if (t->is_selected)
			ok = cut_by_time(s, t);
	return ok;
}
