/* backup.c - moldau backup status | points | restores | verify | delete | undelete | metadata. man/moldau-backup.1 */
#include "backup/operation.h"
#include "base/array.h"
#include "base/assert.h"
#include "base/plural.h"
#include "restore.h"
#include "shortfall.h"
#include "store/purge.h"
#include "tools/admin_command.h"
#include "tools/command.h"
#include "wire/batch.h"
#include "wire/kafka_error.h"
#include "tools/suggest.h"

/* options: moldau-backup.1 */
static const struct cli_option options[] = {
	{ "config", true, "FILE",
	  "read the backup store directly, with the settings in this file, such as a broker's" },
	{ "set", true, "NAME=VALUE",
	  "override a setting in the --config file; may be given several times" },
	{ "from", true, "ID", "the backup's id; with delete, remove all objects of that backup's cluster" },
	{ "at", true, "TIME", "verify: use the last restore point before this time instead of the newest" },
	{ "max-age", true, "TIME", "verify: fail if the backup is older than this, such as 10m" },
	{ "log-dir", true, "DIRECTORY",
	  "verify: list the records in this log directory that come after the restore point" },
	{ "topic", true, "NAME", "points, verify, delete: only this topic; for delete, a topic that has been deleted" },
	{ "erase", false, NULL,
	  "delete: erase the topic's records and all restore points that need them, and wait until done" },
	{ "dry-run", false, NULL, "delete: with --erase, only list the restore points that would be deleted" },
	{ "yes", false, NULL, "delete: with --erase, do not ask for confirmation" },
	{ "since", true, "TIME", "undelete: recover the objects that were deleted or overwritten since this time" },
	{ "quorum", true, "HOST:PORT,...", "metadata: the quorum's nodes (default 127.0.0.1:9093, or $MOLDAU_QUORUM)" },
	{ "tls-certificate", true, "FILE",
	  "metadata: a broker's or quorum node's certificate, in PEM (or $MOLDAU_TLS_CERTIFICATE)" },
	{ "tls-key", true, "FILE", "metadata: the certificate's private key (or $MOLDAU_TLS_KEY)" },
	{ "tls-ca", true, "FILE", "metadata: the quorum's CA (or $MOLDAU_TLS_CA)" },
	CLI_COMMON
};

enum verb { VERB_STATUS, VERB_POINTS, VERB_RESTORES, VERB_VERIFY, VERB_DELETE, VERB_UNDELETE, VERB_METADATA };

/* ---- status ---- */

static json_t *time_json(int64_t ms)
{
	return ms > 0 ? json_integer(ms) : json_null();
}

static json_t *deleted_topic_json(const struct describe_backup_response_deleted_topic *t, int64_t retention_ms)
{
	int64_t expires_ms = retention_ms > INT64_MAX - t->deleted_ms ? INT64_MAX : t->deleted_ms + retention_ms;

	return json_pack("{so sI sI sb}", "name", str_to_json(t->name), "deleted_ms", (json_int_t)t->deleted_ms,
			 "expires_ms", (json_int_t)expires_ms, "awaits_point", t->awaits_point);
}

static void print_status_json(const struct describe_backup_response *r)
{
	json_t *deleted = json_array(), *erasures = json_array();

	for (int32_t i = 0; i < r->remains_n; i++)
		if (r->remains[i].state == REMAINS_DISCARDED)
			json_array_append_new(erasures, str_to_json(r->remains[i].name));
	for (int32_t i = 0; i < r->deleted_topics_n; i++)
		json_array_append_new(deleted, deleted_topic_json(&r->deleted_topics[i], r->retention_ms));
	cli_print_json(json_pack("{sb sI sI so so so sb sb so so sb so so}", "enabled", r->interval_ms > 0,
				 "interval_ms",
				 (json_int_t)r->interval_ms, "retention_ms", (json_int_t)r->retention_ms, "backup_id",
				 backup_id_json(&r->backup_id), "age_ms",
				 r->age_ms >= 0 ? json_integer(r->age_ms) : json_null(), "oldest",
				 r->oldest.len > 0 ? str_to_json(r->oldest) : json_null(), "is_behind", r->is_behind,
				 "restoring", r->is_restoring || r->downloads_n > 0, "deleted_topics", deleted,
				 "point_ms", r->point_ms > 0 ? json_integer(r->point_ms) : json_null(), "is_exact",
				 r->is_exact, "locked_until_ms", time_json(r->locked_until_ms),
				 "pending_erasures", erasures),
		       JSON_INDENT(2));
}

