/* topology.c - reads a topology, checks its structure and indexes its topics; see topology.h. */
#include "group/streams/topology.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/search.h"
#include "group/health/wording.h"
#include "group/records.h"
#include "wire/topic_name.h"

/* A decoded byte takes at most about 50 bytes: an empty subtopology has eight, and becomes two structures. */
#define ARENA_MAX (64 * (size_t)TOPOLOGY_BYTES_MAX)

static bool refuse(struct text *why, const char *before, struct str name, const char *after)
{
	text_add(why, before);
	wording_name(why, name);
	text_add(why, after);
	return false;
}

/* Kafka Streams numbers its subtopologies, so the shorter id comes first. */
static int id_order(struct str a, struct str b)
{
	if (a.len != b.len)
		return (a.len > b.len) - (a.len < b.len);
	return str_cmp(a, b);
}

static int subtopology_order(const void *first, const void *second)
{
	const stored_subtopology *a = first, *b = second;

	return id_order(a->subtopology_id, b->subtopology_id);
}

static int topic_order(const void *a, const void *b)
{
	return str_cmp(((const struct topology_topic *)a)->name, ((const struct topology_topic *)b)->name);
}

struct topology_topic *topology_find_topic(const struct topology *t, struct str name)
{
	int32_t at = lower_bound(i, t->topics_n, str_cmp(t->topics[i].name, name) < 0);

	if (at == t->topics_n || !str_eq(t->topics[at].name, name))
		return NULL;
	return &t->topics[at];
}

const struct subtopology *topology_find_subtopology(const struct topology *t, struct str id)
{
	const stored_subtopology *v = t->stored.subtopologies;
	int32_t at = lower_bound(i, t->stored.subtopologies_n, id_order(v[i].subtopology_id, id) < 0);

	if (at == t->stored.subtopologies_n || !str_eq(v[at].subtopology_id, id))
		return NULL;
	return &t->subtopologies[at];
}

const stored_topic_info *topology_internal_info(const struct topology_topic *topic)
{
	/* An optimized table uses its source topic as its changelog. That topic is still the user's. */
	if (topic->is_source)
		return NULL;
	if (topic->repartition)
		return topic->repartition;
	return topic->changelog;
}

/* ---- the index ---- */

static void *allocate(struct topology *t, int64_t n, size_t size)
{
	void *v = arena_array(&t->arena, (size_t)n + 1, size);

	must(v);			/* the limits on names and subtopologies were checked */
	return v;
}

static int64_t count_names(const stored_topology *stored)
{
	int64_t n = 0;

	for (int32_t i = 0; i < stored->subtopologies_n; i++) {
		const stored_subtopology *sub = &stored->subtopologies[i];

		n += (int64_t)sub->source_topics_n + sub->repartition_source_topics_n;
		n += (int64_t)sub->repartition_sink_topics_n + sub->state_changelog_topics_n;
	}
	return n;
}

static void collect_topics(struct topology *t)
{
	struct topology_topic *v = allocate(t, count_names(&t->stored), sizeof *v);
	int32_t n = 0;

	for (int32_t i = 0; i < t->stored.subtopologies_n; i++) {
		const stored_subtopology *sub = &t->stored.subtopologies[i];

		for (int32_t k = 0; k < sub->source_topics_n; k++)
			v[n++].name = sub->source_topics[k];
		for (int32_t k = 0; k < sub->repartition_source_topics_n; k++)
			v[n++].name = sub->repartition_source_topics[k].name;
		for (int32_t k = 0; k < sub->repartition_sink_topics_n; k++)
			v[n++].name = sub->repartition_sink_topics[k];
		for (int32_t k = 0; k < sub->state_changelog_topics_n; k++)
			v[n++].name = sub->state_changelog_topics[k].name;
	}
	qsort(v, (size_t)n, sizeof *v, topic_order);
	t->topics = v;
	for (int32_t i = 0; i < n; i++)
		if (t->topics_n == 0 || !str_eq(v[t->topics_n - 1].name, v[i].name))
			v[t->topics_n++] = v[i];
}

