/* balancer.c - see balancer.h. */
#include "control/balancing/balancer.h"

#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "client/quorum.h"
#include "control/balancing/history.h"
#include "control/balancing/rules.h"
#include "control/balancing/surveyor.h"
#include "control/monitor.h"
#include "controller/load_meter.h"
#include "controller/mover.h"
#include "meta/balancing.h"
#include "os/log_os.h"

#define TICK_MS 1000			/* between looks at the metadata, and so between batches */
#define SURVEY_INTERVAL_MS 10000
#define PARTITIONS_PER_MS 4		/* by which that grows */
#define WATCHED_MS 60000		/* after a call of balancer_describe() */
#define PLANNING_SLICE_MS 10
#define PLAN_LIFETIME_MS 3600000	/* then its remaining moves are planned anew */
#define STALL_MS 600000			/* without progress, after which a wave is cancelled */
#define DOUBLINGS_MAX 5
#define REST_FACTOR 10			/* a rest of so many times what a skew must last takes a doubling back */
#define CALM_SURVEYS 3			/* a disk frees the space of a removed replica with a delay */
#define LISTED_MOVES_MAX 100
#define BATCH_CHUNK 16384
#define ANNOUNCE_INTERVAL_MS 500
#define ANNOUNCEMENT_BYTES_MAX 65536

enum placement {			/* of the replicas, for the load of whole days */
	PLACEMENT_UNCHECKED,		/* it or that load may have changed */
	PLACEMENT_OUTDATED,		/* a plan is due */
	PLACEMENT_SETTLED,
	/* It was settled until a disk was relieved, and stays so: copies back would fill the disk at the next peak. */
	PLACEMENT_RELIEVED,
};

struct balancer {
	struct cluster *cluster;
	struct surveyor surveyor;
	struct load_meter meter;
	struct history history;
	enum placement placement;
	bool is_even_over_days;		/* when the placement was last checked */
	bool is_plan_for_days;
	struct balance *planning;	/* on the meter's survey; NULL: no plan is being made */
	struct mover mover;
	enum mover_readiness readiness;
	char obstacle[MOVER_TEXT_MAX];	/* unless it is ready */
	uint64_t ticked_ms, survey_due_ms, watched_until_ms, announce_due_ms;
	uint64_t surveyed_ms;		/* when the last survey began */
	uint64_t added_ms;		/* the same of the meter's latest */
	uint64_t window_ms;		/* the same of the one with which the window began; 0: none has */
	uint32_t calm_surveys;		/* since the last disturbance or move */
	uint64_t rested_ms;		/* when `doublings` last changed */
	unsigned doublings;
	bool is_stuck;			/* the last plan was empty, although it had a cause */
	uint64_t planned_ms;
	uint64_t known_filling;		/* find_filling_disks() at that time */
	uint64_t progress, progressed_ms;	/* of the recorded wave, and when that last changed */
	bool has_new_rules;		/* since the last tick */
	bool is_writing;
	uint32_t cancelled;		/* by that batch */
	json_t *brokers;		/* their loads by the latest survey; may be NULL */
};

static bool is_active(const json_t *spec)
{
	return strcmp(spec_get_rebalancing_status(spec), "ACTIVE") == 0;
}

static bool is_enabled(const struct cluster *cluster)
{
	return json_is_true(cluster_get_balances_load(cluster)) && is_active(cluster_get_spec(cluster));
}

void balancer_note_request(struct cluster *cluster, const json_t *spec)
{
	if (!is_active(spec))
		return;
	cluster_put_balances_load(cluster, json_true());
	cluster_save(cluster);
}

json_t *balancer_list_excluded(const struct cluster *cluster)
{
	const json_t *patterns = cluster_get_excluded_topics(cluster);
	json_t *list = is_enabled(cluster) ? json_string("") : NULL;

	for (size_t i = 0; list && i < json_array_size(patterns); i++) {
		json_t *longer = json_sprintf("%s%s%s", json_string_value(list), i > 0 ? "," : "",
					      json_string_value(json_array_get(patterns, i)));

		json_decref(list);
		list = longer;
	}
	return list;
}

