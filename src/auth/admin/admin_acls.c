/* admin_acls.c - DescribeAcls, CreateAcls and DeleteAcls; see admin.h. */
#include <stdlib.h>

#include "auth/admin/admin.h"
#include "base/minmax.h"
#include "base/search.h"
#include "wire/kafka_error.h"
#include "wire/wire.h"

#define DISABLED STR("No Authorizer is configured on the broker: set authorizer.class.name.")
#define TOO_MANY STR("The request changes too many ACLs at once.")
#define INVALID_FILTER STR("The filter has an unknown resource type, pattern type, operation or permission type.")
#define VALUE_MAX ((size_t)4 * AUTH_NAME_MAX)
#define COMPARISONS_MAX 20000000	/* of filters with ACLs in one request: a fraction of a second */
#define SEARCH_COMPARISONS 64		/* about those of the binary searches for one filter */

typedef struct delete_acls_response_delete_acls_filter_result filter_result;

/* A filter is an ACL in which ACL_ANY and null strings match everything. */
static bool is_valid_filter(const struct acl *f)
{
	return f->resource >= ACL_ANY && f->resource <= ACL_USER && f->pattern >= ACL_ANY &&
	       f->pattern <= ACL_PREFIXED &&
	       f->operation >= ACL_ANY && f->operation <= ACL_TWO_PHASE_COMMIT && f->permission >= ACL_ANY &&
	       f->permission <= ACL_ALLOW;
}

static bool matches_pattern(const struct acl *f, const struct acl *acl)
{
	if (f->pattern > ACL_MATCH && f->pattern != acl->pattern)
		return false;
	if (f->name.len < 0 || str_eq(f->name, acl->name))
		return true;
	if (f->pattern != ACL_MATCH)
		return false;
	if (acl->pattern == ACL_LITERAL)
		return str_is(acl->name, "*");
	return f->name.len >= acl->name.len && str_eq((struct str){ f->name.p, acl->name.len }, acl->name);
}

bool admin_acl_matches(const struct acl *f, const struct acl *acl)
{
	return (f->resource == ACL_ANY || f->resource == acl->resource) &&
	       (f->operation == ACL_ANY || f->operation == acl->operation) &&
	       (f->permission == ACL_ANY || f->permission == acl->permission) &&
	       (f->principal.len < 0 || str_eq(f->principal, acl->principal)) &&
	       (f->host.len < 0 || str_eq(f->host, acl->host)) && matches_pattern(f, acl);
}

void admin_describe_acls(struct admin *x, const struct describe_acls_request *q, struct describe_acls_response *r)
{
	const struct acl filter = {
		.resource = q->resource_type_filter, .pattern = q->pattern_type_filter, .name = q->resource_name_filter,
		.principal = q->principal_filter, .host = q->host_filter, .operation = q->operation,
		.permission = q->permission_type,
	};
	struct describe_acls_response_describe_acls_resource *resource = NULL;

	*r = (struct describe_acls_response){ .error_message = STR("") };
	if (!x->acls || !is_valid_filter(&filter)) {
		r->error_code = x->acls ? KAFKA_INVALID_REQUEST : KAFKA_SECURITY_DISABLED;
		r->error_message = x->acls ? INVALID_FILTER : DISABLED;
		return;
	}
	struct describe_acls_response_acl_description *next = admin_alloc(x, x->state->acls_n, sizeof *next);

	r->resources = admin_alloc(x, x->state->acls_n, sizeof *r->resources);
	for (uint32_t i = 0; i < x->state->acls_n; i++) {
		const struct acl *acl = x->state->acls[i];

		if (!admin_acl_matches(&filter, acl))
			continue;
		if (!resource || resource->resource_type != acl->resource || resource->pattern_type != acl->pattern ||
		    !str_eq(resource->resource_name, acl->name)) {
			resource = &r->resources[r->resources_n++];
			resource->resource_type = acl->resource;
			resource->pattern_type = acl->pattern;
			resource->resource_name = admin_copy(x, acl->name);
			resource->acls = next;
		}
		*next++ = (struct describe_acls_response_acl_description){
			.principal = admin_copy(x, acl->principal), .host = admin_copy(x, acl->host),
			.operation = acl->operation, .permission_type = acl->permission,
		};
		resource->acls_n++;
	}
}

