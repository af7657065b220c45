/* objects.c - every object that was ever stored, and which of them a node names. See tiers.h. */
#include "../backup/backups.h"
#include "../tiers.h"
#include "base/array.h"
#include "base/assert.h"
#include "tier/envelope.h"
#include "tier/footer.h"

struct walk {
	struct partition *p;
	const struct meta_tier *node;
	segment_visitor *visit;
	void *ctx;
	const char *wanted;		/* a key; NULL once it was found */
	int64_t next;			/* where the next segment has to start; -1: the first one is to come */
	uint64_t bytes;
	struct tier_walk_result result;
};

static struct sim_store originals;
static struct sim_store excused, lost;	/* only keys: of what may be missing, and of the segments that faults removed */
static struct sim_store damaged;
static const struct uuid cluster_id = { { [15] = 1 } };	/* quorum.c's */

bool objects_parse_key(const char *text, struct tier_key *ret)
{
	return tier_key_parse(&cluster_id, str_of(text), ret);
}

bool objects_is_stored(const char *key)
{
	return (sim_store_find(&bucket, key) || sim_store_find(&wrong_bucket, key)) && !sim_store_find(&damaged, key);
}

const struct sim_object *objects_original(const char *key)
{
	return sim_store_find(&originals, key);
}

/* ---- what a node names ---- */

static const struct sim_object *visit_object(struct walk *w, enum tier_kind kind, struct tier_name name,
					     char key[TIER_KEY_MAX])
{
	tier_key_format(&cluster_id, &(struct tier_key){ w->p->topic->id, w->p->index, kind, name }, key);
	bool is_stored = objects_is_stored(key);

	if (!is_stored && name.random != 0 && !sim_store_find(&excused, key))
		violation("TIER-3", "the catalog of %s names %s, which the store lacks", w->p->name, key);
	if (w->wanted && strcmp(w->wanted, key) == 0)
		w->wanted = NULL;
	w->result.objects += is_stored;
	w->result.lacks_objects |= !is_stored;
	return objects_original(key);
}

static void read_manifest(struct walk *w, struct tier_name name, struct tier_manifest *ret)
{
	char key[TIER_KEY_MAX];
	const struct sim_object *object = visit_object(w, TIER_MANIFEST, name, key);

	must(tier_manifest_decode(object->p, object->bytes, ret) == OK);
}

static void visit_segments(struct walk *w, const struct tier_manifest *m, int64_t start)
{
	char key[TIER_KEY_MAX];

	for (const struct tier_entry *s = m->segments; s < array_end(m->segments, m->segments_n); s++) {
		if (s->end <= start || s->start >= w->node->end)
			continue;
		/* A borrowed manifest may be older than the expiry that has rightly deleted this segment. */
		if (mishaps_leave_objects() && s->end <= w->node->start)
			continue;
		if (w->next < 0 ? s->start > w->node->start && !w->result.is_borrowed : s->start != w->next)
			violation("TIER-2", "a segment of %s starts at offset %lld instead of %lld", w->p->name,
				  (long long)s->start, (long long)(w->next < 0 ? w->node->start : w->next));
		(void)visit_object(w, TIER_SEGMENT, s->name, key);
		if (w->visit)
			w->visit(w->p, s, key, w->ctx);
		w->next = s->end;
		w->bytes += s->bytes;
	}
}

static void walk_node(struct walk *w)
{
	const struct meta_tier *node = w->node;
	struct tier_manifest m, older;

	if (!node || !meta_tier_has_segments(node))
		return;
	w->next = -1;
	read_manifest(w, (struct tier_name){ node->manifest_sequence, node->manifest_random }, &m);
	w->result.is_borrowed = m.end != node->end || m.start > node->start || m.name.version >= node->sequence;
	for (uint32_t i = 0; i < m.older_n; i++) {
		read_manifest(w, m.older[i].name, &older);
		visit_segments(w, &older, m.start);
		tier_manifest_release(&older);
	}
	visit_segments(w, &m, m.start);
	if (!mishaps_leave_objects() && (w->result.is_borrowed || w->bytes != node->bytes))
		violation("TIER-2", "the segments of %s end at %lld with %llu bytes; its node says %lld and %llu",
			  w->p->name, (long long)w->next, (unsigned long long)w->bytes, (long long)node->end,
			  (unsigned long long)node->bytes);
	tier_manifest_release(&m);
}

