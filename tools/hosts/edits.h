/*
 * edits.h - brings what was edited on the hosts into the directory, so that their successors have it too.
 *
 * An edit is a difference between a host's file and that of its last archive. It conflicts if the directory has since
 * given the same setting, or the same other file, a third value.
 */
#ifndef TOOLS_HOSTS_EDITS_H
#define TOOLS_HOSTS_EDITS_H

#include "survey.h"

/*
 * Changes the hosts' files in the directory, and says what it takes. It names all conflicts, and then ends the program.
 * For the settings and files in `overwritten`, the directory's value wins a conflict.
 */
void edits_take(const struct directory *d, const struct survey *survey, const struct hosts_names *overwritten);

#endif
