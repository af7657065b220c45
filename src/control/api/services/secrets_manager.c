/*
 * secrets_manager.c - the part of AWS Secrets Manager's API that SCRAM users need.
 *
 * The operation's name is in the header X-Amz-Target.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/strings.h"
#include "control/api/credential_routes.h"
#include "control/api/permissions.h"
#include "control/listeners.h"
#include "control/region.h"
#include "control/store/records.h"
#include "control/security/deleted_secrets.h"
#include "control/security/secret_versions.h"
#include "control/store/store.h"

#define TARGET_PREFIX "secretsmanager."
#define SECRETS_MAX 2000		/* and as many deleted ones */
#define RECOVERY_DAYS 30
#define DAY_MS INT64_C(86400000)
#define VALUE_BYTES_MAX 4096
#define REQUEST_BYTES_MAX 8192
#define DETAILS_BYTES_MAX 4096		/* of a secret's tags and resource policy together */
#define FILTERS_MAX 10
#define PAGE_MAX 100
#define NAME_CHARS_MAX 512
#define LABEL_CHARS_MAX 256
#define NAME_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789/_+=.@-"

#define SECRET_ID { "SecretId", SHAPE_STRING, .required = true, .min = 1, .max = 2048 }
#define VERSION_ID(name) { name, SHAPE_STRING, .min = 32, .max = 64 }
#define TOKEN VERSION_ID("ClientRequestToken")
#define LABEL(is_required) { "VersionStage", SHAPE_STRING, .required = (is_required), .min = 1, .max = LABEL_CHARS_MAX }
#define PAGING { "MaxResults", SHAPE_INTEGER, .min = 1, .max = PAGE_MAX }, { "NextToken", SHAPE_STRING, .max = 4096 }
#define VALUE(is_required) { "SecretString", SHAPE_TEXT, .required = (is_required), .max = VALUE_BYTES_MAX }, \
	{ "SecretBinary", SHAPE_STRING, .feature = "A binary secret" }
#define DETAILS { "Description", SHAPE_STRING, .max = 512 }, { "KmsKeyId", SHAPE_STRING, .max = 256 }

static const struct shape tag_shape[] = {
	{ "Key", SHAPE_STRING, .required = true, .min = 1, .max = 128 },
	{ "Value", SHAPE_STRING, .max = 256 },
	{ 0 },
};

static const struct shape create_shape[] = {
	{ "Name", SHAPE_STRING, .required = true, .min = 1, .max = NAME_CHARS_MAX }, TOKEN, VALUE(false), DETAILS,
	{ "Tags", SHAPE_OBJECTS, .max = SHAPE_TAGS_MAX, .members = tag_shape },
	{ "ForceOverwriteReplicaSecret", SHAPE_BOOLEAN, .required = false },
	{ 0 },
};

static const struct shape describe_shape[] = { SECRET_ID, { 0 } };

static const struct shape get_shape[] = {
	SECRET_ID, { "VersionId", SHAPE_STRING, .max = 64 }, LABEL(false), { 0 },
};

static const struct shape put_shape[] = {
	SECRET_ID, TOKEN, VALUE(true),
	{ "VersionStages", SHAPE_STRINGS, .min = 1, .max = SECRET_LABELS_MAX, .element_chars_max = LABEL_CHARS_MAX },
	{ 0 },
};

static const struct shape move_label_shape[] = {
	SECRET_ID, LABEL(true), VERSION_ID("RemoveFromVersionId"), VERSION_ID("MoveToVersionId"), { 0 },
};

static const struct shape list_versions_shape[] = {
	SECRET_ID, PAGING, { "IncludeDeprecated", SHAPE_BOOLEAN, .required = false }, { 0 },
};

static const struct shape delete_shape[] = {
	SECRET_ID, { "RecoveryWindowInDays", SHAPE_INTEGER, .min = 7, .max = 30 },
	{ "ForceDeleteWithoutRecovery", SHAPE_BOOLEAN, .required = false },
	{ 0 },
};

static const struct shape update_shape[] = { SECRET_ID, TOKEN, VALUE(false), DETAILS, { 0 } };

