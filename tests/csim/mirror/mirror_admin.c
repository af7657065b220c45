/* mirror_admin.c - the administrator of a seed's mirror, and a client of its topics. See mirrors.h. */
#include <stdio.h>
#include <stdlib.h>

#include "../backup/backups.h"
#include "../tiers.h"
#include "base/assert.h"
#include "broker/mirror_status.h"
#include "client/kafka_cluster.h"
#include "meta/mirrors.h"
#include "mirrors.h"
#include "wire/kafka_error.h"
#include "wire/mirror_gen.h"

#define BOOTSTRAP "b1:9092,b2:9092,b3:9092"
#define BUSY_GROUP "group"		/* of group.c */
#define LATE_GROUP "late"		/* commits once, just before the promotion */
#define THROTTLE 5000

enum ending { END_BY_PROMOTION, END_BY_FORCE, END_BY_DELETION, ENDINGS };

struct caller {				/* makes one call at a time */
	struct kafka_cluster *cluster;
	struct loop_timer timer;
	struct kafka_route route;
	struct arena arena;		/* of the request */
	void (*act)(struct caller *c);
	void (*on_success)(struct caller *c, const void *response);
	bool is_busy;
	uint32_t index;			/* of the partition that the call is about */
	struct uuid copy_id;
	uint32_t adoptions;		/* of the copy, when the call was made */
	bool is_leader_behind;		/* no leader of the copy had heard of its adoption then */
};

static struct {
	struct caller admin, client;
	enum ending ending;
	bool starts_at_latest, promotes_early, ends_early;
	bool replaces, adopts;		/* the deleted mirror; with --adopt, as in a failback */
	bool was_created, is_ending, promoted_first;	/* the topic of LATE_GROUP */
	bool sources_are_quiet, has_caught_up;
	int64_t late_offset;		/* -1: not committed yet */
	bool has_late_offset;		/* it was found in the copy */
	uint32_t written;
} plan = { .late_offset = -1 };

void mirrors_choose(uint64_t seed)
{
	mirrors.is_used = (seed * UINT64_C(0x9e3779b97f4a7c15) >> 40) % 3 == 0;
}

const char *mirrors_settings(void)
{
	return mirrors.is_used ? "default.replication.factor=3\n" : "";
}

void mirrors_choose_topic(struct topic *t)
{
	if (mirrors.is_used && one_in(2))
		t->delete_retention_ms = MIRROR_TOMBSTONES_MS;
}

/* ---- calls ---- */

static void *allocate(struct caller *c, const struct wire_type *type)
{
	void *message = arena_alloc(&c->arena, type->size);

	must(message != NULL);
	wire_init(type, message);
	return message;
}

/* Any call may fail. What counts is what the quorum commits. */
static void on_done(void *ctx, const struct kafka_result *result)
{
	struct caller *c = ctx;

	c->is_busy = false;
	if (result->err == OK && result->code == KAFKA_NONE && c->on_success && !backups.has_struck)
		c->on_success(c, result->response);
}

static void call(struct caller *c, int16_t key, int16_t version, const void *request,
		 void (*on_success)(struct caller *c, const void *response))
{
	c->is_busy = true;
	c->on_success = on_success;
	kafka_cluster_call(c->cluster, &(struct kafka_call){
		.route = &c->route, .request = { key, version, request, .timeout_ms = 3000 }, .retry_ms = 1,
		.on_done = on_done, .ctx = c });
}

static void on_timer(struct loop_timer *timer)
{
	struct caller *c = timer->user;
	struct sim_host *host = world.clients[0].host;
	struct kafka_client_options options = { &host->net, &host->loop, &host->clock, "sim", 1U << 20, NULL, NULL };

	host->loop.calls->timer_set(&host->loop, timer,
				    random_between(10 * MS, plan.sources_are_quiet ? 50 * MS : 600 * MS));
	if (!c->cluster)
		c->cluster = kafka_cluster_new(&options, STR(BOOTSTRAP));
	if (c->is_busy || backups.has_struck)
		return;
	arena_reset(&c->arena);
	c->route = (struct kafka_route){ .kind = KAFKA_ROUTE_ANY, .node = KAFKA_NO_NODE };
	c->index = random_below(world.n_partitions);
	c->copy_id = mirrors.copies[c->index].id;
	c->adoptions = mirrors.copies[c->index].adoptions;
	c->is_leader_behind = mirrors.copies[c->index].adoption_epoch != 0;
	c->act(c);
}

