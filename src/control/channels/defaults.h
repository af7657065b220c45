/*
 * defaults.h - the endpoints and credentials that the operator gives channels whose request names none.
 *
 * CHANNEL-8  A channel has either all of these settings or none of them. With a caller's endpoint and the operator's
 *            credentials, or the reverse, those credentials or the ones that a catalog vends would reach a stranger.
 */
#ifndef CONTROL_CHANNELS_DEFAULTS_H
#define CONTROL_CHANNELS_DEFAULTS_H

#include "control/control.h"

#define DEFAULTS_ENDPOINT "storage.s3.endpoint.url"
#define DEFAULTS_CATALOG "iceberg.catalog.url"

/* A new object of strings, from a file with settings of moldau-channel(8). NULL: why has the reason. */
json_t *channel_defaults_load(const char *path, char *why);
/* The value of a setting; "" if it is not set. */
const char *channel_defaults_get(const struct control *control, const char *name);
/* Whether a channel with this request gets them. It may name the operator's catalog, but nothing else. */
bool channel_defaults_apply_to(const struct control *control, const json_t *request);
/* NULL if they have what the request's destination needs; otherwise a sentence that says what to set. */
const char *channel_defaults_find_lack(const struct control *control, const json_t *request);

#endif
