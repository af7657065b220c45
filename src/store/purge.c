/* purge.c - see purge.h. */
#include "store/purge.h"

#include <string.h>

#include "base/mem.h"
#include "base/text.h"

#define PASSES_MAX 3			/* the second one finds what was put during the first */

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

static void on_versions_listed(struct store_op *op, int err)
{
	struct store_purge *purge = op->user;

	if (err == OK && op->markers.ret_n == 0 && op->markers.after[0]) {
		purge->store->calls->submit(purge->store, op);
		return;
	}
	/* A purge needs no permission to list versions, and not every store can. */
	if (err == OK)
		purge->has_old_versions = op->markers.ret_n > 0;
	purge->are_versions_unknown = err != OK;
	mem_free(op->markers.v);
	finish(purge);
}

/* In a bucket with versioning, a deletion only hides an object. */
static void look_for_versions(struct store_purge *purge)
{
	purge->versions = (struct store_op){
		.action = STORE_LIST_VERSIONS, .key = purge->prefix, .done = on_versions_listed, .user = purge
	};
	purge->versions.markers.v = mem_alloc(STORE_LIST_MAX * sizeof(struct store_marker));
	purge->store->calls->submit(purge->store, &purge->versions);
}

/* A listing may still show what was deleted, so a pass goes on after its last key, and the passes are counted. */
static void list_next_page(struct store_purge *purge)
{
	struct store_list *list = &purge->list.list;

	list->after = list->ret_more ? list->entries[list->ret_n - 1].key : NULL;
	purge->passes += !list->ret_more;
	purge->store->calls->submit(purge->store, &purge->list);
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
		list_next_page(purge);
}

static void on_listed(struct store_op *op, int err)
{
	struct store_purge *purge = op->user;

	if (err != OK)
		note_failure(purge, op, err);
	if (err == OK && op->list.ret_n == 0 && op->list.after) {	/* the rest of this pass has vanished */
		list_next_page(purge);
		return;
	}
	if (err == OK && op->list.ret_n > 0 && purge->passes == PASSES_MAX) {
		struct text message = text_open(purge->message, sizeof purge->message);

		text_add(&message, "the store still lists objects that were deleted");
		purge->hint = "The deletion is retried. If this persists, check whether something else writes there.";
		purge->err = E_AGAIN;
	}
	purge->next = 0;
	for (int i = 0; i < STORE_PURGE_DELETES; i++)
		delete_next(purge, &purge->deletes[i]);
	if (purge->in_flight > 0)
		return;
	if (purge->err == OK && purge->store->has_versions)
		look_for_versions(purge);
	else
		finish(purge);
}

void store_purge_run(struct store_purge *purge)
{
	purge->err = OK;
	purge->passes = 0;
	purge->list = (struct store_op){
		.action = STORE_LIST, .key = purge->prefix, .done = on_listed, .user = purge,
		.list = { .entries = mem_alloc(STORE_LIST_MAX * sizeof(struct store_entry)), .cap = STORE_LIST_MAX },
	};
	purge->store->calls->submit(purge->store, &purge->list);
}
