/* operator.c - a client that reassigns partitions, cancels reassignments and elects preferred leaders during faults. */
#include <stdio.h>

#include "client.h"

static struct client operator;
static struct loop_timer next_request;

/* Some distinct brokers in any order; as many as the faults of this seed need, or more. */
static int32_t choose_replicas(const struct topic *t, int32_t ret[BROKERS_MAX])
{
	bool copies_destroyed = world.empties_directories || !world.syncs_required;

	for (uint32_t i = 0; i < world.n_brokers; i++) {
		uint32_t k = random_below(i + 1);

		ret[i] = ret[k];
		ret[k] = (int32_t)i + 1;
	}
	if (one_in(2))
		return t->replication_factor;
	return (int32_t)random_between(copies_destroyed ? (uint64_t)t->min_isr : 1, world.n_brokers);
}

static void send_reassignment(const struct partition *p, bool cancel)
{
	int32_t replicas[BROKERS_MAX] = { 0 };
	struct alter_partition_reassignments_request_reassignable_partition partition = {
		p->index, cancel ? NULL : replicas, cancel ? -1 : choose_replicas(p->topic, replicas),
	};
	struct alter_partition_reassignments_request_reassignable_topic topic = {
		str_of(p->topic->name), &partition, 1,
	};

	client_send(&operator, KAFKA_ALTER_PARTITION_REASSIGNMENTS,
		    &(struct alter_partition_reassignments_request){ 2000, true, &topic, 1 });
}

static void send_request(struct loop_timer *t)
{
	const struct partition *p = &world.partitions[random_below(world.n_partitions)];
	const struct meta_part *part = quorum_partition(p);

	if (world.phase > PHASE_FAULTS)
		return;
	client_set_timer(&operator, t, random_between(0, one_in(2) ? 20 * MS : 2 * SECONDS));
	if (!part || !operator.ready || operator.sent != operator.received)
		return;
	if (one_in(5))
		client_send(&operator, KAFKA_ELECT_LEADERS,
			    &(struct elect_leaders_request){ .topic_partitions_n = -1, .timeout_ms = 2000 });
	else
		send_reassignment(p, (part->adding | part->removing) != 0 && one_in(2));
}

/* Any request may be refused. What counts is what the quorum commits. */
static void on_response(struct client *c, int16_t key, const void *response)
{
	(void)key, (void)response;
	if (one_in(3))
		client_reconnect(c);
}

static void on_ready(struct client *c)
{
	(void)c;
}

void operator_start(void)
{
	static const struct client_calls calls = { .on_ready = on_ready, .on_response = on_response };

	operator.calls = &calls;
	snprintf(operator.name, sizeof operator.name, "operator");
	client_start(&operator, 0);
	next_request.fire = send_request;
	client_set_timer(&operator, &next_request, 0);
}
