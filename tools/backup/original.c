/* original.c - see original.h. */
#include "original.h"

#include "auth/records.h"
#include "meta/managed_spec.h"
#include "meta/state.h"
#include "tools/admin_command.h"

/* A new object, or NULL. */
static json_t *decode_spec(const struct backup_nodes_node *node)
{
	const struct meta_change change = { .path = node->path, .value = node->value };
	struct meta *meta = meta_open();
	const char *text = NULL;

	if (meta_apply(meta, &change) == OK)
		text = meta_conf_get(meta, "brokers", STR(META_SPEC_RESOURCE), META_SPEC_KEY);
	json_t *spec = text ? json_loads(text, 0, NULL) : NULL;

	meta_free(meta);
	return spec;
}

static json_t *find_spec(const struct backup_nodes *nodes)
{
	for (int32_t i = 0; i < nodes->nodes_n; i++)
		if (str_is(nodes->nodes[i].path, META_SPEC_PATH))
			return decode_spec(&nodes->nodes[i]);
	return NULL;
}

static json_t *list_users_of_secrets(const struct backup_nodes *users)
{
	json_t *names = json_array();
	struct auth_user user;

	for (int32_t i = 0; i < users->nodes_n; i++) {
		if (!auth_decode_user(users->nodes[i].value, &user))
			continue;
		if (str_has_prefix(str_of_bytes(user.credentials[SCRAM_SHA_512 - 1].salt), STR(SCRAM_SALT_MARK)))
			json_array_append_new(names, str_to_json(user.name));
	}
	return names;
}

json_t *original_describe(const struct backup_restore *r)
{
	return json_pack("{s:o?, s:I, s:o}", "spec", find_spec(&r->nodes), "backup_retention_ms",
			 (json_int_t)r->source.snapshot.retention_ms, "users_of_secrets",
			 list_users_of_secrets(&r->users));
}
