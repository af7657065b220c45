/* backup_requests.c - see backup_requests.h. */
#include "meta/admin/backup_requests.h"

#include "base/array.h"
#include "base/assert.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "meta/admin/exchange.h"
#include "meta/admin/rollback_settings.h"
#include "meta/admin/upgrade.h"
#include "meta/deleted_topics.h"
#include "meta/directories.h"
#include "meta/histories.h"
#include "meta/level.h"
#include "meta/mirrors.h"
#include "meta/origin.h"
#include "meta/tiers.h"
#include "wire/kafka_error.h"
#include "wire/mp.h"

#define TAKE_OVER_MS 120000
#define CLOCK_SKEW_MS 3600000
#define NODE_BYTES 1024
#define PAUSE_SETTING "retention.paused.until.ms"
#define PAUSE_MS_MIN 600000
#define PAUSE_MS_MAX 86400000
#define PRODUCER_BASE_MAX (INT64_C(1) << 60)

static bool has_own_topics(const struct meta *m)
{
	for (uint32_t i = 0; i < m->topics_n; i++)
		if (!meta_topic_internal(str_of(m->topics[i]->name)))
			return true;
	return false;
}

static bool decode(struct control *x, const struct wire_type *type, struct bytes b, void *ret)
{
	return b.len > 0 && wire_decode(type, 0, b.p, (size_t)b.len, x->arena, ret) == OK;
}

static struct str copy_path(struct control *x, const struct meta_backup_node *node)
{
	return control_text(x, "", node->path, "");
}

static struct str copy_text(struct control *x, struct str text)
{
	return text.len > 0 ? control_text(x, "", text, "") : STR("");
}

static bool is_empty(const struct meta *m)
{
	return !has_own_topics(m) && !m->backups && m->tiers_n == 0 && meta_tier_owner(m)->claim.counter == 0 &&
	       meta_tier_owner(m)->next.counter == 0;
}

/* ---- describing and deleting ---- */

static struct describe_backup_response_download describe_download(struct control *x, const struct meta_topic *t)
{
	struct describe_backup_response_download d = { .topic = control_text(x, "", str_of(t->name), ""),
						       .is_done = true,
						       .error = STR_NULL };
	struct backup_download download;

	if (!decode(x, &wire_backup_download, t->mirror.record, &download))
		download = (struct backup_download){ .ends_n = 0 };
	d.id = t->id;
	d.ends = download.ends;
	d.ends_n = download.ends_n;
	d.point_sequence = download.point_sequence;
	d.point_random = download.point_random;
	d.time_option = copy_text(x, download.time_option);
	d.until_ms = download.until_ms;
	for (int32_t p = 0; p < download.ends_n && p < download.starts_n; p++) {
		struct backup_progress progress;

		if (!meta_backup_decode(meta_backup_node(x->m, BACKUP_PROGRESS, &t->id, p), &wire_backup_progress,
					x->arena, &progress))
			progress = (struct backup_progress){ .offset = 0 };
		int64_t offset = max(progress.offset, download.starts[p]);

		d.offsets_left += offset < download.ends[p] ? download.ends[p] - offset : 0;
		d.is_done &= progress.is_done;
		d.offsets_lost += progress.lost;
		if (progress.error.len <= 0)
			continue;
		d.error = control_text(x, control_num(x, "partition ", p, ": ", 0, "").p, progress.error, "");
		d.is_overloaded = progress.is_overloaded;
	}
	return d;
}

