/* schedule.c - which job is due for each tiered replica of this broker. See tier.h. */
#include "base/mem.h"
#include "base/mutant.h"
#include "broker/tier/job.h"
#include "broker/tier/retention.h"

struct look {				/* at one replica */
	struct tier *t;
	struct tier_replica *r;
	struct image_topic topic;
	struct part_view view;
	struct meta_tier node;
	uint64_t now_us;
	int64_t now_ms;
};

/* ---- the replicas of an image ---- */

static void abandon_job(struct tier_replica *r)
{
	if (!r->job)
		return;
	r->job->replica = NULL;
	tier_job_cancel(r->job);
	r->job = NULL;
}

static struct tier_replica *replica_at(struct tier *t, uint32_t slot)
{
	if (slot >= t->slots) {
		uint32_t slots = 2 * slot + 64;

		t->by_slot = (struct tier_replica **)mem_resize((void *)t->by_slot, slots * sizeof(void *));
		t->hosted = mem_resize(t->hosted, slots * sizeof *t->hosted);
		while (t->slots < slots)
			t->by_slot[t->slots++] = NULL;
	}
	if (!t->by_slot[slot])
		t->by_slot[slot] = mem_alloc(sizeof(struct tier_replica));
	return t->by_slot[slot];
}

static void list_replica(struct tier *t, const struct image_topic *topic, int32_t partition, const struct image_part *p)
{
	struct tier_replica *r = replica_at(t, p->slot);
	bool leads = p->leader == t->env->node_id;

	if (r->listed)
		return;
	if (!uuid_eq(&r->topic_id, &topic->id) || r->partition != partition || r->leader_epoch != p->leader_epoch ||
	    r->leads != leads) {
		abandon_job(r);
		*r = (struct tier_replica){
			.topic_id = topic->id, .partition = partition, .leader_epoch = p->leader_epoch, .slot = p->slot,
			.leads = leads, .node_version = -1, .tail_from = -1,
			.sweep_us = tier_now_us(t) + rng_next(&t->env->rng) % t->sweep_interval_us,
		};
	}
	if (!leads)
		part_set_upload_wait(t->env->table, p->slot, 0);
	r->listed = true;
	t->hosted[t->hosted_n++] = p->slot;
}

void tier_list_replicas(struct tier *t)
{
	struct image_topic topic;
	struct image_part part;

	t->hosted_n = 0;
	for (uint32_t i = 0; t->catalog && i < image_topics(t->image); i++) {
		image_topic_at(t->image, i, &topic);
		if (!topic.conf.tiered && !meta_tier_topic(t->catalog, &topic.id))
			continue;
		for (int32_t p = 0; image_part(t->image, &topic, p, &part); p++)
			if (part.slot != PART_SLOT_NONE)
				list_replica(t, &topic, p, &part);
	}
	for (uint32_t slot = 0; slot < t->slots; slot++) {
		struct tier_replica *r = t->by_slot[slot];

		if (r && !r->listed) {
			abandon_job(r);
			r->topic_id = (struct uuid){ .b = { 0 } };
		}
		if (r)
			r->listed = false;
	}
}

/* ---- jobs ---- */

/* NULL: its lane is full. */
static struct tier_job *new_job(const struct look *l, const struct tier_job_type *type)
{
	if (!tier_lane_has_room(l->t, type->lane))
		return NULL;
	struct tier_job *job = tier_job_new(l->t, type);

	l->r->job = job;
	job->replica = l->r;
	job->topic_id = l->topic.id;
	job->partition = l->r->partition;
	job->leader_epoch = l->r->leader_epoch;
	memcpy(job->topic, l->topic.name.p, (size_t)l->topic.name.len);
	job->conf = l->topic.conf;
	job->view = l->view;
	job->node = job->proposal = l->node;
	return job;
}

static bool start_job(const struct look *l, const struct tier_job_type *type, int64_t upload_end)
{
	struct tier_job *job = new_job(l, type);

	if (job) {
		job->upload_end = upload_end;
		type->begin(job);
	}
	return job != NULL;
}

static void after_node_change(struct tier_job *job)
{
	if (job->node.start < job->node.end && job->proposal.start == job->proposal.end)
		job->replica->sweep_us = 0;
	tier_job_done(job);
}

static void commit_node(struct tier_job *job)
{
	tier_job_commit(job, after_node_change);
}

static bool change_node(const struct look *l, struct meta_tier proposal, int32_t settings_version)
{
	static const struct tier_job_type type = {
		"the start of a tiered partition could not be committed", TIER_LANE_CATALOG, COUNT_TIER_DELETE_ERRORS,
		sizeof(struct tier_job), commit_node, NULL,
	};
	struct tier_job *job = new_job(l, &type);

	if (job) {
		job->proposal = proposal;
		job->settings_version = settings_version;
		type.begin(job);
	}
	return job != NULL;
}

