/* groups.c - the groups process: peers, requests, held answers; see groups.h. */
#include "broker/coordinator/groups.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/be.h"
#include "base/conf.h"
#include "base/minmax.h"
#include "broker/coordinator/api_txn.h"
#include "broker/coordinator/changelog_watch.h"
#include "broker/coordinator/health/health.h"
#include "broker/coordinator/refused_commits.h"
#include "broker/forward.h"
#include "broker/tier_client/tier_client.h"
#include "wire/codec.h"

#define FRAME_MAX (FORWARD_GROUPS_MAX + FORWARD_HEAD_MAX)
#define ARENA_MAX ((size_t)256 << 20)
#define TICK_US UINT64_C(100000)
#define CREATE_WAIT_US UINT64_C(2000000)	/* then FindCoordinator gets COORDINATOR_NOT_AVAILABLE */
#define ANSWER_SMALL ((uint64_t)64 << 10)	/* is always made */

static uint64_t now_us(struct gproc *p)
{
	return p->env->clock->mono_us(p->env->clock);
}

/* ---- requests ------------------------------------------------------------------------------ */

static void req_free(struct greq *q)
{
	if (q->peer) {
		*(q->prev ? &q->prev->next : &q->peer->first) = q->next;
		if (q->next)
			q->next->prev = q->prev;
	}
	if (q->frame)
		q->p->env->net->calls->frame_free(q->p->env->net, q->frame);
	arena_release(&q->arena);
	buf_release(&q->out);
	q->p->large -= q->large;
	mem_free(q);
}

struct large {				/* a large answer on its way */
	struct gproc *p;
	uint8_t *mem;
	uint64_t bytes;
};

static void large_sent(void *ctx)
{
	struct large *l = ctx;

	l->p->large -= l->bytes;
	mem_free(l->mem);
	mem_free(l);
}

struct greq *groups_local_request(struct gproc *p, int16_t key, int16_t version,
				  void (*on_response)(void *ctx, const void *response), void *ctx)
{
	struct greq *q = mem_alloc(sizeof *q);

	*q = (struct greq){ .p = p, .api = kafka_api(key), .version = version, .on_response = on_response,
			    .on_response_ctx = ctx };
	q->call = (struct gcall){ .q = q, .call = { .version = version, .arena = &q->arena } };
	arena_init(&q->arena, 4096, ARENA_MAX);
	buf_init(&q->out, FRAME_MAX);
	return q;
}

static void reply_locally(struct greq *q, enum forward_status status)
{
	size_t header = GROUPS_HEAD + 4 + (size_t)kafka_response_header_version(q->api, q->version);
	void *response = status == FORWARD_ANSWER ? arena_alloc(&q->arena, q->api->response->size) : NULL;

	if (response &&
	    wire_decode(q->api->response, q->version, q->out.p + header, q->out.len - header, &q->arena, response))
		response = NULL;
	q->on_response(q->on_response_ctx, response);
}

static void send_reply(struct greq *q, enum forward_status status)
{
	if (q->on_response)
		reply_locally(q, status);
	if (status != FORWARD_ANSWER) {
		buf_release(&q->out);
		buf_init(&q->out, GROUPS_HEAD);
		must(buf_room(&q->out, GROUPS_HEAD));
	}
	if (q->peer) {
		size_t len;
		uint8_t *p = buf_steal(&q->out, &len);
		struct net_piece piece = { .kind = NET_MEM, .mem = p, .len = len,
					   .release = mem_free, .release_ctx = p };

		be32_put(p, (uint32_t)(len - 4));
		be64_put(p + 4, q->id);
		p[12] = (uint8_t)status;
		if (status == FORWARD_ANSWER && q->has_no_errors && !q->internal)
			p[12] = FORWARD_ANSWER_WITHOUT_ERRORS;
		if (q->large && status == FORWARD_ANSWER) {
			struct large *l = mem_alloc(sizeof *l);

			*l = (struct large){ q->p, p, q->large };
			q->large = 0;
			piece.release = large_sent;
			piece.release_ctx = l;
		}
		q->p->env->net->calls->send(q->peer->nc, &piece, 1);
	}
	req_free(q);
}

void groups_close(struct greq *q)
{
	send_reply(q, FORWARD_CLOSE);
}

void groups_barrier(struct greq *q, struct gshard *sh)
{
	const struct gbarrier *known = sh->barrier_idx < q->bar_n ? &q->bar[sh->barrier_idx] : NULL;

	/* A request may name thousands of groups of one partition. */
	if (known && known->partition == sh->partition && known->life == sh->life && known->end == sh->end)
		return;
	if (q->bar_n == q->bar_cap) {
		int32_t cap = q->bar_cap ? q->bar_cap * 2 : 2;
		struct gbarrier *v = arena_array(&q->arena, (size_t)cap, sizeof *v);

		if (!v) {
			q->full = true;
			return;
		}
		if (q->bar_n)
			memcpy(v, q->bar, (size_t)q->bar_n * sizeof *v);
		q->bar = v;
		q->bar_cap = cap;
	}
	sh->barrier_idx = q->bar_n;
	q->bar[q->bar_n++] = (struct gbarrier){ sh->partition, sh->life, sh->end };
}

