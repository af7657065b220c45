/* refused_commits.c - see refused_commits.h. */
#include "broker/coordinator/refused_commits.h"

#include "base/sip.h"

static bool is_from_member(const struct offset_commit_op *op)
{
	return op->generation >= 0 && op->member.len > 0;
}

static void add_text(struct sip *hash, struct str text)
{
	sip_more(hash, text.p, text.len > 0 ? (size_t)text.len : 0);
}

static struct refused_commit hash_commit(const struct offset_commit_op *op, int32_t first, int32_t end)
{
	static const struct sip_key key;
	struct sip hash = sip_begin(&key);

	add_text(&hash, op->group);
	add_text(&hash, op->member);
	add_text(&hash, op->v[first].topic);
	sip_more(&hash, &op->generation, sizeof op->generation);
	uint64_t sender = sip_end(hash);

	for (const struct offset_commit *commit = op->v + first; commit < op->v + end; commit++) {
		const int64_t position[] = { commit->partition, commit->offset };

		sip_more(&hash, position, sizeof position);
	}
	return (struct refused_commit){ sender, sip_end(hash) };
}

void refused_commits_add(struct refused_commits *refused, const struct offset_commit_op *op, int32_t first, int32_t end)
{
	if (!is_from_member(op))
		return;
	struct refused_commit commit = hash_commit(op, first, end);

	refused->slots[commit.sender % REFUSED_COMMITS_SLOTS] = commit;
}

bool refused_commits_check(struct refused_commits *refused, const struct offset_commit_op *op, int32_t first,
			   int32_t end)
{
	if (!is_from_member(op))
		return false;
	struct refused_commit commit = hash_commit(op, first, end);
	struct refused_commit *slot = &refused->slots[commit.sender % REFUSED_COMMITS_SLOTS];

	if (slot->sender != commit.sender)
		return false;
	if (slot->offsets == commit.offsets)
		return true;
	*slot = (struct refused_commit){ 0 };
	return false;
}
