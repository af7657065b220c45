/* tiers.h - tiered topics: the store and its faults (tier_faults.c), and the invariants TIER-n (tier_checks.c). */
#ifndef CSIM_TIERS_H
#define CSIM_TIERS_H

#include "sim/sim_store.h"
#include "world.h"

#define TIER_CONFIGS_MAX 2

extern struct sim_store bucket;

/* ---- tier_faults.c ---- */

/* Before the brokers exist. Returns their settings, which are empty if the seed has no store. */
const char *tiers_choose(void);
void tiers_choose_topic(struct topic *t);
/* Returns how many settings it has added for the topic's creation. */
int32_t tiers_topic_configs(const struct topic *t, struct create_topics_request_creatable_topic_config *ret);
/* NULL for other processes than the tier's. */
struct store *tiers_open_store(struct child *c);
/* After each change of world.phase. */
void tiers_on_phase(void);
/* NULL when all is uploaded, the store has no orphan, and then, after all records have expired, no object. */
const char *tiers_unfinished(void);

/* ---- tier_checks.c ---- */

void tiers_watch_bucket(void);
/* Removes or damages a manifest, if there is one. The checks go on reading a copy. */
void tiers_lose_manifest(void);
/* After each change of world.meta. */
void tiers_follow_quorum(void);
void tiers_note_timestamp(const struct partition *p, int64_t offset, int64_t timestamp);
void tiers_check_replica(const struct broker *b, struct partition *p, const struct part_view *view);
bool tiers_is_set(const struct topic *t, const char *setting);
/* NULL when every closed segment of the leaders is in the store, and the store has only what the catalog names. */
const char *tiers_unsettled(void);

#endif
