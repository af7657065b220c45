/*
 * sticky.h - the assignor of streams groups: a function from numbered tasks and members to their targets.
 *
 * In order of importance:
 *   1. No process has a task twice, whether active or as a standby.
 *   2. The members' numbers of active tasks differ by at most one.
 *   3. A task stays where it is, or goes where its state is, because anywhere else it must first be restored.
 *   4. A task's copies are in processes with different client tags, such as zones.
 *   5. Standbys even out the members' loads.
 */
#ifndef GROUP_STREAMS_STICKY_H
#define GROUP_STREAMS_STICKY_H

#include "base/str.h"

/* Why a member is a good place for a task; the best first. */
enum claim_kind {
	CLAIM_TARGET, /* it is active in the member's previous target */
	CLAIM_ACTIVE, /* the member still runs it */
	CLAIM_STANDBY,
	CLAIM_FILES, /* the member has reported an offset of state that is left on its disk */
};

struct sticky_claim {
	int32_t task, member;
	enum claim_kind kind;
	int64_t offset;			/* of CLAIM_FILES: the higher, the less there is to restore */
};

struct sticky_task {
	int32_t partition;
	bool is_stateful;
};

struct sticky_input {
	const struct sticky_task *tasks;	/* those of a subtopology follow each other */
	int32_t tasks_n;
	const int32_t *first_member;	/* process p has the members from [p] to before [p + 1], at least one */
	int32_t processes_n;		/* at least 1 */
	const struct str *tags;		/* tags_n values for each process; null: it lacks the tag */
	int32_t tags_n;
	struct sticky_claim *claims;	/* are sorted in place */
	int32_t claims_n;
	int32_t standbys;		/* wanted for each stateful task; less than processes_n */
};

/*
 * ret_members has 1 + standbys entries for each task: the member at which it is active, and then those with its
 * standbys, or -1 if it has no state.
 */
void sticky_assign(const struct sticky_input *in, int32_t *ret_members);

#endif
