/* s3_request.c - see s3_request.h. */
#include "store/s3_request.h"

#include <inttypes.h>
#include <stdio.h>

#include "auth/date.h"
#include "auth/encoding.h"
#include "auth/iam/aws_signature.h"
#include "base/assert.h"

/* Hashing a segment would cost more than all the rest of its upload. Its CRC-32C is signed. */
#define UNSIGNED_PAYLOAD "UNSIGNED-PAYLOAD"
#define LIST_PARAMETERS_MAX 4

struct signer {
	struct s3_request *request;
	size_t headers_n, text_used;
	struct aws_request to_sign;
	struct aws_field query[LIST_PARAMETERS_MAX], headers[S3_HEADERS_MAX];
	char max_keys[16], prefix[2 * STORE_KEY_BYTES], after[2 * STORE_KEY_BYTES];	/* the values of the query */
	struct text names;
};

void s3_add_encoded(struct text *text, struct str value)
{
	char encoded[3];

	for (int32_t i = 0; i < value.len; i++)
		text_put(text, encoded, percent_encode_byte(value.p[i], "", encoded));
}

static void add_parameter(struct signer *s, const char *name, const char *value)
{
	must(s->to_sign.query_n < LIST_PARAMETERS_MAX);
	s->query[s->to_sign.query_n++] = (struct aws_field){ str_of(name), str_of(value) };
}

static void add_list_parameters(struct signer *s, const struct store_settings *settings, const struct s3_call *call)
{
	bool lists_versions = call->action == STORE_LIST_DELETED;

	snprintf(s->max_keys, sizeof s->max_keys, "%" PRIu32, call->max_keys);
	snprintf(s->prefix, sizeof s->prefix, "%s%s", settings->prefix, call->key);
	snprintf(s->after, sizeof s->after, "%s%s", settings->prefix, call->after);
	if (lists_versions)
		add_parameter(s, "versions", "");
	else
		add_parameter(s, "list-type", "2");
	add_parameter(s, "max-keys", s->max_keys);
	add_parameter(s, "prefix", s->prefix);
	if (call->continuation[0])
		add_parameter(s, "continuation-token", call->continuation);
	else if (call->after[0])
		add_parameter(s, lists_versions ? "key-marker" : "start-after", s->after);
}

static void add_query(struct signer *s, struct text *url, const struct store_settings *settings,
		      const struct s3_call *call)
{
	struct buf query;

	if (call->action == STORE_LIST || call->action == STORE_LIST_DELETED)
		add_list_parameters(s, settings, call);
	else if (call->action == STORE_GET_LOCK_RULE)
		add_parameter(s, "object-lock", "");
	else if (call->action == STORE_GET_LOCK || call->action == STORE_SET_LOCK)
		add_parameter(s, "retention", "");
	else if (call->action == STORE_UNDELETE)
		add_parameter(s, "versionId", call->version);
	else
		return;
	buf_init(&query, INT32_MAX);
	aws_put_query(&query, s->query, s->to_sign.query_n);
	text_add(url, "?");
	text_str(url, str_of_bytes(bytes_of_buf(&query)));
	buf_release(&query);
}

/* Names of buckets, prefixes and keys have no character that a path would have to encode. */
static void build_url(struct signer *s, const struct store_settings *settings, const struct s3_call *call)
{
	struct text url = text_open(s->request->url, sizeof s->request->url);
	bool is_for_bucket = store_takes_prefix(call->action);

	text_add(&url, settings->endpoint.tls ? "https://" : "http://");
	text_add(&url, settings->endpoint.host);
	size_t start = url.len;

	text_add(&url, "/");
	if (settings->path_style) {
		text_add(&url, settings->bucket);
		text_add(&url, is_for_bucket ? "" : "/");
	}
	if (!is_for_bucket) {
		text_add(&url, settings->prefix);
		text_add(&url, call->key);
	}
	s->to_sign.path = (struct str){ url.p + start, (int32_t)(url.len - start) };
	add_query(s, &url, settings, call);
	must(url.len + 1 < url.cap);
}

