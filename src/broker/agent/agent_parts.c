/* agent_parts.c - replicas hosted by this broker: slots of the table, leadership; see agent.h. */
#include "base/assert.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/text.h"
#include "broker/agent/agent.h"
#include "broker/agent/backup.h"
#include "controller/partition.h"
#include "meta/directories.h"
#include "meta/level.h"
#include "part/history.h"
#include "broker/limit.h"
#include "log/log.h"
#include "meta/restore.h"
#include "meta/tiers.h"
#include "part/recovery/damage.h"
#include "part/recovery/doubt.h"
#include "part/role.h"
#include "part/tier.h"

#define FRESH_US 500000			/* longer than a replica takes to open */
#define MANY_PENDING 256		/* replicas */
#define PREFETCH_TOPICS 16

static bool hosted(const struct meta_part *p, int32_t node)
{
	return meta_ids_has(&p->replicas, node);
}

/* The cluster has no such replica here. A node of the tree that makes no sense is left out of the mirror, and is no
 * reason to take records away. */
bool agent_replica_is_gone(const struct agent *a, const struct meta_topic *t, int32_t partition)
{
	if (!t || t->version < 0)
		return !t;
	return partition >= t->parts_n ||
	       (t->parts[partition].version >= 0 && !hosted(&t->parts[partition], a->env->node_id));
}

/* As the catalog has it, even if the topic is no longer tiered. */
static struct part_tier committed_tier(const struct agent *a, const struct meta_topic *t, int32_t idx)
{
	const struct meta_tier *node = meta_tier(a->m, &t->id, idx);

	return !node ? (struct part_tier){ .enabled = true, .last_epoch = -1 } :
	       (struct part_tier){ .enabled = true, .start = node->start, .end = node->end,
				   .last_epoch = node->last_epoch, .bytes = node->bytes,
				   .max_timestamp = node->max_timestamp };
}

/* After tiering was turned off, the tier counts until its leader has deleted it (TIER-10). */
static struct part_tier effective_tier(struct agent *a, struct meta_topic *t, int32_t idx)
{
	struct part_tier tier = committed_tier(a, t, idx);

	if (tier.end > 0 || (a->m->uses_tiering && meta_topic_conf(a->m, a->env->conf, a->env->node_id, t)->tiered))
		return tier;
	return (struct part_tier){ .enabled = false };
}

static void log_partition(struct agent *a, int level, const char *message, const struct meta_topic *t, int32_t idx,
			  const char *hint)
{
	char detail[META_NAME_MAX + 16];
	struct text d = text_open(detail, sizeof detail);

	text_printf(&d, "%s-%d", t->name, idx);
	agent_log(a, level, message, detail, hint);
}

/*
 * false: look again soon. Turning tiering off gives up records, so it waits for a mirror that is newer than this table.
 * Records that the catalog has never had in the store are kept: the quorum was restored to a time before their upload.
 */
static bool copy_tier(struct agent *a, struct meta_topic *t, int32_t idx, enum agent_trust trust)
{
	struct part_table *table = a->env->table;
	struct part_tier tier = effective_tier(a, t, idx);
	uint32_t slot = t->parts[idx].slot;

	if (!tier.enabled && trust != AGENT_TRUSTED)
		return true;
	uint64_t before = part_tier_stamp(table, slot);
	const struct meta_tier *node = meta_tier(a->m, &t->id, idx);
	int rc = tier.enabled ? part_set_tier(table, slot, &tier) :
		 part_clear_tier(table, slot, node ? meta_tier_highest_end(node) : 0);

	if (part_tier_stamp(table, slot) != before)
		bell_mark(a->env->bells, PROC_STORAGE, slot);
	if (rc == E_RANGE && agent_now_us(a) >= a->untiered_log_us) {
		a->untiered_log_us = agent_now_us(a) + LIMIT_LOG_INTERVAL_US;
		log_partition(a, LOG_ERROR, "a topic has records in tiered storage, but its metadata says that "
		"it is not tiered", t, idx,
			      "After a restore of the quorum, set remote.storage.enable=true again.");
	}
	return rc != E_AGAIN;
}