static struct balancer *get_balancer(struct cluster *cluster)
{
	if (!cluster->balancer) {
		cluster->balancer = mem_alloc(sizeof *cluster->balancer);
		cluster->balancer->cluster = cluster;
		history_open(&cluster->balancer->history, cluster);
	}
	return cluster->balancer;
}

/* A bit for each broker's id. */
static uint64_t find_filling_disks(const struct balancer *b)
{
	const struct survey *s = &b->meter.survey;
	uint64_t filling = 0;

	_Static_assert(CLUSTER_BROKERS_MAX < 64, "a mask of brokers");
	for (const struct survey_broker *broker = s->brokers; broker < array_end(s->brokers, s->brokers_n); broker++)
		filling |= (uint64_t)(balance_disk_use(broker) >= BALANCE_FILLING) << (broker->id & 63);
	return filling;
}

static bool has_filling_disk(const struct balancer *b)
{
	return find_filling_disks(b) != 0;
}

static bool has_unplanned_filling_disk(const struct balancer *b)
{
	return (find_filling_disks(b) & ~b->known_filling) != 0;
}

static uint64_t lasting_ms(const struct balancer *b)
{
	uint64_t configured = b->cluster->control->balancing_lasting_ms;

	return (configured > 0 ? configured : BALANCER_LASTING_DEFAULT_MS) << b->doublings;
}

static void log_event(const struct balancer *b, const char *event, const char *text)
{
	char detail[1024];

	snprintf(detail, sizeof detail, "cluster=%s %s", b->cluster->name, text);
	log_os("control", LOG_OS_INFO, event, detail, NULL);
}

static void forget_windows(struct balancer *b)
{
	if (b->window_ms > 0)
		load_meter_restart(&b->meter);
	b->window_ms = 0;
	b->calm_surveys = 0;
	b->is_stuck = false;
	if (b->placement != PLACEMENT_RELIEVED)
		b->placement = PLACEMENT_UNCHECKED;
}

static void drop_plan(struct balancer *b)
{
	balance_free(b->planning);
	b->planning = NULL;
	mover_release(&b->mover);
}

/* ---- telling the brokers, which refuse the moves that would be undone ---- */

static const struct meta_conf *find_announcement(const struct meta *meta)
{
	return meta ? meta_conf(meta, "brokers", STR(META_REBALANCING)) : NULL;
}

static void ignore_result(void *ctx, int err, int64_t zxid, const struct q_op_result *results, uint32_t n)
{
	(void)ctx, (void)err, (void)zxid, (void)results, (void)n;
}

/* excluded NULL: rebalancing is off. */
static void write_announcement(struct cluster *cluster, bool exists, const char *excluded)
{
	struct q_op op = { .kind = Q_DELETE, .path = STR("/config/brokers/" META_REBALANCING), .version = -1 };
	struct buf value;

	buf_init(&value, ANNOUNCEMENT_BYTES_MAX);
	if (excluded) {
		const struct str kv[] = { STR(META_REBALANCING_CLUSTER), str_of(cluster->name),
					  STR(META_REBALANCING_EXCLUDED), str_of(excluded) };

		meta_put_conf(&value, kv, 2);
		op.kind = exists ? Q_SET : Q_CREATE;
		op.value = bytes_of_buf(&value);
	}
	q_multi(monitor_quorum_client(cluster), &op, 1, ignore_result, NULL);
	buf_release(&value);
}

/* A write that fails is repeated, because the metadata still differs. */
static void announce_rules(struct balancer *b, const struct meta *meta)
{
	if (!meta || control_now_ms() < b->announce_due_ms)
		return;
	const char *announced = meta_conf_get(meta, "brokers", STR(META_REBALANCING), META_REBALANCING_EXCLUDED);
	json_t *list = balancer_list_excluded(b->cluster);
	const char *excluded = json_string_value(list);
	bool is_current = excluded && announced ? strcmp(excluded, announced) == 0 : !excluded && !announced;

	if (!is_current) {
		b->announce_due_ms = control_now_ms() + ANNOUNCE_INTERVAL_MS;
		write_announcement(b->cluster, announced != NULL, excluded);
	}
	json_decref(list);
}

void balancer_note_rules(struct cluster *cluster)
{
	struct balancer *b = cluster->balancer;

	if (!b)
		return;
	b->has_new_rules = true;
	/* The caller's next command may move a topic that it has just excluded. */
	b->announce_due_ms = 0;
	announce_rules(b, monitor_metadata(cluster));
}