/* ---- the administrator ---- */

static void create_mirror(struct caller *c)
{
	static struct create_mirror_request_property source = {
		STR("bootstrap.servers"), { (const uint8_t *)BOOTSTRAP, sizeof BOOTSTRAP - 1 } };
	static struct str all = STR(".*");
	struct create_mirror_request *request = allocate(c, &wire_create_mirror_request);

	request->name = STR(MIRROR_NAME);
	request->source = &source;
	request->include_topics = request->include_groups = &all;
	request->source_n = request->include_topics_n = request->include_groups_n = 1;
	request->topic_prefix = STR(MIRROR_PREFIX);
	request->start_at_latest = plan.starts_at_latest && !mirrors.is_second;
	request->adopt = plan.adopts && mirrors.is_second;
	call(c, KAFKA_CREATE_MIRROR, 0, request, NULL);
}

static void set_throttle(struct caller *c, int64_t throttle)
{
	struct alter_mirror_request *request = allocate(c, &wire_alter_mirror_request);

	request->name = STR(MIRROR_NAME);
	request->throttle = throttle;
	call(c, KAFKA_ALTER_MIRROR, 0, request, NULL);
}

/* A request may take effect long after it was sent, so this is for good. */
static void cancel_promise(struct copy *copy)
{
	if (copy->state < MIRROR_TOPIC_STOPPING)
		copy->promised_end = -1;
}

/* topic NULL: all. */
static void promote(struct caller *c, const struct topic *topic, bool force)
{
	struct promote_mirror_request *request = allocate(c, &wire_promote_mirror_request);
	struct str *name = arena_alloc(&c->arena, sizeof *name);

	for (uint32_t i = 0; i < world.n_partitions; i++) {
		struct copy *copy = &mirrors.copies[i];

		if (topic && world.partitions[i].topic != topic)
			continue;
		*name = str_of(copy->topic);
		if (force || mirrors.is_second)	/* a deletion that was meant for the first may still arrive */
			cancel_promise(copy);
		else if (copy->promised_end == 0 && copy->state == MIRROR_TOPIC_COPYING &&
			 (!topic || !topic->recreated))
			copy->promised_end = world.partitions[i].committed;
	}
	plan.promoted_first |= topic == world.topics;
	*request = (struct promote_mirror_request){ .name = STR(MIRROR_NAME),
						    .topics = name,
						    .topics_n = topic ? 1 : -1,
						    .force = force,
						    .checks = one_in(4) };
	request->timeout_ms = world.phase == PHASE_FAULTS && one_in(3) ? 300 : 0;
	call(c, KAFKA_PROMOTE_MIRROR, 0, request, NULL);
}

static void control(struct caller *c, enum mirror_action action)
{
	struct control_mirror_request *request = allocate(c, &wire_control_mirror_request);

	request->name = STR(MIRROR_NAME);
	request->action = (int8_t)action;
	call(c, KAFKA_CONTROL_MIRROR, 0, request, NULL);
}

static void approve_truncation(struct caller *c)
{
	struct control_mirror_request *request = allocate(c, &wire_control_mirror_request);
	struct copy *copy = &mirrors.copies[c->index];

	*request = (struct control_mirror_request){ STR(MIRROR_NAME), MIRROR_DISCARD,
						    allocate(c, &wire_control_mirror_request_topic), 1 };
	*request->topics = (struct control_mirror_request_topic){ str_of(copy->topic),
								  allocate(c, &wire_control_mirror_request_partition),
								  1 };
	*request->topics->partitions = (struct control_mirror_request_partition){ world.partitions[c->index].index,
										  copy->parting, INT32_MAX };
	copy->was_approved = true;
	call(c, KAFKA_CONTROL_MIRROR, 0, request, NULL);
}

