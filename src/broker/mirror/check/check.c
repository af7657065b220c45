/*
 * check.c - steps that find what a promotion would lose or wait for. See task.h.
 *
 * The source's ends are read before and after a pause. A transaction that began before the first reading, that the
 * source did not list after it, and that is still open here after the pause, has no coordinator to end it.
 */
#include <stdarg.h>
#include <stdio.h>

#include "base/conf.h"
#include "broker/mirror/check/inventory.h"
#include "broker/mirror/copier.h"
#include "wire/kafka_error.h"
#include "wire/kafka_release.h"

#define FINDINGS_OF_KIND_MAX 50
#define TRANSACTIONS_MAX 10000
#define REPORTED_GROUPS_MAX 1000

static const struct {
	const char *name;
	enum finding_severity severity;
} kinds[FINDING_KINDS] = {
	[FINDING_LEFT_BEHIND] = { "left_behind", FINDING_LOSS },
	[FINDING_PRODUCER] = { "producer", FINDING_LOSS },
	[FINDING_TRANSACTION] = { "open_transaction", FINDING_LOSS },
	[FINDING_LAG] = { "not_copied", FINDING_LOSS },
	[FINDING_PARTITION] = { "partition", FINDING_OBSTACLE },
	[FINDING_SOURCE] = { "source", FINDING_OBSTACLE },
	[FINDING_RECENT_RECORD] = { "recent_record", FINDING_WARNING },
	[FINDING_TOPIC] = { "topic_left_out", FINDING_WARNING },
	[FINDING_LOST_OFFSETS] = { "lost_offsets", FINDING_WARNING },
	[FINDING_MEMBERS] = { "group_has_members", FINDING_WARNING },
	[FINDING_GROUP] = { "group_left_out", FINDING_WARNING },
	[FINDING_ACL] = { "acl", FINDING_WARNING },
	[FINDING_QUOTA] = { "quota", FINDING_WARNING },
	[FINDING_USER] = { "user", FINDING_WARNING },
	[FINDING_TOKEN] = { "token", FINDING_WARNING },
	[FINDING_TOPIC_SETTING] = { "topic_setting", FINDING_WARNING },
	[FINDING_GROUP_SETTING] = { "group_setting", FINDING_WARNING },
	[FINDING_BROKER_SETTING] = { "broker_setting", FINDING_WARNING },
	[FINDING_CLIENT_METRICS] = { "client_metrics", FINDING_WARNING },
};

struct findings {
	finding v[FINDING_KINDS][FINDINGS_OF_KIND_MAX];
	int32_t n[FINDING_KINDS];	/* also counts those that are not kept */
	struct list_transactions_response_transaction_state *transactions;	/* of the source, not ended */
	int32_t transactions_n;
	bool lacks_transactions;
};

static struct findings *findings_of(struct task *t)
{
	if (!t->check.findings)
		t->check.findings = task_alloc(t, 1, sizeof *t->check.findings);
	return t->check.findings;
}

/* NULL: there are enough of this kind. */
static finding *add_finding(struct task *t, enum finding_kind kind)
{
	struct findings *all = findings_of(t);

	return all->n[kind]++ < FINDINGS_OF_KIND_MAX ? &all->v[kind][all->n[kind] - 1] : NULL;
}

static finding make_finding(enum finding_kind kind, struct str name, struct str message)
{
	static const char *const severities[] = { "loss", "obstacle", "warning" };

	return (finding){ str_of(severities[kinds[kind].severity]), str_of(kinds[kind].name), name, message };
}

void check_add(struct task *t, enum finding_kind kind, struct str name, const char *format, ...)
{
	finding *added = add_finding(t, kind);
	char text[MIRROR_TEXT_BYTES];
	va_list arguments;

	if (!added)
		return;
	va_start(arguments, format);
	(void)vsnprintf(text, sizeof text, format, arguments);
	va_end(arguments);
	name.len = name.len < META_NAME_MAX ? name.len : META_NAME_MAX;
	*added = make_finding(kind, name.len < 0 ? STR("") : task_copy(t, name), task_copy(t, str_of(text)));
}

finding *check_list(struct task *t, int32_t *ret_n)
{
	struct findings *all = findings_of(t);
	finding *list = task_alloc(t, (size_t)FINDING_KINDS * (FINDINGS_OF_KIND_MAX + 1), sizeof *list);

	*ret_n = 0;
	for (enum finding_kind kind = 0; kind < FINDING_KINDS; kind++) {
		for (int32_t i = 0; i < all->n[kind] && i < FINDINGS_OF_KIND_MAX; i++)
			list[(*ret_n)++] = all->v[kind][i];
		if (all->n[kind] > FINDINGS_OF_KIND_MAX)
			list[(*ret_n)++] = make_finding(kind, STR(""), task_text(t, "There are %d more of this kind.",
									      all->n[kind] - FINDINGS_OF_KIND_MAX));
	}
	return list;
}

