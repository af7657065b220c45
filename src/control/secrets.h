/*
 * secrets.h - the secrets of the Secrets Manager API, and the SCRAM users that they stand for.
 *
 * The record of a secret, whose id is the hash of its name:
 *   name, arn, description, kmsKeyId, tags, value, versionId, createdMs, changedMs
 *   user { name, salt, storedKey, serverKey }   in hex; present if the value is {"username": ..., "password": ...}
 * A cluster's record lists the ARNs of its secrets in `scramSecrets`.
 */
#ifndef CONTROL_SECRETS_H
#define CONTROL_SECRETS_H

#include "base/str.h"
#include "control/cluster.h"

#define SECRETS_USER_FORM "{\"username\": \"NAME\", \"password\": \"PASSWORD\"}"

/* By name or ARN; NULL: there is none. */
json_t *secrets_find(const struct control *control, const char *name_or_arn);
/* Adds a secret, or notes that it was changed. */
void secrets_save(struct control *control, json_t *secret);
/* Also removes it from all clusters. */
void secrets_delete(struct control *control, json_t *secret);

/* A new `user` member for this value, or NULL if it does not have that form. Takes a few milliseconds. */
json_t *secrets_derive_user(const char *value);
/* The index of the ARN among the cluster's secrets, or -1. */
int secrets_find_association(const struct cluster *cluster, const char *arn);
/* The secret of the cluster that stands for this user, or NULL. */
json_t *secrets_find_by_user(const struct cluster *cluster, const char *user_name);

/* A new object: the values of the quorum's nodes for the cluster's users, by path. */
json_t *secrets_encode_users(const struct cluster *cluster);
/* Whether this value of a node under /users came from a secret, and not from Kafka's API. */
bool secrets_own_user(struct bytes value);

#endif
