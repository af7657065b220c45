/* offsets.c - committed offsets: commit, fetch, delete, expiry (traps 72-75, 80). */
#include "base/assert.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "group/group.h"
#include "group/mirrored_offset.h"
#include "group/records.h"

/* ---- the store ----------------------------------------------------------------------------- */

/* What counts in group_port.offsets_bytes. A block of offsets may be half empty. */
#define OFFSET_BYTES ((int64_t)(2 * sizeof(struct goffset)) + 32)	/* without its metadata */
#define TOPIC_BYTES 256			/* without its name */

static struct gtopic *topic_find(const struct group *g, struct str name)
{
	struct smap_node *n = smap_find(&g->topics, name);

	return n ? SMAP_OF(n, struct gtopic, by_name) : NULL;
}

struct goffset *offset_find(const struct group *g, struct str topic, int32_t partition)
{
	struct gtopic *t = topic_find(g, topic);

	return t ? omap_find(&t->offsets, partition) : NULL;
}

static void offset_set(struct group *g, struct str topic, int32_t partition, const struct goffset *o)
{
	struct gtopic *t = topic_find(g, topic);

	if (!t) {
		t = mem_alloc(sizeof *t);
		t->name = text_keep(topic);
		smap_add(&g->topics, &t->by_name, t->name);
		g->s->port->offsets_bytes += TOPIC_BYTES + topic.len;
	}
	struct goffset *to = omap_put(&t->offsets, partition);

	g->s->port->offsets_bytes -= to->metadata.p ? OFFSET_BYTES + to->metadata.len : 0;
	commit_steps_add(&t->steps, to->metadata.p ? to->offset : -1, o->offset,
			 max(o->committed_ms, INT64_C(0)) - max(to->committed_ms, INT64_C(0)));
	text_drop(&to->metadata);
	*to = *o;
	to->partition = partition;
	to->metadata = text_keep(o->metadata.len < 0 ? STR("") : o->metadata);
	g->s->port->offsets_bytes += OFFSET_BYTES + to->metadata.len;
}

static void offset_release(struct group *g, struct goffset *o)
{
	g->s->port->offsets_bytes -= OFFSET_BYTES + o->metadata.len;
	text_drop(&o->metadata);
}

int offset_replay(struct shard *s, const struct record_key *k, struct bytes value)
{
	struct goffset o;
	int e = record_offset(value, &o);

	if (e)
		return e;
	if (uuid_is_zero(&o.topic_id))	/* a later topic of this name is another */
		o.topic_id = s->port->topic_id(s->port, k->topic);
	struct group *g = group_find(s, k->group);

	if (!g)
		g = group_new(s, k->group);
	if (!mutant(LOSE_OFFSET) || !s->loading || k->partition)
		offset_set(g, k->topic, k->partition, &o);
	return OK;
}

static void topic_free(struct group *g, struct gtopic *t)
{
	struct omap_at at = { 0 };

	for (struct goffset *o; (o = omap_each(&t->offsets, &at)) != NULL;)
		offset_release(g, o);
	smap_del(&g->topics, &t->by_name);
	g->s->port->offsets_bytes -= TOPIC_BYTES + t->name.len;
	text_drop(&t->name);
	omap_release(&t->offsets);
	mem_free(t);
}

void offset_drop(struct group *g, struct str topic, int32_t partition)
{
	struct gtopic *t = topic_find(g, topic);
	struct goffset *o = t ? omap_find(&t->offsets, partition) : NULL;

	if (!o)
		return;
	offset_release(g, o);
	omap_del(&t->offsets, partition);
	if (!t->offsets.n)
		topic_free(g, t);
}

void offsets_free(struct group *g)
{
	for (struct smap_node *n = smap_each(&g->topics, NULL), *next; n; n = next) {
		next = smap_each(&g->topics, n);
		topic_free(g, SMAP_OF(n, struct gtopic, by_name));
	}
}

static void offsets_all_gone(struct shard *s, const struct group *g)
{
	for (struct smap_node *n = NULL; (n = smap_each(&g->topics, n)) != NULL;) {
		const struct gtopic *t = SMAP_OF(n, struct gtopic, by_name);
		struct omap_at at = { 0 };

		for (const struct goffset *o; (o = omap_each(&t->offsets, &at)) != NULL;)
			write_offset_gone(s, g->id, t->name, o->partition);
	}
}

/* ---- commit -------------------------------------------------------------------------------- */

