/* own_request.h - decodes a forwarded request of one of Moldau's own APIs, which have only version 0. */
#ifndef BROKER_OWN_REQUEST_H
#define BROKER_OWN_REQUEST_H

#include "wire/kafka_api.h"
#include "wire/kafka_gen.h"

#define OWN_REQUEST_HEADER_VERSION 2

/* Returns the body, in the arena. NULL: it is malformed, or another process than `served_by` serves it. */
static inline void *own_request_decode(const uint8_t *p, size_t len, int served_by, struct arena *arena,
				       const struct kafka_api **ret_api, int32_t *ret_correlation)
{
	struct request_header header;
	size_t used = 0;

	if (wire_decode_some(&wire_request_header, OWN_REQUEST_HEADER_VERSION, p, len, arena, &header, &used) != OK)
		return NULL;
	const struct kafka_api *api = kafka_api(header.request_api_key);

	*ret_api = api;
	*ret_correlation = header.correlation_id;
	if (!api || (int)api->served_by != served_by || header.request_api_version != 0)
		return NULL;
	void *body = arena_alloc(arena, api->request->size);

	if (!body || wire_decode_some(api->request, 0, p + used, len - used, arena, body, NULL) != OK)
		return NULL;
	return body;
}

#endif
