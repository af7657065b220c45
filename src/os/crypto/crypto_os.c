/* crypto_os.c - see crypto_os.h. */
#include "os/crypto/crypto_os.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/param_build.h>
#include <openssl/rand.h>
#include <openssl/rsa.h>

#include "base/assert.h"
#include "base/minmax.h"

#define RSA_BITS_MIN 2048		/* [RFC 7518 3.3] */
#define COORDINATE_BYTES_MAX 66		/* P-521 */

static const EVP_MD *find_md(enum digest d)
{
	return d == DIGEST_SHA256 ? EVP_sha256() : d == DIGEST_SHA384 ? EVP_sha384() : EVP_sha512();
}

/* OpenSSL gives a NULL pointer a meaning of its own. */
static const uint8_t *never_null(struct bytes b)
{
	return b.len > 0 ? b.p : (const uint8_t *)"";
}

static void compute_hash(enum digest d, struct bytes data, uint8_t *ret)
{
	must(EVP_Digest(never_null(data), (size_t)data.len, ret, NULL, find_md(d), NULL) == 1);
}

static void compute_hmac(enum digest d, struct bytes key, struct bytes data, uint8_t *ret)
{
	must(HMAC(find_md(d), never_null(key), key.len, never_null(data), (size_t)data.len, ret, NULL) != NULL);
}

static void compute_pbkdf2(enum digest d, struct bytes password, struct bytes salt, int32_t iterations, uint8_t *ret)
{
	must(PKCS5_PBKDF2_HMAC((const char *)never_null(password), password.len, never_null(salt), salt.len, iterations,
			       find_md(d), digest_bytes(d), ret) == 1);
}

static void fill_random(void *ret, size_t bytes)
{
	must(RAND_bytes(ret, (int)bytes) == 1);
}

static EVP_PKEY *build_key(const char *type, OSSL_PARAM_BLD *builder)
{
	OSSL_PARAM *params = OSSL_PARAM_BLD_to_param(builder);
	EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
	EVP_PKEY *key = NULL;

	if (params && ctx && EVP_PKEY_fromdata_init(ctx) == 1)
		(void)EVP_PKEY_fromdata(ctx, &key, EVP_PKEY_PUBLIC_KEY, params);
	EVP_PKEY_CTX_free(ctx);
	OSSL_PARAM_free(params);
	return key;
}

static EVP_PKEY *build_rsa_key(const struct public_key *k, OSSL_PARAM_BLD *builder)
{
	BIGNUM *n = BN_bin2bn(k->first.p, k->first.len, NULL), *e = BN_bin2bn(k->second.p, k->second.len, NULL);
	EVP_PKEY *key = NULL;

	if (n && e && BN_num_bits(n) >= RSA_BITS_MIN && OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, n) &&
	    OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, e))
		key = build_key("RSA", builder);
	BN_free(n);
	BN_free(e);
	return key;
}

/* Each digest goes with one curve [RFC 7518 3.4]. */
static EVP_PKEY *build_ec_key(const struct public_key *k, enum digest d, OSSL_PARAM_BLD *builder)
{
	const char *curve = d == DIGEST_SHA256 ? "P-256" : d == DIGEST_SHA384 ? "P-384" : "P-521";
	int32_t size = d == DIGEST_SHA512 ? COORDINATE_BYTES_MAX : digest_bytes(d);
	uint8_t point[1 + 2 * COORDINATE_BYTES_MAX] = { POINT_CONVERSION_UNCOMPRESSED };

	if (k->first.len != size || k->second.len != size)
		return NULL;
	memcpy(point + 1, k->first.p, (size_t)size);
	memcpy(point + 1 + size, k->second.p, (size_t)size);
	if (!OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, curve, 0) ||
	    !OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point, 1 + 2 * (size_t)size))
		return NULL;
	return build_key("EC", builder);
}

