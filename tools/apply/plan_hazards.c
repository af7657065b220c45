/* plan_hazards.c - asks the brokers' own authorizer whom the new ACLs would lock out, or let in. See plan.h. */
#include "auth/authorizer.h"
#include "base/text.h"
#include "tools/apply/plan.h"

#define ADDRESSES_MAX 32
#define STRANGER STR("User:\x01")	/* no ACL names it */

struct comparison {
	struct plan *plan;
	struct auth_state states[2];
	struct authorizer before, after;
	struct ip_address addresses[ADDRESSES_MAX];	/* from which the caller may come */
	int addresses_n;
};

static struct authorizer load_acls(struct auth_state *state, struct acl *acls, int32_t n, bool is_open)
{
	state->acls = acls;
	state->acls_n = (uint32_t)n;
	for (int32_t i = 0; i < n; i++) {
		int32_t len = acls[i].name.len;

		if (!network_parse(acls[i].host, &acls[i].network))
			acls[i].network.prefix_bits = -1;
		if (acls[i].pattern == ACL_PREFIXED && len >= 0 && len <= AUTH_NAME_MAX)
			state->prefix_lengths[len / 64] |= UINT64_C(1) << len % 64;
	}
	return (struct authorizer){ .state = state, .acls = true, .allow_if_no_acl = is_open, .cluster_arn = STR_NULL };
}

/* ---- lockout ---- */

static void add_address(struct comparison *c, const struct ip_address *address)
{
	for (int i = 0; i < c->addresses_n; i++)
		if (memcmp(&c->addresses[i], address, sizeof *address) == 0)
			return;
	if (c->addresses_n < ADDRESSES_MAX)
		c->addresses[c->addresses_n++] = *address;
}

/* Only the broker knows the caller's address, so one of each range that matters is tried, and one of none. */
static void list_addresses(struct comparison *c, struct str principal)
{
	c->addresses_n = 0;
	add_address(c, &(struct ip_address){ 0 });
	for (int side = 0; side < 2; side++)
		for (uint32_t i = 0; i < c->states[side].acls_n; i++) {
			const struct acl *acl = &c->states[side].acls[i];

			if (acl->network.prefix_bits <= 0)
				continue;
			if (str_eq(acl->principal, principal) || str_is(acl->principal, "User:*"))
				add_address(c, &acl->network.address);
		}
}

static bool loses(const struct comparison *c, const struct identity *who, enum acl_operation operation,
		  enum acl_resource resource, struct str name)
{
	if (!authorizer_allows(&c->before, who, operation, resource, name))
		return false;
	return !authorizer_allows(&c->after, who, operation, resource, name);
}

/* A permission that the next run of the same files would lack, or NULL. */
static const char *find_lost_permission(const struct comparison *c, const struct identity *who)
{
	static const enum acl_operation needed[] = { ACL_ALTER, ACL_DESCRIBE, ACL_DESCRIBE_CONFIGS, ACL_ALTER_CONFIGS };
	const struct spec *spec = c->plan->spec;

	/* If ACLs do not let it change ACLs, it is a super user, or it cannot make these changes at all. */
	if (!authorizer_allows(&c->before, who, ACL_ALTER, ACL_CLUSTER, STR(ACL_CLUSTER_NAME)))
		return NULL;
	for (size_t i = 0; i < sizeof needed / sizeof *needed; i++) {
		const char *operation = acl_operation_name((int)needed[i]);

		if (loses(c, who, needed[i], ACL_CLUSTER, STR(ACL_CLUSTER_NAME)))
			return pool_printf(c->plan->arena, "%s on the cluster", operation);
		for (int32_t t = 0; t < spec->topics_n; t++)
			if (loses(c, who, needed[i], ACL_TOPIC, spec->topics[t].entry.name))
				return pool_printf(c->plan->arena, "%s on the topic %s", operation,
						   spec->topics[t].entry.name.p);
	}
	return NULL;
}

static const char *check_principal(struct comparison *c, struct str principal)
{
	struct identity who = { .kind = IDENTITY_STORED_USER, .principal = principal };
	const char *lost = NULL;

	if (authorizer_is_super_user(c->plan->live->super_users, principal))
		return NULL;
	list_addresses(c, principal);
	for (int i = 0; !lost && i < c->addresses_n; i++) {
		who.address = c->addresses[i];
		lost = find_lost_permission(c, &who);
	}
	return lost;
}

