/*
 * groups_compact.c - keeps the log of a coordinator partition short: what lives is written again (group/shard.h), then
 * the log begins there, and retention deletes the segments before it.
 */
#include "broker/coordinator/groups.h"

#define LOOK_US UINT64_C(10000000)	/* between two looks whether one is due */
#define STEP_US UINT64_C(200000)	/* between two writes: clients go first */
#define REST_US UINT64_C(1000000)	/* with nothing to write: a group rebalances, the disk is at work */
#define LATER_US UINT64_C(60000000)

static uint64_t now_us(struct gproc *p)
{
	return p->env->clock->mono_us(p->env->clock);
}

void groups_compact_later(struct gshard *sh)
{
	sh->compact_us = now_us(sh->p) + LATER_US;
}

/* P4. Not up to the log's end: where clients commit all the time, something there is always on its way. */
static bool is_safe(struct gshard *sh)
{
	struct part_view view;

	return part_view(sh->p->env->table, sh->slot, &sh->topic, &view) == OK && view.generation == sh->generation &&
	       view.high_watermark >= sh->compact_end && view.synced >= sh->compact_end;
}

void groups_compact(struct gshard *sh)
{
	struct role_env *env = sh->p->env;
	uint64_t wake = 0;

	sh->compact_us = now_us(sh->p) + LOOK_US;
	if (sh->compact_from < 0) {
		if (!shard_compact_due(sh->s))
			return;
		sh->compact_from = sh->end;
		shard_compact_begin(sh->s);
	}
	if (sh->compact_end < 0 && shard_compact(sh->s))
		sh->compact_end = sh->end;
	sh->compact_us = now_us(sh->p) + (shard_writing(sh->s) ? STEP_US : REST_US);
	if (sh->compact_end < 0 || !is_safe(sh))
		return;
	int err = part_set_log_start(env->table, sh->slot, sh->compact_from, &wake);

	bell_mark_mask(env->bells, wake, sh->slot);
	if (err != E_AGAIN)
		sh->compact_from = sh->compact_end = -1;
}
