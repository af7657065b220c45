/*
 * access.c - all that applications need to be let in: ACLs of every kind, quotas and SCRAM users. See task.h.
 *
 * With copies_access, the definition holds the requests that create the ACLs and quotas here. They are sent when a
 * topic is promoted, so also when the source is gone by then. A check compares them with what is here.
 *
 * Topics may be promoted one at a time, and acls.c has copied some ACLs long before. So what was created here once is
 * not created again, or a promotion would undo a revocation. A check reports such an item as different.
 */
#include <stdlib.h>

#include "auth/records.h"
#include "base/crc32c.h"
#include "base/minmax.h"
#include "base/search.h"
#include "base/strings.h"
#include "broker/mirror/check/inventory.h"
#include "broker/security.h"
#include "meta/mirrors.h"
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
	bool lacks_acls, lacks_quotas, lacks_users;	/* it does not have that feature */
	bool denies_acls, has_failed;
};

struct access {
	struct access_side source, here;
	struct smap known;		/* the keys of what is here */
	struct create_acls_request acls;	/* the source's, as they would be here */
	struct alter_client_quotas_request quotas;
	uint32_t checksum;		/* of both, in any order */
	int32_t *applied;		/* for the definition's applied_access */
	int32_t applied_n;
};

/* ---- reading ---- */

static const void *keep(struct task *t, struct access_side *side, const struct wire_type *type,
			const struct kafka_result *result)
{
	side->has_failed |= result->err != E_VERSION && (!result->response || kafka_error_retriable(result->code));
	return result->response && result->code == KAFKA_NONE ? task_keep_response(t, type, result) : NULL;
}

static bool is_unsupported(const struct kafka_result *result)
{
	return result->err == E_VERSION || result->code == KAFKA_UNSUPPORTED_VERSION;
}

static void on_acls(struct task *t, void *ctx, const struct kafka_result *result)
{
	struct access_side *side = ctx;

	side->acls = keep(t, side, &wire_describe_acls_response, result);
	side->denies_acls = result->code == KAFKA_CLUSTER_AUTHORIZATION_FAILED;
	side->lacks_acls = result->code == KAFKA_SECURITY_DISABLED;
	t->survey.has_no_authorizer = t->access->source.lacks_acls;
}

static void on_quotas(struct task *t, void *ctx, const struct kafka_result *result)
{
	struct access_side *side = ctx;

	side->quotas = keep(t, side, &wire_describe_client_quotas_response, result);
	side->lacks_quotas = is_unsupported(result);
}

static void on_users(struct task *t, void *ctx, const struct kafka_result *result)
{
	struct access_side *side = ctx;

	side->users = keep(t, side, &wire_describe_user_scram_credentials_response, result);
	side->lacks_users = is_unsupported(result);
}

static struct task_request ask_for_acls(struct access_side *side)
{
	static const struct describe_acls_request acls = {
		.resource_type_filter = ACL_ANY, .resource_name_filter = { NULL, -1 }, .pattern_type_filter = ACL_ANY,
		.principal_filter = { NULL, -1 }, .host_filter = { NULL, -1 }, .operation = ACL_ANY,
		.permission_type = ACL_ANY };

	return (struct task_request){ .node = KAFKA_NO_NODE, .key = KAFKA_DESCRIBE_ACLS, .version = ACLS_VERSION,
				      .version_min = 1, .message = &acls, .on_result = on_acls, .ctx = side };
}

