/*
 * verify.c - examines the stored segments of some offsets, on any replica. It changes nothing, so it runs beside the
 * partition's other job. What the store cannot serve is uploaded again if the local log has it (heal.c), and is
 * otherwise noted in the catalog, where the other replicas and `moldau health` see it.
 */
#include "base/mem.h"
#include "base/minmax.h"
#include "broker/tier/partition.h"
#include "broker/tier/steps/examine.h"
#include "broker/tier/steps/manifests.h"

#define SEGMENTS_AT_ONCE 64		/* then it starts again, with a newer manifest */
#define WALKS_PER_SWEEP 60
#define WALK_PAUSE_MIN_US 500000
#define WALK_PAUSE_FACTOR 4		/* times its duration */

enum purpose {
	FOR_READER,			/* a read has failed at this offset */
	FOR_RETENTION,			/* TIER-8: these offsets are about to leave the disk */
	FOR_RESTART,			/* the same, of a follower that is about to start at the tier's end */
	FOR_WALK,			/* the catalog has them as unreadable */
};

enum walk_state {
	WALK_RESTS,
	WALK_RUNS,
	WALK_ENDED,			/* the leader has still to commit what it found */
};

struct walk {				/* over the segments that the catalog has as unreadable */
	enum walk_state state;
	struct meta_tier_unreadable of;	/* the node's when it began, like accepted_end */
	int64_t accepted_end, offset;
	struct meta_tier_unreadable found;
	bool has_placeholder;
	uint64_t began_us, due_us;
};

struct tier_verifier {
	uint32_t turn;			/* among the purposes */
	int64_t verified_end;		/* the segments that are due to leave the disk are in the store up to here */
	uint64_t generation;		/* of the local log then */
	bool for_restart;
	int64_t suspect_offset;		/* -1: none */
	struct meta_tier_unreadable found, differs;
	struct walk walk;
};

struct verification {
	struct tier_job job;
	enum purpose purpose;
	bool in_sync;
	int64_t offset, end;
	uint32_t segments;
	struct tier_manifests manifests;
	struct tier_examination examination;
};

static struct tier_verifier *verifier_of(const struct tier_job *job)
{
	return tier_partition_of(job)->verifier;
}

static void examine_next(struct tier_job *job);

static void end_walk(struct tier_job *job)
{
	struct walk *walk = &verifier_of(job)->walk;
	uint64_t now_us = tier_now_us(job->t), pause_us = WALK_PAUSE_FACTOR * (now_us - walk->began_us);

	pause_us = max(pause_us, WALK_PAUSE_MIN_US);
	if (pause_us < job->t->sweep_interval_us / WALKS_PER_SWEEP)
		pause_us = job->t->sweep_interval_us / WALKS_PER_SWEEP;
	walk->state = job->replica->leads ? WALK_ENDED : WALK_RESTS;
	walk->due_us = now_us + pause_us;
	if (walk->has_placeholder)	/* only a listing shows an object that was put back for it */
		tier_sweep_now(tier_partition_of(job));
}

static void advance(struct verification *v, int64_t offset)
{
	struct tier_verifier *verifier = verifier_of(&v->job);

	must(v->purpose != FOR_RETENTION ||
	     v->examination.finding == TIER_READABLE || v->examination.finding == TIER_SAME);	/* TIER-8 */
	v->offset = min(offset, v->end);
	if (v->purpose == FOR_READER)
		verifier->suspect_offset = -1;
	else if (v->purpose == FOR_WALK)
		verifier->walk.offset = v->offset;
	else
		verifier->verified_end = v->offset;
	if (v->purpose == FOR_WALK && v->offset == v->end)
		end_walk(&v->job);
	v->segments++;
	if (v->offset < v->end && v->segments < SEGMENTS_AT_ONCE)
		examine_next(&v->job);
	else
		tier_job_done(&v->job);
}

/* A replica that is not in sync may have another history, which only a whole segment of known size can rule out. */
static bool can_heal(const struct verification *v, const struct tier_entry *e)
{
	const struct tier_job *job = &v->job;

	if (e->end <= job->view.local_log_start || e->end > job->view.last_stable)
		return false;
	return v->in_sync || (!tier_is_placeholder(e) && e->start >= job->view.local_log_start &&
			      !tier_heal_was_refused(tier_partition_of(job), e));
}

