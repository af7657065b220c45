/*
 * access.c - all that applications need to be let in: ACLs of every kind, quotas and SCRAM users. See task.h.
 *
 * With copies_access, the definition holds the requests that create the ACLs and quotas here. They are sent when a
 * topic is promoted, so also when the source is gone by then. A check names what is neither here nor in the definition.
 */
#include "auth/records.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "broker/mirror/check/inventory.h"
#include "broker/security.h"
#include "wire/kafka_api.h"
#include "wire/kafka_error.h"

#define ACLS_VERSION 3
#define QUOTAS_VERSION 1
#define STORED_BYTES_MAX (300 << 10)	/* of each request, within MIRROR_DEFINITION_MAX */
#define ENTRIES_MAX 100000

typedef struct create_acls_request_acl_creation acl_entry;

struct access_side {			/* NULL: it does not tell */
	const struct describe_acls_response *acls;
	const struct describe_client_quotas_response *quotas;
	const struct describe_user_scram_credentials_response *users;
	bool denies_acls, denies_quotas, has_failed;
};

struct access {
	struct access_side source, here;
	struct smap known;		/* the keys of what is here */
	struct create_acls_request acls;	/* the source's, as they would be here */
	struct alter_client_quotas_request quotas;
	uint32_t checksum;		/* of both, in any order */
};

/* ---- reading ---- */

static const void *keep(struct task *t, struct access_side *side, const struct wire_type *type,
			const struct kafka_result *result)
{
	side->has_failed |= result->err != E_VERSION && (!result->response || kafka_error_retriable(result->code));
	return result->response && result->code == KAFKA_NONE ? task_keep_response(t, type, result) : NULL;
}

static void on_acls(struct task *t, void *ctx, const struct kafka_result *result)
{
	struct access_side *side = ctx;

	side->acls = keep(t, side, &wire_describe_acls_response, result);
	side->denies_acls = result->code == KAFKA_CLUSTER_AUTHORIZATION_FAILED;
}

static void on_quotas(struct task *t, void *ctx, const struct kafka_result *result)
{
	struct access_side *side = ctx;

	side->quotas = keep(t, side, &wire_describe_client_quotas_response, result);
	side->denies_quotas = result->code == KAFKA_CLUSTER_AUTHORIZATION_FAILED;
}

static void on_users(struct task *t, void *ctx, const struct kafka_result *result)
{
	((struct access_side *)ctx)->users = keep(t, ctx, &wire_describe_user_scram_credentials_response, result);
}

static void read_side(struct task *t, struct access_side *side, void (*call)(struct task *t, struct task_request r))
{
	static const struct describe_acls_request acls = {
		.resource_type_filter = ACL_ANY, .resource_name_filter = { NULL, -1 }, .pattern_type_filter = ACL_ANY,
		.principal_filter = { NULL, -1 }, .host_filter = { NULL, -1 }, .operation = ACL_ANY,
		.permission_type = ACL_ANY };
	static const struct describe_client_quotas_request quotas;
	static const struct describe_user_scram_credentials_request users = { .users_n = -1 };

	call(t, (struct task_request){ .node = KAFKA_NO_NODE, .key = KAFKA_DESCRIBE_ACLS, .version = ACLS_VERSION,
				       .version_min = 1, .message = &acls, .on_result = on_acls, .ctx = side });
	call(t, (struct task_request){ .node = KAFKA_NO_NODE, .key = KAFKA_DESCRIBE_CLIENT_QUOTAS,
				       .version = QUOTAS_VERSION, .message = &quotas, .on_result = on_quotas,
				       .ctx = side });
	if (t->check.is_running)
		call(t, (struct task_request){ .node = KAFKA_NO_NODE, .key = KAFKA_DESCRIBE_USER_SCRAM_CREDENTIALS,
					       .message = &users, .on_result = on_users, .ctx = side });
}

void access_read(struct task *t)
{
	if (!t->process->env->security || (!t->check.is_running && !t->definition->stored.copies_access))
		return;
	t->access = task_alloc(t, 1, sizeof *t->access);
	read_side(t, &t->access->source, task_call_source);
	if (t->check.is_running)
		read_side(t, &t->access->here, task_call_local);
}

/* ---- the source's, as they would be here ---- */

/* Equal for equal entries. It lasts as long as the run. */
static struct str make_key(struct task *t, const struct wire_type *type, int version, const void *entry)
{
	struct buf b;

	buf_init(&b, INT32_MAX);
	buf_put_str(&b, str_of(type->name));
	struct str key = wire_encode(type, version, entry, &b) == OK ? task_copy(t, str_of_bytes(bytes_of_buf(&b))) :
								       STR("");

