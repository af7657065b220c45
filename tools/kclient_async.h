/* kclient_async.h - kc_call_parallel() in two halves, so that a command can work while the brokers do. */
#ifndef TOOLS_KCLIENT_ASYNC_H
#define TOOLS_KCLIENT_ASYNC_H

#include "tools/kclient.h"

/* The calls and their requests must last until kc_await_parallel(). Any other call of k waits for them first. */
void kc_start_parallel(struct kc *k, int16_t key, int version_max, const struct kc_parallel_call *calls, uint32_t n);
/* Sends and receives what it can without waiting. Nothing moves between two calls, so make them often. */
void kc_poll_parallel(struct kc *k);
void kc_await_parallel(struct kc *k);

#endif