/* ---- the local log after the tier's end ---- */

static int64_t upload_start(const struct look *l)
{
	int64_t start = l->node.end > l->view.local_log_start ? l->node.end : l->view.local_log_start;

	return l->r->empty_until > start ? l->r->empty_until : start;
}

/* It takes system calls, so it is done once for each segment. */
static bool measure_tail(const struct look *l)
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

static bool has_waiting_segment(const struct look *l)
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
static void track_waiting(const struct look *l)
{
	struct tier_replica *r = l->r;
	int64_t known_ms = part_get_upload_wait(l->t->env->table, r->slot), from = upload_start(l);
	bool waits = has_waiting_segment(l), inherits = r->waits_n == 0 && known_ms != 0;
	uint32_t kept = 0;

	for (uint32_t i = 0; i < r->waits_n && waits; i++)
		if (r->waits[i].end > from)
			r->waits[kept++] = r->waits[i];
	if (waits && (kept == 0 || r->waits[kept - 1].end < (int64_t)l->view.segment_base)) {
		for (size_t i = 0; kept == TIER_WAIT_MARKS && i < TIER_WAIT_MARKS / 2; i++)
			r->waits[i] = (struct tier_wait_mark){ r->waits[2 * i + 1].end, r->waits[2 * i].since_ms };
		kept = kept == TIER_WAIT_MARKS ? TIER_WAIT_MARKS / 2 : kept;
		r->waits[kept++] = (struct tier_wait_mark){ (int64_t)l->view.segment_base,
							    inherits ? known_ms : l->now_ms };
	}
	r->waits_n = kept;
	part_set_upload_wait(l->t->env->table, r->slot, kept > 0 ? r->waits[0].since_ms : 0);
}

/* TIER-1 */
static bool may_upload(const struct look *l)
{
	int64_t end = l->r->tail.first_end;

	return has_waiting_segment(l) &&
	       (mutant(UPLOADS_UNCOMMITTED) || (end <= l->view.last_stable && end <= l->view.synced));
}

/* ---- a leader ---- */

static bool has_gap(const struct look *l)
{
	return tier_has_gap(&l->topic.conf, &l->node, &l->view);
}

/* It needs no store, so that the total retention applies while that is away. */
static int64_t wanted_start(const struct look *l)
{
	const struct meta_tier *node = &l->node;
	uint64_t tail_bytes = tier_tail_bytes(l->r, &l->view);
	int64_t start = l->view.log_start > node->start ? l->view.log_start : node->start;

	if (start >= node->end)
		return has_gap(l) && l->r->checked ? l->view.local_log_start : start;
	if (tier_is_expired(&l->topic.conf, node->max_timestamp, tail_bytes, l->now_ms))
		return node->end;
	if (start < node->first_end && tier_is_expired(&l->topic.conf, node->first_timestamp,
						       node->bytes - node->first_bytes + tail_bytes, l->now_ms))
		return node->first_end;
	return start;
}

/* Only while the settings in the quorum are those that turned tiering off. */
static bool delete_tier(const struct look *l)
{
	const struct meta_conf *settings = meta_conf(l->t->catalog, "topics", l->topic.name);
	const char *value = meta_conf_get(l->t->catalog, "topics", l->topic.name, "remote.storage.enable");
	bool enabled = false;

	if (!settings || (value && (!conf_parse_bool(str_of(value), &enabled) || enabled)))
		return false;
	return change_node(l, tier_emptied(&l->node, 0), settings->version);
}

/* True: the node is not what it should be. */
static bool correct_node(const struct look *l, bool *ret_started)
{
	struct meta_tier next = l->node;

	if (!l->topic.conf.tiered) {
		*ret_started = next.end > 0 && delete_tier(l);
		return next.end > 0;
	}
	next.start = wanted_start(l);
	/* The node exists before any object does, so that the objects of a deleted topic are found. */
	if (next.start == l->node.start && (l->node.version >= 0 || !(may_upload(l) || has_gap(l))))
		return false;
	*ret_started = change_node(l, next.start < next.end ? next : tier_emptied(&l->node, next.start), -1);
	return true;
}

static void cancel_pointless_upload(const struct look *l)
{
	struct tier_job *job = l->r->job;

	if (job->type == &tier_upload_job && !job->cancelled &&
	    (l->view.log_start >= job->upload_end || !l->topic.conf.tiered || l->topic.conf.copy_disabled ||
	     job->upload_rate != l->t->limits.tier_copy_rate))
		tier_job_cancel(job);
}

