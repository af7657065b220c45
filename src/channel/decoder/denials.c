/* denials.c - see denials.h. */
#include "channel/decoder/denials.h"

#include "base/be.h"
#include "base/minmax.h"

#define NEXT_IDS (1 << 20)		/* a new schema's id is at most so far above a known one */

static size_t find_place(struct schema_id id)
{
	return (((uint32_t)id.number ^ be32_get(id.guid.b)) * UINT32_C(2654435761) >> 16) % DENIALS_N;
}

bool denials_share_place(struct schema_id a, struct schema_id b)
{
	return find_place(a) == find_place(b);
}

static bool is_same(struct schema_id a, struct schema_id b)
{
	return a.number == b.number && uuid_eq(&a.guid, &b.guid);
}

/* An id that was garbage long ago may be that of a new schema now. */
void denials_note_record(struct denials *denials, struct schema_id id, uint64_t now_ms)
{
	struct denial *entry = &denials->entries[find_place(id)];

	if (!is_same(entry->id, id) || now_ms > entry->last_seen_ms + DENIAL_FORGOTTEN_MS)
		*entry = (struct denial){ id, .first_seen_ms = now_ms };
	entry->last_seen_ms = now_ms;
}

bool denials_note_denial(struct denials *denials, struct schema_id id, uint64_t now_ms)
{
	struct denial *entry = &denials->entries[find_place(id)];

	denials_note_record(denials, id, now_ms);
	if (!denials->is_denying)
		denials->denying_since_ms = now_ms;
	denials->is_denying = true;
	/* A registry that has just come back may still be loading its schemas. */
	if (now_ms < denials->denying_since_ms + DENIAL_LAG_MS)
		return false;
	/* Random bytes give ever new ids, for which no delay would end. Lag cannot explain one that is so high. */
	bool is_plausible = denials->highest_known == 0 || id.number - denials->highest_known <= NEXT_IDS;

	if (is_plausible && now_ms < entry->first_seen_ms + DENIAL_LAG_MS)
		return false;
	entry->final_until_ms = now_ms + DENIAL_KEPT_MS;
	return true;
}

void denials_note_schema(struct denials *denials, struct schema_id id)
{
	denials->highest_known = max(denials->highest_known, id.number);
}

void denials_note_failure(struct denials *denials)
{
	denials->is_denying = false;
}

bool denials_is_final(const struct denials *denials, struct schema_id id, uint64_t now_ms)
{
	const struct denial *entry = &denials->entries[find_place(id)];

	return is_same(entry->id, id) && now_ms < entry->final_until_ms;
}
