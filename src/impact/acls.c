/* acls.c - see acls.h. */
#include "impact/acls.h"

#include "auth/admin/admin.h"
#include "auth/authorizer.h"
#include "auth/entry_check.h"
#include "base/minmax.h"
#include "base/search.h"
#include "base/strings.h"
#include "base/text.h"
#include "impact/settings.h"

#define ADDRESSES_MAX 32
#define EVERYONE "User:*"
#define STRANGER STR("User:\x01")	/* no ACL names it */

struct comparison {
	struct impact *impact;
	struct arena *arena;
	const struct impact_access *access;
	const struct impact_acl_change *change;
	struct auth_state states[2];
	struct authorizer before, after;
	struct ip_address addresses[ADDRESSES_MAX];	/* from which the caller may come */
	int addresses_n;
	struct acl *allows;		/* of `after`, by principal; NULL until they are needed */
	int32_t allows_n;
};

/* ---- lists of ACLs ---- */

struct impact_acls impact_sort_acls(struct arena *arena, const struct acl *v, int32_t n)
{
	struct impact_acls copy = { pool_array(arena, (size_t)n, sizeof *v), n };

	if (n > 0)
		memcpy(copy.v, v, (size_t)n * sizeof *v);
	pool_sort(copy.v, n, sizeof *v, auth_compare_acls);
	return copy;
}

struct impact_acls impact_select_acls(struct arena *arena, const struct impact_acls *all, const struct acl *filters,
				      int32_t filters_n)
{
	struct impact_acls selected = { .n = 0 };

	for (int32_t i = 0; i < all->n; i++)
		for (int32_t k = 0; k < filters_n; k++)
			if (admin_acl_matches(&filters[k], &all->v[i])) {
				pool_push(arena, selected.v, selected.n, all->v[i]);
				break;
			}
	return selected;
}

const char *impact_describe_acl(struct arena *arena, const struct acl *acl)
{
	const char *permission = acl->permission == ACL_ALLOW ? "Allow" : "Deny";
	const char *host = str_is(acl->host, "*") ? "" : pool_printf(arena, " from %.*s", TEXT_STR(acl->host));
	const char *suffix = acl->pattern == ACL_PREFIXED ? "*" : "";

	if (acl->resource == ACL_CLUSTER)
		return pool_printf(arena, "%s %s on the cluster%s", permission, acl_operation_name(acl->operation),
				   host);
	if (acl->pattern == ACL_LITERAL && acl->name.len > 1 && acl->name.p[acl->name.len - 1] == '*')
		suffix = " (literal)";
	return pool_printf(arena, "%s %s on %s %.*s%s%s", permission, acl_operation_name(acl->operation),
			   acl_resource_name(acl->resource), TEXT_STR(acl->name), suffix, host);
}

static struct impact_acls list_acls_after(const struct comparison *c)
{
	const struct impact_acls *before = &c->access->acls, *added = &c->change->added, *removed = &c->change->removed;
	struct impact_acls after = { .v = pool_array(c->arena, (size_t)before->n + (size_t)added->n, sizeof *after.v) };

	for (int32_t i = 0; i < before->n; i++)
		if (!pool_find(&before->v[i], removed->v, removed->n, sizeof *removed->v, auth_compare_acls))
			after.v[after.n++] = before->v[i];
	for (int32_t i = 0; i < added->n; i++)
		after.v[after.n++] = added->v[i];
	pool_sort(after.v, after.n, sizeof *after.v, auth_compare_acls);
	return after;
}

