/* s3_request.h - the URL and the signed headers of a request to S3. No system calls. */
#ifndef STORE_S3_REQUEST_H
#define STORE_S3_REQUEST_H

#include "base/text.h"
#include "io/crypto.h"
#include "store/settings.h"

#define S3_SESSION_TOKEN_BYTES 8192
#define S3_CONTINUATION_BYTES 2048
#define S3_URL_BYTES 12288
#define S3_HEADERS_MAX 10
#define S3_RETENTION_BYTES 256

struct s3_credentials {
	char key_id[STORE_CREDENTIAL_BYTES], secret[STORE_CREDENTIAL_BYTES];
	char session_token[S3_SESSION_TOKEN_BYTES];	/* may be empty */
	int64_t expires_s;				/* since 1970; 0: never */
};

struct s3_call {
	enum store_action action;
	const char *key;		/* without the settings' prefix */
	uint64_t off, len;		/* STORE_GET: the range */
	bool has_crc;			/* of a request with a body */
	uint32_t crc;
	const char *after, *continuation;	/* listings; each may be empty, and the second has precedence */
	uint32_t max_keys;
	const char *version;		/* STORE_UNDELETE */
};

struct s3_request {
	const char *method;
	char url[S3_URL_BYTES];
	const char *headers[S3_HEADERS_MAX + 1];	/* "name: value"; ends with NULL */
	char header_text[S3_SESSION_TOKEN_BYTES + STORE_KMS_KEY_BYTES + 2304];
};

static inline bool s3_has_body(enum store_action action)
{
	return action == STORE_PUT || action == STORE_SET_LOCK;
}

/* The body of STORE_SET_LOCK. Returns its length. */
size_t s3_format_retention(int64_t until_s, bool is_compliance, char ret[S3_RETENTION_BYTES]);
void s3_request_build(const struct crypto *crypto, const struct store_settings *settings,
		      const struct s3_credentials *credentials, int64_t now_s, const struct s3_call *call,
		      struct s3_request *ret);
/* Appends the value with everything but unreserved characters percent-encoded. */
void s3_add_encoded(struct text *text, struct str value);

#endif
