/* audit_changes.c - see audit_changes.h. A change is kept as its name, topic id, resource and detail in msgpack. */
#include "auth/audit_changes.h"

#include "auth/audit_line.h"
#include "auth/records.h"
#include "base/strings.h"
#include "wire/kafka_error.h"
#include "wire/kafka_gen.h"
#include "wire/mirror_gen.h"
#include "wire/mp.h"

#define CONFIG_TYPE_TOPIC 2
#define CONFIG_TYPE_BROKER 4
#define CONFIG_TYPE_GROUP 32
#define CONFIG_DELETE 1
#define PARTITIONS_UNCOUNTED 10
#define CUT_MARK "..."
#define SEARCH_STEPS_MAX 4000000	/* for all changes of a request, whose order the client chooses */

struct description {
	struct text resource, detail;
};

typedef void describe_fn(struct reflect entry, struct description *d);

/* One list of changes in a request. An API may have several rows. */
struct audited_list {
	int16_t key;
	const char *list;		/* NULL: the request itself is the change */
	const char *type, *name;	/* name NULL: the entry is it. type NULL: `describe` names the resource. */
	const char *results, *result_name;	/* in the response; result_name NULL: they are in the same order */
	describe_fn *describe;		/* may be NULL */
};

static void add_item(struct text *t, const char *label, struct str value)
{
	text_add(t, t->len > 0 ? "," : "");
	text_add(t, label);
	text_str(t, value);
}

static void add_number(struct text *t, struct reflect r, const char *field, const char *label)
{
	if (!reflect_has(r, field))
		return;
	text_add(t, label);
	text_i64(t, reflect_number(r, field));
}

static void add_settings(struct reflect entry, bool with_values, struct text *t)
{
	struct reflect_array settings = reflect_array(entry, "configs");

	for (int32_t i = 0; i < settings.n; i++) {
		struct reflect setting = reflect_at(settings, i);
		bool resets = reflect_number(setting, "config_operation") == CONFIG_DELETE;

		add_item(t, resets ? "reset:" : "", reflect_str(setting, "name"));
		if (!with_values || resets)
			continue;
		text_add(t, "=");
		text_str(t, reflect_str(setting, "value"));
	}
}

static void describe_topic(struct reflect entry, struct description *d)
{
	add_number(&d->detail, entry, "num_partitions", "partitions=");
	add_number(&d->detail, entry, "count", "partitions=");
	add_settings(entry, true, &d->detail);
}

static const char *resource_prefix(int64_t type)
{
	if (type == CONFIG_TYPE_TOPIC)
		return "Topic:";
	if (type == CONFIG_TYPE_GROUP)
		return "Group:";
	if (type == CONFIG_TYPE_BROKER)
		return "Broker:";
	return "Cluster:";
}

static void describe_settings(struct reflect entry, struct description *d)
{
	int64_t type = reflect_number(entry, "resource_type");

	text_add(&d->resource, resource_prefix(type));
	text_str(&d->resource, reflect_str(entry, "resource_name"));
	add_settings(entry, type == CONFIG_TYPE_TOPIC || type == CONFIG_TYPE_GROUP, &d->detail);
}

/* "=2+3". A reassignment without replicas cancels the one in progress. */
static void add_replicas(struct text *t, struct reflect partition)
{
	const struct alter_partition_reassignments_request_reassignable_partition *move = partition.object;

	if (partition.type != &wire_alter_partition_reassignments_request_reassignable_partition)
		return;
	text_add(t, move->replicas_n < 0 ? "=cancel" : "=");
	for (int32_t i = 0; i < move->replicas_n; i++) {
		text_add(t, i > 0 ? "+" : "");
		text_i64(t, move->replicas[i]);
	}
}

/* "orders/0=17" */
static void add_partitions(struct reflect topic, struct text *t)
{
	struct reflect_array partitions = reflect_array(topic, "partitions");
	struct str name = reflect_str(topic, reflect_has(topic, "name") ? "name" : "topic_name");

	if (partitions.n == 0)
		add_item(t, "", name);
	for (int32_t i = 0; i < partitions.n; i++) {
		struct reflect partition = reflect_at(partitions, i);

		add_item(t, "", name);
		add_number(t, partition, "partition_index", "/");
		add_number(t, partition, "offset", "=");
		add_number(t, partition, "committed_offset", "=");
		add_number(t, partition, "start_offset", "=");
		add_replicas(t, partition);
	}
}

