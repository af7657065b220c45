/* request.c - see request.h. */
#include "control/replicators/request.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/strings.h"
#include "control/replicators/replicator.h"
#include "control/store/records.h"

/* Both requests have these members. */
#define SET_SELECTION(request, replicator, arena) \
	do { \
		(request)->include_topics = list_patterns(replicator_get_topics_to_replicate(replicator), \
							  &(request)->include_topics_n, arena); \
		(request)->exclude_topics = list_patterns(replicator_get_topics_to_exclude(replicator), \
							  &(request)->exclude_topics_n, arena); \
		exclude_returning_topics(replicator, (request)->exclude_topics, &(request)->exclude_topics_n, arena); \
		(request)->include_groups = list_patterns(replicator_get_groups_to_replicate(replicator), \
							  &(request)->include_groups_n, arena); \
		(request)->exclude_groups = list_patterns(replicator_get_groups_to_exclude(replicator), \
							  &(request)->exclude_groups_n, arena); \
		(request)->detect_topics = json_is_true(replicator_get_detect_topics(replicator)); \
		(request)->copy_settings = json_is_true(replicator_get_copy_settings(replicator)); \
		(request)->copy_acls = json_is_true(replicator_get_copy_acls(replicator)); \
		(request)->detect_groups = json_is_true(replicator_get_detect_groups(replicator)); \
		(request)->copy_offsets = json_is_true(replicator_get_copy_offsets(replicator)); \
	} while (0)

static void *allocate(struct arena *arena, size_t n, size_t size)
{
	void *p = arena_array(arena, n + 1, size);

	must(p != NULL);
	return p;
}

/* The list has room for one more. */
static struct str *list_patterns(const json_t *patterns, int32_t *ret_n, struct arena *arena)
{
	struct str *list = allocate(arena, json_array_size(patterns), sizeof *list);

	*ret_n = (int32_t)json_array_size(patterns);
	for (size_t i = 0; i < json_array_size(patterns); i++)
		list[i] = str_of(json_string_value(json_array_get(patterns, i)));
	return list;
}

static bool keeps_names(const json_t *replicator)
{
	return strcmp(replicator_get_topic_name_type(replicator), "IDENTICAL") == 0;
}

/*
 * Replicators in both directions would copy each other's copies under ever longer names. Only the end of the target's
 * alias is matched: it comes from the cluster's id, and so is the same in another control plane.
 */
static void exclude_returning_topics(const json_t *replicator, struct str *list, int32_t *n, struct arena *arena)
{
	const char *alias = replicated_cluster_get_kafka_cluster_alias(replicator_get_target(replicator));
	const char *suffix = strrchr(alias, '-');
	size_t bytes = strlen(alias) + sizeof ".*[.].*";
	char *pattern = allocate(arena, bytes, 1);

	if (keeps_names(replicator) || !suffix)
		return;
	snprintf(pattern, bytes, ".*%s[.].*", suffix);
	list[(*n)++] = str_of(pattern);
}

static struct str format_prefix(const json_t *replicator, struct arena *arena)
{
	const char *alias = replicated_cluster_get_kafka_cluster_alias(replicator_get_source(replicator));
	size_t bytes = strlen(alias) + sizeof ".";
	char *prefix = allocate(arena, bytes, 1);

	if (keeps_names(replicator))
		return STR("");
	snprintf(prefix, bytes, "%s.", alias);
	return str_of(prefix);
}

struct create_mirror_request *replicator_build_create(const json_t *replicator, json_t *source, struct arena *arena)
{
	struct create_mirror_request *request = allocate(arena, 1, sizeof *request);
	const char *name;
	json_t *value;

	wire_init(&wire_create_mirror_request, request);
	request->name = str_of(replicator_get_mirror(replicator));
	request->topic_prefix = format_prefix(replicator, arena);
	request->start_at_latest = strcmp(replicator_get_starting_position(replicator), "LATEST") == 0;
	SET_SELECTION(request, replicator, arena);
	request->source = allocate(arena, json_object_size(source), sizeof *request->source);
	json_object_foreach(source, name, value)
		request->source[request->source_n++] =
			(struct create_mirror_request_property){ str_of(name),
								 bytes_of_str(str_of(json_string_value(value))) };
	return request;
}

static struct alter_mirror_request *begin_alter(const json_t *replicator, struct arena *arena)
{
	struct alter_mirror_request *request = allocate(arena, 1, sizeof *request);

	wire_init(&wire_alter_mirror_request, request);
	request->name = str_of(replicator_get_mirror(replicator));
	return request;
}

struct alter_mirror_request *replicator_build_alter(const json_t *replicator, struct arena *arena)
{
	struct alter_mirror_request *request = begin_alter(replicator, arena);

	SET_SELECTION(request, replicator, arena);
	return request;
}

struct alter_mirror_request *replicator_build_alter_source(const json_t *replicator, json_t *source,
							   struct arena *arena)
{
	struct alter_mirror_request *request = begin_alter(replicator, arena);
	const char *name;
	json_t *value;

	request->source = allocate(arena, json_object_size(source), sizeof *request->source);
	request->source_n = 0;
	json_object_foreach(source, name, value)
		request->source[request->source_n++] =
			(struct alter_mirror_request_property){ str_of(name),
								 bytes_of_str(str_of(json_string_value(value))) };
	return request;
}
