/*
 * permissions.c - finds where this cluster would decide access otherwise than the source, although it has all of the
 * source's ACLs. See inventory.h.
 *
 * A mirror copies new ACLs, and never removes one. So a permission that was revoked at the source would work again
 * after the move. And two settings, whose values Apache Kafka hides, let clients in without any ACL.
 *
 * This cluster may have teams of its own, whose ACLs the source never had. So an ACL that only this cluster has is
 * reported only if it touches something that moves here: see find_concern().
 */
#include "auth/authorizer.h"
#include "auth/records.h"
#include "base/conf.h"
#include "base/minmax.h"
#include "base/search.h"
#include "base/strings.h"
#include "broker/mirror/check/inventory.h"
#include "broker/security.h"

#define OPEN_SETTING "allow.everyone.if.no.acl.found"
#define SUPER_SETTING "super.users"
#define SUPER_USERS_MAX 1000		/* that are compared; each costs a search */
#define KEY_BYTES_MAX (1 << 20)

typedef struct describe_acls_response_acl_description described_acl;

/* ---- resources without ACLs ---- */

enum source_default {
	DEFAULT_SHOWN,			/* so it is compared as every other setting is */
	DEFAULT_HIDDEN,
	DEFAULT_UNSET,			/* which means closed */
};

static enum source_default find_source_default(const struct task *t)
{
	const described_resource *broker = t->check.broker_settings->source;

	if (!broker)
		return DEFAULT_HIDDEN;
	for (int32_t i = 0; i < broker->configs_n; i++)
		if (str_is(broker->configs[i].name, OPEN_SETTING))
			return broker->configs[i].value.len < 0 ? DEFAULT_HIDDEN : DEFAULT_SHOWN;
	return DEFAULT_UNSET;
}

static bool may_be_open_at_source(const struct task *t)
{
	enum source_default found = find_source_default(t);
	bool is_open = true;

	if (found != DEFAULT_SHOWN)
		return found == DEFAULT_HIDDEN;
	(void)conf_parse_bool(described_setting_find(t->check.broker_settings->source, STR(OPEN_SETTING))->value,
			      &is_open);
	return is_open;
}

static void compare_defaults(struct task *t)
{
	enum source_default found = find_source_default(t);
	bool is_open_here = t->process->env->security->settings.allow_if_no_acl;

	/* Without the source's settings, their whole list is unknown. */
	if (!t->check.broker_settings->source)
		return;
	if (found == DEFAULT_HIDDEN)
		inventory_add(t, ITEM_BROKER_SETTING, ITEM_UNKNOWN, STR(OPEN_SETTING),
			      "The source hides this value, which decides whether every client may use what has no "
			      "ACL. It is %s here. If the source's configuration has the same, accept this item.",
			      is_open_here ? "true" : "false");
	else if (found == DEFAULT_UNSET && is_open_here)
		inventory_add(t, ITEM_BROKER_SETTING, ITEM_DIFFERENT, STR(OPEN_SETTING),
			      "The source denies access to what has no ACL, and this cluster allows it to every "
			      "client. Set the value to false on this cluster's brokers.");
}

void permissions_judge_placeholder(struct task *t, const struct task_topic *topic)
{
	if (may_be_open_at_source(t))
		inventory_add(t, ITEM_ACL, ITEM_UNKNOWN, STR(ACLS_PLACEHOLDER),
			      "This Deny blocks all clients of %s here, but the topic may be open at the source. If "
			      "every client may use it, remove the ACL with `moldau acls remove`. Otherwise add the "
			      "ACLs that its clients need.",
			      topic->name.p);
	else
		finding_add(t, SEVERITY_WARNING, ITEM_ACL, topic->name,
			    "Access to the topic is blocked here by a Deny for " ACLS_PLACEHOLDER
			    ". If every client may use it, remove that ACL.");
}

