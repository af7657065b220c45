/* s3_response.c - see s3_response.h. */
#include "store/s3_response.h"

#include <jansson.h>
#include <stdio.h>

#include "auth/date.h"
#include "base/strings.h"

#define S3 "rsm.config.storage.s3."
#define AWS "rsm.config.storage.aws."
#define HINT_REGION "Set " S3 "region and " S3 "endpoint.url to those of the bucket."
#define HINT_ENDPOINT "Check that " S3 "endpoint.url is the S3 API, with the right scheme and port, and see " S3 \
	"path.style.access.enabled."
#define HINT_POLICY "Allow s3:GetObject, s3:PutObject and s3:DeleteObject on the bucket's objects, and s3:ListBucket " \
	"on the bucket. With a KMS key, also allow kms:GenerateDataKey and kms:Decrypt on it. If the bucket's policy " \
	"demands encryption, set " S3 "server.side.encryption."
#define LOCK_YEARS_MAX UINT64_C(100)	/* as in S3 */
#define HINT_KMS_KEY "Enable the KMS key with which the objects are encrypted."
#define HINT_EXPIRED "Renew the temporary credentials, with their session token."
#define HINT_TOKEN "Check " AWS "web.identity.token.file, and that the role trusts the token's issuer and audience."
#define HINT_CHECKSUM "If the object store does not support CRC-32C checksums, set " S3 "checksum.enabled=false."

static const struct {
	const char *code;
	int err;
	bool retriable, credentials_stale;
	const char *hint;
} known_codes[] = {
	{ "NoSuchKey", E_NOENT, false, false, NULL },
	{ "InvalidRange", E_RANGE, false, false, NULL },
	{ "NoSuchBucket", E_IO, false, false, "Create the bucket, or correct " S3 "bucket.name." },
	{ "InvalidBucketName", E_IO, false, false, "Correct " S3 "bucket.name." },
	{ "AccessDenied", E_PERM, false, true, HINT_POLICY },
	{ "InvalidAccessKeyId", E_PERM, false, true, "Correct the access key id: the store does not know it." },
	{ "SignatureDoesNotMatch", E_PERM, false, true,
	  "Correct the secret access key. A proxy in front of the store must pass the Host header on unchanged." },
	{ "ExpiredToken", E_PERM, false, true, HINT_EXPIRED },
	{ "InvalidToken", E_PERM, false, true, HINT_EXPIRED },
	{ "InvalidTokenId", E_PERM, false, true, HINT_EXPIRED },
	{ "TokenRefreshRequired", E_PERM, false, true, HINT_EXPIRED },
	{ "InvalidIdentityToken", E_PERM, false, false, HINT_TOKEN },
	{ "ExpiredTokenException", E_PERM, false, false, HINT_TOKEN },
	{ "RequestTimeTooSkewed", E_PERM, false, false, "Correct this machine's clock: it is over 15 minutes off." },
	{ "PermanentRedirect", E_IO, false, false, HINT_REGION },
	{ "TemporaryRedirect", E_IO, false, false, HINT_REGION },
	{ "AuthorizationHeaderMalformed", E_IO, false, false, HINT_REGION },
	{ "IllegalLocationConstraintException", E_IO, false, false, HINT_REGION },
	{ "InvalidRegion", E_IO, false, false, HINT_REGION },
	{ "KMS.DisabledException", E_DAMAGED, false, false, HINT_KMS_KEY },
	{ "KMS.KMSInvalidStateException", E_DAMAGED, false, false, HINT_KMS_KEY },
	{ "KMS.NotFoundException", E_DAMAGED, false, false, HINT_KMS_KEY },
	{ "InvalidObjectState", E_DAMAGED, false, false,
	  "Restore the object, and remove the lifecycle rule that archives the bucket's objects." },
	{ "NotImplemented", E_IO, false, false, HINT_CHECKSUM },
	{ "InvalidArgument", E_IO, false, false, HINT_CHECKSUM },
	{ "RequestTimeout", E_TIMEOUT, true, false, NULL },
	{ "BadDigest", E_IO, true, false, NULL },
	{ "XAmzContentChecksumMismatch", E_IO, true, false, NULL },
	{ "IncompleteBody", E_IO, true, false, NULL },
	{ "OperationAborted", E_IO, true, false, NULL },
};

/* ---- XML ---- */

static struct str skip(struct str s, int32_t n)
{
	return (struct str){ s.p + n, s.len - n };
}

