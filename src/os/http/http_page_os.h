/*
 * http_page_os.h - read-only pages such as /metrics, as handlers of http_server_os.h.
 *
 * Each function serves for the life of the process. Other paths get 404. A result below 0 means that the address cannot
 * be used, as ret_why says.
 */
#ifndef OS_HTTP_PAGE_OS_H
#define OS_HTTP_PAGE_OS_H

#include <stdbool.h>

#include "base/buf.h"
#include "os/loop_os.h"

struct http_page_request;

/* Serves `path` at "host:port". on_get fills the page. */
int http_page_serve(struct loop_os *loop, const char *address, const char *path, const char *type,
		    void (*on_get)(void *ctx, struct buf *page), void *ctx, char *ret_why, size_t cap);
/* The same on a listening socket, which it takes over. on_request gets the query, or "", and ends the request with one
 * of the next two functions, at once or later. */
int http_page_serve_fd(struct loop_os *loop, int fd, const char *path, const char *type,
		       void (*on_request)(void *ctx, const char *query, struct http_page_request *request), void *ctx);
/* Takes the page's contents. request is a struct http_page_request. page NULL: 503. */
void http_page_respond(void *request, struct buf *page);
/* 400, with this text. */
void http_page_refuse(struct http_page_request *request, const char *text);
/* 403. */
void http_page_forbid(struct http_page_request *request);

/* Servers of one path also serve /ready from now on: 200 if is_ready(), otherwise 503. */
void http_page_offer_readiness(bool (*is_ready)(void *ctx), void *ctx);

/* Serves all pages at and below `path`. on_get gets what follows "path/", without the query, and returns the content
 * type; or NULL for 404, with the page if it wrote one. */
int http_page_serve_under(struct loop_os *loop, const char *address, const char *path,
			  const char *(*on_get)(void *ctx, const char *name, struct buf *page), void *ctx,
			  char *ret_why, size_t cap);

#endif
