/* cutover.c - CheckMirror, PromoteMirror, ControlMirror and SetMirrorAccess. See request.h. */
#include "base/minmax.h"
#include "broker/mirror/check/inventory.h"
#include "broker/mirror/request.h"
#include "broker/mirror_status.h"
#include "wire/kafka_error.h"
#include "wire/reflect.h"

#define CHECK_WATCH_US 3000000		/* for producers */
#define PROMOTE_WATCH_US 1000000	/* shorter, since the applications are down */
#define TOPICS_PER_UPDATE 1000
#define KEPT_BYTES_MAX (64 << 10)	/* of findings in the definition */
#define KEPT_MAX 500

/* ---- CheckMirror ---- */

static bool is_promotion(const struct task *t)
{
	return ((const struct request *)t->owner)->api->key == KAFKA_PROMOTE_MIRROR;
}

static void choose_topics(struct task *t)
{
	const struct promote_mirror_request *promotion = request_message(t);
	const struct check_mirror_request *check = request_message(t);

	t->check.is_running = true;
	t->check.finds_left_behind = !is_promotion(t);
	if (is_promotion(t))
		topics_choose(t, promotion->topics, promotion->topics_n);
	else
		topics_choose(t, check->topics, check->topics_n);
}

static void watch_producers(struct task *t)
{
	task_pause(t, is_promotion(t) ? PROMOTE_WATCH_US : CHECK_WATCH_US);
}

#define CHECK_STEPS \
	task_open_source, survey_read_metadata, survey_read_settings, check_read_ends, check_list_transactions, \
		offsets_list_groups, offsets_list_local_groups, offsets_copy, access_read, \
		group_settings_list, group_settings_copy, inventory_read_broker_settings, \
		inventory_compare_broker_settings, inventory_compare_topic_settings, inventory_list_uncopied, \
		activity_find_recent, \
		activity_find_last, watch_producers, topics_request_statuses, topics_take_statuses, check_read_ends, \
		activity_read_ends, activity_compare_ends, check_judge, access_check

static void respond_with_findings(struct task *t)
{
	const struct check_mirror_request *request = request_message(t);
	struct check_mirror_response response = { .error_message = STR_NULL };

	if (t->error != KAFKA_NONE) {
		request_refuse(t->owner, t->error, "%s", t->message);
		return;
	}
	response.findings = check_list(t, &response.findings_n);
	inventory_describe(t, request->with_items, &response);
	request_respond(t->owner, &response);
}

/* ---- PromoteMirror ---- */

static enum mirror_topic_state wanted_topic_state(const struct task *t)
{
	return ((const struct promote_mirror_request *)request_message(t))->force ? MIRROR_TOPIC_STOPPING :
										    MIRROR_TOPIC_PROMOTING;
}

static bool is_to_advance(const struct task *t, const struct task_topic *topic)
{
	return topic->is_chosen && !uuid_is_zero(&topic->id) && topic->state < wanted_topic_state(t);
}

static bool has_finding(const struct mirror_definition *d, const struct mirror_definition_finding *wanted)
{
	for (int32_t i = 0; i < d->findings_n; i++)
		if (str_eq(d->findings[i].name, wanted->name) && str_eq(d->findings[i].message, wanted->message))
			return true;
	return false;
}

/* Those of earlier promotions of single topics follow, as far as there is room. */
static void keep_findings(struct task *t, struct mirror_definition *next)
{
	const struct mirror_definition *old = &t->definition->stored;
	int32_t n, earlier = old->promotion_end == PROMOTION_NOT_ENDED ? old->findings_n : 0, bytes = 0;
	const finding *found = check_list(t, &n);

	next->findings = task_alloc(t, KEPT_MAX, sizeof *next->findings);
	next->findings_n = 0;
	for (int32_t i = 0; i < n + earlier && next->findings_n < KEPT_MAX && bytes < KEPT_BYTES_MAX; i++) {
		struct mirror_definition_finding one = i < n ? FINDING_AS(mirror_definition, found[i]) :
							       old->findings[i - n];

		if (has_finding(next, &one))
			continue;
		next->findings[next->findings_n++] = one;
		bytes += one.name.len + one.message.len;
	}
}

