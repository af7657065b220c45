/* readiness.c - see readiness.h. */
#include "broker/agent/readiness.h"

#include <stdatomic.h>

#include "broker/agent/agent.h"

/*
 * A replica that a reassignment is still filling is an extra one. Waiting for it would hold up every drain.
 * A broker that is cut off leaves each ISR as soon as that can spare it, so a drain must not count on it until then.
 */
static bool is_lagging(const struct image_part *part, const struct image_broker *self)
{
	bool is_leaving = self->cut_off && part->replicas_n > 1;

	for (int32_t i = 0; i < part->replicas_n; i++)
		if (part->replicas[i] == self->id && !(part->adding >> i & 1))
			return part->leader >= 0 && (is_leaving || !image_in_sync(part, self->id));
	return false;
}

bool readiness_is_in_sync(struct role_env *env)
{
	struct image *image;
	struct image_broker self;
	struct image_topic topic;
	struct image_part part;

	if (atomic_load(bell_word(env->bells, BELL_LEASE_MS)) <= env->clock->mono_us(env->clock) / 1000 ||
	    !env->table || env->image_map(env, &image) != OK ||
	    !image_broker_by_id(image, env->node_id, &self) || self.fenced)
		return false;
	for (uint32_t t = 0; t < image_topics(image); t++) {
		image_topic_at(image, t, &topic);
		for (int32_t p = 0; p < topic.partitions; p++)
			if (image_part(image, &topic, p, &part) && is_lagging(&part, &self))
				return false;
	}
	return true;
}