void control_describe_backup(struct control *x, const struct uuid *cluster_id, struct describe_backup_response *ret)
{
	const struct backup_state *state = meta_backup_state(x->m);
	const struct meta_tier_owner *owner = meta_tier_owner(x->m);
	struct meta_backup_range topics = meta_backup_list(x->m, BACKUP_TOPICS);
	int64_t interval_ms =
		meta_backup_interval_ms(x->m, meta_broker_number(x->m, x->conf, x->node, "backup.interval.ms"));
	struct backup_age age = interval_ms > 0 ? meta_backup_age(x->m, interval_ms, x->now_ms) :
						  (struct backup_age){ .ms = -1 };
	struct backup_topic topic;

	*ret = (struct describe_backup_response){
		.error_message = STR_NULL,
		.backup_id = uuid_is_zero(&state->backup_id) ? *cluster_id : state->backup_id,
		.interval_ms = interval_ms,
		.age_ms = age.ms,
		.is_behind = age.is_behind,
		.has_floors = true,
		.point_ms = meta_backup_round(x->m)->point_ms,
		.is_exact = meta_backup_round(x->m)->is_exact,
		.locked_until_ms = meta_backup_round(x->m)->locked_until_ms,
		.is_pinned = state->is_pinned,
		.time_option = copy_text(x, state->time_option),
		.brokers = control_placeable(x),
		.retention_ms = meta_broker_number(x->m, x->conf, x->node, "backup.retention.ms"),
		.oldest = age.subject[0] ? control_text(x, age.subject, STR(""), "") : STR_NULL,
		.is_empty = is_empty(x->m),
		.is_managed = meta_conf(x->m, "brokers", STR(META_CONFIGURATION)) != NULL,
		.owns_store = owner->claim.counter > 0 && owner->take_over_until_ms == 0,
		.is_restoring = state->is_restoring,
		.is_clone = state->is_clone,
		.has_users = state->has_users,
		.source_id = state->source_id,
		.snapshot_sequence = state->snapshot_sequence,
		.snapshot_random = state->snapshot_random,
		.deleted_topics = control_alloc(x, topics.n, sizeof *ret->deleted_topics),
		.downloads = control_alloc(x, x->m->topics_n, sizeof *ret->downloads),
	};
	for (uint32_t i = 0; i < topics.n; i++)
		if (meta_backup_decode(topics.v[i], &wire_backup_topic, x->arena, &topic) && topic.deleted_ms > 0 &&
		    !topic.is_discarded && !meta_topic_internal(topic.name))
			ret->deleted_topics[ret->deleted_topics_n++] = (struct describe_backup_response_deleted_topic){
				control_text(x, "", backup_listed_name(&topic), ""), topic.deleted_ms,
				topic.keep_until_ms > x->now_ms
			};
	for (uint32_t i = 0; i < x->m->topics_n; i++)
		if (topic_is_restoring(x->m->topics[i]->mirror))
			ret->downloads[ret->downloads_n++] = describe_download(x, x->m->topics[i]);
}

static struct backup_topic_successors list_successors(struct control *x, const struct meta_part *p)
{
	struct backup_topic_successors list = { control_alloc(x, (size_t)p->isr.n, sizeof *list.brokers), 0 };

	for (int32_t i = 0; i < p->isr.n; i++)
		if (p->isr.v[i] != p->leader)
			list.brokers[list.brokers_n++] = p->isr.v[i];
	return list;
}

/* The node may be missing or behind, since only a round brings it up to date. */
static void describe_deleted_topic(struct control *x, const struct meta_topic *t, struct backup_topic *topic)
{
	const struct image_conf conf = meta_resolve_topic_conf(x->m, x->conf, x->node, t);
	const struct meta_conf *own = meta_conf(x->m, "topics", str_of(t->name));

	topic->id = t->id;
	topic->name = str_of(t->name);
	topic->former_name = meta_former_name(t);
	meta_backup_note_lineage(x->m, t, t->parts[0].leader_epoch, topic, x->arena);
	topic->gaps = meta_pack_gaps(t, x->arena);
	topic->partitions = t->parts_n;
	topic->replication_factor = (int16_t)meta_replication_factor(&t->parts[0]);
	topic->retention_ms = conf.retention_ms;
	topic->retention_bytes = conf.retention_bytes;
	topic->cleanup = (int8_t)conf.cleanup;
	topic->is_tiered = conf.tiered;
	topic->is_excluded = !conf.backed_up;
	topic->settings_n = own ? (int32_t)own->kv_n : 0;
	topic->settings = control_alloc(x, (size_t)topic->settings_n, sizeof *topic->settings);
	for (size_t i = 0; own && i < own->kv_n; i++)
		topic->settings[i] =
			(struct backup_topic_setting){ str_of(own->kv[2 * i]), str_of(own->kv[2 * i + 1]) };
	topic->leader_epochs_n = t->parts_n;
	topic->leader_epochs = control_alloc(x, (size_t)t->parts_n, sizeof *topic->leader_epochs);
	topic->leaders_n = t->parts_n;
	topic->leaders = control_alloc(x, (size_t)t->parts_n, sizeof *topic->leaders);
	for (int32_t p = 0; p < t->parts_n; p++) {
		topic->leader_epochs[p] = t->parts[p].leader_epoch;
		topic->leaders[p] = t->parts[p].leader;
	}
	topic->directory = str_of(t->directory ? t->directory : "");
	topic->successors_n = t->parts_n;
	topic->successors = control_alloc(x, (size_t)t->parts_n, sizeof *topic->successors);
	for (int32_t p = 0; p < t->parts_n; p++)
		topic->successors[p] = list_successors(x, &t->parts[p]);
}

