/* tiering.c - which settings of tiered storage a topic may have (KIP-405, KIP-950). */
#include "base/text.h"
#include "meta/admin/upgrade.h"
#include "meta/tiers.h"
#include "wire/kafka_error.h"

#define LIKE_TOTAL (-2)

struct proposal {
	struct control *x;
	const struct str *kv;
	uint32_t pairs;
	char room[META_VALUE_MAX];
};

/* The value that will be in force, valid until the next call; empty if there is none. */
static struct str value_of(struct proposal *p, const char *name)
{
	enum meta_source source;

	for (size_t i = 0; i < p->pairs; i++)
		if (str_is(p->kv[i * 2], name))
			return conf_trim(p->kv[i * 2 + 1]);
	return meta_topic_value(p->x->m, p->x->conf, p->x->node, STR(""), 1, conf_topic_def(str_of(name)), p->room,
				&source) ? str_of(p->room) : STR("");
}

static bool is_true(struct str value)
{
	bool on;

	return value.len > 0 && conf_parse_bool(value, &on) && on;
}

static int64_t number_of(struct proposal *p, const char *name)
{
	int64_t n;

	return conf_parse_int(value_of(p, name), &n) ? n : -1;
}

static bool is_compacted(struct proposal *p)
{
	struct str policy = value_of(p, "cleanup.policy"), one;

	for (int32_t at = 0; conf_list_next(policy, &at, &one);)
		if (str_is(one, "compact"))
			return true;
	return false;
}

/* These return the reason for a refusal, or a null string. */

static struct str check_brokers(struct control *x)
{
	if (!conf_has_store(x->conf))
		return STR("Tiered storage functionality is disabled in the broker. Topic cannot be configured with "
			   "remote log storage.");
	for (uint32_t i = 0; i < x->m->brokers_n; i++)
		if (x->m->brokers[i].registered && !x->m->brokers[i].details.has_store)
			return control_num(x, "Broker ", x->m->brokers[i].id, " has no tiered storage bucket. "
					   "Give it remote.log.storage.system.enable=true and the bucket of "
					   "the other brokers.", 0, "");
	return STR_NULL;
}

static struct str check_local_retention(struct proposal *p, const char *local_name)
{
	const char *total_name = local_name + strlen("local.");
	int64_t local = number_of(p, local_name), total = number_of(p, total_name);
	const char *why = NULL;

	if (local == LIKE_TOTAL || local == total)
		return STR_NULL;
	if (is_true(value_of(p, "remote.log.copy.disable")))
		why = " must be -2 while remote.log.copy.disable is true, or the same as ";
	else if (total >= 0 && (local < 0 || local > total))
		why = local < 0 ? " must not be -1 while there is a limit in " : " must not be more than ";
	return why ? control_text(p->x, local_name, str_of(why), total_name) : STR_NULL;
}

static struct str check_settings(struct proposal *p, struct str topic, bool was_tiered)
{
	if (!is_true(value_of(p, "remote.storage.enable")))
		return !was_tiered || is_true(value_of(p, "remote.log.delete.on.disable")) ||
		       str_is(value_of(p, "remote.log.msk.disable.policy"), "Delete") ? STR_NULL :
		       STR("It is invalid to disable remote storage without deleting remote data. To keep the remote "
			   "data and stop uploads, set remote.storage.enable=true,remote.log.copy.disable=true. "
			   "To delete it, set remote.storage.enable=false,remote.log.delete.on.disable=true.");
	struct str why = was_tiered ? STR_NULL : check_brokers(p->x);

	if (why.len < 0 && meta_topic_internal(topic))
		why = STR("Internal topics cannot use remote log storage.");
	if (why.len < 0 && is_compacted(p))
		why = STR("Remote log storage is unsupported for compacted topics: cleanup.policy must be delete.");
	if (why.len < 0)
		why = check_local_retention(p, "local.retention.ms");
	return why.len < 0 ? check_local_retention(p, "local.retention.bytes") : why;
}

int16_t control_check_tiering(struct control *x, struct str topic, const struct str *kv, uint32_t pairs,
			      struct str *ret_msg)
{
	struct proposal p = { .x = x, .kv = kv, .pairs = pairs };
	bool was_tiered = meta_topic(x->m, topic) &&
			  is_true(str_of(meta_conf_get(x->m, "topics", topic, "remote.storage.enable")));
	struct str why = check_settings(&p, topic, was_tiered);

	if (why.len < 0)
		return KAFKA_NONE;
	*ret_msg = why;
	return KAFKA_INVALID_CONFIG;
}

void control_mark_tiering(struct control *x, const struct str *kv, uint32_t pairs)
{
	struct proposal p = { .x = x, .kv = kv, .pairs = pairs };
	struct buf b;

	if (x->m->uses_tiering || x->tiering_marked || !is_true(value_of(&p, "remote.storage.enable")))
		return;
	x->tiering_marked = true;
	buf_init(&b, 16);
	meta_put_tiering(&b);
	control_op(x, META_CREATE, STR(META_TIERING_PATH), &b, -1);
}
