/* main_restore.h - moldau-quorum --restore: a file of `moldau backup metadata` becomes a quorum of one node. */
#ifndef QUORUM_MAIN_RESTORE_H
#define QUORUM_MAIN_RESTORE_H

#include "quorum/node/node.h"

struct loop_os;

/*
 * The node's directory must be empty. OK after a report on stdout, or an error with its reason in why. With only_check,
 * the file is read and nothing is written.
 */
int main_restore(struct loop_os *loop, struct disk *d, const struct node_config *conf, const char *path,
		 bool only_check, char *why, size_t cap);

#endif
