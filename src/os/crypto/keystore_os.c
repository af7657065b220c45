/* keystore_os.c - see keystore_os.h. */
#include "os/crypto/keystore_os.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/conf.h"
#include "base/mem.h"
#include "base/text.h"
#include "os/crypto/jks_os.h"
#include "os/crypto/revocation_os.h"
#include "os/crypto/tls_os.h"

#define STORE_BYTES_MAX (4 << 20)
#define TLS12_CIPHERS "ECDHE+AESGCM:ECDHE+CHACHA20"
/* AES-128 first: it is the fastest, and as strong as the key exchange. */
#define TLS13_CIPHERS "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"

struct keystore {
	EVP_PKEY *key;
	STACK_OF(X509) *certificates;	/* of a key store: the key's own comes first */
};

struct failure {
	char *text;
	size_t cap;
};

static bool fail(struct failure *f, const char *source, const char *reason)
{
	(void)snprintf(f->text, f->cap, "%.200s cannot be used: %s", source, reason);
	return false;
}

static bool fail_in_openssl(struct failure *f, const char *source)
{
	unsigned long first = ERR_peek_error();
	const char *reason = ERR_GET_LIB(first) == ERR_LIB_SYS ? strerror(ERR_GET_REASON(first)) :
								 ERR_reason_error_string(first);

	return fail(f, source, reason ? reason : "it is malformed");
}

static void release_store(struct keystore *s)
{
	EVP_PKEY_free(s->key);
	sk_X509_pop_free(s->certificates, X509_free);
}

/* Without a callback, OpenSSL would ask on the terminal. */
static int give_password(char *ret, int cap, int writing, void *password)
{
	size_t len = password ? strlen(password) : 0;

	(void)writing;
	if (!password || len > (size_t)cap)
		return -1;
	memcpy(ret, password, len);
	return (int)len;
}

static bool read_pem_certificates(struct str pem, const char *source, struct keystore *s, struct failure *f)
{
	BIO *in = BIO_new_mem_buf(pem.p, pem.len);

	s->certificates = sk_X509_new_null();
	must(in && s->certificates);
	for (X509 *c = PEM_read_bio_X509(in, NULL, give_password, NULL); c;
	     c = PEM_read_bio_X509(in, NULL, give_password, NULL))
		sk_X509_push(s->certificates, c);
	BIO_free(in);
	if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE)
		return fail_in_openssl(f, source);
	ERR_clear_error();
	return true;
}

static bool read_pem_key(struct str pem, const char *password, const char *source, struct keystore *s,
			 struct failure *f)
{
	BIO *in = BIO_new_mem_buf(pem.p, pem.len);
	char *copy = password ? OPENSSL_strdup(password) : NULL;

	s->key = PEM_read_bio_PrivateKey(in, NULL, give_password, copy);
	OPENSSL_free(copy);
	BIO_free(in);
	return s->key || fail(f, source, "it has no private key, or ssl.key.password does not decrypt it");
}

/* OpenSSL 3 has RC2, which Java used before 8u301 and 11.0.12, only in a provider that is not loaded. */
static bool lacks_algorithm(void)
{
	unsigned long first = ERR_peek_error();

	return ERR_GET_LIB(first) == ERR_LIB_EVP && ERR_GET_REASON(first) == ERR_R_UNSUPPORTED;
}

static bool read_pkcs12(struct str der, const char *password, const char *source, struct keystore *s, struct failure *f)
{
	const unsigned char *p = (const unsigned char *)der.p;
	PKCS12 *container = d2i_PKCS12(NULL, &p, der.len);
	X509 *own = NULL;

	if (!container)
		return fail(f, source, "it is not in PEM, PKCS#12 or JKS");
	bool parsed = PKCS12_parse(container, password, &s->key, &own, &s->certificates) == 1;

	PKCS12_free(container);
	if (!parsed && lacks_algorithm())
		return fail(f, source, "it is encrypted with an obsolete cipher such as RC2; convert it with "
				       "openssl pkcs12 -legacy -in FILE -noenc -out NEW.pem");
	if (!parsed)
		return ERR_GET_REASON(ERR_peek_last_error()) == PKCS12_R_MAC_VERIFY_FAILURE ?
		       fail(f, source, "its password is wrong or missing") : fail_in_openssl(f, source);
	if (!s->certificates)
		s->certificates = sk_X509_new_null();
	if (own)
		sk_X509_unshift(s->certificates, own);
	return true;
}

