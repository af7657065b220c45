/* grants.c - see grants.h. */
#include "grants.h"

#include <string.h>

#include "auth/records.h"
#include "base/array.h"
#include "tools/admin/acls.h"

#define OPERATIONS_MAX 5
#define GRANT_OPTIONS_N (sizeof grant_options / sizeof *grant_options)

typedef struct create_acls_request_acl_creation acl_creation;

/* The first four have the operations of Kafka's --producer and --consumer. A preset has several rows. */
static const struct grant_option {
	const char *name;
	int8_t resource;
	int8_t operations[OPERATIONS_MAX];
	const char *pattern;		/* of a preset: the resource's name, in which % stands for the option's value */
} grant_options[] = {
	{ "produce", ACL_TOPIC, { ACL_WRITE, ACL_DESCRIBE, ACL_CREATE }, NULL },
	{ "consume", ACL_TOPIC, { ACL_READ, ACL_DESCRIBE }, NULL },
	{ "group", ACL_GROUP, { ACL_READ }, NULL },
	{ "transactional-id", ACL_TRANSACTIONAL_ID, { ACL_WRITE, ACL_DESCRIBE }, NULL },
	{ "streams", ACL_GROUP, { ACL_READ, ACL_DESCRIBE }, "%" },
	{ "streams", ACL_TOPIC, { ACL_CREATE, ACL_READ, ACL_WRITE, ACL_DELETE, ACL_DESCRIBE_CONFIGS }, "%-*" },
	{ "streams", ACL_TRANSACTIONAL_ID, { ACL_WRITE, ACL_DESCRIBE }, "%-*" },
	{ "connect", ACL_GROUP, { ACL_READ, ACL_DESCRIBE }, "%" },
	{ "connect", ACL_TOPIC, { ACL_CREATE, ACL_READ, ACL_WRITE, ACL_DESCRIBE_CONFIGS }, "%-*" },
	{ "connect", ACL_TRANSACTIONAL_ID, { ACL_WRITE, ACL_DESCRIBE }, "%-*" },
	{ "connect", ACL_TRANSACTIONAL_ID, { ACL_WRITE, ACL_DESCRIBE }, "connect-cluster-%" },
};

static bool is_same_permission(const acl_creation *a, const acl_creation *b)
{
	return a->resource_type == b->resource_type && a->resource_pattern_type == b->resource_pattern_type &&
	       str_eq(a->resource_name, b->resource_name) && a->operation == b->operation;
}

static bool is_granted(const struct create_acls_request *grants, const acl_creation *acl)
{
	for (int32_t i = 0; i < grants->creations_n; i++)
		if (is_same_permission(&grants->creations[i], acl))
			return true;
	return false;
}

static void add_grant(struct create_acls_request *grants, const acl_creation *acl)
{
	if (!is_granted(grants, acl))
		grants->creations[grants->creations_n++] = *acl;
}

static int add_resource(struct create_acls_request *grants, const struct grant_option *option, const char *name,
			struct str principal)
{
	acl_creation acl = {
		.resource_type = option->resource,
		.resource_name = str_of(name),
		.resource_pattern_type = ACL_LITERAL,
		.principal = principal,
		.host = STR("*"),
		.permission_type = ACL_ALLOW,
	};
	const char *star = strchr(name, '*');

	if (!name[0] || (star && star[1]))
		return admin_command_usage("give a name, a prefix with a final *, or * for all", name);
	if (star && star != name) {
		acl.resource_pattern_type = ACL_PREFIXED;
		acl.resource_name.len--;
	}
	for (int i = 0; i < OPERATIONS_MAX && option->operations[i]; i++) {
		acl.operation = option->operations[i];
		add_grant(grants, &acl);
	}
	return CLI_OK;
}

static int add_option(struct kc *k, struct create_acls_request *grants, const struct grant_option *option,
		      const char *value, struct str principal)
{
	if (!option->pattern)
		return add_resource(grants, option, value, principal);
	if (!value[0] || strchr(value, '*'))
		return admin_command_usage("--streams and --connect take the id of one application", value);
	size_t cap = strlen(option->pattern) + strlen(value);
	char *name = admin_command_alloc(k, cap, 1);
	int before = (int)strcspn(option->pattern, "%");

	(void)snprintf(name, cap, "%.*s%s%s", before, option->pattern, value, option->pattern + before + 1);
	return add_resource(grants, option, name, principal);
}

static struct str format_principal(struct kc *k, const char *user)
{
	size_t cap = strlen(user) + sizeof "User:";
	char *principal = admin_command_alloc(k, cap, 1);

