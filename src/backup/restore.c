/* restore.c - see restore.h. */
#include "backup/restore.h"

#include "backup/steps.h"
#include "base/array.h"
#include "base/mutant.h"
#include "wire/kafka_error.h"
#include "wire/kafka_gen.h"

#define TAKE_OVER_MS 110000
#define ERROR_LASTS_MS 12000		/* longer than the pause after which a leader tries again */
#define NODES_AT_ONCE 500
#define PRODUCER_MARGIN (INT64_C(1) << 48)	/* more than any clock adds to the original's base before 2059 */
#define HINT_LOSS "Put the objects back, or choose another point with --at. With --accept-loss, all else is restored."

/* ---- the plan ---- */

/* Of several with that name, the one that existed at until_ms, or else the last. */
static struct source_topic *find_topic(const struct backup_source *s, struct str name)
{
	struct source_topic *best = NULL;
	int64_t best_ms = 0;

	for (struct source_topic *t = s->topics; t < array_end(s->topics, s->topics_n); t++) {
		int64_t ended_ms = t->stored.deleted_ms > 0 ? t->stored.deleted_ms : INT64_MAX;
		bool both_existed = s->until_ms > 0 && ended_ms > s->until_ms && best_ms > s->until_ms;

		if (str_eq(t->stored.name, name) && (both_existed ? ended_ms < best_ms : ended_ms > best_ms)) {
			best = t;
			best_ms = ended_ms;
		}
	}
	return best;
}

static const struct source_topic *find_topic_of(const struct backup_source *s, const struct backup_offset *o,
						const struct source_topic *last)
{
	const struct source_topic *t = last && str_is(last->stored.name, o->topic) ? last : NULL;

	if (!t && !o->is_share)
		t = find_topic(s, str_of(o->topic));
	for (uint32_t i = 0; i < s->topics_n && !t && o->is_share; i++)
		t = uuid_eq(&s->topics[i].stored.id, &o->topic_id) ? &s->topics[i] : NULL;
	if (!t || o->partition < 0 || o->partition >= t->offset_partitions)
		return NULL;
	return uuid_is_zero(&o->topic_id) || uuid_eq(&o->topic_id, &t->stored.id) ? t : NULL;
}

/* Keeps the offsets of the restored partitions, none of them past the end. Returns the number of their groups. */
static uint32_t fit_offsets(struct backup_restore *r)
{
	const struct source_topic *topic = NULL;
	uint32_t groups = 0;
	size_t kept = 0;

	for (struct backup_offset *o = r->offsets.v; o < array_end(r->offsets.v, r->offsets.n); o++) {
		topic = find_topic_of(&r->source, o, topic);
		if (!topic) {
			mem_free(o->group);
			continue;
		}
		if (o->offset > topic->partitions[o->partition].end && !mutant(RESTORE_OFFSET_AHEAD))
			o->offset = topic->partitions[o->partition].end;
		o->source = topic;
		groups += kept == 0 || strcmp(r->offsets.v[kept - 1].group, o->group) != 0;
		r->offsets.v[kept++] = *o;
	}
	r->offsets.n = kept;
	return groups;
}

static bool load_snapshot(struct backup_restore *r, struct tier_name name)
{
	struct backup_source *s = &r->source;

	if (!backup_load_snapshot(s, name))
		return false;
	struct bytes nodes = s->snapshot.nodes;

	if (wire_decode(&wire_backup_nodes, 0, nodes.p, (size_t)nodes.len, &s->arena, &r->nodes) != OK)
		return backup_fail(s, NULL, "the backup's metadata is damaged");
	return true;
}

/* Selects __consumer_offsets too, unless it is gone. */
static bool survey_with_offsets(struct backup_restore *r)
{
	struct backup_source *s = &r->source;
	struct source_topic *offsets = find_topic(s, STR("__consumer_offsets"));

	if (offsets)
		offsets->is_selected = offsets->stored.deleted_ms == 0;
	if (!backup_survey(s))
		return false;
	if (offsets && offsets->is_selected && !backup_read_offsets(s, offsets, &r->offsets))
		return false;
	r->groups = fit_offsets(r);
	return true;
}

static bool is_listed(const struct backup_source *s, struct tier_name name)
{
	for (uint32_t i = 0; i < s->snapshots.n; i++)
		if (tier_name_eq(s->snapshots.v[i].name, name))
			return true;
	return false;
}