/* May this caller commit? (trap 72) */
static int16_t commit_allowed(struct group *g, const struct offset_commit_op *op)
{
	if (op->generation < 0 && g->state == GROUP_EMPTY)
		return GE_NONE;
	if (op->generation >= 0 || op->member.len > 0 || op->instance.len >= 0) {
		if (op->instance.len >= 0) {
			const struct gmember *m = member_by_instance(g, op->instance);

			if (!m)
				return GE_UNKNOWN_MEMBER;
			if (!str_eq(m->id, op->member))
				return GE_FENCED_INSTANCE;
		}
		if (!member_find(g, op->member))
			return GE_UNKNOWN_MEMBER;
		if (op->generation != g->generation && !mutant(COMMIT_ANY_GENERATION))
			return GE_ILLEGAL_GENERATION;
	} else if (!op->transactional) {	/* producers before KIP-447 do not name their consumer */
		return GE_UNKNOWN_MEMBER;
	}
	return g->state == GROUP_COMPLETING && !op->transactional ? GE_REBALANCING : GE_NONE;
}

/*
 * Adds to *reserved what the offset would take more, unless that is over the limit. Consumers that only replace their
 * offsets must keep going at the limit: so a transaction may always have one pending offset beside a committed one.
 */
static bool reserve_offset(struct shard *s, const struct group *g, const struct offset_commit_op *op, int32_t idx,
			   int64_t *reserved)
{
	const struct offset_commit *o = &op->v[idx];
	const struct goffset *old = g ? offset_find(g, o->topic, o->partition) : NULL;
	int64_t more = (o->metadata.len > 0 ? o->metadata.len : 0) + (old ? -old->metadata.len : OFFSET_BYTES);

	if (!old && !(g && topic_find(g, o->topic)) && (*reserved == 0 || !str_eq(o[-1].topic, o->topic)))
		more += TOPIC_BYTES + o->topic.len;
	if (!g && *reserved == 0)
		more += group_bytes(op->group);
	if (op->transactional && (!old || shard_offset_pending(s, op->group, o->topic, o->partition)))
		more += txn_offset_bytes(op->group, o);
	if (more <= 0)
		return true;
	if (!offsets_have_memory(s, g, *reserved + more))
		return false;
	*reserved += more;
	return true;
}

/* False: a mirror's offset is not to be written, because it is refused or is stored already. */
static bool admit_mirrored(struct shard *s, const struct group *g, struct offset_commit *o)
{
	const struct goffset *old = g ? offset_find(g, o->topic, o->partition) : NULL;

	if (old && !uuid_eq(&old->topic_id, &o->topic_id))
		old = NULL;
	if ((old && old->leader_epoch != MIRRORED_OFFSET_EPOCH) ||
	    (g && shard_offset_pending(s, g->id, o->topic, o->partition))) {
		o->error = GE_NON_EMPTY_GROUP;
		return false;
	}
	return !old || old->offset != o->offset || !str_eq(old->metadata, o->metadata) ||
	       old->committed_ms < s->wall - s->conf->retention_ms / 4;
}

static bool has_had_member(const struct group *g)
{
	return g->share || g->consumer || g->streams || g->state != GROUP_EMPTY || g->protocol_type.len > 0;
}

/* Nothing is known of what they do with the group's offsets. */
static bool has_members_of_unknown_kind(const struct group *g)
{
	return g->first && !str_is(g->protocol_type, "consumer");
}

bool shard_has_classic_protocol(struct shard *s, struct str group)
{
	const struct group *g = group_find(s, group);

	return !g || (!g->consumer && !g->streams);
}

