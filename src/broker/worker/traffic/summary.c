/* summary.c - see summary.h. */
#include "broker/worker/traffic/summary.h"

#include "base/strings.h"
#include "broker/worker/api/guard.h"
#include "broker/worker/traffic/report.h"
#include "broker/worker/traffic/window.h"
#include "broker/worker/worker.h"

#define ARENA_CHUNK (64u << 10)
#define ARENA_MAX ((size_t)64 << 20)
/*
 * A loop is told from a burst, as when many instances of an application start, by the seconds that it spans. A health
 * check that connects every five seconds stays below this too.
 */
#define LOOP_SECONDS 8
#define LOOP_OF_SECONDS 30
#define LOOP_OF_MANY_IDS_COUNT 20

struct slot_sum {
	struct describe_traffic_response_counts counts;
	int64_t writer, writer_bytes;
};

struct writer_list {
	struct writer_list *next;
	struct worker_traffic_writer writer;
};

void summary_init(struct summary *s, uint32_t slots_end)
{
	*s = (struct summary){ .slots = mem_alloc(slots_end * sizeof *s->slots), .slots_n = slots_end };
	arena_init(&s->arena, ARENA_CHUNK, ARENA_MAX);
	s->sum.arena = &s->arena;
}

void summary_release(struct summary *s)
{
	mem_free(s->slots);
	arena_release(&s->arena);
}

/* ---- the workers' reports ---- */

static void add_slot(struct summary *s, const struct worker_traffic_slot *from)
{
	if (from->slot >= s->slots_n || from->counts_n < COUNTED_N)
		return;
	struct slot_sum *to = &s->slots[from->slot];
	const int64_t *n = from->counts;

	traffic_sum_add_counts(&to->counts, &(struct describe_traffic_response_counts){
		.bytes_in = n[COUNTED_BYTES_IN], .bytes_out = n[COUNTED_BYTES_OUT], .records_in = n[COUNTED_RECORDS_IN],
		.requests = n[COUNTED_REQUESTS], .errors = n[COUNTED_ERRORS], .throttled = n[COUNTED_THROTTLED] });
	if (to->writer == from->writer) {
		to->writer_bytes += from->writer_bytes;
	} else if (to->writer_bytes >= from->writer_bytes) {
		to->writer_bytes -= from->writer_bytes;
	} else {
		to->writer = from->writer;
		to->writer_bytes = from->writer_bytes - to->writer_bytes;
	}
}

static bool keep_text(struct summary *s, struct str *text)
{
	char *copy = arena_alloc(&s->arena, (size_t)text->len + 1);

	if (copy && text->len > 0)
		memcpy(copy, text->p, (size_t)text->len);
	text->p = copy;
	return copy != NULL;
}

static bool add_writer(struct summary *s, struct worker_traffic_writer writer)
{
	struct writer_list *entry = arena_alloc(&s->arena, sizeof *entry);

	if (!entry || !keep_text(s, &writer.principal) || !keep_text(s, &writer.address) ||
	    !keep_text(s, &writer.client_id))
		return false;
	*entry = (struct writer_list){ s->writers, writer };
	s->writers = entry;
	return true;
}

/* The slots are most of a report. They are added up at once, so that memory does not grow with the workers. */
bool summary_add_report(struct summary *s, struct bytes report)
{
	struct describe_traffic_response response;
	struct worker_traffic load;
	struct arena scratch;
	size_t len = (size_t)report.len, used = 0;

	arena_init(&scratch, ARENA_CHUNK, ARENA_MAX);
	int err = wire_decode_some(&wire_describe_traffic_response, 0, report.p, len, &scratch, &response, &used);
	bool ok = err == OK &&
		  wire_decode(&wire_worker_traffic, 0, report.p + used, len - used, &scratch, &load) == OK &&
		  traffic_sum_add_encoded(&s->sum, (struct bytes){ report.p, (int32_t)used });

	for (int32_t i = 0; ok && i < load.slots_n; i++)
		add_slot(s, &load.slots[i]);
	for (int32_t i = 0; ok && i < load.writers_n; i++)
		ok = add_writer(s, load.writers[i]);
	arena_release(&scratch);
	return ok;
}

