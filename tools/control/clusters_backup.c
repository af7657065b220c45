/* clusters_backup.c - the verbs of `moldau clusters` for backups; see clusters.h. */
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/minmax.h"
#include "base/plural.h"
#include "clusters.h"
#include "json/record.h"
#include "tools/backup/shortfall.h"
#include "tools/suggest.h"

#define BACKUPS "/moldau/v1/backups"
#define POLL_INTERVAL_MS 200
#define LINE_BYTES 256
#define CATCH_UP_MAX_S 15

/* ---- settings ---- */

/* A new integer, or NULL after a message. */
static json_t *parse_duration(const char *text)
{
	if (strcmp(text, "off") == 0 || strcmp(text, "0") == 0)
		return json_integer(0);
	int64_t ms = backup_parse_duration(text);

	return ms >= 0 ? json_integer(ms) : NULL;
}

/* A new object, or NULL after a message. */
static json_t *build_settings(const struct cli *c, const char *interval)
{
	const char *retention = cli_value(c, "backup-retention", NULL);
	json_t *settings = json_object();

	if (json_object_set_new(settings, "intervalMs", parse_duration(interval)) == 0 &&
	    (!retention || json_object_set_new(settings, "retentionMs", parse_duration(retention)) == 0))
		return settings;
	json_decref(settings);
	return NULL;
}

bool clusters_add_backup(const struct cli *c, json_t *request)
{
	if (cli_has(c, "backup"))
		return json_object_set_new(request, "moldauBackup", build_settings(c, cli_value(c, "backup", ""))) == 0;
	if (cli_has(c, "backup-retention"))
		cli_error("--backup-retention needs --backup", NULL, NULL);
	return !cli_has(c, "backup-retention");
}

int clusters_set_backup(const struct clusters_command *cmd)
{
	json_t *request = build_settings(cmd->cli, cmd->cli->args[2]);

	return request ? clusters_run_update(cmd, "PUT", "/backup", request) : CLI_USAGE;
}

void clusters_print_backup(const json_t *cluster)
{
	const json_t *backup = record_get(cluster, "moldauBackupStatus");
	char interval[32], age[32] = "not known";

	if (record_get(backup, "ageMs"))
		backup_duration(record_int(backup, "ageMs"), age);
	if (backup)
		printable_line(stdout, "%-10s %s, interval %s, age %s%s", "backup", record_text(backup, "backupId"),
			       backup_duration(record_int(backup, "intervalMs"), interval), age,
			       json_is_true(record_get(backup, "hasUsers")) ? "" : ", without users (no backup key)");
}

/* ---- listing and finding ---- */

static int fetch_backups(const struct clusters_command *cmd, json_t **ret)
{
	return msk_list(&cmd->client, json_string(BACKUPS "?maxResults=100"), "backups", ret);
}

static void print_backups(const json_t *backups, FILE *to)
{
	struct cli_table *table =
		cli_table_new(6, (const char *const[]){ "CLUSTER", "BACKUP", "STATE", ">AGE", "DELETED", "EXPIRES" });
	char room[32];

	for (size_t i = 0; i < json_array_size(backups); i++) {
		const json_t *backup = json_array_get(backups, i);
		bool is_deleted = record_get(backup, "deletionTime") != NULL;

		cli_table_cell(table, "%s", record_text(backup, "clusterName"));
		cli_table_cell(table, "%s", record_text(backup, "backupId"));
		cli_table_cell(table, "%s", record_text(backup, "state"));
		cli_table_cell(table, "%s",
			       record_get(backup, "ageMs") ? backup_duration(record_int(backup, "ageMs"), room) : "-");
		cli_table_cell(table, "%s", is_deleted ? record_text(backup, "deletionTime") : "-");
		cli_table_cell(table, "%s", is_deleted ? record_text(backup, "expiryTime") : "-");
	}
	cli_table_print(table, to);
	for (size_t i = 0; i < json_array_size(backups); i++)
		if (record_get(json_array_get(backups, i), "reason"))
			suggest_line(stderr, "warning: %s: %s", record_text(json_array_get(backups, i), "backupId"),
				     record_text(json_array_get(backups, i), "reason"));
}

