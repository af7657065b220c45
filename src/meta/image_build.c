/* image_build.c - makes the block of image.h from the mirror. */
#include "base/array.h"
#include "base/assert.h"
#include "base/mem.h"
#include "base/strings.h"
#include "meta/backups.h"
#include "meta/balancing.h"
#include "meta/block.h"
#include "meta/dead_letters.h"
#include "meta/group_config.h"
#include "meta/directories.h"
#include "meta/file_retention.h"
#include "meta/level.h"
#include "meta/origin.h"
#include "meta/mirrors.h"
#include "meta/spares/spares.h"
#include "meta/subscription.h"
#include "meta/state.h"

struct selection {			/* the topics that a block has, and where the others are */
	struct meta_topic **topics;
	struct block_run *runs;
	uint32_t topics_n, parts_n, numbers_n, runs_n, all_topics_n, all_parts_n;
	uint64_t base_gen;		/* 0: it has all */
};

static bool complete(const struct meta_topic *t)
{
	if (t->version < 0)
		return false;
	for (int32_t i = 0; i < t->parts_n; i++)
		if (t->parts[i].version < 0)
			return false;
	return t->parts_n > 0;
}

static int64_t number(const struct meta *m, const struct conf *c, int32_t self, struct str topic, int32_t rf,
		      const char *name)
{
	char room[META_VALUE_MAX];
	enum meta_source src;
	const struct conf_def *d = conf_topic_def(str_of(name));
	int64_t v = 0;
	bool b;

	must(d != NULL);
	if (!meta_topic_value(m, c, self, topic, rf, d, room, &src))
		return -1;
	if (d->type == CONF_BOOLEAN)
		return conf_parse_bool(str_of(room), &b) && b;
	return conf_parse_int(str_of(room), &v) ? v : -1;
}

/* A setting of this broker that is an int and has a default. */
static uint64_t own_long(const struct meta *m, const struct conf *c, int32_t self, const char *name)
{
	struct meta_value v[META_CHAIN_MAX];
	int64_t n = 0;

	must(meta_broker_chain(m, c, self, conf_def(str_of(name)), v) > 0);
	return conf_parse_int(str_of(v[0].value), &n) ? (uint64_t)n : 0;
}

static uint32_t own_number(const struct meta *m, const struct conf *c, int32_t self, const char *name)
{
	return (uint32_t)own_long(m, c, self, name);
}

/* Position of a text setting's value in a list of words. */
static uint8_t word(const struct meta *m, const struct conf *c, int32_t self, struct str topic, const char *name,
		    const char *const *words, uint8_t n)
{
	char room[META_VALUE_MAX];
	enum meta_source src;

	if (meta_topic_value(m, c, self, topic, 1, conf_topic_def(str_of(name)), room, &src))
		for (uint8_t i = 0; i < n; i++)
			if (str_is(conf_trim(str_of(room)), words[i]))
				return i;
	return 0;
}

/* A setting between 0 and 1, in millionths. */
static uint32_t share(const struct meta *m, const struct conf *c, int32_t self, struct str topic, const char *name)
{
	char room[META_VALUE_MAX];
	enum meta_source src;
	double v;

	if (!meta_topic_value(m, c, self, topic, 1, conf_topic_def(str_of(name)), room, &src) ||
	    !conf_parse_double(str_of(room), &v) || v < 0)
		return 0;
	return v < 1 ? (uint32_t)(v * 1e6) : 1000000;
}

static uint8_t cleanup(const struct meta *m, const struct conf *c, int32_t self, struct str topic)
{
	char room[META_VALUE_MAX];
	enum meta_source src;
	struct str one;
	uint8_t bits = 0;

	if (meta_topic_value(m, c, self, topic, 1, conf_topic_def(STR("cleanup.policy")), room, &src))
		for (int32_t at = 0; conf_list_next(str_of(room), &at, &one);)
			bits |= str_is(one, "delete") ? CLEANUP_DELETE : CLEANUP_COMPACT;
	struct longer_retention longer = file_retention_find_longer(m, c, self, FILE_RETENTION_POLICY);

	if (longer.exists && src != META_TOPIC)
		return (uint8_t)longer.value;
	return bits;
}

/*
 * Kafka's flush settings limit what may be unsynced. Every durability class but "replicated" syncs without delay and
 * so keeps any such limit. With a limit of nothing, Kafka syncs on every replica before it responds.
 */
