/* precheck.c - see precheck.h. */
#include "console/precheck.h"

#include "control/balancing/balancer.h"
#include "control/listeners.h"
#include "impact/described.h"
#include "impact/placement.h"
#include "json/impact_json.h"
#include "json/record.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"

#define RESOURCE_TOPIC 2
#define RESOURCE_BROKER 4

typedef struct describe_configs_request_describe_configs_resource config_query;
typedef struct incremental_alter_configs_request_alter_configs_resource altered_resource;

/*
 * Passwords:         READ_USERS
 * Topics' settings:  (READ_BROKERS -> READ_DEFAULTS ->) READ_TOPICS       the first two only for a reset
 * ACLs:              (READ_BROKERS ->) READ_ACLS (-> READ_AUTHORIZER)     a managed cluster's spec says if it is open
 */
enum step { READ_USERS, READ_BROKERS, READ_DEFAULTS, READ_TOPICS, READ_ACLS, READ_AUTHORIZER, DONE };

struct precheck {
	struct arena arena;
	struct impact impact;
	enum step step;
	int16_t key;
	const void *message;
	struct impact_settings defaults;
	struct impact_access access;
	bool knows_authorizer;
	int32_t broker;			/* whose settings are read; -1: none is known */
};

/* ---- settings ---- */

static enum step find_first_step_for_settings(const struct incremental_alter_configs_request *q)
{
	enum step step = DONE;

	for (int32_t i = 0; i < q->resources_n; i++) {
		const altered_resource *topic = &q->resources[i];

		if (topic->resource_type != RESOURCE_TOPIC || !impact_watches_changes(topic->configs, topic->configs_n))
			continue;
		if (impact_resets_setting(topic->configs, topic->configs_n))
			return READ_BROKERS;
		step = READ_TOPICS;
	}
	return step;
}

static const void *describe_configs(struct precheck *check, config_query *queries, int32_t n)
{
	struct describe_configs_request *q = pool_array(&check->arena, 1, sizeof *q);

	*q = (struct describe_configs_request){ .resources = queries, .resources_n = n, .include_synonyms = true };
	return q;
}

static const void *describe_broker(struct precheck *check, struct str *keys, int32_t keys_n)
{
	config_query *query = pool_array(&check->arena, 1, sizeof *query);
	const char *id = pool_printf(&check->arena, "%d", check->broker);

	*query = (config_query){ RESOURCE_BROKER, str_of(id), keys, keys_n };
	return describe_configs(check, query, 1);
}

/* NULL if the broker has not described itself. */
static const impact_described *get_broker(const struct describe_configs_response *r)
{
	return r && r->results_n == 1 && r->results->error_code == KAFKA_NONE ? r->results : NULL;
}

static const void *describe_topics(struct precheck *check)
{
	const struct incremental_alter_configs_request *q = check->message;
	config_query *queries = pool_array(&check->arena, (size_t)q->resources_n, sizeof *queries);

	for (int32_t i = 0; i < q->resources_n; i++)
		queries[i] = (config_query){ RESOURCE_TOPIC, q->resources[i].resource_name, NULL, -1 };
	return describe_configs(check, queries, q->resources_n);
}

static const impact_described *find_described(const struct describe_configs_response *r, struct str name)
{
	for (int32_t i = 0; r && i < r->results_n; i++)
		if (str_eq(r->results[i].resource_name, name))
			return &r->results[i];
	return NULL;
}

