/* command.c - see command.h. */
#include "control/backups/command.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "auth/settings.h"
#include "base/mem.h"
#include "base/properties.h"
#include "control/backups/kept.h"
#include "control/launcher/launcher.h"
#include "control/listeners.h"
#include "control/security/certificates.h"
#include "control/security/credentials.h"
#include "control/tiered_storage.h"
#include "os/disk/file_os.h"
#include "os/disk/fs_os.h"
#include "os/shm_os.h"
#include "os/spawn_os.h"

#define DIRECTORY "restores"
#define PATH_BYTES 80
#define SETTINGS_BYTES_MAX (1u << 20)
#define ARGUMENTS_MAX 20
#define READ_INTERVAL_MS 200
#define DRY_RUNS_MAX 4
#define DRY_RUN_PATIENCE_MS 10000	/* for the next call that asks for it */
#define ERROR_PREFIX "moldau: "
#define EXIT_UNREACHABLE 3

struct restore_command {
	struct restore_command *next;
	struct spawn process;
	struct command_status status;
	char directory[sizeof DIRECTORY + RECORD_UUID_BYTES];
	json_t *dry_run;		/* its request; NULL: it is none */
	uint64_t read_ms, asked_ms;
	bool is_released;
};

static const char *format_path(const struct restore_command *command, const char *name, char ret[PATH_BYTES])
{
	snprintf(ret, PATH_BYTES, "%s/%s", command->directory, name);
	return ret;
}

/* ---- starting ---- */

/* Takes over the settings. */
static bool write_settings(const char *path, json_t *settings)
{
	const char *name;
	struct buf text;
	json_t *value;

	buf_init(&text, SETTINGS_BYTES_MAX);
	json_object_foreach(settings, name, value)
		property_write(&text, name, json_string_value(value));
	buf_u8(&text, 0);
	bool is_written = !text.bad && fs_replace_file(path, (const char *)text.p, 0600) == OK;

	buf_release(&text);
	json_decref(settings);
	return is_written;
}

static json_t *build_store_settings(const struct control *control, const json_t *restore)
{
	json_t *settings = json_copy(tiered_storage_broker_settings(control->tiered_storage));
	const char *key_file = json_is_true(restore_get_without_users(restore)) ? NULL : backups_key_file(control);

	if (key_file)
		json_object_set_new(settings, "backup.secrets.key.file", json_string_nocheck(key_file));
	return settings;
}

/* It logs in as the control plane does, since brokers let nobody else restore another cluster's backup. */
static json_t *build_client_settings(const struct cluster *cluster)
{
	bool encrypts = listeners_encrypt_replication(cluster_get_spec(cluster));
	char *trusted = encrypts ? certificates_issue(cluster->nodes, CERTIFICATE_CLUSTER_CA) : NULL;
	json_t *settings = json_pack("{s:o, s:s, s:s, s:s, s:o, s:s*, s:s*}", "bootstrap.servers",
				     cluster_connect_string(cluster, NODE_BROKER, PORT_REPLICATION),
				     "security.protocol", encrypts ? "SASL_SSL" : "SASL_PLAINTEXT", "sasl.mechanism",
				     sasl_mechanism_name(SASL_BROKER), "sasl.username", "moldau-control",
				     "sasl.password", credentials_format_broker_key(cluster), "ssl.truststore.type",
				     encrypts ? "PEM" : NULL, "ssl.truststore.certificates", trusted);

	mem_free(trusted);
	return settings;
}

/* Whether the cluster's backup retention is the original's or the request's, and not merely the default. */
static bool has_chosen_retention(const struct cluster *cluster, const json_t *restore)
{
	struct uuid id;

	if (spec_json_backup_retention_ms(cluster_get_spec(cluster)))
		return true;
	return uuid_parse(str_of(restore_get_backup_id(restore)), &id) && kept_find_owner(cluster->control, &id);
}

/* argv has n arguments so far. cluster is NULL in a dry run. */
static void add_restore_options(const char **argv, size_t n, const json_t *restore, const struct cluster *cluster)
{
	if (!cluster)
		argv[n++] = "--dry-run";
	if (json_is_true(restore_get_clone(restore)))
		argv[n++] = "--clone";
	else if (json_is_true(restore_get_force(restore)))
		argv[n++] = "--force";
	if (json_is_true(restore_get_accept_loss(restore)))
		argv[n++] = "--accept-loss";
	if (json_is_true(restore_get_accept_open_access(restore)))
		argv[n++] = "--accept-open-access";
	if (json_is_true(record_get(restore, "restoreRevokedAccess")))
		argv[n++] = "--restore-revoked-access";
	if (cluster && has_chosen_retention(cluster, restore))
		argv[n] = "--accept-shorter-retention";
}

