/* filter_in.h - a parsed filter: what filter_parse.c makes and filter.c applies. */
#ifndef SCHEMA_FILTER_IN_H
#define SCHEMA_FILTER_IN_H

#include "base/mem.h"
#include "schema/decimal.h"
#include "schema/filter.h"

enum filter_root { ROOT_KEY, ROOT_VALUE, ROOT_HEADERS };

enum filter_operator {
	IS_PRESENT,
	IS_EQUAL,
	IS_UNEQUAL,
	IS_LESS,
	IS_AT_MOST,
	IS_GREATER,
	IS_AT_LEAST,
	CONTAINS,
};

#define STEP_ANY (-1)

struct filter_step {
	struct str name;		/* null: an element of an array */
	int64_t index;			/* or STEP_ANY, which also takes every member of an object */
};

struct filter_comparison {
	enum filter_root root;
	struct filter_step steps[FILTER_DEPTH_MAX];	/* the first step of a header is its name */
	int steps_n;
	enum filter_operator op;
	struct str literal;		/* without quotation marks and escapes; null for null */
	bool is_number;
	struct decimal number;
};

enum filter_kind { NODE_COMPARISON, NODE_NOT, NODE_AND, NODE_OR };

struct filter_node {
	enum filter_kind kind;
	const struct filter_node *left, *right;
	struct filter_comparison comparison;
};

struct filter {
	struct filter_node nodes[FILTER_PARTS_MAX];
	int nodes_n;
	const struct filter_node *top;
	char text[FILTER_BYTES_MAX];	/* what names and literals point into */
	struct buf scratch, guessed;
};

#endif
