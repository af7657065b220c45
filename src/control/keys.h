/* keys.h - the access keys that sign API requests. A key's record is { "secret", "creationTime", "root" }. */
#ifndef CONTROL_KEYS_H
#define CONTROL_KEYS_H

#include "base/err.h"
#include "control/store.h"

/* The id of the installation's first key, which is created if there is none. */
const char *keys_ensure_root(struct store *store);
/* NULL: there is no such key. */
const char *keys_find_secret(const struct store *store, const char *id);
/* Writes shell `export` lines for AWS clients, with mode 0600. OK, or E_IO with errno set. */
int keys_write_env_file(const struct store *store, const char *id, const char *region, const char *endpoint,
			const char *path) MUST_CHECK;

#endif
