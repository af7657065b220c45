/* tls_os.c - see tls_os.h. */
#include "os/crypto/tls_os.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <openssl/x509.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/address.h"
#include "base/buf.h"
#include "base/mem.h"
#include "os/crypto/revocation_os.h"
#include "os/log_os.h"

#define RECORD 16384			/* bytes of one TLS record: pieces are gathered up to it */
#define BULK_BYTES (8 * RECORD)		/* read or encrypted at once; they stay in the second-level cache */
#define SEALED_MAX (2 * BULK_BYTES)	/* of those as records, with room for the protocol's own */
#define CLOSED_IN_HANDSHAKE "it closed the connection during the handshake"

struct tls_os {
	SSL_CTX *ctx;
	char *cert, *key, *ca;		/* files; ca may be NULL */
	char *password;			/* of the key; NULL: OpenSSL asks on the terminal */
	bool password_asked;
	bool bulk;			/* from tls_os_install() */
	bool any_host;			/* the name in a server's certificate is not checked */
	enum tls_client_auth client;
	int64_t expires;
};

struct tls_conn {
	SSL *ssl;
	char *subject;
	bool bulk;
	bool drained;			/* the last read found no whole record */
	bool was_short;			/* the socket had fewer bytes than the last recv() asked for */
	bool gathering;			/* tls_write_pieces() is encrypting */
	int fd;
	struct buf sealed;		/* records that the socket has not taken yet, from sealed_at on */
	size_t sealed_at;
	int64_t sealed_plain;		/* bytes of the caller that they stand for */
	char why[200];			/* "": nothing was refused */
};

static int bad(SSL_CTX *ctx, const char *what, const char *file, char *why, size_t cap)
{
	unsigned long first = ERR_peek_error();
	const char *reason = ERR_GET_LIB(first) == ERR_LIB_SYS ? strerror(ERR_GET_REASON(first))
		: ERR_reason_error_string(ERR_peek_last_error());

	snprintf(why, cap, "%s %.200s cannot be used: %s", what, file, reason ? reason : "it is malformed");
	ERR_clear_error();
	SSL_CTX_free(ctx);
	return E_BAD;
}

static int64_t seconds_of(const ASN1_TIME *at)
{
	struct tm tm = { 0 };

	return at && ASN1_TIME_to_tm(at, &tm) == 1 ? (int64_t)timegm(&tm) : 0;
}

static int supply_password(char *ret, int cap, int writing, void *ctx)
{
	struct tls_os *t = ctx;
	int len = snprintf(ret, (size_t)cap, "%s", t->password);

	(void)writing;
	t->password_asked = true;
	return len < cap ? len : -1;
}

static int load_key(struct tls_os *t, SSL_CTX *ctx, char *why, size_t cap)
{
	t->password_asked = false;
	if (t->password) {
		SSL_CTX_set_default_passwd_cb(ctx, supply_password);
		SSL_CTX_set_default_passwd_cb_userdata(ctx, t);
	}
	bool loaded = SSL_CTX_use_PrivateKey_file(ctx, t->key, SSL_FILETYPE_PEM) == 1;

	if (loaded && SSL_CTX_check_private_key(ctx) == 1)
		return OK;
	bool undecrypted = t->password_asked && ERR_GET_LIB(ERR_peek_last_error()) != ERR_LIB_X509 && !loaded;
	int err = bad(ctx, "the key", t->key, why, cap);

	if (undecrypted)
		snprintf(why, cap, "the key %.200s is encrypted, and %s", t->key,
			 t->password[0] ? "the password is wrong" : "no password is set");
	return err;
}

static int load(struct tls_os *t, char *why, size_t cap)
{
	SSL_CTX *ctx = SSL_CTX_new(TLS_method());

	if (!ctx)
		return bad(ctx, "TLS", "", why, cap);
	SSL_CTX_set_min_proto_version(ctx, TLS1_2_VERSION);
	SSL_CTX_set_mode(ctx, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
			 SSL_MODE_RELEASE_BUFFERS);
	SSL_CTX_set_session_id_context(ctx, (const unsigned char *)"moldau", 6);
	if (SSL_CTX_use_certificate_chain_file(ctx, t->cert) != 1)
		return bad(ctx, "the certificate", t->cert, why, cap);
	if (load_key(t, ctx, why, cap) != OK)
		return E_BAD;
	if (t->ca) {
		if (SSL_CTX_load_verify_locations(ctx, t->ca, NULL) != 1 || revocation_os_load(ctx, t->ca) != OK)
			return bad(ctx, "the CA file", t->ca, why, cap);
		X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(ctx), X509_V_FLAG_PARTIAL_CHAIN);
		SSL_CTX_set_client_CA_list(ctx, SSL_load_client_CA_file(t->ca));
	}
	if (t->client != TLS_CLIENT_NONE) {
		int must_show = t->client == TLS_CLIENT_NEED ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0;

		SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | must_show, NULL);
	}
	SSL_CTX_free(t->ctx);			/* connections hold it as long as they need it */
	t->ctx = ctx;
	t->expires = seconds_of(X509_get0_notAfter(SSL_CTX_get0_certificate(ctx)));
	return OK;
}

