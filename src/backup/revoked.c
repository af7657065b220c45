/*
 * revoked.c - keeps the restore of an earlier point from letting in clients that were shut out after it. See steps.h.
 *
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
#include <stdlib.h>

#include "auth/records.h"
#include "backup/steps.h"
#include "base/array.h"
#include "base/iso_time.h"
#include "base/strings.h"
#include "base/text.h"
#include "wire/kafka_gen.h"

#define DAMAGED_POINTS_MAX 10		/* that are passed over, from the newest on */
#define NAMED_MAX 20			/* of the users, and of the ACLs */
#define ACL_BYTES_MAX ((size_t)4 * AUTH_NAME_MAX)
#define NOBODY "Revoked:nobody"		/* no client has a principal of this type */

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

/* ---- sets of nodes. A node's path follows from its value. ---- */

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

/* ---- users ---- */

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

/* ---- ACLs ---- */

static bool is_closed_without_acls(const struct backup_target *target)
{
	return target->enforces_acls && !target->allows_without_acl;
}

static bool has_same_resource(const struct acl *a, const struct acl *b)
{
	return a->resource == b->resource && a->pattern == b->pattern && str_eq(a->name, b->name);
}

/* Adds an ACL for nobody to the resource of a revoked one. */
static bool keep_closed(struct backup_source *s, const node *revoked, struct backup_nodes *kept)
{
	char path[AUTH_PATH_MAX];
	struct buf value;
	struct acl acl;

	if (!revoked || !decode_acl(revoked, &acl))
		return true;
	acl.principal = STR(NOBODY);
	buf_init(&value, ACL_BYTES_MAX);
	auth_encode_acl(s->port->crypto, &acl, &value, path);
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
	struct backup_nodes later;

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

/* ---- the whole ---- */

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

/* ---- a single topic ---- */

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

bool restore_read_last_acls(struct backup_restore *r, const struct source_topic *topic, struct backup_nodes *ret)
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
