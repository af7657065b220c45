/* config.c - describe and alter settings of topics and brokers (traps 98, 99; ConfigHelper,
 * ConfigurationControlManager). */
#include "base/minmax.h"
#include "base/strings.h"
#include "base/text.h"
#include "meta/admin/admin.h"
#include "meta/admin/mirrored_settings.h"
#include "meta/admin/upgrade.h"
#include "meta/effect.h"
#include "meta/kafka_rule.h"
#include "meta/settings.h"
#include "meta/subscription.h"
#include "wire/kafka_error.h"

#define SOURCE_CLIENT_METRICS 7		/* DescribeConfigs: DYNAMIC_CLIENT_METRICS_CONFIG */
#define DESCRIBED_AT_ONCE 100
#define DESCRIBED_BYTES ((size_t)48 << 20)	/* of an answer; then the rest of it is refused */
enum { OP_SET, OP_DELETE, OP_APPEND, OP_SUBTRACT };

typedef struct describe_configs_response_describe_configs_resource_result shown_t;

static size_t described_bytes_max(const struct control *x)
{
	return x->memory_bytes_max > 0 ? min(x->memory_bytes_max, DESCRIBED_BYTES) : DESCRIBED_BYTES;
}

static struct str resource_key(struct control *x, int8_t type, struct str name)
{
	return control_text(x, control_num(x, "", type, " ", 0, "").p, name, "");
}

static int16_t refuse_rest(struct str *msg)
{
	*msg = CONTROL_TOO_MUCH;
	return KAFKA_INVALID_REQUEST;
}

static bool wanted(const struct describe_configs_request_describe_configs_resource *r, const char *name)
{
	for (int32_t i = 0; i < r->configuration_keys_n; i++)
		if (str_is(r->configuration_keys[i], name))
			return true;
	return r->configuration_keys_n <= 0;	/* null and empty: all */
}

static void show(struct control *x, const struct describe_configs_request *q, const struct conf_def *d,
		 const struct meta_value *v, int n, const char *value, shown_t *s)
{
	bool secret = d->type == CONF_PASSWORD;

	wire_init(&wire_describe_configs_response_describe_configs_resource_result, s);
	s->name = str_of(d->name);
	s->value = value && !secret ? control_text(x, "", conf_trim(str_of(value)), "") : STR_NULL;
	s->read_only = d->mode != CONF_CLUSTER_WIDE;
	s->config_source = (int8_t)(n > 0 ? v[0].source : META_DEFAULT);
	s->is_default = x->version == 0 && s->config_source == META_DEFAULT;
	s->is_sensitive = secret;
	s->config_type = (int8_t)d->type;
	s->documentation = q->include_documentation ? str_of(d->doc) : STR_NULL;
	s->synonyms_n = 0;
	if (!q->include_synonyms)
		return;
	s->synonyms = control_alloc(x, (size_t)n, sizeof *s->synonyms);
	s->synonyms_n = n;
	for (int i = 0; i < n; i++) {
		wire_init(&wire_describe_configs_response_describe_configs_synonym, &s->synonyms[i]);
		s->synonyms[i].name = str_of(v[i].name);
		s->synonyms[i].value = secret ? STR_NULL : control_text(x, "", conf_trim(str_of(v[i].value)), "");
		s->synonyms[i].source = (int8_t)v[i].source;
	}
}

/*
 * What is told of a topic setting's chain, as Kafka tells it: the topic's own value, then from the first place on
 * where the first of the broker settings behind it is set. Returns what is left.
 */
static int told(const struct conf_def *d, struct meta_value *v, int n)
{
	int32_t first = 0;
	int k = n > 0 && v[0].source == META_TOPIC ? 1 : 0;
	bool found = false;

	while (d->synonyms[first] && d->synonyms[first] != ',' && d->synonyms[first] != '*')
		first++;
	for (int i = k; i < n && first > 0; i++) {
		found |= str_eq(str_of(v[i].name), (struct str){ d->synonyms, first });
		if (found)
			v[k++] = v[i];
	}
	return k;
}

static bool has_own_value(const struct meta_conf *own, const struct conf_def *d)
{
	for (uint32_t i = 0; own && i < own->kv_n; i++)
		if (strcmp(own->kv[i * 2], d->name) == 0)
			return true;
	return false;
}

