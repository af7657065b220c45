/* schema_registries.c - sets and removes the registries of control/schemas/registries.h. Not in MSK's API. */
#include <string.h>

#include "control/api/routes.h"
#include "control/schemas/registries.h"
#include "control/store/records.h"
#include "control/store/store.h"

const struct shape put_registry_shape[] = {
	{ "url", SHAPE_STRING, .required = true, .min = 1, .max = 1024 },
	{ "username", SHAPE_STRING, .min = 1, .max = 256 },
	{ "password", SHAPE_TEXT, .min = 1, .max = 4096 },
	{ "token", SHAPE_TEXT, .min = 1, .max = 8192 },
	{ "trustedCertificates", SHAPE_TEXT, .min = 1, .max = 32768 },
	{ 0 },
};

/* Only what is named here leaves the store. */
static json_t *render_registry(const json_t *record)
{
	return json_pack("{s:O, s:O}", "clusterArn", registry_get_cluster_arn(record),
			 "url", registry_json_url(record));
}

static bool check_settings(struct call *call)
{
	const json_t *certificates = record_get(call->input, "trustedCertificates");
	char why[SCHEMA_WHY_BYTES];
	struct registry *registry = registries_open(call->input, why);

	if (!registry)
		return call_fail(call, API_BAD_REQUEST, "url", "The registry cannot be set: %s.", why);
	registry_free(registry);
	if (record_get(call->input, "password") && !record_get(call->input, "username"))
		return call_fail(call, API_BAD_REQUEST, "username", "A password needs a username.");
	return !certificates || strstr(json_string_value(certificates), "-----BEGIN CERTIFICATE-----") ||
	       call_fail(call, API_BAD_REQUEST, "trustedCertificates", "trustedCertificates must be PEM.");
}

/* It replaces all settings, so that stored credentials cannot be pointed at another address. */
void handle_put_registry(struct call *call)
{
	json_t *record = json_pack("{s:o}", "clusterArn", registries_format_cluster_arn(call->control, call->resource));

	if (!record) {
		call_fail(call, API_NOT_FOUND, "name", "No cluster is named %.100s.", call->resource);
	} else if (check_settings(call)) {
		json_object_update(record, call->input);
		store_put(call->control->store, STORE_REGISTRIES, call->resource, record);
		call->audited_detail = json_pack("{s:O}", "url", registry_json_url(record));
		call_respond(call, render_registry(record));
	}
	json_decref(record);
}

void handle_delete_registry(struct call *call)
{
	const json_t *record = registries_find(call->control, call->resource);

	if (!record) {
		call_fail(call, API_NOT_FOUND, "name", "No schema registry is set for %.100s.", call->resource);
		return;
	}
	call_respond(call, render_registry(record));
	registries_forget(call->control, call->resource);
}
