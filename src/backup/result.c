/* result.c - sets the offsets, waits for the downloads, and compares both with the plan. See steps.h. */
#include "backup/retries.h"
#include "backup/steps.h"
#include "base/array.h"
#include "base/minmax.h"
#include "base/plural.h"

#define ERROR_LASTS_MS 12000		/* longer than the pause after which a leader tries again */
#define HINT_DOWNLOAD \
	"The brokers keep retrying; each needs access to the backup store. Fix the cause and run the command again, " \
	"or run it with --accept-loss."
#define HINT_GROUP "Stop or delete that group. With --accept-loss, the topic is restored without the group's " \
		   "committed offsets."
#define HINT_OTHER "Repeat that restore with its original options to finish it, or delete the topic to cancel it."

static const struct describe_backup_response_download *
find_download(const struct describe_backup_response *state,
	      struct str name)
{
	for (int32_t i = 0; i < state->downloads_n; i++)
		if (str_eq(state->downloads[i].topic, name))
			return &state->downloads[i];
	return NULL;
}

static bool has_planned_ends(const struct describe_backup_response_download *d, const struct source_topic *t)
{
	if (!t->is_in_point)		/* its newest indexes count, and those change between runs */
		return true;
	if (d->ends_n != t->stored.partitions)
		return false;
	for (int32_t p = 0; p < d->ends_n; p++)
		if (d->ends[p] != t->partitions[p].end)
			return false;
	return true;
}

static bool fail_with_other_records(struct backup_source *s, struct str name)
{
	return backup_fail(s, HINT_OTHER, "%.*s is the target of another restore, with different records", name.len,
			   name.p);
}

static bool fail_without_topic(struct backup_source *s, struct str name)
{
	(void)backup_fail(s, NULL, "%.*s was deleted during the restore, or another restore has opened it to clients",
			  name.len, name.p);
	s->failure = FAILURE_FINAL;
	return false;
}

/* ---- offsets ---- */

/*
 * Leaves the offsets of the partitions that nobody can have read yet. Those that an earlier run has created without a
 * point keep that run's ends, while the original of a clone goes on.
 */
static bool follow_downloads(struct backup_restore *r, const struct describe_backup_response *state)
{
	for (struct source_topic *t = r->source.topics; t < array_end(r->source.topics, r->source.topics_n); t++)
		t->offset_partitions = 0;
	for (const struct describe_backup_response_download *d = state->downloads;
	     d < array_end(state->downloads, state->downloads_n); d++) {
		struct source_topic *t =
			r->topic ? restore_selected_topic(r) : restore_find_topic(&r->source, d->topic);

		if (!t || !is_restored(t) || !str_eq(r->topic ? restore_new_name(r) : t->stored.name, d->topic))
			continue;
		if (!has_planned_ends(d, t))
			return fail_with_other_records(&r->source, d->topic);
		t->is_awaited = true;
		t->offset_partitions = min(d->ends_n, t->stored.partitions);
		for (int32_t i = 0; i < t->offset_partitions; i++) {
			struct source_partition *p = &t->partitions[i];

			p->end = d->ends[i];
			p->start = min(p->start, p->end);
		}
	}
	(void)restore_fit_offsets(r);
	return true;
}

/* The number of offsets from `first` on that are of its group. */
static size_t count_group(const struct backup_offsets *offsets, size_t first)
{
	const struct backup_offset *v = offsets->v;
	size_t end = first;

	while (end < offsets->n && strcmp(v[end].group, v[first].group) == 0 && v[end].is_share == v[first].is_share)
		end++;
	return end - first;
}

bool restore_commit_offsets(struct backup_restore *r)
{
	struct str name = r->topic ? restore_new_name(r) : STR_NULL;
	struct describe_backup_response state;

	if (!restore_describe(&r->source, true, &state) || !follow_downloads(r, &state))
		return false;
	for (size_t first = 0, n = 0; first < r->offsets.n; first += n) {
		n = count_group(&r->offsets, first);
		if (restore_commit_group(&r->source, r->offsets.v + first, n, name))
			continue;
		/* A timeout is no reason to do without. */
		if (!r->topic || r->source.failure == FAILURE_TRANSIENT)
			return false;
		if (!r->accepts_loss) {
			r->source.hint = HINT_GROUP;
			return false;
		}
		restore_add_difference(r, "offsets_not_set", "%.400s. Set the offsets with `moldau groups reset`.",
				       r->source.error);
		r->offsets.v[first].is_refused = true;
		r->groups--;
	}
	return true;
}

/* A coordinator that still knew the topic's deleted predecessor has removed the offsets with that one's. */
static bool compare_offsets(struct backup_restore *r)
{
	for (size_t first = 0, n = 0; first < r->offsets.n; first += n) {
		const struct backup_offset *v = r->offsets.v + first;

		n = count_group(&r->offsets, first);
		if (!v->is_share && !v->is_refused && !restore_compare_group(&r->source, v, n, restore_new_name(r)))
			return false;
	}
	return true;
}

bool restore_release_positions(struct backup_restore *r)
{
	struct backup_source *s = &r->source;

	if (r->topic && !compare_offsets(r))
		return false;
	for (const struct source_topic *t = s->topics; t < array_end(s->topics, s->topics_n); t++) {
		const struct restore_backup_request step = { .step = RESTORE_POSITIONS,
							     .name = r->topic ? restore_new_name(r) : t->stored.name };

		if (t->is_awaited && !restore_send_step(s, &step))
			return false;
	}
	return true;
}

/* ---- downloads ---- */