/* A loss is the better reason to give, and a forced promotion cannot ask the source. */
static int32_t count_unconfirmed(struct task *t)
{
	const struct promote_mirror_request *r = request_message(t);

	if (!r->needs_all_carried_over || r->force || check_finds_loss(t))
		return 0;
	return inventory_count_harmful(t);
}

/* A request that is repeated changes nothing, since each change of the definition starts the manager's work anew. */
static void begin_promotion(struct task *t)
{
	const struct promote_mirror_request *r = request_message(t);
	struct mirror_definition next = t->definition->stored;
	int8_t wanted = r->force ? MIRROR_FORCED : MIRROR_PROMOTING;
	bool advances = t->chooses_all && next.state < wanted;

	for (int32_t i = 0; i < t->topics_n; i++)
		advances |= is_to_advance(t, t->topics[i]);
	if (!r->force && check_finds_loss(t))
		task_fail(t, KAFKA_POLICY_VIOLATION, "The promotion would lose records.");
	else if (!r->force && next.is_paused && advances)
		task_fail(t, KAFKA_INVALID_REQUEST, "The mirror is paused. Resume it first.");
	else if (advances && count_unconfirmed(t) > 0)
		task_fail(t, KAFKA_POLICY_VIOLATION,
			  "A topic, a group's offsets or an access restriction is not carried over.");
	if (t->error != KAFKA_NONE || !advances)
		return;
	if (t->chooses_all && next.state < wanted)
		next.state = wanted;
	keep_findings(t, &next);
	next.promotion_ms = mirror_wall_ms(t->process);
	next.promotion_timeout_ms = max(r->timeout_ms, 0);
	next.promotion_is_forced = r->force;
	next.promotion_end = PROMOTION_NOT_ENDED;
	update_definition(t, &next);
}

static void advance_topics(struct task *t)
{
	struct update_mirror_request *update = update_new(t, TOPICS_PER_UPDATE);

	for (; !t->chooses_all && t->cursor < t->topics_n && update->topics_n < TOPICS_PER_UPDATE; t->cursor++)
		if (is_to_advance(t, t->topics[t->cursor]))
			update_add_topic(update, t->topics[t->cursor])->state = (int8_t)wanted_topic_state(t);
	t->repeats = update->topics_n == TOPICS_PER_UPDATE;
	if (update->topics_n > 0)
		update_send(t, update, NULL, NULL);
}

static void choose_check(struct task *t)
{
	static task_step *const with_source[] = { NULL, CHECK_STEPS, begin_promotion, advance_topics, NULL };
	static task_step *const without_source[] = {
		NULL, topics_request_statuses, topics_take_statuses, check_judge, begin_promotion, advance_topics, NULL,
	};
	const struct promote_mirror_request *r = request_message(t);
	bool copies = t->chooses_all && t->definition->stored.state <= MIRROR_PROMOTING;

	for (int32_t i = 0; i < t->topics_n; i++)
		copies |= check_covers(t, t->topics[i]);
	if (r->checks && copies)	/* the first place stands for this step */
		t->step = r->force ? without_source : with_source;
}

static void respond_to_promotion(struct task *t)
{
	if (request_retry_if_stale(t))
		return;
	struct promote_mirror_response response = {
		.error_code = t->error, .error_message = t->error == KAFKA_NONE ? STR_NULL : str_of(t->message),
		.topics = task_alloc(t, (size_t)t->topics_n, sizeof *response.topics) };
	const finding *found = check_list(t, &response.findings_n);

	if (t->error == KAFKA_POLICY_VIOLATION)
		response.not_carried_over = count_unconfirmed(t);
	response.findings = task_alloc(t, (size_t)response.findings_n, sizeof *response.findings);
	for (int32_t i = 0; i < response.findings_n; i++)
		response.findings[i] = FINDING_AS(promote_mirror_response, found[i]);
	for (int32_t i = 0; i < t->topics_n && !t->chooses_all; i++)
		if (t->topics[i]->is_chosen)
			response.topics[response.topics_n++] = t->topics[i]->name;
	request_respond(t->owner, &response);
}

/* ---- ControlMirror ---- */

