/*
 * groups.c - compares a group's committed offsets with the source's. See inventory.h.
 *
 * The mirror does not overwrite the offsets of a group that has been used here. That may be an application which has
 * moved already, or a rehearsal with its group id, after which the application would repeat or skip records. Nothing
 * tells the two apart, so such a group is different until its offsets are equal or the user accepts it.
 *
 * An offset that is still the mirror's copy must equal the source's in any case. A copy stays when the source deletes
 * the group, and after a promotion it stays when the source rewinds the group. Either is done in order to read records
 * again, which the application would then skip here. Once the group has committed here, last_offsets.c finds a rewind.
 */
#include <stdlib.h>

#include "base/assert.h"
#include "base/conf.h"
#include "base/minmax.h"
#include "base/plural.h"
#include "broker/mirror/check/inventory.h"
#include "group/mirrored_offset.h"
#include "meta/group_config.h"
#include "wire/kafka_error.h"
#include "wire/kafka_release.h"

#define RETRY_MS 5000			/* the first request of a cluster waits for __consumer_offsets */

struct position {
	const struct task_topic *topic;
	int32_t partition;
	int64_t source, here;		/* here: -1 if the group has none */
	bool is_copy;			/* the mirror has committed `here` */
};

struct group_comparison {
	struct task_group *group;
	void (*on_done)(struct task *t);
	struct position *positions;	/* sorted, while the offsets here are read */
	size_t positions_n;
	bool is_read;			/* the offsets here are known */
	const struct position *differing;	/* NULL: none */
	const struct position *skipping;	/* NULL, or one that is before the start of the copy */
	const struct position *rewound;	/* NULL, or one that the source may have moved back since the promotion */
	struct position surplus;	/* an offset that only this cluster has; without a topic: none */
};

/* ---- the comparison ---- */

struct group_comparison *groups_begin_comparison(struct task *t, struct task_group *group, size_t offsets,
						 void (*on_done)(struct task *t))
{
	struct group_comparison *c = task_alloc(t, 1, sizeof *c);

	*c = (struct group_comparison){ .group = group, .on_done = on_done,
					.positions = task_alloc(t, offsets, sizeof *c->positions) };
	return c;
}

bool groups_add_offset(struct group_comparison *c, const struct task_topic *topic, int32_t partition, int64_t offset)
{
	if (offset < 0 || partition < 0 || partition >= topic->source_partitions_n)
		return false;
	c->positions[c->positions_n++] = (struct position){ topic, partition, offset, -1, false };
	return true;
}

static int compare_positions(const void *a, const void *b)
{
	const struct position *x = a, *y = b;

	if (x->topic != y->topic)
		return str_cmp(x->topic->name, y->topic->name);
	return (x->partition > y->partition) - (x->partition < y->partition);
}

/*
 * A group that the source lacks and that has committed here is this cluster's own, as is one for a test. A share
 * group's start offset does not show who has set it.
 */
static bool is_surplus(const struct task *t, const struct group_comparison *c, const struct position *p)
{
	bool is_own = c->group->is_only_here && !c->group->is_share_group && !p->is_copy;

	return p->here >= 0 && check_covers(t, p->topic) && !is_own;
}

static void take_offset(struct task *t, struct group_comparison *c, struct str name, struct position local)
{
	local.topic = topics_find_local(t, name);
	local.source = -1;
	if (!local.topic)
		return;
	struct position *found = bsearch(&local, c->positions, c->positions_n, sizeof local, compare_positions);

	if (found) {
		found->here = local.here;
		found->is_copy = local.is_copy;
	} else if (is_surplus(t, c, &local)) {
		c->surplus = local;
	}
}

/* The records that the group would still get at the source, and that the copy lacks. */
static int64_t count_skipped(const struct position *p)
{
	return topic_is_copied(p->topic) ? partitions_count_older(p->topic, p->partition, p->source) : 0;
}

/* An offset that has expired at the source stands for the start of its log. */
static bool is_further_here(const struct position *p)
{
	return p->here > max(p->source, p->topic->source_partitions[p->partition].start);
}

static bool may_be_rewound(const struct group_comparison *c, const struct position *p)
{
	return p->topic->state == MIRROR_TOPIC_PROMOTED && is_further_here(p) &&
	       last_offsets_may_be_rewound(p->topic, c->group, p->partition, p->source);
}

