/* registries.c - see registries.h. */
#include "control/schemas/registries.h"

#include <string.h>

#include "control/attached.h"
#include "control/listeners.h"
#include "control/schemas/own_registry.h"
#include "control/store/records.h"
#include "control/store/store.h"

json_t *registries_format_cluster_arn(const struct control *control, const char *name)
{
	const struct cluster *cluster = cluster_find(control, cluster_record_get_name, name);

	if (cluster)
		return json_string(cluster->arn);
	if (strcmp(name, DEV_CLUSTER_NAME) == 0)
		return json_sprintf("arn:aws:kafka:%s:%s:cluster/%s/local", control->region, control->account_id, name);
	return attached_find(control, name) ? attached_format_arn(control, name) : NULL;
}

/* An earlier release may have deleted the cluster, and made another of this name. */
json_t *registries_find(const struct control *control, const char *name)
{
	json_t *record = json_object_get(store_records(control->store, STORE_REGISTRIES), name);
	json_t *arn = record ? registries_format_cluster_arn(control, name) : NULL;
	bool is_current = json_equal(arn, registry_get_cluster_arn(record));

	json_decref(arn);
	return is_current ? record : NULL;
}

static bool runs_own_registry(const struct control *control, const char *name)
{
	const struct cluster *cluster = cluster_find(control, cluster_record_get_name, name);

	if (cluster)
		return listeners_have_registry(cluster_get_spec(cluster));
	return control->channels.dev_registry && strcmp(name, DEV_CLUSTER_NAME) == 0;
}

json_t *registries_choose(const struct control *control, const char *name)
{
	json_t *record = registries_find(control, name);

	if (record || !runs_own_registry(control, name))
		return record;
	return own_registry_get_record(control, name);
}

void registries_forget(struct control *control, const char *name)
{
	if (json_object_get(store_records(control->store, STORE_REGISTRIES), name))
		store_delete(control->store, STORE_REGISTRIES, name);
}

struct registry *registries_open(const json_t *record, char *why)
{
	const struct registry_settings settings = {
		.url = registry_get_url(record),
		.user = json_string_value(registry_get_username(record)),
		.password = json_string_value(registry_get_password(record)),
		.token = json_string_value(registry_get_token(record)),
		.ca_pem = json_string_value(registry_get_trusted_certificates(record)),
	};

	return registry_open(&settings, why);
}
