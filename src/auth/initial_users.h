/*
 * initial_users.h - the value of initial.scram.users: the users with which a cluster begins, written as for
 * `kafka-storage.sh format --add-scram`. Semicolons separate several entries.
 *
 *   SCRAM-SHA-512=[name=admin,password=secret]
 *   SCRAM-SHA-512=[name=admin,iterations=8192,salt="BASE64",saltedpassword="BASE64"]
 *   SCRAM-SHA-512=[name=admin,iterations=8192,salt="BASE64",storedkey="BASE64",serverkey="BASE64"]
 *
 * The last form is Moldau's own. It has only what a server stores, so unlike the others it does not suffice to log in.
 *
 * A value that has "," or "]" must be in double quotation marks, and no value can contain one of those marks.
 */
#ifndef AUTH_INITIAL_USERS_H
#define AUTH_INITIAL_USERS_H

#include "auth/records.h"

#define INITIAL_USERS_MAX 16

struct initial_user {
	enum scram_mechanism mechanism;
	struct str name;
	struct str password;		/* null: salted_password or the keys stand for it */
	int32_t iterations;
	int32_t salt_len;		/* 0: a random salt is to be used */
	uint8_t salt[SCRAM_SALT_MAX];
	uint8_t salted_password[DIGEST_BYTES_MAX];
	bool has_keys;
	uint8_t stored_key[DIGEST_BYTES_MAX], server_key[DIGEST_BYTES_MAX];
};

struct initial_users {
	struct initial_user v[INITIAL_USERS_MAX];
	uint32_t n;
};

/* Returns NULL, or what is wrong, without quoting the text. The names and passwords point into the text. */
const char *initial_users_parse(struct str text, struct initial_users *ret);
/* What a server stores of an entry that has a salt. It refers to that salt. */
struct scram_credential initial_user_credential(const struct crypto *crypto, const struct initial_user *user);

#endif
