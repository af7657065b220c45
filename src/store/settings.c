/* settings.c - see settings.h. */
#include "store/settings.h"

#include <stdio.h>

#include "base/address.h"
#include "base/strings.h"
#include "os/http/http_client_os.h"

#define S3 "rsm.config.storage.s3."
#define AWS "rsm.config.storage.aws."
#define ROOT "rsm.config.storage.root"
#define DIGITS "0123456789"
#define NAME_CHARACTERS DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz._-"
#define HOST_NAME_MAX_BYTES 253
#define NAME_MAX_BYTES 63
#define SECRETS_KEY_LENGTH_MIN 32
#define PREFIX_MAX_BYTES 200
#define ATTEMPTS 4

static const char *get(const struct conf *conf, const char *name)
{
	const char *value = conf_str(conf, name);

	return value && *value ? value : NULL;
}

static int refuse(char *err, const char *message)
{
	snprintf(err, CONF_ERR_BYTES, "%s", message);
	return E_BAD;
}

bool store_is_name(const char *text)
{
	size_t len = strspn(text, NAME_CHARACTERS);

	return len > 0 && len <= NAME_MAX_BYTES && !text[len] && text[0] != '.';
}

bool store_is_credential(struct str text)
{
	for (int32_t i = 0; i < text.len; i++)
		if (text.p[i] <= ' ' || text.p[i] > '~')
			return false;
	return text.len > 0;
}

const char *store_url_parse(const char *url, struct store_endpoint *ret)
{
	struct http_endpoint endpoint;
	const char *path = http_url_parse(url, &endpoint);

	if (!path || strlen(url) >= STORE_URL_BYTES || !store_is_credential(str_of(url)))
		return NULL;
	/* RFC 3986 also allows a user, a query and an empty port, and more characters in a host than DNS does. */
	if (url + strcspn(url, "@?#") < path || path[-1] == ':')
		return NULL;
	size_t len = strspn(endpoint.host, endpoint.authority[0] == '[' ? DIGITS "abcdefABCDEF:." : NAME_CHARACTERS);

	if (endpoint.host[len] || len > HOST_NAME_MAX_BYTES)
		return NULL;
	struct str host = str_of(endpoint.authority);
	const struct address_parts parts = address_split(host);

	if (parts.port_number == http_default_port(endpoint.tls))
		host = parts.written_host;
	ret->tls = endpoint.tls;
	snprintf(ret->host, sizeof ret->host, "%.*s", (int)host.len, host.p);
	return path;
}

bool store_endpoint_parse(const char *url, struct store_endpoint *ret)
{
	const char *path = store_url_parse(url, ret);

	return path && strlen(path) <= 1;
}

/* Whether BUCKET.HOST can be a host name that resolves and that a wildcard certificate covers. */
static bool allows_virtual_host(const char *host, const char *bucket)
{
	return host[0] != '[' && host[strspn(host, DIGITS ".:")] != 0 && strchr(host, '.') && !strchr(bucket, '.');
}

bool store_address_bucket(struct store_endpoint *endpoint, enum store_addressing addressing, const char *bucket)
{
	size_t len = strlen(bucket);

	if (addressing == STORE_ADDRESSING_PATH)
		return true;
	if (addressing == STORE_ADDRESSING_AUTOMATIC && !allows_virtual_host(endpoint->host, bucket))
		return true;
	memmove(endpoint->host + len + 1, endpoint->host, strlen(endpoint->host) + 1);
	memcpy(endpoint->host, bucket, len);
	endpoint->host[len] = '.';
	return false;
}

static int read_endpoint(const struct conf *conf, struct store_settings *s, char *err)
{
	const char *style = "rsm.config.storage.s3.path.style.access.enabled";
	const char *url = conf_str(conf, "rsm.config.storage.s3.endpoint.url");

	s->region = conf_str(conf, "rsm.config.storage.s3.region");
	s->ca_file = get(conf, "rsm.config.storage.s3.ca.file");
	s->checksum = conf_bool(conf, "rsm.config.storage.s3.checksum.enabled");
	s->timeout_ms = (uint32_t)conf_int(conf, "rsm.config.storage.s3.progress.timeout.ms");
	s->attempts = ATTEMPTS;
	if (conf_is_set(conf, style))
		s->addressing = conf_bool(conf, style) ? STORE_ADDRESSING_PATH : STORE_ADDRESSING_HOST;
	if (!store_is_name(s->region))
		return refuse(err, S3 "region must be a name such as eu-central-1");
	if (url && !store_endpoint_parse(url, &s->endpoint))
		return refuse(err, S3 "endpoint.url must be https://HOST[:PORT] or http://HOST[:PORT], without a path");
	return OK;
}

static int read_encryption(const struct conf *conf, struct store_settings *s, char *err)
{
	s->encryption = get(conf, "rsm.config.storage.s3.server.side.encryption");
	s->kms_key = get(conf, "rsm.config.storage.s3.sse.kms.key.id");
	if (s->kms_key && !s->encryption)
		s->encryption = "aws:kms";
	if (!s->encryption)
		return OK;
	bool uses_kms = strcmp(s->encryption, "aws:kms") == 0 || strcmp(s->encryption, "aws:kms:dsse") == 0;

	if (!uses_kms && strcmp(s->encryption, "AES256") != 0)
		return refuse(err, S3 "server.side.encryption must be AES256, aws:kms or aws:kms:dsse");
	if (s->kms_key && !uses_kms)
		return refuse(err, S3 "sse.kms.key.id needs " S3 "server.side.encryption=aws:kms");
	if (s->kms_key && (!store_is_credential(str_of(s->kms_key)) || strlen(s->kms_key) >= STORE_KMS_KEY_BYTES))
		return refuse(err, S3 "sse.kms.key.id must be a key's id, ARN or alias, of at most 2,048 bytes");
	return OK;
}