/* The offset after the first `opening`, `name` and one of `endings`; -1: none. *ret_start: where the tag begins. */
static int32_t find_tag(struct str xml, const char *opening, const char *name, const char *endings, int32_t *ret_start)
{
	for (int32_t at = 0; at < xml.len; at++) {
		struct str rest = skip(xml, at);

		if (xml.p[at] == '<' && str_skip_prefix(&rest, opening) && str_skip_prefix(&rest, name) &&
		    rest.len > 0 && rest.p[0] && strchr(endings, rest.p[0])) {
			const char *end = memchr(rest.p, '>', (size_t)rest.len);

			*ret_start = at;
			return end ? (int32_t)(end + 1 - xml.p) : -1;
		}
	}
	return -1;
}

/* The content of the next element of this name, after which *xml then begins. Length -1: none is complete. */
static struct str take_element(struct str *xml, const char *name)
{
	int32_t start, content = find_tag(*xml, "<", name, "> \t\r\n", &start);
	int32_t end = content < 0 ? -1 : find_tag(skip(*xml, content), "</", name, ">", &start);

	if (end < 0)
		return (struct str){ "", -1 };
	struct str found = { xml->p + content, start };

	*xml = skip(*xml, content + end);
	return found;
}

static struct str find_element(struct str xml, const char *name)
{
	return take_element(&xml, name);
}

/* Takes "&#61;" or "&#x3D;", if it stands for a character of ASCII. Otherwise returns 0 and takes nothing. */
static char take_numeric_reference(struct str *text)
{
	struct str rest = *text;
	int code = 0;

	if (!str_skip_prefix(&rest, "&#"))
		return 0;
	int base = str_skip_prefix(&rest, "x") ? 16 : 10;

	for (; rest.len > 0 && code < 128; rest = skip(rest, 1)) {
		int digit = hex_digit_value(rest.p[0]);

		if (digit < 0 || digit >= base)
			break;
		code = code * base + digit;
	}
	if (code == 0 || code >= 128 || !str_skip_prefix(&rest, ";"))
		return 0;
	*text = rest;
	return (char)code;
}

static char take_character(struct str *text)
{
	static const struct {
		const char *entity;
		char c;
	} entities[] = { { "&amp;", '&' }, { "&lt;", '<' }, { "&gt;", '>' }, { "&quot;", '"' }, { "&apos;", '\'' } };
	char c = text->p[0], referenced = take_numeric_reference(text);

	if (referenced)
		return referenced;
	for (size_t i = 0; c == '&' && i < sizeof entities / sizeof *entities; i++)
		if (str_skip_prefix(text, entities[i].entity))
			return entities[i].c;
	*text = skip(*text, 1);
	return c;
}

/* An element's text, with '?' for what is not printable ASCII. False: it is missing, or it was cut to fit. */
static bool copy_text(struct str xml, const char *name, char *ret, size_t cap)
{
	struct str text = find_element(xml, name);
	size_t len = 0;

	while (text.len > 0 && len + 1 < cap) {
		char c = take_character(&text);

		ret[len++] = (char)(c >= ' ' && c <= '~' ? c : '?');
	}
	ret[len] = 0;
	return text.len == 0;
}

static bool parse_count(struct str text, uint64_t *ret)
{
	int64_t value;

	if (text.len <= 0 || !conf_parse_int(text, &value) || value < 0)
		return false;
	*ret = (uint64_t)value;
	return true;
}

/* ---- responses ---- */

void s3_parse_failure(int status, struct str body, struct s3_failure *ret)
{
	char code[48], message[128], region[32];

	copy_text(body, "Code", code, sizeof code);
	copy_text(body, "Message", message, sizeof message);
	copy_text(body, "Region", region, sizeof region);
	*ret = (struct s3_failure){ .err = E_IO, .retriable = status >= 500 || status == 429 || status == 408 };
	snprintf(ret->text, sizeof ret->text, "%03d%s%s%s%s%s%s", status % 1000, *code ? " " : "", code,
		 *message ? ": " : "", message, *region ? "; region " : "", region);
	ret->is_not_implemented = status == 501 && strcmp(code, "NotImplemented") == 0;
	ret->has_no_lock = strcmp(code, "ObjectLockConfigurationNotFoundError") == 0 ||
			   strcmp(code, "NoSuchObjectLockConfiguration") == 0;
	for (size_t i = 0; i < sizeof known_codes / sizeof *known_codes; i++) {
		if (strcmp(code, known_codes[i].code) != 0)
			continue;
		ret->err = known_codes[i].err == E_NOENT && status != 404 ? E_IO : known_codes[i].err;
		ret->retriable = known_codes[i].retriable;
		ret->credentials_stale = known_codes[i].credentials_stale;
		ret->hint = known_codes[i].hint;
		return;
	}
	if (status == 416) {
		ret->err = E_RANGE;
	} else if (status == 401 || status == 403) {
		ret->err = E_PERM;
		ret->hint = *code ? HINT_POLICY : HINT_ENDPOINT;
	} else if (!ret->retriable && !*code) {
		ret->hint = status == 301 ? HINT_REGION : HINT_ENDPOINT;
	}
}