/* True: it has an error, which is now the source's. */
static bool review_download(struct backup_restore *r, const struct describe_backup_response_download *d)
{
	if (d->is_done && d->offsets_lost > 0)
		restore_add_difference(r, "records_missing", "%.*s is missing up to %lld record%s.", d->topic.len,
				       d->topic.p, (long long)d->offsets_lost, plural_ending(d->offsets_lost));
	if (d->error.len <= 0)
		return false;
	(void)backup_fail(&r->source, HINT_DOWNLOAD, "%.*s, %.*s", d->topic.len, d->topic.p, d->error.len, d->error.p);
	if (d->is_overloaded) {
		r->source.failure = FAILURE_TRANSIENT;
		backup_progress(&r->source, "waiting for the overloaded store: %.300s", r->source.error);
	}
	return true;
}

/* False once the errors have lasted. */
static bool bear_errors(struct backup_source *s, bool is_failing, int64_t *healthy_ms)
{
	int64_t now_ms = s->port->now_ms(s->port->ctx);

	if (!is_failing)
		*healthy_ms = now_ms;
	if (now_ms < *healthy_ms + (s->failure == FAILURE_TRANSIENT ? BACKUP_OVERLOAD_MS : ERROR_LASTS_MS))
		return true;
	s->failure = FAILURE_LASTING;
	return false;
}

/* ---- one topic ---- */

bool restore_check_topic(struct backup_restore *r, struct uuid *ret_id)
{
	struct describe_backup_response state;

	if (!restore_describe(&r->source, true, &state))
		return false;
	const struct describe_backup_response_download *d = find_download(&state, restore_new_name(r));

	if (!d || !has_planned_ends(d, restore_selected_topic(r)))
		return fail_with_other_records(&r->source, restore_new_name(r));
	*ret_id = d->id;
	return true;
}

bool restore_await_topic(struct backup_restore *r)
{
	struct backup_source *s = &r->source;
	int64_t healthy_ms = s->port->now_ms(s->port->ctx);
	struct describe_backup_response state;

	for (bool is_current = false;;) {
		if (!restore_describe(s, is_current, &state))
			return false;
		const struct describe_backup_response_download *d = find_download(&state, restore_new_name(r));

		if (!d && is_current)
			return fail_without_topic(s, restore_new_name(r));
		is_current = !d;	/* this broker may lag */
		if (!d)
			continue;
		if (!has_planned_ends(d, restore_selected_topic(r)))
			return fail_with_other_records(s, restore_new_name(r));
		bool is_failing = review_download(r, d);

		if (d->is_done)
			return compare_offsets(r);
		if (!bear_errors(s, is_failing, &healthy_ms))
			return false;
		backup_progress(s, "downloading %s: up to %lld records are left", r->topic, (long long)d->offsets_left);
		backup_sleep(s, RETRY_MS);
	}
}

bool restore_release_topic(struct backup_source *s, struct str name)
{
	return restore_send_step(s, &(struct restore_backup_request){ .step = RESTORE_RELEASE, .name = name });
}

/* ---- the whole cluster ---- */

/* Adds the names of the topics that are whole to `done`. Returns how many others there are. */
static int32_t review_downloads(struct backup_restore *r, const struct describe_backup_response *state,
				struct buf *done, int32_t *ret_failing)
{
	int64_t offsets = 0;
	int32_t left = 0;

	*ret_failing = 0;
	for (const struct describe_backup_response_download *d = state->downloads;
	     d < array_end(state->downloads, state->downloads_n); d++) {
		struct source_topic *t = d->is_done ? restore_find_topic(&r->source, d->topic) : NULL;

		/* A topic that is being restored singly is released by who has compared it. */
		if (t && is_restored(t)) {
			t->is_awaited = false;
			buf_put(done, d->topic.p, (size_t)d->topic.len);
			buf_u8(done, 0);
		}
		left += !d->is_done;
		offsets += d->offsets_left;
		*ret_failing += review_download(r, d);
	}
	backup_progress(&r->source, "downloading: %d topics and up to %lld records are left", left, (long long)offsets);
	return left;
}

static bool release_named_topics(struct backup_source *s, const struct buf *names)
{
	for (size_t at = 0; at < names->len; at += strlen((char *)names->p + at) + 1)
		if (!restore_release_topic(s, str_of((char *)names->p + at)))
			return false;
	return true;
}

/* It ends when a current description has no topic left, or all that are left have failed for some time. */
static bool await_downloads(struct backup_restore *r, struct buf *done)
{
	struct backup_source *s = &r->source;
	int64_t healthy_ms = s->port->now_ms(s->port->ctx);
	struct describe_backup_response state;
	int32_t left = 1, failing = 0;

	for (;;) {
		bool is_current = left == 0;

		if (!restore_describe(s, is_current, &state))
			return false;
		buf_reset(done);
		left = review_downloads(r, &state, done, &failing);
		if (is_current && left == 0 && done->len == 0)
			return true;
		if (!release_named_topics(s, done))
			return false;
		if (!bear_errors(s, left > 0 && failing >= left, &healthy_ms))
			return false;
		backup_sleep(s, left > 0 ? RETRY_MS : 0);
	}
}

bool restore_release_topics(struct backup_restore *r)
{
	struct backup_source *s = &r->source;
	struct buf done;

	buf_init(&done, BACKUP_OBJECT_BYTES_MAX);
	bool ok = await_downloads(r, &done);

	buf_release(&done);
	for (const struct source_topic *t = s->topics; ok && t < array_end(s->topics, s->topics_n); t++)
		if (t->is_awaited)
			ok = fail_without_topic(s, t->stored.name);
	return ok;
}
