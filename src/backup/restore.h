/*
 * restore.h - the steps of `moldau restore`. It checks the backup before it changes anything, and then only tells the
 * cluster what to do: the leaders download the records. Each step may be repeated.
 */
#ifndef BACKUP_RESTORE_H
#define BACKUP_RESTORE_H

#include "backup/offsets.h"

#define BACKUP_DIFFERENCE_BYTES 600
#define RESTORE_BUMP_DEFAULT 0		/* values of offset_bump */
#define RESTORE_BUMP_NONE (-1)

struct backup_difference {		/* between the point and what the cluster gets */
	const char *kind;		/* stable: scripts use it */
	char text[BACKUP_DIFFERENCE_BYTES];
};

struct backup_target {			/* the cluster; all zero in a dry run */
	bool is_known, enforces_acls, allows_without_acl, accepts_anonymous;
	struct uuid backup_id;
	int32_t brokers;
	int64_t interval_ms, retention_ms;	/* of its own backups */
};

struct backup_restore {			/* zero but for these first members */
	struct backup_source source;
	const char *key;		/* backup.secrets.key; may be NULL */
	const char *topic, *new_name;	/* NULL: the whole cluster; the same name */
	const char *time_option;	/* such as "--at 1h", as it was typed; NULL: there is none */
	bool is_clone, is_forced, accepts_loss, accepts_shorter_retention, accepts_open_access;
	bool restores_revoked;		/* users and ACLs are those of the point, whatever later points say */
	int64_t offset_bump;		/* as in StartRestore */
	struct uuid original_id;	/* not zero: which topic of that name */
	bool means_deleted;		/* or else the last deleted one */
	struct uuid operation_id;	/* not zero: the cluster carries it out (operation.h) */
	bool takes_back;		/* it is built as new_name, and will then be exchanged with the present topic */
	int64_t began_ms;		/* of this run, by the cluster's clock; 0: a command carries it out */
	bool skips_offsets;		/* a preview does without them */

	struct tier_name chosen;	/* the point that the request means; a deleted topic comes from its last one */
	struct tier_name pinned;	/* the point of an earlier run; zero: there was none */
	struct backup_target target;
	struct backup_nodes nodes, users;
	struct backup_offsets offsets;
	uint32_t groups;		/* that have an offset in a selected topic */
	int64_t oldest_left_out, newest_left_out;	/* offsets that --at would bring, and --until does not */
	struct backup_difference *differences;
	uint32_t differences_n;
	struct backup_difference *obstacles;	/* to a take-back that is not forced */
	uint32_t obstacles_n;
	struct restore_report_client *clients;	/* of a take-back, in the source's arena; NULL: not asked */
	int32_t clients_n;
	bool has_more_clients;
	struct buf steps;		/* as in a RestoreReport */
	bool has_begun;			/* an earlier run has begun to restore the whole cluster */
	bool has_shown_differences;
	bool has_changed;		/* this run may have changed the cluster */
	bool was_finished;		/* by an earlier run, so this one has only added the users */
};

/* Selects and surveys. It needs no cluster, and changes nothing. */
bool backup_plan_restore(struct backup_restore *r);
bool backup_restore(struct backup_restore *r);
/* After either. The result points into r and the arena. is_stored: it is cut to the size of a node of the quorum. */
void backup_make_report(const struct backup_restore *r, bool is_stored, struct arena *arena,
			struct restore_report *ret);
/* An upper bound, because transaction markers and compacted records count too. */
static inline int64_t backup_count_records(const struct restore_report_topic *topic)
{
	return topic->offsets - topic->earlier_gap_offsets;
}

void backup_restore_release(struct backup_restore *r);

#endif
