/*
 * copy_format.h - a copy of the control plane's state as an object in the bucket; see copies.h.
 *
 * Its key is control-plane/STATE-ID/SEQUENCE-RANDOM, with 12 digits and 8 characters. It has:
 *   8 bytes    "MOLDAUS1"
 *   1 byte     'F' if the secret is that of backup-key-file, 'R' if it is the root key's
 *   32 bytes   a salt; the cipher's key is its HMAC-SHA-256 under the secret
 *   the backup, encrypted with AES-256-GCM, and the tag
 *
 * A copy that either secret opens has "MOLDAUS2", and then three such blocks. The first two have a random secret, as a
 * JSON array with a string of 52 characters, under 'F' and under 'R'. The third, marked 'F', has the backup
 * under that secret.
 */
#ifndef CONTROL_STORE_COPY_FORMAT_H
#define CONTROL_STORE_COPY_FORMAT_H

#include <jansson.h>
#include <stdint.h>

#include "base/strings.h"

enum copy_secret_kind {
	COPY_BY_KEY_FILE = 'F',
	COPY_BY_ROOT_KEY = 'R',
};

struct copy_secrets {			/* each is empty if it is not known */
	struct str key_file, root_key;
};

/* A new block of *ret_bytes. The secret is not empty. */
uint8_t *copy_seal(struct str text, enum copy_secret_kind kind, struct str secret, size_t *ret_bytes);
/* The same for each secret that is known. NULL: none is. */
uint8_t *copy_seal_for_all(struct str text, const struct copy_secrets *secrets, size_t *ret_bytes);
/* Decrypts in place, and returns a new value. NULL: *ret_problem continues a sentence that begins with "the copy". */
json_t *copy_unseal(uint8_t *sealed, size_t bytes, const struct copy_secrets *secrets, const char **ret_problem);
/* 0: the key is not that of a copy. */
int64_t copy_parse_sequence(const char *key);

#endif
