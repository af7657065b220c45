/* settings.c - effective settings: topic, broker, cluster default, configuration or file, default (ConfigHelper). */
#include "meta/settings.h"

#include "base/text.h"
#include "meta/file_retention.h"
#include "meta/kafka_rule.h"
#include "meta/state.h"

static void add(struct meta_value *v, int *n, const char *name, const char *value, enum meta_source source,
		int64_t factor)
{
	if (value && *n < META_CHAIN_MAX)
		v[(*n)++] = (struct meta_value){ name, value, source, factor };
}

static struct str node_name(char *room, int32_t node)
{
	struct text t = text_open(room, 16);

	text_i64(&t, node);
	return (struct str){ t.p, (int32_t)t.len };
}

bool meta_setting_is_managed(const struct meta *m, const struct conf_def *d)
{
	return strcmp(d->name, "log.dirs.max.bytes") == 0 &&
	       meta_conf_get(m, "brokers", STR(META_CONFIGURATION), d->name) != NULL;
}

/* What the cluster says of a setting. Older releases stored values of some that are read at the start only. */
static const char *dynamic(const struct meta *m, struct str broker, const struct conf_def *d)
{
	return d->mode == CONF_CLUSTER_WIDE && !meta_setting_is_managed(m, d) ?
	       meta_conf_get(m, "brokers", broker, d->name) : NULL;
}

bool meta_setting_is_live(const struct conf_def *d)
{
	static const char *const synonyms[] = { "log.flush.scheduler.interval.ms", "log.retention.hours",
						"log.retention.minutes", "log.roll.hours", "log.roll.jitter.hours" };
	bool live = d->mode == CONF_CLUSTER_WIDE;

	for (size_t i = 0; !live && i < sizeof synonyms / sizeof synonyms[0]; i++)
		live = strcmp(d->name, synonyms[i]) == 0;
	return live;
}

static const char *configured(const struct meta *m, const struct conf *c, const struct conf_def *d)
{
	if (meta_conf(m, "brokers", STR(META_CONFIGURATION)) && meta_setting_is_live(d))
		return meta_conf_get(m, "brokers", STR(META_CONFIGURATION), d->name);
	return conf_is_set(c, d->name) ? conf_str(c, d->name) : NULL;
}

/* The broker's layers of some of its settings (d[i] may be NULL), layer by layer. */
static void layers(const struct meta *m, const struct conf *c, int32_t node, const struct conf_def **d,
		   const int64_t *factor, int dn, struct meta_value *v, int *n)
{
	char room[16];
	struct str self = node_name(room, node);

	for (int i = 0; i < dn; i++)
		add(v, n, d[i]->name, dynamic(m, self, d[i]), META_BROKER, factor[i]);
	for (int i = 0; i < dn; i++)
		add(v, n, d[i]->name, dynamic(m, STR(""), d[i]), META_DEFAULT_BROKER, factor[i]);
	for (int i = 0; i < dn; i++)
		add(v, n, d[i]->name, configured(m, c, d[i]), META_STATIC, factor[i]);
	for (int i = 0; i < dn; i++)
		add(v, n, d[i]->name, kafka_rule_adapt_setting(c, d[i]).def, META_DEFAULT, factor[i]);
}

int meta_broker_chain(const struct meta *m, const struct conf *c, int32_t node, const struct conf_def *d,
		      struct meta_value *v)
{
	int n = 0;
	int64_t one = 1;

	layers(m, c, node, &d, &one, 1, v, &n);
	return n;
}

int meta_topic_chain(const struct meta *m, const struct conf *c, int32_t node, struct str topic,
		     const struct conf_def *d, struct meta_value *v)
{
	const struct conf_def *syn[4];
	int64_t factor[4];
	int n = 0, sn = 0;
	struct str one;

	if (topic.len > 0)
		add(v, &n, d->name, meta_conf_get(m, "topics", topic, d->name), META_TOPIC, 1);
	for (int32_t at = 0; sn < 4 && conf_list_next(str_of(d->synonyms), &at, &one);) {
		int32_t star = 0;

		while (star < one.len && one.p[star] != '*')
			star++;
		factor[sn] = 1;
		if (star < one.len)
			(void)conf_parse_int((struct str){ one.p + star + 1, one.len - star - 1 }, &factor[sn]);
		syn[sn] = conf_def((struct str){ one.p, star });
		if (syn[sn])
			sn++;
	}
	layers(m, c, node, syn, factor, sn, v, &n);
	if (sn == 0)
		add(v, &n, d->name, d->def, META_DEFAULT, 1);
	return n;
}

