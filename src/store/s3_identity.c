/* s3_identity.c - see s3_identity.h. */
#include "store/s3_identity.h"

#include <errno.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "os/clock_os.h"
#include "os/disk/file_os.h"
#include "os/http/transfer_os.h"
#include "store/s3_response.h"

#define EXPIRED_USE_S 600		/* they are asked for again after half of that */
#define AWS "rsm.config.storage.aws."
#define TOKEN_MAX_BYTES 20000		/* STS's limit */
#define RESPONSE_MAX_BYTES 65536
#define ROLE_MAX_BYTES 64		/* IAM's limit */
#define ROLES_PATH "/latest/meta-data/iam/security-credentials/"
#define HINT_TOKEN "Check the file of " AWS "web.identity.token.file."
#define HINT_STS "Check " AWS "sts.endpoint.url and " AWS "role.arn, and that the role trusts the token's issuer."
#define HINT_CONTAINER "Check " AWS "container.credentials.url and " AWS "container.token.file, and that the " \
		       "service account is associated with a role."
#define HINT_METADATA "Check " AWS "instance.metadata.url, that the machine has an instance profile, and in a " \
		      "container that the metadata's hop limit is 2."

/* The requests of one renewal. */
struct exchange {
	struct transfer transfer;	/* first member */
	void **connection;
	const struct store_settings *settings;
	struct store_job *job;
	struct store_op *failure;
	const char *hint;
	char url[STORE_URL_BYTES];
	struct str unsent;		/* of the request's body */
	struct buf response;
};

static size_t read_body(struct transfer *t, void *buf, size_t cap)
{
	struct str *unsent = &((struct exchange *)t)->unsent;
	size_t len = min((size_t)unsent->len, cap);

	memcpy(buf, unsent->p, len);
	*unsent = (struct str){ unsent->p + len, unsent->len - (int32_t)len };
	return len;
}

static bool collect_response(struct transfer *t, const char *p, size_t len)
{
	struct buf *response = &((struct exchange *)t)->response;

	buf_put(response, p, len);
	return !response->bad;
}

static bool is_cancelled(struct transfer *t)
{
	return store_job_is_cancelled(((struct exchange *)t)->job);
}

static struct str response_text(const struct exchange *x)
{
	return str_of_bytes(bytes_of_buf(&x->response));
}

static int fail_for_response(struct exchange *x)
{
	return store_fail(x->failure, E_PERM, x->hint, "no credentials in the response of %s", x->url);
}

static void set_url(struct exchange *x, const struct store_endpoint *endpoint, const char *path)
{
	snprintf(x->url, sizeof x->url, "%s://%s%s", endpoint->tls ? "https" : "http", endpoint->host, path);
}

/* To x->url. header and body may be NULL. OK: the status is 200, and the response is whole. */
static int send_request(struct exchange *x, const char *method, const char *header, const char *body)
{
	const char *const headers[] = { "Expect:", header, NULL };
	struct s3_failure refusal;

	x->unsent = str_of(body ? body : "");
	x->response.len = 0;
	x->transfer = (struct transfer){
		.method = method,
		.url = x->url,
		.headers = headers,
		.tls.ca_file = x->settings->ca_file,
		.timeout_ms = x->settings->timeout_ms,
		.new_connection = true,
		.body_len = (uint64_t)x->unsent.len,
		.read_body = body ? read_body : NULL,
		.on_body = collect_response,
		.is_cancelled = x->job ? is_cancelled : NULL,
	};
	enum transfer_result result = transfer_run(x->connection, &x->transfer);

	if (result == TRANSFER_ABORTED)
		return fail_for_response(x);
	if (result != TRANSFER_COMPLETE)
		return store_fail(x->failure, E_PERM, x->hint, "no credentials from %s: %s", x->url, x->transfer.error);
	if (x->transfer.status == 200)
		return OK;
	s3_parse_failure(x->transfer.status, response_text(x), &refusal);
	return store_fail(x->failure, E_PERM, x->hint, "no credentials from %s: %s", x->url, refusal.text);
}

/* For mem_free(). NULL: the token would not be safe in a header. */
static char *format_header(const char *name, struct str token)
{
	if (!store_is_credential(token) || token.len > TOKEN_MAX_BYTES)
		return NULL;
	size_t cap = strlen(name) + (size_t)token.len + 3;
	char *header = mem_alloc(cap);

	snprintf(header, cap, "%s: %.*s", name, (int)token.len, token.p);
	return header;
}

/* It is read for each renewal, because the kubelet replaces it. For mem_free(). NULL: see the failure. */
static char *read_token(struct exchange *x, const char *path, const char *kind, const char *hint)
{
	size_t len;
	char *text = file_read_text(path, &len), *copy = NULL;
	struct str token = text ? conf_trim((struct str){ text, (int32_t)len }) : STR_NULL;

	if (store_is_credential(token) && token.len <= TOKEN_MAX_BYTES)
		copy = mem_strdup(token.p, (size_t)token.len);
	else
		store_fail(x->failure, E_PERM, hint, "no %s token in %s: %s", kind, path,
			   text ? "it must hold one token of at most 20000 bytes" : strerror(errno));
	mem_free(text);
	return copy;
}

