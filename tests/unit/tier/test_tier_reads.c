/*
 * test_tier_reads.c - the read path of tiered storage, from tier_read() to the store, over the simulator's ports.
 * One process serves consumers, and the other is the tier process.
 */
#include <stdio.h>

#include "base/conf.h"
#include "broker/counters.h"
#include "broker/tier/reads.h"
#include "broker/tier_client/tier_read.h"
#include "model_log.h"
#include "sim/sim_lock.h"
#include "sim/sim_net.h"
#include "sim/sim_store.h"

#define PARTITIONS_MAX 40
#define SECOND_US UINT64_C(1000000)
#define CACHE "/d/" TIER_CACHE_DIRECTORY

enum { WORKER, TIER, PROCESSES };

struct shape {
	uint32_t partitions, batches, body_max, segment_batches, run_bytes;
	const char *cache_size;
};

static struct world {
	struct sim sim;
	struct sim_network net;
	struct sim_fs *fs;
	struct sim_disk disks[PROCESSES];
	struct sim_lock lock;
	struct sim_store bucket;
	struct sim_store_port port;
	struct role_env env[PROCESSES];
	void *table, *bells;
	struct tier_loader *loader;
	struct tier_reads *reads;
	struct tier_client *client;
	uint32_t partitions;
	struct model_log logs[PARTITIONS_MAX];
	struct meta_tier tiers[PARTITIONS_MAX];
	struct part_view views[PARTITIONS_MAX];
	uint64_t responses, errors, cache_peak;
	char logged[1024];		/* the last line */
	uint64_t live;
} w;

static const struct uuid cluster = { { 9 } };

static void run_event(void *ctx, struct sim_host *h, void (*fn)(void *arg), void *arg)
{
	struct disk *disk = w.env[TIER].disk;
	uint64_t bytes;

	(void)ctx;
	fn(arg);
	sim_host_turn(h);
	(void)disk->calls->sync_dir(disk, "/");	/* these free the blocks of removed files */
	(void)disk->calls->sync_dir(disk, "/d");
	(void)disk->calls->sync_dir(disk, "/r");
	(void)disk->calls->sync_dir(disk, CACHE);
	bytes = atomic_load(bell_word(w.env[TIER].bells, BELL_TIER_CACHE_BYTES));
	w.cache_peak = bytes > w.cache_peak ? bytes : w.cache_peak;
}

static void accept_peer(void *ctx, struct sim_host *h, int fd, uint32_t from)
{
	(void)ctx, (void)h, (void)from;
	tier_reads_peer(w.reads, fd);
}

static struct sim_host *resolve(void *ctx, struct sim_host *from, const char *address)
{
	(void)ctx, (void)from;
	cr_assert_str_eq(address, "unix:/r/tier.sock");
	return &w.net.host[TIER];
}

static void log_line(struct role_env *env, int level, const char *message, const char *detail, const char *hint)
{
	(void)env, (void)level, (void)hint;
	(void)snprintf(w.logged, sizeof w.logged, "%s: %s", message, detail ? detail : "");
}

static const struct meta_tier *find_tier(void *ctx, const struct uuid *topic_id, int32_t partition)
{
	(void)ctx;
	return uuid_eq(topic_id, &w.logs[0].topic_id) ? &w.tiers[partition] : NULL;
}

static void on_response(void *ctx, uint32_t slot)
{
	(void)ctx, (void)slot;
	w.responses++;
}

static void store_object(const struct model_log *m, enum tier_kind kind, struct tier_name name, struct buf *bytes)
{
	char key[TIER_KEY_MAX];

	tier_key_format(&cluster, &(struct tier_key){ m->topic_id, m->partition, kind, name }, key);
	sim_store_write(&w.bucket, key, bytes->p, bytes->len);
	buf_reset(bytes);
}

