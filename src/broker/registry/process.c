/* process.c - the registry's process: where the log is, the order of its steps, and what it tells the operator. */
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/conf_registry.h"
#include "base/crc32c.h"
#include "base/sip.h"
#include "broker/problems.h"
#include "broker/registry/registry.h"
#include "broker/tallies.h"
#include "wire/codec.h"
#include "wire/topic_name.h"

#define BUSY_TURN_US 10000
#define REVIEW_US 1000000
#define UNAVAILABLE_US 10000000		/* longer than an election takes */
#define DRAIN_US 1000000
#define FLUSH_US 20000			/* for the last responses to leave */

uint64_t registry_now_us(const struct registry_process *p)
{
	return p->env->clock->mono_us(p->env->clock);
}

void registry_schedule(struct registry_process *p)
{
	p->env->loop->calls->timer_set(p->env->loop, &p->turn, 0);
}

void registry_count(struct registry_process *p, int counter)
{
	tally_add(bell_counters(p->env->bells, p->env->proc), counter, 1);
}

bool registry_send(struct registry_process *p, enum broker_purpose purpose, const struct kafka_request *request,
		   kafka_response_fn *on_response)
{
	return broker_pool_send(&p->pool, p->image, (struct pool_route){ p->place.leader, purpose }, request,
				on_response, p);
}

/* ---- the topic ---- */

static struct registry_history describe_history(const struct image *image, const struct image_topic *topic,
						const struct image_part *part)
{
	struct registry_history history = { .has_predecessor = topic->origin.first_epoch > 0,
					    .offset_floor = part->offset_floor };
	struct str cluster_id = image_cluster_id(image);
	struct sip name = sip_begin(&(struct sip_key){ 0 });

	/* A clone of a cluster keeps the ids of its topics. */
	sip_more(&name, cluster_id.p, (size_t)cluster_id.len);
	sip_more(&name, topic->id.b, sizeof topic->id.b);
	(void)snprintf(history.name, sizeof history.name, "%016" PRIx64, sip_end(name));
	/* A failback truncates the log, and the topic keeps its id. */
	if (topic->mirror.state == MIRROR_TOPIC_PROMOTED && topic->mirror.record.len > 0)
		history.promotion = crc32c(0, topic->mirror.record.p, (size_t)topic->mirror.record.len) | 1;
	return history;
}

static struct registry_place find_place(const struct image *image, int32_t self)
{
	struct image_topic topic;
	struct image_part part;

	if (!image_topic_by_name(image, STR(TOPIC_SCHEMAS), &topic) || !image_part(image, &topic, 0, &part))
		return (struct registry_place){ .leader = -1, .leader_epoch = -1 };
	return (struct registry_place){
		.exists = true,
		.topic_id = topic.id,
		.leader = part.leader,
		.leader_epoch = part.leader_epoch,
		.is_only_here = part.replicas_n == 1 && part.replicas[0] == self,
		.is_restoring = topic_is_restoring(topic.mirror),
		.is_mirror = mirror_is_read_only(topic.mirror),
		.is_misshapen = topic.partitions != 1 || topic.conf.cleanup != CLEANUP_COMPACT,
		.tombstone_ms = topic.conf.delete_retention_ms,
		.history = describe_history(image, &topic, &part),
	};
}

/*
 * A mirror may have left _schemas out, and a restore point may be older than that topic. Records or clients then have
 * the ids of a registry of which nothing is known here.
 */
static bool has_copied_topic(const struct image *image)
{
	struct image_topic topic;

	for (uint32_t i = 0; i < image_topics(image); i++) {
		image_topic_at(image, i, &topic);
		if (topic.mirror.state != MIRROR_TOPIC_NONE)
			return true;
		if (topic.origin.first_epoch > 0 && !topic.origin.is_created)
			return true;
	}
	return false;
}

/* Whether what was read of one may be missing in the other. */
static bool is_another_log(const struct registry_place *a, const struct registry_place *b)
{
	if (!uuid_eq(&a->topic_id, &b->topic_id) || a->history.offset_floor != b->history.offset_floor)
		return true;
	return a->is_mirror != b->is_mirror;
}

