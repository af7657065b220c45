/* transfer_os.c - see transfer_os.h. */
#include "os/store/transfer_os.h"

#include <curl/curl.h>
#include <dlfcn.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "os/clock_os.h"

#define LIBRARY "libcurl.so.4"
#define BUFFER_BYTES (256L << 10)
#define IDLE_CONNECTION_S 15L		/* S3 closes one after about 20 s */
#define PROGRESS_BYTES 1024		/* a response that trickles more slowly than this in each timeout has stalled */
#define COMMIT_BYTES_PER_MS 50000	/* a store may take longer to respond after a large body */

_Static_assert(TRANSFER_ERROR_BYTES >= CURL_ERROR_SIZE, "libcurl writes its message there");

static struct {
	__typeof__(curl_global_init) *global_init;
	__typeof__(curl_version_info) *version_info;
	__typeof__(curl_easy_init) *easy_init;
	__typeof__(curl_easy_reset) *easy_reset;
	__typeof__(curl_easy_setopt) *easy_setopt;
	__typeof__(curl_easy_getinfo) *easy_getinfo;
	__typeof__(curl_easy_perform) *easy_perform;
	__typeof__(curl_easy_cleanup) *easy_cleanup;
	__typeof__(curl_easy_strerror) *easy_strerror;
	__typeof__(curl_slist_append) *slist_append;
	__typeof__(curl_slist_free_all) *slist_free_all;
} curl;

static _Atomic bool needs_bundle;	/* the system's directory of authorities has not been enough */

struct exchange {
	struct transfer *t;
	CURL *easy;
	uint64_t progress_us, sent, received;
	bool aborted, stalled;
};

#define LOAD(name) ((*(void **)&curl.name = dlsym(library, "curl_" #name)) != NULL)

const char *transfer_load(void)
{
	void *library = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL);

	if (!library || !LOAD(global_init) || !LOAD(version_info) || !LOAD(easy_init) || !LOAD(easy_reset) ||
	    !LOAD(easy_setopt) || !LOAD(easy_getinfo) || !LOAD(easy_perform) || !LOAD(easy_cleanup) ||
	    !LOAD(easy_strerror) || !LOAD(slist_append) || !LOAD(slist_free_all))
		return LIBRARY " cannot be loaded";
	return curl.global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK ? NULL : LIBRARY " cannot be initialised";
}

static uint64_t now_us(void)
{
	return clock_os()->mono_us(clock_os());
}

static size_t on_read(char *buf, size_t size, size_t count, void *user)
{
	struct exchange *x = user;

	if (x->sent == x->t->body_len)
		return 0;
	size_t len = x->t->read_body(x->t, buf, size * count);

	x->sent += len;
	x->progress_us = now_us();
	x->aborted = len == 0;
	return x->aborted ? CURL_READFUNC_ABORT : len;
}

static size_t on_header(char *line, size_t size, size_t count, void *user)
{
	struct exchange *x = user;
	long status = 0;

	curl.easy_getinfo(x->easy, CURLINFO_RESPONSE_CODE, &status);
	x->t->status = (int)status;
	if (x->t->on_header)
		x->t->on_header(x->t, line, size * count);
	return size * count;
}

static size_t on_body(char *p, size_t size, size_t count, void *user)
{
	struct exchange *x = user;
	size_t len = size * count;
	uint64_t before_us = now_us();

	x->aborted = !x->t->on_body(x->t, p, len);
	if ((x->received + len) / PROGRESS_BYTES != x->received / PROGRESS_BYTES)
		x->progress_us = before_us;
	x->progress_us += now_us() - before_us;
	x->received += len;
	return x->aborted ? 0 : len;
}

static int on_tick(void *user, curl_off_t to_receive, curl_off_t received, curl_off_t to_send, curl_off_t sent)
{
	struct exchange *x = user;
	uint64_t limit_ms = x->t->timeout_ms + (x->sent == x->t->body_len ? x->sent / COMMIT_BYTES_PER_MS : 0);

	(void)to_receive;
	(void)received;
	(void)to_send;
	(void)sent;
	x->aborted |= x->t->is_cancelled(x->t);
	x->stalled = now_us() - x->progress_us > limit_ms * 1000;
	return x->aborted || x->stalled;
}

/* A directory of authorities is read one certificate at a time. A bundle would be parsed for every connection. */
static void set_trust(CURL *easy, const char *ca_file)
{
	if (ca_file) {
		curl.easy_setopt(easy, CURLOPT_CAINFO, ca_file);
		curl.easy_setopt(easy, CURLOPT_CAPATH, NULL);
	} else if (!needs_bundle && curl.version_info(CURLVERSION_NOW)->capath) {
		curl.easy_setopt(easy, CURLOPT_CAINFO, NULL);
	}
}

