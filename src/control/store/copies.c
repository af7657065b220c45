/* copies.c - see copies.h. */
#include "control/store/copies.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/conf.h"
#include "base/mem.h"
#include "base/strings.h"
#include "control/launcher/launcher.h"
#include "control/security/certificates.h"
#include "control/security/keys.h"
#include "control/store/backup.h"
#include "control/store/copy_format.h"
#include "control/store/election.h"
#include "control/store/lineage.h"
#include "control/store/store.h"
#include "control/tiered_storage.h"
#include "io/store.h"
#include "os/disk/file_os.h"
#include "os/log_os.h"

#define PREFIX "control-plane/"
#define COPY_BYTES_MAX (1u << 30)
#define INTERVAL_US 3000000
#define RETRY_MS 15000
#define LOOK_INTERVAL_MS 15000		/* for the marks of restored states */
#define PATIENCE_MS 60000		/* before a copy that is not written becomes a problem of health */
#define COPIES_KEPT 20
#define PAGE_ENTRIES 100

struct destination {
	uint64_t due_ms;		/* since when it has lacked the present copy; 0: it has it */
	char failure[CONTROL_WHY_BYTES];
};

struct copier {
	struct control *control;
	const char *key_file, *root_key;
	struct loop_timer timer;
	uint64_t revision;		/* of the store, when `records` was last compared with it */
	json_t *records;		/* of the present copy; NULL: there is none yet */
	char *text;
	struct destination launcher, bucket;
	struct destination memory;	/* is due while no copy can be made at all */

	struct store *objects;		/* NULL: there is no bucket */
	struct store_op op;
	bool is_busy, is_superseded;	/* an upload is under way; `text` has changed since it began */
	uint64_t retry_ms;
	uint8_t *sealed;
	char prefix[STORE_KEY_BYTES / 2], key[STORE_KEY_BYTES];
	struct store_entry page[PAGE_ENTRIES];
	int64_t sequence;		/* the highest that was listed */
	json_t *listed;			/* the keys, oldest first */
	json_t *states;			/* of the last listing (lineage.h) */
	uint64_t look_ms;
	uint64_t renewal_ms, renewal_pause_ms;	/* see renew_outlived_copy() */
	bool is_origin_marked;
};

/* ---- secrets ---- */

/* A new string, or NULL if the file cannot be read. */
static char *read_key_file(const char *path)
{
	return path ? file_read_text(path, NULL) : NULL;
}

static struct str trim_secret(const char *text)
{
	return conf_trim(str_of(text ? text : ""));
}

/* Returns the size of c->sealed, or 0 if there is no secret. */
static size_t seal(struct copier *c)
{
	const char *root_secret = keys_find_secret(c->control->store, c->root_key);	/* NULL: it is revoked */
	char *file_text = read_key_file(c->control->backup.key_file);
	struct copy_secrets secrets = { .key_file = trim_secret(file_text) };
	size_t bytes = 0;

	if (!c->key_file)		/* the operator may not have kept the file that was made by default */
		secrets.root_key = str_of(root_secret);
	mem_free(c->sealed);
	c->sealed = copy_seal_for_all(str_of(c->text), &secrets, &bytes);
	mem_free(file_text);
	return bytes;
}

/* ---- what is copied ---- */

static bool is_copied(enum store_table table)
{
	return table != STORE_OPERATIONS && table != STORE_AUDIT && table != STORE_RESPONSES && table != STORE_SWEEPS &&
	       table != STORE_LOADS;
}

static bool is_being_changed(const struct cluster *cluster)
{
	const char *id;
	json_t *operation;

	json_object_foreach(store_records(cluster->control->store, STORE_OPERATIONS), id, operation)
		if (operation_record_get_spec_before(operation) &&
		    strcmp(operation_record_get_cluster_id(operation), cluster->id) == 0)
			return true;
	return false;
}

/*
 * A cluster that is being changed stays as the previous copy had it: a restore would otherwise give an untried change
 * to all its nodes. One that is being created or deleted is left out. False: there is no previous record to use.
 */
