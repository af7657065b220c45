/* partition.c - see partition.h. */
#include "controller/partition.h"

#include "base/assert.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "meta/level.h"

#define VALUE_MAX 4096			/* bytes of a partition's node */
#define RANK_CONNECTED 3

static void add_id(struct meta_ids *ids, int32_t id)
{
	if (!meta_ids_has(ids, id) && ids->n < META_REPLICAS_MAX)
		ids->v[ids->n++] = id;
}

static void remove_id(struct meta_ids *ids, int32_t id)
{
	int32_t n = 0;

	for (int32_t i = 0; i < ids->n; i++)
		if (ids->v[i] != id)
			ids->v[n++] = ids->v[i];
	ids->n = n;
}

static bool same_ids(const struct meta_ids *a, const struct meta_ids *b)
{
	return a->n == b->n && memcmp(a->v, b->v, (size_t)a->n * sizeof a->v[0]) == 0;
}

static bool is_alive(const struct meta *m, int32_t id)
{
	const struct meta_broker *b = meta_broker(m, id);

	return b && meta_broker_alive(b);
}

static void clear_reports(struct meta_part *p)
{
	p->reported.n = 0;
	p->longest = 0;
	p->longest_end = 0;
	p->has_longest_epoch = false;
	p->committed_end = 0;
}

/* ELECT-4: they may hold the only durable copy beside one of the ISR's. */
static void retire_candidates(struct meta_part *p)
{
	struct meta_ids former = p->elr;

	for (int32_t i = 0; i < p->last_known_elr.n; i++)
		add_id(&former, p->last_known_elr.v[i]);
	for (int32_t i = 0; i < p->former.n; i++)
		add_id(&former, p->former.v[i]);
	if (p->durable_copies > 0)
		p->former = former;
	p->elr.n = p->last_known_elr.n = 0;
}

static void set_durable_copies(struct meta_part *p, int32_t copies)
{
	p->durable_copies = max(copies, 0);
	if (p->durable_copies == 0)
		p->former.n = 0;
}

void partition_confirm_copies(struct meta_part *p, int32_t copies)
{
	must(p->isr.n >= copies);
	p->durable_copies = copies;
	p->former.n = 0;
}

void partition_set_isr(struct meta_part *p, const struct meta_ids *isr)
{
	for (int32_t i = 0; i < p->isr.n; i++)
		add_id(&p->elr, p->isr.v[i]);
	p->isr = *isr;
	for (int32_t i = 0; i < isr->n; i++) {
		remove_id(&p->elr, isr->v[i]);
		remove_id(&p->last_known_elr, isr->v[i]);
		remove_id(&p->former, isr->v[i]);
	}
	if (isr->n > 0 && isr->n >= p->min_isr)		/* the high watermark moves on without them */
		retire_candidates(p);
	if (!meta_ids_has(isr, p->leader))
		p->leader = -1;
	p->hands_over &= p->leader >= 0 && meta_ids_has(isr, p->successor);
}

void partition_remove_from_isr(struct meta_part *p, int32_t id)
{
	struct meta_ids isr = p->isr;

	remove_id(&isr, id);
	partition_set_isr(p, &isr);
}

void partition_add_to_isr(struct meta_part *p, int32_t id)
{
	struct meta_ids isr = p->isr;

	add_id(&isr, id);
	partition_set_isr(p, &isr);
}

bool partition_is_candidate(const struct meta_part *p, int32_t id)
{
	return meta_ids_has(&p->isr, id) || meta_ids_has(&p->elr, id) || meta_ids_has(&p->last_known_elr, id);
}

void partition_mark_unclean(struct meta_part *p, int32_t id)
{
	partition_remove_from_isr(p, id);
	if (meta_ids_has(&p->elr, id) && !mutant(UNCLEAN_STAYS_ELIGIBLE)) {
		remove_id(&p->elr, id);
		add_id(&p->last_known_elr, id);
	}
	if (meta_ids_has(&p->reported, id))
		clear_reports(p);
}

