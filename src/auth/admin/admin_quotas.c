/* admin_quotas.c - DescribeClientQuotas and AlterClientQuotas; see admin.h. */
#include <stdlib.h>

#include "auth/admin/admin.h"
#include "base/minmax.h"
#include "wire/kafka_error.h"

#define VALUE_MAX ((size_t)4 * AUTH_NAME_MAX)
#define LIMIT_MAX 9.3e18		/* just above the largest Java long, which users give for "unlimited" */

enum match_type { MATCH_EXACT, MATCH_DEFAULT, MATCH_SPECIFIED };

typedef struct describe_client_quotas_request_component_data component;
typedef struct alter_client_quotas_request_entry_data alteration;
typedef struct alter_client_quotas_response_entry_data alter_result;

/* QUOTA_ENTITY_N: unknown. */
static enum quota_entity_type find_entity_type(struct str name)
{
	enum quota_entity_type type = 0;

	while (type < QUOTA_ENTITY_N && !str_is(name, quota_entity_name(type)))
		type++;
	return type;
}

/* Fills `by_type`; returns Kafka's code. */
static int16_t read_filter(struct admin *x, const struct describe_client_quotas_request *q, const component **by_type,
			   struct str *ret_message)
{
	for (int32_t i = 0; i < q->components_n; i++) {
		const component *c = &q->components[i];
		enum quota_entity_type type = find_entity_type(c->entity_type);

		if (type == QUOTA_ENTITY_N) {
			*ret_message = admin_message(x, "Unsupported entity type ", c->entity_type, "");
			return c->entity_type.len > 0 ? KAFKA_UNSUPPORTED_VERSION : KAFKA_INVALID_REQUEST;
		}
		if (by_type[type] || c->match_type < MATCH_EXACT || c->match_type > MATCH_SPECIFIED ||
		    (c->match_type == MATCH_EXACT) != (c->match.len >= 0)) {
			*ret_message = admin_message(x, "The filter for entity type ", c->entity_type,
						     " is repeated or has an invalid match");
			return KAFKA_INVALID_REQUEST;
		}
		by_type[type] = c;
	}
	if (!by_type[QUOTA_IP] || q->components_n == 1)
		return KAFKA_NONE;
	*ret_message = STR("An IP filter cannot be combined with a user or client id filter");
	return KAFKA_INVALID_REQUEST;
}

static bool matches(const struct auth_quota *quota, const component **by_type, bool strict)
{
	for (int i = 0; i < QUOTA_ENTITY_N; i++) {
		const struct quota_name *name = &quota->entity[i];
		const component *c = by_type[i];

		if (c ? !name->present || (c->match_type != MATCH_SPECIFIED && !str_eq(name->name, c->match)) :
			strict && name->present)
			return false;
	}
	return true;
}

static void describe_quota(struct admin *x, const struct auth_quota *quota,
			   struct describe_client_quotas_response_entry_data *e)
{
	e->entity = admin_alloc(x, QUOTA_ENTITY_N, sizeof *e->entity);
	e->values = admin_alloc(x, QUOTA_KEY_N, sizeof *e->values);
	for (enum quota_entity_type type = 0; type < QUOTA_ENTITY_N; type++) {
		if (!quota->entity[type].present)
			continue;
		e->entity[e->entity_n].entity_type = str_of(quota_entity_name(type));
		e->entity[e->entity_n++].entity_name = admin_copy(x, quota->entity[type].name);
	}
	for (enum quota_key key = 0; key < QUOTA_KEY_N; key++) {
		if (quota->limits[key] <= 0)
			continue;
		e->values[e->values_n].key = str_of(quota_key_name(key));
		e->values[e->values_n++].value = quota->limits[key];
	}
}

void admin_describe_quotas(struct admin *x, const struct describe_client_quotas_request *q,
			   struct describe_client_quotas_response *r)
{
	const component *by_type[QUOTA_ENTITY_N] = { 0 };

	*r = (struct describe_client_quotas_response){ .error_message = STR(""), .entries_n = -1 };
	r->error_code = read_filter(x, q, by_type, &r->error_message);
	if (r->error_code != KAFKA_NONE)
		return;
	r->entries = admin_alloc(x, x->state->quotas_n, sizeof *r->entries);
	r->entries_n = 0;
	for (uint32_t i = 0; i < x->state->quotas_n; i++)
		if (matches(x->state->quotas[i], by_type, q->strict))
			describe_quota(x, x->state->quotas[i], &r->entries[r->entries_n++]);
}

/* The next three return null, or why the request is invalid. */
static struct str read_entity(struct admin *x, const alteration *a, struct auth_quota *ret)
{
	struct ip_address address;

	for (int32_t i = 0; i < a->entity_n; i++) {
		enum quota_entity_type type = find_entity_type(a->entity[i].entity_type);
		struct str name = a->entity[i].entity_name;

		if (type == QUOTA_ENTITY_N || ret->entity[type].present)
			return admin_message(x, "Unknown or repeated client quota entity type: ",
					     a->entity[i].entity_type, "");
		if (name.len == 0 || name.len > AUTH_NAME_MAX)
			return STR("An entity name must have 1 to 1024 bytes");
		if (type == QUOTA_IP && name.len > 0 && !ip_address_parse(name, &address))
			return admin_message(x, "", name, " is not an IP address");
		ret->entity[type] = (struct quota_name){ true, name };
	}
	if (a->entity_n <= 0)
		return STR("Invalid empty client quota entity");
	if (ret->entity[QUOTA_IP].present && a->entity_n > 1)
		return STR("An IP entity cannot be combined with a user or client id");
	return STR_NULL;
}