static void print_point(const struct describe_backup_response *r)
{
	char time[BACKUP_TIME_BYTES], room[32];

	if (r->point_ms > 0)
		printf("The newest restore point is from %s%s.\n", backup_time(r->point_ms, time),
		       r->is_exact ? "" : ", and is not exact");
	if (r->age_ms >= 0)
		suggest_line(stdout, "The backup contains all records written until %s ago.%s",
			     backup_duration(r->age_ms, room),
			     r->is_behind ? " That is too long; see `moldau health`." : "");
	else
		puts("No complete restore point is known, so no records are known to be backed up.");
	if (r->locked_until_ms > 0)
		printf("Object Lock protects the newest restore point until %s.\n",
		       backup_time(r->locked_until_ms, time));
	if (r->oldest.len > 0)
		printable_line(stdout, "The next complete restore point waits for %.*s.",
			       (int)r->oldest.len, r->oldest.p);
}

static void print_status(const struct describe_backup_response *r)
{
	char id[UUID_TEXT + 1], room[32], more[32];

	uuid_text(&r->backup_id, id);
	if (r->interval_ms == 0) {
		puts("Backups are off. `moldau clusters set-backup` turns them on for a managed cluster, and "
		     "docs/operating/backup.md has the steps for others.");
	} else {
		printf("Backup %s, with an interval of %s.\n", id, backup_duration(r->interval_ms, room));
		print_point(r);
	}
	if (r->is_restoring || r->downloads_n > 0)
		printf("A restore is not finished. Topics remaining: %d.\n", (int)r->downloads_n);
	for (const struct describe_backup_response_deleted_topic *t = r->deleted_topics;
	     t < array_end(r->deleted_topics, r->deleted_topics_n); t++) {
		/* `moldau hosts apply` creates and deletes these. A user would take them for a loss. */
		if (str_has_prefix(t->name, STR("__moldau_check_")))
			continue;
		printable_line(stdout, "%.*s was deleted %s ago, and its backup stays for another %s.%s",
			       (int)t->name.len, t->name.p, backup_duration(backup_wall_ms() - t->deleted_ms, room),
			       backup_duration(r->retention_ms - (backup_wall_ms() - t->deleted_ms), more),
			       t->awaits_point ? " Its last records are not in the backup store yet." : "");
	}
	for (int32_t i = 0; i < r->remains_n; i++)
		if (r->remains[i].state == REMAINS_DISCARDED)
			printable_line(stdout, "The erasure of %.*s waits for a complete restore point.",
				       (int)r->remains[i].name.len, r->remains[i].name.p);
}

static int show_status(struct kc *k, const struct cli *c)
{
	const char *what = "cannot describe the backup";
	struct describe_backup_request q;
	struct describe_backup_response r;

	wire_init(&wire_describe_backup_request, &q);
	q.lists_remains = true;
	int status = admin_command_call(k, KC_ANY, KAFKA_DESCRIBE_BACKUP, &q, &r, what);

	if (status != CLI_OK)
		return status;
	if (r.error_code != KAFKA_NONE)
		return kc_refused(what, r.error_code, r.error_message);
	if (cli_json(c))
		print_status_json(&r);
	else
		print_status(&r);
	return r.is_behind ? CLI_FAILED : CLI_OK;
}

/* ---- points ---- */

static const char *describe_point(bool is_complete, bool is_exact)
{
	if (is_exact)
		return "exact";
	return is_complete ? "not exact" : "not exact; some partitions are older";
}

static void print_points_json(const struct list_restore_points_response *r)
{
	json_t *points = json_array();

	for (int32_t i = 0; i < r->points_n; i++)
		json_array_append_new(points, json_pack("{sI sb sb}", "time_ms", (json_int_t)r->points[i].time_ms,
							"is_complete", r->points[i].is_complete, "is_exact",
							r->points[i].is_exact));
	cli_print_json(json_pack("{so so}", "backup_id", backup_id_json(&r->backup_id), "points", points),
		       JSON_INDENT(2));
}