bool groups_room(struct greq *q, uint64_t bytes)
{
	uint64_t bytes_max = memory_bound(q->p->env->budget, MEMORY_GROUP_RESPONSES);

	if (bytes <= ANSWER_SMALL || q->p->large == 0 || q->p->large + bytes <= bytes_max)
		return true;
	send_reply(q, FORWARD_LATER);
	return false;
}

/* Sends the answer, or leaves it with the first partition that is behind. */
void groups_answer(struct greq *q)
{
	struct gproc *p = q->p;

	if (q->out.bad) {
		groups_close(q);
		return;
	}
	if (!q->large && q->out.len > ANSWER_SMALL) {
		if (!groups_room(q, q->out.len))
			return;
		q->large = q->out.len;
		p->large += q->large;
	}
	for (; q->bar_n > 0; q->bar_n--) {
		struct gbarrier *b = &q->bar[q->bar_n - 1];
		struct gshard *sh = b->partition < p->groups.partitions ? &p->groups.shards[b->partition] : NULL;

		if (!sh || b->life != sh->life) {	/* dropped meanwhile: the client asks again */
			send_reply(q, FORWARD_LATER);
			return;
		}
		if (coordinator_await_commit(sh, b->end))
			continue;
		if (!q->held_us)
			q->held_us = now_us(p);
		q->queue = NULL;
		*(sh->held_last ? &sh->held_last->queue : &sh->held_first) = q;
		sh->held_last = q;
		return;
	}
	send_reply(q, FORWARD_ANSWER);
}

/* The lease is renewed many times in a session timeout, so one that is half used is in doubt. */
bool groups_lease_in_doubt(struct gproc *p)
{
	return now_us(p) / 1000 + p->lease_margin_ms >= atomic_load(bell_word(p->env->bells, BELL_LEASE_MS));
}

void groups_release_held(struct gshard *sh)
{
	struct greq *q = sh->held_first;
	uint64_t now = now_us(sh->p);

	sh->held_first = sh->held_last = NULL;
	for (struct greq *next; q; q = next) {
		next = q->queue;
		if (now - q->held_us > sh->p->timeout_us && q->bar_n > 0 &&
		    q->bar[q->bar_n - 1].life == sh->life && !coordinator_await_commit(sh, q->bar[q->bar_n - 1].end))
			send_reply(q, FORWARD_LATER);
		else
			groups_answer(q);
	}
	if (!sh->held_first && sh->state != G_ABSENT)
		part_unwait(sh->p->env->table, sh->slot);
}

/* ---- the cluster image --------------------------------------------------------------------- */

bool groups_wait_topic(struct gproc *p, struct greq *q)
{
	if (!q->held_us)
		q->held_us = now_us(p);
	if (now_us(p) - q->held_us > CREATE_WAIT_US)
		return false;
	q->queue = NULL;
	*(p->find_last ? &p->find_last->queue : &p->find_first) = q;
	p->find_last = q;
	return true;
}

/* The requests that waited for the topic look again; at the end of the process the worker asks them anew. */
static void release_finds(struct gproc *p, bool end)
{
	struct greq *q = p->find_first;

	p->find_first = p->find_last = NULL;
	for (struct greq *next; q; q = next) {
		next = q->queue;
		if (end)
			send_reply(q, FORWARD_LATER);
		else
			api_group_begin(q);
	}
}

static void look_at_image(struct gproc *p)
{
	struct role_env *env = p->env;
	uint64_t gen = *bell_word(env->bells, BELL_IMAGE_GEN);
	struct image *im;

	if (p->im && gen == p->im_gen)
		return;
	if (env->image_map(env, &im) != OK)
		return;
	changelog_watch_compare(p, im);
	if (p->im)
		env->image_unmap(env, p->im);
	p->im = im;
	p->im_gen = gen;
	p->topics_version = 0;
	p->conf.retention_ms =
		max(conf_int(env->conf, "offsets.retention.minutes") * 60000, image_limits(im).offsets_retention_ms);
	groups_follow_renames(p);
	coordinator_follow_image(&p->groups);
	coordinator_follow_image(&p->txn.coordinator);
	share_leader_follow_image(p);
	txn_completion_retry(p);	/* their partitions may have new leaders */
	for (int32_t i = 0; i < p->groups.partitions; i++)
		if (!p->groups.shards[i].topics_us)
			p->groups.shards[i].topics_us = now_us(p) + GROUPS_TOPICS_US;
	for (int32_t i = 0; i < p->groups.partitions; i++)
		if (p->groups.shards[i].renames_us)
			coordinator_pump(&p->groups.shards[i]);
	release_finds(p, false);
}

