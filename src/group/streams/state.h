/*
 * state.h - a streams group and its members, as the files of this directory share them.
 *
 * A streams group is a struct group with a `streams` part, so its committed offsets survive a change of protocol. Only
 * streams_replay() changes what the records say. An operation that needs several changes writes one, and runs again
 * from its beginning when that is appended (write_resume()). Every state in between is a valid one.
 *
 *     topology (23)  ->  member (19), group epoch (17)  ->  targets (21), assignment epoch (20)  ->  assignment (22)
 *
 *     Empty --a member joins--> NotReady --its topics are right--> Assigning --targets--> Reconciling --> Stable
 *       ^                          ^                                  ^                        |            |
 *       |                          +-- a topic is deleted or grows ---|------------------------+------------+
 *       |                                                             +-- members or settings change -------+
 *       +-- the last member leaves, in any state
 */
#ifndef GROUP_STREAMS_STATE_H
#define GROUP_STREAMS_STATE_H

#include "group/group.h"
#include "group/streams/tasks.h"
#include "group/streams/topology.h"

#define STREAMS_EPOCH_STATIC_LEFT (-2)	/* a static member is away and keeps its tasks */
#define STREAMS_ARENA_MAX ((size_t)1 << 30)	/* for working memory, which the state's own size bounds */
#define STREAMS_NOT_VALIDATED (-1)

typedef struct streams_group_member_metadata_value streams_metadata;

/* Kafka's numbers, as stored in the log. */
enum streams_member_state {
	STREAMS_STABLE = 1,
	STREAMS_UNREVOKED, /* it has tasks to give up before it may take the next epoch */
	STREAMS_UNRELEASED, /* it waits for tasks that others have not given up */
};

struct streams_assignment {
	int32_t epoch, previous_epoch;
	enum streams_member_state state;
	struct task_set assigned, revoking;
};

struct task_offset {			/* the sum of the changelog offsets of a task's stores */
	int32_t subtopology, partition;	/* the first is an index into the topology */
	int64_t offset;
};

struct task_offsets {
	struct task_offset *v;
	int32_t n;
};

struct streams_member {
	struct smap_node by_id, by_instance;
	struct group *g;
	struct str id;			/* owned */
	struct arena arena;		/* holds what `metadata` points to */
	bool has_metadata;		/* false only while a compacted log is read */
	streams_metadata metadata;
	struct task_set target;
	struct streams_assignment current;
	struct str target_record, current_record;	/* owned; the tasks' subtopologies are views of these */
	struct task_offsets offsets, end_offsets;	/* as it last reported them; not stored */
	uint64_t endpoint_hash;		/* its part of streams_group.endpoints_hash */
	int64_t bytes;			/* its part of group_port.members_bytes */
	int64_t joined_ms;		/* monotonic; -1: before this shard was loaded */
	bool is_stopping;		/* it ran when the application was asked to shut down; not stored */
	int64_t heard_ms;		/* monotonic: when its session was last renewed */
	struct gtimer session_timer, rebalance_timer;
};

struct streams_basis {			/* what the group epoch stands for, besides the members */
	int64_t topics_hash;
	int32_t validated_epoch;	/* the topology's epoch if it was ready; else STREAMS_NOT_VALIDATED */
	int32_t standbys;
	struct str rack_tags;		/* owned in the group, else a view */
	int64_t state_lost_ms;		/* wall clock, of the last deletion of a changelog; 0: none */
};

struct streams_group {
	int32_t epoch, assignment_epoch;
	int64_t assignment_ms;		/* wall clock of that epoch, which the last member's leaving also raises */
	struct streams_basis basis;
	struct topology *topology;	/* NULL only if its record is malformed, or while the log is read */
	struct smap members, statics;
	uint64_t endpoints_hash;	/* of the members that have an endpoint, with their tasks */
	/* These are not stored. */
	int64_t delay_until_ms;		/* monotonic: the first assignment waits for more members */
	int64_t not_ready_ms;		/* monotonic: since when heartbeats find the topology not ready; -1: it is */
	struct str obstacle;		/* owned: what the last of those was told */
	struct str shutdown_member;	/* owned: it has asked all members to stop; null: none has */
	int32_t stopping_members;	/* the request ends when there is none */
};

