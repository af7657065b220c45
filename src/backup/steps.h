/* steps.h - what the files of a restore share. A call that returns false has set the source's error. */
#ifndef BACKUP_STEPS_H
#define BACKUP_STEPS_H

#include "backup/restore.h"
#include "meta/backups.h"

#define RETRY_MS 200
#define RETRY_FOR_MS 60000	/* a time and not a count, since each call may have its own retries */

static inline bool is_restored(const struct source_topic *t)
{
	return t->is_selected && !meta_topic_internal(t->stored.name);
}

/* The name under which a single topic is created. */
static inline struct str restore_new_name(const struct backup_restore *r)
{
	return str_of(r->new_name ? r->new_name : r->topic);
}

/* ---- plan.c ---- */

/* Of several with that name, the one that existed at until_ms, or else the last. NULL: there is none. */
struct source_topic *restore_find_topic(const struct backup_source *s, struct str name);
/* The topic that a plan for a single topic has selected. */
struct source_topic *restore_selected_topic(const struct backup_restore *r);
/* Keeps the offsets of the restored partitions, none of them past the end. Returns the number of their groups. */
uint32_t restore_fit_offsets(struct backup_restore *r);
/* Plans, and fails if that would lose what the options do not give up. */
bool restore_plan_and_check(struct backup_restore *r);

/* ---- restore.c ---- */

void restore_note_target(struct backup_restore *r, const struct describe_backup_response *state);
/* Waits for the last point of every deleted topic of that name, for up to two minutes. */
bool restore_await_last_point(struct backup_source *s, const char *topic);
bool restore_create_topic(struct backup_restore *r, const struct source_topic *t);
/* Gives the single topic its ACLs and offsets, and then waits as restore_await_topic() does. */
bool restore_fill_topic(struct backup_restore *r);

/* ---- result.c ---- */

bool restore_commit_offsets(struct backup_restore *r);
/* BACKUP-19: lets consumers fetch the offsets that were committed, although the downloads go on. */
bool restore_release_positions(struct backup_restore *r);
/* Fails unless the cluster is restoring the single topic to the ends of this plan. */
bool restore_check_topic(struct backup_restore *r, struct uuid *ret_id);
/* Waits until the topic's leaders have the plan's ends, and then compares the groups' offsets with the plan. */
bool restore_await_topic(struct backup_restore *r);
bool restore_release_topic(struct backup_source *s, struct str name);
/* For the whole cluster: releases each topic when it is whole, and fails if one has gone instead. */
bool restore_release_topics(struct backup_restore *r);

/* ---- requests.c ---- */

/* The request is worth repeating. */
bool restore_is_passing(int16_t code);
/* Until when a request that begins now is repeated, and whether that time is over. */
int64_t restore_retry_end_ms(const struct backup_source *s);
bool restore_is_late(const struct backup_source *s, int64_t end_ms);
bool restore_fail_call(struct backup_source *s, struct str subject, int err, int16_t code, struct str message);
bool restore_describe(struct backup_source *s, bool is_current, struct describe_backup_response *ret);
bool restore_send_step(struct backup_source *s, const struct restore_backup_request *request);
/* The offsets of one group, each with its source. name: of their only topic in the cluster; null: as in the backup. */
bool restore_commit_group(struct backup_source *s, const struct backup_offset *v, size_t n, struct str name);
/* Fails unless the consumer group has these offsets, which are of one topic, or others within the restored records. */
bool restore_compare_group(struct backup_source *s, const struct backup_offset *v, size_t n, struct str name);

/* ---- access.c ---- */

/* For a single topic that exists in the cluster, and is not released yet. */
bool restore_topic_acls(struct backup_restore *r, const struct source_topic *topic);
/* Adds the differences that restore_topic_acls() would, and changes no ACL. */
bool restore_preview_acls(struct backup_restore *r, const struct source_topic *topic);
/* For the whole cluster: takes out of r->users and r->nodes what a later point has revoked, and adds differences. */
bool restore_omit_revoked(struct backup_restore *r);

/* How the cluster would give clients more access than the original did. */
enum restore_opening {
	OPENING_NONE,
	OPENING_NO_AUTHENTICATION,
	OPENING_NO_AUTHORIZER,
	OPENING_ALLOWS_WITHOUT_ACL,
};

