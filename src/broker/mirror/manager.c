/*
 * manager.c - the two recurring tasks of a mirror, on the broker that clients know as the controller.
 *
 * The survey follows the source. The upkeep needs only this cluster, so that a source which is gone delays neither a
 * forced promotion nor a deletion: it makes stopped topics writable, and stores what the partitions' leaders found.
 * For a day after a promotion, the survey also looks for records that still reach the source, and then only for those.
 */
#include <stdio.h>

#include "base/minmax.h"
#include "base/strings.h"
#include "broker/mirror/copier.h"
#include "broker/mirror/task.h"
#include "meta/admin/update_mirror.h"
#include "wire/kafka_error.h"

#define PERIOD_US 2000000
#define PERIOD_MAX_US 30000000
#define PERIOD_PER_WORK 10		/* a large source is surveyed less often */
#define RUNS_COMPARED 4
#define PROMOTING_PERIOD_US 100000
#define FAILED_PERIOD_US 1000000
#define CREATION_US 5000000		/* for which a new mirror is left to the broker that creates it */
#define PROMOTION_TIMEOUT_US (600 * UINT64_C(1000000))
#define LAG_MAX (INT64_C(1) << 40)	/* also stands for one that is not known */
#define TOPICS_PER_UPDATE 1000
#define REPORT_BYTES_MAX ((size_t)64 << 20)

struct routine {
	struct manager *manager;
	struct task *task;
	task_step *const *steps;
	struct loop_timer timer;
	uint64_t began_us, took_us[RUNS_COMPARED];
	uint32_t runs;
	bool is_wanted_again;		/* something has changed while it ran */
};

struct manager {
	struct mirror *mirror;
	int32_t version;		/* of the definition that the tasks have */
	uint64_t states;		/* a sum over the topics, which changes with their states */
	struct routine survey, upkeep;
	struct buf report;
	uint64_t least_left, progressed_us;	/* of a promotion: its partitions and their lag; 0: there is none */
	bool has_failed;		/* the last survey */
};

/* ---- the upkeep ---- */

static bool is_rejoined(const struct task_topic *topic)
{
	for (int32_t i = 0; i < topic->partitions; i++)
		if (!topic->statuses[i] || !topic->statuses[i]->is_rejoined)
			return false;
	return topic->record.partings_n > 0;
}

static bool has_left_selection(const struct definition *d, const struct task_topic *topic)
{
	return !selection_has(&d->topics, topic->source_name) && !selection_is_unsure(&d->topics);
}

/* 0: what is stored is recent enough. */
static int64_t find_copied_ms(const struct task_topic *topic, int64_t now_ms)
{
	int64_t oldest = INT64_MAX;

	for (int32_t i = 0; i < topic->partitions; i++) {
		int64_t copied_ms = topic->statuses[i] ? topic->statuses[i]->copied_ms : 0;

		if (copied_ms < oldest && !(topic->statuses[i] && topic->statuses[i]->failure != FAILURE_NONE))
			oldest = copied_ms;
	}
	if (oldest == INT64_MAX || topic->tombstone_ms < 0 ||
	    !mirror_time_replaces(oldest, topic->record.copied_ms, now_ms))
		return 0;
	int64_t gain_ms = oldest - topic->record.copied_ms;

	return gain_ms < 0 || gain_ms > topic->tombstone_ms / 16 ? oldest : 0;
}

static void add_failures(struct task *t, const struct task_topic *topic, struct update_mirror_request_topic *wanted)
{
	for (int32_t i = 0; i < topic->partitions; i++) {
		if (!topic->statuses[i] || topic->statuses[i]->failure == FAILURE_NONE)
			continue;
		if (!wanted->failures)
			wanted->failures = task_alloc(t, (size_t)topic->partitions, sizeof *wanted->failures);
		wanted->failures[wanted->failures_n++] =
			(struct update_mirror_request_failure){ i, topic->statuses[i]->failure };
	}
}

static void update_records(struct task *t)
{
	struct update_mirror_request *update = update_new(t, TOPICS_PER_UPDATE);

	for (; t->cursor < t->topics_n && update->topics_n < TOPICS_PER_UPDATE; t->cursor++) {
		const struct task_topic *topic = t->topics[t->cursor];
		struct update_mirror_request_topic *wanted = update_add_topic(update, topic);

		wanted->is_abandoned = topic_is_abandoned(t, topic);
		if (topic_is_stopped(topic))
			wanted->state = MIRROR_TOPIC_PROMOTED;
		else if (topic_is_copied(topic) && has_left_selection(t->definition, topic))
			wanted->state = MIRROR_TOPIC_STOPPING;
		if (topic_is_copied(topic)) {
			wanted->copied_ms = find_copied_ms(topic, mirror_wall_ms(t->process));
			wanted->ends_adoption = is_rejoined(topic);
			add_failures(t, topic, wanted);
		}
		update->topics_n -= wanted->state == 0 && wanted->copied_ms == 0 && wanted->failures_n == 0 &&
				    !wanted->ends_adoption;
	}
	t->repeats = t->cursor < t->topics_n;
	if (update->topics_n > 0)
		update_send(t, update, NULL, NULL);
}

