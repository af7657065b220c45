/* links.c - see links.h. */
#include "meta/links.h"

#include "base/array.h"
#include "wire/mp.h"

void meta_put_unreachable(struct buf *b, const struct meta_ids *ids)
{
	mp_put_array(b, 2);
	mp_put_int(b, META_FORMAT);
	mp_put_array(b, (uint32_t)ids->n);
	for (int32_t i = 0; i < ids->n; i++)
		mp_put_int(b, ids->v[i]);
}

int meta_unreachable_apply(struct meta_broker *b, const struct meta_change *c)
{
	struct mp_reader r = mp_open(c->value);
	struct meta_ids ids = { .n = 0 };

	b->unreachable = ids;
	if (c->deleted)
		return OK;
	(void)mp_array(&r);
	int64_t format = mp_int(&r);

	if (!r.bad && format != META_FORMAT)
		return E_VERSION;
	for (uint32_t n = mp_array(&r); n > 0 && ids.n < META_REPLICAS_MAX; n--)
		ids.v[ids.n++] = (int32_t)(mp_int(&r) & INT32_MAX);
	if (r.bad)
		return E_BAD;
	b->unreachable = ids;
	return OK;
}

/* The other end of the i-th link that `from` reports, if both are alive. */
static struct meta_broker *find_target(const struct meta *m, const struct meta_broker *from, int32_t i)
{
	struct meta_broker *to = meta_broker(m, from->unreachable.v[i]);

	return to && to != from && meta_broker_alive(to) && meta_broker_alive(from) ? to : NULL;
}

static void count_broken_links(struct meta *m)
{
	for (struct meta_broker *from = m->brokers; from < array_end(m->brokers, m->brokers_n); from++)
		for (int32_t i = 0; i < from->unreachable.n; i++) {
			struct meta_broker *to = find_target(m, from, i);

			if (!to || (to->id < from->id && meta_ids_has(&to->unreachable, from->id)))
				continue;	/* once for both directions */
			from->broken_links++;
			to->broken_links++;
		}
}

static struct meta_broker *choose_end(struct meta_broker *from, struct meta_broker *to)
{
	if (from->broken_links != to->broken_links)
		return from->broken_links > to->broken_links ? from : to;
	return meta_ids_has(&to->unreachable, from->id) && from->id > to->id ? from : to;
}

void meta_find_cut_off_brokers(struct meta *m)
{
	uint32_t alive = 0, cut_off = 0;

	for (struct meta_broker *b = m->brokers; b < array_end(m->brokers, m->brokers_n); b++) {
		b->broken_links = 0;
		b->cut_off = false;
		alive += meta_broker_alive(b);
	}
	count_broken_links(m);
	for (struct meta_broker *from = m->brokers; from < array_end(m->brokers, m->brokers_n); from++)
		for (int32_t i = 0; i < from->unreachable.n; i++) {
			struct meta_broker *to = find_target(m, from, i), *end = to ? choose_end(from, to) : NULL;

			if (end && !end->cut_off) {
				end->cut_off = true;
				cut_off++;
			}
		}
	for (struct meta_broker *b = m->brokers; 2 * cut_off > alive && b < array_end(m->brokers, m->brokers_n); b++)
		b->cut_off = false;
}
