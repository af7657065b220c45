/* progress.c - see progress.h. */
#include "group/health/progress.h"

#define TREND_MARGIN 0.05		/* rates that differ by less are the same */
#define RISK_PERCENT 80			/* of the retention */
#define FAILED_PROBES_MAX 3
#define FRUITLESS_RUNS 3		/* of a consumer that is restarted again and again */
#define LOST_ROUNDS 7			/* with those that it takes to see a lag, less than a window */

bool lag_is_behind(const struct lag_input *in)
{
	return in->offset < in->ends->previous_end;
}

static void restart_clocks(struct lag_progress *p, int64_t now_ms)
{
	p->behind_ms = p->moved_ms = now_ms;
	p->held_for_ms = 0;
	p->record_age_ms = -1;
	p->has_marks = false;
}

void lag_progress_init(struct lag_progress *p, const struct lag_input *in)
{
	*p = (struct lag_progress){ .offset = in->offset, .committed_ms = in->committed_ms, .next = in->offset,
				    .round_ms = in->now_ms, .probed_ms = in->now_ms };
	restart_clocks(p, in->now_ms);
}

/* A consumer that has passed the last stable offset does not use read_committed. */
static bool awaits_transaction(const struct lag_progress *p, const struct log_ends *ends)
{
	return p->next == ends->stable && ends->stable < ends->end;
}

/* Lag is compared only just after commits. Between them it grows however fast the consumer is. */
static void add_mark(struct lag_progress *p, const struct lag_input *in)
{
	bool is_bound;

	p->latest = (struct lag_mark){ in->now_ms, in->offset, in->ends->end,
				       log_ends_age_ms(in->ends, in->offset, in->now_ms, &is_bound) };
	if (!p->has_marks)
		p->older = p->newer = p->latest;
	p->has_marks = true;
	if (in->now_ms - p->newer.ms < in->window_ms / 2)
		return;
	p->older = p->newer;
	p->newer = p->latest;
}

static void follow_commit(struct lag_progress *p, const struct lag_input *in)
{
	if (in->offset < p->offset)	/* a reset: the lag that it makes is no trend */
		restart_clocks(p, in->now_ms);
	p->offset = p->next = in->offset;
	p->moved_ms = in->now_ms;
	p->held_for_ms = p->deleted = p->failed_probes = 0;
	p->has_record = false;
	add_mark(p, in);
}

void lag_progress_update(struct lag_progress *p, const struct lag_input *in)
{
	const struct log_ends *ends = in->ends;
	bool is_held = in->has_owner || in->committed_ms != p->committed_ms;
	int64_t elapsed_ms = in->now_ms - p->round_ms, round_max_ms = 2 * in->window_ms / LAG_ROUNDS_IN_WINDOW;

	/* Time counts only with a consumer and a leader, or a job that runs every hour would be stuck at its start. */
	if (in->offset != p->offset)
		follow_commit(p, in);
	else if (is_held && p->was_held)
		p->held_for_ms += elapsed_ms < round_max_ms ? elapsed_ms : round_max_ms;
	if (is_held)
		p->held_ms = in->now_ms;
	p->was_held = is_held;
	p->committed_ms = in->committed_ms;
	p->round_ms = in->now_ms;
	if (p->next < ends->start) {
		p->deleted += ends->start - p->next;
		p->next = ends->start;
	}
	if (p->next >= ends->previous_end || awaits_transaction(p, ends)) {
		p->has_record = false;
		restart_clocks(p, in->now_ms);
	}
}

bool lag_wants_probe(const struct lag_progress *p, const struct lag_input *in)
{
	if (p->has_record)
		return false;
	if (in->now_ms - p->moved_ms >= in->window_ms / 4)
		return true;
	return in->now_ms - p->behind_ms >= in->window_ms && in->now_ms - p->probed_ms >= in->window_ms / 2;
}

void lag_progress_probed(struct lag_progress *p, const struct lag_probe_result *result, int64_t now_ms)
{
	bool has_failed = !result->has_record && result->next <= p->next;

	/* What the leader cannot deliver to a probe, because of damage or its store, holds consumers up too. */
	p->failed_probes = has_failed ? (uint8_t)(p->failed_probes + 1) : 0;
	p->has_record = result->has_record || p->failed_probes >= FAILED_PROBES_MAX;
	if (result->next > p->next)
		p->next = result->next;
	p->probed_ms = now_ms;
	p->record_age_ms = result->record_age_ms;
}

/* ---- judging ---- */

/* -1: not known. That of a group which moves is some minutes old. */
static int64_t record_age_ms(const struct lag_progress *p, const struct lag_input *in)
{
	if (p->record_age_ms >= 0 && p->has_record && p->offset == in->offset)
		return p->record_age_ms + in->now_ms - p->probed_ms;
	return p->record_age_ms;
}

static enum lag_status judge_trend(const struct lag_progress *p, const struct lag_input *in, struct lag_verdict *v)
{
	if (!p->has_marks || p->latest.ms == p->older.ms || in->offset < p->offset)
		return LAG_BEHIND;
	v->span_ms = p->latest.ms - p->older.ms;
	v->consumed = p->latest.offset - p->older.offset;
	v->produced = p->latest.end - p->older.end;
	if ((double)v->consumed > (1 + TREND_MARGIN) * (double)v->produced) {
		double catch_up_ms = (double)v->lag * (double)v->span_ms / (double)(v->consumed - v->produced);

		if (v->still_ms > in->window_ms / 2)
			return LAG_BEHIND;
		v->catch_up_ms = catch_up_ms < (double)(INT64_MAX / 2) ? (int64_t)catch_up_ms : -1;
		return LAG_CATCHING_UP;
	}
	if (p->round_ms - p->behind_ms < in->window_ms || v->span_ms < in->window_ms / 2)
		return LAG_BEHIND;
	/* A consumer that delays each record on purpose has more lag when traffic rises, but not older records. */
	bool is_slower = (double)v->consumed < (1 - TREND_MARGIN) * (double)v->produced;
	bool is_later = (double)(p->latest.age_ms - p->older.age_ms) > TREND_MARGIN * (double)v->span_ms;

