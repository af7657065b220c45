/*
 * consumer_target.c - from the subscriptions of a consumer group to the target assignment of each member.
 *
 * The group stores a hash of its subscribed topics with its epoch. A heartbeat compares it with the cluster's topics
 * whenever those have changed, so a new topic that matches an expression, a deleted topic and added partitions all
 * lead to new targets in the same way. What an expression matches is kept in memory only.
 */
#include <stdlib.h>

#include "base/assert.h"
#include "base/be.h"
#include "base/sip.h"
#include "group/assignor.h"
#include "group/consumer_state.h"

struct resolved_regex {
	struct smap_node by_expression;
	struct arena arena;		/* holds the expression and the names */
	struct str *names;		/* allocated */
	int32_t names_n, names_cap;
	uint64_t topics_version;
	bool used;
};

struct subscribed_topic {
	struct smap_node by_id;
	struct group_topic topic;
	int32_t *subscribers;
	int32_t subscribers_n;
	int32_t last_subscriber;	/* a member may name a topic and also match it */
	int32_t idx;			/* in subscriptions.topics */
};

struct topic_list {			/* of a subscription, those that exist */
	struct subscribed_topic **v;
	int32_t n;
};

struct subscriptions {
	struct arena arena;
	struct consumer_member **members;	/* in the assignors' order */
	struct topic_list *lists;	/* by member */
	int32_t members_n;
	struct smap by_id;
	struct subscribed_topic **topics;	/* by id */
	int32_t topics_n;
};

static void *allocate(struct arena *arena, int32_t n, size_t size)
{
	void *v = arena_array(arena, (size_t)n + 1, size);

	must(v);
	return v;
}

static int name_order(const void *a, const void *b)
{
	return str_cmp(*(const struct str *)a, *(const struct str *)b);
}

int32_t consumer_sort_names(struct str *names, int32_t n)
{
	int32_t kept = 0;

	if (n > 1)
		qsort(names, (size_t)n, sizeof *names, name_order);
	for (int32_t i = 0; i < n; i++)
		if (kept == 0 || !str_eq(names[kept - 1], names[i]))
			names[kept++] = names[i];
	return kept;
}

/* ---- assignors ---- */

bool consumer_assignor_known(const struct shard *s, struct str name)
{
	return (s->conf->consumer.uniform_enabled && str_is(name, "uniform")) ||
	       (s->conf->consumer.range_enabled && str_is(name, "range"));
}

struct str consumer_assignor(const struct group *g)
{
	int32_t range_lead = 0;

	for (const struct consumer_member *m = NULL; (m = consumer_member_next(g, m)) != NULL;)
		if (consumer_assignor_known(g->s, m->metadata.server_assignor))
			range_lead += str_is(m->metadata.server_assignor, "range") ? 1 : -1;
	bool range = range_lead == 0 ? g->s->conf->consumer.range_is_default : range_lead > 0;

	return range ? STR("range") : STR("uniform");
}

/* ---- regular expressions ---- */

static struct resolved_regex *find_regex(const struct consumer_group *cg, struct str expression)
{
	struct smap_node *n = expression.len > 0 ? smap_find(&cg->regexes, expression) : NULL;

	return n ? SMAP_OF(n, struct resolved_regex, by_expression) : NULL;
}

static void remove_regex(struct consumer_group *cg, struct resolved_regex *r)
{
	smap_del(&cg->regexes, &r->by_expression);
	arena_release(&r->arena);
	mem_free(r->names);
	mem_free(r);
}

static struct str copy_text(struct arena *arena, struct str text)
{
	return (struct str){ memcpy(allocate(arena, text.len, 1), text.p, (size_t)text.len), text.len };
}

static void on_match(void *ctx, struct str topic)
{
	struct resolved_regex *r = ctx;

	if (r->names_n == r->names_cap) {
		r->names_cap = r->names_cap ? r->names_cap * 2 : 8;
		r->names = mem_resize(r->names, (size_t)r->names_cap * sizeof *r->names);
	}
	r->names[r->names_n++] = copy_text(&r->arena, topic);
}