	buf_release(&b);
	return key;
}

static acl_entry make_acl(const acl_resource *resource, int32_t index)
{
	const struct describe_acls_response_acl_description *acl = &resource->acls[index];

	return (acl_entry){ .resource_type = resource->resource_type, .resource_name = resource->resource_name,
			    .resource_pattern_type = resource->pattern_type, .principal = acl->principal,
			    .host = acl->host, .operation = acl->operation, .permission_type = acl->permission_type };
}

static bool covers_a_topic(const struct task *t, struct str prefix)
{
	for (int32_t i = 0; i < t->topics_n; i++)
		if (t->topics[i]->conflict.len < 0 && t->topics[i]->source_name.len >= prefix.len &&
		    str_eq((struct str){ t->topics[i]->source_name.p, prefix.len }, prefix))
			return true;
	return false;
}

static bool is_wildcard(const acl_resource *resource)
{
	return resource->pattern_type == ACL_LITERAL && str_is(resource->resource_name, "*");
}

static bool concerns_mirror(const struct task *t, const acl_resource *resource)
{
	bool is_single = resource->pattern_type == ACL_LITERAL && !is_wildcard(resource);
	const struct task_topic *topic = topics_find(t, resource->resource_name);

	if (resource->resource_type == ACL_GROUP)
		return !is_single || selection_has(&t->definition->groups, resource->resource_name);
	if (resource->resource_type != ACL_TOPIC)
		return resource->resource_type == ACL_TRANSACTIONAL_ID || resource->resource_type == ACL_CLUSTER;
	return is_single ? topic && topic->conflict.len < 0 :
			   covers_a_topic(t, is_wildcard(resource) ? STR("") : resource->resource_name);
}

static struct str describe_acl(struct task *t, const acl_entry *acl)
{
	return task_text(t, "%s %s on %s %.*s%s", acl->permission_type == ACL_DENY ? "Deny" : "Allow",
			 acl_operation_name(acl->operation), acl_resource_name(acl->resource_type),
			 SHOWN(acl->resource_name), acl->resource_pattern_type == ACL_PREFIXED ? "*" : "");
}

static bool is_here(struct task *t, const acl_entry *acl)
{
	return smap_find(&t->access->known, make_key(t, &wire_create_acls_request_acl_creation, ACLS_VERSION, acl));
}

/* For an ACL that no mirror copies, or that is for a topic or group which this one does not select. */
static void add_uncopied_acl(struct task *t, const acl_resource *resource, int32_t index)
{
	acl_entry acl = make_acl(resource, index);

	if (!t->check.is_running)
		return;
	struct str text = describe_acl(t, &acl);

	if (is_here(t, &acl))
		inventory_add_copied(t, ITEM_ACL, acl.principal, text);
	else if (acl.resource_type == ACL_TOPIC || acl.resource_type == ACL_GROUP)
		inventory_add_left_out(t, ITEM_ACL, acl.principal, text);
	else
		inventory_add_not_carried(t, ITEM_ACL, acl.principal,
					  "%s is a permission to administer the source, and is never copied. If it "
					  "is needed here, use `moldau acls add`.",
					  text.p);
}

static void add_acl(struct task *t, const acl_resource *resource, int32_t index)
{
	struct str prefix = t->definition->stored.topic_prefix;
	acl_entry acl = make_acl(resource, index);

	if (acl.resource_type == ACL_CLUSTER && acl.operation != ACL_IDEMPOTENT_WRITE) {	/* for operators */
		add_uncopied_acl(t, resource, index);
		return;
	}
	if (acl.resource_type == ACL_TOPIC && prefix.len > 0) {
		acl.resource_name = task_text(t, "%.*s%.*s", prefix.len, prefix.p,
					      is_wildcard(resource) ? 0 : acl.resource_name.len, acl.resource_name.p);
		acl.resource_pattern_type = (int8_t)(is_wildcard(resource) ? ACL_PREFIXED : acl.resource_pattern_type);
	}
	if (!acls_is_fence(resource, index)) {
		t->access->acls.creations[t->access->acls.creations_n++] = acl;
	} else if (t->check.is_running) {
		check_add(t, FINDING_ACL, acl.principal, "This principal's Deny for Write on %s %.*s is assumed to "
							 "fence the source's producers, and is not copied.",
			  acl_resource_name(acl.resource_type), SHOWN(acl.resource_name));
		inventory_add_left_out(t, ITEM_ACL, acl.principal, describe_acl(t, &acl));
	}
}

