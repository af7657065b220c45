/*
 * partitions.c - judges the topics of an inventory, their partitions, and the open transactions. See inventory.h.
 *
 * The source's ends are read before and after a pause. A transaction that began before the first reading, that the
 * source did not list after it, and that is still open here after the pause, has no coordinator to end it.
 */
#include "base/minmax.h"
#include "base/plural.h"
#include "broker/mirror/check/inventory.h"
#include "broker/mirror/copier.h"
#include "wire/kafka_error.h"

#define EARLIEST (-2)			/* for ListOffsets */
#define TRANSACTIONS_MAX 10000
#define SEARCHES_MAX 500		/* for the transactional ids of producers */
#define LAG_MAX (INT64_C(1) << 40)	/* whatever a source claims */

struct transactions {			/* of the source, not ended */
	struct list_transactions_response_transaction_state v[TRANSACTIONS_MAX];
	int32_t n, searches;
	bool is_incomplete;
};

/* ---- the source ---- */

bool check_covers(const struct task *t, const struct task_topic *topic)
{
	if (topic_is_copied(topic))
		return topic->is_chosen;
	return t->chooses_all && topic_is_new(topic) && t->definition->stored.state <= MIRROR_PROMOTING;
}

bool check_covers_any(const struct task *t)
{
	for (int32_t i = 0; i < t->topics_n; i++)
		if (check_covers(t, t->topics[i]))
			return true;
	return false;
}

void partitions_read_ends(struct task *t)
{
	for (int32_t i = 0; i < t->topics_n; i++) {
		struct task_topic *topic = t->topics[i];

		topic->needs_ends = topic->is_chosen && topic->conflict.len < 0;
		for (int32_t k = 0; k < topic->source_partitions_n; k++) {
			topic->source_partitions[k].earlier_end = topic->source_partitions[k].end;
			topic->source_partitions[k].end = -1;
		}
	}
	survey_read_ends(t);
}

/* With --from-latest, that is the source's end when the mirror was created. */
static int64_t find_requested_start(const struct task_topic *topic, int32_t index)
{
	return index < topic->record.start_offsets_n ? topic->record.start_offsets[index] : 0;
}

static int64_t find_copied_start(const struct task_topic *topic, int32_t index)
{
	const partition_status *status = index < topic->partitions ? topic->statuses[index] : NULL;

	return max(status ? status->log_start : 0, find_requested_start(topic, index));
}

int64_t partitions_count_older(const struct task_topic *topic, int32_t index, int64_t from)
{
	return max(find_copied_start(topic, index) - max(from, topic->source_partitions[index].start), 0);
}

static void on_starts(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct list_offsets_response *response = result->response;

	(void)ctx;
	for (int32_t i = 0; response && i < response->topics_n; i++) {
		struct task_topic *topic = topics_find(t, response->topics[i].name);

		for (int32_t k = 0; topic && k < response->topics[i].partitions_n; k++) {
			const struct list_offsets_response_list_offsets_partition_response *p =
				&response->topics[i].partitions[k];

			if (p->error_code == KAFKA_NONE && p->partition_index >= 0 &&
			    p->partition_index < topic->source_partitions_n)
				topic->source_partitions[p->partition_index].start = max(p->offset, 0);
		}
	}
}

/* A start that the source does not return stays 0, so that nothing is taken for deleted there. */
void partitions_read_starts(struct task *t)
{
	for (int32_t i = 0; i < t->topics_n; i++) {
		struct task_topic *topic = t->topics[i];

		topic->needs_ends = topic->is_chosen && topic->state == MIRROR_TOPIC_PROMOTED;
		for (int32_t k = 0; k < topic->source_partitions_n && topic->is_chosen; k++)
			topic->needs_ends |= find_copied_start(topic, k) > 0;
	}
	survey_list_offsets(t, EARLIEST, (struct task_request){ .on_result = on_starts });
}

static void on_transactions(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct list_transactions_response *response = result->response;
	struct transactions *all = t->check.transactions;

	(void)ctx;
	all->is_incomplete |= !response || result->code != KAFKA_NONE;
	for (int32_t i = 0; response && i < response->transaction_states_n; i++) {
		struct list_transactions_response_transaction_state found = response->transaction_states[i];

		all->is_incomplete |= all->n == TRANSACTIONS_MAX;
		found.transactional_id = task_copy(t, found.transactional_id);
		if (all->n < TRANSACTIONS_MAX)
			all->v[all->n++] = found;
	}
}

