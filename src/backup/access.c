/*
 * access.c - keeps a restore from giving clients access that the original had denied them.
 *
 * A single topic gets the ACLs that the cluster has for its original's name. ACLs are often removed together with
 * their topic, and those for a prefix or for all topics stay behind. So the point adds:
 *
 *   its Deny ACLs                  always
 *   its ACLs for exactly this name if the cluster has none, and no topic has the name
 *   all that apply to the name     if no ACL of the cluster applies, and no topic has the name or all may use it
 *
 * Allow ACLs come from the topic's last point, since an earlier one may have some that were revoked in between.
 *
 * ACLs may also have been removed just before the deletion, and so be missing from the last point. If no ACL for
 * exactly this name has been found, the points before are read.
 *
 * A point-in-time restore copies the name's ACLs for the kept topic. The point adds to them only if the records are
 * those of another topic than the present one, as when a producer has created a deleted topic again.
 */
#include <stdlib.h>
#include <string.h>

#include "auth/records.h"
#include "backup/steps.h"
#include "base/array.h"
#include "base/iso_time.h"
#include "base/mutant.h"
#include "base/strings.h"
#include "base/text.h"
#include "base/vector.h"
#include "wire/kafka_error.h"
#include "wire/kafka_gen.h"

#define ACLS_VERSION 2
#define EARLIER_POINTS 500		/* an hour in which changes of ACLs have caused a point every 7.5 s */
#define EARLIER_MS 3600000
#define DAMAGED_POINTS_MAX 10		/* that are passed over, from the newest on */
#define NAMED_MAX 20			/* of the users, and of the ACLs */
#define ACL_BYTES_MAX ((size_t)4 * AUTH_NAME_MAX)
#define NOBODY "Revoked:nobody"		/* no client has a principal of this type */

struct rules {
	struct arena arena;
	struct create_acls_request request;	/* its array is owned */
	struct str original, name;
	bool reads_backup;		/* or else only the cluster's ACLs are copied */
	uint32_t found;			/* ACLs of the original, also those that need no copy */
	uint32_t found_by_name;		/* those of them that are for exactly its name */
	struct acl *present;		/* the cluster's that apply to the new name; owned */
	uint32_t present_n;
};

enum taken {				/* which ACLs of a point a topic gets */
	TAKES_DENY,
	TAKES_DENY_AND_OWN,
	TAKES_ALL,
};

typedef struct backup_nodes_node node;

/* ---- later points ---- */

static bool is_later_point(const struct backup_source *s, uint32_t index)
{
	return backup_name_is_point(s->snapshots.v[index].name) && s->snapshots.v[index].name.version > s->name.version;
}

/* A store that fails must not pass for one that knows of no revocation. */
static bool load_point(struct backup_source *s, struct tier_name name, struct backup_source *ret, bool *ret_is_loaded)
{
	*ret_is_loaded = backup_load_snapshot(ret, name);
	return *ret_is_loaded || ret->is_snapshot_damaged || backup_fail(s, ret->hint, "%s", ret->error);
}

/* The newest intact point that is later than the loaded one, among the first `end` of the listing. */
static bool load_newest(struct backup_source *s, uint32_t end, struct backup_source *ret, bool *ret_is_loaded)
{
	*ret_is_loaded = false;
	for (uint32_t i = end, tried = 0; i-- > 0 && !*ret_is_loaded && tried < DAMAGED_POINTS_MAX;) {
		if (!is_later_point(s, i))
			continue;
		tried++;
		if (!load_point(s, s->snapshots.v[i].name, ret, ret_is_loaded))
			return false;
	}
	return true;
}

/*
 * A restored cluster continues the backup, and its points lack the users that it has yet to get. It has other producer
 * ids than the original, which is how a binary search finds where its points begin.
 */
static bool find_end_of_original(struct backup_source *s, uint32_t *ret_end)
{
	struct backup_source point = { .port = s->port, .id = s->id };
	uint32_t low = 0, high = s->snapshots.n;
	bool ok = true;

	while (ok && low < high) {
		uint32_t middle = low + (high - low) / 2;
		bool is_loaded;

		ok = load_newest(s, middle + 1, &point, &is_loaded);
		if (is_loaded && point.snapshot.producer_base != s->snapshot.producer_base)
			high = middle;
		else
			low = middle + 1;
	}
	backup_source_release(&point);
	*ret_end = low;
	return ok;
}

