/* main_alone.h - moldau-quorum --force-new-quorum: a quorum whose majority is lost for good goes on with one node. */
#ifndef QUORUM_MAIN_ALONE_H
#define QUORUM_MAIN_ALONE_H

#include "quorum/node/node.h"

struct loop_os;

/*
 * The node of conf->dir, which must not run, becomes the only member of its quorum, with all that its log has; the
 * next start finds it so. OK: said on stdout what it has and what to do next. Refused, with words why: another member
 * answers at its address (E_EXIST), the folder holds no member (E_NOENT), and what refuses a start. only_check: the
 * members stay as they are.
 */
int main_alone(struct loop_os *os_loop, struct disk *d, const struct node_config *conf, bool only_check, char *why,
	       size_t cap);

#endif
