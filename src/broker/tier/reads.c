/*
 * reads.c - see reads.h. A lookup goes from the catalog to a run:
 *
 *   the current manifest -> [an older manifest] -> a segment's footer -> the cache
 *
 * It holds one of these objects at a time. Where it has to go on beyond that one, it starts again with a higher offset.
 */
#include "broker/tier/reads.h"

#include <stddef.h>

#include "base/mem.h"
#include "base/text.h"
#include "broker/forward.h"
#include "broker/limit.h"
#include "broker/tier/cache.h"
#include "tier/builder.h"

#define REQUEST_BYTES_MAX (FORWARD_TIER_MAX + FORWARD_HEAD_MAX)
#define LOOKUPS_AHEAD_MAX 1024		/* with this many lookups, nothing more is read ahead */

enum stage { STAGE_START, STAGE_MANIFEST, STAGE_OLDER_MANIFEST, STAGE_FOOTER };

struct peer {
	struct tier_reads *reads;
	struct net_conn *conn;
};

struct lookup {
	struct tier_reads *reads;
	struct peer *peer;		/* NULL: it has gone, or this one reads ahead */
	struct tier_request request;	/* its offset rises as a search or read-ahead goes on */
	uint32_t window;		/* of a reader that continues */
	uint32_t ahead;			/* runs still to read ahead; 0: it serves a request */
	int64_t passed;
	enum stage stage;
	struct tier_name name;		/* of the object that it holds or waits for */
	struct tier_load load;
	struct tier_cache_wait wait;
	struct lookup *previous, *next;
};

struct tier_reads {
	struct tier_reads_env in;
	struct tier_cache *cache;
	struct lookup *lookups;
	uint32_t lookups_n;
	uint64_t next_log_us;
};

static void advance(struct lookup *l);

static void free_lookup(struct lookup *l)
{
	tier_load_release(&l->load);
	if (l->previous)
		l->previous->next = l->next;
	else
		l->reads->lookups = l->next;
	if (l->next)
		l->next->previous = l->previous;
	l->reads->lookups_n--;
	mem_free(l);
}

/* Ends the lookup. file NULL: it has failed. */
static void respond(struct lookup *l, const struct tier_file *file)
{
	struct tier_response response = { .id = l->request.id, .failed = !file, .passed = l->passed };

	if (file)
		response.file = *file;
	if (l->peer)
		tier_response_send(l->reads->in.env->net, l->peer->conn, &response);
	free_lookup(l);
}

static void report_failure(const struct lookup *l, int64_t offset)
{
	const struct tier_reads_env *in = &l->reads->in;

	if (in->on_failure)
		in->on_failure(in->ctx, &l->request.topic_id, l->request.partition, offset);
}

static void on_cached(struct tier_cache_wait *wait, const struct tier_file *file)
{
	struct lookup *l = (struct lookup *)((char *)wait - offsetof(struct lookup, wait));

	if (!file)
		report_failure(l, l->request.offset);
	respond(l, file);
}

static const struct meta_tier *find_tier(const struct lookup *l)
{
	const struct tier_reads_env *in = &l->reads->in;
	const struct meta_tier *tier = in->find_tier(in->ctx, &l->request.topic_id, l->request.partition);

	return tier && tier->start < tier->end ? tier : NULL;
}

static void on_loaded(struct tier_load *load, int err)
{
	struct lookup *l = load->user;
	const struct meta_tier *tier = find_tier(l);

	if (err == E_NOENT && l->stage == STAGE_MANIFEST && tier &&
	    !tier_name_eq(tier_manifest_name(tier), l->name)) {
		l->stage = STAGE_START;	/* it was replaced and deleted meanwhile */
	} else if (err != OK) {
		if (tier_is_bad_object(err))
			report_failure(l, l->stage == STAGE_FOOTER ? l->request.offset : -1);
		respond(l, NULL);
		return;
	}
	advance(l);
}

static struct lookup *new_lookup(struct tier_reads *r, const struct tier_request *request)
{
	struct lookup *l = mem_alloc(sizeof *l);

	*l = (struct lookup){ .reads = r, .request = *request, .passed = -1, .load = { .done = on_loaded, .user = l },
			      .wait = { .done = on_cached }, .next = r->lookups };
	if (l->next)
		l->next->previous = l;
	r->lookups = l;
	r->lookups_n++;
	return l;
}

