/* traffic.c - see traffic.h. */
#include "console/traffic.h"

#include <limits.h>

#include "base/minmax.h"
#include "base/plural.h"
#include "client/traffic_findings.h"
#include "json/record.h"
#include "json/wire_json.h"
#include "wire/kafka_error.h"

#define ARENA_CHUNK (64u << 10)
#define ARENA_MAX ((size_t)256 << 20)

struct traffic_report {
	const struct access *access;
	struct arena arena;
	struct traffic_sum sum;
	json_t *brokers, *gaps;
};

/* ---- the access key's policy ---- */

static const struct access_rule topics = { "kafka-cluster:DescribeTopic", "topic", "" };
static const struct access_rule groups = { "kafka-cluster:DescribeGroup", "group", "" };
static const struct access_rule transactions = { "kafka-cluster:DescribeTransactionalId", "transactional-id", "" };

/* A null name means that the row is not about such a resource. */
static bool may_see(const struct access *access, const struct access_rule *rule, struct str name)
{
	return name.len < 0 || access_allows_name(access, rule, name);
}

/* The numbers come from the network, so this must not overflow. */
static int64_t subtract(int64_t total, int64_t part)
{
	return total > part ? total - max(part, 0) : 0;
}

/* The broker's totals would tell of the topics that are hidden. */
static void subtract_topic(struct describe_traffic_response *r, const struct describe_traffic_response_topic *topic)
{
	r->leaders = (int32_t)subtract(r->leaders, topic->leaders);
	r->total.bytes_in = subtract(r->total.bytes_in, topic->counts.bytes_in);
	r->total.bytes_out = subtract(r->total.bytes_out, topic->counts.bytes_out);
	r->total.records_in = subtract(r->total.records_in, topic->counts.records_in);
	r->total.requests = subtract(r->total.requests, topic->counts.requests);
	r->total.errors = subtract(r->total.errors, topic->counts.errors);
	r->total.throttled = subtract(r->total.throttled, topic->counts.throttled);
}

static void filter_topics(const struct access *access, struct describe_traffic_response *r)
{
	int32_t topics_n = 0, partitions_n = 0;

	for (int32_t i = 0; i < r->topics_n; i++) {
		if (may_see(access, &topics, r->topics[i].name))
			r->topics[topics_n++] = r->topics[i];
		else
			subtract_topic(r, &r->topics[i]);
	}
	for (int32_t i = 0; i < r->partitions_n; i++)
		if (may_see(access, &topics, r->partitions[i].topic))
			r->partitions[partitions_n++] = r->partitions[i];
	r->topics_n = topics_n;
	r->partitions_n = partitions_n;
}

static void filter_uses(const struct access *access, struct describe_traffic_response_client *client)
{
	int32_t topics_n = 0, groups_n = 0;

	for (int32_t i = 0; i < client->topics_n; i++)
		if (may_see(access, &topics, client->topics[i].name))
			client->topics[topics_n++] = client->topics[i];
	for (int32_t i = 0; i < client->groups_n; i++)
		if (may_see(access, &groups, client->groups[i].name))
			client->groups[groups_n++] = client->groups[i];
	client->topics_n = topics_n;
	client->groups_n = groups_n;
}

static void filter_refusals(const struct access *access, struct describe_traffic_response *r)
{
	int32_t kept = 0;

	for (int32_t i = 0; i < r->refusals_n; i++) {
		const struct describe_traffic_response_refusal refusal = r->refusals[i];

		if (may_see(access, &topics, refusal.topic) && may_see(access, &groups, refusal.group) &&
		    may_see(access, &transactions, refusal.transactional_id))
			r->refusals[kept++] = refusal;
	}
	r->refusals_n = kept;
}

static void remove_clients(struct describe_traffic_response *r)
{
	r->clients_n = r->refusals_n = 0;
	r->omitted_clients = r->omitted_refusals = r->untracked_connections = 0;
	r->clients_error_code = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
	for (int32_t i = 0; i < r->topics_n; i++)
		r->topics[i].top_writers_n = 0;
}

static void apply_policy(const struct access *access, struct describe_traffic_response *r)
{
	filter_topics(access, r);
	if (!access_allows(access, "kafka-cluster:DescribeCluster")) {
		remove_clients(r);
		return;
	}
	for (int32_t i = 0; i < r->clients_n; i++)
		filter_uses(access, &r->clients[i]);
	filter_refusals(access, r);
}

/* ---- adding up ---- */

struct traffic_report *traffic_report_new(const struct access *access)
{
	struct traffic_report *report = mem_alloc(sizeof *report);

	*report = (struct traffic_report){
		.access = access, .sum.arena = &report->arena, .brokers = json_array(), .gaps = json_array()
	};
	arena_init(&report->arena, ARENA_CHUNK, ARENA_MAX);
	return report;
}