/* A new string: where the cluster that makes the backup has its volumes. NULL: there are none to read. */
static json_t *locate_original(const struct control *control, const json_t *restore)
{
	struct launcher *launcher = control->launcher;
	struct uuid id;

	if (!launcher->calls->locate_volumes || !uuid_parse(str_of(restore_get_backup_id(restore)), &id))
		return NULL;
	const struct cluster *original = backups_find_writer(control, &id);

	return original ? launcher->calls->locate_volumes(launcher, original) : NULL;
}

static bool spawn_command(struct restore_command *command, const struct control *control, const json_t *restore,
			  const struct cluster *cluster, const char *volumes)
{
	char store[PATH_BYTES], client[PATH_BYTES], pid[PATH_BYTES], log[PATH_BYTES], from[PATH_BYTES], at[PATH_BYTES];
	bool verifies = !cluster && json_is_true(restore_get_verify(restore));
	const char *argv[ARGUMENTS_MAX] = { control->backup.program, verifies ? "backup" : "restore", from, "--config",
					    format_path(command, "store.conf", store) };
	char bump[PATH_BYTES];
	size_t n = 5;

	snprintf(from, sizeof from, "--from=%s", restore_get_backup_id(restore));
	argv[n++] = cluster ? "--command-config" : "--output";
	argv[n++] = cluster ? format_path(command, "client.conf", client) : "json";
	snprintf(at, sizeof at, "--at=%lld", (long long)restore_get_at_ms(restore));
	if (restore_get_at_ms(restore) > 0)
		argv[n++] = at;
	snprintf(bump, sizeof bump, "--bump-offsets=%lld", (long long)restore_get_bump_offsets(restore));
	if (restore_json_bump_offsets(restore))
		argv[n++] = bump;
	if (volumes) {
		argv[n++] = "--log-dir";
		argv[n++] = volumes;
	}
	if (verifies)
		argv[n] = "verify";
	else
		add_restore_options(argv, n, restore, cluster);
	if (shm_mkdir(command->directory) != OK)
		return false;
	if (!write_settings(store, build_store_settings(control, restore)))
		return false;
	if (cluster && !write_settings(client, build_client_settings(cluster)))
		return false;
	if (fs_replace_file(format_path(command, "log", log), "", 0600) != OK)
		return false;
	const struct spawn_options options = { .argv = argv, .pid_file = format_path(command, "pid", pid),
					       .log_file = log, .dies_with_parent = true };

	return spawn_start(&command->process, &options) == OK;
}

bool command_has_key(const struct control *control, const json_t *restore, char *why)
{
	if (json_is_true(restore_get_without_users(restore)) || !control->backup.key_file || backups_key_file(control))
		return true;
	snprintf(why, CONTROL_WHY_BYTES,
		 "The backup key, %.300s, is missing. Put it back, or restore without users.",
		 control->backup.key_file);
	return false;
}

struct restore_command *command_start(struct control *control, const json_t *restore, const struct cluster *cluster,
				      char *why)
{
	char id[RECORD_UUID_BYTES];

	if (!control->backup.program) {
		snprintf(why, CONTROL_WHY_BYTES, "The program moldau is not installed with moldau-control.");
		return NULL;
	}
	if (!command_has_key(control, restore, why))
		return NULL;
	struct restore_command *command = mem_alloc(sizeof *command);

	record_uuid(id);
	snprintf(command->directory, sizeof command->directory, DIRECTORY "/%s", id);
	json_t *volumes = cluster ? NULL : locate_original(control, restore);
	bool is_spawned = spawn_command(command, control, restore, cluster, json_string_value(volumes));

	json_decref(volumes);
	if (is_spawned) {
		command->next = control->backup.commands;
		return control->backup.commands = command;
	}
	snprintf(why, CONTROL_WHY_BYTES, "moldau restore cannot be started in the data directory: %s.",
		 strerror(errno));
	fs_remove_tree(command->directory);
	mem_free(command);
	return NULL;
}

/* ---- its output ---- */

