/*
 * manager.c - the recurring tasks of a mirror, on the broker that clients know as the controller.
 *
 * The survey follows the source. The upkeep needs only this cluster, so that a source which is gone delays neither a
 * forced promotion nor a deletion: it makes stopped topics writable, and stores what the partitions' leaders found.
 * The inventory (check/inventory.h) is taken for DescribeMirrors. After a promotion, it finds the records of a producer
 * that writes seldom, which the check before the promotion can miss.
 *
 * The states of a mirror (enum mirror_state), and who changes them:
 *
 *            PromoteMirror             survey: no topic               upkeep: every broker
 *                                      has to wait                    takes writes
 *   ACTIVE ----------------> PROMOTING ----------------> FORCED -------------------------> PROMOTED
 *    |  ^                      |   |                      ^  ^
 *    |  '----------------------'   '----------------------'  |
 *    |   cancelled, or upkeep:      PromoteMirror, forced    |
 *    |   no progress                                         |
 *    '-------------------------------------------------------'
 *
 *               DeleteMirror            upkeep: every broker takes writes
 *   any state ---------------> DELETING ---------------------------------> removed
 *
 *   state              the survey                   the upkeep     the inventory
 *   ACTIVE             runs unless it is paused     runs           runs
 *   PROMOTING          runs                         runs           does not run
 *   FORCED, DELETING   does not run                 runs           does not run
 *   PROMOTED           does not run                 does not run   runs for a day, unless it was forced
 *
 * The states of a topic (enum mirror_topic_state). It is at least as far as its mirror: see definition_topic_state().
 *
 *            PromoteMirror             survey: it has                upkeep: all its
 *                                      caught up                     partitions have stopped
 *   COPYING ---------------> PROMOTING ---------------> STOPPING -------------------------> PROMOTED
 *    |  ^                      |                         ^
 *    |  '----------------------'                         |
 *    |   cancelled, or upkeep: no progress               |
 *    '---------------------------------------------------'
 *      forced, or deleted, or upkeep: no longer selected; also from PROMOTING
 *
 * The manager keeps nothing that must survive, and each change is conditional on the definition's version. So another
 * broker can take over at any step, and two managers at once do no harm.
 */
#include <stdio.h>

#include "base/minmax.h"
#include "base/strings.h"
#include "broker/mirror/check/inventory.h"
#include "broker/mirror/copier.h"
#include "broker/mirror/credentials.h"
#include "meta/admin/update_mirror.h"
#include "wire/kafka_error.h"
#include "wire/offset_gaps.h"

#define PERIOD_US 2000000
#define PERIOD_MAX_US 30000000
#define PERIOD_PER_WORK 10		/* a large source is surveyed less often */
#define RUNS_COMPARED 4			/* surveys, of which the shortest sets the pause */
#define INVENTORY_PERIOD_US 5000000
#define INVENTORY_PERIOD_MAX_US 300000000
#define INVENTORY_PERIOD_PER_WORK 20
#define PROMOTING_PERIOD_US 100000
#define FAILED_PERIOD_US 1000000
#define CREATION_US 5000000		/* for which a new mirror is left to the broker that creates it */
#define PROMOTION_TIMEOUT_US (600 * UINT64_C(1000000))
#define LAG_MAX (INT64_C(1) << 40)	/* also stands for one that is not known */
#define GAP_LAG_MAX (10 * OFFSET_GAP_MARGIN)	/* that widens a gap */
#define STORES_PER_TOMBSTONE_TIME 16	/* of a topic's copied_ms */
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
	uint64_t states;		/* see digest_topic_states() */
	struct routine survey, upkeep, check, sealing;
	struct buf report, inventory;
	bool has_left_behind;		/* by that inventory */
	uint64_t least_left;		/* of a promotion, by measure_promotion(); 0: there is none */
	uint64_t progressed_us;		/* when that last fell */
	bool has_failed;		/* the last survey */
};

/* ---- the upkeep ---- */

static bool is_adopting(const struct task_topic *topic)
{
	return topic->record.partings_n > 0;
}

