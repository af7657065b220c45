/* yaml_json.h - reads YAML, and so JSON too, into JSON values. */
#ifndef CONTROL_KUBERNETES_YAML_JSON_H
#define CONTROL_KUBERNETES_YAML_JSON_H

#include <jansson.h>
#include <stddef.h>

#define YAML_BYTES_MAX (4u << 20)
#define YAML_DEPTH_MAX 32

/* A new value for the first document. Every scalar is a string, but for plain nulls. Aliases are refused. NULL: why
 * (CONTROL_WHY_BYTES) has the reason. */
json_t *yaml_to_json(const char *text, size_t len, char *why);

#endif
