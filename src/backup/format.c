/* format.c - see format.h. */
#include "backup/format.h"

#include "base/minmax.h"
#include "base/search.h"
#include "tier/envelope.h"
#include "tier/footer.h"

#define DIRECTORY "backup/"
#define DIRECTORY_BYTES (sizeof DIRECTORY - 1)
#define ID_BYTES 33			/* with its slash */
#define SALT_BYTES 32
#define OFFSET_MAX (INT64_MAX / 2)

static const struct tier_format index_format = { 0x4d4c4249, 1, BACKUP_OBJECT_BYTES_MAX };	/* MLBI */
static const struct tier_format snapshot_format = { 0x4d4c4253, 1, BACKUP_OBJECT_BYTES_MAX };	/* MLBS */
static const struct tier_format point_format = { 0x4d4c4253, 2, BACKUP_OBJECT_BYTES_MAX };

static void insert_directory(char key[TIER_KEY_MAX])
{
	memmove(key + ID_BYTES + DIRECTORY_BYTES, key + ID_BYTES, strlen(key + ID_BYTES) + 1);
	memcpy(key + ID_BYTES, DIRECTORY, DIRECTORY_BYTES);
}

void backup_key_format(const struct uuid *backup_id, const struct tier_key *key, char ret[TIER_KEY_MAX])
{
	tier_key_format(backup_id, key, ret);
	insert_directory(ret);
}

void backup_key_prefix(const struct uuid *backup_id, const struct uuid *topic_id, int32_t partition,
		       char ret[TIER_KEY_MAX])
{
	tier_key_prefix(backup_id, topic_id, partition, ret);
	insert_directory(ret);
}

bool backup_key_parse(const struct uuid *backup_id, struct str text, struct tier_key *ret)
{
	const size_t rest_at = ID_BYTES + DIRECTORY_BYTES;
	char key[TIER_KEY_MAX];

	if (text.len < (int32_t)rest_at || text.len >= TIER_KEY_MAX ||
	    memcmp(text.p + ID_BYTES, DIRECTORY, DIRECTORY_BYTES) != 0)
		return false;
	memcpy(key, text.p, ID_BYTES);
	memcpy(key + ID_BYTES, text.p + rest_at, (size_t)text.len - rest_at);
	return tier_key_parse(backup_id, (struct str){ key, text.len - (int32_t)DIRECTORY_BYTES }, ret);
}

int backup_encode(const struct wire_type *type, const void *message, struct buf *out)
{
	const struct tier_format *format = &index_format;
	size_t from = out->len;
	uint32_t crc;

	if (type == &wire_backup_snapshot)
		format = ((const struct backup_snapshot *)message)->entries.len > 0 ? &point_format : &snapshot_format;
	if (wire_encode(type, 0, message, out) != OK)
		return E_LIMIT;
	return tier_envelope_seal(format, out, from, &crc);
}

static int decode(const struct tier_format *format, const struct wire_type *type, struct bytes object,
		  struct arena *arena, void *ret)
{
	struct mp_reader body;
	uint32_t crc;
	int err = tier_envelope_open(format, object.p, (size_t)max(object.len, 0), &body, &crc);

	return err ? err : wire_decode(type, 0, body.p, body.len, arena, ret) == OK ? OK : E_BAD;
}

static bool is_valid_piece(const struct backup_index_piece *p)
{
	return p->start >= 0 && p->start < p->end && p->bytes > 0 && p->bytes <= UINT32_MAX && p->random != 0 &&
	       p->footer_bytes > 0 && (uint32_t)p->footer_bytes <= TIER_FOOTER_BYTES_MAX;
}

int backup_decode_index(struct bytes object, struct arena *arena, struct backup_index *ret)
{
	int err = decode(&index_format, &wire_backup_index, object, arena, ret);

	if (err)
		return err;
	for (int32_t i = 0; i < ret->pieces_n; i++)
		if (!is_valid_piece(&ret->pieces[i]) ||
		    ret->pieces[i].end != (i + 1 < ret->pieces_n ? ret->pieces[i + 1].start : ret->end))
			return E_BAD;
	return ret->start >= 0 && ret->start <= ret->end && ret->end <= OFFSET_MAX && ret->tier_end <= ret->end &&
	       ret->tier_sequence >= 0 ? OK : E_BAD;
}

