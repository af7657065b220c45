/*
 * credentials.h - how the control plane logs in to one cluster, and the users and keys that it keeps there.
 *
 * It shows a certificate of the cluster's CA to the quorum, and the cluster's broker key to brokers. It copies the
 * SCRAM users of associated secrets, and with IAM signing keys (signers.h), to the cluster's quorum. Brokers read
 * them there, so logins go on while the control plane is down.
 */
#ifndef CONTROL_CREDENTIALS_H
#define CONTROL_CREDENTIALS_H

#include "auth/metrics_token.h"
#include "auth/reader_key.h"
#include "client/kafka.h"
#include "client/quorum.h"
#include "control/cluster.h"

/* monitor.c calls these three. The quorum client is closed before credentials_close(). */
void credentials_open(struct cluster *cluster);
void credentials_close(struct cluster *cluster);
void credentials_update(struct cluster *cluster, struct qclient *quorum);

/* For connections to the cluster's quorum. */
struct net_tls *credentials_tls(const struct cluster *cluster);
/* Call this after changing an access key, a role, a secret, or a cluster's secrets or tags. */
void credentials_note_change(struct control *control);
/* Whether the cluster's quorum has the current users and keys, and the broker key is known. */
bool credentials_are_current(const struct cluster *cluster);

/* The parameter for a query of the brokers' /metrics; "" until the broker key is known. */
void credentials_format_metrics_token(const struct cluster *cluster, char ret[METRICS_TOKEN_BYTES]);
/* False until the broker key is known. */
bool credentials_format_reader_key(const struct cluster *cluster, const char *user, char ret[READER_KEY_BYTES]);
/* A new string: the broker key in hexadecimal. It must be known. */
json_t *credentials_format_broker_key(const struct cluster *cluster);
/* A new client of the broker's replication listener, which may do everything. The cluster must have a monitor. */
struct kafka_client *cluster_kafka_client(const struct node *broker, const char *client_id,
					  uint32_t response_bytes_max);

#endif
