/* authorities.c - imports the CAs of client certificates, in place of AWS Private CA, and replaces our own. */
#include <string.h>

#include "base/mem.h"
#include "base/strings.h"
#include "control/api/credential_routes.h"
#include "control/security/ca_rotation.h"
#include "control/security/certificates.h"
#include "control/store/records.h"
#include "control/store/store.h"
#include "os/crypto/cert_os.h"
#include "os/crypto/crypto_os.h"

#define AUTHORITIES_MAX 200
#define CERTIFICATE_BYTES_MAX 8192
#define IDENTITY_BYTES_MAX 32768
#define ID_BYTES 16			/* of the certificate's hash */

const struct shape import_authority_shape[] = {
	{ "certificate", SHAPE_TEXT, .required = true, .max = CERTIFICATE_BYTES_MAX },
	{ 0 },
};

const struct shape add_authority_shape[] = { { "identity", SHAPE_TEXT, .max = IDENTITY_BYTES_MAX }, { 0 } };

static json_t *render_authority(const json_t *record)
{
	return json_pack("{s:O, s:O, s:O}", "arn", authority_json_arn(record), "creationTime",
			 authority_get_creation_time(record), "certificate", authority_json_certificate(record));
}

/* The ARN follows from the certificate, so importing it again changes nothing. */
static void import_certificate(struct call *call, const char *pem)
{
	struct control *control = call->control;
	json_t *records = store_records(control->store, STORE_AUTHORITIES);
	uint8_t digest[DIGEST_BYTES_MAX];
	char id[2 * ID_BYTES + 1];

	crypto_os()->hash(DIGEST_SHA256, bytes_of_str(str_of(pem)), digest);
	record_hex(digest, ID_BYTES, id);
	if (!json_object_get(records, id) && json_object_size(records) > AUTHORITIES_MAX) {
		call_fail(call, API_BAD_REQUEST, NULL, "There can be at most %d certificate authorities.",
			  AUTHORITIES_MAX);
		return;
	}
	if (!json_object_get(records, id)) {
		json_t *arn = json_sprintf("arn:aws:acm-pca:%s:%s:certificate-authority/%s", control->region,
					   control->account_id, id);
		json_t *record = json_pack("{s:o, s:s, s:o}", "arn", arn, "certificate", pem, "creationTime",
					   record_now());

		store_put(control->store, STORE_AUTHORITIES, id, record);
		json_decref(record);
	}
	call_note_resource(call, authority_get_arn(json_object_get(records, id)));
	call_respond(call, render_authority(json_object_get(records, id)));
}

void handle_import_authority(struct call *call)
{
	const char *text = record_text(call->input, "certificate"), *first = strstr(text, "-----BEGIN");
	char *pem = first && !strstr(first + 1, "-----BEGIN") ? cert_os_extract_authority(text) : NULL;

	if (pem)
		import_certificate(call, pem);
	else
		call_fail(call, API_BAD_REQUEST, "certificate",
			  "certificate must be one CA certificate in PEM, without a key or other certificates.");
	mem_free(pem);
}

void handle_download_authority(struct call *call)
{
	call_respond(call, certificates_server_authority(call->control));
}

void handle_list_authorities(struct call *call)
{
	json_t *items = json_object(), *record;
	const char *id;

	json_object_foreach(store_records(call->control->store, STORE_AUTHORITIES), id, record)
		if (authority_json_arn(record))
			json_object_set_new(items, id, render_authority(record));
	call_respond_with_page(call, "certificateAuthorities", items);
}

/* ---- the CAs that sign the certificates of nodes ---- */

static void respond_to_step(struct call *call, const char *refusal)
{
	if (refusal)
		call_fail(call, API_CONFLICT, NULL, "%s", refusal);
	else
		call_respond(call, ca_rotation_describe(call->control));
}

void handle_describe_own_authorities(struct call *call)
{
	respond_to_step(call, NULL);
}

void handle_add_authority(struct call *call)
{
	const char *given = json_string_value(record_get(call->input, "identity"));
	char why[CONTROL_WHY_BYTES];
	char *identity = given ? cert_os_import_authority(given, why, sizeof why) : NULL;

	if (given && !identity)
		call_fail(call, API_BAD_REQUEST, "identity", "The CA cannot be used: %s. Give its key, its "
			  "certificate, and then the others up to the root, in PEM.", why);
	else
		respond_to_step(call, ca_rotation_add(call->control, identity));
	mem_free(identity);
}

void handle_activate_authority(struct call *call)
{
	respond_to_step(call, ca_rotation_activate(call->control));
}

void handle_retire_authority(struct call *call)
{
	respond_to_step(call, ca_rotation_retire(call->control));
}

void handle_rotate_cluster_authority(struct call *call)
{
	const char *refusal = ca_rotation_begin_for_cluster(call->cluster);

	if (refusal)
		call_fail(call, API_CONFLICT, NULL, "%s", refusal);
	else
		call_respond(call, json_pack("{s:s}", "clusterArn", call->cluster->arn));
}
