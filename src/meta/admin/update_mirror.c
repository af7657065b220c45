/* update_mirror.c - see update_mirror.h. */
#include "meta/admin/update_mirror.h"

#include "base/assert.h"
#include "base/minmax.h"
#include "meta/admin/mirrored_settings.h"
#include "meta/admin/upgrade.h"
#include "meta/level.h"
#include "meta/mirrors.h"
#include "wire/kafka_error.h"
#include "wire/mp.h"

#define RECORD_BYTES_MAX (900U << 10)
#define PARTITION_BYTES_MAX 4096
#define SETTINGS_MAX 100

typedef struct update_mirror_request_topic wanted_topic;
typedef struct update_mirror_response_topic_result topic_result;

static bool refuse(struct update_mirror_response *res, int16_t code, struct str why)
{
	res->error_code = code;
	res->error_message = why;
	return false;
}

/* ---- the definition ---- */

static bool is_valid_name(struct control *x, struct str name)
{
	struct str unused;

	return name.len <= MIRROR_NAME_MAX && control_check_name(x, name, &unused) == KAFKA_NONE;
}

static bool may_create(struct control *x, const struct update_mirror_request *q, struct update_mirror_response *res)
{
	if (!is_valid_name(x, q->name))
		return refuse(res, KAFKA_INVALID_REQUEST,
			      STR("A mirror's name must consist of 1 to 128 letters, digits, dots, underscores "
				  "and hyphens."));
	if (x->m->mirrors_n >= MIRRORS_MAX)
		return refuse(res, KAFKA_POLICY_VIOLATION,
			      control_num(x, "A cluster can have at most ", MIRRORS_MAX, " mirrors.", 0, ""));
	return true;
}

static bool has_id(struct control *x, const struct meta_mirror_node *node, const struct uuid *id)
{
	struct mirror_definition definition;

	return wire_decode(&wire_mirror_definition, 0, node->definition.p, (size_t)node->definition.len, x->arena,
			   &definition) == OK && uuid_eq(&definition.id, id);
}

/* False: the topic is not one of this mirror. */
static bool read_record(struct control *x, const struct meta_topic *t, const struct uuid *mirror_id,
			struct mirror_topic_record *ret)
{
	return t->mirror.state != MIRROR_TOPIC_NONE &&
	       wire_decode(&wire_mirror_topic_record, 0, t->mirror.record.p, (size_t)t->mirror.record.len, x->arena,
			   ret) == OK && uuid_eq(&ret->mirror_id, mirror_id);
}

static bool has_read_only_topics(struct control *x, const struct uuid *mirror_id)
{
	struct mirror_topic_record record;

	for (uint32_t i = 0; i < x->m->topics_n; i++)
		if (mirror_is_read_only(x->m->topics[i]->mirror) && read_record(x, x->m->topics[i], mirror_id, &record))
			return true;
	return false;
}

static void put_definition(struct control *x, struct str path, struct bytes definition, int32_t version)
{
	struct buf b;

	if (!x->m->has_mirror_directory) {
		buf_init(&b, 8);
		mp_put_array(&b, 1);
		mp_put_int(&b, META_FORMAT);
		control_op(x, META_CREATE, STR(MIRROR_DIRECTORY), &b, -1);
	}
	buf_init(&b, 2 * (size_t)MIRROR_DEFINITION_MAX);
	mp_put_array(&b, 2);
	mp_put_int(&b, MIRROR_FORMAT);
	mp_put_bytes(&b, definition);
	control_op(x, version < 0 ? META_CREATE : META_SET, path, &b, version);
}

/* The previous release would take such a definition for one without credentials. */
static bool is_sealed_too_early(struct control *x, struct bytes encoded)
{
	struct mirror_definition definition;

	if (encoded.len <= 0 || meta_level(x->m) >= META_LEVEL_DOUBT)
		return false;
	return wire_decode(&wire_mirror_definition, 0, encoded.p, (size_t)encoded.len, x->arena, &definition) == OK &&
	       definition.sealed_source.len > 0;
}