static bool read_jks(struct bytes file, const struct jks_request *request, const char *source, struct keystore *s,
		     struct failure *f)
{
	struct buf key, certificates;

	buf_init(&key, STORE_BYTES_MAX);
	buf_init(&certificates, STORE_BYTES_MAX);
	const char *why = jks_read(file, request, &key, &certificates);
	const unsigned char *p = key.p;

	if (!why && key.len > 0)
		s->key = d2i_AutoPrivateKey(NULL, &p, (long)key.len);
	s->certificates = sk_X509_new_null();
	for (p = certificates.p; !why && certificates.len > 0 && p < certificates.p + certificates.len;) {
		X509 *certificate = d2i_X509(NULL, &p, certificates.p + certificates.len - p);

		if (certificate)
			sk_X509_push(s->certificates, certificate);
		else
			why = "one of its certificates is malformed";
	}
	OPENSSL_cleanse(key.p, key.len);
	buf_release(&key);
	buf_release(&certificates);
	return !why || fail(f, source, why);
}

/* In a properties file, a PEM value often loses its line breaks: continuation lines are joined, or blanks stand for
 * them. This restores one break after each marker and each word of base64. */
static BIO *restore_pem_lines(const char *text)
{
	BIO *out = BIO_new(BIO_s_mem());

	must(out != NULL);
	while (*(text += strspn(text, " \t\r\n"))) {
		const char *close = strncmp(text, "-----", 5) == 0 ? strstr(text + 5, "-----") : NULL;
		size_t len = close ? (size_t)(close + 5 - text) : 1 + strcspn(text + 1, " \t\r\n-");

		if (!close && len > 64)
			len = 64;
		BIO_write(out, text, (int)len);
		BIO_puts(out, "\n");
		text += len;
	}
	return out;
}

static struct str contents_of(BIO *memory)
{
	char *p = NULL;
	long len = BIO_get_mem_data(memory, &p);

	return (struct str){ p ? p : "", (int32_t)len };
}

static bool read_inline_store(const char *certificates, const char *key, const char *password, const char *source,
			      struct keystore *s, struct failure *f)
{
	BIO *certificate_lines = restore_pem_lines(certificates), *key_lines = restore_pem_lines(key ? key : "");
	bool ok = read_pem_certificates(contents_of(certificate_lines), source, s, f) &&
		  (!key || read_pem_key(contents_of(key_lines), password, "ssl.keystore.key", s, f));

	BIO_free(certificate_lines);
	BIO_free(key_lines);
	return ok;
}

static bool parse_store(struct str data, const char *path, const char *password, const char *key_password,
			bool wants_key, struct keystore *s, struct failure *f)
{
	const struct bytes file = { (const uint8_t *)data.p, data.len };

	if (jks_is_store(file))
		return read_jks(file, &(struct jks_request){ password, key_password, wants_key }, path, s, f);
	if (data.len >= 4 && memcmp(data.p, "\xce\xce\xce\xce", 4) == 0)
		return fail(f, path, "the JCEKS format is not supported; convert it with "
				     "keytool -importkeystore -deststoretype PKCS12");
	if (!memmem(data.p, (size_t)data.len, "-----BEGIN ", 11))
		return read_pkcs12(data, password, path, s, f);
	return read_pem_certificates(data, path, s, f) && (!wants_key || read_pem_key(data, key_password, path, s, f));
}