/* Offsets outside the log are copied as its start or its end. count_skipped() tells whether that loses records. */
static bool differs(const struct position *p)
{
	const partition_status *status = p->partition < p->topic->partitions ? p->topic->statuses[p->partition] : NULL;
	int64_t start = status ? status->log_start : 0, end = p->topic->source_partitions[p->partition].end;
	int64_t wanted = end >= 0 ? min(p->source, end) : p->source;

	if (p->here < 0)
		return true;

	if (p->topic->state != MIRROR_TOPIC_PROMOTED)
		return max(p->here, start) != max(wanted, start);
	if (p->here < wanted)
		return true;

	/* They were equal at the promotion. The application has read on since, unless the offset is still the copy. */
	return p->is_copy && is_further_here(p);
}

static struct str describe_difference(struct task *t, const struct group_comparison *c)
{
	const struct position *p = c->differing;

	if (!c->is_read)
		return STR("The group's offsets in this cluster could not be read.");
	if (p->here < 0)
		return task_text(t, "The group is at %lld in %s-%d at the source, and has no offset there in this "
				    "cluster.",
				 (long long)p->source, p->topic->name.p, p->partition);
	return task_text(t, "The group is at %lld in %s-%d at the source, and at %lld here.", (long long)p->source,
			 p->topic->name.p, p->partition, (long long)p->here);
}

/* No mirror repairs a difference in a promoted topic, so that one is reported first. */
static void finish_comparison(struct task *t, struct group_comparison *c)
{
	struct str name = str_of(c->group->name);

	for (const struct position *p = c->positions; p < c->positions + c->positions_n; p++) {
		if (differs(p) && (!c->differing || p->topic->state >= MIRROR_TOPIC_STOPPING))
			c->differing = p;
		if (count_skipped(p) > 0)
			c->skipping = p;
		if (may_be_rewound(c, p))
			c->rewound = p;
	}
	if (!t->check.is_running && c->differing && !inventory_is_named(t, ITEM_GROUP, name))
		t->offsets.refusal = task_text(t, "The group %.*s has been used in this cluster. %s", SHOWN(name),
					       describe_difference(t, c).p);
	c->on_done(t);
}

static bool is_read(const struct kafka_result *result)
{
	return result->response && (result->code == KAFKA_NONE || result->code == KAFKA_GROUP_ID_NOT_FOUND);
}

static void on_offsets(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct offset_fetch_response *response = result->response;
	struct group_comparison *c = ctx;

	c->is_read = is_read(result);
	for (int32_t i = 0; c->is_read && i < response->topics_n; i++)
		for (int32_t k = 0; k < response->topics[i].partitions_n; k++) {
			const struct offset_fetch_response_offset_fetch_response_partition *p =
				&response->topics[i].partitions[k];

			take_offset(t, c, response->topics[i].name, (struct position){
				.partition = p->partition_index, .here = p->committed_offset,
				.is_copy = p->committed_leader_epoch == MIRRORED_OFFSET_EPOCH });
		}
	finish_comparison(t, c);
}

static void on_share_offsets(struct task *t, void *ctx, const struct kafka_result *result)
{
	const struct describe_share_group_offsets_response *response = result->response;
	struct group_comparison *c = ctx;

	c->is_read = is_read(result) && response->groups_n == 1;
	for (int32_t i = 0; c->is_read && i < response->groups->topics_n; i++) {
		const struct describe_share_group_offsets_response_describe_share_group_offsets_response_topic *topic =
			&response->groups->topics[i];

		for (int32_t k = 0; k < topic->partitions_n; k++)
			take_offset(t, c, topic->topic_name, (struct position){
				.partition = topic->partitions[k].partition_index,
				.here = topic->partitions[k].start_offset });
	}
	finish_comparison(t, c);
}

void groups_compare(struct task *t, struct group_comparison *c)
{
	struct task_request call = offsets_build_fetch(t, c->group, false);

	qsort(c->positions, c->positions_n, sizeof *c->positions, compare_positions);
	call.route = &c->group->here;
	call.retry_ms = RETRY_MS;
	call.on_result = c->group->is_share_group ? on_share_offsets : on_offsets;
	call.ctx = c;
	task_call_local(t, call);
}