static bool has_failed(const partition_status *status)
{
	return status && status->failure != FAILURE_NONE;
}

/*
 * An adoption ends only when every partition says that no replica in sync has records of its own. One that still had
 * them could become the leader, and two histories would be mixed (MIRROR-4).
 */
static bool is_rejoined(const struct task_topic *topic)
{
	if (!is_adopting(topic))
		return false;
	for (int32_t i = 0; i < topic->partitions; i++)
		if (!topic->statuses[i] || !topic->statuses[i]->is_rejoined)
			return false;
	return true;
}

static bool has_left_selection(const struct definition *d, const struct task_topic *topic)
{
	if (selection_has(&d->topics, topic->source_name))
		return false;

	/*
	 * A match that takes too many steps is abandoned, and looks like a mismatch. Stopping makes the topic writable,
	 * so believing it would end the copying of a topic that is still selected.
	 */
	return !selection_is_unsure(&d->topics);
}

/* The time up to which all partitions have what the source had; 0: not known. */
static int64_t find_complete_ms(const struct task_topic *topic)
{
	int64_t oldest_ms = INT64_MAX;

	for (int32_t i = 0; i < topic->partitions; i++) {
		const partition_status *status = topic->statuses[i];

		/* A partition whose leader has not responded may be the one that lags. */
		if (!status)
			return 0;

		/* One that has failed for good copies nothing more, and would hold the time of the others back. */
		if (!has_failed(status))
			oldest_ms = min(oldest_ms, status->copied_ms);
	}
	if (oldest_ms == INT64_MAX)
		return 0;
	return oldest_ms;
}

/*
 * The source purges a tombstone after delete.retention.ms. A copy that was last complete before that may never get it,
 * and would keep the deleted value. A new leader can notice this only if the time is in the metadata. Returns the time
 * to store, or 0 to keep the stored one.
 */
static int64_t find_copied_ms(const struct task_topic *topic, int64_t now_ms)
{
	int64_t stored_ms = topic->record.copied_ms;

	/* Only a compacted topic loses tombstones. */
	if (topic->tombstone_ms < 0)
		return 0;
	int64_t complete_ms = find_complete_ms(topic);

	if (!mirror_time_replaces(complete_ms, stored_ms, now_ms))
		return 0;

	/* The clocks were set back. The stored time is in the future, and would hide any lag until then. */
	if (complete_ms < stored_ms)
		return complete_ms;

	/* Storing every small gain would change the metadata of each compacted topic at each run. */
	if (complete_ms - stored_ms <= topic->tombstone_ms / STORES_PER_TOMBSTONE_TIME)
		return 0;
	return complete_ms;
}

/* A failure that only its leader remembered would be forgotten at the next election, and the copying would go on. */
static void add_failures(struct task *t, const struct task_topic *topic, struct update_mirror_request_topic *wanted)
{
	for (int32_t i = 0; i < topic->partitions; i++) {
		if (!has_failed(topic->statuses[i]))
			continue;
		if (!wanted->failures)
			wanted->failures = task_alloc(t, (size_t)topic->partitions, sizeof *wanted->failures);
		wanted->failures[wanted->failures_n++] =
			(struct update_mirror_request_failure){ i, topic->statuses[i]->failure };
	}
}

/* Deleting the topic is the repair of a failed copy. The brokers refuse to delete any other copy. */
static bool has_first_failure(const struct task_topic *topic)
{
	for (int32_t i = 0; i < topic->partitions && !topic->record.has_failed; i++)
		if (topic->statuses[i] && topic->statuses[i]->state == COPY_FAILED)
			return true;
	return false;
}

static bool is_forced(const struct task *t, const struct task_topic *topic)
{
	const struct mirror_definition *stored = &t->definition->stored;

	if (topic->stored_state >= MIRROR_TOPIC_STOPPING)
		return topic->record.is_forced;
	return stored->state == MIRROR_FORCED && stored->promotion_is_forced;
}

/* It stops without any promotion. */
static bool is_abandoned(const struct task *t, const struct task_topic *topic)
{
	if (topic->state != MIRROR_TOPIC_STOPPING || is_forced(t, topic))
		return false;
	return topic_is_abandoned(t, topic) || has_left_selection(t->definition, topic);
}

