/* plan_access.c - the changes of ACLs, passwords and quotas. See plan.h. */
#include "auth/authorizer.h"
#include "auth/entry_check.h"
#include "auth/state.h"
#include "base/strings.h"
#include "base/text.h"
#include "tools/apply/plan.h"

#define ENTITY_BYTES (3 * AUTH_NAME_MAX)

static const struct spec_user *find_user(const struct plan *plan, struct str name)
{
	return pool_find_named(plan->spec->users, plan->spec->users_n, name);
}

/* Other principals than users keep their type. */
static struct str name_principal(const struct acl *acl)
{
	struct str name = acl->principal;

	(void)str_skip_prefix(&name, "User:");
	return name;
}

/* ---- ACLs ---- */

/*
 * PLAN-ORDER: a new Deny comes before the Allows that it restricts, and an old Deny goes after the old Allows. The
 * cluster's own ACLs decide whether the caller can go on, so they are added first and removed last. They apply to no
 * other resource, and so have an order of their own.
 */
static int32_t rank_acl(enum change_kind kind, const struct acl *acl)
{
	int32_t rank = (acl->resource == ACL_CLUSTER ? 0 : 2) + (acl->permission == ACL_DENY ? 0 : 1);

	return kind == CHANGE_ADD_ACL ? rank : -rank;
}

static struct change make_acl_change(struct plan *plan, enum change_kind kind, const struct acl *acl,
				     struct place place)
{
	const char *text = impact_describe_acl(plan->arena, acl);

	return (struct change){
		.kind = kind,
		.rank = rank_acl(kind, acl),
		.action = kind == CHANGE_ADD_ACL ? ACTION_ADD : ACTION_REMOVE,
		.owner = OWNER_USER,
		.name = name_principal(acl),
		.field = "acl",
		.before = kind == CHANGE_ADD_ACL ? NULL : text,
		.after = kind == CHANGE_ADD_ACL ? text : NULL,
		.place = place,
		.acl = acl,
	};
}

/* One line stands for several ACLs, which all have the same fault. */
static void report_useless(struct diagnostics *list, const struct spec_acl *declared, const char *reason)
{
	const struct diagnostic *last = list->n > 0 ? &list->v[list->n - 1] : NULL;
	const char *text = pool_printf(list->arena, "the ACL of \"%.*s\" for \"%.*s\" never matches: %s",
				       TEXT_STR(declared->acl.principal), TEXT_STR(declared->acl.name), reason);

	if (!last || strcmp(last->text, text) != 0)
		diagnose(list, declared->place, "%s", text);
}

static void plan_declared_acl(struct plan *plan, const struct spec_acl *declared, bool exists)
{
	const char *reason = entry_check_acl(&declared->acl);

	if (reason && !exists)
		pool_push(plan->arena, plan->faulty_users.v, plan->faulty_users.n, name_principal(&declared->acl));
	if (reason)
		report_useless(exists ? &plan->warnings : &plan->errors, declared, reason);
	else if (!exists)
		plan_add(plan, make_acl_change(plan, CHANGE_ADD_ACL, &declared->acl, declared->place));
}

static void plan_other_acl(struct plan *plan, const struct acl *acl)
{
	struct place place;
	enum acl_claim claim = plan_claim_acl(plan, acl, &place);

	if (claim == ACL_FOREIGN)
		return;
	const struct change removal = make_acl_change(plan, CHANGE_REMOVE_ACL, acl, place);

	if (claim == ACL_REVOKED || plan->spec->prunes)
		plan_add(plan, removal);
	else
		pool_push(plan->arena, plan->undeclared, plan->undeclared_n, removal);
}

static bool is_planned(const struct plan *plan, int32_t first, const struct acl *acl)
{
	for (int32_t i = first; i < plan->changes_n; i++)
		if (auth_compare_acls(plan->changes[i].acl, acl) == 0)
			return true;
	return false;
}

/*
 * A restore leaves a topic's records under other names too, where they would stay readable. A copy that was deleted
 * counts as well, since the backup can bring it back. first: the first of the changes, which are all of ACLs.
 */
