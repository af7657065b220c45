/* s3_credentials.c - see s3_credentials.h. */
#include "store/s3_credentials.h"

#include <errno.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/strings.h"
#include "os/clock_os.h"
#include "os/disk/file_os.h"
#include "os/http/transfer_os.h"
#include "store/s3_response.h"

#define AWS "rsm.config.storage.aws."
#define SECOND_US UINT64_C(1000000)
#define FILE_POLL_US SECOND_US
#define STS_RETRY_US (5 * SECOND_US)
#define WAIT_US 10000			/* for another thread's renewal */
#define TOKEN_MAX_BYTES 20000		/* STS's limit */
#define RESPONSE_MAX_BYTES 65536
#define HINT_NONE "Set " AWS "access.key.id and its secret, " AWS "credentials.file, or " AWS \
	"web.identity.token.file."
#define HINT_FILE "Check the file of " AWS "credentials.file."
#define HINT_TOKEN "Check the file of " AWS "web.identity.token.file."
#define HINT_STS "Check " AWS "sts.endpoint.url and " AWS "role.arn, and that the role trusts the token's issuer."

struct sts_call {
	struct transfer transfer;	/* first member */
	struct store_job *job;
	struct str form;		/* what is not sent yet */
	struct buf response;
};

static uint64_t now_us(void)
{
	return clock_os()->mono_us(clock_os());
}

static int64_t wall_s(void)
{
	return clock_os()->wall_ms(clock_os()) / 1000;
}

static int read_credentials_file(const char *path, struct store_op *failure, struct s3_credentials *ret)
{
	size_t len;
	char *text = file_read_text(path, &len);
	const char *wrong = text ? s3_parse_credentials_file((struct str){ text, (int32_t)len }, ret) : strerror(errno);

	mem_free(text);
	return wrong ? store_fail(failure, E_PERM, HINT_FILE, "no credentials in %s: %s", path, wrong) : OK;
}

/* ---- STS ---- */

static size_t read_form(struct transfer *t, void *buf, size_t cap)
{
	struct str *form = &((struct sts_call *)t)->form;
	size_t len = (size_t)form->len < cap ? (size_t)form->len : cap;

	memcpy(buf, form->p, len);
	*form = (struct str){ form->p + len, form->len - (int32_t)len };
	return len;
}

static bool collect_response(struct transfer *t, const char *p, size_t len)
{
	struct buf *response = &((struct sts_call *)t)->response;

	buf_put(response, p, len);
	return !response->bad;
}

static bool is_cancelled(struct transfer *t)
{
	return store_job_is_cancelled(((struct sts_call *)t)->job);
}

