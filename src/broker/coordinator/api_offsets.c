/* api_offsets.c - OffsetCommit, OffsetFetch, OffsetDelete: between Kafka's messages and group/shard.h. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "broker/coordinator/api_group.h"
#include "broker/coordinator/refused_commits.h"
#include "broker/forward.h"
#include "group/commit_epoch.h"
#include "group/consumer.h"
#include "group/mirrored_offset.h"
#include "group/smap.h"
#include "meta/backups.h"
#include "wire/client_id.h"
#include "wire/kafka_error.h"

#define STALE_WARNING_US UINT64_C(10000000)

/* ---- OffsetCommit, OffsetDelete -------------------------------------------------------------- */

int16_t api_resolve_topic(struct greq *q, struct str *name, struct uuid *id, int32_t partition)
{
	struct image_topic t;
	bool by_id = !uuid_is_zero(id);

	if (!q->p->im)
		return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
	if (by_id ? !image_topic_by_id(q->p->im, id, &t) : !image_topic_by_name(q->p->im, *name, &t))
		return by_id || (q->api->key != KAFKA_OFFSET_DELETE && q->version >= 10) ?
			KAFKA_UNKNOWN_TOPIC_ID : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
	if (by_id)
		*name = t.name;
	*id = t.id;
	return partition < 0 || partition >= t.partitions ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : KAFKA_NONE;
}

/* A commit that a mirror sent before the promotion may arrive after it. */
static bool is_late_copy(const struct greq *q, const struct offset_commit *o)
{
	struct image_topic t;

	return o->leader_epoch == MIRRORED_OFFSET_EPOCH && image_topic_by_id(q->p->im, &o->topic_id, &t) &&
	       (t.mirror.state == MIRROR_TOPIC_NONE || t.mirror.state >= MIRROR_TOPIC_STOPPING);
}

/* No member can have read such topics, so a restore may set their offsets while the group is at work on others. */
static bool is_of_restore(const struct greq *q, const struct offset_commit_op *op)
{
	struct image_topic t;

	if (op->generation >= 0 || op->member.len > 0 || !q->p->im)
		return false;
	for (int32_t i = 0; i < op->n; i++)
		if (!image_topic_by_id(q->p->im, &op->v[i].topic_id, &t) || !topic_is_restoring(t.mirror))
			return false;
	return op->n > 0;
}

/* An accepted loss raises the topic's first epoch above records that it still has. It always leaves an offset floor. */
static bool began_empty(const struct image *im, const struct image_topic *t)
{
	struct image_part part;

	if (!t->origin.is_created || t->mirror.state != MIRROR_TOPIC_NONE)
		return false;
	for (int32_t p = 0; image_part(im, t, p, &part); p++)
		if (part.offset_floor > 0)
			return false;
	return true;
}

static enum epoch_zero find_meaning_of_zero(const struct greq *q)
{
	if (q->commit_flags & FORWARD_ASKS_FOR_EPOCH)
		return EPOCH_ZERO_IS_EITHER;
	return q->commit_flags & FORWARD_MEANS_EPOCH_ZERO ? EPOCH_ZERO_IS_REAL : EPOCH_ZERO_IS_PLACEHOLDER;
}

static bool has_offset(struct gshard *sh, struct str group, const struct offset_commit *o)
{
	struct offset_found found;

	shard_offset(sh->s, group, o->topic, &o->topic_id, o->partition, &found);
	return found.offset >= 0 || shard_offset_pending(sh->s, group, o->topic, o->partition);
}

/* Clients must not retry the error, and applications must survive it (docs/internals/leader-epochs.md). */
static int16_t choose_refusal(const struct greq *q, struct gshard *sh, const struct offset_commit_op *op)
{
	if (op->member.len <= 0 || !shard_has_classic_protocol(sh->s, op->group))
		return KAFKA_UNKNOWN_MEMBER_ID;
	/* The next error would be fatal for a transactional producer, and for a thread of Kafka Streams. */
	if (op->transactional || client_is_streams_thread(q->call.call.client_id))
		return KAFKA_ILLEGAL_GENERATION;
	/* Otherwise it would commit the stale position once more before it rejoins, and that would be accepted. */
	if (find_meaning_of_zero(q) == EPOCH_ZERO_IS_EITHER)
		return KAFKA_ILLEGAL_GENERATION;
	/*
	 * An automatic commit may fail when its consumer is already reading the new topic. After ILLEGAL_GENERATION,
	 * that consumer would drop its position without a commit, and read those records again.
	 */
	return KAFKA_REBALANCE_IN_PROGRESS;
}

