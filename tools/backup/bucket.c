/* bucket.c - what `moldau backup` does with a bucket's locks and versions. See session.h. */
#include <stdlib.h>

#include "backup/locks.h"
#include "session.h"

#define WAIT_MS 100
#define UNDELETES_AT_ONCE 32
#define PENDING 1

static void on_done(struct store_op *op, int err)
{
	*(int *)op->user = err;
}

static int await_result(const struct backup_source *s, const int *err)
{
	while (*err == PENDING)
		s->port->wait(s->port->ctx, WAIT_MS);
	return *err;
}

static int run_request(const struct backup_source *s, struct store_op *op)
{
	int err = PENDING;

	op->done = on_done;
	op->user = &err;
	s->port->store->calls->submit(s->port->store, op);
	await_result(s, &err);
	op->user = NULL;
	return err;
}

/* ---- locks ---- */

static void on_locks(struct backup_locks *locks, int err)
{
	*(int *)locks->user = err;
}

static int compare_keys(const void *a, const void *b)
{
	return strcmp(a, b);
}

static void remove_duplicates(struct buf *keys)
{
	size_t kept = 0;

	qsort(keys->p, keys->len / TIER_KEY_MAX, TIER_KEY_MAX, compare_keys);
	for (size_t at = 0; at < keys->len; at += TIER_KEY_MAX) {
		if (kept > 0 && compare_keys(keys->p + kept - TIER_KEY_MAX, keys->p + at) == 0)
			continue;
		memmove(keys->p + kept, keys->p + at, TIER_KEY_MAX);
		kept += TIER_KEY_MAX;
	}
	keys->len = kept;
}

bool backup_has_lock_rule(const struct backup_source *s)
{
	struct store_op op = { .action = STORE_GET_LOCK_RULE, .key = "" };

	return s->port->store->has_versions && run_request(s, &op) == OK && op.lock.period_s > 0;
}

bool backup_read_locks(struct backup_source *s, int64_t *ret_until_ms)
{
	struct backup_locks *locks = mem_alloc(sizeof *locks);
	char point[TIER_KEY_MAX] = "";
	int err = PENDING;

	backup_key_format(&s->id, &(struct tier_key){ .kind = TIER_MANIFEST, .name = s->name }, point);
	buf_put(s->keys, point, sizeof point);
	remove_duplicates(s->keys);
	*locks = (struct backup_locks){
		.store = s->port->store, .lanes = BACKUP_LOCK_LANES_MAX, .keys = s->keys, .done = on_locks, .user = &err
	};
	backup_locks_run(locks);
	while (err == PENDING) {
		backup_progress(s, "read the locks of %llu objects", (unsigned long long)locks->objects);
		s->port->wait(s->port->ctx, WAIT_MS);
	}
	*ret_until_ms = locks->first_end_s * 1000;
	if (err != OK)
		(void)backup_fail(s, locks->hint, "%s", locks->message);
	mem_free(locks);
	return err == OK && !s->keys->bad;
}

/* ---- delete markers and overwritten objects ---- */

struct undeletion {
	struct backup_source *source;
	int64_t since_s;
	struct store_op list, ops[UNDELETES_AT_ONCE];
	uint32_t next, in_flight;
	uint64_t removed, reverted;
	struct store_marker newest, wanted;	/* of the key whose versions are being listed */
	int err;
};

static void on_undeleted(struct store_op *op, int err);

static void undelete_next(struct undeletion *u, struct store_op *op)
{
	const struct store_markers *page = &u->list.markers;
	struct store *store = u->source->port->store;

	/* The earlier ones are of objects that have expired, or that somebody has purged on purpose. */
	while (u->next < page->ret_n && page->v[u->next].written_s < u->since_s)
		u->next++;
	if (u->next == page->ret_n || u->err != OK)
		return;
	const struct store_marker *marker = &page->v[u->next++];

	*op = (struct store_op){ .action = STORE_UNDELETE, .key = marker->key, .done = on_undeleted, .user = u };
	memcpy(op->version, marker->version, sizeof op->version);
	u->in_flight++;
	store->calls->submit(store, op);
}

static void on_undeleted(struct store_op *op, int err)
{
	struct undeletion *u = op->user;

	u->in_flight--;
	if (err == OK) {
		u->removed++;
	} else {
		u->err = err;
		(void)backup_fail(u->source, op->hint, "%s", op->message);
	}
	undelete_next(u, op);
}

static void await_requests(struct undeletion *u, uint32_t most)
{
	while (u->in_flight > most)
		u->source->port->wait(u->source->port->ctx, WAIT_MS);
}

