/*
 * revocation_os.h - certificates that are refused although a trusted CA has signed them.
 *
 * A PEM file of trusted CAs may have lines such as "Revoked-Name: host-3" outside its blocks. A peer whose certificate
 * has that common name is refused. Unlike a CRL, the line covers every certificate that the holder ever had, needs no
 * CA's key, and does not expire. Other readers of PEM skip it.
 */
#ifndef OS_REVOCATION_OS_H
#define OS_REVOCATION_OS_H

#include <stdbool.h>

#include "base/err.h"

#define REVOCATION_PREFIX "Revoked-Name: "

struct ssl_ctx_st;

/* Makes the context refuse the names in this file. E_IO: it cannot be read. */
int revocation_os_load(struct ssl_ctx_st *context, const char *path) MUST_CHECK;

#endif
