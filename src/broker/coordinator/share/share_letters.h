/*
 * share_letters.h - dead letters of share groups [KIP-1191] in the groups process.
 *
 * A record that is rejected or reaches the delivery limit becomes Archiving (group/share_window.h). Its partition's
 * leader writes the letter as a client of the cluster, with Fetch and Produce, and then archives the record.
 *
 * Invariants:
 *   SHARE-11 A record leaves Archiving only when the dead-letter topic has confirmed its letter with acks=all, or when
 *            the group no longer names such a topic. A failure between the two writes repeats the letter.
 *   SHARE-12 A letter is written only after the record's state Archiving is durable. Otherwise the record could be
 *            delivered again after a failover, and be accepted although it has a letter.
 *   SHARE-13 A record is copied, and the topic is created, only if the authors of the group's settings may do that
 *            themselves (meta/dead_letters.h).
 */
#ifndef BROKER_COORDINATOR_SHARE_SHARE_LETTERS_H
#define BROKER_COORDINATOR_SHARE_SHARE_LETTERS_H

#include "base/text.h"
#include "broker/coordinator/groups.h"
#include "meta/dead_letters.h"

/* ---- letter_target.c ---- */

enum letter_target {
	TARGET_READY,
	TARGET_TO_CREATE,		/* the topic is missing, and may be created */
	TARGET_REFUSED,			/* until somebody changes a setting or the topic */
};

/* False if an administrator has lowered share.version. */
bool letters_are_supported(const struct gproc *p);
/* Sets *ret for TARGET_READY, and appends the reason to `why` for TARGET_REFUSED. */
enum letter_target letter_target_find(struct gproc *p, const struct image_dead_letters *conf, struct image_topic *ret,
				      struct text *why);
/* SHARE-13 */
bool letters_may_copy(struct gproc *p, const struct image_dead_letters *conf, struct str source);

/* ---- letter_writer.c ---- */

/* Has the partition's letters written in the next turn, if some are due. */
void share_letters_queue(struct share_partition *sp);
void share_letters_run(struct gproc *p);
/* Retries the partition's letters, and reports them if they keep failing. */
void share_letters_tick(struct share_partition *sp);
void share_letters_stop(struct gproc *p);

/* ---- letter_reminder.c ---- */

/* In the coordinators of groups with a dead-letter topic: has leaders write the letters that nobody works on. */
void letter_reminders_tick(struct gproc *p);

#endif
