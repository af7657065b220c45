/* reader_key.c - see reader_key.h. */
#include "auth/reader_key.h"

void reader_key_format(const struct crypto *crypto, struct bytes broker_key, struct str user,
		       char ret[READER_KEY_BYTES])
{
	uint8_t mac[DIGEST_BYTES_MAX];

	crypto->hmac(DIGEST_SHA256, broker_key, bytes_of_str(user), mac);
	hex_encode((struct bytes){ mac, READER_KEY_BYTES / 2 }, ret);
}
