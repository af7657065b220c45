/* plan.c - what a restore will bring back, and whether it may. It only reads the store. See steps.h. */
#include "backup/steps.h"
#include "base/array.h"
#include "base/mutant.h"

#define HINT_LOSS "Put the objects back, or choose another restore point with --at. With --accept-loss, everything " \
		  "else is restored."
#define HINT_ABSENCE "Choose another restore point with --at. With --accept-loss, everything else is restored."

struct source_topic *restore_find_topic(const struct backup_source *s, struct str name)
{
	struct source_topic *best = NULL;
	int64_t best_ms = 0;

	for (struct source_topic *t = s->topics; t < array_end(s->topics, s->topics_n); t++) {
		int64_t ended_ms = t->stored.deleted_ms > 0 ? t->stored.deleted_ms : INT64_MAX;
		bool both_existed = s->until_ms > 0 && ended_ms > s->until_ms && best_ms > s->until_ms;

		if (str_eq(t->stored.name, name) && (both_existed ? ended_ms < best_ms : ended_ms > best_ms)) {
			best = t;
			best_ms = ended_ms;
		}
	}
	return best;
}

struct source_topic *restore_selected_topic(const struct backup_restore *r)
{
	struct source_topic *t = r->source.topics;

	while (!is_restored(t))
		t++;
	return t;
}

static struct source_topic *find_topic_by_id(const struct backup_source *s, const struct uuid *id)
{
	for (struct source_topic *t = s->topics; t < array_end(s->topics, s->topics_n); t++)
		if (uuid_eq(&t->stored.id, id))
			return t;
	return NULL;
}

static struct source_topic *find_deleted_topic(const struct backup_source *s, const char *name)
{
	struct source_topic *last = NULL;

	for (struct source_topic *t = s->topics; t < array_end(s->topics, s->topics_n); t++)
		if (str_is(t->stored.name, name) && t->stored.deleted_ms > (last ? last->stored.deleted_ms : 0))
			last = t;
	return last;
}

static struct source_topic *find_original(const struct backup_restore *r)
{
	if (r->means_deleted)
		return find_deleted_topic(&r->source, r->topic);
	if (uuid_is_zero(&r->original_id))
		return restore_find_topic(&r->source, str_of(r->topic));
	struct source_topic *t = find_topic_by_id(&r->source, &r->original_id);

	return t && str_is(t->stored.name, r->topic) ? t : NULL;
}

static const struct source_topic *find_topic_of(const struct backup_source *s, const struct backup_offset *o,
						const struct source_topic *last)
{
	const struct source_topic *t = last && str_is(last->stored.name, o->topic) ? last : NULL;

	if (!t && !o->is_share)
		t = restore_find_topic(s, str_of(o->topic));
	if (!t && o->is_share)
		t = find_topic_by_id(s, &o->topic_id);
	if (!t || o->partition < 0 || o->partition >= t->offset_partitions)
		return NULL;
	return uuid_is_zero(&o->topic_id) || uuid_eq(&o->topic_id, &t->stored.id) ? t : NULL;
}

uint32_t restore_fit_offsets(struct backup_restore *r)
{
	const struct source_topic *only = r->topic ? restore_selected_topic(r) : NULL, *topic = NULL;
	uint32_t groups = 0;
	size_t kept = 0;

	for (struct backup_offset *o = r->offsets.v; o < array_end(r->offsets.v, r->offsets.n); o++) {
		topic = find_topic_of(&r->source, o, only ? only : topic);
		if (!topic) {
			mem_free(o->group);
			continue;
		}
		if (o->offset > topic->partitions[o->partition].end && !mutant(RESTORE_OFFSET_AHEAD))
			o->offset = topic->partitions[o->partition].end;
		o->source = topic;
		if (kept == 0 || strcmp(r->offsets.v[kept - 1].group, o->group) != 0)
			groups++;
		r->offsets.v[kept++] = *o;
	}
	r->offsets.n = kept;
	return groups;
}

static bool load_snapshot(struct backup_restore *r, struct tier_name name)
{
	struct backup_source *s = &r->source;

	if (!backup_load_snapshot(s, name))
		return false;
	struct bytes nodes = s->snapshot.nodes;

	if (wire_decode(&wire_backup_nodes, 0, nodes.p, (size_t)nodes.len, &s->arena, &r->nodes) != OK)
		return backup_fail(s, NULL, "the backup's metadata is damaged");
	return true;
}

/* Selects __consumer_offsets too, unless it is gone. */
static bool survey_with_offsets(struct backup_restore *r)
{
	struct backup_source *s = &r->source;
	struct source_topic *offsets = restore_find_topic(s, STR("__consumer_offsets"));

	if (offsets)
		offsets->is_selected = offsets->stored.deleted_ms == 0 && !r->skips_offsets;
	if (!backup_survey(s))
		return false;
	if (offsets && offsets->is_selected && !backup_read_offsets(s, offsets, &r->offsets))
		return false;
	if (r->topic)
		restore_advise_applications(r);
	r->groups = restore_fit_offsets(r);
	return true;
}

