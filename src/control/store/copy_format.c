/* copy_format.c - see copy_format.h. */
#include "control/store/copy_format.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/conf.h"
#include "base/mem.h"
#include "control/store/record.h"
#include "os/crypto/crypto_os.h"

#define MAGIC "MOLDAUS1"
#define MAGIC_2 "MOLDAUS2"
#define MAGIC_BYTES 8
#define SALT_AT (MAGIC_BYTES + 1)
#define SALT_BYTES 32
#define HEADER_BYTES (SALT_AT + SALT_BYTES)
#define INNER_SECRET_CHARS 52		/* of five bits each */
#define ENVELOPE_BYTES (HEADER_BYTES + INNER_SECRET_CHARS + 4 + CIPHER_TAG_BYTES)
#define BODY_AT (MAGIC_BYTES + 2 * ENVELOPE_BYTES)
#define SEQUENCE_DIGITS 12
#define NAME_CHARS (SEQUENCE_DIGITS + 1 + 8)

static void derive_key(const uint8_t *header, struct str secret, uint8_t ret[DIGEST_BYTES_MAX])
{
	crypto_os()->hmac(DIGEST_SHA256, bytes_of_str(secret), (struct bytes){ header + SALT_AT, SALT_BYTES }, ret);
}

uint8_t *copy_seal(struct str text, enum copy_secret_kind kind, struct str secret, size_t *ret_bytes)
{
	size_t len = (size_t)text.len;
	uint8_t key[DIGEST_BYTES_MAX];

	must(secret.len > 0);
	*ret_bytes = HEADER_BYTES + len + CIPHER_TAG_BYTES;
	uint8_t *sealed = mem_alloc(*ret_bytes);

	memcpy(sealed, MAGIC, MAGIC_BYTES);
	sealed[MAGIC_BYTES] = (uint8_t)kind;
	crypto_os()->random(sealed + SALT_AT, SALT_BYTES);
	derive_key(sealed, secret, key);
	memcpy(sealed + HEADER_BYTES, text.p, len);
	crypto_os()->encrypt(key, sealed + HEADER_BYTES, len, sealed + HEADER_BYTES + len);
	return sealed;
}

static void seal_into(uint8_t *to, struct str text, enum copy_secret_kind kind, struct str secret)
{
	size_t bytes;
	uint8_t *block = copy_seal(text, kind, secret, &bytes);

	memcpy(to, block, bytes);
	mem_free(block);
}

uint8_t *copy_seal_for_all(struct str text, const struct copy_secrets *secrets, size_t *ret_bytes)
{
	char inner[INNER_SECRET_CHARS + 1], quoted[sizeof inner + 4];

	if (secrets->key_file.len <= 0 && secrets->root_key.len <= 0)
		return NULL;
	if (secrets->key_file.len <= 0)
		return copy_seal(text, COPY_BY_ROOT_KEY, secrets->root_key, ret_bytes);
	if (secrets->root_key.len <= 0)
		return copy_seal(text, COPY_BY_KEY_FILE, secrets->key_file, ret_bytes);
	*ret_bytes = BODY_AT + HEADER_BYTES + (size_t)text.len + CIPHER_TAG_BYTES;
	uint8_t *sealed = mem_alloc(*ret_bytes);

	record_random_text(inner, INNER_SECRET_CHARS);
	snprintf(quoted, sizeof quoted, "[\"%s\"]", inner);
	memcpy(sealed, MAGIC_2, MAGIC_BYTES);
	seal_into(sealed + MAGIC_BYTES, str_of(quoted), COPY_BY_KEY_FILE, secrets->key_file);
	seal_into(sealed + MAGIC_BYTES + ENVELOPE_BYTES, str_of(quoted), COPY_BY_ROOT_KEY, secrets->root_key);
	seal_into(sealed + BODY_AT, text, COPY_BY_KEY_FILE, str_of(inner));
	return sealed;
}

static bool has_header(const uint8_t *sealed, size_t bytes)
{
	if (bytes < HEADER_BYTES + CIPHER_TAG_BYTES || memcmp(sealed, MAGIC, MAGIC_BYTES) != 0)
		return false;
	return sealed[MAGIC_BYTES] == COPY_BY_KEY_FILE || sealed[MAGIC_BYTES] == COPY_BY_ROOT_KEY;
}

static json_t *open_block(uint8_t *sealed, size_t bytes, const struct copy_secrets *secrets, const char **ret_problem)
{
	uint8_t key[DIGEST_BYTES_MAX];

	*ret_problem = "is damaged, or a newer release wrote it";
	if (!has_header(sealed, bytes))
		return NULL;
	size_t len = bytes - HEADER_BYTES - CIPHER_TAG_BYTES;
	bool uses_file = sealed[MAGIC_BYTES] == COPY_BY_KEY_FILE;
	struct str secret = uses_file ? secrets->key_file : secrets->root_key;

	*ret_problem = uses_file ? "cannot be decrypted; it needs the backup-key-file with which it was written" :
				   "cannot be decrypted; it needs the earlier root key, as MOLDAU_ACCESS_KEY=ID:SECRET";
	if (secret.len <= 0)		/* anybody who can write to the bucket could make a copy for an empty one */
		return NULL;
	derive_key(sealed, secret, key);
	if (!crypto_os()->decrypt(key, sealed + HEADER_BYTES, len, sealed + HEADER_BYTES + len))
		return NULL;
	*ret_problem = "is not a moldau-control backup";
	return json_loadb((const char *)sealed + HEADER_BYTES, len, 0, NULL);
}

json_t *copy_unseal(uint8_t *sealed, size_t bytes, const struct copy_secrets *secrets, const char **ret_problem)
{
	if (bytes < BODY_AT || memcmp(sealed, MAGIC_2, MAGIC_BYTES) != 0)
		return open_block(sealed, bytes, secrets, ret_problem);
	json_t *secret = open_block(sealed + MAGIC_BYTES, ENVELOPE_BYTES, secrets, ret_problem);

	if (!secret)
		secret = open_block(sealed + MAGIC_BYTES + ENVELOPE_BYTES, ENVELOPE_BYTES, secrets, ret_problem);
	const struct copy_secrets inner = { .key_file = str_of(json_string_value(json_array_get(secret, 0))) };
	json_t *backup = open_block(sealed + BODY_AT, bytes - BODY_AT, &inner, ret_problem);

	*ret_problem = "is damaged";
	if (!secret)
		*ret_problem = "cannot be decrypted; it needs the earlier root key, as MOLDAU_ACCESS_KEY=ID:SECRET, or "
			       "the earlier backup.key, as backup-key-file";
	json_decref(secret);
	return backup;
}

int64_t copy_parse_sequence(const char *key)
{
	const char *slash = strrchr(key, '/');
	const char *name = slash ? slash + 1 : "";
	int64_t sequence;

	if (strlen(name) != NAME_CHARS || strspn(name, "0123456789") != SEQUENCE_DIGITS)
		return 0;
	return conf_parse_int((struct str){ name, SEQUENCE_DIGITS }, &sequence) ? sequence : 0;
}