	return is_slower && is_later && v->still_ms < in->window_ms ? LAG_FALLING_BEHIND : LAG_BEHIND;
}

/* A job that has read everything and ended in order looks the same by its offsets, and must raise nothing. */
static bool has_lost_consumer(const struct lag_progress *p, const struct lag_input *in)
{
	int64_t round_ms = in->window_ms / LAG_ROUNDS_IN_WINDOW;

	if (!in->is_deserted || !p->has_record || in->now_ms - p->moved_ms < LOST_ROUNDS * round_ms)
		return false;
	/* Most clients do not say that they leave because they hang. But they have held a record without a commit. */
	return in->has_failed || p->held_for_ms >= 2 * round_ms || in->endings >= FRUITLESS_RUNS;
}

static enum lag_status judge_behind(const struct lag_progress *p, const struct lag_input *in, struct lag_verdict *v)
{
	const struct log_ends *ends = in->ends;
	bool is_still = p->offset == in->offset;

	v->still_ms = is_still ? in->now_ms - p->moved_ms : 0;
	/* It stays stuck while a consumer that crashes on the record is being restarted. */
	if (is_still && p->has_record && p->held_for_ms >= in->window_ms && in->now_ms - p->held_ms < in->window_ms)
		return LAG_STUCK;
	if (!in->has_consumer) {
		v->has_lost_consumer = is_still && has_lost_consumer(p, in);
		return LAG_NO_CONSUMER;
	}
	if (is_still && awaits_transaction(p, ends))
		return in->now_ms - ends->transaction.began_ms >= in->window_ms / 2 ? LAG_BLOCKED : LAG_BEHIND;
	return judge_trend(p, in, v);
}

static void judge_retention(const struct lag_progress *p, const struct lag_input *in, struct lag_verdict *v)
{
	const struct log_ends *ends = in->ends;
	int64_t age_ms = record_age_ms(p, in);

	if (ends->retention_ms < 0 && ends->retention_bytes < 0)
		return;
	if (p->offset == in->offset && p->deleted > 1) {	/* one may have been a transaction's marker */
		v->risk = RISK_DELETED;
		v->risk_amount = p->deleted;
		return;
	}
	if (v->lag == 0 || v->status == LAG_KEEPING_UP || v->status == LAG_CATCHING_UP ||
	    p->round_ms - p->behind_ms < in->window_ms)
		return;
	if (ends->retention_ms >= 0 && age_ms >= 0 && age_ms >= ends->retention_ms / 100 * RISK_PERCENT) {
		v->risk = RISK_AGE;
		v->risk_amount = ends->retention_ms > age_ms ? ends->retention_ms - age_ms : 0;
	} else if (ends->retention_bytes > 0 && ends->bytes >= 0 && ends->end > ends->start) {
		double unread_bytes = (double)ends->bytes * (double)v->lag / (double)(ends->end - ends->start);
		double percent = 100 * unread_bytes / (double)ends->retention_bytes;

		v->risk = percent >= RISK_PERCENT ? RISK_SIZE : RISK_NONE;
		v->risk_amount = percent < 100 ? (int64_t)percent : 100;
	}
}

struct lag_verdict lag_judge(const struct lag_progress *p, const struct lag_input *in)
{
	struct lag_verdict v = { .status = LAG_UNKNOWN, .next = in->offset, .lag_ms = -1, .catch_up_ms = -1 };
	const struct log_ends *ends = in->ends;
	bool is_bound;

	if (!ends || !ends->is_known || ends->previous_end < 0 || (!p && lag_is_behind(in)))
		return v;
	if (p && p->offset == in->offset)
		v.next = p->next;
	if (v.next < ends->start)
		v.next = ends->start;
	v.lag = ends->end > v.next ? ends->end - v.next : 0;
	v.lag_ms = log_ends_age_ms(ends, v.next, in->now_ms, &is_bound);
	v.status = in->has_consumer ? LAG_KEEPING_UP : LAG_NO_CONSUMER;
	if (!p)
		return v;
	if (v.next < ends->previous_end)
		v.status = judge_behind(p, in, &v);
	/* A record's timestamp is from its producer's clock, and counts only where the rounds do not reach. */
	if (is_bound && record_age_ms(p, in) > v.lag_ms)
		v.lag_ms = record_age_ms(p, in);
	judge_retention(p, in, &v);
	return v;
}

const char *lag_status_name(enum lag_status status)
{
	static const char *const names[] = {
		[LAG_UNKNOWN] = "unknown",
		[LAG_KEEPING_UP] = "keeping_up",
		[LAG_BEHIND] = "behind",
		[LAG_CATCHING_UP] = "catching_up",
		[LAG_FALLING_BEHIND] = "falling_behind",
		[LAG_STUCK] = "stuck",
		[LAG_BLOCKED] = "blocked",
		[LAG_NO_CONSUMER] = "no_consumer",
	};

	return names[status];
}