static bool read_store_file(const char *path, const char *password, const char *key_password, bool wants_key,
			    struct keystore *s, struct failure *f)
{
	BIO *in = BIO_new_file(path, "rb"), *memory = BIO_new(BIO_s_mem());
	bool ok = in || fail_in_openssl(f, path);
	char chunk[4096];

	must(memory != NULL);
	while (ok) {
		int n = BIO_read(in, chunk, sizeof chunk);

		if (n <= 0)
			break;
		BIO_write(memory, chunk, n);
		ok = contents_of(memory).len <= STORE_BYTES_MAX || fail(f, path, "it is larger than 4 MiB");
	}
	ok = ok && parse_store(contents_of(memory), path, password, key_password, wants_key, s, f);
	BIO_free(in);
	BIO_free(memory);
	return ok;
}

static bool read_identity(const struct tls_settings *t, const char *source, struct keystore *s, struct failure *f)
{
	return t->keystore ? read_store_file(t->keystore, t->keystore_password, t->key_password, true, s, f) :
			     read_inline_store(t->chain_pem, t->key_pem, t->key_password, source, s, f);
}

static bool read_trust(const struct tls_settings *t, const char *source, struct keystore *s, struct failure *f)
{
	return t->truststore ? read_store_file(t->truststore, t->truststore_password, NULL, false, s, f) :
			       read_inline_store(t->trusted_pem, NULL, NULL, source, s, f);
}

static bool set_identity(SSL_CTX *ctx, const struct tls_settings *t, struct failure *f)
{
	const char *source = t->keystore ? t->keystore : "ssl.keystore.certificate.chain";
	struct keystore s = { 0 };

	if (!t->keystore && !t->key_pem)
		return true;
	bool ok = read_identity(t, source, &s, f);
	X509 *own = ok ? sk_X509_shift(s.certificates) : NULL;

	if (ok && (!own || !s.key))
		ok = fail(f, source, "it must hold a private key and its certificate");
	if (ok && SSL_CTX_use_cert_and_key(ctx, own, s.key, s.certificates, 1) != 1)
		ok = fail_in_openssl(f, source);
	X509_free(own);
	release_store(&s);
	return ok;
}

static bool set_trust(SSL_CTX *ctx, const struct tls_settings *t, bool server, struct failure *f)
{
	const char *source = t->truststore ? t->truststore : "ssl.truststore.certificates";
	struct keystore s = { 0 };

	if (!t->truststore && !t->trusted_pem)
		return server || SSL_CTX_set_default_verify_paths(ctx) == 1 ||
		       fail_in_openssl(f, "the system's CA list");
	bool ok = read_trust(t, source, &s, f);

	if (ok && sk_X509_num(s.certificates) <= 0)
		ok = fail(f, source, "it holds no certificate");
	for (int i = 0; ok && i < sk_X509_num(s.certificates); i++) {
		X509 *certificate = sk_X509_value(s.certificates, i);

		if (X509_STORE_add_cert(SSL_CTX_get_cert_store(ctx), certificate) != 1 ||
		    (server && SSL_CTX_add_client_CA(ctx, certificate) != 1))
			ok = fail_in_openssl(f, source);
	}
	if (ok && t->truststore && revocation_os_load(ctx, t->truststore) != OK)
		ok = fail_in_openssl(f, source);
	/* As in Java, every entry is a trust anchor, whether or not it is a root. */
	X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(ctx), X509_V_FLAG_PARTIAL_CHAIN);
	release_store(&s);
	return ok;
}

