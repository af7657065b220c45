/* conf_table.c - the rows of proto/settings.def as arrays, and the class of a setting's name. See conf.h. */
#include "base/conf.h"

#include <string.h>

#include "base/conf_rules.h"
#include "base/strings.h"
#include "base/text.h"

/*
 * Each array below includes the whole file and takes one kind of row. Every row expands to the selector of its kind,
 * which is either TAKE or SKIP.
 */
#define TAKE(...) __VA_ARGS__,
#define SKIP(...)

#define BROKER(name, type, def, valid, mode, doc) \
	BROKER_ROW({ name, def, valid, "", doc, CONF_##type, CONF_##mode, false })
#define BROKER_NO_EFFECT(name, type, def, valid, mode, doc) \
	BROKER_ROW({ name, def, valid, "", doc, CONF_##type, CONF_##mode, true })
#define TOPIC(name, type, def, valid, synonyms, doc) \
	TOPIC_ROW({ name, def, valid, synonyms, doc, CONF_##type, CONF_CLUSTER_WIDE, false })
#define TOPIC_NO_EFFECT(name, type, def, valid, synonyms, doc) \
	TOPIC_ROW({ name, def, valid, synonyms, doc, CONF_##type, CONF_CLUSTER_WIDE, true })
#define REASON(id, text) REASON_ROW({ #id, text })
#define PROVIDER(name, doc) NAME_ROW({ name, "", "", CONF_CLASS_WORKS, false, 0 })
#define DESCRIBED(name, type, def, reason) NAME_ROW({ name, #reason, def, CONF_CLASS_NO_EFFECT, false, CONF_##type })
#define IGNORED(name, reason) NAME_ROW({ name, #reason, "", CONF_CLASS_NO_EFFECT, false, 0 })
#define IGNORED_TOPIC(name, reason) NAME_ROW({ name, #reason, "", CONF_CLASS_NO_EFFECT, true, 0 })
#define PLUGIN(name, builtin) NAME_ROW({ name, "", builtin, CONF_CLASS_PLUGIN, false, CONF_CLASS })
#define REFUSED(name, resource, reason) NAME_ROW({ name, #reason, resource, CONF_CLASS_REFUSED, false, 0 })
#define SECURITY(name, when) SECURITY_ROW({ name, CONF_SECURITY_##when })

#define BROKER_ROW TAKE
#define TOPIC_ROW SKIP
#define REASON_ROW SKIP
#define NAME_ROW SKIP
#define SECURITY_ROW SKIP
const struct conf_def conf_defs[] = {
#include "proto/settings.def"
};
const uint32_t conf_defs_n = sizeof conf_defs / sizeof *conf_defs;

#undef BROKER_ROW
#undef TOPIC_ROW
#define BROKER_ROW SKIP
#define TOPIC_ROW TAKE
const struct conf_def conf_topic_defs[] = {
#include "proto/settings.def"
};
const uint32_t conf_topic_defs_n = sizeof conf_topic_defs / sizeof *conf_topic_defs;

#undef TOPIC_ROW
#undef REASON_ROW
#define TOPIC_ROW SKIP
#define REASON_ROW TAKE
static const struct reason {
	const char *id, *text;
} reasons[] = {
#include "proto/settings.def"
};

#undef REASON_ROW
#undef NAME_ROW
#define REASON_ROW SKIP
#define NAME_ROW TAKE
/* Settings whose values nothing reads. */
static const struct name_row {
	const char *name, *reason;
	const char *detail;		/* Kafka's default or own class; of a refused setting: its resource */
	enum conf_class class;
	bool topic;
	enum conf_type type;		/* 0: it is not described */
} names[] = {
#include "proto/settings.def"
};

const uint32_t conf_described_max = sizeof names / sizeof *names;

#undef NAME_ROW
#undef SECURITY_ROW
#define NAME_ROW SKIP
#define SECURITY_ROW TAKE
static const struct security_row {
	const char *name;
	enum conf_security when;
} security_rows[] = {
#include "proto/settings.def"
};

enum conf_security conf_security_of(struct str name)
{
	enum conf_security by_prefix = CONF_SECURITY_NONE;

	for (size_t i = 0; i < sizeof security_rows / sizeof *security_rows; i++) {
		const struct security_row *row = &security_rows[i];
		struct str prefix = { row->name, (int32_t)strlen(row->name) - 1 };

		if (str_is(name, row->name))
			return row->when;
		if (row->name[prefix.len] == '*' && str_has_prefix(name, prefix))
			by_prefix = row->when;
	}
	return by_prefix;
}

static const struct conf_def *find_def(const struct conf_def *v, uint32_t n, struct str name)
{
	/* Most names differ in their first byte, which saves measuring them. */
	for (uint32_t i = 0; i < n && name.len > 0; i++)
		if (v[i].name[0] == name.p[0] && str_is(name, v[i].name))
			return &v[i];
	return NULL;
}

const struct conf_def *conf_def(struct str name)
{
	return find_def(conf_defs, conf_defs_n, name);
}

const struct conf_def *conf_topic_def(struct str name)
{
	return find_def(conf_topic_defs, conf_topic_defs_n, name);
}

/* The row with exactly this name, or else one whose prefix matches. */
static const struct name_row *find_name(struct str name, bool topic)
{
	const struct name_row *by_prefix = NULL;

	for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
		const struct name_row *row = &names[i];

		if (row->topic != topic || name.len <= 0 || name.p[0] != row->name[0])
			continue;
		int32_t last = (int32_t)strlen(row->name) - 1;

		if (str_is(name, row->name))
			return row;
		if (row->name[last] == '*' && name.len >= last && memcmp(name.p, row->name, (size_t)last) == 0)
			by_prefix = row;
	}
	return by_prefix;
}

bool conf_topic_is_foreign(struct str name)
{
	return find_name(name, true) != NULL;
}

/* Generating the manual page fails on a reason that has no row. */
static const char *reason_text(const char *id)
{
	for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++)
		if (strcmp(reasons[i].id, id) == 0)
			return reasons[i].text;
	return "";
}

bool conf_next_described(uint32_t *at, struct conf_def *ret)
{
	while (*at < conf_described_max && !names[*at].type)
		(*at)++;
	if (*at == conf_described_max)
		return false;
	const struct name_row *row = &names[(*at)++];
	bool is_plugin = row->class == CONF_CLASS_PLUGIN;

	*ret = (struct conf_def){ .name = row->name, .def = is_plugin && !row->detail[0] ? NULL : row->detail,
				  .doc = is_plugin ? "Java plugins cannot be loaded." : reason_text(row->reason),
				  .type = row->type, .no_effect = true };
	return true;
}

bool conf_keeps_ignored(struct str name)
{
	const struct name_row *row = find_name(name, false);

	return row && row->class == CONF_CLASS_NO_EFFECT && row->type && row->type != CONF_PASSWORD;
}

static void describe_unknown(struct text *t, struct str name)
{
	const struct conf_def *of_topic = conf_topic_def(name);
	struct str nearest = STR_NULL;
	int best = str_far(name);

	for (uint32_t i = 0; i < conf_defs_n; i++) {
		int distance = str_distance(name, str_of(conf_defs[i].name));

		if (distance < best) {
			best = distance;
			nearest = str_of(conf_defs[i].name);
		}
	}
	if (of_topic && of_topic->synonyms[0]) {
		int32_t at = 0;

		conf_list_next(str_of(of_topic->synonyms), &at, &nearest);
	}
	text_printf(t, "unknown setting %.*s", TEXT_STR(name));
	if (nearest.len > 0)
		text_printf(t, "; did you mean %.*s?", TEXT_STR(nearest));
}

/* The first class in a list that is not Kafka's own. */
static bool find_plugin(struct str list, const char *builtin, struct str *ret)
{
	for (int32_t at = 0; conf_list_next(list, &at, ret);)
		if (!str_is(*ret, builtin))
			return true;
	return false;
}

bool conf_is_plugin(struct str name, struct str value)
{
	const struct name_row *row = find_name(name, false);
	struct str plugin;

	return row && row->class == CONF_CLASS_PLUGIN && find_plugin(value, row->detail, &plugin);
}

struct str conf_listener_setting(struct str name)
{
	const struct str prefix = STR("listener.name.");

	for (int32_t at = prefix.len + 2; str_has_prefix(name, prefix) && at < name.len; at++) {
		struct str rest = { name.p + at, name.len - at };
		bool applies = str_has_prefix(rest, STR("ssl.")) || str_has_prefix(rest, STR("sasl.")) ||
			       str_is(rest, "connections.max.reauth.ms") || str_is(rest, "principal.builder.class");

		if (name.p[at - 1] == '.' && applies && (conf_def(rest) || find_name(rest, false)))
			return rest;
	}
	return STR_NULL;
}

enum conf_class conf_classify(struct str name, struct str value, char *why)
{
	struct text t = text_open(why, CONF_ERR_BYTES);
	struct str of_listener = conf_listener_setting(name), plain = of_listener.len > 0 ? of_listener : name;
	const struct conf_def *d = conf_def(plain);
	const struct name_row *row = d ? NULL : find_name(plain, false);
	struct str plugin;

	if (!d && !row) {
		describe_unknown(&t, name);
		return CONF_CLASS_UNKNOWN;
	}
	if (d ? !d->no_effect : row->class == CONF_CLASS_WORKS)
		return CONF_CLASS_WORKS;
	text_printf(&t, "setting %.*s", TEXT_STR(name));
	if (row && row->class == CONF_CLASS_REFUSED) {
		text_printf(&t, " is refused: it belongs to a %s, not to a broker. %s", row->detail,
			    reason_text(row->reason));
		return CONF_CLASS_REFUSED;
	}
	if (row && row->class == CONF_CLASS_PLUGIN && find_plugin(value, row->detail, &plugin)) {
		text_printf(&t, " is refused: Moldau cannot load the Java class %.*s. Remove the setting.",
			    TEXT_STR(plugin));
		return CONF_CLASS_PLUGIN;
	}
	text_add(&t, " has no effect in Moldau. ");
	if (d)
		text_add(&t, d->doc);
	else if (row->class == CONF_CLASS_PLUGIN)
		text_add(&t, "Java classes are not loaded.");
	else
		text_add(&t, reason_text(row->reason));
	return CONF_CLASS_NO_EFFECT;
}