static bool keep_settled_record(const struct copier *c, const struct cluster *cluster, json_t *records)
{
	char path[128];

	snprintf(path, sizeof path, STORE_ROOT "/%s/%s", store_table_names[STORE_CLUSTERS], cluster->id);
	if (cluster_is_in_state(cluster, "CREATING") || cluster_is_in_state(cluster, "DELETING"))
		json_object_del(records, path);
	else if (is_being_changed(cluster) || backup_must_wait_for(cluster->record))
		return json_object_set(records, path, json_object_get(c->records, path)) == 0;
	return true;
}

/* A new object, or NULL if no copy can be made now. */
static json_t *collect_records(const struct copier *c)
{
	json_t *records = json_object(), *record;
	bool is_whole = true;
	const char *id;

	for (enum store_table table = 0; table < STORE_TABLES_N; table++) {
		json_object_foreach(is_copied(table) ? store_records(c->control->store, table) : NULL, id, record) {
			json_t *path = json_sprintf(STORE_ROOT "/%s/%s", store_table_names[table], id);

			json_object_set_new(records, json_string_value(path), json_deep_copy(record));
			json_decref(path);
		}
	}
	for (const struct cluster *cluster = c->control->clusters; cluster; cluster = cluster->next)
		is_whole &= keep_settled_record(c, cluster, records);
	if (is_whole)
		return records;
	json_decref(records);
	return NULL;
}

static const char *get_state_id(const struct control *control)
{
	return authority_get_state_id(certificates_server_record(control));
}

static void give_state_an_id(struct control *control)
{
	char id[RECORD_UUID_BYTES];

	record_uuid(id);
	authority_put_state_id(certificates_server_record(control), json_string(id));
	certificates_save_server_record(control);
}

static void mark_as_due(struct destination *destination)
{
	if (destination->due_ms == 0)
		destination->due_ms = control_now_ms();
}

static void update_copy(struct copier *c)
{
	struct control *control = c->control;

	if (!get_state_id(control)[0] && control->clusters)
		give_state_an_id(control);
	uint64_t revision = store_revision(control->store);

	/* What is not durable has not been acknowledged, and may never take effect. */
	if (!get_state_id(control)[0] || (c->records && revision == c->revision) ||
	    !store_is_durable(control->store, revision))
		return;
	json_t *records = collect_records(c);

	c->revision = revision;
	if (records) {
		c->memory = (struct destination){ 0 };
	} else {
		mark_as_due(&c->memory);
		snprintf(c->memory.failure, sizeof c->memory.failure,
			 "the control plane started during a change of a cluster, which has to end first");
	}
	if (!records || json_equal(records, c->records)) {
		json_decref(records);
		return;
	}
	json_t *backup = backup_wrap_records(records);

	json_decref(c->records);
	c->records = records;
	free(c->text);
	c->text = json_dumps(backup, JSON_COMPACT);
	must(c->text != NULL);
	json_decref(backup);
	c->is_superseded = true;
	if (c->objects)
		mark_as_due(&c->bucket);
	if (control->launcher->calls->save_state)
		mark_as_due(&c->launcher);
}

/* ---- the bucket: list, put, and delete the oldest ---- */

/* To `states`, as lineage.h describes. A listing has the newest copy last. */
static void add_entry(json_t *states, const struct store_entry *entry)
{
	const char *id = entry->key + strlen(PREFIX);
	json_int_t sequence = copy_parse_sequence(entry->key);
	size_t id_len = strcspn(id, "/");

	if (!id[id_len] || entry->bytes > COPY_BYTES_MAX)
		return;
	if (!json_object_getn(states, id, id_len))
		json_object_setn_new(states, id, id_len, json_object());
	json_t *state = json_object_getn(states, id, id_len);

	if (sequence > 0)
		json_object_update_new(state, json_pack("{s:s, s:I, s:I}", "key", entry->key, "sequence", sequence,
							"bytes", (json_int_t)entry->bytes));
	else if (strchr(id + id_len, '-'))
		json_object_set_new(state, id + id_len + 1, json_true());
}

static void submit(struct copier *c, struct store_op op)
{
	c->op = op;
	c->op.user = c;
	c->objects->calls->submit(c->objects, &c->op);
}

static void fail_upload(struct copier *c, const char *message)
{
	snprintf(c->bucket.failure, sizeof c->bucket.failure, "%s", message);
	c->is_busy = false;
	c->retry_ms = control_now_ms() + RETRY_MS;
}

