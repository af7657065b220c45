/* level.c - see level.h. */
#include "meta/level.h"

#include "base/minmax.h"
#include "base/text.h"
#include "wire/mp.h"

#define FINALIZED_FORMAT 2

struct census {				/* of the known brokers */
	int known, down;
	int lowest, highest;		/* levels of the registered ones */
	bool accepted;			/* the controller has a record of some broker */
	int directory_level;		/* the highest at which a log directory has been used */
};

int meta_broker_level(const struct meta_broker *b)
{
	if (!b->details.present)
		return META_LEVEL_BASIC;
	if (b->details.level != 0)
		return b->details.level;
	return b->details.knows_mirrors ? META_LEVEL_TIERING : META_LEVEL_REPLICATION;
}

bool meta_broker_known(const struct meta_broker *b)
{
	return b->registered || b->state.present;
}

int32_t meta_find_unknown_owner(const struct meta *m)
{
	for (uint32_t i = 0; i < m->topics_n; i++)
		for (int32_t p = 0; p < m->topics[i]->parts_n; p++) {
			const struct meta_ids *isr = &m->topics[i]->parts[p].isr;
			const struct meta_broker *b = isr->n > 0 ? meta_broker(m, isr->v[0]) : NULL;

			if (isr->n > 0 && (!b || !meta_broker_known(b)))
				return isr->v[0];
		}
	return -1;
}

static struct census take_census(const struct meta *m)
{
	struct census c = { .lowest = INT16_MAX };

	for (uint32_t i = 0; i < m->brokers_n; i++) {
		const struct meta_broker *b = &m->brokers[i];

		if (!meta_broker_known(b))
			continue;
		c.known++;
		c.down += !b->registered;
		c.accepted |= b->state.present;
		if (!b->registered)
			continue;
		int level = meta_broker_level(b);

		c.lowest = min(c.lowest, level);
		c.highest = max(c.highest, level);
		if (b->details.directory_level > c.directory_level)
			c.directory_level = b->details.directory_level;
	}
	return c;
}

enum meta_level meta_level(const struct meta *m)
{
	if (m->level.stored >= META_LEVEL_BACKUPS)
		return (enum meta_level)m->level.stored;
	if (m->uses_tiering || m->mirrors_n > 0)	/* their nodes have stopped all earlier brokers */
		return META_LEVEL_TIERING;
	struct census c = take_census(m);
	int level = m->level.stored;

	/* Nobody has seen the release that ran before. If it was the last one, its features must go on working. */
	if (level == 0)
		level = c.down > 0 ? META_LEVEL_REPLICATION : META_LEVEL_TIERING;
	return (enum meta_level)min(c.lowest, level);
}

int meta_level_due(const struct meta *m, bool single_node_quorum)
{
	if (m->level.stored >= META_LEVEL_NEWEST || !m->level.has_directory)
		return 0;
	struct census c = take_census(m);
	bool all_up = c.known > 0 && c.down == 0;
	bool is_new = !c.accepted && m->topics_n == 0;
	bool is_single = c.known == 1 && single_node_quorum && meta_find_unknown_owner(m) < 0;
	int finalized = all_up && (is_new || is_single) && c.lowest > c.directory_level ? c.lowest : c.directory_level;

	if (finalized >= META_LEVEL_BACKUPS && finalized > m->level.stored)
		return min(finalized, META_LEVEL_NEWEST);
	if (m->level.stored >= META_LEVEL_BACKUPS)
		return 0;
	if (m->level.stored == 0 && c.lowest < META_LEVEL_TIERING)
		return META_LEVEL_REPLICATION;
	if (c.known == 0 || c.down > 0 || c.lowest < META_LEVEL_TIERING || m->level.stored == META_LEVEL_TIERING)
		return 0;
	return m->level.stored == 0 || c.highest == META_LEVEL_TIERING ? META_LEVEL_TIERING : 0;
}

void meta_put_level(struct buf *b, enum meta_level level)
{
	char digits[8];
	struct text t = text_open(digits, sizeof digits);

	if (level >= META_LEVEL_BACKUPS) {
		mp_put_array(b, 2);
		mp_put_int(b, FINALIZED_FORMAT);
		mp_put_int(b, level);
		return;
	}
	text_i64(&t, level);
	meta_put_conf(b, (struct str[]){ STR("level"), str_of(digits) }, 1);
}

int meta_finalized_level(struct bytes value)
{
	struct mp_reader r = mp_open(value);

	mp_array(&r);
	int64_t level = mp_int(&r) == FINALIZED_FORMAT ? mp_int(&r) : 0;

	return r.bad || level < META_LEVEL_BACKUPS || level > META_LEVEL_NEWEST ? 0 : (int)level;
}

bool meta_level_covers(struct str path)
{
	return str_is(path, META_LEVEL_DIRECTORY) || str_is(path, META_LEVEL_PATH);
}

int meta_level_apply(struct meta *m, const struct meta_change *c)
{
	struct mp_reader r = mp_open(c->value);
	int64_t level = 0;

	if (str_is(c->path, META_LEVEL_DIRECTORY)) {
		m->level.has_directory = !c->deleted;
		return OK;
	}
	m->level.present = !c->deleted;
	m->level.version = c->version;
	m->level.stored = 0;
	if (c->deleted)
		return OK;
	mp_array(&r);
	int64_t format = mp_int(&r);

	if (format == FINALIZED_FORMAT)
		level = mp_int(&r);
	else if (format == META_FORMAT)
		r.bad |= mp_array(&r) != 2 || !str_is(mp_str(&r), "level") || !conf_parse_int(mp_str(&r), &level);
	else if (!r.bad)
		return E_VERSION;
	if (r.bad || level < META_LEVEL_BASIC)
		return E_BAD;
	if (level > META_LEVEL_NEWEST)
		return E_VERSION;
	m->level.stored = (int)level;
	return OK;
}
