/* findings.c - see findings.h. The console's traffic.js words them alike. */
#include "findings.h"

#include <stdarg.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "tools/admin/admin_command.h"

#define SENTENCE_BYTES 8192
/* Producers without keys stay with one partition for a batch, which at a lower rate may last for seconds. */
#define HOT_WITHOUT_KEY_BYTES_PER_S 1000000

/* It is printable, and so also valid UTF-8. */
__attribute__((format(printf, 3, 4)))
static void set_sentence(json_t *finding, const char *key, const char *format, ...)
{
	char text[SENTENCE_BYTES];
	va_list arguments;

	va_start(arguments, format);
	vsnprintf(text, sizeof text, format, arguments);
	va_end(arguments);
	char *printable = printable_copy(text);

	json_object_set_new(finding, key, json_string(printable));
	mem_free(printable);
}

/* "billing-1 (User:billing) at 10.0.0.7" */
static const char *name_client(struct overview *o, json_t *finding, struct describe_traffic_response_writer who)
{
	char *text = arena_alloc(&o->arena, SENTENCE_BYTES / 2);
	const char *id = who.client_id.len > 0 ? overview_text(o, who.client_id) : "a client";

	must(text != NULL);
	admin_command_set(finding, "principal", who.principal.len > 0 ? who.principal : STR_NULL);
	admin_command_set(finding, "address", who.address);
	admin_command_set(finding, "client_id", who.client_id.len > 0 ? who.client_id : STR_NULL);
	if (who.principal.len > 0)
		snprintf(text, SENTENCE_BYTES / 2, "%s (%s) at %s", id, overview_text(o, who.principal),
			 overview_text(o, who.address));
	else
		snprintf(text, SENTENCE_BYTES / 2, "%s at %s", id, overview_text(o, who.address));
	return text;
}

static json_t *describe_refusal(struct overview *o, const struct describe_traffic_response_refusal *r)
{
	json_t *finding = json_object();
	char times[100] = "Once,";

	admin_command_set(finding, "kind", r->kind);
	const char *client = name_client(o, finding, (struct describe_traffic_response_writer){
		r->principal, r->address, r->client_id });

	if (r->count > 1)
		snprintf(times, sizeof times, "%lld times in %s, last", (long long)r->count,
			 overview_duration(o, max(r->first_age_ms, 1000)));
	set_sentence(finding, "summary", "%s: %s %s %s ago.", client, overview_text(o, r->message), times,
		     overview_duration(o, r->last_age_ms));
	set_sentence(finding, "advice", "%s", overview_text(o, r->advice));
	if (r->command.len > 0)
		set_sentence(finding, "command", "%s", overview_text(o, r->command));
	if (r->topic.len >= 0)
		admin_command_set(finding, "topic", r->topic);
	if (r->group.len >= 0)
		admin_command_set(finding, "group", r->group);
	if (r->transactional_id.len >= 0)
		admin_command_set(finding, "transactional_id", r->transactional_id);
	json_object_update_new(finding, json_pack("{s:I, s:I, s:I}", "count", (json_int_t)r->count, "first_age_ms",
						  (json_int_t)r->first_age_ms, "last_age_ms",
						  (json_int_t)r->last_age_ms));
	return finding;
}

void findings_add_refusals(struct overview *o, int64_t max_age_ms, json_t *findings)
{
	for (int32_t i = 0; i < o->all->refusals_n; i++)
		if (o->all->refusals[i].last_age_ms <= max_age_ms)
			json_array_append_new(findings, describe_refusal(o, &o->all->refusals[i]));
}

static json_t *describe_hot_partition(struct overview *o, const struct describe_traffic_response_topic *topic,
				      const struct hot_key *key)
{
	json_t *finding = json_pack("{s:s}", "kind", key->percent > 0 ? "hot_key" : "hot_partition");
	int percent = (int)(100 * (double)topic->top_bytes_in / (double)topic->counts.bytes_in + 0.5);
	const char *name = overview_text(o, topic->name);
	char writer[SENTENCE_BYTES / 2 + 32] = "", of_key[HOT_KEY_TEXT_BYTES + 64] = "";

	if (topic->top_writers_n > 0)
		snprintf(writer, sizeof writer, " Its main writer is %s.",
			 name_client(o, finding, topic->top_writers[0]));
	if (key->percent > 0)
		snprintf(of_key, sizeof of_key, ", and %d%% of its newest records have the key %s", key->percent,
			 key->text);
	set_sentence(finding, "summary", "Partition %d of %s takes %d%% of what is written to the topic%s.%s",
		     topic->top_partition, name, percent, of_key, writer);
	if (key->percent > 0)
		set_sentence(finding, "advice", "A key always goes to one partition, so more partitions or brokers "
						"do not help. Give these records a finer key.");
	else
		set_sentence(finding, "advice", "Look at its keys and at the producers' partitioner: "
						"moldau consume %s --partition %d --last 20 --keys",
			     name,
			     topic->top_partition);
	admin_command_set(finding, "topic", topic->name);
	json_object_set_new(finding, "partition", json_integer(topic->top_partition));
	if (key->percent > 0)
		admin_command_set(finding, "key", (struct str){ key->start, key->start_len });
	return finding;
}

void findings_add_hot_partitions(struct kc *k, struct hot_key_cache *cache, struct overview *o, json_t *findings)
{
	const struct describe_traffic_response *all = o->all;
	int examined = 0;

	for (int32_t i = 0; i < all->topics_n && examined < HOT_KEYS_MAX; i++) {
		const struct describe_traffic_response_topic *topic = &all->topics[i];

		if (!traffic_sum_is_hot(topic, all->window_ms))
			continue;
		examined++;
		const struct hot_key *key = hot_key_find(cache, k, overview_text(o, topic->name), topic->top_partition);

		if (key->percent > 0 ||
		    overview_rate(topic->top_bytes_in, all->window_ms) >= HOT_WITHOUT_KEY_BYTES_PER_S)
			json_array_append_new(findings, describe_hot_partition(o, topic, key));
	}
}

void findings_print(const json_t *findings, size_t max, FILE *to)
{
	static const char *const details[] = { "advice", "command" };
	size_t n = json_array_size(findings);

	for (size_t i = 0; i < n && i < max; i++) {
		const json_t *finding = json_array_get(findings, i);

		fprintf(to, "%s\n", json_string_value(json_object_get(finding, "summary")));
		for (size_t d = 0; d < sizeof details / sizeof *details; d++)
			if (json_string_length(json_object_get(finding, details[d])) > 0)
				fprintf(to, "  %s\n", json_string_value(json_object_get(finding, details[d])));
		fputc('\n', to);
	}
	if (n > max)
		fprintf(to, "\"moldau clients refusals\" has %zu more.\n\n", n - max);
}
