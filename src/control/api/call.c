/* call.c - see call.h. */
#include "control/api/call.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/conf.h"
#include "base/mem.h"
#include "control/keys.h"
#include "control/record.h"

#define PAGE_ITEMS_MAX 100
#define TOKEN_PREFIX "after."

static const struct {
	int status;
	const char *type;
} errors[] = {
	[API_BAD_REQUEST] = { 400, "BadRequestException" },
	[API_NOT_FOUND] = { 404, "NotFoundException" },
	[API_CONFLICT] = { 409, "ConflictException" },
	[API_UNKNOWN_OPERATION] = { 404, "UnknownOperationException" },
	[API_TOPIC_EXISTS] = { 409, "TopicExistsException" },
	[API_UNAVAILABLE] = { 503, "ServiceUnavailableException" },
	[API_INVALID_PARAMETER] = { 400, "InvalidParameterException" },
	[API_SECRET_NOT_FOUND] = { 400, "ResourceNotFoundException" },
	[API_SECRET_EXISTS] = { 400, "ResourceExistsException" },
};

static void set_response(struct call *call, int status, const char *error_type, json_t *output)
{
	json_decref(call->output);
	call->status = status;
	call->error_type = error_type;
	call->output = output;
}

void call_respond(struct call *call, json_t *output)
{
	set_response(call, output ? 200 : 204, NULL, output);
}

static void set_error(struct call *call, int status, const char *type, const char *parameter, const char *message)
{
	set_response(call, status, type,
		     json_pack("{s:s, s:o, s:o*}", "__type", type, "message", record_string(message),
			       "invalidParameter", parameter && parameter[0] ? record_string(parameter) : NULL));
}

bool call_fail(struct call *call, enum api_error error, const char *parameter, const char *format, ...)
{
	char message[1024];
	va_list args;

	va_start(args, format);
	vsnprintf(message, sizeof message, format, args);
	va_end(args);
	set_error(call, errors[error].status, errors[error].type, parameter, message);
	return false;
}

void call_deny(struct call *call, const char *error_type, const char *message)
{
	set_error(call, 403, error_type, NULL, message);
}

void call_note_resource(struct call *call, const char *resource)
{
	snprintf(call->audited_resource, sizeof call->audited_resource, "%s", resource);
}

bool call_authorize(struct call *call, const char *action, const char *resource)
{
	char message[1024];

	snprintf(call->action, sizeof call->action, "%s", action);
	call_note_resource(call, resource);
	if (keys_allow(call->control, call->access_key, action, resource))
		return true;
	snprintf(message, sizeof message, "The policy of this access key does not allow %s on %.600s.", action,
		 resource);
	call_deny(call, "AccessDeniedException", message);
	return false;
}

const char *call_query(const struct call *call, const char *name)
{
	return json_string_value(json_array_get(json_object_get(call->target.query, name), 0));
}

static int compare_keys(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static json_t *build_page(const char *member, json_t *items, const char *after, size_t limit)
{
	const char **keys = (const char **)mem_alloc((json_object_size(items) + 1) * sizeof *keys), *key;
	json_t *list = json_array(), *item;
	size_t n = 0;

	json_object_foreach(items, key, item)
		if (strcmp(key, after) > 0)
			keys[n++] = key;
	qsort((void *)keys, n, sizeof *keys, compare_keys);
	for (size_t i = 0; i < n && i < limit; i++)
		json_array_append(list, json_object_get(items, keys[i]));
	json_t *page = json_pack("{s:o, s:o*}", member, list, "nextToken",
				 n > limit ? json_sprintf(TOKEN_PREFIX "%s", keys[limit - 1]) : NULL);

	mem_free((void *)keys);
	return page;
}

void call_respond_with_page(struct call *call, const char *member, json_t *items)
{
	const char *max_results = call_query(call, "maxResults"), *token = call_query(call, "nextToken");
	bool has_token = token && token[0];
	int64_t limit = PAGE_ITEMS_MAX;

	if (max_results && (!conf_parse_int(str_of(max_results), &limit) || limit < 1 || limit > PAGE_ITEMS_MAX))
		call_fail(call, API_BAD_REQUEST, "maxResults", "maxResults must be from 1 to %d.", PAGE_ITEMS_MAX);
	else if (has_token && strncmp(token, TOKEN_PREFIX, strlen(TOKEN_PREFIX)) != 0)
		call_fail(call, API_BAD_REQUEST, "nextToken", "nextToken is not from a previous response.");
	else
		call_respond(call,
			     build_page(member, items, has_token ? token + strlen(TOKEN_PREFIX) : "", (size_t)limit));
	json_decref(items);
}
