/* crypto_os.h - the crypto port, implemented with OpenSSL. */
#ifndef OS_CRYPTO_OS_H
#define OS_CRYPTO_OS_H

#include "io/crypto.h"

const struct crypto *crypto_os(void);

#endif