void permissions_judge_open_source(struct task *t)
{
	/* IAM policies are in no inventory. */
	if (t->process->env->security->settings.allow_if_no_acl || source_uses_iam(t->source))
		return;
	inventory_add(t, ITEM_BROKER_SETTING, ITEM_DIFFERENT, STR("authorizer.class.name"),
		      "The source has no authorizer, so its applications need no ACLs, and this cluster denies what no "
		      "ACL allows. Give each application its ACLs with `moldau acls add`, and then accept this item.");
}

/* ---- super users ---- */

/* Apache Kafka lists the setting only if it is set, and then as a secret. */
static bool hides_super_users(const described_resource *broker)
{
	for (int32_t i = 0; i < broker->configs_n; i++)
		if (str_is(broker->configs[i].name, SUPER_SETTING))
			return broker->configs[i].is_sensitive;
	return false;
}

static void compare_super_user(struct task *t, struct str principal)
{
	if (authorizer_is_super_user(t->process->env->security->settings.super_users, principal))
		inventory_add(t, ITEM_BROKER_SETTING, ITEM_EQUAL, STR(SUPER_SETTING),
			      "%.*s is a super user in both clusters.", SHOWN(principal));
	else
		inventory_add(t, ITEM_BROKER_SETTING, ITEM_DIFFERENT, STR(SUPER_SETTING),
			      "%.*s is a super user at the source, so it needs no ACL there, and is none here. If an "
			      "application uses it, give it ACLs with `moldau acls add`. Then accept this item.",
			      SHOWN(principal));
}

static void compare_super_users(struct task *t)
{
	const described_resource *broker = t->check.broker_settings->source;

	if (!broker)
		return;
	const described_setting *shown = described_setting_find(broker, STR(SUPER_SETTING));
	struct str rest = shown ? shown->value : STR("");

	for (int i = 0; rest.len > 0 && i < SUPER_USERS_MAX; i++) {
		struct str principal = conf_trim(str_next_field(&rest, ';'));

		if (principal.len > 0)
			compare_super_user(t, principal);
	}
	if (rest.len > 0 || hides_super_users(broker))
		inventory_add(t, ITEM_BROKER_SETTING, ITEM_UNKNOWN, STR(SUPER_SETTING),
			      "The source has super users, which need no ACL there, and does not show them. Look them "
			      "up in its brokers' configuration. If an application uses one, give it ACLs here with "
			      "`moldau acls add`. Then accept this item.");
}

/* ---- what the source's ACLs and users name ---- */

struct source_access {
	struct smap acls, resources, principals;
	struct task_group **groups;	/* sorted */
	struct buf key;
};

struct pattern_name {			/* what an ACL is for */
	int8_t type, pattern;
	struct str name;
};

static struct pattern_name name_of(const acl_resource *resource)
{
	return (struct pattern_name){ resource->resource_type, resource->pattern_type, resource->resource_name };
}

static void put_text(struct buf *key, struct str text)
{
	buf_put(key, &text.len, sizeof text.len);
	buf_put(key, text.p, (size_t)text.len);
}

/* Without an ACL, that of the resource alone. It lasts until the next one is made. */
static struct str make_key(struct source_access *all, struct pattern_name resource, const described_acl *acl)
{
	buf_reset(&all->key);
	buf_put(&all->key, (const int8_t[]){ resource.type, resource.pattern }, 2);
	put_text(&all->key, resource.name);
	if (acl) {
		buf_put(&all->key, (const int8_t[]){ acl->operation, acl->permission_type }, 2);
		put_text(&all->key, acl->principal);
		put_text(&all->key, acl->host);
	}
	return str_of_bytes(bytes_of_buf(&all->key));
}

static void add_key(struct task *t, struct smap *keys, struct str key)
{
	if (!smap_find(keys, key))
		smap_add(keys, task_alloc(t, 1, sizeof(struct smap_node)), task_copy(t, key));
}