static void revoke_on_copies(struct plan *plan, int32_t first)
{
	const struct live *live = plan->live;
	struct acl acl;

	for (int32_t i = first; i < plan->changes_n; i++) {
		const struct change change = plan->changes[i];

		for (int32_t j = 0; j < live->copies_n && plan_revokes(&change); j++) {
			if (!plan_repeat_on_copy(plan, &change, &live->copies[j], &acl))
				continue;
			if (is_planned(plan, first, &acl))
				continue;
			struct acl *kept = pool_array(plan->arena, 1, sizeof *kept);

			*kept = acl;
			plan_add(plan, make_acl_change(plan, change.kind, kept, change.place));
		}
	}
}

static struct impact_acls list_changed_acls(struct plan *plan, enum change_kind kind, struct place **ret_places)
{
	struct impact_acls acls = { .n = 0 };

	*ret_places = pool_array(plan->arena, (size_t)plan->changes_n, sizeof **ret_places);
	for (int32_t i = 0; i < plan->changes_n; i++) {
		if (plan->changes[i].kind != kind)
			continue;
		(*ret_places)[acls.n] = plan->changes[i].place;
		pool_push(plan->arena, acls.v, acls.n, *plan->changes[i].acl);
	}
	return acls;
}

/* The name "sales.*" stands for a prefix, since only the ACLs for all of that prefix apply to it. */
static void add_owned_topics(struct plan *plan, const struct spec_owner *owner, struct impact_topic **topics,
			     int32_t *n)
{
	for (int32_t i = 0; i < owner->patterns_n; i++) {
		struct str name = owner->patterns[i].name;

		if (owner->patterns[i].is_prefix)
			name = str_of(pool_printf(plan->arena, "%s*", name.p));
		if (!pool_find_named(plan->spec->topics, plan->spec->topics_n, name))
			pool_push(plan->arena, *topics, *n, (struct impact_topic){ .name = name });
	}
}

/* The topics that the caller needs for its next run, which may have other sections than this one. */
static void list_topics(struct plan *plan, bool changes_topics, struct impact_acl_change *change)
{
	const struct spec *spec = plan->spec;
	struct impact_topic *topics = NULL;
	int32_t n = 0;

	for (int32_t i = 0; i < spec->topics_n; i++) {
		struct impact_topic topic = { .name = spec->topics[i].entry.name };

		topic.is_new = !pool_find_named(plan->live->topics, plan->live->topics_n, topic.name);
		topic.is_deleted = changes_topics && spec->topics[i].entry.is_absent;
		pool_push(plan->arena, topics, n, topic);
	}
	for (int32_t i = 0; i < spec->skipped_topics_n; i++)
		pool_push(plan->arena, topics, n, (struct impact_topic){ .name = spec->skipped_topics[i] });
	for (int32_t i = 0; i < spec->owners_n; i++)
		add_owned_topics(plan, &spec->owners[i], &topics, &n);
	pool_sort_named(topics, n);
	change->topics = topics;
	change->topics_n = n;
}

/* A usual harm is only a warning, at its line of the file. */
void plan_find_acl_harms(struct plan *plan, bool changes_topics)
{
	const struct live *live = plan->live;
	const struct impact_access access = { { live->acls, live->acls_n }, live->is_open, live->super_users,
					      live->caller };
	struct impact_acl_change change = { 0 };
	struct impact found = { .arena = plan->arena };
	struct place *added_at, *removed_at;

	list_topics(plan, changes_topics, &change);
	change.added = list_changed_acls(plan, CHANGE_ADD_ACL, &added_at);
	change.removed = list_changed_acls(plan, CHANGE_REMOVE_ACL, &removed_at);
	impact_of_acls(&found, &access, &change);
	for (int32_t i = 0; i < found.harms_n; i++) {
		const struct harm *harm = &found.harms[i];
		const struct place *places = harm->kind == HARM_LOCKOUT ? added_at : removed_at;

		if (harm->cause == HARM_USUAL)
			diagnose(&plan->warnings, places[harm->index], "%s", harm->text);
		else
			pool_push(plan->arena, plan->impact.harms, plan->impact.harms_n, *harm);
	}
}

