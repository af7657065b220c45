/*
 * users.c - the members of groups and the transactions that use the topic which a take-back will replace. See steps.h.
 *
 * Both name the topic and not its id. After the exchange a member would go on in the restored topic from its position
 * in the present one, and a transaction would have its records in one topic and its marker in the other.
 */
#include "backup/steps.h"
#include "base/array.h"
#include "base/mutant.h"
#include "base/text.h"
#include "base/vector.h"
#include "wire/kafka_error.h"
#include "wire/kafka_gen.h"

#define LEAVE_VERSION 4
#define INIT_VERSION 4
#define POLL_MS 50
#define TRANSACTION_WAIT_MS 3000	/* for one that is about to end by itself */
#define SURVEY_MS 10000			/* for coordinators that are loading, and for their markers */
#define FENCING_TIMEOUT_MS 1		/* below every transaction.max.timeout.ms */
#define SHARDS_MAX 2000000
#define GROUPS_NAMED 3

struct user {
	char *name;			/* of the group, or the transactional id; owned, like the next one */
	char *member;			/* NULL: it is a transaction */
	bool is_streams;
	int32_t broker;			/* its coordinator */
};

struct survey {
	struct user *users;		/* the members of a group follow each other */
	uint32_t users_n, members, transactions;
	int64_t *producer_ids;		/* with pending offsets of the topic */
	int32_t producer_ids_n;
	bool *is_covered;		/* by shard */
	int32_t shards;
	bool is_closing;		/* on all brokers */
	bool is_complete;
};

static void release_survey(struct survey *survey)
{
	for (uint32_t i = 0; i < survey->users_n; i++) {
		mem_free(survey->users[i].name);
		mem_free(survey->users[i].member);
	}
	mem_free(survey->users);
	mem_free(survey->producer_ids);
	mem_free(survey->is_covered);
	*survey = (struct survey){ .users = NULL };
}

static char *copy_text(struct str text)
{
	return mem_strdup(text.len > 0 ? text.p : "", text.len > 0 ? (size_t)text.len : 0);
}

static void add_users(struct survey *survey, int32_t broker, const struct describe_topic_users_response *response)
{
	for (const struct describe_topic_users_response_member *m = response->members;
	     m < array_end(response->members, response->members_n); m++) {
		const struct user user = { copy_text(m->group), copy_text(m->id), m->is_streams, broker };

		vector_append(survey->users, survey->users_n, user);
		survey->members++;
	}
	for (int32_t i = 0; i < response->transactional_ids_n; i++) {
		const struct user user = { .name = copy_text(response->transactional_ids[i]), .broker = broker };

		vector_append(survey->users, survey->users_n, user);
		survey->transactions++;
	}
	for (int32_t i = 0; i < response->producer_ids_n; i++)
		vector_append(survey->producer_ids, survey->producer_ids_n, response->producer_ids[i]);
}

static void add_shards(struct survey *survey, const struct describe_topic_users_response *response)
{
	if (!survey->is_covered && response->shards >= 0 && response->shards <= SHARDS_MAX) {
		survey->shards = response->shards;
		survey->is_covered = mem_alloc((size_t)survey->shards + 1);
	}
	/* An internal topic is being created. */
	if (!survey->is_covered || response->shards != survey->shards) {
		survey->is_complete = false;
		return;
	}
	for (int32_t i = 0; i < response->loaded_shards_n; i++)
		if (response->loaded_shards[i] >= 0 && response->loaded_shards[i] < survey->shards)
			survey->is_covered[response->loaded_shards[i]] = true;
}

