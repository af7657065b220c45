/* balancing.c - see balancing.h. */
#include "meta/balancing.h"

#include "base/text.h"

void meta_balancing_format(struct meta_balancing_entry *ret, struct str topic, int32_t index,
			   const struct meta_ids *target)
{
	struct text key = text_open(ret->key, sizeof ret->key), ids = text_open(ret->target, sizeof ret->target);

	text_str(&key, topic);
	text_add(&key, "/");
	text_i64(&key, index);
	for (int32_t i = 0; i < target->n; i++) {
		text_add(&ids, i > 0 ? "," : "");
		text_i64(&ids, target->v[i]);
	}
}

uint64_t meta_balancing_rate(const struct meta *m)
{
	const char *text = meta_conf_get(m, "brokers", STR(META_BALANCING), META_BALANCING_RATE);
	int64_t rate;

	return text && conf_parse_int(str_of(text), &rate) && rate > 0 ? (uint64_t)rate : 0;
}

bool meta_balancing_owns(const struct meta *m, const struct meta_topic *t, int32_t index)
{
	const struct meta_part *p = &t->parts[index];
	struct meta_ids target = { .n = 0 };
	struct meta_balancing_entry entry;

	if ((p->adding | p->removing) == 0)
		return false;
	for (int32_t i = 0; i < p->replicas.n; i++)
		if (!(p->removing >> i & 1))
			target.v[target.n++] = p->replicas.v[i];
	meta_balancing_format(&entry, str_of(t->name), index, &target);
	const char *recorded = meta_conf_get(m, "brokers", STR(META_BALANCING), entry.key);

	return recorded && strcmp(recorded, entry.target) == 0;
}
