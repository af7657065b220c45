/* tier_requests.c - see tier_requests.h. They only change the catalog; the tier processes do the rest. */
#include "meta/admin/tier_requests.h"

#include "base/minmax.h"
#include "meta/tiers.h"
#include "wire/kafka_error.h"

#define NODE_BYTES 1024
#define WAIT_MIN_MS 1000

static void describe_owner(struct control *x, struct describe_store_owner_response *ret)
{
	const struct meta_tier_owner *owner = meta_tier_owner(x->m);

	wire_init(&wire_describe_store_owner_response, ret);
	ret->term = (int64_t)owner->term;
	ret->is_taking_over = owner->take_over_until_ms > x->now_ms;
	ret->has_running_owner = owner->take_over == META_TAKE_OVER_REFUSED;
}

static void ask_for_take_over(struct control *x, const struct take_over_store_request *q,
			      struct take_over_store_response *ret)
{
	struct meta_tier_owner owner = *meta_tier_owner(x->m);
	int32_t wait_ms = max(q->wait_ms, WAIT_MIN_MS);
	struct buf value;

	wire_init(&wire_take_over_store_response, ret);
	bool uses_store = x->m->uses_tiering || x->m->backups;

	if (!uses_store || !conf_has_store(x->conf)) {
		ret->error_code = KAFKA_INVALID_REQUEST;
		ret->error_message = uses_store ? STR("This broker has no tiered storage bucket. Configure one "
						      "first.") :
						  STR("No topic of this cluster has ever been tiered.");
		return;
	}
	owner.take_over_until_ms = x->now_ms + min(wait_ms, META_TAKE_OVER_MAX_MS);
	owner.take_over = q->force ? META_TAKE_OVER_FORCED : META_TAKE_OVER_ASKED;
	buf_init(&value, NODE_BYTES);
	meta_put_tier_owner(&value, &owner);
	control_op(x, owner.version < 0 ? META_CREATE : META_SET, STR(META_TIER_OWNER_PATH), &value, owner.version);
}

static void add_loss(struct discard_tiered_records_response *ret, int32_t partition, struct str reason, int64_t start,
		     int64_t end)
{
	ret->losses[ret->losses_n++] =
		(struct discard_tiered_records_response_loss){ partition, reason, start, end - 1 };
}

static void accept_losses(struct meta_tier *node, int32_t partition, bool is_tiered,
			  struct discard_tiered_records_response *ret)
{
	int64_t kept_end = min(node->starts.highest, node->end);

	if (meta_tier_has_unreadable(node)) {
		add_loss(ret, partition, STR("unreadable"),
			 max(node->unreadable.start, node->start),
			 node->unreadable.end);
		node->accepted_end = node->unreadable.end;
	}
	if (!is_tiered && node->starts.reported != 0 && kept_end > node->start) {
		add_loss(ret, partition, STR("only_on_some_replicas"), node->start, kept_end);
		*node = kept_end < node->end ? *node : meta_tier_emptied(node, kept_end);
		node->start = kept_end;
	}
}

/* After each change of a partition, its replicas report their local starts anew (TIER-10). */
static bool awaits_reports(const struct control *x, const struct meta_topic *topic, int32_t only_partition)
{
	for (int32_t p = 0; p < topic->parts_n; p++) {
		const struct meta_tier *node = meta_tier(x->m, &topic->id, p);
		const struct meta_part *part = &topic->parts[p];

		if (!node || !meta_tier_has_segments(node) || (only_partition >= 0 && p != only_partition))
			continue;
		if (node->starts.reported != 0 && __builtin_popcount(node->starts.reported) < part->isr.n)
			return true;
	}
	return false;
}

static void discard_records(struct control *x, const struct discard_tiered_records_request *q,
			    struct discard_tiered_records_response *ret)
{
	const struct meta_topic *topic = meta_topic(x->m, q->topic);
	const char *setting = topic ? meta_conf_get(x->m, "topics", q->topic, "remote.storage.enable") : NULL;
	bool is_tiered = false;

	wire_init(&wire_discard_tiered_records_response, ret);
	if (!topic || topic->version < 0 || q->partition < -1 || q->partition >= topic->parts_n) {
		ret->error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
		ret->error_message = STR("There is no such topic or partition.");
		return;
	}
	is_tiered = setting && conf_parse_bool(str_of(setting), &is_tiered) && is_tiered;
	ret->losses = control_alloc(x, 2 * (size_t)topic->parts_n, sizeof *ret->losses);
	for (int32_t p = 0; p < topic->parts_n; p++) {
		const struct meta_tier *stored = meta_tier(x->m, &topic->id, p);
		int32_t before = ret->losses_n;
		struct buf value;

		if (!stored || (q->partition >= 0 && p != q->partition))
			continue;
		struct meta_tier node = *stored;

		if (!q->set_aside) {
			accept_losses(&node, p, is_tiered, ret);
		} else if (meta_tier_keeps_aside(&node)) {
			add_loss(ret, p, STR("set_aside"), -1, 0);
			meta_tier_discard_aside(&node);
		}
		if (ret->losses_n == before || q->validate_only)
			continue;
		buf_init(&value, NODE_BYTES);
		meta_put_tier(&value, &node);
		control_op(x, META_SET, meta_tier_path(&topic->id, p, control_alloc(x, META_PATH_MAX, 1)), &value,
			   stored->version);
	}
	/* Otherwise the command would say that there is nothing to give up, and the tier would stay. */
	if (ret->losses_n == 0 && !q->set_aside && !is_tiered && awaits_reports(x, topic, q->partition)) {
		ret->error_code = KAFKA_REPLICA_NOT_AVAILABLE;
		ret->error_message = STR("Not all replicas have reported their records yet. Try again.");
	}
}

void control_decide_tier_request(struct control *x, int16_t api_key, const void *request, void *response)
{
	if (api_key == KAFKA_DESCRIBE_STORE_OWNER)
		describe_owner(x, response);
	else if (api_key == KAFKA_TAKE_OVER_STORE)
		ask_for_take_over(x, request, response);
	else
		discard_records(x, request, response);
}
