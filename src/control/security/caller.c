/* caller.c - see caller.h. */
#include "control/channels/channels.h"
#include "control/backups/kept.h"
#include "control/security/caller.h"

#include <stdio.h>
#include <string.h>

#include "base/strings.h"
#include "control/autoscaling/target.h"
#include "control/cluster.h"
#include "control/listeners.h"
#include "control/replicators/replicator.h"
#include "control/security/keys.h"
#include "control/security/people.h"
#include "control/store/records.h"
#include "control/security/deleted_secrets.h"

#define ID_BYTES 64
#define ATTRIBUTES_MAX ((size_t)1 << 20)

enum attribute_set { SET_OF_CALLER, SET_OF_SESSION, SET_OF_RESOURCE, SET_OF_REQUEST };

/* AWS requires an Allow of these too. Policies that were written for earlier releases have none, so a Deny counts. */
static const struct {
	const char *action, *also[2];
} companions[] = {
	{ "kafka-cluster:CreateTopic", { "kafka:CreateTopic" } },
	{ "kafka-cluster:DeleteTopic", { "kafka:DeleteTopic" } },
	{ "kafka-cluster:AlterTopic", { "kafka:UpdateTopic", "kafka-cluster:DescribeTopic" } },
	{ "kafka-cluster:AlterTopicDynamicConfiguration",
	  { "kafka:UpdateTopic", "kafka-cluster:DescribeTopicDynamicConfiguration" } },
	{ "kafka-cluster:ReadData", { "kafka-cluster:DescribeTopic" } },
	{ "kafka-cluster:WriteData", { "kafka-cluster:DescribeTopic" } },
	{ "kafka-cluster:AlterGroup", { "kafka-cluster:DescribeGroup" } },
	{ "kafka-cluster:DeleteGroup", { "kafka-cluster:DescribeGroup" } },
	{ "kafka-cluster:AlterCluster", { "kafka-cluster:DescribeCluster" } },
};

struct evaluation {
	const struct caller_request *request;
	struct policy_context context;
	struct ip_address source;
	struct buf of_caller, of_resource;
};

struct caller caller_of_request(const struct http_request *request, const char *access_key)
{
	struct caller caller = { .access_key = access_key, .tls = request->tls };

	snprintf(caller.address, sizeof caller.address, "%s", request->peer ? request->peer : "");
	return caller;
}

json_t *caller_format_principal(const struct control *control, const struct caller *caller)
{
	if (caller->session)
		return json_stringn(caller->session->principal.p, (size_t)caller->session->principal.len);
	if (caller->web_identity)
		return record_string(caller->web_identity);
	if (people_find_principal(control, caller->access_key))
		return json_string(people_find_principal(control, caller->access_key));
	return caller->access_key && keys_find_record(control, caller->access_key) ?
	       keys_format_principal(control, caller->access_key) : NULL;
}

const char *caller_describe(const struct control *control, const struct caller *caller)
{
	return people_find_principal(control, caller->access_key) ? "this role" : "this access key";
}

/* A person's key becomes the session for which it stands. */
static struct caller resolve_person(const struct control *control, const struct caller *caller,
				    struct role_session *room)
{
	struct caller resolved = *caller;

	if (!caller->session && people_find_session(control, caller->access_key, room))
		resolved.session = room;
	return resolved;
}

/* That of the key or role whose policy counts; "" if it is revoked or has expired. */
static const char *find_id(const struct control *control, const struct caller *caller, char room[ID_BYTES])
{
	if (!caller->session)
		return caller->access_key && keys_find_secret(control->store, caller->access_key) ?
		       caller->access_key : "";
	snprintf(room, ID_BYTES, "%.*s", (int)caller->session->role_id.len, caller->session->role_id.p);
	return keys_is_role(control, room) ? room : "";
}