/*
 * The source may have given out offsets beyond the copy. A consumer that stores its own position would skip the new
 * records that got those offsets here, so they begin after a gap (FLOOR-5).
 */
static void add_floors(struct task *t, const struct task_topic *topic, struct update_mirror_request_topic *wanted)
{
	int64_t margin = OFFSET_GAP_MARGIN;

	wanted->is_forced = is_forced(t, topic);
	if (wanted->is_forced)
		margin += clamp(t->definition->stored.forced_lag, 0, GAP_LAG_MAX);
	wanted->floors = task_alloc(t, (size_t)topic->partitions, sizeof *wanted->floors);
	wanted->floors_n = topic->partitions;
	for (int32_t i = 0; i < topic->partitions; i++)
		wanted->floors[i] = topic->statuses[i]->high_watermark + margin;
}

/* What should change in the topic's record. A member that is zero changes nothing. */
static struct update_mirror_request_topic plan_record(struct task *t, const struct task_topic *topic)
{
	struct update_mirror_request_topic wanted = { .name = topic->name, .topic_id = topic->id,
						      .is_abandoned = is_abandoned(t, topic) };

	/*
	 * A topic becomes writable only when all its leaders have stopped copying and have aborted the source's open
	 * transactions. Nobody else would end those, and they would block read_committed consumers (MIRROR-6).
	 */
	if (topic_is_stopped(topic))
		wanted.state = MIRROR_TOPIC_PROMOTED;
	if (topic_is_stopped(topic) && (wanted.is_abandoned || is_forced(t, topic)))
		add_floors(t, topic, &wanted);
	if (!topic_is_copied(topic))
		return wanted;

	if (has_left_selection(t->definition, topic))
		wanted.state = MIRROR_TOPIC_STOPPING;
	wanted.copied_ms = find_copied_ms(topic, mirror_wall_ms(t->process));
	wanted.ends_adoption = is_rejoined(topic);
	wanted.has_failed = has_first_failure(topic);
	add_failures(t, topic, &wanted);
	return wanted;
}

static bool changes_record(const struct update_mirror_request_topic *wanted)
{
	return wanted->state != MIRROR_TOPIC_NONE || wanted->copied_ms != 0 || wanted->failures_n > 0 ||
	       wanted->ends_adoption || wanted->has_failed;
}

/* The step repeats until it has seen all topics, with one request each time. */
static void update_records(struct task *t)
{
	struct update_mirror_request *update = update_new(t, TOPICS_PER_UPDATE);

	for (; t->cursor < t->topics_n && update->topics_n < TOPICS_PER_UPDATE; t->cursor++) {
		struct update_mirror_request_topic wanted = plan_record(t, t->topics[t->cursor]);

		if (changes_record(&wanted))
			update->topics[update->topics_n++] = wanted;
	}
	t->repeats = t->cursor < t->topics_n;
	if (update->topics_n > 0)
		update_send(t, update, NULL, NULL);
}

static bool is_writable_everywhere(const struct task *t)
{
	for (int32_t i = 0; i < t->topics_n; i++)
		if (t->topics[i]->state != MIRROR_TOPIC_PROMOTED || t->topics[i]->is_read_only_somewhere)
			return false;
	return true;
}

static void finish_mirror(struct task *t)
{
	struct mirror_definition next = t->definition->stored;

	/*
	 * Whoever waits for the end produces at once. A broker whose image is older would refuse that with
	 * POLICY_VIOLATION, so the metadata alone is not enough.
	 */
	if (!is_writable_everywhere(t))
		return;

	if (next.state == MIRROR_DELETING) {
		struct update_mirror_request *update = update_new(t, 0);

		update->remove = true;
		update_send(t, update, NULL, NULL);
	} else if (next.state == MIRROR_FORCED) {
		next.state = MIRROR_PROMOTED;
		update_definition(t, &next);
	}
}