static struct str check_limit(struct admin *x, enum quota_key key, double value)
{
	struct str name = str_of(quota_key_name(key));

	if (!(value > 0 && value < LIMIT_MAX))
		return admin_message(x, "Quota ", name, " must be greater than 0 and finite");
	if (key != QUOTA_REQUEST_PERCENT && value > (double)(uint64_t)value)
		return admin_message(x, "", name, " cannot be a fractional value");
	return STR_NULL;
}

static struct str apply_operations(struct admin *x, const alteration *a, struct auth_quota *quota)
{
	bool seen[QUOTA_KEY_N] = { 0 };

	for (int32_t i = 0; i < a->ops_n; i++) {
		enum quota_key key = 0;

		while (key < QUOTA_KEY_N && !str_is(a->ops[i].key, quota_key_name(key)))
			key++;
		if (key == QUOTA_KEY_N && a->ops[i].remove)
			continue;
		if (key == QUOTA_KEY_N || (key == QUOTA_CONNECTIONS) != quota->entity[QUOTA_IP].present)
			return admin_message(x, "The quota ", a->ops[i].key, " is not supported for this entity");
		if (seen[key])
			return admin_message(x, "Duplicate quota key ", a->ops[i].key, "");
		seen[key] = true;
		struct str why = a->ops[i].remove ? STR_NULL : check_limit(x, key, a->ops[i].value);

		if (why.len >= 0)
			return why;
		quota->limits[key] = a->ops[i].remove ? 0 : a->ops[i].value;
	}
	return STR_NULL;
}

static void write_quota(struct admin *x, const struct auth_quota *quota, const struct auth_quota *existing)
{
	char path[AUTH_PATH_MAX];
	struct buf value;
	bool any = false;

	for (int key = 0; key < QUOTA_KEY_N; key++)
		any |= quota->limits[key] > 0;
	if (!any) {
		if (existing)
			admin_delete(x, &existing->origin);
		return;
	}
	buf_init(&value, VALUE_MAX);
	auth_encode_quota(x->crypto, quota, &value, path);
	admin_put(x, path, &value, existing ? &existing->origin : NULL);
}

struct pending {
	struct auth_quota quota;	/* first member: sorted by auth_compare_quotas() */
	const alteration *request;
	alter_result *result;
};

static void refuse(alter_result *result, struct str why)
{
	result->error_code = why.len < 0 ? KAFKA_NONE : KAFKA_INVALID_REQUEST;
	result->error_message = why;
}

static void alter_entity(struct admin *x, struct pending *p, bool validate_only)
{
	const struct auth_quota *existing = auth_find_quota(x->state, &p->quota);

	if (existing)
		p->quota = *existing;
	if (!existing && x->state->quotas_n + x->writes_n > ADMIN_RECORDS_MAX)
		refuse(p->result, STR("A cluster can have at most 100000 quota entities"));
	else
		refuse(p->result, apply_operations(x, p->request, &p->quota));
	if (p->result->error_code == KAFKA_NONE && !validate_only)
		write_quota(x, &p->quota, existing);
}

void admin_alter_quotas(struct admin *x, const struct alter_client_quotas_request *q,
			struct alter_client_quotas_response *r)
{
	uint32_t n = (uint32_t)max(q->entries_n, 0), valid_n = 0;
	struct pending *valid = admin_alloc(x, n, sizeof *valid);

	*r = (struct alter_client_quotas_response){ .entries = admin_alloc(x, n, sizeof *r->entries),
						    .entries_n = (int32_t)n };
	for (uint32_t i = 0; i < n; i++) {
		const alteration *a = &q->entries[i];
		alter_result *result = &r->entries[i];

		result->entity = admin_alloc(x, (size_t)max(a->entity_n, 0), sizeof *result->entity);
		for (; result->entity_n < a->entity_n; result->entity_n++) {
			result->entity[result->entity_n].entity_type = a->entity[result->entity_n].entity_type;
			result->entity[result->entity_n].entity_name = a->entity[result->entity_n].entity_name;
		}
		valid[valid_n] = (struct pending){ .request = a, .result = result };
		refuse(result, n > ADMIN_ENTRIES_MAX ? STR("The request changes too many entities at once") :
						       read_entity(x, a, &valid[valid_n].quota));
		valid_n += result->error_code == KAFKA_NONE;
	}
	qsort(valid, valid_n, sizeof *valid, auth_compare_quotas);
	if (!q->validate_only && valid_n > 0)
		admin_begin_batch(x, AUTH_QUOTAS, valid_n);
	for (uint32_t i = 0; i < valid_n; i++)
		if ((i > 0 && auth_compare_quotas(&valid[i], &valid[i - 1]) == 0) ||
		    (i + 1 < valid_n && auth_compare_quotas(&valid[i], &valid[i + 1]) == 0))
			refuse(valid[i].result, STR("The entity is altered twice in the same request"));
		else
			alter_entity(x, &valid[i], q->validate_only);
}
