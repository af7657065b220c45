/* plan_owned.c - whose ACL it is, and what exists under a file's "owns" without being declared. See plan.h. */
#include <ctype.h>

#include "auth/state.h"
#include "base/strings.h"
#include "base/text.h"
#include "tools/apply/plan.h"
#include "wire/topic_name.h"

/* ---- what a rollback leaves ---- */

/* Of "orders-before-restore" or "orders-before-restore-2". Null for another name. */
static struct str strip_kept_suffix(struct str name)
{
	const struct str suffix = STR(TOPIC_KEPT_SUFFIX);
	int32_t len = name.len;

	while (len > 0 && isdigit((unsigned char)name.p[len - 1]))
		len--;
	if (len < name.len && (len == 0 || name.p[--len] != '-'))
		return STR_NULL;
	if (len <= suffix.len || !str_eq((struct str){ name.p + len - suffix.len, suffix.len }, suffix))
		return STR_NULL;
	return (struct str){ name.p, len - suffix.len };
}

/* The topic whose rollback has kept this one. Null: it is no such copy, or the files have taken it over. */
static struct str find_original(const struct spec *spec, const struct live *live, struct str name)
{
	if (pool_find_named(spec->topics, spec->topics_n, name))
		return STR_NULL;
	for (int32_t i = 0; i < live->copies_n; i++)
		if (live->copies[i].is_kept && str_eq(live->copies[i].name, name))
			return live->copies[i].original;
	return strip_kept_suffix(name);
}

static struct str find_original_of_acl(const struct plan *plan, const struct acl *acl)
{
	if (acl->resource != ACL_TOPIC || acl->pattern != ACL_LITERAL)
		return STR_NULL;
	return find_original(plan->spec, plan->live, acl->name);
}

static bool applies_to(const struct acl *acl, struct str name)
{
	if (acl->pattern == ACL_PREFIXED)
		return str_has_prefix(name, acl->name);
	return str_eq(acl->name, name) || str_is(acl->name, "*");
}

static bool is_granted_on(const struct spec *spec, const struct acl *copied, struct str topic)
{
	for (int32_t i = 0; i < spec->acls_n; i++) {
		struct acl declared = spec->acls[i].acl;

		if (!applies_to(&declared, topic))
			continue;
		declared.pattern = copied->pattern;
		declared.name = copied->name;
		if (auth_compare_acls(&declared, copied) == 0)
			return true;
	}
	return false;
}

/*
 * A copy that is restored under another name gets the original's ACLs too. That name may be another team's, which may
 * grant the same access itself. So the files do not own such a copy, but do not remove its Denies either.
 */
static bool is_deny_on_copy(const struct plan *plan, const struct acl *acl)
{
	if (acl->resource != ACL_TOPIC || acl->pattern != ACL_LITERAL || acl->permission != ACL_DENY)
		return false;
	for (int32_t i = 0; i < plan->live->copies_n; i++)
		if (str_eq(plan->live->copies[i].name, acl->name))
			return !pool_find_named(plan->spec->topics, plan->spec->topics_n, acl->name);
	return false;
}

bool plan_repeat_on_copy(const struct plan *plan, const struct change *change, const struct live_copy *copy,
			 struct acl *ret)
{
	const struct spec *spec = plan->spec;
	const struct live *live = plan->live;

	if (change->acl->resource != ACL_TOPIC || !applies_to(change->acl, copy->original))
		return false;
	if (pool_find_named(spec->topics, spec->topics_n, copy->name))
		return false;
	*ret = *change->acl;
	ret->pattern = ACL_LITERAL;
	ret->name = copy->name;
	bool exists = pool_find(ret, live->acls, live->acls_n, sizeof *live->acls, auth_compare_acls) != NULL;

	if (is_granted_on(spec, ret, copy->name))
		return false;
	if (change->kind == CHANGE_ADD_ACL)
		return !exists;
	return exists && !is_granted_on(spec, ret, copy->original);
}

/*
 * A rollback copies the topic's ACLs to the topic that it keeps, and no file declares those. Removing a Deny there
 * would expose the records. An Allow lasts while the files grant it on the original, so a revocation covers both.
 */
static bool was_copied_by_rollback(struct plan *plan, const struct acl *acl)
{
	struct str original = find_original_of_acl(plan, acl);

	if (original.len < 0)
		return false;
	if (acl->permission == ACL_DENY)
		return true;
	if (!is_granted_on(plan->spec, acl, original))
		return false;
	diagnose(&plan->warnings, (struct place){ 0 },
		 "%.*s keeps its access to %.*s, which a rollback has left; delete that topic and its ACLs, or "
		 "declare it",
		 TEXT_STR(acl->principal), TEXT_STR(acl->name));
	return true;
}

