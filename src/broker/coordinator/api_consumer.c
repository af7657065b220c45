/* api_consumer.c - ConsumerGroupHeartbeat and ConsumerGroupDescribe (KIP-848), and the topics that such groups see. */
#include <stdatomic.h>
#include <stdio.h>

#include "base/conf.h"
#include "base/sip.h"
#include "broker/coordinator/api_group.h"
#include "broker/coordinator/pattern.h"
#include "broker/security.h"
#include "group/consumer.h"
#include "meta/group_config.h"
#include "meta/level.h"
#include "wire/kafka_error.h"

#define REGEX_MESSAGE_BYTES (PATTERN_ERROR_BYTES + 80)

/* ---- requests ---- */

static void refuse_protocol(struct greq *q)
{
	struct consumer_group_heartbeat_response response;

	wire_init(&wire_consumer_group_heartbeat_response, &response);
	response.error_code = KAFKA_UNSUPPORTED_VERSION;
	response.error_message =
		STR("The broker's group.coordinator.rebalance.protocols does not include consumer: use "
		    "group.protocol=classic.");
	api_answer(q, &response);
}

void api_consumer_heartbeat_run(struct greq *q, struct gshard *sh)
{
	struct consumer_heartbeat_op *op = api_room(q, 1, sizeof *op);

	if (!op) {
		groups_close(q);
		return;
	}
	op->request = q->msg;
	if (!shard_has_consumer_group(sh->s, op->request->group_id) &&
	    !group_protocol_is_offered(q->p->env->conf, "consumer")) {
		refuse_protocol(q);
		return;
	}
	shard_consumer_heartbeat(sh->s, &q->call.call, op);
}

void api_consumer_heartbeat_fail(struct greq *q, int16_t error)
{
	struct consumer_group_heartbeat_response response;

	wire_init(&wire_consumer_group_heartbeat_response, &response);
	response.error_code = error;
	api_answer(q, &response);
}

void api_consumer_describe(struct greq *q)
{
	struct consumer_group_describe_request *m = q->msg;
	int32_t n = api_distinct(q, m->group_ids, m->group_ids_n);
	struct consumer_group_describe_response response = { .groups_n = n };

	response.groups = api_room(q, n, sizeof *response.groups);
	for (int32_t i = 0; !q->full && i < n; i++) {
		struct consumer_group_describe_response_described_group *g = &response.groups[i];

		wire_init(&wire_consumer_group_describe_response_described_group, g);
		g->group_id = m->group_ids[i];
		struct gshard *sh = groups_shard(q->p, g->group_id, &g->error_code);

		if (!sh)
			continue;
		groups_barrier(q, sh);
		q->full |= shard_consumer_describe(sh->s, g->group_id, &q->arena, g) != OK;
		if (m->include_authorized_operations && !g->error_code)
			g->authorized_operations = GROUP_OPERATIONS;
	}
	api_answer(q, &response);
}

/* ---- the port ---- */

static bool topic_by_name(struct group_port *port, struct str name, struct group_topic *ret)
{
	struct image_topic t;

	if (!image_topic_by_name(groups_process_of(port)->im, name, &t))
		return false;
	*ret = (struct group_topic){ t.name, t.id, t.partitions, topic_is_restoring(t.mirror) };
	return true;
}

static bool topic_by_id(struct group_port *port, const struct uuid *id, struct group_topic *ret)
{
	struct image_topic t;

	if (!image_topic_by_id(groups_process_of(port)->im, id, &t))
		return false;
	*ret = (struct group_topic){ t.name, t.id, t.partitions, topic_is_restoring(t.mirror) };
	return true;
}

/* Most new images only move leaders, and must not make every group look at its topics again. */
static uint64_t hash_topics(struct gproc *p)
{
	static const struct sip_key key;
	struct image_topic t;

	if (p->topics_version != 0)
		return p->topics_version;
	struct sip hash = sip_begin(&key);

	for (uint32_t i = 0; i < image_topics(p->im); i++) {
		image_topic_at(p->im, i, &t);
		sip_more(&hash, &t.id, sizeof t.id);
		sip_more(&hash, &t.partitions, sizeof t.partitions);
	}
	return p->topics_version = sip_end(hash) | 1;
}

