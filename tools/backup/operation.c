/* operation.c - asks the cluster for a restore, and watches it. It needs nothing but the address. See restore.h. */
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/array.h"
#include "base/plural.h"
#include "meta/restore_operations.h"
#include "os/clock_os.h"
#include "restore.h"
#include "tools/admin_command.h"
#include "tools/route.h"
#include "tools/suggest.h"
#include "wire/kafka_error.h"

#define POLL_MS 100
#define STALE_POLLS 100			/* for which a broker may not know the operation yet */
#define LEADER_WAIT_MS 2000		/* a topic may be rolled back because a broker hangs */
#define WHAT "cannot restore"

struct command {
	const struct cli *cli;
	struct kc *k;
	FILE *out;			/* for what is not the result */
	struct start_restore_request request;
	char time_option[RESTORE_OPTION_BYTES];
	struct restore_operation op;	/* as last heard */
	struct restore_report preview;	/* zero: there was none */
	struct arena arena;		/* of that */
	struct buf op_bytes;
	struct backup_session progress;
};

const char *restore_read_time_option(const struct cli *c, char room[RESTORE_OPTION_BYTES])
{
	const char *name = cli_has(c, "until") ? "until" : "at";

	snprintf(room, RESTORE_OPTION_BYTES, "--%s %s", name, cli_value(c, name, ""));
	return cli_has(c, name) ? room : NULL;
}

static bool is_single(const struct command *cmd)
{
	return cmd->request.name.len > 0;
}

/* Each of these requests may be repeated. Returns the exit code; Kafka's is in *ret_code. */
static int call(struct kc *k, int16_t key, const void *request, void *response, int16_t *ret_code)
{
	struct kafka_route route = { .kind = KAFKA_ROUTE_ANY, .node = KAFKA_NO_NODE };

	arena_reset(kc_arena(k));
	int err = kc_route(k, &route, KC_RETRY, key, 0, request, response, ret_code);

	return err == OK ? CLI_OK : kc_fail(k, "cannot get the restore's status", err);
}

static int print_refusal(const char *what, int16_t code, struct str message)
{
	if (code == KAFKA_REASSIGNMENT_IN_PROGRESS)
		return backup_print_error(what, message,
					  STR("Use --replace to replace that restore with this request, --watch to "
					      "wait for it, or --cancel to cancel it."));
	if (code == KAFKA_TOPIC_ALREADY_EXISTS || code == KAFKA_POLICY_VIOLATION || code == KAFKA_INVALID_REQUEST ||
	    code == KAFKA_NO_REASSIGNMENT_IN_PROGRESS)
		return backup_print_error(what, message, STR_NULL);
	return kc_refused(what, code, message);
}

static int keep_operation(struct command *cmd, struct bytes encoded)
{
	buf_reset(&cmd->op_bytes);
	if (encoded.len > 0)
		buf_put(&cmd->op_bytes, encoded.p, (size_t)encoded.len);
	if (restore_decode_operation(bytes_of_buf(&cmd->op_bytes), &cmd->op))
		return CLI_OK;
	return backup_print_error(WHAT, STR("the broker's response is malformed"), STR_NULL);
}

static bool decode_report(struct command *cmd, struct bytes encoded, struct restore_report *ret)
{
	uint8_t *copy = encoded.len > 0 ? arena_alloc(&cmd->arena, (size_t)encoded.len) : NULL;

	return copy && wire_decode(&wire_restore_report, 0, memcpy(copy, encoded.p, (size_t)encoded.len),
				   (size_t)encoded.len, &cmd->arena, ret) == OK;
}

static json_t *text_json(struct str text)
{
	return text.len > 0 ? str_to_json(text) : json_null();
}

static json_t *time_json(int64_t ms)
{
	return ms > 0 ? json_integer(ms) : json_null();
}

static int64_t point_ms(const struct restore_operation *op)
{
	return backup_name_time_ms((struct tier_name){ (uint64_t)op->point_sequence, (uint64_t)op->point_random });
}

