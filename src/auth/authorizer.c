/* authorizer.c - see authorizer.h. */
#include "auth/authorizer.h"

#include "auth/iam/role_session.h"
#include "auth/reader_key.h"
#include "base/conf.h"
#include "base/strings.h"
#include "base/text.h"
#include "wire/topic_name.h"

#define ARN_MAX (2 * AUTH_NAME_MAX)
#define BIT(operation) (1 << (operation))

/* ---- ACLs ---- */

struct verdict {
	bool has_acls;			/* the resource has some, for whichever principal */
	bool allowed, denied;
};

static bool covers_operation(const struct acl *acl, enum acl_operation wanted)
{
	int has = (uint8_t)acl->operation;

	if (has == ACL_ALL || has == (int)wanted)
		return true;
	if (acl->permission != ACL_ALLOW)
		return false;
	if (wanted == ACL_DESCRIBE)
		return has == ACL_READ || has == ACL_WRITE || has == ACL_DELETE || has == ACL_ALTER;
	return wanted == ACL_DESCRIBE_CONFIGS && has == ACL_ALTER_CONFIGS;
}

static bool has_pattern(const struct auth_state *s, uint32_t at, const struct acl *key)
{
	return at < s->acls_n && s->acls[at]->resource == key->resource && s->acls[at]->pattern == key->pattern &&
	       str_eq(s->acls[at]->name, key->name);
}

/* A binary search, which moves back from the middle to the start of a name. */
static bool has_group(struct str groups, struct str wanted)
{
	int32_t low = 0, high = groups.len;

	while (low < high) {
		int32_t start = low + (high - low) / 2;

		while (start > low && groups.p[start - 1] != 0)
			start--;
		struct str name = str_of(groups.p + start);
		int order = str_cmp(name, wanted);

		if (order == 0)
			return true;
		if (order < 0)
			low = start + name.len + 1;
		else
			high = start;
	}
	return false;
}

static bool is_for_group_of(const struct acl *acl, const struct identity *who)
{
	struct str group = acl->principal;

	if (who->kind != IDENTITY_TOKEN || !str_skip_prefix(&group, GROUP_PRINCIPAL))
		return false;
	if (who->groups.len < 0)
		return acl->permission == ACL_DENY;
	return has_group(who->groups, group);
}

static void apply_acl(const struct acl *acl, const struct identity *who, enum acl_operation operation,
		      struct verdict *v)
{
	if (!covers_operation(acl, operation) || !network_contains(&acl->network, &who->address))
		return;
	v->allowed |= acl->permission == ACL_ALLOW;
	v->denied |= acl->permission == ACL_DENY;
}

/* A token may have hundreds of groups, and a pattern has ACLs for few. So this goes through the ACLs. */
static void judge_groups(const struct auth_state *s, const struct identity *who, struct acl key,
			 enum acl_operation operation, struct verdict *v)
{
	key.principal = STR(GROUP_PRINCIPAL);
	for (uint32_t at = auth_seek_acl(s, &key);
	     has_pattern(s, at, &key) && str_has_prefix(s->acls[at]->principal, key.principal); at++)
		if (is_for_group_of(s->acls[at], who))
			apply_acl(s->acls[at], who, operation, v);
}

/* Applies the ACLs of one resource pattern. */
static void judge_pattern(const struct auth_state *s, const struct identity *who, struct acl key,
			  enum acl_operation operation, struct verdict *v)
{
	const struct str principals[] = { who->principal, STR("User:*") };

	key.principal = key.host = STR_NULL;
	if (!has_pattern(s, auth_seek_acl(s, &key), &key))
		return;
	v->has_acls = true;
	for (size_t i = 0; i < 2; i++) {
		key.principal = principals[i];
		for (uint32_t at = auth_seek_acl(s, &key);
		     has_pattern(s, at, &key) && str_eq(s->acls[at]->principal, key.principal); at++)
			apply_acl(s->acls[at], who, operation, v);
	}
	if (who->kind == IDENTITY_TOKEN)
		judge_groups(s, who, key, operation, v);
}

/* The wildcard and every prefix of the name; with `exact`, also the literal name. */
static struct verdict judge(const struct auth_state *s, const struct identity *who, enum acl_operation operation,
			    enum acl_resource resource, struct str name, bool exact)
{
	struct acl key = { .resource = (int8_t)resource, .pattern = ACL_LITERAL, .name = STR("*") };
	struct verdict v = { 0 };

