/*
 * admin.h - Kafka's APIs for ACLs, SCRAM users and client quotas: request + state -> response and one batch of writes.
 *
 * Pure, like meta/admin/admin.h: the state changes only when the quorum's feed brings the batch back. Every batch also
 * sets its directory at the version that it was decided on, so a decision on stale state fails and is made again.
 */
#ifndef AUTH_ADMIN_H
#define AUTH_ADMIN_H

#include <stdbool.h>
#include <stdint.h>

#include "auth/state.h"
#include "base/mem.h"
#include "wire/kafka_gen.h"

#define ADMIN_ENTRIES_MAX 10000		/* changes or filters in one request, as in Kafka's controller */
#define ADMIN_RECORDS_MAX 100000	/* each of ACLs, users and quota entities in a cluster */

enum admin_write_kind { ADMIN_CREATE = 1, ADMIN_SET, ADMIN_DELETE };	/* as enum q_op_kind */

struct admin_write {
	enum admin_write_kind kind;
	struct str path;
	struct bytes value;
	int32_t version;
};

struct security_settings;

struct admin {
	const struct auth_state *state;
	const struct crypto *crypto;
	struct arena *arena;		/* holds the response and the writes, which never point into the state */
	bool acls;			/* they are enforced; else their APIs return SECURITY_DISABLED */
	struct admin_write *writes;
	uint32_t writes_n;
	const struct security_settings *settings;	/* NULL: no user names are reserved */
};

/* Whether admin_decide() serves this API. */
bool admin_serves(int16_t key);
void admin_decide(struct admin *x, int16_t key, const void *request, void *response);
/* Replaces every success in a decided response with an error: the batch was not committed. */
void admin_fail(int16_t key, void *response, int16_t code, struct str message);
/* Creates the records with these values, which are from a backup, unless the cluster has them. */
void admin_restore_records(struct admin *x, enum auth_directory directory, const struct bytes *values, uint32_t n);
/* Creates the users of initial.scram.users (initial_users.h). It writes nothing if the cluster has ever had a user. */
void admin_create_initial_users(struct admin *x, struct str setting);
/* In a filter, ACL_ANY and null strings match everything. */
bool admin_acl_matches(const struct acl *filter, const struct acl *acl);

/* ---- for the files of this module ---- */

void *admin_alloc(struct admin *x, size_t n, size_t size);
struct str admin_copy(struct admin *x, struct str s);
/* A message of three parts, in the arena. */
struct str admin_message(struct admin *x, const char *before, struct str what, const char *after);
/* Starts a batch with room for n writes below this directory. */
void admin_begin_batch(struct admin *x, enum auth_directory directory, uint32_t n);
/* Creates or replaces (existing not NULL) a node, and releases `value`. */
void admin_put(struct admin *x, const char *path, struct buf *value, const struct auth_origin *existing);
void admin_delete(struct admin *x, const struct auth_origin *existing);

void admin_describe_acls(struct admin *x, const struct describe_acls_request *q, struct describe_acls_response *r);
void admin_create_acls(struct admin *x, const struct create_acls_request *q, struct create_acls_response *r);
void admin_delete_acls(struct admin *x, const struct delete_acls_request *q, struct delete_acls_response *r);
void admin_describe_users(struct admin *x, const struct describe_user_scram_credentials_request *q,
			  struct describe_user_scram_credentials_response *r);
void admin_alter_users(struct admin *x, const struct alter_user_scram_credentials_request *q,
		       struct alter_user_scram_credentials_response *r);
void admin_describe_quotas(struct admin *x, const struct describe_client_quotas_request *q,
			   struct describe_client_quotas_response *r);
void admin_alter_quotas(struct admin *x, const struct alter_client_quotas_request *q,
			struct alter_client_quotas_response *r);

#endif
