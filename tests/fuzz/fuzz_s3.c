/* fuzz_s3.c - whatever S3, STS or a file holds, what is taken from it is fit for a request and for the log. */
#include "base/assert.h"
#include "base/mem.h"
#include "os/crypto/crypto_os.h"
#include "store/s3_response.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static void check_request(const struct store_settings *settings, const struct s3_credentials *credentials,
			  const char *continuation)
{
	const struct s3_call call = { .action = STORE_LIST, .key = "t/", .after = "", .continuation = continuation };
	static struct s3_request request;

	s3_request_build(crypto_os(), settings, credentials, 0, &call, &request);
	must(store_is_credential(str_of(request.url)));
	for (const char *const *header = request.headers; *header; header++)
		must(!strpbrk(*header, "\r\n"));
}

static void check_listing(struct str text, char *continuation)
{
	struct store_entry entries[2];
	struct store_list list = { .entries = entries, .cap = 2 };

	if (!s3_parse_listing(text, "p/", "t/", "t/b", &list, continuation)) {
		continuation[0] = 0;
		return;
	}
	must(list.ret_n <= list.cap && (!list.ret_more || list.ret_n > 0 || continuation[0]));
	for (uint32_t i = 0; i < list.ret_n; i++)
		must(store_is_key(entries[i].key) && strncmp(entries[i].key, "t/", 2) == 0 &&
		     strcmp(entries[i].key, i > 0 ? entries[i - 1].key : "t/b") > 0);
}

static void check_locks_and_markers(struct str text)
{
	static struct store_marker v[STORE_LIST_MAX];
	struct store_markers markers = { .after = "t/b", .v = v };
	struct store_lock lock;

	if (s3_parse_lock_rule(text, &lock))
		must(lock.period_s >= 0 && lock.period_s < INT64_MAX / 1000000);
	if (s3_parse_retention(text, &lock))
		must(lock.ret_until_s >= 0 && lock.ret_until_s <= INT64_MAX / 1000);
	if (s3_parse_versions(text, "p/", "t/", &markers))
		for (uint32_t i = 0; i < markers.ret_n; i++)
			must(store_is_key(v[i].key) && v[i].version[0] && strlen(v[i].etag) < sizeof v[i].etag);
	markers = (struct store_markers){ .after = "t/b", .v = v };
	if (!s3_parse_markers(text, "p/", "t/", &markers))
		return;
	must(!markers.after[0] || strcmp(markers.after, "t/b") > 0);
	for (uint32_t i = 0; i < markers.ret_n; i++)
		must(store_is_key(v[i].key) && strncmp(v[i].key, "t/", 2) == 0 && v[i].version[0]);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	const struct str text = { n > 0 ? (const char *)p : "", (int32_t)n };
	struct store_settings settings = { .prefix = "p/", .bucket = "b", .region = "r" };
	char continuation[S3_CONTINUATION_BYTES], *url = mem_strdup(text.p, n);
	struct s3_credentials credentials;
	struct s3_failure failure;
	uint64_t first, last;

	s3_parse_failure(403, text, &failure);
	must(failure.err < 0 && failure.err != E_NOENT);
	for (const char *c = failure.text; *c; c++)
		must(*c >= ' ' && *c <= '~');
	(void)s3_parse_content_range(text, &first, &last);
	check_listing(text, continuation);
	check_locks_and_markers(text);
	if (!store_endpoint_parse(url, &settings.endpoint))
		settings.endpoint = (struct store_endpoint){ .host = "host" };
	must(!strpbrk(settings.endpoint.host, "/@?#"));
	if (!s3_parse_assumed_role(text, &credentials) && !s3_parse_agent_credentials(text, &credentials) &&
	    s3_parse_credentials_file(text, &credentials))
		credentials = (struct s3_credentials){ .key_id = "id", .secret = "secret" };
	check_request(&settings, &credentials, continuation);
	mem_free(url);
	return 0;
}