static void upload(const struct model_log *m, const struct shape *shape)
{
	struct tier_manifest manifest;
	struct buf out;

	buf_init(&out, SIZE_MAX);
	tier_manifest_init(&manifest, &m->topic_id, m->partition);
	for (uint32_t from = 0, to; from < m->n; from = to) {
		to = from + shape->segment_batches < m->n ? from + shape->segment_batches : m->n;
		struct tier_entry e = model_object(m, &w.sim.rng, from, to,
						   (struct tier_build){ .run_bytes = shape->run_bytes }, &out);

		store_object(m, TIER_SEGMENT, e.name, &out);
		cr_assert_eq(tier_manifest_append(&manifest, &e, 5), OK);
		cr_assert_eq(tier_manifest_encode(&manifest, e.name, &out), OK);
		store_object(m, TIER_MANIFEST, e.name, &out);
	}
	w.tiers[m->partition] = (struct meta_tier){ .end = manifest.end, .manifest_sequence = manifest.name.version,
		.manifest_random = manifest.name.random, .manifest_bytes = manifest.stored_bytes };
	w.views[m->partition] = (struct part_view){ .local_log_start = manifest.end, .end = manifest.end };
	tier_manifest_release(&manifest);
	buf_release(&out);
}

static void start_reads(void)
{
	w.loader = tier_loader_new(&w.env[TIER], &cluster);
	w.reads = tier_reads_new(&(struct tier_reads_env){
		.env = &w.env[TIER], .loader = w.loader, .cluster_id = &cluster, .find_tier = find_tier });
}

static void start_processes(const char *cache_size)
{
	static const struct part_limits limits = { .parts = 4, .producers = 64 };
	static const struct part_id id = { .boot_id = "b" };
	struct conf *conf = conf_open();
	char message[CONF_ERR_BYTES];

	cr_assert_eq(conf_set(conf, STR("rsm.config.fetch.chunk.cache.size"), str_of(cache_size), message), OK);
	w.bells = mem_alloc(bell_bytes(limits.parts));
	bell_format(w.bells, bell_bytes(limits.parts), limits.parts);
	for (unsigned i = 0; i < PROCESSES; i++) {
		struct sim_host *h = &w.net.host[i];

		h->machine = 0;
		sim_host_up(h);
		sim_disk_init(&w.disks[i], w.fs);
		w.env[i] = (struct role_env){ .conf = conf, .loop = &h->loop, .net = &h->net, .disk = &w.disks[i].disk,
			.clock = &h->clock, .bells = bell_attach(w.bells, bell_bytes(limits.parts), i, NULL), .proc = i,
			.log_dir = "/d", .run_dir = "/r", .log = log_line };
	}
	struct disk *disk = w.env[WORKER].disk;

	cr_assert_eq(disk->calls->mkdir(disk, "/d"), OK);
	cr_assert_eq(disk->calls->mkdir(disk, "/r"), OK);
	sim_lock_init(&w.lock, 1);
	w.table = mem_alloc(part_table_bytes(&limits));
	cr_assert_eq(part_table_format(w.table, &limits, &id, &w.lock.port, NULL, NULL), OK);
	cr_assert_eq(part_table_attach(w.table, &id, 0, disk, &w.lock.port, "/d", NULL, NULL,
				       &w.env[WORKER].table), OK);
	w.env[TIER].store = sim_store_port_init(&w.port, &w.bucket, w.env[TIER].loop, w.env[TIER].disk);
	start_reads();
	w.client = tier_client_new(&w.env[WORKER], on_response, NULL);
}

static void up(uint64_t seed, struct shape shape)
{
	w = (struct world){ .partitions = shape.partitions, .live = mem_live() };
	sim_init(&w.sim, seed);
	sim_network_init(&w.net, &w.sim, &(struct sim_fs_mem){ mem_alloc, mem_resize });
	w.net.run = run_event;
	w.net.accept = accept_peer;
	w.net.resolve = resolve;
	w.fs = sim_fs_new(&w.sim);
	sim_store_init(&w.bucket, &w.sim, NULL);
	for (uint32_t i = 0; i < shape.partitions; i++) {
		model_make(&w.logs[i], &w.sim.rng, (int32_t)i, shape.batches, shape.body_max);
		upload(&w.logs[i], &shape);
	}
	start_processes(shape.cache_size);
}

static void nothing(struct sim_event *e)
{
	(void)e;
}

/* Until the time has passed, or with `wakes` until the worker gets a response. */
static void run_for(uint64_t us, bool wakes)
{
	struct sim_event end = { .run = nothing };
	uint64_t responses = w.responses;

	sim_host_turn(&w.net.host[WORKER]);
	sim_at(&w.sim, &end, us);
	while (end.queued && !(wakes && w.responses != responses))
		sim_step(&w.sim);
	if (end.queued)
		sim_cancel(&w.sim, &end);
}

