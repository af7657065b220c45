/*
 * plan.h - the decisions of healing, as pure functions of what was observed.
 *
 * Invariants:
 *   HEAL-1  A broker's working volume is given up only if each of its partitions has a leader elsewhere, and only
 *           while no other broker is filling a new volume. A quorum node waits only for other quorum nodes.
 *           A partition with one replica does not tie it to a lost machine, whose volume is then kept (LOST-4).
 *   HEAL-2  A node gets a new volume only while a majority of the quorum serves without it.
 *   HEAL-3  A volume on which the node has never served is not replaced for its failures: another would not help.
 *   HEAL-4  A volume is replaced for being slow or failing only while most other brokers' disks are well, and each of
 *           its partitions keeps min.insync.replicas, or else all its other replicas, in sync.
 *   HEAL-5  A volume is not replaced for failures with settings that an update is trying.
 *   HEAL-6  A volume that is being deleted works until its node is stopped, so HEAL-1 and HEAL-2 hold for it too. A
 *           node that is well is stopped for it only while all others are in sync, and none of its partitions needs it.
 *   HEAL-7  They also hold for a volume that was deleted while its node was stopped. Until then the node stays down.
 *   HEAL-8  A broker that works is not stopped on the word of metadata that is known to be behind.
 */
#ifndef CONTROL_OPERATIONS_PLAN_H
#define CONTROL_OPERATIONS_PLAN_H

#include <stdbool.h>
#include <stdint.h>

#include "control/launcher/launcher.h"
#include "meta/state.h"

#define PLAN_FAILED_STARTS_MAX 5	/* this many in a row are blamed on the volume */
#define PLAN_NAMES_BYTES 400

/* The partitions that have a replica on one broker. */
struct replica_summary {
	int total;
	int lagging;			/* they have a leader, and this broker is not in their ISR */
	int offline;			/* they have no leader */
	int offline_single;		/* of those, they have one replica; not_elsewhere and needed count them too */
	int left_behind;		/* of those, their copy is not on the volume with which it last registered */
	int not_elsewhere;		/* no other live broker leads them */
	int sole_in_sync;		/* they have other replicas, but this broker is the whole ISR */
	int needed;			/* they would lack in-sync replicas without it; see HEAL-4 */
};

struct volume_facts {
	enum volume_state state;
	bool has_served;		/* the node has served from this volume */
	int failed_starts;
	bool has_new_settings;
	bool is_back;			/* its launcher has restarted the broker, and it is registered */
	bool has_bad_disk;		/* the healing began with PLAN_DISK_REPLACE */
	bool is_stranded;		/* lost_machine_may_replace() */
	bool has_majority;		/* of the quorum, without this node; for a broker the metadata is known too */
	bool another_is_filling;
	int partitions_not_elsewhere;	/* 0 for a quorum node */
	int partitions_offline_single;	/* of those */
};

enum volume_plan { PLAN_KEEP_VOLUME, PLAN_NEW_VOLUME, PLAN_WAIT_FOR_MAJORITY, PLAN_WAIT_FOR_COPIES };

enum disk_plan {
	PLAN_DISK_WAIT,			/* the disk is well, or has not been slow for long */
	PLAN_DISK_SHARED,		/* the trouble is not this broker's alone */
	PLAN_DISK_NEEDED,
	PLAN_DISK_REPLACED_BEFORE,
	PLAN_DISK_REPLACE,
};

struct replica_summary plan_summarize_replicas(const struct meta *meta, int32_t broker_id);
/*
 * Counts the partitions that no live broker leads, and lists the first of them: "a-0, b-3 and 7 more". With
 * above_id > 0, only those that have a replica on a broker with a higher id.
 */
int plan_name_offline(const struct meta *meta, int32_t above_id, char ret[PLAN_NAMES_BYTES]);
/*
 * Why the metadata's picture of this node cannot be relied on, as the rest of a sentence that begins with its name.
 * NULL: nothing speaks against it.
 */
const char *plan_doubt_metadata(const struct meta *meta, const struct node *node, uint64_t now_ms);
/* Whether a new volume could cost the last copy of a partition. */
bool plan_risks_last_copy(const struct volume_facts *facts);
enum volume_plan plan_volume(const struct volume_facts *facts);
enum disk_plan plan_disk(const struct meta *meta, int32_t broker_id, bool replaced_lately);
/* LOST-3 of lost_machine.h. */
bool plan_are_many_machines(size_t missing, size_t all);
/* The delay before a node is started after its n-th failure in a row. is_needed: clients are waiting for it. */
uint64_t plan_backoff_ms(int failures, bool is_needed);

#endif
