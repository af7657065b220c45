/* turn.c - applies the rules of saturation.h to the slots that wait for a round of the journal (journal.c). */
#include <stdatomic.h>

#include "base/minmax.h"
#include "broker/storage/storage.h"

static uint64_t read_clock(const struct storage *st)
{
	return st->env->clock->mono_us(st->env->clock);
}

void turn_judge_volume(struct storage *st)
{
	struct saturation *s = &st->saturation;
	enum bell_saturation state = BELL_HAS_ROOM;

	s->partitions = st->active_n;
	saturation_end_period(s, read_clock(st));
	if (s->is_saturated)
		state = saturation_is_lasting(s) ? BELL_LONG_SATURATED : BELL_SATURATED;
	atomic_store(bell_word(st->env->bells, BELL_SATURATION), state);
}

/* False: it is no leader whose followers could commit without it. */
static bool describe_leader(struct storage *st, uint32_t slot, struct saturation_leader *ret)
{
	struct slot *s = storage_slot(st, slot);
	struct image_topic topic;
	struct image_part part;
	struct part_conf conf;
	struct part_key key;
	struct part_view v;

	if (!s->leads || s->is_owned || !storage_conf(st, slot, &conf, &topic) || conf.durability != PART_QUORUM)
		return false;
	part_slot_key(st->env->table, slot, &key);
	if (!image_part(st->im, &topic, key.partition, &part) ||
	    part_view(st->env->table, slot, &key.topic_id, key.partition, &v) != OK)
		return false;
	*ret = (struct saturation_leader){
		.in_sync = part.isr_n,
		.min_isr = image_min_isr(&topic, &part),
		.high_watermark = v.high_watermark,
		.end = v.end,
	};
	return true;
}

/* Only a guess at what the high watermark waits for. If it is wrong, that stands still, and the slot gets its turn. */
static bool is_deferred(struct storage *st, uint32_t slot, uint64_t now_us)
{
	struct saturation_waiting *w = &storage_slot(st, slot)->waiting;
	struct saturation_leader leader;

	if (saturation_may_defer(&st->saturation, w, now_us) && describe_leader(st, slot, &leader))
		return saturation_defer(&st->saturation, w, &leader, now_us);
	w->is_unawaited = false;
	return false;
}

bool turn_leave_to_writeback(struct storage *st, uint32_t slot)
{
	if (st->draining || storage_slot(st, slot)->waiting.bytes == 0)
		return false;
	return is_deferred(st, slot, read_clock(st)) && !saturation_is_queue_long(&st->saturation);
}

struct ready {				/* the slots that are not held */
	uint32_t partitions;
	uint64_t bytes;
};

static void release(struct ready *ready, struct saturation_waiting *w)
{
	w->is_held = false;
	ready->partitions++;
	ready->bytes += w->bytes;
}

static void fill_gap(struct storage *st, const struct slot_queue *queue, struct ready *ready)
{
	for (uint32_t i = 0; i < queue->n; i++) {
		struct saturation_waiting *w = &storage_slot(st, queue->v[queue->first + i])->waiting;

		if (w->is_held && saturation_fills_gap(&st->saturation, w))
			release(ready, w);
	}
}

struct saturation_turn turn_open(struct storage *st, const struct slot_queue *queue, uint64_t *ret_pause_us)
{
	const struct saturation *saturation = &st->saturation;
	uint64_t now_us = read_clock(st), pause_us = UINT64_MAX;
	struct ready ready = { 0 };

	*ret_pause_us = 0;
	if (saturation_is_turn_running(saturation, now_us))
		return (struct saturation_turn){ 0 };
	for (uint32_t i = 0; i < queue->n; i++) {
		uint32_t slot = queue->v[queue->first + i];
		struct slot *s = storage_slot(st, slot);
		uint64_t until_us = saturation_gathers_until_us(saturation, &s->waiting);

		s->waiting.is_held = true;
		if (is_deferred(st, slot, now_us))
			continue;
		if (now_us < until_us) {
			pause_us = min(pause_us, until_us - now_us);
			continue;
		}
		release(&ready, &s->waiting);
	}
	if (ready.partitions == 0)
		fill_gap(st, queue, &ready);
	struct saturation_turn turn =
		saturation_open_turn(saturation, ready.partitions, ready.bytes, now_us, ret_pause_us);

	if (*ret_pause_us == 0 && pause_us != UINT64_MAX)
		*ret_pause_us = pause_us;
	return turn;
}
