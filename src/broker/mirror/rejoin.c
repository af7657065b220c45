/*
 * rejoin.c - removes from an adopted partition what only this cluster has. See copier.h.
 *
 * Nothing is appended meanwhile, so each leader can tell from its log end whether that is still to be done. Followers
 * truncate as after an unclean election. When all have, the manager ends the adoption, with a new leader epoch.
 */
#include "base/assert.h"
#include "broker/mirror/copier.h"

static const char cannot_be_cut[] = "The partition cannot be adopted: its own records are tiered, or it is compacted "
				    "and contains older records than the source. Delete the topic here to copy it "
				    "again.";

bool rejoin_has_own_records(const struct copy_partition *p)
{
	return p->topic->is_adopting && p->end > p->parting && p->end > p->approved_end;
}

/* A compacted log is emptied, because its own records may have displaced others. The source must have those. */
static bool may_cut(const struct copy_partition *p, const struct part_view *view)
{
	return (view->tier_start == view->tier_end || view->tier_end <= p->parting) &&
	       !(p->topic->keeps_start && p->topic->tombstone_ms >= 0);
}

static int64_t choose_end(const struct copy_partition *p, const struct part_view *view)
{
	/* Another replica may have done that compaction, before this one copied from it. */
	if (p->topic->tombstone_ms >= 0)
		return 0;
	/* If no record stays, the log start here says nothing about the source, which may have older records. */
	return p->parting <= view->log_start && view->tier_end == 0 ? 0 : p->parting;
}

bool rejoin_partition(struct copy_partition *p, const struct part_view *view)
{
	struct role_env *env = p->topic->copier->process->env;

	must(p->topic->is_adopting);	/* MIRROR-4, COPY-3 */
	p->is_rejoined = view->end <= p->parting && p->has_enough_replicas && partition_is_settled(p, view);
	p->error = NULL;
	if (view->end <= p->parting)
		return !p->is_rejoined && p->has_enough_replicas;
	if (!may_cut(p, view)) {
		p->error = cannot_be_cut;
		return false;
	}
	if (rejoin_has_own_records(p))
		return false;
	int64_t end = choose_end(p, view);
	int err = part_truncate_adopted(env->table, p->slot, p->leader_epoch, end);

	if (err == E_RANGE)
		p->error = cannot_be_cut;
	if (err != OK)
		return false;
	bell_mark(env->bells, PROC_STORAGE, p->slot);
	mirror_log(p->topic->copier->mirror, LOG_WARN, "an adopted partition is truncated",
		   "partition=%s-%d from=%lld to=%lld", p->topic->name, p->index, (long long)view->end, (long long)end);
	return true;
}
