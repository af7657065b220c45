/* sigv4.c - see sigv4.h. */
#include "control/api/sigv4.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "auth/iam/aws_signature.h"
#include "base/mem.h"
#include "base/str.h"
#include "base/strings.h"
#include "control/api/target.h"
#include "control/store/record.h"
#include "os/crypto/crypto_os.h"
#include "os/crypto/hash_os.h"

#define DAY_CHARS 8
#define SHA256_BYTES 32
#define CLOCK_SKEW_MAX_S 300

static const struct sigv4_verdict accepted = { NULL, NULL };

static struct sigv4_verdict mismatch(const char *message)
{
	return (struct sigv4_verdict){ "SignatureDoesNotMatch", message };
}

/* ---- the signature ---- */

static void hash_to_hex(const void *p, size_t len, char ret[SIGV4_HEX_BYTES])
{
	uint8_t digest[HASH_BYTES_MAX];

	hash_os(HASH_SHA256, p, len, digest);
	record_hex(digest, SHA256_BYTES, ret);
}

/* For mem_free(). The fields point into the query. */
static struct aws_field *list_parameters(json_t *query, size_t *ret_n)
{
	const char *name;
	json_t *values;
	size_t n = 0;

	json_object_foreach(query, name, values)
		n += json_array_size(values);
	struct aws_field *fields = mem_alloc((n + 1) * sizeof *fields);

	*ret_n = 0;
	json_object_foreach(query, name, values)
		for (size_t i = 0; i < json_array_size(values); i++)
			fields[(*ret_n)++] = (struct aws_field){ str_of(name),
								 str_of(json_string_value(json_array_get(values, i))) };
	return fields;
}

/* For mem_free(). */
static struct aws_field *list_headers(const struct http_request *request)
{
	struct aws_field *fields = mem_alloc((request->headers_n + 1) * sizeof *fields);

	for (size_t i = 0; i < request->headers_n; i++)
		fields[i] = (struct aws_field){ str_of(request->headers[i].name), str_of(request->headers[i].value) };
	return fields;
}

/* The SDKs encode the path, which is encoded on the wire, a second time. curl 7 signs it as it is. */
static bool compute_signature(const struct http_request *request, const struct sigv4 *auth, const char *secret,
			      bool encode_path, char ret[SIGV4_HEX_BYTES])
{
	const struct aws_scope scope = { str_of(auth->date), str_of(auth->region), str_of(auth->service) };
	size_t path_len = strcspn(request->target, "?");
	char body_hash[SIGV4_HEX_BYTES];
	struct target target;
	struct buf path;

	if (!target_parse(request->target, &target))
		return false;
	buf_init(&path, 3 * path_len);
	if (encode_path)
		percent_encode(&path, request->target, path_len, "/");
	else
		buf_put(&path, request->target, path_len);
	hash_to_hex(request->body, request->body_len, body_hash);
	struct aws_field *headers = list_headers(request);
	struct aws_request signed_request = {
		.method = request->method,
		.path = str_of_bytes(bytes_of_buf(&path)),
		.headers = headers,
		.headers_n = request->headers_n,
		.signed_headers = auth->signed_headers,
		.payload_hash = body_hash,
	};

	signed_request.query = list_parameters(target.query, &signed_request.query_n);
	bool is_complete = !path.bad && aws_signature(crypto_os(), str_of(secret), &scope, &signed_request, ret);

	mem_free(signed_request.query);
	mem_free(headers);
	buf_release(&path);
	target_release(&target);
	return is_complete;
}

/* ---- the Authorization header ---- */

/* Skips blanks and `prefix`, then copies the text up to one of `ends`, and skips that too. */
static bool take_field(const char **cursor, const char *prefix, const char *ends, char *ret, size_t cap)
{
	const char *p = *cursor + strspn(*cursor, " ");

	if (strncmp(p, prefix, strlen(prefix)) != 0)
		return false;
	p += strlen(prefix);
	size_t len = strcspn(p, ends);

	if (len == 0 || len >= cap)
		return false;
	memcpy(ret, p, len);
	ret[len] = 0;
	*cursor = p + len + (p[len] != 0);
	return true;
}

static bool parse_date(const char *text, struct sigv4 *ret)
{
	ret->time_s = date_parse_compact(str_of(text));
	if (ret->time_s < 0)
		return false;
	date_format_compact(ret->time_s, ret->date);
	return strcmp(ret->date, text) == 0;	/* not so for February 30 */
}

