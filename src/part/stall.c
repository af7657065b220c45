/* stall.c - see stall.h. */
#include "part/stall.h"

#include "base/minmax.h"
#include "part/table.h"

void part_set_copy_progress(struct part_table *t, uint32_t slot, struct part_copy_progress progress)
{
	struct part_record *r = part_record(t, slot);
	uint32_t kib = (uint32_t)min((progress.bytes_left + 1023) / 1024, UINT32_MAX - 1);

	if (!r)
		return;
	atomic_store(&r->copy_seconds, progress.seconds_left);
	atomic_store(&r->copy_kib, progress.is_copy ? 1 + kib : 0);
}

struct part_copy_progress part_get_copy_progress(struct part_table *t, uint32_t slot)
{
	struct part_record *r = part_record(t, slot);
	uint64_t kib = r ? atomic_load(&r->copy_kib) : 0;

	if (kib == 0)
		return (struct part_copy_progress){ .seconds_left = -1 };
	return (struct part_copy_progress){ true, (kib - 1) * 1024, atomic_load(&r->copy_seconds) };
}

void part_set_stall(struct part_table *t, uint32_t slot, struct part_stall stall)
{
	struct part_record *r = part_record(t, slot);

	if (r)
		atomic_store_explicit(&r->stall, (uint64_t)stall.seconds << 32 | stall.reason, memory_order_relaxed);
}

struct part_stall part_get_stall(struct part_table *t, uint32_t slot)
{
	struct part_record *r = part_record(t, slot);
	uint64_t word = r ? atomic_load_explicit(&r->stall, memory_order_relaxed) : 0;

	if ((uint32_t)word >= PART_STALL_REASONS)
		word = 0;
	return (struct part_stall){ (uint32_t)word, (uint32_t)(word >> 32) };
}

const char *part_stall_text(enum part_stall_reason reason)
{
	switch (reason) {
	case PART_STALL_UNREACHABLE:
		return "its leader does not respond; check that broker, its advertised.listeners and the network";
	case PART_STALL_REFUSED:
		return "its leader responds with an error; see the log of that broker";
	case PART_STALL_DISK_FULL:
		return "its disk is full; add space, or delete data";
	case PART_STALL_NOT_STORED:
		return "the leader's records cannot be stored; see the log of this broker";
	case PART_STALL_NOT_OPEN:
		return "its log is offline or cannot be opened; see the log of this broker";
	case PART_STALL_TRUNCATING:
		return "its log is truncated again and again; see the log of this broker";
	case PART_STALL_THROTTLED:
		return "it is throttled; raise the leader and follower replication.throttled.rate";
	case PART_STALL_NOT_ADMITTED:
		return "its leader neither sends records nor adds it to the ISR; check the quorum and that broker";
	case PART_NOT_STALLED:
	case PART_STALL_REASONS:
		break;
	}
	return "";
}