/* A long list is truncated, so its length comes first. */
static void add_partition_count(struct text *t, int64_t partitions)
{
	if (partitions > PARTITIONS_UNCOUNTED)
		text_printf(t, "partitions=%lld", (long long)partitions);
}

static void describe_partitions(struct reflect entry, struct description *d)
{
	add_partition_count(&d->detail, reflect_array(entry, "partitions").n);
	add_partitions(entry, &d->detail);
}

static void describe_offsets(struct reflect request, struct description *d)
{
	struct reflect_array topics = reflect_array(request, "topics");
	int64_t partitions = 0;

	for (int32_t i = 0; i < topics.n; i++)
		partitions += reflect_array(reflect_at(topics, i), "partitions").n;
	add_partition_count(&d->detail, partitions);
	for (int32_t i = 0; i < topics.n; i++)
		add_partitions(reflect_at(topics, i), &d->detail);
}

static struct str or_any(struct str name)
{
	return name.len < 0 ? STR("(any)") : name;
}

/* A creation or a filter. */
static void describe_acl(struct reflect entry, struct description *d)
{
	bool filter = reflect_has(entry, "resource_type_filter");
	int type = (int)reflect_number(entry, filter ? "resource_type_filter" : "resource_type");
	int64_t pattern = reflect_number(entry, filter ? "pattern_type_filter" : "resource_pattern_type");
	int64_t permission = reflect_number(entry, "permission_type");
	int operation = (int)reflect_number(entry, "operation");

	text_add(&d->resource, type == ACL_ANY ? "Any" : acl_resource_name(type));
	text_add(&d->resource, ":");
	text_str(&d->resource, or_any(reflect_str(entry, filter ? "resource_name_filter" : "resource_name")));
	text_add(&d->detail, permission == ACL_ALLOW ? "Allow" : permission == ACL_DENY ? "Deny" : "Any");
	add_item(&d->detail, operation == ACL_ANY ? "Any" : acl_operation_name(operation), STR(""));
	if (pattern == ACL_PREFIXED)
		add_item(&d->detail, "Prefixed", STR(""));
	add_item(&d->detail, "host=", or_any(reflect_str(entry, filter ? "host_filter" : "host")));
	add_item(&d->detail, "for=", or_any(reflect_str(entry, filter ? "principal_filter" : "principal")));
}

static void describe_credential(struct reflect entry, struct description *d)
{
	text_add(&d->detail, reflect_has(entry, "salt") ? "set:" : "delete:");
	text_add(&d->detail, reflect_number(entry, "mechanism") == SCRAM_SHA_256 ? "SCRAM-SHA-256" : "SCRAM-SHA-512");
}

/* "12.5", with up to 15 significant digits and 18 decimals. The value is at least 0, and below 1e18. */
static void add_decimal(struct text *t, double value)
{
	int64_t scale = 1;

	while (value * (double)scale < 1e14 && scale < INT64_C(1000000000000000000))
		scale *= 10;
	double scaled = value * (double)scale;
	int64_t digits = (int64_t)scaled;

	if (scaled - (double)digits >= 0.5)
		digits++;
	text_i64(t, digits / scale);
	if (digits % scale > 0)
		text_add(t, ".");
	for (int64_t rest = digits % scale; rest > 0; rest %= scale) {
		scale /= 10;
		text_i64(t, rest / scale);
	}
}

static void describe_quota(struct reflect entry, struct description *d)
{
	const struct alter_client_quotas_request_entry_data *e = entry.object;

	text_add(&d->resource, "Quota:");
	for (int32_t i = 0; i < e->entity_n; i++) {
		text_add(&d->resource, i > 0 ? "," : "");
		text_str(&d->resource, e->entity[i].entity_type);
		text_add(&d->resource, "=");
		text_str(&d->resource, e->entity[i].entity_name.len < 0 ? STR("(default)") : e->entity[i].entity_name);
	}
	for (int32_t i = 0; i < e->ops_n; i++) {
		add_item(&d->detail, e->ops[i].remove ? "reset:" : "", e->ops[i].key);
		if (e->ops[i].remove || !(e->ops[i].value >= 0 && e->ops[i].value < 1e18))
			continue;
		text_add(&d->detail, "=");
		add_decimal(&d->detail, e->ops[i].value);
	}
}

static void describe_cluster(struct reflect request, struct description *d)
{
	struct reflect_array features = reflect_array(request, "feature_updates");

	text_add(&d->resource, "Cluster");
	add_number(&d->detail, request, "broker_id", "broker=");
	add_number(&d->detail, request, "election_type", "type=");
	for (int32_t i = 0; i < features.n; i++) {
		add_item(&d->detail, "", reflect_str(reflect_at(features, i), "feature"));
		add_number(&d->detail, reflect_at(features, i), "max_version_level", "=");
	}
}