/* Whether this topic exists, and new restore points are meant to include it. */
static bool is_backed_up(struct control *x, struct str name)
{
	const struct meta_topic *t = meta_topic(x->m, name);
	int64_t own_interval_ms = meta_broker_number(x->m, x->conf, x->node, "backup.interval.ms");

	if (!t || !conf_has_store(x->conf) || meta_backup_interval_ms(x->m, own_interval_ms) == 0)
		return false;
	if (meta_backup_state(x->m)->is_restoring)
		return false;
	return meta_resolve_topic_conf(x->m, x->conf, x->node, t).backed_up;
}

/* An incomplete point may have an older state of the topic's partitions, so only a complete round ends the wait. */
void control_check_restore_point(struct control *x, const struct take_restore_point_request *request,
				 struct take_restore_point_response *ret)
{
	const struct backup_round *round = meta_backup_round(x->m);
	int64_t reached = mutant(TAKES_INCOMPLETE_POINT) ? round->finished_number : round->complete_number;

	*ret = (struct take_restore_point_response){ .error_message = STR_NULL, .round = request->round };
	if (!is_backed_up(x, request->topic)) {
		ret->is_done = true;
	} else if (request->round > 0 && reached >= request->round) {
		ret->is_done = true;
		ret->point_ms = round->point_ms;
	}
}

/*
 * This broker's metadata may be late. A round that it does not show yet may have begun before the records that the
 * client is about to delete, so the quorum must confirm that there is none.
 */
int64_t control_find_next_round(struct control *x)
{
	const struct meta_backup_node *node = meta_backup_find(x->m, STR(META_BACKUP_ROUND_PATH));

	if (!node)
		return 0;
	if (!mutant(TRUSTS_LATE_ROUND))
		control_op(x, META_CHECK, STR(META_BACKUP_ROUND_PATH), NULL, node->version);
	return meta_backup_round(x->m)->number + 1;
}

bool control_keeps_deleted_logs(const struct meta *m, const struct conf *conf)
{
	return meta_backup_keeps_deleted(m) && conf_int(conf, "backup.wait.max.ms") > 0;
}

/*
 * Only a round tells the backup that a take-back has renamed a topic. If the kept topic is deleted before the next
 * round, its backup would stay under the former name, and could not be erased by the name that the operator knows.
 */
static void note_new_name(struct control *x, const struct meta_topic *t, const struct meta_backup_node *node)
{
	struct backup_topic topic;
	struct buf value;

	if (!meta_backup_decode(node, &wire_backup_topic, x->arena, &topic) || str_is(topic.name, t->name))
		return;
	topic.name = str_of(t->name);
	topic.former_name = meta_former_name(t);
	meta_put_backup(&value, &wire_backup_topic, &topic);
	control_op(x, META_SET, copy_path(x, node), &value, node->version);
}

void control_keep_logs_for_backup(struct control *x, const struct meta_topic *t)
{
	const struct meta_backup_node *node = meta_backup_node(x->m, BACKUP_TOPICS, &t->id, -1);
	struct backup_topic topic;
	struct buf value;

	if (!control_keeps_deleted_logs(x->m, x->conf)) {
		note_new_name(x, t, node);
		return;
	}
	/* All that a topic has while it is being restored is in the store. */
	if (t->parts_n == 0 || topic_is_restoring(t->mirror) || meta_topic_internal(str_of(t->name)))
		return;
	if (!meta_backup_decode(node, &wire_backup_topic, x->arena, &topic))
		topic = (struct backup_topic){ .partitions = 0 };
	describe_deleted_topic(x, t, &topic);
	/* The store will never get anything of these logs. */
	if (topic.is_excluded && !topic.is_tiered)
		return;
	topic.deleted_ms = x->now_ms;
	topic.keep_until_ms = x->now_ms + conf_int(x->conf, "backup.wait.max.ms");
	meta_put_backup(&value, &wire_backup_topic, &topic);
	control_op(x, node ? META_SET : META_CREATE,
		   meta_backup_path(BACKUP_TOPICS, &t->id, -1, control_alloc(x, META_PATH_MAX, 1)), &value,
		   node ? node->version : -1);
}

/* ---- restoring ---- */

static void refuse(struct restore_backup_response *ret, int16_t code, struct str why)
{
	ret->error_code = code;
	ret->error_message = why;
}

