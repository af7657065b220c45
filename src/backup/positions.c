/* positions.c - see positions.h. */
#include "backup/positions.h"

#include "wire/kafka_error.h"
#include "wire/kafka_gen.h"
#include "wire/mp.h"

#define LIST_GROUPS_VERSION 3
#define OFFSET_FETCH_VERSION 5
#define POSITION_MAX (INT64_C(1) << 39)

struct walk {
	const struct backup_port *port;
	int32_t broker;
	position_visitor *visit;
	void *ctx;
	bool is_complete;
};

static void visit_position(const struct walk *walk, struct str topic, int32_t partition, int64_t offset)
{
	/* A client may commit any number. A timestamp would make a gap of a thousand segments. */
	if (partition >= 0 && offset > 0 && offset <= POSITION_MAX)
		walk->visit(walk->ctx, topic, partition, offset);
}

static int visit_consumer_group(struct walk *walk, struct str name)
{
	const struct offset_fetch_request request = { .group_id = name, .topics_n = -1 };
	struct offset_fetch_response r;
	int err = walk->port->call_broker(walk->port->ctx, walk->broker, KAFKA_OFFSET_FETCH, OFFSET_FETCH_VERSION,
					  &request, &r);

	if (err != OK)
		return err;
	walk->is_complete &= r.error_code == KAFKA_NONE;
	for (int32_t i = 0; i < r.topics_n; i++)
		for (int32_t k = 0; k < r.topics[i].partitions_n; k++)
			visit_position(walk, r.topics[i].name, r.topics[i].partitions[k].partition_index,
				       r.topics[i].partitions[k].committed_offset);
	return OK;
}

static int visit_share_group(struct walk *walk, struct str name)
{
	struct describe_share_group_offsets_request_describe_share_group_offsets_request_group group = {
		.group_id = name,
		.topics_n = -1,
	};
	const struct describe_share_group_offsets_request request = { .groups = &group, .groups_n = 1 };
	struct describe_share_group_offsets_response r;
	int err = walk->port->call_broker(walk->port->ctx, walk->broker, KAFKA_DESCRIBE_SHARE_GROUP_OFFSETS, 0,
					  &request, &r);

	if (err != OK)
		return err;
	if (r.groups_n != 1)
		return E_BAD;
	walk->is_complete &= r.groups->error_code == KAFKA_NONE;
	for (int32_t i = 0; i < r.groups->topics_n; i++)
		for (int32_t k = 0; k < r.groups->topics[i].partitions_n; k++)
			visit_position(walk, r.groups->topics[i].topic_name,
				       r.groups->topics[i].partitions[k].partition_index,
				       r.groups->topics[i].partitions[k].start_offset);
	return OK;
}

bool positions_visit(const struct backup_port *port, int32_t broker, position_visitor *visit, void *ctx)
{
	struct list_groups_request request;
	struct list_groups_response listed;
	struct buf groups;

	wire_init(&wire_list_groups_request, &request);
	int err = port->call_broker(port->ctx, broker, KAFKA_LIST_GROUPS, LIST_GROUPS_VERSION, &request, &listed);

	if (err != OK)
		return false;
	struct walk walk = { port, broker, visit, ctx, .is_complete = listed.error_code == KAFKA_NONE };

	/* The next call frees the response. */
	buf_init(&groups, BACKUP_ARENA_MAX);
	for (int32_t i = 0; i < listed.groups_n; i++) {
		mp_put_str(&groups, listed.groups[i].group_id);
		mp_put_bool(&groups, str_is(listed.groups[i].protocol_type, "share"));
	}
	if (groups.bad)
		err = E_LIMIT;
	struct mp_reader r = mp_of(groups.p, groups.len);

	for (int32_t i = 0; err == OK && i < listed.groups_n; i++) {
		struct str name = mp_str(&r);

		err = mp_bool(&r) ? visit_share_group(&walk, name) : visit_consumer_group(&walk, name);
	}
	buf_release(&groups);
	return err == OK && walk.is_complete;
}
