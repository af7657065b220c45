/* apply.h - gives all hosts what their directory has. */
#ifndef TOOLS_HOSTS_ROLLOUT_APPLY_H
#define TOOLS_HOSTS_ROLLOUT_APPLY_H

#include "tools/hosts/directory.h"

/* For `apply` and the option --apply. It prints the result and returns CLI_OK, or ends the program. */
int apply_directory(const struct directory *d);

#endif
