/* s3_store.c - see s3_store.h. */
#include "store/s3_store.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "os/clock_os.h"
#include "os/crypto/crypto_os.h"
#include "os/http/transfer_os.h"
#include "store/s3_credentials.h"
#include "store/s3_response.h"

#define S3 "rsm.config.storage.s3."
#define HINT_API "Check that " S3 "endpoint.url is the S3 API, and that the bucket is a general purpose bucket."
#define HINT_REACH "Check " S3 "endpoint.url, and that the store can be reached."
#define HINT_LOCKS "Allow s3:GetBucketObjectLockConfiguration, s3:GetObjectRetention and s3:PutObjectRetention."
#define HINT_MARKERS "Use credentials that have s3:ListBucketVersions, s3:DeleteObjectVersion, " \
		     "s3:GetObjectVersion and s3:PutObject."
#define BACKOFF_US 50000		/* to twice this before the second attempt; then it triples */
#define ERROR_MAX_BYTES 65536
#define LISTING_MAX_BYTES (4u << 20)
#define LISTING_PAGES_MAX 10000		/* in a row without a key of ours */
#define RESUME_BYTES 65536		/* an attempt that got this far does not count */

struct s3_store {
	struct store_backend backend;	/* first member */
	struct store_settings settings;
	struct s3_credentials_source credentials;
	const char *load_error;
};

struct attempt {
	struct transfer transfer;	/* first member */
	struct s3_store *store;
	struct store_job *job;
	struct store_op *op;
	struct s3_call call;
	struct s3_credentials credentials;
	struct s3_request request;
	struct buf body;		/* of a listing or an error */
	bool has_range, has_etag, has_no_lock, has_no_versions;
	uint64_t range_first, range_last;
	int aborted_with;		/* OK: no callback has aborted the transfer with an error */
	bool retriable, credentials_stale;
};

static bool is_get(const struct store_op *op)
{
	return op->action == STORE_GET || op->action == STORE_GET_WHOLE;
}

static int fail(struct attempt *a, int err, const char *hint, const char *reason)
{
	const struct store_settings *settings = &a->store->settings;

	return store_fail(a->op, err, hint, "%s: %s s3://%s/%s%s", reason,
			  a->op->action == STORE_LIST ? "LIST" : a->request.method, settings->bucket, settings->prefix,
			  a->op->key);
}

/* ---- callbacks of the transfer ---- */

static size_t read_body(struct transfer *t, void *buf, size_t cap)
{
	struct attempt *a = (struct attempt *)t;
	size_t len = 0;

	store_job_note_round_trip(a->job, t->round_trip_us);
	a->aborted_with = store_job_read_body(a->job, buf, cap, &len);
	return len;
}

static void on_header(struct transfer *t, const char *line, size_t len)
{
	struct attempt *a = (struct attempt *)t;
	uint64_t first, last;

	a->has_etag |= len > 5 && str_is_nocase((struct str){ line, 5 }, "etag:");
	if (s3_parse_content_range((struct str){ line, (int32_t)len }, &first, &last)) {
		a->has_range = true;
		a->range_first = first;
		a->range_last = last;
	}
}

static bool carries_object(const struct attempt *a)
{
	return is_get(a->op) && (a->transfer.status == 200 || a->transfer.status == 206);
}

static int check_range(struct attempt *a)
{
	bool partial = a->transfer.status == 206;
	uint64_t last = a->call.off + a->call.len - 1;

	if (!partial && (a->op->action == STORE_GET_WHOLE || a->call.off == 0))
		return OK;
	if (partial && a->op->action == STORE_GET && a->has_range && a->range_first == a->call.off &&
	    a->range_last <= last)
		return a->range_last == last ? OK : fail(a, E_RANGE, NULL, "the object is shorter than expected");
	a->retriable = true;
	return fail(a, E_IO, "The store, and any proxy in front of it, must honour the Range header.",
		    "the response is not the requested range");
}

/* False: the transfer is to end; after the whole range, that is no error. */
static bool receive_object(struct attempt *a, const char *p, size_t len)
{
	a->aborted_with = check_range(a);
	while (a->aborted_with == OK && len > 0) {
		size_t n;
		void *room = store_job_room(a->job, &n);

		if (n == 0 && a->op->action == STORE_GET_WHOLE)
			a->aborted_with = fail(a, E_LIMIT, NULL, "the object is larger than expected");
		if (n == 0)
			return false;
		n = min(n, len);
		memcpy(room, p, n);
		p += n;
		len -= n;
		if (!store_job_received(a->job, n))
			a->aborted_with = E_CLOSED;
	}
	return a->aborted_with == OK;
}

