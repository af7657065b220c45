/* plan_hazards.c - asks the brokers' own authorizer whom the new ACLs would lock out, or let in. See plan.h. */
#include "auth/authorizer.h"
#include "auth/entry_check.h"
#include "base/minmax.h"
#include "base/search.h"
#include "base/strings.h"
#include "base/text.h"
#include "tools/apply/plan.h"

#define ADDRESSES_MAX 32
#define OPEN_SETTING "allow.everyone.if.no.acl.found=true"
#define EVERYONE "User:*"
#define STRANGER STR("User:\x01")	/* no ACL names it */

struct comparison {
	struct plan *plan;
	struct auth_state states[2];
	struct authorizer before, after;
	struct ip_address addresses[ADDRESSES_MAX];	/* from which the caller may come */
	int addresses_n;
	struct acl *allows;		/* of `after`, by principal; NULL until they are needed */
	int32_t allows_n;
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
			if (str_eq(acl->principal, principal) || str_is(acl->principal, EVERYONE))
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

/* ---- resources without ACLs ---- */

static bool is_wildcard(const struct acl *acl)
{
	return acl->pattern == ACL_LITERAL && str_is(acl->name, "*");
}

/* For a prefix or the wildcard, the result stands for any name that it matches and that has no ACL of its own. */
static struct str make_sample_name(struct arena *arena, const struct acl *acl)
{
	if (acl->pattern == ACL_PREFIXED)
		return str_of(pool_printf(arena, "%.*s\x01", TEXT_STR(acl->name)));
	return is_wildcard(acl) ? STR("\x01") : acl->name;
}

static const char *describe_resource(struct arena *arena, const struct acl *acl)
{
	return pool_printf(arena, "%s %.*s%s", acl_resource_name(acl->resource), TEXT_STR(acl->name),
			   acl->pattern == ACL_PREFIXED ? "*" : "");
}

/* Then the setting alone decides. Hardly any ACL allows the operation that is tried. */
static bool has_no_acls(const struct comparison *c, const struct authorizer *authorizer, const struct acl *acl)
{
	const struct identity who = { .kind = IDENTITY_STORED_USER, .principal = STRANGER };
	struct str name = make_sample_name(c->plan->arena, acl);
	struct authorizer closed = *authorizer;

	closed.allow_if_no_acl = false;
	if (authorizer_allows(&closed, &who, ACL_CREATE_TOKENS, (enum acl_resource)acl->resource, name))
		return false;
	return authorizer_allows(authorizer, &who, ACL_CREATE_TOKENS, (enum acl_resource)acl->resource, name);
}

/* NULL: the ACL is not for one declared topic. */
static const struct spec_topic *find_declared_topic(const struct plan *plan, const struct acl *acl)
{
	if (acl->resource != ACL_TOPIC || acl->pattern != ACL_LITERAL)
		return NULL;
	return pool_find_named(plan->spec->topics, plan->spec->topics_n, acl->name);
}

/*
 * Revoking the last permission for a resource grants all of them to everyone. For a group or a transactional id that is
 * only a warning, since no application is left to use it.
 */
static void check_last_acl(const struct comparison *c, const struct change *removal)
{
	struct plan *plan = c->plan;
	const struct acl *acl = removal->acl;
	const struct spec_topic *topic = find_declared_topic(plan, acl);

	if (topic && topic->entry.is_absent)
		return;
	if (!has_no_acls(c, &c->after, acl))
		return;
	const char *text =
		pool_printf(plan->arena, "%s loses its last ACL, and with " OPEN_SETTING
			    " every client may then do anything with it",
			    describe_resource(plan->arena, acl));

	if (acl->resource == ACL_TOPIC || acl->resource == ACL_CLUSTER)
		plan_add_hazard(plan, HAZARD_OPEN_ACCESS, acl->name, text);
	else
		diagnose(&plan->warnings, removal->place, "%s", text);
}

/* The first ACL closes a resource to all other clients. With the wildcard, that stops other teams' applications. */
static void check_first_acl(const struct comparison *c, const struct change *addition)
{
	struct plan *plan = c->plan;
	const struct acl *acl = addition->acl;

	if (!is_wildcard(acl) && acl->resource != ACL_TOPIC)
		return;
	if (find_declared_topic(plan, acl) && !pool_find_named(plan->live->topics, plan->live->topics_n, acl->name))
		return;
	if (!has_no_acls(c, &c->before, acl))
		return;
	const char *resource = describe_resource(plan->arena, acl);

	if (is_wildcard(acl))
		plan_add_hazard(plan, HAZARD_LOCKOUT, acl->name,
				pool_printf(plan->arena,
					    "%s matches every name, so clients that rely on " OPEN_SETTING
					    " lose all access that no ACL gives them",
					    resource));
	else
		diagnose(&plan->warnings, addition->place,
			 "%s gets its first ACL, so clients that rely on " OPEN_SETTING " lose access to it", resource);
}

static bool have_same_resource(const struct acl *a, const struct acl *b)
{
	return a->resource == b->resource && a->pattern == b->pattern && str_eq(a->name, b->name);
}

/* The changes are still in the order of their ACLs. */
static void check_resources(const struct comparison *c, enum change_kind kind,
			    void (*check)(const struct comparison *c, const struct change *change))
{
	const struct acl *last = NULL;

	for (int32_t i = 0; i < c->plan->changes_n; i++) {
		const struct change *change = &c->plan->changes[i];

		if (change->kind != kind)
			continue;
		if (!last || !have_same_resource(last, change->acl))
			check(c, change);
		last = change->acl;
	}
}

/* ---- removed Denies ---- */

static bool covers_resource(const struct acl *outer, const struct acl *inner)
{
	if (outer->resource != inner->resource)
		return false;
	if (is_wildcard(outer))
		return true;
	if (outer->pattern == ACL_PREFIXED)
		return !is_wildcard(inner) && str_has_prefix(inner->name, outer->name);
	return have_same_resource(outer, inner);
}

static struct ip_address find_last_address(const struct network *network)
{
	struct ip_address address = network->address;