int clusters_list_backups(const struct clusters_command *cmd)
{
	json_t *backups = NULL;
	int status = fetch_backups(cmd, &backups);

	if (status == CLI_OK && cli_json(cmd->cli))
		cli_print_json(json_incref(backups), JSON_INDENT(2));
	else if (status == CLI_OK)
		print_backups(backups, stdout);
	json_decref(backups);
	return status;
}

/* *ret is a new array of the backups with this id or cluster. */
static int list_matches(const struct clusters_command *cmd, const char *word, json_t **ret)
{
	int status = fetch_backups(cmd, ret);

	for (size_t i = json_array_size(*ret); i-- > 0;) {
		const json_t *backup = json_array_get(*ret, i);

		if (strcmp(record_text(backup, "backupId"), word) != 0 &&
		    strcmp(record_text(backup, "clusterName"), word) != 0 &&
		    strcmp(record_text(backup, "clusterArn"), word) != 0)
			json_array_remove(*ret, i);
	}
	return status;
}

/* *ret is a new item of the list, or has only the id of a backup that is not listed. */
static int find_backup(const struct clusters_command *cmd, const char *word, json_t **ret)
{
	json_t *matches = NULL;
	int status = list_matches(cmd, word, &matches);
	size_t n = json_array_size(matches);
	struct uuid id;

	*ret = NULL;
	if (n == 1) {
		*ret = json_incref(json_array_get(matches, 0));
	} else if (n > 1) {
		print_backups(matches, stderr);
		cli_error("several backups have this name", word, "To choose one, give its id.");
	} else if (status == CLI_OK && uuid_parse(str_of(word), &id)) {
		*ret = json_pack("{s:s}", "backupId", word);
	} else if (status == CLI_OK) {
		cli_error("there is no such backup", word, "`moldau clusters list-backups` shows the backups.");
	}
	json_decref(matches);
	return status == CLI_OK && !*ret ? CLI_FAILED : status;
}

void clusters_print_kept_backup(const json_t *cluster)
{
	const json_t *backup = record_get(cluster, "moldauBackupStatus");
	char room[32];

	if (backup)
		suggest_line(stdout,
			     "Its backup stays for %s. `moldau clusters restore %s --from %s` restores the cluster, "
			     "and `moldau clusters delete-backup %s` deletes the backup.",
			     backup_duration(record_int(backup, "retentionMs"), room),
			     record_text(cluster, "clusterName"), record_text(backup, "backupId"),
			     record_text(backup, "backupId"));
}

/* ---- deleting ---- */

static void warn_of_newer_records(const json_t *cluster)
{
	const json_t *backup = record_get(cluster, "moldauBackupStatus");
	char age[32] = "not known";

	if (record_get(backup, "ageMs"))
		backup_duration(record_int(backup, "ageMs"), age);
	if (backup)
		printable_line(stderr,
			       "Warning: --force does not wait for a last restore point. The backup's age is %s, and "
			       "all newer records are deleted with the volumes.",
			       age);
}