static const struct shape add_tags_shape[] = {
	SECRET_ID, { "Tags", SHAPE_OBJECTS, .required = true, .max = SHAPE_TAGS_MAX, .members = tag_shape }, { 0 },
};

static const struct shape remove_tags_shape[] = {
	SECRET_ID, { "TagKeys", SHAPE_STRINGS, .required = true, .max = SHAPE_TAGS_MAX }, { 0 },
};

static const struct shape resource_policy_shape[] = {
	SECRET_ID, { "ResourcePolicy", SHAPE_TEXT, .required = true, .min = 1, .max = DETAILS_BYTES_MAX },
	{ "BlockPublicPolicy", SHAPE_BOOLEAN, .required = false },
	{ 0 },
};

static const struct shape filter_shape[] = {
	{ "Key", SHAPE_STRING, .required = true, .values = "name|description|tag-key|tag-value|all" },
	{ "Values", SHAPE_STRINGS, .required = true, .min = 1, .max = FILTERS_MAX },
	{ 0 },
};

static const struct shape list_shape[] = {
	{ "Filters", SHAPE_OBJECTS, .max = FILTERS_MAX, .members = filter_shape },
	PAGING,
	{ "SortOrder", SHAPE_STRING, .values = "asc|desc" },
	{ "IncludePlannedDeletion", SHAPE_BOOLEAN, .required = false },
	{ 0 },
};

static int64_t wall_ms(void)
{
	return clock_os()->wall_ms(clock_os());
}

static json_t *render_date(int64_t ms)
{
	return json_real((double)ms / 1000);
}

/* Takes over `more`. */
static void respond_with_secret(struct call *call, const json_t *secret, json_t *more)
{
	json_object_set(more, "ARN", secret_json_arn(secret));
	json_object_set(more, "Name", secret_json_name(secret));
	call_respond(call, more);
}

static const char *choose_version_id(const struct call *call, char room[RECORD_UUID_BYTES])
{
	const char *token = record_text(call->input, "ClientRequestToken");

	record_uuid(room);
	return token[0] ? token : room;
}

static void add_secret(struct call *call, const char *name)
{
	struct control *control = call->control;
	char suffix[7], room[RECORD_UUID_BYTES];

	record_random_text(suffix, sizeof suffix - 1);
	json_t *arn = json_sprintf("arn:aws:secretsmanager:%s:%s:secret:%s-%s", call_region(call), control->account_id,
				   name, suffix);
	json_t *secret = json_pack("{s:s, s:o, s:O*, s:O*, s:O*, s:I, s:I}", "name", name, "arn", arn,
				   "description", record_get(call->input, "Description"),
				   "kmsKeyId", record_get(call->input, "KmsKeyId"),
				   "tags", record_get(call->input, "Tags"),
				   "createdMs", (json_int_t)wall_ms(), "changedMs", (json_int_t)wall_ms());

	if (record_get(call->input, "SecretString")) {
		secret_add_version(secret, choose_version_id(call, room), record_text(call->input, "SecretString"),
				   wall_ms());
		secret_put_user(secret, secrets_derive_user(secret_get_value(secret)));
	}
	secrets_add(control, secret);
	respond_with_secret(call, secret, json_pack("{s:O*}", "VersionId", secret_json_version_id(secret)));
	json_decref(secret);
}

static bool check_room(struct call *call)
{
	return json_object_size(store_records(call->control->store, STORE_SECRETS)) < SECRETS_MAX ||
	       call_fail(call, API_INVALID_PARAMETER, NULL, "There can be at most %d secrets. Delete one first.",
			 SECRETS_MAX);
}

/* As in AWS, a call that is repeated with its token and its value does nothing. */
static void create_secret(struct call *call, json_t *existing)
{
	const char *name = record_text(call->input, "Name"), *token = record_text(call->input, "ClientRequestToken");
	const json_t *version = existing && token[0] ? secret_find_version(existing, token) : NULL;

	if (name[strspn(name, NAME_CHARS)] != 0)
		call_fail(call, API_INVALID_PARAMETER, NULL, "Name may contain letters, digits and /_+=.@-");
	else if (version && json_equal(secret_json_value(version), record_get(call->input, "SecretString")))
		respond_with_secret(call, existing, json_pack("{s:s}", "VersionId", token));
	else if (existing)
		call_fail(call, API_SECRET_EXISTS, NULL, "A secret named %s already exists.", name);
	else if (check_room(call))
		add_secret(call, name);
}

