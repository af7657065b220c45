/* attached.c - see attached.h. */
#include "control/attached.h"

#include "auth/records.h"
#include "control/store/records.h"
#include "control/store/store.h"
#include "os/crypto/crypto_os.h"
#include "os/crypto/keystore_os.h"

json_t *attached_find(const struct control *control, const char *name)
{
	return json_object_get(store_records(control->store, STORE_ATTACHED), name);
}

json_t *attached_format_arn(const struct control *control, const char *name)
{
	return json_sprintf("arn:aws:kafka:%s:%s:cluster/%s/attached", control->region, control->account_id, name);
}

bool attached_load_tls(const json_t *record, struct tls_os **ret, char *why)
{
	const json_t *tls = attached_get_tls(record);
	const struct tls_settings settings = {
		.trusted_pem = json_string_value(attached_tls_get_trusted_certificates(tls)),
		.chain_pem = attached_tls_get_certificate_chain(tls),
		.key_pem = json_string_value(attached_tls_get_private_key(tls)),
		.cipher_suites = json_string_value(attached_tls_get_cipher_suites(tls)),
		.tls12 = !json_is_false(attached_tls_get_tls12(tls)),
		.tls13 = !json_is_false(attached_tls_get_tls13(tls)),
		.verify_host = !json_is_false(attached_tls_get_verify_host(tls)),
	};

	*ret = NULL;
	return !tls || keystore_os_load(&settings, false, ret, why, CONTROL_WHY_BYTES) == OK;
}

bool attached_get_credential(const json_t *record, struct sasl_credential *ret)
{
	const json_t *sasl = attached_get_sasl(record);

	*ret = (struct sasl_credential){
		.crypto = crypto_os(),
		.mechanism = sasl_mechanism_find(str_of(attached_sasl_get_mechanism(sasl))),
		.user = str_of(attached_sasl_get_username(sasl)),
		.secret = str_of(attached_sasl_get_secret(sasl)),
		.session_token = STR_NULL,
		.region = str_of(attached_sasl_get_region(sasl)),
		.iterations_max = SCRAM_ITERATIONS_MAX,
	};
	return sasl != NULL;
}
