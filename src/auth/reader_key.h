/*
 * reader_key.h - the credentials with which the replicators and channels of a control plane read its clusters.
 *
 * Each has a user of SASL_BROKER (IDENTITY_READER), whose key is derived from the broker key and the whole name:
 *   replicator-ID            may read all topics, and describe everything
 *   channel-ID:TOPIC:GROUP   may read and describe that topic and that group, and nothing else
 * A name with another topic has another key. The user logs in only while the node /tokens/<name up to ':'> exists.
 */
#ifndef AUTH_READER_KEY_H
#define AUTH_READER_KEY_H

#include "auth/encoding.h"
#include "base/str.h"
#include "base/strings.h"
#include "io/crypto.h"

#define READER_USER_PREFIX "replicator-"	/* and the replicator's id; brokers have numbers for names */
#define READER_CHANNEL_PREFIX "channel-"
#define READER_DIRECTORY "/tokens/"
#define READER_KEY_BYTES 33		/* 32 hexadecimal digits and the final 0 */

static inline bool reader_is_channel(struct str name)
{
	return str_skip_prefix(&name, READER_CHANNEL_PREFIX);
}

static inline bool reader_is_user(struct str name)
{
	return reader_is_channel(name) || str_skip_prefix(&name, READER_USER_PREFIX);
}

/* The name of the user's node in READER_DIRECTORY. */
static inline struct str reader_node_name(struct str name)
{
	return str_next_field(&name, ':');
}

void reader_key_format(const struct crypto *crypto, struct bytes broker_key, struct str user,
		       char ret[READER_KEY_BYTES]);

#endif
