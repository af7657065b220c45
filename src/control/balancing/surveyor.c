/* surveyor.c - see surveyor.h. */
#include "control/balancing/surveyor.h"

#include "control/broker_client.h"

#define TIMEOUT_MS 10000

static void fail(struct surveyor *surveyor)
{
	survey_release(&surveyor->survey);
	surveyor->state = SURVEYOR_FAILED;
}

static const struct node *find_broker(const struct cluster *cluster, const struct survey_broker *wanted)
{
	const struct node *node = cluster->nodes;

	while (node && !(node->kind == NODE_BROKER && node->serving && (!wanted || node->id == wanted->id)))
		node = node->next;
	return node && node->id <= CLUSTER_BROKERS_MAX ? node : NULL;
}

static kafka_response_fn on_response;

static void make_next_call(struct surveyor *surveyor)
{
	struct survey_call call;

	if (!survey_next(&surveyor->survey, &call)) {
		surveyor->state = SURVEYOR_DONE;
		return;
	}
	const struct node *node = find_broker(surveyor->cluster, call.broker);

	if (!node) {
		fail(surveyor);
		return;
	}
	if (!surveyor->clients[node->id])
		surveyor->clients[node->id] = broker_client_open(node);
	surveyor->asked = node->id;
	kafka_client_send(surveyor->clients[node->id], call.key, call.version, call.request, TIMEOUT_MS, on_response,
			  surveyor);
}

static void on_response(void *ctx, int err, const void *response)
{
	struct surveyor *surveyor = ctx;

	if (err == OK && survey_take(&surveyor->survey, response))
		make_next_call(surveyor);
	else
		fail(surveyor);
}

void surveyor_start(struct surveyor *surveyor, struct cluster *cluster)
{
	surveyor->cluster = cluster;
	surveyor->state = SURVEYOR_BUSY;
	survey_init_with_traffic(&surveyor->survey);
	make_next_call(surveyor);
}

void surveyor_forget_broker(struct surveyor *surveyor, int id)
{
	if (id > CLUSTER_BROKERS_MAX)
		return;
	kafka_client_free(surveyor->clients[id]);
	surveyor->clients[id] = NULL;
	if (surveyor->state == SURVEYOR_BUSY && surveyor->asked == id)
		fail(surveyor);
}

void surveyor_stop(struct surveyor *surveyor)
{
	for (int id = 0; id <= CLUSTER_BROKERS_MAX; id++)
		surveyor_forget_broker(surveyor, id);
	if (surveyor->state == SURVEYOR_DONE)
		survey_release(&surveyor->survey);
	surveyor->state = SURVEYOR_IDLE;
}