/* ELECT-3: lost disks have left too few candidates, so the other replicas report too. */
static bool needs_all_reports(const struct meta_part *p)
{
	return p->synced && p->isr.n == 0 && p->elr.n + p->last_known_elr.n < p->min_isr;
}

static bool may_hold_durable_copy(const struct meta_part *p, int32_t id)
{
	return partition_is_candidate(p, id) || meta_ids_has(&p->former, id);
}

bool partition_drop_candidate(struct meta_part *p, int32_t id)
{
	if (!may_hold_durable_copy(p, id)) {
		if (p->reported.n > 0 && p->longest == id)
			clear_reports(p);
		return true;
	}
	if (partition_is_candidate(p, id) && p->isr.n + p->elr.n + p->last_known_elr.n == 1) {
		set_durable_copies(p, 0);
		return false;
	}
	partition_mark_unclean(p, id);
	remove_id(&p->last_known_elr, id);
	remove_id(&p->former, id);
	set_durable_copies(p, p->durable_copies - 1);
	if (needs_all_reports(p))
		clear_reports(p);	/* they lack the epoch */
	return true;
}

static bool have_reported(const struct meta_part *p, const struct meta_ids *ids)
{
	for (int32_t i = 0; i < ids->n; i++)
		if (!meta_ids_has(&p->reported, ids->v[i]))
			return false;
	return true;
}

bool partition_awaits_report(const struct meta_part *p, int32_t id)
{
	if (p->leader >= 0 || meta_ids_has(&p->reported, id))
		return false;
	return meta_ids_has(&p->last_known_elr, id) || meta_ids_has(&p->former, id) || partition_is_reset(p) ||
	       (needs_all_reports(p) && p->elr.n == 0 && p->reported.n > 0 &&
		have_reported(p, &p->last_known_elr));
}

/* A replica that was a candidate later than another had every committed record that the other has. */
static int32_t report_rank(const struct meta_part *p, int32_t id)
{
	int32_t i = 0;

	while (i < p->former.n && p->former.v[i] != id)
		i++;
	return partition_is_candidate(p, id) ? -1 : i;
}

void partition_begin_report(struct meta_part *p, int32_t id)
{
	for (int32_t i = 0; i < p->reported.n; i++)
		if (report_rank(p, p->reported.v[i]) > report_rank(p, id))
			clear_reports(p);
}

void partition_report_log_end(struct meta_part *p, int32_t id, int64_t end)
{
	must(partition_awaits_report(p, id));
	if (p->reported.n == 0 || end > p->longest_end) {
		p->longest = id;
		p->longest_end = end;
		p->has_longest_epoch = false;
	}
	add_id(&p->reported, id);
}

void partition_report_log_epoch(struct meta_part *p, int32_t id, int32_t epoch)
{
	if (p->longest != id || (!needs_all_reports(p) && p->former.n == 0))
		return;
	p->longest_epoch = epoch;
	p->has_longest_epoch = true;
}

void partition_expire_reports(struct meta_part *p, const struct meta *m)
{
	for (int32_t i = 0; i < p->reported.n; i++)
		if (!is_alive(m, p->reported.v[i]))
			clear_reports(p);
}

void partition_reset(struct meta_part *p)
{
	p->leader = -1;
	p->isr.n = p->elr.n = p->last_known_elr.n = 0;
	p->hands_over = false;
	set_durable_copies(p, 0);
	p->adding = 0;			/* so that no cancellation drops the replica with the records */
	p->lost_directory = (struct uuid){ { 0 } };
	clear_reports(p);
}

bool partition_is_reset(const struct meta_part *p)
{
	return p->leader < 0 && p->isr.n + p->elr.n + p->last_known_elr.n == 0;
}

