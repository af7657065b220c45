/*
 * reader_key.h - the credential with which a replicator of the same control plane mirrors this cluster.
 *
 * Each replicator has a user of SASL_BROKER, whose key is derived from the broker key and its name. It may only read
 * and describe (IDENTITY_READER), and only while the node /tokens/<user> exists.
 */
#ifndef AUTH_READER_KEY_H
#define AUTH_READER_KEY_H

#include "auth/encoding.h"
#include "base/str.h"
#include "io/crypto.h"

#define READER_USER_PREFIX "replicator-"	/* and the replicator's id; brokers have numbers for names */
#define READER_DIRECTORY "/tokens/"
#define READER_KEY_BYTES 33		/* 32 hexadecimal digits and the final 0 */

static inline bool reader_is_user(struct str name)
{
	return str_skip_prefix(&name, READER_USER_PREFIX);
}

void reader_key_format(const struct crypto *crypto, struct bytes broker_key, struct str user,
		       char ret[READER_KEY_BYTES]);

#endif
