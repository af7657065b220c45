/*
 * records.c - the records that clients write, and what compaction may do to them.
 *
 * Key and value follow from a record's id. Most keys are written once and deleted by a tombstone some time later, so a
 * replica that misses the tombstone keeps the wrong value for ever. A few keys are overwritten all the time.
 */
#include "base/assert.h"
#include "base/be.h"
#include "wire/batch.h"
#include "world.h"

#define HOT_KEYS 4
#define DELETED_WITHIN 24		/* keys back */
#define VALUE_BYTES 700			/* some records span sectors, so that a power loss can tear them */
#define LARGE_VALUE_BYTES 70000		/* more than the journal takes, and than a Fetch copies */

uint64_t record_id(uint32_t producer, uint32_t sequence)
{
	return (uint64_t)producer << 32 | sequence;
}

static uint32_t scramble(uint64_t id)
{
	return (uint32_t)((id + 1) * UINT64_C(0x9e3779b97f4a7c15) >> 40);
}

static bool is_marker(uint64_t id)
{
	return id == RECORD_COMMIT_MARKER || id == RECORD_ABORT_MARKER;
}

static bool is_tombstone(uint64_t id)
{
	return (uint32_t)id % 3 == 2;
}

static uint32_t key_of(uint64_t id)
{
	uint32_t own = (uint32_t)id / 3;

	if ((uint32_t)id % 3 == 1)
		return scramble(id) % HOT_KEYS;
	return HOT_KEYS + (own - (is_tombstone(id) ? scramble(id) % DELETED_WITHIN : 0)) % (KEYS_MAX - HOT_KEYS);
}

void record_add(struct batch_builder *builder, const struct topic *t, int64_t timestamp, uint64_t id)
{
	static const uint8_t zeros[LARGE_VALUE_BYTES];
	struct bytes value = { zeros, (uint32_t)id % 7 == 0 ? VALUE_BYTES : 1 };
	uint8_t key[4], id_bytes[8];
	struct batch_header header = { STR("id"), { id_bytes, sizeof id_bytes } };

	if (t->large_records && scramble(id) % 128 == 0)
		value.len = LARGE_VALUE_BYTES;
	be32_put(key, key_of(id));
	be64_put(id_bytes, id);
	must(batch_builder_add(builder, timestamp, (struct bytes){ key, sizeof key },
			       is_tombstone(id) ? BYTES_NULL : value, &header, 1) == OK);
}

uint64_t record_read_id(const uint8_t *batch, const struct batch_head *header, struct batch_record *r)
{
	struct batch_header id;
	int32_t coordinator_epoch;
	int16_t type;

	if (!(header->attributes & BATCH_CONTROL)) {
		must(batch_header_next(r, &id) == OK);
		return be64_get(id.value.p);
	}
	must(batch_control_read(batch, header, &type, &coordinator_epoch) == OK);
	return type == BATCH_COMMIT ? RECORD_COMMIT_MARKER : RECORD_ABORT_MARKER;
}

/* ---- compaction ---- */

/* A transaction has one record in a partition, and its marker follows at the next offset. */
static bool is_followed_by(const struct partition *p, int64_t offset, uint64_t marker)
{
	return offset + 1 < p->committed && p->records[offset + 1] == marker;
}

static bool is_visible(const struct partition *p, int64_t offset)
{
	return !is_marker(p->records[offset]) &&
	       (!p->topic->transactional || is_followed_by(p, offset, RECORD_COMMIT_MARKER));
}

void records_note_committed(struct partition *p)
{
	int64_t offset = p->committed - (p->topic->transactional ? 2 : 1);

	if (offset >= 0 && is_visible(p, offset))
		p->key_end[key_of(p->records[offset])] = offset + 1;
}

bool record_may_be_compacted(const struct partition *p, int64_t offset)
{
	if (!p->topic->compacted || offset >= p->committed)
		return false;
	uint64_t id = p->records[offset];

	return is_marker(id) || is_followed_by(p, offset, RECORD_ABORT_MARKER) ||
	       (is_visible(p, offset) && is_tombstone(id)) || p->key_end[key_of(id)] > offset + 1;
}

void records_check_last_values(const struct partition *p, const bool *present, const char *witness)
{
	for (int64_t offset = p->log_start; offset < p->committed; offset++) {
		uint64_t id = p->records[offset];

		if (!present[offset] || is_marker(id))
			continue;
		if (p->topic->transactional && offset + 1 < p->committed && !present[offset + 1])
			violation("LAST-VALUE", "%s has the record at offset %lld of %s without its marker", witness,
				  (long long)offset, p->name);
		int64_t last = p->key_end[key_of(id)] - 1;
		bool displaced = false;

		if (last <= offset || is_tombstone(id) || !is_visible(p, offset))
			continue;
		for (int64_t later = last; later > offset && !displaced; later--)
			displaced = present[later] && is_visible(p, later) && key_of(p->records[later]) == key_of(id);
		if (!displaced)
			violation("LAST-VALUE", "%s has the value at offset %lld of %s as the last of its key, which "
				  "was deleted at offset %lld", witness, (long long)offset, p->name, (long long)last);
	}
}

void records_check_purge(const struct partition *p, const bool *present, int64_t purged, const char *witness)
{
	for (int64_t offset = p->log_start; offset < purged && offset < p->committed; offset++) {
		if (!present[offset] || !is_visible(p, offset) || is_tombstone(p->records[offset]))
			continue;
		int64_t last = p->key_end[key_of(p->records[offset])] - 1;

		if (last > offset && last < purged && is_tombstone(p->records[last]))
			violation("TOMBSTONE-KEPT", "the leader of %s has purged up to %lld, and %s still has the "
						    "value at %lld that offset %lld deletes",
				  p->name, (long long)purged, witness,
				  (long long)offset, (long long)last);
	}
}
