/* commit_epoch.c - see commit_epoch.h. */
#include "group/commit_epoch.h"

#include "base/mutant.h"

struct commit_position commit_epoch_correct(struct commit_position sent, struct commit_facts facts)
{
	if (sent.leader_epoch >= facts.first_epoch)
		return sent;
	/* The member had this position before the topic was created (EPOCH-RETRY). */
	if (facts.was_refused && facts.began_empty)
		return (struct commit_position){ 0, -1 };
	if (sent.leader_epoch < 0)
		return sent;
	if (mutant(TRUSTS_EPOCH_ZERO))
		facts.means_epoch_zero = true;
	/* A consumer that took the group over would validate the offset against epoch 0, and read everything again. */
	if (sent.leader_epoch == 0 && !facts.means_epoch_zero)
		return (struct commit_position){ sent.offset, -1 };
	/* The consumer may have read these very records, before a restore, a migration or an accepted loss. */
	if (!facts.began_empty)
		return sent;
	if (mutant(KEEPS_DELETED_POSITION))
		return sent;
	/* The position is in the deleted topic, and the consumer has read nothing of this one (EPOCH-COMMIT). */
	return (struct commit_position){ 0, -1 };
}