/* Not before every broker takes writes, so that whoever waits for the end can produce at once. */
static void finish_mirror(struct task *t)
{
	struct mirror_definition next = t->definition->stored;
	struct update_mirror_request *update = update_new(t, 0);

	for (int32_t i = 0; i < t->topics_n; i++)
		if (t->topics[i]->state != MIRROR_TOPIC_PROMOTED || t->topics[i]->is_read_only_somewhere)
			return;
	update->remove = true;
	if (next.state == MIRROR_DELETING)
		update_send(t, update, NULL, NULL);
	if (next.state != MIRROR_FORCED)
		return;
	next.state = MIRROR_PROMOTED;
	update_definition(t, &next);
}

/* Whoever asked for it may have given up and gone back to the source, which must not be cut off hours later. */
static void watch_promotion(struct task *t)
{
	struct manager *c = ((struct routine *)t->owner)->manager;
	int32_t timeout_ms = t->definition->stored.promotion_timeout_ms;
	uint64_t now = mirror_now_us(t->process), left = t->definition->stored.state == MIRROR_PROMOTING;

	for (int32_t i = 0; i < t->topics_n; i++)
		for (int32_t k = 0; t->topics[i]->state == MIRROR_TOPIC_PROMOTING && k < t->topics[i]->partitions;
		     k++) {
			const partition_status *status = t->topics[i]->statuses[k];
			int64_t lag = !status || status->source_end < 0 ? LAG_MAX :
				      status->source_end - status->high_watermark;

			left += 1 + (uint64_t)clamp(lag, 0, LAG_MAX);
		}
	if (left == 0 || c->least_left == 0 || left < c->least_left) {
		c->least_left = left;
		c->progressed_us = now;
	}
	if (now - c->progressed_us > (timeout_ms > 0 ? (uint64_t)timeout_ms * 1000 : PROMOTION_TIMEOUT_US) &&
	    promotion_end(t, PROMOTION_TIMED_OUT))
		mirror_log(c->mirror, LOG_WARN, "a promotion has timed out", "its topics are copied on");
}

static task_step *const upkeep_steps[] = {
	topics_request_statuses, topics_load, access_apply, update_records, finish_mirror, watch_promotion, NULL,
};

static task_step *const survey_steps[] = {
	task_open_source,
	topics_load,
	survey_read_metadata,
	survey_read_settings,
	survey_find_starts,
	acls_read_default,
	acls_copy,
	survey_update_topics,
	adoption_adopt_topics,
	access_read,
	access_store,
	topics_request_statuses,
	topics_take_statuses,
	promotion_read_ends,
	promotion_judge,
	promotion_confirm_leaders,
	offsets_list_groups,
	group_settings_list,
	group_settings_copy,
	offsets_copy,
	promotion_stop_topics,
	survey_finish_selection,
	activity_read_ends,
	activity_compare_ends,
	activity_warn,
	NULL,
};

static task_step *const watch_steps[] = {
	task_open_source,
	topics_load,
	survey_read_metadata,
	activity_read_ends,
	activity_compare_ends,
	activity_warn,
	NULL,
};

/* ---- the report ---- */

static void report_groups(struct task *t, struct mirror_report *report)
{
	struct task_group **groups = offsets_sort_groups(t);

	report->groups = task_alloc(t, t->groups.n, sizeof *report->groups);
	for (uint32_t i = 0; i < t->groups.n; i++)
		if (groups[i]->state)
			report->groups[report->groups_n++] = (struct mirror_report_group){
				.name = str_of(groups[i]->name),
				.state = str_of(groups[i]->state),
				.reason = str_of(groups[i]->reason),
				.partitions = groups[i]->partitions,
				.copied_ms = groups[i]->copied_ms,
			};
}

