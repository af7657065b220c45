/*
 * operation.c - see operation.h. Each stage may be repeated, by any broker, until the next one has been saved.
 *
 *   planning --> restoring --> releasing --> done     a deleted topic, or a copy
 *   planning --> restoring <--> closing ---> done     a take-back; the batch of the exchange ends it
 *
 * Release 0.6.0 deleted the present topic first. One of its take-backs that has got so far goes on as it would have:
 *
 *   removing --> restoring --> releasing --> keeping --> releasing the kept topic --> done
 */
#include "backup/operation.h"

#include <stdio.h>

#include "backup/steps.h"
#include "base/assert.h"
#include "base/minmax.h"
#include "base/text.h"
#include "wire/kafka_error.h"

#define IDS_MAX 8
#define OPTION_BYTES 100

struct job {				/* a restore with the memory of its options */
	struct backup_restore restore;
	char topic[META_NAME_MAX + 1], name[META_NAME_MAX + 1], time_option[OPTION_BYTES];
};

/* NULL if the text is empty. */
static const char *copy_option(struct str text, char *room, size_t bytes)
{
	if (text.len <= 0)
		return NULL;
	(void)snprintf(room, bytes, "%.*s", text.len, text.p);
	return room;
}

static void init_job(struct job *job, const struct backup_host *host, const struct restore_operation *op)
{
	job->restore = (struct backup_restore){
		.source = { .port = host->port, .id = op->source_id, .at_ms = op->at_ms,
			    .until_ms = op->until_ms > 0 ? op->until_ms : -1 },
		.key = host->key,
		.topic = copy_option(op->topic, job->topic, sizeof job->topic),
		.new_name = copy_option(op->takes_back ? op->kept_name : op->name, job->name, sizeof job->name),
		.time_option = copy_option(op->time_option, job->time_option, sizeof job->time_option),
		.is_clone = op->is_clone,
		.is_forced = op->is_forced,
		.accepts_loss = op->accepts_loss,
		.accepts_shorter_retention = op->accepts_shorter_retention,
		.accepts_open_access = op->accepts_open_access,
		.offset_bump = op->offset_bump,
		.original_id = op->original_id,
		.operation_id = op->id,
		.takes_back = op->takes_back,
		.began_ms = host->cluster_ms(host->ctx),
		.pinned = { (uint64_t)op->point_sequence, (uint64_t)op->point_random },
	};
}

/* ---- which backup ---- */

static bool choose_only_backup(struct backup_source *s)
{
	char list[IDS_MAX * (UUID_TEXT + 1) + 1], id[UUID_TEXT + 1];
	struct text t = text_open(list, sizeof list);
	struct uuid ids[IDS_MAX];
	uint32_t n;

	if (!backup_find_ids(s, ids, IDS_MAX, &n))
		return false;
	if (n == 0)
		return backup_fail(s, "The brokers need backup.interval.ms, or the original's bucket and prefix.",
				   "the backup store contains no backup");
	s->id = ids[0];
	if (n == 1)
		return true;
	for (uint32_t i = 0; i < n; i++) {
		uuid_text(&ids[i], id);
		text_printf(&t, " %s", id);
	}
	return backup_fail(s, "Choose one with --from ID.", "the backup store contains several backups:%s", list);
}

/* Sets the source's id and port, and the target. reads_own: without an id, a cluster that has a backup means that. */
static bool choose_backup(struct backup_restore *r, const struct backup_host *host, bool reads_own)
{
	struct backup_source *s = &r->source;
	struct describe_backup_response state;

	if (!restore_describe(s, false, &state))
		return false;
	restore_note_target(r, &state);
	if (uuid_is_zero(&s->id) && (state.is_managed || r->topic || (reads_own && !state.is_empty)))
		s->id = state.backup_id;
	if (uuid_is_zero(&s->id))
		s->id = state.source_id;
	bool is_own = uuid_eq(&s->id, &state.backup_id);

	/* The clusters of a control plane share a store, and must not reach each other's objects. */
	if (state.is_managed && !is_own)
		return backup_fail(s, NULL, "a managed cluster reads only its own backup");
	if (is_own && state.interval_ms <= 0 && state.point_ms <= 0 && uuid_is_zero(&state.source_id))
		return backup_fail(s, "Set backup.interval.ms to turn backups on, or run `moldau clusters set-backup`.",
				   "the cluster has no backup");
	/* As the downloads choose it. A restore that is no clone takes its backup over, in the brokers' own store. */
	if (!is_own && (r->is_clone || r->topic))
		s->port = host->foreign_port;
	return !uuid_is_zero(&s->id) || choose_only_backup(s);
}

