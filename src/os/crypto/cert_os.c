/* cert_os.c - see cert_os.h. Keys are on P-256; a certificate begins five minutes ago, for clocks that differ. */
#include "os/crypto/cert_os.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/mem.h"

#define SKEW_S 300
#define DAY_S INT64_C(86400)
#define CA_DAYS 3650
#define SAN_MAX 4096
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

struct pair {
	X509 *cert;
	EVP_PKEY *key;
};

static void pair_free(struct pair *p)
{
	X509_free(p->cert);
	EVP_PKEY_free(p->key);
	ERR_clear_error();
}

static int fail(int err, const char *what, const char *path, char *why, size_t cap)
{
	const char *reason = ERR_reason_error_string(ERR_peek_last_error());

	snprintf(why, cap, "%s %.200s: %s", what, path, reason ? reason : strerror(errno));
	return err;
}

static bool extension(X509 *cert, X509 *issuer, int nid, const char *value)
{
	X509V3_CTX ctx;

	X509V3_set_ctx(&ctx, issuer, cert, NULL, NULL, 0);
	X509_EXTENSION *e = X509V3_EXT_conf_nid(NULL, &ctx, nid, value);
	bool ok = e && X509_add_ext(cert, e, -1) == 1;

	X509_EXTENSION_free(e);
	return ok;
}

static bool names(X509 *cert, const char *unit, const char *name)
{
	X509_NAME *n = X509_NAME_new();
	bool ok = n && X509_NAME_add_entry_by_txt(n, "OU", MBSTRING_UTF8, (const uint8_t *)unit, -1, -1, 0) == 1 &&
		  X509_NAME_add_entry_by_txt(n, "CN", MBSTRING_UTF8, (const uint8_t *)name, -1, -1, 0) == 1 &&
		  X509_set_subject_name(cert, n) == 1;

	X509_NAME_free(n);
	return ok;
}

static bool random_serial(X509 *cert)
{
	unsigned char b[16];
	BIGNUM *n;

	if (RAND_bytes(b, sizeof b) != 1 || !(n = BN_bin2bn(b, sizeof b, NULL)))
		return false;
	BN_clear_bit(n, 127);
	bool ok = BN_to_ASN1_INTEGER(n, X509_get_serialNumber(cert)) != NULL;

	BN_free(n);
	return ok;
}

/* An unsigned certificate for p->key, which is generated if it is NULL. */
static bool begin(struct pair *p, const char *unit, const char *name, int64_t lifetime_s)
{
	if (!p->key)
		p->key = EVP_EC_gen("P-256");
	p->cert = X509_new();
	return p->key && p->cert && X509_set_version(p->cert, X509_VERSION_3) == 1 && random_serial(p->cert) &&
	       X509_gmtime_adj(X509_getm_notBefore(p->cert), -SKEW_S) &&
	       X509_time_adj_ex(X509_getm_notAfter(p->cert), (int)(lifetime_s / DAY_S), lifetime_s % DAY_S, NULL) &&
	       X509_set_pubkey(p->cert, p->key) == 1 && names(p->cert, unit, name);
}

/* It is valid from 1970: made while the clock is ahead, it would otherwise be useless once that is put right. */
static bool make_ca(struct pair *ca, const char *name)
{
	return begin(ca, "moldau", name, CA_DAYS * DAY_S) && ASN1_TIME_set(X509_getm_notBefore(ca->cert), DAY_S) &&
	       X509_set_issuer_name(ca->cert, X509_get_subject_name(ca->cert)) == 1 &&
	       extension(ca->cert, ca->cert, NID_basic_constraints, "critical,CA:TRUE") &&
	       extension(ca->cert, ca->cert, NID_key_usage, "critical,keyCertSign,cRLSign") &&
	       extension(ca->cert, ca->cert, NID_subject_key_identifier, "hash") &&
	       X509_sign(ca->cert, ca->key, EVP_sha256()) > 0;
}