static struct topology_topic *add_to_list(const struct topology *t, struct topic_list *list, struct str name)
{
	struct topology_topic *topic = topology_find_topic(t, name);

	list->v[list->n++] = topic;
	return topic;
}

static void link_subtopology(struct topology *t, struct subtopology *sub)
{
	const stored_subtopology *stored = sub->stored;
	const size_t pointer = sizeof(struct topology_topic *);

	sub->inputs.v = allocate(t, stored->source_topics_n + stored->repartition_source_topics_n, pointer);
	sub->sinks.v = allocate(t, stored->repartition_sink_topics_n, pointer);
	sub->changelogs.v = allocate(t, stored->state_changelog_topics_n, pointer);
	for (int32_t i = 0; i < stored->source_topics_n; i++)
		add_to_list(t, &sub->inputs, stored->source_topics[i])->is_source = true;
	for (int32_t i = 0; i < stored->repartition_source_topics_n; i++) {
		const stored_topic_info *info = &stored->repartition_source_topics[i];

		add_to_list(t, &sub->inputs, info->name)->repartition = info;
	}
	for (int32_t i = 0; i < stored->repartition_sink_topics_n; i++)
		add_to_list(t, &sub->sinks, stored->repartition_sink_topics[i]);
	for (int32_t i = 0; i < stored->state_changelog_topics_n; i++) {
		const stored_topic_info *info = &stored->state_changelog_topics[i];

		add_to_list(t, &sub->changelogs, info->name)->changelog = info;
	}
}

/* ---- checks ---- */

static bool are_indexes_below(const int16_t *indexes, int32_t n, int32_t limit)
{
	for (int32_t i = 0; i < n; i++)
		if (indexes[i] < 0 || indexes[i] >= limit)
			return false;
	return true;
}

static bool check_copartition_groups(const stored_subtopology *sub, struct text *why)
{
	for (int32_t i = 0; i < sub->copartition_groups_n; i++) {
		const struct streams_group_topology_value_copartition_group *group = &sub->copartition_groups[i];

		if (!are_indexes_below(group->source_topics, group->source_topics_n, sub->source_topics_n) ||
		    !are_indexes_below(group->repartition_source_topics, group->repartition_source_topics_n,
				       sub->repartition_source_topics_n))
			return refuse(why, "A copartition group of subtopology ", sub->subtopology_id,
				      " names a topic that the subtopology does not read.");
	}
	return true;
}

static bool claim_inputs(struct subtopology *sub, struct text *why)
{
	if (sub->inputs.n == 0)
		return refuse(why, "Subtopology ", sub->stored->subtopology_id, " has no source topics.");
	for (int32_t i = 0; i < sub->inputs.n; i++) {
		struct topology_topic *input = sub->inputs.v[i];

		/*
		 * A group has one offset for each partition, so two tasks would overwrite each other's. The rule also
		 * keeps the number of tasks below that of the cluster's partitions.
		 */
		if (input->reader && input->reader != sub)
			return refuse(why, "Topic ", input->name, " is read by more than one subtopology.");
		input->reader = sub;
	}
	return true;
}

static bool check_topic(const struct topology_topic *topic, struct text *why)
{
	if (topic_is_internal(topic->name))
		return refuse(why, "A topology may not use Kafka's internal topic ", topic->name, ".");
	if (!topic_name_ok(topic->name))
		return refuse(why, "\"", topic->name, "\" is not a valid topic name.");
	if (topic->changelog && topic->changelog->partitions != 0)
		return refuse(why, "Changelog topic ", topic->name, " must not be given a number of partitions.");
	if (topic->repartition && topic->repartition->partitions < 0)
		return refuse(why, "Repartition topic ", topic->name, " has a negative number of partitions.");
	return true;
}

