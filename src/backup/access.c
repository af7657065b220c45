/*
 * access.c - makes a topic that is restored into a running cluster as closed as its original.
 *
 * The ACLs that the cluster has for the original's name count first, and then those of the point. If there are none and
 * that leaves the topic open to all, they may have been removed in order to delete it, so the points before are asked.
 * A take-back leaves the name's ACLs as they are, and only copies them for the kept topic.
 */
#include "auth/records.h"
#include "backup/steps.h"
#include "base/array.h"
#include "base/vector.h"
#include "wire/kafka_error.h"
#include "wire/kafka_gen.h"

#define ACLS_VERSION 2
#define EARLIER_POINTS 100
#define EARLIER_MS 3600000

struct rules {
	struct arena arena;
	struct create_acls_request request;	/* its array is owned */
	struct str original, name;
	uint32_t found;			/* ACLs of the original, also those that need no copy */
};

static bool applies_to(int8_t pattern, struct str resource, struct str topic)
{
	if (pattern == ACL_PREFIXED)
		return resource.len <= topic.len && str_eq(resource, (struct str){ topic.p, resource.len });
	return str_eq(resource, topic) || str_is(resource, "*");
}

static struct str copy_text(struct rules *rules, struct str text)
{
	char *copy = arena_alloc(&rules->arena, (size_t)text.len + 1);

	return copy && text.len > 0 ? (struct str){ memcpy(copy, text.p, (size_t)text.len), text.len } : STR("");
}

static void add_rule(struct rules *rules, const struct acl *acl, bool is_in_cluster)
{
	struct create_acls_request *q = &rules->request;

	if (acl->resource != ACL_TOPIC || !applies_to(acl->pattern, acl->name, rules->original))
		return;
	rules->found++;
	if (is_in_cluster && applies_to(acl->pattern, acl->name, rules->name))
		return;
	const struct create_acls_request_acl_creation creation = {
		.resource_type = ACL_TOPIC,
		.resource_name = rules->name,
		.resource_pattern_type = ACL_LITERAL,
		.principal = copy_text(rules, acl->principal),
		.host = copy_text(rules, acl->host),
		.operation = acl->operation,
		.permission_type = acl->permission,
	};

	vector_append(q->creations, q->creations_n, creation);
}

static bool add_rules_of_cluster(struct backup_restore *r, struct rules *rules)
{
	const struct describe_acls_request request = {
		.resource_type_filter = ACL_TOPIC,
		.resource_name_filter = STR_NULL,
		.pattern_type_filter = ACL_ANY,
		.principal_filter = STR_NULL,
		.host_filter = STR_NULL,
		.operation = ACL_ANY,
		.permission_type = ACL_ANY,
	};
	struct backup_source *s = &r->source;
	struct describe_acls_response response = { .error_code = KAFKA_NONE };
	int err = s->port->call(s->port->ctx, NULL, KAFKA_DESCRIBE_ACLS, ACLS_VERSION, &request, &response);

	if (err != OK || response.error_code != KAFKA_NONE)
		return restore_fail_call(s, STR("reading the ACLs"), err, response.error_code, response.error_message);
	for (const struct describe_acls_response_describe_acls_resource *e = response.resources;
	     e < array_end(response.resources, response.resources_n); e++) {
		if (applies_to(e->pattern_type, e->resource_name, rules->name) &&
		    !applies_to(e->pattern_type, e->resource_name, rules->original))
			restore_add_difference(
				r, "acls_of_new_name", "The ACLs for %.*s apply to %.*s, and not to its original.",
				e->resource_name.len, e->resource_name.p, rules->name.len, rules->name.p);
		for (int32_t i = 0; i < e->acls_n; i++)
			add_rule(rules,
				 &(struct acl){ .resource = e->resource_type,
						.pattern = e->pattern_type,
						.operation = e->acls[i].operation,
						.name = e->resource_name,
						.permission = e->acls[i].permission_type,
						.principal = e->acls[i].principal,
						.host = e->acls[i].host },
				 true);
	}
	return true;
}

