/* consumer.c - the members of a consumer group: heartbeats, reconciliation, timeouts; see consumer.h. */
#include "base/assert.h"
#include "base/mutant.h"
#include "group/consumer_state.h"
#include "wire/kafka_error.h"

#define FIRST_EPOCH 1			/* of a group without members, as in Kafka */
#define REMOVAL_RETRY_MS 1000		/* if the write that removes an expired member fails */

typedef struct consumer_group_heartbeat_request heartbeat_request;

static struct consumer_timeouts timeouts_of(const struct shard *s, struct str group)
{
	struct consumer_timeouts timeouts = s->conf->consumer.timeouts;

	if (s->port->group_timeouts)
		s->port->group_timeouts(s->port, group, &timeouts);
	return timeouts;
}

static int32_t session_timeout_ms(const struct consumer_member *m)
{
	const classic_metadata *classic = m->metadata.classic_member_metadata;

	return classic ? classic->session_timeout_ms : timeouts_of(m->g->s, m->g->id).session_ms;
}

/* ---- leaving ---- */

void consumer_note_removal(const struct consumer_member *m, enum rebalance_cause cause, const struct group_call *c,
			   struct str reason)
{
	rebalance_note_write(m->g->s, m->g->id, &(struct rebalance_event){
		.cause = cause, .member = m->id, .client_id = m->metadata.client_id,
		.client_host = m->metadata.client_host, .reason = reason, .session_ms = session_timeout_ms(m),
		.poll_interval_ms = m->metadata.rebalance_timeout_ms, .joined_ms = m->joined_ms,
		.correlation = c ? c->correlation : 0 });
}

void consumer_remove_members(struct group *g, struct consumer_member *const *members, int32_t n)
{
	struct consumer_group *cg = g->consumer;

	if (consumer_downgrade(g, members, n))
		return;
	consumer_write_epoch(g->s, g->id, cg->epoch + 1, cg->metadata_hash);
	for (int32_t i = 0; i < n; i++)
		consumer_write_member_gone(g->s, members[i]);
	if ((uint32_t)n == cg->members.n)
		consumer_write_assignment_epoch(g->s, g->id, cg->epoch + 1);
}

static void expire(struct consumer_member *m, struct gtimer *timer, enum rebalance_cause cause)
{
	timers_set(&m->g->s->timers, timer, m->g->s->mono + REMOVAL_RETRY_MS);
	consumer_remove_members(m->g, &m, 1);
	consumer_note_removal(m, cause, NULL, STR_NULL);
}

static void on_session_timeout(struct gtimer *timer)
{
	expire(SMAP_OF(timer, struct consumer_member, session_timer), timer, REBALANCE_SESSION_TIMEOUT);
}

static void on_rebalance_timeout(struct gtimer *timer)
{
	expire(SMAP_OF(timer, struct consumer_member, rebalance_timer), timer, REBALANCE_TIMEOUT);
}

void consumer_restart_session(struct consumer_member *m)
{
	struct shard *s = m->g->s;

	m->heard_ms = s->mono;
	m->session_timer.fire = on_session_timeout;
	timers_set(&s->timers, &m->session_timer, s->mono + session_timeout_ms(m));
}

void consumer_start_rebalance_timer(struct consumer_member *m)
{
	m->rebalance_timer.fire = on_rebalance_timeout;
	timers_set(&m->g->s->timers, &m->rebalance_timer, m->g->s->mono + m->metadata.rebalance_timeout_ms);
}

/* ---- joining ---- */

bool consumer_same_subscription(const member_metadata_value *a, const member_metadata_value *b)
{
	if (a->subscribed_topic_names_n != b->subscribed_topic_names_n ||
	    !str_eq(a->subscribed_topic_regex, b->subscribed_topic_regex) ||
	    !str_eq(a->server_assignor, b->server_assignor))
		return false;
	for (int32_t i = 0; i < a->subscribed_topic_names_n; i++)
		if (!str_eq(a->subscribed_topic_names[i], b->subscribed_topic_names[i]))
			return false;
	return true;
}

bool consumer_update_member(struct shard *s, const struct group_call *c, struct str group, struct str member,
			    const member_metadata_value *metadata, struct str reason)
{
	const struct group *g = group_find(s, group);
	const struct consumer_group *cg = g ? g->consumer : NULL;
	const struct consumer_member *m = consumer_member_find(g, member);

	if (m && consumer_same_metadata(m, metadata))
		return false;
	if (!m || !consumer_same_subscription(&m->metadata, metadata)) {
		consumer_write_epoch(s, group, (cg ? cg->epoch : FIRST_EPOCH) + 1, cg ? cg->metadata_hash : 0);
		rebalance_note_write(s, group, &(struct rebalance_event){
			.cause = m ? REBALANCE_SUBSCRIPTION : REBALANCE_JOINED, .member = member,
			.client_id = metadata->client_id, .client_host = metadata->client_host, .reason = reason,
			.correlation = c->correlation });
	}
	consumer_write_member(s, group, member, metadata);
	return true;
}

