/* schedule.c - which job is due for each tiered replica of this broker. See tier.h. */
#include "base/mem.h"
#include "base/mutant.h"
#include "broker/backup_waits.h"
#include "broker/throttle.h"
#include "broker/tier/backup/backup.h"
#include "broker/tier/look.h"

#define HEALING_WAITS_PER_SWEEP 6

/* ---- the replicas of an image ---- */

static void abandon_job(struct tier_job **job)
{
	if (!*job)
		return;
	(*job)->replica = NULL;
	tier_job_cancel(*job);
	*job = NULL;
}

static void abandon_jobs(struct tier_replica *r)
{
	abandon_job(&r->job);
	abandon_job(&r->verification);
}

struct tier_replica *tier_replica_at(struct tier_replicas *replicas, uint32_t slot, size_t bytes)
{
	if (slot >= replicas->slots) {
		uint32_t slots = 2 * slot + 64;
		size_t size = slots * sizeof(void *);

		replicas->by_slot = (struct tier_replica **)mem_resize((void *)replicas->by_slot, size);
		replicas->v = (struct tier_replica **)mem_resize((void *)replicas->v, size);
		while (replicas->slots < slots)
			replicas->by_slot[replicas->slots++] = NULL;
	}
	if (!replicas->by_slot[slot])
		replicas->by_slot[slot] = mem_alloc(bytes);
	return replicas->by_slot[slot];
}

struct tier_replica *tier_replica_find(const struct tier_replicas *replicas, uint32_t slot)
{
	return slot < replicas->slots ? replicas->by_slot[slot] : NULL;
}

static void list_replica(struct tier *t, const struct image_topic *topic, int32_t partition, const struct image_part *p)
{
	struct tier_replica *r = tier_replica_at(&t->hosted, p->slot, sizeof *r);
	bool leads = p->leader == t->env->node_id;

	if (r->listed)
		return;
	if (!uuid_eq(&r->topic_id, &topic->id) || r->partition != partition || r->leader_epoch != p->leader_epoch ||
	    r->leads != leads) {
		abandon_jobs(r);
		*r = (struct tier_replica){
			.topic_id = topic->id, .partition = partition, .leader_epoch = p->leader_epoch, .slot = p->slot,
			.leads = leads, .node_version = -1, .tail_from = -1, .suspect_offset = -1,
			.healing_version = -1,
			.sweep_us = tier_now_us(t) + rng_next(&t->env->rng) % t->sweep_interval_us,
		};
	}
	if (!leads)
		part_set_upload_wait(t->env->table, p->slot, 0);
	r->listed = true;
	t->hosted.v[t->hosted.n++] = r;
}

void tier_list_replicas(struct tier *t)
{
	struct image_topic topic;
	struct image_part part;

	t->hosted.n = 0;
	backup_list_partitions_soon(t);
	for (uint32_t i = 0; t->catalog && i < image_topics(t->image); i++) {
		image_topic_at(t->image, i, &topic);
		if (!topic.conf.tiered && !meta_tier_topic(t->catalog, &topic.id))
			continue;
		for (int32_t p = 0; image_part(t->image, &topic, p, &part); p++)
			if (part.slot != PART_SLOT_NONE)
				list_replica(t, &topic, p, &part);
	}
	for (uint32_t slot = 0; slot < t->hosted.slots; slot++) {
		struct tier_replica *r = t->hosted.by_slot[slot];

		if (r && !r->listed) {
			abandon_jobs(r);
			r->topic_id = (struct uuid){ .b = { 0 } };
		}
		if (r)
			r->listed = false;
	}
}

void tier_forget_store(struct tier *t)
{
	backup_forget_store(t);
	for (uint32_t i = 0; i < t->hosted.n; i++) {
		struct tier_replica *r = t->hosted.v[i];

		r->checked = r->confirmed = false;
		r->misses = r->manifest.failures = r->last_footer.failures = 0;
		r->retry_us = r->backoff_us = r->verify_retry_us = r->verify_backoff_us = 0;
		r->sweep_us = r->rebuild_us = r->walk.due_us = 0;
		r->verified_end = 0;
	}
	for (uint32_t i = 0; i < t->deleted_n; i++)
		t->deleted[i]->due_us = t->deleted[i]->begun ? 0 : t->deleted[i]->due_us;
}

/* ---- jobs ---- */

struct tier_job *tier_look_new_job(const struct tier_look *l, const struct tier_job_type *type)
{
	if (!tier_lane_has_room(l->t, type->lane))
		return NULL;
	struct tier_job *job = tier_job_new(l->t, type);