/* Whether the caller's view of the definition is the current one. */
static bool check_definition(struct control *x, const struct update_mirror_request *q,
			     const struct meta_mirror_node *node, struct update_mirror_response *res)
{
	if (q->definition.len > MIRROR_DEFINITION_MAX)
		return refuse(res, KAFKA_INVALID_REQUEST, STR("The mirror's definition is larger than 512 KiB."));
	if (is_sealed_too_early(x, q->definition))
		return refuse(res, KAFKA_POLICY_VIOLATION,
			      STR("The source's credentials can be encrypted only after `moldau upgrade finalize`."));
	if (q->version < 0 && node)
		return refuse(res, KAFKA_DUPLICATE_RESOURCE,
			      control_text(x, "A mirror named ", q->name, " exists already."));
	if (q->version < 0)
		return may_create(x, q, res);
	if (!node || !has_id(x, node, &q->mirror_id))
		return refuse(res, KAFKA_RESOURCE_NOT_FOUND,
			      control_text(x, "There is no mirror named ", q->name, "."));
	if (node->version != q->version || (q->remove && has_read_only_topics(x, &q->mirror_id)))
		return refuse(res, MIRROR_STALE_DEFINITION, STR("The mirror was changed meanwhile. Try again."));
	return true;
}

/* ---- settings ---- */

static bool is_effective(struct control *x, struct str topic, const struct update_mirror_request_setting *setting)
{
	char value[META_VALUE_MAX];
	enum meta_source source;

	return meta_topic_value(x->m, x->conf, x->node, topic, 1, conf_topic_def(setting->name), value, &source) &&
	       str_is(setting->value, value) && (!setting->is_pinned || source == META_TOPIC);
}

/* Whether the setting has to be written. topic: "" for a new one. */
static bool needs_setting(struct control *x, struct str topic, const struct update_mirror_request_setting *setting,
			  topic_result *result)
{
	struct str why;

	if (!conf_topic_def(setting->name) || is_effective(x, topic, setting))
		return false;
	int16_t code = control_check_topic(x, setting->name, setting->value, &why);

	if (code == KAFKA_NONE)
		return true;
	result->warning = control_text(x, "a setting is not copied: ", why, "");
	return false;
}

static void update_settings(struct control *x, const wanted_topic *wanted, topic_result *result)
{
	struct incremental_alter_configs_request_alter_configs_resource resource = {
		.resource_type = RESOURCE_TOPIC, .resource_name = wanted->name,
		.configs = control_alloc(x, (size_t)wanted->settings_n, sizeof *resource.configs) };
	struct incremental_alter_configs_request request = { .resources = &resource, .resources_n = 1 };
	struct incremental_alter_configs_response response;

	for (int32_t i = 0; i < wanted->settings_n; i++)
		if (needs_setting(x, wanted->name, &wanted->settings[i], result))
			resource.configs[resource.configs_n++] =
				(struct incremental_alter_configs_request_alterable_config){
					.name = wanted->settings[i].name, .value = wanted->settings[i].value };
	if (resource.configs_n == 0)
		return;
	control_copy_settings(x, &request, &response);
	if (response.responses[0].error_code != KAFKA_NONE)
		result->warning = control_text(x, "settings are not copied: ", response.responses[0].error_message, "");
}

/* ---- topics ---- */

/* The record is null if it is too large. */
static struct topic_mirror encode_record(struct control *x, enum mirror_topic_state state,
					 const struct mirror_topic_record *record)
{
	struct topic_mirror mirror = { state, BYTES_NULL };
	struct buf b;

	buf_init(&b, RECORD_BYTES_MAX);
	if (wire_encode(&wire_mirror_topic_record, 0, record, &b) == OK)
		mirror.record = (struct bytes){ memcpy(control_alloc(x, b.len, 1), b.p, b.len), (int32_t)b.len };
	buf_release(&b);
	return mirror;
}