static void print_points(const struct cli *c, const struct list_restore_points_response *r)
{
	char time[BACKUP_TIME_BYTES], room[32];

	if (cli_json(c)) {
		print_points_json(r);
		return;
	}
	struct cli_table *table = cli_table_new(3, (const char *const[]){ "TIME", ">AGE", "STATE" });

	for (const struct list_restore_points_response_point *p = r->points; p < array_end(r->points, r->points_n);
	     p++) {
		cli_table_cell(table, "%s", backup_time(p->time_ms, time));
		cli_table_cell(table, "%s", backup_duration(backup_wall_ms() - p->time_ms, room));
		cli_table_cell(table, "%s", describe_point(p->is_complete, p->is_exact));
	}
	cli_table_print(table, stdout);
	if (r->points_n == 0 && cli_has(c, "topic"))
		puts("No restore point contains that topic.");
	else if (r->points_n == 0)
		puts("The backup has no restore points, only its newest state.");
}

static struct str read_topic_option(const struct cli *c)
{
	return cli_has(c, "topic") ? str_of(cli_value(c, "topic", "")) : STR_NULL;
}

static int list_points(struct backup_session *session)
{
	const struct list_restore_points_request request = { .topic = read_topic_option(session->cli) };
	struct list_restore_points_response response = { .total = 0 };
	struct backup_source s = { .port = NULL };
	struct arena arena;
	int status = CLI_OK;

	arena_init(&arena, BACKUP_ARENA_CHUNK, BACKUP_ARENA_MAX);
	if (backup_choose(session, &s, NULL) && backup_list_points(&s, &request, &arena, &response))
		print_points(session->cli, &response);
	else
		status = backup_report_error(&s, "cannot list the restore points");
	arena_release(&arena);
	backup_source_release(&s);
	return status;
}

static int list_points_by_cluster(const struct cli *c)
{
	struct list_restore_points_request request = { .topic = read_topic_option(c) };
	struct list_restore_points_response response;
	int status;

	if (!backup_read_source_option(c, &request.source_id))
		return CLI_USAGE;
	struct kc *k = backup_connect(c, &status);

	if (!k)
		return status;
	status =
		backup_call_reader(k, KAFKA_LIST_RESTORE_POINTS, &request, &response, "cannot list the restore points");
	if (status == CLI_OK)
		print_points(c, &response);
	kc_close(k);
	return status;
}

/* ---- verify ---- */

struct verification {
	struct backup_source source;
	uint64_t bytes, records, all_bytes;
	uint32_t partitions;
	struct buf keys;		/* source.keys, in a bucket with Object Lock */
	int64_t locked_until_ms;
	bool has_unknown_locks;
	json_t *newer_records;		/* may be NULL */
	json_t *earlier_losses;
};

/* The run's checksum was right, so this finds what was wrong when it was uploaded. */
static bool check_run(void *ctx, struct source_topic *topic, const struct backup_cursor *run)
{
	struct verification *v = ctx;
	const uint8_t *p = run->body.p, *batch;
	size_t len = run->body.len;
	struct batch_head head;
	int err;

	while ((err = batch_next(&p, &len, &head, &batch)) == OK && batch_crc_ok(batch, &head))
		if (batch_last_offset(&head) >= run->offset && head.base_offset < run->next &&
		    !(head.attributes & BATCH_CONTROL))
			v->records += (uint64_t)head.records;
	if (err != E_NOENT)
		backup_note_fault(&v->source, topic, run->partition, "a batch is damaged");
	v->bytes += run->body.len;
	backup_progress(&v->source, "verified %llu of %llu MiB", (unsigned long long)(v->bytes >> 20),
			(unsigned long long)(v->all_bytes >> 20));
	return true;
}