/* The log of a later leader has all that earlier ones committed. One whose records have expired has no epoch. */
static bool is_later_log(const struct meta_part *p, const struct partition_log *log)
{
	if (!p->has_longest_epoch || p->longest_epoch < 0 || log->epoch < 0 || log->epoch == p->longest_epoch)
		return log->end > p->longest_end;
	return log->epoch > p->longest_epoch;
}

void partition_report_restored_log(struct meta_part *p, int32_t id, const struct partition_log *log)
{
	must(partition_is_reset(p));
	if (log->high_watermark > p->committed_end) {	/* RESTORE-2: the others compare their logs with it */
		clear_reports(p);
		p->committed_end = log->high_watermark;
		p->committed_epoch = log->epoch;
	}
	if (p->reported.n == 0 || (log->has_committed && is_later_log(p, log))) {
		p->longest = id;
		p->longest_end = log->end;
		p->longest_epoch = log->epoch;
		p->has_longest_epoch = true;
	}
	add_id(&p->reported, id);
}

/* But for those whose brokers were unregistered. */
static bool have_all_replicas_reported(const struct meta_part *p, const struct meta *m)
{
	for (int32_t i = 0; i < p->replicas.n; i++) {
		const struct meta_broker *b = meta_broker(m, p->replicas.v[i]);

		if (b && meta_broker_known(b) && !meta_ids_has(&p->reported, b->id))
			return false;
	}
	return true;
}

/* The first living replica of `among` in the order of preference; one that is stopping only if there is no other. */
static int32_t first_alive(const struct meta_part *p, const struct meta *m, const struct meta_ids *among)
{
	int32_t stopping = -1;

	for (int32_t i = 0; i < p->replicas.n; i++) {
		int32_t id = p->replicas.v[i];

		if (!meta_ids_has(among, id) || !is_alive(m, id))
			continue;
		if (!meta_broker(m, id)->stopping)
			return id;
		if (stopping < 0)
			stopping = id;
	}
	return stopping;
}

static int32_t count_candidates(const struct meta_part *p, const struct meta_ids *ids)
{
	int32_t n = 0;

	for (int32_t i = 0; i < ids->n; i++)
		n += partition_is_candidate(p, ids->v[i]);
	return n;
}

/* ELECT-4 */
static bool has_durable_copy_reported(const struct meta_part *p)
{
	int32_t missing = 0;

	for (int32_t i = 0; i < p->replicas.n; i++)
		missing += may_hold_durable_copy(p, p->replicas.v[i]) && !meta_ids_has(&p->reported, p->replicas.v[i]);
	return missing < p->durable_copies && !mutant(FORMER_IGNORED);
}

static bool reports_suffice(const struct meta_part *p, const struct meta *m)
{
	int32_t candidates = p->elr.n + p->last_known_elr.n, reported = count_candidates(p, &p->reported);

	if (p->reported.n == 0)
		return false;
	if (mutant(ONE_REPORT_ELECTS))
		return true;
	if (partition_is_reset(p))	/* RESTORE-1 */
		return !meta_restore_is_open(&m->restore) && have_all_replicas_reported(p, m);
	if (has_durable_copy_reported(p))
		return true;
	if (needs_all_reports(p))
		return have_reported(p, &p->replicas);
	/* Without syncs ELECT-2 does not hold, so a member of the ELR is worth waiting for. */
	return (p->synced || p->elr.n == 0) && (reported >= p->min_isr || reported == candidates);
}

int32_t partition_clean_leader(const struct meta_part *p, const struct meta *m)
{
	if (p->isr.n > 0)
		return first_alive(p, m, &p->isr);
	int32_t eligible = first_alive(p, m, &p->elr);

	if (eligible >= 0)
		return eligible;
	return reports_suffice(p, m) && is_alive(m, p->longest) ? p->longest : -1;
}

