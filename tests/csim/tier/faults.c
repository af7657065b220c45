/* faults.c - which topics are tiered, the store's passing faults, and an operator who changes the tiering. */
#include <stdio.h>

#include "../backup/backups.h"
#include "../client.h"
#include "../tiers.h"
#include "broker/tier/tier.h"

#define RESOURCE_TOPIC 2
#define CONFIG_SET 0
#define CLAIMS_PER_SECOND_MAX 12	/* of a broker */
#define TIMEOUT_US (2 * SECONDS)	/* of a request that the store never responds to */

typedef struct incremental_alter_configs_request_alterable_config config_change;

struct guarded_port {
	struct store store;		/* first member */
	struct sim_store_port port;
};

struct sim_store bucket, wrong_bucket;

static struct {
	bool has_store, has_outages, expiring;
	struct sim_store_faults calm, stormy;
	struct sim_event outage, loss;
	const char *forbidden;
	int64_t least_backlog;		/* in the final phase */
	struct client operator;
	struct loop_timer next;
} tiers;

/* ---- the store ---- */

static uint32_t sometimes(uint32_t ppm)
{
	return one_in(2) ? 0 : one_in(2) ? ppm : ppm / 5;
}

static void toggle_outage(struct sim_event *e)
{
	bucket.faults.down = !bucket.faults.down;
	trace("store", bucket.faults.down ? "FAULT: is down" : "is back");
	world.result->counters[C_store_outages] += bucket.faults.down;
	sim_at(&world.sim, e, random_between(10 * MS, bucket.faults.down && one_in(3) ? 6 * SECONDS : 3 * SECONDS));
}

static void lose_manifest(struct sim_event *e)
{
	for (uint32_t i = 0, first = random_below(bucket.n + 1); i < bucket.n && !copy_is_this_process(); i++) {
		const char *key = bucket.objects[(first + i) % bucket.n]->key;

		if (strstr(key, ".manifest")) {
			count(manifests_lost);
			objects_lose(objects_original(key)->key, one_in(3));
			break;
		}
	}
	sim_at(&world.sim, e, random_between(10 * MS, 4 * SECONDS));
}

static void choose_store_faults(void)
{
	struct sim_store_faults *f = &tiers.stormy;

	bucket.faults.delay_us_max = one_in(3) ? 50 * MS : 2 * MS;
	bucket.faults.timeout_us = TIMEOUT_US;
	*f = tiers.calm = bucket.faults;
	f->slow_ppm = sometimes(50000);
	f->slow_us_max = f->late_us_max = 1500 * MS;
	f->error_ppm = sometimes(150000);
	f->lost_response_ppm = sometimes(100000);
	f->late_ppm = sometimes(100000);
	f->silent_ppm = sometimes(20000);
	f->wrong_bytes_ppm = sometimes(100000);
	f->short_list_ppm = sometimes(500000);
	tiers.has_outages = one_in(3);
	tiers.outage.run = toggle_outage;
	tiers.loss.run = lose_manifest;
}

void tiers_forbid_changes(const char *reason)
{
	tiers.forbidden = reason;
}

static void count_unlisted_claim(void)
{
	static uint64_t second, puts;

	count(unlisted_claims);
	puts = second == world.sim.now_us / SECONDS ? puts + 1 : 1;
	second = world.sim.now_us / SECONDS;
	if (puts > (uint64_t)CLAIMS_PER_SECOND_MAX * world.n_brokers)
		violation("BACKS-OFF", "a claim that the store does not list is put %d times in a second", (int)puts);
}

/* A restored cluster may still store a claim that its quorum had decided on. */
static void submit_guarded(struct store *store, struct store_op *op)
{
	struct store *inner = &((struct guarded_port *)store)->port.store;
	bool is_change = op->action == STORE_PUT || op->action == STORE_DELETE;

	copy_end_if_too_early();
	if (op->action == STORE_PUT && bucket.faults.unlisted && strstr(op->key, bucket.faults.unlisted))
		count_unlisted_claim();
	if (is_change && tiers.forbidden && !backups.has_struck && !strstr(op->key, ".claim") &&
	    ((struct guarded_port *)store)->port.bucket == &bucket)
		violation("TIER-9", "%s %s %s", tiers.forbidden, op->action == STORE_PUT ? "stores" : "deletes",
			  op->key);
	if (is_change && copy_is_this_process() && !sim_store_find(&bucket, op->key) && op->action == STORE_PUT)
		violation("TIER-9", "%s claims the store with %s", tiers.forbidden, op->key);
	inner->calls->submit(inner, op);
}

static void cancel_guarded(struct store *store, struct store_op *op)
{
	struct store *inner = &((struct guarded_port *)store)->port.store;

	inner->calls->cancel(inner, op);
}

struct store *tiers_open_store(struct child *c)
{
	static const struct store_calls calls = { submit_guarded, cancel_guarded };

	if (c->proc != PROC_TIER)
		return NULL;
	struct guarded_port *guarded = mem_alloc(sizeof *guarded);

