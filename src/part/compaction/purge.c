/* purge.c - see purge.h. */
#include "part/compaction/purge.h"

#include "base/minmax.h"
#include "part/table.h"

int64_t part_purge_limit(struct part_table *t, uint32_t slot, uint64_t now_ms, uint64_t silence_ms)
{
	struct part_follower_view v[PART_FOLLOWERS_MAX];
	int64_t limit = INT64_MAX;

	for (uint32_t i = part_get_followers(t, slot, now_ms, v); i-- > 0;)
		if (v[i].silent_ms <= silence_ms && v[i].end < limit)
			limit = max(v[i].end, 0);
	return limit;
}

int64_t part_purge_offset(struct part_table *t, uint32_t slot)
{
	struct part_record *r = part_record(t, slot);

	return r ? (int64_t)atomic_load(&r->purged) : 0;
}

bool part_follower_missed_purge(struct part_table *t, uint32_t slot, int32_t id, int64_t offset)
{
	struct part_record *r = part_record(t, slot);

	if (offset >= part_purge_offset(t, slot) || mutant(PURGE_NOT_NOTICED))
		return false;
	uint64_t role = atomic_load(&r->role);
	uint32_t complete = part_role_in_sync(role) | atomic_load(&r->joining) | atomic_load(&r->filling);

	for (int i = 0; i < PART_FOLLOWERS_MAX && part_role_kind(role) == PART_LEADER; i++)
		if (atomic_load(&part_followers_of(t, r)[i].id) == id)
			return !(complete >> i & 1);
	return false;
}

void part_note_purge(struct part_table *t, struct part_record *r, uint64_t offset)
{
	if (offset > atomic_load(&r->purged))
		atomic_store(&r->purged, offset);
	for (int i = 0; i < PART_FOLLOWERS_MAX && part_role_kind(atomic_load(&r->role)) == PART_LEADER; i++)
		if (atomic_load(&part_followers_of(t, r)[i].end) < (int64_t)offset)
			atomic_fetch_and(&r->filling, ~(1U << i));
}

bool part_purge_is_unsaved(struct part_record *r)
{
	return atomic_load(&r->purged) > (atomic_load(&r->purged_saved) & ~PART_PURGE_NO_FILE);
}

int part_save_purge(struct part_table *t, uint32_t slot, struct part_record *r, uint64_t offset)
{
	uint64_t purged = atomic_load(&r->purged), saved = atomic_load(&r->purged_saved);
	struct log_path directory;

	offset = max(offset, purged);
	if (!(saved & PART_PURGE_NO_FILE) && offset <= saved)
		return OK;
	log_path_folder(&directory, t->log_dir, part_name(t, slot), atomic_load(&r->partition));
	int err = log_purged_write(t->disk, directory.s, (int64_t)offset);

	if (!err)
		err = t->disk->calls->sync_dir(t->disk, directory.s);
	if (!err)
		atomic_store(&r->purged_saved, offset);
	return err;
}