static void apply_flush_limits(int64_t messages, int64_t ms, struct image_conf *r)
{
	enum { REPLICATED, QUORUM, ALL };	/* enum part_durability */
	bool limited = (messages > 0 && messages < INT64_MAX) || (ms >= 0 && ms < INT64_MAX);

	r->sync_each_append = messages == 1 || ms == 0;
	if (r->sync_each_append)
		r->durability = ALL;
	else if (limited && r->durability == REPLICATED)
		r->durability = QUORUM;
}

static int64_t unless(int64_t value, int64_t special, int64_t replacement)
{
	return value == special ? replacement : value;
}

static void tier_conf(const struct meta *m, const struct conf *c, int32_t self, struct str t, struct image_conf *r)
{
	r->tiered = number(m, c, self, t, 1, "remote.storage.enable") == 1;
	if (!r->tiered)
		return;
	/* A broker's default may change under a tiered topic. Compaction would then rewrite what is in the store. */
	r->cleanup = r->cleanup & CLEANUP_DELETE;
	r->copy_disabled = number(m, c, self, t, 1, "remote.log.copy.disable") == 1;
	r->local_retention_ms = unless(number(m, c, self, t, 1, "local.retention.ms"), -2, r->retention_ms);
	r->local_retention_bytes = unless(number(m, c, self, t, 1, "local.retention.bytes"), -2, r->retention_bytes);
	r->copy_lag_ms = unless(number(m, c, self, t, 1, "remote.copy.lag.ms"), -1, r->local_retention_ms);
	r->copy_lag_bytes = unless(number(m, c, self, t, 1, "remote.copy.lag.bytes"), -1, r->local_retention_bytes);
}

/* After a restore of the quorum, the settings of the copy may delete what the lost ones kept. */
static bool is_cleanup_paused(const struct meta *m, const struct conf *c, int32_t self)
{
	struct meta_value v[META_CHAIN_MAX];
	bool paused = false;

	return meta_restore_is_open(&m->restore) ||
	       (meta_broker_chain(m, c, self, conf_def(STR(META_CLEANUP_PAUSED)), v) > 0 &&
		conf_parse_bool(str_of(v[0].value), &paused) && paused);
}

static void topic_conf(const struct meta *m, const struct conf *c, int32_t self, struct str t, int32_t rf,
		       struct image_conf *r)
{
	static const char *const codecs[] = { "uncompressed", "gzip", "snappy", "lz4", "zstd", "producer" };
	static const char *const level[] = { NULL, "compression.gzip.level", NULL, "compression.lz4.level",
					     "compression.zstd.level" };
	static const char *const stamps[] = { "CreateTime", "LogAppendTime" };
	static const char *const classes[] = { "replicated", "quorum", "all" };

	memset(r, 0, sizeof *r);
	r->retention_ms = number(m, c, self, t, rf, "retention.ms");
	r->retention_bytes = number(m, c, self, t, rf, "retention.bytes");
	r->segment_bytes = number(m, c, self, t, rf, "segment.bytes");
	r->segment_ms = number(m, c, self, t, rf, "segment.ms");
	r->segment_jitter_ms = number(m, c, self, t, rf, "segment.jitter.ms");
	r->max_message_bytes = number(m, c, self, t, rf, "max.message.bytes");
	r->timestamp_before_max_ms = number(m, c, self, t, rf, "message.timestamp.before.max.ms");
	r->timestamp_after_max_ms = number(m, c, self, t, rf, "message.timestamp.after.max.ms");
	r->delete_retention_ms = number(m, c, self, t, rf, "delete.retention.ms");
	r->min_compaction_lag_ms = number(m, c, self, t, rf, "min.compaction.lag.ms");
	r->max_compaction_lag_ms = number(m, c, self, t, rf, "max.compaction.lag.ms");
	r->min_dirty_ppm = share(m, c, self, t, "min.cleanable.dirty.ratio");
	r->max_decompressed_bytes = (uint32_t)number(m, c, self, t, rf, "max.decompressed.message.bytes");
	r->producer_age_ms = own_number(m, c, self, "producer.id.expiration.ms");
	r->min_isr = (int32_t)number(m, c, self, t, rf, "min.insync.replicas");
	r->index_interval_bytes = (int32_t)number(m, c, self, t, rf, "index.interval.bytes");
	r->timestamp_type = word(m, c, self, t, "message.timestamp.type", stamps, 2);
	r->durability = word(m, c, self, t, "durability", classes, 3);
	apply_flush_limits(number(m, c, self, t, rf, "flush.messages"), number(m, c, self, t, rf, "flush.ms"), r);
	r->compression = word(m, c, self, t, "compression.type", codecs, 6);
	if (r->compression < 5 && level[r->compression])
		r->compression_level = (int32_t)number(m, c, self, t, rf, level[r->compression]);
	if (r->compression == 5)
		r->compression = 255;
	r->cleanup = cleanup(m, c, self, t);
	r->unclean_election = number(m, c, self, t, rf, "unclean.leader.election.enable") == 1;
	r->cleanup_paused = is_cleanup_paused(m, c, self);
	if (r->cleanup_paused) {
		r->retention_ms = r->retention_bytes = -1;
		r->min_compaction_lag_ms = r->max_compaction_lag_ms = INT64_MAX;
	}
	tier_conf(m, c, self, t, r);
	r->backed_up = number(m, c, self, t, 1, "backup.enable") == 1;
	r->retention_paused_until_ms = number(m, c, self, t, 1, "retention.paused.until.ms");
	r->transaction_warning_ms = number(m, c, self, t, 1, "transaction.warning.ms");
}