/*
 * A new leader of the source may serve records again that its predecessor had deleted when the copy began. And the copy
 * keeps records that the source's store has lost, and its operator has given up.
 */
static bool is_expected_difference(const struct partition *source, struct str reason)
{
	char text[100] = "";

	(void)snprintf(text, sizeof text, "%.*s", reason.len, reason.p);
	int64_t offset = strtoll(text + strlen("At offset "), NULL, 10);

	return (strstr(text, "only the source") && offset < source->deleted_below) ||
	       (strstr(text, "only this cluster") && offset < source->given_up_below);
}

/* The response covers all partitions of the caller's topic. */
static const struct partition *find_source(const struct caller *c, int32_t index)
{
	for (const struct partition *p = world.partitions; p < world.partitions + world.n_partitions; p++)
		if (p->topic == world.partitions[c->index].topic && p->index == index)
			return p;
	return &world.partitions[c->index];
}

static void on_verified(struct caller *c, const void *response)
{
	const struct verify_mirror_response *r = response;
	const struct copy *copy = &mirrors.copies[c->index];

	for (int32_t i = 0; i < r->partitions_n && copy->state == MIRROR_TOPIC_COPYING && !mirrors.is_stopping; i++) {
		const struct partition *source = find_source(c, r->partitions[i].partition_index);

		if (str_is(r->partitions[i].state, "different") && uuid_eq(&copy->id, &c->copy_id) &&
		    !mirrors.is_second && !is_expected_difference(source, r->partitions[i].reason))
			violation("MIRROR-EQUAL", "verify finds a difference in m.%s: %.*s", source->name,
				  r->partitions[i].reason.len, r->partitions[i].reason.p);
		world.result->counters[C_mirror_verifications] += str_is(r->partitions[i].state, "equal");
	}
}

static void verify(struct caller *c)
{
	struct verify_mirror_request *request = allocate(c, &wire_verify_mirror_request);

	request->name = STR(MIRROR_NAME);
	request->topics = arena_alloc(&c->arena, sizeof *request->topics);
	*request->topics = str_of(mirrors.copies[c->index].topic);
	request->topics_n = 1;
	call(c, KAFKA_VERIFY_MIRROR, 0, request, on_verified);
}

static void end_mirror(struct caller *c)
{
	static const struct delete_mirror_request deletion = { STR(MIRROR_NAME) };

	plan.is_ending = true;
	if (plan.ending != END_BY_DELETION) {
		promote(c, NULL, plan.ending == END_BY_FORCE);
		return;
	}
	for (uint32_t i = 0; i < world.n_partitions; i++)
		cancel_promise(&mirrors.copies[i]);
	call(c, KAFKA_DELETE_MIRROR, 0, &deletion, NULL);
}

static bool must_delete(const struct copy *copy)
{
	return copy->is_outdated && !copy->is_protected;
}

/* The mirror then copies the topic anew. */
static void delete_copy(struct caller *c)
{
	struct delete_topics_request *request = allocate(c, &wire_delete_topics_request);

	request->topics = allocate(c, &wire_delete_topics_request_delete_topic_state);
	*request->topics = (struct delete_topics_request_delete_topic_state){
		STR_NULL, meta_topic(world.meta, str_of(mirrors.copies[c->index].topic))->id };
	request->topics_n = 1;
	count(mirror_restarts);
	call(c, KAFKA_DELETE_TOPICS, 6, request, NULL);
}

static void on_late_commit(struct caller *c, const void *response)
{
	(void)c, (void)response;
	plan.late_offset = world.partitions[0].committed;
}

static void commit_late_offset(struct caller *c)
{
	struct offset_commit_request *request = allocate(c, &wire_offset_commit_request);

	request->group_id = STR(LATE_GROUP);
	request->topics = allocate(c, &wire_offset_commit_request_offset_commit_request_topic);
	request->topics->name = str_of(world.topics[0].name);
	request->topics->partitions = allocate(c, &wire_offset_commit_request_offset_commit_request_partition);
	request->topics->partitions->committed_offset = world.partitions[0].committed;
	request->topics->partitions->committed_leader_epoch = 50;
	request->topics_n = request->topics->partitions_n = 1;
	c->route = (struct kafka_route){ KAFKA_ROUTE_GROUP, KAFKA_NO_NODE, .key = LATE_GROUP };
	call(c, KAFKA_OFFSET_COMMIT, 8, request, on_late_commit);
}

