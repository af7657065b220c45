/*
 * reserve.c - has the housekeeping thread reserve blocks ahead of active replicas, release them, and check that their
 * segments are still there. One task serves all slots of a look.
 */
#include "base/vector.h"
#include "broker/storage/storage.h"
#include "part/recovery/damage.h"

#define CHECK_TICKS 10			/* between two checks of an active segment */
#define RELEASE_LOOKS 50		/* reserved blocks are released after 5 s without an append */
#define RELEASES_MAX 2			/* by one task; each may wait for a discard */

struct reservation {
	uint32_t slot;
	bool checks_segment, releases;
	struct part_conf conf;
	int err;
};

/*
 * Releasing blocks waits for the file's writeback and, on some file systems, for a discard, with the partition locked.
 * After a short pause that would stall the other replicas, which would then look idle in turn.
 */
static bool is_release_due(struct storage *st, uint32_t slot)
{
	const struct slot *s = storage_slot(st, slot);

	return s->idle_looks == RELEASE_LOOKS && !s->job && s->unsynced == 0 && st->reserver.releases < RELEASES_MAX &&
	       part_has_reserve(st->env->table, slot);
}

bool reserve_add(struct storage *st, uint32_t slot, const struct part_conf *conf)
{
	struct reserver *r = &st->reserver;
	struct slot *s = storage_slot(st, slot);
	uint64_t period = st->ticks / CHECK_TICKS + 1;

	if (s->idle_looks < RELEASE_LOOKS)
		s->idle_looks++;
	if (r->task.is_pending || st->draining)
		return false;
	vector_make_room(r->v, r->n, r->capacity);
	bool releases = is_release_due(st, slot);

	r->releases += releases;
	r->v[r->n++] = (struct reservation){ .slot = slot, .checks_segment = s->checked_tick != period,
					     .releases = releases || st->full, .conf = *conf };
	s->checked_tick = period;
	return true;
}

static void adjust_reserves(struct task *task, const struct housekeeper *h)
{
	struct reserver *r = TASK_OWNER(task, struct reserver);

	for (uint32_t i = 0; i < r->n; i++) {
		struct reservation *each = &r->v[i];

		if (each->checks_segment)
			part_check_active_segment(h->table, each->slot);
		each->err = part_reserve(h->table, each->slot, &each->conf, each->releases);
	}
}

static void on_adjusted(struct task *task, struct storage *st)
{
	struct reserver *r = TASK_OWNER(task, struct reserver);

	for (uint32_t i = 0; i < r->n; i++) {
		const struct reservation *each = &r->v[i];
		struct slot *s = storage_slot(st, each->slot);

		if (each->err != E_NOENT && part_has_reserve(st->env->table, each->slot))
			sync_activate(st, each->slot);
		if (each->err != OK && each->err != E_AGAIN && each->err != E_NOENT && !s->warned) {
			s->warned = true;
			storage_say(st, each->slot, "blocks could not be reserved", each->err, NULL);
		}
	}
	r->n = r->releases = 0;
}

void reserve_submit(struct storage *st)
{
	if (!st->reserver.task.is_pending && st->reserver.n > 0)
		housekeeping_submit(st, &st->reserver.task, adjust_reserves, on_adjusted);
}