static void put_state(struct control *x, const struct backup_state *state)
{
	const struct meta_backup_node *node = meta_backup_find(x->m, STR(META_BACKUP_PATH));
	struct buf value;

	if (!node && !x->m->has_cluster_directory)
		control_op(x, META_CREATE, STR("/cluster"), NULL, -1);
	meta_put_backup(&value, &wire_backup_state, state);
	control_op(x, node ? META_SET : META_CREATE, STR(META_BACKUP_PATH), &value, node ? node->version : -1);
	for (int d = 0; d < BACKUP_DIRECTORIES && !node; d++) {
		meta_put_backup(&value, NULL, NULL);
		control_op(x, META_CREATE, str_of(meta_backup_directory((enum backup_directory)d)), &value, -1);
	}
}

/* The command has watched the original's claims. If that runs all the same, the take-over stops its changes. */
static void begin_restore(struct control *x, const struct restore_backup_request *q,
			  struct restore_backup_response *ret)
{
	const struct backup_state *now = meta_backup_state(x->m);
	struct meta_tier_owner owner = *meta_tier_owner(x->m);
	struct backup_state state;
	struct buf value;

	if (!decode(x, &wire_backup_state, q->state, &state) || uuid_is_zero(&state.source_id) ||
	    state.producer_base < 0 || state.producer_base > PRODUCER_BASE_MAX) {
		refuse(ret, KAFKA_INVALID_REQUEST, STR("The request does not name a backup."));
		return;
	}
	if (!is_empty(x->m) &&
	    !(now->is_restoring && uuid_eq(&now->source_id, &state.source_id) && now->is_clone == state.is_clone)) {
		refuse(ret, KAFKA_POLICY_VIOLATION, STR("The cluster is not new: it has or had topics."));
		return;
	}
	/* Two commands ran at once. The topics of the first would get the offsets of the second. */
	if (now->is_pinned && state.is_pinned &&
	    (state.snapshot_sequence != now->snapshot_sequence || state.snapshot_random != now->snapshot_random)) {
		refuse(ret, KAFKA_POLICY_VIOLATION, STR("A restore from a different restore point has already begun."));
		return;
	}
	if (now->is_pinned) {
		state.time_option = now->time_option;
		state.snapshot_sequence = now->snapshot_sequence;
		state.snapshot_random = now->snapshot_random;
		state.is_pinned = true;
	}
	state.backup_id = state.is_clone ? (struct uuid){ .b = { 0 } } : state.source_id;
	state.is_restoring = true;
	state.restored_ms = x->now_ms - CLOCK_SKEW_MS;
	control_touch_topics(x);
	put_state(x, &state);
	if (state.is_clone || owner.claim.counter > 0)
		return;
	owner.take_over_until_ms = x->now_ms + TAKE_OVER_MS;
	owner.take_over = META_TAKE_OVER_FORCED;
	buf_init(&value, NODE_BYTES);
	meta_put_tier_owner(&value, &owner);
	control_op(x, owner.version < 0 ? META_CREATE : META_SET, STR(META_TIER_OWNER_PATH), &value, owner.version);
}

/* What is set here already wins. */
static void restore_settings(struct control *x, const char *kind, struct str name, struct bytes value)
{
	const struct meta_conf *own = meta_conf(x->m, kind, name);
	struct mp_reader r = mp_open(value);

	mp_array(&r);
	bool is_known = mp_int(&r) == META_FORMAT;
	uint32_t stored = mp_array(&r) / 2, pairs = 0, own_n = own ? own->kv_n : 0;
	struct str *kv = control_alloc(x, 2 * ((size_t)stored + own_n), sizeof *kv);

	for (; pairs < own_n; pairs++) {
		kv[2 * (size_t)pairs] = str_of(own->kv[2 * (size_t)pairs]);
		kv[2 * (size_t)pairs + 1] = str_of(own->kv[2 * (size_t)pairs + 1]);
	}
	for (uint32_t i = 0; i < stored; i++) {
		struct str key = kv[2 * (size_t)pairs] = mp_str(&r), text = kv[2 * (size_t)pairs + 1] = mp_str(&r);

		if (key.len > 0 && text.len >= 0 &&
		    !meta_conf_get(x->m, kind, name, control_text(x, "", key, "").p))
			pairs++;
	}
	if (is_known && mp_ok(&r) && pairs > own_n && control_conf_fits(kv, pairs))
		control_put_conf(x, kind, name, kv, pairs);
}

static void restore_nodes(struct control *x, const struct restore_backup_request *q,
			  struct restore_backup_response *ret)
{
	struct backup_nodes nodes;

