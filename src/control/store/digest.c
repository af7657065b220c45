/* digest.c - see digest.h. */
#include "control/store/digest.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "control/store/record.h"
#include "os/crypto/hash_os.h"

void record_digest(const json_t *value, size_t bytes, char *ret)
{
	char *text = json_dumps(value, JSON_COMPACT | JSON_SORT_KEYS);
	uint8_t digest[HASH_BYTES_MAX];

	must(text != NULL);
	hash_os(HASH_SHA256, text, strlen(text), digest);
	record_hex(digest, bytes, ret);
	free(text);
}