static struct resolved_regex *resolve_regex(struct group *g, struct group_call *c, struct str expression)
{
	struct group_port *port = g->s->port;
	struct resolved_regex *r = find_regex(g->consumer, expression);

	if (r && r->topics_version == port->topics_version(port))
		return r;
	if (r)
		remove_regex(g->consumer, r);
	r = mem_alloc(sizeof *r);
	arena_init(&r->arena, 512, CONSUMER_ARENA_MAX);
	r->topics_version = port->topics_version(port);
	port->match_topics(port, c, expression, r, on_match);
	smap_add(&g->consumer->regexes, &r->by_expression, copy_text(&r->arena, expression));
	return r;
}

/* Removes the expressions that are not marked as used, and clears the mark of the others. */
static void sweep_regexes(struct consumer_group *cg)
{
	for (struct smap_node *n = smap_each(&cg->regexes, NULL), *next; n; n = next) {
		struct resolved_regex *r = SMAP_OF(n, struct resolved_regex, by_expression);

		next = smap_each(&cg->regexes, n);
		if (r->used)
			r->used = false;
		else
			remove_regex(cg, r);
	}
}

void consumer_regexes_release(struct consumer_group *cg)
{
	sweep_regexes(cg);
	smap_release(&cg->regexes);
}

static void mark_names(const struct smap *topics, const struct str *names, int32_t n)
{
	for (int32_t i = 0; i < n; i++) {
		struct smap_node *topic = smap_find(topics, names[i]);

		if (topic)
			SMAP_OF(topic, struct gtopic, by_name)->subscribed = true;
	}
}

bool consumer_mark_subscribed(const struct group *g, const struct smap *topics)
{
	for (const struct consumer_member *m = NULL; (m = consumer_member_next(g, m)) != NULL;) {
		const struct resolved_regex *r = find_regex(g->consumer, m->metadata.subscribed_topic_regex);

		if (!r && m->metadata.subscribed_topic_regex.len > 0)
			return false;
		mark_names(topics, m->metadata.subscribed_topic_names, m->metadata.subscribed_topic_names_n);
		if (r)
			mark_names(topics, r->names, r->names_n);
	}
	return true;
}

/* ---- subscriptions ---- */

/* Static members come first and by their instance id, so that a restart does not move their ranges. */
static int member_order(const void *a, const void *b)
{
	const struct consumer_member *x = *(struct consumer_member *const *)a, *y = *(struct consumer_member *const *)b;
	int order = (y->metadata.instance_id.len >= 0) - (x->metadata.instance_id.len >= 0);

	if (order == 0)
		order = str_cmp(x->metadata.instance_id, y->metadata.instance_id);
	return order != 0 ? order : str_cmp(x->id, y->id);
}

static int topic_order(const void *a, const void *b)
{
	const struct subscribed_topic *x = *(struct subscribed_topic *const *)a;
	const struct subscribed_topic *y = *(struct subscribed_topic *const *)b;

	return memcmp(&x->topic.id, &y->topic.id, sizeof x->topic.id);
}

static struct subscribed_topic *find_topic(const struct subscriptions *subs, const struct uuid *id)
{
	struct smap_node *n = smap_find(&subs->by_id, (struct str){ (const char *)id, sizeof *id });

	return n ? SMAP_OF(n, struct subscribed_topic, by_id) : NULL;
}