/* An id is repeated in the records of every member, and compared for every task. */
static bool check_id(struct str id, struct text *why)
{
	if (id.len <= TOPOLOGY_ID_BYTES_MAX)
		return true;
	text_printf(why, "A subtopology's id may have at most %d bytes.", TOPOLOGY_ID_BYTES_MAX);
	return false;
}

static bool check_size(const stored_topology *stored, struct text *why)
{
	if (stored->subtopologies_n <= TOPOLOGY_SUBTOPOLOGIES_MAX && count_names(stored) <= TOPOLOGY_NAMES_MAX)
		return true;
	text_printf(why, "A topology may have at most %d subtopologies, which together name at most %d topics. Split "
			 "the application.",
		    TOPOLOGY_SUBTOPOLOGIES_MAX, TOPOLOGY_NAMES_MAX);
	return false;
}

static bool index_and_check(struct topology *t, struct text *why)
{
	stored_subtopology *stored = t->stored.subtopologies;
	int32_t n = t->stored.subtopologies_n;

	if (!check_size(&t->stored, why))
		return false;
	if (n > 1)
		qsort(stored, (size_t)n, sizeof *stored, subtopology_order);
	collect_topics(t);
	t->subtopologies = allocate(t, n, sizeof *t->subtopologies);
	for (int32_t i = 0; i < n; i++) {
		if (!check_id(stored[i].subtopology_id, why))
			return false;
		if (i > 0 && str_eq(stored[i - 1].subtopology_id, stored[i].subtopology_id))
			return refuse(why, "Subtopology ", stored[i].subtopology_id, " occurs twice.");
		t->subtopologies[i].stored = &stored[i];
		link_subtopology(t, &t->subtopologies[i]);
		if (!claim_inputs(&t->subtopologies[i], why) || !check_copartition_groups(&stored[i], why))
			return false;
	}
	for (int32_t i = 0; i < t->topics_n; i++)
		if (!check_topic(&t->topics[i], why))
			return false;
	if (topology_is_decidable(t))
		return true;
	text_add(why, "The partition count of a repartition topic cannot be determined, because no source topic leads "
		      "to it.");
	return false;
}

/* ---- opening ---- */

int topology_open(struct bytes value, struct topology **ret, struct text *why)
{
	struct topology *t = mem_alloc(sizeof *t);
	int err = E_BAD;

	arena_init(&t->arena, 4096, ARENA_MAX);
	if (value.len > 0 && value.len <= TOPOLOGY_BYTES_MAX) {
		value.p = memcpy(allocate(t, value.len, 1), value.p, (size_t)value.len);
		err = record_decode_value(&wire_streams_group_topology_value, value, &t->arena, &t->stored);
	}
	if (err)
		text_add(why, "The topology is too large.");
	else if (!index_and_check(t, why))
		err = E_BAD;
	if (err) {
		topology_free(t);
		return err;
	}
	*ret = t;
	return OK;
}

struct topology *topology_from_request(const struct streams_group_heartbeat_request_topology *sent, struct text *why)
{
	struct topology *t = NULL;
	struct buf value;

	/* The request and version 0 of the record encode a topology alike. */
	buf_init(&value, TOPOLOGY_BYTES_MAX);
	buf_be16(&value, 0);
	if (wire_encode(&wire_streams_group_heartbeat_request_topology, 0, sent, &value) != OK)
		text_add(why, "The topology is too large.");
	else if (topology_open((struct bytes){ value.p, (int32_t)value.len }, &t, why) != OK)
		t = NULL;
	buf_release(&value);
	return t;
}

void topology_free(struct topology *t)
{
	if (!t)
		return;
	arena_release(&t->arena);
	mem_free(t);
}

bool topology_equal(const struct topology *a, const struct topology *b)
{
	return wire_equal(&wire_streams_group_topology_value, &a->stored, &b->stored);
}

int64_t topology_bytes(const struct topology *t)
{
	return (int64_t)(sizeof *t + t->arena.total);
}
