/* filter.c - applies a filter to a record; see filter.h. The recursion is bounded by the limits of a filter. */
#include "schema/filter_in.h"
#include "schema/json_text.h"

struct subject {
	const struct batch_record *record;
	struct field *key, *value;
};

static bool reads(const struct filter *filter, enum filter_root root)
{
	for (int i = 0; i < filter->nodes_n; i++)
		if (filter->nodes[i].kind == NODE_COMPARISON && filter->nodes[i].comparison.root == root)
			return true;
	return false;
}

bool filter_reads_key(const struct filter *filter)
{
	return reads(filter, ROOT_KEY);
}

bool filter_reads_value(const struct filter *filter)
{
	return reads(filter, ROOT_VALUE);
}

/* ---- one value ---- */

static bool fits_order(enum filter_operator op, int order)
{
	switch (op) {
	case IS_EQUAL:
		return order == 0;
	case IS_UNEQUAL:
		return order != 0;
	case IS_LESS:
		return order < 0;
	case IS_AT_MOST:
		return order <= 0;
	case IS_GREATER:
		return order > 0;
	case IS_AT_LEAST:
		return order >= 0;
	default:
		return false;
	}
}

static bool has_text(struct str text, struct str part)
{
	return part.len == 0 || (text.len > 0 && memmem(text.p, (size_t)text.len, part.p, (size_t)part.len));
}

static bool is_string(struct str text)
{
	struct str rest = text;

	return text.len >= 2 && text.p[0] == '"' && text.p[text.len - 1] == '"' &&
	       json_text_take_token(&rest).len == text.len;
}

/* Protobuf's int64, Avro's decimals and all headers are text, so text that is a number compares as one. */
static bool compare(struct filter *filter, const struct filter_comparison *c, struct str value)
{
	bool is_null = value.len < 0 || str_is(value, "null"), is_quoted = is_string(value);
	struct decimal number;

	if (c->op == IS_PRESENT)
		return !is_null;
	if (is_null || c->literal.len < 0)
		return c->op == (is_null == (c->literal.len < 0) ? IS_EQUAL : IS_UNEQUAL);
	if (is_quoted)
		value = json_text_unquote(value, &filter->scratch);
	if (c->op == CONTAINS && has_text(value, c->literal))
		return true;
	if (c->op == CONTAINS)
		return !is_quoted && json_text_unescape(value, &filter->scratch) &&
		       has_text(str_of_bytes(bytes_of_buf(&filter->scratch)), c->literal);
	if (!c->is_number)
		return fits_order(c->op, str_cmp(value, c->literal));
	if (!decimal_parse(value, &number))
		return c->op == IS_UNEQUAL;
	return fits_order(c->op, decimal_compare(&number, &c->number));
}

/* ---- paths ---- */

static bool is_taken(struct filter *filter, const struct filter_step *step, struct str name, int64_t index)
{
	if (step->name.len >= 0)
		return is_string(name) && str_eq(json_text_unquote(name, &filter->scratch), step->name);
	return step->index == STEP_ANY || (name.len < 0 && step->index == index);
}

/* NOLINTBEGIN(misc-no-recursion) */

/* Whether any of the values that the steps from `first` on lead to passes the comparison. */
static bool follow(struct filter *filter, const struct filter_comparison *c, int first, struct str text)
{
	if (first == c->steps_n)
		return compare(filter, c, text);
	const struct str opening = json_text_take_token(&text);
	bool is_object = str_is(opening, "{");

	if (!is_object && !str_is(opening, "["))
		return false;
	for (int64_t index = 0;; index++) {
		const struct str name = is_object ? json_text_take_token(&text) : STR_NULL;

		if (is_object && !str_is(json_text_take_token(&text), ":"))
			return false;
		const struct str value = json_text_take_value(&text);

		if (value.len == 0 || str_is(value, "]"))
			return false;
		if (is_taken(filter, &c->steps[first], name, index) && follow(filter, c, first + 1, value))
			return true;
		if (!str_is(json_text_take_token(&text), ","))
			return false;
	}
}

static bool follow_headers(struct filter *filter, const struct filter_comparison *c, struct batch_record record)
{
	struct batch_header header;

	while (batch_header_next(&record, &header) == OK)
		if (str_eq(header.key, c->steps[0].name) && follow(filter, c, 1, str_of_bytes(header.value)))
			return true;
	return false;
}

static enum filter_verdict follow_field(struct filter *filter, const struct filter_comparison *c, struct field *field)
{
	struct bytes text = field_get_text(field);
	enum primitive guess = field->state == FIELD_PLAIN ? primitive_guess(text) : PRIMITIVE_NONE;
	char why[SCHEMA_WHY_BYTES];

	if (field_find_obstacle(field))
		return FILTER_UNKNOWN;
	buf_reset(&filter->guessed);
	if (guess != PRIMITIVE_NONE && primitive_decode(guess, text, &filter->guessed, why))
		text = bytes_of_buf(&filter->guessed);
	return follow(filter, c, 0, str_of_bytes(text)) ? FILTER_ACCEPTED : FILTER_REJECTED;
}

static enum filter_verdict judge(struct filter *filter, const struct filter_node *node, const struct subject *subject)
{
	const struct filter_comparison *c = &node->comparison;

	if (node->kind == NODE_COMPARISON && c->root == ROOT_HEADERS)
		return follow_headers(filter, c, *subject->record) ? FILTER_ACCEPTED : FILTER_REJECTED;
	if (node->kind == NODE_COMPARISON)
		return follow_field(filter, c, c->root == ROOT_KEY ? subject->key : subject->value);
	enum filter_verdict left = judge(filter, node->left, subject);

	if (node->kind == NODE_NOT)
		return (enum filter_verdict)(FILTER_ACCEPTED - left);
	enum filter_verdict decisive = node->kind == NODE_AND ? FILTER_REJECTED : FILTER_ACCEPTED;

	if (left == decisive)
		return left;
	enum filter_verdict right = judge(filter, node->right, subject);

	return right == decisive || left != FILTER_UNKNOWN ? right : FILTER_UNKNOWN;
}

/* NOLINTEND(misc-no-recursion) */

enum filter_verdict filter_apply(struct filter *filter, const struct batch_record *record, struct field *key,
				 struct field *value)
{
	return judge(filter, filter->top, &(struct subject){ record, key, value });
}
