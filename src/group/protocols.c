/*
 * protocols.c - JoinGroup, SyncGroup, Heartbeat and LeaveGroup for a group of either type.
 *
 * A classic group gets them as they are (classic.c). In a consumer group they are translated: a classic member is told
 * to rebalance whenever it has a step to take towards its target, JoinGroup takes that step, SyncGroup delivers the
 * result, and its member epoch is its generation. It is never the leader, and never waits for other members.
 */
#include "base/array.h"
#include "base/assert.h"
#include "group/consumer_state.h"

static struct group *consumer_group_find(struct shard *s, struct str id)
{
	struct group *g = group_find(s, id);

	return g && g->consumer ? g : NULL;
}

static int16_t identify(const struct group *g, struct str member, struct str instance, struct consumer_member **ret)
{
	*ret = instance.len >= 0 ? consumer_member_by_instance(g, instance) : consumer_member_find(g, member);
	if (!*ret)
		return GE_UNKNOWN_MEMBER;
	if (!str_eq((*ret)->id, member))
		return GE_FENCED_INSTANCE;
	return (*ret)->metadata.classic_member_metadata ? GE_NONE : GE_UNKNOWN_MEMBER;
}

/* ---- JoinGroup ---- */

static void refuse_join(struct shard *s, struct group_call *c, int16_t error, struct str member)
{
	s->port->reply(s->port, c, &(struct join_answer){
		.error = error, .generation = -1, .protocol_type = STR_NULL, .protocol = STR_NULL, .leader = STR(""),
		.member = member,
	});
}

static void finish_join(struct shard *s, struct group_call *c, void *context)
{
	const struct join_op *op = context;
	struct consumer_member *m = consumer_member_find(group_find(s, op->group), op->member);

	must(m);
	rebalances_end_if_stable(m->g);
	consumer_restart_session(m);
	consumer_start_rebalance_timer(m);	/* until its SyncGroup */
	s->port->reply(s->port, c, &(struct join_answer){
		.generation = m->current.epoch, .protocol_type = STR("consumer"), .protocol = op->protos[0].name,
		.leader = STR(""), .member = op->member,
	});
}

static void join_classic_group(struct shard *s, struct group_call *c, void *op)
{
	classic_join(s, c, op);
}

static void join_consumer_group(struct shard *s, struct group_call *c, void *context)
{
	struct join_op *op = context;
	struct group *g = group_find(s, op->group);
	struct consumer_member *m = consumer_member_find(g, op->member);
	member_metadata_value metadata = { .instance_id = op->instance, .client_id = c->client_id,
					   .client_host = c->client_host, .rebalance_timeout_ms = op->rebalance_ms };
	struct partition_set owned = { 0 };

	if (consumer_parse_classic(s, op->protos, op->protos_n, c->arena, &metadata, &owned) != OK) {
		refuse_join(s, c, GE_INCONSISTENT_PROTOCOL, op->member);
		return;
	}
	metadata.classic_member_metadata->session_timeout_ms = op->session_ms;
	const struct consumer_member *holder = consumer_member_by_instance(g, op->instance);

	if (holder && holder != m) {
		consumer_replace_static(holder, op->member);
		write_resume(s, c, op, join_consumer_group);
	} else if (!(m && consumer_same_metadata(m, &metadata)) && !consumer_has_memory(s, g, m, &metadata)) {
		refuse_join(s, c, GE_NOT_AVAILABLE, op->member);
	} else if (consumer_update_member(s, c, op->group, op->member, &metadata, op->reason) ||
		   consumer_update_targets(g, c)) {
		write_resume(s, c, op, join_consumer_group);
	} else if (holder && consumer_downgrade(g, NULL, 0)) {
		/* A static member never leaves. So the group would otherwise go on ignoring its members' assignor. */
		write_resume(s, c, op, join_classic_group);
	} else {
		consumer_reconcile(m, &owned);
		write_resume(s, c, op, finish_join);
	}
	partition_set_release(&owned);
}

