/* findings.c - see findings.h. */
#include "group/health/findings.h"

#include "base/minmax.h"
#include "group/health/positions.h"
#include "group/health/wording.h"
#include "group/streams/state.h"

#define SENTENCE_BYTES 1024
#define HOUR_MS INT64_C(3600000)
#define TOPIC_FINDINGS FINDING_REBALANCING	/* the kinds before it are about partitions */

typedef struct describe_group_health_response_finding reported_finding;
typedef struct describe_group_health_response_partition reported_partition;
typedef struct describe_group_health_response_rebalance reported_rebalance;
typedef struct describe_group_health_response_topic reported_topic;

static const enum problem_code problem_of[GROUP_FINDINGS] = {
	[FINDING_STUCK] = PROBLEM_GROUP_STALLED,
	[FINDING_BLOCKED] = PROBLEM_GROUP_BLOCKED,
	[FINDING_FALLING_BEHIND] = PROBLEM_GROUP_FALLING_BEHIND,
	[FINDING_NEAR_RETENTION] = PROBLEM_GROUP_NEAR_RETENTION,
	[FINDING_REBALANCING] = PROBLEM_GROUP_REBALANCING,
	[FINDING_NOT_READY] = PROBLEM_GROUP_NOT_READY,
};

struct tally {				/* of the partitions with one kind of finding */
	int32_t partitions, warnings;
	int64_t lag;			/* of the warnings */
	struct position worst;
	struct lag_verdict verdict;	/* of the worst partition */
	bool points_to_record;		/* of FINDING_STUCK in a report */
};

static bool has_finding(const struct lag_verdict *verdict, enum group_finding kind)
{
	if (kind == FINDING_NEAR_RETENTION)
		return verdict->risk != RISK_NONE;
	return verdict->rule != RULE_NONE && lag_rule_problem(verdict->rule) == problem_of[kind];
}

static bool is_warning(const struct position *position, const struct lag_verdict *verdict)
{
	const struct lag_input *in = &position->input;

	/* Nobody wants the records of a topic that the group has left. */
	if (in->has_moved_on)
		return false;
	/* Nor those that a look at the topic has left unread. */
	if (position->is_one_off && verdict->rule == RULE_NONE)
		return false;
	if (verdict->risk != RISK_DELETED || (in->limit_ms > 0 && verdict->rule != RULE_NONE))
		return true;
	if (in->now_ms - position->observed->progress.deleted_ms < in->window_ms)
		return true;
	/* An abandoned group is past saving, and would otherwise be a warning until its offsets expire. */
	return verdict->status != LAG_NO_CONSUMER && verdict->lag > 0;
}

bool position_has_warning(const struct position *position, const struct lag_verdict *verdict)
{
	for (enum group_finding kind = 0; kind < TOPIC_FINDINGS; kind++)
		if (has_finding(verdict, kind))
			return is_warning(position, verdict);
	return false;
}

static bool is_worse(const struct position *position, const struct lag_verdict *verdict, const struct tally *tally)
{
	if (is_warning(position, verdict) != is_warning(&tally->worst, &tally->verdict))
		return is_warning(position, verdict);
	return verdict->lag_ms > tally->verdict.lag_ms;
}

static struct lag_verdict judge_position(const struct position *position, struct tally tallies[TOPIC_FINDINGS])
{
	struct lag_verdict verdict = position_judge(position);

	for (enum group_finding kind = 0; kind < TOPIC_FINDINGS; kind++) {
		struct tally *tally = &tallies[kind];

		if (!has_finding(&verdict, kind))
			continue;
		if (tally->partitions++ == 0 || is_worse(position, &verdict, tally)) {
			tally->worst = *position;
			tally->verdict = verdict;
		}
		if (is_warning(position, &verdict)) {
			tally->warnings++;
			tally->lag += verdict.lag;
		}
	}
	return verdict;
}

/* ---- problems ---- */

/* Every first start is not ready for a heartbeat or two, while its internal topics are created. */
struct str group_obstacle(const struct group *g, const struct lag_watch *watch)
{
	if (!g->streams || watch->window_ms == 0)
		return STR_NULL;
	return streams_obstacle(g, watch->now_ms, watch->window_ms / LAG_ROUNDS_IN_WINDOW);
}

