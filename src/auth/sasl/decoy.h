/*
 * decoy.h - the SCRAM challenge for a user that does not exist.
 *
 * Each tool makes salts of its own length and alphabet, so a decoy imitates one of the shapes that the cluster's real
 * credentials have. It is the same at every attempt and on every broker, as long as the cluster has that shape.
 */
#ifndef AUTH_DECOY_H
#define AUTH_DECOY_H

#include <stdint.h>

#include "auth/records.h"

#define DECOY_SHAPES_MAX 16

enum salt_style { SALT_BINARY, SALT_BASE36, SALT_MARKED };	/* librdkafka's, Java's, a secret's */

struct decoy_shape {
	int32_t iterations, salt_bytes;
	enum salt_style style;
};

struct decoy_shapes {			/* the first ones in the order of decoy_compare_shapes() */
	struct decoy_shape v[DECOY_SHAPES_MAX];
	int n;
};

struct decoy_shape decoy_shape_of(const struct scram_credential *real);
int decoy_compare_shapes(const struct decoy_shape *a, const struct decoy_shape *b);
/* `key` is a secret of the cluster. The result refers to ret_salt[SCRAM_SALT_MAX], and matches no password. */
struct scram_credential decoy_make(const struct crypto *crypto, const struct decoy_shapes *shapes, struct bytes key,
				   enum digest digest, struct bytes name, uint8_t *ret_salt);

#endif
