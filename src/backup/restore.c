/* restore.c - see restore.h. */
#include "backup/restore.h"

#include "backup/steps.h"
#include "base/array.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "meta/restore_operations.h"
#include "wire/kafka_error.h"
#include "wire/kafka_gen.h"

#define TAKE_OVER_MS 110000
#define LAST_POINT_MS 120000
#define NODES_AT_ONCE 500
#define PRODUCER_MARGIN (INT64_C(1) << 48)	/* more than any clock adds to the original's base before 2059 */

/* ---- requests ---- */

/* *field points at the encoded message while the request is sent. */
static bool send_with(struct backup_source *s, struct restore_backup_request *request, struct bytes *field,
		      const struct wire_type *type, const void *message)
{
	struct buf b;

	buf_init(&b, BACKUP_OBJECT_BYTES_MAX);
	int err = wire_encode(type, 0, message, &b);

	*field = bytes_of_buf(&b);
	bool ok = err == OK ? restore_send_step(s, request) : backup_fail(s, NULL, "a request is too large");

	buf_release(&b);
	return ok;
}

/* is_final: the plan stands, so a later run must take the same point. */
static bool begin(struct backup_restore *r, bool is_final)
{
	struct backup_source *s = &r->source;
	struct restore_backup_request request = { .step = RESTORE_BEGIN };
	bool has_own_range = r->is_clone || s->snapshot.producer_base > INT64_MAX / 2 || mutant(RESTORE_FORGETS_IDS);
	const struct backup_state state = {
		.source_id = s->id,
		.is_clone = r->is_clone,
		.is_pinned = is_final && backup_is_point(s),
		.snapshot_sequence = (int64_t)s->name.version,
		.snapshot_random = (int64_t)s->name.random,
		.time_option = restore_time_option(r),
		.producer_base = has_own_range ? 0 : s->snapshot.producer_base + PRODUCER_MARGIN,
	};

	r->has_changed = true;
	return send_with(s, &request, &request.state, &wire_backup_state, &state);
}

/* A request has the nodes of one directory. */
static bool restore_nodes(struct backup_source *s, const struct backup_nodes *all, const char *prefix)
{
	struct restore_backup_request request = { .step = RESTORE_NODES };
	struct backup_nodes_node some[NODES_AT_ONCE];
	struct backup_nodes nodes = { .nodes = some };

	for (int32_t i = 0; i < all->nodes_n; i++) {
		struct str path = all->nodes[i].path;

		if (str_skip_prefix(&path, prefix))
			some[nodes.nodes_n++] = all->nodes[i];
		if (nodes.nodes_n == 0 || (nodes.nodes_n < NODES_AT_ONCE && i + 1 < all->nodes_n))
			continue;
		if (!send_with(s, &request, &request.nodes, &wire_backup_nodes, &nodes))
			return false;
		nodes.nodes_n = 0;
	}
	return true;
}

bool restore_create_topic(struct backup_restore *r, const struct source_topic *t)
{
	struct backup_source *s = &r->source;
	int32_t n = t->stored.partitions;
	struct restore_backup_request request = {
		.step = RESTORE_TOPIC,
		.name = r->new_name ? str_of(r->new_name) : t->stored.name,
		.leader_epoch = t->leader_epoch,
		.tiers = mem_alloc((size_t)n * sizeof *request.tiers),
		.tiers_n = n,
	};
	int64_t *offsets = mem_alloc(2 * (size_t)n * sizeof *offsets);
	struct backup_topic topic = t->stored;
	struct buf encoded;
	const struct backup_download download = {
		.source_id = s->id,
		.topic_id = t->stored.id,
		.until_ms = s->until_ms > 0 ? s->until_ms : -1,
		.accepts_loss = r->accepts_loss,
		.starts = offsets,
		.starts_n = n,
		.ends = offsets + n,
		.ends_n = n,
		.indexes = mem_alloc((size_t)n * sizeof *download.indexes),
		.indexes_n = t->is_in_point ? n : 0,
		.point_sequence = t->is_in_point ? (int64_t)s->name.version : 0,
		.point_random = t->is_in_point ? (int64_t)s->name.random : 0,
		.time_option = restore_time_option(r),
		.operation_id = r->operation_id,
		.takes_back = r->takes_back,
		.has_positions = r->offsets.n == 0,
		.gaps = t->stored.gaps,
	};

	for (int32_t p = 0; p < n; p++) {
		download.starts[p] = t->partitions[p].start;
		download.ends[p] = t->partitions[p].end;
		download.indexes[p] = (struct backup_download_index){
			.sequence = (int64_t)t->partitions[p].index.name.version,
			.random = (int64_t)t->partitions[p].index.name.random,
			.bytes = (int32_t)t->partitions[p].index.bytes,
		};
		request.tiers[p] = t->partitions[p].tier;
	}
	/* The cluster goes on from a partition's newest index only if that is the one which it gets. */
	topic.reusable_below = backup_name_has(s->name, POINT_COMPLETE) ? (int64_t)s->name.version + BACKUP_ROUND_STEP :
									  t->is_in_point;
	buf_init(&encoded, BACKUP_OBJECT_BYTES_MAX);
	int err = wire_encode(&wire_backup_topic, 0, &topic, &encoded);

	request.topic = bytes_of_buf(&encoded);
	backup_progress(s, "creating topic %.*s", request.name.len, request.name.p);
	bool ok = err == OK ? send_with(s, &request, &request.download, &wire_backup_download, &download) :
			      backup_fail(s, NULL, "a request is too large");

	buf_release(&encoded);
	mem_free(download.indexes);
	mem_free(offsets);
	mem_free(request.tiers);
	return ok;
}