	guarded->store.calls = &calls;
	(void)sim_store_port_init(&guarded->port, mishaps_misdirect(c->broker) ? &wrong_bucket : &bucket,
				  &c->process.host->loop, &c->process.disk.disk);
	return &guarded->store;
}

const char *tiers_choose(void)
{
	static char settings[400];

	tiers.has_store = one_in(2) || backups.is_used;
	if (!tiers.has_store)
		return "";
	sim_store_init(&bucket, &world.sim, &machine_memory);
	sim_store_init(&wrong_bucket, &world.sim, &machine_memory);
	objects_watch();
	choose_store_faults();
	tier_manifest_segments = one_in(3) ? TIER_MANIFEST_SEGMENTS : (uint32_t)random_between(1, 5);
	tier_run_bytes = 200U << random_below(8);
	const char *of_backups = backups_settings();
	const char *skips_tiered = one_in(4) ? "false" : "true";

	snprintf(settings, sizeof settings, "remote.log.storage.system.enable=true\nrsm.config.storage.root=/store\n"
					    "remote.log.sweep.interval.ms=2000\nrsm.config.fetch.chunk.cache.size=%d\n"
					    "follower.fetch.last.tiered.offset.enable=%s\n%s",
		 one_in(2) ? 200000 : 50000000,
		 skips_tiered, of_backups);
	return settings;
}

/* ---- topics ---- */

void tiers_choose_topic(struct topic *t)
{
	t->tiered = tiers.has_store && !t->compacted && !one_in(5);
	if (!t->tiered)
		return;
	t->tiered_later = one_in(4);
	t->tiering_changes = one_in(4);
	if (t->segment_ms < 0)
		t->segment_ms = (int32_t)random_between(100, one_in(2) ? 500 : 2000);
	if (t->retention_ms > 0 && one_in(2))	/* long enough for records to expire in the store */
		t->retention_ms = (int32_t)random_between(3000, 10000);
	trace("world", "topic %s is tiered: later=%d changes=%d", t->name, t->tiered_later, t->tiering_changes);
}

static config_change local_retention(void)
{
	static const config_change choices[] = {
		{ STR("local.retention.bytes"), CONFIG_SET, STR("0") },
		{ STR("local.retention.bytes"), CONFIG_SET, STR("2000") },
		{ STR("local.retention.ms"), CONFIG_SET, STR("100") },
	};

	return choices[random_below(sizeof choices / sizeof *choices)];
}

int32_t tiers_topic_configs(const struct topic *t, struct create_topics_request_creatable_topic_config *ret)
{
	if (!t->tiered || t->tiered_later)
		return 0;
	config_change local = local_retention();

	ret[0] = (struct create_topics_request_creatable_topic_config){ STR("remote.storage.enable"), STR("true") };
	ret[1] = (struct create_topics_request_creatable_topic_config){ local.name, local.value };
	return 2;
}

/* ---- the operator ---- */

static void alter(const struct topic *t, config_change *changes, int32_t n)
{
	struct incremental_alter_configs_request_alter_configs_resource resource = {
		RESOURCE_TOPIC, str_of(t->name), changes, n,
	};

	trace("tier.operator", "sets %.*s=%.*s of %s", changes->name.len, changes->name.p, changes->value.len,
	      changes->value.p, t->name);
	client_send(&tiers.operator, KAFKA_INCREMENTAL_ALTER_CONFIGS,
		    &(struct incremental_alter_configs_request){ &resource, 1, false });
}

void tiers_send(int16_t key, const void *request)
{
	client_send(&tiers.operator, key, request);
}

bool tiers_silence(const struct client *c)
{
	return copy_is_this_process() && c != &tiers.operator;
}

void tiers_enable(const struct topic *t)
{
	config_change changes[] = { { STR("remote.storage.enable"), CONFIG_SET, STR("true") },
				    { STR("remote.log.copy.disable"), CONFIG_SET, STR("false") }, local_retention() };

	alter(t, changes, 3);
}

static void disable(const struct topic *t)
{
	config_change changes[] = { { STR("remote.storage.enable"), CONFIG_SET, STR("false") },
				    { STR("remote.log.delete.on.disable"), CONFIG_SET, STR("true") } };

	alter(t, changes, 2);
}

/* Also resets the local retention, which must not exceed the total one, nor differ while uploads are stopped. */
static void set_with_default_local_retention(const struct topic *t, struct str name, struct str value)
{
	config_change changes[] = { { name, CONFIG_SET, value }, { STR("local.retention.ms"), CONFIG_SET, STR("-2") },
				    { STR("local.retention.bytes"), CONFIG_SET, STR("-2") } };

	alter(t, changes, 3);
}

static bool has_expiring_records(const struct topic *t)
{
	const char *retention = meta_conf_get(world.meta, "topics", str_of(t->name), "retention.bytes");

	return retention && strcmp(retention, "0") == 0;
}

