/* test_storage.c - the storage process over ports in memory: what it does in a turn, while others wait for syncs. */
#include <criterion/criterion.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/conf.h"
#include "broker/counters.h"
#include "broker/role.h"
#include "log/log.h"
#include "tests/unit/memdisk.h"
#include "meta/state.h"
#include "tests/unit/testbatch.h"
#include "wire/batch.h"

#define PARTS 40
#define TIMERS 8

static struct {
	struct loop loop;
	struct clock clock;
	struct bell_port bell;
	struct memdisk *disk;
	struct disk_calls calls;
	struct testlock lock;
	struct role_env env;
	struct loop_timer *timers[TIMERS];
	uint64_t due[TIMERS];
	uint64_t now_us;
	int (*hook)(void *ctx);
	void *hook_ctx;
	struct image *im;
	struct { struct buf block; struct image *im; } images[2];	/* who has the first may still read it */
	int n_images;
	int lists;			/* folders that were looked into */
	struct disk_op *ops;		/* done in the next turn */
	struct work_port work;
	struct work *works;		/* the same */
	int syncs;			/* of bulk partitions */
	uint64_t disk_us_a_megabyte;	/* of such a sync, one at a time; 0: it takes no time */
	uint64_t unsynced_megabytes, slow_op_due_us;
	struct disk_op *slow_op;
	bool disk_stalled;		/* no operation finishes */
	uint64_t memory_bytes;		/* 0: 1 GiB */
	int reserves, truncates;
	int dir_err;			/* of syncs of folders */
	const char *retention_bytes;	/* of the topic; NULL: no limit */
	const char *segment_bytes;	/* beside it; NULL: 1, so that there seem to be thousands */
	const char *dirty;		/* min.cleanable.dirty.ratio of a compacted topic; NULL: it is not compacted */
	uint64_t size_us, sized_us;	/* to ask for a file's length takes; all together took */
} the;

static void timer_set(struct loop *l, struct loop_timer *t, uint64_t us)
{
	int at = 0;

	(void)l;
	while (the.timers[at] && the.timers[at] != t)
		at++;
	cr_assert_lt(at, TIMERS);
	the.timers[at] = t;
	the.due[at] = the.now_us + us;
}

static void turn_hook(struct loop *l, int (*hook)(void *ctx), void *ctx)
{
	(void)l;
	the.hook = hook;
	the.hook_ctx = ctx;
}

static void timer_stop(struct loop *l, struct loop_timer *t) { (void)l, (void)t; }
static void stop(struct loop *l, int status) { (void)l, (void)status; }
static uint64_t mono(struct clock *c) { (void)c; return the.now_us += 1000; }	/* all takes its time */
static int64_t wall(struct clock *c) { (void)c; return 1700000000000; }
static void ring(struct bell_port *b, unsigned proc) { (void)b, (void)proc; }
static int image_map(struct role_env *e, struct image **ret) { (void)e; *ret = the.im; return OK; }
static void image_unmap(struct role_env *e, struct image *im) { (void)e, (void)im; }
static void ready(struct role_env *e) { (void)e; }

static void say(struct role_env *e, int level, const char *msg, const char *detail, const char *hint)
{
	(void)e, (void)hint;
	cr_assert(level < 2 || the.dir_err || (level == 2 && (the.disk_stalled || the.disk_us_a_megabyte > 0)),
		  "%s: %s", msg, detail);
}

static int list(struct disk *d, const char *path, void (*on_name)(void *ctx, const char *name), void *ctx)
{
	the.lists++;
	return md_list(d, path, on_name, ctx);
}

static int slow_size(struct disk *d, int file, uint64_t *ret)
{
	the.now_us += the.size_us;
	the.sized_us += the.size_us;
	return md_size(d, file, ret);
}

static int count_reserve(struct disk *d, int file, uint64_t off, uint64_t bytes)
{
	the.reserves++;
	return md_reserve(d, file, off, bytes);
}

static int count_truncate(struct disk *d, int file, uint64_t bytes)
{
	the.truncates += bytes >= 1 << 20;	/* not those of checkpoints */
	return md_truncate(d, file, bytes);
}

