/* aws_signature.h - AWS Signature Version 4: the canonical request and its signature, for every signer and verifier. */
#ifndef AUTH_AWS_SIGNATURE_H
#define AUTH_AWS_SIGNATURE_H

#include "base/buf.h"
#include "base/err.h"
#include "base/str.h"
#include "io/crypto.h"

#define AWS_ALGORITHM "AWS4-HMAC-SHA256"
#define AWS_SIGNATURE_BYTES 65		/* in hexadecimal, with the final 0 */
#define AWS_SIGNING_KEY_BYTES 32
#define AWS_EMPTY_PAYLOAD "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"	/* its SHA-256 */

struct aws_scope {
	struct str date;		/* "20261122T103051Z" */
	struct str region, service;
};

struct aws_field {
	struct str name, value;
};

struct aws_request {
	const char *method;
	struct str path;		/* as it is signed: services differ in how often they encode it */
	struct aws_field *query;	/* decoded; it gets sorted */
	size_t query_n;
	const struct aws_field *headers;	/* a name may repeat */
	size_t headers_n;
	const char *signed_headers;	/* "host;x-amz-date" */
	const char *payload_hash;
};

/* Sorts the parameters, and appends them as the canonical query. */
void aws_put_query(struct buf *out, struct aws_field *query, size_t n);
/* The key that signs for one day, region and service. It does not give away the secret. */
void aws_signing_key(const struct crypto *crypto, struct str secret, const struct aws_scope *scope,
		     uint8_t ret[AWS_SIGNING_KEY_BYTES]);
/* ret has AWS_SIGNATURE_BYTES. False: a signed header is missing, or the request is longer than 1 MiB. */
bool aws_signature_by_key(const struct crypto *crypto, const uint8_t *signing_key, const struct aws_scope *scope,
			  const struct aws_request *request, char *ret) MUST_CHECK;
bool aws_signature(const struct crypto *crypto, struct str secret, const struct aws_scope *scope,
		   const struct aws_request *request, char *ret) MUST_CHECK;

#endif