/* The same out of what was kept. A topic's replicas count only for the default of min.insync.replicas. */
const struct image_conf *meta_topic_conf(struct meta *m, const struct conf *c, int32_t self, struct meta_topic *t)
{
	/* The agent asks for each partition. A change or removal of the topic's own settings clears this stamp. */
	if (t->conf_stamp == m->conf_stamp)
		return &t->conf;
	int32_t rf = meta_replication_factor(&t->parts[0]);
	bool own = meta_conf(m, "topics", str_of(t->name)) != NULL;
	struct image_conf *kept = own ? &t->conf : &m->plain[rf];
	uint64_t *stamp = own ? &t->conf_stamp : &m->plain_stamp[rf];

	if (*stamp != m->conf_stamp) {
		topic_conf(m, c, self, str_of(t->name), rf, kept);
		*stamp = m->conf_stamp;
	}
	return kept;
}

struct image_conf meta_resolve_topic_conf(const struct meta *m, const struct conf *c, int32_t self,
					  const struct meta_topic *t)
{
	struct image_conf conf;

	topic_conf(m, c, self, str_of(t->name), meta_replication_factor(&t->parts[0]), &conf);
	return conf;
}

static bool is_known(const struct meta_broker *b)
{
	return b->registered || b->state.present;
}

static void add_run(struct selection *s, uint32_t base_first)
{
	if ((s->runs_n & (s->runs_n - 1)) == 0)
		s->runs = mem_resize(s->runs, ((size_t)s->runs_n * 2 + 1) * sizeof *s->runs);
	s->runs[s->runs_n++] = (struct block_run){ .first = s->all_topics_n, .base_first = base_first,
						   .own_first = s->topics_n };
}

static void select_from_base(struct selection *s, uint32_t base_idx)
{
	const struct block_run *last = &s->runs[s->runs_n - 1];

	if (last->own_first != s->topics_n || last->base_first + last->base_n != base_idx)
		add_run(s, base_idx);
	s->runs[s->runs_n - 1].base_n++;
}

static void select_own(struct selection *s, struct meta_topic *t)
{
	s->topics[s->topics_n++] = t;
	s->parts_n += (uint32_t)t->parts_n;
	for (const struct meta_part *p = t->parts; p < array_end(t->parts, t->parts_n); p++)
		s->numbers_n += (uint32_t)(p->replicas.n + p->isr.n + p->elr.n + p->last_known_elr.n);
}

static struct selection select_topics(const struct meta *m, uint64_t base_gen)
{
	struct selection s = { .topics = mem_resize(NULL, (m->topics_n + 1) * sizeof(struct meta_topic *)),
			       .base_gen = base_gen };

	add_run(&s, 0);
	for (uint32_t i = 0; i < m->topics_n; i++) {
		struct meta_topic *t = m->topics[i];

		if (base_gen != 0 && t->base_rank != 0)
			select_from_base(&s, t->base_rank - 1);
		else if (complete(t))
			select_own(&s, t);
		else
			continue;
		s.all_topics_n++;
		s.all_parts_n += (uint32_t)t->parts_n;
	}
	return s;
}

static void release_selection(struct selection *s)
{
	mem_free(s->topics);
	mem_free(s->runs);
}

static void align(struct buf *b)
{
	while (b->len % 8 && !b->bad)
		buf_u8(b, 0);
}

