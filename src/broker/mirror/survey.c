/* survey.c - steps that read the source's topics and settings, and make this cluster's follow. See task.h. */
#include "auth/records.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "broker/mirror/check/inventory.h"
#include "meta/admin/mirrored_settings.h"
#include "meta/admin/update_mirror.h"
#include "wire/kafka_error.h"

#define FETCH_VERSION_MIN 12
#define DESCRIBE_CONFIGS_VERSION 4
#define LIST_OFFSETS_VERSION 6
#define LIST_OFFSETS_VERSION_MIN 5	/* a new leader refuses to tell an end that is too low */
#define LATEST (-1)
#define TOPICS_MAX 100000
#define BROKERS_MAX 1000
#define CLUSTER_ID_MAX 200
#define VALUE_MAX 200			/* bytes of a setting's value */
#define TOPICS_PER_CALL 100
#define PARTITIONS_PER_CALL 10000	/* what one CreateTopics may have */

#define KEYS_N MIRRORED_SETTINGS_N
#define SETTINGS_N (KEYS_N - 1)		/* the last is the older name of the two before it */
#define NO_LIMIT "9223372036854775807"
#define SETTINGS_PINNED 3		/* the first ones: a later change of this cluster's defaults must not delete */

typedef struct metadata_response_metadata_response_topic source_topic;
typedef struct describe_configs_response_describe_configs_result source_settings;
typedef struct describe_configs_response_describe_configs_resource_result source_setting;

bool topic_is_new(const struct task_topic *topic)
{
	return uuid_is_zero(&topic->id) && topic->conflict.len < 0 && !topic->is_adopted;
}

bool survey_copies_setting(struct str name)
{
	for (int32_t i = 0; i < KEYS_N; i++)
		if (str_eq(mirrored_settings[i], name))
			return true;
	return false;
}

/* ---- Metadata ---- */

/* Not every topic of MSK is one: __amazon_msk_connect_offsets_* has the positions of the user's connectors. */
static bool belongs_to_brokers(struct str name)
{
	return meta_topic_internal(name) || str_is(name, "__remote_log_metadata") ||
	       str_has_prefix(name, STR("__amazon_msk_canary")) || str_has_prefix(name, STR("__moldau_check_"));
}

/* A cluster that mirrors itself must not copy the copies. */
static bool is_own_copy(const struct task *t, struct str name)
{
	struct image_topic here;

	return t->survey.is_this_cluster &&
	       (str_has_prefix(name, t->definition->stored.topic_prefix) ||
		!image_topic_by_name(t->process->image, name, &here) || here.mirror.state != MIRROR_TOPIC_NONE);
}

bool survey_selects(const struct task *t, struct str name)
{
	if (name.len <= 0 || name.len > META_NAME_MAX || belongs_to_brokers(name) || is_own_copy(t, name))
		return false;
	return selection_has(&t->definition->topics, name);
}

static void take_partitions(struct task *t, struct task_topic *topic, const source_topic *found)
{
	const struct source_partition unknown = { .leader = KAFKA_NO_NODE, .leader_epoch = -1, .end = -1,
						  .earlier_end = -1, .copied_end = -1 };

	topic->presence = SOURCE_HAS;
	topic->source_id = found->topic_id;
	topic->source_partitions_n = found->partitions_n;
	topic->source_partitions = task_alloc(t, (size_t)found->partitions_n, sizeof *topic->source_partitions);
	topic->source_replicas = INT16_MAX;
	for (int32_t i = 0; i < found->partitions_n; i++)
		topic->source_partitions[i] = unknown;
	for (int32_t i = 0; i < found->partitions_n; i++) {
		const struct metadata_response_metadata_response_partition *p = &found->partitions[i];

		if (p->partition_index >= 0 && p->partition_index < found->partitions_n) {
			topic->source_partitions[p->partition_index].leader = p->leader_id;
			topic->source_partitions[p->partition_index].leader_epoch = p->leader_epoch;
		}
		if (p->leader_epoch > topic->source_epoch)
			topic->source_epoch = p->leader_epoch;
		if (p->replica_nodes_n < topic->source_replicas)	/* a reassignment adds some for a while */
			topic->source_replicas = (int16_t)p->replica_nodes_n;
	}
}

