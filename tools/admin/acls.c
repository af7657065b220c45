/* acls.c - moldau acls list | add | remove. man/moldau-acls.1 */
#include "acls.h"

#include <string.h>

#include "admin_command.h"
#include "base/strings.h"
#include "tools/users/propagation.h"

/* options: moldau-acls.1 */
static const struct cli_option options[] = {
	{ "topic", true, "NAME", "a topic; * means all; may be given several times" },
	{ "group", true, "NAME", "a consumer group; may be given several times" },
	{ "transactional-id", true, "NAME", "a transactional id; may be given several times" },
	{ "cluster-resource", false, NULL, "the cluster itself; --cluster without a name means this too" },
	{ "resource-pattern-type", true, "TYPE", "literal (default) or prefixed; to list or remove also any or match" },
	{ "allow-principal", true, "PRINCIPAL",
	  "add, remove: who is allowed, as User:alice; may be given several times" },
	{ "deny-principal", true, "PRINCIPAL", "add, remove: who is denied; may be given several times" },
	{ "principal", true, "PRINCIPAL", "list: only the ACLs of this principal" },
	{ "host", true, "ADDRESS",
	  "the client's address or a CIDR range (to add, the default is *); may be given several times" },
	{ "operation", true, "NAME", "Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs, "
				     "IdempotentWrite or All; may be given several times" },
	{ "producer", false, NULL, "add, remove: the operations that a producer needs" },
	{ "consumer", false, NULL, "add, remove: the operations that a consumer needs" },
	CLI_COMMON
};

#define BINDINGS_MAX 10000
#define BIT(operation) (1U << (operation))

/* The ACLs or filters that the command line stands for: every combination of its resources, principals, operations. */
struct bindings {
	const struct cli *c;
	bool filters;			/* what is not given matches everything */
	unsigned operations;
	struct acl *v;
	int32_t n;
};

static const char *const columns[] = {
	"resource_type", "name", "pattern_type", "principal", "host", "operation", "permission", NULL,
};

void acls_add_row(json_t *rows, const struct acl *acl)
{
	json_t *row = json_object();

	admin_command_set(row, "resource_type", str_of(acl_resource_name(acl->resource)));
	admin_command_set(row, "name", acl->name);
	admin_command_set(row, "pattern_type", acl->pattern == ACL_PREFIXED ? STR("prefixed") : STR("literal"));
	admin_command_set(row, "principal", acl->principal);
	admin_command_set(row, "host", acl->host);
	admin_command_set(row, "operation", str_of(acl_operation_name(acl->operation)));
	admin_command_set(row, "permission", acl->permission == ACL_ALLOW ? STR("Allow") : STR("Deny"));
	json_array_append_new(rows, row);
}

/* Case, dashes and underscores do not matter: DESCRIBE_CONFIGS is DescribeConfigs. 0: unknown. */
static int parse_operation(const char *text)
{
	char plain[32];
	int32_t n = 0;

	for (; *text && n < (int32_t)sizeof plain; text++)
		if (*text != '_' && *text != '-')
			plain[n++] = *text;
	for (int operation = ACL_ALL; operation <= ACL_TWO_PHASE_COMMIT; operation++)
		if (str_is_nocase((struct str){ plain, n }, acl_operation_name(operation)))
			return operation;
	return 0;
}

static unsigned operations_for(const struct bindings *b, int resource)
{
	bool producer = cli_has(b->c, "producer"), consumer = cli_has(b->c, "consumer");
	unsigned operations = b->operations;

	if (producer && (resource == ACL_TOPIC || resource == ACL_TRANSACTIONAL_ID))
		operations |= BIT(ACL_WRITE) | BIT(ACL_DESCRIBE) | (resource == ACL_TOPIC ? BIT(ACL_CREATE) : 0);
	if (consumer && (resource == ACL_TOPIC || resource == ACL_GROUP))
		operations |= BIT(ACL_READ) | (resource == ACL_TOPIC ? BIT(ACL_DESCRIBE) : 0);
	return operations != 0 || producer || consumer ? operations : BIT(ACL_ANY);
}

static void add_operations(struct bindings *b, struct acl acl)
{
	for (acl.operation = ACL_ANY; acl.operation <= ACL_TWO_PHASE_COMMIT; acl.operation++)
		if ((operations_for(b, acl.resource) & BIT(acl.operation)) && b->n <= BINDINGS_MAX)
			b->v[b->n++] = acl;
}

