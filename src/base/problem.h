/*
 * problem.h - the table of problems (proto/problems.def), and the board on which a process lists its current ones.
 *
 * Reports are level-triggered: whoever sees a problem reports it each time it looks, and a report that is not repeated
 * within its hold time lapses. Nothing needs to be withdrawn. broker/problems.h has the call for a broker's processes,
 * and quorum/node/problems.h that for a quorum node.
 *
 * A board has a fixed size and no pointers, and zeroed memory is an empty one. One thread writes it; any process may
 * read it meanwhile. It names at most PROBLEMS_NAMED_MAX subjects for a code, and of further ones it keeps only that
 * there are some. So a report may be made for each of 100,000 partitions, and no code can hide another.
 */
#ifndef BASE_PROBLEM_H
#define BASE_PROBLEM_H

#include "base/str.h"
#include "base/text.h"

#define PROBLEM_HOLD_MS 3000
#define PROBLEMS_NAMED_MAX 8
#define PROBLEM_BOARD_ENTRIES 32
#define PROBLEM_CODES_MAX 128
#define PROBLEM_NAME_BYTES 256
#define PROBLEM_DETAIL_BYTES 320

enum problem_code {
#define PROBLEM(id, code, severity, subject, summary, advice) PROBLEM_##id,
#include "proto/problems.def"
#undef PROBLEM
	PROBLEMS_N
};

enum problem_severity { SEVERITY_ERROR, SEVERITY_WARNING };

enum problem_subject {
	SUBJECT_CLUSTER, SUBJECT_BROKER, SUBJECT_QUORUM_NODE, SUBJECT_PARTITION, SUBJECT_TOPIC, SUBJECT_GROUP,
	SUBJECT_MIRROR,
	SUBJECT_FILE,
	SUBJECT_CERTIFICATE,
	SUBJECT_CLIENT,
};

struct problem_type {
	const char *code;
	enum problem_severity severity;
	enum problem_subject subject;
	const char *summary, *advice;
};

extern const struct problem_type problem_types[PROBLEMS_N];

struct problem {
	enum problem_code code;
	struct str name;		/* of the subject, if it has one */
	int32_t number;			/* of the subject, if it has one */
	const char *detail;		/* may be NULL. No secrets: whoever may describe the cluster sees it */
	uint32_t hold_ms;		/* 0: PROBLEM_HOLD_MS */
};

struct problem_period {
	int64_t since_ms;		/* wall clock */
	uint64_t until_us;		/* monotonic */
};

struct problem_entry {
	struct problem_period period;
	uint32_t code;
	int32_t number;
	char name[PROBLEM_NAME_BYTES], detail[PROBLEM_DETAIL_BYTES];
};

struct problem_board {
	_Atomic uint32_t codes;		/* PROBLEMS_N of the writer, which may be of another release than the reader */
	_Atomic uint32_t used;		/* entries that were ever written */
	struct {
		_Atomic int64_t since_ms;
		_Atomic uint64_t until_us;
	} unnamed[PROBLEM_CODES_MAX];
	struct {
		_Atomic uint32_t version;	/* odd while it is written */
		struct problem_entry entry;
	} slots[PROBLEM_BOARD_ENTRIES];
};

/* The same code, name and number as in a report that has not lapsed: that one is extended, and gets the new detail. */
void problem_board_report(struct problem_board *board, const struct problem *problem, uint64_t now_us, int64_t wall_ms);
/* Ends a report before it lapses. Only code, name and number count. */
void problem_board_withdraw(struct problem_board *board, const struct problem *problem);
void problem_board_clear(struct problem_board *board);

/* is_named false: it stands for the subjects that found no room, and has only a code. */
typedef void problem_visitor(void *user, const struct problem *problem, int64_t since_ms, bool is_named);
void problem_board_visit(const struct problem_board *board, uint64_t now_us, problem_visitor *visit, void *user);

#define PROBLEM_PAUSE_MS 360000		/* Kubernetes restarts a failing container only every five minutes */

struct problem_recurrence {		/* of an event that is a problem if it keeps happening; zero: it never has */
	uint64_t first_ms, last_ms;
	uint32_t times, longest_pause_ms;
};

/*
 * Counts the event. It keeps happening once it has come three times over a minute, or over a tenth of a shorter
 * group.stall.warning.ms. A pause above pause_ms starts the count again. Returns the hold time of a report that is
 * due now, or else 0.
 */
uint32_t problem_recur(struct problem_recurrence *r, uint64_t now_ms, uint32_t pause_ms, int64_t window_ms);

/* Appends a summary or an advice with its placeholders filled in. */
void problem_format(struct text *out, const char *pattern, const struct problem *problem, int32_t self);
const char *problem_severity_name(enum problem_severity severity);
const char *problem_subject_name(enum problem_subject subject);

#endif
