/* restore_operations.c - see restore_operations.h. */
#include "meta/restore_operations.h"

#include "base/mem.h"
#include "base/minmax.h"
#include "base/mutant.h"
#include "base/text.h"
#include "base/vector.h"
#include "meta/clock.h"

#define DOWNLOAD_MS 86400000		/* longer than a restore is expected to run */

struct meta_operations {
	struct meta_operation **v;	/* few, and in no order */
	uint32_t n;
};

const char *restore_state_name(const struct restore_operation *op)
{
	if (op->stage == STAGE_DONE)
		return "done";
	if (op->stage == STAGE_CANCELLED)
		return "cancelled";
	if (!restore_is_running(op))
		return "failed";
	return op->error.len > 0 ? "retrying" : "running";
}

/*
 * An outage of all replicas lifts a topic's epoch to the clock's seconds. If that happens during a take-back, and
 * overtakes the restored topic's epoch, the take-back fails. So restored topics begin well ahead of the clock.
 */
int32_t meta_restored_epoch(int32_t base_epoch, int64_t now_ms)
{
	return meta_lift_epoch(clamp(base_epoch, 0, INT32_MAX / 2), now_ms + DOWNLOAD_MS) + RESTORE_EPOCH_MARGIN;
}

bool restore_decode_operation(struct bytes message, struct restore_operation *ret)
{
	struct arena arena;

	arena_init(&arena, 256, 256);	/* it has no array */
	bool is_valid = message.len > 0 &&
			wire_decode(&wire_restore_operation, 0, message.p, (size_t)message.len, &arena, ret) == OK;

	arena_release(&arena);
	return is_valid && ret->topic.len <= META_NAME_MAX && ret->name.len <= META_NAME_MAX &&
	       ret->kept_name.len <= META_NAME_MAX;
}

struct str meta_operation_path(struct str name, char room[META_PATH_MAX])
{
	struct text t = text_open(room, META_PATH_MAX);

	text_add(&t, META_OPERATIONS_PATH "/");
	text_str(&t, name.len > 0 ? name : STR("@cluster"));
	return (struct str){ t.p, (int32_t)t.len };
}

const struct meta_operation *meta_operation_at(const struct meta *m, uint32_t i)
{
	return m->operations && i < m->operations->n ? m->operations->v[i] : NULL;
}

const struct meta_operation *meta_operation_by_name(const struct meta *m, struct str name)
{
	const struct meta_operation *node;

	for (uint32_t i = 0; (node = meta_operation_at(m, i)) != NULL; i++)
		if (str_eq(node->op.name, name))
			break;
	return node;
}

const struct meta_operation *meta_operation_by_id(const struct meta *m, const struct uuid *id)
{
	const struct meta_operation *node;

	for (uint32_t i = 0; (node = meta_operation_at(m, i)) != NULL; i++)
		if (uuid_eq(&node->op.id, id))
			break;
	return node;
}

const struct meta_operation *meta_operation_reserving(const struct meta *m, struct str name)
{
	const struct meta_operation *node;

	if (name.len <= 0)
		return NULL;
	for (uint32_t i = 0; (node = meta_operation_at(m, i)) != NULL; i++)
		if (restore_is_running(&node->op) && (str_eq(node->op.name, name) || str_eq(node->op.kept_name, name)))
			break;
	return node;
}

bool meta_operation_is_closing(const struct meta *m, const struct meta_topic *t)
{
	const struct meta_operation *node = meta_operation_by_name(m, str_of(t->name));

	return node && restore_is_running(&node->op) && node->op.is_closing && uuid_eq(&node->op.former_id, &t->id);
}

static bool reads_topic(const struct restore_operation *op, const struct backup_topic *topic)
{
	if (!restore_is_running(op))
		return false;
	return str_eq(op->topic, topic->name) || uuid_eq(&op->source_topic_id, &topic->id);
}

const struct meta_operation *meta_operation_reading(const struct meta *m, const struct backup_topic *topic)
{
	const struct meta_operation *node;

	for (uint32_t i = 0; (node = meta_operation_at(m, i)) != NULL; i++)
		if (reads_topic(&node->op, topic))
			break;
	return node;
}

int64_t restore_held_point(const struct restore_operation *op)
{
	if (!restore_is_running(op))
		return INT64_MAX;
	if (op->point_sequence > 0)
		return op->point_sequence;
	/* It may be reading any point, which would expire before the operation has saved its choice. */
	if (op->topic.len > 0 && op->stage == STAGE_PLANNING && !mutant(PLANNING_HOLDS_NO_POINT))
		return 0;
	return INT64_MAX;
}

int64_t meta_operations_oldest_point(const struct meta *m)
{
	const struct meta_operation *node;
	int64_t oldest = INT64_MAX;

	for (uint32_t i = 0; (node = meta_operation_at(m, i)) != NULL; i++)
		oldest = min(oldest, restore_held_point(&node->op));
	return oldest;
}

/* ---- the feed ---- */

bool meta_operations_cover(struct str path)
{
	return str_is(path, META_OPERATIONS_PATH) || meta_path_skip(&path, META_OPERATIONS_PATH "/");
}

/* The image shows an operation in both of its topics. */
static void mark_topics(struct meta *m, const struct restore_operation *op)
{
	struct meta_topic *topic = meta_topic(m, op->name);
	struct meta_topic *kept = op->kept_name.len > 0 ? meta_topic(m, op->kept_name) : NULL;

	if (topic)
		meta_topic_changed(m, topic);
	if (kept)
		meta_topic_changed(m, kept);
}

static void forget_operation(struct meta *m, struct str path)
{
	struct meta_operations *all = m->operations;

	for (uint32_t i = 0; i < all->n; i++) {
		if (!str_eq(all->v[i]->path, path))
			continue;
		mark_topics(m, &all->v[i]->op);
		mem_free(all->v[i]);
		all->v[i] = all->v[--all->n];
		return;
	}
}

/* NULL: it is malformed. */
static struct meta_operation *read_operation(const struct meta_change *c)
{
	struct bytes message = meta_backup_message(c->value);

	if (message.len <= 0)
		return NULL;
	struct meta_operation *node = mem_alloc(sizeof *node + (size_t)c->path.len + (size_t)message.len);
	char *room = (char *)(node + 1);

	node->path = (struct str){ memcpy(room, c->path.p, (size_t)c->path.len), c->path.len };
	node->message = (struct bytes){ memcpy(room + c->path.len, message.p, (size_t)message.len), message.len };
	node->version = c->version;
	if (restore_decode_operation(node->message, &node->op))
		return node;
	mem_free(node);
	return NULL;
}

int meta_operations_apply(struct meta *m, const struct meta_change *c)
{
	bool is_directory = str_is(c->path, META_OPERATIONS_PATH);

	if (is_directory && c->deleted)
		meta_operations_release(m);
	if (c->deleted && m->operations)
		forget_operation(m, c->path);
	if (c->deleted)
		return OK;
	if (!m->operations)
		m->operations = mem_alloc(sizeof *m->operations);
	if (is_directory)
		return OK;
	struct meta_operations *all = m->operations;
	struct meta_operation *node = read_operation(c);

	if (!node)
		return E_BAD;
	forget_operation(m, c->path);
	vector_append(all->v, all->n, node);
	mark_topics(m, &node->op);
	return OK;
}

void meta_operations_release(struct meta *m)
{
	if (!m->operations)
		return;
	while (m->operations->n > 0)
		mem_free(m->operations->v[--m->operations->n]);
	mem_free((void *)m->operations->v);
	mem_free(m->operations);
	m->operations = NULL;
}
