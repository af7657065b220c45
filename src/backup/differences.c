/* differences.c - how the result of a restore differs from the cluster at its point. See steps.h. */
#include <stdarg.h>
#include <stdio.h>

#include "backup/steps.h"
#include "base/array.h"
#include "base/vector.h"
#include "meta/restore_operations.h"


void restore_add_difference(struct backup_restore *r, const char *kind, const char *format, ...)
{
	struct backup_difference difference = { .kind = kind };
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(difference.text, sizeof difference.text, format, arguments);
	va_end(arguments);
	if (r->differences_n > 0 && strcmp(r->differences[r->differences_n - 1].text, difference.text) == 0)
		return;
	vector_append(r->differences, r->differences_n, difference);
}

void restore_add_obstacle(struct backup_restore *r, const char *kind, const char *format, ...)
{
	struct backup_difference obstacle = { .kind = kind };
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(obstacle.text, sizeof obstacle.text, format, arguments);
	va_end(arguments);
	vector_append(r->obstacles, r->obstacles_n, obstacle);
}

bool restore_require_no_obstacles(struct backup_restore *r)
{
	return r->obstacles_n == 0 || backup_fail(&r->source, RESTORE_FORCE_HINT, "%s", r->obstacles[0].text);
}

static bool is_excluded(const struct backup_topic *topic)
{
	bool is_on = true;

	for (int32_t i = 0; i < topic->settings_n; i++)
		if (str_is(topic->settings[i].name, "backup.enable"))
			return conf_parse_bool(conf_trim(topic->settings[i].value), &is_on) && !is_on;
	return false;
}

static void compare_topic(struct backup_restore *r, const struct source_topic *t)
{
	struct str name = t->stored.name;
	int older = 0;

	for (int32_t p = 0; p < t->stored.partitions; p++)
		older += t->partitions[p].as_of_ms != 0;
	if (older > 0 && !is_restored(t) && !r->source.snapshot.has_offsets_ahead)
		restore_add_difference(r, "offsets_older",
				       "The groups' committed offsets come from an earlier restore point, or are "
				       "omitted, so that no record is skipped.");
	if (!is_restored(t))
		return;
	if (older > 0)
		restore_add_difference(r, "records_older",
				       "%.*s: partitions that are older than the restore point, and may lack their "
				       "last records: %d.",
				       name.len, name.p, older);
	if (is_excluded(&t->stored))
		restore_add_difference(r, "records_excluded",
				       "%.*s has backup.enable=false, so only its tiered records are restored.",
				       name.len,
				       name.p);
	if (!r->takes_back && r->target.brokers > 0 && t->stored.replication_factor > r->target.brokers)
		restore_add_difference(r, "fewer_replicas", "%.*s had %d replicas, and gets %d.", name.len, name.p,
				       t->stored.replication_factor, r->target.brokers);
}

static void note_losses(struct backup_restore *r)
{
	struct backup_loss losses[BACKUP_LOSSES_NAMED];
	uint32_t n = backup_find_losses(&r->source, losses);

	for (const struct backup_loss *loss = losses; loss < losses + n; loss++)
		restore_add_difference(r, "earlier_loss", BACKUP_LOSS_FORMAT, loss->topic.len, loss->topic.p,
				       (int)loss->partition, (long long)loss->point_ms);
}

/*
 * Warns if the new name begins like the topic's, since nearly all subscription patterns match a prefix. The real
 * patterns cannot be checked: most are known only to the consumers, which may be stopped now.
 */
static void warn_of_patterns(struct backup_restore *r)
{
	if (!r->topic || !r->new_name || strcmp(r->topic, r->new_name) == 0)
		return;
	size_t first_word = 1 + strcspn(r->topic + 1, "._-");

	if (strncmp(r->topic, r->new_name, first_word) == 0)
		restore_add_difference(r, "name_matches_patterns",
				       "A consumer that subscribes by a pattern may also read %.249s, and get "
				       "duplicate or bad records. Use %s to give it a different prefix.",
				       r->new_name, r->takes_back ? "--keep-as" : "--as");
}

static void compare_access(struct backup_restore *r)
{
	const struct backup_snapshot *snapshot = &r->source.snapshot;
	enum restore_opening opening = restore_find_opening(r);

	if (opening == OPENING_NO_AUTHENTICATION)
		restore_add_difference(r, "no_authentication",
				       "The original required authentication, but a listener of this cluster "
				       "does not.");
	if (opening == OPENING_NO_AUTHORIZER)
		restore_add_difference(r, "acls_not_enforced",
				       "The original enforced ACLs, and this cluster does not, so every client may "
				       "read every record.");
	if (opening == OPENING_ALLOWS_WITHOUT_ACL)
		restore_add_difference(r, "open_without_acl",
				       "This cluster lets every client use a topic that has no ACL, and the original "
				       "did not.");
	if (!r->topic && snapshot->users > r->users.nodes_n)
		restore_add_difference(r, "users_left_out", "Users that are not restored: %d. %s", (int)snapshot->users,
				       snapshot->secrets.len > 0 ?
					       "Run the command with backup.secrets.key to add them." :
					       "The original had no backup.secrets.key.");
}