void partitions_list_transactions(struct task *t)
{
	static struct str unended[] = { STR("Ongoing"), STR("PrepareCommit"), STR("PrepareAbort") };

	if (t->check.watch_us == 0)
		return;
	struct list_transactions_request *request = task_alloc(t, 1, sizeof *request);

	t->check.transactions = task_alloc(t, 1, sizeof *t->check.transactions);
	wire_init(&wire_list_transactions_request, request);
	request->state_filters = unended;
	request->state_filters_n = sizeof unended / sizeof *unended;
	for (int32_t i = 0; i < t->survey.brokers_n; i++)
		task_call_source(t, (struct task_request){ .node = t->survey.brokers[i], .key = KAFKA_LIST_TRANSACTIONS,
							   .message = request, .on_result = on_transactions });
}

/* ---- transactions ---- */

static struct str find_transactional_id(const struct transactions *all, int64_t producer_id)
{
	for (int32_t i = 0; i < all->n; i++)
		if (all->v[i].producer_id == producer_id)
			return all->v[i].transactional_id;
	return STR_NULL;
}

static void judge_transaction(struct task *t, const struct task_topic *topic, int32_t index, int32_t which)
{
	struct transactions *all = t->check.transactions;
	const partition_status *status = topic->statuses[index];
	long long producer = status->open_producers[which];
	long long start = which < status->open_starts_n ? status->open_starts[which] : -1;
	int64_t earlier_end = index < topic->source_partitions_n ? topic->source_partitions[index].earlier_end : -1;

	if (!all || all->searches++ > SEARCHES_MAX)
		return;
	struct str id = find_transactional_id(all, producer);

	if (id.len >= 0) {
		finding_add(t, SEVERITY_LOSS, FINDING_TRANSACTION, topic->name,
			    "The producer with the transactional id %.*s has an open transaction in partition %d. Let "
			    "it commit, or wait until the source aborts it.",
			    SHOWN(id), index);
		return;
	}

	/* Its marker may not be copied yet. */
	if (status->high_watermark < earlier_end)
		return;
	if (!all->is_incomplete && start >= 0 && start < earlier_end)
		finding_add(t, SEVERITY_LOSS, FINDING_TRANSACTION, topic->name,
			    "Partition %d has an open transaction of producer %lld from offset %lld on, which no "
			    "coordinator of the source lists. If it hangs, abort it there with kafka-transactions.sh "
			    "or `moldau transactions abort`.",
			    index, producer, start);
	else
		finding_add(t, SEVERITY_LOSS, FINDING_TRANSACTION, topic->name,
			    "Partition %d has an open transaction of producer %lld.", index, producer);
}

/* ---- partitions that are still copied ---- */

/* The statuses were read before the source's ends, so a copy that is longer has records that the source has lost. */
static void compare_ends(struct task *t, const struct task_topic *topic, int32_t index)
{
	const partition_status *status = topic->statuses[index];
	long long end = topic->source_partitions[index].end, here = status->high_watermark;

	if (end < 0 || here < 0)
		inventory_add_partition(t, topic, ITEM_UNKNOWN, "The end of partition %d is not known.", index);
	else if (here > end)
		inventory_add_partition(t, topic, ITEM_DIFFERENT,
					"Partition %d ends at %lld here, and at %lld at the source.", index, here, end);
	else if (here == end)
		inventory_add_partition(t, topic, ITEM_EQUAL, "Partition %d", index);
	else
		inventory_add_partition(t, topic, ITEM_PENDING, "Partition %d lags by up to %lld record%s.", index,
					end - here, plural_ending(end - here));
}