static bool on_body(struct transfer *t, const char *p, size_t len)
{
	struct attempt *a = (struct attempt *)t;

	if (carries_object(a))
		return receive_object(a, p, len);
	buf_put(&a->body, p, len);
	if (a->body.bad)
		a->aborted_with = fail(a, E_IO, HINT_API, "the response is too large");
	return !a->body.bad;
}

static bool is_cancelled(struct transfer *t)
{
	return store_job_is_cancelled(((struct attempt *)t)->job);
}

/* ---- one attempt ---- */

static struct str body_text(const struct attempt *a)
{
	return a->body.len > 0 ? str_of_bytes(bytes_of_buf(&a->body)) : STR("");
}

static int judge_broken_transfer(struct attempt *a, enum transfer_result result)
{
	const char *hint = NULL;

	if (result == TRANSFER_UNTRUSTED)
		hint = "Set the object store's CA certificate in " S3 "ca.file. If the bucket's name has a dot, set " S3
		       "path.style.access.enabled=true.";
	else if (result == TRANSFER_UNREACHABLE || (result == TRANSFER_STALLED && a->transfer.status == 0))
		hint = a->store->settings.path_style ? HINT_REACH :
		       HINT_REACH " If BUCKET.HOST does not resolve, set " S3 "path.style.access.enabled=true.";
	a->retriable = result != TRANSFER_UNTRUSTED;
	return fail(a, result == TRANSFER_STALLED ? E_TIMEOUT : E_IO, hint, a->transfer.error);
}

static int judge_version_failure(struct attempt *a, const struct s3_failure *failure)
{
	bool needs_permission = failure->err == E_PERM && strstr(failure->text, "AccessDenied");
	bool is_about_markers = a->op->action >= STORE_LIST_DELETED;

	if (failure->has_no_lock && a->op->action != STORE_SET_LOCK && !is_about_markers) {
		a->has_no_lock = true;
		return OK;
	}
	/* A store without versioning, such as Cloudflare R2, keeps no old versions. */
	if (failure->is_not_implemented && a->op->action == STORE_LIST_VERSIONS) {
		a->has_no_versions = true;
		return OK;
	}
	a->retriable = failure->retriable;
	a->credentials_stale = failure->credentials_stale;
	if (needs_permission)
		return fail(a, E_PERM, is_about_markers ? HINT_MARKERS : HINT_LOCKS, failure->text);
	return fail(a, failure->err, failure->hint, failure->text);
}

static int judge_response(struct attempt *a)
{
	struct store_op *op = a->op;
	int status = a->transfer.status;
	struct s3_failure failure;

	if (carries_object(a)) {
		int err = check_range(a);

		if (err != OK || op->action == STORE_GET_WHOLE)
			return err;
		a->retriable = status == 206;
		return fail(a, a->retriable ? E_IO : E_RANGE, NULL, "the response is shorter than the range");
	}
	bool is_listing = op->action == STORE_LIST || store_lists_versions(op->action);

	/* S3 may send status 200 before a listing fails. */
	if (status == 200 && is_listing && !s3_is_whole_listing(body_text(a))) {
		a->retriable = true;
		return fail(a, E_IO, HINT_API, "the response is not a sorted listing of the prefix");
	}
	/* A page from some other server must not pass for a stored object. */
	if ((status == 200 || status == 204) && !is_get(op) && (op->action != STORE_PUT || a->has_etag))
		return OK;
	s3_parse_failure(status, body_text(a), &failure);
	if (failure.err == E_NOENT && op->action == STORE_DELETE)
		return OK;
	if (op->action > STORE_LIST)
		return judge_version_failure(a, &failure);
	a->retriable = failure.retriable;
	a->credentials_stale = failure.credentials_stale;
	bool is_about_object = failure.err == E_NOENT || failure.err == E_RANGE || failure.err == E_DAMAGED;

	return fail(a, is_about_object && !is_get(op) ? E_IO : failure.err, failure.hint, failure.text);
}