bool check_finds_loss(struct task *t)
{
	for (enum finding_kind kind = 0; kind < FINDING_KINDS; kind++)
		if (kinds[kind].severity == FINDING_LOSS && findings_of(t)->n[kind] > 0)
			return true;
	return false;
}

/* ---- the source ---- */

bool check_covers(const struct task *t, const struct task_topic *topic)
{
	return topic_is_copied(topic) ? topic->is_chosen : t->chooses_all && topic_is_new(topic);
}

void check_read_ends(struct task *t)
{
	for (int32_t i = 0; i < t->topics_n; i++) {
		struct task_topic *topic = t->topics[i];

		topic->needs_ends = check_covers(t, topic);
		for (int32_t k = 0; k < topic->source_partitions_n; k++)
			topic->source_partitions[k].earlier_end = topic->source_partitions[k].end;
	}
	survey_read_ends(t);
}

static void on_transactions(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct list_transactions_response *response = result->response;
	struct findings *all = findings_of(t);

	(void)ctx;
	all->lacks_transactions |= !response || result->code != KAFKA_NONE;
	for (int32_t i = 0; response && i < response->transaction_states_n; i++) {
		struct list_transactions_response_transaction_state found = response->transaction_states[i];

		all->lacks_transactions |= all->transactions_n == TRANSACTIONS_MAX;
		found.transactional_id = task_copy(t, found.transactional_id);
		if (all->transactions_n < TRANSACTIONS_MAX)
			all->transactions[all->transactions_n++] = found;
	}
}

void check_list_transactions(struct task *t)
{
	static struct str unended[] = { STR("Ongoing"), STR("PrepareCommit"), STR("PrepareAbort") };
	struct list_transactions_request *request = task_alloc(t, 1, sizeof *request);

	findings_of(t)->transactions = task_alloc(t, TRANSACTIONS_MAX, sizeof *findings_of(t)->transactions);
	wire_init(&wire_list_transactions_request, request);
	request->state_filters = unended;
	request->state_filters_n = sizeof unended / sizeof *unended;
	for (int32_t i = 0; i < t->survey.brokers_n; i++)
		task_call_source(t, (struct task_request){ .node = t->survey.brokers[i], .key = KAFKA_LIST_TRANSACTIONS,
							   .message = request, .on_result = on_transactions });
}

/* ---- partitions ---- */

static struct str find_transactional_id(const struct findings *all, int64_t producer_id)
{
	for (int32_t i = 0; i < all->transactions_n; i++)
		if (all->transactions[i].producer_id == producer_id)
			return all->transactions[i].transactional_id;
	return STR_NULL;
}

static void judge_transaction(struct task *t, const struct task_topic *topic, int32_t index, int32_t which)
{
	const partition_status *status = topic->statuses[index];
	int64_t producer = status->open_producers[which];
	int64_t start = which < status->open_starts_n ? status->open_starts[which] : -1;
	int64_t earlier_end = index < topic->source_partitions_n ? topic->source_partitions[index].earlier_end : -1;

	if (!t->source) {
		check_add(t, FINDING_TRANSACTION, topic->name, "The open transaction of producer %lld in partition %d "
							       "is aborted here, even if the source commits it.",
			  (long long)producer, index);
		return;
	}
	if (findings_of(t)->n[FINDING_TRANSACTION] > 10 * FINDINGS_OF_KIND_MAX)	/* each costs a search */
		return;
	struct str id = find_transactional_id(findings_of(t), producer);

	if (id.len >= 0)
		check_add(t, FINDING_TRANSACTION, topic->name, "The producer with the transactional id %.*s has an "
			  "open "
			  "transaction in partition %d. Let it commit, or wait until the source aborts it.",
			  id.len < META_NAME_MAX ? id.len : META_NAME_MAX, id.p, index);
	else if (!findings_of(t)->lacks_transactions && start >= 0 && start < earlier_end &&
		 status->high_watermark >= earlier_end)
		check_add(t, FINDING_TRANSACTION, topic->name, "Partition %d has an open transaction of producer "
							       "%lld from offset %lld on, which no coordinator of "
							       "the source lists. If it hangs, abort it there with "
							       "kafka-transactions.sh or `moldau transactions abort`.",
			  index, (long long)producer,
			  (long long)start);
	else if (status->high_watermark >= earlier_end)		/* otherwise its marker may not be copied yet */
		check_add(t, FINDING_TRANSACTION, topic->name, "Partition %d has an open transaction of producer %lld.",
			  index, (long long)producer);
}