/* Walks both sorted lists at once. */
static void plan_acls(struct plan *plan)
{
	const struct spec *spec = plan->spec;
	const struct live *live = plan->live;
	int32_t added = 0, changes_before = plan->changes_n;

	for (int32_t i = 0, j = 0; i < spec->acls_n || j < live->acls_n;) {
		int order = i == spec->acls_n ? 1 : -1;

		if (i < spec->acls_n && j < live->acls_n)
			order = auth_compare_acls(&spec->acls[i].acl, &live->acls[j]);
		if (order <= 0) {
			plan_declared_acl(plan, &spec->acls[i], order == 0);
			i++;
			added += order < 0;
			j += order == 0;
			continue;
		}
		plan_other_acl(plan, &live->acls[j++]);
	}
	revoke_on_copies(plan, changes_before);
	if (live->acls_max > 0 && added > 0 && live->acls_n + added > live->acls_max)
		diagnose(&plan->errors, (struct place){ 0 },
			 "the cluster has %d ACLs, and %d more would exceed its limit of %d; use prefixes, or remove "
			 "ACLs in a separate run first",
			 live->acls_n, added, live->acls_max);
	if (plan->changes_n > changes_before)
		plan_find_acl_harms(plan, true);
}

/* ---- passwords ---- */

static bool is_callers_login(const struct plan *plan, const struct spec_user *user)
{
	return plan->live->caller.password.len >= 0 && str_eq(plan->live->caller.user, user->entry.name);
}

static struct change begin_user_change(enum change_kind kind, const struct spec_user *user, enum change_action action)
{
	return (struct change){
		.kind = kind,
		.action = action,
		.owner = OWNER_USER,
		.name = user->entry.name,
		.field = "password",
		.place = user->entry.place,
		.user = user,
	};
}

static void plan_user_deletion(struct plan *plan, const struct spec_user *user, const struct live_user *live)
{
	struct change change = begin_user_change(CHANGE_DELETE_USER, user, ACTION_REMOVE);

	/* The broker would close the connection at once, and leave the user's ACLs behind. */
	if (is_callers_login(plan, user)) {
		diagnose(&plan->errors, change.place,
			 "this command is logged in as %s; log in as another user to delete it", change.name.p);
		return;
	}
	change.mechanisms = live->mechanisms;
	plan_add(plan, change);
}

void plan_check_callers_password(struct plan *plan, const struct spec_user *user)
{
	if (is_callers_login(plan, user) && user->password && !str_is(plan->live->caller.password, user->password))
		impact_add(&plan->impact, HARM_LOCKOUT, HARM_SIDE_EFFECT, user->entry.name,
			   pool_printf(plan->arena, "this command is logged in as %s, whose password is replaced",
				       user->entry.name.p));
}

static void plan_password(struct plan *plan, const struct spec_user *user, const struct live_user *live)
{
	struct change change = begin_user_change(CHANGE_PASSWORD, user, live ? ACTION_CHANGE : ACTION_ADD);
	const char *source = user->password_file;

	if (user->password_variable)
		source = pool_printf(plan->arena, "$%s", user->password_variable);
	if (live && live->password == LIVE_PASSWORD_SAME)
		return;
	if (live && live->password == LIVE_PASSWORD_UNTRIED) {
		diagnose(&plan->errors, change.place,
			 "the password of %s cannot be compared, because the broker did not complete the login; try "
			 "again, or raise --timeout",
			 change.name.p);
		return;
	}
	if (live && !user->password) {
		diagnose(&plan->warnings, change.place, "the password of %s was not compared, because %s is missing",
			 change.name.p, source);
		return;
	}
	change.after = pool_printf(plan->arena, "from %s", source);
	change.is_refresh = live && live->password == LIVE_PASSWORD_UNKNOWN;
	plan_add(plan, change);
	plan_check_callers_password(plan, user);
}

static void plan_user(struct plan *plan, const struct spec_user *user)
{
	const struct live_user *live = pool_find_named(plan->live->users, plan->live->users_n, user->entry.name);
	const char *reason = entry_check_user(user->entry.name);
	bool has_password = user->password_variable || user->password_file;

	if (str_has_prefix(user->entry.name, STR(GROUP_PRINCIPAL)))
		return;
	if (reason && has_password && !live) {
		diagnose(&plan->errors, user->entry.place, "no user can be named \"%s\": %s", user->entry.name.p,
			 reason);
		return;
	}
	/* Otherwise "User:bob" with "absent: true" would look as if it had removed bob. */
	if (reason && !str_is(user->entry.name, "*"))
		diagnose(&plan->warnings, user->entry.place, "\"%s\" is probably not the user that you mean: %s",
			 user->entry.name.p, reason);
	if (user->entry.is_absent && live)
		plan_user_deletion(plan, user, live);
	if (has_password)
		plan_password(plan, user, live);
}

