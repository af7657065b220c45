/*
 * refused_commits.h - recognizes a commit that a member repeats after it was refused because its topic was missing.
 *
 * Java's consumer repeats such a commit until the topic exists again, and the offsets are then still those of the
 * deleted topic. A leader epoch would show that (commit_epoch.h), but Kafka Connect and many applications build their
 * commits without one. So the coordinator remembers what it has refused: a fingerprint of the group, the member, its
 * generation, and its offsets in that topic. A commit with another generation or other offsets never matches, so a
 * consumer that has moved on to the new topic is not held back.
 *
 * The table has a fixed size and is not stored. A fingerprint is forgotten when another one takes its slot, or when the
 * group's coordinator changes. A client that is still repeating its commit then adds it again.
 */
#ifndef GROUP_REFUSED_COMMITS_H
#define GROUP_REFUSED_COMMITS_H

#include "group/shard.h"

#define REFUSED_COMMITS_SLOTS 4096

struct refused_commits {		/* zeroed: empty */
	uint64_t fingerprints[REFUSED_COMMITS_SLOTS];
};

/*
 * op->v[first] to op->v[end - 1] are the partitions of one topic. Commits from outside a group are left out, because
 * an administrator who repeats one means the topic that exists now.
 */
void refused_commits_add(struct refused_commits *refused, const struct offset_commit_op *op, int32_t first,
			 int32_t end);
bool refused_commits_contain(const struct refused_commits *refused, const struct offset_commit_op *op, int32_t first,
			     int32_t end);

#endif
