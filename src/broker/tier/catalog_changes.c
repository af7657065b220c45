/* catalog_changes.c - the changes of a partition's node that need no store. See partition.h. */
#include "base/minmax.h"
#include "base/mutant.h"
#include "broker/tier/partition.h"

struct change {
	struct tier_job job;
	int32_t settings_version;	/* the commit also checks the topic's settings; -1: it does not */
};

static void begin(struct tier_job *job)
{
	tier_job_commit_node(job, ((struct change *)job)->settings_version, tier_job_done);
}

static const struct tier_job_type change_job = {
	.failure = "the catalog of a tiered partition could not be changed",
	.lane = TIER_LANE_CATALOG,
	.errors = COUNT_TIER_DELETE_ERRORS,
	.bytes = sizeof(struct change),
	.begin = begin,
};

/* Always true, as tier_correct_node() is then. */
static bool change_node(const struct tier_look *l, struct meta_tier proposal, int32_t settings_version)
{
	struct change *c = (struct change *)tier_look_new_job(l, &l->p->catalog, &change_job);

	if (c) {
		c->job.proposal = proposal;
		c->settings_version = settings_version;
		begin(&c->job);
	}
	return true;
}

static bool change_start(const struct tier_look *l, int64_t start, int32_t settings_version)
{
	struct meta_tier next = l->node;

	next.start = start;
	return change_node(l, start < next.end ? next : meta_tier_emptied(&l->node, start), settings_version);
}

/* ---- retention ---- */

/* It needs no store, so that the total retention applies while that is away. */
static int64_t wanted_start(const struct tier_look *l)
{
	const struct meta_tier *node = &l->node;
	uint64_t tail_bytes = tier_tail_bytes(l->p, &l->view);
	int64_t start = max(l->view.log_start, node->start);

	if (start >= node->end) {
		bool follows_disk = l->p->store.checked && tier_gap_was_given_up(node, &l->view);

		return follows_disk && l->view.local_log_start > start ? l->view.local_log_start : start;
	}
	if (tier_is_expired(&l->topic.conf, node->max_timestamp, tail_bytes, l->expiry_ms))
		return node->end;
	if (start < node->first_end && tier_is_expired(&l->topic.conf, node->first_timestamp,
						       node->bytes - node->first_bytes + tail_bytes, l->expiry_ms))
		return node->first_end;
	return start;
}

/* They were written before they were set aside, so by now retention would have deleted them. */
static bool expire_aside(const struct tier_look *l)
{
	struct image_conf by_age = l->topic.conf;
	struct meta_tier next = l->node;

	by_age.retention_bytes = -1;
	if (!l->r->leads || !meta_tier_keeps_aside(&next) ||
	    !tier_is_expired(&by_age, next.aside.since_ms, 0, l->expiry_ms))
		return false;
	meta_tier_discard_aside(&next);
	return change_node(l, next, -1);
}

/* ---- turning tiering off (TIER-10) ---- */

/* The version of the topic's settings, if by the catalog they turn tiering off; otherwise -1. */
static int32_t version_of_disabling(const struct tier_look *l)
{
	const struct meta_conf *settings = meta_conf(l->t->catalog, "topics", l->topic.name);
	const char *value = meta_conf_get(l->t->catalog, "topics", l->topic.name, "remote.storage.enable");
	bool enabled = false;

	if (l->topic.conf.tiered || !settings || (value && (!conf_parse_bool(str_of(value), &enabled) || enabled)))
		return -1;
	return settings->version;
}

static int64_t current_round(const struct tier_look *l, int32_t settings_version)
{
	return (int64_t)((uint64_t)l->part.partition_epoch << 32 | (uint32_t)settings_version);
}

/* A replica that is not in sync may still start again elsewhere. Its return begins a new round. */
static bool report_local_start(const struct tier_look *l, int32_t settings_version)
{
	int64_t own = l->view.local_log_start, round = current_round(l, settings_version);
	struct meta_tier next = l->node;
	struct meta_tier_starts *starts = &next.starts;
	uint32_t bit = 0;

	if (settings_version < 0 || !meta_tier_has_segments(&l->node))
		return false;
	for (int32_t i = 0; i < l->part.replicas_n; i++)
		bit |= (uint32_t)(l->part.replicas[i] == l->t->env->node_id) << i;
	if (starts->round > round || !image_in_sync(&l->part, l->t->env->node_id))
		return false;
	if (starts->round < round || starts->reported == 0)
		*starts = (struct meta_tier_starts){ .round = round, .lowest = own, .highest = own };
	if ((starts->reported & bit) != 0 && own <= starts->highest)
		return false;
	starts->reported |= bit;
	starts->lowest = min(starts->lowest, own);
	starts->highest = max(starts->highest, own);
	return change_node(l, next, settings_version);
}

static bool delete_tier(const struct tier_look *l, int64_t given_up_end, int32_t settings_version)
{
	struct meta_tier next = meta_tier_emptied(&l->node, 0);

	must(l->r->leads && !l->topic.conf.tiered && settings_version >= 0);	/* TIER-10 */
	next.emptied_end = max(given_up_end, l->node.emptied_end);
	return change_node(l, next, settings_version);
}

/* Only records that no replica has on disk are given up. The tier stays for those that some replicas lack. */
static bool give_up_tier(const struct tier_look *l, int32_t settings_version)
{
	const struct meta_tier *node = &l->node;
	const struct meta_tier_starts *starts = &node->starts;

	if (!l->r->leads || settings_version < 0)
		return false;
	if (l->view.log_start < node->start || l->topic.conf.cleanup_paused)	/* the agent raises the first */
		return false;
	if (!meta_tier_has_segments(node) || mutant(TIER_OFF_AT_ONCE)) {
		if (node->end <= 0)
			return false;
		return delete_tier(l, node->end, settings_version);
	}
	if (starts->round != current_round(l, settings_version) ||
	    starts->reported != (1U << l->part.replicas_n) - 1 || starts->highest > node->end)
		return false;
	if (starts->highest <= starts->lowest || starts->highest <= node->start)
		return delete_tier(l, max(starts->highest, node->start), settings_version);
	if (starts->lowest <= node->start)
		return false;
	return change_start(l, starts->lowest, settings_version);
}

/* ---- unreadable segments ---- */

static bool update_unreadable(const struct tier_look *l)
{
	struct meta_tier next = l->node;

	if (!meta_tier_has_segments(&l->node) || !tier_propose_unreadable(l, &next))
		return false;
	return change_node(l, next, -1);
}

bool tier_correct_node(const struct tier_look *l, bool needs_node)
{
	int32_t disabling = version_of_disabling(l);

	if (l->r->leads && (l->topic.conf.tiered || meta_tier_has_segments(&l->node))) {
		int64_t start = wanted_start(l);

		/* The node exists before any object does, so that the objects of a deleted topic are found. */
		if (start != l->node.start || (l->node.version < 0 && needs_node))
			return change_start(l, start, -1);
	}
	if (report_local_start(l, disabling))
		return true;
	if (give_up_tier(l, disabling))
		return true;
	if (expire_aside(l))
		return true;
	return update_unreadable(l);
}