/* Zeroed room for n records; its position. */
static uint64_t room(struct buf *b, uint32_t n, size_t size)
{
	align(b);
	uint64_t at = b->len;
	uint8_t *p = buf_room(b, n * size);

	if (p)
		memset(p, 0, n * size);
	return at;
}

static struct block_text put(struct buf *b, struct str s)
{
	struct block_text t = { (uint32_t)b->len, s.len };

	if (s.len > 0)
		buf_put(b, s.p, (size_t)s.len);
	return t;
}

static void put_ids(int32_t *numbers, uint32_t *n, const struct meta_ids *v)
{
	for (int32_t i = 0; i < v->n; i++)
		numbers[(*n)++] = v->v[i];
}

static void fill_parts(struct buf *b, const struct block_head *h, const struct meta_topic *t, uint32_t first,
		       uint32_t *numbers_n)
{
	struct block_part *v = (struct block_part *)(void *)(b->p + h->parts) + first;
	int32_t *numbers = (int32_t *)(void *)(b->p + h->numbers);

	for (int32_t i = 0; i < t->parts_n; i++) {
		const struct meta_part *p = &t->parts[i];

		v[i] = (struct block_part){
			.leader = p->leader, .leader_epoch = p->leader_epoch,
			.partition_epoch = p->partition_epoch, .slot = p->slot, .ids = *numbers_n,
			.replicas_n = (uint8_t)p->replicas.n, .isr_n = (uint8_t)p->isr.n,
			.elr_n = (uint8_t)p->elr.n, .last_known_elr_n = (uint8_t)p->last_known_elr.n,
			.adding_n = (uint8_t)__builtin_popcount(p->adding), .adding = p->adding,
			.offset_floor = p->offset_floor,
		};
		put_ids(numbers, numbers_n, &p->replicas);
		put_ids(numbers, numbers_n, &p->isr);
		put_ids(numbers, numbers_n, &p->elr);
		put_ids(numbers, numbers_n, &p->last_known_elr);
	}
}

/* list: "*", or "partition:broker, ..."; NULL: none. */
static void mark_throttled(struct block_part *v, int32_t n, int32_t self, const char *list, enum image_throttle side)
{
	struct str one;

	for (int32_t at = 0; list && conf_list_next(str_of(list), &at, &one);) {
		const char *colon = memchr(one.p, ':', (size_t)one.len);
		int32_t split = colon ? (int32_t)(colon - one.p) : 0;
		int64_t partition, broker;

		for (int32_t i = 0; i < n && str_is(one, "*"); i++)
			v[i].throttled |= (uint8_t)side;
		if (colon && conf_parse_int((struct str){ one.p, split }, &partition) && partition >= 0 &&
		    partition < n &&
		    conf_parse_int((struct str){ colon + 1, one.len - split - 1 }, &broker) && broker == self)
			v[partition].throttled |= (uint8_t)side;
	}
}

static void fill_throttles(const struct meta *m, struct buf *b, const struct block_head *h, const struct meta_topic *t,
			   uint32_t first)
{
	struct block_part *v = (struct block_part *)(void *)(b->p + h->parts) + first;
	struct str name = str_of(t->name);

	if (h->limits.leader_rate != 0)
		mark_throttled(v, t->parts_n, h->self,
			       meta_conf_get(m, "topics", name, "leader.replication.throttled.replicas"),
				       THROTTLE_LEADER);
	if (h->limits.follower_rate != 0)
		mark_throttled(v, t->parts_n, h->self,
			       meta_conf_get(m, "topics", name, "follower.replication.throttled.replicas"),
			       THROTTLE_FOLLOWER);
	for (int32_t i = 0; i < t->parts_n; i++)
		for (int32_t k = 0; t->parts[i].adding >> k != 0; k++)
			if ((t->parts[i].adding >> k & 1) && t->parts[i].replicas.v[k] == h->self &&
			    meta_balancing_owns(m, t, i))
				v[i].throttled |= THROTTLE_FOLLOWER;
}

/* 0: there is none. */
static uint64_t byte_limit(const struct meta *m, const struct conf *c, int32_t self, const char *name)
{
	struct meta_value v[META_CHAIN_MAX];
	int64_t limit;

	if (meta_broker_chain(m, c, self, conf_def(str_of(name)), v) == 0 ||
	    !conf_parse_int(str_of(v[0].value), &limit) || limit < 0 || limit == INT64_MAX)
		return 0;
	return limit > 0 ? (uint64_t)limit : 1;
}