/* Null: it is valid. */
static struct str check_new_acl(struct admin *x, struct acl *acl)
{
	if (acl->resource < ACL_TOPIC || acl->resource > ACL_USER)
		return STR("Invalid resourceType");
	if (acl->pattern != ACL_LITERAL && acl->pattern != ACL_PREFIXED)
		return STR("Invalid patternType");
	if (acl->operation < ACL_ALL || acl->operation > ACL_TWO_PHASE_COMMIT)
		return STR("Invalid operation");
	if (acl->permission != ACL_DENY && acl->permission != ACL_ALLOW)
		return STR("Invalid permissionType");
	if (acl->name.len <= 0)
		return STR("Resource name should not be empty");
	if (acl->name.len > AUTH_NAME_MAX || acl->principal.len > AUTH_NAME_MAX || acl->host.len > AUTH_NAME_MAX)
		return STR("A resource name, principal or host must be at most 1024 bytes long");
	if (acl->resource == ACL_CLUSTER && !str_is(acl->name, ACL_CLUSTER_NAME))
		return STR("The only valid name for the CLUSTER resource is " ACL_CLUSTER_NAME);
	if (acl->principal.len <= 0 || !memchr(acl->principal.p, ':', (size_t)acl->principal.len))
		return admin_message(x, "Could not parse principal from `", acl->principal,
				     "` (no colon is present separating the principal type from the principal name)");
	if (!network_parse(acl->host, &acl->network))
		return admin_message(x, "The host `", acl->host, "` is not *, an address or a range in CIDR form");
	return STR_NULL;
}

static void write_new_acls(struct admin *x, struct acl *v, uint32_t n)
{
	qsort(v, n, sizeof *v, auth_compare_acls);
	admin_begin_batch(x, AUTH_ACLS, n);
	for (uint32_t i = 0; i < n; i++) {
		uint32_t at = auth_seek_acl(x->state, &v[i]);
		char path[AUTH_PATH_MAX];
		struct buf value;

		if ((i > 0 && auth_compare_acls(&v[i - 1], &v[i]) == 0) ||
		    (at < x->state->acls_n && auth_compare_acls(x->state->acls[at], &v[i]) == 0))
			continue;
		buf_init(&value, VALUE_MAX);
		auth_encode_acl(x->crypto, &v[i], &value, path);
		admin_put(x, path, &value, NULL);
	}
}

void admin_create_acls(struct admin *x, const struct create_acls_request *q, struct create_acls_response *r)
{
	uint32_t n = (uint32_t)max(q->creations_n, 0), valid_n = 0;

	*r = (struct create_acls_response){ .results = admin_alloc(x, n, sizeof *r->results), .results_n = (int32_t)n };
	if (!x->acls || n > ADMIN_ENTRIES_MAX || x->state->acls_n + n > ADMIN_RECORDS_MAX) {
		admin_fail(KAFKA_CREATE_ACLS, r, x->acls ? KAFKA_POLICY_VIOLATION : KAFKA_SECURITY_DISABLED,
			   !x->acls ? DISABLED : n > ADMIN_ENTRIES_MAX ? TOO_MANY :
			   STR("A cluster can have at most 100000 ACLs."));
		return;
	}
	struct acl *valid = admin_alloc(x, n, sizeof *valid);

	for (uint32_t i = 0; i < n; i++) {
		const struct create_acls_request_acl_creation *c = &q->creations[i];

		valid[valid_n] = (struct acl){
			.resource = c->resource_type, .pattern = c->resource_pattern_type, .name = c->resource_name,
			.principal = c->principal, .host = c->host, .operation = c->operation,
			.permission = c->permission_type,
		};
		r->results[i].error_message = check_new_acl(x, &valid[valid_n]);
		if (r->results[i].error_message.len < 0)
			valid_n++;
		else
			r->results[i].error_code = KAFKA_INVALID_REQUEST;
	}
	if (valid_n > 0)
		write_new_acls(x, valid, valid_n);
}

struct acl_range {
	uint32_t first, end;
};

static int compare_resources(const struct acl *a, const struct acl *b)
{
	if (a->resource != b->resource)
		return a->resource - b->resource;
	return a->pattern != b->pattern ? a->pattern - b->pattern : str_cmp(a->name, b->name);
}