static struct task_topic *add_by_source_name(struct task *t, struct str source_name)
{
	struct str prefix = t->definition->stored.topic_prefix;

	return topics_add(t, task_text(t, "%.*s%.*s", prefix.len, prefix.p, source_name.len, source_name.p),
			  source_name);
}

void survey_add_hidden(struct task *t, struct str name)
{
	struct task_topic *topic = topics_find(t, name);

	if (!topic) {
		topic = add_by_source_name(t, name);
		topic->conflict = STR("The source hides the topic from the mirror's user. Allow that user Read and "
				      "DescribeConfigs on it, or exclude it.");
	}
	if (topic->presence == SOURCE_LACKS)
		topic->presence = SOURCE_HIDES;
}

static struct task_topic *add_selected_topic(struct task *t, const source_topic *found)
{
	struct task_topic *topic = add_by_source_name(t, found->name);
	struct str prefix = t->definition->stored.topic_prefix, name = topic->name;
	struct image_topic here;

	/* Its ACLs are stored before its creation is refused, and those of "*" would be for all topics. */
	if (name.len != prefix.len + found->name.len || !has_only_topic_characters(name) || meta_topic_internal(name))
		topic->conflict = STR("The topic's name would not be valid in this cluster.");
	else if (found->topic_authorized_operations != INT32_MIN &&
		 !(found->topic_authorized_operations >> ACL_READ & 1))
		topic->conflict = STR("The source does not allow the mirror to read the topic.");
	if (topic->conflict.len >= 0 || !image_topic_by_name(t->process->image, name, &here))
		return topic;
	if (mirror_is_read_only(here.mirror)) {
		topic->conflict = STR("A topic with this name belongs to another mirror.");
		return topic;
	}
	topic->conflict = STR("A topic with this name already exists in this cluster, and is left alone.");
	adoption_consider(t, topic, &here, &found->topic_id);
	return topic;
}

static bool takes_new_topics(const struct definition *d)
{
	return d->stored.detect_topics || d->stored.selection_is_new;
}

/* A source before Kafka 2.8's protocol has no topic ids. */
static bool has_other_id(const struct task_topic *topic, const source_topic *found)
{
	if (uuid_is_zero(&topic->record.source_topic_id) || uuid_is_zero(&found->topic_id))
		return false;
	return !uuid_eq(&topic->record.source_topic_id, &found->topic_id);
}

/* NULL: the mirror does not take it. */
static struct task_topic *add_if_selected(struct task *t, const source_topic *found, bool is_broken)
{
	if (!takes_new_topics(t->definition) || !survey_selects(t, found->name))
		return NULL;
	if (!is_broken && !found->is_internal)
		return add_selected_topic(t, found);

	/* A new topic is listed with an error for a moment, and the next survey takes it. */
	if (!t->check.is_running)
		return NULL;
	struct task_topic *topic = add_by_source_name(t, found->name);

	topic->conflict = STR("The source lists the topic as internal, with an error, or without partitions, so it is "
			      "not copied. Repair it there, or exclude it.");
	return topic;
}

static bool has_copy(const struct task *t, struct str name)
{
	struct image_topic here;

	return image_topic_by_name(t->process->image, name, &here) && here.mirror.state != MIRROR_TOPIC_NONE;
}

/* A pattern for the applications' topics misses _schemas, without which their records cannot be decoded. */
static void add_excluded(struct task *t, struct str name)
{
	if (!t->check.is_running || !t->chooses_all || belongs_to_brokers(name) || is_own_copy(t, name))
		return;
	enum item_kind kind = inventory_topic_kind(name);

	if (kind == ITEM_SCHEMAS && !t->survey.is_this_cluster && !has_copy(t, name))
		inventory_add(t, kind, ITEM_DIFFERENT, name,
			      "No mirror copies the registry's topic, so records with a schema cannot be decoded once "
			      "the source is gone. Select it with `moldau mirror alter`, or copy it with another "
			      "mirror. If the copied topics need no schemas from it, accept it.");
	else
		inventory_add(t, kind, ITEM_EXCLUDED, name, "%s",
			      survey_selects(t, name) ? "The mirror does not add new topics." :
							"The mirror does not select it.");
}