	judge_pattern(s, who, key, operation, &v);
	key.name = name;
	if (exact)
		judge_pattern(s, who, key, operation, &v);
	key.pattern = ACL_PREFIXED;
	for (key.name.len = 1; key.name.len <= name.len && key.name.len <= AUTH_NAME_MAX; key.name.len++)
		if (s->prefix_lengths[key.name.len / 64] >> key.name.len % 64 & 1)
			judge_pattern(s, who, key, operation, &v);
	return v;
}

static bool is_granted(const struct authorizer *a, struct verdict v)
{
	return !v.denied && (v.allowed || (!v.has_acls && a->allow_if_no_acl));
}

static bool is_for(const struct acl *acl, const struct identity *who)
{
	return str_eq(acl->principal, who->principal) || str_is(acl->principal, "User:*") || is_for_group_of(acl, who);
}

/* The ACLs of topics are sorted first. */
static bool is_denied_some_topic(const struct auth_state *s, const struct identity *who, enum acl_operation operation)
{
	for (uint32_t i = 0; i < s->acls_n && s->acls[i]->resource == ACL_TOPIC; i++) {
		const struct acl *acl = s->acls[i];

		if (acl->permission == ACL_DENY && covers_operation(acl, operation) && is_for(acl, who) &&
		    network_contains(&acl->network, &who->address))
			return true;
	}
	return false;
}

static bool is_allowed_by_name(const struct auth_state *s, const struct identity *who, enum acl_operation operation,
			       struct str topic)
{
	struct acl key = { .resource = ACL_TOPIC, .pattern = ACL_LITERAL, .name = topic };
	struct verdict v = { 0 };

	judge_pattern(s, who, key, operation, &v);
	key.pattern = ACL_PREFIXED;
	judge_pattern(s, who, key, operation, &v);
	return v.allowed;
}

/*
 * _schemas has the schemas of all topics. If allow.everyone.if.no.acl.found left it open, anybody could read and
 * replace those of a topic with ACLs. An ACL for all topics would let a connector erase any schema, and let a user read
 * or configure those of a topic that it is denied. It can still be described, so that a mirror reports it instead of
 * missing it.
 */
static struct verdict protect_schemas(const struct auth_state *s, const struct identity *who,
				      enum acl_operation operation, struct verdict v)
{
	if (operation == ACL_DESCRIBE || operation == ACL_DESCRIBE_CONFIGS)
		return v;
	v.has_acls |= s->acls_n > 0 && s->acls[0]->resource == ACL_TOPIC;
	if (!v.allowed || is_allowed_by_name(s, who, operation, STR(TOPIC_SCHEMAS)))
		return v;
	if (operation == ACL_WRITE)
		v.allowed = false;
	else if (operation == ACL_READ || operation == ACL_ALTER_CONFIGS)
		v.allowed = !is_denied_some_topic(s, who, operation);
	return v;
}

/* ---- IAM ---- */

const char *authorizer_iam_action(enum acl_operation operation, enum acl_resource resource)
{
	static const char *const actions[ACL_TRANSACTIONAL_ID + 1][ACL_TWO_PHASE_COMMIT + 1] = {
		[ACL_CLUSTER] = {
			[ACL_DESCRIBE] = "kafka-cluster:DescribeCluster",
			[ACL_ALTER] = "kafka-cluster:AlterCluster",
			[ACL_DESCRIBE_CONFIGS] = "kafka-cluster:DescribeClusterDynamicConfiguration",
			[ACL_ALTER_CONFIGS] = "kafka-cluster:AlterClusterDynamicConfiguration",
			[ACL_IDEMPOTENT_WRITE] = "kafka-cluster:WriteDataIdempotently",
			[ACL_WRITE] = "kafka-cluster:AlterMirror",	/* not one of MSK's */
		},
		[ACL_TOPIC] = {
			[ACL_CREATE] = "kafka-cluster:CreateTopic",
			[ACL_DESCRIBE] = "kafka-cluster:DescribeTopic",
			[ACL_ALTER] = "kafka-cluster:AlterTopic",
			[ACL_DELETE] = "kafka-cluster:DeleteTopic",
			[ACL_DESCRIBE_CONFIGS] = "kafka-cluster:DescribeTopicDynamicConfiguration",
			[ACL_ALTER_CONFIGS] = "kafka-cluster:AlterTopicDynamicConfiguration",
			[ACL_READ] = "kafka-cluster:ReadData",
			[ACL_WRITE] = "kafka-cluster:WriteData",
		},
		[ACL_GROUP] = {
			[ACL_DESCRIBE] = "kafka-cluster:DescribeGroup",
			[ACL_READ] = "kafka-cluster:AlterGroup",
			[ACL_DELETE] = "kafka-cluster:DeleteGroup",
			/* MSK has no actions for the settings of groups; these are named like those of topics. */
			[ACL_DESCRIBE_CONFIGS] = "kafka-cluster:DescribeGroupDynamicConfiguration",
			[ACL_ALTER_CONFIGS] = "kafka-cluster:AlterGroupDynamicConfiguration",
		},
		[ACL_TRANSACTIONAL_ID] = {
			[ACL_DESCRIBE] = "kafka-cluster:DescribeTransactionalId",
			[ACL_WRITE] = "kafka-cluster:AlterTransactionalId",
		},
	};

	return resource <= ACL_TRANSACTIONAL_ID ? actions[resource][operation] : NULL;
}