static void submit(struct disk *d, struct disk_op *op)
{
	(void)d;
	the.syncs += op->what == DISK_SYNC && op->lane == DISK_LANE_BULK;
	if (the.disk_us_a_megabyte > 0 && op->lane == DISK_LANE_BULK) {
		the.slow_op = op;
		the.slow_op_due_us = the.now_us + the.unsynced_megabytes * the.disk_us_a_megabyte;
		the.unsynced_megabytes = 0;
		return;
	}
	op->next = the.ops;
	the.ops = op;
}

static void submit_work(struct work_port *p, struct work *w)
{
	(void)p;
	w->run(w);
	w->next = the.works;
	the.works = w;
}

static void change(struct meta *m, const char *path, struct buf *value)
{
	struct meta_change c = { .path = str_of(path), .value = { value->p, (int32_t)value->len } };

	cr_assert_eq(meta_apply(m, &c), OK);
	value->len = 0;
}

static const char *durability = "quorum";

static void make_image(const struct uuid *id)
{
	struct meta_part p = { .leader = 1, .replicas = { { 1 }, 1 }, .isr = { { 1 }, 1 } };
	struct meta *m = meta_open();
	struct buf *image = &the.images[the.n_images].block;
	char path[64], err[CONF_ERR_BYTES];
	struct buf b;

	cr_assert_eq(conf_set(the.env.conf, STR("durability"), str_of(durability), err), OK);
	buf_init(&b, 4096);
	meta_put_topic(&b, id, PARTS);
	change(m, "/topics/t", &b);
	for (int i = 0; i < PARTS; i++) {
		snprintf(path, sizeof path, "/topics/t/%d", i);
		meta_put_part(&b, &p);
		change(m, path, &b);
	}
	if (the.retention_bytes) {
		meta_put_conf(&b, (struct str[]){ STR("retention.bytes"), str_of(the.retention_bytes),
						  STR("segment.bytes"),
						  str_of(the.segment_bytes ? the.segment_bytes : "1") }, 2);
		change(m, "/config/topics/t", &b);
	}
	if (the.dirty) {
		meta_put_conf(&b, (struct str[]){ STR("cleanup.policy"), STR("compact"),
						  STR("segment.bytes"), STR("4000"),
						  STR("min.cleanable.dirty.ratio"), str_of(the.dirty) }, 3);
		change(m, "/config/topics/t", &b);
	}
	buf_init(image, 1 << 20);
	cr_assert_eq(meta_image(m, the.env.conf, 1, STR("CQAAAAAAAAAAAAAAAAAAAA"), 1, image), OK);
	cr_assert_eq(image_open(image->p, image->len, &the.im), OK);
	the.images[the.n_images++].im = the.im;
	buf_release(&b);
	meta_free(m);
}

static enum lock_result (*try_lock)(struct lock_port *l, struct lock_word *w, struct lock_held **ret);

/* Others have it four fifths of the time. */
static enum lock_result try_busy(struct lock_port *l, struct lock_word *w, struct lock_held **ret)
{
	return the.now_us / 1000 % 50 < 40 ? LOCK_BUSY : try_lock(l, w, ret);
}

