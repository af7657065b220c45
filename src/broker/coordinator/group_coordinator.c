/* group_coordinator.c - runs the pure group coordinator (group/shard.h) on __consumer_offsets. */
#include "base/conf.h"
#include "broker/coordinator/api_group.h"
#include "group/release_format.h"

#define RENAME_RETRY_US 100000

static uint64_t now_us(const struct gproc *p)
{
	return p->env->clock->mono_us(p->env->clock);
}

/* ---- requests ---- */

struct gshard *groups_shard(struct gproc *p, struct str group, int16_t *ret_error)
{
	struct gshard *sh = coordinator_shard(&p->groups, group);

	*ret_error = coordinator_shard_error(sh);
	/* A consumer would find no offset under its topic's name, and start from the end. */
	if (sh->state == G_READY && sh->renames_us) {
		*ret_error = GE_LOAD_IN_PROGRESS;
		return NULL;
	}
	return sh->state == G_READY ? sh : NULL;
}

void groups_follow_renames(struct gproc *p)
{
	uint64_t stamp = image_limits(p->im).names_stamp;

	for (int32_t i = 0; stamp != p->names_stamp && i < p->groups.partitions; i++)
		p->groups.shards[i].renames_us = 1;
	p->names_stamp = stamp;
}

void groups_run(struct gshard *sh, struct greq *q)
{
	q->queue = NULL;
	*(sh->wait_last ? &sh->wait_last->queue : &sh->wait_first) = q;
	sh->wait_last = q;
	coordinator_pump(sh);
}

bool groups_wait_load(struct gproc *p, struct str group, struct greq *q)
{
	struct gshard *sh = coordinator_shard(&p->groups, group);

	if (sh->state != G_LOADING || now_us(p) - sh->load_us > COORDINATOR_LOAD_WAIT_US)
		return false;
	groups_run(sh, q);
	return true;
}

static void fail_queued(struct gshard *sh, int16_t error)
{
	struct greq *q = sh->wait_first;

	sh->wait_first = sh->wait_last = NULL;
	for (struct greq *next; q; q = next) {
		next = q->queue;
		api_group_fail(&sh->p->port, &q->call.call, error);
	}
}

/* ---- the state machine's operations ---- */

static void open_shard(struct gshard *sh)
{
	struct gproc *p = sh->p;

	sh->s = shard_new(&p->conf, &p->port, rng_next(&p->env->rng), sh->partition, sh->epoch);
}

static void close_shard(struct gshard *sh, int16_t error)
{
	struct shard *s = sh->s;

	sh->s = NULL;
	shard_free(s, error);
	fail_queued(sh, error);
	groups_release_held(sh);
}

static int replay(struct gshard *sh, const struct batch_head *batch, const struct batch_record *record)
{
	struct bytes key = record->key, value = release_format_read(*record, &sh->coordinator->converted);

	if (batch->attributes & BATCH_TRANSACTIONAL)
		return shard_replay_transactional(sh->s, batch->producer_id, key, value);
	return shard_replay(sh->s, key, value);
}

static void replay_marker(struct gshard *sh, int64_t producer_id, bool commit)
{
	shard_end_transaction(sh->s, producer_id, commit);
}

static void loaded(struct gshard *sh)
{
	sh->topics_us = now_us(sh->p);
	sh->renames_us = sh->p->names_stamp != 0;
	shard_loaded(sh->s);
}

static void set_time(struct gshard *sh, int64_t mono_ms, struct cluster_time time)
{
	shard_set_expiry_lag(sh->s, time.expiry_lag_ms);
	shard_now(sh->s, mono_ms, time.now_ms);
}

static struct coordinator_write pending_write(const struct gshard *sh)
{
	struct coordinator_write write = { .records = shard_write_records(sh->s) };

	write.producer_id = shard_write_producer(sh->s, &write.producer_epoch);
	return write;
}

static struct coordinator_record write_at(const struct gshard *sh, uint32_t idx)
{
	struct coordinator *c = sh->coordinator;
	struct coordinator_record r;

	shard_write_at(sh->s, idx, &r.key, &r.value);
	r.value = release_format_write(c->kafka_release, r.key, r.value, &c->converted, &r.header);
	return r;
}

static void written(struct gshard *sh, int16_t error)
{
	if (error && sh->renames_us)
		sh->renames_us = now_us(sh->p) + RENAME_RETRY_US;
	shard_written(sh->s, error);
}

