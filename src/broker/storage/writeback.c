/* writeback.c - see writeback.h. */
#include "broker/storage/writeback.h"

#include "base/minmax.h"

#define CYCLE_LOOKS 20			/* for all partitions; the kernel may write all that is dirty at once */
#define PIECE_BYTES_MIN (UINT64_C(96) << 10)	/* smaller pieces would use up the volume's requests */
#define PIECE_BYTES_MAX (UINT64_C(256) << 10)	/* the journal's syncs would wait for a larger one */
#define SMOOTHING_LOOKS 8		/* a burst of appends is spread over about so many */
#define CATCH_UP_PERCENT 112		/* of what is appended; without more, a backlog would stay for ever */
#define RELEASE_LOOKS 40		/* the closed file is free after 4 s, */
#define RELEASES_A_LOOK 8U		/* unless that takes more requests than this, */
#define RELEASE_LOOKS_MAX 200		/* and after 20 s at the latest */
#define RELEASE_PERMILLE 700		/* or when the other is so full: without room, all would be synced at once */

void writeback_note_append(struct writeback *w, uint64_t bytes)
{
	w->appended += bytes;
}

void writeback_note_sync(struct writeback *w, uint64_t bytes)
{
	w->appended -= min(w->appended, bytes);
}

static uint32_t count_releases(uint32_t replicas, uint32_t filled_permille)
{
	uint32_t by_time = min(replicas / RELEASE_LOOKS, RELEASES_A_LOOK) + replicas / RELEASE_LOOKS_MAX;
	uint32_t by_room = (uint32_t)((uint64_t)replicas * filled_permille / RELEASE_PERMILLE);

	return 1 + max(by_time, by_room);
}

void writeback_begin_look(struct writeback *w, uint32_t active, uint32_t closed_replicas, uint32_t journal_permille)
{
	uint64_t share = w->appended / SMOOTHING_LOOKS;
	bool has_switched = journal_permille < w->journal_permille;
	uint32_t filled_permille = has_switched ? journal_permille : journal_permille - w->journal_permille;

	w->piece_bytes = clamp(share * CYCLE_LOOKS / max(active, 1U), PIECE_BYTES_MIN, PIECE_BYTES_MAX);
	w->appended -= share;
	w->bytes = min(w->bytes, INT64_C(0)) + (int64_t)(share * CATCH_UP_PERCENT / 100);
	w->journal_permille = journal_permille;
	w->releases = count_releases(closed_replicas, filled_permille);
}

bool writeback_admit(struct writeback *w, uint64_t bytes, bool holds_journal)
{
	bool is_release = holds_journal && w->releases > 0;
	bool is_piece = bytes >= w->piece_bytes && w->bytes > 0;

	if (!is_release && !is_piece)
		return false;
	if (is_release)
		w->releases--;
	w->bytes -= (int64_t)bytes;
	return true;
}