static void read_last_line(const char *path, char ret[COMMAND_TEXT_BYTES])
{
	char tail[COMMAND_TEXT_BYTES] = "";
	size_t len = fs_read_tail(path, tail, sizeof tail - 1);

	if (len == 0 || tail[len - 1] != '\n')
		return;
	tail[len - 1] = 0;
	const char *line = strrchr(tail, '\n') ? strrchr(tail, '\n') + 1 : tail;

	if (strcmp(line, "}") == 0)	/* the end of a dry run's report */
		return;
	/* A note is no step of the restore, and the backup's description has shown it already. */
	if (strncmp(line, "note: ", strlen("note: ")) != 0)
		snprintf(ret, COMMAND_TEXT_BYTES, "%s", line);
}

static const char *find_line(const char *text, const char *prefix)
{
	while (text && strncmp(text, prefix, strlen(prefix)) != 0)
		text = strchr(text, '\n') ? strchr(text, '\n') + 1 : NULL;
	return text;
}

/* An error has up to three lines: what failed, why, and what to do. */
static void join_error(const char *lines, char ret[COMMAND_TEXT_BYTES])
{
	size_t len = 0;

	for (int i = 0; *lines && len < COMMAND_TEXT_BYTES; i++) {
		int n = (int)strcspn(lines, "\n");

		len += (size_t)snprintf(ret + len, COMMAND_TEXT_BYTES - len, "%s%.*s", i == 0 ? "" : i == 1 ? ": " :
													      ". ",
					n, lines);
		lines += n + (int)strspn(lines + n, "\n ");
	}
}

static void read_result(struct restore_command *command, const char *path)
{
	struct command_status *status = &command->status;
	int exit_code = command->process.exit_code;
	char *output = file_read_text(path, NULL);
	const char *error = find_line(output, ERROR_PREFIX), *report = find_line(output, "{\n");

	status->report = report && command->dry_run ? json_loads(report, JSON_DISABLE_EOF_CHECK, NULL) : NULL;
	if (error)
		join_error(error + strlen(ERROR_PREFIX), status->text);
	else
		snprintf(status->text, sizeof status->text, "moldau restore has ended with %s %d",
			 exit_code < 0 ? "signal" : "status", exit_code < 0 ? command->process.exit_signal : exit_code);
	if (command->dry_run ? status->report != NULL : exit_code == 0)
		status->state = COMMAND_SUCCEEDED;
	else if (exit_code < 0 || exit_code == EXIT_UNREACHABLE || strstr(status->text, "does not respond"))
		status->state = COMMAND_INTERRUPTED;
	else
		status->state = COMMAND_FAILED;
	mem_free(output);
}

const struct command_status *command_poll(struct restore_command *command)
{
	char path[PATH_BYTES];

	format_path(command, "log", path);
	if (command->status.state != COMMAND_RUNNING)
		return &command->status;
	if (!spawn_poll(&command->process)) {
		read_result(command, path);
	} else if (control_now_ms() - command->read_ms >= READ_INTERVAL_MS) {
		command->read_ms = control_now_ms();
		read_last_line(path, command->status.text);
	}
	return &command->status;
}

/* ---- the list ---- */

void command_release(void *command)
{
	struct restore_command *released = command;

	spawn_signal(&released->process, SIGKILL);
	released->is_released = true;
}

const struct command_status *command_poll_dry_run(struct control *control, json_t *restore, char *why)
{
	struct restore_command *found = NULL;
	int n = 0;

	for (struct restore_command *command = control->backup.commands; command; command = command->next) {
		if (command->dry_run && !command->is_released)
			n++;
		if (!command->is_released && json_equal(command->dry_run, restore))
			found = command;
	}
	snprintf(why, CONTROL_WHY_BYTES, "The control plane is already reading %d backups. Try again later.", n);
	if (!found && (n >= DRY_RUNS_MAX || !(found = command_start(control, restore, NULL, why))))
		return NULL;
	found->dry_run = found->dry_run ? found->dry_run : json_incref(restore);
	found->asked_ms = control_now_ms();
	if (command_poll(found)->state != COMMAND_RUNNING)
		command_release(found);
	return &found->status;
}

void commands_collect(struct control *control)
{
	for (struct restore_command **link = &control->backup.commands, *command; (command = *link) != NULL;) {
		if (command->dry_run && control_now_ms() - command->asked_ms > DRY_RUN_PATIENCE_MS)
			command_release(command);
		if (!command->is_released || spawn_poll(&command->process)) {
			link = &command->next;
			continue;
		}
		*link = command->next;
		fs_remove_tree(command->directory);
		json_decref(command->status.report);
		json_decref(command->dry_run);
		mem_free(command);
	}
}

void commands_remove_files(void)
{
	fs_remove_tree(DIRECTORY);
}
