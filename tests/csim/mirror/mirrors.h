/*
 * mirrors.h - in some seeds the cluster mirrors its own topics under a prefix, so that faults hit source and target.
 *
 *   mirror_admin.c   creates, changes, ends and replaces the mirror; uses its topics and offsets
 *   mirror_checks.c  compares each replica of a mirror topic with the source's history
 */
#ifndef CSIM_MIRRORS_H
#define CSIM_MIRRORS_H

#include "../world.h"

#define MIRROR_NAME "m"
#define MIRROR_PREFIX "m."
#define MIRROR_OWN_PRODUCER 7		/* in the ids of records that are written to a mirror topic */
#define MIRROR_TOMBSTONES_MS 5000	/* a delete.retention.ms with which most copies outlast the faults */

struct copy {				/* of a partition of world.partitions */
	struct uuid id;			/* of its topic; zero: there is none, or that of an earlier source topic */
	char topic[16];
	enum mirror_topic_state state;	/* as the quorum has it */
	bool is_outdated;		/* it has failed, or its source topic is gone: it has to be deleted */
	bool is_protected;		/* it was promoted, and cannot be deleted while its mirror is active */
	int64_t first_offset;		/* nothing below is to be copied */
	int64_t high_watermark;		/* the highest of any replica */
	int64_t copied_end;		/* below it, the committed log is the source's */
	int64_t promised_end;		/* what the source had when a promotion without force was asked for */
	int64_t floor;			/* after a forced promotion; otherwise 0 */
	int32_t promoted_epoch;
	bool was_written;		/* a record of its own was acknowledged */
	bool has_open_transaction;	/* on the leader that was inspected last */
	bool is_adopting;
	bool had_own_records, was_approved;	/* acknowledged before the adoption; the administrator gave them up */
	bool parts_after_own_records;	/* they had expired before the adoption */
	uint32_t adoptions;		/* that have begun */
	int32_t adoption_epoch;		/* with which the last one began; 0: a leader has led in it since */
	int64_t parting;
	int32_t rejoined_epoch;		/* with which the last adoption ended; 0: there was none */
	struct {
		uint64_t generation;
		int64_t verified;
	} replicas[BROKERS_MAX];
};

struct mirror_world {
	bool is_used;
	bool is_stopping;		/* the mirror as a whole, as the quorum has it */
	bool is_second;			/* the first mirror is gone, and another adopts its topics */
	bool is_selecting;		/* that one has not adopted all that it can */
	struct copy copies[PARTITIONS_MAX];
};

extern struct mirror_world mirrors;

/* ---- mirror_admin.c ---- */

/* It draws no number from the simulator, so that seeds without a mirror are as they would be without this. */
void mirrors_choose(uint64_t seed);
/* For the brokers. */
const char *mirrors_settings(void);
void mirrors_choose_topic(struct topic *t);
void mirrors_start(void);
/* In the last phase, once the source's clients have finished. NULL when the mirror has ended as it should. */
const char *mirrors_unfinished(void);

/* ---- mirror_checks.c ---- */

/* After each change of world.meta. */
void mirrors_follow_quorum(void);
/* The broker's partition table is attached. */
void mirrors_inspect(struct broker *b);
/* NULL when the replicas of each copy are equal, without an open transaction, and have what a promotion promised. */
const char *mirrors_check_promoted(void);
/* Of a copy that has all of a compacted source. */
void mirrors_check_last_values(void);

#endif