static void describe_marker(struct reflect entry, struct description *d)
{
	add_number(&d->resource, entry, "producer_id", "Producer:");
	text_add(&d->detail, reflect_number(entry, "transaction_result") ? "commit" : "abort");
}

static void add_names(struct text *t, struct reflect request, const char *field, const char *label)
{
	struct reflect_array names = reflect_array(request, field);

	for (int32_t i = 0; i < names.n; i++)
		add_item(t, label, reflect_str(reflect_at(names, i), NULL));
}

/* Of the source's properties, which are alike in both requests, only its addresses: the others may be secret. */
static void describe_mirror(struct reflect request, struct description *d)
{
	struct reflect_array source = reflect_array(request, "source");

	for (int32_t i = 0; i < source.n; i++) {
		const struct create_mirror_request_property *property = reflect_at(source, i).object;

		if (str_is(property->name, "bootstrap.servers"))
			add_item(&d->detail, "source=", str_of_bytes(property->value));
	}
	if (reflect_number(request, "validate_only"))
		add_item(&d->detail, "dry-run", STR(""));
	if (reflect_number(request, "force"))
		add_item(&d->detail, "force", STR(""));
	if (reflect_number(request, "adopt"))
		add_item(&d->detail, "adopt", STR(""));
	add_names(&d->detail, request, "topics", "topic=");
	add_names(&d->detail, request, "include_topics", "topics=");
	add_names(&d->detail, request, "include_groups", "groups=");
}

static void describe_discard(struct reflect request, struct description *d)
{
	add_item(&d->detail, reflect_number(request, "set_aside") ? "set-aside" : "accept-loss", STR(""));
	if (reflect_number(request, "partition") >= 0)
		add_number(&d->detail, request, "partition", "partition=");
	if (reflect_number(request, "validate_only"))
		add_item(&d->detail, "dry-run", STR(""));
}

static void describe_restore(struct reflect request, struct description *d)
{
	struct str name = reflect_str(request, "name");

	text_add(&d->resource, name.len > 0 ? "Topic:" : "Cluster");
	text_str(&d->resource, name);
	if (reflect_str(request, "topic").len > 0)
		add_item(&d->detail, "from=", reflect_str(request, "topic"));
	if (reflect_str(request, "time_option").len > 0)
		add_item(&d->detail, "", reflect_str(request, "time_option"));
	if (reflect_str(request, "taken_back").len > 0)
		add_item(&d->detail, "take-back", STR(""));
	if (reflect_number(request, "validate_only"))
		add_item(&d->detail, "dry-run", STR(""));
}

static void describe_mirror_control(struct reflect request, struct description *d)
{
	static const char *const actions[] = { "", "cancel", "time-out", "pause", "resume", "set-aside" };
	int64_t action = reflect_number(request, "action");

	if (action > 0 && action < (int64_t)(sizeof actions / sizeof *actions))
		add_item(&d->detail, actions[action], STR(""));
	add_number(&d->detail, request, "copy_access", "copy-access=");
}

