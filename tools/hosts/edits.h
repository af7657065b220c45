/*
 * edits.h - brings what was edited on the hosts into the directory, so that their successors have it too.
 *
 * An edit is a difference between a host's file and that of its last archive. It conflicts if the directory has since
 * given the same setting, or the same other file, a third value. A setting that was taken follows the host if it is
 * edited again or undone there.
 */
#ifndef TOOLS_HOSTS_EDITS_H
#define TOOLS_HOSTS_EDITS_H

#include "survey.h"

#define EDITS_LAST_READ ".last-read"	/* in the directory: the hosts' settings, as they last sent them */

/*
 * Changes the hosts' files in the directory, and says what it takes. It names all conflicts, and then ends the program.
 * For the settings and files in `overwritten`, the directory's value wins a conflict.
 */
void edits_take(const struct directory *d, const struct survey *survey, const struct hosts_names *overwritten);
/* For a caller that has taken the hosts' whole files instead. */
void edits_remember(const struct directory *d, const struct survey *survey);

#endif