enum restore_opening restore_find_opening(struct backup_restore *r);
/* Fails if there is an opening that the request does not accept. */
bool restore_check_access(struct backup_restore *r);

/* ---- present.c: for a take-back ---- */

struct present_topic {			/* in the source's arena */
	struct uuid id;			/* zero: there is none */
	int32_t *brokers, brokers_n;	/* all that run */
	struct present_replica {
		int32_t partition, broker;
	} * replicas;
	int32_t replicas_n, partitions;
	bool is_restored;		/* by its origin; false: it is not, or that is not known */
	struct present_leader {
		int32_t partition, broker, epoch;
	} * leaders;			/* one for each partition; its broker may be -1, or down */
};

bool restore_find_present(struct backup_restore *r, struct present_topic *ret);
/* Adds the differences between the present topic and the one that takes its place. */
bool restore_compare_present(struct backup_restore *r, const struct present_topic *present);
/* Adds an obstacle if neither the present cleanup policy nor that of the point is safe. */
bool restore_check_policy(struct backup_restore *r, const struct present_topic *present);
/* Adds an obstacle for the first broker that lacks room for the restored topic. */
bool restore_measure_room(struct backup_restore *r, const struct present_topic *present);

/* ---- users.c: for a take-back ---- */

/* Adds obstacles for the members of groups, and for open transactions. */
bool restore_collect_users(struct backup_restore *r, const struct present_topic *present);
/* BACKUP-17, once the topic is closing: waits until nobody is left who would mix the two topics up. */
bool restore_await_closing(struct backup_restore *r);

/* ---- clients.c: for a take-back ---- */

/* Fills r->clients. A broker that does not respond leaves the list incomplete. */
void restore_list_clients(struct backup_restore *r, const struct present_topic *present);
/* Adds a difference if some of those fail until they are restarted. */
void restore_warn_of_clients(struct backup_restore *r);

/* ---- gaps.c: docs/internals/offset-floors.md. The first three raise `reached` of the topics. ---- */

/* From the backup's later points, unless the topic is a copy, or the whole cluster is to get no gap. */
void restore_find_later_ends(struct backup_restore *r);
/* From the present topic's leaders. */
bool restore_find_present_ends(struct backup_restore *r, const struct present_topic *present);
/* For those of its partitions that are offline, from the groups. */
void restore_find_offline_ends(struct backup_restore *r, const struct present_topic *present);
/* Gives the restored topics their floors, and adds the differences. */
bool restore_raise_floors(struct backup_restore *r);
int32_t restore_count_offline(const struct present_topic *present);
/* 0: the partition needs no gap. It may be one that the point lacks. */
int64_t restore_gap_end(const struct source_topic *t, int32_t partition);
int64_t restore_count_gap(const struct source_topic *t);

/* ---- follow_up.c: both add to r->steps ---- */

/* For the applications that read the single topic. r->offsets must still have those of all topics. */
void restore_advise_applications(struct backup_restore *r);
/* For the records of a topic that was created in the place of the deleted one. */
void restore_advise_copy(struct backup_restore *r, const struct present_topic *present);

/* ---- resume.c ---- */

struct str restore_time_option(const struct backup_restore *r);
/* Both set r->pinned to the point of an earlier run, and fail if this run asks for another. */
bool restore_resume_cluster(struct backup_restore *r, const struct describe_backup_response *state);
bool restore_resume_topic(struct backup_restore *r);

/* ---- until.c ---- */

/* If the topic that had the name at until_ms has been taken back since, the plan calls it by that name again. */
void restore_undo_exchange(struct backup_restore *r);
/* Whether a point is missing between `then` and the next one that the store lists. */
bool restore_misses_point(struct tier_name then, const struct backup_snapshot *next);
/* Sets oldest_left_out and newest_left_out. */
bool restore_compare_until(struct backup_restore *r, const struct source_topic *t);

/* ---- differences.c ---- */

/* The restored cluster would continue the backup, and expire points that the original would have kept. */
bool restore_shortens_history(const struct backup_restore *r);
void restore_add_difference(struct backup_restore *r, const char *kind, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
void restore_add_obstacle(struct backup_restore *r, const char *kind, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
/* Fails with the first obstacle, if there is one. */
bool restore_require_no_obstacles(struct backup_restore *r);
/* Replaces the list by what follows from the plan and the target. */
void restore_list_differences(struct backup_restore *r);

#endif
