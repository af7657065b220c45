/* yaml_write.c - the writing half of yaml_tree.h, on libyaml's emitter. */
#include <ctype.h>
#include <jansson.h>
#include <stdlib.h>
#include <yaml.h>

#include "base/assert.h"
#include "base/strings.h"
#include "tools/apply/yaml_tree.h"
#include "tools/printable.h"

#define FLOW_ITEMS_MAX 5		/* a longer list has a line for each item, which keeps diffs small */

/* The emitter quotes what the syntax requires. Editors and other tools would also take 007 or "no" for no text. */
static yaml_scalar_style_t choose_style(const char *text)
{
	static const char *const words[] = { "null", "true", "false", "yes", "no", "on", "off", "y", "n" };

	if (strchr(text, '\n'))
		return YAML_LITERAL_SCALAR_STYLE;
	if (strstr(text, "\xc2\xa0"))		/* the reader takes a no-break space only in quotes */
		return YAML_DOUBLE_QUOTED_SCALAR_STYLE;
	if (!isalpha((unsigned char)text[0]) && text[0] != '_')
		return YAML_SINGLE_QUOTED_SCALAR_STYLE;
	for (size_t i = 0; i < sizeof words / sizeof *words; i++)
		if (str_is_nocase(str_of(text), words[i]))
			return YAML_SINGLE_QUOTED_SCALAR_STYLE;
	return YAML_PLAIN_SCALAR_STYLE;
}

static bool emit_scalar(yaml_emitter_t *emitter, const char *text, yaml_scalar_style_t style)
{
	yaml_event_t event;

	/* Before 0.2.3, the value's parameter lacks const. */
	if (!yaml_scalar_event_initialize(&event, NULL, NULL, (yaml_char_t *)(uintptr_t)text, -1, 1, 1, style))
		return false;
	return yaml_emitter_emit(emitter, &event);
}

static bool emit_value(yaml_emitter_t *emitter, json_t *value);

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the format */
static bool emit_mapping(yaml_emitter_t *emitter, json_t *object)
{
	yaml_event_t event;
	const char *key;
	json_t *value;

	yaml_mapping_start_event_initialize(&event, NULL, NULL, 1, YAML_BLOCK_MAPPING_STYLE);
	if (!yaml_emitter_emit(emitter, &event))
		return false;
	json_object_foreach(object, key, value)
		if (!emit_scalar(emitter, key, choose_style(key)) || !emit_value(emitter, value))
			return false;
	yaml_mapping_end_event_initialize(&event);
	return yaml_emitter_emit(emitter, &event);
}

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the format */
static bool emit_sequence(yaml_emitter_t *emitter, json_t *array)
{
	bool is_short = json_array_size(array) <= FLOW_ITEMS_MAX && json_is_string(json_array_get(array, 0));
	yaml_event_t event;

	yaml_sequence_start_event_initialize(&event, NULL, NULL, 1,
					     is_short ? YAML_FLOW_SEQUENCE_STYLE : YAML_BLOCK_SEQUENCE_STYLE);
	if (!yaml_emitter_emit(emitter, &event))
		return false;
	for (size_t i = 0; i < json_array_size(array); i++)
		if (!emit_value(emitter, json_array_get(array, i)))
			return false;
	yaml_sequence_end_event_initialize(&event);
	return yaml_emitter_emit(emitter, &event);
}

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the format */
static bool emit_value(yaml_emitter_t *emitter, json_t *value)
{
	if (json_is_object(value))
		return emit_mapping(emitter, value);
	if (json_is_array(value))
		return emit_sequence(emitter, value);
	if (json_is_string(value))
		return emit_scalar(emitter, json_string_value(value), choose_style(json_string_value(value)));
	char *text = json_dumps(value, JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
	bool is_written = text && emit_scalar(emitter, text, YAML_PLAIN_SCALAR_STYLE);

	free(text);
	return is_written;
}

static bool emit_document(yaml_emitter_t *emitter, json_t *value)
{
	yaml_event_t event;

	yaml_stream_start_event_initialize(&event, YAML_UTF8_ENCODING);
	if (!yaml_emitter_emit(emitter, &event))
		return false;
	yaml_document_start_event_initialize(&event, NULL, NULL, NULL, 1);
	if (!yaml_emitter_emit(emitter, &event) || !emit_value(emitter, value))
		return false;
	yaml_document_end_event_initialize(&event, 1);
	if (!yaml_emitter_emit(emitter, &event))
		return false;
	yaml_stream_end_event_initialize(&event);
	return yaml_emitter_emit(emitter, &event);
}

/* The emitter escapes control characters, but an override of the text direction only together with all letters. */
static bool is_printable(json_t *value)
{
	char *text = json_dumps(value, JSON_COMPACT), *printable = printable_copy(text ? text : "");
	bool is_same = text && strcmp(text, printable) == 0;

	mem_free(printable);
	free(text);
	return is_same;
}

const char *yaml_tree_write(struct json_t *value, FILE *to)
{
	yaml_emitter_t emitter;
	int is_initialized = yaml_emitter_initialize(&emitter);
	const char *problem = NULL;

	must(is_initialized);
	yaml_emitter_set_output_file(&emitter, to);
	yaml_emitter_set_width(&emitter, -1);
	yaml_emitter_set_unicode(&emitter, is_printable(value));
	if (!emit_document(&emitter, value))
		problem = emitter.problem ? emitter.problem : "a string is not UTF-8";
	yaml_emitter_delete(&emitter);
	return problem;
}