static void up(void)
{
	static const struct loop_calls calls = { timer_set, timer_stop, turn_hook, stop };
	static const struct part_id id = { .boot_id = "b", .node_id = 1, .generation = 1 };
	static const struct part_limits lim = { .parts = PARTS, .producers = 64 };
	struct part_key key = { .topic_id = { { 1 } }, .topic = "t" };
	void *mem = mem_alloc(part_table_bytes(&lim)), *bells = mem_alloc(bell_bytes(PARTS));
	uint32_t slot;

	the.loop.calls = &calls;
	the.clock = (struct clock){ mono, wall };
	the.bell.ring = ring;
	the.disk = memdisk_new("/d");
	the.calls = *the.disk->port.calls;
	the.calls.list = list;
	the.calls.submit = submit;
	the.calls.size = slow_size;
	the.calls.reserve = count_reserve;
	the.calls.truncate = count_truncate;
	the.disk->port.calls = &the.calls;
	testlock_init(&the.lock);
	the.work.submit = submit_work;
	bell_format(bells, bell_bytes(PARTS), PARTS);
	the.env = (struct role_env){ .conf = conf_open(), .loop = &the.loop, .disk = &the.disk->port,
		.clock = &the.clock, .bells = bell_attach(bells, bell_bytes(PARTS), PROC_STORAGE, &the.bell),
		.workers = 1, .groups = 1, .node_id = 1, .log_dir = "/d", .run_dir = "/r", .proc = PROC_STORAGE,
		.memory_bytes = the.memory_bytes > 0 ? the.memory_bytes : 1 << 30,
		.image_map = image_map, .image_unmap = image_unmap, .log = say,
		.ready = ready, .work = &the.work };
	cr_assert_eq(part_table_format(mem, &lim, &id, &the.lock.port, NULL, NULL), OK);
	cr_assert_eq(part_table_attach(mem, &id, PROC_STORAGE, &the.disk->port, &the.lock.port, "/d", NULL, NULL,
				       &the.env.table), OK);
	for (key.partition = 0; key.partition < PARTS; key.partition++)
		cr_assert_eq(part_slot_open(the.env.table, &key, &slot), OK);
	make_image(&key.topic_id);
	atomic_store(bell_word(the.env.bells, BELL_IMAGE_GEN), 1);
	cr_assert_eq(storage_start(&the.env), OK);
}

/* What the disk has done, the next timer that is due, and the end of its turn. */
static void turn(void)
{
	int at = 0;

	for (struct disk_op *op; !the.disk_stalled && (op = the.ops);) {
		the.ops = op->next;
		if (op->what == DISK_UNLINK)
			cr_assert_eq(md_unlink(&the.disk->port, op->path), OK);
		op->done(op, op->what == DISK_SYNC_DIR ? the.dir_err : OK);
	}
	if (the.slow_op && the.now_us >= the.slow_op_due_us) {
		struct disk_op *op = the.slow_op;

		the.slow_op = NULL;
		op->done(op, OK);
	}
	for (struct work *w; (w = the.works);) {
		the.works = w->next;
		w->done(w);
	}
	for (int i = 0; i < TIMERS; i++)
		if (the.timers[i] && (!the.timers[at] || the.due[i] < the.due[at]))
			at = i;
	struct loop_timer *t = the.timers[at];

	cr_assert_not_null(t);
	if (the.now_us < the.due[at])
		the.now_us = the.due[at];
	the.timers[at] = NULL;
	t->fire(t);
	(void)the.hook(the.hook_ctx);
}

static int64_t log_start(uint32_t slot)
{
	struct uuid id = { { 1 } };
	struct part_view v;

	cr_assert_eq(part_view(the.env.table, slot, &id, &v), OK);
	return v.log_start;
}

/* One sync job takes eight segments: when nobody appends any more, the others must not wait for that. */
Test(storage, many_small_segments_are_synced)
{
	enum { SEGMENTS = 30, BODY = 600 };
	static const struct uuid id = { { 1 } };
	struct part_conf conf = { .segment_bytes = 1000, .durability = PART_REPLICATED };
	struct part_appended done;
	struct part_view v;
	uint8_t bytes[61 + BODY];

	durability = "replicated";
	up();
	for (int i = 0; i < SEGMENTS; i++) {
		const struct testbatch one = { .pid = -1, .epoch = -1, .seq = -1, .records = 1, .ts = 1700000000000,
					       .body = BODY };
		struct part_batch b = testbatch_make(&one, bytes);

		cr_assert_eq(part_append(the.env.table, 0, &id, -1, &conf, &b, 1, 1700000000000, &done), OK);
		cr_assert_eq(b.err, OK);
		bell_note(the.env.bells, 0);
	}
	for (uint64_t end = the.now_us + 20000000; the.now_us < end;)
		turn();
	cr_assert_eq(part_view(the.env.table, 0, &id, &v), OK);
	cr_expect_eq(v.end, SEGMENTS);
	cr_expect_eq(v.synced, SEGMENTS);
}