/* A bucket that refuses deletions only collects more copies. */
static void delete_oldest(struct store_op *op, int err)
{
	struct copier *c = op->user;

	if (err != OK || json_array_size(c->listed) < COPIES_KEPT) {
		c->is_busy = false;
		return;
	}
	snprintf(c->key, sizeof c->key, "%s", json_string_value(json_array_get(c->listed, 0)));
	json_array_remove(c->listed, 0);
	submit(c, (struct store_op){ .action = STORE_DELETE, .key = c->key, .done = delete_oldest });
}

static void on_put(struct store_op *op, int err)
{
	struct copier *c = op->user;

	if (err != OK) {
		fail_upload(c, op->message);
		return;
	}
	c->bucket = (struct destination){ .due_ms = c->is_superseded ? control_now_ms() : 0 };
	delete_oldest(op, OK);
}

/* The sequence orders the copies, whatever the clocks say. */
static void put_copy(struct copier *c)
{
	size_t bytes = seal(c);
	char random[9];

	if (bytes == 0) {
		fail_upload(c, c->key_file ? "backup-key-file cannot be read" :
					     "the root key, which encrypts copies, is revoked; restart for a new one");
		return;
	}
	c->is_superseded = false;
	record_random_text(random, sizeof random - 1);
	snprintf(c->key, sizeof c->key, "%s%012lld-%s", c->prefix, (long long)++c->sequence, random);
	submit(c, (struct store_op){ .action = STORE_PUT, .key = c->key, .done = on_put,
				     .put = { .file = -1, .memory = c->sealed, .memory_len = bytes } });
}

static void on_marked(struct store_op *op, int err)
{
	struct copier *c = op->user;

	if (err != OK) {
		mark_as_due(&c->bucket);	/* so that health reports it */
		fail_upload(c, op->message);
		return;
	}
	c->is_origin_marked = true;	/* that mark is the first */
	c->is_busy = false;
	c->look_ms = 0;
}

static void put_mark(struct copier *c, const char *state_id, const char *mark)
{
	static uint8_t content[] = { '\n' };

	snprintf(c->key, sizeof c->key, PREFIX "%.36s/%s", state_id, mark);
	submit(c, (struct store_op){ .action = STORE_PUT, .key = c->key, .done = on_marked,
				     .put = { .file = -1, .memory = content, .memory_len = sizeof content } });
}

/* Shows that this control plane lives. The pauses double, or two that both live would fill the bucket with marks. */
static void renew_outlived_copy(struct copier *c)
{
	if (!c->text || control_now_ms() < c->renewal_ms || !lineage_is_rehearsal(c->states, get_state_id(c->control)))
		return;
	c->renewal_pause_ms = 2 * c->renewal_pause_ms + LOOK_INTERVAL_MS;
	c->renewal_ms = control_now_ms() + c->renewal_pause_ms;
	mark_as_due(&c->bucket);
}

static void put_next_object(struct copier *c)
{
	const char *origin = authority_get_restored_from(certificates_server_record(c->control));
	const char *id = get_state_id(c->control);
	char mark[LINEAGE_MARK_BYTES];

	if (origin[0] && !c->is_origin_marked) {
		snprintf(mark, sizeof mark, LINEAGE_RESTORED "%.36s", id);
		put_mark(c, origin, mark);
		return;
	}
	if (lineage_find_due_mark(c->states, id, mark)) {
		put_mark(c, id, mark);
		return;
	}
	renew_outlived_copy(c);
	if (c->bucket.due_ms > 0)
		put_copy(c);
	else
		c->is_busy = false;
}

static void on_listed(struct store_op *op, int err)
{
	struct copier *c = op->user;

	if (err != OK) {
		fail_upload(c, op->message);
		return;
	}
	for (uint32_t i = 0; i < op->list.ret_n; i++) {
		int64_t sequence = copy_parse_sequence(c->page[i].key);

		add_entry(c->states, &c->page[i]);
		if (sequence == 0 || strncmp(c->page[i].key, c->prefix, strlen(c->prefix)) != 0)
			continue;
		json_array_append_new(c->listed, json_string(c->page[i].key));
		if (sequence > c->sequence)
			c->sequence = sequence;
	}
	if (!op->list.ret_more) {
		put_next_object(c);
		return;
	}
	op->list.after = c->page[op->list.ret_n - 1].key;
	c->objects->calls->submit(c->objects, op);
}

