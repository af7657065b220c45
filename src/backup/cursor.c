/* cursor.c - see cursor.h. */
#include "backup/cursor.h"

#include "base/array.h"
#include "base/assert.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/text.h"
#include "base/vector.h"

#define PAGE STORE_LIST_MAX
#define RUN_BYTES_MAX ((size_t)INT32_MAX)

static void fail(struct backup_cursor *c, int err)
{
	struct text t = text_open(c->message, sizeof c->message);
	bool is_bad = backup_is_bad_object(err) && err != E_DAMAGED;

	if (is_bad || err == E_VERSION) {
		text_add(&t, "the object ");
		text_add(&t, c->key);
		text_add(&t, err == E_NOENT ? " is missing" :
			     is_bad	    ? " is damaged" :
					      " has the format of a newer release");
	} else {
		text_add(&t, c->op.message[0] ? c->op.message : err_text(err));
	}
	c->done(c, err);
}

static const struct backup_object *find_object(const struct backup_listing *listing, struct tier_name name)
{
	return tier_name_find(listing->v, listing->n, sizeof *listing->v, name);
}

const struct backup_index_piece *backup_cursor_find_missing(const struct backup_cursor *c)
{
	for (const struct backup_index_piece *p = c->index.pieces;
	     p < array_end(c->index.pieces, c->index.pieces_n); p++) {
		const struct backup_object *object = find_object(&c->objects, backup_piece_entry(p).name);

		if (!object || object->bytes != (uint64_t)p->bytes + (uint64_t)p->footer_bytes)
			return p;
	}
	return NULL;
}

const struct tier_entry *backup_cursor_find_missing_segment(const struct backup_cursor *c)
{
	const struct tier_manifest *m = &c->manifest;

	for (const struct tier_entry *e = m->segments; c->is_tiered && e < array_end(m->segments, m->segments_n); e++)
		if (e->end > c->start && !tier_is_placeholder(e) && !find_object(&c->tier_objects, e->name))
			return e;
	return NULL;
}

/* ---- keys ---- */

static void add_key(const struct backup_cursor *c, bool in_backup, enum tier_kind kind, struct tier_name name,
		    struct buf *keys)
{
	const struct tier_key key = { c->topic_id, c->partition, kind, name };
	char text[TIER_KEY_MAX] = "";

	if (name.random == 0)
		return;
	(in_backup ? backup_key_format : tier_key_format)(&c->backup_id, &key, text);
	buf_put(keys, text, sizeof text);
}

void backup_cursor_add_manifest_keys(const struct backup_cursor *c, struct buf *keys)
{
	const struct tier_manifest *m = &c->manifest;

	add_key(c, true, TIER_MANIFEST, c->opened.name, keys);
	add_key(c, false, TIER_MANIFEST, m->name, keys);
	for (const struct tier_entry *e = m->older; e < array_end(m->older, m->older_n); e++)
		if (e->end > c->start)
			add_key(c, false, TIER_MANIFEST, e->name, keys);
}

void backup_cursor_add_piece_keys(const struct backup_cursor *c, struct buf *keys)
{
	for (int32_t i = 0; i < c->index.pieces_n; i++)
		add_key(c, true, TIER_SEGMENT, backup_piece_entry(&c->index.pieces[i]).name, keys);
}

void backup_cursor_add_segment_keys(const struct backup_cursor *c, const struct tier_manifest *m, struct buf *keys)
{
	for (const struct tier_entry *e = m->segments; e < array_end(m->segments, m->segments_n); e++)
		if (e->end > c->start)
			add_key(c, false, TIER_SEGMENT, e->name, keys);
}

/* ---- requests ---- */

