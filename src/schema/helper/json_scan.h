/*
 * json_scan.h - checks that a text is JSON, and lists its values.
 *
 * A tree costs several allocations for each value, which is most of the time that a small record takes. A scan makes
 * one flat array, whose nodes point into the text and are in its order. The nodes inside an array or an object follow
 * it, and a member is two nodes: its name and its value.
 *
 * It takes what jansson takes: strings must be UTF-8 without half a surrogate pair, and a name cannot have U+0000.
 * Numbers may have any size, and names may be repeated.
 */
#ifndef SCHEMA_HELPER_JSON_SCAN_H
#define SCHEMA_HELPER_JSON_SCAN_H

#include "base/buf.h"

#define JSON_SCAN_DEPTH_MAX 2048

struct json_node {
	const char *text;		/* as it is written; the first character tells its type */
	uint32_t len;
	uint32_t nodes;			/* itself and all inside it */
};

struct json_nodes {			/* starts zeroed; mem_free() releases v */
	struct json_node *v;
	size_t n, capacity;
};

struct json_chars {
	const char *p;			/* without a final 0 */
	size_t len;
};

/*
 * Replaces the nodes; the first is the whole value. Appends the text without the white space between its tokens to
 * `compact`, or a part of it if it is not JSON. Either may be NULL.
 */
bool json_scan(const char *text, size_t len, struct json_nodes *ret, struct buf *compact);
/* What a string stands for, which may be in `scratch`. Any other value gives its text. */
struct json_chars json_node_read(const struct json_node *node, struct buf *scratch);

/* The node after this one and all inside it. */
static inline const struct json_node *json_node_skip(const struct json_node *node)
{
	return node + node->nodes;
}

/* NOLINTBEGIN(bugprone-macro-parentheses): these arguments are declared, where g++ warns of parentheses */
#define json_node_each_element(array, element) \
	for (const struct json_node *element = (array) + 1; (element) < json_node_skip(array); \
	     (element) = json_node_skip(element))
/* A member's value is name + 1. */
#define json_node_each_name(object, name) \
	for (const struct json_node *name = (object) + 1; (name) < json_node_skip(object); \
	     (name) = json_node_skip((name) + 1))
/* NOLINTEND(bugprone-macro-parentheses) */

#endif