/* TIER-6. false: the replica may not lead yet. */
static bool continues_tier(struct agent *a, const struct meta_topic *t, int32_t idx)
{
	const struct meta_part *p = &t->parts[idx];
	struct part_role role = part_get_role(a->env->table, p->slot);
	struct part_tier tier = committed_tier(a, t, idx);

	if (p->leader != a->env->node_id || role.suspect || role.leader_epoch > p->leader_epoch ||
	    (role.kind != PART_FOLLOWER && role.leader_epoch == p->leader_epoch))
		return true;
	int rc = part_continue_tier(a->env->table, p->slot, &tier);

	if (rc != E_RANGE)
		return rc == OK;
	bell_mark(a->env->bells, PROC_STORAGE, p->slot);
	log_partition(a, LOG_WARN,
		      "the new leader lacks records that are in tiered storage: its log restarts after them", t,
		      idx, NULL);
	return false;
}

static bool is_added(const struct meta_part *p, int32_t node)
{
	struct meta_ids added = partition_select_replicas(p, p->adding);

	return meta_ids_has(&added, node) && !partition_is_candidate(p, node) && !meta_ids_has(&p->former, node);
}

static void open_slot(struct agent *a, struct meta_topic *t, int32_t idx)
{
	struct meta_part *p = &t->parts[idx];
	/* With a tier, a sole replica too serves nobody before continues_tier() has agreed. After a restore
	 * it may not be the sole one. */
	struct part_key key = { .topic_id = t->id, .partition = idx, .tier = effective_tier(a, t, idx),
				.is_added = is_added(p, a->env->node_id),
				.replicated = p->replicas.n > 1 || committed_tier(a, t, idx).end > 0 ||
					      meta_restore_is_open(&a->m->restore) };
	uint32_t slot;

	memcpy(key.topic, meta_topic_directory(t), strlen(meta_topic_directory(t)) + 1);
	int rc = part_slot_open(a->env->table, &key, &slot);

	if (rc != OK && rc != E_EXIST) {
		if (t->hosted.unhosted++ + a->m->hosted.unhosted == 0 && !a->unhosted_told)
			agent_log(a, LOG_ERROR,
				  "no room for a partition in the partition table: the partition is not served",
				  t->name, rc == E_LIMIT ? "See partitions.max." :
				  "The file system of run.dir is full.");
		return;
	}
	p->slot = slot;
	meta_topic_changed(a->m, t);
	a->dirty = true;		/* the image names it */
	if (part_slot_state(a->env->table, slot) == PART_OPENING)
		bell_mark(a->env->bells, PROC_STORAGE, slot);
}

void agent_open_deleted_replica(struct agent *a, struct str topic, const struct uuid *id, int32_t partition)
{
	struct part_key key = { .topic_id = *id, .partition = partition, .replicated = true };
	struct part_tier tier = committed_tier(a, &(struct meta_topic){ .id = *id }, partition);
	uint32_t slot;

	if (tier.end > 0)
		key.tier = tier;
	memcpy(key.topic, topic.p, (size_t)topic.len);
	if (part_slot_open(a->env->table, &key, &slot) == OK)
		bell_mark(a->env->bells, PROC_STORAGE, slot);
}

enum agent_trust agent_trust(const struct agent *a)
{
	const struct meta_broker *self = meta_broker(a->m, a->env->node_id);

	if (!self || uuid_is_zero(&self->state.storage.directory))
		return AGENT_TRUSTED;
	if (!uuid_eq(&self->state.storage.directory, &a->storage.directory))
		return AGENT_OTHER_DIRECTORY;
	if (agent_is_other_copy(a, &self->state.storage))
		return AGENT_OTHER_DIRECTORY;
	return uuid_eq(&self->state.storage.table, &a->storage.table) ? AGENT_TRUSTED : AGENT_OTHER_TABLE;
}