/* A copy whose partitions may be committed with any epoch: the member starts again from epoch 0. */
static struct partition_set without_epochs(const struct partition_set *set)
{
	struct partition_set copy = { 0 };

	for (int32_t i = 0; i < set->n; i++)
		partition_set_add(&copy, (struct set_partition){ set->v[i].topic, set->v[i].partition, 0 });
	return copy;
}

/* A process that has gone owns nothing any more, so what it was revoking is released. */
static void write_static_assignment(const struct consumer_member *m, struct str id, int32_t epoch)
{
	struct member_assignment next = {
		.epoch = epoch, .previous_epoch = epoch == 0 ? 0 : m->current.epoch, .state = MEMBER_STABLE,
		.assigned = without_epochs(&m->current.assigned),
	};

	consumer_write_current(m->g->s, m->g->id, id, &next);
	partition_set_release(&next.assigned);
}

void consumer_replace_static(const struct consumer_member *old, struct str id)
{
	struct group *g = old->g;

	if (!str_eq(old->id, id)) {
		consumer_write_member_gone(g->s, old);
		consumer_write_member(g->s, g->id, id, &old->metadata);
		consumer_write_target(g->s, g->id, id, &old->target);
	}
	write_static_assignment(old, id, 0);
}

/* ---- reconciliation ---- */

static bool may_own_any(const struct partition_set *owned, const struct partition_set *partitions)
{
	return partitions->n > 0 && (!owned || partition_set_overlap(owned, partitions) > 0);
}

/* The member first gives up what is not in its target. Then it takes the target's epoch, and with it those partitions
 * of the target that are free (CONSUMER-1). */
static struct member_assignment next_assignment(const struct consumer_member *m, const struct partition_set *owned)
{
	const struct member_assignment *now = &m->current;
	struct member_assignment next = {
		.epoch = now->epoch, .previous_epoch = now->epoch, .state = MEMBER_UNREVOKED,
	};

	for (int32_t i = 0; i < now->assigned.n; i++)
		partition_set_add(partition_set_find(&m->target, &now->assigned.v[i]) ? &next.assigned : &next.revoking,
				  now->assigned.v[i]);
	if (may_own_any(owned, &next.revoking))
		return next;
	partition_set_release(&next.revoking);
	next.epoch = m->g->consumer->assignment_epoch;
	next.state = MEMBER_STABLE;
	for (int32_t i = 0; i < m->target.n; i++) {
		struct set_partition partition = { m->target.v[i].topic, m->target.v[i].partition, next.epoch };

		if (partition_set_find(&now->assigned, &partition))
			continue;
		if (consumer_owned_by_other(m, &partition) && !mutant(ASSIGNS_UNREVOKED))
			next.state = MEMBER_UNRELEASED;
		else
			partition_set_add(&next.assigned, partition);
	}
	partition_set_sort(&next.assigned);
	return next;
}

bool consumer_reconcile(struct consumer_member *m, const struct partition_set *owned)
{
	const struct member_assignment *now = &m->current;

	if (now->state == MEMBER_STABLE ? now->epoch == m->g->consumer->assignment_epoch
					: may_own_any(owned, &now->revoking))
		return false;
	struct member_assignment next = next_assignment(m, owned);
	bool changed = !partition_set_equal(&next.assigned, &now->assigned);

	if (changed || next.epoch != now->epoch || next.state != now->state)
		consumer_write_current(m->g->s, m->g->id, m->id, &next);
	partition_set_release(&next.assigned);
	partition_set_release(&next.revoking);
	return changed;
}

/* ---- ConsumerGroupHeartbeat ---- */

struct refusal {
	int16_t error;			/* 0: none */
	const char *message;
};

#define ACCEPTED ((struct refusal){ KAFKA_NONE, NULL })

static void refuse(struct shard *s, struct group_call *c, struct consumer_heartbeat_op *op, struct refusal why)
{
	op->response.error_code = why.error;
	op->response.error_message = str_of(why.message);
	s->port->reply(s->port, c, &op->response);
}