int clusters_find_deletable(const struct clusters_command *cmd, json_t **ret)
{
	int64_t wait_s = min(cmd->client.timeout_s, CATCH_UP_MAX_S);
	int64_t end_ms = backup_wall_ms() + wait_s * 1000;
	char age[32], detail[LINE_BYTES] = "It has no complete restore point yet.";

	for (;; poll(NULL, 0, POLL_INTERVAL_MS)) {
		int status = clusters_find(cmd, ret);

		if (status == CLI_OK && cli_has(cmd->cli, "force"))
			warn_of_newer_records(*ret);
		if (status != CLI_OK || cli_has(cmd->cli, "force") ||
		    !json_is_true(record_get(*ret, "moldauBackupStatus.isBehind")))
			return status;
		if (backup_wall_ms() > end_ms)
			break;
		json_decref(*ret);
	}
	if (record_get(*ret, "moldauBackupStatus.ageMs"))
		snprintf(detail, sizeof detail, "Records written in the last %s would be lost.",
			 backup_duration(record_int(*ret, "moldauBackupStatus.ageMs"), age));
	char hint[CLUSTERS_HINT_BYTES];

	(void)snprintf(hint, sizeof hint,
		       "`moldau clusters describe %.300s` says why. Add --force to delete it anyway.",
		       cmd->name);
	cli_error("the cluster is not deleted, because its backup is behind", detail, hint);
	return CLI_FAILED;
}

static int await_deletion(const struct clusters_command *cmd, const char *id)
{
	int64_t end_ms = backup_wall_ms() + cmd->client.timeout_s * INT64_C(1000);

	for (;; poll(NULL, 0, POLL_INTERVAL_MS)) {
		json_t *matches = NULL;
		int status = list_matches(cmd, id, &matches);
		const json_t *backup = json_array_get(matches, 0);
		bool is_over = status != CLI_OK || !backup;

		if (backup && (record_get(backup, "reason") || backup_wall_ms() > end_ms)) {
			cli_error("the backup is not deleted", NULL, record_get(backup, "reason") ?
				  record_text(backup, "reason") :
				  "The deletion continues; see the control plane's log.");
			status = CLI_FAILED;
		}
		json_decref(matches);
		if (is_over || status != CLI_OK)
			return status;
	}
}

int clusters_delete_backup(const struct clusters_command *cmd)
{
	json_t *backup, *response = NULL;
	bool waits = !cli_has(cmd->cli, "no-wait");
	int status = find_backup(cmd, cmd->name, &backup);
	const char *id = record_text(backup, "backupId");

	if (status == CLI_OK)
		status = msk_call(&cmd->client, "DELETE",
				  msk_target(BACKUPS "/", id, cli_has(cmd->cli, "force") ? "?force=true" : ""), NULL,
				  &response);
	if (status == CLI_OK && !response) {
		cli_error("this backup does not belong to a deleted cluster", id,
			  "For a backup that the control plane does not know, use "
			  "`moldau backup delete --config FILE --from ID`.");
		status = CLI_FAILED;
	}
	if (status == CLI_OK && waits)
		status = await_deletion(cmd, id);
	if (status == CLI_OK && cli_json(cmd->cli))
		cli_print_json(json_pack("{s:s, s:s}", "backupId", id, "state", waits ? "DELETED" : "DELETING"),
			       JSON_INDENT(2));
	else if (status == CLI_OK)
		printf("%s backup %s\n", waits ? "deleted" : "deleting", id);
	json_decref(response);
	json_decref(backup);
	return status;
}

/* ---- restoring ---- */

/*
 * The time that --at means; 0: the newest point. An unfinished restore into this cluster keeps its own, if that was
 * asked for in the same words, or if there are none now: "2h" is a later time in each run.
 */
static int choose_time(const struct clusters_command *cmd, const char *id, int64_t *ret_ms)
{
	const char *option = cli_value(cmd->cli, "at", NULL);
	json_t *clusters = NULL;

	*ret_ms = cli_time(cmd->cli, "at", 0);
	if (cli_has(cmd->cli, "dry-run"))
		return CLI_OK;
	int status = clusters_list_by_name(cmd, &clusters);

	for (size_t i = 0; i < json_array_size(clusters); i++) {
		const json_t *cluster = json_array_get(clusters, i), *begun = record_get(cluster, "moldauRestore");

		if (strcmp(record_text(cluster, "clusterName"), cmd->name) != 0 ||
		    strcmp(record_text(begun, "backupId"), id) != 0)
			continue;
		if (!option || strcmp(record_text(begun, "timeOption"), option) == 0)
			*ret_ms = record_int(begun, "atMs");
	}
	json_decref(clusters);
	return status;
}

