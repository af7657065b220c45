/* share_cache.c - the groups, sessions and partitions of the share consumers of this broker; see share_leader.h. */
#include <stdio.h>

#include "base/assert.h"
#include "base/conf.h"
#include "broker/coordinator/groups.h"
#include "broker/coordinator/share/share_letters.h"
#include "broker/problems.h"

#define SESSION_IDLE_US UINT64_C(600000000)	/* a session normally ends with its connection */
#define REFUSAL_LOG_INTERVAL_US UINT64_C(60000000)
#define ASSURED_ENTRIES 64		/* of a window, even at the memory limit */
#define PARTITION_BYTES ((int64_t)(sizeof(struct share_partition) + ASSURED_ENTRIES * sizeof(struct share_record)))
#define SESSION_ENTRY_BYTES ((int64_t)(sizeof(struct session_partition) + sizeof(struct share_item)))

static uint64_t now_us(const struct gproc *p)
{
	return p->env->clock->mono_us(p->env->clock);
}

static struct str copy_text(struct str text)
{
	return (struct str){ mem_strdup(text.p, (size_t)text.len), text.len };
}

static void free_text(struct str text)
{
	mem_free((void *)(uintptr_t)text.p);
}

static bool has_memory(struct gproc *p, bool running, int64_t bytes)
{
	struct share_leader *l = &p->share;
	char detail[80];

	if (bytes <= 0 || l->bytes + bytes <= l->bytes_max + (running ? l->bytes_max / 4 : 0))
		return true;
	if (l->refusal_logged_us == 0 || now_us(p) - l->refusal_logged_us > REFUSAL_LOG_INTERVAL_US) {
		l->refusal_logged_us = now_us(p);
		snprintf(detail, sizeof detail, "sessions=%u used_bytes=%lld", l->sessions, (long long)l->bytes);
		p->env->log(p->env, LOG_WARN, "share consumers use all of share.memory.bytes: new sessions are refused",
			    detail, "Raise share.memory.bytes, or lower group.share.partition.max.record.locks.");
	}
	return false;
}

bool share_has_memory(struct gproc *p, bool running, int64_t partitions, int64_t session_entries)
{
	return has_memory(p, running, partitions * PARTITION_BYTES + session_entries * SESSION_ENTRY_BYTES);
}

/* ---- groups ---- */

static int32_t own_or_default(int32_t own, int32_t broker)
{
	return own > 0 ? own : broker;
}

struct image_group share_group_conf(const struct gproc *p, struct str group)
{
	const struct image_group *broker = &p->share.defaults;
	struct image_group c = image_group(p->im, group);

	c.share_session_ms = own_or_default(c.share_session_ms, broker->share_session_ms);
	c.share_heartbeat_ms = own_or_default(c.share_heartbeat_ms, broker->share_heartbeat_ms);
	c.lock_ms = own_or_default(c.lock_ms, broker->lock_ms);
	c.delivery_limit = own_or_default(c.delivery_limit, broker->delivery_limit);
	c.record_locks = own_or_default(c.record_locks, broker->record_locks);
	return c;
}

static struct served_group *find_group(const struct gproc *p, struct str id)
{
	struct smap_node *n = smap_find(&p->share.groups, id);

	return n ? SMAP_OF(n, struct served_group, by_id) : NULL;
}

static struct served_group *next_group(const struct gproc *p, const struct served_group *prev)
{
	struct smap_node *n = smap_each(&p->share.groups, prev ? &prev->by_id : NULL);

	return n ? SMAP_OF(n, struct served_group, by_id) : NULL;
}

static int64_t group_size(struct str id)
{
	return (int64_t)sizeof(struct served_group) + id.len;
}

static void follow_settings(struct served_group *group)
{
	struct image_dead_letters letters;

	group->conf = share_group_conf(group->p, group->id);
	group->has_dead_letters =
		image_dead_letters(group->p->im, group->id, &letters) && letters_are_supported(group->p);
}

static struct served_group *add_group(struct gproc *p, struct str id)
{
	struct served_group *group = mem_alloc(sizeof *group);

	if (p->share.groups.seed == 0)
		smap_init(&p->share.groups, rng_next(&p->env->rng) | 1);
	*group = (struct served_group){ .p = p, .id = copy_text(id) };
	follow_settings(group);
	smap_init(&group->partitions, p->share.groups.seed);
	smap_init(&group->sessions, p->share.groups.seed);
	smap_add(&p->share.groups, &group->by_id, group->id);
	p->share.bytes += group_size(id);
	return group;
}