/*
 * After the error, a member rejoins or is restarted. Without a committed offset it would then by default begin at the
 * end, and skip the new topic's records. So the group gets offset 0, unless it has an offset there already
 * (EPOCH-START). A commit from outside the group may be an administrator's, and must change nothing when it fails.
 * A transaction is about to abort.
 */
static void refuse_stale(const struct greq *q, struct gshard *sh, const struct offset_commit_op *op,
			 struct offset_commit *o)
{
	if (op->member.len <= 0 || op->transactional || has_offset(sh, op->group, o)) {
		o->error = choose_refusal(q, sh, op);
		return;
	}
	o->refusal = choose_refusal(q, sh, op);
	o->offset = 0;
	o->leader_epoch = -1;
	o->metadata = STR("");
}

/* The error code does not tell the cause, and a client may go on committing in a loop. */
static void log_stale(const struct greq *q, struct str group, struct str topic)
{
	struct gproc *p = q->p;
	uint64_t now_us = p->env->clock->mono_us(p->env->clock);
	char detail[600];

	if (now_us < p->next_stale_warning_us)
		return;
	p->next_stale_warning_us = now_us + STALE_WARNING_US;
	(void)snprintf(detail, sizeof detail, "topic=%.*s group=%.*s", topic.len, topic.p, min(group.len, 255),
		       group.p);
	p->env->log(p->env, LOG_WARN, "a commit is refused: its position is from a deleted topic or another cluster",
		    detail, "To copy offsets from another cluster, commit them with leader epoch -1.");
}

static void check_topic_positions(const struct greq *q, struct gshard *sh, struct offset_commit_op *op, int32_t first,
				  int32_t end)
{
	struct commit_facts facts = { .epoch_zero = find_meaning_of_zero(q), .is_from_member = op->member.len > 0 };
	struct image_topic t;

	if (!image_topic_by_id(q->p->im, &op->v[first].topic_id, &t)) {
		refused_commits_add(q->p->refused_commits, op, first, end);
		return;
	}
	if (t.origin.first_epoch == 0)
		return;
	facts.first_epoch = t.origin.first_epoch;
	facts.began_empty = began_empty(q->p->im, &t);
	facts.was_refused = facts.began_empty && refused_commits_check(q->p->refused_commits, op, first, end);
	for (struct offset_commit *o = op->v + first; o < op->v + end; o++) {
		if (o->error != KAFKA_NONE)
			continue;
		facts.has_offset = has_offset(sh, op->group, o);
		switch (commit_epoch_judge((struct commit_position){ o->offset, o->leader_epoch }, facts)) {
		case COMMIT_IS_VALID:
			break;
		case COMMIT_HAS_NO_EPOCH:
			o->leader_epoch = -1;
			break;
		case COMMIT_IS_STALE:
			log_stale(q, op->group, o->topic);
			refuse_stale(q, sh, op, o);
			break;
		}
	}
}

/* A missing topic has no id, or has no name if the request gave its id. */
static bool is_same_topic(const struct offset_commit *a, const struct offset_commit *b)
{
	return uuid_eq(&a->topic_id, &b->topic_id) && (!uuid_is_zero(&a->topic_id) || str_eq(a->topic, b->topic));
}

void api_check_positions(const struct greq *q, struct gshard *sh, struct offset_commit_op *op)
{
	for (int32_t first = 0, end; q->p->im && first < op->n; first = end) {
		end = first + 1;
		while (end < op->n && is_same_topic(&op->v[first], &op->v[end]))
			end++;
		check_topic_positions(q, sh, op, first, end);
	}
}