static struct authorizer load_acls(struct arena *arena, struct auth_state *state, struct impact_acls acls, bool is_open)
{
	state->acls = (const struct acl **)pool_array(arena, (size_t)acls.n, sizeof(struct acl *));
	state->acls_n = (uint32_t)acls.n;
	for (int32_t i = 0; i < acls.n; i++) {
		struct acl *acl = &acls.v[i];

		state->acls[i] = acl;
		if (!network_parse(acl->host, &acl->network))
			acl->network.prefix_bits = -1;
		if (acl->pattern == ACL_PREFIXED && acl->name.len >= 0 && acl->name.len <= AUTH_NAME_MAX)
			state->prefix_lengths[acl->name.len / 64] |= UINT64_C(1) << acl->name.len % 64;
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
			const struct acl *acl = c->states[side].acls[i];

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

/* A permission that the caller would need to undo the change, or NULL. */
static const char *find_lost_permission(const struct comparison *c, const struct identity *who)
{
	static const enum acl_operation needed[] = { ACL_ALTER, ACL_DESCRIBE, ACL_DESCRIBE_CONFIGS, ACL_ALTER_CONFIGS };
	const struct impact_topic *topics = c->change->topics;

	/* If ACLs do not let it change ACLs, it is a super user, or it cannot make these changes at all. */
	if (!authorizer_allows(&c->before, who, ACL_ALTER, ACL_CLUSTER, STR(ACL_CLUSTER_NAME)))
		return NULL;
	for (size_t i = 0; i < sizeof needed / sizeof *needed; i++) {
		const char *operation = acl_operation_name((int)needed[i]);

		if (loses(c, who, needed[i], ACL_CLUSTER, STR(ACL_CLUSTER_NAME)))
			return pool_printf(c->arena, "%s on the cluster", operation);
		for (int32_t t = 0; t < c->change->topics_n; t++)
			if (loses(c, who, needed[i], ACL_TOPIC, topics[t].name))
				return pool_printf(c->arena, "%s on the topic %.*s", operation,
						   TEXT_STR(topics[t].name));
	}
	return NULL;
}

static const char *check_principal(struct comparison *c, struct str principal)
{
	struct identity who = { .kind = IDENTITY_STORED_USER, .principal = principal };
	const char *lost = NULL;

	if (authorizer_is_super_user(c->access->super_users, principal))
		return NULL;
	list_addresses(c, principal);
	for (int i = 0; !lost && i < c->addresses_n; i++) {
		who.address = c->addresses[i];
		lost = find_lost_permission(c, &who);
	}
	return lost;
}

static bool has_acl_for(const struct impact_acls *acls, struct str principal, enum acl_permission permission)
{
	for (int32_t i = 0; i < acls->n; i++)
		if (acls->v[i].permission == (int)permission && str_eq(acls->v[i].principal, principal))
			return true;
	return false;
}

/* Whoever revokes or denies a permission of this very principal has asked for it. */
static enum harm_cause find_cause_of_lockout(const struct comparison *c, struct str principal)
{
	if (!c->change->names_principals)
		return HARM_SIDE_EFFECT;
	if (has_acl_for(&c->change->removed, principal, ACL_ALLOW))
		return HARM_ASKED_FOR;
	return has_acl_for(&c->change->added, principal, ACL_DENY) ? HARM_ASKED_FOR : HARM_SIDE_EFFECT;
}

static void check_named_caller(struct comparison *c)
{
	struct str user = c->access->caller.user;
	struct str principal = str_of(pool_printf(c->arena, "User:%.*s", TEXT_STR(user)));
	const char *lost = check_principal(c, principal);

	if (lost)
		impact_add(c->impact, HARM_LOCKOUT, find_cause_of_lockout(c, principal), user,
			   pool_printf(c->arena, "this command runs as %.*s, which loses %s unless it is a super user",
				       TEXT_STR(principal), lost));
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
	const struct impact_acls *acls = &c->access->acls;
	const char *lost = check_principal(c, STRANGER);
	struct str who = STR("a user without ACLs of its own");

	for (int32_t i = 0; !lost && i < acls->n; i++) {
		if (!may_administer(&acls->v[i]))
			continue;
		who = acls->v[i].principal;
		lost = check_principal(c, who);
	}
	if (lost)
		impact_add(c->impact, HARM_LOCKOUT, find_cause_of_lockout(c, who), who,
			   pool_printf(c->arena, "this command may be running as %.*s, which loses %s", TEXT_STR(who),
				       lost));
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
	struct str name = make_sample_name(c->arena, acl);
	struct authorizer closed = *authorizer;

	closed.allow_if_no_acl = false;
	if (authorizer_allows(&closed, &who, ACL_CREATE_TOKENS, (enum acl_resource)acl->resource, name))
		return false;
	return authorizer_allows(authorizer, &who, ACL_CREATE_TOKENS, (enum acl_resource)acl->resource, name);
}

/* NULL: the ACL is not for one of the caller's topics. */
static const struct impact_topic *find_topic(const struct comparison *c, const struct acl *acl)
{
	if (acl->resource != ACL_TOPIC || acl->pattern != ACL_LITERAL)
		return NULL;
	return pool_find_named(c->change->topics, c->change->topics_n, acl->name);
}

/*
 * Revoking the last permission for a resource grants all of them to everyone. For a group or a transactional id that is
 * usual, since no application is left to use it.
 */
static struct harm *check_last_acl(const struct comparison *c, const struct acl *acl)
{
	const struct impact_topic *topic = find_topic(c, acl);
	bool has_data = acl->resource == ACL_TOPIC || acl->resource == ACL_CLUSTER;

	if (topic && topic->is_deleted)
		return NULL;
	if (!has_no_acls(c, &c->after, acl))
		return NULL;
	return impact_add(c->impact, HARM_OPEN_ACCESS, has_data ? HARM_SIDE_EFFECT : HARM_USUAL, acl->name,
			  pool_printf(c->arena,
				      "%s loses its last ACL, and with " OPEN_SETTING
				      "=true every client may then do anything with it",
				      describe_resource(c->arena, acl)));
}

/* The first ACL closes a resource to all other clients. With the wildcard, that stops other teams' applications. */
static struct harm *check_first_acl(const struct comparison *c, const struct acl *acl)
{
	const struct impact_topic *topic = find_topic(c, acl);

	if (!is_wildcard(acl) && acl->resource != ACL_TOPIC)
		return NULL;
	if (topic && topic->is_new)
		return NULL;
	if (!has_no_acls(c, &c->before, acl))
		return NULL;
	const char *resource = describe_resource(c->arena, acl);

	if (is_wildcard(acl))
		return impact_add(c->impact, HARM_LOCKOUT, HARM_SIDE_EFFECT, acl->name,
				  pool_printf(c->arena,
					      "%s matches every name, so clients that rely on " OPEN_SETTING
					      "=true lose all access that no ACL gives them",
					      resource));
	return impact_add(c->impact, HARM_LOCKOUT, HARM_USUAL, acl->name,
			  pool_printf(c->arena,
				      "%s gets its first ACL, so clients that rely on " OPEN_SETTING
				      "=true lose access to it",
				      resource));
}

static bool have_same_resource(const struct acl *a, const struct acl *b)
{
	return a->resource == b->resource && a->pattern == b->pattern && str_eq(a->name, b->name);
}

static void check_resources(const struct comparison *c, const struct impact_acls *acls,
			    struct harm *(*check)(const struct comparison *c, const struct acl *acl))
{
	for (int32_t i = 0; i < acls->n; i++) {
		if (i > 0 && have_same_resource(&acls->v[i - 1], &acls->v[i]))
			continue;
		struct harm *harm = check(c, &acls->v[i]);

		if (harm)
			harm->index = i;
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

static bool is_for_group(const struct acl *acl)
{
	return str_has_prefix(acl->principal, STR(GROUP_PRINCIPAL));
}

/* Only the identity provider knows who is in a group, so anybody may be. */
static struct identity make_member(struct arena *arena, struct str principal, const struct acl *of_group)
{
	struct str group = of_group->principal;

	(void)str_skip_prefix(&group, GROUP_PRINCIPAL);
	group = str_of(pool_printf(arena, "%.*s", TEXT_STR(group)));
	return (struct identity){ .kind = IDENTITY_TOKEN, .principal = principal,
.groups = { group.p, group.len + 1 } };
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
	else if (is_for_group(deny) && !str_is(allow->principal, EVERYONE))
		who = make_member(c->arena, allow->principal, deny);
	else if (is_for_group(allow))
		who = make_member(c->arena, deny->principal, allow);
	struct str name = make_sample_name(c->arena, narrower);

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

	c->allows = pool_array(c->arena, after->acls_n, sizeof *c->allows);
	for (uint32_t i = 0; i < after->acls_n; i++)
		if (after->acls[i]->permission == ACL_ALLOW)
			c->allows[c->allows_n++] = *after->acls[i];
	pool_sort(c->allows, c->allows_n, sizeof *c->allows, compare_principals);
}

static const struct acl *find_freed_allow_of_group(const struct comparison *c, const struct acl *deny)
{
	for (int32_t at = lower_bound(i, c->allows_n, str_cmp(c->allows[i].principal, STR(GROUP_PRINCIPAL)) < 0);
	     at < c->allows_n && is_for_group(&c->allows[at]); at++)
		if (takes_effect(c, &c->allows[at], deny))
			return &c->allows[at];
	return NULL;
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
static void check_removed_deny(struct comparison *c, const struct acl *deny)
{
	if (deny->permission != ACL_DENY || entry_check_acl(deny))
		return;
	if (!c->allows)
		list_allows(c);
	bool is_for_anybody = str_is(deny->principal, EVERYONE) || is_for_group(deny);
	const struct acl *allow = find_freed_allow(c, deny, is_for_anybody ? STR_NULL : deny->principal);

	if (!allow && !is_for_anybody)
		allow = find_freed_allow(c, deny, STR(EVERYONE));
	if (!allow && !is_for_anybody)
		allow = find_freed_allow_of_group(c, deny);
	if (!allow)
		return;
	struct str user = deny->principal;
	const char *kind = str_skip_prefix(&user, "User:") ? "user " : "";

	impact_add(c->impact, HARM_OPEN_ACCESS, c->change->names_principals ? HARM_ASKED_FOR : HARM_SIDE_EFFECT,
		   deny->name,
		   pool_printf(c->arena, "%s%.*s loses \"%s\", which restricts the Allow of %.*s on %s", kind,
			       TEXT_STR(user), impact_describe_acl(c->arena, deny), TEXT_STR(allow->principal),
			       describe_resource(c->arena, allow)));
}

void impact_of_acls(struct impact *impact, const struct impact_access *access, const struct impact_acl_change *change)
{
	struct comparison c = { .impact = impact, .arena = impact->arena, .access = access, .change = change };

	c.before = load_acls(c.arena, &c.states[0], impact_sort_acls(c.arena, access->acls.v, access->acls.n),
			     access->is_open);
	c.after = load_acls(c.arena, &c.states[1], list_acls_after(&c), access->is_open);
	if (access->caller.kind == IMPACT_CALLER_NAMED)
		check_named_caller(&c);
	if (access->caller.kind == IMPACT_CALLER_UNKNOWN)
		check_unknown_caller(&c);
	for (int32_t i = 0; i < change->removed.n; i++)
		check_removed_deny(&c, &change->removed.v[i]);
	if (!access->is_open)
		return;
	check_resources(&c, &change->removed, check_last_acl);
	check_resources(&c, &change->added, check_first_acl);
}