/* ---- ACLs ---- */

/* Whether it allows more than to look at names and settings. */
static bool is_powerful(const struct acl *acl)
{
	if (acl->permission != ACL_ALLOW || acl->operation == ACL_IDEMPOTENT_WRITE)
		return false;
	return acl->operation != ACL_DESCRIBE && acl->operation != ACL_DESCRIBE_CONFIGS;
}

/* It is not the file's to remove, but a reader whom the owner knows nothing of is what a drift check looks for. */
static void warn_of_wider_acl(struct plan *plan, const struct spec_owner *owner, const struct acl *acl)
{
	if (acl->resource != ACL_TOPIC || !is_powerful(acl))
		return;
	for (int32_t i = 0; i < owner->patterns_n; i++) {
		if (!applies_to(acl, owner->patterns[i].name))
			continue;
		diagnose(&plan->warnings, owner->place, "%.*s has access to this file's topics through a wider ACL: %s",
			 TEXT_STR(acl->principal), impact_describe_acl(plan->arena, acl));
		return;
	}
}

/* The topic that a rollback has kept belongs to the original's owner, whatever its name. */
static bool owns_resource(const struct plan *plan, const struct spec_owner *owner, const struct acl *acl)
{
	if (spec_owns_acl(owner, acl))
		return true;
	struct str original = find_original_of_acl(plan, acl);

	return original.len >= 0 && spec_owns_name(owner, original);
}

static enum acl_claim claim_by_resource(struct plan *plan, const struct acl *acl, struct str user,
					struct place *ret_place)
{
	enum acl_claim claim = ACL_FOREIGN;

	for (int32_t i = 0; i < plan->spec->owners_n; i++) {
		const struct spec_owner *owner = &plan->spec->owners[i];

		if (!owns_resource(plan, owner, acl)) {
			warn_of_wider_acl(plan, owner, acl);
			continue;
		}
		const struct spec_entry *named =
			user.len < 0 ? NULL : pool_find_named(owner->users, owner->users_n, user);

		*ret_place = named ? named->place : owner->place;
		if (named)
			return ACL_REVOKED;
		claim = ACL_UNDECLARED;
	}
	return claim;
}

/* No other team can have granted an owned user the cluster or all names, so only its own drift check finds that. */
static enum acl_claim claim_by_owned_user(struct plan *plan, const struct acl *acl, const struct spec_user *user,
					  struct place *ret_place)
{
	bool is_global = acl->resource == ACL_CLUSTER || (acl->pattern == ACL_LITERAL && str_is(acl->name, "*"));

	*ret_place = user->entry.place;
	if (is_global && is_powerful(acl))
		return ACL_UNDECLARED;
	if (user->entry.is_absent && acl->permission == ACL_ALLOW)
		diagnose(&plan->warnings, user->entry.place, "%s keeps an ACL that another owner has to revoke: %s",
			 user->entry.name.p, impact_describe_acl(plan->arena, acl));
	return ACL_FOREIGN;
}

enum acl_claim plan_claim_acl(struct plan *plan, const struct acl *acl, struct place *ret_place)
{
	struct str name = spec_name_principal(acl->principal);

	if (was_copied_by_rollback(plan, acl) || is_deny_on_copy(plan, acl))
		return ACL_FOREIGN;
	if (name.len < 0)
		return claim_by_resource(plan, acl, STR_NULL, ret_place);
	const struct spec_user *user = pool_find_named(plan->spec->users, plan->spec->users_n, name);

	if (user && !user->is_bounded) {
		*ret_place = user->entry.place;
		return ACL_REVOKED;
	}
	enum acl_claim claim = claim_by_resource(plan, acl, name, ret_place);

	return user && claim == ACL_FOREIGN ? claim_by_owned_user(plan, acl, user, ret_place) : claim;
}

/* ---- topics, subjects and users ---- */

/* Kafka Streams and Connect create their own topics, and the serializers register the subjects of those. */
static bool belongs_to_application(const struct spec *spec, struct str name)
{
	for (int32_t i = 0; i < spec->application_prefixes_n; i++)
		if (str_has_prefix(name, spec->application_prefixes[i]))
			return true;
	return false;
}

static bool is_undeclared_topic(const struct spec *spec, const struct live *live, struct str name)
{
	if (pool_find_named(spec->topics, spec->topics_n, name) || plan_is_services_topic(name))
		return false;
	return !belongs_to_application(spec, name) && find_original(spec, live, name).len < 0;
}

