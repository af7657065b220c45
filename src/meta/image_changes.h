/* image_changes.h - the topics in which two images differ. */
#ifndef META_IMAGE_CHANGES_H
#define META_IMAGE_CHANGES_H

#include "meta/image.h"

typedef void image_topic_visitor(void *ctx, const struct image_topic *topic);

/*
 * Visits at least the topics of `old` that `next` has changed or lacks, each once and as `old` has it. If `next` is a
 * delta of the same base, the cost is that of the deltas. Otherwise all topics are visited.
 */
void image_visit_changed_topics(const struct image *old, const struct image *next, image_topic_visitor *visit,
				void *ctx);

#endif