/* Where nobody waits for syncs, they come early only for what is in the logs, not for what retention has taken. */
Test(storage, what_retention_took_is_not_synced)
{
	enum { BODY = 1 << 20, LOOKS = 40, EACH = 2 };
	static const struct uuid id = { { 1 } };
	static uint8_t bytes[61 + BODY];
	struct part_conf conf = { .segment_bytes = sizeof bytes, .durability = PART_REPLICATED };
	struct part_appended done;

	durability = "replicated";
	the.retention_bytes = "2500000";
	the.segment_bytes = "1048637";
	up();
	for (int i = 0; i < LOOKS; i++) {
		for (int k = 0; k < EACH; k++) {
			const struct testbatch one = { .pid = -1, .epoch = -1, .seq = -1, .records = 1,
						       .ts = 1700000000000, .body = BODY };
			struct part_batch b = testbatch_make(&one, bytes);

			cr_assert_eq(part_append(the.env.table, 0, &id, -1, &conf, &b, 1, 1700000000000, &done), OK);
			cr_assert_eq(b.err, OK);
		}
		bell_note(the.env.bells, 0);
		for (uint64_t end = the.now_us + 90000; the.now_us < end;)
			turn();
	}
	cr_assert_gt(log_start(0), LOOKS);
	cr_expect_eq(the.syncs, 0);
	for (uint64_t end = the.now_us + 6000000; the.now_us < end;)
		turn();
	cr_expect_gt(the.syncs, 0);
}

static void run_for(uint64_t us)
{
	for (uint64_t end = the.now_us + us; the.now_us < end;)
		turn();
}

static void append_megabyte(void)
{
	enum { BODY = 1 << 20 };
	static const struct uuid id = { { 1 } };
	static uint8_t bytes[61 + BODY];
	struct part_conf conf = { .segment_bytes = 1 << 30, .durability = PART_REPLICATED };
	struct part_batch b = testbatch_make(&(struct testbatch){ .pid = -1, .epoch = -1, .seq = -1, .records = 1,
								  .ts = 1700000000000, .body = BODY }, bytes);
	struct part_appended done;

	cr_assert_eq(part_append(the.env.table, 0, &id, -1, &conf, &b, 1, 1700000000000, &done), OK);
	cr_assert_eq(b.err, OK);
	bell_note(the.env.bells, 0);
}

Test(storage, reserved_blocks_outlast_short_pauses_and_are_released_after_a_long_one)
{
	durability = "replicated";
	up();
	run_for(1000000);
	the.truncates = 0;
	for (int i = 0; i < 10; i++) {
		append_megabyte();
		run_for(1000000);
	}
	cr_expect_gt(the.reserves, 0);
	cr_expect_eq(the.truncates, 0);
	cr_assert(part_has_reserve(the.env.table, 0));
	run_for(15000000);
	cr_expect_eq(the.truncates, 1);
	cr_expect_not(part_has_reserve(the.env.table, 0));
}

/* Of one second. */
static int measure_paused_percent(void)
{
	uint64_t paused_us = 0, began_us = the.now_us;

	while (the.now_us < began_us + 1000000) {
		bool paused = atomic_load(bell_word(the.env.bells, BELL_BEHIND)) != 0;
		uint64_t before_us = the.now_us;

		turn();
		paused_us += paused ? the.now_us - before_us : 0;
	}
	return (int)(100 * paused_us / (the.now_us - began_us));
}

/* The limits are 32 MiB for bulk partitions and 64 MiB for all. */
Test(storage, writers_pause_longer_as_the_disk_falls_behind_and_resume_when_it_catches_up)
{
	static const int megabytes[] = { 14, 10, 16, 26 };
	int percent[4];

	up();
	the.disk_stalled = true;
	for (int step = 0; step < 4; step++) {
		for (int i = 0; i < megabytes[step]; i++)
			append_megabyte();
		run_for(300000);
		percent[step] = measure_paused_percent();
	}
	cr_expect_eq(percent[0], 0);
	cr_expect(0 < percent[1] && percent[1] < percent[2] && percent[2] < 100, "%d, %d", percent[1], percent[2]);
	cr_expect_eq(percent[3], 100);
	the.disk_stalled = false;
	run_for(500000);
	cr_expect_eq(measure_paused_percent(), 0);
}