static void sort_ids(const struct block_topic *t, uint32_t *v, uint32_t n)
{
	for (uint32_t start = n / 2, end = n; end > 1;) {	/* heap sort: no recursion, no memory */
		if (start > 0) {
			start--;
		} else {
			uint32_t x = v[--end];

			v[end] = v[0];
			v[0] = x;
		}
		for (uint32_t i = start, c; (c = 2 * i + 1) < end; i = c) {
			if (c + 1 < end && memcmp(&t[v[c]].id, &t[v[c + 1]].id, 16) < 0)
				c++;
			if (memcmp(&t[v[i]].id, &t[v[c]].id, 16) >= 0)
				break;
			uint32_t x = v[i];

			v[i] = v[c];
			v[c] = x;
		}
	}
}

static void fill_restore(const struct meta *m, const struct meta_topic *t, struct buf *b, struct block_topic *o)
{
	const struct meta_operation *node = meta_operation_by_name(m, str_of(t->name));
	struct arena arena;

	o->is_closing = meta_operation_is_closing(m, t);
	o->is_sealed = o->is_closing && node && node->op.is_sealed;
	arena_init(&arena, 4096, SIZE_MAX);
	const struct meta_origin origin = meta_find_origin(m, t, &arena);

	o->origin = origin.facts;
	if (origin.ends.len > 0)
		o->origin_ends = put(b, str_of_bytes(origin.ends));
	if (origin.earlier_gaps.len > 0)
		o->earlier_gaps = put(b, str_of_bytes(origin.earlier_gaps));
	arena_release(&arena);
}

static void fill_topics(struct meta *m, const struct conf *c, int32_t self, struct buf *b,
			const struct block_head *h, const struct selection *s)
{
	uint32_t n = 0, parts = 0, numbers = 0;

	while (n < s->topics_n) {
		struct meta_topic *t = s->topics[n];
		struct block_topic o = { .id = t->id, .first = parts, .partitions = t->parts_n };

		o.name = put(b, str_of(t->name));
		o.internal = meta_topic_internal(str_of(t->name));
		o.mirror_state = t->mirror.state;
		o.mirror_record = put(b, (struct str){ (const char *)t->mirror.record.p, t->mirror.record.len });
		o.directory = t->directory ? put(b, str_of(t->directory)) : o.name;
		fill_restore(m, t, b, &o);
		o.conf = *meta_topic_conf(m, c, self, t);
		if (str_is(str_of(t->name), "__consumer_offsets"))	/* a committed offset is not old by its age */
			o.conf.cleanup = CLEANUP_COMPACT;
		if (b->bad)
			return;
		((struct block_topic *)(void *)(b->p + h->topics))[n] = o;
		((uint32_t *)(void *)(b->p + h->by_id))[n] = n;
		fill_parts(b, h, t, parts, &numbers);
		fill_throttles(m, b, h, t, parts);
		parts += (uint32_t)t->parts_n;
		n++;
	}
	sort_ids((const void *)(b->p + h->topics), (uint32_t *)(void *)(b->p + h->by_id), n);
}

static void fill_brokers(const struct meta *m, struct buf *b, struct block_head *h)
{
	uint32_t n = 0, eps = 0;

	h->controller = -1;
	for (uint32_t i = 0; i < m->brokers_n; i++) {
		const struct meta_broker *o = &m->brokers[i];

		if (!is_known(o))
			continue;
		struct block_broker v = {
			.epoch = o->registered ? o->epoch : 0, .id = o->id, .fenced = !meta_broker_alive(o),
			.cut_off = o->cut_off, .role = (uint8_t)meta_broker_role(m, o->id),
			.first = eps, .endpoints = (uint32_t)o->ep_n,
		};
		v.rack = put(b, str_of(o->rack));
		for (int k = 0; k < o->ep_n; k++) {
			struct block_endpoint e = { .port = o->ep[k].port };

			e.is_inter_broker = o->registered && o->details.inter_broker == k + 1;
			e.listener = put(b, str_of(o->ep[k].listener));
			e.host = put(b, str_of(o->ep[k].host));
			if (b->bad)
				return;
			((struct block_endpoint *)(void *)(b->p + h->endpoints))[eps++] = e;
		}
		if (b->bad)
			return;
		((struct block_broker *)(void *)(b->p + h->brokers))[n++] = v;
		if (h->controller < 0 && meta_broker_alive(o))
			h->controller = o->id;
	}
}

