/*
 * inquiry_records.c - probes: a Fetch at a group's offset, to find the next record that it would get.
 *
 * Each has a request of its own, because a leader sends a batch that is larger than the limit only for the first
 * partition of a request.
 */
#include "broker/coordinator/health/health.h"
#include "broker/coordinator/health/inquiry.h"
#include "wire/codec.h"
#include "wire/outcome.h"

#define FETCH_VERSION 12
#define FETCH_WAIT_MS 20		/* tiered data that takes longer is in the leader's cache in the next round */
#define FETCH_BYTES (16 << 10)
#define SKIPPING_FETCH_BYTES (1 << 20)
#define PLAIN_BYTES_MAX (4 << 20)	/* the loop decompresses no more of a batch */

/* The first record of the batch from an offset on; -1: it has none. Only a batch with gaps is decompressed. */
static int64_t find_in_batch(struct gproc *p, const uint8_t *batch, const struct batch_head *head, int64_t from)
{
	int64_t first = head->base_offset > from ? head->base_offset : from, found, timestamp;

	if (head->records == 0 || first > batch_last_offset(head))
		return -1;
	if (head->records > head->last_offset_delta)
		return first;
	int err = batch_find_time(batch, head, from, INT64_MIN, PLAIN_BYTES_MAX, codec_port(p->codec), &found,
				  &timestamp);

	if (err == E_NOENT)
		return -1;
	return err == OK ? found : first;
}

static struct lag_probe_result find_record(struct gproc *p, const struct fetch_response_partition_data *data,
					   const struct lag_probe *probe)
{
	int64_t expiry_ms = cluster_expiry_ms(p->env);
	struct lag_probe_result result = { .next = probe->from, .record_age_ms = -1 };
	struct outcome_walk walk = outcome_walk_begin(data, probe->reads_committed);
	size_t left = data->error_code == 0 && data->records.len > 0 ? (size_t)data->records.len : 0;
	const uint8_t *at = data->records.p, *batch;
	struct batch_head head;

	while (batch_next(&at, &left, &head, &batch) == OK) {
		bool is_aborted = outcome_of_batch(&walk, &head, batch) == OUTCOME_ABORTED;
		bool is_delivered = !is_aborted && !(head.attributes & BATCH_CONTROL);
		int64_t found = is_delivered ? find_in_batch(p, batch, &head, result.next) : -1;

		if (found < 0) {
			if (batch_last_offset(&head) >= result.next)
				result.next = batch_last_offset(&head) + 1;
			continue;
		}
		result.has_record = true;
		result.next = found;
		if (head.max_timestamp >= 0)
			result.record_age_ms = expiry_ms > head.max_timestamp ? expiry_ms - head.max_timestamp : 0;
		break;
	}
	return result;
}

static void on_records(struct inquiry *inquiry, const struct inquiry_call *call, const void *response)
{
	const struct fetch_response *fetched = response;
	const struct lag_probe *probe = call->ctx;
	int16_t error;
	const struct gshard *sh = groups_shard(inquiry->p, probe->group, &error);

	if (!sh || fetched->responses_n != 1 || fetched->responses->partitions_n != 1)
		return;
	struct lag_probe_result result = find_record(inquiry->p, fetched->responses->partitions, probe);

	shard_probed(sh->s, group_health_watch(inquiry->p), probe, &result);
}

static void send_probe(struct inquiry *inquiry, struct lag_probe *probe)
{
	struct fetch_request_fetch_partition partition;
	struct fetch_request request;
	struct image_topic topic;
	int32_t leader = inquiry_find_leader(inquiry, &probe->key, &topic);

	if (leader < 0)
		return;
	struct fetch_request_fetch_topic wanted = { .topic = topic.name, .partitions = &partition, .partitions_n = 1 };

	wire_init(&wire_fetch_request_fetch_partition, &partition);
	partition.partition = probe->key.partition;
	partition.fetch_offset = probe->from;
	partition.partition_max_bytes = probe->is_skipping ? SKIPPING_FETCH_BYTES : FETCH_BYTES;
	wire_init(&wire_fetch_request, &request);
	request.max_wait_ms = FETCH_WAIT_MS;
	request.min_bytes = 1;
	request.isolation_level = probe->reads_committed;
	request.topics = &wanted;
	request.topics_n = 1;
	inquiry_send(inquiry,
		     &(struct inquiry_call){ leader, KAFKA_FETCH, FETCH_VERSION, &request, on_records, probe });
}

void inquiry_probe_records(struct inquiry *inquiry)
{
	for (int32_t i = 0; i < inquiry->watch->probes_n; i++)
		send_probe(inquiry, &inquiry->watch->probes[i]);
}
