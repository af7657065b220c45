/* kafka_feature.c - see kafka_feature.h. */
#include "wire/kafka_feature.h"

#include "wire/kafka_api.h"

static const struct {
	const char *name;
	int since;			/* release */
	int16_t level;
} features[FEATURES_N] = {
	[FEATURE_METADATA] = { "metadata.version", 0, 0 },
	[FEATURE_TRANSACTION] = { "transaction.version", 40, 2 },
	[FEATURE_GROUP] = { "group.version", 40, 1 },
	[FEATURE_SHARE] = { "share.version", 41, FEATURE_SHARE_DEAD_LETTERS },
	[FEATURE_ELR] = { "eligible.leader.replicas.version", 40, 1 },
	[FEATURE_STREAMS] = { "streams.version", 42, 1 },
};

static int16_t metadata_level(int release)
{
	static const struct {
		int release;
		int16_t level;
	} levels[] = {
		{ 44, 33 }, { 43, 30 }, { 42, 29 }, { 41, 27 }, { 40, 25 }, { 39, 21 }, { 38, 20 }, { 37, 19 },
		{ 36, 14 }, { 35, 11 }, { 34, 8 }, { 33, FEATURE_METADATA_MIN },
	};

	for (size_t i = 0; i < sizeof levels / sizeof *levels; i++)
		if (release >= levels[i].release)
			return levels[i].level;
	return 0;
}

const char *feature_name(enum feature feature)
{
	return features[feature].name;
}

int16_t feature_max_level(enum feature feature, int release)
{
	if (feature == FEATURE_METADATA)
		return metadata_level(release);
	if (release < features[feature].since ||
	    (feature == FEATURE_STREAMS && kafka_api(KAFKA_STREAMS_GROUP_HEARTBEAT)->served_by == API_NONE))
		return 0;
	if (feature == FEATURE_SHARE && release < 44)
		return FEATURE_SHARE_DEAD_LETTERS - 1;
	return features[feature].level;
}

int16_t feature_level(enum feature feature, int release, int16_t lowered)
{
	int16_t max = feature_max_level(feature, release);

	if (lowered != FEATURE_NOT_LOWERED && lowered < max)
		return lowered;
	return max;
}
