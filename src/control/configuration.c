/* configuration.c - see configuration.h. */
#include "control/configuration.h"

#include <stdio.h>
#include <string.h>

#include "auth/encoding.h"
#include "auth/principal_map.h"
#include "base/conf.h"
#include "control/advertised.h"
#include "control/backups/backups.h"
#include "control/control.h"
#include "control/store/record.h"
#include "control/tiered_storage.h"
#include "meta/state.h"

#define TIERED_SEGMENT_BYTES "134217728"	/* MSK's default */

/* MSK's list, by name or prefix, and Moldau's own. None names a file, an address or a credential. */
static const char *const allowed[] = {
	"allow.everyone.if.no.acl.found",
	"auto.create.topics.enable",
	"auto.leader.rebalance.enable",
	"broker.session.timeout.ms",
	"compression.",
	"connections.max.idle.ms",
	ADVERTISED_SETTING,
	REGISTRY_SETTING,
	"default.replication.factor",
	"delete.topic.enable",
	"disk.slow.ms",
	"durability",
	"fetch.max.bytes",
	"group.",
	"leader.imbalance.",
	"log.cleaner.",
	"log.local.retention.",
	"log.preallocate",
	"max.connections.per.ip.overrides",
	"remote.log.reader.threads",
	"remote.log.manager.",
	"remote.list.offsets.request.timeout.ms",
	"remote.log.sweep.interval.ms",
	"follower.fetch.last.tiered.offset.enable",
	"rsm.config.fetch.chunk.cache.size",
	"log.cleanup.policy",
	"log.flush.",
	"log.index.",
	"log.message.",
	"log.retention.",
	"log.roll.",
	"log.segment.",
	"max.connections",
	"max.connections.per.ip",
	"max.incremental.fetch.session.cache.slots",
	"message.max.bytes",
	"min.insync.replicas",
	"num.io.threads",
	"num.network.threads",
	"num.partitions",
	"num.recovery.threads.per.data.dir",
	"num.replica.fetchers",
	"offsets.",
	"process.hang.timeout.ms",
	"producer.id.expiration.ms",
	"replica.",
	"socket.",
	"transaction.",
	"transactional.id.expiration.ms",
	"unclean.leader.election.enable",
	"zookeeper.connection.timeout.ms",
	"zookeeper.session.timeout.ms",
	"zookeeper.set.acl",
	"groups.memory.bytes",
	"share.memory.bytes",
	"transactions.memory.bytes",
	"connections.max.reauth.ms",
	"disk.bytes.per.second",
	"metrics.restricted",
	"backup.wait.max.ms",
	"connection.failed.authentication.delay.ms",
	"errors.deadletterqueue.",
	"log.remote.copy.lag.",
	"log.scrub.bytes.per.second",
	"max.decompressed.message.bytes",
	"max.request.partition.size.limit",
	"offset.metadata.max.bytes",
	"producers.max",
	"quota.window.",
	"telemetry.max.bytes",
	"ssl.principal.mapping.rules",
};

static bool is_allowed(const char *name)
{
	for (size_t i = 0; i < sizeof allowed / sizeof allowed[0]; i++) {
		size_t len = strlen(allowed[i]);

		if (strncmp(name, allowed[i], len) == 0 && (name[len] == 0 || allowed[i][len - 1] == '.'))
			return true;
	}
	return false;
}

static json_t *parse_json(const char *text, size_t len, char *why)
{
	json_t *object = json_loadb(text, len, 0, NULL), *value;
	const char *name;
	bool valid = json_is_object(object);

	json_object_foreach(object, name, value)
		valid &= json_is_string(value);
	if (valid)
		return object;
	json_decref(object);
	snprintf(why, CONTROL_WHY_BYTES, "It is not a JSON object of strings.");
	return NULL;
}

static json_t *parse_properties(const char *text, size_t len, char *why)
{
	struct properties list = { 0 };
	json_t *object = NULL;

	if (properties_parse(&list, "properties", text, len, why, CONTROL_WHY_BYTES) == OK)
		object = json_object();
	for (uint32_t i = 0; object && i < list.n; i++)
		json_object_set_new(object, list.v[i].name, record_string(list.v[i].value));
	properties_release(&list);
	return object;
}