void traffic_report_free(struct traffic_report *report)
{
	if (!report)
		return;
	json_decref(report->brokers);
	json_decref(report->gaps);
	arena_release(&report->arena);
	mem_free(report);
}

/* NULL: the broker has sent its traffic. */
static const char *explain_failure(const struct kafka_result *result)
{
	const struct describe_traffic_response *response = result->response;

	if (response)
		return response->error_code != KAFKA_NONE ? kafka_error_text(response->error_code) : NULL;
	if (result->err == E_VERSION)
		return "It is not a Moldau broker.";
	if (result->err == E_LIMIT)
		return "It sent more than the console can show.";
	if (result->err == E_PERM && result->failure)
		return result->failure->refusal;
	return "It does not respond.";
}

static void note_failure(struct traffic_report *report, int64_t broker, const char *why)
{
	char gap[CONTROL_WHY_BYTES];

	snprintf(gap, sizeof gap, "The traffic of broker %" PRId64 " is not known. %s", broker, why);
	json_array_append_new(report->gaps, record_string(gap));
}

static void note_omissions(json_t *gaps, int64_t broker, const struct describe_traffic_response *r)
{
	if (r->silent_workers > 0)
		json_array_append_new(gaps, json_sprintf("%d of the workers of broker %" PRId64 " did not report.",
							 r->silent_workers, broker));
	else if (r->untracked_connections > 0)
		json_array_append_new(gaps, json_sprintf("Broker %" PRId64 " could not track %d connection%s.",
							 broker, r->untracked_connections,
							 plural_ending(r->untracked_connections)));
}

void traffic_report_add(struct traffic_report *report, int64_t broker, const struct kafka_result *result)
{
	const char *failure = explain_failure(result);
	struct describe_traffic_response *r = failure ? NULL : traffic_sum_add(&report->sum, result->response);

	if (!r) {
		note_failure(report, broker, failure ? failure : "Its response cannot be used.");
		return;
	}
	apply_policy(report->access, r);
	note_omissions(report->gaps, broker, r);
	json_t *row = json_pack("{s:I, s:i, s:i, s:o}", "broker", (json_int_t)broker, "leaders", r->leaders,
				"window_ms", r->window_ms, "counts",
				wire_to_json(&wire_describe_traffic_response_counts, 0, &r->total));

	json_array_append_new(report->brokers, row);
}

/* ---- findings ---- */

static json_t *render_hot_topic(const struct describe_traffic_response_topic *topic, int32_t window_ms)
{
	char share[TRAFFIC_SENTENCE_BYTES], writer[TRAFFIC_SENTENCE_BYTES];
	struct text share_text = text_open(share, sizeof share), writer_text = text_open(writer, sizeof writer);

	traffic_findings_put_share(&share_text, topic);
	traffic_findings_put_writer(&writer_text, topic);
	return json_pack("{s:o, s:i, s:o, s:o, s:b}", "topic", wire_text_to_json(topic->name), "partition",
			 topic->top_partition, "share", record_string(share), "writer", record_string(writer),
			 "is_hot_without_key", traffic_findings_is_hot_without_key(topic, window_ms));
}

static json_t *render_hot_topics(const struct describe_traffic_response *sum)
{
	const struct describe_traffic_response_topic *hot[TRAFFIC_HOT_TOPICS_MAX];
	json_t *rows = json_array();

	for (int i = 0, n = traffic_findings_list_hot(sum, hot); i < n; i++)
		json_array_append_new(rows, render_hot_topic(hot[i], sum->window_ms));
	return rows;
}

static void add_summary(json_t *row, const struct describe_traffic_response_refusal *refusal)
{
	char summary[TRAFFIC_SENTENCE_BYTES];
	struct text text = text_open(summary, sizeof summary);

	traffic_findings_put_refusal(&text, refusal);
	json_object_set_new(row, "summary", record_string(summary));
}

json_t *traffic_report_render(struct traffic_report *report, const struct describe_traffic_request *request,
			      uint64_t values_max)
{
	struct describe_traffic_response *sum = &report->sum.response;

	if (!traffic_sum_finish(&report->sum))
		return NULL;
	bool has_all_partitions = json_array_size(report->gaps) == 0 && sum->omitted_topics == 0;

	traffic_sum_keep_first(sum, request);
	if (wire_count_values(&wire_describe_traffic_response, sum, INT_MAX) > values_max)
		return NULL;
	json_t *output = wire_to_json(&wire_describe_traffic_response, 0, sum);

	for (int32_t i = 0; i < sum->refusals_n; i++)
		add_summary(json_array_get(json_object_get(output, "refusals"), (size_t)i), &sum->refusals[i]);
	json_object_set(output, "brokers", report->brokers);
	json_object_set(output, "gaps", report->gaps);
	json_object_set_new(output, "hot", has_all_partitions ? render_hot_topics(sum) : json_array());
	return output;
}
