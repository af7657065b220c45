/* exchange.h - one blocking HTTP request whose bodies are in memory. */
#ifndef CHANNEL_REMOTE_EXCHANGE_H
#define CHANNEL_REMOTE_EXCHANGE_H

#include "channel/ports.h"
#include "os/http/transfer_os.h"

#define EXCHANGE_HEADERS_MAX 24

struct http_client {
	void *connection;		/* starts as NULL */
	const char *ca_file;
	uint32_t timeout_ms;		/* without progress */
};

struct exchange {
	struct transfer transfer;	/* first member; it has the status */
	const char *method, *url;
	const char *const *headers;	/* ends with NULL */
	struct bytes body;		/* null: there is none */
	/*
	 * libcurl repeats a request if a kept connection closes without a response. A conditional change would then
	 * conflict with itself, and seem not to have happened. So it gets a new connection.
	 */
	bool is_conditional;
	struct buf *content;		/* gets the body of a response with the status 200 */

	struct buf refusal;		/* that of any other response, or its beginning */
	char tag[OBJECT_TAG_BYTES];	/* its ETag; empty: it has none that can be sent back */
	bool is_untrusted;		/* the server's certificate is why it has failed */
};

/*
 * OK: a whole response has arrived. E_LIMIT: `content` is too small. E_IO: see transfer.error. After a failure,
 * `content` is as it was. exchange_release() follows in any case.
 */
int exchange_run(struct http_client *client, struct exchange *x);
void exchange_release(struct exchange *x);
void http_client_close(struct http_client *client);

/* Writes to why (CHANNEL_WHY_BYTES), with '?' for what is not printable ASCII, and returns err. */
int remote_fail(char *why, int err, const char *format, ...) __attribute__((format(printf, 3, 4)));

#endif
