/* read_failure.c - see read_failure.h. */
#include "broker/tier/read_failure.h"

#include <stdatomic.h>

#include "base/text.h"
#include "broker/counters.h"

#define LOG_INTERVAL_US 10000000

void tier_report_read_failure(struct role_env *env, uint64_t *next_log_us, const struct store_op *op, int err,
			      bool downloaded)
{
	uint64_t now_us = env->clock->mono_us(env->clock);
	char detail[STORE_KEY_BYTES + STORE_MESSAGE_BYTES];
	struct text t = text_open(detail, sizeof detail);
	const char *message = "an object could not be read from the bucket";
	const char *hint = op->hint;

	atomic_fetch_add_explicit(&bell_counters(env->bells, env->proc)[COUNT_TIER_FETCH_ERRORS], 1,
				  memory_order_relaxed);
	if (now_us < *next_log_us)
		return;
	*next_log_us = now_us + LOG_INTERVAL_US;
	text_printf(&t, "%s: %s", op->key, downloaded || !op->message[0] ? err_text(err) : op->message);
	if (downloaded && err == E_VERSION) {
		hint = "A newer release wrote it. Upgrade this broker.";
	} else if (err == E_NOENT) {
		message = "an object is missing from the bucket";
		hint = "If this repeats, consumers wait at its offsets. Restore the object, or reset their offsets "
		       "past it.";
	} else if (err == E_DAMAGED) {
		message = "an object in the bucket is archived, or its encryption key is disabled";
	} else if (downloaded || err == E_RANGE || err == E_LIMIT) {
		message = "an object in the bucket is damaged";
		hint = "Consumers wait at its offsets. Restore the object, or reset their offsets past it.";
	}
	env->log(env, LOG_WARN, message, detail, hint);
}