static json_t *operation_json(const struct restore_operation *op)
{
	return json_pack("{so ss so so so so so sb sI so so so}", "id", backup_id_json(&op->id), "state",
			 restore_state_name(op), "topic", text_json(op->topic), "name", text_json(op->name), "kept_as",
			 text_json(op->kept_name), "time_option", text_json(op->time_option), "point_ms",
			 time_json(point_ms(op)), "is_undo", op->is_undo, "began_ms", (json_int_t)op->began_ms,
			 "ended_ms", time_json(op->ended_ms), "progress", text_json(op->progress), "error",
			 text_json(op->error));
}

/* ---- before ---- */

static const struct restore_report_topic *find_selected(const struct restore_report *report)
{
	static const struct restore_report_topic none;

	for (int32_t i = 0; i < report->topics_n; i++)
		if (report->topics[i].is_selected)
			return &report->topics[i];
	return &none;
}

struct present_size {			/* both -1: not known */
	int64_t offsets, records;
};

static struct present_size add_sizes(const struct listed_offset *starts, const struct listed_offset *ends, size_t n)
{
	struct present_size size = { 0, 0 };

	for (size_t i = 0; i < n; i++) {
		if (starts[i].offset < 0 || ends[i].offset < 0)
			return (struct present_size){ -1, -1 };
		size.offsets += ends[i].offset - starts[i].offset;
		size.records += offset_gaps_count_records(&ends[i].gaps, starts[i].offset, ends[i].offset);
	}
	return size;
}

static struct present_size measure_present_topic(struct kc *k, const char *topic)
{
	struct metadata_response m;

	if (kc_metadata(k, topic, &m) != OK || m.topics_n != 1 || m.topics[0].error_code != KAFKA_NONE)
		return (struct present_size){ -1, -1 };
	size_t n = (size_t)m.topics[0].partitions_n;
	struct listed_offset *starts = admin_command_alloc(k, 2 * n, sizeof *starts), *ends = starts + n;

	for (size_t i = 0; i < n; i++)
		starts[i] = ends[i] = (struct listed_offset){ topic, m.topics[0].partitions[i].partition_index,
							      .leader = m.topics[0].partitions[i].leader_id };
	kc_limit_wait(k, LEADER_WAIT_MS);
	route_list_offsets(k, starts, n, ROUTE_EARLIEST, false);
	route_list_offsets(k, ends, n, ROUTE_LATEST, true);
	kc_limit_wait(k, 0);
	return add_sizes(starts, ends, n);
}

static void print_take_back(const struct command *cmd)
{
	const char *name = cmd->request.name.p;
	/* A replaced restore of release 0.6.0 has removed the topic already. */
	int64_t records = cmd->op.has_changed ? -1 : measure_present_topic(cmd->k, name).records;
	char size[64] = "";

	if (records >= 0)
		snprintf(size, sizeof size, ", which has up to %lld record%s,",
			 (long long)records, plural_ending(records));
	printable_line(cmd->out, "The current %s%s is kept as %.*s.", name, size, (int)cmd->op.kept_name.len,
		       cmd->op.kept_name.p);
	if (cmd->op.takes_back)
		fputs("It stays in use until the restored topic is complete. Then the two are swapped in one step.\n",
		      cmd->out);
	else
		fputs("This restore was stored by release 0.6.0, so it deletes the topic first, and then restores\n"
		      "both from the backup. Clients cannot use the topic meanwhile.\n",
		      cmd->out);
}

static void print_clients(const struct command *cmd)
{
	const struct restore_report *report = &cmd->preview;
	const char *found = report->clients_n > 0 ? "These are connected now:" : "None is connected now.";

	if (!report->lists_clients) {
		printable_line(cmd->out, "Stop every client of %s first. This cluster's release does not protect "
					 "running clients.",
			       cmd->request.name.p);
		return;
	}
	printable_line(cmd->out, "Every client of %s has to be restarted. %s", cmd->request.name.p, found);
	restore_print_clients(report, cmd->out);
}