/* Into the arena of s, which outlives the later point. */
static bool copy_nodes(struct backup_source *s, const struct backup_source *later, struct backup_nodes *ret)
{
	size_t len = (size_t)later->snapshot.nodes.len;
	void *copy = arena_alloc(&s->arena, len + 1);

	if (copy && len > 0 &&
	    wire_decode(&wire_backup_nodes, 0, memcpy(copy, later->snapshot.nodes.p, len), len, &s->arena, ret) == OK)
		return true;
	return backup_fail(s, NULL, "the metadata of a later restore point is damaged");
}

/* In place of the newest point. *is_loaded false: no later point has the topic. */
static bool load_last_point(struct backup_source *s, const struct uuid *topic_id, struct backup_source *point,
			    bool *is_loaded)
{
	for (const struct source_topic *t = point->topics; t < array_end(point->topics, point->topics_n); t++) {
		const struct tier_name last = { (uint64_t)t->stored.last_sequence, (uint64_t)t->stored.last_random };

		if (!uuid_eq(&t->stored.id, topic_id))
			continue;
		/* A last point that is not named yet is the newest one. */
		if (t->stored.deleted_ms == 0 || last.version == 0)
			return true;
		if (last.version > s->name.version)
			return load_point(s, last, point, is_loaded);
	}
	*is_loaded = false;
	return true;
}

/* The nodes of the last point that has the topic, in the source's arena. */
static bool read_last_acls(struct backup_restore *r, const struct source_topic *topic, struct backup_nodes *ret)
{
	struct backup_source *s = &r->source, later = { .port = s->port, .id = s->id };
	bool is_last = r->restores_revoked || topic->stored.deleted_ms > 0, is_loaded;
	bool ok = load_newest(s, is_last ? 0 : s->snapshots.n, &later, &is_loaded);

	*ret = r->nodes;
	if (ok && is_loaded)
		ok = load_last_point(s, &topic->stored.id, &later, &is_loaded);
	if (ok && is_loaded)
		ok = copy_nodes(s, &later, ret);
	backup_source_release(&later);
	return ok;
}

/* ---- a single topic ---- */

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

static bool is_for_original_alone(const struct rules *rules, const struct acl *acl)
{
	return acl->pattern == ACL_LITERAL && str_eq(acl->name, rules->original);
}

static bool has_same_effect(const struct acl *a, const struct acl *b)
{
	if (a->operation != b->operation || a->permission != b->permission)
		return false;
	return str_eq(a->principal, b->principal) && str_eq(a->host, b->host);
}

/* From now on the ACL counts as one that applies to the new name. False: one with the same effect did already. */
static bool note_present(struct rules *rules, const struct acl *acl)
{
	struct acl kept = *acl;

	for (uint32_t i = 0; i < rules->present_n; i++)
		if (has_same_effect(&rules->present[i], acl))
			return false;
	kept.principal = copy_text(rules, acl->principal);
	kept.host = copy_text(rules, acl->host);
	vector_append(rules->present, rules->present_n, kept);
	return true;
}