static void judge_partition(struct task *t, const struct task_topic *topic, int32_t index)
{
	const partition_status *status = topic->statuses[index];

	if (!status) {
		inventory_add_partition(t, topic, ITEM_UNKNOWN,
					"The leader of partition %d in this cluster does not respond.", index);
		return;
	}

	/* A pause hinders nothing but the copying, so the ends still tell whether something is missing. */
	if (status->reason.len > 0 && (status->state == COPY_FAILED || !t->definition->stored.is_paused))
		inventory_add_partition(t, topic, status->state == COPY_FAILED ? ITEM_DIFFERENT : ITEM_UNKNOWN,
					"Partition %d: %.*s", index, status->reason.len, status->reason.p);
	else if (index >= topic->source_partitions_n)
		inventory_add_partition(t, topic, ITEM_UNKNOWN, "The source no longer lists partition %d.", index);
	else
		compare_ends(t, topic, index);
	for (int32_t i = 0; i < status->open_producers_n && status->state != COPY_FAILED; i++)
		judge_transaction(t, topic, index, i);
}

/* The source's offsets that --from-latest has left out. */
static int64_t count_skipped(const struct task_topic *topic)
{
	int64_t sum = 0;

	for (int32_t i = 0; i < topic->source_partitions_n; i++)
		if (find_requested_start(topic, i) > 0)
			sum = min(sum + min(partitions_count_older(topic, i, 0), LAG_MAX), LAG_MAX);
	return sum;
}

static void warn_of_older_records(struct task *t, const struct task_topic *topic)
{
	long long skipped = count_skipped(topic);

	if (skipped > 0)
		finding_add(t, SEVERITY_WARNING, FINDING_OLDER_RECORDS, topic->name,
			    "The mirror began at the topic's latest offsets. The source has up to %lld older record%s, "
			    "which %s not copied.",
			    skipped, plural_ending(skipped), skipped == 1 ? "is" : "are");
}

static void judge_copied_topic(struct task *t, const struct task_topic *topic)
{
	activity_judge_topic(t, topic);
	for (int32_t i = 0; i < topic->partitions; i++)
		judge_partition(t, topic, i);
	for (int32_t i = topic->partitions; i < topic->source_partitions_n && !topic_is_new(topic); i++)
		inventory_add_partition(t, topic, ITEM_PENDING, "Partition %d does not exist here yet.", i);
}

/* ---- topics ---- */

static void add_topic(struct task *t, const struct task_topic *topic)
{
	enum item_kind kind = inventory_topic_kind(topic->source_name);
	bool is_promoted = topic->state == MIRROR_TOPIC_PROMOTED;

	if (topic->conflict.len >= 0)
		inventory_add(t, kind, ITEM_DIFFERENT, topic->name, "%s", topic->conflict.p);
	else if (topic_is_new(topic))		/* the promotion of single topics does not wait for it */
		inventory_add(t, kind, t->chooses_all ? ITEM_PENDING : ITEM_DIFFERENT, topic->name,
			      "The topic does not exist here yet.");
	else if (is_promoted && (topic->presence == SOURCE_HIDES || topic->presence == SOURCE_HAS_BROKEN))
		inventory_add(t, kind, ITEM_UNKNOWN, topic->name,
			      "The source hides the topic from the mirror's user, or lists it with an error.");
	else if (is_promoted && topic->source_partitions_n > topic->partitions)
		inventory_add(t, kind, ITEM_DIFFERENT, topic->name,
			      "The topic has %d partition%s at the source, and %d here.", topic->source_partitions_n,
			      plural_ending(topic->source_partitions_n), topic->partitions);
	else if (kind == ITEM_SCHEMAS && !str_eq(topic->name, topic->source_name))
		inventory_add(t, kind, ITEM_DIFFERENT, topic->name,
			      "A registry does not read this name, so it would not know the schema ids of the copied "
			      "records. Mirror the topic without a prefix, or keep the source's registry.");
	else if (kind == ITEM_SCHEMAS && count_skipped(topic) > 0)
		inventory_add(t, kind, ITEM_DIFFERENT, topic->name,
			      "The mirror began at the topic's latest offset, so the older schemas are missing. "
			      "Exclude and delete the topic here, and copy all of it with another mirror. Or keep the "
			      "source's registry.");
	else
		inventory_add(t, kind, ITEM_EQUAL, topic->name, "%s", "");
}

