/*
 * fuzz_copier.c - whatever a source responds, the copier leaves a log of intact batches without a hole, which only
 * grows and which a recovery finds again. The copier and the partition are the real ones, on a simulated disk; the
 * image, the loop and the client are replaced here.
 *
 * Most responses fit their request, with a few fields changed. Their records are small batches, markers and the input
 * itself, with changed headers and mostly a right checksum.
 */
#include "base/assert.h"
#include "base/be.h"
#include "broker/mirror/copier.h"
#include "broker/security.h"
#include "choice.h"
#include "sim/sim_disk.h"
#include "tests/unit/testbatch.h"
#include "wire/kafka_api.h"

#pragma GCC diagnostic ignored "-Wunused-parameter"

#define TURNS 40
#define CALLS_MAX 64
#define LEADER_EPOCH 5
#define RECORDS_BYTES_MAX (8U << 20)
#define CRC_AT (BATCH_MAGIC_AT + 1)

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static const struct uuid topic_id = { { 1 } };

static struct {
	struct bytes input;
	struct kafka_call calls[CALLS_MAX];	/* that are outstanding */
	uint32_t calls_n;
	uint64_t now_us;
	struct buf record;
	struct image_topic topic;
	struct role_env env;
	struct testlock lock;
	void *table_memory;
	uint32_t slot;
} fuzz;

/* ---- this cluster: one broker, and one mirror topic "t" with one partition ---- */

uint32_t image_topics(const struct image *im)
{
	return 1;
}

void image_topic_at(const struct image *im, uint32_t idx, struct image_topic *ret)
{
	*ret = fuzz.topic;
}

bool image_part(const struct image *im, const struct image_topic *t, int32_t partition, struct image_part *ret)
{
	*ret = (struct image_part){ .leader = 1, .leader_epoch = LEADER_EPOCH, .slot = fuzz.slot };
	return partition == 0;
}

uint64_t mirror_now_us(const struct mirror_process *p)
{
	return fuzz.now_us;
}

int64_t mirror_wall_ms(const struct mirror_process *p)
{
	return (int64_t)(fuzz.now_us / 1000);
}

void mirror_beat(const struct mirror_process *p)
{
}

static void write_log(struct role_env *env, int level, const char *message, const char *detail, const char *hint)
{
}

static void set_timer(struct loop *loop, struct loop_timer *timer, uint64_t us)
{
}

static void stop_timer(struct loop *loop, struct loop_timer *timer)
{
}

static void open_partition(void)
{
	static const struct part_id id = { .boot_id = "boot", .node_id = 1, .generation = 1 };
	static const struct part_limits limits = { .parts = 1, .producers = 64 };
	struct part_key key = { .topic_id = topic_id, .topic = "t" };

	testlock_init(&fuzz.lock);
	fuzz.table_memory = mem_alloc(part_table_bytes(&limits));
	must(part_table_format(fuzz.table_memory, &limits, &id, &fuzz.lock.port, NULL, NULL) == OK);
	must(part_table_attach(fuzz.table_memory, &id, PROC_MIRROR, fuzz.env.disk, &fuzz.lock.port, "/d", NULL, NULL,
			       &fuzz.env.table) == OK);
	must(part_slot_open(fuzz.env.table, &key, &fuzz.slot) == OK);
	must(part_slot_recover(fuzz.env.table, fuzz.slot, false, 1000) == OK);
	must(part_become_leader(fuzz.env.table, fuzz.slot, LEADER_EPOCH) == OK);
}

static void close_partition(void)
{
	part_table_free(fuzz.env.table);
	mem_free(fuzz.table_memory);
}

static struct part_view view_partition(void)
{
	struct part_view view;

	must(part_view(fuzz.env.table, fuzz.slot, &topic_id, 0, &view) == OK);
	return view;
}