	*(type->lane == TIER_LANE_VERIFY ? &l->r->verification : &l->r->job) = job;
	job->replica = l->r;
	job->topic_id = l->topic.id;
	job->partition = l->r->partition;
	job->leader_epoch = l->r->leader_epoch;
	memcpy(job->topic, l->topic.name.p, (size_t)l->topic.name.len);
	job->conf = l->topic.conf;
	job->view = l->view;
	job->in_sync = image_in_sync(&l->part, l->t->env->node_id);
	job->node = job->proposal = l->node;
	job->proposal.healing = false;
	return job;
}

static bool start_job(const struct tier_look *l, const struct tier_job_type *type)
{
	struct tier_job *job = tier_look_new_job(l, type);

	if (job)
		type->begin(job);
	return job != NULL;
}

/* The limit counts its bytes before it starts, so that the uploads together keep to it. */
static bool start_upload(const struct tier_look *l, const struct tier_job_type *type, uint64_t bytes)
{
	struct tier_job *job = tier_look_new_job(l, type);

	if (!job)
		return false;
	job->upload_end = l->r->tail.first_end;
	job->upload_rate = l->t->limits.tier_copy_rate;
	job->charged_bytes = bytes;
	if (atomic_load(&l->t->throttle) < l->now_us)	/* time that was not used allows no burst */
		atomic_store(&l->t->throttle, l->now_us);
	throttle_charge(&l->t->throttle, job->upload_rate, bytes, l->now_us);
	type->begin(job);
	return true;
}

/* ---- the local log after the tier's end ---- */

static int64_t upload_start(const struct tier_look *l)
{
	int64_t start = l->node.end > l->view.local_log_start ? l->node.end : l->view.local_log_start;

	return l->r->empty_until > start ? l->r->empty_until : start;
}

/* It takes system calls, so it is done once for each segment. */
static bool measure_tail(const struct tier_look *l)
{
	struct tier_replica *r = l->r;
	const struct image_conf *conf = &l->topic.conf;
	bool whole = conf->retention_bytes >= 0 || (conf->copy_lag_ms != 0 && conf->copy_lag_bytes > 0);
	int64_t from = upload_start(l);

	if (r->tail_from == from && r->tail_segment == l->view.segment_base && r->tail_is_whole == whole &&
	    r->tail_generation == l->view.generation)
		return true;
	r->tail_from = -1;
	r->tail_is_whole = false;
	if (from > l->view.end || part_measure_tail(l->t->env->table, r->slot, &l->view, from, whole, &r->tail) != OK)
		return false;
	r->tail.bytes -= l->view.segment_bytes;		/* may wrap; the active segment's size is added again */
	r->tail_from = from;
	r->tail_segment = l->view.segment_base;
	r->tail_generation = l->view.generation;
	r->tail_is_whole = whole;
	return true;
}

static bool has_waiting_segment(const struct tier_look *l)
{
	const struct image_conf *conf = &l->topic.conf;
	const struct part_tail *tail = &l->r->tail;
	int64_t age_ms = l->now_ms - tail->first_timestamp;

	if (!conf->tiered || conf->copy_disabled || l->r->tail_from < 0 || tail->first_end < 0)
		return false;
	return conf->copy_lag_ms == 0 || conf->copy_lag_bytes == 0 ||
	       (conf->copy_lag_ms > 0 && (age_ms >= conf->copy_lag_ms || age_ms <= -conf->copy_lag_ms)) ||
	       (conf->copy_lag_bytes > 0 &&
		tier_tail_bytes(l->r, &l->view) >= tail->first_bytes + (uint64_t)conf->copy_lag_bytes);
}

/* When the marks run out, neighbours merge and keep the earlier time. */
static void track_waiting(const struct tier_look *l)
{
	struct tier_replica *r = l->r;
	int64_t known_ms = part_get_upload_wait(l->t->env->table, r->slot), from = upload_start(l);
	int64_t mono_ms = (int64_t)(l->now_us / 1000) + 1;
	/* An earlier release has left a time of day there. */
	bool waits = has_waiting_segment(l), inherits = r->waits_n == 0 && known_ms != 0 && known_ms < mono_ms;
	uint32_t kept = 0;

	for (uint32_t i = 0; i < r->waits_n && waits; i++)
		if (r->waits[i].end > from)
			r->waits[kept++] = r->waits[i];
	if (waits && (kept == 0 || r->waits[kept - 1].end < (int64_t)l->view.segment_base)) {
		for (size_t i = 0; kept == TIER_WAIT_MARKS && i < TIER_WAIT_MARKS / 2; i++)
			r->waits[i] = (struct tier_wait_mark){ r->waits[2 * i + 1].end, r->waits[2 * i].since_ms };
		kept = kept == TIER_WAIT_MARKS ? TIER_WAIT_MARKS / 2 : kept;
		r->waits[kept++] = (struct tier_wait_mark){ (int64_t)l->view.segment_base,
							    inherits ? known_ms : mono_ms };
	}
	r->waits_n = kept;
	part_set_upload_wait(l->t->env->table, r->slot, kept > 0 ? r->waits[0].since_ms : 0);
}

