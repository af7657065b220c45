/* heartbeat.c - StreamsGroupHeartbeat: joining, staying and leaving; see streams.h. */
#include "base/assert.h"
#include "group/streams/state.h"
#include "wire/kafka_error.h"

typedef struct streams_group_heartbeat_request heartbeat_request;
typedef struct streams_group_heartbeat_request_task_ids reported_tasks;

struct refusal {
	int16_t error;			/* 0: none */
	const char *message;
};

#define ACCEPTED ((struct refusal){ KAFKA_NONE, NULL })

/* One run of a heartbeat. It starts again after each write. */
struct heartbeat {
	struct shard *s;
	struct group_call *c;
	const heartbeat_request *r;
	struct group *g;		/* NULL: there is none yet */
	struct streams_member *m;	/* the same */
	struct streams_settings settings;
	struct task_set owned_set;
	const struct task_set *owned;	/* NULL: the request does not say */
	char why[TOPOLOGY_MESSAGE_BYTES];
};

static void refuse(struct shard *s, struct group_call *c, struct streams_heartbeat_op *op, struct refusal why)
{
	op->response.error_code = why.error;
	op->response.error_message = str_of(why.message);
	s->port->reply(s->port, c, &op->response);
}

/* ---- checks of the request ---- */

static const char *invalid_join(const heartbeat_request *r)
{
	if (r->rebalance_timeout_ms < 0)
		return "RebalanceTimeoutMs must be provided in the first request.";
	if (r->active_tasks_n != 0 || r->standby_tasks_n != 0 || r->warmup_tasks_n != 0)
		return "ActiveTasks, StandbyTasks and WarmupTasks must be empty when (re-)joining.";
	if (!r->topology)
		return "Topology must be non-null when (re-)joining.";
	if (r->topology->epoch < 0)
		return "The topology's epoch must not be negative.";
	for (int32_t i = 0; i < r->topology->subtopologies_n; i++)
		if (r->topology->subtopologies[i].source_topic_regex_n > 0)
			return "As in Kafka 4.4, a streams group cannot read topics by a pattern. Name the topics, or "
			       "set group.protocol=classic.";
	return NULL;
}

static int64_t count_tasks(const reported_tasks *v, int32_t n)
{
	int64_t tasks = 0;

	for (int32_t i = 0; i < n; i++)
		tasks += v[i].partitions_n;
	return tasks;
}

static bool has_long_id(const reported_tasks *v, int32_t n)
{
	for (int32_t i = 0; i < n; i++)
		if (v[i].subtopology_id.len > TOPOLOGY_ID_BYTES_MAX)
			return true;
	return false;
}

/* Reports are copied and sorted. One as large as a request can be would take a gigabyte, and stop all groups. */
static bool is_report_too_large(const heartbeat_request *r)
{
	int64_t active = count_tasks(r->active_tasks, r->active_tasks_n);
	int64_t standby = count_tasks(r->standby_tasks, r->standby_tasks_n);

	if (active + standby > STREAMS_REPORTED_TASKS_MAX)
		return true;
	if (r->task_offsets_n > STREAMS_REPORTED_TASKS_MAX || r->task_end_offsets_n > STREAMS_REPORTED_TASKS_MAX)
		return true;
	return has_long_id(r->active_tasks, r->active_tasks_n) || has_long_id(r->standby_tasks, r->standby_tasks_n);
}