/* Replaces *survey. The transactions of the producers that it had are in the new one too. */
static bool ask_brokers(struct backup_restore *r, const struct present_topic *present, struct survey *survey)
{
	struct backup_source *s = &r->source;
	const struct describe_topic_users_request request = { str_of(r->topic), survey->producer_ids,
							      survey->producer_ids_n };
	struct survey next = { .is_closing = true, .is_complete = present->brokers_n > 0 };
	struct describe_topic_users_response response = { .error_code = KAFKA_NONE };
	int err = OK;

	for (int32_t i = 0; i < present->brokers_n; i++) {
		err = s->port->call_broker(s->port->ctx, present->brokers[i], KAFKA_DESCRIBE_TOPIC_USERS, 0, &request,
					   &response);
		if (err != OK || response.error_code != KAFKA_NONE)
			break;
		next.is_closing &= response.is_closing;
		add_shards(&next, &response);
		add_users(&next, present->brokers[i], &response);
	}
	for (int32_t i = 0; i < next.shards; i++)
		next.is_complete &= next.is_covered[i];
	release_survey(survey);
	*survey = next;
	if (err == OK && response.error_code == KAFKA_NONE)
		return true;
	return restore_fail_call(s, STR("looking up the topic's clients"), err, response.error_code, STR_NULL);
}

/* Waits before the next survey. False: the time is over. */
static bool pause_survey(struct backup_source *s, int64_t began_ms, const char *awaited)
{
	if (restore_is_late(s, began_ms + SURVEY_MS)) {
		(void)backup_fail(s, "`moldau health` shows the cluster's problems.", "%s", awaited);
		s->failure = FAILURE_TRANSIENT;
		return false;
	}
	backup_sleep(s, POLL_MS);
	return true;
}

static bool survey_all(struct backup_restore *r, const struct present_topic *present, bool needs_closing,
		       struct survey *survey)
{
	int64_t began_ms = r->source.port->now_ms(r->source.port->ctx);

	do {
		if (!ask_brokers(r, present, survey))
			return false;
		if (survey->is_complete && (survey->is_closing || !needs_closing))
			return true;
	} while (pause_survey(&r->source, began_ms, "some group or transaction coordinators are not available"));
	return false;
}

/* ---- the gate ---- */

static void note_members(struct backup_restore *r, const struct survey *survey)
{
	char names[300];
	struct text t = text_open(names, sizeof names);
	const char *last = NULL;
	uint32_t groups = 0;

	for (const struct user *u = survey->users; u < array_end(survey->users, survey->users_n); u++) {
		if (!u->member || (last && strcmp(last, u->name) == 0))
			continue;
		last = u->name;
		if (groups > 0 && groups <= GROUPS_NAMED)
			text_add(&t, ", ");
		if (groups <= GROUPS_NAMED)
			text_add(&t, groups < GROUPS_NAMED ? u->name : "and others");
		groups++;
	}
	if (groups > 0)
		restore_add_obstacle(r, "group_members",
				     "Groups that read the topic still have members: %s. Stop them, and wait until "
				     "`moldau groups list` shows them as Empty.",
				     names);
}

static bool has_transactions(const struct survey *survey)
{
	return survey->transactions > 0 || survey->producer_ids_n > 0;
}

static void note_transactions(struct backup_restore *r, const struct survey *survey)
{
	if (has_transactions(survey))
		restore_add_obstacle(r, "open_transactions",
				     "Open transactions include records or offsets of the topic. Stop their "
				     "producers, and wait until `moldau transactions list` shows none as Ongoing.");
}

bool restore_collect_users(struct backup_restore *r, const struct present_topic *present)
{
	struct survey survey = { .users = NULL };
	bool ok = survey_all(r, present, false, &survey);

	if (ok) {
		note_members(r, &survey);
		note_transactions(r, &survey);
	}
	release_survey(&survey);
	return ok;
}

/* ---- closing ---- */

static int remove_streams_member(struct backup_source *s, const struct user *u, int16_t *ret_code)
{
	struct streams_group_heartbeat_request request;
	struct streams_group_heartbeat_response response = { .error_code = KAFKA_NONE };

	wire_init(&wire_streams_group_heartbeat_request, &request);
	request.group_id = str_of(u->name);
	request.member_id = str_of(u->member);
	request.member_epoch = -1;
	int err = s->port->call_broker(s->port->ctx, u->broker, KAFKA_STREAMS_GROUP_HEARTBEAT, 0, &request, &response);

	*ret_code = response.error_code;
	return err;
}

