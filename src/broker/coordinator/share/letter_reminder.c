/*
 * letter_reminder.c - a group's coordinator watches its dead letters; see share_letters.h.
 *
 * A leader reads a partition's state only when a consumer asks for the partition. After a failover, the letters of a
 * group without members would wait for its next consumer, and their records might expire meanwhile. So the coordinator
 * opens and closes a share session for each partition whose waiting records make no progress.
 */
#include <stdio.h>

#include "broker/coordinator/share/share_letters.h"
#include "broker/inter_broker.h"
#include "broker/problems.h"
#include "group/share.h"

#define ROUND_US UINT64_C(2000000)
#define HOLD_MS 5000			/* more than two rounds */
#define SHARE_VERSION 1			/* of both requests */
#define CLOSE_EPOCH (-1)
#define REQUEST_PARTITIONS_MAX 500
#define REQUEST_TIMEOUT_MS 10000
#define RESPONSE_BYTES_MAX (UINT32_C(1) << 20)

struct letter_reminder {		/* a connection to one leader, while it has requests */
	struct letter_reminder *next;
	struct gproc *p;
	int32_t broker;
	struct kafka_client *client;
	int32_t requests;		/* without a response */
	uint64_t round_us;		/* in which it was opened */
	/* Of the group whose turn it is: */
	struct share_fetch_request_fetch_topic topics[REQUEST_PARTITIONS_MAX];
	struct share_fetch_request_fetch_partition partitions[REQUEST_PARTITIONS_MAX];
	int32_t partitions_n;
};

static void free_reminder(struct letter_reminder *reminder)
{
	struct letter_reminder **link = &reminder->p->share.reminders;

	while (*link != reminder)
		link = &(*link)->next;
	*link = reminder->next;
	kafka_client_free(reminder->client);
	mem_free(reminder);
}

/* Whether it has helped shows in the partition's state. */
static void on_response(void *ctx, int err, const void *response)
{
	struct letter_reminder *reminder = ctx;

	(void)response;
	if (err || --reminder->requests == 0)
		free_reminder(reminder);
}

/* NULL: the broker has no address, or has not responded to an earlier round yet. */
static struct letter_reminder *open_reminder(struct gproc *p, int32_t broker)
{
	struct letter_reminder *reminder = p->share.reminders;

	while (reminder && reminder->broker != broker)
		reminder = reminder->next;
	if (reminder)
		return reminder->round_us == p->share.reminded_us ? reminder : NULL;
	struct kafka_client *client =
		inter_broker_client(p->env, p->im, broker, "moldau-dead-letters", RESPONSE_BYTES_MAX);

	if (!client)
		return NULL;
	reminder = mem_alloc(sizeof *reminder);
	reminder->next = p->share.reminders;
	reminder->p = p;
	reminder->broker = broker;
	reminder->client = client;
	reminder->round_us = p->share.reminded_us;
	p->share.reminders = reminder;
	return reminder;
}

static void add_partition(void *ctx, const struct uuid *topic_id, int32_t partition)
{
	struct gproc *p = ctx;
	struct image_topic topic;
	struct image_part part;

	if (!image_topic_by_id(p->im, topic_id, &topic) || !image_part(p->im, &topic, partition, &part))
		return;
	struct letter_reminder *reminder = open_reminder(p, part.leader);

	if (!reminder || reminder->partitions_n == REQUEST_PARTITIONS_MAX)
		return;
	int32_t at = reminder->partitions_n++;

	reminder->partitions[at].partition_index = partition;
	reminder->topics[at] = (struct share_fetch_request_fetch_topic){ *topic_id, &reminder->partitions[at], 1 };
}

/* The session asks for no records. */
static void send_reminder(struct letter_reminder *reminder, struct str group)
{
	char member[48];

	snprintf(member, sizeof member, "moldau-dead-letters-%d", reminder->p->env->node_id);
	struct share_fetch_request open = {
		.group_id = group,
		.member_id = str_of(member),
		.topics = reminder->topics,
		.topics_n = reminder->partitions_n,
	};
	struct share_acknowledge_request close = {
		.group_id = group,
		.member_id = open.member_id,
		.share_session_epoch = CLOSE_EPOCH,
	};

	kafka_client_send(reminder->client, KAFKA_SHARE_FETCH, SHARE_VERSION, &open, REQUEST_TIMEOUT_MS, on_response,
			  reminder);
	kafka_client_send(reminder->client, KAFKA_SHARE_ACKNOWLEDGE, SHARE_VERSION, &close, REQUEST_TIMEOUT_MS,
			  on_response, reminder);
	reminder->requests += 2;
	reminder->partitions_n = 0;
}

/* The operator should learn of it before the first record fails. */
static void report_settings(struct gproc *p, struct str group)
{
	char why[PROBLEM_DETAIL_BYTES];
	struct text t = text_open(why, sizeof why);
	struct image_dead_letters conf;
	struct image_topic topic;

	if (!letters_are_supported(p))
		hold_problem(p->env, &(struct problem){ PROBLEM_DEAD_LETTERS_OFF, group, -1, NULL, HOLD_MS });
	else if (image_dead_letters(p->im, group, &conf) && letter_target_find(p, &conf, &topic, &t) == TARGET_REFUSED)
		hold_problem(p->env, &(struct problem){ PROBLEM_DEAD_LETTERS_BLOCKED, group, -1, why, HOLD_MS });
}

static void check_group(struct gproc *p, struct str group)
{
	int16_t error;
	struct gshard *sh = groups_shard(p, group, &error);

	if (!sh)
		return;
	if (shard_share_has_members(sh->s, group))
		report_settings(p, group);
	shard_share_visit_waiting(sh->s, group, add_partition, p);
	for (struct letter_reminder *reminder = p->share.reminders; reminder; reminder = reminder->next)
		if (reminder->partitions_n > 0)
			send_reminder(reminder, group);
}

void letter_reminders_tick(struct gproc *p)
{
	uint64_t now = p->env->clock->mono_us(p->env->clock);
	char room[GROUP_CONFIG_KEY_MAX];
	uint32_t cursor = 0;

	if (!p->im || now - p->share.reminded_us < ROUND_US)
		return;
	p->share.reminded_us = now;
	for (struct str group; (group = image_next_dead_letter_group(p->im, &cursor, room)).len >= 0;)
		check_group(p, group);
}

void letter_reminders_stop(struct gproc *p)
{
	while (p->share.reminders)
		free_reminder(p->share.reminders);
}
