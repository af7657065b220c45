/*
 * until.c - compares what --until gives with what the topic had at that time. See steps.h.
 *
 * --until cuts the newest records by their timestamps. It knows nothing of what retention has deleted since, and one
 * record from a fast clock ends a partition early. The point of that time shows both.
 */
#include "backup/steps.h"

#include "base/array.h"
#include "base/minmax.h"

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
	backup_source_release(&then);
	return is_loaded || r->accepts_loss;
}
