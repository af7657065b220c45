/*
 * task.h - work on one mirror that takes several round trips, to its source and to this cluster's brokers.
 *
 * A task runs a list of steps. A step makes calls, and the next one runs when all of them have ended. The steps share
 * the task's tables of topics and groups. The manager's rounds and the administrators' requests are such lists.
 * Every step may run on two brokers at once, or be cut off: what it changes is conditional or idempotent.
 */
#ifndef BROKER_MIRROR_TASK_H
#define BROKER_MIRROR_TASK_H

#include "broker/mirror/mirror.h"
#include "broker/mirror/source.h"
#include "group/smap.h"
#include "meta/level.h"

#define TASK_TIMEOUT_MS 10000		/* of a call */

struct task;

typedef void task_step(struct task *t);
typedef void task_result_fn(struct task *t, void *ctx, const struct kafka_result *result);
typedef struct mirror_status_response_partition partition_status;
typedef struct describe_acls_response_describe_acls_resource acl_resource;
typedef struct check_mirror_response_finding finding;

/* Several messages have such a structure. */
#define FINDING_AS(message_type, from) \
	((struct message_type##_finding){ (from).severity, (from).kind, (from).name, (from).message })

struct source_partition {
	int32_t leader, leader_epoch;
	int64_t end, earlier_end;	/* -1: not known; earlier_end: at the reading before, in a check */
	int64_t start;			/* in a check, if the copy is promoted or begins after 0; otherwise 0 */
	int64_t copied_end;		/* of a promoted partition here, in a check; -1: not known */
};

struct existing_topic {			/* a writable one that has the name of a selected topic */
	struct uuid id;
	int32_t partitions;
	bool is_compacted, is_tiered;
	int64_t *floors;		/* by partition */
	struct mirror_topic_record record;	/* zero unless it was a mirror topic */
};

enum source_presence {			/* of a topic's name */
	SOURCE_LACKS,
	SOURCE_HAS,
	SOURCE_HAS_ANOTHER,		/* it was created again */
	SOURCE_HAS_BROKEN,		/* it is listed with an error, or without partitions */
	SOURCE_HIDES,
};

struct task_topic {			/* one that the mirror has here, or selects at the source */
	struct smap_node by_source_name;
	struct str name, source_name;

	struct uuid id;			/* zero: it is not here */
	enum mirror_topic_state stored_state, state;	/* state: see definition_topic_state() */
	int32_t partitions;
	struct mirror_topic_record record;
	int64_t tombstone_ms;		/* -1: it is not compacted */
	int32_t *leaders;
	const partition_status **statuses;	/* each is NULL if its leader has not responded */
	bool is_read_only_somewhere;
	bool is_chosen;			/* by the request */

	enum source_presence presence;
	int32_t source_partitions_n;	/* 0 unless SOURCE_HAS */
	struct source_partition *source_partitions;
	struct uuid source_id;
	int16_t source_replicas;
	int32_t source_epoch;		/* the highest of its partitions */
	struct update_mirror_request_setting *settings;
	int32_t settings_n;
	bool needs_ends;
	bool has_source_acls, has_copied_acls;
	int32_t *acl_checksums;		/* of the ACLs that it gets from the source */
	int32_t acls_n;
	int32_t *last_offsets;		/* check/last_offsets.c */
	int32_t last_offsets_n, last_offsets_capacity;
	struct str conflict;		/* null, or why it is not created here */
	bool is_delayed;		/* that reason will pass */
	struct existing_topic existing;
	bool is_adoptable, is_adopted;	/* it is still to be compared; it was adopted in this run */
	int64_t own_offsets;		/* of an adopted one */
	struct str wait;		/* null, or why it is not promoted yet */
	int64_t recent_record_ms;	/* the time of its last record at the source; 0: it has no recent one */
};

struct task_group {			/* lasts from one round to the next */
	struct smap_node by_name;
	char *name;
	struct kafka_route at_source, here;
	bool is_listed, is_share_group, is_streams_group;
	bool is_consumer_group;		/* group.protocol=consumer [KIP-848] */
	bool is_here, is_used_here, is_only_here;	/* by offsets_list_local_groups() */
	struct group_comparison *comparison;	/* in a check; NULL: the source's offsets were not read */
	const struct mirror_report_group *report;	/* in a check: the manager's; may be NULL */
	bool is_selected, has_members, uses_chosen_topic;	/* for a check, which also takes the other groups */
	const char *state;		/* NULL: it has no offsets in the mirror's topics */
	const char *reason;
	int32_t partitions;
	int64_t copied_ms;
	uint32_t checksum;		/* of what was committed then */
	uint64_t copied_us;
	struct arena arena;		/* of the commit that is under way: only a few groups hold one at a time */
};

struct task_survey {			/* what a run has learned about the source cluster */
	int32_t *brokers;
	int32_t brokers_n;
	bool is_this_cluster;
	bool is_open;			/* it is known to let everyone use a topic that has no ACL */
	bool has_no_authorizer;
	int32_t absent_broker;		/* one that has replicas and is not running; -1: none */
	struct hidden_topics *hidden;	/* hidden.c; NULL: the source hides nothing, or was not asked */
	struct smap suspects;		/* the same */
};

struct task_offsets {			/* the copying of committed offsets in a run */
	struct task_group **queue;	/* groups whose offsets are to be copied */
	int32_t queue_n;
	bool is_final;			/* a promotion follows */
	bool lacks_groups;		/* the source may have groups that were not listed */
	bool has_failed;		/* some group's offsets were not copied */
	struct str refusal;		/* not empty: a group that was used here has other offsets than at the source */
};

struct task_check {
	bool is_running;		/* the steps change nothing, and fill the inventory */
	const struct str *topics;	/* as topics_choose() takes them */
	int32_t topics_n;
	bool lists_items;		/* also those that are equal or excluded */
	bool accepts_all;
	const struct str *accepted;	/* as in CheckMirror */
	int32_t accepted_n;
	uint64_t watch_us;		/* how long it looks for producers */
	bool has_left_behind;		/* the source has records beyond a promotion that was not forced */
	struct inventory *inventory;	/* inventory.c; NULL until it is needed */
	struct findings *findings;	/* findings.c; likewise */
	struct transactions *transactions;	/* partitions.c; NULL: the source was not asked */
	struct broker_settings *broker_settings;	/* settings.c */
};

struct task_comparisons {		/* of logs here with the source's */
	struct adoption *adoption;	/* adoption.c; NULL until it is needed */
	uint64_t adoption_deadline_us;	/* after it no further topic is compared; 0: none */
	struct verification *verification;	/* verify.c; NULL until it is needed */
	struct buf fetched[2];		/* for compare.h */
};

struct task {
	struct mirror_process *process;
	struct definition *definition;	/* owned; NULL in a task that only reads statuses */
	struct source *source;		/* NULL until task_open_source() */
	struct kafka_cluster *local;
	void (*on_done)(struct task *t);	/* it may free the task, or run it again */
	void *owner;
	struct smap groups;
	bool is_trial;			/* nothing is changed */

	/* Of one run. */
	task_step *const *step;		/* the next one; NULL: it is not running */
	task_step *const *included;	/* by the current step */
	task_step *const *resume;	/* the step after the included ones; NULL: none are running */
	uint32_t calls;			/* that have not ended */
	struct loop_timer timer, pause;
	struct arena arena;
	int16_t error;			/* ends the run */
	char message[MIRROR_TEXT_BYTES];	/* of that error, or of one that has not ended the run */
	struct str *warnings;
	int32_t warnings_n;
	struct task_topic **topics;
	int32_t topics_n, topics_capacity;
	struct smap by_source_name;
	int32_t cursor;			/* of a step that runs repeatedly; 0 at its first run */
	bool repeats;
	const struct mirror_status_response **statuses;
	int32_t statuses_n;
	bool chooses_all;		/* the request names no topics */
	struct task_survey survey;
	struct task_offsets offsets;
	struct task_check check;
	struct task_comparisons comparisons;
	struct access *access;		/* access.c; NULL: it was not read */
	struct group_settings *group_settings;	/* group_settings.c */
};

/* ---- task.c ---- */

/* Takes over the definition. The process must have an image. */
struct task *task_new(struct mirror_process *p, struct definition *definition, void (*on_done)(struct task *t),
		      void *owner);
/* t may be NULL, or running. */
void task_free(struct task *t);
/* Forgets the last run, which must have ended. steps ends with NULL. */
void task_run(struct task *t, task_step *const *steps);
/* Runs these steps after the current one, which must not be an included one itself. */
void task_include(struct task *t, task_step *const *steps);
/* Ends the run after this step. The first error counts. */
void task_fail(struct task *t, int16_t error, const char *format, ...) __attribute__((format(printf, 3, 4)));
void task_fail_at_source(struct task *t, const struct kafka_result *result, const char *request);
/* For an error at the source after which the run goes on. */
void task_note_error(struct task *t, const struct kafka_result *result, const char *request);
void task_warn(struct task *t, struct str warning);
/* These last until the next run. */
void *task_alloc(struct task *t, size_t n, size_t size);
struct str task_copy(struct task *t, struct str text);
/* A copy of the response. NULL: it cannot be encoded again. */
const void *task_keep_response(struct task *t, const struct wire_type *type, const struct kafka_result *result);
struct str task_text(struct task *t, const char *format, ...) __attribute__((format(printf, 2, 3)));

struct task_request {
	struct kafka_route *route;	/* NULL: `node`, or any broker for KAFKA_NO_NODE */
	int32_t node;
	int16_t key, version, version_min;
	const void *message;		/* must last until the result */
	uint32_t timeout_ms;		/* 0: TASK_TIMEOUT_MS */
	uint32_t retry_ms;
	task_result_fn *on_result;
	void *ctx;
};

void task_call_source(struct task *t, struct task_request request);
void task_call_local(struct task *t, struct task_request request);
/* Like a call that takes so long; one at a time. */
void task_pause(struct task *t, uint64_t us);
/* A step. */
void task_open_source(struct task *t);

/* ---- topics.c: the topics here, and changes of the metadata ---- */

/* Fills the table anew, from the image and the statuses that the task has. */
void topics_load_of(struct task *t, const struct definition *definition);
struct task_topic *topics_add(struct task *t, struct str name, struct str source_name);
struct task_topic *topics_find(const struct task *t, struct str source_name);
/* By its name here. */
struct task_topic *topics_find_local(const struct task *t, struct str name);
/* Marks those that are named, or that match a pattern. n < 0: all. It fails the task if one stands for none. */
void topics_choose(struct task *t, const struct str *names, int32_t n);
/* All its partitions have stopped, so it can become writable. */
bool topic_is_stopped(const struct task_topic *topic);
/* It stops only because the mirror is being deleted. */
bool topic_is_abandoned(const struct task *t, const struct task_topic *topic);
/* Whether it is here and its partitions are still copied. */
bool topic_is_copied(const struct task_topic *topic);
/* Steps: load the table; ask every broker for MirrorStatus; put the responses into the table. */
void topics_load(struct task *t);
void topics_request_statuses(struct task *t);
void topics_take_statuses(struct task *t);
/* An UpdateMirror for the task's definition, with room for so many topics. */
struct update_mirror_request *update_new(struct task *t, int32_t topics);
struct update_mirror_request_topic *update_add_topic(struct update_mirror_request *update,
						     const struct task_topic *topic);
/* An error of the whole request fails the task. on_result, which may be NULL, is called only without one. */
void update_send(struct task *t, const struct update_mirror_request *update, task_result_fn *on_result, void *ctx);
/* Stores the message as the mirror's definition, if it differs. It becomes the task's once that has succeeded. */
void update_definition(struct task *t, const struct mirror_definition *message);
/* The same in two halves. NULL: the task has failed. */
struct update_mirror_request *update_new_definition(struct task *t, const struct mirror_definition *message);
void update_send_definition(struct task *t, struct update_mirror_request *update);

/* ---- survey.c: steps that follow the source's topics ---- */

void survey_read_metadata(struct task *t);
void survey_read_settings(struct task *t);
/* Asks for the ends of new topics that start at the latest offset. */
void survey_find_starts(struct task *t);
/* Of the topics with needs_ends. */
void survey_read_ends(struct task *t);
/* Asks their leaders for this timestamp instead. `call` has the callback, and may have the versions. */
void survey_list_offsets(struct task *t, int64_t timestamp, struct task_request call);
void survey_update_topics(struct task *t);
/* Records that the selection has been applied. */
void survey_finish_selection(struct task *t);
/* Whether a topic of the source with this name is one that the mirror is meant to copy. */
bool survey_selects(const struct task *t, struct str name);
/* For a topic that the source has and does not list. */
void survey_add_hidden(struct task *t, struct str name);
/* Whether it is to be created here. */
bool topic_is_new(const struct task_topic *topic);
/* Whether a topic's setting of this name follows the source. */
bool survey_copies_setting(struct str name);

/* ---- adoption.c ---- */

/* For a selected topic whose name a writable one has here. Sets is_adoptable. */
void adoption_consider(struct task *t, struct task_topic *topic, const struct image_topic *here,
		       const struct uuid *source_id);
void adoption_adopt_topics(struct task *t);

/* ---- acls.c ---- */

#define ACLS_PLACEHOLDER "User:moldau-mirror-placeholder"

bool acls_is_wildcard(const acl_resource *resource);
/* False: the resource is a single name. The wildcard has the empty prefix. */
bool acls_find_prefix(const acl_resource *resource, struct str *ret);
/* A Deny of Write for everyone, with which the manual keeps producers from the source during the move. */
bool acls_is_fence(const acl_resource *resource, int32_t index);
/* False: the ACL, which has its local name, was never copied. *ret is its copy, which may allow less. */
bool acls_find_copy(const struct task *t, const struct create_acls_request_acl_creation *acl,
		    struct create_acls_request_acl_creation *ret);
/* For qsort(), of int32_t. */
int acls_compare_checksums(const void *a, const void *b);
void acls_read_default(struct task *t);
void acls_copy(struct task *t);

/* ---- access.c: steps; each needs the first of its group ---- */

void access_read(struct task *t);
void access_store(struct task *t);
void access_check(struct task *t);

void access_read_before_promotion(struct task *t);
void access_apply(struct task *t);
void access_remember_applied(struct task *t);

/* Not steps. The second tells whether a promotion has created this ACL here. */
struct str access_describe_acl(struct task *t, const acl_resource *resource, int32_t index);
bool access_was_applied(struct task *t, const acl_resource *resource, int32_t index);

/* ---- offsets.c: steps that copy committed offsets ---- */

void offsets_list_groups(struct task *t);
/* Marks the groups that this cluster has. A check adds those that the source may have deleted after their copying. */
void offsets_list_local_groups(struct task *t);
void offsets_copy(struct task *t);
/* The groups in order of name. */
struct task_group **offsets_sort_groups(struct task *t);
void offsets_release_groups(struct task *t);
/* The request for all offsets of the group, without a route and a callback. */
struct task_request offsets_build_fetch(struct task *t, const struct task_group *group, bool is_stable);
/* NULL: it is not in the table. */
struct task_group *offsets_find_group(const struct task *t, struct str name);
/* Whether the group has had members here, or has committed here itself. */
bool offsets_group_has_moved(const struct task *t, struct str name);

/* ---- group_settings.c: steps, in this order, after offsets_list_groups() ---- */

void group_settings_list(struct task *t);
void group_settings_copy(struct task *t);

/* ---- promotion.c: steps, in this order, with offsets_copy() before the last two ---- */

void promotion_read_ends(struct task *t);
void promotion_judge(struct task *t);
void promotion_confirm_leaders(struct task *t);
void promotion_judge_offsets(struct task *t);
void promotion_stop_topics(struct task *t);
/* Not a step: has all topics that wait for their promotion copied on. False: nothing waits. */
bool promotion_end(struct task *t, enum promotion_end why);

/* ---- describe.c ---- */

/* What the manager has sent with the statuses. False: there is none. */
bool describe_find_report(struct task *t, const struct uuid *id, struct mirror_report *ret);
bool describe_find_inventory(struct task *t, const struct uuid *id, struct mirror_inventory *ret);
/* From the statuses that the task has. The result is in its arena, and borrows the definition. */
void describe_mirror(struct task *t, const struct definition *definition, bool with_partitions,
		     struct describe_mirrors_response_mirror *ret);

#endif