static const struct audited_list lists[] = {
	{ KAFKA_CREATE_TOPICS, "topics", "Topic:", "name", "topics", "name", describe_topic },
	{ KAFKA_CREATE_PARTITIONS, "topics", "Topic:", "name", "results", "name", describe_topic },
	{ KAFKA_DELETE_TOPICS, "topic_names", "Topic:", NULL, "responses", "name", NULL },
	{ KAFKA_DELETE_TOPICS, "topics", "Topic:", "name", "responses", "name", NULL },
	{ KAFKA_DELETE_RECORDS, "topics", "Topic:", "name", "topics", "name", describe_partitions },
	{ KAFKA_ALTER_PARTITION_REASSIGNMENTS, "topics", "Topic:", "name", "responses", "name", describe_partitions },
	{ KAFKA_ALTER_CONFIGS, "resources", NULL, "resource_name", "responses", "resource_name", describe_settings },
	{ KAFKA_INCREMENTAL_ALTER_CONFIGS, "resources", NULL, "resource_name", "responses", "resource_name",
	  describe_settings },
	{ KAFKA_CREATE_ACLS, "creations", NULL, NULL, "results", NULL, describe_acl },
	{ KAFKA_DELETE_ACLS, "filters", NULL, NULL, "filter_results", NULL, describe_acl },
	{ KAFKA_ALTER_USER_SCRAM_CREDENTIALS, "deletions", "User:", "name", "results", "user", describe_credential },
	{ KAFKA_ALTER_USER_SCRAM_CREDENTIALS, "upsertions", "User:", "name", "results", "user", describe_credential },
	{ KAFKA_ALTER_CLIENT_QUOTAS, "entries", NULL, NULL, "entries", NULL, describe_quota },
	{ KAFKA_DELETE_GROUPS, "groups_names", "Group:", NULL, "results", "group_id", NULL },
	{ KAFKA_OFFSET_COMMIT, NULL, "Group:", "group_id", NULL, NULL, describe_offsets },
	{ KAFKA_OFFSET_DELETE, NULL, "Group:", "group_id", NULL, NULL, describe_offsets },
	{ KAFKA_ALTER_SHARE_GROUP_OFFSETS, NULL, "Group:", "group_id", NULL, NULL, describe_offsets },
	{ KAFKA_DELETE_SHARE_GROUP_OFFSETS, NULL, "Group:", "group_id", NULL, NULL, describe_offsets },
	{ KAFKA_WRITE_TXN_MARKERS, "markers", NULL, NULL, "markers", NULL, describe_marker },
	{ KAFKA_ELECT_LEADERS, NULL, NULL, NULL, NULL, NULL, describe_cluster },
	{ KAFKA_UPDATE_FEATURES, NULL, NULL, NULL, NULL, NULL, describe_cluster },
	{ KAFKA_TAKE_OVER_STORE, NULL, NULL, NULL, NULL, NULL, describe_cluster },
	{ KAFKA_DISCARD_TIERED_RECORDS, NULL, "Topic:", "topic", NULL, NULL, describe_discard },
	{ KAFKA_DELETE_BACKUP, NULL, "Topic:", "topic", NULL, NULL, NULL },
	{ KAFKA_RESTORE_BACKUP, NULL, NULL, NULL, NULL, NULL, describe_cluster },
	{ KAFKA_START_RESTORE, NULL, NULL, NULL, NULL, NULL, describe_restore },
	{ KAFKA_CANCEL_RESTORE, NULL, NULL, NULL, NULL, NULL, describe_restore },
	{ KAFKA_FINALIZE_UPGRADE, NULL, NULL, NULL, NULL, NULL, describe_cluster },
	{ KAFKA_UNREGISTER_BROKER, NULL, NULL, NULL, NULL, NULL, describe_cluster },
	{ KAFKA_CREATE_MIRROR, NULL, "Mirror:", "name", NULL, NULL, describe_mirror },
	{ KAFKA_ALTER_MIRROR, NULL, "Mirror:", "name", NULL, NULL, describe_mirror },
	{ KAFKA_PROMOTE_MIRROR, NULL, "Mirror:", "name", NULL, NULL, describe_mirror },
	{ KAFKA_CONTROL_MIRROR, NULL, "Mirror:", "name", NULL, NULL, describe_mirror_control },
	{ KAFKA_SET_MIRROR_ACCESS, NULL, "Mirror:", "name", NULL, NULL, describe_mirror_control },
	{ KAFKA_DELETE_MIRROR, NULL, "Mirror:", "name", NULL, NULL, NULL },
};

#define LISTS_END (lists + sizeof lists / sizeof *lists)

static const struct audited_list *find_list(int16_t key)
{
	for (const struct audited_list *l = lists; l < LISTS_END; l++)
		if (l->key == key)
			return l;
	return NULL;
}

bool audit_covers(int16_t api_key)
{
	return find_list(api_key) != NULL;
}

static struct bytes topic_id_of(struct reflect entry)
{
	const struct uuid *id = reflect_uuid(entry, "topic_id");

	return id && !uuid_is_zero(id) ? (struct bytes){ id->b, sizeof id->b } : BYTES_NULL;
}

static void describe_entry(const struct audited_list *l, struct reflect entry, struct buf *changes)
{
	char room[2][AUDIT_VALUE_MAX + 1];
	struct description d = { text_open(room[0], sizeof room[0]), text_open(room[1], sizeof room[1]) };
	struct str name = l->name || l->type ? reflect_str(entry, l->name) : STR_NULL;

	if (l->type) {
		text_add(&d.resource, l->type);
		text_str(&d.resource, name);
	}
	if (l->describe)
		l->describe(entry, &d);
	if (d.detail.len == AUDIT_VALUE_MAX)
		memcpy(room[1] + AUDIT_VALUE_MAX - strlen(CUT_MARK), CUT_MARK, sizeof CUT_MARK);
	mp_put_str(changes, name);
	mp_put_bytes(changes, topic_id_of(entry));
	mp_put_str(changes, (struct str){ room[0], (int32_t)d.resource.len });
	mp_put_str(changes, (struct str){ room[1], (int32_t)d.detail.len });
}

