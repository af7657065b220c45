/*
 * history.c - the committed history of each partition, and who led in each epoch.
 *
 * A record enters the history when it is first below the high watermark of any replica, acknowledged, or read. From
 * then on, every other witness must show the same record at that offset.
 */
#include <string.h>

#include "base/assert.h"
#include "tiers.h"

void history_clear(struct partition *p)
{
	p->committed = p->log_start = p->floor = 0;
	p->last_epoch = -1;
	p->unclean_epoch = 0;
	p->outdated_replicas = 0;
	memset(p->key_end, 0, sizeof p->key_end);
	memset(p->next_sequence, 0, sizeof p->next_sequence);
	p->n_leaders = 0;
}

bool history_has_expired(const struct partition *p, uint64_t id)
{
	for (int64_t offset = 0; offset < p->log_start && offset < p->committed; offset++)
		if (p->records[offset] == id)
			return true;
	return false;
}

static void check_sequence(struct partition *p, uint64_t id, const char *witness)
{
	uint32_t producer = (uint32_t)(id >> 32), sequence = (uint32_t)id;

	must(producer < PRODUCERS_EACH);
	if (sequence != p->next_sequence[producer] && !history_has_expired(p, id))
		violation("EXACTLY-ONCE", "%s: offset %lld of %s holds record %u of producer %u, whose next one is %u",
			  witness, (long long)p->committed, p->name, sequence, producer, p->next_sequence[producer]);
	p->next_sequence[producer] = sequence + 1;
}

static void append_record(struct partition *p, uint64_t id, const char *witness)
{
	if (p->topic->transactional)
		transactions_on_committed(p, id);
	else if (p->unclean_epoch == 0)
		check_sequence(p, id, witness);
	if (p->committed == p->capacity) {
		p->capacity = p->capacity > 0 ? 2 * p->capacity : 1024;
		p->records = machine_memory.resize(p->records, (size_t)p->capacity * sizeof *p->records);
	}
	p->records[p->committed++] = id;
	records_note_committed(p);
	sim_mix(&world.sim, id);
}

void history_check(struct partition *p, int64_t offset, uint64_t id, const char *invariant, const char *witness)
{
	if (offset < 0 || offset > p->committed)
		violation(invariant, "%s: offset %lld of %s counts as committed, but the history ends at %lld", witness,
			  (long long)offset, p->name, (long long)p->committed);
	if (offset == p->committed)
		append_record(p, id, witness);
	else if (p->records[offset] != id)
		violation(invariant, "%s: offset %lld of %s holds record %llx, but %llx was committed there", witness,
			  (long long)offset, p->name, (unsigned long long)id, (unsigned long long)p->records[offset]);
}

static void check_gap(struct partition *p, int64_t from, int64_t to, const char *invariant, const char *witness)
{
	for (int64_t offset = from; offset < to; offset++) {
		if (offset == p->committed && offset < p->given_up_below)	/* a repair has left the offset empty */
			append_record(p, RECORD_ABORT_MARKER, witness);
		else if (offset < p->floor && offset >= p->given_up_below)
			history_check(p, offset, RECORD_ABORT_MARKER, invariant, witness);
		else if (record_may_be_compacted(p, offset))
			count(compacted_records);
		else if (offset >= p->given_up_below && (!p->topic->compacted || offset >= p->log_start))
			violation(invariant, "%s: %s continues at offset %lld instead of %lld", witness, p->name,
				  (long long)to, (long long)offset);
	}
}

/* OFFSET-ONCE */
static void check_floor(const struct partition *p, const struct batch_head *header, const char *witness)
{
	if (header->records == 0 || (header->attributes & BATCH_CONTROL))
		return;
	if (header->base_offset < p->floor && header->leader_epoch > p->floor_epoch)
		violation("OFFSET-ONCE", "%s: a new record of %s has offset %lld, and the lost ones had reached %lld",
			  witness, p->name, (long long)header->base_offset, (long long)p->floor);
}

int64_t history_check_batches(struct partition *p, struct bytes batches, int64_t from, int64_t to,
			      const char *invariant, const char *witness)
{
	size_t left = batches.len > 0 ? (size_t)batches.len : 0;
	const uint8_t *at = batches.p, *batch;
	struct batch_head header;
	int err;

	while ((err = batch_next(&at, &left, &header, &batch)) == OK && batch_crc_ok(batch, &header)) {
		struct batch_records records;
		struct batch_record r;

		check_floor(p, &header, witness);
		batch_records_init(&records, &header, batch + BATCH_HEAD, header.bytes - BATCH_HEAD);
		while (batch_records_next(&records, &r) == OK) {
			if (r.offset < from || r.offset >= to)
				continue;
			check_gap(p, from, r.offset, invariant, witness);
			history_check(p, r.offset, record_read_id(batch, &header, &r), invariant, witness);
			tiers_note_timestamp(p, r.offset, header.max_timestamp);
			from = r.offset + 1;
		}
		int64_t end = batch_last_offset(&header) < to ? batch_last_offset(&header) + 1 : to;

		check_gap(p, from, end, invariant, witness);
		from = end > from ? end : from;
	}
	if (err != E_NOENT && err != E_SHORT)
		violation(invariant, "%s: %s has a damaged batch at offset %lld", witness, p->name, (long long)from);
	return from;
}

int32_t history_leader_of(const struct partition *p, int32_t epoch)
{
	for (uint32_t i = p->n_leaders; i-- > 0;)
		if (p->leaders[i].epoch == epoch)
			return p->leaders[i].broker_id;
	return 0;
}

void history_check_leader(struct partition *p, int32_t epoch, int32_t broker_id)
{
	int32_t known = history_leader_of(p, epoch);

	if (known != 0 && known != broker_id)
		violation("ONE-LEADER", "brokers %d and %d both lead %s in epoch %d", known, broker_id, p->name, epoch);
	if (known != 0)
		return;
	must(epoch >= 0 && p->n_leaders < EPOCHS_MAX);
	p->leaders[p->n_leaders].epoch = epoch;
	p->leaders[p->n_leaders++].broker_id = broker_id;
}