static void add_hosts(struct bindings *b, struct acl acl)
{
	for (int i = 0; i == 0 || cli_values(b->c, "host", i); i++) {
		acl.host = str_of(cli_has(b->c, "host") || b->filters ? cli_values(b->c, "host", i) : "*");
		add_operations(b, acl);
	}
}

static void add_principals(struct bindings *b, struct acl acl)
{
	static const char *const names[] = { [ACL_DENY] = "deny-principal", [ACL_ALLOW] = "allow-principal" };

	for (acl.permission = ACL_DENY; acl.permission <= ACL_ALLOW; acl.permission++)
		for (int i = 0; cli_values(b->c, names[acl.permission], i); i++) {
			acl.principal = str_of(cli_values(b->c, names[acl.permission], i));
			add_hosts(b, acl);
		}
	if (cli_has(b->c, names[ACL_DENY]) || cli_has(b->c, names[ACL_ALLOW]))
		return;
	acl.permission = ACL_ANY;
	acl.principal = str_of(cli_value(b->c, "principal", NULL));
	add_hosts(b, acl);
}

/* False: no resource is named. */
static bool add_resources(struct bindings *b, struct acl acl)
{
	static const struct { const char *option; int8_t resource; } kinds[] = {
		{ "topic", ACL_TOPIC }, { "group", ACL_GROUP }, { "transactional-id", ACL_TRANSACTIONAL_ID },
	};
	bool named = cli_has(b->c, "cluster-resource");

	for (size_t k = 0; k < sizeof kinds / sizeof *kinds; k++)
		for (int i = 0; cli_values(b->c, kinds[k].option, i); i++) {
			acl.resource = kinds[k].resource;
			acl.name = str_of(cli_values(b->c, kinds[k].option, i));
			add_principals(b, acl);
			named = true;
		}
	if (cli_has(b->c, "cluster-resource"))
		add_principals(b, (struct acl){ ACL_CLUSTER, ACL_LITERAL, .name = STR(ACL_CLUSTER_NAME) });
	return named;
}

static int read_bindings(struct kc *k, struct bindings *b)
{
	static const char *const patterns[] = { "", "any", "match", "literal", "prefixed" };
	const char *pattern = cli_value(b->c, "resource-pattern-type", NULL);
	struct acl acl = { .pattern = b->filters ? ACL_ANY : ACL_LITERAL };

	cli_require_single(b->c, "principal");
	cli_require_single(b->c, "resource-pattern-type");
	while (acl.pattern <= ACL_PREFIXED &&
	       !str_is_nocase(str_of(pattern ? pattern : "literal"), patterns[acl.pattern]))
		acl.pattern++;
	if (acl.pattern > ACL_PREFIXED)
		return admin_command_usage("this is no --resource-pattern-type for this command", pattern);
	for (int i = 0; cli_values(b->c, "operation", i); i++) {
		int operation = parse_operation(cli_values(b->c, "operation", i));

		if (operation == 0)
			return admin_command_usage("unknown operation", cli_values(b->c, "operation", i));
		b->operations |= BIT(operation);
	}
	b->v = admin_command_alloc(k, BINDINGS_MAX + 1, sizeof *b->v);
	if (!add_resources(b, acl)) {
		if (!b->filters || cli_has(b->c, "producer") || cli_has(b->c, "consumer"))
			return admin_command_usage("name a resource: --topic, --group, --transactional-id or --cluster",
						   NULL);
		acl.resource = ACL_ANY;
		acl.name = STR_NULL;
		acl.pattern = (int8_t)(pattern ? acl.pattern : ACL_ANY);
		add_principals(b, acl);
	}
	if (b->n == 0)
		return admin_command_usage("--producer and --consumer need --topic", NULL);
	return b->n > BINDINGS_MAX ? admin_command_usage("these are more than 10000 ACLs", NULL) : CLI_OK;
}

void acls_add_described(json_t *rows, const struct describe_acls_response *r)
{
	for (int32_t i = 0; i < r->resources_n; i++) {
		const struct describe_acls_response_describe_acls_resource *resource = &r->resources[i];

		for (int32_t j = 0; j < resource->acls_n; j++)
			acls_add_row(rows, &(struct acl){
				resource->resource_type, resource->pattern_type, resource->acls[j].operation,
				resource->acls[j].permission_type, .name = resource->resource_name,
				.principal = resource->acls[j].principal, .host = resource->acls[j].host });
	}
}