static bool read_backup(struct backup_session *session, struct verification *v)
{
	const char *only = cli_value(session->cli, "topic", NULL);
	struct backup_source *s = &v->source;
	struct backup_nodes users;

	if (!backup_choose(session, s, NULL))
		return false;
	s->at_ms = cli_time(session->cli, "at", 0);
	if (!backup_load_snapshot(s, (struct tier_name){ 0, 0 }))
		return false;
	if (!backup_decrypt_users(s, session->key, &users))
		return false;
	for (struct source_topic *t = s->topics; t < array_end(s->topics, s->topics_n); t++) {
		t->is_selected = (!only || str_is(t->stored.name, only)) && (s->at_ms == 0 || t->is_in_point);
		v->partitions += t->is_selected ? (uint32_t)t->stored.partitions : 0;
	}
	if (only && v->partitions == 0)
		return backup_fail(s, "`moldau restore --dry-run` lists the backup's topics.",
				   "the backup contains no topic %.300s",
				   only);
	buf_init(&v->keys, BACKUP_ARENA_MAX);
	if (backup_has_lock_rule(s))
		s->keys = &v->keys;
	bool ok = backup_survey(s);

	for (const struct source_topic *t = s->topics; t < array_end(s->topics, s->topics_n); t++)
		v->all_bytes += t->bytes + t->tiered_bytes;
	if (!ok)
		return false;
	if (!backup_read_runs(s, &(struct backup_reading){ .visit = check_run, .ctx = v }))
		return false;
	v->newer_records = shortfall_find_newer_records(session->cli, s);
	v->earlier_losses = shortfall_find_earlier_losses(s);
	/* Credentials that may only read objects still verify them. */
	if (s->keys && !backup_read_locks(s, &v->locked_until_ms)) {
		v->has_unknown_locks = true;
		v->locked_until_ms = 0;
		printable_line(stderr, "note: the locks could not be read: %s. %s", s->error, s->hint ? s->hint : "");
	}
	return true;
}

static const char *describe_state(const struct backup_source *s)
{
	if (backup_is_damaged(s))
		return "damaged";
	return s->faults > 0 ? "incomplete" : "whole";
}

static void print_verification(const struct verification *v)
{
	const struct backup_source *s = &v->source;
	const char *state = backup_is_damaged(s) || s->faults > 0 ? describe_state(s) : "intact";
	char time[BACKUP_TIME_BYTES];

	printf("The %s of %s is %s: %llu record%s in %u partition%s %s read.\n",
	       backup_is_point(s) ? "restore point" : "backup", backup_time(s->snapshot.time_ms, time),
	       state, (unsigned long long)v->records, plural_ending((int64_t)v->records), v->partitions,
	       plural_ending(v->partitions), v->records == 1 ? "was" : "were");
	if (s->snapshot.is_partly_exact)
		puts("It is exact, except for some partitions that are older.");
	else if (backup_is_point(s) && !backup_is_exact(s))
		printf("It is %s.\n", describe_point(backup_name_has(s->name, POINT_COMPLETE), false));
	if (v->locked_until_ms > backup_wall_ms())
		printf("Object Lock protects all of it until %s.\n", backup_time(v->locked_until_ms, time));
	else if (s->keys && !v->has_unknown_locks)
		puts("Object Lock does not protect all of it: some of its objects can be deleted permanently.");
	shortfall_print_earlier_losses(v->earlier_losses);
	shortfall_print_age(s->complete_ms);
	shortfall_print_newer_records(v->newer_records);
}

static json_t *verification_json(const struct verification *v, json_t *faults)
{
	const struct backup_source *s = &v->source;

	return json_pack("{sb ss so si sI sI sO sI so so sO* sO}", "ok", s->faults == 0, "state", describe_state(s),
			 "backup_id", backup_id_json(&s->id), "partitions", (int)v->partitions, "records",
			 (json_int_t)v->records, "bytes", (json_int_t)v->bytes, "faults", faults, "time_ms",
			 (json_int_t)s->snapshot.time_ms, "complete_ms",
			 s->complete_ms >= 0 ? json_integer(s->complete_ms) : json_null(), "locked_until_ms",
			 time_json(v->locked_until_ms), "newer_records", v->newer_records, "earlier_losses",
			 v->earlier_losses);
}

static int verify_backup(struct backup_session *session)
{
	struct verification v = { .bytes = 0 };
	int64_t earliest_ms = shortfall_read_max_age(session->cli);
	int status = CLI_OK;

	if (earliest_ms < 0)
		return CLI_USAGE;
	if (!read_backup(session, &v))
		status = backup_report_error(&v.source, "cannot verify the backup");
	else if (cli_json(session->cli))
		cli_print_json(verification_json(&v, session->faults), JSON_INDENT(2));
	else
		print_verification(&v);
	if (v.source.faults > 0)
		status = CLI_FAILED;
	if (status == CLI_OK && !shortfall_check_age(v.source.complete_ms, earliest_ms))
		status = CLI_FAILED;
	json_decref(v.newer_records);
	json_decref(v.earlier_losses);
	backup_source_release(&v.source);
	buf_release(&v.keys);
	return status;
}