static void count_name(void *ctx, const char *name)
{
	(void)name;
	++*(uint32_t *)ctx;
}

static uint32_t cache_files(void)
{
	uint32_t n = 0;

	(void)w.disks[TIER].disk.calls->list(&w.disks[TIER].disk, CACHE, count_name, &n);
	return n;
}

/* Ends the connection, once no request is in flight. */
static void stop_reads(void)
{
	w.bucket.faults = (struct sim_store_faults){ .delay_us_max = 1 };
	*sim_fs_faults(w.fs) = (struct sim_fs_faults){ .cold = 0 };
	run_for(60 * SECOND_US, false);
	if (w.net.host[TIER].conns)
		w.net.host[TIER].net.calls->abort(w.net.host[TIER].conns);
	sim_host_turn(&w.net.host[TIER]);
	run_for(SECOND_US, false);
	tier_reads_free(w.reads);
	tier_loader_free(w.loader);
}

static void down(void)
{
	stop_reads();
	tier_client_free(w.client);
	part_table_free(w.env[WORKER].table);
	for (unsigned i = 0; i < PROCESSES; i++) {
		for (uint32_t file = 0; file < w.disks[i].n_handles; file++)
			cr_assert_not(sim_disk_open(&w.disks[i], file));
		sim_host_down(&w.net.host[i], false);
		sim_disk_reset(&w.disks[i]);
		mem_free(w.env[i].bells);
	}
	for (uint32_t i = 0; i < w.partitions; i++)
		model_release(&w.logs[i]);
	conf_free(w.env[0].conf);
	mem_free(w.table);
	mem_free(w.bells);
	sim_store_release(&w.bucket);
	sim_fs_free(w.fs);
	sim_release(&w.sim);
	cr_assert_eq(mem_live(), w.live, "%ld", (long)(mem_live() - w.live));
}

/* ---- consumers ---- */

static struct tier_query query(uint32_t partition, int64_t offset)
{
	return (struct tier_query){ w.client, partition, w.logs[0].topic_id, (int32_t)partition,
				    &w.views[partition], offset };
}

static uint32_t batch_of(const struct model_log *m, int64_t offset)
{
	uint32_t i = 0;

	while (m->v[i].head.last_offset < offset)
		i++;
	return i;
}

/* As a consumer with read_committed decides it. */
static void check_aborted(const struct tier_query *q, const struct model_log *m, uint32_t from, uint32_t to)
{
	static struct part_aborted v[4096];
	uint32_t n;

	cr_assert_eq(tier_read_aborted(q, model_end(m, to), v, 4096, &n), OK);
	for (const struct model_batch *b = m->v + from; b < m->v + to; b++) {
		struct part_aborted *txn = v;

		while (txn < v + n &&
		       (txn->producer_id != b->head.producer_id || txn->first_offset > b->head.last_offset))
			txn++;
		if (!(b->head.attributes & LOG_ATTR_CONTROL))
			cr_assert_eq(txn < v + n, b->aborted, "offset %ld", (long)b->head.base_offset);
		else if (txn < v + n)
			txn->producer_id = INT64_MIN;
	}
}

/* One attempt. Returns the next offset. */
static int64_t read_once(uint32_t partition, int64_t offset, int64_t limit, uint32_t max_bytes)
{
	const struct model_log *m = &w.logs[partition];
	struct tier_query q = query(partition, offset);
	struct disk *disk = w.env[WORKER].disk;
	struct part_range range;
	int err = tier_read(&q, limit, max_bytes, true, &range);
	size_t got;

	cr_assert(err == OK || err == E_AGAIN || err == E_IO);
	w.errors += err == E_IO;
	if (err == OK && range.len > 0) {
		uint32_t from = batch_of(m, offset);
		uint32_t to = batch_of(m, range.next_offset - 1) + 1;
		uint8_t *p = mem_alloc(range.len);

		cr_assert(range.next_offset == model_end(m, to) && range.next_offset <= limit);
		cr_assert_eq(range.len, model_position(m, to) - model_position(m, from));
		cr_assert(range.len <= max_bytes || to == from + 1);
		w.disks[WORKER].reliable = true;
		cr_assert_eq(disk->calls->pread(disk, range.file, p, range.len, range.off, &got), OK);
		w.disks[WORKER].reliable = false;
		cr_assert(got == range.len && memcmp(p, m->bytes.p + m->v[from].position, got) == 0);
		check_aborted(&q, m, from, to);
		mem_free(p);
		offset = range.next_offset;
	}
	part_range_release(w.env[WORKER].table, &range);
	return offset;
}

