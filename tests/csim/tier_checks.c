/* tier_checks.c - compares the catalog, the store and the replicas with each other and with the history. */
#include <stdio.h>

#include "base/assert.h"
#include "base/mem.h"
#include "meta/tiers.h"
#include "part/role.h"
#include "tier/manifest.h"
#include "tiers.h"

struct walk {				/* over what a node names */
	const struct meta_tier *node;
	struct tier_key key;
	const char *name;
	int64_t next;			/* where the next segment has to start; -1: the first one is to come */
	uint64_t bytes;
	uint32_t objects;
	const struct sim_object *wanted;
	bool found;
	bool names_lost;		/* a manifest that the store has lost */
};

struct seen {				/* of a partition */
	struct uuid topic_id;
	struct meta_tier node;
	int64_t highest_end;
	int64_t *timestamps;		/* by offset; 0: not known */
	int64_t timestamps_n, expired;	/* the records below `expired` were old enough to go */
};

static struct seen seen[PARTITIONS_MAX];
static struct sim_store lost;		/* manifests as they were before the fault */
static const struct uuid cluster_id = { { [15] = 1 } };	/* quorum.c's */

bool tiers_is_set(const struct topic *t, const char *setting)
{
	const char *value = meta_conf_get(world.meta, "topics", str_of(t->name), setting);

	return value && strcmp(value, "true") == 0;
}

/* ---- what a node names ---- */

static const struct sim_object *visit(struct walk *w, enum tier_kind kind, struct tier_name name)
{
	char text[TIER_KEY_MAX];

	w->key.kind = kind;
	w->key.name = name;
	tier_key_format(&cluster_id, &w->key, text);
	const struct sim_object *object = sim_store_find(&bucket, text), *copy = sim_store_find(&lost, text);

	if (!object && !copy)
		violation("TIER-3", "the catalog of %s names %s, which the store lacks", w->name, text);
	w->found |= object && object == w->wanted;
	w->names_lost |= copy != NULL;
	w->objects++;
	return copy ? copy : object;
}

static void read_manifest(struct walk *w, struct tier_name name, struct tier_manifest *ret)
{
	const struct sim_object *object = visit(w, TIER_MANIFEST, name);

	must(tier_manifest_decode(object->p, object->bytes, ret) == OK);
}

static void visit_segments(struct walk *w, const struct tier_manifest *m, int64_t start)
{
	for (const struct tier_entry *s = m->segments; s < m->segments + m->segments_n; s++) {
		if (s->end <= start)
			continue;
		if (w->next < 0 ? s->start > w->node->start : s->start != w->next)
			violation("TIER-2", "a segment of %s starts at offset %lld instead of %lld", w->name,
				  (long long)s->start, (long long)(w->next < 0 ? w->node->start : w->next));
		(void)visit(w, TIER_SEGMENT, s->name);
		w->next = s->end;
		w->bytes += s->bytes;
	}
}

/* ret_last may be NULL. */
static struct walk walk_tier(const struct partition *p, const struct meta_tier *node, const struct sim_object *wanted,
			     struct tier_entry *ret_last)
{
	struct walk w = { node, { .topic_id = p->topic->id, .partition = p->index }, p->name, -1, .wanted = wanted };
	struct tier_manifest m, older;

	if (!node || node->start == node->end)
		return w;
	read_manifest(&w, (struct tier_name){ node->manifest_sequence, node->manifest_random }, &m);
	for (uint32_t i = 0; i < m.older_n; i++) {
		read_manifest(&w, m.older[i].name, &older);
		visit_segments(&w, &older, m.start);
		tier_manifest_release(&older);
	}
	visit_segments(&w, &m, m.start);
	if (w.next != node->end || w.bytes != node->bytes)
		violation("TIER-2", "the segments of %s end at %lld with %llu bytes; its node says %lld and %llu",
			  p->name, (long long)w.next, (unsigned long long)w.bytes, (long long)node->end,
			  (unsigned long long)node->bytes);
	if (ret_last)
		*ret_last = m.segments[m.segments_n - 1];
	tier_manifest_release(&m);
	return w;
}

static const struct meta_tier *node_of(const struct partition *p)
{
	return meta_tier(world.meta, &p->topic->id, p->index);
}

/* ---- the store ---- */