static void take_topic(struct task *t, const source_topic *found)
{
	struct task_topic *topic = topics_find(t, found->name);
	bool is_broken = found->error_code != KAFKA_NONE || found->partitions_n <= 0;

	if (str_is(found->name, "__consumer_offsets"))	/* a coordinator without a broker lists no groups */
		for (int32_t i = 0; i < found->partitions_n; i++)
			t->offsets.lacks_groups |= found->partitions[i].leader_id < 0;
	if (topic && topic->presence == SOURCE_HAS)
		return;
	if (!topic)
		topic = add_if_selected(t, found, is_broken);
	if (!topic)
		add_excluded(t, found->name);
	else if (is_broken)
		topic->presence = SOURCE_HAS_BROKEN;
	else if (has_other_id(topic, found))
		topic->presence = SOURCE_HAS_ANOTHER;
	else
		take_partitions(t, topic, found);
}

static bool is_running_broker(const struct task *t, int32_t id)
{
	for (int32_t i = 0; i < t->survey.brokers_n; i++)
		if (t->survey.brokers[i] == id)
			return true;
	return false;
}

static void find_absent_broker(struct task *t, const source_topic *found)
{
	for (int32_t i = 0; i < found->partitions_n && t->survey.absent_broker < 0; i++)
		for (int32_t k = 0; k < found->partitions[i].replica_nodes_n; k++)
			if (!is_running_broker(t, found->partitions[i].replica_nodes[k]))
				t->survey.absent_broker = found->partitions[i].replica_nodes[k];
}

static void check_source(struct task *t, const struct metadata_response *metadata)
{
	struct mirror_definition *stored = &t->definition->stored;
	char why[MIRROR_TEXT_BYTES];

	if (stored->source_cluster_id.len == 0 && metadata->cluster_id.len > 0 &&
	    metadata->cluster_id.len <= CLUSTER_ID_MAX)	/* the mirror is being created */
		stored->source_cluster_id = task_copy(t, metadata->cluster_id);
	t->survey.is_this_cluster = str_eq(metadata->cluster_id, image_cluster_id(t->process->image));
	if (!source_check_identity(stored, metadata, why, sizeof why))
		task_fail(t, KAFKA_INVALID_CONFIG, "%s", why);
	else if (t->survey.is_this_cluster && stored->topic_prefix.len == 0)
		task_fail(t, KAFKA_INVALID_CONFIG,
			  "The source is this same cluster. It can mirror its own topics only under a prefix.");
	else if (kafka_cluster_version(source_cluster(t->source), KAFKA_FETCH) < FETCH_VERSION_MIN)
		task_fail_at_source(t, &(struct kafka_result){ .err = E_VERSION }, "Fetch");
}

static void on_metadata(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct metadata_response *metadata = result->response;

	(void)ctx;
	if (!metadata) {
		task_fail_at_source(t, result, "Metadata");
		return;
	}
	check_source(t, metadata);
	t->survey.brokers_n = min(metadata->brokers_n, BROKERS_MAX);
	t->survey.brokers = task_alloc(t, (size_t)t->survey.brokers_n, sizeof *t->survey.brokers);
	for (int32_t i = 0; i < t->survey.brokers_n; i++)
		t->survey.brokers[i] = metadata->brokers[i].node_id;
	for (int32_t i = 0; i < metadata->topics_n && t->error == KAFKA_NONE; i++) {
		take_topic(t, &metadata->topics[i]);
		if (t->check.is_running)
			find_absent_broker(t, &metadata->topics[i]);
		mirror_beat(t->process);
		if (t->topics_n > TOPICS_MAX)
			task_fail(t, KAFKA_POLICY_VIOLATION, "A mirror can have at most %d topics.", TOPICS_MAX);
	}
}

void survey_read_metadata(struct task *t)
{
	static const struct metadata_request all = { .topics_n = -1, .include_topic_authorized_operations = true };

	task_call_source(t, (struct task_request){
		.node = KAFKA_NO_NODE, .key = KAFKA_METADATA, .version = SOURCE_METADATA_VERSION,
		.version_min = SOURCE_METADATA_VERSION_MIN, .message = &all, .on_result = on_metadata });
}

