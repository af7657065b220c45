/* settings.h - a topic's setting, for callers that resolve those of many topics. state.h has the other functions. */
#ifndef META_SETTINGS_H
#define META_SETTINGS_H

#include "meta/state.h"

struct meta_resolution {
	bool has_value;			/* false: it is null */
	enum meta_source source;
	bool is_common_default;		/* all topics that do not set it have this value */
};

/* Takes the arguments of meta_topic_value(). */
struct meta_resolution meta_resolve_topic_value(const struct meta *m, const struct conf *c, int32_t node,
						struct str topic, int32_t rf, const struct conf_def *d, char *ret);

/* A topic's min.insync.replicas if neither the topic nor the cluster sets it. */
static inline const char *meta_default_min_isr(int32_t replicas)
{
	return replicas >= 3 ? "2" : "1";
}

#endif
