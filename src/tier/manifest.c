/* manifest.c - changes, searches, encodes and decodes manifests. */
#include "tier/manifest.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/search.h"
#include "base/vector.h"
#include "tier/envelope.h"

#define ENTRY_FIELDS 9
#define ENTRY_BYTES_MAX (INT64_C(1) << 56)

static const struct tier_format format = { .magic = 0x4d4c544dU /* "MLTM" */, .version = 1,
					   .bytes_max = TIER_MANIFEST_BYTES_MAX };

static char *copy_text(struct str s)
{
	return s.len > 0 ? mem_strdup(s.p, (size_t)s.len) : NULL;
}

static struct tier_entry *copy_entries(const struct tier_entry *v, uint32_t n)
{
	return n > 0 ? memcpy(mem_alloc(n * sizeof *v), v, n * sizeof *v) : NULL;
}

struct tier_entry tier_placeholder(int64_t start, int64_t end, int64_t now_ms)
{
	return (struct tier_entry){ .start = start, .end = end, .max_timestamp = now_ms, .uploaded_ms = now_ms,
				    .meta_bytes = TIER_TRAILER_BYTES };
}

void tier_manifest_init(struct tier_manifest *m, const struct uuid *topic_id, int32_t partition)
{
	*m = (struct tier_manifest){ .topic_id = *topic_id, .partition = partition };
}

void tier_manifest_copy(struct tier_manifest *to, const struct tier_manifest *from)
{
	*to = *from;
	to->topic = copy_text(str_of(from->topic));
	to->settings = copy_text(str_of(from->settings));
	to->older = copy_entries(from->older, from->older_n);
	to->segments = copy_entries(from->segments, from->segments_n);
}

void tier_manifest_release(struct tier_manifest *m)
{
	mem_free(m->topic);
	mem_free(m->settings);
	mem_free(m->older);
	mem_free(m->segments);
	*m = (struct tier_manifest){ .partition = 0 };
}

void tier_manifest_describe(struct tier_manifest *m, struct str topic, struct str settings)
{
	mem_free(m->topic);
	mem_free(m->settings);
	m->topic = copy_text(topic);
	m->settings = copy_text(settings);
}

/* ---- searches ------------------------------------------------------------------------------- */

/* How many entries end at or before the offset. */
static uint32_t count_before(const struct tier_entry *v, uint32_t n, int64_t offset)
{
	return lower_bound(i, n, v[i].end <= offset);
}

static const struct tier_entry *find_entry(const struct tier_entry *v, uint32_t n, int64_t offset)
{
	uint32_t i = count_before(v, n, offset);

	return i < n && v[i].start <= offset ? &v[i] : NULL;
}

const struct tier_entry *tier_manifest_find_older(const struct tier_manifest *m, int64_t offset)
{
	return find_entry(m->older, m->older_n, offset);
}

const struct tier_entry *tier_manifest_find_segment(const struct tier_manifest *m, int64_t offset)
{
	return find_entry(m->segments, m->segments_n, offset);
}

uint64_t tier_manifest_bytes(const struct tier_manifest *m)
{
	uint64_t bytes = 0;

	for (uint32_t i = 0; i < m->older_n; i++)
		bytes += m->older[i].bytes;
	for (uint32_t i = 0; i < m->segments_n; i++)
		bytes += m->segments[i].bytes;
	return bytes;
}

/* ---- changes -------------------------------------------------------------------------------- */

/* The entry that stands for those segments of a stored manifest that end after `from`; there is at least one. */
static struct tier_entry summarize(const struct tier_manifest *m, int64_t from)
{
	uint32_t first = count_before(m->segments, m->segments_n, from);
	struct tier_entry sum = {
		.name = m->name, .start = m->segments[first].start, .end = m->end, .max_timestamp = -1,
		.uploaded_ms = m->segments[m->segments_n - 1].uploaded_ms, .meta_bytes = m->stored_bytes,
	};

	for (uint32_t i = first; i < m->segments_n; i++) {
		sum.bytes += m->segments[i].bytes;
		if (m->segments[i].max_timestamp > sum.max_timestamp)
			sum.max_timestamp = m->segments[i].max_timestamp;
	}
	return sum;
}

static void push_entry(struct tier_entry **v, uint32_t *n, struct tier_entry entry)
{
	vector_append(*v, *n, entry);
}

int tier_manifest_append(struct tier_manifest *m, const struct tier_entry *segment, uint32_t segments_max)
{
	if (segment->end <= segment->start || (m->start < m->end && segment->start != m->end))
		return E_RANGE;
	if (m->start == m->end)
		m->start = segment->start;
	if (m->segments_n > 0 && m->segments_n >= segments_max && m->stored_bytes > 0) {
		push_entry(&m->older, &m->older_n, summarize(m, m->start));
		m->segments_n = 0;
	}
	push_entry(&m->segments, &m->segments_n, *segment);
	m->end = segment->end;
	m->stored_bytes = 0;		/* the stored manifest lacks this segment, so it cannot stand for it */
	return OK;
}

static void drop_entries(struct tier_entry *v, uint32_t *n, int64_t offset)
{
	uint32_t dropped = count_before(v, *n, offset);

	if (dropped > 0)
		memmove(v, v + dropped, (*n - dropped) * sizeof *v);
	*n -= dropped;
}

