/* execute.c - see execute.h. */
#include "tools/apply/execute.h"

#include "auth/state.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "base/text.h"
#include "os/clock_os.h"
#include "tools/admin/acls.h"
#include "tools/apply/live_read.h"
#include "tools/users/users.h"
#include "wire/kafka_error.h"

#define BATCH_WEIGHT 4000		/* Kafka's controller takes 10,000 metadata records in one request */
#define UNKNOWN_PARTITIONS 16		/* a guess at num.partitions, only for the size of a batch */
#define PROGRESS_US 3000000
#define ALTER_SET 0			/* AlterConfigOp of Kafka */
#define ALTER_DELETE 1

typedef struct incremental_alter_configs_request_alter_configs_resource altered_resource;
typedef struct create_partitions_request_create_partitions_topic grown_topic;
typedef struct alter_client_quotas_request_entry_data quota_entry;
typedef struct alter_user_scram_credentials_request_scram_credential_deletion credential_deletion;

/* Adjacent changes of one kind. */
struct batch {
	const struct change *v;
	int32_t n;
};

static void *allocate(struct execution *x, int32_t n, size_t size)
{
	return admin_command_alloc(x->k, (size_t)n, size);
}

static bool is_denied(int16_t code)
{
	return code == KAFKA_TOPIC_AUTHORIZATION_FAILED || code == KAFKA_CLUSTER_AUTHORIZATION_FAILED;
}

static void take_result(struct execution *x, const struct change *change, int16_t code, struct str message)
{
	if (code == KAFKA_NONE)
		return;
	if (is_denied(code) && x->is_dry_run) {
		x->lacks_permission = true;
		return;
	}
	if (message.len <= 0)
		message = str_of(kafka_error_text(code));
	diagnose(&x->plan->errors, change->place, "the cluster refused the change to %.*s: %.*s (%s)",
		 TEXT_STR(change->name), TEXT_STR(message), kafka_error_name(code));
}

/* Responses name their topics in any order. A batch is sorted by them. */
static void take_topic_result(struct execution *x, struct batch b, struct str topic, int16_t code, struct str message)
{
	for (int32_t i = 0; code != KAFKA_NONE && i < b.n; i++)
		if (i + 1 == b.n || str_eq(b.v[i].name, topic)) {
			take_result(x, &b.v[i], code, message);
			return;
		}
}

/* ---- topics ---- */

static struct create_topics_request_creatable_topic make_topic(struct execution *x, const struct spec_topic *declared)
{
	struct create_topics_request_creatable_topic topic = {
		.name = declared->entry.name,
		.num_partitions = declared->partitions > 0 ? declared->partitions : -1,
		.replication_factor = (int16_t)(declared->replication_factor > 0 ? declared->replication_factor : -1),
		.configs = allocate(x, declared->settings_n, sizeof *topic.configs),
		.configs_n = declared->settings_n,
	};

	for (int32_t i = 0; i < declared->settings_n; i++) {
		topic.configs[i].name = declared->settings[i].name;
		topic.configs[i].value = declared->settings[i].value;
	}
	return topic;
}

/* The request of a run that was killed may arrive late. Reading back shows whether it has made the same change. */
static int16_t forgive(int16_t code, int16_t if_done_already)
{
	return code == if_done_already ? KAFKA_NONE : code;
}

/* The code also stands for a count above a limit. */
static int16_t forgive_same_count(int16_t code, struct str message)
{
	return str_has_prefix(message, STR("Topic already has")) ? forgive(code, KAFKA_INVALID_PARTITIONS) : code;
}

static int create_topics(struct execution *x, struct batch b)
{
	struct create_topics_request q = { allocate(x, b.n, sizeof *q.topics), b.n, kc_patience_ms(x->k),
					   x->validates };
	struct create_topics_response r;

	for (int32_t i = 0; i < b.n; i++)
		q.topics[i] = make_topic(x, b.v[i].topic);
	int status = admin_command_call(x->k, KC_ANY, KAFKA_CREATE_TOPICS, &q, &r, "cannot create topics");

	for (int32_t i = 0; status == CLI_OK && i < r.topics_n; i++)
		take_topic_result(x, b, r.topics[i].name,
				  forgive(r.topics[i].error_code, KAFKA_TOPIC_ALREADY_EXISTS),
				  r.topics[i].error_message);
	return status;
}

