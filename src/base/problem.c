/* problem.c - see problem.h. */
#include "base/problem.h"

#include <stdatomic.h>

#include "base/minmax.h"

#define READ_TRIES 1000			/* a writer that died in an entry never finishes it */
#define RECURRENCES_MIN 3
#define RECURRENCE_MIN_MS 5000
#define RECURRENCE_MAX_MS 60000

_Static_assert(PROBLEMS_N <= PROBLEM_CODES_MAX, "a board has a cell for every code");

const struct problem_type problem_types[PROBLEMS_N] = {
#define PROBLEM(id, code, severity, subject, summary, advice) \
	{ code, SEVERITY_##severity, SUBJECT_##subject, summary, advice },
#include "proto/problems.def"
#undef PROBLEM
};

static struct str stored_name(const struct problem *problem)
{
	int32_t len = problem->name.len < PROBLEM_NAME_BYTES ? problem->name.len : PROBLEM_NAME_BYTES - 1;

	return len > 0 ? (struct str){ problem->name.p, len } : STR("");
}

static bool is_about(const struct problem_entry *entry, const struct problem *problem)
{
	return entry->code == problem->code && entry->number == problem->number &&
	       str_is(stored_name(problem), entry->name);
}

static void write_entry(struct problem_board *board, uint32_t slot, const struct problem *problem,
			struct problem_period period)
{
	struct problem_entry *entry = &board->slots[slot].entry;
	uint32_t version = atomic_load(&board->slots[slot].version) | 1;

	atomic_store(&board->slots[slot].version, version);
	atomic_thread_fence(memory_order_release);
	struct text name = text_open(entry->name, sizeof entry->name);
	struct text detail = text_open(entry->detail, sizeof entry->detail);

	entry->period = period;
	entry->code = problem->code;
	entry->number = problem->number;
	text_str(&name, stored_name(problem));
	text_add(&detail, problem->detail ? problem->detail : "");
	atomic_store(&board->slots[slot].version, version + 1);
}

void problem_board_report(struct problem_board *board, const struct problem *problem, uint64_t now_us, int64_t wall_ms)
{
	uint64_t until_us = now_us + (problem->hold_ms ? problem->hold_ms : PROBLEM_HOLD_MS) * UINT64_C(1000);
	uint32_t used = atomic_load(&board->used), vacant = used, named = 0;

	atomic_store_explicit(&board->codes, PROBLEMS_N, memory_order_relaxed);
	for (uint32_t slot = 0; slot < used; slot++) {
		const struct problem_entry *entry = &board->slots[slot].entry;

		if (entry->period.until_us <= now_us) {
			vacant = min(vacant, slot);
		} else if (is_about(entry, problem)) {
			write_entry(board, slot, problem, (struct problem_period){ entry->period.since_ms, until_us });
			return;
		} else {
			named += entry->code == problem->code;
		}
	}
	if (vacant < PROBLEM_BOARD_ENTRIES && named < PROBLEMS_NAMED_MAX) {
		write_entry(board, vacant, problem, (struct problem_period){ wall_ms, until_us });
		atomic_store(&board->used, vacant < used ? used : vacant + 1);
		return;
	}
	uint64_t unnamed_until_us = atomic_load(&board->unnamed[problem->code].until_us);

	if (unnamed_until_us <= now_us)
		atomic_store(&board->unnamed[problem->code].since_ms, wall_ms);
	if (unnamed_until_us < until_us)
		atomic_store_explicit(&board->unnamed[problem->code].until_us, until_us, memory_order_release);
}

void problem_board_withdraw(struct problem_board *board, const struct problem *problem)
{
	for (uint32_t slot = 0, used = atomic_load(&board->used); slot < used; slot++)
		if (board->slots[slot].entry.period.until_us != 0 && is_about(&board->slots[slot].entry, problem))
			write_entry(board, slot, problem, (struct problem_period){ 0, 0 });
}

void problem_board_clear(struct problem_board *board)
{
	atomic_store(&board->used, 0);
	for (int code = 0; code < PROBLEM_CODES_MAX; code++)
		atomic_store(&board->unnamed[code].until_us, 0);
}

static bool read_entry(const struct problem_board *board, uint32_t slot, struct problem_entry *ret)
{
	for (int i = 0; i < READ_TRIES; i++) {
		uint32_t version = atomic_load(&board->slots[slot].version);

		memcpy(ret, &board->slots[slot].entry, sizeof *ret);
		atomic_thread_fence(memory_order_acquire);
		ret->name[sizeof ret->name - 1] = ret->detail[sizeof ret->detail - 1] = 0;
		if (version % 2 == 0 && version == atomic_load(&board->slots[slot].version))
			return ret->code < PROBLEMS_N;
	}
	return false;
}

void problem_board_visit(const struct problem_board *board, uint64_t now_us, problem_visitor *visit, void *user)
{
	uint32_t used = atomic_load(&board->used);
	struct problem_entry entry;

	if (atomic_load(&board->codes) != PROBLEMS_N)
		return;
	for (uint32_t slot = 0; slot < used && slot < PROBLEM_BOARD_ENTRIES; slot++)
		if (read_entry(board, slot, &entry) && entry.period.until_us > now_us)
			visit(user, &(struct problem){ entry.code, str_of(entry.name), entry.number, entry.detail, 0 },
			      entry.period.since_ms, true);
	for (enum problem_code code = 0; code < PROBLEMS_N; code++)
		if (atomic_load(&board->unnamed[code].until_us) > now_us)
			visit(user, &(struct problem){ .code = code }, atomic_load(&board->unnamed[code].since_ms),
			      false);
}

uint32_t problem_recur(struct problem_recurrence *r, uint64_t now_ms, uint32_t pause_ms, int64_t window_ms)
{
	uint32_t period_ms = (uint32_t)clamp(window_ms / 10, RECURRENCE_MIN_MS, RECURRENCE_MAX_MS);

	if (r->times == 0 || now_ms - r->last_ms > pause_ms)
		*r = (struct problem_recurrence){ .first_ms = now_ms, .last_ms = now_ms, .times = 1 };
	/* One mishap refuses all the requests that are in flight, so it counts once in a second. */
	if (now_ms - r->last_ms < 1000)
		return 0;
	r->longest_pause_ms = max(r->longest_pause_ms, (uint32_t)(now_ms - r->last_ms));
	r->last_ms = now_ms;
	r->times += r->times < RECURRENCES_MIN;
	if (window_ms == 0 || r->times < RECURRENCES_MIN || now_ms - r->first_ms < period_ms)
		return 0;
	return max(period_ms, min(2 * r->longest_pause_ms, pause_ms));
}

static bool skip_word(const char **at, const char *word)
{
	if (strncmp(*at, word, strlen(word)) != 0)
		return false;
	*at += strlen(word);
	return true;
}

void problem_format(struct text *out, const char *pattern, const struct problem *problem, int32_t self)
{
	for (const char *at = pattern; *at;)
		if (skip_word(&at, "{name}"))
			text_str(out, stored_name(problem));
		else if (skip_word(&at, "{number}"))
			text_i64(out, problem->number);
		else if (skip_word(&at, "{self}"))
			text_i64(out, self);
		else if (skip_word(&at, "{detail}"))
			text_add(out, problem->detail ? problem->detail : "");
		else
			text_put(out, at++, 1);
}

const char *problem_severity_name(enum problem_severity severity)
{
	return severity == SEVERITY_WARNING ? "warning" : "error";
}

const char *problem_subject_name(enum problem_subject subject)
{
	static const char *const names[] = {
		[SUBJECT_CLUSTER] = "cluster",
		[SUBJECT_BROKER] = "broker",
		[SUBJECT_QUORUM_NODE] = "quorum_node",
		[SUBJECT_PARTITION] = "partition",
		[SUBJECT_TOPIC] = "topic",
		[SUBJECT_GROUP] = "group",
		[SUBJECT_MIRROR] = "mirror",
		[SUBJECT_FILE] = "file",
		[SUBJECT_CERTIFICATE] = "certificate",
		[SUBJECT_CLIENT] = "client",
	};

	return names[subject];
}