static void free_group(struct served_group *group)
{
	group->p->share.bytes -= group_size(group->id);
	smap_del(&group->p->share.groups, &group->by_id);
	smap_release(&group->partitions);
	smap_release(&group->sessions);
	free_text(group->id);
	mem_free(group);
}

/* ---- partitions ---- */

struct share_partition *share_partition_find(const struct served_group *group, const struct share_id *id)
{
	struct smap_node *n = smap_find(&group->partitions, (struct str){ (const char *)id, sizeof *id });

	return n ? SMAP_OF(n, struct share_partition, by_id) : NULL;
}

static struct share_partition *next_partition(const struct served_group *group, const struct share_partition *prev)
{
	struct smap_node *n = smap_each(&group->partitions, prev ? &prev->by_id : NULL);

	return n ? SMAP_OF(n, struct share_partition, by_id) : NULL;
}

static void wake_calls(const struct share_partition *sp)
{
	for (const struct share_item *item = sp->items; item; item = item->next)
		share_call_wake(item->call);
}

void share_partition_changed(struct share_partition *sp)
{
	int32_t entries = sp->window.cap > ASSURED_ENTRIES ? sp->window.cap - ASSURED_ENTRIES : 0;

	sp->group->p->share.bytes += (int64_t)(entries - sp->accounted) * (int64_t)sizeof(struct share_record);
	sp->accounted = entries;
	if (share_sync_is_due(sp))
		share_sync_queue(sp->group);
	share_letters_queue(sp);
	wake_calls(sp);
}

void share_partition_reset(struct share_partition *sp)
{
	share_window_release(&sp->window);
	sp->loaded = false;
	sp->life++;
	sp->durable_version = sp->start_version = 0;
	sp->search_from = sp->search_timestamp = 0;
	sp->letters.failing_since_us = sp->letters.retry_us = 0;
	share_partition_changed(sp);
}

struct share_rules share_partition_rules(const struct share_partition *sp)
{
	const struct gproc *p = sp->group->p;
	const struct image_group *conf = &sp->group->conf;
	int32_t window = conf->record_locks < SHARE_WINDOW_MAX ? conf->record_locks : SHARE_WINDOW_MAX;

	if (p->share.bytes > p->share.bytes_max && window > ASSURED_ENTRIES + sp->accounted)
		window = ASSURED_ENTRIES + sp->accounted;
	return (struct share_rules){ window, conf->delivery_limit, (int64_t)(now_us(p) / 1000) + conf->lock_ms,
				     sp->group->has_dead_letters };
}

static void set_leadership(struct share_partition *sp, int32_t leader_epoch, uint32_t slot)
{
	struct share_partition **buckets = sp->group->p->share.buckets;

	if (sp->leader_epoch >= 0) {
		struct share_partition **link = &buckets[sp->slot % SHARE_SLOT_BUCKETS];

		while (*link != sp)
			link = &(*link)->next_in_bucket;
		*link = sp->next_in_bucket;
	}
	sp->leader_epoch = leader_epoch;
	sp->slot = slot;
	sp->state_error = 0;
	if (leader_epoch >= 0) {
		sp->next_in_bucket = buckets[slot % SHARE_SLOT_BUCKETS];
		buckets[slot % SHARE_SLOT_BUCKETS] = sp;
	}
	share_partition_reset(sp);
}

static void follow_leadership(struct share_partition *sp)
{
	const struct gproc *p = sp->group->p;
	struct image_topic t;
	struct image_part part;

	if (!image_topic_by_id(p->im, &sp->id.topic, &t) || !image_part(p->im, &t, sp->id.partition, &part) ||
	    part.leader != p->env->node_id || part.slot == PART_SLOT_NONE || topic_is_restoring(t.mirror))
		part = (struct image_part){ .leader_epoch = -1, .slot = PART_SLOT_NONE };
	if (part.leader_epoch != sp->leader_epoch || part.slot != sp->slot)
		set_leadership(sp, part.leader_epoch, part.slot);
}

struct share_partition *share_partition_get(struct served_group *group, const struct share_id *id)
{
	struct share_partition *sp = share_partition_find(group, id);

	if (sp)
		return sp;
	sp = mem_alloc(sizeof *sp);
	*sp = (struct share_partition){ .id = *id, .group = group, .leader_epoch = -1, .slot = PART_SLOT_NONE,
					.window = SHARE_WINDOW_EMPTY };
	smap_add(&group->partitions, &sp->by_id, (struct str){ (const char *)&sp->id, sizeof sp->id });
	group->p->share.bytes += PARTITION_BYTES;
	follow_leadership(sp);
	return sp;
}

