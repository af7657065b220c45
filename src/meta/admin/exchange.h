/* exchange.h - a restored topic is built beside the present one, and then the two swap names (BACKUP-16). */
#ifndef META_ADMIN_EXCHANGE_H
#define META_ADMIN_EXCHANGE_H

#include "meta/admin/admin.h"
#include "meta/origin.h"

/* Creates the topic that is to be called final_name, if possible on the brokers of the one that has that name. */
void control_create_beside(struct control *x, struct str final_name, struct create_topics_request_creatable_topic plan,
			   struct create_topics_response *ret);
/* Why the two cannot be exchanged at the moment; null: they can. */
struct str control_find_exchange_obstacle(struct control *x, const struct meta_topic *restored);
/*
 * Whether elections during the download have raised the present topic's leader epochs to those of the restored topic.
 * A consumer's epoch would then no longer tell which of the two it has read (EPOCH-1), so they must not be exchanged.
 */
bool control_has_overtaken(const struct meta_topic *present, const struct meta_topic *restored);
/* Each keeps its id, replicas and directory. The restored one is released to clients, with BACKUP-22's settings. */
void control_exchange_topics(struct control *x, const struct restore_operation *op, const struct meta_topic *present,
			     const struct meta_topic *restored);
/* FLOOR-2: new leader epochs, with which the appends fail that workers had admitted before the topic was sealed. */
void control_fence_appends(struct control *x, const struct meta_topic *present);

#endif