static void judge_partition(struct task *t, const struct task_topic *topic, int32_t index)
{
	const partition_status *status = topic->statuses[index];

	if (!status) {
		check_add(t, FINDING_PARTITION, topic->name,
			  "The leader of partition %d in this cluster does not respond.", index);
		return;
	}
	if (status->reason.len > 0)
		check_add(t, FINDING_PARTITION, topic->name, "Partition %d: %.*s", index, status->reason.len,
			  status->reason.p);
	if (!t->source && status->source_end > status->high_watermark)
		check_add(t, FINDING_LAG, topic->name, "Up to %lld records of partition %d were not copied.",
			  (long long)(status->source_end - status->high_watermark), index);
	for (int32_t i = 0; i < status->open_producers_n && (status->state != COPY_FAILED || !t->source); i++)
		judge_transaction(t, topic, index, i);
}

static void judge_topic(struct task *t, const struct task_topic *topic)
{
	int32_t moving = 0;

	for (int32_t i = 0; i < topic->source_partitions_n; i++)
		moving += topic->source_partitions[i].earlier_end >= 0 &&
			  topic->source_partitions[i].end > topic->source_partitions[i].earlier_end;
	if (moving > 0)
		check_add(t, FINDING_PRODUCER, topic->name, "Producers still write to %d of its partitions at the "
							    "source. Stop them, or exclude the topic with `moldau "
							    "mirror alter`.",
			  moving);
	else if (topic->recent_record_ms > 0)
		check_add(t, FINDING_RECENT_RECORD, topic->name, "%s", activity_describe_recent(t, topic).p);
	for (int32_t i = 0; i < topic->partitions; i++)
		judge_partition(t, topic, i);
}

/* ---- the rest ---- */

static bool serves_streams_groups(const struct task *t)
{
	int release = kafka_release_parse(str_of(conf_str(t->process->env->conf, "kafka.version")));
	int16_t lowered = image_limits(t->process->image).features.lowered[FEATURE_STREAMS];

	return feature_level(FEATURE_STREAMS, release, lowered) > 0;
}

/* Null: the group's offsets will be here. reported: the manager's reason, which has also tried to commit them. */
static struct str find_group_obstacle(const struct task *t, const struct task_group *group, struct str reported)
{
	if (group->state && group->reason)
		return str_of(group->reason);
	if (group->uses_chosen_topic && group->is_used_here && !group->is_share_group)
		return STR("The group has had members in this cluster, so its offsets are not copied. To copy them, "
			   "delete the group here with `moldau groups delete`.");
	if (group->uses_chosen_topic && reported.len > 0)
		return reported;
	if (group->uses_chosen_topic && group->is_streams_group && !serves_streams_groups(t))
		return STR("The group's offsets are copied, but group.protocol=streams needs a finalized upgrade, a "
			   "kafka.version of 4.2 or later, and the feature streams.version. Change this cluster, or "
			   "start the application here with group.protocol=classic.");
	return STR_NULL;
}

static struct str find_reported_reason(const struct mirror_report *report, struct str name)
{
	for (int32_t i = 0; i < report->groups_n; i++)
		if (report->groups[i].reason.len > 0 && str_eq(report->groups[i].name, name))
			return report->groups[i].reason;
	return STR_NULL;
}

static bool is_reported_as_moved(const struct mirror_report *report, struct str name)
{
	for (int32_t i = 0; i < report->groups_n; i++)
		if (str_eq(report->groups[i].name, name))
			return str_is(report->groups[i].state, "moved");
	return false;
}