static void add_page(struct backup_cursor *c)
{
	struct backup_listing *l = c->listing;
	struct tier_key key;

	vector_resize(l->v, (size_t)l->n + c->op.list.ret_n + 1);
	must(c->op.list.entries != NULL);
	for (uint32_t i = 0; i < c->op.list.ret_n; i++) {
		const struct store_entry *e = &c->op.list.entries[i];
		bool is_key = l == &c->objects ? backup_key_parse(&c->backup_id, str_of(e->key), &key) :
						 tier_key_parse(&c->backup_id, str_of(e->key), &key);

		if (is_key && l == &c->objects && c->list_below > 0 && key.name.version >= c->list_below) {
			c->next_sequence = key.name.version;
			c->op.list.ret_more = false;
			return;
		}
		if (is_key && key.name.version < INT64_MAX / 2)
			l->v[l->n++] = (struct backup_object){ key.name, key.kind, e->bytes };
		memcpy(c->after, e->key, sizeof c->after);
	}
}

static void on_response(struct store_op *op, int err)
{
	struct backup_cursor *c = op->user;

	if (err == OK && op->action == STORE_LIST)
		add_page(c);
	if (err == OK && op->action == STORE_GET_WHOLE)
		c->body.len = op->get.ret_len;
	if (err == OK && op->action == STORE_LIST && op->list.ret_more) {
		op->list.after = c->after;
		c->store->calls->submit(c->store, op);
		return;
	}
	mem_free(c->page);
	c->page = NULL;
	if (err)
		fail(c, err);
	else
		c->step(c);
}

static void submit(struct backup_cursor *c, struct store_op op, void (*step)(struct backup_cursor *c))
{
	c->step = step;
	c->op = op;
	c->op.key = c->key;
	c->op.done = on_response;
	c->op.user = c;
	c->store->calls->submit(c->store, &c->op);
}

static void list(struct backup_cursor *c, struct backup_listing *listing, void (*step)(struct backup_cursor *c))
{
	c->listing = listing;
	c->page = mem_alloc(PAGE * sizeof *c->page);
	submit(c, (struct store_op){ .action = STORE_LIST, .list = { .after = c->after[0] ? c->after : NULL,
								    .entries = c->page, .cap = PAGE } }, step);
}

static void set_key(struct backup_cursor *c, bool in_backup, enum tier_kind kind, struct tier_name name)
{
	const struct tier_key key = { c->topic_id, c->partition, kind, name };

	(in_backup ? backup_key_format : tier_key_format)(&c->backup_id, &key, c->key);
}

static void get(struct backup_cursor *c, enum store_action action, uint64_t position, uint64_t bytes,
		void (*step)(struct backup_cursor *c))
{
	buf_reset(&c->body);
	void *room = bytes > 0 ? buf_room(&c->body, bytes) : NULL;

	if (room)
		submit(c, (struct store_op){ .action = action, .get = { .off = position, .buf = room, .len = bytes } },
		       step);
	else
		fail(c, E_BAD);
}

static void get_listed(struct backup_cursor *c, struct tier_name name, void (*step)(struct backup_cursor *c))
{
	const struct backup_object *object = find_object(&c->objects, name);

	set_key(c, true, TIER_MANIFEST, name);
	c->opened = (struct backup_object){ name, TIER_MANIFEST, object ? object->bytes : 0 };
	if (object)
		get(c, STORE_GET_WHOLE, 0, object->bytes <= BACKUP_OBJECT_BYTES_MAX ? object->bytes : 0, step);
	else
		fail(c, E_NOENT);
}

static void succeed(struct backup_cursor *c)
{
	c->done(c, OK);
}

void backup_cursor_get(struct backup_cursor *c, struct tier_name name)
{
	get_listed(c, name, succeed);
}

/* ---- the tier's manifest ---- */

static int decode_manifest(struct backup_cursor *c, struct tier_manifest *ret)
{
	tier_manifest_release(ret);
	int err = tier_manifest_decode(c->body.p, c->body.len, ret);

	if (err)
		*ret = (struct tier_manifest){ .segments_n = 0 };
	return err ? err : uuid_eq(&ret->topic_id, &c->topic_id) && ret->partition == c->partition &&
			   ret->segments_n > 0 ? OK : E_BAD;
}

static void try_manifest(struct backup_cursor *c);