static bool is_listed(const struct backup_source *s, struct tier_name name)
{
	for (uint32_t i = 0; i < s->snapshots.n; i++)
		if (tier_name_eq(s->snapshots.v[i].name, name))
			return true;
	return false;
}

/* A deleted topic is taken from the last point that had it. A copy gets no offsets, and neither does a part. */
static struct source_topic *survey_topic(struct backup_restore *r)
{
	struct backup_source *s = &r->source;
	struct source_topic *topic = find_original(r);

	if (!topic || meta_topic_internal(topic->stored.name)) {
		(void)backup_fail(s, "`moldau restore --dry-run` lists the backup's topics.",
				  "the backup contains no topic %.300s%s", r->topic,
				  s->at_ms > 0 ? " at that time" : "");
		return NULL;
	}
	const struct tier_name last = { (uint64_t)topic->stored.last_sequence, (uint64_t)topic->stored.last_random };
	int64_t deleted_ms = topic->stored.deleted_ms;
	struct uuid id = topic->stored.id;

	if (deleted_ms > 0 && last.version < s->name.version && is_listed(s, last)) {
		if (!load_snapshot(r, last))
			return NULL;
		topic = find_topic_by_id(s, &id);
		if (!topic) {
			(void)backup_fail(s, NULL, "the backup's metadata is damaged");
			return NULL;
		}
		topic->stored.deleted_ms = deleted_ms;
	}
	bool is_copy = r->new_name && strcmp(r->new_name, r->topic) != 0 && !r->takes_back;
	bool has_offsets = topic->is_in_point && s->until_ms <= 0 && !is_copy;

	topic->is_selected = true;
	topic->offset_partitions = topic->stored.partitions;
	return (has_offsets ? survey_with_offsets(r) : backup_survey(s)) ? topic : NULL;
}

/* Compaction has removed values of that time from the newest state, so the point of that time takes its place. */
static bool plan_topic(struct backup_restore *r)
{
	struct backup_source *s = &r->source;

	if (s->until_ms > 0)
		restore_undo_exchange(r);
	struct source_topic *topic = survey_topic(r);

	if (topic && topic->is_torn && s->at_ms <= 0 && backup_has_point_before(s, s->until_ms)) {
		s->at_ms = s->until_ms;
		topic = load_snapshot(r, (struct tier_name){ 0, 0 }) ? survey_topic(r) : NULL;
	}
	if (topic && topic->is_torn)
		backup_note_fault(s, topic, 0,
				  "compaction has since removed values that were current at that time");
	if (topic && s->until_ms > 0)
		return restore_compare_until(r, topic);
	return topic != NULL;
}

static bool plan_cluster(struct backup_restore *r)
{
	struct backup_source *s = &r->source;

	for (struct source_topic *t = s->topics; t < array_end(s->topics, s->topics_n); t++) {
		t->is_selected = t->stored.deleted_ms == 0;
		t->offset_partitions = is_restored(t) ? t->stored.partitions : 0;
	}
	if (!backup_decrypt_users(s, r->key, &r->users))
		return false;
	return survey_with_offsets(r);
}

bool backup_plan_restore(struct backup_restore *r)
{
	backup_offsets_release(&r->offsets);
	buf_release(&r->steps);
	buf_init(&r->steps, BACKUP_OBJECT_BYTES_MAX);
	if (!load_snapshot(r, r->pinned))
		return false;
	r->chosen = r->source.name;
	if (!(r->topic ? plan_topic(r) : plan_cluster(r)))
		return false;
	restore_list_differences(r);
	return r->topic || restore_omit_revoked(r);
}

bool restore_plan_and_check(struct backup_restore *r)
{
	struct backup_source *s = &r->source;

	if (!backup_plan_restore(r))
		return false;
	for (uint32_t i = 0; i < r->differences_n && !r->has_shown_differences; i++)
		s->port->show_difference(s->port->ctx, r->differences[i].text);
	r->has_shown_differences = true;
	if (s->faults > 0 && !r->accepts_loss && !backup_is_damaged(s))
		return backup_fail(s, HINT_ABSENCE, "the restore point is incomplete, first in %.*s-%d: %s",
				   s->first_faults->topic.len, s->first_faults->topic.p, s->first_faults->partition,
				   s->first_faults->message);
	if (s->faults > 0 && !r->accepts_loss)
		return backup_fail(s, HINT_LOSS, "records of the backup are missing or damaged, first in %.*s-%d: %s",
				   s->first_faults->topic.len, s->first_faults->topic.p, s->first_faults->partition,
				   s->first_faults->message);
	if (!restore_check_access(r))
		return false;
	/* That retention has taken the oldest records since is normal, and only noted. */
	if (r->newest_left_out > 0 && !r->accepts_loss)
		return backup_fail(s, "Give --at instead of --until. With --accept-loss, the rest is restored.",
				   "--until would leave out the last records that the topic had at that time");
	/* The points that a second try needs would be gone within seconds. */
	if (restore_shortens_history(r) && !r->accepts_shorter_retention && !r->has_begun)
		return backup_fail(s, "Raise backup.retention.ms on every broker, or add --accept-shorter-retention.",
				   "this cluster's backup.retention.ms is shorter than the original's");
	return true;
}