/* "DNS:a,IP:1.2.3.4"; false: one of them is neither a name nor an address. */
static bool alternatives(const struct cert_wish *w, char *ret, char *why, size_t cap)
{
	size_t at = 0;

	for (int i = 0; i < w->nhosts; i++) {
		const char *h = w->hosts[i];
		unsigned char bin[16];
		bool ip = inet_pton(AF_INET, h, bin) == 1 || inet_pton(AF_INET6, h, bin) == 1;

		if (!ip && (!*h || h[strspn(h, LETTERS "0123456789.-*")])) {
			snprintf(why, cap, "\"%.100s\" is neither a host name nor an IP address", h);
			return false;
		}
		int n = snprintf(ret + at, SAN_MAX - at, "%s%s:%s", at ? "," : "", ip ? "IP" : "DNS", h);

		if (n < 0 || (size_t)n >= SAN_MAX - at) {
			snprintf(why, cap, "too many hosts");
			return false;
		}
		at += (size_t)n;
	}
	return true;
}

/* WHY: beyond the authority's end nobody believes it, and what tells when a certificate ends would be wrong. */
static int cut_days(const X509 *ca, const char *dir, int *days, char *why, size_t cap)
{
	int left = 0, seconds = 0;

	if (ASN1_TIME_diff(&left, &seconds, NULL, X509_get0_notAfter(ca)) != 1 || left <= 0) {
		snprintf(why, cap, "the CA %.200s/ca.pem has expired or expires within a day: create a new CA in a "
			 "new directory", dir);
		return E_BAD;
	}
	if (*days > left)
		*days = left;
	return OK;
}

static bool sign(struct pair *p, const struct pair *ca, const struct cert_wish *w, const char *san, int64_t lifetime_s)
{
	return begin(p, w->unit, w->name, lifetime_s) &&
	       X509_set_issuer_name(p->cert, X509_get_subject_name(ca->cert)) == 1 &&
	       extension(p->cert, ca->cert, NID_basic_constraints, "critical,CA:FALSE") &&
	       extension(p->cert, ca->cert, NID_key_usage, "critical,digitalSignature") &&
	       extension(p->cert, ca->cert, NID_ext_key_usage, w->nhosts ? "serverAuth,clientAuth" : "clientAuth") &&
	       extension(p->cert, ca->cert, NID_subject_key_identifier, "hash") &&
	       extension(p->cert, ca->cert, NID_authority_key_identifier, "keyid") &&
	       (w->nhosts == 0 || extension(p->cert, ca->cert, NID_subject_alt_name, san)) &&
	       X509_sign(p->cert, ca->key, EVP_sha256()) > 0;
}

/* A new file in one step: written beside, synced, renamed. */
static int put(const char *path, const struct pair *p, bool key, char *why, size_t cap)
{
	char fresh[620];
	FILE *f;

	snprintf(fresh, sizeof fresh, "%.600s.new", path);
	unlink(fresh);
	int fd = open(fresh, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, key ? 0600 : 0644);

	if (fd < 0 || !(f = fdopen(fd, "w"))) {
		if (fd >= 0)
			close(fd);
		return fail(E_IO, "cannot write", fresh, why, cap);
	}
	bool ok = key ? PEM_write_PrivateKey(f, p->key, NULL, NULL, 0, NULL, NULL) == 1
		      : PEM_write_X509(f, p->cert) == 1;

	ok = ok && fflush(f) == 0 && fsync(fd) == 0;
	ok = fclose(f) == 0 && ok;
	return ok && rename(fresh, path) == 0 ? OK : fail(E_IO, "cannot write", path, why, cap);
}

static int put_pair(const char *dir, const char *name, const struct pair *p, char *why, size_t cap)
{
	char path[600];

	snprintf(path, sizeof path, "%.400s/%.150s.key", dir, name);
	int err = put(path, p, true, why, cap);

	snprintf(path, sizeof path, "%.400s/%.150s.pem", dir, name);
	return err ? err : put(path, p, false, why, cap);
}

/* OK, E_NOENT (neither file is there), E_BAD, E_IO. */
static int get_ca(const char *dir, struct pair *ca, char *why, size_t cap)
{
	char path[600], key[600];
	FILE *f;

	snprintf(path, sizeof path, "%.400s/ca.pem", dir);
	snprintf(key, sizeof key, "%.400s/ca.key", dir);
	f = fopen(path, "re");
	if (!f && errno != ENOENT)
		return fail(E_IO, "cannot read", path, why, cap);
	if (!f && access(key, F_OK) == 0) {	/* what it signed may be in use: it is not replaced */
		snprintf(why, cap, "%s is there, but not ca.pem, its certificate: put that back, or remove the key",
			 key);
		return E_BAD;
	}
	if (!f)
		return errno == ENOENT ? E_NOENT : fail(E_IO, "cannot read", key, why, cap);
	ca->cert = PEM_read_X509(f, NULL, NULL, NULL);
	fclose(f);
	if (!ca->cert)
		return fail(E_BAD, "no certificate in", path, why, cap);
	f = fopen(key, "re");
	if (!f)
		return fail(E_IO, "cannot read", key, why, cap);
	ca->key = PEM_read_PrivateKey(f, NULL, NULL, NULL);
	fclose(f);
	if (!ca->key || X509_check_private_key(ca->cert, ca->key) != 1)
		return fail(E_BAD, "no CA key in", key, why, cap);
	return OK;
}

