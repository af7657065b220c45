/* attached_clusters.c - attaches, lists and detaches the clusters of control/attached.h. Not in MSK's API. */
#include <string.h>

#include "client/kafka_cluster.h"
#include "control/api/routes.h"
#include "control/attached.h"
#include "control/schemas/registries.h"
#include "control/store/records.h"
#include "control/store/store.h"
#include "os/crypto/tls_os.h"

#define ATTACHED_MAX 50

static const struct shape tls_shape[] = {
	{ "trustedCertificates", SHAPE_TEXT, .min = 1, .max = 32768 },
	{ "certificateChain", SHAPE_TEXT, .min = 1, .max = 16384 },
	{ "privateKey", SHAPE_TEXT, .min = 1, .max = 8192 },
	{ "cipherSuites", SHAPE_STRING, .min = 1, .max = 2048 },
	{ "tls12", SHAPE_BOOLEAN, .required = false },
	{ "tls13", SHAPE_BOOLEAN, .required = false },
	{ "verifyHost", SHAPE_BOOLEAN, .required = false },
	{ 0 },
};

static const struct shape sasl_shape[] = {
	{ "mechanism", SHAPE_STRING, .required = true,
	  .values = "PLAIN|SCRAM-SHA-256|SCRAM-SHA-512|OAUTHBEARER|AWS_MSK_IAM" },
	{ "username", SHAPE_STRING, .min = 1, .max = 256 },
	{ "secret", SHAPE_TEXT, .required = true, .min = 1, .max = 8192 },
	{ "region", SHAPE_STRING, .min = 1, .max = 64 },
	{ 0 },
};

const struct shape attach_cluster_shape[] = {
	{ "name", SHAPE_STRING, .required = true, .min = 1, .max = 64 },
	{ "bootstrapServers", SHAPE_STRING, .required = true, .min = 1, .max = 2048 },
	{ "tls", SHAPE_OBJECT, .members = tls_shape },
	{ "sasl", SHAPE_OBJECT, .members = sasl_shape },
	{ 0 },
};

/* Only what is named here leaves the store. */
static json_t *render_cluster(const json_t *record)
{
	bool has_tls = attached_get_tls(record) != NULL;
	const char *protocol = attached_get_sasl(record) ? (has_tls ? "SASL_SSL" : "SASL_PLAINTEXT") :
							   (has_tls ? "SSL" : "PLAINTEXT");

	return json_pack("{s:O, s:O, s:O, s:s, s:O*, s:O}", "name", attached_json_name(record),
			 "arn", attached_json_arn(record), "bootstrapServers", attached_json_bootstrap_servers(record),
			 "securityProtocol", protocol, "saslMechanism", attached_get_sasl_mechanism(record),
			 "creationTime", attached_get_creation_time(record));
}

static bool check_security(struct call *call)
{
	const json_t *sasl = record_get(call->input, "sasl");
	const char *mechanism = record_text(sasl, "mechanism");
	char why[CONTROL_WHY_BYTES];
	struct tls_os *tls;

	if (sasl && !record_get(sasl, "username") && strcmp(mechanism, "OAUTHBEARER") != 0)
		return call_fail(call, API_BAD_REQUEST, "username", "%s needs sasl.username.", mechanism);
	if (!record_get(sasl, "region") && strcmp(mechanism, "AWS_MSK_IAM") == 0)
		return call_fail(call, API_BAD_REQUEST, "region", "%s needs sasl.region.", mechanism);
	if (!record_get(call->input, "tls.privateKey") != !record_get(call->input, "tls.certificateChain"))
		return call_fail(call, API_BAD_REQUEST, "tls",
				 "privateKey and certificateChain must be given together.");
	if (!attached_load_tls(call->input, &tls, why))
		return call_fail(call, API_BAD_REQUEST, "tls", "%s.", why);
	if (tls)
		tls_os_free(tls);
	return true;
}

void handle_attach_cluster(struct call *call)
{
	const char *name = record_text(call->input, "name");
	struct control *control = call->control;
	struct str invalid;

	if (!create_check_name(call, name) || !check_security(call))
		return;
	if (!kafka_bootstrap_check(str_of(record_text(call->input, "bootstrapServers")), &invalid)) {
		call_fail(call, API_BAD_REQUEST, "bootstrapServers",
			  "bootstrapServers must be a list of HOST:PORT, separated by commas.");
	} else if (cluster_find(control, cluster_record_get_name, name) || attached_find(control, name)) {
		call_fail(call, API_CONFLICT, "name", "A cluster named %s already exists.", name);
	} else if (json_object_size(store_records(control->store, STORE_ATTACHED)) >= ATTACHED_MAX) {
		call_fail(call, API_BAD_REQUEST, NULL, "At most %d clusters can be attached. Detach one first.",
			  ATTACHED_MAX);
	} else {
		json_t *record = json_pack("{s:o, s:o}", "arn", attached_format_arn(control, name),
					   "creationTime", record_now());

		json_object_update(record, call->input);
		store_put(control->store, STORE_ATTACHED, name, record);
		call_respond(call, render_cluster(record));
		json_decref(record);
	}
}

void handle_list_attached_clusters(struct call *call)
{
	json_t *items = json_object(), *record;
	const char *name;

	json_object_foreach(store_records(call->control->store, STORE_ATTACHED), name, record)
		json_object_set_new(items, name, render_cluster(record));
	call_respond_with_page(call, "attachedClusters", items);
}

void handle_detach_cluster(struct call *call)
{
	const json_t *record = attached_find(call->control, call->resource);

	if (!record) {
		call_fail(call, API_NOT_FOUND, "name", "No cluster named %.100s is attached.", call->resource);
		return;
	}
	call_respond(call, render_cluster(record));
	registries_forget(call->control, call->resource);
	store_delete(call->control->store, STORE_ATTACHED, call->resource);
}
