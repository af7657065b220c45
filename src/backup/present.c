/* present.c - the topic that a take-back will replace: its brokers, their room, and its settings. See steps.h. */
#include "backup/steps.h"
#include "base/array.h"
#include "base/assert.h"
#include "base/conf.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "base/text.h"
#include "meta/admin/rollback_settings.h"
#include "meta/settings.h"
#include "wire/kafka_error.h"
#include "wire/kafka_gen.h"

#define METADATA_VERSION 12
#define LOG_DIRS_VERSION 4
#define CONFIGS_VERSION 4
#define NUMBER_BYTES 24
#define SHOWN_BYTES 200		/* of a setting's value */
#define MIB (INT64_C(1) << 20)

static void *allocate(struct backup_source *s, size_t n, size_t size)
{
	void *p = arena_array(&s->arena, n + 1, size);

	must(p != NULL);		/* it is much smaller than a point */
	return p;
}

static void copy_replicas(struct backup_source *s, const struct metadata_response_metadata_response_topic *topic,
			  struct present_topic *present)
{
	size_t replicas = 0;

	for (int32_t p = 0; p < topic->partitions_n; p++)
		replicas += (size_t)max(topic->partitions[p].replica_nodes_n, 0);
	present->id = topic->topic_id;
	present->is_restored = !uuid_is_zero(&topic->restored_from);
	present->partitions = topic->partitions_n;
	present->leaders = allocate(s, (size_t)topic->partitions_n, sizeof *present->leaders);
	for (int32_t p = 0; p < topic->partitions_n; p++)
		present->leaders[p] = (struct present_leader){ topic->partitions[p].partition_index,
							       topic->partitions[p].leader_id,
							       topic->partitions[p].leader_epoch };
	present->replicas = allocate(s, replicas, sizeof *present->replicas);
	for (int32_t p = 0; p < topic->partitions_n; p++)
		for (int32_t i = 0; i < topic->partitions[p].replica_nodes_n; i++)
			present->replicas[present->replicas_n++] = (struct present_replica){
				topic->partitions[p].partition_index, topic->partitions[p].replica_nodes[i]
			};
}

bool restore_find_present(struct backup_restore *r, struct present_topic *ret)
{
	struct backup_source *s = &r->source;
	struct metadata_request_metadata_request_topic asked = { .name = str_of(r->topic) };
	const struct metadata_request request = { .topics = &asked, .topics_n = 1, .with_origins = true };
	struct metadata_response response;
	int err = s->port->call(s->port->ctx, NULL, KAFKA_METADATA, METADATA_VERSION, &request, &response);

	if (err != OK)
		return restore_fail_call(s, STR(""), err, KAFKA_NONE, STR_NULL);
	*ret = (struct present_topic){ .brokers = allocate(s, (size_t)max(response.brokers_n, 0), sizeof(int32_t)) };
	for (int32_t i = 0; i < response.brokers_n; i++)
		ret->brokers[ret->brokers_n++] = response.brokers[i].node_id;
	if (response.topics_n == 1 && response.topics[0].partitions_n > 0)
		copy_replicas(s, &response.topics[0], ret);
	return true;
}

/* ---- room ---- */

/* Which part of the restored topic the broker gets. It is placed like the present one. */
static double find_share(const struct source_topic *t, const struct present_topic *present, int32_t broker)
{
	int64_t all = 0, own = 0;

	for (int32_t p = 0; p < t->stored.partitions; p++)
		all += t->partitions[p].end - t->partitions[p].start;
	for (const struct present_replica *replica = present->replicas;
	     replica < array_end(present->replicas, present->replicas_n); replica++) {
		if (replica->broker != broker || replica->partition < 0)
			continue;
		for (int32_t p = replica->partition; p < t->stored.partitions; p += present->partitions)
			own += t->partitions[p].end - t->partitions[p].start;
	}
	return all > 0 ? (double)own / (double)all : 0;
}

/* Tiered records leave the disk again, so they count only as far as the present topic has as many there. */
static int64_t estimate_bytes(const struct source_topic *t, double share,
			      const struct describe_log_dirs_response_describe_log_dirs_result *directory)
{
	int64_t local = (int64_t)(share * (double)t->bytes), all = local + (int64_t)(share * (double)t->tiered_bytes);
	int64_t present = 0;

	for (int32_t i = 0; i < directory->topics_n; i++)
		for (int32_t k = 0; k < directory->topics[i].partitions_n; k++)
			present += directory->topics[i].partitions[k].partition_size;
	return max(local, min(all, present));
}