static bool name_ok(const char *s)
{
	size_t n = strspn(s, LETTERS "0123456789._-");

	return n > 0 && n < 64 && s[n] == 0 && s[0] != '.' && strcmp(s, "ca") != 0;
}

int cert_os_issue(const char *dir, struct cert_wish *w, bool *ret_new_ca, char *why, size_t cap)
{
	struct pair ca = { NULL, NULL }, p = { NULL, NULL };
	char san[SAN_MAX] = "";

	*ret_new_ca = false;
	if (!name_ok(w->name)) {
		snprintf(why, cap,
			 "\"%.100s\" is not a valid name: use letters, digits, '.', '_' and '-', and not \"ca\"",
			 w->name);
		return E_BAD;
	}
	if (!alternatives(w, san, why, cap))
		return E_BAD;
	(void)mkdir(dir, 0700);
	int err = get_ca(dir, &ca, why, cap);

	if (err == E_NOENT) {
		*ret_new_ca = true;
		err = make_ca(&ca, "moldau authority") ? put_pair(dir, "ca", &ca, why, cap)
						       : fail(E_BAD, "cannot create a CA in", dir, why, cap);
	}
	if (err == OK)
		err = cut_days(ca.cert, dir, &w->days, why, cap);
	if (err == OK)
		err = sign(&p, &ca, w, san, w->days * DAY_S) ? put_pair(dir, w->name, &p, why, cap)
							     : fail(E_BAD, "cannot sign", w->name, why, cap);
	pair_free(&p);
	pair_free(&ca);
	return err;
}

/* p->key may be NULL. The first n certificates of `chain` follow. */
static char *format_with_chain(const struct pair *p, const STACK_OF(X509) *chain, int n)
{
	BIO *out = BIO_new(BIO_s_mem());
	bool ok = out && (!p->key || PEM_write_bio_PrivateKey(out, p->key, NULL, NULL, 0, NULL, NULL) == 1) &&
		  PEM_write_bio_X509(out, p->cert) == 1;

	for (int i = 0; i < n; i++)
		ok = ok && PEM_write_bio_X509(out, sk_X509_value(chain, i)) == 1;
	char *data = NULL;
	long len = ok ? BIO_get_mem_data(out, &data) : 0;
	char *text = len > 0 ? mem_strdup(data, (size_t)len) : NULL;

	BIO_free(out);
	return text;
}

static char *format_pem(const struct pair *p)
{
	return format_with_chain(p, NULL, 0);
}

/* All certificates of the text, for sk_X509_pop_free(). */
static STACK_OF(X509) *parse_chain(const char *pem)
{
	static char password[] = "";
	STACK_OF(X509) *chain = sk_X509_new_null();
	BIO *in = BIO_new_mem_buf(pem, -1);

	for (X509 *c; chain && in && (c = PEM_read_bio_X509(in, NULL, NULL, password)) != NULL;)
		sk_X509_push(chain, c);
	BIO_free(in);
	ERR_clear_error();
	return chain;
}

/* The empty password keeps OpenSSL from asking on the terminal when a block claims to be encrypted. */
static bool parse_pem(const char *pem, bool with_key, struct pair *ret)
{
	static char password[] = "";
	BIO *in = BIO_new_mem_buf(pem, -1);

	if (in && with_key)
		ret->key = PEM_read_bio_PrivateKey(in, NULL, NULL, password);
	if (in && BIO_reset(in) == 1)
		ret->cert = PEM_read_bio_X509(in, NULL, NULL, password);
	BIO_free(in);
	return ret->cert && (ret->key || !with_key);
}

char *cert_os_create_authority(const char *name)
{
	struct pair ca = { NULL, NULL };
	char *text = make_ca(&ca, name) ? format_pem(&ca) : NULL;

	pair_free(&ca);
	return text;
}

