/*
 * kafka_api.h - one row per API key: names, versions, message types, who serves it, which quota it
 * counts against. The permissions that it needs are in broker/worker/api/guard_rules.c.
 *
 * The versions are all that is served. kafka_release.h has those that a broker advertises.
 */
#ifndef WIRE_KAFKA_API_H
#define WIRE_KAFKA_API_H

#include <stdbool.h>
#include <stdint.h>

#include "base/str.h"
#include "wire/kafka_gen.h"
#include "wire/wire.h"

/* Which process of a broker answers. */
enum api_server { API_NONE, API_WORKER, API_AGENT, API_GROUPS, API_MIRROR, API_TIER, API_REGISTRY };

enum api_quota {
	QUOTA_NONE,			/* never delayed */
	QUOTA_REQUEST,			/* request time only */
	QUOTA_PRODUCE,			/* bytes in, and request time */
	QUOTA_FETCH,			/* bytes out, and request time */
	QUOTA_CONTROLLER,		/* partition mutations, and request time */
};

struct kafka_api {
	int16_t key;
	const char *name;		/* "Produce" */
	int16_t min, max;		/* served; max < min: the key is reserved */
	int16_t flexible;		/* first flexible version; INT16_MAX: none */
	enum api_server served_by;	/* API_NONE: not served yet, and not advertised */
	enum api_quota quota;
	const struct wire_type *request, *response;	/* NULL: the key is reserved */
};

/* The rows, by key: kafka_apis[k].key == k. */
extern const struct kafka_api kafka_apis[];
extern const uint32_t kafka_apis_n;

/* Moldau's own requests (proto/mirror.wire) have keys from here on, far from Kafka's and from other vendors'. */
#define KAFKA_OWN_KEY_FIRST 30000
#define KAFKA_OWN_KEYS_MAX 48
extern const struct kafka_api kafka_own_apis[];
extern const uint32_t kafka_own_apis_n;

/* The row of a key; NULL: no such key. Reserved keys have a row. */
const struct kafka_api *kafka_api(int16_t key);
/* Whether some process of a broker serves this version. */
bool kafka_api_serves(const struct kafka_api *api, int16_t version);

/* Version of the request header (1 or 2) and of the response header (0 or 1). */
int kafka_request_header_version(const struct kafka_api *api, int16_t version);
/* ApiVersions answers have header 0 always, so that a client of any age can read them. */
int kafka_response_header_version(const struct kafka_api *api, int16_t version);

#endif
