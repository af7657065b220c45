/* kafka_source_in.h - what the files of the source share. The event loop runs only while a call waits. */
#ifndef TOOLS_CHANNEL_KAFKA_SOURCE_IN_H
#define TOOLS_CHANNEL_KAFKA_SOURCE_IN_H

#include "client/kafka_cluster.h"
#include "os/loop_os.h"
#include "tools/channel/kafka_source.h"

#define CALL_TIMEOUT_MS 5000

struct leader {
	int32_t node;			/* KAFKA_NO_NODE: the partition has none */
	int32_t epoch;
	struct offset_gap gap;
};

struct kafka_source {
	struct source source;
	struct client_config *config;
	const char *topic, *group;
	struct loop_os *loop;
	struct net *net;
	struct kafka_cluster *cluster;
	struct loop_timer wakeup;
	uint64_t tls_loaded_us;
	struct kafka_route coordinator;

	struct uuid topic_id;
	struct uuid restored_from;	/* zero: the brokers name no origin */
	bool is_created;		/* as in struct topic_description */
	struct leader *leaders;		/* by partition */
	size_t leaders_n;

	struct broker_fetch **fetches;	/* one for each broker that has led a partition */
	size_t fetches_n;
	struct fetched *results;	/* of the last poll */
	size_t results_n, results_capacity;
	bool has_damage;		/* to be reported, with the next two */
	int32_t damaged_partition;
	int64_t damaged_offset;
};

struct call {
	struct kafka_source *source;
	struct kafka_route route;
	struct kafka_storage storage;
	bool is_done;
	int err;			/* if there is no response */
	bool is_unsupported;		/* the broker does not advertise the request */
	char why[CHANNEL_WHY_BYTES];
	const void *response;
};

void kafka_source_start_call(struct kafka_source *source, struct call *call, struct kafka_route route,
			     struct kafka_request request);
/* OK: the call has a response. */
int kafka_source_wait(struct call *call, char *why);
void kafka_source_end_call(struct call *call);

/* Runs the loop until a callback ends it, or for at most so long. */
void kafka_source_run_loop(struct kafka_source *source, uint64_t us);
void kafka_source_stop_loop(struct kafka_source *source);
/* For a call without a response. Returns E_PERM or E_IO. */
int kafka_source_explain_failure(const struct kafka_result *result, char *why);
/* For an error code in a response. Likewise. */
int kafka_source_explain_code(int16_t code, char *why);

size_t kafka_source_poll(struct source *source, const int64_t *offsets, size_t n, uint32_t wait_ms,
			 const struct fetched **ret);
void kafka_source_report_damage(struct source *source, int32_t partition, int64_t offset);
int kafka_source_read_offsets(struct source *source, struct group_offset *ret, size_t n, char *ret_note, char *why);
int kafka_source_commit_offsets(struct source *source, const int64_t *offsets, size_t n, const char *note, char *why);
int kafka_source_read_group(struct source *source, const char *group, int64_t *ret_offsets, size_t n,
			    bool *ret_has_members, char *why);

#endif