static void list_acls(struct task *t)
{
	const struct describe_acls_response *found = t->access->source.acls;
	size_t n = 0;

	for (int32_t i = 0; found && i < found->resources_n; i++)
		n += (size_t)max(found->resources[i].acls_n, 0);
	if (n > ENTRIES_MAX) {
		task_warn(t, task_text(t, "The source has more than %d ACLs, so they are left out.", ENTRIES_MAX));
		inventory_add_not_carried(t, ITEM_ACL, STR(""), "The source has more than %d ACLs, so they are neither "
								"compared nor copied.",
					  ENTRIES_MAX);
		if (t->definition->stored.copies_access)
			inventory_note_harm(t);
		return;
	}
	t->access->acls.creations = task_alloc(t, n, sizeof(acl_entry));
	for (int32_t i = 0; found && i < found->resources_n; i++) {
		bool is_wanted = found->resources[i].acls_n > 0 && concerns_mirror(t, &found->resources[i]);

		for (int32_t k = 0; k < found->resources[i].acls_n; k++)
			if (is_wanted)
				add_acl(t, &found->resources[i], k);
			else
				add_uncopied_acl(t, &found->resources[i], k);
		mirror_beat(t->process);
	}
}

/* With its entities in one order, since brokers have none. */
static struct alter_client_quotas_request_entry_data make_quota(struct task *t,
	const struct describe_client_quotas_response_entry_data *from)
{
	struct alter_client_quotas_request_entry_data quota = {
		.entity = task_alloc(t, (size_t)from->entity_n, sizeof *quota.entity), .entity_n = from->entity_n,
		.ops = task_alloc(t, (size_t)from->values_n, sizeof *quota.ops), .ops_n = from->values_n };
	bool swaps = from->entity_n == 2 && str_cmp(from->entity[0].entity_type, from->entity[1].entity_type) < 0;

	for (int32_t i = 0; i < from->entity_n; i++)
		quota.entity[swaps ? 1 - i : i] = (struct alter_client_quotas_request_entity_data){
			from->entity[i].entity_type, from->entity[i].entity_name };
	for (int32_t i = 0; i < from->values_n; i++)
		quota.ops[i] = (struct alter_client_quotas_request_op_data){
			.key = from->values[i].key,
			.value = from->values[i].value,
			.remove = false,
		};
	return quota;
}

/* Of one of its limits. */
static struct str make_quota_key(struct task *t, struct alter_client_quotas_request_entry_data quota, int32_t index)
{
	quota.ops += index;
	quota.ops_n = 1;
	return make_key(t, &wire_alter_client_quotas_request_entry_data, QUOTAS_VERSION, &quota);
}

static void list_quotas(struct task *t)
{
	const struct describe_client_quotas_response *found = t->access->source.quotas;
	struct alter_client_quotas_request *quotas = &t->access->quotas;

	if (!found || found->entries_n <= 0 || found->entries_n > ENTRIES_MAX)
		return;
	quotas->entries = task_alloc(t, (size_t)found->entries_n, sizeof *quotas->entries);
	for (int32_t i = 0; i < found->entries_n; i++)
		if (found->entries[i].entity_n > 0 && found->entries[i].entity_n <= 2 && found->entries[i].values_n > 0)
			quotas->entries[quotas->entries_n++] = make_quota(t, &found->entries[i]);
}

static void list_access(struct task *t)
{
	struct access *a = t->access;

	list_acls(t);
	list_quotas(t);
	for (int32_t i = 0; i < a->acls.creations_n; i++) {
		struct str key = make_key(t, &wire_create_acls_request_acl_creation, ACLS_VERSION,
					  &a->acls.creations[i]);

		a->checksum += crc32c(0, key.p, (size_t)key.len);
	}
	for (int32_t i = 0; i < a->quotas.entries_n; i++)
		for (int32_t k = 0; k < a->quotas.entries[i].ops_n; k++) {
			struct str key = make_quota_key(t, a->quotas.entries[i], k);

			a->checksum += crc32c(0, key.p, (size_t)key.len);
		}
}

/* ---- storing and applying ---- */

/* Null: it is too large. */
static struct bytes encode_request(struct task *t, const struct wire_type *type, int version, const void *request)
{
	struct bytes encoded = BYTES_NULL;
	struct buf b;

	buf_init(&b, STORED_BYTES_MAX);
	if (wire_encode(type, version, request, &b) == OK)
		encoded = bytes_of_str(task_copy(t, str_of_bytes(bytes_of_buf(&b))));
	buf_release(&b);
	return encoded;
}

