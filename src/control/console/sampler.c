/* sampler.c - see sampler.h. */
#include "control/console/sampler.h"

#include <math.h>
#include <stdio.h>

#include "base/mem.h"
#include "control/console/exposition.h"
#include "control/console/series.h"
#include "control/security/credentials.h"
#include "os/http/http_client_os.h"

#define INTERVAL_US 5000000
#define SAMPLES_MAX SERIES_SAMPLES
#define SCRAPE_TIMEOUT_S 4		/* below the interval */
#define SCRAPE_BYTES_MAX (16u << 20)
#define SCRAPE_TARGET "/metrics?partitions=false&topics=%s&%s"
#define SMALL_BROKER_REPLICAS 4000	/* larger ones are asked for their topics only while a page wants those */

struct sample {
	int64_t time_ms;
	double values[MEASURES_N];	/* NaN: unknown */
	double produce_p50, produce_p99, stage_p99[STAGES_N];
};

struct broker_history {
	struct history *history;
	int id;
	uint64_t scraped_ms;		/* 0: the last scrape failed */
	bool has_topics, had_topics;	/* the page that was asked for last, and the one before it */
	struct exposition latest;
	double values[MEASURES_N];	/* `latest`, with rates for counters */
};

struct history {			/* of one cluster */
	struct history *next;
	char arn[SOURCE_ARN_BYTES];
	bool exists;			/* it was seen in this round */
	int scrapes;			/* in flight; they refer to this structure */
	struct sample current;		/* of this round */
	struct histogram produce_seconds;	/* of the requests since the previous round */
	struct histogram stage_seconds[STAGES_N];
	struct broker_history brokers[CLUSTER_BROKERS_MAX];
	uint64_t count;			/* of all samples so far */
	struct sample samples[SAMPLES_MAX];
	struct series_table *series;
};

struct sampler {
	const struct console_options *options;
	struct transfer_pool *http;
	struct history *histories;
	struct loop_timer timer;
};

static struct history *find_history(const struct sampler *sampler, const char *arn)
{
	struct history *history = sampler->histories;

	while (history && strcmp(history->arn, arn) != 0)
		history = history->next;
	return history;
}

static void add_new_requests(struct histogram *sum, const struct histogram *now, const struct histogram *before)
{
	if (now->n == 0 || now->n != before->n || (sum->n > 0 && sum->n != now->n) ||
	    now->counts[now->n - 1] < before->counts[now->n - 1])
		return;
	sum->n = now->n;
	for (int i = 0; i < now->n; i++) {
		sum->bounds[i] = now->bounds[i];
		sum->counts[i] += now->counts[i] - before->counts[i];
	}
}

static void add_scrape(struct broker_history *broker, const struct exposition *now, const char *page, size_t len)
{
	struct history *history = broker->history;
	uint64_t now_ms = control_now_ms();
	double seconds = broker->scraped_ms && now_ms > broker->scraped_ms ?
			 (double)(now_ms - broker->scraped_ms) / 1000 : NAN;

	for (int i = 0; i < MEASURES_N; i++) {
		double value = now->values[i], before = broker->latest.values[i], *sum = &history->current.values[i];

		if (i < MEASURE_COUNTERS_N)	/* a counter that has fallen began again at 0 */
			value = (value >= before ? value - before : value) / seconds;
		broker->values[i] = value;
		if (!isnan(value))
			*sum = isnan(*sum) ? value : *sum + value;
	}
	for (int i = 0; i < STAGES_N && broker->scraped_ms; i++)
		add_new_requests(&history->stage_seconds[i], &now->stage_seconds[i], &broker->latest.stage_seconds[i]);
	if (broker->scraped_ms)
		add_new_requests(&history->produce_seconds, &now->produce_seconds, &broker->latest.produce_seconds);
	series_add_scrape(history->series, (int)(broker - history->brokers),
			  broker->has_topics && broker->had_topics ? seconds : NAN, page, len);
	broker->latest = *now;
	broker->scraped_ms = now_ms;
}

static void finish_scrape(struct history *history)
{
	if (--history->scrapes > 0)
		return;
	for (int i = 0; i < STAGES_N; i++) {
		history->current.stage_p99[i] = histogram_quantile(&history->stage_seconds[i], 0.99);
		history->stage_seconds[i] = (struct histogram){ 0 };
	}
	history->current.produce_p50 = histogram_quantile(&history->produce_seconds, 0.5);
	history->current.produce_p99 = histogram_quantile(&history->produce_seconds, 0.99);
	series_finish_round(history->series, history->count);
	history->samples[history->count++ % SAMPLES_MAX] = history->current;
}

static void on_scraped(void *ctx, const struct http_client_result *result)
{
	struct broker_history *broker = ctx;
	struct exposition now;

	if (result->status == 200) {
		exposition_parse(result->body, result->body_len, &now);
		add_scrape(broker, &now, result->body, result->body_len);
	} else {
		broker->scraped_ms = 0;
	}
	finish_scrape(broker->history);
}

static void start_scrape(const struct sampler *sampler, const struct source_broker *from, const char *token,
			 struct broker_history *broker)
{
	char url[sizeof "http://[]:65535" + sizeof from->host];
	char target[sizeof SCRAPE_TARGET + sizeof "false" + METRICS_TOKEN_BYTES];
	const struct http_request request = { .method = "GET", .target = target };
	bool needs_brackets = strchr(from->host, ':') && from->host[0] != '[';