static int assign_role(struct agent *a, const struct meta_part *p, enum part_durability durability)
{
	int32_t self = a->env->node_id;
	struct part_role now = part_get_role(a->env->table, p->slot);
	struct part_assignment to = { .min_isr = p->min_isr, .role = {
		.kind = p->leader == self ? PART_LEADER : PART_FOLLOWER,
		.leader_epoch = p->leader_epoch, .partition_epoch = p->partition_epoch, .durability = durability } };

	if (p->leader == self && p->replicas.n == 1)
		return now.kind == PART_SOLE && now.leader_epoch == p->leader_epoch ? OK :
		       part_become_leader(a->env->table, p->slot, p->leader_epoch);
	if (now.kind == to.role.kind && now.leader_epoch == p->leader_epoch && now.durability == durability &&
	    now.partition_epoch == p->partition_epoch)
		return OK;
	for (int32_t i = 0; i < p->replicas.n && to.role.kind == PART_LEADER; i++) {
		if (p->replicas.v[i] == self)
			continue;
		to.in_sync |= (uint32_t)meta_ids_has(&p->isr, p->replicas.v[i]) << to.followers_n;
		to.followers[to.followers_n++] = p->replicas.v[i];
	}
	if (to.role.kind == PART_LEADER)
		to.epoch_id = 1 + (uint32_t)(rng_next(&a->env->rng) % UINT32_MAX);
	return part_assign_role(a->env->table, p->slot, &to, agent_now_us(a) / 1000);
}

static bool is_being_deleted(struct agent *a, const struct meta_topic *t, int32_t idx)
{
	struct part_key key;

	a->none_deleting = true;
	for (uint32_t slot = 0; slot < part_slots_end(a->env->table); slot++) {
		if (part_slot_state(a->env->table, slot) != PART_DELETING)
			continue;
		a->none_deleting = false;
		part_slot_key(a->env->table, slot, &key);
		if (key.partition == idx && uuid_eq(&key.topic_id, &t->id))
			return true;
	}
	return false;
}

/* false: look again soon. */
static bool settle(struct agent *a, struct meta_topic *t, int32_t idx, enum agent_trust trust)
{
	struct meta_part *p = &t->parts[idx];

	if (p->version < 0 || trust == AGENT_OTHER_DIRECTORY)
		return true;
	if (!hosted(p, a->env->node_id)) {
		p->slot = UINT32_MAX;
		return true;
	}
	/* It was moved away and back, or deleted and restored with its id: the old directory has to go first. */
	bool may_have_been_here = p->partition_epoch > 0 || topic_is_restoring(t->mirror);

	if (p->slot == UINT32_MAX && !a->none_deleting && may_have_been_here && is_being_deleted(a, t, idx))
		return false;
	p->reviewed = p->replicas.n > 1 || p->leader < 0;
	if (p->slot == UINT32_MAX)
		open_slot(a, t, idx);
	if (p->slot == UINT32_MAX)
		return true;
	bool copied = copy_tier(a, t, idx, trust);

	switch (part_slot_state(a->env->table, p->slot)) {
	case PART_OPENING:
		return false;
	case PART_ONLINE:
		p->reviewed |= part_get_doubt(a->env->table, p->slot) == PART_DOUBTFUL;
		break;
	case PART_OFFLINE:
		return part_damage_state(a->env->table, p->slot) != PART_DAMAGE_DISCARD;
	case PART_FREE:
	case PART_DELETING:
		return true;
	}
	if (trust != AGENT_TRUSTED && (p->replicas.n > 1 || p->leader < 0))
		return copied;
	if (p->leader == a->env->node_id && agent_awaits_floor(a, t, p))
		return copied;
	if (!continues_tier(a, t, idx))
		return false;
	int rc = assign_role(a, p, meta_topic_conf(a->m, a->env->conf, a->env->node_id, t)->durability);

	p->reviewed |= rc == E_FENCED || rc == E_DAMAGED;
	return copied && (rc == OK || rc == E_FENCED);	/* not when the disk is full: one day it no longer is */
}

