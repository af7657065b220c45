/* history.c - see history.h. */
#include "part/history.h"

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "part/table.h"

#define DIGEST_BYTES 21			/* of a batch's header: up to and including its checksum */
#define TAIL_BYTES (256U << 10)		/* no further batch is read once so much is covered */

/* A digest has the checksum of the last header in its low 32 bits, then one of all headers, then their number. */
#define TAIL_SHIFT 32
#define TAIL_MASK 0x3ffffffU
#define COUNT_SHIFT 58

uint32_t part_digest_batches(int64_t digest)
{
	must(digest >= 0);
	return (uint32_t)(digest >> COUNT_SHIFT);
}

/* Logs that start at different offsets may have only their last batch in common. */
static bool have_equal_tails(int64_t a, int64_t b)
{
	return part_digest_batches(a) == part_digest_batches(b) ? a == b : (uint32_t)a == (uint32_t)b;
}

enum part_kinship part_compare_histories(struct part_history a, struct part_history b)
{
	if (mutant(EPOCH_PROVES_HISTORY))
		return PART_SAME_HISTORY;
	if (a.epoch_id != 0 && b.epoch_id != 0)
		return a.epoch_id == b.epoch_id ? PART_SAME_HISTORY : PART_OTHER_HISTORY;
	if (a.digest == PART_DIGEST_NONE || b.digest == PART_DIGEST_NONE)
		return PART_SAME_HISTORY;
	if (a.digest < 0 || b.digest < 0)
		return PART_NEEDS_DIGEST;
	return have_equal_tails(a.digest, b.digest) ? PART_SAME_HISTORY : PART_OTHER_HISTORY;
}

void part_note_compared(struct part_table *t, uint32_t slot, int32_t leader_epoch)
{
	struct part_record *r = part_record(t, slot);

	if (r)
		atomic_store(&r->compared_epoch, (uint32_t)leader_epoch + 1);
}

bool part_is_uncompared(struct part_table *t, uint32_t slot, int32_t epoch)
{
	struct part_record *r = part_record(t, slot);
	struct part_pub pub;
	uint64_t commit;

	if (!r || !part_online(r) || part_role_kind(atomic_load(&r->role)) != PART_FOLLOWER)
		return false;
	part_peek(r, &pub, &commit);
	return pub.w[W_END] > atomic_load(&r->local_log_start) && part_last_epoch(&pub) <= epoch &&
	       (int64_t)atomic_load(&r->compared_epoch) - 1 <= epoch;
}

static uint32_t select_ids(const struct log_epoch *v, uint32_t n, int32_t after, int64_t end, struct log_epoch *ret,
			   uint32_t max)
{
	uint32_t count = 0, first = n;

	for (; first > 0 && v[first - 1].epoch > after && count < max; first--)
		if (v[first - 1].id != 0 && v[first - 1].start < end)
			count++;
	for (uint32_t i = first, at = 0; at < count; i++)
		if (v[i].id != 0)
			ret[at++] = v[i];
	return count;
}

/* The epochs from `epoch` on, and perhaps earlier ones. The file is read only if the table lacks some. */
static int load_epochs(struct part_table *t, uint32_t slot, int32_t epoch, struct log_epoch recent[PART_EPOCHS],
		       struct log_epoch **ret_v, uint32_t *ret_n)
{
	struct part_record *r = part_record(t, slot);
	struct part_pub pub;

	if (!r || !part_online(r))
		return E_NOENT;
	*ret_v = recent;
	*ret_n = part_recent_epochs(r, &pub, recent);
	if ((uint32_t)pub.w[W_EPOCH] <= *ret_n || epoch >= recent[0].epoch)
		return OK;
	return part_epochs(t, slot, r, ret_v, ret_n);
}