static const char *invalid_request(const heartbeat_request *r, int16_t version)
{
	if (r->group_id.len <= 0)
		return "GroupId can't be empty.";
	if (r->member_id.len <= 0 && (version >= 1 || r->member_epoch != 0))
		return "MemberId can't be empty.";
	if (r->instance_id.len == 0)
		return "InstanceId can't be empty.";
	if (r->rack_id.len == 0)
		return "RackId can't be empty.";
	if (r->member_epoch < CONSUMER_EPOCH_STATIC_LEFT)
		return "MemberEpoch is invalid.";
	if (r->member_epoch == CONSUMER_EPOCH_STATIC_LEFT && r->instance_id.len < 0)
		return "InstanceId can't be null.";
	if (r->member_epoch != 0)
		return NULL;
	if (r->rebalance_timeout_ms < 0)
		return "RebalanceTimeoutMs must be provided in the first request.";
	if (r->topic_partitions_n != 0)
		return "TopicPartitions must be empty when (re-)joining.";
	if (r->subscribed_topic_names_n < 0 && r->subscribed_topic_regex.len < 0)
		return "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.";
	return NULL;
}

static struct refusal check_request(struct shard *s, struct group_call *c, const heartbeat_request *r)
{
	const char *invalid = invalid_request(r, c->version);

	if (invalid)
		return (struct refusal){ KAFKA_INVALID_REQUEST, invalid };
	if (r->server_assignor.len >= 0 && !consumer_assignor_known(s, r->server_assignor))
		return (struct refusal){ KAFKA_UNSUPPORTED_ASSIGNOR,
			"The assignor is not supported. The broker setting group.consumer.assignors enables uniform "
			"and range." };
	if (r->subscribed_topic_regex.len > 0 &&
	    (invalid = s->port->check_regex(s->port, c, r->subscribed_topic_regex)))
		return (struct refusal){ KAFKA_INVALID_REGULAR_EXPRESSION, invalid };
	return ACCEPTED;
}

/* The member that a request other than a join speaks for. */
static struct refusal identify_member(const struct group *g, const heartbeat_request *r, struct consumer_member **ret)
{
	bool is_static = r->instance_id.len >= 0;

	*ret = is_static ? consumer_member_by_instance(g, r->instance_id) : consumer_member_find(g, r->member_id);
	if (!g || !g->consumer)
		return (struct refusal){ KAFKA_GROUP_ID_NOT_FOUND, "There is no such consumer group." };
	if (!*ret)
		return (struct refusal){ KAFKA_UNKNOWN_MEMBER_ID, "The member is not in the group." };
	if (!str_eq((*ret)->id, r->member_id))
		return (struct refusal){ KAFKA_FENCED_INSTANCE_ID, "Another member has taken over the instance id." };
	return ACCEPTED;
}

/* A member that missed the response with its new epoch may use the previous one, if it owns nothing extra. */
static bool epoch_is_valid(const struct consumer_member *m, int32_t epoch, const struct partition_set *owned)
{
	return epoch == m->current.epoch || (epoch < m->current.epoch && epoch == m->current.previous_epoch && owned &&
					     partition_set_overlap(owned, &m->current.assigned) == owned->n);
}

static void leave(struct shard *s, struct group_call *c, struct consumer_heartbeat_op *op)
{
	const heartbeat_request *r = op->request;
	struct group *g = group_find(s, r->group_id);
	struct consumer_member *m;
	struct refusal why = identify_member(g, r, &m);

	if (why.error) {
		refuse(s, c, op, why);
		return;
	}
	if (r->member_epoch == CONSUMER_EPOCH_STATIC_LEFT) {
		write_static_assignment(m, m->id, CONSUMER_EPOCH_STATIC_LEFT);
	} else {
		consumer_remove_members(g, &m, 1);
		consumer_note_removal(m, REBALANCE_LEFT, c, STR_NULL);
	}
	op->response.member_id = r->member_id;
	op->response.member_epoch = r->member_epoch;
	reply_after(s, c, &op->response);
}

/* Prepares the group for a member that comes with epoch 0. May leave a write. */
static struct refusal admit(struct shard *s, struct group *g, const heartbeat_request *r)
{
	const struct consumer_member *holder = consumer_member_by_instance(g, r->instance_id);
	const struct consumer_member *m = consumer_member_find(g, r->member_id);