static void judge_topic(struct precheck *check, const altered_resource *topic, const impact_described *described)
{
	struct impact_settings before = impact_copy_settings(&check->arena, &check->defaults);

	if (described && described->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
		return;
	if (described && described->error_code == KAFKA_NONE)
		impact_read_settings(&check->arena, &before, described);
	else
		before = impact_assume_settings(&check->arena, IMPACT_TOPIC, topic->configs, topic->configs_n);
	struct impact_settings after =
		impact_alter_settings(&check->arena, &before, IMPACT_TOPIC, topic->configs, topic->configs_n);

	impact_of_topic_settings(&check->impact, topic->resource_name, &before, &after);
}

static void judge_topics(struct precheck *check, const struct describe_configs_response *r)
{
	const struct incremental_alter_configs_request *q = check->message;

	for (int32_t i = 0; i < q->resources_n; i++)
		judge_topic(check, &q->resources[i], find_described(r, q->resources[i].resource_name));
}

/* ---- passwords ---- */

static bool may_exist(const struct describe_user_scram_credentials_response *r, struct str user)
{
	if (!r || r->error_code != KAFKA_NONE)
		return true;
	for (int32_t i = 0; i < r->results_n; i++)
		if (str_eq(r->results[i].user, user))
			return true;
	return false;
}

/* A user's two credentials are one harm, so one confirmation holds whether they are sent together or one by one. */
static void judge_passwords(struct precheck *check, const struct describe_user_scram_credentials_response *r)
{
	const struct alter_user_scram_credentials_request *q = check->message;

	for (int32_t i = 0; i < q->upsertions_n; i++) {
		struct str user = q->upsertions[i].name;

		if (!may_exist(r, user))
			q->upsertions[i].is_new = true;	/* so that the broker holds the request to this finding */
		else if (i == 0 || !str_eq(user, q->upsertions[i - 1].name))
			impact_of_new_password(&check->impact, user);
	}
}

/* ---- ACLs ---- */

static struct impact_acls list_new_acls(struct precheck *check)
{
	const struct create_acls_request *q = check->message;
	struct acl *v = NULL;
	int32_t n = 0;

	for (int32_t i = 0; check->key == KAFKA_CREATE_ACLS && i < q->creations_n; i++) {
		const struct create_acls_request_acl_creation *a = &q->creations[i];

		pool_push(&check->arena, v, n,
			  (struct acl){ a->resource_type, a->resource_pattern_type, a->operation, a->permission_type,
					a->resource_name, a->principal, .host = a->host });
	}
	return impact_sort_acls(&check->arena, v, n);
}

static struct impact_acls list_removed_acls(struct precheck *check)
{
	const struct delete_acls_request *q = check->message;
	struct acl *v = NULL;
	int32_t n = 0;

	for (int32_t i = 0; check->key == KAFKA_DELETE_ACLS && i < q->filters_n; i++) {
		const struct delete_acls_request_delete_acls_filter *f = &q->filters[i];

		pool_push(&check->arena, v, n,
			  (struct acl){ f->resource_type_filter, f->pattern_type_filter, f->operation,
					f->permission_type, f->resource_name_filter, f->principal_filter,
					.host = f->host_filter });
	}
	return impact_select_acls(&check->arena, &check->access.acls, v, n);
}

static enum step judge_acls(struct precheck *check)
{
	const struct impact_acl_change change = { list_new_acls(check), list_removed_acls(check),
						  .names_principals = true };

	impact_of_acls(&check->impact, &check->access, &change);
	return DONE;
}

static enum step take_acls(struct precheck *check, const struct describe_acls_response *r)
{
	if (r && r->error_code == KAFKA_SECURITY_DISABLED)
		return DONE;
	if (!r || r->error_code != KAFKA_NONE || !impact_read_acls(&check->arena, r, &check->access.acls)) {
		impact_add(&check->impact, HARM_OPEN_ACCESS, HARM_SIDE_EFFECT, STR(IMPACT_ALL),
			   "the present ACLs cannot be read, so this may open a resource, or lock clients out");
		return DONE;
	}
	if (check->knows_authorizer)
		return judge_acls(check);
	impact_read_authorizer(&check->arena, &check->access, NULL);
	return check->broker >= 0 ? READ_AUTHORIZER : judge_acls(check);
}

/* ---- moves ---- */

/* A partition without replicas cancels its move. */
static bool places_partition(const struct alter_partition_reassignments_request_reassignable_topic *topic)
{
	for (int32_t i = 0; i < topic->partitions_n; i++)
		if (topic->partitions[i].replicas_n > 0)
			return true;
	return false;
}

json_t *precheck_find_owner(const struct source *source, int16_t key, const void *message)
{
	const struct alter_partition_reassignments_request *q = message;
	const char *refusal = NULL;
	struct arena arena;

	if (key != KAFKA_ALTER_PARTITION_REASSIGNMENTS || !source->cluster)
		return NULL;
	json_t *excluded = balancer_list_excluded(source->cluster);
	const struct impact_rebalancing rebalancing = { source->cluster->name, json_string_value(excluded) };

	pool_init(&arena);
	for (int32_t i = 0; i < q->topics_n && !refusal; i++)
		if (places_partition(&q->topics[i]))
			refusal = impact_check_placement(&arena, rebalancing, q->topics[i].name);
	json_t *reason = refusal ? record_string(refusal) : NULL;

	arena_release(&arena);
	json_decref(excluded);
	return reason;
}

/* ---- the steps ---- */

static enum step take_brokers(struct precheck *check, const struct describe_cluster_response *r)
{
	if (r && r->brokers_n > 0)
		check->broker = r->brokers->broker_id;
	if (check->key != KAFKA_INCREMENTAL_ALTER_CONFIGS)
		return READ_ACLS;
	return check->broker >= 0 ? READ_DEFAULTS : READ_TOPICS;
}

static enum step find_first_step(const struct source *source, int16_t key, const void *message)
{
	const struct alter_user_scram_credentials_request *users = message;

	if (key == KAFKA_INCREMENTAL_ALTER_CONFIGS)
		return find_first_step_for_settings(message);
	if (key == KAFKA_ALTER_USER_SCRAM_CREDENTIALS && users->upsertions_n > 0)
		return READ_USERS;
	if (key == KAFKA_CREATE_ACLS || key == KAFKA_DELETE_ACLS)
		return source->cluster ? READ_ACLS : READ_BROKERS;
	return DONE;
}

struct precheck *precheck_begin(const struct source *source, int16_t key, const void *message)
{
	enum step step = find_first_step(source, key, message);

	if (step == DONE)
		return NULL;
	struct precheck *check = mem_alloc(sizeof *check);

	*check = (struct precheck){ .impact.arena = &check->arena, .step = step, .key = key, .message = message,
				    .access.super_users = STR_NULL, .broker = -1 };
	pool_init(&check->arena);
	if (source->cluster) {
		check->knows_authorizer = true;
		check->access.is_open = listeners_allow_everyone(cluster_get_spec(source->cluster));
		check->access.caller.kind = IMPACT_CALLER_EXEMPT;
	}
	return check;
}

struct precheck_read precheck_next(struct precheck *check)
{
	static const struct describe_user_scram_credentials_request all_users = { .users_n = -1 };
	static const struct describe_cluster_request brokers = { .endpoint_type = 1 };
	static struct str keys[] = { STR(OPEN_SETTING), STR("super.users") };

	switch (check->step) {
	case READ_TOPICS:
		return (struct precheck_read){ "DescribeConfigs", describe_topics(check), SOURCE_ANY_BROKER };
	case READ_USERS:
		return (struct precheck_read){ "DescribeUserScramCredentials", &all_users, SOURCE_ANY_BROKER };
	case READ_BROKERS:
		return (struct precheck_read){ "DescribeCluster", &brokers, SOURCE_ANY_BROKER };
	case READ_ACLS:
		return (struct precheck_read){ "DescribeAcls", &impact_all_acls, SOURCE_ANY_BROKER };
	case READ_AUTHORIZER:
		return (struct precheck_read){ "DescribeConfigs", describe_broker(check, keys, 2), check->broker };
	case READ_DEFAULTS:
		return (struct precheck_read){ "DescribeConfigs", describe_broker(check, NULL, -1), check->broker };
	default:
		return (struct precheck_read){ .call = NULL };
	}
}

void precheck_take(struct precheck *check, const void *response)
{
	enum step step = check->step;

	check->step = DONE;
	if (step == READ_USERS)
		judge_passwords(check, response);
	if (step == READ_BROKERS)
		check->step = take_brokers(check, response);
	if (step == READ_DEFAULTS) {
		check->defaults = impact_read_common_settings(&check->arena, get_broker(response));
		check->step = READ_TOPICS;
	}
	if (step == READ_TOPICS)
		judge_topics(check, response);
	if (step == READ_ACLS)
		check->step = take_acls(check, response);
	if (step == READ_AUTHORIZER) {
		impact_read_authorizer(&check->arena, &check->access, get_broker(response));
		check->step = judge_acls(check);
	}
}

json_t *precheck_end(struct precheck *check)
{
	json_t *harms = impact_to_json(&check->impact);

	arena_release(&check->arena);
	mem_free(check);
	return harms;
}