/* False: it is no page of a listing. */
static bool parse_continuation(struct str page, char *continuation)
{
	struct str truncated = find_element(page, "IsTruncated");

	continuation[0] = 0;
	if (!str_is(truncated, "true"))
		return str_is(truncated, "false");
	return copy_text(page, "NextContinuationToken", continuation, S3_CONTINUATION_BYTES) && continuation[0];
}

bool s3_parse_keys(struct str body, void (*on_key)(void *ctx, struct str key), void *ctx, char *continuation)
{
	struct str page = find_element(body, "ListBucketResult");
	char key[S3_KEY_BYTES_MAX];

	if (!parse_continuation(page, continuation))
		return false;
	for (struct str object; (object = take_element(&page, "Contents")).len >= 0;) {
		struct str text = find_element(object, "Key");
		int32_t len = 0;

		while (text.len > 0 && len < S3_KEY_BYTES_MAX)
			key[len++] = take_character(&text);
		if (text.len != 0)
			return false;
		on_key(ctx, (struct str){ key, len });
	}
	return true;
}

bool s3_parse_copy_result(struct str body)
{
	return find_element(body, "CopyObjectResult").len >= 0;
}

bool s3_parse_listing(struct str body, const char *prefix, const char *within, const char *after,
		      struct store_list *list, char *continuation)
{
	struct str page = find_element(body, "ListBucketResult");
	char text[2 * STORE_KEY_BYTES];

	if (!parse_continuation(page, continuation))
		return false;
	list->ret_more = continuation[0] != 0;
	for (struct str object; (object = take_element(&page, "Contents")).len >= 0;) {
		bool fits = copy_text(object, "Key", text, sizeof text);
		struct str key = str_of(text);
		uint64_t bytes;

		if (!str_skip_prefix(&key, prefix) || strncmp(key.p, within, strlen(within)) != 0 ||
		    !parse_count(find_element(object, "Size"), &bytes))
			return false;
		if (!fits || !store_is_key(key.p))
			continue;
		if (strcmp(key.p, list->ret_n > 0 ? list->entries[list->ret_n - 1].key : after) <= 0)
			return false;
		if (list->ret_n == list->cap) {
			list->ret_more = true;
			break;
		}
		memcpy(list->entries[list->ret_n].key, key.p, (size_t)key.len + 1);
		list->entries[list->ret_n++].bytes = bytes;
	}
	return true;
}

static bool has_compliance_mode(struct str xml)
{
	char mode[16];

	return copy_text(xml, "Mode", mode, sizeof mode) && strcmp(mode, "COMPLIANCE") == 0;
}

bool s3_parse_lock_rule(struct str body, struct store_lock *ret)
{
	struct str configuration = find_element(body, "ObjectLockConfiguration");
	struct str rule = find_element(configuration, "DefaultRetention");
	uint64_t days = 0, years = 0;

	*ret = (struct store_lock){ .is_compliance = has_compliance_mode(rule) };
	if (rule.len < 0)
		return configuration.len >= 0;
	(void)parse_count(find_element(rule, "Days"), &days);
	(void)parse_count(find_element(rule, "Years"), &years);
	if (days > LOCK_YEARS_MAX * 366 || years > LOCK_YEARS_MAX)
		return false;
	ret->period_s = (int64_t)(days + years * 365) * DATE_DAY_S;
	return ret->period_s > 0;
}

bool s3_parse_retention(struct str body, struct store_lock *ret)
{
	struct str retention = find_element(body, "Retention");
	char until[64];

	*ret = (struct store_lock){ .is_compliance = has_compliance_mode(retention) };
	if (!copy_text(retention, "RetainUntilDate", until, sizeof until))
		return retention.len >= 0;
	int64_t until_s = date_parse(str_of(until));

	if (until_s < 0 || until_s > INT64_MAX / 1000)
		return false;
	ret->ret_until_s = until_s;
	return true;
}