static json_t *render_labels(json_t *secret)
{
	json_t *versions = secret_list_versions(secret), *by_id = json_object(), *version;
	size_t i;

	json_array_foreach(versions, i, version)
		json_object_set_new(by_id, secret_get_version_id(version),
				    secret_list_labels(secret, secret_get_version_id(version)));
	json_decref(versions);
	return by_id;
}

/* DescribeSecret and ListSecrets have different names for the versions. */
static json_t *render_details(json_t *secret, const char *versions)
{
	return json_pack("{s:O, s:O, s:O*, s:O*, s:O*, s:o, s:o, s:o*, s:o*}", "ARN", secret_json_arn(secret),
			 "Name", secret_json_name(secret), "Description", secret_json_description(secret),
			 "KmsKeyId", secret_json_kms_key_id(secret), "Tags", secret_get_tags(secret),
			 "CreatedDate", render_date(secret_get_created_ms(secret)),
			 "LastChangedDate", render_date(secret_get_changed_ms(secret)),
			 "DeletedDate", secret_is_deleted(secret) ? render_date(secret_get_deleted_ms(secret)) : NULL,
			 versions, secret_json_version_id(secret) ? render_labels(secret) : NULL);
}

static void describe_secret(struct call *call, json_t *secret)
{
	call_respond(call, render_details(secret, "VersionIdsToStages"));
}

static int compare_by_age(const void *a, const void *b)
{
	const json_t *x = *(json_t *const *)a, *y = *(json_t *const *)b;
	int64_t difference = secret_get_created_ms(x) - secret_get_created_ms(y);

	return difference > 0 ? 1 : difference < 0 ? -1 :
						     strcmp(secret_get_name(x), secret_get_name(y));
}

/* A new object of the secrets that ListSecrets chooses from. */
static json_t *collect_secrets(const struct call *call)
{
	json_t *all = json_copy(store_records(call->control->store, STORE_SECRETS));

	if (json_is_true(record_get(call->input, "IncludePlannedDeletion")))
		json_object_update(all, store_records(call->control->store, STORE_DELETED_SECRETS));
	return all;
}

/* A token is the creation time and the name of the last secret, so paging is stable while the list changes. */
static void list_secrets(struct call *call, json_t *unused)
{
	json_t *all = collect_secrets(call), *page = json_array(), *secret, *token = NULL;
	json_t **found = (json_t **)mem_alloc((json_object_size(all) + 1) * sizeof *found);
	int64_t limit = record_get(call->input, "MaxResults") ? record_int(call->input, "MaxResults") : PAGE_MAX;
	int direction = strcmp(record_text(call->input, "SortOrder"), "desc") == 0 ? -1 : 1;
	char *name;
	long long after_ms = strtoll(record_text(call->input, "NextToken"), &name, 10);
	json_t *after = name[0] == ':' && after_ms > 0 ?
			json_pack("{s:I, s:s}", "createdMs", after_ms, "name", name + 1) : NULL;
	const char *id;
	size_t n = 0;

	(void)unused;
	json_object_foreach(all, id, secret)
		if (call_sees(call, secret_get_arn(secret)) &&
		    secrets_match_filters(secret, record_get(call->input, "Filters")) &&
		    (!after || direction * compare_by_age((void *)&secret, (void *)&after) > 0))
			found[n++] = secret;
	qsort((void *)found, n, sizeof *found, compare_by_age);
	for (size_t i = 0; i < n && (int64_t)i < limit; i++) {
		secret = found[direction > 0 ? i : n - 1 - i];
		json_array_append_new(page, render_details(secret, "SecretVersionsToStages"));
		if ((int64_t)i + 1 == limit && i + 1 < n)
			token = json_sprintf("%lld:%s", (long long)secret_get_created_ms(secret),
					     secret_get_name(secret));
	}
	call_respond(call, json_pack("{s:o, s:o*}", "SecretList", page, "NextToken", token));
	if (!after && record_text(call->input, "NextToken")[0])
		call_fail(call, API_INVALID_PARAMETER, NULL, "NextToken is not from a previous response.");
	json_decref(after);
	json_decref(all);
	mem_free((void *)found);
}

