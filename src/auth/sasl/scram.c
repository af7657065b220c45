/* scram.c - see scram.h. */
#include "auth/sasl/scram.h"

#include "auth/encoding.h"
#include "base/conf.h"
#include "base/text.h"

#define MESSAGE_MAX 8192		/* bytes; a name of AUTH_NAME_MAX may triple when it is escaped */
#define NONCE_BYTES 24
#define CLIENT_ITERATIONS_MAX 1000000	/* a server must not keep a client busy for long */

#define MALFORMED "the SCRAM message is malformed"

void scram_init(struct scram *s, const struct crypto *crypto, enum digest digest)
{
	*s = (struct scram){ .crypto = crypto, .digest = digest };
	buf_init(&s->transcript, (size_t)3 * MESSAGE_MAX);
	buf_init(&s->header, MESSAGE_MAX);
	buf_init(&s->nonce, MESSAGE_MAX);
}

void scram_release(struct scram *s)
{
	buf_release(&s->transcript);
	buf_release(&s->header);
	buf_release(&s->nonce);
}

static struct bytes digest_view(enum digest digest, const uint8_t *p)
{
	return (struct bytes){ p, digest_bytes(digest) };
}

static void derive_client_key(const struct crypto *crypto, enum digest digest, const uint8_t *salted, uint8_t *ret)
{
	crypto->hmac(digest, digest_view(digest, salted), bytes_of_str(STR("Client Key")), ret);
}

void scram_derive_keys(const struct crypto *crypto, enum digest digest, const uint8_t *salted_password,
		       struct scram_credential *credential)
{
	uint8_t client_key[DIGEST_BYTES_MAX];

	derive_client_key(crypto, digest, salted_password, client_key);
	crypto->hash(digest, digest_view(digest, client_key), credential->stored_key);
	crypto->hmac(digest, digest_view(digest, salted_password), bytes_of_str(STR("Server Key")),
		     credential->server_key);
}

struct scram_credential scram_make_credential(const struct crypto *crypto, enum digest digest, struct bytes password,
					      struct bytes salt, int32_t iterations)
{
	struct scram_credential credential = { .iterations = iterations, .salt = salt };
	uint8_t salted[DIGEST_BYTES_MAX];

	crypto->pbkdf2(digest, password, salt, iterations, salted);
	scram_derive_keys(crypto, digest, salted, &credential);
	return credential;
}

static void sign_transcript(const struct scram *s, const uint8_t *key, uint8_t *ret)
{
	s->crypto->hmac(s->digest, digest_view(s->digest, key), bytes_of_buf(&s->transcript), ret);
}

/* Turns a client key into its proof, or a proof into its client key. */
static void apply_client_signature(const struct scram *s, const uint8_t *stored_key, uint8_t *value)
{
	uint8_t signature[DIGEST_BYTES_MAX];

	sign_transcript(s, stored_key, signature);
	for (int32_t i = 0; i < digest_bytes(s->digest); i++)
		value[i] ^= signature[i];
}

static void append_random_nonce(struct scram *s)
{
	uint8_t random[NONCE_BYTES];

	s->crypto->random(random, sizeof random);
	base64_append(&s->nonce, BASE64_URL, (struct bytes){ random, sizeof random });
}

/* Adds what was written to `out` from `start` on. */
static void record_output(struct scram *s, const struct buf *out, size_t start)
{
	if (!out->bad)
		buf_put(&s->transcript, out->p + start, out->len - start);
}

/* Takes the next attribute from *rest; null if it is not the expected one. */
static struct str take_attribute(struct str *rest, const char *prefix)
{
	struct str field = str_next_field(rest, ',');

	return str_skip_prefix(&field, prefix) ? field : STR_NULL;
}

static bool unescape_name(struct str name, struct buf *ret)
{
	while (name.len > 0) {
		if (str_skip_prefix(&name, "=2C")) {
			buf_u8(ret, ',');
		} else if (str_skip_prefix(&name, "=3D")) {
			buf_u8(ret, '=');
		} else if (name.p[0] == '=' || name.p[0] == 0) {
			return false;
		} else {
			buf_u8(ret, (uint8_t)name.p[0]);
			name = (struct str){ name.p + 1, name.len - 1 };
		}
	}
	return ret->len > 0 && !ret->bad;
}

const char *scram_server_read_first(struct scram *s, struct str message, struct buf *user)
{
	struct str rest = message;
	struct str binding = str_next_field(&rest, ','), authzid = str_next_field(&rest, ','), bare = rest;
	struct str name = take_attribute(&rest, "n="), nonce = take_attribute(&rest, "r=");

	if (message.len > MESSAGE_MAX || nonce.len <= 0 || !unescape_name(name, user))
		return MALFORMED;
	if (!str_is(binding, "n") && !str_is(binding, "y"))
		return "channel binding is not supported";
	if (authzid.len > 0 && !(str_skip_prefix(&authzid, "a=") && str_eq(authzid, name)))
		return "the authorization id differs from the user name";
	while (rest.len > 0)
		if (str_is_nocase(str_next_field(&rest, ','), "tokenauth=true"))
			return "delegation tokens are not supported";
	buf_put_str(&s->header, (struct str){ message.p, message.len - bare.len });
	buf_put_str(&s->transcript, bare);
	buf_put_str(&s->nonce, nonce);
	append_random_nonce(s);
	return s->nonce.bad ? MALFORMED : NULL;
}

void scram_server_write_first(struct scram *s, const struct scram_credential *credential, struct buf *out)
{
	size_t start = out->len;
	char digits[16];
	struct text t = text_open(digits, sizeof digits);

	text_i64(&t, credential->iterations);
	buf_put_str(out, STR("r="));
	buf_put(out, s->nonce.p, s->nonce.len);
	buf_put_str(out, STR(",s="));
	base64_append(out, BASE64_STANDARD, credential->salt);
	buf_put_str(out, STR(",i="));
	buf_put_str(out, str_of(digits));
	buf_u8(&s->transcript, ',');
	record_output(s, out, start);
}