static void index_source(struct task *t, const struct describe_acls_response *acls,
			 const struct describe_user_scram_credentials_response *users, struct source_access *ret)
{
	smap_init(&ret->acls, rng_next(&t->process->env->rng));
	smap_init(&ret->resources, rng_next(&t->process->env->rng));
	smap_init(&ret->principals, rng_next(&t->process->env->rng));
	buf_init(&ret->key, KEY_BYTES_MAX);
	ret->groups = offsets_sort_groups(t);
	for (int32_t i = 0; i < acls->resources_n; i++) {
		const acl_resource *resource = &acls->resources[i];

		add_key(t, &ret->resources, make_key(ret, name_of(resource), NULL));
		for (int32_t k = 0; k < resource->acls_n; k++) {
			add_key(t, &ret->acls, make_key(ret, name_of(resource), &resource->acls[k]));
			add_key(t, &ret->principals, resource->acls[k].principal);
		}
		mirror_beat(t->process);
	}
	for (int32_t i = 0; users && i < users->results_n; i++) {
		struct str name = users->results[i].user;

		add_key(t, &ret->principals, task_text(t, "User:%.*s", name.len, name.p));
	}
}

static void release_source(struct source_access *all)
{
	smap_release(&all->acls);
	smap_release(&all->resources);
	smap_release(&all->principals);
	buf_release(&all->key);
}

/* For the same resource, or for a pattern that includes it. */
static bool has_acl_for(struct source_access *all, struct pattern_name resource, const described_acl *acl)
{
	if (smap_find(&all->acls, make_key(all, resource, acl)))
		return true;
	if (smap_find(&all->acls, make_key(all, (struct pattern_name){ resource.type, ACL_LITERAL, STR("*") }, acl)))
		return true;
	for (int32_t len = 1; len <= min(resource.name.len, ITEM_NAME_MAX); len++) {
		struct pattern_name prefix = { resource.type, ACL_PREFIXED, { resource.name.p, len } };

		if (smap_find(&all->acls, make_key(all, prefix, acl)))
			return true;
	}
	return false;
}

static bool is_at_source(struct source_access *all, struct pattern_name resource, described_acl acl)
{
	if (has_acl_for(all, resource, &acl))
		return true;
	acl.operation = ACL_ALL;
	return has_acl_for(all, resource, &acl);
}

/* ---- ACLs that only this cluster has ---- */

/* reason: how it concerns the source, as the end of a sentence. */
static void add_surplus_acl(struct task *t, const acl_resource *resource, int32_t index, struct str reason)
{
	inventory_add(t, ITEM_ACL, ITEM_DIFFERENT, resource->acls[index].principal,
		      "%s exists only in this cluster, and %s. If it was removed at the source, remove it here with "
		      "`moldau acls remove`. Otherwise accept it.",
		      access_describe_acl(t, resource, index).p, reason.p);
}

/* After its promotion, a topic's ACLs are this cluster's own affair. */
static bool is_only_here(struct task *t, struct source_access *all, const struct task_topic *topic,
			 const described_acl *acl)
{
	mirror_beat(t->process);
	return topic && check_covers(t, topic) &&
	       !is_at_source(all, (struct pattern_name){ ACL_TOPIC, ACL_LITERAL, topic->source_name }, *acl);
}

/* NULL, or a topic to which the ACL applies here and not at the source. */
static const struct task_topic *find_affected_topic(struct task *t, struct source_access *all,
						    const acl_resource *resource, const described_acl *acl)
{
	struct str prefix;

	if (!acls_find_prefix(resource, &prefix)) {
		const struct task_topic *topic = topics_find_local(t, resource->resource_name);

		return is_only_here(t, all, topic, acl) ? topic : NULL;
	}
	for (int32_t i = 0; i < t->topics_n; i++)
		if (str_has_prefix(t->topics[i]->name, prefix) && is_only_here(t, all, t->topics[i], acl))
			return t->topics[i];
	return NULL;
}

