/*
 * command.h - runs `moldau restore`, whose steps block, as a child that dies with this process.
 *
 * Its settings and its output are files in DATA-DIR/restores, which only this user can read.
 */
#ifndef CONTROL_BACKUPS_COMMAND_H
#define CONTROL_BACKUPS_COMMAND_H

#include "control/backups/backups.h"

#define COMMAND_TEXT_BYTES 900

enum command_state {
	COMMAND_RUNNING,
	COMMAND_SUCCEEDED,
	COMMAND_INTERRUPTED,		/* it was killed, or could not reach the cluster */
	COMMAND_FAILED,
};

struct command_status {
	enum command_state state;
	char text[COMMAND_TEXT_BYTES];	/* its last line of progress, or its error */
	json_t *report;			/* what a dry run has printed, or NULL; it belongs to the command */
};

struct restore_command;

/* False: the restore wants the users, and the key file has gone; why says so. */
bool command_has_key(const struct control *control, const json_t *restore, char *why);
/*
 * restore: proto/control/restore.def. With cluster NULL, it is a dry run, or `moldau backup verify` if the request
 * says so. NULL: why has the reason.
 */
struct restore_command *command_start(struct control *control, const json_t *restore, const struct cluster *cluster,
				      char *why);
const struct command_status *command_poll(struct restore_command *command);
/* Kills it if it runs. The pointer must not be used again. */
void command_release(void *command);
/*
 * The dry run for this request, which is started if there is none. One that has ended is forgotten after its status
 * has been returned. NULL: why has the reason.
 */
const struct command_status *command_poll_dry_run(struct control *control, json_t *restore, char *why);

/* Frees the commands that are released, and dry runs that nobody asks for. The reconciler calls this in each pass. */
void commands_collect(struct control *control);
/* At the start: removes the files of an earlier process. */
void commands_remove_files(void);

#endif
