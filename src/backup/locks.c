/* locks.c - see locks.h. */
#include "backup/locks.h"

#include <string.h>

#include "base/assert.h"
#include "tier/key.h"

static void on_response(struct store_op *op, int err);

static void submit(struct backup_locks *locks, struct store_op *op, enum store_action action, const char *key,
		   struct store_lock lock)
{
	*op = (struct store_op){ .action = action, .key = key, .lock = lock, .done = on_response, .user = locks };
	locks->in_flight++;
	locks->store->calls->submit(locks->store, op);
}

static void read_next(struct backup_locks *locks, struct store_op *op)
{
	if (locks->err == OK && locks->is_cancelled && *locks->is_cancelled)
		locks->err = E_CLOSED;
	if (locks->err != OK || locks->next == locks->keys->len)
		return;
	const char *key = (const char *)locks->keys->p + locks->next;

	locks->next += TIER_KEY_MAX;
	submit(locks, op, STORE_GET_LOCK, key, (struct store_lock){ .period_s = 0 });
}

/* False: it needs no longer one. */
static bool extend(struct backup_locks *locks, struct store_op *op)
{
	struct store_lock lock = locks->rule;

	if (op->action != STORE_GET_LOCK || lock.period_s == 0 || op->lock.ret_until_s >= locks->extend_below_s)
		return false;
	/* S3 refuses to change the mode of a lock that is in force. */
	if (op->lock.ret_until_s > 0)
		lock.is_compliance = op->lock.is_compliance;
	submit(locks, op, STORE_SET_LOCK, op->key, lock);
	return true;
}

static void on_response(struct store_op *op, int err)
{
	struct backup_locks *locks = op->user;

	locks->in_flight--;
	if (err == OK && extend(locks, op))
		return;
	if (err == OK) {
		if (locks->objects == 0 || op->lock.ret_until_s < locks->first_end_s)
			locks->first_end_s = op->lock.ret_until_s;
		locks->objects++;
	} else if (err != E_NOENT) {
		locks->err = err;
		locks->hint = op->hint;
		memcpy(locks->message, op->message, sizeof locks->message);
	}
	read_next(locks, op);
	if (locks->in_flight == 0)
		locks->done(locks, locks->err);
}

void backup_locks_run(struct backup_locks *locks)
{
	must(locks->in_flight == 0 && locks->lanes > 0 && locks->lanes <= BACKUP_LOCK_LANES_MAX);
	locks->next = 0;
	locks->err = OK;
	for (uint32_t i = 0; i < locks->lanes; i++)
		read_next(locks, &locks->ops[i]);
	if (locks->in_flight == 0)
		locks->done(locks, locks->err);
}