/* Adds those topics to the member's list that exist and are not in it. */
static void resolve_names(struct subscriptions *subs, int32_t member, const struct str *names, int32_t n)
{
	struct group_port *port = subs->members[member]->g->s->port;
	struct topic_list *list = &subs->lists[member];

	for (int32_t i = 0; i < n; i++) {
		struct group_topic topic;

		if (!port->topic_by_name(port, names[i], &topic))
			continue;
		struct subscribed_topic *t = find_topic(subs, &topic.id);

		if (t && t->last_subscriber == member)
			continue;
		if (!t) {
			t = allocate(&subs->arena, 0, sizeof *t);
			t->topic = topic;
			smap_add(&subs->by_id, &t->by_id, (struct str){ (const char *)&t->topic.id, sizeof topic.id });
		}
		t->last_subscriber = member;
		list->v[list->n++] = t;
	}
}

static void resolve_subscription(struct subscriptions *subs, int32_t member, struct group *g, struct group_call *c)
{
	const member_metadata_value *metadata = &subs->members[member]->metadata;
	struct str expression = metadata->subscribed_topic_regex;
	struct resolved_regex *r = expression.len > 0 ? resolve_regex(g, c, expression) : NULL;
	int32_t names_n = metadata->subscribed_topic_names_n > 0 ? metadata->subscribed_topic_names_n : 0;
	int32_t most = names_n + (r ? r->names_n : 0);

	subs->lists[member].v = allocate(&subs->arena, most, sizeof(struct subscribed_topic *));
	resolve_names(subs, member, metadata->subscribed_topic_names, names_n);
	if (!r)
		return;
	r->used = true;
	resolve_names(subs, member, r->names, r->names_n);
}

/* Nearly all members of a group subscribe to the same topics, so they share a list. */
static void subscribe_all(struct subscriptions *subs, struct group *g, struct group_call *c)
{
	subs->lists = allocate(&subs->arena, subs->members_n, sizeof *subs->lists);
	for (int32_t i = 0; i < subs->members_n; i++) {
		if (i > 0 && consumer_same_subscription(&subs->members[i]->metadata, &subs->members[i - 1]->metadata))
			subs->lists[i] = subs->lists[i - 1];
		else
			resolve_subscription(subs, i, g, c);
		for (int32_t k = 0; k < subs->lists[i].n; k++)
			subs->lists[i].v[k]->subscribers_n++;
	}
	sweep_regexes(g->consumer);
}

/* Finds the members and their topics. The subscribers of each topic are only counted. */
static void collect_subscriptions(struct subscriptions *subs, struct group *g, struct group_call *c)
{
	*subs = (struct subscriptions){ 0 };
	arena_init(&subs->arena, 4096, CONSUMER_ARENA_MAX);
	smap_init(&subs->by_id, g->members.seed);
	subs->members = allocate(&subs->arena, (int32_t)g->consumer->members.n, sizeof(struct consumer_member *));
	for (struct consumer_member *m = NULL; (m = consumer_member_next(g, m)) != NULL;)
		subs->members[subs->members_n++] = m;
	qsort(subs->members, (size_t)subs->members_n, sizeof(struct consumer_member *), member_order);
	subscribe_all(subs, g, c);
	subs->topics = allocate(&subs->arena, (int32_t)subs->by_id.n, sizeof(struct subscribed_topic *));
	for (struct smap_node *n = NULL; (n = smap_each(&subs->by_id, n)) != NULL;)
		subs->topics[subs->topics_n++] = SMAP_OF(n, struct subscribed_topic, by_id);
	qsort(subs->topics, (size_t)subs->topics_n, sizeof(struct subscribed_topic *), topic_order);
}

/* The same on every broker. It covers the number of subscribers because an expression may begin to match a topic that
 * another member has already named. */
static int64_t hash_subscriptions(const struct subscriptions *subs)
{
	static const struct sip_key key;
	struct sip hash = sip_begin(&key);

	for (int32_t i = 0; i < subs->topics_n; i++) {
		const struct subscribed_topic *t = subs->topics[i];
		uint8_t counts[8];

		be32_put(counts, (uint32_t)t->topic.partitions);
		be32_put(counts + 4, (uint32_t)t->subscribers_n);
		sip_more(&hash, &t->topic.id, sizeof t->topic.id);
		sip_more(&hash, counts, sizeof counts);
	}
	return (int64_t)sip_end(hash);
}

