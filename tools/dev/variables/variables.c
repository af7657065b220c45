/* variables.c - the steps of the translation, and the variables that are simply settings. See variables.h. */
#include "variables.h"

#include "base/mem.h"
#include "base/strings.h"
#include "translation.h"

/* In these lists, an entry that ends in a period stands for all settings that begin with it. */

/* The launcher chooses these, or another step has dealt with them. */
static const char *const reserved_settings[] = {
	"listeners",
	"advertised.listeners",
	"listener.security.protocol.map",
	"controller.listener.names",
	"inter.broker.listener.name",
	"security.inter.broker.protocol",
	"host.name",
	"node.id",
	"broker.id",
	"cluster.id",
	"log.dir",
	"log.dirs",
	"run.dir",
	"pid.file",
	"log.level",
	"log.output",
	"quorum.",
	NULL,
};

/* A Java class in one of these decides who may do what. */
static const char *const security_plugins[] = {
	"ssl.",
	"sasl.",
	"security.providers",
	"principal.builder.class",
	"create.topic.policy.class.name",
	"alter.config.policy.class.name",
	NULL,
};

static const char *const unsupported_security[] = {
	"delegation.token.master.key",
	"delegation.token.secret.key",
	"authorizer.",
	NULL,
};

static const char *const tls_settings[] = { "ssl.", "tls.", NULL };
static const char *const sasl_settings[] = { "sasl.", NULL };

static bool is_listed(const char *const *list, struct str setting)
{
	for (; *list; list++) {
		struct str entry = str_of(*list);

		if (entry.p[entry.len - 1] == '.' ? str_has_prefix(setting, entry) : str_eq(setting, entry))
			return true;
	}
	return false;
}

/* Containers that were meant as one cluster would each become a cluster, and clients would see different records. */
static bool check_single_node(struct translation *t)
{
	const struct variable *roles = translation_find(t, "process.roles");
	const struct variable *voters = translation_find(t, "controller.quorum.voters");
	struct str voter;
	int voters_n = 0;

	if (roles && !strstr(roles->value, "broker"))
		return translation_fail(t, "%s describes a controller without a broker. Remove this container: "
					   "Moldau's broker brings its own controller.",
					roles->name);
	if (!voters)
		voters = translation_find(t, "controller.quorum.bootstrap.servers");
	for (int32_t at = 0; voters && conf_list_next(str_of(voters->value), &at, &voter);)
		voters_n++;
	if (voters_n > 1)
		return translation_fail(t, "%s names several nodes, but each container is a cluster of its own. Keep "
					   "one broker, and remove this variable.",
					voters->name);
	return true;
}

static bool translate_node_id(struct translation *t)
{
	struct variable *variable = translation_find(t, "node.id");
	int64_t id;

	if (!variable)
		variable = translation_find(t, "broker.id");
	if (!variable)
		return true;
	/* With -1, Kafka has ZooKeeper choose the id. */
	if (!conf_parse_int(str_of(variable->value), &id) || id < -1 || id > INT32_MAX)
		return translation_fail(t, "%s must be a number, 0 or more", variable->name);
	variable->is_taken = true;
	t->result->node_id = (int32_t)id;
	return true;
}

/* Kafka takes any text as an id, and Moldau only a UUID. Other text is skipped, because no client depends on it. */
static void translate_cluster_id(struct translation *t)
{
	struct variable *variable = translation_find(t, "cluster.id");
	struct uuid id;

	if (!variable)
		variable = translation_find(t, "kraft.cluster.id");
	if (!variable || !uuid_parse(conf_trim(str_of(variable->value)), &id) || uuid_is_zero(&id))
		return;
	variable->is_taken = true;
	uuid_text(&id, t->result->cluster_id);
}

/* The launcher looks for a volume there. As in Kafka, log.dirs overrides log.dir. */
static void translate_log_dirs(struct translation *t)
{
	const char *one = translation_take(t, "log.dir"), *several = translation_take(t, "log.dirs");

	t->result->log_dirs = several ? several : one;
}

/*
 * The images copy a value into server.properties, so users write it with that file's escapes, such as \n in a
 * certificate. A value of several real lines stays as it is.
 */
static char *unescape_value(const char *value)
{
	struct properties parsed = { .keep_bytes = true };
	char *line = translation_format("name=%s", value), unused[CONF_ERR_BYTES];
	int err = properties_parse(&parsed, "", line, strlen(line), unused, sizeof unused);
	const char *text = err == OK && parsed.n == 1 ? parsed.v[0].value : value;
	char *copy = mem_strdup(text, strlen(text));

	properties_release(&parsed);
	mem_free(line);
	return copy;
}