/* ---- moving ---- */

static json_t *render_ids(const struct meta_ids *ids)
{
	json_t *list = json_array();

	for (int32_t i = 0; i < ids->n; i++)
		json_array_append_new(list, json_integer(ids->v[i]));
	return list;
}

static void record_move(struct balancer *b, const struct mover_move *move)
{
	char reason[BALANCE_REASON_MAX], text[768];
	struct meta_balancing_entry from, to;

	balance_explain(&move->reason, reason);
	meta_balancing_format(&from, move->topic, move->index, &move->from);
	meta_balancing_format(&to, move->topic, move->index, &move->target);
	snprintf(text, sizeof text, "partition=%.260s from=%.160s to=%.160s: %s", to.key, from.target, to.target,
		 reason);
	log_event(b, move->copies ? "moving a replica" : "moving a leader", text);
	if (!cluster_get_balancing_moves(b->cluster))
		cluster_put_balancing_moves(b->cluster, json_array());
	json_t *listed = cluster_get_balancing_moves(b->cluster);

	if (json_array_size(listed) >= LISTED_MOVES_MAX)
		json_array_remove(listed, 0);
	json_array_append_new(listed, json_pack("{s:o, s:s%, s:i, s:i, s:o, s:o, s:I, s:s}", "time", record_now(),
		"topic", move->topic.p, (size_t)move->topic.len, "partition", move->index, "leader", move->leader,
		"from", render_ids(&move->from), "to", render_ids(&move->target), "bytes", (json_int_t)move->bytes,
		"reason", reason));
	cluster_save(b->cluster);
}

static void on_written(void *ctx, int err, int64_t zxid, const struct q_op_result *results, uint32_t n)
{
	struct balancer *b = ctx;
	char text[32];

	(void)zxid, (void)results, (void)n;
	b->is_writing = false;
	for (uint32_t i = 0; i < b->mover.moves_n && err == OK; i++)
		if (b->mover.moves[i].state == MOVE_OFFERED)
			record_move(b, &b->mover.moves[i]);
	mover_settle(&b->mover, err == OK);
	snprintf(text, sizeof text, "moves=%u", b->cancelled);
	if (err == OK && b->cancelled > 0)
		log_event(b, "cancelling replica moves", text);
}

static void write_batch(struct balancer *b, struct mover_batch batch)
{
	if (batch.ops_n == 0)
		return;
	struct q_op *ops = mem_alloc(batch.ops_n * sizeof *ops);

	for (uint32_t i = 0; i < batch.ops_n; i++)
		ops[i] = (struct q_op){ .kind = (enum q_op_kind)batch.ops[i].kind, .path = batch.ops[i].path,
					.value = batch.ops[i].value, .version = batch.ops[i].version };
	b->is_writing = true;
	b->cancelled = batch.cancelled;
	q_multi(monitor_quorum_client(b->cluster), ops, batch.ops_n, on_written, b);
	mem_free(ops);
}

static bool has_wave(const struct meta *meta)
{
	return meta && meta_conf(meta, "brokers", STR(META_BALANCING));
}

static bool may_move(const struct balancer *b, bool sheds)
{
	return b->readiness == MOVER_READY || (b->readiness == MOVER_SHEDS_ONLY && sheds);
}

/* Neither a wave that is stuck nor a long one may keep a disk from being relieved. */
static enum mover_order choose_order(struct balancer *b, const struct meta *meta)
{
	uint64_t progress = mover_measure_progress(meta, &b->meter.survey);

	if (progress != b->progress || progress == 0)
		b->progressed_ms = control_now_ms();
	b->progress = progress;
	if (control_now_ms() - b->progressed_ms >= STALL_MS)
		return MOVER_STOP;
	return has_unplanned_filling_disk(b) ? MOVER_ONLY_SHED : MOVER_GO_ON;
}

