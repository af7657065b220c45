/*
 * kafka_feature.h - the features that ApiVersions lists and UpdateFeatures changes [KIP-584].
 *
 * A feature is at the highest level of the release that the broker presents (kafka.version), unless an administrator
 * has lowered it.
 */
#ifndef WIRE_KAFKA_FEATURE_H
#define WIRE_KAFKA_FEATURE_H

#include <stdbool.h>
#include <stdint.h>

enum feature {
	FEATURE_METADATA,
	FEATURE_TRANSACTION,
	FEATURE_GROUP,
	FEATURE_SHARE,
	FEATURE_ELR,
	FEATURE_STREAMS,
	FEATURES_N
};

#define FEATURE_SHARE_DEAD_LETTERS 2	/* the level of share.version that has them [KIP-1191] */

#define FEATURE_NOT_LOWERED (-1)
#define FEATURE_METADATA_MIN 7		/* 3.3-IV3 */

const char *feature_name(enum feature feature);
/* The highest level in a release (wire/kafka_release.h); 0: it lacks the feature. */
int16_t feature_max_level(enum feature feature, int release);
/* The level in force. `lowered` is the stored one, or FEATURE_NOT_LOWERED. */
int16_t feature_level(enum feature feature, int release, int16_t lowered);

#endif
