/* inventory.c - keeps the items of an inventory, and decides which of them are settled. See inventory.h. */
#include "broker/mirror/check/inventory.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/minmax.h"
#include "base/strings.h"
#include "wire/kafka_error.h"
#include "wire/topic_name.h"

#define STATES ITEM_PENDING		/* a pending item is kept as equal or as different */
#define LISTED_MAX 10000		/* of one state; all are counted */
#define ACCEPTED_MAX 1000		/* entries of a request, and of a definition */
#define ACCEPTED_BYTES_MAX (64 << 10)	/* of a definition */

typedef struct check_mirror_response_item listed_item;

struct inventory {
	listed_item *listed[STATES];	/* NULL until there is one */
	int32_t listed_n[STATES];
	int32_t counts[ITEM_KINDS][STATES];
	int32_t unsettled;
	bool is_closed[ITEM_KINDS];
	struct str doubts[ITEM_KINDS];	/* empty: none */
	struct str swept[ACCEPTED_MAX];	/* the entries of the items that only accepts_all has accepted */
	int32_t swept_n;
};

static struct inventory *inventory_of(struct task *t)
{
	if (!t->check.inventory)
		t->check.inventory = task_alloc(t, 1, sizeof *t->check.inventory);
	return t->check.inventory;
}

enum item_kind inventory_topic_kind(struct str source_name)
{
	return str_is(source_name, TOPIC_SCHEMAS) ? ITEM_SCHEMAS : ITEM_TOPIC;
}

/* ---- acceptance ---- */

static bool is_of_known_kind(struct str entry)
{
	struct str kind = str_next_field(&entry, ':');

	for (enum item_kind i = 0; i < ITEM_KINDS; i++)
		if (str_is(kind, finding_kind_name(i)))
			return true;
	return false;
}

void inventory_accept(struct task *t, const struct str *entries, int32_t n)
{
	if (n > ACCEPTED_MAX)
		task_fail(t, KAFKA_INVALID_REQUEST,
			  "At most %d items can be accepted by name. Accept their whole kind.", ACCEPTED_MAX);
	for (int32_t i = 0; i < n && t->error == KAFKA_NONE; i++)
		if (!is_of_known_kind(entries[i]))
			task_fail(t, KAFKA_INVALID_REQUEST,
				  "'%.*s' cannot be accepted. Name an item as KIND:NAME, such as group:billing, or a "
				  "whole kind, such as topic_setting.",
				  SHOWN(entries[i]));
	t->check.accepted = entries;
	t->check.accepted_n = n;
}

/* "group:" with a name that a script has left empty must not stand for all groups. */
static bool names_item(const struct str *entries, int32_t n, enum item_kind kind, struct str name)
{
	for (int32_t i = 0; i < n; i++) {
		struct str rest = entries[i];

		if (!str_skip_prefix(&rest, finding_kind_name(kind)))
			continue;
		if (rest.len == 0 || (str_skip_prefix(&rest, ":") && str_eq(rest, name)))
			return true;
	}
	return false;
}

bool inventory_is_named(const struct task *t, enum item_kind kind, struct str name)
{
	const struct mirror_definition *stored = &t->definition->stored;

	if (names_item(t->check.accepted, t->check.accepted_n, kind, name))
		return true;

	/* Whoever has given up a promotion is asked again, since the applications have run on. */
	return stored->promotion_end == PROMOTION_NOT_ENDED &&
	       names_item(stored->accepted, stored->accepted_n, kind, name);
}

static bool accept_item(struct task *t, enum item_kind kind, struct str name)
{
	struct inventory *inventory = inventory_of(t);

	mirror_beat(t->process);
	if (inventory_is_named(t, kind, name))
		return true;

	/* Records of a mirrored topic are given up only by name. */
	if (!t->check.accepts_all || kind == ITEM_PARTITION)
		return false;
	if (inventory->swept_n < ACCEPTED_MAX)
		inventory->swept[inventory->swept_n++] =
			task_text(t, "%s:%.*s", finding_kind_name(kind), name.len, name.p);
	return true;
}