static void move_partitions(struct balancer *b, const struct meta *meta, bool stops)
{
	enum mover_order order = stops ? MOVER_STOP : choose_order(b, meta);
	struct arena arena;

	arena_init(&arena, BATCH_CHUNK, SIZE_MAX / 2);
	if (has_wave(meta))
		write_batch(b, mover_tend(meta, &b->meter.survey, order, &arena));
	else if (b->mover.left > 0 && may_move(b, b->mover.sheds))
		write_batch(b, mover_offer(&b->mover, meta, &b->meter.survey, &arena));
	else if (b->mover.left == 0)
		mover_release(&b->mover);
	arena_release(&arena);
}

/* ---- planning ---- */

static void adopt_plan_for_present(struct balancer *b, const struct balance_move *moves, uint32_t n)
{
	b->is_stuck = n == 0;
	if (n == 0)
		return;
	mover_start(&b->mover, moves, n);
	if (b->doublings < DOUBLINGS_MAX && !b->mover.sheds)
		b->doublings++;
	b->rested_ms = control_now_ms();
	if (b->mover.sheds && b->placement == PLACEMENT_SETTLED)
		b->placement = PLACEMENT_RELIEVED;
}

/* Leaderships alone are left to the plans for the present load, which would take them back. */
static void adopt_plan_for_days(struct balancer *b, const struct balance_move *moves, uint32_t n)
{
	bool copies = false;

	for (uint32_t i = 0; i < n; i++)
		copies |= moves[i].copies;
	if (copies) {
		mover_start(&b->mover, moves, n);
		return;
	}
	history_note_settled(&b->history, &b->meter.survey);
	b->placement = PLACEMENT_SETTLED;
}

static void continue_planning(struct balancer *b)
{
	struct control *control = b->cluster->control;
	uint32_t n;

	for (uint64_t until_ms = control_now_ms() + PLANNING_SLICE_MS; balance_step(b->planning);)
		if (control_now_ms() >= until_ms) {
			control->loop->calls->timer_set(control->loop, &control->reconcile_timer, 1000);
			return;
		}
	const struct balance_move *moves = balance_moves(b->planning, &n);

	if (b->is_plan_for_days)
		adopt_plan_for_days(b, moves, n);
	else
		adopt_plan_for_present(b, moves, n);
	balance_free(b->planning);
	b->planning = NULL;
}

static void begin_planning(struct balancer *b, enum balance_scope scope, unsigned ignored)
{
	struct survey *s = &b->meter.survey;

	for (uint32_t i = 0; i < s->partitions_n; i++) {
		struct survey_partition *p = &s->partitions[i];
		bool is_same_topic = i > 0 && p[-1].topic.p == p->topic.p;

		p->is_excluded = is_same_topic ? p[-1].is_excluded : rules_exclude_topic(b->cluster, p->topic);
	}
	b->known_filling = find_filling_disks(b);
	b->planned_ms = control_now_ms();
	b->is_plan_for_days = scope == BALANCE_PAYING_COPIES;
	b->planning = balance_new(s, scope, ignored);
}

static unsigned find_skewed_measures(const struct survey *s, enum balance_scope scope)
{
	struct balance *weighed = balance_new(s, scope, 0);
	unsigned skewed = 0;

	for (uint32_t i = 0; i < s->brokers_n; i++)
		skewed |= balance_loads(weighed)[i].skewed;
	balance_free(weighed);
	return skewed;
}

static void check_placement(struct balancer *b)
{
	struct survey *s = &b->meter.survey;

	load_week_use_means(&b->history.week, s);
	if (b->placement == PLACEMENT_RELIEVED)
		history_note_settled(&b->history, s);
	b->placement = history_is_still_settled(&b->history, s) ? PLACEMENT_SETTLED : PLACEMENT_OUTDATED;
	b->is_even_over_days = find_skewed_measures(s, BALANCE_PAYING_COPIES) == 0;
}

static void consider_plan_for_days(struct balancer *b)
{
	if (b->placement == PLACEMENT_SETTLED || b->readiness != MOVER_READY || b->calm_surveys < CALM_SURVEYS ||
	    load_week_count_days(&b->history.week) == 0)
		return;
	bool is_time = rules_allow_copies_now(b->cluster);

	if (b->placement != PLACEMENT_OUTDATED || is_time)
		check_placement(b);
	if (b->placement == PLACEMENT_OUTDATED && is_time)
		begin_planning(b, BALANCE_PAYING_COPIES, 0);
}