/* The limit is 160 MiB then. */
Test(storage, a_burst_is_absorbed_while_nobody_waits_for_a_sync)
{
	static const int megabytes[] = { 170, 210 };
	int percent[2];

	durability = "replicated";
	the.memory_bytes = UINT64_C(64) << 30;
	up();
	the.disk_stalled = true;
	for (int step = 0; step < 2; step++) {
		for (int i = 0; i < megabytes[step]; i++)
			append_megabyte();
		run_for(300000);
		percent[step] = measure_paused_percent();
	}
	cr_expect_eq(percent[0], 0);
	cr_expect(0 < percent[1] && percent[1] < 100, "%d", percent[1]);
	the.disk_stalled = false;
	run_for(500000);
	cr_expect_eq(measure_paused_percent(), 0);
}

static int count_pending_syncs(enum disk_lane lane)
{
	int n = 0;

	for (const struct disk_op *op = the.ops; op; op = op->next)
		n += op->what == DISK_SYNC && op->lane == lane;
	return n;
}

Test(storage, at_most_eight_syncs_queue_in_the_background)
{
	static const struct uuid id = { { 1 } };
	const struct testbatch one = { .pid = -1, .epoch = -1, .seq = -1, .records = 1, .ts = 1700000000000 };
	struct part_conf conf = { .segment_bytes = 1000, .durability = PART_REPLICATED };
	struct part_appended done;
	uint8_t bytes[100];

	durability = "replicated";
	up();
	run_for(1000000);
	for (int round = 0; round < 2; round++) {
		for (uint32_t slot = 0; slot < 12; slot++) {
			struct part_batch b = testbatch_make(&one, bytes);

			cr_assert_eq(part_append(the.env.table, slot, &id, -1, &conf, &b, 1, one.ts, &done), OK);
			bell_note(the.env.bells, slot);
		}
		the.disk_stalled = true;
		run_for(10000000);
		cr_expect_eq(count_pending_syncs(DISK_LANE_BACKGROUND), 8);
		cr_expect_geq(count_pending_syncs(DISK_LANE_ORDINARY), 4);
		the.disk_stalled = false;
		run_for(1000000);
	}
}

/* The machine's memory alone would allow a backlog of 8 s. Time is simulated. */
Test(storage, a_slow_disk_is_kept_busy_and_never_stops_its_writer_for_long)
{
	uint64_t appended_us = 0, longest_us = 0;

	the.memory_bytes = UINT64_C(64) << 30;
	the.disk_us_a_megabyte = 8000;
	up();
	uint64_t began_us = the.now_us;

	for (int megabytes = 0; megabytes < 300; turn())
		for (int i = 0; i < 2 && atomic_load(bell_word(the.env.bells, BELL_BEHIND)) == 0; i++, megabytes++) {
			append_megabyte();
			the.unsynced_megabytes++;
			if (appended_us != 0 && the.now_us - appended_us > longest_us && megabytes > 100)
				longest_us = the.now_us - appended_us;
			appended_us = the.now_us;
			cr_assert_leq(the.unsynced_megabytes, 70);
		}
	cr_expect_lt(longest_us, 110000);
	cr_expect_lt(the.now_us - began_us, 300 * the.disk_us_a_megabyte * 3 / 2);
	cr_expect_gt(bell_counters(the.env.bells, PROC_STORAGE)[COUNT_LIMIT_DISK_BACKLOG], 0);
}

Test(storage, retention_leaves_others_their_turn)
{
	int most = 0, all = 0;

	up();
	for (uint64_t end = the.now_us + 310000000; the.now_us < end;) {	/* one run of it: each 5 min */
		the.lists = 0;
		turn();
		most = the.lists > most ? the.lists : most;
		all += the.lists;
	}
	cr_assert_geq(all, PARTS);
	cr_assert_leq(most, 8, "%d folders in one turn", most);
}

