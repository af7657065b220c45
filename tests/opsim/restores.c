/* restores.c - restores of the whole cluster from a backup. The operation is the real one, and its child a model. */
#include <stdio.h>

#include "control/backups/command.h"
#include "control/operations/restore.h"
#include "control/operations/update.h"
#include "world.h"

struct restore_command {
	uint64_t end_ms;
	enum command_state outcome;
	struct command_status status;
};

/* As the API does when it resumes a restore. */
void restores_begin(void)
{
	if (!w.cluster || !cluster_is_in_state(w.cluster, "ACTIVE") || update_find_running(w.cluster))
		return;
	note("operator: restores the cluster from a backup");
	count(C_CLUSTER_RESTORE);
	cluster_put_restore(w.cluster, json_pack("{s:s, s:b}", "backupId", "", "clone", true));
	cluster_save(w.cluster);
	operation_begin(w.cluster, &operation_restore_backup, NULL);
}

struct restore_command *command_start(struct control *control, const json_t *restore, const struct cluster *cluster,
				      char *why)
{
	struct restore_command *command = mem_alloc(sizeof *command);

	(void)control, (void)cluster;
	if (w.has_backup)
		backups_note_command(restore);
	why[0] = 0;
	command->end_ms = w.now_ms + random_between(SECOND, 40 * SECOND);
	command->outcome = COMMAND_SUCCEEDED;
	if (random_percent(30))
		command->outcome = random_percent(50) ? COMMAND_INTERRUPTED : COMMAND_FAILED;
	return command;
}

const struct command_status *command_poll(struct restore_command *command)
{
	command->status.state = w.now_ms < command->end_ms ? COMMAND_RUNNING : command->outcome;
	snprintf(command->status.text, sizeof command->status.text, "the model of a restore");
	if (w.has_backup)
		backups_note_poll(command->status.state == COMMAND_SUCCEEDED);
	return &command->status;
}

void command_release(void *command)
{
	mem_free(command);
}