static void consider_plan_for_present(struct balancer *b, bool has_new_window)
{
	bool sheds = has_filling_disk(b) && b->calm_surveys >= CALM_SURVEYS;
	unsigned lasting = b->readiness == MOVER_READY ? load_meter_skewed(&b->meter, LOAD_WINDOWS) : 0;

	b->is_stuck &= sheds || lasting != 0;
	if (!may_move(b, sheds) || !(sheds || (lasting != 0 && has_new_window)))
		return;
	load_meter_use_medians(&b->meter);
	/* A skew that only the plan's own moves would cause may be evened out too. */
	unsigned recent = b->meter.windows < LOAD_WINDOWS || b->readiness != MOVER_READY ? BALANCE_ALL_MEASURES : 0;

	recent |= find_skewed_measures(&b->meter.survey, BALANCE_NO_COPIES);
	begin_planning(b, BALANCE_NO_COPIES, recent & ~lasting);
}

/* ---- measuring ---- */

static json_t *render_known(int64_t value, bool is_known)
{
	return is_known ? json_integer(value) : json_null();
}

static json_t *render_brokers(const struct load_meter *meter)
{
	struct balance *weighed = balance_new(&meter->survey, BALANCE_NO_COPIES, 0);
	json_t *brokers = json_array();

	for (uint32_t i = 0; i < meter->survey.brokers_n; i++) {
		const struct survey_broker *broker = &meter->survey.brokers[i];
		const struct balance_load *load = &balance_loads(weighed)[i];
		bool has_rates = meter->surveys > 1 && broker->measured_ms > 0;

		json_array_append_new(brokers, json_pack("{s:i, s:i, s:i, s:o, s:o, s:o, s:o, s:o, s:b}",
			"id", broker->id, "leaders", (int)broker->leaders, "replicas", (int)broker->replicas,
			"clientBytesPerSecond", render_known((int64_t)load->before[BALANCE_CLIENTS], has_rates),
			"writtenBytesPerSecond", render_known((int64_t)load->before[BALANCE_WRITES], has_rates),
			"logBytes", render_known(broker->bytes, broker->bytes >= 0),
			"volumeBytes", render_known(broker->total_bytes, broker->total_bytes > 0),
			"freeBytes", render_known(broker->free_bytes, broker->free_bytes >= 0),
			"isFilling", load->is_filling));
	}
	balance_free(weighed);
	return brokers;
}

static void set_obstacle(struct balancer *b, enum mover_readiness readiness, const char *subject, const char *what)
{
	b->readiness = readiness;
	snprintf(b->obstacle, sizeof b->obstacle, "%s %s", subject, what);
}

static void check_reports(struct balancer *b)
{
	const struct survey *s = &b->meter.survey;
	char name[32];

	for (const struct survey_broker *broker = s->brokers; broker < array_end(s->brokers, s->brokers_n); broker++)
		if (broker->measured_ms <= 0 && b->readiness != MOVER_DISTURBED) {
			snprintf(name, sizeof name, "broker %d", broker->id);
			set_obstacle(b, MOVER_CATCHING_UP, name, "has not reported its load");
		}
}

static void record_load(struct balancer *b)
{
	bool has_rates = b->meter.has_rates && is_enabled(b->cluster);

	if (has_rates && history_add(&b->history, &b->meter.survey, b->surveyed_ms, b->surveyed_ms - b->added_ms) &&
	    b->placement != PLACEMENT_RELIEVED)
		b->placement = PLACEMENT_UNCHECKED;
	b->added_ms = b->surveyed_ms;
}

static void take_survey(struct balancer *b, bool may_plan)
{
	load_meter_add(&b->meter, &b->surveyor.survey);
	b->surveyor.state = SURVEYOR_IDLE;
	record_load(b);
	check_reports(b);
	bool ends_window = b->window_ms > 0 && b->surveyed_ms - b->window_ms >= lasting_ms(b) / LOAD_WINDOWS;

	if (ends_window)
		load_meter_end_window(&b->meter);
	else if (b->window_ms == 0)
		load_meter_restart(&b->meter);
	if (ends_window || b->window_ms == 0)
		b->window_ms = b->surveyed_ms;
	b->calm_surveys++;
	json_decref(b->brokers);
	b->brokers = render_brokers(&b->meter);
	if (may_plan)
		consider_plan_for_days(b);
	if (may_plan && !b->planning)
		consider_plan_for_present(b, ends_window);
}

