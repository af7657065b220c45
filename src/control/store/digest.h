/* digest.h - a short text that changes whenever a JSON value does. */
#ifndef CONTROL_STORE_DIGEST_H
#define CONTROL_STORE_DIGEST_H

#include <jansson.h>

/* The first `bytes` of its SHA-256, in hexadecimal. The keys are sorted, so that their order restarts no process. */
void record_digest(const json_t *value, size_t bytes, char *ret);

#endif
