/* groups_describe.c - the tables of kafka-consumer-groups --describe. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/minmax.h"
#include "base/strings.h"
#include "base/text.h"
#include "groups.h"
#include "table.h"
#include "wire/kafka_error.h"

#define NAMES (-GROUP_COLUMN_MIN)

/* ---- offsets ---- */

/* Members with more partitions come first. */
static int compare_members(const void *x, const void *y)
{
	const struct group_member *a = x, *b = y;

	return a->current.n != b->current.n ? b->current.n - a->current.n : str_cmp(a->id, b->id);
}

static int add_offset_row(struct kc *k, struct table *table, const char *group, const struct progress *progress,
			  const struct group_member *member)
{
	struct kafka_route route = route_to_partition(progress->topic, progress->partition);
	int64_t end = progress->end;
	int16_t code;
	int err = OK;

	route.skip_offline = true;
	if (end < 0 && progress->leader != KC_ANY)
		err = route_list_offset(k, &route, ROUTE_LATEST, &code, &end);
	if (err != OK)
		return kc_fail(k, "cannot look up the end offset", err);
	table_add_text(table, str_of(group));
	table_add_text(table, str_of(progress->topic));
	table_add_number(table, progress->partition);
	table_add_number(table, progress->leader_epoch);
	table_add_number(table, progress->offset);
	table_add_number(table, end);
	if (end >= 0 && progress->offset >= 0)
		table_add(table, "%" PRId64, end - progress->offset);
	else
		table_add(table, "-");
	table_add_text(table, member ? member->id : STR("-"));
	table_add_text(table, member ? member->host : STR("-"));
	table_add_text(table, member ? member->client_id : STR("-"));
	return CLI_OK;
}

static int add_offset_rows(struct kc *k, struct table *table, const struct group_view *group, struct progress *v,
			   uint32_t n)
{
	bool *is_assigned = mem_alloc(n + 1);
	int status = CLI_OK;

	for (const struct group_member *member = group->members; member < group->members + group->members_n; member++)
		for (int32_t i = 0; i < member->current.n && status == CLI_OK; i++) {
			const struct assigned_partition *assigned = &member->current.v[i];
			const struct progress *progress = groups_progress(&v, &n, assigned->topic, assigned->partition);

			is_assigned[progress - v] = true;
			status = add_offset_row(k, table, group->route.key, progress, member);
		}
	for (uint32_t i = 0; i < n && status == CLI_OK; i++)
		if (!is_assigned[i])
			status = add_offset_row(k, table, group->route.key, &v[i], NULL);
	mem_free(is_assigned);
	return status;
}

/* With one request for each leader. An end that stays unknown is asked for again when its row is added. */
static void load_ends(struct kc *k, struct progress *v, uint32_t n)
{
	struct listed_offset *ends = mem_alloc(n * sizeof *ends);

	groups_leaders(k, v, n);
	for (uint32_t i = 0; i < n; i++)
		ends[i] = (struct listed_offset){ v[i].topic, v[i].partition, .leader = v[i].leader };
	route_list_offsets(k, ends, n, ROUTE_LATEST, false);
	for (uint32_t i = 0; i < n; i++)
		v[i].end = ends[i].offset;
	mem_free(ends);
}

static int print_offsets(struct kc *k, struct group_view *group, bool is_verbose)
{
	const struct table_column columns[] = {
		{ "GROUP", NAMES, true },
		{ "TOPIC", NAMES, true },
		{ "PARTITION", 10, true },
		{ "LEADER-EPOCH", 15, is_verbose },
		{ "CURRENT-OFFSET", 15, true },
		{ "LOG-END-OFFSET", 15, true },
		{ "LAG", 15, true },
		{ "CONSUMER-ID", NAMES, true },
		{ "HOST", NAMES, true },
		{ "CLIENT-ID", 0, true },
	};
	struct table table = TABLE(columns);
	struct progress *v = NULL;
	uint32_t n = 0;
	int status = groups_committed(k, &group->route, &v, &n);

	/* The array is complete before the rows point into it. */
	for (const struct group_member *member = group->members; member < group->members + group->members_n; member++)
		for (int32_t i = 0; i < member->current.n; i++)
			(void)groups_progress(&v, &n, member->current.v[i].topic, member->current.v[i].partition);
	if (status == CLI_OK && n > 0) {
		load_ends(k, v, n);
		status = add_offset_rows(k, &table, group, v, n);
	}
	if (status == CLI_OK && n > 0)
		table_print(&table);
	table_release(&table);
	mem_free(v);
	return status;
}

/* ---- members ---- */

/* As orders:0,1;payments:2. */
static void add_assignment(struct table *table, const struct assigned_partitions *list)
{
	struct buf text;

	buf_init(&text, SIZE_MAX);
	for (int32_t i = 0; i < list->n; i++) {
		bool is_same_topic = i > 0 && str_eq(list->v[i].topic, list->v[i - 1].topic);
		char number[16];

		if (i > 0 && !is_same_topic)
			buf_put_str(&text, STR(";"));
		if (!is_same_topic)
			buf_put_str(&text, list->v[i].topic);
		(void)snprintf(number, sizeof number, "%c%d", is_same_topic ? ',' : ':', list->v[i].partition);
		buf_put_str(&text, str_of(number));
	}
	table_add_text(table, list->n > 0 ? str_of_bytes(bytes_of_buf(&text)) : STR("-"));
	buf_release(&text);
}