static void start_survey(struct balancer *b)
{
	uint64_t interval_ms = (lasting_ms(b) >> b->doublings) / LOAD_WINDOWS;

	b->surveyed_ms = control_now_ms();
	b->survey_due_ms = b->surveyed_ms + min(interval_ms, SURVEY_INTERVAL_MS) +
			   b->meter.survey.partitions_n / PARTITIONS_PER_MS;
	surveyor_start(&b->surveyor, b->cluster);
}

static void stop_measuring(struct balancer *b)
{
	surveyor_stop(&b->surveyor);
	load_meter_release(&b->meter);
	history_close(&b->history);
	json_decref(b->brokers);
	b->brokers = NULL;
}

/* ---- the whole ---- */

static void check_cluster(struct balancer *b, const struct meta *meta, struct balancer_hold hold)
{
	const struct node *node = b->cluster->nodes;

	while (node && node->serving)
		node = node->next;
	if (hold.operation)
		set_obstacle(b, MOVER_DISTURBED, hold.operation, "is under way");
	else if (node || !meta)
		set_obstacle(b, MOVER_DISTURBED, node ? node->name : "the quorum", "is unavailable");
	else if (hold.broker)
		set_obstacle(b, MOVER_DISTURBED, hold.broker->name, hold.broker_state);
	else
		b->readiness = mover_check_cluster(meta, b->obstacle);
	check_reports(b);
}

/* A plan must not keep a disk from being relieved, or fill one that had room when it was made. */
static bool is_plan_overtaken(const struct balancer *b)
{
	if (b->planning)
		return false;
	if (b->is_plan_for_days && !rules_allow_copies_now(b->cluster))
		return true;
	return (b->readiness == MOVER_SHEDS_ONLY && !b->mover.sheds) || has_unplanned_filling_disk(b) ||
	       control_now_ms() - b->planned_ms >= PLAN_LIFETIME_MS;
}

static void tick(struct balancer *b, const struct meta *meta, struct balancer_hold hold)
{
	bool enabled = is_enabled(b->cluster);

	b->ticked_ms = control_now_ms();
	check_cluster(b, meta, hold);
	bool begins_anew = !enabled || b->readiness == MOVER_DISTURBED || b->has_new_rules;

	if (b->has_new_rules)
		b->placement = PLACEMENT_UNCHECKED;
	b->has_new_rules = false;
	if (begins_anew || is_plan_overtaken(b))
		drop_plan(b);
	if (begins_anew || b->mover.moves || has_wave(meta))
		forget_windows(b);
	if (b->doublings > 0 && b->ticked_ms - b->rested_ms > REST_FACTOR * lasting_ms(b)) {
		b->doublings--;
		b->rested_ms = b->ticked_ms;
	}
	b->doublings = enabled ? b->doublings : 0;
	if (meta)
		move_partitions(b, meta, !enabled || hold.needs_replicas);
}

void balancer_update(struct cluster *cluster, struct balancer_hold hold)
{
	const struct meta *meta = monitor_metadata(cluster);
	bool enabled = is_enabled(cluster), has_nodes = has_wave(meta) || find_announcement(meta);

	if (!cluster_is_in_state(cluster, "ACTIVE") || !(enabled || cluster->balancer || has_nodes))
		return;
	struct balancer *b = get_balancer(cluster);
	bool measures = enabled || control_now_ms() < b->watched_until_ms;

	announce_rules(b, meta);
	if (b->is_writing)
		return;
	if (control_now_ms() - b->ticked_ms >= TICK_MS || b->ticked_ms == 0)
		tick(b, meta, hold);
	if (b->planning)
		continue_planning(b);
	else if (!measures && !has_nodes && !b->is_writing)
		balancer_close(cluster);
	else if (b->surveyor.state == SURVEYOR_DONE)
		take_survey(b, enabled && !b->mover.moves && !has_wave(meta));
	else if (b->surveyor.state != SURVEYOR_BUSY && control_now_ms() >= b->survey_due_ms)
		start_survey(b);
}