/* TIER-1 */
static bool may_upload(const struct tier_look *l)
{
	int64_t end = l->r->tail.first_end;

	return has_waiting_segment(l) &&
	       (mutant(UPLOADS_UNCOMMITTED) || (end <= l->view.last_stable && end <= l->view.synced));
}

/* ---- a leader ---- */

static void cancel_pointless_upload(const struct tier_look *l)
{
	struct tier_job *job = l->r->job;

	if (job->type == &tier_upload_job && !job->cancelled &&
	    (l->view.log_start >= job->upload_end || !l->topic.conf.tiered || l->topic.conf.copy_disabled ||
	     job->upload_rate != l->t->limits.tier_copy_rate))
		tier_job_cancel(job);
}

static bool start_heal(const struct tier_look *l)
{
	return l->r->heal.segment.end > 0 && start_upload(l, &tier_heal_job, 0);
}

static bool waits_for_healing_follower(const struct tier_look *l)
{
	struct tier_replica *r = l->r;

	if (!l->node.healing)
		return false;
	if (r->healing_version != l->node.version) {
		r->healing_version = l->node.version;
		r->healing_us = l->now_us;
	}
	return l->now_us < r->healing_us + l->t->sweep_interval_us / HEALING_WAITS_PER_SWEEP;
}

static bool needs_rebuild(const struct tier_look *l)
{
	return l->r->wants_rebuild ||
	       (meta_tier_has_segments(&l->node) && l->r->manifest.failures >= TIER_LOST_AFTER) ||
	       (l->topic.conf.tiered && tier_look_has_gap(l) && !tier_gap_was_given_up(&l->node, &l->view));
}

static bool start_store_job(const struct tier_look *l)
{
	struct tier_replica *r = l->r;
	bool has_segments = meta_tier_has_segments(&l->node), has_gap = tier_look_has_gap(l);
	bool uploads = may_upload(l) && !has_gap, expires = has_segments && l->node.start >= l->node.first_end;
	bool sweeps = l->now_us >= r->sweep_us;

	if (needs_rebuild(l))
		return l->now_us >= r->rebuild_us && start_job(l, &tier_rebuild_job);
	if (tier_is_barred(&l->t->owner) || waits_for_healing_follower(l))
		return false;
	if (!r->checked)
		return (uploads || sweeps || has_segments || has_gap) && start_job(l, &tier_check_job);
	if (r->heal.segment.end > 0 && r->backoff_us == 0)	/* first, since an upload needs the last footer */
		return start_heal(l);
	/* They take turns, so that neither a backlog nor a job that keeps failing starves the others. */
	for (int i = 0; i < 4; i++) {
		r->turn = (r->turn + 1) % 4;
		if ((r->turn == 0 && uploads && start_upload(l, &tier_upload_job, r->tail.first_bytes)) ||
		    (r->turn == 1 && expires && start_job(l, &tier_expiry_job)) ||
		    (r->turn == 2 && sweeps && start_job(l, &tier_sweep_job)) || (r->turn == 3 && start_heal(l)))
			return true;
	}
	return false;
}

/* A tier that has become empty, or whose objects are no longer set aside, has left orphans. */
static void sweep_after_release(const struct tier_look *l)
{
	struct tier_replica *r = l->r;
	bool has_segments = meta_tier_has_segments(&l->node), has_aside = meta_tier_keeps_aside(&l->node);

	if ((r->had_segments && !has_segments) || (r->had_aside && !has_aside))
		r->sweep_us = 0;
	r->had_segments = has_segments;
	r->had_aside = has_aside;
}

static bool look_at_leader(const struct tier_look *l)
{
	struct tier_replica *r = l->r;

	if (l->topic.conf.tiered || meta_tier_has_segments(&l->node))
		(void)measure_tail(l);
	track_waiting(l);
	if (r->job) {
		cancel_pointless_upload(l);
		return false;
	}
	sweep_after_release(l);
	if (l->now_us < r->catalog_retry_us || tier_correct_node(l, may_upload(l) || tier_look_has_gap(l)))
		return false;
	return l->node.version >= 0 && l->now_us >= r->retry_us && start_store_job(l);
}

