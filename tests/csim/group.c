/*
 * group.c - a client that commits a growing offset for a consumer group. On each new connection to a coordinator it
 * first fetches the offset, which must be the last one that was acknowledged.
 */
#include <stdio.h>

#include "backup/backups.h"
#include "client.h"

#define OFFSETS_MAX 4096

static struct committer {
	struct client client;
	int32_t coordinator;		/* that the next connection goes to; 0: ask */
	int64_t acknowledged;		/* the next commit is of this offset + 1 */
	int64_t fetched;		/* on this connection; INT64_MAX: checked */
	uint32_t sends[OFFSETS_MAX];	/* by offset. A commit that was sent twice can take effect again at any time. */
	uint64_t served_us;		/* when a commit was acknowledged last */
	bool recovered;			/* a fetch was checked after the last fault */
	struct loop_timer commit;
} committer = { .acknowledged = -1 };

static void send_commit(struct loop_timer *t)
{
	struct committer *g = t->user;
	struct offset_commit_request_offset_commit_request_partition partition;
	struct offset_commit_request_offset_commit_request_topic topic = {
		.name = str_of(world.topics[0].name), .partitions = &partition, .partitions_n = 1,
	};
	struct offset_commit_request request;

	if (!g->client.ready || g->client.sent != g->client.received || g->acknowledged + 1 == OFFSETS_MAX)
		return;
	wire_init(&wire_offset_commit_request_offset_commit_request_partition, &partition);
	partition.committed_offset = g->acknowledged + 1;
	wire_init(&wire_offset_commit_request, &request);
	request.group_id = STR(COMMITTER_GROUP);
	request.topics = &topic;
	request.topics_n = 1;
	if (g->sends[partition.committed_offset]++ == 0)
		backups_note_commit(partition.committed_offset);
	client_send(&g->client, KAFKA_OFFSET_COMMIT, &request);
}

/* A coordinator that was replaced may serve an old offset, but then it cannot commit. So the check waits for this. */
static void on_committed(struct committer *g)
{
	if (g->fetched < g->acknowledged && (g->fetched < 0 || g->sends[g->fetched] < 2))
		violation("OFFSET-STAYS", "coordinator %d has offset %lld, but %lld was acknowledged", g->client.broker,
			  (long long)g->fetched, (long long)g->acknowledged);
	g->recovered |= g->fetched != INT64_MAX && world.phase >= PHASE_RECOVERY;
	g->fetched = INT64_MAX;
	g->acknowledged++;
	g->served_us = world.sim.now_us;
	count(offset_commits);
	if (one_in(5))
		client_reconnect(&g->client);
	else
		client_set_timer(&g->client, &g->commit, random_between(0, 300 * MS));
}

static int16_t on_offset_fetched(struct committer *g, const struct offset_fetch_response *r)
{
	if (r->error_code != KAFKA_NONE)
		return r->error_code;
	g->fetched = r->topics[0].partitions[0].committed_offset;
	client_set_timer(&g->client, &g->commit, 0);
	return r->topics[0].partitions[0].error_code;
}

static void on_response(struct client *c, int16_t key, const void *response)
{
	const struct find_coordinator_response *found = response;
	const struct offset_commit_response *commit = response;
	struct committer *g = &committer;
	int16_t error;

	if (key == KAFKA_FIND_COORDINATOR) {
		error = found->error_code;
		g->coordinator = error == KAFKA_NONE ? found->node_id : 0;
		if (error == KAFKA_NONE)
			client_connect(c, found->node_id);
	} else if (key == KAFKA_OFFSET_FETCH) {
		error = on_offset_fetched(g, response);
	} else {
		error = commit->topics[0].partitions[0].error_code;
		if (error == KAFKA_NONE)
			on_committed(g);
	}
	if (error != KAFKA_NONE)
		client_retry(c, error);
}

static void on_ready(struct client *c)
{
	const struct str group = STR(COMMITTER_GROUP);
	int32_t partition = 0;
	struct offset_fetch_request_offset_fetch_request_topic topic = { str_of(world.topics[0].name), &partition, 1 };

	if (c->broker == committer.coordinator)
		client_send(c, KAFKA_OFFSET_FETCH,
			    &(struct offset_fetch_request){ .group_id = group, .topics = &topic, .topics_n = 1 });
	else
		client_send(c, KAFKA_FIND_COORDINATOR, &(struct find_coordinator_request){ .key = group });
	committer.coordinator = 0;
}

void group_start(void)
{
	static const struct client_calls calls = { .on_ready = on_ready, .on_response = on_response };

	committer.client.calls = &calls;
	committer.commit = (struct loop_timer){ .fire = send_commit, .user = &committer };
	snprintf(committer.client.name, sizeof committer.client.name, COMMITTER_GROUP);
	client_start(&committer.client, 0);
	members_start();
}

bool group_served_since(uint64_t us)
{
	return committer.served_us >= us;
}

int64_t group_acknowledged(void)
{
	return committer.acknowledged;
}

uint32_t group_sends(int64_t offset)
{
	return offset >= 0 && offset < OFFSETS_MAX ? committer.sends[offset] : 0;
}

const char *group_unfinished(void)
{
	return committer.recovered || !world.commits_offsets ? NULL : "the group cannot commit its offset";
}