/* Resolving a default is most of the work, so `defaults` keeps each one for the next topic. NULL: not resolved yet. */
static void describe_topic(struct control *x, const struct describe_configs_request *q,
			   const struct describe_configs_request_describe_configs_resource *r, const shown_t **defaults,
			   struct describe_configs_response_describe_configs_result *a)
{
	const struct meta_topic *t = meta_topic(x->m, r->resource_name);
	const struct meta_conf *own = t ? meta_conf(x->m, "topics", r->resource_name) : NULL;
	struct meta_value v[META_CHAIN_MAX];
	char room[META_VALUE_MAX];

	if (!t) {
		a->error_code = control_check_name(x, r->resource_name, &a->error_message);
		if (a->error_code == KAFKA_NONE)
			a->error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
		return;
	}
	a->configs = control_alloc(x, conf_topic_defs_n, sizeof *a->configs);
	for (uint32_t i = 0; i < conf_topic_defs_n; i++) {
		const struct conf_def *d = &conf_topic_defs[i];

		if (!wanted(r, d->name))
			continue;
		if (defaults[i] && !has_own_value(own, d)) {
			a->configs[a->configs_n++] = *defaults[i];
			continue;
		}
		int n = meta_topic_chain(x->m, x->conf, x->node, r->resource_name, d, v);
		n = told(d, v, n);
		struct meta_resolution resolved = meta_resolve_topic_value(x->m, x->conf, x->node, r->resource_name,
									   t->parts[0].replicas.n, d, room);
		/* A list may be longer than room. */
		const char *value = resolved.source == META_TOPIC ? v[0].value : room;

		if (resolved.is_common_default)
			defaults[i] = &a->configs[a->configs_n];
		show(x, q, d, v, n, resolved.has_value ? value : NULL, &a->configs[a->configs_n++]);
	}
}

static bool is_self(const struct control *x, struct str name)
{
	int64_t id;

	return conf_parse_int(name, &id) && id == x->node;
}

/* The value of a name that has no row in settings.def can be anything, so it is hidden, as in Kafka, unless the name is
 * one of Kafka's that has no effect here. */
static struct conf_def define_stored(struct control *x, const char *name, const char *value)
{
	char *why = control_alloc(x, CONF_ERR_BYTES, 1);
	bool known = conf_classify(str_of(name), str_of(value), why) == CONF_CLASS_NO_EFFECT;
	bool secret = !known || strstr(name, "password") || strstr(name, "secret") || strstr(name, "jaas") ||
		      strstr(name, "key");

	return (struct conf_def){ .name = name, .doc = why, .type = secret ? CONF_PASSWORD : CONF_STRING,
				  .mode = CONF_CLUSTER_WIDE };
}

/* Adds the dynamic settings of one layer that have no row in settings.def, unless a stronger layer has them. */
static void describe_stored(struct control *x, const struct describe_configs_request *q,
			    const struct describe_configs_request_describe_configs_resource *r, struct str layer,
			    struct describe_configs_response_describe_configs_result *a)
{
	const struct meta_conf *stored = meta_conf(x->m, "brokers", layer);
	bool overridable = !str_eq(layer, r->resource_name);

	for (uint32_t i = 0; stored && i < stored->kv_n; i++) {
		const char *name = stored->kv[i * 2], *value = stored->kv[i * 2 + 1];
		struct meta_value v = { name, value, layer.len > 0 ? META_BROKER : META_DEFAULT_BROKER, 1 };

		if (conf_def(str_of(name)) || !wanted(r, name) ||
		    (overridable && meta_conf_get(x->m, "brokers", r->resource_name, name)))
			continue;
		struct conf_def d = define_stored(x, control_text(x, "", str_of(name), "").p, value);

		v.name = d.name;
		show(x, q, &d, &v, 1, value, &a->configs[a->configs_n++]);
	}
}

/* Kafka's settings that have no effect here, except those that describe_stored() adds. */
static void describe_ignored(struct control *x, const struct describe_configs_request *q,
			     const struct describe_configs_request_describe_configs_resource *r,
			     struct describe_configs_response_describe_configs_result *a)
{
	struct conf_def d;

