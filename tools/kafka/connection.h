/*
 * connection.h - how Kafka's tools reach the cluster.
 *
 * Only the command line decides: no profile or variable of `moldau` applies. Like Kafka's clients, a tool waits for
 * a broker that is still starting, which the init containers of Compose files rely on.
 */
#ifndef TOOLS_KAFKA_CONNECTION_H
#define TOOLS_KAFKA_CONNECTION_H

#include "arguments.h"
#include "tools/client_config.h"
#include "tools/kclient.h"

#define CONNECTION_ADMIN_ID "adminclient-1"
#define CONNECTION_TIMEOUT "default.api.timeout.ms"
#define CONNECTION_TIMEOUT_MS 60000	/* default.api.timeout.ms and max.block.ms */

/* Reads --command-config and --command-property. */
void connection_read(const struct cli *c, struct client_config *ret);
/* The trimmed value of a client property that the tool implements itself, or null. It is valid as long as `config`. */
struct str connection_take(struct client_config *config, const char *name);
/* The same for milliseconds. */
int64_t connection_take_ms(const struct cli *c, struct client_config *config, const char *name, int64_t fallback);
/* Takes over `config`, and tries to connect for wait_ms. NULL: the error was printed. */
struct kc *connection_open(const struct cli *c, struct client_config *config, const char *client_id, int64_t wait_ms);
/* Reads the properties and connects, as an admin client does. */
struct kc *connection_open_admin(const struct cli *c);
/* The same, and then returns what `run` returns. */
int connection_run(const struct cli *c, int (*run)(struct kc *k, const struct cli *c));

#endif