static void follow_image(struct registry_process *p)
{
	static const enum broker_purpose purposes[] = { PURPOSE_SCHEMA_READS, PURPOSE_SCHEMA_BARRIERS,
							PURPOSE_SCHEMA_WRITES };
	struct role_env *env = p->env;
	uint64_t gen = atomic_load(bell_word(env->bells, BELL_IMAGE_GEN));
	struct image *image;

	if ((p->image && gen == p->image_gen) || env->image_map(env, &image) != OK)
		return;
	if (p->image)
		env->image_unmap(env, p->image);
	p->image = image;
	p->image_gen = gen;
	const struct registry_place old = p->place, place = find_place(image, env->node_id);

	/* So every response that the reader and the writer get is from the present leader of the present log. */
	if (is_another_log(&old, &place) || old.leader != place.leader || old.leader_epoch != place.leader_epoch) {
		for (size_t i = 0; i < sizeof purposes / sizeof *purposes; i++)
			broker_pool_disconnect(&p->pool, (struct pool_route){ old.leader, purposes[i] });
		p->reader.is_validated = p->reader.is_leader_new = false;
		p->reader.retry_us = p->reader.ask_us = p->writer.send_us = 0;
	}
	p->place = place;
	if (is_another_log(&old, &place))
		registry_reader_reset(p);
	/* Only the first batch depends on it, and the search reads every topic. */
	if (place.exists && p->reader.state->ledger.offset < 0)
		p->place.history.has_predecessor |= has_copied_topic(image);
}

/* ---- health and metrics ---- */

static void report_problems(struct registry_process *p, uint64_t now_us)
{
	const struct registry_reader *reader = &p->reader;
	bool is_stuck = reader->waits_since_us != 0 && now_us > reader->waits_since_us + UNAVAILABLE_US;
	int32_t self = p->env->node_id;

	if (is_stuck)
		report_problem(p->env, PROBLEM_REGISTRY_UNAVAILABLE, STR_NULL, self, reader->why);
	else if (p->helper_why[0])
		report_problem(p->env, PROBLEM_REGISTRY_UNAVAILABLE, STR_NULL, self, p->helper_why);
	if (p->place.leader != self || !reader->is_loaded || conf_registry_is_for_gateway(p->env->conf))
		return;
	if (reader->state->skips.versions_n > 0)
		report_problem(p->env, PROBLEM_REGISTRY_SKIPS_SCHEMAS, STR(TOPIC_SCHEMAS), -1, NULL);
	/* A standby's registry is meant to be read-only. */
	if (p->place.is_mirror)
		return;
	if (p->place.is_misshapen)
		report_problem(p->env, PROBLEM_REGISTRY_TOPIC_UNSAFE, STR(TOPIC_SCHEMAS), -1, NULL);
	if (reader->state->ledger.has_foreign_tail)
		report_problem(p->env, PROBLEM_REGISTRY_READ_ONLY, STR(TOPIC_SCHEMAS), -1, NULL);
}

static void publish_gauges(struct registry_process *p)
{
	_Atomic uint64_t *counters = bell_counters(p->env->bells, p->env->proc);
	const struct registry_state *state = p->reader.state;

	tally_set(counters, TALLY_REGISTRY_SCHEMAS, state->ids.n);
	tally_set(counters, TALLY_REGISTRY_VERSIONS, state->versions_n);
	tally_set(counters, TALLY_REGISTRY_BYTES, state->bytes);
	tally_set(counters, TALLY_REGISTRY_SKIPPED, state->skips.records.n);
	tally_set(counters, TALLY_REGISTRY_READ_ONLY,
		  p->place.is_mirror || p->place.is_misshapen || state->ledger.has_foreign_tail);
}

static void run_probe(struct work *work)
{
	struct registry_probe *probe = (struct registry_probe *)work;
	struct schema_lane *lane = probe->process->env->registry->parser;

	probe->answer = lane->ask(lane, SCHEMA_PING, (struct bytes){ 0 }, &probe->result);
}

