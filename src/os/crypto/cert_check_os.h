/*
 * cert_check_os.h - whether others will accept a daemon's certificate, for -n and the start.
 *
 * All findings are warnings. Peers may be set up to check less, and a daemon must be able to start before its
 * certificate is renewed.
 */
#ifndef OS_CERT_CHECK_OS_H
#define OS_CERT_CHECK_OS_H

#include "base/str.h"
#include "os/crypto/tls_os.h"

struct cert_check {
	const struct tls_os *tls;
	const char *owner;		/* begins each warning: "listener CLIENT" */
	void (*on_warning)(void *ctx, const char *msg);	/* ctx is NULL */
};

/* That it is valid now and for some time, and so are its CAs. */
void cert_check_dates(const struct cert_check *c);
/* That it is for this name or address, which `setting` tells others to connect to. */
void cert_check_name(const struct cert_check *c, struct str host, const char *setting);
/* That a peer with the context's CAs, which `setting` names, accepts it from a server, and perhaps from a client. */
void cert_check_trust(const struct cert_check *c, bool also_as_client, const char *setting);

#endif
