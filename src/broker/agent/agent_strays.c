/* agent_strays.c - directories of replicas that went while this broker was down; see agent.h. */
#include <stdatomic.h>

#include "base/minmax.h"
#include "base/text.h"
#include "broker/agent/agent.h"
#include "broker/problems.h"
#include "controller/spare_fit.h"
#include "log/log.h"
#include "meta/deleted_topics.h"
#include "meta/directories.h"

#define RECOUNT_US 30000000		/* an operator may have deleted them */
#define SPARE_RECOUNT_US 3000000	/* their partitions may have regained their copies */
#define KEPT_FILE "/kept"		/* empty: the list of deleted topics does not decide about this directory */

/* What this broker has a replica of by now is left to the storage process, whatever topic the folder is of. */
static bool is_stray(struct agent *a, const char *name, struct str *topic, int32_t *partition)
{
	return log_folder_is(name, topic, partition) && topic->len <= META_NAME_MAX &&
	       agent_replica_is_gone(a, meta_topic_by_directory(a->m, *topic), *partition);
}

/* As Kafka does: they get another name and stay. If the topic is there again one day, so are its records.
 * True: one was set aside, and its topic is not known to be deleted. */
static bool put_aside(struct agent *a, const char *name, struct log_path *ret)
{
	char text[META_NAME_MAX + 1] = "";
	struct disk *d = a->env->disk;
	struct str topic = STR_NULL;
	struct log_path from;
	int32_t partition;
	struct uuid id;

	if (!is_stray(a, name, &topic, &partition))
		return false;
	log_path_init(&from, a->env->log_dir);
	log_path_add(&from, "/");
	log_path_add(&from, name);
	if (log_topic_id_read(d, from.s, &id) != OK)
		return false;		/* not one of ours */
	if (a->keeps_deleted && part_slot_find(a->env->table, &id, partition) != PART_SLOT_NONE)
		return false;		/* the backup still reads it */
	memcpy(text, topic.p, (size_t)topic.len);
	log_path_aside(ret, a->env->log_dir, text, partition, &id, LOG_STRAY);
	return d->calls->rename(d, from.s, ret->s) == OK && !deleted_topics_contain(a->m, &id);
}

/* False: ask again later. */
static bool set_strays_aside(struct agent *a)
{
	char line[LOG_PATH_MAX + 40];
	struct log_path to, first;
	uint32_t n = 0;
	struct buf b;

	for (uint32_t i = 0; i < part_slots_end(a->env->table); i++)
		if (part_slot_state(a->env->table, i) == PART_DELETING)
			return false;	/* the storage process is just there */
	if (log_list(a->env->disk, a->env->log_dir, &b) != OK)
		return true;
	for (size_t at = 0; at < b.len; at += strlen((char *)b.p + at) + 1) {
		bell_beat(a->env->bells, agent_now_us(a) / 1000);
		if (put_aside(a, (char *)b.p + at, &to) && n++ == 0)
			first = to;
	}
	buf_release(&b);
	if (n == 0)
		return true;
	struct text t = text_open(line, sizeof line);

	text_printf(&t, "folders=%u first=%s", n, first.s);
	agent_log(a, LOG_WARN, "replicas that are no longer assigned to this broker were set aside", line,
		  "Delete the directories when their records are no longer needed.");
	return true;
}

/* `room` gets the topic's name as the directory has it, which may be cut. */
static bool parse_stray_name(const char *name, char room[LOG_PATH_MAX], struct uuid *ret_id, int32_t *ret_partition)
{
	const size_t tail = 1 + UUID_TEXT + sizeof LOG_STRAY - 1, n = strlen(name);
	struct str topic;

	if (n <= tail || n >= LOG_PATH_MAX || strcmp(name + n - (sizeof LOG_STRAY - 1), LOG_STRAY) != 0 ||
	    !uuid_parse((struct str){ name + n - tail + 1, UUID_TEXT }, ret_id))
		return false;
	memcpy(room, name, n - tail);
	room[n - tail] = 0;
	if (!log_folder_is(room, &topic, ret_partition))
		return false;
	room[topic.len] = 0;
	return true;
}

bool agent_parse_stray_name(const char *name, struct uuid *ret_topic_id, int32_t *ret_partition)
{
	char topic[LOG_PATH_MAX];

	return parse_stray_name(name, topic, ret_topic_id, ret_partition);
}

static void make_path(struct log_path *ret, const struct agent *a, const char *name, const char *file)
{
	log_path_init(ret, a->env->log_dir);
	log_path_add(ret, "/");
	log_path_add(ret, name);
	log_path_add(ret, file);
}

static int touch_kept_file(struct agent *a, const char *name, unsigned flags)
{
	struct disk *d = a->env->disk;
	struct log_path path;
	int file;

	make_path(&path, a, name, KEPT_FILE);
	int err = d->calls->open(d, path.s, flags, &file);

	if (err == OK)
		d->calls->close(d, file);
	return err;
}

bool agent_keep_deleted_replicas(struct agent *a)
{
	struct log_path path;
	struct buf names;
	struct uuid id;
	bool ok = true;

	if (log_list(a->env->disk, a->env->log_dir, &names) != OK)
		return false;
	for (size_t at = 0; ok && at < names.len; at += strlen((char *)names.p + at) + 1) {
		const char *name = (char *)names.p + at;
		int32_t partition;
		struct str topic;

		bell_beat(a->env->bells, agent_now_us(a) / 1000);
		make_path(&path, a, name, "");
		if ((agent_parse_stray_name(name, &id, &partition) ||
		     (log_folder_is(name, &topic, &partition) && log_topic_id_read(a->env->disk, path.s, &id) == OK)) &&
		    deleted_topics_contain(a->m, &id))
			ok = touch_kept_file(a, name, 0) == OK || touch_kept_file(a, name, DISK_CREATE) == OK;
	}
	buf_release(&names);
	return ok;
}