/* Null: these are not a group's settings. */
static struct str group_key(const struct meta_conf *c)
{
	return strncmp(c->key, "groups/", 7) == 0 && c->kv_n > 0 ? str_of(c->key + 7) : STR_NULL;
}

/* -1: the group has no value of its own. */
static int64_t group_number(const struct meta *m, struct str key, const char *name)
{
	const char *text = meta_conf_get(m, "groups", key, name);
	int64_t number;

	if (text && conf_parse_int(conf_trim(str_of(text)), &number) && number >= 0)
		return number;
	return -1;
}

static int32_t group_setting(const struct meta *m, struct str key, const char *name)
{
	int64_t ms = group_number(m, key, name);

	return ms > 0 && ms <= INT32_MAX ? (int32_t)ms : 0;
}

static struct image_group group_settings(const struct meta *m, struct str key)
{
	const char *reset = meta_conf_get(m, "groups", key, GROUP_CONFIG_RESET);
	const char *isolation = meta_conf_get(m, "groups", key, GROUP_CONFIG_ISOLATION);
	const char *renew = meta_conf_get(m, "groups", key, GROUP_CONFIG_RENEW);
	const char *delay = meta_conf_get(m, "groups", key, GROUP_CONFIG_DELAY);
	bool enabled = true;
	struct image_group g = {
		.session_ms = group_setting(m, key, GROUP_CONFIG_SESSION),
		.heartbeat_ms = group_setting(m, key, GROUP_CONFIG_HEARTBEAT),
		.share_session_ms = group_setting(m, key, GROUP_CONFIG_SHARE_SESSION),
		.share_heartbeat_ms = group_setting(m, key, GROUP_CONFIG_SHARE_HEARTBEAT),
		.lock_ms = group_setting(m, key, GROUP_CONFIG_LOCK),
		.delivery_limit = group_setting(m, key, GROUP_CONFIG_DELIVERY_LIMIT),
		.record_locks = group_setting(m, key, GROUP_CONFIG_RECORD_LOCKS),
		.read_committed = isolation && str_is(conf_trim(str_of(isolation)), "read_committed"),
		.renew_disabled = renew && conf_parse_bool(conf_trim(str_of(renew)), &enabled) && !enabled,
	};

	if (reset)
		group_config_parse_reset(str_of(reset), &g.reset, &g.reset_ms);
	if (delay)
		group_config_parse_delay(str_of(delay), &g.delay_warning_ms);
	return g;
}

static void put_streams_config(const struct meta *m, struct str key, struct buf *b, struct block_group *g)
{
	g->streams = (struct streams_config){
		.session_ms = group_number(m, key, STREAMS_CONFIG_SESSION),
		.heartbeat_ms = group_number(m, key, STREAMS_CONFIG_HEARTBEAT),
		.standbys = group_number(m, key, STREAMS_CONFIG_STANDBYS),
		.initial_delay_ms = group_number(m, key, STREAMS_CONFIG_INITIAL_DELAY),
		.task_offset_interval_ms = group_number(m, key, STREAMS_CONFIG_OFFSET_INTERVAL),
		.acceptable_lag = group_number(m, key, STREAMS_CONFIG_ACCEPTABLE_LAG),
	};
	g->streams_rack_tags = put(b, str_of(meta_conf_get(m, "groups", key, STREAMS_CONFIG_RACK_TAGS)));
}

static bool is_true(const char *text)
{
	bool value;

	return text && conf_parse_bool(conf_trim(str_of(text)), &value) && value;
}

/* An author that cannot be decoded is empty, which is allowed nothing. */
static struct block_text put_author(struct buf *b, const char *encoded)
{
	struct block_text author = put(b, encoded ? str_of(encoded) : STR_NULL);

	if (b->bad || author.len < 0)
		return author;
	char *text = (char *)b->p + author.at;
	struct str decoded = percent_decode((struct str){ text, author.len }, text);

	author.len = decoded.len < 0 ? 0 : decoded.len;
	return author;
}

static struct block_dead_letters put_dead_letters(const struct meta *m, const struct conf *c, int32_t self,
						  struct str key, struct buf *b)
{
	const char *stored = meta_conf_get(m, "groups", key, DEAD_LETTERS_TOPIC);
	struct str topic = conf_trim(str_of(stored ? stored : ""));
	struct block_dead_letters letters = { .copies = is_true(meta_conf_get(m, "groups", key, DEAD_LETTERS_COPY)) };
	struct meta_value v[META_CHAIN_MAX];

