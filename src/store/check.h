/*
 * check.h - tries what tiered storage needs of a store, on one small object below moldau-check/. It blocks, and is
 * meant for a process that then ends.
 */
#ifndef STORE_CHECK_H
#define STORE_CHECK_H

#include "store/settings.h"

#define STORE_CHECK_STEPS 5

struct store_check_step {
	const char *name;		/* "put", "get", "list", "delete", "missing" */
	uint64_t ms;
};

struct store_check {
	char store[STORE_MESSAGE_BYTES];	/* which one, in words */
	struct store_check_step steps[STORE_CHECK_STEPS];
	unsigned steps_n;		/* it ends with the first that fails */
	bool failed;
	char message[STORE_MESSAGE_BYTES];
	const char *hint;		/* may be NULL */
};

/* No step takes much longer than timeout_ms. */
void store_check_run(const struct store_settings *settings, uint32_t timeout_ms, struct store_check *ret);
/* After a check that has passed: whether the store takes an object whose checksum is wrong. */
bool store_check_takes_damage(const struct store_settings *settings, uint32_t timeout_ms);

#endif
