/*
 * people.h - the roles of people and workloads that an OpenID Connect provider vouches for.
 *
 * A person who works in the console has a temporary key id without a secret. It stands for a session of one role, and
 * caller.h treats it as one. Such keys are kept in memory and end with the process.
 *
 * PEOPLE-1  A key works only while all that it rests on is unchanged: the token has not expired, the provider has the
 *           same client, and the role has the same trust policy. Whoever is taken out of a policy is so out at once.
 */
#ifndef CONTROL_PEOPLE_H
#define CONTROL_PEOPLE_H

#include "auth/iam/role_session.h"
#include "control/control.h"

#define PEOPLE_KEY_CHARS 20
#define WEB_IDENTITY_ACTION "AssumeRoleWithWebIdentity"
#define TOKEN_CLOCK_SKEW_S 30

struct caller;

/* The provider with which people sign in to the console, or NULL. ret_id may be NULL. */
json_t *people_find_provider(const struct control *control, const char **ret_id);
/*
 * A new object for the owner of the console provider's verified token: { name, subject, admittedMs, expiresMs,
 * provider, clientId, roles }. `roles` has, by name, those whose trust policies accept the claims. It may be empty.
 */
json_t *people_admit(const struct control *control, const struct caller *caller, json_t *claims, int64_t expires_ms);
/* A new array: the names of the roles that somebody with the right claims can get from the console's provider. */
json_t *people_list_possible_roles(const struct control *control, const json_t *provider);
/* Whether the token and the provider still hold. */
bool people_is_admitted(const struct control *control, const json_t *person);
/* Issues a key for one of the person's roles. False: the person does not have that role, or not any more. */
bool people_begin_key(struct control *control, const json_t *person, const char *role,
		      char ret_key[PEOPLE_KEY_CHARS + 1]);
/* Does nothing for another kind of key. */
void people_end_key(struct control *control, const char *key);
/* False unless the key is a person's and works. The views in *ret are valid until the next people_begin_key(). */
bool people_find_session(const struct control *control, const char *key, struct role_session *ret);
/* The ARN of the session, also shortly after its end, when a request that it has begun is audited. Or NULL. */
const char *people_find_principal(const struct control *control, const char *key);

#endif
