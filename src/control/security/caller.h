/* caller.h - who has made a request to the control plane, and what the policies allow them. */
#ifndef CONTROL_CALLER_H
#define CONTROL_CALLER_H

#include "auth/iam/role_session.h"
#include "control/control.h"
#include "io/http.h"

#define CALLER_ADDRESS_BYTES 48

struct caller {
	const char *access_key;		/* NULL: it has not proved one. It may be a person's (people.h). */
	const struct role_session *session;	/* NULL: the key is not temporary */
	const char *web_identity;	/* instead of a key: the subject of a token that it has shown */
	const char *region;		/* of its signature, if regions are separate; else NULL */
	char address[CALLER_ADDRESS_BYTES];
	bool tls;
};

/* What is asked. `attributes` are the request's own condition keys (policy.h), and may be empty. */
struct caller_request {
	const char *action, *resource;
	struct bytes attributes;
};

/* access_key may be NULL. */
struct caller caller_of_request(const struct http_request *request, const char *access_key);
/* A new string: its ARN, or its web identity; NULL if it is not known. */
json_t *caller_format_principal(const struct control *control, const struct caller *caller);
/*
 * The decision of the caller's own policy and of the resource's, which is JSON text or NULL. As in AWS, that one
 * suffices if it names the caller itself, and not only its account. With `required`, it must allow, as a trust policy.
 */
enum policy_decision caller_decide(const struct control *control, const struct caller *caller,
				   const struct caller_request *request, const char *resource_policy, bool required);
/* The same by the resource's policy alone, for a principal such as "Federated:ARN". */
enum policy_decision caller_decide_as(const struct caller *caller, const char *principal,
				      const struct caller_request *request, const char *resource_policy);
/* Whether that could allow some request with these attributes, whatever the other condition keys are. */
bool caller_could_be_allowed(const char *principal, const struct caller_request *request, const char *resource_policy);
/* Whether its own policy has an Allow for the action, on whichever resources. */
bool caller_names_action(const struct control *control, const struct caller *caller, const char *action);
/* "this access key" or "this role", for messages about its policy. */
const char *caller_describe(const struct control *control, const struct caller *caller);
/* Whether the caller's own policy allows this, and denies none of the actions that AWS requires with it. */
bool caller_may(const struct control *control, const struct caller *caller, const struct caller_request *request);

#endif
