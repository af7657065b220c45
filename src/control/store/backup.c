/* backup.c - see backup.h. */
#include "control/store/backup.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/strings.h"
#include "control/control.h"
#include "control/store/election.h"
#include "control/store/records.h"
#include "control/store/store.h"
#include "os/disk/fs_os.h"
#include "os/crypto/hash_os.h"

#define FORMAT 1
#define SHA256_BYTES 32
#define TIMEOUT_S 60			/* for each request to the store */
#define BATCH_BYTES (4u << 20)
#define PATH_BYTES 64

struct session {
	struct loop_os *loop;
	const struct store_address *store;
	struct qclient *client;		/* NULL in a backup */
	struct loop_timer timer;
	int err;			/* of the last request */
	json_t *nodes;			/* of the store: path -> value */
	json_t *batch;			/* [{ kind, path, value }] */
	size_t batch_bytes;
	char *why;
};

static void end_request(struct session *s, int err)
{
	s->err = err;
	s->store->loop->calls->stop(s->store->loop, 0);
}

static void on_timeout(struct loop_timer *timer)
{
	end_request(timer->user, E_TIMEOUT);
}

static bool await_response(struct session *s)
{
	struct loop *loop = s->store->loop;

	s->err = E_CLOSED;		/* if the private store does not start */
	s->timer = (struct loop_timer){ .fire = on_timeout, .user = s };
	loop->calls->timer_set(loop, &s->timer, TIMEOUT_S * UINT64_C(1000000));
	loop_os_run(s->loop);
	loop->calls->timer_stop(loop, &s->timer);
	if (s->err != OK)
		snprintf(s->why, CONTROL_WHY_BYTES, "the state store at %.300s failed: %s; try again", s->store->quorum,
			 err_text(s->err));
	return s->err == OK;
}

static void on_read(void *ctx, int err, json_t *nodes)
{
	((struct session *)ctx)->nodes = json_incref(nodes);
	end_request(ctx, err);
}

static bool read_store(struct session *s)
{
	store_read(s->store, on_read, s);
	return await_response(s);
}

static enum store_table find_table(const char *path)
{
	const char *id;

	return store_parse_path(path, &id);
}

static json_t *parse_node(const json_t *value)
{
	return json_loadb(json_string_value(value), json_string_length(value), 0, NULL);
}

static json_t *compute_digest(const json_t *records)
{
	char *text = json_dumps(records, JSON_COMPACT | JSON_SORT_KEYS), hex[2 * SHA256_BYTES + 1];
	uint8_t digest[HASH_BYTES_MAX];

	must(text != NULL);
	hash_os(HASH_SHA256, text, strlen(text), digest);
	record_hex(digest, SHA256_BYTES, hex);
	free(text);
	return json_string(hex);
}

static size_t count_records(const json_t *backup, enum store_table table)
{
	const char *path;
	json_t *record;
	size_t n = 0;

	json_object_foreach(record_get(backup, "records"), path, record)
		n += find_table(path) == table;
	return n;
}

size_t backup_count_clusters(const json_t *backup)
{
	return count_records(backup, STORE_CLUSTERS);
}

static void report(const char *verb, const json_t *backup)
{
	fprintf(stderr, "%s the state of %s: clusters %zu, access keys %zu, secrets %zu, configurations %zu\n", verb,
		record_text(backup, "creationTime"), backup_count_clusters(backup), count_records(backup, STORE_KEYS),
		count_records(backup, STORE_SECRETS), count_records(backup, STORE_CONFIGURATIONS));
}

/* ---- backup ---- */

/* A restore would resume such a change, on a cluster that may have changed in other ways since. */
static bool is_change_in_progress(const char *path, const json_t *record)
{
	const char *type = operation_record_get_type(record);
	bool is_whole = strcmp(type, "CREATE") == 0 || strcmp(type, "DELETE") == 0;

	return find_table(path) == STORE_OPERATIONS &&
	       (operation_record_get_spec_before(record) ||
		(is_whole && strcmp(operation_record_get_status(record), "IN_PROGRESS") == 0));
}

bool backup_must_wait_for(const json_t *cluster)
{
	return json_object_get(cluster, "configurationIsDue") != NULL;
}