static bool is_within_limit(const struct group *g)
{
	int64_t limit_ms = group_delay_limit_ms(g);

	if (limit_ms <= 0)
		return limit_ms == LAG_UNLIMITED;
	/* Nobody knows the delay of a consumer that crashes before its first commit. */
	return g->topics.n > 0 && !(g->observations && g->observations->has_warning);
}

struct rebalance_churn group_churn(const struct group *g, const struct lag_watch *watch)
{
	const struct observations *seen = g->observations;

	/* The driver of an older Spark is a member only to learn the ends of the logs, and polls once in each batch. */
	if (g->topics.n == 0 && seen && seen->has_not_fetched && !seen->has_fetched)
		return (struct rebalance_churn){ .rounds = 0 };
	/* An autoscaler may kill its consumers all day. Within the group's limit, that does no harm. */
	if (is_within_limit(g))
		return (struct rebalance_churn){ .rounds = 0 };
	return rebalances_judge(g, watch->now_ms, watch->window_ms);
}

void shard_group_problems(struct shard *s, const struct lag_watch *watch, struct str group,
			  void (*on_problem)(void *ctx, const struct problem *problem), void *ctx)
{
	struct tally tallies[TOPIC_FINDINGS] = { 0 };
	struct group *g = group_find(s, group);
	char detail[PROBLEM_DETAIL_BYTES];
	struct problem problem = { .name = group, .number = -1, .detail = detail };
	struct position position;
	struct positions all;

	if (!g)
		return;
	positions_open(&all, g, watch);
	while (positions_next_topic(&all))
		while (positions_next(&all, &position))
			if (position.observed)
				(void)judge_position(&position, tallies);
	positions_close(&all);
	for (enum group_finding kind = 0; kind < TOPIC_FINDINGS; kind++) {
		struct text text = text_open(detail, sizeof detail);

		if (tallies[kind].warnings == 0)
			continue;
		wording_count(&text, tallies[kind].warnings, "partition");
		text_printf(&text, ", with a lag of %lld", (long long)tallies[kind].lag);
		problem.code = problem_of[kind];
		on_problem(ctx, &problem);
	}
	if (group_churn(g, watch).rounds > 0)
		on_problem(ctx, &(struct problem){ .code = PROBLEM_GROUP_REBALANCING, .name = group, .number = -1 });
	if (group_obstacle(g, watch).len >= 0)
		on_problem(ctx, &(struct problem){ .code = PROBLEM_GROUP_NOT_READY, .name = group, .number = -1 });
}

/* ---- sentences: each follows "Partition 3 of orders", and returns the advice ---- */

static void add_owner(struct text *out, const struct position *position)
{
	if (!position->owner)
		return;
	text_add(out, "; ");
	wording_client(out, position->owner->client_id, position->owner->client_host);
	text_add(out, " is the assigned consumer");
}

static const char *tell_loss(struct text *out, enum lag_loss loss)
{
	if (loss == LOSS_UNASSIGNED) {
		text_add(out, ", and the group reads only other partitions");
		return "If partitions were added to the topic, the client has not noticed them. Restart a consumer, "
		       "and turn on the client's partition discovery. Services that read different topics need "
		       "different group ids.";
	}
	if (loss == LOSS_STOPPED) {
		text_add(out, ", and it has no consumer");
		return "Start the consumer, or see why its job has not run.";
	}
	text_add(out, ", and its consumer has hung, died or keeps failing");
	return "See the consumer's log, and start it again. The group's rebalances show how it left.";
}