static void add_member_row(struct table *table, const struct group_view *group, const struct group_member *member)
{
	table_add_text(table, str_of(group->route.key));
	table_add_text(table, member->id);
	table_add_text(table, member->instance_id);
	table_add_text(table, member->host);
	table_add_text(table, member->client_id);
	table_add_number(table, member->current.n);
	table_add_number(table, member->epoch);
	add_assignment(table, &member->current);
	table_add_number(table, group->target_epoch);
	add_assignment(table, &member->target);
	table_add(table, "%s", member->type == 1 ? "true" : "false");
	table_add(table, "%s", "");
}

static void print_members(const struct group_view *group, bool is_verbose)
{
	bool has_instance_ids = false, has_type[2] = { false, false };

	for (int32_t i = 0; i < group->members_n; i++) {
		has_instance_ids |= group->members[i].instance_id.len > 0;
		if (group->members[i].type == 0 || group->members[i].type == 1)
			has_type[group->members[i].type] = true;
	}
	/* The last column is the space with which Kafka's short rows end. */
	const struct table_column columns[] = {
		{ "GROUP", NAMES, true },
		{ "CONSUMER-ID", NAMES, true },
		{ "GROUP-INSTANCE-ID", -17, has_instance_ids },
		{ "HOST", NAMES, true },
		{ "CLIENT-ID", NAMES, true },
		{ "#PARTITIONS", 15, true },
		{ "CURRENT-EPOCH", 15, is_verbose },
		{ "CURRENT-ASSIGNMENT", -20, is_verbose },
		{ "TARGET-EPOCH", 15, is_verbose },
		{ "TARGET-ASSIGNMENT", -20, is_verbose },
		{ "UPGRADED", 0, is_verbose && has_type[0] && has_type[1] },
		{ "", 0, !is_verbose },
	};
	struct table table = TABLE(columns);

	for (int32_t i = 0; i < group->members_n; i++)
		add_member_row(&table, group, &group->members[i]);
	table_print(&table);
	table_release(&table);
}

/* ---- the state ---- */

static int print_state(struct kc *k, const struct group_view *group, bool is_verbose)
{
	const struct table_column columns[] = {
		{ "GROUP", NAMES, true },
		{ "COORDINATOR (ID)", -25, true },
		{ "ASSIGNMENT-STRATEGY", 20, true },
		{ "STATE", 20, true },
		{ "GROUP-EPOCH", 15, is_verbose },
		{ "TARGET-ASSIGNMENT-EPOCH", 25, is_verbose },
		{ "#MEMBERS", 0, true },
	};
	struct metadata_response_metadata_response_broker coordinator = { .host = STR("-"), .port = -1 };
	struct table table = TABLE(columns);
	struct metadata_response metadata;
	int err = kc_broker_metadata(k, &metadata);

	if (err != OK)
		return kc_fail(k, "cannot find the coordinator", err);
	for (int32_t i = 0; i < metadata.brokers_n; i++)
		if (metadata.brokers[i].node_id == group->route.node)
			coordinator = metadata.brokers[i];
	table_add_text(&table, str_of(group->route.key));
	table_add(&table, "%.*s:%d  (%d)", TEXT_STR(coordinator.host), coordinator.port, group->route.node);
	table_add_text(&table, group->assignor.len > 0 ? group->assignor : STR("-"));
	table_add_text(&table, group->state);
	table_add_number(&table, group->epoch);
	table_add_number(&table, group->target_epoch);
	table_add_number(&table, group->members_n);
	table_print(&table);
	table_release(&table);
	return CLI_OK;
}

static void warn_of_state(const struct group_view *group)
{
	if (str_is(group->state, "Stable"))
		return;
	(void)fflush(stdout);
	(void)fputc('\n', stderr);
	if (str_is(group->state, "Empty"))
		printable_line(stderr, "Consumer group '%s' has no active members.", group->route.key);
	else
		printable_line(stderr, "Warning: Consumer group '%s' is rebalancing.", group->route.key);
}

static int describe_group(struct kc *k, const struct cli *c, const char *name)
{
	bool is_verbose = cli_has(c, "verbose");
	struct group_view group;
	int status = kafka_groups_load(k, name, &group);

	if (status != CLI_OK)
		return status;
	if (!group.exists) {
		kafka_groups_print_error("Executing consumer group command failed due to "
					 "org.apache.kafka.common.errors.GroupIdNotFoundException: Group %s not found.",
					 name);
		return CLI_OK;
	}
	warn_of_state(&group);
	qsort(group.members, (size_t)group.members_n, sizeof *group.members, compare_members);
	if (cli_has(c, "state"))
		return print_state(k, &group, is_verbose);
	if (!cli_has(c, "members"))
		return print_offsets(k, &group, is_verbose);
	print_members(&group, is_verbose);
	return CLI_OK;
}

int kafka_groups_describe(struct kc *k, const struct cli *c, const struct group_names *groups)
{
	int status = CLI_OK;

	for (uint32_t i = 0; i < groups->n && status != CLI_UNREACHABLE; i++) {
		arena_reset(kc_arena(k));
		status = max(status, describe_group(k, c, groups->v[i]));
	}
	return status;
}