/* With room for more elections, so that few of them change the metadata. Returns whether the record has changed. */
static bool follow_source_epoch(struct mirror_topic_record *record, int32_t source_epoch)
{
	if (source_epoch < 0 || !mirror_needs_epoch(record, source_epoch))
		return false;
	record->promoted_epoch = source_epoch + 2 * MIRROR_EPOCH_MARGIN;
	return true;
}

/*
 * Gives all partitions one leader epoch, which is at least `epoch` and above each one's, and returns it. A client that
 * comes from the source knows the source's epoch, and takes a lower one for a log that has lost its records.
 *
 * The partitions also get the floors of `wanted`, or none. Until its promotion, a mirror topic has the offsets of its
 * source, whatever floors it had before it was adopted.
 */
static int32_t raise_epochs(struct control *x, const struct meta_topic *t, const wanted_topic *wanted, int32_t epoch)
{
	for (int32_t i = 0; i < t->parts_n; i++)
		epoch = t->parts[i].leader_epoch >= epoch ? t->parts[i].leader_epoch + 1 : epoch;
	for (int32_t i = 0; i < t->parts_n; i++) {
		struct meta_part next = t->parts[i];
		struct buf b;

		next.leader_epoch = epoch;
		next.partition_epoch++;
		next.offset_floor = i < wanted->floors_n ? clamp(wanted->floors[i], 0, META_FLOOR_MAX) : 0;
		buf_init(&b, PARTITION_BYTES_MAX);
		meta_put_part(&b, &next);
		control_op(x, META_SET, control_path(x, "/topics", str_of(t->name), i), &b, t->parts[i].version);
	}
	return epoch;
}

/* As many replicas as at the source, if there are brokers for them, and no fewer than other topics get. */
static int16_t choose_replication_factor(struct control *x, int16_t at_source)
{
	int64_t usual = conf_int(x->conf, "default.replication.factor"), most = control_placeable(x);

	most = min(most, META_REPLICAS_MAX);
	most = min(most, at_source);
	return (int16_t)(most > usual ? most : -1);
}

static struct create_topics_request_creatable_topic plan_topic(struct control *x, const wanted_topic *wanted,
								topic_result *result)
{
	struct create_topics_request_creatable_topic topic = {
		.name = wanted->name, .num_partitions = wanted->partitions,
		.replication_factor = choose_replication_factor(x, wanted->replication_factor),
		.configs = control_alloc(x, (size_t)wanted->settings_n, sizeof *topic.configs) };

	for (int32_t i = 0; i < wanted->settings_n; i++)
		if (needs_setting(x, STR(""), &wanted->settings[i], result))
			topic.configs[topic.configs_n++] = (struct create_topics_request_creatable_topic_config){
				wanted->settings[i].name, wanted->settings[i].value };
	return topic;
}