void tls_os_reload(struct tls_os *t, const char *role)
{
	char text[300];
	struct tm tm;
	time_t at;

	if (load(t, text, sizeof text) != OK) {
		log_os(role, LOG_OS_ERROR, "the previous certificate stays in use", text,
		       "Fix the file and send SIGHUP again.");
		return;
	}
	at = (time_t)t->expires;
	strftime(text, sizeof text, "valid_until=%Y-%m-%dT%H:%M:%SZ", gmtime_r(&at, &tm));
	log_os(role, LOG_OS_INFO, "the certificate was read again", text, NULL);
}

struct ssl_ctx_st *tls_os_context(const struct tls_os *t)
{
	return t->ctx;
}

int64_t tls_os_expires(const struct tls_os *t)
{
	return t->expires;
}

void tls_os_free(struct tls_os *t)
{
	SSL_CTX_free(t->ctx);
	mem_free(t->cert);
	mem_free(t->key);
	mem_free(t->ca);
	mem_free(t->password);
	mem_free(t);
}

struct tls_os *tls_os_install(struct tls_os *t, SSL_CTX *ctx, bool verify_host)
{
	if (!t)
		t = mem_alloc(sizeof *t);
	SSL_CTX_set_mode(ctx, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
			 SSL_MODE_RELEASE_BUFFERS);
	SSL_CTX_free(t->ctx);
	t->ctx = ctx;
	t->any_host = !verify_host;
	t->bulk = true;
	return t;
}

static char *copy_optional(const char *text)
{
	return text ? mem_strdup(text, strlen(text)) : NULL;
}

static int create(const char *cert, const char *key, const char *password, const char *ca,
		  enum tls_client_auth client, struct tls_os **ret, char *why, size_t why_cap)
{
	struct tls_os *t = mem_alloc(sizeof *t);

	*t = (struct tls_os){ .client = client, .cert = copy_optional(cert), .key = copy_optional(key),
			      .ca = copy_optional(ca), .password = copy_optional(password) };
	int err = load(t, why, why_cap);

	if (err == OK)
		*ret = t;
	else
		tls_os_free(t);
	return err;
}

int tls_os_new(const char *cert, const char *key, const char *ca, enum tls_client_auth client, struct tls_os **ret,
	       char *why, size_t why_cap)
{
	return create(cert, key, NULL, ca, client, ret, why, why_cap);
}

int tls_os_new_encrypted(const char *cert, const char *key, const char *password, const char *ca,
			 enum tls_client_auth client, struct tls_os **ret, char *why, size_t why_cap)
{
	return create(cert, key, password ? password : "", ca, client, ret, why, why_cap);
}

/* While records are being gathered or wait for the socket, whatever OpenSSL writes must go behind them. */
static int write_or_gather(BIO *bio, const char *p, int len)
{
	struct tls_conn *c = BIO_get_data(bio);

	BIO_clear_retry_flags(bio);
	if (c->gathering || c->sealed.len > 0) {
		buf_put(&c->sealed, p, (size_t)len);
		return c->sealed.bad ? -1 : len;
	}
	ssize_t sent = send(c->fd, p, (size_t)len, MSG_DONTWAIT | MSG_NOSIGNAL);

	if (sent < 0 && (errno == EAGAIN || errno == EINTR))
		BIO_set_retry_write(bio);
	return (int)sent;
}

static int read_socket(BIO *bio, char *p, int len)
{
	struct tls_conn *c = BIO_get_data(bio);
	ssize_t got = recv(c->fd, p, (size_t)len, MSG_DONTWAIT);

	BIO_clear_retry_flags(bio);
	if (got < 0 && (errno == EAGAIN || errno == EINTR))
		BIO_set_retry_read(bio);
	if (got == 0)
		BIO_set_flags(bio, BIO_FLAGS_IN_EOF);
	c->was_short = got < len;
	return (int)got;
}