static void print_preview(const struct command *cmd)
{
	const struct restore_report *report = &cmd->preview;
	const struct restore_report_topic *topic = find_selected(report);
	const struct start_restore_request *q = &cmd->request;
	char local[BACKUP_TIME_BYTES], utc[BACKUP_TIME_BYTES], age[32];
	bool has_offsets = str_eq(q->name, q->topic) && q->until_ms <= 0;
	int64_t records = backup_count_records(topic);

	fprintf(cmd->out, "The restore point is from %s (%s), %s ago.\n", backup_local_time(report->time_ms, local),
		backup_time(report->time_ms, utc), backup_duration(backup_wall_ms() - report->time_ms, age));
	if (topic->deleted_ms > 0)
		printable_line(cmd->out, "It is the last restore point of %s, which was deleted %s ago.", q->topic.p,
			       backup_duration(backup_wall_ms() - topic->deleted_ms, age));
	printable_line(cmd->out, "Restores up to %lld record%s in %d partition%s of %s, %s.", (long long)records,
		       plural_ending(records), (int)topic->partitions, plural_ending(topic->partitions),
		       q->name.p, has_offsets ? "and the groups' committed offsets" : "without committed offsets");
	if (cmd->op.kept_name.len > 0)
		print_take_back(cmd);
	for (int32_t i = 0; i < report->differences_n; i++)
		suggest_line(cmd->out, "* %.*s", (int)report->differences[i].message.len,
			     report->differences[i].message.p);
	if (cmd->op.kept_name.len > 0)
		print_clients(cmd);
	for (int32_t i = 0; i < report->obstacles_n; i++)
		suggest_line(cmd->out, "! %.*s", (int)report->obstacles[i].message.len,
			     report->obstacles[i].message.p);
	fflush(cmd->out);
}

static int fetch_preview(struct command *cmd, bool reads_offsets)
{
	const struct start_restore_request *q = &cmd->request;
	const struct plan_restore_request request = {
		.topic = q->topic,
		.name = q->name,
		.source_id = q->source_id,
		.at_ms = q->at_ms,
		.until_ms = q->until_ms,
		.is_clone = q->is_clone,
		.means_deleted = !uuid_is_zero(&cmd->op.original_id),
		.reads_offsets = reads_offsets,
		.taken_back = cmd->op.takes_back ? q->name : STR_NULL,
		.kept_name = cmd->op.takes_back ? cmd->op.kept_name : STR(""),
	};
	struct plan_restore_response response;
	int status = backup_call_reader(cmd->k, KAFKA_PLAN_RESTORE, &request, &response, "cannot read the backup");

	if (status != CLI_OK)
		return status;
	if (!decode_report(cmd, response.report, &cmd->preview))
		return backup_print_error(WHAT, STR("the broker's response is malformed"), STR_NULL);
	for (const struct restore_report_fault *f = cmd->preview.faults;
	     f < array_end(cmd->preview.faults, cmd->preview.faults_n); f++)
		printable_line(stderr, "%.*s-%d: %.*s", (int)f->topic.len, f->topic.p, (int)f->partition,
			       (int)f->message.len, f->message.p);
	return CLI_OK;
}

static int confirm_take_back(const struct command *cmd)
{
	if (cmd->op.kept_name.len <= 0 || cli_has(cmd->cli, "yes"))
		return CLI_OK;
	if (isatty(STDIN_FILENO) && cli_confirm("Roll the topic back?"))
		return CLI_OK;
	cli_error("nothing was changed", "the topic exists, and the rollback was not confirmed",
		  "Add --yes to roll it back, or --as NEW to restore a copy under another name.");
	return CLI_FAILED;
}

static int send_request(struct command *cmd, bool validate_only, bool *ret_is_resumed)
{
	struct start_restore_request *q = &cmd->request;
	struct start_restore_response response;
	int16_t code;

	q->validate_only = validate_only;
	int status = call(cmd->k, KAFKA_START_RESTORE, q, &response, &code);

	/* Only now, since that needs the permission to delete it. */
	if (status == CLI_OK && code == KAFKA_TOPIC_ALREADY_EXISTS && validate_only && str_eq(q->name, q->topic)) {
		q->taken_back = q->name;
		status = call(cmd->k, KAFKA_START_RESTORE, q, &response, &code);
	}
	if (status != CLI_OK)
		return status;
	if (code != KAFKA_NONE)
		return print_refusal(WHAT, code, response.error_message);
	*ret_is_resumed = response.is_resumed;
	return keep_operation(cmd, response.operation);
}

/* ---- watching ---- */