static json_t *render_version(const json_t *secret, const json_t *version)
{
	return json_pack("{s:O, s:o*, s:o}", "VersionId", secret_json_version_id(version),
			 "VersionStages", secret_list_labels(secret, secret_get_version_id(version)),
			 "CreatedDate", render_date(secret_version_created_ms(version)));
}

static void get_value(struct call *call, json_t *secret)
{
	const char *id = json_string_value(record_get(call->input, "VersionId"));
	const char *label = json_string_value(record_get(call->input, "VersionStage"));
	const char *found = id && !label ? id : secret_find_label(secret, label ? label : SECRET_CURRENT);
	const json_t *version = found && (!id || strcmp(id, found) == 0) ? secret_find_version(secret, found) : NULL;

	if (!version) {
		call_fail(call, API_SECRET_NOT_FOUND, NULL,
			  "The secret has no such version. ListSecretVersionIds lists them.");
		return;
	}
	respond_with_secret(call, secret, render_version(secret, version));
	json_object_set(call->output, "SecretString", secret_json_value(version));
}

/* A token is the id of the first version of the next page. */
static void list_versions(struct call *call, json_t *secret)
{
	size_t limit = record_get(call->input, "MaxResults") ? (size_t)record_int(call->input, "MaxResults") : PAGE_MAX;
	const json_t *first = record_get(call->input, "NextToken");
	json_t *versions = secret_list_versions(secret), *page = json_array(), *token = NULL;

	for (size_t i = json_array_size(versions); i-- > 0 && !token;) {
		const json_t *version = json_array_get(versions, i);
		json_t *item = render_version(secret, version);

		if (json_equal(first, secret_json_version_id(version)))
			first = NULL;
		bool is_listed = !first && (record_get(item, "VersionStages") ||
					    json_is_true(record_get(call->input, "IncludeDeprecated")));

		if (is_listed && json_array_size(page) == limit)
			token = secret_json_version_id(version);
		else if (is_listed)
			json_array_append(page, item);
		json_decref(item);
	}
	respond_with_secret(call, secret, json_pack("{s:o, s:O*}", "Versions", page, "NextToken", token));
	if (first)
		call_fail(call, API_INVALID_PARAMETER, NULL, "NextToken is not from a previous response.");
	json_decref(versions);
}

static void get_random_password(struct call *call, json_t *unused)
{
	(void)unused;
	random_password_respond(call);
}

static void get_resource_policy(struct call *call, json_t *secret)
{
	respond_with_secret(call, secret, json_pack("{s:O*}", "ResourcePolicy", secret_json_resource_policy(secret)));
}

static bool check_details_size(struct call *call, const json_t *tags, const char *policy)
{
	return json_dumpb(tags, NULL, 0, JSON_COMPACT) + strlen(policy) <= DETAILS_BYTES_MAX ||
	       call_fail(call, API_INVALID_PARAMETER, NULL,
			 "A secret's tags and resource policy must not exceed %d bytes together.", DETAILS_BYTES_MAX);
}

static bool allows_strangers(const struct call *call, const json_t *secret, const char *policy);

static void put_resource_policy(struct call *call, json_t *secret)
{
	const char *policy = record_text(call->input, "ResourcePolicy");

	if (!call_check_policy(call, NULL, policy, POLICY_OF_RESOURCE) ||
	    !check_details_size(call, secret_get_tags(secret), policy))
		return;
	if (json_is_true(record_get(call->input, "BlockPublicPolicy")) && allows_strangers(call, secret, policy)) {
		call_fail(call, API_PUBLIC_POLICY, NULL, "The policy allows everybody, and BlockPublicPolicy is set.");
		return;
	}
	secret_put_resource_policy(secret, json_string(policy));
	secrets_save(call->control, secret);
	respond_with_secret(call, secret, json_object());
}