static void compare_topic_acl(struct task *t, struct source_access *all, const acl_resource *resource, int32_t index)
{
	const struct task_topic *topic = find_affected_topic(t, all, resource, &resource->acls[index]);

	if (topic && !str_is(resource->acls[index].principal, ACLS_PLACEHOLDER))
		add_surplus_acl(t, resource, index, task_text(t, "applies to %s", topic->name.p));
}

/* NULL, or a selected group of the source that the resource names, or has as its prefix. */
static const struct task_group *find_moving_group(struct task *t, const struct source_access *all,
						  const acl_resource *resource)
{
	struct str name = resource->resource_name;
	int32_t n = (int32_t)t->groups.n;

	for (int32_t at = lower_bound(i, n, str_cmp(all->groups[i]->by_name.key, name) < 0); at < n; at++) {
		const struct task_group *group = all->groups[at];
		bool applies = resource->pattern_type == ACL_PREFIXED ? str_has_prefix(group->by_name.key, name) :
									str_eq(group->by_name.key, name);

		if (!applies)
			break;
		if (group->is_listed && selection_has(&t->definition->groups, group->by_name.key))
			return group;
		mirror_beat(t->process);
	}
	return NULL;
}

/*
 * For an ACL of a group, a transactional id or the cluster. Null, or how it concerns the source.
 *
 * An ACL that was created here by hand shows no origin, so its resource or its principal must be the source's. Every
 * team may use the wildcard and the cluster, so there only the principal tells. It does not tell for a named group,
 * since a rehearsal gives the source's users groups of their own.
 */
static struct str find_concern(struct task *t, struct source_access *all, const acl_resource *resource,
			       int32_t index)
{
	const described_acl *acl = &resource->acls[index];
	bool is_common = resource->resource_type == ACL_CLUSTER || acls_is_wildcard(resource);
	bool names_groups = resource->resource_type == ACL_GROUP && !is_common;
	const struct task_group *group = names_groups ? find_moving_group(t, all, resource) : NULL;

	if (access_was_applied(t, resource, index))
		return STR("an earlier promotion has copied it");
	if (group)
		return task_text(t, "applies to the source's group %.*s", SHOWN(group->by_name.key));
	if (!is_common && smap_find(&all->resources, make_key(all, name_of(resource), NULL)))
		return STR("the source has other ACLs for that resource");
	if (names_groups)
		return STR_NULL;

	/* That is the permission to manage mirrors, which whoever runs the move needs only here. */
	if (resource->resource_type == ACL_CLUSTER && acl->operation == ACL_WRITE)
		return STR_NULL;
	if (str_is(acl->principal, "User:*") || smap_find(&all->principals, acl->principal))
		return STR("applies to a user of the source");
	return STR_NULL;
}

static void compare_other_acl(struct task *t, struct source_access *all, const acl_resource *resource, int32_t index)
{
	if (is_at_source(all, name_of(resource), resource->acls[index]))
		return;
	struct str reason = find_concern(t, all, resource, index);

	if (reason.len > 0)
		add_surplus_acl(t, resource, index, reason);
}

static void compare_acls(struct task *t, struct source_access *all, const struct describe_acls_response *here)
{
	for (int32_t i = 0; i < here->resources_n; i++)
		for (int32_t k = 0; k < here->resources[i].acls_n; k++) {
			if (here->resources[i].resource_type == ACL_TOPIC)
				compare_topic_acl(t, all, &here->resources[i], k);
			else
				compare_other_acl(t, all, &here->resources[i], k);
			mirror_beat(t->process);
		}
}

void permissions_compare(struct task *t, const struct describe_acls_response *source,
			 const struct describe_user_scram_credentials_response *source_users,
			 const struct describe_acls_response *here)
{
	struct source_access all;

	compare_defaults(t);
	compare_super_users(t);
	if (!t->definition->stored.copy_acls && !t->definition->stored.copies_access)
		return;

	/* After the last promotion, the source's ACLs are removed because they are no longer needed there. */
	if (!check_covers_any(t))
		return;
	index_source(t, source, source_users, &all);
	compare_acls(t, &all, here);
	release_source(&all);
}