static bool was_previewed(const struct command *cmd, struct str message)
{
	for (int32_t i = 0; i < cmd->preview.differences_n; i++)
		if (str_eq(cmd->preview.differences[i].message, message))
			return true;
	return false;
}

static void print_topic_result(const struct command *cmd, const struct restore_report *report)
{
	const struct restore_operation *op = &cmd->op;
	char utc[BACKUP_TIME_BYTES];

	for (const struct restore_report_difference *d = report->differences;
	     d < array_end(report->differences, report->differences_n); d++)
		if (!was_previewed(cmd, d->message))
			suggest_line(stdout, "* %.*s", (int)d->message.len, d->message.p);
	int64_t records = backup_count_records(find_selected(report));

	printable_line(stdout,
		       "%.*s is restored to %s, with up to %lld record%s and the committed offsets of %d group%s.",
		       (int)op->name.len, op->name.p, backup_time(report->time_ms, utc), (long long)records,
		       plural_ending(records), (int)report->groups, plural_ending(report->groups));
	if (op->kept_name.len > 0)
		printable_line(stdout, "Its previous contents are in %.*s. Delete that topic when nobody needs it.",
			       (int)op->kept_name.len, op->kept_name.p);
	restore_print_steps(report);
	if (report->clients_n <= 0)
		return;
	puts("Restart these clients, which were connected when the topics were swapped:");
	restore_print_clients(report, stdout);
}

static int print_result(struct command *cmd)
{
	struct restore_report report;

	if (!decode_report(cmd, cmd->op.report, &report))
		return backup_print_error(WHAT, STR("the broker's response is malformed"), STR_NULL);
	if (cli_json(cmd->cli)) {
		json_t *json = restore_report_json(&report, false);

		json_object_set_new(json, "operation", operation_json(&cmd->op));
		cli_print_json(json, JSON_INDENT(2));
	} else if (is_single(cmd)) {
		print_topic_result(cmd, &report);
	} else {
		restore_print_report(&report, false, false);
	}
	return CLI_OK;
}

static int print_failure(const struct restore_operation *op)
{
	if (op->stage == STAGE_CANCELLED)
		return backup_print_error("the restore was cancelled", STR_NULL, STR_NULL);
	(void)backup_print_error(WHAT, op->error, op->hint);
	if (restore_is_running(op))
		fputs("  The cluster keeps retrying. Use --watch to wait for the restore, or --cancel to cancel it.\n",
		      stderr);
	return CLI_FAILED;
}

/* *ret_is_found: cmd->op is now the operation of the request's name. */
static int fetch_operation(struct command *cmd, bool *ret_is_found)
{
	struct describe_restores_response response;
	int16_t code;
	int status = call(cmd->k, KAFKA_DESCRIBE_RESTORES, &(struct describe_restores_request){ cmd->request.name },
			  &response, &code);

	*ret_is_found = false;
	if (status != CLI_OK)
		return status;
	if (code != KAFKA_NONE)
		return print_refusal("cannot describe the restore", code, response.error_message);
	*ret_is_found = response.operations_n > 0;
	return *ret_is_found ? keep_operation(cmd, response.operations[0]) : CLI_OK;
}

static void show_progress(struct command *cmd)
{
	struct str text = cmd->op.error.len > 0 ? cmd->op.error : cmd->op.progress;
	char line[sizeof cmd->progress.progress];

	if (text.len <= 0)
		return;
	snprintf(line, sizeof line, "%.*s", (int)text.len, text.p);
	backup_show_progress(&cmd->progress, line);
}

/* Follows cmd->op. Exit code 0 is for that very operation, and only once it is done. */
static int watch(struct command *cmd, int32_t known_failures)
{
	const struct uuid id = cmd->op.id;
	const struct restore_operation *op = &cmd->op;
	const int64_t began_ms = op->began_ms;

	for (int stale_polls = 0;; poll(NULL, 0, POLL_MS)) {
		bool is_found;
		int status = fetch_operation(cmd, &is_found);

		if (status != CLI_OK)
			return status;
		if (!is_found || !uuid_eq(&op->id, &id)) {
			if ((!is_found || op->began_ms <= began_ms) && ++stale_polls < STALE_POLLS)
				continue;
			return backup_print_error("the restore was cancelled, or replaced by another request", STR_NULL,
						  STR("`moldau backup restores` shows the current restores."));
		}
		if (op->stage == STAGE_DONE)
			return print_result(cmd);
		if (!restore_is_running(op) ||
		    (op->error.len > 0 && !op->is_transient && op->failures > known_failures))
			return print_failure(op);
		show_progress(cmd);
	}
}