static void append(uint32_t slot, uint64_t segment_bytes, int64_t ts)
{
	struct part_conf conf = { .segment_bytes = segment_bytes, .index_interval_bytes = 4096 };
	struct uuid id = { { 1 } };
	struct part_appended out;
	uint8_t room[1000];
	struct part_batch b = testbatch_make(&(struct testbatch){ -1, 0, -1, 1, ts, 200, false, 0 }, room);

	cr_assert_eq(part_append(the.env.table, slot, &id, -1, &conf, &b, 1, 1000, &out), OK);
	bell_mark_mask(the.env.bells, out.wake_mask, slot);
}

/* To sync a folder it is opened. Its disk is well: the replica would be offline until the broker is started again. */
Test(storage, a_sync_without_descriptors_is_tried_again)
{
	static const struct uuid id = { { 1 } };
	struct part_view v;

	up();
	the.dir_err = E_LIMIT;
	append(0, 300, 1000);			/* another segment: its name has to be synced */
	append(0, 300, 1000);
	storage_wake(&the.env);
	for (uint64_t end = the.now_us + 1000000; the.now_us < end;)
		turn();
	cr_assert_eq(part_slot_state(the.env.table, 0), PART_ONLINE);
	the.dir_err = OK;
	for (uint64_t end = the.now_us + 1000000; the.now_us < end;)
		turn();
	cr_assert_eq(part_view(the.env.table, 0, &id, &v), OK);
	cr_assert_eq(v.high_watermark, 2, "producers wait for it");
}

/* Nothing is left in the active segment then, and producers would wait until all partitions are looked at. */
Test(storage, a_sync_after_a_roll_is_tried_again)
{
	static const struct uuid id = { { 1 } };
	struct part_conf roll = { .segment_bytes = 1 << 20, .segment_ms = 1 };
	struct part_view v;
	uint64_t wake;

	up();
	turn();
	append(0, 1 << 20, 1000);
	cr_assert_eq(part_roll_if_due(the.env.table, 0, &roll, 1700000000010, &wake), OK);
	the.dir_err = E_LIMIT;
	storage_wake(&the.env);
	turn();
	the.dir_err = OK;
	for (uint64_t end = the.now_us + 400000; the.now_us < end;)
		turn();
	cr_assert_eq(part_view(the.env.table, 0, &id, &v), OK);
	cr_expect(v.segment_base == 1 && v.synced == 1);
}

/* Their log would grow for as long as others append. */
Test(storage, retention_waits_for_busy_partitions)
{
	up();
	for (uint32_t i = 0; i < PARTS; i++)
		append(i, 1 << 20, 1000);
	try_lock = the.lock.port.try_lock;
	the.lock.port.try_lock = try_busy;
	for (uint64_t end = the.now_us + 310000000; the.now_us < end;)
		turn();
	for (uint32_t i = 0; i < PARTS; i++)
		cr_assert_eq(log_start(i), 1, "%u", i);
}

static int deleted_files(void)
{
	int n = 0;

	for (int i = 0; i < MD_NODES; i++)
		n += the.disk->node[i].used && strstr(the.disk->node[i].path, ".deleted") != NULL;
	return n;
}

/* Where segments are small more go in a run than wait for their unlink at once: the disk would be full one day. */
Test(storage, all_that_retention_took_leaves_the_disk)
{
	up();
	for (int i = 0; i < 150; i++)
		append(0, 300, 1000);
	for (uint64_t end = the.now_us + 310000000; the.now_us < end;)
		turn();
	cr_assert_eq(log_start(0), 150);
	cr_assert_eq(deleted_files(), 0, "%d", deleted_files());
}