static void check_batches(void)
{
	struct part_view view = view_partition();
	struct disk *disk = fuzz.env.disk;

	must(view.log_start <= view.last_stable && view.last_stable <= view.end);
	for (int64_t offset = view.log_start; offset < view.end;) {
		struct part_range range;
		struct batch_head head;
		size_t got;

		must(part_read(fuzz.env.table, fuzz.slot, &view, offset, view.end, 1, true, &range) == OK);
		uint8_t *batch = mem_alloc(range.len);

		must(disk->calls->pread(disk, range.file, batch, range.len, range.off, &got) == OK);
		must(batch_parse(batch, got, &head) == OK && head.bytes == got && batch_crc_ok(batch, &head));
		must(head.base_offset == offset || (offset == view.log_start && head.base_offset < offset));
		must(head.leader_epoch == LEADER_EPOCH && batch_last_offset(&head) >= offset);
		offset = batch_last_offset(&head) + 1;
		mem_free(batch);
		part_range_release(fuzz.env.table, &range);
	}
}

/* ---- the client ---- */

struct kafka_cluster *kafka_cluster_new(const struct kafka_client_options *options, struct str bootstrap)
{
	return NULL;
}

void kafka_cluster_free(struct kafka_cluster *cluster)
{
	fuzz.calls_n = 0;
}

void kafka_cluster_call(struct kafka_cluster *cluster, const struct kafka_call *call)
{
	size_t size;

	must(wire_size(kafka_api(call->request.key)->request, call->request.version, call->request.message,
		       &size) == OK);
	must(fuzz.calls_n < CALLS_MAX);
	fuzz.calls[fuzz.calls_n++] = *call;
}

/* ---- the source ---- */

/* Mostly the usual one. */
static int64_t choose_near(int64_t usual)
{
	static const int64_t steps[] = { 1, 1, 2, 9, -1, -3, INT32_MAX, INT64_C(1) << 32, INT64_C(1) << 50 };
	static const int64_t extremes[] = { -1, 0, INT64_MAX, INT64_MIN };

	if (choose(12) != 1)
		return usual;
	return choose(4) == 1 ? extremes[choose(COUNT(extremes))] :
				(int64_t)((uint64_t)usual + (uint64_t)steps[choose(COUNT(steps))]);
}

static void put_built_batch(struct buf *out)
{
	const struct bytes key = { (const uint8_t *)"k", 1 };
	struct batch_stamp stamp = BATCH_STAMP;
	struct batch_builder builder;
	const uint8_t *batch;
	size_t len;

	batch_builder_init(&builder, 4096);
	for (uint32_t n = 1 + choose(3); n > 0; n--)
		must(batch_builder_add(&builder, choose(200), key, BYTES_NULL, NULL, 0) == OK);
	if (choose(2)) {
		stamp.producer_id = choose(3);
		stamp.producer_epoch = (int16_t)choose(2);
		stamp.base_sequence = (int32_t)choose(9);
		stamp.transactional = choose(2);
	}
	must(batch_builder_finish(&builder, &stamp, NULL, &batch, &len) == OK);
	buf_put(out, batch, len);
	batch_builder_release(&builder);
}

/* Returns the offset after it. */
static int64_t put_batch(struct buf *out, int64_t offset)
{
	uint8_t own[BATCH_MARKER_BYTES];
	size_t start = out->len;
	uint32_t kind = choose(8);
	struct batch_head head;

	if (kind == 1 && fuzz.input.len >= BATCH_HEAD) {
		buf_put(out, fuzz.input.p, (size_t)fuzz.input.len);
	} else if (kind == 2) {
		batch_marker(own, 0, 0, choose(3), (int16_t)choose(2), choose(2), (int32_t)choose(2), 1);
		buf_put(out, own, BATCH_MARKER_BYTES);
	} else if (kind == 3) {
		batch_make_gap(own, 0, 1 + (int32_t)choose(9), 0);
		buf_put(out, own, BATCH_HEAD);
	} else {
		put_built_batch(out);
	}
	uint8_t *batch = out->p + start;

	be64_put(batch, (uint64_t)choose_near(offset));
	be32_put(batch + BATCH_LEN_AT, (uint32_t)choose_near(0));
	if (choose(6) == 1)
		batch[BATCH_CRC_FROM + choose(BATCH_HEAD - BATCH_CRC_FROM)] ^= (uint8_t)(1U << choose(8));
	if (batch_parse(batch, out->len - start, &head) != OK || head.bytes > out->len - start)
		return offset;
	if (choose(32) != 1)
		be32_put(batch + CRC_AT, crc32c(0, batch + BATCH_CRC_FROM, head.bytes - BATCH_CRC_FROM));
	return (int64_t)((uint64_t)head.base_offset + (uint64_t)head.last_offset_delta + 1);
}

