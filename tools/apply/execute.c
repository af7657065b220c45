/* execute.c - see execute.h. */
#include "tools/apply/execute.h"

#include "base/conf.h"
#include "base/strings.h"
#include "base/text.h"
#include "os/clock_os.h"
#include "schema/subject_name.h"
#include "tools/admin/topic_replicas.h"
#include "tools/apply/live_read.h"
#include "tools/ops/acls.h"
#include "tools/ops/configs.h"
#include "tools/ops/quotas.h"
#include "tools/ops/topics.h"
#include "tools/users/users.h"
#include "wire/kafka_error.h"
#include "wire/topic_name.h"

#define BATCH_SLOW_CHANGES 250		/* between two checks for a refusal, or reports of progress */
#define BATCH_CHANGES 4000
#define PROGRESS_US 3000000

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

/* ---- topics ---- */

static new_topic make_topic(struct execution *x, const struct spec_topic *declared)
{
	new_topic topic = {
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
	new_topic *topics = allocate(x, b.n, sizeof *topics);
	struct kc_outcome *results;

	for (int32_t i = 0; i < b.n; i++)
		topics[i] = make_topic(x, b.v[i].topic);
	struct kc_outcome outcome = ops_create_topics(x->k, topics, b.n, x->validates, &results, NULL);

	for (int32_t i = 0; i < b.n; i++)
		take_result(x, &b.v[i], forgive(results[i].code, KAFKA_TOPIC_ALREADY_EXISTS), results[i].message);
	return kc_report(x->k, "cannot create topics", outcome);
}

static bool must_stay_together(const struct change *a, const struct change *b)
{
	if (a->kind == CHANGE_SETTING || a->kind == CHANGE_SETTING_AFTER_MOVE)
		return a->topic == b->topic;
	return a->kind == CHANGE_QUOTA && a->quota == b->quota;
}

/* Whether this change is the first of its topic or its quota's entity. */
static bool begins_group(struct batch b, int32_t i)
{
	return i == 0 || !must_stay_together(&b.v[i - 1], &b.v[i]);
}

static void take_group_results(struct execution *x, struct batch b, const struct kc_outcome *results)
{
	for (int32_t i = 0; i < b.n; i++) {
		if (!begins_group(b, i))
			continue;
		take_result(x, &b.v[i], results->code, results->message);
		results++;
	}
}

/* All settings of a topic change together, so no mixture of old and new ones deletes records. */
static int alter_settings(struct execution *x, struct batch b)
{
	altered_resource *topics = allocate(x, b.n, sizeof *topics);
	config_change *configs = allocate(x, b.n, sizeof *configs);
	struct kc_outcome *results;
	int32_t n = 0;

	for (int32_t i = 0; i < b.n; i++) {
		configs[i] = ops_make_change(str_of(b.v[i].field), b.v[i].value);
		if (begins_group(b, i))
			topics[n++] = (altered_resource){ OPS_TOPIC, b.v[i].name, configs + i, 0 };
		topics[n - 1].configs_n++;
	}
	struct kc_outcome outcome = ops_alter_configs(x->k, topics, n, x->validates, &results);

	take_group_results(x, b, results);
	return kc_report(x->k, "cannot change settings", outcome);
}

static int add_partitions(struct execution *x, struct batch b)
{
	grown_topic *topics = allocate(x, b.n, sizeof *topics);
	struct kc_outcome *results;

	for (int32_t i = 0; i < b.n; i++)
		topics[i] = (grown_topic){ b.v[i].name, b.v[i].topic->partitions, NULL, -1 };
	struct kc_outcome outcome = ops_add_partitions(x->k, topics, b.n, x->validates, &results);

	for (int32_t i = 0; i < b.n; i++)
		take_result(x, &b.v[i], forgive_same_count(results[i].code, results[i].message), results[i].message);
	return kc_report(x->k, "cannot add partitions", outcome);
}

/* Without the setting, the file resets it. */
static int32_t find_min_isr(const struct spec_topic *topic)
{
	const struct spec_setting *setting =
		pool_find_named(topic->settings, topic->settings_n, STR("min.insync.replicas"));
	int64_t value;

	if (!setting || !conf_parse_int(conf_trim(setting->value), &value) || value < 1 || value > INT32_MAX)
		return REPLICAS_MIN_ISR_RESET;
	return (int32_t)value;
}

static int move_replicas(struct execution *x, struct batch b)
{
	struct replica_target *targets = pool_array(x->plan->arena, (size_t)b.n, sizeof *targets);
	struct replica_obstacle obstacle;

	for (int32_t i = 0; i < b.n; i++)
		targets[i] = (struct replica_target){ b.v[i].name.p, b.v[i].topic->replication_factor,
						      find_min_isr(b.v[i].topic) };
	int status = (x->validates ? topic_replicas_check : topic_replicas_move)(x->k, targets, b.n, &obstacle);

	if (obstacle.reason[0])
		diagnose(&x->plan->errors, b.v[obstacle.target < 0 ? 0 : obstacle.target].place,
			 "the replication factor cannot be changed, because %s. %s", obstacle.reason, obstacle.hint);
	return status;
}

static int delete_topics(struct execution *x, struct batch b)
{
	struct str *names = allocate(x, b.n, sizeof *names);
	struct kc_outcome *results;

	for (int32_t i = 0; i < b.n; i++)
		names[i] = b.v[i].name;
	struct kc_outcome outcome = ops_delete_topics(x->k, names, b.n, &results);

	for (int32_t i = 0; i < b.n; i++)
		take_result(x, &b.v[i], forgive(results[i].code, KAFKA_UNKNOWN_TOPIC_OR_PARTITION), results[i].message);
	return kc_report(x->k, "cannot delete topics", outcome);
}

/* ---- access ---- */

static struct acl *collect_acls(struct execution *x, struct batch b)
{
	struct acl *acls = allocate(x, b.n, sizeof *acls);

	for (int32_t i = 0; i < b.n; i++)
		acls[i] = *b.v[i].acl;
	return acls;
}

static int add_acls(struct execution *x, struct batch b)
{
	struct kc_outcome *results, outcome = ops_add_acls(x->k, collect_acls(x, b), b.n, &results);

	for (int32_t i = 0; i < b.n; i++)
		take_result(x, &b.v[i], results[i].code, results[i].message);
	return kc_report(x->k, "cannot add ACLs", outcome);
}

static int remove_acls(struct execution *x, struct batch b)
{
	struct acl_removal *results;
	struct kc_outcome outcome = ops_remove_acls(x->k, collect_acls(x, b), b.n, &results);

	for (int32_t i = 0; i < b.n; i++)
		take_result(x, &b.v[i], results[i].outcome.code, results[i].outcome.message);
	return kc_report(x->k, "cannot remove ACLs", outcome);
}

static altered_entity make_entry(struct execution *x, const struct auth_quota *quota)
{
	altered_entity entry = { .entity = allocate(x, QUOTA_ENTITY_N, sizeof *entry.entity) };

	entry.ops = allocate(x, QUOTA_KEY_N, sizeof *entry.ops);
	for (enum quota_entity_type type = 0; type < QUOTA_ENTITY_N; type++) {
		if (!quota->entity[type].present)
			continue;
		entry.entity[entry.entity_n].entity_type = str_of(quota_entity_name(type));
		entry.entity[entry.entity_n++].entity_name = quota->entity[type].name;
	}
	return entry;
}

static int alter_quotas(struct execution *x, struct batch b)
{
	altered_entity *entries = allocate(x, b.n, sizeof *entries);
	struct kc_outcome *results;
	int32_t n = 0;

	for (int32_t i = 0; i < b.n; i++) {
		if (begins_group(b, i))
			entries[n++] = make_entry(x, b.v[i].quota);
		altered_entity *entry = &entries[n - 1];

		entry->ops[entry->ops_n++] = (quota_change){ str_of(quota_key_name(b.v[i].quota_key)), b.v[i].limit,
							     b.v[i].action == ACTION_REMOVE };
	}
	struct kc_outcome outcome = ops_alter_quotas(x->k, entries, n, x->validates, &results);

	take_group_results(x, b, results);
	return kc_report(x->k, "cannot change quotas", outcome);
}

static int store_passwords(struct execution *x, struct batch b)
{
	struct user_change *users = allocate(x, b.n, sizeof *users);
	struct kc_outcome *results;

	for (int32_t i = 0; i < b.n; i++) {
		users[i] = users_plan_password(x->c, b.v[i].name.p, b.v[i].user->password, 0);
		users[i].disconnects = plan_revokes(&b.v[i]) && users_should_disconnect(x->k, x->c, b.v[i].name.p);
	}
	struct kc_outcome outcome = ops_alter_users(x->k, users, b.n, &results);

	for (int32_t i = 0; i < b.n; i++) {
		take_result(x, &b.v[i], results[i].code, results[i].message);
		if (kc_succeeded(results[i]))
			users_note_password(x->k, x->c, &users[i]);
	}
	return kc_report(x->k, "cannot change users", outcome);
}

static int delete_users(struct execution *x, struct batch b)
{
	struct user_change *users = allocate(x, b.n, sizeof *users);
	struct kc_outcome *results;

	for (int32_t i = 0; i < b.n; i++) {
		users[i].name = b.v[i].name;
		for (enum scram_mechanism m = SCRAM_SHA_256; m <= SCRAM_SHA_512; m++)
			users[i].credentials[m].deletes = b.v[i].mechanisms & 1U << m;
	}
	struct kc_outcome outcome = ops_alter_users(x->k, users, b.n, &results);

	for (int32_t i = 0; i < b.n; i++)
		take_result(x, &b.v[i], forgive(results[i].code, KAFKA_RESOURCE_NOT_FOUND), results[i].message);
	return kc_report(x->k, "cannot delete users", outcome);
}

/* ---- subjects ---- */

static int change_subjects(struct execution *x, struct batch b)
{
	return subjects_change(&x->subject_run, b.v, b.n);
}

/* ---- batches ---- */

/* The permissions are 0 where none is needed. */
static const struct step {
	int (*run)(struct execution *x, struct batch b);
	int32_t batch_max;		/* changes */
	bool can_validate;		/* `run` then changes nothing */
	enum acl_operation on_topic;	/* for a subject, on the topic that it belongs to */
	enum acl_operation on_cluster;	/* either of the two is enough */
} steps[CHANGE_KIND_N] = {
	[CHANGE_COMPATIBILITY] = { change_subjects, BATCH_SLOW_CHANGES, true, ACL_ALTER_CONFIGS, 0 },
	[CHANGE_REVERT_VERSION] = { change_subjects, BATCH_SLOW_CHANGES, true, ACL_DELETE, 0 },
	[CHANGE_SCHEMA] = { change_subjects, BATCH_SLOW_CHANGES, true, ACL_WRITE, 0 },
	[CHANGE_DELETE_VERSION] = { change_subjects, BATCH_SLOW_CHANGES, true, ACL_DELETE, 0 },
	[CHANGE_DELETE_SUBJECT] = { change_subjects, BATCH_SLOW_CHANGES, true, ACL_DELETE, 0 },
	[CHANGE_FINAL_COMPATIBILITY] = { change_subjects, BATCH_SLOW_CHANGES, true, ACL_ALTER_CONFIGS, 0 },
	[CHANGE_ADD_ACL] = { add_acls, BATCH_CHANGES, false, 0, ACL_ALTER },
	[CHANGE_QUOTA] = { alter_quotas, BATCH_CHANGES, true, 0, ACL_ALTER_CONFIGS },
	[CHANGE_CREATE_TOPIC] = { create_topics, BATCH_SLOW_CHANGES, true, ACL_CREATE, ACL_CREATE },
	[CHANGE_SETTING] = { alter_settings, BATCH_CHANGES, true, ACL_ALTER_CONFIGS, 0 },
	[CHANGE_PARTITIONS] = { add_partitions, BATCH_SLOW_CHANGES, true, ACL_ALTER, 0 },
	[CHANGE_PASSWORD] = { store_passwords, BATCH_SLOW_CHANGES, false, 0, ACL_ALTER },
	[CHANGE_DELETE_TOPIC] = { delete_topics, BATCH_SLOW_CHANGES, false, ACL_DELETE, 0 },
	[CHANGE_DELETE_USER] = { delete_users, BATCH_CHANGES, false, 0, ACL_ALTER },
	[CHANGE_REMOVE_ACL] = { remove_acls, BATCH_CHANGES, false, 0, ACL_ALTER },
	[CHANGE_REPLICAS] = { move_replicas, INT32_MAX, true, 0, ACL_ALTER },
	[CHANGE_SETTING_AFTER_MOVE] = { alter_settings, BATCH_CHANGES, true, ACL_ALTER_CONFIGS, 0 },
};

/* ---- permissions ---- */

/* NULL: the topic's ACLs do not decide, as for a Protobuf import, which any producer may register. */
static const char *find_deciding_topic(struct execution *x, const struct change *change)
{
	if (!steps[change->kind].on_topic)
		return NULL;
	if (change->owner != OWNER_SUBJECT)
		return change->name.p;
	struct str topic = subject_get_topic(change->name.p);

	if (!registry_is_own(x->subjects->registry) || subject_is_import(change->name.p) || !topic_name_ok(topic))
		return NULL;
	return pool_copy(x->plan->arena, topic).p;
}

static bool lacks_on_topic(const struct metadata_response *list, const char *name, enum acl_operation operation)
{
	const listed_topic *topic = name ? ops_find_topic(list, str_of(name)) : NULL;

	if (!topic)
		return false;
	/* Both of these imply Describe. */
	if (topic->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED)
		return operation == ACL_WRITE || operation == ACL_DELETE;
	return live_lacks_operation(topic->topic_authorized_operations, operation);
}

static void refuse_for_permission(struct execution *x, const struct change *change, const char *topic)
{
	const struct step *step = &steps[change->kind];
	const char *operation = acl_operation_name((int)(topic ? step->on_topic : step->on_cluster));

	if (x->is_dry_run)
		x->lacks_permission = true;
	else if (topic)
		diagnose(&x->plan->errors, change->place, "this user lacks %s on the topic %s", operation, topic);
	else
		diagnose(&x->plan->errors, (struct place){ 0 }, "this user lacks %s on the cluster", operation);
}

/* *ret gets the changes that the caller is not known to lack the permission for. */
static int check_permissions(struct execution *x, struct batch b, struct batch *ret)
{
	const struct step *step = &steps[b.v->kind];
	struct change *permitted = pool_array(x->plan->arena, (size_t)b.n, sizeof *permitted);
	const char **topics = allocate(x, b.n, sizeof *topics), **names = allocate(x, b.n, sizeof *names);
	struct metadata_response list = { 0 };
	int32_t names_n = 0;

	for (int32_t i = 0; i < b.n; i++) {
		topics[i] = find_deciding_topic(x, &b.v[i]);
		if (topics[i] && (names_n == 0 || strcmp(names[names_n - 1], topics[i]) != 0))
			names[names_n++] = topics[i];
	}
	int status = names_n > 0 ? kc_report(x->k, "cannot describe topics",
					     ops_list_topic_permissions(x->k, names, names_n, &list)) :
				   CLI_OK;

	*ret = (struct batch){ permitted, 0 };
	for (int32_t i = 0; i < b.n; i++) {
		bool is_lacking = step->on_topic ? lacks_on_topic(&list, topics[i], step->on_topic) : true;

		if (is_lacking)
			refuse_for_permission(x, &b.v[i], topics[i]);
		else
			permitted[ret->n++] = b.v[i];
	}
	return status;
}

/*
 * A request that a broker denies shows up in `moldau clients refusals`, with the advice to grant the permission. That
 * is right for a real run, but the user of a dry run should only read. So a dry run sends only what is permitted.
 */
static bool needs_permission_check(const struct execution *x, const struct change *change)
{
	const struct step *step = &steps[change->kind];

	if (step->on_cluster && !live_lacks_operation(x->plan->live->cluster_operations, step->on_cluster))
		return false;
	if (change->owner == OWNER_SUBJECT)
		return !x->is_dry_run;
	return x->is_dry_run || !step->can_validate || change->kind == CHANGE_REPLICAS;
}

/* The model of the registry needs no permission, and the check of replicas only that to describe the cluster. */
static bool needs_only_reads(const struct execution *x, const struct change *change)
{
	if (change->kind == CHANGE_REPLICAS)
		return !live_lacks_operation(x->plan->live->cluster_operations, ACL_DESCRIBE);
	return change->owner == OWNER_SUBJECT;
}

static int validate_batch(struct execution *x, struct batch b)
{
	struct batch permitted = b;
	int status = needs_permission_check(x, b.v) ? check_permissions(x, b, &permitted) : CLI_OK;

	if (needs_only_reads(x, b.v))
		permitted = b;
	if (status != CLI_OK || permitted.n == 0 || !steps[b.v->kind].can_validate)
		return status;
	return steps[b.v->kind].run(x, permitted);
}

/* ---- the whole plan ---- */

/*
 * The protocol gives the filters of one DeleteAcls no order, so Allows and Denies go in separate ones (PLAN-ORDER).
 * Likewise a schema is sent only once its references exist.
 */
static bool may_follow(const struct change *a, const struct change *b)
{
	if (a->kind != b->kind)
		return false;
	if (a->owner == OWNER_SUBJECT)
		return a->rank == b->rank;
	return a->kind != CHANGE_REMOVE_ACL || a->acl->resource == ACL_CLUSTER || a->rank == b->rank;
}

static struct batch take_batch(const struct execution *x, int32_t first)
{
	struct batch b = { &x->plan->changes[first], 1 };

	for (; first + b.n < x->plan->changes_n && may_follow(&b.v[b.n - 1], &b.v[b.n]); b.n++)
		if (b.n >= steps[b.v->kind].batch_max && begins_group(b, b.n))
			break;
	return b;
}

static int run_batches(struct execution *x)
{
	uint64_t told_us = clock_os()->mono_us(clock_os());
	int status = CLI_OK;

	for (int32_t next = 0; status == CLI_OK && next < x->plan->changes_n;) {
		struct batch b = take_batch(x, next);

		status = x->validates ? validate_batch(x, b) : steps[b.v->kind].run(x, b);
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
	bool changes_subjects = x->plan->changes_n > 0 && x->plan->changes->owner == OWNER_SUBJECT;
	struct subject_client model = { 0 };
	int status = changes_subjects ? subjects_open_model(x->subjects, x->plan, &model) : CLI_OK;

	if (changes_subjects) {
		x->subject_run = subjects_begin_run(&model, x->plan);
		x->subject_run.judge = registry_is_own(x->subjects->registry) ? NULL : x->subjects;
	}
	x->validates = true;
	if (status == CLI_OK)
		status = run_batches(x);
	subject_client_close(&model);
	x->subject_run.client = NULL;
	if (x->lacks_permission)
		diagnose(&x->plan->warnings, (struct place){ 0 },
			 "this user lacks permission for some of these changes, so the brokers have not checked them "
			 "all");
	return status;
}

int execute_changes(struct execution *x)
{
	x->validates = false;
	if (x->plan->changes_n > 0 && x->plan->changes->owner == OWNER_SUBJECT)
		x->subject_run = subjects_begin_run(x->subjects, x->plan);
	return run_batches(x);
}