static void begin_upload(struct copier *c)
{
	c->is_busy = true;
	json_array_clear(c->listed);
	json_object_clear(c->states);
	c->look_ms = control_now_ms() + LOOK_INTERVAL_MS;
	snprintf(c->prefix, sizeof c->prefix, PREFIX "%.36s/", get_state_id(c->control));
	submit(c, (struct store_op){ .action = STORE_LIST, .key = PREFIX, .done = on_listed,
				     .list = { .entries = c->page, .cap = PAGE_ENTRIES } });
}

/* ---- both destinations ---- */

static void save_with_launcher(struct copier *c)
{
	struct launcher *launcher = c->control->launcher;
	int err = launcher->calls->save_state(launcher, c->text, c->launcher.failure);

	/* An old copy must not be taken for the present one. */
	if (err == E_LIMIT && c->objects && c->bucket.due_ms == 0)
		err = launcher->calls->save_state(launcher, "The state is too large. Restore it from the bucket.\n",
						  c->launcher.failure);
	if (err == OK)
		c->launcher = (struct destination){ 0 };
}

static bool is_overdue(const struct destination *destination)
{
	return destination->due_ms > 0 && destination->failure[0] &&
	       control_now_ms() - destination->due_ms >= PATIENCE_MS;
}

static void report_failure(struct copier *c)
{
	const struct destination *worst = &c->memory;
	char *failure = c->control->copy_failure;

	if (is_overdue(&c->launcher))
		worst = &c->launcher;
	if (is_overdue(&c->bucket))
		worst = &c->bucket;
	if (is_overdue(worst) && !failure[0])
		log_os("control", LOG_OS_WARN, "cannot back up the state; retrying", worst->failure, NULL);
	snprintf(failure, CONTROL_WHY_BYTES, "%s", is_overdue(worst) ? worst->failure : "");
}

static void on_timer(struct loop_timer *timer)
{
	struct copier *c = timer->user;
	struct control *control = c->control;

	/* A deposed leader would put its older state after its successor's. */
	if (control->election && !election_is_leader(control->election))
		return;
	control->loop->calls->timer_set(control->loop, timer, INTERVAL_US);
	if (c->launcher.due_ms > 0)	/* first, so that a write is seen to have ended before the next is due */
		save_with_launcher(c);
	update_copy(c);
	if (c->launcher.due_ms > 0)
		save_with_launcher(c);
	bool is_look_due = c->objects && get_state_id(control)[0] && control_now_ms() >= c->look_ms;

	if ((c->bucket.due_ms > 0 || is_look_due) && !c->is_busy && control_now_ms() >= c->retry_ms)
		begin_upload(c);
	report_failure(c);
}

void copies_start(struct control *control, const char *key_file, const char *root_key)
{
	static struct copier c;

	c = (struct copier){ .control = control, .key_file = key_file, .root_key = root_key,
			     .timer = { .fire = on_timer, .user = &c },
			     .objects = tiered_storage_open_bucket(control->tiered_storage) };
	if (!c.objects && !control->launcher->calls->save_state)
		return;
	c.listed = json_array();
	c.states = json_object();
	on_timer(&c.timer);
}

/* ---- reading ---- */

struct reader {
	struct loop_os *loop;
	struct store *objects;
	int err;
	char *why;
};

static void on_read(struct store_op *op, int err)
{
	struct reader *r = op->user;

	r->err = err;
	loop_os_port(r->loop)->calls->stop(loop_os_port(r->loop), 0);
}

static bool run_request(struct reader *r, struct store_op *op)
{
	op->done = on_read;
	op->user = r;
	r->objects->calls->submit(r->objects, op);
	loop_os_run(r->loop);
	if (r->err != OK)
		snprintf(r->why, CONTROL_WHY_BYTES, "%.280s. %.220s", op->message, op->hint ? op->hint : "");
	return r->err == OK;
}

static bool list_states(struct reader *r, json_t *states)
{
	struct store_entry *page = mem_alloc(PAGE_ENTRIES * sizeof *page);
	struct store_op op = { .action = STORE_LIST, .key = PREFIX, .list = { .entries = page, .cap = PAGE_ENTRIES } };
	bool is_listed = false;

	while (!is_listed && run_request(r, &op)) {
		for (uint32_t i = 0; i < op.list.ret_n; i++)
			add_entry(states, &page[i]);
		is_listed = !op.list.ret_more;
		if (!is_listed)
			op.list.after = page[op.list.ret_n - 1].key;
	}
	mem_free(page);
	return is_listed;
}

