/*
 * cluster.h - a managed cluster and its nodes: the durable record, and what is observed while this process runs.
 *
 * The record of a cluster:
 *   id, name, arn, creationTime, currentVersion, tags
 *   localName          NAME.REGION, if regions are separate and another cluster may have its name
 *   state, stateInfo   CREATING, ACTIVE, DELETING or FAILED; a running operation overrides ACTIVE (operation.h)
 *   spec               the members of MSK's ProvisionedRequest, with defaults filled in
 *   kafkaClusterId     the id that Kafka clients see
 *   portOffset         added to MSK's port numbers; present once the launcher has allocated addresses
 *   launcher           the identity of the launcher that did, unless that is the local one
 *   nodes              [{ kind, id, zone, addedTime, address, certificateRenewalMs }], with the flags volumeServed,
 *                      stale, transient, awaitsUpgrade (operations/lifecycle.c) and isInOtherZone (kubernetes/zones.c)
 *   authority          the cluster's CA with its private key (certificates.h)
 *   scramSecrets       ARNs (secrets.h)
 * configuration_layer.h, backups/backups.h, balancing/balancer.h, operations/revision.h and operations/machines/
 * add some; published.h, tiered_storage.h, operations/update.h, operations/security_record.h,
 * api/serverless.h, autoscaling/target.h, api/reassignments.c and api/aws/vpc_connections.c add a member each.
 */
#ifndef CONTROL_CLUSTER_H
#define CONTROL_CLUSTER_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/problem.h"
#include "control/control.h"
#include "control/store/records.h"

#define CLUSTER_QUORUM_NODES 3
#define CLUSTER_BROKERS_MAX 60		/* MSK's limit */
#define CLUSTER_ADDRESS_BYTES 280

enum node_kind { NODE_QUORUM, NODE_BROKER };

enum node_port {
	PORT_KAFKA = 9092, PORT_REPLICATION = 9093, PORT_KAFKA_TLS = 9094, PORT_KAFKA_SCRAM = 9096,
	PORT_KAFKA_IAM = 9098, PORT_METRICS = 9404, PORT_OPEN_MONITORING = 11001,
	PORT_KAFKA_OAUTH = 9097,
	PORT_PUBLIC_OAUTH = 9197,
	PORT_REGISTRY = 8081,
	PORT_REGISTRY_TLS = 8481,
	PORT_PUBLIC_TLS = 9194, PORT_PUBLIC_SCRAM = 9196, PORT_PUBLIC_IAM = 9198,
	PORT_QUORUM = 9093, PORT_QUORUM_PEER = 2888, PORT_ZOOKEEPER = 2181, PORT_ZOOKEEPER_TLS = 2182,
};

static inline bool node_port_is_public(enum node_port port)
{
	return port >= PORT_PUBLIC_TLS && port <= PORT_PUBLIC_IAM;
}

static inline bool node_port_is_for_registry(enum node_port port)
{
	return port == PORT_REGISTRY || port == PORT_REGISTRY_TLS;
}

static inline bool node_port_is_for_private_clients(enum node_port port)
{
	if (node_port_is_for_registry(port) || port == PORT_KAFKA_OAUTH)
		return true;
	return port == PORT_KAFKA || port == PORT_KAFKA_TLS || port == PORT_KAFKA_SCRAM || port == PORT_KAFKA_IAM;
}

struct node_process {			/* as the launcher reports it */
	bool running;
	int pid;			/* 0: none, or not meaningful for this launcher */
	bool failed;			/* it exited with an error or crashed, and was not killed from outside */
	bool is_out_of_memory;		/* it was killed for that, which says nothing about its volume */
	bool is_stop_withdrawn;		/* reported once: stop() is forgotten, because it is not safe now */
	bool is_evicted;		/* the platform is about to end it, for a drain or because it was asked to */
	bool awaits_eviction;		/* stop() has asked the platform to end it, if the cluster can spare it */
	bool is_unready;		/* the platform does not count it as available */
	bool has_unready_sidecar;
	bool has_old_settings;		/* start() has adopted one that the platform had restarted as it was */
	bool is_outdated;		/* the operator has changed the template from which it was made */
	bool is_template_accepted;	/* the platform has checked the new one */
	bool has_other_image;		/* than the one with which it last served */
	bool has_outdated_image;	/* it runs another image than the one that the operator has installed */
	bool blocks_drain;		/* its pod asks Karpenter not to evict it */
	bool is_unplaced;		/* it has a volume, and the platform finds no machine for it */
	bool is_stranded;		/* that volume is bound to a machine that does not take it */
	bool is_machine_deleted;	/* that machine is known not to exist any more */
	bool has_local_volume;		/* a guess if machines are hidden */
	bool is_unmounted;		/* it has a machine, where its local volume is not known to be mounted */
	bool are_machines_hidden;	/* the platform refuses to say what has become of a machine */
	const char *stop_obstacle;	/* NULL, or why no stop can be planned now: a sentence after its name */
	char restart[128];		/* "", or how a container of its present pod has ended */
	char exit[320];			/* "exited on signal 9"; after a failure, with the node's own reason */
};