static struct describe_acls_request make_filter(const struct acl *filter)
{
	return (struct describe_acls_request){
		.resource_type_filter = filter->resource,
		.resource_name_filter = filter->name,
		.pattern_type_filter = filter->pattern,
		.principal_filter = filter->principal,
		.host_filter = filter->host,
		.operation = filter->operation,
		.permission_type = filter->permission,
	};
}

static int describe_matches(struct kc *k, const struct acl *filter, json_t *rows)
{
	struct describe_acls_request q = make_filter(filter);
	struct describe_acls_response r;
	int status = admin_command_call(k, KC_ANY, KAFKA_DESCRIBE_ACLS, &q, &r, "cannot list ACLs");

	if (status != CLI_OK)
		return status;
	if (r.error_code != 0)
		return kc_refused("cannot list ACLs", r.error_code, r.error_message);
	acls_add_described(rows, &r);
	return CLI_OK;
}

static int list_acls(struct kc *k, const struct cli *c)
{
	struct bindings b = { .c = c, .filters = true };
	int status = read_bindings(k, &b);
	json_t *rows = json_array();

	for (int32_t i = 0; status == CLI_OK && i < b.n; i++)
		status = describe_matches(k, &b.v[i], rows);
	if (status == CLI_OK)
		admin_command_print(c, rows, columns);
	else
		json_decref(rows);
	return status;
}

/* Whether the broker has all ACLs that were added, or none that the filters of a removal match. */
static bool is_shown(struct kc *k, int32_t broker, const void *ctx)
{
	const struct bindings *b = ctx;

	for (int32_t i = 0; i < b->n; i++) {
		struct describe_acls_request q = make_filter(&b->v[i]);
		struct describe_acls_response r;

		if (kc_call(k, broker, KAFKA_DESCRIBE_ACLS, 3, &q, &r) != OK || r.error_code != 0)
			return false;
		if (b->filters ? r.resources_n > 0 : r.resources_n == 0)
			return false;
	}
	return true;
}

static struct propagation begin_change(struct kc *k, const struct bindings *b)
{
	struct propagation propagation = propagation_begin(k);

	propagation.is_shown = is_shown;
	propagation.ctx = b;
	return propagation;
}

static int add_acls(struct kc *k, const struct cli *c)
{
	struct bindings b = { .c = c };
	struct create_acls_response r;
	int status = read_bindings(k, &b);

	if (status != CLI_OK)
		return status;
	if (b.v[0].permission == ACL_ANY || b.v[0].operation == ACL_ANY)
		return admin_command_usage("add needs --allow-principal or --deny-principal, and --operation, "
					   "--producer or --consumer", NULL);
	struct create_acls_request q = { admin_command_alloc(k, (size_t)b.n, sizeof *q.creations), b.n };

	for (int32_t i = 0; i < b.n; i++)
		q.creations[i] = (struct create_acls_request_acl_creation){
			.resource_type = b.v[i].resource, .resource_name = b.v[i].name,
			.resource_pattern_type = b.v[i].pattern, .principal = b.v[i].principal, .host = b.v[i].host,
			.operation = b.v[i].operation, .permission_type = b.v[i].permission,
		};
	struct propagation propagation = begin_change(k, &b);

	status = admin_command_call(k, KC_ANY, KAFKA_CREATE_ACLS, &q, &r, "cannot add ACLs");
	if (status != CLI_OK)
		return status;
	json_t *rows = json_array();

	for (int32_t i = 0; i < r.results_n && i < b.n; i++)
		if (r.results[i].error_code == 0)
			acls_add_row(rows, &b.v[i]);
		else if (status == CLI_OK)
			status = kc_refused("cannot add ACLs", r.results[i].error_code, r.results[i].error_message);
	if (json_array_size(rows) > 0)
		admin_command_print(c, rows, columns);
	else
		json_decref(rows);
	return status == CLI_OK ? propagation_wait(&propagation) : status;
}

static bool have_same_subject(const struct acl *a, const struct acl *b)
{
	if (a->resource != b->resource || a->permission != b->permission)
		return false;
	return str_eq(a->name, b->name) && str_eq(a->principal, b->principal) && str_eq(a->host, b->host);
}

