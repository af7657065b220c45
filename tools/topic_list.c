/* topic_list.c - see topic_list.h. */
#include "topic_list.h"

#include <stdlib.h>

#include "base/assert.h"

#define METADATA_VERSION_WITH_IDS 12

struct str topic_list_keep(struct kc *k, struct str text)
{
	if (text.len < 0)
		return text;
	char *copy = arena_array(kc_arena(k), (size_t)text.len + 1, 1);

	must(copy != NULL);
	if (text.len > 0)
		memcpy(copy, text.p, (size_t)text.len);
	return (struct str){ copy, text.len };
}

static int compare_topics(const void *a, const void *b)
{
	return str_cmp(((const listed_topic *)a)->name, ((const listed_topic *)b)->name);
}

static int compare_partitions(const void *a, const void *b)
{
	const listed_partition *x = a, *y = b;

	return (x->partition_index > y->partition_index) - (x->partition_index < y->partition_index);
}

static int request_metadata(struct kc *k, const char *const *names, int32_t n, struct metadata_response *ret)
{
	if (n == 0)
		return kc_metadata_with_ids(k, ret);
	struct metadata_request request = { .topics = mem_alloc((size_t)n * sizeof *request.topics), .topics_n = n };

	for (int32_t i = 0; i < n; i++)
		request.topics[i].name = str_of(names[i]);
	int err = kc_query(k, KAFKA_METADATA, METADATA_VERSION_WITH_IDS, &request, ret);

	mem_free(request.topics);
	return err;
}

int topic_list_load(struct kc *k, const char *const *names, int32_t n, struct metadata_response *ret)
{
	int err = request_metadata(k, names, n, ret);
	int32_t kept = 0;

	if (err != OK) {
		*ret = (struct metadata_response){ 0 };
		return kc_fail(k, "cannot list topics", err);
	}
	for (int32_t i = 0; i < ret->topics_n; i++) {
		listed_topic topic = ret->topics[i];

		if (topic.name.len <= 0)
			continue;
		topic.name = topic_list_keep(k, topic.name);
		if (topic.partitions_n > 1)
			qsort(topic.partitions, (size_t)topic.partitions_n, sizeof *topic.partitions,
			      compare_partitions);
		ret->topics[kept++] = topic;
	}
	ret->topics_n = kept;
	if (kept > 1)
		qsort(ret->topics, (size_t)kept, sizeof *ret->topics, compare_topics);
	return CLI_OK;
}

const listed_topic *topic_list_find(const struct metadata_response *list, struct str name)
{
	const listed_topic key = { .name = name };

	if (list->topics_n == 0)
		return NULL;
	return bsearch(&key, list->topics, (size_t)list->topics_n, sizeof key, compare_topics);
}

int32_t topic_list_leader(const struct metadata_response *list, struct str name, int32_t partition)
{
	const listed_topic *topic = topic_list_find(list, name);
	const listed_partition key = { .partition_index = partition };

	if (!topic || topic->partitions_n == 0)
		return KC_ANY;
	const listed_partition *found =
		bsearch(&key, topic->partitions, (size_t)topic->partitions_n, sizeof key, compare_partitions);

	return found && found->leader_id >= 0 ? found->leader_id : KC_ANY;
}