int32_t partition_unclean_leader(const struct meta_part *p, const struct meta *m)
{
	int32_t clean = partition_clean_leader(p, m);

	if (clean >= 0)
		return clean;
	if (p->reported.n > 0 && is_alive(m, p->longest))
		return p->longest;
	struct meta_ids others = p->replicas;

	/* An outdated copy has more than the directory that replaced the last one. */
	for (int32_t i = 0; i < p->last_known_elr.n && !uuid_is_zero(&p->lost_directory); i++)
		remove_id(&others, p->last_known_elr.v[i]);
	return first_alive(p, m, &others) >= 0 ? first_alive(p, m, &others) : first_alive(p, m, &p->replicas);
}

void partition_elect(struct meta_part *p, int32_t id)
{
	must(partition_is_candidate(p, id) || meta_ids_has(&p->reported, id));
	partition_add_to_isr(p, id);
	p->leader = id;
	p->hands_over = false;
	p->lost_directory = (struct uuid){ { 0 } };
	clear_reports(p);
}

/* Higher is better. First, min_isr replicas must be able to copy from it; then it should not be cut off. */
static int rank_links(const struct meta_part *p, const struct meta *m, int32_t id)
{
	const struct meta_broker *leader = meta_broker(m, id);
	int32_t copies = 0, blocked = 0;

	if (!leader || leader->broken_links == 0)
		return RANK_CONNECTED;
	for (int32_t i = 0; i < p->replicas.n; i++) {
		const struct meta_broker *b = meta_broker(m, p->replicas.v[i]);

		if (b && meta_broker_alive(b))
			*(meta_ids_has(&b->unreachable, id) ? &blocked : &copies) += 1;
	}
	return 2 * (blocked == 0 || copies >= p->min_isr) + !leader->cut_off;
}

bool partition_is_as_well_connected(const struct meta_part *p, const struct meta *m, int32_t id)
{
	return rank_links(p, m, id) >= rank_links(p, m, p->leader);
}

int32_t partition_better_connected_leader(const struct meta_part *p, const struct meta *m)
{
	int32_t best = -1;
	int best_rank = rank_links(p, m, p->leader);

	for (int32_t i = 0; i < p->replicas.n && best_rank < RANK_CONNECTED; i++) {
		int32_t id = p->replicas.v[i];

		if ((meta_ids_has(&p->isr, id) || meta_ids_has(&p->elr, id)) &&
		    meta_broker_eligible(meta_broker(m, id)) && rank_links(p, m, id) > best_rank) {
			best = id;
			best_rank = rank_links(p, m, id);
		}
	}
	return best;
}

int32_t partition_leader_with_better_disk(const struct meta_part *p, const struct meta *m)
{
	const struct meta_broker *leader = meta_broker(m, p->leader);

	if (!leader || leader->disk < META_DISK_SLOW || (leader->disk_recovering && !mutant(RECOVERING_DISK_GIVES_WAY)))
		return -1;
	for (int32_t i = 0; i < p->replicas.n; i++) {
		const struct meta_broker *b = meta_broker(m, p->replicas.v[i]);

		if (meta_broker_eligible(b) && b->disk == META_DISK_OK && !b->disk_full &&
		    meta_ids_has(&p->isr, b->id) && partition_is_as_well_connected(p, m, b->id))
			return b->id;
	}
	return -1;
}

/* Below min_isr nothing could be committed either, and a new leader could not tell where the committed log ends. */
static bool has_enough_members_with_room(const struct meta_part *p, const struct meta *m, struct meta_ids *ret)
{
	*ret = (struct meta_ids){ .n = 0 };
	for (int32_t i = 0; i < p->isr.n; i++) {
		const struct meta_broker *b = meta_broker(m, p->isr.v[i]);

		if (b && !b->disk_full)
			add_id(ret, b->id);
	}
	return ret->n > 0 && ret->n >= p->min_isr;
}

int32_t partition_leader_with_room(const struct meta_part *p, const struct meta *m)
{
	struct meta_ids with_room;

	if (!has_enough_members_with_room(p, m, &with_room) || meta_ids_has(&with_room, p->leader))
		return -1;
	int32_t successor = first_alive(p, m, &with_room);

	if (meta_broker_eligible(meta_broker(m, successor)) && partition_is_as_well_connected(p, m, successor))
		return successor;
	return -1;
}

