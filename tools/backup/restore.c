/* restore.c - moldau restore. man/moldau-restore.1 */
#include "backup/restore.h"
#include "base/array.h"
#include "meta/state.h"
#include "session.h"
#include "tools/admin/cluster_admin.h"
#include "wire/kafka_error.h"

#define FUTURE_MS 60000		/* clocks differ; time zones differ by more */

/* options: moldau-restore.1 */
static const struct cli_option options[] = {
	{ "config", true, "FILE", "a file with the store's settings, such as a broker's" },
	{ "set", true, "NAME=VALUE", "a setting that is stronger than the file; may be given several times" },
	{ "from", true, "ID", "the backup, if the store has several" },
	{ "at", true, "TIME", "the last point before this time; ISO 8601, or such as 15m for that long ago" },
	{ "dry-run", false, NULL, "list what is there and how old it is; needs no cluster" },
	{ "clone", false, NULL, "make a second cluster, which never changes the original's objects" },
	{ "force", false, NULL, "do not wait to see whether the original still runs" },
	{ "accept-loss", false, NULL, "go on without the records of missing or damaged objects" },
	{ "accept-shorter-retention", false, NULL, "go on although this cluster keeps its backup for less long" },
	{ "topic", true, "NAME", "only this topic, also a deleted one, into a running cluster" },
	{ "as", true, "NEW", "with --topic: under this name" },
	{ "until", true, "TIME", "with --topic: without later records; ISO 8601, or such as 15m for that long ago" },
	CLI_COMMON
};

static json_t *topic_json(const struct source_topic *t)
{
	json_t *partitions = json_array();

	for (int32_t p = 0; t->is_selected && p < t->stored.partitions; p++)
		json_array_append_new(partitions, json_pack("{si sI sI}", "partition", (int)p, "start",
				      (json_int_t)t->partitions[p].start, "end", (json_int_t)t->partitions[p].end));
	return json_pack("{so so sb sI sI so}", "name", str_to_json(t->stored.name), "deleted_ms",
			 t->stored.deleted_ms > 0 ? json_integer(t->stored.deleted_ms) : json_null(), "selected",
			 t->is_selected, "bytes", (json_int_t)t->bytes, "tiered_bytes", (json_int_t)t->tiered_bytes,
			 "partitions", partitions);
}

static bool is_shown(const struct backup_restore *r, const struct source_topic *t)
{
	return !meta_topic_internal(t->stored.name) && (!r->topic || str_is(t->stored.name, r->topic));
}

static int count_nodes(const struct backup_restore *r, const char *prefix)
{
	int n = 0;

	for (int32_t i = 0; i < r->nodes.nodes_n; i++) {
		struct str path = r->nodes.nodes[i].path;

		n += str_skip_prefix(&path, prefix);
	}
	return n;
}

static json_t *add_points(const struct backup_source *s, json_t *report)
{
	int64_t first_ms = 0, n = 0;

	for (const struct backup_object *o = s->snapshots.v; o < array_end(s->snapshots.v, s->snapshots.n); o++)
		if (backup_name_is_point(o->name) && n++ == 0)
			first_ms = backup_name_time_ms(o->name);
	json_object_set_new(report, "points", json_integer(n));
	json_object_set_new(report, "first_point_ms", n > 0 ? json_integer(first_ms) : json_null());
	return report;
}

static void print_json(const struct backup_session *session, const struct backup_restore *r, bool is_dry_run)
{
	const struct backup_source *s = &r->source;
	json_t *topics = json_array(), *differences = json_array();

	for (uint32_t i = 0; i < r->differences_n; i++)
		json_array_append_new(differences, json_pack("{ss so}", "kind", r->differences[i].kind, "message",
							     str_to_json(str_of(r->differences[i].text))));
	for (const struct source_topic *t = s->topics; t < array_end(s->topics, s->topics_n) && !r->was_finished; t++)
		if (is_shown(r, t))
			json_array_append_new(topics, topic_json(t));
	json_t *report =
		json_pack("{so sb sb sI so so si si si si si sO sb so}", "backup_id", backup_id_json(&s->id), "dry_run",
			  is_dry_run, "was_finished", r->was_finished, "time_ms", (json_int_t)s->snapshot.time_ms,
			  "complete_ms", s->complete_ms >= 0 ? json_integer(s->complete_ms) : json_null(), "topics",
			  topics, "groups", (int)r->groups, "acls", r->topic ? 0 : count_nodes(r, "/acls/"), "quotas",
			  r->topic ? 0 : count_nodes(r, "/quotas/"), "users", (int)r->users.nodes_n, "users_left_out",
			  r->topic ? 0 : (int)(s->snapshot.users - r->users.nodes_n), "faults", session->faults,
			  "is_exact", backup_is_exact(s), "differences", differences);

	cli_print_json(add_points(s, report), JSON_INDENT(2));
}

