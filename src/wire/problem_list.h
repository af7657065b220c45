/*
 * problem_list.h - a list of problems in the form in which they are sent and shown.
 *
 * Errors come first, then the cluster's warnings, then those about applications. Otherwise the order is that of
 * proto/problems.def. A problem that several nodes report in the same words is listed once, and so is one that any node
 * would see.
 * After PROBLEMS_LISTED_MAX subjects of a code, one more entry stands for the rest.
 */
#ifndef WIRE_PROBLEM_LIST_H
#define WIRE_PROBLEM_LIST_H

#include "base/buf.h"
#include "base/mem.h"
#include "base/problem.h"
#include "wire/health_gen.h"

#define PROBLEMS_LISTED_MAX 20

typedef struct describe_problems_response_problem listed_problem;

struct problem_list {
	listed_problem *v;		/* its strings are the list's, end with a 0, and are valid UTF-8 */
	int32_t n, errors;
	struct arena arena;
};

/* Zeroed memory is an empty list too. */
void problem_list_init(struct problem_list *list);
void problem_list_release(struct problem_list *list);

/* reporter and since_ms may be -1. */
void problem_list_add(struct problem_list *list, const struct problem *problem, int32_t reporter, int64_t since_ms);
void problem_list_add_board(struct problem_list *list, const struct problem_board *board, int32_t reporter,
			    uint64_t now_us);
void problem_list_merge(struct problem_list *list, const struct describe_problems_response *response);

/* The entry about the same thing, perhaps in other words; or NULL. */
listed_problem *problem_list_find(const struct problem_list *list, const listed_problem *problem);

/* As a DescribeProblems response, with as many problems as fit. The caller releases *ret. */
void problem_list_encode(const struct problem_list *list, size_t bytes_max, struct buf *ret);
/* Merges what problem_list_encode() made. Anything else is ignored. */
void problem_list_decode(struct problem_list *list, struct bytes encoded);

/* Whether an application's owner has to act, and not the cluster's. The console's cluster.js has the same rule. */
bool problem_is_of_application(const listed_problem *problem);

static inline bool problem_is_error(const listed_problem *problem)
{
	return !str_is(problem->severity, problem_severity_name(SEVERITY_WARNING));
}

#endif