static void compare_retention(struct backup_restore *r)
{
	const struct backup_source *s = &r->source;
	bool expires = false;

	for (const struct source_topic *t = s->topics; t < array_end(s->topics, s->topics_n); t++)
		expires |= is_restored(t) && (t->stored.cleanup & CLEANUP_DELETE) && t->stored.retention_ms >= 0;
	if (expires)
		restore_add_difference(
			r, "retention_paused",
			"Time-based retention is paused after the restore for the topic's retention.ms (at least ten "
			"minutes, at most a day), and then deletes the old records. retention.paused.until.ms shows "
			"when the pause ends. retention.bytes is not paused.");
}

static void note_offsets_ahead(struct backup_restore *r)
{
	const struct backup_source *s = &r->source;
	char advice[100] = "";

	for (const struct backup_object *o = s->snapshots.v; o < array_end(s->snapshots.v, s->snapshots.n); o++)
		if (backup_name_has(o->name, POINT_COMPLETE) && o->name.version < s->name.version)
			(void)snprintf(advice, sizeof advice,
				       " The last restore point whose offsets skip no record is --at %lld.",
				       (long long)backup_name_time_ms(o->name));
	restore_add_difference(r, "offsets_ahead",
			       "The groups' offsets are newer than some partitions or transactions of the restore "
			       "point. An application that wrote to them will not produce the missing output again.%s",
			       advice);
}

bool restore_shortens_history(const struct backup_restore *r)
{
	bool continues = r->target.is_known && !r->topic && !r->is_clone && r->target.interval_ms > 0;

	return continues && r->target.retention_ms < r->source.snapshot.retention_ms;
}

static void compare_backups(struct backup_restore *r)
{
	if (r->target.is_known && !r->topic && !r->is_clone && r->target.interval_ms <= 0)
		restore_add_difference(r, "backups_end", "This cluster has no backup.interval.ms, so it makes no "
							 "backups. Set it on every broker.");
	if (restore_shortens_history(r))
		restore_add_difference(r, "backup_retention_shorter",
				       "backup.retention.ms is %lld here, and was %lld. Older restore points will be "
				       "deleted.",
				       (long long)r->target.retention_ms, (long long)r->source.snapshot.retention_ms);
}

void restore_list_differences(struct backup_restore *r)
{
	const struct backup_source *s = &r->source;

	r->differences_n = 0;
	if (backup_is_damaged(s))
		restore_add_difference(r, "records_missing", "Records are missing or damaged in %u places.", s->faults);
	else if (s->faults > 0)
		restore_add_difference(r, "records_missing", "Partitions with no records in this restore point: %u.",
				       s->faults);
	if (s->snapshot.has_offsets_ahead && r->groups > 0)
		note_offsets_ahead(r);
	if (!r->topic && s->snapshot.is_partly_exact)
		restore_add_difference(r, "not_exact",
				       "The restore point is exact, except for the partitions that are older.");
	else if (!r->topic && !backup_is_exact(s))
		restore_add_difference(r, "not_exact",
				       "%s A transaction from just before it may be complete in one partition and "
				       "missing in another, and %s.",
				       backup_is_point(s) ? "The restore point is not exact." :
							    "The backup has no restore points.",
				       backup_is_point(s) ? "records may be processed twice" :
							    "offsets may be older or newer than the records");
	if (s->until_ms > 0 && s->at_ms == s->until_ms)
		restore_add_difference(r, "earlier_point", "The topic is compacted, so it is taken from the last "
							   "restore point before that time.");
	if (r->oldest_left_out + r->newest_left_out > 0)
		restore_add_difference(r, "until_leaves_out",
				       "--until leaves out up to %lld records that the topic had at that time: "
				       "retention has deleted them since, or they follow a record with a later "
				       "timestamp. --at with the same time brings them back.",
				       (long long)r->oldest_left_out + r->newest_left_out);
	for (const struct source_topic *t = s->topics; t < array_end(s->topics, s->topics_n); t++) {
		if (t->is_selected)
			compare_topic(r, t);
		else if (!r->topic && !meta_topic_internal(t->stored.name) &&
			 restore_find_topic(s, t->stored.name) == t)
			restore_add_difference(r, "topic_deleted",
					       "%.*s was deleted before the restore point. --at with an earlier "
					       "time, or --topic, brings it back.",
					       t->stored.name.len, t->stored.name.p);
	}
	note_losses(r);
	warn_of_patterns(r);
	compare_access(r);
	compare_retention(r);
	compare_backups(r);
}