struct node_start {			/* set by operations/trial.c for each call of the launcher's start() */
	bool takes_change;		/* false: a launcher that has kept how the node last ran starts it like that */
	bool tries_image;		/* it gets the operator's newest one */
	const json_t *revision;		/* operations/revision.h; NULL for a launcher that has none */
};

struct node {
	struct node *next;
	struct cluster *cluster;
	json_t *record;			/* part of the cluster's record */
	enum node_kind kind;
	int id;
	char name[32];			/* "broker-2", "quorum-1" */
	void *launcher_data;
	struct node_start start;

	/* Observed by monitor.c. */
	struct node_process process;
	char obstacle[CONTROL_WHY_BYTES];	/* what its start or stop waits for in this pass, or "" */
	bool serving;			/* a broker is accepted and reachable; a quorum node votes and has a leader */
	bool has_served;		/* since its process started */
	bool is_exit_counted;		/* see monitor_take_failed_exit() */
	bool frozen;			/* it sends no heartbeats, does not respond, or does not stop */
	bool unreachable;		/* a broker takes no connections; a quorum node cannot reach the leader */
	bool is_out_of_sync;		/* a broker is missing from an ISR, and is not just being added to it */
	bool volume_lost;		/* the volume it runs on was removed or exchanged */
	bool volume_terminating;	/* VOLUME_TERMINATING */
	int level;			/* the highest feature level that a quorum node reads; 0: not known */
	bool is_too_old;		/* it runs, and announces a level below META_LEVEL_FLOOR */
	bool is_release_unknown;	/* a quorum node that was adopted, and has not responded yet */
	bool leaderless;		/* a quorum node responds, and knows no leader */
	bool stop_requested;		/* since it was last started; at stop_requested_ms */
	uint64_t started_ms, stop_requested_ms;
	uint64_t trusted_from_ms;	/* before that, the metadata may show a broker's previous process */
	uint64_t cut_off_since_ms;	/* of a broker that serves but is cut off (meta/links.h); 0: it is not */
	uint64_t responded_ms;		/* of a quorum node; its start counts as a response */
	int64_t previous_epoch;		/* of the registration of a broker's previous process */
	uint64_t doubted_until_ms;	/* see monitor_surely_serves() */
	int64_t doubted_epoch;		/* of the first registration that was seen in that time, or 0 */
	uint64_t not_serving_ms;	/* for how long a running broker has not served although the quorum works */
	struct port_probe *probe;	/* of a broker that has registered since its start, else NULL */
	uint64_t probed_ms;

	struct node_health *health;	/* kept by health.c; may be NULL */
	struct node_usage *usage;	/* kept by autoscaling/usage.c; may be NULL */
	uint64_t renewal_retry_ms;	/* kept by certificates.c */
	uint64_t stranded_ms;		/* kept by operations/machines/lost_machine.c, with the next two */
	bool has_left_only_copy;	/* it has moved, and a partition with one replica is offline */
	char place_obstacle[CONTROL_WHY_BYTES];	/* why it has no other place yet, or "" */
	uint64_t room_missed_ms;	/* kept by operations/machines/separation.c: when a search last failed, or 0 */
	uint64_t down_ms;		/* kept by operations/status.c: since when it has not run, or 0 */

	/* Kept by operations/heal.c. */
	int failures;			/* healings without a stable period between them */
	int failed_starts;		/* in a row, the process failed by itself before it served */
	int crashes;			/* and failed starts, since an update has changed its settings */
};

struct layer_writer {			/* kept by configuration_layer.c */
	bool is_writing, writes_spec;
	int32_t version;		/* that the layer gets by that write */
	uint64_t retry_ms;
	uint64_t revision;		/* of the store, which must be durable first */
};

struct security_writer {		/* kept by operations/security_record.c */
	bool is_compared;		/* with the quorum's record, by this process */
	bool is_in_quorum;		/* the store's record was there when this process last looked */
	uint64_t retry_ms;
	uint64_t revision;		/* of the store, which must be durable first */
};

struct growth_timers {			/* kept by operations/growth.c and volumes.c */
	int64_t failed_sequence;	/* of the operation after which retry_ms was set */
	uint64_t failed_ms, retry_ms;
	uint64_t ask_ms, behind_since_ms;	/* for volumes that are too small */
};