struct entry_list {
	struct str *v;
	int32_t n, bytes;
};

static void add_entries(struct entry_list *list, const struct str *entries, int32_t n)
{
	for (int32_t i = 0; i < n && list->n < ACCEPTED_MAX; i++) {
		int32_t at = 0;

		while (at < list->n && !str_eq(list->v[at], entries[i]))
			at++;
		if (at < list->n || list->bytes + entries[i].len > ACCEPTED_BYTES_MAX)
			continue;
		list->v[list->n++] = entries[i];
		list->bytes += entries[i].len;
	}
}

struct str *inventory_list_accepted(struct task *t, int32_t *ret_n)
{
	const struct mirror_definition *stored = &t->definition->stored;
	struct entry_list list = { .v = task_alloc(t, ACCEPTED_MAX, sizeof *list.v) };

	add_entries(&list, t->check.accepted, t->check.accepted_n);
	add_entries(&list, inventory_of(t)->swept, inventory_of(t)->swept_n);
	if (stored->promotion_end == PROMOTION_NOT_ENDED)
		add_entries(&list, stored->accepted, stored->accepted_n);
	*ret_n = list.n;
	return list.v;
}

/* ---- items ---- */

struct item {
	enum item_kind kind;
	enum item_state state;
	struct str name;
	const struct task_topic *topic;	/* of a partition */
	char text[MIRROR_TEXT_BYTES];
};

static void resolve_pending(const struct task *t, struct item *item)
{
	if (definition_follows_source(t->definition)) {
		item->state = ITEM_EQUAL;
		return;
	}
	size_t len = strlen(item->text);

	item->state = ITEM_DIFFERENT;
	(void)snprintf(item->text + len, sizeof item->text - len, " %s",
		       t->definition->stored.state == MIRROR_ACTIVE ? "The mirror is paused." :
								      "A promoted mirror copies nothing more.");
}

static enum finding_severity judge_severity(struct task *t, const struct item *item)
{
	if (item->topic && item->topic->state != MIRROR_TOPIC_PROMOTED)
		return SEVERITY_OBSTACLE;
	if (accept_item(t, item->kind, item->name))
		return SEVERITY_ACCEPTED;
	if (item->state == ITEM_UNKNOWN)
		return SEVERITY_UNKNOWN;
	if (!item->topic)
		return SEVERITY_DIFFERENT;
	t->check.has_left_behind |= !item->topic->record.is_forced;
	return SEVERITY_LOSS;
}

static void list_item(struct task *t, const struct item *item)
{
	static const char *const fates[STATES] = { "unknown", "not_carried_over", "left_out", "copied" };
	struct inventory *inventory = inventory_of(t);

	if (!inventory->listed[item->state])
		inventory->listed[item->state] = task_alloc(t, LISTED_MAX, sizeof(listed_item));
	if (inventory->listed_n[item->state] == LISTED_MAX)
		return;
	inventory->listed[item->state][inventory->listed_n[item->state]++] = (listed_item){
		.kind = str_of(finding_kind_name(item->kind)),
		.name = task_copy(t, item->name),
		.fate = str_of(fates[item->state]),
		.message = task_copy(t, str_of(item->text)),
	};
}

static void add_item(struct task *t, struct item *item)
{
	if (!t->check.is_running)
		return;
	struct inventory *inventory = inventory_of(t);

	if (item->name.len < 0)
		item->name = STR("");
	item->name.len = min(item->name.len, ITEM_NAME_MAX);
	if (item->state == ITEM_PENDING)
		resolve_pending(t, item);
	inventory->counts[item->kind][item->state]++;
	if (t->check.lists_items)
		list_item(t, item);
	if (item->state == ITEM_EQUAL || item->state == ITEM_EXCLUDED)
		return;
	enum finding_severity severity = judge_severity(t, item);

	inventory->unsettled += severity != SEVERITY_ACCEPTED;
	finding_add(t, severity, item->kind, item->name, "%s", item->text);
}

