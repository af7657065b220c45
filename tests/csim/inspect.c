/*
 * inspect.c - checks the replicas themselves, after every event of a broker. It reads the partition table, the segment
 * files and the cluster image as one more process of that broker would.
 */
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "meta/image.h"
#include "world.h"

#define READ_BYTES 65536

static void attach_table(struct broker *b)
{
	struct shm *shm = &b->shm.port;
	const void *id, *table;
	size_t bytes;

	must(shm->calls->map_ro(shm, RUN_DIR "/table.id", &id, &bytes) == OK);
	must(shm->calls->map_ro(shm, TABLE_PATH, &table, &bytes) == OK);
	must(part_table_attach((void *)(uintptr_t)table, id, PROC_SUPERVISOR, &b->disk.disk, &b->lock.port, LOG_DIR,
			       NULL, NULL, &b->table) == OK);
}

void inspect_detach(struct broker *b)
{
	if (b->table)
		part_table_free(b->table);
	b->table = NULL;
	sim_shm_reset(&b->shm);
	memset(b->replicas, 0, sizeof b->replicas);
}

/* Compares the records below the high watermark with the history. */
static void verify_records(struct broker *b, struct partition *p, struct replica *r, uint32_t slot)
{
	static uint8_t bytes[READ_BYTES];
	struct disk *d = &b->disk.disk;
	char witness[32];

	snprintf(witness, sizeof witness, "broker %d", b->id);
	while (r->verified < r->view.high_watermark) {
		struct part_range range;
		size_t len = 0;

		/* Fails while a preempted process replaces files; the next event tries again. */
		if (part_read(b->table, slot, &r->view, r->verified, r->view.end, READ_BYTES, true, &range) != OK)
			return;
		must(range.len == 0 || d->calls->pread(d, range.file, bytes, range.len, range.off, &len) == OK);
		part_range_release(b->table, &range);
		int64_t next = history_check_batches(p, (struct bytes){ bytes, (int32_t)len }, r->verified,
						     r->view.high_watermark, "REPLICAS-AGREE", witness);

		if (next == r->verified)
			violation("REPLICAS-AGREE", "broker %d has no record at offset %lld of %s, below its high "
				  "watermark %lld", b->id, (long long)next, p->name, (long long)r->view.high_watermark);
		world.result->counters[C_verified] += (uint64_t)(next - r->verified);
		r->verified = next;
	}
}

/* A leader that no later one has followed yet must hold everything that is committed. */
static void check_leader(struct broker *b, struct partition *p, const struct part_view *v)
{
	history_check_leader(p, v->leader_epoch, b->id);
	if (v->leader_epoch > p->last_epoch) {
		trace(p->name, "b%d leads in epoch %d: end=%lld hw=%lld committed=%lld", b->id, v->leader_epoch,
		      (long long)v->end, (long long)v->high_watermark, (long long)p->committed);
		world.result->counters[C_leader_changes] += p->last_epoch >= 0;
		p->last_epoch = v->leader_epoch;
	}
	if (v->leader_epoch == p->last_epoch && v->end < p->committed)
		violation("ACKED-STAYS", "broker %d leads %s in epoch %d with a log that ends at %lld, but %lld "
			  "records are committed", b->id, p->name, v->leader_epoch, (long long)v->end,
			  (long long)p->committed);
}

static void inspect_replica(struct broker *b, struct partition *p, uint32_t slot, const struct uuid *topic_id)
{
	struct replica *r = &b->replicas[p - world.partitions];
	struct part_view v;

	if (part_view(b->table, slot, topic_id, &v) != OK) {
		r->online = false;
		return;
	}
	if (!r->online) {
		trace(p->name, "b%d is online: start=%lld end=%lld hw=%lld epoch=%d", b->id, (long long)v.log_start,
		      (long long)v.end, (long long)v.high_watermark, v.leader_epoch);
	} else if (v.end < r->view.end) {
		count(truncations);
		trace(p->name, "b%d truncates from %lld to %lld", b->id, (long long)r->view.end, (long long)v.end);
	}
	if (!r->online || v.generation != r->view.generation || r->verified < v.log_start)
		r->verified = v.log_start;
	r->online = true;
	r->view = v;
	if (v.log_start > p->log_start)
		p->log_start = v.log_start;
	if (v.log_start > 0 && p->topic->retention_ms < 0)
		violation("ACKED-STAYS", "broker %d starts %s at offset %lld, but the topic has no retention limit",
			  b->id, p->name, (long long)v.log_start);
	verify_records(b, p, r, slot);
	if (v.leader_epoch >= 0)
		check_leader(b, p, &v);
}