/* ---- the stages; each returns whether the next can follow at once --------------------------- */

/* For a moment, the partition table may be older or newer than the catalog as this process knows it. */
static bool fail_outside_tier(struct lookup *l)
{
	static const struct limit outside = {
		COUNT_TIER_FETCH_ERRORS, LOG_INFO, "a consumer asked for an offset that the tiered storage catalog "
						   "lacks",
		"This is temporary if retention has just deleted it, or when this process has just started."
	};
	char topic_id[UUID_TEXT + 1];
	char detail[96];
	struct text t = text_open(detail, sizeof detail);

	uuid_text(&l->request.topic_id, topic_id);
	text_printf(&t, "topic_id=%s partition=%d offset=%lld", topic_id, l->request.partition,
		    (long long)l->request.offset);
	if (l->ahead == 0)
		limit_report(l->reads->in.env, &outside, &l->reads->next_log_us, detail);
	respond(l, NULL);
	return false;
}

static bool load_manifest(struct lookup *l, enum stage stage, struct tier_name name, uint32_t bytes)
{
	l->stage = stage;
	l->name = name;
	return tier_load_manifest(l->reads->in.loader, &l->load, &l->request.topic_id, l->request.partition, name,
				  bytes) == OK;
}

static bool start(struct lookup *l)
{
	const struct meta_tier *tier = find_tier(l);
	int64_t offset = l->request.offset;

	if (offset >= l->request.local_start) {
		respond(l, &(struct tier_file){ .start = offset, .end = offset });
		return false;
	}
	if (!tier || offset < tier->start || offset >= tier->end)
		return fail_outside_tier(l);
	return load_manifest(l, STAGE_MANIFEST, tier_manifest_name(tier), tier->manifest_bytes);
}

/* Whether the offsets up to `end` have what the lookup is for. If they do not, it passes them. */
static bool stops_before(struct lookup *l, int64_t end, int64_t max_timestamp)
{
	if (end <= l->request.offset || l->request.offset >= l->request.local_start)
		return false;
	if (max_timestamp >= l->request.timestamp)
		return true;
	l->request.offset = end;
	if (max_timestamp > l->passed)
		l->passed = max_timestamp;
	return false;
}

/* Otherwise each would cost a round trip of its own. The first does not count: its end may be the next run. */
static void prefetch_footers(const struct lookup *l, const struct tier_entry *first, const struct tier_entry *end)
{
	uint64_t bytes = 0;

	for (const struct tier_entry *e = first; e < end && e - first < l->ahead; e++) {
		if (e->start >= l->request.local_start || bytes >= (uint64_t)l->ahead * TIER_RUN_BYTES)
			return;
		bytes += e > first ? e->bytes : 0;
		struct tier_load load = { .user = NULL };
		int err = tier_load_footer(l->reads->in.loader, &load, &l->request.topic_id, l->request.partition, e);

		(void)err;
		tier_load_release(&load);
	}
}

static bool search_manifest(struct lookup *l)
{
	const struct tier_manifest *m = l->load.manifest;
	int64_t from = l->request.offset;

	if (!tier_manifest_find_segment(m, from) && (l->stage != STAGE_MANIFEST || !tier_manifest_find_older(m, from)))
		return fail_outside_tier(l);
	for (uint32_t i = 0; l->stage == STAGE_MANIFEST && i < m->older_n; i++)
		if (stops_before(l, m->older[i].end, m->older[i].max_timestamp))
			return load_manifest(l, STAGE_OLDER_MANIFEST, m->older[i].name, m->older[i].meta_bytes);
	for (uint32_t i = 0; i < m->segments_n; i++) {
		const struct tier_entry *segment = &m->segments[i];

		if (!stops_before(l, segment->end, segment->max_timestamp))
			continue;
		prefetch_footers(l, segment, m->segments + m->segments_n);
		l->stage = STAGE_FOOTER;
		l->name = segment->name;
		return tier_load_footer(l->reads->in.loader, &l->load, &l->request.topic_id, l->request.partition,
					segment) == OK;
	}
	l->stage = STAGE_START;
	return true;
}

/* The lookup may have ended when this returns. Returns the one that reads ahead of it, or NULL. */
static struct lookup *request_run(struct lookup *l, const struct tier_run_ref *ref)
{
	struct tier_reads *r = l->reads;
	struct tier_request request = l->request;
	struct tier_load footer = l->load;	/* holds the footer during the call, and no longer */

