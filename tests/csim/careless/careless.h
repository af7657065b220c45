/*
 * careless.h - an operator on a bad day. The invariant is that the last copy of a committed record goes only where the
 * operator has named that loss; each file says what its action gives up.
 *
 *   careless.c   which seed gets which action, and copies of disks that are put back
 *   unclean.c    unclean elections
 *   second_history.c  two histories that meet
 *   clocks.h     wrong clocks
 */
#ifndef CSIM_CARELESS_H
#define CSIM_CARELESS_H

#include "../world.h"

enum careless_kind {
	CARELESS_NONE,
	CARELESS_RESTORES_QUORUM,	/* with or without --force-new-quorum; gives up metadata, and no record */
	CARELESS_RESTORES_ALL,		/* every directory; gives up what was committed after the copy */
	CARELESS_ELECTS_UNCLEANLY,	/* gives up what the elected replica lacks */
	CARELESS_MIXES_HISTORIES,	/* gives up one of two histories, which must be set aside */
};

struct careless {
	enum careless_kind kind;
	bool metadata_is_stale;		/* the ISRs of world.meta say nothing about the replicas */
	bool has_restored_all;		/* the last restore was of every directory */
	uint32_t quorum_restores;
};

extern struct careless careless;

/* ---- careless.c ---- */

/* After the brokers, before the topics. */
void careless_choose(void);
void careless_choose_topic(struct topic *t);
void careless_start(void);
/* After each change of world.meta; reloaded: it was read from a restored quorum. */
void careless_follow_quorum(bool reloaded);
/* Whether a directory of a topic that the quorum lacks may be there. */
bool careless_explains_leftover(const char *name);
/* At the end of a run: the topics that a restore has lost still have their directories. */
void careless_check_lost_topics(void);
/* During the recovery: follows health's advice for partitions that went offline before any broker had led them. */
void careless_accept_empty_losses(void);
/* Whether there is a copy of its disk from before its last start. The controller cannot recognize a later one. */
bool careless_has_old_directory(const struct broker *b);
void careless_restore_old_directory(struct broker *b);
void careless_copy_disk(struct sim_fs **to, struct sim_fs *from);
/* These two return false if no copy can be taken now. The second restores the quorum from one. */
bool careless_copy_all(void);
bool careless_force_quorum(void);
/* From the last copy. */
void careless_restore_all(void);

/* ---- second_history.c ---- */

void second_history_start(void);
bool second_history_is_under_way(void);
/* Its next step has long waited for whole copies, so the faults pause. */
bool second_history_needs_calm(void);
/* At the end of a run. */
/* In the recovery phase. */
void second_history_repair(void);
void second_history_check(void);

/* ---- unclean.c ---- */

/* No replica counts until the next election, which may give up records. */
void unclean_await_election(struct partition *p);
void unclean_follow_quorum(struct partition *p, const struct meta_part *before, const struct meta_part *now);
/* False: the replica may still have records that an unclean election gave up, so it is not checked. */
bool unclean_replica_counts(struct broker *b, struct partition *p, uint32_t slot, const struct part_view *view);

#endif