/* ---- state.c ---- */

/* g may be NULL, or a group of another type. */
struct streams_member *streams_member_find(const struct group *g, struct str id);
struct streams_member *streams_member_by_instance(const struct group *g, struct str instance);
/* The member after prev (NULL: the first), in no particular order. */
struct streams_member *streams_member_next(const struct group *g, const struct streams_member *prev);
/* Whether the members' memory limit allows replacing m (NULL: adding a member) with this metadata. */
bool streams_has_memory(struct shard *s, const struct group *g, const struct streams_member *m,
			const streams_metadata *metadata);
/* Keeps those of the reported offsets whose tasks exist, in place of *offsets, which are m's. */
void streams_keep_offsets(struct streams_member *m, struct task_offsets *offsets,
			  const struct streams_group_heartbeat_request_task_offset *reported, int32_t n);
/* Makes all responses tell their members to stop, unless they do already. */
void streams_request_shutdown(struct group *g, struct str member);

/* ---- stored.c ---- */

int streams_read_basis(struct bytes value, struct arena *arena, int32_t *ret_epoch,
		       struct streams_basis *ret) MUST_CHECK;
/* The tasks' subtopologies are views of the value. */
int streams_read_target(struct bytes value, struct arena *arena, struct task_set *ret) MUST_CHECK;
int streams_read_current(struct bytes value, struct arena *arena, struct streams_assignment *ret) MUST_CHECK;

void streams_write_topology(struct shard *s, struct str group, const struct topology *t);
void streams_write_epoch(const struct group *g, int32_t epoch, const struct streams_basis *basis);
void streams_write_assignment_epoch(const struct group *g, int32_t epoch);
void streams_write_member(const struct group *g, struct str member, const streams_metadata *metadata);
void streams_write_target(const struct group *g, struct str member, const struct task_set *target);
void streams_write_current(const struct group *g, struct str member, const struct streams_assignment *a);
void streams_write_member_gone(const struct streams_member *m);

/* ---- targets.c ---- */

/* The basis that the topics and the settings give now. Resolves the topology. */
struct streams_basis streams_current_basis(struct group *g, const struct streams_settings *settings);
bool streams_basis_equal(const struct streams_basis *a, const struct streams_basis *b);
/* Leaves a write of the targets for the group's epoch. It must have members, and its basis must be current. */
void streams_write_targets(struct group *g);
/* Takes the next of the comma-separated tags from *list. False: there is no more. */
bool streams_next_tag(struct str *list, struct str *ret);
/* Null: the member lacks it. */
struct str streams_member_tag(const struct streams_member *m, struct str key);

/* ---- lost_state.c ---- */

/* What the next basis has for it. The topology must be resolved. */
int64_t streams_state_lost_ms(const struct group *g);

/* ---- members.c ---- */

void streams_restart_session(struct streams_member *m);
void streams_start_rebalance_timer(struct streams_member *m);
/* Leaves a write that removes the member. c is its request, or NULL. */
void streams_remove_member(const struct streams_member *m, enum rebalance_cause cause, const struct group_call *c);
/* Leaves a write that keeps a static member's tasks for its return. */
void streams_suspend_static(const struct streams_member *m);
/* Leaves a write that gives a static member's metadata and tasks to a new member id. */
void streams_replace_static(const struct streams_member *old, struct str id);
/*
 * Leaves a write of the member's next step towards its target, if there is one. owned: what the member says it has;
 * NULL: it did not say. Returns whether its assigned tasks change.
 */
bool streams_reconcile(const struct streams_member *m, const struct task_set *owned);

/* ---- response.c ---- */

/* Fills in the response to a member's heartbeat. False: the arena is full. */
bool streams_fill_response(struct streams_member *m, struct group_call *c, struct streams_heartbeat_op *op,
			   bool with_tasks);

#endif
