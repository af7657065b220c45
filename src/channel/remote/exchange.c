/* exchange.c - see exchange.h. */
#include "channel/remote/exchange.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/conf.h"
#include "base/minmax.h"
#include "base/strings.h"
#include "store/settings.h"

#define REFUSAL_BYTES_MAX (256u << 10)	/* a catalog may add a stack trace */
#define TIMEOUTS_IN_TOTAL 8		/* a server that trickles is given up after so many ... */
#define SLOWEST_BYTES_PER_MS 50		/* ... and the time that the request's body takes at this rate */
#define EXPECT_BYTES (1 << 20)		/* for a smaller body, waiting for "100 Continue" costs more than it saves */

static size_t read_body(struct transfer *t, void *buf, size_t cap)
{
	struct bytes *unsent = &((struct exchange *)t)->body;
	size_t len = min((size_t)unsent->len, cap);

	memcpy(buf, unsent->p, len);
	*unsent = (struct bytes){ unsent->p + len, unsent->len - (int32_t)len };
	return len;
}

static void on_header(struct transfer *t, const char *line, size_t len)
{
	struct exchange *x = (struct exchange *)t;
	struct str value = { line, (int32_t)len };

	if (!str_is_nocase(str_next_field(&value, ':'), "etag") || value.len <= 0)
		return;
	value = conf_trim(value);
	if (store_is_credential(value) && value.len < OBJECT_TAG_BYTES)
		snprintf(x->tag, sizeof x->tag, "%.*s", value.len, value.p);
}

static bool on_body(struct transfer *t, const char *p, size_t len)
{
	struct exchange *x = (struct exchange *)t;

	if (t->status != 200) {
		buf_put(&x->refusal, p, min(len, x->refusal.max - x->refusal.len));
		return true;
	}
	buf_put(x->content, p, len);
	return !x->content->bad;
}

int exchange_run(struct http_client *client, struct exchange *x)
{
	const char *headers[EXCHANGE_HEADERS_MAX + 2], *load_error = transfer_load();
	uint64_t body_len = (uint64_t)max(x->body.len, 0);
	uint64_t total_ms = (uint64_t)client->timeout_ms * TIMEOUTS_IN_TOTAL + body_len / SLOWEST_BYTES_PER_MS;
	size_t n = 0, content_len = x->content->len;

	for (; x->headers[n]; n++) {
		must(n < EXCHANGE_HEADERS_MAX);
		headers[n] = x->headers[n];
	}
	if (body_len < EXPECT_BYTES)
		headers[n++] = "Expect:";
	headers[n] = NULL;
	buf_init(&x->refusal, REFUSAL_BYTES_MAX);
	x->transfer = (struct transfer){
		.method = x->method,
		.url = x->url,
		.headers = headers,
		.tls.ca_file = client->ca_file,
		.timeout_ms = client->timeout_ms,
		.total_timeout_ms = (uint32_t)min(total_ms, (uint64_t)INT32_MAX),
		.new_connection = x->is_conditional,
		.body_len = body_len,
		.read_body = x->body.len >= 0 ? read_body : NULL,
		.on_header = on_header,
		.on_body = on_body,
	};
	if (load_error) {
		snprintf(x->transfer.error, sizeof x->transfer.error, "%s; install the package libcurl4", load_error);
		return E_IO;
	}
	enum transfer_result result = transfer_run(&client->connection, &x->transfer);

	x->transfer.headers = NULL;
	x->is_untrusted = result == TRANSFER_UNTRUSTED;
	if (result == TRANSFER_COMPLETE)
		return OK;
	x->content->len = content_len;
	if (!x->content->bad)
		return E_IO;
	x->content->bad = false;
	snprintf(x->transfer.error, sizeof x->transfer.error, "the response has more than %zu bytes", x->content->max);
	return E_LIMIT;
}

void exchange_release(struct exchange *x)
{
	buf_release(&x->refusal);
}

void http_client_close(struct http_client *client)
{
	if (client->connection)
		transfer_close(client->connection);
	client->connection = NULL;
}

int remote_fail(char *why, int err, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	vsnprintf(why, CHANNEL_WHY_BYTES, format, args);
	va_end(args);
	for (char *c = why; *c; c++)
		if (*c < ' ' || *c > '~')
			*c = '?';
	return err;
}