static void begin_evaluation(struct evaluation *e, const struct caller *caller, const struct caller_request *request)
{
	*e = (struct evaluation){ request, .context = { .now_ms = clock_os()->wall_ms(clock_os()) } };
	buf_init(&e->of_caller, ATTRIBUTES_MAX);
	buf_init(&e->of_resource, ATTRIBUTES_MAX);
	if (ip_address_parse(str_of(caller->address), &e->source))
		e->context.source = &e->source;
	policy_add_attribute(&e->of_caller, "aws:", "SecureTransport", str_of(caller->tls ? "true" : "false"));
	e->context.attributes[SET_OF_SESSION] = caller->session ? caller->session->attributes : BYTES_NULL;
	e->context.attributes[SET_OF_REQUEST] = request->attributes;
}

static void end_evaluation(struct evaluation *e)
{
	buf_release(&e->of_caller);
	buf_release(&e->of_resource);
}

static const struct policy_context *current_context(struct evaluation *e)
{
	e->context.attributes[SET_OF_CALLER] = bytes_of_buf(&e->of_caller);
	e->context.attributes[SET_OF_RESOURCE] = bytes_of_buf(&e->of_resource);
	return &e->context;
}

static void add_resource_tags(const struct control *control, const char *arn, struct buf *attributes)
{
	const struct cluster *cluster = cluster_find(control, cluster_record_get_arn, arn);
	const json_t *owner = cluster ? cluster->record : replicator_find(control, replicator_get_arn, arn);
	const struct cluster *scaled = scaling_find_cluster(control, arn);
	const struct managed_channel *channel = channels_find(control, channel_get_arn, arn);
	const char *role = strstr(arn, ":role/");

	if (strncmp(arn, "arn:aws:secretsmanager:", strlen("arn:aws:secretsmanager:")) == 0) {
		owner = secrets_find_for_access(control, arn);
		keys_add_tags(attributes, "secretsmanager:ResourceTag/", secret_get_tags(owner));
	} else if (strncmp(arn, "arn:aws:iam:", strlen("arn:aws:iam:")) == 0 && role) {
		const char *id = keys_find_role(control, role + strlen(":role/"));

		owner = id ? keys_find_record(control, id) : NULL;
	} else if (channel) {
		owner = channel->record;
	} else if (scaled) {
		owner = cluster_get_auto_scaling(scaled);
	} else if (!owner) {
		owner = kept_find_by_arn(control, arn);
	}
	keys_add_tags(attributes, "aws:ResourceTag/", resource_get_tags(owner));
}

/* Whether an attached cluster runs a registry is not known here, so it counts as one that does. */
static bool is_topic_of_registry(const struct control *control, const char *arn)
{
	if (!policy_is_schemas_topic(str_of(arn)))
		return false;
	const char *kind = strstr(arn, ":topic/"), *path = strchr(kind, '/');
	json_t *cluster_arn =
		json_sprintf("%.*s:cluster%.*s", (int)(kind - arn), arn, (int)(strrchr(path, '/') - path), path);
	const struct cluster *cluster =
		cluster_arn ? cluster_find(control, cluster_record_get_arn, json_string_value(cluster_arn)) : NULL;

	json_decref(cluster_arn);
	return !cluster || listeners_have_registry(cluster_get_spec(cluster));
}

static enum policy_decision decide_by_text(struct evaluation *e, const char *policy)
{
	enum policy_decision decision = POLICY_DENIES;
	char why[CONTROL_WHY_BYTES];
	struct buf compiled;

	buf_init(&compiled, KEYS_COMPILED_POLICY_MAX);
	if (policy_compile(str_of(policy), POLICY_OF_RESOURCE, &compiled, why, sizeof why) == OK)
		decision = policy_decide(bytes_of_buf(&compiled), current_context(e), str_of(e->request->action),
					 str_of(e->request->resource));
	buf_release(&compiled);
	return decision;
}

/* Takes over the name. */
static void add_principal(struct evaluation *e, json_t *name)
{
	json_t *value = json_sprintf("AWS:%s", json_string_value(name));

	policy_add_attribute(&e->of_caller, POLICY_PRINCIPAL_KEY, "", str_of(json_string_value(value)));
	json_decref(value);
	json_decref(name);
}

