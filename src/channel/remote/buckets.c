/* buckets.c - the buckets of channel/ports.h, by S3's API. */
#include <stdio.h>

#include "auth/date.h"
#include "base/assert.h"
#include "base/crc32c.h"
#include "base/mem.h"
#include "base/strings.h"
#include "channel/remote/exchange.h"
#include "channel/remote/remote.h"
#include "channel/remote/storage.h"
#include "os/clock_os.h"
#include "os/crypto/crypto_os.h"
#include "store/s3_response.h"

#define LIST_PAGE_KEYS 1000
#define LIST_PAGES_MAX 1000		/* a page may have few keys, or none, although more follow */
#define RESPONSE_BYTES_MAX (8u << 20)	/* of all but an object */
#define OPTION_BYTES_MAX 256
#define PATH_BYTES (3 * OBJECT_URL_BYTES)
#define HINT_REACH "Check storage.s3.endpoint.url, and that the object store can be reached."
#define HINT_TRUST "Set the object store's CA in storage.s3.ca.file."
#define HINT_API "Check that storage.s3.endpoint.url is the S3 API."

struct remote_buckets {
	struct buckets port;		/* first member */
	struct storage storage;
	struct http_client client;
};

struct call {
	const char *verb;		/* for messages */
	const char *method, *url;
	struct aws_field *query;	/* only of a listing, which is a request to the bucket */
	size_t query_n;
	const char *range, *source;	/* each may be NULL; the source of a copy is encoded */
	struct object_options options;
	struct bytes body;
	struct buf *content;		/* NULL: `response` gets it */

	struct object_name name;
	struct bucket_access access;
	struct s3_request request;
	struct exchange exchange;
	struct buf response;
};

/* ---- a request ---- */

static void add_key(struct text *path, const char *key)
{
	char encoded[3];

	for (; *key; key++)
		text_put(path, encoded, percent_encode_byte(*key, "/", encoded));
}

/* Returns its path. */
static struct str build_url(struct call *call)
{
	struct text url = text_open(call->request.url, sizeof call->request.url);
	struct buf query;

	text_add(&url, call->access.endpoint.tls ? "https://" : "http://");
	text_add(&url, call->access.endpoint.host);
	size_t start = url.len;

	text_add(&url, "/");
	if (call->access.path_style) {
		text_add(&url, call->name.bucket);
		text_add(&url, call->query ? "" : "/");
	}
	if (!call->query)
		add_key(&url, call->name.key);
	struct str path = { url.p + start, (int32_t)(url.len - start) };

	if (!call->query)
		return path;
	buf_init(&query, INT32_MAX);
	aws_put_query(&query, call->query, call->query_n);
	text_add(&url, "?");
	text_str(&url, str_of_bytes(bytes_of_buf(&query)));
	buf_release(&query);
	must(url.len + 1 < url.cap);
	return path;
}

static struct str only_if(bool condition, const char *value)
{
	return condition ? str_of(value) : STR_NULL;
}