/* All in one request, so that their names are checked against each other. */
static void create_topics(struct control *x, const struct update_mirror_request *q, topic_result *results)
{
	size_t n = (size_t)q->topics_n;
	struct create_topics_request request = { .topics = control_alloc(x, n, sizeof *request.topics),
						 .validate_only = q->validate_only };
	struct topic_mirror *mirrors = control_alloc(x, n, sizeof *mirrors);
	int32_t *origins = control_alloc(x, n, sizeof *origins);
	struct create_topics_response response;

	for (int32_t i = 0; i < q->topics_n; i++) {
		const wanted_topic *wanted = &q->topics[i];
		const struct meta_topic *existing = meta_topic(x->m, wanted->name);
		struct mirror_topic_record record;

		if (!uuid_is_zero(&wanted->topic_id) || results[i].refusal.len >= 0 ||
		    (existing && read_record(x, existing, &q->mirror_id, &record)))
			continue;
		record = (struct mirror_topic_record){
			.mirror_id = q->mirror_id, .source_topic_id = wanted->source_topic_id, .copied_ms = x->now_ms,
			.start_offsets = wanted->start_offsets, .start_offsets_n = wanted->start_offsets_n };
		(void)follow_source_epoch(&record, wanted->source_epoch);
		mirrors[request.topics_n] = encode_record(x, MIRROR_TOPIC_COPYING, &record);
		if (mirrors[request.topics_n].record.len < 0) {
			results[i].refusal = STR("It has too many partitions.");
			continue;
		}
		origins[request.topics_n] = i;
		request.topics[request.topics_n++] = plan_topic(x, wanted, &results[i]);
	}
	x->new_mirrors = mirrors;
	control_create_topics(x, &request, &response);
	must(response.topics_n == request.topics_n);	/* no name is there twice */
	for (int32_t i = 0; i < response.topics_n; i++)
		if (response.topics[i].error_code != KAFKA_NONE)
			results[origins[i]].refusal = response.topics[i].error_message;
}

static void grow_topic(struct control *x, const wanted_topic *wanted, topic_result *result)
{
	struct create_partitions_request_create_partitions_topic topic = {
		.name = wanted->name, .count = wanted->partitions, .assignments_n = -1 };
	struct create_partitions_request request = { .topics = &topic, .topics_n = 1 };
	struct create_partitions_response response;

	control_create_partitions(x, &request, &response);
	if (response.results[0].error_code != KAFKA_NONE)
		result->warning = control_text(x, "partitions are not added: ", response.results[0].error_message, "");
}

/* Returns whether one was new. */
static bool add_failures(struct control *x, const wanted_topic *wanted, int32_t partitions,
			 struct mirror_topic_record *record)
{
	if (wanted->failures_n == 0)
		return false;
	struct mirror_topic_record_failure *all =
		control_alloc(x, (size_t)record->failures_n + (size_t)wanted->failures_n, sizeof *all);
	bool *has_failed = control_alloc(x, (size_t)partitions, sizeof *has_failed);
	int32_t had = record->failures_n;

	for (int32_t i = 0; i < had; i++) {
		all[i] = record->failures[i];
		if (all[i].partition >= 0 && all[i].partition < partitions)
			has_failed[all[i].partition] = true;
	}
	record->failures = all;
	for (int32_t i = 0; i < wanted->failures_n; i++) {
		int32_t partition = wanted->failures[i].partition;

		if (partition < 0 || partition >= partitions || has_failed[partition])
			continue;
		has_failed[partition] = true;
		all[record->failures_n++] =
			(struct mirror_topic_record_failure){ partition, wanted->failures[i].cause };
	}
	return record->failures_n > had;
}

static void put_record(struct control *x, const struct meta_topic *t, enum mirror_topic_state state,
		       const struct mirror_topic_record *record)
{
	struct topic_mirror mirror = encode_record(x, state, record);
	struct buf b;

	if (mirror.record.len < 0)
		mirror.record = t->mirror.record;
	/* Versions of nodes begin anew with a later topic of this name. */
	control_check_topics(x);
	meta_put_mirror_topic(&b, &t->id, t->parts_n, t->directory, &t->origin, mirror);
	control_op(x, META_SET, control_path(x, "/topics", str_of(t->name), -1), &b, t->version);
}

/* Returns whether the record has changed. */
static bool approve_truncations(const wanted_topic *wanted, struct mirror_topic_record *record)
{
	bool changes = false;

	for (int32_t i = 0; i < wanted->approved_ends_n && i < record->approved_ends_n; i++)
		if (wanted->approved_ends[i] > record->approved_ends[i]) {
			record->approved_ends[i] = wanted->approved_ends[i];
			changes = true;
		}
	return changes;
}

