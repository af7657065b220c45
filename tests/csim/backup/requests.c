/*
 * requests.c - see backups.h. The operator asks the cluster for a restore and goes away, asks again, asks for another
 * point, or cancels, while brokers and their tier processes are killed. What is reported as done must be what he has
 * asked for last (RESTORE-REQUEST).
 */
#include <signal.h>
#include <stdio.h>

#include "backups.h"
#include "base/assert.h"
#include "meta/restore_operations.h"
#include "wire/kafka_error.h"

#define ACTIONS_MAX 5
#define NAME_BYTES 64

static struct {
	struct start_restore_request request;	/* but for its time */
	const struct backups_plan *plans;
	const struct backups_plan *asked;	/* of the last request that was accepted; NULL: none was */
	struct restore_operation op;	/* as last heard */
	uint8_t op_bytes[1 << 16];
	uint64_t requests;
	char name[NAME_BYTES];
} operator;

static void keep_operation(struct bytes encoded)
{
	must((size_t)encoded.len <= sizeof operator.op_bytes);
	memcpy(operator.op_bytes, encoded.p, (size_t)encoded.len);
	must(restore_decode_operation((struct bytes){ operator.op_bytes, encoded.len }, &operator.op));
}

/* Returns Kafka's error. */
static int16_t ask(const struct backups_plan *plan, bool replaces)
{
	struct start_restore_request request = operator.request;
	struct start_restore_response response;

	operator.requests++;
	memcpy(request.id.b, &operator.requests, sizeof operator.requests);
	request.at_ms = plan->at_ms;
	request.time_option = plan->at_ms == 0 ? STR("") : str_of(plan == operator.plans ? "--at 1h" : "--at 2h");
	request.replaces_running = replaces;
	do
		backups_call(NULL, KAFKA_START_RESTORE, &request, &response);
	while (response.error_code == KAFKA_REQUEST_TIMED_OUT);
	trace("operator", "asks for %s at %lld%s: %s %.*s", operator.name, (long long)plan->at_ms,
	      replaces ? ", instead" : "", kafka_error_name(response.error_code), response.error_message.len,
	      response.error_message.len > 0 ? response.error_message.p : "");
	if (response.error_code != KAFKA_NONE)
		return response.error_code;
	world.result->counters[C_replaced_restores] += operator.asked && operator.asked != plan;
	operator.asked = plan;
	keep_operation(response.operation);
	return KAFKA_NONE;
}

static void cancel(void)
{
	struct cancel_restore_response response;

	do
		backups_call(NULL, KAFKA_CANCEL_RESTORE, &(struct cancel_restore_request){ operator.request.name },
			     &response);
	while (response.error_code == KAFKA_REQUEST_TIMED_OUT);
	trace("operator", "cancels %s: %s", operator.name, kafka_error_name(response.error_code));
	if (response.error_code != KAFKA_NONE)
		return;
	count(cancelled_restores);
	keep_operation(response.operation);
}

/* Mostly the runner's. */
static void kill_something(void)
{
	const struct meta_operation *node = meta_operation_by_name(world.meta, operator.request.name);
	int32_t runner = node && !one_in(4) ? node->op.runner : -1;
	struct broker *b = &world.brokers[runner > 0 ? (uint32_t)runner - 1 : random_below(world.n_brokers)];

	if (!b->running)
		return;
	if (one_in(2)) {
		broker_kill(b, 0, random_between(0, 3 * SECONDS));
		return;
	}
	for (struct child *c = b->children; c < b->children + b->policy.n; c++) {
		if (c->proc != PROC_TIER || !c->process.alive)
			continue;
		if (one_in(2))
			child_end(c, -SIGKILL);
		else
			host_pause(c->process.host, random_between(10 * MS, SECONDS));
	}
}

static void act(const struct backups_plan *other)
{
	backups_run_for(random_between(0, one_in(2) ? 30 * MS : 600 * MS));
	switch (random_below(6)) {
	case 0:
		(void)ask(operator.asked, false);
		break;
	case 1:
	case 2:
		(void)ask(operator.asked == operator.plans ? other : operator.plans, !one_in(3));
		break;
	case 3:
		cancel();
		break;
	default:
		kill_something();
	}
}

/* By the quorum, since a broker that lags would show an earlier operation of that name. */
static void await_end(void)
{
	for (;; backups_run_for(20 * MS)) {
		const struct meta_operation *node = meta_operation_by_id(world.meta, &operator.op.id);

		if (node)
			keep_operation(node->message);
		backups_await(node ? "the restore runs:" : "the quorum lacks the restore",
			      operator.op.error.len > 0 ? operator.op.error : operator.op.progress);
		if (node && !restore_is_running(&operator.op))
			return;
	}
}