/* A lag that is not known counts as the largest, so that a leader which falls silent does not pass for progress. */
static uint64_t measure_lag(const partition_status *status)
{
	if (!status || status->source_end < 0)
		return LAG_MAX;
	return (uint64_t)clamp(status->source_end - status->high_watermark, 0, LAG_MAX);
}

/*
 * What a promotion has left to do; 0: there is none. The mirror and each partition count as 1 beside their lag, because
 * a promotion may also wait without any: for an open transaction, or for the offsets of a group.
 */
static uint64_t measure_promotion(const struct task *t)
{
	uint64_t left = 0;

	if (t->definition->stored.state == MIRROR_PROMOTING)
		left++;
	for (int32_t i = 0; i < t->topics_n; i++) {
		const struct task_topic *topic = t->topics[i];

		if (topic->state != MIRROR_TOPIC_PROMOTING)
			continue;
		for (int32_t k = 0; k < topic->partitions; k++)
			left += 1 + measure_lag(topic->statuses[k]);
	}
	return left;
}

static uint64_t promotion_timeout_us(const struct definition *d)
{
	if (d->stored.promotion_timeout_ms > 0)
		return (uint64_t)d->stored.promotion_timeout_ms * 1000;
	return PROMOTION_TIMEOUT_US;
}

/*
 * Ends a promotion that makes no progress. Whoever asked for it may have given up and gone back to the source. If it
 * stayed, it would complete at some quiet moment hours later, and the copying would stop without anybody knowing.
 */
static void watch_promotion(struct task *t)
{
	struct manager *c = ((struct routine *)t->owner)->manager;
	uint64_t now_us = mirror_now_us(t->process);
	uint64_t left = measure_promotion(t);
	bool was_waiting = c->least_left > 0;

	/* Only a new minimum is progress. Under a producer that goes on, the lag rises and falls for ever. */
	if (!was_waiting || left < c->least_left) {
		c->least_left = left;
		c->progressed_us = now_us;
	}
	if (now_us - c->progressed_us <= promotion_timeout_us(t->definition))
		return;
	if (promotion_end(t, PROMOTION_TIMED_OUT))
		mirror_log(c->mirror, LOG_WARN, "a promotion has timed out", "its topics are still mirrored");
}

static task_step *const upkeep_steps[] = {
	topics_request_statuses,
	topics_load,
	access_read_before_promotion,
	access_apply,
	access_remember_applied,
	update_records,
	finish_mirror,
	watch_promotion,
	NULL,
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
	/*
	 * The order from here to promotion_stop_topics matters: first the high watermarks here, then the source's ends,
	 * its leaders and its offsets. Then equal ends prove that nothing is missing which the source had acknowledged.
	 */
	topics_request_statuses,
	topics_take_statuses,
	promotion_read_ends,
	promotion_judge,
	promotion_confirm_leaders,
	offsets_list_groups,
	group_settings_list,
	group_settings_copy,
	offsets_copy,
	promotion_judge_offsets,
	last_offsets_store,
	promotion_stop_topics,
	survey_finish_selection,
	NULL,
};

/* ---- the inventory ---- */

static void begin_inventory(struct task *t)
{
	offsets_release_groups(t);	/* nothing of the last run may count */
	smap_init(&t->groups, rng_next(&t->process->env->rng));
	t->check = (struct task_check){ .is_running = true, .topics_n = -1 };
}

static task_step *const inventory_steps[] = { topics_load, begin_inventory, inventory_take, NULL };

static void store_message(struct buf *ret, const struct wire_type *type, const void *message)
{
	struct buf encoded;

	buf_init(&encoded, REPORT_BYTES_MAX);
	if (wire_encode(type, 0, message, &encoded) != OK)
		buf_reset(&encoded);
	buf_release(ret);
	*ret = encoded;
}