int tier_manifest_drop(struct tier_manifest *m, int64_t offset, const struct tier_manifest *older)
{
	const struct tier_entry *split = tier_manifest_find_older(m, offset);

	if (offset <= m->start)
		return OK;
	if (split && split->start < offset) {
		if (!older || !tier_name_eq(older->name, split->name) || older->end != split->end ||
		    !tier_manifest_find_segment(older, offset))
			return E_AGAIN;
		m->older[split - m->older] = summarize(older, offset);
	}
	drop_entries(m->older, &m->older_n, offset);
	drop_entries(m->segments, &m->segments_n, offset);
	m->start = offset;
	if (m->end < offset)
		m->end = offset;
	return OK;
}

void tier_manifest_replace_segment(struct tier_manifest *m, const struct tier_entry *segment,
				   const struct tier_entry *v, uint32_t n)
{
	size_t at = (size_t)(segment - m->segments);

	must(at < m->segments_n && n > 0);
	m->segments = mem_resize(m->segments, ((size_t)m->segments_n + n) * sizeof *v);
	memmove(m->segments + at + n, m->segments + at + 1, (m->segments_n - at - 1) * sizeof *v);
	memcpy(m->segments + at, v, n * sizeof *v);
	m->segments_n += n - 1;
	drop_entries(m->segments, &m->segments_n, m->start);
	m->stored_bytes = 0;
}

void tier_manifest_replace_older(struct tier_manifest *m, const struct tier_manifest *older)
{
	m->older[count_before(m->older, m->older_n, older->end - 1)] = summarize(older, m->start);
	m->stored_bytes = 0;
}

/* ---- encoding ------------------------------------------------------------------------------- */

static void put_entries(struct buf *out, const struct tier_entry *v, uint32_t n)
{
	mp_put_array(out, n * ENTRY_FIELDS);
	for (const struct tier_entry *e = v; n > 0; e++, n--) {
		const int64_t fields[ENTRY_FIELDS] = {
			(int64_t)e->name.version, (int64_t)e->name.random, e->start, e->end, (int64_t)e->bytes,
			e->max_timestamp, e->uploaded_ms, e->meta_bytes, e->footer_crc,
		};

		for (int i = 0; i < ENTRY_FIELDS; i++)
			mp_put_int(out, fields[i]);
	}
}

int tier_manifest_encode(struct tier_manifest *m, struct tier_name name, struct buf *out)
{
	size_t from = out->len;
	uint32_t crc;

	mp_put_bin(out, m->topic_id.b, sizeof m->topic_id.b);
	mp_put_int(out, m->partition);
	mp_put_int(out, (int64_t)name.version);
	mp_put_int(out, (int64_t)name.random);
	mp_put_str(out, str_of(m->topic));
	mp_put_str(out, str_of(m->settings));
	mp_put_int(out, m->start);
	mp_put_int(out, m->end);
	put_entries(out, m->older, m->older_n);
	put_entries(out, m->segments, m->segments_n);
	int err = tier_envelope_seal(&format, out, from, &crc);

	if (err == OK) {
		m->name = name;
		m->stored_bytes = (uint32_t)(out->len - from);
	}
	return err;
}

/* *next: where the first entry has to start, -1 if it is the manifest's first; becomes the end of the last. */
static struct tier_entry *read_entries(struct mp_reader *r, int64_t *next, uint32_t *ret_n)
{
	uint32_t n = tier_read_rows(r, ENTRY_FIELDS);
	struct tier_entry *v = n > 0 ? mem_alloc(n * sizeof *v) : NULL;

	for (uint32_t i = 0; i < n && mp_ok(r); i++) {
		struct tier_entry *e = &v[i];

		e->name.version = (uint64_t)mp_int(r);
		e->name.random = (uint64_t)mp_int(r);
		e->start = tier_read_int(r, 0, INT64_MAX - 1);
		e->end = tier_read_int(r, e->start + 1, INT64_MAX);
		e->bytes = (uint64_t)tier_read_int(r, 0, ENTRY_BYTES_MAX);
		e->max_timestamp = mp_int(r);
		e->uploaded_ms = mp_int(r);
		e->meta_bytes = (uint32_t)tier_read_int(r, TIER_TRAILER_BYTES, UINT32_MAX);
		e->footer_crc = (uint32_t)tier_read_int(r, 0, UINT32_MAX);
		r->bad |= *next >= 0 && e->start != *next;
		*next = e->end;
	}
	*ret_n = n;
	return v;
}

int tier_manifest_decode(const uint8_t *p, size_t n, struct tier_manifest *ret)
{
	struct tier_manifest m = { .stored_bytes = (uint32_t)n };
	struct mp_reader r;
	int64_t next = -1;
	uint32_t crc;
	int err = tier_envelope_open(&format, p, n, &r, &crc);

	if (err != OK)
		return err;
	tier_read_uuid(&r, &m.topic_id);
	m.partition = (int32_t)tier_read_int(&r, 0, INT32_MAX);
	m.name.version = (uint64_t)mp_int(&r);
	m.name.random = (uint64_t)mp_int(&r);
	m.topic = copy_text(mp_str(&r));
	m.settings = copy_text(mp_str(&r));
	m.start = tier_read_int(&r, 0, INT64_MAX);
	m.end = tier_read_int(&r, m.start, INT64_MAX);
	m.older = read_entries(&r, &next, &m.older_n);
	m.segments = read_entries(&r, &next, &m.segments_n);
	const struct tier_entry *first = m.older_n > 0 ? m.older : m.segments;
	bool covered = first ? next == m.end && first->start <= m.start && first->end > m.start : m.start == m.end;

	if (!mp_end(&r) || !covered) {
		tier_manifest_release(&m);
		return E_BAD;
	}
	*ret = m;
	return OK;
}
