/* record_counts.c - see record_counts.h. */
#include "tools/apply/record_counts.h"

#include "base/minmax.h"
#include "os/clock_os.h"
#include "tools/route.h"
#include "wire/kafka_error.h"

#define LEADER_WAIT_MS 5000

typedef struct list_offsets_request_list_offsets_partition asked_partition;

enum position { START, END, FIRST_KEPT, POSITIONS };

struct partition {
	int32_t leader;
	bool is_asked;
	int64_t offsets[POSITIONS];	/* FIRST_KEPT is -1 if all records are older */
};

struct count {
	struct kc *k;
	struct str topic;
	struct partition *partitions;	/* by id */
	int32_t partitions_n;
	bool has_silent_leader;		/* then no further topic waits for it */
};

static bool ask_leader(struct count *c, int32_t leader, enum position position, int64_t timestamp)
{
	struct list_offsets_request_list_offsets_topic topic = { .name = c->topic };
	const struct list_offsets_request request = { .replica_id = -1, .topics = &topic, .topics_n = 1 };
	struct list_offsets_response response;

	topic.partitions = pool_array(kc_arena(c->k), (size_t)c->partitions_n, sizeof *topic.partitions);
	for (int32_t id = 0; id < c->partitions_n; id++)
		if (c->partitions[id].leader == leader)
			topic.partitions[topic.partitions_n++] = (asked_partition){ id, -1, timestamp, 1 };
	c->has_silent_leader = kc_call(c->k, leader, KAFKA_LIST_OFFSETS, 5, &request, &response) != OK;
	if (c->has_silent_leader || response.topics_n != 1 || response.topics->partitions_n != topic.partitions_n)
		return false;
	for (int32_t i = 0; i < topic.partitions_n; i++) {
		int32_t id = response.topics->partitions[i].partition_index;

		if (response.topics->partitions[i].error_code != KAFKA_NONE || id < 0 || id >= c->partitions_n)
			return false;
		c->partitions[id].offsets[position] = response.topics->partitions[i].offset;
		c->partitions[id].is_asked = true;
	}
	return true;
}

static bool find_leaders(struct count *c)
{
	struct metadata_response metadata;

	if (kc_metadata(c->k, c->topic.p, &metadata) != OK || metadata.topics_n != 1)
		return false;
	c->partitions_n = metadata.topics->partitions_n;
	c->partitions = pool_array(kc_arena(c->k), (size_t)max(c->partitions_n, 0), sizeof *c->partitions);
	for (int32_t i = 0; i < c->partitions_n; i++) {
		const struct metadata_response_metadata_response_partition *p = &metadata.topics->partitions[i];

		if (p->leader_id < 0 || p->partition_index < 0 || p->partition_index >= c->partitions_n)
			return false;
		c->partitions[p->partition_index].leader = p->leader_id;
	}
	return c->partitions_n > 0;
}

static void count_topic(struct count *c, struct hazard *hazard)
{
	bool has_retention = hazard->retention_ms >= 0;
	int64_t kept_since_ms = max(clock_os()->wall_ms(clock_os()) - hazard->retention_ms, INT64_C(0));
	int64_t records = 0, lost = 0;

	if (!find_leaders(c))
		return;
	for (int32_t id = 0; id < c->partitions_n; id++) {
		const struct partition *p = &c->partitions[id];

		if (!p->is_asked) {
			if (!ask_leader(c, p->leader, START, ROUTE_EARLIEST) ||
			    !ask_leader(c, p->leader, END, ROUTE_LATEST))
				return;
			if (has_retention && !ask_leader(c, p->leader, FIRST_KEPT, kept_since_ms))
				return;
		}
		records += p->offsets[END] - p->offsets[START];
		lost += (p->offsets[FIRST_KEPT] < 0 ? p->offsets[END] : p->offsets[FIRST_KEPT]) - p->offsets[START];
	}
	hazard->records = records;
	hazard->records_lost = has_retention ? lost : -1;
}

void record_counts_add(struct kc *k, struct plan *plan)
{
	struct count c = { .k = k };

	kc_limit_wait(k, LEADER_WAIT_MS);
	for (int32_t i = 0; i < plan->hazards_n && !c.has_silent_leader; i++) {
		if (plan->hazards[i].kind != HAZARD_DATA_LOSS || plan->hazards[i].owner != OWNER_TOPIC)
			continue;
		c.topic = plan->hazards[i].name;
		count_topic(&c, &plan->hazards[i]);
		arena_reset(kc_arena(k));
	}
	kc_limit_wait(k, 0);
}