static const char *tell_stuck(struct text *out, const struct tally *tally)
{
	if (tally->verdict.rule == RULE_STARTS_OVER) {
		text_add(out, " goes back to an earlier offset whenever its consumer restarts");
		add_owner(out, &tally->worst);
		return "See the consumer's log for why it restarts, and let it begin at its committed offset.";
	}
	if (tally->worst.input.is_uncommitted) {
		text_add(out, " has no commit, and its records have waited");
	} else {
		text_printf(out, " has been at offset %lld", (long long)tally->worst.input.offset);
	}
	text_add(out, " for ");
	wording_duration(out, tally->verdict.still_ms);
	add_owner(out, &tally->worst);
	if (tally->verdict.loss != LOSS_NONE)
		return tell_loss(out, tally->verdict.loss);
	if (tally->verdict.rule == RULE_SILENT) {
		text_add(out, ", and has sent no heartbeat for ");
		wording_duration(out, tally->worst.input.silent_ms);
		return "The consumer has died or lost its network, and keeps its partitions until its session times "
		       "out. Start it again.";
	}
	if (tally->points_to_record)
		return "See the consumer's log. If it cannot process that record, correct the consumer, or stop the "
		       "group's consumers and skip the record.";
	if (tally->verdict.rule == RULE_GOING_BACK)
		return "The consumer fetches the same records again and again. See its log for the error.";
	if (tally->verdict.reading == READING_STOPPED)
		return "The consumer has stopped fetching the partition. See its log, and restart it if it hangs.";
	if (tally->verdict.reading == READING_ON)
		return "The consumer keeps fetching, but does not commit. See its log for what it waits for.";
	return "See the consumer's log, and restart it if it hangs.";
}

static const char *tell_blocked(struct text *out, const struct tally *tally)
{
	const struct log_ends *ends = tally->worst.ends;

	text_printf(out, " waits at offset %lld for a transaction", (long long)ends->stable);
	if (ends->transaction.producer_id >= 0)
		text_printf(out, " of producer %lld", (long long)ends->transaction.producer_id);
	text_add(out, ends->transaction.is_timed ? " that has been open for " : " that has been open for at least ");
	wording_duration(out, tally->worst.input.now_ms - ends->transaction.began_ms);
	return "Consumers with read_committed cannot pass it. Let its producer commit or abort it, or end it with "
	       "`moldau transactions`.";
}

static void add_rate(struct text *out, int64_t records, int64_t span_ms, int64_t unit_ms)
{
	text_i64(out, (int64_t)((double)records * (double)unit_ms / (double)span_ms + 0.5));
}

struct rate_unit {
	int64_t ms;
	const char *text;
};

/* Both rates could otherwise be rounded to the same small number. */
static const struct rate_unit *choose_rate_unit(const struct lag_trend *trend)
{
	static const struct rate_unit second = { 1000, " records a second, and " };
	static const struct rate_unit minute = { 60000, " records a minute, and " };
	static const struct rate_unit hour = { 3600000, " records an hour, and " };

	if (trend->consumed >= trend->span_ms / (second.ms / 10))
		return &second;
	return trend->produced >= trend->span_ms / (minute.ms / 10) ? &minute : &hour;
}

static const char *tell_falling_behind(struct text *out, const struct tally *tally)
{
	const struct lag_verdict *verdict = &tally->verdict;
	const struct lag_trend *trend = &verdict->trend;
	const struct rate_unit *unit = choose_rate_unit(trend);

	text_add(out, " is ");
	wording_duration(out, verdict->lag_ms);
	text_add(out, " behind");
	if (verdict->rule == RULE_FALLING_BEHIND) {
		text_add(out, " and losing ground: it gets ");
		add_rate(out, trend->produced, trend->span_ms, unit->ms);
		text_add(out, unit->text);
		add_rate(out, trend->consumed, trend->span_ms, unit->ms);
		text_add(out, " are consumed");
	}
	add_owner(out, &tally->worst);
	return "Make the consumer faster, or add consumers. A group can use at most one consumer per partition.";
}

static const char *tell_near_retention(struct text *out, const struct tally *tally)
{
	const struct lag_verdict *verdict = &tally->verdict;

	if (verdict->risk == RISK_DELETED) {
		text_add(out, " starts ");
		wording_count(out, verdict->risk_amount, "offset");
		text_add(out, " after the group's commit: those records were deleted before it committed them");
	} else if (verdict->risk == RISK_SIZE) {
		text_printf(out, " has unread records that take about %lld %% of retention.bytes",
			    (long long)verdict->risk_amount);
	} else if (verdict->risk_amount > 0) {
		text_add(out, " has unread records that retention.ms allows to be deleted in ");
		wording_duration(out, verdict->risk_amount);
	} else {
		text_add(out, " has unread records that retention.ms allows to be deleted now");
	}
	add_owner(out, &tally->worst);
	if (tally->worst.input.has_moved_on)
		return "The group reads only other topics now. If it should read this one too, start that consumer.";
	if (tally->worst.is_one_off)
		return "The group has run only once, and briefly. If it is an application, give it a delay.warning.ms.";
	return problem_types[PROBLEM_GROUP_NEAR_RETENTION].advice;
}

