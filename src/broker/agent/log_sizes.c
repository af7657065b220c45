/* log_sizes.c - see log_sizes.h. */
#include "broker/agent/log_sizes.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/minmax.h"
#include "base/vector.h"

#define MAX_AGE_US 60000000
#define PATH_BYTES 4400

struct closed_segments {
	struct uuid topic_id;		/* zero: never measured */
	int32_t partition;
	uint64_t generation, active_base;
	int64_t log_start;
	uint64_t measured_us, bytes;
};

struct listing {
	struct disk *disk;
	char directory[PATH_BYTES];
	char active[32];		/* name of the active segment; names sort as offsets do */
	uint64_t bytes;
};

/* Not through the file cache: the agent would keep deleted segments open. */
static void add_segment(void *ctx, const char *name)
{
	struct listing *listing = ctx;
	struct disk *disk = listing->disk;
	char path[PATH_BYTES + sizeof listing->active];
	size_t len = strlen(listing->active);
	uint64_t bytes;
	int file;

	if (strlen(name) != len || strcmp(name + len - strlen(".log"), ".log") != 0 ||
	    strcmp(name, listing->active) >= 0)
		return;
	snprintf(path, sizeof path, "%s/%.24s", listing->directory, name);
	if (disk->calls->open(disk, path, DISK_RDONLY, &file) != OK)
		return;			/* deleted since it was listed */
	if (disk->calls->size(disk, file, &bytes) == OK)
		listing->bytes += bytes;
	disk->calls->close(disk, file);
}

static struct closed_segments *entry_of(struct log_sizes *sizes, struct role_env *env, uint32_t slot)
{
	if (slot >= sizes->slots)
		vector_extend(sizes->by_slot, sizes->slots, max(part_slots_end(env->table), slot + 1));
	return &sizes->by_slot[slot];
}

static bool measure(struct role_env *env, struct str topic, struct closed_segments *ret)
{
	struct listing listing = { .disk = env->disk };

	snprintf(listing.directory, sizeof listing.directory, "%s/%.*s-%d", env->log_dir, topic.len, topic.p,
		 ret->partition);
	snprintf(listing.active, sizeof listing.active, "%020" PRIu64 ".log", ret->active_base);
	if (env->disk->calls->list(env->disk, listing.directory, add_segment, &listing) != OK)
		return false;
	ret->bytes = listing.bytes;
	return true;
}

int64_t log_sizes_get(struct log_sizes *sizes, struct role_env *env, const struct image_topic *topic, int32_t partition,
		      uint32_t slot, uint64_t deadline_us)
{
	struct part_view view;

	if (slot == PART_SLOT_NONE || part_view(env->table, slot, &topic->id, partition, &view) != OK)
		return -1;
	if (view.segment_base == 0)
		return (int64_t)view.segment_bytes;
	struct closed_segments *known = entry_of(sizes, env, slot);
	struct closed_segments now = { .topic_id = topic->id, .partition = partition, .generation = view.generation,
				       .active_base = view.segment_base, .log_start = view.local_log_start,
				       .measured_us = env->clock->mono_us(env->clock) };
	bool same_replica = uuid_eq(&known->topic_id, &topic->id) && known->partition == partition;
	bool current = same_replica && known->generation == now.generation && known->active_base == now.active_base &&
		       known->log_start == now.log_start && now.measured_us - known->measured_us < MAX_AGE_US;

	if (!current && now.measured_us < deadline_us && measure(env, topic->name, &now))
		*known = now;
	else if (!same_replica)
		return -1;
	return (int64_t)(known->bytes + view.segment_bytes);
}
