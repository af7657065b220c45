/* http_page_os.c - see http_page_os.h. */
#include "os/http/http_page_os.h"

#include <string.h>

#include "base/mem.h"
#include "os/http/http_server_os.h"
#include "os/net/net_os.h"

#define PAGE_BYTES_MAX (8u << 20)

struct page {				/* one of its functions is set */
	const char *type, *path;
	void (*on_get)(void *ctx, struct buf *page);
	const char *(*on_get_under)(void *ctx, const char *name, struct buf *page);
	void (*on_request)(void *ctx, const char *query, struct http_page_request *request);
	void *ctx;
};

struct http_page_request {
	struct http_exchange *exchange;
	const char *type;
};

static struct {
	bool (*is_ready)(void *ctx);
	void *ctx;
} readiness;

/* type NULL: there is no such page. */
static void send_page(struct http_exchange *exchange, const char *type, struct buf *page)
{
	if (!type && page->len == 0)
		http_respond_with_error(exchange, 404);
	else
		http_respond_with_buffer(exchange, type ? 200 : 404, type ? type : "text/plain", page);
}

void http_page_respond(void *request, struct buf *page)
{
	struct http_page_request *r = request;

	if (page)
		send_page(r->exchange, r->type, page);
	else
		http_respond_with_error(r->exchange, 503);
	mem_free(r);
}

void http_page_refuse(struct http_page_request *request, const char *text)
{
	http_respond(request->exchange,
		     &(struct http_response){ .status = 400, .body = text, .body_len = strlen(text) });
	mem_free(request);
}

void http_page_forbid(struct http_page_request *request)
{
	http_respond_with_error(request->exchange, 403);
	mem_free(request);
}

/* Returns the content type, or NULL if there is no such page. */
static const char *write_page(const struct page *p, const char *path, struct buf *out)
{
	size_t n = strlen(p->path);

	if (p->on_get_under && strncmp(path, p->path, n) == 0 && (path[n] == 0 || path[n] == '/'))
		return p->on_get_under(p->ctx, path[n] ? path + n + 1 : "", out);
	if (!p->on_get || strcmp(path, p->path) != 0)
		return NULL;
	p->on_get(p->ctx, out);
	return p->type;
}

static void handle_request(void *ctx, const struct http_request *request, struct http_exchange *exchange)
{
	const struct page *p = ctx;
	const char *path = http_exchange_path(exchange);
	struct buf page;

	(void)request;
	if (!p->on_get_under && readiness.is_ready && strcmp(path, "/ready") == 0) {
		int status = readiness.is_ready(readiness.ctx) ? 200 : 503;

		http_respond(exchange, &(struct http_response){ .status = status });
	} else if (p->on_request && strcmp(path, p->path) == 0) {
		struct http_page_request *deferred = mem_alloc(sizeof *deferred);

		*deferred = (struct http_page_request){ exchange, p->type };
		p->on_request(p->ctx, http_exchange_query(exchange), deferred);
	} else {
		buf_init(&page, PAGE_BYTES_MAX);
		send_page(exchange, write_page(p, path, &page), &page);
		buf_release(&page);
	}
}

void http_page_offer_readiness(bool (*is_ready)(void *ctx), void *ctx)
{
	readiness.is_ready = is_ready;
	readiness.ctx = ctx;
}

/* fd may be the error of net_os_listen(). */
static int start_server(struct loop_os *loop, int fd, const struct page *page)
{
	if (fd < 0)
		return fd;
	struct page *copy = mem_alloc(sizeof *copy);

	*copy = *page;
	return http_server_start_read_only(loop, fd, handle_request, copy);
}

int http_page_serve_fd(struct loop_os *loop, int fd, const char *path, const char *type,
		       void (*on_request)(void *ctx, const char *query, struct http_page_request *request), void *ctx)
{
	return start_server(loop, fd, &(struct page){ type, path, .on_request = on_request, .ctx = ctx });
}

int http_page_serve(struct loop_os *loop, const char *address, const char *path, const char *type,
		    void (*on_get)(void *ctx, struct buf *page), void *ctx, char *ret_why, size_t cap)
{
	return start_server(loop, net_os_listen(address, ret_why, cap),
			    &(struct page){ type, path, .on_get = on_get, .ctx = ctx });
}

int http_page_serve_under(struct loop_os *loop, const char *address, const char *path,
			  const char *(*on_get)(void *ctx, const char *name, struct buf *page), void *ctx,
			  char *ret_why, size_t cap)
{
	return start_server(loop, net_os_listen(address, ret_why, cap),
			    &(struct page){ .path = path, .on_get_under = on_get, .ctx = ctx });
}