static long control_socket(BIO *bio, int command, long number, void *pointer)
{
	(void)number, (void)pointer;
	if (command == BIO_CTRL_EOF)
		return BIO_test_flags(bio, BIO_FLAGS_IN_EOF) != 0;
	return command == BIO_CTRL_FLUSH;
}

static BIO_METHOD *socket_method;

static void make_socket_method(void)
{
	socket_method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "gather");
	if (!socket_method)
		return;
	BIO_meth_set_write(socket_method, write_or_gather);
	BIO_meth_set_read(socket_method, read_socket);
	BIO_meth_set_ctrl(socket_method, control_socket);
}

static bool use_bulk_io(struct tls_conn *c)
{
	static CRYPTO_ONCE once = CRYPTO_ONCE_STATIC_INIT;	/* a program may have a loop on each of its threads */
	BIO *bio = CRYPTO_THREAD_run_once(&once, make_socket_method) && socket_method ? BIO_new(socket_method) : NULL;

	if (!bio)
		return false;
	c->bulk = true;
	buf_init(&c->sealed, SEALED_MAX);
	BIO_set_data(bio, c);
	BIO_set_init(bio, 1);
	SSL_set_bio(c->ssl, bio, bio);
	return true;
}

static struct tls_conn *conn_new(struct tls_os *t, int fd)
{
	struct tls_conn *c = mem_alloc(sizeof *c);

	c->ssl = SSL_new(t->ctx);
	c->fd = fd;
	if (!c->ssl || SSL_set_fd(c->ssl, fd) != 1 || (t->bulk && !use_bulk_io(c))) {
		tls_free(c);
		return NULL;
	}
	return c;
}

struct tls_conn *tls_accept(struct tls_os *t, int fd)
{
	struct tls_conn *c = conn_new(t, fd);

	if (c)
		SSL_set_accept_state(c->ssl);
	return c;
}

struct tls_conn *tls_connect(struct tls_os *t, int fd, const char *address)
{
	struct tls_conn *c = conn_new(t, fd);
	struct str name = address_split(str_of(address)).host;
	char host[256];

	if (!c)
		return NULL;
	snprintf(host, sizeof host, "%.*s", (int)name.len, name.p);
	SSL_set_connect_state(c->ssl);
	SSL_set_verify(c->ssl, SSL_VERIFY_PEER, NULL);
	if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(c->ssl), host) == 1) {
		if (t->any_host)
			X509_VERIFY_PARAM_set1_ip(SSL_get0_param(c->ssl), NULL, 0);
		return c;
	}
	ERR_clear_error();
	if ((!t->any_host && X509_VERIFY_PARAM_set1_host(SSL_get0_param(c->ssl), host, 0) != 1) ||
	    SSL_set_tlsext_host_name(c->ssl, host) != 1) {
		tls_free(c);
		return NULL;
	}
	return c;
}

void tls_free(struct tls_conn *c)
{
	if (!c)
		return;
	if (c->ssl && SSL_is_init_finished(c->ssl))
		SSL_shutdown(c->ssl);		/* says goodbye; nobody waits for the answer */
	SSL_free(c->ssl);
	ERR_clear_error();
	buf_release(&c->sealed);
	OPENSSL_free(c->subject);
	mem_free(c);
}

void tls_shared(struct tls_conn *c)
{
	SSL_set_quiet_shutdown(c->ssl, 1);
}

/* OpenSSL's words do not say whose certificate is wrong, or in what way. */
static const char *explain_verification(long result)
{
	switch (result) {
	case X509_V_ERR_HOSTNAME_MISMATCH:
	case X509_V_ERR_IP_ADDRESS_MISMATCH:
		return " (its certificate is not for this name or address)";
	case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
	case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
	case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
	case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
		return " (its certificate is not from a trusted CA)";
	default:
		return "";
	}
}

/* The connection ended without an alert. */
static bool is_cut_off(unsigned long e)
{
	return e == 0 || ERR_GET_LIB(e) == ERR_LIB_SYS || ERR_GET_REASON(e) == SSL_R_UNEXPECTED_EOF_WHILE_READING;
}

