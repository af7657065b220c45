/* plan.c - the order of a plan, and the part of it that revokes access. See plan.h. */
#include "tools/apply/plan.h"

#include "base/array.h"
#include "base/strings.h"

#define ROUNDING_ERROR 1e-13		/* relative; an export has 15 digits */

bool plan_is_same_number(double a, double b)
{
	return __builtin_fabs(a - b) <= __builtin_fabs(a) * ROUNDING_ERROR;
}

void plan_add(struct plan *plan, struct change change)
{
	change.sequence = plan->changes_n;
	plan->differences += !change.is_refresh && !change.is_hidden;
	pool_push(plan->arena, plan->changes, plan->changes_n, change);
}

static int compare_changes(const void *a, const void *b)
{
	const struct change *x = a, *y = b;

	if (x->kind != y->kind)
		return (int)x->kind - (int)y->kind;
	return x->rank != y->rank ? x->rank - y->rank : x->sequence - y->sequence;
}

static struct plan begin_plan(const struct spec *spec, const struct live *live)
{
	return (struct plan){
		.arena = live->arena,
		.spec = spec,
		.live = live,
		.impact.arena = live->arena,
		.errors.arena = live->arena,
		.warnings.arena = live->arena,
	};
}

static void finish_plan(struct plan *plan)
{
	for (int32_t i = 0; i < plan->impact.harms_n; i++)
		plan->impact.harms[i].cause = HARM_SIDE_EFFECT;	/* PLAN-HAZARD */
	pool_sort(plan->changes, plan->changes_n, sizeof *plan->changes, compare_changes);
}

void plan_make(const struct spec *spec, const struct live *live, struct plan *ret)
{
	*ret = begin_plan(spec, live);
	plan_topics(ret);
	plan_access(ret);
	plan_subjects(ret);
	plan_undeclared(ret);
	plan_check_hidden(ret);
	finish_plan(ret);
}

/* ---- revocations ---- */

bool plan_revokes(const struct change *change)
{
	if (change->kind == CHANGE_ADD_ACL)
		return change->acl->permission == ACL_DENY;
	if (change->kind == CHANGE_REMOVE_ACL)
		return change->acl->permission == ACL_ALLOW;
	if (change->kind == CHANGE_PASSWORD)
		return change->action == ACTION_CHANGE && !change->is_refresh;
	return change->kind == CHANGE_DELETE_USER;
}

struct selection {
	const struct change *removals;	/* of Allows, sorted by their user */
	int32_t removals_n;
	struct live_names movers;	/* the users who gain access, or have an ACL that is refused; sorted */
};

static int compare_users(const void *a, const void *b)
{
	return str_cmp(((const struct change *)a)->name, ((const struct change *)b)->name);
}

static bool includes(const struct acl *wide, const struct acl *narrow)
{
	if (wide->resource != narrow->resource || (!str_is(wide->host, "*") && !str_eq(wide->host, narrow->host)))
		return false;
	if (wide->operation != ACL_ALL && wide->operation != narrow->operation)
		return false;
	if (wide->pattern == ACL_PREFIXED)
		return str_has_prefix(narrow->name, wide->name) && !str_is(narrow->name, "*");
	return str_is(wide->name, "*") || (narrow->pattern == ACL_LITERAL && str_eq(wide->name, narrow->name));
}

static bool had_acl(const struct selection *s, struct str user, const struct acl *acl)
{
	const struct change *removal = pool_find(&(struct change){ .name = user }, s->removals, s->removals_n,
						 sizeof *s->removals, compare_users);

	while (removal && removal > s->removals && str_eq(removal[-1].name, user))
		removal--;
	for (; removal && removal < s->removals + s->removals_n && str_eq(removal->name, user); removal++)
		if (includes(removal->acl, acl))
			return true;
	return false;
}

/* Whether it adds an Allow that keeps a part of a removed one, as when a prefix is narrowed. */
static bool narrows(const struct selection *s, const struct change *change)
{
	if (change->kind != CHANGE_ADD_ACL || change->acl->permission != ACL_ALLOW)
		return false;
	return had_acl(s, change->name, change->acl) || had_acl(s, STR("*"), change->acl);
}

/*
 * A user who loses one permission and gains another is being moved, as to a topic that the refused plan does not
 * create, or by the variables of another environment. It keeps what it has. ACLs of User:* count for all users.
 */
static bool is_being_moved(const struct selection *s, struct str user)
{
	if (str_is(user, "*"))
		return s->movers.n > 0;
	return pool_find_named(s->movers.v, s->movers.n, user) || pool_find_named(s->movers.v, s->movers.n, STR("*"));
}

static struct selection survey_allows(const struct plan *plan)
{
	struct selection s = { 0 };
	struct change *removals = NULL;

	for (int32_t i = 0; i < plan->changes_n; i++)
		if (plan->changes[i].kind == CHANGE_REMOVE_ACL && plan_revokes(&plan->changes[i]))
			pool_push(plan->arena, removals, s.removals_n, plan->changes[i]);
	pool_sort(removals, s.removals_n, sizeof *removals, compare_users);
	s.removals = removals;
	for (int32_t i = 0; i < plan->faulty_users.n; i++)
		pool_push(plan->arena, s.movers.v, s.movers.n, plan->faulty_users.v[i]);
	for (const struct change *change = plan->changes; change < array_end(plan->changes, plan->changes_n); change++)
		if (change->kind == CHANGE_ADD_ACL && !plan_revokes(change) && !narrows(&s, change))
			pool_push(plan->arena, s.movers.v, s.movers.n, change->name);
	pool_sort_named(s.movers.v, s.movers.n);
	return s;
}

static bool is_selected(const struct selection *s, const struct change *change)
{
	if (narrows(s, change) || (change->kind == CHANGE_REMOVE_ACL && plan_revokes(change)))
		return !is_being_moved(s, change->name);
	return plan_revokes(change);
}

void plan_select_revocations(const struct plan *whole, struct plan *ret)
{
	const struct change **found = (const struct change **)pool_array(whole->arena, (size_t)whole->changes_n,
									 sizeof(const struct change *));
	const struct selection selection = survey_allows(whole);

	*ret = begin_plan(whole->spec, whole->live);
	for (int32_t i = 0; i < whole->changes_n; i++)
		found[whole->changes[i].sequence] = &whole->changes[i];
	for (int32_t i = 0; i < whole->changes_n; i++) {
		if (!is_selected(&selection, found[i]))
			continue;
		plan_add(ret, *found[i]);
		if (found[i]->kind == CHANGE_PASSWORD)
			plan_check_callers_password(ret, found[i]->user);
	}
	if (ret->changes_n > 0)
		plan_find_acl_harms(ret, false);
	finish_plan(ret);
}