/* ---- topics ---- */

/* A lead of a third means that the client wrote at least a third, and nobody else more than half. */
static void name_writer(struct summary *s, const struct slot_sum *slot, struct describe_traffic_response_topic *row)
{
	const struct writer_list *entry = s->writers;

	if (slot->writer_bytes < slot->counts.bytes_in / 3)
		return;
	while (entry && entry->writer.key != slot->writer)
		entry = entry->next;
	row->top_writers = entry ? arena_alloc(&s->arena, sizeof *row->top_writers) : NULL;
	if (row->top_writers)
		row->top_writers[row->top_writers_n++] = (struct describe_traffic_response_writer){
			entry->writer.principal,
			entry->writer.address,
			entry->writer.client_id,
		};
}

static void sum_topic(struct summary *s, struct worker *w, const struct image_topic *topic,
		      struct describe_traffic_response_topic *row)
{
	struct describe_traffic_response *response = &s->sum.response;
	struct image_part part;

	*row = (struct describe_traffic_response_topic){
		.name = topic->name,
		.partitions = topic->partitions,
		.top_partition = -1,
	};
	for (int32_t i = 0; image_part(w->im, topic, i, &part); i++) {
		row->leaders += part.leader == w->env->node_id;
		if (part.slot >= s->slots_n || s->slots[part.slot].counts.requests == 0)
			continue;
		const struct describe_traffic_response_counts *counts = &s->slots[part.slot].counts;

		traffic_sum_add_counts(&row->counts, counts);
		if ((uint32_t)response->partitions_n < s->slots_n)
			response->partitions[response->partitions_n++] = (struct describe_traffic_response_partition){
				topic->name, i, w->env->node_id, *counts,
			};
		if (counts->bytes_in > row->top_bytes_in) {
			row->top_partition = i;
			row->top_bytes_in = counts->bytes_in;
			row->top_records_in = counts->records_in;
		}
	}
}

static bool add_topics(struct summary *s, struct req *q, const struct describe_traffic_request *request)
{
	struct describe_traffic_response *response = &s->sum.response;
	const struct image *im = q->w->im;
	struct image_topic topic;

	response->topics = arena_array(&s->arena, image_topics(im) + 1, sizeof *response->topics);
	response->partitions = arena_array(&s->arena, s->slots_n + 1, sizeof *response->partitions);
	if (!response->topics || !response->partitions)
		return false;
	for (uint32_t i = 0; i < image_topics(im); i++) {
		struct describe_traffic_response_topic *row = &response->topics[response->topics_n];

		image_topic_at(im, i, &topic);
		if (request->topic.len >= 0 && !str_eq(request->topic, topic.name))
			continue;
		if (!guard_allows_listing(q, ACL_DESCRIBE, ACL_TOPIC, topic.name))
			continue;
		sum_topic(s, q->w, &topic, row);
		response->leaders += row->leaders;
		traffic_sum_add_counts(&response->total, &row->counts);
		if (row->counts.requests > 0 || (request->with_idle_topics && row->leaders > 0))
			response->topics_n++;
	}
	return true;
}

/* Only of topics whose writes might be uneven, since each takes a search. */
static void name_writers(struct summary *s, const struct image *im)
{
	struct describe_traffic_response *response = &s->sum.response;
	struct image_topic topic;
	struct image_part part;

	for (int32_t i = 0; i < response->topics_n; i++) {
		struct describe_traffic_response_topic *row = &response->topics[i];

		if (traffic_sum_is_hot(row, response->window_ms) && image_topic_by_name(im, row->name, &topic) &&
		    image_part(im, &topic, row->top_partition, &part))
			name_writer(s, &s->slots[part.slot], row);
	}
}

/* ---- loops ---- */

