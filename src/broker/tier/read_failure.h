/* read_failure.h - counts and logs what could not be read from the store. */
#ifndef BROKER_TIER_READ_FAILURE_H
#define BROKER_TIER_READ_FAILURE_H

#include "broker/role.h"
#include "io/store.h"

/*
 * downloaded: the request succeeded, and err says what is wrong with its bytes. Logs at most one line in ten seconds.
 */
void tier_report_read_failure(struct role_env *env, uint64_t *next_log_us, const struct store_op *op, int err,
			      bool downloaded);

#endif
