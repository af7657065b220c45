/* topic_move.h - `moldau topics move`: gives one partition other replicas or another leader. */
#ifndef TOOLS_TOPIC_MOVE_H
#define TOOLS_TOPIC_MOVE_H

#include "tools/kclient.h"

/* Returns the exit status. */
int topic_move(struct kc *k, const struct cli *c);

#endif