/* A copy of old records: who reads them as they come has the time that log.retention.check.interval.ms gives. */
Test(storage, old_records_do_not_go_with_each_new_segment)
{
	the.retention_bytes = "1000000";
	up();
	for (int i = 0; i < 100; i++) {
		append(0, 600, 1000);
		storage_wake(&the.env);
		turn();
	}
	for (uint64_t end = the.now_us + 10000000; the.now_us < end;)
		turn();
	cr_assert_eq(log_start(0), 0, "%d", (int)log_start(0));
	for (uint64_t end = the.now_us + 310000000; the.now_us < end;)
		turn();
	cr_assert_eq(log_start(0), 100);
}

/* Each new one may have another one go, and all are looked at for that. */
Test(storage, retention_by_size_leaves_time_for_others)
{
	uint64_t from;

	the.retention_bytes = "10000";
	up();
	from = the.now_us;
	the.size_us = 1000;
	for (int i = 0; i < 2000; i++) {
		append(0, 300, wall(NULL));
		storage_wake(&the.env);
		turn();
	}
	cr_assert_gt(log_start(0), 1500);
	cr_assert_lt(the.sized_us * 5, the.now_us - from, "%d ms of %d", (int)(the.sized_us / 1000),
		     (int)((the.now_us - from) / 1000));
}

/* ---- compaction ---- */

/* Records 0 .. n - 1 of KEYS keys, or of none; each its own batch. */
#define KEYS 7
static void append_keys(int n, bool none)
{
	struct part_conf conf = { .segment_bytes = 4000, .index_interval_bytes = 4096, .durability = PART_QUORUM };
	struct batch_stamp stamp = BATCH_STAMP;
	struct uuid id = { { 1 } };
	struct part_appended out;
	struct batch_builder b;
	uint8_t value[100] = { 0 };
	const uint8_t *p;
	size_t len;

	batch_builder_init(&b, 1 << 20);
	for (int i = 0; i < n; i++) {
		uint8_t key = (uint8_t)(i % KEYS), head[BATCH_HEAD];

		cr_assert_eq(batch_builder_add(&b, 1700000000000 + i, none ? BYTES_NULL : (struct bytes){ &key, 1 },
					       (struct bytes){ value, sizeof value }, NULL, 0), OK);
		cr_assert_eq(batch_builder_finish(&b, &stamp, NULL, &p, &len), OK);
		memcpy(head, p, sizeof head);
		struct part_batch one = { .head = head, .rest = p + BATCH_HEAD, .records = 1,
			.rest_len = (uint32_t)(len - BATCH_HEAD), .max_timestamp = 1700000000000 + i,
			.producer_id = -1, .producer_epoch = -1, .base_sequence = -1 };
		cr_assert_eq(part_append(the.env.table, 0, &id, -1, &conf, &one, 1, 1700000000000, &out), OK);
		cr_assert_eq(one.err, OK);
		bell_mark_mask(the.env.bells, out.wake_mask, 0);
	}
	batch_builder_release(&b);
}

/* Batches of the log; the offset of the first goes to *ret_first. */
static int count_batches(int64_t *ret_first)
{
	struct uuid id = { { 1 } };
	struct part_range r;
	struct part_view v;
	int n = 0;

	cr_assert_eq(part_view(the.env.table, 0, &id, &v), OK);
	*ret_first = -1;
	for (int64_t at = 0; at < v.end; n++, at = r.next_offset) {
		cr_assert_eq(part_read(the.env.table, 0, &v, at, v.end, 1, true, &r), OK);
		part_range_release(the.env.table, &r);
		*ret_first = *ret_first < 0 ? r.first_offset : *ret_first;
	}
	return n;
}

static void compact_now(void)
{
	storage_wake(&the.env);
	for (uint64_t end = the.now_us + 60000000; the.now_us < end;)
		turn();
}

Test(storage, a_compacted_log_keeps_the_last_record_of_each_key)
{
	enum { RECORDS = 400 };
	struct uuid id = { { 1 } };
	struct part_view v;
	int64_t first;

	the.dirty = "0.3";
	up();
	append_keys(RECORDS, false);
	cr_assert_eq(part_view(the.env.table, 0, &id, &v), OK);
	int64_t active = (int64_t)v.segment_base;

	cr_assert_eq(count_batches(&first), RECORDS);
	compact_now();
	cr_expect_eq(count_batches(&first), KEYS + RECORDS - active, "the active segment is not touched");
	cr_expect_eq(first, active - KEYS);
	storage_drain(&the.env);
	turn();
	cr_assert_eq(part_slot_state(the.env.table, 0), PART_ONLINE);
}