static bool topic_exists(void *image, struct str topic, const struct uuid *id)
{
	struct image_topic t;

	return image_topic_by_name(image, topic, &t) && (uuid_is_zero(id) || uuid_eq(id, &t.id));
}

static bool step(struct gshard *sh)
{
	uint64_t now = now_us(sh->p);
	struct greq *q = sh->wait_first;

	if (shard_next(sh->s) <= (int64_t)(now / 1000)) {
		shard_tick(sh->s);
	} else if (sh->renames_us > now) {
		fail_queued(sh, GE_LOAD_IN_PROGRESS);
		return false;
	} else if (sh->renames_us) {
		sh->renames_us = shard_follow_renames(sh->s);
	} else if (sh->topics_us && now >= sh->topics_us) {
		sh->topics_us = shard_topics_gone(sh->s, topic_exists, sh->p->im) ? now + GROUPS_TOPICS_US : 0;
	} else if (q) {
		sh->wait_first = q->queue;
		if (!sh->wait_first)
			sh->wait_last = NULL;
		api_group_run(q, sh);
	} else {
		return false;
	}
	return true;
}

static void poll_shard(struct gshard *sh)
{
	if (sh->state == G_LOADING && now_us(sh->p) - sh->load_us > COORDINATOR_LOAD_WAIT_US)
		fail_queued(sh, GE_LOAD_IN_PROGRESS);
	if (sh->held_first)
		groups_release_held(sh);
}

static int64_t next_deadline(const struct gshard *sh)
{
	return shard_next(sh->s);
}

static const struct coordinator_ops ops = {
	.topic = "__consumer_offsets", .partitions_setting = "offsets.topic.num.partitions",
	.open = open_shard, .close = close_shard, .replay = replay, .replay_marker = replay_marker, .loaded = loaded,
	.set_time = set_time, .pending_write = pending_write, .write_at = write_at, .written = written, .step = step,
	.poll = poll_shard, .next_deadline = next_deadline,
};

/* ---- setup ---- */

static struct uuid topic_id(struct group_port *port, struct str topic)
{
	struct image_topic t;

	return image_topic_by_name(groups_process_of(port)->im, topic, &t) ? t.id : (struct uuid){ { 0 } };
}

static void group_timeouts(struct group_port *port, struct str group, struct consumer_timeouts *timeouts)
{
	struct image_group own = image_group(groups_process_of(port)->im, group);

	if (own.session_ms > 0)
		timeouts->session_ms = own.session_ms;
	if (own.heartbeat_ms > 0)
		timeouts->heartbeat_ms = own.heartbeat_ms;
}

static struct consumer_timeouts share_timeouts(struct group_port *port, struct str group)
{
	struct image_group conf = share_group_conf(groups_process_of(port), group);

	return (struct consumer_timeouts){ conf.share_session_ms, conf.share_heartbeat_ms };
}

void group_coordinator_init(struct gproc *p)
{
	struct conf *c = p->env->conf;
	int64_t compression = conf_int(c, "offsets.topic.compression.codec");

	p->port = (struct group_port){
		.reply = api_group_reply, .fail = api_group_fail, .parked = api_group_parked, .topic_id = topic_id,
		.group_timeouts = group_timeouts, .share_timeouts = share_timeouts,
	};
	p->conf = (struct shard_conf){
		.min_session_ms = (int32_t)conf_int(c, "group.min.session.timeout.ms"),
		.max_session_ms = (int32_t)conf_int(c, "group.max.session.timeout.ms"),
		.initial_delay_ms = (int32_t)conf_int(c, "group.initial.rebalance.delay.ms"),
		.new_member_ms = 300000,
		.max_size = (int32_t)conf_int(c, "group.max.size"),
		.members_bytes_max = conf_int(c, "groups.memory.bytes"),
		.metadata_max = (int32_t)conf_int(c, "offset.metadata.max.bytes"),
		.retention_ms = conf_int(c, "offsets.retention.minutes") * 60000,
		.check_ms = conf_int(c, "offsets.retention.check.interval.ms"),
		.offsets_bytes_max = conf_int(c, "offsets.memory.bytes"),
		.share.max_size = (int32_t)conf_int(c, "group.share.max.size"),
	};
	api_consumer_init(p);
	api_streams_init(p);
	coordinator_init(&p->groups, p, &ops);
	if (compression >= 0 && compression < BATCH_CODEC_N)
		p->groups.compression = (unsigned)compression;
}