/* One consumer reads all partitions to their ends; a fetch waits 500 ms at most. Returns how long it took. */
static uint64_t read_all(uint32_t max_bytes, uint64_t deadline_us)
{
	int64_t offsets[PARTITIONS_MAX] = { 0 };
	uint64_t start_us = w.sim.now_us;

	for (uint32_t left = w.partitions; left > 0;) {
		bool progress = false;

		left = 0;
		for (uint32_t i = 0; i < w.partitions; i++) {
			int64_t before = offsets[i];

			if (offsets[i] < w.views[i].end)
				offsets[i] = read_once(i, offsets[i], w.views[i].end, max_bytes);
			progress |= offsets[i] > before;
			left += offsets[i] < w.views[i].end;
		}
		run_for(progress ? 100 : SECOND_US / 2, !progress);
		cr_assert_lt(w.sim.now_us - start_us, deadline_us, "%s", w.logged);
	}
	return w.sim.now_us - start_us;
}

static void read_at_random(uint32_t partition)
{
	const struct model_log *m = &w.logs[partition];
	uint32_t first = rng_below(&w.sim.rng, m->n);
	int64_t offset = m->v[first].head.last_offset - rng_below(&w.sim.rng, m->v[first].head.records);
	int64_t limit = model_end(m, first + 1 + rng_below(&w.sim.rng, m->n - first));

	for (int tries = 0; read_once(partition, offset, limit, rng_below(&w.sim.rng, 40000)) == offset; tries++) {
		cr_assert_lt(tries, 1000, "%s", w.logged);
		run_for(SECOND_US / 2, true);
	}
}

static void search_at_random(uint32_t partition)
{
	const struct model_log *m = &w.logs[partition];
	int64_t ts = 990 + rng_below(&w.sim.rng, m->n + 100);
	uint32_t expected = rng_below(&w.sim.rng, 2) ? 0 : rng_below(&w.sim.rng, m->n);
	struct tier_query q = query(partition, model_end(m, expected));
	struct part_range range = { .first_offset = -1 };
	int64_t passed = -1;
	int64_t youngest = -1;

	for (; expected < m->n && m->v[expected].head.max_timestamp < ts; expected++)
		youngest = m->v[expected].head.max_timestamp > youngest ? m->v[expected].head.max_timestamp : youngest;
	for (int tries = 0; q.offset < q.view->local_log_start; tries++) {
		int err = tier_find_time(&q, ts, &range);

		cr_assert_lt(tries, 1000, "%s", w.logged);
		part_range_release(w.env[WORKER].table, &range);
		passed = err == OK && range.passed > passed ? range.passed : passed;
		if (err == OK && range.len > 0)
			break;
		if (err == OK && range.next_offset > q.offset)
			q.offset = range.next_offset;
		else
			run_for(SECOND_US / 2, true);
	}
	cr_assert_eq(range.first_offset, expected < m->n ? m->v[expected].head.base_offset : -1);
	cr_assert(passed >= youngest && passed < ts);
}

static void set_latency(uint32_t us)
{
	w.bucket.faults.delay_us_min = w.bucket.faults.delay_us_max = us / 2;
}

/* The key of a segment in the middle of the first partition. */
static struct sim_object *middle_segment(void)
{
	uint32_t i = w.bucket.n / 2;

	while (!strstr(w.bucket.objects[i]->key, ".segment"))
		i++;
	return w.bucket.objects[i];
}

/* ---- tests ---- */

Test(tier_reads, every_read_and_search_is_right_whatever_the_store_and_the_disk_do)
{
	uint64_t errors = 0;

	for (uint64_t seed = 0; seed < 40; seed++) {
		up(seed, (struct shape){ 3, 600, seed % 2 ? 200 : 3000, 7 + seed * 2, 1 + seed * 2000,
					 seed % 3 ? "200000" : "0" });
		w.bucket.faults = (struct sim_store_faults){ .delay_us_min = 100, .delay_us_max = 50000,
			.slow_ppm = 20000, .slow_us_max = 3000000, .error_ppm = 50000, .silent_ppm = 10000,
			.timeout_us = 5000000, .wrong_bytes_ppm = 100000 };
		*sim_fs_faults(w.fs) = (struct sim_fs_faults){ .nospc = 5000, .eio_write = 5000, .short_write = 5000,
							       .eio_read = 2000, .cold = 20000 };
		for (int i = 0; i < 30; i++) {
			read_at_random(i % 3);
			search_at_random(i % 3);
		}
		read_all(1 + rng_below(&w.sim.rng, 50000), 20000 * SECOND_US);
		errors += w.errors;
		down();
	}
	cr_assert_gt(errors, 0);
}