static const char *invalid_request(const heartbeat_request *r)
{
	bool has_tasks = r->active_tasks_n >= 0;

	if (r->member_id.len <= 0)
		return "MemberId can't be empty.";
	if (r->group_id.len <= 0)
		return "GroupId can't be empty.";
	if (r->instance_id.len == 0)
		return "InstanceId can't be empty.";
	if (r->rack_id.len == 0)
		return "RackId can't be empty.";
	if (r->member_epoch < STREAMS_EPOCH_STATIC_LEFT)
		return "MemberEpoch is invalid.";
	if (r->member_epoch == STREAMS_EPOCH_STATIC_LEFT && r->instance_id.len < 0)
		return "InstanceId can't be null.";
	if (is_report_too_large(r))
		return "The member reports more tasks than a thread may have, or a subtopology id that is too long.";
	if (r->member_epoch == 0)
		return invalid_join(r);
	if (has_tasks != (r->standby_tasks_n >= 0) || has_tasks != (r->warmup_tasks_n >= 0))
		return "If one type of task is non-null, all must be.";
	if (r->topology)
		return "Topology can only be provided when (re-)joining.";
	return NULL;
}

/* Finds the member that a request other than a join speaks for. */
static struct refusal identify_member(const struct group *g, const heartbeat_request *r, struct streams_member **ret)
{
	/*
	 * Kafka says GROUP_ID_NOT_FOUND here, which ends the application. A group is also gone when its members were
	 * cut off until it expired, or when the cluster was restored to an earlier time, and they should then join
	 * again.
	 */
	if (!g || (!g->streams && !g->consumer && !g->share && !g->first))
		return (struct refusal){ KAFKA_UNKNOWN_MEMBER_ID, "There is no such streams group." };
	if (!g->streams)
		return (struct refusal){ KAFKA_GROUP_ID_NOT_FOUND, "The group is not a streams group." };
	if (r->instance_id.len >= 0)
		*ret = streams_member_by_instance(g, r->instance_id);
	else
		*ret = streams_member_find(g, r->member_id);
	if (!*ret)
		return (struct refusal){ KAFKA_UNKNOWN_MEMBER_ID, "The member is not in the group." };
	if (!str_eq((*ret)->id, r->member_id))
		return (struct refusal){ KAFKA_FENCED_INSTANCE_ID, "Another member has taken over the instance id." };
	return ACCEPTED;
}

/* A member that missed the response with its new epoch may use the previous one, if it runs no task of another. */
static bool is_epoch_valid(const struct streams_member *m, int32_t epoch, const struct task_set *owned)
{
	if (epoch == m->current.epoch)
		return true;
	if (epoch > m->current.epoch || epoch != m->current.previous_epoch || !owned)
		return false;
	for (int32_t i = 0; i < owned->n && owned->v[i].role == TASK_ACTIVE; i++)
		if (!task_set_find(&m->current.assigned, TASK_ACTIVE, &owned->v[i]))
			return false;
	return true;
}

static struct refusal check_member(struct heartbeat *h)
{
	struct refusal why = identify_member(h->g, h->r, &h->m);

	if (why.error)
		return why;
	/* Only a join brings a topology, so that is how the group gets one back if its record was damaged. */
	if (!h->g->streams->topology || !is_epoch_valid(h->m, h->r->member_epoch, h->owned))
		return (struct refusal){ KAFKA_FENCED_MEMBER_EPOCH,
			"The member epoch is not the current one. The member must give up its tasks and rejoin." };
	return ACCEPTED;
}

/* ---- joining ---- */

static struct refusal check_type(const struct group *g)
{
	if (g && (g->consumer || g->share))
		return (struct refusal){ KAFKA_GROUP_ID_NOT_FOUND,
			"The group is a consumer group or a share group. Choose another application.id." };
	if (g && g->first)
		return (struct refusal){ KAFKA_GROUP_ID_NOT_FOUND,
			"The group has members of the classic protocol. Stop them all, wait until the group is empty, "
			"and then start the application with group.protocol=streams." };
	return ACCEPTED;
}

static struct refusal adopt_topology(struct heartbeat *h, const struct topology *sent)
{
	const struct streams_group *sg = h->g ? h->g->streams : NULL;
	int64_t bytes = topology_bytes(sent);