void inspect_broker(struct broker *b)
{
	if (!b->running || atomic_load(bell_word(b->bells, BELL_TABLE_GEN)) == 0)
		return;
	if (!b->table)
		attach_table(b);
	for (uint32_t slot = 0; slot < part_slots_end(b->table); slot++) {
		struct part_key key;

		part_slot_key(b->table, slot, &key);
		for (uint32_t i = 0; i < world.n_partitions; i++) {
			struct partition *p = &world.partitions[i];

			if (key.partition == p->index && strcmp(key.topic, p->topic->name) == 0)
				inspect_replica(b, p, slot, &key.topic_id);
		}
	}
}

/* ---- the cluster image ---- */

struct assignment {			/* of a partition, copied from an image */
	int32_t leader, leader_epoch, replicas_n, isr_n;
	char text[120];
};

static int format_ids(char *to, size_t cap, const char *label, const int32_t *ids, int32_t n)
{
	int len = snprintf(to, cap, " %s=", label);

	for (int32_t i = 0; i < n; i++)
		len += snprintf(to + len, cap - (size_t)len, "%d", ids[i]);
	return len;
}

static struct assignment read_assignment(struct broker *b, const struct partition *p)
{
	struct assignment a = { .leader = -1, .text = "unknown" };
	struct shm *shm = &b->shm.port;
	struct image_topic topic;
	struct image_part part;
	struct image *im;
	const void *block;
	char path[64];
	size_t bytes;

	if (!b->running)
		return a;
	snprintf(path, sizeof path, RUN_DIR "/image-%llu",
		 (unsigned long long)atomic_load(bell_word(b->bells, BELL_IMAGE_GEN)));
	if (shm->calls->map_ro(shm, path, &block, &bytes) != OK)
		return a;
	must(image_open(block, bytes, &im) == OK);
	if (image_topic_by_name(im, str_of(p->topic->name), &topic) && image_part(im, &topic, p->index, &part)) {
		a = (struct assignment){ part.leader, part.leader_epoch, part.replicas_n, part.isr_n, "" };
		int len = snprintf(a.text, sizeof a.text, "leader=%d epoch=%d", part.leader, part.leader_epoch);

		len += format_ids(a.text + len, sizeof a.text - (size_t)len, "replicas", part.replicas,
				  part.replicas_n);
		len += format_ids(a.text + len, sizeof a.text - (size_t)len, "isr", part.isr, part.isr_n);
		format_ids(a.text + len, sizeof a.text - (size_t)len, "elr", part.elr, part.elr_n);
	}
	image_close(im);
	shm->calls->unmap(shm, block, bytes);
	return a;
}

const char *inspect_isr_incomplete(struct broker *b)
{
	static char what[200];

	for (uint32_t i = 0; i < world.n_partitions; i++) {
		const struct partition *p = &world.partitions[i];
		struct assignment a = read_assignment(b, p);

		if (a.leader < 0 || a.isr_n < a.replicas_n || !p->topic->created) {
			snprintf(what, sizeof what, "broker %d sees %s as %s", b->id, p->name, a.text);
			return what;
		}
	}
	return NULL;
}

const char *inspect_replicas_differ(void)
{
	static char what[120];

	for (uint32_t i = 0; i < world.n_partitions; i++) {
		const struct partition *p = &world.partitions[i];
		int32_t equal = 0;

		for (uint32_t k = 0; k < world.n_brokers; k++) {
			const struct replica *r = &world.brokers[k].replicas[i];

			equal += r->online && r->view.end == p->committed && r->verified == p->committed;
		}
		if (equal != p->topic->replication_factor) {
			snprintf(what, sizeof what, "%d of %d replicas of %s hold exactly the committed records", equal,
				 p->topic->replication_factor, p->name);
			return what;
		}
	}
	return NULL;
}

void inspect_dump(void)
{
	for (uint32_t i = 0; i < world.n_partitions && tracing; i++) {
		const struct partition *p = &world.partitions[i];

		trace(p->name, "committed=%lld", (long long)p->committed);
		for (uint32_t k = 0; k < world.n_brokers; k++) {
			struct broker *b = &world.brokers[k];
			const struct part_view *v = &b->replicas[i].view;

			trace(p->name, "  b%d image: %s", b->id, read_assignment(b, p).text);
			if (b->replicas[i].online)
				trace(p->name, "     log: epoch=%d start=%lld hw=%lld synced=%lld end=%lld",
				      v->leader_epoch, (long long)v->log_start, (long long)v->high_watermark,
				      (long long)v->synced, (long long)v->end);
		}
	}
}
