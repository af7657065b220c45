/* expiry_os.h - the certificates of a TLS context that have expired, or will soon. */
#ifndef OS_EXPIRY_OS_H
#define OS_EXPIRY_OS_H

#include "base/problem.h"
#include "os/crypto/tls_os.h"

/*
 * Looks at the context's own chain and at the authorities that it trusts. An authority counts only if no other takes
 * its place. Soon is within 30 days, or the last quarter of a shorter life. `what` names the context, as in "listener
 * CLIENT of broker 1". True: *ret is to be reported; it points to `what` and to detail.
 */
bool expiry_os_check(const struct tls_os *tls, const char *what, int64_t now_ms, struct problem *ret,
		     char detail[PROBLEM_DETAIL_BYTES]);
/* The same without the line that expiry_os_check() logs once a day. */
bool expiry_os_find(const struct tls_os *tls, const char *what, int64_t now_ms, struct problem *ret,
		    char detail[PROBLEM_DETAIL_BYTES]);

#endif
