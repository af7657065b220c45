/* secret_versions.c - see secret_versions.h. */
#include "control/security/secret_versions.h"

#include <string.h>

#include "control/security/secrets.h"
#include "control/store/records.h"

#define VERSIONS_MAX 100		/* as in AWS */
#define HISTORY_BYTES_MAX (32u << 10)

static bool has_id(const json_t *version, const char *id)
{
	return secret_json_version_id(version) && strcmp(secret_get_version_id(version), id) == 0;
}

/* The size of the array if there is none. */
static size_t find_index(const json_t *versions, const char *id)
{
	size_t i = 0;

	while (i < json_array_size(versions) && !has_id(json_array_get(versions, i), id))
		i++;
	return i;
}

json_t *secret_find_version(json_t *secret, const char *id)
{
	const json_t *others = secret_get_other_versions(secret);

	return has_id(secret, id) ? secret : json_array_get(others, find_index(others, id));
}

const char *secret_find_label(json_t *secret, const char *label)
{
	const char *id = json_string_value(strcmp(label, SECRET_CURRENT) == 0 ? secret_json_version_id(secret) :
					   json_object_get(secret_get_labels(secret), label));

	return id && secret_find_version(secret, id) ? id : NULL;
}

int64_t secret_version_created_ms(const json_t *version)
{
	return secret_json_version_created_ms(version) ? secret_get_version_created_ms(version) :
							 secret_get_changed_ms(version);
}

json_t *secret_list_versions(json_t *secret)
{
	json_t *versions = json_array();

	json_array_extend(versions, secret_get_other_versions(secret));
	if (secret_json_version_id(secret))
		json_array_append(versions, secret);
	return versions;
}

json_t *secret_list_labels(const json_t *secret, const char *id)
{
	json_t *list = has_id(secret, id) ? json_pack("[s]", SECRET_CURRENT) : NULL, *owner;
	const char *label;

	json_object_foreach(secret_get_labels(secret), label, owner) {
		if (strcmp(json_string_value(owner), id) != 0)
			continue;
		list = list ? list : json_array();
		json_array_append_new(list, json_string(label));
	}
	return list;
}

static json_t *build_version(const char *id, const char *value, int64_t created_ms)
{
	return json_pack("{s:s, s:s, s:I}", "versionId", id, "value", value,
			 "versionCreatedMs", (json_int_t)created_ms);
}

/* Takes over the version. */
static void insert_other_version(json_t *secret, json_t *version)
{
	if (!secret_get_other_versions(secret))
		secret_put_other_versions(secret, json_array());
	json_t *others = secret_get_other_versions(secret);
	size_t at = json_array_size(others);

	while (at > 0 && secret_version_created_ms(json_array_get(others, at - 1)) > secret_version_created_ms(version))
		at--;
	json_array_insert_new(others, at, version);
}

void secret_add_version(json_t *secret, const char *id, const char *value, int64_t now_ms)
{
	if (secret_json_version_id(secret))
		insert_other_version(secret, build_version(id, value, now_ms));
	else
		json_object_update_new(secret, build_version(id, value, now_ms));
}

static void store_label(json_t *secret, const char *label, const char *id)
{
	if (!secret_get_labels(secret))
		secret_put_labels(secret, json_object());
	json_object_set_new(secret_get_labels(secret), label, json_string(id));
}

static void make_current(json_t *secret, const char *id)
{
	json_t *others = secret_get_other_versions(secret);
	json_t *previous = build_version(secret_get_version_id(secret), secret_get_value(secret),
					 secret_version_created_ms(secret));
	size_t index = find_index(others, id);

	json_object_update(secret, json_array_get(others, index));
	json_array_remove(others, index);
	store_label(secret, SECRET_PREVIOUS, secret_get_version_id(previous));
	insert_other_version(secret, previous);
}

void secret_set_label(json_t *secret, const char *label, const char *id)
{
	if (strcmp(label, SECRET_CURRENT) != 0)
		store_label(secret, label, id);
	else if (!has_id(secret, id))
		make_current(secret, id);
}

void secret_remove_label(json_t *secret, const char *label)
{
	json_object_del(secret_get_labels(secret), label);
}

size_t secret_count_labels(const json_t *secret)
{
	return json_object_size(secret_get_labels(secret)) + (secret_json_version_id(secret) != NULL);
}

void secret_prune_versions(json_t *secret)
{
	json_t *others = secret_get_other_versions(secret);

	for (size_t i = 0; i < json_array_size(others) && (json_array_size(others) >= VERSIONS_MAX ||
			   json_dumpb(others, NULL, 0, JSON_COMPACT) > HISTORY_BYTES_MAX);) {
		json_t *labels = secret_list_labels(secret, secret_get_version_id(json_array_get(others, i)));

		if (labels)
			i++;
		else
			json_array_remove(others, i);
		json_decref(labels);
	}
}