void access_store(struct task *t)
{
	struct mirror_definition next = t->definition->stored;
	struct access *a = t->access;

	if (!a || a->source.has_failed)
		return;
	if (a->source.denies_acls || !a->source.quotas)
		task_warn(t, STR("To copy ACLs and quotas, the mirror needs Describe and DescribeConfigs on the "
				 "source's "
				 "cluster."));
	if (a->source.denies_acls)
		return;
	list_access(t);
	if ((int32_t)a->checksum == next.access_checksum)
		return;
	next.access_checksum = (int32_t)a->checksum;
	next.acls = encode_request(t, &wire_create_acls_request, ACLS_VERSION, &a->acls);
	next.quotas = encode_request(t, &wire_alter_client_quotas_request, QUOTAS_VERSION, &a->quotas);
	if (next.acls.len < 0 || next.quotas.len < 0 || next.acls.len + next.quotas.len > STORED_BYTES_MAX)
		task_warn(t, STR("The source's ACLs and quotas take more than 300 KiB, so they are not copied."));
	else
		update_definition(t, &next);
}

static void on_applied(struct task *t, void *ctx, const struct kafka_result *result)
{
	(void)ctx;
	if (!result->response || kafka_error_retriable(result->code))
		task_fail(t, KAFKA_REQUEST_TIMED_OUT, "The source's ACLs and quotas could not be stored here.");
}

static void send_stored(struct task *t, struct bytes encoded, int16_t key, int16_t version)
{
	const struct wire_type *type = kafka_api(key)->request;
	void *request = task_alloc(t, 1, type->size);

	if (encoded.len > 0 && wire_decode(type, version, encoded.p, (size_t)encoded.len, &t->arena, request) == OK)
		task_call_local(t, (struct task_request){ .node = t->process->env->node_id, .key = key,
							  .version = version, .message = request, .retry_ms = 1,
							  .on_result = on_applied });
}

void access_apply(struct task *t)
{
	const struct mirror_definition *stored = &t->definition->stored;
	bool promotes = false;

	for (int32_t i = 0; i < t->topics_n; i++)
		promotes |= topic_is_stopped(t->topics[i]) && !topic_is_abandoned(t, t->topics[i]);
	if (!promotes || stored->promotion_ms == 0 || !stored->copies_access || !t->process->env->security)
		return;
	send_stored(t, stored->acls, KAFKA_CREATE_ACLS, ACLS_VERSION);
	send_stored(t, stored->quotas, KAFKA_ALTER_CLIENT_QUOTAS, QUOTAS_VERSION);
}

/* ---- checking ---- */

static void add_known(struct task *t, struct str key)
{
	if (!smap_find(&t->access->known, key))
		smap_add(&t->access->known, task_alloc(t, 1, sizeof(struct smap_node)), key);
}

static bool will_get_acls(const struct task *t, const struct task_topic *topic)
{
	const struct create_acls_request *acls = &t->access->acls;

	for (int32_t i = 0; i < acls->creations_n && t->definition->stored.copies_access; i++) {
		struct str name = acls->creations[i].resource_name;
		bool is_prefix = acls->creations[i].resource_pattern_type == ACL_PREFIXED && name.len < topic->name.len;
		struct str compared = { topic->name.p, is_prefix ? name.len : topic->name.len };

		if (acls->creations[i].resource_type == ACL_TOPIC && (str_is(name, "*") || str_eq(name, compared)))
			return true;
	}
	return false;
}

static void check_placeholder(struct task *t, const acl_resource *resource)
{
	const struct task_topic *topic = topics_find_local(t, resource->resource_name);

	if (resource->acls_n == 1 && str_is(resource->acls[0].principal, ACLS_PLACEHOLDER) && topic &&
	    check_covers(t, topic) && !will_get_acls(t, topic))
		check_add(t, FINDING_ACL, topic->name,
			  "Access to the topic is blocked here by a Deny for " ACLS_PLACEHOLDER
			  ". If every client may use it, remove that ACL.");
}

static void list_known(struct task *t)
{
	const struct access_side *here = &t->access->here;

	for (int32_t i = 0; here->acls && i < here->acls->resources_n; i++) {
		for (int32_t k = 0; k < here->acls->resources[i].acls_n; k++) {
			acl_entry acl = make_acl(&here->acls->resources[i], k);

			add_known(t, make_key(t, &wire_create_acls_request_acl_creation, ACLS_VERSION, &acl));
		}
	}
	for (int32_t i = 0; here->quotas && i < here->quotas->entries_n; i++)
		for (int32_t k = 0; k < here->quotas->entries[i].values_n; k++)
			add_known(t, make_quota_key(t, make_quota(t, &here->quotas->entries[i]), k));
	for (int32_t i = 0; here->users && i < here->users->results_n; i++)
		add_known(t, task_text(t, "user %.*s", SHOWN(here->users->results[i].user)));
}