static int remove_consumer(struct backup_source *s, const struct user *u, int16_t *ret_code)
{
	struct leave_group_request_member_identity member = { str_of(u->member), STR_NULL, STR_NULL };
	const struct leave_group_request request = { .group_id = str_of(u->name), .members = &member, .members_n = 1 };
	struct leave_group_response response = { .error_code = KAFKA_NONE };
	int err = s->port->call_broker(s->port->ctx, u->broker, KAFKA_LEAVE_GROUP, LEAVE_VERSION, &request, &response);

	*ret_code = response.error_code;
	if (err == OK && *ret_code == KAFKA_NONE && response.members_n == 1)
		*ret_code = response.members[0].error_code;
	return err;
}

/* The members join again, and then get no position until the exchange. */
static bool fence_members(struct backup_source *s, const struct survey *survey)
{
	for (const struct user *u = survey->users; u < array_end(survey->users, survey->users_n); u++) {
		int16_t code = KAFKA_NONE;
		int err = OK;

		if (u->member)
			err = u->is_streams ? remove_streams_member(s, u, &code) : remove_consumer(s, u, &code);
		if (err != OK || (code != KAFKA_NONE && code != KAFKA_UNKNOWN_MEMBER_ID))
			return restore_fail_call(s, str_of(u->name), err, code, STR_NULL);
	}
	return true;
}

/* As Kafka's fenceProducers() does. The next survey shows whether it has worked. */
static void abort_transactions(struct backup_source *s, const struct survey *survey)
{
	struct init_producer_id_request request;
	struct init_producer_id_response response;

	wire_init(&wire_init_producer_id_request, &request);
	request.transaction_timeout_ms = FENCING_TIMEOUT_MS;
	for (const struct user *u = survey->users; u < array_end(survey->users, survey->users_n); u++) {
		request.transactional_id = str_of(u->name);
		if (!u->member)
			(void)s->port->call_broker(s->port->ctx, u->broker, KAFKA_INIT_PRODUCER_ID, INIT_VERSION,
						   &request, &response);
	}
}

static bool await_transactions(struct backup_restore *r, const struct present_topic *present, struct survey *survey)
{
	struct backup_source *s = &r->source;
	int64_t began_ms = s->port->now_ms(s->port->ctx);

	while (has_transactions(survey)) {
		bool is_late = restore_is_late(s, began_ms + TRANSACTION_WAIT_MS);

		if (is_late && !r->is_forced) {
			note_transactions(r, survey);
			return restore_require_no_obstacles(r);
		}
		if (is_late)
			abort_transactions(s, survey);
		if (!pause_survey(s, began_ms, "the topic still has open transactions"))
			return false;
		if (!survey_all(r, present, true, survey))
			return false;
	}
	return true;
}

static bool dismiss_users(struct backup_restore *r, const struct present_topic *present, struct survey *survey)
{
	if (!survey_all(r, present, true, survey))
		return false;
	if (!r->is_forced)
		note_members(r, survey);
	if (!restore_require_no_obstacles(r))
		return false;
	if (!mutant(TAKE_BACK_SPARES_MEMBERS) && !fence_members(&r->source, survey))
		return false;
	return await_transactions(r, present, survey);
}

bool restore_await_closing(struct backup_restore *r)
{
	struct survey survey = { .users = NULL };
	struct describe_backup_response state;
	struct present_topic present;

	/* The list has to be as new as the closing, or it could lack a broker that has not heard of that. */
	if (!restore_describe(&r->source, true, &state) || !restore_find_present(r, &present))
		return false;
	bool ok = dismiss_users(r, &present, &survey);

	release_survey(&survey);
	return ok;
}
