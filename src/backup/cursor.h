/*
 * cursor.h - reads one partition of a backup: an index, the tier's manifest, and checked runs of batches.
 *
 * It only lists and gets. One call at a time is under way, and done() comes exactly once for each, perhaps inside the
 * call. After an error, `message` says what is wrong.
 */
#ifndef BACKUP_CURSOR_H
#define BACKUP_CURSOR_H

#include "backup/format.h"
#include "io/store.h"
#include "tier/footer.h"

#define BACKUP_MESSAGE_BYTES (STORE_MESSAGE_BYTES + TIER_KEY_MAX + 100)

struct backup_object {
	struct tier_name name;		/* first member */
	enum tier_kind kind;
	uint64_t bytes;
};

struct backup_listing {			/* in the order of the names */
	struct backup_object *v;
	uint32_t n;
};

enum cursor_tier {
	CURSOR_NEWEST_TIER,		/* the newest manifest that reaches as far as the index says */
	CURSOR_NAMED_TIER,		/* the manifest that the index names */
	CURSOR_NO_TIER,
};

struct backup_cursor {			/* zero but for these first members */
	struct store *store;
	struct uuid backup_id, topic_id;
	int32_t partition;
	int64_t until_ms;		/* above 0: it opens the history that the partition had then */
	bool is_tiered;			/* the tier is listed even if the index needs no listing */
	enum cursor_tier tier;
	struct tier_name wanted;	/* the index; zero: the newest that is listed */
	uint32_t wanted_bytes;		/* above 0: that is opened without a listing */
	struct bytes wanted_body;	/* not empty: and without a request, from these bytes */
	uint64_t list_from, list_below;	/* sequences; the second is 0 for all */
	int64_t min_timestamp;		/* above 0: reads pass over what is all older */
	void (*done)(struct backup_cursor *c, int err);
	void *user;

	/* After backup_cursor_open(). Without an index, that is all zero. */
	struct backup_listing objects;
	uint64_t next_sequence;		/* of the first object from list_below on; 0: there is none */
	struct tier_name name;		/* of the index; zero: there is none */
	struct backup_index index;
	struct backup_object opened;	/* the same one, or its history */
	struct tier_manifest manifest;	/* segments_n 0: there is none */
	uint64_t tier_sequence;		/* above that of every object of the tier */
	int64_t start, end;

	/* After backup_cursor_read(): whole batches, of which those count that have offsets in [offset, next). */
	struct buf body;
	int64_t offset, next;		/* after a bad object, `next` is where the others go on */
	bool is_hole;			/* it has failed because the index and the manifest name no object there */
	struct tier_footer footer;
	char message[BACKUP_MESSAGE_BYTES];

	/* Private. */
	struct arena arena;
	struct buf index_body;
	struct backup_listing tier_objects, *listing;
	struct tier_manifest older;
	struct tier_entry entry;
	struct tier_name footer_name;
	bool is_piece, is_history;
	uint32_t candidates;
	struct store_op op;
	struct store_entry *page;
	char key[TIER_KEY_MAX], after[STORE_KEY_BYTES];
	void (*step)(struct backup_cursor *c);
};

/* The store works, and the object is not what it should be. */
static inline bool backup_is_bad_object(int err)
{
	return err == E_NOENT || err == E_RANGE || err == E_LIMIT || err == E_CRC || err == E_BAD || err == E_DAMAGED;
}

/* Only fills `objects` and `name`. */
void backup_cursor_list(struct backup_cursor *c);
/* After that, or an open: gets a listed object whole, into `body`. */
void backup_cursor_get(struct backup_cursor *c, struct tier_name name);
/* The same for an object whose size is known, without a listing. */
void backup_cursor_get_object(struct backup_cursor *c, const struct backup_object *object);
/* May be repeated, for what the store has by then. */
void backup_cursor_open(struct backup_cursor *c);
/* The run that holds the offset. */
void backup_cursor_read(struct backup_cursor *c, int64_t offset);
/* No call is under way. The first members stay. */
void backup_cursor_release(struct backup_cursor *c);

/* The first piece of the index that the listing lacks, or has with another size; NULL: all are there. */
const struct backup_index_piece *backup_cursor_find_missing(const struct backup_cursor *c);
/* The same among the segments that the named manifest lists itself. */
const struct tier_entry *backup_cursor_find_missing_segment(const struct backup_cursor *c);
/* Appends the keys of the opened index, its manifest and the older ones, TIER_KEY_MAX bytes each. */
void backup_cursor_add_manifest_keys(const struct backup_cursor *c, struct buf *keys);
/* The same for its pieces, and for the segments of its manifest or of one of the older ones. */
void backup_cursor_add_piece_keys(const struct backup_cursor *c, struct buf *keys);
void backup_cursor_add_segment_keys(const struct backup_cursor *c, const struct tier_manifest *m, struct buf *keys);

#endif