Test(tier_reads, a_consumer_advances_although_each_get_takes_longer_than_its_fetches_wait)
{
	up(1, (struct shape){ 1, 2000, 500, 400, 10000, "10000000" });
	set_latency(2 * SECOND_US);
	read_all(5000, 60 * SECOND_US);
	cr_assert_eq(w.errors, 0);
	cr_assert_eq(bell_counters(w.env[TIER].bells, TIER)[COUNT_TIER_FETCH_BYTES], w.logs[0].bytes.len);
	down();
}

Test(tier_reads, read_ahead_hides_the_latency_of_the_store)
{
	up(2, (struct shape){ 1, 16000, 500, 1000, 10000, "10000000" });
	set_latency(SECOND_US / 10);
	uint64_t round_trips = read_all(5000, 60 * SECOND_US) / (SECOND_US / 10);

	cr_assert_lt(round_trips * 12, w.logs[0].bytes.len / 10000, "%lu round trips", (unsigned long)round_trips);
	down();
}

Test(tier_reads, a_reader_that_has_slowed_down_shares_the_room_for_read_ahead)
{
	int64_t offsets[2] = { 0 };

	up(12, (struct shape){ 2, 16000, 500, 1000, 10000, "1000000" });
	set_latency(SECOND_US / 10);
	for (; offsets[0] < w.views[0].end / 4; run_for(100, false))
		offsets[0] = read_once(0, offsets[0], w.views[0].end, 20000);
	for (int i = 0; i < 30; i++, run_for(SECOND_US / 2, false))
		for (uint32_t p = 0; p < 2; p++)
			offsets[p] = read_once(p, offsets[p], w.views[p].end, 20000);
	uint64_t start_us = w.sim.now_us;

	for (int i = 0; offsets[1] < w.views[1].end; i++, run_for(1000, false)) {
		if (i % 500 == 0)
			offsets[0] = read_once(0, offsets[0], w.views[0].end, 20000);
		offsets[1] = read_once(1, offsets[1], w.views[1].end, 20000);
	}
	uint64_t round_trips = (w.sim.now_us - start_us) / (SECOND_US / 10);

	cr_assert_lt(round_trips * 12, w.logs[1].bytes.len / 10000, "%lu round trips", (unsigned long)round_trips);
	down();
}

Test(tier_reads, more_partitions_than_the_cache_has_room_for_take_turns)
{
	uint64_t bytes = 0;

	up(3, (struct shape){ PARTITIONS_MAX, 300, 500, 100, 10000, "100000" });
	set_latency(SECOND_US / 50);
	read_all(1000, 30 * SECOND_US);
	for (uint32_t i = 0; i < w.partitions; i++)
		bytes += w.logs[i].bytes.len;
	cr_assert_leq(w.cache_peak, 100000);
	cr_assert_leq(bell_counters(w.env[TIER].bells, TIER)[COUNT_TIER_FETCH_BYTES], bytes + bytes / 20);
	cr_assert_eq(w.errors, 0);
	run_for(20 * SECOND_US, false);
	cr_assert_eq(cache_files(), 0);
	down();
}

Test(tier_reads, readers_that_have_left_do_not_hold_up_the_others)
{
	up(11, (struct shape){ 2, 4000, 500, 400, 2000, "20000" });
	set_latency(SECOND_US / 10);
	for (uint32_t i = 0; i < w.logs[0].n; i += 8)
		read_once(0, w.logs[0].v[i].head.base_offset, w.views[0].end, 1000);
	uint64_t start_us = w.sim.now_us;

	read_at_random(1);
	cr_assert_lt(w.sim.now_us - start_us, 15 * SECOND_US);
	cr_assert_leq(w.cache_peak, 20000);
	down();
}