void api_commit_run(struct greq *q, struct gshard *sh)
{
	const struct offset_commit_request *m = q->msg;
	struct offset_commit_op *op = arena_alloc(&q->arena, sizeof *op);
	int32_t n = 0;

	for (int32_t i = 0; i < m->topics_n; i++)
		n += m->topics[i].partitions_n > 0 ? m->topics[i].partitions_n : 0;
	struct offset_commit *v = api_room(q, n, sizeof *v);

	if (!op || !v) {
		groups_close(q);
		return;
	}
	*op = (struct offset_commit_op){ .group = m->group_id, .member = m->member_id,
		.instance = m->group_instance_id, .generation = m->generation_id_or_member_epoch,
		.retention_ms = q->version <= 4 ? m->retention_time_ms : -1, .v = v };
	for (int32_t i = 0; i < m->topics_n; i++)
		for (int32_t k = 0; k < m->topics[i].partitions_n; k++) {
			const struct offset_commit_request_offset_commit_request_partition *r =
				&m->topics[i].partitions[k];
			struct offset_commit *o = &v[op->n++];

			*o = (struct offset_commit){ .topic = m->topics[i].name, .topic_id = m->topics[i].topic_id,
				.partition = r->partition_index, .offset = r->committed_offset,
				.leader_epoch = r->committed_leader_epoch, .metadata = r->committed_metadata };
			o->error = api_resolve_topic(q, &o->topic, &o->topic_id, o->partition);
			if (o->error == KAFKA_NONE && is_late_copy(q, o))
				o->error = KAFKA_POLICY_VIOLATION;
		}
	api_check_positions(q, sh, op);
	op->is_of_restore = is_of_restore(q, op);
	shard_commit(sh->s, &q->call.call, op);
}

/* What is not there says so, whatever is wrong with the group: Kafka looks for it first. */
static int16_t refused(struct greq *q, const struct offset_commit_request_offset_commit_request_topic *t,
		       int32_t partition, int16_t error)
{
	struct str name = t->name;
	struct uuid id = t->topic_id;
	int16_t e = q->p->im ? api_resolve_topic(q, &name, &id, partition) : KAFKA_NONE;

	return e != KAFKA_NONE ? e : error;
}

static int16_t find_result(const struct offset_commit *o)
{
	return o->error != KAFKA_NONE ? o->error : o->refusal;
}

/* Each partition with its own error, or all with one. */
void api_commit_reply(struct greq *q, const struct offset_commit_op *op, int16_t error)
{
	const struct offset_commit_request *m = q->msg;
	struct offset_commit_response a;
	int32_t at = 0;

	wire_init(&wire_offset_commit_response, &a);
	a.topics_n = m->topics_n > 0 ? m->topics_n : 0;
	a.topics = api_room(q, a.topics_n, sizeof *a.topics);
	for (int32_t i = 0; a.topics && i < a.topics_n; i++) {
		struct offset_commit_response_offset_commit_response_topic *t = &a.topics[i];

		t->name = m->topics[i].name;
		t->topic_id = m->topics[i].topic_id;
		t->partitions_n = m->topics[i].partitions_n > 0 ? m->topics[i].partitions_n : 0;
		t->partitions = api_room(q, t->partitions_n, sizeof *t->partitions);
		if (!t->partitions) {
			groups_close(q);
			return;
		}
		for (int32_t k = 0; k < t->partitions_n; k++, at++) {
			t->partitions[k].partition_index = m->topics[i].partitions[k].partition_index;
			t->partitions[k].error_code = op ? find_result(&op->v[at]) :
				refused(q, &m->topics[i], t->partitions[k].partition_index, error);
		}
	}
	api_answer(q, &a);
}

void api_delete_offsets_run(struct greq *q, struct gshard *sh)
{
	const struct offset_delete_request *m = q->msg;
	struct offset_delete_op *op = arena_alloc(&q->arena, sizeof *op);
	int32_t n = 0;

	for (int32_t i = 0; i < m->topics_n; i++)
		n += m->topics[i].partitions_n > 0 ? m->topics[i].partitions_n : 0;
	struct offset_commit *v = api_room(q, n, sizeof *v);

	if (!op || !v) {
		groups_close(q);
		return;
	}
	*op = (struct offset_delete_op){ .group = m->group_id, .v = v };
	for (int32_t i = 0; i < m->topics_n; i++)
		for (int32_t k = 0; k < m->topics[i].partitions_n; k++) {
			struct offset_commit *o = &v[op->n++];

			*o = (struct offset_commit){ .topic = m->topics[i].name,
				.partition = m->topics[i].partitions[k].partition_index };
			o->error = api_resolve_topic(q, &o->topic, &o->topic_id, o->partition);
		}
	shard_offset_delete(sh->s, &q->call.call, op);
}