/* A deleted topic is taken from the last point that had it. A copy gets no offsets, and neither does a part. */
static struct source_topic *survey_topic(struct backup_restore *r)
{
	struct backup_source *s = &r->source;
	struct source_topic *topic = find_topic(s, str_of(r->topic));

	if (!topic || meta_topic_internal(topic->stored.name)) {
		(void)backup_fail(s, "`moldau restore --dry-run` lists what it has.", "the backup has no topic %.300s",
				  r->topic);
		return NULL;
	}
	const struct tier_name last = { (uint64_t)topic->stored.last_sequence, (uint64_t)topic->stored.last_random };
	int64_t deleted_ms = topic->stored.deleted_ms;
	struct uuid id = topic->stored.id;

	if (deleted_ms > 0 && last.version < s->name.version && is_listed(s, last)) {
		if (!load_snapshot(r, last))
			return NULL;
		for (topic = s->topics; topic < s->topics + s->topics_n && !uuid_eq(&topic->stored.id, &id);)
			topic++;
		if (topic == s->topics + s->topics_n) {
			(void)backup_fail(s, NULL, "the backup's metadata is damaged");
			return NULL;
		}
		topic->stored.deleted_ms = deleted_ms;
	}
	bool has_offsets =
		topic->is_in_point && s->until_ms <= 0 && (!r->new_name || strcmp(r->new_name, r->topic) == 0);

	topic->is_selected = true;
	topic->offset_partitions = topic->stored.partitions;
	return (has_offsets ? survey_with_offsets(r) : backup_survey(s)) ? topic : NULL;
}

/* Compaction has removed values of that time from the newest state, so the point of that time takes its place. */
static bool plan_topic(struct backup_restore *r)
{
	struct backup_source *s = &r->source;
	struct source_topic *topic = survey_topic(r);

	if (topic && topic->is_torn && s->at_ms <= 0 && backup_has_point_before(s, s->until_ms)) {
		s->at_ms = s->until_ms;
		topic = load_snapshot(r, (struct tier_name){ 0, 0 }) ? survey_topic(r) : NULL;
	}
	if (topic && topic->is_torn)
		backup_note_fault(s, topic, 0,
				  "compaction has removed values of that time, which later ones had replaced");
	if (topic && s->until_ms > 0)
		return restore_compare_until(r, topic);
	return topic != NULL;
}

static bool plan_cluster(struct backup_restore *r)
{
	struct backup_source *s = &r->source;

	for (struct source_topic *t = s->topics; t < array_end(s->topics, s->topics_n); t++) {
		t->is_selected = t->stored.deleted_ms == 0;
		t->offset_partitions = is_restored(t) ? t->stored.partitions : 0;
	}
	if (!backup_decrypt_users(s, r->key, &r->users))
		return false;
	return survey_with_offsets(r);
}

bool backup_plan_restore(struct backup_restore *r)
{
	backup_offsets_release(&r->offsets);
	if (!load_snapshot(r, r->pinned))
		return false;
	if (!(r->topic ? plan_topic(r) : plan_cluster(r)))
		return false;
	restore_list_differences(r);
	return true;
}

static bool plan_whole_restore(struct backup_restore *r)
{
	struct backup_source *s = &r->source;

	if (!backup_plan_restore(r))
		return false;
	if (backup_is_point(s) && !r->target.has_points)
		return backup_fail(s, "Upgrade all its nodes, and run `moldau upgrade finalize`.",
				   "the cluster's feature level is too low for a restore point");
	for (uint32_t i = 0; i < r->differences_n && !r->has_shown_differences; i++)
		s->port->show_difference(s->port->ctx, r->differences[i].text);
	r->has_shown_differences = true;
	if (s->faults > 0 && !r->accepts_loss)
		return backup_fail(s, HINT_LOSS, "records of the backup are missing or damaged");
	/* That retention has taken the oldest records since is normal, and only noted. */
	if (r->newest_left_out > 0 && !r->accepts_loss)
		return backup_fail(s, "Give --at instead of --until. With --accept-loss, the rest is restored.",
				   "--until would leave out the last records that the topic had at that time");
	/* The points that a second try needs would be gone within seconds. */
	if (restore_shortens_history(r) && !r->accepts_shorter_retention && !r->has_begun)
		return backup_fail(s, "Raise it on every broker, or add --accept-shorter-retention.",
				   "this cluster's backup.retention.ms is shorter than the original's");
	return true;
}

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