/* A survey that was cut short has seen no conflicts or warnings. Without detect_topics, only the first sees any. */
static void keep_findings(struct manager *c, struct task *t, struct mirror_report *report)
{
	struct mirror_report last;

	if (wire_decode(&wire_mirror_report, 0, c->report.p, c->report.len, &t->arena, &last) != OK)
		return;
	if (report->conflicts_n == 0 && (t->error != KAFKA_NONE || !t->definition->stored.detect_topics)) {
		report->conflicts = last.conflicts;
		report->conflicts_n = last.conflicts_n;
	}
	if (t->error != KAFKA_NONE) {
		report->warnings = last.warnings;
		report->warnings_n = last.warnings_n;
		report->has_left_behind = last.has_left_behind;
	}
}

static void store_report(struct manager *c, const struct mirror_report *report)
{
	struct buf encoded;

	buf_init(&encoded, REPORT_BYTES_MAX);
	if (wire_encode(&wire_mirror_report, 0, report, &encoded) != OK)
		buf_reset(&encoded);
	buf_release(&c->report);
	c->report = encoded;
}

/* The source may be switched off now, so its failure is none of the mirror's. What was found earlier then stays. */
static void write_watch_report(struct manager *c, const struct task *t)
{
	if (!t->message[0] || t->check.topics_left_behind > 0)
		store_report(c, &(struct mirror_report){ .last_error = STR_NULL, .warnings = t->warnings,
			.warnings_n = t->warnings_n, .has_left_behind = t->check.topics_left_behind > 0 });
}

static void write_report(struct manager *c, struct task *t)
{
	struct mirror_report report = {
		.last_error = t->message[0] ? str_of(t->message) : STR_NULL, .warnings = t->warnings,
		.warnings_n = t->warnings_n, .conflicts = task_alloc(t, (size_t)t->topics_n, sizeof *report.conflicts),
		.waits = task_alloc(t, (size_t)t->topics_n, sizeof *report.waits),
		.has_left_behind = t->check.topics_left_behind > 0 };

	for (int32_t i = 0; i < t->topics_n; i++) {
		const struct task_topic *topic = t->topics[i];
		struct str wait = t->error != KAFKA_NONE && topic->wait.len < 0 ? report.last_error : topic->wait;

		if (topic->conflict.len >= 0)
			report.conflicts[report.conflicts_n++] =
				(struct mirror_report_conflict){
					.name = topic->name,
					.source_name = topic->source_name,
					.reason = topic->conflict,
				};
		if (topic->state == MIRROR_TOPIC_PROMOTING && wait.len >= 0)
			report.waits[report.waits_n++] = (struct mirror_report_wait){ topic->name, wait };
	}
	report_groups(t, &report);
	keep_findings(c, t, &report);
	store_report(c, &report);
	if (c->has_failed != (t->message[0] != 0))
		mirror_log(c->mirror, t->message[0] ? LOG_WARN : LOG_INFO,
			   t->message[0] ? "a mirror cannot follow its source" : "a mirror follows its source again",
			   "%s", t->message);
	c->has_failed = t->message[0] != 0;
}

static bool is_only_watched(const struct mirror *m)
{
	return m->definition->stored.state == MIRROR_PROMOTED && activity_is_watched(m->process, m->definition);
}

struct bytes manager_report(const struct manager *c)
{
	bool is_surveyed = c->mirror->definition->stored.state <= MIRROR_PROMOTING ||
			   (c->survey.steps == watch_steps && is_only_watched(c->mirror));

	return c->report.len > 0 && is_surveyed ? bytes_of_buf(&c->report) : BYTES_NULL;
}

/* ---- when they run ---- */

static void set_timer(struct routine *r, uint64_t us)
{
	struct loop *loop = r->manager->mirror->process->env->loop;

	loop->calls->timer_set(loop, &r->timer, us);
}

static bool has_topic_in_state(const struct task *t, enum mirror_topic_state state)
{
	for (int32_t i = 0; i < t->topics_n; i++)
		if (t->topics[i]->state == state)
			return true;
	return false;
}

/* Not one that waits for the operator, which may last for days. */
static bool has_adoption_under_way(const struct task *t)
{
	for (int32_t i = 0; i < t->topics_n; i++) {
		const struct task_topic *topic = t->topics[i];
		bool waits = topic->record.partings_n == 0;

		for (int32_t k = 0; !waits && k < topic->partitions; k++)
			waits = !topic->statuses[k] || topic->statuses[k]->own_end > 0 ||
				topic->statuses[k]->state == COPY_FAILED;
		if (!waits)
			return true;
	}
	return false;
}

