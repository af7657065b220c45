/* meta_cache.c - see meta_cache.h. */
#include "client/meta_cache.h"

#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "meta/backups.h"
#include "meta/restore_operations.h"
#include "meta/tiers.h"

#define ADDRESSES_MAX 16		/* the limit of q_open() */
#define SESSION_TIMEOUT_MS 10000	/* nothing depends on this session, so it may be generous */
#define REOPEN_DELAY_US 100000		/* keeps a quorum that refuses the session from being flooded */

struct meta_cache {
	struct net *net;
	struct net_tls *tls;
	struct loop *loop;
	struct clock *clock;
	char *addresses[ADDRESSES_MAX];
	int n_addresses;
	char *name;
	bool brokers_only;
	void (*on_change)(void *user);
	void *user;

	struct qclient *client;
	struct meta *current;		/* NULL until the first snapshot of this session is complete */
	struct meta *loading;		/* the snapshot that is arriving, or NULL */
	struct loop_timer reopen;
};

static void notify(const struct meta_cache *cache)
{
	if (cache->on_change)
		cache->on_change(cache->user);
}

static void discard(struct meta **meta)
{
	meta_free(*meta);
	*meta = NULL;
}

static void on_state(void *user, enum q_state state)
{
	struct meta_cache *cache = user;

	/* After a reconnect the feed continues from the last complete state or starts a new snapshot. */
	discard(&cache->loading);
	if (state == Q_EXPIRED)
		cache->loop->calls->timer_set(cache->loop, &cache->reopen, REOPEN_DELAY_US);
	notify(cache);
}

static void on_changes(void *user, int64_t zxid, const struct q_change *changes, uint32_t n)
{
	struct meta_cache *cache = user;
	struct meta *meta = cache->loading ? cache->loading : cache->current;

	if (!meta)
		return;
	for (uint32_t i = 0; i < n; i++) {
		const struct q_node *node = &changes[i].node;
		struct meta_change change = {
			.deleted = changes[i].deleted,
			.path = node->path,
			.value = node->value,
			.version = node->version,
			.czxid = node->czxid,
			.mzxid = node->mzxid,
			.owner = node->owner,
		};

		/* An unreadable node is skipped. The brokers read the same node and report it. */
		if (meta_apply(meta, &change) != OK)
			continue;
	}
	meta->zxid = zxid;
	if (!cache->loading)
		notify(cache);
}

static void on_snapshot_begin(void *user, int64_t zxid)
{
	struct meta_cache *cache = user;

	discard(&cache->loading);
	cache->loading = meta_open();
	cache->loading->zxid = zxid;
}

static void on_snapshot_end(void *user, int64_t zxid)
{
	struct meta_cache *cache = user;

	if (!cache->loading)
		return;
	meta_free(cache->current);
	cache->current = cache->loading;
	cache->current->zxid = zxid;
	cache->loading = NULL;
	notify(cache);
}

static void open_session(struct meta_cache *cache)
{
	static const struct q_events events = {
		.on_state = on_state,
		.on_changes = on_changes,
		.on_snapshot_begin = on_snapshot_begin,
		.on_snapshot_end = on_snapshot_end,
	};
	const struct str prefixes[] = { STR("/brokers"), STR("/topics"), STR("/config"), STR(META_TIER_OWNER_PATH),
					STR(META_BACKUP_PATH), STR(META_OPERATIONS_PATH) };
	const struct q_options options = {
		.addresses = (const char *const *)cache->addresses,
		.n_addresses = cache->n_addresses,
		.session_timeout_ms = SESSION_TIMEOUT_MS,
		.name = cache->name,
		.liveness_fd = -1,
		.tls = cache->tls,
	};
	int err = q_open(cache->net, cache->loop, cache->clock, &options, &events, cache, &cache->client);

	must(err == OK);		/* meta_cache_open() has checked the options */
	q_subscribe(cache->client, prefixes, cache->brokers_only ? 1 : sizeof prefixes / sizeof *prefixes, 0);
}

static void on_reopen(struct loop_timer *timer)
{
	struct meta_cache *cache = timer->user;

	q_detach(cache->client);
	discard(&cache->current);
	open_session(cache);
}

int meta_cache_open(struct net *net, struct loop *loop, struct clock *clock, const struct meta_cache_options *options,
		    struct meta_cache **ret)
{
	if (options->n_addresses < 1 || options->n_addresses > ADDRESSES_MAX)
		return E_BAD;
	struct meta_cache *cache = mem_alloc(sizeof *cache);

	*cache = (struct meta_cache){
		.net = net,
		.loop = loop,
		.clock = clock,
		.n_addresses = options->n_addresses,
		.name = mem_strdup(options->name, strlen(options->name)),
		.brokers_only = options->brokers_only,
		.on_change = options->on_change,
		.user = options->user,
		.tls = options->tls,
		.reopen = { .fire = on_reopen, .user = cache },
	};
	for (int i = 0; i < options->n_addresses; i++)
		cache->addresses[i] = mem_strdup(options->addresses[i], strlen(options->addresses[i]));
	open_session(cache);
	*ret = cache;
	return OK;
}

void meta_cache_close(struct meta_cache *cache)
{
	if (!cache)
		return;
	cache->loop->calls->timer_stop(cache->loop, &cache->reopen);
	q_close(cache->client);
	meta_free(cache->current);
	meta_free(cache->loading);
	for (int i = 0; i < cache->n_addresses; i++)
		mem_free(cache->addresses[i]);
	mem_free(cache->name);
	mem_free(cache);
}

const struct meta *meta_cache_get(const struct meta_cache *cache)
{
	return q_state(cache->client) == Q_READY && !cache->loading ? cache->current : NULL;
}

struct qclient *meta_cache_client(const struct meta_cache *cache)
{
	return cache->client;
}
