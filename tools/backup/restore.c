/* restore.c - moldau restore. man/moldau-restore.1 */
#include "backup/restore.h"
#include "meta/restore_operations.h"
#include "original.h"
#include "restore.h"
#include "shortfall.h"
#include "tools/command.h"
#include "wire/kafka_error.h"

/* options: moldau-restore.1 */
static const struct cli_option options[] = {
	{ "config", true, "FILE",
	  "run the restore from this machine, with the object store settings in this file" },
	{ "set", true, "NAME=VALUE", "override a setting in the --config file; may be given several times" },
	{ "from", true, "ID", "the backup's id, if the object store contains several" },
	{ "at", true, "TIME", "use the last restore point before this time, in ISO 8601 or as an age such as 15m" },
	{ "dry-run", false, NULL, "list the backup's contents and age; with --config, no cluster is needed" },
	{ "log-dir", true, "DIRECTORY",
	  "with --config: list the records in this log directory that come after the restore point" },
	{ "clone", false, NULL, "restore as a second cluster, which never modifies the original's objects" },
	{ "force", false, NULL, "do not wait for the original to stop; with --topic, fence its clients" },
	{ "accept-loss", false, NULL, "skip the records in missing or damaged backup objects" },
	{ "accept-shorter-retention", false, NULL, "continue even if this cluster's backup retention is shorter" },
	{ "accept-open-access", false, NULL, "continue even if these brokers do not enforce ACLs as the original did" },
	{ "restore-revoked-access", false, NULL, "with --config: also restore users and ACLs that were revoked later" },
	{ "bump-offsets", true, "N", "offsets to skip before new records (default 1000000000, and 0 for a clone)" },
	{ "topic", true, "NAME", "restore only this topic, which may have been deleted, into a running cluster" },
	{ "as", true, "NEW", "with --topic: restore under this name" },
	{ "until", true, "TIME", "with --topic: omit records after this time, in ISO 8601 or as an age such as 15m" },
	{ "keep-as", true, "NAME", "with --topic: keep the existing topic under this name" },
	{ "yes", false, NULL, "with --topic: roll back an existing topic without asking" },
	{ "replace", false, NULL, "replace a running restore that has other options" },
	{ "no-wait", false, NULL, "return once the cluster has recorded the request" },
	{ "watch", false, NULL, "wait for the running restore" },
	{ "cancel", false, NULL, "cancel the running restore" },
	CLI_COMMON
};