static void check_named_caller(struct comparison *c)
{
	struct plan *plan = c->plan;
	const char *principal = pool_printf(plan->arena, "User:%.*s", TEXT_STR(plan->live->caller.user));
	const char *lost = check_principal(c, str_of(principal));

	if (lost)
		plan_add_hazard(plan, HAZARD_LOCKOUT, plan->live->caller.user,
				pool_printf(plan->arena,
					    "this command runs as %s, which loses %s unless it is a super user",
					    principal, lost));
}

static bool may_administer(const struct acl *acl)
{
	if (acl->resource != ACL_CLUSTER || acl->permission != ACL_ALLOW)
		return false;
	return acl->operation == ACL_ALTER || acl->operation == ACL_ALL;
}

/* It may be any of those who can change ACLs now. */
static void check_unknown_caller(struct comparison *c)
{
	struct plan *plan = c->plan;
	const char *lost = check_principal(c, STRANGER), *who = "a user without ACLs of its own";

	for (int32_t i = 0; !lost && i < plan->live->acls_n; i++) {
		if (!may_administer(&plan->live->acls[i]))
			continue;
		who = plan->live->acls[i].principal.p;
		lost = check_principal(c, plan->live->acls[i].principal);
	}
	if (lost)
		plan_add_hazard(
			plan, HAZARD_LOCKOUT, str_of(who),
			pool_printf(plan->arena, "this command may be running as %s, which loses %s", who, lost));
}

/* ---- open access ---- */

/* Then the setting alone decides. Hardly any ACL allows the operation that is tried. */
static bool has_no_acls(const struct comparison *c, enum acl_resource resource, struct str name)
{
	const struct identity who = { .kind = IDENTITY_STORED_USER, .principal = STRANGER };
	struct authorizer closed = c->after;

	closed.allow_if_no_acl = false;
	if (authorizer_allows(&closed, &who, ACL_CREATE_TOKENS, resource, name))
		return false;
	return authorizer_allows(&c->after, &who, ACL_CREATE_TOKENS, resource, name);
}

static bool is_opened(const struct comparison *c, const struct acl *removed)
{
	const struct spec *spec = c->plan->spec;

	if (removed->resource == ACL_CLUSTER)
		return has_no_acls(c, ACL_CLUSTER, removed->name);
	if (removed->resource != ACL_TOPIC)
		return false;
	/* This stands for any topic with the prefix that has no ACL of its own. */
	if (removed->pattern == ACL_PREFIXED)
		return has_no_acls(c, ACL_TOPIC, str_of(pool_printf(c->plan->arena, "%s\x01", removed->name.p)));
	const struct spec_topic *topic = pool_find_named(spec->topics, spec->topics_n, removed->name);

	if (topic && topic->entry.is_absent)
		return false;
	return has_no_acls(c, ACL_TOPIC, removed->name);
}

static bool have_same_resource(const struct acl *a, const struct acl *b)
{
	return a->resource == b->resource && a->pattern == b->pattern && str_eq(a->name, b->name);
}

/* Where resources without ACLs are open, revoking the last permission for a topic grants all of them to everyone. */
static void check_open_access(const struct comparison *c)
{
	struct plan *plan = c->plan;
	const struct acl *last = NULL;

	for (int32_t i = 0; i < plan->changes_n; i++) {
		if (plan->changes[i].kind != CHANGE_REMOVE_ACL)
			continue;
		const struct acl *acl = plan->changes[i].acl;
		bool is_checked = last && have_same_resource(last, acl);

		last = acl;
		if (is_checked || !is_opened(c, acl))
			continue;
		plan_add_hazard(plan, HAZARD_OPEN_ACCESS, acl->name,
				pool_printf(plan->arena,
					    "%s %s%s loses its last ACL, and with allow.everyone.if.no.acl.found=true "
					    "every client may then do anything with it",
					    acl_resource_name(acl->resource), acl->name.p,
					    acl->pattern == ACL_PREFIXED ? "*" : ""));
	}
}

void plan_find_access_hazards(struct plan *plan, struct acl *after, int32_t after_n)
{
	const struct live *live = plan->live;
	struct acl *before = pool_array(plan->arena, (size_t)live->acls_n, sizeof *before);
	struct comparison c = { .plan = plan };

	if (live->acls_n > 0)
		memcpy(before, live->acls, (size_t)live->acls_n * sizeof *before);
	c.before = load_acls(&c.states[0], before, live->acls_n, live->is_open);
	c.after = load_acls(&c.states[1], after, after_n, live->is_open);
	if (live->caller.kind == LIVE_CALLER_NAMED)
		check_named_caller(&c);
	if (live->caller.kind == LIVE_CALLER_UNKNOWN)
		check_unknown_caller(&c);
	if (live->is_open)
		check_open_access(&c);
}