	for (uint32_t at = 0; conf_next_described(&at, &d);) {
		struct meta_value v[2];
		int n = 0;

		if (!wanted(r, d.name) || meta_conf_get(x->m, "brokers", r->resource_name, d.name) ||
		    meta_conf_get(x->m, "brokers", STR(""), d.name))
			continue;
		if (conf_ignored_str(x->conf, d.name))
			v[n++] = (struct meta_value){ d.name, conf_ignored_str(x->conf, d.name), META_STATIC, 1 };
		if (d.def)
			v[n++] = (struct meta_value){ d.name, d.def, META_DEFAULT, 1 };
		show(x, q, &d, v, n, n > 0 ? v[0].value : NULL, &a->configs[a->configs_n++]);
	}
}

static uint32_t count_stored(const struct control *x, struct str layer)
{
	const struct meta_conf *stored = meta_conf(x->m, "brokers", layer);

	return stored ? stored->kv_n : 0;
}

/* Kafka has these only while they are set, so tools take one that is listed for a throttle in force. */
static bool is_throttle(const struct conf_def *d)
{
	return strcmp(d->name, "leader.replication.throttled.rate") == 0 ||
	       strcmp(d->name, "follower.replication.throttled.rate") == 0 ||
	       strcmp(d->name, "replica.alter.log.dirs.io.max.bytes.per.second") == 0;
}

/* For a name with EFFECT_STORED_PREFIX, *ret_id gets the rest. */
static bool names_stored_broker(const struct control *x, struct str name, struct str *ret_id)
{
	int64_t id;

	if (!str_skip_prefix(&name, EFFECT_STORED_PREFIX) || !conf_parse_int(name, &id))
		return false;
	if (id < 0 || id > INT32_MAX || !meta_broker(x->m, (int32_t)id))
		return false;
	*ret_id = name;
	return true;
}

static void describe_stored_broker(struct control *x, const struct describe_configs_request *q,
				   const struct describe_configs_request_describe_configs_resource *r, struct str id,
				   struct describe_configs_response_describe_configs_result *a)
{
	a->configs = control_alloc(x, count_stored(x, id), sizeof *a->configs);
	for (const struct conf_def *d = conf_defs; d < conf_defs + conf_defs_n; d++) {
		struct meta_value own = { d->name, meta_conf_get(x->m, "brokers", id, d->name), META_BROKER, 1 };

		if (own.value && d->mode == CONF_CLUSTER_WIDE && wanted(r, d->name))
			show(x, q, d, &own, 1, own.value, &a->configs[a->configs_n++]);
	}
}

static void describe_broker(struct control *x, const struct describe_configs_request *q,
			    const struct describe_configs_request_describe_configs_resource *r,
			    struct describe_configs_response_describe_configs_result *a)
{
	struct meta_value v[META_CHAIN_MAX];
	bool all = r->resource_name.len == 0;
	struct str stored_id;
	int64_t id;

	if (names_stored_broker(x, r->resource_name, &stored_id)) {
		describe_stored_broker(x, q, r, stored_id, a);
		return;
	}
	if (!all && !conf_parse_int(r->resource_name, &id)) {
		a->error_code = KAFKA_INVALID_REQUEST;
		a->error_message = control_text(x, "Broker id must be an integer, but it is: ", r->resource_name, "");
		return;
	}
	if (!all && !is_self(x, r->resource_name)) {
		a->error_code = KAFKA_INVALID_REQUEST;
		a->error_message = control_text(x, control_num(x, "Unexpected broker id, expected ", x->node,
						" or empty string, but received ", 0, "").p, r->resource_name, "");
		return;
	}
	uint32_t stored_n = count_stored(x, r->resource_name) + count_stored(x, STR(""));

	a->configs = control_alloc(x, conf_defs_n + conf_described_max + stored_n, sizeof *a->configs);
	for (uint32_t i = 0; i < conf_defs_n; i++) {
		const struct conf_def *d = &conf_defs[i];
		int from = 0;

		if (!wanted(r, d->name))
			continue;
		int n = meta_broker_chain(x->m, x->conf, x->node, d, v);
		bool is_set = n > 0 && v[0].source != META_DEFAULT;

		if (!is_set && r->configuration_keys_n <= 0 && is_throttle(d))
			continue;
		if (all) {		/* the cluster's default resource: only what is set there */
			while (from < n && v[from].source != META_DEFAULT_BROKER)
				from++;
			if (from == n)
				continue;
			n = from + 1;
		}
		show(x, q, d, v + from, n - from, n > 0 ? v[from].value : NULL, &a->configs[a->configs_n++]);
	}
	if (!all) {
		describe_ignored(x, q, r, a);
		describe_stored(x, q, r, r->resource_name, a);
	}
	describe_stored(x, q, r, STR(""), a);
}