static bool check_time(struct backup_source *s, const struct backup_host *host)
{
	bool is_in_future;

	if (!backup_is_in_future(s, host->cluster_ms(host->ctx), &is_in_future))
		return false;
	return !is_in_future || backup_fail(s, RESTORE_FUTURE_HINT, "that time is in the future");
}

/* ---- the record ---- */

static bool save(struct backup_attempt *a, struct backup_source *s)
{
	if (a->host->save(a->host->ctx, &a->op))
		return true;
	return restore_fail_call(s, STR(""), E_FENCED, KAFKA_NONE, STR_NULL);
}

static bool enter_stage(struct backup_attempt *a, struct backup_source *s, enum restore_stage stage)
{
	if (a->op.stage >= (int8_t)stage)
		return true;
	a->op.stage = (int8_t)stage;
	a->op.has_changed = true;
	a->op.progress = STR("");
	if (stage == STAGE_KEEPING)
		a->op.new_id = (struct uuid){ .b = { 0 } };
	if (stage == STAGE_DONE)
		a->op.ended_ms = a->host->cluster_ms(a->host->ctx);
	return save(a, s);
}

/* The report may point into the one that it replaces. */
static void store_report(struct backup_attempt *a, const struct restore_report *report)
{
	struct buf encoded;

	buf_init(&encoded, META_BACKUP_VALUE_MAX);
	must(wire_encode(&wire_restore_report, 0, report, &encoded) == OK);
	buf_release(&a->report);
	a->report = encoded;
	a->op.report = bytes_of_buf(&a->report);
}