static void *make(struct arena *arena, const struct wire_type *type)
{
	void *message = arena_alloc(arena, type->size);

	wire_init(type, message);
	return message;
}

static void fill_fetch(const struct fetch_request *request, struct arena *arena, struct buf *records,
		       struct fetch_response *ret)
{
	struct fetch_response_partition_data *data = make(arena, &wire_fetch_response_partition_data);
	int64_t first = request->topics_n > 0 ? request->topics[0].partitions[0].fetch_offset : view_partition().end;
	int64_t end = first;

	for (uint32_t n = choose(5); n > 0; n--)
		end = put_batch(records, end);
	size_t cut = choose(12) == 1 ? choose(records->len + 1) : 0;

	data->records = (struct bytes){ records->p, (int32_t)(records->len - cut) };
	data->error_code = (int16_t)(choose(12) == 1 ? choose(8) : 0);
	data->high_watermark = choose_near(end);
	data->log_start_offset = choose_near(choose(8) == 1 ? first : 0);
	data->diverging_epoch.end_offset = choose(64) == 1 ? choose_near(first) : -1;
	ret->responses = make(arena, &wire_fetch_response_fetchable_topic_response);
	*ret->responses = (struct fetch_response_fetchable_topic_response){ .topic = STR("t"), .partitions = data,
									    .partitions_n = 1 };
	ret->responses_n = 1;
	ret->session_id = (int32_t)choose(2);
}

static void fill_offsets(struct arena *arena, struct list_offsets_response *ret)
{
	ret->topics = make(arena, &wire_list_offsets_response_list_offsets_topic_response);
	ret->topics->name = STR("t");
	ret->topics->partitions = make(arena, &wire_list_offsets_response_list_offsets_partition_response);
	ret->topics->partitions->offset = choose_near(view_partition().end + choose(4));
	ret->topics_n = ret->topics->partitions_n = 1;
}

static void fill_metadata(struct arena *arena, struct metadata_response *ret)
{
	ret->cluster_id = STR("c");
	ret->topics = make(arena, &wire_metadata_response_metadata_response_topic);
	ret->topics->name = STR("t");
	ret->topics->partitions = make(arena, &wire_metadata_response_metadata_response_partition);
	ret->topics->partitions->leader_id = (int32_t)choose_near(1);
	ret->topics->partitions->leader_epoch = (int32_t)choose_near(0);
	ret->topics_n = ret->topics->partitions_n = 1;
}

static void answer(struct kafka_call call)
{
	const struct wire_type *type = kafka_api(call.request.key)->response;
	struct kafka_result result = { .version = call.request.version, .node = 1, .address = "fuzz" };
	struct arena arena;
	struct buf records;

	arena_init(&arena, 4096, SIZE_MAX);
	buf_init(&records, RECORDS_BYTES_MAX);
	void *response = make(&arena, type);

	if (choose(12) == 1) {
		must(wire_random(type, result.version, &choice.rng, &arena, response) == OK);
		choose_fields(type, result.version, response);
	} else if (call.request.key == KAFKA_FETCH) {
		fill_fetch(call.request.message, &arena, &records, response);
	} else if (call.request.key == KAFKA_LIST_OFFSETS) {
		fill_offsets(&arena, response);
	} else {
		fill_metadata(&arena, response);
	}
	result.err = choose(32) == 1 ? E_TIMEOUT : OK;
	result.response = result.err == OK ? response : NULL;
	call.on_done(call.ctx, &result);
	buf_release(&records);
	arena_release(&arena);
}

/* ---- the run ---- */

