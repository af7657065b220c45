/* exchange.c - the groups' part in the exchange of two topics: who uses one before, and their offsets afterwards. */
#include "base/assert.h"
#include "group/consumer_state.h"
#include "group/streams/state.h"

/* ---- before ---- */

/* A share group has its positions in the broker, by the topic's id, so its members need not be told. */
static bool reads_topic(const struct group *g, const struct smap *topics, const struct gtopic *topic)
{
	if (g->share || group_is_empty(g))
		return false;
	/* In their first rebalance the members have no partitions yet, and their subscriptions cannot be read. */
	if (!g->consumer && !g->streams && g->protocol.len < 0)
		return false;
	group_mark_subscribed(g, topics);
	return topic->subscribed;
}

static void report_members(const struct group *g, const struct topic_users *users)
{
	for (const struct gmember *m = g->first; m; m = m->next)
		users->on_member(users->ctx, g->id, m->id, false);
	for (const struct consumer_member *m = NULL; g->consumer && (m = consumer_member_next(g, m)) != NULL;)
		users->on_member(users->ctx, g->id, m->id, false);
	for (const struct streams_member *m = NULL; g->streams && (m = streams_member_next(g, m)) != NULL;)
		users->on_member(users->ctx, g->id, m->id, true);
}

void shard_find_users(struct shard *s, struct str topic, const struct topic_users *users)
{
	struct gtopic asked = { .name = topic };
	struct smap topics;

	smap_init(&topics, 0);
	smap_add(&topics, &asked.by_name, topic);
	for (struct smap_node *n = NULL; (n = smap_each(&s->groups, n)) != NULL;) {
		const struct group *g = SMAP_OF(n, struct group, by_id);

		if (reads_topic(g, &topics, &asked))
			report_members(g, users);
	}
	smap_release(&topics);
	txn_offsets_find_producers(s, topic, users);
}

/* ---- afterwards ---- */

/* The name under which the offset belongs. That of a deleted topic stays where it is. */
static struct str find_name(struct shard *s, struct str stored_name, const struct goffset *o)
{
	struct group_topic topic;

	return s->port->topic_by_id(s->port, &o->topic_id, &topic) ? topic.name : stored_name;
}

static void write_under(const struct group *g, struct str name, const struct goffset *o)
{
	const struct offset_commit commit = { .topic = name,
					      .topic_id = o->topic_id,
					      .partition = o->partition,
					      .offset = o->offset,
					      .leader_epoch = o->leader_epoch,
					      .metadata = o->metadata };

	write_offset(g->s, g->id, &commit, o->committed_ms, o->expires_ms);
}

/* The offset in its new place moves in the same write, so that a crash loses neither. */
static void move_offset(const struct group *g, struct str from, const struct goffset *o)
{
	struct str to = find_name(g->s, from, o);

	if (str_eq(to, from))
		return;
	const struct goffset *other = offset_find(g, to, o->partition);
	struct str others_name = other ? find_name(g->s, to, other) : to;

	if (str_eq(others_name, to)) {
		write_under(g, to, o);
		write_offset_gone(g->s, g->id, from, o->partition);
	} else if (str_eq(others_name, from) && str_cmp(from, to) < 0) {
		write_under(g, to, o);
		write_under(g, from, other);
	}
}

static void move_offsets(const struct group *g)
{
	for (struct smap_node *n = NULL; (n = smap_each(&g->topics, n)) != NULL;) {
		const struct gtopic *t = SMAP_OF(n, struct gtopic, by_name);
		struct omap_at at = { 0 };

		for (const struct goffset *o; !write_full(g->s) && (o = omap_each(&t->offsets, &at)) != NULL;)
			move_offset(g, t->name, o);
	}
}

bool shard_follow_renames(struct shard *s)
{
	must(!s->w.on);
	for (struct smap_node *n = NULL; !write_full(s) && (n = smap_each(&s->groups, n)) != NULL;)
		move_offsets(SMAP_OF(n, struct group, by_id));
	return s->w.on;
}