static int follow(struct command *cmd)
{
	if (!cli_has(cmd->cli, "no-wait"))
		return watch(cmd, cmd->op.failures);
	if (cli_json(cmd->cli))
		cli_print_json(json_pack("{so}", "operation", operation_json(&cmd->op)), JSON_INDENT(2));
	else
		suggest_line(stdout, "--watch waits for the restore, and `moldau backup restores` shows its progress.");
	return CLI_OK;
}

/* ---- what the options ask for ---- */

static int run_watch(struct command *cmd)
{
	bool is_found;
	int status = fetch_operation(cmd, &is_found);

	if (status != CLI_OK)
		return status;
	if (!is_found)
		return backup_print_error("there is no such restore", STR_NULL,
					  STR("`moldau backup restores` lists running and recent restores."));
	return watch(cmd, 0);
}

static int run_cancel(struct command *cmd)
{
	const struct restore_operation *op = &cmd->op;
	struct cancel_restore_response response;
	int16_t code;
	int status = call(cmd->k, KAFKA_CANCEL_RESTORE, &(struct cancel_restore_request){ cmd->request.name },
			  &response, &code);

	if (status == CLI_OK && code != KAFKA_NONE)
		status = print_refusal("cannot cancel the restore", code, response.error_message);
	if (status == CLI_OK)
		status = keep_operation(cmd, response.operation);
	if (status != CLI_OK)
		return status;
	if (restore_is_running(op)) {
		fputs("The restore is cancelled. The topic returns to its previous state.\n", cmd->out);
		fflush(cmd->out);
		return follow(cmd);
	}
	if (cli_json(cmd->cli))
		cli_print_json(json_pack("{so}", "operation", operation_json(op)), JSON_INDENT(2));
	else if (!is_single(cmd))
		puts("The restore is cancelled. Data restored so far is kept, and the same request resumes from "
		     "there.");
	else if (op->report.len > 0)
		puts("The topic was restored already. Its previous contents are now only in the backup.");
	else
		puts("The restore is cancelled.");
	return CLI_OK;
}

static bool is_obstructed(const struct command *cmd)
{
	return cmd->preview.obstacles_n > 0 && !cmd->request.is_forced;
}

static int run_dry(struct command *cmd)
{
	bool is_resumed;
	int status = is_single(cmd) ? send_request(cmd, true, &is_resumed) : CLI_OK;

	/* It shows what another take-back would do. */
	if (status == CLI_OK && is_single(cmd) && cmd->op.stage == STAGE_DONE) {
		cmd->request.replaces_running = true;
		status = send_request(cmd, true, &is_resumed);
	}
	if (status == CLI_OK)
		status = fetch_preview(cmd, true);
	if (status != CLI_OK)
		return status;
	if (cli_json(cmd->cli))
		cli_print_json(restore_report_json(&cmd->preview, true), JSON_INDENT(2));
	else if (is_single(cmd))
		print_preview(cmd);
	else
		restore_print_report(&cmd->preview, false, true);
	if (!cli_json(cmd->cli) && is_single(cmd))
		restore_print_steps(&cmd->preview);
	return cmd->preview.faults_n > 0 || is_obstructed(cmd) ? CLI_FAILED : CLI_OK;
}

/* The request then names the point that was shown. */
static int preview_and_confirm(struct command *cmd)
{
	int status = fetch_preview(cmd, false);

	if (status != CLI_OK)
		return status;
	print_preview(cmd);
	if (cmd->preview.loses_records && !cmd->request.accepts_loss)
		return backup_print_error(WHAT, STR("the topic would lack records that it had at that time"),
					  STR("Choose another restore point, or accept the loss with --accept-loss."));
	if (is_obstructed(cmd))
		return backup_print_error("nothing was changed", cmd->preview.obstacles[0].message,
					  STR(RESTORE_FORCE_HINT));
	cmd->request.point_sequence = cmd->preview.point_sequence;
	cmd->request.point_random = cmd->preview.point_random;
	return confirm_take_back(cmd);
}