void partition_remove_full_followers(struct meta_part *p, const struct meta *m)
{
	struct meta_ids with_room;

	if (has_enough_members_with_room(p, m, &with_room) && with_room.n < p->isr.n &&
	    meta_ids_has(&with_room, p->leader))
		partition_set_isr(p, &with_room);
}

void partition_elect_unclean(struct meta_part *p, int32_t id)
{
	p->isr = (struct meta_ids){ .v = { id }, .n = 1 };
	p->elr.n = p->last_known_elr.n = 0;
	set_durable_copies(p, 0);
	partition_elect(p, id);
}

struct meta_ids partition_select_replicas(const struct meta_part *p, unsigned mask)
{
	struct meta_ids ids = { .n = 0 };

	for (int32_t i = 0; i < p->replicas.n; i++)
		if (mask >> i & 1)
			ids.v[ids.n++] = p->replicas.v[i];
	return ids;
}

static struct meta_ids intersect_ids(const struct meta_ids *a, const struct meta_ids *b)
{
	struct meta_ids both = { .n = 0 };

	for (int32_t i = 0; i < a->n; i++)
		if (meta_ids_has(b, a->v[i]))
			both.v[both.n++] = a->v[i];
	return both;
}

/* The others may take a durable copy each with them. */
static void set_replicas(struct meta_part *p, const struct meta_ids *kept)
{
	int32_t copies = p->durable_copies;

	for (int32_t i = 0; i < p->replicas.n; i++)
		copies -= !meta_ids_has(kept, p->replicas.v[i]) && may_hold_durable_copy(p, p->replicas.v[i]);
	if (intersect_ids(&p->reported, kept).n < p->reported.n)
		clear_reports(p);
	p->former = intersect_ids(&p->former, kept);
	set_durable_copies(p, copies);
	p->replicas = *kept;
	p->adding = p->removing = 0;
}

/* At least one of `kept` is in the ISR. */
static void keep_replicas(struct meta_part *p, const struct meta_ids *kept)
{
	struct meta_ids isr = intersect_ids(kept, &p->isr);

	set_replicas(p, kept);
	p->min_isr = min(p->min_isr, kept->n);
	p->synced &= kept->n > 1;
	partition_set_isr(p, &isr);
	p->elr = intersect_ids(&p->elr, kept);
	p->last_known_elr = intersect_ids(&p->last_known_elr, kept);
	p->former = intersect_ids(&p->former, kept);
	if (p->leader < 0)
		p->leader = isr.v[0];
}

bool partition_reassign(struct meta_part *p, const struct meta_ids *target)
{
	struct meta_ids settled = partition_select_replicas(p, ~(unsigned)p->adding), all = *target;
	uint16_t adding = 0, removing = 0;

	for (int32_t i = 0; i < target->n; i++)
		adding |= (uint16_t)(!meta_ids_has(&settled, target->v[i]) << i);
	for (int32_t i = 0; i < p->replicas.n; i++) {
		if (meta_ids_has(target, p->replicas.v[i]))
			continue;
		if (all.n == META_REPLICAS_MAX)
			return false;
		removing |= (uint16_t)(1u << all.n);
		all.v[all.n++] = p->replicas.v[i];
	}
	p->replicas = all;
	p->adding = adding;
	p->removing = removing;
	return true;
}

/* By ISR-2, min_isr - 1 candidates may lack a durable copy, so at least min_isr must stay if any goes. */
bool partition_cancel_reassignment(struct meta_part *p)
{
	struct meta_ids before = partition_select_replicas(p, ~(unsigned)p->adding);
	struct meta_ids added = partition_select_replicas(p, p->adding);
	bool drops_candidates = count_candidates(p, &added) > 0;
	int32_t staying = count_candidates(p, &before);

	if (drops_candidates && staying < p->min_isr && staying < before.n)
		return false;
	if (intersect_ids(&before, &p->isr).n > 0) {
		keep_replicas(p, &before);
		return true;
	}
	if (drops_candidates)
		return false;
	set_replicas(p, &before);
	return true;
}