void inventory_add(struct task *t, enum item_kind kind, enum item_state state, struct str name, const char *format, ...)
{
	struct item item = { .kind = kind, .state = state, .name = name };
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(item.text, sizeof item.text, format, arguments);
	va_end(arguments);
	add_item(t, &item);
}

void inventory_add_partition(struct task *t, const struct task_topic *topic, enum item_state state, const char *format,
			     ...)
{
	struct item item = { .kind = ITEM_PARTITION, .state = state, .name = topic->name, .topic = topic };
	va_list arguments;

	va_start(arguments, format);
	(void)vsnprintf(item.text, sizeof item.text, format, arguments);
	va_end(arguments);
	add_item(t, &item);
}

/* ---- completeness ---- */

void inventory_close(struct task *t, enum item_kind kind)
{
	if (t->check.is_running)
		inventory_of(t)->is_closed[kind] = true;
}

void inventory_doubt(struct task *t, enum item_kind kind, const char *format, ...)
{
	char text[MIRROR_TEXT_BYTES];
	va_list arguments;

	if (!t->check.is_running || inventory_of(t)->doubts[kind].len > 0)
		return;
	va_start(arguments, format);
	(void)vsnprintf(text, sizeof text, format, arguments);
	va_end(arguments);
	inventory_of(t)->doubts[kind] = task_copy(t, str_of(text));
}

/* Partitions and schemas are found through the topics, and passwords through the users. */
static bool has_own_list(enum item_kind kind)
{
	return kind != ITEM_COMPLETENESS && kind != ITEM_PARTITION && kind != ITEM_SCHEMAS && kind != ITEM_PASSWORD;
}

void inventory_finish(struct task *t)
{
	const struct inventory *inventory = inventory_of(t);

	for (enum item_kind kind = 0; kind < ITEM_KINDS; kind++) {
		struct str name = str_of(finding_kind_name(kind));

		if (!has_own_list(kind))
			continue;
		if (inventory->doubts[kind].len > 0)
			inventory_add(t, ITEM_COMPLETENESS, ITEM_UNKNOWN, name, "%s", inventory->doubts[kind].p);
		else if (!inventory->is_closed[kind])
			inventory_add(t, ITEM_COMPLETENESS, ITEM_UNKNOWN, name,
				      "The items of this kind could not be listed. Try again.");
		else
			inventory_add(t, ITEM_COMPLETENESS, ITEM_EQUAL, name, "All items of this kind were listed.");
	}
}

/* ---- results ---- */

int32_t inventory_count_unsettled(struct task *t)
{
	return inventory_of(t)->unsettled;
}

void inventory_describe(struct task *t, struct check_mirror_response *ret)
{
	const struct inventory *inventory = inventory_of(t);
	size_t listed = 0;

	ret->unsettled = inventory->unsettled;
	ret->totals = task_alloc(t, ITEM_KINDS, sizeof *ret->totals);
	for (enum item_kind kind = 0; kind < ITEM_KINDS; kind++)
		ret->totals[ret->totals_n++] = (struct check_mirror_response_total){
			.kind = str_of(finding_kind_name(kind)),
			.copied = inventory->counts[kind][ITEM_EQUAL],
			.left_out = inventory->counts[kind][ITEM_EXCLUDED],
			.not_carried_over = inventory->counts[kind][ITEM_DIFFERENT],
			.unknown = inventory->counts[kind][ITEM_UNKNOWN],
		};
	for (enum item_state state = 0; state < STATES; state++)
		listed += (size_t)inventory->listed_n[state];
	ret->items = task_alloc(t, listed, sizeof *ret->items);
	for (enum item_state state = 0; state < STATES; state++)
		for (int32_t i = 0; i < inventory->listed_n[state]; i++)
			ret->items[ret->items_n++] = inventory->listed[state][i];
}