enum policy_decision caller_decide(const struct control *control, const struct caller *given,
				   const struct caller_request *request, const char *resource_policy, bool required)
{
	struct str action = str_of(request->action), resource = str_of(request->resource);
	struct role_session session;
	const struct caller resolved = resolve_person(control, given, &session), *caller = &resolved;
	char room[ID_BYTES];
	const char *id = find_id(control, caller, room);
	struct evaluation e;

	if (!id[0])
		return POLICY_DENIES;
	begin_evaluation(&e, caller, request);
	keys_add_attributes(control, id, caller->region ? caller->region : control->region, &e.of_caller);
	add_resource_tags(control, request->resource, &e.of_resource);
	e.context.has_registry = is_topic_of_registry(control, request->resource);
	enum policy_decision decision = caller->session ?
		role_session_decide(caller->session, keys_get_policy(control, id), *current_context(&e),
				    action, resource) :
		policy_decide(keys_get_policy(control, id), current_context(&e), action, resource);

	if (resource_policy && decision != POLICY_DENIES) {
		bool is_narrowed = caller->session && caller->session->policy.len >= 0 &&
			policy_decide(caller->session->policy, current_context(&e), action, resource) != POLICY_ALLOWS;

		add_principal(&e, keys_format_principal(control, id));
		add_principal(&e, caller_format_principal(control, caller));
		bool names_caller = decide_by_text(&e, resource_policy) == POLICY_ALLOWS && !is_narrowed;

		add_principal(&e, json_string(control->account_id));
		add_principal(&e, json_sprintf("arn:aws:iam::%s:root", control->account_id));
		enum policy_decision of_account = decide_by_text(&e, resource_policy);

		if (of_account == POLICY_DENIES || (required && of_account == POLICY_SILENT))
			decision = of_account;
		else if (names_caller)
			decision = POLICY_ALLOWS;
	}
	end_evaluation(&e);
	return decision;
}

enum policy_decision caller_decide_as(const struct caller *caller, const char *principal,
				      const struct caller_request *request, const char *resource_policy)
{
	struct evaluation e;

	begin_evaluation(&e, caller, request);
	policy_add_attribute(&e.of_caller, POLICY_PRINCIPAL_KEY, "", str_of(principal));
	enum policy_decision decision = decide_by_text(&e, resource_policy);

	end_evaluation(&e);
	return decision;
}

bool caller_could_be_allowed(const char *principal, const struct caller_request *request, const char *resource_policy)
{
	struct evaluation e = { request, .context = { .optimistic = true } };

	buf_init(&e.of_caller, ATTRIBUTES_MAX);
	buf_init(&e.of_resource, ATTRIBUTES_MAX);
	e.context.attributes[SET_OF_REQUEST] = request->attributes;
	policy_add_attribute(&e.of_caller, POLICY_PRINCIPAL_KEY, "", str_of(principal));
	enum policy_decision decision = decide_by_text(&e, resource_policy);

	end_evaluation(&e);
	return decision == POLICY_ALLOWS;
}

bool caller_names_action(const struct control *control, const struct caller *caller, const char *action)
{
	struct role_session session;
	const struct caller resolved = resolve_person(control, caller, &session);
	char room[ID_BYTES];
	const char *id = find_id(control, &resolved, room);

	return id[0] && policy_names_action(keys_get_policy(control, id), str_of(action));
}

bool caller_may(const struct control *control, const struct caller *caller, const struct caller_request *request)
{
	struct caller_request other = *request;

	for (size_t i = 0; i < sizeof companions / sizeof companions[0]; i++) {
		for (size_t k = 0; k < 2 && strcmp(companions[i].action, request->action) == 0; k++) {
			other.action = companions[i].also[k];
			if (other.action && caller_decide(control, caller, &other, NULL, false) == POLICY_DENIES)
				return false;
		}
	}
	return caller_decide(control, caller, request, NULL, false) == POLICY_ALLOWS;
}