static void describe_group(struct control *x, const struct describe_configs_request *q,
			   const struct describe_configs_request_describe_configs_resource *r,
			   struct describe_configs_response_describe_configs_result *a)
{
	struct meta_value v[META_CHAIN_MAX + 1];
	struct conf_def d;
	struct str key;
	const char *value;
	int n;

	a->error_code = control_group_key(x, r->resource_name, &key, &a->error_message);
	a->configs = control_alloc(x, CONTROL_GROUP_SETTINGS, sizeof *a->configs);
	for (int i = 0; !a->error_code && (value = control_group_setting(x, key, i, &d, v, &n)) != NULL; i++)
		if (wanted(r, d.name))
			show(x, q, &d, v, n, value, &a->configs[a->configs_n++]);
}

static void describe_subscription(struct control *x, const struct describe_configs_request *q,
				  const struct describe_configs_request_describe_configs_resource *r,
				  struct describe_configs_response_describe_configs_result *a)
{
	struct str key;

	a->error_code = subscription_key(x, r->resource_name, &key, &a->error_message);
	a->configs = control_alloc(x, SUBSCRIPTION_SETTINGS_N, sizeof *a->configs);
	for (int i = 0; !a->error_code && i < SUBSCRIPTION_SETTINGS_N; i++) {
		const struct conf_def *d = &subscription_settings[i];
		const char *own = meta_conf_get(x->m, SUBSCRIPTION_KIND, key, d->name);
		struct meta_value v = { d->name, own, (enum meta_source)SOURCE_CLIENT_METRICS, 1 };

		if (wanted(r, d->name))
			show(x, q, d, &v, own != NULL, own ? own : d->def, &a->configs[a->configs_n++]);
	}
}

static void describe(struct control *x, const struct describe_configs_request *q,
		     const struct describe_configs_request_describe_configs_resource *r, const shown_t **topic_defaults,
		     struct describe_configs_response_describe_configs_result *a)
{
	wire_init(&wire_describe_configs_response_describe_configs_result, a);
	a->error_message = STR("");
	a->resource_type = r->resource_type;
	a->resource_name = r->resource_name;
	a->configs_n = 0;
	if (control_full(x) || x->answer_bytes > described_bytes_max(x)) {
		a->error_code = refuse_rest(&a->error_message);
	} else if (a->resource_type == RESOURCE_TOPIC) {
		describe_topic(x, q, r, topic_defaults, a);
	} else if (a->resource_type == RESOURCE_BROKER) {
		describe_broker(x, q, r, a);
	} else if (a->resource_type == RESOURCE_GROUP) {
		describe_group(x, q, r, a);
	} else if (a->resource_type == RESOURCE_CLIENT_METRICS) {
		describe_subscription(x, q, r, a);
	} else {
		a->error_code = KAFKA_INVALID_REQUEST;
		a->error_message = control_num(x, "Unsupported resource type: ", a->resource_type, "", 0, "");
	}
}

/* Those that are asked for all of their settings, again and again, are looked at once. */
static void begin_describe(struct control *x, const struct describe_configs_request *q,
			   struct describe_configs_response *res)
{
	struct str *key = control_alloc(x, (size_t)q->resources_n, sizeof *key);

	wire_init(&wire_describe_configs_response, res);
	res->results = control_alloc(x, (size_t)q->resources_n, sizeof *res->results);
	res->results_n = q->resources_n;
	for (int32_t i = 0; i < q->resources_n; i++)
		key[i] = q->resources[i].configuration_keys_n > 0 ? STR_NULL :
			 resource_key(x, q->resources[i].resource_type, q->resources[i].resource_name);
	x->first = control_first(x, key, q->resources_n);
	x->size = control_alloc(x, (size_t)q->resources_n, sizeof *x->size);
}

bool control_describe_some(struct control *x, const struct describe_configs_request *q,
			   struct describe_configs_response *res)
{
	/* The metadata may change between two calls. */
	const shown_t **topic_defaults = (const shown_t **)control_alloc(x, conf_topic_defs_n, sizeof(const shown_t *));

