/* health.c - see health.h. */
#include "control/health.h"

#include "control/broker_client.h"
#include "control/monitor.h"

#define INTERVAL_MS 3000
#define TIMEOUT_MS 10000
#define FAILURES_MAX 2

struct node_health {
	struct kafka_client *client;
	struct problem_list list;
	uint64_t due_ms;
	bool is_outstanding;
	int failures;			/* in a row */
};

void health_forget_node(struct node *node)
{
	if (!node->health)
		return;
	kafka_client_free(node->health->client);
	problem_list_release(&node->health->list);
	mem_free(node->health);
	node->health = NULL;
}

static void on_response(void *ctx, int err, const void *response)
{
	struct node *node = ctx;
	struct node_health *health = node->health;

	health->is_outstanding = false;
	health->due_ms = control_now_ms() + INTERVAL_MS;
	health->failures = err == OK ? 0 : health->failures + 1;
	problem_list_release(&health->list);
	if (err == OK)
		problem_list_merge(&health->list, response);
	else if (health->failures >= FAILURES_MAX)
		problem_list_add(&health->list,
				 &(struct problem){ .code = PROBLEM_BROKER_UNREACHABLE, .number = node->id }, -1, -1);
}

/* Without metadata, a node stays as it was. */
static bool can_be_asked(const struct node *node, const struct meta *meta)
{
	const struct meta_broker *broker = meta && node->kind == NODE_BROKER ? meta_broker(meta, node->id) : NULL;

	if (!node->serving || node->stop_requested || node->is_too_old)
		return false;
	return meta ? broker != NULL : node->health != NULL;
}

void health_update(struct cluster *cluster, bool has_operation)
{
	const struct meta *meta = monitor_metadata(cluster);
	struct describe_problems_request request = { .with_cluster = true };
	bool starts_anew = cluster->had_operation && !has_operation;

	cluster->had_operation = has_operation;
	for (struct node *node = cluster->nodes; node; node = node->next) {
		bool is_asked = cluster_is_in_state(cluster, "ACTIVE") && can_be_asked(node, meta);

		if (!is_asked || starts_anew)
			health_forget_node(node);
		if (!is_asked)
			continue;
		if (!node->health) {	/* the brokers' metadata may be a moment behind */
			node->health = mem_alloc(sizeof *node->health);
			*node->health = (struct node_health){ .client = broker_client_open(node),
							      .due_ms = control_now_ms() + INTERVAL_MS };
		}
		if (!node->health->is_outstanding && control_now_ms() >= node->health->due_ms) {
			node->health->is_outstanding = true;
			kafka_client_send(node->health->client, KAFKA_DESCRIBE_PROBLEMS, 0, &request, TIMEOUT_MS,
					  on_response, node);
		}
		request.with_cluster &= node->health->failures > 0;
	}
}

void health_list(const struct cluster *cluster, struct problem_list *ret)
{
	problem_list_init(ret);
	if (cluster->refusal[0])	/* there may be no broker to list it */
		problem_list_add(ret,
				 &(struct problem){ .code = PROBLEM_KUBERNETES_REFUSES, .detail = cluster->refusal },
				 -1, -1);
	for (const struct node *node = cluster->nodes; node; node = node->next)
		if (node->health)
			problem_list_merge(ret, &(struct describe_problems_response){
				.problems = node->health->list.v, .problems_n = node->health->list.n });
}

bool health_may_show(const struct control *control, const struct caller *caller, const char *cluster_arn,
		     const char *subject, const char *name)
{
	if (strcmp(subject, "client") == 0)
		return caller_may(control, caller,
				  &(struct caller_request){ "kafka-cluster:DescribeCluster", .resource = cluster_arn });
	if (strcmp(subject, "group") != 0)
		return true;
	const char *path = strstr(cluster_arn, ":cluster/");
	json_t *arn = json_sprintf("%.*s:group/%s/%s", (int)(path - cluster_arn), cluster_arn,
				   path + strlen(":cluster/"), name);
	const struct caller_request request = { "kafka-cluster:DescribeGroup", .resource = json_string_value(arn) };
	bool allowed = arn && caller_may(control, caller, &request);

	json_decref(arn);
	return allowed;
}

static json_t *integer_or_null(int64_t value)
{
	return value < 0 ? json_null() : json_integer(value);
}

json_t *health_to_json(const struct problem_list *list)
{
	json_t *details = json_array();

	for (int32_t i = 0; i < list->n; i++) {
		const listed_problem *p = &list->v[i];

		json_array_append_new(details, json_pack("{s:s?, s:s?, s:s?, s:s?, s:o, s:o, s:o, s:s?, s:s?, s:s}",
			"code", p->code.p, "severity", p->severity.p, "subject", p->subject.p, "name", p->name.p,
			"number", integer_or_null(p->number), "reported_by", integer_or_null(p->reporter),
			"since_ms", integer_or_null(p->since_ms), "message", p->message.p, "advice", p->advice.p,
			"scope", problem_is_of_application(p) ? "application" : "cluster"));
	}
	return details;
}