static void on_probed(struct work *work)
{
	struct registry_probe *probe = (struct registry_probe *)work;
	struct registry_process *p = probe->process;

	probe->is_running = false;
	p->helper_why[0] = 0;
	if (probe->answer != SCHEMA_ANSWERED)
		(void)snprintf(p->helper_why, sizeof p->helper_why, "%.*s", (int)probe->result.len,
			       (const char *)probe->result.p);
	buf_release(&probe->result);
	report_problems(p, registry_now_us(p));
}

/* At the start, so that a rollout notices a missing program, and after a failure, so that health recovers. */
static void probe_parser(struct registry_process *p)
{
	struct work_port *port = p->env->registry->parser->work;

	if (p->probe.is_running || (p->probe.has_run && !p->helper_why[0]))
		return;
	p->probe = (struct registry_probe){ { .run = run_probe, .done = on_probed }, p, .has_run = true,
					    .is_running = true };
	buf_init(&p->probe.result, SCHEMA_WHY_BYTES);
	port->submit(port, &p->probe.work);
}

/* The barrier finds out whether the log can be read while no client asks. */
static void review(struct registry_process *p, uint64_t now_us)
{
	p->reviewed_us = now_us;
	if (p->image)
		broker_pool_review(&p->pool, p->image);
	(void)registry_reader_want_barrier(p);
	probe_parser(p);
	report_problems(p, now_us);
}

/* ---- the loop ---- */

static void on_flushed(struct loop_timer *timer)
{
	struct registry_process *p = timer->user;

	p->env->loop->calls->stop(p->env->loop, 0);
}

static void on_turn(struct loop_timer *timer)
{
	struct registry_process *p = timer->user;
	uint64_t now_us = registry_now_us(p);

	follow_image(p);
	registry_reader_apply(p);
	if (p->reader.backlog.is_in_batch) {
		registry_schedule(p);
		return;
	}
	if (now_us - p->reviewed_us >= REVIEW_US)
		review(p, now_us);
	registry_reader_advance(p);
	bool has_seen_all = registry_requests_advance(p);

	registry_reader_advance(p);		/* for the barriers that requests have just asked for */
	publish_gauges(p);
	if (p->stop_us != 0 && ((p->requests_n == 0 && has_seen_all) || now_us > p->stop_us)) {
		timer->fire = on_flushed;
		p->env->loop->calls->timer_set(p->env->loop, timer, FLUSH_US);
		return;
	}
	bool is_busy = p->requests_n > 0 || (p->place.exists && p->place.leader >= 0 && !p->reader.is_fetching);

	p->env->loop->calls->timer_set(p->env->loop, timer, is_busy ? BUSY_TURN_US : REVIEW_US);
	if (!has_seen_all || p->reader.backlog.is_pending)
		registry_schedule(p);
}

void registry_wake(struct role_env *env)
{
	bool all = false;

	while (bell_take(env->bells, &all) != UINT32_MAX)
		continue;
	registry_schedule(env->role);
}

void registry_drain(struct role_env *env)
{
	struct registry_process *p = env->role;

	p->stop_us = registry_now_us(p) + DRAIN_US;
	registry_schedule(p);
}

int registry_start(struct role_env *env)
{
	struct registry_process *p = mem_alloc(sizeof *p);

	env->role = p;
	p->env = env;
	p->pool.env = env;
	p->place.leader = p->place.leader_epoch = -1;
	p->requests_end = &p->requests;
	p->postponed_end = &p->postponed;
	p->turn = (struct loop_timer){ .fire = on_turn, .user = p };
	p->reader.codec = codec_new(&CODEC_LIMITS);
	buf_init(&p->writer.batch, REGISTRY_BATCH_BYTES_MAX);
	smap_init(&p->logins.known, rng_next(&env->rng));
	smap_init(&p->logins.wrong, rng_next(&env->rng));
	p->client_seed = rng_next(&env->rng);
	registry_reader_reset(p);
	registry_schedule(p);
	env->ready(env);
	return OK;
}