static bool undelete_once(struct undeletion *u)
{
	struct backup_source *s = u->source;

	do {
		if (run_request(s, &u->list) != OK)
			return backup_fail(s, u->list.hint, "%s", u->list.message);
		u->next = 0;
		for (int i = 0; i < UNDELETES_AT_ONCE; i++)
			undelete_next(u, &u->ops[i]);
		await_requests(u, 0);
		backup_progress(s, "removed %llu delete markers", (unsigned long long)u->removed);
	} while (u->err == OK && u->list.markers.after[0]);
	return u->err == OK;
}

/* Others may keep objects below the prefix, and have good reasons to write them twice. */
static bool is_of_cluster(const char *key)
{
	const size_t digits = 2 * sizeof(struct uuid);

	return strspn(key, "0123456789abcdef") == digits && key[digits] == '/';
}

static bool is_overwritten(const struct undeletion *u)
{
	/* Otherwise it is behind a marker from before that time. */
	if (!u->newest.is_newest || !is_of_cluster(u->newest.key))
		return false;
	if (strcmp(u->wanted.version, u->newest.version) == 0)
		return false;
	return !u->wanted.etag[0] || strcmp(u->wanted.etag, u->newest.etag) != 0;
}

static void on_reverted(struct store_op *op, int err)
{
	struct undeletion *u = op->user;

	u->in_flight--;
	u->reverted += err == OK;
	if (err != OK && u->err == OK) {
		u->err = err;
		(void)backup_fail(u->source, op->hint, "%s", op->message);
	}
	mem_free((void *)(uintptr_t)op->key);
	mem_free(op);
}

/* The newer versions are locked too, and cannot be removed. So the wanted one is copied on top of them. */
static void revert_if_overwritten(struct undeletion *u)
{
	struct store *store = u->source->port->store;

	if (!is_overwritten(u) || u->err != OK)
		return;
	await_requests(u, UNDELETES_AT_ONCE - 1);
	struct store_op *op = mem_alloc(sizeof *op);

	*op = (struct store_op){ .action = STORE_COPY_VERSION,
				 .key = mem_strdup(u->wanted.key, strlen(u->wanted.key)),
				 .done = on_reverted,
				 .user = u };
	memcpy(op->version, u->wanted.version, sizeof op->version);
	u->in_flight++;
	store->calls->submit(store, op);
}

/* It wants the version that a key had at the time. Of a later object that is the first, since none is ever changed. */
static void note_version(struct undeletion *u, const struct store_marker *version)
{
	if (strcmp(version->key, u->newest.key) != 0) {
		revert_if_overwritten(u);
		u->newest = u->wanted = *version;
	} else if (u->wanted.written_s >= u->since_s) {
		u->wanted = *version;
	}
}

static bool revert_overwritten(struct undeletion *u)
{
	struct backup_source *s = u->source;
	bool is_listed;

	u->list.action = STORE_LIST_VERSIONS;
	do {
		is_listed = run_request(s, &u->list) == OK;
		for (uint32_t i = 0; is_listed && i < u->list.markers.ret_n; i++)
			note_version(u, &u->list.markers.v[i]);
		backup_progress(s, "recovered %llu overwritten objects", (unsigned long long)u->reverted);
	} while (is_listed && u->err == OK && u->list.markers.after[0]);
	if (is_listed)
		revert_if_overwritten(u);
	await_requests(u, 0);
	return is_listed ? u->err == OK : backup_fail(s, u->list.hint, "%s", u->list.message);
}

bool backup_undelete(struct backup_source *s, int64_t since_ms, uint64_t *ret_removed, uint64_t *ret_reverted)
{
	char prefix[TIER_KEY_MAX] = "";
	uint64_t before;
	bool ok;

	if (!s->port->store->has_versions)
		return backup_fail(s, NULL, "a directory keeps no versions of deleted objects");
	if (!uuid_is_zero(&s->id))
		tier_key_prefix(&s->id, NULL, -1, prefix);
	struct undeletion *u = mem_alloc(sizeof *u);

	u->source = s;
	u->since_s = since_ms / 1000;
	u->list.action = STORE_LIST_DELETED;
	u->list.key = prefix;
	u->list.markers.v = mem_alloc(STORE_LIST_MAX * sizeof *u->list.markers.v);
	/* An object that was deleted twice has another marker below the newest one. */
	do {
		before = u->removed;
		ok = undelete_once(u);
	} while (ok && u->removed > before);
	ok = ok && revert_overwritten(u);
	*ret_removed = u->removed;
	*ret_reverted = u->reverted;
	mem_free(u->list.markers.v);
	mem_free(u);
	return ok;
}