static struct definition *define(void)
{
	struct mirror_definition_property bootstrap = { STR("bootstrap.servers"), { (const uint8_t *)"fuzz", 4 } };
	struct mirror_definition d;

	wire_init(&wire_mirror_definition, &d);
	d.source = &bootstrap;
	d.source_n = 1;
	d.source_cluster_id = STR("c");
	return definition_from(STR("m"), 0, &d, NULL);
}

static void choose_topic(void)
{
	buf_init(&fuzz.record, 1000);
	must(wire_encode(&wire_mirror_topic_record, 0, &(struct mirror_topic_record){ 0 }, &fuzz.record) == OK);
	fuzz.topic = (struct image_topic){
		.name = STR("t"), .id = topic_id, .partitions = 1,
		.conf = { .segment_bytes = 2000, .segment_ms = INT32_MAX, .max_compaction_lag_ms = INT64_MAX,
			  .index_interval_bytes = 300, .producer_age_ms = INT32_MAX, .delete_retention_ms = 3000,
			  .cleanup = choose(4) == 1 ? CLEANUP_COMPACT : 0 },
		.mirror = { .state = MIRROR_TOPIC_COPYING, .record = { fuzz.record.p, (int32_t)fuzz.record.len } } };
}

static void check_status(struct mirror_process *process)
{
	struct mirror_status_response status;
	struct arena arena;
	size_t size;

	arena_init(&arena, 4096, SIZE_MAX);
	must(status_describe(process, &(struct mirror_status_request){ .with_producers = true }, &arena, &status));
	must(wire_size(&wire_mirror_status_response, 0, &status, &size) == OK);
	arena_release(&arena);
}

/* The last turns stop the partition, as a promotion does. */
static void copy(struct mirror *m)
{
	int64_t end = 0;

	for (int turn = 0; turn < TURNS; turn++) {
		if (turn == TURNS - 4)
			fuzz.topic.mirror.state = MIRROR_TOPIC_STOPPING;
		if (!m->copier || choose(32) == 1) {
			copier_free(m->copier);
			m->copier = copier_new(m);
		}
		copier_follow_image(m->copier);
		fuzz.now_us += 600000;
		m->copier->timer.fire(&m->copier->timer);
		while (fuzz.calls_n > 0 && choose(8) != 1)
			answer(fuzz.calls[--fuzz.calls_n]);
		check_status(m->process);
		must(view_partition().end >= end);
		end = view_partition().end;
	}
	copier_free(m->copier);
	check_batches();
	close_partition();
	open_partition();
	must(view_partition().end == end);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	static const struct loop_calls calls = { .timer_set = set_timer, .timer_stop = stop_timer };
	static struct mirror_process process = { .env = &fuzz.env };	/* its writer is never freed */
	struct loop loop = { .calls = &calls };
	struct security security = { 0 };
	void *bell_memory = mem_alloc(bell_bytes(1));
	struct sim_disk disk;
	struct sim sim;

	sim_init(&sim, 1);
	struct sim_fs *fs = sim_fs_new(&sim);
	struct mirror m = { .process = &process, .definition = define() };

	sim_disk_init(&disk, fs);
	must(disk.disk.calls->mkdir(&disk.disk, "/d") == OK);
	bell_format(bell_memory, bell_bytes(1), 1);
	fuzz.env = (struct role_env){ .loop = &loop, .disk = &disk.disk, .node_id = 1, .proc = PROC_MIRROR,
				      .conf = conf_open(), .security = &security, .log = write_log,
				      .bells = bell_attach(bell_memory, bell_bytes(1), PROC_MIRROR, NULL) };
	fuzz.input = (struct bytes){ p, (int32_t)n };
	fuzz.now_us = 1000000;
	process.mirrors = &m;
	choice_begin(p, n);
	choose_topic();
	open_partition();
	copy(&m);
	close_partition();
	definition_free(m.definition);
	buf_release(&fuzz.record);
	conf_free(fuzz.env.conf);
	mem_free(fuzz.env.bells);
	mem_free(bell_memory);
	sim_disk_reset(&disk);
	sim_fs_free(fs);
	sim_release(&sim);
	return 0;
}
