/*
 * acls.c - copies the ACLs of a mirror's topics. See task.h.
 *
 * As in MSK, these are the literal ones, without the right to write, and none is ever deleted. A Deny for a prefix or
 * for all topics is copied for each topic that it covers: without it, the copied Allows would let more clients in.
 * Only a fence (acls_is_fence()) is not.
 * Where a topic without ACLs is open to everyone, one whose ACLs are all left out gets a placeholder that closes it.
 * So does a new one that has none, unless the source is known to leave such topics open too.
 *
 * Each ACL is copied once. Otherwise a permission that an operator revokes here would return with the next survey. The
 * topic's record has the checksums of the source's present ACLs that were copied, so one that the source removes and
 * adds again is new again. The inventory reports an ACL that is missing here.
 */
#include <stdlib.h>

#include "auth/admin/admin.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/search.h"
#include "broker/mirror/task.h"
#include "broker/security.h"
#include "meta/admin/admin.h"
#include "wire/kafka_error.h"

#define ACLS_VERSION 3
#define ACLS_MAX 50000
#define CONFIGS_VERSION 4
#define OPEN_SETTING "allow.everyone.if.no.acl.found"
#define TOPICS_PER_UPDATE 1000

typedef struct create_acls_request_acl_creation acl_entry;

struct acl_copy {
	struct task *task;
	acl_entry *new_acls;		/* NULL: they are only counted */
	int32_t new_n, n;
	int32_t sent_from;		/* the first one of the request that is under way */
	bool is_listed;			/* a source that hides its ACLs has not removed them */
	bool leaves_some_out, closes_some;
};

static bool wants_acls(const struct task_topic *topic)
{
	return topic->source_partitions_n > 0 && (topic_is_new(topic) || topic_is_copied(topic));
}

bool acls_is_wildcard(const acl_resource *resource)
{
	return resource->pattern_type == ACL_LITERAL && str_is(resource->resource_name, "*");
}

bool acls_find_prefix(const acl_resource *resource, struct str *ret)
{
	bool is_wildcard = acls_is_wildcard(resource);

	*ret = is_wildcard ? STR("") : resource->resource_name;
	return is_wildcard || resource->pattern_type != ACL_LITERAL;
}

/* A Deny for one principal may be there to lock it out, so it is no fence. */
bool acls_is_fence(const acl_resource *resource, int32_t index)
{
	const struct describe_acls_response_acl_description *acl = &resource->acls[index];

	return acl->permission_type == ACL_DENY && acl->operation == ACL_WRITE && str_is(acl->host, "*") &&
	       str_is(acl->principal, "User:*");
}

/* It is stored, so it must stay the same in every release. */
static int32_t checksum_acl(const acl_entry *acl)
{
	const int8_t kind[] = { acl->operation, acl->permission_type };
	uint32_t checksum = crc32c(0, acl->principal.p, (size_t)max(acl->principal.len, 0));

	checksum = crc32c(checksum, kind, sizeof kind);
	return (int32_t)crc32c(checksum, acl->host.p, (size_t)max(acl->host.len, 0));
}

static bool was_copied(const struct mirror_topic_record *record, int32_t checksum)
{
	int32_t at = lower_bound(i, record->copied_acls_n, record->copied_acls[i] < checksum);

	return at < record->copied_acls_n && record->copied_acls[at] == checksum;
}

/* The copy must not allow writing. */
static int8_t copy_operation(int8_t operation, int8_t permission)
{
	return (int8_t)(permission == ACL_ALLOW && operation == ACL_ALL ? ACL_READ : operation);
}

bool acls_find_copy(const struct task *t, const acl_entry *acl, acl_entry *ret)
{
	if (acl->resource_type != ACL_TOPIC || acl->resource_pattern_type != ACL_LITERAL)
		return false;
	const struct task_topic *topic = topics_find_local(t, acl->resource_name);

	*ret = *acl;
	ret->operation = copy_operation(acl->operation, acl->permission_type);
	return topic && was_copied(&topic->record, checksum_acl(ret));
}