static void tell_churn(struct text *out, const struct rebalance_churn *churn)
{
	text_add(out, "The group keeps rebalancing: members have dropped out ");
	wording_count(out, churn->rounds, "time");
	text_add(out, " in ");
	wording_duration(out, churn->period_ms);
	text_add(out, ". ");
	if (churn->culprit_times > 1)
		text_printf(out, "In %d of these cases, ", churn->culprit_times);
	else
		text_add(out, "The last time, ");
	rebalance_describe(&churn->culprit, out);
	text_add(out, ".");
}

/* ---- the report ---- */

struct reporter {
	const struct report_access *access;
	bool with_details;
	struct arena *arena;
	bool is_full;			/* the arena was full, and the report is not to be used */
};

static void *allocate(struct reporter *r, size_t n, size_t size)
{
	void *v = arena_array(r->arena, n + 1, size);

	r->is_full |= !v;
	return v;
}

static struct str keep_text(struct reporter *r, const struct text *text)
{
	char *copy = allocate(r, text->len, 1);

	return copy ? (struct str){ memcpy(copy, text->p, text->len), (int32_t)text->len } : STR("");
}

static reported_finding new_finding(struct reporter *r, enum group_finding kind, const struct text *message,
				    const char *advice)
{
	return (reported_finding){ .code = str_of(problem_types[problem_of[kind]].code), .is_warning = true,
				   .message = keep_text(r, message), .advice = str_of(advice), .partition = -1,
				   .record_offset = -1, .limit_ms = -1 };
}

static void add_transactional_id(struct reporter *r, const struct log_transaction *transaction,
				 reported_finding *finding)
{
	struct str id = { transaction->id, transaction->id_len };

	if (!id.p || !r->access->shows_transaction(r->access->ctx, id))
		return;
	finding->transactional_ids = allocate(r, 1, sizeof *finding->transactional_ids);
	if (finding->transactional_ids)
		finding->transactional_ids[finding->transactional_ids_n++] = id;
}

/* Whether the record that the group needs next is known, and a consumer waits at it. */
static bool knows_record(const struct tally *tally)
{
	if (tally->verdict.rule == RULE_STARTS_OVER)
		return false;
	if (tally->verdict.status != LAG_STUCK || tally->verdict.rule == RULE_SILENT || tally->worst.input.is_shared)
		return false;
	return !tally->worst.input.is_uncommitted || tally->verdict.reading == READING_AGAIN;
}

/*
 * Skipping a record that is not the cause loses it. If several partitions have stopped, or the consumer does not even
 * fetch, the cause may as well be the consumer or its database.
 */
static bool points_to_record(const struct tally *tally, bool commits_other_partitions)
{
	if (tally->partitions != 1 || !knows_record(tally) || !tally->worst.observed->progress.has_record)
		return false;
	/* If no member owns the partition, the reader that was seen may belong to another application. */
	if (!tally->worst.owner)
		return false;
	if (tally->verdict.reading == READING_AGAIN)
		return tally->worst.observed->progress.rewound_to <= tally->verdict.next;
	if (tally->worst.observed->progress.passed_over_ms < tally->worst.input.window_ms)
		return false;
	return tally->verdict.reading == READING_ON && tally->worst.input.is_only_reader && commits_other_partitions;
}

/* The suggested limit suffices for an hourly, daily or weekly job, whose owner then need not raise it again. */
static int64_t suggest_limit_ms(int64_t waited_ms)
{
	static const int64_t hours[] = { 2, 26, 8 * INT64_C(24) };

	for (size_t i = 0; i < sizeof hours / sizeof *hours; i++)
		if (waited_ms < hours[i] * HOUR_MS / 4 * 3)
			return hours[i] * HOUR_MS;
	return min(waited_ms, INT64_MAX / 2) / HOUR_MS * 2 * HOUR_MS;
}