/* arn:aws:kafka:REGION:ACCOUNT:topic/CLUSTER-NAME/UUID/NAME, and the same for groups and transactional ids. */
static void write_resource_arn(struct text *t, struct str cluster_arn, enum acl_resource resource, struct str name)
{
	for (int i = 0; i < 5; i++) {
		text_str(t, str_next_field(&cluster_arn, ':'));
		text_add(t, ":");
	}
	(void)str_skip_prefix(&cluster_arn, "cluster");
	text_add(t, resource == ACL_TOPIC ? "topic" : resource == ACL_GROUP ? "group" : "transactional-id");
	text_str(t, cluster_arn);
	text_add(t, "/");
	text_str(t, name);
}

/* As in MSK, only the cluster has tags; its topics and groups do not. */
static enum policy_decision ask_policy(const struct authorizer *a, const struct identity *who, const char *action,
				       struct str arn)
{
	const struct access_key *key = auth_find_access_key(a->state, who->access_key);
	struct role_session session;

	if (!key || a->cluster_arn.len <= 0)
		return POLICY_DENIES;
	struct policy_context x = {
		.attributes[0] = key->attributes,
		.source = &who->address,
		.now_ms = a->clock ? a->clock->wall_ms(a->clock) : 0,
		.has_registry = a->has_registry,
	};

	if (str_eq(arn, a->cluster_arn))
		x.attributes[2] = a->state->cluster_tags;
	if (!key->is_role)
		return policy_decide(key->policy, &x, str_of(action), arn);
	if (!role_session_decode(who->role_session, &session))
		return POLICY_DENIES;
	return role_session_decide(&session, key->policy, x, str_of(action), arn);
}

static enum policy_decision judge_by_policy(const struct authorizer *a, const struct identity *who,
					    enum acl_operation operation, enum acl_resource resource, struct str name)
{
	const char *action = authorizer_iam_action(operation, resource);
	char arn[ARN_MAX];
	struct text t = text_open(arn, sizeof arn);

	if (!action || a->cluster_arn.len <= 0)
		return POLICY_DENIES;
	if (resource == ACL_CLUSTER)
		return ask_policy(a, who, action, a->cluster_arn);
	write_resource_arn(&t, a->cluster_arn, resource, name);
	/* A truncated ARN could escape a Deny. */
	if (t.len + 1 >= sizeof arn)
		return POLICY_DENIES;
	return ask_policy(a, who, action, (struct str){ arn, (int32_t)t.len });
}

bool authorizer_allows_connect(const struct authorizer *a, const struct identity *who)
{
	return ask_policy(a, who, "kafka-cluster:Connect", a->cluster_arn) == POLICY_ALLOWS;
}

/* ---- replicators and channels (reader_key.h) ---- */

static bool channel_permits(struct str user, enum acl_operation operation, enum acl_resource resource, struct str name)
{
	(void)str_next_field(&user, ':');
	struct str topic = str_next_field(&user, ':'), group = user;

	if (operation != ACL_READ && operation != ACL_DESCRIBE)
		return false;
	if (name.len <= 0)
		return false;
	if (resource == ACL_TOPIC)
		return str_eq(name, topic);
	return resource == ACL_GROUP && str_eq(name, group);
}

static bool reader_permits(const struct identity *who, enum acl_operation operation, enum acl_resource resource,
			   struct str name)
{
	struct str user = who->principal;