Test(tier_reads, a_reader_that_stays_in_its_run_does_not_keep_the_cache_to_itself)
{
	up(13, (struct shape){ 2, 400, 500, 400, 10000, "10000" });
	while (read_once(0, 0, w.views[0].end, 1) == 0)
		run_for(SECOND_US, true);
	for (int tries = 0; read_once(1, 0, w.views[1].end, 1) == 0; tries++) {
		cr_assert_lt(tries, 30);
		read_once(0, 0, w.views[0].end, 1);
		run_for(SECOND_US / 2, false);
	}
	read_all(1000, 60 * SECOND_US);
	cr_assert_eq(w.errors, 0);
	down();
}

Test(tier_reads, one_read_touches_no_later_object_but_for_read_ahead)
{
	up(4, (struct shape){ 1, 2000, 50, 2, 10000, "10000000" });
	while (read_once(0, 0, w.views[0].end, 100000) == 0)
		run_for(SECOND_US, true);
	run_for(SECOND_US, false);
	cr_assert_leq(w.bucket.counts.gets, 70);	/* of 1,000 objects */
	down();
}

Test(tier_reads, a_damaged_or_missing_object_is_an_error_until_it_is_restored)
{
	up(5, (struct shape){ 1, 500, 500, 50, 5000, "10000000" });
	struct sim_object saved = *middle_segment();
	int64_t start = (int64_t)be64_get(saved.p);

	saved.p = memcpy(mem_alloc(saved.bytes), saved.p, saved.bytes);
	middle_segment()->p[7] ^= 1;	/* an offset, which no batch's CRC covers */
	for (int round = 0; round < 2; round++) {
		w.errors = 0;
		for (int i = 0; i < 30; i++, run_for(SECOND_US / 2, false))
			cr_assert_eq(read_once(0, start, w.views[0].end, 1000), start);
		cr_assert_gt(w.errors, 20);
		cr_assert(strstr(w.logged, round == 0 ? "is damaged" : "is missing") && strstr(w.logged, saved.key));
		sim_store_remove(&w.bucket, saved.key);
	}
	sim_store_write(&w.bucket, saved.key, saved.p, saved.bytes);
	mem_free(saved.p);
	read_all(1000, 10 * SECOND_US);
	down();
}

Test(tier_reads, a_new_tier_process_starts_with_an_empty_cache)
{
	up(6, (struct shape){ 1, 500, 500, 50, 5000, "10000000" });
	read_at_random(0);
	stop_reads();
	cr_assert_gt(cache_files(), 0);
	start_reads();
	cr_assert_eq(cache_files(), 0);
	read_all(1000, 10 * SECOND_US);
	down();
}

/* Whether the loader has had the manifest. It has it afterwards. */
static bool had_manifest(struct tier_name name)
{
	struct tier_load load = { .done = NULL };
	int err = tier_load_manifest(w.loader, &load, &w.logs[0].topic_id, 0, name, 0);

	tier_load_release(&load);
	run_for(SECOND_US, false);
	return err == OK;
}

static void expire_loaded_objects(int times)
{
	for (int i = 0; i < times; i++)
		tier_loader_expire(w.loader, find_tier, NULL);
}

Test(tier_reads, a_manifest_leaves_memory_once_it_is_superseded_and_unused)
{
	struct tier_load held = { .done = NULL };

	up(11, (struct shape){ 1, 500, 50, 50, 5000, "10000000" });
	struct tier_name name = tier_manifest_name(&w.tiers[0]);

	read_all(1000, 10 * SECOND_US);
	uint64_t live = mem_live();

	expire_loaded_objects(2);
	cr_assert_lt(mem_live(), live, "the footers of earlier segments go");
	cr_assert(had_manifest(name), "the current manifest stays");
	w.tiers[0].manifest_sequence++;
	expire_loaded_objects(1);
	cr_assert_eq(tier_load_manifest(w.loader, &held, &w.logs[0].topic_id, 0, name, 0), OK, "it was used lately");
	expire_loaded_objects(2);
	cr_assert(had_manifest(name), "it is in use");
	tier_load_release(&held);
	expire_loaded_objects(2);
	cr_assert_not(had_manifest(name));
	w.tiers[0].manifest_sequence--;
	read_all(1000, 10 * SECOND_US);
	cr_assert_eq(w.errors, 0);
	down();
}