static void begin(const struct backups_plan plans[2], const char *topic, const char *suffix)
{
	snprintf(operator.name, sizeof operator.name, "%s%s", topic, suffix);
	operator.plans = plans;
	operator.asked = NULL;
	operator.request =(struct start_restore_request){
		.topic = str_of(topic), .name = str_of(operator.name), .source_id = BACKUPS_ID, .taken_back = STR_NULL
	};
}

/* ---- the whole cluster ---- */

const struct backups_plan *backups_request_cluster(const struct backups_plan plans[2], bool is_clone, bool is_forced)
{
	/* Without a time, a request to a cluster that is restored already only adds the users. */
	const struct backups_plan *other = plans[0].at_ms > 0 ? &plans[1] : &plans[0];

	begin(plans, "", "");
	operator.request.is_clone = is_clone;
	operator.request.is_forced = is_forced;
	backups_await("the cluster refuses the restore", STR(""));
	while (ask(plans, false) != KAFKA_NONE)
		backups_run_for(300 * MS);
	for (uint32_t n = random_below(ACTIONS_MAX); n > 0; n--)
		act(other);
	/* Once it has topics of one point, a request for the other one fails. */
	for (await_end(); operator.op.stage != STAGE_DONE; await_end()) {
		const struct backups_plan *next = operator.asked;

		trace("operator", "the restore has %s: %.*s", restore_state_name(&operator.op), operator.op.error.len,
												operator.op.error.p);
		if (operator.op.stage == STAGE_FAILED)
			next = operator.asked == plans ? other : plans;
		while (ask(next, true) != KAFKA_NONE)
			backups_run_for(300 * MS);
	}
	count(requested_restores);
	return operator.asked;
}

/* ---- one topic ---- */

static bool has_topic(const struct backups_plan *plan, const struct topic *t)
{
	for (uint32_t i = 0; i < world.n_partitions; i++)
		if (world.partitions[i].topic == t && plan->is_planned[i])
			return true;
	return false;
}

static void check_done(const struct topic *t, const struct uuid *first_id, const struct backups_plan *present)
{
	const struct restore_operation *op = &operator.op;
	bool had_first = uuid_eq(&op->former_id, first_id);
	bool has_offsets = t == world.topics && str_eq(op->name, op->topic);
	char kept[NAME_BYTES];

	count(requested_topics);
	backups_check_topic(t, operator.name, operator.asked);
	if (has_offsets)
		backups_check_group(operator.asked);
	if (op->kept_name.len == 0 || !had_first)
		return;
	count(kept_topics);
	snprintf(kept, sizeof kept, "%.*s", op->kept_name.len, op->kept_name.p);
	backups_check_topic(t, kept, present);
}

static void check_cancelled(const struct topic *t)
{
	const struct restore_operation *op = &operator.op;
	const struct meta_topic *left = meta_topic(world.meta, op->name);

	if (op->report.len > 0)		/* it had released the topic */
		backups_check_topic(t, operator.name, operator.asked);
	else if (left ? !uuid_eq(&left->id, &op->former_id) : !uuid_is_zero(&op->former_id))
		violation("RESTORE-REQUEST", "a cancelled restore has left %s changed", operator.name);
}

void backups_request_topic(const struct backups_plan plans[2], const struct backups_plan *present)
{
	const struct topic *t = world.partitions[random_below(world.n_partitions)].topic;
	const struct meta_topic *first = meta_topic(world.meta, str_of(t->name));
	bool takes_back = backups.retention_ms == BACKUPS_WEEK_MS && !one_in(3);

	/* In its own backup, the newest point is by now one of the new cluster's. */
	const struct backups_plan *usable = plans[0].at_ms > 0 ? &plans[0] : &plans[1];

	if (!first || usable->at_ms == 0 || !has_topic(present, t) || !has_topic(usable, t) || !has_topic(&plans[1], t))
		return;
	const struct uuid first_id = first->id;

	begin(usable, t->name, takes_back ? "" : "-copy");
	if (takes_back)
		operator.request.taken_back = operator.request.name;
	backups_await("the cluster refuses the restore of", operator.request.name);
	while (ask(usable, false) != KAFKA_NONE)
		backups_run_for(300 * MS);
	for (uint32_t n = random_below(ACTIONS_MAX); n > 0; n--)
		act(&plans[1]);
	await_end();
	if (operator.op.stage == STAGE_DONE)
		check_done(t, &first_id, present);
	else if (operator.op.stage == STAGE_CANCELLED)
		check_cancelled(t);
	else if (operator.op.stage == STAGE_FAILED &&(operator.op.has_changed || !objects_have_losses()))
		violation("RESTORE-REQUEST", "the restore of %s fails: %.*s", operator.name, operator.op.error.len,
											     operator.op.error.p);
	for (uint32_t i = 0; i < world.meta->topics_n; i++)
		if (topic_is_restoring(world.meta->topics[i]->mirror))
			violation("RESTORE-REQUEST", "%s is left unfinished", world.meta->topics[i]->name);
}