	if (str_skip_prefix(&user, "Broker:") && reader_is_channel(user))
		return channel_permits(user, operation, resource, name);
	return operation == ACL_DESCRIBE || (resource == ACL_TOPIC && operation == ACL_READ) ||
	       ((resource == ACL_TOPIC || resource == ACL_CLUSTER) && operation == ACL_DESCRIBE_CONFIGS);
}

/* ---- all identities ---- */

bool authorizer_allows(const struct authorizer *a, const struct identity *who, enum acl_operation operation,
		       enum acl_resource resource, struct str name)
{
	if (who->kind == IDENTITY_BROKER || operation == ACL_CLUSTER_ACTION)
		return who->kind == IDENTITY_BROKER;
	if (who->kind == IDENTITY_READER)
		return reader_permits(who, operation, resource, name);
	if (who->kind == IDENTITY_ACCESS_KEY)
		return judge_by_policy(a, who, operation, resource, name) == POLICY_ALLOWS;
	if (!a->acls || who->super_user)
		return true;
	struct verdict verdict = judge(a->state, who, operation, resource, name, true);

	if (a->has_registry && resource == ACL_TOPIC && str_is(name, TOPIC_SCHEMAS))
		verdict = protect_schemas(a->state, who, operation, verdict);
	return is_granted(a, verdict);
}

bool authorizer_has_deny_acl(const struct authorizer *a, const struct identity *who, enum acl_operation operation,
			     enum acl_resource resource, struct str name)
{
	return judge(a->state, who, operation, resource, name, true).denied;
}

bool authorizer_denies(const struct authorizer *a, const struct identity *who, enum acl_operation operation,
		       enum acl_resource resource, struct str name)
{
	if (who->kind == IDENTITY_BROKER || who->kind == IDENTITY_READER)
		return false;
	if (who->kind == IDENTITY_ACCESS_KEY)
		return judge_by_policy(a, who, operation, resource, name) == POLICY_DENIES;
	return a->acls && !who->super_user && authorizer_has_deny_acl(a, who, operation, resource, name);
}

bool authorizer_allows_some_write(const struct authorizer *a, const struct identity *who)
{
	const struct auth_state *s = a->state;

	if (who->kind == IDENTITY_ACCESS_KEY) {
		const struct access_key *key = auth_find_access_key(s, who->access_key);

		return key && policy_names_action(key->policy, STR("kafka-cluster:WriteData"));
	}
	if (who->kind == IDENTITY_READER)	/* an ACL for User:* is not for it */
		return false;
	/* Only the wildcard matches the empty name, so this stands for every topic without ACLs of its own. */
	if (authorizer_allows(a, who, ACL_WRITE, ACL_TOPIC, STR("")))
		return true;
	for (uint32_t i = 0; i < s->acls_n && s->acls[i]->resource == ACL_TOPIC; i++) {
		const struct acl *acl = s->acls[i];

		if (acl->permission == ACL_ALLOW && covers_operation(acl, ACL_WRITE) && is_for(acl, who) &&
		    is_granted(a, judge(s, who, ACL_WRITE, ACL_TOPIC, acl->name, acl->pattern == ACL_LITERAL)))
			return true;
	}
	return false;
}

int32_t authorizer_operations(const struct authorizer *a, const struct identity *who, enum acl_resource resource,
			      struct str name)
{
	int32_t applicable = BIT(ACL_DESCRIBE) | BIT(ACL_DESCRIBE_CONFIGS) | BIT(ACL_ALTER_CONFIGS), allowed = 0;

	if (resource == ACL_TOPIC)
		applicable |= BIT(ACL_READ) | BIT(ACL_WRITE) | BIT(ACL_CREATE) | BIT(ACL_DELETE) | BIT(ACL_ALTER);
	else if (resource == ACL_GROUP)
		applicable |= BIT(ACL_READ) | BIT(ACL_DELETE);
	else
		applicable |= BIT(ACL_CREATE) | BIT(ACL_ALTER) | BIT(ACL_CLUSTER_ACTION) | BIT(ACL_IDEMPOTENT_WRITE);
	for (enum acl_operation operation = ACL_READ; operation <= ACL_IDEMPOTENT_WRITE; operation++)
		if ((applicable & BIT(operation)) && authorizer_allows(a, who, operation, resource, name))
			allowed |= BIT(operation);
	return allowed;
}

bool authorizer_is_super_user(struct str super_users, struct str principal)
{
	while (super_users.len > 0)
		if (str_eq(conf_trim(str_next_field(&super_users, ';')), principal))
			return true;
	return false;
}
