/* backups.c - see backups.h. */
#include "backups.h"

#include <stdio.h>

#include "../careless/careless.h"
#include "backup/format.h"
#include "base/assert.h"
#include "group/shard.h"
#include "meta/backups.h"

struct backups backups;

static struct sim_event disaster;
static bool has_goal, has_snapshot;
static uint64_t snapshots_since_goal, offset_indexes_since_goal;

const char *backups_settings(void)
{
	static char settings[100];

	if (backups.is_used)
		snprintf(settings, sizeof settings, "backup.interval.ms=%u\n", 200U << random_below(4));
	return settings;
}

static void on_disaster(struct sim_event *e)
{
	backups.is_due = has_snapshot && !copy_is_this_process();
	if (!has_snapshot)
		sim_at(&world.sim, e, 500 * MS);
}

/* A careless operator rewrites the history, so the backup is compared with it only when it has caught up. */
void backups_on_phase(void)
{
	disaster.run = on_disaster;
	if (backups.is_used && world.phase == PHASE_FAULTS && careless.kind == CARELESS_NONE && !one_in(4))
		sim_at(&world.sim, &disaster, random_between(0, 12 * SECONDS));
}

static bool has_committer_group(const struct tier_key *key)
{
	const struct meta_topic *t = meta_topic(world.meta, STR("__consumer_offsets"));

	return t && uuid_eq(&t->id, &key->topic_id) &&
	       key->partition == group_partition(STR(COMMITTER_GROUP), INTERNAL_PARTITIONS);
}

void backups_note_put(const struct sim_object *object)
{
	static const struct uuid backup_id = { { [15] = 1 } };
	struct backup_index index;
	struct arena arena;
	struct tier_key key;

	if (!backup_key_parse(&backup_id, str_of(object->key), &key) || key.kind != TIER_MANIFEST)
		return;
	has_snapshot |= uuid_is_zero(&key.topic_id);
	snapshots_since_goal += has_goal && uuid_is_zero(&key.topic_id);
	offset_indexes_since_goal += has_goal && has_committer_group(&key);
	for (uint32_t i = 0; i < world.n_partitions; i++) {
		const struct partition *p = &world.partitions[i];

		if (uuid_is_zero(&key.topic_id) || !uuid_eq(&p->topic->id, &key.topic_id) || p->index != key.partition)
			continue;
		bool is_same = uuid_eq(&backups.stored[i].topic_id, &key.topic_id);

		arena_init(&arena, BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
		must(backup_decode_index((struct bytes){ object->p, (int32_t)object->bytes }, &arena, &index) == OK);
		trace(p->name, "backup: index %llu has [%lld, %lld), in the tier up to %lld, %d pieces, %d histories",
		      (unsigned long long)key.name.version, (long long)index.start, (long long)index.end,
		      (long long)index.tier_end, index.pieces_n, index.histories_n);
		if (!is_same || key.name.version > backups.stored[i].sequence || (key.name.version ==
		    backups.stored[i].sequence && index.end < backups.stored[i].end))
			backups.stored[i].end = index.end;
		if (!is_same || key.name.version > backups.stored[i].sequence) {
			backups.stored[i].sequence = key.name.version;
			backups.stored[i].is_abandoned = false;
		}
		backups.stored[i].topic_id = key.topic_id;
		arena_release(&arena);
	}
}

void backups_note_loss(const struct partition *p, int64_t offset)
{
	backups.stored[p - world.partitions].is_abandoned |= backups.stored[p - world.partitions].end > offset;
}

const char *backups_unfinished(void)
{
	static char what[80];

	if (!backups.is_used)
		return NULL;
	for (uint32_t i = 0; i < world.n_partitions && !has_goal; i++)
		backups.stored[i].wanted = world.partitions[i].committed;
	if (!has_goal && world.commits_offsets)
		backups.wanted_offset = group_acknowledged();
	has_goal = true;
	for (uint32_t i = 0; i < world.n_partitions; i++) {
		const struct partition *p = &world.partitions[i];

		if (!quorum_partition(p) ||
		    (uuid_eq(&backups.stored[i].topic_id, &p->topic->id) && backups.stored[i].end <= p->committed &&
		     !backups.stored[i].is_abandoned &&
		     (backups.stored[i].end >= backups.stored[i].wanted || backups.stored[i].end == p->committed)))
			continue;
		snprintf(what, sizeof what, "the backup of %s is behind", p->name);
		return what;
	}
	/* The first may be a late put, and the job of the second may have begun before. */
	if (world.commits_offsets && offset_indexes_since_goal < 3)
		return "the backup of the group's offset is behind";
	backups.is_due = backups.has_caught_up = snapshots_since_goal > 4 && !copy_is_this_process();
	return "no snapshot is stored";
}
