/*
 * kafka_release.h - which API versions each release of Kafka has, for a broker that presents itself as one of them.
 *
 * A release is the number 10 * major + minor: 39 is Kafka 3.9.
 */
#ifndef WIRE_KAFKA_RELEASE_H
#define WIRE_KAFKA_RELEASE_H

#include <stdint.h>

#include "base/str.h"

#define KAFKA_RELEASE_OLDEST 11
#define KAFKA_RELEASE_LATEST 44

/* The release of a name such as "3.9" or MSK's "3.9.x.kraft"; -1: none from the oldest to the latest. */
int kafka_release_parse(struct str name);
/* The newest version of an API in a release; -1: the release lacks it, or no broker of Moldau serves it. */
int16_t kafka_release_max_version(int release, int16_t key);

#endif
