/* test_store_purge.c - the removal of a prefix from a store whose listing lags behind its deletes. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "store/purge.h"

#define OBJECTS 2500			/* more than two pages */
#define QUEUE_MAX 16

static struct {
	struct store_op *queue[QUEUE_MAX];
	uint32_t queued, lists;
	bool is_listed[OBJECTS], is_deleted[OBJECTS];
	bool lags;
	int result;
} bucket;

static void submit(struct store *store, struct store_op *op)
{
	(void)store;
	cr_assert_lt(bucket.queued, QUEUE_MAX);
	bucket.queue[bucket.queued++] = op;
}

static int number_of(const char *key)
{
	return (int)strtol(key + strlen("p/"), NULL, 10);
}

static void list_objects(struct store_list *list)
{
	int next = list->after ? number_of(list->after) + 1 : 0;

	bucket.lists++;
	for (list->ret_n = 0; next < OBJECTS && list->ret_n < list->cap; next++)
		if (bucket.is_listed[next])
			(void)snprintf(list->entries[list->ret_n++].key, STORE_KEY_BYTES, "p/%05d", next);
	list->ret_more = next < OBJECTS;
}

static void on_done(struct store_purge *purge, int err)
{
	(void)purge;
	bucket.result = err;
}

static int run_purge(struct store_purge *purge)
{
	bucket.result = 1;
	store_purge_run(purge);
	while (bucket.queued > 0) {
		struct store_op *op = bucket.queue[--bucket.queued];

		cr_assert_lt(bucket.lists, 100, "it lists without end");
		if (op->action == STORE_LIST) {
			list_objects(&op->list);
		} else {
			bucket.is_deleted[number_of(op->key)] = true;
			bucket.is_listed[number_of(op->key)] = bucket.lags;
		}
		op->done(op, OK);
	}
	return bucket.result;
}

Test(store_purge, a_listing_that_lags_ends_the_run_with_a_reason)
{
	static const struct store_calls calls = { .submit = submit };
	static struct store store = { .calls = &calls };
	static struct store_purge purge = { .store = &store, .prefix = "p/", .done = on_done };

	memset(bucket.is_listed, true, sizeof bucket.is_listed);
	bucket.lags = true;
	cr_assert_eq(run_purge(&purge), E_AGAIN);
	cr_assert_str_eq(purge.message, "the store still lists objects that were deleted");
	cr_assert_null(memchr(bucket.is_deleted, false, sizeof bucket.is_deleted));
	bucket.lags = false;
	cr_assert_eq(run_purge(&purge), OK);
}