static void report_unmatched(const struct acl *filter)
{
	struct str name = filter->name.len >= 0 ? filter->name : STR("resource");
	struct str principal = filter->principal.len >= 0 ? filter->principal : STR("any principal");
	struct str host = filter->host.len >= 0 ? filter->host : STR("any host");

	printable_line(stderr, "moldau: no ACL matches %s %.*s for %.*s from %.*s, so none was removed there",
		       filter->name.len >= 0 ? acl_resource_name(filter->resource) : "any", name.len, name.p,
		       principal.len, principal.p, host.len, host.p);
}

/*
 * A mistyped name among several would leave its access open, while the others' rows look like success. Operations are
 * not named singly, since --producer stands for some that an application rarely has. Their filters are adjacent.
 */
static void report_unmatched_subjects(const struct bindings *b, const struct delete_acls_response *r)
{
	bool has_match = false;

	for (int32_t i = 0; i < b->n && i < r->filter_results_n; i++) {
		has_match |= r->filter_results[i].matching_acls_n > 0;
		if (i + 1 < b->n && have_same_subject(&b->v[i], &b->v[i + 1]))
			continue;
		if (!has_match)
			report_unmatched(&b->v[i]);
		has_match = false;
	}
}

static int remove_acls(struct kc *k, const struct cli *c)
{
	struct bindings b = { .c = c, .filters = true };
	struct delete_acls_response r;
	int status = read_bindings(k, &b);

	if (status != CLI_OK)
		return status;
	if (b.v[0].resource == ACL_ANY && b.v[0].permission == ACL_ANY)
		return admin_command_usage("remove needs a resource or a principal", NULL);
	struct delete_acls_request q = { admin_command_alloc(k, (size_t)b.n, sizeof *q.filters), b.n };

	for (int32_t i = 0; i < b.n; i++)
		q.filters[i] = (struct delete_acls_request_delete_acls_filter){
			.resource_type_filter = b.v[i].resource, .resource_name_filter = b.v[i].name,
			.pattern_type_filter = b.v[i].pattern, .principal_filter = b.v[i].principal,
			.host_filter = b.v[i].host, .operation = b.v[i].operation, .permission_type = b.v[i].permission,
		};
	struct propagation propagation = begin_change(k, &b);

	status = admin_command_call(k, KC_ANY, KAFKA_DELETE_ACLS, &q, &r, "cannot remove ACLs");
	if (status != CLI_OK)
		return status;
	json_t *rows = json_array();

	for (int32_t i = 0; i < r.filter_results_n; i++) {
		const struct delete_acls_response_delete_acls_filter_result *result = &r.filter_results[i];

		if (result->error_code != 0 && status == CLI_OK)
			status = kc_refused("cannot remove ACLs", result->error_code, result->error_message);
		for (int32_t j = 0; j < result->matching_acls_n; j++) {
			const struct delete_acls_response_delete_acls_matching_acl *m = &result->matching_acls[j];

			if (m->error_code != 0) {
				status = kc_refused("cannot remove an ACL", m->error_code, m->error_message);
				continue;
			}
			acls_add_row(rows,
				     &(struct acl){ m->resource_type, m->pattern_type, m->operation, m->permission_type,
						    .name = m->resource_name, .principal = m->principal,
						    .host = m->host });
		}
	}
	if (status == CLI_OK && json_array_size(rows) == 0)
		cli_error("no ACL matches, so none was removed", NULL,
			  "One for a prefix needs --resource-pattern-type prefixed.");
	else if (status == CLI_OK)
		report_unmatched_subjects(&b, &r);
	if (status == CLI_OK || json_array_size(rows) > 0)
		admin_command_print(c, rows, columns);
	else
		json_decref(rows);
	return status == CLI_OK ? propagation_wait(&propagation) : status;
}

int cmd_acls(int argc, char **argv)
{
	static const struct cli_verb verbs[] = { { "list", 0, 0, "" }, { "add", 0, 0, "" }, { "remove", 0, 0, "" } };
	static int (*const run[])(struct kc *k, const struct cli *c) = { list_acls, add_acls, remove_acls };
	static const struct admin_command command = {
		"moldau acls",
		"moldau acls list|add|remove [OPTION]...\n\n"
		"  moldau acls add --allow-principal User:alice --producer --topic orders\n"
		"  moldau acls add --allow-principal User:bob --consumer --topic orders --group billing\n"
		"  moldau acls list --topic orders --resource-pattern-type match\n"
		"  moldau acls remove --allow-principal User:alice",
		options, verbs, sizeof verbs / sizeof *verbs, run,
	};

	return admin_command_run_for_access(&command, argc, argv);
}
