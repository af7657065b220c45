/* schedule.c - the partitions that this broker leads, and which jobs are due. See backup.h. */
#include "base/minmax.h"
#include "base/strings.h"
#include "broker/problems.h"
#include "broker/tier/backup/backup.h"

#define UPKEEP_US 2000000		/* between two rounds that store no point */
#define URGENT_PAUSE_US 8000000
#define SCRUBS_PER_SWEEP 20
#define EAGER_SHARE 8			/* of the interval, after a round that lacked a partition */

bool backup_uses_store(const struct tier *t)
{
	return t->catalog && t->catalog->backups &&
	       (t->limits.backup_interval_ms > 0 || meta_backup_list(t->catalog, BACKUP_TOPICS).n > 0);
}

static void ignore_result(void *ctx, int err, int64_t zxid, const struct q_op_result *v, uint32_t n)
{
	(void)ctx, (void)err, (void)zxid, (void)v, (void)n;
}

void backup_set_node(struct tier *t, struct str path, const struct wire_type *type, const void *message)
{
	enum q_op_kind kind = meta_backup_find(t->catalog, path) ? Q_SET : Q_CREATE;
	struct buf value;

	meta_put_backup(&value, type, message);
	q_multi(t->q, &(struct q_op){ kind, 0, path, bytes_of_buf(&value), -1 }, 1, ignore_result, NULL);
	buf_release(&value);
}

void backup_note_take_over(struct tier *t, uint64_t claim)
{
	struct backup_state state = *meta_backup_state(t->catalog);

	state.term_claim = (int64_t)claim;
	if (t->catalog->backups && !state.is_restoring)
		backup_set_node(t, STR(META_BACKUP_PATH), &wire_backup_state, &state);
}

/* ---- the partitions of an image ---- */

static void sweep_after_failure(struct tier_job *job)
{
	struct backup_partition *p = backup_partition_of(job);
	uint64_t due_us = tier_now_us(job->t) + TIER_SWEEP_AFTER_FAILURE_US;

	if (p->sweep_us > due_us)
		p->sweep_us = due_us;
}

static void reset_partition(struct backup_partition *p, struct tier_replica identity, enum backup_role role)
{
	tier_runner_abandon(&p->transfer);
	tier_runner_abandon(&p->upkeep);
	mem_free((void *)p->index_body.p);
	*p = (struct backup_partition){
		.replica = identity,
		.upkeep = { .after_failure = sweep_after_failure },
		.role = role,
	};
}

static void drop_partition(struct tier_replica *r)
{
	reset_partition((struct backup_partition *)r, *r, BACKUP_RECORDS);
}

static enum backup_role role_of(const struct image_topic *topic)
{
	if (topic_is_restoring(topic->mirror))
		return BACKUP_RESTORING;
	if (str_is(topic->name, "__transaction_state"))
		return BACKUP_TRANSACTIONS;
	return str_is(topic->name, "__consumer_offsets") ? BACKUP_OFFSETS : BACKUP_RECORDS;
}

static void list_partition(struct tier *t, const struct image_topic *topic, int32_t index,
			   const struct image_part *part)
{
	struct tier_replica *r = tier_replica_at(&t->backups->led, part->slot, sizeof(struct backup_partition));
	struct backup_partition *p = (struct backup_partition *)r;
	const struct tier_replica identity = { .topic_id = topic->id, .partition = index, .slot = part->slot,
					       .leader_epoch = part->leader_epoch, .leads = true };

	if (r->listed)
		return;
	if (!tier_replica_eq(r, &identity) || p->role != role_of(topic))
		reset_partition(p, identity, role_of(topic));
	tier_replicas_add(&t->backups->led, r);
}

/*
 * The leader epoch of a deleted topic's replica; -1: it is not needed. One that the agent is opening again after a
 * restart counts too, or the manager would take it for lost.
 */