static bool is_kept_name_taken(const struct command *cmd)
{
	struct str name = cmd->request.kept_name;

	return name.len > 0 && measure_present_topic(cmd->k, name.p).offsets >= 0;
}

/* cmd->op has ended, and was asked for with the same words. Exit status 0 must not claim a state that has passed. */
static int review_repetition(struct command *cmd, bool *ret_is_resumed)
{
	const struct start_restore_request *q = &cmd->request;
	bool is_fixed = q->time_option.len > 0 && q->at_ms == cmd->op.at_ms && q->until_ms == cmd->op.until_ms;
	struct restore_report report;
	bool is_unchanged = decode_report(cmd, cmd->op.report, &report) &&
			    measure_present_topic(cmd->k, q->name.p).offsets ==
				    find_selected(&report)->offsets + find_selected(&report)->gap_offsets;

	if (is_unchanged && (!is_fixed || is_kept_name_taken(cmd)))
		return CLI_OK;
	if (!is_fixed)
		return backup_print_error("nothing was changed",
					  STR("this restore was carried out before, and the topic has been used since"),
					  STR("--watch shows its result. --replace rolls the topic back again, with "
					      "the relative time counted from now."));
	/* A fixed time means the same point again. Even without new records, the groups may have moved on since. */
	cmd->request.replaces_running = true;
	return send_request(cmd, true, ret_is_resumed);
}

static int run_start(struct command *cmd)
{
	bool is_resumed = false;

	int status = send_request(cmd, true, &is_resumed);

	if (status == CLI_OK && is_resumed && cmd->op.stage == STAGE_DONE)
		status = review_repetition(cmd, &is_resumed);
	if (status != CLI_OK)
		return status;
	/* With its id, the request stays that operation's if it ends meanwhile. */
	if (is_resumed)
		cmd->request.id = cmd->op.id;
	else if (is_single(cmd))
		status = preview_and_confirm(cmd);
	if (status == CLI_OK)
		status = send_request(cmd, false, &is_resumed);
	if (status != CLI_OK)
		return status;
	if (is_resumed && point_ms(&cmd->op) > 0) {
		char local[BACKUP_TIME_BYTES], utc[BACKUP_TIME_BYTES];

		fprintf(cmd->out, "This restore was requested before, and keeps its restore point of %s (%s).\n",
			backup_local_time(point_ms(&cmd->op), local), backup_time(point_ms(&cmd->op), utc));
	}
	if (restore_is_running(&cmd->op))
		fputs("The cluster continues the restore even if this command is interrupted.\n", cmd->out);
	fflush(cmd->out);
	return follow(cmd);
}

static const char *find_usage_error(const struct cli *c)
{
	if (cli_has(c, "watch") + cli_has(c, "cancel") + cli_has(c, "dry-run") > 1)
		return "give only one of --watch, --cancel and --dry-run";
	if (cli_time(c, "at", 1) <= 0)
		return "the time must be after 1970";
	if (cli_has(c, "watch") && (cli_has(c, "at") || cli_has(c, "until")))
		return "--watch does not accept a time; to resume a restore, repeat the request without --watch";
	return NULL;
}

static bool read_request(struct command *cmd, const char *topic)
{
	const struct cli *c = cmd->cli;
	const char *time_option = restore_read_time_option(c, cmd->time_option);

	cmd->request = (struct start_restore_request){
		.topic = str_of(topic ? topic : ""),
		.name = str_of(cli_value(c, "as", topic ? topic : "")),
		.at_ms = cli_time(c, "at", 0),
		.until_ms = cli_time(c, "until", 0),
		.time_option = str_of(time_option ? time_option : ""),
		.is_clone = cli_has(c, "clone"),
		.is_forced = cli_has(c, "force"),
		.accepts_loss = cli_has(c, "accept-loss"),
		.accepts_open_access = cli_has(c, "accept-open-access"),
		.accepts_shorter_retention = cli_has(c, "accept-shorter-retention"),
		.taken_back = STR_NULL,
		.kept_name = str_of(cli_value(c, "keep-as", "")),
		.replaces_running = cli_has(c, "replace"),
		.reviews_repetition = true,
		.offset_bump = backup_read_bump_option(c),
	};
	os_random(&cmd->request.id, sizeof cmd->request.id);
	/* An empty name would mean the whole cluster. */
	if (topic && (cmd->request.topic.len == 0 || cmd->request.name.len == 0)) {
		cli_error("the topic needs a name", NULL, NULL);
		return false;
	}
	return backup_read_source_option(c, &cmd->request.source_id);
}