static bool create_topics(struct backup_restore *r)
{
	for (const struct source_topic *t = r->source.topics; t < array_end(r->source.topics, r->source.topics_n); t++)
		if (is_restored(t) && !restore_create_topic(r, t))
			return false;
	return true;
}

/* old_counter UINT64_MAX: an earlier run has asked for the store. */
static bool await_store(struct backup_source *s, uint64_t old_counter)
{
	int64_t end_ms = s->port->now_ms(s->port->ctx) + TAKE_OVER_MS;
	struct describe_backup_response state;
	struct tier_name newest;

	for (;;) {
		if (!restore_describe(s, false, &state))
			return false;
		if (state.owns_store)
			break;
		if (s->port->now_ms(s->port->ctx) > end_ms)
			return backup_fail(s,
					   "`moldau health` shows whether the brokers can write to the backup store.",
					   "no broker has claimed the backup store in time");
		backup_progress(s, "taking over the backup store");
		backup_sleep(s, RETRY_MS);
	}
	if (!backup_read_claims(s, &newest))
		return false;
	if (newest.version <= old_counter && old_counter != UINT64_MAX)
		return backup_fail(s, "Create a new cluster with the same backup store settings as this command.",
				   "the brokers use a different backup store or rsm.config.key.prefix");
	return true;
}

/* ---- the whole ---- */

/* The backup is read again once the original can no longer change it. */
static bool take_store(struct backup_restore *r)
{
	struct backup_source *s = &r->source;
	int64_t since_ms = s->port->now_ms(s->port->ctx);
	struct tier_name newest = { .version = UINT64_MAX };

	if (!r->has_begun && !backup_read_claims(s, &newest))
		return false;
	if (!restore_plan_and_check(r))
		return false;
	if (!r->has_begun && !r->is_forced && !backup_watch_claims(s, newest, since_ms))
		return false;
	if (!begin(r, false))
		return false;
	return await_store(s, newest.version);
}

static bool finish(struct backup_restore *r)
{
	return restore_send_step(&r->source,
			 &(struct restore_backup_request){ .step = RESTORE_FINISH, .has_users = r->key != NULL });
}

static bool restore_access(struct backup_restore *r)
{
	if (!restore_nodes(&r->source, &r->users, "/users/"))
		return false;
	if (!restore_nodes(&r->source, &r->nodes, "/quotas/"))
		return false;
	return restore_nodes(&r->source, &r->nodes, "/acls/");
}

/* Access is set before a topic is released. */
static bool restore_cluster(struct backup_restore *r)
{
	if (!r->is_clone && !take_store(r))
		return false;
	if (!restore_plan_and_check(r))
		return false;
	if (!begin(r, true))
		return false;
	if (!restore_nodes(&r->source, &r->nodes, "/config/"))
		return false;
	if (!create_topics(r))
		return false;
	if (!restore_commit_offsets(r))
		return false;
	if (!restore_access(r))
		return false;
	if (!restore_release_positions(r))
		return false;
	restore_find_later_ends(r);
	if (!restore_raise_floors(r))
		return false;
	if (!restore_release_topics(r))
		return false;
	return finish(r);
}