/* Returns whether the record has changed. */
static bool take_notes(const wanted_topic *wanted, struct mirror_topic_record *record)
{
	bool changes = wanted->has_failed && !record->has_failed;

	record->has_failed |= wanted->has_failed;
	if (wanted->has_copied_acls) {
		record->copied_acls = wanted->copied_acls;
		record->copied_acls_n = wanted->copied_acls_n;
	}
	if (wanted->has_last_offsets) {
		record->last_offsets = wanted->last_offsets;
		record->last_offsets_n = wanted->last_offsets_n;
	}
	return changes || wanted->has_copied_acls || wanted->has_last_offsets;
}

static void update_record(struct control *x, const struct meta_topic *t, const wanted_topic *wanted,
			  struct mirror_topic_record *record)
{
	bool advances = wanted->state > (int)t->mirror.state && wanted->state <= MIRROR_TOPIC_PROMOTED;
	bool is_later = mirror_time_replaces(wanted->copied_ms, record->copied_ms, x->now_ms);
	bool is_promoted = advances && wanted->state == MIRROR_TOPIC_PROMOTED;
	bool ends_adoption = record->partings_n > 0 && (wanted->ends_adoption || is_promoted);
	bool changes = follow_source_epoch(record, wanted->source_epoch);

	changes |= approve_truncations(wanted, record);
	changes |= take_notes(wanted, record);
	changes |= add_failures(x, wanted, t->parts_n, record);
	if (!changes && !advances && !is_later && !ends_adoption)
		return;
	record->is_forced |= advances && wanted->is_forced;
	if (is_promoted) {
		int32_t epoch = raise_epochs(x, t, wanted, record->promoted_epoch);

		/* After an unfinished adoption, earlier epochs may have this cluster's own records. */
		record->promoted_epoch = record->partings_n > 0 ? 0 : epoch;
		record->is_abandoned = wanted->is_abandoned && record->partings_n == 0;
	} else if (ends_adoption) {
		/* What followers reported before the truncation must not count. */
		(void)raise_epochs(x, t, wanted, 0);
	}
	if (ends_adoption)
		record->partings_n = record->approved_ends_n = 0;
	if (is_later)
		record->copied_ms = wanted->copied_ms;
	put_record(x, t, advances ? (enum mirror_topic_state)wanted->state : t->mirror.state, record);
}

/* The new leader epoch keeps out the writes of workers that still take the topic for writable. */
static void adopt_topic(struct control *x, const struct uuid *mirror_id, const wanted_topic *wanted,
			topic_result *result)
{
	const struct meta_topic *t = meta_topic(x->m, wanted->name);
	struct mirror_topic_record record;

	if (t && read_record(x, t, mirror_id, &record))
		return;
	record = (struct mirror_topic_record){
		.mirror_id = *mirror_id, .source_topic_id = wanted->source_topic_id, .copied_ms = wanted->copied_ms,
		.partings = wanted->partings, .partings_n = wanted->partings_n, .approved_ends = wanted->approved_ends,
		.approved_ends_n = wanted->approved_ends_n, .keeps_start = wanted->keeps_start };
	(void)follow_source_epoch(&record, wanted->source_epoch);
	result->refusal = STR_NULL;
	if (!t || !uuid_eq(&t->id, &wanted->topic_id) || mirror_is_read_only(t->mirror) ||
	    t->parts_n != wanted->partings_n || t->parts_n != wanted->approved_ends_n)
		result->refusal = STR("It was changed while it was compared with the source.");
	else if (encode_record(x, MIRROR_TOPIC_COPYING, &record).record.len < 0)
		result->refusal = STR("It has too many partitions.");
	if (!t || result->refusal.len >= 0)
		return;
	(void)raise_epochs(x, t, wanted, 0);
	put_record(x, t, MIRROR_TOPIC_COPYING, &record);
}