/* *ret is what `moldau restore --dry-run --output json` prints, or `moldau backup verify`. */
static int read_contents(const struct clusters_command *cmd, const char *id, int64_t at_ms, bool verifies, json_t **ret)
{
	char previous[LINE_BYTES] = "", query[LINE_BYTES];
	int len = snprintf(query, sizeof query, "?%swithoutUsers=%s", verifies ? "verify=true&" : "",
			   cli_has(cmd->cli, "without-users") ? "true" : "false");

	if (at_ms > 0 || cli_has(cmd->cli, "at"))
		snprintf(query + len, sizeof query - (size_t)len, "&atMs=%lld", (long long)at_ms);
	for (;; poll(NULL, 0, POLL_INTERVAL_MS)) {
		json_t *response = NULL;
		int status = msk_call(&cmd->client, "GET", msk_target(BACKUPS "/", id, query), NULL, &response);
		const char *detail = record_text(response, "detail");
		bool is_reading = strcmp(record_text(response, "state"), "READING") == 0;

		*ret = json_incref(record_get(response, "contents"));
		if (is_reading && strncmp(detail, previous, sizeof previous - 1) != 0)
			printable_line(stderr, "  %s", detail);
		snprintf(previous, sizeof previous, "%s", detail);
		if (status == CLI_OK && !is_reading && !*ret) {
			cli_error(detail, NULL, strstr(detail, "secrets.key") || strstr(detail, "backup key") ?
				  "Check the control plane's backup-key-file, or restore with --without-users." : NULL);
			status = CLI_FAILED;
		}
		json_decref(response);
		if (!is_reading)
			return status;
	}
}

static void print_topics(const json_t *topics)
{
	struct cli_table *table =
		cli_table_new(4, (const char *const[]){ "TOPIC", ">PARTITIONS", ">BYTES", ">TIERED" });

	for (size_t i = 0; i < json_array_size(topics); i++) {
		const json_t *topic = json_array_get(topics, i);

		if (!json_is_true(record_get(topic, "selected")))
			continue;
		cli_table_cell(table, "%s", record_text(topic, "name"));
		cli_table_cell(table, "%zu", json_array_size(record_get(topic, "partitions")));
		cli_table_cell(table, "%lld", (long long)record_int(topic, "bytes"));
		cli_table_cell(table, "%lld", (long long)record_int(topic, "tiered_bytes"));
	}
	cli_table_print(table, stdout);
}

static void print_contents(const json_t *contents)
{
	const json_t *differences = record_get(contents, "differences");
	char room[32], time[BACKUP_TIME_BYTES];

	printf("Backup %s: the cluster as of %s", record_text(contents, "backup_id"),
	       backup_time(record_int(contents, "time_ms"), time));
	if (json_is_integer(record_get(contents, "complete_ms")))
		printf(". Records of the last %s may be missing",
		       backup_duration(backup_wall_ms() - record_int(contents, "complete_ms"), room));
	puts(".");
	if (record_int(contents, "points") > 1)
		printf("The backup contains %lld restore points, the oldest from %s. Choose one with --at.\n",
		       (long long)record_int(contents, "points"),
		       backup_time(record_int(contents, "first_point_ms"), time));
	print_topics(record_get(contents, "topics"));
	printf("Groups: %d. ACLs: %d. Quotas: %d. Users: %d.\n", (int)record_int(contents, "groups"),
	       (int)record_int(contents, "acls"), (int)record_int(contents, "quotas"),
	       (int)record_int(contents, "users"));
	for (size_t i = 0; i < json_array_size(differences); i++)
		suggest_line(stdout, "* %s", record_text(json_array_get(differences, i), "message"));
	if (json_is_true(record_get(contents, "verified")))
		puts("Every record was read, and is intact.");
	shortfall_print_newer_records(record_get(contents, "newer_records"));
	putchar('\n');
	fflush(stdout);
}