	if (sg && sg->topology && topology_equal(sg->topology, sent))
		return ACCEPTED;
	/* A task's id means something else in another topology, so the two cannot run side by side. */
	if (sg && sg->topology && sg->members.n > 0) {
		if (sent->stored.epoch < sg->topology->stored.epoch)
			return ACCEPTED;	/* the response has STREAMS_STALE_TOPOLOGY */
		return (struct refusal){ KAFKA_INVALID_REQUEST,
			"The topology differs from that of the group's members. Stop all instances of the application, "
			"wait until the group is empty, and then start the new version." };
	}
	if (!h->g)
		bytes += group_bytes(h->r->group_id);
	if (!offsets_have_memory(h->s, h->g, bytes))
		return (struct refusal){ KAFKA_COORDINATOR_NOT_AVAILABLE,
					 "Groups have reached the memory limit offsets.memory.bytes." };
	if (h->g && !sg && (h->g->stored || h->g->pending.n > 0))
		write_group_gone(h->s, h->g->id);	/* an empty classic group; its offsets stay */
	streams_write_topology(h->s, h->r->group_id, sent);
	return ACCEPTED;
}

/* Prepares the group for a member that comes with epoch 0. May leave a write. */
static struct refusal admit(struct heartbeat *h)
{
	struct text message = text_open(h->why, sizeof h->why);
	struct topology *sent = topology_from_request(h->r->topology, &message);

	if (!sent)
		return (struct refusal){ KAFKA_STREAMS_INVALID_TOPOLOGY, h->why };
	struct refusal why = check_type(h->g);

	if (!why.error)
		why = adopt_topology(h, sent);
	topology_free(sent);
	if (why.error || h->s->w.on)
		return why;
	const struct streams_member *holder = streams_member_by_instance(h->g, h->r->instance_id);

	h->m = streams_member_find(h->g, h->r->member_id);
	/* The member would hold its own tasks and the other's, or the instance id would name two members. */
	if (holder && holder != h->m && (h->m || holder->current.epoch != STREAMS_EPOCH_STATIC_LEFT))
		return (struct refusal){ KAFKA_UNRELEASED_INSTANCE_ID, "Another member still uses the instance id." };
	if (holder && holder->current.epoch == STREAMS_EPOCH_STATIC_LEFT)
		streams_replace_static(holder, h->r->member_id);
	else if (!h->m && h->g->streams->members.n >= (uint32_t)h->settings.max_size)
		return (struct refusal){ KAFKA_GROUP_MAX_SIZE_REACHED, "The group is at group.streams.max.size." };
	return ACCEPTED;
}

/* ---- the member's metadata ---- */

/* Fields that a heartbeat leaves out keep their values. False: the arena is full. */
static bool requested_metadata(const struct heartbeat *h, streams_metadata *v)
{
	const heartbeat_request *r = h->r;

	*v = (streams_metadata){ .instance_id = STR_NULL, .rack_id = STR_NULL, .process_id = STR("") };
	if (h->m && r->member_epoch != 0)
		*v = h->m->metadata;
	v->client_id = h->c->client_id;
	v->client_host = h->c->client_host;
	if (r->instance_id.len >= 0)
		v->instance_id = r->instance_id;
	if (r->rack_id.len >= 0)
		v->rack_id = r->rack_id;
	if (r->rebalance_timeout_ms >= 0)
		v->rebalance_timeout_ms = r->rebalance_timeout_ms;
	if (r->topology)
		v->topology_epoch = r->topology->epoch;
	if (r->process_id.len >= 0)
		v->process_id = r->process_id;
	if (r->user_endpoint) {
		if (!(v->user_endpoint = arena_alloc(h->c->arena, sizeof *v->user_endpoint)))
			return false;
		v->user_endpoint->host = r->user_endpoint->host;
		v->user_endpoint->port = r->user_endpoint->port;
	}
	if (r->client_tags_n < 0)
		return true;
	if (!(v->client_tags = arena_array(h->c->arena, (size_t)r->client_tags_n + 1, sizeof *v->client_tags)))
		return false;
	v->client_tags_n = r->client_tags_n;
	for (int32_t i = 0; i < r->client_tags_n; i++) {
		v->client_tags[i].key = r->client_tags[i].key;
		v->client_tags[i].value = r->client_tags[i].value;
	}
	return true;
}

