/* copier.c - which partitions are copied, and from which of the source's brokers. See copier.h. */
#include "broker/mirror/copier.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/vector.h"
#include "broker/part_conf.h"
#include "wire/kafka_error.h"

#define UPKEEP_US 500000
#define UPKEEP_SOON_US 10000
#define METADATA_PERIOD_US 3000000
#define METADATA_PAUSE_US 100000	/* between two requests */
#define METADATA_RETRY_US 500000	/* after one that failed */
#define METADATA_TIMEOUT_MS 5000
#define EXTRA_STEP_MS 10000
#define EXTRA_MAX_MS 120000
#define QUICK_US 1000000
#define ARENA_CHUNK (16U << 10)
#define BROKERS_COUNTED 256		/* for the shares of the throttle */

static struct str id_key(const struct uuid *id)
{
	return (struct str){ (const char *)id->b, sizeof id->b };
}

static struct copy_topic *find_by_name(const struct copier *c, struct str name)
{
	struct smap_node *node = name.len > 0 ? smap_find(&c->by_name, name) : NULL;

	return node ? SMAP_OF(node, struct copy_topic, by_name) : NULL;
}

struct copy_partition *copier_find(const struct copier *c, struct str name, const struct uuid *id, int32_t index)
{
	struct smap_node *node = id && !uuid_is_zero(id) ? smap_find(&c->by_id, id_key(id)) : NULL;
	struct copy_topic *t = node ? SMAP_OF(node, struct copy_topic, by_id) : find_by_name(c, name);

	return t && index >= 0 && index < t->partitions_n ? t->partitions[index] : NULL;
}

void copier_wake_at(struct copier *c, uint64_t us)
{
	struct loop *loop = c->process->env->loop;
	uint64_t now = mirror_now_us(c->process);

	if (c->timer_us != 0 && c->timer_us <= us)
		return;
	c->timer_us = us > 0 ? us : 1;
	loop->calls->timer_set(loop, &c->timer, us > now ? us - now : 0);
}

void copier_refresh_metadata(struct copier *c)
{
	uint64_t soonest = c->metadata_us + (c->error[0] ? METADATA_RETRY_US : METADATA_PAUSE_US);

	if (soonest < c->metadata_due_us)
		c->metadata_due_us = soonest;
	copier_wake_at(c, c->metadata_due_us);
}

uint32_t copier_extend_timeout(uint32_t extra_ms, const struct kafka_result *result, uint64_t took_us)
{
	if (result->err == E_TIMEOUT)
		return extra_ms < EXTRA_MAX_MS ? extra_ms + EXTRA_STEP_MS : extra_ms;
	return took_us < QUICK_US ? 0 : extra_ms;
}

/* ---- links ---- */

static struct link *open_link(struct copier *c, int32_t node)
{
	struct link *link = c->links;

	while (link && link->route.node != node)
		link = link->next;
	if (link)
		return link;
	link = mem_alloc(sizeof *link);
	*link = (struct link){ .next = c->links, .copier = c, .route = { .kind = KAFKA_ROUTE_BROKER, .node = node } };
	arena_init(&link->arena, ARENA_CHUNK, SIZE_MAX);
	c->links = link;
	c->links_n++;
	return link;
}

static void close_links(struct copier *c, bool all)
{
	for (struct link **at = &c->links; *at;) {
		struct link *link = *at;

		if (!all && (link->partitions_n > 0 || link->is_busy)) {
			at = &link->next;
			continue;
		}
		*at = link->next;
		c->links_n--;
		arena_release(&link->arena);
		mem_free((void *)link->partitions);
		mem_free(link);
	}
}

static void leave_link(struct copy_partition *p)
{
	if (p->link && p->in_session)
		p->link->needs_full_fetch = true;
	partition_note_disturbance(p);
	p->link = NULL;
	p->in_session = p->is_listed = false;
}

static void assign_partition(struct copier *c, struct copy_partition *p)
{
	bool is_copied = p->source_leader >= 0 && !p->topic->error && p->topic->state < MIRROR_TOPIC_STOPPING;
	struct link *link = is_copied ? open_link(c, p->source_leader) : NULL;

	if (link != p->link)
		leave_link(p);
	p->link = link;
	if (!link)
		return;
	vector_push(link->partitions, link->partitions_n, link->capacity, p);
}