static void note_result(struct backup_attempt *a, const struct backup_restore *r)
{
	struct restore_report report;
	struct arena arena;

	arena_init(&arena, BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
	backup_make_report(r, true, &arena, &report);
	store_report(a, &report);
	arena_release(&arena);
}

/* Adds a difference to the report if the kept topic lacks records. */
static void note_kept_result(struct backup_attempt *a, const struct backup_restore *kept)
{
	struct restore_report report;
	char text[BACKUP_DIFFERENCE_BYTES];
	struct arena arena;
	bool lacks_records = false;

	for (uint32_t i = 0; i < kept->differences_n; i++)
		if (strncmp(kept->differences[i].kind, "records_", strlen("records_")) == 0)
			lacks_records = true;
	if (!lacks_records)
		return;
	(void)snprintf(text, sizeof text, "%s may lack the topic's last records: they did not reach the backup.",
		       kept->new_name);
	arena_init(&arena, BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
	if (wire_decode(&wire_restore_report, 0, a->op.report.p, (size_t)a->op.report.len, &arena, &report) == OK) {
		struct restore_report_difference *v = mem_alloc(((size_t)report.differences_n + 1) * sizeof *v);

		for (int32_t i = 0; i < report.differences_n; i++)
			v[i] = report.differences[i];
		v[report.differences_n++] = (struct restore_report_difference){ STR("kept_incomplete"), str_of(text) };
		report.differences = v;
		store_report(a, &report);
		mem_free(v);
	}
	arena_release(&arena);
}

/* Before it has changed anything an operation gives up, and frees its names. Later that would leave clients waiting. */
static void note_failure(struct backup_attempt *a, const struct backup_source *s)
{
	(void)snprintf(a->error, sizeof a->error, "%s", s->error);
	a->op.error = str_of(a->error);
	a->op.hint = str_of(s->hint ? s->hint : "");
	a->op.progress = STR("");
	a->op.is_transient = s->failure == FAILURE_TRANSIENT;
	a->op.is_closing = false;
	a->op.failures++;
	if (s->failure == FAILURE_FINAL || (s->failure == FAILURE_LASTING && !a->op.has_changed)) {
		a->op.stage = STAGE_FAILED;
		a->op.ended_ms = a->host->cluster_ms(a->host->ctx);
	}
	(void)a->host->save(a->host->ctx, &a->op);
}

/* ---- one topic ---- */

static bool plan_topic(struct backup_attempt *a, struct backup_restore *r)
{
	if (!choose_backup(r, a->host, true))
		return false;
	/* A step of the clocks must not stop an operation that has its point. */
	if (a->op.point_sequence == 0 && !check_time(&r->source, a->host))
		return false;
	if (!restore_await_last_point(&r->source, r->topic))
		return false;
	return restore_plan_and_check(r);
}

/* The point is saved with the next stage. A later attempt would otherwise find a newer point. */
static void note_point(struct backup_attempt *a, const struct backup_restore *r)
{
	a->op.point_sequence = (int64_t)r->chosen.version;
	a->op.point_random = (int64_t)r->chosen.random;
	a->op.source_topic_id = restore_selected_topic(r)->stored.id;
}

/* Creates and fills the topic, and compares it with the plan. */
static bool download_topic(struct backup_attempt *a, struct backup_restore *r)
{
	if (!restore_create_topic(r, restore_selected_topic(r)))
		return false;
	if (!restore_check_topic(r, &a->op.new_id) || !save(a, &r->source))
		return false;
	return restore_fill_topic(r);
}

/* ---- a take-back ---- */

/* Those that may also appear during the download. */
static bool collect_late_obstacles(struct backup_restore *r, const struct present_topic *present)
{
	return restore_check_policy(r, present) && restore_collect_users(r, present);
}

/* Fills r->obstacles. False: the cluster could not be asked. */
static bool collect_obstacles(struct backup_restore *r, const struct present_topic *present)
{
	restore_list_clients(r, present);
	return restore_measure_room(r, present) && collect_late_obstacles(r, present);
}

static bool pass_gate(struct backup_restore *r)
{
	struct present_topic present;

	if (r->is_forced)
		return true;
	if (!restore_find_present(r, &present) || !collect_obstacles(r, &present))
		return false;
	return restore_require_no_obstacles(r);
}

/* FLOOR-2: producers wait from here to the exchange, or they would get offsets beyond the ends that are read here. */
static bool seal_present_topic(struct backup_attempt *a, struct backup_restore *r, const struct present_topic *before)
{
	const struct restore_backup_request fence = { .step = RESTORE_FENCE, .name = a->op.kept_name };
	struct backup_source *s = &r->source;
	struct present_topic present;

	a->op.is_sealed = true;
	if (!save(a, s) || !restore_send_step(s, &fence) || !restore_find_present(r, &present))
		return false;
	/* The next attempt finds a new leader, or asks the groups. */
	if (restore_count_offline(&present) > restore_count_offline(before))
		return restore_fail_call(s, a->op.name, OK, KAFKA_LEADER_NOT_AVAILABLE, STR_NULL);
	return restore_find_present_ends(r, &present);
}

static bool close_present_topic(struct backup_attempt *a, struct backup_restore *r, const struct present_topic *present)
{
	restore_list_clients(r, present);
	restore_warn_of_clients(r);
	/* Each closing holds up transactions, so it is not begun in vain. */
	if (!r->is_forced && (!collect_late_obstacles(r, present) || !restore_require_no_obstacles(r)))
		return false;
	if (!restore_topic_acls(r, restore_selected_topic(r)) || !restore_compare_present(r, present))
		return false;
	/* A leader that does not respond is noticed here, before any client has to wait. */
	if (!restore_find_present_ends(r, present))
		return false;
	restore_find_offline_ends(r, present);
	a->op.is_closing = true;
	a->op.is_sealed = false;
	a->op.progress = STR("swapping the topics");
	if (!save(a, &r->source) || !restore_await_closing(r))
		return false;
	if (!seal_present_topic(a, r, present))
		return false;
	if (!restore_raise_floors(r))
		return false;
	note_result(a, r);
	return save(a, &r->source);
}

/* The point may have been expiring already when the operation began. No later attempt would find it then. */
static bool has_point_expired(const struct backup_restore *r)
{
	const struct backup_listing *points = &r->source.snapshots;

	return r->pinned.random != 0 && points->n > 0 && points->v[0].name.version > r->pinned.version;
}

static bool abandon_take_back(struct backup_attempt *a, struct backup_source *s)
{
	if (!restore_send_step(s, &(struct restore_backup_request){ .step = RESTORE_ABANDON, .name = a->op.kept_name }))
		return false;
	a->op.stage = STAGE_FAILED;
	return true;
}

/* BACKUP-16. The agent ends the operation: with the exchange, or as failed if the present topic has been deleted. */
static bool take_topic_back(struct backup_attempt *a, struct backup_restore *r)
{
	struct backup_source *s = &r->source;
	struct present_topic present;

	if (!plan_topic(a, r))
		return has_point_expired(r) && abandon_take_back(a, s);
	note_point(a, r);
	if (a->op.stage == STAGE_PLANNING && !pass_gate(r))
		return false;
	if (!enter_stage(a, s, STAGE_RESTORING) || !download_topic(a, r) || !restore_find_present(r, &present))
		return false;
	bool exists = uuid_eq(&present.id, &a->op.former_id);

	if (exists && !close_present_topic(a, r, &present))
		return false;
	const struct restore_backup_request exchange = { .step = RESTORE_EXCHANGE, .name = a->op.kept_name };

	if (!restore_send_step(s, &exchange))
		return false;
	a->op.stage = exists ? STAGE_DONE : STAGE_FAILED;
	return true;
}

/* ---- a topic whose name is free ---- */

/* Whether the operation is a take-back of release 0.6.0, which restores the topic that it has deleted as a copy. */
static bool keeps_former_topic(const struct restore_operation *op)
{
	return !uuid_is_zero(&op->former_id) && !op->is_undo;
}

static bool confirm_removal(struct backup_attempt *a, struct backup_source *s)
{
	if (a->op.stage >= STAGE_RESTORING || !keeps_former_topic(&a->op))
		return true;
	return restore_send_step(s, &(struct restore_backup_request){ .step = RESTORE_REMOVE, .name = a->op.name });
}

static bool restore_asked_topic(struct backup_attempt *a, struct backup_restore *r)
{
	struct backup_source *s = &r->source;

	if (a->op.stage < STAGE_RELEASING) {
		if (!confirm_removal(a, s) || !plan_topic(a, r))
			return false;
		note_point(a, r);
		if (!enter_stage(a, s, STAGE_RESTORING) || !download_topic(a, r))
			return false;
		note_result(a, r);
	}
	if (!enter_stage(a, s, STAGE_RELEASING) || !restore_release_topic(s, a->op.name))
		return false;
	return enter_stage(a, s, keeps_former_topic(&a->op) ? STAGE_KEEPING : STAGE_DONE);
}

/* For the topic that release 0.6.0 has deleted, from the newest point of this cluster's own backup. */
static void init_kept_job(struct job *job, const struct backup_attempt *a)
{
	init_job(job, a->host,
		 &(struct restore_operation){ .id = a->op.id,
					      .topic = a->op.name,
					      .name = a->op.kept_name,
					      .original_id = a->op.former_id,
					      .accepts_loss = a->op.accepts_loss });
}

static bool restore_kept_topic(struct backup_attempt *a, struct backup_restore *r)
{
	struct backup_source *s = &r->source;

	if (a->op.stage < STAGE_RELEASING_KEPT) {
		if (!plan_topic(a, r) || !download_topic(a, r))
			return false;
		note_kept_result(a, r);
	}
	if (!enter_stage(a, s, STAGE_RELEASING_KEPT) || !restore_release_topic(s, a->op.kept_name))
		return false;
	return enter_stage(a, s, STAGE_DONE);
}

/* ---- the whole cluster ---- */

/* The cluster's own state has the progress and the point, as for a command (resume.c). */
static bool restore_whole_cluster(struct backup_attempt *a, struct backup_restore *r)
{
	if (!choose_backup(r, a->host, false))
		return false;
	if (!a->op.has_changed && !check_time(&r->source, a->host))
		return false;
	/* A clone makes a backup of its own, which would leave a later attempt with a choice. */
	a->op.source_id = r->source.id;
	if (!save(a, &r->source))
		return false;
	bool ok = backup_restore(r);

	a->op.has_changed |= r->has_changed;
	if (!ok)
		return false;
	note_result(a, r);
	return enter_stage(a, &r->source, STAGE_DONE);
}

void backup_attempt_operation(struct backup_attempt *a)
{
	struct job job;
	struct backup_restore *r = &job.restore;
	bool ok = true;

	init_job(&job, a->host, &a->op);
	if (!r->topic)
		ok = restore_whole_cluster(a, r);
	else if (a->op.takes_back)
		ok = take_topic_back(a, r);
	else if (a->op.stage < STAGE_KEEPING)
		ok = restore_asked_topic(a, r);
	if (ok && restore_is_running(&a->op)) {
		backup_restore_release(r);
		init_kept_job(&job, a);
		ok = restore_kept_topic(a, r);
	}
	if (!ok)
		note_failure(a, &r->source);
	backup_restore_release(r);
}

void backup_attempt_release(struct backup_attempt *a)
{
	buf_release(&a->report);
}

/* ---- requests that only read ---- */

static struct bytes keep_bytes(struct arena *arena, const void *p, size_t len)
{
	uint8_t *copy = arena_alloc(arena, len + 1);

	must(copy != NULL);
	return (struct bytes){ memcpy(copy, p, len), (int32_t)len };
}

static int16_t describe_failure(const struct backup_source *s, struct arena *arena, struct str *ret_message,
				struct str *ret_hint)
{
	*ret_message = str_of_bytes(keep_bytes(arena, s->error, strlen(s->error)));
	*ret_hint = s->hint ? str_of(s->hint) : STR_NULL;
	return s->failure == FAILURE_TRANSIENT ? KAFKA_REQUEST_TIMED_OUT : KAFKA_POLICY_VIOLATION;
}

static bool preview(struct backup_restore *r, const struct backup_host *host)
{
	struct backup_source *s = &r->source;
	struct present_topic present;

	if (!choose_backup(r, host, true) || !check_time(s, host))
		return false;
	if (r->topic && !restore_await_last_point(s, r->topic))
		return false;
	if (!backup_plan_restore(r))
		return false;
	if (!r->takes_back)
		return true;
	if (!restore_find_present(r, &present) || !restore_preview_acls(r, restore_selected_topic(r)))
		return false;
	if (!restore_compare_present(r, &present) || !collect_obstacles(r, &present))
		return false;
	restore_warn_of_clients(r);
	return true;
}

void backup_respond_with_plan(const struct backup_host *host, const struct plan_restore_request *request,
			      struct arena *arena, struct plan_restore_response *ret)
{
	bool takes_back = request->topic.len > 0 && str_eq(request->taken_back, request->topic);
	struct restore_report report;
	struct buf encoded;
	struct job job;

	wire_init(&wire_plan_restore_response, ret);
	init_job(&job, host,
		 &(struct restore_operation){ .topic = request->topic,
					      .name = request->name,
					      .source_id = request->source_id,
					      .at_ms = request->at_ms,
					      .until_ms = request->topic.len > 0 ? request->until_ms : 0,
					      .is_clone = request->is_clone,
					      .takes_back = takes_back,
					      .kept_name = request->kept_name });
	job.restore.means_deleted = request->means_deleted;
	job.restore.skips_offsets = !request->reads_offsets;
	buf_init(&encoded, BACKUP_OBJECT_BYTES_MAX);
	if (preview(&job.restore, host)) {
		backup_make_report(&job.restore, false, arena, &report);
		if (wire_encode(&wire_restore_report, 0, &report, &encoded) == OK)
			ret->report = keep_bytes(arena, encoded.p, encoded.len);
	} else {
		ret->error_code = describe_failure(&job.restore.source, arena, &ret->error_message, &ret->hint);
	}
	buf_release(&encoded);
	backup_restore_release(&job.restore);
}

/* The first and the last one are always among them. */
static void add_points(const struct backup_listing *listing, uint32_t first, uint32_t end, int32_t most,
		       struct arena *arena, struct list_restore_points_response *response)
{
	response->points = arena_array(arena, (size_t)listing->n + 1, sizeof *response->points);
	must(response->points != NULL);
	for (uint32_t i = first; i < end; i++) {
		struct tier_name name = listing->v[i].name;

		if (backup_name_is_point(name))
			response->points[response->total++] = (struct list_restore_points_response_point){
				backup_name_time_ms(name), backup_name_has(name, POINT_COMPLETE),
				backup_name_has(name, POINT_EXACT)
			};
	}
	response->points_n = response->total;
	if (most < 2 || response->total <= most)
		return;
	response->points_n = most;
	for (int64_t i = 0; i < most; i++)
		response->points[i] = response->points[i * (response->total - 1) / (most - 1)];
}

bool backup_list_points(struct backup_source *s, const struct list_restore_points_request *request, struct arena *arena,
			struct list_restore_points_response *ret)
{
	ret->backup_id = s->id;
	if (!uuid_is_zero(&request->erased_id))
		return backup_is_erased(s, &request->erased_id, &ret->is_erased, &ret->total);
	if (!backup_list_snapshots(s))
		return false;
	uint32_t first = 0, end = UINT32_MAX;
	bool ok = true;

	if (!uuid_is_zero(&request->only_id))
		ok = backup_find_points_of(s, &request->only_id, request->topic, &first, &end);
	else if (request->topic.len > 0)
		ok = backup_keep_points_with(s, request->topic);
	if (!ok)
		return false;
	add_points(&s->snapshots, first, min(end, s->snapshots.n), request->max_points, arena, ret);
	return true;
}

void backup_respond_with_points(const struct backup_host *host, const struct list_restore_points_request *request,
				struct arena *arena, struct list_restore_points_response *ret)
{
	struct job job;
	struct backup_source *s = &job.restore.source;

	wire_init(&wire_list_restore_points_response, ret);
	init_job(&job, host, &(struct restore_operation){ .topic = request->topic, .source_id = request->source_id });
	if (!choose_backup(&job.restore, host, true) || !backup_list_points(s, request, arena, ret))
		ret->error_code = describe_failure(s, arena, &ret->error_message, &ret->hint);
	backup_restore_release(&job.restore);
}