struct tier_walk_result objects_walk(struct partition *p, const struct meta_tier *node, segment_visitor *visit,
				     void *ctx)
{
	struct walk w = { .p = p, .node = node, .visit = visit, .ctx = ctx };

	walk_node(&w);
	return w.result;
}

bool objects_is_named(const char *key)
{
	struct tier_key parsed;

	for (struct partition *p = world.partitions; p < array_end(world.partitions, world.n_partitions); p++) {
		struct walk w = { .p = p, .node = tiers_node(p), .wanted = key };

		if (!objects_parse_key(key, &parsed) || !uuid_eq(&p->topic->id, &parsed.topic_id) ||
		    p->index != parsed.partition)
			continue;
		walk_node(&w);
		return !w.wanted;
	}
	return false;
}

/* ---- changes of the store ---- */

static void on_put(void *ctx, const struct sim_object *object)
{
	(void)ctx;
	sim_store_write(&originals, object->key, object->p, object->bytes);
	copy_note_change(object->key, object->p, object->bytes);
	backups_note_put(object);
}

static void on_delete(void *ctx, const struct sim_object *object)
{
	const struct sim_store *other = ctx;

	copy_note_change(object->key, NULL, 0);
	if (strstr(object->key, ".claim"))
		return;
	count(tier_deletions);
	backups_note_delete(object);
	if (sim_store_find(other, object->key))
		return;
	if (!sim_store_find(&excused, object->key) && objects_is_named(object->key))
		violation("TIER-5", "%s is deleted, although the catalog names it", object->key);
	tiers_on_delete(object->key);
}

void objects_watch(void)
{
	struct sim_store *models[] = { &originals, &excused, &lost, &damaged };

	bucket.on_put = wrong_bucket.on_put = on_put;
	bucket.on_delete = wrong_bucket.on_delete = on_delete;
	bucket.ctx = &wrong_bucket;
	wrong_bucket.ctx = &bucket;
	for (size_t i = 0; i < sizeof models / sizeof *models; i++)
		sim_store_init(models[i], &world.sim, &machine_memory);
}

static void note_lost_segment(const struct tier_key *key, const struct sim_object *original)
{
	uint64_t bytes = tier_envelope_bytes(original->p + original->bytes - TIER_TRAILER_BYTES);
	struct tier_footer footer;
	uint32_t crc;

	must(tier_footer_decode(original->p + original->bytes - bytes, bytes, &footer, &crc) == OK);
	tiers_note_loss(key, footer.start, footer.end);
	tier_footer_release(&footer);
	sim_store_write(&lost, original->key, NULL, 0);
}

void objects_lose(const char *key, bool only_damages)
{
	const struct sim_object *original = objects_original(key);
	struct sim_object *object = sim_store_find(&bucket, key);
	struct tier_key parsed;

	if (sim_store_find(&damaged, key))
		return;
	trace("store", "FAULT: %s %s", only_damages ? "damages" : "loses", key);
	sim_store_write(&excused, key, NULL, 0);
	if (objects_parse_key(key, &parsed) && parsed.kind == TIER_SEGMENT)
		note_lost_segment(&parsed, original);
	if (only_damages) {
		sim_store_write(&damaged, key, NULL, 0);
		object->p[random_below((uint32_t)object->bytes)] ^= 1;
	} else {
		sim_store_remove(&bucket, original->key);
	}
}

bool objects_was_lost(const char *key)
{
	return sim_store_find(&excused, key) != NULL;
}

bool objects_have_losses(void)
{
	return excused.n > 0;
}

void objects_put_back(void)
{
	while (lost.n > 0) {
		const struct sim_object *o = objects_original(lost.objects[0]->key);

		sim_store_write(&bucket, o->key, o->p, o->bytes);
		sim_store_remove(&lost, o->key);
	}
	for (uint32_t i = 0; i < wrong_bucket.n; i++) {
		const struct sim_object *o = wrong_bucket.objects[i];

		if (!strstr(o->key, ".claim") && !sim_store_find(&damaged, o->key))
			sim_store_write(&bucket, o->key, o->p, o->bytes);
	}
	while (wrong_bucket.n > 0)
		sim_store_remove(&wrong_bucket, objects_original(wrong_bucket.objects[0]->key)->key);
}

void objects_excuse_unnamed(void)
{
	for (uint32_t i = 0; i < originals.n; i++)
		if (!objects_is_stored(originals.objects[i]->key) || !objects_is_named(originals.objects[i]->key))
			sim_store_write(&excused, originals.objects[i]->key, NULL, 0);
}