void shard_commit(struct shard *s, struct group_call *c, struct offset_commit_op *op)
{
	must(!s->w.on);
	struct group *g = group_find(s, op->group);
	int16_t e = GE_NONE;

	if (g && op->n > 0 && op->v[0].leader_epoch == MIRRORED_OFFSET_EPOCH && has_had_member(g))
		e = GE_NON_EMPTY_GROUP;
	else if (g && g->share)
		e = GE_GROUP_NOT_FOUND;
	else if (op->is_of_restore && (!g || !has_members_of_unknown_kind(g)))
		e = GE_NONE;
	else if (g && g->consumer)
		e = consumer_check_commit(g, c->version, op);
	else if (g && g->streams)
		e = streams_check_commit(g, c->version, op);
	else if (g)
		e = commit_allowed(g, op);
	else if (op->generation >= 0)
		e = c->version >= 9 || op->transactional ? GE_GROUP_NOT_FOUND : GE_ILLEGAL_GENERATION;
	if (e) {
		s->port->fail(s->port, c, e);
		return;
	}
	struct gmember *m = g && op->member.len > 0 ? member_find(g, op->member) : NULL;

	if (m && !m->join && !m->sync && !op->transactional)
		timers_set(&s->timers, &m->session, s->mono + m->session_ms);
	int64_t expires = op->retention_ms < 0 ? -1
		: op->retention_ms < INT64_MAX - s->wall ? s->wall + op->retention_ms : INT64_MAX;
	int64_t reserved = 0;

	for (int32_t i = 0; i < op->n; i++) {
		struct offset_commit *o = &op->v[i];

		if (o->error || (o->leader_epoch == MIRRORED_OFFSET_EPOCH && !admit_mirrored(s, g, o)))
			continue;
		if (group_utf16_units(o->metadata) > s->conf->metadata_max || o->metadata.len > INT16_MAX)
			o->error = GE_OFFSET_METADATA_TOO_LARGE;
		else if (!reserve_offset(s, g, op, i, &reserved))
			o->error = GE_INVALID_COMMIT_SIZE;
		else
			write_offset(s, op->group, o, s->wall, expires);
	}
	if (s->w.on && op->transactional)
		s->w.txn = op;
	if (mutant(COMMIT_BEFORE_WRITE)) {
		s->port->reply(s->port, c, op);
		return;
	}
	reply_after(s, c, op);
}

/* ---- fetch --------------------------------------------------------------------------------- */

static struct offset_found found(const struct goffset *o)
{
	if (!o)
		return (struct offset_found){ -1, -1, STR("") };
	return (struct offset_found){ o->offset, o->leader_epoch, o->metadata };
}

void shard_offset(struct shard *s, struct str group, struct str topic, const struct uuid *topic_id,
		  int32_t partition, struct offset_found *ret)
{
	struct group *g = group_find(s, group);
	const struct goffset *o = g ? offset_find(g, topic, partition) : NULL;

	if (o && !uuid_is_zero(topic_id) && !uuid_is_zero(&o->topic_id) && !uuid_eq(topic_id, &o->topic_id))
		o = NULL;
	*ret = found(o);
}

void shard_offsets_each(struct shard *s, struct str group,
			void (*on)(void *ctx, struct str topic, const struct uuid *topic_id,
				   int32_t partition, const struct offset_found *o), void *ctx)
{
	struct group *g = group_find(s, group);

	for (struct smap_node *n = NULL; g && (n = smap_each(&g->topics, n)) != NULL;) {
		const struct gtopic *t = SMAP_OF(n, struct gtopic, by_name);
		struct omap_at at = { 0 };

		for (const struct goffset *o; (o = omap_each(&t->offsets, &at)) != NULL;) {
			struct offset_found f = found(o);

			on(ctx, t->name, &o->topic_id, o->partition, &f);
		}
	}
}

/* ---- delete -------------------------------------------------------------------------------- */

static void write_deletion(const struct group *g)
{
	if (g->share)
		share_write_group_gone(g);
	else if (g->consumer)
		consumer_write_group_gone(g);
	else if (g->streams)
		streams_write_group_gone(g);
	else
		write_group_gone(g->s, g->id);
}

/* The topics of a request, marked if members read them. False: the arena is full. */
static bool mark_asked(const struct group *g, struct group_call *c, const struct offset_delete_op *op,
		       struct smap *topics)
{
	for (int32_t i = 0; i < op->n; i++) {
		if (op->v[i].error || smap_find(topics, op->v[i].topic))
			continue;
		struct gtopic *t = arena_alloc(c->arena, sizeof *t);

		if (!t)
			return false;
		smap_add(topics, &t->by_name, op->v[i].topic);
	}
	group_mark_subscribed(g, topics);
	return true;
}

void shard_offset_delete(struct shard *s, struct group_call *c, struct offset_delete_op *op)
{
	must(!s->w.on);
	struct group *g = group_find(s, op->group);

	if (!g || g->share) {
		s->port->fail(s->port, c, op->group.len <= 0 ? GE_INVALID_GROUP_ID : GE_GROUP_NOT_FOUND);
		return;
	}
	if (g->state != GROUP_EMPTY && !str_is(g->protocol_type, "consumer")) {
		s->port->fail(s->port, c, GE_NON_EMPTY_GROUP);
		return;
	}
	struct smap topics;

	smap_init(&topics, rng_next(&s->rng));
	bool marked = mark_asked(g, c, op, &topics);

	for (int32_t i = 0; i < op->n && marked; i++) {
		struct offset_commit *o = &op->v[i];

		if (o->error)
			continue;
		if (SMAP_OF(smap_find(&topics, o->topic), struct gtopic, by_name)->subscribed)
			o->error = GE_SUBSCRIBED_TO_TOPIC;
		else if (offset_find(g, o->topic, o->partition) ||
			 shard_offset_pending(s, g->id, o->topic, o->partition))
			write_offset_gone(s, g->id, o->topic, o->partition);
	}
	smap_release(&topics);
	if (marked)
		reply_after(s, c, op);
	else
		s->port->fail(s->port, c, GE_UNKNOWN);
}

