/* grants.c - see grants.h. */
#include "grants.h"

#include <string.h>

#include "auth/acl_preset.h"
#include "base/array.h"
#include "tools/admin/acls.h"

typedef struct create_acls_request_acl_creation acl_creation;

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

static int add_option(struct kc *k, struct create_acls_request *grants, const struct acl_preset *preset,
		      const char *value, struct str principal)
{
	struct acl acls[ACL_PRESET_OPERATIONS_MAX];
	int n = acl_preset_expand(preset, principal, str_of(value), kc_arena(k), acls);

	if (n == 0)
		return admin_command_usage("--streams and --connect take the id of one application", value);
	for (int i = 0; i < n; i++) {
		const acl_creation creation = acls_make_creation(&acls[i]);

		if (acls_check_new(&acls[i]) != CLI_OK)
			return CLI_USAGE;
		add_grant(grants, &creation);
	}
	return CLI_OK;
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
		admin_command_alloc(k, (size_t)c->n_set * acl_presets_n * ACL_PRESET_OPERATIONS_MAX,
				    sizeof *ret->creations),
		0,
	};
	for (const struct acl_preset *preset = acl_presets; preset < acl_presets + acl_presets_n; preset++)
		for (int i = 0; status == CLI_OK && cli_values(c, preset->name, i); i++)
			status = add_option(k, ret, preset, cli_values(c, preset->name, i), principal);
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