static int assume_role(struct exchange *x, struct s3_credentials *ret)
{
	char *token = read_token(x, x->settings->token_file, "web identity", HINT_TOKEN);

	if (!token)
		return E_PERM;
	size_t cap = 3 * (strlen(token) + strlen(x->settings->role_arn)) + 200;
	char *form = mem_alloc(cap);
	struct text t = text_open(form, cap);

	text_add(&t, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleSessionName=moldau&RoleArn=");
	s3_add_encoded(&t, str_of(x->settings->role_arn));
	text_add(&t, "&WebIdentityToken=");
	s3_add_encoded(&t, str_of(token));
	x->hint = HINT_STS;
	set_url(x, &x->settings->sts, "/");
	int err = send_request(x, "POST", "Content-Type: application/x-www-form-urlencoded", form);

	mem_free(form);
	mem_free(token);
	if (err == OK && !s3_parse_assumed_role(response_text(x), ret))
		return fail_for_response(x);
	return err;
}

static int get_credentials(struct exchange *x, const char *header, struct s3_credentials *ret)
{
	int err = send_request(x, "GET", header, NULL);

	if (err == OK && !s3_parse_agent_credentials(response_text(x), ret))
		return fail_for_response(x);
	return err;
}

static int ask_container_agent(struct exchange *x, struct s3_credentials *ret)
{
	x->hint = HINT_CONTAINER;
	snprintf(x->url, sizeof x->url, "%s", x->settings->container_url);
	if (!x->settings->container_token_file)
		return get_credentials(x, NULL, ret);
	char *token = read_token(x, x->settings->container_token_file, "authorization", HINT_CONTAINER);

	if (!token)
		return E_PERM;
	char *header = format_header("Authorization", str_of(token));
	int err = get_credentials(x, header, ret);

	mem_free(header);
	mem_free(token);
	return err;
}

/* An instance profile has one role, whose name is the last part of the path of its credentials. */
static int ask_for_instance_role(struct exchange *x, const char *header, struct s3_credentials *ret)
{
	char path[sizeof ROLES_PATH + ROLE_MAX_BYTES];

	set_url(x, &x->settings->metadata, ROLES_PATH);
	int err = send_request(x, "GET", header, NULL);

	if (err != OK)
		return err;
	struct str role = conf_trim(response_text(x));

	if (!store_is_credential(role) || role.len > ROLE_MAX_BYTES)
		return fail_for_response(x);
	snprintf(path, sizeof path, ROLES_PATH "%.*s", (int)role.len, role.p);
	if (strpbrk(path + strlen(ROLES_PATH), "/?#%"))
		return fail_for_response(x);
	set_url(x, &x->settings->metadata, path);
	return get_credentials(x, header, ret);
}

static int ask_instance_metadata(struct exchange *x, struct s3_credentials *ret)
{
	x->hint = HINT_METADATA;
	set_url(x, &x->settings->metadata, "/latest/api/token");
	int err = send_request(x, "PUT", "X-aws-ec2-metadata-token-ttl-seconds: 300", "");

	if (err != OK)
		return err;
	char *header = format_header("X-aws-ec2-metadata-token", conf_trim(response_text(x)));

	err = header ? ask_for_instance_role(x, header, ret) : fail_for_response(x);
	mem_free(header);
	return err;
}

bool s3_identity_is_set(const struct store_settings *settings)
{
	return settings->token_file || settings->container_url || settings->metadata_url;
}

int s3_identity_fetch(void **connection, const struct store_settings *settings, struct store_job *job,
		      struct store_op *failure, struct s3_credentials *ret)
{
	struct exchange x = { .connection = connection, .settings = settings, .job = job, .failure = failure };
	int err;

	buf_init(&x.response, RESPONSE_MAX_BYTES);
	if (settings->token_file)
		err = assume_role(&x, ret);
	else if (settings->container_url)
		err = ask_container_agent(&x, ret);
	else
		err = ask_instance_metadata(&x, ret);
	buf_release(&x.response);
	int64_t now_s = clock_os()->wall_ms(clock_os()) / 1000;

	if (err != OK || ret->expires_s > now_s)
		return err;
	if (settings->token_file || settings->container_url)
		return store_fail(failure, E_PERM, "Correct this machine's clock.",
				  "the credentials from %s have expired already", x.url);
	/* While its credential service is down, EC2 serves expired credentials, and AWS goes on accepting them. */
	ret->expires_s = now_s + EXPIRED_USE_S;
	return OK;
}