void api_delete_offsets_reply(struct greq *q, const struct offset_delete_op *op, int16_t error)
{
	const struct offset_delete_request *m = q->msg;
	struct offset_delete_response a;
	int32_t at = 0;

	wire_init(&wire_offset_delete_response, &a);
	a.error_code = error;
	a.topics_n = op && m->topics_n > 0 ? m->topics_n : 0;
	a.topics = api_room(q, a.topics_n, sizeof *a.topics);
	for (int32_t i = 0; a.topics && i < a.topics_n; i++) {
		struct offset_delete_response_offset_delete_response_topic *t = &a.topics[i];

		t->name = m->topics[i].name;
		t->partitions_n = m->topics[i].partitions_n > 0 ? m->topics[i].partitions_n : 0;
		t->partitions = api_room(q, t->partitions_n, sizeof *t->partitions);
		if (!t->partitions) {
			groups_close(q);
			return;
		}
		for (int32_t k = 0; k < t->partitions_n; k++, at++) {
			t->partitions[k].partition_index = m->topics[i].partitions[k].partition_index;
			t->partitions[k].error_code = op->v[at].error;
		}
	}
	api_answer(q, &a);
}

/* ---- OffsetFetch ---------------------------------------------------------------------------- */

typedef struct offset_fetch_response_offset_fetch_response_group fetched_group;
typedef struct offset_fetch_response_offset_fetch_response_topics fetched_topic;
typedef struct offset_fetch_response_offset_fetch_response_partitions fetched_part;

struct fetch_all {			/* collects the offsets of a group, one topic after the other */
	struct greq *q;
	struct gshard *sh;
	fetched_group *g;
	int32_t topics_cap, parts_cap;
	bool full;
};

/* Kafka's error code, which clients retry, if a consumer must not start from this offset yet. */
static int16_t check_stable(struct greq *q, struct gshard *sh, struct str group, struct str topic, int32_t partition)
{
	bool requires_stable = ((const struct offset_fetch_request *)q->msg)->require_stable;
	struct image_topic t = { .is_closing = false };

	if (q->p->im && image_limits(q->p->im).uses_tiering)
		(void)image_topic_by_name(q->p->im, topic, &t);
	/* BACKUP-17: it would go on in the restored topic with its position in the present one. */
	if (t.is_closing)
		return requires_stable ? KAFKA_UNSTABLE_OFFSET_COMMIT : KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
	if (!requires_stable)
		return KAFKA_NONE;
	/* An open transaction may yet replace the offset (KIP-447). */
	if (shard_offset_pending(sh->s, group, topic, partition))
		return KAFKA_UNSTABLE_OFFSET_COMMIT;
	return KAFKA_NONE;
}

static void hide_if_unstable(struct greq *q, struct gshard *sh, fetched_group *g, struct str topic, fetched_part *part)
{
	int16_t error = check_stable(q, sh, g->group_id, topic, part->partition_index);

	if (error == KAFKA_NONE)
		return;
	*part = (fetched_part){ .partition_index = part->partition_index, .committed_offset = -1,
		.committed_leader_epoch = -1, .metadata = STR(""), .error_code = error };
	if (error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS)	/* clients expect it for the whole group */
		g->error_code = error;
}

static void fill(const struct greq *q, fetched_part *to, int32_t partition, const struct offset_found *f)
{
	bool hides_epoch = f->leader_epoch == MIRRORED_OFFSET_EPOCH &&
			   !str_is(q->call.call.client_id, MIRROR_CLIENT_ID);

	*to = (fetched_part){ .partition_index = partition, .committed_offset = f->offset,
			      .committed_leader_epoch = hides_epoch ? -1 : f->leader_epoch, .metadata = f->metadata };
}