/* ---- the verdict ---- */

void groups_take_report(struct task *t)
{
	struct mirror_report report;

	if (!describe_find_report(t, &t->definition->stored.id, &report))
		return;
	for (int32_t i = 0; i < report.groups_n; i++) {
		struct task_group *group = offsets_find_group(t, report.groups[i].name);

		if (group)
			group->report = &report.groups[i];
	}
}

static bool has_feature(const struct task *t, enum feature feature)
{
	int release = kafka_release_parse(str_of(conf_str(t->process->env->conf, "kafka.version")));
	int16_t lowered = image_limits(t->process->image).features.lowered[feature];

	return feature_level(feature, release, lowered) > 0;
}

static bool accepts_protocol(const struct task *t, enum feature feature, const char *protocol)
{
	return has_feature(t, feature) && group_protocol_is_offered(t->process->env->conf, protocol);
}

static void add_refused_group(struct task *t, const struct task_group *group, const char *protocol, const char *release,
			      enum feature feature)
{
	inventory_add(t, ITEM_GROUP, ITEM_DIFFERENT, str_of(group->name),
		      "The group's offsets are copied, but this cluster refuses group.protocol=%s. That needs a "
		      "kafka.version of %s or later, the feature %s, and its name in "
		      "group.coordinator.rebalance.protocols. Change this cluster, or start the application here with "
		      "group.protocol=classic.",
		      protocol, release, feature_name(feature));
}

/* Any other may be pending, and must not hide one that is not. */
static bool has_lasting_difference(const struct group_comparison *c)
{
	return c->differing && c->differing->topic->state >= MIRROR_TOPIC_STOPPING;
}

static void add_difference(struct task *t, const struct task_group *group)
{
	const struct group_comparison *c = group->comparison;
	enum item_state state = c->is_read ? ITEM_DIFFERENT : ITEM_UNKNOWN;
	struct str name = str_of(group->name);
	const char *text = describe_difference(t, c).p;

	if (has_lasting_difference(c))
		inventory_add(t, ITEM_GROUP, state, name,
			      "%s The topic is promoted, so its offsets are no longer copied. Stop the group's "
			      "consumers at the source, and set the offsets here with `moldau groups reset`.",
			      text);
	else if (offsets_group_has_moved(t, name))
		inventory_add(t, ITEM_GROUP, state, name,
			      "%s It has been used in this cluster, so its offsets are no longer copied. If that was a "
			      "test, delete the group here with `moldau groups delete`. If the application has moved, "
			      "accept the group.",
			      text);
	else if (group->report && str_is(group->report->state, "failed"))
		inventory_add(t, ITEM_GROUP, state, name, "%s %.*s", text, SHOWN(group->report->reason));
	else
		inventory_add(t, ITEM_GROUP, ITEM_PENDING, name, "%s", text);
}

static void add_skipping_group(struct task *t, const struct task_group *group)
{
	const struct position *p = group->comparison->skipping;

	inventory_add(t, ITEM_GROUP, ITEM_DIFFERENT, str_of(group->name),
		      "The group is at %lld in %s-%d at the source, before the start of the copy, so it would skip up "
		      "to %lld record%s here. Let it catch up at the source.",
		      (long long)p->source, p->topic->name.p, p->partition, (long long)count_skipped(p),
		      plural_ending(count_skipped(p)));
}

static void add_rewound_group(struct task *t, const struct task_group *group)
{
	const struct position *p = group->comparison->rewound;

	inventory_add(t, ITEM_GROUP, ITEM_UNKNOWN, str_of(group->name),
		      "The group is at %lld in %s-%d at the source, and at %lld here. The promotion did not see that "
		      "offset at the source, so the group may have been rewound there since. If it has yet to read "
		      "those records again, rewind it here with `moldau groups reset`. Otherwise accept the group.",
		      (long long)p->source, p->topic->name.p, p->partition, (long long)p->here);
}

static void add_surplus_group(struct task *t, const struct task_group *group)
{
	const struct position *p = &group->comparison->surplus;

	inventory_add(t, ITEM_GROUP, ITEM_DIFFERENT, str_of(group->name),
		      "The group is at %lld in %s-%d here, and has no offset there at the source. Delete the group "
		      "here with `moldau groups delete`, and it is copied again. If the application has moved, accept "
		      "the group.",
		      (long long)p->here, p->topic->name.p, p->partition);
}

