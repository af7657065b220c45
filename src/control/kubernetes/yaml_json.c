/* yaml_json.c - see yaml_json.h. */
#include "control/kubernetes/yaml_json.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <yaml.h>

#include "base/assert.h"
#include "control/control.h"

struct builder {
	json_t *open[YAML_DEPTH_MAX + 1];	/* the open containers; the first receives the document */
	int depth;
	json_t *key;			/* of the value that comes next in the innermost mapping, or NULL */
};

static json_t *convert_scalar(const yaml_event_t *event)
{
	const char *text = (const char *)event->data.scalar.value;

	if (event->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
	    (!text[0] || strcmp(text, "~") == 0 || strcmp(text, "null") == 0))
		return json_null();
	return strlen(text) == event->data.scalar.length ? json_string(text) : NULL;
}

/* Takes over the value. These return the problem, or NULL. */
static const char *add_value(struct builder *b, json_t *value)
{
	json_t *parent = b->open[b->depth];

	if (!value)
		return "a value is not text";
	if (json_is_array(parent)) {
		json_array_append_new(parent, value);
	} else if (b->key) {
		json_object_set_new(parent, json_string_value(b->key), value);
		json_decref(b->key);
		b->key = NULL;
	} else {
		b->key = value;
		return json_is_string(value) ? NULL : "a key is not text";
	}
	return NULL;
}

static const char *apply_event(struct builder *b, const yaml_event_t *event)
{
	if (event->type == YAML_ALIAS_EVENT)
		return "aliases are not supported";
	if (event->type == YAML_SCALAR_EVENT)
		return add_value(b, convert_scalar(event));
	if (event->type == YAML_MAPPING_END_EVENT || event->type == YAML_SEQUENCE_END_EVENT)
		b->depth--;
	if (event->type != YAML_MAPPING_START_EVENT && event->type != YAML_SEQUENCE_START_EVENT)
		return NULL;
	if (b->depth == YAML_DEPTH_MAX)
		return "it is nested too deeply";
	json_t *container = event->type == YAML_MAPPING_START_EVENT ? json_object() : json_array();
	const char *problem = add_value(b, container);

	b->open[++b->depth] = container;
	return problem;
}

json_t *yaml_to_json(const char *text, size_t len, char *why)
{
	struct builder b = { .open = { json_array() } };
	const char *problem = len > YAML_BYTES_MAX ? "it is larger than 4 MiB" : NULL;
	yaml_parser_t parser;
	int initialized = yaml_parser_initialize(&parser);
	size_t line = 0;

	must(initialized);
	yaml_parser_set_input_string(&parser, (const unsigned char *)text, len);
	for (bool ended = false; !ended && !problem;) {
		yaml_event_t event;

		if (!yaml_parser_parse(&parser, &event)) {
			problem = parser.problem ? parser.problem : "it is not YAML";
			line = parser.problem_mark.line;
			break;
		}
		problem = apply_event(&b, &event);
		line = event.start_mark.line;
		ended = event.type == YAML_DOCUMENT_END_EVENT || event.type == YAML_STREAM_END_EVENT;
		yaml_event_delete(&event);
	}
	json_t *document = problem ? NULL : json_incref(json_array_get(b.open[0], 0));

	if (!document)
		snprintf(why, CONTROL_WHY_BYTES, "line %zu: %s", line + 1, problem ? problem : "it is empty");
	yaml_parser_delete(&parser);
	json_decref(b.key);
	json_decref(b.open[0]);
	return document;
}