static bool has_deny(const struct access *a)
{
	for (int32_t i = 0; i < a->acls.creations_n; i++)
		if (a->acls.creations[i].permission_type == ACL_DENY)
			return true;
	return false;
}

static void check_acls(struct task *t, bool are_stored)
{
	const struct access *a = t->access;

	if (a->acls.creations_n > 0 && !a->here.acls) {
		inventory_add_not_carried(t, ITEM_ACL, STR(""),
					  "The source has ACLs, but this cluster does not enforce "
					  "ACLs.");
		/* Who has asked for the source's ACLs must not get topics that anybody can write. */
		if (t->definition->stored.copies_access || has_deny(a))
			inventory_note_harm(t);
		return;
	}
	for (int32_t i = 0; a->here.acls && i < a->here.acls->resources_n; i++)
		check_placeholder(t, &a->here.acls->resources[i]);
	for (int32_t i = 0; i < a->acls.creations_n; i++) {
		const acl_entry *acl = &a->acls.creations[i];
		struct str text = describe_acl(t, acl);

		if (are_stored || is_here(t, acl)) {
			inventory_add_copied(t, ITEM_ACL, acl->principal, text);
			continue;
		}
		inventory_add_not_carried(t, ITEM_ACL, acl->principal,
					  "%s is missing in this cluster. Add it, or use --copy-access.",
					  text.p);
		/* A missing Allow shows as a refusal, and can be added later. A missing Deny lets someone in. */
		if (acl->permission_type == ACL_DENY)
			inventory_note_harm(t);
	}
}

static void check_quota(struct task *t, const struct alter_client_quotas_request_entry_data *quota, bool is_stored)
{
	struct str name = quota->entity[0].entity_name.len < 0 ? STR("<default>") : quota->entity[0].entity_name;

	for (int32_t i = 0; i < quota->ops_n; i++) {
		struct str text = task_text(t, "%.*s=%.0f", SHOWN(quota->ops[i].key), quota->ops[i].value);

		if (is_stored || smap_find(&t->access->known, make_quota_key(t, *quota, i)))
			inventory_add_copied(t, ITEM_QUOTA, name, text);
		else
			inventory_add_not_carried(t, ITEM_QUOTA, name,
						  "The quota %s of this %.*s is missing in this cluster. Set it, or "
						  "use --copy-access.",
						  text.p, SHOWN(quota->entity[0].entity_type));
	}
}

static void check_user(struct task *t, struct str name)
{
	if (smap_find(&t->access->known, task_text(t, "user %.*s", SHOWN(name))))
		inventory_add_copied(t, ITEM_USER, name, STR("A user with this name exists in this cluster."));
	else
		inventory_add_not_carried(t, ITEM_USER, name, "This SCRAM user is missing in this cluster, and "
							      "passwords cannot be copied. Create it with `moldau "
							      "users set`.");
}

void access_check(struct task *t)
{
	const struct mirror_definition *stored = &t->definition->stored;
	struct access *a = t->access;

	if (!a)
		return;
	if (a->source.denies_acls || a->source.has_failed || a->here.has_failed) {
		inventory_add_not_carried(t, ITEM_ACL, STR(""), "ACLs, quotas and users were not compared. The mirror "
								"needs Describe on the source's cluster for that.");
		return;
	}
	if (a->source.denies_quotas)
		inventory_add_not_carried(t, ITEM_QUOTA, STR(""), "Quotas were not compared. The mirror needs "
								  "DescribeConfigs on the source's cluster for that.");
	smap_init(&a->known, rng_next(&t->process->env->rng));
	list_known(t);
	list_access(t);
	/* The definition has them, so the promotion will apply them. */
	bool are_stored = stored->copies_access && stored->access_checksum == (int32_t)a->checksum;

	check_acls(t, are_stored);
	for (int32_t i = 0; i < a->quotas.entries_n; i++)
		check_quota(t, &a->quotas.entries[i], are_stored);
	for (int32_t i = 0; a->source.users && i < a->source.users->results_n; i++)
		check_user(t, a->source.users->results[i].user);
	smap_release(&a->known);
}