int backup_decode_snapshot(struct bytes object, struct arena *arena, struct backup_snapshot *ret)
{
	return decode(&point_format, &wire_backup_snapshot, object, arena, ret);
}

int backup_compare_entries(const void *a, const void *b)
{
	const struct backup_entries_entry *x = a, *y = b;
	int order = memcmp(&x->topic_id, &y->topic_id, sizeof x->topic_id);

	return order ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

int backup_decode_entries(const struct backup_snapshot *snapshot, struct arena *arena, struct backup_entries *ret)
{
	*ret = (struct backup_entries){ .entries_n = 0 };
	if (snapshot->entries.len <= 0)
		return OK;
	if (wire_decode(&wire_backup_entries, 0, snapshot->entries.p, (size_t)snapshot->entries.len, arena, ret) != OK)
		return E_BAD;
	for (int32_t i = 0; i < ret->entries_n; i++) {
		const struct backup_entries_entry *e = &ret->entries[i];

		if (e->start < 0 || e->start > e->end || e->end > OFFSET_MAX || e->sequence < 0 || e->bytes < 0 ||
		    (i > 0 && backup_compare_entries(e - 1, e) >= 0))
			return E_BAD;
	}
	return OK;
}

const struct backup_entries_entry *backup_find_entry(const struct backup_entries *entries, const struct uuid *topic_id,
						     int32_t partition)
{
	const struct backup_entries_entry wanted = { .topic_id = *topic_id, .partition = partition };
	int32_t at = lower_bound(i, entries->entries_n, backup_compare_entries(&entries->entries[i], &wanted) < 0);

	if (at >= entries->entries_n || backup_compare_entries(&entries->entries[at], &wanted) != 0)
		return NULL;
	return &entries->entries[at];
}

struct tier_entry backup_piece_entry(const struct backup_index_piece *piece)
{
	return (struct tier_entry){
		.name = { (uint64_t)piece->sequence, (uint64_t)piece->random }, .start = piece->start,
		.end = piece->end, .bytes = (uint64_t)piece->bytes, .max_timestamp = piece->max_timestamp,
		.meta_bytes = (uint32_t)piece->footer_bytes, .footer_crc = piece->footer_crc,
	};
}

/* A salt, a tag, and the bytes. The cipher's key is the HMAC of the salt. */
void backup_encrypt(const struct crypto *crypto, struct str key, struct bytes plain, struct buf *out)
{
	uint8_t cipher_key[CIPHER_KEY_BYTES], *salt = buf_room(out, SALT_BYTES + CIPHER_TAG_BYTES + (size_t)plain.len);

	if (!salt)
		return;
	uint8_t *data = memcpy(salt + SALT_BYTES + CIPHER_TAG_BYTES, plain.p, (size_t)plain.len);

	crypto->random(salt, SALT_BYTES);
	crypto->hmac(DIGEST_SHA256, bytes_of_str(key), (struct bytes){ salt, SALT_BYTES }, cipher_key);
	crypto->encrypt(cipher_key, data, (size_t)plain.len, salt + SALT_BYTES);
}

bool backup_decrypt(const struct crypto *crypto, struct str key, struct bytes sealed, struct buf *out)
{
	const int32_t head = SALT_BYTES + CIPHER_TAG_BYTES;
	uint8_t cipher_key[CIPHER_KEY_BYTES],
		*data = sealed.len > head ? buf_room(out, (size_t)(sealed.len - head)) : NULL;

	if (!data)
		return false;
	memcpy(data, sealed.p + head, (size_t)(sealed.len - head));
	crypto->hmac(DIGEST_SHA256, bytes_of_str(key), (struct bytes){ sealed.p, SALT_BYTES }, cipher_key);
	return crypto->decrypt(cipher_key, data, (size_t)(sealed.len - head), sealed.p + SALT_BYTES);
}
