/*
 * page_cache.c - takes what a follower has synced out of the page cache, up to its last producer snapshot.
 *
 * Those records are rarely read. Their pages are then used again for the next appends, and the cache is left to the
 * leaders' logs. Nothing is evicted of compacted topics, or while consumers read from this broker's followers.
 *
 * After a failover, a follower that was ahead of the new leader truncates, and replays its log from that snapshot. The
 * partition's producers wait meanwhile, for seconds if those records have to come from a busy volume.
 */
#include "base/mem.h"
#include "broker/storage/storage.h"
#include "log/log.h"

#define STEP_BYTES (UINT64_C(2) << 20)	/* the largest folio; one that is only partly in a range stays */
#define PENDING_MAX 64
#define FOLLOWER_READ_MS 600000

struct eviction {
	struct disk_op op;
	struct log_path path;
};

static void on_evicted(struct disk_op *op, int err)
{
	struct storage *st = op->buf;

	(void)err;			/* the pages stay, or the segment has gone */
	st->evictions_pending--;
	mem_free(op);
}

static void evict(struct storage *st, uint32_t slot, uint64_t seg, uint64_t from, uint64_t bytes)
{
	struct eviction *e = mem_alloc(sizeof *e);
	struct part_key key;

	part_slot_key(st->env->table, slot, &key);
	log_path_folder(&e->path, st->env->log_dir, key.topic, key.partition);
	log_path_segment(&e->path, seg, log_suffix[LOG_SEGMENT]);
	e->op = (struct disk_op){ .what = DISK_EVICT, .lane = DISK_LANE_BACKGROUND, .path = e->path.s, .off = from,
				  .len = (uint32_t)bytes, .buf = st, .done = on_evicted };
	st->evictions_pending++;
	st->env->disk->calls->submit(st->env->disk, &e->op);
}

static bool may_be_read(const struct storage *st, const struct slot *s, const struct image_topic *topic)
{
	uint64_t read_ms = atomic_load(bell_word(st->env->bells, BELL_FOLLOWER_READ_MS));

	return s->leads || (topic->conf.cleanup & CLEANUP_COMPACT) ||
	       (read_ms != 0 && st->env->clock->mono_us(st->env->clock) / 1000 < read_ms + FOLLOWER_READ_MS);
}

void page_cache_release(struct storage *st, uint32_t slot, const struct image_topic *topic)
{
	struct slot *s = storage_slot(st, slot);
	struct cached_pages *c = &s->pages;
	uint64_t end = c->next_pos / STEP_BYTES * STEP_BYTES;
	struct part_key key;
	struct part_view v;

	if (st->evictions_pending >= PENDING_MAX || st->draining)
		return;
	part_slot_key(st->env->table, slot, &key);
	if (part_view(st->env->table, slot, &key.topic_id, key.partition, &v) != OK)
		return;
	if (v.end < c->next_offset) {	/* truncated, or another replica has the slot */
		*c = (struct cached_pages){ 0 };
		return;
	}
	if (v.replay_start < c->next_offset)
		return;
	bool evicts = !may_be_read(st, s, topic);

	if (c->seg != c->next_seg) {
		if (evicts && c->pos > 0)
			evict(st, slot, c->seg, c->pos, 0);
		c->seg = c->next_seg;
		c->pos = 0;
	}
	if (evicts && end > c->pos)
		evict(st, slot, c->seg, c->pos, end - c->pos);
	c->pos = end;
	c->next_seg = v.segment_base;
	c->next_pos = v.segment_bytes;
	c->next_offset = v.end;
}