/*
 * A manifest that was never committed has committed records all the same, but a sweep may have taken its segment. And
 * a rebuild stores a chain of manifests under one new sequence, of which only the last has the whole tier.
 */
static bool is_usable_manifest(const struct backup_cursor *c)
{
	struct tier_name last = c->manifest.segments[c->manifest.segments_n - 1].name;
	bool is_listed = c->candidates <= c->tier_objects.n;

	if (is_listed && c->manifest.end < c->index.tier_end)
		return false;
	return last.version < (uint64_t)c->index.tier_sequence || last.random == 0 ||
	       find_object(&c->tier_objects, last);
}

static void on_manifest(struct backup_cursor *c)
{
	int err = decode_manifest(c, &c->manifest);

	if (err) {
		fail(c, err);
		return;
	}
	if (!is_usable_manifest(c)) {
		tier_manifest_release(&c->manifest);
		c->manifest = (struct tier_manifest){ .segments_n = 0 };
		try_manifest(c);
		return;
	}
	if (c->manifest.start > c->start || c->name.random == 0 || c->index.start == c->index.end)
		c->start = c->manifest.start;
	c->end = max(c->end, c->manifest.end);
	c->done(c, OK);
}

/* The newest first, and at last the one that the index names. */
static void try_manifest(struct backup_cursor *c)
{
	const struct backup_listing *l = &c->tier_objects;

	while (c->candidates < l->n && l->v[l->n - 1 - c->candidates].kind != TIER_MANIFEST)
		c->candidates++;
	uint32_t tried = c->candidates++;

	if (tried < l->n) {
		set_key(c, false, TIER_MANIFEST, l->v[l->n - 1 - tried].name);
		get(c, STORE_GET_WHOLE, 0, TIER_MANIFEST_BYTES_MAX, on_manifest);
	} else if (tried == l->n && c->index.start < c->index.tier_end) {
		set_key(c, false, TIER_MANIFEST, (struct tier_name){ (uint64_t)c->index.tier_manifest_sequence,
								     (uint64_t)c->index.tier_manifest_random });
		get(c, STORE_GET_WHOLE, 0, TIER_MANIFEST_BYTES_MAX, on_manifest);
	} else {
		c->done(c, OK);
	}
}

static void on_named_manifest(struct backup_cursor *c)
{
	int err = decode_manifest(c, &c->manifest);

	if (err)
		fail(c, err);
	else
		c->done(c, OK);
}

static void get_named_manifest(struct backup_cursor *c)
{
	const struct tier_name name = { (uint64_t)c->index.tier_manifest_sequence,
					(uint64_t)c->index.tier_manifest_random };

	set_key(c, false, TIER_MANIFEST, name);
	if (c->index.start < c->index.tier_end)
		get(c, STORE_GET_WHOLE, 0, TIER_MANIFEST_BYTES_MAX, on_named_manifest);
	else
		c->done(c, OK);
}

static void on_tier_listed(struct backup_cursor *c)
{
	if (c->tier_objects.n > 0 && c->tier_objects.v[c->tier_objects.n - 1].name.version >= c->tier_sequence)
		c->tier_sequence = c->tier_objects.v[c->tier_objects.n - 1].name.version + 1;
	if (c->tier == CURSOR_NAMED_TIER)
		get_named_manifest(c);
	else
		try_manifest(c);
}

static void open_tier(struct backup_cursor *c)
{
	c->start = c->index.start;
	c->end = c->index.end;
	c->tier_sequence = (uint64_t)c->index.tier_sequence;
	if (c->tier == CURSOR_NAMED_TIER && !c->is_tiered) {
		get_named_manifest(c);
		return;
	}
	/* Objects that an index does not vouch for may be those of an abandoned history. */
	if (c->tier == CURSOR_NO_TIER || (c->tier == CURSOR_NEWEST_TIER && (!c->is_tiered || c->name.random != 0) &&
					  c->index.start >= c->index.tier_end)) {
		c->done(c, OK);
		return;
	}
	set_key(c, false, TIER_MANIFEST, (struct tier_name){ c->tier == CURSOR_NAMED_TIER ? 0 : c->tier_sequence, 0 });
	memcpy(c->after, c->key, sizeof c->key);
	tier_key_prefix(&c->backup_id, &c->topic_id, c->partition, c->key);
	list(c, &c->tier_objects, on_tier_listed);
}

