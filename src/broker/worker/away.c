/* away.c - see away.h. */
#include "broker/worker/away.h"

#include "base/mem.h"
#include "base/vector.h"

void away_update(struct away *away, const struct image *old, const struct image *next, uint64_t now_us)
{
	struct image_broker before, after;
	uint32_t kept = 0;

	for (uint32_t i = 0; i < away->n; i++)
		if (now_us < away->brokers[i].listed_until_us &&
		    image_broker_by_id(next, away->brokers[i].id, &after) && after.fenced)
			away->brokers[kept++] = away->brokers[i];
	away->n = kept;
	for (uint32_t i = 0; i < image_brokers(next); i++) {
		image_broker_at(next, i, &after);
		if (!after.fenced || (old && (!image_broker_by_id(old, after.id, &before) || before.fenced)))
			continue;
		vector_append(away->brokers, away->n,
			      (struct away_broker){ after.id, now_us + AWAY_LISTED_US, old != NULL });
	}
}

bool away_is_listed(const struct away *away, const struct image *im, int32_t id, uint64_t now_us)
{
	bool serves = image_topics(im) > 0 && image_controller(im) >= 0;

	for (uint32_t i = 0; i < away->n; i++)
		if (away->brokers[i].id == id)
			return now_us < away->brokers[i].listed_until_us && (serves || away->brokers[i].seen_alive);
	return false;
}

void away_release(struct away *away)
{
	mem_free(away->brokers);
	*away = (struct away){ 0 };
}