static bool check_broker(struct backup_restore *r, const struct describe_log_dirs_request *request, int32_t broker,
			 double share)
{
	struct backup_source *s = &r->source;
	struct describe_log_dirs_response response = { .error_code = KAFKA_NONE };
	int err = s->port->call_broker(s->port->ctx, broker, KAFKA_DESCRIBE_LOG_DIRS, LOG_DIRS_VERSION, request,
				       &response);

	if (err != OK || response.error_code != KAFKA_NONE)
		return restore_fail_call(s, STR("checking the brokers' free space"), err, response.error_code,
					 STR_NULL);
	if (response.results_n < 1 || response.results[0].usable_bytes < 0)
		return true;
	int64_t needed = estimate_bytes(restore_selected_topic(r), share, &response.results[0]);
	int64_t spare = response.results[0].usable_bytes - backup_reserved_bytes(response.results[0].total_bytes);

	if (needed > spare)
		restore_add_obstacle(r, "too_little_room",
				     "Broker %d needs about %lld MiB for the restored topic in addition to the "
				     "current one, and can spare %lld MiB. Grow its volume, or delete other records.",
				     (int)broker, (long long)((needed + MIB - 1) / MIB),
				     (long long)(max(spare, 0) / MIB));
	return true;
}

bool restore_measure_room(struct backup_restore *r, const struct present_topic *present)
{
	int32_t *partitions = allocate(&r->source, (size_t)present->partitions, sizeof *partitions);
	struct describe_log_dirs_request_describable_log_dir_topic topic = { str_of(r->topic), partitions,
									     present->partitions };
	const struct describe_log_dirs_request request = { .topics = &topic, .topics_n = 1 };
	uint32_t obstacles = r->obstacles_n;

	for (int32_t p = 0; p < present->partitions; p++)
		topic.partitions[p] = p;
	for (int32_t i = 0; i < present->brokers_n && r->obstacles_n == obstacles; i++) {
		double share = find_share(restore_selected_topic(r), present, present->brokers[i]);

		if (share > 0 && !check_broker(r, &request, present->brokers[i], share))
			return false;
	}
	return true;
}

/* ---- settings (BACKUP-22) ---- */

typedef struct describe_configs_response_describe_configs_resource_result described_setting;

struct present_settings {		/* valid until the next call to the cluster */
	const described_setting *v;
	int32_t n, replicas;
	bool is_tiered;
};