static bool start_store_job(const struct look *l)
{
	struct tier_replica *r = l->r;
	bool has_segments = l->node.start < l->node.end, gap = l->topic.conf.tiered && has_gap(l);
	bool uploads = gap || may_upload(l), expires = has_segments && l->node.start >= l->node.first_end;
	bool sweeps = l->now_us >= r->sweep_us;

	/* A leader that has not looked yet may have lost its manifest with a restore of the quorum. */
	if (!r->checked)
		return (uploads || sweeps || has_segments || has_gap(l)) && start_job(l, &tier_check_job, 0);
	if (has_segments && r->manifest.failures >= TIER_LOST_AFTER &&
	    (l->node.start >= r->repair_start || l->now_us >= r->repair_us) && start_job(l, &tier_repair_job, 0))
		return true;
	if (!r->confirmed && has_segments)
		return start_job(l, &tier_confirm_job, 0);
	/* They take turns, so that neither a backlog nor a job that keeps failing starves the others. */
	for (int i = 0; i < 3; i++) {
		r->turn = (r->turn + 1) % 3;
		if ((r->turn == 0 && uploads &&
		     start_job(l, &tier_upload_job, gap ? l->view.local_log_start : r->tail.first_end)) ||
		    (r->turn == 1 && expires && start_job(l, &tier_expiry_job, 0)) ||
		    (r->turn == 2 && sweeps && start_job(l, &tier_sweep_job, 0)))
			return true;
	}
	return false;
}

static bool look_at_leader(const struct look *l)
{
	struct tier_replica *r = l->r;
	bool started = false;

	if (!l->view.leads || l->view.leader_epoch != r->leader_epoch || l->node.version < r->node_version)
		return false;
	if (l->topic.conf.tiered)
		(void)measure_tail(l);
	track_waiting(l);
	if (r->job) {
		cancel_pointless_upload(l);
		return false;
	}
	if (l->now_us < r->catalog_retry_us || correct_node(l, &started))
		return started;
	return l->node.version >= 0 && l->now_us >= r->retry_us && start_store_job(l);
}

/* ---- all replicas ---- */

static bool look_at_follower(const struct look *l)
{
	struct tier_replica *r = l->r;
	bool wants_end = part_wants_tier_end(l->t->env->table, r->slot, r->leader_epoch);

	if (wants_end && l->view.end >= l->node.end && l->view.end >= l->view.tier_end)
		part_want_tier_end(l->t->env->table, r->slot, -1);
	if (r->job || !l->topic.conf.tiered || l->node.start == l->node.end || l->now_us < r->retry_us)
		return false;
	if (wants_end && l->view.end < l->node.end && (r->confirmed || r->backoff_us == 0))
		return start_job(l, &tier_restart_job, 0);
	return !r->confirmed && start_job(l, &tier_confirm_job, 0);
}

/* A tier that has been empty may go on in another store. */
static void publish_confirmed_end(const struct look *l)
{
	struct role_env *env = l->t->env;
	struct tier_replica *r = l->r;

	r->confirmed &= l->node.start < l->node.end || l->node.version < r->node_version;
	if (r->confirmed || l->node.start == l->node.end)
		part_set_tier_unreachable(env->table, r->slot, false);
	if (part_confirm_tier(env->table, r->slot, r->confirmed ? l->node.end : 0))
		bell_mark(env->bells, PROC_STORAGE, r->slot);
}

static bool look_at_replica(struct look *l)
{
	struct tier_replica *r = l->r;
	struct part_table *table = l->t->env->table;

	if (!uuid_eq(&l->topic.id, &r->topic_id) && !image_topic_by_id(l->t->image, &r->topic_id, &l->topic))
		return false;
	if (part_view(table, r->slot, &r->topic_id, &l->view) != OK)
		return false;
	const struct meta_tier *node = meta_tier(l->t->catalog, &r->topic_id, r->partition);

	l->node = node ? *node : (struct meta_tier){ .last_epoch = -1, .version = -1 };
	publish_confirmed_end(l);
	return r->leads ? look_at_leader(l) : look_at_follower(l);
}

/* It begins after the replica that got the last job, so that all have their turn. */
void tier_schedule(struct tier *t)
{
	struct look l = { .t = t, .now_us = tier_now_us(t), .now_ms = tier_wall_ms(t) };
	uint32_t first = t->cursor;

	for (uint32_t i = 0; i < t->hosted_n; i++) {
		uint32_t at = (first + i) % t->hosted_n;

		l.r = t->by_slot[t->hosted[at]];
		if (look_at_replica(&l) && l.r->job && l.r->job->type == &tier_upload_job)
			t->cursor = at + 1;
	}
}