static reported_finding report_finding(struct reporter *r, enum group_finding kind, struct str topic,
				       const struct tally *tally)
{
	static const char *(*const tell[TOPIC_FINDINGS])(struct text * out, const struct tally *tally) = {
		[FINDING_STUCK] = tell_stuck,
		[FINDING_BLOCKED] = tell_blocked,
		[FINDING_FALLING_BEHIND] = tell_falling_behind,
		[FINDING_NEAR_RETENTION] = tell_near_retention,
	};
	char sentence[SENTENCE_BYTES];
	struct text out = text_open(sentence, sizeof sentence);

	text_printf(&out, "Partition %d of %.*s", tally->worst.key.partition, TEXT_STR(topic));
	const char *advice = tell[kind](&out, tally);
	int64_t limit_ms = tally->worst.input.limit_ms;

	if (kind != FINDING_NEAR_RETENTION && limit_ms > 0) {
		text_add(&out, ". The group's limit is ");
		wording_duration(&out, limit_ms);
	}
	if (tally->partitions > 1) {
		text_add(&out, ". The same finding applies to ");
		wording_count(&out, tally->partitions - 1, "more partition");
	}
	text_add(&out, ".");
	reported_finding finding = new_finding(r, kind, &out, advice);

	finding.is_warning = tally->warnings > 0;
	finding.partition = tally->worst.key.partition;
	if (kind == FINDING_STUCK && knows_record(tally))
		finding.record_offset = tally->verdict.next;
	finding.may_skip = tally->points_to_record;
	if (kind != FINDING_NEAR_RETENTION && finding.is_warning)
		finding.limit_ms = suggest_limit_ms(max(tally->verdict.lag_ms, tally->verdict.still_ms));
	/* The topic's limit also ends the warning about the transaction itself, and those of its other readers. */
	finding.is_topic_limit = kind == FINDING_BLOCKED && limit_ms == LAG_NO_LIMIT;
	if (kind == FINDING_BLOCKED)
		add_transactional_id(r, &tally->worst.ends->transaction, &finding);
	return finding;
}

static reported_partition report_partition(const struct position *position, const struct lag_verdict *verdict)
{
	return (reported_partition){
		.partition_index = position->key.partition,
		.status = str_of(lag_status_name(verdict->status)),
		.lag_ms = verdict->lag_ms,
		.catch_up_ms = verdict->catch_up_ms,
		.uncommitted_lag = position->input.is_uncommitted && verdict->lag > 0 ? verdict->lag : -1,
	};
}

/* Whether the group commits its other partitions after fewer records than wait in this one. */
static bool is_outrun(const struct positions *all, const struct tally *stuck)
{
	if (!all->observed || all->observed->moved_ms == 0)
		return false;
	/* A sink that commits after so many records only waits for more of them in a quiet partition. */
	if ((uint64_t)stuck->verdict.lag / 2 <= all->observed->moved_by)
		return false;
	return all->watch->now_ms - all->observed->moved_ms <= lag_recent_ms(all->watch->window_ms);
}

static reported_topic report_topic(struct reporter *r, struct positions *all)
{
	struct tally tallies[TOPIC_FINDINGS] = { 0 };
	reported_topic topic = { .name = all->topic.name };
	struct position position;

	if (r->with_details)
		topic.partitions = allocate(r, (size_t)all->topic.partitions, sizeof *topic.partitions);
	while (positions_next(all, &position)) {
		struct lag_verdict verdict = judge_position(&position, tallies);

		if (topic.partitions && topic.partitions_n < all->topic.partitions)
			topic.partitions[topic.partitions_n++] = report_partition(&position, &verdict);
	}
	tallies[FINDING_STUCK].points_to_record =
		points_to_record(&tallies[FINDING_STUCK], is_outrun(all, &tallies[FINDING_STUCK]));
	for (enum group_finding kind = 0; kind < TOPIC_FINDINGS; kind++) {
		if (tallies[kind].partitions == 0)
			continue;
		if (!topic.findings)
			topic.findings = allocate(r, TOPIC_FINDINGS, sizeof *topic.findings);
		if (topic.findings)
			topic.findings[topic.findings_n++] = report_finding(r, kind, topic.name, &tallies[kind]);
	}
	return topic;
}