	if (uuid_is_zero(&meta_backup_state(x->m)->source_id) || !decode(x, &wire_backup_nodes, q->nodes, &nodes)) {
		refuse(ret, KAFKA_INVALID_REQUEST, STR("No restore has begun, or the request is malformed."));
		return;
	}
	if (!meta_backup_state(x->m)->is_restoring)	/* only users are added later */
		return;
	for (const struct backup_nodes_node *n = nodes.nodes; n < array_end(nodes.nodes, nodes.nodes_n); n++) {
		struct str name = n->path;

		if (str_is(name, "/config/brokers/default"))
			restore_settings(x, "brokers", STR(""), n->value);
		else if (meta_path_skip(&name, "/config/groups/") && name.len > 0)
			restore_settings(x, "groups", name, n->value);
	}
}

static void add_setting(struct create_topics_request_creatable_topic *t, struct str name, struct str value)
{
	for (int32_t i = 0; i < t->configs_n; i++)
		if (str_eq(t->configs[i].name, name))
			return;
	t->configs[t->configs_n++] = (struct create_topics_request_creatable_topic_config){ name, value };
}

/* This cluster's defaults must not delete what the original's kept. */
static void pin_setting(struct control *x, struct create_topics_request_creatable_topic *t, const char *name,
			struct str value)
{
	char room[META_VALUE_MAX];
	enum meta_source source;

	if (!meta_topic_value(x->m, x->conf, x->node, STR(""), 1, conf_topic_def(str_of(name)), room, &source) ||
	    !str_is(value, room))
		add_setting(t, str_of(name), value);
}

/* Until when retention by time waits; null if it need not. A longer wait than its own would fill the disks. */
static struct str plan_pause(struct control *x, int64_t retention_ms)
{
	int64_t pause_ms = max(retention_ms, PAUSE_MS_MIN);

	if (retention_ms < 0)
		return STR_NULL;
	return control_num(x, "", x->now_ms + min(pause_ms, PAUSE_MS_MAX), "", 0, "");
}

static struct create_topics_request_creatable_topic plan_topic(struct control *x, struct str name,
							       const struct backup_topic *from)
{
	int32_t brokers = control_placeable(x);
	struct create_topics_request_creatable_topic t = {
		.name = name,
		.num_partitions = from->partitions,
		.replication_factor = (int16_t)min(from->replication_factor, brokers),
		.configs = control_alloc(x, (size_t)from->settings_n + 4, sizeof *t.configs),
	};
	struct str pause = plan_pause(x, from->cleanup & CLEANUP_DELETE ? from->retention_ms : -1);

	if (pause.len > 0)
		add_setting(&t, STR(PAUSE_SETTING), pause);
	for (const struct backup_topic_setting *s = from->settings;
	     s < array_end(from->settings, from->settings_n); s++)
		if (!str_is(s->name, "leader.replication.throttled.replicas") &&
		    !str_is(s->name, "follower.replication.throttled.replicas"))
			add_setting(&t, s->name, s->value);
	pin_setting(x, &t, "retention.ms", control_num(x, "", from->retention_ms, "", 0, ""));
	pin_setting(x, &t, "retention.bytes", control_num(x, "", from->retention_bytes, "", 0, ""));
	pin_setting(x, &t, "cleanup.policy", rollback_name_policy(from->cleanup));
	return t;
}

/* The topic's node in the backup is made with it, so that deleting the topic never deletes its objects at once. */
static void adopt_objects(struct control *x, const struct restore_backup_request *q, struct backup_topic *topic,
			  bool accepts_loss)
{
	bool has_parent = false;
	struct buf value;

	topic->restored_epoch = accepts_loss && topic->reusable_below == 0 ? 0 : x->new_leader_epoch;
	topic->reusable_below = accepts_loss ? 1 : topic->reusable_below;
	meta_put_backup(&value, &wire_backup_topic, topic);
	control_op(x, META_CREATE, meta_backup_path(BACKUP_TOPICS, &topic->id, -1, control_alloc(x, META_PATH_MAX, 1)),
		   &value, -1);
	for (int32_t p = 0; p < q->tiers_n && p < topic->partitions; p++) {
		if (q->tiers[p].len <= 0 || q->tiers[p].len > NODE_BYTES)
			continue;
		if (!has_parent && !x->m->has_tiers_directory)
			control_op(x, META_CREATE, STR(META_TIERS_PATH), NULL, -1);
		buf_init(&value, NODE_BYTES);
		if (!has_parent) {
			meta_put_tier_topic(&value, q->name);
			control_op(x, META_CREATE, meta_tier_path(&topic->id, -1, control_alloc(x, META_PATH_MAX, 1)),
				   &value, -1);
			buf_init(&value, NODE_BYTES);
		}
		has_parent = true;
		buf_put(&value, q->tiers[p].p, (size_t)q->tiers[p].len);
		control_op(x, META_CREATE, meta_tier_path(&topic->id, p, control_alloc(x, META_PATH_MAX, 1)), &value,
			   -1);
	}
}

