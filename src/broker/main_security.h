/*
 * main_security.h - the files behind a broker's security settings: key stores, trust stores and JSON Web Key Sets.
 *
 * Every process that needs one loads it itself and checks once a second whether it was replaced. A file that cannot be
 * used is logged, and what was loaded before stays in force. The agent downloads key sets that have an HTTP address
 * into the run directory, where the workers find them.
 */
#ifndef BROKER_MAIN_SECURITY_H
#define BROKER_MAIN_SECURITY_H

#include "broker/role.h"
#include "os/loop_os.h"

struct listener_security;
struct tls_os;

/* For the start and for -n: checks the settings and loads every file once. OK, or E_BAD with err[CONF_ERR_BYTES]. */
int security_preflight(const struct conf *conf, void (*on_warning)(void *ctx, const char *msg), char *err) MUST_CHECK;
/* Sets env->security. The rest of the environment must be complete. role: the process' name in the log.
 * quorum_tls, which may be NULL, is watched for expiry like the listeners' certificates. */
void security_open(struct role_env *env, struct loop_os *loop, const char *role, const struct tls_os *quorum_tls);
/* Keeps one more server context loaded, in a process that is no worker. *ret stays NULL if the files cannot be used. */
void security_watch_server_tls(struct role_env *env, const struct listener_security *l, struct net_tls **ret);

#endif