	broker->had_topics = broker->has_topics;
	broker->has_topics = series_wants_topics(broker->history->series) ||
			     (broker->scraped_ms && broker->values[MEASURE_REPLICAS] <= SMALL_BROKER_REPLICAS);
	snprintf(target, sizeof target, SCRAPE_TARGET, broker->has_topics ? "true" : "false", token);
	snprintf(url, sizeof url, needs_brackets ? "http://[%s]:%u" : "http://%s:%u", from->host, from->metrics_port);
	broker->history->scrapes++;
	http_client_start(sampler->http, &(struct http_client_options){
		.base_url = url, .request = &request, .timeout_s = SCRAPE_TIMEOUT_S, .body_bytes_max = SCRAPE_BYTES_MAX,
		.on_done = on_scraped, .ctx = broker });
}

static void begin_round(const struct sampler *sampler, const struct source *source, struct history *history)
{
	char token[METRICS_TOKEN_BYTES] = "";
	struct source_broker found;

	if (source->cluster)
		credentials_format_metrics_token(source->cluster, token);
	history->current.time_ms = (int64_t)clock_os()->wall_ms(clock_os());
	for (int i = 0; i < MEASURES_N; i++)
		history->current.values[i] = NAN;
	history->produce_seconds = (struct histogram){ 0 };
	history->scrapes = 1;
	for (int i = 0; i < CLUSTER_BROKERS_MAX; i++) {
		struct broker_history *broker = &history->brokers[i];
		bool reachable = source_broker_at(source, i, &found) && found.serving && found.metrics_port;

		if (!reachable || broker->id != found.id)
			*broker = (struct broker_history){ .history = history, .id = reachable ? found.id : -1 };
		if (reachable)
			start_scrape(sampler, &found, token, broker);
	}
	finish_scrape(history);
}

static void sample_cluster(struct sampler *sampler, const char *name)
{
	struct source source;

	if (!source_find(sampler->options, name, &source))
		return;
	struct history *history = find_history(sampler, source.arn);

	if (!history) {
		history = mem_alloc(sizeof *history);
		snprintf(history->arn, sizeof history->arn, "%s", source.arn);
		history->series = series_table_new();
		history->next = sampler->histories;
		sampler->histories = history;
	}
	history->exists = true;
	if (history->scrapes == 0)
		begin_round(sampler, &source, history);
}

static void on_timer(struct loop_timer *timer)
{
	struct sampler *sampler = timer->user;
	struct control *control = sampler->options->control;

	control->loop->calls->timer_set(control->loop, timer, INTERVAL_US);
	sample_cluster(sampler, DEV_CLUSTER_NAME);
	for (const struct cluster *cluster = control->clusters; cluster; cluster = cluster->next)
		sample_cluster(sampler, cluster_local_name(cluster));
	for (struct history **link = &sampler->histories, *history; (history = *link) != NULL;) {
		if (history->exists || history->scrapes > 0) {
			history->exists = false;
			link = &history->next;
		} else {
			*link = history->next;
			series_table_free(history->series);
			mem_free(history);
		}
	}
}

struct sampler *sampler_open(const struct console_options *options)
{
	struct sampler *sampler = mem_alloc(sizeof *sampler);

	*sampler = (struct sampler){ .options = options, .timer = { .fire = on_timer, .user = sampler } };
	sampler->http = http_client_pool_new(options->loop);
	options->control->loop->calls->timer_set(options->control->loop, &sampler->timer, INTERVAL_US);
	return sampler;
}

/* json_real() returns NULL for NaN, so what is unknown is left out. */
static json_t *render_values(json_t *out, const double values[MEASURES_N])
{
	for (int i = 0; i < MEASURES_N; i++)
		json_object_set_new(out, exposition_measure_name((enum measure)i), json_real(values[i]));
	return out;
}

static json_t *render_sample(const struct sample *sample)
{
	json_t *out = json_pack("{s:I, s:o*, s:o*}", "time", (json_int_t)sample->time_ms,
				"produceP50", json_real(sample->produce_p50),
				"produceP99", json_real(sample->produce_p99));

	for (int i = 0; i < STAGES_N; i++)
		json_object_set_new(out, exposition_stage_name((enum stage)i), json_real(sample->stage_p99[i]));
	return render_values(out, sample->values);
}

json_t *sampler_render(const struct sampler *sampler, const struct source *source, int64_t since_ms)
{
	const struct history *history = find_history(sampler, source->arn);
	json_t *samples = json_array(), *brokers = json_array();
	uint64_t count = history ? history->count : 0;

	for (uint64_t i = count > SAMPLES_MAX ? count - SAMPLES_MAX : 0; i < count; i++) {
		const struct sample *sample = &history->samples[i % SAMPLES_MAX];

		if (sample->time_ms > since_ms)
			json_array_append_new(samples, render_sample(sample));
	}
	for (int i = 0; history && i < CLUSTER_BROKERS_MAX; i++)
		if (history->brokers[i].scraped_ms)
			json_array_append_new(brokers, render_values(json_pack("{s:i}", "id", history->brokers[i].id),
								     history->brokers[i].values));
	return json_pack("{s:o, s:o}", "samples", samples, "brokers", brokers);
}

json_t *sampler_render_one(struct sampler *sampler, const struct source *source, int64_t since_ms, bool is_topic,
			   const char *name)
{
	const struct history *history = find_history(sampler, source->arn);
	const struct series *series = history ? series_ask(history->series, is_topic, name) : NULL;
	uint64_t count = history ? history->count : 0;
	json_t *samples = json_array();

	for (uint64_t i = count > SAMPLES_MAX ? count - SAMPLES_MAX : 0; i < count; i++) {
		if (history->samples[i % SAMPLES_MAX].time_ms <= since_ms)
			continue;
		json_t *sample = json_pack("{s:I}", "time", (json_int_t)history->samples[i % SAMPLES_MAX].time_ms);

		series_render(series, i, sample);
		json_array_append_new(samples, sample);
	}
	return json_pack("{s:o}", "samples", samples);
}