static void explain(struct tls_conn *c, unsigned long e)
{
	int reason = ERR_GET_REASON(e);
	long verified = SSL_get_verify_result(c->ssl);
	const char *words = ERR_reason_error_string(e);

	if (SSL_is_server(c->ssl) && BIO_number_read(SSL_get_rbio(c->ssl)) == 0)
		return;			/* a health check, which only connects */
	if (verified != X509_V_OK)
		words = X509_verify_cert_error_string(verified);
	else if (reason == SSL_R_WRONG_VERSION_NUMBER || reason == SSL_R_HTTP_REQUEST ||
		 reason == SSL_R_PACKET_LENGTH_TOO_LONG || reason == SSL_R_BAD_PACKET_LENGTH)
		words = "it does not speak TLS";
	else if (is_cut_off(e))
		words = CLOSED_IN_HANDSHAKE;
	bool theirs = verified == X509_V_OK && reason >= SSL_AD_REASON_OFFSET && reason < SSL_AD_REASON_OFFSET + 256;

	snprintf(c->why, sizeof c->why, "%s%.120s%s", theirs ? "the other side says: " : "",
		 words ? words : "TLS failed", explain_verification(verified));
}

const char *tls_why(const struct tls_conn *c)
{
	return c->why[0] ? c->why : NULL;
}

/*
 * The client has sent its first message, and has given up before the server came to it. A server that had fallen behind
 * would otherwise spend all its time on signatures for such clients, and so be too late for their next attempts too.
 */
static bool is_abandoned(const struct tls_conn *c)
{
	struct tcp_info info;
	socklen_t len = sizeof info;
	uint8_t record_type;

	if (!SSL_is_server(c->ssl) || BIO_number_read(SSL_get_rbio(c->ssl)) > 0)
		return false;
	if (getsockopt(c->fd, IPPROTO_TCP, TCP_INFO, &info, &len) != 0)
		return false;
	if (info.tcpi_state != TCP_CLOSE_WAIT && info.tcpi_state != TCP_CLOSE)
		return false;
	/* OpenSSL refuses other bytes cheaply, and with a better reason. */
	return recv(c->fd, &record_type, 1, MSG_PEEK | MSG_DONTWAIT) == 1 && record_type == SSL3_RT_HANDSHAKE;
}

int tls_handshake(struct tls_conn *c, bool *ret_write)
{
	*ret_write = false;
	if (is_abandoned(c)) {
		snprintf(c->why, sizeof c->why, CLOSED_IN_HANDSHAKE);
		return E_CLOSED;
	}
	int got = SSL_do_handshake(c->ssl), e = SSL_get_error(c->ssl, got);

	*ret_write = e == SSL_ERROR_WANT_WRITE;
	if (got == 1 && c->bulk) {	/* only now: a handshake that stalls must not hold a large buffer */
		SSL_set_read_ahead(c->ssl, 1);
		SSL_set_default_read_buffer_len(c->ssl, BULK_BYTES / 2);
	}
	if (got == 1)
		return 1;
	if (e == SSL_ERROR_WANT_READ || e == SSL_ERROR_WANT_WRITE) {
		ERR_clear_error();
		return 0;
	}
	unsigned long error = ERR_peek_last_error();

	explain(c, error);
	ERR_clear_error();
	/* A process that ends during the handshake has refused nothing. Its clients must try again. */
	return is_cut_off(error) ? E_CLOSED : E_PERM;
}

static int64_t outcome(struct tls_conn *c, int got)
{
	int e = SSL_get_error(c->ssl, got), reason = ERR_GET_REASON(ERR_peek_last_error());

	/* In TLS 1.3 a server tells only after the handshake that it does not like the client's certificate. */
	if (e == SSL_ERROR_SSL && reason >= SSL_AD_REASON_OFFSET)
		explain(c, ERR_peek_last_error());
	ERR_clear_error();
	return e == SSL_ERROR_WANT_READ || e == SSL_ERROR_WANT_WRITE ? 0 : e == SSL_ERROR_ZERO_RETURN ? E_CLOSED : E_IO;
}

