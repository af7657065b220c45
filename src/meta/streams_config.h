/* streams_config.h - a streams group's own settings, as the cluster image has them. They are stored as others are. */
#ifndef META_STREAMS_CONFIG_H
#define META_STREAMS_CONFIG_H

#include "meta/image.h"

#define STREAMS_CONFIG_PREFIX "streams."
#define STREAMS_CONFIG_SESSION "streams.session.timeout.ms"
#define STREAMS_CONFIG_HEARTBEAT "streams.heartbeat.interval.ms"
#define STREAMS_CONFIG_STANDBYS "streams.num.standby.replicas"
#define STREAMS_CONFIG_INITIAL_DELAY "streams.initial.rebalance.delay.ms"
#define STREAMS_CONFIG_OFFSET_INTERVAL "streams.task.offset.interval.ms"
#define STREAMS_CONFIG_ACCEPTABLE_LAG "streams.acceptable.recovery.lag"
#define STREAMS_CONFIG_RACK_TAGS "streams.rack.aware.assignment.tags"
#define STREAMS_CONFIG_TAGS_MAX 127	/* bytes; Kafka Streams allows five tags of 20 characters */

struct streams_config {			/* -1: the broker's value counts */
	int64_t session_ms, heartbeat_ms, standbys, initial_delay_ms, task_offset_interval_ms, acceptable_lag;
};

/* False: the group has no settings. *ret_rack_tags is a view of the image, or null. */
bool image_streams_config(const struct image *im, struct str group, struct streams_config *ret,
			  struct str *ret_rack_tags);

#endif
