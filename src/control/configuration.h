/*
 * configuration.h - the broker settings that users choose: the text of an MSK configuration, and what of it applies at
 * a broker's start or while it runs.
 *
 * A cluster's spec keeps the parsed revision as `serverProperties`, an object of strings.
 */
#ifndef CONTROL_CONFIGURATION_H
#define CONTROL_CONFIGURATION_H

#include <jansson.h>
#include <stdbool.h>

#define CONFIGURATION_TEXT_MAX 12288	/* bytes; all revisions together fit one node of the store */

/* Base64 of a properties file, or of a JSON object, to a new object of strings. NULL: why has the reason. */
json_t *configuration_decode(const char *base64, char *why);
/* Whether these are broker settings that users may set, with valid values. */
bool configuration_check(json_t *properties, char *why);
/* A new object: the settings of the spec that take effect at a broker's start. */
json_t *configuration_static_settings(const json_t *spec);
/* A new object: the cluster-wide dynamic settings that differ between two specs; null resets one. */
json_t *configuration_dynamic_changes(const json_t *before, const json_t *after);
/* Adds the size of the volume, which a broker gets at its start and may get again while it runs. */
void configuration_add_volume_size(const json_t *spec, json_t *settings);

#endif