static int16_t check_join(const struct group *g, const struct join_op *op)
{
	const struct consumer_member *holder = consumer_member_by_instance(g, op->instance);
	const struct consumer_conf *conf = &g->s->conf->consumer;
	struct consumer_member *m = consumer_member_find(g, op->member);
	bool supported = false;

	if (op->instance.len >= 0 && op->member.len > 0 && (!holder || holder != m))
		return holder ? GE_FENCED_INSTANCE : GE_UNKNOWN_MEMBER;
	if (!m && !holder && g->consumer->members.n >= (uint32_t)conf->max_size)
		return GE_GROUP_FULL;
	for (int32_t i = 0; i < op->protos_n && !supported; i++)
		supported = consumer_classic_supported(g, op->protos[i].name, &m, 1);
	if (!supported || !str_is(op->protocol_type, "consumer") || !(conf->may_upgrade || conf->may_downgrade))
		return GE_INCONSISTENT_PROTOCOL;
	return GE_NONE;
}

/* A copy of the operation that lasts across writes, with a member id. NULL: the arena is full. */
static struct join_op *keep_join(struct shard *s, struct group_call *c, const struct join_op *op, bool assign_id)
{
	struct join_op *kept = arena_alloc(c->arena, sizeof *kept);

	if (kept)
		*kept = *op;
	if (!kept || !assign_id)
		return kept;
	struct str id = member_new_id(s, op->instance.len >= 0 ? op->instance : c->client_id);
	char *copy = arena_alloc(c->arena, (size_t)id.len);

	if (copy)
		kept->member = (struct str){ memcpy(copy, id.p, (size_t)id.len), id.len };
	text_drop(&id);
	return copy ? kept : NULL;
}

/* A Streams application that was stopped may go back to the classic protocol. Its offsets stay. */
static void join_empty_streams_group(struct group *g, struct group_call *c, const struct join_op *op)
{
	if (op->member.len > 0) {
		refuse_join(g->s, c, GE_UNKNOWN_MEMBER, op->member);
		return;
	}
	struct join_op *kept = keep_join(g->s, c, op, false);

	if (!kept) {
		refuse_join(g->s, c, GE_UNKNOWN, STR(""));
		return;
	}
	streams_write_group_gone(g);
	write_resume(g->s, c, kept, join_classic_group);
}

void shard_join(struct shard *s, struct group_call *c, const struct join_op *op)
{
	struct group *g = group_find(s, op->group);
	bool is_timeout_valid = op->session_ms >= s->conf->min_session_ms && op->session_ms <= s->conf->max_session_ms;

	if (g && is_timeout_valid && g->streams && group_is_empty(g)) {
		join_empty_streams_group(g, c, op);
		return;
	}
	if (!g || !g->consumer || !is_timeout_valid) {
		classic_join(s, c, op);
		return;
	}
	bool empty = g->consumer->members.n == 0, is_new = !empty && op->member.len <= 0;
	int16_t error = empty ? (op->member.len > 0 ? GE_UNKNOWN_MEMBER : GE_NONE) : check_join(g, op);
	struct join_op *kept = error ? NULL : keep_join(s, c, op, is_new);

	if (!kept) {
		refuse_join(s, c, error ? error : GE_UNKNOWN, op->member.len > 0 ? op->member : STR(""));
	} else if (empty) {
		consumer_write_group_gone(g);	/* its offsets stay */
		write_resume(s, c, kept, join_classic_group);
	} else if (is_new && c->version >= 4 && op->instance.len < 0) {
		refuse_join(s, c, GE_MEMBER_ID_REQUIRED, kept->member);
	} else {
		join_consumer_group(s, c, kept);
	}
}

/* ---- SyncGroup, Heartbeat ---- */

static int16_t check_sync(const struct consumer_member *m, const struct sync_op *op)
{
	if (op->generation != m->current.epoch)
		return GE_ILLEGAL_GENERATION;
	if ((op->protocol_type.len >= 0 && !str_is(op->protocol_type, "consumer")) ||
	    (op->protocol.len >= 0 &&
	     !str_eq(op->protocol, m->metadata.classic_member_metadata->supported_protocols[0].name)))
		return GE_INCONSISTENT_PROTOCOL;
	/* A member that has partitions to revoke must learn that before it can take any newer epoch. */
	if (m->current.epoch < m->g->consumer->assignment_epoch && m->current.state != MEMBER_UNREVOKED)
		return GE_REBALANCING;
	return GE_NONE;
}