static void end_promotions(struct control *x, const struct uuid *mirror_id)
{
	struct mirror_topic_record record;

	for (uint32_t i = 0; i < x->m->topics_n; i++)
		if (x->m->topics[i]->mirror.state == MIRROR_TOPIC_PROMOTING &&
		    read_record(x, x->m->topics[i], mirror_id, &record))
			put_record(x, x->m->topics[i], MIRROR_TOPIC_COPYING, &record);
}

static void update_topic(struct control *x, const struct uuid *mirror_id, const wanted_topic *wanted,
			 topic_result *result)
{
	const struct meta_topic *t = meta_topic(x->m, wanted->name);
	struct mirror_topic_record record;

	if (!t || !uuid_eq(&t->id, &wanted->topic_id) || !read_record(x, t, mirror_id, &record)) {
		result->refusal = STR("The topic was deleted.");
		return;
	}
	if (!mirror_is_read_only(t->mirror))
		return;
	update_settings(x, wanted, result);
	if (wanted->partitions > t->parts_n && t->mirror.state < MIRROR_TOPIC_STOPPING && record.partings_n == 0)
		grow_topic(x, wanted, result);
	else
		update_record(x, t, wanted, &record);
}

static void update_topics(struct control *x, const struct update_mirror_request *q, struct update_mirror_response *res)
{
	struct str *names = control_alloc(x, (size_t)q->topics_n, sizeof *names);

	for (int32_t i = 0; i < q->topics_n; i++)
		names[i] = q->topics[i].name;
	const uint8_t *named = control_named(x, names, q->topics_n);

	res->topics = control_alloc(x, (size_t)q->topics_n, sizeof *res->topics);
	res->topics_n = q->topics_n;
	for (int32_t i = 0; i < q->topics_n; i++) {
		res->topics[i] = (topic_result){ STR_NULL, STR_NULL };
		if (named[i] != CONTROL_ONCE || meta_topic_internal(names[i]) || q->topics[i].settings_n > SETTINGS_MAX)
			res->topics[i].refusal = STR("Its name is reserved, or is listed twice.");
	}
	create_topics(x, q, res->topics);
	for (int32_t i = 0; i < q->topics_n && !q->validate_only; i++) {
		if (res->topics[i].refusal.len >= 0 || uuid_is_zero(&q->topics[i].topic_id))
			continue;
		if (control_full(x))
			res->topics[i].refusal = CONTROL_TOO_MUCH;
		else if (q->topics[i].adopts)
			adopt_topic(x, &q->mirror_id, &q->topics[i], &res->topics[i]);
		else
			update_topic(x, &q->mirror_id, &q->topics[i], &res->topics[i]);
	}
}

void control_update_mirror(struct control *x, const struct update_mirror_request *q, struct update_mirror_response *res)
{
	const struct meta_mirror_node *node = meta_find_mirror(x->m, q->name);
	struct str path = control_text(x, MIRROR_PATH_PREFIX, q->name, "");

	wire_init(&wire_update_mirror_response, res);
	/* The quorum may have taken this very request without our being told. */
	if (node && !q->validate_only && !q->ends_promotion && q->definition.len == node->definition.len &&
	    memcmp(q->definition.p, node->definition.p, (size_t)q->definition.len) == 0)
		return;
	if (!check_definition(x, q, node, res))
		return;
	if (q->validate_only || (node && !q->remove && q->definition.len < 0))
		update_topics(x, q, res);
	if (q->validate_only)
		return;
	if (q->remove && node) {
		control_check_topics(x);
		control_op(x, META_DELETE, path, NULL, q->version);
	} else if (q->definition.len > 0) {
		control_check_topics(x);	/* so that no topic is missed by what the new state applies to */
		if (q->ends_promotion)
			end_promotions(x, &q->mirror_id);
		put_definition(x, path, q->definition, q->version);
	} else if (x->ops_n > 0) {
		control_op(x, META_CHECK, path, NULL, q->version);
	}
}