/* By the shortest of the last runs: time that was spent waiting for a broker which is down is no sign of size. */
static uint64_t choose_survey_pause(struct routine *r, const struct task *t)
{
	bool is_urgent = t->definition->stored.state == MIRROR_PROMOTING ||
			 has_topic_in_state(t, MIRROR_TOPIC_PROMOTING);
	uint64_t shortest_us = UINT64_MAX, least_us = is_urgent ? PROMOTING_PERIOD_US : PERIOD_US;

	r->took_us[r->runs++ % RUNS_COMPARED] = t->message[0] ? 0 : mirror_now_us(t->process) - r->began_us;
	for (int i = 0; i < RUNS_COMPARED; i++)
		shortest_us = min(shortest_us, r->took_us[i]);
	uint64_t pause_us = is_urgent ? shortest_us : shortest_us * PERIOD_PER_WORK;

	if (t->message[0])
		return FAILED_PERIOD_US;
	return clamp(pause_us, least_us, PERIOD_MAX_US);
}

static void on_task_done(struct task *t)
{
	struct routine *r = t->owner;
	bool is_stopping = t->definition->stored.state > MIRROR_PROMOTING ||
			   has_topic_in_state(t, MIRROR_TOPIC_STOPPING);
	uint64_t pause_us = is_stopping || has_adoption_under_way(t) ? PROMOTING_PERIOD_US : PERIOD_US;

	if (r->steps == watch_steps) {
		write_watch_report(r->manager, t);
		pause_us = t->message[0] ? PERIOD_MAX_US : choose_survey_pause(r, t);
		if (!is_only_watched(r->manager->mirror))
			return;
	} else if (r == &r->manager->survey) {
		if (t->error != MIRROR_STALE_DEFINITION)
			write_report(r->manager, t);
		pause_us = choose_survey_pause(r, t);
	}
	set_timer(r, r->is_wanted_again ? 0 : pause_us);
}

static void on_timer(struct loop_timer *timer)
{
	struct routine *r = timer->user;

	r->is_wanted_again = false;
	r->began_us = mirror_now_us(r->task->process);
	task_run(r->task, r->steps);
}

static void run_soon(struct routine *r)
{
	r->is_wanted_again = true;
	if (r->task && !r->task->step)
		set_timer(r, 0);
}

static void stop_routine(struct routine *r)
{
	struct loop *loop = r->manager->mirror->process->env->loop;

	loop->calls->timer_stop(loop, &r->timer);
	task_free(r->task);
	r->task = NULL;
}

static void start_routine(struct routine *r, uint64_t after_us)
{
	const struct definition *d = r->manager->mirror->definition;

	r->task = task_new(r->manager->mirror->process, definition_open(str_of(d->name), d->version, d->encoded, NULL),
			   on_task_done, r);
	set_timer(r, after_us);
}

static uint64_t sum_states(const struct image *image)
{
	struct image_topic topic;
	uint64_t sum = 0;

	for (uint32_t i = 0; i < image_topics(image); i++) {
		image_topic_at(image, i, &topic);
		if (topic.mirror.state > MIRROR_TOPIC_COPYING)
			sum += topic.mirror.state;
	}
	return sum;
}

void manager_follow_image(struct manager *c)
{
	const struct definition *d = c->mirror->definition;
	uint64_t states = sum_states(c->mirror->process->image);

	if (c->version != d->version) {
		stop_routine(&c->survey);
		stop_routine(&c->upkeep);
		c->least_left = 0;
		c->survey.steps = is_only_watched(c->mirror) ? watch_steps : survey_steps;
		if (c->survey.steps == watch_steps)
			buf_reset(&c->report);
		if (c->survey.steps == watch_steps || (d->stored.state <= MIRROR_PROMOTING && !d->stored.is_paused))
			start_routine(&c->survey, d->version == 0 ? CREATION_US : 0);
		if (d->stored.state != MIRROR_PROMOTED)
			start_routine(&c->upkeep, 0);
	} else if (c->states != states) {
		run_soon(&c->survey);
		run_soon(&c->upkeep);
	}
	c->version = d->version;
	c->states = states;
}

struct manager *manager_new(struct mirror *m)
{
	struct manager *c = mem_alloc(sizeof *c);

	*c = (struct manager){
		.mirror = m, .version = -1,
		.survey = { .manager = c, .steps = survey_steps, .timer = { .fire = on_timer, .user = &c->survey } },
		.upkeep = { .manager = c, .steps = upkeep_steps, .timer = { .fire = on_timer, .user = &c->upkeep } } };
	return c;
}

void manager_free(struct manager *c)
{
	if (!c)
		return;
	stop_routine(&c->survey);
	stop_routine(&c->upkeep);
	buf_release(&c->report);
	mem_free(c);
}
