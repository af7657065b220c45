/* probe_os.c - see probe_os.h. */
#include "os/net/probe_os.h"

#include <netdb.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define TIMEOUT_S 3

static struct addrinfo *resolve(const char *host, const char *port)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV };
	struct addrinfo *found = NULL;

	if (getaddrinfo(host, port, &hints, &found) != 0)
		return NULL;
	return found;
}

enum probe_locality probe_os_locate(const char *host)
{
	struct addrinfo *found = resolve(host, "0");
	enum probe_locality locality = PROBE_ELSEWHERE;

	if (!found)
		return PROBE_UNRESOLVED;
	for (const struct addrinfo *a = found; a; a = a->ai_next) {
		int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

		if (fd < 0)
			continue;
		if (bind(fd, a->ai_addr, a->ai_addrlen) == 0)
			locality = PROBE_LOCAL;
		close(fd);
	}
	freeaddrinfo(found);
	return locality;
}

/* On Linux the timeout for sending also limits connect(), see socket(7). */
static int connect_to(const struct addrinfo *a)
{
	const struct timeval timeout = { .tv_sec = TIMEOUT_S };
	int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return -1;
	if (setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) == 0 &&
	    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) == 0 &&
	    connect(fd, a->ai_addr, a->ai_addrlen) == 0)
		return fd;
	close(fd);
	return -1;
}

static int connect_to_any(const char *host, const char *port)
{
	struct addrinfo *found = resolve(host, port);
	int fd = -1;

	if (!found)
		return -1;
	for (const struct addrinfo *a = found; a && fd < 0; a = a->ai_next)
		fd = connect_to(a);
	freeaddrinfo(found);
	return fd;
}

int probe_os_connect(const char *host, const char *port)
{
	const struct timeval none = { 0 };
	int fd = connect_to_any(host, port);

	if (fd < 0)
		return -1;
	setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &none, sizeof none);
	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &none, sizeof none);
	return fd;
}

/* For X509_free(), or NULL. Nothing is verified: nothing is sent, and an expired certificate is of interest too. */
static X509 *fetch_certificate(int fd, const char *identity_file)
{
	SSL_CTX *context = SSL_CTX_new(TLS_client_method());
	X509 *certificate = NULL;

	if (!context)
		return NULL;
	if (identity_file && SSL_CTX_use_certificate_chain_file(context, identity_file) == 1)
		(void)SSL_CTX_use_PrivateKey_file(context, identity_file, SSL_FILETYPE_PEM);
	SSL *ssl = SSL_new(context);
	/* OpenSSL writes without MSG_NOSIGNAL, and the server may have closed the connection. */
	void (*before)(int) = signal(SIGPIPE, SIG_IGN);

	if (ssl && SSL_set_fd(ssl, fd) == 1 && SSL_connect(ssl) == 1) {
		certificate = SSL_get1_peer_certificate(ssl);
		/* Closing before the server has would break its end of the handshake, which it logs as a refusal. */
		if (SSL_shutdown(ssl) == 0)
			(void)SSL_read(ssl, (char[1]){ 0 }, 1);
	}
	(void)signal(SIGPIPE, before);
	SSL_free(ssl);
	SSL_CTX_free(context);
	return certificate;
}

static bool is_first_of(const X509 *certificate, const char *pem)
{
	BIO *in = BIO_new_mem_buf(pem, -1);
	X509 *first = in ? PEM_read_bio_X509(in, NULL, NULL, NULL) : NULL;
	bool is_same = first && X509_cmp(first, certificate) == 0;

	X509_free(first);
	BIO_free(in);
	return is_same;
}

bool probe_os_certificate(const char *host, const char *port, const char *expected_pem, const char *identity_file,
			  struct probe_certificate *ret)
{
	int fd = connect_to_any(host, port);
	struct tm expires;

	if (fd < 0)
		return false;
	X509 *certificate = fetch_certificate(fd, identity_file);
	bool is_known = certificate && ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &expires) == 1;

	if (is_known)
		*ret = (struct probe_certificate){ is_first_of(certificate, expected_pem), timegm(&expires) };
	X509_free(certificate);
	ERR_clear_error();
	close(fd);
	return is_known;
}