static bool is_newest_version(struct str xml)
{
	return str_is(find_element(xml, "IsLatest"), "true");
}

/* False: the key is not below the prefixes, or the version is malformed. */
static bool add_version(struct str xml, const char *prefix, const char *within, struct store_markers *markers)
{
	char text[2 * STORE_KEY_BYTES], time[64];
	bool fits = copy_text(xml, "Key", text, sizeof text);
	struct str key = str_of(text);

	if (!str_skip_prefix(&key, prefix) || strncmp(key.p, within, strlen(within)) != 0)
		return false;
	if (!fits || !store_is_key(key.p))
		return true;
	if (markers->ret_n == STORE_LIST_MAX)
		return false;
	struct store_marker *marker = &markers->v[markers->ret_n++];

	memcpy(marker->key, key.p, (size_t)key.len + 1);
	/* A request without a version would add a marker instead of removing one. */
	if (!copy_text(xml, "VersionId", marker->version, sizeof marker->version) || !marker->version[0])
		return false;
	if (!copy_text(xml, "LastModified", time, sizeof time))
		return false;
	if (!copy_text(xml, "ETag", marker->etag, sizeof marker->etag))
		marker->etag[0] = 0;
	marker->is_newest = is_newest_version(xml);
	marker->written_s = date_parse(str_of(time));
	return marker->written_s >= 0;
}

/* Sets where the next page begins. next_version: empty, unless that is within a key. */
static bool continue_after(struct str page, const char *prefix, const char *next_version, struct store_markers *markers)
{
	struct str truncated = find_element(page, "IsTruncated");
	char text[2 * STORE_KEY_BYTES];
	bool has_next = copy_text(page, "NextKeyMarker", text, sizeof text);
	struct str next = str_of(text);

	if (str_is(truncated, "false")) {
		markers->after[0] = markers->after_version[0] = 0;
		return true;
	}
	if (!str_is(truncated, "true") || !has_next || !str_skip_prefix(&next, prefix) || next.len >= STORE_KEY_BYTES)
		return false;
	bool has_next_version = next_version[0] && strcmp(next_version, markers->after_version) != 0;

	if (next.len == 0 || (strcmp(next.p, markers->after) <= 0 && !has_next_version))
		return false;
	memcpy(markers->after, next.p, (size_t)next.len + 1);
	memcpy(markers->after_version, next_version, strlen(next_version) + 1);
	return true;
}

bool s3_parse_markers(struct str body, const char *prefix, const char *within, struct store_markers *markers)
{
	struct str page = find_element(body, "ListVersionsResult"), rest = page;

	markers->ret_n = 0;
	for (struct str marker; (marker = take_element(&rest, "DeleteMarker")).len >= 0;)
		if (is_newest_version(marker) && !add_version(marker, prefix, within, markers))
			return false;
	return continue_after(page, prefix, "", markers);
}

bool s3_parse_versions(struct str body, const char *prefix, const char *within, struct store_markers *versions)
{
	struct str page = find_element(body, "ListVersionsResult"), rest = page;
	char next_version[STORE_VERSION_BYTES];

	/* Google Cloud Storage uses the root element of an ordinary listing. Objects in it would go uncounted. */
	if (page.len < 0 && find_element(body, "Contents").len < 0)
		page = rest = find_element(body, "ListBucketResult");
	if (!copy_text(page, "NextVersionIdMarker", next_version, sizeof next_version))
		next_version[0] = 0;
	versions->ret_n = 0;
	for (struct str version; (version = take_element(&rest, "Version")).len >= 0;)
		if (!add_version(version, prefix, within, versions))
			return false;
	return continue_after(page, prefix, next_version, versions);
}

bool s3_is_whole_listing(struct str body)
{
	return find_element(body, "ListBucketResult").len >= 0 || find_element(body, "ListVersionsResult").len >= 0;
}

bool s3_is_copy_result(struct str body)
{
	return find_element(body, "CopyObjectResult").len >= 0;
}

bool s3_parse_content_range(struct str line, uint64_t *ret_first, uint64_t *ret_last)
{
	if (!str_is_nocase(str_next_field(&line, ':'), "content-range") || line.len <= 0)
		return false;
	line = conf_trim(line);
	return str_skip_prefix(&line, "bytes ") && parse_count(str_next_field(&line, '-'), ret_first) &&
	       line.len > 0 && parse_count(str_next_field(&line, '/'), ret_last);
}