/* All settings of a topic change together, so no mixture of old and new ones deletes records. */
static int alter_settings(struct execution *x, struct batch b)
{
	struct incremental_alter_configs_request q = { allocate(x, b.n, sizeof *q.resources), 0, x->validates };
	struct incremental_alter_configs_request_alterable_config *configs = allocate(x, b.n, sizeof *configs);
	struct incremental_alter_configs_response r;

	for (int32_t i = 0; i < b.n; i++) {
		configs[i].name = str_of(b.v[i].field);
		configs[i].config_operation = (int8_t)(b.v[i].value.len < 0 ? ALTER_DELETE : ALTER_SET);
		configs[i].value = b.v[i].value;
		if (i == 0 || b.v[i].topic != b.v[i - 1].topic)
			q.resources[q.resources_n++] =
				(altered_resource){ RESOURCE_TOPIC, b.v[i].name, configs + i, 0 };
		q.resources[q.resources_n - 1].configs_n++;
	}
	int status =
		admin_command_call(x->k, KC_ANY, KAFKA_INCREMENTAL_ALTER_CONFIGS, &q, &r, "cannot change settings");

	for (int32_t i = 0; status == CLI_OK && i < r.responses_n; i++)
		take_topic_result(x, b, r.responses[i].resource_name, r.responses[i].error_code,
				  r.responses[i].error_message);
	return status;
}

static int add_partitions(struct execution *x, struct batch b)
{
	struct create_partitions_request q = { allocate(x, b.n, sizeof *q.topics), b.n, kc_patience_ms(x->k),
					       x->validates };
	struct create_partitions_response r;

	for (int32_t i = 0; i < b.n; i++)
		q.topics[i] = (grown_topic){ b.v[i].name, b.v[i].topic->partitions, NULL, -1 };
	int status = admin_command_call(x->k, KC_ANY, KAFKA_CREATE_PARTITIONS, &q, &r, "cannot add partitions");

	for (int32_t i = 0; status == CLI_OK && i < r.results_n; i++)
		take_topic_result(x, b, r.results[i].name,
				  forgive_same_count(r.results[i].error_code, r.results[i].error_message),
				  r.results[i].error_message);
	return status;
}

static bool lacks_operation(int32_t authorized, enum acl_operation operation)
{
	return authorized != INT32_MIN && !(authorized & 1 << operation);
}

static int check_may_delete(struct execution *x, struct batch b)
{
	struct metadata_request q = { allocate(x, b.n, sizeof *q.topics), b.n,
				      .include_topic_authorized_operations = true };
	struct metadata_response r;

	for (int32_t i = 0; i < b.n; i++)
		q.topics[i].name = b.v[i].name;
	int err = kc_query(x->k, KAFKA_METADATA, 9, &q, &r);

	for (int32_t i = 0; err == OK && i < r.topics_n; i++)
		if (r.topics[i].error_code == KAFKA_NONE &&
		    lacks_operation(r.topics[i].topic_authorized_operations, ACL_DELETE))
			take_topic_result(x, b, r.topics[i].name, KAFKA_TOPIC_AUTHORIZATION_FAILED,
					  STR("this user lacks Delete on the topic"));
	return err == OK ? CLI_OK : kc_fail(x->k, "cannot describe topics", err);
}

static int delete_topics(struct execution *x, struct batch b)
{
	struct delete_topics_request q = { .topic_names_n = b.n, .timeout_ms = kc_patience_ms(x->k) };
	struct delete_topics_response r;

	q.topic_names = allocate(x, b.n, sizeof *q.topic_names);
	for (int32_t i = 0; i < b.n; i++)
		q.topic_names[i] = b.v[i].name;
	int err = kc_call(x->k, KC_ANY, KAFKA_DELETE_TOPICS, 5, &q, &r);

	for (int32_t i = 0; err == OK && i < r.responses_n; i++)
		take_topic_result(x, b, r.responses[i].name,
				  forgive(r.responses[i].error_code, KAFKA_UNKNOWN_TOPIC_OR_PARTITION),
				  r.responses[i].error_message);
	return err == OK ? CLI_OK : kc_fail(x->k, "cannot delete topics", err);
}

/* ---- access ---- */

