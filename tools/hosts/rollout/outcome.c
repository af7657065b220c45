/* outcome.c - see outcome.h. */
#include "outcome.h"

#include <string.h>
#include <unistd.h>

#include "base/strings.h"
#include "client_check.h"
#include "tools/admin/read_back.h"

#define RELOAD_WAIT_S 30
#define PAUSE_US 500000
#define TOPICS_SHOWN 5

static json_t *ask_host(const struct directory *d, const struct inventory_host *host,
			json_t *(*ask)(struct kc *k, const void *ctx), const void *ctx)
{
	const struct client_check check = { .d = d, .host = host, .login = administrator_choose_login(d, NULL) };

	return client_check_ask(&check, ask, ctx);
}

/* ---- settings ---- */

static void add_missing(struct hosts_names *names, const struct properties *from, const struct properties *in)
{
	for (uint32_t i = 0; i < from->n; i++) {
		const struct property *other = properties_find(in, from->v[i].name);

		if (!other || strcmp(other->value, from->v[i].value) != 0)
			hosts_names_add(names, from->v[i].name);
	}
}

static void add_changes(struct hosts_names *names, const char *old_path, const char *new_path)
{
	struct properties old = hosts_read_settings(old_path), new = hosts_read_settings(new_path);

	add_missing(names, &old, &new);
	add_missing(names, &new, &old);
}

struct hosts_names outcome_list_asked(const struct directory *d, const struct inventory_host *host,
				      const struct surveyed_host *found)
{
	const char *wanted = directory_host_file(d, host, HOSTS_BROKER_CONF), *option;
	struct hosts_names names = { 0 };
	struct str edit;

	for (int i = 0; (option = cli_values(d->cli, "set", i)) != NULL; i++)
		hosts_names_add(&names, hosts_format("%.*s", (int)strcspn(option, "="), option));
	for (int i = 0; (option = cli_values(d->cli, "unset", i)) != NULL; i++)
		hosts_names_add(&names, option);
	for (int32_t at = 0; found->late_edits && conf_list_next(str_of(found->late_edits), &at, &edit);)
		hosts_names_add(&names, hosts_format("%.*s", edit.len, edit.p));
	if (found->files)
		add_changes(&names, hosts_path(found->files, HOSTS_BROKER_CONF), wanted);
	if (found->installed_broker) {
		const char *record = hosts_path(directory_make_scratch(d), "installed");

		hosts_write(record, found->installed_broker);
		add_changes(&names, record, wanted);
	}
	return names;
}

/* A broker hides secrets, expands placeholders, and fills in the two settings that describe its machine. */
static bool is_reported_as_written(const struct conf_def *def, const char *value)
{
	if (def->type == CONF_PASSWORD)
		return false;
	if (value && strstr(value, "${"))
		return false;
	/* The init scripts give these on the command line. */
	if (strcmp(def->name, "log.output") == 0 || strcmp(def->name, "pid.file") == 0)
		return false;
	if (strcmp(def->name, "workers") == 0)
		return value && !str_is(conf_trim(str_of(value)), "0");
	return value || strcmp(def->name, "host.name") != 0;
}

static bool is_named_by(const struct directory *d, const char *flag, const char *name)
{
	const char *option;

	for (int i = 0; (option = cli_values(d->cli, flag, i)) != NULL; i++)
		if (str_is((struct str){ option, (int32_t)strcspn(option, "=") }, name))
			return true;
	return false;
}

/* Kafka's files often have both log.retention.hours and log.retention.ms. */
static bool is_shadowed_on_purpose(const struct directory *d, const struct effect *effect,
				   const struct hosts_names *asked)
{
	/*
	 * A value of --set may be shadowed only by another --set. `asked` also has earlier edits on the host, which
	 * must not silently defeat the option.
	 */
	if (is_named_by(d, "set", effect->name))
		return is_named_by(d, "set", effect->instead->name);
	return !hosts_names_have(asked, effect->name) || hosts_names_have(asked, effect->instead->name);
}

static void add_effect(struct outcome *outcome, const struct directory *d, const struct effect *effect,
		       const struct hosts_names *asked)
{
	bool is_asked = hosts_names_have(asked, effect->name);
	const char *advice = "";
	char text[EFFECT_TEXT_BYTES];

	if (effect->state == EFFECT_IN_FORCE)
		return;
	if (effect->state == EFFECT_SHADOWED && is_shadowed_on_purpose(d, effect, asked))
		return;
	if (effect->state == EFFECT_NOT_LOADED) {
		advice = hosts_format("; run `moldau hosts apply %s --restart --host %d`", hosts_quote(d->path),
				      effect->broker);
		outcome->needs_restart |= is_asked;
	}
	/* Whoever deletes a line may have moved its value to `moldau configs`. Only --unset asks for the default. */
	if (effect->state == EFFECT_OVERRIDDEN && !effect->asked)
		is_asked = is_named_by(d, "unset", effect->name);
	effect_describe(effect, text);
	hosts_names_add(&outcome->differences, hosts_format("%s%s", text, advice));
	outcome->is_defeated |= is_asked;
}

static json_t *ask_for_settings(struct kc *k, const void *node)
{
	return read_back_settings(k, *(const int *)node);
}