void shard_sync(struct shard *s, struct group_call *c, const struct sync_op *op)
{
	const struct group *g = consumer_group_find(s, op->group);
	struct sync_answer answer = { .protocol_type = STR_NULL, .protocol = STR_NULL };
	struct consumer_member *m;

	if (!g) {
		classic_sync(s, c, op);
		return;
	}
	answer.error = identify(g, op->member, op->instance, &m);
	if (!answer.error)
		answer.error = check_sync(m, op);
	if (!answer.error &&
	    (answer.assignment = consumer_classic_assignment(m, &m->current.assigned, c->arena)).len < 0)
		answer.error = GE_UNKNOWN;
	if (answer.error) {
		answer.assignment = (struct bytes){ (const uint8_t *)"", 0 };
	} else {
		answer.protocol_type = op->protocol_type;
		answer.protocol = op->protocol;
		timers_stop(&s->timers, &m->rebalance_timer);
		consumer_restart_session(m);
	}
	s->port->reply(s->port, c, &answer);
}

/* Whether a JoinGroup would change the member's partitions or epoch. */
static bool has_step_to_take(const struct consumer_member *m)
{
	if (m->current.epoch < m->g->consumer->epoch || m->current.state == MEMBER_UNREVOKED)
		return true;
	for (int32_t i = 0; m->current.state == MEMBER_UNRELEASED && i < m->target.n; i++)
		if (consumer_owned_by_other(m, &m->target.v[i]))
			return false;	/* one rebalance for all of them, when the last one is released */
	return m->current.state == MEMBER_UNRELEASED;
}

void shard_heartbeat(struct shard *s, struct group_call *c, const struct heartbeat_op *op)
{
	struct group *g = consumer_group_find(s, op->group);
	struct consumer_member *m;

	if (!g) {
		classic_heartbeat(s, c, op);
		return;
	}
	int16_t error = identify(g, op->member, op->instance, &m);

	if (!error && op->generation != m->current.epoch)
		error = GE_ILLEGAL_GENERATION;
	if (!error) {
		consumer_restart_session(m);
		consumer_update_targets(g, c);	/* the group may have no other member that notices new topics */
		error = has_step_to_take(m) ? GE_REBALANCING : GE_NONE;
	}
	if (error == GE_REBALANCING && m->rebalance_timer.pos == 0)
		consumer_start_rebalance_timer(m);
	s->port->reply(s->port, c, &error);
}

/* ---- LeaveGroup ---- */

/* Administrators remove members of either protocol this way, static ones by their instance id alone. */
void shard_leave(struct shard *s, struct group_call *c, struct leave_op *op)
{
	struct group *g = consumer_group_find(s, op->group);
	int32_t n = 0;

	if (!g) {
		classic_leave(s, c, op);
		return;
	}
	struct consumer_member **leaving = mem_alloc(((size_t)op->n + 1) * sizeof(struct consumer_member *));

	for (struct leave_member *l = op->v; l < array_end(op->v, op->n); l++) {
		struct consumer_member *m = l->instance.len >= 0 ? consumer_member_by_instance(g, l->instance)
								 : consumer_member_find(g, l->member);

		l->error = !m || m->leaving ? GE_UNKNOWN_MEMBER : GE_NONE;
		if (!l->error && l->member.len > 0 && !str_eq(m->id, l->member))
			l->error = GE_FENCED_INSTANCE;
		if (l->error)
			continue;
		(leaving[n++] = m)->leaving = true;
		consumer_note_removal(m, REBALANCE_LEFT, c, l->reason);
	}
	for (int32_t i = 0; i < n; i++)
		leaving[i]->leaving = false;
	if (n > 0)
		consumer_remove_members(g, leaving, n);
	mem_free(leaving);
	reply_after(s, c, op);
}