/* Returns the length of *ret (OPENSSL_free), or 0. */
static int encode_ecdsa_signature(struct bytes signature, int32_t half, uint8_t **ret)
{
	if (signature.len != 2 * half)
		return 0;
	ECDSA_SIG *sig = ECDSA_SIG_new();
	BIGNUM *r = BN_bin2bn(signature.p, half, NULL), *s = BN_bin2bn(signature.p + half, half, NULL);

	must(sig && r && s && ECDSA_SIG_set0(sig, r, s) == 1);
	int len = i2d_ECDSA_SIG(sig, ret);

	ECDSA_SIG_free(sig);
	return max(len, 0);
}

static bool verify_signature(enum signature_scheme scheme, enum digest d, const struct public_key *k,
			     struct bytes data, struct bytes signature)
{
	OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
	EVP_MD_CTX *md = EVP_MD_CTX_new();
	EVP_PKEY_CTX *ctx = NULL;
	uint8_t *der = NULL;

	must(builder && md);
	EVP_PKEY *key = scheme == SIGNATURE_ECDSA ? build_ec_key(k, d, builder) : build_rsa_key(k, builder);
	bool ok = key && EVP_DigestVerifyInit(md, &ctx, find_md(d), NULL, key) == 1;

	if (ok && scheme == SIGNATURE_RSA_PSS)
		ok = EVP_PKEY_CTX_set_rsa_padding(ctx, RSA_PKCS1_PSS_PADDING) > 0 &&
		     EVP_PKEY_CTX_set_rsa_pss_saltlen(ctx, RSA_PSS_SALTLEN_DIGEST) > 0;
	if (ok && scheme == SIGNATURE_ECDSA) {
		signature.len = encode_ecdsa_signature(signature, k->first.len, &der);
		signature.p = der;
	}
	ok = ok && signature.len > 0 &&
	     EVP_DigestVerify(md, signature.p, (size_t)signature.len, never_null(data), (size_t)data.len) == 1;
	OPENSSL_free(der);
	EVP_MD_CTX_free(md);
	EVP_PKEY_free(key);
	OSSL_PARAM_BLD_free(builder);
	ERR_clear_error();
	return ok;
}

/* The nonce is zero, since no key encrypts twice. */
static EVP_CIPHER_CTX *run_cipher(const uint8_t *key, uint8_t *data, size_t n, int encrypts)
{
	static const uint8_t nonce[12];
	EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
	int len = 0;

	must(ctx && n <= INT32_MAX && EVP_CipherInit_ex(ctx, EVP_aes_256_gcm(), NULL, key, nonce, encrypts) == 1);
	must(n == 0 || EVP_CipherUpdate(ctx, data, &len, data, (int)n) == 1);
	return ctx;
}

static void encrypt_in_place(const uint8_t key[CIPHER_KEY_BYTES], uint8_t *data, size_t n,
			     uint8_t ret_tag[CIPHER_TAG_BYTES])
{
	EVP_CIPHER_CTX *ctx = run_cipher(key, data, n, 1);
	int len = 0;

	must(EVP_CipherFinal_ex(ctx, ret_tag, &len) == 1);
	must(EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_GCM_GET_TAG, CIPHER_TAG_BYTES, ret_tag) == 1);
	EVP_CIPHER_CTX_free(ctx);
}

static bool decrypt_in_place(const uint8_t key[CIPHER_KEY_BYTES], uint8_t *data, size_t n,
			     const uint8_t tag[CIPHER_TAG_BYTES])
{
	EVP_CIPHER_CTX *ctx = run_cipher(key, data, n, 0);
	uint8_t copy[CIPHER_TAG_BYTES];
	int len = 0;

	memcpy(copy, tag, sizeof copy);
	bool is_right = EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_GCM_SET_TAG, sizeof copy, copy) == 1 &&
			EVP_CipherFinal_ex(ctx, copy, &len) == 1;

	EVP_CIPHER_CTX_free(ctx);
	ERR_clear_error();
	return is_right;
}

void crypto_os_skip_cleanup(void)
{
	must(OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL) == 1);
}

const struct crypto *crypto_os(void)
{
	static const struct crypto port = { compute_hash, compute_hmac, compute_pbkdf2, fill_random, verify_signature,
					    encrypt_in_place, decrypt_in_place };

	return &port;
}