/* ---- settings ---- */

static bool follows_source(const struct task_topic *topic)
{
	return topic->source_partitions_n > 0 && (topic_is_new(topic) || topic_is_copied(topic));
}

static bool wants_settings(const struct task *t, const struct task_topic *topic)
{
	return topic->is_adoptable ||
	       (follows_source(topic) && (t->definition->stored.copy_settings || topic_is_new(topic)));
}

/* NULL: the source does not tell it. */
static const source_setting *find_setting(const source_settings *found, struct str name)
{
	for (int32_t i = 0; i < found->configs_n; i++)
		if (str_eq(found->configs[i].name, name))
			return found->configs[i].value.len >= 0 && found->configs[i].value.len <= VALUE_MAX ?
			       &found->configs[i] : NULL;
	return NULL;
}

/* Before Kafka 3.6 one setting limited timestamps both ways. Until 4.0 it counts where the others are unset. */
static const source_setting *find_effective_setting(const source_settings *found, int32_t index)
{
	const source_setting *setting = find_setting(found, mirrored_settings[index]);
	const source_setting *older =
		index >= SETTINGS_N - 2 ? find_setting(found, mirrored_settings[SETTINGS_N]) : NULL;

	return older && (!setting || str_is(setting->value, NO_LIMIT)) ? older : setting;
}

/* This cluster's default retention would delete the old rows of a compacted topic. */
static void keep_everything(struct task *t, struct task_topic *topic)
{
	static struct update_mirror_request_setting unlimited[] = {
		{ STR("retention.ms"), STR("-1"), true }, { STR("retention.bytes"), STR("-1"), true },
	};

	topic->settings = unlimited;
	topic->settings_n = sizeof unlimited / sizeof *unlimited;
	task_warn(t, task_text(t, "The source does not allow the mirror to read the settings of %s, so its retention "
				  "is unlimited here.",
			       topic->source_name.p));
}

static void take_settings(struct task *t, const source_settings *found)
{
	struct task_topic *topic = topics_find(t, found->resource_name);
	bool is_denied = found->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED;

	if (!topic || topic->settings || !wants_settings(t, topic))
		return;
	if (is_denied && !t->definition->stored.copy_settings)
		keep_everything(t, topic);
	else if (is_denied && topic_is_new(topic))
		topic->conflict = STR("The source does not allow the mirror to read the topic's settings "
				      "(DescribeConfigs).");
	else if (is_denied)
		task_warn(t, task_text(t, "The source does not allow the mirror to read the settings of %s.",
				       topic->source_name.p));
	if (found->error_code != KAFKA_NONE)
		return;
	topic->settings = task_alloc(t, SETTINGS_N, sizeof *topic->settings);
	for (int32_t i = 0; i < SETTINGS_N; i++) {
		const source_setting *setting = find_effective_setting(found, i);

		if (setting)
			topic->settings[topic->settings_n++] = (struct update_mirror_request_setting){
				.name = mirrored_settings[i],
				.value = task_copy(t, setting->value),
				.is_pinned = i < SETTINGS_PINNED || setting->config_source == META_TOPIC,
			};
	}
}

static void on_settings(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct describe_configs_response *response = result->response;

	(void)ctx;
	if (!response)
		task_fail_at_source(t, result, "DescribeConfigs");
	for (int32_t i = 0; response && i < response->results_n; i++)
		take_settings(t, &response->results[i]);
}