struct sigv4_verdict sigv4_parse(const struct http_request *request, struct sigv4 *ret)
{
	const char *p = http_find_header(request, "Authorization");
	char day[DAY_CHARS + 1], terminator[16], algorithm[32];

	*ret = (struct sigv4){ 0 };
	if (!p)
		return (struct sigv4_verdict){ "MissingAuthenticationTokenException",
					       "The request is not signed. Sign it with AWS Signature Version 4." };
	if (!take_field(&p, "", " ", algorithm, sizeof algorithm) || strcmp(algorithm, AWS_ALGORITHM) != 0 ||
	    !take_field(&p, "Credential=", "/", ret->access_key, sizeof ret->access_key) ||
	    !take_field(&p, "", "/", day, sizeof day) || !take_field(&p, "", "/", ret->region, sizeof ret->region) ||
	    !take_field(&p, "", "/", ret->service, sizeof ret->service) ||
	    !take_field(&p, "", ",", terminator, sizeof terminator) || strcmp(terminator, "aws4_request") != 0 ||
	    !take_field(&p, "SignedHeaders=", ",", ret->signed_headers, sizeof ret->signed_headers) ||
	    !take_field(&p, "Signature=", "", ret->signature, sizeof ret->signature))
		return (struct sigv4_verdict){ "IncompleteSignatureException",
					       "The Authorization header is not a valid " AWS_ALGORITHM " signature." };
	if (!parse_date(http_find_header(request, "X-Amz-Date"), ret))
		return (struct sigv4_verdict){ "IncompleteSignatureException",
					       "The X-Amz-Date header is missing or not of the form "
					       "20260131T235959Z." };
	if (strlen(day) != DAY_CHARS || strncmp(day, ret->date, DAY_CHARS) != 0)
		return mismatch("The date in the credential scope differs from X-Amz-Date.");
	return accepted;
}

static bool is_signed(const struct sigv4 *auth, const char *header)
{
	for (const char *name = auth->signed_headers; *name;) {
		size_t len = strcspn(name, ";");

		if (len == strlen(header) && strncasecmp(name, header, len) == 0)
			return true;
		name += len + (name[len] != 0);
	}
	return false;
}

static struct sigv4_verdict check_headers(const struct http_request *request, const struct sigv4 *auth)
{
	char body_hash[SIGV4_HEX_BYTES];

	if (!is_signed(auth, "host"))
		return mismatch("The Host header must be signed.");
	for (size_t i = 0; i < request->headers_n; i++) {
		const struct http_header *header = &request->headers[i];

		if (strcasecmp(header->name, "x-amz-content-sha256") == 0) {
			hash_to_hex(request->body, request->body_len, body_hash);
			if (strcmp(header->value, body_hash) != 0)
				return mismatch("X-Amz-Content-Sha256 is not the hash of the body.");
		} else if (strncasecmp(header->name, "x-amz-", 6) == 0 && !is_signed(auth, header->name)) {
			return mismatch("Every X-Amz-* header must be signed.");
		}
	}
	return accepted;
}

struct sigv4_verdict sigv4_verify(const struct http_request *request, const struct sigv4 *auth, const char *secret,
				  int64_t now_s)
{
	struct sigv4_verdict verdict = check_headers(request, auth);
	char expected[SIGV4_HEX_BYTES];

	if (verdict.type)
		return verdict;
	if (llabs(now_s - auth->time_s) > CLOCK_SKEW_MAX_S)
		return (struct sigv4_verdict){ "InvalidSignatureException",
			"Signature expired: X-Amz-Date is more than 5 minutes from the server's time. Check "
			"the clock." };
	for (int encode_path = 1; encode_path >= 0; encode_path--)
		if (compute_signature(request, auth, secret, encode_path, expected) &&
		    secret_eq(expected, auth->signature, SIGV4_HEX_BYTES))
			return accepted;
	return mismatch("The signature does not match the request. Check the secret access key.");
}

bool sigv4_sign(const struct http_request *request, const struct sigv4 *auth, const char *secret,
		char ret[SIGV4_HEADER_BYTES])
{
	char signature[SIGV4_HEX_BYTES];

	if (!compute_signature(request, auth, secret, true, signature))
		return false;
	snprintf(ret, SIGV4_HEADER_BYTES,
		 AWS_ALGORITHM " Credential=%s/%.8s/%s/%s/aws4_request, SignedHeaders=%s, Signature=%s",
		 auth->access_key, auth->date, auth->region, auth->service, auth->signed_headers, signature);
	return true;
}
