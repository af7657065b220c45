/* storage.c - see storage.h. */
#include "channel/remote/storage.h"

#include <stdio.h>

#include "base/minmax.h"
#include "base/strings.h"
#include "channel/remote/exchange.h"
#include "channel/settings.h"
#include "os/clock_os.h"
#include "store/s3_response.h"

#define BROKER_PREFIX "rsm.config."
#define FALLBACK_SETTING "iceberg.vended.fallback"
#define SETTING_BYTES 128
#define ACCOUNT_DIGITS 12
#define SECOND_US UINT64_C(1000000)
#define RENEW_S_MAX 600			/* also for credentials whose end is not stated */
#define RETRY_US SECOND_US

const char *remote_setting(const struct properties *settings, const char *name)
{
	return channel_get_setting(settings, name, NULL);
}

bool object_name_parse(const char *url, struct object_name *ret)
{
	struct str rest = str_of(url), scheme = str_next_field(&rest, ':');

	if (!str_is(scheme, "s3") && !str_is(scheme, "s3a") && !str_is(scheme, "s3n"))
		return false;
	if (!str_skip_prefix(&rest, "//"))
		return false;
	struct str bucket = str_next_field(&rest, '/');

	if (bucket.len <= 0 || bucket.len >= BUCKET_NAME_BYTES || rest.len > S3_KEY_BYTES_MAX)
		return false;
	snprintf(ret->scheme, sizeof ret->scheme, "%.*s", scheme.len, scheme.p);
	snprintf(ret->bucket, sizeof ret->bucket, "%.*s", bucket.len, bucket.p);
	ret->key = rest.len > 0 ? rest.p : "";
	return store_is_name(ret->bucket);
}

void storage_rename_settings(char *message)
{
	for (char *at; (at = strstr(message, BROKER_PREFIX "storage.")) != NULL;)
		memmove(at, at + strlen(BROKER_PREFIX), strlen(at) - strlen(BROKER_PREFIX) + 1);
}

/* ---- the settings ---- */

/* NULL: it is none of the broker's that a channel has too. */
static const struct conf_def *find_broker_setting(const char *name)
{
	char full[SETTING_BYTES];

	if (!str_has_prefix(str_of(name), STR("storage.s3.")) && !str_has_prefix(str_of(name), STR("storage.aws.")))
		return NULL;
	if (strcmp(name, "storage.s3.bucket.name") == 0)
		return NULL;
	snprintf(full, sizeof full, BROKER_PREFIX "%s", name);
	return conf_def(str_of(full));
}

bool storage_knows_setting(const char *name)
{
	return find_broker_setting(name) || strcmp(name, "s3.expected.owner") == 0 ||
	       strcmp(name, "dead.letters.expected.owner") == 0 || strcmp(name, FALLBACK_SETTING) == 0;
}

static int read_service(const struct properties *settings, struct storage *storage, char *err)
{
	storage->conf = conf_open();
	for (uint32_t i = 0; i < settings->n; i++) {
		const struct conf_def *def = find_broker_setting(settings->v[i].name);

		if (!def || !settings->v[i].value[0])
			continue;
		if (conf_set(storage->conf, str_of(def->name), str_of(settings->v[i].value), err) < 0)
			return E_BAD;
	}
	return store_settings_read_service(storage->conf, &storage->settings, err);
}

/* The prefix is "s3" or "dead.letters". */
static int read_location(const struct properties *settings, const char *prefix, char *ret_bucket, char *ret_owner,
			 char *why)
{
	char name[SETTING_BYTES];
	struct object_name location = { .key = "" };

	snprintf(name, sizeof name, "%s.location", prefix);
	const char *url = remote_setting(settings, name);

	if (url && !object_name_parse(url, &location))
		return remote_fail(why, E_BAD, "%s must be s3://BUCKET or s3://BUCKET/PREFIX", name);
	memcpy(ret_bucket, location.bucket, sizeof location.bucket);
	snprintf(name, sizeof name, "%s.expected.owner", prefix);
	const char *owner = remote_setting(settings, name);

	if (!owner)
		return OK;
	if (strspn(owner, "0123456789") != ACCOUNT_DIGITS || owner[ACCOUNT_DIGITS])
		return remote_fail(why, E_BAD, "%s must be the 12 digits of an account", name);
	memcpy(ret_owner, owner, ACCOUNT_DIGITS + 1);
	return OK;
}

static int read_settings(const struct properties *settings, struct storage *storage, char *why)
{
	char err[CONF_ERR_BYTES];

	if (read_service(settings, storage, err) != OK) {
		storage_rename_settings(err);
		return remote_fail(why, E_BAD, "%s", err);
	}
	const char *fallback = remote_setting(settings, FALLBACK_SETTING);

	if (fallback && !conf_parse_bool(str_of(fallback), &storage->may_fall_back))
		return remote_fail(why, E_BAD, FALLBACK_SETTING " must be true or false");
	if (read_location(settings, "s3", storage->bucket, storage->owner, why) != OK)
		return E_BAD;
	if (read_location(settings, "dead.letters", storage->letters_bucket, storage->letters_owner, why) != OK)
		return E_BAD;
	if (storage->letters_owner[0] && !storage->letters_bucket[0])
		return remote_fail(why, E_BAD, "dead.letters.expected.owner needs dead.letters.location");
	if (storage->bucket[0] && !storage->settings.endpoint.host[0])
		return remote_fail(why, E_BAD, "s3.location needs storage.s3.endpoint.url, such as "
					       "https://s3.REGION.amazonaws.com; it has no default");
	return OK;
}