	if (x->described == 0)
		begin_describe(x, q, res);
	for (int32_t k = 0; k < DESCRIBED_AT_ONCE && x->described < q->resources_n; k++) {
		int32_t i = x->described++, first = x->first[i];

		if (first != i && x->answer_bytes + x->size[first] <= described_bytes_max(x))
			res->results[i] = res->results[first];
		else
			describe(x, q, &q->resources[i], topic_defaults, &res->results[i]);
		if (first == i && wire_size(&wire_describe_configs_response_describe_configs_result, x->version,
					    &res->results[i], &x->size[i]) != OK)
			x->size[i] = 0;		/* the whole answer will fail, and say so */
		x->answer_bytes += x->size[first];
	}
	return x->described >= q->resources_n;
}

void control_describe_configs(struct control *x, const struct describe_configs_request *q,
			      struct describe_configs_response *res)
{
	while (!control_describe_some(x, q, res))
		continue;
}

/* ---- altering ---- */

struct change {
	struct str name, value;
	int8_t op;
};

/* A list with the elements of b appended or taken out. */
static struct str list_merge(struct control *x, struct str a, struct str b, bool append)
{
	size_t cap = (size_t)(a.len > 0 ? a.len : 0) + (size_t)(b.len > 0 ? b.len : 0) + 2;
	struct str *v = control_alloc(x, cap / 2 + 2, sizeof *v);
	struct text t = text_open(control_alloc(x, cap, 1), cap);
	int32_t n = 0, mid;

	for (int32_t at = 0; conf_list_next(append ? a : b, &at, &v[n]);)
		n++;
	mid = n;
	for (int32_t at = 0; conf_list_next(append ? b : a, &at, &v[n]);)
		n++;
	const int32_t *first = control_first(x, v, n);
	for (int32_t i = append ? 0 : mid; i < n; i++) {
		if (append ? i >= mid && first[i] != i : first[i] < mid)
			continue;
		if (t.len > 0)
			text_add(&t, ",");
		text_str(&t, v[i]);
	}
	return (struct str){ t.p, (int32_t)t.len };
}

/* Kafka reloads a store when its location is set again. That works here too: changed files are always reloaded. */
static bool repeats_store_location(const struct control *x, struct str name, struct str setting, struct str value)
{
	const char *key = str_is(setting, "ssl.keystore.location") ? "ssl.keystore.location" :
			  str_is(setting, "ssl.truststore.location") ? "ssl.truststore.location" : NULL;
	int32_t prefix = STR("listener.name.").len;
	struct str listener = { name.p + prefix, name.len - prefix - setting.len - 1 };
	const char *own = key ? conf_listener_str(x->conf, listener, NULL, key) : NULL;

	return key && str_is(value, own ? own : conf_str(x->conf, key));
}

static const struct conf_def *def_of(int8_t type, struct str name)
{
	for (int i = 0; type == RESOURCE_CLIENT_METRICS && i < SUBSCRIPTION_SETTINGS_N; i++)
		if (str_is(name, subscription_settings[i].name))
			return &subscription_settings[i];
	return type == RESOURCE_TOPIC ? conf_topic_def(name) : type == RESOURCE_BROKER ? conf_def(name) : NULL;
}

static int16_t check_broker(struct control *x, struct str name, struct str value, struct str *msg)
{
	char err[CONF_ERR_BYTES];
	const struct conf_def *d = conf_def(name);

	if (!d && conf_is_plugin(name, value)) {
		(void)conf_classify(name, value, err);
		*msg = control_text(x, "", str_of(err), "");
		return KAFKA_INVALID_REQUEST;
	}
	struct str of_listener = conf_listener_setting(name);

	if (of_listener.len > 0 && value.len >= 0 && !repeats_store_location(x, name, of_listener, value)) {
		*msg = control_text(x, "Cannot update these configs dynamically: [", name,
				    "]. To renew a certificate, replace its file.");
		return KAFKA_INVALID_REQUEST;
	}
	if (!d)
		return KAFKA_NONE;	/* Kafka stores names it does not know, for plug-ins */
	if (str_is(name, "num.replica.fetchers"))
		return KAFKA_NONE;	/* Kafka and earlier releases accept it */
	if (d->mode != CONF_CLUSTER_WIDE) {
		*msg = control_text(x, "Cannot update these configs dynamically: [", name, "]");
		return KAFKA_INVALID_REQUEST;
	}
	if (meta_setting_is_managed(x->m, d)) {
		*msg = control_text(x, "The control plane sets ", name, ". Use UpdateBrokerStorage.");
		return KAFKA_POLICY_VIOLATION;
	}
	if (value.len >= 0 && conf_check_value(d, value, err) != OK) {
		*msg = control_text(x, "", str_of(err), "");
		return KAFKA_INVALID_REQUEST;
	}
	return KAFKA_NONE;
}