/* The ACLs that the filter may match. Those of one resource are adjacent, so a removal need not read all others. */
static struct acl_range find_candidates(const struct auth_state *s, const struct acl *filter)
{
	if (filter->resource == ACL_ANY || filter->pattern <= ACL_MATCH || filter->name.len < 0)
		return (struct acl_range){ 0, s->acls_n };
	return (struct acl_range){
		lower_bound(i, s->acls_n, compare_resources(s->acls[i], filter) < 0),
		lower_bound(i, s->acls_n, compare_resources(s->acls[i], filter) <= 0),
	};
}

static struct acl read_filter(const struct delete_acls_request_delete_acls_filter *f)
{
	return (struct acl){
		.resource = f->resource_type_filter,
		.pattern = f->pattern_type_filter,
		.name = f->resource_name_filter,
		.principal = f->principal_filter,
		.host = f->host_filter,
		.operation = f->operation,
		.permission = f->permission_type,
	};
}

static bool compares_too_much(const struct auth_state *s, const struct delete_acls_request *q)
{
	uint64_t comparisons = 0;

	for (int32_t i = 0; i < q->filters_n && comparisons <= COMPARISONS_MAX; i++) {
		const struct acl filter = read_filter(&q->filters[i]);
		struct acl_range range = find_candidates(s, &filter);

		comparisons += SEARCH_COMPARISONS + range.end - range.first;
	}
	return comparisons > COMPARISONS_MAX;
}

/* Marks the matches of one filter in `is_deleted`; *budget is how many more may be reported. */
static void apply_filter(struct admin *x, const struct acl *filter, bool *is_deleted, uint32_t *budget,
			 filter_result *r)
{
	const struct auth_state *s = x->state;
	struct acl_range range = find_candidates(s, filter);
	uint32_t n = 0;

	for (uint32_t i = range.first; i < range.end; i++)
		n += admin_acl_matches(filter, s->acls[i]);
	if (n > *budget) {
		r->error_code = KAFKA_POLICY_VIOLATION;
		r->error_message = TOO_MANY;
		return;
	}
	*budget -= n;
	r->matching_acls = admin_alloc(x, n, sizeof *r->matching_acls);
	for (uint32_t i = range.first; (uint32_t)r->matching_acls_n < n; i++) {
		const struct acl *acl = s->acls[i];

		if (!admin_acl_matches(filter, acl))
			continue;
		is_deleted[i] = true;
		r->matching_acls[r->matching_acls_n++] = (struct delete_acls_response_delete_acls_matching_acl){
			.error_message = STR_NULL, .resource_type = acl->resource, .pattern_type = acl->pattern,
			.resource_name = admin_copy(x, acl->name), .principal = admin_copy(x, acl->principal),
			.host = admin_copy(x, acl->host), .operation = acl->operation,
			.permission_type = acl->permission,
		};
	}
}

void admin_delete_acls(struct admin *x, const struct delete_acls_request *q, struct delete_acls_response *r)
{
	uint32_t n = (uint32_t)max(q->filters_n, 0), budget = ADMIN_ENTRIES_MAX;

	*r = (struct delete_acls_response){ .filter_results = admin_alloc(x, n, sizeof(filter_result)),
					    .filter_results_n = (int32_t)n };
	if (!x->acls || compares_too_much(x->state, q)) {
		admin_fail(KAFKA_DELETE_ACLS, r, x->acls ? KAFKA_POLICY_VIOLATION : KAFKA_SECURITY_DISABLED,
			   x->acls ? TOO_MANY : DISABLED);
		return;
	}
	bool *is_deleted = admin_alloc(x, x->state->acls_n, sizeof *is_deleted);

	for (uint32_t i = 0; i < n; i++) {
		const struct acl filter = read_filter(&q->filters[i]);

		r->filter_results[i].error_message = STR_NULL;
		if (is_valid_filter(&filter))
			apply_filter(x, &filter, is_deleted, &budget, &r->filter_results[i]);
		else
			r->filter_results[i] = (filter_result){ .error_code = KAFKA_INVALID_REQUEST,
								.error_message = INVALID_FILTER };
	}
	admin_begin_batch(x, AUTH_ACLS, ADMIN_ENTRIES_MAX - budget);
	for (uint32_t i = 0; i < x->state->acls_n; i++)
		if (is_deleted[i])
			admin_delete(x, &x->state->acls[i]->origin);
}
