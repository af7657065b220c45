/* restore.c - see restore.h. */
#include "controller/restore.h"

#include "base/array.h"
#include "base/assert.h"
#include "base/mutant.h"
#include "controller/partition.h"
#include "meta/level.h"
#include "meta/mirrors.h"

#define VALUE_MAX (1U << 20)
#define ZXID_LEAP (INT64_C(1) << 31)	/* less than --force-new-quorum leaves out */

static void write_restore(struct control *x, const struct meta_restore *next, int32_t version)
{
	struct buf value;

	buf_init(&value, VALUE_MAX);
	meta_put_restore(&value, next);
	control_op(x, x->m->restore.present ? META_SET : META_CREATE, STR(META_RESTORE_PATH), &value, version);
}

/* With room for `more` brokers. */
static struct meta_restore copy_restore(struct control *x, uint32_t more)
{
	struct meta_restore copy = x->m->restore;

	copy.brokers = control_alloc(x, (size_t)copy.brokers_n + more, sizeof *copy.brokers);
	for (uint32_t i = 0; i < copy.brokers_n; i++)
		copy.brokers[i] = x->m->restore.brokers[i];
	return copy;
}

static void await_broker(struct meta_restore *r, int32_t id)
{
	if (meta_restore_state(r, id) == RESTORE_UNKNOWN)
		r->brokers[r->brokers_n++] = (struct restore_broker){ id, RESTORE_AWAITED };
}

void restore_begin(struct control *x, int32_t broker)
{
	struct restore_broker first = { broker, RESTORE_AWAITED };
	struct meta_restore begun = { .resetting = true, .brokers = &first, .brokers_n = broker >= 0 };

	write_restore(x, &begun, broker >= 0 && x->m->restore.present ? x->m->restore.version : -1);
}

/* The copy of an earlier release has no era, and so no generation; there the zxid has leapt since the last record. */
static bool was_forced(const struct meta *m, int64_t generation, int64_t zxid)
{
	int64_t written = 0;

	if (m->eras.n > 0)
		return generation != m->eras.generation;
	for (const struct meta_broker *b = m->brokers; b < array_end(m->brokers, m->brokers_n); b++)
		if (b->state.present && b->state.mzxid > written)
			written = b->state.mzxid;
	return generation != 0 && written != 0 && zxid - written >= ZXID_LEAP;
}

void restore_begin_era(struct control *x, int64_t id, int64_t generation, int64_t zxid)
{
	bool forced = was_forced(x->m, generation, zxid);
	struct buf value;

	buf_init(&value, VALUE_MAX);
	meta_put_next_era(&value, &x->m->eras, id, generation, forced);
	/* A former leader's late write would erase its successor's era, and brokers would take that for a restore. */
	if (x->m->eras.present)
		control_op(x, META_SET, STR(META_ERAS_PATH), &value, x->m->eras.version);
	else
		control_op(x, META_CREATE, STR(META_ERAS_PATH), &value, -1);
	if (forced)
		restore_begin(x, -1);
}

void restore_open(struct control *x)
{
	struct meta_restore next = copy_restore(x, x->m->brokers_n);

	must(next.resetting);
	/* A broker that has not seen the restore yet may be adding partitions. They must not escape the reset. */
	if (x->m->topics_n > 0)
		control_touch_topics(x);
	next.resetting = false;
	for (const struct meta_broker *b = x->m->brokers; b < array_end(x->m->brokers, x->m->brokers_n); b++)
		if (meta_broker_known(b))
			await_broker(&next, b->id);
	write_restore(x, &next, next.version);
}

static void write_state(struct control *x, struct meta_restore *next, int32_t broker, enum restore_state state)
{
	await_broker(next, broker);
	for (uint32_t i = 0; i < next->brokers_n; i++)
		if (next->brokers[i].id == broker)
			next->brokers[i].state = state;
	write_restore(x, next, next->version);
}

void restore_finish_declaring(struct control *x, int32_t leader_epoch, const int32_t *brokers, uint32_t brokers_n)
{
	struct meta_restore next = copy_restore(x, brokers_n + 1);

	if (leader_epoch > next.leader_epoch)
		next.leader_epoch = leader_epoch;
	for (uint32_t i = 0; i < brokers_n; i++)
		await_broker(&next, brokers[i]);
	write_state(x, &next, x->node, RESTORE_DECLARED);
}

void restore_give_up(struct control *x, int32_t broker)
{
	struct meta_restore next = copy_restore(x, 1);

	write_state(x, &next, broker, RESTORE_GIVEN_UP);
}

static int32_t count_staying_replicas(const struct meta_part *p)
{
	return p->replicas.n - __builtin_popcount(p->removing);
}

/* As one that a reassignment removes, so that it goes only when the replicas of the copy have its records. */
bool restore_declare_replica(struct control *x, const struct meta_topic *t, int32_t index)
{
	struct meta_part p = t->parts[index];

	must(meta_restore_is_open(&x->m->restore));	/* RESTORE-1: no leader is elected without this replica */
	if (p.version < 0 || !partition_is_reset(&p) || meta_ids_has(&p.replicas, x->node) ||
	    p.replicas.n == META_REPLICAS_MAX || mutant(UNLISTED_REPLICAS_IGNORED))
		return false;
	if (count_staying_replicas(&p) >= count_staying_replicas(&t->parts[0]))
		p.removing |= (uint16_t)(1U << p.replicas.n);
	p.replicas.v[p.replicas.n++] = x->node;
	return partition_propose(x, t, index, &p);
}

void restore_grow_topic(struct control *x, const struct meta_topic *t, int32_t partitions)
{
	struct meta_part p = { .leader = -1, .replicas = { .v = { x->node }, .n = 1 }, .min_isr = t->parts[0].min_isr,
			       .synced = t->parts[0].synced };
	struct buf value;

	must(meta_restore_is_open(&x->m->restore) && partitions > t->parts_n);
	control_touch_topics(x);
	meta_put_mirror_topic(&value, &t->id, partitions, t->directory, &t->origin, t->mirror);
	control_op(x, META_SET, control_path(x, "/topics", str_of(t->name), -1), &value, t->version);
	for (int32_t index = t->parts_n; index < partitions; index++) {
		buf_init(&value, VALUE_MAX);
		meta_put_part(&value, &p);
		control_op(x, META_CREATE, control_path(x, "/topics", str_of(t->name), index), &value, -1);
	}
}

void restore_pause_cleanup(struct control *x)
{
	const struct meta_conf *now = meta_conf(x->m, "brokers", STR(""));
	struct str *kv = control_alloc(x, 2 * ((size_t)(now ? now->kv_n : 0) + 1), sizeof *kv);
	size_t n = 0;

	for (size_t i = 0; now && i < now->kv_n; i++) {
		if (strcmp(now->kv[2 * i], META_CLEANUP_PAUSED) == 0)
			continue;
		kv[n++] = str_of(now->kv[2 * i]);
		kv[n++] = str_of(now->kv[2 * i + 1]);
	}
	kv[n++] = STR(META_CLEANUP_PAUSED);
	kv[n++] = STR("true");
	control_put_conf(x, "brokers", STR(""), kv, (uint32_t)(n / 2));
}
