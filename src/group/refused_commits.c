/* refused_commits.c - see refused_commits.h. */
#include "group/refused_commits.h"

#include "base/sip.h"

static bool is_from_member(const struct offset_commit_op *op)
{
	return op->generation >= 0 && op->member.len > 0;
}

static void add_text(struct sip *hash, struct str text)
{
	sip_more(hash, text.p, text.len > 0 ? (size_t)text.len : 0);
}

static uint64_t compute_fingerprint(const struct offset_commit_op *op, int32_t first, int32_t end)
{
	static const struct sip_key key;
	struct sip hash = sip_begin(&key);

	add_text(&hash, op->group);
	add_text(&hash, op->member);
	add_text(&hash, op->v[first].topic);
	sip_more(&hash, &op->generation, sizeof op->generation);
	for (const struct offset_commit *commit = op->v + first; commit < op->v + end; commit++) {
		const int64_t position[] = { commit->partition, commit->offset };

		sip_more(&hash, position, sizeof position);
	}
	return sip_end(hash);
}

void refused_commits_add(struct refused_commits *refused, const struct offset_commit_op *op, int32_t first, int32_t end)
{
	if (!is_from_member(op))
		return;
	uint64_t fingerprint = compute_fingerprint(op, first, end);

	refused->fingerprints[fingerprint % REFUSED_COMMITS_SLOTS] = fingerprint;
}

bool refused_commits_contain(const struct refused_commits *refused, const struct offset_commit_op *op, int32_t first,
			     int32_t end)
{
	if (!is_from_member(op))
		return false;
	uint64_t fingerprint = compute_fingerprint(op, first, end);

	return refused->fingerprints[fingerprint % REFUSED_COMMITS_SLOTS] == fingerprint;
}