static void add_acl(struct acl_copy *copy, struct task_topic *topic, acl_entry acl)
{
	int32_t index = topic->acls_n++;

	copy->n++;
	if (!copy->new_acls)
		return;
	acl.resource_type = ACL_TOPIC;
	acl.resource_name = topic->name;
	acl.resource_pattern_type = ACL_LITERAL;
	topic->acl_checksums[index] = checksum_acl(&acl);
	if (!was_copied(&topic->record, topic->acl_checksums[index]))
		copy->new_acls[copy->new_n++] = acl;
}

static void add_acls(struct acl_copy *copy, const acl_resource *resource, struct task_topic *topic, bool is_own)
{
	for (int32_t i = 0; i < resource->acls_n && copy->n <= ACLS_MAX; i++) {
		const struct describe_acls_response_acl_description *acl = &resource->acls[i];
		bool allows = acl->permission_type == ACL_ALLOW;
		bool is_left_out = allows ? !is_own || acl->operation == ACL_WRITE : acls_is_fence(resource, i);

		copy->leaves_some_out |= is_left_out || (allows && acl->operation == ACL_ALL);
		topic->has_source_acls = true;
		if (is_left_out)
			continue;
		topic->has_copied_acls = true;
		add_acl(copy, topic, (acl_entry){
			.principal = acl->principal, .host = acl->host,
			.operation = copy_operation(acl->operation, acl->permission_type),
			.permission_type = acl->permission_type });
	}
}

static void add_resource(struct acl_copy *copy, const acl_resource *resource)
{
	struct task *t = copy->task;
	struct str prefix;

	if (resource->resource_type != ACL_TOPIC)
		return;
	if (!acls_find_prefix(resource, &prefix)) {
		struct task_topic *topic = topics_find(t, resource->resource_name);

		if (topic && wants_acls(topic))
			add_acls(copy, resource, topic, true);
		return;
	}
	for (int32_t i = 0; i < t->topics_n; i++) {
		struct str name = t->topics[i]->source_name;

		if (wants_acls(t->topics[i]) && name.len >= prefix.len &&
		    str_eq((struct str){ name.p, prefix.len }, prefix))
			add_acls(copy, resource, t->topics[i], false);
	}
	mirror_beat(t->process);
}

static void add_all(struct acl_copy *copy, const struct describe_acls_response *response)
{
	struct task *t = copy->task;

	for (int32_t i = 0; i < response->resources_n; i++)
		add_resource(copy, &response->resources[i]);
	for (int32_t i = 0; i < t->topics_n && t->process->env->security->settings.allow_if_no_acl; i++) {
		struct task_topic *topic = t->topics[i];
		bool may_be_closed = !t->survey.is_open && topic_is_new(topic) && wants_acls(topic);

		if (topic->has_copied_acls || (!topic->has_source_acls && !may_be_closed))
			continue;
		copy->closes_some |= !topic->has_source_acls;
		add_acl(copy, topic, (acl_entry){ .principal = STR(ACLS_PLACEHOLDER), .host = STR("*"),
						  .operation = ACL_ALL, .permission_type = ACL_DENY });
	}
}

int acls_compare_checksums(const void *a, const void *b)
{
	int32_t x = *(const int32_t *)a, y = *(const int32_t *)b;

	return (x > y) - (x < y);
}

static bool has_other_checksums(const struct task_topic *topic)
{
	if (topic->acls_n != topic->record.copied_acls_n)
		return true;
	return topic->acls_n > 0 &&
	       memcmp(topic->acl_checksums, topic->record.copied_acls, (size_t)topic->acls_n * sizeof(int32_t)) != 0;
}