static void report_topics(struct reporter *r, struct group *g, const struct lag_watch *watch,
			  group_health_report *report)
{
	struct positions all;

	positions_open(&all, g, watch);
	report->topics = allocate(r, (size_t)all.topics.n, sizeof *report->topics);
	while (report->topics && positions_next_topic(&all))
		if (r->access->shows_topic(r->access->ctx, all.topic.name))
			report->topics[report->topics_n++] = report_topic(r, &all);
	positions_close(&all);
}

static void report_churn(struct reporter *r, const struct rebalance_churn *churn, group_health_report *report)
{
	char sentence[SENTENCE_BYTES];
	struct text out = text_open(sentence, sizeof sentence);

	tell_churn(&out, churn);
	reported_finding *finding = &report->findings[report->findings_n++];

	*finding = new_finding(r, FINDING_REBALANCING, &out, rebalance_advice(churn->culprit.cause));
	finding->limit_ms = suggest_limit_ms(0);
}

static void report_obstacle(struct reporter *r, const struct topology *t, struct str obstacle,
			    group_health_report *report)
{
	static const char *const advice[STREAMS_STATUSES] = {
		[STREAMS_MISSING_SOURCE_TOPICS] =
			"Create the source topics, or correct their names in the application.",
		[STREAMS_INCORRECTLY_PARTITIONED_TOPICS] = "Give joined topics the same number of partitions, and "
							   "reset the application if its sources grew.",
		[STREAMS_MISSING_INTERNAL_TOPICS] = "Allow the application to create its topics, and check its "
						    "replication.factor and topic settings.",
	};
	char sentence[SENTENCE_BYTES];
	struct text out = text_open(sentence, sizeof sentence);
	bool shows_topics = true;

	if (t->status == STREAMS_READY)	/* the members will learn that from their next heartbeats */
		return;
	for (int32_t i = 0; i < t->topics_n && shows_topics; i++)
		shows_topics = r->access->shows_topic(r->access->ctx, t->topics[i].name);
	text_add(&out, "The application gets no tasks. ");
	if (shows_topics)
		text_str(&out, obstacle);
	else
		text_add(&out, "Its topics are missing, or have the wrong number of partitions.");
	report->findings[report->findings_n++] = new_finding(r, FINDING_NOT_READY, &out, advice[t->status]);
}

static void report_rebalances(struct reporter *r, const struct group *g, group_health_report *report)
{
	char sentence[SENTENCE_BYTES];

	report->rebalances = allocate(r, REBALANCES_OF_GROUP_MAX, sizeof *report->rebalances);
	for (const struct rebalance *entry = g->history.latest; entry && report->rebalances; entry = entry->earlier) {
		struct text out = text_open(sentence, sizeof sentence);

		rebalance_describe(&entry->event, &out);
		report->rebalances[report->rebalances_n++] = (reported_rebalance){
			.time_ms = entry->wall_ms, .duration_ms = entry->duration_ms,
			.cause = str_of(rebalance_cause_name(entry->event.cause)), .client_id = entry->event.client_id,
			.client_host = entry->event.client_host, .member_id = entry->event.member,
			.message = keep_text(r, &out) };
	}
}

int shard_group_health(struct shard *s, const struct lag_watch *watch, bool with_details,
		       const struct report_access *access, struct arena *arena, group_health_report *report)
{
	struct reporter r = { .access = access, .with_details = with_details, .arena = arena };
	struct group *g = group_find(s, report->group_id);

	if (!g) {
		report->error_code = GE_GROUP_NOT_FOUND;
		return OK;
	}
	struct rebalance_churn churn = group_churn(g, watch);

	if (!(report->findings = allocate(&r, GROUP_FINDINGS - TOPIC_FINDINGS, sizeof *report->findings)))
		return E_LIMIT;
	if (watch->window_ms > 0 && churn.rounds > 0)
		report_churn(&r, &churn, report);
	if (group_obstacle(g, watch).len >= 0)
		report_obstacle(&r, g->streams->topology, group_obstacle(g, watch), report);
	report_topics(&r, g, watch, report);
	if (with_details)
		report_rebalances(&r, g, report);
	return r.is_full ? E_LIMIT : OK;
}
