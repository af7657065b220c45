/* main_jwks.h - where a listener's JSON Web Key Set lies, and the agent's downloads of those with an HTTP address. */
#ifndef BROKER_MAIN_JWKS_H
#define BROKER_MAIN_JWKS_H

#include "auth/settings.h"
#include "broker/role.h"
#include "os/loop_os.h"

#define JWKS_PATH_BYTES 1024

/* The path in a file: URL; NULL for any other URL, and for NULL. */
const char *jwks_local_path(const char *url);
/* The file that workers read: that path, or the downloaded copy. ret has JWKS_PATH_BYTES. */
void jwks_path(const char *run_dir, const char *url, char *ret);
/* Does nothing unless the listener's key set has an HTTP address. */
void jwks_keep_downloading(struct role_env *env, struct loop_os *loop, const struct listener_security *listener);

#endif
