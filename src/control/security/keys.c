/* keys.c - see keys.h. */
#include "control/security/keys.h"

#include <stdio.h>
#include <string.h>

#include "auth/iam/role_session.h"
#include "control/security/credentials.h"
#include "control/store/records.h"
#include "os/disk/fs_os.h"

#define KEY_PREFIX "MLDA"
#define ROLE_PREFIX "MLDR"
#define ALPHANUMERIC "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
#define ID_CHARS 20
#define SECRET_CHARS 40			/* 200 random bits */
#define ROOT_POLICY "{\"Statement\": [{\"Effect\": \"Allow\", \"Action\": \"*\", \"Resource\": \"*\"}]}"

static const char *find_root(const struct state_store *store)
{
	const char *id;
	json_t *key;

	json_object_foreach(store_records(store, STORE_KEYS), id, key)
		if (json_is_true(key_get_root(key)))
			return id;
	return NULL;
}

/* Takes over the record. */
static const char *add_key(struct state_store *store, enum store_table table, json_t *key)
{
	char id[ID_CHARS + 1], secret[SECRET_CHARS + 1];

	memcpy(id, table == STORE_ROLES ? ROLE_PREFIX : KEY_PREFIX, sizeof KEY_PREFIX);
	record_random_text(id + strlen(KEY_PREFIX), ID_CHARS - strlen(KEY_PREFIX));
	record_random_text(secret, SECRET_CHARS);
	json_object_update_new(key, json_pack("{s:s, s:o}", "secret", secret, "creationTime", record_now()));
	store_put(store, table, id, key);
	json_decref(key);
	return json_object_iter_key(json_object_iter_at(store_records(store, table), id));
}

/* The characters are those that a shell and a sign-in link need no quoting for. */
const char *keys_parse_chosen(const char *text, struct chosen_key *ret)
{
	size_t id_len = strspn(text, ALPHANUMERIC "_-");

	if (id_len == 0 || id_len > KEYS_ID_CHARS_MAX || text[id_len] != ':')
		return "it must be ID:SECRET, with an id of 1 to 64 letters, digits, '_' and '-'";
	if (strncmp(text, ROLE_SESSION_KEY_PREFIX, strlen(ROLE_SESSION_KEY_PREFIX)) == 0)
		return "ids that begin with " ROLE_SESSION_KEY_PREFIX " are reserved for temporary keys";
	const char *secret = text + id_len + 1;
	size_t len = strspn(secret, ALPHANUMERIC "_-./+=");

	if (len == 0 || len > KEYS_SECRET_CHARS_MAX || secret[len + strspn(secret + len, " \t\r\n")] != 0)
		return "the secret must be 1 to 128 letters, digits and characters of _-./+=";
	snprintf(ret->id, sizeof ret->id, "%.*s", (int)id_len, text);
	snprintf(ret->secret, sizeof ret->secret, "%.*s", (int)len, secret);
	return NULL;
}

const char *keys_ensure_root(struct control *control, const struct chosen_key *chosen)
{
	struct state_store *store = control->store;
	const char *root = find_root(store);

	if (!chosen->id[0])
		return root ? root : add_key(store, STORE_KEYS, json_pack("{s:b}", "root", 1));
	const json_t *same_id = keys_find_record(control, chosen->id);

	if (same_id && !json_is_true(key_get_root(same_id)))
		return NULL;
	if (same_id && strcmp(key_get_secret(same_id), chosen->secret) == 0)
		return chosen->id;
	if (root)
		keys_revoke(control, root);
	json_t *key = json_pack("{s:b, s:s, s:o}", "root", 1, "secret", chosen->secret, "creationTime", record_now());

	store_put(store, STORE_KEYS, chosen->id, key);
	json_decref(key);
	return chosen->id;
}

const char *keys_create(struct control *control, enum store_table table, json_t *record)
{
	credentials_note_change(control);
	return add_key(control->store, table, record);
}

bool keys_is_role(const struct control *control, const char *id)
{
	return json_object_get(store_records(control->store, STORE_ROLES), id) != NULL;
}

static enum store_table find_table(const struct control *control, const char *id)
{
	return keys_is_role(control, id) ? STORE_ROLES : STORE_KEYS;
}

json_t *keys_find_record(const struct control *control, const char *id)
{
	return json_object_get(store_records(control->store, find_table(control, id)), id);
}

const char *keys_find_role(const struct control *control, const char *name)
{
	const char *id;
	json_t *role;

	json_object_foreach(store_records(control->store, STORE_ROLES), id, role)
		if (strcmp(key_get_name(role), name) == 0)
			return id;
	return NULL;
}

