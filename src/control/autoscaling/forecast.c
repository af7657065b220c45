/* forecast.c - see forecast.h. */
#include "control/autoscaling/forecast.h"

#include <stdlib.h>

#include "base/conf.h"
#include "base/crc32c.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "control/autoscaling/plan.h"

#define AS_TOTAL_RETENTION (-2)

typedef struct describe_log_dirs_response_describe_log_dirs_topic reported_topic;

struct topic_sample {
	uint32_t name_hash;
	uint32_t partitions_hash;	/* of those that are in sync here; the next two count only them */
	uint32_t replicas;
	uint64_t bytes;
	double bytes_per_s;
};

static int compare_samples(const void *left, const void *right)
{
	const struct topic_sample *a = left, *b = right;

	return (a->name_hash > b->name_hash) - (a->name_hash < b->name_hash);
}

static struct topic_sample sample_topic(const struct meta *meta, int32_t broker, const reported_topic *reported)
{
	const struct meta_topic *topic = meta_topic(meta, reported->name);
	struct topic_sample sample = { .name_hash = crc32c(0, reported->name.p, (size_t)reported->name.len) };

	for (int32_t i = 0; topic && i < reported->partitions_n; i++) {
		int32_t index = reported->partitions[i].partition_index;

		if (index < 0 || index >= topic->parts_n || !meta_ids_has(&topic->parts[index].isr, broker) ||
		    reported->partitions[i].partition_size < 0)
			continue;
		sample.partitions_hash += crc32c(1, &index, sizeof index);
		sample.replicas++;
		sample.bytes += (uint64_t)reported->partitions[i].partition_size;
	}
	return sample;
}

static double find_rate(const struct forecast *forecast, const struct topic_sample *sample, uint64_t now_ms)
{
	const struct topic_sample *earlier = NULL;

	if (forecast->topics_n > 0)
		earlier = bsearch(sample, forecast->topics, forecast->topics_n, sizeof *sample, compare_samples);
	if (!earlier)
		return 0;
	if (earlier->partitions_hash != sample->partitions_hash || earlier->replicas != sample->replicas)
		return earlier->bytes_per_s;
	return growth_average_rate(earlier->bytes_per_s, (double)sample->bytes - (double)earlier->bytes,
				   now_ms - forecast->sampled_ms);
}

struct topic_settings {
	const struct meta *meta;
	const struct conf *defaults;
	int32_t broker;
	struct str topic;
};

static const char *get_text(const struct topic_settings *settings, const char *name, char ret[META_VALUE_MAX])
{
	enum meta_source source;

	if (!meta_topic_value(settings->meta, settings->defaults, settings->broker, settings->topic, 1,
			      conf_topic_def(str_of(name)), ret, &source))
		ret[0] = 0;
	return ret;
}

/* -1 if it is not a number, which for a retention is "no limit". */
static int64_t get_number(const struct topic_settings *settings, const char *name)
{
	char text[META_VALUE_MAX];
	int64_t number;

	return conf_parse_int(conf_trim(str_of(get_text(settings, name, text))), &number) ? number : -1;
}

/* What bounds the logs on the broker's own volume. */
static int64_t get_retention(const struct topic_settings *settings, const char *total_name, const char *local_name)
{
	char text[META_VALUE_MAX];
	bool is_tiered = false;

	if (!strstr(get_text(settings, "cleanup.policy", text), "delete"))
		return -1;
	if (conf_parse_bool(conf_trim(str_of(get_text(settings, "remote.storage.enable", text))), &is_tiered) &&
	    is_tiered && get_number(settings, local_name) != AS_TOTAL_RETENTION)
		return get_number(settings, local_name);
	return get_number(settings, total_name);
}

static uint64_t forecast_topic(const struct topic_settings *settings, const struct topic_sample *sample,
			       uint32_t horizon_s)
{
	return growth_forecast(&(struct topic_growth){
		.bytes = sample->bytes,
		.replicas = sample->replicas,
		.bytes_per_s = sample->bytes_per_s,
		.retention_ms = get_retention(settings, "retention.ms", "local.retention.ms"),
		.retention_bytes = get_retention(settings, "retention.bytes", "local.retention.bytes"),
		.segment_bytes = get_number(settings, "segment.bytes"),
	}, horizon_s);
}

void forecast_add(struct forecast *forecast, const struct meta *meta,
		  const struct describe_log_dirs_response_describe_log_dirs_result *directory, uint64_t now_ms)
{
	uint32_t n = (uint32_t)max(directory->topics_n, 0);
	struct topic_sample *samples = mem_alloc((n + 1) * sizeof *samples);
	struct conf *defaults = conf_open();

	forecast->bytes = 0;
	for (uint32_t i = 0; i < n; i++) {
		struct topic_settings settings = { meta, defaults, forecast->broker, directory->topics[i].name };

		samples[i] = sample_topic(meta, forecast->broker, &directory->topics[i]);
		samples[i].bytes_per_s = find_rate(forecast, &samples[i], now_ms);
		if (samples[i].bytes_per_s >= 1)
			forecast->bytes += forecast_topic(&settings, &samples[i], forecast->horizon_s);
	}
	conf_free(defaults);
	qsort(samples, n, sizeof *samples, compare_samples);
	mem_free(forecast->topics);
	forecast->topics = samples;
	forecast->topics_n = n;
	forecast->sampled_ms = now_ms;
}

void forecast_release(struct forecast *forecast)
{
	mem_free(forecast->topics);
	forecast->topics = NULL;
	forecast->topics_n = 0;
}