static void add_rule(struct rules *rules, const struct acl *acl, bool is_in_cluster)
{
	struct create_acls_request *q = &rules->request;

	if (acl->resource != ACL_TOPIC || !applies_to(acl->pattern, acl->name, rules->original))
		return;
	rules->found++;
	rules->found_by_name += is_for_original_alone(rules, acl);
	if (!note_present(rules, acl))
		return;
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
				r, "acls_of_new_name", "The ACLs for %.*s apply to %.*s, but not to the original "
						       "topic.",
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

static bool is_taken(const struct rules *rules, const struct acl *acl, enum taken taken)
{
	if (taken == TAKES_ALL)
		return true;
	if (mutant(RESTORE_DROPS_DENY))
		return false;
	if (acl->permission == ACL_DENY)
		return true;
	return taken == TAKES_DENY_AND_OWN && is_for_original_alone(rules, acl);
}

static void add_rules_of_point(struct rules *rules, const struct backup_nodes *nodes, enum taken taken)
{
	struct acl acl;

	for (int32_t i = 0; i < nodes->nodes_n; i++) {
		struct str path = nodes->nodes[i].path;

		if (!str_skip_prefix(&path, "/acls/") || !auth_decode_acl(nodes->nodes[i].value, &acl))
			continue;
		if (is_taken(rules, &acl, taken))
			add_rule(rules, &acl, false);
	}
}

static void add_rules_of_earlier_points(const struct backup_source *s, struct rules *rules, enum taken taken)
{
	struct backup_source earlier = { .port = s->port, .id = s->id };
	int64_t later_ms = s->snapshot.time_ms;
	struct backup_nodes nodes;

	for (uint32_t i = s->snapshots.n, read = 0; i-- > 0 && rules->found_by_name == 0 && read < EARLIER_POINTS;) {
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
			add_rules_of_point(rules, &nodes, taken);
		if (rules->found > 0)
			taken = TAKES_DENY;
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

static bool choose_taken(struct backup_restore *r, const struct rules *rules, enum taken *ret)
{
	struct present_topic present = { .partitions = 0 };
	bool is_copy = !str_eq(rules->name, rules->original);

	*ret = TAKES_DENY;
	if (rules->found_by_name > 0)
		return true;
	/* The topic would be open to all, so an Allow ACL keeps the others out. */
	if (rules->found == 0 && r->target.allows_without_acl) {
		*ret = TAKES_ALL;
		return true;
	}
	if (is_copy && !restore_find_present(r, &present))
		return false;
	/* An Allow ACL that is missing from a name in use was revoked, and must not come back with the records. */
	if (r->takes_back || present.partitions > 0)
		return true;
	*ret = rules->found == 0 ? TAKES_ALL : TAKES_DENY_AND_OWN;
	return true;
}

static bool add_rules_of_backup(struct backup_restore *r, const struct source_topic *topic, struct rules *rules)
{
	struct backup_nodes last = { .nodes_n = 0 };
	enum taken taken;

	if (!choose_taken(r, rules, &taken))
		return false;
	if (taken != TAKES_DENY && !read_last_acls(r, topic, &last))
		return false;
	add_rules_of_point(rules, &last, taken);
	bool is_open = rules->found == 0 && r->target.allows_without_acl;

	add_rules_of_point(rules, &r->nodes, is_open ? TAKES_ALL : TAKES_DENY);
	if (topic->stored.deleted_ms == 0)
		return true;
	/* Only what keeps clients out comes back from there. Without any ACL, a topic may be open or closed to all. */
	if (rules->found > 0)
		add_rules_of_earlier_points(&r->source, rules, TAKES_DENY);
	else if (r->target.allows_without_acl)
		add_rules_of_earlier_points(&r->source, rules, TAKES_ALL);
	return true;
}

static bool plan_rules(struct backup_restore *r, const struct source_topic *topic, struct rules *rules)
{
	if (!add_rules_of_cluster(r, rules))
		return false;
	int32_t copied = rules->request.creations_n;

	if (rules->reads_backup && !add_rules_of_backup(r, topic, rules))
		return false;
	if (copied > 0)
		restore_add_difference(r, "acls_created",
				       "ACLs that %.*s gets from the current ACLs of the original topic: %d.",
				       rules->name.len, rules->name.p, copied);
	if (rules->request.creations_n > copied)
		restore_add_difference(r, "acls_created", "ACLs that %.*s gets from the backup, although they have "
							  "since been removed: %d.",
				       rules->name.len, rules->name.p, rules->request.creations_n - copied);
	return true;
}

static bool give_rules(struct backup_restore *r, const struct source_topic *topic, struct rules rules, bool is_preview)
{
	rules.original = topic->stored.name;
	arena_init(&rules.arena, BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
	bool ok = plan_rules(r, topic, &rules);

	if (ok && !is_preview && rules.request.creations_n > 0)
		ok = create_rules(&r->source, &rules.request);
	arena_release(&rules.arena);
	mem_free(rules.request.creations);
	mem_free(rules.present);
	return ok;
}

static bool copy_rules(struct backup_restore *r, const struct source_topic *topic, bool is_preview)
{
	struct str name = r->new_name ? str_of(r->new_name) : topic->stored.name;
	struct present_topic present;

	if (!r->target.enforces_acls)
		return true;
	if (!give_rules(r, topic, (struct rules){ .name = name, .reads_backup = !r->takes_back }, is_preview))
		return false;
	if (!r->takes_back || mutant(EXCHANGE_DROPS_DENY))
		return true;
	if (!restore_find_present(r, &present))
		return false;
	/* Whoever may read this topic now has been able to read these records all along. */
	if (uuid_eq(&present.id, &topic->stored.id))
		return true;
	return give_rules(r, topic, (struct rules){ .name = topic->stored.name, .reads_backup = true }, is_preview);
}

bool restore_topic_acls(struct backup_restore *r, const struct source_topic *topic)
{
	return copy_rules(r, topic, false);
}

bool restore_preview_acls(struct backup_restore *r, const struct source_topic *topic)
{
	return copy_rules(r, topic, true);
}

/* ---- the whole cluster ---- */

/*
 * A point has the users and ACLs of its time, including a password that has leaked and was replaced since. The newest
 * point knows that. It cannot simply take the earlier one's place, because an attack is one reason to go back, and
 * the attacker's users would be in it. So a restored cluster grants only what both points grant:
 *
 *   a user        if the newest point has the same credentials
 *   an Allow ACL  if the newest point has it too
 *   a Deny ACL    if either point has it
 *
 * Where a resource without ACLs is open to all, leaving out its last ACL would open it. It then gets one for nobody.
 */

/* A node's path follows from its value. */
static int compare_values(const void *a, const void *b)
{
	return str_cmp(str_of_bytes(((const node *)a)->value), str_of_bytes(((const node *)b)->value));
}

static void sort_nodes(struct backup_nodes *set)
{
	if (set->nodes_n > 1)
		qsort(set->nodes, (size_t)set->nodes_n, sizeof *set->nodes, compare_values);
}

static bool contains(const struct backup_nodes *sorted, const node *wanted)
{
	return sorted->nodes_n > 0 &&
	       bsearch(wanted, sorted->nodes, (size_t)sorted->nodes_n, sizeof *wanted, compare_values) != NULL;
}

static bool decode_acl(const node *n, struct acl *ret)
{
	return str_has_prefix(n->path, STR("/acls/")) && auth_decode_acl(n->value, ret);
}

/* Returns the number of those that are left out. */
static int32_t omit_users(struct backup_restore *r, struct backup_nodes *later)
{
	int32_t kept = 0, omitted = 0;
	struct auth_user user;

	sort_nodes(later);
	for (const node *n = r->users.nodes; n < array_end(r->users.nodes, r->users.nodes_n); n++) {
		if (contains(later, n)) {
			r->users.nodes[kept++] = *n;
			continue;
		}
		if (++omitted <= NAMED_MAX && auth_decode_user(n->value, &user))
			restore_add_difference(r, "user_revoked",
					       "The user %.*s is not restored, because it was deleted or got another "
					       "password after the restore point.",
					       TEXT_STR(user.name));
	}
	r->users.nodes_n = kept;
	r->source.snapshot.users -= omitted;	/* the rest of that count lacks the key */
	return omitted;
}

static int32_t compare_users(struct backup_restore *r, struct backup_source *later)
{
	struct backup_nodes users;

	if (r->users.nodes_n == 0)
		return 0;
	if (backup_decrypt_users(later, r->key, &users) && users.nodes_n == later->snapshot.users)
		return omit_users(r, &users);
	restore_add_difference(r, "revocations_unknown",
			       "The users of later restore points cannot be decrypted with this backup.secrets.key, so "
			       "passwords that were revoked after the restore point work again. Revoke them again.");
	return 0;
}

static bool is_closed_without_acls(const struct backup_target *target)
{
	return target->enforces_acls && !target->allows_without_acl;
}

static bool has_same_resource(const struct acl *a, const struct acl *b)
{
	return a->resource == b->resource && a->pattern == b->pattern && str_eq(a->name, b->name);
}

/* The broker derives the path again, and a broker without security has no hash function. */
static void skip_hash(enum digest digest, struct bytes data, uint8_t *ret)
{
	(void)data;
	memset(ret, 0, (size_t)digest_bytes(digest));
}

/* Adds an ACL for nobody to the resource of a revoked one. */
static bool keep_closed(struct backup_source *s, const node *revoked, struct backup_nodes *kept)
{
	static const struct crypto crypto = { .hash = skip_hash };
	char path[AUTH_PATH_MAX];
	struct buf value;
	struct acl acl;

	if (!revoked || !decode_acl(revoked, &acl))
		return true;
	acl.principal = STR(NOBODY);
	buf_init(&value, ACL_BYTES_MAX);
	auth_encode_acl(&crypto, &acl, &value, path);
	uint8_t *copy = arena_alloc(&s->arena, value.len);

	if (copy)
		kept->nodes[kept->nodes_n++] =
			(node){ revoked->path, { memcpy(copy, value.p, value.len), (int32_t)value.len } };
	buf_release(&value);
	return copy != NULL;
}

/* Values begin with the resource, so the ACLs of one resource follow each other. False: the arena is full. */
static bool omit_allows(struct backup_restore *r, const struct backup_nodes *later, struct backup_nodes *kept,
			int32_t *ret_omitted)
{
	const node *unguarded = NULL;	/* revoked, and its resource has kept no ACL so far */
	struct acl acl, previous = { .resource = 0 };

	for (const node *n = r->nodes.nodes; n < array_end(r->nodes.nodes, r->nodes.nodes_n); n++) {
		if (!decode_acl(n, &acl)) {
			kept->nodes[kept->nodes_n++] = *n;
			continue;
		}
		if (!has_same_resource(&acl, &previous)) {
			if (!keep_closed(&r->source, unguarded, kept))
				return false;
			unguarded = is_closed_without_acls(&r->target) ? NULL : n;
		}
		previous = acl;
		if (acl.permission == ACL_DENY || contains(later, n)) {
			kept->nodes[kept->nodes_n++] = *n;
			unguarded = NULL;
		} else if (++*ret_omitted <= NAMED_MAX) {
			restore_add_difference(r, "acl_revoked",
					       "An Allow ACL of %.*s for %.*s%s is not restored, because it was "
					       "removed after the restore point.",
					       TEXT_STR(acl.principal), TEXT_STR(acl.name),
					       acl.pattern == ACL_PREFIXED ? "*" : "");
		}
	}
	return keep_closed(&r->source, unguarded, kept);
}

static void add_denies(struct backup_restore *r, const struct backup_nodes *later, struct backup_nodes *kept)
{
	int32_t before = kept->nodes_n;
	struct acl acl;

	for (const node *n = later->nodes; n < array_end(later->nodes, later->nodes_n); n++)
		if (decode_acl(n, &acl) && acl.permission == ACL_DENY && !contains(&r->nodes, n))
			kept->nodes[kept->nodes_n++] = *n;
	if (kept->nodes_n > before)
		restore_add_difference(r, "denies_added",
				       "Deny ACLs that were added after the restore point, and are restored too: %d.",
				       kept->nodes_n - before);
}

static bool compare_acls(struct backup_restore *r, const struct backup_source *point, int32_t *ret_omitted)
{
	struct backup_source *s = &r->source;
	struct backup_nodes later = { .nodes_n = 0 };

	if (!copy_nodes(s, point, &later))
		return false;
	size_t room = (size_t)r->nodes.nodes_n + (size_t)later.nodes_n + 1;
	struct backup_nodes kept = { .nodes = arena_array(&s->arena, room, sizeof *kept.nodes) };

	sort_nodes(&r->nodes);
	sort_nodes(&later);
	if (!kept.nodes || !omit_allows(r, &later, &kept, ret_omitted))
		return backup_fail(s, NULL, "the backup's metadata is too large");
	add_denies(r, &later, &kept);
	r->nodes = kept;
	return true;
}

static bool grants_access(const struct backup_restore *r)
{
	struct acl acl;

	for (int32_t i = 0; i < r->nodes.nodes_n; i++)
		if (decode_acl(&r->nodes.nodes[i], &acl))
			return true;
	return r->users.nodes_n > 0;
}

static void note_last_knowledge(struct backup_restore *r, const struct backup_source *point)
{
	int64_t time_ms = point->complete_ms > point->snapshot.time_ms ? point->complete_ms : point->snapshot.time_ms;
	char time[ISO_TIME_BYTES];

	if (grants_access(r))
		restore_add_difference(r, "revocations_unknown",
				       "Passwords and ACLs that were revoked after %s work again. Revoke them again.",
				       iso_time_format(time_ms, 3, time) ? time : "the restore point");
}

static bool compare_access(struct backup_restore *r, struct backup_source *later)
{
	int32_t users = compare_users(r, later), acls = 0;

	if (!r->was_finished && !compare_acls(r, later, &acls))
		return false;
	if (users + acls > 0)
		restore_add_difference(r, "access_revoked",
				       "Revoked after the restore point, and left out: users %d, Allow ACLs %d. Create "
				       "those that are still needed, or restore with --restore-revoked-access.",
				       users, acls);
	return true;
}

bool restore_omit_revoked(struct backup_restore *r)
{
	struct backup_source *s = &r->source, later = { .port = s->port, .id = s->id };
	uint32_t end = r->restores_revoked ? 0 : s->snapshots.n;
	bool is_loaded;

	if (r->was_finished && end > 0 && !find_end_of_original(s, &end))
		return false;
	bool ok = load_newest(s, end, &later, &is_loaded);

	if (ok && is_loaded)
		ok = compare_access(r, &later);
	if (ok)
		note_last_knowledge(r, is_loaded ? &later : s);
	backup_source_release(&later);
	return ok;
}

/* ---- the brokers' settings ---- */

static bool has_acls(const struct backup_nodes *nodes)
{
	for (int32_t i = 0; i < nodes->nodes_n; i++) {
		struct str path = nodes->nodes[i].path;

		if (str_skip_prefix(&path, "/acls/"))
			return true;
	}
	return false;
}

enum restore_opening restore_find_opening(struct backup_restore *r)
{
	struct bytes stored = r->source.snapshot.security;
	struct backup_security original;

	/* A dry run may have no cluster. */
	if (!r->target.is_known)
		return OPENING_NONE;
	/* A cluster's own topic is as open as the operator has made all its others. */
	if (r->topic && uuid_eq(&r->source.id, &r->target.backup_id))
		return OPENING_NONE;
	/* Of an older point, only the ACLs are known. */
	if (stored.len <= 0 ||
	    wire_decode(&wire_backup_security, 0, stored.p, (size_t)stored.len, &r->source.arena, &original) != OK)
		original = (struct backup_security){ .enforces_acls = has_acls(&r->nodes),
						     .allows_without_acl = true,
						     .accepts_anonymous = true };
	if (r->target.accepts_anonymous && !original.accepts_anonymous)
		return OPENING_NO_AUTHENTICATION;
	if (!original.enforces_acls)
		return OPENING_NONE;
	if (original.allows_without_acl && !has_acls(&r->nodes))
		return OPENING_NONE;
	if (!r->target.enforces_acls)
		return OPENING_NO_AUTHORIZER;
	if (r->target.allows_without_acl && !original.allows_without_acl)
		return OPENING_ALLOWS_WITHOUT_ACL;
	return OPENING_NONE;
}

bool restore_check_access(struct backup_restore *r)
{
	enum restore_opening opening = restore_find_opening(r);

	if (opening == OPENING_NONE || r->accepts_open_access)
		return true;
	if (mutant(RESTORE_OPENS_ACCESS))
		return true;
	if (opening == OPENING_NO_AUTHENTICATION)
		return backup_fail(&r->source, "Require SASL or client certificates, or add --accept-open-access.",
				   "the original required authentication, and a listener of these brokers does not");
	if (opening == OPENING_NO_AUTHORIZER)
		return backup_fail(&r->source, "Set authorizer.class.name on the brokers, or add --accept-open-access.",
				   "the original enforced ACLs, and these brokers have no authorizer");
	return backup_fail(&r->source, "Set it to false on every broker, or add --accept-open-access.",
			   "allow.everyone.if.no.acl.found is true here, and was false in the original");
}