/* value: of the setting now; null: it is not set. */
static int16_t change_one(struct control *x, int8_t type, struct change c, struct str *value, struct str *msg)
{
	bool topic = type == RESOURCE_TOPIC;
	const struct conf_def *d = def_of(type, c.name);
	int16_t rc;

	if (c.op < OP_SET || c.op > OP_SUBTRACT) {
		*msg = control_num(x, "Unknown operation type ", c.op, "", 0, "");
		return KAFKA_INVALID_REQUEST;
	}
	if (c.op == OP_DELETE) {		/* also of a name that nobody knows any more */
		*value = STR_NULL;
		return KAFKA_NONE;
	}
	if (c.value.len < 0) {
		*msg = control_text(x, "Null value not supported for : ", c.name, "");
		return KAFKA_INVALID_REQUEST;
	}
	if (c.op != OP_SET) {
		if (!d || d->type != CONF_LIST) {
			*msg = control_text(x, c.op == OP_APPEND ? "Can't APPEND to key " : "Can't SUBTRACT to key ",
					    c.name, " because its type is not LIST.");
			return KAFKA_INVALID_CONFIG;
		}
		c.value = list_merge(x, value->len >= 0 ? *value : str_of(d->def ? d->def : ""), c.value,
				     c.op == OP_APPEND);
	}
	rc = topic ? control_check_topic(x, c.name, c.value, msg) :
	     type == RESOURCE_BROKER ? check_broker(x, c.name, c.value, msg) : KAFKA_NONE;
	if (rc == KAFKA_NONE && !(topic && conf_topic_is_foreign(c.name)))
		*value = c.value;
	return rc;
}

static int16_t check_resource(struct control *x, int8_t type, struct str name, struct str *msg)
{
	int64_t id;

	if (type == RESOURCE_TOPIC) {
		if (meta_topic(x->m, name))
			return KAFKA_NONE;
		if (name.len == 0) {
			*msg = STR("Default topic resources are not allowed.");
			return KAFKA_INVALID_REQUEST;
		}
		int16_t rc = control_check_name(x, name, msg);

		if (rc == KAFKA_NONE)
			*msg = control_text(x, "The topic '", name, "' does not exist.");
		return rc ? rc : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
	}
	if (type == RESOURCE_BROKER) {	/* trap 98: clients send it to the broker it is about */
		if (name.len == 0 || is_self(x, name))
			return KAFKA_NONE;
		*msg = !conf_parse_int(name, &id) ?
		       control_text(x, "Node id must be an integer, but it is: ", name, "") :
		       control_text(x, control_num(x, "Unexpected broker id, expected ", x->node,
						   ", but received ", 0, "").p, name, "");
		return KAFKA_INVALID_REQUEST;
	}
	*msg = control_num(x, "Unknown resource type ", type, "", 0, "");
	return KAFKA_INVALID_REQUEST;
}

static int16_t check_group_change(struct control *x, struct group_change *change, struct str *msg)
{
	change->pairs = control_remove_authors(change->kv, change->pairs);
	int16_t rc = control_check_group(x, change->kv, change->pairs, msg);

	return rc != KAFKA_NONE ? rc : control_authorize_dead_letters(x, change, msg);
}

/* Tools send all settings of a topic again. A value that only Kafka 3 allows would then block every other change. */
static bool repeats_earlier_value(const struct control *x, struct str topic, struct change c)
{
	if (c.op != OP_SET || !kafka_rule_once_allowed(c.name, c.value))
		return false;
	const char *stored = meta_conf_get(x->m, "topics", topic, conf_topic_def(c.name)->name);

	return stored && str_is(c.value, stored);
}

