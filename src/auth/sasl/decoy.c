/* decoy.c - see decoy.h. */
#include "auth/sasl/decoy.h"

#include "base/strings.h"

#define BASE36 "0123456789abcdefghijklmnopqrstuvwxyz"
#define BLOCK_BYTES 32

static enum salt_style find_style(struct str salt)
{
	if (str_skip_prefix(&salt, SCRAM_SALT_MARK))
		return SALT_MARKED;
	for (int32_t i = 0; i < salt.len; i++)
		if ((salt.p[i] < '0' || salt.p[i] > '9') && (salt.p[i] < 'a' || salt.p[i] > 'z'))
			return SALT_BINARY;
	return SALT_BASE36;
}

int decoy_compare_shapes(const struct decoy_shape *a, const struct decoy_shape *b)
{
	if (a->iterations != b->iterations)
		return a->iterations < b->iterations ? -1 : 1;
	if (a->salt_bytes != b->salt_bytes)
		return a->salt_bytes < b->salt_bytes ? -1 : 1;
	return (int)a->style - (int)b->style;
}

struct decoy_shape decoy_shape_of(const struct scram_credential *real)
{
	return (struct decoy_shape){ real->iterations, real->salt.len, find_style(str_of_bytes(real->salt)) };
}

static void derive_block(const struct crypto *crypto, const uint8_t *seed, const struct decoy_shape *shape,
			 int32_t number, uint8_t *ret)
{
	const uint8_t label[] = { (uint8_t)number, (uint8_t)shape->style, (uint8_t)shape->salt_bytes,
				  (uint8_t)(shape->iterations >> 8), (uint8_t)shape->iterations };

	crypto->hmac(DIGEST_SHA256, (struct bytes){ seed, BLOCK_BYTES }, (struct bytes){ label, sizeof label }, ret);
}

/* The shape with the highest hash wins, so a new shape changes the decoys of only the names that it wins. */
static struct decoy_shape choose_shape(const struct crypto *crypto, const struct decoy_shapes *shapes,
				       const uint8_t *seed)
{
	struct decoy_shape chosen = { SCRAM_ITERATIONS_MIN, 24, SALT_BINARY };
	uint8_t score[DIGEST_BYTES_MAX], best[BLOCK_BYTES] = { 0 };

	for (int i = 0; i < shapes->n; i++) {
		derive_block(crypto, seed, &shapes->v[i], UINT8_MAX, score);
		if (memcmp(score, best, BLOCK_BYTES) < 0)
			continue;
		memcpy(best, score, BLOCK_BYTES);
		chosen = shapes->v[i];
	}
	return chosen;
}

struct scram_credential decoy_make(const struct crypto *crypto, const struct decoy_shapes *shapes, struct bytes key,
				   enum digest digest, struct bytes name, uint8_t *ret_salt)
{
	uint8_t decoy_key[DIGEST_BYTES_MAX], seed[DIGEST_BYTES_MAX], block[DIGEST_BYTES_MAX];

	crypto->hmac(DIGEST_SHA256, key.len > 0 ? key : (struct bytes){ NULL, 0 }, bytes_of_str(STR("decoy")),
		     decoy_key);
	crypto->hmac(digest, (struct bytes){ decoy_key, BLOCK_BYTES }, name, seed);
	struct decoy_shape shape = choose_shape(crypto, shapes, seed);

	for (int32_t i = 0; i < shape.salt_bytes; i++) {
		if (i % BLOCK_BYTES == 0)
			derive_block(crypto, seed, &shape, i / BLOCK_BYTES, block);
		uint8_t byte = block[i % BLOCK_BYTES];

		ret_salt[i] = shape.style == SALT_BASE36 ? (uint8_t)BASE36[byte % 36] : byte;
	}
	if (shape.style == SALT_MARKED)
		memcpy(ret_salt, SCRAM_SALT_MARK, sizeof SCRAM_SALT_MARK - 1);
	return (struct scram_credential){ .iterations = shape.iterations, .salt = { ret_salt, shape.salt_bytes } };
}