static bool is_loop(const struct describe_traffic_response_refusal *refusal)
{
	int seconds_n = __builtin_popcountll((uint64_t)refusal->seconds & ((UINT64_C(1) << LOOP_OF_SECONDS) - 1));

	if (refusal->client_id.len > 0 && refusal->client_id.p[refusal->client_id.len - 1] == '*')
		return seconds_n >= LOOP_SECONDS && refusal->count >= LOOP_OF_MANY_IDS_COUNT;
	return seconds_n >= LOOP_SECONDS;
}

/* The length without the counter or the UUID at the end, but with the dash before it. */
static int32_t measure_stem(struct str id)
{
	int32_t stem = id.len;

	for (int32_t at = id.len - 1; at > 0 && (id.p[at] == '-' || hex_digit_value(id.p[at]) >= 0); at--)
		if (id.p[at] == '-')
			stem = at + 1;
	return stem;
}

/* Java calls its producers producer-1, producer-2 and so on, so one for each record never has the same id twice. */
static bool join_numbered_clients(struct summary *s)
{
	struct describe_traffic_response *response = &s->sum.response;

	for (int32_t i = 0; i < response->refusals_n; i++) {
		struct describe_traffic_response_refusal *row = &response->refusals[i];
		int32_t stem = measure_stem(row->client_id);

		if (!str_is(row->kind, REPORT_RECONNECTS) || is_loop(row) || stem == row->client_id.len)
			continue;
		char *pattern = arena_alloc(&s->arena, (size_t)stem + 1);

		if (!pattern)
			return false;
		memcpy(pattern, row->client_id.p, (size_t)stem);
		pattern[stem] = '*';
		row->client_id = (struct str){ pattern, stem + 1 };
	}
	traffic_sum_merge_refusals(response);
	return true;
}

/* ---- what the client may see ---- */

static void filter_uses(struct req *q, struct describe_traffic_response_client *client)
{
	int32_t topics_n = 0, groups_n = 0;

	for (int32_t i = 0; i < client->topics_n; i++)
		if (guard_allows_listing(q, ACL_DESCRIBE, ACL_TOPIC, client->topics[i].name))
			client->topics[topics_n++] = client->topics[i];
	for (int32_t i = 0; i < client->groups_n; i++)
		if (guard_allows_listing(q, ACL_DESCRIBE, ACL_GROUP, client->groups[i].name))
			client->groups[groups_n++] = client->groups[i];
	client->topics_n = topics_n;
	client->groups_n = groups_n;
}

static bool is_shown(struct req *q, const struct describe_traffic_response_refusal *refusal)
{
	if (refusal->topic.len >= 0)
		return guard_allows_listing(q, ACL_DESCRIBE, ACL_TOPIC, refusal->topic);
	if (refusal->group.len >= 0)
		return guard_allows_listing(q, ACL_DESCRIBE, ACL_GROUP, refusal->group);
	if (refusal->transactional_id.len >= 0)
		return guard_allows_listing(q, ACL_DESCRIBE, ACL_TRANSACTIONAL_ID, refusal->transactional_id);
	return !str_is(refusal->kind, REPORT_RECONNECTS) || is_loop(refusal);
}

bool summary_finish(struct summary *s, struct req *q, const struct describe_traffic_request *request,
		    bool shows_clients)
{
	struct describe_traffic_response *response = &s->sum.response;
	int32_t shown = 0;

	if (!traffic_sum_finish(&s->sum) || !join_numbered_clients(s) || !add_topics(s, q, request))
		return false;
	for (int32_t i = 0; i < response->refusals_n; i++)
		if (is_shown(q, &response->refusals[i]))
			response->refusals[shown++] = response->refusals[i];
	response->refusals_n = shown;
	traffic_sum_keep_first(response, request);
	for (int32_t i = 0; i < response->clients_n; i++)
		filter_uses(q, &response->clients[i]);
	if (shows_clients)
		name_writers(s, q->w->im);
	return true;
}