void balancer_forget_node(struct node *node)
{
	if (node->cluster->balancer && node->kind == NODE_BROKER)
		surveyor_forget_broker(&node->cluster->balancer->surveyor, node->id);
}

void balancer_close(struct cluster *cluster)
{
	if (!cluster->balancer)
		return;
	drop_plan(cluster->balancer);
	stop_measuring(cluster->balancer);
	mem_free(cluster->balancer);
	cluster->balancer = NULL;
}

static json_t *render_state(const char *state, json_t *detail)
{
	return json_pack("{s:s, s:o}", "state", state, "detail", detail);
}

/* No leadership helps against the present skew. */
static json_t *describe_skew(const struct balancer *b)
{
	const struct load_week *week = &b->history.week;

	if (has_filling_disk(b))
		return render_state("UNEVEN", json_string(
			"A disk is filling, and no other broker can take its replicas. Add storage or brokers."));
	if (load_week_count_days(week) == 0)
		return render_state("MEASURING", json_sprintf(
			"The load is uneven. Replicas move once a full day of load has been measured (%d %% so far).",
			(int)(100 * week->today.measured_ms / week->day_ms)));
	if (b->placement == PLACEMENT_OUTDATED && !rules_allow_copies_now(b->cluster))
		return render_state("WAITING", json_sprintf("The load is uneven. Replicas move in the hours %s UTC.",
							    cluster_get_copy_hours(b->cluster)));
	if (b->placement != PLACEMENT_SETTLED || b->is_even_over_days)
		return render_state("MEASURING", json_string(
			"The load is uneven at present. Replicas move if it stays uneven over a full day."));
	return render_state("UNEVEN", json_string(
		"The load is uneven, and no move is both allowed and worth the data that it would copy. Add partitions "
		"to busy topics."));
}

static json_t *describe_state(const struct balancer *b)
{
	const struct meta *meta = b->cluster->monitor ? monitor_metadata(b->cluster) : NULL;
	uint32_t copies = meta ? mover_count_copies(meta) : 0;

	if (strcmp(spec_get_rebalancing_status(cluster_get_spec(b->cluster)), "PAUSED") == 0)
		return render_state("OFF", json_string(
			"Rebalancing is paused. No partition moves to even out the load, and brokers that you add get "
			"no existing partitions."));
	if (!is_enabled(b->cluster))
		return render_state("OFF", json_string(is_active(cluster_get_spec(b->cluster)) ?
			"An earlier release has set rebalancing to ACTIVE. Turn it on again to balance by load." :
			"Partitions move when you add or remove brokers, but not to even out the load."));
	if (copies > 0 || (b->mover.left > 0 && may_move(b, b->mover.sheds)))
		return render_state("MOVING", json_sprintf("Partitions being copied: %u. Moves to come: %u.", copies,
							   b->mover.left));
	if (b->readiness != MOVER_READY)
		return render_state("WAITING", json_sprintf("Nothing moves while %s.", b->obstacle));
	if (b->surveyor.state == SURVEYOR_FAILED)
		return render_state("WAITING", json_string("Nothing moves while a broker does not report its load."));
	if (b->is_stuck)
		return describe_skew(b);
	if (b->meter.windows == 0 || load_meter_skewed(&b->meter, 1) != 0)
		return render_state("MEASURING", json_sprintf("Leaders move when an imbalance has lasted for %llu s.",
							      (unsigned long long)lasting_ms(b) / 1000));
	return render_state("BALANCED", json_string("No broker carries much more than its share of the load."));
}

json_t *balancer_describe(struct cluster *cluster)
{
	struct balancer unopened = { .cluster = cluster }, *b = cluster->monitor ? get_balancer(cluster) : &unopened;
	const json_t *moves = cluster_get_balancing_moves(cluster);
	json_t *out = describe_state(b);

	b->watched_until_ms = control_now_ms() + WATCHED_MS;
	json_object_set_new(out, "measuredDays", json_integer(load_week_count_days(&b->history.week)));
	json_object_set_new(out, "rules", rules_describe(cluster));
	json_object_set_new(out, "brokers", b->brokers ? json_incref(b->brokers) : json_array());
	json_object_set_new(out, "moves", moves ? json_deep_copy(moves) : json_array());
	return out;
}
