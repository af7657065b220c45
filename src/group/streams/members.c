/*
 * members.c - a member's timeouts, its leaving, and its steps towards its target; see state.h.
 *
 *     Stable --the target changes--> Unrevoked --it reports them gone--> Unreleased --others let go--> Stable
 *                                    (it must give up tasks)             (it has the new epoch)
 *
 * A state is skipped when there is nothing to wait for in it.
 */
#include "base/mutant.h"
#include "group/streams/state.h"

#define REMOVAL_RETRY_MS 1000		/* if the write that removes an expired member fails */

static int32_t session_timeout_ms(const struct streams_member *m)
{
	struct group_port *port = m->g->s->port;

	return port->streams_settings(port, m->g->id).session_ms;
}

/* ---- leaving ---- */

void streams_remove_member(const struct streams_member *m, enum rebalance_cause cause, const struct group_call *c)
{
	const struct group *g = m->g;
	int32_t epoch = g->streams->epoch + 1;

	streams_write_epoch(g, epoch, &g->streams->basis);
	streams_write_member_gone(m);
	if (g->streams->members.n == 1)
		streams_write_assignment_epoch(g, epoch);
	rebalance_note_write(g->s, g->id, &(struct rebalance_event){
		.cause = cause, .member = m->id, .client_id = m->metadata.client_id,
		.client_host = m->metadata.client_host, .reason = STR_NULL, .session_ms = session_timeout_ms(m),
		.poll_interval_ms = m->metadata.rebalance_timeout_ms, .joined_ms = m->joined_ms,
		.correlation = c ? c->correlation : 0 });
}

static void expire(struct streams_member *m, struct gtimer *timer, enum rebalance_cause cause)
{
	timers_set(&m->g->s->timers, timer, m->g->s->mono + REMOVAL_RETRY_MS);
	streams_remove_member(m, cause, NULL);
}

static void on_session_timeout(struct gtimer *timer)
{
	expire(SMAP_OF(timer, struct streams_member, session_timer), timer, REBALANCE_SESSION_TIMEOUT);
}

static void on_rebalance_timeout(struct gtimer *timer)
{
	expire(SMAP_OF(timer, struct streams_member, rebalance_timer), timer, REBALANCE_TIMEOUT);
}

void streams_restart_session(struct streams_member *m)
{
	m->heard_ms = m->g->s->mono;
	m->session_timer.fire = on_session_timeout;
	timers_set(&m->g->s->timers, &m->session_timer, m->g->s->mono + session_timeout_ms(m));
}

void streams_start_rebalance_timer(struct streams_member *m)
{
	m->rebalance_timer.fire = on_rebalance_timeout;
	timers_set(&m->g->s->timers, &m->rebalance_timer, m->g->s->mono + m->metadata.rebalance_timeout_ms);
}

/* ---- static members ---- */

/*
 * A process that has gone owns nothing any more, so what it was revoking is released. Its successor starts again from
 * epoch 0, and must be able to commit its tasks with any epoch.
 */
static void write_static_assignment(const struct streams_member *m, struct str id, int32_t epoch, int32_t previous)
{
	struct streams_assignment next = { .epoch = epoch, .previous_epoch = previous, .state = STREAMS_STABLE };

	for (int32_t i = 0; i < m->current.assigned.n; i++) {
		struct streams_task task = m->current.assigned.v[i];

		task.epoch = 0;
		task_set_add(&next.assigned, task);
	}
	streams_write_current(m->g, id, &next);
	task_set_release(&next.assigned);
}

void streams_suspend_static(const struct streams_member *m)
{
	write_static_assignment(m, m->id, STREAMS_EPOCH_STATIC_LEFT, m->current.epoch);
}

void streams_replace_static(const struct streams_member *old, struct str id)
{
	if (!str_eq(old->id, id)) {
		streams_write_member_gone(old);
		streams_write_member(old->g, id, &old->metadata);
		streams_write_target(old->g, id, &old->target);
	}
	write_static_assignment(old, id, 0, 0);
}

/* ---- reconciliation ---- */

static bool holds(const struct streams_member *m, enum task_role role, const struct streams_task *task)
{
	if (task_set_find(&m->current.assigned, role, task))
		return true;
	return task_set_find(&m->current.revoking, role, task) && !mutant(STREAMS_ASSIGNS_UNREVOKED);
}

