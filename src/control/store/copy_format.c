/* copy_format.c - see copy_format.h. */
#include "control/store/copy_format.h"

#include <string.h>

#include "base/assert.h"
#include "base/conf.h"
#include "base/mem.h"
#include "os/crypto/crypto_os.h"

#define MAGIC "MOLDAUS1"
#define MAGIC_BYTES 8
#define SALT_AT (MAGIC_BYTES + 1)
#define SALT_BYTES 32
#define HEADER_BYTES (SALT_AT + SALT_BYTES)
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

static bool has_header(const uint8_t *sealed, size_t bytes)
{
	if (bytes < HEADER_BYTES + CIPHER_TAG_BYTES || memcmp(sealed, MAGIC, MAGIC_BYTES) != 0)
		return false;
	return sealed[MAGIC_BYTES] == COPY_BY_KEY_FILE || sealed[MAGIC_BYTES] == COPY_BY_ROOT_KEY;
}

json_t *copy_unseal(uint8_t *sealed, size_t bytes, const struct copy_secrets *secrets, const char **ret_problem)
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
	*ret_problem = "is no backup of moldau-control";
	return json_loadb((const char *)sealed + HEADER_BYTES, len, 0, NULL);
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
