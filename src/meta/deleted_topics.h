/*
 * deleted_topics.h - the ids of the topics that were deleted last: /config/deleted-topics, [1, ids], oldest first.
 *
 * A broker that was down cannot tell a topic that was deleted from one that a restored quorum has lost. It removes the
 * directories of those that are listed here, and sets all others aside.
 */
#ifndef META_DELETED_TOPICS_H
#define META_DELETED_TOPICS_H

#include "meta/admin/admin.h"

#define DELETED_TOPICS_NODE "deleted-topics"
#define DELETED_TOPICS_MAX 4096
#define DELETED_TOPICS_WHILE_ALL_ALIVE 64	/* for a broker that has died and is not fenced yet */

int deleted_topics_apply(struct meta *m, const struct meta_change *c) MUST_CHECK;
bool deleted_topics_contain(const struct meta *m, const struct uuid *id);
/* Adds the write of the node to a batch that has deleted the topics without an error in this response. */
void deleted_topics_record(struct control *x, const struct delete_topics_response *response);
/* The same for a batch that brings a topic back with its id. */
void deleted_topics_forget(struct control *x, const struct uuid *id);
/* If so, none can have missed a deletion. */
bool deleted_topics_are_all_brokers_alive(const struct meta *m);

#endif