static void set_options(struct exchange *x, struct curl_slist *headers)
{
	struct transfer *t = x->t;
	CURL *easy = x->easy;

	set_trust(easy, t->ca_file);
	curl.easy_setopt(easy, CURLOPT_URL, t->url);
	curl.easy_setopt(easy, CURLOPT_CUSTOMREQUEST, t->method);
	curl.easy_setopt(easy, CURLOPT_HTTPHEADER, headers);
	curl.easy_setopt(easy, CURLOPT_USERAGENT, "moldau");
	curl.easy_setopt(easy, CURLOPT_PROXY, "");
	curl.easy_setopt(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
	curl.easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
	curl.easy_setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, (long)t->timeout_ms);
	curl.easy_setopt(easy, CURLOPT_MAXAGE_CONN, IDLE_CONNECTION_S);
	curl.easy_setopt(easy, CURLOPT_BUFFERSIZE, BUFFER_BYTES);
	curl.easy_setopt(easy, CURLOPT_ERRORBUFFER, t->error);
	curl.easy_setopt(easy, CURLOPT_HEADERFUNCTION, on_header);
	curl.easy_setopt(easy, CURLOPT_HEADERDATA, x);
	curl.easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_body);
	curl.easy_setopt(easy, CURLOPT_WRITEDATA, x);
	curl.easy_setopt(easy, CURLOPT_XFERINFOFUNCTION, on_tick);
	curl.easy_setopt(easy, CURLOPT_XFERINFODATA, x);
	curl.easy_setopt(easy, CURLOPT_NOPROGRESS, 0L);
	if (!t->read_body)
		return;
	curl.easy_setopt(easy, CURLOPT_UPLOAD, 1L);
	curl.easy_setopt(easy, CURLOPT_UPLOAD_BUFFERSIZE, BUFFER_BYTES);
	curl.easy_setopt(easy, CURLOPT_INFILESIZE_LARGE, (curl_off_t)t->body_len);
	curl.easy_setopt(easy, CURLOPT_READFUNCTION, on_read);
	curl.easy_setopt(easy, CURLOPT_READDATA, x);
}

static enum transfer_result classify(const struct exchange *x, CURLcode code)
{
	struct transfer *t = x->t;

	if (x->aborted)
		return TRANSFER_ABORTED;
	if (code == CURLE_OK)
		return TRANSFER_COMPLETE;
	if (x->stalled || code == CURLE_OPERATION_TIMEDOUT) {
		snprintf(t->error, sizeof t->error, "no progress for %u ms", t->timeout_ms);
		return TRANSFER_STALLED;
	}
	if (!t->error[0])
		snprintf(t->error, sizeof t->error, "%s", curl.easy_strerror(code));
	if (code == CURLE_COULDNT_RESOLVE_HOST || code == CURLE_COULDNT_CONNECT || code == CURLE_SSL_CONNECT_ERROR)
		return TRANSFER_UNREACHABLE;
	return code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE ? TRANSFER_UNTRUSTED :
											    TRANSFER_BROKEN;
}

static enum transfer_result run_once(void **connection, struct transfer *t)
{
	struct curl_slist *headers = NULL;

	if (*connection && t->new_connection)
		curl.easy_cleanup(*connection);
	if (!*connection || t->new_connection)
		*connection = curl.easy_init();
	must(*connection != NULL);
	struct exchange x = { .t = t, .easy = *connection, .progress_us = now_us() };

	for (const char *const *header = t->headers; *header; header++) {
		headers = curl.slist_append(headers, *header);
		must(headers != NULL);
	}
	t->status = 0;
	t->error[0] = 0;
	set_options(&x, headers);
	enum transfer_result result = classify(&x, curl.easy_perform(x.easy));

	curl.easy_reset(x.easy);
	curl.slist_free_all(headers);
	return result;
}

enum transfer_result transfer_run(void **connection, struct transfer *t)
{
	bool without_bundle = !t->ca_file && !needs_bundle;
	enum transfer_result result = run_once(connection, t);

	if (result != TRANSFER_UNTRUSTED || !without_bundle)
		return result;
	needs_bundle = true;
	return run_once(connection, t);		/* nothing was sent yet */
}

void transfer_close(void *connection)
{
	curl.easy_cleanup(connection);
}
