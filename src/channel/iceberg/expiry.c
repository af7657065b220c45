/* expiry.c - see expiry.h. */
#include "channel/iceberg/expiry.h"

#include "auth/json.h"
#include "base/assert.h"
#include "base/conf.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "base/strings.h"

struct policy {
	int64_t retention_ms;
	int64_t kept_n;			/* how many of the newest snapshots stay */
};

static int64_t get_id(const json_t *snapshot)
{
	return metadata_get_number(snapshot, "snapshot-id", NO_SNAPSHOT);
}

static int64_t get_parent_id(const json_t *snapshot)
{
	return metadata_get_number(snapshot, "parent-snapshot-id", NO_SNAPSHOT);
}

static bool is_own(const json_t *snapshot, const struct expiry_rules *rules)
{
	return metadata_is_named(json_member_str(snapshot, "manifest-list").p, rules->list_prefix);
}

static bool has_letters(const json_t *snapshot)
{
	return metadata_get_progress(snapshot, METADATA_LETTERS_KEY).len >= 0;
}

/* ---- the table's policy ---- */

/* The branch's own value comes before the table's. One that cannot be read keeps everything. */
static int64_t read_limit(const json_t *table, const char *ref_member, const char *property)
{
	const json_t *branch = json_object_get(json_object_get(table, "refs"), "main");
	struct str text = json_member_str(json_object_get(table, "properties"), property);
	int64_t limit = 0;

	if (text.len >= 0 && !conf_parse_int(conf_trim(text), &limit))
		limit = INT64_MAX;
	return metadata_get_number(branch, ref_member, limit);
}

static struct policy read_policy(const json_t *table)
{
	int64_t age_ms = read_limit(table, "max-snapshot-age-ms", "history.expire.max-snapshot-age-ms");
	int64_t kept_n = read_limit(table, "min-snapshots-to-keep", "history.expire.min-snapshots-to-keep");

	if (mutant(IGNORES_TABLE_POLICY))
		return (struct policy){ 0, 1 };
	return (struct policy){ max(age_ms, 0), max(kept_n, 1) };
}

/* The retention depends on the number of snapshots, since every commit and every query reads them all. */
static int64_t find_retention(const struct policy *policy, const struct expiry_rules *rules, size_t snapshots_n)
{
	if (rules->snapshots_max > 0 && snapshots_n > rules->snapshots_max)
		return policy->retention_ms;
	return max(policy->retention_ms, rules->retention_ms);
}

/* `at` counts from the current snapshot. A query may have begun on a snapshot just before its successor. */
static bool is_old_enough(const json_t *history, size_t at, const struct expiry_rules *rules, int64_t retention_ms)
{
	int64_t replaced_ms = metadata_get_number(json_array_get(history, at - 1), "timestamp-ms", INT64_MAX);

	/* After one commit by a clock that was ahead, all later ones have that time, and none would ever expire. */
	if (replaced_ms > rules->now_ms)
		replaced_ms = rules->now_ms - (int64_t)(at - 1) * rules->freshness_ms;
	return replaced_ms < rules->now_ms - retention_ms;
}

/* ---- what else needs a snapshot ---- */

static void add_referenced(const json_t *table, json_t *ids)
{
	const char *name;
	json_t *ref;

	json_object_foreach(json_object_get(table, "refs"), name, ref)
		metadata_index_put(ids, get_id(ref), ref);
}

/*
 * A branch, a staged commit or what a rollback has abandoned shares the manifests of the snapshot from which it began,
 * and needs that one as its parent. False: the beginning of one is not known, so that any snapshot may be it.
 */
static bool add_branch_points(const json_t *table, const json_t *history, json_t *ids)
{
	const json_t *snapshots = json_object_get(table, "snapshots");
	json_t *all = metadata_index_snapshots(snapshots), *in_history = metadata_index_snapshots(history);
	bool is_known = true;

	for (size_t i = 0; i < json_array_size(snapshots); i++) {
		json_t *snapshot = json_array_get(snapshots, i);

		if (metadata_index_get(in_history, get_id(snapshot)) || has_letters(snapshot))
			continue;
		if (!metadata_index_get(all, get_parent_id(snapshot)))
			is_known = false;
		metadata_index_put(ids, get_parent_id(snapshot), snapshot);
	}
	json_decref(all);
	json_decref(in_history);
	return is_known;
}

/* ---- runs ---- */

static bool may_expire(const json_t *history, size_t at, const json_t *needed, const struct expiry_rules *rules)
{
	const json_t *snapshot = json_array_get(history, at);

	if (metadata_index_get(needed, get_id(snapshot)))
		return false;
	/* What a compaction has replaced then becomes an orphan, which is better than a table that takes no commit. */
	if (rules->is_urgent && is_own(json_array_get(history, 0), rules))
		return true;
	if (!is_own(snapshot, rules))
		return false;
	/*
	 * The snapshot before another engine's stays. After a rollback to it, it alone has the true progress. And Spark
	 * removes the files that a rewrite has replaced only when it expires a snapshot in which they were live.
	 */
	return is_own(json_array_get(history, at - 1), rules) || mutant(EXPIRES_ITS_PROGRESS);
}