void shard_delete(struct shard *s, struct group_call *c, struct str group)
{
	must(!s->w.on);
	static const int16_t ok = GE_NONE, unknown = GE_GROUP_NOT_FOUND, busy = GE_NON_EMPTY_GROUP;
	struct group *g = group_find(s, group);

	if (!g) {
		s->port->reply(s->port, c, &unknown);
	} else if (!group_is_empty(g)) {
		s->port->reply(s->port, c, &busy);
	} else {
		offsets_all_gone(s, g);
		txn_offsets_write_tombstones(s, g->id);
		write_deletion(g);
		reply_after(s, c, &ok);
	}
}

/* ---- expiry -------------------------------------------------------------------------------- */

/* From when the retention counts; INT64_MAX: the offset stays (trap 74). */
static int64_t counts_from(const struct group *g, const struct gtopic *t, const struct goffset *o)
{
	if ((g->consumer || g->streams) && t->subscribed)
		return INT64_MAX;
	if (!g->consumer && !g->streams && g->protocol_type.len <= 0)
		return o->committed_ms;
	if (g->state == GROUP_EMPTY)	/* a consumer without a group, or an administrator, may have committed since */
		return g->state_ms > o->committed_ms ? g->state_ms : o->committed_ms;
	if (g->state != GROUP_STABLE || !str_is(g->protocol_type, "consumer"))
		return INT64_MAX;
	return t->subscribed ? INT64_MAX : o->committed_ms;
}

static bool expired(struct shard *s, const struct group *g, const struct gtopic *t,
		    const struct goffset *o)
{
	int64_t from = counts_from(g, t, o);

	if (from == INT64_MAX || shard_offset_pending(s, g->id, t->name, o->partition))
		return false;
	if (o->expires_ms >= 0)
		return s->wall - s->expiry_lag >= o->expires_ms;
	return from <= s->wall - s->expiry_lag - s->conf->retention_ms;
}

static void group_expire(struct shard *s, const struct group *g)
{
	bool left = false;

	group_mark_subscribed(g, &g->topics);
	for (struct smap_node *k = NULL; (k = smap_each(&g->topics, k)) != NULL;) {
		const struct gtopic *t = SMAP_OF(k, struct gtopic, by_name);
		struct omap_at at = { 0 };

		for (const struct goffset *o; (o = omap_each(&t->offsets, &at)) != NULL;) {
			if (!write_full(s) && expired(s, g, t, o))
				write_offset_gone(s, g->id, t->name, o->partition);
			else
				left = true;
		}
	}
	if (!left && group_is_empty(g) && !g->pending.n && !g->share)	/* as in Kafka, share groups stay */
		write_deletion(g);
}

bool offsets_expire(struct shard *s)
{
	for (struct smap_node *n = NULL; !write_full(s) && (n = smap_each(&s->groups, n)) != NULL;)
		group_expire(s, SMAP_OF(n, struct group, by_id));
	return write_full(s);
}

bool shard_topics_gone(struct shard *s, bool (*exists)(void *ctx, struct str topic,
						       const struct uuid *topic_id), void *ctx)
{
	must(!s->w.on);
	bool any = false;

	for (struct smap_node *n = NULL; !write_full(s) && (n = smap_each(&s->groups, n)) != NULL;) {
		struct group *g = SMAP_OF(n, struct group, by_id);

		any |= g->share && share_topics_gone(g);
		for (struct smap_node *k = NULL; (k = smap_each(&g->topics, k)) != NULL;) {
			struct gtopic *t = SMAP_OF(k, struct gtopic, by_name);
			struct omap_at at = { 0 };
			bool gone = false;

			for (const struct goffset *o; (o = omap_each(&t->offsets, &at)) != NULL;) {
				if (exists(ctx, t->name, &o->topic_id))
					continue;
				gone = true;
				if (t->missing && !write_full(s) &&
				    !shard_offset_pending(s, g->id, t->name, o->partition))
					write_offset_gone(s, g->id, t->name, o->partition);
			}
			t->missing = gone;
			any |= gone;
		}
	}
	return any;
}
