/* defaults.c - see defaults.h. */
#include "control/channels/defaults.h"

#include <stdio.h>
#include <string.h>

#include "base/conf.h"
#include "base/strings.h"
#include "control/store/records.h"
#include "os/disk/file_os.h"

static bool is_storage_setting(const char *name)
{
	char broker_name[128];

	if (!str_has_prefix(str_of(name), STR("storage.s3.")) && !str_has_prefix(str_of(name), STR("storage.aws.")))
		return false;
	snprintf(broker_name, sizeof broker_name, "rsm.config.%.100s", name);
	const struct conf_def *def = conf_def(str_of(broker_name));

	return def && strcmp(def->name, broker_name) == 0 && strcmp(name, "storage.s3.bucket.name") != 0;
}

static bool is_catalog_setting(const char *name)
{
	static const char *const names[] = {
		DEFAULTS_CATALOG,
		"iceberg.warehouse",
		"iceberg.ca.location",
		"iceberg.auth",
		"iceberg.token",
		"iceberg.oauth.credential",
		"iceberg.oauth.url",
		"iceberg.oauth.scope",
		"iceberg.signing.name",
		"iceberg.maintenance",
		"iceberg.snapshot.retention.seconds",
	};

	for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
		if (strcmp(names[i], name) == 0)
			return true;
	return false;
}

/* A channel runs in another directory. */
static const char *find_problem(const char *name, struct str value)
{
	bool is_path = strstr(name, ".file") || strstr(name, ".ca.location");

	if (!is_storage_setting(name) && !is_catalog_setting(name))
		return "is not a setting of moldau-channel(8) for reaching a bucket or a catalog";
	if (is_path && !str_has_prefix(value, STR("/")))
		return "must be an absolute path";
	return NULL;
}

static bool copy_settings(const struct properties *list, json_t *defaults, char *why)
{
	for (uint32_t i = 0; i < list->n; i++) {
		struct str value = conf_trim(str_of(list->v[i].value));
		const char *problem = find_problem(list->v[i].name, value);

		if (problem) {
			snprintf(why, CONTROL_WHY_BYTES, "%.200s %s", list->v[i].name, problem);
			return false;
		}
		json_object_set_new(defaults, list->v[i].name, json_stringn_nocheck(value.p, (size_t)value.len));
	}
	snprintf(why, CONTROL_WHY_BYTES, "it has neither " DEFAULTS_ENDPOINT " nor " DEFAULTS_CATALOG);
	return json_object_get(defaults, DEFAULTS_ENDPOINT) || json_object_get(defaults, DEFAULTS_CATALOG);
}

json_t *channel_defaults_load(const char *path, char *why)
{
	struct properties list = { 0 };
	char reason[CONTROL_WHY_BYTES];
	json_t *defaults = json_object();
	bool is_valid = file_read_properties(&list, path, reason, sizeof reason) == OK &&
			copy_settings(&list, defaults, reason);

	properties_release(&list);
	if (is_valid)
		return defaults;
	snprintf(why, CONTROL_WHY_BYTES, "channel-defaults %.140s: %.350s", path, reason);
	json_decref(defaults);
	return NULL;
}

const char *channel_defaults_get(const struct control *control, const char *name)
{
	const char *value = json_string_value(json_object_get(control->channels.defaults, name));

	return value ? value : "";
}

static struct str without_final_slash(const char *url)
{
	struct str text = str_of(url);

	if (text.len > 0 && url[text.len - 1] == '/')
		text.len--;
	return text;
}

bool channel_defaults_apply_to(const struct control *control, const json_t *request)
{
	const json_t *catalog = channel_request_get_catalog(request);

	if (channel_request_get_storage(request))
		return false;
	if (!catalog)
		return true;
	if (json_object_size(catalog) > 1)
		return false;
	return str_eq(without_final_slash(channel_request_get_catalog_url(request)),
		      without_final_slash(channel_defaults_get(control, DEFAULTS_CATALOG)));
}

const char *channel_defaults_find_lack(const struct control *control, const json_t *request)
{
	if (channel_request_get_s3(request) && !channel_defaults_get(control, DEFAULTS_ENDPOINT)[0])
		return "The address of S3 is not known. An operator sets " DEFAULTS_ENDPOINT " and the credentials in "
		       "the file that channel-defaults of moldau-control names. A caller gives its own in "
		       "moldau.storage, or with --s3-endpoint of `moldau channels create`.";
	if (channel_request_get_iceberg(request) && !channel_defaults_get(control, DEFAULTS_CATALOG)[0])
		return "The Iceberg catalog is not known. An operator sets " DEFAULTS_CATALOG " in the file that "
		       "channel-defaults of moldau-control names. A caller gives its own in moldau.catalog, or with "
		       "--iceberg of `moldau channels create`.";
	return NULL;
}
