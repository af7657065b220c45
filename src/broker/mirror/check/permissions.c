/*
 * permissions.c - finds where this cluster would decide access otherwise than the source, although it has all of the
 * source's ACLs. See inventory.h.
 *
 * A mirror copies new ACLs, and never removes one. So a permission that was revoked at the source would work again
 * after the move. And what has no ACL at all is open or closed by a setting whose value Apache Kafka hides.
 */
#include "auth/records.h"
#include "base/conf.h"
#include "base/strings.h"
#include "broker/mirror/check/inventory.h"
#include "broker/security.h"

#define OPEN_SETTING "allow.everyone.if.no.acl.found"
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

/* ---- ACLs that only this cluster has ---- */

struct source_acls {			/* those of topics */
	struct smap keys;
	struct buf key;
};

/* It lasts until the next one is made. */
static struct str make_key(struct source_acls *all, int8_t pattern, struct str name, const described_acl *acl)
{
	const struct str parts[] = { name, acl->principal, acl->host };
	const int8_t numbers[] = { pattern, acl->operation, acl->permission_type };

	buf_reset(&all->key);
	buf_put(&all->key, numbers, sizeof numbers);
	for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
		buf_put(&all->key, &parts[i].len, sizeof parts[i].len);
		buf_put(&all->key, parts[i].p, (size_t)parts[i].len);
	}
	return str_of_bytes(bytes_of_buf(&all->key));
}

static void add_source_acls(struct task *t, struct source_acls *all, const acl_resource *resource)
{
	for (int32_t i = 0; i < resource->acls_n && resource->resource_type == ACL_TOPIC; i++) {
		struct str key = make_key(all, resource->pattern_type, resource->resource_name, &resource->acls[i]);

		if (!smap_find(&all->keys, key))
			smap_add(&all->keys, task_alloc(t, 1, sizeof(struct smap_node)), task_copy(t, key));
	}
}

static bool has_acl_for(struct source_acls *all, struct str topic, const described_acl *acl)
{
	if (smap_find(&all->keys, make_key(all, ACL_LITERAL, topic, acl)))
		return true;
	if (smap_find(&all->keys, make_key(all, ACL_LITERAL, STR("*"), acl)))
		return true;
	for (int32_t len = 1; len <= topic.len; len++)
		if (smap_find(&all->keys, make_key(all, ACL_PREFIXED, (struct str){ topic.p, len }, acl)))
			return true;
	return false;
}

static bool is_at_source(struct source_acls *all, struct str topic, described_acl acl)
{
	if (has_acl_for(all, topic, &acl))
		return true;
	acl.operation = ACL_ALL;
	return has_acl_for(all, topic, &acl);
}

/* After its promotion, a topic's ACLs are this cluster's own affair. */
static bool is_only_here(struct task *t, struct source_acls *all, const struct task_topic *topic,
			 const described_acl *acl)
{
	mirror_beat(t->process);
	return topic && check_covers(t, topic) && !is_at_source(all, topic->source_name, *acl);
}

/* NULL, or a topic to which the ACL applies here and not at the source. */
static const struct task_topic *find_affected_topic(struct task *t, struct source_acls *all,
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

static void compare_resource(struct task *t, struct source_acls *all, const acl_resource *resource)
{
	for (int32_t i = 0; i < resource->acls_n && resource->resource_type == ACL_TOPIC; i++) {
		const described_acl *acl = &resource->acls[i];
		const struct task_topic *topic = find_affected_topic(t, all, resource, acl);

		if (!topic || str_is(acl->principal, ACLS_PLACEHOLDER))
			continue;
		inventory_add(t, ITEM_ACL, ITEM_DIFFERENT, acl->principal,
			      "%s %s on Topic %.*s%s exists only in this cluster, and applies to %s. If it was removed "
			      "at the source, remove it here with `moldau acls remove`. Otherwise accept it.",
			      acl->permission_type == ACL_DENY ? "Deny" : "Allow", acl_operation_name(acl->operation),
			      SHOWN(resource->resource_name), resource->pattern_type == ACL_PREFIXED ? "*" : "",
			      topic->name.p);
	}
}

void permissions_compare(struct task *t, const struct describe_acls_response *source,
			 const struct describe_acls_response *here)
{
	struct source_acls all;

	compare_defaults(t);
	if (!t->definition->stored.copy_acls && !t->definition->stored.copies_access)
		return;
	smap_init(&all.keys, rng_next(&t->process->env->rng));
	buf_init(&all.key, KEY_BYTES_MAX);
	for (int32_t i = 0; i < source->resources_n; i++) {
		add_source_acls(t, &all, &source->resources[i]);
		mirror_beat(t->process);
	}
	for (int32_t i = 0; i < here->resources_n; i++)
		compare_resource(t, &all, &here->resources[i]);
	buf_release(&all.key);
	smap_release(&all.keys);
}