static void on_offset(void *ctx, struct str topic, const struct uuid *id, int32_t partition,
		      const struct offset_found *f)
{
	struct fetch_all *x = ctx;
	fetched_topic *t = x->g->topics_n ? &x->g->topics[x->g->topics_n - 1] : NULL;
	struct uuid now = { { 0 } };
	struct str name = topic;

	if (x->full)
		return;
	int16_t e = api_resolve_topic(x->q, &name, &now, 0);

	if (e ? x->q->version >= 10 : !uuid_is_zero(id) && !uuid_eq(id, &now))
		return;			/* from version 10 on topics are named by id only */
	if (!t || !str_eq(t->name, topic)) {
		x->g->topics = api_grown(x->q, x->g->topics, x->g->topics_n, &x->topics_cap, sizeof *t);
		if (!x->g->topics) {
			x->full = true;
			x->g->topics_n = 0;
			return;
		}
		t = &x->g->topics[x->g->topics_n++];
		wire_init(&wire_offset_fetch_response_offset_fetch_response_topics, t);
		t->name = topic;
		t->topic_id = now;
		x->parts_cap = 0;
	}
	t->partitions = api_grown(x->q, t->partitions, t->partitions_n, &x->parts_cap, sizeof *t->partitions);
	if (!t->partitions) {
		x->full = true;
		t->partitions_n = 0;
		return;
	}
	fill(x->q, &t->partitions[t->partitions_n], partition, f);
	hide_if_unstable(x->q, x->sh, x->g, topic, &t->partitions[t->partitions_n++]);
}

/*
 * BACKUP-19. A consumer that finds no offset before a restore has set it would skip or repeat records. But it starts
 * none of its partitions while one offset is unstable, so to wait for the download too would stall its other topics.
 */
static bool awaits_restored_offsets(struct greq *q, const struct uuid *topic_id)
{
	struct backup_download download;
	struct image_topic t;
	struct arena arena;

	if (!((const struct offset_fetch_request *)q->msg)->require_stable || !q->p->im)
		return false;
	if (!image_topic_by_id(q->p->im, topic_id, &t) || !topic_is_restoring(t.mirror))
		return false;
	arena_init(&arena, 4096, 8 * (size_t)META_BACKUP_VALUE_MAX);
	int err = wire_decode(&wire_backup_download, 0, t.mirror.record.p, (size_t)t.mirror.record.len, &arena,
			      &download);

	arena_release(&arena);
	return err != OK || !download.has_positions;
}

/* One topic that was asked for. */
static bool fetch_topic(struct greq *q, struct gshard *sh, fetched_group *g, struct str name, struct uuid id,
			const int32_t *parts, int32_t n, int16_t error, fetched_topic *to)
{
	int16_t e = api_resolve_topic(q, &name, &id, 0);
	bool by_id = q->version >= 10;
	bool awaits_restore = sh && awaits_restored_offsets(q, &id);

	wire_init(&wire_offset_fetch_response_offset_fetch_response_topics, to);
	to->name = name;
	to->topic_id = id;
	to->partitions_n = n > 0 ? n : 0;
	to->partitions = api_room(q, n, sizeof *to->partitions);
	if (!to->partitions)
		return false;
	for (int32_t i = 0; i < to->partitions_n; i++) {
		struct offset_found f = { -1, -1, STR("") };

		if (sh && !(by_id && e))
			shard_offset(sh->s, g->group_id, name, &id, parts[i], &f);
		fill(q, &to->partitions[i], parts[i], &f);
		to->partitions[i].error_code = by_id && e == KAFKA_UNKNOWN_TOPIC_ID ? e : error;
		if (awaits_restore && f.offset < 0)
			to->partitions[i].error_code = KAFKA_UNSTABLE_OFFSET_COMMIT;
		if (sh && !(by_id && e))
			hide_if_unstable(q, sh, g, name, &to->partitions[i]);
	}
	return true;
}

