/* source.c - turns the file of --source-config into properties that brokers can use without any file. */
#include <stdlib.h>
#include <string.h>

#include "base/conf.h"
#include "mirror.h"
#include "os/crypto/keystore_os.h"
#include "tools/client_config.h"
#include "tools/suggest.h"

static void __attribute__((noreturn)) refuse(const char *why, const char *hint)
{
	cli_error("--source-config cannot be used", why, hint);
	exit(CLI_USAGE);
}

static void set_property(json_t *source, const char *name, struct str value)
{
	if (value.len > 0)
		json_object_set_new(source, name, json_stringn_nocheck(value.p, (size_t)value.len));
}

static void copy_property(json_t *source, const struct client_config *config, const char *name)
{
	const struct property *p = properties_find(&config->properties, name);

	if (p)
		json_object_set_new(source, name, json_string_nocheck(p->value));
}

static void take_pem(json_t *source, const char *name, char *pem)
{
	if (pem)
		set_property(source, name, str_of(pem));
	mem_free(pem);
}

static void add_tls(json_t *source, const struct client_config *config)
{
	char why[CONF_ERR_BYTES];
	struct keystore_pem pem;

	if (keystore_os_export(&config->tls_settings, &pem, why, sizeof why) != OK)
		refuse(why, NULL);
	take_pem(source, "ssl.truststore.certificates", pem.trusted);
	take_pem(source, "ssl.keystore.certificate.chain", pem.chain);
	take_pem(source, "ssl.keystore.key", pem.key);
	copy_property(source, config, "ssl.endpoint.identification.algorithm");
	copy_property(source, config, "ssl.enabled.protocols");
	copy_property(source, config, "ssl.cipher.suites");
}

/* An access key comes from the file if it has one, and otherwise from the environment, as for Kafka's clients. */
static void add_login(json_t *source, struct client_config *config)
{
	if (config->mechanism == SASL_OAUTHBEARER)
		refuse("a mirror cannot renew the tokens of OAUTHBEARER",
		       "Use SCRAM, PLAIN, a client certificate or IAM.");
	struct sasl_credential credential = properties_find(&config->properties, "sasl.username") ?
		client_config_file_credential(config) : client_config_credential(config);

	set_property(source, "sasl.mechanism", str_of(sasl_mechanism_name(config->mechanism)));
	set_property(source, "sasl.username", credential.user);
	set_property(source, "sasl.password", credential.secret);
	if (config->mechanism != SASL_AWS_MSK_IAM)
		return;
	set_property(source, "aws.region", credential.region);
	set_property(source, "aws.session.token", credential.session_token);
	copy_property(source, config, "aws.region");
	copy_property(source, config, "aws.session.token");
	if (json_object_get(source, "aws.session.token"))
		suggest_line(stderr, "moldau: the source's credentials are temporary; renew them with "
				     "`moldau mirror alter` before they expire");
}

/* Kafka's clients ignore a protocol before an address, as in SASL_SSL://kafka-1:9096. */
static void add_bootstrap(json_t *source, const char *list)
{
	char *text = mem_alloc(strlen(list) + 1);
	size_t len = 0, start = 0;

	for (; *list; list++) {
		if (strncmp(list, "://", strlen("://")) == 0) {
			len = start;
			list += strlen("//");
			continue;
		}
		text[len++] = *list;
		if (*list == ',')
			start = len;
	}
	set_property(source, "bootstrap.servers", (struct str){ text, (int32_t)len });
	mem_free(text);
}

json_t *mirror_read_source(const char *path)
{
	struct client_config config;

	client_config_read_file(path, &config);
	if (!config.bootstrap)
		refuse("the file does not set bootstrap.servers",
		       "Add the line bootstrap.servers=HOST:PORT with the source's brokers.");
	json_t *source = json_pack("{s:s}", "security.protocol", config.sasl ?
				   (config.tls ? "SASL_SSL" : "SASL_PLAINTEXT") : (config.tls ? "SSL" : "PLAINTEXT"));

	add_bootstrap(source, config.bootstrap);
	copy_property(source, &config, "client.id");
	if (config.tls)
		add_tls(source, &config);
	if (config.sasl)
		add_login(source, &config);
	client_config_release(&config);
	return source;
}
