/* state.h - the users, ACLs, quotas and keys of a cluster at one moment, sorted for look-up. */
#ifndef AUTH_STATE_H
#define AUTH_STATE_H

#include <stdint.h>

#include "auth/sasl/decoy.h"
#include "auth/records.h"
#include "base/err.h"

struct auth_owner {			/* a node below AUTH_OWNER_PREFIX */
	struct str path;
	struct bytes contents;
};

/* A change moves the entries behind it, in every process. So the arrays hold pointers instead of large records. */
struct auth_state {
	const struct acl **acls;		/* by resource type, pattern type, name, principal; then the rest */
	const struct auth_user **users;		/* by name */
	const struct auth_quota **quotas;	/* by entity */
	const struct access_key **keys;		/* by id */
	const struct str **readers;		/* the users of reader_key.h, by name */
	const struct auth_owner **owners;	/* by path */
	uint32_t acls_n, users_n, quotas_n, keys_n, readers_n, owners_n;
	struct bytes broker_key;	/* null: the cluster has none yet */
	struct bytes cluster_tags;	/* as attributes of policy.h */
	bool collects_audit_events;	/* a control plane does */
	int32_t directory_versions[AUTH_DIRECTORY_N];	/* -1: the directory does not exist */
	uint64_t prefix_lengths[AUTH_NAME_MAX / 64 + 1];	/* bit n: a prefixed ACL may have a name of n bytes */
	struct decoy_shapes decoys[2];	/* by SCRAM mechanism - 1 */
	char **copies;			/* of the snapshot and its changes, and of the records decoded from them */
	uint32_t copies_n;
	int32_t changes_bytes;		/* that were applied */
};

/* Loads a snapshot of cache.h, which it copies. Malformed nodes are left out. NULL: this is no snapshot. */
struct auth_state *auth_state_load(struct bytes snapshot);
/*
 * Takes all changes since that snapshot, and applies those that it has not seen. Pointers to records become invalid.
 * False: they are malformed.
 */
bool auth_state_update(struct auth_state *s, struct bytes changes) MUST_CHECK;
void auth_state_free(struct auth_state *s);

/* NULL: there is none. */
const struct auth_user *auth_find_user(const struct auth_state *s, struct str name);
const struct access_key *auth_find_access_key(const struct auth_state *s, struct str id);
const struct auth_quota *auth_find_quota(const struct auth_state *s, const struct auth_quota *entity);
/* The suffix is that of auth_format_owner_path(). */
const struct auth_owner *auth_find_owner(const struct auth_state *s, const struct auth_user *user, const char *suffix);
bool auth_has_reader(const struct auth_state *s, struct str name);
/* Index of the first ACL that does not sort before `key`. Null names sort before all others. */
uint32_t auth_seek_acl(const struct auth_state *s, const struct acl *key);
/* The sort order of ACLs and of quota entities. */
int auth_compare_acls(const void *a, const void *b);
int auth_compare_quotas(const void *a, const void *b);

#endif