/* v8+: groups; before: one group, reshaped at the end. */
static bool fetch_group(struct greq *q, struct str group, fetched_group *g, bool all, int32_t n,
			const struct offset_fetch_request_offset_fetch_request_topics *by8,
			const struct offset_fetch_request_offset_fetch_request_topic *by1)
{
	int16_t e;
	struct gshard *sh = groups_shard(q->p, group, &e);
	struct fetch_all x = { .q = q, .sh = sh, .g = g };

	wire_init(&wire_offset_fetch_response_offset_fetch_response_group, g);
	g->group_id = group;
	g->error_code = e;
	if (sh)
		groups_barrier(q, sh);
	if (e && q->version >= 2)
		return true;
	if (all) {
		if (sh)
			shard_offsets_each(sh->s, group, on_offset, &x);
		return !x.full;
	}
	g->topics = api_room(q, n, sizeof *g->topics);
	for (int32_t i = 0; g->topics && i < n; i++) {
		struct uuid none = { { 0 } };

		if (!(by8 ? fetch_topic(q, sh, g, by8[i].name, by8[i].topic_id, by8[i].partition_indexes,
					by8[i].partition_indexes_n, e, &g->topics[i])
			  : fetch_topic(q, sh, g, by1[i].name, none, by1[i].partition_indexes,
					by1[i].partition_indexes_n, e, &g->topics[i])))
			return false;
	}
	g->topics_n = g->topics ? n : 0;
	return g->topics != NULL;
}

static bool reshape(struct greq *q, const fetched_group *g, struct offset_fetch_response *a)
{
	a->error_code = q->version >= 2 ? g->error_code : KAFKA_NONE;
	a->topics_n = g->topics_n;
	a->topics = api_room(q, g->topics_n, sizeof *a->topics);
	for (int32_t i = 0; a->topics && i < g->topics_n; i++) {
		struct offset_fetch_response_offset_fetch_response_topic *t = &a->topics[i];

		t->name = g->topics[i].name;
		t->partitions_n = g->topics[i].partitions_n;
		t->partitions = api_room(q, t->partitions_n, sizeof *t->partitions);
		if (!t->partitions)
			return false;
		for (int32_t k = 0; k < t->partitions_n; k++) {
			const fetched_part *f = &g->topics[i].partitions[k];

			t->partitions[k].partition_index = f->partition_index;
			t->partitions[k].committed_offset = f->committed_offset;
			t->partitions[k].committed_leader_epoch = f->committed_leader_epoch;
			t->partitions[k].metadata = f->metadata;
			t->partitions[k].error_code = f->error_code;
		}
	}
	return a->topics != NULL;
}

/* A member of a consumer group names itself and its epoch (version 9 and later). */
static bool refuse_member(struct greq *q, const struct offset_fetch_request_offset_fetch_request_group *r,
			  fetched_group *g)
{
	wire_init(&wire_offset_fetch_response_offset_fetch_response_group, g);
	g->group_id = r->group_id;
	struct gshard *sh = groups_shard(q->p, r->group_id, &g->error_code);

	if (sh)
		g->error_code = shard_consumer_check_fetch(sh->s, r->group_id, r->member_id, r->member_epoch);
	return g->error_code != KAFKA_NONE;
}

/* All offsets of a group are answered once: a short request must not make an answer that is longer than all groups. */
static bool fetch_groups(struct greq *q, fetched_group *g, int32_t *ret_n)
{
	const struct offset_fetch_request *m = q->msg;
	struct smap_node *all = api_room(q, m->groups_n, sizeof *all);
	struct smap seen;
	bool ok = all != NULL;

	smap_init(&seen, rng_next(&q->p->env->rng));
	for (int32_t i = 0; ok && i < m->groups_n; i++) {
		const struct offset_fetch_request_offset_fetch_request_group *r = &m->groups[i];

		if (r->topics_n < 0 && !smap_add_if_new(&seen, &all[i], r->group_id))
			continue;
		if (refuse_member(q, r, &g[*ret_n]))
			(*ret_n)++;
		else
			ok = fetch_group(q, r->group_id, &g[(*ret_n)++], r->topics_n < 0, r->topics_n, r->topics, NULL);
	}
	smap_release(&seen);
	return ok;
}

void api_offset_fetch(struct greq *q)
{
	const struct offset_fetch_request *m = q->msg;
	struct offset_fetch_response a;
	fetched_group *g = api_room(q, q->version >= 8 ? m->groups_n : 1, sizeof *g);
	bool ok = g != NULL;

	wire_init(&wire_offset_fetch_response, &a);
	if (q->version >= 8) {
		a.groups = g;
		ok = ok && fetch_groups(q, g, &a.groups_n);
	} else if (ok) {
		ok = fetch_group(q, m->group_id, g, m->topics_n < 0, m->topics_n, NULL, m->topics) &&
		     reshape(q, g, &a);
	}
	if (ok)
		api_answer(q, &a);
	else
		groups_close(q);
}