static void free_partition(struct share_partition *sp)
{
	must(sp->references == 0);
	set_leadership(sp, -1, PART_SLOT_NONE);
	sp->group->p->share.bytes -= PARTITION_BYTES;
	smap_del(&sp->group->partitions, &sp->by_id);
	mem_free(sp);
}

/* owner 0: only the locks that have expired. */
static void unlock(struct share_partition *sp, uint32_t owner)
{
	struct share_rules rules = share_partition_rules(sp);
	uint64_t version = sp->window.version;

	share_window_unlock(&sp->window, &rules, owner, (int64_t)(now_us(sp->group->p) / 1000));
	if (sp->window.version != version)
		share_partition_changed(sp);
}

/* ---- sessions ---- */

struct share_session *share_session_find(struct gproc *p, struct str group, struct str member)
{
	const struct served_group *g = find_group(p, group);
	struct smap_node *n = g ? smap_find(&g->sessions, member) : NULL;

	return n ? SMAP_OF(n, struct share_session, by_member) : NULL;
}

static struct share_session *next_session(const struct served_group *group, const struct share_session *prev)
{
	struct smap_node *n = smap_each(&group->sessions, prev ? &prev->by_member : NULL);

	return n ? SMAP_OF(n, struct share_session, by_member) : NULL;
}

static int64_t session_size(struct str member)
{
	return (int64_t)sizeof(struct share_session) + member.len;
}

struct share_session *share_session_open(struct gproc *p, struct str group, struct str member)
{
	struct share_leader *l = &p->share;
	struct served_group *g = find_group(p, group);

	if (l->sessions >= l->sessions_max ||
	    !has_memory(p, false, session_size(member) + (g ? 0 : group_size(group))))
		return NULL;
	struct share_session *session = mem_alloc(sizeof *session);

	l->last_owner = l->last_owner == UINT32_MAX ? 1 : l->last_owner + 1;
	*session = (struct share_session){ .group = g ? g : add_group(p, group), .member = copy_text(member),
					   .owner = l->last_owner, .used_us = now_us(p) };
	smap_add(&session->group->sessions, &session->by_member, session->member);
	l->sessions++;
	l->bytes += session_size(member);
	return session;
}

void share_session_set_partitions(struct share_session *session, struct session_partition *v, int32_t n)
{
	for (int32_t i = 0; i < session->partitions_n; i++)
		session->partitions[i].partition->references--;
	session->group->p->share.bytes += (n - session->partitions_n) * SESSION_ENTRY_BYTES;
	mem_free(session->partitions);
	session->partitions = v;
	session->partitions_n = n;
}

void share_session_close(struct share_session *session)
{
	struct served_group *group = session->group;

	if (session->call) {
		session->call->session = NULL;
		share_call_wake(session->call);
	}
	/* It may have locks in partitions that it no longer fetches. */
	for (struct share_partition *sp = NULL; (sp = next_partition(group, sp)) != NULL;)
		unlock(sp, session->owner);
	share_session_set_partitions(session, NULL, 0);
	smap_del(&group->sessions, &session->by_member);
	group->p->share.sessions--;
	group->p->share.bytes -= session_size(session->member);
	free_text(session->member);
	mem_free(session);
}

void share_leader_peer_closed(struct gproc *p, const struct gpeer *peer)
{
	for (struct served_group *group = NULL; (group = next_group(p, group)) != NULL;)
		for (struct share_session *session = next_session(group, NULL), *next; session; session = next) {
			next = next_session(group, session);
			if (session->peer == peer)
				share_session_close(session);
		}
}

/* ---- the process ---- */

static void run_queued(struct loop_timer *timer)
{
	struct gproc *p = timer->user;

	share_calls_run(p);
	p->share.run_scheduled = false;
	share_letters_run(p);
	share_sync_run(p);
	if (p->share.queued_first)
		share_leader_schedule(p);
}

void share_leader_schedule(struct gproc *p)
{
	if (!p->share.run_scheduled)
		p->env->loop->calls->timer_set(p->env->loop, &p->share.run_timer, 0);
	p->share.run_scheduled = true;
}