/* What a regular expression matches depends on the ACLs too. */
static uint64_t topics_version(struct group_port *port)
{
	struct gproc *p = groups_process_of(port);

	return hash_topics(p) + 2 * atomic_load(bell_word(p->env->bells, BELL_SECURITY_GEN));
}

static const char *check_regex(struct group_port *port, struct group_call *c, struct str expression)
{
	char why[PATTERN_ERROR_BYTES];
	struct pattern *pattern = pattern_compile(expression, why);
	char *message = pattern ? NULL : arena_alloc(c->arena, REGEX_MESSAGE_BYTES);

	(void)port;
	if (pattern) {
		pattern_free(pattern);
		return NULL;
	}
	if (!message)
		return "SubscribedTopicRegex is not a valid regular expression.";
	snprintf(message, REGEX_MESSAGE_BYTES, "SubscribedTopicRegex is not a valid regular expression: %s.", why);
	return message;
}

static void match_topics(struct group_port *port, struct group_call *c, struct str expression, void *ctx,
			 void (*on_match)(void *ctx, struct str topic))
{
	struct gproc *p = groups_process_of(port);
	struct pattern *pattern = pattern_compile(expression, NULL);
	struct bytes identity = ((struct gcall *)c)->q->identity;	/* as in Kafka, of the member that is asking */
	struct image_topic t;

	for (uint32_t i = 0; pattern && i < image_topics(p->im); i++) {
		image_topic_at(p->im, i, &t);
		if (!t.internal && pattern_matches(pattern, t.name) &&
		    security_allows(p->env, identity, ACL_DESCRIBE, ACL_TOPIC, t.name))
			on_match(ctx, t.name);
	}
	if (pattern && pattern_exhausted(pattern))
		p->env->log(p->env, LOG_WARN, "a group's regular expression is too expensive: it may miss topics", NULL,
			    "Use RE2's syntax, which has no lookarounds, or a shorter expression.");
	pattern_free(pattern);
}

/* ---- settings ---- */

/* The position of a name in a list of assignors, which may also give Kafka's class names; -1: it is absent. */
static int position_in(const char *list, const char *name, const char *class_name)
{
	const char *found = strstr(list, name);

	if (!found)
		found = strstr(list, class_name);
	return found ? (int)(found - list) : -1;
}

#define SMALL_GROUP_SIZE 20

void api_consumer_init(struct gproc *p)
{
	struct conf *c = p->env->conf;
	const char *policy = conf_str(c, "group.consumer.migration.policy");
	int uniform = position_in(conf_str(c, "group.consumer.assignors"), "uniform", "UniformAssignor");
	int range = position_in(conf_str(c, "group.consumer.assignors"), "range", "RangeAssignor");

	p->conf.consumer = (struct consumer_conf){
		.timeouts = { .session_ms = (int32_t)conf_int(c, "group.consumer.session.timeout.ms"),
			      .heartbeat_ms = (int32_t)conf_int(c, "group.consumer.heartbeat.interval.ms") },
		.max_size = (int32_t)conf_int(c, "group.consumer.max.size"),
		.uniform_enabled = uniform >= 0 || range < 0,
		.range_enabled = range >= 0,
		.range_is_default = range >= 0 && (uniform < 0 || range < uniform),
		.may_upgrade = strcmp(policy, "bidirectional") == 0 || strcmp(policy, "upgrade") == 0,
		.assignment_interval_ms = (int32_t)conf_int(c, "group.consumer.assignment.interval.ms"),
		.small_size = SMALL_GROUP_SIZE,
		.may_downgrade = strcmp(policy, "bidirectional") == 0 || strcmp(policy, "downgrade") == 0,
	};
	p->port.topic_by_name = topic_by_name;
	p->port.topic_by_id = topic_by_id;
	p->port.topics_version = topics_version;
	p->port.check_regex = check_regex;
	p->port.match_topics = match_topics;
}
