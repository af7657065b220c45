/* errors.c - see errors.h. */
#include "broker/worker/traffic/errors.h"

#include "base/crc32c.h"
#include "broker/worker/relay.h"
#include "broker/worker/traffic/ledger.h"
#include "broker/worker/traffic/reasons.h"
#include "broker/worker/worker.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"
#include "wire/response_errors.h"

#define ERRORS_OF_RESPONSE 8		/* one with thousands must not hold up the loop */
#define SCRATCH_CHUNK 4096
#define SCRATCH_MAX ((size_t)4 << 20)
#define LISTING_BYTES_MAX (256 << 10)	/* a larger one lists everything, and has no error of the client's */

/* ---- which errors count ---- */

static bool is_step_of_protocol(int16_t key, int16_t code)
{
	switch (code) {
	case KAFKA_MEMBER_ID_REQUIRED:
	case KAFKA_CONCURRENT_TRANSACTIONS:
	case KAFKA_ELECTION_NOT_NEEDED:
	case KAFKA_OPERATION_NOT_ATTEMPTED:	/* another entry has the cause */
		return true;
	case KAFKA_REBALANCE_IN_PROGRESS:
		return key == KAFKA_HEARTBEAT;
	case KAFKA_UNSUPPORTED_VERSION:
		return key == KAFKA_API_VERSIONS;
	case KAFKA_GROUP_ID_NOT_FOUND:		/* clients then ask for a classic group */
		return key == KAFKA_CONSUMER_GROUP_DESCRIBE;
	default:
		return false;
	}
}

static bool is_denial(int16_t code)
{
	return code == KAFKA_TOPIC_AUTHORIZATION_FAILED || code == KAFKA_GROUP_AUTHORIZATION_FAILED ||
	       code == KAFKA_CLUSTER_AUTHORIZATION_FAILED || code == KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
}

static bool is_explained(const struct req *q, int16_t code)
{
	if (is_denial(code))
		return q->errors.has_denial;
	return q->errors.has_login || (q->errors.has_batch && !kafka_error_retriable(code));
}

/* Healthy clients get these now and then, at a failover, a rebalance or their start. */
static bool may_be_harmless(int16_t code)
{
	switch (code) {
	case KAFKA_REBALANCE_IN_PROGRESS:
	case KAFKA_STALE_MEMBER_EPOCH:
	case KAFKA_UNRELEASED_INSTANCE_ID:
	case KAFKA_TOPIC_ALREADY_EXISTS:
	case KAFKA_GROUP_ID_NOT_FOUND:
	case KAFKA_UNKNOWN_SUBSCRIPTION_ID:
		return true;
	case KAFKA_CORRUPT_MESSAGE:
		return false;
	default:
		return kafka_error_retriable(code);
	}
}

/* The command prints its errors itself, and finds out what exists by asking for it. */
static bool is_recorded(const struct req *q)
{
	const struct conn_traffic *traffic = q->conn ? &q->conn->traffic : NULL;

	if (!traffic || !traffic->is_identified || traffic->is_internal)
		return false;
	if (q->api->key == KAFKA_PRODUCE || q->api->key == KAFKA_FETCH || !traffic->client)
		return true;
	return !str_is(ledger_name_str(&traffic->client->who.client_id), LEDGER_COMMAND_CLIENT_ID);
}

/* ---- what an error is about ---- */

static bool is_about_topic(int16_t code)
{
	return code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION || code == KAFKA_TOPIC_AUTHORIZATION_FAILED;
}

/* Null: the request does not begin with this field. */
static struct str leading_name(const struct req *q, const char *field)
{
	const struct wire_type *type = q->api->request;

	if (!q->body || q->api->key == KAFKA_PRODUCE || reflect_field(type, q->version, field) != type->fields)
		return STR_NULL;
	return relay_first_string(q);
}

/* It names only one, because the ACLs of that one decide who sees the refusal. */
static void choose_subject(const struct req *q, const struct response_error *error, struct refused_request *ret)
{
	struct str topic = error->topic.len > 0 ? error->topic : str_of(""), group = error->group;
	struct str transaction = error->transactional_id;
	struct image_topic found;

	if (topic.len == 0 && q->w->im && image_topic_by_id(q->w->im, &error->topic_id, &found))
		topic = found.name;
	if (group.len <= 0)
		group = leading_name(q, "group_id");
	if (transaction.len <= 0)
		transaction = leading_name(q, "transactional_id");
	ret->resource = ACL_TOPIC;
	ret->name = topic;
	if (topic.len > 0 && is_about_topic(error->code))
		return;
	if (group.len > 0) {
		ret->resource = ACL_GROUP;
		ret->name = group;
	} else if (transaction.len > 0) {
		ret->resource = ACL_TRANSACTIONAL_ID;
		ret->name = transaction;
	}
}

static void note_error(void *ctx, const struct response_error *error)
{
	struct req *q = ctx;
	struct req_errors *state = &q->errors;
	struct refused_request refused = { .code = error->code, .may_be_harmless = may_be_harmless(error->code) };

	if (state->noted == ERRORS_OF_RESPONSE || is_step_of_protocol(q->api->key, error->code) ||
	    is_explained(q, error->code))
		return;
	if (error->code == KAFKA_UNKNOWN_TOPIC_ID)
		stale_client_note_refusal(q, &error->topic_id);
	choose_subject(q, error, &refused);
	uint32_t name = crc32c(0, refused.name.p, (size_t)refused.name.len);

	if (error->code == state->last_code && name == state->last_name)
		return;			/* another partition of the same topic */
	state->noted++;
	state->last_code = error->code;
	state->last_name = name;
	reasons_note_error(q, &refused);
}

/* ---- responses ---- */

static bool is_worth_decoding(const struct req *q, const struct reply *reply)
{
	if (q->errors.are_none || q->api->key == KAFKA_FETCH || !wire_has(q->api->response, q->version))
		return false;
	return q->api->key != KAFKA_METADATA || reply->buf.len <= LISTING_BYTES_MAX;
}

void errors_note_response(struct req *q, const struct reply *reply)
{
	if (!is_worth_decoding(q, reply) || !is_recorded(q))
		return;
	const struct wire_type *type = q->api->response;
	size_t header = 8 + (size_t)kafka_response_header_version(q->api, q->version);
	struct arena *scratch = &q->w->errors_arena;

	if (scratch->max == 0)
		arena_init(scratch, SCRATCH_CHUNK, SCRATCH_MAX);
	void *response = arena_alloc(scratch, type->size);

	if (response && reply->buf.len >= header &&
	    wire_decode_some(type, q->version, reply->buf.p + header, reply->buf.len - header, scratch, response,
			     NULL) == OK)
		response_errors_visit(reflect_of(type, q->version, response), note_error, q);
	arena_reset(scratch);
}

void errors_note_partition(struct req *q, struct str topic, const struct uuid *topic_id, int16_t code)
{
	if (is_recorded(q))
		note_error(q, &(struct response_error){ code, topic, STR_NULL, STR_NULL, *topic_id });
}
