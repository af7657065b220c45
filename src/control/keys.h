/*
 * keys.h - the access keys that sign API requests and log in to brokers by IAM.
 *
 * A key's record is { secret, creationTime, root } for the key of aws.env, which may do everything, and
 * { secret, creationTime, name, policy, expiresMs } for the others. It never changes.
 */
#ifndef CONTROL_KEYS_H
#define CONTROL_KEYS_H

#include "auth/policy.h"
#include "base/err.h"
#include "control/control.h"
#include "control/store.h"

#define KEYS_COMPILED_POLICY_MAX ((size_t)POLICY_JSON_MAX)	/* bytes */

/* The id of the installation's first key, which is created if there is none. */
const char *keys_ensure_root(struct store *store);
/* Returns the new key's id. The policy is JSON text that policy_compile() accepts. expires_ms 0: never. */
const char *keys_create(struct control *control, const char *name, const char *policy, int64_t expires_ms);
void keys_revoke(struct control *control, const char *id);
/* Whether the key exists, has not expired, and may take this action, such as "kafka:ListNodes", on the resource. */
bool keys_allow(const struct control *control, const char *id, const char *action, const char *resource);
/* A new string: the ARN of the owner of the key, which exists. */
json_t *keys_format_principal(const struct control *control, const char *id);
/* A new object: the values of a cluster quorum's nodes for all keys, by path. */
json_t *keys_encode_for_brokers(const struct control *control);
/* NULL: there is no such key, or it has expired. */
const char *keys_find_secret(const struct store *store, const char *id);
/* Writes shell `export` lines for AWS clients, with mode 0600. OK, or E_IO with errno set. */
int keys_write_env_file(const struct store *store, const char *id, const char *region, const char *endpoint,
			const char *path) MUST_CHECK;

#endif