void survey_read_settings(struct task *t)
{
	struct describe_configs_request *request = task_alloc(t, 1, sizeof *request);
	struct str *names = memcpy(task_alloc(t, KEYS_N, sizeof *names), mirrored_settings, KEYS_N * sizeof *names);

	request->resources = task_alloc(t, TOPICS_PER_CALL, sizeof *request->resources);
	for (; t->cursor < t->topics_n && request->resources_n < TOPICS_PER_CALL; t->cursor++)
		if (wants_settings(t, t->topics[t->cursor]))
			request->resources[request->resources_n++] =
				(struct describe_configs_request_describe_configs_resource){
					.resource_type = RESOURCE_TOPIC,
					.resource_name = t->topics[t->cursor]->source_name,
					.configuration_keys = names, .configuration_keys_n = KEYS_N };
	t->repeats = t->cursor < t->topics_n;
	if (request->resources_n > 0)
		task_call_source(t, (struct task_request){
			.node = KAFKA_NO_NODE, .key = KAFKA_DESCRIBE_CONFIGS, .version = DESCRIBE_CONFIGS_VERSION,
			.version_min = 1, .message = request, .on_result = on_settings });
}

/* ---- the ends of partitions ---- */

static void on_ends(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct list_offsets_response *response = result->response;

	(void)ctx;
	if (!response)
		task_note_error(t, result, "ListOffsets");
	for (int32_t i = 0; response && i < response->topics_n; i++) {
		struct task_topic *topic = topics_find(t, response->topics[i].name);

		for (int32_t k = 0; topic && k < response->topics[i].partitions_n; k++) {
			const struct list_offsets_response_list_offsets_partition_response *p =
				&response->topics[i].partitions[k];

			if (p->error_code == KAFKA_NONE && p->partition_index >= 0 &&
			    p->partition_index < topic->source_partitions_n)
				topic->source_partitions[p->partition_index].end = p->offset;
		}
	}
}

/* ret NULL: they are only counted. */
static int32_t list_led_partitions(const struct task_topic *topic, int32_t broker, int64_t timestamp,
				   struct list_offsets_request_list_offsets_partition *ret)
{
	int32_t n = 0;

	for (int32_t i = 0; i < topic->source_partitions_n && topic->needs_ends; i++) {
		if (topic->source_partitions[i].leader != broker)
			continue;
		if (ret)
			ret[n] = (struct list_offsets_request_list_offsets_partition){
				.partition_index = i, .current_leader_epoch = topic->source_partitions[i].leader_epoch,
				.timestamp = timestamp, .max_num_offsets = 1 };
		n++;
	}
	return n;
}

static void request_offsets(struct task *t, int32_t broker, int64_t timestamp, struct task_request call)
{
	struct list_offsets_request *request = task_alloc(t, 1, sizeof *request);
	size_t topics = 0;

	for (int32_t i = 0; i < t->topics_n; i++)
		topics += list_led_partitions(t->topics[i], broker, timestamp, NULL) > 0;
	if (topics == 0)
		return;
	request->replica_id = -1;
	request->topics = task_alloc(t, topics, sizeof *request->topics);
	for (int32_t i = 0; i < t->topics_n; i++) {
		struct list_offsets_request_list_offsets_topic wanted = {
			.name = t->topics[i]->source_name,
			.partitions_n = list_led_partitions(t->topics[i], broker, timestamp, NULL)
		};

		if (wanted.partitions_n == 0)
			continue;
		wanted.partitions = task_alloc(t, (size_t)wanted.partitions_n, sizeof *wanted.partitions);
		(void)list_led_partitions(t->topics[i], broker, timestamp, wanted.partitions);
		request->topics[request->topics_n++] = wanted;
	}
	task_call_source(t, (struct task_request){
		.node = broker, .key = KAFKA_LIST_OFFSETS,
		.version = call.version ? call.version : LIST_OFFSETS_VERSION,
		.version_min = call.version ? call.version_min : LIST_OFFSETS_VERSION_MIN, .message = request,
		.retry_ms = 1, .on_result = call.on_result });
}

void survey_list_offsets(struct task *t, int64_t timestamp, struct task_request call)
{
	for (int32_t i = 0; i < t->survey.brokers_n; i++) {
		if (t->survey.brokers[i] >= 0)
			request_offsets(t, t->survey.brokers[i], timestamp, call);
		mirror_beat(t->process);
	}
}

void survey_read_ends(struct task *t)
{
	survey_list_offsets(t, LATEST, (struct task_request){ .on_result = on_ends });
}

/* Topics that appear later are copied from their beginning. */
static bool starts_at_latest(const struct task *t)
{
	return t->definition->stored.start_at_latest && t->definition->stored.selection_is_new;
}

