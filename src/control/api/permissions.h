/* permissions.h - the actions and resources by which a key's policy decides about the operations of routes.c. */
#ifndef CONTROL_API_PERMISSIONS_H
#define CONTROL_API_PERMISSIONS_H

#include "control/api/call.h"

/* Fails the call unless its key may use the operation. The cluster need not be resolved, nor the input valid. */
bool permissions_check(struct call *call, const char *operation);
/* Whether the call's key may take an action such as "kafka-cluster:DescribeTopic" on a topic of the call's cluster. */
bool permissions_allow_topic(const struct call *call, const char *action, const char *topic);
/* Fails the call unless its key may take the action on the topic "*" of a cluster, which only a wildcard matches. */
bool permissions_check_all_topics(struct call *call, const char *action, const char *cluster_arn);

/* Whether the caller's policy, or the secret's own, allows the action. If not, responds with 403. */
bool permissions_check_secret(struct call *call, const char *action, const char *arn);
/* Responds with 403 if the caller is denied one of these secrets, whose users would become logins of its cluster. */
bool permissions_check_scram_secrets(struct call *call, const json_t *arns);

#endif