char *cert_os_derive_authority(const char *name, const uint8_t key[CERT_KEY_BYTES])
{
	/* An ECPrivateKey of RFC 5915 on P-256. It lacks the public key, which OpenSSL then computes. */
	static const uint8_t before[] = { 0x30, 0x31, 0x02, 0x01, 0x01, 0x04, CERT_KEY_BYTES };
	static const uint8_t after[] = { 0xa0, 0x0a, 0x06, 0x08, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x03, 0x01, 0x07 };
	uint8_t der[sizeof before + CERT_KEY_BYTES + sizeof after];
	const uint8_t *at = der;

	memcpy(der, before, sizeof before);
	memcpy(der + sizeof before, key, CERT_KEY_BYTES);
	memcpy(der + sizeof before + CERT_KEY_BYTES, after, sizeof after);
	struct pair ca = { NULL, d2i_PrivateKey(EVP_PKEY_EC, NULL, &at, sizeof der) };
	char *text = ca.key && make_ca(&ca, name) ? format_pem(&ca) : NULL;

	pair_free(&ca);
	return text;
}

char *cert_os_sign(const char *authority, const struct cert_wish *w, int64_t lifetime_s)
{
	struct pair ca = { NULL, NULL }, p = { NULL, NULL };
	char san[SAN_MAX] = "", why[200];
	bool ok = alternatives(w, san, why, sizeof why) && parse_pem(authority, true, &ca) &&
		  sign(&p, &ca, w, san, lifetime_s);
	STACK_OF(X509) *chain = parse_chain(authority);
	char *text = ok ? format_with_chain(&p, chain, sk_X509_num(chain) - 1) : NULL;

	sk_X509_pop_free(chain, X509_free);
	pair_free(&p);
	pair_free(&ca);
	return text;
}

char *cert_os_extract_authority(const char *pem)
{
	struct pair ca = { NULL, NULL };
	char *text = parse_pem(pem, false, &ca) && X509_check_ca(ca.cert) != 0 ? format_pem(&ca) : NULL;

	pair_free(&ca);
	return text;
}

char *cert_os_extract_root(const char *pem)
{
	STACK_OF(X509) *chain = parse_chain(pem);
	struct pair root = { sk_X509_pop(chain), NULL };
	char *text = root.cert ? format_pem(&root) : NULL;

	pair_free(&root);
	sk_X509_pop_free(chain, X509_free);
	return text;
}

/* Returns NULL if a client that trusts the chain's last certificate would accept a server that the CA has signed. */
static const char *try_authority(const struct pair *ca, STACK_OF(X509) *chain)
{
	const struct cert_wish wish = { .name = "trial", .unit = "moldau" };
	X509_STORE_CTX *check = X509_STORE_CTX_new();
	X509_STORE *trusted = X509_STORE_new();
	struct pair trial = { NULL, NULL };
	const char *why = NULL;

	if (!check || !trusted || !sign(&trial, ca, &wish, "", DAY_S) ||
	    X509_STORE_add_cert(trusted, sk_X509_value(chain, sk_X509_num(chain) - 1)) != 1 ||
	    X509_STORE_CTX_init(check, trusted, trial.cert, chain) != 1)
		why = "it cannot sign: it needs an RSA or ECDSA key, and a subject key identifier";
	else if (X509_verify_cert(check) != 1)
		why = X509_verify_cert_error_string(X509_STORE_CTX_get_error(check));
	X509_STORE_CTX_free(check);
	X509_STORE_free(trusted);
	pair_free(&trial);
	return why;
}

char *cert_os_import_authority(const char *pem, char *why, size_t cap)
{
	struct pair ca = { NULL, NULL };
	STACK_OF(X509) *chain = parse_chain(pem);
	const char *reason = !parse_pem(pem, true, &ca) || sk_X509_num(chain) <= 0 ?
			     "it needs a private key that is not encrypted, and certificates" :
			     X509_check_private_key(ca.cert, ca.key) != 1 ?
			     "the key is not that of the first certificate" : try_authority(&ca, chain);

	X509_free(sk_X509_shift(chain));
	char *text = reason ? NULL : format_with_chain(&ca, chain, sk_X509_num(chain));

	snprintf(why, cap, "%s", reason ? reason : "");
	sk_X509_pop_free(chain, X509_free);
	pair_free(&ca);
	return text;
}

