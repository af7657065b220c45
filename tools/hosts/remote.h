/* remote.h - runs `moldau hosts` as root on a host, by SSH or by the command of --ssh. */
#ifndef TOOLS_HOSTS_REMOTE_H
#define TOOLS_HOSTS_REMOTE_H

#include "common.h"

/*
 * `arguments` follow "moldau hosts". The input is the file `input`, or empty if that is NULL. The output goes to
 * *ret_output, or to the user if that is NULL. Returns whether it has succeeded.
 */
bool remote_run(const struct cli *c, const char *address, const char *arguments, const char *input,
		struct bytes *ret_output);

#endif