/* A static member that is restarted has a new client id and perhaps a new address, which must not move any task. */
static bool changes_targets(const streams_metadata *old, const streams_metadata *new)
{
	streams_metadata relevant = *new;

	relevant.client_id = old->client_id;
	relevant.client_host = old->client_host;
	relevant.rebalance_timeout_ms = old->rebalance_timeout_ms;
	relevant.user_endpoint = old->user_endpoint;
	return !wire_equal(&wire_streams_group_member_metadata_value, old, &relevant);
}

static void write_next_epoch(const struct heartbeat *h, const struct streams_basis *basis, enum rebalance_cause cause)
{
	struct rebalance_event event = { .cause = cause };

	if (cause != REBALANCE_TOPICS)
		event = (struct rebalance_event){ .cause = cause, .member = h->r->member_id, .reason = STR_NULL,
						  .client_id = h->c->client_id, .client_host = h->c->client_host,
						  .correlation = h->c->correlation };
	streams_write_epoch(h->g, h->g->streams->epoch + 1, basis);
	rebalance_note_write(h->s, h->g->id, &event);
}

/* Leaves a write if the member is new or has changed. */
static struct refusal update_member(struct heartbeat *h, const struct streams_basis *basis)
{
	struct streams_group *sg = h->g->streams;
	streams_metadata metadata;

	if (!requested_metadata(h, &metadata))
		return (struct refusal){ KAFKA_INVALID_REQUEST, "The request is too large." };
	if (h->m && wire_equal(&wire_streams_group_member_metadata_value, &h->m->metadata, &metadata))
		return ACCEPTED;
	if (!streams_has_memory(h->s, h->g, h->m, &metadata))
		return (struct refusal){ KAFKA_COORDINATOR_NOT_AVAILABLE,
					 "Members have reached the memory limit groups.memory.bytes." };
	/* Without the delay the first thread would restore all tasks, only to give most of them up a moment later. */
	if (sg->members.n == 0)
		sg->delay_until_ms = h->s->mono + h->settings.initial_delay_ms;
	if (!h->m)
		write_next_epoch(h, basis, REBALANCE_JOINED);
	else if (changes_targets(&h->m->metadata, &metadata))
		write_next_epoch(h, basis, REBALANCE_SUBSCRIPTION);
	streams_write_member(h->g, h->r->member_id, &metadata);
	return ACCEPTED;
}

/* ---- a member that stays ---- */

static void note_reports(const struct heartbeat *h)
{
	if (h->r->task_offsets_n >= 0)
		streams_keep_offsets(h->m, &h->m->offsets, h->r->task_offsets, h->r->task_offsets_n);
	if (h->r->task_end_offsets_n >= 0)
		streams_keep_offsets(h->m, &h->m->end_offsets, h->r->task_end_offsets, h->r->task_end_offsets_n);
	if (h->r->shutdown_application)
		streams_request_shutdown(h->g, h->r->member_id);
}

/* Takes the first step that is needed before the member can be reconciled. It has left a write if there was one. */
static struct refusal update_group(struct heartbeat *h)
{
	struct refusal why = h->r->member_epoch == 0 ? admit(h) : check_member(h);

	if (why.error || h->s->w.on)
		return why;
	struct streams_group *sg = h->g->streams;
	struct streams_basis basis = streams_current_basis(h->g, &h->settings);

	why = update_member(h, &basis);
	if (why.error || h->s->w.on)
		return why;
	note_reports(h);
	if (!streams_basis_equal(&basis, &sg->basis))
		write_next_epoch(h, &basis, REBALANCE_TOPICS);
	else if (sg->assignment_epoch != sg->epoch && h->s->mono >= sg->delay_until_ms)
		streams_write_targets(h->g);
	return ACCEPTED;
}