static void cancel_promotion(struct task *t, enum promotion_end why)
{
	if (!promotion_end(t, why))
		task_fail(t, KAFKA_INVALID_REQUEST, "No promotion is waiting for the source. A promotion cannot be "
						    "cancelled once its topics have stopped mirroring.");
}

static void set_paused(struct task *t, bool is_paused)
{
	struct mirror_definition next = t->definition->stored;

	if (next.state != MIRROR_ACTIVE)
		task_fail(t, KAFKA_INVALID_REQUEST, "The mirror is being promoted or deleted, or has been promoted.");
	next.is_paused = is_paused;
	if (t->error == KAFKA_NONE)
		update_definition(t, &next);
}

static void approve_topic(struct task *t, const struct control_mirror_request_topic *named,
			  struct update_mirror_request *update)
{
	const struct task_topic *topic = topics_find_local(t, named->name);

	if (!topic || topic->record.partings_n == 0) {
		task_fail(t, KAFKA_INVALID_REQUEST, "A topic is no longer being adopted.");
		return;
	}
	struct update_mirror_request_topic *wanted = update_add_topic(update, topic);

	wanted->approved_ends_n = topic->record.partings_n;
	wanted->approved_ends = task_alloc(t, (size_t)wanted->approved_ends_n, sizeof(int64_t));
	for (int32_t i = 0; i < named->partitions_n; i++) {
		const struct control_mirror_request_partition *p = &named->partitions[i];

		if (p->partition_index < 0 || p->partition_index >= wanted->approved_ends_n ||
		    p->own_from != topic->record.partings[p->partition_index])
			task_fail(t, KAFKA_INVALID_REQUEST, "The histories of %s diverge at a different offset.",
				  topic->name.p);
		else
			wanted->approved_ends[p->partition_index] = p->own_end;
	}
}

static void discard_own_records(struct task *t, const struct control_mirror_request *r)
{
	struct update_mirror_request *update = update_new(t, r->topics_n);

	for (int32_t i = 0; i < r->topics_n && t->error == KAFKA_NONE; i++)
		approve_topic(t, &r->topics[i], update);
	if (t->error == KAFKA_NONE)
		update_send(t, update, NULL, NULL);
}

static void control(struct task *t)
{
	const struct control_mirror_request *r = request_message(t);

	if (r->action == MIRROR_CANCEL || r->action == MIRROR_TIME_OUT)
		cancel_promotion(t, r->action == MIRROR_CANCEL ? PROMOTION_CANCELLED : PROMOTION_TIMED_OUT);
	else if (r->action == MIRROR_PAUSE || r->action == MIRROR_RESUME)
		set_paused(t, r->action == MIRROR_PAUSE);
	else if (r->action == MIRROR_DISCARD)
		discard_own_records(t, r);
	else
		task_fail(t, KAFKA_INVALID_REQUEST, "The action %d is not known.", r->action);
}

/* ---- SetMirrorAccess ---- */

static void set_access(struct task *t)
{
	struct mirror_definition next = t->definition->stored;

	next.copies_access = ((const struct set_mirror_access_request *)request_message(t))->copy_access;
	if (!next.copies_access) {
		next.acls.len = next.quotas.len = 0;
		next.access_checksum = 0;
	}
	if (t->error == KAFKA_NONE)
		update_definition(t, &next);
}

void cutover_serve(struct request *q)
{
	static task_step *const check_steps[] = { topics_load, choose_topics, CHECK_STEPS, NULL };
	static task_step *const promote_steps[] = {
		topics_load, choose_topics, choose_check, begin_promotion, advance_topics, NULL,
	};
	static task_step *const control_steps[] = { topics_load, control, NULL };
	static task_step *const access_steps[] = { set_access, NULL };
	struct str name = reflect_str(reflect_of(q->api->request, 0, q->message), "name");

	if (q->api->key == KAFKA_CHECK_MIRROR)
		request_run_on_mirror(q, name, check_steps, respond_with_findings);
	else if (q->api->key == KAFKA_PROMOTE_MIRROR)
		request_run_on_mirror(q, name, promote_steps, respond_to_promotion);
	else
		request_run_on_mirror(q, name, q->api->key == KAFKA_CONTROL_MIRROR ? control_steps : access_steps,
				      request_finish_change);
}
