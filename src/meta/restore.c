/* restore.c - see restore.h. */
#include "meta/restore.h"

#include "base/mem.h"
#include "base/minmax.h"
#include "meta/state.h"
#include "wire/mp.h"

#define RESTORE_EPOCHS 1000		/* are left out, for those that a power loss made the brokers forget */

static int read_format(struct mp_reader *r)
{
	(void)mp_array(r);
	int64_t format = mp_int(r);

	return r->bad ? E_BAD : format != META_FORMAT ? E_VERSION : OK;
}

/* ---- eras ---- */

int meta_eras_read(struct meta_eras *eras, const struct meta_change *c)
{
	struct mp_reader r = mp_open(c->value);

	mem_free(eras->v);
	*eras = (struct meta_eras){ .present = !c->deleted, .version = c->version };
	if (c->deleted)
		return OK;
	int err = read_format(&r);

	if (err != OK)
		return err;
	eras->generation = mp_int(&r);
	eras->forced = mp_bool(&r);
	uint32_t n = mp_array(&r) / 2;

	if (r.bad || n == 0 || n > META_ERAS_MAX)
		return E_BAD;
	eras->v = mem_alloc(n * sizeof *eras->v);
	for (uint32_t i = 0; i < n; i++) {
		eras->v[i].id = mp_int(&r);
		eras->v[i].first_zxid = mp_int(&r);
	}
	eras->v[n - 1].first_zxid = c->mzxid;
	eras->n = r.bad ? 0 : n;
	return r.bad ? E_BAD : OK;
}

int64_t meta_current_era(const struct meta_eras *eras)
{
	return eras->n > 0 ? eras->v[eras->n - 1].id : 0;
}

bool meta_eras_contain(const struct meta_eras *eras, int64_t now_zxid, int64_t era, int64_t zxid)
{
	if (zxid == 0 || zxid > now_zxid)
		return zxid == 0;
	for (uint32_t i = 0; i < eras->n; i++)
		if (eras->v[i].id == era)
			return i + 1 == eras->n || zxid < eras->v[i + 1].first_zxid;
	if (eras->n == 0)
		return era == 0;
	/* Before the first era: that of an earlier release, or one that no longer fits into the node. */
	return zxid < eras->v[0].first_zxid && !eras->forced && (era == 0 || eras->n == META_ERAS_MAX);
}

void meta_put_next_era(struct buf *b, const struct meta_eras *eras, int64_t id, int64_t generation, bool forced)
{
	uint32_t first = forced ? eras->n : eras->n == META_ERAS_MAX;

	mp_put_array(b, 4);
	mp_put_int(b, META_FORMAT);
	mp_put_int(b, generation);
	mp_put_bool(b, forced || (eras->forced && first == 0));
	mp_put_array(b, 2 * (eras->n - first + 1));
	for (uint32_t i = first; i < eras->n; i++) {
		mp_put_int(b, eras->v[i].id);
		mp_put_int(b, eras->v[i].first_zxid);
	}
	mp_put_int(b, id);
	mp_put_int(b, 0);
}

/* ---- the restore ---- */

static int read_restore(struct meta_restore *restore, const struct meta_change *c)
{
	struct mp_reader r = mp_open(c->value);

	mem_free(restore->brokers);
	*restore = (struct meta_restore){ .present = !c->deleted, .version = c->version };
	if (c->deleted)
		return OK;
	int err = read_format(&r);

	if (err != OK)
		return err;
	bool resetting = mp_bool(&r);
	int64_t leader_epoch = mp_int(&r);
	uint32_t n = mp_array(&r) / 2;

	restore->brokers = mem_alloc((n + 1) * sizeof *restore->brokers);
	for (uint32_t i = 0; i < n; i++) {
		int64_t id = mp_int(&r), state = mp_int(&r);

		r.bad |= id < 0 || id > INT32_MAX || state < RESTORE_AWAITED || state > RESTORE_GIVEN_UP;
		if (r.bad)
			return E_BAD;
		restore->brokers[i] = (struct restore_broker){ (int32_t)id, (enum restore_state)state };
	}
	if (r.bad || leader_epoch < 0 || leader_epoch > INT32_MAX)
		return E_BAD;
	restore->resetting = resetting;
	restore->leader_epoch = (int32_t)leader_epoch;
	restore->brokers_n = n;
	return OK;
}

enum restore_state meta_restore_state(const struct meta_restore *r, int32_t broker)
{
	for (uint32_t i = 0; i < r->brokers_n; i++)
		if (r->brokers[i].id == broker)
			return r->brokers[i].state;
	return RESTORE_UNKNOWN;
}

bool meta_restore_is_open(const struct meta_restore *r)
{
	for (uint32_t i = 0; i < r->brokers_n; i++)
		if (r->brokers[i].state == RESTORE_AWAITED)
			return true;
	return r->resetting;
}

int32_t meta_restore_first_epoch(const struct meta_restore *r, int32_t leader_epoch)
{
	int32_t seen = max(r->leader_epoch, leader_epoch);

	return seen < INT32_MAX / 2 ? seen + RESTORE_EPOCHS : leader_epoch;
}

void meta_put_restore(struct buf *b, const struct meta_restore *r)
{
	mp_put_array(b, 4);
	mp_put_int(b, META_FORMAT);
	mp_put_bool(b, r->resetting);
	mp_put_int(b, r->leader_epoch);
	mp_put_array(b, 2 * r->brokers_n);
	for (uint32_t i = 0; i < r->brokers_n; i++) {
		mp_put_int(b, r->brokers[i].id);
		mp_put_int(b, r->brokers[i].state);
	}
}

/* ---- the metadata cache ---- */

bool meta_restore_covers(struct str path)
{
	return str_is(path, META_ERAS_PATH) || str_is(path, META_RESTORE_PATH);
}

int meta_restore_apply(struct meta *m, const struct meta_change *c)
{
	if (str_is(c->path, META_ERAS_PATH))
		return meta_eras_read(&m->eras, c);
	m->conf_stamp++;		/* retention waits for an open restore, and every partition is planned again */
	return read_restore(&m->restore, c);
}
