/*
 * oidc.h - the rules of OpenID Connect that brokers, the control plane and the command share. jwt.h verifies the
 * tokens, and the callers make the requests.
 *
 * A claim that a token lacks is unknown, not empty. Entra ID leaves out the groups of whoever has more than 200, and
 * other providers leave them out unless the client asks for them, which must not be a way around a Deny.
 */
#ifndef AUTH_OIDC_H
#define AUTH_OIDC_H

#include <jansson.h>
#include <stdbool.h>

#include "base/buf.h"
#include "base/str.h"

#define OIDC_URL_BYTES 2048
#define OIDC_RESPONSE_BYTES_MAX (1 << 20)
#define OIDC_TIMEOUT_S 10

/* Whether it begins with https://, or with http:// and a loopback host, and has no white space or fragment. */
bool oidc_is_secure_url(const char *url);
/* Returns NULL, or what is wrong with the URL of an issuer, as a phrase that follows its name. */
const char *oidc_check_issuer(const char *url);
void oidc_format_discovery_url(const char *issuer, char ret[OIDC_URL_BYTES]);
/* The discovery document as a new object, whose endpoints are all secure. NULL: why[cap] has the reason. */
json_t *oidc_parse_discovery(struct str text, const char *issuer, char *why, size_t cap);
/* Whether the claim or member, which is a string or a list, has this value. */
bool oidc_lists(json_t *list, const char *value);

/* Appends NAME=VALUE to a form or a query. */
void oidc_put_parameter(struct buf *form, const char *name, struct str value);
/* Appends the 0-terminated value of an Authorization header for a client. */
void oidc_put_basic_login(struct buf *header, struct str client_id, struct str secret, bool is_percent_encoded);
/* Describes a token endpoint's refusal by its status and error code. Its free text may repeat the client's secret. */
void oidc_describe_refusal(int status, const json_t *response, char *ret, size_t cap);

/*
 * What OpenID Connect Core 3.1.3.7 asks beyond jwt_validate(). Besides the client, the token may have only the trusted
 * audiences, a list or NULL. Returns NULL, or the reason for a refusal.
 */
const char *oidc_check_id_token(json_t *claims, const char *client_id, json_t *trusted_audiences, const char *nonce);
/* A name such as realm_access.roles also reaches into objects. NULL: it is missing, or _claim_names lists it. */
json_t *oidc_find_claim(json_t *claims, const char *name);
/* Appends the groups in a claim as struct identity has them (authorizer.h). False: they are unknown. */
bool oidc_read_groups(json_t *claims, const char *name, struct buf *groups);
/* The issuer without its scheme, as in ARNs and condition keys. */
const char *oidc_issuer_name(const char *issuer);
/*
 * Appends the condition key ISSUER:CLAIM (iam/policy.h) for each claim, except aud, an unverified email, those in
 * _claim_names, and those whose names differ only in case.
 */
void oidc_add_attributes(const char *issuer, json_t *claims, struct buf *attributes);
/* What people call the token's owner. It need not be unique. */
const char *oidc_display_name(json_t *claims);

#endif