static void add_rules_of_point(struct rules *rules, const struct backup_nodes *nodes)
{
	struct acl acl;

	for (int32_t i = 0; i < nodes->nodes_n; i++) {
		struct str path = nodes->nodes[i].path;

		if (str_skip_prefix(&path, "/acls/") && auth_decode_acl(nodes->nodes[i].value, &acl))
			add_rule(rules, &acl, false);
	}
}

static void add_rules_of_earlier_points(const struct backup_source *s, struct rules *rules)
{
	struct backup_source earlier = { .port = s->port, .id = s->id };
	int64_t later_ms = s->snapshot.time_ms;
	struct backup_nodes nodes;

	for (uint32_t i = s->snapshots.n, read = 0; i-- > 0 && rules->found == 0 && read < EARLIER_POINTS;) {
		struct tier_name name = s->snapshots.v[i].name;

		if (name.version >= s->name.version || !backup_name_is_point(name))
			continue;
		if (later_ms < s->snapshot.time_ms - EARLIER_MS)
			break;
		later_ms = backup_name_time_ms(name);
		read++;
		if (backup_load_snapshot(&earlier, name) &&
		    wire_decode(&wire_backup_nodes, 0, earlier.snapshot.nodes.p, (size_t)earlier.snapshot.nodes.len,
				&earlier.arena, &nodes) == OK)
			add_rules_of_point(rules, &nodes);
	}
	backup_source_release(&earlier);
}

static bool create_rules(struct backup_source *s, const struct create_acls_request *request)
{
	for (int64_t end_ms = restore_retry_end_ms(s);;) {
		struct create_acls_response response;
		struct create_acls_response_acl_creation_result result = { .error_code = KAFKA_NONE };
		int err = s->port->call(s->port->ctx, NULL, KAFKA_CREATE_ACLS, ACLS_VERSION, request, &response);

		for (int32_t i = 0; err == OK && i < response.results_n && result.error_code == KAFKA_NONE; i++)
			result = response.results[i];
		if (err == OK && result.error_code == KAFKA_NONE)
			return true;
		if (err != OK || !restore_is_passing(result.error_code) || restore_is_late(s, end_ms))
			return restore_fail_call(s, STR("creating the ACLs"), err, result.error_code,
						 result.error_message);
		backup_sleep(s, RETRY_MS);
	}
}

static bool plan_rules(struct backup_restore *r, const struct source_topic *topic, struct rules *rules)
{
	const char *origin = "that the cluster has for its original";

	if (!add_rules_of_cluster(r, rules))
		return false;
	if (rules->found == 0 && !r->takes_back) {
		origin = "that it had at the point";
		add_rules_of_point(rules, &r->nodes);
	}
	if (rules->found == 0 && !r->takes_back && r->target.allows_without_acl && topic->stored.deleted_ms > 0) {
		origin = "that were removed shortly before its deletion";
		add_rules_of_earlier_points(&r->source, rules);
	}
	if (rules->request.creations_n == 0)
		return true;
	restore_add_difference(r, "acls_created", "%.*s gets the ACLs %s: %d.", rules->name.len, rules->name.p, origin,
			       rules->request.creations_n);
	return true;
}

static bool copy_rules(struct backup_restore *r, const struct source_topic *topic, bool is_preview)
{
	struct rules rules = { .original = topic->stored.name,
			       .name = r->new_name ? str_of(r->new_name) : topic->stored.name };

	if (!r->target.enforces_acls)
		return true;
	arena_init(&rules.arena, BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
	bool ok = plan_rules(r, topic, &rules);

	if (ok && !is_preview && rules.request.creations_n > 0)
		ok = create_rules(&r->source, &rules.request);
	arena_release(&rules.arena);
	mem_free(rules.request.creations);
	return ok;
}

bool restore_topic_acls(struct backup_restore *r, const struct source_topic *topic)
{
	return copy_rules(r, topic, false);
}

bool restore_preview_acls(struct backup_restore *r, const struct source_topic *topic)
{
	return copy_rules(r, topic, true);
}