	if (!g && !offsets_have_memory(s, NULL, group_bytes(r->group_id)))
		return (struct refusal){ KAFKA_COORDINATOR_NOT_AVAILABLE,
					 "Groups have reached the memory limit offsets.memory.bytes." };
	if (g && g->share)
		return (struct refusal){ KAFKA_GROUP_ID_NOT_FOUND, "The group is a share group." };
	if (g && g->streams)
		return (struct refusal){ KAFKA_GROUP_ID_NOT_FOUND, "The group is a streams group." };
	if (g && !g->consumer && g->first) {
		const char *why = consumer_upgrade(g);

		return (struct refusal){ why ? KAFKA_GROUP_ID_NOT_FOUND : KAFKA_NONE, why };
	}
	if (g && (g->stored || g->pending.n > 0)) {
		write_group_gone(s, g->id);	/* an empty classic group; its offsets stay */
	} else if (holder && (holder->current.epoch == CONSUMER_EPOCH_STATIC_LEFT ||
			      (holder != m && holder->metadata.classic_member_metadata))) {
		consumer_replace_static(holder, r->member_id);
	} else if (holder && holder != m) {
		return (struct refusal){ KAFKA_UNRELEASED_INSTANCE_ID, "Another member still uses the instance id." };
	} else if (!m && g && g->consumer && g->consumer->members.n >= (uint32_t)s->conf->consumer.max_size) {
		return (struct refusal){ KAFKA_GROUP_MAX_SIZE_REACHED, "The group is at group.consumer.max.size." };
	}
	return ACCEPTED;
}

/* Fields that a heartbeat leaves out keep their values. */
static member_metadata_value requested_metadata(const struct consumer_member *m, const struct group_call *c,
						const heartbeat_request *r)
{
	member_metadata_value v = { .instance_id = STR_NULL, .rack_id = STR_NULL, .subscribed_topic_regex = STR(""),
				    .server_assignor = STR_NULL };

	if (m && r->member_epoch != 0)
		v = m->metadata;
	v.client_id = c->client_id;
	v.client_host = c->client_host;
	v.classic_member_metadata = NULL;
	if (r->instance_id.len >= 0)
		v.instance_id = r->instance_id;
	if (r->rack_id.len >= 0)
		v.rack_id = r->rack_id;
	if (r->rebalance_timeout_ms >= 0)
		v.rebalance_timeout_ms = r->rebalance_timeout_ms;
	if (r->server_assignor.len >= 0)
		v.server_assignor = r->server_assignor;
	if (r->subscribed_topic_regex.len >= 0)
		v.subscribed_topic_regex = r->subscribed_topic_regex;
	if (r->subscribed_topic_names_n >= 0) {
		v.subscribed_topic_names = r->subscribed_topic_names;
		v.subscribed_topic_names_n = r->subscribed_topic_names_n;
	}
	return v;
}

static struct consumer_group_heartbeat_response_assignment *assignment_of(const struct consumer_member *m,
									  struct arena *arena)
{
	struct consumer_group_heartbeat_response_assignment *a = arena_alloc(arena, sizeof *a);
	const struct topic_run *runs = a ? partition_set_runs(&m->current.assigned, arena, &a->topic_partitions_n)
					 : NULL;

	if (!runs)
		return NULL;
	a->topic_partitions = arena_array(arena, (size_t)a->topic_partitions_n + 1, sizeof *a->topic_partitions);
	for (int32_t i = 0; a->topic_partitions && i < a->topic_partitions_n; i++)
		a->topic_partitions[i] = (struct consumer_group_heartbeat_response_topic_partitions){
			runs[i].topic, runs[i].partitions, runs[i].n,
		};
	return a->topic_partitions ? a : NULL;
}

static void respond(struct shard *s, struct group_call *c, void *context)
{
	struct consumer_heartbeat_op *op = context;
	const heartbeat_request *r = op->request;
	struct consumer_member *m = consumer_member_find(group_find(s, r->group_id), r->member_id);
	/* A client sends every field when it joins and after any error, in case it missed a response. */
	bool full = r->rebalance_timeout_ms >= 0 && r->topic_partitions_n >= 0 &&
		    (r->subscribed_topic_names_n >= 0 || r->subscribed_topic_regex.len >= 0);

	must(m);
	if (c->resumes > 0)		/* a heartbeat that wrote nothing has not changed the group's state */
		rebalances_end_if_stable(m->g);
	consumer_restart_session(m);
	op->response.member_id = r->member_id;
	op->response.member_epoch = m->current.epoch;
	op->response.heartbeat_interval_ms = timeouts_of(s, r->group_id).heartbeat_ms;
	if ((full || op->assignment_changed) && !(op->response.assignment = assignment_of(m, c->arena)))
		s->port->fail(s->port, c, GE_UNKNOWN);
	else
		s->port->reply(s->port, c, &op->response);
}

static struct partition_set owned_partitions(const heartbeat_request *r)
{
	struct partition_set owned = { 0 };

