/*
 * cert_os.h - a small authority in a folder: certificates for the nodes of a quorum and for those who connect to them.
 * What openssl(1) can do too; here in one step, with the right extensions.
 *
 * ca.pem, ca.key       the authority, made when the folder has none
 * NAME.pem, NAME.key   what it signed; made again they replace the old ones at once (rename)
 */
#ifndef OS_CERT_OS_H
#define OS_CERT_OS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

struct cert_wish {
	const char *name;		/* letters, digits, '.', '_', '-': CN, and the files' name */
	const char *unit;		/* OU */
	const char *const *hosts;	/* names and addresses by which it is dialled; none: it only dials */
	int nhosts;
	int days;			/* out: fewer when the authority ends before */
};

/* OK; *ret_new_ca: the authority was made as well. < 0: why. */
int cert_os_issue(const char *dir, struct cert_wish *w, bool *ret_new_ca, char *why, size_t cap) MUST_CHECK;

/*
 * The same without files. An identity is PEM text with a private key and its certificate, and serves as both a
 * certificate file and a key file. Each call returns text for mem_free(), or NULL.
 */
char *cert_os_create_authority(const char *name);
#define CERT_KEY_BYTES 32
/* An authority with this private key. All that have the same name and key accept each other's certificates. */
char *cert_os_derive_authority(const char *name, const uint8_t key[CERT_KEY_BYTES]);
/* A new identity that the identity `authority` has signed, with the intermediate CAs. w->days is not used. */
char *cert_os_sign(const char *authority, const struct cert_wish *w, int64_t lifetime_s);
/* The first certificate in the text, without anything else. NULL: there is none, or it is not a CA's. */
char *cert_os_extract_authority(const char *pem);
/* The last certificate in the text: of an authority's identity, the one to trust. */
char *cert_os_extract_root(const char *pem);
/*
 * Turns a CA's key and its chain up to the root, with the key anywhere, into an identity. NULL: a certificate that it
 * signed would not be accepted, and why[cap] has the reason.
 */
char *cert_os_import_authority(const char *pem, char *why, size_t cap);
/* Writes the subject of the first certificate, and returns when the first of all expires, in seconds since 1970. */
int64_t cert_os_describe(const char *pem, char *ret_subject, size_t cap);
/* Whether the first certificate in the text is not valid yet, by this machine's clock. */
bool cert_os_is_premature(const char *pem);
/*
 * Makes the CA `successor` an intermediate of `authority` as well. What the returned identity signs is accepted by
 * those who trust either of them. NULL: `authority` may not sign for another CA.
 */
char *cert_os_link_authority(const char *successor, const char *authority);
/* Whether one of the certificates in the text is for the key of the identity. */
bool cert_os_has_key_of(const char *pem, const char *identity);
/* Whether one of the certificates in `trusted` has signed the first one in the text. Dates do not count. */
bool cert_os_is_signed_by(const char *pem, const char *trusted);
/* Whether the first certificate in the text is for this name or address. */
bool cert_os_is_for_host(const char *pem, const char *host);
/* The common name of the first certificate in the text; "" if there is none. */
void cert_os_get_common_name(const char *pem, char *ret, size_t cap);

#endif