static void judge_topic(struct task *t, const struct task_topic *topic)
{
	if (topic->state >= MIRROR_TOPIC_STOPPING && !selection_has(&t->definition->topics, topic->source_name)) {
		inventory_add(t, inventory_topic_kind(topic->source_name), ITEM_EXCLUDED, topic->name,
			      "The mirror no longer selects it.");
		return;
	}
	add_topic(t, topic);
	warn_of_older_records(t, topic);
	if (check_covers(t, topic))
		judge_copied_topic(t, topic);
	else if (topic->state == MIRROR_TOPIC_PROMOTED)
		promoted_judge_topic(t, topic);
	else if (topic->state == MIRROR_TOPIC_STOPPING)
		inventory_add_partition(t, topic, ITEM_UNKNOWN, "The topic is about to become writable.");
}

/* This cluster may have refused to create a topic, which only the manager tries. */
static void take_refusals(struct task *t)
{
	struct mirror_report report;

	if (!describe_find_report(t, &t->definition->stored.id, &report))
		return;
	for (int32_t i = 0; i < report.conflicts_n; i++) {
		struct task_topic *topic = topics_find(t, report.conflicts[i].source_name);

		if (topic && topic_is_new(topic))
			topic->conflict = task_copy(t, report.conflicts[i].reason);
	}
}

static void judge_lost_offsets(struct task *t)
{
	long long lost = 0;

	for (int32_t i = 0; i < t->statuses_n; i++)
		for (int32_t k = 0; k < t->statuses[i]->mirrors_n; k++)
			lost += t->statuses[i]->mirrors[k].lost_offsets;
	if (lost > 0)
		finding_add(t, SEVERITY_WARNING, FINDING_LOST_OFFSETS, STR(""),
			    "The source deleted up to %lld record%s before %s copied.", lost, plural_ending(lost),
			    lost == 1 ? "it was" : "they were");
}

void partitions_judge(struct task *t)
{
	if (t->message[0])
		finding_add(t, SEVERITY_OBSTACLE, FINDING_SOURCE, STR(""), "%s", t->message);
	if (t->definition->stored.is_paused && t->definition->stored.state == MIRROR_ACTIVE)
		finding_add(t, SEVERITY_OBSTACLE, FINDING_SOURCE, STR(""), "The mirror is paused.");
	take_refusals(t);
	for (int32_t i = 0; i < t->topics_n; i++) {
		if (t->topics[i]->is_chosen)
			judge_topic(t, t->topics[i]);
		mirror_beat(t->process);
	}
	inventory_close(t, ITEM_TOPIC);
	judge_lost_offsets(t);
}

/* ---- without the source ---- */

/* -1: it never was known. */
static int64_t find_last_lag(const partition_status *status)
{
	if (!status || status->last_source_end < 0 || status->high_watermark < 0)
		return -1;
	return clamp(status->last_source_end - status->high_watermark, 0, LAG_MAX);
}

int64_t partitions_sum_last_lag(const struct task *t)
{
	int64_t sum = 0;

	for (int32_t i = 0; i < t->topics_n; i++)
		for (int32_t k = 0; k < t->topics[i]->partitions && check_covers(t, t->topics[i]); k++) {
			int64_t lag = find_last_lag(t->topics[i]->statuses[k]);

			if (lag < 0)
				return -1;
			sum = min(sum + lag, LAG_MAX);
		}
	return sum;
}

static void judge_partition_alone(struct task *t, const struct task_topic *topic, int32_t index)
{
	const partition_status *status = topic->statuses[index];
	long long lag = find_last_lag(status);

	if (lag < 0)
		finding_add(t, SEVERITY_UNKNOWN, FINDING_LAG, topic->name,
			    "It is not known how many records of partition %d were not copied.", index);
	if (lag > 0)
		finding_add(t, SEVERITY_LOSS, FINDING_LAG, topic->name,
			    "Partition %d lagged by %lld record%s when the source last responded. %s not copied.",
			    index, lag, plural_ending(lag), lag == 1 ? "It was" : "They were");
	for (int32_t i = 0; status && i < status->open_producers_n; i++)
		finding_add(t, SEVERITY_LOSS, FINDING_TRANSACTION, topic->name,
			    "The open transaction of producer %lld in partition %d is aborted here, even if the source "
			    "commits it.",
			    (long long)status->open_producers[i], index);
}

void partitions_judge_alone(struct task *t)
{
	for (int32_t i = 0; i < t->topics_n; i++)
		for (int32_t k = 0; k < t->topics[i]->partitions && check_covers(t, t->topics[i]); k++)
			judge_partition_alone(t, t->topics[i], k);
	judge_lost_offsets(t);
}
