/*
 * s3_store.h - a bucket of an S3-compatible service as an object store.
 *
 * A failure that may pass is repeated with backoff, on a new connection. A get of a range continues where it broke
 * off. Only a 206 for exactly the requested range is accepted, or a 200 if that range starts at 0.
 */
#ifndef STORE_S3_STORE_H
#define STORE_S3_STORE_H

#include "os/store/store_pool_os.h"
#include "store/settings.h"

/* Loads libcurl. The settings are copied, but not their strings. */
struct store_backend *s3_store_new(const struct store_settings *settings);

#endif