static bool is_movable(const struct agent *a, const struct meta_part *p)
{
	int32_t self = a->env->node_id;

	for (int32_t i = 0; i < p->isr.n && p->leader == self; i++)
		if (p->isr.v[i] != self && meta_broker_eligible(meta_broker(a->m, p->isr.v[i])))
			return true;
	return p->leader != self && meta_ids_has(&p->isr, self);
}

static bool is_lost(const struct agent *a, const struct meta_part *p)
{
	return agent_lacks_last_copy(a, p) && meta_ids_has(&p->last_known_elr, a->env->node_id);
}

static void log_lost_directory(struct agent *a, const struct meta_topic *t, int32_t idx)
{
	char detail[LOG_PATH_MAX + 400], hint[200], id[UUID_TEXT + 1];
	struct text d = text_open(detail, sizeof detail), h = text_open(hint, sizeof hint);

	text_printf(&d, "log.dirs=%s expected_directory_id=", a->env->log_dir);
	uuid_text(&t->parts[idx].lost_directory, id);
	text_printf(&d, "%s first_partition=%s-%d", id, t->name, idx);
	text_printf(&h, "Mount the original volume and restart the broker, or give the records up with "
			"`moldau brokers accept-loss %d`.", a->env->node_id);
	agent_log(a, LOG_ERROR, "partitions are offline: their last copy was in another log directory", detail, hint);
}

static void count_reviewed(struct agent *a, struct meta_topic *t, int32_t idx, uint64_t now)
{
	struct meta_part *p = &t->parts[idx];

	t->hosted.reviewed++;
	t->hosted.movable += is_movable(a, p);
	if (p->leader >= 0 || p->leaderless_us == 0)
		p->leaderless_us = p->leader >= 0 ? 0 : now;
	if (is_lost(a, p) && t->hosted.lost++ + a->m->hosted.lost == 0 && a->lost_logged == 0)
		log_lost_directory(a, t, idx);
}

/*
 * The storage process wakes the agent for each replica that it opens, and each pass visits all unsettled topics. At a
 * start with thousands of replicas, that would take about as much CPU time as opening them. So a topic that has been
 * waiting for a while is left out until the next tick, or until its metadata changes.
 */
static bool can_wait_for_tick(const struct agent *a, const struct meta_topic *t)
{
	return a->pending > MANY_PENDING && t->hosted.fresh + t->hosted.unhosted == 0;
}

void agent_revisit_pending_topics(struct agent *a)
{
	for (uint32_t i = 0; a->pending > 0 && i < a->m->topics_n; i++)
		if (a->m->topics[i]->hosted.pending > 0)
			meta_unsettle(a->m, a->m->topics[i]);
}

static bool settle_topic(void *ctx, struct meta_topic *t)
{
	struct agent *a = ctx;
	enum agent_trust trust = agent_trust(a);
	uint64_t now = agent_now_us(a);

	meta_count_hosted(a->m, t, -1);
	t->hosted = (struct meta_hosted){ 0 };
	for (int32_t k = 0; k < t->parts_n && t->version >= 0; k++) {
		struct meta_part *p = &t->parts[k];
		bool settled = settle(a, t, k, trust);

		if (p->reviewed)
			count_reviewed(a, t, k, now);
		if (settled) {
			p->pending_us = 0;
			continue;
		}
		if (p->pending_us == 0)
			p->pending_us = now;
		t->hosted.pending++;
		t->hosted.fresh += now - p->pending_us < FRESH_US;
	}
	t->review_due = t->hosted.reviewed > 0;
	meta_count_hosted(a->m, t, 1);
	return t->hosted.pending + t->hosted.unhosted == 0 || can_wait_for_tick(a, t);
}

void agent_parts(struct agent *a)
{
	uint64_t now = agent_now_us(a);
	bool none = a->fresh == 0;

	meta_settle(a->m, settle_topic, a);
	a->pending = a->m->hosted.pending;
	a->fresh = a->m->hosted.fresh;
	a->unhosted = a->m->hosted.unhosted;
	a->reviewed = a->m->hosted.reviewed;
	a->movable = a->m->hosted.movable;
	a->lost = a->m->hosted.lost;
	a->unhosted_told = a->unhosted > 0;
	a->lost_logged = a->lost;
	if (none)
		a->fresh_since_us = now;
}