static bool collect_records(json_t *nodes, json_t *records, char *why)
{
	const char *path;
	json_t *value;

	json_object_foreach(nodes, path, value) {
		if (find_table(path) == STORE_TABLES_N || find_table(path) == STORE_RESPONSES ||
		    find_table(path) == STORE_SWEEPS || find_table(path) == STORE_LOADS)
			continue;
		if (json_object_set_new(records, path, parse_node(value)) != 0) {
			snprintf(why, CONTROL_WHY_BYTES, "the record %.200s is damaged", path);
			return false;
		}
		if (is_change_in_progress(path, json_object_get(records, path))) {
			snprintf(why, CONTROL_WHY_BYTES, "a cluster is being changed; try again after its %.100s",
				 operation_record_get_type(json_object_get(records, path)));
			return false;
		}
		if (find_table(path) == STORE_CLUSTERS && backup_must_wait_for(json_object_get(records, path))) {
			snprintf(why, CONTROL_WHY_BYTES, "a cluster's settings are being written; try again");
			return false;
		}
	}
	snprintf(why, CONTROL_WHY_BYTES, "the state store is empty; check data-dir");
	return json_object_size(records) > 0;
}

static bool write_backup(const json_t *backup, const char *path, char *why)
{
	char *text = json_dumps(backup, JSON_COMPACT);

	must(text != NULL);
	bool written = strcmp(path, BACKUP_STDIO) == 0 ? puts(text) >= 0 && fflush(stdout) == 0 :
							 fs_replace_file(path, text, 0600) == OK;

	snprintf(why, CONTROL_WHY_BYTES, "cannot write %.300s: %s", path, strerror(errno));
	free(text);
	return written;
}

json_t *backup_wrap_records(json_t *records)
{
	return json_pack("{s:i, s:o, s:O, s:o}", "format", FORMAT, "creationTime", record_now(), "records", records,
			 "sha256", compute_digest(records));
}

bool backup_create(struct loop_os *loop, const struct store_address *store, const char *path, char *why)
{
	struct session s = { .loop = loop, .store = store, .why = why };
	json_t *records = json_object();
	bool succeeded = read_store(&s) && collect_records(s.nodes, records, why);
	json_t *backup = backup_wrap_records(records);

	if (succeeded)
		succeeded = write_backup(backup, path, why);
	if (succeeded)
		report("backed up", backup);
	json_decref(records);
	json_decref(backup);
	json_decref(s.nodes);
	return succeeded;
}

/* ---- restore ---- */

static const char *find_problem(const json_t *backup)
{
	json_t *records = record_get(backup, "records"), *record;
	const char *path;

	if (record_int(backup, "format") > FORMAT)
		return "a newer release wrote it";
	if (record_int(backup, "format") != FORMAT || json_object_size(records) == 0)
		return "it is not a moldau-control backup";
	json_t *digest = compute_digest(records);
	bool is_intact = json_equal(digest, record_get(backup, "sha256"));

	json_decref(digest);
	if (!is_intact)
		return "it is damaged: its digest does not match";
	json_object_foreach(records, path, record)
		if (find_table(path) == STORE_TABLES_N || !store_knows_format(record))
			return "a newer release wrote it";
	return NULL;
}

json_t *backup_load(const char *path, char *why)
{
	json_error_t error;
	json_t *backup = strcmp(path, BACKUP_STDIO) == 0 ? json_loadf(stdin, 0, &error) :
							   json_load_file(path, 0, &error);
	const char *problem = backup						     ? find_problem(backup) :
			      json_error_code(&error) == json_error_cannot_open_file ? strerror(errno) :
			      "it is incomplete, or not a moldau-control backup";	/* the parser would quote it */

	if (!problem)
		return backup;
	snprintf(why, CONTROL_WHY_BYTES, "%.300s: %s", path, problem);
	json_decref(backup);
	return NULL;
}

/* The first access key and the installation's CA, which a daemon makes when it finds none. */
static bool is_made_at_start(const char *path, const json_t *record)
{
	return json_is_true(key_get_root(record)) ||
	       (find_table(path) == STORE_AUTHORITIES && authority_json_identity(record));
}