static void delete_resource_policy(struct call *call, json_t *secret)
{
	secret_drop_resource_policy(secret);
	secrets_save(call->control, secret);
	respond_with_secret(call, secret, json_object());
}

static void remove_tag(json_t *tags, const json_t *key)
{
	for (size_t i = json_array_size(tags); i-- > 0;)
		if (json_equal(record_get(json_array_get(tags, i), "Key"), key))
			json_array_remove(tags, i);
}

/* TagResource and UntagResource. */
static void change_tags(struct call *call, json_t *secret)
{
	json_t *tags = json_array(), *item;
	size_t i;

	json_array_extend(tags, secret_get_tags(secret));
	json_array_foreach(record_get(call->input, "TagKeys"), i, item)
		remove_tag(tags, item);
	json_array_foreach(record_get(call->input, "Tags"), i, item) {
		remove_tag(tags, record_get(item, "Key"));
		json_array_append(tags, item);
	}
	if (json_array_size(tags) > SHAPE_TAGS_MAX) {
		call_fail(call, API_INVALID_PARAMETER, NULL, "A secret may have at most %d tags.", SHAPE_TAGS_MAX);
	} else if (record_get(call->input, "TagKeys") ||
		   check_details_size(call, tags, secret_get_resource_policy(secret))) {
		secret_put_tags(secret, json_incref(tags));
		secrets_save(call->control, secret);
		call_respond(call, json_object());
	}
	json_decref(tags);
}

/* A secret must stay a user of its own in each cluster that uses it. */
static bool check_new_user(struct call *call, const json_t *secret, const json_t *user)
{
	for (const struct cluster *cluster = call->control->clusters; cluster; cluster = cluster->next) {
		if (secrets_find_association(cluster, secret_get_arn(secret)) < 0)
			continue;
		if (!user)
			return call_fail(call, API_INVALID_PARAMETER, NULL,
					 "The cluster %s uses this secret, so its value must be " SECRETS_USER_FORM ".",
					 cluster->name);
		if (listeners_reserve_name(cluster_get_spec(cluster), secret_user_get_name(user)))
			return call_fail(call, API_INVALID_PARAMETER, NULL,
					 "The cluster %s reserves usernames that begin with %s for tokens.",
					 cluster->name, LISTENERS_TOKEN_PREFIX);
		const json_t *owner = secrets_find_by_user(cluster, secret_user_get_name(user));

		if (owner && owner != secret)
			return call_fail(call, API_INVALID_PARAMETER, NULL,
					 "Another secret of the cluster %s has this username.", cluster->name);
	}
	return true;
}

/* Gives `changed` the user of its current value, unless a cluster could not have that one. */
static bool change_user(struct call *call, const json_t *secret, json_t *changed)
{
	json_t *user = secrets_derive_user(secret_get_value(changed));

	if (!check_new_user(call, secret, user)) {
		json_decref(user);
		return false;
	}
	if (secret_get_user(secret) && !json_equal(secret_json_user_name(secret), secret_user_json_name(user)))
		secret_put_user_changes(changed, json_integer(secret_get_user_changes(secret) + 1));
	secret_drop_user(changed);
	secret_put_user(changed, user);
	return true;
}

/* Takes over `changed`, a copy of the secret with other versions or labels, and saves it if it is valid. */
static bool commit_versions(struct call *call, json_t *secret, json_t *changed)
{
	bool valid = secret_count_labels(changed) <= SECRET_LABELS_MAX ||
		     call_fail(call, API_LIMIT_EXCEEDED, NULL, "A secret may have at most %d staging labels.",
			       SECRET_LABELS_MAX);

	if (valid && !json_equal(secret_json_version_id(secret), secret_json_version_id(changed)))
		valid = change_user(call, secret, changed);
	if (valid) {
		secret_prune_versions(changed);
		secret_put_version_created_ms(changed, json_integer(secret_version_created_ms(changed)));
		secret_put_changed_ms(changed, json_integer(wall_ms()));
		json_object_clear(secret);
		json_object_update(secret, changed);
		secrets_save(call->control, secret);
	}
	json_decref(changed);
	return valid;
}