/* ---- peers --------------------------------------------------------------------------------- */

/* OK: q is complete; else the frame makes no sense. */
static int parse(struct greq *q, const uint8_t *f, uint32_t len)
{
	struct request_header h;
	size_t used;

	if (len < 12 || f[8] != FORWARD_VERSION || 12 + (uint32_t)be16_get(f + 10) + 8 > len)
		return E_BAD;
	q->id = be64_get(f);
	q->listener = f[9] & ~FORWARD_COMMIT_FLAGS;
	q->commit_flags = f[9] & FORWARD_COMMIT_FLAGS;
	uint32_t peer = be16_get(f + 10);

	q->internal = peer == 0;
	const uint8_t *k = f + 12 + peer;
	uint32_t left = len - 12 - peer;

	q->api = kafka_api((int16_t)be16_get(k));
	q->version = (int16_t)be16_get(k + 2);
	if (!q->api || !q->api->request || !wire_has(q->api->request, q->version))
		return E_VERSION;
	int e = wire_decode_some(&wire_request_header, kafka_request_header_version(q->api, q->version), k, left,
				 &q->arena, &h, &used);

	if (e)
		return e;
	q->correlation = h.correlation_id;
	q->msg = arena_alloc(&q->arena, q->api->request->size);
	char *host = arena_alloc(&q->arena, peer + 1);

	if (!q->msg || !host)
		return E_LIMIT;
	host[0] = '/';
	memcpy(host + 1, f + 12, peer);
	const char *end = memchr(host + 1, 0, peer);
	int32_t host_len = end ? (int32_t)(end - host) : (int32_t)peer + 1;

	if (end)
		q->identity = (struct bytes){ (const uint8_t *)end + 1, (int32_t)peer - host_len };
	q->call = (struct gcall){ .q = q, .call = {
		.version = q->version, .client_id = h.client_id.len < 0 ? STR("") : h.client_id,
		.client_host = { host, host_len }, .arena = &q->arena, .correlation = h.correlation_id } };
	/* Bytes behind the body are no error, as in Kafka. */
	return wire_decode_some(q->api->request, q->version, k + used, left - used, &q->arena, q->msg, NULL);
}

static void peer_frame(void *user, struct net_conn *c, uint8_t *frame, uint32_t len)
{
	struct gpeer *peer = user;
	struct gproc *p = peer->p;

	(void)c;
	if (len == 1) {
		peer->is_full = frame[0] == FORWARD_IS_FULL;
		p->env->net->calls->frame_free(p->env->net, frame);
		return;
	}
	struct greq *q = mem_alloc(sizeof *q);

	q->p = p;
	q->peer = peer;
	q->frame = frame;
	arena_init(&q->arena, 4096, memory_bound(p->env->budget, MEMORY_DECODED));
	buf_init(&q->out, FRAME_MAX);
	q->next = peer->first;
	if (q->next)
		q->next->prev = q;
	peer->first = q;
	if (parse(q, frame, len) != OK) {
		groups_close(q);
		return;
	}
	q->arena.max = ARENA_MAX;	/* the response is made of stored state, whatever its size (MEMORY-3) */
	bell_beat(p->env->bells, now_us(p) / 1000);	/* a turn may have hundreds of them */
	look_at_image(p);
	if (!api_txn_begin(q) && !api_share_begin(q))
		api_group_begin(q);
}

static void peer_closed(void *user, struct net_conn *c, int err)
{
	struct gpeer *peer = user;

	(void)c;
	(void)err;
	for (struct greq *q = peer->first, *next; q; q = next) {
		next = q->next;
		q->peer = NULL;
		q->prev = q->next = NULL;
	}
	if (peer->has_share_sessions)
		share_leader_peer_closed(peer->p, peer);
	mem_free(peer);
}

void groups_peer(struct role_env *env, int fd)
{
	static const struct net_events ev = { .on_frame = peer_frame, .on_close = peer_closed };
	struct gpeer *peer = mem_alloc(sizeof *peer);

	peer->p = env->role;
	if (env->net->calls->adopt(env->net, fd, &ev, peer, FRAME_MAX, &peer->nc) != OK)
		mem_free(peer);
}

/* ---- turns --------------------------------------------------------------------------------- */

void groups_wake(struct role_env *env)
{
	struct gproc *p = env->role;
	bool all = false;

	look_at_image(p);
	for (uint32_t slot; (slot = bell_take(env->bells, &all)) != UINT32_MAX;) {
		if (!coordinator_poll(&p->groups, false, slot) && !coordinator_poll(&p->txn.coordinator, false, slot))
			part_unwait(env->table, slot);	/* a marker or share fetch that still waits for it asks again */
		share_leader_wake(p, false, slot);
	}
	if (all) {
		share_leader_wake(p, true, 0);
		coordinator_poll(&p->groups, true, 0);
		coordinator_poll(&p->txn.coordinator, true, 0);
	}
	txn_markers_poll(p);
	txn_barrier_poll(p);
}

