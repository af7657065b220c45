/* hash_os.c - see hash_os.h. */
#include "os/crypto/hash_os.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "base/assert.h"

static const EVP_MD *digest_of(enum hash_kind kind)
{
	const EVP_MD *md = NULL;

	switch (kind) {
	case HASH_MD5:
		md = EVP_md5();
		break;
	case HASH_SHA1:
		md = EVP_sha1();
		break;
	case HASH_SHA256:
		md = EVP_sha256();
		break;
	}
	return md;
}

void hash_os(enum hash_kind kind, const void *p, size_t n, uint8_t *ret)
{
	unsigned len = 0;

	must(EVP_Digest(p, n, ret, &len, digest_of(kind), NULL) == 1 && len <= HASH_BYTES_MAX);
}

bool hash_os_try_md5(const void *p, size_t n, uint8_t ret[16])
{
	return EVP_Digest(p, n, ret, NULL, EVP_md5(), NULL) == 1;
}

void hash_os_hmac(enum hash_kind kind, const void *key, size_t key_len, const void *p, size_t n, uint8_t *ret)
{
	must(HMAC(digest_of(kind), key, (int)key_len, p, n, ret, NULL) != NULL);
}