void keys_save(struct control *control, const char *id)
{
	json_object_del(control->compiled_policies, id);
	store_put(control->store, find_table(control, id), id, keys_find_record(control, id));
	credentials_note_change(control);
}

void keys_revoke(struct control *control, const char *id)
{
	char copy[KEYS_ID_CHARS_MAX + 1];	/* `id` may belong to the record */

	snprintf(copy, sizeof copy, "%s", id);
	json_object_del(control->compiled_policies, copy);
	store_delete(control->store, find_table(control, copy), copy);
	credentials_note_change(control);
}

static const json_t *find_valid_key(const struct state_store *store, const char *id)
{
	const json_t *key = json_object_get(store_records(store, STORE_KEYS), id);
	int64_t expires_ms = key_get_expires_ms(key);

	return expires_ms == 0 || clock_os()->wall_ms(clock_os()) < expires_ms ? key : NULL;
}

const char *keys_find_secret(const struct state_store *store, const char *id)
{
	return json_string_value(key_json_secret(find_valid_key(store, id)));
}

struct bytes keys_get_policy(const struct control *control, const char *id)
{
	const json_t *key = keys_find_record(control, id);

	if (key && !json_object_get(control->compiled_policies, id)) {
		const char *text = json_is_true(key_get_root(key)) ? ROOT_POLICY : key_get_policy(key);
		char why[CONTROL_WHY_BYTES];
		struct buf compiled;

		buf_init(&compiled, KEYS_COMPILED_POLICY_MAX);
		bool valid = policy_compile(str_of(text), POLICY_OF_IDENTITY, &compiled, why, sizeof why) == OK;

		json_object_set_new(control->compiled_policies, id,
				    valid ? json_stringn_nocheck((const char *)compiled.p, compiled.len) :
					    json_string(""));
		buf_release(&compiled);
	}
	const json_t *policy = json_object_get(control->compiled_policies, id);

	return (struct bytes){ (const uint8_t *)json_string_value(policy), (int32_t)json_string_length(policy) };
}

json_t *keys_format_principal(const struct control *control, const char *id)
{
	const char *name = key_get_name(keys_find_record(control, id));

	return json_sprintf("arn:aws:iam::%s:%s%s", control->account_id,
			    keys_is_role(control, id) ? "role/" : name[0] ? "user/" : "root", name);
}

void keys_add_tags(struct buf *attributes, const char *prefix, json_t *tags)
{
	const char *name;
	json_t *tag;
	size_t i;

	json_object_foreach(tags, name, tag)
		policy_add_attribute(attributes, prefix, name, str_of(json_string_value(tag)));
	json_array_foreach(tags, i, tag)
		policy_add_attribute(attributes, prefix, record_text(tag, "Key"), str_of(record_text(tag, "Value")));
}

void keys_add_attributes(const struct control *control, const char *id, const char *region, struct buf *attributes)
{
	const json_t *key = keys_find_record(control, id);
	json_t *principal = keys_format_principal(control, id);
	const char *name = key_get_name(key);
	bool is_role = keys_is_role(control, id);

	policy_add_attribute(attributes, "aws:", "PrincipalArn", str_of(json_string_value(principal)));
	policy_add_attribute(attributes, "aws:", "PrincipalAccount", str_of(control->account_id));
	policy_add_attribute(attributes, "aws:", "PrincipalType",
			     str_of(is_role ? "AssumedRole" : name[0] ? "User" : "Account"));
	policy_add_attribute(attributes, "aws:", "RequestedRegion", str_of(region));
	if (!is_role)
		policy_add_attribute(attributes, "aws:", "userid", str_of(id));
	if (!is_role && name[0])
		policy_add_attribute(attributes, "aws:", "username", str_of(name));
	keys_add_tags(attributes, "aws:PrincipalTag/", key_get_tags(key));
	json_decref(principal);
}

int keys_write_env_file(const struct state_store *store, const char *id, const char *region, const char *endpoint,
			const char *path)
{
	const char *quote = strchr(endpoint, '[') ? "'" : "";	/* to a shell, an IPv6 address is a pattern */
	char text[1024];

	snprintf(text, sizeof text, "export AWS_ACCESS_KEY_ID=%s\nexport AWS_SECRET_ACCESS_KEY=%s\n"
		 "export AWS_DEFAULT_REGION=%s\nexport AWS_REGION=%s\nexport AWS_ENDPOINT_URL=%s%s%s\n",
		 id, keys_find_secret(store, id), region, region, quote, endpoint, quote);
	return fs_ensure_file(path, text, 0600);
}
