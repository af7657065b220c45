/* remote.h - runs commands as root on a host, by SSH or by the command of --ssh. */
#ifndef TOOLS_HOSTS_REMOTE_H
#define TOOLS_HOSTS_REMOTE_H

#include "common.h"

/* In both, the input is the file `input`, or empty if that is NULL. Both return whether the command has succeeded. */

/* `arguments` follow "moldau hosts". The output goes to the user. */
bool remote_run(const struct cli *c, const char *address, const char *arguments, const char *input);
/* Any command, of words that need no quoting. Its output is followed by a 0. */
bool remote_capture(const struct cli *c, const char *address, const char *command, const char *input,
		    struct bytes *ret_output, const char **ret_errors);

#endif