static void build_request(const struct store_settings *settings, struct call *call)
{
	const struct object_options *options = &call->options;
	bool stores = call->body.len >= 0, uploads = stores && !call->source;
	bool creates = options->if_tag && !options->if_tag[0];
	const char *payload = uploads ? S3_UNSIGNED_PAYLOAD : AWS_EMPTY_PAYLOAD;
	char date[DATE_COMPACT_BYTES], checksum[S3_CHECKSUM_BYTES];

	date_format_compact(clock_os()->wall_ms(clock_os()) / 1000, date);
	s3_format_checksum(call->body.len > 0 ? crc32c(0, call->body.p, (size_t)call->body.len) : 0, checksum);
	const struct aws_scope scope = { str_of(date), str_of(call->access.region), STR("s3") };
	const struct aws_field headers[] = {
		{ STR("content-type"), str_of(options->content_type) },
		{ STR("host"), str_of(call->access.endpoint.host) },
		{ STR("if-match"), only_if(!creates, options->if_tag) },
		{ STR("if-none-match"), only_if(creates, "*") },
		{ STR("range"), str_of(call->range) },
		{ STR("x-amz-checksum-crc32c"), only_if(uploads && settings->checksum, checksum) },
		{ STR("x-amz-content-sha256"), str_of(payload) },
		{ STR("x-amz-copy-source"), str_of(call->source) },
		{ STR("x-amz-date"), str_of(date) },
		{ STR("x-amz-expected-bucket-owner"), str_of(call->access.owner) },
		{ STR("x-amz-metadata-directive"), only_if(call->source && options->content_type, "REPLACE") },
		{ STR("x-amz-sdk-checksum-algorithm"), only_if(uploads && settings->checksum, "CRC32C") },
		{ STR("x-amz-security-token"), s3_session_token(&call->access.credentials) },
		{ STR("x-amz-server-side-encryption"), only_if(stores, settings->encryption) },
		{ STR("x-amz-server-side-encryption-aws-kms-key-id"), only_if(stores, settings->kms_key) },
		{ STR("x-amz-storage-class"), str_of(options->storage_class) },
	};
	const struct aws_request to_sign = {
		.method = call->method,
		.path = build_url(call),
		.query = call->query,
		.query_n = call->query_n,
		.headers = headers,
		.headers_n = sizeof headers / sizeof *headers,
		.payload_hash = payload,
	};

	s3_request_sign(crypto_os(), &call->access.credentials, &scope, &to_sign, &call->request);
}

static bool fits_header(const char *value)
{
	if (!value)
		return true;
	for (const char *c = value; *c; c++)
		if (*c < ' ' || *c > '~')
			return false;
	return strlen(value) <= OPTION_BYTES_MAX;
}

static int fail(const struct call *call, int err, const char *reason, const char *hint, char *why)
{
	char advice[CHANNEL_WHY_BYTES];

	snprintf(advice, sizeof advice, "%s", hint ? hint : "");
	storage_rename_settings(advice);
	if (!hint)
		return remote_fail(why, err, "cannot %s %.200s: %s", call->verb, call->url, reason);
	int len = (int)strlen(reason);

	if (len > 0 && reason[len - 1] == '.')
		len--;
	return remote_fail(why, err, "cannot %s %.200s: %.*s. %s", call->verb, call->url, len, reason, advice);
}

static int judge_refusal(struct remote_buckets *remote, const struct call *call, const struct buf *body, char *why)
{
	int status = call->exchange.transfer.status;
	struct s3_failure failure;

	s3_parse_failure(status, body->len > 0 ? str_of_bytes(bytes_of_buf(body)) : STR(""), &failure);
	if (failure.credentials_stale)
		storage_note_refusal(&remote->storage, &call->access.credentials);
	if (failure.err == E_PERM)
		storage_note_denial(&remote->storage);
	/* S3 responds with 404 if the object whose ETag is to match does not exist. */
	if (call->options.if_tag && (status == 409 || status == 412 || failure.err == E_NOENT))
		return fail(call, E_CONFLICT, failure.text, NULL, why);
	if (failure.hint && strstr(failure.hint, "bucket.name"))
		failure.hint = "Create the bucket, or correct its name.";
	if (failure.err != E_NOENT && failure.err != E_PERM)
		failure.err = E_IO;
	return fail(call, failure.err, failure.text, failure.hint, why);
}