static int read_credential_agents(const struct conf *conf, struct store_settings *s, char *err)
{
	struct store_endpoint container;

	s->container_url = get(conf, "rsm.config.storage.aws.container.credentials.url");
	s->container_token_file = get(conf, "rsm.config.storage.aws.container.token.file");
	s->metadata_url = get(conf, "rsm.config.storage.aws.instance.metadata.url");
	if (s->container_token_file && !s->container_url)
		return refuse(err, AWS "container.token.file needs " AWS "container.credentials.url");
	if (s->container_url && !store_url_parse(s->container_url, &container))
		return refuse(err, AWS "container.credentials.url must be http[s]://HOST[:PORT]/PATH");
	if (s->metadata_url && !store_endpoint_parse(s->metadata_url, &s->metadata))
		return refuse(err, AWS "instance.metadata.url must be http://HOST[:PORT], without a path");
	return OK;
}

static int read_credentials(const struct conf *conf, struct store_settings *s, char *err)
{
	const char *sts = get(conf, "rsm.config.storage.aws.sts.endpoint.url");

	s->key_id = get(conf, "rsm.config.storage.aws.access.key.id");
	s->secret = get(conf, "rsm.config.storage.aws.secret.access.key");
	s->credentials_file = get(conf, "rsm.config.storage.aws.credentials.file");
	s->token_file = get(conf, "rsm.config.storage.aws.web.identity.token.file");
	s->role_arn = get(conf, "rsm.config.storage.aws.role.arn");
	if (!s->key_id != !s->secret)
		return refuse(err, AWS "access.key.id and " AWS "secret.access.key must be set together");
	if (s->key_id && (!store_is_credential(str_of(s->key_id)) || strlen(s->key_id) >= STORE_CREDENTIAL_BYTES ||
			  strlen(s->secret) >= STORE_CREDENTIAL_BYTES))
		return refuse(err, AWS "access.key.id must be printable ASCII without spaces, and it and its secret "
			      "must have at most 255 bytes");
	if (!s->token_file != !s->role_arn || !s->token_file != !sts)
		return refuse(err, AWS "web.identity.token.file, " AWS "role.arn and " AWS
				       "sts.endpoint.url must be set together");
	if (sts && !store_endpoint_parse(sts, &s->sts))
		return refuse(err, AWS "sts.endpoint.url must be https://HOST[:PORT] or http://HOST[:PORT]");
	if (read_credential_agents(conf, s, err) != OK)
		return E_BAD;
	if (!!s->key_id + !!s->credentials_file + !!s->token_file + !!s->container_url + !!s->metadata_url > 1)
		return refuse(err, "set only one of " AWS "access.key.id, .credentials.file, .web.identity.token.file, "
				   ".container.credentials.url and .instance.metadata.url");
	return OK;
}

bool store_prefix_parse(const char *text, char ret[STORE_KEY_BYTES])
{
	size_t len = strlen(text);

	snprintf(ret, STORE_KEY_BYTES, "%s%s", text, len > 0 && text[len - 1] != '/' ? "/" : "");
	return len <= PREFIX_MAX_BYTES && store_is_prefix(ret);
}

int store_settings_read_service(const struct conf *conf, struct store_settings *ret, char *err)
{
	if (read_endpoint(conf, ret, err) != OK || read_encryption(conf, ret, err) != OK)
		return E_BAD;
	return read_credentials(conf, ret, err);
}

int store_settings_read(const struct conf *conf, struct store_settings *ret, char *err)
{
	const char *source = conf_str(conf, "backup.source.key.prefix"), *key = conf_str(conf, "backup.secrets.key");

	*ret = (struct store_settings){ .root = get(conf, ROOT) };
	if (key && strlen(key) < SECRETS_KEY_LENGTH_MIN)
		return refuse(err, "backup.secrets.key needs at least 32 characters; `openssl rand -hex 32` makes one");
	if (source && !store_prefix_parse(source, ret->prefix))
		return refuse(err, "backup.source.key.prefix must have the same format as rsm.config.key.prefix");
	if (!store_prefix_parse(conf_str(conf, "rsm.config.key.prefix"), ret->prefix))
		return refuse(err, "rsm.config.key.prefix must be at most 200 bytes of names separated by single "
			      "slashes; a name has letters, digits, '.', '_' and '-', and does not begin with a dot");
	if (ret->root && get(conf, "rsm.config.storage.s3.bucket.name"))
		return refuse(err, "set either " ROOT " or " S3 "bucket.name, not both");
	if (ret->root) {
		ret->timeout_ms = (uint32_t)conf_int(conf, "rsm.config.storage.root.timeout.ms");
		return OK;
	}
	ret->bucket = get(conf, "rsm.config.storage.s3.bucket.name");
	if (!store_is_name(ret->bucket))
		return refuse(err, S3 "bucket.name must be the name alone, without s3:// or a path; a path belongs in "
				      "rsm.config.key.prefix");
	if (store_settings_read_service(conf, ret, err) != OK)
		return E_BAD;
	ret->path_style = store_address_bucket(&ret->endpoint, ret->addressing, ret->bucket);
	return OK;
}

const char *store_settings_missing(const struct conf *conf)
{
	if (!conf_bool(conf, "remote.log.storage.system.enable"))
		return "Set remote.log.storage.system.enable=true.";
	if (get(conf, "rsm.config.storage.s3.bucket.name"))
		return "Set " S3 "endpoint.url, such as https://s3.REGION.amazonaws.com; it has no default.";
	return "Set " S3 "bucket.name and " S3 "endpoint.url, or " ROOT ".";
}