/* ---- quotas ---- */

static struct str describe_entity(struct arena *arena, const struct auth_quota *quota)
{
	char text[ENTITY_BYTES];
	struct text t = text_open(text, sizeof text);

	for (enum quota_entity_type type = 0; type < QUOTA_ENTITY_N; type++) {
		struct str name = quota->entity[type].name;

		if (!quota->entity[type].present)
			continue;
		text_printf(&t, "%s%s=", t.len > 0 ? "," : "", quota_entity_name(type));
		text_str(&t, name.len < 0 ? STR("<default>") : name);
	}
	return pool_copy(arena, str_of(text));
}

static void plan_limits(struct plan *plan, const struct auth_quota *entity, const double *before, const double *after,
			struct place place)
{
	for (enum quota_key key = 0; key < QUOTA_KEY_N; key++) {
		if (plan_is_same_number(before[key], after[key]))
			continue;
		struct change change = {
			.kind = CHANGE_QUOTA,
			.action = after[key] > 0 ? ACTION_ADD : ACTION_REMOVE,
			.owner = OWNER_QUOTA,
			.name = describe_entity(plan->arena, entity),
			.field = quota_key_name(key),
			.before = before[key] > 0 ? pool_printf(plan->arena, "%.15g", before[key]) : NULL,
			.after = after[key] > 0 ? pool_printf(plan->arena, "%.15g", after[key]) : NULL,
			.place = place,
			.quota = entity,
			.quota_key = key,
			.limit = after[key],
		};

		if (change.before && change.after)
			change.action = ACTION_CHANGE;
		plan_add(plan, change);
	}
}

static void check_entity(struct plan *plan, const struct spec_quota *declared, bool exists)
{
	bool has_limit = false;

	for (enum quota_key key = 0; key < QUOTA_KEY_N; key++)
		has_limit |= declared->quota.limits[key] > 0;
	for (enum quota_entity_type type = 0; type < QUOTA_ENTITY_N; type++) {
		const struct quota_name *name = &declared->quota.entity[type];
		const char *reason = name->present ? entry_check_quota_name(type, name->name) : NULL;

		if (reason)
			diagnose(has_limit && !exists ? &plan->errors : &plan->warnings, declared->place,
				 "the quota for \"%s\" never applies: %s", name->name.p, reason);
	}
}

static void plan_quotas(struct plan *plan)
{
	static const double none[QUOTA_KEY_N];
	const struct spec *spec = plan->spec;
	const struct live *live = plan->live;

	for (int32_t i = 0; i < spec->quotas_n; i++) {
		const struct spec_quota *declared = &spec->quotas[i];
		const struct auth_quota *present =
			pool_find(declared, live->quotas, live->quotas_n, sizeof *live->quotas, auth_compare_quotas);

		check_entity(plan, declared, present != NULL);
		plan_limits(plan, &declared->quota, present ? present->limits : none, declared->quota.limits,
			    declared->place);
	}
	for (int32_t i = 0; i < live->quotas_n; i++) {
		const struct auth_quota *present = &live->quotas[i];
		const struct quota_name *user = &present->entity[QUOTA_USER];
		const struct spec_user *owner = user->present ? find_user(plan, user->name) : NULL;

		if (owner &&
		    !pool_find(present, spec->quotas, spec->quotas_n, sizeof *spec->quotas, auth_compare_quotas))
			plan_limits(plan, present, present->limits, none, owner->entry.place);
	}
}

void plan_access(struct plan *plan)
{
	for (int32_t i = 0; i < plan->spec->users_n; i++)
		plan_user(plan, &plan->spec->users[i]);
	if (plan->live->lacks_authorizer && plan->spec->acls_n > 0)
		diagnose(
			&plan->errors, plan->spec->acls->place,
			"the brokers have no authorizer, and so no ACLs; start `moldau dev` with --auth scram, set "
			"authorizer.class.name, or leave the users out with --only topics,subjects");
	else
		plan_acls(plan);
	plan_quotas(plan);
}