/* Its segment may have become part of another one since. */
Test(storage, what_a_killed_compaction_wrote_goes)
{
	static const char path[] = "/d/t-0/00000000000000000007.log.cleaned";
	int file;

	the.dirty = "0.3";
	up();
	cr_assert_eq(the.calls.open(&the.disk->port, path, DISK_CREATE, &file), OK);
	the.calls.close(&the.disk->port, file);
	append_keys(400, false);
	compact_now();
	cr_expect_null(md_find(the.disk, path));
}

/* Nobody appends any more, all is closed, and nothing of it stays: its readers wait for the last offset. */
Test(storage, who_reads_a_compacted_log_comes_to_its_end)
{
	struct part_conf conf = { .segment_bytes = 4000, .segment_ms = 1 };
	struct uuid id = { { 1 } };
	struct part_range r;
	struct part_view v;
	uint64_t wake;

	the.dirty = "0.3";
	up();
	for (int round = 0; round < 2; round++) {
		append_keys(100, true);
		cr_assert_eq(part_roll_if_due(the.env.table, 0, &conf, 1700000001000, &wake), OK);
		compact_now();
		cr_assert_eq(part_view(the.env.table, 0, &id, &v), OK);
		cr_assert_eq((int64_t)v.segment_base, v.end);
		cr_assert_eq(part_read(the.env.table, 0, &v, 0, v.end, 1 << 20, true, &r), OK);
		cr_expect_eq(r.next_offset, v.end);
		cr_expect_eq(r.len, BATCH_HEAD, "an empty batch");
		part_range_release(the.env.table, &r);
	}
}

/* With fewer holes than there are, a recovery would cut the log at the first of them. */
Test(storage, each_damaged_bit_of_a_compaction_checkpoint_is_noticed)
{
	struct memdisk *m = memdisk_new("/d");
	struct log_compacted c = { 740, 120 }, got;

	cr_assert_eq(log_compacted_write(&m->port, "/d", &c), OK);
	cr_assert_eq(log_compacted_read(&m->port, "/d", &got), OK);
	cr_assert(got.holes == c.holes && got.clean == c.clean);
	struct md_node *file = md_find(m, "/d/" LOG_COMPACTED);

	for (size_t i = 0; i < file->len * 8; i++) {
		file->p[i / 8] ^= (uint8_t)(1 << i % 8);
		cr_expect_eq(log_compacted_read(&m->port, "/d", &got), E_BAD, "bit %d: %d %d", (int)i, (int)got.holes,
			     (int)got.clean);
		file->p[i / 8] ^= (uint8_t)(1 << i % 8);
	}
	memdisk_free(m);
}

/* A log of 400 records that was not due, and will be at the next look. */
static void lower_the_ratio(void)
{
	struct uuid id = { { 1 } };
	int64_t first;

	the.dirty = "1";
	up();
	append_keys(400, false);
	compact_now();
	cr_expect_eq(count_batches(&first), 400);
	the.dirty = "0.3";
	make_image(&id);
	atomic_store(bell_word(the.env.bells, BELL_IMAGE_GEN), 2);
}

Test(storage, another_dirty_ratio_counts_at_once)
{
	int64_t first;

	lower_the_ratio();
	compact_now();
	cr_expect_lt(count_batches(&first), 100);
}

/* Its own log may be what fills the disk. */
Test(storage, a_log_is_compacted_when_the_disk_has_room_again)
{
	int64_t first;

	lower_the_ratio();
	the.disk->full = true;
	the.dir_err = E_NOSPC;
	compact_now();
	cr_expect_eq(count_batches(&first), 400);
	the.disk->full = false;
	the.dir_err = OK;
	for (int minute = 0; minute < 6; minute++)
		compact_now();
	cr_expect_lt(count_batches(&first), 100);
}