static void put_download(struct control *x, const struct meta_topic *t, const struct backup_download *download)
{
	struct buf record, value;

	buf_init(&record, META_BACKUP_VALUE_MAX);
	must(wire_encode(&wire_backup_download, 0, download, &record) == OK);
	meta_put_mirror_topic(&value, &t->id, t->parts_n, t->directory, &t->origin,
			      (struct topic_mirror){ MIRROR_TOPIC_RESTORING, { record.p, (int32_t)record.len } });
	buf_release(&record);
	control_touch_topics(x);
	control_op(x, META_SET, control_path(x, "/topics", str_of(t->name), -1), &value, t->version);
}

static void release_positions(struct control *x, struct str name)
{
	const struct meta_topic *t = meta_topic(x->m, name);
	struct backup_download download;

	if (!t || !topic_is_restoring(t->mirror))
		return;
	if (!decode(x, &wire_backup_download, t->mirror.record, &download) || download.has_positions)
		return;
	download.has_positions = true;
	put_download(x, t, &download);
}

/* False also for a topic that a client has created. Below feature level 10, only its low leader epoch shows that. */
static bool was_restored(const struct meta_topic *t)
{
	return !t->origin.facts.is_created && t->parts_n > 0 && t->parts[0].leader_epoch >= RESTORE_EPOCH_MARGIN;
}

/* True: an earlier run has created it. */
static bool resume_topic(struct control *x, struct str name, const struct backup_download *wanted)
{
	const struct backup_state *state = meta_backup_state(x->m);
	const struct meta_topic *t = meta_topic(x->m, name);
	struct backup_download download;

	if (!t || !topic_is_restoring(t->mirror))
		return t && state->is_restoring && (uuid_eq(&t->id, &wanted->topic_id) || was_restored(t));
	if (!decode(x, &wire_backup_download, t->mirror.record, &download) ||
	    !uuid_eq(&download.topic_id, &wanted->topic_id) || (download.until_ms < 0) != (wanted->until_ms < 0))
		return false;
	if (download.accepts_loss || !wanted->accepts_loss)
		return true;
	download.accepts_loss = true;
	put_download(x, t, &download);
	return true;
}

/* A node that brokers cannot read would stop them. */
static bool has_valid_tiers(const struct restore_backup_request *q, const struct uuid *topic_id)
{
	struct meta *scratch = meta_open();
	char room[META_PATH_MAX];
	struct meta_change change = { .path = meta_tier_path(topic_id, 0, room) };
	int err = OK;

	for (int32_t p = 0; p < q->tiers_n && err == OK; p++) {
		change.value = q->tiers[p];
		err = change.value.len > 0 ? meta_apply(scratch, &change) : OK;
	}
	meta_free(scratch);
	return err == OK;
}

/* Whether the catalog still has each partition's tier as the request has it, and one of them has segments. */
static bool has_same_tiers(const struct meta *m, const struct restore_backup_request *q,
			   const struct backup_topic *topic)
{
	struct meta *wanted = meta_open();
	char room[META_PATH_MAX];
	bool is_same = q->tiers_n == topic->partitions, has_segments = false;

	for (int32_t p = 0; p < q->tiers_n && is_same; p++) {
		const struct meta_change change = { .path = meta_tier_path(&topic->id, p, room), .value = q->tiers[p] };
		const struct meta_tier *own = meta_tier(m, &topic->id, p), *other = NULL;

		if (change.value.len > 0 && meta_apply(wanted, &change) == OK)
			other = meta_tier(wanted, &topic->id, p);
		uint64_t own_manifest = own && meta_tier_has_segments(own) ? own->manifest_random : 0;
		uint64_t other_manifest = other && meta_tier_has_segments(other) ? other->manifest_random : 0;

		is_same = own_manifest == other_manifest;
		has_segments |= own_manifest != 0;
	}
	meta_free(wanted);
	return is_same && has_segments;
}

/*
 * BACKUP-13: whether a deleted topic gets its id back, and with it its tiered segments, which are then not downloaded.
 * If not, it is restored as a copy is. *ret is its node.
 */