int part_epoch_id(struct part_table *t, uint32_t slot, int32_t epoch, uint32_t *ret)
{
	struct log_epoch recent[PART_EPOCHS], *v;
	uint32_t n;
	int err = load_epochs(t, slot, epoch, recent, &v, &n);

	if (err)
		return err;
	while (n > 0 && v[n - 1].epoch > epoch)
		n--;
	*ret = n > 0 && v[n - 1].epoch == epoch ? v[n - 1].id : 0;
	if (v != recent)
		mem_free(v);
	return OK;
}

int part_later_epoch_ids(struct part_table *t, uint32_t slot, int32_t epoch, int64_t end, struct log_epoch *ret,
			 uint32_t max, uint32_t *ret_n)
{
	struct log_epoch recent[PART_EPOCHS], *v;
	uint32_t n;
	int err = load_epochs(t, slot, epoch, recent, &v, &n);

	if (err)
		return err;
	*ret_n = select_ids(v, n, epoch, end, ret, max);
	if (v != recent)
		mem_free(v);
	return OK;
}

struct tail {
	int64_t start;			/* offset of the first batch that was read */
	uint32_t batches, last_checksum, checksum;
	uint64_t bytes;
};

/* The batches that remain are probably as long as those that were read. */
static void widen_to_tail(struct part_range *cold, const struct tail *tail)
{
	uint64_t before = tail->batches > 0 ? tail->bytes / tail->batches * PART_DIGEST_BATCHES : 0;

	before = min(before, TAIL_BYTES);
	before = min(before, cold->off);
	cold->off -= before;
	cold->len = before + LOG_HEAD_BYTES;
}

/* Adds the batch before the tail. E_RANGE: it is not on this disk as it was written. */
static int extend_tail(struct part_table *t, uint32_t slot, const struct part_view *view, struct tail *tail,
		       struct part_range *ret_cold)
{
	uint8_t bytes[LOG_HEAD_BYTES];
	struct log_head header;
	size_t got = 0;

	if (tail->start <= view->local_log_start || tail->start > view->end)
		return E_RANGE;
	int err = part_read(t, slot, view, tail->start - 1, view->end, 1, true, ret_cold);

	if (err)
		return err;
	uint64_t length = ret_cold->len;

	if (length > 0 && !t->disk->reads_cold_headers &&
	    !t->disk->calls->is_warm(t->disk, ret_cold->file, ret_cold->off, sizeof bytes)) {
		widen_to_tail(ret_cold, tail);
		return E_AGAIN;
	}
	if (length > 0)
		err = t->disk->calls->pread(t->disk, ret_cold->file, bytes, sizeof bytes, ret_cold->off, &got);
	part_range_release(t, ret_cold);
	if (err)
		return err;
	if (got != sizeof bytes || log_head_parse(bytes, &header) != OK || header.base_offset >= tail->start ||
	    log_head_is_compacted(&header))
		return E_RANGE;
	tail->checksum = crc32c(tail->checksum, bytes, DIGEST_BYTES);
	if (tail->batches++ == 0)
		tail->last_checksum = tail->checksum;
	tail->start = header.base_offset;
	tail->bytes += length;
	return OK;
}

int part_read_digest(struct part_table *t, uint32_t slot, const struct part_view *view, int64_t end,
		     uint32_t batches_max, int64_t *ret, struct part_range *ret_cold)
{
	struct tail tail = { .start = end };
	int err = OK;

	*ret = PART_DIGEST_NONE;
	batches_max = min(batches_max, PART_DIGEST_BATCHES);
	do
		err = extend_tail(t, slot, view, &tail, ret_cold);
	while (err == OK && tail.batches < batches_max && tail.bytes < TAIL_BYTES);
	if (err == E_AGAIN || (err != E_RANGE && tail.batches == 0))
		return err;
	if (tail.batches > 0)
		*ret = (int64_t)tail.batches << COUNT_SHIFT | (int64_t)(tail.checksum & TAIL_MASK) << TAIL_SHIFT |
		       tail.last_checksum;
	return OK;
}