	if (topic.len == 0)
		return (struct block_dead_letters){ 0 };
	letters.topic = put(b, topic);
	letters.topic_enabled = meta_topic(m, topic) && is_true(meta_conf_get(m, "topics", topic, DEAD_LETTERS_ENABLE));
	letters.topic_author = put_author(b, meta_conf_get(m, "groups", key, DEAD_LETTERS_TOPIC_AUTHOR));
	letters.copy_author = put_author(b, meta_conf_get(m, "groups", key, DEAD_LETTERS_COPY_AUTHOR));
	must(meta_broker_chain(m, c, self, conf_def(STR(DEAD_LETTERS_AUTO_CREATE)), v) > 0);
	letters.auto_create = is_true(v[0].value);
	return letters;
}

static struct block_text put_dead_letters_prefix(const struct meta *m, const struct conf *c, int32_t self,
						 struct buf *b)
{
	struct meta_value v[META_CHAIN_MAX];

	must(meta_broker_chain(m, c, self, conf_def(STR(DEAD_LETTERS_PREFIX)), v) > 0);
	return put(b, conf_trim(str_of(v[0].value)));
}

static void fill_groups(const struct meta *m, const struct conf *c, struct buf *b, const struct block_head *h)
{
	for (uint32_t i = 0, n = 0; i < m->confs_n; i++) {
		struct str key = group_key(m->confs[i]);

		if (key.len < 0)
			continue;
		struct block_group g = { .key = put(b, key), .conf = group_settings(m, key) };

		put_streams_config(m, key, b, &g);
		g.dead_letters = put_dead_letters(m, c, h->self, key, b);
		if (b->bad)
			return;
		((struct block_group *)(void *)(b->p + h->groups))[n++] = g;
	}
}

static void fill_tier_limits(const struct meta *m, const struct conf *c, int32_t self, struct image_limits *limits)
{
	struct meta_value v[META_CHAIN_MAX];
	bool on = false;

	must(meta_broker_chain(m, c, self, conf_def(STR("follower.fetch.last.tiered.offset.enable")), v) > 0);
	limits->starts_at_tier_end = conf_parse_bool(str_of(v[0].value), &on) && on;
	limits->tier_copy_rate = byte_limit(m, c, self, "remote.log.manager.copy.max.bytes.per.second");
	limits->tier_fetch_rate = byte_limit(m, c, self, "remote.log.manager.fetch.max.bytes.per.second");
	limits->tier_uploads = (int64_t)own_long(m, c, self, "remote.log.manager.copier.thread.pool.size");
	limits->tier_search_timeout_ms = own_long(m, c, self, "remote.list.offsets.request.timeout.ms");
	limits->backup_retention_ms = (int64_t)own_long(m, c, self, "backup.retention.ms");
	limits->backup_interval_ms = (int64_t)own_long(m, c, self, "backup.interval.ms");
	limits->names_stamp = m->operations ? meta_names_stamp(m) : 0;
	limits->last_exchange_ms = meta_last_exchange_ms(m);
	limits->uses_tiering = m->uses_tiering || m->backups || m->operations || limits->backup_interval_ms > 0;
}

static void extend_retention(const struct meta *m, const struct conf *c, int32_t self, struct image_limits *limits)
{
	struct longer_retention offsets = file_retention_find_longer(m, c, self, FILE_RETENTION_OFFSETS);
	struct longer_retention backups = file_retention_find_longer(m, c, self, FILE_RETENTION_BACKUPS);

	if (offsets.exists && offsets.value <= INT32_MAX)
		limits->offsets_retention_ms = offsets.value * 60000;
	if (backups.exists && backups.value > 0)
		limits->backup_retention_ms = backups.value;
}