void audit_describe_request(int16_t api_key, struct reflect request, struct buf *changes)
{
	/* Even the trial of a mirror makes the broker connect to an address of the caller's choice. */
	if (reflect_number(request, "validate_only") && api_key != KAFKA_CREATE_MIRROR)
		return;
	for (const struct audited_list *l = find_list(api_key); l && l < LISTS_END && l->key == api_key; l++) {
		struct reflect_array entries = l->list ? reflect_array(request, l->list) : (struct reflect_array){ 0 };

		if (!l->list)
			describe_entry(l, request, changes);
		for (int32_t i = 0; i < entries.n; i++)
			describe_entry(l, reflect_at(entries, i), changes);
	}
}

/* ---- results ---- */

bool audit_may_have_changed(const char *result)
{
	return strcmp(result, AUDIT_OK) == 0 || strcmp(result, AUDIT_PARTIAL) == 0 ||
	       strcmp(result, AUDIT_UNKNOWN) == 0 || strcmp(result, kafka_error_name(KAFKA_REQUEST_TIMED_OUT)) == 0;
}

struct tally {
	int16_t error;			/* the first */
	bool some_succeeded;
};

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the schemas */
static void count_results(struct reflect r, struct tally *tally)
{
	static const char *const inner[] = {
		"topics", "responses", "results", "partitions", "replica_election_results", "partition_result",
	};
	int16_t code = (int16_t)reflect_number(r, "error_code");
	bool is_leaf = true;

	if (tally->error == KAFKA_NONE)
		tally->error = code;
	for (size_t k = 0; code == KAFKA_NONE && k < sizeof inner / sizeof *inner; k++) {
		struct reflect_array entries = reflect_array(r, inner[k]);

		is_leaf &= entries.n == 0;
		for (int32_t i = 0; i < entries.n; i++)
			count_results(reflect_at(entries, i), tally);
	}
	tally->some_succeeded |= is_leaf && code == KAFKA_NONE;
}

/* A change that took effect for some partitions must not look like a refusal. */
static const char *name_result(struct reflect r)
{
	struct tally tally = { 0 };

	count_results(r, &tally);
	return tally.error == KAFKA_NONE ? AUDIT_OK : tally.some_succeeded ? AUDIT_PARTIAL :
									     kafka_error_name(tally.error);
}

struct search {
	const struct audited_list *list;
	struct reflect_array results;
	int32_t next;			/* results mostly have the order of the request */
	int64_t steps;
};

static const char *find_result(struct search *s, struct str name, struct bytes id)
{
	if (!s->list->result_name)
		return s->next < s->results.n ? name_result(reflect_at(s->results, s->next++)) : AUDIT_UNKNOWN;
	for (int32_t i = 0; i < s->results.n && s->steps++ < SEARCH_STEPS_MAX; i++) {
		struct reflect result = reflect_at(s->results, s->next);

		s->next = (s->next + 1) % s->results.n;
		if (id.len > 0 ? str_eq(str_of_bytes(id), str_of_bytes(topic_id_of(result))) :
				 str_eq(name, reflect_str(result, s->list->result_name)))
			return name_result(result);
	}
	return AUDIT_UNKNOWN;
}

void audit_match_response(int16_t api_key, struct bytes changes, struct reflect response,
			  void (*on_change)(void *ctx, const struct audit_change *change), void *ctx)
{
	struct search s = { .list = find_list(api_key) };

	if (changes.len <= 0)
		return;
	bool has_entries = response.type && s.list->results && reflect_number(response, "error_code") == KAFKA_NONE;

	if (has_entries)
		s.results = reflect_array(response, s.list->results);
	for (struct mp_reader r = mp_open(changes); mp_ok(&r) && !mp_end(&r);) {
		struct str name = mp_str(&r);
		struct bytes id = mp_bin(&r);
		struct audit_change change = { .resource = mp_str(&r) };

		change.detail = mp_str(&r);
		change.result = has_entries ? find_result(&s, name, id) : response.type ? name_result(response) :
											 AUDIT_UNKNOWN;
		if (mp_ok(&r))
			on_change(ctx, &change);
	}
}
