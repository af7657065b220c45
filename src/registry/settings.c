/* settings.c - /config and /mode, of the registry and of a subject. */
#include <stdio.h>

#include "base/strings.h"
#include "registry/call_in.h"

static const struct compatibility_level levels[] = {
	{ "BACKWARD", true, false, false },	/* the default */
	{ "BACKWARD_TRANSITIVE", true, false, true },
	{ "FORWARD", false, true, false },
	{ "FORWARD_TRANSITIVE", false, true, true },
	{ "FULL", true, true, false },
	{ "FULL_TRANSITIVE", true, true, true },
	{ "NONE", false, false, false },
};

static const char *const unsupported_settings[] = {
	"alias",
	"compatibilityGroup",
	"compatibilityPolicy",
	"defaultMetadata",
	"overrideMetadata",
	"defaultRuleSet",
	"overrideRuleSet",
	"validateFields",
	NULL,
};

const struct registry_setting *settings_find(const struct registry_call *call, const char *name,
					     enum registry_setting_kind kind)
{
	const struct registry_subject *subject = name ? registry_find_subject(call->view.state, name) : NULL;

	if (name && !subject)
		return NULL;
	const struct registry_setting *setting = subject ? &subject->settings[kind] : &call->view.state->settings[kind];

	return setting->value ? setting : NULL;
}

/* NULL: it is not set there. */
static json_t *get_stored(const struct registry_call *call, const char *subject, enum registry_setting_kind kind)
{
	const struct registry_setting *setting = settings_find(call, subject, kind);

	return setting ? setting->value : NULL;
}

/* The subject's, or else the global one. */
static const json_t *get_in_force(const struct registry_call *call, enum registry_setting_kind kind, const char *name)
{
	const json_t *own = json_object_get(get_stored(call, call->subject, kind), name);

	return own && !json_is_null(own) ? own : json_object_get(get_stored(call, NULL, kind), name);
}

/* ---- /config ---- */

static const struct compatibility_level *find_level(const json_t *name)
{
	for (size_t i = 0; i < sizeof levels / sizeof *levels; i++)
		if (str_is_nocase(str_of(json_string_value(name)), levels[i].name))
			return &levels[i];
	return NULL;
}

const struct compatibility_level *settings_level(const struct registry_call *call)
{
	const struct compatibility_level *level = find_level(get_in_force(call, REGISTRY_CONFIG, "compatibilityLevel"));

	return level ? level : &levels[0];
}

bool settings_normalize(const struct registry_call *call)
{
	return json_is_true(get_in_force(call, REGISTRY_CONFIG, "normalize"));
}

bool settings_are_supported(struct registry_call *call)
{
	const char *name = call_find_member(get_stored(call, call->subject, REGISTRY_CONFIG), unsupported_settings);

	if (!name)
		name = call_find_member(get_stored(call, NULL, REGISTRY_CONFIG), unsupported_settings);
	if (!name)
		return true;
	return registry_call_fail(call, REGISTRY_NOT_PERMITTED,
				  "The configuration for subject %s has %s, which this registry cannot apply. "
				  "Delete that configuration, and set its compatibility again.",
				  call->subject, name);
}

static void respond_with_config(struct registry_call *call, const json_t *stored)
{
	json_t *config = stored ? json_deep_copy(stored) : json_object();

	json_object_del(config, "subject");
	json_object_set_new(config, "compatibilityLevel", json_string(settings_level(call)->name));
	call_respond(call, config);
}

void route_get_config(struct registry_call *call)
{
	const json_t *own = get_stored(call, call->subject, REGISTRY_CONFIG);

	if (!call_authorize(call, ACL_READ, call->subject))
		return;
	if (own || !call->subject || call_flag(call, "defaultToGlobal"))
		respond_with_config(call, own ? own : get_stored(call, NULL, REGISTRY_CONFIG));
	else
		registry_call_fail(call, REGISTRY_NO_CONFIG,
				   "Subject '%s' does not have subject-level compatibility configured", call->subject);
}

static bool check_config(struct registry_call *call, const json_t *level, const json_t *normalize)
{
	const char *unsupported = call_find_member(call->body, unsupported_settings);

	if (unsupported)
		return registry_call_fail(call, REGISTRY_NOT_PERMITTED,
					  "This registry does not support the setting %s.",
					  unsupported);
	if (normalize && !json_is_boolean(normalize))
		return registry_call_fail(call, REGISTRY_BAD_REQUEST, "normalize must be true or false.");
	if (find_level(level) || (!level && normalize))
		return true;
	return registry_call_fail(call, REGISTRY_INVALID_LEVEL,
				  "Invalid compatibility level. Valid values are none, backward, forward, full, "
				  "backward_transitive, forward_transitive, and full_transitive");
}

static json_t *get_given(const struct registry_call *call, const char *name)
{
	json_t *given = json_object_get(call->body, name);

	return json_is_null(given) ? NULL : given;
}