static void add_leftover_group(struct task *t, const struct task_group *group)
{
	must(group->comparison != NULL);
	const struct position *p = &group->comparison->surplus;

	if (p->topic && group->is_share_group)
		inventory_add(t, ITEM_GROUP, ITEM_UNKNOWN, str_of(group->name),
			      "Only this cluster has the share group, and it starts at %lld in %s-%d. If it was "
			      "deleted at the source or was a test, delete it here with `moldau groups delete`. "
			      "Otherwise accept it.",
			      (long long)p->here, p->topic->name.p, p->partition);
	else if (p->topic)
		inventory_add(t, ITEM_GROUP, ITEM_DIFFERENT, str_of(group->name),
			      "The source no longer has the group, but its consumers would continue at the copied "
			      "offset %lld in %s-%d here. Delete the group here with `moldau groups delete`.",
			      (long long)p->here, p->topic->name.p, p->partition);
}

static bool has_no_offsets(const struct group_comparison *c)
{
	return !c || (c->positions_n == 0 && !c->surplus.topic);
}

static void add_group(struct task *t, const struct task_group *group)
{
	struct str name = str_of(group->name);

	if (group->comparison && !group->comparison->is_read && group->comparison->positions_n == 0)
		inventory_add(t, ITEM_GROUP, ITEM_UNKNOWN, name, "%s", describe_difference(t, group->comparison).p);
	else if (group->is_only_here)
		add_leftover_group(t, group);
	else if (!group->is_selected)
		inventory_add(t, ITEM_GROUP, ITEM_EXCLUDED, name, "The mirror does not select it.");
	else if (group->state && group->reason)
		inventory_add(t, ITEM_GROUP, ITEM_UNKNOWN, name, "%s", group->reason);
	else if (has_no_offsets(group->comparison))
		inventory_add(t, ITEM_GROUP, ITEM_EXCLUDED, name,
			      "The group has no committed offsets in these topics.");
	else if (group->is_consumer_group && !accepts_protocol(t, FEATURE_GROUP, "consumer"))
		add_refused_group(t, group, "consumer", "4.0", FEATURE_GROUP);
	else if (group->is_streams_group && !accepts_protocol(t, FEATURE_STREAMS, "streams"))
		add_refused_group(t, group, "streams", "4.2", FEATURE_STREAMS);
	else if (group->is_share_group && !has_feature(t, FEATURE_SHARE))
		inventory_add(t, ITEM_GROUP, ITEM_DIFFERENT, name,
			      "This cluster serves no share groups, so the group's consumers cannot move. They need a "
			      "kafka.version of 4.1 or later, and the feature share.version. Change this cluster.");
	else if (group->comparison->skipping)
		add_skipping_group(t, group);
	else if (group->comparison->surplus.topic)
		add_surplus_group(t, group);
	else if (group->comparison->rewound && !has_lasting_difference(group->comparison))
		add_rewound_group(t, group);
	else if (group->comparison->differing)
		add_difference(t, group);
	else
		inventory_add(t, ITEM_GROUP, ITEM_EQUAL, name, "%s", "");
}

void groups_judge(struct task *t)
{
	struct task_group **groups = offsets_sort_groups(t);

	for (uint32_t i = 0; i < t->groups.n; i++) {
		struct str name = str_of(groups[i]->name);

		add_group(t, groups[i]);
		if (groups[i]->uses_chosen_topic && groups[i]->has_members)
			finding_add(t, SEVERITY_WARNING, FINDING_MEMBERS, name,
				    "The group has members at the source. Records that they consume after the "
				    "promotion will be consumed again here.");
		if (groups[i]->uses_chosen_topic && !groups[i]->is_selected)
			finding_add(t, SEVERITY_WARNING, ITEM_GROUP, name,
				    "The group reads mirrored topics, but the mirror does not select it.");
		mirror_beat(t->process);
	}
	if (t->offsets.lacks_groups)
		inventory_doubt(t, ITEM_GROUP, "Some group coordinators of the source have not listed their groups.");
	inventory_close(t, ITEM_GROUP);
}