struct separation {			/* kept by operations/machines/separation.c */
	enum node_kind kind;
	int id;				/* of the node for which room is sought; 0: none */
	uint64_t peers;
	uint64_t began_ms, chosen_ms;
	bool has_room;
};

struct cluster {
	struct cluster *next;
	struct control *control;
	json_t *record;
	const char *id, *name, *arn;	/* in the record */
	struct node *nodes;		/* quorum nodes, then brokers, each by id */
	struct operation *operations;	/* newest first */
	struct monitor *monitor;	/* NULL until addresses are allocated */
	struct credentials *credentials;	/* likewise */
	struct balancer *balancer;	/* kept by balancing/balancer.c; may be NULL */
	uint64_t maintained_ms;		/* kept by the reconciler */
	uint64_t updated_ms;		/* when an update last ended, in this process */
	uint64_t observed_ms;		/* when operations/status.c last had its metadata */
	uint64_t placement_ms;		/* and when it last looked which nodes share a machine */
	char refusal[PROBLEM_DETAIL_BYTES];	/* kept by refusal.c; empty: there is none */
	uint64_t notice_due_ms;		/* kept by notices.c */
	uint64_t channel_notice_ms;	/* kept by channels/problems.c */
	bool had_operation;		/* kept by health.c */
	bool knows_its_brokers;		/* kept by operations/catch_up.c */
	bool has_name_conflict;		/* kept by the local launcher: another cluster has the directory of its name */
	struct layer_writer layer;
	struct security_writer security;
	struct growth_timers growth;
	struct separation separation;
	bool deleted;			/* the reconciler frees it */
};

/* Adds a cluster in state CREATING, with a quorum and the brokers of `spec` spread over its subnets.
 * Takes over `serverless`, which is NULL for a provisioned cluster. */
struct cluster *cluster_create(struct control *control, const char *region, const char *name, json_t *spec,
			       json_t *tags, json_t *serverless);
/* A new string: the local name that a new cluster gets. */
json_t *cluster_choose_local_name(const struct control *control, const char *region, const char *name);
/* What tells it from the clusters of other regions, as in its directory and in the console. Usually its name. */
const char *cluster_local_name(const struct cluster *cluster);
/* Takes over a response about the cluster, and returns it with the cluster in the commands that it suggests. */
json_t *cluster_complete_suggestions(const struct cluster *cluster, json_t *response);
struct cluster *cluster_find_by_local_name(const struct control *control, const char *name);
/* Adds a cluster whose record is in the store. */
struct cluster *cluster_load(struct control *control, json_t *record);
/* Removes the cluster from the store and frees it. Its operations and its monitor must be gone. */
void cluster_forget(struct cluster *cluster);
/* Call this after changing the record of the cluster or of one of its nodes. */
void cluster_save(struct cluster *cluster);

/* Gives the cluster a new currentVersion. */
void cluster_advance_version(struct cluster *cluster);

int cluster_count_brokers(const struct cluster *cluster);
/* Whether its subnets name exactly two zones. The first and the third quorum node then have the same one. */
bool cluster_has_two_zones(const struct cluster *cluster);
/* Adds the broker with the next id. It has no address yet. */
struct node *cluster_add_broker(struct cluster *cluster);
/* Frees a node that nothing refers to any more. */
void cluster_remove_node(struct node *node);
/* For the accessors of flags. */
bool node_has_flag(const struct node *node, const char *flag);
/* Saves the cluster if that is a change. */
void node_set_flag(struct node *node, const char *flag, bool value);

/* The cluster whose record has this value for that member, or NULL. */
struct cluster *cluster_find(const struct control *control, record_key_fn *get_key, const char *value);
struct node *cluster_find_node(const struct cluster *cluster, enum node_kind kind, int id);

bool cluster_is_in_state(const struct cluster *cluster, const char *state);
/* code and message become stateInfo; they are NULL for none. */
void cluster_set_state(struct cluster *cluster, const char *state, const char *code, const char *message);
bool cluster_is_allocated(const struct cluster *cluster);

/* Writes "host:port" and returns ret. That of a public port is empty until the launcher has assigned it. */
const char *node_address(const struct node *node, enum node_port port, char ret[CLUSTER_ADDRESS_BYTES]);
/* The same for the address that the node binds. */
const char *node_listen_address(const struct node *node, enum node_port port, char ret[CLUSTER_ADDRESS_BYTES]);
/* A new string "host:port,..." of the node of this kind with the lowest id in each zone; of all quorum nodes. */
json_t *cluster_connect_string(const struct cluster *cluster, enum node_kind kind, enum node_port port);

/* The accessors of the records. */
#include "proto/control/cluster.def"
#include "proto/control/node.def"

#endif