static int16_t apply_change(struct control *x, int8_t type, struct str resource, struct change c, struct str *value,
			    struct str *msg)
{
	if (type != RESOURCE_TOPIC || !repeats_earlier_value(x, resource, c))
		return change_one(x, type, c, value, msg);
	*value = c.value;
	return KAFKA_NONE;
}

static bool only_deletes(const struct change *v, int32_t n)
{
	for (int32_t i = 0; i < n; i++)
		if (v[i].op != OP_DELETE)
			return false;
	return n > 0;
}

/* Checks the resource, and turns its name into the one under which its settings are stored. */
static int16_t resolve_resource(struct control *x, int8_t type, bool is_deletion, struct str *name, struct str *msg)
{
	if (control_full(x))
		return refuse_rest(msg);
	if (type == RESOURCE_GROUP)
		return control_group_key(x, *name, name, msg);
	if (type == RESOURCE_CLIENT_METRICS)
		return subscription_key(x, *name, name, msg);
	/* Only the broker itself can tell whether its release accepts a new value. */
	if (type == RESOURCE_BROKER && is_deletion && names_stored_broker(x, *name, name))
		return KAFKA_NONE;
	return check_resource(x, type, *name, msg);
}

enum alteration { ALTER_SOME, ALTER_ALL, ALTER_FOR_MIRROR };

/* All changes of one resource, or none. */
static int16_t alter(struct control *x, int8_t type, struct str name, const struct change *v, int32_t n,
		     enum alteration how, bool validate_only, struct str *msg)
{
	bool topic = type == RESOURCE_TOPIC;
	const char *kind = topic ? "topics" : type == RESOURCE_GROUP ? "groups" :
			   type == RESOURCE_CLIENT_METRICS ? SUBSCRIPTION_KIND : "brokers";
	int16_t rc = resolve_resource(x, type, only_deletes(v, n), &name, msg);

	if (rc != KAFKA_NONE)
		return rc;
	const struct meta_conf *old = how == ALTER_ALL ? NULL : meta_conf(x->m, kind, name);
	int32_t had = old ? (int32_t)old->kv_n : 0, all = had + (n > 0 ? n : 0);
	struct str *key = control_alloc(x, (size_t)all, sizeof *key);
	struct str *kv = control_alloc(x, (size_t)all * 2, sizeof *kv);	/* name, value, name, value ... */
	uint32_t pairs = 0;

	for (int32_t i = 0; i < all; i++) {
		key[i] = i < had ? str_of(old->kv[i * 2]) : v[i - had].name;
		kv[i * 2 + 1] = i < had ? str_of(old->kv[i * 2 + 1]) : STR_NULL;
	}
	const int32_t *first = control_first(x, key, all);
	bool *named = control_alloc(x, (size_t)all, sizeof *named);	/* by this request; it may be set already */

	for (int32_t i = had; i < all; i++) {
		if (named[first[i]]) {
			*msg = STR("Error due to duplicate config keys");
			return KAFKA_INVALID_REQUEST;
		}
		named[first[i]] = true;
	}
	for (int32_t i = had; rc == KAFKA_NONE && i < all; i++)
		rc = apply_change(x, type, name, v[i - had], &kv[first[i] * 2 + 1], msg);
	for (int32_t i = 0; i < all; i++)
		if (kv[i * 2 + 1].len >= 0) {
			kv[pairs * 2] = key[i];
			kv[pairs++ * 2 + 1] = kv[i * 2 + 1];
		}
	if (rc == KAFKA_NONE && topic && how != ALTER_FOR_MIRROR)
		rc = mirrored_settings_check(x, name, kv, pairs, msg);
	if (rc == KAFKA_NONE && topic)
		rc = control_check_together(x, kv, pairs, msg);
	if (rc == KAFKA_NONE && topic)
		rc = control_check_tiering(x, name, kv, pairs, msg);
	if (rc == KAFKA_NONE && topic)
		rc = control_check_registry_topic(x, name, kv, pairs, msg);
	if (rc == KAFKA_NONE && type == RESOURCE_GROUP) {
		struct group_change change = { name, key + had, all - had, kv, pairs };

		rc = check_group_change(x, &change, msg);
		kv = change.kv;
		pairs = change.pairs;
	}
	if (rc == KAFKA_NONE && type == RESOURCE_CLIENT_METRICS)
		rc = subscription_check(x, name, kv, pairs, msg);
	if (rc == KAFKA_NONE && !control_conf_fits(kv, pairs)) {
		*msg = CONTROL_CONF_TOO_LONG;
		rc = KAFKA_INVALID_CONFIG;
	}
	if (rc != KAFKA_NONE || validate_only)
		return rc;
	if (topic)
		control_check_topics(x);
	control_put_conf(x, kind, name, kv, pairs);
	return KAFKA_NONE;
}

