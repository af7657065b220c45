/* parquet_dictionary.c - see parquet_dictionary.h. */
#include "lake/parquet_dictionary.h"

#include "base/vector.h"

#define FIRST_SLOTS 64
#define HASH_FACTOR UINT64_C(0x9e3779b97f4a7c15)
/* The hash has no secret. Values that were made to collide end the dictionary, and so cost little time. */
#define PROBES_MAX 128

static inline uint64_t mix(uint64_t hash, uint64_t word)
{
	hash = (hash ^ word) * HASH_FACTOR;
	return hash ^ hash >> 32;
}

static inline uint32_t hash_value(const uint8_t *p, uint32_t len)
{
	uint64_t hash = 0;

	if (len >= 8) {
		for (uint32_t at = 0; at + 8 < len; at += 8)
			hash = mix(hash, le64_get(p + at));
		hash = mix(hash, le64_get(p + len - 8));
	} else if (len >= 4) {
		hash = mix(hash, (uint64_t)le32_get(p) << 32 | le32_get(p + len - 4));
	} else {
		for (uint32_t at = 0; at < len; at++)
			hash = mix(hash, p[at]);
	}
	return (uint32_t)(hash * HASH_FACTOR >> 32);
}

static inline bool is_same(const struct parquet_field *field, const uint8_t *known, const uint8_t *p, uint32_t len)
{
	if (field->plain_bytes == 4)
		return le32_get(known) == le32_get(p);
	if (field->plain_bytes == 8)
		return le64_get(known) == le64_get(p);
	return field_measure_plain(field, known) == len && memcmp(known, p, len) == 0;
}

static void resize(struct dictionary *d, const struct parquet_field *field, uint32_t slots_n)
{
	mem_free(d->slots);
	d->slots = mem_alloc(slots_n * sizeof *d->slots);
	d->slots_n = slots_n;
	vector_resize(d->offsets, slots_n / 2);
	for (uint32_t i = 0; i < d->n; i++) {
		const uint8_t *p = d->plain.p + d->offsets[i];
		uint32_t slot = hash_value(p, field_measure_plain(field, p));

		while (d->slots[slot & (slots_n - 1)] != 0)
			slot++;
		d->slots[slot & (slots_n - 1)] = i + 1;
	}
}

static inline bool find_or_add(struct dictionary *d, const struct parquet_field *field, const uint8_t *p, uint32_t len,
			       uint32_t *ret_index)
{
	uint32_t hash = hash_value(p, len);

	if (d->n == d->slots_n / 2)
		resize(d, field, d->slots_n > 0 ? 2 * d->slots_n : FIRST_SLOTS);
	for (uint32_t probe = 0; probe < PROBES_MAX; probe++) {
		uint32_t *slot = &d->slots[(hash + probe) & (d->slots_n - 1)];

		if (*slot == 0) {
			d->offsets[d->n] = (uint32_t)d->plain.len;
			buf_put(&d->plain, p, len);
			*ret_index = d->n;
			*slot = ++d->n;
			return !d->plain.bad;
		}
		if (is_same(field, d->plain.p + d->offsets[*slot - 1], p, len)) {
			*ret_index = *slot - 1;
			return true;
		}
	}
	return false;
}

struct dictionary *dictionary_new(size_t max_bytes)
{
	struct dictionary *dictionary = mem_alloc(sizeof *dictionary);

	buf_init(&dictionary->plain, max_bytes);
	return dictionary;
}

bool dictionary_encode(struct dictionary *dictionary, const struct parquet_field *field, const uint8_t *values,
		       uint32_t n, uint32_t *ret_indexes)
{
	size_t bytes_before = dictionary->plain.len;
	uint32_t n_before = dictionary->n;

	for (uint32_t i = 0; i < n; i++) {
		uint32_t len = field_measure_plain(field, values);

		if (!find_or_add(dictionary, field, values, len, &ret_indexes[i])) {
			dictionary->plain.len = bytes_before;
			dictionary->n = n_before;
			return false;
		}
		values += len;
	}
	return true;
}

size_t dictionary_memory(const struct dictionary *dictionary)
{
	if (!dictionary)
		return 0;
	return sizeof *dictionary + dictionary->plain.cap + dictionary->slots_n * sizeof *dictionary->slots +
	       dictionary->slots_n / 2 * sizeof *dictionary->offsets;
}

void dictionary_free(struct dictionary *dictionary)
{
	if (!dictionary)
		return;
	buf_release(&dictionary->plain);
	mem_free(dictionary->offsets);
	mem_free(dictionary->slots);
	mem_free(dictionary);
}