static bool create_topic(struct backup_restore *r, const struct source_topic *t)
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
		if (is_restored(t) && !create_topic(r, t))
			return false;
	return true;
}

/* ---- offsets ---- */

/*
 * Leaves the offsets of the partitions that nobody can have read yet. Those that an earlier run has created keep that
 * run's ends, while the original of a clone goes on.
 */
static void fit_offsets_to_downloads(struct backup_restore *r, const struct describe_backup_response *state)
{
	for (struct source_topic *t = r->source.topics; t < array_end(r->source.topics, r->source.topics_n); t++)
		t->offset_partitions = 0;
	for (const struct describe_backup_response_download *d = state->downloads;
	     d < array_end(state->downloads, state->downloads_n); d++) {
		struct source_topic *t = find_topic(&r->source, d->topic);

		if (!t || !is_restored(t))
			continue;
		t->offset_partitions = d->ends_n < t->stored.partitions ? d->ends_n : t->stored.partitions;
		for (int32_t i = 0; i < t->offset_partitions; i++) {
			struct source_partition *p = &t->partitions[i];

			p->end = d->ends[i];
			p->start = p->start < p->end ? p->start : p->end;
		}
	}
	(void)fit_offsets(r);
}

static bool commit_offsets(struct backup_restore *r)
{
	const struct backup_offset *v = r->offsets.v;
	struct describe_backup_response state;
	bool ok = restore_describe(&r->source, true, &state);

	if (ok)
		fit_offsets_to_downloads(r, &state);
	for (size_t first = 0, end = 0; ok && first < r->offsets.n; first = end) {
		while (end < r->offsets.n && strcmp(v[end].group, v[first].group) == 0 &&
		       v[end].is_share == v[first].is_share)
			end++;
		if (restore_commit_group(&r->source, v + first, end - first))
			continue;
		ok = r->topic != NULL;	/* the groups of a running cluster may be at work */
		if (ok)
			restore_add_difference(r, "offsets_not_set", "%.400s. `moldau groups reset` sets them.",
					       r->source.error);
	}
	return ok;
}

/* ---- waiting ---- */

static void add_name(struct buf *names, struct str name)
{
	buf_put(names, name.p, (size_t)name.len);
	buf_u8(names, 0);
}

/* Adds the topics that are whole to `done`. Returns how many others there are. */
static int32_t review_downloads(struct backup_restore *r, const struct describe_backup_response *state,
				struct buf *done, int32_t *ret_failing)
{
	const char *only = r->new_name ? r->new_name : r->topic;
	int64_t offsets = 0;
	int32_t left = 0;

	*ret_failing = 0;
	for (const struct describe_backup_response_download *d = state->downloads;
	     d < array_end(state->downloads, state->downloads_n); d++) {
		if (only && !str_is(d->topic, only))
			continue;
		if (d->is_done)
			add_name(done, d->topic);
		if (d->is_done && d->offsets_lost > 0)
			restore_add_difference(r, "records_missing", "%.*s lacks the records of %lld offsets.",
					       d->topic.len, d->topic.p, (long long)d->offsets_lost);
		left += !d->is_done;
		offsets += d->offsets_left;
		*ret_failing += d->error.len > 0;
		if (d->error.len > 0)
			(void)backup_fail(&r->source,
					  "Brokers go on trying; they need the same store as this command. Run it "
					  "again when the cause is removed, or with --accept-loss.",
					  "%.*s, %.*s", d->topic.len, d->topic.p, d->error.len, d->error.p);
	}
	backup_progress(&r->source, "downloading: %d topics and %lld offsets are left", left, (long long)offsets);
	return left;
}

static bool release_named_topics(struct backup_source *s, const struct buf *names)
{
	for (size_t at = 0; at < names->len; at += strlen((char *)names->p + at) + 1) {
		const struct restore_backup_request request = { .step = RESTORE_RELEASE,
								.name = str_of((char *)names->p + at) };

		if (!restore_send_step(s, &request))
			return false;
	}
	return true;
}