static void assign_links(struct copier *c)
{
	for (struct link *link = c->links; link; link = link->next)
		link->partitions_n = 0;
	FOR_EACH_COPY_TOPIC(c, t)
		for (int32_t i = 0; i < t->partitions_n; i++)
			if (t->partitions[i])
				assign_partition(c, t->partitions[i]);
	close_links(c, false);
	copier_wake_at(c, 0);
}

/* ---- the source's metadata ---- */

static const char *check_source_topic(const struct copy_topic *t,
				      const struct metadata_response_metadata_response_topic *found)
{
	if (found->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
		return "The source no longer has the topic.";
	if (found->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED)
		return "The source does not allow the mirror to describe the topic.";
	if (found->error_code == KAFKA_NONE && !uuid_is_zero(&t->source_id) && !uuid_is_zero(&found->topic_id) &&
	    !uuid_eq(&t->source_id, &found->topic_id))
		return "The topic was deleted and created again at the source. Delete it here to copy the new one.";
	return NULL;
}

static void take_leaders(struct copier *c, const struct metadata_response_metadata_response_topic *found)
{
	struct copy_topic *t = find_by_name(c, found->name);
	const char *error = t ? check_source_topic(t, found) : NULL;

	if (!t)
		return;
	if (error && error != t->error)
		mirror_log(c->mirror, LOG_ERROR, "a topic cannot be mirrored", "topic=%s %s", t->name, error);
	t->error = error;
	for (int32_t i = 0; i < found->partitions_n && !error; i++) {
		const struct metadata_response_metadata_response_partition *from = &found->partitions[i];
		struct copy_partition *p = copier_find(c, found->name, NULL, from->partition_index);

		/* A broker with old metadata may name a deposed leader, whose log would seem to have diverged. */
		if (!p || (from->leader_epoch >= 0 && from->leader_epoch < p->last_epoch))
			continue;

		/*
		 * Without the epoch of the last batch, a new leader of the source could not report a divergence
		 * (COPY-2).
		 */
		if (from->leader_epoch != p->source_epoch && p->last_epoch < 0)
			p->phase = PHASE_READ_LAST;
		p->source_leader = from->leader_id;
		p->source_epoch = from->leader_epoch;
		if (from->leader_id < 0)
			copier_refresh_metadata(c);
	}
}

static void forget_leaders(struct copier *c)
{
	FOR_EACH_COPY_TOPIC(c, t)
		for (int32_t i = 0; i < t->partitions_n; i++)
			if (t->partitions[i])
				t->partitions[i]->source_leader = KAFKA_NO_NODE;
}

static void on_metadata(void *ctx, const struct kafka_result *result)
{
	struct copier *c = ctx;
	const struct metadata_response *metadata = result->response;
	uint64_t took_us = mirror_now_us(c->process) - c->metadata_us;

	c->asks_metadata = false;
	c->metadata_extra_ms = copier_extend_timeout(c->metadata_extra_ms, result, took_us);
	c->metadata_us = mirror_now_us(c->process);
	c->error[0] = 0;
	if (!metadata) {
		(void)source_explain(result, "Metadata", c->error, sizeof c->error);
		copier_refresh_metadata(c);
		return;
	}
	if (!c->has_metadata || took_us < c->round_trip_us)
		c->round_trip_us = took_us;
	c->has_metadata = true;
	forget_leaders(c);
	if (source_check_identity(&c->mirror->definition->stored, metadata, c->error, sizeof c->error))
		for (int32_t i = 0; i < metadata->topics_n; i++)
			take_leaders(c, &metadata->topics[i]);
	for (struct link *link = c->links; link; link = link->next)
		link->awaits_metadata = false;
	assign_links(c);
}

static bool is_copied_here(const struct copy_topic *t)
{
	for (int32_t i = 0; i < t->partitions_n && t->state < MIRROR_TOPIC_STOPPING; i++)
		if (t->partitions[i])
			return true;
	return false;
}

static void request_metadata(struct copier *c)
{
	arena_reset(&c->arena);
	struct metadata_request *request = arena_alloc(&c->arena, sizeof *request);

	must(request != NULL);
	request->topics = arena_array(&c->arena, (size_t)c->by_name.n + 1, sizeof *request->topics);
	must(request->topics != NULL);
	FOR_EACH_COPY_TOPIC(c, t) {
		char *name = is_copied_here(t) ? arena_alloc(&c->arena, (size_t)t->source_name.len) : NULL;

		if (name)
			request->topics[request->topics_n++].name =
				(struct str){ memcpy(name, t->source_name.p, (size_t)t->source_name.len),
					      t->source_name.len };
	}
	c->metadata_due_us = mirror_now_us(c->process) + METADATA_PERIOD_US;
	if (request->topics_n == 0)
		return;
	c->asks_metadata = true;
	c->metadata_us = mirror_now_us(c->process);
	kafka_cluster_call(source_cluster(c->source), &(struct kafka_call){
		.route = &c->any_broker, .version_min = SOURCE_METADATA_VERSION_MIN, .on_done = on_metadata, .ctx = c,
		.request = { KAFKA_METADATA, SOURCE_METADATA_VERSION, request,
			     .timeout_ms = METADATA_TIMEOUT_MS + c->metadata_extra_ms } });
}

/* ---- the image ---- */

static void drop_partition(struct copy_topic *t, int32_t index)
{
	if (t->partitions[index])
		leave_link(t->partitions[index]);
	partition_free(t->partitions[index]);
	t->partitions[index] = NULL;
}

static void drop_topic(struct copier *c, struct copy_topic *t)
{
	for (int32_t i = 0; i < t->partitions_n; i++)
		drop_partition(t, i);
	smap_del(&c->by_name, &t->by_name);
	if (t->by_id.key.p)
		smap_del(&c->by_id, &t->by_id);
	mem_free((void *)t->partitions);
	mem_free(t->name);
	mem_free(t);
}

static struct copy_topic *open_topic(struct copier *c, const struct image_topic *topic, const struct uuid *source_id)
{
	const struct definition *definition = c->mirror->definition;
	struct copy_topic *t = find_by_name(c, definition_source_name(definition, topic->name));

	if (t && uuid_eq(&t->id, &topic->id))
		return t;
	if (t)
		drop_topic(c, t);
	t = mem_alloc(sizeof *t);
	*t = (struct copy_topic){ .copier = c, .id = topic->id, .source_id = *source_id,
				  .name = mem_strdup(topic->name.p, (size_t)topic->name.len) };
	t->source_name = definition_source_name(definition, str_of(t->name));
	smap_add(&c->by_name, &t->by_name, t->source_name);
	if (uuid_is_zero(source_id) || smap_find(&c->by_id, id_key(source_id)))
		c->fetches_by_name = true;
	else
		smap_add(&c->by_id, &t->by_id, id_key(&t->source_id));
	return t;
}

static void follow_partition(struct copy_topic *t, const struct image_topic *topic, int32_t index,
			     const struct image_part *part)
{
	struct copy_partition *p = t->partitions[index];
	bool leads = part->leader == t->copier->process->env->node_id && part->slot != PART_SLOT_NONE;

	if (p && (!leads || p->leader_epoch != part->leader_epoch || p->slot != part->slot))
		drop_partition(t, index);
	if (leads && !t->partitions[index]) {
		t->partitions[index] = partition_new(t, index, part);
		copier_refresh_metadata(t->copier);
	}
	if (leads)
		t->partitions[index]->has_enough_replicas = part->isr_n >= image_min_isr(topic, part);
}

/* leaders: a bit for each broker, more or less, that leads a partition which is copied. */
static void follow_topic(struct copier *c, const struct image_topic *topic, const struct mirror_topic_record *record,
			 bool leaders[BROKERS_COUNTED])
{
	struct copy_topic *t = open_topic(c, topic, &record->source_topic_id);
	struct image_part part;

	t->image_gen = c->process->image_gen;
	t->state = definition_topic_state(c->mirror->definition, topic->mirror.state);
	t->conf = part_conf_of(&topic->conf);
	t->tombstone_ms = topic->conf.cleanup & CLEANUP_COMPACT ? topic->conf.delete_retention_ms : -1;
	t->copied_ms = record->copied_ms;
	t->is_adopting = record->partings_n == topic->partitions && record->approved_ends_n == topic->partitions;
	t->keeps_start = record->keeps_start;
	if (topic->partitions > t->partitions_n)
		vector_resize(t->partitions, topic->partitions);
	while (t->partitions_n < topic->partitions)
		t->partitions[t->partitions_n++] = NULL;
	for (int32_t i = 0; image_part(c->process->image, topic, i, &part); i++) {
		follow_partition(t, topic, i, &part);
		if (part.leader >= 0 && t->state < MIRROR_TOPIC_STOPPING)
			leaders[part.leader % BROKERS_COUNTED] = true;
		if (t->partitions[i] && i < record->start_offsets_n)
			t->partitions[i]->first_offset = record->start_offsets[i];
		if (t->partitions[i] && t->is_adopting) {
			t->partitions[i]->parting = record->partings[i];
			t->partitions[i]->approved_end = record->approved_ends[i];
		}
	}
	for (int32_t i = 0; i < record->failures_n; i++) {
		struct copy_partition *p = copier_find(c, t->source_name, NULL, record->failures[i].partition);

		if (p)
			p->failure = (enum mirror_failure)record->failures[i].cause;
	}
}

void copier_follow_image(struct copier *c)
{
	const struct image *image = c->process->image;
	bool leaders[BROKERS_COUNTED] = { false };
	struct mirror_topic_record record;
	struct image_topic topic;
	struct arena arena;
	uint64_t sharing = 0, throttle = (uint64_t)c->mirror->definition->stored.throttle;

	arena_init(&arena, ARENA_CHUNK, SIZE_MAX);
	for (uint32_t i = 0; i < image_topics(image); i++) {
		image_topic_at(image, i, &topic);
		if (mirror_is_read_only(topic.mirror) &&
		    definition_owns(c->mirror->definition, &topic, &arena, &record))
			follow_topic(c, &topic, &record, leaders);
	}
	arena_release(&arena);
	for (struct copy_topic *t = copier_next_topic(c, NULL), *next; t; t = next) {
		next = copier_next_topic(c, t);
		if (t->image_gen != c->process->image_gen)
			drop_topic(c, t);
	}
	for (int i = 0; i < BROKERS_COUNTED; i++)
		sharing += leaders[i];
	c->rate = sharing > 1 ? (throttle + sharing - 1) / sharing : throttle;
	c->upkeep_us = 0;
	assign_links(c);
}

/* ---- turns ---- */

static void keep_up(struct copier *c, uint64_t now)
{
	bool soon = false;

	FOR_EACH_COPY_TOPIC(c, t)
		for (int32_t i = 0; i < t->partitions_n; i++)
			if (t->partitions[i])
				soon |= partition_keep_up(t->partitions[i]);
	c->upkeep_us = now + (soon ? UPKEEP_SOON_US : UPKEEP_US);
}

static void on_timer(struct loop_timer *timer)
{
	struct copier *c = timer->user;
	uint64_t now = mirror_now_us(c->process);

	c->timer_us = 0;
	c->turn_us = now;
	if (now >= c->upkeep_us)
		keep_up(c, now);
	if (c->source && !c->asks_metadata && now >= c->metadata_due_us)
		request_metadata(c);
	for (struct link *link = c->links; link; link = link->next)
		link_send(link);
	if (c->by_name.n == 0)
		return;
	copier_wake_at(c, c->upkeep_us);
	if (c->source && !c->asks_metadata)
		copier_wake_at(c, c->metadata_due_us);
}

struct copier *copier_new(struct mirror *m)
{
	struct copier *c = mem_alloc(sizeof *c);
	struct role_env *env = m->process->env;

	*c = (struct copier){ .mirror = m, .process = m->process, .timer = { .fire = on_timer, .user = c },
			      .throttle = mirror_now_us(m->process) };
	smap_init(&c->by_name, rng_next(&env->rng));
	smap_init(&c->by_id, rng_next(&env->rng));
	arena_init(&c->arena, ARENA_CHUNK, SIZE_MAX);
	if (m->definition->stored.state <= MIRROR_PROMOTING)
		c->source = source_open(env, &m->definition->stored, c->error);
	return c;
}

void copier_free(struct copier *c)
{
	if (!c)
		return;
	struct loop *loop = c->process->env->loop;

	source_free(c->source);
	for (struct copy_topic *t = copier_next_topic(c, NULL), *next; t; t = next) {
		next = copier_next_topic(c, t);
		drop_topic(c, t);
	}
	close_links(c, true);
	loop->calls->timer_stop(loop, &c->timer);
	smap_release(&c->by_name);
	smap_release(&c->by_id);
	arena_release(&c->arena);
	mem_free(c);
}