/* It may have what an interrupted restore of the same backup has left. */
static bool check_store_is_new(struct session *s, const json_t *records)
{
	const char *path;
	json_t *value;

	json_object_foreach(s->nodes, path, value) {
		enum store_table table = find_table(path);
		json_t *record = parse_node(value);
		bool is_kept = table != STORE_CLUSTERS && json_equal(record, json_object_get(records, path));
		bool is_in_use = table != STORE_TABLES_N && table != STORE_RESPONSES && !is_kept &&
				 table != STORE_AUDIT && !is_made_at_start(path, record);

		json_decref(record);
		if (is_in_use) {
			snprintf(s->why, CONTROL_WHY_BYTES,
				 "the state store is in use (it contains %.200s); restore into a new one", path);
			return false;
		}
	}
	return true;
}

static void add_op(struct session *s, enum q_op_kind kind, struct str path, const json_t *record)
{
	char *value = json_dumps(record ? record : json_null(), JSON_COMPACT | JSON_ENCODE_ANY);

	must(value != NULL);
	s->batch_bytes += strlen(value);
	json_array_append_new(s->batch, json_pack("{s:i, s:s%, s:s}", "kind", kind, "path", path.p, (size_t)path.len,
						  "value", kind == Q_DELETE ? "" : value));
	free(value);
}

static void add_write(struct session *s, const char *path, const json_t *record)
{
	add_op(s, json_object_get(s->nodes, path) ? Q_SET : Q_CREATE, str_of(path), record);
}

static void on_written(void *ctx, int err, int64_t zxid, const struct q_op_result *results, uint32_t n)
{
	(void)zxid;
	(void)results;
	(void)n;
	end_request(ctx, err);
}

static bool commit_batch(struct session *s)
{
	size_t n = json_array_size(s->batch);
	struct q_op *ops = mem_alloc(n * sizeof *ops);

	for (size_t i = 0; i < n; i++) {
		const json_t *op = json_array_get(s->batch, i);

		ops[i] = (struct q_op){ .kind = (enum q_op_kind)record_int(op, "kind"), .version = -1,
					.path = str_of(record_text(op, "path")),
					.value = bytes_of_str(str_of(record_text(op, "value"))) };
	}
	q_multi(s->client, ops, (uint32_t)n, on_written, s);
	mem_free(ops);
	json_array_clear(s->batch);
	s->batch_bytes = 0;
	return await_response(s);
}

static bool belongs_to_last_batch(const char *path, const json_t *record)
{
	return find_table(path) == STORE_CLUSTERS || is_made_at_start(path, record);
}

static bool write_early_records(struct session *s, json_t *records)
{
	char table_path[PATH_BYTES];
	const char *path;
	json_t *record;

	add_write(s, STORE_ROOT, NULL);
	for (int table = 0; table < STORE_TABLES_N; table++) {
		snprintf(table_path, sizeof table_path, STORE_ROOT "/%s", store_table_names[table]);
		add_write(s, table_path, NULL);
	}
	json_object_foreach(records, path, record) {
		if (belongs_to_last_batch(path, record))
			continue;
		if (s->batch_bytes > BATCH_BYTES && !commit_batch(s))
			return false;
		add_write(s, path, record);
	}
	return commit_batch(s);
}

/* Without its node, the leader writes nothing more (ELECT-1), and exits. */
static void on_replicas_listed(void *ctx, int err, int64_t zxid, const struct q_node *nodes, uint32_t n)
{
	(void)zxid;
	for (uint32_t i = 1; i < n; i++)	/* the root comes first */
		add_op(ctx, Q_DELETE, nodes[i].path, NULL);
	end_request(ctx, err == E_NOENT ? OK : err);
}

static bool write_last_batch(struct session *s, json_t *records)
{
	const char *path;
	json_t *value;

	json_object_foreach(s->nodes, path, value)
		if (find_table(path) != STORE_TABLES_N && !json_object_get(records, path))
			add_op(s, Q_DELETE, str_of(path), NULL);
	json_object_foreach(records, path, value)
		if (belongs_to_last_batch(path, value))
			add_write(s, path, value);
	q_get(s->client, STR(ELECTION_ROOT), true, on_replicas_listed, s);
	if (!await_response(s))
		return false;
	return commit_batch(s);
}

static void print_login(const char *kind, const char *name, const char *id)
{
	json_t *text = json_string(name);
	char *quoted = json_dumps(text, JSON_ENCODE_ANY | JSON_ENSURE_ASCII);

	fprintf(stderr, "  %s %s%s%s\n", kind, quoted ? quoted : "", id[0] ? " " : "", id);
	free(quoted);
	json_decref(text);
}

