/* reader_key.h - the credential with which another cluster of the same control plane mirrors this one. */
#ifndef AUTH_READER_KEY_H
#define AUTH_READER_KEY_H

#include "base/str.h"
#include "io/crypto.h"

#define READER_KEY_USER "reader"	/* of SASL_BROKER; brokers have numbers for names */
#define READER_KEY_BYTES 33		/* 32 hexadecimal digits and the final 0 */

/* It is derived from the broker key, and may only read and describe (IDENTITY_READER). */
void reader_key_format(const struct crypto *crypto, struct bytes broker_key, char ret[READER_KEY_BYTES]);

#endif