/* ---- all replicas ---- */

static bool wants_restart(const struct tier_look *l)
{
	struct tier_replica *r = l->r;
	bool wants_end = !r->leads && part_wants_tier_end(l->t->env->table, r->slot, r->leader_epoch);

	if (wants_end && l->view.end >= l->node.end && l->view.end >= l->view.tier_end)
		part_want_tier_end(l->t->env->table, r->slot, -1);
	return wants_end && l->view.end < l->node.end;
}

static void look_at_follower(const struct tier_look *l, bool may_restart)
{
	struct tier_replica *r = l->r;

	if (r->job || !meta_tier_has_segments(&l->node) || l->now_us < r->catalog_retry_us ||
	    tier_correct_node(l, false) || l->now_us < r->retry_us || start_heal(l))
		return;
	if (may_restart && (r->confirmed || r->backoff_us == 0))
		(void)start_job(l, &tier_restart_job);
}

/* TIER-8. True: a follower that wants to start at the tier's end may give up its log. */
static bool verify_segments(const struct tier_look *l)
{
	struct role_env *env = l->t->env;
	struct tier_replica *r = l->r;
	bool has_segments = meta_tier_has_segments(&l->node), restarts = wants_restart(l);
	bool drops = l->topic.conf.tiered && !tier_is_barred(&l->t->owner) && !restarts;
	int64_t due_end = drops ? part_tier_due_end(env->table, r->slot, &l->view) : 0;

	due_end = restarts ? l->view.high_watermark : due_end;
	if (r->verified_for_restart != restarts || r->verified_generation != l->view.generation) {
		abandon_job(&r->verification);
		r->verified_end = 0;
	}
	r->verified_for_restart = restarts;
	r->verified_generation = l->view.generation;
	r->verified_end = r->verified_end < due_end ? r->verified_end : due_end;
	/* A tier that has been empty may go on in another store. */
	r->confirmed &= has_segments;
	r->misses = has_segments ? r->misses : 0;
	if (has_segments && !r->confirmed && !r->verification && l->now_us >= r->verify_retry_us)
		(void)start_job(l, &tier_confirm_job);
	bool is_verified = tier_verify_replica(l, due_end, restarts);

	if (part_confirm_tier(env->table, r->slot, drops ? r->verified_end : 0))
		bell_mark(env->bells, PROC_STORAGE, r->slot);
	return restarts && is_verified;
}

static bool look_at_replica(struct tier_look *l)
{
	struct tier_replica *r = l->r;
	struct part_table *table = l->t->env->table;

	if (!uuid_eq(&l->topic.id, &r->topic_id) && !image_topic_by_id(l->t->image, &r->topic_id, &l->topic))
		return false;
	if (!image_part(l->t->image, &l->topic, r->partition, &l->part) ||
	    part_view(table, r->slot, &r->topic_id, &l->view) != OK)
		return false;
	const struct meta_tier *node = meta_tier(l->t->catalog, &r->topic_id, r->partition);

	l->node = node ? *node : (struct meta_tier){ .last_epoch = -1, .version = -1 };
	part_set_tier_unreachable(table, r->slot, r->misses >= TIER_LOST_AFTER ||
				  l->t->owner.standing == TIER_UNCLAIMED ||
				  l->t->owner.failures >= TIER_UNREACHABLE_AFTER);
	tier_report_replica_problems(l);
	if (l->node.version < r->node_version || l->view.leads != r->leads ||
	    (r->leads && l->view.leader_epoch != r->leader_epoch))
		return false;
	bool may_restart = verify_segments(l);

	if (r->leads)
		return look_at_leader(l);
	look_at_follower(l, may_restart);
	return false;
}

/* It begins after the replica that got the last job, so that all have their turn. */
void tier_schedule(struct tier *t)
{
	struct tier_look l = { .t = t, .now_us = tier_now_us(t), .now_ms = tier_time_ms(t),
			       .expiry_ms = cluster_expiry_ms(t->env) - backup_lag_ms(t->env) };
	uint32_t first = t->hosted.cursor;

	tier_report_store_problems(t);
	for (uint32_t i = 0; i < t->hosted.n; i++) {
		uint32_t at = (first + i) % t->hosted.n;

		l.r = t->hosted.v[at];
		if (look_at_replica(&l) && l.r->job && l.r->job->type == &tier_upload_job)
			t->hosted.cursor = at + 1;
	}
}
