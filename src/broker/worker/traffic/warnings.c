/* warnings.c - see warnings.h. */
#include "broker/worker/traffic/warnings.h"

#include "base/conf.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "broker/problems.h"
#include "broker/worker/worker.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"

#define SHORT_PAUSE_MS 15000		/* for errors that healthy clients get now and then */
#define MISSED_HOLD_MAX_MS 600000

static int64_t window_ms(const struct worker *w)
{
	return conf_int(w->env->conf, "group.stall.warning.ms");
}

static struct str name_client(const struct ledger_who *who)
{
	return who->client_id.len > 0 ? ledger_name_str(&who->client_id) : str_of(who->address);
}

static bool has_default_java_id(const struct ledger_refusal *refusal)
{
	struct str id = ledger_name_str(&refusal->who.client_id);
	int64_t number;

	return str_skip_prefix(&id, "producer-") && conf_parse_int(id, &number);
}

/* An application that opens a new Java producer after each error has another client id each time. */
static bool continue_earlier_producer(const struct ledger *l, struct ledger_refusal *kept)
{
	if (kept->recurrence.times > 0 || !has_default_java_id(kept))
		return false;
	for (uint32_t i = 0; i < l->refusals_n; i++) {
		const struct ledger_refusal *other = l->refusals[i];

		if (other->recurrence.last_ms <= kept->recurrence.last_ms || !has_default_java_id(other))
			continue;
		if (strcmp(other->who.address, kept->who.address) == 0 && strcmp(other->message, kept->message) == 0)
			kept->recurrence = other->recurrence;
	}
	return kept->recurrence.times > 0;
}

static void count_refusal(struct worker *w, struct ledger_refusal *kept, struct str name, const char *cause,
			  uint32_t pause_ms)
{
	if (continue_earlier_producer(w->ledger, kept))
		name = str_of(kept->who.address);
	uint32_t hold_ms = problem_recur(&kept->recurrence, worker_now_us(w) / 1000, pause_ms, window_ms(w));

	if (hold_ms > 0)
		hold_problem(w->env, &(struct problem){ PROBLEM_CLIENT_REFUSED, name, -1, cause, hold_ms });
}

/* Its client id is a stranger's text, and could be another one each time. */
void warnings_note_connection(struct worker *w, struct ledger_refusal *kept, const char *cause)
{
	count_refusal(w, kept, str_of(kept->who.address), cause, PROBLEM_PAUSE_MS);
}

/* Tools and frameworks try the other requests to see what they may do, and work without them. */
static bool is_needed_for_records(const struct req *q)
{
	if (q->conn->traffic.is_internal)
		return false;
	switch (q->api->key) {
	case KAFKA_PRODUCE:
	case KAFKA_FETCH:
	case KAFKA_METADATA:
	case KAFKA_FIND_COORDINATOR:
	case KAFKA_OFFSET_COMMIT:
	case KAFKA_JOIN_GROUP:
	case KAFKA_SYNC_GROUP:
	case KAFKA_HEARTBEAT:
	case KAFKA_CONSUMER_GROUP_HEARTBEAT:
	case KAFKA_STREAMS_GROUP_HEARTBEAT:
	case KAFKA_SHARE_GROUP_HEARTBEAT:
	case KAFKA_SHARE_FETCH:
	case KAFKA_SHARE_ACKNOWLEDGE:
	case KAFKA_INIT_PRODUCER_ID:
	case KAFKA_ADD_PARTITIONS_TO_TXN:
	case KAFKA_ADD_OFFSETS_TO_TXN:
	case KAFKA_TXN_OFFSET_COMMIT:
	case KAFKA_END_TXN:
		return true;
	default:
		return false;
	}
}

void warnings_note_request(const struct req *q, struct ledger_refusal *kept, const char *cause)
{
	if (is_needed_for_records(q))
		count_refusal(q->w, kept, name_client(&kept->who), cause, PROBLEM_PAUSE_MS);
}

/* The longest pause after which the error still counts as the same trouble. 0: it is never a warning. */
static uint32_t find_pause_ms(const struct ledger_refusal *kept, int16_t code)
{
	switch (code) {
	case KAFKA_UNKNOWN_MEMBER_ID:		/* a member can get these in each step of a deployment */
	case KAFKA_ILLEGAL_GENERATION:
	case KAFKA_FENCED_MEMBER_EPOCH:
	case KAFKA_UNRELEASED_INSTANCE_ID:
	case KAFKA_UNKNOWN_TOPIC_OR_PARTITION:	/* clients go on asking about a deleted topic every few minutes */
	case KAFKA_NOT_ENOUGH_REPLICAS:		/* for ever, if a topic has fewer than its min.insync.replicas */
		return SHORT_PAUSE_MS;
	default:
		/* What a retry can cure is the cluster's fault, and has a problem of its own. */
		return kept->may_be_harmless ? 0 : PROBLEM_PAUSE_MS;
	}
}

void warnings_note_error(const struct req *q, struct ledger_refusal *kept, int16_t code)
{
	uint32_t pause_ms = find_pause_ms(kept, code);

	if (pause_ms > 0 && is_needed_for_records(q))
		count_refusal(q->w, kept, name_client(&kept->who), kafka_error_name(code), pause_ms);
}

void warnings_note_out_of_range(const struct req *q, int64_t offset, int64_t log_start)
{
	const struct ledger_client *client = q->conn ? q->conn->traffic.client : NULL;

	/* Many applications ask for offset 0 when they mean the start. */
	if (!client || offset <= 0 || offset >= log_start || window_ms(q->w) == 0)
		return;
	/* The command, the console, mirrors and channels report their gaps themselves. */
	if (str_has_prefix(name_client(&client->who), STR(LEDGER_COMMAND_CLIENT_ID)))
		return;
	hold_problem(q->w->env, &(struct problem){ PROBLEM_CLIENT_MISSED_RECORDS, name_client(&client->who), -1, NULL,
						   (uint32_t)min(window_ms(q->w), MISSED_HOLD_MAX_MS) });
}