/* The storage process removes what has this suffix. */
static bool mark_for_deletion(struct agent *a, const char *name, const char *topic, int32_t partition,
			      const struct uuid *id)
{
	struct log_path from, to;

	make_path(&from, a, name, "");
	log_path_aside(&to, a->env->log_dir, topic, partition, id, LOG_DELETE);
	return a->env->disk->calls->rename(a->env->disk, from.s, to.s) == OK;
}

static bool was_replaced(const struct agent *a)
{
	const struct spare_entry *self = meta_spare_entry(a->m, a->env->node_id);

	return self && (self->was_replaced || self->role == BROKER_REPLACED);
}

/*
 * A broker that returns after a takeover needs the space to be the next spare. Its old replica is kept while the
 * partition is offline or down to one copy, since it may become the best one that an operator can find.
 */
static bool is_superseded(struct agent *a, const char *directory, const struct uuid *id, int32_t partition)
{
	if (!was_replaced(a) || meta_restore_is_open(&a->m->restore))
		return false;
	struct meta_topic *t = meta_topic_by_directory(a->m, str_of(directory));

	if (!t || !uuid_eq(&t->id, id))	/* a long name was cut */
		t = meta_topic_by_id(a->m, id);
	if (!t || partition >= t->parts_n)
		return false;
	const struct meta_part *p = &t->parts[partition];

	/* The partition may have begun again without the records that are here, by an accepted loss or by itself. */
	if (p->replicas.n < 2 || p->offset_floor > 0)
		return false;
	if (meta_topic_conf(a->m, a->env->conf, a->env->node_id, t)->unclean_election)
		return false;
	return spare_can_copy(a->m, p) && p->isr.n >= min(p->replicas.n, max(p->min_isr, 2));
}

struct stored_checkpoint {
	bool is_read;
	int err;
	struct log_ckpt entries;
};

/*
 * The storage process drops a stray's entry with its next checkpoint. If the directory went before that, and the
 * replica were assigned to this broker again, it would count as damaged.
 */
static bool has_left_checkpoint(struct agent *a, struct stored_checkpoint *c, const struct uuid *id, int32_t partition)
{
	if (!c->is_read)
		c->err = log_ckpt_read(a->env->disk, a->env->log_dir, &c->entries);
	c->is_read = true;
	if (c->err)
		return c->err == E_NOENT;
	return !log_ckpt_find(&c->entries, id, partition);
}

/* Returns how many others stay. */
static uint32_t delete_obsolete_strays(struct agent *a)
{
	uint32_t deleted = 0, superseded = 0, left = 0;
	struct stored_checkpoint checkpoint = { .is_read = false };
	char line[64], topic[LOG_PATH_MAX];
	int32_t partition;
	struct buf names;
	struct uuid id;

	if (log_list(a->env->disk, a->env->log_dir, &names) != OK)
		return 1;
	for (size_t at = 0; at < names.len; at += strlen((char *)names.p + at) + 1) {
		const char *name = (char *)names.p + at;

		if (!parse_stray_name(name, topic, &id, &partition))
			continue;
		bell_beat(a->env->bells, agent_now_us(a) / 1000);
		if (deleted_topics_contain(a->m, &id) && touch_kept_file(a, name, 0) == E_NOENT &&
		    mark_for_deletion(a, name, topic, partition, &id))
			deleted++;
		else if (is_superseded(a, topic, &id, partition) && touch_kept_file(a, name, 0) == E_NOENT &&
			 has_left_checkpoint(a, &checkpoint, &id, partition) &&
			 mark_for_deletion(a, name, topic, partition, &id))
			superseded++;
		else
			left++;
	}
	log_ckpt_release(&checkpoint.entries);
	buf_release(&names);
	/* Also if there were none: the agent before this one may have died after its renames. */
	atomic_store(bell_word(a->env->bells, BELL_SWEEP), 1);
	if (deleted > 0)
		agent_log(a, LOG_INFO, "replicas of topics that were deleted while this broker was offline are removed",
			  agent_count_text(line, sizeof line, "directories=", deleted), NULL);
	if (superseded > 0)
		agent_log(a, LOG_INFO, "replicas that a spare has taken over from this broker are removed",
			  agent_count_text(line, sizeof line, "directories=", superseded), NULL);
	return left;
}

/* The storage process sets directories aside too, when it opens a replica whose name another topic had. */
void agent_tidy_directories(struct agent *a)
{
	struct agent_strays *s = &a->strays;
	int32_t version = a->m->deleted_topics.present ? a->m->deleted_topics.version : -1;
	uint64_t recount_us = was_replaced(a) ? SPARE_RECOUNT_US : RECOUNT_US;
	bool first = !s->set_aside, recounts = s->left > 0 && agent_now_us(a) - s->counted_us > recount_us;
	char count[16];

	if (s->left > 0)
		report_problem(a->env, PROBLEM_STRAY_REPLICAS, STR_NULL, a->env->node_id,
			       agent_count_text(count, sizeof count, "", s->left));
	s->set_aside = s->set_aside || set_strays_aside(a);
	if (!s->set_aside || (!first && !recounts && s->opening == (a->pending > 0) && s->version == version))
		return;
	s->counted_us = agent_now_us(a);
	if (first || !s->all_opened || s->left > 0)
		s->left = delete_obsolete_strays(a);
	s->version = version;
	s->opening = a->pending > 0;
	s->all_opened |= !s->opening;
}