/* A protocol version for which the list has no suite is switched off, as in Java. */
static bool set_ciphers(SSL_CTX *ctx, const struct tls_settings *t, struct failure *f)
{
	char room[2][4096], name[100];
	struct text tls12 = text_open(room[0], sizeof room[0]), tls13 = text_open(room[1], sizeof room[1]);
	struct str one;

	if (!t->cipher_suites) {
		text_add(&tls12, TLS12_CIPHERS);
		text_add(&tls13, TLS13_CIPHERS);
	}
	for (int32_t at = 0; conf_list_next(str_of(t->cipher_suites), &at, &one);) {
		(void)snprintf(name, sizeof name, "%.*s", (int)one.len, one.p);
		struct text *list = strstr(name, "_WITH_") ? &tls12 : &tls13;
		const char *own_name = OPENSSL_cipher_name(name);

		if (strcmp(own_name, "(NONE)") == 0)
			return fail(f, name, "ssl.cipher.suites names a suite that OpenSSL does not know");
		text_add(list, list->len > 0 ? ":" : "");
		text_add(list, own_name);
	}
	bool use12 = t->tls12 && tls12.len > 0, use13 = t->tls13 && tls13.len > 0;

	if ((!use12 && !use13) || (use12 && SSL_CTX_set_cipher_list(ctx, tls12.p) != 1) ||
	    (use13 && SSL_CTX_set_ciphersuites(ctx, tls13.p) != 1))
		return fail(f, "ssl.cipher.suites", "it has no usable suite for the enabled protocols");
	SSL_CTX_set_min_proto_version(ctx, use12 ? TLS1_2_VERSION : TLS1_3_VERSION);
	SSL_CTX_set_max_proto_version(ctx, use13 ? TLS1_3_VERSION : TLS1_2_VERSION);
	return true;
}

int keystore_os_load(const struct tls_settings *s, bool server, struct tls_os **context, char *why, size_t cap)
{
	SSL_CTX *ctx = SSL_CTX_new(server ? TLS_server_method() : TLS_client_method());
	struct failure f = { why, cap };

	must(ctx != NULL);
	why[0] = 0;
	SSL_CTX_set_options(ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET | SSL_OP_CIPHER_SERVER_PREFERENCE);
	SSL_CTX_set_num_tickets(ctx, 0);
	SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
	if (server && s->client_auth != TLS_PEER_NOT_ASKED)
		SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER |
				   (s->client_auth == TLS_PEER_REQUIRED ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0), NULL);
	bool ok = set_ciphers(ctx, s, &f) && set_identity(ctx, s, &f) && set_trust(ctx, s, server, &f);

	ERR_clear_error();
	if (!ok) {
		SSL_CTX_free(ctx);
		return E_BAD;
	}
	*context = tls_os_install(*context, ctx, s->verify_host);
	return OK;
}

/* Of the key if it is given, and otherwise of the certificates. NULL if there is neither. */
static char *format_pem(EVP_PKEY *key, STACK_OF(X509) *certificates)
{
	BIO *out = BIO_new(BIO_s_mem());

	must(out != NULL);
	if (key)
		PEM_write_bio_PrivateKey(out, key, NULL, NULL, 0, NULL, NULL);
	for (int i = 0; i < sk_X509_num(certificates); i++)
		PEM_write_bio_X509(out, sk_X509_value(certificates, i));
	struct str pem = contents_of(out);
	char *copy = pem.len > 0 ? mem_strdup(pem.p, (size_t)pem.len) : NULL;

	BIO_free(out);
	return copy;
}

int keystore_os_export(const struct tls_settings *s, struct keystore_pem *ret, char *why, size_t cap)
{
	struct keystore identity = { 0 }, trust = { 0 };
	struct failure f = { why, cap };

	why[0] = 0;
	bool ok = ((!s->keystore && !s->key_pem) ||
		   read_identity(s, "ssl.keystore.certificate.chain", &identity, &f)) &&
		  ((!s->truststore && !s->trusted_pem) || read_trust(s, "ssl.truststore.certificates", &trust, &f));

	if (ok)
		*ret = (struct keystore_pem){ format_pem(identity.key, NULL), format_pem(NULL, identity.certificates),
					      format_pem(NULL, trust.certificates) };
	release_store(&identity);
	release_store(&trust);
	ERR_clear_error();
	return ok ? OK : E_BAD;
}