static struct mirror_definition read_definition(const struct meta_mirror_node *node, struct arena *arena)
{
	struct mirror_definition stored;

	must(wire_decode(&wire_mirror_definition, 0, node->definition.p, (size_t)node->definition.len, arena,
			 &stored) == OK);
	return stored;
}

static bool checks_late_offset(void)
{
	return world.commits_offsets && plan.ending == END_BY_PROMOTION && !plan.ends_early && !plan.promoted_first;
}

static void trace_description(struct caller *c, const void *response)
{
	struct buf text;

	(void)c;
	if (!tracing)
		return;
	buf_init(&text, 1U << 16);
	wire_print(&wire_describe_mirrors_response, 0, response, &text);
	trace("mirror", "%.*s", (int)text.len, (const char *)text.p);
	buf_release(&text);
}

static void describe(struct caller *c)
{
	static const struct describe_mirrors_request all = { .names_n = -1, .with_partitions = true };

	call(c, KAFKA_DESCRIBE_MIRRORS, 0, &all, trace_description);
}

static void act_during_faults(struct caller *c)
{
	const struct topic *topic = world.partitions[c->index].topic;
	const struct copy *copy = &mirrors.copies[c->index];
	bool is_telling = copy->has_open_transaction ||
			  (copy->high_watermark > 0 &&
			   copy->high_watermark + 10 < world.partitions[c->index].committed);

	if (plan.ends_early && !mirrors.is_second && one_in(plan.replaces ? 5 : 15))
		end_mirror(c);
	else if (copy->state == MIRROR_TOPIC_PROMOTING && one_in(2))
		control(c, MIRROR_CANCEL);
	else if (one_in(25))
		control(c, MIRROR_PAUSE);
	else if (one_in(10) && !topic->recreated)
		verify(c);
	else if (plan.promotes_early && copy->state == MIRROR_TOPIC_COPYING && one_in(is_telling ? 2 : 40))
		promote(c, topic, one_in(topic->transactional ? 2 : 4));
	else if (one_in(plan.promotes_early ? 4 : 8))
		set_throttle(c, one_in(2) && !topic->compacted && !topic->large_records ? THROTTLE : 0);
	else
		describe(c);
}

static void administer(struct caller *c)
{
	const struct meta_mirror_node *node = meta_find_mirror(world.meta, STR(MIRROR_NAME));

	if (copy_is_this_process())	/* there the history is not followed */
		return;
	if (plan.replaces && !mirrors.is_second && plan.is_ending && !node && one_in(3)) {
		mirrors.is_second = mirrors.is_selecting = true;
		plan.was_created = plan.is_ending = plan.has_caught_up = false;
	}
	plan.was_created |= node != NULL;
	if (!plan.was_created)
		create_mirror(c);
	else if (must_delete(&mirrors.copies[c->index]) && (world.phase > PHASE_FAULTS || one_in(4)))
		delete_copy(c);
	else if (mirrors.is_second && (!node || mirrors.is_stopping) && !plan.is_ending)
		end_mirror(c);	/* a late request that was meant for the first has begun that */
	else if (!node || (mirrors.is_stopping && plan.ending != END_BY_DELETION))
		return;
	else if (world.phase > PHASE_FAULTS && read_definition(node, &c->arena).throttle > 0)
		set_throttle(c, 0);
	else if (read_definition(node, &c->arena).is_paused && (world.phase > PHASE_FAULTS || one_in(2)))
		control(c, MIRROR_RESUME);
	else if (mirrors.copies[c->index].is_adopting && (plan.adopts || one_in(10)))
		approve_truncation(c);
	else if (plan.has_caught_up && checks_late_offset() && plan.late_offset < 0)
		commit_late_offset(c);
	else if (plan.has_caught_up || plan.is_ending)
		end_mirror(c);
	else if (world.phase == PHASE_FAULTS)
		act_during_faults(c);
	else if (world.sim.now_us - world.phase_since_us > 20 * SECONDS)	/* for the trace of a seed that fails */
		describe(c);
}