static bool may_undelete(struct control *x, const struct restore_backup_request *q, const struct backup_topic *topic,
			 const struct backup_download *download, struct backup_topic *ret)
{
	const struct meta_backup_node *node = meta_backup_node(x->m, BACKUP_TOPICS, &topic->id, -1);

	/* Only its last state continues what the tier and the backup have under that id. */
	if (!str_eq(q->name, topic->name) || topic->deleted_ms == 0 || download->until_ms >= 0 ||
	    download->indexes_n == 0 || download->accepts_loss)
		return false;
	/* BACKUP-4: without the node, or once it is discarded, the purge may have begun. */
	if (!meta_backup_decode(node, &wire_backup_topic, x->arena, ret) || ret->deleted_ms == 0 || ret->is_discarded)
		return false;
	if (ret->keep_until_ms > 0 || ret->partitions != topic->partitions)
		return false;
	/* A broker that is down would take its old replica for the new one. */
	if (!deleted_topics_are_all_brokers_alive(x->m) || !meta_backup_keeps_deleted(x->m))
		return false;
	/* What an abandoned restore has reported would count for this one. */
	for (int32_t p = 0; p < topic->partitions; p++)
		if (meta_backup_node(x->m, BACKUP_PROGRESS, &topic->id, p))
			return false;
	return has_same_tiers(x->m, q, topic);
}

/* The node says that the topic is deleted until it is whole, so that points keep naming its last one. */
static void undelete_topic(struct control *x, struct backup_topic *own, int64_t reusable_below)
{
	const struct meta_backup_node *node = meta_backup_node(x->m, BACKUP_TOPICS, &own->id, -1);
	struct buf value;

	own->restored_epoch = x->new_leader_epoch;
	own->reusable_below = reusable_below;
	meta_put_backup(&value, &wire_backup_topic, own);
	control_op(x, META_SET, copy_path(x, node), &value, node->version);
	deleted_topics_forget(x, &own->id);
}

static void restore_topic(struct control *x, const struct restore_backup_request *q,
			  struct restore_backup_response *ret)
{
	const struct backup_state *state = meta_backup_state(x->m);
	struct topic_mirror lock = { MIRROR_TOPIC_RESTORING, q->download };
	struct create_topics_response created;
	struct backup_download download;
	struct backup_topic topic, deleted;

	if (!decode(x, &wire_backup_topic, q->topic, &topic) || q->download.len > (int32_t)META_BACKUP_VALUE_MAX / 2 ||
	    !decode(x, &wire_backup_download, q->download, &download) || download.ends_n != topic.partitions ||
	    download.starts_n != topic.partitions ||
	    (download.indexes_n > 0 && download.indexes_n != topic.partitions) ||
	    !uuid_is_zero(&download.mirror_id) || uuid_is_zero(&topic.id) ||
	    q->leader_epoch > INT32_MAX / 2 || meta_topic_internal(q->name) || !has_valid_tiers(q, &topic.id)) {
		refuse(ret, KAFKA_INVALID_REQUEST, STR("The topic is internal, or its description is malformed."));
		return;
	}
	if (resume_topic(x, q->name, &download))
		return;
	/* The topic would come back without its last records. */
	if (meta_backup_keeps_name(x->m, topic.name, x->now_ms)) {
		refuse(ret, KAFKA_POLICY_VIOLATION,
		       STR("The last records of the deleted topic are not backed up yet. Try again soon."));
		return;
	}
	bool adopts = state->is_restoring && !state->is_clone && uuid_eq(&download.source_id, &state->backup_id) &&
		      str_eq(q->name, topic.name) && download.until_ms < 0 && topic.deleted_ms == 0 &&
		      !meta_backup_node(x->m, BACKUP_TOPICS, &topic.id, -1);
	bool undeletes = may_undelete(x, q, &topic, &download, &deleted);
	struct create_topics_request_creatable_topic plan = plan_topic(x, q->name, &topic);
	const struct meta_operation *node = meta_operation_by_id(x->m, &q->operation_id);
	bool takes_back = node && node->op.takes_back;
	int32_t last_epoch = histories_last_epoch(x->m, q->name);

	if (takes_back)
		last_epoch = max(last_epoch, histories_last_epoch(x->m, node->op.name));
	x->new_mirrors = &lock;
	x->new_topic_id = adopts || undeletes ? &topic.id : NULL;
	x->new_leader_epoch = meta_restored_epoch(max(q->leader_epoch, last_epoch), x->now_ms);
	if (takes_back)
		control_create_beside(x, node->op.name, plan, &created);
	else
		control_create_topics(x, &(struct create_topics_request){ .topics = &plan, .topics_n = 1 }, &created);
	x->new_mirrors = NULL;
	x->new_topic_id = NULL;
	refuse(ret, created.topics[0].error_code, created.topics[0].error_message);
	if (ret->error_code == KAFKA_NONE && !x->m->backups)
		put_state(x, state);
	if (ret->error_code == KAFKA_NONE && adopts)
		adopt_objects(x, q, &topic, download.accepts_loss);
	if (ret->error_code == KAFKA_NONE && undeletes)
		undelete_topic(x, &deleted, topic.reusable_below);
}