static void store_inventory(struct manager *c, struct task *t)
{
	struct mirror_inventory inventory = { .taken_ms = mirror_wall_ms(t->process),
					      .unsettled = inventory_count_unsettled(t) };
	const finding *found = findings_list_differences(t, &inventory.differences_n);

	inventory.differences = task_alloc(t, (size_t)inventory.differences_n, sizeof *inventory.differences);
	for (int32_t i = 0; i < inventory.differences_n; i++)
		inventory.differences[i] = FINDING_AS(mirror_inventory, found[i]);
	store_message(&c->inventory, &wire_mirror_inventory, &inventory);

	/* A source that is being switched off must not erase the warning of records that were left behind there. */
	c->has_left_behind = t->check.has_left_behind || (c->has_left_behind && t->message[0]);
}

static bool takes_inventory(const struct mirror *m)
{
	if (m->definition->stored.state == MIRROR_PROMOTED)
		return promoted_is_watched(m->process, m->definition);
	return m->definition->stored.state == MIRROR_ACTIVE;
}

void manager_describe_inventory(const struct manager *c, struct mirror_status_response_mirror *ret)
{
	ret->inventory = bytes_of_buf(&c->inventory);
	ret->has_left_behind = c->has_left_behind && promoted_is_watched(c->mirror->process, c->mirror->definition);
}

/* ---- credentials that were stored in the clear ---- */

/* The mirror works, and must go on working. So a broker that is down is waited for, since it may lack the key. */
static void confirm_key(struct task *t)
{
	struct mirror_definition next = t->definition->stored;
	struct image_broker broker;

	for (uint32_t i = 0; i < image_brokers(t->process->image); i++) {
		image_broker_at(t->process->image, i, &broker);
		if (broker.fenced)
			task_fail(t, KAFKA_BROKER_NOT_AVAILABLE, "Broker %d is down.", broker.id);
	}
	credentials_protect(t, &next);
	credentials_ask_brokers(t, &next);
}

static void seal_credentials(struct task *t)
{
	struct mirror_definition next = t->definition->stored;

	credentials_protect(t, &next);
	if (t->error == KAFKA_NONE)
		update_definition(t, &next);
}

static task_step *const sealing_steps[] = { confirm_key, seal_credentials, NULL };

/* ---- the report ---- */

/* Also one that has not ended the run. */
static bool has_met_error(const struct task *t)
{
	return t->message[0] != 0;
}

static bool was_cut_short(const struct task *t)
{
	return t->error != KAFKA_NONE;
}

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

/* What a survey has not looked for stays as it was reported last. Otherwise it would seem to have been solved. */
static void keep_findings(struct manager *c, struct task *t, struct mirror_report *report)
{
	struct mirror_report last;

	if (wire_decode(&wire_mirror_report, 0, c->report.p, c->report.len, &t->arena, &last) != OK)
		return;

	/* Without detect_topics, only the first survey looks for topics to create, and so for conflicts. */
	bool has_sought_conflicts = !was_cut_short(t) && t->definition->stored.detect_topics;

	if (report->conflicts_n == 0 && !has_sought_conflicts) {
		report->conflicts = last.conflicts;
		report->conflicts_n = last.conflicts_n;
	}
	if (was_cut_short(t)) {
		report->warnings = last.warnings;
		report->warnings_n = last.warnings_n;
	}
}

static void report_conflicts(struct task *t, struct mirror_report *report)
{
	report->conflicts = task_alloc(t, (size_t)t->topics_n, sizeof *report->conflicts);
	for (int32_t i = 0; i < t->topics_n; i++) {
		const struct task_topic *topic = t->topics[i];

		if (topic->conflict.len < 0)
			continue;
		report->conflicts[report->conflicts_n++] = (struct mirror_report_conflict){
			.name = topic->name,
			.source_name = topic->source_name,
			.reason = topic->conflict,
		};
	}
}

static void report_waits(struct task *t, struct mirror_report *report)
{
	report->waits = task_alloc(t, (size_t)t->topics_n, sizeof *report->waits);
	for (int32_t i = 0; i < t->topics_n; i++) {
		const struct task_topic *topic = t->topics[i];
		struct str reason = topic->wait;

		if (topic->state != MIRROR_TOPIC_PROMOTING)
			continue;

		/* The survey has not judged the topic. Without this, its promotion would wait with no reason given. */
		if (reason.len < 0 && was_cut_short(t))
			reason = report->last_error;
		if (reason.len >= 0)
			report->waits[report->waits_n++] = (struct mirror_report_wait){ topic->name, reason };
	}
}