json_t *expiry_find_run(const json_t *table, const struct expiry_rules *rules)
{
	json_t *history = metadata_list_history(table), *needed = json_object(), *run = json_array();
	struct policy policy = read_policy(table);
	bool may_go_on = add_branch_points(table, history, needed) || mutant(LEAVES_HOLES);
	size_t left = json_array_size(history);

	add_referenced(table, needed);
	for (; may_go_on && (int64_t)left > policy.kept_n && json_array_size(run) < rules->limit; left--) {
		if (!is_old_enough(history, left - 1, rules, find_retention(&policy, rules, left)))
			break;
		if (may_expire(history, left - 1, needed, rules))
			json_array_append(run, json_array_get(history, left - 1));
		else if (!mutant(LEAVES_HOLES))
			break;
	}
	must(left > 0 || json_array_size(run) == 0);	/* the current snapshot stays */
	if (left > 0)
		json_array_append(run, json_array_get(history, left - 1));
	json_decref(needed);
	json_decref(history);
	return run;
}

json_t *expiry_find_old_letters(const json_t *table, const struct expiry_rules *rules)
{
	const json_t *snapshots = json_object_get(table, "snapshots");
	json_t *needed = json_object(), *old = json_array();

	add_referenced(table, needed);
	for (size_t i = 0; i < json_array_size(snapshots); i++)
		metadata_index_put(needed, get_parent_id(json_array_get(snapshots, i)), json_array_get(snapshots, i));
	for (size_t i = 0; i < json_array_size(snapshots) && json_array_size(old) < rules->limit; i++) {
		json_t *snapshot = json_array_get(snapshots, i);

		if (has_letters(snapshot) && is_own(snapshot, rules) && !metadata_index_get(needed, get_id(snapshot)))
			json_array_append(old, snapshot);
	}
	json_decref(needed);
	return old;
}

/* ---- holes ---- */

static json_t *index_reachable(const json_t *table)
{
	json_t *all = metadata_index_snapshots(json_object_get(table, "snapshots")), *reachable = json_object(), *ref;
	const char *name;

	json_object_foreach(json_object_get(table, "refs"), name, ref) {
		json_t *snapshot = metadata_index_get(all, get_id(ref));

		while (snapshot && !metadata_index_get(reachable, get_id(snapshot))) {
			metadata_index_put(reachable, get_id(snapshot), snapshot);
			snapshot = metadata_index_get(all, get_parent_id(snapshot));
		}
	}
	json_decref(all);
	return reachable;
}

json_t *expiry_find_abandoned(const json_t *table, const struct expiry_rules *rules)
{
	const json_t *snapshots = json_object_get(table, "snapshots");
	json_t *abandoned = json_array();

	/* Until the channel's next commit, only those snapshots may show that the table was rolled back. */
	if (!rules->is_urgent || !is_own(metadata_find_snapshot(table, metadata_get_current_id(table)), rules))
		return abandoned;
	int64_t before_ms = rules->now_ms - max(read_policy(table).retention_ms, rules->retention_ms);
	json_t *reachable = index_reachable(table);

	for (size_t i = 0; i < json_array_size(snapshots) && json_array_size(abandoned) < rules->limit; i++) {
		json_t *snapshot = json_array_get(snapshots, i);
		bool is_staged = metadata_get_progress(snapshot, "wap.id").len >= 0;

		if (is_staged || metadata_index_get(reachable, get_id(snapshot)))
			continue;
		if (metadata_get_number(snapshot, "timestamp-ms", INT64_MAX) < before_ms)
			json_array_append(abandoned, snapshot);
	}
	json_decref(reachable);
	return abandoned;
}

size_t expiry_count_detached(const json_t *table)
{
	const json_t *snapshots = json_object_get(table, "snapshots");
	json_t *history = metadata_list_history(table);
	const json_t *oldest = json_array_get(history, json_array_size(history) - 1);
	int64_t first_sequence = metadata_get_number(oldest, "sequence-number", 0);
	bool has_lost_parent = get_parent_id(oldest) != NO_SNAPSHOT;
	size_t n = 0;

	json_decref(history);
	/* A table that was replaced begins anew, and its earlier snapshots are indeed abandoned. */
	if (!has_lost_parent)
		return 0;
	json_t *reachable = index_reachable(table);

	for (size_t i = 0; i < json_array_size(snapshots); i++) {
		const json_t *snapshot = json_array_get(snapshots, i);

		if (has_letters(snapshot) || metadata_index_get(reachable, get_id(snapshot)))
			continue;
		n += metadata_get_number(snapshot, "sequence-number", 0) < first_sequence;
	}
	json_decref(reachable);
	return n;
}
