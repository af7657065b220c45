/* rollback_settings.c - see rollback_settings.h. */
#include "meta/admin/rollback_settings.h"

#include "base/strings.h"
#include "impact/settings.h"

/* ---- one setting ---- */

static unsigned parse_policy(struct str policy)
{
	unsigned ways = 0;
	struct str word;

	for (int32_t at = 0; conf_list_next(policy, &at, &word);)
		ways |= str_is(word, "delete") ? CLEANUP_DELETE : CLEANUP_COMPACT;
	return ways;
}

struct str rollback_name_policy(int8_t cleanup)
{
	static const char *const policies[] = { "", "delete", "compact", "compact,delete" };

	return str_of(policies[cleanup & 3]);
}

static enum rollback_choice choose_policy(unsigned now, unsigned then)
{
	if (now == then)
		return ROLLBACK_SAME;
	if ((now & then) == then)
		return ROLLBACK_REVERTS;
	return (now & then) == now ? ROLLBACK_KEEPS : ROLLBACK_NO_POLICY;
}

static bool is_local_retention(struct str name)
{
	return str_has_prefix(name, STR("local.retention."));
}

enum rollback_choice rollback_choose(struct rollback_setting s)
{
	if (str_is(s.name, "cleanup.policy"))
		return choose_policy(parse_policy(s.now), parse_policy(s.then));
	if (str_eq(s.now, s.then))
		return ROLLBACK_SAME;
	if (str_has_prefix(s.name, STR("remote.")) || is_local_retention(s.name))
		return s.is_tiered_now ? ROLLBACK_KEEPS : ROLLBACK_REVERTS;
	return impact_weakens_topic(s.name, s.now, s.then) ? ROLLBACK_KEEPS : ROLLBACK_REVERTS;
}

/* ---- all settings ---- */

/* Null: the topic has the default. */
static struct str find_own_value(struct own_settings settings, const char *name)
{
	for (size_t i = 0; i < settings.pairs; i++)
		if (str_is(settings.kv[2 * i], name))
			return settings.kv[2 * i + 1];
	return STR_NULL;
}

/* A null value removes the setting. */
static struct own_settings replace_value(struct control *x, struct own_settings from, const char *name,
					 struct str value)
{
	struct str *kv = control_alloc(x, 2 * (size_t)from.pairs + 2, sizeof *kv);
	size_t n = 0;

	for (size_t i = 0; i < 2 * (size_t)from.pairs; i += 2) {
		if (str_is(from.kv[i], name))
			continue;
		kv[n++] = from.kv[i];
		kv[n++] = from.kv[i + 1];
	}
	if (value.len >= 0) {
		kv[n++] = str_of(name);
		kv[n++] = value;
	}
	return (struct own_settings){ kv, (uint32_t)(n / 2) };
}

/* The value in force for a topic with as many replicas as `like`. An empty name asks for the default. */
static struct str resolve_value(struct control *x, struct str topic, const struct meta_topic *like,
				const struct conf_def *d)
{
	char room[META_VALUE_MAX];
	enum meta_source source;

	if (!meta_topic_value(x->m, x->conf, x->node, topic, meta_replication_factor(&like->parts[0]), d, room,
			      &source))
		return STR("");
	return control_text(x, "", conf_trim(str_of(room)), "");
}

/* While uploads are disabled, a local retention must equal the total one, which may have been raised. */
static struct own_settings align_local_retention(struct control *x, struct own_settings settings)
{
	if (!str_is_nocase(conf_trim(find_own_value(settings, "remote.log.copy.disable")), "true"))
		return settings;
	for (size_t i = 0; i < settings.pairs; i++)
		if (is_local_retention(settings.kv[2 * i]))
			return replace_value(x, replace_value(x, settings, "local.retention.ms", STR("-2")),
					     "local.retention.bytes", STR("-2"));
	return settings;
}

struct own_settings rollback_merge_settings(struct control *x, const struct meta_topic *present,
					    struct own_settings restored)
{
	bool is_tiered = meta_resolve_topic_conf(x->m, x->conf, x->node, present).tiered;
	struct str topic = str_of(present->name);

	for (const struct conf_def *d = conf_topic_defs; d < conf_topic_defs + conf_topic_defs_n; d++) {
		const char *own_now = meta_conf_get(x->m, "topics", topic, d->name);
		struct str own_then = find_own_value(restored, d->name);
		enum rollback_choice choice = rollback_choose((struct rollback_setting){
			.name = str_of(d->name),
			.now = resolve_value(x, topic, present, d),
			.then = own_then.len >= 0 ? conf_trim(own_then) : resolve_value(x, STR(""), present, d),
			.is_tiered_now = is_tiered,
		});

		if (choice == ROLLBACK_KEEPS)
			restored = replace_value(x, restored, d->name, own_now ? str_of(own_now) : STR_NULL);
		if (choice == ROLLBACK_NO_POLICY)
			restored = replace_value(x, restored, d->name, STR(""));
	}
	return align_local_retention(x, restored);
}