static void tell_crowded(struct gproc *p, uint64_t now)
{
	char line[120];

	if (p->port.crowded == p->crowded || (p->crowded_us > 0 && now < p->crowded_us + 60000000))
		return;
	snprintf(line, sizeof line, "refused=%llu members_bytes=%lld",
		 (unsigned long long)(p->port.crowded - p->crowded), (long long)p->port.members_bytes);
	p->env->log(p->env, 2, "group members use all of groups.memory.bytes: clients must retry", line,
		    "Raise groups.memory.bytes, or look for clients that join with large metadata.");
	p->crowded = p->port.crowded;
	p->crowded_us = now;
}

static void log_refused_offsets(struct gproc *p, uint64_t now)
{
	char line[120];

	if (p->port.offsets_refused == p->offsets_refused ||
	    (p->offsets_refused_us > 0 && now < p->offsets_refused_us + 60000000))
		return;
	snprintf(line, sizeof line, "refused=%llu used_bytes=%lld",
		 (unsigned long long)(p->port.offsets_refused - p->offsets_refused), (long long)p->port.offsets_bytes);
	p->env->log(p->env, 2, "committed offsets use all of offsets.memory.bytes: new groups are refused", line,
		    "Delete groups that are no longer used, lower offsets.retention.minutes, or raise "
		    "offsets.memory.bytes.");
	p->offsets_refused = p->port.offsets_refused;
	p->offsets_refused_us = now;
}

static void on_timer(struct loop_timer *t)
{
	struct gproc *p = t->user;
	uint64_t now = now_us(p), at = TICK_US;

	bell_beat(p->env->bells, now / 1000);
	look_at_image(p);
	if (p->im)
		broker_pool_review(&p->pool, p->im);
	release_finds(p, false);
	tell_crowded(p, now);
	log_refused_offsets(p, now);
	coordinator_poll(&p->groups, true, 0);
	txn_process_tick(p);
	changelog_watch_tick(p);
	share_leader_tick(p);
	group_health_tick(p);
	part_files_trim(p->env->table);
	int64_t next = coordinator_next_deadline(&p->groups);

	if (next < (int64_t)((now + at) / 1000))
		at = next * 1000 > (int64_t)now ? (uint64_t)next * 1000 - now : 1000;
	p->env->loop->calls->timer_set(p->env->loop, t, at < 1000 ? 1000 : at);
}

void groups_drain(struct role_env *env)
{
	struct gproc *p = env->role;

	release_finds(p, true);
	broker_pool_stop(&p->pool);
	offset_forward_stop(p);
	txn_process_stop(p);
	coordinator_drop_all(&p->groups);
	share_leader_stop(p);
	env->loop->calls->stop(env->loop, 0);
}

void groups_free(struct role_env *env)
{
	struct gproc *p = env->role;

	release_finds(p, true);
	broker_pool_stop(&p->pool);
	offset_forward_stop(p);
	txn_process_stop(p);
	coordinator_release(&p->txn.coordinator);
	coordinator_release(&p->groups);
	share_leader_stop(p);
	group_health_free(p);
	changelog_watch_free(p);
	env->loop->calls->timer_stop(env->loop, &p->timer);
	if (p->im)
		env->image_unmap(env, p->im);
	tier_client_free(p->tier);
	codec_free(p->codec);
	mem_free(p->refused_commits);
	mem_free(p);
	env->role = NULL;
}

static void on_tier_response(void *ctx, uint32_t slot)
{
	share_leader_wake(ctx, false, slot);
}

int groups_start(struct role_env *env)
{
	struct gproc *p = mem_alloc(sizeof *p);

	p->env = env;
	p->pool.env = env;
	env->role = p;
	p->timeout_us = (uint64_t)conf_int(env->conf, "offsets.commit.timeout.ms") * 1000;
	p->lease_margin_ms = (uint64_t)conf_int(env->conf, "broker.session.timeout.ms") / 2;
	p->tier = tier_client_new(env, on_tier_response, p);
	share_leader_init(p);
	group_coordinator_init(p);
	group_health_init(p);
	changelog_watch_init(p);
	txn_process_init(p);
	p->codec = codec_new(&CODEC_LIMITS);
	p->refused_commits = mem_alloc(sizeof *p->refused_commits);
	p->timer = (struct loop_timer){ .fire = on_timer, .user = p };
	look_at_image(p);
	env->loop->calls->timer_set(env->loop, &p->timer, TICK_US);
	env->ready(env);
	return OK;
}