/* As in AWS, a version never changes, and a call that repeats one does nothing. */
static bool add_version(struct call *call, json_t *secret, const char *id)
{
	const json_t *existing = secret_find_version(secret, id), *labels = record_get(call->input, "VersionStages");

	if (existing)
		return json_equal(secret_json_value(existing), record_get(call->input, "SecretString")) ||
		       call_fail(call, API_SECRET_EXISTS, NULL,
				 "The version %s exists with another value. Use a new ClientRequestToken.", id);
	json_t *changed = json_deep_copy(secret);

	secret_add_version(changed, id, record_text(call->input, "SecretString"), wall_ms());
	if (!labels)
		secret_set_label(changed, SECRET_CURRENT, id);
	for (size_t i = 0; i < json_array_size(labels); i++)
		secret_set_label(changed, json_string_value(json_array_get(labels, i)), id);
	return commit_versions(call, secret, changed);
}

static void put_value(struct call *call, json_t *secret)
{
	char room[RECORD_UUID_BYTES];
	const char *id = choose_version_id(call, room);

	if (add_version(call, secret, id))
		respond_with_secret(call, secret, json_pack("{s:s, s:o*}", "VersionId", id,
							    "VersionStages", secret_list_labels(secret, id)));
}

static void update_secret(struct call *call, json_t *secret)
{
	char room[RECORD_UUID_BYTES];
	const char *id = record_get(call->input, "SecretString") ? choose_version_id(call, room) : NULL;

	if (id && !add_version(call, secret, id))
		return;
	json_object_update_new(secret, json_pack("{s:O*, s:O*}", "description", record_get(call->input, "Description"),
						 "kmsKeyId", record_get(call->input, "KmsKeyId")));
	secrets_save(call->control, secret);
	respond_with_secret(call, secret, json_pack("{s:s*}", "VersionId", id));
}

static bool check_move(struct call *call, json_t *secret, const char *label, const char *to)
{
	const char *from = json_string_value(record_get(call->input, "RemoveFromVersionId"));
	const char *owner = secret_find_label(secret, label);

	if (!from && !to)
		return call_fail(call, API_INVALID_PARAMETER, NULL, "Give MoveToVersionId or RemoveFromVersionId.");
	if ((to && !secret_find_version(secret, to)) || (from && !secret_find_version(secret, from)))
		return call_fail(call, API_SECRET_NOT_FOUND, NULL,
				 "The secret has no such version. ListSecretVersionIds lists them.");
	if (owner && strcmp(owner, from ? from : to) != 0)
		return call_fail(call, API_INVALID_PARAMETER, NULL,
				 "The version %s has this staging label. Give it as RemoveFromVersionId.", owner);
	return to || strcmp(label, SECRET_CURRENT) != 0 ||
	       call_fail(call, API_INVALID_PARAMETER, NULL, SECRET_CURRENT " can be moved, but not removed.");
}

static void move_label(struct call *call, json_t *secret)
{
	const char *label = record_text(call->input, "VersionStage");
	const char *to = json_string_value(record_get(call->input, "MoveToVersionId"));

	if (!check_move(call, secret, label, to))
		return;
	json_t *changed = json_deep_copy(secret);

	if (to)
		secret_set_label(changed, label, to);
	else
		secret_remove_label(changed, label);
	if (commit_versions(call, secret, changed))
		respond_with_secret(call, secret, json_object());
}

static bool fail_as_deleted(struct call *call, const json_t *secret)
{
	return call_fail(call, API_INVALID_REQUEST, NULL,
			 "The secret %.300s is marked for deletion. RestoreSecret brings it back.",
			 secret_get_name(secret));
}

/* As in AWS, this succeeds without a secret too. */
static void erase_secret(struct call *call, json_t *secret)
{
	const char *id = record_text(call->input, "SecretId");

	if (!secret) {
		call_respond(call, json_pack("{s:s, s:o}", strstr(id, ":secret:") ? "ARN" : "Name", id, "DeletionDate",
					     render_date(wall_ms())));
		return;
	}
	respond_with_secret(call, secret, json_pack("{s:o}", "DeletionDate", render_date(wall_ms())));
	if (secret_is_deleted(secret))
		deleted_secrets_erase(call->control, secret);
	else
		secrets_delete(call->control, secret);
}