/* ---- targets ---- */

/* The assignors' input, with the present targets as the previous owners. */
static struct assignor_topic *prepare_assignment(struct subscriptions *subs)
{
	struct assignor_topic *topics = allocate(&subs->arena, subs->topics_n, sizeof *topics);

	for (int32_t i = 0; i < subs->topics_n; i++) {
		struct subscribed_topic *t = subs->topics[i];

		t->idx = i;
		t->subscribers = allocate(&subs->arena, t->subscribers_n, sizeof(int32_t));
		topics[i] = (struct assignor_topic){ t->subscribers, t->subscribers_n,
			allocate(&subs->arena, t->topic.partitions, sizeof(int32_t)), t->topic.partitions };
		for (int32_t p = 0; p < t->topic.partitions; p++)
			topics[i].owners[p] = ASSIGNOR_NOBODY;
		t->subscribers_n = 0;
	}
	for (int32_t i = 0; i < subs->members_n; i++)
		for (int32_t k = 0; k < subs->lists[i].n; k++) {
			struct subscribed_topic *t = subs->lists[i].v[k];

			t->subscribers[t->subscribers_n++] = i;
		}
	for (int32_t i = 0; i < subs->members_n; i++)
		for (int32_t k = 0; k < subs->members[i]->target.n; k++) {
			const struct set_partition *p = &subs->members[i]->target.v[k];
			const struct subscribed_topic *t = find_topic(subs, &p->topic);

			if (t && p->partition >= 0 && p->partition < t->topic.partitions)
				topics[t->idx].owners[p->partition] = i;
		}
	return topics;
}

static void write_targets(struct subscriptions *subs, struct group *g)
{
	struct assignor_topic *topics = prepare_assignment(subs);
	struct partition_set *targets = allocate(&subs->arena, subs->members_n, sizeof *targets);

	if (str_is(consumer_assignor(g), "range"))
		assignor_range(topics, subs->topics_n);
	else
		assignor_uniform(topics, subs->topics_n, subs->members_n);
	for (int32_t i = 0; i < subs->topics_n; i++)
		for (int32_t p = 0; p < topics[i].partitions; p++)
			partition_set_add(&targets[topics[i].owners[p]],
					  (struct set_partition){ subs->topics[i]->topic.id, p, 0 });
	for (int32_t i = 0; i < subs->members_n; i++) {
		if (!partition_set_equal(&targets[i], &subs->members[i]->target))
			consumer_write_target(g->s, g->id, subs->members[i]->id, &targets[i]);
		partition_set_release(&targets[i]);
	}
}

bool consumer_update_targets(struct group *g, struct group_call *c)
{
	struct consumer_group *cg = g->consumer;
	uint64_t version = g->s->port->topics_version(g->s->port);
	bool outdated = cg->assignment_epoch != cg->epoch;
	struct subscriptions subs;

	if (!outdated && cg->topics_checked && cg->topics_version == version)
		return false;
	collect_subscriptions(&subs, g, c);
	int64_t hash = hash_subscriptions(&subs);
	int32_t epoch = cg->epoch > cg->assignment_epoch ? cg->epoch : cg->assignment_epoch + 1;

	if (!outdated && hash != cg->metadata_hash)
		rebalance_note_write(g->s, g->id, &(struct rebalance_event){ .cause = REBALANCE_TOPICS });
	outdated |= hash != cg->metadata_hash;
	if (outdated) {
		consumer_write_epoch(g->s, g->id, epoch, hash);
		write_targets(&subs, g);
		consumer_write_assignment_epoch(g->s, g->id, epoch);
	}
	cg->topics_checked = !outdated;
	cg->topics_version = version;
	smap_release(&subs.by_id);
	arena_release(&subs.arena);
	return outdated;
}