/* VARIABLES-2. conf_set() quotes a bad value, so its message is used only from the setting's name on. */
static bool fail_with_bad_value(struct translation *t, const struct variable *variable, const char *why)
{
	const char *reason = "";

	for (const char *p = strstr(why, " for configuration "); p; p = strstr(p + 1, " for configuration "))
		reason = p;
	if (strlen(why) == CONF_ERR_BYTES - 1)
		reason = "";
	return translation_fail(t, "%s has an invalid value%s", variable->name, reason);
}

static bool apply_setting(struct translation *t, struct variable *variable, const char *value)
{
	char why[CONF_ERR_BYTES];
	bool is_for_listener = conf_listener_setting(str_of(variable->setting)).len > 0;
	char *setting = is_for_listener ? listener_setting_resolve(t, variable->setting) :
					  translation_format("%s", variable->setting);

	if (!setting)
		return true;
	bool is_valid = conf_set(t->conf, str_of(setting), str_of(value), why) >= 0;

	translation_set(t, setting, value);
	variable->is_taken = true;
	mem_free(setting);
	return is_valid || fail_with_bad_value(t, variable, why);
}

/* The setting without listener.name.LISTENER. before it. */
static struct str plain_setting(const struct variable *variable)
{
	struct str name = conf_listener_setting(str_of(variable->setting));

	return name.len > 0 ? name : str_of(variable->setting);
}

static bool translate_setting(struct translation *t, struct variable *variable)
{
	char why[CONF_ERR_BYTES], *value = unescape_value(variable->value);
	enum conf_class class = conf_classify(str_of(variable->setting), str_of(value), why);
	bool ok = true;

	if (class == CONF_CLASS_WORKS)
		ok = apply_setting(t, variable, value);
	else if (class == CONF_CLASS_PLUGIN && is_listed(security_plugins, plain_setting(variable)))
		ok = translation_fail(t, "%s names a Java class that controls access, and Moldau cannot load Java "
					 "classes. Remove the variable if you can do without that class.",
				      variable->name);
	mem_free(value);
	return ok;
}

bool translate_settings(struct translation *t)
{
	for (uint32_t i = 0; i < t->variables_n; i++) {
		struct variable *variable = &t->variables[i];

		if (variable->is_taken || is_listed(reserved_settings, str_of(variable->setting)))
			continue;
		if (!translate_setting(t, variable))
			return false;
	}
	return true;
}

/* VARIABLES-1. Whether a variable that no step has taken may be meant to restrict access. */
static bool is_lost_security_setting(const struct translation *t, const struct variable *variable)
{
	struct str setting = str_of(variable->setting);
	char why[CONF_ERR_BYTES];

	if (is_listed(unsupported_security, setting))
		return true;
	if (str_has_prefix(setting, STR("listener.name.")) && conf_listener_setting(setting).len <= 0) {
		if (t->has_tls && strstr(variable->setting, ".ssl."))
			return true;
		return t->has_sasl && strstr(variable->setting, ".sasl.");
	}
	/* The clients' setting is often copied to the broker, where Kafka ignores it too. */
	if (str_is(setting, "sasl.mechanism"))
		return false;
	if (conf_classify(setting, STR(""), why) != CONF_CLASS_UNKNOWN)
		return false;
	if (t->has_tls && is_listed(tls_settings, setting))
		return true;
	return t->has_sasl && is_listed(sasl_settings, setting);
}

static bool list_skipped(struct translation *t)
{
	struct buf *skipped = &t->result->skipped;

	for (uint32_t i = 0; i < t->variables_n; i++) {
		const struct variable *variable = &t->variables[i];

		if (variable->is_taken)
			continue;
		if (is_lost_security_setting(t, variable))
			return translation_fail(t, "%s is a security setting that Moldau does not support. Correct its "
						   "name, or remove it if you can do without it.",
						variable->name);
		if (skipped->len > 0)
			buf_put_str(skipped, STR(", "));
		buf_put_str(skipped, str_of(variable->name));
	}
	return true;
}

bool kafka_variables_read(const struct kafka_variables_input *input, struct kafka_variables *ret)
{
	struct translation t = { .input = input, .result = ret };

	*ret = (struct kafka_variables){ .node_id = -1 };
	buf_init(&ret->skipped, SIZE_MAX / 2);
	bool ok = translation_open(&t) && check_single_node(&t) &&
		  translate_listeners(&t) && translate_node_id(&t) && translate_settings(&t) && translate_tls(&t) &&
		  translate_sasl(&t) && translate_topics(&t);

	if (ok) {
		translate_cluster_id(&t);
		translate_log_dirs(&t);
		ret->is_secured = t.has_tls || t.has_sasl || translation_get(&t, "authorizer.class.name");
		ok = list_skipped(&t);
	}
	translation_close(&t);
	return ok;
}

void kafka_variables_release(struct kafka_variables *variables)
{
	properties_release(&variables->settings);
	mem_free(variables->topics);
	buf_release(&variables->skipped);
}
