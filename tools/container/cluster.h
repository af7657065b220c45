/*
 * cluster.h - `moldau dev --kafka-variables` as one of several containers that form a cluster.
 *
 * variables/membership.h says what the variables ask for, and joining.h decides what is done. This module finds the
 * facts for that in the stored data and at zookeeper.connect. It then supplies the quorum's addresses and TLS.
 */
#ifndef TOOLS_CONTAINER_CLUSTER_H
#define TOOLS_CONTAINER_CLUSTER_H

#include <limits.h>
#include <stdatomic.h>

#include "variables/variables.h"
#include "zookeeper_claim.h"

#define CONTAINER_LIST_BYTES (MEMBERSHIP_NODES_MAX * (MEMBERSHIP_HOST_BYTES + 24))

struct net_tls;

struct container_cluster {			/* starts zeroed, which is a broker that is alone */
	bool is_shared;			/* the quorum is not private to this container */
	bool runs_quorum;		/* if it is shared: one of its nodes is in this container */
	char addresses[CONTAINER_LIST_BYTES];		/* if it is shared: for its clients in this container */
	char own_node[24];		/* if it runs a node: the address of that one */
	char identity[PATH_MAX], ca[PATH_MAX];		/* PEM files; "": no TLS */
	char mirror_key[PATH_MAX];	/* the file of mirror.secrets.key; "": none */
	const struct membership *membership;
	const char *dir;
	struct joining_facts facts;
	struct zookeeper_session zookeeper;
	bool keeps_claim;
	struct buf endpoints;		/* if it keeps a claim: the text that it publishes with it */
	char token[UUID_TEXT + 1];
	atomic_bool has_lost_claim;	/* the process has sent itself SIGTERM, and must exit with an error */
};

/*
 * May wait for ZooKeeper, and may give kafka->node_id a value. Both arguments must live until the process exits.
 * False: an error was printed.
 */
bool container_cluster_decide(struct container_cluster *cluster, struct kafka_variables *kafka, const char *dir);
/* Once the directories exist: writes the files that the decision needs. False: an error was printed. */
bool container_cluster_prepare(struct container_cluster *cluster, const char *run_dir);
/* For the quorum's clients in this process. *ret is NULL if the quorum has no TLS. False: an error was printed. */
bool container_cluster_load_tls(const struct container_cluster *cluster, struct net_tls **ret);
void container_cluster_remove_files(const struct container_cluster *cluster);
/* Whether dir/tier may be the default store of tiered storage, although no other container can read it. */
bool container_cluster_may_tier_locally(const struct container_cluster *cluster);
/* The node id of a quorum that has one node in dir/quorum: the stored one, or else `fresh`. */
int32_t container_cluster_single_node_id(const char *dir, int32_t fresh);
/* If runs_quorum: adds the options of moldau-quorum to *quorum, and returns its node id. */
int32_t container_cluster_describe_node(const struct container_cluster *cluster, const char *cluster_id,
					struct properties *quorum);

#endif