static json_t *unseal(const struct store_op *op, const struct copy_request *request, char *why)
{
	char *file_text = read_key_file(request->key_file);
	const struct copy_secrets secrets = { trim_secret(file_text), str_of(request->root_secret) };
	const char *problem;
	json_t *backup = copy_unseal(op->get.buf, op->get.ret_len, &secrets, &problem);

	if (!backup)
		snprintf(why, CONTROL_WHY_BYTES, "the newest copy %.200s. If it is damaged, move %.150s out of the "
						 "bucket, and the copy before it is used",
			 problem, op->key);
	mem_free(file_text);
	return backup;
}

static json_t *download_copy(struct reader *r, const json_t *copy, const struct copy_request *request)
{
	size_t capacity = (size_t)record_int(copy, "bytes") + 1;
	struct store_op op = { .action = STORE_GET_WHOLE, .key = record_text(copy, "key"),
			       .get = { .buf = mem_alloc(capacity), .len = capacity } };
	json_t *backup = run_request(r, &op) ? unseal(&op, request, r->why) : NULL;

	mem_free(op.get.buf);
	return backup;
}

/* So that the operator can choose. Returns how many there are. */
static int print_states(struct reader *r, json_t *states, const struct copy_request *request)
{
	const char *id;
	json_t *state;
	int printed = 0;

	json_object_foreach(states, id, state) {
		if (!record_get(state, "key"))
			continue;
		json_t *backup = download_copy(r, state, request);

		if (backup)
			fprintf(stderr, "  %.36s  last copied at %.24s, with %zu cluster(s)%s\n", id,
				record_text(backup, "creationTime"), backup_count_clusters(backup),
				lineage_find_origin(states, id) ? ", restored from another" : "");
		else
			fprintf(stderr, "  %.36s  cannot be opened with this key\n", id);
		json_decref(backup);
		printed++;
	}
	return printed;
}

/* An origin that was stopped during a rehearsal has written no mark. */
static bool may_be_rehearsal(struct reader *r, const json_t *backup, const json_t *origin,
			     const struct copy_request *request)
{
	json_t *original = download_copy(r, origin, request);
	bool has_gone_on = strcmp(record_text(original, "creationTime"), record_text(backup, "creationTime")) > 0;
	bool is_cleaned_up = backup_count_clusters(backup) == 0 && backup_count_clusters(original) > 0;

	json_decref(original);
	return has_gone_on || is_cleaned_up;
}

static json_t *ask_for_state(struct reader *r, json_t *states, const struct copy_request *request)
{
	if (print_states(r, states, request) > 0)
		snprintf(r->why, CONTROL_WHY_BYTES, "give restore-from-bucket one of the states in the bucket "
						    "below " PREFIX ", which are listed above, as " LINEAGE_EXACT "ID");
	else
		snprintf(r->why, CONTROL_WHY_BYTES, "the bucket has no copy below " PREFIX);
	return NULL;
}

static json_t *fetch_wanted_state(struct reader *r, json_t *states, const struct copy_request *request)
{
	const char *id = lineage_choose(states, request->state_id);

	if (!id)
		return ask_for_state(r, states, request);
	const json_t *origin = json_object_get(states, lineage_find_origin(states, id));
	json_t *backup = download_copy(r, json_object_get(states, id), request);
	bool is_named = strstr(request->state_id, id) != NULL;

	if (!backup || is_named || json_object_size(states) == 1)
		return backup;
	if (origin && may_be_rehearsal(r, backup, origin, request)) {
		json_decref(backup);
		return ask_for_state(r, states, request);
	}
	print_states(r, states, request);
	fprintf(stderr, "taking the state %.36s; for another one, give " LINEAGE_EXACT "ID\n", id);
	return backup;
}

json_t *copies_fetch(struct loop_os *loop, struct tiered_storage *tiered, const struct copy_request *request, char *why)
{
	tiered_storage_start(tiered, loop);
	struct reader r = { .loop = loop, .objects = tiered_storage_open_bucket(tiered), .why = why };
	json_t *states = json_object();
	json_t *backup = list_states(&r, states) ? fetch_wanted_state(&r, states, request) : NULL;

	json_decref(states);
	return backup;
}
