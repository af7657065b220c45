/* initial_users.c - see initial_users.h. */
#include "auth/initial_users.h"

#include "auth/encoding.h"
#include "auth/sasl/scram.h"
#include "base/conf.h"
#include "base/strings.h"

#define SYNTAX "an entry must look like SCRAM-SHA-512=[name=NAME,password=PASSWORD]"

struct fields {				/* null: the entry lacks it */
	struct str name, password, iterations, salt, salted_password, stored_key, server_key;
};

/* Removes and returns the text before the first of these characters, or all of it. */
static struct str take_until(struct str *rest, const char *ends)
{
	struct str taken = { rest->p, 0 };

	while (taken.len < rest->len && !memchr(ends, rest->p[taken.len], strlen(ends)))
		taken.len++;
	rest->p += taken.len;
	rest->len -= taken.len;
	return taken;
}

static struct str *find_field(struct fields *fields, struct str name)
{
	if (str_is(name, "name"))
		return &fields->name;
	if (str_is(name, "password"))
		return &fields->password;
	if (str_is(name, "iterations"))
		return &fields->iterations;
	if (str_is(name, "salt"))
		return &fields->salt;
	if (str_is(name, "saltedpassword"))
		return &fields->salted_password;
	if (str_is(name, "storedkey"))
		return &fields->stored_key;
	if (str_is(name, "serverkey"))
		return &fields->server_key;
	return NULL;
}

static const char *take_field(struct str *rest, struct fields *fields)
{
	struct str *value = find_field(fields, conf_trim(take_until(rest, "=")));

	if (!str_skip_prefix(rest, "="))
		return SYNTAX;
	if (!value)
		return "the fields of an entry are name, password, iterations, salt, saltedpassword, storedkey and "
		       "serverkey";
	if (value->len >= 0)
		return "an entry has the same field twice";
	if (!str_skip_prefix(rest, "\"")) {
		*value = take_until(rest, ",]");
		return NULL;
	}
	*value = take_until(rest, "\"");
	if (!str_skip_prefix(rest, "\""))
		return "a quotation mark is not closed";
	return NULL;
}

static const char *read_keys(const struct fields *fields, struct initial_user *user)
{
	int32_t len = digest_bytes(scram_digest(user->mechanism));

	if (user->salt_len == 0 || fields->stored_key.len < 0 || fields->server_key.len < 0)
		return "storedkey, serverkey and salt must be set together";
	if (base64_decode(BASE64_STANDARD, fields->stored_key, user->stored_key, sizeof user->stored_key) != len ||
	    base64_decode(BASE64_STANDARD, fields->server_key, user->server_key, sizeof user->server_key) != len)
		return "each key must be base64, of 32 bytes for SCRAM-SHA-256 and of 64 for SCRAM-SHA-512";
	return NULL;
}

static const char *read_secret(const struct fields *fields, struct initial_user *user)
{
	bool has_password = fields->password.len >= 0;
	bool has_salted_password = fields->salted_password.len >= 0;

	user->has_keys = fields->stored_key.len >= 0 || fields->server_key.len >= 0;
	if (has_password + has_salted_password + user->has_keys != 1)
		return "an entry needs either password or saltedpassword, or storedkey with serverkey";
	if (fields->salt.len >= 0) {
		user->salt_len = base64_decode(BASE64_STANDARD, fields->salt, user->salt, sizeof user->salt);
		if (user->salt_len <= 0)
			return "salt must be 1 to 256 bytes in base64";
	}
	user->password = fields->password;
	if (has_password && fields->password.len == 0)
		return "a password must not be empty";
	if (has_password)
		return NULL;
	if (user->has_keys)
		return read_keys(fields, user);
	if (user->salt_len == 0)
		return "saltedpassword needs the salt that it was made with";
	int32_t len = base64_decode(BASE64_STANDARD, fields->salted_password, user->salted_password,
				    sizeof user->salted_password);

	if (len != digest_bytes(scram_digest(user->mechanism)))
		return "saltedpassword must be base64, of 32 bytes for SCRAM-SHA-256 and of 64 for SCRAM-SHA-512";
	return NULL;
}

static const char *read_fields(const struct fields *fields, struct initial_user *user)
{
	int64_t iterations = SCRAM_ITERATIONS_MIN;

	if (fields->name.len <= 0 || fields->name.len > AUTH_NAME_MAX)
		return "an entry needs a name of 1 to 1024 bytes";
	if (fields->iterations.len >= 0 && !conf_parse_int(fields->iterations, &iterations))
		return "iterations must be a number";
	if (iterations < SCRAM_ITERATIONS_MIN || iterations > SCRAM_ITERATIONS_MAX)
		return "iterations must be from 4096 to 16384";
	user->name = fields->name;
	user->iterations = (int32_t)iterations;
	return read_secret(fields, user);
}

static const char *take_user(struct str *rest, struct initial_user *user)
{
	struct fields fields = { STR_NULL, STR_NULL, STR_NULL, STR_NULL, STR_NULL, STR_NULL, STR_NULL };

	*user = (struct initial_user){ 0 };
	if (str_skip_prefix(rest, "SCRAM-SHA-256=["))
		user->mechanism = SCRAM_SHA_256;
	else if (str_skip_prefix(rest, "SCRAM-SHA-512=["))
		user->mechanism = SCRAM_SHA_512;
	else
		return SYNTAX;
	do {
		const char *why = take_field(rest, &fields);

		if (why)
			return why;
	} while (str_skip_prefix(rest, ","));
	if (!str_skip_prefix(rest, "]"))
		return SYNTAX;
	return read_fields(&fields, user);
}

static bool is_listed(const struct initial_users *users, const struct initial_user *user)
{
	for (uint32_t i = 0; i < users->n; i++)
		if (users->v[i].mechanism == user->mechanism && str_eq(users->v[i].name, user->name))
			return true;
	return false;
}

const char *initial_users_parse(struct str text, struct initial_users *ret)
{
	ret->n = 0;
	if (text.len <= 0)
		return NULL;
	for (struct str rest = conf_trim(text); rest.len > 0; rest = conf_trim(rest)) {
		if (ret->n == INITIAL_USERS_MAX)
			return "it has more than 16 entries";
		const char *why = take_user(&rest, &ret->v[ret->n]);

		if (why)
			return why;
		if (is_listed(ret, &ret->v[ret->n]))
			return "a user has two entries for one mechanism";
		ret->n++;
		rest = conf_trim(rest);
		if (rest.len > 0 && !str_skip_prefix(&rest, ";"))
			return "entries must be separated by semicolons";
	}
	return NULL;
}

struct scram_credential initial_user_credential(const struct crypto *crypto, const struct initial_user *user)
{
	struct scram_credential credential = { .iterations = user->iterations, .salt = { user->salt, user->salt_len } };
	enum digest digest = scram_digest(user->mechanism);

	if (user->password.len >= 0)
		return scram_make_credential(crypto, digest, bytes_of_str(user->password), credential.salt,
					     user->iterations);
	if (!user->has_keys) {
		scram_derive_keys(crypto, digest, user->salted_password, &credential);
		return credential;
	}
	memcpy(credential.stored_key, user->stored_key, sizeof credential.stored_key);
	memcpy(credential.server_key, user->server_key, sizeof credential.server_key);
	return credential;
}