static void schedule_deletion(struct call *call, json_t *secret)
{
	const json_t *days = record_get(call->input, "RecoveryWindowInDays");
	int64_t now_ms = wall_ms(), expires_ms = now_ms + (days ? json_integer_value(days) : RECOVERY_DAYS) * DAY_MS;

	if (json_object_size(store_records(call->control->store, STORE_DELETED_SECRETS)) >= SECRETS_MAX) {
		call_fail(call, API_LIMIT_EXCEEDED, NULL,
			  "%d deleted secrets are in their recovery window. Use ForceDeleteWithoutRecovery for this "
			  "secret or for one of those.",
			  SECRETS_MAX);
		return;
	}
	respond_with_secret(call, secret, json_pack("{s:o}", "DeletionDate", render_date(expires_ms)));
	deleted_secrets_add(call->control, secret, now_ms, expires_ms);
}

static void delete_secret(struct call *call, json_t *secret)
{
	bool is_forced = json_is_true(record_get(call->input, "ForceDeleteWithoutRecovery"));

	if (is_forced && record_get(call->input, "RecoveryWindowInDays"))
		call_fail(call, API_INVALID_PARAMETER, NULL,
			  "Give RecoveryWindowInDays or ForceDeleteWithoutRecovery, but not both.");
	else if (is_forced)
		erase_secret(call, secret);
	else if (secret_is_deleted(secret))
		fail_as_deleted(call, secret);
	else
		schedule_deletion(call, secret);
}

/* As in AWS, it does nothing to a secret that is not deleted. */
static void restore_secret(struct call *call, json_t *secret)
{
	char region[REGION_BYTES];

	if (!secret_is_deleted(secret)) {
		respond_with_secret(call, secret, json_object());
		return;
	}
	if (secrets_find_in_region(call->control, region_of_arn(secret_get_arn(secret), region),
				   secret_get_name(secret))) {
		call_fail(call, API_INVALID_REQUEST, NULL, "A newer secret is named %.300s. Delete that one first.",
			  secret_get_name(secret));
		return;
	}
	if (!check_room(call))
		return;
	respond_with_secret(call, secret, json_object());
	deleted_secrets_restore(call->control, secret);
}

static const struct secret_operation {
	const char *name;
	void (*handle)(struct call *call, json_t *secret);
	const struct shape *input;
	bool is_mutation;
	bool accepts_deleted;
} operations[] = {
	{ "CreateSecret", create_secret, create_shape, true, false },
	{ "DescribeSecret", describe_secret, describe_shape, false, true },
	{ "GetSecretValue", get_value, get_shape, false, false },
	{ "GetResourcePolicy", get_resource_policy, describe_shape, false, true },
	{ "PutSecretValue", put_value, put_shape, true, false },
	{ "UpdateSecretVersionStage", move_label, move_label_shape, true, false },
	{ "ListSecretVersionIds", list_versions, list_versions_shape, false, false },
	{ "GetRandomPassword", get_random_password, random_password_shape, false, false },
	{ "DeleteSecret", delete_secret, delete_shape, true, true },
	{ "RestoreSecret", restore_secret, describe_shape, true, true },
	{ "ListSecrets", list_secrets, list_shape, false, false },
	{ "UpdateSecret", update_secret, update_shape, true, false },
	{ "TagResource", change_tags, add_tags_shape, true, false },
	{ "UntagResource", change_tags, remove_tags_shape, true, false },
	{ "PutResourcePolicy", put_resource_policy, resource_policy_shape, true, false },
	{ "DeleteResourcePolicy", delete_resource_policy, describe_shape, true, false },
};