	(void)snprintf(principal, cap, "User:%s", user);
	return str_of(principal);
}

int grants_read(struct kc *k, const struct cli *c, struct create_acls_request *ret)
{
	struct str principal = format_principal(k, c->args[1]);
	int status = CLI_OK;

	*ret = (struct create_acls_request){
		admin_command_alloc(k, (size_t)c->n_set * GRANT_OPTIONS_N * OPERATIONS_MAX, sizeof *ret->creations),
		0,
	};
	for (size_t o = 0; o < GRANT_OPTIONS_N; o++)
		for (int i = 0; status == CLI_OK && cli_values(c, grant_options[o].name, i); i++)
			status = add_option(k, ret, &grant_options[o], cli_values(c, grant_options[o].name, i),
					    principal);
	return status;
}

int grants_create(struct kc *k, const struct create_acls_request *grants)
{
	struct create_acls_response r;

	if (grants->creations_n == 0)
		return CLI_OK;
	int status = admin_command_call(k, KC_ANY, KAFKA_CREATE_ACLS, grants, &r, "cannot add ACLs");

	for (int32_t i = 0; status == CLI_OK && i < r.results_n; i++)
		if (r.results[i].error_code != 0)
			status = kc_refused("cannot add ACLs", r.results[i].error_code, r.results[i].error_message);
	return status;
}

static acl_creation read_listed(const struct describe_acls_response *r, int32_t resource, int32_t acl)
{
	return (acl_creation){
		.resource_type = r->resources[resource].resource_type,
		.resource_name = r->resources[resource].resource_name,
		.resource_pattern_type = r->resources[resource].pattern_type,
		.operation = r->resources[resource].acls[acl].operation,
	};
}

static bool is_listed(const struct describe_acls_response *r, const acl_creation *wanted)
{
	for (int32_t i = 0; i < r->resources_n; i++)
		for (int32_t j = 0; j < r->resources[i].acls_n; j++) {
			const acl_creation listed = read_listed(r, i, j);

			if (is_same_permission(&listed, wanted))
				return true;
		}
	return false;
}

bool grants_are_known(struct kc *k, const struct create_acls_request *grants, int32_t broker)
{
	if (grants->creations_n == 0)
		return true;
	const struct describe_acls_request q = {
		.resource_type_filter = ACL_ANY,
		.resource_name_filter = STR_NULL,
		.pattern_type_filter = ACL_ANY,
		.principal_filter = grants->creations[0].principal,
		.host_filter = STR("*"),
		.operation = ACL_ANY,
		.permission_type = ACL_ALLOW,
	};
	struct describe_acls_response r;

	if (kc_call(k, broker, KAFKA_DESCRIBE_ACLS, 3, &q, &r) != OK)
		return false;
	for (int32_t i = 0; i < grants->creations_n; i++)
		if (!is_listed(&r, &grants->creations[i]))
			return false;
	return true;
}

static int describe_acls_of(struct kc *k, const char *user, struct describe_acls_response *ret)
{
	const struct describe_acls_request q = {
		.resource_type_filter = ACL_ANY,
		.resource_name_filter = STR_NULL,
		.pattern_type_filter = ACL_ANY,
		.principal_filter = format_principal(k, user),
		.host_filter = STR_NULL,
		.operation = ACL_ANY,
		.permission_type = ACL_ANY,
	};

	return kc_query(k, KAFKA_DESCRIBE_ACLS, 3, &q, ret);
}

json_t *grants_list(struct kc *k, const char *user)
{
	struct describe_acls_response r;
	json_t *rows = json_array();

	if (describe_acls_of(k, user, &r) == OK)
		acls_add_described(rows, &r);
	return rows;
}

int grants_count_others(struct kc *k, const char *user, const struct create_acls_request *grants)
{
	struct describe_acls_response r;
	int others = 0;

	if (describe_acls_of(k, user, &r) != OK)
		return 0;
	for (int32_t i = 0; i < r.resources_n; i++)
		for (int32_t j = 0; j < r.resources[i].acls_n; j++) {
			const acl_creation listed = read_listed(&r, i, j);

			if (r.resources[i].acls[j].permission_type != ACL_ALLOW || !is_granted(grants, &listed))
				others++;
		}
	return others;
}

json_t *grants_to_json(const struct create_acls_request *grants)
{
	json_t *rows = json_array();

	for (const acl_creation *a = grants->creations; a < array_end(grants->creations, grants->creations_n); a++)
		acls_add_row(rows, &(struct acl){ a->resource_type, a->resource_pattern_type, a->operation,
						  a->permission_type, .name = a->resource_name,
						  .principal = a->principal, .host = a->host });
	return rows;
}
