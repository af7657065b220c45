/*
 * connector.c - Iceberg's sink for Kafka Connect, which takes turns with the channel. See world.h.
 *
 *   IDLE --> WAITING for the channel to stop --> RUNNING from the channel's offsets --> IDLE
 *
 * The operator then brings the channel back, with or without the connector's group as its start.
 */
#include "base/assert.h"
#include "base/minmax.h"
#include "world.h"

#define TURNS_MAX 2
#define COMMITS_MAX 3

static bool has_channel_stopped(void)
{
	bool has_stopped = world.late_n == 0;

	for (struct process *p = world.processes; p < world.processes + world.processes_n; p++) {
		p->is_stopping = true;
		has_stopped &= !p->runs;
	}
	return has_stopped;
}

static void take_channels_offsets(struct connector *c)
{
	struct progress progress;

	must(catalog_read_progress(&progress));
	for (size_t i = 0; i < PARTITIONS_MAX; i++)
		c->offsets[i] = max(c->offsets[i], progress_get_position(&progress, i).next);
	progress_release(&progress);
}

static void commit_records(struct connector *c)
{
	int64_t ends[PARTITIONS_MAX] = { 0 };
	struct buf rows;

	buf_init(&rows, INT32_MAX);
	for (int32_t i = 0; i < world.partitions; i++)
		ends[i] = topic_find_stable_offset(&world.logs[i]);
	for (size_t id = 0; id < world.records_n; id++) {
		struct record *r = &world.records[id];

		if (!r->is_committed || r->offset < c->offsets[r->partition] || r->offset >= ends[r->partition])
			continue;
		if (r->is_poison || r->has_expired || r->is_gone)
			r->is_before_start = true;
		else
			buf_be64(&rows, id);
	}
	if (rows.len > 0) {
		memcpy(c->offsets, ends, sizeof ends);
		engine_append_for_sink(&rows);
	}
	buf_release(&rows);
}

static void end_turn(struct connector *c)
{
	c->state = CONNECTOR_IDLE;
	c->members_until_ms = world.now_ms + draw(10000);
	c->is_hidden = one_in(2);
	world.settings.start = one_in(2) ? START_AT_GROUP : SOURCE_EARLIEST;
	if (one_in(2))
		group_delete();
	trace("the connector stops, and the channel returns with the start %lld", (long long)world.settings.start);
}

void connector_tick(void)
{
	struct connector *c = &world.connector;

	if (c->state == CONNECTOR_IDLE && !is_calm() && world.has_progress && c->turns < TURNS_MAX && one_in(150)) {
		trace("the channel is stopped for the connector");
		c->state = CONNECTOR_WAITING;
		c->turns++;
	} else if (c->state == CONNECTOR_WAITING && has_channel_stopped()) {
		take_channels_offsets(c);
		c->state = CONNECTOR_RUNNING;
		c->commits_left = 1 + draw(COMMITS_MAX);
	} else if (c->state == CONNECTOR_RUNNING && one_in(12)) {
		if (c->commits_left-- > 0)
			commit_records(c);
		else
			end_turn(c);
	}
}

/* ---- its group, and its control topic, which has no event that the table lacks ---- */

static int read_group(struct source *source, const char *group, int64_t *ret_offsets, size_t n, bool *ret_has_members,
		      char *why)
{
	struct process *p = process_of(source, connector);
	enum fate fate = request_begin(p, SERVICE_CLUSTER, why);

	must(strcmp(group, CONNECTOR_GROUP) == 0);
	memcpy(ret_offsets, world.connector.offsets, n * sizeof *ret_offsets);
	*ret_has_members = world.now_ms < world.connector.members_until_ms;
	return request_end(p, fate, world.connector.is_hidden && p->settings.start != START_AT_GROUP ? E_PERM : OK);
}

static int describe(struct source *source, struct topic_description *ret, char *why)
{
	struct process *p = process_of(source, connector);

	*ret = (struct topic_description){ .partitions = 1 };
	return request_end(p, request_begin(p, SERVICE_CLUSTER, why), OK);
}

static int list_offsets(struct source *source, int64_t time_ms, struct offset_query *queries, size_t n, char *why)
{
	struct process *p = process_of(source, connector);

	must(time_ms == SOURCE_EARLIEST && n == 1);
	queries->offset = 0;
	return request_end(p, request_begin(p, SERVICE_CLUSTER, why), OK);
}

static size_t poll_events(struct source *source, const int64_t *offsets, size_t n, uint32_t wait_ms,
			  const struct fetched **ret)
{
	static const struct fetch_response_partition_data empty;
	static const struct fetched fetched = { .data = &empty };

	must(n == 1 && offsets[0] == 0);
	process_wait(process_of(source, connector), wait_ms);
	*ret = &fetched;
	return 1;
}

const struct source_calls connector_calls = {
	.describe = describe,
	.list_offsets = list_offsets,
	.poll = poll_events,
	.read_group = read_group,
};
