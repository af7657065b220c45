/*
 * format.h - the keys and objects of a backup (docs/internals/backup.md).
 *
 * A key is that of a tiered object with "backup/" after the first id. Pieces are segments, and indexes take the place
 * of manifests. Snapshots of the metadata are the manifests of partition 0 of the topic whose id is zero. The random
 * part of their names has their time and enum point_flag.
 *
 * From feature level 5 on a snapshot is a *point*, which names an index for each partition. Its sequence is the number
 * of its round, and that of an index is less than BACKUP_ROUND_STEP above the number of the round that it was made for.
 */
#ifndef BACKUP_FORMAT_H
#define BACKUP_FORMAT_H

#include "auth/encoding.h"
#include "io/crypto.h"
#include "tier/manifest.h"
#include "wire/mirror_gen.h"
#include "wire/wire.h"

#define BACKUP_OBJECT_BYTES_MAX (256U << 20)	/* of an index or a snapshot */
#define BACKUP_ARENA_CHUNK 4096
#define BACKUP_ARENA_MAX ((size_t)2 << 30)
#define BACKUP_FIRST_ROUND (INT64_C(1) << 40)
#define BACKUP_ROUND_STEP 100		/* the least difference of two rounds' numbers */
#define BACKUP_TIME_SHIFT 16

enum point_flag {
	POINT_COMPLETE = 2,		/* no partition is older than the round */
	POINT_EXACT = 4,		/* and every transaction is whole or absent */
	POINT_CONFIRMATION = 8,		/* no point: it says that nothing has changed since the one with its sequence */
};

static inline int64_t backup_name_time_ms(struct tier_name name)
{
	return (int64_t)(name.random >> BACKUP_TIME_SHIFT);
}

static inline bool backup_name_has(struct tier_name name, enum point_flag flag)
{
	return name.version >= BACKUP_FIRST_ROUND && (name.random & flag) != 0;
}

static inline bool backup_name_is_point(struct tier_name name)
{
	return name.version >= BACKUP_FIRST_ROUND && !backup_name_has(name, POINT_CONFIRMATION);
}

static inline struct tier_name backup_entry_index(const struct backup_entries_entry *entry)
{
	return (struct tier_name){ (uint64_t)entry->sequence, (uint64_t)entry->random };
}

void backup_key_format(const struct uuid *backup_id, const struct tier_key *key, char ret[TIER_KEY_MAX]);
/* As tier_key_prefix(). */
void backup_key_prefix(const struct uuid *backup_id, const struct uuid *topic_id, int32_t partition,
		       char ret[TIER_KEY_MAX]);
bool backup_key_parse(const struct uuid *backup_id, struct str text, struct tier_key *ret);

/* type: that of BackupIndex or BackupSnapshot. Appends the object. E_LIMIT. */
int backup_encode(const struct wire_type *type, const void *message, struct buf *out) MUST_CHECK;
/* The result points into the bytes and the arena. E_CRC, E_BAD; E_VERSION: a newer format. */
int backup_decode_index(struct bytes object, struct arena *arena, struct backup_index *ret) MUST_CHECK;
int backup_decode_snapshot(struct bytes object, struct arena *arena, struct backup_snapshot *ret) MUST_CHECK;
/* Of a point; a plain snapshot has none. E_BAD. */
int backup_decode_entries(const struct backup_snapshot *snapshot, struct arena *arena,
			  struct backup_entries *ret) MUST_CHECK;
/* By topic id and partition. */
int backup_compare_entries(const void *a, const void *b);
/* In sorted entries: the first for this partition, or NULL. */
const struct backup_entries_entry *backup_find_entry(const struct backup_entries *entries, const struct uuid *topic_id,
						     int32_t partition);

struct tier_entry backup_piece_entry(const struct backup_index_piece *piece);

/* Both append to `out`. Decrypting is false if the key is wrong. */
void backup_encrypt(const struct crypto *crypto, struct str key, struct bytes plain, struct buf *out);
bool backup_decrypt(const struct crypto *crypto, struct str key, struct bytes sealed, struct buf *out);

#endif