/* ---- the client ---- */

static void on_written(struct caller *c, const void *response)
{
	struct copy *copy = &mirrors.copies[c->index];

	(void)response;
	if (!uuid_eq(&copy->id, &c->copy_id) || copy->adoptions != c->adoptions)
		return;

	/* An adoption takes effect with its leader epoch. MIRROR-ADOPTED protects a record from before that. */
	if (copy->state != MIRROR_TOPIC_PROMOTED && c->is_leader_behind) {
		copy->had_own_records = true;
		return;
	}
	if (copy->state != MIRROR_TOPIC_PROMOTED)
		violation("MIRROR-READ-ONLY", "the copy of %s acknowledges a record", world.partitions[c->index].name);
	copy->was_written = true;
}

static void write_record(struct caller *c)
{
	struct produce_request *request = allocate(c, &wire_produce_request);
	struct sim_host *host = world.clients[0].host;
	struct batch_builder builder;
	const uint8_t *batch;
	size_t len;

	batch_builder_init(&builder, 1U << 20);
	record_add(&builder, world.partitions[c->index].topic, host->clock.wall_ms(&host->clock),
		   record_id(MIRROR_OWN_PRODUCER, plan.written++));
	must(batch_builder_finish(&builder, &BATCH_STAMP, NULL, &batch, &len) == OK);
	*request = (struct produce_request){ .transactional_id = STR_NULL, .acks = -1, .timeout_ms = 2000,
					     .topic_data_n = 1 };
	request->topic_data = allocate(c, &wire_produce_request_topic_produce_data);
	request->topic_data->topic_id = c->copy_id;
	request->topic_data->partition_data = allocate(c, &wire_produce_request_partition_produce_data);
	*request->topic_data->partition_data = (struct produce_request_partition_produce_data){
		world.partitions[c->index].index, { memcpy(arena_alloc(&c->arena, len), batch, len), (int32_t)len } };
	request->topic_data->partition_data_n = 1;
	batch_builder_release(&builder);
	c->route = (struct kafka_route){ KAFKA_ROUTE_PARTITION, KAFKA_NO_NODE, mirrors.copies[c->index].topic,
					 world.partitions[c->index].index, .skip_offline = true };
	call(c, KAFKA_PRODUCE, 13, request, on_written);
}

static void on_offset(struct caller *c, const void *response)
{
	const struct offset_fetch_response_offset_fetch_response_partitions *found =
		((const struct offset_fetch_response *)response)->groups[0].topics[0].partitions;
	const struct copy *copy = &mirrors.copies[0];
	bool is_late = strcmp(c->route.key, LATE_GROUP) == 0;

	if (!uuid_eq(&copy->id, &c->copy_id) || (found->committed_offset < 0 && !is_late) || mirrors.is_second)
		return;
	if (found->committed_offset > copy->high_watermark || found->committed_leader_epoch != -1 ||
	    (is_late && found->committed_offset != plan.late_offset))
		violation("MIRROR-OFFSETS", "group %s is at %lld with epoch %d in a copy that ends at %lld",
			  c->route.key, (long long)found->committed_offset, found->committed_leader_epoch,
			  (long long)copy->high_watermark);
	plan.has_late_offset |= is_late;
	count(mirrored_offsets);
}

static void fetch_offset(struct caller *c, const char *group)
{
	static int32_t first;
	struct offset_fetch_request *request = allocate(c, &wire_offset_fetch_request);

	c->copy_id = mirrors.copies[0].id;
	request->groups = allocate(c, &wire_offset_fetch_request_offset_fetch_request_group);
	request->groups->group_id = str_of(group);
	request->groups->topics = allocate(c, &wire_offset_fetch_request_offset_fetch_request_topics);
	/* By id, since the coordinator may not know yet that the copy was made anew. */
	*request->groups->topics = (struct offset_fetch_request_offset_fetch_request_topics){
		STR(""), c->copy_id, &first, 1 };
	request->groups_n = request->groups->topics_n = 1;
	c->route = (struct kafka_route){ KAFKA_ROUTE_GROUP, KAFKA_NO_NODE, .key = group };
	call(c, KAFKA_OFFSET_FETCH, 10, request, on_offset);
}