static void add_reported(struct task_set *set, enum task_role role, const reported_tasks *v, int32_t n)
{
	for (int32_t i = 0; i < n; i++)
		task_set_add_run(set, role,
				 (struct task_run){ v[i].subtopology_id, v[i].partitions, NULL, v[i].partitions_n }, 0);
}

static struct task_set owned_tasks(const heartbeat_request *r)
{
	struct task_set owned = { 0 };

	add_reported(&owned, TASK_ACTIVE, r->active_tasks, r->active_tasks_n);
	add_reported(&owned, TASK_STANDBY, r->standby_tasks, r->standby_tasks_n);
	task_set_sort(&owned);
	return owned;
}

static void respond(struct shard *s, struct group_call *c, void *context)
{
	struct streams_heartbeat_op *op = context;
	const heartbeat_request *r = op->request;
	struct streams_member *m = streams_member_find(group_find(s, r->group_id), r->member_id);
	bool with_tasks = r->member_epoch == 0 || op->assignment_changed;

	must(m);
	/*
	 * After a failed request the client says what it owns. If the lost response had new tasks, and they were not
	 * sent again, it would never run them.
	 */
	if (!with_tasks && r->active_tasks_n >= 0) {
		struct task_set owned = owned_tasks(r);

		with_tasks = !task_sets_equal(&owned, &m->current.assigned);
		task_set_release(&owned);
	}
	if (c->resumes > 0)		/* a heartbeat that wrote nothing has not changed the group's state */
		rebalances_end_if_stable(m->g);
	streams_restart_session(m);
	if (streams_fill_response(m, c, op, with_tasks))
		s->port->reply(s->port, c, &op->response);
	else
		s->port->fail(s->port, c, GE_UNKNOWN);
}

static void run_heartbeat(struct shard *s, struct group_call *c, void *context)
{
	struct streams_heartbeat_op *op = context;
	const heartbeat_request *r = op->request;
	struct heartbeat h = { .s = s, .c = c, .r = r, .g = group_find(s, r->group_id), .owned_set = owned_tasks(r),
			       .settings = s->port->streams_settings(s->port, r->group_id) };

	if (r->active_tasks_n >= 0)
		h.owned = &h.owned_set;
	struct refusal why = update_group(&h);

	if (why.error) {
		refuse(s, c, op, why);
	} else if (s->w.on) {
		write_resume(s, c, op, run_heartbeat);
	} else {
		op->assignment_changed = streams_reconcile(h.m, h.owned);
		write_resume(s, c, op, respond);
	}
	task_set_release(&h.owned_set);
}

/* ---- leaving ---- */

static void leave(struct shard *s, struct group_call *c, struct streams_heartbeat_op *op)
{
	const heartbeat_request *r = op->request;
	struct group *g = group_find(s, r->group_id);
	struct streams_member *m;
	struct refusal why = identify_member(g, r, &m);

	if (why.error) {
		refuse(s, c, op, why);
		return;
	}
	if (r->shutdown_application)
		streams_request_shutdown(g, r->member_id);
	if (r->member_epoch == STREAMS_EPOCH_STATIC_LEFT)
		streams_suspend_static(m);
	else
		streams_remove_member(m, REBALANCE_LEFT, c);
	op->response.member_id = r->member_id;
	op->response.member_epoch = r->member_epoch;
	reply_after(s, c, &op->response);
}

void shard_streams_heartbeat(struct shard *s, struct group_call *c, struct streams_heartbeat_op *op)
{
	must(!s->w.on);
	const char *invalid = invalid_request(op->request);

	wire_init(&wire_streams_group_heartbeat_response, &op->response);
	if (invalid)
		refuse(s, c, op, (struct refusal){ KAFKA_INVALID_REQUEST, invalid });
	else if (op->request->member_epoch < 0)
		leave(s, c, op);
	else
		run_heartbeat(s, c, op);
}
