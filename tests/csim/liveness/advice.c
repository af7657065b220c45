/*
 * advice.c - an operator who reads `moldau health`, and runs the command that it names for an offline partition. The
 * command's decisions are the production code (controller/loss.h); each attempt here is one round of it.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "client/kafka.h"
#include "controller/loss.h"
#include "meta/backups.h"
#include "trial.h"
#include "wire/kafka_api.h"
#include "wire/problem_list.h"

#define COMMAND "`moldau brokers accept-loss "
#define TIMEOUT_MS 2000
#define RESPONSE_BYTES_MAX (1u << 20)

static struct {
	struct kafka_client *client;
	int32_t broker_id;
	bool is_busy;
	struct loss loss;
	struct survey survey;
	uint32_t next;			/* of the survey's partitions */
} operator;

static void give_up_next_partition(void *ctx, int err, const void *response)
{
	struct survey *s = &operator.survey;
	struct survey_call call;

	(void)ctx, (void)response;
	while (err == OK && operator.next<s->partitions_n) {
		const struct survey_partition *p = &s->partitions[operator.next++];

		if (!loss_gives_up(&operator.loss, s, p) || !loss_next_call(&operator.loss, s, p, &call))
			continue;
		count(advised_losses);
		kafka_client_send(operator.client, call.key, call.version, call.request, TIMEOUT_MS,
				  give_up_next_partition, NULL);
		return;
	}
	survey_release(s);
	operator.is_busy = false;
}

static int64_t find_committed_end(const struct survey_partition *lost)
{
	for (const struct partition *p = world.partitions; p < world.partitions + world.n_partitions; p++)
		if (p->index == lost->index && str_is(lost->topic, p->topic->name))
			return p->committed;
	return 0;
}

/* The command takes the ends from the groups and the backup. Here they are those of the history. */
static void raise_next_floor(void *ctx, int err, const void *response)
{
	const struct survey *s = &operator.survey;
	int64_t floors[PARTITIONS_MAX] = { 0 };

	(void)ctx, (void)response;
	while (err == OK && operator.next < s->partitions_n) {
		const struct survey_partition *lost = &s->partitions[operator.next++];
		const struct restore_backup_request step = {
			.step = RESTORE_FLOORS, .name = lost->topic, .floors = floors, .floors_n = lost->index + 1
		};
		int64_t end = find_committed_end(lost);

		if (end == 0 || !loss_gives_up(&operator.loss, s, lost))
			continue;
		floors[lost->index] = end;
		kafka_client_send(operator.client, KAFKA_RESTORE_BACKUP, 0, &step, TIMEOUT_MS, raise_next_floor, NULL);
		return;
	}
	operator.next = 0;
	give_up_next_partition(NULL, err, NULL);
}

static void continue_survey(void *ctx, int err, const void *response)
{
	struct survey_call call;

	(void)ctx;
	if (response && !survey_take(&operator.survey, response))
		violation("CLIENT-OK", "%s", operator.survey.error);
	operator.next = 0;
	if (err == OK && survey_next(&operator.survey, &call))
		kafka_client_send(operator.client, call.key, call.version, call.request, TIMEOUT_MS,
				  continue_survey, NULL);
	else
		raise_next_floor(NULL, err, NULL);
}

static bool is_about_offline_partition(const listed_problem *problem)
{
	return str_is(problem->code, "partition_offline") || str_is(problem->code, "partition_copy_missing") ||
	       str_is(problem->code, "partition_no_leader");
}

static void read_command(const listed_problem *problem)
{
	const char *command = strstr(problem->message.p, COMMAND);
	char *rest;

	command = command ? command : strstr(problem->advice.p, COMMAND);
	if (!command)
		violation("NO-DEAD-END", "health names no command for this: %s", problem->message.p);
	trace("operator", "runs %s", command);
	operator.loss =(struct loss){ .timeout_ms = TIMEOUT_MS };
	operator.loss.broker =(int32_t) strtol(command + strlen(COMMAND), &rest, 10);
	operator.loss.is_gone = strncmp(rest, " --gone`", strlen(" --gone`")) == 0;
}

static void on_health(void *ctx, int err, const void *response)
{
	struct problem_list list = { 0 };

	(void)ctx;
	if (err == OK)
		problem_list_merge(&list, response);
	const listed_problem *problem = list.v;

	while (problem < array_end(list.v, list.n) && !is_about_offline_partition(problem))
		problem++;
	operator.is_busy = problem<array_end(list.v, list.n);
	if (operator.is_busy) {
		read_command(problem);
		survey_init(&operator.survey, false);
		continue_survey(NULL, OK, NULL);
	}
	problem_list_release(&list);
}

static void ask_health(void *arg)
{
	struct sim_host *host = world.clients[0].host;
	const struct kafka_client_options options = {
		.net = &host->net,
		.loop = &host->loop,
		.clock = &world.sim.clock,
		.client_id = "moldau",
		.response_bytes_max = RESPONSE_BYTES_MAX,
	};

	(void)arg;
	if (!operator.client)
		operator.client = kafka_client_new(&options, str_of(world.brokers[operator.broker_id - 1].name), 9092);
	kafka_client_send(operator.client, KAFKA_DESCRIBE_PROBLEMS, 0,
			  &(struct describe_problems_request){ .with_cluster = true }, TIMEOUT_MS, on_health, NULL);
}

void advice_follow(int32_t broker_id)
{
	if (operator.is_busy)
		return;
	operator.is_busy = true;
	operator.broker_id = broker_id;
	process_run(&world.clients[0], ask_health, NULL);
}