static void use_copies(struct caller *c)
{
	bool is_late = plan.late_offset >= 0 && mirrors.copies[0].state == MIRROR_TOPIC_PROMOTED;

	if (plan.replaces && (!mirrors.is_second || mirrors.is_selecting) && !plan.adopts && c->index % 3 != 2 &&
	    !(mirrors.is_second && plan.is_ending))
		return;			/* so that it is still a prefix of its source */
	if (world.commits_offsets && !uuid_is_zero(&mirrors.copies[0].id) && one_in(3))
		fetch_offset(c, is_late ? LATE_GROUP : BUSY_GROUP);
	else if (!uuid_is_zero(&c->copy_id) && !mirrors.copies[c->index].was_written)
		write_record(c);
}

/* ---- the run ---- */

static void start_caller(struct caller *c, void (*act)(struct caller *c), uint64_t delay_us)
{
	struct loop *loop = &world.clients[0].host->loop;

	c->act = act;
	c->timer = (struct loop_timer){ .fire = on_timer, .user = c };
	arena_init(&c->arena, 4096, SIZE_MAX);
	loop->calls->timer_set(loop, &c->timer, delay_us);
}

void mirrors_start(void)
{
	if (!mirrors.is_used)
		return;
	plan.ending = one_in(2) ? END_BY_PROMOTION : (enum ending)random_below(ENDINGS);
	plan.starts_at_latest = one_in(4);
	plan.promotes_early = one_in(2);
	plan.replaces = one_in(3);
	plan.adopts = one_in(2);
	plan.ending = plan.replaces ? END_BY_DELETION : plan.ending;
	plan.ends_early = plan.replaces ? !one_in(4) : one_in(5);
	trace("world", "mirror: ending=%d latest=%d promotes_early=%d ends_early=%d replaces=%d adopts=%d",
	      (int)plan.ending, plan.starts_at_latest, plan.promotes_early, plan.ends_early, plan.replaces,
	      plan.adopts);
	start_caller(&plan.admin, administer, one_in(2) ? 0 : random_between(0, 8 * SECONDS));
	start_caller(&plan.client, use_copies, 0);
}

static const char *find_lagging_copy(void)
{
	static char what[80];

	for (uint32_t i = 0; i < world.n_partitions; i++) {
		const struct copy *c = &mirrors.copies[i];
		const struct meta_topic *t = meta_topic(world.meta, str_of(c->topic));
		bool is_stopped = t && t->mirror.state >= MIRROR_TOPIC_STOPPING;

		if (!must_delete(c) && !c->is_adopting && (is_stopped || (!uuid_is_zero(&c->id) &&
						       c->high_watermark == world.partitions[i].committed)))
			continue;
		(void)snprintf(what, sizeof what, "the copy of %s ends at %lld instead of %lld",
			       world.partitions[i].name, (long long)c->high_watermark,
			       (long long)world.partitions[i].committed);
		return what;
	}
	return NULL;
}

const char *mirrors_unfinished(void)
{
	const struct meta_mirror_node *node = meta_find_mirror(world.meta, STR(MIRROR_NAME));

	if (!mirrors.is_used)
		return NULL;
	plan.sources_are_quiet = true;
	if (!plan.has_caught_up && !plan.is_ending) {
		if (mirrors.is_second && mirrors.is_selecting)
			return "the mirror does not adopt its topics";
		if (find_lagging_copy())
			return find_lagging_copy();
		mirrors_check_last_values();
		plan.has_caught_up = true;
	}
	if (plan.ending == END_BY_DELETION ? node != NULL : !mirrors.is_stopping)
		return "the mirror does not end";
	if (plan.replaces && !mirrors.is_second)
		return "the mirror is not replaced";
	if (checks_late_offset() && !plan.has_late_offset)
		return "the last committed offset is not copied";
	return mirrors_check_promoted();
}
