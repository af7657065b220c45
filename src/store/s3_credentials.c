/* s3_credentials.c - see s3_credentials.h. */
#include "store/s3_credentials.h"

#include <errno.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/strings.h"
#include "os/clock_os.h"
#include "os/disk/file_os.h"
#include "store/s3_identity.h"
#include "store/s3_response.h"

#define AWS "rsm.config.storage.aws."
#define SECOND_US UINT64_C(1000000)
#define FILE_POLL_US SECOND_US
#define RETRY_US (5 * SECOND_US)
#define WAIT_US 10000			/* for another thread's renewal */
#define HINT_NONE "Set " AWS "access.key.id and its secret, " AWS "credentials.file, " AWS \
		  "web.identity.token.file, or another source of moldau-broker.conf(5)."
#define HINT_FILE "Check the file of " AWS "credentials.file."

static uint64_t now_us(void)
{
	return clock_os()->mono_us(clock_os());
}

static int64_t wall_s(void)
{
	return clock_os()->wall_ms(clock_os()) / 1000;
}

static void lock(struct store_job *job)
{
	if (job)
		store_job_lock(job);
}

static void unlock(struct store_job *job)
{
	if (job)
		store_job_unlock(job);
}

static int read_credentials_file(const char *path, struct store_op *failure, struct s3_credentials *ret)
{
	size_t len;
	char *text = file_read_text(path, &len);
	const char *wrong = text ? s3_parse_credentials_file((struct str){ text, (int32_t)len }, ret) : strerror(errno);

	mem_free(text);
	return wrong ? store_fail(failure, E_PERM, HINT_FILE, "no credentials in %s: %s", path, wrong) : OK;
}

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
	unlock(job);
	int err = settings->credentials_file ? read_credentials_file(settings->credentials_file, &failure, scratch) :
					       s3_identity_fetch(&source->connection, settings, job, &failure, scratch);
	int64_t life_s = err == OK ? scratch->expires_s - wall_s() : 0;

	lock(job);
	source->renewing = false;
	if (err != OK && job && store_job_is_cancelled(job))
		return;
	if (err == OK)
		source->current = *scratch;
	else
		source->failure = failure;
	source->tried_us = now_us();
	source->renew_at_us = source->tried_us + (settings->credentials_file ? FILE_POLL_US :
						  life_s > 0		     ? (uint64_t)life_s * (SECOND_US / 2) :
									       RETRY_US);
}

bool s3_credentials_are_set(const struct store_settings *settings)
{
	return settings->key_id || settings->credentials_file || s3_identity_is_set(settings);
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
	if (!s3_credentials_are_set(settings))
		return store_fail(op, E_PERM, HINT_NONE, "no credentials for S3 are set");
	lock(job);
	while (source->renewing && !is_usable(&source->current)) {
		unlock(job);
		if (!store_job_sleep(job, WAIT_US))
			return E_CLOSED;
		lock(job);
	}
	/* The wall clock may have jumped past their end. */
	bool expired = !is_usable(&source->current) && now_us() - source->tried_us > RETRY_US;

	if (!source->renewing && (now_us() >= source->renew_at_us || expired))
		renew(source, settings, job, ret);
	*ret = source->current;
	int err = is_usable(ret) ? OK : store_fail(op, E_PERM, source->failure.hint, "%s", source->failure.message[0] ?
						   source->failure.message : "the credentials have expired");

	unlock(job);
	return err;
}

bool s3_credentials_refused(struct s3_credentials_source *source, const struct store_settings *settings,
			    struct store_job *job, const struct s3_credentials *refused)
{
	if (settings->key_id)
		return false;
	lock(job);
	const struct s3_credentials *c = &source->current;
	bool replaced = strcmp(c->key_id, refused->key_id) != 0 ||
			strcmp(c->session_token, refused->session_token) != 0;
	bool may_renew = settings->credentials_file || now_us() - source->tried_us > RETRY_US;

	if (!replaced && may_renew)
		source->renew_at_us = 0;
	unlock(job);
	return replaced || may_renew;
}
