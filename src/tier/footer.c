/* footer.c - encodes, decodes and searches the footers of tiered segments. */
#include "tier/footer.h"

#include "base/mem.h"
#include "base/search.h"
#include "tier/envelope.h"

#define RUN_FIELDS 4
#define ABORTED_FIELDS 3
#define EPOCH_FIELDS 2

static const struct tier_format format = { .magic = 0x4d4c5453U /* "MLTS" */, .version = 2,
					   .bytes_max = TIER_FOOTER_BYTES_MAX };

const struct tier_run *tier_footer_find_run(const struct tier_footer *f, int64_t offset)
{
	uint32_t at = lower_bound(i, f->runs_n, f->runs[i].end <= offset);

	return at < f->runs_n && f->runs[at].start <= offset ? &f->runs[at] : NULL;
}

bool tier_footer_fits(const struct tier_footer *f, uint32_t crc, const struct tier_entry *entry)
{
	return crc == entry->footer_crc && f->start <= entry->start && f->end >= entry->end;
}

int64_t tier_footer_max_timestamp(const struct tier_footer *f)
{
	int64_t max = -1;

	for (uint32_t i = 0; i < f->runs_n; i++)
		if (f->runs[i].max_timestamp > max)
			max = f->runs[i].max_timestamp;
	return max;
}

void tier_footer_release(struct tier_footer *f)
{
	mem_free(f->runs);
	mem_free(f->aborted);
	mem_free(f->epochs);
	mem_free(f->producers);
	*f = (struct tier_footer){ .partition = 0 };
}

/* ---- producers ------------------------------------------------------------------------------ */

static void put_producer(struct buf *out, int64_t id, const struct part_producer_version *v)
{
	const int64_t fields[] = { id, v->epoch, v->last_ts, v->last_base, v->txn_first, v->txn_len,
				   v->coordinator_epoch, v->markers, v->seen, v->n, v->newest.seq, v->newest.count };

	for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++)
		mp_put_int(out, fields[i]);
	for (int i = 0; i + 1 < v->n; i++) {
		mp_put_int(out, v->older[i].back);
		mp_put_int(out, v->older[i].seq);
		mp_put_int(out, v->older[i].count);
		mp_put_int(out, v->older[i].ts_back);
	}
}

void tier_footer_set_producers(struct tier_footer *f, const struct part_pending *v, uint32_t n)
{
	struct buf out;
	size_t bytes;

	buf_init(&out, UINT32_MAX);
	for (uint32_t i = 0; i < n; i++)
		put_producer(&out, v[i].id, &v[i].v);
	mem_free(f->producers);
	f->producers = buf_steal(&out, &bytes);
	f->producers_bytes = (uint32_t)bytes;
}

static int32_t read_i32(struct mp_reader *r)
{
	return (int32_t)tier_read_int(r, INT32_MIN, INT32_MAX);
}

static uint32_t read_u32(struct mp_reader *r)
{
	return (uint32_t)tier_read_int(r, 0, UINT32_MAX);
}

int tier_footer_producers(const struct tier_footer *f, struct part_set *set)
{
	struct mp_reader r = mp_of(f->producers, f->producers_bytes);

	while (mp_ok(&r) && !mp_end(&r)) {
		int64_t id = tier_read_int(&r, PART_FORGOTTEN_ID, INT64_MAX);
		struct part_producer_version *v = &part_set_get(set, id)->v;

		r.bad |= id == -1;
		v->epoch = (int16_t)tier_read_int(&r, INT16_MIN, INT16_MAX);
		v->last_ts = mp_int(&r);
		v->last_base = tier_read_int(&r, -1, id == PART_FORGOTTEN_ID ? INT64_MAX : f->end);
		v->txn_first = tier_read_int(&r, -1, f->end);
		v->txn_len = read_u32(&r);
		v->coordinator_epoch = read_i32(&r);
		v->markers = (uint8_t)tier_read_int(&r, 0, UINT8_MAX);
		v->seen = read_u32(&r);
		v->n = (uint8_t)tier_read_int(&r, 0, PART_LAST_BATCHES);
		v->newest.seq = read_i32(&r);
		v->newest.count = read_u32(&r);
		for (int i = 0; i + 1 < v->n; i++) {
			v->older[i].back = read_u32(&r);
			v->older[i].seq = read_i32(&r);
			v->older[i].count = read_u32(&r);
			v->older[i].ts_back = read_i32(&r);
		}
	}
	return mp_ok(&r) ? OK : E_BAD;
}

/* ---- the whole ------------------------------------------------------------------------------ */

static void put_previous(struct buf *out, const struct tier_entry *e)
{
	const int64_t fields[] = { (int64_t)e->name.version, (int64_t)e->name.random, e->start, (int64_t)e->bytes,
				   e->meta_bytes, e->footer_crc };

	for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++)
		mp_put_int(out, fields[i]);
}

