/* checkpoint.c - periodic checkpoints. Tasks write and publish them; their syncs run on the disk's threads. */
#include "part/recovery/checkpoint.h"

#include "base/text.h"
#include "base/vector.h"
#include "broker/storage/storage.h"
#include "log/log.h"
#include "meta/state.h"

struct snapshot_failure {
	uint32_t slot;
	int err;
};

static bool has_directory(const struct checkpointer *c, struct str topic, int32_t partition)
{
	char name[META_NAME_MAX + 1];
	struct text text = text_open(name, sizeof name);
	struct log_path path;
	struct uuid id;

	text_str(&text, topic);
	log_path_folder(&path, c->housekeeper->log_dir, name, partition);
	return log_topic_id_read(c->housekeeper->disk, path.s, &id) != E_NOENT;
}

/*
 * On the housekeeping thread. The entry of a replica that was moved away while this broker was down has to go, or no
 * stop would be clean again. It stays until the agent has set the directory aside, because the image may be that of a
 * restored quorum, which will yet claim the replica.
 */
static bool replica_exists(void *ctx, const struct uuid *topic_id, int32_t partition)
{
	const struct checkpointer *c = ctx;
	struct image_topic topic;
	struct image_part part;

	if (!c->image)
		return true;
	if (!image_topic_by_id(c->image, topic_id, &topic))
		return false;
	if (!image_part(c->image, &topic, partition, &part) || part.replicas_n == 0)
		return true;		/* nothing is known of it */
	for (int32_t i = 0; i < part.replicas_n; i++)
		if (part.replicas[i] == c->node_id)
			return true;
	return has_directory(c, topic.directory, partition);
}

/* The same. */
static void note_failure(void *ctx, uint32_t slot, int err)
{
	struct checkpointer *c = ctx;

	vector_push(c->failures, c->failures_n, c->failures_capacity,
		    (struct snapshot_failure){ .slot = slot, .err = err });
}

/* The checkpoint was written all the same. Of a full disk usage.c tells. */
static void report_failures(struct storage *st, struct checkpointer *c)
{
	for (uint32_t i = 0; i < c->failures_n; i++) {
		struct snapshot_failure failure = c->failures[i];
		struct slot *s = storage_slot(st, failure.slot);

		if (part_slot_state(st->env->table, failure.slot) == PART_OFFLINE) {
			sync_report_offline(st, failure.slot, failure.err);
		} else if (failure.err != E_NOSPC && !s->warned) {
			s->warned = true;
			storage_say(st, failure.slot, "the producer state of a replica could not be saved", failure.err,
				    "Until it is saved, a restart must read more of the log.");
		}
	}
	c->failures_n = 0;
}

/* Other tasks write checkpoints too. They keep every entry, and leave failed snapshots to the next one from here. */
static void set_callbacks(struct part_table *table, struct checkpointer *c)
{
	part_on_checkpoint(table, c ? replica_exists : NULL, c ? note_failure : NULL, c);
}

static void publish_checkpoint(struct task *task, const struct housekeeper *h)
{
	struct checkpointer *c = TASK_OWNER(task, struct checkpointer);

	set_callbacks(h->table, c);
	c->err = part_checkpoint_end(h->table);
	c->is_behind = part_checkpoint_is_behind(h->table);
	set_callbacks(h->table, NULL);
}

static void on_published(struct task *task, struct storage *st)
{
	struct checkpointer *c = TASK_OWNER(task, struct checkpointer);

	st->checkpointing = false;
	report_failures(st, c);
	st->checkpoint_due |= c->err == E_AGAIN;
	if (c->is_behind)
		st->quiet_checkpoints = 0;
	if (c->err == OK || c->err == E_AGAIN)
		return;
	st->quiet_checkpoints = 0;
	st->env->log(st->env, LOG_ERROR, "checkpoint failed", err_text(c->err), NULL);
}

static void on_synced(void *ctx)
{
	struct storage *st = ctx;

	housekeeping_submit(st, &st->checkpointer.task, publish_checkpoint, on_published);
}

static void write_checkpoint(struct task *task, const struct housekeeper *h)
{
	struct checkpointer *c = TASK_OWNER(task, struct checkpointer);

	set_callbacks(h->table, c);
	c->syncs = part_checkpoint_begin(h->table);
	set_callbacks(h->table, NULL);
}

static void on_written(struct task *task, struct storage *st)
{
	struct checkpointer *c = TASK_OWNER(task, struct checkpointer);

	if (c->image && c->image != st->im)
		st->env->image_unmap(st->env, c->image);
	c->image = NULL;
	report_failures(st, c);
	log_syncs_submit(c->syncs, st->env->disk, on_synced, st);
}

void checkpoint_if_due(struct storage *st)
{
	if (!st->checkpoint_due || st->checkpointing || st->draining)
		return;
	st->checkpoint_due = false;
	st->checkpointing = true;
	st->checkpointer.image = st->im;
	st->checkpointer.housekeeper = &st->housekeeper;
	st->checkpointer.node_id = st->env->node_id;
	housekeeping_submit(st, &st->checkpointer.task, write_checkpoint, on_written);
}

int checkpoint_last(struct storage *st, bool is_clean)
{
	struct checkpointer *c = &st->checkpointer;

	must(st->tasks_pending == 0 && !st->checkpointing);
	c->image = st->im;
	c->housekeeper = &st->housekeeper;
	c->node_id = st->env->node_id;
	set_callbacks(st->housekeeper.table, c);
	int err = part_checkpoint(st->housekeeper.table, is_clean);

	set_callbacks(st->housekeeper.table, NULL);
	c->image = NULL;
	report_failures(st, c);
	return err;
}