static void on_delete(void *ctx, const struct sim_object *object)
{
	struct tier_key key;

	(void)ctx;
	must(tier_key_parse(&cluster_id, str_of(object->key), &key));
	count(tier_deletions);
	for (const struct partition *p = world.partitions; p < world.partitions + world.n_partitions; p++)
		if (uuid_eq(&p->topic->id, &key.topic_id) && p->index == key.partition &&
		    walk_tier(p, node_of(p), object, NULL).found)
			violation("TIER-5", "%s is deleted, although the catalog of %s names it", object->key, p->name);
}

void tiers_watch_bucket(void)
{
	bucket.on_delete = on_delete;
	sim_store_init(&lost, &world.sim, &machine_memory);
}

void tiers_lose_manifest(void)
{
	uint32_t first = bucket.n > 0 ? (uint32_t)random_below(bucket.n) : 0;

	for (uint32_t i = 0; i < bucket.n; i++) {
		struct sim_object *object = bucket.objects[(first + i) % bucket.n];
		bool damages = one_in(3);

		if (!strstr(object->key, ".manifest") || sim_store_find(&lost, object->key))
			continue;
		trace("store", "FAULT: %s %s", damages ? "damages" : "loses", object->key);
		count(manifests_lost);
		sim_store_write(&lost, object->key, object->p, object->bytes);
		if (damages)
			object->p[random_below((uint32_t)object->bytes)] ^= 1;
		else
			sim_store_remove(&bucket, sim_store_find(&lost, object->key)->key);
		return;
	}
}

/* ---- retention ---- */

void tiers_note_timestamp(const struct partition *p, int64_t offset, int64_t timestamp)
{
	struct seen *s = &seen[p - world.partitions];

	if (!p->topic->tiered)
		return;
	if (offset >= s->timestamps_n) {
		s->timestamps = machine_memory.resize(s->timestamps, (size_t)(2 * offset + 2) * sizeof *s->timestamps);
		while (s->timestamps_n < 2 * offset + 2)
			s->timestamps[s->timestamps_n++] = 0;
	}
	s->timestamps[offset] = timestamp;
}

static void check_expired(const struct partition *p, int64_t start, const char *witness)
{
	struct seen *s = &seen[p - world.partitions];
	int64_t now_ms = world.sim.clock.wall_ms(&world.sim.clock);

	for (; s->expired < start && s->expired < s->timestamps_n; s->expired++)
		if (s->expired >= p->deleted_below &&
		    (p->topic->retention_ms < 0 || now_ms + 1 - s->timestamps[s->expired] < p->topic->retention_ms))
			violation("TIER-4", "%s starts %s at offset %lld, but offset %lld has not expired", witness,
				  p->name, (long long)start, (long long)s->expired);
}

/* ---- the catalog ---- */

static void check_new_segment(struct partition *p, const struct tier_entry *segment)
{
	struct walk w = { .key = { .topic_id = p->topic->id, .partition = p->index }, .name = p->name };
	const struct sim_object *object = visit(&w, TIER_SEGMENT, segment->name);
	struct bytes batches = { object->p, (int32_t)segment->bytes };

	count(tier_uploads);
	if (segment->end > p->committed ||
	    history_check_batches(p, batches, segment->start, segment->end, "TIER-1", "the store") != segment->end)
		violation("TIER-1", "the store has %s up to offset %lld, but %lld records are committed", p->name,
			  (long long)segment->end, (long long)p->committed);
}

static void check_commit(struct partition *p, const struct meta_tier *was, const struct meta_tier *node)
{
	bool deletes_tier = node->end == 0 && !tiers_is_set(p->topic, "remote.storage.enable");
	struct tier_entry last;

	trace(p->name, "tier: sequence=%llu start=%lld end=%lld", (unsigned long long)node->sequence,
	      (long long)node->start, (long long)node->end);
	if (node->sequence < was->sequence || (!deletes_tier && (node->start < was->start || node->end < was->end)))
		violation("TIER-2", "the tier of %s goes back from %lld-%lld to %lld-%lld", p->name,
			  (long long)was->start, (long long)was->end, (long long)node->start, (long long)node->end);
	if (was->start < was->end && node->start == node->end && node->sequence == was->sequence)
		violation("TIER-3", "the tier of %s is emptied, and a manifest that lists it can be adopted", p->name);
	check_expired(p, node->start, "the catalog");
	if (walk_tier(p, node, NULL, &last).objects > 0 && node->end > was->end)
		check_new_segment(p, &last);
	if (node->start > p->log_start)
		p->log_start = node->start;
}