/* Whether m may have the task in its role now, or must wait until another member has given it up. */
static bool is_free(const struct streams_member *m, const struct streams_task *task)
{
	for (const struct streams_member *other = NULL; (other = streams_member_next(m->g, other)) != NULL;) {
		if (other == m)
			continue;
		bool is_same_process = str_eq(other->metadata.process_id, m->metadata.process_id);

		/* STREAMS-1: both would process the same records. */
		if (task->role == TASK_ACTIVE && holds(other, TASK_ACTIVE, task))
			return false;
		/* STREAMS-2: the second thread would fail to lock the state directory. */
		if (is_same_process && (holds(other, TASK_ACTIVE, task) || holds(other, TASK_STANDBY, task)))
			return false;
	}
	return true;
}

/*
 * Whether the member may still hold a task that it is to give up. Any role counts that it is not to keep: a member that
 * has not yet carried out a promotion reports the task as a standby, and has its state directory all the same.
 */
static bool may_hold_revoked(const struct streams_assignment *a, const struct task_set *owned)
{
	if (!owned)
		return a->revoking.n > 0;
	for (int32_t i = 0; i < a->revoking.n; i++)
		for (enum task_role role = 0; role < TASK_ROLES; role++)
			if (task_set_find(owned, role, &a->revoking.v[i]) &&
			    !task_set_find(&a->assigned, role, &a->revoking.v[i]))
				return true;
	return false;
}

/*
 * Sorts the member's tasks into those that it keeps and those that it gives up. A task that only changes its role is
 * never taken away in between, because the client would close it, and lose a store that is in memory.
 */
static void split_assigned(const struct streams_member *m, struct streams_assignment *next)
{
	for (int32_t i = 0; i < m->current.assigned.n; i++) {
		const struct streams_task *task = &m->current.assigned.v[i];
		const struct streams_task *standby = task_set_find(&m->target, TASK_STANDBY, task);

		/* A standby that is to become active follows the changelog until the task's owner has let go. */
		if (task_set_find(&m->target, TASK_ACTIVE, task) || (standby && task->role == TASK_STANDBY)) {
			task_set_add(&next->assigned, *task);
			continue;
		}
		task_set_add(&next->revoking, *task);
		if (standby && is_free(m, standby))
			task_set_add(&next->assigned, *standby);
	}
	task_set_sort(&next->assigned);
}

/* Replaces next->assigned, which has what the member keeps, by all of its target that it can have now. */
static void grant_target(const struct streams_member *m, struct streams_assignment *next)
{
	struct task_set kept = next->assigned;

	next->assigned = (struct task_set){ 0 };
	next->epoch = m->g->streams->assignment_epoch;
	next->state = STREAMS_STABLE;
	for (int32_t i = 0; i < m->target.n; i++) {
		struct streams_task task = m->target.v[i];
		const struct streams_task *had = task_set_find(&kept, task.role, &task);

		task.epoch = next->epoch;
		if (had) {
			task_set_add(&next->assigned, *had);
		} else if (is_free(m, &task)) {
			task_set_add(&next->assigned, task);
		} else {
			next->state = STREAMS_UNRELEASED;
			if ((had = task_set_find(&kept, TASK_STANDBY, &task)) != NULL)
				task_set_add(&next->assigned, *had);
		}
	}
	task_set_sort(&next->assigned);
	task_set_release(&kept);
}

static bool has_step(const struct streams_member *m, const struct task_set *owned)
{
	if (m->current.state == STREAMS_STABLE)
		return m->current.epoch != m->g->streams->assignment_epoch;
	return !may_hold_revoked(&m->current, owned);
}

bool streams_reconcile(const struct streams_member *m, const struct task_set *owned)
{
	const struct streams_assignment *now = &m->current;
	struct streams_assignment next = { .epoch = now->epoch, .previous_epoch = now->epoch,
					   .state = STREAMS_UNREVOKED };

	if (!has_step(m, owned))
		return false;
	split_assigned(m, &next);
	/* Its old epoch stays until it has let go, so that it can still commit what those tasks have processed. */
	if (!may_hold_revoked(&next, owned)) {
		task_set_release(&next.revoking);
		grant_target(m, &next);
	}
	bool changed = !task_sets_equal(&next.assigned, &now->assigned);

	if (changed || next.epoch != now->epoch || next.state != now->state)
		streams_write_current(m->g, m->id, &next);
	task_set_release(&next.assigned);
	task_set_release(&next.revoking);
	return changed;
}