static int build_block(struct meta *m, const struct conf *c, int32_t self, struct str cluster_id, uint64_t gen,
		       const struct selection *s, struct buf *b)
{
	struct block_head h = {
		.magic = BLOCK_MAGIC, .version = BLOCK_VERSION, .head_bytes = sizeof h, .gen = gen,
		.zxid = m->image_zxid, .self = self, .topics_n = s->topics_n, .parts_n = s->parts_n,
		.numbers_n = s->numbers_n, .base_gen = s->base_gen, .runs_n = s->runs_n,
		.broker_changes = (uint32_t)m->broker_changes,
		.all_topics_n = s->all_topics_n, .all_parts_n = s->all_parts_n,
		.limits.conns = meta_conf_get(m, "brokers", STR(META_CONFIGURATION), META_CLOSED_FOR_RESTORE) ?
					0 : own_number(m, c, self, "max.connections"),
		.limits.conns_per_ip = own_number(m, c, self, "max.connections.per.ip"),
		.limits.cleaner_map_bytes = own_long(m, c, self, "log.cleaner.dedupe.buffer.size"),
		.limits.cleaner_backoff_ms = own_long(m, c, self, "log.cleaner.backoff.ms"),
		.limits.cleaner_threads = own_long(m, c, self, "log.cleaner.threads"),
		.limits.log_bytes = byte_limit(m, c, self, "log.dirs.max.bytes"),
		.limits.leader_rate = byte_limit(m, c, self, "leader.replication.throttled.rate"),
		.limits.follower_rate = byte_limit(m, c, self, "follower.replication.throttled.rate"),
	};

	fill_tier_limits(m, c, self, &h.limits);
	extend_retention(m, c, self, &h.limits);
	for (enum feature feature = 0; feature < FEATURES_N; feature++)
		h.limits.features.lowered[feature] = meta_lowered_feature(m, feature);
	h.limits.features.has_subscriptions = subscription_count(m) > 0;
	for (uint32_t i = 0; i < m->brokers_n; i++)
		if (is_known(&m->brokers[i])) {
			h.brokers_n++;
			h.endpoints_n += (uint32_t)m->brokers[i].ep_n;
		}
	room(b, 1, sizeof h);
	h.runs = b->len;
	buf_put(b, s->runs, s->runs_n * sizeof *s->runs);
	h.topics = room(b, h.topics_n, sizeof(struct block_topic));
	h.by_id = room(b, h.topics_n, 4);
	h.parts = room(b, h.parts_n, sizeof(struct block_part));
	h.numbers = room(b, h.numbers_n, 4);
	h.brokers = room(b, h.brokers_n, sizeof(struct block_broker));
	h.endpoints = room(b, h.endpoints_n, sizeof(struct block_endpoint));
	for (uint32_t i = 0; i < m->confs_n; i++)
		h.groups_n += group_key(m->confs[i]).len >= 0;
	h.groups = room(b, h.groups_n, sizeof(struct block_group));
	if (b->bad)
		return E_LIMIT;
	fill_topics(m, c, self, b, &h, s);
	if (h.limits.follower_rate == 0)	/* only now, so that it does not apply to the topics' own lists */
		h.limits.follower_rate = meta_balancing_rate(m);
	fill_brokers(m, b, &h);
	fill_groups(m, c, b, &h);
	h.cluster_id = put(b, cluster_id);
	h.dead_letters_prefix = put_dead_letters_prefix(m, c, self, b);
	h.mirrors.at = (uint32_t)b->len;
	meta_put_mirrors(b, m);
	h.mirrors.len = (int32_t)(b->len - h.mirrors.at);
	align(b);
	if (b->bad)
		return E_LIMIT;
	h.bytes = b->len;
	memcpy(b->p, &h, sizeof h);
	return OK;
}

int meta_image(struct meta *m, const struct conf *c, int32_t self, struct str cluster_id, uint64_t gen,
	       struct buf *b)
{
	struct selection s = select_topics(m, 0);
	int err = build_block(m, c, self, cluster_id, gen, &s, b);

	for (uint32_t i = 0; i < s.topics_n; i++)
		s.topics[i]->base_rank = i + 1;
	m->base = (struct meta_base){ .gen = err == OK ? gen : 0, .conf_stamp = m->conf_stamp, .allowance = s.parts_n };
	release_selection(&s);
	return err;
}

/* Deltas only grow. A full block is due when they have together cost as much as it does. */
int meta_next_image(struct meta *m, const struct conf *c, int32_t self, struct str cluster_id, uint64_t gen,
		    struct buf *b)
{
	if (m->base.gen == 0 || m->base.conf_stamp != m->conf_stamp)
		return meta_image(m, c, self, cluster_id, gen, b);
	struct selection s = select_topics(m, m->base.gen);
	uint64_t cost = (uint64_t)s.parts_n + s.runs_n;
	int err;

	if (cost > m->base.allowance) {
		err = meta_image(m, c, self, cluster_id, gen, b);
	} else {
		m->base.allowance -= cost;
		err = build_block(m, c, self, cluster_id, gen, &s, b);
	}
	release_selection(&s);
	return err;
}
