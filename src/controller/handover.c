/* handover.c - see handover.h. */
#include "controller/handover.h"

#include "base/assert.h"
#include "base/mutant.h"
#include "controller/partition.h"
#include "meta/level.h"

bool handover_is_possible(const struct meta_part *p, const struct meta *m, int32_t successor)
{
	const struct meta_broker *from = meta_broker(m, p->leader), *to = meta_broker(m, successor);

	if (m->level.stored < META_LEVEL_RESTORE_POINTS || mutant(NO_HANDOVER))
		return false;
	return from && meta_broker_alive(from) && from != to && meta_broker_eligible(to) &&
	       meta_ids_has(&p->isr, successor) && !meta_ids_has(&to->unreachable, p->leader);
}

void handover_begin(struct meta_part *p, const struct meta *m, int32_t successor)
{
	if (successor < 0)
		return;
	p->hands_over = true;
	p->successor = successor;
	if (!handover_is_possible(p, m, successor))
		handover_complete(p, m);
}

bool handover_is_urgent(const struct meta_part *p, const struct meta *m)
{
	const struct meta_broker *leader = meta_broker(m, p->leader);

	return !meta_broker_eligible(leader) || leader->disk >= META_DISK_SLOW || leader->disk_full ||
	       partition_better_connected_leader(p, m) >= 0;
}

/* A leader with broken links leaves the ISR, as if it were fenced, unless the ISR needs it. It returns if it can. */
void handover_complete(struct meta_part *p, const struct meta *m)
{
	int32_t successor = p->successor;

	must(p->hands_over);
	if (partition_better_connected_leader(p, m) >= 0 && p->isr.n != p->min_isr)
		partition_remove_from_isr(p, p->leader);
	partition_elect(p, successor);
}