	for (int32_t i = 0; i < r->topic_partitions_n; i++)
		for (int32_t k = 0; k < r->topic_partitions[i].partitions_n; k++)
			partition_set_add(&owned, (struct set_partition){ r->topic_partitions[i].topic_id,
									  r->topic_partitions[i].partitions[k], 0 });
	partition_set_sort(&owned);
	return owned;
}

/*
 * An assignment costs time for every member, so a group would form in quadratic time if each join caused one. Changes
 * that follow each other closely share the next one (KIP-1263), which any later heartbeat computes. A small group does
 * not wait, because that heartbeat may be seconds away. Neither does a member that may have given up a topic.
 */
static bool may_postpone_targets(const struct group *g, const struct consumer_member *m, const heartbeat_request *r)
{
	const struct consumer_conf *conf = &g->s->conf->consumer;
	int64_t age_ms = g->s->wall - g->consumer->assignment_ms;

	if (g->consumer->members.n <= (uint32_t)conf->small_size)
		return false;
	if (m->target.n > 0 && (r->subscribed_topic_names_n >= 0 || r->subscribed_topic_regex.len >= 0))
		return false;
	return age_ms >= 0 && age_ms < conf->assignment_interval_ms;
}

/* Takes the first step that is needed before the member can be reconciled. It has left a write if there was one. */
static struct refusal update_group(struct shard *s, struct group_call *c, const heartbeat_request *r,
				   const struct partition_set *owned)
{
	struct group *g = group_find(s, r->group_id);
	struct consumer_member *m = consumer_member_find(g, r->member_id);
	struct refusal why = r->member_epoch == 0 ? admit(s, g, r) : identify_member(g, r, &m);

	if (why.error || s->w.on)
		return why;
	if (r->member_epoch != 0 && !epoch_is_valid(m, r->member_epoch, owned))
		return (struct refusal){ KAFKA_FENCED_MEMBER_EPOCH,
			"The member epoch is not the current one. The member must give up its partitions and rejoin." };
	member_metadata_value metadata = requested_metadata(m, c, r);

	if (!(m && consumer_same_metadata(m, &metadata)) && !consumer_has_memory(s, g, m, &metadata))
		return (struct refusal){ KAFKA_COORDINATOR_NOT_AVAILABLE,
					 "Members have reached the memory limit groups.memory.bytes." };
	if (consumer_update_member(s, c, r->group_id, r->member_id, &metadata, STR_NULL))
		return ACCEPTED;
	if (!may_postpone_targets(g, m, r))
		consumer_update_targets(g, c);
	return ACCEPTED;
}

static void run_heartbeat(struct shard *s, struct group_call *c, void *context)
{
	struct consumer_heartbeat_op *op = context;
	const heartbeat_request *r = op->request;
	struct partition_set set = owned_partitions(r);
	const struct partition_set *owned = r->topic_partitions_n >= 0 ? &set : NULL;
	struct refusal why = update_group(s, c, r, owned);

	if (why.error) {
		refuse(s, c, op, why);
	} else if (s->w.on) {
		write_resume(s, c, op, run_heartbeat);
	} else {
		op->assignment_changed =
			consumer_reconcile(consumer_member_find(group_find(s, r->group_id), r->member_id), owned);
		write_resume(s, c, op, respond);
	}
	partition_set_release(&set);
}

void shard_consumer_heartbeat(struct shard *s, struct group_call *c, struct consumer_heartbeat_op *op)
{
	must(!s->w.on);
	heartbeat_request *r = op->request;
	struct refusal why = check_request(s, c, r);

	wire_init(&wire_consumer_group_heartbeat_response, &op->response);
	if (why.error) {
		refuse(s, c, op, why);
		return;
	}
	if (r->member_id.len <= 0) {	/* version 0: the coordinator chooses it */
		uint64_t random[2] = { rng_next(&s->rng), rng_next(&s->rng) };
		struct uuid id;
		char *text = arena_alloc(c->arena, UUID_TEXT + 1);

		if (!text) {
			s->port->fail(s->port, c, GE_UNKNOWN);
			return;
		}
		memcpy(&id, random, sizeof id);
		uuid_text(&id, text);
		r->member_id = (struct str){ text, UUID_TEXT };
	}
	if (r->subscribed_topic_names_n > 0)
		r->subscribed_topic_names_n =
			consumer_sort_names(r->subscribed_topic_names, r->subscribed_topic_names_n);
	if (r->member_epoch < 0)
		leave(s, c, op);
	else
		run_heartbeat(s, c, op);
}