static void add_size_cells(struct cli_table *table, const struct source_topic *t)
{
	long long offsets = 0;

	if (!t->is_selected) {
		for (int i = 0; i < 3; i++)
			cli_table_cell(table, "-");
		return;
	}
	for (int32_t p = 0; p < t->stored.partitions; p++)
		offsets += t->partitions[p].end - t->partitions[p].start;
	cli_table_cell(table, "%lld", offsets);
	cli_table_cell(table, "%lld", (long long)t->bytes);
	cli_table_cell(table, "%lld", (long long)t->tiered_bytes);
}

static void add_note_cell(struct cli_table *table, const struct backup_restore *r, const struct source_topic *t)
{
	const char *advice = r->topic ? "; --until chooses it" : "; --topic brings it back";
	char room[32];

	if (t->stored.deleted_ms > 0)
		cli_table_cell(table, "deleted %s ago%s",
			       backup_duration(backup_wall_ms() - t->stored.deleted_ms, room),
			       t->is_selected ? "" : advice);
	else if (!t->is_in_point && t->stored.indexed_partitions < t->stored.partitions)
		cli_table_cell(table, "its first backup may be incomplete");
	else
		cli_table_cell(table, "%s", "");
}

static void print_topics(const struct backup_restore *r)
{
	const struct backup_source *s = &r->source;
	struct cli_table *table = cli_table_new(6, (const char *const[]){ "TOPIC", ">PARTITIONS", ">OFFSETS", ">BYTES",
									  ">TIERED", "NOTE" });

	for (const struct source_topic *t = s->topics; t < array_end(s->topics, s->topics_n); t++) {
		if (!is_shown(r, t))
			continue;
		cli_table_cell(table, "%.*s", (int)t->stored.name.len, t->stored.name.p);
		cli_table_cell(table, "%d", (int)t->stored.partitions);
		add_size_cells(table, t);
		add_note_cell(table, r, t);
	}
	cli_table_print(table, stdout);
}

static void print_report(const struct backup_restore *r, bool is_dry_run)
{
	const struct backup_source *s = &r->source;
	char id[UUID_TEXT + 1], time[BACKUP_TIME_BYTES], room[32];

	uuid_text(&s->id, id);
	printf("Backup %s: %s of %s", id, backup_is_point(s) ? "the point" : "its metadata is",
	       backup_time(s->snapshot.time_ms, time));
	if (s->complete_ms >= 0)
		printf(", with all records that are older than %s",
		       backup_duration(backup_wall_ms() - s->complete_ms, room));
	puts(".");
	print_topics(r);
	if (r->topic)
		printf("Groups: %u.\n", r->groups);
	else
		printf("Groups: %u. ACLs: %d. Quotas: %d. Users: %d.\n", r->groups, count_nodes(r, "/acls/"),
		       count_nodes(r, "/quotas/"), (int)r->users.nodes_n);
	for (uint32_t i = 0; i < r->differences_n; i++)
		printable_line(stdout, "* %s", r->differences[i].text);
	if (!is_dry_run)
		puts("The restore is finished. Transactions that were open are aborted.");
}

static const char *find_usage_error(const struct cli *c)
{
	if (c->n_args > 0)
		return "it takes no arguments; a topic is named with --topic";
	if (!cli_has(c, "topic") && (cli_has(c, "as") || cli_has(c, "until")))
		return "--as and --until need --topic";
	if (cli_has(c, "force") && (cli_has(c, "topic") || cli_has(c, "clone")))
		return "--force is for a restore that replaces the original";
	if (cli_time(c, "until", 1) <= 0 || cli_time(c, "at", 1) <= 0)
		return "the time is too early";
	if (cli_has(c, "at") && cli_has(c, "until"))
		return "give either --at or --until";
	return cli_has(c, "topic") && cli_has(c, "clone") ? "give either --topic or --clone" : NULL;
}