/* ---- the index ---- */

static void on_index(struct backup_cursor *c)
{
	buf_release(&c->index_body);
	c->index_body = c->body;
	buf_init(&c->body, RUN_BYTES_MAX);
	int err = backup_decode_index(bytes_of_buf(&c->index_body), &c->arena, &c->index);

	if (err || !uuid_eq(&c->index.topic_id, &c->topic_id) || c->index.partition != c->partition) {
		c->index = (struct backup_index){ .end = 0 };
		fail(c, err ? err : E_BAD);
		return;
	}
	for (int32_t i = 0; i < c->index.histories_n && c->until_ms > 0 && !c->is_history; i++) {
		const struct backup_index_history *h = &c->index.histories[i];

		if (h->lost_ms > c->until_ms) {
			c->is_history = true;
			get_listed(c, (struct tier_name){ (uint64_t)h->sequence, (uint64_t)h->random }, on_index);
			return;
		}
	}
	open_tier(c);
}

static void find_newest(struct backup_cursor *c)
{
	for (const struct backup_object *o = c->objects.v; o < array_end(c->objects.v, c->objects.n); o++)
		if (o->kind == TIER_MANIFEST)
			c->name = o->name;
}

static void on_listed_for_open(struct backup_cursor *c)
{
	find_newest(c);
	c->name = c->wanted.random != 0 ? c->wanted : c->name;
	if (c->name.random != 0)
		get_listed(c, c->name, on_index);
	else
		open_tier(c);
}

static void on_listed(struct backup_cursor *c)
{
	find_newest(c);
	c->done(c, OK);
}