/* New topics, and those that do not fit into the request, follow in the next survey. */
static void remember_copied_acls(struct task *t)
{
	struct update_mirror_request *update = update_new(t, TOPICS_PER_UPDATE);

	for (int32_t i = 0; i < t->topics_n && update->topics_n < TOPICS_PER_UPDATE; i++) {
		struct task_topic *topic = t->topics[i];

		if (!wants_acls(topic) || !topic_is_copied(topic))
			continue;
		if (topic->acls_n > 1)
			qsort(topic->acl_checksums, (size_t)topic->acls_n, sizeof(int32_t), acls_compare_checksums);
		if (!has_other_checksums(topic))
			continue;
		struct update_mirror_request_topic *wanted = update_add_topic(update, topic);

		wanted->has_copied_acls = true;
		wanted->copied_acls = topic->acl_checksums;
		wanted->copied_acls_n = topic->acls_n;
	}
	if (update->topics_n > 0)
		update_send(t, update, NULL, NULL);
}

/* So that the next survey tries it again. */
static void forget_refused_acl(struct task *t, const acl_entry *acl)
{
	struct task_topic *topic = topics_find_local(t, acl->resource_name);
	int32_t checksum = checksum_acl(acl);

	for (int32_t i = topic ? topic->acls_n : 0; i-- > 0;)
		if (topic->acl_checksums[i] == checksum) {
			topic->acl_checksums[i] = topic->acl_checksums[--topic->acls_n];
			return;
		}
}

static void create_next_acls(struct acl_copy *copy);

/* Topics that the source protects must not appear here without their ACLs, so this ends the run. */
static void on_created(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct create_acls_response *response = result->response;
	struct acl_copy *copy = ctx;
	int32_t sent = min(copy->new_n - copy->sent_from, ADMIN_ENTRIES_MAX);

	if (!response || response->results_n != sent || kafka_error_retriable(result->code)) {
		task_fail(t, KAFKA_REQUEST_TIMED_OUT, "The source's ACLs could not be stored here.");
		return;
	}
	if (result->code == KAFKA_SECURITY_DISABLED)
		task_warn(t, STR("The source has ACLs for these topics, but this cluster does not enforce ACLs."));
	else if (result->code != KAFKA_NONE)
		task_warn(t, task_text(t, "This cluster refused some of the source's ACLs with %s.",
				       kafka_error_name(result->code)));
	for (int32_t i = 0; i < sent; i++)
		if (response->results[i].error_code != KAFKA_NONE)
			forget_refused_acl(t, &copy->new_acls[copy->sent_from + i]);
	copy->sent_from += sent;
	create_next_acls(copy);
}

static void create_next_acls(struct acl_copy *copy)
{
	struct task *t = copy->task;

	if (copy->sent_from == copy->new_n) {
		if (copy->is_listed)
			remember_copied_acls(t);
		return;
	}
	struct create_acls_request *request = task_alloc(t, 1, sizeof *request);

	request->creations = copy->new_acls + copy->sent_from;
	request->creations_n = min(copy->new_n - copy->sent_from, ADMIN_ENTRIES_MAX);
	task_call_local(t, (struct task_request){ .node = t->process->env->node_id, .key = KAFKA_CREATE_ACLS,
						  .version = ACLS_VERSION, .message = request, .retry_ms = 1,
						  .on_result = on_created, .ctx = copy });
}

/* The ACLs have been counted. */
static void create_new_acls(const struct acl_copy *counted, const struct describe_acls_response *response)
{
	struct task *t = counted->task;
	struct acl_copy *copy = task_alloc(t, 1, sizeof *copy);

	*copy = (struct acl_copy){ .task = t, .is_listed = counted->is_listed,
				   .new_acls = task_alloc(t, (size_t)counted->n + 1, sizeof(acl_entry)) };
	for (int32_t i = 0; i < t->topics_n; i++) {
		t->topics[i]->acl_checksums = task_alloc(t, (size_t)t->topics[i]->acls_n, sizeof(int32_t));
		t->topics[i]->acls_n = 0;
	}
	add_all(copy, response);
	create_next_acls(copy);
}

