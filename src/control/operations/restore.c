/* restore.c - see restore.h. */
#include "control/operations/restore.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "control/backups/command.h"
#include "control/backups/kept.h"
#include "control/configuration_layer.h"
#include "control/feature_level.h"
#include "control/security/credentials.h"
#include "meta/level.h"

#define RESTARTS_MAX 5			/* of a command that was interrupted */

struct attempt {
	struct restore_command *command;
	char progress[COMMAND_TEXT_BYTES];
};

static void release_attempt(void *state)
{
	command_release(((struct attempt *)state)->command);
	mem_free(state);
}

/* Topics get no more replicas than there are brokers, so all of them must serve. */
static bool is_ready(struct operation *op)
{
	const struct meta *meta = step_need_metadata(op);

	if (!meta)
		return false;
	step_set_detail(op, "waiting for the brokers");
	for (const struct node *node = op->cluster->nodes; node; node = node->next)
		if (node->kind == NODE_BROKER && !node->serving)
			return false;
	feature_level_finalize(op->cluster);
	return meta_level(meta) == META_LEVEL_NEWEST && credentials_are_current(op->cluster) &&
	       configuration_layer_is_closed(meta) == backups_is_closed(op->cluster);
}

static enum step_result start_attempt(struct operation *op)
{
	struct cluster *cluster = op->cluster;
	char why[CONTROL_WHY_BYTES];

	if (!is_ready(op))
		return STEP_WAIT;
	struct restore_command *command = command_start(cluster->control, cluster_get_restore(cluster), cluster, why);

	if (!command)
		return step_fail(op, "RESTORE_FAILED", "%s", why);
	op->state = mem_alloc(sizeof(struct attempt));
	op->release_state = release_attempt;
	((struct attempt *)op->state)->command = command;
	step_set_detail(op, "reading the backup");
	return STEP_WAIT;
}

static enum step_result restore_backup(struct operation *op)
{
	json_t *restore = cluster_get_restore(op->cluster);
	struct attempt *attempt = op->state;

	if (!attempt)
		return start_attempt(op);
	const struct command_status *status = command_poll(attempt->command);

	if (status->state == COMMAND_SUCCEEDED) {
		step_set_detail(op, "transactions that were open are aborted");
		credentials_note_change(op->cluster->control);
		return STEP_DONE;
	}
	if (status->state == COMMAND_INTERRUPTED && restore_get_restarts(restore) < RESTARTS_MAX) {
		restore_put_restarts(restore, json_integer(restore_get_restarts(restore) + 1));
		cluster_save(op->cluster);
		operation_release_state(op);
		return STEP_WAIT;
	}
	if (status->state != COMMAND_RUNNING)
		return step_fail(op, "RESTORE_FAILED", "%s", status->text);
	if (strcmp(status->text, attempt->progress) != 0) {
		snprintf(attempt->progress, sizeof attempt->progress, "%s", status->text);
		step_set_detail(op, "%s", status->text);
		step_restart_clock(op);
	}
	return STEP_WAIT;
}

/* The backup may have users whose secrets this cluster does not have. They are removed before they can log in. */
static enum step_result admit_clients(struct operation *op)
{
	if (backups_is_closed(op->cluster) && !credentials_are_current(op->cluster))
		return STEP_WAIT;
	if (restore_drop_is_closed(cluster_get_restore(op->cluster)) == 0)
		cluster_save(op->cluster);
	const struct meta *meta = step_need_metadata(op);

	return meta && !configuration_layer_is_closed(meta) ? STEP_DONE : STEP_WAIT;
}

/* What has been restored stays. */
static enum step_result give_up(struct operation *op)
{
	return step_fail(op, operation_get_rollback_code(op), "%s", operation_get_rollback(op));
}

static void end_restore(struct operation *op, bool succeeded)
{
	struct cluster *cluster = op->cluster;
	json_t *restore = cluster_get_restore(cluster);
	struct uuid id;

	if (!succeeded) {
		restore_put_error(restore, json_incref(operation_json_error_message(op)));
		cluster_save(cluster);
		return;
	}
	if (!json_is_true(restore_get_clone(restore)) && uuid_parse(str_of(restore_get_backup_id(restore)), &id)) {
		cluster_put_backup_id(cluster, backups_format_id(&id));
		kept_forget(cluster->control, &id);
	}
	cluster_drop_restore(cluster);
	cluster_advance_version(cluster);
}

/* AWS clients wait for a cluster while it is CREATING. */
const struct operation_type operation_restore_backup = {
	.name = "RESTORE_BACKUP",
	.state_prefix = "UPDATE",
	.cluster_state = "CREATING",
	.undo = give_up,
	.on_end = end_restore,
	.steps = (const struct step[]){
		{ "RESTORE", restore_backup, STEP_LONG_TIMEOUT_S },
		{ "ADMIT_CLIENTS", admit_clients, STEP_TIMEOUT_S },
		{ 0 },
	},
};