json_t *configuration_decode(const char *base64, char *why)
{
	char text[CONFIGURATION_TEXT_MAX + 1];
	int32_t len = base64_decode(BASE64_STANDARD, str_of(base64), (uint8_t *)text, CONFIGURATION_TEXT_MAX);

	if (len < 0) {
		snprintf(why, CONTROL_WHY_BYTES, "It must be the base64 of at most %d bytes.", CONFIGURATION_TEXT_MAX);
		return NULL;
	}
	text[len] = 0;
	return (text[strspn(text, " \t\r\n")] == '{' ? parse_json : parse_properties)(text, (size_t)len, why);
}

/* A broker compiles them only if it has a TLS listener, which a cluster can get later. */
static bool check_mapping_rules(const json_t *properties, char *why)
{
	const char *rules = json_string_value(json_object_get(properties, "ssl.principal.mapping.rules"));
	struct principal_map *map = rules ? principal_map_compile(str_of(rules), why, CONTROL_WHY_BYTES) : NULL;

	if (!map)
		return !rules;
	principal_map_free(map);
	return true;
}

static int check_switch(const char *name, const char *value, char *why)
{
	bool is_on;

	if (conf_parse_bool(str_of(value), &is_on))
		return OK;
	snprintf(why, CONTROL_WHY_BYTES, "%s must be true or false.", name);
	return E_BAD;
}

bool configuration_check(json_t *properties, char *why)
{
	_Static_assert(CONF_ERR_BYTES <= CONTROL_WHY_BYTES, "a setting's error fits a message");
	struct conf *conf = conf_open();
	const char *name;
	json_t *value;
	int err = OK;

	json_object_foreach(properties, name, value) {
		if (strcmp(name, ADVERTISED_SETTING) == 0)
			err = advertised_check_value(json_string_value(value), why) ? OK : E_BAD;
		else if (strcmp(name, REGISTRY_SETTING) == 0)
			err = check_switch(name, json_string_value(value), why);
		else
			err = conf_set(conf, str_of(name), str_of(json_string_value(value)), why);
		if (err >= 0 && !is_allowed(name)) {
			snprintf(why, CONTROL_WHY_BYTES, "%.200s cannot be set by a configuration.", name);
			err = E_BAD;
		}
		if (err < 0)
			break;
	}
	if (err >= 0)			/* the one setting without a default */
		err = conf_set(conf, STR("node.id"), STR("1"), why);
	if (err >= 0)
		err = conf_check(conf, why);
	conf_free(conf);
	return err >= 0 && check_mapping_rules(properties, why);
}

bool configuration_is_live(const char *name)
{
	const struct conf_def *def = conf_def(str_of(name));

	return def && meta_setting_is_live(def);
}

bool configuration_is_dynamic(const char *name)
{
	const struct conf_def *def = conf_def(str_of(name));

	return def && def->mode == CONF_CLUSTER_WIDE;
}

static json_t *select_settings(const json_t *spec, bool live_only)
{
	int64_t gib = spec_get_volume_size(spec);
	json_t *selected = json_object(), *value;
	const char *name;

	if (tiered_storage_is_in_spec(spec))
		json_object_set_new(selected, "log.segment.bytes", json_string(TIERED_SEGMENT_BYTES));
	json_object_foreach(spec_get_server_properties(spec), name, value)
		if (live_only ? configuration_is_live(name) : conf_def(str_of(name)) != NULL)
			json_object_set(selected, name, value);
	backups_add_live_settings(spec, selected);
	json_object_set_new(selected, "log.dirs.max.bytes", json_sprintf("%lld", (long long)gib << 30));
	return selected;
}

json_t *configuration_settings(const json_t *spec)
{
	return select_settings(spec, false);
}

json_t *configuration_live_settings(const json_t *spec)
{
	return select_settings(spec, true);
}
