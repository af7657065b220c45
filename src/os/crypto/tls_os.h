/*
 * tls_os.h - TLS below the net port: one side's certificate and authorities, and connections of it.
 *
 * A context serves both directions. Who is dialled always has to show a certificate of an authority, for the name or
 * address that was dialled; who calls has to, may or need not, as enum tls_client_auth says. Files are read at the
 * start and by tls_os_reload(), on HUP; connections keep what they began with. Every certificate in the CA file is a
 * trust anchor, also an intermediate one. That file may also revoke certificates (revocation_os.h).
 */
#ifndef OS_TLS_OS_H
#define OS_TLS_OS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

#include "base/buf.h"
#include "base/err.h"
#include "io/net.h"

struct tls_os;				/* certificate, key, authorities */
struct tls_conn;
struct ssl_ctx_st;
struct ssl_st;

enum tls_client_auth { TLS_CLIENT_NONE, TLS_CLIENT_WANT, TLS_CLIENT_NEED };

/* PEM files; ca may be NULL with TLS_CLIENT_NONE and when nobody is dialled. E_BAD: why says which file OpenSSL does
 * not like. */
int tls_os_new(const char *cert, const char *key, const char *ca, enum tls_client_auth client, struct tls_os **ret,
	       char *why, size_t why_cap) MUST_CHECK;
/* The same for a key that may be encrypted. Without the right password (NULL: none) it fails, and never prompts. */
int tls_os_new_encrypted(const char *cert, const char *key, const char *password, const char *ca,
			 enum tls_client_auth client, struct tls_os **ret, char *why, size_t why_cap) MUST_CHECK;
/* For keystore_os.h: `t`, or a new context if it is NULL, takes over an SSL_CTX for its future connections. */
struct tls_os *tls_os_install(struct tls_os *t, struct ssl_ctx_st *ctx, bool verify_host);
void tls_os_free(struct tls_os *t);
/* The context as the net port's start_tls() takes it. */
static inline struct net_tls *tls_os_port(struct tls_os *t)
{
	return (struct net_tls *)t;
}
/* The files again, for connections from now on; when they are bad all stays as it was. Logged as `role`. */
void tls_os_reload(struct tls_os *t, const char *role);
/* OpenSSL's SSL_CTX, for servers that libevent drives. tls_os_reload() replaces it. */
struct ssl_ctx_st *tls_os_context(const struct tls_os *t);
/* When the own certificate ends: seconds since 1970. */
int64_t tls_os_expires(const struct tls_os *t);

/* NULL: no memory. */
struct tls_conn *tls_accept(struct tls_os *t, int fd);
/* address: "host:port" as it is dialled. */
struct tls_conn *tls_connect(struct tls_os *t, int fd, const char *address);
/* Says goodbye to the other side, unless somebody else keeps the socket: tls_shared(). */
void tls_free(struct tls_conn *c);
void tls_shared(struct tls_conn *c);
/* 1: done; 0: more has to come or to leave first (*ret_write); E_PERM: either side refused; E_CLOSED: the other
 * side closed the connection without a reason. tls_why() describes both failures. */
int tls_handshake(struct tls_conn *c, bool *ret_write);
/* Bytes, filling v in order; 0: nothing there now; < 0: an enum err. */
int64_t tls_read(struct tls_conn *c, const struct iovec *v, int k);
/* Bytes of v (or of file [off, off + len) when k is 0) that were taken; 0: the socket is full; < 0: it is broken. After
 * a 0 the same bytes come first again. */
int64_t tls_write(struct tls_conn *c, const struct iovec *v, int k, const struct net_piece *file, uint64_t skip);
/* The same for a whole queue, of whose first piece `skip` bytes were sent: several records with one system call. Only
 * for connections for which tls_writes_in_bulk() is true, which those of keystore_os.h are. Only a connection
 * whose socket is full keeps a buffer; the others borrow *spare, which belongs to the caller's thread. */
bool tls_writes_in_bulk(const struct tls_conn *c);
int64_t tls_write_pieces(struct tls_conn *c, const struct net_piece *v, uint32_t n, uint64_t skip, struct buf *spare);
/* Bytes wait in memory, of which the socket does not tell. */
bool tls_pending(const struct tls_conn *c);
/* Subject of the other side's verified certificate, as RFC 2253 writes it, which may be ""; NULL: it has shown none. */
const char *tls_subject(struct tls_conn *c);
/* Appends that certificate's subjectAltNames, a line each: "URI:...", "DNS:..." or "email:...". */
void tls_alt_names(struct tls_conn *c, struct buf *out);
/* Both, for a connection that libevent drives. False: the other side has shown no certificate. */
bool tls_os_peer_names(struct ssl_st *ssl, struct buf *subject, struct buf *alt_names);
/* Why it was refused, by us or by the other side, in words; NULL: it was not. */
const char *tls_why(const struct tls_conn *c);

#endif
