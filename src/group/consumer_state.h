/*
 * consumer_state.h - a consumer group and its members, as the files of this directory share them.
 *
 * A consumer group is a struct group with a `consumer` part, so its committed offsets survive a change of protocol.
 * Only consumer_replay() changes what the records say. An operation that needs several changes writes one, and runs
 * again from its beginning when that is appended (write_resume()). Every state in between is a valid one.
 *
 *     member (type 5)  ->  group epoch (3)  ->  targets (7), assignment epoch (6)  ->  member's assignment (8)
 */
#ifndef GROUP_CONSUMER_STATE_H
#define GROUP_CONSUMER_STATE_H

#include "group/consumer.h"
#include "group/group.h"
#include "group/partition_set.h"
#include "wire/record_gen.h"

#define CONSUMER_EPOCH_STATIC_LEFT (-2)	/* a static member is away and keeps its partitions */
#define CONSUMER_ARENA_MAX ((size_t)1 << 30)	/* for working memory, which the state's own size bounds */

typedef struct consumer_group_member_metadata_value member_metadata_value;
typedef struct consumer_group_member_metadata_value_classic_member_metadata classic_metadata;
typedef struct consumer_group_member_metadata_value_classic_protocol classic_protocol;

enum member_state {			/* Kafka's numbers, as stored in the log */
	MEMBER_STABLE,
	MEMBER_UNREVOKED,		/* it has partitions to give up before it may take the next epoch */
	MEMBER_UNRELEASED,		/* it waits for partitions that others have not given up */
};

struct member_assignment {
	int32_t epoch, previous_epoch;
	enum member_state state;
	struct partition_set assigned, revoking;
};

struct consumer_member {
	struct smap_node by_id, by_instance;
	struct group *g;
	struct str id;			/* owned */
	struct arena arena;		/* holds `encoded` and what `metadata` points to */
	struct bytes encoded;		/* its metadata record's value; null until there is one */
	member_metadata_value metadata;	/* classic_member_metadata is set if it speaks the classic protocol */
	struct partition_set target;
	struct member_assignment current;
	int64_t bytes;			/* its part of group_port.members_bytes */
	int64_t joined_ms;		/* monotonic; -1: before this shard was loaded */
	bool leaving;			/* only within shard_leave(), to count it once */
	int64_t heard_ms;		/* monotonic: when its session was last renewed */
	struct gtimer session_timer;
	struct gtimer rebalance_timer;	/* for revoking partitions, or for a classic member's next join or sync */
};

struct consumer_group {
	int32_t epoch, assignment_epoch;
	int64_t assignment_ms;		/* wall clock of that epoch, which the last member's leaving also raises */
	int64_t metadata_hash;		/* of the subscribed topics when the targets were computed */
	struct smap members, statics;
	struct smap owners;		/* partitions that some member has assigned or is revoking */
	struct smap regexes;		/* consumer_target.c: the topics that each regular expression matches */
	bool topics_checked;		/* metadata_hash was found to be current at topics_version */
	uint64_t topics_version;
};

/* ---- consumer_state.c ---- */

struct consumer_member *consumer_member_find(const struct group *g, struct str id);
struct consumer_member *consumer_member_by_instance(const struct group *g, struct str instance);
/* The member after prev (NULL: the first), in no particular order. */
struct consumer_member *consumer_member_next(const struct group *g, const struct consumer_member *prev);
/* Whether a member other than m has the partition assigned or is revoking it. */
bool consumer_owned_by_other(const struct consumer_member *m, const struct set_partition *partition);
/* Whether the members' memory limit allows replacing m (NULL: adding a member) with this metadata. */
bool consumer_has_memory(struct shard *s, const struct group *g, const struct consumer_member *m,
			 const member_metadata_value *metadata);
bool consumer_same_metadata(const struct consumer_member *m, const member_metadata_value *metadata);

void consumer_write_epoch(struct shard *s, struct str group, int32_t epoch, int64_t metadata_hash);
void consumer_write_assignment_epoch(struct shard *s, struct str group, int32_t epoch);
void consumer_write_member(struct shard *s, struct str group, struct str member, const member_metadata_value *v);
void consumer_write_target(struct shard *s, struct str group, struct str member, const struct partition_set *target);
void consumer_write_current(struct shard *s, struct str group, struct str member, const struct member_assignment *a);
void consumer_write_member_gone(struct shard *s, const struct consumer_member *m);

/* ---- consumer_target.c ---- */

/* Sorts topic names and removes duplicates. Returns how many are left. */
int32_t consumer_sort_names(struct str *names, int32_t n);
bool consumer_assignor_known(const struct shard *s, struct str name);
/* The assignor that most members ask for, or the default. */
struct str consumer_assignor(const struct group *g);
/* Leaves a write of new targets if the members or the topics have changed. Returns whether it did. */
bool consumer_update_targets(struct group *g, struct group_call *c);
void consumer_regexes_release(struct consumer_group *cg);

/* ---- consumer.c ---- */

bool consumer_same_subscription(const member_metadata_value *a, const member_metadata_value *b);
void consumer_restart_session(struct consumer_member *m);
void consumer_start_rebalance_timer(struct consumer_member *m);
/* Leaves a write that makes a member as the metadata says, and a new group epoch if that can change the targets.
 * Returns whether it did; false: the member is like that already. */
bool consumer_update_member(struct shard *s, const struct group_call *c, struct str group, struct str member,
			    const member_metadata_value *metadata, struct str reason);
/* Puts into the group's history why the write that was left removes the member. c is its request, or NULL. */
void consumer_note_removal(const struct consumer_member *m, enum rebalance_cause cause, const struct group_call *c,
			   struct str reason);
/* Leaves a write that gives a static member's metadata and partitions to a new member id. */
void consumer_replace_static(const struct consumer_member *old, struct str id);
/* Leaves a write of the member's next step towards its target, if there is one. owned: what the member says it has;
 * NULL: it did not say. Returns whether its assigned partitions change. */
bool consumer_reconcile(struct consumer_member *m, const struct partition_set *owned);
/* Leaves a write that removes members, and converts the group if only classic ones remain. */
void consumer_remove_members(struct group *g, struct consumer_member *const *members, int32_t n);

/* ---- consumer_convert.c ---- */

/* Leaves a write that makes a classic group with members a consumer group. Returns NULL, or why it cannot be. */
const char *consumer_upgrade(struct group *g);
/* Leaves a write that makes the group a classic one without those members, if all others are classic. */
bool consumer_downgrade(struct group *g, struct consumer_member *const *leaving, int32_t n);
/* The metadata of a classic member from its JoinGroup protocols, and the partitions that it says it owns. */
int consumer_parse_classic(struct shard *s, const struct group_proto *protocols, int32_t n, struct arena *arena,
			   member_metadata_value *metadata, struct partition_set *ret_owned) MUST_CHECK;
/* Adds the partitions of a classic consumer to the set, with this epoch and unsorted; none if they cannot be read. */
void consumer_add_classic_assignment(const struct gmember *m, int32_t epoch, struct partition_set *set);
/* Adds partition 0 of each topic that it subscribes to. */
void consumer_add_classic_subscription(const struct gmember *m, struct partition_set *set);
/* The member's partitions as a classic assignment, in the arena. Null: the arena is full. */
struct bytes consumer_classic_assignment(const struct consumer_member *m, const struct partition_set *partitions,
					 struct arena *arena);
/* Whether every classic member of the group, apart from those given, supports the protocol. */
bool consumer_classic_supported(const struct group *g, struct str protocol, struct consumer_member *const *except,
				int32_t n);

#endif