static bool read_settings(struct backup_restore *r, const struct present_topic *present, struct present_settings *ret)
{
	struct backup_source *s = &r->source;
	struct describe_configs_request_describe_configs_resource topic = { .resource_type = RESOURCE_TOPIC,
									    .resource_name = str_of(r->topic),
									    .configuration_keys_n = -1 };
	const struct describe_configs_request request = { .resources = &topic, .resources_n = 1,
							  .include_synonyms = true };
	struct describe_configs_response response;
	int err = s->port->call(s->port->ctx, NULL, KAFKA_DESCRIBE_CONFIGS, CONFIGS_VERSION, &request, &response);

	*ret = (struct present_settings){ .replicas = present->replicas_n / max(present->partitions, 1) };
	if (err != OK)
		return restore_fail_call(s, STR(""), err, KAFKA_NONE, STR_NULL);
	if (response.results_n != 1 || response.results[0].error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
		return true;
	if (response.results[0].error_code != KAFKA_NONE)
		return restore_fail_call(s, STR("reading the topic's settings"), OK, response.results[0].error_code,
					 response.results[0].error_message);
	ret->v = response.results[0].configs;
	ret->n = response.results[0].configs_n;
	for (int32_t i = 0; i < ret->n; i++)
		if (str_is(ret->v[i].name, "remote.storage.enable"))
			ret->is_tiered = str_is_nocase(ret->v[i].value, "true");
	return true;
}

static struct str format_number(struct backup_source *s, int64_t number)
{
	struct text t = text_open(allocate(s, NUMBER_BYTES, 1), NUMBER_BYTES);

	text_i64(&t, number);
	return str_of(t.p);
}

/* Its value at the point. Null: it had the default, and the point does not say what that was. */
static struct str find_former_value(struct backup_restore *r, struct str name)
{
	const struct backup_topic *topic = &restore_selected_topic(r)->stored;

	for (int32_t i = 0; i < topic->settings_n; i++)
		if (str_eq(topic->settings[i].name, name))
			return conf_trim(topic->settings[i].value);
	if (str_is(name, "retention.ms"))
		return format_number(&r->source, topic->retention_ms);
	if (str_is(name, "retention.bytes"))
		return format_number(&r->source, topic->retention_bytes);
	return str_is(name, "cleanup.policy") ? rollback_name_policy(topic->cleanup) : STR_NULL;
}

/* The value that would be in force without the topic's own. */
static struct str find_default(const struct present_settings *all, const described_setting *now)
{
	const struct conf_def *d = conf_topic_def(now->name);

	if (now->config_source != META_TOPIC)
		return now->value;
	for (int32_t i = 0; i < now->synonyms_n; i++)
		if (now->synonyms[i].source != META_TOPIC && now->synonyms[i].source != META_DEFAULT)
			return now->synonyms[i].value;
	if (str_is(now->name, "min.insync.replicas"))
		return str_of(meta_default_min_isr(all->replicas));
	return d && d->def ? str_of(d->def) : STR_NULL;
}

static struct rollback_setting pair_values(struct backup_restore *r, const struct present_settings *all,
					   const described_setting *now)
{
	struct str then = find_former_value(r, now->name);

	if (then.len < 0)
		then = find_default(all, now);
	return (struct rollback_setting){ now->name, now->value.len >= 0 ? now->value : STR(""),
					  then.len >= 0 ? then : STR(""), all->is_tiered };
}

static struct str show_value(struct str value)
{
	return value.len > 0 ? (struct str){ value.p, min(value.len, SHOWN_BYTES) } : STR("none");
}

static void compare_setting(struct backup_restore *r, struct rollback_setting setting)
{
	struct str name = setting.name, now = show_value(setting.now), then = show_value(setting.then);
	enum rollback_choice choice = rollback_choose(setting);

	/* The restore sets it anew, and says so. */
	if (str_is(name, "retention.paused.until.ms"))
		return;
	if (choice == ROLLBACK_REVERTS)
		restore_add_difference(r, "setting_changes", "%.*s goes from %.*s back to %.*s.", TEXT_STR(name),
				       TEXT_STR(now), TEXT_STR(then));
	if (choice == ROLLBACK_KEEPS)
		restore_add_difference(r, "setting_stays", "To protect the records, %.*s stays %.*s. It was %.*s.",
				       TEXT_STR(name), TEXT_STR(now), TEXT_STR(then));
	if (choice == ROLLBACK_NO_POLICY)
		restore_add_difference(r, "no_cleanup_policy",
				       "A forced rollback leaves cleanup.policy empty. The topic then deletes no "
				       "record, and keeps growing until you set it to %.*s or %.*s.",
				       TEXT_STR(now), TEXT_STR(then));
}

static bool compare_settings(struct backup_restore *r, const struct present_topic *present)
{
	struct present_settings all;

	if (!read_settings(r, present, &all))
		return false;
	for (int32_t i = 0; i < all.n; i++)
		compare_setting(r, pair_values(r, &all, &all.v[i]));
	return true;
}

bool restore_check_policy(struct backup_restore *r, const struct present_topic *present)
{
	struct present_settings all;

	if (!read_settings(r, present, &all))
		return false;
	for (int32_t i = 0; i < all.n; i++) {
		struct rollback_setting policy = pair_values(r, &all, &all.v[i]);

		if (rollback_choose(policy) == ROLLBACK_NO_POLICY)
			restore_add_obstacle(r, "cleanup_policy_changed",
					     "cleanup.policy has changed from %.*s to %.*s, and each deletes records "
					     "that the other keeps. If the change was a mistake, first run `moldau "
					     "configs set --topic %.249s cleanup.policy=%.*s`. Otherwise force the "
					     "rollback, and set the policy afterwards.",
					     TEXT_STR(policy.then), TEXT_STR(policy.now), r->topic,
					     TEXT_STR(policy.then));
	}
	return true;
}

/* ---- differences ---- */

bool restore_compare_present(struct backup_restore *r, const struct present_topic *present)
{
	int32_t partitions = restore_selected_topic(r)->stored.partitions;

	if (partitions != present->partitions)
		restore_add_difference(r, "partitions_change", "The number of partitions goes from %d back to %d.",
				       (int)present->partitions, (int)partitions);
	if (!compare_settings(r, present))
		return false;
	restore_advise_copy(r, present);
	restore_add_difference(r, "new_topic_id",
			       "%.300s gets a new id. Its channels are suspended until you resume them, and a mirror "
			       "of it in another cluster stops copying it.",
			       r->topic);
	return true;
}