static void handle_unreadable(struct verification *v, const struct tier_entry *e)
{
	struct tier_job *job = &v->job;
	struct tier_verifier *verifier = verifier_of(job);
	int64_t suspect = v->examination.suspect_offset;
	struct meta_tier_unreadable found = tier_unreadable(e->start, e->end);
	bool is_accepted = v->purpose == FOR_WALK && job->replica->leads && e->end <= job->node.accepted_end;

	if (can_heal(v, e) || is_accepted) {
		tier_want_heal(tier_partition_of(job), e, !can_heal(v, e));
		verifier->suspect_offset = v->purpose == FOR_READER ? -1 : verifier->suspect_offset;
		tier_job_done(job);
		return;
	}
	if (suspect >= e->start && suspect < e->end)
		found.offset = suspect;
	verifier->walk.has_placeholder |= v->purpose == FOR_WALK && tier_is_placeholder(e);
	tier_unite_unreadable(v->purpose == FOR_WALK ? &verifier->walk.found : &verifier->found, found);
	if (v->purpose == FOR_RETENTION)	/* until this replica has caught up, and can upload it */
		tier_job_end(job, E_AGAIN);
	else
		advance(v, e->end);
}

static void handle_finding(struct tier_job *job)
{
	struct verification *v = (struct verification *)job;
	const struct tier_entry e = v->examination.entry;
	const struct meta_tier *now = meta_tier(job->t->catalog, &job->topic_id, job->partition);
	struct tier_verifier *verifier = verifier_of(job);

	if (!now || now->start >= e.end || now->end < e.end) {
		tier_job_done(job);
	} else if (v->examination.finding == TIER_UNREADABLE) {
		handle_unreadable(v, &e);
	} else if (v->examination.finding == TIER_DIFFERENT && v->purpose == FOR_RETENTION) {
		verifier->differs = tier_unreadable(e.start, e.end);
		tier_job_fail(job, E_FOREIGN, "the bucket and the disk contain different records at the same offsets",
			      "`moldau health` says what to do.");
	} else {
		verifier->differs.end = v->purpose == FOR_RETENTION ? 0 : verifier->differs.end;
		advance(v, e.end);
	}
}

static void examine_segment(struct tier_job *job)
{
	struct verification *v = (struct verification *)job;
	int64_t suspect = v->purpose == FOR_READER ? v->offset : job->node.unreadable.offset;

	if (v->purpose != FOR_READER && !meta_tier_has_unreadable(&job->node))
		suspect = -1;
	v->examination = (struct tier_examination){
		.entry = *v->manifests.segment,
		.local_end = v->purpose == FOR_RETENTION ? job->view.high_watermark : 0,
		.suspect_offset = suspect,
	};
	tier_job_examine(job, &v->examination, handle_finding);
}

static void examine_next(struct tier_job *job)
{
	struct verification *v = (struct verification *)job;

	tier_job_find_segment(job, &v->manifests, v->offset, examine_segment);
}

static void load_manifest(struct tier_job *job)
{
	tier_job_load_own_manifest(job, &((struct verification *)job)->manifests.current, examine_next);
}

/* A store that is not the cluster's proves nothing, and its owner may delete what it has. */
static void begin(struct tier_job *job)
{
	tier_job_as_owner(job, load_manifest);
}

static void release(struct tier_job *job)
{
	tier_manifests_release(&((struct verification *)job)->manifests);
}

static const struct tier_job_type verify_job = {
	.failure = "segments could not be verified in the bucket: they stay on disk",
	.lane = TIER_LANE_VERIFY,
	.errors = COUNT_TIER_FETCH_ERRORS,
	.bytes = sizeof(struct verification),
	.begin = begin,
	.release = release,
};

/* ---- what is due ---- */

static void start_verification(const struct tier_look *l, enum purpose purpose, int64_t offset, int64_t end)
{
	struct verification *v = (struct verification *)tier_look_new_job(l, &l->p->reader, &verify_job);

	if (!v)
		return;
	v->purpose = purpose;
	v->in_sync = image_in_sync(&l->part, l->t->env->node_id);
	v->offset = offset;
	v->end = end;
	begin(&v->job);
}

static bool is_walk_of(const struct walk *walk, const struct meta_tier *node)
{
	return memcmp(&walk->of, &node->unreadable, sizeof walk->of) == 0 && walk->accepted_end == node->accepted_end;
}

/* The leader finds out what is still unreadable. A follower looks only at what it could upload again. */
static bool is_walk_due(const struct tier_look *l)
{
	struct walk *walk = &l->p->verifier->walk;
	int64_t lowest = max(l->node.start, l->r->leads ? 0 : l->view.local_log_start);
	int64_t start = max(l->node.unreadable.start, lowest);

	if (start >= l->node.unreadable.end)
		return false;
	if (!is_walk_of(walk, &l->node) || (walk->state == WALK_RESTS && l->now_us >= walk->due_us))
		*walk = (struct walk){ .state = WALK_RUNS, .of = l->node.unreadable,
					    .accepted_end = l->node.accepted_end, .began_us = l->now_us };
	walk->offset = max(walk->offset, start);
	return walk->state == WALK_RUNS && walk->offset < l->node.unreadable.end;
}