void route_put_config(struct registry_call *call)
{
	json_t *level = get_given(call, "compatibility"), *normalize = get_given(call, "normalize");
	const json_t *old = get_stored(call, call->subject, REGISTRY_CONFIG);

	if (!call_authorize(call, ACL_ALTER_CONFIGS, call->subject) || !check_config(call, level, normalize))
		return;
	if (!settings_allow_change(call) || (!old && !call_check_state_has_room(call)))
		return;
	json_t *config = old ? json_deep_copy(old) : json_object();
	const char *name = level ? find_level(level)->name : NULL;

	if (name)
		json_object_set_new(config, "compatibilityLevel", json_string(name));
	if (normalize)
		json_object_set(config, "normalize", normalize);
	(void)snprintf(call->detail, sizeof call->detail, "compatibility=%s,normalize=%s", name ? name : "unchanged",
		       json_is_true(json_object_get(config, "normalize")) ? "true" : "false");
	records_put_setting(call, REGISTRY_CONFIG, config);
	call_respond(call, json_pack("{ss* sO*}", "compatibility", name, "normalize", normalize));
}

void route_delete_config(struct registry_call *call)
{
	const json_t *old = get_stored(call, call->subject, REGISTRY_CONFIG);

	if (!call_authorize(call, ACL_ALTER_CONFIGS, call->subject) || !settings_allow_change(call))
		return;
	if (!old && call->subject) {
		registry_call_fail(call, REGISTRY_NO_SUBJECT, "Subject '%s' not found.", call->subject);
		return;
	}
	records_put_setting(call, REGISTRY_CONFIG, NULL);
	respond_with_config(call, old);
}

/* ---- /mode ---- */

static const char *get_mode_in_force(const struct registry_call *call)
{
	const char *mode = json_string_value(get_in_force(call, REGISTRY_MODE, "mode"));

	if (str_is(json_member_str(get_stored(call, NULL, REGISTRY_MODE), "mode"), "READONLY_OVERRIDE"))
		return "READONLY_OVERRIDE";
	return mode ? mode : "READWRITE";
}

bool settings_is_importing(const struct registry_call *call)
{
	return strcmp(get_mode_in_force(call), "IMPORT") == 0;
}

bool settings_allow_change(struct registry_call *call)
{
	if (settings_is_importing(call) || strcmp(get_mode_in_force(call), "READWRITE") == 0)
		return true;
	if (!call->subject)
		return registry_call_fail(call, REGISTRY_NOT_PERMITTED, "The registry is in read-only mode");
	return registry_call_fail(call, REGISTRY_NOT_PERMITTED, "Subject %s is in read-only mode", call->subject);
}

void route_get_mode(struct registry_call *call)
{
	bool can_write = !call->view.read_only && !call->view.state->ledger.has_foreign_tail;

	if (!call_authorize(call, ACL_READ, call->subject))
		return;
	if (!call->subject || get_stored(call, call->subject, REGISTRY_MODE) || call_flag(call, "defaultToGlobal"))
		call_respond(call, json_pack("{ss}", "mode", can_write ? get_mode_in_force(call) : "READONLY"));
	else
		registry_call_fail(call, REGISTRY_NO_MODE, "Subject '%s' does not have subject-level mode configured",
				   call->subject);
}

static const char *find_mode(struct str name)
{
	static const char *const modes[] = { "READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT" };

	for (size_t i = 0; i < sizeof modes / sizeof *modes; i++)
		if (str_is_nocase(name, modes[i]))
			return modes[i];
	return NULL;
}

static bool has_live_version(const struct registry_call *call)
{
	const struct smap *subjects = &call->view.state->subjects;

	if (call->subject)
		return registry_find_latest(registry_find_subject(call->view.state, call->subject)) != NULL;
	for (const struct smap_node *node = smap_each(subjects, NULL); node; node = smap_each(subjects, node))
		if (registry_find_latest(registry_find_subject(call->view.state, node->key.p)))
			return true;
	return false;
}

void route_put_mode(struct registry_call *call)
{
	const char *mode = find_mode(json_member_str(call->body, "mode"));
	bool is_forced = call_flag(call, "force");

	if (!call_authorize(call, ACL_ALTER_CONFIGS, call->subject))
		return;
	if (!mode) {
		registry_call_fail(call, REGISTRY_INVALID_MODE,
				   "Invalid mode. Valid values are READWRITE, READONLY, READONLY_OVERRIDE and IMPORT.");
		return;
	}
	if (strcmp(mode, "IMPORT") == 0 && !settings_is_importing(call) && !is_forced && has_live_version(call)) {
		registry_call_fail(call, REGISTRY_NOT_PERMITTED,
				   "Cannot import since found existing subjects. Set force=true to import anyway.");
		return;
	}
	if (call->subject && !get_stored(call, call->subject, REGISTRY_MODE) && !call_check_state_has_room(call))
		return;
	call->takes_over = is_forced && !call->subject;
	(void)snprintf(call->detail, sizeof call->detail, "mode=%s,force=%s", mode, is_forced ? "true" : "false");
	records_put_setting(call, REGISTRY_MODE, json_pack("{ss}", "mode", mode));
	call_respond(call, json_pack("{ss}", "mode", mode));
}

void route_delete_mode(struct registry_call *call)
{
	const json_t *old = get_stored(call, call->subject, REGISTRY_MODE);

	if (!call_authorize(call, ACL_ALTER_CONFIGS, call->subject))
		return;
	if (!old) {
		registry_call_fail(call, REGISTRY_NO_SUBJECT, "Subject '%s' not found.", call->subject);
		return;
	}
	records_put_setting(call, REGISTRY_MODE, NULL);
	call_respond(call, json_pack("{ss?}", "mode", json_member_str(old, "mode").p));
}