static bool is_undeclared_subject(const struct spec *spec, struct str name)
{
	return !pool_find_named(spec->subjects, spec->subjects_n, name) && !belongs_to_application(spec, name);
}

static void report_undeclared(struct plan *plan, enum change_kind kind, enum change_owner owner, struct str name)
{
	const struct spec_owner *claimant =
		owner == OWNER_SUBJECT ? spec_find_subject_owner(plan->spec, name) : spec_find_owner(plan->spec, name);

	pool_push(plan->arena, plan->undeclared, plan->undeclared_n,
		  (struct change){ .kind = kind, .action = ACTION_REMOVE, .owner = owner, .name = name,
				   .place = claimant->place });
}

void plan_undeclared(struct plan *plan)
{
	const struct live *live = plan->live;

	for (int32_t i = 0; i < live->owned_topics.n; i++)
		if (is_undeclared_topic(plan->spec, live, live->owned_topics.v[i]))
			report_undeclared(plan, CHANGE_DELETE_TOPIC, OWNER_TOPIC, live->owned_topics.v[i]);
	for (int32_t i = 0; i < live->owned_subjects.n; i++)
		if (is_undeclared_subject(plan->spec, live->owned_subjects.v[i]))
			report_undeclared(plan, CHANGE_DELETE_SUBJECT, OWNER_SUBJECT, live->owned_subjects.v[i]);
	for (int32_t i = 0; i < live->owned_users.n; i++)
		if (!pool_find_named(plan->spec->users, plan->spec->users_n, live->owned_users.v[i]))
			report_undeclared(plan, CHANGE_DELETE_USER, OWNER_USER, live->owned_users.v[i]);
}

static bool may_hide_undeclared(const struct plan *plan, const struct acl *deny)
{
	if (deny->pattern == ACL_PREFIXED)
		return !belongs_to_application(plan->spec, deny->name);
	return is_undeclared_topic(plan->spec, plan->live, deny->name);
}

/* A declared topic can have undeclared subjects too. The topic that a rollback has kept has none. */
bool plan_may_hide_subjects(const struct spec *spec, const struct live *live, const struct acl *deny)
{
	if (deny->operation != ACL_ALL && deny->operation != ACL_READ)
		return false;
	if (belongs_to_application(spec, deny->name))
		return false;
	return deny->pattern == ACL_PREFIXED || find_original(spec, live, deny->name).len < 0;
}

static void report_hidden(struct plan *plan, const struct acl *deny, const char *what, const char *operation)
{
	diagnose(&plan->errors, spec_find_owner(plan->spec, deny->name)->place,
		 "cannot look for undeclared %s, because %.*s has \"%s\"; log in as another user, "
		 "or deny only other operations than %s (--only access can change the ACL)",
		 what, TEXT_STR(deny->principal), impact_describe_acl(plan->arena, deny), operation);
}

void plan_check_hidden(struct plan *plan)
{
	const struct live *live = plan->live;

	for (int32_t i = 0; i < live->hiding_topics.n; i++)
		if (may_hide_undeclared(plan, &live->hiding_topics.v[i]))
			report_hidden(plan, &live->hiding_topics.v[i], "topics", "Describe");
	for (int32_t i = 0; i < live->hiding_subjects.n; i++)
		report_hidden(plan, &live->hiding_subjects.v[i], "subjects", "Read");
}

void plan_prune(struct spec *spec, const struct live *live)
{
	struct plan found = { .arena = spec->errors.arena, .spec = spec, .live = live };

	plan_undeclared(&found);
	for (int32_t i = 0; i < found.undeclared_n; i++) {
		const struct change *change = &found.undeclared[i];
		const struct spec_entry entry = { pool_copy(found.arena, change->name), change->place, true };

		if (change->owner == OWNER_TOPIC)
			pool_push(found.arena, spec->topics, spec->topics_n, (struct spec_topic){ .entry = entry });
		else if (change->owner == OWNER_USER)
			pool_push(found.arena, spec->users, spec->users_n,
				  (struct spec_user){ .entry = entry, .is_bounded = true });
		else
			pool_push(found.arena, spec->subjects, spec->subjects_n,
				  (struct spec_subject){ .entry = entry });
	}
	pool_sort_named(spec->topics, spec->topics_n);
	pool_sort_named(spec->subjects, spec->subjects_n);
	pool_sort_named(spec->users, spec->users_n);
	spec->prunes = true;
}
