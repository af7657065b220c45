/* digest.h - a short text that changes whenever a JSON value does. */
#ifndef CONTROL_STORE_DIGEST_H
#define CONTROL_STORE_DIGEST_H

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "control/store/record.h"
#include "os/crypto/hash_os.h"

/* The first `bytes` of its SHA-256, in hexadecimal. The keys are sorted, so that their order restarts no process. */
static inline void record_digest(const json_t *value, size_t bytes, char *ret)
{
	char *text = json_dumps(value, JSON_COMPACT | JSON_SORT_KEYS);
	uint8_t digest[HASH_BYTES_MAX];

	must(text != NULL);
	hash_os(HASH_SHA256, text, strlen(text), digest);
	record_hex(digest, bytes, ret);
	free(text);
}

#endif