static int check_may_alter_cluster(struct execution *x, struct batch b)
{
	const struct metadata_request q = { .topics_n = 0, .include_cluster_authorized_operations = true };
	struct metadata_response r;
	int err = kc_query(x->k, KAFKA_METADATA, 9, &q, &r);

	if (err != OK)
		return kc_fail(x->k, "cannot describe the cluster", err);
	if (lacks_operation(r.cluster_authorized_operations, ACL_ALTER))
		take_result(x, b.v, KAFKA_CLUSTER_AUTHORIZATION_FAILED, STR("this user lacks Alter on the cluster"));
	return CLI_OK;
}

static int add_acls(struct execution *x, struct batch b)
{
	struct create_acls_request q = { allocate(x, b.n, sizeof *q.creations), b.n };
	struct create_acls_response r;

	for (int32_t i = 0; i < b.n; i++)
		q.creations[i] = acls_make_creation(b.v[i].acl);
	int status = admin_command_call(x->k, KC_ANY, KAFKA_CREATE_ACLS, &q, &r, "cannot add ACLs");

	for (int32_t i = 0; status == CLI_OK && i < min(r.results_n, b.n); i++)
		take_result(x, &b.v[i], r.results[i].error_code, r.results[i].error_message);
	return status;
}

/* A broker refuses filters that would take it too long to match. NOLINTNEXTLINE(misc-no-recursion): halves them */
static int remove_acls(struct execution *x, struct batch b)
{
	struct delete_acls_request q = { allocate(x, b.n, sizeof *q.filters), b.n };
	struct delete_acls_response r;

	for (int32_t i = 0; i < b.n; i++)
		q.filters[i] = acls_make_deletion(b.v[i].acl);
	int status = admin_command_call(x->k, KC_ANY, KAFKA_DELETE_ACLS, &q, &r, "cannot remove ACLs");

	if (status == CLI_OK && b.n > 1 && r.filter_results_n > 0 &&
	    r.filter_results->error_code == KAFKA_POLICY_VIOLATION) {
		status = remove_acls(x, (struct batch){ b.v, b.n / 2 });
		if (status != CLI_OK || x->plan->errors.n > 0)
			return status;
		return remove_acls(x, (struct batch){ b.v + b.n / 2, b.n - b.n / 2 });
	}
	for (int32_t i = 0; status == CLI_OK && i < min(r.filter_results_n, b.n); i++) {
		const struct delete_acls_response_delete_acls_filter_result *result = &r.filter_results[i];

		take_result(x, &b.v[i], result->error_code, result->error_message);
		for (int32_t j = 0; j < result->matching_acls_n; j++)
			take_result(x, &b.v[i], result->matching_acls[j].error_code,
				    result->matching_acls[j].error_message);
	}
	return status;
}

static quota_entry make_entry(struct execution *x, const struct auth_quota *quota)
{
	quota_entry entry = { .entity = allocate(x, QUOTA_ENTITY_N, sizeof *entry.entity) };

	entry.ops = allocate(x, QUOTA_KEY_N, sizeof *entry.ops);
	for (enum quota_entity_type type = 0; type < QUOTA_ENTITY_N; type++) {
		if (!quota->entity[type].present)
			continue;
		entry.entity[entry.entity_n].entity_type = str_of(quota_entity_name(type));
		entry.entity[entry.entity_n++].entity_name = quota->entity[type].name;
	}
	return entry;
}

/* A response repeats the entity, with its parts in any order. */
static const struct change *find_quota_change(struct batch b, const struct alter_client_quotas_response_entry_data *r)
{
	struct auth_quota quota = { 0 };

	for (int32_t i = 0; i < r->entity_n; i++)
		for (enum quota_entity_type type = 0; type < QUOTA_ENTITY_N; type++)
			if (str_is(r->entity[i].entity_type, quota_entity_name(type)))
				quota.entity[type] = (struct quota_name){ true, r->entity[i].entity_name };
	for (int32_t i = 0; i < b.n; i++)
		if (auth_compare_quotas(&quota, b.v[i].quota) == 0)
			return &b.v[i];
	return b.v;
}