bool storage_open(const struct properties *settings, struct storage *ret, char *why)
{
	return read_settings(settings, ret, why) == OK;
}

void storage_release(struct storage *storage)
{
	http_client_close(&(struct http_client){ .connection = storage->source.connection });
	conf_free(storage->conf);
}

/* ---- credentials ---- */

static uint64_t now_us(void)
{
	return clock_os()->mono_us(clock_os());
}

int storage_get_own_credentials(struct storage *storage, struct s3_credentials *ret, char *why)
{
	const char *load_error = transfer_load();
	struct store_op failure = { .hint = NULL };

	if (load_error)
		return remote_fail(why, E_PERM, "%s; install the package libcurl4", load_error);
	if (s3_credentials_get(&storage->source, &storage->settings, NULL, &failure, ret) == OK)
		return OK;
	remote_fail(why, E_PERM, "%s. %s", failure.message, failure.hint ? failure.hint : "");
	storage_rename_settings(why);
	return E_PERM;
}

/* They are renewed halfway through their life. */
void storage_set_vended(struct storage *storage, const struct vended *vended)
{
	int64_t life_s = vended->credentials.expires_s - clock_os()->wall_ms(clock_os()) / 1000;
	int64_t wait_s = vended->credentials.expires_s > 0 ? clamp(life_s / 2, 1, RENEW_S_MAX) : RENEW_S_MAX;

	storage->vended = *vended;
	storage->vended_us = now_us();
	storage->renew_at_us = storage->vended_us + (uint64_t)wait_s * SECOND_US;
}

bool storage_wants_vended(const struct storage *storage)
{
	return storage->has_fallen_back || !s3_credentials_are_set(&storage->settings);
}

void storage_note_denial(struct storage *storage)
{
	if (!storage->may_fall_back || !storage->renew)
		return;
	storage->has_fallen_back = !storage->has_fallen_back;
	storage->renew_at_us = 0;
}

/* While a renewal fails, the old ones are tried: the store knows best whether they have expired. */
static int get_vended_credentials(struct storage *storage, struct s3_credentials *ret, char *why)
{
	if (now_us() >= storage->renew_at_us && storage->renew(storage->renew_ctx, why) != OK) {
		storage->vended_us = now_us();
		storage->renew_at_us = storage->vended_us + RETRY_US;
		if (!storage->vended.credentials.key_id[0])
			return E_IO;
	}
	*ret = storage->vended.credentials;
	if (ret->key_id[0])
		return OK;
	return remote_fail(why, E_PERM, "the catalog vends no credentials for the table. Set storage.aws.access.key.id "
					"and its secret, or another source of moldau-channel(8).");
}

static int get_credentials(struct storage *storage, struct s3_credentials *ret, char *why)
{
	if (!storage->renew || !storage_wants_vended(storage))
		return storage_get_own_credentials(storage, ret, why);
	int err = get_vended_credentials(storage, ret, why);

	if (err == OK || !storage->has_fallen_back)
		return err;
	/* The catalog has none, so what its user needs to see is why the store refuses the own key. */
	storage->has_fallen_back = false;
	return storage_get_own_credentials(storage, ret, why);
}

void storage_note_refusal(struct storage *storage, const struct s3_credentials *credentials)
{
	if (!storage_wants_vended(storage))
		(void)s3_credentials_refused(&storage->source, &storage->settings, NULL, credentials);
	else
		storage->renew_at_us = storage->vended_us + RETRY_US;
}

/* ---- a bucket ---- */

static const char *find_owner(const struct storage *storage, const char *bucket)
{
	if (storage->letters_owner[0] && strcmp(bucket, storage->letters_bucket) == 0)
		return storage->letters_owner;
	if (storage->owner[0] && strcmp(bucket, storage->bucket) == 0)
		return storage->owner;
	return NULL;
}

int storage_get_access(struct storage *storage, const char *bucket, struct bucket_access *ret, char *why)
{
	const struct store_settings *settings = &storage->settings;
	const struct vended *vended = &storage->vended;
	int err = get_credentials(storage, &ret->credentials, why);

	if (err != OK)
		return err;
	enum store_addressing addressing = settings->addressing;

	if (addressing == STORE_ADDRESSING_AUTOMATIC)
		addressing = vended->addressing;
	ret->endpoint = settings->endpoint.host[0] ? settings->endpoint : vended->endpoint;
	if (!ret->endpoint.host[0])
		return remote_fail(why, E_IO, "the catalog names no endpoint for the bucket %s. Set "
				   "storage.s3.endpoint.url, such as https://s3.REGION.amazonaws.com.", bucket);
	ret->path_style = store_address_bucket(&ret->endpoint, addressing, bucket);
	ret->region = settings->region;
	if (vended->region[0] && !conf_is_set(storage->conf, "rsm.config.storage.s3.region"))
		ret->region = vended->region;
	ret->owner = find_owner(storage, bucket);
	return OK;
}