/* OK: the status is one of success. end_call() follows in any case. */
static int run_call(struct remote_buckets *remote, struct call *call, char *why)
{
	const struct object_options *options = &call->options;
	struct exchange *x = &call->exchange;

	buf_init(&call->response, RESPONSE_BYTES_MAX);
	/* Without a key, the request would be about the bucket itself. */
	if (!object_name_parse(call->url, &call->name) || (!call->query && !call->name.key[0]))
		return fail(call, E_IO, "it is not s3://BUCKET/KEY with a key of at most 1,024 bytes", NULL, why);
	if (!fits_header(options->if_tag) || !fits_header(options->storage_class) ||
	    !fits_header(options->content_type))
		return fail(call, E_IO, "its storage class, its type or its ETag is malformed", NULL, why);
	int err = storage_get_access(&remote->storage, call->name.bucket, &call->access, why);

	if (err != OK)
		return err;
	build_request(&remote->storage.settings, call);
	*x = (struct exchange){
		.method = call->method,
		.url = call->request.url,
		.headers = call->request.headers,
		.body = call->body,
		.is_conditional = options->if_tag != NULL,
		.content = call->content ? call->content : &call->response,
	};
	err = exchange_run(&remote->client, x);
	if (err == E_LIMIT)
		return fail(call, call->content ? E_LIMIT : E_IO, x->transfer.error, NULL, why);
	if (err != OK)
		return fail(call, E_IO, x->transfer.error, x->is_untrusted ? HINT_TRUST : HINT_REACH, why);
	if (x->transfer.status == 200 || (x->transfer.status == 204 && strcmp(call->method, "DELETE") == 0))
		return OK;
	return judge_refusal(remote, call, &x->refusal, why);
}

static int end_call(struct call *call, int err)
{
	exchange_release(&call->exchange);
	buf_release(&call->response);
	return err;
}

static struct str response_text(const struct call *call)
{
	return call->response.len > 0 ? str_of_bytes(bytes_of_buf(&call->response)) : STR("");
}

/* ---- the port ---- */

/* A page from some other server must not pass for an object. */
static int take_tag(const struct call *call, char *ret_tag, char *why)
{
	if (!call->exchange.tag[0])
		return fail(call, E_IO, "the response has no ETag", HINT_API, why);
	if (ret_tag)
		memcpy(ret_tag, call->exchange.tag, OBJECT_TAG_BYTES);
	return OK;
}

static int get_object(struct buckets *buckets, const char *url, struct buf *ret, char *ret_tag, char *why)
{
	struct call call = { .verb = "get", .method = "GET", .url = url, .body = BYTES_NULL, .content = ret };
	size_t len = ret->len;
	int err = run_call((struct remote_buckets *)buckets, &call, why);

	if (err == OK)
		err = take_tag(&call, ret_tag, why);
	if (err != OK)
		ret->len = len;
	return end_call(&call, err);
}

static int put_object(struct buckets *buckets, const char *url, struct bytes content,
		      const struct object_options *options, char *ret_tag, char *why)
{
	struct call call = { .verb = "put", .method = "PUT", .url = url };

	if (content.len > 0)
		call.body = content;
	if (options)
		call.options = *options;
	int err = run_call((struct remote_buckets *)buckets, &call, why);

	if (err == OK)
		err = take_tag(&call, ret_tag, why);
	return end_call(&call, err == E_NOENT ? E_IO : err);
}

static bool is_missing(struct remote_buckets *remote, const char *url)
{
	struct call call = { .verb = "get", .method = "GET", .url = url, .range = "bytes=0-0", .body = BYTES_NULL };
	char why[CHANNEL_WHY_BYTES];

	return end_call(&call, run_call(remote, &call, why)) == E_NOENT;
}

static int copy_object(struct buckets *buckets, const char *from, const char *to, const struct object_options *options,
		       char *why)
{
	struct remote_buckets *remote = (struct remote_buckets *)buckets;
	char source[PATH_BYTES];
	struct call call = { .verb = "copy to", .method = "PUT", .url = to, .source = source };
	struct text path = text_open(source, sizeof source);
	struct object_name name;

	if (!object_name_parse(from, &name) || !name.key[0])
		return fail(&call, E_IO, "the source is not s3://BUCKET/KEY", NULL, why);
	text_printf(&path, "/%s/", name.bucket);
	add_key(&path, name.key);
	if (options)
		call.options = *options;
	call.options.if_tag = NULL;
	int err = run_call(remote, &call, why);

	if (err == OK && !s3_parse_copy_result(response_text(&call)))
		err = judge_refusal(remote, &call, &call.response, why);
	/* SeaweedFS calls a missing source an invalid argument. */
	if (err == E_IO && call.exchange.transfer.status == 400 && is_missing(remote, from))
		err = fail(&call, E_NOENT, "the source does not exist", NULL, why);
	return end_call(&call, err);
}