static int run_attempt(struct attempt *a, bool new_connection)
{
	const struct store_settings *settings = &a->store->settings;
	struct store_op *op = a->op;
	bool is_put = s3_has_body(op->action);

	a->retriable = a->credentials_stale = a->has_range = a->has_etag = false;
	a->aborted_with = s3_credentials_get(&a->store->credentials, settings, a->job, op, &a->credentials);
	if (a->aborted_with != OK)
		return a->aborted_with;
	if (op->action == STORE_GET_WHOLE)
		op->get.ret_len = 0;
	a->call.off = op->get.off + op->get.ret_len;
	a->call.len = op->get.len - op->get.ret_len;
	store_job_rewind(a->job);
	buf_reset(&a->body);
	s3_request_build(crypto_os(), settings, &a->credentials, clock_os()->wall_ms(clock_os()) / 1000, &a->call,
			 &a->request);
	a->transfer = (struct transfer){
		.method = a->request.method,
		.url = a->request.url,
		.headers = a->request.headers,
		.tls.ca_file = settings->ca_file,
		.timeout_ms = settings->timeout_ms,
		.new_connection = new_connection,
		.body_len = is_put ? op->put.file_len + op->put.memory_len : 0,
		.read_body = is_put ? read_body : NULL,
		.on_header = on_header,
		.on_body = on_body,
		.is_cancelled = is_cancelled,
	};
	enum transfer_result result = transfer_run(store_job_thread_state(a->job), &a->transfer);

	if (a->aborted_with != OK || (op->action == STORE_GET && op->get.ret_len == op->get.len))
		return a->aborted_with;
	if (result == TRANSFER_ABORTED)
		return E_CLOSED;
	return result == TRANSFER_COMPLETE ? judge_response(a) : judge_broken_transfer(a, result);
}

/* ---- requests ---- */

static int run_with_retries(struct attempt *a)
{
	struct s3_store *store = a->store;
	uint64_t backoff_us = BACKOFF_US;
	bool renewed = false;
	uint16_t jitter;

	for (unsigned failures = 0, attempts = 0;; attempts++) {
		size_t before = a->op->get.ret_len;
		int err = run_attempt(a, attempts > 0);

		if (err != OK && a->credentials_stale && !renewed) {
			renewed = true;
			a->retriable = s3_credentials_refused(&store->credentials, &store->settings, a->job,
							      &a->credentials);
		}
		if (err == OK || !a->retriable)
			return err;
		if (a->op->action == STORE_GET && a->op->get.ret_len >= before + RESUME_BYTES)
			continue;
		os_random(&jitter, sizeof jitter);
		if (++failures >= store->settings.attempts)
			return err;
		if (!store_job_sleep(a->job, backoff_us + backoff_us * jitter / UINT16_MAX))
			return err;
		backoff_us *= 3;
	}
}

/* A page may have no key of ours although more follow. */
static int run_list(struct attempt *a)
{
	struct store_list *list = &a->op->list;
	char after[STORE_KEY_BYTES], continuation[S3_CONTINUATION_BYTES] = "";

	snprintf(after, sizeof after, "%s", list->after ? list->after : "");
	a->call.after = after;
	a->call.continuation = continuation;
	list->ret_n = 0;
	for (int page = 0; page < LISTING_PAGES_MAX; page++) {
		a->call.max_keys = page == 0 ? list->cap : STORE_LIST_MAX;
		int err = run_with_retries(a);

		if (err != OK)
			return err;
		if (!s3_parse_listing(body_text(a), a->store->settings.prefix, a->op->key, after, list, continuation))
			return fail(a, E_IO, HINT_API, "the response is not a sorted listing of the prefix");
		if (list->ret_n > 0 || !list->ret_more)
			return OK;
	}
	return fail(a, E_IO, "Give the cluster its own rsm.config.key.prefix.", "the listing has no end");
}

/* ---- locks and versions ---- */

static int run_get_lock(struct attempt *a)
{
	int err = run_with_retries(a);
	struct store_lock *lock = &a->op->lock;

	*lock = (struct store_lock){ .period_s = 0 };
	if (err != OK || a->has_no_lock)
		return err;
	bool is_rule = a->op->action == STORE_GET_LOCK_RULE;

	if (is_rule ? s3_parse_lock_rule(body_text(a), lock) : s3_parse_retention(body_text(a), lock))
		return OK;
	return fail(a, E_IO, HINT_API, "the response does not describe a lock");
}

