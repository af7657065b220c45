/*
 * runs.c - reads the runs of many partitions at once. See source.h.
 *
 * A partition is divided into *ranges* of offsets, one for each object and several for a large one. Each lane reads one
 * range at a time, and they take the ranges in their order.
 */
#include "backup/lane.h"
#include "base/array.h"

#define RANGE_BYTES (32U << 20)

struct boundary {			/* between two ranges */
	int64_t offset;
	/* It is inside an object, whose runs are not known. The run with this offset is the earlier range's. */
	bool is_guessed;
};

struct range_lane {
	struct lane lane;		/* first member */
	const struct source_topic *opened;	/* with the cursor's partition; NULL: that is not open */
	uint64_t turn;			/* of its range among all */
	int64_t offset;			/* the next one to read */
	struct boundary end;
	bool skips_run;			/* the first one, which belongs to the range before */
	bool is_opening;		/* the call that is under way, or has ended */
};

struct reader {
	struct backup_source *source;
	const struct backup_reading *reading;
	struct range_lane lanes[LANES];
	struct source_topic *topic;	/* these three are the next range to give out */
	int32_t partition;
	size_t range;
	uint64_t turns;
	bool is_stopped, has_failed;
};

/* ---- ranges ---- */

static const struct boundary *boundaries_of(const struct source_partition *p, size_t *ret_n)
{
	*ret_n = p->boundaries.len / sizeof(struct boundary);
	return (const struct boundary *)(void *)p->boundaries.p;
}

static void add_boundary(struct source_partition *p, int64_t offset, bool is_guessed)
{
	size_t n;
	const struct boundary *v = boundaries_of(p, &n);
	int64_t last = n > 0 ? v[n - 1].offset : p->start;

	if (offset > last && offset < p->end)
		buf_put(&p->boundaries, &(struct boundary){ offset, is_guessed }, sizeof(struct boundary));
}

/* The object is read up to `below`, from where a piece has its records too. */
static void add_object(struct source_partition *p, const struct tier_entry *e, int64_t below)
{
	int64_t ranges = (int64_t)(e->bytes / RANGE_BYTES) + 1;
	int64_t step = (e->end - e->start) / ranges;

	if (e->start < below)
		add_boundary(p, e->start, false);
	for (int64_t i = 1; i < ranges && step > 0 && e->start + i * step < below; i++)
		add_boundary(p, e->start + i * step, true);
}

void runs_note_objects(struct source_partition *p, const struct backup_cursor *c)
{
	const struct tier_manifest *m = &c->manifest;
	int64_t first_piece = c->index.pieces_n > 0 ? c->index.pieces[0].start : INT64_MAX;

	buf_init(&p->index_body, BACKUP_OBJECT_BYTES_MAX);
	buf_put(&p->index_body, c->index_body.p, c->index_body.len);
	buf_init(&p->boundaries, BACKUP_OBJECT_BYTES_MAX);
	for (const struct tier_entry *e = m->older; e < array_end(m->older, m->older_n); e++)
		add_object(p, e, first_piece);
	for (const struct tier_entry *e = m->segments; e < array_end(m->segments, m->segments_n); e++)
		add_object(p, e, first_piece);
	for (int32_t i = 0; i < c->index.pieces_n; i++) {
		struct tier_entry piece = backup_piece_entry(&c->index.pieces[i]);

		add_object(p, &piece, INT64_MAX);
	}
}

static bool is_wanted(const struct reader *r)
{
	const struct backup_reading *reading = r->reading;

	if (reading->has_partition && r->partition != reading->partition)
		return false;
	const struct source_partition *p = &r->topic->partitions[r->partition];

	return p->start < p->end && r->range <= p->boundaries.len / sizeof(struct boundary);
}

/* False: all ranges have been given out. */
static bool find_next_range(struct reader *r)
{
	const struct source_topic *end = array_end(r->source->topics, r->source->topics_n);

	if (r->reading->topic)
		end = r->reading->topic + 1;
	for (; r->topic < end; r->topic++) {
		for (; r->topic->is_selected && r->partition < r->topic->stored.partitions; r->partition++) {
			if (is_wanted(r))
				return true;
			r->range = 0;
		}
		r->partition = 0;
	}
	return false;
}

/* ---- one lane ---- */

static const struct source_partition *partition_of(const struct range_lane *l)
{
	return &l->lane.topic->partitions[l->lane.cursor.partition];
}

static bool has_more(const struct range_lane *l)
{
	if (l->offset >= partition_of(l)->end)
		return false;
	return l->offset < l->end.offset || (l->offset == l->end.offset && l->end.is_guessed);
}

/* Begins the next call, or frees the lane. */
static void continue_range(struct range_lane *l)
{
	if (!has_more(l)) {
		l->lane.topic = NULL;
		return;
	}
	l->is_opening = !l->opened;
	if (l->is_opening)
		backup_cursor_open(lane_arm(&l->lane));
	else
		backup_cursor_read(lane_arm(&l->lane), l->offset);
}