static int remove_object(struct buckets *buckets, const char *url, char *why)
{
	struct call call = { .verb = "delete", .method = "DELETE", .url = url, .body = BYTES_NULL };
	int err = run_call((struct remote_buckets *)buckets, &call, why);

	return end_call(&call, err == E_NOENT ? OK : err);
}

struct listing {
	struct object_name prefix;
	json_t *urls;
	size_t limit;
	bool has_stray_key;
};

/* A key that is not UTF-8 is left out: no channel has written it. */
static void add_listed_key(void *ctx, struct str key)
{
	struct listing *listing = ctx;
	char url[OBJECT_URL_BYTES];

	/* The caller may delete what is listed. */
	if (!str_has_prefix(key, str_of(listing->prefix.key)) || memchr(key.p, 0, (size_t)key.len)) {
		listing->has_stray_key = true;
		return;
	}
	snprintf(url, sizeof url, "%s://%s/%.*s", listing->prefix.scheme, listing->prefix.bucket, key.len, key.p);
	if (json_array_size(listing->urls) < listing->limit)
		json_array_append_new(listing->urls, json_string(url));
}

static int list_page(struct remote_buckets *remote, const char *prefix, struct listing *listing, char *continuation,
		     char *why)
{
	struct aws_field query[] = {
		{ STR("list-type"), STR("2") },
		{ STR("max-keys"), STR("1000") },
		{ STR("prefix"), str_of(listing->prefix.key) },
		{ STR("continuation-token"), str_of(continuation) },
	};
	struct call call = { .verb = "list", .method = "GET", .url = prefix, .body = BYTES_NULL, .query = query,
			     .query_n = continuation[0] ? 4 : 3 };
	int err = run_call(remote, &call, why);

	if (err != OK)
		return end_call(&call, err == E_NOENT ? E_IO : err);
	if (!s3_parse_keys(response_text(&call), add_listed_key, listing, continuation) || listing->has_stray_key)
		err = fail(&call, E_IO, "the response is not a listing of the prefix", HINT_API, why);
	return end_call(&call, err);
}

static int list_objects(struct buckets *buckets, const char *prefix, size_t limit, json_t *ret_urls, char *why)
{
	char continuation[S3_CONTINUATION_BYTES] = "";
	struct listing listing = { .limit = limit };
	int err = OK;

	if (!object_name_parse(prefix, &listing.prefix))
		return remote_fail(why, E_IO, "cannot list %.200s: it is not s3://BUCKET/PREFIX", prefix);
	listing.urls = json_array();
	for (size_t page = 0; err == OK && json_array_size(listing.urls) < limit; page++) {
		err = list_page((struct remote_buckets *)buckets, prefix, &listing, continuation, why);
		if (!continuation[0])
			break;
		if (page > LIST_PAGES_MAX + json_array_size(listing.urls) / LIST_PAGE_KEYS)
			err = remote_fail(why, E_IO, "cannot list %.200s: the listing does not end", prefix);
	}
	if (err == OK)
		json_array_extend(ret_urls, listing.urls);
	json_decref(listing.urls);
	return err;
}

struct buckets *buckets_open(const struct properties *settings, char *why)
{
	static const struct buckets_calls calls = {
		.get = get_object, .put = put_object, .copy = copy_object, .remove = remove_object, .list = list_objects
	};
	struct remote_buckets *remote = mem_alloc(sizeof *remote);

	remote->port.calls = &calls;
	if (!storage_open(settings, &remote->storage, why)) {
		buckets_free(&remote->port);
		return NULL;
	}
	remote->client.ca_file = remote->storage.settings.ca_file;
	remote->client.timeout_ms = remote->storage.settings.timeout_ms;
	return &remote->port;
}

void buckets_free(struct buckets *buckets)
{
	struct remote_buckets *remote = (struct remote_buckets *)buckets;

	if (!remote)
		return;
	http_client_close(&remote->client);
	storage_release(&remote->storage);
	mem_free(remote);
}

struct storage *storage_of_buckets(struct buckets *buckets)
{
	return &((struct remote_buckets *)buckets)->storage;
}