/* ---- delete ---- */

struct deletion {
	struct store_purge purge;	/* first member */
	bool is_done;
	int err;
};

static void on_purged(struct store_purge *purge, int err)
{
	((struct deletion *)purge)->is_done = true;
	((struct deletion *)purge)->err = err;
}

/* Without a snapshot, as after an interrupted deletion, the claims are watched for as long as a backup would ask. */
static bool delete_objects(struct backup_session *session, struct backup_source *s, struct deletion *d)
{
	int64_t since_ms = session->port.now_ms(session);
	struct tier_name newest;

	if (!backup_choose(session, s, NULL))
		return false;
	if (!backup_read_claims(s, &newest))
		return false;
	if (!backup_load_snapshot(s, (struct tier_name){ 0, 0 }))
		s->snapshot.renewal_ms = INT64_MAX;
	if (newest.version > 0 && !backup_watch_claims(s, newest, since_ms)) {
		s->hint = "Stop that cluster first. To delete only a deleted topic's backup, use --topic.";
		return false;
	}
	d->purge.store = session->port.store;
	d->purge.done = on_purged;
	tier_key_prefix(&s->id, NULL, -1, d->purge.prefix);
	for (store_purge_run(&d->purge); !d->is_done; session->port.wait(session, 100))
		backup_progress(s, "deleted %llu objects", (unsigned long long)d->purge.deleted);
	if (d->err != OK)
		return backup_fail(s, d->purge.hint, "%s", d->purge.message);
	if (d->purge.deleted == 0 && !d->purge.has_old_versions)
		return backup_fail(s, NULL, "the backup store contains no backup with this id");
	return true;
}

static int report_deletion(const struct cli *c, const struct uuid *id, const struct store_purge *purge)
{
	unsigned long long deleted = purge->deleted;

	if (cli_json(c))
		cli_print_json(json_pack("{so sI so}", "backup_id", backup_id_json(id), "deleted_objects",
					 (json_int_t)deleted, "has_old_versions",
					 purge->are_versions_unknown ? json_null() :
								       json_boolean(purge->has_old_versions)),
			       JSON_INDENT(2));
	else if (purge->has_old_versions)
		printf("The backup is not erased yet. %llu objects were deleted, but the bucket keeps old versions "
		       "until a lifecycle rule expires them.\n",
		       deleted);
	else
		printf("The backup is deleted. Objects removed: %llu.\n", deleted);
	if (purge->are_versions_unknown)
		fputs("Warning: the bucket may keep old versions. Listing them needs s3:ListBucketVersions.\n", stderr);
	return purge->has_old_versions ? CLI_FAILED : CLI_OK;
}

static int delete_cluster(struct backup_session *session)
{
	static struct deletion d;
	struct backup_source source = { .port = NULL };
	int status;

	if (delete_objects(session, &source, &d))
		status = report_deletion(session->cli, &source.id, &d.purge);
	else
		status = backup_report_error(&source, "cannot delete the backup");
	backup_source_release(&source);
	return status;
}

/* ---- undelete ---- */

static int undelete_objects(struct backup_session *session)
{
	const char *what = "cannot undelete the objects";
	struct backup_source s = { .port = &session->port };
	uint64_t removed = 0, reverted = 0;

	if (cli_has(session->cli, "from") && !backup_choose(session, &s, NULL))
		return backup_report_error(&s, what);
	if (!backup_undelete(&s, cli_time(session->cli, "since", 0), &removed, &reverted))
		return backup_report_error(&s, what);
	if (cli_json(session->cli))
		cli_print_json(json_pack("{sI sI}", "removed_markers", (json_int_t)removed, "reverted_objects",
					 (json_int_t)reverted),
			       JSON_INDENT(2));
	else
		suggest_line(stdout,
			     "Delete markers removed: %llu. Overwritten objects recovered: %llu. Check the result with "
			     "`moldau backup verify`.",
			     (unsigned long long)removed, (unsigned long long)reverted);
	return CLI_OK;
}

static int run_on_store(const struct cli *c, enum verb verb)
{
	static struct backup_session session;
	int status = backup_session_open(&session, c);

	if (status != CLI_OK)
		return status;
	if (verb == VERB_POINTS)
		return list_points(&session);
	if (verb == VERB_VERIFY)
		return verify_backup(&session);
	if (verb == VERB_UNDELETE)
		return undelete_objects(&session);
	must(verb == VERB_DELETE);
	return delete_cluster(&session);
}