/* The caller frees it. NULL: see the failure. */
static char *make_form(const struct store_settings *settings, struct store_op *failure)
{
	size_t len;
	char *text = file_read_text(settings->token_file, &len), *form = NULL;
	struct str token = text ? conf_trim((struct str){ text, (int32_t)len }) : STR_NULL;

	if (store_is_credential(token) && token.len <= TOKEN_MAX_BYTES) {
		size_t cap = 3 * ((size_t)token.len + strlen(settings->role_arn)) + 200;

		form = mem_alloc(cap);
		struct text t = text_open(form, cap);

		text_add(&t, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleSessionName=moldau&RoleArn=");
		s3_add_encoded(&t, str_of(settings->role_arn));
		text_add(&t, "&WebIdentityToken=");
		s3_add_encoded(&t, token);
	} else {
		store_fail(failure, E_PERM, HINT_TOKEN, "no web identity token in %s: %s", settings->token_file,
			   text ? "it must hold one token of at most 20000 bytes" : strerror(errno));
	}
	mem_free(text);
	return form;
}

static int read_sts_response(const struct sts_call *call, enum transfer_result result, struct store_op *failure,
			     struct s3_credentials *ret)
{
	const struct transfer *t = &call->transfer;
	struct str body = str_of_bytes(bytes_of_buf(&call->response));
	struct s3_failure refusal;

	if (result != TRANSFER_COMPLETE && result != TRANSFER_ABORTED)
		return store_fail(failure, E_PERM, HINT_STS, "no credentials from %s: %s", t->url, t->error);
	if (result == TRANSFER_COMPLETE && t->status != 200) {
		s3_parse_failure(t->status, body, &refusal);
		return store_fail(failure, E_PERM, HINT_STS, "no credentials from %s: %s", t->url, refusal.text);
	}
	if (result == TRANSFER_ABORTED || !s3_parse_assumed_role(body, ret))
		return store_fail(failure, E_PERM, HINT_STS, "no credentials in the response of %s", t->url);
	if (ret->expires_s <= wall_s())
		return store_fail(failure, E_PERM, "Correct this machine's clock.",
				  "the credentials from %s have expired already", t->url);
	return OK;
}

static int assume_role(void **connection, const struct store_settings *settings, struct store_job *job,
		       struct store_op *failure, struct s3_credentials *ret)
{
	static const char *const headers[] = { "Content-Type: application/x-www-form-urlencoded", "Expect:", NULL };
	char *form = make_form(settings, failure), url[STORE_HOST_BYTES + 16];

	if (!form)
		return E_PERM;
	snprintf(url, sizeof url, "%s://%s/", settings->sts.tls ? "https" : "http", settings->sts.host);
	struct sts_call call = {
		.transfer = { .method = "POST", .url = url, .headers = headers, .tls.ca_file = settings->ca_file,
			      .timeout_ms = settings->timeout_ms, .new_connection = true, .body_len = strlen(form),
			      .read_body = read_form, .on_body = collect_response, .is_cancelled = is_cancelled },
		.job = job, .form = str_of(form),
	};

	buf_init(&call.response, RESPONSE_MAX_BYTES);
	int err = read_sts_response(&call, transfer_run(connection, &call.transfer), failure, ret);

	buf_release(&call.response);
	mem_free(form);
	return err;
}

/* ---- sharing ---- */

static bool is_usable(const struct s3_credentials *c)
{
	return c->key_id[0] && (c->expires_s == 0 || wall_s() < c->expires_s);
}

/* Called with the lock, which it releases meanwhile. Temporary credentials are renewed halfway through their life. */
static void renew(struct s3_credentials_source *source, const struct store_settings *settings, struct store_job *job,
		  struct s3_credentials *scratch)
{
	struct store_op failure = { 0 };

	source->renewing = true;
	store_job_unlock(job);
	int err = settings->credentials_file ? read_credentials_file(settings->credentials_file, &failure, scratch) :
					       assume_role(&source->connection, settings, job, &failure, scratch);
	int64_t life_s = err == OK ? scratch->expires_s - wall_s() : 0;

	store_job_lock(job);
	source->renewing = false;
	if (err != OK && store_job_is_cancelled(job))
		return;
	if (err == OK)
		source->current = *scratch;
	else
		source->failure = failure;
	source->tried_us = now_us();
	source->renew_at_us = source->tried_us + (settings->credentials_file ? FILE_POLL_US :
						  life_s > 0 ? (uint64_t)life_s * (SECOND_US / 2) : STS_RETRY_US);
}

int s3_credentials_get(struct s3_credentials_source *source, const struct store_settings *settings,
		       struct store_job *job, struct store_op *op, struct s3_credentials *ret)
{
	if (settings->key_id) {
		snprintf(ret->key_id, sizeof ret->key_id, "%s", settings->key_id);
		snprintf(ret->secret, sizeof ret->secret, "%s", settings->secret);
		ret->session_token[0] = 0;
		return OK;
	}
	if (!settings->credentials_file && !settings->token_file)
		return store_fail(op, E_PERM, HINT_NONE, "no credentials for S3 are set");
	store_job_lock(job);
	while (source->renewing && !is_usable(&source->current)) {
		store_job_unlock(job);
		if (!store_job_sleep(job, WAIT_US))
			return E_CLOSED;
		store_job_lock(job);
	}
	/* The wall clock may have jumped past their end. */
	bool expired = !is_usable(&source->current) && now_us() - source->tried_us > STS_RETRY_US;

	if (!source->renewing && (now_us() >= source->renew_at_us || expired))
		renew(source, settings, job, ret);
	*ret = source->current;
	int err = is_usable(ret) ? OK : store_fail(op, E_PERM, source->failure.hint, "%s", source->failure.message[0] ?
						   source->failure.message : "the credentials have expired");

	store_job_unlock(job);
	return err;
}

bool s3_credentials_refused(struct s3_credentials_source *source, const struct store_settings *settings,
			    struct store_job *job, const struct s3_credentials *refused)
{
	if (settings->key_id)
		return false;
	store_job_lock(job);
	const struct s3_credentials *c = &source->current;
	bool replaced = strcmp(c->key_id, refused->key_id) != 0 ||
			strcmp(c->session_token, refused->session_token) != 0;
	bool may_renew = settings->credentials_file || now_us() - source->tried_us > STS_RETRY_US;

	if (!replaced && may_renew)
		source->renew_at_us = 0;
	store_job_unlock(job);
	return replaced || may_renew;
}
