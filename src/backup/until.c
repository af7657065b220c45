/*
 * until.c - compares what --until gives with what the topic had at that time. See steps.h.
 *
 * --until cuts the newest records by their timestamps. It knows nothing of what retention has deleted since, and one
 * record from a fast clock ends a partition early. The point of that time shows both.
 */
#include "backup/steps.h"

#include "base/array.h"
#include "base/minmax.h"
#include "base/mutant.h"

struct lack {				/* offsets that the point of that time has, and the plan has not */
	int64_t oldest, newest;
};

static void add_lack(struct lack *lack, const struct backup_entries_entry *then, const struct source_partition *now)
{
	int64_t kept_start = max(now->start, then->start);
	int64_t kept_end = min(now->end, then->end);

	if (kept_start >= kept_end) {
		lack->newest += then->end - then->start;
		return;
	}
	lack->oldest += kept_start - then->start;
	lack->newest += then->end - kept_end;
}

void restore_undo_exchange(struct backup_restore *r)
{
	struct backup_source *s = &r->source;
	struct backup_source then = { .port = s->port, .id = s->id, .at_ms = s->until_ms };
	struct source_topic *now = restore_find_topic(s, str_of(r->topic));

	if (!now || !backup_has_point_before(s, s->until_ms))
		return;
	/* restore_compare_until() reports a point that cannot be read. */
	bool is_loaded = backup_load_snapshot(&then, (struct tier_name){ 0, 0 });
	const struct source_topic *meant = is_loaded ? restore_find_topic(&then, str_of(r->topic)) : NULL;

	for (struct source_topic *t = s->topics; meant && t < array_end(s->topics, s->topics_n); t++) {
		if (!uuid_eq(&t->stored.id, &meant->stored.id) || str_is(t->stored.name, r->topic))
			continue;
		now->stored.name = t->stored.name;
		t->stored.name = str_of(r->topic);
	}
	backup_source_release(&then);
}

bool restore_misses_point(struct tier_name then, const struct backup_snapshot *next)
{
	if (mutant(UNTIL_TRUSTS_EARLIER_POINT))
		return false;
	return (uint64_t)next->previous_sequence > then.version;
}

/*
 * If the store has lost the point of that time, an earlier one takes its place, and lacks the same records as a
 * partition that has lost them since. The comparison would find nothing. But each point names the one before it.
 */
static bool check_next_point(struct backup_source *s, struct tier_name then)
{
	const struct backup_object *o = s->snapshots.v, *end = array_end(s->snapshots.v, s->snapshots.n);
	struct backup_source next = { .port = s->port, .id = s->id };

	while (o < end && (o->name.version <= then.version || !backup_name_is_point(o->name)))
		o++;
	if (o == end)
		return true;
	bool ok = backup_load_snapshot(&next, o->name);

	if (!ok)
		(void)backup_fail(s, next.hint, "%s", next.error);
	else if (restore_misses_point(then, &next.snapshot))
		ok = backup_fail(s, "Put the restore point back, or choose another with --at. --accept-loss restores "
				    "what is left.",
				 "the backup store has lost a restore point of that time, so --until may leave "
				 "records out");
	backup_source_release(&next);
	return ok;
}

bool restore_compare_until(struct backup_restore *r, const struct source_topic *t)
{
	struct backup_source *s = &r->source;
	struct backup_source then = { .port = s->port, .id = s->id, .at_ms = s->until_ms };
	struct lack lack = { 0, 0 };

	r->oldest_left_out = r->newest_left_out = 0;
	if (!backup_has_point_before(s, s->until_ms))
		return true;
	bool is_loaded = backup_load_snapshot(&then, (struct tier_name){ 0, 0 });

	for (int32_t p = 0; is_loaded && p < t->stored.partitions; p++) {
		const struct backup_entries_entry *entry = backup_find_entry(&then.entries, &t->stored.id, p);

		if (entry && entry->start < entry->end)
			add_lack(&lack, entry, &t->partitions[p]);
	}
	r->oldest_left_out = lack.oldest;
	r->newest_left_out = lack.newest;
	if (!is_loaded)
		(void)backup_fail(s, then.hint, "%s", then.error);
	bool ok = r->accepts_loss || (is_loaded && check_next_point(s, then.name));

	backup_source_release(&then);
	return ok;
}