	l->load = (struct tier_load){ .user = NULL };
	uint32_t window = tier_cache_request(r->cache, ref, &request, l->window, &l->wait);

	request.offset = ref->run->end;
	tier_load_release(&footer);
	if (window == 0 || r->lookups_n >= LOOKUPS_AHEAD_MAX)
		return NULL;
	l = new_lookup(r, &request);
	l->ahead = window;
	return l;
}

/* Returns the lookup that goes on, or NULL. */
static struct lookup *search_footer(struct lookup *l)
{
	struct tier_run_ref ref = {
		.key = { l->request.topic_id, l->request.partition, TIER_SEGMENT, l->name }, .footer = l->load.footer,
		.run = tier_footer_find_run(l->load.footer, l->request.offset),
	};

	for (; ref.run && ref.run < ref.footer->runs + ref.footer->runs_n; ref.run++) {
		if (!stops_before(l, ref.run->end, ref.run->max_timestamp))
			continue;
		if (l->ahead == 0)
			return request_run(l, &ref);
		bool has_room = tier_cache_read_ahead(l->reads->cache, &ref);

		l->ahead--;
		if (!has_room || l->ahead == 0) {
			free_lookup(l);
			return NULL;
		}
		l->request.offset = ref.run->end;
	}
	l->stage = STAGE_START;
	return l;
}

static void advance(struct lookup *l)
{
	while (l) {
		if (l->stage == STAGE_FOOTER)
			l = search_footer(l);
		else if (!(l->stage == STAGE_START ? start(l) : search_manifest(l)))
			return;
	}
}

/* ---- peers ---------------------------------------------------------------------------------- */

static void on_frame(void *user, struct net_conn *conn, uint8_t *frame, uint32_t len)
{
	struct peer *peer = user;
	struct tier_reads *r = peer->reads;
	struct net *net = r->in.env->net;
	struct tier_request request;

	/* A read begins with its version, and a forwarded request with the highest byte of a counter. */
	if (len > 0 && frame[0] == 0 && r->in.on_forwarded) {
		r->in.on_forwarded(r->in.ctx, conn, frame, len);
		return;
	}
	bool valid = tier_request_decode(frame, len, &request);

	net->calls->frame_free(net, frame);
	if (!valid) {
		net->calls->abort(conn);
		return;
	}
	uint32_t window = request.continues ? tier_cache_finish(r->cache, &request) : 0;

	if (request.offset >= request.local_start)
		return;
	struct lookup *l = new_lookup(r, &request);

	l->peer = peer;
	l->window = window;
	advance(l);
}

static void on_close(void *user, struct net_conn *conn, int err)
{
	struct peer *peer = user;

	(void)err;
	if (peer->reads->in.on_closed)
		peer->reads->in.on_closed(peer->reads->in.ctx, conn);
	for (struct lookup *l = peer->reads->lookups; l; l = l->next)
		if (l->peer == peer)
			l->peer = NULL;
	mem_free(peer);
}

void tier_reads_peer(struct tier_reads *r, int fd)
{
	static const struct net_events events = { .on_frame = on_frame, .on_close = on_close };
	struct net *net = r->in.env->net;
	struct peer *peer = mem_alloc(sizeof *peer);

	peer->reads = r;
	if (net->calls->adopt(net, fd, &events, peer, REQUEST_BYTES_MAX, &peer->conn) != OK)
		mem_free(peer);
}

struct tier_reads *tier_reads_new(const struct tier_reads_env *env)
{
	struct tier_reads *r = mem_alloc(sizeof *r);

	r->in = *env;
	r->cache = tier_cache_new(env->env, env->cluster_id);
	return r;
}

void tier_reads_set_limits(struct tier_reads *r, const struct image_limits *limits)
{
	tier_cache_set_limits(r->cache, limits->tier_fetch_rate, limits->log_bytes);
}

void tier_reads_review_topics(struct tier_reads *r, tier_topic_test *exists, const void *ctx)
{
	tier_cache_review_topics(r->cache, exists, ctx);
}

void tier_reads_free(struct tier_reads *r)
{
	tier_cache_free(r->cache);
	while (r->lookups)
		free_lookup(r->lookups);
	mem_free(r);
}