int restore_by_cluster(const struct cli *c, const char *topic)
{
	struct command cmd = { .cli = c, .out = cli_json(c) ? stderr : stdout };
	int status;

	if (find_usage_error(c)) {
		cli_error(find_usage_error(c), NULL, NULL);
		return CLI_USAGE;
	}
	if (!read_request(&cmd, topic))
		return CLI_USAGE;
	cmd.k = backup_connect(c, &status);
	if (!cmd.k)
		return status;
	arena_init(&cmd.arena, BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
	buf_init(&cmd.op_bytes, META_BACKUP_VALUE_MAX);
	if (cli_has(c, "watch"))
		status = run_watch(&cmd);
	else if (cli_has(c, "cancel"))
		status = run_cancel(&cmd);
	else if (cli_has(c, "dry-run"))
		status = run_dry(&cmd);
	else
		status = run_start(&cmd);
	buf_release(&cmd.op_bytes);
	arena_release(&cmd.arena);
	kc_close(cmd.k);
	return status;
}

/* It connects anew, since only the command's own client id is offered these requests. */
int restore_topic_command(struct kc *k, const struct cli *c)
{
	(void)k;
	return restore_by_cluster(c, c->args[1]);
}

/* ---- the list ---- */

static void add_row(struct cli_table *table, const struct restore_operation *op)
{
	struct str name = op->name.len > 0 ? op->name : STR("(the cluster)");
	struct str detail = op->error.len > 0 ? op->error : op->progress;
	char time[BACKUP_TIME_BYTES], room[32];

	if (detail.len <= 0)
		detail = op->is_undo ? STR("as it was before a cancelled restore") : STR("");
	cli_table_cell(table, "%.*s", (int)name.len, name.p);
	cli_table_cell(table, "%s", restore_state_name(op));
	cli_table_cell(table, "%s", point_ms(op) > 0 ? backup_time(point_ms(op), time) : "-");
	cli_table_cell(table, "%s ago", backup_duration(backup_wall_ms() - op->began_ms, room));
	cli_table_cell(table, "%.*s", (int)detail.len, detail.p);
}

static int by_beginning(const void *a, const void *b)
{
	const struct restore_operation *x = a, *y = b;

	return (x->began_ms > y->began_ms) - (x->began_ms < y->began_ms);
}

static void print_operations(const struct cli *c, const struct describe_restores_response *response)
{
	struct restore_operation *v = mem_alloc(((size_t)response->operations_n + 1) * sizeof *v);
	struct cli_table *table =
		cli_table_new(5, (const char *const[]){ "TOPIC", "STATE", "POINT", "BEGAN", "DETAIL" });
	json_t *list = json_array();
	size_t n = 0;

	for (int32_t i = 0; i < response->operations_n; i++)
		n += restore_decode_operation(response->operations[i], &v[n]);
	qsort(v, n, sizeof *v, by_beginning);
	for (size_t i = 0; i < n; i++) {
		json_array_append_new(list, operation_json(&v[i]));
		add_row(table, &v[i]);
	}
	if (cli_json(c)) {
		cli_print_json(list, JSON_INDENT(2));
		cli_table_free(table);
	} else {
		json_decref(list);
		cli_table_print(table, stdout);
	}
	mem_free(v);
}

int restore_list_operations(const struct cli *c)
{
	struct describe_restores_response response;
	int16_t code;
	int status;
	struct kc *k = backup_connect(c, &status);

	if (!k)
		return status;
	status = call(k, KAFKA_DESCRIBE_RESTORES, &(struct describe_restores_request){ STR_NULL }, &response, &code);
	if (status == CLI_OK && code != KAFKA_NONE)
		status = kc_refused("cannot list the restores", code, response.error_message);
	if (status == CLI_OK)
		print_operations(c, &response);
	kc_close(k);
	return status;
}
