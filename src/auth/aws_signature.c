/* aws_signature.c - see aws_signature.h. */
#include "auth/aws_signature.h"

#include "auth/encoding.h"
#include "base/assert.h"

#define DAY_CHARS 8
#define SHA256_BYTES 32

void aws_signature(const struct crypto *crypto, struct str secret, const struct aws_scope *scope,
		   struct bytes canonical_request, char *ret)
{
	uint8_t key[DIGEST_BYTES_MAX], next[DIGEST_BYTES_MAX];
	struct str day = { scope->date.p, DAY_CHARS };
	struct buf text;

	must(scope->date.len >= DAY_CHARS);
	buf_init(&text, INT32_MAX);
	buf_put_str(&text, STR("AWS4"));
	buf_put_str(&text, secret);
	crypto->hmac(DIGEST_SHA256, bytes_of_buf(&text), bytes_of_str(day), key);
	buf_reset(&text);
	crypto->hash(DIGEST_SHA256, canonical_request, next);
	hex_encode((struct bytes){ next, SHA256_BYTES }, ret);
	const struct str parts[] = { STR(AWS_ALGORITHM "\n"), scope->date, STR("\n"), day, STR("/"), scope->region,
				     STR("/"), scope->service, STR("/aws4_request\n"), str_of(ret) };

	for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
		buf_put_str(&text, parts[i]);
	const struct str chain[] = { scope->region, scope->service, STR("aws4_request"),
				     str_of_bytes(bytes_of_buf(&text)) };

	for (size_t i = 0; i < sizeof chain / sizeof *chain; i++) {
		crypto->hmac(DIGEST_SHA256, (struct bytes){ key, SHA256_BYTES }, bytes_of_str(chain[i]), next);
		memcpy(key, next, SHA256_BYTES);
	}
	hex_encode((struct bytes){ key, SHA256_BYTES }, ret);
	buf_release(&text);
}