static void reset(struct backup_cursor *c)
{
	backup_cursor_release(c);
	arena_init(&c->arena, BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
	buf_init(&c->body, RUN_BYTES_MAX);
}

static void list_objects(struct backup_cursor *c, void (*step)(struct backup_cursor *c))
{
	reset(c);
	if (c->list_from > 0) {
		set_key(c, true, TIER_MANIFEST, (struct tier_name){ c->list_from, 0 });
		memcpy(c->after, c->key, sizeof c->key);
	}
	backup_key_prefix(&c->backup_id, &c->topic_id, c->partition, c->key);
	list(c, &c->objects, step);
}

void backup_cursor_list(struct backup_cursor *c)
{
	list_objects(c, on_listed);
}

static void choose_unlisted(struct backup_cursor *c, struct backup_object object)
{
	reset(c);
	c->name = object.name;
	c->opened = object;
	set_key(c, true, TIER_MANIFEST, object.name);
}

static void get_unlisted(struct backup_cursor *c, struct backup_object object, void (*step)(struct backup_cursor *c))
{
	choose_unlisted(c, object);
	get(c, STORE_GET_WHOLE, 0, object.bytes <= BACKUP_OBJECT_BYTES_MAX ? object.bytes : 0, step);
}

void backup_cursor_get_object(struct backup_cursor *c, const struct backup_object *object)
{
	get_unlisted(c, *object, succeed);
}

void backup_cursor_open(struct backup_cursor *c)
{
	const struct backup_object wanted = { .name = c->wanted, .kind = TIER_MANIFEST, .bytes = c->wanted_bytes };

	if (c->wanted_bytes == 0) {
		list_objects(c, on_listed_for_open);
	} else if (c->wanted_body.len > 0) {
		choose_unlisted(c, wanted);
		buf_put(&c->body, c->wanted_body.p, (size_t)c->wanted_body.len);
		on_index(c);
	} else {
		get_unlisted(c, wanted, on_index);
	}
}

void backup_cursor_release(struct backup_cursor *c)
{
	mem_free(c->objects.v);
	mem_free(c->tier_objects.v);
	tier_manifest_release(&c->manifest);
	tier_manifest_release(&c->older);
	tier_footer_release(&c->footer);
	buf_release(&c->body);
	buf_release(&c->index_body);
	arena_release(&c->arena);
	memset(&c->objects, 0, sizeof *c - offsetof(struct backup_cursor, objects));
}

/* ---- runs ---- */

static bool is_passed_over(struct backup_cursor *c, int64_t max_timestamp)
{
	if (c->min_timestamp <= 0 || max_timestamp >= c->min_timestamp)
		return false;
	buf_reset(&c->body);
	c->done(c, OK);
	return true;
}

static void on_run(struct backup_cursor *c)
{
	if (crc32c(0, c->body.p, c->body.len) == tier_footer_find_run(&c->footer, c->offset)->crc)
		c->done(c, OK);
	else
		fail(c, E_CRC);
}

static void get_run(struct backup_cursor *c)
{
	const struct tier_run *run = tier_footer_find_run(&c->footer, c->offset);

	if (!run) {
		fail(c, E_BAD);
		return;
	}
	c->next = min(c->next, run->end);
	if (!is_passed_over(c, run->max_timestamp))
		get(c, STORE_GET, run->position, run->bytes, on_run);
}

static void on_footer(struct backup_cursor *c)
{
	uint32_t crc = 0;

	tier_footer_release(&c->footer);
	int err = tier_footer_decode(c->body.p, c->body.len, &c->footer, &crc);

	if (err)
		c->footer = (struct tier_footer){ .runs_n = 0 };
	if (err || !tier_footer_fits(&c->footer, crc, &c->entry)) {
		fail(c, err ? err : E_BAD);
		return;
	}
	c->footer_name = c->entry.name;
	get_run(c);
}

static void fail_without_object(struct backup_cursor *c)
{
	struct text t = text_open(c->message, sizeof c->message);

	c->is_hole = true;
	text_printf(&t, "no object contains the offsets from %lld to %lld",
		    (long long)c->offset, (long long)(c->next - 1));
	c->done(c, E_NOENT);
}

static void read_entry(struct backup_cursor *c, const struct tier_entry *entry)
{
	c->next = entry ? entry->end : c->next;
	if (!entry || tier_is_placeholder(entry)) {
		fail_without_object(c);
		return;
	}
	c->entry = *entry;
	set_key(c, c->is_piece, TIER_SEGMENT, entry->name);
	if (is_passed_over(c, entry->max_timestamp))
		return;
	if (tier_name_eq(c->footer_name, entry->name)) {
		get_run(c);
		return;
	}
	c->footer_name = (struct tier_name){ 0, 0 };
	get(c, STORE_GET, entry->bytes, entry->meta_bytes, on_footer);
}

static void on_older_manifest(struct backup_cursor *c)
{
	int err = decode_manifest(c, &c->older);

	if (err)
		fail(c, err);
	else
		read_entry(c, tier_manifest_find_segment(&c->older, c->offset));
}

void backup_cursor_read(struct backup_cursor *c, int64_t offset)
{
	const struct backup_index_piece *piece = c->index.pieces, *pieces_end = array_end(piece, c->index.pieces_n);
	const struct tier_entry *older = tier_manifest_find_older(&c->manifest, offset);

	while (piece < pieces_end && piece->end <= offset)
		piece++;
	c->offset = offset;
	c->is_hole = false;
	c->next = older ? older->end : piece < pieces_end ? piece->start : INT64_MAX / 2;
	c->is_piece = piece < pieces_end && piece->start <= offset;
	if (c->is_piece) {
		struct tier_entry entry = backup_piece_entry(piece);

		read_entry(c, &entry);
	} else if (older && !tier_name_eq(older->name, c->older.name)) {
		set_key(c, false, TIER_MANIFEST, older->name);
		get(c, STORE_GET_WHOLE, 0, TIER_MANIFEST_BYTES_MAX, on_older_manifest);
	} else {
		read_entry(c, tier_manifest_find_segment(older ? &c->older : &c->manifest, offset));
	}
}