static void on_acls(struct task *t, void *ctx, const struct kafka_result *result)
{
	static const struct describe_acls_response none;
	const struct describe_acls_response *response =
		result->response ? task_keep_response(t, &wire_describe_acls_response, result) : NULL;
	struct acl_copy copy = { .task = t, .is_listed = result->code == KAFKA_NONE };

	(void)ctx;
	if (result->code == KAFKA_CLUSTER_AUTHORIZATION_FAILED)
		task_warn(t, STR("ACLs are not copied: the source does not allow the mirror to describe the cluster."));
	else if (result->err != E_VERSION && (!response || (result->code && result->code != KAFKA_SECURITY_DISABLED)))
		task_fail_at_source(t, result, "DescribeAcls");
	if (result->code == KAFKA_CLUSTER_AUTHORIZATION_FAILED)
		response = &none;
	else if (!response || result->code != KAFKA_NONE)
		return;
	if (!t->process->env->security->settings.acls && !t->survey.is_open)
		task_warn(t, STR("The source enforces ACLs, and this cluster does not: every client can read the "
				 "copies."));
	add_all(&copy, response);
	if (copy.n > ACLS_MAX)
		task_fail(t, KAFKA_POLICY_VIOLATION,
			  "The topics have more than %d ACLs. Mirror them without their ACLs.", ACLS_MAX);
	if (copy.leaves_some_out && !t->definition->stored.copies_access)
		task_warn(t, STR("ACLs that allow writing, or allow something for a prefix or for all topics, are not "
				 "copied now. --copy-access adds them at the promotion. Without it, create them here "
				 "before clients move."));
	if (copy.closes_some)
		task_warn(t, STR("Topics without ACLs may be inaccessible at the source, so they are blocked here by "
				 "a Deny for " ACLS_PLACEHOLDER ". Remove that ACL to allow access to a topic."));
	if (copy.n <= ACLS_MAX && !t->is_trial)
		create_new_acls(&copy, response);
}

static void on_default(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct describe_configs_response *response = result->response;
	bool is_open;

	(void)ctx;
	for (int32_t i = 0; response && response->results_n == 1 && i < response->results[0].configs_n; i++)
		if (str_is(response->results[0].configs[i].name, OPEN_SETTING) &&
		    response->results[0].configs[i].value.len > 0 &&
		    conf_parse_bool(response->results[0].configs[i].value, &is_open))
			t->survey.is_open = is_open;
}

/* Apache Kafka hides the setting's value. */
void acls_read_default(struct task *t)
{
	static struct str key = STR(OPEN_SETTING);
	struct describe_configs_request *request = task_alloc(t, 1, sizeof *request);
	bool has_new_topic = false;

	for (int32_t i = 0; i < t->topics_n; i++)
		has_new_topic |= topic_is_new(t->topics[i]);
	if (!has_new_topic || !t->definition->stored.copy_acls || !t->process->env->security ||
	    t->survey.brokers_n == 0)
		return;
	request->resources = task_alloc(t, 1, sizeof *request->resources);
	request->resources[request->resources_n++] = (struct describe_configs_request_describe_configs_resource){
		.resource_type = RESOURCE_BROKER, .resource_name = task_text(t, "%d", t->survey.brokers[0]),
		.configuration_keys = &key, .configuration_keys_n = 1 };
	task_call_source(t, (struct task_request){ .node = t->survey.brokers[0], .key = KAFKA_DESCRIBE_CONFIGS,
						   .version = CONFIGS_VERSION, .version_min = 1, .message = request,
						   .retry_ms = 1, .on_result = on_default });
}

void acls_copy(struct task *t)
{
	static const struct describe_acls_request of_topics = {
		.resource_type_filter = ACL_TOPIC, .resource_name_filter = { NULL, -1 }, .pattern_type_filter = ACL_ANY,
		.principal_filter = { NULL, -1 }, .host_filter = { NULL, -1 }, .operation = ACL_ANY,
		.permission_type = ACL_ANY };

	if (t->definition->stored.copy_acls && t->process->env->security && t->topics_n > 0)
		task_call_source(t, (struct task_request){
			.node = KAFKA_NO_NODE, .key = KAFKA_DESCRIBE_ACLS, .version = ACLS_VERSION, .version_min = 1,
			.message = &of_topics, .on_result = on_acls });
}