static void print_faults(const json_t *faults)
{
	for (size_t i = 0; i < json_array_size(faults); i++) {
		const json_t *fault = json_array_get(faults, i);

		printable_line(stderr, "%s-%d: %s", record_text(fault, "topic"), (int)record_int(fault, "partition"),
			       record_text(fault, "message"));
	}
}

/* Operators delete a cluster's last volumes once the dry run has passed, so that has to read the records too. */
static int verify_contents(const struct clusters_command *cmd, const char *id, json_t *contents)
{
	int64_t at_ms = record_int(contents, "points") > 0 ? record_int(contents, "time_ms") : 0;
	json_t *result = NULL;

	json_object_set_new(contents, "verified", json_false());
	if (json_array_size(record_get(contents, "faults")) > 0)
		return CLI_OK;
	int status = read_contents(cmd, id, at_ms, true, &result);

	if (record_get(result, "ok")) {
		json_object_set(contents, "verified", record_get(result, "ok"));
		json_object_set(contents, "faults", record_get(result, "faults"));
	}
	json_decref(result);
	return status;
}

static void print_verification(const json_t *result)
{
	const char *state = record_text(result, "state");
	char time[BACKUP_TIME_BYTES];

	int64_t records = record_int(result, "records"), partitions = record_int(result, "partitions");

	printf("The restore point of %s is %s: %lld record%s in %d partition%s %s read.\n",
	       backup_time(record_int(result, "time_ms"), time), strcmp(state, "whole") == 0 ? "intact" : state,
	       (long long)records, plural_ending(records), (int)partitions, plural_ending(partitions),
	       records == 1 ? "was" : "were");
	shortfall_print_earlier_losses(record_get(result, "earlier_losses"));
	shortfall_print_age(record_int(result, "complete_ms"));
	shortfall_print_newer_records(record_get(result, "newer_records"));
}

static int report_verification(const struct clusters_command *cmd, json_t *result, int64_t earliest_ms)
{
	bool is_whole = json_is_true(record_get(result, "ok"));

	if (!record_get(result, "ok")) {
		cli_error("cannot verify the backup", "the control plane has sent no result",
			  "Check that `moldau clusters list-backups` still lists it.");
		return CLI_FAILED;
	}
	print_faults(record_get(result, "faults"));
	if (cli_json(cmd->cli))
		cli_print_json(json_incref(result), JSON_INDENT(2));
	else
		print_verification(result);
	if (!shortfall_check_age(record_int(result, "complete_ms"), earliest_ms))
		return CLI_FAILED;
	return is_whole ? CLI_OK : CLI_FAILED;
}

/*
 * Once a restored cluster has taken a backup over, the newest point is that cluster's, and says nothing about the
 * records of an original that still runs. So the backup is no younger than a running cluster itself knows it to be.
 */
static void apply_own_age(const json_t *backup, int64_t listed_ms, json_t *result)
{
	int64_t own_ms = record_get(backup, "ageMs") ? listed_ms - record_int(backup, "ageMs") : 0;

	if (json_is_true(record_get(backup, "isBehind")) && own_ms < record_int(result, "complete_ms"))
		json_object_set_new(result, "complete_ms", own_ms > 0 ? json_integer(own_ms) : json_null());
}

int clusters_verify_backup(const struct clusters_command *cmd)
{
	int64_t earliest_ms = shortfall_read_max_age(cmd->cli);
	json_t *backup, *result = NULL;

	if (earliest_ms < 0)
		return CLI_USAGE;
	int status = find_backup(cmd, cmd->name, &backup);
	int64_t listed_ms = backup_wall_ms();

	if (status == CLI_OK)
		status = read_contents(cmd, record_text(backup, "backupId"), cli_time(cmd->cli, "at", 0), true,
				       &result);
	apply_own_age(backup, listed_ms, result);
	if (status == CLI_OK)
		status = report_verification(cmd, result, earliest_ms);
	json_decref(result);
	json_decref(backup);
	return status;
}

