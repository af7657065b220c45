/*
 * meta_cache.h - a read-only copy of a cluster's metadata, kept current by the quorum's change feed.
 *
 * For programs that observe a cluster from outside, such as launchers. The cache owns one quorum session. It
 * reconnects by itself and opens a new session when the old one has expired.
 */
#ifndef CLIENT_META_CACHE_H
#define CLIENT_META_CACHE_H

#include "client/quorum.h"
#include "meta/state.h"

struct meta_cache;

struct meta_cache_options {
	const char *const *addresses;	/* "host:port" of the quorum nodes; copied */
	int n_addresses;
	const char *name;		/* shown in the quorum's log; copied */
	struct net_tls *tls;		/* as in struct q_options */
	bool brokers_only;		/* do not follow topics and configs */
	/* Called after each change of what meta_cache_get() returns. May be NULL; must not close the cache. */
	void (*on_change)(void *user);
	void *user;
};

/* Returns OK, or E_BAD if there are no addresses or too many. */
int meta_cache_open(struct net *net, struct loop *loop, struct clock *clock, const struct meta_cache_options *options,
		    struct meta_cache **ret) MUST_CHECK;
/* Ends the session and frees the cache. Accepts NULL. */
void meta_cache_close(struct meta_cache *cache);

/* The metadata, valid until control returns to the event loop. NULL while the cache is not connected to the quorum
 * or is loading a snapshot. Like any copy it may lag; use meta_cache_client() for a linearizable read. */
const struct meta *meta_cache_get(const struct meta_cache *cache);
/* The cache's session, for reads and writes; valid until control returns to the event loop. */
struct qclient *meta_cache_client(const struct meta_cache *cache);

#endif