/* Returns false while a reload may still be on its way. */
static bool compare_settings(const struct directory *d, const struct inventory_host *host, const json_t *reported,
			     const struct hosts_names *asked, struct outcome *ret)
{
	struct properties file = hosts_read_settings(directory_host_file(d, host, HOSTS_BROKER_CONF));
	struct running_settings running = read_back_view(reported, host->node);
	bool is_settled = true;

	for (const struct conf_def *def = conf_defs; def < conf_defs + conf_defs_n; def++) {
		const struct property *setting = properties_find(&file, def->name);
		const char *value = setting ? setting->value : NULL;

		if (def->no_effect || !is_reported_as_written(def, value))
			continue;
		/* A broker reports the operator's additions to its command line as if they were in its file. */
		if (!value && !hosts_names_have(asked, def->name))
			continue;
		struct effect effect = effect_compare(&running, def->name, value);

		if (effect.state == EFFECT_NOT_LOADED && conf_is_reloaded(def) && hosts_names_have(asked, def->name))
			is_settled = false;
		add_effect(ret, d, &effect, asked);
	}
	mem_free(running.v);
	return is_settled;
}

struct outcome outcome_read(const struct directory *d, const struct inventory_host *host,
			    const struct hosts_names *asked)
{
	for (int64_t deadline_ms = hosts_deadline_ms(d->cli, RELOAD_WAIT_S);; usleep(PAUSE_US)) {
		json_t *reported = ask_host(d, host, ask_for_settings, &host->node);
		bool is_late = hosts_now_ms() >= deadline_ms;
		struct outcome outcome = { .is_defeated = false };

		if (!reported && is_late)
			hosts_fail(CLI_FAILED, hosts_format("cannot read back the settings of broker %d", host->node),
				   "The archives are installed.",
				   hosts_format("See `moldau health --profile %s`, and run this command again.",
						d->inventory->profile));
		if (!reported)
			continue;
		bool is_settled = compare_settings(d, host, reported, asked, &outcome);

		json_decref(reported);
		if (is_settled || is_late)
			return outcome;
	}
}

static json_t *ask_for_topics(struct kc *k, const void *setting)
{
	return read_back_topics_with(k, setting);
}

void outcome_note_topics(const struct directory *d, const struct inventory_host *host, const struct hosts_names *asked)
{
	struct hosts_names settings = { 0 };

	for (int i = 0; i < asked->n; i++)
		if (effect_find_topic_setting(asked->v[i]))
			hosts_names_add(&settings, effect_find_topic_setting(asked->v[i])->name);
	for (int i = 0; i < settings.n; i++) {
		json_t *topics = ask_host(d, host, ask_for_topics, settings.v[i]);
		size_t n = json_array_size(topics);
		const char *list = NULL;

		for (size_t k = 0; k < n && k < TOPICS_SHOWN; k++)
			list = hosts_enumerate(list, json_string_value(json_array_get(topics, k)));
		if (n > TOPICS_SHOWN)
			list = hosts_format("%s and %zu more", list, n - TOPICS_SHOWN);
		if (list)
			hosts_say(d->cli, "These topics keep their own %s: %s.", settings.v[i], list);
		json_decref(topics);
	}
}

/* ---- releases ---- */

static json_t *ask_for_levels(struct kc *k, const void *ctx)
{
	(void)ctx;
	return read_back_levels(k);
}

const char *outcome_get_release(const struct survey *survey, const struct inventory_host *host)
{
	const struct surveyed_host *found = survey_find(survey, host);

	return found ? found->version : NULL;
}

static json_t *ask_for_cluster_level(struct kc *k, const void *ctx)
{
	(void)ctx;
	return read_back_cluster_level(k);
}

/* 0: no broker tells. */
static int read_cluster_level(const struct directory *d, const struct survey *survey)
{
	int level = 0;

	for (int i = 0; i < d->inventory->n && level == 0; i++) {
		const struct surveyed_host *found = survey_find(survey, &d->inventory->hosts[i]);

		if (!found || !found->is_ready)
			continue;
		json_t *reported = ask_host(d, &d->inventory->hosts[i], ask_for_cluster_level, NULL);

		level = (int)json_integer_value(json_object_get(reported, "level"));
		json_decref(reported);
	}
	return level;
}

void outcome_require_usable_release(const struct directory *d, const struct survey *survey,
				    const struct inventory_host *host)
{
	const struct surveyed_host *found = survey_find(survey, host);

	if (!found)
		return;
	/* The host serves with the programs that are installed there. */
	if (found->is_ready && !found->has_new_programs)
		return;
	if (found->level >= read_cluster_level(d, survey))
		return;
	hosts_fail(CLI_FAILED,
		   hosts_format("host %d has the programs of release %s, so no host was changed", host->node,
				found->version),
		   "The upgrade to a later release is finalized, and those programs would not start.",
		   "Install the release that the cluster runs on that host again, before one of its daemons restarts.");
}

/* Two releases may have one feature level. By now, each host runs the programs that are installed there. */
static bool have_several_versions(const struct directory *d, const struct survey *survey)
{
	struct hosts_names versions = { 0 };

	for (int i = 0; i < d->inventory->n; i++) {
		const char *version = outcome_get_release(survey, &d->inventory->hosts[i]);

		if (version)
			hosts_names_add(&versions, version);
	}
	return versions.n > 1;
}

const char *outcome_compare_releases(const struct directory *d, const struct survey *survey)
{
	json_t *levels = ask_host(d, d->inventory->hosts, ask_for_levels, NULL);
	const char *behind = read_back_find_behind(levels), *installed = NULL;

	if (behind)
		behind = hosts_format("%s runs an earlier release than other nodes", behind);
	else if (have_several_versions(d, survey))
		behind = "the hosts run different releases";
	json_decref(levels);
	if (!behind)
		return NULL;
	for (int i = 0; i < d->inventory->n; i++) {
		const struct inventory_host *host = &d->inventory->hosts[i];
		const char *release = outcome_get_release(survey, host);

		if (!release)
			release = "an unknown release";
		installed = hosts_enumerate(installed, hosts_format("host %d has %s", host->node, release));
	}
	return hosts_format("%s (%s); install one release on all hosts, and run `moldau hosts apply %s`", behind,
			    installed, hosts_quote(d->path));
}