void survey_find_starts(struct task *t)
{
	for (int32_t i = 0; i < t->topics_n; i++)
		t->topics[i]->needs_ends = starts_at_latest(t) && topic_is_new(t->topics[i]);
	survey_read_ends(t);
}

/* ---- the topics here ---- */

static void delay_topic(struct task_topic *topic, struct str why)
{
	topic->conflict = why;
	topic->is_delayed = true;
}

static void add_new_topic(struct task *t, struct task_topic *topic, struct update_mirror_request *update)
{
	int32_t starts_n = starts_at_latest(t) ? topic->source_partitions_n : 0;
	int64_t *starts = task_alloc(t, (size_t)starts_n, sizeof *starts);

	if (!topic->settings)
		delay_topic(topic, STR("The source has not returned the topic's settings yet."));
	for (int32_t i = 0; i < starts_n; i++) {
		starts[i] = topic->source_partitions[i].end;
		if (starts[i] < 0)
			delay_topic(topic, STR("The source has not returned the end offsets of all the topic's "
					       "partitions yet."));
	}
	if (topic->is_delayed)
		return;
	struct update_mirror_request_topic *wanted = update_add_topic(update, topic);

	wanted->replication_factor = topic->source_replicas;
	wanted->source_topic_id = topic->source_id;
	wanted->start_offsets = starts;
	wanted->start_offsets_n = starts_n;
}

static void on_topics_updated(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct update_mirror_response *response = result->response;
	struct task_topic **topics = (struct task_topic **)ctx;

	for (int32_t i = 0; i < response->topics_n; i++) {
		struct str warning = response->topics[i].warning;

		if (uuid_is_zero(&topics[i]->id))
			topics[i]->conflict = task_copy(t, response->topics[i].refusal);
		if (warning.len > 0)
			task_warn(t, task_text(t, "Topic %s: %.*s", topics[i]->name.p, warning.len, warning.p));
	}
}

void survey_update_topics(struct task *t)
{
	struct update_mirror_request *update = update_new(t, TOPICS_PER_CALL);
	struct task_topic **topics = (struct task_topic **)task_alloc(t, TOPICS_PER_CALL, sizeof(void *));
	int64_t added = 0;

	for (; t->cursor < t->topics_n && update->topics_n < TOPICS_PER_CALL; t->cursor++) {
		struct task_topic *topic = t->topics[t->cursor];
		int32_t at = update->topics_n, more = topic->source_partitions_n - topic->partitions;

		if (!follows_source(topic) ||
		    (more <= 0 && topic->settings_n == 0 && !mirror_needs_epoch(&topic->record, topic->source_epoch)))
			continue;
		added += max(more, 0);
		if (at > 0 && added > PARTITIONS_PER_CALL)
			break;
		if (topic_is_new(topic))
			add_new_topic(t, topic, update);
		else
			(void)update_add_topic(update, topic);
		if (update->topics_n == at)
			continue;
		topics[at] = topic;
		update->topics[at].partitions = topic->source_partitions_n;
		update->topics[at].source_epoch = topic->source_epoch;
		update->topics[at].settings = topic->settings;
		update->topics[at].settings_n = topic->settings_n;
	}
	t->repeats = t->cursor < t->topics_n;
	if (update->topics_n > 0)
		update_send(t, update, on_topics_updated, (void *)topics);
}

void survey_finish_selection(struct task *t)
{
	struct mirror_definition next = t->definition->stored;

	for (int32_t i = 0; i < t->topics_n; i++)
		if (t->topics[i]->is_delayed)
			return;
	if (!next.selection_is_new || (t->offsets.lacks_groups && !next.detect_groups))
		return;
	struct task_group **groups = offsets_sort_groups(t);

	next.selection_is_new = next.adopts = false;
	next.groups = task_alloc(t, t->groups.n, sizeof *next.groups);
	next.groups_n = 0;
	for (uint32_t i = 0; i < t->groups.n && !next.detect_groups; i++)
		next.groups[next.groups_n++] = str_of(groups[i]->name);
	update_definition(t, &next);
}