static struct longer_retention find_longer_retention(const struct meta *m, const struct conf *c, int32_t node,
						     const struct conf_def *d)
{
	if (strcmp(d->name, "retention.ms") == 0)
		return file_retention_find_longer(m, c, node, FILE_RETENTION_TIME);
	if (strcmp(d->name, "retention.bytes") == 0)
		return file_retention_find_longer(m, c, node, FILE_RETENTION_SIZE);
	return (struct longer_retention){ .exists = false };
}

/* Read it only through the two functions below. They note whether another topic could get another value. */
struct topic_facts {
	struct str name;
	int32_t replicas;
	const struct conf_def *wanted;
	bool is_used;
};

static int32_t read_replicas(struct topic_facts *topic)
{
	topic->is_used = true;
	return topic->replicas;
}

static int read_chain(const struct meta *m, const struct conf *c, int32_t node, struct topic_facts *topic,
		      const struct conf_def *d, struct meta_value *v)
{
	int n = meta_topic_chain(m, c, node, topic->name, d, v);

	if (d != topic->wanted || (n > 0 && v[0].source == META_TOPIC))
		topic->is_used = true;
	return n;
}

static bool resolve_value(const struct meta *m, const struct conf *c, int32_t node, struct topic_facts *topic,
			  const struct conf_def *d, char *ret, enum meta_source *ret_source)
{
	struct meta_value v[META_CHAIN_MAX];
	int n = read_chain(m, c, node, topic, d, v);
	struct text t = text_open(ret, META_VALUE_MAX);
	const char *value = n > 0 ? v[0].value : d->def;
	int64_t num;

	*ret_source = n > 0 ? v[0].source : META_DEFAULT;
	if (!value)
		return false;
	struct longer_retention longer = find_longer_retention(m, c, node, d);

	if (longer.exists && *ret_source != META_TOPIC) {
		text_i64(&t, longer.value);
		return true;
	}
	if (*ret_source == META_DEFAULT && strcmp(d->name, "min.insync.replicas") == 0)
		value = meta_default_min_isr(read_replicas(topic));
	if (n > 0 && v[0].factor != 1 && conf_parse_int(str_of(value), &num) &&
	    num <= INT64_MAX / v[0].factor) {
		text_i64(&t, num < 0 ? num : num * v[0].factor);
		return true;
	}
	text_add(&t, value);
	return true;
}

/* value has the default of the release that the broker presents, and gets that of the topic. */
static void limit_future_default(const struct meta *m, const struct conf *c, int32_t node, struct topic_facts *topic,
				 const struct conf_def *d, char *value)
{
	int64_t presented_ms, newest_ms, retention_ms;
	char retention[META_VALUE_MAX];
	enum meta_source source;

	if (strcmp(value, d->def) == 0)
		return;
	if (!conf_parse_int(str_of(value), &presented_ms) || !conf_parse_int(str_of(d->def), &newest_ms))
		return;
	if (!resolve_value(m, c, node, topic, conf_topic_def(STR("retention.ms")), retention, &source))
		return;
	if (!conf_parse_int(str_of(retention), &retention_ms))
		return;
	struct text t = text_open(value, META_VALUE_MAX);

	text_i64(&t, kafka_rule_limit_future_ms(presented_ms, newest_ms, retention_ms));
}

struct meta_resolution meta_resolve_topic_value(const struct meta *m, const struct conf *c, int32_t node,
						struct str topic, int32_t rf, const struct conf_def *d, char *ret)
{
	struct topic_facts facts = { .name = topic, .replicas = rf, .wanted = d };
	struct meta_resolution result;

	result.has_value = resolve_value(m, c, node, &facts, d, ret, &result.source);
	if (result.has_value && result.source == META_DEFAULT && strcmp(d->name, "message.timestamp.after.max.ms") == 0)
		limit_future_default(m, c, node, &facts, d, ret);
	result.is_common_default = !facts.is_used;
	return result;
}

bool meta_topic_value(const struct meta *m, const struct conf *c, int32_t node, struct str topic, int32_t rf,
		      const struct conf_def *d, char *ret, enum meta_source *ret_source)
{
	struct meta_resolution result = meta_resolve_topic_value(m, c, node, topic, rf, d, ret);

	*ret_source = result.source;
	return result.has_value;
}