void tiers_follow_quorum(void)
{
	for (struct partition *p = world.partitions; p < world.partitions + world.n_partitions; p++) {
		struct seen *s = &seen[p - world.partitions];
		const struct meta_tier *node = node_of(p);

		if (!uuid_eq(&s->topic_id, &p->topic->id)) {
			mem_free(s->timestamps);
			*s = (struct seen){ .topic_id = p->topic->id, .node.version = -1 };
			p->given_up_below = 0;
		}
		if (node && node->version != s->node.version) {
			check_commit(p, &s->node, node);
			s->node = *node;
			s->highest_end = node->end > s->highest_end ? node->end : s->highest_end;
		}
		if (tiers_is_set(p->topic, "remote.storage.enable") || s->highest_end <= p->given_up_below)
			continue;
		count(tiers_deleted);
		p->given_up_below = s->highest_end;
		p->deleted_below = s->highest_end > p->deleted_below ? s->highest_end : p->deleted_below;
	}
}

/* ---- replicas ---- */

void tiers_check_replica(const struct broker *b, struct partition *p, const struct part_view *view)
{
	const struct replica *before = &b->replicas[p - world.partitions];

	check_expired(p, view->log_start, b->name);
	if (view->leads && view->leader_epoch >= p->last_epoch && view->end < seen[p - world.partitions].node.end &&
	    part_get_role(b->table, before->slot).leader_epoch >= 0)
		violation("TIER-6", "%s leads %s with a log that ends before the tier does", b->name, p->name);
	if (view->local_log_start < view->log_start)
		return;			/* a process was killed between the two stores */
	if (view->local_log_start > p->log_start && view->local_log_start > view->log_start &&
	    view->local_log_start > seen[p - world.partitions].highest_end)
		violation("TIER-4", "%s keeps %s from offset %lld on, and the store has it only up to %lld", b->name,
			  p->name, (long long)view->local_log_start, (long long)seen[p - world.partitions].highest_end);
	if (view->local_log_start > view->log_start && view->local_log_start > before->view.end &&
	    before->view.generation != 0)
		count(tier_restarts);
}

static const char *find_waiting_segment(const struct partition *p)
{
	static char what[120];
	const struct meta_part *part = quorum_partition(p);
	const struct meta_tier *node = node_of(p);

	if (!part || part->leader < 0 || !tiers_is_set(p->topic, "remote.storage.enable") ||
	    tiers_is_set(p->topic, "remote.log.copy.disable"))
		return NULL;
	const struct part_view *leader = &world.brokers[part->leader - 1].replicas[p - world.partitions].view;

	if ((node ? node->end : 0) >= (int64_t)leader->segment_base)
		return NULL;
	snprintf(what, sizeof what, "the segments of %s below offset %llu are not uploaded", p->name,
		 (unsigned long long)leader->segment_base);
	return what;
}

const char *tiers_unsettled(void)
{
	uint32_t named = 0;

	if (bucket.counts.overwrites > 0)
		violation("TIER-3", "a key was used for two different objects");
	for (const struct partition *p = world.partitions; p < world.partitions + world.n_partitions; p++) {
		const struct meta_tier *node = node_of(p);
		const char *what = find_waiting_segment(p);

		if (what || (node && node->end > 0 && !tiers_is_set(p->topic, "remote.storage.enable")))
			return what ? what : "a tier is not deleted";
		struct walk w = walk_tier(p, node, NULL, NULL);

		if (w.names_lost)
			return "a lost manifest is not replaced";
		named += w.objects;
	}
	for (uint32_t i = 0; i < world.meta->tiers_n; i++) {
		const struct meta_topic *topic = meta_topic(world.meta, str_of(world.meta->tiers[i]->name));

		if (!topic || !uuid_eq(&topic->id, &world.meta->tiers[i]->id))
			return "the catalog keeps a deleted topic";
	}
	return bucket.n > named || bucket.late_pending > 0 ? "the store has orphans" : NULL;
}