static void remove_name(void *ctx, const char *name)
{
	tier_file_path(ctx, "/d", name);
}

Test(tier_reads, a_file_that_was_removed_from_the_cache_is_downloaded_again)
{
	struct log_path path;

	up(7, (struct shape){ 1, 50, 50, 50, 500000, "10000000" });
	read_at_random(0);
	cr_assert_eq(w.disks[TIER].disk.calls->list(&w.disks[TIER].disk, CACHE, remove_name, &path), OK);
	cr_assert_eq(w.disks[TIER].disk.calls->unlink(&w.disks[TIER].disk, path.s), OK);
	read_all(1000, 3 * SECOND_US);
	down();
}

Test(tier_reads, the_cache_leaves_room_on_the_disk_and_in_the_volume)
{
	up(8, (struct shape){ 4, 1000, 500, 200, 10000, "-1" });
	sim_fs_faults(w.fs)->capacity_bytes = 400000;
	read_all(3000, 30 * SECOND_US);
	cr_assert(w.errors == 0 && w.cache_peak > 50000 && w.cache_peak <= 100000);
	run_for(20 * SECOND_US, false);
	w.cache_peak = 0;
	tier_reads_set_limits(w.reads, &(struct image_limits){ .log_bytes = 400000 });
	read_all(3000, 30 * SECOND_US);
	cr_assert(w.errors == 0 && w.cache_peak <= 40000);
	run_for(20 * SECOND_US, false);
	sim_fs_faults(w.fs)->capacity_bytes = 1;
	for (int i = 0; i < 4; i++, run_for(SECOND_US / 2, false))
		cr_assert_eq(read_once(0, 0, w.views[0].end, 1000), 0);
	cr_assert(w.errors > 0 && strstr(w.logged, "could not be written") && cache_files() == 0);
	sim_fs_faults(w.fs)->capacity_bytes = 0;
	read_all(3000, 30 * SECOND_US);
	down();
}

static struct disk_calls sound_calls;

static int open_outside_log_dir(struct disk *d, const char *path, unsigned flags, int *ret_file)
{
	return strncmp(path, "/d/", 3) == 0 ? E_NOSPC : sound_calls.open(d, path, flags, ret_file);
}

/* As under a quota, where the file system reports free space all the same. */
Test(tier_reads, readers_go_on_from_memory_while_the_disk_refuses_files)
{
	up(12, (struct shape){ PARTITIONS_MAX, 300, 500, 100, 10000, "-1" });
	struct disk *disk = w.env[TIER].disk;
	struct disk_calls full = sound_calls = *disk->calls;
	uint32_t in_memory = 0;

	full.open = open_outside_log_dir;
	disk->calls = &full;
	sim_fs_faults(w.fs)->capacity_bytes = 400000;
	read_all(3000, 30 * SECOND_US);
	search_at_random(0);
	cr_assert(w.errors == 0 && cache_files() == 0 && w.cache_peak <= 100000);
	disk->calls = &sound_calls;
	stop_reads();
	start_reads();
	cr_assert(disk->calls->list(disk, "/r", count_name, &in_memory) == OK && in_memory == 0);
	read_at_random(0);
	cr_assert_gt(cache_files(), 0);
	down();
}

Test(tier_reads, downloads_keep_to_their_rate)
{
	up(9, (struct shape){ 2, 2000, 500, 200, 10000, "10000000" });
	tier_reads_set_limits(w.reads, &(struct image_limits){ .tier_fetch_rate = 100000 });
	uint64_t due_us = (w.logs[0].bytes.len + w.logs[1].bytes.len) * 10;
	uint64_t took_us = read_all(5000, due_us + SECOND_US);

	cr_assert_gt(took_us + 2 * SECOND_US, due_us);
	cr_assert_eq(w.errors, 0);
	down();
}

Test(tier_reads, another_topic_in_the_same_slot_gets_nothing_of_the_old_one)
{
	struct part_range range;

	up(10, (struct shape){ 1, 50, 50, 50, 500000, "10000000" });
	read_all(1000, SECOND_US);
	struct tier_query q = query(0, 0);

	q.topic_id.b[0]++;
	cr_assert(tier_read(&q, 10, 1000, true, &range) == OK && range.len == 0);
	run_for(SECOND_US, true);
	cr_assert_eq(tier_read(&q, 10, 1000, true, &range), E_IO);
	down();
}