static int alter_quotas(struct execution *x, struct batch b)
{
	struct alter_client_quotas_request q = { allocate(x, b.n, sizeof *q.entries), 0, x->validates };
	struct alter_client_quotas_response r;

	for (int32_t i = 0; i < b.n; i++) {
		if (i == 0 || b.v[i].quota != b.v[i - 1].quota)
			q.entries[q.entries_n++] = make_entry(x, b.v[i].quota);
		quota_entry *entry = &q.entries[q.entries_n - 1];

		entry->ops[entry->ops_n++] = (struct alter_client_quotas_request_op_data){
			str_of(quota_key_name(b.v[i].quota_key)), b.v[i].limit, b.v[i].action == ACTION_REMOVE
		};
	}
	int status = admin_command_call(x->k, KC_ANY, KAFKA_ALTER_CLIENT_QUOTAS, &q, &r, "cannot change quotas");

	for (int32_t i = 0; status == CLI_OK && i < r.entries_n; i++)
		if (r.entries[i].error_code != KAFKA_NONE)
			take_result(x, find_quota_change(b, &r.entries[i]), r.entries[i].error_code,
				    r.entries[i].error_message);
	return status;
}

static int store_password(struct execution *x, struct batch b)
{
	return users_store_password_of(x->k, x->c, b.v->name.p, b.v->user->password, 0);
}

/* Apache Kafka refuses two changes of one user in a request. */
static int delete_user(struct execution *x, struct batch b)
{
	int status = CLI_OK;

	for (enum scram_mechanism m = SCRAM_SHA_256; status == CLI_OK && m <= SCRAM_SHA_512; m++) {
		credential_deletion deletion = { b.v->name, (int8_t)m };
		const struct alter_user_scram_credentials_request q = { .deletions = &deletion, .deletions_n = 1 };
		struct alter_user_scram_credentials_response r;

		if (!(b.v->mechanisms & 1U << m))
			continue;
		status = admin_command_call(x->k, KC_ANY, KAFKA_ALTER_USER_SCRAM_CREDENTIALS, &q, &r,
					    "cannot delete a user");
		if (status == CLI_OK && r.results_n > 0)
			take_result(x, b.v, forgive(r.results->error_code, KAFKA_RESOURCE_NOT_FOUND),
				    r.results->error_message);
	}
	return status;
}

/* ---- subjects ---- */

static int take_registry_result(struct execution *x, const struct change *change, bool is_done, const char *why)
{
	if (!is_done)
		diagnose(&x->plan->errors, change->place, "the registry did not change %s: %s", change->name.p, why);
	return !is_done && registry_was_unreachable(x->registry) ? CLI_UNREACHABLE : CLI_OK;
}

static int set_compatibility(struct execution *x, struct batch b)
{
	char why[SCHEMA_WHY_BYTES];

	return take_registry_result(x, b.v, registry_set_level(x->registry, b.v->name.p, b.v->after, why), why);
}

static int register_schema(struct execution *x, struct batch b)
{
	char why[SCHEMA_WHY_BYTES];
	json_t *proposal = live_make_proposal(x->registry, b.v->subject, why);
	json_t *registered = proposal ? registry_register(x->registry, b.v->name.p, proposal, why) : NULL;
	int status = take_registry_result(x, b.v, registered != NULL, why);

	json_decref(proposal);
	json_decref(registered);
	return status;
}

static bool delete_subject(struct execution *x, const struct change *change, char *why)
{
	json_t *versions = registry_delete(x->registry, change->name.p, 0, false, why);

	json_decref(versions);
	return versions && registry_set_level(x->registry, change->name.p, NULL, why);
}

/* A registry keeps a subject while another one refers to it, so each round deletes what it can. */
static int delete_subjects(struct execution *x, struct batch b)
{
	bool *is_deleted = pool_array(x->plan->arena, (size_t)b.n, sizeof *is_deleted);
	const struct change *failed = b.v;
	char why[SCHEMA_WHY_BYTES];

	for (bool has_advanced = true; failed && has_advanced;) {
		failed = NULL;
		has_advanced = false;
		for (int32_t i = 0; i < b.n; i++) {
			char reason[SCHEMA_WHY_BYTES];

			if (is_deleted[i])
				continue;
			is_deleted[i] = delete_subject(x, &b.v[i], reason);
			has_advanced |= is_deleted[i];
			if (is_deleted[i])
				continue;
			if (registry_was_unreachable(x->registry))
				return take_registry_result(x, &b.v[i], false, reason);
			failed = &b.v[i];
			memcpy(why, reason, sizeof why);
		}
	}
	return failed ? take_registry_result(x, failed, false, why) : CLI_OK;
}

/* ---- batches ---- */