static int run_set_lock(struct attempt *a)
{
	struct store_op *op = a->op;
	char body[S3_RETENTION_BYTES];

	op->lock.ret_until_s = clock_os()->wall_ms(clock_os()) / 1000 + op->lock.period_s;
	op->put = (struct store_put){
		.memory = body,
		.memory_len = s3_format_retention(op->lock.ret_until_s, op->lock.is_compliance, body),
	};
	a->call.has_crc = true;
	a->call.crc = crc32c(0, body, op->put.memory_len);
	int err = run_with_retries(a);

	op->put.memory = NULL;
	return err;
}

static int run_list_versions(struct attempt *a)
{
	struct store_op *op = a->op;
	const char *prefix = a->store->settings.prefix;

	a->call.after = op->markers.after;
	a->call.version = op->markers.after_version;
	a->call.continuation = "";
	a->call.max_keys = STORE_LIST_MAX;
	int err = run_with_retries(a);

	if (err != OK)
		return err;
	if (a->has_no_versions) {
		op->markers.ret_n = 0;
		op->markers.after[0] = op->markers.after_version[0] = 0;
		return OK;
	}
	if (op->action == STORE_LIST_DELETED ? s3_parse_markers(body_text(a), prefix, op->key, &op->markers) :
					       s3_parse_versions(body_text(a), prefix, op->key, &op->markers))
		return OK;
	return fail(a, E_IO, HINT_API, "the response is not a listing of the prefix's versions");
}

static int run_copy_version(struct attempt *a)
{
	must(a->op->version[0]);
	a->call.version = a->op->version;
	a->op->put = (struct store_put){ .memory = "" };
	int err = run_with_retries(a);

	/* S3 sends status 200 before it copies, and reports a failure in the body. */
	if (err == OK && !s3_is_copy_result(body_text(a)))
		return fail(a, E_IO, "Run the command again.", "the store has not copied the version");
	return err;
}

/* ---- the backend ---- */

static int run_action(struct attempt *a)
{
	switch (a->op->action) {
	case STORE_LIST:
		return run_list(a);
	case STORE_GET_LOCK_RULE:
	case STORE_GET_LOCK:
		return run_get_lock(a);
	case STORE_SET_LOCK:
		return run_set_lock(a);
	case STORE_LIST_DELETED:
	case STORE_LIST_VERSIONS:
		return run_list_versions(a);
	case STORE_COPY_VERSION:
		return run_copy_version(a);
	case STORE_UNDELETE:
		must(a->op->version[0]);
		a->call.version = a->op->version;
		return run_with_retries(a);
	case STORE_PUT:
	case STORE_GET:
	case STORE_GET_WHOLE:
	case STORE_DELETE:
		break;
	}
	return run_with_retries(a);
}

static bool means_overload(int status)
{
	return status == 429 || status == 500 || status == 502 || status == 503 || status == 504;
}

static int run(struct store_backend *backend, struct store_job *job, struct store_op *op)
{
	struct s3_store *store = (struct s3_store *)backend;
	struct attempt a = { .store = store, .job = job, .op = op, .call = { .action = op->action, .key = op->key } };

	if (store->load_error)
		return store_fail(op, E_IO, "Install the package libcurl4, and restart.", "%s", store->load_error);
	if (op->action == STORE_PUT) {
		a.call.has_crc = op->put.has_crc || op->put.file_len == 0;
		a.call.crc = op->put.has_crc ? op->put.crc : crc32c(0, op->put.memory, op->put.memory_len);
	}
	buf_init(&a.body, store_takes_prefix(op->action) ? LISTING_MAX_BYTES : ERROR_MAX_BYTES);
	int err = run_action(&a);

	op->is_overloaded = err == E_IO && means_overload(a.transfer.status);
	buf_release(&a.body);
	return err;
}

struct store_backend *s3_store_new(const struct store_settings *settings)
{
	struct s3_store *store = mem_alloc(sizeof *store);

	store->backend = (struct store_backend){
		.run = run, .free_thread_state = transfer_close, .is_remote = true, .has_versions = true
	};
	store->settings = *settings;
	store->load_error = transfer_load();
	return &store->backend;
}