int32_t partition_wanted_min_isr(const struct meta_part *p, int32_t configured)
{
	struct meta_ids target = partition_select_replicas(p, ~(unsigned)p->removing);
	int32_t replicas = meta_replication_factor(p);

	if (target.n < replicas && intersect_ids(&target, &p->isr).n == target.n)
		replicas = target.n;
	return min(configured, replicas);
}

/* ISR-6: where syncs count, a target of fewer than min_isr replicas waits until the leader has lowered min_isr. */
void partition_finish_reassignment(struct meta_part *p)
{
	if ((p->adding | p->removing) == 0 || p->leader < 0)
		return;
	struct meta_ids target = partition_select_replicas(p, ~(unsigned)p->removing);
	struct meta_ids added = partition_select_replicas(p, p->adding);
	int32_t in_sync = intersect_ids(&target, &p->isr).n;
	bool lowers = in_sync == target.n && !p->synced;

	if (intersect_ids(&added, &p->isr).n == added.n && in_sync > 0 && (in_sync >= p->min_isr || lowers))
		keep_replicas(p, &target);
}

static bool gains_replica(const struct meta_part *now, const struct meta_part *next)
{
	return intersect_ids(&next->replicas, &now->replicas).n < next->replicas.n;
}

static bool same_state(const struct meta_part *a, const struct meta_part *b)
{
	return a->leader == b->leader && a->leader_epoch == b->leader_epoch &&
	       a->partition_epoch == b->partition_epoch &&
	       a->min_isr == b->min_isr && a->synced == b->synced && same_ids(&a->replicas, &b->replicas) &&
	       same_ids(&a->isr, &b->isr) && same_ids(&a->elr, &b->elr) &&
	       same_ids(&a->last_known_elr, &b->last_known_elr) && same_ids(&a->reported, &b->reported) &&
	       uuid_eq(&a->lost_directory, &b->lost_directory) && a->adding == b->adding &&
	       a->removing == b->removing && a->committed_end == b->committed_end &&
	       a->durable_copies == b->durable_copies && same_ids(&a->former, &b->former) &&
	       a->hands_over == b->hands_over && (!a->hands_over || a->successor == b->successor);
}

bool partition_propose(struct control *x, const struct meta_topic *t, int32_t index, const struct meta_part *next)
{
	const struct meta_part *now = &t->parts[index];
	struct buf value;

	if (same_state(now, next))
		return false;
	struct meta_part p = *next;

	if (p.durable_copies > meta_wanted_durable_copies(x->m, &p))	/* later records get no more */
		set_durable_copies(&p, meta_wanted_durable_copies(x->m, &p));
	p.partition_epoch = now->partition_epoch + 1;
	/* A removed replica may be added again, empty. What it fetched before must not count for it then. */
	p.leader_epoch += p.leader != now->leader || gains_replica(next, now);
	if (partition_is_reset(now) && p.leader >= 0)
		p.leader_epoch = meta_restore_first_epoch(&x->m->restore, p.leader_epoch);
	if (p.leader >= 0 && p.replicas.n > 1 && !meta_ids_has(&now->isr, p.leader))
		p.leader_epoch = meta_lift_epoch(p.leader_epoch, x->now_ms);
	if (gains_replica(now, next))	/* agents delete no replica on a metadata cache that is older than /topics */
		control_touch_topics(x);
	control_check_topics(x);	/* a new topic of the same name has the same versions */
	buf_init(&value, VALUE_MAX);
	meta_put_part(&value, &p);
	control_op(x, META_SET, control_path(x, "/topics", str_of(t->name), index), &value, now->version);
	return true;
}

struct str partition_broker_state_path(struct control *x, int32_t id)
{
	return control_num(x, "/brokers/", id, "/state", 0, "");
}
