/*
 * forecast.h - by how much a broker's logs will grow, from the sizes that it reports and its topics' retention.
 *
 * A topic's rate is its growth averaged over about GROWTH_AVERAGE_S, in which the time before the first report counts
 * as no growth. So a short burst is not taken for a lasting rate. Replicas that are being copied do not count either.
 */
#ifndef CONTROL_AUTOSCALING_FORECAST_H
#define CONTROL_AUTOSCALING_FORECAST_H

#include "meta/state.h"
#include "wire/kafka_gen.h"

struct forecast {			/* begins zeroed, but for broker and horizon_s */
	int32_t broker;
	uint32_t horizon_s;
	uint64_t bytes;			/* that its logs will grow by within that time */
	/* private */
	struct topic_sample *topics;	/* by the hash of their names */
	uint32_t topics_n;
	uint64_t sampled_ms;
};

void forecast_add(struct forecast *forecast, const struct meta *meta,
		  const struct describe_log_dirs_response_describe_log_dirs_result *directory, uint64_t now_ms);
void forecast_release(struct forecast *forecast);

#endif
