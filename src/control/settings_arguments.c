/* settings_arguments.c - see settings.h. */
#include "control/settings.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"

json_t *settings_to_arguments(const struct node *node, json_t *settings)
{
	bool is_broker = node->kind == NODE_BROKER;
	json_t *arguments = json_array(), *value;
	const char *name;

	json_object_foreach(settings, name, value) {
		size_t cap = strlen(name) + json_string_length(value) + 2;
		char *assignment = mem_alloc(cap);

		snprintf(assignment, cap, "%s=%s", name, json_string_value(value));
		json_array_append_new(arguments, is_broker ? json_string("--set") : json_sprintf("--%s", name));
		json_array_append_new(arguments, is_broker ? json_string_nocheck(assignment) : json_incref(value));
		mem_free(assignment);
	}
	return arguments;
}
