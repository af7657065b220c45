/*
 * identity_os.h - how a node tells its first start from a volume that is not mounted. It records the id of its data
 * directory outside of it, in the directory that IDENTITY_VARIABLE names, and then starts on no other.
 *
 * The record's name is the path of the data directory with dashes for slashes. Without the variable nothing is checked
 * or recorded.
 */
#ifndef OS_IDENTITY_OS_H
#define OS_IDENTITY_OS_H

#include <limits.h>

#include "os/preflight_os.h"

#define IDENTITY_VARIABLE "MOLDAU_IDENTITY_DIR"
#define IDENTITY_FOUNDED_VARIABLE "MOLDAU_FOUNDED_FILE"

enum identity_kind { IDENTITY_BROKER, IDENTITY_QUORUM };

/* The path of the record of a data directory, below `parent`. False: that is NULL or empty, or too long. */
bool identity_locate(const char *parent, const char *directory, char ret[PATH_MAX]);
/* Fails if an id is recorded for the path, and the directory has none or another one. */
void identity_check(struct preflight *p, enum identity_kind kind, const char *directory);
/* True: an id is recorded for the path, in the file `ret`. */
bool identity_find(enum identity_kind kind, const char *directory, char ret[PATH_MAX]);
/* Whether this id is recorded for any path. */
bool identity_was_used_here(enum identity_kind kind, const char *id);
/* Records the directory's id durably, unless one is recorded or it has none yet. A failure is logged. */
void identity_record(enum identity_kind kind, const char *directory);
/*
 * For a node whose own directories all come and go with its volume, as in a pod: whoever runs it creates the file that
 * IDENTITY_FOUNDED_VARIABLE names once its quorum exists. Returns why it may not found one, or NULL.
 */
const char *identity_forbids_founding(void);

#endif
