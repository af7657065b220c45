/*
 * errand_os.h - lets a thread have something done in the event loop, and wait for it.
 *
 * Blocking code on a thread of work_os.h can thus use connections and state that belong to the loop.
 */
#ifndef OS_ERRAND_OS_H
#define OS_ERRAND_OS_H

#include <semaphore.h>

#include "os/loop_os.h"

struct errand {				/* embedded by the caller */
	void (*start)(struct errand *errand);	/* in the loop; it or a later callback calls errand_finish() */
	sem_t finished;
};

/* In the loop. It lives as long as the process. */
struct errands *errands_new(struct loop_os *loop);
/* On another thread. Returns after errand_finish(); until then, the errand and all it points to are the loop's. */
void errand_run(struct errands *errands, struct errand *errand);
/* In the loop, once. */
void errand_finish(struct errand *errand);

#endif
