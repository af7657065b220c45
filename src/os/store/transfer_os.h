/*
 * transfer_os.h - one blocking HTTP exchange with streamed bodies, by libcurl.
 *
 * libcurl is loaded by transfer_load(), so a process that never calls it does not pay for the library. No proxy is
 * used and no redirect is followed.
 */
#ifndef OS_TRANSFER_OS_H
#define OS_TRANSFER_OS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define TRANSFER_ERROR_BYTES 256

enum transfer_result {
	TRANSFER_COMPLETE,
	TRANSFER_ABORTED,		/* by a callback */
	TRANSFER_STALLED,
	TRANSFER_UNREACHABLE,		/* the name or the connection failed */
	TRANSFER_UNTRUSTED,		/* the certificate, or the CA file */
	TRANSFER_BROKEN,
};

struct transfer {
	const char *method, *url;
	const char *const *headers;	/* "Name: value"; ends with NULL */
	const char *ca_file;		/* NULL: the system's authorities */
	uint32_t timeout_ms;		/* without progress. Time in the callbacks does not count. */
	bool new_connection;
	uint64_t body_len;
	/* NULL: the request has no body. Returns how many bytes it wrote; 0 aborts. */
	size_t (*read_body)(struct transfer *t, void *buf, size_t cap);
	void (*on_header)(struct transfer *t, const char *line, size_t len);
	bool (*on_body)(struct transfer *t, const char *p, size_t len);	/* false aborts */
	bool (*is_cancelled)(struct transfer *t);			/* asked at least once a second */

	int status;			/* set before on_body(); 0: no response */
	char error[TRANSFER_ERROR_BYTES];	/* unless it is complete */
};

/* Once in a process, before it has other threads that use libcurl. NULL, or why it failed. */
const char *transfer_load(void);
/* *connection starts as NULL and keeps connections open between calls. It belongs to one thread. */
enum transfer_result transfer_run(void **connection, struct transfer *t);
void transfer_close(void *connection);

#endif