/* True: the segments below due_end are verified. */
static bool start_due_verification(const struct tier_look *l, int64_t due_end)
{
	struct tier_verifier *verifier = l->p->verifier;
	const struct meta_tier *node = &l->node;
	int64_t from = max(max(verifier->verified_end, l->view.local_log_start), node->start);
	int64_t suspect = verifier->suspect_offset;

	due_end = min(due_end, node->end);
	if (suspect < node->start || suspect >= node->end ||
	    (suspect >= node->unreadable.start && suspect < node->unreadable.end))
		verifier->suspect_offset = -1;
	if (!tier_runner_is_ready(&l->p->reader, l->now_us) || tier_heal_is_wanted(l->p) ||
	    tier_is_barred(&l->t->owner) || !meta_tier_has_segments(node))
		return from >= due_end;
	/* They take turns, so that one that cannot end does not starve the others. */
	for (int i = 0; i < 3 && !l->p->reader.job; i++) {
		verifier->turn = (verifier->turn + 1) % 3;
		if (verifier->turn == 0 && verifier->suspect_offset >= 0)
			start_verification(l, FOR_READER, suspect, suspect + 1);
		else if (verifier->turn == 1 && from < due_end)
			start_verification(l, verifier->for_restart ? FOR_RESTART : FOR_RETENTION, from, due_end);
		else if (verifier->turn == 2 && is_walk_due(l))
			start_verification(l, FOR_WALK, verifier->walk.offset, node->unreadable.end);
	}
	return from >= due_end;
}

bool tier_verify_segments(const struct tier_look *l)
{
	struct role_env *env = l->t->env;
	struct tier_verifier *verifier = l->p->verifier;
	bool restarts = tier_wants_restart(l);
	bool drops = l->topic.conf.tiered && !tier_is_barred(&l->t->owner) && !restarts;
	int64_t due_end = drops ? part_tier_due_end(env->table, l->r->slot, &l->view) : 0;

	if (restarts)
		due_end = l->view.high_watermark;
	if (verifier->for_restart != restarts || verifier->generation != l->view.generation) {
		tier_runner_abandon(&l->p->reader);
		verifier->verified_end = 0;
	}
	verifier->for_restart = restarts;
	verifier->generation = l->view.generation;
	if (verifier->verified_end > due_end)
		verifier->verified_end = due_end;
	tier_confirm_store(l);
	bool is_verified = start_due_verification(l, due_end);

	if (part_confirm_tier(env->table, l->r->slot, drops ? verifier->verified_end : 0))
		bell_mark(env->bells, PROC_STORAGE, l->r->slot);
	return restarts && is_verified;
}

/* ---- what was found ---- */

struct tier_verifier *tier_verifier_new(void)
{
	struct tier_verifier *verifier = mem_alloc(sizeof *verifier);

	verifier->suspect_offset = -1;
	return verifier;
}

void tier_forget_verifications(struct tier_partition *p)
{
	p->verifier->verified_end = 0;
	p->verifier->walk.due_us = 0;
}

void tier_suspect_offset(struct tier_partition *p, int64_t offset)
{
	p->verifier->suspect_offset = offset;
}

void tier_note_unreadable(struct tier_partition *p, struct meta_tier_unreadable found)
{
	tier_unite_unreadable(&p->verifier->found, found);
}

struct meta_tier_unreadable tier_differing_offsets(const struct tier_partition *p)
{
	return p->verifier->differs;
}

/* A finding is kept until the node has it. */
bool tier_propose_unreadable(const struct tier_look *l, struct meta_tier *proposal)
{
	struct tier_verifier *verifier = l->p->verifier;
	bool has_result = l->r->leads && verifier->walk.state == WALK_ENDED && is_walk_of(&verifier->walk, &l->node);

	if (has_result) {
		proposal->unreadable = verifier->walk.found;
		proposal->accepted_end = 0;
	}
	if (verifier->found.end > l->node.start && verifier->found.end <= l->node.end)
		tier_widen_unreadable(proposal, verifier->found);
	if (memcmp(&proposal->unreadable, &l->node.unreadable, sizeof proposal->unreadable) != 0 ||
	    proposal->accepted_end != l->node.accepted_end)
		return true;
	verifier->found = (struct meta_tier_unreadable){ .end = 0 };
	if (has_result)
		verifier->walk.state = WALK_RESTS;
	return false;
}
