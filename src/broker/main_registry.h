/* main_registry.h - what the schema registry's role needs of the system: HTTP listeners, TLS and moldau-schema. */
#ifndef BROKER_MAIN_REGISTRY_H
#define BROKER_MAIN_REGISTRY_H

#include "broker/role.h"
#include "os/loop_os.h"

#define REGISTRY_ADDRESS_BYTES 300

struct registry_listener {
	char address[REGISTRY_ADDRESS_BYTES];	/* for net_os_listen() */
	bool tls;
};

/* ret has room for HOST_REGISTRY_MAX. Returns how many there are, or E_BAD with err[CONF_ERR_BYTES]. */
int registry_listeners(const struct conf *conf, struct registry_listener *ret, char *err);
/* For the start and for -n. OK, or E_BAD with err[CONF_ERR_BYTES]. */
int registry_preflight(const struct conf *conf, void (*on_warning)(void *ctx, const char *msg), char *err) MUST_CHECK;

struct registry_host;

/* Before the process is confined, and before it has threads. NULL: it has no processes or descriptors to spare. */
struct registry_host *registry_host_new(void);
/* After security_open(). Sets env->registry. False: it has logged why https cannot be served. */
bool registry_host_open(struct registry_host *host, struct role_env *env, struct loop_os *loop);
/* Once the role has started. */
void registry_host_listen(struct registry_host *host);

#endif
