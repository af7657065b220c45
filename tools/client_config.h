/*
 * client_config.h - a Kafka client's properties file (--command-config): how the command reaches a secured listener.
 *
 * It reads the security settings of Kafka's Java clients, and librdkafka's sasl.username and sasl.password.
 */
#ifndef TOOLS_CLIENT_CONFIG_H
#define TOOLS_CLIENT_CONFIG_H

#include <stdbool.h>

#include "auth/sasl/jaas.h"
#include "auth/sasl/sasl_client.h"
#include "base/properties.h"
#include "cli.h"
#include "io/tls.h"

struct tls_os;

struct client_config {
	struct tls_os *tls;		/* NULL: no TLS */
	bool sasl;
	char *bootstrap;		/* bootstrap.servers; NULL: not set */
	const char *client_id;		/* NULL: not set */

	struct tls_settings tls_settings;
	enum sasl_mechanism mechanism;
	struct properties properties;
	struct jaas jaas;
	char *token, date[20];
};

/* Without a file, it is that of a PLAINTEXT listener. A wrong file ends the program with CLI_USAGE. */
void client_config_read(const struct cli *c, struct client_config *ret);
/* The same for another file than --command-config. */
void client_config_read_file(const char *path, struct client_config *ret);
/* --bootstrap, or bootstrap.servers, or the fallback, which may be NULL. A wrong address ends the program. */
const char *client_config_bootstrap(const struct client_config *config, const struct cli *c, const char *fallback);
/* For one login. It is valid until the next call. A missing credential ends the program. */
struct sasl_credential client_config_credential(struct client_config *config);
/* The same, but an access key comes from the file too: that of the environment is the control plane's. */
struct sasl_credential client_config_file_credential(struct client_config *config);
void client_config_release(struct client_config *config);

#endif