/* BACKUP-11: until then, the newest point may still have the topic as it was an interval before its deletion. */
bool restore_await_last_point(struct backup_source *s, const char *topic)
{
	struct describe_backup_response state;

	for (int64_t end_ms = s->port->now_ms(s->port->ctx) + LAST_POINT_MS;;) {
		bool waits = false;

		if (!restore_describe(s, false, &state))
			return false;
		for (int32_t i = 0; i < state.deleted_topics_n; i++)
			if (state.deleted_topics[i].awaits_point && str_is(state.deleted_topics[i].name, topic))
				waits = true;
		if (!waits)
			return true;
		if (restore_is_late(s, end_ms))
			return backup_fail(s, "`moldau backup status` shows what the backup is waiting for. Then try "
					      "again.",
					   "the last records of the deleted topic %.300s are not in the backup store "
					   "yet",
					   topic);
		backup_progress(s, "waiting until the last records of %.300s are in the backup store", topic);
		backup_sleep(s, RETRY_MS);
	}
}

bool restore_fill_topic(struct backup_restore *r)
{
	/* A take-back creates them last, so that a cancellation leaves none. */
	if (!r->takes_back && !restore_topic_acls(r, restore_selected_topic(r)))
		return false;
	if (r->offsets.n > 0 && !restore_commit_offsets(r))
		return false;
	if (!restore_release_positions(r))
		return false;
	if (!restore_await_topic(r))
		return false;
	restore_find_later_ends(r);
	/* The present topic of a take-back still grows. */
	return r->takes_back || restore_raise_floors(r);
}

static bool restore_topic(struct backup_restore *r)
{
	struct uuid id;

	if (!restore_await_last_point(&r->source, r->topic))
		return false;
	if (!restore_resume_topic(r))
		return false;
	if (!restore_plan_and_check(r))
		return false;
	if (!create_topics(r))
		return false;
	if (!restore_check_topic(r, &id))
		return false;
	if (!restore_fill_topic(r))
		return false;
	return restore_release_topic(&r->source, restore_new_name(r));
}

/*
 * For the operator who has found the key; only once, or users that were deleted since would come back. A clone takes
 * the original's present users.
 */
static bool add_users(struct backup_restore *r, const struct describe_backup_response *state)
{
	const struct tier_name first = { (uint64_t)state->snapshot_sequence, (uint64_t)state->snapshot_random };
	struct backup_source *s = &r->source;

	r->was_finished = true;
	if (state->has_users)
		s->snapshot.users = 0;		/* none is left out */
	if (!r->key || state->has_users)
		return true;
	if (!backup_load_snapshot(s, r->is_clone ? (struct tier_name){ 0, 0 } : first))
		return false;
	if (!backup_decrypt_users(s, r->key, &r->users))
		return false;
	if (!restore_omit_revoked(r))
		return false;
	for (uint32_t i = 0; i < r->differences_n; i++)
		s->port->show_difference(s->port->ctx, r->differences[i].text);
	if (!restore_nodes(s, &r->users, "/users/"))
		return false;
	return finish(r);
}

void restore_note_target(struct backup_restore *r, const struct describe_backup_response *state)
{
	r->target = (struct backup_target){
		.is_known = true,
		.enforces_acls = state->enforces_acls,
		.allows_without_acl = state->allows_without_acl,
		.accepts_anonymous = state->accepts_anonymous,
		.backup_id = state->backup_id,
		.brokers = state->brokers,
		.interval_ms = state->interval_ms,
		.retention_ms = state->retention_ms,
	};
}

bool backup_restore(struct backup_restore *r)
{
	struct backup_source *s = &r->source;
	struct describe_backup_response state;

	if (!restore_describe(s, false, &state))
		return false;
	restore_note_target(r, &state);
	if (r->topic)
		return restore_topic(r);
	r->has_begun = uuid_eq(&state.source_id, &s->id) && state.is_clone == r->is_clone;
	if (r->has_begun && !restore_resume_cluster(r, &state))
		return false;
	if (r->has_begun && !state.is_restoring)
		return add_users(r, &state);
	if (!r->has_begun && !state.is_empty)
		return backup_fail(s, "Create a new cluster, and do not let clients connect to it yet. To restore "
				      "one topic, use --topic.",
				   "the cluster is not new: it has or had topics");
	return restore_cluster(r);
}

void backup_restore_release(struct backup_restore *r)
{
	backup_offsets_release(&r->offsets);
	backup_source_release(&r->source);
	mem_free(r->differences);
	mem_free(r->obstacles);
	buf_release(&r->steps);
}
