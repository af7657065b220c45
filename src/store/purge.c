/* purge.c - see purge.h. */
#include "store/purge.h"

#include <string.h>

#include "base/mem.h"

static void note_failure(struct store_purge *purge, const struct store_op *op, int err)
{
	purge->err = err;
	purge->hint = op->hint;
	memcpy(purge->message, op->message, sizeof purge->message);
}

static void finish(struct store_purge *purge)
{
	mem_free(purge->list.list.entries);
	purge->done(purge, purge->err);
}

static void on_deleted(struct store_op *op, int err);

static void delete_next(struct store_purge *purge, struct store_op *op)
{
	if (purge->err != OK || purge->next == purge->list.list.ret_n)
		return;
	*op = (struct store_op){ .action = STORE_DELETE, .key = purge->list.list.entries[purge->next++].key,
				 .done = on_deleted, .user = purge };
	purge->in_flight++;
	purge->store->calls->submit(purge->store, op);
}

static void on_deleted(struct store_op *op, int err)
{
	struct store_purge *purge = op->user;

	purge->in_flight--;
	purge->deleted += err == OK;
	if (err != OK)
		note_failure(purge, op, err);
	delete_next(purge, op);
	if (purge->in_flight == 0 && purge->err != OK)
		finish(purge);
	else if (purge->in_flight == 0)
		purge->store->calls->submit(purge->store, &purge->list);
}

static void on_listed(struct store_op *op, int err)
{
	struct store_purge *purge = op->user;

	if (err != OK)
		note_failure(purge, op, err);
	purge->next = 0;
	for (int i = 0; i < STORE_PURGE_DELETES; i++)
		delete_next(purge, &purge->deletes[i]);
	if (purge->in_flight == 0)
		finish(purge);
}

void store_purge_run(struct store_purge *purge)
{
	purge->err = OK;
	purge->list = (struct store_op){
		.action = STORE_LIST, .key = purge->prefix, .done = on_listed, .user = purge,
		.list = { .entries = mem_alloc(STORE_LIST_MAX * sizeof(struct store_entry)), .cap = STORE_LIST_MAX },
	};
	purge->store->calls->submit(purge->store, &purge->list);
}