	for (int bit = max((int)network->prefix_bits, 0); bit < 8 * (int)sizeof address.b; bit++)
		address.b[bit / 8] |= (uint8_t)(0x80 >> bit % 8);
	return address;
}

static bool gains(const struct comparison *c, const struct identity *who, const struct acl *deny, struct str name)
{
	for (enum acl_operation operation = ACL_READ; operation <= ACL_TWO_PHASE_COMMIT; operation++) {
		if (deny->operation != ACL_ALL && deny->operation != (int)operation)
			continue;
		if (authorizer_allows(&c->before, who, operation, (enum acl_resource)deny->resource, name))
			continue;
		if (authorizer_allows(&c->after, who, operation, (enum acl_resource)deny->resource, name))
			return true;
	}
	return false;
}

/* It tries a client that both ACLs match, from both ends of their addresses, since a narrower Deny may remain. */
static bool takes_effect(const struct comparison *c, const struct acl *allow, const struct acl *deny)
{
	const struct acl *narrower = covers_resource(deny, allow) ? allow : deny;
	struct identity who = { .kind = IDENTITY_STORED_USER, .principal = deny->principal };
	struct network network;

	if (!covers_resource(allow, narrower) || !network_parse(deny->host, &network))
		return false;
	if (allow->network.prefix_bits > network.prefix_bits)
		network = allow->network;
	if (str_is(who.principal, EVERYONE))
		who.principal = str_is(allow->principal, EVERYONE) ? STRANGER : allow->principal;
	struct str name = make_sample_name(c->plan->arena, narrower);

	who.address = network.address;
	if (gains(c, &who, deny, name))
		return true;
	who.address = find_last_address(&network);
	return gains(c, &who, deny, name);
}

static int compare_principals(const void *a, const void *b)
{
	return str_cmp(((const struct acl *)a)->principal, ((const struct acl *)b)->principal);
}

static void list_allows(struct comparison *c)
{
	const struct auth_state *after = c->after.state;

	c->allows = pool_array(c->plan->arena, after->acls_n, sizeof *c->allows);
	for (uint32_t i = 0; i < after->acls_n; i++)
		if (after->acls[i].permission == ACL_ALLOW)
			c->allows[c->allows_n++] = after->acls[i];
	pool_sort(c->allows, c->allows_n, sizeof *c->allows, compare_principals);
}

/* Among the Allows of one principal, or among all if it is null. */
static const struct acl *find_freed_allow(const struct comparison *c, const struct acl *deny, struct str principal)
{
	for (int32_t at = lower_bound(i, c->allows_n, str_cmp(c->allows[i].principal, principal) < 0); at < c->allows_n;
	     at++) {
		if (principal.len >= 0 && !str_eq(c->allows[at].principal, principal))
			break;
		if (takes_effect(c, &c->allows[at], deny))
			return &c->allows[at];
	}
	return NULL;
}

/*
 * A file removes what it does not list. So it would undo a Deny that was added by hand during an incident, or by
 * another team's entry for User:*, although no line of the file has changed.
 */
static void check_removed_deny(struct comparison *c, const struct change *removal)
{
	const struct acl *deny = removal->acl;

	if (deny->permission != ACL_DENY || entry_check_acl(deny))
		return;
	if (!c->allows)
		list_allows(c);
	bool is_for_everyone = str_is(deny->principal, EVERYONE);
	const struct acl *allow = find_freed_allow(c, deny, is_for_everyone ? STR_NULL : deny->principal);

	if (!allow && !is_for_everyone)
		allow = find_freed_allow(c, deny, STR(EVERYONE));
	if (allow)
		plan_add_hazard(c->plan, HAZARD_OPEN_ACCESS, deny->name,
				pool_printf(c->plan->arena,
					    "user %s loses \"%s\", which restricts the Allow of %.*s on %s",
					    removal->name.p, removal->before, TEXT_STR(allow->principal),
					    describe_resource(c->plan->arena, allow)));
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
	for (int32_t i = 0; i < plan->changes_n; i++)
		if (plan->changes[i].kind == CHANGE_REMOVE_ACL)
			check_removed_deny(&c, &plan->changes[i]);
	if (!live->is_open)
		return;
	check_resources(&c, CHANGE_REMOVE_ACL, check_last_acl);
	check_resources(&c, CHANGE_ADD_ACL, check_first_acl);
}