/* Only a change is logged, since a source that is down fails a survey every second. */
static void log_outcome(struct manager *c, const struct task *t)
{
	if (c->has_failed == has_met_error(t))
		return;
	c->has_failed = has_met_error(t);
	if (c->has_failed)
		mirror_log(c->mirror, LOG_WARN, "a mirror cannot follow its source", "%s", t->message);
	else
		mirror_log(c->mirror, LOG_INFO, "a mirror follows its source again", "%s", t->message);
}

static void write_report(struct manager *c, struct task *t)
{
	struct mirror_report report = {
		.last_error = STR_NULL,
		.warnings = t->warnings,
		.warnings_n = t->warnings_n,
	};

	if (has_met_error(t))
		report.last_error = str_of(t->message);
	report_conflicts(t, &report);
	report_waits(t, &report);
	report_groups(t, &report);
	keep_findings(c, t, &report);
	store_message(&c->report, &wire_mirror_report, &report);
	log_outcome(c, t);
}

static bool follows_source(const struct definition *d)
{
	return d->stored.state <= MIRROR_PROMOTING;
}

/* Once no survey renews the report, its errors and warnings would be shown for ever. */
struct bytes manager_report(const struct manager *c)
{
	if (c->report.len == 0 || !follows_source(c->mirror->definition))
		return BYTES_NULL;
	return bytes_of_buf(&c->report);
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

/* It needs the operator's consent to a truncation, or a leader or the source to come back. That may last for days. */
static bool is_adoption_blocked(const struct task_topic *topic)
{
	for (int32_t i = 0; i < topic->partitions; i++) {
		const partition_status *status = topic->statuses[i];

		if (!status || status->own_end > 0 || status->state == COPY_FAILED)
			return true;
	}
	return false;
}

static bool has_adoption_under_way(const struct task *t)
{
	for (int32_t i = 0; i < t->topics_n; i++)
		if (is_adopting(t->topics[i]) && !is_adoption_blocked(t->topics[i]))
			return true;
	return false;
}

/* While a topic stops or is being adopted, it is neither copied nor writable, and only the upkeep ends that. */
static uint64_t choose_upkeep_pause(const struct task *t)
{
	if (!follows_source(t->definition) || has_topic_in_state(t, MIRROR_TOPIC_STOPPING))
		return PROMOTING_PERIOD_US;
	if (has_adoption_under_way(t))
		return PROMOTING_PERIOD_US;
	return PERIOD_US;
}

/*
 * The shortest of the last runs shows how large the source is. A single run may have spent its time waiting for a
 * broker that is down, and new topics and offsets would then wait for PERIOD_MAX_US just after a failure.
 */
static uint64_t shortest_run_us(const struct routine *r)
{
	uint64_t shortest_us = UINT64_MAX;

	for (int i = 0; i < RUNS_COMPARED; i++)
		shortest_us = min(shortest_us, r->took_us[i]);
	return shortest_us;
}

static uint64_t choose_survey_pause(struct routine *r, const struct task *t)
{
	uint64_t *took_us = &r->took_us[r->runs++ % RUNS_COMPARED];

	if (has_met_error(t)) {
		*took_us = 0;
		return FAILED_PERIOD_US;
	}
	*took_us = mirror_now_us(t->process) - r->began_us;

	/* During a promotion the producers are stopped, and each pause adds to their outage. */
	if (t->definition->stored.state == MIRROR_PROMOTING || has_topic_in_state(t, MIRROR_TOPIC_PROMOTING))
		return clamp(shortest_run_us(r), PROMOTING_PERIOD_US, PERIOD_MAX_US);

	/* At a fixed period, the surveys of a large source would follow each other without a break. */
	return clamp(shortest_run_us(r) * PERIOD_PER_WORK, PERIOD_US, PERIOD_MAX_US);
}

static void schedule_next_run(struct routine *r, uint64_t pause_us)
{
	/* The run may have read the image before the change, which would then wait for a whole pause. */
	if (r->is_wanted_again)
		pause_us = 0;
	set_timer(r, pause_us);
}

/* If the source cannot be reached, the last inventory stays, with its time. */
static void finish_inventory(struct routine *r, struct task *t)
{
	uint64_t took_us = mirror_now_us(t->process) - r->began_us;
	uint64_t pause_us = PERIOD_MAX_US;	/* a source that was switched off is asked seldom */

	if (!was_cut_short(t))
		store_inventory(r->manager, t);
	if (!has_met_error(t))
		pause_us = clamp(took_us * INVENTORY_PERIOD_PER_WORK, INVENTORY_PERIOD_US, INVENTORY_PERIOD_MAX_US);
	if (takes_inventory(r->manager->mirror))
		schedule_next_run(r, pause_us);
}

static void finish_survey(struct routine *r, struct task *t)
{
	/* A change of the definition has overtaken the run. Reporting that would blame the source. */
	if (t->error != MIRROR_STALE_DEFINITION)
		write_report(r->manager, t);
	schedule_next_run(r, choose_survey_pause(r, t));
}

static void on_task_done(struct task *t)
{
	struct routine *r = t->owner;

	if (r->steps == inventory_steps)
		finish_inventory(r, t);
	else if (r->steps == sealing_steps)
		schedule_next_run(r, PERIOD_US);
	else if (r->steps == survey_steps)
		finish_survey(r, t);
	else
		schedule_next_run(r, choose_upkeep_pause(t));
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

/*
 * A number that changes when a mirror topic goes to another state. Two changes in one image can cancel each other out.
 * That is harmless: the number only shortens a pause, and the next run finds them.
 */
static uint64_t digest_topic_states(const struct image *image)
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

static void stop_routines(struct manager *c)
{
	stop_routine(&c->survey);
	stop_routine(&c->upkeep);
	stop_routine(&c->check);
	stop_routine(&c->sealing);
}

/* A task has its own copy of the definition, and its changes are refused once that is outdated. So it is replaced. */
static void restart_routines(struct manager *c)
{
	const struct definition *d = c->mirror->definition;

	/*
	 * The broker that creates a mirror makes the first survey itself, and tells the operator what it has found. The
	 * manager gives it time for that, and then finishes what is left.
	 */
	uint64_t after_us = d->version == 0 ? CREATION_US : 0;

	stop_routines(c);
	c->least_left = 0;		/* a new promotion must not inherit the time that the last one has waited */
	buf_release(&c->inventory);	/* it may have been of another selection */
	if (definition_follows_source(d))
		start_routine(&c->survey, after_us);
	if (d->stored.state != MIRROR_PROMOTED)
		start_routine(&c->upkeep, 0);
	if (takes_inventory(c->mirror))
		start_routine(&c->check, after_us + PERIOD_US);
	if (credentials_are_exposed(c->mirror->process->env, &d->stored))
		start_routine(&c->sealing, 0);
}

void manager_follow_image(struct manager *c)
{
	int32_t version = c->mirror->definition->version;
	uint64_t states = digest_topic_states(c->mirror->process->image);

	if (c->version != version) {
		restart_routines(c);
	} else if (c->states != states) {
		run_soon(&c->survey);
		run_soon(&c->upkeep);
	}
	c->version = version;
	c->states = states;
}

static void init_routine(struct routine *r, struct manager *c, task_step *const *steps)
{
	*r = (struct routine){ .manager = c, .steps = steps, .timer = { .fire = on_timer, .user = r } };
}

struct manager *manager_new(struct mirror *m)
{
	struct manager *c = mem_alloc(sizeof *c);

	*c = (struct manager){ .mirror = m, .version = -1 };
	init_routine(&c->survey, c, survey_steps);
	init_routine(&c->upkeep, c, upkeep_steps);
	init_routine(&c->check, c, inventory_steps);
	init_routine(&c->sealing, c, sealing_steps);
	return c;
}

void manager_free(struct manager *c)
{
	if (!c)
		return;
	stop_routines(c);
	buf_release(&c->report);
	buf_release(&c->inventory);
	mem_free(c);
}
