/*
 * refused_commits.h - recognizes a commit that a member repeats after it was refused because its topic was missing.
 *
 * Java's consumer repeats such a commit until the topic exists again, and the offsets are then still those of the
 * deleted topic. A leader epoch would show that (commit_epoch.h), but Kafka Connect and many applications build their
 * commits without one. So the coordinator remembers the offsets that it has refused for a member, its generation and a
 * topic. It forgets them when that member commits other offsets, because the member has then moved on to the new topic.
 *
 * The table has a fixed size and is not stored. An entry is also forgotten when another takes its slot, or when the
 * group's coordinator changes. A client that is still repeating its commit then adds it again.
 */
#ifndef BROKER_REFUSED_COMMITS_H
#define BROKER_REFUSED_COMMITS_H

#include "group/shard.h"

#define REFUSED_COMMITS_SLOTS 4096

struct refused_commits {		/* zeroed: empty */
	struct refused_commit {
		uint64_t sender, offsets;	/* hashes: of the group, member,
		generation and topic; of the positions */
	} slots[REFUSED_COMMITS_SLOTS];
};

/*
 * op->v[first] to op->v[end - 1] are the partitions of one topic. Commits from outside a group are left out, because
 * an administrator who repeats one means the topic that exists now.
 */
void refused_commits_add(struct refused_commits *refused, const struct offset_commit_op *op, int32_t first,
			 int32_t end);
/* For a commit whose topic exists: whether it repeats the refused one. If not, that one is forgotten. */
bool refused_commits_check(struct refused_commits *refused, const struct offset_commit_op *op, int32_t first,
			   int32_t end);

#endif