int64_t tls_read(struct tls_conn *c, const struct iovec *v, int k)
{
	int64_t sum = 0;

	for (int i = 0; i < k; i++)
		for (size_t at = 0; at < v[i].iov_len;) {
			size_t n = v[i].iov_len - at;
			int got = SSL_read(c->ssl, (char *)v[i].iov_base + at, n > INT32_MAX ? INT32_MAX : (int)n);

			c->drained = got <= 0;
			if (got <= 0) {
				int64_t err = outcome(c, got);

				return sum > 0 ? sum : err;	/* an error comes again with the next call */
			}
			at += (size_t)got;
			sum += got;
			/* Another SSL_read() would only learn that the socket is empty, by a system call. */
			if (c->was_short && !SSL_has_pending(c->ssl))
				return sum;
		}
	return sum;
}

int64_t tls_write(struct tls_conn *c, const struct iovec *v, int k, const struct net_piece *file, uint64_t skip)
{
	char record[RECORD];
	size_t n = 0;

	for (int i = 0; i < k && n < sizeof record; i++) {
		size_t take = v[i].iov_len < sizeof record - n ? v[i].iov_len : sizeof record - n;

		memcpy(record + n, v[i].iov_base, take);
		n += take;
	}
	if (k == 0) {
		size_t want = file->len - skip < sizeof record ? (size_t)(file->len - skip) : sizeof record;
		ssize_t got = pread(file->file, record, want, (off_t)(file->off + skip));

		if (got <= 0)
			return E_IO;
		n = (size_t)got;
	}
	int sent = SSL_write(c->ssl, record, (int)n);

	return sent > 0 ? sent : outcome(c, sent);
}

bool tls_writes_in_bulk(const struct tls_conn *c)
{
	return c->bulk;
}

/* Returns the bytes copied, or E_IO. */
static int64_t copy_pieces(const struct net_piece *v, uint32_t n, uint64_t skip, uint8_t *ret)
{
	size_t len = 0;

	for (uint32_t i = 0; i < n && len < BULK_BYTES; i++, skip = 0) {
		size_t take = v[i].len - skip < BULK_BYTES - len ? (size_t)(v[i].len - skip) : BULK_BYTES - len;

		if (take > 0 && v[i].kind == NET_MEM)
			memcpy(ret + len, v[i].mem + skip, take);
		else if (take > 0 && pread(v[i].file, ret + len, take, (off_t)(v[i].off + skip)) != (ssize_t)take)
			return E_IO;
		len += take;
	}
	return (int64_t)len;
}

static int seal_pieces(struct tls_conn *c, const struct net_piece *v, uint32_t n, uint64_t skip)
{
	uint8_t plain[BULK_BYTES];
	int64_t len = copy_pieces(v, n, skip, plain);
	int got = 1;

	c->gathering = true;
	for (int64_t at = 0; at < len && got > 0; at += got)
		got = SSL_write(c->ssl, plain + at, (int)(len - at));
	c->gathering = false;
	c->sealed_plain = len;
	if (got <= 0)
		ERR_clear_error();
	return len < 0 || got <= 0 ? E_IO : OK;
}

/* The caller's bytes count as taken only when all of their records have left. Until then it waits for the socket. */
int64_t tls_write_pieces(struct tls_conn *c, const struct net_piece *v, uint32_t n, uint64_t skip, struct buf *spare)
{
	if (c->sealed.len == 0) {
		if (spare->cap > 0)
			c->sealed = *spare;
		*spare = (struct buf){ 0 };
		if (seal_pieces(c, v, n, skip) != OK)
			return E_IO;
	}
	ssize_t sent = send(c->fd, c->sealed.p + c->sealed_at, c->sealed.len - c->sealed_at,
			    MSG_DONTWAIT | MSG_NOSIGNAL);

	if (sent < 0)
		return errno == EAGAIN || errno == EINTR ? 0 : E_IO;
	c->sealed_at += (size_t)sent;
	if (c->sealed_at < c->sealed.len)
		return 0;
	buf_release(spare);
	*spare = c->sealed;
	buf_reset(spare);
	buf_init(&c->sealed, SEALED_MAX);
	c->sealed_at = 0;
	return c->sealed_plain;
}

bool tls_pending(const struct tls_conn *c)
{
	return SSL_pending(c->ssl) > 0 || (c->bulk && !c->drained && SSL_has_pending(c->ssl));
}

/* As Java writes names (X500Principal), which is how rights and principals are kept: other attributes than these by
 * number and as bytes. */
