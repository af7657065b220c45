/* tail.c - a leader's local log after the tier's end: its size, and which segments wait for an upload. */
#include "base/mem.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "broker/tier/partition.h"

#define WAIT_MARKS 8

struct wait_mark {			/* the closed segments below `end` have waited since then */
	int64_t end, since_ms;
};

struct tier_tail {
	int64_t empty_until;		/* tier_skip_tail() */
	struct part_tail measured;	/* for the next four, without the active segment */
	int64_t from;			/* -1: it is not measured */
	uint64_t segment_base, generation;
	bool is_whole;
	struct wait_mark waits[WAIT_MARKS];
	uint32_t waits_n;
};

struct tier_tail *tier_tail_new(void)
{
	struct tier_tail *tail = mem_alloc(sizeof *tail);

	tail->from = -1;
	return tail;
}

uint64_t tier_tail_bytes(const struct tier_partition *p, const struct part_view *view)
{
	if (!p->tail->is_whole || p->tail->segment_base != view->segment_base)
		return 0;
	return p->tail->measured.bytes + view->segment_bytes;
}

void tier_skip_tail(struct tier_partition *p, int64_t end)
{
	p->tail->empty_until = end;
}

static int64_t upload_start(const struct tier_look *l)
{
	int64_t start = max(l->node.end, l->view.local_log_start);

	return max(l->p->tail->empty_until, start);
}

/* It takes system calls, so it is done once for each segment. */
static void measure_tail(const struct tier_look *l)
{
	struct tier_tail *tail = l->p->tail;
	const struct image_conf *conf = &l->topic.conf;
	bool whole = conf->retention_bytes >= 0 || (conf->copy_lag_ms != 0 && conf->copy_lag_bytes > 0);
	int64_t from = upload_start(l);

	if (tail->from == from && tail->segment_base == l->view.segment_base && tail->is_whole == whole &&
	    tail->generation == l->view.generation)
		return;
	tail->from = -1;
	tail->is_whole = false;
	if (from > l->view.end ||
	    part_measure_tail(l->t->env->table, l->r->slot, &l->view, from, whole, &tail->measured) != OK)
		return;
	tail->measured.bytes -= l->view.segment_bytes;	/* may wrap; the active segment's size is added again */
	tail->from = from;
	tail->segment_base = l->view.segment_base;
	tail->generation = l->view.generation;
	tail->is_whole = whole;
}

static bool has_waiting_segment(const struct tier_look *l)
{
	const struct image_conf *conf = &l->topic.conf;
	const struct part_tail *tail = &l->p->tail->measured;
	int64_t age_ms = l->now_ms - tail->first_timestamp;

	if (!conf->tiered || conf->copy_disabled || l->p->tail->from < 0 || tail->first_end < 0)
		return false;
	return conf->copy_lag_ms == 0 || conf->copy_lag_bytes == 0 ||
	       (conf->copy_lag_ms > 0 && (age_ms >= conf->copy_lag_ms || age_ms <= -conf->copy_lag_ms)) ||
	       (conf->copy_lag_bytes > 0 &&
		tier_tail_bytes(l->p, &l->view) >= tail->first_bytes + (uint64_t)conf->copy_lag_bytes);
}

/* When the marks run out, neighbours merge and keep the earlier time. */
static void track_waiting(const struct tier_look *l)
{
	struct tier_tail *tail = l->p->tail;
	int64_t known_ms = part_get_upload_wait(l->t->env->table, l->r->slot), from = upload_start(l);
	int64_t mono_ms = (int64_t)(l->now_us / 1000) + 1;
	/* An earlier release has left a time of day there. */
	bool waits = has_waiting_segment(l), inherits = tail->waits_n == 0 && known_ms != 0 && known_ms < mono_ms;
	uint32_t kept = 0;

	for (uint32_t i = 0; i < tail->waits_n && waits; i++)
		if (tail->waits[i].end > from)
			tail->waits[kept++] = tail->waits[i];
	if (waits && (kept == 0 || tail->waits[kept - 1].end < (int64_t)l->view.segment_base)) {
		for (size_t i = 0; kept == WAIT_MARKS && i < WAIT_MARKS / 2; i++)
			tail->waits[i] = (struct wait_mark){ tail->waits[2 * i + 1].end, tail->waits[2 * i].since_ms };
		kept = kept == WAIT_MARKS ? WAIT_MARKS / 2 : kept;
		tail->waits[kept++] = (struct wait_mark){ (int64_t)l->view.segment_base,
							  inherits ? known_ms : mono_ms };
	}
	tail->waits_n = kept;
	part_set_upload_wait(l->t->env->table, l->r->slot, kept > 0 ? tail->waits[0].since_ms : 0);
}

void tier_follow_tail(const struct tier_look *l)
{
	if (l->topic.conf.tiered || meta_tier_has_segments(&l->node))
		measure_tail(l);
	track_waiting(l);
}

int64_t tier_tail_wait_ms(const struct tier_look *l)
{
	const struct tier_tail *tail = l->p->tail;

	return tail->waits_n > 0 ? (int64_t)(l->now_us / 1000) - tail->waits[0].since_ms : 0;
}

const struct part_tail *tier_uploadable_tail(const struct tier_look *l)
{
	const struct part_tail *tail = &l->p->tail->measured;
	bool is_final = tail->first_end <= l->view.last_stable && tail->first_end <= l->view.synced;

	return has_waiting_segment(l) && (is_final || mutant(UPLOADS_UNCOMMITTED)) ? tail : NULL;
}