struct str *control_renew_pause(struct control *x, const struct meta_topic *t, uint32_t *ret_pairs)
{
	struct str name = str_of(t->name);
	const struct meta_conf *own = meta_conf(x->m, "topics", name);
	char room[META_VALUE_MAX];
	enum meta_source source;
	int64_t retention_ms;

	if (!meta_conf_get(x->m, "topics", name, PAUSE_SETTING) ||
	    !meta_topic_value(x->m, x->conf, x->node, name, 1, conf_topic_def(STR("retention.ms")), room, &source) ||
	    !conf_parse_int(str_of(room), &retention_ms) || retention_ms < 0)
		return NULL;
	struct str *kv = control_alloc(x, 2 * (size_t)own->kv_n, sizeof *kv);

	for (size_t i = 0; i < 2 * (size_t)own->kv_n; i++)
		kv[i] = i % 2 == 1 && str_is(kv[i - 1], PAUSE_SETTING) ? plan_pause(x, retention_ms) :
									 str_of(own->kv[i]);
	*ret_pairs = own->kv_n;
	return kv;
}

bool control_is_downloaded(struct control *x, const struct meta_topic *t)
{
	return describe_download(x, t).is_done;
}

static void release_topic(struct control *x, const struct restore_backup_request *q,
			  struct restore_backup_response *ret)
{
	const struct meta_topic *t = meta_topic(x->m, q->name);
	struct buf value;

	if (!t || !topic_is_restoring(t->mirror))
		return;
	if (!control_is_downloaded(x, t)) {
		refuse(ret, KAFKA_LEADER_NOT_AVAILABLE, STR("The topic is not completely restored yet."));
		return;
	}
	const struct meta_operation *node = meta_operation_by_name(x->m, q->name);
	bool has_operation = node && restore_is_running(&node->op) && uuid_eq(&node->op.new_id, &t->id);
	const struct restore_operation *op = has_operation ? &node->op : NULL;
	struct meta_origin origin = meta_complete_origin(x->m, t, NULL, op, x->now_ms, x->arena);

	control_touch_topics(x);
	meta_put_mirror_topic(&value, &t->id, t->parts_n, t->directory, &origin, (struct topic_mirror){ 0 });
	control_op(x, META_SET, control_path(x, "/topics", q->name, -1), &value, t->version);
	uint32_t pairs;
	const struct str *kv = control_renew_pause(x, t, &pairs);

	if (kv)
		control_put_conf(x, "topics", q->name, kv, pairs);
}

struct str control_find_restore_obstacle(struct control *x)
{
	for (const struct meta_broker *b = x->m->brokers; b < array_end(x->m->brokers, x->m->brokers_n); b++)
		if (b->registered && !b->details.has_store)
			return control_num(x, "Broker ", b->id, " has no backup store. Set "
					   "remote.log.storage.system.enable=true and configure the backup "
					   "store on every broker.", 0, "");
	return STR_NULL;
}

void control_restore_backup(struct control *x, const struct restore_backup_request *q,
			    struct restore_backup_response *ret)
{
	struct backup_state state = *meta_backup_state(x->m);
	struct str obstacle = control_find_restore_obstacle(x);

	wire_init(&wire_restore_backup_response, ret);
	if (obstacle.len >= 0) {
		refuse(ret, KAFKA_POLICY_VIOLATION, obstacle);
	} else if (q->step == RESTORE_BEGIN) {
		begin_restore(x, q, ret);
	} else if (q->step == RESTORE_NODES) {
		restore_nodes(x, q, ret);
	} else if (q->step == RESTORE_TOPIC) {
		restore_topic(x, q, ret);
	} else if (q->step == RESTORE_RELEASE) {
		release_topic(x, q, ret);
	} else if (q->step == RESTORE_POSITIONS) {
		release_positions(x, q->name);
	} else if (q->step != RESTORE_FINISH) {
		refuse(ret, KAFKA_INVALID_REQUEST, STR("This broker does not know that step of a restore."));
	} else if (!x->m->backups) {
		refuse(ret, KAFKA_REQUEST_TIMED_OUT,
		       STR("This broker has not received the metadata of the restore yet."));
	} else if (state.is_restoring || (q->has_users && !state.has_users)) {
		state.is_restoring = false;
		state.has_users = q->has_users;
		put_state(x, &state);
	}
}
