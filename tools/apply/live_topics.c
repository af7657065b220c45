/* live_topics.c - reads topics, their settings, and the brokers' defaults. See live_read.h. */
#include "base/conf.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "impact/described.h"
#include "meta/kafka_rule.h"
#include "meta/restore_operations.h"
#include "tools/apply/live_read.h"
#include "tools/ops/configs.h"
#include "tools/ops/reassignments.h"
#include "tools/ops/topics.h"
#include "wire/kafka_error.h"
#include "wire/kafka_release.h"
#include "wire/topic_name.h"

/* ---- topics ---- */

static struct live_topic make_topic(struct live *live, const listed_topic *listed)
{
	struct live_topic topic = { pool_copy(live->arena, listed->name), listed->partitions_n, .replicas_min = 0 };

	for (int32_t i = 0; i < listed->partitions_n; i++) {
		int32_t replicas = listed->partitions[i].replica_nodes_n;

		topic.replicas_min = i == 0 ? replicas : min(topic.replicas_min, replicas);
		topic.replicas_max = max(topic.replicas_max, replicas);
	}
	return topic;
}

/* A list of all topics hides those that the caller may not describe, and "absent" would then seem to hold. */
static int list_existing(struct kc *k, const struct spec *spec, struct metadata_response *ret)
{
	int32_t n = spec ? spec->topics_n : 0, kept = 0;
	const char **names = admin_command_alloc(k, (size_t)n, sizeof *names);

	for (int32_t i = 0; i < n; i++)
		names[i] = spec->topics[i].entry.name.p;
	int status = kc_report(k, "cannot list topics", ops_list_topics(k, names, n, ret));

	for (int32_t i = 0; i < ret->topics_n; i++) {
		const listed_topic *topic = &ret->topics[i];

		if (topic->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
			continue;
		if (topic->error_code != KAFKA_NONE)
			return kc_refused(topic->name.p, topic->error_code, STR_NULL);
		if (spec || !topic->is_internal)
			ret->topics[kept++] = *topic;
	}
	ret->topics_n = kept;
	return status;
}

static void add_default(struct live *live, struct str name, struct str value)
{
	if (value.len < 0 || pool_find_named(live->defaults, live->defaults_n, name))
		return;
	pool_push(live->arena, live->defaults, live->defaults_n,
		  (struct live_setting){ pool_copy(live->arena, name), pool_copy(live->arena, value) });
	pool_sort_named(live->defaults, live->defaults_n);
}

static void add_settings(struct live *live, struct live_topic *topic, const described_resource *described)
{
	bool knows_all_defaults = live->defaults_n >= described->configs_n;

	for (int32_t i = 0; i < described->configs_n; i++) {
		const described_config *setting = &described->configs[i];

		if (setting->config_source == OPS_FROM_TOPIC)
			pool_push(live->arena, topic->settings, topic->settings_n,
				  (struct live_setting){ pool_copy(live->arena, setting->name),
							 pool_copy(live->arena, setting->value) });
		else if (!knows_all_defaults)
			add_default(live, setting->name, setting->value);
	}
	pool_sort_named(topic->settings, topic->settings_n);
}

int live_read_topics(struct kc *k, const struct spec *spec, struct live *live)
{
	struct metadata_response list;
	described_resource *described;

	if (spec && spec->topics_n == 0)
		return CLI_OK;
	int status = list_existing(k, spec, &list);

	if (status != CLI_OK)
		return status;
	config_query *queries = admin_command_alloc(k, (size_t)list.topics_n, sizeof *queries);

	for (int32_t i = 0; i < list.topics_n; i++)
		queries[i] = (config_query){ OPS_TOPIC, list.topics[i].name, NULL, -1 };
	status = kc_report(k, "cannot describe the topics' settings",
			   ops_describe_configs(k, queries, list.topics_n, false, &described));
	for (int32_t i = 0; status == CLI_OK && i < list.topics_n; i++) {
		if (described[i].error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)	/* it was just deleted */
			continue;
		if (described[i].error_code != KAFKA_NONE)
			return kc_refused(list.topics[i].name.p, described[i].error_code, described[i].error_message);
		struct live_topic topic = make_topic(live, &list.topics[i]);

		add_settings(live, &topic, &described[i]);
		pool_push(live->arena, live->topics, live->topics_n, topic);
	}
	arena_reset(kc_arena(k));
	return status;
}

/* ---- what the files own ---- */

/* A list of all topics silently lacks those that the caller may not describe. */
static int check_owned_are_visible(struct kc *k, const struct spec *spec, struct live *live)
{
	struct metadata_response list = { 0 };
	const char **names = NULL;
	int32_t n = 0;

	for (int32_t i = 0; i < spec->owners_n; i++)
		for (int32_t j = 0; j < spec->owners[i].patterns_n; j++) {
			const struct spec_pattern *pattern = &spec->owners[i].patterns[j];
			const char *name = pool_printf(live->arena, "%s%s", pattern->name.p,
						       pattern->is_prefix ? LIVE_UNUSED_NAME : "");

			if (topic_name_ok(str_of(name)))
				pool_push(live->arena, names, n, name);
		}
	int status = n > 0 ? kc_report(k, "cannot list topics", ops_list_topics(k, names, n, &list)) : CLI_OK;

	for (int32_t i = 0; i < list.topics_n; i++) {
		if (list.topics[i].error_code != KAFKA_TOPIC_AUTHORIZATION_FAILED)
			continue;
		cli_error("cannot look for undeclared topics, because this user may not describe an owned name such as",
			  list.topics[i].name.p, "It needs Describe on each prefix and name in \"owns\".");
		return CLI_FAILED;
	}
	return status;
}

int live_list_owned_topics(struct kc *k, const struct spec *spec, struct live *live)
{
	struct metadata_response list = { 0 };
	int status = check_owned_are_visible(k, spec, live);

	if (status == CLI_OK)
		status = kc_report(k, "cannot list topics", ops_list_topics(k, NULL, 0, &list));
	for (int32_t i = 0; i < list.topics_n; i++)
		if (spec_find_owner(spec, list.topics[i].name))
			pool_push(live->arena, live->owned_topics.v, live->owned_topics.n,
				  pool_copy(live->arena, list.topics[i].name));
	arena_reset(kc_arena(k));
	return status;
}

static bool denies_owned_name(const struct spec *spec, const struct acl *acl)
{
	if (acl->resource != ACL_TOPIC || acl->permission != ACL_DENY)
		return false;
	return topic_name_ok(acl->name) && spec_find_owner(spec, acl->name);
}

static bool may_apply_to(const struct acl *acl, const struct impact_caller *caller)
{
	struct str user = acl->principal;

	if (caller->kind != IMPACT_CALLER_NAMED)
		return true;
	return str_skip_prefix(&user, "User:") && (str_is(user, "*") || str_eq(user, caller->user));
}

int live_list_owned_denies(struct kc *k, const struct spec *spec, struct live *live)
{
	struct live all = *live;	/* a plan without the section "access" must not see the ACLs */
	int status = live_needs_acls(spec) ? CLI_OK : live_read_acls(k, &all);

	for (int32_t i = 0; i < all.acls_n; i++)
		if (denies_owned_name(spec, &all.acls[i]) && may_apply_to(&all.acls[i], &live->caller))
			pool_push(live->arena, live->owned_denies.v, live->owned_denies.n, all.acls[i]);
	return status;
}

/*
 * A Deny on a part of an owned prefix escapes check_owned_are_visible(). Only the broker knows the caller's address,
 * and whether it is a super user, so the name of each such Deny is tried.
 */
int live_find_hiding_acls(struct kc *k, struct live *live)
{
	struct metadata_response list = { 0 };
	struct live_names refused = { 0 };
	struct acl *denies = NULL;
	int32_t n = 0;

	for (int32_t i = 0; i < live->owned_denies.n; i++)
		if (live->owned_denies.v[i].operation == ACL_ALL || live->owned_denies.v[i].operation == ACL_DESCRIBE)
			pool_push(live->arena, denies, n, live->owned_denies.v[i]);
	if (n == 0)
		return CLI_OK;
	const char **names = pool_array(live->arena, (size_t)n, sizeof *names);

	for (int32_t i = 0; i < n; i++)
		names[i] = denies[i].name.p;
	int status = kc_report(k, "cannot list topics", ops_list_topics(k, names, n, &list));

	for (int32_t i = 0; i < list.topics_n; i++)
		if (list.topics[i].error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED)
			pool_push(live->arena, refused.v, refused.n, list.topics[i].name);
	pool_sort_named(refused.v, refused.n);
	for (int32_t i = 0; i < n; i++)
		if (pool_find_named(refused.v, refused.n, denies[i].name))
			pool_push(live->arena, live->hiding_topics.v, live->hiding_topics.n, denies[i]);
	arena_reset(kc_arena(k));
	return status;
}

static void add_copy(struct live *live, struct str name, struct str original, bool is_kept)
{
	pool_push(live->arena, live->copies, live->copies_n,
		  (struct live_copy){ pool_copy(live->arena, name), pool_copy(live->arena, original), is_kept });
}

void live_read_copies(struct kc *k, struct live *live)
{
	const struct describe_restores_request request = { STR_NULL };
	struct describe_restores_response response;
	struct restore_operation op;

	if (kc_version(k, KAFKA_DESCRIBE_RESTORES, 0) < 0)
		return;
	if (kc_query(k, KAFKA_DESCRIBE_RESTORES, 0, &request, &response) != OK)
		return;
	for (int32_t i = 0; i < response.operations_n; i++) {
		if (!restore_decode_operation(response.operations[i], &op))
			continue;
		if (op.kept_name.len > 0)
			add_copy(live, op.kept_name, op.name, true);
		if (op.topic.len > 0 && op.name.len > 0 && !str_eq(op.topic, op.name))
			add_copy(live, op.name, op.topic, false);
	}
}

/* ---- reassignments ---- */

/* While a partition moves, Metadata lists its old and its new replicas together. */
static void count_final_replicas(struct live_topic *topic, const moving_topic *moves)
{
	bool is_first = moves->partitions_n == topic->partitions;

	topic->replicas_max = topic->replicas_min;
	for (int32_t i = 0; i < moves->partitions_n; i++) {
		int32_t replicas = moves->partitions[i].replicas_n - moves->partitions[i].removing_replicas_n;

		topic->replicas_min = is_first ? replicas : min(topic->replicas_min, replicas);
		topic->replicas_max = is_first ? replicas : max(topic->replicas_max, replicas);
		is_first = false;
	}
}

void live_read_reassignments(struct kc *k, struct live *live)
{
	struct listed_moves moves;

	if (live->topics_n == 0 || !kc_succeeded(ops_list_reassignments(k, &moves)))
		return;
	for (int32_t i = 0; i < live->topics_n; i++) {
		const moving_topic *moving = ops_find_moves(&moves, live->topics[i].name);

		if (moving->partitions_n > 0)
			count_final_replicas(&live->topics[i], moving);
	}
}

/* ---- the broker's settings ---- */

/* The first of the broker's settings that has a value counts, as in "log.retention.ms,log.retention.hours*3600000". */
static struct str derive_default(struct live *live, const described_resource *broker, const struct conf_def *def)
{
	struct str synonym;

	for (int32_t at = 0; conf_list_next(str_of(def->synonyms), &at, &synonym);) {
		const described_config *setting = ops_find_config(broker, str_next_field(&synonym, '*'));
		int64_t value, factor;

		if (!setting || setting->value.len < 0)
			continue;
		if (synonym.len < 0)
			return setting->value;
		if (!conf_parse_int(setting->value, &value) || !conf_parse_int(synonym, &factor) ||
		    __builtin_mul_overflow(value, factor, &value))
			return STR_NULL;
		return str_of(pool_printf(live->arena, "%lld", (long long)max(value, INT64_C(-1))));
	}
	return STR_NULL;
}

int live_read_cluster(struct kc *k, struct live *live)
{
	const struct metadata_request request = { .topics_n = 0, .include_cluster_authorized_operations = true };
	struct metadata_response response;
	int err = kc_query(k, KAFKA_METADATA, 9, &request, &response);

	if (err != OK)
		return kc_fail(k, "cannot describe the cluster", err);
	live->cluster_operations = response.cluster_authorized_operations;
	live->brokers_n = response.brokers_n;
	return CLI_OK;
}

bool live_lacks_operation(int32_t authorized, enum acl_operation operation)
{
	return authorized != INT32_MIN && !(authorized & 1 << operation);
}

/* Only Moldau has the setting kafka.version. */
static void take_rules(struct live *live, const described_resource *broker)
{
	const described_config *deletes = ops_find_config(broker, STR("delete.topic.enable"));
	const described_config *version = ops_find_config(broker, STR("kafka.version"));

	live->refuses_deletions = deletes && str_is_nocase(deletes->value, "false");
	live->knows_ranges = version && version->value.len >= 0;
	for (enum kafka_rule_id id = 0; live->knows_ranges && id < KAFKA_RULES_N; id++)
		if (kafka_rules[id].valid && kafka_rule_holds(id, kafka_release_parse(version->value)))
			pool_push(live->arena, live->ranges, live->ranges_n,
				  (struct live_setting){ str_of(kafka_rules[id].setting),
							 str_of(kafka_rules[id].valid) });
}

void live_read_broker_settings(struct kc *k, struct live *live, bool may_ask)
{
	described_resource *broker;
	int32_t *brokers, brokers_n;

	live->is_open = true;
	for (uint32_t i = 0; i < conf_topic_defs_n; i++)
		if (!conf_topic_defs[i].synonyms[0])
			add_default(live, str_of(conf_topic_defs[i].name), str_of(conf_topic_defs[i].def));
	if (!may_ask || kc_running_brokers(k, &brokers, &brokers_n) != OK || brokers_n == 0)
		return;
	const config_query query = { OPS_BROKER, str_of(pool_printf(live->arena, "%d", brokers[0])), NULL, -1 };

	if (!kc_succeeded(ops_describe_resource(k, query, false, &broker)))
		return;
	struct impact_access access = { .acls = { live->acls, live->acls_n } };

	impact_read_authorizer(live->arena, &access, broker);
	take_rules(live, broker);
	live->is_open = access.is_open;
	live->super_users = access.super_users;
	for (uint32_t i = 0; i < conf_topic_defs_n; i++)
		add_default(live, str_of(conf_topic_defs[i].name), derive_default(live, broker, &conf_topic_defs[i]));
}