/* Its lag does not show a group that fails on every record, because a dropped record counts as finished. */
static void report_drop(struct served_group *group, uint64_t now)
{
	struct role_env *env = group->p->env;
	int64_t window_ms = conf_int(env->conf, "group.stall.warning.ms");
	uint32_t hold_ms = problem_recur(&group->drops, now / 1000, PROBLEM_PAUSE_MS, window_ms);

	if (hold_ms > 0)
		hold_problem(env, &(struct problem){ PROBLEM_GROUP_DROPS_RECORDS, group->id, -1, NULL, hold_ms });
}

static void tick_group(struct served_group *group, uint64_t now)
{
	for (struct share_session *session = next_session(group, NULL), *next; session; session = next) {
		next = next_session(group, session);
		if (!session->call && now - session->used_us > SESSION_IDLE_US)
			share_session_close(session);
	}
	for (struct share_partition *sp = next_partition(group, NULL), *next; sp; sp = next) {
		next = next_partition(group, sp);
		if (sp->window.next_expiry_ms <= (int64_t)(now / 1000))
			unlock(sp, 0);
		if (sp->window.has_dropped)
			report_drop(group, now);
		sp->window.has_dropped = false;
		share_letters_tick(sp);
		if (share_sync_is_due(sp))
			share_sync_queue(group);
		else if (sp->references == 0 && sp->window.next_expiry_ms == INT64_MAX && sp->window.archiving == 0)
			free_partition(sp);
	}
}

static bool has_calls(const struct served_group *group)
{
	for (const struct share_call *call = group->p->share.calls; call; call = call->next)
		if (call->group == group)
			return true;
	return false;
}

void share_leader_tick(struct gproc *p)
{
	for (struct served_group *group = next_group(p, NULL), *next; group; group = next) {
		next = next_group(p, group);
		tick_group(group, now_us(p));
		if (group->sessions.n == 0 && group->partitions.n == 0 && !group->queued && !has_calls(group))
			free_group(group);
	}
	for (struct share_call *call = p->share.calls; call; call = call->next)
		if (call->retry)
			share_call_wake(call);
	letter_reminders_tick(p);
}

void share_leader_follow_image(struct gproc *p)
{
	for (struct served_group *group = NULL; (group = next_group(p, group)) != NULL;) {
		follow_settings(group);
		for (struct share_partition *sp = NULL; (sp = next_partition(group, sp)) != NULL;)
			follow_leadership(sp);
	}
}

void share_leader_wake(struct gproc *p, bool all, uint32_t slot)
{
	for (struct share_call *call = p->share.calls; all && call; call = call->next)
		share_call_wake(call);
	for (struct share_partition *sp = p->share.buckets[slot % SHARE_SLOT_BUCKETS]; sp; sp = sp->next_in_bucket)
		if (sp->slot == slot)
			wake_calls(sp);
}

void share_leader_init(struct gproc *p)
{
	const struct conf *c = p->env->conf;
	struct share_leader *l = &p->share;

	l->defaults = (struct image_group){
		.share_session_ms = (int32_t)conf_int(c, "group.share.session.timeout.ms"),
		.share_heartbeat_ms = (int32_t)conf_int(c, "group.share.heartbeat.interval.ms"),
		.lock_ms = (int32_t)conf_int(c, "group.share.record.lock.duration.ms"),
		.delivery_limit = (int32_t)conf_int(c, "group.share.delivery.count.limit"),
		.record_locks = (int32_t)conf_int(c, "group.share.partition.max.record.locks"),
	};
	l->sessions_max = (uint32_t)conf_int(c, "group.share.max.share.sessions");
	l->bytes_max = conf_int(c, "share.memory.bytes");
	l->run_timer = (struct loop_timer){ .fire = run_queued, .user = p };
}

void share_leader_stop(struct gproc *p)
{
	struct share_leader *l = &p->share;

	l->queued_first = l->queued_last = NULL;
	while (l->calls)
		share_call_abort(l->calls);
	/* Closing a session may queue its group, so no group is freed before all are closed. */
	for (struct served_group *group = NULL; (group = next_group(p, group)) != NULL;)
		for (struct share_session *session; (session = next_session(group, NULL)) != NULL;)
			share_session_close(session);
	share_letters_stop(p);
	for (struct served_group *group = next_group(p, NULL), *next; group; group = next) {
		next = next_group(p, group);
		for (struct share_partition *sp = next_partition(group, NULL), *after; sp; sp = after) {
			after = next_partition(group, sp);
			free_partition(sp);
		}
		free_group(group);
	}
	l->sync_first = l->sync_last = NULL;
	smap_release(&l->groups);
	p->env->loop->calls->timer_stop(p->env->loop, &l->run_timer);
	l->run_scheduled = false;
}
