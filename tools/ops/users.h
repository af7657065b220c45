/* users.h - lists and changes SCRAM credentials. ops.h has the rules of all operations. */
#ifndef TOOLS_OPS_USERS_H
#define TOOLS_OPS_USERS_H

#include "auth/records.h"
#include "ops.h"

typedef struct describe_user_scram_credentials_response_describe_user_scram_credentials_result listed_user;

struct listed_users {
	listed_user *v;
	int32_t n;
};

struct credential_change {		/* all zero: it stays as it is */
	bool deletes;
	const char *password;
	int32_t iterations;
};

struct user_change {
	struct str name;
	struct credential_change credentials[SCRAM_SHA_512 + 1];	/* by mechanism */
	bool disconnects;		/* with its new password, the user's connections are closed */
	bool stays_connected;		/* set by ops_alter_users() if the cluster cannot close them */
	bool is_new;			/* Moldau refuses the change if the user exists; Apache Kafka does not */
};

/* The named users, each with its own error code, or all if n is 0. The list is empty after a failure. */
struct kc_outcome ops_list_users(struct kc *k, const char *const *names, int32_t n, struct listed_users *ret);
/* Moldau changes both credentials of a user at once, and Apache Kafka one after the other. */
struct kc_outcome ops_alter_users(struct kc *k, struct user_change *v, int32_t n, struct kc_outcome **ret);

#endif