/* Only the lost state knew which of them were revoked since then, so all are listed. */
static void report_logins(json_t *records, const char *time)
{
	const char *path, *id;
	json_t *record;

	json_object_foreach(records, path, record) {
		enum store_table table = store_parse_path(path, &id);

		if (table == STORE_KEYS || table == STORE_ROLES)
			print_login(key_json_trust_policy(record) ? "role" : "access key", key_get_name(record), id);
		else if (table == STORE_SECRETS && secret_get_user_name(record)[0])
			print_login("user", secret_get_user_name(record), "");
	}
	fprintf(stderr,
		"These identities can now authenticate with the secrets that they had at %.24s. If you have revoked or "
		"changed any of them since, do so again.\n",
		time);
}

static bool grants_access(enum store_table table)
{
	return table == STORE_KEYS || table == STORE_ROLES || table == STORE_PROVIDERS || table == STORE_SECRETS;
}

/* Disassociating a secret is how its password is revoked. */
static void follow_cluster(json_t *cluster, const json_t *later)
{
	json_t *arns = record_get(cluster, "scramSecrets");
	const json_t *later_arns = record_get(later, "scramSecrets");

	for (size_t i = json_array_size(arns); i-- > 0;) {
		bool is_associated = false;

		for (size_t k = 0; k < json_array_size(later_arns); k++)
			is_associated |= json_equal(json_array_get(arns, i), json_array_get(later_arns, k));
		if (!is_associated)
			json_array_remove(arns, i);
	}
}

/* Credentials that only the later state has are not added: an intruder's may be the reason for the restore. */
static void follow_revocations(json_t *records, const json_t *later_records)
{
	const char *path;
	json_t *record;
	void *next;

	json_object_foreach_safe(records, next, path, record) {
		json_t *later = json_object_get(later_records, path);

		if (find_table(path) == STORE_CLUSTERS && later)
			follow_cluster(record, later);
		else if (grants_access(find_table(path)) && later)
			json_object_set(records, path, later);
		else if (grants_access(find_table(path)))
			json_object_del(records, path);
	}
}

static bool is_later_state(const json_t *later, const json_t *backup)
{
	return later && !find_problem(later) &&
	       strcmp(record_text(later, "creationTime"), record_text(backup, "creationTime")) > 0;
}

const char *backup_find_state_id(const json_t *backup)
{
	const char *path;
	json_t *record;

	json_object_foreach(record_get(backup, "records"), path, record)
		if (find_table(path) == STORE_AUTHORITIES && authority_json_state_id(record))
			return authority_get_state_id(record);
	return NULL;
}

/* The control plane that made the backup may still run, and its copies in the bucket must stay its own. */
static void renew_state_id(json_t *records)
{
	char id[RECORD_UUID_BYTES];
	const char *path;
	json_t *record;

	json_object_foreach(records, path, record) {
		if (find_table(path) != STORE_AUTHORITIES || !authority_json_state_id(record))
			continue;
		record_uuid(id);
		authority_put_restored_from(record, json_incref(authority_json_state_id(record)));
		authority_put_state_id(record, json_string(id));
	}
}

bool backup_restore(struct loop_os *loop, const struct store_address *store, json_t *backup, const json_t *newest,
		    char *why)
{
	json_t *records = record_get(backup, "records");

	if (find_problem(backup)) {
		snprintf(why, CONTROL_WHY_BYTES, "the backup cannot be used: %s", find_problem(backup));
		return false;
	}
	struct session s = { .loop = loop, .store = store, .batch = json_array(), .why = why };
	const json_t *known = is_later_state(newest, backup) ? newest : backup;

	if (known != backup)
		follow_revocations(records, record_get(newest, "records"));
	renew_state_id(records);
	s.client = store_connect(store, TIMEOUT_S * 1000, &(struct q_events){ 0 }, NULL);
	bool succeeded = read_store(&s) && check_store_is_new(&s, records);

	if (succeeded)
		succeeded = write_early_records(&s, records);
	if (succeeded)
		succeeded = write_last_batch(&s, records);
	if (succeeded) {
		report_logins(records, record_text(known, "creationTime"));
		report("restored", backup);	/* scripts read the last line */
	}
	q_close(s.client);
	json_decref(s.batch);
	json_decref(s.nodes);
	return succeeded;
}