/* Several entries of one resource would fight each other. */
static int16_t refuse_twice(struct str *msg)
{
	*msg = STR("Each resource must appear at most once.");
	return KAFKA_INVALID_REQUEST;
}

static void alter_incrementally(struct control *x, const struct incremental_alter_configs_request *q,
				enum alteration how, struct incremental_alter_configs_response *res)
{
	wire_init(&wire_incremental_alter_configs_response, res);
	res->responses = control_alloc(x, (size_t)q->resources_n, sizeof *res->responses);
	struct str *key = control_alloc(x, (size_t)q->resources_n, sizeof *key);

	for (int32_t i = 0; i < q->resources_n; i++)
		key[i] = resource_key(x, q->resources[i].resource_type, q->resources[i].resource_name);
	const uint8_t *named = control_named(x, key, q->resources_n);

	res->responses_n = q->resources_n;
	for (int32_t i = 0; i < q->resources_n; i++) {
		const struct incremental_alter_configs_request_alter_configs_resource *r = &q->resources[i];
		struct incremental_alter_configs_response_alter_configs_resource_response *a = &res->responses[i];
		struct change *v = control_alloc(x, (size_t)r->configs_n, sizeof *v);

		wire_init(&wire_incremental_alter_configs_response_alter_configs_resource_response, a);
		a->error_message = STR_NULL;
		a->resource_type = r->resource_type;
		a->resource_name = r->resource_name;
		for (int32_t k = 0; k < r->configs_n; k++)
			v[k] = (struct change){ r->configs[k].name, r->configs[k].value,
						r->configs[k].config_operation };
		a->error_code = named[i] != CONTROL_ONCE ? refuse_twice(&a->error_message) :
				alter(x, r->resource_type, r->resource_name, v, r->configs_n, how,
				      q->validate_only, &a->error_message);
	}
}

void control_incremental_alter_configs(struct control *x, const struct incremental_alter_configs_request *q,
				       struct incremental_alter_configs_response *res)
{
	alter_incrementally(x, q, ALTER_SOME, res);
}

void control_copy_settings(struct control *x, const struct incremental_alter_configs_request *q,
			   struct incremental_alter_configs_response *res)
{
	alter_incrementally(x, q, ALTER_FOR_MIRROR, res);
}

void control_alter_configs(struct control *x, const struct alter_configs_request *q,
			   struct alter_configs_response *res)
{
	wire_init(&wire_alter_configs_response, res);
	res->responses = control_alloc(x, (size_t)q->resources_n, sizeof *res->responses);
	struct str *key = control_alloc(x, (size_t)q->resources_n, sizeof *key);

	for (int32_t i = 0; i < q->resources_n; i++)
		key[i] = resource_key(x, q->resources[i].resource_type, q->resources[i].resource_name);
	const uint8_t *named = control_named(x, key, q->resources_n);

	res->responses_n = q->resources_n;
	for (int32_t i = 0; i < q->resources_n; i++) {
		const struct alter_configs_request_alter_configs_resource *r = &q->resources[i];
		struct alter_configs_response_alter_configs_resource_response *a = &res->responses[i];
		struct change *v = control_alloc(x, (size_t)r->configs_n, sizeof *v);

		wire_init(&wire_alter_configs_response_alter_configs_resource_response, a);
		a->error_message = STR_NULL;
		a->resource_type = r->resource_type;
		a->resource_name = r->resource_name;
		for (int32_t k = 0; k < r->configs_n; k++)
			v[k] = (struct change){ r->configs[k].name, r->configs[k].value, OP_SET };
		a->error_code = named[i] != CONTROL_ONCE ? refuse_twice(&a->error_message) :
				alter(x, r->resource_type, r->resource_name, v, r->configs_n, ALTER_ALL,
				      q->validate_only, &a->error_message);
	}
}
