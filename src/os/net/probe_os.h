/* probe_os.h - questions about addresses and servers. They block, so they are for commands and not for servers. */
#ifndef OS_PROBE_OS_H
#define OS_PROBE_OS_H

#include <stdbool.h>
#include <stdint.h>

enum probe_locality { PROBE_LOCAL, PROBE_ELSEWHERE, PROBE_UNRESOLVED };

/* Whether a name or an address, without brackets, is one of this machine's. */
enum probe_locality probe_os_locate(const char *host);

/* A connected socket that blocks without a timeout, or -1. */
int probe_os_connect(const char *host, const char *port);

struct probe_certificate {
	bool is_expected;
	int64_t expires_s;		/* since 1970 */
};

/*
 * Makes a TLS handshake, sends nothing, and compares the server's certificate with the first one in expected_pem.
 * identity_file has the key and the certificate for a server that asks for one; it may be NULL. Returns false if there
 * was no handshake.
 */
bool probe_os_certificate(const char *host, const char *port, const char *expected_pem, const char *identity_file,
			  struct probe_certificate *ret);

#endif
