/*
 * cache.h - a copy of the objects of one kind that match a label selector, kept current by a list and a watch.
 *
 * A watch that ends is resumed from the last resource version. If the server no longer has that version, the objects
 * are listed again. While the server is unreachable, the copy stays as it was.
 */
#ifndef CONTROL_KUBERNETES_CACHE_H
#define CONTROL_KUBERNETES_CACHE_H

#include "control/control.h"
#include "control/kubernetes/api.h"

#define KUBE_VERSION_BYTES 64

struct kube_cache {
	json_t *objects;		/* by name; NULL until the first list has arrived */
	char error[CONTROL_WHY_BYTES];	/* why the copy may be out of date; empty if it is current */

	struct kube_api *api;
	struct loop *loop;
	enum kube_kind kind;
	const char *selector;
	char version[KUBE_VERSION_BYTES];	/* empty: the objects have to be listed */
	struct loop_timer timer;
	int failures;
	uint64_t sent_ms;
};

/* The selector is URL-encoded. It and the cache must live as long as the process. */
void kube_cache_start(struct kube_cache *cache, struct kube_api *api, struct loop *loop, enum kube_kind kind,
		      const char *selector);
/* Applies one event of a watch. NULL is one that could not be parsed. */
void kube_cache_apply_event(struct kube_cache *cache, json_t *event);

#endif