static void bind_partition(const struct reader *r, struct range_lane *l)
{
	const struct source_partition *p = &r->topic->partitions[r->partition];
	struct backup_cursor *c = &l->lane.cursor;

	lane_bind(r->source, &l->lane, r->topic, r->partition);
	l->opened = NULL;
	c->min_timestamp = r->reading->min_timestamp;
	if (!r->topic->is_in_point)
		return;
	/* The survey has listed, and has chosen among the histories. */
	c->wanted_bytes = (uint32_t)p->index.bytes;
	c->wanted_body = bytes_of_buf(&p->index_body);
	c->is_tiered = false;
	c->until_ms = 0;
}

static void begin_range(struct reader *r, struct range_lane *l)
{
	const struct source_partition *p = &r->topic->partitions[r->partition];
	struct boundary start = { .offset = p->start };
	size_t n;
	const struct boundary *v = boundaries_of(p, &n);

	if (l->opened != r->topic || l->lane.cursor.partition != r->partition)
		bind_partition(r, l);
	if (r->range > 0)
		start = v[r->range - 1];
	l->end = r->range < n ? v[r->range] : (struct boundary){ .offset = p->end };
	l->offset = start.offset;
	l->skips_run = start.is_guessed;
	l->turn = r->turns++;
	l->lane.topic = r->topic;
	l->lane.attempts = 0;
	r->range++;
	continue_range(l);
}

/* A key is added once for each range that reads the object. */
static void note_key(const struct reader *r, const struct backup_cursor *c)
{
	struct buf *keys = r->source->keys;

	if (keys && (keys->len == 0 || strcmp((char *)keys->p + keys->len - TIER_KEY_MAX, c->key) != 0))
		buf_put(keys, c->key, TIER_KEY_MAX);
}

static void take_run(struct reader *r, struct range_lane *l)
{
	const struct backup_cursor *c = &l->lane.cursor;

	l->lane.attempts = 0;
	l->offset = c->next;
	if (!l->skips_run) {
		note_key(r, c);
		r->is_stopped = !r->reading->visit(r->reading->ctx, l->lane.topic, c);
	}
	l->skips_run = false;
}

static void take_bad_object(struct reader *r, struct range_lane *l)
{
	const struct backup_cursor *c = &l->lane.cursor;

	l->opened = NULL;		/* without a point, the next index may name another object */
	if (++l->lane.attempts < ATTEMPTS)
		return;
	l->lane.attempts = 0;
	if (!l->skips_run)
		backup_note_fault(r->source, l->lane.topic, c->partition, c->message);
	l->skips_run = false;
	l->offset = l->is_opening ? INT64_MAX : c->next;
}

static void take_result(struct reader *r, struct range_lane *l)
{
	const struct backup_cursor *c = &l->lane.cursor;

	if (backup_is_bad_object(l->lane.err)) {
		take_bad_object(r, l);
	} else if (l->lane.err != OK) {
		(void)lane_fail(r->source, &l->lane);
		r->has_failed = true;
		r->is_stopped = true;
	} else if (l->is_opening) {
		l->opened = l->lane.topic;
		/* Without a point, the start rises while the original's retention goes on. */
		if (l->offset < c->start)
			l->offset = c->start;
	} else {
		take_run(r, l);
	}
	if (!r->is_stopped)
		continue_range(l);
}

/* ---- all lanes ---- */

/* In order, a lane keeps its result until the earlier ranges are done. It need not wait to open its cursor. */
static bool has_turn(const struct reader *r, const struct range_lane *l)
{
	if (!r->reading->is_ordered || (l->is_opening && l->lane.err == OK))
		return true;
	for (const struct range_lane *other = r->lanes; other < r->lanes + LANES; other++)
		if (other->lane.topic && other->turn < l->turn)
			return false;
	return true;
}

/* False: there was nothing to do. */
static bool serve_lane(struct reader *r, struct range_lane *l)
{
	if (!l->lane.topic) {
		if (r->is_stopped || !find_next_range(r))
			return false;
		begin_range(r, l);
		return true;
	}
	if (l->lane.err == PENDING)
		return false;
	if (r->is_stopped)
		l->lane.topic = NULL;
	else if (has_turn(r, l))
		take_result(r, l);
	else
		return false;
	return true;
}

bool backup_read_runs(struct backup_source *s, const struct backup_reading *reading)
{
	struct reader *r = mem_alloc(sizeof *r);

	r->source = s;
	r->reading = reading;
	r->topic = reading->topic ? reading->topic : s->topics;
	for (;;) {
		bool has_served = false, is_busy = false;

		for (struct range_lane *l = r->lanes; l < r->lanes + LANES; l++) {
			has_served |= serve_lane(r, l);
			is_busy |= l->lane.topic != NULL;
		}
		if (has_served)
			continue;
		if (!is_busy)
			break;
		s->port->wait(s->port->ctx, WAIT_MS);
	}
	bool ok = !r->has_failed;

	for (struct range_lane *l = r->lanes; l < r->lanes + LANES; l++)
		backup_cursor_release(&l->lane.cursor);
	mem_free(r);
	return ok;
}