static int32_t find_last_epoch(const struct tier *t, uint32_t slot, const struct part_key *key)
{
	const struct meta_backup_node *node = meta_backup_node(t->catalog, BACKUP_TOPICS, &key->topic_id, -1);
	struct backup_topic topic;
	struct part_view view;
	struct arena arena;
	int32_t epoch = -1;

	if (!node)
		return -1;
	if (part_view(t->env->table, slot, &key->topic_id, key->partition, &view) == OK && view.leads)
		return view.leader_epoch;
	arena_init(&arena, BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
	if (node->keep_until_ms > 0 && meta_backup_decode(node, &wire_backup_topic, &arena, &topic))
		epoch = backup_last_epoch_of(&topic, key->partition, t->env->node_id);
	arena_release(&arena);
	return epoch;
}

/* BACKUP-11: the agent keeps the logs that this broker led when their topic was deleted. */
static void list_deleted_partitions(struct tier *t)
{
	struct part_table *table = t->env->table;
	struct image_topic topic;
	struct part_key key;

	for (uint32_t slot = 0; slot < part_slots_end(table); slot++) {
		const struct tier_replica *listed = tier_replica_find(&t->backups->led, slot);
		enum part_state state = part_slot_state(table, slot);

		if ((listed && listed->listed) || (state != PART_ONLINE && state != PART_OPENING))
			continue;
		part_slot_key(table, slot, &key);
		if (image_topic_by_id(t->image, &key.topic_id, &topic))
			continue;
		int32_t epoch = find_last_epoch(t, slot, &key);

		if (epoch >= 0)
			list_partition(t, &(struct image_topic){ .id = key.topic_id, .name = str_of(key.topic) },
				       key.partition, &(struct image_part){ .slot = slot, .leader_epoch = epoch });
	}
}

bool backup_find_topic(const struct tier *t, const struct backup_partition *p, struct image_topic *ret)
{
	const struct tier_replica *r = &p->replica;
	struct backup_topic topic;
	struct arena arena;

	if (image_topic_by_id(t->image, &r->topic_id, ret))
		return true;
	const struct meta_backup_node *node = meta_backup_node(t->catalog, BACKUP_TOPICS, &r->topic_id, -1);

	if (!node || node->keep_until_ms == 0)
		return false;
	arena_init(&arena, BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
	bool is_last_leader = meta_backup_decode(node, &wire_backup_topic, &arena, &topic) &&
			      r->partition < topic.leader_epochs_n &&
			      topic.leader_epochs[r->partition] == r->leader_epoch;

	if (is_last_leader)
		*ret = (struct image_topic){
			.id = topic.id,
			.name = topic.name,
			.conf = { .cleanup = (uint8_t)topic.cleanup, .tiered = topic.is_tiered,
				  .backed_up = !topic.is_excluded },
		};
	arena_release(&arena);
	return is_last_leader;
}

static bool has_own_topic(const struct tier *t)
{
	struct image_topic topic = { .internal = true };

	for (uint32_t i = 0; i < image_topics(t->image) && topic.internal; i++)
		image_topic_at(t->image, i, &topic);
	return !topic.internal;
}

void backup_list_partitions(struct tier *t)
{
	struct tier_backups *b = t->backups;
	struct image_topic topic;
	struct image_part part;

	if (b->is_listed)
		return;
	b->led.n = 0;
	for (uint32_t i = 0; i < image_topics(t->image); i++) {
		image_topic_at(t->image, i, &topic);
		for (int32_t p = 0; image_part(t->image, &topic, p, &part); p++)
			if (part.slot != PART_SLOT_NONE && part.leader == t->env->node_id)
				list_partition(t, &topic, p, &part);
	}
	list_deleted_partitions(t);
	tier_replicas_end(&b->led, drop_partition);
	b->is_listed = true;
}

void backup_list_partitions_soon(struct tier *t)
{
	if (t->backups)
		t->backups->is_listed = false;
}

void backup_forget_store(struct tier *t)
{
	if (!t->backups)
		return;
	for (uint32_t i = 0; i < t->backups->led.n; i++) {
		struct backup_partition *p = backup_led(t, i);

		if (p->role != BACKUP_RESTORING)
			reset_partition(p, p->replica, p->role);
	}
	backup_leave_round(t);
	t->backups->member.chunks_created = 0;
	tier_runner_abandon(&t->backups->manager.scrub.runner);
	t->backups->manager.own_number = 0;
	tier_runner_forget_failures(&t->backups->manager.runner);
}

/* ---- the partitions' jobs ---- */

static bool is_downloaded(const struct tier *t, const struct tier_replica *r)
{
	struct backup_progress progress;
	struct arena arena;

	arena_init(&arena, 256, 256);
	bool is_done = meta_backup_decode(meta_backup_node(t->catalog, BACKUP_PROGRESS, &r->topic_id, r->partition),
					  &wire_backup_progress, &arena, &progress) && progress.is_done;

	arena_release(&arena);
	return is_done;
}

static bool start_job(struct tier *t, struct backup_partition *p, struct tier_runner *runner,
		      const struct tier_job_type *type)
{
	struct image_topic topic;

	if (!tier_runner_is_ready(runner, tier_now_us(t)) || !backup_find_topic(t, p, &topic))
		return false;
	struct tier_job *job = tier_job_for_replica(t, type, runner, &p->replica, &topic);

	if (!job)
		return false;
	job->in_backup = true;
	type->begin(job);
	return true;
}

static bool start_download(struct tier *t, struct backup_partition *p)
{
	struct part_view view;

	if (p->transfer.job || !tier_lane_has_room(t, backup_download_job.lane) || is_downloaded(t, &p->replica) ||
	    part_view(t->env->table, p->replica.slot, &p->replica.topic_id, p->replica.partition, &view) != OK ||
	    !view.leads || view.leader_epoch != p->replica.leader_epoch)
		return false;
	return start_job(t, p, &p->transfer, &backup_download_job);
}

static bool index_has_cut(const struct tier *t, const struct backup_partition *p)
{
	const struct part_view *view = &p->cut.view;
	struct image_topic topic;

	if (p->index.name.random == 0 || p->is_dirty || p->generation != view->generation ||
	    p->tier_manifest != p->cut.node.manifest_random || (view->log_start > p->start && p->start < p->end) ||
	    (!p->was_excluded && view->high_watermark != p->end))
		return false;
	/*
	 * BACKUP-8: a cluster that was put back may end its copy's round before the new term begins. That round's index
	 * keeps the start of the abandoned history, and later points would lack the records below it.
	 */
	if (view->log_start < p->start && p->index.name.version < (uint64_t)meta_backup_round(t->catalog)->term_number)
		return false;

	if (p->first_loss_ms > 0 && backup_has_expired(t, p->first_loss_ms))
		return false;
	return backup_find_topic(t, p, &topic) && p->was_excluded != topic.conf.backed_up;
}

/* BACKUP-4: a topic's node exists before any of its objects does. */
static bool start_upload(struct tier *t, struct backup_partition *p)
{
	if (p->transfer.job || p->stored_round >= p->cut.round)
		return false;
	if (index_has_cut(t, p)) {
		backup_note_stored(t, p, &p->cut);
		return false;
	}
	if (!tier_lane_has_room(t, backup_upload_job.lane) ||
	    !meta_backup_node(t->catalog, BACKUP_TOPICS, &p->replica.topic_id, -1))
		return false;
	return start_job(t, p, &p->transfer, &backup_upload_job);
}

static void report_damage(const struct tier *t, const struct backup_partition *p)
{
	struct image_topic topic;

	if (!backup_has_expired(t, p->damaged_ms) && image_topic_by_id(t->image, &p->replica.topic_id, &topic))
		hold_problem(t->env,
			     &(struct problem){ PROBLEM_BACKUP_DAMAGED, topic.name, p->replica.partition, NULL,
						PROBLEM_HOLD_MS + (uint32_t)(tier_scan_interval_us(t) / 1000) });
}

static void start_jobs(struct tier *t)
{
	struct tier_backups *b = t->backups;
	bool may_store = !tier_is_barred(&t->owner) && !b->member.has_barrier;
	bool uploads = may_store && backup_interval_ms(t) > 0;
	uint32_t first = b->led.cursor;

	t->slow_backups = 0;
	for (uint32_t i = 0; i < b->led.n; i++)
		if (backup_led(t, i)->is_slow && backup_led(t, i)->transfer.job)
			t->slow_backups++;
	for (uint32_t i = 0; i < b->led.n; i++) {
		uint32_t at = (first + i) % b->led.n;
		struct backup_partition *p = backup_led(t, at);
		bool has_started = false;

		if (p->role == BACKUP_RESTORING)
			has_started = start_download(t, p);
		else if (uploads)
			has_started = start_upload(t, p);
		if (has_started)
			b->led.cursor = at + 1;
		if (may_store && backup_sweep_is_due(t, p))
			(void)start_job(t, p, &p->upkeep, &backup_sweep_job);
		if (uploads && backup_lock_is_due(t, p))
			(void)start_job(t, p, &p->upkeep, &backup_lock_job);
		if (p->damaged_ms > 0)
			report_damage(t, p);
	}
}

static void start_cluster_job(struct tier *t, struct tier_runner *runner, const struct tier_job_type *type)
{
	struct tier_job *job = tier_job_new(t, type, runner);

	job->in_backup = true;
	memcpy(job->topic, "metadata", sizeof "metadata");
	type->begin(job);
}

/* The manager's listing is current only if the last round was its own. */
static void start_point_scrub(struct tier *t)
{
	struct backup_manager *m = &t->backups->manager;

	if (!m->scrub.runner.job && m->own_number != 0 && m->own_number == meta_backup_round(t->catalog)->number)
		start_cluster_job(t, &m->scrub.runner, &backup_point_scrub_job);
}

/* The partitions take turns, so the rate of requests does not depend on the backup's size. */
static void start_scrub(struct tier *t)
{
	struct tier_backups *b = t->backups;

	if (tier_now_us(t) < b->scrub_us || tier_is_barred(&t->owner) || b->member.has_barrier)
		return;
	bool is_first = b->scrub_us == 0;

	b->scrub_us = tier_now_us(t) + t->sweep_interval_us / SCRUBS_PER_SWEEP;
	if (is_first)
		b->scrubbed = (uint32_t)rng_next(&t->env->rng) / 2;
	if (is_first || backup_interval_ms(t) == 0)
		return;
	start_point_scrub(t);
	for (uint32_t i = 0; i < b->led.n; i++) {
		struct backup_partition *p = backup_led(t, b->scrubbed++ % b->led.n);

		if (p->index.name.random != 0 && start_job(t, p, &p->upkeep, &backup_scrub_job))
			return;
	}
}

/* ---- rounds ---- */

/* A round that takes its time begins earlier, so that the newest point stays younger than the interval. */
static uint64_t pause_between_rounds_us(const struct tier *t)
{
	const struct backup_manager *m = &t->backups->manager;
	uint64_t interval_us = (uint64_t)backup_interval_ms(t) * 1000;
	const struct meta_backup_node *node = meta_backup_find(t->catalog, STR(META_BACKUP_WISH_PATH));
	struct backup_wish request;

	if (interval_us == 0)
		return UPKEEP_US;
	if (m->has_failed)		/* the backoff is pause enough */
		return 0;
	if (meta_backup_decode(node, &wire_backup_wish, NULL, &request) && request.after >= m->own_number)
		return 0;
	/* A deleted topic cannot be restored meanwhile, and revoked access can, however long the interval is. */
	if ((m->owes_last_point || m->owes_access) && interval_us / EAGER_SHARE > URGENT_PAUSE_US)
		return m->took_us + URGENT_PAUSE_US;
	if (m->is_eager)
		return m->took_us + interval_us / EAGER_SHARE;
	uint64_t usual_us = m->took_us < interval_us / 4 ? interval_us - 2 * m->took_us : interval_us / 2;

	return m->owes_access ? min(usual_us, m->took_us + interval_us / EAGER_SHARE) : usual_us;
}

static void start_round(struct tier *t)
{
	struct backup_manager *m = &t->backups->manager;
	int32_t manager = meta_backup_manager(t->catalog);

	if ((manager >= 0 ? manager : image_controller(t->image)) != t->env->node_id ||
	    meta_backup_state(t->catalog)->is_restoring)
		return;
	if (!tier_runner_is_ready(&m->runner, tier_now_us(t)) ||
	    (m->began_us != 0 && tier_now_us(t) < m->began_us + pause_between_rounds_us(t)) ||
	    (manager < 0 && t->limits.backup_interval_ms > 0) ||
	    (!backup_uses_store(t) && meta_backup_list(t->catalog, BACKUP_PROGRESS).n == 0))
		return;
	m->began_us = tier_now_us(t);
	m->owes_access = false;
	t->backups->is_listed = false;
	start_cluster_job(t, &m->runner, &backup_round_job);
}

/* A cluster without topics leaves the store alone, so that it can still be restored into. */
static void create_state(struct tier *t)
{
	struct q_op ops[1 + BACKUP_DIRECTORIES];
	struct buf state, empty;

	if (t->limits.backup_interval_ms == 0 || !has_own_topic(t))
		return;
	meta_put_backup(&state, &wire_backup_state,
			&(struct backup_state){ .term_claim = (int64_t)meta_tier_owner(t->catalog)->claim.counter });
	meta_put_backup(&empty, NULL, NULL);
	ops[0] = (struct q_op){ Q_CREATE, 0, STR(META_BACKUP_PATH), bytes_of_buf(&state), -1 };
	for (int d = 0; d < BACKUP_DIRECTORIES; d++)
		ops[1 + d] = (struct q_op){ Q_CREATE, 0, str_of(meta_backup_directory((enum backup_directory)d)),
					    bytes_of_buf(&empty), -1 };
	tier_create_ignoring_result(t, STR("/cluster"), BYTES_NULL);
	q_multi(t->q, ops, 1 + BACKUP_DIRECTORIES, ignore_result, NULL);
	buf_release(&state);
	buf_release(&empty);
}

static void on_soon(struct loop_timer *timer)
{
	struct tier *t = timer->user;

	tier_refresh_image(t);
	if (!tier_catalog_is_ready(t) || !t->catalog->backups)
		return;
	backup_follow_round(t);
	start_round(t);
}

/*
 * BACKUP-23: a restore gives back the access that the newest point has. Additions count too, since a Deny ACL, or the
 * first ACL of a resource that was open to all, also takes access away.
 */
void backup_note_change(struct tier *t, struct str path)
{
	if (t->backups && (str_has_prefix(path, STR("/acls/")) || str_has_prefix(path, STR("/users/"))))
		t->backups->manager.owes_access = true;
}

void backup_wake(struct tier *t)
{
	if (t->backups)
		t->env->loop->calls->timer_set(t->env->loop, &t->backups->soon, 0);
}

void backup_schedule(struct tier *t)
{
	if (!t->catalog->backups) {
		create_state(t);
		return;
	}
	if (!t->backups) {
		t->backups = mem_alloc(sizeof *t->backups);
		t->backups->soon = (struct loop_timer){ .fire = on_soon, .user = t };
	}
	backup_list_partitions(t);
	start_jobs(t);
	start_scrub(t);
	if (backup_bucket_lock_is_due(t) && !tier_is_barred(&t->owner))
		start_cluster_job(t, &t->backups->locks.runner, &backup_bucket_lock_job);
	backup_report_locks(t);
	backup_follow_round(t);
	backup_announce_waits(t);
	start_round(t);
}