/* ---- credentials ---- */

static bool complete_temporary_credentials(const char *expiration, struct s3_credentials *c)
{
	c->expires_s = date_parse(str_of(expiration));
	return store_is_credential(str_of(c->key_id)) && c->secret[0] &&
	       store_is_credential(str_of(c->session_token)) && c->expires_s > 0;
}

bool s3_parse_assumed_role(struct str body, struct s3_credentials *ret)
{
	struct str found = find_element(body, "Credentials");
	char expiration[64];

	if (!copy_text(found, "AccessKeyId", ret->key_id, sizeof ret->key_id) ||
	    !copy_text(found, "SecretAccessKey", ret->secret, sizeof ret->secret) ||
	    !copy_text(found, "SessionToken", ret->session_token, sizeof ret->session_token) ||
	    !copy_text(found, "Expiration", expiration, sizeof expiration))
		return false;
	return complete_temporary_credentials(expiration, ret);
}

static bool copy_member(const json_t *object, const char *name, char *ret, size_t cap)
{
	const char *text = json_string_value(json_object_get(object, name));

	return text && (size_t)snprintf(ret, cap, "%s", text) < cap;
}

bool s3_parse_agent_credentials(struct str body, struct s3_credentials *ret)
{
	json_t *object = body.len > 0 ? json_loadb(body.p, (size_t)body.len, 0, NULL) : NULL;
	char expiration[64];
	bool is_whole = copy_member(object, "AccessKeyId", ret->key_id, sizeof ret->key_id) &&
			copy_member(object, "SecretAccessKey", ret->secret, sizeof ret->secret) &&
			copy_member(object, "Token", ret->session_token, sizeof ret->session_token) &&
			copy_member(object, "Expiration", expiration, sizeof expiration);

	json_decref(object);
	return is_whole && complete_temporary_credentials(expiration, ret);
}

/* AWS's names in either case, and those of the settings. */
static const char *set_credential(struct str name, struct str value, struct s3_credentials *ret)
{
	const struct {
		const char *name, *setting;
		char *to;
		size_t cap;
	} fields[] = {
		{ "aws_access_key_id", AWS "access.key.id", ret->key_id, sizeof ret->key_id },
		{ "aws_secret_access_key", AWS "secret.access.key", ret->secret, sizeof ret->secret },
		{ "aws_session_token", AWS "session.token", ret->session_token, sizeof ret->session_token },
	};

	for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
		if (!str_is_nocase(name, fields[i].name) && !str_is(name, fields[i].setting))
			continue;
		if ((size_t)value.len >= fields[i].cap)
			return "a value is too long";
		if (value.len > 0 && !store_is_credential(value))
			return "a value contains a space, a comment, or a character that is not ASCII";
		memcpy(fields[i].to, value.p, (size_t)value.len);
		fields[i].to[value.len] = 0;
	}
	return NULL;
}

static struct str unquote(struct str value)
{
	bool quoted = value.len >= 2 && (value.p[0] == '"' || value.p[0] == '\'') &&
		      value.p[value.len - 1] == value.p[0];

	return quoted ? (struct str){ value.p + 1, value.len - 2 } : value;
}

static struct str take_line(struct str *text)
{
	struct str line = { text->p, 0 };

	while (line.len < text->len && line.p[line.len] != '\n' && line.p[line.len] != '\r')
		line.len++;
	*text = skip(*text, line.len + (line.len < text->len));
	return conf_trim(line);
}

const char *s3_parse_credentials_file(struct str text, struct s3_credentials *ret)
{
	bool in_default_profile = true;

	*ret = (struct s3_credentials){ 0 };
	while (text.len > 0) {
		struct str line = take_line(&text);

		if (line.len > 0 && line.p[0] == '[')
			in_default_profile = str_skip_prefix(&line, "[default]");
		if (!in_default_profile || line.len <= 0)
			continue;
		str_skip_prefix(&line, "export ");
		struct str name = conf_trim(str_next_field(&line, '='));
		const char *wrong = line.len >= 0 ? set_credential(name, unquote(conf_trim(line)), ret) : NULL;

		if (wrong)
			return wrong;
	}
	if (!ret->key_id[0])
		return "it has no aws_access_key_id in the default profile";
	return ret->secret[0] ? NULL : "it has no aws_secret_access_key in the default profile";
}
