/*
 * groups_env.h - the groups process over the worker's ports in memory: its requests as frames of a worker,
 * and its answers.
 */
#ifndef UNIT_GROUPS_ENV_H
#define UNIT_GROUPS_ENV_H

#include "worker_env.h"

#include "broker/forward.h"
#include "broker/coordinator/groups.h"
#include "wire/batch.h"
#include "wire/kafka_error.h"

struct gw {
	struct we e;
	struct role_env g;
	struct net_conn *peer;
	struct arena arena;
	uint64_t next_id;
};

static inline void step(struct gw *w)
{
	env_turn(&w->e);
	if (bell_pending(w->g.bells))
		groups_wake(&w->g);
	env_turn(&w->e);
	if (bell_pending(w->g.bells))
		groups_wake(&w->g);
}

static inline void sleep_ms(struct gw *w, int ms)
{
	for (int i = 0; i < ms; i += 50) {
		w->e.now_us += 50000;
		w->e.wall_ms += 50;
		step(w);
	}
}

static inline void start(struct gw *w)
{
	cr_assert_eq(groups_start(&w->g), OK);
	groups_peer(&w->g, 7);
	w->peer = w->e.last_adopted;
	step(w);
}

static inline void up(struct gw *w, const char *delay_ms)
{
	static const struct part_id id = { .boot_id = "b", .node_id = 1, .generation = 1 };
	char err[CONF_ERR_BYTES];

	memset(w, 0, sizeof *w);
	we_up(&w->e);
	w->g = w->e.env;
	w->g.role = NULL;
	w->g.proc = PROC_GROUPS;
	w->g.bells = bell_attach(w->e.bell_mem, bell_bytes(16), PROC_GROUPS, &w->e.bell);
	cr_assert_eq(part_table_attach(w->e.mem, &id, PROC_GROUPS, &w->e.disk->port, &w->e.lock.port, "/d", NULL,
				       NULL, &w->g.table), OK);
	cr_assert_eq(conf_set(w->g.conf, STR("offsets.topic.num.partitions"), STR("4"), err), OK);
	cr_assert_eq(conf_set(w->g.conf, STR("group.initial.rebalance.delay.ms"), str_of(delay_ms), err), OK);
	arena_init(&w->arena, 4096, 16 << 20);
	start(w);
}

static inline void die(struct gw *w)
{
	for (struct net_conn *c = w->e.conns; c; c = c->next)
		if (c == w->peer || c->user == w->g.role)
			c->closing = true;
	step(w);
	groups_free(&w->g);
}

static inline void down(struct gw *w)
{
	die(w);
	part_table_free(w->g.table);
	mem_free(w->g.bells);
	arena_release(&w->arena);
	we_down(&w->e);
}

static inline void topic(struct gw *w, enum part_durability d)
{
	we_topic(&w->e, "__consumer_offsets", 4, d);
	w->e.im.zxid++;
	*bell_word(w->g.bells, BELL_IMAGE_GEN) = (uint64_t)w->e.im.zxid;
	groups_wake(&w->g);
	step(w);
}

static inline void ask(struct gw *w, int16_t key, int16_t version, const void *m)
{
	env_forward(w->peer, ++w->next_id, key, version, m);
	step(w);
}

static inline bool answer(struct gw *w, int16_t key, int16_t version, void *m)
{
	const struct kafka_api *api = kafka_api(key);
	struct buf *o = &w->peer->out;
	uint32_t head = 13 + 4;

	if (!o->len)
		return false;
	uint32_t len = be32_get(o->p) + 4;
	uint8_t *f = arena_alloc(&w->arena, len);

	memcpy(f, o->p, len);
	memmove(o->p, o->p + len, o->len - len);
	o->len -= len;
	cr_assert(f[12] == FORWARD_ANSWER || f[12] == FORWARD_ANSWER_WITHOUT_ERRORS, "status %d", f[12]);
	cr_assert_eq(be32_get(f + 13), 77);
	if (version >= api->flexible)
		head++;
	cr_assert_eq(wire_decode(api->response, version, f + head, len - head, &w->arena, m), OK);
	return true;
}

static inline void send_find(struct gw *w)
{
	struct find_coordinator_request m;
	struct str key = STR("grp");

	wire_init(&wire_find_coordinator_request, &m);
	m.coordinator_keys = &key;
	m.coordinator_keys_n = 1;
	ask(w, KAFKA_FIND_COORDINATOR, 4, &m);
}

/* -100: no answer yet. */
static inline int16_t found(struct gw *w, int32_t *ret_node)
{
	struct find_coordinator_response a;

	if (!answer(w, KAFKA_FIND_COORDINATOR, 4, &a))
		return -100;
	*ret_node = a.coordinators[0].node_id;
	return a.coordinators[0].error_code;
}

static inline int16_t find(struct gw *w, int32_t *ret_node)
{
	send_find(w);
	return found(w, ret_node);
}

static inline void commit_of(struct gw *w, struct str group, int64_t offset, int32_t generation, struct str member)
{
	struct offset_commit_request_offset_commit_request_partition parts[2] = {
		{ .partition_index = 1, .committed_offset = offset, .commit_timestamp = -1,
		   .committed_metadata = STR("note") },
		{ .partition_index = 9, .committed_offset = offset, .commit_timestamp = -1,
		   .committed_metadata = STR_NULL },
	};
	struct offset_commit_request_offset_commit_request_topic t = { .name = STR("t"), .partitions = parts,
								       .partitions_n = 2 };
	struct offset_commit_request m;

	wire_init(&wire_offset_commit_request, &m);
	m.group_id = group;
	m.member_id = member;
	m.generation_id_or_member_epoch = generation;
	m.topics = &t;
	m.topics_n = 1;
	ask(w, KAFKA_OFFSET_COMMIT, 8, &m);
}

static inline void commit(struct gw *w, int64_t offset, int32_t generation, struct str member)
{
	commit_of(w, STR("grp"), offset, generation, member);
}

static inline int16_t committed(struct gw *w)
{
	struct offset_commit_response a;

	if (!answer(w, KAFKA_OFFSET_COMMIT, 8, &a))
		return -100;
	cr_assert_eq(a.topics[0].partitions[1].error_code, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
	return a.topics[0].partitions[0].error_code;
}

static inline int64_t fetch(struct gw *w, int16_t version)
{
	struct offset_fetch_request m;
	struct offset_fetch_request_offset_fetch_request_group g;
	struct offset_fetch_response a;

	wire_init(&wire_offset_fetch_request, &m);
	wire_init(&wire_offset_fetch_request_offset_fetch_request_group, &g);
	m.group_id = g.group_id = STR("grp");
	m.topics_n = g.topics_n = -1;
	m.groups = &g;
	m.groups_n = version >= 8;
	if (version >= 8) {
		m.group_id = STR("");
		m.topics_n = 0;
	}
	ask(w, KAFKA_OFFSET_FETCH, version, &m);
	if (!answer(w, KAFKA_OFFSET_FETCH, version, &a))
		return -100;
	if (version >= 8)
		return a.groups[0].error_code ? -a.groups[0].error_code * 1000
			: a.groups[0].topics_n ? a.groups[0].topics[0].partitions[0].committed_offset : -1;
	return a.error_code ? -a.error_code * 1000
		: a.topics_n ? a.topics[0].partitions[0].committed_offset : -1;
}

#endif
