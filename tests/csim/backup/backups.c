/* backups.c - see backups.h. */
#include "backups.h"

#include <stdio.h>

#include "../careless/careless.h"

struct backups backups;

static struct sim_event disaster, loss, outage;

const char *backups_settings(void)
{
	static char settings[120];

	if (!backups.is_used)
		return settings;
	backups.retention_ms = one_in(3) ? BACKUPS_WEEK_MS : (uint32_t)random_between(500, 6000);
	snprintf(settings, sizeof settings, "backup.interval.ms=%u\nbackup.retention.ms=%u\n%s",
		 200U << random_below(4), backups.retention_ms,
		 backups.retention_ms % 2 == 1 || backups.misses_tombstones ? "backup.wait.max.ms=0\n" : "");
	return settings;
}

static void on_disaster(struct sim_event *e)
{
	backups.is_due = points_count() > 0 && !copy_is_this_process();
	if (points_count() == 0)
		sim_at(&world.sim, e, 500 * MS);
}

static void lose_object(struct sim_event *e)
{
	if (world.phase != PHASE_FAULTS || backups.has_struck || copy_is_this_process())
		return;
	for (uint32_t i = 0, first = random_below(bucket.n + 1); i < bucket.n; i++) {
		const char *key = bucket.objects[(first + i) % bucket.n]->key;

		if (strstr(key, "/backup/")) {
			count(lost_backup_objects);
			objects_lose(objects_original(key)->key, one_in(3));
			break;
		}
	}
	sim_at(&world.sim, e, random_between(10 * MS, 2 * SECONDS));
}

static void keep_store_down(struct sim_event *e)
{
	if (world.phase != PHASE_FAULTS)
		return;
	bucket.faults.down = true;
	sim_at(&world.sim, e, 10 * MS);
}

void backups_on_phase(void)
{
	if (!backups.is_used || world.phase != PHASE_FAULTS)
		return;
	if (backups.misses_tombstones) {
		outage.run = keep_store_down;
		sim_at(&world.sim, &outage, 3 * SECONDS);
		return;
	}
	disaster.run = on_disaster;
	loss.run = lose_object;
	if (careless.kind == CARELESS_NONE && !one_in(3))
		sim_at(&world.sim, &disaster, random_between(0, 12 * SECONDS));
	if (one_in(3))
		sim_at(&world.sim, &loss, random_between(0, 4 * SECONDS));
}

const char *backups_unfinished(void)
{
	if (!backups.is_used)
		return NULL;
	backups.has_goal = true;
	const char *what = points_unfinished();

	backups.is_due = backups.has_caught_up = !what && !copy_is_this_process();
	return what ? what : "the disaster";
}