static int report_contents(const struct clusters_command *cmd, json_t *contents)
{
	const json_t *faults = record_get(contents, "faults");

	if (!cli_json(cmd->cli))
		print_contents(contents);
	else if (cli_has(cmd->cli, "dry-run"))
		cli_print_json(json_incref(contents), JSON_INDENT(2));
	print_faults(faults);
	if (json_array_size(faults) == 0 || cli_has(cmd->cli, "accept-loss"))
		return CLI_OK;
	if (json_is_true(record_get(contents, "is_incomplete")))
		cli_error("the restore point is incomplete", NULL,
			  "Choose another restore point with --at. Or add --accept-loss to restore everything else.");
	else
		cli_error("objects of the backup are missing or damaged", NULL,
			  "Put the objects back. Or add --accept-loss to restore everything else.");
	return CLI_FAILED;
}

/* A backup without a known cluster begins with the defaults of `create`. NULL after a message. */
static json_t *build_restore_request(const struct clusters_command *cmd, bool has_original)
{
	const struct cli *c = cmd->cli;
	json_t *changes = clusters_build_create_request(cmd, !has_original);

	json_object_del(changes, "clusterName");
	json_t *request = json_pack("{s:s, s:o, s:b, s:b, s:b, s:b}", "clusterName", cmd->name, "provisioned", changes,
				    "clone", cli_has(c, "clone"), "force", cli_has(c, "force"), "acceptLoss",
				    cli_has(c, "accept-loss"), "withoutUsers", cli_has(c, "without-users"));

	if (cli_has(c, "restore-revoked-access"))
		json_object_set_new(request, "restoreRevokedAccess", json_true());
	return request;
}

int clusters_restore(const struct clusters_command *cmd)
{
	json_t *backup, *request = NULL, *contents = NULL, *response = NULL;
	int status = find_backup(cmd, cli_value(cmd->cli, "from", cmd->name), &backup);
	const char *id = record_text(backup, "backupId");
	bool is_known = record_get(backup, "clusterArn") != NULL;
	int64_t at_ms = 0;

	if (status == CLI_OK && !(request = build_restore_request(cmd, is_known)))
		status = CLI_USAGE;
	if (status == CLI_OK && cli_has(cmd->cli, "bump-offsets"))
		json_object_set_new(request, "bumpOffsets", json_integer(max(backup_read_bump_option(cmd->cli), 0)));
	if (status == CLI_OK)
		status = choose_time(cmd, id, &at_ms);
	if (status == CLI_OK)
		status = read_contents(cmd, id, at_ms, false, &contents);
	if (status == CLI_OK && !is_known) {
		clusters_keep_original(cmd->cli, contents, request);
		clusters_add_differences(contents);
	}
	if (status == CLI_OK && cli_has(cmd->cli, "dry-run"))
		status = verify_contents(cmd, id, contents);
	if (status == CLI_OK)
		status = report_contents(cmd, contents);
	if (status == CLI_OK && !cli_has(cmd->cli, "dry-run"))
		status = clusters_keep_security(cmd->cli, backup, contents, request);
	if (status == CLI_OK && cli_has(cmd->cli, "at")) {	/* a relative time would move on */
		json_object_set(request, "atMs", record_get(contents, "time_ms"));
		json_object_set_new(request, "timeOption", json_string(cli_value(cmd->cli, "at", "")));
	}
	if (status == CLI_OK && !cli_has(cmd->cli, "dry-run")) {
		status = msk_call(&cmd->client, "POST", msk_target(BACKUPS "/", id, "/restore"), json_incref(request),
				  &response);
		status = status == CLI_OK ? clusters_follow_creation(cmd, record_text(response, "clusterArn"), true) :
					    status;
	}
	json_decref(response);
	json_decref(contents);
	json_decref(request);
	json_decref(backup);
	return status;
}
