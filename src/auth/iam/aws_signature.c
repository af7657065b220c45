/* aws_signature.c - see aws_signature.h. */
#include "auth/iam/aws_signature.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/strings.h"

#define DAY_CHARS 8
#define SHA256_BYTES 32
#define CANONICAL_BYTES_MAX (1u << 20)	/* far above what the limits on headers and logins allow */

/* ---- the canonical request ---- */

/* The order of the two texts after percent-encoding. */
static int compare_encoded(struct str a, struct str b)
{
	for (int32_t i = 0; i < a.len && i < b.len; i++) {
		char x[3] = { 0 }, y[3] = { 0 };

		if (a.p[i] == b.p[i])
			continue;
		(void)percent_encode_byte(a.p[i], "", x);
		(void)percent_encode_byte(b.p[i], "", y);
		return strncmp(x, y, sizeof x);
	}
	return (a.len > b.len) - (a.len < b.len);
}

static int compare_parameters(const void *left, const void *right)
{
	const struct aws_field *a = left, *b = right;
	int order = compare_encoded(a->name, b->name);

	return order != 0 ? order : compare_encoded(a->value, b->value);
}

void aws_put_query(struct buf *out, struct aws_field *query, size_t n)
{
	if (n > 1)
		qsort(query, n, sizeof *query, compare_parameters);
	for (size_t i = 0; i < n; i++) {
		if (i > 0)
			buf_u8(out, '&');
		percent_encode(out, query[i].name.p, (size_t)query[i].name.len, "");
		buf_u8(out, '=');
		percent_encode(out, query[i].value.p, (size_t)query[i].value.len, "");
	}
}

/* Without blanks at the ends, and with one space for each run of blanks. */
static void put_header_value(struct buf *out, struct str value)
{
	bool has_text = false, after_blank = false;

	for (int32_t i = 0; i < value.len; i++) {
		bool is_blank = value.p[i] == ' ' || value.p[i] == '\t';

		if (!is_blank && after_blank && has_text)
			buf_u8(out, ' ');
		if (!is_blank)
			buf_u8(out, (uint8_t)value.p[i]);
		has_text |= !is_blank;
		after_blank = is_blank;
	}
}

static bool is_same_name(struct str a, struct str b)
{
	for (int32_t i = 0; a.len == b.len && i < a.len; i++)
		if (ascii_lower(a.p[i]) != ascii_lower(b.p[i]))
			return false;
	return a.len == b.len;
}

/* Returns false if the request has no such header. */
static bool put_header(struct buf *out, const struct aws_request *request, struct str name)
{
	bool found = false;

	buf_put_str(out, name);
	for (size_t i = 0; i < request->headers_n; i++) {
		if (!is_same_name(request->headers[i].name, name))
			continue;
		buf_u8(out, found ? ',' : ':');
		put_header_value(out, request->headers[i].value);
		found = true;
	}
	buf_u8(out, '\n');
	return found;
}

static bool put_canonical_request(struct buf *out, const struct aws_request *request)
{
	buf_put_str(out, str_of(request->method));
	buf_u8(out, '\n');
	buf_put_str(out, request->path);
	buf_u8(out, '\n');
	aws_put_query(out, request->query, request->query_n);
	buf_u8(out, '\n');
	for (struct str names = str_of(request->signed_headers); names.len > 0;)
		if (!put_header(out, request, str_next_field(&names, ';')))
			return false;
	buf_u8(out, '\n');
	buf_put_str(out, str_of(request->signed_headers));
	buf_u8(out, '\n');
	buf_put_str(out, str_of(request->payload_hash));
	return !out->bad;
}

/* ---- the signature ---- */

void aws_signing_key(const struct crypto *crypto, struct str secret, const struct aws_scope *scope,
		     uint8_t ret[AWS_SIGNING_KEY_BYTES])
{
	const struct str chain[] = { scope->region, scope->service, STR("aws4_request") };
	uint8_t next[DIGEST_BYTES_MAX];
	struct buf first;

	must(scope->date.len >= DAY_CHARS);
	buf_init(&first, INT32_MAX);
	buf_put_str(&first, STR("AWS4"));
	buf_put_str(&first, secret);
	crypto->hmac(DIGEST_SHA256, bytes_of_buf(&first), bytes_of_str((struct str){ scope->date.p, DAY_CHARS }), next);
	buf_release(&first);
	for (size_t i = 0; i < sizeof chain / sizeof *chain; i++) {
		memcpy(ret, next, SHA256_BYTES);
		crypto->hmac(DIGEST_SHA256, (struct bytes){ ret, SHA256_BYTES }, bytes_of_str(chain[i]), next);
	}
	memcpy(ret, next, SHA256_BYTES);
}

static void sign_canonical(const struct crypto *crypto, const uint8_t *signing_key, const struct aws_scope *scope,
			   struct bytes canonical_request, char *ret)
{
	uint8_t digest[DIGEST_BYTES_MAX];
	struct str day = { scope->date.p, DAY_CHARS };
	struct buf text;

	must(scope->date.len >= DAY_CHARS);
	crypto->hash(DIGEST_SHA256, canonical_request, digest);
	hex_encode((struct bytes){ digest, SHA256_BYTES }, ret);
	const struct str parts[] = { STR(AWS_ALGORITHM "\n"), scope->date, STR("\n"), day, STR("/"), scope->region,
				     STR("/"), scope->service, STR("/aws4_request\n"), str_of(ret) };

	buf_init(&text, INT32_MAX);
	for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
		buf_put_str(&text, parts[i]);
	crypto->hmac(DIGEST_SHA256, (struct bytes){ signing_key, SHA256_BYTES }, bytes_of_buf(&text), digest);
	hex_encode((struct bytes){ digest, SHA256_BYTES }, ret);
	buf_release(&text);
}

bool aws_signature_by_key(const struct crypto *crypto, const uint8_t *signing_key, const struct aws_scope *scope,
			  const struct aws_request *request, char *ret)
{
	struct buf canonical;

	buf_init(&canonical, CANONICAL_BYTES_MAX);
	bool is_complete = put_canonical_request(&canonical, request);

	if (is_complete)
		sign_canonical(crypto, signing_key, scope, bytes_of_buf(&canonical), ret);
	buf_release(&canonical);
	return is_complete;
}

bool aws_signature(const struct crypto *crypto, struct str secret, const struct aws_scope *scope,
		   const struct aws_request *request, char *ret)
{
	uint8_t key[AWS_SIGNING_KEY_BYTES];

	aws_signing_key(crypto, secret, scope, key);
	return aws_signature_by_key(crypto, key, scope, request, ret);
}
