/* schedule.c - gives each kind of job its turn on the tiered replicas of this broker. See partition.h. */
#include "base/mem.h"
#include "broker/backup_waits.h"
#include "broker/tier/backup/backup.h"
#include "broker/tier/partition.h"

#define CATALOG_RETRY_US 500000

/* ---- the replicas of an image ---- */

static void drop_partition(struct tier_replica *r)
{
	struct tier_partition *p = (struct tier_partition *)r;

	tier_runner_abandon(&p->work);
	tier_runner_abandon(&p->catalog);
	tier_runner_abandon(&p->reader);
	mem_free(p->tail);
	mem_free(p->verifier);
	mem_free(p->healer);
	mem_free(p->sweeper);
	*p = (struct tier_partition){ .node_version = -1 };
}

static void delay_commit(struct tier_job *job)
{
	job->runner->retry_us = tier_now_us(job->t) + CATALOG_RETRY_US;
}

static void list_replica(struct tier *t, const struct image_topic *topic, int32_t partition,
			 const struct image_part *part)
{
	struct tier_replica *r = tier_replica_at(&t->hosted, part->slot, sizeof(struct tier_partition));
	const struct tier_replica identity = { .topic_id = topic->id,
					       .partition = partition,
					       .leader_epoch = part->leader_epoch,
					       .slot = part->slot,
					       .leads = part->leader == t->env->node_id };

	if (r->listed)
		return;
	if (!tier_replica_eq(r, &identity)) {
		drop_partition(r);
		*(struct tier_partition *)r = (struct tier_partition){
			.replica = identity,
			.work = { .after_failure = tier_sweep_after_failure },
			.catalog = { .after_failure = delay_commit },
			.node_version = -1,
			.tail = tier_tail_new(),
			.verifier = tier_verifier_new(),
			.healer = tier_healer_new(),
			.sweeper = tier_sweeper_new(t),
		};
	}
	if (!r->leads)
		part_set_upload_wait(t->env->table, r->slot, 0);
	tier_replicas_add(&t->hosted, r);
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
	tier_replicas_end(&t->hosted, drop_partition);
}

void tier_forget_store(struct tier *t)
{
	backup_forget_store(t);
	for (uint32_t i = 0; i < t->hosted.n; i++) {
		struct tier_partition *p = tier_hosted(t, i);

		p->store.checked = p->store.confirmed = false;
		p->store.misses = p->store.manifest.failures = p->store.last_footer.failures = 0;
		p->rebuild_us = 0;
		tier_runner_forget_failures(&p->work);
		tier_runner_forget_failures(&p->reader);
		tier_sweep_now(p);
		tier_forget_verifications(p);
	}
	tier_repeat_purges(t);
}

void tier_forget_catalog(struct tier *t)
{
	for (uint32_t i = 0; i < t->hosted.n; i++) {
		tier_hosted(t, i)->node_version = -1;
		tier_hosted(t, i)->store.checked = false;
	}
}

/* ---- jobs ---- */

struct tier_job *tier_look_new_job(const struct tier_look *l, struct tier_runner *runner,
				   const struct tier_job_type *type)
{
	must(runner == &l->p->reader || (!l->p->work.job && !l->p->catalog.job));
	struct tier_job *job = tier_job_for_replica(l->t, type, runner, &l->p->replica, &l->topic);

	if (!job)
		return NULL;
	job->view = l->view;
	job->node = job->proposal = l->node;
	job->proposal.healing = false;
	return job;
}

bool tier_look_start_job(const struct tier_look *l, struct tier_runner *runner, const struct tier_job_type *type)
{
	struct tier_job *job = tier_look_new_job(l, runner, type);

	if (job)
		type->begin(job);
	return job != NULL;
}

/* They take turns, so that neither a backlog nor a job that keeps failing starves the others. */
static bool start_next_in_turn(const struct tier_look *l)
{
	static bool (*const kinds[])(const struct tier_look *l) = { tier_start_upload, tier_start_expiry,
								    tier_start_sweep, tier_start_heal };
	const uint32_t n = sizeof kinds / sizeof *kinds;

	must(l->p->store.checked);	/* TIER-5 */
	for (uint32_t i = 0; i < n; i++) {
		l->p->turn = (l->p->turn + 1) % n;
		if (kinds[l->p->turn](l))
			return true;
	}
	return false;
}

static bool start_leader_job(const struct tier_look *l)
{
	const struct tier_partition *p = l->p;

	if (tier_needs_rebuild(l))
		return tier_start_rebuild(l);
	if (tier_is_barred(&l->t->owner) || tier_waits_for_healing_follower(l))
		return false;
	if (!p->store.checked)
		return tier_start_check(l);
	if (tier_heal_is_wanted(p) && p->work.backoff_us == 0)	/* first, since an upload needs the last footer */
		return tier_start_heal(l);
	return start_next_in_turn(l);
}

/* True: it has started a job that uses the store. */
static bool look_at_leader(const struct tier_look *l)
{
	const struct tier_partition *p = l->p;

	tier_follow_tail(l);
	tier_cancel_pointless_upload(l);
	if (p->work.job || p->catalog.job)
		return false;
	tier_sweep_after_release(l);
	if (!tier_runner_is_ready(&p->catalog, l->now_us))
		return false;
	if (tier_correct_node(l, tier_uploadable_tail(l) || tier_look_has_gap(l)))
		return false;
	if (l->node.version < 0 || !tier_runner_is_ready(&p->work, l->now_us))
		return false;
	return start_leader_job(l);
}

static void look_at_follower(const struct tier_look *l, bool may_restart)
{
	const struct tier_partition *p = l->p;

	if (p->work.job || !tier_runner_is_ready(&p->catalog, l->now_us) || !meta_tier_has_segments(&l->node))
		return;
	if (tier_correct_node(l, false))
		return;
	if (!tier_runner_is_ready(&p->work, l->now_us))
		return;
	if (tier_start_heal(l))
		return;
	if (may_restart)
		(void)tier_start_restart(l);
}

static bool look_at_replica(struct tier_look *l)
{
	const struct tier_replica *r = l->r;
	struct part_table *table = l->t->env->table;

	if (!uuid_eq(&l->topic.id, &r->topic_id) && !image_topic_by_id(l->t->image, &r->topic_id, &l->topic))
		return false;
	if (!image_part(l->t->image, &l->topic, r->partition, &l->part) ||
	    part_view(table, r->slot, &r->topic_id, r->partition, &l->view) != OK)
		return false;
	const struct meta_tier *node = meta_tier(l->t->catalog, &r->topic_id, r->partition);

	l->node = node ? *node : (struct meta_tier){ .last_epoch = -1, .version = -1 };
	part_set_tier_unreachable(table, r->slot, l->p->store.misses >= TIER_LOST_AFTER ||
				  l->t->owner.standing == TIER_UNCLAIMED ||
				  l->t->owner.failures >= TIER_UNREACHABLE_AFTER);
	tier_report_replica_problems(l);
	if (l->node.version < l->p->node_version || l->view.leads != r->leads ||
	    (r->leads && l->view.leader_epoch != r->leader_epoch))
		return false;
	bool may_restart = tier_verify_segments(l);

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

		l.p = tier_hosted(t, at);
		l.r = &l.p->replica;
		bool has_started = look_at_replica(&l);

		if (has_started && tier_is_uploading(l.p))
			t->hosted.cursor = at + 1;
	}
}