static void add_header(struct signer *s, const char *name, const char *value)
{
	char *line = s->request->header_text + s->text_used;
	size_t cap = sizeof s->request->header_text - s->text_used;
	size_t len = (size_t)snprintf(line, cap, "%s: %s", name, value);

	must(len < cap && s->headers_n < S3_HEADERS_MAX);
	s->text_used += len + 1;
	s->headers[s->headers_n] = (struct aws_field){ str_of(name), str_of(line + strlen(name) + strlen(": ")) };
	s->request->headers[s->headers_n++] = line;
	s->request->headers[s->headers_n] = NULL;
}

/* To be called in the order of the names. */
static void add_signed_header(struct signer *s, const char *name, const char *value)
{
	add_header(s, name, value);
	text_add(&s->names, s->names.len > 0 ? ";" : "");
	text_add(&s->names, name);
}

static void add_checksum(struct signer *s, uint32_t crc)
{
	const uint8_t bytes[] = { (uint8_t)(crc >> 24), (uint8_t)(crc >> 16), (uint8_t)(crc >> 8), (uint8_t)crc };
	struct buf text;

	buf_init(&text, 64);
	base64_append(&text, BASE64_STANDARD, (struct bytes){ bytes, sizeof bytes });
	buf_u8(&text, 0);
	add_signed_header(s, "x-amz-checksum-crc32c", (const char *)text.p);
	buf_release(&text);
}

size_t s3_format_retention(int64_t until_s, bool is_compliance, char ret[S3_RETENTION_BYTES])
{
	char date[DATE_COMPACT_BYTES];

	date_format_compact(until_s, date);
	return (size_t)snprintf(ret, S3_RETENTION_BYTES,
				"<Retention xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><Mode>%s</Mode>"
				"<RetainUntilDate>%.4s-%.2s-%.5s:%.2s:%.3s</RetainUntilDate></Retention>",
				is_compliance ? "COMPLIANCE" : "GOVERNANCE", date, date + 4, date + 6, date + 11,
				date + 13);
}

static const char *method_of(enum store_action action)
{
	if (s3_has_body(action))
		return "PUT";
	return action == STORE_DELETE || action == STORE_UNDELETE ? "DELETE" : "GET";
}

void s3_request_build(const struct crypto *crypto, const struct store_settings *settings,
		      const struct s3_credentials *credentials, int64_t now_s, const struct s3_call *call,
		      struct s3_request *ret)
{
	const char *payload = s3_has_body(call->action) ? UNSIGNED_PAYLOAD : AWS_EMPTY_PAYLOAD;
	char names[256], date[DATE_COMPACT_BYTES], signature[AWS_SIGNATURE_BYTES], value[900];
	struct signer s = { .request = ret, .names = text_open(names, sizeof names) };

	date_format_compact(now_s, date);
	ret->method = method_of(call->action);
	s.to_sign = (struct aws_request){ .method = ret->method, .query = s.query, .headers = s.headers,
					  .signed_headers = names, .payload_hash = payload };
	build_url(&s, settings, call);
	add_signed_header(&s, "host", settings->endpoint.host);
	if (call->action == STORE_GET) {
		snprintf(value, sizeof value, "bytes=%" PRIu64 "-%" PRIu64, call->off, call->off + call->len - 1);
		add_signed_header(&s, "range", value);
	}
	if (call->has_crc && settings->checksum)
		add_checksum(&s, settings->falsifies_checksum ? ~call->crc : call->crc);
	add_signed_header(&s, "x-amz-content-sha256", payload);
	add_signed_header(&s, "x-amz-date", date);
	if (credentials->session_token[0])
		add_signed_header(&s, "x-amz-security-token", credentials->session_token);
	if (call->action == STORE_PUT && settings->encryption)
		add_signed_header(&s, "x-amz-server-side-encryption", settings->encryption);
	if (call->action == STORE_PUT && settings->kms_key)
		add_signed_header(&s, "x-amz-server-side-encryption-aws-kms-key-id", settings->kms_key);
	s.to_sign.headers_n = s.headers_n;
	const struct aws_scope scope = { str_of(date), str_of(settings->region), STR("s3") };
	bool is_signed = aws_signature(crypto, str_of(credentials->secret), &scope, &s.to_sign, signature);

	must(is_signed);
	snprintf(value, sizeof value, AWS_ALGORITHM " Credential=%s/%.8s/%s/s3/aws4_request, SignedHeaders=%s, "
		 "Signature=%s", credentials->key_id, date, settings->region, names, signature);
	add_header(&s, "authorization", value);
}
