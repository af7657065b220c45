/* run_os.h - runs another program and waits for its end. It blocks, so it is for commands and not for servers. */
#ifndef OS_RUN_OS_H
#define OS_RUN_OS_H

#include "base/buf.h"

#define RUN_INHERIT (-1)

struct run_streams {			/* each is a descriptor, or RUN_INHERIT */
	int input, output, errors;
};

/* `program` is looked up in PATH; argv ends with NULL. Returns its exit status; -1: it did not run or was killed. */
int run_os(const char *program, const char *const *argv, struct run_streams streams);
/* The same for argv[0], with its output and its errors appended to two buffers, which may be the same one. */
int run_os_capture(const char *const *argv, int input, struct buf *ret_output, struct buf *ret_errors);

#endif