static void judge_group(struct task *t, struct task_group *group, const struct mirror_report *troubled)
{
	struct str name = str_of(group->name);
	struct str obstacle = find_group_obstacle(t, group, find_reported_reason(troubled, name));

	group->is_reported_as_moved = is_reported_as_moved(troubled, name);
	if (group->uses_chosen_topic && group->has_members)
		check_add(t, FINDING_MEMBERS, name, "The group has members at the source. Records that they consume "
						    "from now on will be consumed again here.");
	if (group->uses_chosen_topic && !group->is_selected)
		check_add(t, FINDING_GROUP, name,
			  "The group reads mirrored topics, but the mirror does not select it.");
	if (!group->is_selected)
		inventory_add_left_out(t, ITEM_GROUP, name, STR("The mirror does not select it."));
	else if (obstacle.len >= 0)
		inventory_add_not_carried(t, ITEM_GROUP, name, "%.*s", obstacle.len, obstacle.p);
	else if (!group->uses_chosen_topic)
		inventory_add_left_out(t, ITEM_GROUP, name, STR("The group has no committed offsets in these topics."));
	else
		inventory_add_copied(t, ITEM_GROUP, name, STR(""));
}

/* Only the first groups that have a reason are kept, since each group is looked for among them. */
static struct mirror_report read_report(struct task *t)
{
	struct mirror_report report;
	int32_t kept = 0;

	if (!describe_find_report(t, &t->definition->stored.id, &report))
		return (struct mirror_report){ .groups_n = 0 };
	for (int32_t i = 0; i < report.groups_n && kept < REPORTED_GROUPS_MAX; i++)
		if (report.groups[i].reason.len > 0)
			report.groups[kept++] = report.groups[i];
	report.groups_n = kept;
	return report;
}

static bool has_group_finding(struct task *t, struct str name)
{
	const struct findings *all = findings_of(t);

	for (int32_t i = 0; i < all->n[FINDING_GROUP] && i < FINDINGS_OF_KIND_MAX; i++)
		if (str_eq(all->v[FINDING_GROUP][i].name, name))
			return true;
	return false;
}

/* Without the source, only the manager knows which groups and topics are left out. */
static void judge_report(struct task *t, const struct mirror_report *report)
{
	for (int32_t i = 0; i < report->groups_n; i++)
		if (!has_group_finding(t, report->groups[i].name))
			check_add(t, FINDING_GROUP, report->groups[i].name, "%.*s", report->groups[i].reason.len,
				  report->groups[i].reason.p);
	for (int32_t i = 0; i < report->conflicts_n && t->chooses_all; i++) {
		struct task_topic *topic = topics_find(t, report->conflicts[i].source_name);

		/* This cluster has refused to create it, which the check does not try. */
		if (topic && topic_is_new(topic))
			topic->conflict = task_copy(t, report->conflicts[i].reason);
		else if (!topic)
			check_add(t, FINDING_TOPIC, report->conflicts[i].name, "%.*s", report->conflicts[i].reason.len,
				  report->conflicts[i].reason.p);
	}
}

static void judge_any_topic(struct task *t, const struct task_topic *topic)
{
	if (check_covers(t, topic))
		judge_topic(t, topic);
	else if (topic->left_behind > 0)
		check_add(t, FINDING_LEFT_BEHIND, topic->name, "%s", activity_describe_left_behind(t, topic).p);
	if (!t->chooses_all && !topic->is_chosen)
		return;
	if (topic->conflict.len >= 0)
		inventory_add_not_carried(t, ITEM_TOPIC, topic->name, "%s", topic->conflict.p);
	else if (topic_is_new(topic) && t->definition->stored.state == MIRROR_PROMOTED)
		inventory_add_not_carried(t, ITEM_TOPIC, topic->name, "A promoted mirror does not copy new topics.");
	else
		inventory_add_copied(t, ITEM_TOPIC, topic->name, STR(""));
}

static void judge_lost_offsets(struct task *t)
{
	int64_t lost = 0;

	for (int32_t i = 0; i < t->statuses_n; i++)
		for (int32_t k = 0; k < t->statuses[i]->mirrors_n; k++)
			lost += t->statuses[i]->mirrors[k].lost_offsets;
	if (lost > 0)
		check_add(t, FINDING_LOST_OFFSETS, STR(""),
			  "The source deleted up to %lld records before they were copied.", (long long)lost);
}

void check_judge(struct task *t)
{
	struct task_group **groups = offsets_sort_groups(t);
	const struct mirror_report report = read_report(t);

	if (t->message[0])
		check_add(t, FINDING_SOURCE, STR(""), "%s", t->message);
	if (t->definition->stored.is_paused)
		check_add(t, FINDING_SOURCE, STR(""), "The mirror is paused.");
	for (uint32_t i = 0; i < t->groups.n; i++) {
		judge_group(t, groups[i], &report);
		mirror_beat(t->process);
	}
	judge_report(t, &report);
	for (int32_t i = 0; i < t->topics_n; i++)
		judge_any_topic(t, t->topics[i]);
	judge_lost_offsets(t);
}