/* Somebody tidies up staging. */
static void tidy_up(const struct topic *t)
{
	struct delete_topics_request_delete_topic_state topic = { .name = str_of(t->name) };

	count(copy_deletions);
	if (one_in(2))
		set_with_default_local_retention(t, STR("retention.bytes"), STR("0"));
	else
		tiers_send(KAFKA_DELETE_TOPICS,
			   &(struct delete_topics_request){ .topics = &topic, .topics_n = 1, .timeout_ms = 2000 });
}

static void send_request(struct loop_timer *timer)
{
	const struct topic *t = &world.topics[random_below(world.n_topics)];
	bool uploads = tiers_is_set(t, "remote.storage.enable") && !tiers_is_set(t, "remote.log.copy.disable");

	client_set_timer(&tiers.operator, timer,
			 random_between(0, world.phase > PHASE_FAULTS ? 200 * MS : one_in(2) ? 50 * MS : 3 * SECONDS));
	if (!tiers.operator.ready || tiers.operator.sent != tiers.operator.received || backups.has_struck)
		return;
	if (copy_is_this_process()) {
		if (one_in(3))
			tidy_up(t);
		return;
	}
	if (mishaps_follow_advice() || !t->tiered)
		return;
	if (tiers.expiring && !has_expiring_records(t))
		set_with_default_local_retention(t, STR("retention.bytes"), STR("0"));
	else if (world.phase != PHASE_FAULTS || (uploads && !t->tiering_changes))
		return;
	else if (!uploads)
		tiers_enable(t);
	else if (one_in(2))
		disable(t);
	else
		set_with_default_local_retention(t, STR("remote.log.copy.disable"), STR("true"));
}

static void on_response(struct client *c, int16_t key, const void *response)
{
	(void)key, (void)response;	/* what counts is what the quorum commits */
	if (one_in(3))
		client_reconnect(c);
}

static void on_ready(struct client *c)
{
	(void)c;
}

static void start_operator(void)
{
	static const struct client_calls calls = { .on_ready = on_ready, .on_response = on_response };

	tiers.operator.calls = &calls;
	snprintf(tiers.operator.name, sizeof tiers.operator.name, "tier.operator");
	client_start(&tiers.operator, 0);
	tiers.next.fire = send_request;
	client_set_timer(&tiers.operator, &tiers.next, 0);
}

/* ---- phases ---- */

void tiers_calm_store(void)
{
	bucket.faults = tiers.calm;
	sim_cancel(&world.sim, &tiers.outage);
	sim_cancel(&world.sim, &tiers.loss);
}

void tiers_on_phase(void)
{
	if (!tiers.has_store)
		return;
	mishaps_on_phase();
	if (world.phase == PHASE_OUTAGE && tiers.has_outages) {	/* TIER-7: all clients must be served meanwhile */
		trace("store", "FAULT: is down, and stays so");
		bucket.faults.down = true;
	} else if (world.phase == PHASE_OUTAGE && tiers.stormy.short_list_ppm > 0) {
		trace("store", "FAULT: lists no new claims");
		bucket.faults.unlisted = ".claim";
	} else if (world.phase == PHASE_FAULTS) {
		bucket.faults = tiers.stormy;
		if (tiers.has_outages)
			sim_at(&world.sim, &tiers.outage, random_between(0, 4 * SECONDS));
		if (one_in(3) && !backups.is_used)	/* those seeds lose objects of the backup */
			sim_at(&world.sim, &tiers.loss, random_between(0, 4 * SECONDS));
		start_operator();
	} else if (world.phase == PHASE_RECOVERY) {
		tiers_calm_store();
	}
}

/* A long backlog of tiny segments takes its time with a slow store. It must reach ever lower marks. */
static void extend_deadline_for_backlog(void)
{
	int64_t backlog = tiers_backlog();

	if (backlog < tiers.least_backlog)
		world.phase_since_us = world.progress_us = world.sim.now_us;
	if (backlog > 0 && (tiers.least_backlog == 0 || backlog < tiers.least_backlog))
		tiers.least_backlog = backlog;
	else if (backlog == 0 && tiers.least_backlog > 0)
		tiers.least_backlog = -1;
}

const char *tiers_unfinished(void)
{
	static char what[STORE_KEY_BYTES + 40];

	if (!tiers.has_store)
		return NULL;
	const char *unsettled = tiers.expiring ? NULL : tiers_unsettled();

	extend_deadline_for_backlog();
	if (unsettled || (!tiers.expiring && (unsettled = mishaps_unresolved()) != NULL))
		return unsettled;
	const char *object = tiers_find_object();

	if (!object)
		return NULL;
	if (!tiers.expiring) {
		trace("world", "all records of tiered topics expire");
		world.phase_since_us = world.progress_us = world.sim.now_us;
		for (struct topic *t = world.topics; t < world.topics + world.n_topics; t++)
			t->retention_ms = t->tiered ? 0 : t->retention_ms;
	}
	tiers.expiring = true;
	snprintf(what, sizeof what, "the store still has %s", object);
	return what;
}