static const struct {
	int (*validate)(struct execution *x, struct batch b);	/* NULL: reading the registry has checked it */
	int (*run)(struct execution *x, struct batch b);
	bool is_single;			/* `run` takes one change at a time */
} steps[CHANGE_KIND_N] = {
	[CHANGE_COMPATIBILITY] = { NULL, set_compatibility, true },
	[CHANGE_SCHEMA] = { NULL, register_schema, true },
	[CHANGE_ADD_ACL] = { check_may_alter_cluster, add_acls, false },
	[CHANGE_QUOTA] = { alter_quotas, alter_quotas, false },
	[CHANGE_CREATE_TOPIC] = { create_topics, create_topics, false },
	[CHANGE_SETTING] = { alter_settings, alter_settings, false },
	[CHANGE_PARTITIONS] = { add_partitions, add_partitions, false },
	[CHANGE_PASSWORD] = { check_may_alter_cluster, store_password, true },
	[CHANGE_DELETE_SUBJECT] = { NULL, delete_subjects, false },
	[CHANGE_DELETE_TOPIC] = { check_may_delete, delete_topics, false },
	[CHANGE_DELETE_USER] = { check_may_alter_cluster, delete_user, true },
	[CHANGE_REMOVE_ACL] = { check_may_alter_cluster, remove_acls, false },
};

/* About the metadata records that the change writes, or the work that it causes. */
static int32_t weigh(const struct execution *x, const struct change *change)
{
	const struct live *live = x->plan->live;

	if (x->validates && steps[change->kind].validate == check_may_alter_cluster)
		return 0;
	if (change->kind == CHANGE_CREATE_TOPIC || change->kind == CHANGE_PARTITIONS)
		return 1 + change->topic->settings_n +
		       (change->topic->partitions > 0 ? change->topic->partitions : UNKNOWN_PARTITIONS);
	if (change->kind == CHANGE_DELETE_TOPIC)
		return 1 + pool_find_named(live->topics, live->topics_n, change->name)->partitions;
	return change->kind == CHANGE_DELETE_SUBJECT ? 0 : 1;
}

static bool must_stay_together(const struct change *a, const struct change *b)
{
	if (a->kind == CHANGE_SETTING)
		return a->topic == b->topic;
	return a->kind == CHANGE_QUOTA && a->quota == b->quota;
}

/* The protocol gives the filters of one DeleteAcls no order, so Allows and Denies go in separate ones (PLAN-ORDER). */
static bool may_follow(const struct execution *x, const struct change *a, const struct change *b)
{
	if (a->kind != b->kind)
		return false;
	if (x->validates)
		return true;
	if (steps[a->kind].is_single)
		return false;
	return a->kind != CHANGE_REMOVE_ACL || a->acl->resource == ACL_CLUSTER || a->rank == b->rank;
}

static struct batch take_batch(const struct execution *x, int32_t first)
{
	struct batch b = { &x->plan->changes[first], 1 };

	for (int32_t weight = weigh(x, b.v); first + b.n < x->plan->changes_n; b.n++) {
		const struct change *next = &b.v[b.n];

		if (!may_follow(x, next - 1, next))
			break;
		weight += weigh(x, next);
		if (weight > BATCH_WEIGHT && !must_stay_together(next - 1, next))
			break;
	}
	return b;
}

static int run_batches(struct execution *x)
{
	uint64_t told_us = clock_os()->mono_us(clock_os());
	int status = CLI_OK;

	for (int32_t next = 0; status == CLI_OK && next < x->plan->changes_n;) {
		struct batch b = take_batch(x, next);

		if (!x->validates)
			status = steps[b.v->kind].run(x, b);
		else if (steps[b.v->kind].validate)
			status = steps[b.v->kind].validate(x, b);
		arena_reset(kc_arena(x->k));
		if (status != CLI_OK || (!x->validates && x->plan->errors.n > 0))
			break;
		next += b.n;
		x->done = x->validates ? 0 : next;
		if (clock_os()->mono_us(clock_os()) - told_us < PROGRESS_US)
			continue;
		told_us = clock_os()->mono_us(clock_os());
		printable_line(stderr, "moldau: %s %d of %d changes", x->validates ? "checked" : "made", next,
			       x->plan->changes_n);
	}
	return status;
}

int execute_validate(struct execution *x)
{
	x->validates = true;
	int status = run_batches(x);

	if (x->lacks_permission)
		diagnose(&x->plan->warnings, (struct place){ 0 },
			 "this user lacks permission for some of these changes, so the brokers have not checked them "
			 "all");
	return status;
}

int execute_changes(struct execution *x)
{
	x->validates = false;
	return run_batches(x);
}
