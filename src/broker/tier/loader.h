/*
 * loader.h - loads manifests and footers from the store, and keeps the recently used ones in memory.
 *
 * What it returns has passed its checksum and is the object that was asked for. Loads of the same object share one
 * request, which goes on when they are released. A failure is logged here, and is not remembered.
 */
#ifndef BROKER_TIER_LOADER_H
#define BROKER_TIER_LOADER_H

#include "broker/role.h"
#include "meta/tiers.h"
#include "tier/footer.h"
#include "tier/manifest.h"

struct tier_loader;

/* The store works, and the object is not what it should be. */
static inline bool tier_is_bad_object(int err)
{
	return err == E_NOENT || err == E_RANGE || err == E_LIMIT || err == E_CRC || err == E_BAD || err == E_DAMAGED;
}

static inline struct tier_name tier_manifest_name(const struct meta_tier *node)
{
	return (struct tier_name){ .version = node->manifest_sequence, .random = node->manifest_random };
}

struct tier_load {			/* embedded by the caller; zero before first use */
	/*
	 * After E_AGAIN, from the loop, unless released before. err: OK, an error of the store, E_CRC, E_BAD,
	 * E_VERSION.
	 */
	void (*done)(struct tier_load *load, int err);
	void *user;
	const struct tier_manifest *manifest;	/* the result, valid until the load is released or used again */
	const struct tier_footer *footer;
	struct tier_object *object;	/* the rest is the loader's */
	struct tier_load *next;
};

/* *cluster_id is read at each load, and must outlive the loader. */
struct tier_loader *tier_loader_new(struct role_env *env, const struct uuid *cluster_id);
/* The store must never call back afterwards: for the end of the process. Loads need not have been released. */
void tier_loader_free(struct tier_loader *l);

/*
 * Both release what the load had before, so their arguments may point into it. OK: the result is there already, and
 * done() is not called; otherwise E_AGAIN. bytes: the manifest's stored size, or 0 if it is not known.
 */
int tier_load_manifest(struct tier_loader *l, struct tier_load *load, const struct uuid *topic_id, int32_t partition,
		       struct tier_name name, uint32_t bytes) MUST_CHECK;
int tier_load_footer(struct tier_loader *l, struct tier_load *load, const struct uuid *topic_id, int32_t partition,
		     const struct tier_entry *segment) MUST_CHECK;
/* Also in done(), and of a load that has nothing. */
void tier_load_release(struct tier_load *load);

/* Keeps a copy of a manifest that this process has just stored, which saves its download. */
void tier_loader_add_manifest(struct tier_loader *l, const struct tier_manifest *m);

/*
 * Frees the objects that nobody has loaded since the previous call, or superseded manifests and those of deleted topics
 * would fill the loader's memory. What a partition's next upload needs stays. find_tier may return NULL.
 */
void tier_loader_expire(struct tier_loader *l,
			const struct meta_tier *(*find_tier)(void *ctx, const struct uuid *topic_id, int32_t partition),
			void *ctx);

#endif