/* It ends when a current description has no topic left, or all that are left have failed for some time. */
static bool await_downloads(struct backup_restore *r, struct buf *done)
{
	struct backup_source *s = &r->source;
	int64_t healthy_ms = s->port->now_ms(s->port->ctx);
	struct describe_backup_response state;
	int32_t left = 1, failing = 0;

	for (;;) {
		bool is_current = left == 0;

		if (!restore_describe(s, is_current, &state))
			return false;
		buf_reset(done);
		left = review_downloads(r, &state, done, &failing);
		if (is_current && left == 0 && done->len == 0)
			return true;
		if (!release_named_topics(s, done))
			return false;
		if (failing < left || left == 0)
			healthy_ms = s->port->now_ms(s->port->ctx);
		else if (s->port->now_ms(s->port->ctx) >= healthy_ms + ERROR_LASTS_MS)
			return false;
		backup_sleep(s, left > 0 ? RETRY_MS : 0);
	}
}

static bool release_topics(struct backup_restore *r)
{
	struct buf done;

	buf_init(&done, BACKUP_OBJECT_BYTES_MAX);
	bool ok = await_downloads(r, &done);

	buf_release(&done);
	return ok;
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
			return backup_fail(s, "`moldau health` says whether the brokers can write to their store.",
					   "no broker has claimed the store in time");
		backup_progress(s, "taking the store over");
		backup_sleep(s, RETRY_MS);
	}
	if (!backup_read_claims(s, &newest))
		return false;
	if (newest.version <= old_counter && old_counter != UINT64_MAX)
		return backup_fail(s, "Make a new cluster with this command's store settings.",
				   "the brokers have another store, or another rsm.config.key.prefix");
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
	if (!plan_whole_restore(r))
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
	if (!plan_whole_restore(r))
		return false;
	if (!begin(r, true))
		return false;
	if (!restore_nodes(&r->source, &r->nodes, "/config/"))
		return false;
	if (!create_topics(r))
		return false;
	if (!commit_offsets(r))
		return false;
	if (!restore_access(r))
		return false;
	if (!release_topics(r))
		return false;
	return finish(r);
}

/* BACKUP-11: until then, the newest point may still have the topic as it was an interval before its deletion. */
static bool await_last_point(struct backup_restore *r)
{
	struct describe_backup_response state;

	for (;;) {
		bool waits = false;

		if (!restore_describe(&r->source, false, &state))
			return false;
		for (int32_t i = 0; i < state.deleted_topics_n; i++)
			if (state.deleted_topics[i].awaits_point && str_is(state.deleted_topics[i].name, r->topic))
				waits = true;
		if (!waits)
			return true;
		backup_progress(&r->source, "waiting until the last records of %.300s are in the store", r->topic);
		backup_sleep(&r->source, RETRY_MS);
	}
}

static bool restore_topic(struct backup_restore *r)
{
	const struct source_topic *topic;

	if (!await_last_point(r))
		return false;
	if (!restore_resume_topic(r))
		return false;
	if (!plan_whole_restore(r))
		return false;
	if (!create_topics(r))
		return false;
	for (topic = r->source.topics; !is_restored(topic);)
		topic++;
	if (!restore_check_topic(r, topic))
		return false;
	if (!restore_topic_acls(r, topic))
		return false;
	if (r->offsets.n > 0 && !commit_offsets(r))
		return false;
	return release_topics(r);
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
	if (!restore_nodes(s, &r->users, "/users/"))
		return false;
	return finish(r);
}

bool backup_restore(struct backup_restore *r)
{
	struct backup_source *s = &r->source;
	struct describe_backup_response state;

	if (!restore_describe(s, false, &state))
		return false;
	r->target = (struct backup_target){
		.is_known = true,
		.has_points = state.has_points,
		.enforces_acls = state.enforces_acls,
		.allows_without_acl = state.allows_without_acl,
		.brokers = state.brokers,
		.interval_ms = state.interval_ms,
		.retention_ms = state.retention_ms,
	};
	if (r->topic)
		return restore_topic(r);
	r->has_begun = uuid_eq(&state.source_id, &s->id) && state.is_clone == r->is_clone;
	if (r->has_begun && !restore_resume_cluster(r, &state))
		return false;
	if (r->has_begun && !state.is_restoring)
		return add_users(r, &state);
	if (!r->has_begun && !state.is_empty)
		return backup_fail(s, "Make a new one, and keep clients away from it. --topic restores one topic.",
				   "the cluster is not new: it has or had topics");
	return restore_cluster(r);
}

void backup_restore_release(struct backup_restore *r)
{
	backup_offsets_release(&r->offsets);
	backup_source_release(&r->source);
	mem_free(r->differences);
}
