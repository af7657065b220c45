/* access.c - see access.h. */
#include "control/console/access.h"

#include <stdio.h>

#include "base/str.h"
#include "control/keys.h"

struct walk {
	const struct access *access;
	const struct access_rule *rule;
	char *why;			/* NULL: filter */
};

bool access_verify_secret(const struct control *control, const char *key, const char *secret)
{
	const char *expected = keys_find_secret(control->store, key);

	return expected && strlen(expected) == strlen(secret) && secret_eq(expected, secret, strlen(secret));
}

static bool key_allows(const struct access *access, const char *action, const char *resource)
{
	return action && resource && keys_allow(access->control, access->key, action, resource);
}

bool access_allows(const struct access *access, const char *action)
{
	return key_allows(access, action, access->cluster_arn);
}

static bool check_name(const struct walk *walk, const char *name)
{
	const char *arn = walk->access->cluster_arn, *cluster = strstr(arn, ":cluster/");
	json_t *resource = walk->rule->kind ? json_sprintf("%.*s:%s/%s/%s", (int)(cluster - arn), arn, walk->rule->kind,
							   cluster + strlen(":cluster/"), name) : json_string(arn);
	bool allowed = key_allows(walk->access, walk->rule->action, json_string_value(resource));

	if (!allowed && walk->why)
		snprintf(walk->why, CONTROL_WHY_BYTES, "The policy of this access key does not allow %s on %.380s.",
			 walk->rule->action, json_string_value(resource));
	json_decref(resource);
	return allowed;
}

/* A name that is missing counts as the empty one, as it does on the wire. */
static bool visit(const struct walk *walk, json_t *value, const char *path)	/* NOLINT(misc-no-recursion) */
{
	if (json_is_array(value)) {
		for (size_t i = json_array_size(value); i-- > 0;) {
			if (visit(walk, json_array_get(value, i), path))
				continue;
			if (walk->why)
				return false;
			json_array_remove(value, i);
		}
		return true;
	}
	if (!path[0])
		return check_name(walk, json_is_string(value) ? json_string_value(value) : "");
	size_t len = strcspn(path, ".");

	return visit(walk, json_object_getn(value, path, len), path[len] ? path + len + 1 : "");
}

bool access_check(const struct access *access, const struct access_rule *rule, json_t *message, char *why)
{
	const struct walk walk = { access, rule, why };

	return !rule->action || (rule->kind ? visit(&walk, message, rule->path) : check_name(&walk, ""));
}

void access_filter(const struct access *access, const struct access_rule *rule, json_t *message)
{
	if (rule->action)
		visit(&(struct walk){ access, rule, NULL }, message, rule->path);
}