static void put_attribute(BIO *b, const X509_NAME_ENTRY *e)
{
	static const int named[] = { NID_commonName, NID_countryName, NID_localityName, NID_stateOrProvinceName,
		NID_organizationName, NID_organizationalUnitName, NID_streetAddress, NID_domainComponent, NID_userId };
	const ASN1_OBJECT *what = X509_NAME_ENTRY_get_object(e);
	const ASN1_STRING *value = X509_NAME_ENTRY_get_data(e);
	int nid = OBJ_obj2nid(what), n;
	size_t i = 0;
	unsigned char *p = NULL;
	char oid[128];

	while (i < sizeof named / sizeof named[0] && named[i] != nid)
		i++;
	if (i == sizeof named / sizeof named[0]) {
		OBJ_obj2txt(oid, sizeof oid, what, 1);
		BIO_printf(b, "%s=#", oid);
		n = i2d_ASN1_PRINTABLE(value, &p);
		for (int k = 0; k < n; k++)
			BIO_printf(b, "%02x", p[k]);
	} else {
		BIO_printf(b, "%s=", nid == NID_streetAddress ? "STREET" : OBJ_nid2sn(nid));
		n = ASN1_STRING_to_UTF8(&p, value);
		int first = 0, last = n - 1;

		while (first < n && p[first] == ' ')
			first++;
		while (last >= 0 && p[last] == ' ')
			last--;
		for (int k = 0; k < n; k++) {
			bool plain = k >= first && k <= last && !strchr(",=+<>#;\"\\", p[k]);

			BIO_printf(b, p[k] == 0 ? "\\00" : plain ? "%c" : "\\%c", p[k]);
		}
	}
	OPENSSL_free(p);
}

static void put_name(BIO *b, const X509_NAME *name)
{
	int n = X509_NAME_entry_count(name);

	for (int end = n; end > 0;) {		/* the last first; what belongs together in its order */
		int from = end - 1, set = X509_NAME_ENTRY_set(X509_NAME_get_entry(name, from));

		while (from > 0 && X509_NAME_ENTRY_set(X509_NAME_get_entry(name, from - 1)) == set)
			from--;
		for (int i = from; i < end; i++) {
			if (end < n || i > from)
				BIO_puts(b, i > from ? "+" : ",");
			put_attribute(b, X509_NAME_get_entry(name, i));
		}
		end = from;
	}
}

const char *tls_subject(struct tls_conn *c)
{
	X509 *cert = SSL_get1_peer_certificate(c->ssl);
	BIO *b;

	if (!cert || SSL_get_verify_result(c->ssl) != X509_V_OK) {
		X509_free(cert);
		return NULL;
	}
	if (!c->subject && (b = BIO_new(BIO_s_mem()))) {
		char *text;

		put_name(b, X509_get_subject_name(cert));
		long n = BIO_get_mem_data(b, &text);

		c->subject = n > 0 ? OPENSSL_strndup(text, (size_t)n) : NULL;
		BIO_free(b);
	}
	X509_free(cert);
	return c->subject ? c->subject : "";
}

static void put_alt_name(const GENERAL_NAME *name, struct buf *out)
{
	const char *type = name->type == GEN_URI ? "URI:" : name->type == GEN_DNS ? "DNS:" : "email:";

	if (name->type != GEN_URI && name->type != GEN_DNS && name->type != GEN_EMAIL)
		return;
	const unsigned char *text = ASN1_STRING_get0_data(name->d.ia5);
	int len = ASN1_STRING_length(name->d.ia5);

	for (int i = 0; i < len; i++)
		if (text[i] < ' ' || text[i] > '~')	/* it could pass for two names, or for a shorter one */
			return;
	buf_put(out, type, strlen(type));
	buf_put(out, text, (size_t)len);
	buf_u8(out, '\n');
}

void tls_alt_names(struct tls_conn *c, struct buf *out)
{
	const X509 *cert = tls_subject(c) ? SSL_get0_peer_certificate(c->ssl) : NULL;
	GENERAL_NAMES *names = cert ? X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL) : NULL;

	for (int i = 0; i < sk_GENERAL_NAME_num(names); i++)
		put_alt_name(sk_GENERAL_NAME_value(names, i), out);
	GENERAL_NAMES_free(names);
}

bool tls_os_peer_names(struct ssl_st *ssl, struct buf *subject, struct buf *alt_names)
{
	struct tls_conn borrowed = { .ssl = ssl };
	const char *name = tls_subject(&borrowed);

	if (!name)
		return false;
	buf_put(subject, name, strlen(name));
	tls_alt_names(&borrowed, alt_names);
	OPENSSL_free(borrowed.subject);
	return true;
}