static int run_on_cluster(const struct cli *c, enum verb verb)
{
	int status;
	struct kc *k = backup_connect(c, &status);

	if (!k)
		return status;
	must(verb == VERB_STATUS || verb == VERB_DELETE);
	status = verb == VERB_STATUS ? show_status(k, c) : backup_delete_topic(k, c);
	kc_close(k);
	return status;
}

static const struct cli_verb verbs[] = {
	[VERB_STATUS] = { "status", 0, 0, "", "show whether the backup is up to date" },
	[VERB_POINTS] = { "points", 0, 0, "", "list restore points" },
	[VERB_RESTORES] = { "restores", 0, 0, "", "list running and recent restores" },
	[VERB_VERIFY] = { "verify", 0, 0, "", "read every record of a restore point, and check that it is intact" },
	[VERB_DELETE] = { "delete", 0, 0, "",
			  "delete the backup of a deleted topic, or all objects of a stopped cluster" },
	[VERB_UNDELETE] = { "undelete", 0, 0, "", "recover deleted and overwritten objects in a versioned bucket" },
	[VERB_METADATA] = { "metadata", 1, 1, "FILE", "save a copy of the quorum's metadata to a file" },
};

static int run_backup_command(const struct cli *c)
{
	if (c->verb == VERB_DELETE && cli_has(c, "topic") == cli_has(c, "from"))
		return admin_command_usage("delete needs either --topic NAME or --from ID", NULL);
	if (cli_has(c, "erase") && (c->verb != VERB_DELETE || !cli_has(c, "topic")))
		return admin_command_usage("--erase works only with delete --topic NAME", NULL);
	if ((cli_has(c, "dry-run") || cli_has(c, "yes")) && !cli_has(c, "erase"))
		return admin_command_usage("--dry-run and --yes need --erase", NULL);
	if (cli_has(c, "at") && (c->verb != VERB_VERIFY || cli_time(c, "at", 1) <= 0))
		return admin_command_usage("--at works only with verify, and needs a time after 1970", NULL);
	if (cli_has(c, "since") != (c->verb == VERB_UNDELETE) || cli_time(c, "since", 1) <= 0)
		return admin_command_usage("undelete needs --since with a time after 1970, and no other subcommand "
					   "accepts --since",
					   NULL);
	if (c->verb == VERB_METADATA && (cli_has(c, "bootstrap") || cli_has(c, "cluster")))
		return admin_command_usage("metadata connects to the quorum, not to a broker; use --quorum or "
					   "--profile",
					   NULL);
	if (c->verb == VERB_VERIFY && cli_has(c, "cluster") && !backup_names_store(c))
		return admin_command_usage("for a managed cluster, run `moldau clusters verify-backup NAME`", NULL);
	if (c->verb == VERB_METADATA)
		return backup_metadata(c);
	if (c->verb == VERB_STATUS && cli_has(c, "from"))
		return admin_command_usage("status queries a running cluster, and does not accept --from", NULL);
	if (c->verb == VERB_RESTORES)
		return restore_list_operations(c);
	if (c->verb == VERB_POINTS && !backup_names_store(c))
		return list_points_by_cluster(c);
	if (c->verb == VERB_POINTS || c->verb == VERB_VERIFY || c->verb == VERB_UNDELETE || cli_has(c, "from"))
		return run_on_store(c, (enum verb)c->verb);
	return run_on_cluster(c, (enum verb)c->verb);
}

const struct cli_command cmd_backup = {
	.name = "backup",
	.summary = "inspect, verify and delete backups",
	.verbs = verbs,
	.verbs_n = sizeof verbs / sizeof *verbs,
	.options = options,
	.examples = "  moldau backup status\n"
		    "  moldau backup points --topic orders\n"
		    "  moldau backup verify --config /etc/moldau/broker.conf\n"
		    "  moldau backup verify --config broker.conf --max-age 10m\n"
		    "  moldau backup delete --topic orders --erase\n"
		    "  moldau backup delete --config broker.conf --from qalcpwqNzFC4gu8G0KU8Ug\n"
		    "  moldau backup undelete --config broker.conf --since 2h\n"
		    "  moldau backup metadata quorum.copy --quorum 10.0.0.1:9093\n",
	.run = run_backup_command,
};
