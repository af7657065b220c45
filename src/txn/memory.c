/*
 * memory.c - transactions.memory.bytes, which all shards of a process share; see txn.h.
 *
 * Jobs such as Flink's use each transactional id once. Near the limit, ids without an open transaction therefore expire
 * early, the idlest first. An id that was used more than once belongs to an application that may only be pausing: it
 * goes after the others, and only after a day. Until an id may go, new ones are refused instead.
 */
#include "txn/store.h"

#include "base/minmax.h"

#define UNUSED_IDLE_MS INT64_C(60000)		/* before an id may go that has not had a transaction */
#define USED_IDLE_MS INT64_C(600000)		/* that has had one */
#define REUSED_IDLE_MS INT64_C(86400000)	/* that has had more, or a second producer */
#define EVICTIONS_MAX 10000			/* of one call */
#define ASSURED_LIST_BYTES 1024			/* of every transaction */

int64_t txn_id_bytes(struct str id)
{
	return (int64_t)sizeof(struct txn) + id.len;
}

static bool count_refusal(struct txn_env *env, bool fits)
{
	env->refused_for_memory += !fits;
	return fits;
}

bool txn_has_memory_for_id(struct txn_env *env, struct str id)
{
	return count_refusal(env, env->memory_bytes + txn_id_bytes(id) <= env->memory_bytes_max);
}

/* However much the ids take, the lists have a quarter of the limit. */
bool txn_has_memory_for_list(struct txn_env *env, int64_t old_bytes, int64_t new_bytes)
{
	int64_t more = new_bytes - old_bytes;

	return count_refusal(env, new_bytes <= ASSURED_LIST_BYTES ||
				  env->memory_bytes + more <= env->memory_bytes_max ||
				  env->list_bytes + more <= env->memory_bytes_max / 4);
}

static struct timers *queue_of(const struct txn *t)
{
	return &t->shard->env->idle[t->queued_as_reused];
}

void txn_idle_end(struct txn *t)
{
	timers_stop(queue_of(t), &t->evictable);
	if (queue_of(t)->n == 0)
		timers_release(queue_of(t));
	t->shard->env->evicting_bytes -= t->evicting ? txn_id_bytes(t->id) : 0;
	t->evicting = false;
}

void txn_idle_begin(struct txn *t)
{
	int64_t idle_ms = t->reused ? REUSED_IDLE_MS : t->m.state == TXN_EMPTY ? UNUSED_IDLE_MS : USED_IDLE_MS;
	int64_t now_ms = t->shard->wall_ms - t->shard->expiry_lag_ms, since_ms = t->m.updated_ms;

	since_ms = since_ms < 0 ? 0 : min(since_ms, now_ms);	/* it may be another host's clock */
	t->queued_as_reused = t->reused;
	timers_set(queue_of(t), &t->evictable, t->shard->mono_ms - (now_ms - since_ms) + idle_ms);
}

void txn_evict_idle(struct txn_env *env, int64_t mono_ms)
{
	int64_t wanted_bytes = env->memory_bytes_max - env->memory_bytes_max / 8;

	for (int i = 0; i < EVICTIONS_MAX && env->memory_bytes - env->evicting_bytes > wanted_bytes; i++) {
		struct gtimer *idlest = timers_due(&env->idle[false], mono_ms);

		if (!idlest && !(idlest = timers_due(&env->idle[true], mono_ms)))
			return;
		struct txn *t = SMAP_OF(idlest, struct txn, evictable);

		t->evicting = true;
		env->evicting_bytes += txn_id_bytes(t->id);
		env->evicted++;
		timers_set(&t->shard->timers, &t->timer, mono_ms);
	}
}