static const char *find_usage_error(const struct cli *c)
{
	static const char *const of_operations[] = { "keep-as", "yes", "replace", "no-wait", "watch", "cancel" };

	if (c->n_args > 0)
		return "restore takes no arguments; name a topic with --topic";
	if (!cli_has(c, "topic") && (cli_has(c, "as") || cli_has(c, "until")))
		return "--as and --until need --topic";
	if (!cli_has(c, "topic") && cli_has(c, "keep-as"))
		return "--keep-as needs --topic";
	if (cli_has(c, "topic") && !cli_value(c, "topic", "")[0])
		return "--topic needs a name";
	for (size_t i = 0; i < sizeof of_operations / sizeof *of_operations && backup_names_store(c); i++)
		if (cli_has(c, of_operations[i]))
			return "that option is for a restore that the cluster carries out: omit --config";
	if (cli_has(c, "topic") && cli_has(c, "bump-offsets"))
		return "--bump-offsets is for an entire cluster; a single topic gets its offset gap automatically";
	if (cli_has(c, "log-dir") && !backup_names_store(c))
		return "--log-dir needs --config";
	if (cli_has(c, "restore-revoked-access") && !backup_names_store(c))
		return "--restore-revoked-access needs --config";
	if (cli_has(c, "force") && (cli_has(c, "clone") || (cli_has(c, "topic") && backup_names_store(c))))
		return "--force cannot be used with --clone, or with both --topic and --config";
	if (cli_time(c, "until", 1) <= 0 || cli_time(c, "at", 1) <= 0)
		return "the time must be after 1970";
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

static bool check_time(struct backup_source *s)
{
	int64_t asked_ms = s->at_ms > 0 ? s->at_ms : s->until_ms, now_ms = backup_wall_ms();
	char asked[BACKUP_TIME_BYTES], now[BACKUP_TIME_BYTES];
	bool is_in_future;

	if (!backup_is_in_future(s, now_ms, &is_in_future))
		return false;
	if (!is_in_future)
		return true;
	return backup_fail(s, RESTORE_FUTURE_HINT, "%s is in the future; it is %s now", backup_time(asked_ms, asked),
			   backup_time(now_ms, now));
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

static void drop_shown_differences(const struct backup_session *session, struct restore_report *report)
{
	int32_t kept = 0;

	for (int32_t i = 0; i < report->differences_n; i++) {
		struct str message = report->differences[i].message;

		if (!json_object_getn(session->notes, message.p, (size_t)message.len))
			report->differences[kept++] = report->differences[i];
	}
	report->differences_n = kept;
}

static void print_result(const struct backup_session *session, const struct backup_restore *r, bool is_dry_run)
{
	json_t *newer_records = shortfall_find_newer_records(session->cli, &r->source);
	struct restore_report report;
	struct arena arena;

	arena_init(&arena, BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
	backup_make_report(r, false, &arena, &report);
	if (cli_json(session->cli)) {
		json_t *json = restore_report_json(&report, is_dry_run);

		json_object_set(json, "faults", session->faults);	/* all of them */
		if (r->source.faults > 0 && !backup_is_damaged(&r->source))
			json_object_set_new(json, "is_incomplete", json_true());
		if (newer_records)
			json_object_set(json, "newer_records", newer_records);
		if (is_dry_run && !r->topic)
			json_object_set_new(json, "original", original_describe(r));
		cli_print_json(json, JSON_INDENT(2));
	} else {
		drop_shown_differences(session, &report);
		restore_print_report(&report, r->topic != NULL, is_dry_run);
		shortfall_print_newer_records(newer_records);
	}
	json_decref(newer_records);
	arena_release(&arena);
}

/* With the store's settings. */
static int restore_by_command(const struct cli *c)
{
	static struct backup_session session;
	char time_option[RESTORE_OPTION_BYTES];
	bool is_dry_run = cli_has(c, "dry-run");
	int status = backup_session_open(&session, c);

	if (status != CLI_OK)
		return status;
	if (!is_dry_run) {
		session.cluster = backup_connect(c, &status);
		if (!session.cluster)
			return status;
	}
	struct backup_restore r = {
		.time_option = restore_read_time_option(c, time_option),
		.source = { .until_ms = cli_time(c, "until", -1) },
		.key = session.key,
		.topic = cli_value(c, "topic", NULL),
		.new_name = cli_value(c, "as", NULL),
		.offset_bump = backup_read_bump_option(c),
		.is_clone = cli_has(c, "clone"),
		.is_forced = cli_has(c, "force"),
		.accepts_loss = cli_has(c, "accept-loss"),
		.accepts_open_access = cli_has(c, "accept-open-access"),
		.restores_revoked = cli_has(c, "restore-revoked-access"),
		.accepts_shorter_retention = cli_has(c, "accept-shorter-retention"),
	};

	status = CLI_OK;
	if (run_restore(&session, &r, is_dry_run))
		print_result(&session, &r, is_dry_run);
	else
		status = backup_report_error(&r.source, is_dry_run ? "cannot read the backup" : "cannot restore");
	if (is_dry_run && r.source.faults > 0)
		status = CLI_FAILED;
	backup_restore_release(&r);
	if (session.cluster)
		kc_close(session.cluster);
	return status;
}

static int run_restore_command(const struct cli *c)
{
	if (find_usage_error(c)) {
		cli_error(find_usage_error(c), NULL, "See moldau restore --help.");
		return CLI_USAGE;
	}
	return backup_names_store(c) ? restore_by_command(c) : restore_by_cluster(c, cli_value(c, "topic", NULL));
}

const struct cli_command cmd_restore = {
	.name = "restore",
	.summary = "restore a cluster or a topic from a backup",
	.args = "",
	.options = options,
	.examples = "  moldau restore --bootstrap new-broker:9092 --at 2h\n"
		    "  moldau restore --topic orders --as old-orders --at 2h\n"
		    "  moldau restore --config /etc/moldau/broker.conf --dry-run\n",
	.run = run_restore_command,
};
