/*
 * txn_barrier.c - keeps commits from writing their markers while the partitions are cut for a restore point, so that
 * each transaction is whole or absent there (broker/backup_waits.h).
 *
 * The barrier begins when all shards of this broker are loaded. Commits that had begun by then go on, and it is drained
 * when they have their markers. Later ones wait until the tier process lifts it, or until the first has waited for
 * BACKUP_BARRIER_US, which breaks it. So does a shard that comes or goes, since it may bring half-done commits.
 */
#include "base/assert.h"
#include "base/mutant.h"
#include "broker/backup_waits.h"
#include "broker/coordinator/groups.h"

static _Atomic uint64_t *word(const struct gproc *p, enum bell_word which)
{
	return bell_word(p->env->bells, which);
}

/* It differs after any change of a shard's state. 0: one is loading. */
static uint64_t stamp_shards(const struct gproc *p)
{
	const struct coordinator *c = &p->txn.coordinator;
	uint64_t stamp = 1;

	for (int32_t i = 0; i < c->partitions; i++) {
		if (c->shards[i].state == G_LOADING)
			return 0;
		stamp += 2 * c->shards[i].life + (c->shards[i].state == G_READY);
	}
	return stamp;
}

static void resume_commits(struct gproc *p)
{
	if (!p->txn.barrier.has_waiters)
		return;
	p->txn.barrier.has_waiters = false;
	p->env->loop->calls->timer_stop(p->env->loop, &p->txn.barrier.timer);
	txn_completion_retry(p);
}

static void on_timeout(struct loop_timer *timer)
{
	struct gproc *p = timer->user;

	atomic_store(word(p, BELL_BARRIER_BROKEN), p->txn.barrier.round);
	resume_commits(p);
}

static void announce_drained(const struct gproc *p)
{
	atomic_store(word(p, BELL_BARRIER_DRAINED), p->txn.barrier.round);
	bell_nudge(p->env->bells, PROC_TIER);
}

uint64_t txn_barrier_add_commit(struct gproc *p)
{
	p->txn.barrier.open++;
	return ++p->txn.barrier.commits;
}

void txn_barrier_remove_commit(struct gproc *p, uint64_t number)
{
	struct txn_barrier *b = &p->txn.barrier;

	must(b->open > 0 && (number > b->last_early || b->early > 0));
	b->open--;
	if (number <= b->last_early && --b->early == 0 && b->round != 0 && stamp_shards(p) == b->shards)
		announce_drained(p);
}

bool txn_barrier_holds(struct gproc *p, uint64_t number)
{
	struct txn_barrier *b = &p->txn.barrier;
	uint64_t asked = atomic_load(word(p, BELL_BARRIER_ASKED));

	if (asked == 0 || asked == atomic_load(word(p, BELL_BARRIER_BROKEN)))
		return false;
	if (asked != b->round || stamp_shards(p) != b->shards) {	/* an earlier process may have drained it */
		if (asked == atomic_load(word(p, BELL_BARRIER_DRAINED)))
			atomic_store(word(p, BELL_BARRIER_BROKEN), asked);
		return false;
	}
	if (number <= b->last_early || mutant(BARRIER_HOLDS_NOTHING) || mutant(NO_BARRIER))
		return false;
	if (!b->has_waiters) {
		b->timer.fire = on_timeout;
		b->timer.user = p;
		p->env->loop->calls->timer_set(p->env->loop, &b->timer, BACKUP_BARRIER_US);
	}
	b->has_waiters = true;
	return true;
}

void txn_barrier_poll(struct gproc *p)
{
	struct txn_barrier *b = &p->txn.barrier;
	uint64_t asked = atomic_load(word(p, BELL_BARRIER_ASKED));

	if (asked == 0 && b->round == 0)
		return;
	uint64_t shards = stamp_shards(p);
	bool is_drained = asked == atomic_load(word(p, BELL_BARRIER_DRAINED));

	if (asked != b->round || shards != b->shards) {
		b->round = 0;
		resume_commits(p);
	}
	if (asked == 0 || is_drained || shards == 0 || p->im_gen != atomic_load(word(p, BELL_IMAGE_GEN)))
		return;
	if (b->round == 0) {
		b->round = asked;
		b->shards = shards;
		b->last_early = b->commits;
		b->early = b->open;
	}
	if (b->early == 0 || mutant(BARRIER_DRAINS_NOTHING) || mutant(NO_BARRIER))
		announce_drained(p);
}

void txn_barrier_release(struct gproc *p)
{
	resume_commits(p);
}