static bool is_own_header(const struct scram *s, struct str encoded)
{
	uint8_t header[MESSAGE_MAX];
	int32_t n = base64_decode(BASE64_STANDARD, encoded, header, sizeof header);

	return n >= 0 && (size_t)n == s->header.len && secret_eq(header, s->header.p, s->header.len);
}

/* librdkafka before 2.6.1 repeats its own nonce in front, so the end is compared, as Kafka does. */
static bool ends_with_nonce(const struct scram *s, struct str nonce)
{
	return nonce.len >= (int32_t)s->nonce.len &&
	       secret_eq(nonce.p + nonce.len - s->nonce.len, s->nonce.p, s->nonce.len);
}

const char *scram_server_finish(struct scram *s, const struct scram_credential *credential, struct str message,
				struct buf *out)
{
	struct str rest = message, last = STR_NULL;
	struct str binding = take_attribute(&rest, "c="), nonce = take_attribute(&rest, "r=");
	uint8_t key[DIGEST_BYTES_MAX], hash[DIGEST_BYTES_MAX];
	int32_t size = digest_bytes(s->digest);

	while (rest.len >= 0)
		last = str_next_field(&rest, ',');
	struct str without_proof = { message.p, message.len - last.len - 1 };

	if (!str_skip_prefix(&last, "p=") || base64_decode(BASE64_STANDARD, last, key, sizeof key) != size ||
	    !is_own_header(s, binding))
		return MALFORMED;
	if (!ends_with_nonce(s, nonce))
		return "the nonce does not belong to this exchange";
	buf_u8(&s->transcript, ',');
	buf_put_str(&s->transcript, without_proof);
	if (s->transcript.bad)
		return MALFORMED;
	apply_client_signature(s, credential->stored_key, key);
	s->crypto->hash(s->digest, digest_view(s->digest, key), hash);
	if (!secret_eq(hash, credential->stored_key, (size_t)size))
		return "wrong password";
	sign_transcript(s, credential->server_key, hash);
	buf_put_str(out, STR("v="));
	base64_append(out, BASE64_STANDARD, digest_view(s->digest, hash));
	return NULL;
}

void scram_client_begin(struct scram *s, struct str user, struct buf *out)
{
	append_random_nonce(s);
	buf_put_str(out, STR("n,,"));
	size_t start = out->len;

	buf_put_str(out, STR("n="));
	for (int32_t i = 0; i < user.len; i++)
		buf_put_str(out, user.p[i] == ',' ? STR("=2C") : user.p[i] == '=' ? STR("=3D") :
						    (struct str){ user.p + i, 1 });
	buf_put_str(out, STR(",r="));
	buf_put(out, s->nonce.p, s->nonce.len);
	record_output(s, out, start);
}

const char *scram_client_prove(struct scram *s, struct bytes secret, bool salted, struct str message, struct buf *out)
{
	struct str rest = message;
	struct str nonce = take_attribute(&rest, "r="), salt_text = take_attribute(&rest, "s=");
	uint8_t salt[SCRAM_SALT_MAX], salted_password[DIGEST_BYTES_MAX], proof[DIGEST_BYTES_MAX];
	int32_t salt_len = base64_decode(BASE64_STANDARD, salt_text, salt, sizeof salt);
	struct scram_credential credential;
	size_t start = out->len;
	int64_t iterations;

	if (message.len > MESSAGE_MAX || salt_len <= 0 || !conf_parse_int(take_attribute(&rest, "i="), &iterations))
		return MALFORMED;
	if (nonce.len <= (int32_t)s->nonce.len || !secret_eq(nonce.p, s->nonce.p, s->nonce.len))
		return "the broker's nonce does not extend the client's";
	if (iterations < SCRAM_ITERATIONS_MIN || iterations > CLIENT_ITERATIONS_MAX ||
	    (s->iterations_max > 0 && iterations > s->iterations_max))
		return "the broker asks for an unreasonable number of iterations";
	if (salted && secret.len != digest_bytes(s->digest))
		return "the key has the wrong length";
	if (salted)
		memcpy(salted_password, secret.p, (size_t)digest_bytes(s->digest));
	else
		s->crypto->pbkdf2(s->digest, secret, (struct bytes){ salt, salt_len }, (int32_t)iterations,
				  salted_password);
	buf_put_str(out, STR("c=biws,r="));
	buf_put_str(out, nonce);
	buf_u8(&s->transcript, ',');
	buf_put_str(&s->transcript, message);
	buf_u8(&s->transcript, ',');
	record_output(s, out, start);
	scram_derive_keys(s->crypto, s->digest, salted_password, &credential);
	derive_client_key(s->crypto, s->digest, salted_password, proof);
	apply_client_signature(s, credential.stored_key, proof);
	sign_transcript(s, credential.server_key, s->server_signature);
	buf_put_str(out, STR(",p="));
	base64_append(out, BASE64_STANDARD, digest_view(s->digest, proof));
	return s->transcript.bad ? MALFORMED : NULL;
}

const char *scram_client_finish(const struct scram *s, struct str message)
{
	uint8_t signature[DIGEST_BYTES_MAX];
	int32_t size = digest_bytes(s->digest);

	if (base64_decode(BASE64_STANDARD, take_attribute(&message, "v="), signature, sizeof signature) != size ||
	    !secret_eq(signature, s->server_signature, (size_t)size))
		return "the broker did not prove that it knows the credential";
	return NULL;
}