int tier_footer_encode(const struct tier_footer *f, struct buf *out, uint32_t *ret_crc)
{
	size_t from = out->len;

	mp_put_bin(out, f->topic_id.b, sizeof f->topic_id.b);
	mp_put_int(out, f->partition);
	mp_put_int(out, f->start);
	mp_put_array(out, f->runs_n * RUN_FIELDS);
	for (uint32_t i = 0; i < f->runs_n; i++) {
		mp_put_int(out, f->runs[i].end);
		mp_put_int(out, f->runs[i].bytes);
		mp_put_int(out, f->runs[i].crc);
		mp_put_int(out, f->runs[i].max_timestamp);
	}
	mp_put_array(out, f->aborted_n * ABORTED_FIELDS);
	for (uint32_t i = 0; i < f->aborted_n; i++) {
		mp_put_int(out, f->aborted[i].producer_id);
		mp_put_int(out, f->aborted[i].first_offset);
		mp_put_int(out, f->aborted[i].last_offset);
	}
	mp_put_array(out, f->epochs_n * EPOCH_FIELDS);
	for (uint32_t i = 0; i < f->epochs_n; i++) {
		mp_put_int(out, f->epochs[i].epoch);
		mp_put_int(out, f->epochs[i].start);
	}
	mp_put_bin(out, f->producers, f->producers_bytes);
	if (f->previous.meta_bytes > 0)
		put_previous(out, &f->previous);
	return tier_envelope_seal(&format, out, from, ret_crc);
}

static void *alloc_rows(uint32_t n, size_t size)
{
	return n > 0 ? mem_alloc(n * size) : NULL;
}

static void read_runs(struct mp_reader *r, struct tier_footer *f)
{
	uint64_t position = 0;

	f->end = f->start;
	f->runs_n = tier_read_rows(r, RUN_FIELDS);
	f->runs = alloc_rows(f->runs_n, sizeof *f->runs);
	r->bad |= f->runs_n == 0;
	for (uint32_t i = 0; i < f->runs_n && mp_ok(r); i++) {
		struct tier_run *run = &f->runs[i];

		run->start = f->end;
		run->end = f->end = tier_read_int(r, run->start + 1, INT64_MAX - 1);
		run->position = position;
		run->bytes = (uint32_t)tier_read_int(r, LOG_HEAD_BYTES, INT32_MAX);
		run->crc = read_u32(r);
		run->max_timestamp = mp_int(r);
		position += run->bytes;
	}
}

static void read_aborted(struct mp_reader *r, struct tier_footer *f)
{
	f->aborted_n = tier_read_rows(r, ABORTED_FIELDS);
	f->aborted = alloc_rows(f->aborted_n, sizeof *f->aborted);
	for (uint32_t i = 0; i < f->aborted_n && mp_ok(r); i++) {
		f->aborted[i].producer_id = mp_int(r);
		f->aborted[i].first_offset = tier_read_int(r, 0, f->end);
		f->aborted[i].last_offset = tier_read_int(r, f->aborted[i].first_offset, f->end);
	}
}

static void read_epochs(struct mp_reader *r, struct tier_footer *f)
{
	f->epochs_n = tier_read_rows(r, EPOCH_FIELDS);
	f->epochs = alloc_rows(f->epochs_n, sizeof *f->epochs);
	r->bad |= f->epochs_n > LOG_EPOCHS_MAX;
	for (uint32_t i = 0; i < f->epochs_n && mp_ok(r); i++) {
		struct log_epoch previous = i > 0 ? f->epochs[i - 1] : (struct log_epoch){ .epoch = -1 };

		f->epochs[i].epoch = (int32_t)tier_read_int(r, (int64_t)previous.epoch + 1, INT32_MAX);
		f->epochs[i].start = tier_read_int(r, previous.start, f->end);
	}
}

static void read_previous(struct mp_reader *r, struct tier_footer *f)
{
	struct tier_entry *e = &f->previous;

	e->name.version = (uint64_t)mp_int(r);
	e->name.random = (uint64_t)mp_int(r);
	e->start = tier_read_int(r, 0, f->start - 1);
	e->end = f->start;
	e->bytes = (uint64_t)tier_read_int(r, 0, UINT32_MAX);
	e->meta_bytes = (uint32_t)tier_read_int(r, 1, TIER_FOOTER_BYTES_MAX);
	e->footer_crc = read_u32(r);
}

int tier_footer_decode(const uint8_t *p, size_t n, struct tier_footer *ret, uint32_t *ret_crc)
{
	struct tier_footer f = { .partition = 0 };
	struct mp_reader r;
	int err = tier_envelope_open(&format, p, n, &r, ret_crc);

	if (err != OK)
		return err;
	tier_read_uuid(&r, &f.topic_id);
	f.partition = (int32_t)tier_read_int(&r, 0, INT32_MAX);
	f.start = tier_read_int(&r, 0, INT64_MAX - 1);
	read_runs(&r, &f);
	read_aborted(&r, &f);
	read_epochs(&r, &f);
	struct bytes producers = mp_bin(&r);

	if (!mp_end(&r))
		read_previous(&r, &f);
	if (!mp_end(&r)) {
		tier_footer_release(&f);
		return E_BAD;
	}
	if (producers.len > 0) {
		f.producers_bytes = (uint32_t)producers.len;
		f.producers = memcpy(mem_alloc(f.producers_bytes), producers.p, f.producers_bytes);
	}
	*ret = f;
	return OK;
}