/* The backup that the cluster makes, for one topic, or else the one that it is being restored from. */
static bool find_own_backup(struct kc *cluster, const struct backup_restore *r, struct uuid *ret)
{
	struct describe_backup_request request;
	struct describe_backup_response state;

	wire_init(&wire_describe_backup_request, &request);
	int err = kc_call(cluster, KC_ANY, KAFKA_DESCRIBE_BACKUP, 0, &request, &state);

	if (err != OK || state.error_code != KAFKA_NONE)
		return false;
	*ret = r->topic ? state.backup_id : state.source_id;
	return r->topic || !uuid_is_zero(ret);
}

/* A local time without its zone is read as UTC. East of UTC it lies ahead, and would mean the newest point. */
static bool check_time(struct backup_source *s)
{
	int64_t asked_ms = s->at_ms > 0 ? s->at_ms : s->until_ms, now_ms = backup_wall_ms();
	char asked[BACKUP_TIME_BYTES], now[BACKUP_TIME_BYTES];

	if (asked_ms <= now_ms + FUTURE_MS)
		return true;
	backup_time(now_ms, now);
	if (!backup_list_snapshots(s))
		return false;
	for (uint32_t i = 0; i < s->snapshots.n; i++)	/* the brokers' clocks may have been ahead of this one */
		if (backup_name_time_ms(s->snapshots.v[i].name) + FUTURE_MS >= asked_ms)
			return true;
	return backup_fail(s, "A time without a zone is UTC. Add your zone, as in 10:30+01:00, or give such as 15m.",
			   "%s is in the future; it is %s now", backup_time(asked_ms, asked), now);
}

static bool run_restore(struct backup_session *session, struct backup_restore *r, bool is_dry_run)
{
	struct uuid own;
	bool has_own = session->cluster && find_own_backup(session->cluster, r, &own);

	if (!backup_choose(session, &r->source, has_own ? &own : NULL))
		return false;
	r->source.at_ms = cli_time(session->cli, "at", 0);
	if (!check_time(&r->source))
		return false;
	return is_dry_run ? backup_plan_restore(r) : backup_restore(r);
}

int cmd_restore(int argc, char **argv)
{
	static struct backup_session session;
	struct cli c;

	if (!cli_parse(&c, "moldau restore", "moldau restore --config FILE [OPTION]...\n\n"
		       "  moldau restore --config /etc/moldau/broker.conf --dry-run\n"
		       "  moldau restore --config /etc/moldau/broker.conf --topic orders --as orders-old --at 2h",
		       options, argc, argv))
		return CLI_USAGE;
	if (find_usage_error(&c)) {
		cli_error(find_usage_error(&c), NULL, "See moldau restore --help.");
		return CLI_USAGE;
	}
	bool is_dry_run = cli_has(&c, "dry-run"), as_json = cli_json(&c);
	int status = backup_session_open(&session, &c);

	if (status != CLI_OK)
		return status;
	if (!is_dry_run) {
		session.cluster = backup_connect(&c, &status);
		if (!session.cluster)
			return status;
	}
	const char *time_name = cli_has(&c, "until") ? "until" : "at";
	char time_option[64];

	snprintf(time_option, sizeof time_option, "--%s %s", time_name, cli_value(&c, time_name, ""));
	struct backup_restore r = {
		.time_option = cli_has(&c, time_name) ? time_option : NULL,
		.source = { .until_ms = cli_time(&c, "until", -1) },
		.key = session.key,
		.topic = cli_value(&c, "topic", NULL),
		.new_name = cli_value(&c, "as", NULL),
		.is_clone = cli_has(&c, "clone"),
		.is_forced = cli_has(&c, "force"),
		.accepts_loss = cli_has(&c, "accept-loss"),
		.accepts_shorter_retention = cli_has(&c, "accept-shorter-retention"),
	};

	status = CLI_OK;
	if (!run_restore(&session, &r, is_dry_run))
		status = backup_report_error(&r.source, is_dry_run ? "cannot read the backup" : "cannot restore");
	else if (as_json)
		print_json(&session, &r, is_dry_run);
	else if (r.was_finished)
		puts(r.users.nodes_n > 0 ? "This cluster was restored already. It has the backup's users now." :
					   "This cluster was restored already.");
	else
		print_report(&r, is_dry_run);
	if (is_dry_run && r.source.faults > 0)
		status = CLI_FAILED;
	backup_restore_release(&r);
	if (session.cluster)
		kc_close(session.cluster);
	return status;
}