bool agent_topic_pending(const struct agent *a, struct str name)
{
	const struct meta_topic *t = a->pending > 0 ? meta_topic(a->m, name) : NULL;

	return t && t->hosted.pending > 0;
}

/* HISTORY-3. A reassignment may end before the replica has met its new leader, or has been set aside. */
static void keep_other_history(struct agent *a, uint32_t slot)
{
	struct part_table *table = a->env->table;
	const struct meta_restore *restore = &a->m->restore;
	int32_t lost_epoch = (int32_t)((int64_t)atomic_load(bell_word(a->env->bells, BELL_LOST_EPOCH)) - 1);

	/*
	 * The broker's stored position may be older than its records, and then shows no lost metadata. So a replica
	 * that has had no role since the last restore counts as from before it too.
	 */
	if (restore->present && part_get_role(table, slot).leader_epoch <= restore->leader_epoch)
		lost_epoch = max(lost_epoch, restore->leader_epoch);
	if (lost_epoch >= 0 && part_is_uncompared(table, slot, lost_epoch))
		(void)part_report_diverged(table, slot);
	if (part_has_diverged(table, slot))
		part_request_discard(table, slot);
}

/* By slot, or NULL. These are only hints, which save a search by name for nearly every replica. */
static const struct meta_topic **list_slot_topics(const struct meta *m, uint32_t slots)
{
	const struct meta_topic **topics = (const struct meta_topic **)mem_alloc(slots * sizeof(struct meta_topic *));

	for (uint32_t i = 0; i < m->topics_n; i++) {
		const struct meta_topic *t = m->topics[i];

		/* With many small topics, waiting for their memory took a third of a deletion's time in the agent. */
		if (i + 2 * PREFETCH_TOPICS < m->topics_n) {
			const struct meta_topic *soon = m->topics[i + PREFETCH_TOPICS];

			__builtin_prefetch(&m->topics[i + 2 * PREFETCH_TOPICS]->parts_n);
			if (soon->parts_n > 0)
				__builtin_prefetch(&soon->parts->slot);
		}
		for (int32_t k = 0; k < t->parts_n; k++)
			if (t->parts[k].slot < slots)
				topics[t->parts[k].slot] = t;
	}
	return topics;
}

static const struct meta_topic *find_topic(const struct meta *m, const char *directory, const struct meta_topic *hint)
{
	if (hint && strcmp(meta_topic_directory(hint), directory) == 0)
		return hint;
	return meta_topic_by_directory(m, str_of(directory));
}

void agent_parts_gone(struct agent *a)
{
	struct part_table *table = a->env->table;

	agent_reopen_for_backup(a);
	uint32_t slots = part_slots_end(table);
	const struct meta_topic **hints = list_slot_topics(a->m, slots);

	a->keeps_deleted = false;
	for (uint32_t slot = 0; slot < slots; slot++) {
		enum part_state s = part_slot_state(table, slot);
		struct part_key key;

		a->none_deleting &= s != PART_DELETING;
		if (s == PART_FREE || s == PART_DELETING)
			continue;
		part_slot_key(table, slot, &key);
		const struct meta_topic *t = find_topic(a->m, key.topic, hints[slot]);

		if (!agent_replica_is_gone(a, t, key.partition) && (t->version < 0 || uuid_eq(&t->id, &key.topic_id)) &&
		    !agent_is_from_before_undeletion(a, t, slot))
			continue;
		if (!t && agent_keeps_for_backup(a, slot, &key)) {
			a->keeps_deleted = true;
			continue;
		}
		a->none_deleting = false;
		if (t && uuid_eq(&t->id, &key.topic_id))
			keep_other_history(a, slot);
		part_slot_delete(table, slot);
		bell_mark(a->env->bells, PROC_STORAGE, slot);
	}
	mem_free((void *)hints);
}
