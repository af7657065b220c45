/* sources.h - the numbers behind the rows of proto/series.def. A source yields its series one at a time. */
#ifndef BROKER_AGENT_SERIES_SOURCES_H
#define BROKER_AGENT_SERIES_SOURCES_H

#include "broker/agent/group_lag.h"
#include "broker/agent/log_sizes.h"
#include "broker/agent/series/rates.h"

enum series_source {			/* its argument; its labels */
	SOURCE_COUNTER,			/* enum counter or enum tally */
	SOURCE_TIMES,			/* a set of TIME_OF() */
	SOURCE_BROKER,			/* enum broker_gauge */
	SOURCE_CONTROLLER,		/* enum broker_gauge; 0 on all brokers but one, as in Kafka */
	SOURCE_ONLY_CONTROLLER,		/* enum broker_gauge; absent on all brokers but one */
	SOURCE_IDLE,
	SOURCE_IDLE_WORKERS,		/* -; networkProcessor */
	SOURCE_IDENTITY,		/* -; id, address */
	SOURCE_APIS,			/* -; request */
	SOURCE_ERRORS,			/* enum tally; error */
	SOURCE_LISTENERS,		/* enum tally; listener */
	SOURCE_CONNECTIONS,		/* -; listener, networkProcessor */
	SOURCE_TOPICS,			/* enum traffic_kind; topic */
	SOURCE_PARTITION_COUNTS,	/* -; topic. Only the controller has them */
	SOURCE_REPLICAS,		/* enum replica_field; topic, partition. Those of this broker */
	SOURCE_PARTITIONS,		/* enum replica_field, of leaders; the controller adds offline partitions */
	SOURCE_LOG_BYTES,
	SOURCE_POSITIONS,		/* enum lag_field; the group, topic, partition */
	SOURCE_POSITION_SUMS,		/* enum lag_field; the group, topic */
	SOURCE_POSITION_MAXIMA,
	SOURCE_LAG_COMPLETE,
	SOURCE_GROUP_STATES,		/* enum group_filter */
	SOURCE_MEMBERS,			/* -; the group */
};

#define TIME_OF(class) (1 << LATENCY_##class)
#define TIME_OF_PHASE(class, phase) (1 << LATENCY_PHASE(LATENCY_##class, LATENCY_##phase))

enum broker_gauge {
	BROKER_LEADERS,
	BROKER_REPLICAS,
	BROKER_OFFLINE_REPLICAS,
	BROKER_UNDER_REPLICATED,
	BROKER_UNDER_MIN_ISR,
	BROKER_AT_MIN_ISR,
	BROKER_REASSIGNING,
	BROKER_DISK_FAILING,
	BROKER_STATE,			/* Kafka's BrokerState */
	BROKER_VOLUME_BYTES,
	BROKER_VOLUME_FREE_BYTES,
	CLUSTER_ACTIVE,
	CLUSTER_OFFLINE_PARTITIONS,
	CLUSTER_TOPICS,
	CLUSTER_PARTITIONS,
	CLUSTER_LIVE_BROKERS,
	CLUSTER_FENCED_BROKERS,
	CLUSTER_NOT_PREFERRED,
	BROKER_GAUGES_N
};

enum replica_field {
	REPLICA_SIZE,
	REPLICA_START,
	REPLICA_END,
	REPLICA_HIGH_WATERMARK,
	REPLICA_UNSTABLE,
	/* Of the partition; 0 on a follower, as in Kafka: */
	REPLICA_UNDER_REPLICATED,
	REPLICA_UNDER_MIN_ISR,
	REPLICA_AT_MIN_ISR,
	REPLICA_COUNT,
	REPLICA_IN_SYNC,
	REPLICA_LEADER,
	REPLICA_IS_PREFERRED,
};

enum lag_field {
	LAG_OFFSETS,
	LAG_COMMITTED,
	LAG_SECONDS,
};

enum group_filter {
	GROUPS_ALL,
	GROUPS_STABLE,
	GROUPS_EMPTY,
	GROUPS_PREPARING,
	GROUPS_COMPLETING,
};

/* What one scrape reads. */
struct series_inputs {
	struct role_env *env;
	const struct image *image;
	const struct rates *rates;
	struct log_sizes *sizes;
	const struct lag_survey *lag;
	bool by_topic, by_partition;
	uint64_t measuring_until_us;	/* see log_sizes_get() */
	uint64_t words[TALLY_END];
	int64_t gauges[BROKER_GAUGES_N];	/* -1: not known yet */
};

struct series_cursor {			/* zero: at the first series */
	size_t outer;
	int32_t inner;
	int64_t sum;
};

#define SERIES_LABELS_MAX 3

struct series {
	struct series_label {
		const char *name;	/* NULL: the row names it, as it does for a group */
		struct str text;	/* null: the number */
		int64_t number;
	} labels[SERIES_LABELS_MAX];
	int labels_n;
	double value;			/* a gauge or a count */
	double mean_rate, rates[METER_WINDOWS_N];
	int times;			/* of SOURCE_TIMES */
	char text[300];			/* room for a label */
};

enum series_step {
	SERIES_FOUND,
	SERIES_SKIPPED,
	SERIES_END,
};

/* Sets `words` and `gauges`; the gauges only if they are wanted, since that looks at all partitions. */
void series_read_totals(struct series_inputs *in, bool with_gauges);
/* Takes a bounded time, but for one topic's positions of one group. */
enum series_step series_next(const struct series_inputs *in, enum series_source source, int argument,
			     struct series_cursor *cursor, struct series *ret);
/* The recent weights of the histograms of a set of TIME_OF(). */
void series_read_times(const struct series_inputs *in, int times, double ret[LATENCY_WORDS]);

#endif