static bool allows_strangers(const struct call *call, const json_t *secret, const char *policy)
{
	char action[CALL_ACTION_BYTES];
	const struct caller_request request = { action, .resource = secret_get_arn(secret) };
	const struct caller stranger = { .tls = call->caller.tls };

	for (size_t i = 0; i < sizeof operations / sizeof operations[0]; i++) {
		snprintf(action, sizeof action, "secretsmanager:%s", operations[i].name);
		if (caller_decide_as(&stranger, "AWS:a stranger", &request, policy) == POLICY_ALLOWS)
			return true;
	}
	return false;
}

static const struct secret_operation *find_operation(const struct http_request *request)
{
	struct str name = str_of(http_find_header(request, "X-Amz-Target"));

	if (strcmp(request->method, "POST") != 0 || name.len <= 0 || !str_skip_prefix(&name, TARGET_PREFIX))
		return NULL;
	for (size_t i = 0; i < sizeof operations / sizeof operations[0]; i++)
		if (str_is(name, operations[i].name))
			return &operations[i];
	return NULL;
}

bool secrets_manager_is_mutation(const struct http_request *request)
{
	const struct secret_operation *operation = find_operation(request);

	return operation && operation->is_mutation;
}

static bool names_secret(const struct secret_operation *operation)
{
	return operation->handle != list_secrets && operation->handle != get_random_password;
}

/* A secret that does not exist has the ARN that it would get, with any suffix, as in AWS. */
static bool authorize(struct call *call, const struct secret_operation *operation, const json_t *secret, const char *id)
{
	json_t *arn = !names_secret(operation) ? json_string("*") :
		      secret ? json_incref(secret_json_arn(secret)) : strstr(id, ":secret:") ? json_string(id) :
		      json_sprintf("arn:aws:secretsmanager:%s:%s:secret:%s-??????", call_region(call),
				   call->control->account_id, id);
	char action[CALL_ACTION_BYTES];

	snprintf(action, sizeof action, "secretsmanager:%s", operation->name);
	bool allowed = permissions_check_secret(call, action, json_string_value(arn)) &&
		       (operation->handle != create_secret || !record_get(call->input, "Tags") ||
			call_check_not_denied(call, "secretsmanager:TagResource", json_string_value(arn)));

	json_decref(arn);
	return allowed;
}

/* A name may have been used again. RestoreSecret then means the deleted secret, and all other calls the new one. */
static json_t *find_secret(const struct call *call, const struct secret_operation *operation, const char *id)
{
	if (operation->handle == create_secret)
		return secrets_find_in_region(call->control, call_region(call), id);
	json_t *secret = secrets_find_by_any_id(call->control, call_region(call), id);

	if (secret && operation->handle != restore_secret)
		return secret;
	json_t *deleted = deleted_secrets_find(call->control, call_region(call), id);

	return deleted ? deleted : secret;
}

void secrets_manager_dispatch(struct call *call, const struct http_request *request)
{
	const struct secret_operation *operation = find_operation(request);
	struct shape_error error = { .message = "The request is too large for a secret." };

	if (!operation) {
		call_fail(call, API_UNKNOWN_OPERATION, NULL, "This call is not supported. For Secrets Manager, this "
							     "installation supports the calls that create, describe, "
							     "list, update, tag, delete and restore secrets, and those "
							     "for their versions and resource policies.");
		return;
	}
	if (request->body_len <= REQUEST_BYTES_MAX)
		call->input = shape_parse(operation->input, request->body, request->body_len, &error);
	if (!call->input) {
		call_fail(call, API_INVALID_PARAMETER, NULL, "%s", error.message);
		return;
	}
	const char *id = record_text(call->input, operation->handle == create_secret ? "Name" : "SecretId");
	json_t *secret = find_secret(call, operation, id);

	if (secret && !call_sees(call, secret_get_arn(secret)))
		secret = NULL;
	if (!authorize(call, operation, secret, id))
		return;
	if (secret_is_deleted(secret) && !operation->accepts_deleted)
		fail_as_deleted(call, secret);
	else if (secret || operation->handle == create_secret ||
		 json_is_true(record_get(call->input, "ForceDeleteWithoutRecovery")) || !names_secret(operation))
		operation->handle(call, secret);
	else
		call_fail(call, API_SECRET_NOT_FOUND, NULL, "The secret %.300s does not exist.", id);
}