int64_t cert_os_describe(const char *pem, char *ret_subject, size_t cap)
{
	STACK_OF(X509) *chain = parse_chain(pem);
	int64_t first_end = 0;
	struct tm tm;

	ret_subject[0] = 0;
	if (sk_X509_num(chain) > 0)
		X509_NAME_oneline(X509_get_subject_name(sk_X509_value(chain, 0)), ret_subject, (int)cap);
	for (int i = 0; i < sk_X509_num(chain); i++)
		if (ASN1_TIME_to_tm(X509_get0_notAfter(sk_X509_value(chain, i)), &tm) == 1 &&
		    (first_end == 0 || timegm(&tm) < first_end))
			first_end = timegm(&tm);
	sk_X509_pop_free(chain, X509_free);
	return first_end;
}

bool cert_os_is_premature(const char *pem)
{
	STACK_OF(X509) *chain = parse_chain(pem);
	const X509 *first = sk_X509_value(chain, 0);
	bool is_premature = first && X509_cmp_current_time(X509_get0_notBefore(first)) > 0;

	sk_X509_pop_free(chain, X509_free);
	return is_premature;
}

/* The successor's certificate with another issuer and serial number. */
static X509 *cross_sign(const X509 *successor, const struct pair *ca)
{
	X509 *link = X509_dup(successor);

	if (link && random_serial(link) && X509_set_issuer_name(link, X509_get_subject_name(ca->cert)) == 1 &&
	    extension(link, ca->cert, NID_authority_key_identifier, "keyid") &&
	    X509_sign(link, ca->key, EVP_sha256()) > 0)
		return link;
	X509_free(link);
	return NULL;
}

char *cert_os_link_authority(const char *successor, const char *authority)
{
	struct pair old = { NULL, NULL }, new = { NULL, NULL };
	STACK_OF(X509) *chain = parse_chain(authority);
	X509 *link = NULL;
	char *text = NULL;

	if (parse_pem(authority, true, &old) && parse_pem(successor, true, &new))
		link = cross_sign(new.cert, &old);
	const struct pair linked = { link, new.key };
	char *candidate = link ? format_with_chain(&linked, chain, sk_X509_num(chain)) : NULL;
	char why[200];

	if (candidate)
		text = cert_os_import_authority(candidate, why, sizeof why);
	mem_free(candidate);
	X509_free(link);
	sk_X509_pop_free(chain, X509_free);
	pair_free(&new);
	pair_free(&old);
	return text;
}

bool cert_os_has_key_of(const char *pem, const char *identity)
{
	STACK_OF(X509) *chain = parse_chain(pem);
	struct pair own = { NULL, NULL };
	bool is_parsed = parse_pem(identity, true, &own);
	bool is_found = false;

	for (int i = 0; is_parsed && i < sk_X509_num(chain); i++)
		is_found |= X509_check_private_key(sk_X509_value(chain, i), own.key) == 1;
	sk_X509_pop_free(chain, X509_free);
	pair_free(&own);
	return is_found;
}

bool cert_os_is_signed_by(const char *pem, const char *trusted)
{
	STACK_OF(X509) *authorities = parse_chain(trusted);
	struct pair own = { NULL, NULL };
	bool is_parsed = parse_pem(pem, false, &own);
	bool is_signed = false;

	for (int i = 0; is_parsed && i < sk_X509_num(authorities); i++)
		is_signed |= X509_verify(own.cert, X509_get0_pubkey(sk_X509_value(authorities, i))) == 1;
	sk_X509_pop_free(authorities, X509_free);
	pair_free(&own);
	return is_signed;
}

bool cert_os_is_for_host(const char *pem, const char *host)
{
	struct pair own = { NULL, NULL };
	bool is_for_host = parse_pem(pem, false, &own) && (X509_check_ip_asc(own.cert, host, 0) == 1 ||
							   X509_check_host(own.cert, host, 0, 0, NULL) == 1);

	pair_free(&own);
	return is_for_host;
}

void cert_os_get_common_name(const char *pem, char *ret, size_t cap)
{
	struct pair own = { NULL, NULL };

	ret[0] = 0;
	if (parse_pem(pem, false, &own))
		(void)X509_NAME_get_text_by_NID(X509_get_subject_name(own.cert), NID_commonName, ret, (int)cap);
	pair_free(&own);
}