static void read_side(struct task *t, struct access_side *side, void (*call)(struct task *t, struct task_request r))
{
	static const struct describe_client_quotas_request quotas;
	static const struct describe_user_scram_credentials_request users = { .users_n = -1 };

	call(t, ask_for_acls(side));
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

static struct str make_acl_key(struct task *t, const acl_entry *acl)
{
	return make_key(t, &wire_create_acls_request_acl_creation, ACLS_VERSION, acl);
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

static bool concerns_mirror(const struct task *t, const acl_resource *resource)
{
	struct str prefix;
	bool is_single = !acls_find_prefix(resource, &prefix);
	const struct task_topic *topic = topics_find(t, resource->resource_name);

	if (resource->resource_type == ACL_GROUP)
		return !is_single || selection_has(&t->definition->groups, resource->resource_name);
	if (resource->resource_type != ACL_TOPIC)
		return resource->resource_type == ACL_TRANSACTIONAL_ID || resource->resource_type == ACL_CLUSTER;
	return is_single ? topic && topic->conflict.len < 0 : covers_a_topic(t, prefix);
}

static struct str describe_acl(struct task *t, const acl_entry *acl)
{
	return task_text(t, "%s %s on %s %.*s%s", acl->permission_type == ACL_DENY ? "Deny" : "Allow",
			 acl_operation_name(acl->operation), acl_resource_name(acl->resource_type),
			 SHOWN(acl->resource_name), acl->resource_pattern_type == ACL_PREFIXED ? "*" : "");
}

struct str access_describe_acl(struct task *t, const acl_resource *resource, int32_t index)
{
	acl_entry acl = make_acl(resource, index);

	return describe_acl(t, &acl);
}

static bool is_here(struct task *t, const acl_entry *acl)
{
	return smap_find(&t->access->known, make_acl_key(t, acl));
}

/* A prefix is judged as if it were a name. */
static bool is_excluded(const struct task *t, const acl_entry *acl)
{
	if (acl->resource_type == ACL_GROUP)
		return true;
	return acl->resource_type == ACL_TOPIC && !selection_has(&t->definition->topics, acl->resource_name);
}

/* For an ACL that no mirror copies, or that is for no topic or group of this one. */
static void add_uncopied_acl(struct task *t, const acl_resource *resource, int32_t index)
{
	acl_entry acl = make_acl(resource, index);

	if (!t->check.is_running)
		return;
	const char *text = describe_acl(t, &acl).p;

	if (is_here(t, &acl))
		inventory_add(t, ITEM_ACL, ITEM_EQUAL, acl.principal, "%s", text);
	else if (is_excluded(t, &acl))
		inventory_add(t, ITEM_ACL, ITEM_EXCLUDED, acl.principal, "%s", text);
	else
		inventory_add(t, ITEM_ACL, ITEM_DIFFERENT, acl.principal,
			      "%s %s, and is not copied. If it is needed here, use `moldau acls add`.", text,
			      acl.resource_type == ACL_TOPIC ? "applies to no mirrored topic" :
							       "is a permission to administer the source");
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
		bool is_wildcard = acls_is_wildcard(resource);

		acl.resource_name = task_text(t, "%.*s%.*s", prefix.len, prefix.p,
					      is_wildcard ? 0 : acl.resource_name.len, acl.resource_name.p);
		acl.resource_pattern_type = (int8_t)(is_wildcard ? ACL_PREFIXED : acl.resource_pattern_type);
	}
	if (!acls_is_fence(resource, index)) {
		t->access->acls.creations[t->access->acls.creations_n++] = acl;
	} else if (t->check.is_running) {
		finding_add(t, SEVERITY_WARNING, ITEM_ACL, acl.principal,
			    "This principal's Deny for Write on %s %.*s is assumed to fence the source's producers, "
			    "and is not copied.",
			    acl_resource_name(acl.resource_type), SHOWN(acl.resource_name));
		inventory_add(t, ITEM_ACL, ITEM_EXCLUDED, acl.principal, "%s", describe_acl(t, &acl).p);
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
		inventory_doubt(t, ITEM_ACL,
				"The source has more than %d ACLs, so they are neither compared nor copied.",
				ENTRIES_MAX);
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

	if (found && found->entries_n > ENTRIES_MAX)
		inventory_doubt(t, ITEM_QUOTA, "The source has more than %d quotas.", ENTRIES_MAX);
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
		struct str key = make_acl_key(t, &a->acls.creations[i]);

		a->checksum += crc32c(0, key.p, (size_t)key.len);
	}
	for (int32_t i = 0; i < a->quotas.entries_n; i++)
		for (int32_t k = 0; k < a->quotas.entries[i].ops_n; k++) {
			struct str key = make_quota_key(t, a->quotas.entries[i], k);

			a->checksum += crc32c(0, key.p, (size_t)key.len);
		}
}

/* ---- what is here, and what was ---- */

static void add_known(struct task *t, struct str key)
{
	if (!smap_find(&t->access->known, key))
		smap_add(&t->access->known, task_alloc(t, 1, sizeof(struct smap_node)), key);
}

static void list_known(struct task *t)
{
	const struct access_side *here = &t->access->here;

	for (int32_t i = 0; here->acls && i < here->acls->resources_n; i++) {
		for (int32_t k = 0; k < here->acls->resources[i].acls_n; k++) {
			acl_entry acl = make_acl(&here->acls->resources[i], k);

			add_known(t, make_acl_key(t, &acl));
		}
	}
	for (int32_t i = 0; here->quotas && i < here->quotas->entries_n; i++)
		for (int32_t k = 0; k < here->quotas->entries[i].values_n; k++)
			add_known(t, make_quota_key(t, make_quota(t, &here->quotas->entries[i]), k));
}

/* It is stored, so it must stay the same in every release. */
static int32_t checksum_key(struct str key)
{
	return (int32_t)crc32c(0, key.p, (size_t)key.len);
}

static bool was_applied(const struct task *t, struct str key)
{
	const struct mirror_definition *d = &t->definition->stored;
	int32_t checksum = checksum_key(key);
	int32_t at = lower_bound(i, d->applied_access_n, d->applied_access[i] < checksum);

	return at < d->applied_access_n && d->applied_access[at] == checksum;
}

bool access_was_applied(struct task *t, const acl_resource *resource, int32_t index)
{
	acl_entry acl = make_acl(resource, index);

	return was_applied(t, make_acl_key(t, &acl));
}

static bool was_revoked(struct task *t, const acl_entry *acl)
{
	acl_entry copy;

	if (is_here(t, acl))
		return false;
	if (was_applied(t, make_acl_key(t, acl)))
		return true;
	return acls_find_copy(t, acl, &copy) && !is_here(t, &copy);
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

/* False: they are too large. */
static bool encode_access(struct task *t, struct mirror_definition *ret)
{
	ret->acls = encode_request(t, &wire_create_acls_request, ACLS_VERSION, &t->access->acls);
	ret->quotas = encode_request(t, &wire_alter_client_quotas_request, QUOTAS_VERSION, &t->access->quotas);
	return ret->acls.len >= 0 && ret->quotas.len >= 0 && ret->acls.len + ret->quotas.len <= STORED_BYTES_MAX;
}

void access_store(struct task *t)
{
	struct mirror_definition next = t->definition->stored;
	struct access *a = t->access;

	if (!a || a->source.has_failed)
		return;
	if (a->source.denies_acls || !a->source.quotas)
		task_warn(t, STR("To copy ACLs and quotas, the mirror needs Describe and DescribeConfigs on the "
				 "source's cluster."));
	if (a->source.denies_acls)
		return;
	list_access(t);
	if ((int32_t)a->checksum == next.access_checksum)
		return;
	next.access_checksum = (int32_t)a->checksum;
	if (encode_access(t, &next))
		update_definition(t, &next);
	else
		task_warn(t, STR("The source's ACLs and quotas take more than 300 KiB, so they are not copied."));
}

void access_read_before_promotion(struct task *t)
{
	const struct mirror_definition *stored = &t->definition->stored;
	bool promotes = false;

	for (int32_t i = 0; i < t->topics_n; i++)
		promotes |= topic_is_stopped(t->topics[i]) && !topic_is_abandoned(t, t->topics[i]);
	if (!promotes || stored->promotion_ms == 0 || !stored->copies_access || !t->process->env->security)
		return;
	t->access = task_alloc(t, 1, sizeof *t->access);
	task_call_local(t, ask_for_acls(&t->access->here));
}

/* *ret stays empty if there is none. */
static void decode_stored(struct task *t, struct bytes encoded, const struct wire_type *type, int version, void *ret)
{
	if (encoded.len > 0 && wire_decode(type, version, encoded.p, (size_t)encoded.len, &t->arena, ret) != OK)
		memset(ret, 0, type->size);
}

static void note_applied(struct task *t, struct str key)
{
	t->access->applied[t->access->applied_n++] = checksum_key(key);
}

static void drop_revoked_acls(struct task *t)
{
	struct create_acls_request *acls = &t->access->acls;
	int32_t n = 0;

	for (int32_t i = 0; i < acls->creations_n; i++) {
		/* Without an authorizer they are refused, and the next promotion may find one. */
		if (t->access->here.acls)
			note_applied(t, make_acl_key(t, &acls->creations[i]));
		if (!was_revoked(t, &acls->creations[i]))
			acls->creations[n++] = acls->creations[i];
	}
	acls->creations_n = n;
}

static void drop_applied_limits(struct task *t, struct alter_client_quotas_request_entry_data *quota)
{
	int32_t n = 0;

	for (int32_t i = 0; i < quota->ops_n; i++) {
		struct str key = make_quota_key(t, *quota, i);

		note_applied(t, key);
		if (!was_applied(t, key))
			quota->ops[n++] = quota->ops[i];
	}
	quota->ops_n = n;
}

static void drop_applied_quotas(struct task *t)
{
	struct alter_client_quotas_request *quotas = &t->access->quotas;
	int32_t n = 0;

	for (int32_t i = 0; i < quotas->entries_n; i++) {
		drop_applied_limits(t, &quotas->entries[i]);
		if (quotas->entries[i].ops_n > 0)
			quotas->entries[n++] = quotas->entries[i];
	}
	quotas->entries_n = n;
}

static void on_applied(struct task *t, void *ctx, const struct kafka_result *result)
{
	(void)ctx;
	if (!result->response || kafka_error_retriable(result->code))
		task_fail(t, KAFKA_REQUEST_TIMED_OUT, "The source's ACLs and quotas could not be stored here.");
}

static void send_stored(struct task *t, const void *request, int16_t key, int16_t version)
{
	task_call_local(t, (struct task_request){ .node = t->process->env->node_id, .key = key, .version = version,
						  .message = request, .retry_ms = 1, .on_result = on_applied });
}

void access_apply(struct task *t)
{
	const struct mirror_definition *stored = &t->definition->stored;
	struct access *a = t->access;

	if (!a)
		return;
	if (a->here.has_failed) {
		task_fail(t, KAFKA_REQUEST_TIMED_OUT, "This cluster has not listed its ACLs.");
		return;
	}
	decode_stored(t, stored->acls, &wire_create_acls_request, ACLS_VERSION, &a->acls);
	decode_stored(t, stored->quotas, &wire_alter_client_quotas_request, QUOTAS_VERSION, &a->quotas);
	size_t items = (size_t)max(a->acls.creations_n, 0);

	for (int32_t i = 0; i < a->quotas.entries_n; i++)
		items += (size_t)max(a->quotas.entries[i].ops_n, 0);
	a->applied = task_alloc(t, items + 1, sizeof *a->applied);
	smap_init(&a->known, rng_next(&t->process->env->rng));
	list_known(t);
	drop_revoked_acls(t);
	drop_applied_quotas(t);
	smap_release(&a->known);
	if (a->acls.creations_n > 0)
		send_stored(t, &a->acls, KAFKA_CREATE_ACLS, ACLS_VERSION);
	if (a->quotas.entries_n > 0)
		send_stored(t, &a->quotas, KAFKA_ALTER_CLIENT_QUOTAS, QUOTAS_VERSION);
}

void access_remember_applied(struct task *t)
{
	struct mirror_definition next = t->definition->stored;
	size_t bytes;

	if (!t->access || t->access->applied_n == 0)
		return;
	qsort(t->access->applied, (size_t)t->access->applied_n, sizeof(int32_t), acls_compare_checksums);
	next.applied_access = t->access->applied;
	next.applied_access_n = t->access->applied_n;

	/* A definition that is full must not keep the topics from becoming writable. */
	if (wire_size(&wire_mirror_definition, 0, &next, &bytes) == OK && bytes <= MIRROR_DEFINITION_MAX)
		update_definition(t, &next);
}

/* ---- checking ---- */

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
		permissions_judge_placeholder(t, topic);
}

/* What becomes of an ACL or a quota that is not here. */
static enum item_state judge_missing(struct task *t)
{
	struct mirror_definition next = t->definition->stored;

	if (!next.copies_access || !check_covers_any(t))
		return ITEM_DIFFERENT;
	if (next.access_checksum == (int32_t)t->access->checksum)
		return ITEM_EQUAL;	/* the definition has it, so the promotion applies it */
	return encode_access(t, &next) ? ITEM_PENDING : ITEM_DIFFERENT;
}

static void add_missing(struct task *t, enum item_kind kind, enum item_state state, struct str name, struct str text)
{
	const char *advice = t->definition->stored.copies_access ? "Add it." : "Add it, or use --copy-access.";

	inventory_add(t, kind, state, name, "%s is missing in this cluster. %s", text.p,
		      state == ITEM_DIFFERENT ? advice : "--copy-access adds it at the promotion.");
}

static void add_undone(struct task *t, enum item_kind kind, struct str name, struct str text)
{
	inventory_add(t, kind, ITEM_DIFFERENT, name,
		      "%s was removed or changed in this cluster, and is not copied again. Make that change at the "
		      "source too, or undo it here.",
		      text.p);
}

static void check_acls(struct task *t, enum item_state if_missing)
{
	const struct access *a = t->access;

	if (a->source.acls && a->here.lacks_acls) {
		inventory_add(t, ITEM_ACL, ITEM_DIFFERENT, STR("authorizer"),
			      "The source enforces ACLs, and this cluster does not, so every client could read and "
			      "write the topics. Set authorizer.class.name on this cluster's brokers.");
		return;
	}
	if (a->source.acls && a->here.acls)
		permissions_compare(t, a->source.acls, a->source.users, a->here.acls);
	if (a->source.lacks_acls && a->here.acls)
		permissions_judge_open_source(t);
	for (int32_t i = 0; a->here.acls && i < a->here.acls->resources_n; i++)
		check_placeholder(t, &a->here.acls->resources[i]);
	for (int32_t i = 0; i < a->acls.creations_n; i++) {
		const acl_entry *acl = &a->acls.creations[i];

		if (is_here(t, acl))
			inventory_add(t, ITEM_ACL, ITEM_EQUAL, acl->principal, "%s", describe_acl(t, acl).p);
		else if (was_revoked(t, acl))
			add_undone(t, ITEM_ACL, acl->principal, describe_acl(t, acl));
		else
			add_missing(t, ITEM_ACL, if_missing, acl->principal, describe_acl(t, acl));
	}
}

static void check_quota(struct task *t, const struct alter_client_quotas_request_entry_data *quota,
			enum item_state if_missing)
{
	struct str name = quota->entity[0].entity_name.len < 0 ? STR("<default>") : quota->entity[0].entity_name;

	for (int32_t i = 0; i < quota->ops_n; i++) {
		struct str text = task_text(t, "The quota %.*s=%.0f of this %.*s", SHOWN(quota->ops[i].key),
					    quota->ops[i].value, SHOWN(quota->entity[0].entity_type));

		if (smap_find(&t->access->known, make_quota_key(t, *quota, i)))
			inventory_add(t, ITEM_QUOTA, ITEM_EQUAL, name, "%s", text.p);
		else if (was_applied(t, make_quota_key(t, *quota, i)))
			add_undone(t, ITEM_QUOTA, name, text);
		else
			add_missing(t, ITEM_QUOTA, if_missing, name, text);
	}
}

static void close_list(struct task *t, enum item_kind kind, bool is_known, const char *what, const char *permission)
{
	if (is_known)
		inventory_close(t, kind);
	else
		inventory_doubt(t, kind, "The source has not listed its %s. The mirror's user needs %s on the source's "
					 "cluster.",
				what, permission);
}

void access_check(struct task *t)
{
	struct access *a = t->access;

	if (!a || a->here.has_failed)
		return;
	smap_init(&a->known, rng_next(&t->process->env->rng));
	list_known(t);
	list_access(t);
	enum item_state if_missing = judge_missing(t);

	check_acls(t, if_missing);
	for (int32_t i = 0; i < a->quotas.entries_n; i++)
		check_quota(t, &a->quotas.entries[i], if_missing);
	if (a->source.users)
		users_compare(t, a->source.users, a->here.users, &a->acls);
	smap_release(&a->known);
	close_list(t, ITEM_ACL, a->source.acls || a->source.lacks_acls, "ACLs", "Describe");
	close_list(t, ITEM_QUOTA, a->source.quotas || a->source.lacks_quotas, "quotas", "DescribeConfigs");
	close_list(t, ITEM_USER, a->source.users || a->source.lacks_users, "users", "Describe");
}
